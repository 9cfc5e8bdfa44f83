#include "harness/simulation/workloads/submit_watch.h"

#include "harness/simulation/workloads/patience.h"

namespace reel::harness {

SubmitWatch::SubmitWatch(Oracles& oracles, const client::SubmitterOptions& options, io::Instant deadline,
                         std::uint32_t attempts_max)
    : oracles_(oracles),
      options_(options),
      deadline_(deadline),
      refusals_max_(attempts_max == 0 ? options.attempts_max : attempts_max) {}

void SubmitWatch::executed(const client::View& view, TxnId next, io::Instant now) {
  demand((view.applied ? *view.applied + 1 : TxnId()) == next, "submit-view",
         "an execution is not based on the newest view");
  // Else the last attempt was never sent: its session was dropped.
  if (view.refusal && view.refused == attempts_) {
    oracles_.mark("submit.executed_again");
    demand(view.refusal->code != RefusalCode::conflict || next > view.refusal->id, "submit-view",
           "a submit is executed again before its view holds the transaction that refused it");
    demand(now >= executed_at_ + std::min(doubled(options_.retry_min, refusals_), options_.retry_max) / 2,
           "submit-attempts", "a submit is executed again too soon");
    demand(++refusals_ < refusals_max_, "submit-attempts", "a submit is executed more often than it may be");
  }
  demand(view.attempt == ++attempts_, "submit-attempts", "attempts are not numbered 1, 2, 3");
  demand(!is_vetoed_ && now < cancelled_at_, "submit-attempts",
         "an attempt is made that the application did not want");
  executed_at_ = now;
}

void SubmitWatch::ended(const client::SubmitOutcome& outcome, io::Instant now, io::Instant woke_at) {
  using Kind = client::SubmitOutcome::Kind;
  demand(now <= std::max(std::min(deadline_, cancelled_at_), woke_at) + options_.grace + kSlack,
         "submit-deadline", "a submit ends after it had to");
  demand(outcome.attempts == attempts_, "submit-outcome", "an outcome miscounts its attempts");
  if (outcome.kind == Kind::conflict || outcome.kind == Kind::stale) {
    const RefusalCode code = outcome.kind == Kind::conflict ? RefusalCode::conflict : RefusalCode::stale;
    demand(outcome.refusal && outcome.refusal->code == code, "submit-outcome",
           "an outcome is not what its refusal says");
  }
  demand(is_explained(outcome, now), "submit-outcome", "a submit is ended by what has not happened");
}

bool SubmitWatch::is_explained(const client::SubmitOutcome& outcome, io::Instant now) const {
  using Kind = client::SubmitOutcome::Kind;
  using Ending = client::SubmitOutcome::Ending;
  if (is_vetoed_) return outcome.ending == Ending::veto;
  const bool is_unknown = outcome.kind == Kind::unknown;
  switch (outcome.ending) {
    case Ending::answered: return outcome.kind == Kind::committed;
    case Ending::attempts: return outcome.refused == attempts_ && refusals_ + 1 == refusals_max_;
    case Ending::veto: return false;
    case Ending::deadline:
      return now >=
             (is_unknown ? std::min({deadline_, cancelled_at_, rejected_at_}) + options_.grace : deadline_);
    case Ending::cancelled: return !is_unknown && now >= cancelled_at_;
    case Ending::expired: return is_unknown && outcome.error && outcome.error->code == ErrorCode::expired;
    case Ending::refused:
      return now >= rejected_at_ || (outcome.error && outcome.error->code == ErrorCode::unauthorized);
  }
  return false;
}

void SubmitWatch::demand(bool holds, const char* oracle, const char* otherwise) {
  if (!holds) oracles_.complain(oracle, otherwise);
}

}  // namespace reel::harness
