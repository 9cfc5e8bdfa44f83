// Messages between nodes. What a stream has damaged is refused here, so that a node can tell a peer that breaks the protocol.
#include <variant>

#include "io/ports/checksum.h"
#include "io/real/rpc_messages.h"
#include "io/real/rpc_parts.h"
#include "io/wire/codec.h"
#include "io/wire/limits.h"

namespace reel::real {
namespace {

using PeerKind = schema::PeerMessage;

void write(schema::EntryId::Builder to, EntryId id) {
  to.setTerm(id.term.value);
  to.setIndex(id.index.value);
}

EntryId read(schema::EntryId::Reader from) {
  EntryId id;
  id.term = Term(from.getTerm());
  id.index = Index(from.getIndex());
  return id;
}

template <class Ids>
void write_ids(Ids to, const std::vector<EntryId>& ids) {
  for (unsigned i = 0; i < to.size(); ++i) write(to[i], ids[i]);
}

template <class Entries>
void write_entries(Entries to, const std::vector<Entry>& entries) {
  for (unsigned i = 0; i < to.size(); ++i) {
    const Entry& entry = entries[i];
    auto to_entry = to[i];
    write(to_entry.initId(), entry.identity.id());
    to_entry.setKind(static_cast<schema::EntryKind>(entry.identity.kind));
    to_entry.setChecksumLow(entry.identity.checksum.low);
    to_entry.setChecksumHigh(entry.identity.checksum.high);
    to_entry.setPayload(data_of(entry.payload));
  }
}

void write_body(schema::PeerMessage::Builder to, const VoteRequest& body) {
  auto out = to.initVoteRequest();
  out.setPre(body.pre);
  out.setTransfer(body.transfer);
  write(out.initLast(), body.last);
  if (body.questions.empty()) return;
  write_ids(out.initQuestions(static_cast<unsigned>(body.questions.size())), body.questions);
}

void write_body(schema::PeerMessage::Builder to, const VoteReply& body) {
  auto out = to.initVoteReply();
  out.setPre(body.pre);
  out.setGranted(body.granted);
  out.setAsked(body.asked.value);
  if (body.answers.empty()) return;
  auto answers = out.initAnswers(static_cast<unsigned>(body.answers.size()));
  for (unsigned i = 0; i < answers.size(); ++i) {
    write(answers[i].initEntry(), body.answers[i].entry);
    answers[i].setHolding(static_cast<schema::Holding>(body.answers[i].holding));
  }
}

void write_body(schema::PeerMessage::Builder to, const AppendRequest& body) {
  auto out = to.initAppendRequest();
  write(out.initPrevious(), body.previous);
  out.setCommit(body.commit.value);
  out.setRound(body.round);
  write_entries(out.initEntries(static_cast<unsigned>(body.entries.size())), body.entries);
}

void write_body(schema::PeerMessage::Builder to, const AppendReply& body) {
  auto out = to.initAppendReply();
  out.setAccepted(body.accepted);
  out.setMatch(body.match.value);
  write(out.initHint(), body.hint);
  out.setRejected(body.rejected.value);
  out.setRound(body.round);
  out.setForgot(body.forgot);
  out.setLacksSpace(body.lacks_space);
}

void write_body(schema::PeerMessage::Builder to, const TimeoutNow&) { to.setTimeoutNow(); }

void write_body(schema::PeerMessage::Builder to, const TermRequest&) { to.setTermRequest(); }

void write_body(schema::PeerMessage::Builder to, const TermReply& body) {
  auto out = to.initTermReply();
  out.setAsked(body.asked.value);
  out.setRemembers(body.remembers);
}

void write_body(schema::PeerMessage::Builder to, const FetchRequest& body) {
  write_ids(to.initFetchRequest().initWanted(static_cast<unsigned>(body.wanted.size())), body.wanted);
}

void write_body(schema::PeerMessage::Builder to, const SnapshotOffer& body) {
  write(to.initSnapshotOffer().initLast(), body.last);
}

void write_body(schema::PeerMessage::Builder to, const LowWaterNotice& body) {
  to.setLowWater(body.next.value);
}

void write_body(schema::PeerMessage::Builder to, const Reminder& body) {
  auto reminder = to.initReminder();
  reminder.setLife(body.life.value);
  write(reminder.initEntry(), body.entry);
}

void write_body(schema::PeerMessage::Builder to, const ArchiveRequest& body) {
  auto request = to.initArchiveRequest();
  request.setSnapshot(body.snapshot);
  request.setIndex(body.index.value);
  request.setBlock(body.block);
}

void write_body(schema::PeerMessage::Builder to, const ArchiveReply& body) {
  auto reply = to.initArchiveReply();
  reply.setSnapshot(body.snapshot);
  reply.setIndex(body.index.value);
  reply.setBlock(body.block);
  if (body.head) {
    auto head = reply.initHead();
    write(head.initLast(), body.head->last);
    head.setNextId(body.head->next_id.value);
    head.setTime(body.head->time);
    head.setConfiguration(data_of(body.head->configuration));
    head.setDigest(body.head->digest);
    head.setBlocks(body.head->blocks);
    head.setRawBytes(body.head->raw_bytes);
    if (const auto& ends = body.head->term_ends; !ends.empty())
      write_ids(head.initTermEnds(static_cast<unsigned>(ends.size())), ends);
  }
  auto blocks = reply.initBlocks(static_cast<unsigned>(body.blocks.size()));
  for (unsigned i = 0; i < blocks.size(); ++i) blocks.set(i, data_of(body.blocks[i]));
}

void write_body(schema::PeerMessage::Builder to, const FetchReply& body) {
  write_entries(to.initFetchReply().initEntries(static_cast<unsigned>(body.entries.size())), body.entries);
}

std::expected<Entry, std::string> read(schema::Entry::Reader from, const FrameMemory& memory) {
  Entry entry;
  const EntryId id = read(from.getId());
  const auto payload = from.getPayload();
  if (payload.size() > kEntryBytesMax) return refuse("entry is larger than allowed");
  const auto kind = static_cast<std::uint16_t>(from.getKind());
  if (kind > static_cast<std::uint16_t>(kEntryKindMax)) return refuse("entry is of an unknown kind");
  entry.identity.term = id.term;
  entry.identity.index = id.index;
  entry.identity.kind = static_cast<EntryKind>(kind);
  entry.identity.size = static_cast<std::uint32_t>(payload.size());
  entry.identity.checksum = {from.getChecksumLow(), from.getChecksumHigh()};
  entry.payload = memory.share(payload);
  if (io::checksum(entry.payload.span()) != entry.identity.checksum) {
    return refuse("payload of an entry differs from its checksum");
  }
  return entry;
}

std::expected<std::vector<Entry>, std::string> read_entries(capnp::List<schema::Entry>::Reader from,
                                                            std::uint32_t count_max,
                                                            const FrameMemory& memory) {
  if (from.size() > count_max) return refuse("message has too many entries");
  std::vector<Entry> entries;
  entries.reserve(from.size());
  std::uint64_t bytes = 0;
  for (const auto entry : from) {
    auto value = read(entry, memory);
    if (!value) return std::unexpected(value.error());
    bytes += value->identity.size;
    if (bytes > kAppendBytesMax) return refuse("message carries more than allowed");
    entries.push_back(std::move(*value));
  }
  return entries;
}

std::expected<std::vector<EntryId>, std::string> read_ids(capnp::List<schema::EntryId>::Reader from) {
  if (from.size() > kQuestionsMax) return refuse("message asks for too many entries");
  std::vector<EntryId> ids;
  ids.reserve(from.size());
  for (const auto id : from) ids.push_back(read(id));
  return ids;
}

std::expected<AppendRequest, std::string> read(schema::AppendRequest::Reader from,
                                               const FrameMemory& memory) {
  AppendRequest body;
  body.previous = read(from.getPrevious());
  body.commit = Index(from.getCommit());
  body.round = from.getRound();
  auto entries = read_entries(from.getEntries(), kAppendEntriesMax, memory);
  if (!entries) return std::unexpected(entries.error());
  body.entries = std::move(*entries);
  return body;
}

std::expected<VoteRequest, std::string> read(schema::VoteRequest::Reader from) {
  VoteRequest body;
  body.pre = from.getPre();
  body.transfer = from.getTransfer();
  body.last = read(from.getLast());
  auto questions = read_ids(from.getQuestions());
  if (!questions) return std::unexpected(questions.error());
  body.questions = std::move(*questions);
  return body;
}

std::expected<VoteReply, std::string> read(schema::VoteReply::Reader from) {
  VoteReply body;
  body.pre = from.getPre();
  body.granted = from.getGranted();
  body.asked = Term(from.getAsked());
  const auto answers = from.getAnswers();
  if (answers.size() > kQuestionsMax) return refuse("vote reply has too many answers");
  body.answers.reserve(answers.size());
  for (const auto answer : answers) {
    const auto holding = static_cast<std::uint16_t>(answer.getHolding());
    if (holding > static_cast<std::uint16_t>(kHoldingMax)) return refuse("answer is of an unknown kind");
    body.answers.push_back({read(answer.getEntry()), static_cast<Holding>(holding)});
  }
  return body;
}

std::expected<FetchRequest, std::string> read(schema::FetchRequest::Reader from) {
  auto wanted = read_ids(from.getWanted());
  if (!wanted) return std::unexpected(wanted.error());
  return FetchRequest{std::move(*wanted)};
}

std::expected<FetchReply, std::string> read(schema::FetchReply::Reader from, const FrameMemory& memory) {
  auto entries = read_entries(from.getEntries(), kQuestionsMax, memory);
  if (!entries) return std::unexpected(entries.error());
  return FetchReply{std::move(*entries)};
}

ArchiveRequest read(schema::ArchiveRequest::Reader from) {
  return {from.getSnapshot(), Index(from.getIndex()), from.getBlock()};
}

std::expected<ArchiveReply, std::string> read(schema::ArchiveReply::Reader from, const FrameMemory& memory) {
  ArchiveReply body{from.getSnapshot(), Index(from.getIndex()), from.getBlock(), {}, {}};
  if (from.hasHead()) {
    const auto head = from.getHead();
    if (head.getConfiguration().size() > kSnapshotConfigurationBytesMax)
      return refuse("snapshot has too large a configuration");
    auto term_ends = read_ids(head.getTermEnds());
    if (!term_ends) return std::unexpected(term_ends.error());
    body.head = SnapshotHead{read(head.getLast()), TxnId(head.getNextId()),
                             head.getTime(),       memory.share(head.getConfiguration()),
                             head.getDigest(),     head.getBlocks(),
                             head.getRawBytes(),   std::move(*term_ends)};
  }
  const auto blocks = from.getBlocks();
  if (blocks.size() > kArchiveBlocksMax) return refuse("archive reply has too many blocks");
  for (const auto block : blocks) body.blocks.push_back(memory.share(block));
  return body;
}

AppendReply read(schema::AppendReply::Reader from) {
  AppendReply body;
  body.accepted = from.getAccepted();
  body.match = Index(from.getMatch());
  body.hint = read(from.getHint());
  body.rejected = Index(from.getRejected());
  body.round = from.getRound();
  body.forgot = from.getForgot();
  body.lacks_space = from.getLacksSpace();
  return body;
}

}  // namespace

std::uint64_t words_of(const reel::PeerMessage& message) {
  std::uint64_t words = 24;
  for (const Entry& entry : entries_of(message)) words += 12 + entry.payload.size() / sizeof(capnp::word);
  if (const auto* vote = std::get_if<VoteRequest>(&message.body)) words += 3 * vote->questions.size();
  if (const auto* vote = std::get_if<VoteReply>(&message.body)) words += 5 * vote->answers.size();
  if (const auto* fetch = std::get_if<FetchRequest>(&message.body)) words += 3 * fetch->wanted.size();
  if (const auto* archive = std::get_if<ArchiveReply>(&message.body)) {
    for (const Bytes& block : archive->blocks) words += 2 + block.size() / sizeof(capnp::word);
    if (archive->head)
      words += 16 + archive->head->configuration.size() / sizeof(capnp::word) +
               2 * archive->head->term_ends.size();
  }
  return words;
}

void write(schema::PeerMessage::Builder to, const reel::PeerMessage& message) {
  to.setGroup(message.group.value);
  to.setTerm(message.term.value);
  to.setIncarnation(message.incarnation.value);
  to.setWall(message.wall.ns);
  std::visit([&](const auto& body) { write_body(to, body); }, message.body);
}

std::expected<reel::PeerMessage, std::string> read(schema::PeerMessage::Reader from,
                                                   const FrameMemory& memory) {
  reel::PeerMessage message;
  message.group = GroupId(from.getGroup());
  message.term = Term(from.getTerm());
  message.incarnation = Incarnation(from.getIncarnation());
  message.wall.ns = from.getWall();
  const auto take = [&message](auto body) -> std::expected<void, std::string> {
    if (!body) return std::unexpected(body.error());
    message.body = std::move(*body);
    return {};
  };
  std::expected<void, std::string> taken;
  switch (from.which()) {
    case PeerKind::VOTE_REQUEST: taken = take(read(from.getVoteRequest())); break;
    case PeerKind::VOTE_REPLY: taken = take(read(from.getVoteReply())); break;
    case PeerKind::APPEND_REPLY: message.body = read(from.getAppendReply()); break;
    case PeerKind::TIMEOUT_NOW: message.body = TimeoutNow{}; break;
    case PeerKind::TERM_REQUEST: message.body = TermRequest{}; break;
    case PeerKind::TERM_REPLY: {
      const auto reply = from.getTermReply();
      message.body = TermReply{Incarnation(reply.getAsked()), reply.getRemembers()};
      break;
    }
    case PeerKind::APPEND_REQUEST: taken = take(read(from.getAppendRequest(), memory)); break;
    case PeerKind::SNAPSHOT_OFFER:
      message.body = SnapshotOffer{read(from.getSnapshotOffer().getLast())};
      break;
    case PeerKind::REMINDER:
      message.body = Reminder{Incarnation(from.getReminder().getLife()), read(from.getReminder().getEntry())};
      break;
    case PeerKind::LOW_WATER: message.body = LowWaterNotice{TxnId(from.getLowWater())}; break;
    case PeerKind::ARCHIVE_REQUEST: message.body = read(from.getArchiveRequest()); break;
    case PeerKind::ARCHIVE_REPLY: taken = take(read(from.getArchiveReply(), memory)); break;
    case PeerKind::FETCH_REQUEST: taken = take(read(from.getFetchRequest())); break;
    case PeerKind::FETCH_REPLY: taken = take(read(from.getFetchReply(), memory)); break;
    default: return refuse("message has an unknown body");
  }
  if (!taken) return std::unexpected(taken.error());
  if (auto verdict = wire::check(message); !verdict) return std::unexpected(verdict.error());
  return message;
}

}  // namespace reel::real
