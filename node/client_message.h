// Calls from clients and their answers: plain values. One call may carry many transactions; each of them gets its own
// outcome. Encoded by io/wire for the simulator and by io/schema's typed RPC for real clients.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "io/ports/service.h"
#include "io/ports/time.h"
#include "node/types.h"

namespace reel {

// A batch of transactions of one session: `block` holds `count` encoded transaction records, back to back, in the
// layout of node/log/record.h, with sequences first, first + 1, …
//
// A transaction with write or read locks commits only if nothing that its client had not applied (`based_on`) has changed
// their keys (node/log/locks.h); else it is refused by itself, and the rest of the call goes on.
struct AppendCall {
  GroupId group;
  SessionId session;
  // An index of the partition's log that the client knew to be applied when it drew the session's id, or the `limit` of an
  // Expired; 0 if it knew none.
  // A session that was dropped meanwhile is told from a new one by it (node/log/sessions.h).
  Index opened;
  Sequence first;
  std::uint32_t count = 0;
  // Append only directly behind its predecessor `first - 1` of this session (a pipelined stream keeps its order
  // across leader changes). Without it requests are independent. Ordered ones carry no write or read locks: a refusal
  // would be a hole.
  bool ordered = false;
  Bytes block;
  bool operator==(const AppendCall&) const = default;
};

// Which transactions a reader wants: those to which all of it applies.
struct FeedFilter {
  std::uint32_t header_mask = 0;   // header & mask == value; 0: any header
  std::uint32_t header_value = 0;  // no bit outside of the mask
  std::optional<LockKey> lock;     // they have a lock on this key, of any mode
  bool empty() const { return header_mask == 0 && !lock; }
  bool operator==(const FeedFilter&) const = default;
};

// Reads committed transactions, from the first with id >= `from` and commit time >= `from_time`. Without a filter they
// come as whole entries, from the one that holds that transaction; with one, the matching records alone.
struct FeedCall {
  GroupId group;
  TxnId from;
  std::uint32_t bytes_max = 0;  // credit, of payload or records; at least one entry or record is sent
  io::Duration wait;            // long poll: the answer is empty if nothing has come by then
  std::uint64_t from_time = 0;  // HLC nanoseconds; 0: from any time
  FeedFilter filter{};
  // For who copies a log. Entries that only burn requests take no id, so a reader by ids misses those between two answers. With this
  // the answer says at which index to go on, and begins at this one: 1 is the log's first, 0 the one that holds `from`. Else `from` is
  // the next id there. Neither with a time nor with a filter.
  std::optional<Index> entry{};
  bool operator==(const FeedCall&) const = default;
};

// One committed transaction, if this node has applied it.
struct TransactionCall {
  GroupId group;
  TxnId id;
  bool operator==(const TransactionCall&) const = default;
};

// The id that the next committed transaction will get.
struct HighWaterCall {
  GroupId group;
  bool linearizable = true;  // false: whatever this node knows
  bool operator==(const HighWaterCall&) const = default;
};

// Asks the partition's own state machine (node/state_machine.h), in words that only it and its clients know.
struct QueryCall {
  GroupId group;
  // It has applied at least everything that anybody was told was committed before this call began (leader only). False: whatever
  // this node has applied.
  bool linearizable = true;
  Bytes question;
  bool operator==(const QueryCall&) const = default;
};

// What became of request `sequence` of a session? If it has no outcome yet it is burned: it never commits, however late a
// copy of it comes. So the answer is final, and may be acted upon. Without `burn` it is only looked up: then "undecided"
// promises nothing, and the request may commit right behind the answer.
struct ResolveCall {
  GroupId group;
  SessionId session;
  Index opened;
  Sequence sequence;
  bool burn = true;
  bool operator==(const ResolveCall&) const = default;
};

struct StatusCall {
  bool operator==(const StatusCall&) const = default;
};

// The cluster has `total` partitions from now on, if it had fewer. Repeating it is harmless.
struct CreatePartitionsCall {
  std::uint32_t total = 0;
  bool operator==(const CreatePartitionsCall&) const = default;
};

// How far a member has come with a partition that it owns.
struct ReaderProgress {
  GroupId group;
  Epoch epoch;            // that it was given the partition in; of another one nothing is taken
  TxnId next;             // everything before is done with
  bool released = false;  // the member is through with it: whoever waits for the partition gets it
  bool operator==(const ReaderProgress&) const = default;
};

// What members of a reader group say from time to time, and hear in the answer which partitions are theirs (node/cluster).
// Whoever is not heard of for as long as it said itself is out, and its partitions go to others.
struct ReaderGroupCall {
  enum class Verb : std::uint8_t {
    report,  // a member's progress
    join,    // the same, of somebody who may be none yet
    leave,   // the same, of one that will be none any more
  };
  std::string name;
  MemberId member;
  Verb verb = Verb::report;
  io::Duration patience;  // join: [kReaderPatienceMin, kReaderPatienceMax]
  std::vector<ReaderProgress> progress;
  bool operator==(const ReaderGroupCall&) const = default;
};

// One reader group, or the names of all if `name` is empty.
struct ReaderGroupsCall {
  std::string name;
  bool operator==(const ReaderGroupsCall&) const = default;
};

// Forgets a reader group, its members and its positions.
struct RemoveReaderGroupCall {
  std::string name;
  bool operator==(const RemoveReaderGroupCall&) const = default;
};

// Asks the leader of a partition to hand its leadership to `to`, another voter. Answered when that has begun: it may still come
// to nothing, if that node does not catch up or does not hear of it in time (thesis §3.10). Repeating it is harmless.
struct TransferCall {
  GroupId group;
  NodeId to;
  bool operator==(const TransferCall&) const = default;
};

// How much of a partition's history is kept (node/retention.h): it goes when one of them says so. 0: no limit.
struct HistoryLimits {
  std::uint64_t bytes_max = 0;  // as it lies on a disk
  io::Duration age_max;         // of transactions
  bool once_read = false;       // by all reader groups; without any nothing goes
  TxnId before{};               // what precedes this transaction; a partition's own limits only
  bool operator==(const HistoryLimits&) const = default;
};

// `age_max` in ns and, as the highest bit, `once_read`: so they lie in files and frames.
inline std::uint64_t age_bits(const HistoryLimits& limits) {
  constexpr std::uint64_t kOnceRead = std::uint64_t{1} << 63;
  return static_cast<std::uint64_t>(limits.age_max.ns) | (limits.once_read ? kOnceRead : 0);
}
inline void set_age_bits(HistoryLimits& limits, std::uint64_t bits) {
  limits.age_max.ns = static_cast<std::int64_t>(bits & INT64_MAX);
  limits.once_read = bits > INT64_MAX;
}

// How much history is kept; with `limits` they are set first, and are known to be when the answer comes. Repeating it is
// harmless.
struct RetentionCall {
  GroupId group;  // 0: all, when setting also those that are created later
  std::optional<HistoryLimits> limits;
  bool operator==(const RetentionCall&) const = default;
};

// Entries of another log, as feeds bring them, that are to be committed here as they are: with their ids, times, sessions and
// locks. Only for a partition that holds what was before them and nothing else (node/log/foreign_entry.h): one that is restored
// from a backup. Answered with the high-water mark behind them when all are committed. An error says nothing of them: see
// how far the log goes, and go on from there. out_of_order: they do not go on where the log ends.
//
// Ids do not tell how many entries without transactions a log has taken. So it passes over those at its end that come again; and no
// call is to be sent behind one that ends with such an entry before that is answered.
struct RestoreCall {
  GroupId group;
  std::vector<Bytes> entries;  // payloads of transaction entries, contiguous
  bool operator==(const RestoreCall&) const = default;
};

// The cluster goes on from what one node still knew when no majority was left, so what others had acknowledged may be gone. That
// is never forgotten: the latest time stands in every status. Repeating it is harmless.
struct MarkForcedCall {
  std::uint32_t at_s = 0;  // since 1970; not 0
  bool operator==(const MarkForcedCall&) const = default;
};

// Asks the leader of a partition to commit nothing for a moment, so that its high-water mark stands still: a backup asks all of them, and
// has the marks of one moment. Appends are taken, replicated and synced meanwhile, and committed at its end. It may be shorter than
// that: the node bounds it (node/commit_pause.h), and it ends with the leadership. Repeating the call while it lasts is harmless;
// overloaded: the last one was a moment ago.
struct PauseCommitsCall {
  GroupId group;
  io::Duration length;
  bool operator==(const PauseCommitsCall&) const = default;
};

using ClientCall =
    std::variant<AppendCall, FeedCall, HighWaterCall, StatusCall, ResolveCall, TransactionCall,
                 CreatePartitionsCall, ReaderGroupCall, ReaderGroupsCall, RemoveReaderGroupCall, TransferCall,
                 RetentionCall, RestoreCall, MarkForcedCall, QueryCall, PauseCommitsCall>;
// nullptr: the parcel holds no call of this kind.
template <class Kind>
[[nodiscard]] const Kind* call_in(const io::Parcel& body) {
  return body.is<ClientCall>() ? std::get_if<Kind>(&body.get<ClientCall>()) : nullptr;
}

enum class ErrorCode : std::uint8_t {
  not_leader = 1,    // hint: the leader, if known
  overloaded = 2,    // try again after retry_after
  too_large = 3,     // limit
  out_of_order = 4,  // ordered append whose predecessor is not here; expected: the sequence to go on from
  expired =
      5,  // the session was dropped, or its window has passed this sequence; limit: what `opened` of a session drawn now may be.
          // Or the caller is no member of the reader group (any more)
  unauthorized = 6,
  no_such_partition = 7,
  unavailable = 8,        // no leader, disk failed, starting up
  deadline_exceeded = 9,  // outcome unknown
  malformed = 10,
  no_such_reader_group = 11,
  truncated =
      12,  // what was asked for is dropped from history; limit: the first transaction that can be read
  no_state_machine = 13,   // the partition has none that could be asked
  no_common_version = 14,  // of a login: the node speaks no version of the protocol that the caller does
};
inline constexpr ErrorCode kErrorCodeMax = ErrorCode::no_common_version;
[[nodiscard]] const char* name_of(ErrorCode code);

struct CallError {
  ErrorCode code{};
  NodeId hint;               // not_leader
  io::Duration retry_after;  // overloaded
  std::uint64_t limit =
      0;             // too_large: bytes; out_of_order: the expected sequence; expired, truncated: see there
  std::string text;  // one sentence: what to do
  bool operator==(const CallError&) const = default;
};
[[nodiscard]] inline CallError error_of(ErrorCode code, std::string text, std::uint64_t limit = 0) {
  return {.code = code, .hint = {}, .retry_after = {}, .limit = limit, .text = std::move(text)};
}

// Sequences [first, first + count) are committed as ids [id, id + count), at times [time, time + count).
struct CommittedRun {
  Sequence first;
  std::uint32_t count = 0;
  TxnId id;
  std::uint64_t time = 0;  // commit time of the first, HLC nanoseconds
  bool operator==(const CommittedRun&) const = default;
};

// Why one transaction did not commit. It leaves no trace, so the same request may be tried again, re-executed.
enum class RefusalCode : std::uint8_t {
  conflict =
      1,       // `id` changed the key of its lock number `lock`; writes count first, then reads, then appends
  stale = 2,   // based on less than `id` - 1: changes that far back are forgotten
  burned = 3,  // resolved before: it never commits
};
[[nodiscard]] const char* name_of(RefusalCode code);
struct Refusal {
  Sequence sequence;
  RefusalCode code{};
  std::uint32_t lock = 0;
  TxnId id;
  bool operator==(const Refusal&) const = default;
};

// Together, runs and refusals cover the call's sequences; each in order.
struct AppendResult {
  std::vector<CommittedRun> runs;
  std::vector<Refusal> refusals;
  bool operator==(const AppendResult&) const = default;
};

// One transaction out of its entry: its record (node/log/record.h), and what only the entry says.
struct CommittedRecord {
  TxnId id;
  std::uint64_t time = 0;
  SessionId session;
  Sequence sequence;
  Bytes record;  // a slice of the entry's payload, where the node has that
  bool operator==(const CommittedRecord&) const = default;
};

struct FeedResult {
  TxnId high_water;            // the next id as far as this node knows: how fresh the answer is
  std::vector<Bytes> entries;  // payloads of transaction entries, contiguous (node/log/record.h)
  // Of a call with a filter only: the transactions that match, by id, and from where to go on. Everything between the
  // call's beginning and `next` was looked at, and nothing else there matches.
  std::vector<CommittedRecord> matches{};
  std::optional<TxnId> next{};
  Index next_entry{};  // of a call by entry, if anything was there: behind what was looked at
  bool operator==(const FeedResult&) const = default;
};

struct TransactionResult {
  TxnId high_water;                            // as in FeedResult
  std::optional<CommittedRecord> transaction;  // nothing: its id is not below high_water
  bool operator==(const TransactionResult&) const = default;
};

enum class ResolveOutcome : std::uint8_t { committed, burned, undecided };
struct ResolveResult {
  std::optional<CommittedRun> committed;  // of this one sequence
  bool undecided = false;                 // only if burning was not wanted; neither: burned
  ResolveOutcome outcome() const {
    return committed   ? ResolveOutcome::committed
           : undecided ? ResolveOutcome::undecided
                       : ResolveOutcome::burned;
  }
  bool operator==(const ResolveResult&) const = default;
};

struct HighWaterResult {
  TxnId high_water;
  Index applied{};     // if it is linearizable: the entry that it is as of
  Index base_index{};  // likewise: as in GroupStatus
  Index session_index() const { return applied + base_index.value; }
  bool operator==(const HighWaterResult&) const = default;
};

// The answer of the state after all transactions before `applied`.
struct QueryResult {
  TxnId applied;
  Bytes answer;
  bool operator==(const QueryResult&) const = default;
};

enum class Role : std::uint8_t { follower, pre_candidate, candidate, leader };
[[nodiscard]] const char* name_of(Role role);

struct PeerStatus {
  NodeId node;
  Index match;
  bool connected = false;
  bool operator==(const PeerStatus&) const = default;
};

struct GroupStatus {
  GroupId group;
  Role role{};  // who was elected, and cannot lead before damaged entries are brought, is a candidate
  Term term;
  NodeId leader;
  Index first;
  Index last;
  Index commit;
  Index applied;
  Index base_index;  // of a restored log: its sessions count from there
  TxnId high_water;
  std::uint64_t sessions = 0;
  TxnId first_kept;                 // the first transaction that this node can bring
  std::uint64_t history_bytes = 0;  // what has left the journal, as it lies on this node's disk
  std::string kept_for{};           // who needs what the limits would let go; empty: nobody
  Index lost;                     // the entry that no node can bring, so that nobody leads; 0: there is none
  std::vector<PeerStatus> peers;  // of the leader only
  // AppendCall::opened of a session that is drawn now.
  Index session_index() const { return applied + base_index.value; }
  bool operator==(const GroupStatus&) const = default;
};

// Damage that a node met on its own disk.
struct DiskFinding {
  std::string what;
  std::string file;
  std::uint64_t offset = 0;      // in bytes
  std::uint32_t found_at_s = 0;  // its wall clock, since 1970
  bool healed = false;           // it is no part any more of what the node keeps, or was written anew
  bool operator==(const DiskFinding&) const = default;
};
inline constexpr std::size_t kFindingsMax = 16;

// How a node finds its disk: the worst that can be said.
enum class DiskCondition : std::uint8_t {
  unknown,  // an older node does not say
  ok,
  damaged,  // in places, which are being mended
  anew,     // its directory was made anew, and does not count everywhere yet
  full,     // no room for the journal's next file
  hangs,
  failed,   // the device gave an error: this life is over, and the next one may be better
  stopped,  // what lies on it, or is missing there, keeps this node from going on
};
inline constexpr DiskCondition kDiskConditionMax = DiskCondition::stopped;
[[nodiscard]] const char* name_of(DiskCondition condition);

// How long something waits until it is durable on a node's disk. Each is less than twice what was seen; 0: nothing was.
struct DiskWaits {
  io::Duration median;
  io::Duration p999;  // one in a thousand waits longer
  bool operator==(const DiskWaits&) const = default;
};

// Why a node served no longer, and started again by itself.
struct LastStop {
  std::string why;         // empty: it did not, since its process began
  std::uint32_t at_s = 0;  // its wall clock, since 1970
  bool operator==(const LastStop&) const = default;
};

struct NodeHealth {
  DiskCondition disk{};
  DiskWaits waits;
  LastStop last_stop;
  // Its wall clock against most others', negative if behind; 0: near enough (quorum_clock.h).
  io::Duration clock_ahead{};
  bool operator==(const NodeHealth&) const = default;
};

struct StatusResult {
  NodeId node;
  std::uint64_t cluster = 0;
  Incarnation incarnation;
  std::string version;
  bool ready = false;  // recovered and serving
  std::string disk;    // "ok", or what is wrong, in words; health.disk is for programs
  std::uint64_t journal_bytes = 0;
  std::uint64_t journal_files = 0;
  std::uint64_t syncs = 0;  // data syncs that the journal asked for
  Lsn durable;
  std::uint64_t damaged = 0;          // places on its disk that other nodes help to mend
  std::uint64_t verified_bytes = 0;   // of its disk, read again to find damage, since it started
  std::uint64_t verified_rounds = 0;  // through everything, likewise
  std::uint32_t forced_at_s = 0;      // MarkForcedCall, as far as this node knows; 0: never
  std::vector<GroupStatus> groups;
  std::vector<DiskFinding> findings;  // in this life, the newest first; at most kFindingsMax
  NodeHealth health;
  bool operator==(const StatusResult&) const = default;
};

struct PartitionsResult {
  std::uint32_t total = 0;
  bool operator==(const PartitionsResult&) const = default;
};

// Leadership is on its way, or already where it was wanted.
struct TransferResult {
  bool operator==(const TransferResult&) const = default;
};

// A partition that is the member's.
struct ReaderShare {
  GroupId group;
  Epoch epoch;
  TxnId next;            // the group's position: where to begin
  bool revoked = false;  // another member waits for it: finish, and release it
  bool operator==(const ReaderShare&) const = default;
};

struct ReaderGroupResult {
  std::uint32_t members = 0;
  std::uint32_t partitions = 0;     // of the cluster
  std::vector<ReaderShare> shares;  // by group
  bool operator==(const ReaderGroupResult&) const = default;
};

struct ReaderMember {
  MemberId member;
  io::Duration patience;
  bool operator==(const ReaderMember&) const = default;
};
struct ReaderPosition {
  GroupId group;
  MemberId owner;  // none: nobody reads it
  MemberId heir;   // who waits for the owner to release it
  Epoch epoch;
  TxnId next;
  bool operator==(const ReaderPosition&) const = default;
};
struct ReaderGroupStatus {
  std::string name;
  std::vector<ReaderMember> members;
  std::vector<ReaderPosition> positions;
  bool operator==(const ReaderGroupStatus&) const = default;
};
// One that was asked for by name, whole; else all, without members and positions.
struct ReaderGroupsResult {
  std::vector<ReaderGroupStatus> groups;
  bool operator==(const ReaderGroupsResult&) const = default;
};

struct PartitionRetention {
  GroupId group;
  HistoryLimits limits;
  TxnId low_water;         // what is before may be gone, everywhere
  std::string kept_for{};  // as in GroupStatus, of the node that answers
  bool operator==(const PartitionRetention&) const = default;
};
// Of the partition that was asked for, or of all.
struct RetentionResult {
  std::vector<PartitionRetention> partitions;
  bool operator==(const RetentionResult&) const = default;
};

struct PauseCommitsResult {
  io::Duration left;  // of the pause, if nothing ends it before
  bool operator==(const PauseCommitsResult&) const = default;
};

// The group that a call concerns; nothing for those that any node answers for itself.
[[nodiscard]] std::optional<GroupId> group_of(const ClientCall& call);

using ClientReply =
    std::variant<CallError, AppendResult, FeedResult, HighWaterResult, StatusResult, ResolveResult,
                 TransactionResult, PartitionsResult, ReaderGroupResult, ReaderGroupsResult, TransferResult,
                 RetentionResult, QueryResult, PauseCommitsResult>;

// Limits of one call; beyond them: too_large, before memory is taken.
inline constexpr std::uint32_t kAppendCallBytesMax = 3u << 20;
inline constexpr std::uint32_t kAppendCallCountMax = 16384;
inline constexpr std::uint32_t kFeedCallBytesMax = 8u << 20;
inline constexpr std::uint32_t kRestoreCallBytesMax = kEntryBytesMax;  // one entry, or several smaller ones
inline constexpr std::uint32_t kRestoreCallEntriesMax = 4096;
inline constexpr std::uint32_t kFeedEntriesMax = 65536;  // of one answer
inline constexpr std::uint32_t kFeedMatchesMax = 65536;  // likewise
inline constexpr std::uint32_t kQueryBytesMax = 64u << 10;
inline constexpr std::uint32_t kQueryAnswerBytesMax = 1u << 20;
inline constexpr std::uint32_t kReaderProgressMax = kGroupsMax;
inline constexpr io::Duration kReaderPatienceMin = io::milliseconds(100);
inline constexpr io::Duration kReaderPatienceMax = io::seconds(3600);

}  // namespace reel
