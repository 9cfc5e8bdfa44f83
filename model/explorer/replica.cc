#include "model/explorer/replica.h"

#include <algorithm>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"
#include "model/explorer/step_rules.h"

namespace reel::explorer {
namespace {

constexpr GroupId kGroup{1};

raft::Propose proposal(std::uint8_t number) {
  // The content is its number; the core never looks into it.
  return {EntryKind::transactions, 1, Checksum{number, 0}, {}};
}

void write(std::vector<EntryIdentity>& log, const raft::AppendToLog& operation) {
  if (operation.truncate_from && operation.truncate_from->value - 1 < log.size())
    log.resize(operation.truncate_from->value - 1);
  for (const Entry& entry : operation.entries) log.push_back(entry.identity);
}

void put_id(EntryId id, std::vector<std::uint64_t>& words) {
  words.insert(words.end(), {id.term.value, id.index.value});
}

void put_identity(const EntryIdentity& entry, std::vector<std::uint64_t>& words) {
  put_id(entry.id(), words);
  words.insert(words.end(),
               {static_cast<std::uint64_t>(entry.kind), entry.size, entry.checksum.low, entry.checksum.high});
}

struct BodyWords {
  std::vector<std::uint64_t>& words;
  void operator()(const VoteRequest& request) const {
    words.insert(words.end(), {request.pre, request.transfer});
    put_id(request.last, words);
    words.push_back(request.questions.size());
    for (const EntryId id : request.questions) put_id(id, words);
  }
  void operator()(const VoteReply& reply) const {
    words.insert(words.end(), {reply.pre, reply.granted, reply.asked.value, reply.answers.size()});
    for (const Answer& answer : reply.answers) {
      put_id(answer.entry, words);
      words.push_back(static_cast<std::uint64_t>(answer.holding));
    }
  }
  void operator()(const AppendRequest& request) const {
    put_id(request.previous, words);
    words.insert(words.end(), {request.commit.value, request.round, request.entries.size()});
    for (const Entry& entry : request.entries) put_identity(entry.identity, words);
  }
  void operator()(const AppendReply& reply) const {
    words.insert(words.end(),
                 {reply.accepted, reply.match.value, reply.rejected.value, reply.round, reply.forgot});
    put_id(reply.hint, words);
  }
  void operator()(const TimeoutNow&) const {}
  void operator()(const TermRequest&) const {}
  void operator()(const TermReply& reply) const {
    words.insert(words.end(), {reply.asked.value, reply.remembers});
  }
  void operator()(const FetchRequest& request) const {
    for (const EntryId id : request.wanted) put_id(id, words);
  }
  void operator()(const SnapshotOffer& offer) const { put_id(offer.last, words); }
  // Files are their hosts'; here a snapshot is the entries that it stands for.
  void operator()(const ArchiveRequest&) const { REEL_CHECK(false); }
  void operator()(const ArchiveReply&) const { REEL_CHECK(false); }
  void operator()(const Reminder&) const { REEL_CHECK(false); }
  void operator()(const LowWaterNotice&) const { REEL_CHECK(false); }
  void operator()(const FetchReply& reply) const {
    for (const Entry& entry : reply.entries) put_identity(entry.identity, words);
  }
};

// The message as it is explored: rounds are 0 where no read can ever compare them.
PeerMessage without_round(PeerMessage message) {
  if (auto* request = std::get_if<AppendRequest>(&message.body)) request->round = 0;
  if (auto* reply = std::get_if<AppendReply>(&message.body)) reply->round = 0;
  return message;
}

// A core that trips over an assertion ends its move, not the search.
struct Tripped {
  std::string text;
};

class AssertionsThrow {
 public:
  AssertionsThrow()
      : before_(io::set_assertion_hook([](const char* text, const char* file, int line) {
          throw Tripped{std::string(text) + " (" + file + ":" + std::to_string(line) + ")"};
        })) {}
  ~AssertionsThrow() { io::set_assertion_hook(before_); }
  AssertionsThrow(const AssertionsThrow&) = delete;
  AssertionsThrow& operator=(const AssertionsThrow&) = delete;

