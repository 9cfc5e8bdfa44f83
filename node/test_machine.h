// A state machine for tests: keeps the data of all transactions that have any, and answers how many there are and what the one
// with this number was.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "node/state_machine.h"

namespace reel::node {

class TestMachine final : public TransactionMachine {
 public:
  explicit TestMachine(std::string name = "test 1") : name_(std::move(name)) {}

  const std::vector<Bytes>& items() const { return items_; }

  std::string name() const override { return name_; }
  void apply_transaction(const log::Transaction& transaction) override {
    if (!transaction.record.data.empty()) items_.push_back(Bytes::copy_of(transaction.record.data));
  }
  Bytes query(const Bytes& question) const override {
    if (question.empty()) return Bytes::copy_of(std::to_string(items_.size()));
    const std::size_t number = std::stoul(std::string(question.text()));
    return number < items_.size() ? items_[number] : Bytes();
  }
  Snapshot snapshot() const override {
    return [this, next = std::size_t{0}]() mutable -> std::optional<Bytes> {
      return next < items_.size() ? std::optional(items_[next++]) : std::nullopt;
    };
  }
  std::expected<void, std::string> restore(const Bytes& item) override {
    if (item.text() == "poison") return std::unexpected("it is poison");
    items_.push_back(item);
    return {};
  }

 private:
  std::string name_;
  std::vector<Bytes> items_;
};

}  // namespace reel::node
