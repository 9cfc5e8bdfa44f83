#include "node/segments/file_writer.h"

#include <algorithm>
#include <cstring>

#include "io/ports/assert.h"
#include "node/journal/file_maker.h"

namespace reel::segments {
namespace {

constexpr std::uint64_t whole_sectors(std::uint64_t bytes) {
  return (bytes + kSectorBytes - 1) / kSectorBytes * kSectorBytes;
}

}  // namespace

FileWriter::FileWriter(const Stamp& stamp, Summary summary, const Bound& bound, const WriterOptions& options,
                       bool successor)
    : options_(options), bound_(bound), successor_(successor) {
  REEL_ASSERT(bound.blocks > 0 && bound.blocks <= kBlocksMax);
  REEL_ASSERT(options.write_bytes > 0 && options.write_bytes % kSectorBytes == 0);
  const std::uint64_t content =
      bound.raw_bytes + std::uint64_t{bound.blocks} * (kBlockHeadBytes + kIndexEntryBytes);
  seal_.stamp = stamp;
  seal_.file_bytes = 2 * kSectorBytes + whole_sectors(content);
  seal_.summary = std::move(summary);
  if (seal_.summary.kind == FileKind::segment) seal_.summary.end = seal_.summary.begin;
}

std::string FileWriter::name() const {
  const FileName name = seal_.summary.name();
  return successor_ ? text_of_successor(name) : text_of(name);
}

void FileWriter::submit(Step next, io::DiskVerb verb, node::DiskQueue& out) {
  step_ = next;
  io::DiskRequest request;
  request.verb = verb;
  request.file = file_;
  if (!open_) request.name = name();  // create, open, remove
  if (verb == io::DiskVerb::create) {
    request.length = seal_.file_bytes;
    request.sparse = true;
  }
  if (verb == io::DiskVerb::close) open_ = false;
  if (verb == io::DiskVerb::remove) there_ = false;
  awaited_.push_back({out.submit(node::DiskOwner::archive, std::move(request)), 0});
}

void FileWriter::start(node::DiskQueue& out) {
  REEL_ASSERT(step_ == Step::idle);
  file_ = out.new_file();
  submit(Step::creating, io::DiskVerb::create, out);
}

// ---- what a crash may leave to go on with

void FileWriter::start_draft(node::DiskQueue& out) {
  REEL_ASSERT(seal_.summary.kind == FileKind::snapshot && !successor_);
  drafts_ = true;
  start(out);
}

// The seal as it is known before the first block.
Seal FileWriter::draft() const {
  Seal draft = seal_;
  draft.offset = draft.last_sector();
  draft.summary.blocks = bound_.blocks;
  draft.summary.raw_bytes = bound_.raw_bytes;
  draft.summary.stored_bytes = bound_.raw_bytes + std::uint64_t{bound_.blocks} * kBlockHeadBytes;
  return draft;
}

void FileWriter::resume(node::DiskQueue& out) {
  REEL_ASSERT(step_ == Step::idle && seal_.summary.kind == FileKind::snapshot);
  reader_.emplace(draft());
  there_ = true;
  file_ = out.new_file();
  submit(Step::opening, io::DiskVerb::open, out);
}

void FileWriter::read_draft(node::DiskQueue& out) {
  if (auto request = reader_->next(file_)) {
    awaited_.push_back({out.submit(node::DiskOwner::archive, std::move(*request)), 0});
    return;
  }
  blocks_ = reader_->blocks();
  seal_.summary.blocks = static_cast<std::uint32_t>(blocks_.size());
  seal_.summary.raw_bytes = reader_->raw_bytes();
  seal_.summary.stored_bytes = reader_->end() - kSectorBytes;
  write_at_ = reader_->end() / kSectorBytes * kSectorBytes;
  put(reader_->rest());  // its sector is written again, with what follows
  reader_.reset();
  step_ = Step::writing;
}

// ---- content

bool FileWriter::fits(std::uint32_t raw_bytes, std::size_t before) const {
  const std::uint32_t blocks = before == 0 ? 1 : 2;
  return blocks <= bound_.blocks - seal_.summary.blocks &&
         before + raw_bytes <= bound_.raw_bytes - seal_.summary.raw_bytes;
}

void FileWriter::append(const BlockHead& head, std::span<const std::byte> stored, node::DiskQueue& out) {
  if (!why_.empty()) return;
  Summary& summary = seal_.summary;
  REEL_ASSERT(!sealing_ && fits(head.raw_bytes) && stored.size() == head.stored_bytes);
  REEL_ASSERT(head.kind == summary.kind && head.group == summary.group);
  BlockPlace place = place_of(head, seal_.index_at());
  if (summary.kind == FileKind::segment) {
    REEL_ASSERT(head.begin == summary.end);
    summary.end = head.end;
  } else {
    REEL_ASSERT(head.end == summary.end && head.offset == summary.raw_bytes);
  }
  std::array<std::byte, kBlockHeadBytes> encoded;
  place.head = encode_block_head(head, encoded);
  put(encoded);
  put(stored);
  ++summary.blocks;
  summary.raw_bytes += head.raw_bytes;
  summary.stored_bytes += place.bytes;
  blocks_.push_back(place);
  write_full(out);
}

void FileWriter::put(std::span<const std::byte> bytes) {
  while (!bytes.empty()) {
    if (buffer_.size() == 0) buffer_ = io::Buffer::allocate(options_.write_bytes);
    const std::size_t part = std::min(bytes.size(), buffer_.size() - filled_);
    std::memcpy(buffer_.data() + filled_, bytes.data(), part);
    filled_ += part;
    bytes = bytes.subspan(part);
    if (filled_ == buffer_.size()) end_buffer();
  }
}

void FileWriter::end_buffer() {
  if (filled_ == 0) return;
  const std::size_t size = whole_sectors(filled_);
  std::memset(buffer_.data() + filled_, 0, size - filled_);
  if (size <= buffer_.size() / 2) {  // the end of a file: whoever keeps it should not keep the room for more
    io::Buffer fitting = io::Buffer::allocate(size);
    std::memcpy(fitting.data(), buffer_.data(), size);
    buffer_ = std::move(fitting);
  }
  full_.push_back(std::move(buffer_).freeze().slice(0, size));
  buffer_ = {};
  filled_ = 0;
  unwritten_ += size;
}

void FileWriter::write_full(node::DiskQueue& out) {
  if (step_ != Step::writing) return;
  for (; !full_.empty(); full_.pop_front()) {
    io::DiskRequest request;
    request.verb = io::DiskVerb::write;
    request.file = file_;
    request.offset = write_at_;
    request.length = full_.front().size();
    request.data.push_back(full_.front());
    write_at_ += request.length;
    REEL_ASSERT(write_at_ <= seal_.last_sector());
    const std::uint64_t bytes = request.length;
    awaited_.push_back({out.submit(node::DiskOwner::archive, std::move(request)), bytes});
  }
}

// ---- the end

void FileWriter::seal(node::DiskQueue& out) {
  if (!why_.empty()) return;
  REEL_ASSERT(step_ != Step::idle && !sealing_ && !blocks_.empty());
  sealing_ = true;
  const std::vector<std::byte> index = encode_index(blocks_);
  seal_.index = io::checksum(index);
  put(index);
  end_buffer();
  write_full(out);
}

void FileWriter::write_seal(Step next, std::uint64_t offset, node::DiskQueue& out) {
  step_ = next;
  seal_.offset = offset;
  io::DiskRequest write =
      journal::sector_write(file_, offset, [&](auto sector) { encode_seal(seal_, sector); });
  awaited_.push_back({out.submit(node::DiskOwner::archive, std::move(write)), 0});
}

// Everything that was asked for has come.
void FileWriter::advance(node::DiskQueue& out) {
  switch (step_) {
    case Step::opening: step_ = Step::reading; [[fallthrough]];
    case Step::reading: read_draft(out); break;
    case Step::creating:
      step_ = Step::writing;
      if (drafts_) {
        io::DiskRequest write = journal::sector_write(file_, seal_.last_sector(),
                                                      [&](auto sector) { encode_draft(draft(), sector); });
        awaited_.push_back({out.submit(node::DiskOwner::archive, std::move(write)), 0});
      }
      write_full(out);
      break;
    case Step::writing:
      if (sealing_) submit(Step::syncing, io::DiskVerb::sync, out);
      break;
    case Step::syncing: write_seal(Step::writing_last, seal_.last_sector(), out); break;
    case Step::writing_last: submit(Step::syncing_last, io::DiskVerb::sync, out); break;
    case Step::syncing_last: write_seal(Step::writing_first, 0, out); break;
    case Step::writing_first: submit(Step::syncing_first, io::DiskVerb::sync, out); break;
    case Step::syncing_first: submit(Step::syncing_directory, io::DiskVerb::sync_directory, out); break;
    case Step::syncing_directory: submit(Step::closing, io::DiskVerb::close, out); break;
    case Step::closing: step_ = Step::done; break;
    case Step::idle:
    case Step::done:
    case Step::cleaning_up:
    case Step::failed: REEL_ASSERT(false);
  }
}

// ---- failure

void FileWriter::give_up(std::string why, node::DiskQueue& out) {
  REEL_ASSERT(!done() && !failure_ && !why.empty());
  if (why_.empty()) why_ = std::move(why);
  if (awaited_.empty()) clean_up(out);
}

// One step of removing what there is. An error does not hold it up.
void FileWriter::clean_up(node::DiskQueue& out) {
  if (open_) return submit(Step::cleaning_up, io::DiskVerb::close, out);
  if (there_) return submit(Step::cleaning_up, io::DiskVerb::remove, out);
  step_ = Step::failed;
  full_.clear();
  failure_ = name() + ": " + why_;
}

bool FileWriter::on_disk(const io::DiskResult& result, node::DiskQueue& out) {
  const auto it = std::find_if(awaited_.begin(), awaited_.end(),
                               [&](const Awaited& each) { return each.op == result.op; });
  if (it == awaited_.end()) return false;
  unwritten_ -= it->bytes;
  awaited_.erase(it);
  if (result.verb == io::DiskVerb::read) {
    reader_->take(result);
  } else if (result.status != io::DiskStatus::ok) {
    const bool stays = (result.status == io::DiskStatus::exists && !successor_) ||
                       (result.verb == io::DiskVerb::remove && result.status != io::DiskStatus::not_found);
    if (stays) left_behind_ = seal_.summary.name();
    // One that an error has left behind would be in the way of each attempt.
    if (successor_ && result.status == io::DiskStatus::exists) there_ = true;
    if (why_.empty())
      why_ = std::string(io::name_of(result.verb)) + " failed (" + io::name_of(result.status) + ")";
  } else if (result.verb == io::DiskVerb::create || result.verb == io::DiskVerb::open) {
    open_ = there_ = true;
    if (result.size != seal_.file_bytes) why_ = "it has another size than it should";
  }
  if (!awaited_.empty()) return true;
  if (why_.empty()) {
    advance(out);
  } else {
    clean_up(out);
  }
  return true;
}

}  // namespace reel::segments
