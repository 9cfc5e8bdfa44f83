// ClientCall as bytes (frame.h draws the frame). Every layout begins with u8 body, u8 flags, u16 zero.
//
//   call
//   1 append      flags 1 ordered; u32 group, u64 session high, u64 session low, u64 opened, u64 first, u32 count,
//                 u32 size, u64 XXH3-64 of the block; the block is a blob
//   2 feed        flags 1 header, 2 lock, 4 entry; u32 group, u64 from, u32 bytes_max, u64 wait in ns, u64 from_time;
//                 header: u32 mask, u32 value; lock: u64 low, u64 high; entry: u64 index
//   3 high water  flags 1 linearizable; u32 group
//   4 status      nothing
//   5 resolve     flags 1 burns nothing; u32 group, u64 session high, u64 session low, u64 opened, u64 sequence
//   6 transaction u32 group, u64 id
//   7 partitions  u32 total
//   8 reader group  flags 0 report, 1 join, 2 leave; text name, u64 member high, u64 member low, u64 patience in ns,
//                 u32 count, then progress: u32 group, u64 epoch, u64 next, u8 flags (1 released)
//   9 reader groups  text name
//  10 remove reader group  text name
//  11 transfer    u32 group, u64 node
//  12 retention   flags 1 limits; u32 group; limits: u64 bytes_max, u64 age_max in ns (highest bit: once read)
//                 flags 2 of a partition's own: u64 before, not zero
//  13 restore     u32 group, u32 count, then entries as in feed's reply
//  14 mark forced u32 time in s
//  15 query       flags 1 linearizable; u32 group, u32 size, u64 XXH3-64 of the question, which is a blob
//  16 pause commits  u32 group, u64 length in ns
//   A text is u32 size and that many bytes.
#include <algorithm>
#include <iterator>

#include "io/ports/assert.h"
#include "io/wire/client_codec_parts.h"

