#include "model/explorer/reactions.h"

#include <algorithm>

namespace reel::explorer {

const Transition& Reactions::made(ReplicaNumber replica, FlightNumber number) const {
  const Flight& flight = sets_.flight(number);
  return steps_.transition(replica, Steps::receive(flight.from, flight.message));
}

bool Reactions::are_equal(SentSpan one, SentSpan other) const {
  if (one.count != other.count) return false;
  for (std::uint32_t i = 0; i < one.count; ++i) {
    const SentMessage& a = steps_.sent(one.first + i);
    const SentMessage& b = steps_.sent(other.first + i);
    if (a.to != b.to || a.message != b.message) return false;
  }
  return true;
}

std::uint32_t Reactions::code_of(ReplicaNumber replica, FlightNumber flight) {
  const Flight& known = sets_.flight(flight);
  const Effect effect = steps_.effect(replica, Steps::receive(known.from, known.message));
  const std::uint32_t plain = 1 + static_cast<std::uint32_t>(effect);
  if (effect != Effect::answered) return plain;
  const SentSpan answer = sent_by(made(replica, flight));
  if (flight >= answers_.size()) answers_.resize(flight + 1u);
  Answers& answers = answers_[flight];
  for (std::uint32_t i = 0; i < answers.size(); ++i) {
    if (answers[i].count == 0) answers[i] = answer;
    if (are_equal(answers[i], answer)) return kFirstAnswer + i;
  }
  return plain;
}

std::uint32_t Reactions::learn(ReplicaNumber replica, FlightNumber flight) {
  const std::uint64_t code = code_of(replica, flight);
  const std::size_t place = sets_.flight(flight).place;
  if (place >= stride_ * kInWord) widen(std::max(stride_ * 2, place / kInWord + 1));
  const std::size_t at = replica * stride_ + place / kInWord;
  if (at >= words_.size()) words_.resize(steps_.replicas() * stride_);
  words_[at] |= code << place % kInWord * 4;
  return static_cast<std::uint32_t>(code);
}

void Reactions::widen(std::size_t stride) {
  std::vector<std::uint64_t> wider(steps_.replicas() * stride);
  for (std::size_t at = 0; at < words_.size(); ++at) wider[at / stride_ * stride + at % stride_] = words_[at];
  words_ = std::move(wider);
  stride_ = stride;
}

}  // namespace reel::explorer
