#include "harness/simulation/workloads/bulk_client.h"

#include <algorithm>
#include <utility>

#include "harness/simulation/workloads/client_choices.h"
#include "harness/simulation/workloads/lock_client.h"
#include "harness/simulation/workloads/patience.h"
#include "harness/simulation/workloads/programs.h"
#include "io/wire/codec.h"
#include "node/client/driver.h"

namespace reel::harness {
namespace {

enum : std::uint32_t { kBulkDraw = 130 };
constexpr std::uint64_t kFileLinesMax = 16;
constexpr io::Duration kBulkGrace = client::BulkSubmitter::kGrace;
constexpr io::Duration kStatusTimeout = io::seconds(1);

const GroupStatus& status_of(const StatusResult& status, GroupId group) {
  const auto found = std::ranges::find(status.groups, group, &GroupStatus::group);
  REEL_CHECK(found != status.groups.end());  // the cluster has begun with it
  return *found;
}

class BulkProgram final : public client::Driver {
 public:
  BulkProgram(io::Ports& ports, const BulkPlan& plan, BulkMemory& memory, Oracles& oracles,
              sim::Decisions& decisions)
      : Driver(ports, wire::kClientCallCodec),
        plan_(plan),
        memory_(memory),
        oracles_(oracles),
        choices_(decisions, kBulkDraw, plan.self, memory.draws) {}

  void on_start() override {
    think();
    flush();
  }

  void on_alarm() override {
    waits_for_status_ = true;
    for (const NodeId node : plan_.nodes) asked_[call(node, StatusCall{})] = node;
    set_alarm(now() + kStatusTimeout);
  }

  // The command, too, lists first whoever answers at its start, and takes the word of any node that serves.
  void on_other_reply(io::CallId call, const ClientReply* reply) override {
    const auto asked = asked_.extract(call);
    if (asked.empty() || reply == nullptr) return;
    const auto node = std::ranges::find(plan_.nodes, asked.mapped());
    std::rotate(plan_.nodes.begin(), node, node + 1);
    const auto* status = std::get_if<StatusResult>(reply);
    if (status == nullptr || !status->ready || !std::exchange(waits_for_status_, false)) return;
    set_alarm(io::kNever);
    if (!memory_.file) write_file(*status);
    run(*status);
  }

  void on_submitted(const client::SubmitOutcome& outcome) override {
    using Kind = client::SubmitOutcome::Kind;
    const BulkMemory::Line& line = memory_.file->lines.at(outcome.submit.value - 1);
    const Sent& sent = sent_.at(outcome.submit.value - 1);
    if (line.patience && now() > std::max(sent.deadline, plan_.woke_at()) + kBulkGrace + kSlack)
      oracles_.complain("submit-deadline", "a line ends after it had to");
    if (!is_explained(outcome, line, sent))
      oracles_.complain("submit-outcome", "a line is ended by what has not happened");
    oracles_.mark(mark_of(outcome.kind));
    if (outcome.kind == Kind::committed) {
      if (line.is_oversized) oracles_.mark("client.bulk_committed_though_too_large");
      return oracles_.acknowledged(line.group, outcome.session,
                                   {outcome.sequence, 1, outcome.id, outcome.time});
    }
    if (outcome.error && outcome.error->code == ErrorCode::unauthorized)
      oracles_.gave_up(plan_.self, "client-refused", outcome.error->text);
    if (outcome.kind == Kind::unknown) {
      // Of what is forgotten another run tells no more.
      has_unknowns_ = has_unknowns_ || outcome.ending != client::SubmitOutcome::Ending::expired;
      return;
    }
    if (outcome.kind == Kind::conflict)
      oracles_.conflicted(line.group, line.locks, outcome.refusal->lock, outcome.refusal->id);
    if (outcome.kind == Kind::stale) oracles_.stale(line.group, line.locks, outcome.refusal->id);
    oracles_.burned(line.group, outcome.session, outcome.sequence);
  }

  void on_progress() override {
    if (!is_running_) return;
    submit_lines();
    if (!bulk_submitter()->idle()) return;
    is_running_ = false;
    const bool is_done = !has_unknowns_ && sent_.size() == memory_.file->lines.size();
    if (is_done && !(plan_.impatient && choices_.one_in(4))) {
      memory_.file.reset();
      ++memory_.operations.ended;
    } else {
      oracles_.mark("client.bulk_repeated");
    }
    think();
  }

 private:
  struct Sent {
    io::Instant at;
    io::Instant deadline;
  };

  io::Instant now() { return ports().clock.now().monotonic; }

  void think() {
    if (memory_.operations.ended < plan_.files) set_alarm(now() + choices_.pause(plan_.think_mean));
  }