namespace reel::wire {
namespace {

constexpr std::size_t kProgressBytes = 21;

std::uint8_t flags_of(const AppendCall& call) { return call.ordered ? 1 : 0; }
std::uint8_t flags_of(const FeedCall& call) {
  return static_cast<std::uint8_t>((call.filter.header_mask != 0 ? 1 : 0) | (call.filter.lock ? 2 : 0) |
                                   (call.entry ? 4 : 0));
}
std::uint8_t flags_of(const HighWaterCall& call) { return call.linearizable ? 1 : 0; }
std::uint8_t flags_of(const StatusCall&) { return 0; }
std::uint8_t flags_of(const ResolveCall& call) { return call.burn ? 0 : 1; }
std::uint8_t flags_of(const TransactionCall&) { return 0; }
std::uint8_t flags_of(const CreatePartitionsCall&) { return 0; }
std::uint8_t flags_of(const ReaderGroupCall& call) { return static_cast<std::uint8_t>(call.verb); }
std::uint8_t flags_of(const ReaderGroupsCall&) { return 0; }
std::uint8_t flags_of(const RemoveReaderGroupCall&) { return 0; }
std::uint8_t flags_of(const TransferCall&) { return 0; }
std::uint8_t flags_of(const RetentionCall& call) {
  if (!call.limits) return 0;
  return call.limits->before > TxnId() ? 3 : 1;
}
std::uint8_t flags_of(const RestoreCall&) { return 0; }
std::uint8_t flags_of(const MarkForcedCall&) { return 0; }
std::uint8_t flags_of(const QueryCall& call) { return call.linearizable ? 1 : 0; }
std::uint8_t flags_of(const PauseCommitsCall&) { return 0; }

void write_body(FieldWriter& out, const AppendCall& call) {
  out.u32(call.group.value);
  out.u64(call.session.high);
  out.u64(call.session.low);
  out.u64(call.opened.value);
  out.u64(call.first.value);
  out.u32(call.count);
  out.u32(static_cast<std::uint32_t>(call.block.size()));
  out.u64(io::digest64(call.block.span()));
  out.blob(call.block);
}
void write_body(FieldWriter& out, const FeedCall& call) {
  out.u32(call.group.value);
  out.u64(call.from.value);
  out.u32(call.bytes_max);
  out.u64(static_cast<std::uint64_t>(call.wait.ns));
  out.u64(call.from_time);
  if (call.filter.header_mask != 0) {
    out.u32(call.filter.header_mask);
    out.u32(call.filter.header_value);
  }
  if (call.filter.lock) {
    out.u64(call.filter.lock->low);
    out.u64(call.filter.lock->high);
  }
  if (call.entry) out.u64(call.entry->value);
}
void write_body(FieldWriter& out, const HighWaterCall& call) { out.u32(call.group.value); }
void write_body(FieldWriter&, const StatusCall&) {}
void write_body(FieldWriter& out, const ResolveCall& call) {
  out.u32(call.group.value);
  out.u64(call.session.high);
  out.u64(call.session.low);
  out.u64(call.opened.value);
  out.u64(call.sequence.value);
}
void write_body(FieldWriter& out, const TransactionCall& call) {
  out.u32(call.group.value);
  out.u64(call.id.value);
}

void write_body(FieldWriter& out, const CreatePartitionsCall& call) { out.u32(call.total); }
void write_body(FieldWriter& out, const ReaderGroupCall& call) {
  out.text(call.name);
  write_member(out, call.member);
  out.u64(static_cast<std::uint64_t>(call.patience.ns));
  out.u32(static_cast<std::uint32_t>(call.progress.size()));
  for (const ReaderProgress& progress : call.progress) {
    out.u32(progress.group.value);
    out.u64(progress.epoch.value);
    out.u64(progress.next.value);
    out.u8(progress.released ? 1 : 0);
  }
}
void write_body(FieldWriter& out, const ReaderGroupsCall& call) { out.text(call.name); }
void write_body(FieldWriter& out, const RemoveReaderGroupCall& call) { out.text(call.name); }
void write_body(FieldWriter& out, const TransferCall& call) {
  out.u32(call.group.value);
  out.u64(call.to.value);
}

void write_body(FieldWriter& out, const RetentionCall& call) {
  out.u32(call.group.value);
  if (!call.limits) return;
  write_limits(out, *call.limits);
  if (call.limits->before > TxnId()) out.u64(call.limits->before.value);
}

void write_body(FieldWriter& out, const RestoreCall& call) {
  out.u32(call.group.value);
  write_entries(out, call.entries);
}
void write_body(FieldWriter& out, const MarkForcedCall& call) { out.u32(call.at_s); }
void write_body(FieldWriter& out, const QueryCall& call) {
  out.u32(call.group.value);
  write_checked(out, call.question);
}
void write_body(FieldWriter& out, const PauseCommitsCall& call) {
  out.u32(call.group.value);
  out.u64(static_cast<std::uint64_t>(call.length.ns));
}

AppendCall read_append_call(FieldReader& in, std::uint8_t flags) {
  AppendCall call;
  call.ordered = flags != 0;
  call.group = GroupId(in.u32());
  call.session.high = in.u64();
  call.session.low = in.u64();
  call.opened = Index(in.u64());
  call.first = Sequence(in.u64());
  call.count = in.u32();
  call.block = in.checked_blob(kAppendCallBytesMax);
  return call;
}

FeedCall read_feed_call(FieldReader& in, std::uint8_t flags) {
  FeedCall call;
  call.group = GroupId(in.u32());
  call.from = TxnId(in.u64());
  call.bytes_max = in.u32();
  call.wait.ns = static_cast<std::int64_t>(in.u64());
  call.from_time = in.u64();
  if ((flags & 1) != 0) {
    call.filter.header_mask = in.u32();
    call.filter.header_value = in.u32();
    if (call.filter.header_mask == 0) in.refuse("filter of headers has no mask");
  }
  if ((flags & 2) != 0) {
    call.filter.lock.emplace().low = in.u64();
    call.filter.lock->high = in.u64();
  }
  if ((flags & 4) != 0) call.entry = Index(in.u64());
  return call;
}

ResolveCall read_resolve_call(FieldReader& in, std::uint8_t flags) {
  ResolveCall call;
  call.burn = flags == 0;
  call.group = GroupId(in.u32());
  call.session.high = in.u64();
  call.session.low = in.u64();
  call.opened = Index(in.u64());
  call.sequence = Sequence(in.u64());
  return call;
}

TransactionCall read_transaction_call(FieldReader& in) {
  TransactionCall call;
  call.group = GroupId(in.u32());
  call.id = TxnId(in.u64());
  return call;
}

ReaderGroupCall read_reader_group_call(FieldReader& in, std::uint8_t flags) {
  ReaderGroupCall call;
  if (flags > static_cast<std::uint8_t>(ReaderGroupCall::Verb::leave)) in.refuse("unknown flags");
  call.verb = static_cast<ReaderGroupCall::Verb>(flags);
  call.name = in.text();
  call.member = read_member(in);
  call.patience.ns = static_cast<std::int64_t>(in.u64());
  const std::uint32_t count = in.count(kReaderProgressMax, kProgressBytes);
  call.progress.reserve(count);
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) {
    ReaderProgress progress;
    progress.group = GroupId(in.u32());
    progress.epoch = Epoch(in.u64());
    progress.next = TxnId(in.u64());
    progress.released = in.flags(1) != 0;
    call.progress.push_back(progress);
  }
  return call;
}

TransferCall read_transfer_call(FieldReader& in) {
  TransferCall call;
  call.group = GroupId(in.u32());
  call.to = NodeId(in.u64());
  return call;
}

RetentionCall read_retention_call(FieldReader& in, std::uint8_t flags) {
  RetentionCall call;
  call.group = GroupId(in.u32());
  if (flags != 0) call.limits = read_limits(in);
  if ((flags & 2) == 0) return call;
  call.limits->before = TxnId(in.u64());
  if (flags != 3 || call.limits->before == TxnId()) in.refuse("history is limited by nothing");
  return call;
}

RestoreCall read_restore_call(FieldReader& in) {
  RestoreCall call;
  call.group = GroupId(in.u32());
  const std::uint32_t count = in.count(kRestoreCallEntriesMax, kFeedEntryBytes);
  call.entries.reserve(count);
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i)
    call.entries.push_back(in.checked_blob(kEntryBytesMax));
  return call;
}

