// A node that is its whole cluster, through many short lives. Nobody mends what it loses, and its lives end where a simulation seldom ends
// one: just before a sync, also of a boot, and several times in a row. A killed process leaves in the page cache what its successor may
// believe, and a later power loss takes away.
#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <iostream>
#include <memory>

#include "fuzz/property.h"
#include "node/log/record.h"
#include "node/test_alone.h"

namespace reel::node {
namespace {

using journal::TestDisk;

constexpr std::uint32_t kPartitionsMax = 3;

// `a` seeds all that is drawn in it.
struct Step {
  enum class Verb : std::uint8_t { append, save, create, drop, work, kill, power_loss } verb{};
  std::uint32_t a = 0;
};

void showValue(const Step& step, std::ostream& out) {
  static constexpr const char* kNames[] = {"append", "save", "create", "drop", "work", "kill", "power_loss"};
  out << kNames[static_cast<std::size_t>(step.verb)] << "(" << step.a << ")";
}

rc::Gen<Step> any_step() {
  using enum Step::Verb;
  const auto verb = rc::gen::weightedElement<Step::Verb>(
      {{12, append}, {6, save}, {1, create}, {1, drop}, {6, work}, {10, kill}, {5, power_loss}});
  return rc::gen::build<Step>(rc::gen::set(&Step::verb, verb),
                              rc::gen::set(&Step::a, rc::gen::arbitrary<std::uint32_t>()));
}

struct Reached {
  std::uint64_t lives = 0;
  std::uint64_t boots_cut_short = 0;
  std::uint64_t read = 0;
  std::uint64_t read_from_history = 0;
};

class Lives {
 public:
  Lives(const NodeOptions& options, Reached& reached)
      : options_(options), reached_(reached), disk_(fresh(options.journal)) {
    boot();
  }

  void apply(const Step& step) {
    draw_ = step.a;
    using enum Step::Verb;
    if (step.verb < work) until([&] { return serves(); });
    const GroupId group(1 + static_cast<std::uint32_t>(below(partitions_)));
    switch (step.verb) {
      case append: return append_to(group);
      case save: return give(SaveNow{});
      case create: ask(CreatePartitionsCall{std::min(partitions_ + 1, kPartitionsMax)}); return;
      case drop: return drop_from(group);
      case work: return work_through(below(24));
      case kill:
      case power_loss: return end_life(step.verb == power_loss);
    }
  }

  void judge() {
    end_life(true);
    until([&] { return serves(); });
    for (const auto& [place, session] : acknowledged_) {
      const auto [group, id] = place;
      if (id < may_go_[group]) continue;
      const io::CallId call = ask(TransactionCall{group, id});
      until([&] { return replies_.contains(call); });
      const auto* found = std::get_if<TransactionResult>(&replies_.at(call));
      RC_ASSERT(found != nullptr && found->transaction && found->transaction->session == session);
      ++reached_.read;
      reached_.read_from_history += id.value + 1 < node_->group(group)->core().base().index.value ? 1 : 0;
    }
  }

 private:
  std::uint64_t below(std::uint64_t end) { return (draw_ = io::keyed_hash(draw_, {1})) % end; }

  void append_to(GroupId group) {
    const std::vector<std::byte> data(below(2000));
    log::TransactionInput input;
    input.data = data;
    const AppendCall call = single_append(group, {1, calls_ + 1}, Sequence(1), input);
    appends_[io::CallId(calls_ + 1)] = call;
    ask(call);
    if (below(2) == 0) until([&] { return replies_.contains(io::CallId(calls_)); });
  }

  void drop_from(GroupId group) {
    HistoryLimits limits;
    limits.before = TxnId(below(node_->group(group)->state().next_id().value + 1));
    may_go_[group] = std::max(may_go_[group], limits.before);
    ask(RetentionCall{group, limits});
  }

  void end_life(bool power) {
    work_through(below(8));
    finish_other_than_syncs(below(2) == 0 ? below(8) : UINT64_MAX);
    if (node_) {
      for (const DiskFinding& finding : node_->status().findings)
        RC_FAIL("it finds damage in " + finding.file);
    }
    ++reached_.lives;
    reached_.boots_cut_short += node_ && node_->ready() ? 0 : 1;
    if (power) {
      disk_ = TestDisk(disk_.crash(journal::drawn_fates(disk_, below(UINT64_MAX))));
    } else {
      disk_.kill();
    }
    boot();
  }

  void boot() {
    node_.reset();
    out_ = {};
    wake_ = io::kNever;
    superblock_.emplace(journal::kTestCluster, journal::kTestNode);
    superblock_->start(out_.disk);
    disk_.take(out_.disk);
  }

  bool serves() const {
    if (!node_ || !node_->ready()) return false;
    for (std::uint32_t id = 1; id <= partitions_ || node_->group(GroupId(id)) != nullptr; ++id) {
      const Group* group = node_->group(GroupId(id));
      if (group == nullptr || !group->core().has_committed_in_term() ||
          group->core().role() != Role::leader || group->state().applied() < group->core().commit())
        return false;
    }
    return true;
  }

