// Properties of the consensus core under generated schedules: messages are delivered in any order, lost,
// repeated; disk operations complete late; timers fire whenever they are set; nodes crash and lose what was
// not durable. After every step the test network judges election safety, log matching, leader completeness,
// state machine safety, durability and the invariants of each core. A failing schedule shrinks to a few
// actions.
#include <gtest/gtest.h>
#include <rapidcheck.h>
#include <rapidcheck/gtest.h>

#include <iostream>
#include <ostream>
#include <set>

#include "fuzz/property.h"
#include "node/raft/test_network.h"

namespace reel::raft {
namespace {

enum class Kind : std::uint8_t {
  deliver,       // some message
  deliver_some,  // up to 8 in order
  settle_node,   // its disk completes everything
  elect,         // contact is lost, one campaigns, and so many messages and disk operations go through
  serve,         // the leader gets a proposal, and so many messages and disk operations go through
  campaign,
  heartbeat,
  propose,
  disk_append,
  disk_save,
  drop,
  duplicate,
  put_aside,   // a message, a vote if there is one: it comes back much later
  bring_back,  // all of them, before everything else
  contact,
  quorum,
  crash,
  restart,
  power_cycle,  // crash and restart; nothing unfinished survives
  settle,
  cut,
  heal,
  read,
  reset,
  transfer,
  reconfigure,
  disk_failed,
  compact,          // up to its commit index, or a few entries less
  restore,          // a snapshot arrives where one is needed
  restore_unasked,  // or one that was asked for long ago, from anybody
};

struct Weighted {
  Kind kind;
  std::size_t weight;
  const char* name;
};

// Mostly progress: without it no schedule comes far enough to break anything.
constexpr Weighted kActions[] = {
    {Kind::deliver, 24, "deliver"},
    {Kind::deliver_some, 14, "deliver_some"},
    {Kind::settle_node, 6, "settle_node"},
    {Kind::elect, 8, "elect"},
    {Kind::serve, 8, "serve"},
    {Kind::campaign, 8, "campaign"},
    {Kind::heartbeat, 5, "heartbeat"},
    {Kind::propose, 8, "propose"},
    {Kind::disk_append, 6, "disk_append"},
    {Kind::disk_save, 8, "disk_save"},
    {Kind::drop, 4, "drop"},
    {Kind::duplicate, 3, "duplicate"},
    {Kind::contact, 7, "contact"},
    {Kind::quorum, 2, "quorum"},
    {Kind::put_aside, 4, "put_aside"},
    {Kind::bring_back, 2, "bring_back"},
    {Kind::power_cycle, 4, "power_cycle"},
    {Kind::crash, 4, "crash"},
    {Kind::restart, 5, "restart"},
    {Kind::settle, 3, "settle"},
    {Kind::cut, 2, "cut"},
    {Kind::heal, 2, "heal"},
    {Kind::read, 3, "read"},
    {Kind::reset, 1, "reset"},
    {Kind::transfer, 1, "transfer"},
    {Kind::reconfigure, 3, "reconfigure"},
    {Kind::disk_failed, 1, "disk_failed"},
    {Kind::compact, 6, "compact"},
    {Kind::restore, 6, "restore"},
    {Kind::restore_unasked, 1, "restore_unasked"},
};

struct Action {
  Kind kind{};
  std::uint32_t node = 0;
  std::uint32_t choice = 0;
};

void showValue(const Action& action, std::ostream& out) {
  for (const Weighted& known : kActions) {
    if (known.kind == action.kind) out << known.name << "(" << action.node << "," << action.choice << ")";
  }
}

rc::Gen<Action> any_action(std::uint32_t nodes) {
  std::vector<Kind> bag;
  for (const Weighted& known : kActions) bag.insert(bag.end(), known.weight, known.kind);
  return rc::gen::map(rc::gen::tuple(rc::gen::elementOf(bag), rc::gen::inRange<std::uint32_t>(0, nodes),
                                     rc::gen::inRange<std::uint32_t>(0, 24)),
                      [](std::tuple<Kind, std::uint32_t, std::uint32_t> drawn) {
                        return Action{std::get<0>(drawn), std::get<1>(drawn), std::get<2>(drawn)};
                      });
}

constexpr std::uint64_t kSeed = 20150901;

// What the schedules reached, so that a run that proves nothing is noticed.
struct Reached {
  std::uint64_t schedules = 0;
  std::uint64_t actions = 0;
  std::uint64_t elections = 0;
  std::uint64_t committed = 0;
  std::uint64_t cuts = 0;
  std::uint64_t crashes = 0;
  std::uint64_t reads = 0;
  std::uint64_t torn = 0;    // bodies that a crash left unfinished
  std::uint64_t rotten = 0;  // and those that were damaged later
  std::uint64_t wiped = 0;
  std::uint64_t compactions = 0;
  std::uint64_t restorations = 0;
};

// Leaves a joint configuration, or enters one whose voters are any set of nodes: the halves need not overlap.
Configuration changed(const TestNetwork& network, const Configuration& now, std::uint32_t choice) {
  Configuration next = now;
  if (now.joint()) {
    next.outgoing.clear();
    return next;
  }
  next.outgoing = now.voters;
  next.voters.clear();
  for (std::size_t i = 0; i < network.size(); ++i) {
    if (((choice >> i) & 1) == 0) next.voters.push_back(NodeId(i + 1));
  }
  if (next.voters.empty()) next.voters = now.voters;
  return next;
}

// Whether bodies of entries are damaged. Those that are, are so within what is promised: an entry rots once and only while
// another node has it whole, and none both rots and is torn (recovery.md, correction 2: such a group may stop for good).
// Or whole disks are lost, of a minority at a time. Voters stay who they are then: a former one is asked for nothing.
enum class Bodies : std::uint8_t { whole, damaged, lost };

class Schedule {
 public:
  Schedule(std::size_t nodes, std::uint64_t buggify_seed, Bodies bodies, Reached& reached)
      : network_(nodes, {}, options(buggify_seed)), bodies_(bodies), reached_(reached) {
    ++reached_.schedules;
    for (std::size_t i = 1; i <= nodes; ++i) network_.hold_disk(NodeId(i), true);
  }