QueryCall read_query_call(FieldReader& in, std::uint8_t flags) {
  QueryCall call;
  call.linearizable = flags != 0;
  call.group = GroupId(in.u32());
  call.question = in.checked_blob(kQueryBytesMax);
  return call;
}

PauseCommitsCall read_pause_call(FieldReader& in) {
  PauseCommitsCall call;
  call.group = GroupId(in.u32());
  call.length.ns = static_cast<std::int64_t>(in.u64());
  return call;
}

ClientCall read_call(FieldReader& in) {
  constexpr std::uint8_t kFlags[] = {0, 1, 7, 1, 0, 1, 0, 0, 3, 0, 0, 0, 3, 0, 0, 1, 0};
  static_assert(std::size(kFlags) == std::variant_size_v<ClientCall> + 1);
  const std::uint8_t kind = in.u8();
  if (kind == 0 || kind > std::variant_size_v<ClientCall>) in.refuse("unknown call");
  const std::uint8_t flags = in.flags(in.failed() ? 0 : kFlags[kind]);
  in.zero(2);
  if (in.failed()) return StatusCall{};
  switch (kind) {
    case 1: return read_append_call(in, flags);
    case 2: return read_feed_call(in, flags);
    case 3: return HighWaterCall{GroupId(in.u32()), flags != 0};
    case 4: return StatusCall{};
    case 5: return read_resolve_call(in, flags);
    case 6: return read_transaction_call(in);
    case 7: return CreatePartitionsCall{in.u32()};
    case 8: return read_reader_group_call(in, flags);
    case 9: return ReaderGroupsCall{in.text()};
    case 10: return RemoveReaderGroupCall{in.text()};
    case 11: return read_transfer_call(in);
    case 12: return read_retention_call(in, flags);
    case 13: return read_restore_call(in);
    case 14: return MarkForcedCall{in.u32()};
    case 15: return read_query_call(in, flags);
    default: return read_pause_call(in);
  }
}

