// How to write a state machine of your own, and to test it with a whole cluster: node/state_machine.h, harness/testing/cluster.h.
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <string_view>

#include "harness/testing/cluster.h"

namespace reel::testing::state_machine_test {
namespace {

// Who has which telephone number. Transactions say "ann=50", or "ann=" when she has none any more.
class PhoneBook final : public node::TransactionMachine {
 public:
  std::string name() const override { return "phone book 1"; }

  void apply_transaction(const log::Transaction& transaction) override {
    const Bytes data = Bytes::unowned(transaction.record.data);
    const std::size_t at = data.text().find('=');
    if (at == std::string_view::npos) return;  // somebody wrote something else
    const std::string who(data.text().substr(0, at));
    const std::string_view number = data.text().substr(at + 1);
    if (number.empty()) {
      numbers_.erase(who);
    } else {
      numbers_[who] = number;
    }
  }

  Bytes query(const Bytes& who) const override {
    const auto found = numbers_.find(who.text());
    return found == numbers_.end() ? Bytes() : Bytes::copy_of(found->second);
  }

  Snapshot snapshot() const override {
    return [next = numbers_.begin(), end = numbers_.end()]() mutable -> std::optional<Bytes> {
      if (next == end) return std::nullopt;
      const auto& [who, number] = *next++;
      return Bytes::copy_of(who + "=" + number);
    };
  }

  std::expected<void, std::string> restore(const Bytes& item) override {
    const std::size_t at = item.text().find('=');
    if (at == std::string_view::npos) return std::unexpected("an entry without a number");
    numbers_.emplace(item.text().substr(0, at), item.text().substr(at + 1));
    return {};
  }

 private:
  std::map<std::string, std::string, std::less<>> numbers_;
};

// States are saved after some 8 KiB of transactions, so that a short test sees everything that can happen to one.
ClusterOptions with_phone_book(std::uint64_t seed) {
  return {.seed = seed, .partitions = 2, .segment_bytes = 8192, .machine = [](std::uint32_t) {
            return std::make_unique<PhoneBook>();
          }};
}

std::string text_of(const Cluster& cluster) {
  const auto violation = cluster.violation();
  return violation ? violation->sentence : "";
}

void set(Client& client, const std::string& who, const std::string& number, std::uint32_t partition = 0) {
  ASSERT_TRUE(client.append({.data = who + "=" + number}, partition).has_value());
}

// So much that logs no longer begin with their first entry: whoever was away then needs a saved state.
void fill(Cluster& cluster, Client& client) {
  const std::uint32_t leader = cluster.leader();
  for (int i = 0; i < 1000 && cluster.log_begins(leader) < 60; ++i) {
    set(client, "name " + std::to_string(i % 50), std::string(300, '7') + std::to_string(i));
  }
  ASSERT_GE(cluster.log_begins(leader), 60u);
}

// Every node that runs says the same of everybody, when all have applied everything.
void expect_equal_answers(Cluster& cluster, Client& client) {
  const std::uint64_t all = client.high_water().value_or(0);
  for (std::uint32_t node = 1; node <= 3; ++node) {
    for (int i = 0; i < 600 && cluster.applied(node) < all; ++i) client.sleep(io::milliseconds(50));
    ASSERT_EQ(cluster.applied(node), all) << "node " << node;
    for (int i = 0; i < 50; ++i) {
      const std::string who = "name " + std::to_string(i);
      EXPECT_EQ(cluster.ask(node, who)->text, cluster.ask(cluster.leader(), who)->text) << node;
    }
  }
}

// A question right behind a transaction could be answered as if that had not been.
TEST(StateMachine, KnowsWhatWasCommitted) {
  Cluster cluster(with_phone_book(1));
  EXPECT_TRUE(cluster.run([&](Client& client) {
    set(client, "ann", "50");
    EXPECT_EQ(client.query("ann")->text, "50");
    EXPECT_EQ(client.query("bob")->text, "");
    EXPECT_EQ(client.query("ann", 1)->text, "");  // each partition has its own
    cluster.crash(cluster.leader());
    EXPECT_EQ(client.query("ann")->text, "50");
    set(client, "ann", "51");
    EXPECT_EQ(client.query("ann")->text, "51");
    EXPECT_EQ(client.query("ann")->applied, 2u);
  })) << text_of(cluster);
}

// Power that fails everywhere could take the machine's state along, or apply a transaction to it twice.
TEST(StateMachine, SurvivesAPowerLoss) {
  Cluster cluster(with_phone_book(2));
  EXPECT_TRUE(cluster.run([&](Client& client) {
    set(client, "ann", "50");
    set(client, "bob", "60", 1);
    fill(cluster, client);
    cluster.power_loss();
    EXPECT_EQ(client.query("ann")->text, "50");
    EXPECT_EQ(client.query("bob", 1)->text, "60");
    expect_equal_answers(cluster, client);
  })) << text_of(cluster);
}

// Every restored log begins with a base: it could be refused though nothing is missing, or confuse the machine.
TEST(StateMachine, IsRestoredOnlyWithAllTransactions) {
  Cluster cluster(with_phone_book(2));
  EXPECT_TRUE(cluster.run([&](Client& client) {
    EXPECT_FALSE(client.begin_at(7));
    ASSERT_TRUE(client.begin_at(0));
    set(client, "ann", "50");
    fill(cluster, client);
    cluster.power_loss();
    EXPECT_EQ(client.query("ann")->text, "50");
  })) << text_of(cluster);
}

// A node that was away for longer than the others keep their logs could go on with a hole in its state.
TEST(StateMachine, ComesToANodeThatWasAwayForLong) {
  Cluster cluster(with_phone_book(3));
  EXPECT_TRUE(cluster.run([&](Client& client) {
    set(client, "ann", "50");
    const std::uint32_t away = cluster.follower(1);
    const std::uint64_t had = cluster.applied(away);
    cluster.crash(away);
    set(client, "ann", "51");
    fill(cluster, client);
    cluster.restart(away);
    expect_equal_answers(cluster, client);
    EXPECT_GT(cluster.log_begins(away), had + 1);  // it got a saved state, not every transaction
    EXPECT_EQ(cluster.ask(away, "ann")->text, "51");
  })) << text_of(cluster);
}

// A new disk could begin with an empty machine, and its node answer from that.
TEST(StateMachine, ComesToANewDisk) {
  Cluster cluster(with_phone_book(4));
  EXPECT_TRUE(cluster.run([&](Client& client) {
    set(client, "ann", "50");
    fill(cluster, client);
    const std::uint32_t node = cluster.follower(1);
    cluster.replace_disk(node);
    cluster.restart(node);
    set(client, "bob", "60");
    expect_equal_answers(cluster, client);
    EXPECT_EQ(cluster.ask(node, "ann")->text, "50");
    EXPECT_EQ(cluster.ask(node, "bob")->text, "60");
  })) << text_of(cluster);
}

}  // namespace
}  // namespace reel::testing::state_machine_test
