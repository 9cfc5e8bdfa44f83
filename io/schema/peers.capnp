# Reel's protocol between replicas, versions 1 to 3: Raft messages, batched.
#
# Each node keeps one connection to each peer, on which it only sends; answers come on the peer's own
# connection. Order holds within a connection. Messages may be lost with a connection, never changed: the
# consensus core asks again.
#
# A batch or message that breaks a rule below costs its sender the connection.

@0xc9d4a81be5f20337;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("reel::schema");

using Client = import "client.capnp";

interface PeerEntrance {
  # The other half of the bootstrap object.

  login @0 (token :Text, schemaVersion :UInt32, oldestVersion :UInt32) -> (peers :Peers, error :Client.CallError);
  # The peers' token is not a client's: a client's token is refused here, and the peers' token at
  # Reel.login(). Versions are agreed as there, for what the caller sends; `self` of link() names the one that counts.
  # What a later version has is not sent on this connection: a batch with it is refused.
}

interface Door extends(Client.Reel, PeerEntrance) {
  # What a node's bootstrap object really is. Clients take it as Reel, replicas as PeerEntrance.
}

interface Peers {
  link @0 (node :UInt64, cluster :UInt64, incarnation :UInt64)
      -> (link :PeerLink, self :Client.NodeInfo, error :Client.CallError);
  # Introduces the caller: its node id, cluster and life. Refused (Unauthorized) if the cluster is another or
  # the id is the receiver's own. A later link of the same node replaces the earlier one. `self` tells whom
  # the caller has reached.
}

interface PeerLink {
  deliver @0 (batch :PeerBatch) -> ();
  # Messages in order. Returns some time after the receiver has taken them; that is flow control, not an
  # acknowledgement. A receiver collects returns: each one costs both sides a wake-up. It owes at most
  # 50 ms, 64 calls or 512 KiB; a sender that keeps 4 MiB on the way never waits for them in vain. (Not a
  # streaming call: those return one by one.)
}

struct PeerBatch {
  # What one node had to say to another in one turn of its event loop.

  messages @0 :List(PeerMessage);  # at most 4096, at most 8 MiB of payloads (but always one message)

  checksum @1 :UInt64;
  # Begin with sum = 0; for each message sum = XXH3, seeded with sum, of the message's fields in the layout
  # that io/wire/peer_codec.cc draws (little-endian, without payloads). The payload of an entry is covered by
  # the checksum in its identity. So every bit is covered once. Of an opaque message the bytes are summed.
}

struct PeerMessage {
  group @0 :UInt32;        # one Raft group; partition p is group p + 1
  term @1 :UInt64;         # the sender's current term; for pre-votes the term that it would campaign in
  incarnation @2 :UInt64;  # of the sender: what an earlier life of it acknowledged is void
  wall @17 :Int64;
  # Since version 3: what the sender's wall clock showed when this left, in nanoseconds since 1970, from 1 to 2^62. Nodes go by the
  # time that most of their clocks bear out. 0: it does not tell, and counts as agreeing with the receiver.

  union {
    voteRequest @3 :VoteRequest;
    voteReply @4 :VoteReply;
    appendRequest @5 :AppendRequest;
    appendReply @6 :AppendReply;
    timeoutNow @7 :Void;   # campaign at once (Raft thesis §3.10)
    opaque @8 :Data;       # of programs that use Reel's ports for messages of their own; at most 4 MiB
    fetchRequest @9 :FetchRequest;
    fetchReply @10 :FetchReply;
    snapshotOffer @11 :SnapshotOffer;
    archiveRequest @12 :ArchiveRequest;
    archiveReply @13 :ArchiveReply;
    termRequest @14 :Void; # what is your term? From a node that has forgotten what it promised
    termReply @15 :TermReply;
    reminder @16 :Reminder;
    lowWater @18 :UInt64;
    # Since version 3, from the leader of partition 0 to whoever lags there: the group keeps no transaction before this one, as that
    # log has committed. At least 1.
  }
}

struct EntryId {
  term @0 :UInt64;
  index @1 :UInt64;        # the first entry of a log is 1; 0 is before it
}

struct VoteRequest {
  pre @0 :Bool;            # asks whether a vote would be given; nothing is promised (thesis §9.6)
  transfer @1 :Bool;       # at the leader's own wish: a voter need not wait until it misses the leader
  last @2 :EntryId;        # the candidate's last entry
  questions @3 :List(EntryId);
  # Entries whose bodies the candidate cannot read, in order of index; at most 64, none in a pre-vote.
}

