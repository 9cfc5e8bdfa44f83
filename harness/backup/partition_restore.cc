#include "harness/backup/partition_restore.h"

#include "harness/backup/entries.h"
#include "harness/process/refusal.h"

namespace reel::harness {
namespace {

constexpr std::size_t kCallsMax = 6;  // a node takes 8
constexpr io::Duration kAnswerPatience = io::seconds(4);
// What was on its way when a call failed may come into the log a little later; until then nothing fits.
constexpr io::Duration kPause = io::milliseconds(50);
constexpr std::uint32_t kTriesMax = 600;

}  // namespace

// Burns behind the last transaction that is here are sent again.
TxnId PartitionRestore::compare() {
  const TxnId here = cluster_.high_water(group_).high_water;
  leader_ = cluster_.calls().nodes()[cluster_.calls().answering()];
  if (here > source_.until) refuse_other(here);
  read_.clear();
  if (here == TxnId()) {
    begin();
    return here;
  }
  const TxnId last(here.value - 1);
  rest_ = source_.open(last);
  std::optional<Bytes> entry = rest_();
  while (entry && end_of(header_of(*entry)) < here) entry = rest_();
  if (!entry || end_of(header_of(*entry)) != here) refuse_other(here);
  const auto feed = cluster_.feed(group_, last, Index());
  // Behind a base the transaction before counts as dropped.
  const bool alike = feed ? !feed->entries.empty() && feed->entries.front() == *entry
                          : log::base_in(header_of(*entry)).has_value();
  if (!alike) refuse_other(here);
  return here;
}

void PartitionRestore::begin() {
  rest_ = source_.open(TxnId());
  const auto given = has_more() ? log::base_in(header_of(read_.front())) : std::nullopt;
  if (given) read_.pop_front();
  log::Base base = given.value_or(log::Base{TxnId(), 1});
  base.index = source_.opened_max;
  read_.push_front(Bytes::copy_of(log::encode_base(base)));
}

void PartitionRestore::run() {
  TxnId before = compare();
  for (std::uint32_t tries = 0;;) {
    const auto sent = send_rest();
    cluster_.calls().cancel_all();
    if (sent) break;
    const CallError& error = sent.error();
    const bool hopeless = error.code == ErrorCode::unauthorized || error.code == ErrorCode::malformed ||
                          error.code == ErrorCode::truncated;
    if (hopeless) BackupQuestions::refuse_reply(error, text_of(group_));
    const TxnId here = compare();
    tries = here == before ? tries + 1 : 0;
    if (tries > 0) cluster_.calls().sleep(kPause, text_of(group_));
    if (tries > kTriesMax)
      lose_patience(text_of(group_) + ": it does not get any further: see `reel status`");
    before = here;
  }
  if (const TxnId end = cluster_.high_water(group_).high_water; end != source_.until) refuse_other(end);
}

// Once. An error says nothing of what became of it; silence is `unavailable`.
std::expected<void, CallError> PartitionRestore::send_rest() {
  BlockingCalls& calls = cluster_.calls();
  const CallError silence = error_of(ErrorCode::unavailable, "");
  std::size_t open = 0;
  bool gap_would_show = true;  // behind the last call, by ids
  while (true) {
    for (; open < (gap_would_show ? kCallsMax : 1) && has_more(); ++open) {
      std::vector<Bytes> entries = next_call();
      gap_would_show = header_of(entries.back()).transactions > 0;
      calls.out().make(leader_, RestoreCall{group_, std::move(entries)});
    }
    if (open == 0) return {};
    const auto replies = calls.wait(calls.now().monotonic + kAnswerPatience, text_of(group_));
    if (replies.empty()) return std::unexpected(silence);
    for (const auto& [call, body] : replies) {
      if (body && std::holds_alternative<CallError>(*body))
        return std::unexpected(std::get<CallError>(*body));
      if (!body || !std::holds_alternative<HighWaterResult>(*body)) return std::unexpected(silence);
      --open;
    }
  }
}

bool PartitionRestore::has_more() {
  if (!read_.empty()) return true;
  auto entry = rest_ ? rest_() : std::nullopt;
  if (!entry || lies_behind(header_of(*entry), source_.until)) {
    rest_ = nullptr;
    return false;
  }
  read_.push_back(std::move(*entry));
  return true;
}

std::vector<Bytes> PartitionRestore::next_call() {
  std::vector<Bytes> entries;
  for (std::uint64_t bytes = 0; entries.size() < kRestoreCallEntriesMax && has_more(); read_.pop_front()) {
    bytes += read_.front().size();
    if (!entries.empty() && bytes > source_.call_bytes) break;
    entries.push_back(std::move(read_.front()));
  }
  return entries;
}

void PartitionRestore::refuse_other(TxnId here) const {
  refuse(text_of(group_) + " holds " + std::to_string(here.value) +
         " transactions that are not the first ones of this backup, or more than it has: "
         "restore into a cluster that is empty, and let nobody append meanwhile");
}

}  // namespace reel::harness
