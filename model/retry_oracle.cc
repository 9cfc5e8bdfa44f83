#include "model/retry_oracle.h"

namespace reel::model {
namespace {

bool frees_a_name(io::DiskVerb verb) { return verb == io::DiskVerb::remove || verb == io::DiskVerb::rename; }
bool changes_names(io::DiskVerb verb) { return verb == io::DiskVerb::create || frees_a_name(verb); }

}  // namespace

std::optional<Violation> RetryOracle::asked(NodeId node, const io::DiskRequest& request, io::Instant at) {
  if (!changes_names(request.verb)) return std::nullopt;
  Life& life = lives_[node];
  const Request& what = life.in_flight[request.op] = {request.verb, request.name};
  if (life.refused.empty()) return std::nullopt;
  if (frees_a_name(request.verb)) {
    const auto creation = life.refused.find({io::DiskVerb::create, request.name});
    if (creation != life.refused.end()) creation->second.taken = 0;
  }
  const auto found = life.refused.find(what);
  if (found == life.refused.end()) return std::nullopt;
  Refusals& refusals = found->second;
  refusals.at_once = at - refusals.last < kPauseMin ? refusals.at_once + 1 : 0;
  if (refusals.at_once <= kAtOnceMax) return std::nullopt;
  return violation("retry-storm", "node ", node, " has asked its disk to ", io::name_of(request.verb),
                   " a file ", refusals.at_once, " times without a pause; it is ", request.name);
}

std::optional<Violation> RetryOracle::answered(NodeId node, const io::DiskResult& result, io::Instant at) {
  if (!changes_names(result.verb)) return std::nullopt;
  Life& life = lives_[node];
  const auto asked = life.in_flight.extract(result.op);
  if (asked.empty()) return std::nullopt;
  const Request& what = asked.mapped();
  if (result.status == io::DiskStatus::ok) {
    life.refused.erase(what);
    return std::nullopt;
  }
  Refusals& refusals = life.refused[what];
  refusals.last = at;
  if (result.verb == io::DiskVerb::create && result.status == io::DiskStatus::exists) ++refusals.taken;
  if (refusals.taken <= kTakenMax) return std::nullopt;
  return violation("name-taken", "node ", node, " has found the name of a file taken ", refusals.taken,
                   " times, and does nothing about it; it is ", what.second);
}

}  // namespace reel::model
