#include "harness/backup/questions.h"

#include "harness/process/refusal.h"

namespace reel::harness {
namespace {

constexpr io::Duration kMoment = io::milliseconds(500);

}  // namespace

ClientReply BackupQuestions::answer(const ClientCall& call, const std::string& who) {
  return calls_.insist(call, kPatience, who, calls_.answering());
}

void BackupQuestions::refuse_reply(const ClientReply& reply, const std::string& who) {
  const auto* error = std::get_if<CallError>(&reply);
  if (error == nullptr) refuse(who + ": the node answered with something else: check its version");
  refuse(who + ": the cluster refused (" + std::string(name_of(error->code)) + "): " + error->text);
}

HighWaterResult BackupQuestions::high_water(GroupId group) {
  return ask<HighWaterResult>(HighWaterCall{group, true}, text_of(group));
}

std::expected<FeedResult, TxnId> BackupQuestions::feed(GroupId group, TxnId from, Index entry) {
  FeedCall call{group, from, feed_bytes_, kMoment};
  call.entry = entry;
  const io::Instant end = calls_.now().monotonic + kPatience;
  // Who has nothing may be far behind.
  for (std::size_t first = calls_.answering(); calls_.now().monotonic < end; first = calls_.answering() + 1) {
    ClientReply reply = calls_.insist(call, kPatience, text_of(group), first);
    const auto* error = std::get_if<CallError>(&reply);
    if (error != nullptr && error->code == ErrorCode::truncated) return std::unexpected(TxnId(error->limit));
    auto* feed = std::get_if<FeedResult>(&reply);
    if (feed == nullptr) refuse_reply(reply, text_of(group));
    if (feed->next_entry > entry) return std::move(*feed);
    if (!feed->entries.empty())
      refuse(text_of(group) + ": a node is of an earlier version: use the `reel` of that version");
  }
  lose_patience(text_of(group) + ": no node that answers has transaction " + std::to_string(from.value) +
                ": see `reel status`, and run it again when a majority is up, or with --unsafe");
}

std::vector<ReaderGroupStatus> BackupQuestions::reader_groups() {
  std::vector<ReaderGroupStatus> groups;
  for (const ReaderGroupStatus& named : ask<ReaderGroupsResult>(ReaderGroupsCall{}, "reader groups").groups) {
    const ClientReply reply = answer(ReaderGroupsCall{named.name}, "reader group " + named.name);
    const auto* error = std::get_if<CallError>(&reply);
    if (error != nullptr && error->code == ErrorCode::no_such_reader_group) continue;  // removed meanwhile
    const auto* one = std::get_if<ReaderGroupsResult>(&reply);
    if (one == nullptr || one->groups.size() != 1) refuse_reply(reply, "reader group " + named.name);
    groups.push_back(one->groups.front());
  }
  return groups;
}

std::string text_of(GroupId group) { return "partition " + std::to_string(group.value - 1); }

}  // namespace reel::harness
