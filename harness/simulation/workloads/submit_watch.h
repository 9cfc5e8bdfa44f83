// What client::Submitter promises of one submit, as its application can tell. Whether an outcome is true of the log, others judge.
//
//   submit-view      an attempt is made from the newest view, and that holds what has refused the last one
//   submit-attempts  attempts are numbered; none follows a veto, a cancellation, or the last refusal that is allowed; after a refusal
//                    comes a pause that doubles
//   submit-outcome   it counts the attempts, and what it says has ended the submit has happened. Nothing is unknown for lack of time
//                    before its grace is over
//   submit-deadline  it ends within the grace after its deadline, or after its cancellation
//
// Times are the client's own. Cost: O(1) a fact.
#pragma once

#include <algorithm>
#include <cstdint>

#include "harness/simulation/oracles.h"
#include "node/client/submitter.h"

namespace reel::harness {

class SubmitWatch {
 public:
  // `options` outlive it. The others are as in client::TransactionContext.
  SubmitWatch(Oracles& oracles, const client::SubmitterOptions& options, io::Instant deadline,
              std::uint32_t attempts_max = 0);

  // `next`: the first transaction that the application has not applied.
  void executed(const client::View& view, TxnId next, io::Instant now);
  void vetoed() { is_vetoed_ = true; }
  void cancelled(io::Instant at) { cancelled_at_ = std::min(cancelled_at_, at); }
  // Some node would call this attempt too large: then it is given up at once.
  void may_be_rejected() { rejected_at_ = std::min(rejected_at_, executed_at_); }
  // `woke_at`: until then the client stood still, and could not be in time.
  void ended(const client::SubmitOutcome& outcome, io::Instant now, io::Instant woke_at);

 private:
  bool is_explained(const client::SubmitOutcome& outcome, io::Instant now) const;
  void demand(bool holds, const char* oracle, const char* otherwise);

  Oracles& oracles_;
  const client::SubmitterOptions& options_;
  io::Instant deadline_;
  std::uint32_t refusals_max_;
  std::uint32_t attempts_ = 0;
  std::uint32_t refusals_ = 0;
  io::Instant executed_at_;
  io::Instant cancelled_at_ = io::kNever;
  io::Instant rejected_at_ = io::kNever;  // at the earliest
  bool is_vetoed_ = false;
};

}  // namespace reel::harness
