#include "model/explorer/steps.h"

#include <algorithm>
#include <span>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"
#include "model/explorer/message_sets.h"

namespace reel::explorer {
namespace {

constexpr std::size_t kReplicaBytes = 2048;  // a core with its vectors, about

std::uint64_t digest_of(const std::vector<std::uint64_t>& words, std::uint64_t seed) {
  return io::digest64(std::as_bytes(std::span(words)), seed);
}

}  // namespace

std::uint32_t NumberTable::find(std::uint64_t key) const {
  const std::size_t mask = slots_.size() - 1;
  for (std::size_t at = mixed(key) & mask;; at = (at + 1) & mask) {
    if (slots_[at].key == key) return slots_[at].number;
    if (slots_[at].key == 0) return kAbsent;
  }
}

void NumberTable::insert(std::uint64_t key, std::uint32_t number) {
  REEL_CHECK(key != 0);
  if ((used_ + 1) * 2 > slots_.size()) {
    std::vector<Slot> old(slots_.size() * 2);
    old.swap(slots_);
    used_ = 0;
    for (const Slot& slot : old) {
      if (slot.key != 0) insert(slot.key, slot.number);
    }
  }
  const std::size_t mask = slots_.size() - 1;
  std::size_t at = mixed(key) & mask;
  while (slots_[at].key != 0) at = (at + 1) & mask;
  slots_[at] = {key, number};
  ++used_;
}

std::size_t MoveTable::insert(MoveCode move, std::uint32_t number) {
  REEL_CHECK(move != 0);
  std::size_t more = 0;
  if ((std::size_t{used_} + 1) * 3 > slots_.size() * 2) {
    std::vector<Slot> old(std::max<std::size_t>(slots_.size() * 2, 8));
    old.swap(slots_);
    more = (slots_.size() - old.size()) * sizeof(Slot);
    used_ = 0;
    for (const Slot& slot : old) {
      if (slot.move != 0) insert(slot.move, slot.number);
    }
  }
  const std::size_t mask = slots_.size() - 1;
  std::size_t at = place(move) & mask;
  while (slots_[at].move != 0) at = (at + 1) & mask;
  slots_[at] = {move, number};
  ++used_;
  return more;
}

Steps::Steps(const Bounds& bounds, bool skeletons) : bounds_(bounds), keeps_skeletons_(skeletons) {
  std::vector<NodeId> names;
  for (std::uint32_t i = 1; i <= bounds.nodes; ++i) names.push_back(NodeId(i));
  const auto slow_end = names.begin() + std::min(bounds.slow_disks, bounds.nodes);
  do {
    const bool keeps_slow =
        std::all_of(names.begin(), slow_end, [&](NodeId name) { return name.value <= bounds.slow_disks; });
    if (keeps_slow) names_.push_back(names);
  } while (bounds.is_symmetric() && std::next_permutation(names.begin(), names.end()));
  messages_.push_back(nullptr);  // 0 is none
  message_digests_.push_back(0);
}

Steps::~Steps() = default;

ReplicaNumber Steps::initial(std::uint32_t node) { return number_of(Replica(bounds_, NodeId(node + 1))); }

ReplicaInfo Steps::info_of(const Replica& replica) const {
  ReplicaInfo info;
  info.facts = facts_of(replica);
  for (std::uint8_t kind = 1; kind <= kMoveKindMax; ++kind) {
    if (replica.allows(move_of(simple(static_cast<MoveKind>(kind))), bounds_)) info.moves |= 1u << kind;
  }
  info.heeds_contact = replica.core().in_contact() && replica.core().role() != Role::leader;
  info.appends = static_cast<std::uint8_t>(replica.unfinished_appends());
  info.saves = static_cast<std::uint8_t>(replica.unfinished_saves());
  info.node = static_cast<std::uint8_t>(replica.core().options().self.value - 1);
  info.node_class = class_of(replica);
  info.may_mark = replica.may_mark();
  info.may_seem_torn = replica.may_seem_torn(bounds_);
  for (std::uint32_t index = 1; index <= info.facts.length; ++index) {
    const bool damaged = replica.core().fault_at(Index(index)) != nullptr;
    info.damaged |= static_cast<std::uint16_t>((damaged ? 1u : 0u) << index);
    info.may_rots |= static_cast<std::uint16_t>((replica.may_rot(Index(index)) ? 1u : 0u) << index);
  }
  return info;
}

ReplicaNumber Steps::number_of(Replica&& replica) {
  words_.clear();
  replica.put_words(names_.front(), bounds_.ignored(), words_);
  const std::uint64_t first = digest_of(words_, 1) | 1;
  const std::uint64_t second = digest_of(words_, 2);
  const std::uint32_t known = replica_numbers_.find(first);
  if (known != NumberTable::kAbsent) {
    REEL_CHECK(second_digests_[known] ==
               second);  // else 64 bits met by accident: start again with another seed
    return known;
  }
  const auto number = static_cast<ReplicaNumber>(replicas_.size());
  replica_numbers_.insert(first, number);
  second_digests_.push_back(second);
  infos_.push_back(info_of(replica));
  briefs_.push_back({infos_.back().node_class, infos_.back().heeds_contact});
  moves_.emplace_back();
  raft::Ignored skeleton = bounds_.ignored();
  skeleton.contact = true;
  for (const std::vector<NodeId>& names : names_) {
    words_.clear();
    replica.put_words(names, bounds_.ignored(), words_);
    digests_.push_back(digest_of(words_, 3));
    if (!keeps_skeletons_) continue;
    words_.clear();
    replica.put_words(names, skeleton, words_);
    skeletons_.push_back(digest_of(words_, 4));
  }
  replicas_.push_back(std::make_unique<Replica>(std::move(replica)));
  return number;
}

bool Steps::is(ReplicaNumber number, const Replica& replica) {
  words_.clear();
  replica.put_words(names_.front(), bounds_.ignored(), words_);
  return digest_of(words_, 2) == second_digests_[number];
}

MessageNumber Steps::number_of(const PeerMessage& message) {
  words_.clear();
  put_words(message, words_);
  const std::uint64_t digest = digest_of(words_, 5) | 1;
  const std::uint32_t known = message_numbers_.find(digest);
  if (known != NumberTable::kAbsent) {
    REEL_CHECK(*messages_[known] == message);
    return static_cast<MessageNumber>(known);
  }
  REEL_CHECK(messages_.size() < UINT16_MAX);
  message_numbers_.insert(digest, static_cast<std::uint32_t>(messages_.size()));
  messages_.push_back(std::make_unique<PeerMessage>(message));
  message_digests_.push_back(digest);
  return static_cast<MessageNumber>(messages_.size() - 1);
}

Move Steps::move_of(MoveCode code) const {
  Move move;
  move.kind = kind_of(code);
  const std::uint32_t from = code >> 20 & 15;
  const std::uint32_t rest = code & 0xfffff;
  if (move.kind == MoveKind::receive) {
    move.from = NodeId(from + 1);
    move.message = messages_[rest].get();
  } else if (move.kind == MoveKind::crash) {
    move.mark = (from & 1) != 0;
    move.torn = static_cast<std::uint8_t>(from >> 1);
    move.appends = static_cast<std::uint8_t>(rest >> 8);
    move.saves = static_cast<std::uint8_t>(rest);
  } else {
    move.number = static_cast<std::uint8_t>(rest);
  }
  return move;
}

std::uint32_t Steps::make_first(ReplicaNumber replica, MoveCode move) {
  const Transition made = make(replica, move);
  const Effect effect = made.judged || made.violation != 0 ? Effect::judged
                        : made.next != replica             ? Effect::changes
                        : made.sent > 0                    ? Effect::answered
                                                           : Effect::none;
  REEL_CHECK(transitions_.size() < MoveTable::kAbsent / 4);
  const auto number =
      static_cast<std::uint32_t>(transitions_.size() * 4 + static_cast<std::uint32_t>(effect));
  transitions_.push_back(made);
  moves_bytes_ += moves_[replica].insert(move, number);
  return number;
}

Transition Steps::make(ReplicaNumber number, MoveCode code) {
  Transition made;
  made.first_sent = static_cast<std::uint32_t>(sent_.size());
  Replica replica = *replicas_[number];
  auto stepped = step_guarded(replica, move_of(code), bounds_);
  if (!stepped) {
    sentences_.push_back("assertion: " + stepped.error());
    made.violation = static_cast<std::uint32_t>(sentences_.size());
    made.next = number;
    return made;
  }
  const Replica::Outcome& outcome = *stepped;
  if (!outcome.violation.empty()) {
    sentences_.push_back(outcome.violation);
    made.violation = static_cast<std::uint32_t>(sentences_.size());
  }
  made.happening = happening_of(replica, outcome);
  made.next = number_of(std::move(replica));
  for (const Replica::Sent& sent : outcome.sent) {
    sent_.push_back({static_cast<std::uint8_t>(sent.to.value - 1), number_of(sent.message)});
    ++made.sent;
  }
  const Happening& happening = made.happening;
  made.judged = happening.became_leader || happening.committed || happening.truncated ||
                happening.ready[0] != 0 || happening.ready[1] != 0 ||
                infos_[made.next].facts.log != infos_[number].facts.log;
  return made;
}

std::size_t Steps::bytes() const {
  return replicas_.size() * (kReplicaBytes + sizeof(ReplicaInfo)) +
         (digests_.size() + skeletons_.size() + second_digests_.size()) * 8 +
         transitions_.size() * sizeof(Transition) + sent_.size() * sizeof(SentMessage) +
         moves_.capacity() * sizeof(MoveTable) + moves_bytes_ + replica_numbers_.bytes();
}

}  // namespace reel::explorer