  void run(const Action& action) {
    ++reached_.actions;
    const NodeId node(1 + action.node % network_.size());
    const std::uint32_t choice = action.choice;
    const std::size_t flights = network_.flights().size();
    switch (action.kind) {
      case Kind::deliver: return flights > 0 ? network_.deliver(choice % flights) : void();
      case Kind::deliver_some: network_.deliver_all(choice % 8 + 1); return;
      case Kind::settle_node: return network_.complete_all(node);
      case Kind::elect: return elect(node, choice);
      case Kind::serve: return serve(leader_or(node), choice);
      case Kind::campaign: network_.fire(node, Timer::election); return;
      case Kind::heartbeat: network_.fire(leader_or(node), Timer::heartbeat); return;
      case Kind::propose: return propose(choice % 3 == 0 ? node : leader_or(node));
      case Kind::disk_append: network_.complete_append(node); return;
      case Kind::disk_save: network_.complete_save(node); return;
      case Kind::drop: return flights > 0 ? network_.drop(choice % flights) : void();
      case Kind::duplicate: return flights > 0 ? network_.duplicate(choice % flights) : void();
      case Kind::put_aside: return put_aside(choice);
      case Kind::bring_back: return bring_back();
      case Kind::contact: network_.fire(node, Timer::contact); return;
      case Kind::quorum: network_.fire(node, Timer::quorum); return;
      case Kind::crash: return crash(node, choice);
      case Kind::restart: return network_.restart(node);
      case Kind::power_cycle:
        crash(node, bodies_ == Bodies::damaged ? choice : 0);
        return network_.restart(node);
      case Kind::settle: return settle();
      case Kind::cut:
        return choice % 2 == 0 ? network_.isolate(node)
                               : network_.cut(node, NodeId(1 + choice % network_.size()));
      case Kind::heal: return network_.heal();
      case Kind::read: return read(choice % 4 == 0 ? node : leader_or(node));
      case Kind::reset: return network_.input(node, PeerReset{NodeId(1 + choice % network_.size())});
      case Kind::transfer:
        return network_.input(leader_or(node), Transfer{NodeId(1 + choice % network_.size())});
      case Kind::reconfigure:
        if (bodies_ == Bodies::lost) return wipe(node);
        return bodies_ == Bodies::damaged ? rot(node, choice) : reconfigure(leader_or(node), choice);
      case Kind::disk_failed: return choice == 0 ? fail_disk(node) : void();
      case Kind::compact: return compact(node, choice % 4);
      case Kind::restore: network_.restore(node); return;
      case Kind::restore_unasked: return restore_unasked(node, NodeId(1 + choice % network_.size()));
    }
  }