  void write_file(const StatusResult& status) {
    BulkMemory::File& file = memory_.file.emplace();
    // Unlike any other, whatever is left of the draws when a run is made smaller.
    file.session = {choices_.bits(), plan_.self.value << 32 | ++memory_.operations.begun};
    std::map<GroupId, Sequence> last;
    for (std::uint64_t left = 1 + choices_.below(kFileLinesMax); left > 0; --left) {
      const GroupId group = choices_.one_in(3) ? GroupId(kLockGroup.value - 1) : kLockGroup;
      const GroupStatus& partition = status_of(status, group);
      file.opened[group] = partition.session_index();
      file.lines.push_back(write_line(partition, file.session, ++last[group]));
    }
  }

  BulkMemory::Line write_line(const GroupStatus& partition, const SessionId& session, Sequence sequence) {
    BulkMemory::Line line{partition.group, {}, {}};
    if (choices_.one_in(2))
      line.locks.writes = {lock_client_key(static_cast<std::uint32_t>(choices_.below(plan_.keys)))};
    if (partition.high_water > TxnId()) line.locks.based_on = partition.high_water - 1;
    const std::vector<std::byte> data(choices_.one_in(4) ? choices_.below(plan_.bytes_max + 1) : 0);
    line.is_oversized = data.size() > plan_.bytes_taken;
    if (plan_.impatient && choices_.one_in(3)) line.patience = choices_.pause(io::milliseconds(20));
    log::TransactionInput input;
    input.data = data;
    input.write_locks = line.locks.writes;
    input.based_on = line.locks.based_on;
    oracles_.submitted(line.group, session, sequence, input);
    std::vector<std::byte> record;
    log::append_record(record, input);
    line.record = Bytes::copy_of(record);
    return line;
  }

  void run(const StatusResult& status) {
    client::BulkOptions options{plan_.nodes, memory_.file->session, {}};
    for (const auto& [group, opened] : memory_.file->opened)
      options.partitions[group] = {opened, status_of(status, group).leader};
    options.outstanding_max = static_cast<std::uint32_t>(kFileLinesMax >> choices_.below(5));
    options.rare = plan_.rare;
    open_bulk_submitter(std::move(options));
    interrupted_at_ = plan_.impatient && choices_.one_in(6) ? choices_.below(kFileLinesMax) : kFileLinesMax;
    sent_.clear();
    has_unknowns_ = false;
    is_running_ = true;
  }

  void submit_lines() {
    const std::vector<BulkMemory::Line>& lines = memory_.file->lines;
    while (sent_.size() < std::min<std::size_t>(lines.size(), interrupted_at_) &&
           bulk_submitter()->can_submit()) {
      const BulkMemory::Line& line = lines[sent_.size()];
      sent_.push_back({now(), line.patience ? now() + *line.patience : io::kNever});
      bulk_submitter()->submit(line.group, line.record, sent_.back().deadline);
    }
  }

  bool is_explained(const client::SubmitOutcome& outcome, const BulkMemory::Line& line, const Sent& sent) {
    using Kind = client::SubmitOutcome::Kind;
    using Ending = client::SubmitOutcome::Ending;
    const bool is_unknown = outcome.kind == Kind::unknown;
    switch (outcome.ending) {
      // An earlier run may have burned it, also for a token.
      case Ending::answered: return outcome.kind == Kind::committed || outcome.kind == Kind::burned;
      case Ending::attempts: return outcome.kind == Kind::conflict || outcome.kind == Kind::stale;
      case Ending::deadline:
        if (!is_unknown) return now() >= sent.deadline;
        return now() - kBulkGrace >=
               (line.is_oversized || bulk_submitter()->is_shut_out() ? sent.at : sent.deadline);
      case Ending::expired: return is_unknown;
      case Ending::refused:
        return outcome.error->code == ErrorCode::unauthorized ||
               (outcome.error->code == ErrorCode::too_large && line.is_oversized && !is_unknown);
      case Ending::veto:
      case Ending::cancelled: break;
    }
    return false;
  }

  BulkPlan plan_;
  BulkMemory& memory_;
  Oracles& oracles_;
  ClientChoices choices_;
  std::map<io::CallId, NodeId> asked_;  // for their status
  bool waits_for_status_ = false;
  // Of one run of the file.
  bool is_running_ = false;
  std::uint64_t interrupted_at_ = 0;  // lines
  std::vector<Sent> sent_;            // by line
  bool has_unknowns_ = false;
};

}  // namespace

std::unique_ptr<io::Host> make_bulk_client(io::Ports& ports, const BulkPlan& plan, BulkMemory& memory,
                                           Oracles& oracles, sim::Decisions& decisions) {
  return std::make_unique<BulkProgram>(ports, plan, memory, oracles, decisions);
}

}  // namespace reel::harness
