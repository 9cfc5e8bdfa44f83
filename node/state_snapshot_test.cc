#include "node/state_snapshot.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "io/ports/checksum.h"
#include "io/ports/draw_for_tests.h"
#include "io/ports/endian.h"
#include "node/test_machine.h"

namespace reel::node {
namespace {

using Saved = std::vector<std::byte>;

using io::Draw;

Saved save(const log::LogState& log, const cluster::ClusterState* cluster = nullptr) {
  Saved saved;
  StateSaver saver(log, cluster);
  while (!saver.done()) saver.next(saved, SIZE_MAX / 2);
  EXPECT_LE(saved.size(), saver.bytes_bound());
  return saved;
}

// ---- the log's part: limits so small that everything is soon forgotten

log::LogOptions draw_options(Draw& draw) {
  log::LogOptions options;
  options.lock_keys_max = static_cast<std::uint32_t>(1 + draw.below(40));
  options.sessions.sessions_max = static_cast<std::uint32_t>(1 + draw.below(8));
  options.sessions.runs_max = static_cast<std::uint32_t>(options.sessions.sessions_max * (1 + draw.below(6)));
  options.sessions.session_expiry = 20 + draw.below(400);
  return options;
}

struct NextEntry {
  EntryIdentity identity;
  Saved payload;
};

constexpr std::uint64_t kKeys = 60;
LockKey key(std::uint64_t number) { return {number * 7 + 1, number}; }

log::SectionHeader add_records(Draw& draw, log::SectionHeader section, Saved& payload) {
  const std::size_t begin = payload.size();
  for (std::uint32_t i = 0; i < section.transactions(); ++i) {
    std::vector<LockKey> locks;
    for (std::uint64_t left = draw.below(5); left > 0; --left) locks.push_back(key(draw.below(kKeys)));
    log::TransactionInput input;
    (draw.below(2) == 0 ? input.write_locks : input.append_locks) = locks;
    log::append_record(payload, input);
    section.changes += static_cast<std::uint32_t>(locks.size());
  }
  section.bytes = static_cast<std::uint32_t>(payload.size() - begin);
  return section;
}

// What a leader might put into the log next: requests that are new, late, burned, or of sessions that were dropped meanwhile.
NextEntry draw_entry(Draw& draw, const log::LogState& state) {
  NextEntry entry;
  entry.identity.term = Term(1);
  entry.identity.index = state.applied() + 1;
  if (draw.below(9) == 0) return entry;
  entry.identity.kind = EntryKind::transactions;
  entry.payload.resize(log::kEntryHeaderBytes);
  log::EntryHeader header{.first_id = state.next_id(), .time = state.last_time() + 1 + draw.below(12)};
  std::uint64_t low = 1 + draw.below(4);
  for (std::uint64_t left = 1 + draw.below(3); left > 0;
       --left, low += 1 + draw.below(5)) {  // each session once
    const log::Session* session = state.sessions().find({9, low});
    log::SectionHeader section;
    section.session = {9, low};
    section.opens = session == nullptr && draw.below(4) != 0;
    const std::uint64_t last = session == nullptr ? 0 : session->last().value;
    section.first = Sequence(1 + (last > 6 ? last - 6 : 0) + draw.below(12));
    if (session != nullptr && session->outcome(section.first)) section.first = session->last() + 1;
    section.count = static_cast<std::uint32_t>(1 + draw.below(4));
    if (session != nullptr) section.count = session->undecided(section.first, section.count);
    if (draw.below(5) == 0) section.kind = log::SectionKind::burn;
    const std::size_t at = entry.payload.size();
    entry.payload.resize(at + log::kSectionHeaderBytes);
    section = add_records(draw, section, entry.payload);
    log::write_section_header(std::span(entry.payload).subspan(at).first<log::kSectionHeaderBytes>(),
                              section);
    ++header.sections;
    header.transactions += section.transactions();
  }
  log::write_entry_header(std::span(entry.payload).first<log::kEntryHeaderBytes>(), header);
  entry.identity.checksum = io::checksum(entry.payload);
  return entry;
}

void live(Draw& draw, log::LogState& state, std::uint64_t entries) {
  for (std::uint64_t i = 0; i < entries; ++i) {
    const NextEntry entry = draw_entry(draw, state);
    ASSERT_TRUE(state.apply(entry.identity, entry.payload).has_value());
  }
}

// The log came back from a backup, with or without its first transactions.
void begin_restored(log::LogState& state, std::uint64_t how) {
  const log::Base bases[] = {{TxnId(700), 9000}, {TxnId(700), 9000, Index(5000)}, {TxnId(), 1, Index(5000)}};
  EntryIdentity identity;
  identity.term = Term(1);
  identity.index = Index(1);
  identity.kind = EntryKind::transactions;
  ASSERT_TRUE(state.apply(identity, log::encode_base(bases[how % std::size(bases)])).has_value());
}

// ---- the cluster's part

cluster::Command draw_command(Draw& draw, const cluster::ClusterState& state) {
  using Verb = ReaderGroupCall::Verb;
  const std::string name(1, static_cast<char>('a' + draw.below(3)));
  const MemberId member{0, 1 + draw.below(5)};
  const std::uint32_t partitions = std::max(state.partitions(), 2u);
  const GroupId id(static_cast<std::uint32_t>(1 + draw.below(partitions)));
  switch (draw.below(13)) {
    case 0: return cluster::RemoveReaderGroup{name};
    case 1: return cluster::ExpireMember{name, member};
    case 2: return cluster::Report{{name, member, Verb::leave, {}, {}}, partitions};
    case 3:
      if (partitions > 12) break;
      return cluster::CreatePartitions{partitions,
                                       partitions + 1 + static_cast<std::uint32_t>(draw.below(3)),
                                       {{NodeId(1 + draw.below(3))}, {}, {}}};
    case 4:
    case 5:
    case 6: {
      const cluster::ReaderGroup* group = state.find(name);
      if (group == nullptr || group->members().empty()) break;
      const cluster::ReaderGroup::Share& share = *group->find(id);
      if (draw.below(3) == 0) return cluster::RevokeShare{name, id, share.epoch};
      const TxnId next = share.next + draw.below(9);
      const ReaderProgress progress{id, share.epoch, next, draw.below(2) == 0};
      return cluster::Report{{name, share.owner, Verb::report, {}, {progress}}, partitions};
    }
    case 7: {
      HistoryLimits limits;
      limits.bytes_max = draw.below(3);
      limits.age_max = io::seconds(static_cast<std::int64_t>(draw.below(3)));
      limits.once_read = draw.below(2) == 0;
      if (draw.below(3) == 0) return cluster::LimitHistory{partitions, GroupId(), limits};
      limits.before = TxnId(draw.below(3));
      return cluster::LimitHistory{partitions, id, limits};
    }
    case 8: return cluster::RaiseLowWater{partitions, id, state.low_water(id) + draw.below(3)};
    case 9: return cluster::MarkForced{static_cast<std::uint32_t>(1 + draw.below(99))};
    default: break;
  }
  return cluster::Report{
      {name, member, Verb::join, io::seconds(static_cast<std::int64_t>(1 + draw.below(9))), {}}, partitions};
}

void live(Draw& draw, cluster::ClusterState& state, std::uint64_t commands) {
  for (std::uint64_t i = 0; i < commands; ++i) {
    const cluster::Command command = draw_command(draw, state);
    ASSERT_TRUE(state.apply(cluster::encode(std::span(&command, 1))).has_value());
  }
}

PartitionState load(const Saved& saved, const log::LogOptions& options, bool with_cluster, Draw& draw) {
  StateLoader loader({options, with_cluster});
  const std::uint64_t piece_max = 1 + draw.below(200);
  for (std::size_t at = 0; at < saved.size();) {
    const std::size_t bytes = std::min<std::size_t>(1 + draw.below(piece_max), saved.size() - at);
    const auto taken = loader.take(std::span(saved).subspan(at, bytes));
    EXPECT_TRUE(taken.has_value()) << taken.error() << " at byte " << at;
    if (!taken) break;
    at += bytes;
  }
  auto loaded = loader.finish();
  EXPECT_TRUE(loaded.has_value()) << loaded.error();
  return loaded ? std::move(*loaded) : PartitionState{log::LogState(options), cluster::ClusterState()};
}

void copy_by_items(const StateMachine& from, StateMachine& to) {
  const StateMachine::Snapshot items = from.snapshot();
  while (const auto item = items()) ASSERT_TRUE(to.restore(*item).has_value()) << from.name();
  EXPECT_FALSE(to.restore(*from.snapshot()()).has_value()) << from.name() << " takes more than a state";
}

// Reel's own machines could need more than the interface that everybody else has.
TEST(StateSnapshot, BuiltInMachinesAreRestoredAsAnyOther) {
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    Draw draw(seed);
    const StateKind kind{draw_options(draw), true};
    PartitionState original = kind.begin();
    if (draw.below(2) == 0) begin_restored(original.log, seed);
    live(draw, original.log, draw.below(200));
    live(draw, *original.cluster, draw.below(200));
    PartitionState copy = kind.begin();
    copy_by_items(original.log, copy.log);
    copy_by_items(*original.cluster, *copy.cluster);
    EXPECT_EQ(save(copy.log, &*copy.cluster), save(original.log, &*original.cluster)) << "seed " << seed;
  }
}

// A node that began with a snapshot could drop another session, or forget another key, than those that did not.
TEST(StateSnapshot, ALoadedLogGoesOnAsTheOriginal) {
  std::uint64_t shortened = 0;
  std::uint64_t forgot = 0;
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    Draw draw(seed);
    const log::LogOptions options = draw_options(draw);
    log::LogState original(options);
    if (seed % 3 == 0) begin_restored(original, seed / 3);
    live(draw, original, draw.below(120));
    log::LogState loaded = load(save(original), options, false, draw).log;
    ASSERT_EQ(save(loaded), save(original)) << "seed " << seed;
    ASSERT_EQ(loaded.base(), original.base());
    for (std::uint64_t i = 0; i < 120; ++i) {
      const NextEntry entry = draw_entry(draw, original);
      ASSERT_TRUE(original.apply(entry.identity, entry.payload).has_value());
      ASSERT_TRUE(loaded.apply(entry.identity, entry.payload).has_value());
      ASSERT_EQ(loaded.digest(), original.digest()) << "seed " << seed << ", entry " << i;
      for (std::uint64_t k = 0; k < kKeys; ++k) {
        ASSERT_EQ(loaded.locks().changed(key(k)), original.locks().changed(key(k))) << "seed " << seed;
      }
    }
    ASSERT_EQ(save(loaded), save(original)) << "seed " << seed;
    shortened += original.sessions().shortened() != 0;
    forgot += original.locks().floor() > original.base().next && original.sessions().floor() > Index(0);
  }
  EXPECT_GT(shortened, 50u);  // else this looked at nothing
  EXPECT_GT(forgot, 50u);
}

