#include "harness/simulation/workloads/view_client.h"

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>

#include "harness/simulation/workloads/client_choices.h"
#include "harness/simulation/workloads/patience.h"
#include "harness/simulation/workloads/shared_clock.h"
#include "harness/simulation/workloads/submit_watch.h"
#include "io/ports/endian.h"
#include "io/wire/codec.h"

namespace reel::harness {
namespace {

using client::Application;
using client::Verdict;
using Kind = client::SubmitOutcome::Kind;

enum : std::uint32_t { kViewDraw = 40 };
constexpr io::Duration kQuestionPatience = io::seconds(5);
constexpr std::uint32_t kKeys = 6;

// Of each partition in turn. The second half finds the client without what the first has taught it of the partition.
enum class CanaryStep { high_water, commit, remount, lookup };
constexpr std::array kCanarySteps{CanaryStep::high_water, CanaryStep::commit,  CanaryStep::remount,
                                  CanaryStep::lookup,     CanaryStep::remount, CanaryStep::commit};
constexpr io::Duration kCanaryPatience = client::Question::kCallTimeout / 2;

// What a transaction does to those who apply it.
enum class Sort : std::uint64_t {
  good,
  recovers,  // fails twice
  throws,    // once
  skipped,   // fails always; the dead-letter hook skips it
  stops,     // fails always; the view stands still until it is told to skip it
};
constexpr std::uint64_t kSorts = 5;

struct ViewContent {
  std::uint64_t client = 0;
  std::uint64_t life = 0;
  std::uint64_t number = 0;
  Sort sort{};
};
constexpr std::size_t kContentBytes = 32;

std::vector<std::byte> encode(const ViewContent& content) {
  std::vector<std::byte> data(kContentBytes);
  io::store(data.data(), content.client);
  io::store(data.data() + 8, content.life);
  io::store(data.data() + 16, content.number);
  io::store(data.data() + 24, static_cast<std::uint64_t>(content.sort));
  return data;
}

std::optional<ViewContent> parse(std::span<const std::byte> data) {
  if (data.size() != kContentBytes) return std::nullopt;
  const auto sort = io::load<std::uint64_t>(data.data() + 24);
  if (sort >= kSorts) return std::nullopt;
  return ViewContent{io::load<std::uint64_t>(data.data()), io::load<std::uint64_t>(data.data() + 8),
                     io::load<std::uint64_t>(data.data() + 16), static_cast<Sort>(sort)};
}

log::LockKey key_of(std::uint64_t key) { return log::lock_key("view key " + std::to_string(key), 1); }

bool had_no_room(const auto& answer) { return !answer && answer.error().code == ErrorCode::overloaded; }

class ViewProgram final : public io::Host {
 public:
  ViewProgram(io::Ports& ports, const ViewPlan& plan, ViewMemory& memory, ViewTruth& truth, Oracles& oracles,
              sim::Decisions& decisions)
      : clock_(ports.clock),
        ports_{clock_, ports.network, ports.disk, ports.service, ports.remote},
        plan_(plan),
        memory_(memory),
        truth_(truth),
        oracles_(oracles),
        choices_(decisions, kViewDraw, plan.self, memory.draws) {
    ++memory_.lives;
    memory_.operations.give_up_open();
    if (!plan.durable) memory_.applied.clear();
    plan_.client = draw_options();
    client_.emplace(ports_, *plan.call_codec, plan_.client);
  }

  void on_start() override {
    for (std::uint32_t group = 1; group <= plan_.partitions; ++group) mount(GroupId(group));
    client_->on_start();
    clock_.wake_program_at(now());
  }
  void on_wake() override {
    if (clock_.program_alarm() <= now()) act();
    client_->on_wake();
  }
  void on_reply(io::CallId call, io::Parcel body) override;
  void on_call_failed(io::CallId call) override { client_->on_call_failed(call); }

 private:
  struct View {
    TxnId next;
    TxnId told;                          // the log's oracle has seen what is below
    std::uint32_t failures = 0;          // of `next`
    std::map<std::uint64_t, TxnId> own;  // of this life: by number
    std::map<TxnId, std::uint64_t> digests;
    std::set<TxnId> skips;
    bool unmounting = false;
    std::optional<TxnId> goes_on_at;  // it has failed: history is dropped, or its token revoked
  };
  struct Order {
    GroupId group;
    Sort sort{};
    std::uint64_t key = 0;
    bool reads = false;
    bool is_canary = false;
    std::optional<model::LockRequest> last;  // what the last attempt asked for
    std::optional<client::SubmitOutcome> committed;
    std::optional<SubmitWatch> watch;  // once it is submitted
  };
  enum class Request : std::uint8_t { question, flush, close };
  struct Asked {
    Request request{};
    io::Instant ends_by;
    bool is_too_many = false;
  };
  struct Ended {
    GroupId group;
    client::SubmitOutcome outcome;
  };

