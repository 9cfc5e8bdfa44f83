// Three nodes with a quiet partition, whose history an operator drops. Each node cuts its segments and saves its states where it
// happens to be; with a few entries, every order of those places, the mark and the end of the log comes up. The swarm's partitions are busy,
// and the next entry ends most dead ends there.
#include <algorithm>
#include <array>
#include <functional>
#include <ostream>
#include <string>
#include <vector>

#include "fuzz/property.h"
#include "harness/testing/cluster.h"

namespace reel::fuzz {
namespace {

constexpr std::array<std::uint32_t, 3> kNodes = {1, 2, 3};
constexpr std::uint32_t kQuiet = 1;  // the partition; orders and marks are entries of partition 0
constexpr std::uint32_t kFrail = 1;  // the only node whose disk loses anything
constexpr std::uint64_t kSegmentBytes = 2048;
constexpr std::uint32_t kJournalWrites = 32;  // to a file
constexpr const char* kData = "a quiet partition's data";
constexpr io::Duration kAttempt = io::seconds(1);  // there may be no majority
constexpr io::Duration kRestMax = io::seconds(60);

enum class Verb {
  append,
  fill_segment,
  fill_journal,  // by the other partition
  save,
  hand_over,
  restart,
  crash,
  cut_off,
  fill_disk,
  mend,
  audit,  // mends, and reads what is kept
  drop_all,
  drop_half,
  limit_age,
  rot_data,
  rot_states,
  replace_disk
};
constexpr std::array kVerbs = {"append",     "fill_segment", "fill_journal", "save",      "hand_over",
                               "restart",    "crash",        "cut_off",      "fill_disk", "mend",
                               "audit",      "drop_all",     "drop_half",    "limit_age", "rot_data",
                               "rot_states", "replace_disk"};

struct Step {
  Verb verb{};
  std::uint32_t node = 1;
  int pause_ms = 0;  // after it
};

void showValue(const Step& step, std::ostream& out) {
  out << kVerbs.at(static_cast<std::size_t>(step.verb)) << " " << step.node << " +" << step.pause_ms << " ms";
}

rc::Gen<Step> any_step() {
  const auto verb = rc::gen::cast<Verb>(rc::gen::inRange<std::size_t>(0, kVerbs.size()));
  const auto harmless =
      rc::gen::element(Verb::append, Verb::save, Verb::save, Verb::hand_over, Verb::restart, Verb::restart);
  return rc::gen::resize(
      rc::kNominalSize,
      rc::gen::build<Step>(
          rc::gen::set(&Step::verb, rc::gen::oneOf(harmless, verb)),
          rc::gen::set(&Step::node, rc::gen::oneOf(rc::gen::just(kFrail), rc::gen::elementOf(kNodes))),
          rc::gen::set(&Step::pause_ms, rc::gen::element(100, 1, 10, 1000, 3000))));
}

// Whoever appends, gives orders, and looks after the nodes.
class Operator {
 public:
  Operator(testing::Cluster& cluster, testing::Client& client) : cluster_(cluster), client_(client) {}

  // The first thing that went wrong; empty: nothing.
  std::string run(const std::vector<Step>& steps) {
    demand(append(0, kRestMax), "nothing commits");
    for (const Step& step : steps) {
      take(step);
      if (!wrong_.empty()) return wrong_;
      client_.sleep(io::milliseconds(step.pause_ms));
    }
    drop_everything();
    if (!wrong_.empty()) return wrong_;
    for (const std::uint32_t node : kNodes) take({Verb::restart, node});
    demand(append(0, kRestMax), "nothing commits behind what was dropped");
    drop_everything();
    return wrong_;
  }

 private:
  void take(const Step& step) {
    switch (step.verb) {
      case Verb::append: append(0, kAttempt); break;
      case Verb::fill_segment: append(kSegmentBytes, kAttempt); break;
      case Verb::fill_journal: fill_journal(); break;
      case Verb::save: cluster_.save(step.node); break;
      case Verb::hand_over: client_.transfer(step.node, kQuiet, kAttempt); break;
      case Verb::restart:
        cluster_.crash(step.node, true);
        start(step.node);
        break;
      case Verb::crash: cluster_.crash(step.node); break;
      case Verb::cut_off: cluster_.cut_from_peers(step.node); break;
      case Verb::fill_disk:
        if (cluster_.applied(step.node, kQuiet) > 0) cluster_.fill_disk(step.node);  // it has started
        break;
      case Verb::mend: mend(); break;
      case Verb::audit: audit(); break;
      case Verb::drop_all: drop_before(end_, kAttempt); break;
      case Verb::drop_half: drop_before((end_ + 1) / 2, kAttempt); break;
      case Verb::limit_age:
        kept_from_ = UINT64_MAX;
        client_.keep_for(io::seconds(2), kQuiet, kAttempt);
        break;
      case Verb::rot_data: cluster_.rot(kFrail, kData); break;
      case Verb::rot_states: cluster_.rot_snapshots(kFrail, step.node != kFrail); break;
      case Verb::replace_disk:
        cluster_.replace_disk(kFrail);
        start(kFrail);
        break;
    }
  }