 private:
  io::AssertionHook before_;
};

}  // namespace

std::expected<Replica::Outcome, std::string> step_guarded(Replica& replica, const Move& move,
                                                          const Bounds& bounds) {
  try {
    const AssertionsThrow scope;
    return replica.step(move, bounds);
  } catch (const Tripped& tripped) {
    return std::unexpected(tripped.text);
  }
}

Code code_of(const EntryIdentity& entry) {
  const std::uint64_t number = entry.kind == EntryKind::empty ? 0
                               : voters_of(entry)             ? kConfigurationNumber
                                                              : entry.checksum.low;
  REEL_CHECK(entry.term.value <= kTermsMax && number <= kConfigurationNumber);
  return static_cast<Code>(entry.term.value * 16 + number);
}

void put_words(const PeerMessage& message, std::vector<std::uint64_t>& words) {
  words.insert(words.end(), {message.body.index(), message.term.value, message.incarnation.value});
  std::visit(BodyWords{words}, message.body);
}

Replica::Replica(const Bounds& bounds, NodeId self) : self_(self), first_voters_(first_voters(bounds)) {
  Outcome outcome;
  boot(bounds, outcome);
  REEL_CHECK(outcome.sent.empty() && saves_.empty());
}

void Replica::boot(const Bounds& bounds, Outcome& outcome, bool seems_torn) {
  raft::Options options;
  options.self = self_;
  options.group = kGroup;
  options.incarnation = ++incarnation_;
  if (bounds.window != 0) options.inflight_messages_max = bounds.window;
  if (bounds.batch != 0) options.append_entries_max = bounds.batch;
  raft::Recovered recovered;
  recovered.hard_state = disk_hard_;
  recovered.configuration = configuration_after(covered(), bounds);
  recovered.commit = disk_commit_;
  if (disk_base_ > Index()) recovered.base = covered().back().id();
  recovered.log.assign(disk_log_.begin() + static_cast<std::ptrdiff_t>(disk_base_.value), disk_log_.end());
  for (const EntryIdentity& entry : recovered.log) {
    if (const auto voters = voters_of(entry))
      recovered.configurations.push_back({entry.index, configuration_of(*voters, bounds)});
  }
  recovered.faults = disk_faults_;
  if (seems_torn) recovered.faults.back().undecided = true;
  timers_ = {};
  open_reads_ = 0;
  append_durable_ = {};
  hard_state_durable_ = {};
  core_.emplace(options, std::move(recovered));
  before_ = raft::remember(*core_);
  raft::Output out;
  core_->start(out);
  perform(out, outcome);
}

bool Replica::allows(const Move& move, const Bounds& bounds) const {
  switch (move.kind) {
    case MoveKind::receive:
    case MoveKind::crash:
    case MoveKind::wipe: return true;
    case MoveKind::campaign: return timer(raft::Timer::election) && core_->term().value < bounds.terms;
    case MoveKind::heartbeat: return timer(raft::Timer::heartbeat) && bounds.nodes > 1;
    case MoveKind::lose_quorum: return timer(raft::Timer::quorum) && !voters().have_quorum_in(only(self_));
    case MoveKind::check_quorum: return timer(raft::Timer::quorum);
    case MoveKind::forget_leader: return timer(raft::Timer::contact);
    case MoveKind::propose:
    case MoveKind::read:
    case MoveKind::reset: return leads();
    case MoveKind::enter_joint:
    case MoveKind::set_voters: return leads() && move.number != 0 && move.number >> bounds.nodes == 0;
    case MoveKind::stall: return leads() && !appends_.empty() && core_->term().value < bounds.terms;
    case MoveKind::transfer: return leads() && core_->term().value < bounds.terms;
    case MoveKind::append_durable: return !appends_.empty();
    case MoveKind::hard_state_durable: return !saves_.empty();
    case MoveKind::rot: return may_rot(Index(move.number));
    case MoveKind::repair: return core_->fault_at(Index(move.number)) != nullptr;
    case MoveKind::compact: return std::min(core_->commit(), core_->durable_index()) > disk_base_;
  }
  return false;
}

Replica::Outcome Replica::step(const Move& move, const Bounds& bounds) {
  Outcome outcome;
  const auto fire = [&](raft::Timer timer) {
    timers_[static_cast<std::size_t>(timer)] = false;
    give(raft::TimedOut{timer}, outcome);
  };
  switch (move.kind) {
    case MoveKind::receive: receive(move.from, *move.message, bounds, outcome); break;
    case MoveKind::campaign: campaign(bounds, outcome); break;
    case MoveKind::heartbeat: fire(raft::Timer::heartbeat); break;
    case MoveKind::lose_quorum:
      fire(raft::Timer::quorum);
      if (leads()) fire(raft::Timer::quorum);
      if (leads()) outcome.violation = "leads on although nobody answers";
      break;
    case MoveKind::forget_leader: fire(raft::Timer::contact); break;
    case MoveKind::propose: give(proposal(move.number), outcome); break;
    case MoveKind::read:
      ++open_reads_;
      give(raft::Read{move.number}, outcome);
      break;
    case MoveKind::append_durable: complete_append(outcome); break;
    case MoveKind::hard_state_durable: complete_save(outcome); break;
    case MoveKind::crash: crash(move, bounds, outcome); break;
    case MoveKind::rot: damage(Index(move.number), outcome); break;
    case MoveKind::repair: repair(Index(move.number), outcome); break;
    case MoveKind::compact: compact(outcome); break;
    case MoveKind::wipe: wipe(bounds, outcome); break;
    case MoveKind::transfer: give(raft::Transfer{NodeId(move.number)}, outcome); break;
    case MoveKind::reset: give(raft::PeerReset{NodeId(move.number)}, outcome); break;
    case MoveKind::stall: give(raft::DiskFailed{}, outcome); break;
    case MoveKind::enter_joint: give(proposal_of({move.number, voters().incoming}, bounds), outcome); break;
    case MoveKind::set_voters: give(proposal_of({move.number, 0}, bounds), outcome); break;
    case MoveKind::check_quorum: fire(raft::Timer::quorum); break;
  }
  if (self_.value > bounds.slow_disks) {
    while (!appends_.empty() || !saves_.empty())
      saves_.empty() ? complete_append(outcome) : complete_save(outcome);
  }
  if (bounds.ignored().rounds) {
    for (raft::Outgoing& one : held_) one.message = without_round(std::move(one.message));
  }
  release(outcome);
  if (bounds.in_flight == 0) hold_once();
  judge(outcome);
  return outcome;
}

void Replica::give(const raft::Input& input, Outcome& outcome) {
  raft::Output out;
  const Term before = core_->term();
  core_->step(input, out);
  if (auto wrong = judge_step(before, input, *core_, out)) outcome.violation = *std::move(wrong);
  perform(out, outcome);
}

// Messages travel without payloads; those of configurations, which the core reads, follow from their identities.
void Replica::receive(NodeId from, PeerMessage message, const Bounds& bounds, Outcome& outcome) {
  if (const auto* snapshot = std::get_if<FetchReply>(&message.body))
    return install(snapshot->entries, bounds, outcome);
  if (auto* request = std::get_if<AppendRequest>(&message.body)) {
    for (Entry& entry : request->entries) {
      if (const auto voters = voters_of(entry.identity)) entry.payload = proposal_of(*voters, bounds).payload;
    }
  }
  give(raft::Received{from, std::move(message)}, outcome);
}

void Replica::complete_append(Outcome& outcome) {
  const raft::AppendToLog done = std::move(appends_.front());
  appends_.erase(appends_.begin());
  put_on_disk(done);
  append_durable_ = done.ticket;
  give(raft::AppendDurable{done.ticket}, outcome);
}

void Replica::complete_save(Outcome& outcome) {
  const raft::SaveHardState done = saves_.front();
  saves_.erase(saves_.begin());
  disk_hard_ = done.state;
  if (!disk_hard_.forgot && !lost_.empty()) {
    // Only the leader of a later term is sure to have all that was committed with the lost disk's help.
    if (core_->term_at(core_->commit()) <= lost_.back().term)
      outcome.violation = "counts again, and knows of no commit in a later term than the log that it lost";
    outcome.truncated = true;
    lost_.clear();
  }
  hard_state_durable_ = done.ticket;
  give(raft::HardStateDurable{done.ticket}, outcome);
}

void Replica::campaign(const Bounds& bounds, Outcome& outcome) {
  timers_[static_cast<std::size_t>(raft::Timer::election)] = false;
  give(raft::TimedOut{raft::Timer::election}, outcome);
  if (bounds.pre_campaigns == 0) grant_pre_votes(bounds, outcome);
}

// Nobody is asked: as many as are needed say yes. A pre-vote changes nothing at who grants it, so nothing is left out.
void Replica::grant_pre_votes(const Bounds& bounds, Outcome& outcome) {
  std::erase_if(held_, [](const raft::Outgoing& asking) {
    const auto* request = std::get_if<VoteRequest>(&asking.message.body);
    return request != nullptr && request->pre;
  });
  for (std::uint64_t other = 1; other <= bounds.nodes && core_->role() == Role::pre_candidate; ++other) {
    if (NodeId(other) == self_) continue;
    const VoteReply granted{true, true, core_->term() + 1};
    give(raft::Received{NodeId(other), {kGroup, core_->term(), Incarnation(1), granted}}, outcome);
  }
}

void Replica::crash(const Move& move, const Bounds& bounds, Outcome& outcome) {
  if (move.mark) disk_commit_ = std::max(disk_commit_, std::min(core_->commit(), core_->durable_index()));
  const std::size_t length = disk_log_.size();
  std::size_t unfinished = 0;
  for (std::size_t i = 0; i < move.appends && i < appends_.size(); ++i) {
    put_on_disk(appends_[i]);
    unfinished += appends_[i].entries.size();
  }
  tear(std::min<std::size_t>(move.torn, unfinished));
  for (std::size_t i = 0; i < move.saves && i < saves_.size(); ++i) disk_hard_ = saves_[i].state;
  if (!disk_hard_.forgot) lost_.clear();
  appends_.clear();
  saves_.clear();
  held_.clear();
  outcome.truncated = true;
  if (disk_commit_.value > disk_log_.size()) {
    outcome.violation = "persisted the commit of " + std::to_string(disk_commit_.value) +
                        " entries and lost " + std::to_string(length - disk_log_.size());
    disk_commit_ = Index(disk_log_.size());
  }
  boot(bounds, outcome, move.appends == 0 && move.torn > 0 && may_seem_torn(bounds));
}

void Replica::wipe(const Bounds& bounds, Outcome& outcome) {
  lost_ = acknowledged();
  disk_hard_ = {{}, {}, true};
  disk_log_.clear();
  disk_faults_.clear();
  disk_base_ = disk_commit_ = {};
  appends_.clear();
  saves_.clear();
  held_.clear();
  outcome.truncated = true;
  boot(bounds, outcome);
}

std::vector<EntryIdentity> Replica::acknowledged() const {
  if (disk_hard_.forgot) return lost_;
  return {disk_log_.begin(), disk_log_.begin() + static_cast<std::ptrdiff_t>(disk_kept())};
}

// ---- damage

// What is cut, or written anew, is not damaged any more.
void Replica::put_on_disk(const raft::AppendToLog& operation) {
  write(disk_log_, operation);
  std::erase_if(disk_faults_, [&](const raft::Fault& fault) {
    return operation.truncate_from && fault.index >= *operation.truncate_from;
  });
}

void Replica::tear(std::size_t entries) {
  for (std::size_t i = std::min(entries, disk_log_.size()); i-- > 0;) {
    disk_faults_.push_back({Index(disk_log_.size() - i), true});
  }
}

bool Replica::may_rot(Index index) const {
  return index > disk_base_ && index <= core_->durable_index() && index.value <= disk_kept() &&
         core_->fault_at(index) == nullptr;
}

bool Replica::may_seem_torn(const Bounds& bounds) const {
  const Index last(disk_log_.size());
  const bool alone = voters().have_quorum_in(only(self_)) ||
                     voters_after(disk_log_, first_voters_).have_quorum_in(only(self_));
  return bounds.rots == 1 && !alone && last > disk_commit_ && !disk_faults_.empty() &&
         disk_faults_.back() == raft::Fault{last, false};
}

void Replica::damage(Index index, Outcome& outcome) {
  const auto at = std::find_if(disk_faults_.begin(), disk_faults_.end(),
                               [index](const raft::Fault& fault) { return fault.index > index; });
  disk_faults_.insert(at, {index, false});
  give(raft::Damaged{index}, outcome);
}

void Replica::repair(Index index, Outcome& outcome) {
  std::erase_if(disk_faults_, [index](const raft::Fault& fault) { return fault.index == index; });
  give(raft::Repaired{core_->at(index)->id()}, outcome);
}

// ---- snapshots

void Replica::cover(Index index) {
  disk_base_ = index;
  std::erase_if(disk_faults_, [index](const raft::Fault& fault) { return fault.index <= index; });
}

void Replica::compact(Outcome& outcome) {
  const Index index = std::min(core_->commit(), core_->durable_index());
  cover(index);
  give(raft::Compact{index}, outcome);
}

// What was being written is there before the snapshot is, for the journal is one stream; it is reported later.
void Replica::install(const std::vector<Entry>& entries, const Bounds& bounds, Outcome& outcome) {
  const EntryId last = entries.back().identity.id();
  if (last.index <= disk_base_) return;
  for (raft::AppendToLog& pending : appends_) {
    put_on_disk(pending);
    pending.truncate_from.reset();
    pending.entries.clear();
  }
  if (disk_log_.size() < entries.size() || disk_log_[entries.size() - 1].id() != last) {
    disk_log_.clear();
    for (const Entry& entry : entries) disk_log_.push_back(entry.identity);
    disk_faults_.clear();
  }
  cover(last.index);
  outcome.truncated = true;
  give(raft::Restored{last, configuration_after(covered(), bounds)}, outcome);
}

// ---- outputs

void Replica::perform(raft::Output& out, Outcome& outcome) {
  for (raft::Effect& effect : out) {
    if (auto* set = std::get_if<raft::SetTimer>(&effect)) {
      timers_[static_cast<std::size_t>(set->timer)] = true;
    } else if (auto* stop = std::get_if<raft::StopTimer>(&effect)) {
      timers_[static_cast<std::size_t>(stop->timer)] = false;
    } else if (auto* message = std::get_if<raft::Outgoing>(&effect)) {
      if (std::holds_alternative<SnapshotOffer>(message->message.body)) {
        raft::Outgoing& snapshot = held_.emplace_back(*message);
        std::vector<Entry>& entries = snapshot.message.body.emplace<FetchReply>().entries;
        for (const EntryIdentity& identity : covered()) entries.push_back({identity, {}});
      }
      held_.push_back(std::move(*message));
    } else if (auto* append = std::get_if<raft::AppendToLog>(&effect)) {
      if (append->truncate_from) outcome.truncated = true;
      appends_.push_back(std::move(*append));
    } else if (auto* save = std::get_if<raft::SaveHardState>(&effect)) {
      saves_.push_back(*save);
    } else if (std::holds_alternative<raft::Committed>(effect)) {
      outcome.committed = true;
    } else if (auto* role = std::get_if<raft::RoleChanged>(&effect)) {
      if (role->role == Role::leader) outcome.became_leader = true;
    } else if (auto* ready = std::get_if<raft::ReadReady>(&effect)) {
      outcome.ready.push_back(*ready);
      --open_reads_;
    } else if (std::holds_alternative<raft::ReadRefused>(effect)) {
      --open_reads_;
    }
  }
}

// In order where possible; what waits for a disk is overtaken.
void Replica::release(Outcome& outcome) {
  std::size_t kept = 0;
  for (std::size_t i = 0; i < held_.size(); ++i) {
    raft::Outgoing& message = held_[i];
    if (message.after_append <= append_durable_ && message.after_hard_state <= hard_state_durable_) {
      outcome.sent.push_back({message.to, std::move(message.message)});
    } else {
      if (kept != i) held_[kept] = std::move(message);
      ++kept;
    }
  }
  held_.resize(kept);
}

// Where the network forgets nothing, the second of two equal messages says nothing new. Tickets that are done are all one, as in
// put_words: or two replicas of the same words would not behave alike.
void Replica::hold_once() {
  const auto awaited = [this](const raft::Outgoing& one) {
    return std::pair(std::max(one.after_append, append_durable_),
                     std::max(one.after_hard_state, hard_state_durable_));
  };
  const auto same = [&](const raft::Outgoing& a, const raft::Outgoing& b) {
    return a.to == b.to && awaited(a) == awaited(b) && a.message == b.message;
  };
  std::size_t kept = 0;
  for (std::size_t i = 0; i < held_.size(); ++i) {
    const auto known = held_.begin() + static_cast<std::ptrdiff_t>(kept);
    if (std::any_of(held_.begin(), known, [&](const raft::Outgoing& one) { return same(one, held_[i]); }))
      continue;
    if (kept != i) held_[kept] = std::move(held_[i]);
    ++kept;
  }
  held_.resize(kept);
}

// ---- judgement

std::size_t Replica::disk_kept() const {
  std::size_t kept = disk_log_.size();
  for (const raft::AppendToLog& pending : appends_) {
    if (pending.truncate_from) kept = std::min<std::size_t>(kept, pending.truncate_from->value - 1);
  }
  return kept;
}

void Replica::judge(Outcome& outcome) {
  std::optional<std::string> wrong = raft::check(*core_);
  if (!wrong) wrong = raft::check_since(before_, *core_);
  if (!wrong) wrong = judge_timers();
  if (!wrong) wrong = judge_disk();
  if (!wrong && voters_of(core_->configuration()) != voters())
    wrong = "goes by other voters than its log names";
  if (!wrong) wrong = judge_answers(outcome);
  if (wrong && outcome.violation.empty()) outcome.violation = *wrong;
  before_ = raft::remember(*core_);
}

std::optional<std::string> Replica::judge_timers() const {
  if (timer(raft::Timer::election) == leads()) return "the election timer does not fit the role";
  if (timer(raft::Timer::heartbeat) != leads() || timer(raft::Timer::quorum) != leads())
    return "a leader's timers do not fit";
  if (!leads() && timer(raft::Timer::contact) != core_->in_contact()) return "the contact timer does not fit";
  if (!leads() && timer(raft::Timer::notice)) return "a follower keeps a leader's timer";
  return {};
}

// What is on the disk must be what the core says, and stay so whatever prefix of the unfinished writes survives.
std::optional<std::string> Replica::judge_disk() const {
  const std::size_t durable = core_->durable_index().value;
  if (core_->base().index != disk_base_) return "its log begins elsewhere than the host was told";
  if (disk_log_.size() < durable) return "calls durable what the disk does not hold";
  if (durable > disk_kept()) return "calls durable what an unfinished write will cut";
  if (durable > 0 && disk_log_[durable - 1].id() != EntryId{core_->term_at(Index(durable)), Index(durable)})
    return "calls durable another entry than the disk holds";
  for (const raft::Fault& fault : disk_faults_) {
    if (fault.index.value <= disk_kept() && core_->fault_at(fault.index) == nullptr)
      return "takes a body for whole that is not";
  }
  return {};
}

// Who says what it holds promises to take nothing of an older term. To see a broken promise do harm takes more nodes than a search can.
std::optional<std::string> Replica::judge_answers(const Outcome& outcome) const {
  for (const Sent& sent : outcome.sent) {
    const auto* reply = std::get_if<VoteReply>(&sent.message.body);
    if (reply != nullptr && !reply->answers.empty() && disk_hard_.term < sent.message.term)
      return "says what it holds in a term that is not durable";
    const auto* answer = std::get_if<AppendReply>(&sent.message.body);
    if (answer != nullptr && !answer->forgot && disk_hard_.forgot)
      return "says that it counts again before that is durable";
  }
  return {};
}

// ---- words

void Replica::put_words(std::span<const NodeId> names, const raft::Ignored& ignored,
                        std::vector<std::uint64_t>& words) const {
  std::vector<Ticket> unfinished;
  unfinished.reserve(appends_.size() + saves_.size());
  for (const raft::AppendToLog& append : appends_) unfinished.push_back(append.ticket);
  for (const raft::SaveHardState& save : saves_) unfinished.push_back(save.ticket);
  const raft::NormalForm form(names, unfinished, ignored);
  form.put(*core_, words);
  words.insert(words.end(), {disk_hard_.term.value, form.name_of(disk_hard_.vote).value, disk_hard_.forgot,
                             disk_commit_.value, disk_base_.value, open_reads_, disk_log_.size()});
  for (const EntryIdentity& entry : disk_log_) put_identity(entry, words);
  words.push_back(lost_.size());
  for (const EntryIdentity& entry : lost_) put_identity(entry, words);
  words.push_back(disk_faults_.size());
  for (const raft::Fault& fault : disk_faults_)
    words.insert(words.end(), {fault.index.value, fault.undecided});
  words.push_back(appends_.size());
  for (const raft::AppendToLog& append : appends_) {
    words.insert(words.end(),
                 {form.place_of(append.ticket), append.truncate_from ? append.truncate_from->value : 0,
                  append.entries.size()});
    for (const Entry& entry : append.entries) put_identity(entry.identity, words);
  }
  words.push_back(saves_.size());
  for (const raft::SaveHardState& save : saves_) {
    words.insert(words.end(), {form.place_of(save.ticket), save.state.term.value,
                               form.name_of(save.state.vote).value, save.state.forgot});
  }
  // What waits is sorted: the order in which messages for different tickets leave is nobody's.
  std::vector<std::vector<std::uint64_t>> waiting;
  for (const raft::Outgoing& message : held_) {
    std::vector<std::uint64_t>& one = waiting.emplace_back();
    one.insert(one.end(), {form.name_of(message.to).value, form.place_of(message.after_append),
                           form.place_of(message.after_hard_state)});
    explorer::put_words(message.message, one);
  }
  std::sort(waiting.begin(), waiting.end());
  words.push_back(waiting.size());
  for (const std::vector<std::uint64_t>& one : waiting) {
    words.push_back(one.size());
    words.insert(words.end(), one.begin(), one.end());
  }
}

}  // namespace reel::explorer
