// Rare branches: what is legal and hardly ever happens, made to happen in simulations. A place in the code is marked by
// REEL_BUGGIFY with a stable name; a run arms a quarter of the places, and an armed one is taken for some of its keys. The
// idea is FoundationDB's BUGGIFY. Here arms are a value that a core, a node or a client is given at birth, and draws are
// keyed hashes: nothing is global or positional, so a core stays a regular value, and taking one draw away shifts no other.
//
// A branch is legal if a correct run could take it at that moment for another reason: a message lost or sent twice, a timer
// early or late, a buffer that was full, a cache that was cold. No oracle may mind it, and a cluster that takes it again and
// again must still get somewhere: whoever tries again draws with another key.
//
// Cost where nothing is armed, as in production: one test of a bit; keys are not even computed.
#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string_view>

namespace reel {

struct RarePlace {
  std::string_view name;     // stable: reports and traces of old runs name it
  std::uint32_t one_in = 4;  // an armed place is taken for one key in so many
};

// In the order of the code. Append within a part as you like: arms are drawn by name.
inline constexpr std::array kRarePlaces = std::to_array<RarePlace>({
    {"raft.tiny_append"},             // an append of one entry
    {"raft.tiny_window"},             // one append in flight to a follower
    {"raft.needless_step_down", 32},  // CheckQuorum fails for no reason
    {"raft.spurious_probe"},          // a heartbeat asks for the end of a window that is not stalled
    {"raft.append_sent_twice", 8},    // as a network would
    {"raft.sends_later", 16},         // what was proposed goes out with the next answer or heartbeat
    {"raft.vote_refused"},            // a vote that could have been granted
    {"raft.campaign_put_off"},        // an election timeout passes, once
    {"raft.append_rejected", 16},     // a follower forgets that it holds what comes before
    {"raft.hint_forgotten"},          // a rejection without a hint: the leader goes back all the way
    {"raft.commit_heard_late"},       // a follower does not look at the leader's commit index
    {"raft.commit_told_at_once"},     // without waiting for an append to tell it
    {"raft.read_round_at_once"},      // a read starts a round of its own
    {"raft.read_refused", 16},
    {"raft.transfer_given_up"},       // at the first quorum timer
    {"raft.timeout_now_missed"},      // the order to campaign is not heard
    {"raft.follower_forgotten", 16},  // the leader probes a follower anew
    {"raft.heartbeat_behind"},        // a heartbeat asks about an entry before the last acknowledged
    {"group.election_timer_short", 16},
    {"group.election_timer_long"},
    {"group.heartbeat_early"},
    {"group.heartbeat_late", 16},
    {"group.notice_late"},
    {"group.tiny_entry"},            // an entry of one call
    {"group.proposes_at_once"},      // though a little more would come along
    {"group.waits_for_the_disk"},    // though enough waits for an entry
    {"group.overloaded_early", 16},  // an append that there is room for is refused
    {"group.redirects", 16},         // the leader says that it does not lead
    {"group.tail_forgotten"},        // bodies are read back that need not have been dropped
    {"group.read_cache_forgotten"},
    {"group.reads_one_body"},        // one record in a read of the journal
    {"group.feed_small"},            // an answer of one entry, or record
    {"group.feed_impatient"},        // a long poll ends at once
    {"group.feed_scans_little"},     // a filter looks at one entry
    {"group.high_water_confirmed"},  // by a round that nobody asked for
    {"group.compacts_early", 64},    // a segment of the little that there is
    {"group.prefers_its_log", 2},    // for history that others would have brought
    {"group.state_comes_first", 2},  // and history later, as when the journal is full
    {"journal.tiny_batch"},          // a batch of one record
    {"journal.small_window"},        // one batch on its way
    {"journal.sync_for_one"},        // a sync covers one batch
    {"journal.one_sync"},            // at a time
    {"journal.rolls_early", 256},    // to the next file, though this one has room
    {"journal.makes_file_early", 16},
    {"hard_state.page_full", 2},  // a new group goes to a later page, as among hundreds
    {"manifest.page_full", 2},    // likewise; and an old one moves, as when its configuration grows
    {"node.marks_at_once"},       // without waiting until it is idle
    {"node.saves_positions_early"},
    {"node.balances_early"},
    {"node.sends_apart"},                       // messages to one peer in parcels of their own
    {"node.wakes_early"},                       // and finds nothing to do
    {"node.looks_at_each_call"},                // though more may come at once
    {"node.unavailable", 32},                   // a call is refused as if the node were recovering
    {"node.looks_at_a_partition_at_rest", 16},  // and finds nothing to do
    {"cluster.one_command"},                    // in an entry
    {"cluster.says_it_again"},                  // a report without news goes through the log
    {"cluster.overloaded_early", 16},
    {"admission.small_queue", 16},  // as if it had drained slowly
    {"admission.late_appointment", 16},
    {"admission.rate_forgotten"},  // measured anew
    {"client.asks_another", 256},  // a node that is no better; one that is dead costs a timeout
    {"client.tiny_call"},          // an append of one transaction
    {"client.times_out_early", 16},
    {"client.retries_at_once"},  // without the pause after a failure
    {"client.stops_pipelining", 16},
    {"client.feed_credit_small"},
    {"client.feed_wait_short"},
    {"client.drops_what_came", 16},  // a feed's answer is asked for again
    {"client.reports_early"},        // a member's progress
    {"client.submits_alone"},        // a call with one submit
    {"client.question_moves", 8},    // is asked at the next node, not at the one that was named
    {"client.applies_one"},          // transaction in a turn
});
inline constexpr std::size_t kRares = kRarePlaces.size();

// The number of a place; a name that is not in the list does not compile.
consteval std::size_t rare_place(std::string_view name) {
  for (std::size_t i = 0; i < kRares; ++i) {
    if (kRarePlaces[i].name == name) return i;
  }
  throw "no such rare branch: add it to kRarePlaces";
}

// How often each place was taken.
using RareCounts = std::array<std::uint64_t, kRares>;

class Rares {
 public:
  // None: production.
  Rares() = default;
  // A quarter of all, drawn by name. `counts`, if any, is told of every branch that is taken, and outlives all copies; it is no
  // part of the value.
  [[nodiscard]] static Rares arm(std::uint64_t seed, RareCounts* counts = nullptr);
  // Every place: for tests.
  [[nodiscard]] static Rares arm_all(std::uint64_t seed, RareCounts* counts = nullptr);
  // The same arms, with draws of this owner's own.
  [[nodiscard]] Rares of(std::initializer_list<std::uint64_t> owner) const;

  [[nodiscard]] bool any() const { return armed_.any(); }
  [[nodiscard]] bool armed(std::size_t place) const { return armed_[place]; }
  // Of an armed place: is it taken for this key? Counts it if so.
  [[nodiscard]] bool takes(std::size_t place, std::initializer_list<std::uint64_t> key) const;

  bool operator==(const Rares& other) const { return seed_ == other.seed_ && armed_ == other.armed_; }
  // 0 if none is armed.
  [[nodiscard]] std::uint64_t digest() const { return any() ? seed_ : 0; }

 private:
  std::uint64_t seed_ = 0;
  std::bitset<kRares> armed_{};
  RareCounts* counts_ = nullptr;
};

}  // namespace reel

// Is the rare branch `name` taken now? The rest is the key of the draw: what it is about.
#define REEL_BUGGIFY(rares, name, ...) \
  ((rares).armed(::reel::rare_place(name)) && (rares).takes(::reel::rare_place(name), {__VA_ARGS__}))
