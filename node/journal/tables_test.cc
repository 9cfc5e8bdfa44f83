#include "node/journal/tables.h"

#include <gtest/gtest.h>

#include <memory>
#include <set>

#include "node/journal/test_disk.h"
#include "node/journal/test_life.h"

namespace reel::journal {
namespace {

using Fate = TestDisk::Fate;
using Code = RecoveryError::Code;

raft::Configuration voters(std::uint64_t count, std::uint64_t learners = 0) {
  raft::Configuration configuration;
  for (std::uint64_t i = 1; i <= count; ++i) configuration.voters.push_back(NodeId(i));
  for (std::uint64_t i = 1; i <= learners; ++i) configuration.learners.push_back(NodeId(100 + i));
  return configuration;
}

GroupManifest group(std::uint32_t id, std::uint64_t commit, std::uint64_t learners = 0) {
  return {GroupId(id), Index(1), Index(commit), voters(3, learners)};
}

std::unique_ptr<HardStateTable> open_states(TestDisk& disk, node::DiskQueue& queue,
                                            std::uint64_t incarnation) {
  auto table = std::make_unique<HardStateTable>(test_stamp(incarnation));
  table->recover(queue);
  run_to_end(*table, disk, queue);
  return table;
}
std::unique_ptr<Manifest> open_manifest(TestDisk& disk, node::DiskQueue& queue, std::uint64_t incarnation) {
  auto table = std::make_unique<Manifest>(test_stamp(incarnation));
  table->recover(queue);
  run_to_end(*table, disk, queue);
  return table;
}

void garble(TestDisk::Image& image, const std::string& name, std::uint64_t sector,
            std::byte with = std::byte{1}) {
  Bytes& old = image.at(name).sectors[sector];
  std::vector<std::byte> bytes(kSectorBytes);
  if (!old.empty()) std::memcpy(bytes.data(), old.data(), kSectorBytes);
  bytes[100] ^= with;
  old = Bytes::copy_of(bytes);
}

template <class Visit>
void for_each_subset(const TestDisk& disk, Visit visit) {
  const std::size_t units = disk.units().size();
  ASSERT_LE(units, 12u);
  for (std::uint32_t subset = 0; subset < (1u << units); ++subset) {
    std::vector<Fate> fates(units);
    for (std::size_t i = 0; i < units; ++i) fates[i] = (subset >> i & 1) != 0 ? Fate::kept : Fate::garbage;
    visit(fates);
    for (Fate& fate : fates) {
      if (fate == Fate::garbage) fate = Fate::lost;
    }
    visit(fates);
  }
}

// Could a vote that was reported durable be gone after a crash, or one that was not make the table
// unreadable?
TEST(HardStateTable, EveryCrashKeepsWhatWasSaved) {
  for (std::size_t completions = 0; completions <= 3; ++completions) {
    TestDisk disk(formatted(small_options()));
    node::DiskQueue queue;
    auto table = open_states(disk, queue, 1);
    table->save(GroupId(1), {Term(1), NodeId(2)});
    table->pump(queue);
    run_to_end(*table, disk, queue);
    ASSERT_EQ(table->saved(), 1u);
    table->save(GroupId(1), {Term(2), NodeId(3)});
    const std::uint64_t second = table->save(GroupId(2), {Term(5), NodeId(1)});
    table->pump(queue);
    disk.take(queue);
    for (std::size_t i = 0; i < completions; ++i) {  // two copies, a sync
      table->on_disk(disk.finish(0), queue);
      disk.take(queue);
    }
    ASSERT_EQ(table->saved() == second, completions == 3);
    for_each_subset(disk, [&](const std::vector<Fate>& fates) {
      TestDisk after(disk.crash(fates));
      node::DiskQueue fresh;
      auto again = open_states(after, fresh, 2);
      ASSERT_FALSE(again->error().has_value()) << again->error()->text;
      ASSERT_TRUE(again->recovered());
      const bool newer = again->get(GroupId(1)).term == Term(2);
      EXPECT_EQ(again->get(GroupId(1)),
                newer ? (HardState{Term(2), NodeId(3)}) : (HardState{Term(1), NodeId(2)}));
      EXPECT_EQ(again->get(GroupId(2)), newer ? (HardState{Term(5), NodeId(1)}) : HardState{});
      if (table->saved() == second) {
        EXPECT_TRUE(newer);
      }
      // What this boot saw, every later one sees: the surviving copy has got a second one.
      EXPECT_TRUE(after.units().empty());
      TestDisk::Image image = after.image();
      for (const std::uint64_t sector : {0u, 2u, 4u, 6u}) {  // page 0: four copies; any one may rot now
        TestDisk::Image damaged = image;
        garble(damaged, "hardstate", sector);
        TestDisk rotten(damaged);
        node::DiskQueue more;
        EXPECT_EQ(open_states(rotten, more, 3)->get(GroupId(1)), again->get(GroupId(1)));
      }
    });
  }
}

// The process is killed when one copy of its round is written. Returns the offset of that one.
std::uint64_t kill_half_way(TestDisk& disk, node::DiskQueue& queue, std::size_t copy = 0) {
  disk.take(queue);
  const std::uint64_t offset = disk.request(copy).offset;
  (void)disk.finish(copy);
  disk.kill();
  return offset;
}

std::uint64_t save_five_and_half_of_six(TestDisk& disk, node::DiskQueue& queue) {
  auto table = open_states(disk, queue, 1);
  for (const std::uint64_t term : {4u, 5u, 6u}) {
    run_to_end(*table, disk, queue);
    table->save(GroupId(1), {Term(term), NodeId(2)});
    table->pump(queue);
  }
  return kill_half_way(disk, queue);
}

void fail_at(TestDisk& disk, std::uint64_t offset, bool writes_too) {
  disk.fault = [=](const io::DiskRequest& request) {
    const bool meets = request.offset <= offset && offset < request.offset + request.length;
    return meets && (writes_too || request.verb == io::DiskVerb::read) ? io::DiskStatus::io_error
                                                                       : io::DiskStatus::ok;
  };
}

// Of its first page.
std::vector<Page> newest_of(const TestDisk& disk, PageKind kind) {
  const std::string name = table_name(kind);
  const TestDisk::Image image = disk.image();
  const auto& sectors = image.at(name).sectors;
  return newest_copies(kind, image.at(name).size / kSectorBytes / kPageSectors, 0, [&](std::uint64_t at) {
    const auto found = sectors.find(at / kSectorBytes);
    return found == sectors.end() ? std::unexpected(DecodeError::empty) : decode_page(found->second.span());
  });
}

// Could a page of another table, misdirected to the same offset, pass for the newest one with whoever looks from outside?
TEST(PageTable, APageOfAnotherTableIsNoCopy) {
  const auto copies = newest_copies(PageKind::hard_state, 1, 0, [](std::uint64_t at) {
    const bool is_own = at >= page_at(1, 0, 1, 0);
    return Page{
        is_own ? PageKind::hard_state : PageKind::manifest, test_stamp(1), 0, at, is_own ? 1u : 2u, {}};
  });
  ASSERT_EQ(copies.size(), 2u);
  EXPECT_EQ(copies[0].generation, 1u);
}

// Could a boot that finds half a save in the page cache write over the last durable one, and a power loss then take both?
TEST(HardStateTable, APowerLossInTheBootAfterAKillKeepsWhatWasSaved) {
  for (std::size_t completions = 0; completions < 10; ++completions) {
    TestDisk disk(formatted(small_options()));
    node::DiskQueue queue;
    save_five_and_half_of_six(disk, queue);
    HardStateTable booting(test_stamp(2));
    booting.recover(queue);
    disk.take(queue);
    for (std::size_t i = 0; i < completions && disk.pending() > 0; ++i, disk.take(queue))
      booting.on_disk(disk.finish(0), queue);
    for_each_crash(disk, 3, [&](const std::vector<Fate>& fates) {
      TestDisk left(disk.crash(fates));
      EXPECT_GE(open_states(left, queue, 3)->get(GroupId(1)).term, Term(5));
    });
  }
}

// What a power loss leaves of the first page, and the term that some life has acted on.
struct Remains {
  TestDisk::Image image;
  Term promised;
};
using RemainsByContent = std::map<std::pair<std::vector<std::byte>, Term>, Remains>;

constexpr std::array<std::uint64_t, kPageSectors> kFirstPage{0, 2, 4, 6};

// A life boots and saves the next term; adds what a power loss may leave at each of its steps.
void add_power_losses(const Remains& from, std::uint64_t life, RemainsByContent& all) {
  TestDisk disk(from.image);
  node::DiskQueue queue;
  HardStateTable table(test_stamp(life));
  table.recover(queue);
  Term promised = from.promised;
  for (disk.take(queue); disk.pending() > 0;) {
    const bool was_booting = !table.recovered();
    table.on_disk(disk.finish(0), queue);
    if (was_booting && table.recovered()) {
      promised = table.get(GroupId(1)).term;
      table.save(GroupId(1), {promised + 1, NodeId(2)});
      table.pump(queue);
    }
    if (table.saved() > 0) promised = table.get(GroupId(1)).term;
    disk.take(queue);
    for_each_crash(disk, 3, [&](const std::vector<Fate>& fates) {
      Remains left{disk.crash(fates), promised};
      std::vector<std::byte> heads;
      for (const std::uint64_t sector : kFirstPage) {
        const auto& sectors = left.image.at("hardstate").sectors;
        heads.push_back(std::byte{sectors.contains(sector)});
        if (sectors.contains(sector))
          std::ranges::copy(sectors.at(sector).span().first(2 * kPageHeadBytes), std::back_inserter(heads));
      }
      all.try_emplace({heads, promised}, left);
    });
  }
  ASSERT_EQ(table.saved(), 1u);
}

// Could power losses in life after life leave so little of a vote that one bad sector takes it back?
TEST(HardStateTable, NoRowOfPowerLossesLeavesAVoteToOneSector) {
  RemainsByContent all{{{}, {formatted(small_options()), Term()}}};
  for (std::uint64_t life = 1; life <= 4; ++life) {
    for (const auto& [content, from] : RemainsByContent(all)) add_power_losses(from, life, all);
  }
  EXPECT_GT(all.size(), 100u);
  for (const auto& [content, left] : all) {
    for (const std::uint64_t sector : kFirstPage) {
      TestDisk::Image image = left.image;
      garble(image, "hardstate", sector);
      TestDisk disk(image);
      node::DiskQueue queue;
      const auto table = open_states(disk, queue, 5);
      ASSERT_TRUE(table->recovered()) << table->error()->text;
      ASSERT_GE(table->get(GroupId(1)).term, left.promised);
    }
  }
}

// Could half a save that one boot cannot read come back later, or be taken for damage beside half of that boot's own?
TEST(HardStateTable, HalfASaveThatWasUnreadableStaysUndone) {
  for (const bool stops : {false, true}) {
    TestDisk disk(formatted(small_options()));
    node::DiskQueue queue;
    fail_at(disk, save_five_and_half_of_six(disk, queue), stops);
    EXPECT_EQ(open_states(disk, queue, 2)->error().has_value(), stops);
    disk.fault = {};
    EXPECT_EQ(newest_of(disk, PageKind::hard_state).size(), stops ? 1u : 2u);
    EXPECT_EQ(newest_of(disk, PageKind::hard_state).at(0).stamp.incarnation, Incarnation(2));
    const auto table = open_states(disk, queue, 3);
    ASSERT_FALSE(table->error().has_value()) << table->error()->text;
    EXPECT_EQ(table->get(GroupId(1)).term, Term(5));
  }
}

// Could a read that shows the table as it was one round before, both copies alike, take a vote back?
TEST(HardStateTable, AStaleReadOfAllOfItTakesNothingBack) {
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  const auto table = open_states(disk, queue, 1);
  TestDisk::Image before;
  for (const std::uint64_t term : {4u, 5u, 6u}) {
    before = disk.image();
    table->save(GroupId(1), {Term(term), NodeId(2)});
    table->pump(queue);
    run_to_end(*table, disk, queue);
  }
  for (const int struck : {0, 1}) {
    disk.misread = [&, reads = 0](const io::DiskRequest&, std::span<std::byte> bytes) mutable {
      if (reads++ != struck) return;
      ASSERT_EQ(bytes.size(), before.at("hardstate").size);
      for (const auto& [sector, old] : before.at("hardstate").sectors)
        std::ranges::copy(old.span(), &bytes[sector * kSectorBytes]);
    };
    EXPECT_EQ(open_states(disk, queue, 2)->get(GroupId(1)).term, Term(6));
  }
}

// Could one of two votes be believed that the same life has left as the same generation, which no life does?
TEST(HardStateTable, CopiesOfOneLifeThatDifferAreRefused) {
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  fail_at(disk, save_five_and_half_of_six(disk, queue), true);
  ASSERT_TRUE(open_states(disk, queue, 1)->error().has_value());
  disk.fault = {};
  EXPECT_EQ(open_states(disk, queue, 2)->error().value().code, Code::inconsistent);
}

// Could a node whose directory was made anew take itself for a new one, in groups that it has not heard of yet either?
TEST(HardStateTable, ALostPastIsRemembered) {
  TestDisk disk;
  node::DiskQueue queue;
  Formatter formatter({kTestCluster, kTestNode, Incarnation(0)}, small_options(), {group(1, 0)}, Past::lost);
  formatter.start(queue);
  run_to_end(formatter, disk, queue);
  ASSERT_TRUE(formatter.take().has_value());
  const HardState forgot{{}, {}, true};
  auto table = open_states(disk, queue, 1);
  ASSERT_TRUE(table->distrusts_new_groups());
  EXPECT_EQ(table->get(GroupId(1)), forgot);
  EXPECT_EQ(table->get(GroupId(2)), forgot);
  table->save(GroupId(1), {Term(3), {}, true});
  table->pump(queue);
  run_to_end(*table, disk, queue);
  EXPECT_EQ(open_states(disk, queue, 2)->get(GroupId(1)), (HardState{Term(3), {}, true}));
  table = open_states(disk, queue, 3);
  table->save(GroupId(1), {Term(4), NodeId(2)});
  table->trust_new_groups();
  table->pump(queue);
  run_to_end(*table, disk, queue);
  table = open_states(disk, queue, 4);
  EXPECT_FALSE(table->distrusts_new_groups());
  EXPECT_EQ(table->get(GroupId(1)), (HardState{Term(4), NodeId(2)}));
  EXPECT_EQ(table->get(GroupId(2)), HardState{});
}

// Could one read that goes wrong hide what a crash left a single copy of, so that the node forgets a vote that the next boot
// finds again?
TEST(HardStateTable, AMisreadSectorIsReadAgain) {
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  auto table = open_states(disk, queue, 1);
  table->save(GroupId(1), {Term(1), NodeId(2)});
  table->pump(queue);
  run_to_end(*table, disk, queue);
  const TestDisk::Image image = disk.image();
  const HardState newest{Term(2), NodeId(3)};
  table->save(GroupId(1), newest);
  table->pump(queue);
  run_to_end(*table, disk, queue);
  const TestDisk::Image later = disk.image();
  std::vector<std::uint64_t> written;  // by the last round
  for (const auto& [sector, content] : later.at("hardstate").sectors) {
    const auto before = image.at("hardstate").sectors.find(sector);
    if (before == image.at("hardstate").sectors.end() || before->second != content) written.push_back(sector);
  }
  ASSERT_EQ(written.size(), 2u);
  for (const std::uint64_t torn : written) {
    const std::uint64_t whole = written[0] + written[1] - torn;
    for (const std::uint64_t elsewhere : {std::uint64_t{1}, whole ^ 4}) {  // empty; the generation before
      TestDisk::Image crashed = later;
      garble(crashed, "hardstate", torn);
      TestDisk after(crashed);
      node::DiskQueue fresh;
      HardStateTable again(test_stamp(2));
      again.recover(fresh);
      bool misread = false;
      after.take(fresh);
      while (after.pending() > 0) {
        const std::uint64_t offset = after.request(0).offset;
        io::DiskResult result = after.finish(0);
        if (result.verb == io::DiskVerb::read && !std::exchange(misread, true)) {
          std::vector<std::byte> bytes(result.data.span().begin(), result.data.span().end());
          std::memcpy(&bytes[whole * kSectorBytes - offset], &bytes[elsewhere * kSectorBytes - offset],
                      kSectorBytes);
          result.data = Bytes::copy_of(bytes);
        }
        again.on_disk(result, fresh);
        after.take(fresh);
      }
      ASSERT_TRUE(again.recovered());
      EXPECT_EQ(again.get(GroupId(1)), newest) << torn << ' ' << elsewhere;
    }
  }
}

// Could copies rot while a node is up, until the next life finds an older promise, or none?
TEST(HardStateTable, CopiesThatRotAreWrittenAnew) {
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  auto table = open_states(disk, queue, 1);
  for (std::uint64_t term = 1; term <= 2; ++term) {
    table->save(GroupId(1), {Term(term), NodeId(2)});
    table->pump(queue);
    run_to_end(*table, disk, queue);
  }
  const auto verify = [&] {
    EXPECT_TRUE(table->table().at_rest());
    table->table().verify(0, table->table().pages(), queue);
    run_to_end(*table, disk, queue);
    return table->table().take_damages();
  };
  const std::vector<std::byte> garbage(kSectorBytes, std::byte{0x5a});
  for (std::uint64_t subset = 0; subset < 16; ++subset) {
    std::vector<std::uint64_t> rotten;
    for (std::uint64_t copy = 0; copy < kPageSectors; ++copy) {
      if ((subset >> copy & 1) == 0) continue;
      const std::uint64_t sector = copy * table->table().pages();
      disk.damage("hardstate", sector, Bytes::copy_of(garbage));
      rotten.push_back(sector * kSectorBytes);
    }
    auto found = verify();
    std::ranges::sort(found);
    EXPECT_EQ(found, rotten);
    EXPECT_TRUE(verify().empty());
    TestDisk after(disk.image());
    node::DiskQueue fresh;
    EXPECT_EQ(open_states(after, fresh, 2)->get(GroupId(1)), (HardState{Term(2), NodeId(2)}));
  }
}

// Could a save be written over what is being verified, or wait for ever?
TEST(HardStateTable, ASaveWaitsForAVerification) {
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  auto table = open_states(disk, queue, 1);
  table->table().verify(0, 1, queue);
  const std::uint64_t number = table->save(GroupId(1), {Term(1), NodeId(2)});
  table->pump(queue);
  disk.take(queue);
  EXPECT_EQ(disk.pending(), kPageSectors);
  run_to_end(*table, disk, queue);
  EXPECT_EQ(table->saved(), number);
  EXPECT_TRUE(table->table().take_damages().empty());
}

// Could saves that arrive while a round is running be reported too early, or never?
TEST(HardStateTable, SavesDuringARoundWaitForTheNext) {
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  auto table = open_states(disk, queue, 1);
  EXPECT_EQ(table->save(GroupId(1), {Term(1), NodeId(0)}), 1u);
  table->pump(queue);
  disk.take(queue);
  EXPECT_EQ(table->save(GroupId(1), {Term(1), NodeId(2)}), 2u);
  table->pump(queue);
  EXPECT_TRUE(queue.requests().empty());
  for (int i = 0; i < 3; ++i) {
    table->on_disk(disk.finish(0), queue);
    disk.take(queue);
  }
  EXPECT_EQ(table->saved(), 1u);
  EXPECT_EQ(disk.pending(), 2u);  // the next round has begun by itself
  run_to_end(*table, disk, queue);
  EXPECT_EQ(table->saved(), 2u);
}

// Could the life of one peer overwrite that of another, a vote, or be too much for the table?
TEST(HardStateTable, LivesOfPeersAreKeptBesideTheVotes) {
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  auto table = open_states(disk, queue, 1);
  EXPECT_TRUE(table->lives().empty());
  table->save(GroupId(1), {Term(3), NodeId(2)});
  std::map<NodeId, Incarnation> lives;
  for (std::uint64_t round = 1; round <= 2; ++round) {
    for (std::uint64_t peer = 1; peer <= kPeersMax; ++peer) {
      lives[NodeId(peer << 40)] = Incarnation(round * 1000 + peer);
      table->save_life(NodeId(peer << 40), Incarnation(round * 1000 + peer));
    }
  }
  table->save_life(NodeId(7), Incarnation(1));  // one too many
  table->pump(queue);
  run_to_end(*table, disk, queue);
  EXPECT_FALSE(table->failed());
  const auto again = open_states(disk, queue, 2);
  EXPECT_EQ(again->lives(), lives);
  EXPECT_EQ(again->get(GroupId(1)), (HardState{Term(3), NodeId(2)}));
  EXPECT_EQ(again->get(GroupId(2)), HardState{});
}

// Could a table with more groups than one page lose some, or a full one pretend to have saved?
TEST(HardStateTable, ManyGroupsAndAFullTable) {
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  auto table = open_states(disk, queue, 1);
  const auto room = static_cast<std::uint32_t>(2 * kHardStatesPerPage);
  for (std::uint32_t i = 1; i <= room; ++i) table->save(GroupId(i), {Term(i), NodeId(1)});
  table->pump(queue);
  run_to_end(*table, disk, queue);
  EXPECT_EQ(table->saved(), room);
  auto again = open_states(disk, queue, 2);
  for (std::uint32_t i = 1; i <= room; ++i) ASSERT_EQ(again->get(GroupId(i)).term, Term(i));
  const std::uint64_t number = again->save(GroupId(room + 1), {Term(1), NodeId(1)});
  again->pump(queue);
  run_to_end(*again, disk, queue);
  EXPECT_TRUE(again->failed());
  EXPECT_LT(again->saved(), number);
}

// Could a failed write or sync be reported as saved, now or later?
TEST(HardStateTable, AFailureLatches) {
  for (const io::DiskVerb verb : {io::DiskVerb::write, io::DiskVerb::sync}) {
    TestDisk disk(formatted(small_options()));
    node::DiskQueue queue;
    auto table = open_states(disk, queue, 1);
    disk.fault = [verb](const io::DiskRequest& request) {
      return request.verb == verb ? io::DiskStatus::io_error : io::DiskStatus::ok;
    };
    table->save(GroupId(1), {Term(1), NodeId(2)});
    table->pump(queue);
    run_to_end(*table, disk, queue);
    disk.fault = nullptr;
    table->save(GroupId(1), {Term(2), NodeId(2)});
    table->pump(queue);
    run_to_end(*table, disk, queue);
    ASSERT_TRUE(table->failed());
    EXPECT_NE(table->table().failure().find("(I/O error)"), std::string::npos);
    EXPECT_EQ(table->saved(), 0u);
  }
}

// Could a file that was cut short pass for a smaller table, which has an older vote? After any number of saves, at any sector.
TEST(HardStateTable, ATableThatWasCutIsRefused) {
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  const auto table = open_states(disk, queue, 1);
  for (std::uint64_t term = 1; term <= 3; ++term) {
    table->save(GroupId(1), {Term(term), NodeId(2)});
    table->pump(queue);
    run_to_end(*table, disk, queue);
    for (std::uint64_t sectors = 0; sectors < small_options().hard_state_pages * kPageSectors; ++sectors) {
      TestDisk::Image image = disk.image();
      cut(image, "hardstate", sectors);
      TestDisk after(image);
      node::DiskQueue fresh;
      const auto error = open_states(after, fresh, 2)->error();
      ASSERT_TRUE(error.has_value()) << sectors << " sectors in term " << term;
      EXPECT_EQ(error->code, Code::unreadable);
      EXPECT_TRUE(says_what_its_code_says(*error)) << error->text;
    }
  }
}

// Could a node start although nobody can tell it any more what it promised?
TEST(HardStateTable, NoReadableCopyRefuses) {
  TestDisk::Image image = formatted(small_options());
  const auto error_of = [](const TestDisk::Image& bad, const auto& fault) {
    TestDisk disk(bad);
    disk.fault = fault;
    node::DiskQueue queue;
    auto error = open_states(disk, queue, 1)->error();
    EXPECT_TRUE(!error || says_what_its_code_says(*error)) << error->text;
    return error;
  };
  const auto no_fault = [](const io::DiskRequest&) { return io::DiskStatus::ok; };
  ASSERT_FALSE(error_of(image, no_fault).has_value());
  TestDisk::Image bad = image;  // generation 1 of page 1 of 2: sectors 5 and 7
  garble(bad, "hardstate", 5);
  EXPECT_FALSE(error_of(bad, no_fault).has_value());
  garble(bad, "hardstate", 7);
  ASSERT_TRUE(error_of(bad, no_fault).has_value());
  EXPECT_EQ(error_of(bad, no_fault)->code, Code::unreadable);
  bad = image;
  bad.erase("hardstate");
  EXPECT_EQ(error_of(bad, no_fault)->code, Code::unreadable);
  // One latent sector is what the second copy is for; a generation that cannot be read at all is not.
  const auto latent = [](const std::set<std::uint64_t>& sectors) {
    return [sectors](const io::DiskRequest& request) {
      if (request.verb != io::DiskVerb::read) return io::DiskStatus::ok;
      for (const std::uint64_t sector : sectors) {
        const std::uint64_t at = sector * kSectorBytes;
        if (request.offset <= at && at < request.offset + request.length) return io::DiskStatus::io_error;
      }
      return io::DiskStatus::ok;
    };
  };
  EXPECT_FALSE(error_of(image, latent({4})).has_value());
  EXPECT_EQ(error_of(image, latent({4, 6}))->code, Code::unreadable);
  EXPECT_TRUE(error_of(image, latent({4, 6}))->text.contains(kDeviceFirst));
  EXPECT_EQ(error_of(image, latent({0, 2}))->code, Code::unreadable);  // perhaps a newer generation lay there
  // A device that reads nothing may do so again: that is no reason to give up what lies on it.
  EXPECT_EQ(error_of(image, latent({0, 1, 2, 3, 4, 5, 6, 7}))->code, Code::io);
  TestDisk disk(image);
  node::DiskQueue queue;
  HardStateTable foreign({kTestCluster, NodeId(99), Incarnation(1)});
  foreign.recover(queue);
  run_to_end(foreign, disk, queue);
  ASSERT_TRUE(foreign.error().has_value());
  EXPECT_EQ(foreign.error()->code, Code::foreign);
}

// Could a group vanish from the manifest in a crash, also while its entry outgrows its page?
TEST(Manifest, EveryCrashKeepsEveryGroup) {
  std::vector<GroupManifest> groups;
  for (std::uint32_t i = 1; i <= 60; ++i) groups.push_back(group(i, 0));
  Options options = small_options();
  options.manifest_pages = 3;
  const TestDisk::Image image = formatted(options, groups);
  for (std::size_t completions = 0; completions <= 12; ++completions) {
    TestDisk disk(image);
    node::DiskQueue queue;
    auto manifest = open_manifest(disk, queue, 1);
    ASSERT_EQ(manifest->groups().size(), 60u);
    const GroupManifest grown = group(7, 42, 60);  // ten times as large: it must move to another page
    manifest->update(grown);
    manifest->pump(queue);
    disk.take(queue);
    for (std::size_t i = 0; i < completions && disk.pending() > 0; ++i) {
      manifest->on_disk(disk.finish(0), queue);
      disk.take(queue);
    }
    for_each_subset(disk, [&](const std::vector<Fate>& fates) {
      TestDisk after(disk.crash(fates));
      node::DiskQueue fresh;
      auto again = open_manifest(after, fresh, 2);
      ASSERT_FALSE(again->error().has_value()) << again->error()->text;
      ASSERT_EQ(again->groups().size(), 60u);
      const GroupManifest& found = again->groups().at(GroupId(7));
      EXPECT_TRUE(found == grown || found == group(7, 0));
      if (completions >= 3) {
        EXPECT_EQ(found, grown);
      }
      EXPECT_EQ(again->groups().at(GroupId(8)), group(8, 0));
    });
  }
}

// Could the last group vanish unnoticed, when a sync lies about the page that it has moved to?
TEST(Manifest, HalfAMoveIsRefused) {
  std::vector<GroupManifest> groups;
  for (std::uint32_t i = 1; i <= 60; ++i) groups.push_back(group(i, 0));
  TestDisk::Image before = formatted(small_options(), groups);
  TestDisk disk(before);
  node::DiskQueue queue;
  const auto manifest = open_manifest(disk, queue, 1);
  manifest->update(group(60, 42, 60));
  manifest->pump(queue);
  run_to_end(*manifest, disk, queue);
  TestDisk::Image after = disk.image();
  auto& sectors = after.at("manifest").sectors;
  std::erase_if(sectors, [](const auto& sector) { return sector.first % 2 == 1; });  // page 1
  sectors.merge(before.at("manifest").sectors);
  TestDisk lied(after);
  const auto error = open_manifest(lied, queue, 2)->error();
  ASSERT_TRUE(error.has_value());
  EXPECT_TRUE(error->text.contains("partition 59 is missing")) << error->text;
}

// Entries grow when their logs begin later. Could a page that is full of short ones lose one of them then, or its term?
TEST(Manifest, AFullPageMakesRoomForBaseTerms) {
  constexpr std::uint32_t kGroups = 60;
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  std::map<GroupId, GroupManifest> wanted;
  for (const std::uint64_t life : {1u, 2u, 3u}) {
    const auto manifest = open_manifest(disk, queue, life);
    EXPECT_TRUE(life == 1 || manifest->groups() == wanted);
    for (std::uint32_t id = 1; id <= kGroups; ++id) {
      GroupManifest& next = wanted[GroupId(id)] = group(id, 9);
      next.first = Index(life);
      next.base_term = Term(life == 1 ? 0 : life << 40);
      manifest->update(next);
    }
    manifest->pump(queue);
    run_to_end(*manifest, disk, queue);
    ASSERT_FALSE(manifest->failed());
  }
}

// Could a full manifest go unnoticed?
TEST(Manifest, FullIsAFailure) {
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  auto manifest = open_manifest(disk, queue, 1);
  for (std::uint32_t i = 1; i <= 200 && !manifest->failed(); ++i) manifest->update(group(i, 1));
  EXPECT_TRUE(manifest->failed());
}

std::expected<SuperblockContent, RecoveryError> boot(TestDisk& disk, io::ClusterId cluster, NodeId node) {
  node::DiskQueue queue;
  Superblock superblock(cluster, node);
  superblock.start(queue);
  run_to_end(superblock, disk, queue);
  REEL_CHECK(superblock.done());
  auto content = superblock.take();
  EXPECT_TRUE(content || says_what_its_code_says(content.error())) << content.error().text;
  return content;
}

// Could two lives of a node have the same incarnation?
TEST(Superblock, EveryBootRaisesTheIncarnation) {
  TestDisk disk(formatted(small_options()));
  for (std::uint64_t incarnation = 1; incarnation <= 5; ++incarnation) {
    EXPECT_EQ(boot(disk, kTestCluster, NodeId(0)),
              (SuperblockContent{kTestCluster, kTestNode, Incarnation(incarnation)}));
    EXPECT_TRUE(disk.units().empty());  // it is durable before anybody hears of it
  }
}

// Could an operator be sent to look at a sound device, which is only full?
TEST(Superblock, ABootThatCannotWriteSaysWhy) {
  TestDisk disk(formatted(small_options()));
  disk.fault = [](const io::DiskRequest& request) {
    return request.verb == io::DiskVerb::write ? io::DiskStatus::no_space : io::DiskStatus::ok;
  };
  const auto booted = boot(disk, kTestCluster, kTestNode);
  ASSERT_FALSE(booted.has_value());
  EXPECT_NE(booted.error().text.find("(no space): free some"), std::string::npos) << booted.error().text;
}

// Could a boot forget where the journal begins, and then look for files that were given back?
TEST(Superblock, KeepsTheFrontOfTheJournal) {
  const Front front{7, {{1, 2}, Lsn(900), 30}};
  const std::vector<std::byte> content = encode_superblock(Incarnation(3), front);
  EXPECT_EQ(decode_superblock(content), (StoredSuperblock{Incarnation(3), front}));
  EXPECT_FALSE(decode_superblock(std::span(content).first(content.size() - 8)).has_value());
  EXPECT_FALSE(decode_superblock(encode_superblock(Incarnation(3), {1, front.follows})).has_value());
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  PageTable table(node::DiskOwner::journal, PageKind::superblock, test_stamp(1));
  table.recover(queue);
  run_to_end(table, disk, queue);
  table.put(0, encode_superblock(Incarnation(0), front));
  table.pump(queue);
  run_to_end(table, disk, queue);
  for (std::uint64_t incarnation = 1; incarnation < 4; ++incarnation) {
    const auto booted = boot(disk, kTestCluster, kTestNode);
    EXPECT_EQ(booted, (SuperblockContent{kTestCluster, kTestNode, Incarnation(incarnation), front}));
  }
}

// A boot copies the superblock forward in the name of the life before. Could half of that, beside half of that life's last round,
// cost the directory; or could the front differ from one later boot to the next?
TEST(Superblock, TwoHalvesInTheNameOfOneLifeBecomeOne) {
  for (const std::size_t copy : {0u, 1u}) {
    TestDisk disk(formatted(small_options()));
    node::DiskQueue queue;
    ASSERT_TRUE(boot(disk, kTestCluster, kTestNode).has_value());
    PageTable table(node::DiskOwner::journal, PageKind::superblock, test_stamp(1));
    table.recover(queue);
    run_to_end(table, disk, queue);
    table.put(0, encode_superblock(Incarnation(1), {7, {{1, 2}, Lsn(900), 30}}));
    table.pump(queue);
    fail_at(disk, kill_half_way(disk, queue, copy), true);
    const auto stopped = boot(disk, kTestCluster, kTestNode);
    ASSERT_TRUE(!stopped && stopped.error().code == Code::io);
    disk.fault = {};
    const std::vector<Page> chosen = newest_of(disk, PageKind::superblock);
    ASSERT_EQ(chosen.size(), 1u);
    const Front front = decode_superblock(chosen[0].content).value().front;
    EXPECT_EQ(front == Front(), copy == 1);
    for (std::uint64_t life = 2; life <= 4; ++life)
      EXPECT_EQ(boot(disk, kTestCluster, kTestNode),
                (SuperblockContent{kTestCluster, kTestNode, Incarnation(life), front}));
  }
}

// Could a node make its directory anew by itself, although its superblock does not tell which life the last one was?
TEST(Superblock, ContentThatNoVersionWritesIsForPeopleToJudge) {
  TestDisk disk(formatted(small_options()));
  node::DiskQueue queue;
  PageTable table(node::DiskOwner::journal, PageKind::superblock, test_stamp(1));
  table.recover(queue);
  run_to_end(table, disk, queue);
  table.put(0, encode_superblock(Incarnation(7), {}));  // its page is of another life
  table.pump(queue);
  run_to_end(table, disk, queue);
  const auto booted = boot(disk, kTestCluster, kTestNode);
  ASSERT_FALSE(booted.has_value());
  EXPECT_EQ(stop_of(booted.error()).code, node::StopCode::other);
}

// Could a node run on an empty directory, or on another's?
TEST(Superblock, EmptyAndForeignDirectoriesAreRefused) {
  TestDisk empty;
  EXPECT_EQ(boot(empty, kTestCluster, kTestNode).error().code, Code::empty_directory);
  TestDisk disk(formatted(small_options()));
  EXPECT_EQ(boot(disk, io::ClusterId(1), kTestNode).error().code, Code::foreign);
  EXPECT_EQ(boot(disk, kTestCluster, NodeId(1)).error().code, Code::foreign);
  EXPECT_EQ(boot(disk, kTestCluster, kTestNode)->incarnation, Incarnation(1));
  TestDisk::Image image = disk.image();
  for (std::uint64_t sector = 0; sector < 4; ++sector) garble(image, "superblock", sector);
  TestDisk rotten(image);
  EXPECT_EQ(boot(rotten, kTestCluster, kTestNode).error().code, Code::unreadable);
}

// Could a directory that was only half made be taken for a node?
TEST(Formatter, HalfMadeIsNoNodeAndOccupiedIsRefused) {
  for (std::size_t completions = 0;; ++completions) {
    TestDisk disk;
    node::DiskQueue queue;
    Formatter formatter({kTestCluster, kTestNode, Incarnation(0)}, small_options(), {group(1, 0)});
    formatter.start(queue);
    disk.take(queue);
    for (std::size_t i = 0; i < completions && disk.pending() > 0; ++i) {
      formatter.on_disk(disk.finish(0), queue);
      disk.take(queue);
    }
    const bool done = formatter.done();
    for (const Fate fate : {Fate::lost, Fate::kept}) {
      TestDisk after(disk.crash(std::vector<Fate>(disk.units().size(), fate)));
      const auto booted = boot(after, kTestCluster, kTestNode);
      if (done) {
        ASSERT_TRUE(booted.has_value());
      }
      if (!booted) {
        EXPECT_TRUE(booted.error().code == Code::empty_directory || booted.error().code == Code::unreadable);
        continue;
      }
      Life life(after.image(), small_options(), booted->incarnation.value);
      EXPECT_FALSE(life.error.has_value());
    }
    if (!done) continue;
    Formatter second({kTestCluster, kTestNode, Incarnation(0)}, small_options(), {});
    second.start(queue);
    run_to_end(second, disk, queue);
    EXPECT_EQ(second.take().error().code, Code::not_empty);
    break;
  }
}

}  // namespace
}  // namespace reel::journal
