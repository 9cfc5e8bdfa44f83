// Two nodes with disks of their own, in a test: step by step, with nothing between them but what they say.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "node/journal/test_life.h"
#include "node/log/record.h"
#include "node/node.h"
#include "node/test_alone.h"

namespace reel::node {

inline NodeOptions pair_options() {
  NodeOptions options;
  options.journal = journal::small_options();
  options.journal.file_bytes = 1u << 20;
  options.group.compactor.segment_bytes = 4096;
  options.group.compactor.writer.block_bytes = 600;
  options.group.compactor.writer.write_bytes = 4096;
  options.scrubber.pause = io::milliseconds(100);
  options.scrubber.bytes_per_second = 1ull << 40;  // it does not wait for what it has asked of the disk
  return options;
}

inline void rot(journal::TestDisk& disk, const segments::FileName& name, std::uint64_t sector) {
  std::vector<std::byte> bytes(io::kSectorBytes, std::byte{0x5a});
  disk.damage(text_of(name), sector, Bytes::copy_of(bytes));
}

inline void rot_bodies(journal::TestDisk& disk) {
  const std::vector<std::byte> garbage(io::kSectorBytes, std::byte{0x5a});
  for (const auto& [name, file] : disk.image()) {
    if (journal::sequence_of(name) == 0) continue;
    for (const auto& [sector, content] : file.sectors) {
      if (sector > pair_options().journal.identity_sectors && sector + 1 < file.size / io::kSectorBytes)
        disk.damage(name, sector, Bytes::copy_of(garbage));
    }
  }
}

class Pair {
 public:
  struct Replica {
    Replica(NodeId its, const NodeOptions& options) : id(its), node(options) {}
    NodeId id;
    journal::TestDisk disk;
    Node node;
    Effects out;
    io::Instant wake = io::kNever;
    std::map<std::string, int> marks;
  };

  explicit Pair(const NodeOptions& of_one = pair_options()) : one(NodeId(1), of_one) {
    const raft::Configuration both{{NodeId(1), NodeId(2)}, {}, {}};
    for (Replica* replica : {&one, &two}) {
      DiskQueue queue;
      journal::Formatter formatter({journal::kTestCluster, replica->id, Incarnation(0)},
                                   pair_options().journal, {{GroupId(1), Index(1), Index(), both}});
      formatter.start(queue);
      run_to_end(formatter, replica->disk, queue);
      replica->disk = journal::TestDisk(replica->disk.image());
      replica->out.wants_notes = true;
      step(*replica, Boot{{journal::kTestCluster, replica->id, Incarnation(1)}, replica->id.value});
    }
  }