  io::CallId ask(const ClientCall& call) {
    give(Request{io::CallId(++calls_), io::Rights::read | io::Rights::append | io::Rights::admin,
                 test_parcel(call)});
    return io::CallId(calls_);
  }

  void give(const Event& event) {
    node_->step(now_, event, out_);
    if (out_.halt) RC_FAIL(out_.halt->why);
    // Before it leads, a torn body is undecided, and counts as a damaged place.
    if (serves() && node_->disk_report().condition == DiskCondition::damaged)
      RC_FAIL(node_->disk_report().text);
    if (out_.wake_at) wake_ = *out_.wake_at;
    for (Reply& reply : out_.replies) take(reply);
    disk_.take(out_.disk);
    out_.clear();
  }

  void take(Reply& reply) {
    if (const auto* result = std::get_if<AppendResult>(&reply.body)) {
      const AppendCall& call = appends_.at(reply.call);
      RC_ASSERT(acknowledged_.emplace(std::pair(call.group, result->runs.at(0).id), call.session).second);
    }
    if (const auto* result = std::get_if<PartitionsResult>(&reply.body)) partitions_ = result->total;
    replies_[reply.call] = std::move(reply.body);
  }

  void finish(std::size_t request) {
    if (node_) return give(DiskDone{disk_.finish(request)});
    superblock_->on_disk(disk_.finish(request), out_.disk);
    disk_.take(out_.disk);
    if (!superblock_->done()) return;
    const auto found = superblock_->take();
    if (!found) RC_FAIL(found.error().text);
    RC_ASSERT(std::exchange(life_, found->incarnation) < found->incarnation);
    node_ = std::make_unique<Node>(options_);
    give(Boot{{found->cluster, found->node, life_}, life_.value, found->front});
  }

  void finish_other_than_syncs(std::uint64_t count_max) {
    for (std::vector<std::size_t> others; count_max-- > 0; others.clear()) {
      for (std::size_t i = 0; i < disk_.pending(); ++i) {
        const io::DiskVerb verb = disk_.request(i).verb;
        if (verb != io::DiskVerb::sync && verb != io::DiskVerb::sync_directory) others.push_back(i);
      }
      if (others.empty()) return;
      finish(others[below(others.size())]);
    }
  }

  // So many syncs or alarms, each as late as can be.
  void work_through(std::uint64_t count) {
    while (count-- > 0) {
      finish_other_than_syncs(UINT64_MAX);
      if (disk_.pending() > 0 && wake_ > now_.monotonic) {
        finish(below(disk_.pending()));
        continue;
      }
      now_.monotonic = std::max(now_.monotonic, std::exchange(wake_, io::kNever));
      now_.wall.ns = 1'000'000 + now_.monotonic.ns;
      give(Tick{});
    }
  }

  template <class Condition>
  void until(Condition condition) {
    for (int rounds = 0; !condition(); work_through(1)) RC_ASSERT(++rounds < 2000);
  }

  NodeOptions options_;
  Reached& reached_;
  std::uint64_t draw_ = 0;
  TestDisk disk_;
  std::optional<journal::Superblock> superblock_;
  std::unique_ptr<Node> node_;  // once the superblock is raised
  Incarnation life_;
  Effects out_;
  io::Now now_{};
  io::Instant wake_;
  std::uint64_t calls_ = 0;
  std::map<io::CallId, AppendCall> appends_;
  std::map<io::CallId, ClientReply> replies_;
  std::uint32_t partitions_ = 1;  // that were acknowledged
  std::map<std::pair<GroupId, TxnId>, SessionId> acknowledged_;
  std::map<GroupId, TxnId> may_go_;  // what lies before
};

// Of a seed. Under sanitizers all cases in one test would take longer than a test may.
using NodeProperty = testing::TestWithParam<std::uint64_t>;
INSTANTIATE_TEST_SUITE_P(Thirds, NodeProperty, testing::Values(1, 2, 3));

// Could crashes alone, on a sound disk, take what was acknowledged, keep the node from starting, or look like damage?
TEST_P(NodeProperty, CrashesAloneLoseNothing) {
  Reached reached;
  fuzz::check_property({.cases = 1000, .size_max = 100, .seed = GetParam()}, [&] {
    NodeOptions options = small();
    options.journal.identity_sectors = *rc::gen::element(3u, 5u, 16u);
    options.journal.files_ahead = *rc::gen::element(0u, 1u);
    options.journal.spare_files_max = *rc::gen::element(0u, 2u);
    options.group.compactor.snapshots_kept = *rc::gen::element(1u, 2u);
    options.manifest_interval = io::milliseconds(*rc::gen::element(10, 2000));
    options.scrubber.pause = io::milliseconds(*rc::gen::element(100, 100'000));
    Lives lives(options, reached);
    for (const Step& step : *rc::gen::container<std::vector<Step>>(any_step())) lives.apply(step);
    lives.judge();
  });
  std::cout << reached.lives << " lives, " << reached.boots_cut_short << " boots cut short, " << reached.read
            << " transactions read, " << reached.read_from_history << " of them from history\n";
  EXPECT_GT(reached.boots_cut_short, 1000u);
  EXPECT_GT(reached.read_from_history, 1000u);
}

}  // namespace
}  // namespace reel::node
