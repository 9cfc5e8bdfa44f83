#include "harness/backup/questions.h"

#include <algorithm>

#include "harness/process/refusal.h"

namespace reel::harness {
namespace {

constexpr io::Duration kMoment = io::milliseconds(500);

}  // namespace

ClientReply BackupQuestions::answer(const ClientCall& call, const std::string& who) {
  return insist(loop_, client_, call, kPatience, who);
}

void BackupQuestions::refuse_reply(const ClientReply& reply, const std::string& who) {
  const auto* error = std::get_if<CallError>(&reply);
  if (error == nullptr) refuse(who + ": the node answered with something else: check its version");
  refuse(who + ": the cluster refused (" + std::string(name_of(error->code)) + "): " + error->text);
}

TxnId BackupQuestions::high_water(GroupId group) {
  return ask<HighWaterResult>(HighWaterCall{group, true}, text_of(group)).high_water;
}

ClientReply BackupQuestions::feed(GroupId group, TxnId from) {
  const FeedCall call{group, from, kFeedCallBytesMax, kMoment};
  ClientReply reply = insist(loop_, client_, call, kPatience, text_of(group), reader_);
  const auto* feed = std::get_if<FeedResult>(&reply);
  if (feed != nullptr && feed->entries.empty()) ++reader_;  // it may be far behind: another one is asked next
  return reply;
}

void BackupQuestions::prefer(NodeId node) {
  const std::vector<NodeId> nodes = client_.everyone();
  const auto found = std::ranges::find(nodes, node);
  if (found != nodes.end()) reader_ = static_cast<std::size_t>(found - nodes.begin());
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
