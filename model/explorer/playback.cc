#include "model/explorer/playback.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "io/ports/checksum.h"
#include "io/ports/hex.h"
#include "model/explorer/obligation.h"

namespace reel::explorer {
namespace {

constexpr std::array<const char*, kMoveKindMax + 1> kMoveNames{
    "",     "receive",  "campaign",      "heartbeat", "lose-quorum", "forget-leader", "propose",
    "read", "durable",  "durable-state", "crash",     "rot",         "repair",        "compact",
    "wipe", "transfer", "reset",         "stall",     "enter-joint", "set-voters",    "check-quorum"};
constexpr const char* kDeliver = "deliver";
constexpr const char* kKeep = "deliver-and-keep";
constexpr const char* kLose = "lose";
constexpr const char* kHeal = "heal";

// Words of a line, one after the other.
class Words {
 public:
  explicit Words(std::string_view text) : rest_(text) {}
  std::string_view next() {
    const std::size_t end = std::min(rest_.find(' '), rest_.size());
    const std::string_view word = rest_.substr(0, end);
    rest_.remove_prefix(std::min(end + 1, rest_.size()));
    return word;
  }
  bool done() const { return rest_.empty(); }

 private:
  std::string_view rest_;
};

std::optional<std::uint64_t> number(std::string_view word, std::uint64_t most, int base = 10) {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), value, base);
  if (error != std::errc() || end != word.data() + word.size() || value > most) return {};
  return value;
}

std::optional<MoveKind> kind_of(std::string_view name) {
  for (std::size_t i = 2; i < kMoveNames.size(); ++i) {
    if (name == kMoveNames[i]) return static_cast<MoveKind>(i);
  }
  return {};
}

bool is_change(MoveKind kind) { return kind == MoveKind::enter_joint || kind == MoveKind::set_voters; }

bool is_numbered(MoveKind kind) {
  return kind == MoveKind::propose || kind == MoveKind::read || kind == MoveKind::rot ||
         kind == MoveKind::repair || kind == MoveKind::transfer || kind == MoveKind::reset || is_change(kind);
}

// In rising order.
bool parse_healed(Words& words, Act& act) {
  act.healed.set(act.node.value - 1);
  for (std::uint64_t last = act.node.value; !words.done();) {
    const auto next = number(words.next(), kNodesMax);
    if (!next || *next <= last) return false;
    last = *next;
    act.healed.set(last - 1);
  }
  return true;
}

bool parse_details(Words& words, Act& act) {
  if (act.kind == ActKind::heal) return parse_healed(words, act);
  if (act.kind != ActKind::move) {
    const auto from = number(words.next(), kNodesMax);
    const auto digest = number(words.next(), UINT64_MAX, 16);
    if (!from || *from == 0 || !digest) return false;
    act.from = NodeId(*from);
    act.digest = *digest;
    return true;
  }
  if (is_numbered(act.move.kind)) {
    const auto which = number(words.next(), is_change(act.move.kind) ? (1u << kNodesMax) - 1 : kLogMax);
    act.move.number = static_cast<std::uint8_t>(which.value_or(0));
    return which && *which > 0;
  }
  if (act.move.kind != MoveKind::crash) return true;
  const auto appends = number(words.next(), UINT8_MAX);
  const auto saves = number(words.next(), UINT8_MAX);
  const auto mark = number(words.next(), 1);
  const auto torn = number(words.next(), kTornMax);
  if (!appends || !saves || !mark || !torn) return false;
  act.move.torn = static_cast<std::uint8_t>(*torn);
  act.move.appends = static_cast<std::uint8_t>(*appends);
  act.move.saves = static_cast<std::uint8_t>(*saves);
  act.move.mark = *mark != 0;
  return true;
}

}  // namespace

std::uint64_t digest_of(const PeerMessage& message) {
  std::vector<std::uint64_t> words;
  put_words(message, words);
  return io::digest64(std::as_bytes(std::span(words)));
}

std::string to_text(const Act& act) {
  if (act.kind == ActKind::heal) {
    std::string text = kHeal;
    for (std::size_t place = 0; place < kNodesMax; ++place) {
      if (act.healed[place]) text += " " + std::to_string(place + 1);
    }
    return text;
  }
  const std::string node = " " + std::to_string(act.node.value);
  if (act.kind != ActKind::move) {
    const char* const verb = act.kind == ActKind::deliver ? kDeliver
                             : act.kind == ActKind::lose  ? kLose
                                                          : kKeep;
    return verb + node + " " + std::to_string(act.from.value) + " " + io::hex(act.digest);
  }
  std::string text = kMoveNames[static_cast<std::size_t>(act.move.kind)] + node;
  if (is_numbered(act.move.kind)) text += " " + std::to_string(act.move.number);
  if (act.move.kind == MoveKind::crash) {
    text += " " + std::to_string(act.move.appends) + " " + std::to_string(act.move.saves) + " " +
            (act.move.mark ? "1 " : "0 ") + std::to_string(act.move.torn);
  }
  return text;
}

