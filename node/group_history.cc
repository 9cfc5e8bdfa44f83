// History: what has left a group's log is read from its sealed files, for other nodes and for readers (group.h).
#include <algorithm>

#include "node/group.h"

namespace reel::node {
namespace {

// Of other nodes, that wait for this one's disk; beyond: they ask again.
constexpr std::size_t kAsksMax = 16;

// A seal has room for more than a message, and may be anybody's.
std::vector<EntryId> latest_terms(std::span<const EntryId> ends) {
  ends = ends.last(std::min<std::size_t>(ends.size(), kTermEndsMax));
  return {ends.begin(), ends.end()};
}

}  // namespace

// ---- for other nodes

// Whoever asks for history wants one thing at a time: a later question takes the turn of the one before.
void Group::on_ask(NodeId from, const PeerBody& body, Context& context) {
  Ask ask{from, body, {}};
  if (std::holds_alternative<ArchiveRequest>(body)) {
    const auto before = std::ranges::find_if(asks_, [from](const Ask& one) {
      return one.from == from && std::holds_alternative<ArchiveRequest>(one.body);
    });
    if (before != asks_.end()) {
      ask.turn = before->turn;
      asks_.erase(before);
    } else {
      ask.turn = context.pace.turn(context.now.monotonic);
    }
  }
  if (answer_ask(ask, context)) return;
  if (asks_.size() == kAsksMax) asks_.pop_front();
  asks_.push_back(std::move(ask));
}

bool Group::answer_ask(Ask& ask, Context& context) {
  if (auto* wanted = std::get_if<FetchRequest>(&ask.body)) return bring_bodies(ask.from, *wanted, context);
  const io::Instant opens = context.pace.opens(ask.turn);
  if (opens > context.now.monotonic) {
    note(NoteMark{"group.history_has_to_wait"}, context);
    asks_at_ = std::min(asks_at_, opens);
    return false;
  }
  return answer_archive(ask, context);
}

void Group::retry_asks(Context& context) {
  asks_at_ = io::kNever;
  for (std::size_t i = asks_.size(); i > 0; --i) {
    Ask ask = std::move(asks_.front());
    asks_.pop_front();
    if (!answer_ask(ask, context)) asks_.push_back(std::move(ask));
  }
}

// False: it waits for the disk. An answer without blocks says that there are none.
bool Group::answer_archive(const Ask& ask, Context& context) {
  const auto& request = std::get<ArchiveRequest>(ask.body);
  ArchiveReply reply{request.snapshot, request.index, request.block, {}, {}};
  const bool ready = request.snapshot ? add_snapshot(reply, context) : add_history(reply, context);
  if (!ready) return false;
  std::uint64_t bytes = 0;
  for (const Bytes& block : reply.blocks) bytes += block.size();
  context.pace.brought(ask.turn, bytes);
  note(NoteMark{request.snapshot ? "group.brings_a_snapshot" : "group.brings_history"}, context);
  send({ask.from, {}, {}, {id_, core_.term(), core_.options().incarnation, std::move(reply)}}, context);
  return true;
}

bool Group::add_snapshot(ArchiveReply& reply, Context& context) {
  const auto snapshots = usable_snapshots(context);
  const auto found = std::find_if(snapshots.begin(), snapshots.end(), [&](const segments::Summary& one) {
    const bool serves = reply.block == 0 && &one == &snapshots.back() && one.end.entry.index > reply.index;
    return serves || one.end.entry.index == reply.index;
  });
  if (found == snapshots.end()) {
    // Whoever lost its state has a log that begins behind all that is saved here.
    if (reply.block == 0 && !is_loading() && state_.applied() >= reply.index) saves_anew_ = true;
    return true;
  }
  reply.index = found->end.entry.index;
  if (reply.block == 0) {
    reply.head =
        SnapshotHead{found->end.entry, found->end.next_id, found->end.time,  found->configuration,
                     found->digest,    found->blocks,      found->raw_bytes, latest_terms(found->term_ends)};
  }
  const std::uint64_t bytes_max = context.pace.answer_bytes(context.now.monotonic);
  std::uint64_t bytes = 0;
  while (bytes < bytes_max) {
    const auto number = reply.block + static_cast<std::uint32_t>(reply.blocks.size());
    auto block = context.archive.read_stored(found->name(), number, context.out.disk);
    if (!block) return !reply.blocks.empty() || block.error() != segments::Lack::pending;
    bytes += block->size();
    reply.blocks.push_back(std::move(*block));
  }
  return true;
}

// From the block that holds the entry on; if history begins later, from there on. What is damaged is not what is gone.
bool Group::add_history(ArchiveReply& reply, Context& context) {
  Index next = reply.index;
  const std::uint64_t bytes_max = context.pace.answer_bytes(context.now.monotonic);
  std::uint64_t bytes = 0;
  while (bytes < bytes_max) {
    auto block = context.archive.read_stored(id_, next, context.out.disk);
    if (!block && block.error() == segments::Lack::before && reply.blocks.empty()) {
      next = context.archive.segment(id_, 0)->begin.entry.index + 1;
      block = context.archive.read_stored(id_, next, context.out.disk);
    }
    if (!block) {
      // What is asked for may be in the log only; the next time it is asked for, it is in a segment.
      const bool unpacked = block.error() == segments::Lack::beyond && next <= state_.applied();
      packs_early_ |= unpacked && reply.blocks.empty();
      return !reply.blocks.empty() || block.error() != segments::Lack::pending;
    }
    bytes += block->size();
    next = segments::decode_block_head(block->span().first(segments::kBlockHeadBytes))->end.entry.index + 1;
    reply.blocks.push_back(std::move(*block));
  }
  return true;
}

// ---- for readers

// Payloads with transactions, from the one that holds `from` on, up to where the log begins; that one in any case, since the log
// may reach further back than the state knows places in it. Behind it everything comes, requests that were burned too, though
// they have no id. An error says that none is at hand.
std::expected<Group::History, segments::Lack> Group::read_history(TxnId from, Portion portion,
                                                                  Context& context, Index first) {
  History history;
  std::uint64_t bytes = 0;
  const bool by_id = first == Index();
  segments::Target target = by_id ? segments::Target(from) : segments::Target(first);
  while ((history.last == Index() || history.last + 1 < core_.first_index()) && bytes < portion.bytes_max) {
    const auto block = context.archive.read(id_, target, context.out.disk);
    if (!block && history.last == Index()) return std::unexpected(block.error());
    if (!block) break;
    for (const Entry& entry : (*block)->entries) {
      if (entry.identity.kind != EntryKind::transactions || entry.identity.index < first) continue;
      const auto transactions = transactions_in(entry);
      if (!transactions) return std::unexpected(segments::Lack::damaged);
      if (by_id && history.payloads.empty() && transactions->first + transactions->count <= from) continue;
      if (!portion.has_room(history.payloads.size(), bytes + entry.payload.size())) return history;
      bytes += entry.payload.size();
      history.payloads.push_back(entry.payload);
      history.last = entry.identity.index;
    }
    history.last = (*block)->end.entry.index;
    target = history.last + 1;
  }
  return history;
}

std::expected<Entry, segments::Lack> Group::entry_in_history(Index index, Context& context) {
  const auto block = context.archive.read(id_, index, context.out.disk);
  if (!block) return std::unexpected(block.error());
  return (*block)->entries.at(index - (*block)->begin.entry.index - 1);
}

// The first transaction of this time or later, if history knows: an error says why not. The log's first one if history has none
// and reaches that far: it does not, for a while, on a node that has taken a state alone.
std::expected<TxnId, segments::Lack> Group::first_in_history(std::uint64_t time, Context& context) {
  const auto block = context.archive.read(id_, segments::CommitTime(time), context.out.disk);
  const bool joins = context.archive.reach(id_).next_id >= state_.first_id();
  if (!block && block.error() == segments::Lack::beyond && joins) return state_.first_id();
  if (!block) return std::unexpected(block.error());
  for (const Entry& entry : (*block)->entries) {
    const auto transactions = transactions_in(entry);
    if (!transactions) return std::unexpected(segments::Lack::damaged);
    if (transactions->count == 0 || transactions->time + transactions->count <= time) continue;
    const std::uint64_t skipped = time > transactions->time ? time - transactions->time : 0;
    return std::min(transactions->first + skipped, state_.first_id());
  }
  return state_.first_id();
}

}  // namespace reel::node
