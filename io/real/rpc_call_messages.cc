// What clients ask.
#include <variant>

#include "io/ports/checksum.h"
#include "io/real/rpc_messages.h"
#include "io/real/rpc_parts.h"
#include "io/wire/codec.h"
#include "io/wire/limits.h"

namespace reel::real {
void write(schema::NodeInfo::Builder to, const std::vector<Member>& members) {
  const auto count = static_cast<unsigned>(std::min(members.size(), kMembersMax));
  auto list = to.initMembers(count);
  for (unsigned i = 0; i < count; ++i) {
    if (members[i].address.size() > kAddressBytesMax) continue;
    list[i].setNode(members[i].node.value);
    list[i].setAddress(members[i].address.c_str());
  }
}

std::vector<Member> read_members(schema::NodeInfo::Reader from) {
  std::vector<Member> members;
  for (const auto member : from.getMembers()) {
    const std::string_view address(member.getAddress().cStr(), member.getAddress().size());
    // It is dialled and shown to people.
    const bool sane = !address.empty() && address.size() <= kAddressBytesMax &&
                      std::all_of(address.begin(), address.end(), [](char c) { return c > ' ' && c < 0x7f; });
    if (sane && member.getNode() != 0) members.push_back({NodeId(member.getNode()), std::string(address)});
    if (members.size() == kMembersMax) break;
  }
  return members;
}

void write(schema::CallError::Builder to, const CallError& error) {
  to.setCode(static_cast<schema::ErrorCode>(error.code));
  to.setHint(error.hint.value);
  to.setRetryAfterNs(error.retry_after.ns < 0 ? 0 : static_cast<std::uint64_t>(error.retry_after.ns));
  to.setLimit(error.limit);
  to.setText(text_of(error.text));
}

CallError read(schema::CallError::Reader from) {
  CallError error;
  const auto code = static_cast<std::uint16_t>(from.getCode());
  const bool known = code >= static_cast<std::uint16_t>(ErrorCode::not_leader) &&
                     code <= static_cast<std::uint16_t>(kErrorCodeMax);
  // A newer server's error that we have no name for is at least not a success.
  error.code = known ? static_cast<ErrorCode>(code) : ErrorCode::unavailable;
  error.hint = NodeId(from.getHint());
  error.retry_after = duration_of(from.getRetryAfterNs());
  error.limit = from.getLimit();
  error.text = string_of(from.getText());
  return error;
}

void write(schema::AppendBatch::Builder to, const AppendCall& call) {
  to.setSessionHigh(call.session.high);
  to.setSessionLow(call.session.low);
  to.setFirstSequence(call.first.value);
  to.setCount(call.count);
  to.setOrdered(call.ordered);
  to.setOpened(call.opened.value);
  to.setBlock(data_of(call.block));
  to.setChecksum(wire::checksum_of(call));
}

namespace {

std::unexpected<CallError> refuse_call(ErrorCode code, std::uint64_t limit, std::string text) {
  return std::unexpected(error_of(code, std::move(text), limit));
}

}  // namespace

std::expected<AppendCall, CallError> read(schema::AppendBatch::Reader from, GroupId group,
                                          const FrameMemory& memory) {
  const auto block = from.getBlock();
  if (block.size() > kAppendCallBytesMax) {
    return refuse_call(ErrorCode::too_large, kAppendCallBytesMax, "the block is too large: split the batch");
  }
  if (from.getCount() > kAppendCallCountMax) {
    return refuse_call(ErrorCode::too_large, kAppendCallCountMax, "too many transactions: split the batch");
  }
  AppendCall call;
  call.group = group;
  call.session = {from.getSessionHigh(), from.getSessionLow()};
  call.first = Sequence(from.getFirstSequence());
  call.count = from.getCount();
  call.ordered = from.getOrdered();
  call.opened = Index(from.getOpened());
  call.block = memory.share(block);
  if (wire::checksum_of(call) != from.getChecksum()) {
    return refuse_call(ErrorCode::malformed, 0, "the batch differs from its checksum: send it again");
  }
  if (auto verdict = wire::check(ClientCall(call)); !verdict) {
    return refuse_call(ErrorCode::malformed, 0, verdict.error());
  }
  return call;
}

void write(schema::Admin::RestoreParams::Builder to, const RestoreCall& call) {
  to.setPartition(partition_of(call.group));
  auto entries = to.initEntries(static_cast<unsigned>(call.entries.size()));
  for (unsigned i = 0; i < entries.size(); ++i) entries.set(i, data_of(call.entries[i]));
  to.setChecksum(wire::checksum_of(call));
}

std::expected<RestoreCall, CallError> read(schema::Admin::RestoreParams::Reader from,
                                           const FrameMemory& memory) {
  const auto entries = from.getEntries();
  std::uint64_t bytes = 0;
  for (unsigned i = 0; i < std::min(entries.size(), kRestoreCallEntriesMax); ++i) bytes += entries[i].size();
  if (entries.size() > kRestoreCallEntriesMax || bytes > kRestoreCallBytesMax) {
    return refuse_call(ErrorCode::too_large, kRestoreCallBytesMax, "too many entries: split the call");
  }
  RestoreCall call;
  call.group = group_of(from.getPartition());
  call.entries.reserve(entries.size());
  for (const auto entry : entries) call.entries.push_back(memory.share(entry));
  if (wire::checksum_of(call) != from.getChecksum()) {
    return refuse_call(ErrorCode::malformed, 0, "the entries differ from their checksum: send them again");
  }
  return call;
}

void write(schema::Partition::ResolveParams::Builder to, const ResolveCall& call) {
  to.setSessionHigh(call.session.high);
  to.setSessionLow(call.session.low);
  to.setOpened(call.opened.value);
  to.setSequence(call.sequence.value);
  to.setBurn(call.burn);
}

std::expected<ResolveCall, CallError> read(schema::Partition::ResolveParams::Reader from, GroupId group) {
  ResolveCall call;
  call.group = group;
  call.session = {from.getSessionHigh(), from.getSessionLow()};
  call.opened = Index(from.getOpened());
  call.sequence = Sequence(from.getSequence());
  call.burn = from.getBurn();
  if (auto verdict = wire::check(ClientCall(call)); !verdict) {
    return refuse_call(ErrorCode::malformed, 0, verdict.error());
  }
  return call;
}

std::expected<std::string, CallError> read_name(capnp::Text::Reader from) {
  if (from.size() > kReaderGroupNameBytesMax) {
    return refuse_call(ErrorCode::too_large, kReaderGroupNameBytesMax,
                       "the name of the reader group is too long");
  }
  return std::string(from.cStr(), from.size());
}

void write(schema::ReaderGroupReport::Builder to, const ReaderGroupCall& call) {
  to.setName(capnp::Text::Reader(call.name.c_str(), call.name.size()));
  to.setMemberHigh(call.member.high);
  to.setMemberLow(call.member.low);
  to.setVerb(static_cast<schema::ReaderGroupReport::Verb>(call.verb));
  to.setPatienceNs(static_cast<std::uint64_t>(call.patience.ns));
  auto list = to.initProgress(static_cast<unsigned>(call.progress.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setPartition(partition_of(call.progress[i].group));
    list[i].setEpoch(call.progress[i].epoch.value);
    list[i].setNext(call.progress[i].next.value);
    list[i].setReleased(call.progress[i].released);
  }
  to.setChecksum(wire::checksum_of(call));
}

std::expected<ReaderGroupCall, CallError> read(schema::ReaderGroupReport::Reader from) {
  auto name = read_name(from.getName());
  if (!name) return std::unexpected(name.error());
  if (from.getProgress().size() > kReaderProgressMax) {
    return refuse_call(ErrorCode::too_large, kReaderProgressMax, "the report is about too many partitions");
  }
  ReaderGroupCall call;
  call.name = std::move(*name);
  call.member.high = from.getMemberHigh();
  call.member.low = from.getMemberLow();
  const auto verb = static_cast<std::uint16_t>(from.getVerb());
  if (verb > static_cast<std::uint16_t>(ReaderGroupCall::Verb::leave)) {
    return refuse_call(ErrorCode::malformed, 0, "the report has an unknown verb");
  }
  call.verb = static_cast<ReaderGroupCall::Verb>(verb);
  call.patience = duration_of(from.getPatienceNs());
  call.progress.reserve(from.getProgress().size());
  for (const auto progress : from.getProgress()) {
    call.progress.push_back({group_of(progress.getPartition()), Epoch(progress.getEpoch()),
                             TxnId(progress.getNext()), progress.getReleased()});
  }
  if (wire::checksum_of(call) != from.getChecksum()) {
    return refuse_call(ErrorCode::malformed, 0, "the report differs from its checksum: send it again");
  }
  if (auto verdict = wire::check(ClientCall(call)); !verdict) {
    return refuse_call(ErrorCode::malformed, 0, verdict.error());
  }
  return call;
}

void write(schema::Reader::FeedParams::Builder to, const FeedCall& call) {
  to.setFrom(call.from.value);
  to.setCredit(call.bytes_max);
  to.setWaitNs(static_cast<std::uint64_t>(call.wait.ns));
  to.setFromTime(call.from_time);
  to.setByEntry(call.entry.has_value());
  to.setEntry(call.entry.value_or(Index()).value);
  if (call.filter.empty()) return;
  auto filter = to.initFilter();
  filter.setHeaderMask(call.filter.header_mask);
  filter.setHeaderValue(call.filter.header_value);
  if (!call.filter.lock) return;
  filter.setByLock(true);
  filter.setLockLow(call.filter.lock->low);
  filter.setLockHigh(call.filter.lock->high);
}

std::expected<FeedCall, CallError> read(schema::Reader::FeedParams::Reader from, GroupId group) {
  FeedCall call;
  call.group = group;
  call.from = TxnId(from.getFrom());
  call.bytes_max = std::min(from.getCredit(), kFeedCallBytesMax);
  call.wait = duration_of(from.getWaitNs());
  call.from_time = from.getFromTime();
  if (from.getByEntry()) call.entry = Index(from.getEntry());
  const auto filter = from.getFilter();
  call.filter.header_mask = filter.getHeaderMask();
  call.filter.header_value = filter.getHeaderValue();
  if (filter.getByLock()) call.filter.lock = LockKey{filter.getLockLow(), filter.getLockHigh()};
  if (auto verdict = wire::check(ClientCall(call)); !verdict) {
    return refuse_call(ErrorCode::malformed, 0, verdict.error());
  }
  return call;
}

void write(schema::Reader::QueryParams::Builder to, const QueryCall& call) {
  to.setQuestion(data_of(call.question));
  to.setLinearizable(call.linearizable);
  to.setChecksum(wire::checksum_of(call));
}

std::expected<QueryCall, CallError> read(schema::Reader::QueryParams::Reader from, GroupId group,
                                         const FrameMemory& memory) {
  if (from.getQuestion().size() > kQueryBytesMax) {
    return refuse_call(ErrorCode::too_large, kQueryBytesMax,
                       "the question is too large: ask for less at a time");
  }
  QueryCall call{group, from.getLinearizable(), memory.share(from.getQuestion())};
  if (wire::checksum_of(call) != from.getChecksum()) {
    return refuse_call(ErrorCode::malformed, 0, "the question differs from its checksum: send it again");
  }
  return call;
}

GroupId read_scope(std::uint32_t partition, bool all) {
  return all ? GroupId() : group_of(std::min(partition, kGroupsMax));  // there is none of that number
}

void write(schema::HistoryLimits::Builder to, const HistoryLimits& limits) {
  to.setBytesMax(limits.bytes_max);
  to.setAgeMaxNs(static_cast<std::uint64_t>(limits.age_max.ns));
  to.setOnceRead(limits.once_read);
  to.setBefore(limits.before.value);
}

HistoryLimits read(schema::HistoryLimits::Reader from) {
  return {from.getBytesMax(), duration_of(from.getAgeMaxNs()), from.getOnceRead(), TxnId(from.getBefore())};
}

}  // namespace reel::real
