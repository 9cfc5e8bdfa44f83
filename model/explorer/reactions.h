// What messages do to the states of their receivers, as four bits each. A search asks for it at every step, of all messages that
// a node was ever sent; so those of one state of a node lie side by side, and what lies there says mostly all: a message is
// answered in few ways, whatever the state of its receiver. Steps knows the same, and more, and is asked once.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "model/explorer/message_sets.h"
#include "model/explorer/steps.h"

namespace reel::explorer {

// What one transition sent, or another that sent the same: places among what Steps knows.
struct SentSpan {
  std::uint32_t first = 0;
  std::uint32_t count = 0;
};

class Reactions {
 public:
  Reactions(Steps& steps, const MessageSets& sets) : steps_(steps), sets_(sets) {}

  // What the flight does to the replica, which must be one of the node that it goes to.
  Effect effect(ReplicaNumber replica, FlightNumber flight) {
    const std::uint32_t known = code(replica, flight);
    return known >= kFirstAnswer ? Effect::answered : static_cast<Effect>(known - 1);
  }
  // What is sent then. Requires that it is answered.
  SentSpan answer(ReplicaNumber replica, FlightNumber flight) {
    const std::uint32_t known = code(replica, flight);
    if (known >= kFirstAnswer) return answers_[flight][known - kFirstAnswer];
    return sent_by(made(replica, flight));
  }
  static SentSpan sent_by(const Transition& transition) { return {transition.first_sent, transition.sent}; }
  bool are_equal(SentSpan one, SentSpan other) const;
  [[gnu::always_inline]] void prefetch(ReplicaNumber replica) const {
    if (const std::size_t at = replica * stride_; at < words_.size()) __builtin_prefetch(&words_[at]);
  }
  std::size_t bytes() const {
    return words_.capacity() * sizeof(std::uint64_t) + answers_.capacity() * sizeof(Answers);
  }

 private:
  // A code of 0 was not asked for yet; the next are 1 + an effect; those from here on name an answer.
  static constexpr std::uint32_t kFirstAnswer = 2 + static_cast<std::uint32_t>(Effect::judged);
  static constexpr std::uint32_t kInWord = 16;
  using Answers = std::array<SentSpan, 16 - kFirstAnswer>;

  std::uint32_t code(ReplicaNumber replica, FlightNumber flight) {
    const std::uint32_t place = sets_.flight(flight).place;
    const std::size_t at = replica * stride_ + place / kInWord;
    if (place < stride_ * kInWord && at < words_.size()) {
      const std::uint64_t known = words_[at] >> place % kInWord * 4 & 15;
      if (known != 0) return static_cast<std::uint32_t>(known);
    }
    return learn(replica, flight);
  }
  const Transition& made(ReplicaNumber replica, FlightNumber flight) const;
  std::uint32_t learn(ReplicaNumber replica, FlightNumber flight);
  std::uint32_t code_of(ReplicaNumber replica, FlightNumber flight);
  void widen(std::size_t stride);

  Steps& steps_;
  const MessageSets& sets_;
  std::size_t stride_ = 1;            // words for each replica
  std::vector<std::uint64_t> words_;  // by replica, and by place of the flight among those to its node
  std::vector<Answers> answers_;      // by flight
};

}  // namespace reel::explorer
