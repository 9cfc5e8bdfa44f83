#include "harness/simulation/workloads/group_client.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "harness/simulation/workloads/client_choices.h"
#include "harness/simulation/workloads/insistent_caller.h"
#include "harness/simulation/workloads/patience.h"
#include "harness/simulation/workloads/shared_clock.h"
#include "node/client/client.h"
#include "node/log/record.h"

namespace reel::harness {
namespace {

enum : std::uint32_t { kMemberDraw = 50, kOperatorDraw };
constexpr io::Duration kWorkMean = io::milliseconds(20);

// ---- a member -----------------------------------------------------------------------------------------------------

// What the members of one client have in common.
struct SharedClient {
  io::Clock& clock;
  client::Client& client;
  Oracles& oracles;
  ClientChoices& choices;
};

class Member {
 public:
  // `reader`: as the feed's oracle knows it.
  Member(const SharedClient& shared, const MemberPlan& plan, MemberMemory::Part& memory, NodeId reader)
      : clock_(shared.clock),
        client_(shared.client),
        oracles_(shared.oracles),
        choices_(shared.choices),
        plan_(plan),
        memory_(memory),
        reader_(reader) {}

  void start() {
    if (plan_.visits == 0 && plan_.absence_mean.ns > 0) {
      comes_at_ = now() + choices_.pause(plan_.absence_mean);
    } else {
      join_or_stay_away();
    }
    alarm_ = now() + kWorkMean;
  }
  io::Instant alarm() const { return alarm_; }
  void wake() {
    if (alarm_ <= now()) act();
  }
  // Of any member of its client: an answer does not show whose it is.
  void report_is_answered() { answered_at_ = now(); }
  // After each turn of the client.
  void look() {
    memory_.unsettled.clear();
    const client::Membership* membership = client_.membership(name());
    if (membership == nullptr) return;
    repeats_.tell(membership->repeats(), oracles_);
    for (const client::ShareState& share : membership->shares()) {
      oracles_.group_kept(plan_.readers, member_, share.partition, share.epoch, share.kept);
      if (!share.caught_up) memory_.unsettled.push_back(share);
    }
    // It is busy with a share that the application does not have, or no longer.
    if (memory_.unsettled.empty() && !membership->caught_up()) memory_.unsettled = membership->shares();
  }

 private:
  struct Share {
    Epoch epoch;
    TxnId done;
    TxnId handed;
    bool stopped = false;
    std::uint32_t failures = 0;  // of the transaction that comes next
    TxnId seen{};                // the feed's oracle knows what is below
  };

  io::Instant now() const { return clock_.now().monotonic; }

  const char* name() const { return kReaderGroups[plan_.readers]; }

  void join_or_stay_away() {
    shares_.clear();
    if (plan_.visits == 0) return join();
    comes_at_ = memory_.visits < plan_.visits ? now() + choices_.pause(plan_.absence_mean) : io::kNever;
  }
  void visit() {
    ++memory_.visits;
    comes_at_.reset();
    if (plan_.visits > 0)
      goes_at_ = now() + choices_.pause(plan_.patience / 3);  // by then the others have heard of it
    join();
  }

  void join() {
    repeats_ = {};
    is_refused_ = false;
    by_hand_ = choices_.one_in(2);
    fails_ = choices_.one_in(4);
    slow_ = by_hand_ && plan_.moves_max > 0 && choices_.one_in(2);
    client::JoinOptions options;
    options.name = name();
    options.apply = [this](GroupId group, const log::Transaction& transaction) {
      return apply(group, transaction);
    };
    if (plan_.attempts_max) {
      options.apply_attempts_max = *plan_.attempts_max;
    } else {
      options.dead_letter = [this](const client::Poison& poison) { return judge(poison); };
    }
    options.retry_min = io::milliseconds(2);
    options.retry_max = io::milliseconds(50);
    options.done_by_hand = by_hand_;
    options.on_share = [this](const client::ShareChange& change) {
      on_share(change);
      linger();
    };
    options.on_stopped = [this](GroupId group, const client::ViewState&) {
      oracles_.mark("group_reader.share_stopped");
      if (shares_.at(group).failures < plan_.attempts_max)
        oracles_.complain("view-poison", "a share stops before its last attempt");
      if (plan_.habits->reenters()) return let_go_on(group);
      shares_.at(group).stopped = true;
    };
    options.on_failed = [this](const std::string& why) {
      oracles_.gave_up(plan_.self, "group-refused", why);
      if (std::exchange(is_refused_, true) || !shares_.empty())
        oracles_.complain("group-order",
                          "a member is told twice that it has failed, or before it has lost its shares");
    };
    options.patience = plan_.patience;
    options.report_delay = plan_.report_delay;
    options.bytes_total = 4096;
    if (!client_.join(options)) oracles_.complain("group-refused", "a member that has left may not join");
    member_ = client_.membership(name())->self();
  }

