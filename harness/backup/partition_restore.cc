#include "harness/backup/partition_restore.h"

#include "harness/backup/restore_stream.h"
#include "harness/process/progress.h"
#include "harness/process/refusal.h"
#include "node/log/record.h"

namespace reel::harness {
namespace {

// Of one call; an entry that is larger goes alone.
constexpr std::uint64_t kCallBytes = 512u << 10;
// What was on its way when a call failed may come into the log a little later; until then nothing fits.
constexpr kj::Duration kPause = 50 * kj::MILLISECONDS;
constexpr std::uint32_t kTriesMax = 600;

}  // namespace

TxnId PartitionRestore::compare() {
  const TxnId here = cluster_.high_water(group_);
  if (here > until_) refuse_other(here);
  rest_.emplace(backup_, group_, here == TxnId() ? here : TxnId(here.value - 1));
  kept_.reset();
  ended_ = false;
  if (here == TxnId()) return here;
  std::vector<Bytes> entries;
  while (entries.empty()) {
    const ClientReply reply = cluster_.feed(group_, TxnId(here.value - 1));
    const auto* error = std::get_if<CallError>(&reply);
    if (error != nullptr && error->code == ErrorCode::truncated) {
      if (begins_alike(here)) return here;
      refuse_other(here);
    }
    const auto* feed = std::get_if<FeedResult>(&reply);
    if (feed == nullptr) BackupQuestions::refuse_reply(reply, text_of(group_));
    entries = feed->entries;
  }
  while (true) {
    const auto entry = rest_->next();
    if (!entry) refuse(backup_.path + "/" + entry.error());
    if (!*entry || time_of((*entry)->payload) > time_of(entries.back())) refuse_other(here);
    if ((*entry)->payload == entries.back()) return here;
  }
}

// The cluster has a base and nothing behind it. If it is the backup's, that goes on behind its own.
bool PartitionRestore::begins_alike(TxnId here) {
  const auto base = base_of(backup_, group_);
  if (!base || base->next != here) return false;
  rest_.emplace(backup_, group_, TxnId());
  return rest_->next().has_value();
}

void PartitionRestore::run() {
  TxnId before = compare();
  NodeId leader = client_.everyone().front();
  for (std::uint32_t tries = 0;;) {
    RestoreStream stream(loop_, client_, group_, [this] { return next_entries(); });
    if (stream.run(leader)) break;
    const auto& error = stream.error();
    const bool hopeless =
        error && (error->code == ErrorCode::unauthorized || error->code == ErrorCode::malformed ||
                  error->code == ErrorCode::truncated);
    if (hopeless) BackupQuestions::refuse_reply(*error, text_of(group_));
    const TxnId here = compare();
    tries = here == before ? tries + 1 : 0;
    if (tries > 0) loop_.io().provider->getTimer().afterDelay(kPause).wait(loop_.wait_scope());
    if (tries > kTriesMax) refuse(text_of(group_) + ": it does not get any further: see `reel status`");
    before = here;
    const std::vector<NodeId> nodes = client_.everyone();
    leader = stream.leader() != NodeId() ? stream.leader() : nodes[tries % nodes.size()];
  }
  if (cluster_.high_water(group_) != until_) refuse_other(cluster_.high_water(group_));
}

// Nothing: that was all. Requests that were burned behind the last transaction are a part of it.
std::optional<Bytes> PartitionRestore::next_entry() {
  auto entry = rest_->next();
  if (!entry) refuse(backup_.path + "/" + entry.error());
  if (!*entry) return std::nullopt;
  const auto parsed = log::parse_entry((*entry)->payload.span());
  if (parsed && parsed->header.transactions > 0 && parsed->header.first_id >= until_) return std::nullopt;
  return std::move((*entry)->payload);
}

std::vector<Bytes> PartitionRestore::next_entries() {
  std::vector<Bytes> entries;
  std::uint64_t bytes = 0;
  while (entries.size() < kRestoreCallEntriesMax) {
    if (!kept_ && !ended_) kept_ = next_entry();
    ended_ = !kept_;
    if (ended_) break;
    if (!entries.empty() && bytes + kept_->size() > kCallBytes) break;
    bytes += kept_->size();
    entries.push_back(std::move(*kept_));
    kept_.reset();
  }
  if (!entries.empty()) {
    const auto last = log::parse_entry(entries.back().span());
    const std::uint64_t next = last ? last->header.first_id.value + last->header.transactions : 0;
    show(text_of(group_) + ": " + std::to_string(next) + " of " + std::to_string(until_.value) +
         " transactions");
  }
  return entries;
}

void PartitionRestore::refuse_other(TxnId here) const {
  refuse(text_of(group_) + " holds " + std::to_string(here.value) +
         " transactions that are not the first ones of this backup, or more than it has: "
         "restore into a cluster that is empty, and let nobody append meanwhile");
}

}  // namespace reel::harness
