// The programs that a simulated cluster runs: replicas, appending clients, readers. Each is an io::Host, made anew at
// every boot; what survives a client's crash is its memory, kept outside (a real client keeps it in its database).
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "harness/simulation/oracles.h"
#include "node/client/driver.h"
#include "node/driver.h"
#include "sim/decisions.h"

namespace reel::harness {

// The content of a client's n-th transaction: drawn by key, so it can be made again after a crash and checked by anyone.
class Content {
 public:
  Content(std::uint64_t seed, NodeId client, std::uint32_t bytes_max)
      : seed_(seed), client_(client), bytes_max_(bytes_max) {}
  [[nodiscard]] std::vector<std::byte> of(Sequence sequence) const;
  [[nodiscard]] std::uint32_t header_of(Sequence sequence) const;

 private:
  std::uint64_t seed_;
  NodeId client_;
  std::uint32_t bytes_max_;
};

// What an appending client remembers across its crashes.
struct AppendMemory {
  SessionId session;
  Sequence submitted;                  // the highest that any life submitted
  Sequence answered;                   // all up to here are answered
  std::set<Sequence> answered_beyond;  // answered, above a gap (independent requests only)
  std::uint64_t lives = 0;
  std::uint64_t total = 0;  // transactions that all its lives append; lowered when the storm is over
  bool winds_down = false;  // that has happened
};

struct AppendPlan {
  const io::ParcelCodec* call_codec = nullptr;
  client::AppenderOptions appender;
  std::uint32_t burst = 1;  // submitted at once
  io::Duration think_mean;  // between bursts, exponential; 0: one with each answer
  std::uint32_t bytes_max = 64;
  std::uint64_t content_seed = 0;
};

// The coverage mark of a submit's outcome.
[[nodiscard]] const char* mark_of(client::SubmitOutcome::Kind kind);

// Tells the oracles of calls that a client repeated since it told them last.
class RepeatMarks {
 public:
  void tell(const client::Repeats& now, Oracles& oracles);

 private:
  client::Repeats told_;
};

class AppendProgram : public client::Driver {
 public:
  AppendProgram(io::Ports& ports, NodeId self, const AppendPlan& plan, AppendMemory& memory, Oracles& oracles,
                sim::Decisions& decisions);
  void on_start() override;
  void on_committed(const std::vector<CommittedRun>& runs) override;
  void on_progress() override;
  void on_alarm() override;

 private:
  bool has_more() const { return next_.value <= memory_.total; }
  void submit_burst();
  void think_of_more();

  NodeId self_;
  AppendPlan plan_;
  AppendMemory& memory_;
  Oracles& oracles_;
  sim::Decisions& decisions_;
  Content content_;
  Sequence next_;                // the next to submit in this life
  bool waits_for_room_ = false;  // its window was full when it wanted to submit: it has no alarm
  RepeatMarks repeats_;
};

// Survives the reader's crashes.
struct ReaderMemory {
  GroupId group;
  bool takes_part = true;
  TxnId position{};         // what was taken
  TxnId rereads_at{32};     // if it does
  bool winds_down = false;  // it does no more, unless it selects: that takes far fewer calls
};

struct FeedPlan {
  const io::ParcelCodec* call_codec = nullptr;
  client::ReaderOptions reader;
  bool looks_up = false;  // asks for every 16th transaction again, by its id
  // Begins again at 0 whenever it has come twice as far as the last time: so it reads at the edge at which history goes.
  bool rereads = false;
};

// Follows a partition's feed from where it stood, all of it or what a filter lets through, and tells the oracles what it
// saw. Where history is dropped, it goes on with what is kept.
class FeedProgram final : public client::Driver {
 public:
  FeedProgram(io::Ports& ports, NodeId self, const FeedPlan& plan, ReaderMemory& memory, Oracles& oracles);
  void on_transaction(const log::Transaction& transaction) override;
  void on_progress() override;
  void on_other_reply(io::CallId call, const ClientReply* reply) override;

 private:
  // Gets less than everything.
  bool selects() const { return !plan_.reader.filter.empty() || plan_.reader.from_time > 0; }
  // In place of the reader that it has, which has no call on its way.
  void read_from(TxnId from);

  NodeId self_;
  FeedPlan plan_;
  GroupId group_;
  io::CallId lookup_;         // 0: none
  TxnId looked_up_;           // what it asks for
  std::uint64_t digest_ = 0;  // of that one's data, as the feed brought it
  ReaderMemory& memory_;
  bool has_got_news_ = false;  // in this turn
  Oracles& oracles_;
  RepeatMarks repeats_;
};

}  // namespace reel::harness
