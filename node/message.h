// Messages between replicas: plain values, no behaviour. Encoded by io/wire, described to strangers by io/schema.
// Every message names its group and its sender's term; rules about terms are the core's (node/raft/raft.h).
#pragma once

#include <optional>
#include <span>
#include <variant>
#include <vector>

#include "io/ports/time.h"
#include "node/types.h"

namespace reel {

// Asks for a vote, or, with pre set, whether one would be given (thesis §9.6: nothing is promised, no term is raised).
struct VoteRequest {
  bool pre = false;
  bool transfer = false;  // sent at the leader's own wish: stickiness does not apply (thesis §3.10)
  EntryId last;           // the candidate's last entry, by identity (an unreadable body counts as held)
  // Entries whose bodies the candidate cannot read, in order of index, the lowest first; at most kQuestionsMax.
  // None in a pre-vote.
  std::vector<EntryId> questions{};
  bool operator==(const VoteRequest&) const = default;
};
inline constexpr std::uint32_t kQuestionsMax = 64;

// What a voter says of an entry that another cannot read (recovery.md §4.6). Values travel: never renumber.
enum class Holding : std::uint8_t {
  have = 0,       // its body is whole here
  nack = 1,       // certainly not held: the log is shorter, or has an entry of another term there
  faulty = 2,     // held once, and damaged; or nobody can tell
  undecided = 3,  // its identity is here, and its body never became whole: perhaps it was never acknowledged
  covered = 4,    // behind the start of the log: committed, whatever it was
};
inline constexpr Holding kHoldingMax = Holding::covered;

struct Answer {
  EntryId entry;
  Holding holding{};
  bool operator==(const Answer&) const = default;
};

struct VoteReply {
  bool pre = false;
  bool granted = false;
  Term asked;  // the request's term: an answer counts only in the campaign that asked (scenarios.md S19)
  // To the request's questions, in their order. They leave when the term is durable, whatever became of the vote: an
  // answer of "nack" promises that nothing of an earlier term will be taken any more.
  std::vector<Answer> answers{};
  bool operator==(const VoteReply&) const = default;
};

// AppendEntries (Raft §5.3); without entries it is a heartbeat or a probe.
struct AppendRequest {
  EntryId previous;
  Index commit;             // the leader's; the follower takes at most what this message has checked (S28)
  std::uint64_t round = 0;  // rises per leader and term; echoed, confirms reads and leadership (thesis §6.4)
  std::vector<Entry> entries;  // contiguous, terms never fall, first index is previous.index + 1
  bool operator==(const AppendRequest&) const = default;
};

struct AppendReply {
  bool accepted = false;
  Index match;     // accepted: durable here and equal to the leader's log up to this index
  EntryId hint;    // rejected: where to try next: last entry with index <= previous and term <= previous.term
  Index rejected;  // rejected: the request's previous.index, to tell late answers
  std::uint64_t round = 0;   // echo; 0 to a request of an earlier term
  bool forgot = false;       // the sender does not know what it promised before: its voice does not count
  bool lacks_space = false;  // the sender could not take clients' appends if it led: its disk is full
  bool operator==(const AppendReply&) const = default;
};

// The leader asks the receiver to campaign at once (thesis §3.10).
struct TimeoutNow {
  bool operator==(const TimeoutNow&) const = default;
};

// Asks for the receiver's term; from a node that has forgotten its own promises (raft/readmission.cc). A term below the sender's
// says nothing here.
struct TermRequest {
  bool operator==(const TermRequest&) const = default;
};
// The message's term is durable.
struct TermReply {
  Incarnation asked;       // echo: the life that wanted to know
  bool remembers = false;  // the sender has not forgotten anything itself
  bool operator==(const TermReply&) const = default;
};

// A leader to whom needs entries that the leader's log has no more, with each heartbeat as long as that is so. `last` is the
// last entry that its snapshot stands for; a later one serves as well, and whoever has one may bring it (Raft §7).
struct SnapshotOffer {
  EntryId last;
  bool operator==(const SnapshotOffer&) const = default;
};

// To a node that speaks as if it had never been what the sender knows of it: a life later than its own was heard of, or in
// `life` it acknowledged the committed `entry` to the sender, in the sender's term, and now it refuses it or a later one. If
// it lacks it, its disk is an old copy or has lost what it had confirmed, and it must not go on.
// {0, 0}: it is about the life alone.
// Whoever connects sends one, too: the latest life that it has heard of, {0} if none, which mostly is no news to the receiver.
struct Reminder {
  Incarnation life;
  EntryId entry;
  bool operator==(const Reminder&) const = default;
};

// From the leader of partition 0 to whoever lags there: the message's group keeps nothing before `next`, as that log has committed
// (retention.h). A node whose disk is full could not write the entry that says so. It is no part of consensus.
struct LowWaterNotice {
  TxnId next;
  bool operator==(const LowWaterNotice&) const = default;
};

// Asks for bodies that are damaged here, by identity: whoever has such an entry has that very entry (Log Matching). It
// promises nothing, and is no part of consensus.
struct FetchRequest {
  std::vector<EntryId> wanted;  // in order of index; at most kQuestionsMax
  bool operator==(const FetchRequest&) const = default;
};

// Those that were whole there, in order of index; at most kAppendBytesMax of payload, but always one.
struct FetchReply {
  std::vector<Entry> entries;
  bool operator==(const FetchReply&) const = default;
};

// What is known of a snapshot before its first byte (node/segments): the state after `last`, the configuration in force there.
struct SnapshotHead {
  EntryId last;
  TxnId next_id;
  std::uint64_t time = 0;  // commit time of the last transaction; 0: there is none
  Bytes configuration;     // at most kSnapshotConfigurationBytesMax
  std::uint64_t digest = 0;
  std::uint32_t blocks = 0;
  std::uint64_t raw_bytes = 0;
  // The last entries of the latest terms before that of `last`; at most kTermEndsMax.
  std::vector<EntryId> term_ends{};
  bool operator==(const SnapshotHead&) const = default;
};
inline constexpr std::uint32_t kSnapshotConfigurationBytesMax = 3904;
inline constexpr std::uint32_t kTermEndsMax = kQuestionsMax;  // the wire has one kind of list for both

// Asks for what has left the receiver's log, as it lies in its sealed files (node/catch_up.h). Neither this nor its answer
// promises anything, and they are no part of consensus.
struct ArchiveRequest {
  bool snapshot = false;  // of the state; else of history
  // Snapshot: where it was taken, and with its first block also: there or later, the newest one. History: an entry that the first
  // block shall hold.
  Index index;
  std::uint32_t block = 0;  // snapshot: the first one wanted
  bool operator==(const ArchiveRequest&) const = default;
};

// Blocks that follow each other, at least one unless there are none. History may begin later than it was asked for: then the
// receiver has nothing older.
struct ArchiveReply {
  bool snapshot = false;
  Index index;  // as asked for; of a later snapshot, where it was taken
  std::uint32_t block = 0;
  std::optional<SnapshotHead> head;  // with a snapshot's first block
  std::vector<Bytes> blocks;         // at most kArchiveBlocksMax
  bool operator==(const ArchiveReply&) const = default;
};
inline constexpr std::uint32_t kArchiveBlocksMax = 4096;
inline constexpr std::uint32_t kArchiveBlockBytesMax = kEntryBytesMax + 4096;

using PeerBody = std::variant<VoteRequest, VoteReply, AppendRequest, AppendReply, TimeoutNow, FetchRequest,
                              FetchReply, SnapshotOffer, ArchiveRequest, ArchiveReply, TermRequest, TermReply,
                              Reminder, LowWaterNotice>;

inline constexpr io::WallTime kWallMax{std::int64_t{1} << 62};  // in the year 2116

struct PeerMessage {
  GroupId group;
  Term term;  // the sender's current term; for pre-votes the term it would campaign in
  Incarnation
      incarnation;  // of the sender's life: what an earlier life acknowledged is void (recovery.md §4.6)
  PeerBody body;
  // The sender's clock when this left, in (0, kWallMax] (quorum_clock.h); 0: its release does not tell.
  io::WallTime wall{};
  bool operator==(const PeerMessage&) const = default;
};

// The entries that it carries, if it is of a kind that does.
[[nodiscard]] inline std::span<const Entry> entries_of(const PeerMessage& message) {
  if (const auto* append = std::get_if<AppendRequest>(&message.body)) return append->entries;
  if (const auto* fetched = std::get_if<FetchReply>(&message.body)) return fetched->entries;
  return {};
}

// Messages of one event-loop turn for one peer travel together.
struct PeerBatch {
  std::vector<PeerMessage> messages;  // at most kPeerBatchMessagesMax
  bool operator==(const PeerBatch&) const = default;
};
inline constexpr std::uint32_t kPeerBatchMessagesMax = 4096;

}  // namespace reel
