#include "harness/simulation/workloads/query_client.h"

#include "harness/simulation/workloads/insistent_caller.h"
#include "io/ports/endian.h"

namespace reel::harness {
namespace {

// After those of other clients (log_client.cc, lock_client.cc).
enum : std::uint32_t { kWhom = 80, kQuestion, kThink };

class QueryClient {
 public:
  QueryClient(const QueryPlan& plan, QueryMemory& memory, Oracles& oracles, sim::Decisions& decisions)
      : plan_(plan),
        memory_(memory),
        oracles_(oracles),
        decisions_(decisions),
        leader_(plan.nodes, plan.self, *plan.call_codec, plan.seed) {
    memory_.operations.give_up_open();
  }

  void run(sim::FiberHost& host) {
    while (memory_.operations.begun < plan_.operations) {
      const std::uint64_t number = memory_.operations.begun++;
      ask(host, number);
      ++memory_.operations.ended;
      host.sleep({static_cast<std::int64_t>(
          decisions_.pause(key(kThink, number), static_cast<std::uint64_t>(plan_.think_mean.ns)))});
    }
  }

 private:
  sim::ChoiceKey key(std::uint32_t place, std::uint64_t counter) const {
    return {sim::Choice::workload, place, static_cast<std::uint32_t>(plan_.self.value), counter};
  }

  // Half of them of the leader, the others of any node.
  void ask(sim::FiberHost& host, std::uint64_t number) {
    const std::uint64_t whom = decisions_.below(key(kWhom, number), 2 * plan_.nodes.size());
    const std::uint64_t words = decisions_.bits(key(kQuestion, number));
    std::vector<std::byte> question(sizeof words);
    io::store(question.data(), words);
    question.resize(words % (sizeof words + 1));
    const QueryCall call{plan_.group, whom >= plan_.nodes.size(), Bytes::copy_of(question)};
    InsistentCaller anybody(plan_.nodes, NodeId(whom), *plan_.call_codec, plan_.seed + number);
    const TxnId before = oracles_.told(plan_.group);
    const auto result =
        (call.linearizable ? leader_ : anybody).insist<QueryResult>(host, call, plan_.call_timeout);
    if (result) return oracles_.answered(call, before, *result);
    oracles_.complain("client-refused", "a question was refused: " + result.error().text);
  }

  QueryPlan plan_;
  QueryMemory& memory_;
  Oracles& oracles_;
  sim::Decisions& decisions_;
  InsistentCaller leader_;
};

}  // namespace

std::unique_ptr<io::Host> make_query_client(io::Ports& ports, const QueryPlan& plan, QueryMemory& memory,
                                            Oracles& oracles, sim::Decisions& decisions) {
  auto client = std::make_shared<QueryClient>(plan, memory, oracles, decisions);
  return std::make_unique<sim::FiberHost>(ports, [client](sim::FiberHost& host) { client->run(host); });
}

}  // namespace reel::harness
