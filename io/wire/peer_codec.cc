// PeerBatch as bytes (frame.h draws the frame).
//
//   batch    u32 count, then messages
//   message  u8 body (1 … 14), u8 flags, u8 1 if it tells the time, u8 zero, u32 group, u64 term, u64 incarnation, the time as
//            u64 wall, then by body:
//   1 vote request    flags 1 pre, 2 transfer; u64 last term, u64 last index, u32 count, then questions:
//                     u64 term, u64 index
//   2 vote reply      flags 1 pre, 2 granted;  u64 asked, u32 count, then answers: u64 term, u64 index,
//                     u8 holding, u8 zero, u16 zero
//   3 append request  u64 previous term, u64 previous index, u64 commit, u64 round, u32 count, then entries:
//                     u64 term, u64 index, u8 kind, u8 zero, u16 zero, u32 size, u64 checksum low,
//                     u64 checksum high; payloads are blobs, checked against that checksum
//   4 append reply    flags 1 accepted, 2 forgot, 4 lacks space; u64 match, u64 hint term, u64 hint index, u64 rejected, u64 round
//   5 timeout now     nothing
//   6 fetch request   u32 count, then u64 term, u64 index of each
//   7 fetch reply     u32 count, then entries as in an append request
//   8 snapshot offer  u64 last term, u64 last index
//   9 archive request flags 1 snapshot;    u64 index, u32 block
//  10 archive reply   flags 1 snapshot, 2 head, 4 ends of terms; u64 index, u32 block, then the head: u64 last term, u64 last index,
//                     u64 next id, u64 time, u64 digest, u32 blocks, u64 raw bytes, u32 bytes of the configuration, which
//                     are a blob, and the ends of terms as in a fetch request; then u32 count, and of each block u32 bytes,
//                     u64 checksum, which are a blob
//  11 term request    nothing
//  12 term reply      flags 1 remembers; u64 asked
//  13 reminder        u64 life, u64 term, u64 index
//  14 low water       u64 next
#include "io/ports/assert.h"
#include "io/ports/checksum.h"
#include "io/wire/codec.h"
#include "io/wire/frame.h"
#include "io/wire/limits.h"

