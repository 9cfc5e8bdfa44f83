#include "harness/simulation/workloads/backup_client.h"

#include <algorithm>

#include "harness/backup/entries.h"
#include "harness/backup/marks.h"
#include "harness/backup/new_entries.h"
#include "harness/backup/partition_restore.h"
#include "harness/process/refusal.h"
#include "harness/simulation/workloads/client_choices.h"
#include "sim/fiber.h"

namespace reel::harness {
namespace {

enum : std::uint32_t { kBackupDraw = 90 };
// No command gives up on a cluster sooner.
constexpr io::Duration kLeastPatience = io::seconds(30);

std::span<const Bytes> without_base(std::span<const Bytes> entries) {
  return entries.subspan(!entries.empty() && log::base_in(header_of(entries.front())) ? 1 : 0);
}

class BackupClient final : public BlockingCalls {
 public:
  BackupClient(io::Ports& ports, const BackupPlan& plan, BackupMemory& memory, Oracles& oracles,
               sim::Decisions& decisions)
      : BlockingCalls(ports, plan.nodes),
        plan_(plan),
        memory_(memory),
        oracles_(oracles),
        choices_(decisions, kBackupDraw, plan.self, memory.draws),
        fiber_([this] { run(); }) {}

  void on_start() override { fiber_.resume(); }
  void on_reply(io::CallId call, io::Parcel body) override {
    const auto* error = body.is<ClientReply>() ? std::get_if<CallError>(&body.get<ClientReply>()) : nullptr;
    if (error != nullptr && error->code == ErrorCode::truncated) hear_of_dropped(TxnId(error->limit));
    BlockingCalls::on_reply(call, std::move(body));
  }

 private:
  struct Request {
    SessionId session;
    Index opened;
    Sequence sequence;
    TxnId id;
  };

  bool block() override {
    fiber_.yield();
    return true;
  }
  void unblock() override {
    if (!fiber_.ended()) fiber_.resume();
  }

  void judge(const model::BackupOracle::Finding& finding) {
    if (finding) oracles_.complain(finding->oracle, finding->sentence);
  }
  // So few that most answers and calls are cut short.
  std::uint32_t some_bytes() { return 1u << (16 - choices_.below(11)); }
  GroupId last_group() const { return GroupId(kCopiedPartitions * (plan_.generations + 1)); }

  void run() {
    while (memory_.steps < backup_steps(plan_.generations, plan_.runs)) {
      sleep(choices_.pause(plan_.think_mean), "");
      const io::Instant begun = now().monotonic;
      try {
        step();
        ++memory_.steps;
      } catch (const CommandError& error) {
        cancel_all();
        if (!gives_up_backup() && now().monotonic - begun < kLeastPatience)
          return oracles_.complain("client-refused", error.text);
      }
      copying_ = nullptr;
    }
  }

  void step() {
    const std::uint32_t generation = memory_.steps / backup_steps(1, plan_.runs);
    const std::uint32_t within = memory_.steps % backup_steps(1, plan_.runs);
    std::set<GroupId> sources;
    for (std::uint32_t i = 0; i < kCopiedPartitions; ++i)
      sources.emplace(last_group().value - generation * kCopiedPartitions - i);
    BackupQuestions cluster(*this, some_bytes());
    if (within < plan_.runs) return back_up(cluster, sources);
    for (const GroupId source : sources) {
      const GroupId target(source.value - kCopiedPartitions);
      if (within == plan_.runs) {
        restore(cluster, memory_.partitions.at(source), target);
      } else {
        repeat_requests(cluster, target);
      }
    }
  }

  // ---- backup

  void back_up(BackupQuestions& cluster, const std::set<GroupId>& sources) {
    const auto begun = oracles_.backups().now();
    const auto kept = cluster.ask<RetentionResult>(RetentionCall{}, "partitions").partitions;
    const Cut cut = MarkReader(*this).read(sources);
    if (cut.one_moment) judge(oracles_.backups().of_one_moment(cut.marks));
    for (const auto& [group, until] : cut.marks) {
      BackupMemory::Partition& backup = memory_.partitions[group];
      copying_ = &backup;
      copy(cluster, group, kept.at(group.value - 1).low_water, until);
      judge(oracles_.backups().copied(
          group, {without_base(backup.entries), *backup.first, until, begun, backup.dropped_before}));
      if (!choices_.one_in(4)) continue;
      // What is safe may go: the next run begins at the very edge of history.
      const HistoryLimits limits{.age_max = {}, .before = until};
      static_cast<void>(cluster.ask<RetentionResult>(RetentionCall{group, limits}, "retention"));
    }
  }

  void copy(BackupQuestions& cluster, GroupId group, TxnId low_water, TxnId until) {
    BackupMemory::Partition& backup = *copying_;
    if (!backup.first && low_water > TxnId()) hear_of_dropped(low_water);
    if (without_base(backup.entries).empty()) backup.entries.clear();
    const auto last = backup.entries.empty() ? std::nullopt : std::optional(backup.entries.back());
    const HighWaterResult end = cluster.high_water(group);
    NewEntries entries(
        cluster, group,
        {last, backup.first.value_or(low_water), backup.first.has_value(), until, end.applied});
    while (auto entry = entries.next()) {
      backup.entries.push_back(std::move(*entry));
      backup.first = entries.first();
    }
    backup.first = entries.first();
    backup.until = until;
    backup.opened_max = end.session_index();
  }