  void on_share(const client::ShareChange& change) {
    if (!change.gained) {
      shares_.erase(change.group);
      oracles_.mark("group_reader.share_lost");
      return;
    }
    if (is_refused_) oracles_.complain("group-order", "a member that has failed gains a share");
    const MemberId self = client_.membership(name())->self();
    if (std::exchange(member_, self) != self) oracles_.mark("group_reader.retired");
    shares_[change.group] = {change.epoch, change.next, change.next};
    oracles_.mark(change.epoch.value > 1 ? "group_reader.share_taken_over" : "group_reader.share_gained");
    oracles_.group_gained(plan_.readers, member_, change.group, change.epoch, change.next);
    oracles_.feed_opened(change.group, reader_, change.next);
  }

  std::expected<void, std::string> apply(GroupId group, const log::Transaction& transaction) {
    if (leaving_) oracles_.complain("group-order", "a transaction was handed to a member that leaves");
    if (now() >= answered_at_ + plan_.patience)
      oracles_.complain("group-lease", "a transaction was handed to a member whose patience is over");
    linger();
    Share& share = shares_.at(group);
    if (share.failures == plan_.attempts_max)
      oracles_.complain("view-poison", "a transaction is tried more often than it may be");
    if (transaction.id >= std::exchange(share.seen, transaction.id + 1))
      oracles_.fed(group, reader_, transaction);
    // Without a hook only failures in a row stop a share.
    if (fails_ && choices_.one_in(plan_.attempts_max && share.failures > 0 ? 2 : 16)) {
      ++share.failures;
      return std::unexpected(std::string("not now"));
    }
    pass(group, transaction.id);
    if (by_hand_ && plan_.habits->reenters()) report_done(group, share, transaction.id + 1);
    return {};
  }
  // Within a callback.
  void linger() {
    plan_.habits->work(now());
    if (memory_.moves >= plan_.moves_max || !plan_.habits->reenters() || !choices_.one_in(8)) return;
    ++memory_.moves;
    leave();
  }
  client::Verdict judge(const client::Poison& poison) {
    const std::uint64_t verdict = choices_.below(4);
    if (verdict > 1) return client::Verdict::retry;
    if (verdict == 1) return client::Verdict::stop;
    pass(poison.partition, poison.transaction.id);
    return client::Verdict::skip;
  }
  void pass(GroupId group, TxnId id) {
    Share& share = shares_.at(group);
    oracles_.group_handed(plan_.readers, member_, group, share.epoch, id);
    move_behind(group, share, id);
  }
  void move_behind(GroupId group, Share& share, TxnId id) {
    share.handed = id + 1;
    share.failures = 0;
    if (!by_hand_) be_done(group, share, share.handed);
  }
  // Before the client reports it.
  void be_done(GroupId group, Share& share, TxnId next) {
    share.done = next;
    oracles_.group_done(plan_.readers, member_, group, share.epoch, next);
  }
  void report_done(GroupId group, Share& share, TxnId next) {
    be_done(group, share, next);
    client_.done(name(), group, share.epoch, next);
  }