namespace reel::wire {
namespace {

constexpr std::size_t kMessageBytes = 24;
constexpr std::size_t kEntryBytes = 40;
constexpr std::size_t kIdBytes = 16;
constexpr std::size_t kAnswerBytes = 20;
constexpr std::size_t kBlobBytes = 12;
constexpr std::uint8_t kBodies = std::variant_size_v<PeerBody>;

std::uint8_t flags_of(const VoteRequest& body) { return (body.pre ? 1 : 0) | (body.transfer ? 2 : 0); }
std::uint8_t flags_of(const VoteReply& body) { return (body.pre ? 1 : 0) | (body.granted ? 2 : 0); }
std::uint8_t flags_of(const AppendRequest&) { return 0; }
std::uint8_t flags_of(const AppendReply& body) {
  return (body.accepted ? 1 : 0) | (body.forgot ? 2 : 0) | (body.lacks_space ? 4 : 0);
}
std::uint8_t flags_of(const TimeoutNow&) { return 0; }
std::uint8_t flags_of(const FetchRequest&) { return 0; }
std::uint8_t flags_of(const FetchReply&) { return 0; }
std::uint8_t flags_of(const SnapshotOffer&) { return 0; }
std::uint8_t flags_of(const ArchiveRequest& body) { return body.snapshot ? 1 : 0; }
std::uint8_t flags_of(const ArchiveReply& body) {
  return (body.snapshot ? 1 : 0) | (body.head ? 2 : 0) | (body.head && !body.head->term_ends.empty() ? 4 : 0);
}
std::uint8_t flags_of(const Reminder&) { return 0; }
std::uint8_t flags_of(const LowWaterNotice&) { return 0; }
std::uint8_t flags_of(const TermRequest&) { return 0; }
std::uint8_t flags_of(const TermReply& body) { return body.remembers ? 1 : 0; }

void write_id(FieldWriter& out, EntryId id) {
  out.u64(id.term.value);
  out.u64(id.index.value);
}

void write_ids(FieldWriter& out, const std::vector<EntryId>& ids) {
  out.u32(static_cast<std::uint32_t>(ids.size()));
  for (const EntryId id : ids) write_id(out, id);
}

void write_entries(FieldWriter& out, const std::vector<Entry>& entries) {
  out.u32(static_cast<std::uint32_t>(entries.size()));
  for (const Entry& entry : entries) {
    write_id(out, entry.identity.id());
    out.u8(static_cast<std::uint8_t>(entry.identity.kind));
    out.u8(0);
    out.u16(0);
    out.u32(entry.identity.size);
    out.u64(entry.identity.checksum.low);
    out.u64(entry.identity.checksum.high);
    out.blob(entry.payload);
  }
}

void write_body(FieldWriter& out, const VoteRequest& body) {
  write_id(out, body.last);
  write_ids(out, body.questions);
}
void write_body(FieldWriter& out, const VoteReply& body) {
  out.u64(body.asked.value);
  out.u32(static_cast<std::uint32_t>(body.answers.size()));
  for (const Answer& answer : body.answers) {
    write_id(out, answer.entry);
    out.u8(static_cast<std::uint8_t>(answer.holding));
    out.u8(0);
    out.u16(0);
  }
}
void write_body(FieldWriter& out, const AppendRequest& body) {
  write_id(out, body.previous);
  out.u64(body.commit.value);
  out.u64(body.round);
  write_entries(out, body.entries);
}
void write_body(FieldWriter& out, const AppendReply& body) {
  out.u64(body.match.value);
  write_id(out, body.hint);
  out.u64(body.rejected.value);
  out.u64(body.round);
}
void write_body(FieldWriter&, const TimeoutNow&) {}
void write_body(FieldWriter& out, const FetchRequest& body) { write_ids(out, body.wanted); }
void write_body(FieldWriter& out, const FetchReply& body) { write_entries(out, body.entries); }
void write_body(FieldWriter& out, const SnapshotOffer& body) { write_id(out, body.last); }
void write_body(FieldWriter& out, const LowWaterNotice& body) { out.u64(body.next.value); }
void write_body(FieldWriter& out, const Reminder& body) {
  out.u64(body.life.value);
  write_id(out, body.entry);
}
void write_body(FieldWriter& out, const ArchiveRequest& body) {
  out.u64(body.index.value);
  out.u32(body.block);
}
void write_body(FieldWriter&, const TermRequest&) {}
void write_body(FieldWriter& out, const TermReply& body) { out.u64(body.asked.value); }
void write_blob(FieldWriter& out, const Bytes& bytes) {
  out.u32(static_cast<std::uint32_t>(bytes.size()));
  out.u64(io::digest64(bytes.span()));
  out.blob(bytes);
}
void write_body(FieldWriter& out, const ArchiveReply& body) {
  out.u64(body.index.value);
  out.u32(body.block);
  if (body.head) {
    write_id(out, body.head->last);
    out.u64(body.head->next_id.value);
    out.u64(body.head->time);
    out.u64(body.head->digest);
    out.u32(body.head->blocks);
    out.u64(body.head->raw_bytes);
    write_blob(out, body.head->configuration);
    if (!body.head->term_ends.empty()) write_ids(out, body.head->term_ends);
  }
  out.u32(static_cast<std::uint32_t>(body.blocks.size()));
  for (const Bytes& block : body.blocks) write_blob(out, block);
}

void write(FieldWriter& out, const PeerMessage& message) {
  REEL_ASSERT(check(message).has_value());
  out.u8(static_cast<std::uint8_t>(message.body.index() + 1));
  out.u8(std::visit([](const auto& body) { return flags_of(body); }, message.body));
  const bool tells_time = message.wall.ns != 0;
  out.u8(tells_time ? 1 : 0);
  out.u8(0);
  out.u32(message.group.value);
  out.u64(message.term.value);
  out.u64(message.incarnation.value);
  if (tells_time) out.u64(static_cast<std::uint64_t>(message.wall.ns));
  std::visit([&](const auto& body) { write_body(out, body); }, message.body);
}

EntryId read_id(FieldReader& in) {
  EntryId id;
  id.term = Term(in.u64());
  id.index = Index(in.u64());
  return id;
}

Entry read_entry(FieldReader& in) {
  Entry entry;
  entry.identity.term = Term(in.u64());
  entry.identity.index = Index(in.u64());
  const std::uint8_t kind = in.u8();
  if (kind > static_cast<std::uint8_t>(kEntryKindMax)) in.refuse("entry is of an unknown kind");
  entry.identity.kind = in.failed() ? EntryKind::empty : static_cast<EntryKind>(kind);
  in.zero(1);
  in.zero(2);
  entry.identity.size = in.u32();
  entry.identity.checksum.low = in.u64();
  entry.identity.checksum.high = in.u64();
  if (entry.identity.size > kEntryBytesMax) in.refuse("entry is larger than allowed");
  entry.payload = in.blob(entry.identity.size);
  if (!in.failed() && io::checksum(entry.payload.span()) != entry.identity.checksum) {
    in.refuse("payload of an entry differs from its checksum");
  }
  return entry;
}

std::vector<Entry> read_entries(FieldReader& in, std::uint32_t count_max) {
  std::vector<Entry> entries;
  const std::uint32_t count = in.count(count_max, kEntryBytes);
  entries.reserve(count);
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) entries.push_back(read_entry(in));
  return entries;
}

std::vector<EntryId> read_ids(FieldReader& in) {
  std::vector<EntryId> ids;
  const std::uint32_t count = in.count(kQuestionsMax, kIdBytes);
  ids.reserve(count);
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) ids.push_back(read_id(in));
  return ids;
}

