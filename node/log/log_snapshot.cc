#include "node/log/log_snapshot.h"

#include <algorithm>
#include <utility>

#include "io/ports/assert.h"
#include "io/ports/endian.h"

namespace reel::log {
namespace {

using io::load;
using io::store;

constexpr std::size_t kHeaderBytes = 88;
constexpr std::size_t kBaseBytes = 16;
constexpr std::size_t kBaseWithIndexBytes = 24;
constexpr std::size_t kSessionBytes = 48;
constexpr std::size_t kRunBytes = 32;
constexpr std::size_t kKeyBytes = 24;

std::size_t bytes_of(const Base& base) {
  if (base == Base()) return 0;
  return base.index == Index() ? kBaseBytes : kBaseWithIndexBytes;
}

// Room for one more item; zeros.
std::byte* add(std::vector<std::byte>& out, std::size_t bytes) {
  out.resize(out.size() + bytes);
  return out.data() + out.size() - bytes;
}

}  // namespace

// ---- as a state machine

LogState::Snapshot LogState::snapshot() const { return items_of(LogSaver(*this)); }
std::uint64_t LogState::snapshot_bytes_max() const { return LogSaver(*this).bytes(); }
std::size_t LogState::wants() { return restored_ ? 0 : loader().wants(); }
void LogState::expect_base(bool with_index) { loader().expect_base(with_index); }

std::expected<void, std::string> LogState::restore(const Bytes& item) {
  const bool is_header = !loader_ && !restored_;
  if (is_header && item.size() == kHeaderBytes + kBaseBytes) expect_base(false);
  if (is_header && item.size() == kHeaderBytes + kBaseWithIndexBytes) expect_base(true);
  return BuiltInMachine::restore(item);
}

LogLoader& LogState::loader() {
  if (!loader_) loader_ = std::make_shared<LogLoader>(options_);
  return *loader_;
}

std::string_view LogState::take(std::span<const std::byte> bytes) {
  const std::string_view wrong = loader().take(bytes);
  if (!wrong.empty() || loader_->wants() > 0) return wrong;
  *this = loader_->finish();
  restored_ = true;
  return {};
}

// ---- writing

LogSaver::LogSaver(const LogState& state)
    : state_(state), use_(state.sessions_.uses_.begin()), key_(state.locks_.oldest_) {}

std::uint64_t LogSaver::bytes() const {
  return kHeaderBytes + bytes_of(state_.base_) + state_.sessions_.size() * kSessionBytes +
         state_.sessions_.runs() * kRunBytes + std::uint64_t{state_.locks_.size()} * kKeyBytes;
}

bool LogSaver::done() const {
  return begun_ && session_ == nullptr && use_ == state_.sessions_.uses_.end() && key_ == 0;
}

void LogSaver::write(std::vector<std::byte>& out) {
  REEL_ASSERT(!done());
  if (!begun_) {
    write_header(out);
  } else if (session_ != nullptr) {
    write_run(out);
  } else if (use_ != state_.sessions_.uses_.end()) {
    write_session(out);
  } else {
    write_key(out);
  }
}

void LogSaver::write_header(std::vector<std::byte>& out) {
  const SessionTable& sessions = state_.sessions_;
  const LockTable& locks = state_.locks_;
  std::byte* at = add(out, kHeaderBytes);
  store(at, state_.applied_.value);
  store(at + 8, state_.next_id_.value);
  store(at + 16, state_.last_time_);
  store(at + 24, state_.digest_);
  store(at + 32, sessions.floor_.value);
  store(at + 40, locks.floor_.value);
  store(at + 48, sessions.limits_.session_expiry);
  store(at + 56, sessions.shortened_);
  store(at + 64, sessions.limits_.sessions_max);
  store(at + 68, sessions.limits_.runs_max);
  store(at + 72, locks.keys_max_);
  store(at + 76, static_cast<std::uint32_t>(sessions.size()));
  store(at + 80, static_cast<std::uint32_t>(sessions.runs()));
  store(at + 84, locks.size());
  begun_ = true;
  if (state_.base_ == Base()) return;
  at = add(out, bytes_of(state_.base_));
  store(at, state_.base_.next.value);
  store(at + 8, state_.base_.time);
  if (state_.base_.index != Index()) store(at + 16, state_.base_.index.value);
}

void LogSaver::write_session(std::vector<std::byte>& out) {
  const SessionTable::Use& use = *use_++;
  session_ = &use.kept->session;
  run_ = 0;
  REEL_ASSERT(session_->runs() > 0);
  std::byte* at = add(out, kSessionBytes);
  store(at, use.id.high);
  store(at + 8, use.id.low);
  store(at + 16, use.time);
  store(at + 24, use.index.value);
  store(at + 32, session_->floor().value);
  store(at + 40, static_cast<std::uint32_t>(session_->runs()));
}

void LogSaver::write_run(std::vector<std::byte>& out) {
  const Outcome& run = session_->outcomes_[run_];
  std::byte* at = add(out, kRunBytes);
  store(at, run.first.value);
  store(at + 8, run.count);
  store(at + 12, std::uint32_t{run.burned ? 1u : 0u});
  store(at + 16, run.id.value);
  store(at + 24, run.time);
  if (++run_ == session_->runs()) session_ = nullptr;
}

void LogSaver::write_key(std::vector<std::byte>& out) {
  const LockTable::Change& change = state_.locks_.changes_[key_];
  std::byte* at = add(out, kKeyBytes);
  store(at, change.key.low);
  store(at + 8, change.key.high);
  store(at + 16, change.id.value);
  key_ = change.newer;
}

// ---- reading

void LogLoader::expect_base(bool with_index) { base_bytes_ = with_index ? kBaseWithIndexBytes : kBaseBytes; }

std::size_t LogLoader::wants() const {
  if (!begun_) return kHeaderBytes + base_bytes_;
  if (runs_of_session_ > 0) return kRunBytes;
  if (sessions_ > 0) return kSessionBytes;
  return keys_ > 0 ? kKeyBytes : 0;
}

std::string_view LogLoader::take(std::span<const std::byte> item) {
  REEL_ASSERT(!item.empty() && item.size() == wants());
  if (!begun_) return take_header(item.data());
  if (runs_of_session_ > 0) return take_run(item.data());
  return sessions_ > 0 ? take_session(item.data()) : take_key(item.data());
}

LogState LogLoader::finish() {
  REEL_ASSERT(wants() == 0);
  return std::move(state_);
}

std::string_view LogLoader::take_header(const std::byte* at) {
  const SessionLimits& limits = options_.sessions;
  if (load<std::uint64_t>(at + 48) != limits.session_expiry ||
      load<std::uint32_t>(at + 64) != limits.sessions_max ||
      load<std::uint32_t>(at + 68) != limits.runs_max ||
      load<std::uint32_t>(at + 72) != options_.lock_keys_max) {
    return "state with other limits than this node's";
  }
  state_.applied_ = Index(load<std::uint64_t>(at));
  state_.next_id_ = TxnId(load<std::uint64_t>(at + 8));
  state_.last_time_ = load<std::uint64_t>(at + 16);
  state_.forgotten_time_ = state_.last_time_;
  state_.digest_ = load<std::uint64_t>(at + 24);
  state_.sessions_.floor_ = Index(load<std::uint64_t>(at + 32));
  state_.sessions_.shortened_ = load<std::uint64_t>(at + 56);
  state_.locks_.floor_ = TxnId(load<std::uint64_t>(at + 40));
  sessions_ = load<std::uint32_t>(at + 76);
  runs_ = load<std::uint32_t>(at + 80);
  keys_ = load<std::uint32_t>(at + 84);
  begun_ = true;
  // Each transaction has a time of its own.
  if (state_.last_time_ < state_.next_id_.value) return "state with more transactions than time";
  if (base_bytes_ > 0) {
    if (const std::string_view wrong = take_base(at + kHeaderBytes); !wrong.empty()) return wrong;
  }
  if (state_.sessions_.floor_ > state_.session_index() || state_.locks_.floor_ > state_.next_id_) {
    return "state that forgot what is still to come";
  }
  if (sessions_ > limits.sessions_max || runs_ > limits.runs_max || runs_ < sessions_ ||
      (sessions_ == 0 && runs_ > 0)) {
    return "state with an impossible number of sessions";
  }
  // Keys are only forgotten where there is no room for them, and with what was before a base.
  const bool forgot = state_.locks_.floor_ > state_.base_.next;
  if (keys_ > options_.lock_keys_max || (forgot && keys_ != options_.lock_keys_max)) {
    return "state with an impossible number of keys";
  }
  return {};
}

std::string_view LogLoader::take_base(const std::byte* at) {
  Base base{TxnId(load<std::uint64_t>(at)), load<std::uint64_t>(at + 8)};
  if (base_bytes_ == kBaseWithIndexBytes) base.index = Index(load<std::uint64_t>(at + 16));
  const bool sound = base.is_possible() && bytes_of(base) == base_bytes_ && base.next <= state_.next_id_ &&
                     base.time <= state_.last_time_;
  if (!sound) return "state with an impossible base";
  state_.base_ = base;
  const bool forgot =
      state_.locks_.floor_ >= base.next && state_.sessions_.floor_ > state_.session_index(Index());
  return forgot || base.next == TxnId() ? "" : "state that knows what was before its base";
}

std::string_view LogLoader::take_session(const std::byte* at) {
  SessionTable& table = state_.sessions_;
  const SessionId id{load<std::uint64_t>(at), load<std::uint64_t>(at + 8)};
  const auto time = load<std::uint64_t>(at + 16);
  const Index index(load<std::uint64_t>(at + 24));
  runs_of_session_ = load<std::uint32_t>(at + 40);
  --sessions_;
  // What burns requests behind the last transaction of an entry has the time that comes next.
  if (index == Index(0) || index > state_.session_index() || time == 0 || time - 1 > state_.last_time_) {
    return "session used after the state";
  }
  if (!table.uses_.empty() && (index < table.uses_.back().index || time < table.uses_.back().time)) {
    return "sessions out of order";
  }
  if (!table.uses_.empty() && time - table.uses_.front().time > options_.sessions.session_expiry) {
    return "session that has expired";
  }
  // Each of those that follow has one run or more.
  const bool fits = runs_of_session_ <= runs_ && runs_ - runs_of_session_ >= sessions_;
  if (runs_of_session_ == 0 || runs_of_session_ > kSessionWindow || !fits ||
      (sessions_ == 0 && runs_of_session_ != runs_) || load<std::uint32_t>(at + 44) != 0) {
    return "session with an impossible number of runs";
  }
  if (table.find(id) != nullptr) return "session that is there twice";
  session_ = &table.open(id);
  session_->last_use->time = time;
  session_->last_use->index = index;
  session_->session.floor_ = Sequence(load<std::uint64_t>(at + 32));
  return {};
}

std::string_view LogLoader::take_run(const std::byte* at) {
  Session& session = session_->session;
  const auto flags = load<std::uint32_t>(at + 12);
  const Outcome run{Sequence(load<std::uint64_t>(at)), load<std::uint32_t>(at + 8), flags == 1,
                    TxnId(load<std::uint64_t>(at + 16)), load<std::uint64_t>(at + 24)};
  if (flags > 1 || run.count == 0 || run.first <= session.last_ || run.first.value > kSequenceInLogMax) {
    return "runs out of order";
  }
  const Sequence last = run.first + (run.count - 1);
  if (last <= session.floor_) return "run that was forgotten";
  // Burned ones take no ids.
  const std::uint64_t ids = run.burned ? 0 : run.count;
  if (run.id > state_.next_id_ || ids > state_.next_id_ - run.id || run.time == 0 ||
      run.time > session_->last_use->time) {
    return "run of transactions that are still to come";
  }
  if (!run.burned && (run.time > state_.last_time_ || ids - 1 > state_.last_time_ - run.time)) {
    return "run of transactions later than the state";
  }
  session.outcomes_.push_back(run);
  session.last_ = last;
  ++state_.sessions_.runs_;
  --runs_;
  if (--runs_of_session_ > 0) return {};
  if (last - session.floor_ > kSessionWindow) return "session with too large a window";
  state_.sessions_.place(*session_);
  return {};
}

std::string_view LogLoader::take_key(const std::byte* at) {
  LockTable& table = state_.locks_;
  const LockKey key{load<std::uint64_t>(at), load<std::uint64_t>(at + 8)};
  const TxnId id(load<std::uint64_t>(at + 16));
  if (id < key_id_ || id >= state_.next_id_) return "keys out of order";
  if (id + 1 < table.floor_) return "key that was forgotten";
  if (table.changed(key)) return "key that is there twice";
  table.change(key, id);
  key_id_ = id;
  --keys_;
  return {};
}

}  // namespace reel::log
