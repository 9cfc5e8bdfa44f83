#include "harness/simulation/workloads/bank_client.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "harness/simulation/workloads/bank_operation.h"

namespace reel::harness {
namespace {

using BankVerb = model::BankOperation::Verb;
using Kind = client::SubmitOutcome::Kind;

enum : std::uint32_t { kBankDraw = 30 };

log::LockKey existence_of(std::uint32_t account) {
  return log::lock_key("account " + std::to_string(account), 1);
}
log::LockKey balance_of(std::uint32_t account) {
  return log::lock_key("balance " + std::to_string(account), 1);
}

model::LockRequest request_of(const client::Prepared& prepared, const std::optional<TxnId>& based_on) {
  return {prepared.write_locks, prepared.read_locks, prepared.append_locks, based_on};
}

// What an operation does to the bank's lists, as its locks say.
struct ListUse {
  std::uint64_t list = 0;
  bool read = false;
  bool appended = false;
};
std::vector<ListUse> lists_of(const model::BankOperation& operation) {
  const auto existence = [](std::uint32_t account) { return std::uint64_t{account} * 2; };
  const auto balance = [](std::uint32_t account) { return std::uint64_t{account} * 2 + 1; };
  switch (operation.verb) {
    case BankVerb::open: return {{existence(operation.account), true, true}};
    case BankVerb::deposit:
      return {{existence(operation.account), true, false}, {balance(operation.account), false, true}};
    case BankVerb::transfer:
      return {{existence(operation.account), true, false},
              {existence(operation.to), true, false},
              {balance(operation.account), true, true},
              {balance(operation.to), true, true}};
    case BankVerb::close:
      return {{existence(operation.account), true, true}, {balance(operation.account), true, true}};
  }
  return {};
}

class BankProgram final : public SubmittingProgram {
 public:
  BankProgram(io::Ports& ports, const SubmittingPlan& plan, std::uint32_t accounts, SubmittingMemory& memory,
              Oracles& oracles, sim::Decisions& decisions)
      : SubmittingProgram(ports, plan, memory, oracles, decisions, kBankDraw), account_count_(accounts) {}

 private:
  struct Account {
    bool open = false;
    std::uint64_t balance = 0;
  };
  // What a teller was asked for; the amount is found when it is executed.
  struct Order {
    BankVerb verb{};
    std::uint32_t account = 0;
    std::uint32_t to = 0;
    std::uint64_t amount = 0;
    std::vector<model::LockRequest> attempts;    // what each asked for
    std::optional<ClientHistory::Attempt> kept;  // the last, in the history
  };

  model::BankRequest request_of(client::SubmitId id) const {
    return {plan_.self.value, memory_.lives, id.value};
  }

  io::Duration draw(client::SubmitId id) override;
  std::optional<client::Prepared> execute(const client::View& view) override;
  void apply(const log::Transaction& transaction) override;
  void end(const client::SubmitOutcome& outcome) override;

  Order draw_order();
  std::optional<client::Prepared> prepare(Order& order, model::BankOperation& operation) const;
  void keep(Order& order, const model::BankOperation& operation);
  void check_refusal(const Order& order, const Refusal& refusal, std::uint32_t attempt);
  void book(const model::BankOperation& operation);