  // Works on what it was handed, one piece at a time.
  void act() {
    if (comes_at_ > now()) {
      alarm_ = *comes_at_;
      return;
    }
    if (comes_at_) visit();
    check_leaving();
    const bool busy = busy_until_ > now();
    if (slow_ && !busy) busy_until_ = now() + choices_.pause(plan_.patience / 2);
    for (auto& [group, share] : shares_) {
      if (std::exchange(share.stopped, false)) let_go_on(group);
      if (busy || share.done == share.handed) continue;
      const std::uint64_t left = share.handed - share.done;
      const std::uint64_t piece = choices_.one_in(3) ? 1 + choices_.below(left) : left;
      report_done(group, share, share.done + piece);
    }
    io::Duration pause = choices_.pause(kWorkMean);
    if (goes_at_ <= now()) {
      leave();
    } else if (memory_.moves < plan_.moves_max && choices_.one_in(40)) {
      ++memory_.moves;
      if (choices_.below(2) == 0) {
        leave();
      } else {
        pause = plan_.patience * 2;  // slower than anybody waits
      }
    }
    alarm_ = now() + pause;
  }
  // A transaction that it stopped at. What it skips has been handed over, as far as the group is concerned.
  void let_go_on(GroupId group) {
    const bool skips = plan_.attempts_max && choices_.one_in(2);
    if (!client_.resume(name(), group, skips ? client::Verdict::skip : client::Verdict::retry)) return;
    oracles_.mark(skips ? "group_reader.skipped_by_hand" : "group_reader.share_resumed");
    Share& share = shares_.at(group);
    share.failures = 0;
    if (!skips) return;
    oracles_.group_skipped(plan_.readers, member_, group, share.epoch, share.seen - 1);
    move_behind(group, share, share.seen - 1);
  }
  void leave() {
    if (std::exchange(leaving_, true)) return;
    const io::Duration timeout = plan_.patience * 2;
    left_by_ = now() + timeout;
    if (plan_.closes && memory_.visits == plan_.visits)
      return client_.close(timeout, [this] { has_left("group_reader.closed"); });
    (void)client_.leave(name(), timeout, [this](bool known) {
      has_left(known ? "group_reader.left" : "group_reader.left_without_a_word");
    });
  }
  void check_leaving() {
    if (leaving_ && now() > std::max(left_by_, plan_.woke_at()) + kSlack)
      oracles_.complain("leave-deadline", "a member has not left when it had to");
  }
  void has_left(const char* mark) {
    check_leaving();
    if (client_.membership(name()) != nullptr)
      oracles_.complain("group-order", "a member is told that it has left, and is still one");
    oracles_.mark(mark);
    leaving_ = false;
    join_or_stay_away();
  }

  io::Clock& clock_;
  client::Client& client_;
  Oracles& oracles_;
  ClientChoices& choices_;
  MemberPlan plan_;
  MemberMemory::Part& memory_;
  NodeId reader_;
  io::Instant alarm_ = io::kNever;
  MemberId member_;
  std::map<GroupId, Share> shares_;
  bool by_hand_ = false;
  bool fails_ = false;
  bool slow_ = false;  // its work outlasts reports: a share stays revoked for a while
  io::Instant busy_until_{INT64_MIN};
  io::Instant answered_at_;  // a report, the last time
  bool leaving_ = false;
  io::Instant left_by_;  // if it is
  bool is_refused_ = false;
  std::optional<io::Instant> comes_at_;  // of a guest that is away, or a latecomer
  io::Instant goes_at_ = io::kNever;
  RepeatMarks repeats_;
};

// ---- its client ---------------------------------------------------------------------------------------------------

class MemberProgram final : public io::Host {
 public:
  MemberProgram(io::Ports& ports, const MemberPlan& plan, MemberMemory& memory, Oracles& oracles,
                sim::Decisions& decisions)
      : clock_(ports.clock),
        ports_{clock_, ports.network, ports.disk, ports.service, ports.remote},
        plan_(plan),
        oracles_(oracles),
        choices_(decisions, kMemberDraw, plan.self, memory.draws),
        client_(ports_, *plan.call_codec, draw_options()) {
    const SharedClient shared{clock_, client_, oracles, choices_};
    members_.emplace_back(shared, plan, memory.parts.at(plan.readers), plan.self);
    if (plan.view == nullptr) return;
    MemberPlan first = plan;
    first.readers = 0;
    first.absence_mean = {};
    members_.emplace_back(shared, first, memory.parts.front(), plan.self + kOtherReader);
  }

  void on_start() override {
    for (Member& member : members_) member.start();
    if (plan_.view != nullptr) mount();
    client_.on_start();
    set_alarm();
  }
  void on_wake() override {
    if (clock_.program_alarm() <= clock_.now().monotonic) {
      for (Member& member : members_) member.wake();
      set_alarm();
    }
    client_.on_wake();
    look();
  }
  void on_reply(io::CallId call, io::Parcel body) override {
    if (body.is<ClientReply>() && std::holds_alternative<ReaderGroupResult>(body.get<ClientReply>())) {
      for (Member& member : members_) member.report_is_answered();
    }
    client_.on_reply(call, std::move(body));
    look();
  }
  void on_call_failed(io::CallId call) override {
    client_.on_call_failed(call);
    look();
  }

 private:
  // Above every client's number.
  static constexpr std::uint64_t kOtherReader = 1000;

