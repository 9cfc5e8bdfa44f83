// Every interleaving: what the production core can do under the bounds (bounds.h), state by state, breadth first, so that
// the violation that is told is one with the fewest steps (lasting_search.h has an exception).
//
// A state: every node with its disk (replica.h), the messages in flight (a bag for each directed link: the network may
// reorder), what was used of the bounds, and the history that the judge needs (judge.h). A step: one move of one node
// (deliveries, timeouts, proposals, completions of the disk, crashes that lose any part of what is not synced, down to
// nothing, from any point on), and whatever messages that sends. A delivered message may stay in flight (a duplicate).
//
// What makes it small, and why nothing is lost:
//
// - Loss is lazy. A message that is never delivered is lost, and no invariant looks at what is in flight; so dropping one
//   is only a step of its own where it makes room: when a message is sent to a full link, one of those there or the new
//   one goes, each of them in a successor of its own.
// - Contact is lazy. The contact timer's firing sends nothing, and is seen by nobody but the next request for a vote. So
//   it fires right before one is delivered, or not at all.
// - Crash and restart are one step: a node that is down is a node that makes no move (replica.h). A power loss of all nodes
//   is their crashes in a row, and one step, too: nobody moves in between.
// - CheckQuorum is one step: its timer fires twice in a row without an answer in between. Whether somebody answered since
//   it fired last is then seen by nothing else, and left out of the state.
// - Symmetry: states that differ only in who is who are visited once. Each state is hashed under every permutation of the
//   nodes, the least hash is its fingerprint. The core treats ids alike (normal_form.h says why); most bounds do, too
//   (Bounds::is_symmetric).
//
// explorer_test.cc holds each against searches without it: the same sets of nodes' states are reached (or, where
// lasting_search.h says so, of all that the judge looks at), and the same violations.
//
// What was left out on purpose is said by Bounds: reordering, loss and crashes are as free as they say there. The notice timer
// (what it sends a heartbeat sends, too) and pauses of commits (a commit may be late anyway) are not explored, and a transfer is
// given up only after healing. Of damage there are bodies that rot and bodies that a crash tears (Bounds::rots, torn), and disks
// that are lost, not identities or hard states; a damaged body may come back at any time, which is more than can happen.
//
// Fingerprints are 8 bytes and not states (visited.h says what that may miss). The order of exploration depends on nothing
// but the bounds.
//
// Cost: 8/0.75 bytes per state, 30 to 50 more while it waits in the frontier, and what steps.h says for each of the few
// replicas. A counterexample is found by a second search that remembers where it came from: 8 bytes more per state.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "model/explorer/bounds.h"
#include "model/explorer/playback.h"
#include "model/violation.h"

namespace reel::explorer {

// All on, but to show that they lose nothing.
struct Reductions {
  bool symmetry = true;
  bool lazy_loss = true;
  bool lazy_contact = true;
  bool stale_messages = true;  // lasting_search.h
  bool refusals = true;        // likewise
  bool overtaking = true;      // likewise
  bool sleep_sets = true;      // likewise
};

struct Progress {
  std::uint64_t states = 0;       // distinct
  std::uint64_t transitions = 0;  // steps taken, to known states, too
  std::uint32_t depth = 0;        // all states that so many steps reach have been judged
  std::uint64_t frontier = 0;     // states of that depth and the next that are still to be expanded
  std::uint64_t bytes = 0;
};

enum class End : std::uint8_t { exhausted, violated, out_of_memory, stopped };

struct Limits {
  std::uint64_t bytes_max = std::uint64_t{6} << 30;
  std::uint64_t states_max = UINT64_MAX;
  // No state may be a dead end, either (dead_ends.h).
  bool liveness = false;
  // Called now and then; false ends the search.
  std::function<bool(const Progress&)> go_on;
  // For tests: gets a digest of the nodes and the history of every state, without messages, bounds and contact.
  std::vector<std::uint64_t>* shapes = nullptr;
  // Likewise a digest of what the judge looks at, and of nothing else.
  std::vector<std::uint64_t>* judged = nullptr;
  // For tests, where messages last: gets Progress::states whenever Progress::depth rises.
  std::vector<std::uint64_t>* states_before_depth = nullptr;
  // For tests: gets the nodes as each power loss leaves them.
  std::function<void(std::span<const Replica* const>)> power_lost;
};

struct Exploration {
  End end{};
  Progress progress;
  std::uint64_t replicas = 0;  // distinct states of one node
  std::uint64_t messages = 0;  // distinct messages
  std::uint64_t moves = 0;     // that the core was asked to make
  std::uint64_t healings = 0;  // that were tried for Limits::liveness
  bool stale_heeded =
      false;  // lasting_search.h: what should be stale is not; searched without that reduction
  std::optional<model::Violation> violation;
  // What leads to it, from the start; empty if the second search was ended before it got there.
  std::vector<Act> acts;
};

// Requires bounds.check().
[[nodiscard]] Exploration explore(const Bounds& bounds, const Limits& limits = {},
                                  const Reductions& reductions = {});

}  // namespace reel::explorer
