// A cluster with a quiet partition, through a few steps of everything that testing::Cluster can do to it. Each node cuts its segments and
// saves its states where it happens to be; with a few entries, every order of those places, the low-water mark and the end of the log
// comes up. The swarm's partitions are busy, and the next entry ends most dead ends there.
#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <optional>
#include <ostream>
#include <ranges>
#include <string>
#include <string_view>
#include <vector>

#include "fuzz/property.h"
#include "harness/testing/cluster.h"
#include "io/ports/assert.h"
#include "node/test_machine.h"

namespace reel::fuzz {
namespace {

using testing::DiskError;
using testing::DiskFull;
using testing::DiskMistake;

constexpr std::uint32_t kQuiet = 1;  // the partition; orders and marks are entries of partition 0
constexpr std::uint32_t kFrail = 1;  // the node whose disk may lose anything at any time
constexpr std::uint32_t kAll = 0;    // nodes at once: they have one operator, one release and one power line
constexpr std::uint64_t kSegmentBytes = 2048;
constexpr std::uint32_t kJournalWrites = 32;  // to a file
constexpr const char* kData = "a quiet partition's data";
constexpr io::Duration kAttempt = io::seconds(1);  // there may be no majority
constexpr io::Duration kStall = io::seconds(4);    // of a disk or a link; no mending ends it
constexpr io::Duration kRestMax = io::seconds(60);

// Whoever appends, gives orders, and looks after the nodes.
class Operator {
 public:
  Operator(testing::Cluster& its_cluster, testing::Client& its_client, const testing::ClusterOptions& options)
      : cluster(its_cluster), client(its_client), options_(options), partitions_(options.partitions) {}

  // The first thing that went wrong; empty: nothing.
  const std::string& wrong() const { return wrong_; }
  auto nodes() const { return std::views::iota(1u, options_.nodes + 1); }
  std::uint32_t next(std::uint32_t node) const { return node % options_.nodes + 1; }
  bool is_in_doubt() const { return is_in_doubt_; }
  std::uint64_t end() const { return acknowledged_.empty() ? first_ : acknowledged_.rbegin()->first + 1; }

  // The quiet partition is there, and its first transaction will have this id.
  void begin(std::uint64_t first) {
    if (partitions_ == kQuiet) demand(add_partition(kRestMax), "no partition is made");
    if (first > 0) demand(client.begin_at(first, kQuiet), "the partition does not begin later");
    kept_from_ = first_ = first;
  }

  bool append(std::size_t padding, io::Duration limit) {
    if (is_in_doubt_ && !resolve(limit)) return false;
    last_data_ = kData + std::to_string(++appends_) + std::string(padding, ' ');
    return take(client.append({.data = last_data_, .append_locks = {"key"}}, kQuiet, limit));
  }

  void fill_journal() {
    for (std::uint32_t i = 0; i < 3 * kJournalWrites; ++i) {
      if (!client.append({}, 0, kAttempt)) return;
    }
  }

  bool add_partition(io::Duration limit) {
    const auto total = client.create_partitions(std::min(partitions_ + 1, 5u), limit);
    if (total) partitions_ = *total;
    return total.has_value();
  }

  bool drop_before(std::uint64_t id, io::Duration limit) {
    kept_from_ = std::max(kept_from_, id);
    return client.drop_before(id, kQuiet, limit);
  }

  void limit_age() {
    kept_from_ = UINT64_MAX;
    client.keep_for(io::seconds(2), kQuiet, kAttempt);
  }

  void restart(std::uint32_t node, bool power) {
    cluster.crash(node, power);
    cluster.restart(node);
  }

  void replace_disk() {
    cluster.replace_disk(kFrail);
    cluster.restart(kFrail);
  }

  void mend() {
    if (!wrong_.empty()) return;
    cluster.heal();
    for (const std::uint32_t node : nodes()) {
      cluster.resume(node);
      cluster.put_clock(node, {});
      cluster.slow_disk(node, 1);
      cluster.fill_disk(node, false);
      cluster.limit_disk(node, 0);
      cluster.protect_disk(node, false);
      cluster.deny_snapshots(node, false);
      cluster.deny_segments(node, false);
      cluster.restart(node);
    }
  }