// A reader group could lose its positions, or share its partitions out in another way.
TEST(StateSnapshot, ALoadedClusterGoesOnAsTheOriginal) {
  const log::LogState log;
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    Draw draw(seed);
    cluster::ClusterState original;
    live(draw, original, draw.below(150));
    cluster::ClusterState loaded = *load(save(log, &original), {}, true, draw).cluster;
    for (std::uint64_t i = 0; i < 100; ++i) {
      for (const auto& [name, group] : original.groups()) {
        ASSERT_EQ(loaded.find(name)->waiting(), group.waiting()) << "seed " << seed << ", command " << i;
      }
      const cluster::Command command = draw_command(draw, original);
      const auto payload = cluster::encode(std::span(&command, 1));
      ASSERT_TRUE(original.apply(payload).has_value());
      ASSERT_TRUE(loaded.apply(payload).has_value());
      ASSERT_EQ(loaded.digest(), original.digest()) << "seed " << seed << ", command " << i;
    }
    ASSERT_EQ(save(log, &loaded), save(log, &original)) << "seed " << seed;
  }
}

// Two nodes that write at different speeds could come to different files, or a piece be larger than there is room for.
TEST(StateSnapshot, TheBytesDoNotDependOnThePieces) {
  for (std::uint64_t seed = 0; seed < 40; ++seed) {
    Draw draw(seed);
    log::LogState log(draw_options(draw));
    cluster::ClusterState cluster;
    live(draw, log, 60);
    live(draw, cluster, 60);
    const Saved whole = save(log, &cluster);
    StateSaver saver(log, &cluster);
    Saved pieces;
    while (!saver.done()) {
      const std::size_t before = pieces.size();
      const std::size_t bytes_max = 1 + draw.below(90);
      saver.next(pieces, bytes_max);
      ASSERT_EQ(pieces.size() - before, std::min(bytes_max, whole.size() - before));
    }
    ASSERT_EQ(pieces, whole) << "seed " << seed;
  }
}

