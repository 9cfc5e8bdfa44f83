// A user's state machine in a node: saved, restored, asked (state_machine.h).
#include "node/state_machine.h"

#include <gtest/gtest.h>

#include "node/log/record.h"
#include "node/test_alone.h"
#include "node/test_machine.h"

namespace reel::node {
namespace {

NodeOptions with_machine(const std::string& name) {
  NodeOptions options = small();
  options.group.compactor.segment_bytes = 4096;
  options.group.compactor.growth_per_snapshot = 1;
  if (!name.empty()) {
    options.group.machine = [name](std::uint32_t) { return std::make_unique<TestMachine>(name); };
  }
  return options;
}

// A node that is a whole cluster, with a client.
struct Served {
  Served(const journal::TestDisk::Image& image, std::uint64_t life, const std::string& machine)
      : alone(image, life, with_machine(machine)) {
    alone.until([&] { return alone.leads(1); });
  }
  template <class Result>
  const Result* ask(const ClientCall& call) {
    alone.ask(++calls, call);
    alone.until([&] { return alone.answered<Result>(calls) || alone.answered<CallError>(calls); });
    return alone.answer<Result>(calls);
  }
  void append(std::uint64_t sequence, const std::string& data) {
    log::TransactionInput input;
    input.data = std::as_bytes(std::span(data));
    std::vector<std::byte> block;
    log::append_record(block, input);
    const AppendCall call{GroupId(1), {1, 1}, {}, Sequence(sequence), 1, false, Bytes::copy_of(block)};
    ASSERT_NE(ask<AppendResult>(call), nullptr) << alone.halted;
  }
  std::string query(const std::string& question, bool linearizable = true) {
    const QueryCall call{GroupId(1), linearizable, Bytes::copy_of(question)};
    const auto* result = ask<QueryResult>(call);
    return result == nullptr ? "" : std::string(result->answer.text());
  }
  bool has_saved() const {
    return !alone.node().archive()->files(GroupId(1), segments::FileKind::snapshot).empty();
  }
  // After so many transactions its state is saved, and the log begins behind that.
  void fill(std::uint64_t count) {
    for (std::uint64_t i = 1; i <= count; ++i) append(i, std::to_string(i) + std::string(500, 'x'));
    const auto begins_later = [&] { return alone.node().group(GroupId(1))->core().first_index() > Index(1); };
    ASSERT_TRUE(alone.until([&] { return has_saved() && begins_later(); })) << alone.halted;
    for (int i = 0; i < 100; ++i) alone.go_on();  // until its disk knows that, too
  }

  Alone alone;
  std::uint64_t calls = 0;
};

// A machine could lack what was applied before its state was saved, or get twice what came after.
TEST(StateMachine, ComesBackWithItsNode) {
  Served first(fresh(), 1, "a");
  first.fill(60);
  EXPECT_EQ(first.query(""), "60");
  Served second(first.alone.disk.image(), 2, "a");
  ASSERT_GT(second.alone.node().group(GroupId(1))->core().first_index(), Index(1));
  EXPECT_EQ(second.query(""), "60");
  EXPECT_TRUE(second.query("17").starts_with("18x"));
  second.append(61, "last");
  EXPECT_EQ(second.query("60", false), "last");
}

// The state of one machine could be read by another one, and only look wrong long after.
TEST(StateMachine, AnotherOneStopsTheNode) {
  Served first(fresh(), 1, "a");
  first.fill(60);
  const auto halted_with = [&](const std::string& machine) {
    return Served(first.alone.disk.image(), 2, machine).alone.halted;
  };
  EXPECT_EQ(halted_with("a"), "");
  EXPECT_EQ(halted_with("b"),
            "the saved state of partition 0 cannot be used: it was saved with the state machine 'a', and "
            "this node is started with the state machine 'b': start it with what it had");
  EXPECT_NE(halted_with("").find("no state machine"), std::string::npos);
}

// Whoever tries out whether a node would start has no machines, and could say that it would not.
TEST(StateMachine, IsPassedOverInARehearsal) {
  Served first(fresh(), 1, "a");
  first.fill(60);
  NodeOptions options = with_machine("");
  options.group.passes_over_machines = true;
  Alone rehearsed(first.alone.disk.image(), 2, options);
  EXPECT_TRUE(rehearsed.until([&] { return rehearsed.leads(1); })) << rehearsed.halted;
  EXPECT_EQ(rehearsed.node().group(GroupId(1))->state().next_id(), TxnId(60));
}

// Who asks a partition that has no machine could wait for ever, or get an answer of nobody.
TEST(StateMachine, IsAskedOnlyWhereThereIsOne) {
  Served none(fresh(), 1, "");
  for (const bool linearizable : {true, false}) {
    none.ask<QueryResult>(QueryCall{GroupId(1), linearizable, {}});
    const auto* error = none.alone.answer<CallError>(none.calls);
    ASSERT_NE(error, nullptr);
    EXPECT_EQ(error->code, ErrorCode::no_state_machine);
  }
}

// Knows nothing, and says it at length.
class Talker final : public TransactionMachine {
 public:
  std::string name() const override { return "talker"; }
  void apply_transaction(const log::Transaction&) override {}
  Bytes query(const Bytes& question) const override {
    return Bytes::copy_of(std::string(kQueryAnswerBytesMax + question.size(), 'x'));
  }
  Snapshot snapshot() const override {
    return [] { return std::nullopt; };
  }
  std::expected<void, std::string> restore(const Bytes&) override { return {}; }
};

NodeOptions with_talker() {
  NodeOptions options = small();
  options.group.machine = [](std::uint32_t) { return std::make_unique<Talker>(); };
  return options;
}

// An answer that no message can carry could end the connection, or the node.
TEST(StateMachine, AnswersAreBounded) {
  Alone alone(fresh(), 1, with_talker());
  ASSERT_TRUE(alone.until([&] { return alone.leads(1); }));
  alone.ask(1, QueryCall{GroupId(1), false, {}});
  alone.ask(2, QueryCall{GroupId(1), false, Bytes::copy_of("1")});
  ASSERT_TRUE(alone.answered<QueryResult>(1));
  ASSERT_TRUE(alone.answered<CallError>(2));
  EXPECT_EQ(alone.answer<CallError>(2)->code, ErrorCode::too_large);
}

// Very many large answers could be made in one step, and take all memory before the first of them is sent.
TEST(StateMachine, AnswersComeInPortions) {
  Alone alone(fresh(), 1, with_talker());
  ASSERT_TRUE(alone.until([&] { return alone.leads(1); }));
  for (std::uint64_t call = 1; call <= 20; ++call) alone.ask(call, QueryCall{GroupId(1), true, {}});
  EXPECT_LE(alone.replies.size(), 1u);
  const io::Instant asked = alone.time();
  while (alone.replies.size() < 20) {
    const std::size_t before = alone.replies.size();
    ASSERT_TRUE(alone.until([&] { return alone.replies.size() > before; }));
    EXPECT_LE(alone.replies.size(), before + 1);
  }
  EXPECT_LT(alone.time() - asked, io::milliseconds(5)) << "no portion waits for a heartbeat";
}

}  // namespace
}  // namespace reel::node