VoteRequest read_vote_request(FieldReader& in, std::uint8_t flags) {
  VoteRequest body{(flags & 1) != 0, (flags & 2) != 0, read_id(in), {}};
  body.questions = read_ids(in);
  return body;
}

VoteReply read_vote_reply(FieldReader& in, std::uint8_t flags) {
  VoteReply body{(flags & 1) != 0, (flags & 2) != 0, Term(in.u64()), {}};
  const std::uint32_t count = in.count(kQuestionsMax, kAnswerBytes);
  body.answers.reserve(count);
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) {
    Answer answer;
    answer.entry = read_id(in);
    const std::uint8_t holding = in.u8();
    if (holding > static_cast<std::uint8_t>(kHoldingMax)) in.refuse("answer is of an unknown kind");
    answer.holding = in.failed() ? Holding::faulty : static_cast<Holding>(holding);
    in.zero(1);
    in.zero(2);
    body.answers.push_back(answer);
  }
  return body;
}

AppendRequest read_append_request(FieldReader& in) {
  AppendRequest body;
  body.previous = read_id(in);
  body.commit = Index(in.u64());
  body.round = in.u64();
  body.entries = read_entries(in, kAppendEntriesMax);
  return body;
}

ArchiveReply read_archive_reply(FieldReader& in, std::uint8_t flags) {
  ArchiveReply body{(flags & 1) != 0, Index(in.u64()), 0, {}, {}};
  body.block = in.u32();
  if ((flags & 2) != 0) {
    SnapshotHead& head = body.head.emplace();
    head.last = read_id(in);
    head.next_id = TxnId(in.u64());
    head.time = in.u64();
    head.digest = in.u64();
    head.blocks = in.u32();
    head.raw_bytes = in.u64();
    head.configuration = in.checked_blob(kSnapshotConfigurationBytesMax);
    if ((flags & 4) != 0) head.term_ends = read_ids(in);
  }
  if ((flags & 4) != 0 && (!body.head || body.head->term_ends.empty()))
    in.refuse("archive reply announces ends of terms, and has none");
  const std::uint32_t count = in.count(kArchiveBlocksMax, kBlobBytes);
  body.blocks.reserve(count);
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i)
    body.blocks.push_back(in.checked_blob(kArchiveBlockBytesMax));
  return body;
}