// A damaged state could be taken for a whole one, or for more than its bytes say: whatever loads is saved as the same bytes.
TEST(StateSnapshot, WhatIsDamagedIsRefusedOrMeansWhatItSays) {
  std::uint64_t refused = 0;
  std::uint64_t accepted = 0;
  for (std::uint64_t seed = 0; seed < 12; ++seed) {
    Draw draw(seed);
    const log::LogOptions options = draw_options(draw);
    log::LogState log(options);
    cluster::ClusterState cluster;
    if (seed % 3 == 0) begin_restored(log, seed / 3);
    live(draw, log, 30);
    live(draw, cluster, 40);
    const Saved whole = save(log, &cluster);
    for (std::size_t at = 0; at < whole.size(); ++at) {
      Saved damaged = whole;
      damaged[at] ^= std::byte{1} << draw.below(8);
      StateLoader loader({options, true});
      const bool taken = loader.take(damaged).has_value();
      const auto loaded = loader.finish();
      ASSERT_TRUE(taken || !loaded);
      ++(loaded ? accepted : refused);
      if (loaded) {
        ASSERT_EQ(save(loaded->log, &*loaded->cluster), damaged) << "seed " << seed << ", byte " << at;
      }
      StateLoader short_of({options, true});
      ASSERT_TRUE(short_of.take(std::span(whole).first(at)).has_value());
      ASSERT_FALSE(short_of.finish().has_value()) << at << " of " << whole.size() << " bytes";
    }
    StateLoader loader({options, true});
    ASSERT_TRUE(loader.take(whole).has_value());
    ASSERT_FALSE(loader.take(std::span(whole).first(1)).has_value());
    ASSERT_FALSE(loader.finish().has_value());
  }
  EXPECT_GT(refused, accepted);  // most bits are bound by an invariant
}