  // A message, or a request of each disk, or time passes.
  void go_on() {
    now_.monotonic = now_.monotonic + io::microseconds(5);
    now_.wall.ns = 1'000'000 + now_.monotonic.ns;
    if (!messages_.empty() && !cut) {
      auto [from, to, batch] = std::move(messages_.front());
      messages_.pop_front();
      return step(to == one.id ? one : two, ReceivedParcel{from, test_parcel(std::move(batch))});
    }
    bool any = false;
    for (Replica* replica : {&one, &two}) {
      if (replica->disk.pending() == 0) continue;
      any = true;
      step(*replica, DiskDone{replica->disk.finish(0)});
    }
    if (!any && wakes_early && !wake_in_vain()) return;
    if (!any) now_.monotonic = std::max(now_.monotonic, std::min(one.wake, two.wake));
    for (Replica* replica : {&one, &two}) {
      if (replica->wake <= now_.monotonic) step(*replica, Tick{});
    }
  }
  template <class Condition>
  bool until(Condition condition) {
    for (int i = 0; i < 400'000 && halted.empty(); ++i) {
      if (condition()) return true;
      go_on();
    }
    return false;
  }
  // The one that may propose.
  Replica& leader() {
    const auto leads = [](const Replica& replica) {
      const Group* group = replica.node.group(GroupId(1));
      return group != nullptr && group->core().role() == Role::leader &&
             group->core().has_committed_in_term();
    };
    EXPECT_TRUE(until([&] { return leads(one) || leads(two); })) << halted;
    return leads(one) ? one : two;
  }
  // Asks for one transaction, and does not wait.
  void ask(Replica& replica) {
    const std::string text(300, static_cast<char>('a' + sequence_ % 26));
    log::TransactionInput input;
    input.data = std::as_bytes(std::span(text.data(), text.size()));
    const AppendCall call = single_append(GroupId(1), {1, 1}, Sequence(++sequence_), input);
    step(replica, Request{io::CallId(sequence_), io::Rights::append, test_parcel(ClientCall(call))});
  }
  // As an operator; likewise.
  void order(Replica& replica, const ClientCall& call) {
    step(replica, Request{io::CallId(--orders_), io::Rights::admin | io::Rights::read, test_parcel(call)});
  }
  // As if the other one had sent it.
  void tell(Replica& replica, PeerBody body) {
    const Replica& other = &replica == &one ? two : one;
    PeerBatch batch;
    batch.messages.push_back(
        {GroupId(1), other.node.group(GroupId(1))->core().term(), Incarnation(1), std::move(body)});
    step(replica, ReceivedParcel{other.id, test_parcel(std::move(batch))});
  }
  void save_now(Replica& replica) { step(replica, SaveNow{}); }
  void append() {
    ask(leader());
    for (int i = 0; i < 30; ++i) go_on();
  }
  std::vector<segments::Summary> files(const Replica& replica, segments::FileKind kind) const {
    return replica.node.archive()->files(GroupId(1), kind);
  }
  // Appends until it has four segments, and damages each.
  void pack_and_rot(Replica& replica) {
    while (halted.empty() && files(replica, segments::FileKind::segment).size() < 4) append();
    for (const segments::Summary& segment : files(replica, segments::FileKind::segment))
      rot(replica.disk, segment.name(), 1);
  }

  Replica one;
  Replica two{NodeId(2), pair_options()};
  std::string halted;
  bool cut = false;          // messages wait
  bool wakes_early = false;  // both, just before each alarm
  int overslept = 0;         // how often one had something to do then
  io::Instant time() const { return now_.monotonic; }

 private:
  struct Message {
    NodeId from;
    NodeId to;
    PeerBatch batch;
  };
  // Once at once, for what the last step has left, and once at the last moment. False: something has come of it.
  bool wake_in_vain() {
    const auto finds_work = [this] {
      const std::size_t before = deeds_;
      for (Replica* replica : {&one, &two}) step(*replica, Tick{});
      return deeds_ > before;
    };
    if (finds_work()) return false;
    now_.monotonic = std::max(now_.monotonic, std::min(one.wake, two.wake) - io::nanoseconds(1));
    if (!finds_work()) return true;
    ++overslept;
    return false;
  }
  void step(Replica& replica, const Event& event) {
    replica.wake = io::kNever;
    replica.node.step(now_, event, replica.out);
    deeds_ += replica.out.sends.size() + replica.out.replies.size() + replica.out.disk.requests().size();
    if (replica.out.halt) halted = replica.out.halt->why;
    if (replica.out.wake_at) replica.wake = *replica.out.wake_at;
    for (const Note& note : replica.out.notes) {
      if (const auto* mark = std::get_if<NoteMark>(&note)) ++replica.marks[mark->name];
    }
    for (Send& send : replica.out.sends) messages_.push_back({replica.id, send.to, std::move(send.batch)});
    replica.disk.take(replica.out.disk);
    replica.out.clear();
  }

  io::Now now_{};
  std::deque<Message> messages_;
  std::size_t deeds_ = 0;  // messages, answers and requests to disks
  std::uint64_t sequence_ = 0;
  std::uint64_t orders_ = UINT32_MAX;  // numbers their calls, downward
};

}  // namespace reel::node