  // Faults end: everything is delivered, every disk works. A leader must come, commit, and tell everybody.
  void calm() {
    network_.heal();
    bring_back();
    for (const NodeId node : failed_disks_) network_.crash(node);  // its host gives up, and starts anew
    for (std::size_t i = 1; i <= network_.size(); ++i) {
      network_.restart(NodeId(i));
      network_.hold_disk(NodeId(i), false);
    }
    network_.settle();
    for (std::size_t attempt = 0; attempt < 12 * network_.size() && !network_.failure(); ++attempt) {
      if (attempt == 6 * network_.size()) cover_damage();
      const NodeId leader = network_.leader();
      if (leader != NodeId()) {
        network_.heartbeat(leader);
        network_.heartbeat(leader);
        if (caught_up(leader)) return;
        network_.fire(leader, Timer::quorum);
      }
      network_.lose_contact();
      network_.elect(NodeId(1 + attempt % network_.size()));
    }
    RC_ASSERT(network_.failure().value_or("no progress after the faults ended") == "");
  }

  void judge() {
    if (network_.failure()) RC_FAIL(*network_.failure());
  }
  void count() {
    reached_.committed += network_.committed().size();
    reached_.elections += network_.elections();
    reached_.cuts += network_.cuts_of_logs;
    reached_.compactions += network_.compactions;
    reached_.restorations += network_.restorations;
  }

 private:
  static Options options(std::uint64_t buggify_seed) {
    Options options;
    options.inflight_messages_max = 3;
    options.append_entries_max = 3;
    if (buggify_seed != 0) options.rare = Rares::arm(buggify_seed);
    return options;
  }