  client::ClientOptions draw_options() {
    client::ClientOptions options = plan_.client;
    options.nodes = plan_.nodes;
    options.entropy.high = choices_.bits();
    options.entropy.low = choices_.bits();
    options.apply_max = static_cast<std::uint32_t>(1 + choices_.below(plan_.habits->is_slow() ? 256 : 8));
    return options;
  }

  void set_alarm() {
    clock_.wake_program_at(std::ranges::min_element(members_, {}, &Member::alarm)->alarm());
  }
  void look() {
    for (Member& member : members_) member.look();
  }

  // Where history is dropped, it goes on with what is kept.
  void mount() {
    const NodeId reader = plan_.self + 2 * kOtherReader;
    client::MountOptions options;
    options.from = plan_.view->position;
    options.apply = [this, reader](GroupId group, const log::Transaction& transaction) {
      plan_.habits->work(clock_.now().monotonic);
      oracles_.fed(group, reader, transaction);
      plan_.view->position = transaction.id + 1;
      return std::expected<void, std::string>();
    };
    options.on_stopped = [this, reader](GroupId group, const client::ViewState& view) {
      if (!view.history_begins) return oracles_.complain("feed", view.why);
      oracles_.truncated(group, reader, view.next, 0, *view.history_begins);
      plan_.view->position = *view.history_begins;
      client_.unmount(group, [this] { mount(); });
    };
    oracles_.feed_opened(plan_.view->group, reader, options.from);
    oracles_.mark("group_reader.beside_a_view");
    REEL_CHECK(client_.mount(plan_.view->group, std::move(options)));
  }

  SharedClock clock_;
  io::Ports ports_;
  MemberPlan plan_;
  Oracles& oracles_;
  ClientChoices choices_;
  std::deque<Member> members_;
  client::Client client_;  // last: its callbacks use all of the above
};

// ---- the operator -------------------------------------------------------------------------------------------------

class Operator {
 public:
  Operator(const OperatorPlan& plan, OperatorMemory& memory, Oracles& oracles, sim::Decisions& decisions)
      : plan_(plan),
        memory_(memory),
        oracles_(oracles),
        choices_(decisions, kOperatorDraw, plan.self, memory.draws),
        content_(plan.seed, plan.self, 64),
        caller_(plan.nodes, plan.self, *plan.call_codec, plan.seed) {
    ++memory_.lives;
    memory_.partitions = std::max(memory_.partitions, plan.partitions_from);
  }

  void run(sim::FiberHost& host) {
    while (true) {
      write(host);
      if (plan_.limits_history) limit_history(host);
      if (memory_.partitions >= plan_.partitions_total) break;
      think(host);
      create(host);
    }
    for (std::uint32_t looks = 0; plan_.limits_history && looks < kLooksBack; ++looks) {
      think(host);
      limit_history(host);
    }
  }

 private:
  static constexpr io::Duration kTimeout = io::milliseconds(400);
  static constexpr std::uint32_t kLooksBack = 12;

  void think(sim::FiberHost& host) { host.sleep(choices_.pause(plan_.think_mean)); }

  void limit_history(sim::FiberHost& host) {
    if (oracles_.reader_group().done_with(GroupId(1)) == TxnId()) return;  // there may be no reader group yet
    RetentionCall call;
    call.limits.emplace().bytes_max = std::uint64_t{1} << choices_.below(16);
    if (choices_.below(2) == 0) call.limits->age_max = io::milliseconds(100);
    call.limits->once_read = choices_.below(2) == 0;
    if (choices_.below(3) == 0) {
      call.group = GroupId(1 + static_cast<std::uint32_t>(choices_.below(memory_.partitions)));
      call.limits->before = TxnId(1 + choices_.below(200));
    }
    const auto limited = caller_.insist<RetentionResult>(host, call, kTimeout);
    if (!limited) return oracles_.complain("client-refused", "limiting history: " + limited.error().text);
    look_back(host, GroupId(1 + static_cast<std::uint32_t>(choices_.below(memory_.partitions))));
  }

  std::expected<FeedResult, CallError> read(sim::FiberHost& host, GroupId group, TxnId from) {
    const io::Instant until = host.now().monotonic + kTimeout * 8;
    return caller_.insist<FeedResult>(host, FeedCall{group, from, 4096, {}}, kTimeout, until);
  }

