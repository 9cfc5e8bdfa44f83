#include "harness/simulation/workloads/backup_client.h"

#include <algorithm>

#include "harness/backup/restorable.h"
#include "harness/process/refusal.h"
#include "harness/simulation/workloads/backup_store.h"
#include "sim/fiber.h"

namespace reel::harness {
namespace {

enum : std::uint32_t { kBackupDraw = 90 };
// No command gives up on a cluster sooner.
constexpr io::Duration kLeastPatience = io::seconds(30);
constexpr io::ClusterId kCopiedCluster{1};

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
    if (error != nullptr && error->code == ErrorCode::truncated && copying_)
      store().watch().dropped(*copying_, TxnId(error->limit));
    const bool is_unauthorized = error != nullptr && error->code == ErrorCode::unauthorized;
    const std::uint64_t failed = commands_failed_;
    BlockingCalls::on_reply(call, std::move(body));
    if (is_unauthorized && commands_failed_ == failed)
      oracles_.complain("conduct", "a command goes on although its token was refused");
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

  BackupStore& store() {
    if (!memory_.store) memory_.store = std::make_unique<BackupStore>(oracles_, choices_, plan_.is_allowed);
    return *memory_.store;
  }

  void run() {
    store().after_command();  // of the life before
    while (memory_.steps < backup_steps(plan_.generations, plan_.runs)) {
      sleep(choices_.pause(plan_.think_mean), "");
      while (!step()) {
        if (is_refused_) return;
        sleep(choices_.pause(plan_.think_mean / 8), "");
      }
      if (++memory_.steps % backup_steps(1, plan_.runs) == 0) memory_.store.reset();
    }
  }

  // False: it is to be done again.
  bool step() {
    const std::uint32_t generation = memory_.steps / backup_steps(1, plan_.runs);
    const std::uint32_t within = memory_.steps % backup_steps(1, plan_.runs);
    PartitionChoice sources;
    for (std::uint32_t i = 1; i <= kCopiedPartitions; ++i)
      sources.only.push_back(last_group().value - generation * kCopiedPartitions - i);
    BackupQuestions cluster(*this, some_bytes());
    if (within < plan_.runs) return back_up(cluster, sources, within + 1 == plan_.runs);
    return command([&] {
      for (const GroupId source : sources.groups(last_group().value)) {
        const GroupId target(source.value - kCopiedPartitions);
        if (within == plan_.runs) {
          restore(cluster, source, target);
        } else {
          repeat_requests(cluster, target);
        }
      }
    });
  }

  static bool tells_of_a_file_that_fails(const std::string& refusal) {
    return refusal.contains("cannot be read") ||
           refusal.contains(make_error_code(std::errc::io_error).message());
  }

  // False: it was killed, or has refused.
  bool command(const std::function<void()>& body) {
    const io::Instant begun = now().monotonic;
    std::string refusal;
    bool has_waited = false;
    store().maybe_arm();
    try {
      body();
      store().after_command();
      return true;
    } catch (const OutOfPatience& error) {
      refusal = error.text;
      has_waited = now().monotonic - begun >= kLeastPatience;
    } catch (const CommandError& error) {
      refusal = error.text;
    } catch (const SimulatedFiles::Killed&) {
      oracles_.mark("client.backup_killed");
    }
    cancel_all();
    ++commands_failed_;
    const std::optional<GroupId> copied = std::exchange(copying_, std::nullopt);
    // Whoever is told of something else looks in the wrong place. One that was killed tells nothing.
    const bool was_struck =
        store().after_command() && (refusal.empty() || tells_of_a_file_that_fails(refusal));
    // Whoever obeys would lose what is sound.
    if (!store().watch().is_damaged() && refusal.contains(": remove "))
      oracles_.complain("client-refused", "an operator is told to remove a sound file; " + refusal);
    if (oracles_.is_shut_out(plan_.self, refusal)) return false;
    is_refused_ =
        !was_struck && !(copied && gives_up_backup(*copied)) && !store().follow_advice() && !has_waited;
    if (is_refused_) oracles_.complain("client-refused", refusal);
    return false;
  }

  // ---- backup

  // What the last run leaves is restored, damaged or not, unless that is refused.
  bool back_up(BackupQuestions& cluster, PartitionChoice sources, bool is_last) {
    store().maybe_damage();
    if (choices_.one_in(3)) store().follow_advice();
    if (!is_last && !store().waits_for_a_run() && choices_.one_in(6))
      sources.except.push_back(sources.only[choices_.below(sources.only.size())]);
    if (!command([&] { copy(cluster, sources); })) return false;
    if (!is_last || open_for_restoring(store().files(), false, show_nothing)) return true;
    store().follow_advice();
    return false;
  }