PeerBody read_body(FieldReader& in, std::uint8_t kind, std::uint8_t flags) {
  switch (kind) {
    case 1: return read_vote_request(in, flags);
    case 2: return read_vote_reply(in, flags);
    case 3: return read_append_request(in);
    case 4: {
      AppendReply body;
      body.accepted = (flags & 1) != 0;
      body.match = Index(in.u64());
      body.hint = read_id(in);
      body.rejected = Index(in.u64());
      body.round = in.u64();
      body.forgot = (flags & 2) != 0;
      body.lacks_space = (flags & 4) != 0;
      return body;
    }
    case 5: return TimeoutNow{};
    case 6: return FetchRequest{read_ids(in)};
    case 7: return FetchReply{read_entries(in, kQuestionsMax)};
    case 8: return SnapshotOffer{read_id(in)};
    case 9: {
      ArchiveRequest body;
      body.snapshot = (flags & 1) != 0;
      body.index = Index(in.u64());
      body.block = in.u32();
      return body;
    }
    case 10: return read_archive_reply(in, flags);
    case 11: return TermRequest{};
    case 12: return TermReply{Incarnation(in.u64()), (flags & 1) != 0};
    case 14: return LowWaterNotice{TxnId(in.u64())};
    default: {
      Reminder body;
      body.life = Incarnation(in.u64());
      body.entry = read_id(in);
      return body;
    }
  }
}

PeerMessage read_message(FieldReader& in) {
  constexpr std::uint8_t kFlags[kBodies + 1] = {0, 3, 3, 0, 7, 0, 0, 0, 0, 1, 7, 0, 1, 0, 0};
  PeerMessage message;
  const std::uint8_t kind = in.u8();
  if (kind == 0 || kind > kBodies) in.refuse("message has an unknown body");
  const std::uint8_t flags = in.flags(in.failed() ? 0 : kFlags[kind]);
  const bool tells_time = in.flags(1) != 0;
  in.zero(1);
  message.group = GroupId(in.u32());
  message.term = Term(in.u64());
  message.incarnation = Incarnation(in.u64());
  if (tells_time) message.wall.ns = static_cast<std::int64_t>(in.u64());
  if (tells_time && message.wall.ns == 0) in.refuse("message tells a time that is none");
  if (!in.failed()) message.body = read_body(in, kind, flags);
  if (in.failed()) return message;
  if (const Verdict verdict = check(message); !verdict) in.refuse("message has not the shape of its kind");
  return message;
}

void add(io::Hasher& hasher, EntryId id) { hasher.add(id.term.value).add(id.index.value); }

void add(io::Hasher& hasher, const std::vector<Entry>& entries) {
  hasher.add(entries.size());
  for (const Entry& entry : entries) {
    add(hasher, entry.identity.id());
    hasher.add((static_cast<std::uint64_t>(entry.identity.kind) << 32) | entry.identity.size);
    hasher.add(entry.identity.checksum.low).add(entry.identity.checksum.high);
  }
}

// Of what is rarely there nothing is added when it is not.
void add_body(io::Hasher& hasher, const VoteRequest& body) {
  add(hasher, body.last);
  for (const EntryId id : body.questions) add(hasher, id);
}
void add_body(io::Hasher& hasher, const VoteReply& body) {
  hasher.add(body.asked.value);
  for (const Answer& answer : body.answers) {
    add(hasher, answer.entry);
    hasher.add(static_cast<std::uint64_t>(answer.holding));
  }
}
void add_body(io::Hasher& hasher, const AppendRequest& body) {
  add(hasher, body.previous);
  hasher.add(body.commit.value).add(body.round);
  add(hasher, body.entries);
}
void add_body(io::Hasher& hasher, const AppendReply& body) {
  hasher.add(body.match.value);
  add(hasher, body.hint);
  hasher.add(body.rejected.value).add(body.round);
  if (body.forgot) hasher.add(1);
  if (body.lacks_space) hasher.add(2);
}
void add_body(io::Hasher&, const TimeoutNow&) {}
void add_body(io::Hasher&, const TermRequest&) {}
void add_body(io::Hasher& hasher, const TermReply& body) {
  hasher.add(body.asked.value).add(body.remembers ? 1 : 0);
}
void add_body(io::Hasher& hasher, const FetchRequest& body) {
  for (const EntryId id : body.wanted) add(hasher, id);
}
void add_body(io::Hasher& hasher, const FetchReply& body) { add(hasher, body.entries); }
void add_body(io::Hasher& hasher, const SnapshotOffer& body) { add(hasher, body.last); }
void add_body(io::Hasher& hasher, const LowWaterNotice& body) { hasher.add(body.next.value); }
void add_body(io::Hasher& hasher, const Reminder& body) {
  hasher.add(body.life.value);
  add(hasher, body.entry);
}
void add_body(io::Hasher& hasher, const ArchiveRequest& body) {
  hasher.add(body.index.value).add(body.block);
}
// Not of what the blocks hold: how zstd packs it is no decision of Reel's.
void add_body(io::Hasher& hasher, const ArchiveReply& body) {
  hasher.add(body.index.value).add(body.block);
  if (body.head) add(hasher, body.head->last);
  hasher.add(body.blocks.size());
}