std::expected<Act, std::string> parse_act(std::string_view text) {
  Words words(text);
  Act act;
  const std::string_view verb = words.next();
  const auto kind = kind_of(verb);
  if (verb == kDeliver) {
    act.kind = ActKind::deliver;
  } else if (verb == kKeep) {
    act.kind = ActKind::deliver_and_keep;
  } else if (verb == kLose) {
    act.kind = ActKind::lose;
  } else if (verb == kHeal) {
    act.kind = ActKind::heal;
  } else if (kind) {
    act.move.kind = *kind;
  } else {
    return std::unexpected("'" + std::string(text.substr(0, 80)) + "' is no act of an exploration");
  }
  act.node = NodeId(number(words.next(), kNodesMax).value_or(0));
  if (act.node == NodeId() || !parse_details(words, act) || !words.done())
    return std::unexpected("'" + std::string(text.substr(0, 80)) + "' is no complete act of an exploration");
  return act;
}

// ---- playing

Playback::Playback(const Bounds& bounds) : bounds_(bounds) {
  for (std::uint32_t i = 1; i <= bounds.nodes; ++i) replicas_.emplace_back(bounds, NodeId(i));
}

std::expected<Playback::Done, std::string> Playback::play(const Act& act) {
  Done done;
  if (violation_) return done;
  if (act.node.value > replicas_.size() || act.from.value > replicas_.size() ||
      (act.healed >> replicas_.size()).any())
    return std::unexpected("there is no such node");
  if (act.kind == ActKind::move) {
    if (!replicas_[act.node.value - 1].allows(act.move, bounds_))
      return std::unexpected("node " + std::to_string(act.node.value) + " can make no such move");
    if (act.move.kind == MoveKind::propose) {
      const bool bounded = act.move.number > 0 && act.move.number <= bounds_.entries;
      if (!bounded || proposals_++ >= bounds_.entries)
        return std::unexpected("that is more than clients propose within its bounds");
    }
    if (is_change(act.move.kind) && changes_++ >= bounds_.changes)
      return std::unexpected("that is more changes of the voters than its bounds allow");
    move(act.node, act.move, done);
  } else if (act.kind == ActKind::heal) {
    std::vector<const Replica*> nodes(replicas_.size());
    std::ranges::transform(replicas_, nodes.begin(), [](const Replica& each) { return &each; });
    if (!are_a_quorum(bounds_, nodes, act.healed, history_)) return std::unexpected("they are no majority");
    violation_ = judge_liveness(bounds_, nodes, act.healed, history_);
  } else {
    const auto at = std::find_if(flights_.begin(), flights_.end(), [&](const Flight& flight) {
      return flight.from == act.from && flight.to == act.node && digest_of(flight.message) == act.digest;
    });
    if (at == flights_.end()) return std::unexpected("there is no such message in flight");
    done.delivered = at->message;
    if (act.kind != ActKind::deliver_and_keep) flights_.erase(at);
    if (act.kind != ActKind::lose) {
      Move receive;
      receive.kind = MoveKind::receive;
      receive.from = act.from;
      receive.message = &*done.delivered;
      move(act.node, receive, done);
    }
  }
  const std::string text = to_text(act);
  chain_ = io::Hasher(chain_).add(std::as_bytes(std::span(text))).add(flights_.size()).value();
  return done;
}

void Playback::move(NodeId node, const Move& move, Done& done) {
  Replica& replica = replicas_[node.value - 1];
  const auto commit_before = static_cast<std::uint8_t>(replica.core().commit().value);
  if (move.kind == MoveKind::read) {
    history_.asked_at[(move.number - 1u) % kReadsMax] = static_cast<std::uint8_t>(history_.count + 1);
  }
  auto stepped = step_guarded(replica, move, bounds_);
  if (!stepped) {
    violation_ = model::violation("assertion", "node ", node, ": assertion: ", stepped.error());
    return;
  }
  judge(node, commit_before, *stepped);
  for (const Replica::Sent& sent : stepped->sent) flights_.push_back({node, sent.to, sent.message});
  done.sent = std::move(stepped->sent);
}

void Playback::judge(NodeId node, std::uint8_t commit_before, const Replica::Outcome& outcome) {
  if (!outcome.violation.empty()) {
    violation_ = model::violation("core", "node ", node, ": ", outcome.violation);
    return;
  }
  std::vector<Facts> facts;
  facts.reserve(replicas_.size());
  for (const Replica& replica : replicas_) facts.push_back(facts_of(replica));
  std::array<const Facts*, kNodesMax> nodes{};
  for (std::size_t i = 0; i < facts.size(); ++i) nodes[i] = &facts[i];
  const Happening happening = happening_of(replicas_[node.value - 1], outcome);
  violation_ = explorer::judge(history_, std::span(nodes.data(), facts.size()), commit_before, happening);
}

// ---- shortening

namespace {

// The oracle that the acts end in; nullptr: none, or they are impossible.
const char* ends_in(const Bounds& bounds, const std::vector<Act>& acts) {
  Playback playback(bounds);
  for (const Act& act : acts) {
    if (!playback.play(act)) return nullptr;
  }
  return playback.violation() ? playback.violation()->oracle : nullptr;
}

}  // namespace

std::vector<Act> shortened(const Bounds& bounds, std::vector<Act> acts) {
  const char* const oracle = ends_in(bounds, acts);
  if (oracle == nullptr) return acts;
  for (bool shorter = true; shorter;) {
    shorter = false;
    for (std::size_t i = acts.size(); i-- > 0;) {
      std::vector<Act> fewer = acts;
      fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(i));
      const char* const now = ends_in(bounds, fewer);
      if (now == nullptr || std::string_view(now) != oracle) continue;
      acts = std::move(fewer);
      shorter = true;
    }
  }
  return acts;
}

}  // namespace reel::explorer
