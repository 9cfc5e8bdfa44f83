// From a failing run to a minimal one that fails in the same way.
//
// A run is its seed, its options and its decisions. Taken away, in this order, as long as the failure keeps its signature
// (trial.h): of a long run time, clients, programs and nodes; then timing noise as a whole, or all but the speeds of links; time;
// clients; fault programs; other kinds of choices as a whole; nodes; what makes the cluster's options unusual; requests. When
// that gives no more (in other worlds: or three tenths of the budget are gone): chance out of faults of parcels, which then befall all;
// the faults of whole links; single strikes and single choices, by delta debugging: halves, then smaller parts, then one by one
// (Zeller and Hildebrandt, 2002); and whole requests out of the middle of what a client chooses. Delays lose their noise before they
// lose their mean (Cuts::steady). Because choices are keyed, taking one away does not shift the others. But what is left of a run meets other
// moments; so a candidate that passes is tried again in other worlds (other_worlds.h), in more with each round. If no such world fails without
// timing noise either, clusters of other seeds are looked through for the same failure: then the minimum has another seed than
// the run that it was asked for.
//
// A run that is stuck spends most of its events on waiting for the bound. Its candidates are given up after a few seconds without an
// answer, and what is gained so is confirmed from time to time, and at the end, with all of the bound; what was only slow is undone.
//
// What counts as one decision that is not the default: a fault program that is on throughout its interval; a strike of one
// that strikes (with its time, target and length); a dimension of the cluster's options that left its default; a kind of delay that is steady; and each
// other choice that is not neutral (sim/decisions.h: a pause is neutral when it lasts its mean), such as a parcel that is
// dropped, a delay, what a client asks for.
// Identities (sessions, entropy) and the sizes of nodes, clients and requests are none: they are reported beside it.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <string>

#include "harness/replay/trial.h"

namespace reel::harness {

struct Size {
  std::uint64_t decisions = 0;
  std::uint32_t nodes = 0;
  std::uint32_t clients = 0;
  std::uint64_t commits = 0;  // acknowledged transactions
  std::uint64_t events = 0;
  std::int64_t time_ns = 0;  // until it fails
};

struct ShrinkProgress {
  std::uint64_t runs = 0;
  double seconds = 0;
  const char* pass = "";
};

struct ShrinkOptions {
  // No candidate is begun beyond these, but to confirm that one is stuck; 0: no bound. With runs alone the result depends on nothing else.
  std::uint64_t runs_max = 0;
  double seconds_max = 60;
  std::uint32_t jobs = 1;
  std::function<void(const ShrinkProgress&)> progress;  // may be empty
  std::function<bool()> interrupted = {};  // likewise; from its first true on the budget counts as used up
};

struct Shrunk {
  Trial trial;
  TrialOutcome end;  // of the minimal run
  std::string signature;
  Size before;
  Size after;
  std::uint64_t runs = 0;
  double seconds = 0;
  bool complete = false;  // nothing more can be taken away by these means; else the budget was used up
};

// The error is a sentence: the run does not fail, or not twice in the same way. A run that dies or never ends is one that
// fails: its candidates are held to what it died of and where (trial.h).
[[nodiscard]] std::expected<Shrunk, std::string> shrink(const Trial& failing, const ShrinkOptions& options);

}  // namespace reel::harness
