#include "harness/disk/journal_files.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "harness/disk/image_directory_for_tests.h"
#include "node/journal/test_life.h"

namespace reel::harness {
namespace {

using journal::Life;
using journal::RecoveryError;

constexpr GroupId kPartition{1};

class JournalFiles : public testing::Test {
 protected:
  static journal::TestDisk::Image written() {
    const journal::Options options = journal::small_options();
    journal::TestDisk disk(
        journal::formatted(options, {{kPartition, Index(1), Index(), {{NodeId(3)}, {}, {}}}}));
    journal::Superblock superblock(journal::kTestCluster, journal::kTestNode);
    node::DiskQueue queue;
    superblock.start(queue);
    run_to_end(superblock, disk, queue);
    Life life(std::move(disk), options, 1);
    for (int i = 0; i < 6; ++i) life.append(kPartition, 5000);
    life.settle();
    for (int i = 0; i < 2; ++i) {  // its mark lies behind the other six
      life.append(kPartition, 5000);
      life.settle();
    }
    return life.disk.image();
  }

  JournalSurvey survey() const {
    auto found = survey_journal(image_.path().string());
    EXPECT_TRUE(found.has_value()) << found.error();
    return found ? *std::move(found) : JournalSurvey();
  }
  // What lies there, as the dump tells it.
  struct Batch {
    std::uint64_t at = 0;
    journal::IdentitySector content;
  };
  std::vector<Batch> batches() const {
    std::vector<Batch> all;
    JournalVisitor visitor;
    visitor.on_file = [](const std::string&, const std::optional<journal::FileHeader>&) {};
    visitor.on_batch = [&](const std::string&, std::uint64_t at, const auto& batch) {
      if (batch) all.push_back({at, *batch});
    };
    visit_journal(image_.path().string(), visitor);
    return all;
  }
  static std::string file() { return journal::file_name(1); }

  ImageDirectory image_{written()};
};

// Could a whole journal be called damaged, or some of it not be looked at?
TEST_F(JournalFiles, AWholeOneIsNoFinding) {
  const JournalSurvey found = survey();
  EXPECT_EQ(found.entries, 8u);
  EXPECT_GE(found.bytes, 8u * 5000);
  EXPECT_TRUE(found.findings.empty()) << found.findings.front().verdict;
}

// Could damage to a body be overlooked, or be told of another entry?
TEST_F(JournalFiles, ADamagedBodyIsNamedWithItsEntry) {
  std::size_t bodies = 0;
  for (const Batch& batch : batches()) {
    for (const journal::RecordIdentity& record : batch.content.records) {
      ++bodies;
      image_.flip(file(), record.body_offset + 3000);
      const JournalSurvey found = survey();
      ASSERT_EQ(found.findings.size(), 1u);
      EXPECT_EQ(found.findings[0].entry, record.identity.index);
      EXPECT_EQ(found.findings[0].offset, record.body_offset);
      EXPECT_FALSE(found.findings[0].refusal.has_value());
      image_.flip(file(), record.body_offset + 3000);
    }
  }
  EXPECT_EQ(bodies, 8u);
}

// Could a journal that no node goes on with pass for whole, name only the first cause, or call whole entries lost?
TEST_F(JournalFiles, WhatANodeRefusesIsNamedWithWhatItLost) {
  const Batch lost = batches().at(1);
  const Batch next = batches().at(2);
  ASSERT_FALSE(lost.content.records.empty() || next.content.records.empty());
  image_.flip(file(), lost.at + 100);
  JournalSurvey found = survey();
  ASSERT_EQ(found.findings.size(), 2u);
  EXPECT_EQ(found.findings[0].refusal, RecoveryError::Code::rot);
  EXPECT_NE(found.findings[0].advice.find("readmit"), std::string::npos) << found.findings[0].advice;
  EXPECT_EQ(found.findings[1].verdict, "rot, identity unknown");
  EXPECT_EQ(found.findings[1].group, kPartition);
  EXPECT_EQ(found.findings[1].entry, lost.content.records.front().identity.index);
  EXPECT_EQ(found.findings[1].last, lost.content.records.back().identity.index);
  EXPECT_EQ(found.findings[1].offset, lost.content.records.front().body_offset);
  EXPECT_EQ(found.findings[1].advice, found.findings[0].advice);
  // Nothing is left of the entries themselves, either: the gap between the others tells.
  for (const journal::RecordIdentity& record : lost.content.records)
    image_.flip(file(), record.body_offset + 20);
  found = survey();
  ASSERT_EQ(found.findings.size(), 2u);
  EXPECT_EQ(found.findings[1].file, "");
  EXPECT_EQ(found.findings[1].entry, lost.content.records.front().identity.index);
  EXPECT_EQ(found.findings[1].last, lost.content.records.back().identity.index);
  image_.flip(file(), next.content.records.front().body_offset + 3000);
  found = survey();
  ASSERT_EQ(found.findings.size(), 3u);
  EXPECT_EQ(found.findings[2].verdict, "rot, identity known");
  EXPECT_EQ(found.findings[2].entry, next.content.records.front().identity.index);
}

// Could a journal without any header pass for whole, or a dump hide that?
TEST_F(JournalFiles, AFileWithoutHeadersIsRefused) {
  for (const std::uint64_t header :
       {std::uint64_t{0}, journal::small_options().file_bytes - io::kSectorBytes})
    image_.flip(file(), header + 8);
  int headless = 0;
  JournalVisitor visitor;
  visitor.on_file = [&](const std::string&, const auto& header) { headless += header ? 0 : 1; };
  visitor.on_batch = [](const std::string&, std::uint64_t, const auto&) {};
  visit_journal(image_.path().string(), visitor);
  EXPECT_EQ(headless, 1);
  EXPECT_EQ(survey().findings.size(), 1u) << "every entry is whole, and says so itself";
}

// Could one table that cannot be read take what the others say with it?
TEST_F(JournalFiles, TablesAreToldAsFarAsTheyCanBeRead) {
  const auto whole = read_tables(image_.path().string());
  ASSERT_TRUE(whole.has_value());
  EXPECT_EQ(whole->refusal, "");
  ASSERT_EQ(whole->manifest.size(), 1u);
  std::filesystem::remove(image_.path() / "hardstate");
  const auto rest = read_tables(image_.path().string());
  ASSERT_TRUE(rest.has_value());
  EXPECT_NE(rest->refusal.find("hardstate"), std::string::npos) << rest->refusal;
  EXPECT_EQ(rest->manifest.size(), 1u);
}

}  // namespace
}  // namespace reel::harness