// Nodes that are set up differently would part at some later entry.
TEST(StateSnapshot, OtherLimitsAreRefused) {
  const log::LogState state;
  const Saved saved = save(state);
  for (int which = 0; which < 4; ++which) {
    log::LogOptions options;
    if (which == 0) --options.lock_keys_max;
    if (which == 1) --options.sessions.sessions_max;
    if (which == 2) --options.sessions.runs_max;
    if (which == 3) --options.sessions.session_expiry;
    StateLoader loader({options});
    EXPECT_FALSE(loader.take(saved).has_value()) << which;
  }
  StateLoader loader({{}, true});
  EXPECT_FALSE(loader.take(saved).has_value());
}

// ---- a user's part

StateKind kind_with(const std::string& name) {
  return {{}, false, [name] { return std::make_unique<TestMachine>(name); }};
}

Saved save(const PartitionState& state, Draw& draw) {
  Saved saved;
  StateSaver saver(state);
  while (!saver.measure(1 + draw.below(3000))) {
  }
  while (!saver.done()) {
    const std::size_t before = saved.size();
    const std::size_t bytes = 1 + draw.below(3000);
    saver.next(saved, bytes);
    EXPECT_LE(saved.size() - before, bytes);
  }
  EXPECT_LE(saved.size(), saver.bytes_bound());
  return saved;
}

