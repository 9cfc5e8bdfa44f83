#include "harness/disk/sealed_files.h"

#include <algorithm>
#include <set>

#include "harness/process/real_files.h"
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

  void look_at(const Files::Opened& opened, const FileName& name) {
    if (is_absent(opened)) return going(name);
    name_ = name;
    is_unread_ = !opened;
    if (!opened) return add_of_all(cannot_be("it", "opened", opened.error()));
    const File& file = **opened;
    const std::uint64_t bytes = file.size();
    if (bytes < kSectorBytes) {
      ++found_.unfinished;
      return;
    }
    auto first = seal_in(file, 0, bytes);
    if (!segments::is_size_of_a_file(bytes)) {
      if (first.has_value() || first.error() != segments::DecodeError::empty) {
        return add_of_all("it has not the size that it had");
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
        add_of_all(is_unread_ ? kUnread : "neither of its seals is whole");
      }
      return;
    }
    // By a node; a file of a backup has no name until it is whole.
    const bool being_sealed =
        !first && first.error() == segments::DecodeError::empty && last->stamp.node != NodeId();
    SealedFile sealed{first ? *first : *last, {}};
    sealed.seal.offset = 0;
    sealed.seal_is_damaged = !being_sealed && (!first || !last);
    if (sealed.seal_is_damaged)
      add(is_unread_ ? "one of its two seals cannot be read" : "one of its two seals is damaged",
          std::nullopt, Index(), Index());
    read_blocks(file, sealed);
    found_.files.push_back(std::move(sealed));
  }

  // This file has just gone, or its successor takes its place.
  void going(const FileName& name) { going_.insert(name); }

  // Between the segments of one partition. Some may hold what another one has, too: one was made for a gap, and then the damaged one
  // before it anew, with more than it had been cut down to.
  void look_for_gaps() {
    is_unread_ = false;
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
  std::optional<Bytes> read(const File& file, std::uint64_t at, std::uint64_t bytes) {
    auto content = file.read(at, bytes);
    is_unread_ = is_unread_ || !content;
    return content;
  }

  // A snapshot that comes from another node.
  bool is_draft(const File& file, std::uint64_t at) {
    const auto sector = read(file, at, kSectorBytes);
    return sector && segments::decode_draft(sector->span()).has_value();
  }

  std::expected<Seal, segments::DecodeError> seal_in(const File& file, std::uint64_t at,
                                                     std::uint64_t bytes) {
    const auto sector = read(file, at, kSectorBytes);
    found_.bytes += kSectorBytes;
    if (!sector) return std::unexpected(segments::DecodeError::damaged);
    auto seal = segments::decode_seal(sector->span());
    const bool misplaced =
        seal && (seal->offset != at || seal->file_bytes != bytes || seal->summary.name() != name_);
    if (misplaced) return std::unexpected(segments::DecodeError::malformed);
    return seal;
  }

  void read_blocks(const File& file, SealedFile& sealed) {
    const Seal& seal = sealed.seal;
    const segments::Summary& summary = seal.summary;
    const auto bytes = read(file, seal.index_at(), seal.index_bytes());
    found_.bytes += seal.index_bytes();
    auto index =
        bytes ? segments::decode_index(seal, bytes->span()) : std::unexpected(segments::DecodeError::damaged);
    const char* const verdict = bytes ? "its index is damaged" : "its index cannot be read";
    if (!index) {
      sealed.index_is_damaged = true;
      if (auto told = index_by_blocks(file, seal)) {
        add(verdict, std::nullopt, Index(), Index());
        index = std::move(*told);
      }
    }
    if (!index) {
      const bool segment = summary.kind == FileKind::segment;
      return add(verdict, std::nullopt, segment ? summary.begin.entry.index + 1 : summary.end.entry.index,
                 summary.end.entry.index);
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
  std::optional<std::vector<BlockPlace>> index_by_blocks(const File& file, const Seal& seal) {
    std::vector<BlockPlace> blocks;
    std::uint64_t at = kSectorBytes;
    while (blocks.size() < seal.summary.blocks && at + segments::kBlockHeadBytes <= seal.index_at()) {
      const auto bytes = read(file, at, segments::kBlockHeadBytes);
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
  const char* problem_with(const File& file, const segments::Summary& summary, const BlockPlace& place) {
    const auto block = read(file, place.at, place.bytes);
    found_.bytes += place.bytes;
    if (!block) return kUnread;
    const auto entries = unpack(*block, summary, place, decompressor_);
    return entries ? nullptr : entries.error();
  }

  void add(std::string verdict, std::optional<std::uint32_t> block, Index first, Index last) {
    found_.findings.push_back(
        {text_of(name_), block, std::move(verdict), name_.group, name_.kind, first, last, is_unread_});
  }

  // Nothing is known of the file but its name.
  void add_of_all(std::string verdict) {
    add(std::move(verdict), std::nullopt, name_.index,
        name_.kind == FileKind::snapshot ? name_.index : Index());
  }

  SealedDirectory& found_;
  bool content_;
  FileName name_;
  bool is_unread_ = false;  // a part of that file
  std::set<FileName> going_;
  segments::Decompressor decompressor_;
};

}  // namespace

std::expected<SealedDirectory, std::string> read_sealed_files(Files& files, bool content) {
  const auto listed = files.list();
  if (!listed) return std::unexpected(files.path() + ": " + listed.error().message());
  std::set<FileName> names;
  SealedDirectory found;
  Inspection inspection(found, content);
  for (const std::string& text : *listed) {
    if (const auto successor = segments::successor_from(text)) {
      ++found.unfinished;
      inspection.going(*successor);
    }
    if (const auto name = segments::name_from(text)) names.insert(*name);
  }
  for (const FileName& name : names) inspection.look_at(files.open(text_of(name), Files::Access::read), name);
  inspection.look_for_gaps();
  found.names = *listed;
  return found;
}

std::expected<SealedDirectory, std::string> read_sealed_files(const std::string& directory, bool content) {
  RealFiles files(directory);
  return read_sealed_files(files, content);
}

std::expected<Bytes, std::string> SegmentReader::read_stored(const SealedFile& file, std::uint32_t block) {
  const BlockPlace& place = file.blocks.at(block);
  if (!open_ || open_name_ != file.seal.summary.name()) {
    open_name_ = file.seal.summary.name();
    open_ = files_.open(text_of(open_name_), Files::Access::read).value_or(nullptr);
  }
  auto stored = open_ ? open_->read(place.at, place.bytes) : std::nullopt;
  if (!stored) return std::unexpected(kUnread);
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