  std::uint32_t account_count_;
  std::map<std::uint32_t, Account> accounts_;  // the view
  std::map<client::SubmitId, Order> orders_;   // outstanding
};

// ---- orders -----------------------------------------------------------------------------------------------------

// Mostly what the view allows; what the bank forbids by then is vetoed.
BankProgram::Order BankProgram::draw_order() {
  Order order;
  const std::uint64_t verb = choices_.below(20, 1);  // neutral: open it, or deposit
  order.account = static_cast<std::uint32_t>(choices_.below(account_count_));
  order.to =
      (order.account + 1 + static_cast<std::uint32_t>(choices_.below(account_count_ - 1))) % account_count_;
  order.amount = 1 + choices_.below(1000);
  const bool open = accounts_[order.account].open;
  if (verb == 0 || (!open && verb < 16)) {
    order.verb = BankVerb::open;
  } else {
    order.verb = verb < 8 ? BankVerb::deposit : verb < 17 ? BankVerb::transfer : BankVerb::close;
  }
  return order;
}

io::Duration BankProgram::draw(client::SubmitId id) {
  orders_.emplace(id, draw_order());
  return draw_patience();
}

// ---- execution --------------------------------------------------------------------------------------------------

std::optional<client::Prepared> BankProgram::execute(const client::View& view) {
  std::uint64_t held = 0;
  for (const auto& [number, account] : accounts_) held += account.balance;
  oracles_.bank_viewed(view.applied, held);
  Order& order = orders_.at(view.submit);
  if (view.refusal) check_refusal(order, *view.refusal, view.refused);
  order.attempts.emplace_back();
  // It is executed again because it can no longer commit as it was.
  if (order.kept) memory_.history.aborted(*order.kept);
  order.kept.reset();
  model::BankOperation operation{order.verb,   order.account,           order.to,
                                 order.amount, request_of(view.submit), order.attempts.size()};
  std::optional<client::Prepared> prepared = prepare(order, operation);
  if (!prepared) return prepared;
  order.attempts.back() = harness::request_of(*prepared, view.applied);
  keep(order, operation);
  return prepared;
}

// As the checker sees it.
void BankProgram::keep(Order& order, const model::BankOperation& operation) {
  ClientHistory& history = memory_.history;
  order.kept = history.begin(plan_.clock());
  for (const ListUse& use : lists_of(operation)) {
    if (use.read) history.read(*order.kept, use.list);
    if (use.appended) history.append(*order.kept, use.list, value_of(operation));
  }
}

// The rules of the bank, on the view. Nothing: they forbid it.
std::optional<client::Prepared> BankProgram::prepare(Order& order, model::BankOperation& operation) const {
  const auto account_of = [this](std::uint32_t number) {
    const auto found = accounts_.find(number);
    return found == accounts_.end() ? Account{} : found->second;
  };
  const Account account = account_of(order.account);
  if (account.open == (order.verb == BankVerb::open)) return std::nullopt;
  client::Prepared prepared;
  const log::LockKey existence = existence_of(order.account);
  const log::LockKey balance = balance_of(order.account);
  switch (order.verb) {
    case BankVerb::open: prepared.write_locks = {existence}; break;
    case BankVerb::deposit:
      prepared.read_locks = {existence};
      prepared.append_locks = {balance};
      break;
    case BankVerb::transfer:
      if (account.balance == 0 || !account_of(order.to).open) return std::nullopt;
      operation.amount = std::min(order.amount, account.balance);
      prepared.read_locks = {existence, existence_of(order.to)};
      prepared.write_locks = {balance, balance_of(order.to)};
      break;
    case BankVerb::close:
      operation.amount = account.balance;
      prepared.write_locks = {existence, balance};
      break;
  }
  prepared.data = encode(operation);
  return prepared;
}

void BankProgram::check_refusal(const Order& order, const Refusal& refusal, std::uint32_t attempt) {
  if (attempt == 0 || attempt > order.attempts.size()) {
    return oracles_.complain("submit-view", "a refusal of an attempt that was never made");
  }
  const model::LockRequest& locks = order.attempts[attempt - 1];
  if (refusal.code == RefusalCode::conflict) {
    oracles_.conflicted(kBankGroup, locks, refusal.lock, refusal.id);
  } else if (refusal.code == RefusalCode::stale) {
    oracles_.stale(kBankGroup, locks, refusal.id);
  }
}

// ---- the view ---------------------------------------------------------------------------------------------------

void BankProgram::apply(const log::Transaction& transaction) {
  const auto operation = parse_bank_operation(transaction.record.data);
  if (!operation) return oracles_.complain("bank-rule", "the bank's log holds something else");
  book(*operation);
}

void BankProgram::book(const model::BankOperation& operation) {
  for (const ListUse& use : lists_of(operation)) {
    if (use.appended) memory_.history.apply(use.list, value_of(operation));
  }
  Account& account = accounts_[operation.account];
  switch (operation.verb) {
    case BankVerb::open: account.open = true; break;
    case BankVerb::deposit: account.balance += operation.amount; break;
    case BankVerb::transfer:
      account.balance -= operation.amount;
      accounts_[operation.to].balance += operation.amount;
      break;
    case BankVerb::close: account = {}; break;
  }
}

// ---- outcomes ---------------------------------------------------------------------------------------------------

void BankProgram::end(const client::SubmitOutcome& outcome) {
  const Order& order = orders_.at(outcome.submit);
  model::BankOutcome told = model::BankOutcome::never;
  switch (outcome.kind) {
    case Kind::committed:
      told = model::BankOutcome::committed;
      memory_.history.committed(*order.kept, plan_.clock());
      break;
    case Kind::conflict:
    case Kind::stale: check_refusal(order, *outcome.refusal, outcome.refused); break;
    case Kind::vetoed: break;
    case Kind::burned:
      if (outcome.sequence.value > 0) oracles_.burned(kBankGroup, outcome.session, outcome.sequence);
      break;
    case Kind::failed:
      oracles_.gave_up(plan_.self, "client-refused", "a submit was refused: " + outcome.error->text);
      break;
    case Kind::unknown: told = model::BankOutcome::unknown; break;
  }
  if (told == model::BankOutcome::never && order.kept) memory_.history.aborted(*order.kept);
  oracles_.banked(request_of(outcome.submit), told, outcome.id, order.attempts.size());
  orders_.erase(outcome.submit);
}

}  // namespace

std::unique_ptr<io::Host> make_bank_client(io::Ports& ports, const SubmittingPlan& plan,
                                           std::uint32_t accounts, SubmittingMemory& memory, Oracles& oracles,
                                           sim::Decisions& decisions) {
  return std::make_unique<BankProgram>(ports, plan, accounts, memory, oracles, decisions);
}

}  // namespace reel::harness
