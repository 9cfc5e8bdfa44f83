// What backup and restore ask of a running cluster. Everything is asked again, of whichever node can tell, for a minute; then,
// and on errors that asking again does not change, it is refused (CommandError).
#pragma once

#include <expected>
#include <string>
#include <vector>

#include "harness/process/blocking_calls.h"

namespace reel::harness {

class BackupQuestions {
 public:
  static constexpr io::Duration kPatience = io::seconds(60);

  // `feed_bytes`: the credit of each feed.
  explicit BackupQuestions(BlockingCalls& calls, std::uint32_t feed_bytes = kFeedCallBytesMax)
      : calls_(calls), feed_bytes_(feed_bytes) {}

  BlockingCalls& calls() const { return calls_; }

  // `who` names what was asked for, if it is refused.
  template <class Result>
  [[nodiscard]] Result ask(const ClientCall& call, const std::string& who) {
    ClientReply reply = answer(call, who);
    if (auto* result = std::get_if<Result>(&reply)) return std::move(*result);
    refuse_reply(reply, who);
  }
  // The same, for who can do something about an error.
  [[nodiscard]] ClientReply answer(const ClientCall& call, const std::string& who);
  [[noreturn]] static void refuse_reply(const ClientReply& reply, const std::string& who);

  // At least everything that is committed now is before it.
  [[nodiscard]] HighWaterResult high_water(GroupId group);
  // By entry (FeedCall::entry), of a node that has something there. Or the first transaction that is kept, if that was dropped.
  [[nodiscard]] std::expected<FeedResult, TxnId> feed(GroupId group, TxnId from, Index entry);
  [[nodiscard]] std::vector<ReaderGroupStatus> reader_groups();

 private:
  BlockingCalls& calls_;
  std::uint32_t feed_bytes_;
};

// "partition 3"
[[nodiscard]] std::string text_of(GroupId group);

}  // namespace reel::harness
