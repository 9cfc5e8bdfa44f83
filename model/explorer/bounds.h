// How much of the world an exploration goes through. What is exhausted is exactly what these say, see explorer.h.
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <string>

#include "node/raft/normal_form.h"

namespace reel::explorer {

inline constexpr std::uint32_t kNodesMax = 5;
inline constexpr std::uint32_t kTermsMax = 6;
inline constexpr std::uint32_t kProposalsMax = 6;  // entries and changes together
inline constexpr std::uint32_t kLogMax =
    kTermsMax + kProposalsMax;  // a leader's first entry and what clients ask for
inline constexpr std::uint32_t kInFlightMax = 3;
inline constexpr std::uint32_t kLinks = kNodesMax * kNodesMax;
inline constexpr std::uint32_t kBudgetMax =
    200;  // of crashes, power losses, duplicates, heartbeats, damages, pre-campaigns

struct Bounds {
  std::uint32_t nodes = 3;       // voters, but for the spares
  std::uint32_t terms = 2;       // nobody begins a campaign above this one
  std::uint32_t entries = 2;     // proposals of clients that a leader takes
  std::uint32_t crashes = 1;     // of all nodes together
  std::uint32_t duplicates = 1;  // deliveries of a message that stays in flight
  // Moments at which all nodes crash at once, each of which may lose any part of what is not synced.
  std::uint32_t power_losses = 0;
  // Messages from one node to another; one of more is lost. 0: whatever was sent may arrive at any time, late, never, or
  // again and again; then duplicates are not counted.
  std::uint32_t in_flight = 0;
  std::uint32_t heartbeats = 0;  // firings of heartbeat timers, of all leaders together
  std::uint32_t reads = 0;       // linearizable reads that leaders are asked for
  std::uint32_t step_downs = 0;  // leaders that lose their quorum (CheckQuorum)
  // Bodies of entries that were durable and cannot be read any more; and crashes that keep entries whose bodies never became
  // whole (needs slow disks). With either of them a damaged body may come back at any time, as if somebody had brought it.
  // With one rot, such a crash may instead take a rotten last entry for torn (Replica::may_seem_torn).
  std::uint32_t rots = 0;
  std::uint32_t torn = 0;
  // Logs that are compacted, each up to what is committed and durable then. Who needs what a leader forgot gets its snapshot.
  std::uint32_t snapshots = 0;
  // Disks that are lost: such a node comes back without memory, and has to be readmitted (node/raft/readmission.cc).
  std::uint32_t wipes = 0;
  // The disks of so many nodes take their time, and a crash loses what is not synced. Those of the others complete at once.
  std::uint32_t slow_disks = 1;
  // 0: who wants to campaign is granted its pre-votes, as if all had answered at once and said yes: more than can happen.
  // Else pre-votes are messages, and so many pre-campaigns are begun.
  std::uint32_t pre_campaigns = 0;
  // Configuration entries that leaders are asked for, each with any voters at all. Into a joint configuration and out of it are two.
  std::uint32_t changes = 0;
  std::uint32_t spares = 0;     // the last so many nodes are no voters at first
  std::uint32_t learners = 0;   // so many of those who are no voters get the log
  std::uint32_t transfers = 0;  // leaders that are told to hand over, to anybody
  std::uint32_t resets = 0;     // times that a leader hears that a connection is new
  std::uint32_t stalls = 0;     // leaders that lose patience with a slow disk
  // Appends to one follower without an answer, and entries in one of them. 0: as in production, which no search fills.
  std::uint32_t window = 0;
  std::uint32_t batch = 0;

  bool operator==(const Bounds&) const = default;
  bool all_vote() const { return changes == 0 && spares == 0; }
  // Nothing depends on who is who. Configuration entries name nodes, and of two equal successors a stalled leader takes the first.
  bool is_symmetric() const { return all_vote() && stalls == 0; }
  // What no state's future can depend on, under these bounds.
  raft::Ignored ignored() const {
    return {.rounds = reads == 0, .told = true, .activity = true, .contact = false};
  }
  // nullopt: they may be explored; else one sentence.
  [[nodiscard]] std::expected<void, std::string> check() const;
  // For traces.
  [[nodiscard]] std::map<std::string, std::string> to_map() const;
  [[nodiscard]] static std::expected<Bounds, std::string> from_map(
      const std::map<std::string, std::string>& map);
};

}  // namespace reel::explorer