  void hear_of_dropped(TxnId before) {
    if (copying_ != nullptr) copying_->dropped_before = std::max(copying_->dropped_before, {before});
  }

  // If retention has overtaken it: the next run begins another one.
  bool gives_up_backup() {
    if (copying_ == nullptr) return false;
    const TxnId end = copying_->entries.empty() ? TxnId() : end_of(header_of(copying_->entries.back()));
    if (copying_->dropped_before <= end) return false;
    oracles_.mark("client.backup_overtaken");
    *copying_ = {};
    return true;
  }

  // ---- restore

  void restore(BackupQuestions& cluster, const BackupMemory::Partition& backup, GroupId target) {
    const auto open = [&backup](TxnId from) {
      std::span<const Bytes> rest = backup.entries;
      while (from > TxnId() && !rest.empty() && end_of(header_of(rest.front())) <= from)
        rest = rest.subspan(1);
      return [rest, at = std::size_t{0}]() mutable {
        return at < rest.size() ? std::optional(rest[at++]) : std::nullopt;
      };
    };
    PartitionRestore(cluster, target, {open, backup.until, backup.opened_max, some_bytes()}).run();
    judge(oracles_.backups().restored(target, without_base(backup.entries)));
    oracles_.mark(backup.first == TxnId() ? "client.restored" : "client.restored_without_beginning");
  }

  // What the logs that this one comes from have committed, dropped or not. Each session was drawn as late as it can have been.
  std::vector<Request> inherited_by(GroupId target) const {
    std::vector<Request> requests;
    std::map<SessionId, Index> opened;
    for (GroupId group = last_group(); group > target; group = GroupId(group.value - 1)) {
      if ((group.value - target.value) % kCopiedPartitions != 0) continue;
      for (const auto& applied : oracles_.backups().log(group)) {
        if (applied.next > memory_.partitions.at(group).until) break;
        const log::EntryView entry = log::parse_entry(applied.payload.span()).value();
        for (const log::SectionView& section : entry.sections)
          opened.try_emplace(section.header.session, applied.index.value - 1);
        log::for_each_transaction(applied.payload.span(), TxnId(), [&](const log::Transaction& one) {
          requests.push_back({one.session, opened.at(one.session), one.sequence, one.id});
        });
      }
    }
    return requests;
  }

  // Its id; or, if its session is expired, by which index to draw another.
  std::expected<TxnId, Index> append(BackupQuestions& cluster, GroupId group, const Request& request) {
    std::vector<std::byte> block;
    log::append_record(block, {});
    const AppendCall call{group, request.session, request.opened,       request.sequence,
                          1,     false,           Bytes::copy_of(block)};
    const ClientReply reply = cluster.answer(call, "an append");
    const auto* error = std::get_if<CallError>(&reply);
    if (error != nullptr && error->code == ErrorCode::expired) return std::unexpected(Index(error->limit));
    const auto* result = std::get_if<AppendResult>(&reply);
    if (result == nullptr || result->runs.size() != 1) BackupQuestions::refuse_reply(reply, "an append");
    return result->runs.front().id;
  }

  void repeat_requests(BackupQuestions& cluster, GroupId target) {
    constexpr std::uint64_t kRoundsMax = 24;
    const std::vector<Request> requests = inherited_by(target);
    Index known;
    for (std::uint64_t rounds = 1 + choices_.below(kRoundsMax); rounds > 0; --rounds) {
      const std::uint64_t high = choices_.bits();
      const SessionId session{high, plan_.self.value << 32 | memory_.draws};
      if (const auto id = append(cluster, target, {session, known, Sequence(1), {}}); !id) known = id.error();
      if (requests.empty()) continue;
      const std::uint64_t newest = 1 + choices_.below(requests.size());
      const Request& request = requests[requests.size() - 1 - choices_.below(newest)];
      const auto id = append(cluster, target, request);
      oracles_.mark(id ? "client.repeated_after_restore" : "client.expired_after_restore");
      if (id && *id != request.id)
        judge(model::violation("exactly-once", "transaction ", request.id,
                               " is committed again after a restore, as ", *id));
    }
  }

  BackupPlan plan_;
  BackupMemory& memory_;
  Oracles& oracles_;
  ClientChoices choices_;
  BackupMemory::Partition* copying_ = nullptr;
  sim::Fiber fiber_;  // last: while it is unwound, the rest is still there
};

}  // namespace

std::unique_ptr<io::Host> make_backup_client(io::Ports& ports, const BackupPlan& plan, BackupMemory& memory,
                                             Oracles& oracles, sim::Decisions& decisions) {
  return std::make_unique<BackupClient>(ports, plan, memory, oracles, decisions);
}

}  // namespace reel::harness
