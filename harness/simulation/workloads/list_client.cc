#include "harness/simulation/workloads/list_client.h"

#include <map>
#include <optional>
#include <string>

#include "io/ports/endian.h"

namespace reel::harness {
namespace {

using Kind = client::SubmitOutcome::Kind;
using Verb = model::Access::Verb;

enum : std::uint32_t { kListDraw = 40 };
constexpr std::size_t kListMax = 48;  // then a new one is begun
constexpr std::uint64_t kValuesOfOneClient = 1'000'000'000;

// Of a transaction, as it lies in its data: 16 bytes each, little-endian, key and value.
struct Append {
  std::uint64_t key = 0;
  std::uint64_t value = 0;
};

std::vector<std::byte> encode(const std::vector<Append>& appends) {
  std::vector<std::byte> data(appends.size() * 16);
  for (std::size_t each = 0; each < appends.size(); ++each) {
    io::store(data.data() + each * 16, appends[each].key);
    io::store(data.data() + each * 16 + 8, appends[each].value);
  }
  return data;
}

class ListProgram final : public SubmittingProgram {
 public:
  ListProgram(io::Ports& ports, const SubmittingPlan& plan, std::uint32_t keys, ListMemory& memory,
              Oracles& oracles, sim::Decisions& decisions)
      : SubmittingProgram(ports, plan, memory, oracles, decisions, kListDraw),
        keys_(keys),
        values_(memory.values),
        generations_(keys) {}

 private:
  // What a client was asked for; which list that is shows when it is executed.
  struct Step {
    Verb verb{};
    std::uint32_t list = 0;
  };
  struct Order {
    std::vector<Step> steps;
    bool strict = false;    // write locks wherever they do
    std::size_t bytes = 0;  // of its data
    std::vector<ClientHistory::Attempt> attempts;
  };

  io::Duration draw(client::SubmitId id) override;
  std::optional<client::Prepared> execute(const client::View& view) override;
  void apply(const log::Transaction& transaction) override;
  void end(const client::SubmitOutcome& outcome) override;

  Order draw_order();
  std::uint64_t newest(std::uint32_t list);

  std::uint32_t keys_;
  std::uint64_t& values_;
  std::vector<std::uint64_t> generations_;    // of each list: which one is in use, as far as the view shows
  std::map<client::SubmitId, Order> orders_;  // outstanding
};

// ---- orders -----------------------------------------------------------------------------------------------------

ListProgram::Order ListProgram::draw_order() {
  Order order;
  for (std::uint64_t steps = 1 + choices_.below(4); steps > 0; --steps) {
    const bool reads = choices_.below(2) == 0;
    order.steps.push_back(
        {reads ? Verb::read : Verb::write, static_cast<std::uint32_t>(choices_.below(keys_))});
  }
  order.strict = choices_.one_in(3);
  return order;
}

io::Duration ListProgram::draw(client::SubmitId id) {
  const io::Duration patience = draw_patience();
  orders_.emplace(id, draw_order());
  return patience;
}

// ---- execution --------------------------------------------------------------------------------------------------

std::uint64_t ListProgram::newest(std::uint32_t list) {
  std::uint64_t& generation = generations_[list];
  while (memory_.history.length(generation * keys_ + list) >= kListMax) ++generation;
  return generation * keys_ + list;
}

std::optional<client::Prepared> ListProgram::execute(const client::View& view) {
  Order& order = orders_.at(view.submit);
  ClientHistory& history = memory_.history;
  // It is executed again because it can no longer commit as it was.
  if (!order.attempts.empty()) history.aborted(order.attempts.back());
  const ClientHistory::Attempt attempt = history.begin(plan_.clock());
  order.attempts.push_back(attempt);
  struct Uses {
    bool read = false;
    bool appended = false;
  };
  std::map<std::uint64_t, Uses> lists;
  std::vector<Append> appends;
  for (const Step& step : order.steps) {
    const std::uint64_t list = newest(step.list);
    if (step.verb == Verb::read) {
      lists[list].read = true;
      history.read(attempt, list);
    } else {
      lists[list].appended = true;
      appends.push_back({list, plan_.self.value * kValuesOfOneClient + ++values_});
      history.append(attempt, list, appends.back().value);
    }
  }
  client::Prepared prepared;
  prepared.data = encode(appends);
  order.bytes = prepared.data.size();
  for (const auto& [list, uses] : lists) {
    const log::LockKey lock = log::lock_key("list " + std::to_string(list), 1);
    if (uses.appended && order.strict) {
      prepared.write_locks.push_back(lock);
      continue;
    }
    if (uses.read) prepared.read_locks.push_back(lock);
    if (uses.appended) prepared.append_locks.push_back(lock);
  }
  return prepared;
}

void ListProgram::apply(const log::Transaction& transaction) {
  const std::span<const std::byte> data = transaction.record.data;
  for (std::size_t at = 0; at + 16 <= data.size(); at += 16) {
    memory_.history.apply(io::load<std::uint64_t>(data.data() + at),
                          io::load<std::uint64_t>(data.data() + at + 8));
  }
}

// ---- outcomes ---------------------------------------------------------------------------------------------------

void ListProgram::end(const client::SubmitOutcome& outcome) {
  const Order& order = orders_.at(outcome.submit);
  switch (outcome.kind) {
    case Kind::committed: memory_.history.committed(order.attempts.back(), plan_.clock()); break;
    case Kind::failed:
      if (outcome.error->code != ErrorCode::too_large || order.bytes <= plan_.bytes_taken)
        oracles_.gave_up(plan_.self, "client-refused", "a submit was refused: " + outcome.error->text);
      [[fallthrough]];
    case Kind::conflict:
    case Kind::stale:
    case Kind::vetoed:
    case Kind::burned:
      if (!order.attempts.empty()) memory_.history.aborted(order.attempts.back());
      break;
    case Kind::unknown: break;
  }
  orders_.erase(outcome.submit);
}

}  // namespace

std::unique_ptr<io::Host> make_list_client(io::Ports& ports, const SubmittingPlan& plan, std::uint32_t keys,
                                           ListMemory& memory, Oracles& oracles, sim::Decisions& decisions) {
  return std::make_unique<ListProgram>(ports, plan, keys, memory, oracles, decisions);
}

}  // namespace reel::harness