  NodeId leader_or(NodeId node) const {
    const NodeId leader = network_.leader();
    return leader == NodeId() ? node : leader;
  }
  void propose(NodeId node) {
    if (network_.alive(node)) network_.propose(node);
  }
  void read(NodeId node) {
    if (!network_.alive(node)) return;
    ++reached_.reads;
    network_.read(node, ++last_read_);
  }
  void reconfigure(NodeId node, std::uint32_t choice) {
    if (!network_.alive(node)) return;
    network_.propose(node, changed(network_, network_.core(node).configuration(), choice));
  }
  void compact(NodeId node, std::uint64_t less) {
    if (!network_.alive(node)) return;
    const Index commit = network_.core(node).commit();
    if (commit.value > less) network_.compact(node, commit - less);
  }
  void restore_unasked(NodeId node, NodeId from) {
    if (!network_.alive(node) || network_.failure()) return;
    const TestDisk& disk = network_.node(from).disk;
    if (disk.base.index <= network_.core(node).base().index) return;
    network_.install(node, disk.base, ConfigurationAt(disk.configuration));
  }
  // A body that nobody has any more is needed by nobody if its entry was applied: whoever lacks it gets a snapshot.
  void cover_damage() {
    for (std::size_t i = 1; i <= network_.size(); ++i) {
      if (!network_.core(NodeId(i)).faults().empty()) compact(NodeId(i), 0);
    }
  }
  void fail_disk(NodeId node) {
    network_.input(node, DiskFailed{});
    failed_disks_.insert(node);
  }
  void put_aside(std::uint32_t choice) {
    std::deque<Flight>& flights = network_.flights();
    if (flights.empty() || aside_.size() >= 8) return;
    auto at = flights.begin() + static_cast<std::ptrdiff_t>(choice % flights.size());
    const auto vote = std::find_if(flights.begin(), flights.end(), [](const Flight& flight) {
      return std::holds_alternative<VoteReply>(flight.message.body) ||
             std::holds_alternative<VoteRequest>(flight.message.body);
    });
    if (choice % 2 == 0 && vote != flights.end()) at = vote;
    aside_.push_back(std::move(*at));
    flights.erase(at);
  }
  void bring_back() {
    network_.flights().insert(network_.flights().begin(), aside_.begin(), aside_.end());
    aside_.clear();
  }
  // Any number of the unfinished operations may have reached the disk.
  void crash(NodeId node, std::uint32_t choice) {
    if (!network_.alive(node)) return;
    ++reached_.crashes;
    network_.crash(node, choice % 4, choice / 4 % 3);
    if (bodies_ != Bodies::damaged) return;
    std::size_t torn = 0;
    const std::vector<Entry>& log = network_.node(node).disk.log;
    while (torn < choice / 12 + choice % 2 && torn < log.size() && !is_rotten(log[log.size() - 1 - torn]))
      ++torn;
    network_.tear(node, torn);
    reached_.torn += torn;
  }
  void wipe(NodeId node) {
    std::size_t forgetful = 1;
    for (std::size_t other = 1; other <= network_.size(); ++other) {
      const TestNode& one = network_.node(NodeId(other));
      if (NodeId(other) != node && one.disk.hard_state.forgot) ++forgetful;
    }
    if (2 * forgetful >= network_.size()) return;
    ++reached_.wiped;
    network_.crash(node);
    network_.wipe(node);
    network_.restart(node);
  }
  const bool* fault_of(NodeId node, const Entry& entry) {
    const TestDisk& disk = network_.node(node).disk;
    const auto fault = disk.faults.find(entry.identity.index);
    const bool same = disk.holds(entry.identity.id());
    return same && fault != disk.faults.end() ? &fault->second : nullptr;
  }
  bool is_rotten(const Entry& entry) {
    for (std::size_t other = 1; other <= network_.size(); ++other) {
      const bool* fault = fault_of(NodeId(other), entry);
      if (fault != nullptr && !*fault) return true;
    }
    return rotten_.contains(entry.identity.id());
  }
  void rot(NodeId node, std::uint32_t choice) {
    const std::vector<Entry>& log = network_.node(node).disk.log;
    if (log.empty()) return;
    const Entry entry = log[log.size() - 1 - choice / 2 % std::min<std::size_t>(log.size(), 6)];
    bool whole = false;
    for (std::size_t other = 1; other <= network_.size(); ++other) {
      if (!network_.node(NodeId(other)).disk.holds(entry.identity.id())) continue;
      if (fault_of(NodeId(other), entry) != nullptr) return;
      whole = whole || NodeId(other) != node;
    }
    if (!whole || !rotten_.insert(entry.identity.id()).second) return;
    reached_.rotten += network_.rot(node, entry.identity.index) ? 1 : 0;
  }
  // `steps` messages in order, with the disks of all but one node keeping up.
  void advance(std::size_t steps, NodeId slow) {
    for (std::size_t i = 0; i < steps && !network_.failure(); ++i) {
      network_.deliver_all(1);
      for (std::size_t other = 1; other <= network_.size(); ++other) {
        if (NodeId(other) != slow) network_.complete_all(NodeId(other));
      }
    }
  }
  void elect(NodeId node, std::uint32_t choice) {
    network_.lose_contact();
    network_.fire(node, Timer::election);
    advance(choice, NodeId(choice % (2 * network_.size())));
  }
  void serve(NodeId node, std::uint32_t choice) {
    if (!network_.alive(node)) return;
    network_.propose(node);
    advance(choice, NodeId(choice % (2 * network_.size())));
  }
  void settle() {
    for (std::size_t i = 1; i <= network_.size(); ++i) network_.complete_all(NodeId(i));
    network_.deliver_all(40);
    for (std::size_t i = 1; i <= network_.size(); ++i) network_.complete_all(NodeId(i));
    network_.deliver_all(40);
  }
  bool caught_up(NodeId leader) {
    const Core& core = network_.core(leader);
    if (core.role() != Role::leader || !core.has_committed_in_term() || core.commit() != core.last_index())
      return false;
    for (const NodeId member : core.configuration().members()) {
      const Core& other = network_.core(member);
      if (other.commit() != core.commit() || other.condition() == Condition::forgetful) return false;
    }
    return true;
  }