struct VoteReply {
  pre @0 :Bool;
  granted @1 :Bool;
  asked @2 :UInt64;        # the term of the request
  answers @3 :List(Answer);  # to its questions, in their order; at most 64
}

enum Holding {
  have @0;                 # the body is whole here
  nack @1;                 # certainly not held: a shorter log, or an entry of another term there
  faulty @2;               # held once, and damaged; or nobody can tell
  undecided @3;            # its identity is here, its body never became whole
  covered @4;              # behind the start of the log: committed, whatever it was
}

struct Answer {
  entry @0 :EntryId;
  holding @1 :Holding;
}

struct FetchRequest {
  # Asks for bodies that are damaged at the sender, by identity.
  wanted @0 :List(EntryId);  # in order of index; at most 64
}

struct FetchReply {
  entries @0 :List(Entry);   # those that were whole there, in order of index; at most 8 MiB of payload
}

struct SnapshotOffer {
  # From a leader to a follower that needs entries which the leader's log has no more (Raft §7); repeated with
  # each heartbeat as long as that is so.
  last @0 :EntryId;  # the last entry that the leader's snapshot stands for; a later snapshot serves as well
}

struct Reminder {
  # To a node that speaks as if it had never been what the sender knows of it. If that is true, its disk is an old copy, or has
  # lost what it had confirmed, and it must stop.
  life @0 :UInt64;    # of the receiver, that the sender has heard of
  entry @1 :EntryId;  # that it acknowledged in that life, in the sender's term; 0, 0: it is about the life alone
}

struct ArchiveRequest {
  # Asks for what has left the receiver's log, as it lies in its sealed files (node/segments/FORMAT.md).
  snapshot @0 :Bool;       # of the state; else of history
  index @1 :UInt64;        # snapshot: where it was taken, with block 0 also there or later, the newest one; history: an entry
                           # that the first block shall hold
  block @2 :UInt32;        # snapshot: the first one wanted
}

struct ArchiveReply {
  # Blocks that follow each other, at least one unless there are none. History may begin later than it was asked for: then
  # the sender has nothing older.
  snapshot @0 :Bool;
  index @1 :UInt64;        # as asked for; of a later snapshot, where it was taken
  block @2 :UInt32;
  head @3 :SnapshotHead;   # with a snapshot's first block
  blocks @4 :List(Data);   # at most 4096, at most 8 MiB together
}

struct SnapshotHead {
  last @0 :EntryId;        # the state after this entry
  nextId @1 :UInt64;       # of the next transaction
  time @2 :UInt64;         # commit time of the last one; 0: there is none
  configuration @3 :Data;  # in force there: index (8 bytes), then as in the log; at most 3904
  digest @4 :UInt64;       # of the state
  blocks @5 :UInt32;       # of the whole snapshot
  rawBytes @6 :UInt64;     # of all of them, unpacked
  termEnds @7 :List(EntryId);
  # Since version 3: the last entries of the latest terms before that of `last`, in order; at most 64.
}

struct AppendRequest {
  # AppendEntries (Raft §5.3); without entries a heartbeat or a probe.
  previous @0 :EntryId;
  commit @1 :UInt64;       # the leader's commit index
  round @2 :UInt64;        # rises per leader and term; echoed
  entries @3 :List(Entry);
  # At most 1024. Indexes are contiguous behind `previous`, terms never fall and never exceed the message's.
}

enum EntryKind {
  empty @0;                # a new leader's first entry (Raft §8)
  transactions @1;         # laid out as an entry of a feed: client.capnp, FeedBatch.entries
  configuration @2;        # members of the group (node/raft/quorum.h)
  cluster @3;              # partitions and reader groups (node/cluster/commands.h)
}

struct Entry {
  id @0 :EntryId;
  kind @1 :EntryKind;
  checksumLow @2 :UInt64;  # XXH3-128 of the payload
  checksumHigh @3 :UInt64;
  payload @4 :Data;        # at most 4 MiB
}

struct AppendReply {
  accepted @0 :Bool;
  match @1 :UInt64;        # accepted: the sender's log is durable and equal to the leader's up to this index
  hint @2 :EntryId;        # rejected: where the leader should try next
  rejected @3 :UInt64;     # rejected: index of the request's `previous`
  round @4 :UInt64;        # echo
  forgot @5 :Bool;         # the sender does not know what it promised before, and counts in no quorum
  lacksSpace @6 :Bool;     # from version 2 on: the sender's disk is full: others should lead
}

struct TermReply {
  asked @0 :UInt64;        # echo: the incarnation of who wanted to know
  remembers @1 :Bool;      # the sender has not forgotten anything itself
}