  // Mends, and reads what is kept. Appends nothing, unless a fate is open.
  void audit() {
    mend();
    if (is_in_doubt_) await("a fate stays open", [this] { return resolve(kAttempt); });
    for (std::uint32_t partition = 0; partition < partitions_; ++partition)
      await("a partition is not served", [&] { return client.high_water(partition, kAttempt).has_value(); });
    await_all("lacks what is kept", [this](std::uint32_t node) {
      return cluster.applied(node, kQuiet) == end() && cluster.first_kept(node, kQuiet) <= kept_from_;
    });
    await_all("stays damaged", [this](std::uint32_t node) { return cluster.damaged(node) == 0; });
    await_all("complains of its disk",
              [this](std::uint32_t node) { return cluster.disk_status(node) == "ok"; });
    await_all("complains of its clock",
              [this](std::uint32_t node) { return cluster.clock_ahead(node) == io::Duration(); });
    await_all("has another state", [this](std::uint32_t node) {
      const auto answer = cluster.ask(node, "", kQuiet);
      return !options_.machine || (answer && answer->text == std::to_string(acknowledged_.size()));
    });
    for (auto kept = acknowledged_.lower_bound(kept_from_); kept != acknowledged_.end(); ++kept) {
      const testing::Read& wanted = kept->second;
      await("what is kept cannot be read",
            [&] { return begins_with(wanted, client.read(wanted.id, kQuiet, kAttempt)); });
      await("what is kept is not found by its time",
            [&] { return begins_with(wanted, client.read_since(wanted.time, kQuiet, kAttempt)); });
    }
  }

  void drop_everything() {
    audit();
    await("the order is not taken", [this] { return drop_before(end(), kAttempt); });
    await_all("keeps dropped history", [this](std::uint32_t node) {
      return cluster.first_kept(node, kQuiet) == end() && !cluster.logs_the_last_transaction(node, kQuiet);
    });
    audit();
  }

  // Nobody is left a replica of second rank.
  void let_each_lead() {
    for (const std::uint32_t node : nodes()) {
      await("node " + std::to_string(node) + " cannot lead", [&] {
        if (cluster.leader(kQuiet) == node) return true;
        client.transfer(node, kQuiet, kAttempt);
        return false;
      });
    }
    await("nothing commits", [this] { return append(0, kAttempt); });
  }

  testing::Cluster& cluster;
  testing::Client& client;

 private:
  bool resolve(io::Duration limit) {
    take(client.resolve(kQuiet, limit));
    return !is_in_doubt_;
  }

  bool take(const std::expected<testing::Committed, testing::NotCommitted>& fate) {
    is_in_doubt_ = !fate && fate.error().reason == testing::NotCommitted::Reason::unknown;
    if (fate) acknowledged_[fate->id] = {.id = fate->id, .time = fate->time, .data = last_data_};
    return fate.has_value();
  }

  // False: there is no answer yet.
  bool begins_with(const testing::Read& wanted, const std::optional<std::vector<testing::Read>>& read) {
    if (!read || read->empty()) return false;
    demand(read->front() == wanted, "transaction " + std::to_string(wanted.id) + " is read as another");
    return true;
  }

  // Meanwhile whoever stops is started again, as by a supervisor.
  void await(const std::string& otherwise, const std::function<bool()>& holds) {
    const io::Duration deadline = cluster.now() + kRestMax;
    while (wrong_.empty() && !holds()) {
      for (const std::uint32_t node : nodes()) cluster.restart(node);
      client.sleep(io::milliseconds(100));
      demand(cluster.now() < deadline, otherwise);
    }
  }

  void await_all(const char* otherwise, const std::function<bool(std::uint32_t)>& holds) {
    for (const std::uint32_t node : nodes())
      await("node " + std::to_string(node) + " " + otherwise, [&] { return holds(node); });
  }

  void demand(bool holds, const std::string& otherwise) {
    if (!holds && wrong_.empty()) wrong_ = otherwise;
  }

