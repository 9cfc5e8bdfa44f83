#include "harness/disk/sealed_files.h"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>
#include <system_error>

#include "harness/disk/open_file.h"
#include "node/segments/block.h"
#include "node/segments/file_check.h"

namespace reel::harness {
namespace {

using segments::BlockPlace;
using segments::FileKind;
using segments::FileName;
using segments::kSectorBytes;
using segments::Seal;

// The entries of a segment's block; none of a snapshot's. Or what is wrong, in a few words.
std::expected<segments::EntryBlock, const char*> unpack(const Bytes& block, const segments::Summary& summary,
                                                        const BlockPlace& place,
                                                        segments::Decompressor& decompressor) {
  const auto head = segments::decode_block_head(block.span());
  if (!head) return std::unexpected("its head is damaged");
  if (head->checksum != place.head || head->group != summary.group || head->kind != summary.kind)
    return std::unexpected("another block lies in its place");
  const auto raw = decompressor.decompress(*head, block);
  if (!raw) return std::unexpected("its content is damaged");
  if (head->kind == FileKind::snapshot) return segments::EntryBlock{};
  auto entries = segments::unpack_entries(*head, *raw);
  const bool whole = entries && std::ranges::all_of(entries->entries, [](const Entry& entry) {
                       return io::checksum(entry.payload.span()) == entry.identity.checksum;
                     });
  if (!whole) return std::unexpected("its entries are not what they say");
  return std::move(*entries);
}

class Inspection {
 public:
  Inspection(SealedDirectory& found, bool content) : found_(found), content_(content) {}

  void look_at(const std::string& path, const FileName& name, std::uint64_t bytes) {
    const OpenFile file(path);
    if (!file.good() && errno == ENOENT) return going(name);
    name_ = name;
    if (!file.good()) {
      return add("it cannot be opened", std::nullopt, name.index,
                 name.kind == FileKind::snapshot ? name.index : Index());
    }
    auto first = seal_in(file, 0, bytes);
    if (!segments::is_size_of_a_file(bytes)) {
      if (first.has_value() || first.error() != segments::DecodeError::empty) {
        return add("it has not the size that it had", std::nullopt, name.index,
                   name.kind == FileKind::snapshot ? name.index : Index());
      }
      ++found_.unfinished;
      return;
    }
    const auto last = seal_in(file, bytes - kSectorBytes, bytes);
    if (!first && !last) {
      const bool begun = first.error() == segments::DecodeError::empty &&
                         (last.error() == first.error() || is_draft(file, bytes - kSectorBytes));
      if (begun) {
        ++found_.unfinished;
      } else {
        add("neither of its seals is whole", std::nullopt, name.index,
            name.kind == FileKind::snapshot ? name.index : Index());
      }
      return;
    }
    const bool being_sealed = !first && first.error() == segments::DecodeError::empty;
    SealedFile sealed{first ? *first : *last, {}};
    sealed.seal.offset = 0;
    sealed.seal_is_damaged = !being_sealed && (!first || !last);
    if (sealed.seal_is_damaged) add("one of its two seals is damaged", std::nullopt, Index(), Index());
    read_blocks(file, sealed);
    found_.files.push_back(std::move(sealed));
  }

  // This file has just gone, or its successor takes its place.
  void going(const FileName& name) { going_.insert(name); }

  // Between the segments of one partition. Some may hold what another one has, too: one was made for a gap, and then the damaged one
  // before it anew, with more than it had been cut down to.
  void look_for_gaps() {
    const Seal* before = nullptr;
    for (const SealedFile& file : found_.files) {
      const segments::Summary& summary = file.seal.summary;
      if (summary.kind != FileKind::segment) continue;
      const bool follows = before != nullptr && before->summary.group == summary.group;
      if (follows && before->summary.end.entry.index > summary.begin.entry.index) {
        if (before->summary.end.entry.index < summary.end.entry.index) before = &file.seal;
        continue;
      }
      if (follows && before->summary.end != summary.begin) {
        name_ = {summary.group, FileKind::segment, before->summary.end.entry.index + 1};
        const bool told = std::ranges::any_of(
            found_.findings, [this](const SealedFinding& finding) { return finding.file == text_of(name_); });
        const auto going = going_.lower_bound(name_);
        const bool goes = going != going_.end() && *going < summary.name();
        if (!told && !goes) add(kNoSuchFile, std::nullopt, name_.index, summary.begin.entry.index);
      }
      before = &file.seal;
    }
  }

 private:
  // A snapshot that comes from another node.
  static bool is_draft(const OpenFile& file, std::uint64_t at) {
    const auto sector = file.read(at, kSectorBytes);
    return sector && segments::decode_draft(sector->span()).has_value();
  }

  std::expected<Seal, segments::DecodeError> seal_in(const OpenFile& file, std::uint64_t at,
                                                     std::uint64_t bytes) {
    const auto sector = file.read(at, kSectorBytes);
    found_.bytes += kSectorBytes;
    if (!sector) return std::unexpected(segments::DecodeError::damaged);
    auto seal = segments::decode_seal(sector->span());
    const bool misplaced =
        seal && (seal->offset != at || seal->file_bytes != bytes || seal->summary.name() != name_);
    if (misplaced) return std::unexpected(segments::DecodeError::malformed);
    return seal;
  }