// Close enough for links that count bandwidth: exact but for the time and the small variants' bodies.
std::size_t size_of(const PeerBatch& batch) {
  std::size_t bytes = kFrameHeaderBytes + 4;
  for (const PeerMessage& message : batch.messages) {
    const bool short_one = std::holds_alternative<TermRequest>(message.body) ||
                           std::holds_alternative<TermReply>(message.body) ||
                           std::holds_alternative<TimeoutNow>(message.body) ||
                           std::holds_alternative<LowWaterNotice>(message.body);
    bytes += kMessageBytes + (short_one ? 8 : 36);
    for (const Entry& entry : entries_of(message)) bytes += kEntryBytes + entry.payload.size();
    if (const auto* archive = std::get_if<ArchiveReply>(&message.body)) {
      for (const Bytes& block : archive->blocks) bytes += kBlobBytes + block.size();
    }
  }
  return bytes;
}

}  // namespace

Bytes encode(const PeerBatch& batch) {
  REEL_ASSERT(batch.messages.size() <= kPeerBatchMessagesMax);
  FieldWriter out;
  out.u32(static_cast<std::uint32_t>(batch.messages.size()));
  for (const PeerMessage& message : batch.messages) write(out, message);
  return out.frame(Kind::peer_batch);
}

std::uint64_t checksum_of(const PeerMessage& message, std::uint64_t seed) {
  FieldWriter out;
  write(out, message);
  return io::digest64(out.fields(), seed);
}

std::expected<PeerBatch, std::string> decode_peer_batch(const Bytes& frame) {
  auto in = FieldReader::open(frame, Kind::peer_batch);
  if (!in) return std::unexpected(in.error());
  PeerBatch batch;
  const std::uint32_t count = in->count(kPeerBatchMessagesMax, kMessageBytes);
  batch.messages.reserve(count);
  for (std::uint32_t i = 0; i < count && !in->failed(); ++i) batch.messages.push_back(read_message(*in));
  if (const auto end = in->finish(); !end) return std::unexpected(end.error());
  return batch;
}

std::uint64_t digest(const PeerMessage& message) {
  io::Hasher hasher;
  hasher.add((std::uint64_t{message.group.value} << 32) | message.body.index());
  hasher.add(message.term.value).add(message.incarnation.value);
  if (message.wall.ns != 0) hasher.add(static_cast<std::uint64_t>(message.wall.ns));
  hasher.add(std::visit([](const auto& body) { return flags_of(body); }, message.body));
  std::visit([&](const auto& body) { add_body(hasher, body); }, message.body);
  return hasher.value();
}

std::uint64_t digest(const PeerBatch& batch) {
  io::Hasher hasher;
  for (const PeerMessage& message : batch.messages) hasher.add(digest(message));
  return hasher.value();
}

const io::ParcelCodec kPeerBatchCodec{
    .name = "peer_batch",
    .size = [](const void* value) { return size_of(*static_cast<const PeerBatch*>(value)); },
    .encode = [](const void* value) { return encode(*static_cast<const PeerBatch*>(value)); },
    .decode = [](const Bytes& bytes) -> std::expected<io::Parcel, std::string> {
      auto batch = decode_peer_batch(bytes);
      if (!batch) return std::unexpected(batch.error());
      return parcel(std::move(*batch));
    },
    .digest = [](const void* value) { return digest(*static_cast<const PeerBatch*>(value)); },
};

io::Parcel parcel(PeerBatch batch) { return io::Parcel::of(std::move(batch), kPeerBatchCodec); }

}  // namespace reel::wire