void add_body(io::Hasher& hasher, const AppendCall& call) {
  hasher.add(call.group.value).add(call.session.high).add(call.session.low).add(call.opened.value);
  hasher.add(call.first.value).add(call.count).add(call.block.span());
}
void add_body(io::Hasher& hasher, const FeedCall& call) {
  hasher.add(call.group.value).add(call.from.value).add(call.bytes_max);
  hasher.add(static_cast<std::uint64_t>(call.wait.ns));
  if (call.from_time != 0) hasher.add(call.from_time);
  if (call.filter.header_mask != 0) hasher.add(call.filter.header_mask).add(call.filter.header_value);
  if (call.filter.lock) hasher.add(call.filter.lock->low).add(call.filter.lock->high);
  if (call.entry) hasher.add(call.entry->value);
}
void add_body(io::Hasher& hasher, const HighWaterCall& call) { hasher.add(call.group.value); }
void add_body(io::Hasher&, const StatusCall&) {}
void add_body(io::Hasher& hasher, const ResolveCall& call) {
  hasher.add(call.group.value).add(call.session.high).add(call.session.low).add(call.opened.value);
  hasher.add(call.sequence.value);
}
void add_body(io::Hasher& hasher, const TransactionCall& call) {
  hasher.add(call.group.value).add(call.id.value);
}
void add_body(io::Hasher& hasher, const CreatePartitionsCall& call) { hasher.add(call.total); }
void add_body(io::Hasher& hasher, const ReaderGroupCall& call) {
  add_text(hasher, call.name);
  hasher.add(call.member.high).add(call.member.low).add(static_cast<std::uint64_t>(call.patience.ns));
  for (const ReaderProgress& progress : call.progress) {
    hasher.add(progress.group.value).add(progress.epoch.value).add(progress.next.value);
    hasher.add(progress.released ? 1 : 0);
  }
}
void add_body(io::Hasher& hasher, const ReaderGroupsCall& call) { add_text(hasher, call.name); }
void add_body(io::Hasher& hasher, const RemoveReaderGroupCall& call) { add_text(hasher, call.name); }
void add_body(io::Hasher& hasher, const TransferCall& call) {
  hasher.add(call.group.value).add(call.to.value);
}

void add_body(io::Hasher& hasher, const RetentionCall& call) {
  hasher.add(call.group.value);
  if (call.limits) add_limits(hasher, *call.limits);
}
void add_body(io::Hasher& hasher, const RestoreCall& call) {
  hasher.add(call.group.value);
  for (const Bytes& entry : call.entries) hasher.add(entry.span());
}
void add_body(io::Hasher& hasher, const MarkForcedCall& call) { hasher.add(call.at_s); }
void add_body(io::Hasher& hasher, const QueryCall& call) {
  hasher.add(call.group.value).add(call.question.span());
}
void add_body(io::Hasher& hasher, const PauseCommitsCall& call) {
  hasher.add(call.group.value).add(static_cast<std::uint64_t>(call.length.ns));
}

std::size_t size_of(const ClientCall& call) {
  if (const auto* append = std::get_if<AppendCall>(&call)) {
    return kFrameHeaderBytes + 60 + append->block.size();
  }
  if (const auto* report = std::get_if<ReaderGroupCall>(&call)) {
    return kFrameHeaderBytes + 40 + report->name.size() + report->progress.size() * kProgressBytes;
  }
  std::size_t bytes = kFrameHeaderBytes + 32;
  if (const auto* restore = std::get_if<RestoreCall>(&call)) {
    for (const Bytes& entry : restore->entries) bytes += kFeedEntryBytes + entry.size();
  }
  if (const auto* query = std::get_if<QueryCall>(&call)) bytes += query->question.size();
  return bytes;
}

std::uint8_t flags_of_any(const ClientCall& call) {
  return std::visit([](const auto& body) { return flags_of(body); }, call);
}

}  // namespace

Bytes encode(const ClientCall& call) {
  FieldWriter out;
  write_head(out, call.index(), flags_of_any(call));
  std::visit([&](const auto& body) { write_body(out, body); }, call);
  return out.frame(Kind::client_call);
}

std::expected<ClientCall, std::string> decode_client_call(const Bytes& frame) {
  return decode_message<ClientCall>(frame, Kind::client_call, read_call);
}

std::uint64_t digest(const ClientCall& call) {
  io::Hasher hasher;
  hasher.add(call.index()).add(flags_of_any(call));
  std::visit([&](const auto& body) { add_body(hasher, body); }, call);
  return hasher.value();
}

const io::ParcelCodec kClientCallCodec{
    .name = "client_call",
    .size = [](const void* value) { return size_of(*static_cast<const ClientCall*>(value)); },
    .encode = [](const void* value) { return encode(*static_cast<const ClientCall*>(value)); },
    .decode = [](const Bytes& bytes) -> std::expected<io::Parcel, std::string> {
      auto call = decode_client_call(bytes);
      if (!call) return std::unexpected(call.error());
      return parcel(std::move(*call));
    },
    .digest = [](const void* value) { return digest(*static_cast<const ClientCall*>(value)); },
};

io::Parcel parcel(ClientCall call) { return io::Parcel::of(std::move(call), kClientCallCodec); }

}  // namespace reel::wire