  const testing::ClusterOptions& options_;
  std::uint32_t partitions_;
  std::map<std::uint64_t, testing::Read> acknowledged_;  // by id
  std::uint64_t first_ = 0;
  std::uint64_t kept_from_ = 0;  // no order lets this transaction go
  std::uint64_t appends_ = 0;
  std::string last_data_;
  bool is_in_doubt_ = false;  // the last append
  std::string wrong_;
};

struct Verb {
  std::string_view name;
  void (*take)(Operator& op, std::uint32_t node);
  std::uint32_t nodes_min = 1;  // fewer cannot make up for it
  bool damages = false;
};
constexpr bool kDamages = true;

constexpr auto kVerbs = std::to_array<Verb>({
    {"append", [](auto& op, auto) { op.append(0, kAttempt); }},
    {"save", [](auto& op, auto node) { op.cluster.save(node); }},
    {"restart", [](auto& op, auto node) { op.restart(node, true); }},
    {"hand_over", [](auto& op, auto node) { op.client.transfer(node, kQuiet, kAttempt); }},
    {"mend", [](auto& op, auto) { op.mend(); }},
    {"audit", [](auto& op, auto) { op.audit(); }},
    {"append_hastily", [](auto& op, auto) { op.append(0, io::microseconds(100)); }},
    {"fill_segment", [](auto& op, auto) { op.append(kSegmentBytes, kAttempt); }},
    {"fill_journal", [](auto& op, auto) { op.fill_journal(); }},
    {"add_partition", [](auto& op, auto) { op.add_partition(kAttempt); }},
    {"drop_all", [](auto& op, auto) { op.drop_before(op.end(), kAttempt); }},
    {"drop_half", [](auto& op, auto) { op.drop_before((op.end() + 1) / 2, kAttempt); }},
    {"limit_age", [](auto& op, auto) { op.limit_age(); }},
    {"read", [](auto& op, auto) { op.client.read(op.end() / 2, kQuiet, kAttempt); }},
    {"restart_process", [](auto& op, auto node) { op.restart(node, false); }},
    {"crash", [](auto& op, auto node) { op.cluster.crash(node); }},
    {"power_loss", [](auto& op, auto) { op.cluster.power_loss(); }},
    {"pause", [](auto& op, auto node) { op.cluster.pause(node); }},
    {"suspend", [](auto& op, auto node) { op.cluster.suspend(node); }},
    {"cut_off", [](auto& op, auto node) { op.cluster.cut_from_peers(node); }},
    {"cut_to_next", [](auto& op, auto node) { op.cluster.cut(node, op.next(node)); }, 2},
    {"clog_to_next", [](auto& op, auto node) { op.cluster.clog(node, op.next(node), kStall); }, 2},
    {"shuffle", [](auto& op, auto) { op.cluster.shuffle(300); }},
    {"silence", [](auto& op, auto node) { op.cluster.silence(node); }},
    {"throttle", [](auto& op, auto) { op.cluster.throttle(16); }},
    {"clock_ahead", [](auto& op, auto node) { op.cluster.put_clock(node, io::seconds(20)); }},
    {"clock_behind", [](auto& op, auto node) { op.cluster.put_clock(node, io::seconds(-20)); }},
    {"hang_disk", [](auto& op, auto node) { op.cluster.hang_disk(node, kStall); }},
    {"slow_disk", [](auto& op, auto node) { op.cluster.slow_disk(node, 100); }},
    {"fill_disk", [](auto& op, auto node) { op.cluster.fill_disk(node); }},
    {"limit_disk", [](auto& op, auto node) { op.cluster.limit_disk(node, 3u << 20); }},
    {"refuse_writes", [](auto& op, auto node) { op.cluster.fill_disk(node, true, DiskFull::writes); }},
    {"refuse_syncs", [](auto& op, auto node) { op.cluster.fill_disk(node, true, DiskFull::syncs); }},
    {"protect_disk", [](auto& op, auto node) { op.cluster.protect_disk(node); }},
    {"deny_states", [](auto& op, auto node) { op.cluster.deny_snapshots(node); }},
    {"deny_history", [](auto& op, auto node) { op.cluster.deny_segments(node); }},
    {"fail_device", [](auto& op, auto node) { op.cluster.fail_disk_once(node); }},
    {"cut_short", [](auto& op, auto node) { op.cluster.fail_disk_once(node, DiskError::cut_short); }},
    {"fail_sync", [](auto& op, auto node) { op.cluster.fail_disk_once(node, DiskError::sync); }},
    {"misread", [](auto& op, auto node) { op.cluster.mistake(node, kData, DiskMistake::misdirected_read); }},
    {"lose_data", [](auto& op, auto node) { op.cluster.mistake(node, kData, DiskMistake::lost_write); }, 2,
     kDamages},
    {"rot_data", [](auto& op, auto node) { op.cluster.rot(node, kData); }, 2, kDamages},
    {"rot_states", [](auto& op, auto node) { op.cluster.rot_snapshots(node, false); }, 2, kDamages},
    {"ruin_states", [](auto& op, auto node) { op.cluster.rot_snapshots(node, true); }, 2, kDamages},
    {"ruin_last_state", [](auto& op, auto node) { op.cluster.rot_snapshots(node, true, 1); }, 2, kDamages},
    {"rot_history", [](auto& op, auto node) { op.cluster.rot_segments(node, false); }, 2, kDamages},
    {"ruin_history", [](auto& op, auto node) { op.cluster.rot_segments(node, true, SIZE_MAX, 1); }, 2,
     kDamages},
    {"ruin_last_segment", [](auto& op, auto node) { op.cluster.rot_segments(node, true, 1); }, 2, kDamages},
    {"replace_disk", [](auto& op, auto) { op.replace_disk(); }, 3},
});

const Verb& verb_named(std::string_view name) {
  const auto found = std::ranges::find(kVerbs, name, &Verb::name);
  REEL_CHECK(found != kVerbs.end());
  return *found;
}

struct Step {
  std::string_view verb;
  std::uint32_t node = 1;
  int pause_ms = 0;  // after it
};

// As it is written in a test.
void showValue(const Step& step, std::ostream& out) {
  out << "{\"" << step.verb << "\", " << (step.node == kAll ? "kAll" : std::to_string(step.node)) << ", "
      << step.pause_ms << "}";
}

// One whole copy is enough. Of an entry that is not committed there need not be another one.
void damage(const Step& step, Operator& op) {
  const bool spares_only_one = step.node == kAll;
  if (spares_only_one) {
    op.audit();
    op.client.sleep(kStall + kAttempt);
  }
  if (op.is_in_doubt() || !op.wrong().empty()) return;
  for (const std::uint32_t node : op.nodes()) {
    if (spares_only_one ? node != op.nodes().back() : node == kFrail) verb_named(step.verb).take(op, node);
  }
}

void take(const Step& step, Operator& op) {
  if (verb_named(step.verb).damages) return damage(step, op);
  for (const std::uint32_t node : op.nodes()) {
    if (step.node == kAll || step.node == node) verb_named(step.verb).take(op, node);
  }
}

template <class Value>
rc::Gen<Value> at_any_size(rc::Gen<Value> generator) {
  return rc::gen::resize(rc::kNominalSize, std::move(generator));
}

using Verbs = std::vector<std::string_view>;

// Half of them are everyday ones.
rc::Gen<std::vector<Step>> steps_of(const Verbs& verbs, const rc::Gen<std::uint32_t>& node) {
  const auto everyday =
      rc::gen::elementOf(Verbs{"append", "save", "save", "hand_over", "restart", "restart"});
  return rc::gen::container<std::vector<Step>>(at_any_size(
      rc::gen::build<Step>(rc::gen::set(&Step::verb, rc::gen::oneOf(everyday, rc::gen::elementOf(verbs))),
                           rc::gen::set(&Step::node, node),
                           rc::gen::set(&Step::pause_ms, rc::gen::element(100, 0, 1, 10, 1000, 3000)))));
}

// Swarm testing (Groce et al., ISSTA 2012): a case has few kinds of steps, and so has them several times.
rc::Gen<std::vector<Step>> any_steps(std::uint32_t nodes) {
  Verbs borne;
  for (const Verb& verb : kVerbs) {
    if (nodes >= verb.nodes_min) borne.push_back(verb.name);
  }
  const auto few = rc::gen::noShrink(rc::gen::container<Verbs>(8, rc::gen::elementOf(borne)));
  const auto node = rc::gen::oneOf(rc::gen::element(kFrail, kAll), rc::gen::inRange(1u, nodes + 1));
  return rc::gen::mapcat(few, [node](const Verbs& verbs) { return steps_of(verbs, node); });
}

std::uint64_t pick_seed() {
  return *rc::gen::noShrink(at_any_size(rc::gen::inRange<std::uint64_t>(1, 1000))).as("seed");
}

bool pick(const char* name) { return *at_any_size(rc::gen::arbitrary<bool>()).as(name); }

struct Case {
  std::uint64_t seed = 1;
  std::uint32_t nodes = 3;
  bool made_later = false;  // the quiet partition
  bool no_cache = false;
  bool a_machine = false;
  bool restored = false;  // without its first transactions
  std::vector<Step> steps{};
};

Case pick_case() {
  Case picked;
  picked.seed = pick_seed();
  picked.nodes = *rc::gen::element(3u, 3u, 3u, 1u, 2u, 4u).as("nodes");
  picked.made_later = pick("made_later");
  picked.no_cache = pick("no_cache");
  picked.a_machine = pick("a_machine");
  picked.restored = pick("restored") && !picked.a_machine;
  picked.steps = *any_steps(picked.nodes).as("steps");
  return picked;
}

testing::ClusterOptions options_of(const Case& one) {
  testing::ClusterOptions options{.seed = one.seed,
                                  .nodes = one.nodes,
                                  .partitions = one.made_later ? kQuiet : kQuiet + 1,
                                  .segment_bytes = kSegmentBytes,
                                  .journal_writes = kJournalWrites,
                                  .journal_bytes = 2u << 20};
  if (one.no_cache) options.cache_bytes = 1;
  if (one.a_machine) options.machine = [](auto&&...) { return std::make_unique<node::TestMachine>(); };
  return options;
}

// One node has not finished a write, and another has forgotten whether it had that entry: nobody can tell that it was not committed
// (Alagappan et al., FAST 2018). The partition says so, and waits for its operator.
bool is_undecidable(const testing::Cluster& cluster, std::uint32_t nodes) {
  return cluster.disk_status(kFrail).starts_with("made anew") &&
         std::ranges::any_of(std::views::iota(kFrail + 1, nodes + 1), [&](std::uint32_t node) {
           return cluster.disk_status(node).contains("serves nothing from entry");
         });
}

// What went wrong, with the state of each node; empty: nothing. nullopt: nothing was promised.
std::optional<std::string> play(const Case& one) {
  const testing::ClusterOptions options = options_of(one);
  testing::Cluster cluster(options);
  std::string wrong = "it does not end";
  const auto program = [&](testing::Client& client) {
    Operator op(cluster, client, options);
    op.begin(one.restored ? 2 : 0);
    for (const Step& step : one.steps) {
      if (!op.wrong().empty()) break;
      take(step, op);
      client.sleep(io::milliseconds(step.pause_ms));
    }
    op.drop_everything();
    for (const std::uint32_t node : op.nodes()) {
      if (op.wrong().empty()) op.restart(node, true);
    }
    op.let_each_lead();
    op.drop_everything();
    wrong = op.wrong();
  };
  cluster.run(program, io::seconds(1200));
  if (const auto violation = cluster.violation()) {
    wrong = violation->sentence;
  } else if (is_undecidable(cluster, one.nodes)) {
    return std::nullopt;
  }
  for (std::uint32_t node = 1; node <= one.nodes && !wrong.empty(); ++node)
    wrong += "\n" + cluster.inspect(node) + cluster.stopped(node);
  return wrong;
}

// The property meets each of these once in many thousand cases: dropped transactions stayed in a log, since a state that was brought in
// vain counted as saved.
TEST(ClusterProperty, CasesThatOnceFailedPass) {
  const Case kCases[] = {
      {.seed = 548,
       .a_machine = true,
       .steps = {{"ruin_states", 1, 10},
                 {"append", 1, 10},
                 {"rot_history", 1, 3000},
                 {"restart", 1, 1},
                 {"hand_over", 1, 100},
                 {"restart", 1, 10},
                 {"restart", 3, 1},
                 {"drop_all", 1, 1000},
                 {"append", kAll, 1},
                 {"drop_all", 1, 1000},
                 {"rot_data", kAll, 0},
                 {"append", kAll, 100},
                 {"cut_off", kAll, 0},
                 {"append", 1, 100},
                 {"rot_data", kAll, 10},
                 {"drop_all", 1, 1}}},
  };
  for (const Case& one : kCases) EXPECT_EQ(play(one), "") << "seed " << one.seed;
}

void check(const Case& one) {
  const std::optional<std::string> wrong = play(one);
  RC_PRE(wrong.has_value());
  if (!wrong->empty()) RC_FAIL(*wrong);
}

// A node could wait for an entry that never comes: and stay behind, or damaged, or keep what was dropped.
TEST(ClusterProperty, AQuietPartitionIsWholeAgainWhenAllIsMended) {
  check_property({.cases = 400, .size_max = 48}, [] { check(pick_case()); });
}

// The last of these needs replicas that have cut their history in different places, and little else: among all steps that is rare.
TEST(ClusterProperty, DroppedHistoryGoesWhereverItWasCut) {
  check_property({.cases = 400, .size_max = 24}, [] {
    const Verbs verbs{"save",    "restart", "fill_segment", "drop_all",        "drop_half",
                      "cut_off", "mend",    "rot_data",     "ruin_last_state", "ruin_last_segment"};
    Case one{.seed = pick_seed(),
             .steps = *steps_of(verbs, rc::gen::element(kFrail, kFrail, 2u, 3u)).as("steps after an append")};
    one.steps.insert(one.steps.begin(), Step{"append"});
    check(one);
  });
}

}  // namespace
}  // namespace reel::fuzz
