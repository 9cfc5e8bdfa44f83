// A node that is a whole cluster, in a test: on a disk in memory, step by step.
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "node/journal/test_life.h"
#include "node/log/record.h"
#include "node/node.h"

namespace reel::node {

template <class Value>
io::Parcel test_parcel(Value value) {
  static const io::ParcelCodec kCodec{.name = "test",
                                      .size = [](const void*) { return std::size_t{1}; },
                                      .encode = [](const void*) { return Bytes(); },
                                      .decode = nullptr,
                                      .digest = [](const void*) { return std::uint64_t{0}; }};
  return io::Parcel::of(std::move(value), kCodec);
}

// Of one transaction.
inline AppendCall single_append(GroupId group, const SessionId& session, Sequence sequence,
                                const log::TransactionInput& input = {}) {
  std::vector<std::byte> block;
  log::append_record(block, input);
  AppendCall call;
  call.group = group;
  call.session = session;
  call.first = sequence;
  call.count = 1;
  call.block = Bytes::copy_of(block);
  return call;
}

inline NodeOptions small() {
  NodeOptions options;
  options.journal = journal::small_options();
  options.group.entry_bytes_max = 4096;
  return options;
}

// A node that is a whole cluster, on a disk whose requests complete one by one.
class Alone {
 public:
  Alone(const journal::TestDisk::Image& image, std::uint64_t incarnation,
        const NodeOptions& options = small())
      : disk(image), node_(options) {
    out_.wants_notes = true;
    step(Boot{journal::test_stamp(incarnation), 7});
  }

  void step(const Event& event) {
    node_.step(now_, event, out_);
    for (Reply& reply : out_.replies) replies.push_back(std::move(reply));
    for (const Send& send : out_.sends)
      sent.insert(sent.end(), send.batch.messages.begin(), send.batch.messages.end());
    for (const Note& note : out_.notes) {
      if (const auto* mark = std::get_if<NoteMark>(&note)) marks.insert(mark->name);
    }
    if (out_.halt) {
      halted = out_.halt->why;
      halted_by = out_.halt->code;
    }
    if (out_.wake_at) wake_ = *out_.wake_at;
    disk.take(out_.disk);
    out_.clear();
  }
  // One disk request, or, when there is none, the next alarm. The manifest's come last, and only after some alarms: whoever
  // does not wait for it shows.
  void go_on() {
    for (std::size_t i = 0; i < disk.pending(); ++i) {
      const bool manifest = node_.ready() && DiskQueue::owner_of(disk.request(i).op) == DiskOwner::manifest;
      if (manifest && alarms_ < 8) continue;
      if (manifest) alarms_ = 0;
      return step(DiskDone{disk.finish(i)});
    }
    ++alarms_;
    now_.monotonic = std::max(now_.monotonic, wake_);
    now_.wall.ns = 1'000'000 + now_.monotonic.ns + clock_ahead.ns;
    step(Tick{});
  }
  // False: it did not come to that.
  template <class Condition>
  bool until(Condition condition) {
    for (int i = 0; i < 3000 && halted.empty(); ++i) {
      if (condition()) return true;
      go_on();
    }
    return condition();
  }
  bool leads(std::uint32_t group) const {
    const Group* found = node_.group(GroupId(group));
    return found != nullptr && found->core().role() == Role::leader && found->core().has_committed_in_term();
  }
  void ask(std::uint64_t call, const ClientCall& body) {
    step(Request{io::CallId(call), io::Rights::read | io::Rights::append | io::Rights::admin,
                 test_parcel(body)});
  }
  // Nothing: there is no answer yet, or it is another one.
  template <class Result>
  const Result* answer(std::uint64_t call) const {
    for (const Reply& reply : replies) {
      if (reply.call == io::CallId(call)) return std::get_if<Result>(&reply.body);
    }
    return nullptr;
  }
  template <class Result>
  bool answered(std::uint64_t call) const {
    return answer<Result>(call) != nullptr;
  }
  const Node& node() const { return node_; }
  io::Instant time() const { return now_.monotonic; }

  journal::TestDisk disk;
  io::Duration clock_ahead;  // of the wall, from the next alarm on
  std::string halted;
  StopCode halted_by{};
  std::set<std::string> marks;
  std::vector<Reply> replies;
  std::vector<PeerMessage> sent;  // where it is told of peers

 private:
  Node node_;
  Effects out_;
  io::Now now_{};
  io::Instant wake_ = io::kNever;
  int alarms_ = 0;  // since the manifest's last request
};

inline journal::TestDisk::Image fresh(const journal::Options& options = journal::small_options()) {
  const raft::Configuration alone{{journal::kTestNode}, {}, {}};
  return journal::formatted(options, {{GroupId(1), Index(1), Index(), alone}});
}

}  // namespace reel::node