// A user's machine could lose an item where a piece ends, or get half of one.
TEST(StateSnapshot, AMachineGetsBackWhatItSaved) {
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    Draw draw(seed);
    const StateKind kind = kind_with("test 1");
    PartitionState original = kind.begin();
    live(draw, original.log, draw.below(10));
    std::vector<Bytes> items(draw.below(30));
    for (Bytes& item : items) {
      const std::size_t bytes_max = draw.below(5) == 0 ? 20'000 : 40;
      const std::size_t bytes = 1 + draw.below(bytes_max);
      item = Bytes::copy_of(std::string(bytes, static_cast<char>('a' + draw.below(26))));
      ASSERT_TRUE(original.machine->restore(item).has_value());
    }
    const Saved saved = save(original, draw);
    EXPECT_EQ(save(original, draw), saved) << "cut otherwise";
    StateLoader loader(kind);
    for (std::size_t at = 0; at < saved.size();) {
      const std::size_t bytes = std::min<std::size_t>(1 + draw.below(5000), saved.size() - at);
      ASSERT_TRUE(loader.take(std::span(saved).subspan(at, bytes)).has_value());
      at += bytes;
    }
    const auto loaded = loader.finish();
    ASSERT_TRUE(loaded.has_value()) << loaded.error();
    EXPECT_EQ(static_cast<const TestMachine&>(*loaded->machine).items(), items);
    EXPECT_EQ(loaded->log.digest(), original.log.digest());
  }
}

// A node that is started with another machine, or none, could take one's state for the other's.
TEST(StateSnapshot, AnotherMachinesStateIsRefused) {
  Draw draw(1);
  const auto refusal = [&](const StateKind& saved_by, const StateKind& started_with) {
    StateLoader loader(started_with);
    const auto taken = loader.take(save(saved_by.begin(), draw));
    EXPECT_EQ(loader.refused_by_machine(), !taken.has_value());
    return taken ? "" : taken.error();
  };
  EXPECT_EQ(refusal(kind_with("a"), kind_with("a")), "");
  EXPECT_EQ(refusal(kind_with("a"), kind_with("b")),
            "it was saved with the state machine 'a', and this node is started with the state machine 'b': "
            "start it with what it had");
  EXPECT_NE(refusal(kind_with("a"), {}).find("started with no state machine"), std::string::npos);
  EXPECT_NE(refusal({}, kind_with("a")).find("saved with no state machine"), std::string::npos);
}

// What a machine refuses could be lost on its way to whoever has to know.
TEST(StateSnapshot, AMachineSaysWhatIsWrong) {
  Draw draw(1);
  const StateKind kind = kind_with("a");
  PartitionState state = kind.begin();
  ASSERT_TRUE(state.machine->restore(Bytes::copy_of("Poison")).has_value());
  Saved saved = save(state, draw);
  *std::ranges::find(saved, std::byte{'P'}) = std::byte{'p'};
  StateLoader loader(kind);
  const auto taken = loader.take(saved);
  ASSERT_FALSE(taken.has_value());
  EXPECT_TRUE(loader.refused_by_machine());
  EXPECT_EQ(taken.error(), "the state machine 'a' refuses what was saved: it is poison");
}

// An item could claim to be larger than memory.
TEST(StateSnapshot, ItemsAreBounded) {
  Draw draw(1);
  const StateKind kind = kind_with("a");
  Saved saved = save(kind.begin(), draw);
  for (const std::uint32_t size :
       {std::uint32_t{kMachineItemBytesMax}, std::uint32_t{kMachineItemBytesMax + 1}}) {
    io::store(saved.data() + saved.size() - sizeof size, size);
    StateLoader loader(kind);
    EXPECT_EQ(loader.take(saved).has_value(), size == kMachineItemBytesMax);
    EXPECT_FALSE(loader.finish().has_value());
  }
}

}  // namespace
}  // namespace reel::node