  bool append(std::size_t padding, io::Duration limit) {
    if (is_in_doubt_) {
      const auto fate = client_.resolve(kQuiet, limit);
      if (!fate && fate.error().reason == testing::NotCommitted::Reason::unknown) return false;
    }
    const auto committed = client_.append({.data = kData + std::string(padding, ' ')}, kQuiet, limit);
    if (committed) end_ = committed->id + 1;
    is_in_doubt_ = !committed;
    return committed.has_value();
  }

  void fill_journal() {
    for (std::uint32_t i = 0; i < 3 * kJournalWrites; ++i) {
      if (!client_.append({}, 0, kAttempt)) return;
    }
  }

  bool drop_before(std::uint64_t id, io::Duration limit) {
    kept_from_ = std::max(kept_from_, id);
    return client_.drop_before(id, kQuiet, limit);
  }

  // A start writes to the journal: without room for that a node refuses, and asks for space.
  void start(std::uint32_t node) {
    cluster_.fill_disk(node, false);
    cluster_.restart(node);
  }

  void mend() {
    cluster_.heal();
    if (!cluster_.stopped(kFrail).empty()) cluster_.replace_disk(kFrail);
    for (const std::uint32_t node : kNodes) start(node);
  }

  void audit() {
    mend();
    await("lacks what is kept", [this](std::uint32_t node) {
      return cluster_.applied(node, kQuiet) >= end_ && cluster_.first_kept(node, kQuiet) <= kept_from_;
    });
    await("stays damaged", [this](std::uint32_t node) { return cluster_.damaged(node) == 0; });
    const auto goes_on = [this](const testing::Read& read) { return read.id + 1 < end_; };
    if (kept_from_ < end_ && wrong_.empty())
      demand(client_.follow(kept_from_, goes_on, kQuiet), "what is kept cannot be read");
  }

  void drop_everything() {
    mend();
    if (is_in_doubt_) demand(append(0, kRestMax), "nothing commits when all are back");
    demand(drop_before(end_, kRestMax), "the order is not taken");
    await("keeps dropped history",
          [this](std::uint32_t node) { return cluster_.first_kept(node, kQuiet) == end_; });
    await("keeps it in its log",
          [this](std::uint32_t node) { return !cluster_.logs_the_last_transaction(node, kQuiet); });
    audit();
  }

  void await(const char* otherwise, const std::function<bool(std::uint32_t)>& holds) {
    const io::Duration end = cluster_.now() + kRestMax;
    while (wrong_.empty() && cluster_.now() < end && !std::ranges::all_of(kNodes, holds))
      client_.sleep(io::milliseconds(100));
    for (const std::uint32_t node : kNodes)
      demand(holds(node), "node " + std::to_string(node) + " " + otherwise);
  }

  void demand(bool holds, const std::string& otherwise) {
    if (!holds && wrong_.empty()) wrong_ = otherwise;
  }

  testing::Cluster& cluster_;
  testing::Client& client_;
  std::uint64_t end_ = 0;        // of what was acknowledged
  std::uint64_t kept_from_ = 0;  // no order lets this transaction go
  bool is_in_doubt_ = false;     // the last append
  std::string wrong_;
};

// A node could wait for an entry that never comes, and keep what was dropped.
TEST(RetentionProperty, WhatIsDroppedLeavesEveryNodeOfAQuietPartition) {
  check_property({.cases = 400, .size_max = 32}, [] {
    const auto steps = *rc::gen::container<std::vector<Step>>(any_step());
    const auto seed =
        *rc::gen::noShrink(rc::gen::resize(rc::kNominalSize, rc::gen::inRange<std::uint64_t>(1, 1000)));
    testing::Cluster cluster({.seed = seed,
                              .nodes = kNodes.size(),
                              .partitions = 2,
                              .segment_bytes = kSegmentBytes,
                              .journal_writes = kJournalWrites,
                              .journal_bytes = 2u << 20});
    std::string wrong = "it does not end";
    cluster.run([&](testing::Client& client) { wrong = Operator(cluster, client).run(steps); },
                io::seconds(600));
    if (const auto violation = cluster.violation()) wrong = violation->sentence;
    if (wrong.empty()) return;
    for (const std::uint32_t node : kNodes) RC_LOG() << cluster.inspect(node) << cluster.stopped(node);
    RC_FAIL(wrong);
  });
}

}  // namespace
}  // namespace reel::fuzz