  void read_blocks(const OpenFile& file, SealedFile& sealed) {
    const Seal& seal = sealed.seal;
    const segments::Summary& summary = seal.summary;
    const auto bytes = file.read(seal.index_at(), seal.index_bytes());
    found_.bytes += seal.index_bytes();
    auto index =
        bytes ? segments::decode_index(seal, bytes->span()) : std::unexpected(segments::DecodeError::damaged);
    if (!index) {
      sealed.index_is_damaged = true;
      if (auto told = index_by_blocks(file, seal)) {
        add("its index is damaged", std::nullopt, Index(), Index());
        index = std::move(*told);
      }
    }
    if (!index) {
      const bool segment = summary.kind == FileKind::segment;
      return add(bytes ? "its index is damaged" : "its index cannot be read", std::nullopt,
                 segment ? summary.begin.entry.index + 1 : summary.end.entry.index, summary.end.entry.index);
    }
    sealed.blocks = std::move(*index);
    Index before = summary.begin.entry.index;
    for (std::uint32_t i = 0; content_ && i < sealed.blocks.size(); ++i) {
      const BlockPlace& place = sealed.blocks[i];
      const bool segment = summary.kind == FileKind::segment;
      const Index last = segment ? Index(place.end) : summary.end.entry.index;
      const char* wrong = problem_with(file, summary, place);
      if (wrong != nullptr) add(wrong, i, segment ? before + 1 : last, last);
      before = last;
    }
  }

  // Blocks lie one behind the other, and each says how long it is. The seal tells whether that comes to the same index.
  std::optional<std::vector<BlockPlace>> index_by_blocks(const OpenFile& file, const Seal& seal) {
    std::vector<BlockPlace> blocks;
    std::uint64_t at = kSectorBytes;
    while (blocks.size() < seal.summary.blocks && at + segments::kBlockHeadBytes <= seal.index_at()) {
      const auto bytes = file.read(at, segments::kBlockHeadBytes);
      const auto head = bytes ? segments::decode_block_head(bytes->span())
                              : std::unexpected(segments::DecodeError::damaged);
      if (!head) return std::nullopt;
      blocks.push_back(segments::place_of(*head, at));
      at += blocks.back().bytes;
    }
    if (io::checksum(segments::encode_index(blocks)) != seal.index) return std::nullopt;
    return blocks;
  }

  // nullptr: the block is what was written, and so is every payload in it.
  const char* problem_with(const OpenFile& file, const segments::Summary& summary, const BlockPlace& place) {
    const auto block = file.read(place.at, place.bytes);
    found_.bytes += place.bytes;
    if (!block) return "it cannot be read";
    const auto entries = unpack(*block, summary, place, decompressor_);
    return entries ? nullptr : entries.error();
  }

  void add(std::string verdict, std::optional<std::uint32_t> block, Index first, Index last) {
    found_.findings.push_back(
        {text_of(name_), block, std::move(verdict), name_.group, name_.kind, first, last});
  }

  SealedDirectory& found_;
  bool content_;
  FileName name_;
  std::set<FileName> going_;
  segments::Decompressor decompressor_;
};

}  // namespace

std::expected<SealedDirectory, std::string> read_sealed_files(const std::string& directory, bool content) {
  std::error_code error;
  std::vector<std::pair<FileName, std::uint64_t>> names;
  SealedDirectory found;
  Inspection inspection(found, content);
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    const std::string text = it->path().filename().string();
    if (const auto successor = segments::successor_from(text)) {
      ++found.unfinished;
      inspection.going(*successor);
    }
    const auto name = segments::name_from(text);
    if (!name) continue;
    std::error_code gone;
    const std::uint64_t bytes = it->file_size(gone);
    if (!gone) names.emplace_back(*name, bytes);
  }
  if (error) return std::unexpected(directory + ": " + error.message());
  std::ranges::sort(names);
  for (const auto& [name, bytes] : names) {
    if (bytes < kSectorBytes) {
      ++found.unfinished;
    } else {
      inspection.look_at((std::filesystem::path(directory) / text_of(name)).string(), name, bytes);
    }
  }
  inspection.look_for_gaps();
  return found;
}

class SegmentReader::Source {
 public:
  Source(const std::string& path, const FileName& name) : name_(name), file_(path) {}
  const FileName& name() const { return name_; }
  const OpenFile& file() const { return file_; }

 private:
  FileName name_;
  OpenFile file_;
};

SegmentReader::SegmentReader(std::string directory) : directory_(std::move(directory)) {}
SegmentReader::~SegmentReader() = default;

SegmentReader::Source& SegmentReader::source_of(const SealedFile& file) {
  const FileName name = file.seal.summary.name();
  if (!source_ || source_->name() != name) {
    source_ = std::make_unique<Source>((std::filesystem::path(directory_) / text_of(name)).string(), name);
  }
  return *source_;
}

std::expected<Bytes, std::string> SegmentReader::read_stored(const SealedFile& file, std::uint32_t block) {
  const BlockPlace& place = file.blocks.at(block);
  const OpenFile& from = source_of(file).file();
  auto stored = from.good() ? from.read(place.at, place.bytes) : std::nullopt;
  if (!stored) return std::unexpected("it cannot be read");
  return std::move(*stored);
}

std::expected<segments::EntryBlock, std::string> SegmentReader::read(const SealedFile& file,
                                                                     std::uint32_t block) {
  const auto stored = read_stored(file, block);
  if (!stored) return std::unexpected(stored.error());
  auto entries = unpack(*stored, file.seal.summary, file.blocks.at(block), decompressor_);
  if (!entries) return std::unexpected(entries.error());
  return std::move(*entries);
}

}  // namespace reel::harness