  io::Instant now() const { return ports_.clock.now().monotonic; }
  GroupId any_partition() {
    return GroupId(1 + static_cast<std::uint32_t>(choices_.below(plan_.partitions)));
  }
  void complain(const char* oracle, const std::string& text) { oracles_.complain(oracle, text); }

  client::ClientOptions draw_options();
  void mount(GroupId group);
  // ---- the view
  std::expected<void, std::string> apply(GroupId group, const log::Transaction& transaction);
  Verdict judge(const client::Poison& poison);
  void on_stopped(GroupId group, const client::ViewState& state);
  void see(GroupId group, const log::Transaction& transaction);
  void pass(GroupId group, const log::Transaction& transaction);
  void stop_at(GroupId group, const log::Transaction& transaction);
  // ---- what it does
  void act();
  void linger();
  void submit();
  bool submit(Order order, client::Submission submission);
  std::optional<client::Prepared> execute(Order& order, std::uint64_t number, const client::View& view);
  void cancel_one();
  void flush();
  void ask();
  void look_up(GroupId group);
  // Whether a lookup was refused for that, which is judged.
  bool is_dropped(GroupId group, TxnId id, const CallError& error);
  void query(GroupId group);
  void resolve_one();
  void remount(GroupId group);
  void let_stopped_views_go_on();
  void close();
  // ---- canary requests
  void send_canary();
  void commit_canary(GroupId group);
  void await_in_view(GroupId group, TxnId id);
  void end_canary(bool has_succeeded);
  // ---- what it is told
  void on_committed(std::uint64_t number, const client::SubmitOutcome& outcome);
  void on_applied(std::uint64_t number, const client::SubmitOutcome& outcome, Application how);
  void on_failed(std::uint64_t number, const client::SubmitOutcome& outcome);
  void check_refusal(const Order& order, const Refusal& refusal);
  void check_questions();
  void end(std::uint64_t number, const client::SubmitOutcome& outcome);
  void check_resolved(const Ended& ended, const ResolveResult& result);
  // Registers a question, and returns what must be called at its end: with whether it was refused for lack of room.
  std::function<void(bool)> question(Request request = Request::question,
                                     io::Duration patience = kQuestionPatience);
  std::uint64_t begin_question(Request request, io::Duration patience);
  void end_question(std::uint64_t number, bool is_refused = false);
  std::uint32_t open(Request request) const;
  void check_room();

