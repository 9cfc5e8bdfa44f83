// What backup and restore ask of a running cluster. Everything is asked again, of whichever node can tell, for a minute; then,
// and on errors that asking again does not change, it is refused (CommandError).
#pragma once

#include <string>
#include <vector>

#include "harness/real/insistent_call.h"

namespace reel::harness {

class BackupQuestions {
 public:
  static constexpr io::Duration kPatience = io::seconds(60);

  BackupQuestions(real::Loop& loop, RealClient& client) : loop_(loop), client_(client) {}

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
  [[nodiscard]] TxnId high_water(GroupId group);
  // Entries from the one that holds transaction `from` on; none if that takes longer than a moment to come.
  [[nodiscard]] ClientReply feed(GroupId group, TxnId from);
  // Feeds are asked of this node first.
  void prefer(NodeId node);
  [[nodiscard]] std::vector<ReaderGroupStatus> reader_groups();

 private:
  real::Loop& loop_;
  RealClient& client_;
  std::size_t reader_ = 0;  // whom feeds are asked of first
};

// "partition 3"
[[nodiscard]] std::string text_of(GroupId group);

}  // namespace reel::harness