  TestNetwork network_;
  Bodies bodies_;
  Reached& reached_;
  std::set<EntryId> rotten_;  // once
  std::uint64_t last_read_ = 0;
  std::set<NodeId> failed_disks_;
  std::deque<Flight> aside_;
};

void run(std::uint32_t nodes, const std::vector<Action>& actions, std::uint64_t buggify_seed, Bodies bodies,
         Reached& reached) {
  Schedule schedule(nodes, buggify_seed, bodies, reached);
  for (const Action& action : actions) {
    schedule.run(action);
    schedule.judge();
  }
  schedule.calm();
  schedule.judge();
  schedule.count();
}

// `schedules` runs of `length_max` actions or fewer on `nodes` nodes.
Reached check_schedules(std::uint32_t nodes, int schedules, int length_max, Bodies bodies = Bodies::whole) {
  Reached reached;
  const rc::Gen<std::vector<Action>> actions = rc::gen::container<std::vector<Action>>(any_action(nodes));
  fuzz::check_property({.cases = schedules, .size_max = length_max, .seed = kSeed}, [&] {
    const std::vector<Action> drawn = *actions;
    const std::uint64_t buggify = *rc::gen::weightedElement<std::uint64_t>({{3, 0}, {1, drawn.size() + 1}});
    run(nodes, drawn, buggify, bodies, reached);
  });
  std::cout << nodes << " nodes: " << reached.schedules << " schedules, " << reached.actions << " actions, "
            << reached.elections << " elections, " << reached.committed << " committed, " << reached.cuts
            << " cuts, " << reached.crashes << " crashes, " << reached.reads << " reads, " << reached.torn
            << " torn, " << reached.rotten << " rotten, " << reached.wiped << " wiped, "
            << reached.compactions << " compactions, " << reached.restorations << " restorations\n";
  return reached;
}

// Each schedule length is drawn up to a maximum that grows with the run: short ones first, long ones later.
TEST(RaftProperty, OneNode) {
  // Alone, nothing helps a node that loses its own term, vote or log.
  const Reached reached = check_schedules(1, 400, 200);
  EXPECT_GT(reached.committed, reached.schedules);
}

TEST(RaftProperty, ThreeNodes) {
  // Any order of messages, completions, timeouts and crashes may break agreement of the smallest real
  // cluster.
  const Reached reached = check_schedules(3, 5000, 700);
  EXPECT_GT(reached.committed, 2 * reached.schedules);
  EXPECT_GT(reached.crashes, reached.schedules);
  EXPECT_GT(reached.reads, reached.schedules);
  EXPECT_GT(reached.compactions, reached.schedules);
  EXPECT_GT(reached.restorations, reached.schedules / 10);
}

TEST(RaftProperty, TwoAndFourNodes) {
  // Even sizes have quorums of more than half: an off-by-one shows here.
  EXPECT_GT(check_schedules(2, 1000, 400).committed, 400u);
  EXPECT_GT(check_schedules(4, 1000, 500).committed, 400u);
}

TEST(RaftProperty, FiveNodes) {
  // Old leaders, several of them, need five nodes (Raft figure 8).
  const Reached reached = check_schedules(5, 2500, 900);
  EXPECT_GT(reached.committed, reached.schedules);
}

TEST(RaftProperty, LostDisks) {
  // A node that comes back without its disk must not vote twice in a term, nor help to elect somebody who lacks what it once
  // acknowledged, and must come back for good.
  for (const std::uint32_t nodes : {3u, 5u}) {
    const Reached reached = check_schedules(nodes, 2500, 700, Bodies::lost);
    EXPECT_GT(reached.committed, reached.schedules);
    EXPECT_GT(reached.wiped, reached.schedules);
  }
}

TEST(RaftProperty, DamagedBodies) {
  // Bodies that cannot be read, of entries that were acknowledged or not, in the middle of everything: what was committed must
  // stay, nothing may be made twice, and a group whose entries are whole somewhere must come back.
  for (const std::uint32_t nodes : {1u, 2u, 3u, 4u, 5u}) {
    const Reached reached = check_schedules(nodes, nodes == 3 ? 3000 : 800, 500, Bodies::damaged);
    EXPECT_GT(reached.committed, reached.schedules);
    EXPECT_GT(reached.torn, reached.schedules / 4);
    if (nodes > 2) {
      EXPECT_GT(reached.rotten, reached.schedules / 2);
    }
  }
}

}  // namespace
}  // namespace reel::raft