  SharedClock clock_;
  io::Ports ports_;
  ViewPlan plan_;
  ViewMemory& memory_;
  ViewTruth& truth_;
  Oracles& oracles_;
  ClientChoices choices_;
  std::map<GroupId, View> views_;
  std::map<std::uint64_t, Order> orders_;  // that have not ended, by number
  std::map<std::uint64_t, client::SubmissionId> submissions_;
  std::vector<Ended> ended_;  // the newest few
  std::uint64_t numbers_ = 0;
  std::map<std::uint64_t, Asked> questions_;  // that have not ended, by number
  std::uint64_t asked_ = 0;
  std::size_t canaries_ = 0;  // that have succeeded
  bool awaits_canary_ = false;
  bool closing_ = false;
  std::optional<client::Client> client_;  // last: its callbacks use all of the above
};

client::ClientOptions ViewProgram::draw_options() {
  client::ClientOptions options = plan_.client;
  options.nodes = plan_.nodes;
  options.entropy.high = choices_.bits();
  options.entropy.low = choices_.bits();
  options.partition_of = [partitions = plan_.partitions](std::string_view key) {
    return GroupId(1 + static_cast<std::uint32_t>(io::digest64(std::as_bytes(std::span(key))) % partitions));
  };
  options.submit_timeout = kPatience;
  options.prefetch_bytes = std::uint64_t{64} << choices_.below(12);
  options.apply_max = 1 + static_cast<std::uint32_t>(choices_.below(32));
  options.submitter.grace = kGrace;
  options.submitter.attempts_max = 2 + static_cast<std::uint32_t>(choices_.below(8));
  options.submitter.call_transactions_max = 1 + static_cast<std::uint32_t>(choices_.below(8));
  options.submitter.calls_in_flight_max = 1 + static_cast<std::uint32_t>(choices_.below(4));
  options.reader.bytes_max = 256u << choices_.below(8);
  return options;
}

void ViewProgram::mount(GroupId group) {
  View& view = views_[group];
  if (view.goes_on_at) memory_.applied[group] = *std::exchange(view.goes_on_at, std::nullopt);
  const TxnId from = memory_.applied[group];
  view.next = view.told = from;
  view.failures = 0;
  view.unmounting = false;
  oracles_.feed_opened(group, plan_.self, from);
  client::MountOptions options;
  options.from = from;
  options.retry_min = io::milliseconds(2);
  options.retry_max = io::milliseconds(100);
  options.apply = [this](GroupId of, const log::Transaction& transaction) {
    auto applied = apply(of, transaction);
    linger();
    return applied;
  };
  if (plan_.attempts_max) {
    options.apply_attempts_max = *plan_.attempts_max;
  } else {
    options.dead_letter = [this](const client::Poison& poison) {
      const Verdict verdict = judge(poison);
      linger();
      return verdict;
    };
  }
  options.on_stopped = [this](GroupId of, const client::ViewState& state) {
    on_stopped(of, state);
    linger();
  };
  if (!client_->mount(group, std::move(options))) complain("view-order", "a partition cannot be mounted");
}

// ---- answers, garbled ---------------------------------------------------------------------------------------------

void ViewProgram::on_reply(io::CallId call, io::Parcel body) {
  if (plan_.troubled && !plan_.canary->is_due() && choices_.one_in(32)) {
    oracles_.mark("client.garbled");
    switch (choices_.below(5)) {
      case 0: client_->on_reply(call, body); break;  // and once more below
      case 1: client_->on_reply(call, io::parcel_of(Bytes::copy_of("garbage"))); break;
      case 2: client_->on_reply(call, wire::parcel(ClientReply(AppendResult{}))); break;
      case 3: client_->on_reply(call, wire::parcel(ClientReply(StatusResult{}))); break;
      default: client_->on_reply(io::CallId(call.value + 1'000'000), body); break;
    }
  }
  client_->on_reply(call, std::move(body));
}

// ---- the view -----------------------------------------------------------------------------------------------------

// Once for each life's look at a transaction, however often it is applied.
void ViewProgram::see(GroupId group, const log::Transaction& transaction) {
  View& view = views_[group];
  if (transaction.id < view.told) return;
  view.told = transaction.id + 1;
  oracles_.fed(group, plan_.self, transaction);
}

void ViewProgram::pass(GroupId group, const log::Transaction& transaction) {
  View& view = views_[group];
  view.digests[transaction.id] = io::digest64(transaction.record.data);
  const auto content = parse(transaction.record.data);
  if (content && content->client == plan_.self.value && content->life == memory_.lives) {
    view.own[content->number] = transaction.id;
  }
  if (content && content->client == plan_.self.value && content->life < memory_.lives)
    oracles_.mark("client.met_its_former_life");
  see(group, transaction);
  view.failures = 0;
  view.next = transaction.id + 1;
  memory_.applied[group] = view.next;
}

std::expected<void, std::string> ViewProgram::apply(GroupId group, const log::Transaction& transaction) {
  View& view = views_[group];
  if (view.unmounting) complain("view-order", "an unmounted view is applied to");
  if (view.goes_on_at) complain("view-order", "a view that has failed is applied to");
  if (transaction.id != view.next) {
    const bool past = view.failures > 0 && transaction.id > view.next;
    complain(past ? "view-poison" : "view-order", "transaction " + std::to_string(transaction.id.value) +
                                                      " is applied where " + std::to_string(view.next.value) +
                                                      (past ? " failed and was not skipped" : " comes next"));
  }
  const auto content = parse(transaction.record.data);
  const Sort sort = content ? content->sort : Sort::good;
  const std::uint32_t before = view.failures;
  const bool fails = sort == Sort::skipped || sort == Sort::stops || (sort == Sort::recovers && before < 2) ||
                     (sort == Sort::throws && before < 1);
  if (!fails) {
    pass(group, transaction);
    return {};
  }
  if (before == plan_.attempts_max)
    complain("view-poison", "a transaction is tried more often than it may be");
  if (++view.failures == plan_.attempts_max) stop_at(group, transaction);
  oracles_.mark("client.poison");
  if (sort == Sort::throws) throw std::runtime_error("poison");
  return std::unexpected(std::string("poison"));
}

Verdict ViewProgram::judge(const client::Poison& poison) {
  View& view = views_[poison.partition];
  if (poison.transaction.id != view.next || poison.failures != view.failures || poison.why != "poison") {
    complain("view-poison", "failure " + std::to_string(poison.failures) + " of transaction " +
                                std::to_string(poison.transaction.id.value) + " is told where failure " +
                                std::to_string(view.failures) + " of transaction " +
                                std::to_string(view.next.value) + " happened");
  }
  const auto content = parse(poison.transaction.record.data);
  if (!content || (content->sort != Sort::skipped && content->sort != Sort::stops)) return Verdict::retry;
  if (poison.failures < 2) return Verdict::retry;
  if (content->sort == Sort::skipped) {
    view.skips.insert(poison.transaction.id);
    pass(poison.partition, poison.transaction);
    return Verdict::skip;
  }
  stop_at(poison.partition, poison.transaction);
  return Verdict::stop;
}

// From here on it is known; it is passed when the program says so.
void ViewProgram::stop_at(GroupId group, const log::Transaction& transaction) {
  View& view = views_[group];
  see(group, transaction);
  view.digests[transaction.id] = io::digest64(transaction.record.data);
  const auto content = parse(transaction.record.data);
  if (content->client == plan_.self.value && content->life == memory_.lives)
    view.own[content->number] = transaction.id;
}

void ViewProgram::on_stopped(GroupId group, const client::ViewState& state) {
  View& view = views_[group];
  if (state.next != view.next) complain("view-poison", "a view stopped elsewhere than at its poison");
  if (state.status != client::ViewState::Status::failed) {
    if (view.failures < plan_.attempts_max) complain("view-poison", "a view stops before its last attempt");
    return oracles_.mark(plan_.attempts_max ? "client.view_out_of_attempts" : "client.view_stopped");
  }
  if (view.goes_on_at) complain("view-order", "a view is told twice that it has failed");
  if (!state.history_begins) {
    oracles_.gave_up(plan_.self, "feed", state.why);
    view.goes_on_at = view.next;
    return;
  }
  oracles_.mark("client.view_is_overtaken");
  oracles_.truncated(group, plan_.self, state.next, 0, *state.history_begins);
  view.goes_on_at = state.history_begins;
  if (plan_.canary->is_due()) remount(group);
}

void ViewProgram::let_stopped_views_go_on() {
  for (auto& [group, view] : views_) {
    if (view.goes_on_at && !closing_ && choices_.one_in(3)) remount(group);
    const auto state = client_->view(group);
    if (!state || view.unmounting || state->status != client::ViewState::Status::stopped ||
        !choices_.one_in(3))
      continue;
    const bool again = choices_.one_in(3);
    if (again) {
      view.failures = 0;
    } else {
      view.skips.insert(view.next);
      ++view.next;
      view.failures = 0;
      memory_.applied[group] = view.next;
    }
    if (!client_->resume(group, again ? Verdict::retry : Verdict::skip)) {
      complain("view-poison", "a stopped view does not go on");
    }
  }
}

// ---- what it does -------------------------------------------------------------------------------------------------

void ViewProgram::act() {
  const bool more = memory_.operations.begun < plan_.operations;
  while (!closing_ && memory_.operations.begun < plan_.operations && orders_.size() < plan_.outstanding) {
    submit();
    if (choices_.below(3) == 0) break;
  }
  if (plan_.canary->is_due()) {
    send_canary();
  } else {
    if (plan_.troubled && choices_.one_in(12)) cancel_one();
    if (!closing_ && choices_.one_in(6)) flush();
    if (!closing_ && choices_.one_in(3)) ask();
  }
  if (!closing_ && more && choices_.one_in(24)) remount(any_partition());
  let_stopped_views_go_on();
  check_questions();
  check_room();
  if (!more && orders_.empty() && !closing_ && memory_.lives % 2 == 0) close();
  client_->pump();
  const io::Duration pause = choices_.pause(plan_.think_mean);
  clock_.wake_program_at(memory_.closed ? io::kNever : now() + pause);
}

// Within a callback that may call anything.
void ViewProgram::linger() {
  plan_.habits->work(now());
  if (closing_ || memory_.operations.begun >= plan_.operations || !plan_.habits->reenters()) return;
  oracles_.mark("client.reentered");
  switch (choices_.below(8)) {
    case 1: cancel_one(); break;
    case 2: flush(); break;
    case 3: ask(); break;
    case 4: remount(any_partition()); break;
    case 5: let_stopped_views_go_on(); break;
    default: submit(); break;
  }
  client_->pump();
}

void ViewProgram::submit() {
  Order order;
  order.key = choices_.below(kKeys);
  order.reads = choices_.one_in(3);
  order.sort = plan_.troubled && choices_.one_in(8) ? static_cast<Sort>(choices_.below(kSorts)) : Sort::good;
  const bool hurried = plan_.troubled && choices_.one_in(5);
  const io::Duration patience =
      hurried ? io::microseconds(1 + static_cast<std::int64_t>(choices_.below(60'000))) : kPatience;
  client::Submission submission;
  if (choices_.one_in(2)) {
    order.group = any_partition();
    submission.partition = order.group;
  } else {
    submission.key = "key " + std::to_string(order.key);
    order.group = GroupId(1 + static_cast<std::uint32_t>(
                                  io::digest64(std::as_bytes(std::span(submission.key))) % plan_.partitions));
  }
  submission.timeout = patience;
  submission.attempts_max = choices_.one_in(3) ? 1 + static_cast<std::uint32_t>(choices_.below(3)) : 0;
  submit(std::move(order), std::move(submission));
}

// False: it was not taken.
bool ViewProgram::submit(Order order, client::Submission submission) {
  const std::uint64_t number = ++numbers_;
  order.watch.emplace(oracles_, plan_.client.submitter, now() + submission.timeout, submission.attempts_max);
  submission.execute = [this, number](const client::View& view) {
    return execute(orders_.at(number), number, view);
  };
  if (choices_.one_in(3)) {
    submission.on_conflict = [this, number](const Refusal& refusal) {
      Order& refused = orders_.at(number);
      check_refusal(refused, refusal);
      const bool vetoes = choices_.one_in(4);
      if (vetoes) refused.watch->vetoed();
      return !vetoes;
    };
  }
  submission.on_committed = [this, number](const auto& outcome) {
    on_committed(number, outcome);
    linger();
  };
  submission.on_applied = [this, number](const auto& outcome, Application how) {
    on_applied(number, outcome, how);
    linger();
  };
  submission.on_failed = [this, number](const auto& outcome) {
    on_failed(number, outcome);
    linger();
  };
  const View& view = views_[order.group];
  const bool expected = !view.unmounting && !client_->refusal(order.group);
  const auto taken = client_->submit(std::move(submission));
  if (taken.has_value() != expected) complain("submit-outcome", "refusal() is not what submit() does");
  if (!taken) return false;
  ++memory_.operations.begun;
  orders_.emplace(number, std::move(order));
  submissions_.emplace(number, *taken);
  return true;
}

std::optional<client::Prepared> ViewProgram::execute(Order& order, std::uint64_t number,
                                                     const client::View& view) {
  order.watch->executed(view, views_[order.group].next, now());
  plan_.habits->work(now());
  if (view.attempt > 1 && choices_.one_in(16)) {
    order.watch->vetoed();
    return std::nullopt;
  }
  client::Prepared prepared;
  prepared.data = encode({plan_.self.value, memory_.lives, number, order.sort});
  const log::LockKey key = key_of(order.key);
  if (order.reads) {
    prepared.read_locks = {key};
    prepared.append_locks = {key_of((order.key + 1) % kKeys)};
  } else {
    prepared.write_locks = {key};
  }
  order.last = {prepared.write_locks, prepared.read_locks, prepared.append_locks, view.applied};
  return prepared;
}

void ViewProgram::cancel_one() {
  if (submissions_.empty()) return;
  const auto chosen =
      std::next(submissions_.begin(), static_cast<std::ptrdiff_t>(choices_.below(submissions_.size())));
  orders_.at(chosen->first).watch->cancelled(now());
  client_->cancel(chosen->second);
}

// All that is outstanding now must have ended when it ends well.
void ViewProgram::flush() {
  const bool applied = choices_.one_in(2);
  const io::Duration timeout = io::milliseconds(static_cast<std::int64_t>(choices_.below(4000)));
  const io::Instant due = now() + timeout;
  std::vector<std::uint64_t> before;
  for (const auto& [number, order] : orders_) {
    if (applied || !order.committed) before.push_back(number);
  }
  const auto ended = question(Request::flush, timeout);
  client_->flush(applied, timeout, [this, applied, before, due, ended](bool well) {
    ended(!well && now() < due);
    oracles_.mark(well ? "client.flushed" : "client.flush_late");
    for (const std::uint64_t number : before) {
      const auto open = orders_.find(number);
      if (well && open != orders_.end() && (applied || !open->second.committed)) {
        complain("flush", "submission " + std::to_string(number) + " was flushed, and has not ended");
      }
    }
  });
}

std::function<void(bool)> ViewProgram::question(Request request, io::Duration patience) {
  return [this, number = begin_question(request, patience)](bool is_refused) {
    end_question(number, is_refused);
    linger();
  };
}

std::uint64_t ViewProgram::begin_question(Request request, io::Duration patience) {
  questions_.emplace(++asked_,
                     Asked{request, now() + patience + kSlack, open(request) >= plan_.client.questions_max});
  return asked_;
}

void ViewProgram::end_question(std::uint64_t number, bool is_refused) {
  check_questions();  // it may have become late since the program last acted
  const auto ended = questions_.extract(number);
  if (ended.empty()) return complain("question-deadline", "a question was answered twice");
  if (!is_refused) return;
  const Asked& asked = ended.mapped();
  if (asked.is_too_many) return oracles_.mark("client.no_room_for_a_question");
  if (asked.request == Request::flush) return complain("flush", "a flush ended badly before its time");
  complain("question-room", "a question is refused that there was room for");
}

std::uint32_t ViewProgram::open(Request request) const {
  const auto is_such = [request](const auto& entry) { return entry.second.request == request; };
  return static_cast<std::uint32_t>(std::ranges::count_if(questions_, is_such));
}

// Not within a callback: there some may have ended that are yet to be told of.
void ViewProgram::check_room() {
  if (std::max(open(Request::question), open(Request::flush)) > plan_.client.questions_max)
    complain("question-room", "more questions or flushes are open than may be");
}

void ViewProgram::ask() {
  const GroupId group = any_partition();
  const std::uint64_t what = choices_.below(plan_.queries ? 5 : 3);
  if (what == 1) return look_up(group);
  if (what == 2) return resolve_one();
  if (what > 2) return query(group);
  const bool linearizable = !choices_.one_in(4);
  const TxnId least = linearizable ? std::max(truth_.acknowledged[group], views_[group].next) : TxnId();
  const auto ended = question();
  client_->high_water(group, linearizable, kQuestionPatience, [=, this](const auto& answer) {
    ended(had_no_room(answer));
    if (!answer) return;
    oracles_.mark("client.high_water");
    if (*answer < least) {
      complain("high-water", "a linearizable high-water mark is " + std::to_string(answer->value) +
                                 ", below " + std::to_string(least.value) + ", which was known before");
    }
  });
}

void ViewProgram::look_up(GroupId group) {
  const TxnId end = std::max(truth_.acknowledged[group], views_[group].next);
  const TxnId id = TxnId(choices_.below(end.value + 2));
  const auto ended = question();
  client_->lookup(group, id, kQuestionPatience, [=, this](const auto& answer) {
    ended(had_no_room(answer));
    if (!answer) {
      if (answer.error().code == ErrorCode::malformed) complain("lookup", answer.error().text);
      static_cast<void>(is_dropped(group, id, answer.error()));
      return;
    }
    oracles_.mark(*answer ? "client.lookup_found" : "client.lookup_absent");
    if (!*answer) {
      if (id < end)
        complain("lookup", "transaction " + std::to_string(id.value) + " is committed, and not found");
      return;
    }
    const auto record = log::parse_record((*answer)->record.span());
    const auto known = views_[group].digests.find(id);
    if (known == views_[group].digests.end()) return;
    if (!record || io::digest64(record->data) != known->second) {
      complain("lookup", "transaction " + std::to_string(id.value) + " is not what the view was given");
    }
  });
}

bool ViewProgram::is_dropped(GroupId group, TxnId id, const CallError& error) {
  if (error.code != ErrorCode::truncated) return false;
  oracles_.mark("client.lookup_dropped");
  oracles_.truncated(group, plan_.self, id, 0, TxnId(error.limit));
  return true;
}

void ViewProgram::query(GroupId group) {
  const QueryCall call{group, !choices_.one_in(4), Bytes::copy_of(std::to_string(asked_))};
  const TxnId before = oracles_.told(group);
  const auto ended = question();
  client_->query(group, call.question, call.linearizable, kQuestionPatience, [=, this](const auto& answer) {
    ended(had_no_room(answer));
    if (answer) {
      oracles_.mark("client.queried");
      oracles_.answered(call, before, *answer);
    } else if (answer.error().code != ErrorCode::deadline_exceeded && !had_no_room(answer)) {
      oracles_.gave_up(plan_.self, "client-refused", "a query was refused: " + answer.error().text);
    }
  });
}

void ViewProgram::resolve_one() {
  if (ended_.empty()) return;
  const Ended chosen = ended_[choices_.below(ended_.size())];
  const auto told = question();
  client_->resolve(chosen.group, chosen.outcome.session, chosen.outcome.sequence, choices_.one_in(2),
                   kQuestionPatience, [this, chosen, told](const auto& answer) {
                     told(had_no_room(answer));
                     if (answer) check_resolved(chosen, *answer);
                   });
}

void ViewProgram::check_resolved(const Ended& ended, const ResolveResult& result) {
  oracles_.mark("client.resolved");
  const client::SubmitOutcome& outcome = ended.outcome;
  if (result.outcome() == ResolveOutcome::burned) {
    oracles_.burned(ended.group, outcome.session, outcome.sequence);
  }
  const bool committed = outcome.kind == Kind::committed;
  // Undecided promises nothing: a leader that was deposed and does not know it may say so.
  if (outcome.kind == Kind::unknown || result.undecided) return;
  if (committed != result.committed.has_value() || (committed && result.committed->id != outcome.id)) {
    complain("resolve", "a request that ended as " + std::string(client::name_of(outcome.kind)) +
                            " is resolved as something else");
  }
}

void ViewProgram::remount(GroupId group) {
  View& view = views_[group];
  if (view.unmounting) return;
  view.unmounting = true;
  oracles_.mark("client.unmounted");
  for (auto& [number, order] : orders_) {
    if (order.group == group) order.watch->cancelled(now());
  }
  client_->unmount(group, [this, group] {
    for (const auto& [number, order] : orders_) {
      if (order.group == group) complain("submit-outcome", "a partition is gone before its submissions");
    }
    if (!closing_) mount(group);
    linger();
  });
}

void ViewProgram::close() {
  closing_ = true;
  // What is outstanding at its timeout is cancelled, and has its grace.
  client_->close(kQuestionPatience,
                 [this, number = begin_question(Request::close, kQuestionPatience + kGrace)] {
                   end_question(number);
                   oracles_.mark("client.closed");
                   memory_.closed = true;
                   plan_.canary->end();
                   if (!orders_.empty())
                     complain("submit-outcome", "a client is closed before its submissions have ended");
                 });
}

// ---- canary requests ----------------------------------------------------------------------------------------------

void ViewProgram::send_canary() {
  const char*& request = plan_.canary->request;
  if (closing_) request = "closing";
  if (closing_ || awaits_canary_) return;
  const GroupId group(1 + static_cast<std::uint32_t>(canaries_ / kCanarySteps.size()));
  if (group.value > plan_.partitions) return choices_.one_in(2) ? close() : plan_.canary->end();
  request = "unmounting";
  if (views_[group].unmounting) return;
  awaits_canary_ = true;
  switch (kCanarySteps[canaries_ % kCanarySteps.size()]) {
    case CanaryStep::high_water:
      request = "a question";
      return client_->high_water(group, true, kCanaryPatience,
                                 [this](const auto& answer) { end_canary(answer.has_value()); });
    case CanaryStep::commit: request = "a commit"; return commit_canary(group);
    case CanaryStep::remount: remount(group); return end_canary(true);
    case CanaryStep::lookup: {
      request = "a lookup";
      const TxnId id = truth_.acknowledged[group] - 1;
      return client_->lookup(group, id, kCanaryPatience, [this, group, id](const auto& answer) {
        end_canary(answer ? answer->has_value() : is_dropped(group, id, answer.error()));
      });
    }
  }
}

void ViewProgram::commit_canary(GroupId group) {
  Order order;
  order.group = group;
  order.key = choices_.below(kKeys);
  order.is_canary = true;
  client::Submission submission;
  submission.partition = group;
  submission.timeout = kPatience;
  if (!submit(std::move(order), std::move(submission))) end_canary(false);
}

// Only in the last step: a feed from the storm may be lost on its way to the very leader. And only what comes next: before it there may be
// poison, or history that only the silent have.
void ViewProgram::await_in_view(GroupId group, TxnId id) {
  const bool is_last = (canaries_ + 1) % kCanarySteps.size() == 0;
  if (!is_last || !plan_.is_gentle || views_[group].next != id) return;
  if (open(Request::flush) >= plan_.client.questions_max) return;
  const std::uint64_t number = begin_question(Request::flush, kCanaryPatience);
  client_->flush(true, kCanaryPatience, [this, number](bool well) {
    end_question(number);
    if (!well) complain("availability", "a view does not get what its client has committed a second ago");
  });
}

void ViewProgram::end_canary(bool has_succeeded) {
  awaits_canary_ = false;
  if (has_succeeded) ++canaries_;
}

// ---- what it is told ----------------------------------------------------------------------------------------------

void ViewProgram::check_questions() {
  for (const auto& [number, asked] : questions_) {
    // A deadline that passed while the process stood still is met with when it goes on.
    if (now() > std::max(asked.ends_by, plan_.woke_at() + kGrace + kSlack))
      complain("question-deadline", "a question ends after it had to");
  }
}

void ViewProgram::check_refusal(const Order& order, const Refusal& refusal) {
  if (!order.last) return complain("submit-outcome", "what was never executed was refused");
  if (refusal.code == RefusalCode::conflict) {
    oracles_.conflicted(order.group, *order.last, refusal.lock, refusal.id);
  } else if (refusal.code == RefusalCode::stale) {
    oracles_.stale(order.group, *order.last, refusal.id);
  }
}

void ViewProgram::on_committed(std::uint64_t number, const client::SubmitOutcome& outcome) {
  const auto found = orders_.find(number);
  if (found == orders_.end() || found->second.committed) {
    return complain("submit-outcome", "a submission ended twice");
  }
  Order& order = found->second;
  order.watch->ended(outcome, now(), plan_.woke_at());
  order.committed = outcome;
  oracles_.acknowledged(order.group, outcome.session, {outcome.sequence, 1, outcome.id, outcome.time});
  TxnId& end = truth_.acknowledged[order.group];
  end = std::max(end, outcome.id + 1);
  if (order.is_canary) await_in_view(order.group, outcome.id);
}

void ViewProgram::on_applied(std::uint64_t number, const client::SubmitOutcome& outcome, Application how) {
  const auto found = orders_.find(number);
  if (found == orders_.end() || !found->second.committed || found->second.committed->id != outcome.id) {
    return complain("submit-outcome", "what was never told as committed is told as applied");
  }
  const View& view = views_[found->second.group];
  const std::string name =
      "submission " + std::to_string(number) + ", transaction " + std::to_string(outcome.id.value) + ",";
  if (how == Application::unreported) {
    if (!view.unmounting && !closing_) complain("submit-outcome", name + " is given up by a mounted view");
  } else {
    const auto own = view.own.find(number);
    if (outcome.id >= view.next || own == view.own.end() || own->second != outcome.id) {
      complain("submit-outcome", name + " is told as applied, and is not in the view");
    }
    if (view.skips.contains(outcome.id) != (how == Application::skipped)) {
      complain("submit-outcome", name + " was skipped and is told as applied, or the other way round");
    }
    oracles_.mark(how == Application::skipped ? "client.own_skipped" : "client.own_applied");
  }
  end(number, outcome);
}

void ViewProgram::on_failed(std::uint64_t number, const client::SubmitOutcome& outcome) {
  const auto found = orders_.find(number);
  if (found == orders_.end() || found->second.committed) {
    return complain("submit-outcome", "a submission ended twice");
  }
  Order& order = found->second;
  order.watch->ended(outcome, now(), plan_.woke_at());
  const bool refused = outcome.kind == Kind::conflict || outcome.kind == Kind::stale;
  if (refused && outcome.refused == outcome.attempts) check_refusal(order, *outcome.refusal);
  if (outcome.error && outcome.ending != client::SubmitOutcome::Ending::expired)
    oracles_.gave_up(plan_.self, "client-refused", "a submit was refused: " + outcome.error->text);
  // It was told that this request never commits.
  const bool never = outcome.kind != Kind::unknown && outcome.sequence.value > 0;
  if (never) oracles_.burned(order.group, outcome.session, outcome.sequence);
  end(number, outcome);
}

void ViewProgram::end(std::uint64_t number, const client::SubmitOutcome& outcome) {
  if (outcome.sequence.value > 0) {
    if (ended_.size() >= 16) ended_.erase(ended_.begin());
    ended_.push_back({orders_.at(number).group, outcome});
  }
  if (orders_.at(number).is_canary) end_canary(outcome.kind == Kind::committed);
  orders_.erase(number);
  submissions_.erase(number);
  ++memory_.operations.ended;
}

}  // namespace

std::unique_ptr<io::Host> make_view_client(io::Ports& ports, const ViewPlan& plan, ViewMemory& memory,
                                           ViewTruth& truth, Oracles& oracles, sim::Decisions& decisions) {
  return std::make_unique<ViewProgram>(ports, plan, memory, truth, oracles, decisions);
}

}  // namespace reel::harness
