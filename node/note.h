// Notes: what a step did, told for traces, oracles and coverage. A node behaves the same whether anybody listens; in
// production they are dropped. They are emitted by the host of the core (node/group.cc), where effects become facts.
#pragma once

#include <string_view>
#include <variant>

#include "node/client_message.h"
#include "node/types.h"

namespace reel::node {

// After recovery, once per group and life, before anything else of the group.
struct NoteBooted {
  GroupId group;
  HardState hard_state;
  Index first;   // of the log; what is before it, a snapshot stands for
  EntryId last;  // the one before `first` if the log is empty
  Index commit;  // the persisted lower bound
};
struct NoteHardState {  // term or vote changed in memory
  GroupId group;
  HardState state;
};
struct NoteRole {
  GroupId group;
  Role role{};
  Term term;
  NodeId leader;
};
struct NoteTruncated {  // entries from `from` on left the log
  GroupId group;
  Index from;
};
struct NoteAppended {  // an entry entered the log (in memory; not yet durable)
  GroupId group;
  EntryIdentity identity;
};
struct NoteDurable {  // the log is durable here up to index
  GroupId group;
  Index index;
};
struct NoteCommitted {
  GroupId group;
  Index index;
};
struct NoteApplied {  // one entry went through the state machine
  GroupId group;
  EntryIdentity identity;
  TxnId next;                // next transaction id after it
  std::uint64_t digest = 0;  // of the state machine's whole state after it
  Bytes payload;             // of the entry
};
struct NoteCompacted {  // the log forgot everything up to here: it is in a durable snapshot of this node
  GroupId group;
  EntryId base;
};
// The state machine is what a snapshot says, and goes on behind it: right after NoteBooted with one from the own disk, at any
// time with one that another node made. Then the log is what raft::Restored says, and durable.
struct NoteRestored {
  GroupId group;
  EntryId last;
  TxnId next;                // next transaction id after it
  std::uint64_t digest = 0;  // of the state machine's whole state after it
};
// The code reached a place that a test or a campaign must see ("raft.truncate", "journal.cut_torn"). Names are static.
struct NoteMark {
  const char* name = nullptr;
  GroupId group{};  // only where an oracle has to know
};

using Note = std::variant<NoteBooted, NoteHardState, NoteRole, NoteTruncated, NoteAppended, NoteDurable,
                          NoteCommitted, NoteApplied, NoteCompacted, NoteRestored, NoteMark>;

[[nodiscard]] inline bool is_mark(const Note& note, std::string_view name) {
  const auto* mark = std::get_if<NoteMark>(&note);
  return mark != nullptr && mark->name == name;
}

}  // namespace reel::node
