#include "harness/simulation/workloads/submitting_program.h"

#include <algorithm>

#include "harness/simulation/workloads/patience.h"
#include "io/wire/codec.h"

namespace reel::harness {

SubmittingProgram::SubmittingProgram(io::Ports& ports, const SubmittingPlan& plan, SubmittingMemory& memory,
                                     Oracles& oracles, sim::Decisions& decisions, std::uint32_t place)
    : Driver(ports, wire::kClientCallCodec),
      plan_(plan),
      memory_(memory),
      oracles_(oracles),
      choices_(decisions, place, plan.self, memory.draws) {
  ++memory_.lives;
  memory_.operations.give_up_open();
  memory_.history.begin_life(plan.self.value * 1000 + memory_.lives);
  plan_.reader.nodes = plan.nodes;
  plan_.reader.group = plan.group;
  plan_.reader.seed = plan.seed;
  open_reader(plan_.reader);
  memory_.position = TxnId();
  oracles.feed_opened(plan.group, plan.self, TxnId());
  client::SubmitterOptions& options = plan_.submitter;
  options.nodes = plan.nodes;
  options.group = plan.group;
  options.session.high = choices_.bits();
  options.session.low = choices_.bits();
  options.grace = kGrace;
  options.seed = choices_.bits();
  options.attempts_max = 2 + static_cast<std::uint32_t>(choices_.below(8));
  options.call_transactions_max =
      std::min(options.call_transactions_max, 1 + static_cast<std::uint32_t>(choices_.below(8)));
  options.calls_in_flight_max =
      std::min(options.calls_in_flight_max, 1 + static_cast<std::uint32_t>(choices_.below(4)));
  open_submitter(options);
}

void SubmittingProgram::on_start() {
  set_alarm(now());
  flush();
}

void SubmittingProgram::on_alarm() {
  while (memory_.operations.begun < plan_.operations && open_.size() < plan_.outstanding &&
         submitter()->can_submit()) {
    submit();
    if (choices_.below(3) == 0) break;
  }
  if (plan_.impatient && choices_.one_in(12)) cancel_one();
  if (memory_.operations.begun >= plan_.operations && open_.empty()) {
    if (plan_.canary->is_due() && submitter()->can_submit()) submit();
    if (!plan_.canary->is_over()) set_alarm(now() + Canary::kLook);
    return;
  }
  set_alarm(now() + choices_.pause(plan_.think_mean));
}

io::Duration SubmittingProgram::draw_patience() {
  const bool hurried = plan_.impatient && choices_.one_in(4);
  return hurried ? io::microseconds(static_cast<std::int64_t>(choices_.below(60'000))) : kPatience;
}

void SubmittingProgram::submit() {
  ++memory_.operations.begun;
  const io::Instant deadline = now() + draw(++last_);
  open_.try_emplace(last_, oracles_, plan_.submitter, deadline);
  if (submitter()->submit({[this](const client::View& view) { return attempt(view); }, deadline}) != last_)
    oracles_.complain("submit-outcome", "submits are not numbered 1, 2, 3");
}

std::optional<client::Prepared> SubmittingProgram::attempt(const client::View& view) {
  SubmitWatch& watch = open_.at(view.submit);
  watch.executed(view, memory_.position, now());
  plan_.habits->work(now());
  std::optional<client::Prepared> prepared = execute(view);
  if (!prepared) watch.vetoed();
  if (prepared && prepared->data.size() > plan_.bytes_taken) watch.may_be_rejected();
  return prepared;
}

void SubmittingProgram::cancel_one() {
  if (open_.empty()) return;
  auto& [id, watch] = *std::next(open_.begin(), static_cast<std::ptrdiff_t>(choices_.below(open_.size())));
  watch.cancelled(now());
  submitter()->cancel(id, ports().clock.now());
}

void SubmittingProgram::on_transaction(const log::Transaction& transaction) {
  oracles_.fed(plan_.group, plan_.self, transaction);
  memory_.position = transaction.id + 1;
  apply(transaction);
  submitter()->applied(transaction.id);
}

void SubmittingProgram::on_submitted(const client::SubmitOutcome& outcome) {
  const auto open = open_.extract(outcome.submit);
  if (open.empty()) return oracles_.complain("submit-outcome", "a submit ended twice");
  oracles_.mark(mark_of(outcome.kind));
  if (outcome.ending == client::SubmitOutcome::Ending::expired) oracles_.mark("submit.session_expired");
  if (outcome.kind == client::SubmitOutcome::Kind::committed) {
    if (plan_.canary->is_due()) plan_.canary->end();
    oracles_.acknowledged(plan_.group, outcome.session, {outcome.sequence, 1, outcome.id, outcome.time});
  }
  end(outcome);
  open.mapped().ended(outcome, now(), plan_.woke_at());
  ++memory_.operations.ended;
}

void SubmittingProgram::on_progress() {
  repeats_.tell(submitter()->repeats(), oracles_);
  if (readers().front()->failure()) oracles_.gave_up(plan_.self, "feed", *readers().front()->failure());
  if (!submitter()->failure()) return;
  oracles_.gave_up(plan_.self, "client-refused", submitter()->failure()->text);
  if (!open_.empty())
    oracles_.complain("submit-outcome", "a submitter that has given up leaves a submit open");
}

}  // namespace reel::harness