  void copy(BackupQuestions& cluster, const PartitionChoice& sources) {
    BackupWatch& watch = store().watch();
    const auto begun = oracles_.backups().now();
    const auto before = open_for_writing(store().files(), kCopiedCluster);
    if (!before) refuse(before.error());
    const BackupExtent extent = extent_of(cluster, sources);
    if (extent.manifest.one_moment) judge(oracles_.backups().of_one_moment(extent.ends));
    BackupRun run(cluster, *before, extent, {kCopiedCluster, show_nothing, store().sizes()});
    for (const auto& [group, until] : extent.ends) {
      const TxnId low_water = extent.low_water.at(group);
      if (!before->segments.contains(group) && low_water > TxnId()) watch.dropped(group, low_water);
      copying_ = group;
      watch.copies(*before, group);
      run.copy(group);
    }
    copying_.reset();
    watch.finishing(run.manifest(), extent.ends, begun);
    run.finish();
    watch.finished();
    run.check();
    if (store().waits_for_a_run()) {
      oracles_.mark("client.backup_mended");
      watch.mended();
    }
    for (const auto& [group, until] : extent.ends) {
      if (!choices_.one_in(plan_.runs + 2)) continue;
      // What is safe may go: the next run begins at the very edge of history.
      const HistoryLimits limits{.age_max = {}, .before = until};
      static_cast<void>(cluster.ask<RetentionResult>(RetentionCall{group, limits}, "retention"));
    }
  }

  // If retention has overtaken it: the next run begins another one.
  bool gives_up_backup(GroupId group) {
    const auto backup = open_backup(store().files());
    if (!backup || !store().watch().is_overtaken(*backup, group, oracles_.backups())) return false;
    oracles_.mark("client.backup_overtaken");
    memory_.store.reset();
    return true;
  }

  // ---- restore

  void restore(BackupQuestions& cluster, GroupId original, GroupId target) {
    const auto backup = open_for_restoring(store().files(), false, show_nothing);
    if (!backup) refuse(backup.error());
    const TxnId until = ends_of(*backup, false).at(original);
    const bool lacks_beginning = backup->promised(original).value().first > TxnId();
    PartitionRestore::Source source = source_of(*backup, original, until, show_nothing);
    source.call_bytes = some_bytes();
    PartitionRestore restoring(cluster, target, std::move(source));
    if (plan_.machines && lacks_beginning) return restore_in_vain(restoring, target);
    restoring.run();
    memory_.restored[original] = until;
    judge(oracles_.backups().restored(target, restored_entries(*backup, original)));
    oracles_.mark(lacks_beginning ? "client.restored_without_beginning" : "client.restored");
  }

  void restore_in_vain(PartitionRestore& restoring, GroupId target) {
    try {
      restoring.run();
      oracles_.complain("restore", "a partition with a state machine takes a log without its beginning");
    } catch (const CommandError& error) {
      if (!error.text.contains("has a state machine")) throw;
      judge(oracles_.backups().restored(target, {}));
      oracles_.mark("client.restore_refused_by_a_machine");
    }
  }

  // What the logs that this one comes from have committed, dropped or not. Each session was drawn as late as it can have been.
  std::vector<Request> inherited_by(GroupId target) const {
    std::vector<Request> requests;
    std::map<SessionId, Index> opened;
    for (GroupId group = last_group(); group > target; group = GroupId(group.value - 1)) {
      if ((group.value - target.value) % kCopiedPartitions != 0) continue;
      if (!memory_.restored.contains(group)) {
        requests.clear();
        continue;
      }
      for (const auto& applied : oracles_.backups().log(group)) {
        if (applied.next > memory_.restored.at(group)) break;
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
  std::optional<GroupId> copying_;
  std::uint64_t commands_failed_ = 0;
  bool is_refused_ = false;  // without a reason
  sim::Fiber fiber_;         // last: while it is unwound, the rest is still there
};

}  // namespace

BackupMemory::BackupMemory() = default;
BackupMemory::~BackupMemory() = default;

std::unique_ptr<io::Host> make_backup_client(io::Ports& ports, const BackupPlan& plan, BackupMemory& memory,
                                             Oracles& oracles, sim::Decisions& decisions) {
  return std::make_unique<BackupClient>(ports, plan, memory, oracles, decisions);
}

}  // namespace reel::harness
