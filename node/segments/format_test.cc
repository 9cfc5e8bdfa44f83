#include "node/segments/format.h"

#include <gtest/gtest.h>

#include "node/journal/sector.h"
#include "node/journal/test_format.h"
#include "node/segments/block.h"
#include "node/segments/test_shelf.h"

namespace reel::segments {
namespace {

using journal::expect_every_bit_matters;
using journal::expect_golden;
using journal::expect_sealed_garbage_is_harmless;
using journal::golden;
using journal::sector_of;
using journal::undump;

const Stamp kStamp{io::ClusterId(0x0102030405060708), NodeId(0x1112131415161718), Incarnation(5)};
const Position kBegin{{Term(3), Index(100)}, TxnId(1000), 50'000};
const Position kEnd{{Term(4), Index(102)}, TxnId(1003), 50'007};

BlockHead sample_head() {
  return {kStamp.cluster, GroupId(7), FileKind::segment, Codec::zstd, 300, 200, 0,
          kBegin,         kEnd,       {0x41, 0x42},      {}};
}
std::vector<std::byte> encoded(const BlockHead& head) {
  std::vector<std::byte> bytes(kBlockHeadBytes);
  encode_block_head(head, std::span(bytes).first<kBlockHeadBytes>());
  return bytes;
}

std::vector<BlockPlace> sample_index() {
  return {{kSectorBytes, 344, 300, 101, TxnId(1000), 50'000, {0x51, 0x52}},
          {kSectorBytes + 344, 200, 64, 102, TxnId(1003), 50'007, {0x61, 0x62}}};
}

Seal sample_seal() {
  Seal seal;
  seal.stamp = kStamp;
  seal.file_bytes = 4 * kSectorBytes;
  seal.offset = seal.last_sector();
  seal.index = io::checksum(encode_index(sample_index()));
  seal.summary = {FileKind::segment, GroupId(7), kBegin, kEnd, {}, 0, 2, 364, 544};
  return seal;
}
Seal snapshot_seal() {
  Seal seal = sample_seal();
  seal.summary.kind = FileKind::snapshot;
  seal.summary.begin = {};
  seal.summary.configuration = Bytes::copy_of(std::string_view("configuration"));
  seal.summary.digest = 0x7172737475767778;
  return seal;
}
Seal seal_with_terms() {
  Seal seal = snapshot_seal();
  seal.summary.end.entry.term = Term(9);
  seal.summary.term_ends = {{Term(1), Index(2)}, {Term(4), Index(3)}};
  return seal;
}
journal::Sector encoded_draft(const Seal& seal) {
  return sector_of([&](auto out) { encode_draft(seal, out); });
}
journal::Sector encoded(const Seal& seal) {
  return sector_of([&](auto out) { encode_seal(seal, out); });
}

std::vector<std::byte> sample_entries() {
  std::vector<std::byte> raw;
  for (const std::uint32_t i : {0u, 1u}) {
    const Bytes payload = Bytes::copy_of(i == 0 ? std::string_view("first payload") : std::string_view());
    const auto size = static_cast<std::uint32_t>(payload.size());
    pack_entry(
        {{Term(3 + i), Index(101 + i), EntryKind::transactions, size, io::checksum(payload.span())}, payload},
        raw);
  }
  raw.resize((raw.size() + 15) / 16 * 16);  // as the sample is written: in lines
  return raw;
}

// Could a change of code change the bytes on disk, so that old files become unreadable?
TEST(SegmentFormatGolden, BytesAreWhatTheyWere) {
  expect_golden("segment_seal", encoded(sample_seal()));
  expect_golden("snapshot_seal", encoded(snapshot_seal()));
  expect_golden("snapshot_seal_with_terms", encoded(seal_with_terms()));
  expect_golden("snapshot_draft", encoded_draft(snapshot_seal()));
  expect_golden("block_head", encoded(sample_head()));
  expect_golden("index", encode_index(sample_index()));
  expect_golden("entries", sample_entries());
}

// Could this version fail to read what an earlier build wrote?
TEST(SegmentFormatGolden, OldBytesAreRead) {
  const auto seal = decode_seal(undump(golden("segment_seal"), kSectorBytes));
  EXPECT_EQ(seal, sample_seal());
  EXPECT_EQ(decode_seal(undump(golden("snapshot_seal"), kSectorBytes)), snapshot_seal());
  EXPECT_EQ(decode_draft(undump(golden("snapshot_draft"), kSectorBytes)), snapshot_seal());
  EXPECT_EQ(decode_seal(undump(golden("snapshot_seal_with_terms"), kSectorBytes)), seal_with_terms());
  auto head = decode_block_head(undump(golden("block_head"), kBlockHeadBytes));
  ASSERT_TRUE(head.has_value());
  head->checksum = {};
  EXPECT_EQ(*head, sample_head());
  EXPECT_EQ(decode_index(*seal, undump(golden("index"), 2 * kIndexEntryBytes)), sample_index());
}

// Could what has only begun to come pass for a whole file, or the other way round?
TEST(SegmentFormat, ADraftIsNoSeal) {
  EXPECT_EQ(decode_seal(encoded_draft(snapshot_seal())).error(), DecodeError::damaged);
  EXPECT_EQ(decode_draft(encoded(snapshot_seal())).error(), DecodeError::damaged);
}

// Could a flipped bit or a short buffer pass?
TEST(SegmentFormat, EveryBitIsCovered) {
  expect_every_bit_matters(encoded(snapshot_seal()), [](auto bytes) { return decode_seal(bytes); });
  expect_every_bit_matters(encoded(sample_head()), [](auto bytes) { return decode_block_head(bytes); });
  const std::vector<std::byte> index = encode_index(sample_index());
  expect_every_bit_matters(index, [](auto bytes) { return decode_index(sample_seal(), bytes); });
}

// Could hostile bytes with a right checksum cross a bound, or decode to what would never have been written?
TEST(SegmentFormat, SealedGarbageIsHarmless) {
  const auto mend = [](std::vector<std::byte>& bytes) { journal::seal(bytes); };
  for (const Seal& seal : {sample_seal(), snapshot_seal(), seal_with_terms()}) {
    expect_sealed_garbage_is_harmless(
        encoded(seal), [](auto bytes) { return decode_seal(bytes); },
        [](const Seal& value) {
          const journal::Sector sector = encoded(value);
          return std::vector<std::byte>(sector.begin(), sector.end());
        },
        mend);
  }
  expect_sealed_garbage_is_harmless(
      encoded_draft(snapshot_seal()), [](auto bytes) { return decode_draft(bytes); },
      [](const Seal& value) {
        const journal::Sector sector = encoded_draft(value);
        return std::vector<std::byte>(sector.begin(), sector.end());
      },
      mend);
  expect_sealed_garbage_is_harmless(
      encoded(sample_head()), [](auto bytes) { return decode_block_head(bytes); },
      [](const BlockHead& value) { return encoded(value); }, mend);
  Seal seal = sample_seal();
  expect_sealed_garbage_is_harmless(
      encode_index(sample_index()), [&](auto bytes) { return decode_index(seal, bytes); },
      [](const std::vector<BlockPlace>& value) { return encode_index(value); },
      [&](const std::vector<std::byte>& bytes) { seal.index = io::checksum(bytes); });
}

// Could a newer format be mistaken for damage, and damage for a newer format?
TEST(SegmentFormat, VersionsAreToldFromDamage) {
  journal::Sector sector = encoded(sample_seal());
  sector[8] = std::byte{kSealVersionWithTermEnds + 1};
  EXPECT_EQ(decode_seal(sector).error(), DecodeError::damaged);
  journal::seal(sector);
  EXPECT_EQ(decode_seal(sector).error(), DecodeError::unsupported);
  EXPECT_EQ(decode_seal(journal::Sector{}).error(), DecodeError::empty);
  sector = encoded(sample_seal());
  sector[13] = std::byte{1};
  journal::seal(sector);
  EXPECT_EQ(decode_seal(sector).error(), DecodeError::malformed);
}

// Could a seal vouch for entries that no log of its snapshot can have had?
TEST(SegmentFormat, EndsOfTermsRise) {
  const auto hold = [](std::vector<EntryId> ends) { return are_term_ends(ends, {Term(5), Index(9)}); };
  EXPECT_TRUE(hold({}));
  EXPECT_TRUE(hold({{Term(1), Index(1)}, {Term(4), Index(8)}}));
  EXPECT_FALSE(hold({{Term(0), Index(1)}}));
  EXPECT_FALSE(hold({{Term(5), Index(8)}}));
  EXPECT_FALSE(hold({{Term(4), Index(9)}}));
  EXPECT_FALSE(hold({{Term(2), Index(1)}, {Term(2), Index(2)}}));
  EXPECT_FALSE(hold({{Term(1), Index(2)}, {Term(2), Index(2)}}));
}

// Could garbled entries behind a right checksum crash the reader, or come back as others?
TEST(SegmentFormat, GarbledEntriesAreRefusedOrWhatTheySay) {
  const History history = test_history(3, 6, 40);
  std::vector<std::byte> good;
  for (const Entry& entry : history.entries) pack_entry(entry, good);
  BlockHead head{kStamp.cluster,
                 history.group,
                 FileKind::segment,
                 Codec::none,
                 0,
                 0,
                 0,
                 {},
                 history.positions.back(),
                 {},
                 {}};
  const auto unpack = [&](std::span<const std::byte> raw) {
    head.raw_bytes = static_cast<std::uint32_t>(raw.size());
    return unpack_entries(head, Bytes::copy_of(raw));
  };
  for (std::size_t size = 0; size < good.size(); ++size) {
    EXPECT_FALSE(unpack(std::span(good).first(size)).has_value()) << size;
  }
  expect_sealed_garbage_is_harmless(
      good, unpack,
      [](const EntryBlock& block) {
        std::vector<std::byte> raw;
        for (const Entry& entry : block.entries) pack_entry(entry, raw);
        return raw;
      },
      [](const std::vector<std::byte>&) {});
}

// Could a block be cut, or made longer, by its way through the compressor?
TEST(SegmentFormat, BlocksComeBack) {
  Compressor compressor(1);
  Decompressor decompressor;
  for (std::uint64_t draw = 0; draw < 200; ++draw) {
    const Bytes raw = test_payload(draw, draw % 10 == 0 ? 200'000 : 3'000);
    if (raw.empty()) continue;
    BlockHead head{kStamp.cluster, GroupId(1), FileKind::snapshot, {}, 0, 0, 0, {}, kEnd, {}, {}};
    const std::span<const std::byte> stored = compressor.compress(raw.span(), head);
    std::vector<std::byte> block(kBlockHeadBytes);
    head.checksum = encode_block_head(head, std::span(block).first<kBlockHeadBytes>());
    block.insert(block.end(), stored.begin(), stored.end());
    EXPECT_EQ(decompressor.decompress(head, Bytes::copy_of(block)), raw);
    block.back() ^= std::byte{1};
    EXPECT_EQ(decompressor.decompress(head, Bytes::copy_of(block)).error(), DecodeError::damaged);
  }
}

// Could noise cost every block an attempt, or text behind noise stay as it is for ever?
TEST(SegmentFormat, NoiseIsNoticed) {
  std::vector<std::byte> noise(10'000);
  for (std::size_t i = 0; i < noise.size(); ++i) noise[i] = static_cast<std::byte>(io::keyed_hash(1, {i}));
  const std::vector<std::byte> text(10'000, std::byte{'a'});
  Compressor compressor(1);
  BlockHead head;
  const auto codec_of = [&](std::span<const std::byte> raw) {
    (void)compressor.compress(raw, head);
    return head.codec;
  };
  EXPECT_EQ(codec_of(text), Codec::zstd);
  EXPECT_EQ(codec_of(noise), Codec::none);
  EXPECT_EQ(codec_of(text), Codec::none);
  int untried = 1;
  while (untried < 100 && codec_of(text) == Codec::none) ++untried;
  EXPECT_EQ(untried, 7);
  EXPECT_EQ(codec_of(text), Codec::zstd);
}

// Could whoever shares a context get another one's block, or another level's, or could its memory grow without bound?
TEST(SegmentFormat, ASharedContextChangesNoResult) {
  constexpr std::size_t kRemembered = 4'000;
  CompressionContext shared(kRemembered);
  int remembered = 0;
  for (std::uint64_t draw = 0; draw < 600; ++draw) {
    const std::uint64_t block = io::keyed_hash(1, {draw}) % 12;
    const int level = draw % 2 == 0 ? 1 : 9;
    std::string text;  // the last ones are larger than all that is remembered
    for (std::uint64_t i = 0; i <= block * block * 20; ++i)
      text += "account " + std::to_string(io::keyed_hash(block, {i}) % 1000);
    const auto raw = std::as_bytes(std::span(text));
    const std::size_t before = shared.remembered_bytes();
    CompressionContext alone;
    ASSERT_TRUE(std::ranges::equal(shared.compress(raw, level), alone.compress(raw, level))) << draw;
    ASSERT_LE(shared.remembered_bytes(), kRemembered);
    remembered += before > 0 && shared.remembered_bytes() == before ? 1 : 0;
  }
  EXPECT_GT(remembered, 30);
}

// Could a block of frames that lie about their size be believed?
TEST(SegmentFormat, ACompressedBlockHasTheSizeThatItsHeadSays) {
  const std::vector<std::byte> raw(5000, std::byte{7});
  Compressor compressor(1);
  BlockHead head{kStamp.cluster, GroupId(1), FileKind::snapshot, {}, 0, 0, 0, {}, kEnd, {}, {}};
  const std::span<const std::byte> stored = compressor.compress(raw, head);
  ASSERT_EQ(head.codec, Codec::zstd);
  std::vector<std::byte> block(kBlockHeadBytes);
  block.insert(block.end(), stored.begin(), stored.end());
  Decompressor decompressor;
  for (const std::uint32_t raw_bytes : {4999u, 5001u}) {
    head.raw_bytes = raw_bytes;
    EXPECT_EQ(decompressor.decompress(head, Bytes::copy_of(block)).error(), DecodeError::malformed);
  }
}

// Could a stray file be taken for a sealed one, or one file have two names?
TEST(SegmentFormat, FileNames) {
  const FileName segment{GroupId(0x1a), FileKind::segment, Index(0xfedcba9876543210)};
  const FileName snapshot{GroupId(1), FileKind::snapshot, Index(2)};
  EXPECT_EQ(text_of(segment), "segment-0000001a-fedcba9876543210");
  EXPECT_EQ(text_of(snapshot), "snapshot-00000001-0000000000000002");
  EXPECT_EQ(name_from(text_of(segment)), segment);
  EXPECT_EQ(name_from(text_of(snapshot)), snapshot);
  EXPECT_TRUE(io::disk_name_allowed(text_of(segment)));
  for (const char* name :
       {"segment-", "segment-0000001A-0000000000000001", "segment-0000001a-000000000000001",
        "segment-0000001a.0000000000000001", "segment-00000000-0000000000000001", "journal-0000000000000001",
        "segment-0000001a-0000000000000000", "segment-0000001a-00000000000000001",
        "segment--000001a-0000000000000001", "snapshot-0000001a-+000000000000001"}) {
    EXPECT_FALSE(name_from(name).has_value()) << name;
  }
}

}  // namespace
}  // namespace reel::segments