  void look_back(sim::FiberHost& host, GroupId group) {
    const auto all = read(host, group, TxnId());
    if (all || all.error().code != ErrorCode::truncated) return;
    oracles_.mark("operator.history_is_dropped");
    const TxnId begins(all.error().limit);
    const std::string where = "history begins with transaction " + std::to_string(begins.value);
    for (std::size_t readers = 0; readers < kReaderGroups.size(); ++readers) {
      const model::ReaderGroupOracle& oracle = oracles_.reader_group(readers);
      if (!oracle.is_removed() && begins > oracle.done_with(group))
        return oracles_.complain("retention", where + ", and a reader group has not come so far");
    }
    const auto rest = read(host, group, begins);
    if (!rest && rest.error().code == ErrorCode::truncated && rest.error().limit <= begins.value) {
      return oracles_.complain("retention", where + ", it was said, and then that was refused");
    }
    if (!rest || rest->entries.empty()) return;
    std::optional<TxnId> first;
    log::for_each_transaction(rest->entries.front().span(), begins, [&](const log::Transaction& transaction) {
      first = transaction.id;
      return false;
    });
    if (first != begins) oracles_.complain("retention", where + ", it was said, and then came another one");
  }

  void create(sim::FiberHost& host) {
    const std::uint32_t more = 1 + static_cast<std::uint32_t>(choices_.below(2));
    const std::uint32_t total = std::min(memory_.partitions + more, plan_.partitions_total);
    const auto created = caller_.insist<PartitionsResult>(host, CreatePartitionsCall{total}, kTimeout);
    if (!created) return oracles_.complain("client-refused", "creating partitions: " + created.error().text);
    if (created->total < total || created->total > plan_.partitions_total) {
      return oracles_.complain("partitions", "there are " + std::to_string(created->total) +
                                                 " partitions after asking for " + std::to_string(total));
    }
    memory_.partitions = created->total;
    oracles_.mark("operator.partition_created");
  }

  // Fills the partitions that it created; at once, and wherever it asks they may not have been heard of.
  void write(sim::FiberHost& host) {
    for (std::uint32_t id = plan_.partitions_from + 1; id <= memory_.partitions; ++id) {
      const GroupId group(id);
      OperatorMemory::Stream& stream = memory_.streams[group];
      if (stream.session == SessionId()) {
        stream.session = {choices_.bits(), choices_.bits()};
        oracles_.session_opened(group, stream.session, true);
      }
      while (stream.answered < plan_.transactions) append(host, group, stream);
    }
  }

  void append(sim::FiberHost& host, GroupId group, OperatorMemory::Stream& stream) {
    AppendCall call;
    call.group = group;
    call.session = stream.session;
    call.first = Sequence(stream.answered + 1);
    call.ordered = true;
    const std::uint64_t left = plan_.transactions - stream.answered;
    call.count = static_cast<std::uint32_t>(1 + choices_.below(std::min<std::uint64_t>(left, 8)));
    std::vector<std::byte> block;
    for (std::uint32_t i = 0; i < call.count; ++i) {
      const Sequence sequence((std::uint64_t{group.value} << 32) + (call.first + i).value);
      const std::vector<std::byte> data = content_.of(sequence);
      log::TransactionInput input;
      input.header = content_.header_of(sequence);
      input.data = data;
      oracles_.submitted(group, stream.session, call.first + i, input);
      log::append_record(block, input);
    }
    call.block = Bytes::copy_of(block);
    stream.submitted = std::max(stream.submitted, stream.answered + call.count);
    const auto result = caller_.insist<AppendResult>(host, call, kTimeout);
    if (!result) return oracles_.complain("client-refused", "an append: " + result.error().text);
    for (const CommittedRun& run : result->runs) oracles_.acknowledged(group, stream.session, run);
    stream.answered += call.count;
  }

  OperatorPlan plan_;
  OperatorMemory& memory_;
  Oracles& oracles_;
  ClientChoices choices_;
  Content content_;
  InsistentCaller caller_;
};

}  // namespace

std::unique_ptr<io::Host> make_group_member(io::Ports& ports, const MemberPlan& plan, MemberMemory& memory,
                                            Oracles& oracles, sim::Decisions& decisions) {
  return std::make_unique<MemberProgram>(ports, plan, memory, oracles, decisions);
}

std::unique_ptr<io::Host> make_operator(io::Ports& ports, const OperatorPlan& plan, OperatorMemory& memory,
                                        Oracles& oracles, sim::Decisions& decisions) {
  return std::make_unique<sim::FiberHost>(ports, [plan, &memory, &oracles, &decisions](sim::FiberHost& host) {
    Operator(plan, memory, oracles, decisions).run(host);
  });
}

}  // namespace reel::harness
