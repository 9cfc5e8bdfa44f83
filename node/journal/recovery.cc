#include <algorithm>

#include "io/ports/assert.h"
#include "node/journal/chain.h"
#include "node/journal/doubt.h"
#include "node/journal/file_maker.h"
#include "node/journal/journal.h"
#include "node/journal/log_replay.h"
#include "node/journal/patience.h"
#include "node/journal/verdict.h"

namespace reel::journal {
namespace {

using Code = RecoveryError::Code;

constexpr std::size_t kReadsInFlightMax = 8;
// Identities and bodies. With more of them it is the device that fails, and each failure may take it seconds.
constexpr std::uint64_t kUnreadableMax = 64;

// Never written, or in a life of this file that is over.
bool is_unused(const std::expected<IdentitySector, DecodeError>& batch, const JournalFile& file) {
  return batch ? batch->file_sequence <= file.recycled : batch.error() == DecodeError::empty;
}

}  // namespace

class Recovery::Impl {
 public:
  Impl(const Options& options, const Stamp& stamp, std::map<GroupId, GroupMarks> marks, const Front& front)
      : options_(options),
        stamp_(stamp),
        marks_(std::move(marks)),
        front_(front),
        chain_(front.follows),
        mark_(front.follows.reach),
        seen_(front.follows.reach),
        seen_batch_(front.follows.batch) {
    REEL_ASSERT(!problem_with(options));
  }

  void start(node::DiskQueue& out);
  void on_disk(const io::DiskResult& result, node::DiskQueue& out);
  bool done() const { return step_ == Step::done; }
  std::expected<Recovered, RecoveryError> take();

 private:
  enum class Step : std::uint8_t {
    idle,
    listing,
    opening,
    reading_headers,
    reading_zones,
    reading_bodies,
    closing,
    removing,
    making,
    writing,
    syncing,
    done
  };
  // What the reads of one identity sector have shown so far.
  struct Looks {
    bool unused = false;
    bool wrong = false;
    bool believed = false;
    bool unreadable = false;
  };
  struct File {
    std::string name;
    std::uint64_t size = 0;
    bool usable = false;         // a header was read
    bool by_copy = false;        // and it was not the first
    bool header_unread = false;  // the device did not give the first
    bool is_cut = false;         // the first is whole, and says that the file is larger
    bool holds_batches = false;  // although no header was read
    JournalFile journal;
    std::vector<Looks> looks;  // by slot
  };
  struct Op {
    io::DiskVerb verb{};
    std::size_t file = 0;
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
    std::size_t batch = 0;  // reading bodies: position in chain_.kept()
    std::uint32_t attempts = 0;
    Doubt doubt{};  // of a header, or of bodies
  };

  void submit(Op op, node::DiskQueue& out);
  bool retried(const Op& op, const io::DiskResult& result, node::DiskQueue& out);
  bool goes_on_without(const Op& op, node::DiskQueue& out);
  bool doubted(Op op, const io::DiskResult& result, bool is_whole);
  void advance(node::DiskQueue& out);
  void feed_reads(node::DiskQueue& out);

  void on_list(const io::DiskResult& result, node::DiskQueue& out);
  void read_headers(node::DiskQueue& out);
  void on_header(const Op& op, const io::DiskResult& result, node::DiskQueue& out);
  void read_zones(node::DiskQueue& out);
  void check_headerless_file();
  void on_zone(const Op& op, const io::DiskResult& result);
  void on_identity(std::size_t file, std::uint32_t slot, std::span<const std::byte> sector);
  bool believed(File& file, std::uint32_t slot, const std::expected<IdentitySector, DecodeError>& batch);
  void on_unreadable_zone(const Op& op);
  bool read_doubted_slots(node::DiskQueue& out);
  void check_unreadable_slots();
  void link(node::DiskQueue& out);
  bool outlived();
  void read_bodies(node::DiskQueue& out);
  void on_bodies(const Op& op, const io::DiskResult& result);
  void on_unreadable_bodies(const Op& op);
  std::vector<std::size_t> records_of(const Op& op) const;
  std::optional<Damage> damage_of(const Found& batch, std::size_t i) const;
  void count_cuts();
  void build_logs();
  void prepare_tail(node::DiskQueue& out);
  void remove_leftovers(node::DiskQueue& out);
  void write_opening(node::DiskQueue& out);
  void sync_all(node::DiskQueue& out);
  void note_void_slots();
  void finish();

  void fail(Code code, std::string what, const char* advice);
  void fail_at(Code code, const std::string& what, std::size_t file, std::uint64_t offset);
  bool committed(const RecordIdentity& record) const;

  Options options_;
  Stamp stamp_;
  std::map<GroupId, GroupMarks> marks_;
  Front front_;
  Step step_ = Step::idle;
  std::map<io::DiskOpId, Op> ops_;
  std::vector<Op> reads_;  // waiting for a place in the window, last first
  std::vector<File> files_;
  std::vector<std::string> given_back_;  // files in front of the journal that a crash left
  std::optional<std::size_t> half_made_;
  std::vector<Found> found_;
  Chain chain_;
  std::size_t first_unmarked_ =
      0;  // position in chain_.kept() of the first batch that may not be durable yet
  Lsn mark_;
  Lsn seen_;
  std::uint64_t seen_batch_ = 0;
  std::size_t tail_ = 0;
  std::optional<FileMaker> maker_;
  Recovered recovered_;
  std::optional<RecoveryError> error_;
};

// ---- requests and their order

void Recovery::Impl::submit(Op op, node::DiskQueue& out) {
  io::DiskRequest request;
  request.verb = op.verb;
  request.offset = op.offset;
  request.length = op.length;
  if (op.verb == io::DiskVerb::open || op.verb == io::DiskVerb::remove) request.name = files_[op.file].name;
  if (op.file < files_.size()) request.file = files_[op.file].journal.file;
  const io::DiskOpId id = out.submit(node::DiskOwner::journal, std::move(request));
  ops_.emplace(id, op);
}

void Recovery::Impl::feed_reads(node::DiskQueue& out) {
  while (!reads_.empty() && ops_.size() < kReadsInFlightMax) {
    const Op op = reads_.back();
    reads_.pop_back();
    submit(op, out);
  }
}

// Reads are idempotent: a device error is asked again before it counts.
bool Recovery::Impl::retried(const Op& op, const io::DiskResult& result, node::DiskQueue& out) {
  const bool short_read =
      op.verb == io::DiskVerb::read && result.status == io::DiskStatus::ok && result.data.size() != op.length;
  if (result.status == io::DiskStatus::ok && !short_read) return false;
  const bool again =
      op.verb == io::DiskVerb::read || op.verb == io::DiskVerb::open || op.verb == io::DiskVerb::list;
  Op next = op;
  if (again && ++next.attempts < kAttemptsMax) {
    submit(next, out);
    return true;
  }
  if (goes_on_without(op, out)) return true;
  const std::string where = op.file < files_.size() ? " of " + files_[op.file].name : "";
  fail(Code::io,
       std::string("recovery: ") + io::name_of(op.verb) + where + " failed (" +
           (short_read ? "short" : io::name_of(result.status)) + ")",
       kCheckTheDevice);
  return true;
}

// What the device does not give: a header has its copy, and a long read is narrowed down to what is at fault.
bool Recovery::Impl::goes_on_without(const Op& op, node::DiskQueue& out) {
  if (step_ == Step::reading_headers && op.offset == 0 && files_[op.file].size % kSectorBytes == 0) {
    files_[op.file].header_unread = true;
    reads_.push_back(
        Op{io::DiskVerb::read, op.file, files_[op.file].size - kSectorBytes, kSectorBytes, 0, 0});
  } else if (step_ == Step::reading_zones) {
    on_unreadable_zone(op);
  } else if (step_ == Step::reading_bodies) {
    on_unreadable_bodies(op);
  } else {
    return false;
  }
  if (recovered_.unreadable > kUnreadableMax) return false;
  feed_reads(out);
  advance(out);
  return true;
}

// True if the read is made again.
bool Recovery::Impl::doubted(Op op, const io::DiskResult& result, bool is_whole) {
  if (is_whole && op.doubt.has_arisen()) ++recovered_.misreads;
  if (is_whole || op.doubt.believes(result.data.span())) return false;
  reads_.push_back(op);
  return true;
}

void Recovery::Impl::on_disk(const io::DiskResult& result, node::DiskQueue& out) {
  if (step_ == Step::done) return;
  if (maker_ && maker_->on_disk(result, out)) {
    if (maker_->failure()) return fail(Code::io, *maker_->failure(), nullptr);
    return advance(out);
  }
  const auto it = ops_.find(result.op);
  REEL_ASSERT(it != ops_.end());
  if (it == ops_.end()) return;
  const Op op = it->second;
  ops_.erase(it);
  if (retried(op, result, out)) return;
  switch (step_) {
    case Step::listing: on_list(result, out); break;
    case Step::opening: files_[op.file].size = result.size; break;
    case Step::reading_headers: on_header(op, result, out); break;
    case Step::reading_zones: on_zone(op, result); break;
    case Step::reading_bodies: on_bodies(op, result); break;
    default: break;
  }
  if (step_ == Step::done) return;
  feed_reads(out);
  advance(out);
}

// When everything that a step asked for is there, the next step begins. A step that has nothing to ask falls
// through.
void Recovery::Impl::advance(node::DiskQueue& out) {
  while (step_ != Step::done && ops_.empty() && reads_.empty()) {
    if (step_ == Step::making && maker_ && !maker_->done()) return;
    switch (step_) {
      case Step::opening:
        step_ = Step::reading_headers;
        read_headers(out);
        break;
      case Step::reading_headers:
        step_ = Step::reading_zones;
        read_zones(out);
        break;
      case Step::reading_zones:
        if (read_doubted_slots(out)) break;
        step_ = Step::reading_bodies;
        link(out);
        break;
      case Step::reading_bodies:
        step_ = Step::closing;
        count_cuts();
        build_logs();
        prepare_tail(out);
        break;
      case Step::closing:
        step_ = Step::removing;
        remove_leftovers(out);
        break;
      case Step::removing:
        step_ = Step::making;
        if (maker_) maker_->start(out);
        break;
      case Step::making:
        step_ = Step::writing;
        write_opening(out);
        break;
      case Step::writing:
        step_ = Step::syncing;
        sync_all(out);
        break;
      case Step::syncing: finish(); break;
      case Step::idle:
      case Step::listing:  // goes on by itself
      case Step::done: REEL_ASSERT(false); return;
    }
  }
}

void Recovery::Impl::fail(Code code, std::string what, const char* advice) {
  if (step_ == Step::done) return;
  if (advice != nullptr) what = what + "; " + advice;
  error_ = RecoveryError{code, std::move(what)};
  step_ = Step::done;
}

void Recovery::Impl::fail_at(Code code, const std::string& what, std::size_t file, std::uint64_t offset) {
  const char* advice = code == Code::foreign       ? "give this node its own data directory back"
                       : code == Code::unsupported ? "start the version of Reel that wrote it, or a newer one"
                                                   : kMakeAnew;
  const std::string first = code == Code::unreadable ? kDeviceFirst : "";
  fail(code, files_[file].name + " at byte " + std::to_string(offset) + ": " + what,
       (first + advice).c_str());
}

// ---- files and their headers

void Recovery::Impl::start(node::DiskQueue& out) {
  REEL_ASSERT(step_ == Step::idle);
  step_ = Step::listing;
  submit(Op{io::DiskVerb::list, SIZE_MAX, 0, 0, 0, 0}, out);
}

void Recovery::Impl::on_list(const io::DiskResult& result, node::DiskQueue& out) {
  for (const io::FileEntry& entry : result.files) {
    const std::uint64_t sequence = sequence_of(entry.name);
    if (sequence == 0) continue;
    if (sequence < front_.file_sequence) {
      given_back_.push_back(entry.name);
      continue;
    }
    File file;
    file.name = entry.name;
    file.journal.sequence = sequence;
    file.journal.file = out.new_file();
    files_.push_back(std::move(file));
  }
  std::sort(files_.begin(), files_.end(),
            [](const File& a, const File& b) { return a.journal.sequence < b.journal.sequence; });
  for (std::size_t i = 0; i < std::max<std::size_t>(files_.size(), 1); ++i) {
    const std::uint64_t sequence = front_.file_sequence + i;
    if (i < files_.size() && files_[i].journal.sequence == sequence) continue;
    return fail(Code::rot, "journal file " + file_name(sequence) + " is missing", kMakeAnew);
  }
  step_ = Step::opening;
  for (std::size_t i = 0; i < files_.size(); ++i) submit(Op{io::DiskVerb::open, i, 0, 0, 0, 0}, out);
}

void Recovery::Impl::read_headers(node::DiskQueue& out) {
  for (std::size_t i = 0; i < files_.size(); ++i) {
    if (files_[i].size >= 2 * kSectorBytes)
      reads_.push_back(Op{io::DiskVerb::read, i, 0, kSectorBytes, 0, 0});
  }
  feed_reads(out);
}

// First the header, if that fails its copy at the end, if that fails too the first identity: is this a file
// that was only half made (it goes), or one that lost both headers (rot)?
void Recovery::Impl::on_header(const Op& op, const io::DiskResult& result, node::DiskQueue& out) {
  File& file = files_[op.file];
  const std::uint64_t copy_at = file.size - kSectorBytes;
  if (op.offset == kSectorBytes) {
    const auto identity = decode_identity_sector(result.data.span());
    file.holds_batches = identity && identity->file_sequence == file.journal.sequence;
    (void)doubted(op, result, file.holds_batches);
    return;
  }
  const auto header = decode_file_header(result.data.span());
  const bool is_own = header && is_in_place(*header, stamp_, file.journal.sequence, op.offset);
  if (doubted(op, result, is_own)) return;
  if (file.header_unread && !is_own) {  // the first may be whole: no verdict without it
    return fail(Code::io,
                "recovery: the header of " + file.name + " cannot be read (I/O error), and has no copy",
                kCheckTheDevice);
  }
  if (header && !same_owner(header->stamp, stamp_)) {
    return fail_at(Code::foreign, "this file belongs to another cluster or node", op.file, op.offset);
  }
  // One header of another file may have been misdirected; two say that the file is another one.
  const bool misnamed = header && header->file_sequence != file.journal.sequence;
  // The newest file may be one that was given back, has its new name, and not yet its new headers.
  const bool renamed =
      misnamed && op.file + 1 == files_.size() && header->file_sequence < front_.file_sequence;
  if (misnamed && !renamed && op.offset == copy_at) {
    return fail_at(Code::foreign, "this is another journal file under a wrong name", op.file, op.offset);
  }
  if (header && header->stamp.incarnation > stamp_.incarnation) {
    return fail_at(Code::inconsistent, "the journal is newer than the superblock", op.file, op.offset);
  }
  if (header && !misnamed && header->offset == op.offset && header->geometry.file_bytes == file.size) {
    file.usable = true;
    file.by_copy = op.offset != 0;
    file.journal.geometry = header->geometry;
    file.journal.recycled = header->recycled;
    file.journal.body_end = header->geometry.body_begin();
    return;
  }
  if (!header && header.error() == DecodeError::unsupported) {
    return fail_at(Code::unsupported, "this file was written by a newer version", op.file, op.offset);
  }
  const bool first = op.offset == 0;
  if (first) file.is_cut = is_own && header->geometry.file_bytes > file.size;
  const bool may_have_copy = first && !file.is_cut && copy_at % kSectorBytes == 0;
  submit(Op{io::DiskVerb::read, op.file, may_have_copy ? copy_at : kSectorBytes, kSectorBytes, 0, 0}, out);
}

// Only the newest file can be half made: the next one is begun when it is done (journal.cc).
void Recovery::Impl::check_headerless_file() {
  for (std::size_t i = 0; i < files_.size(); ++i) {
    if (files_[i].usable) continue;
    if (i > 0 && i + 1 == files_.size() && !files_[i].holds_batches) {
      half_made_ = i;
    } else if (files_[i].is_cut) {
      fail_at(Code::rot, "the rest of this journal file is missing", i, files_[i].size);
    } else {
      fail_at(Code::rot, "both headers of this journal file are damaged", i, 0);
    }
  }
}

// ---- identity zones

void Recovery::Impl::read_zones(node::DiskQueue& out) {
  check_headerless_file();
  if (step_ == Step::done) return;
  for (std::size_t i = files_.size(); i-- > 0;) {
    if (!files_[i].usable) continue;
    files_[i].looks.resize(files_[i].journal.geometry.identity_sectors);
    const std::uint64_t begin = files_[i].journal.geometry.identity_at(0);
    const std::uint64_t end = files_[i].journal.geometry.body_begin();
    for (std::uint64_t at = begin; at < end; at += kChunkBytes) {
      reads_.push_back(Op{io::DiskVerb::read, i, at, std::min(kChunkBytes, end - at), 0, 0});
    }
  }
  std::reverse(reads_.begin(), reads_.end());
  feed_reads(out);
}

void Recovery::Impl::on_zone(const Op& op, const io::DiskResult& result) {
  const std::uint32_t first = static_cast<std::uint32_t>(op.offset / kSectorBytes - 1);
  const std::uint32_t count = static_cast<std::uint32_t>(op.length / kSectorBytes);
  for (std::uint32_t i = 0; i < count && step_ != Step::done; ++i) {
    on_identity(op.file, first + i, result.data.span().subspan(i * kSectorBytes, kSectorBytes));
  }
}

void Recovery::Impl::on_identity(std::size_t file, std::uint32_t slot, std::span<const std::byte> sector) {
  auto batch = decode_identity_sector(sector);
  JournalFile& journal = files_[file].journal;
  const std::uint64_t offset = journal.geometry.identity_at(slot);
  if (!believed(files_[file], slot, batch) || is_unused(batch, journal)) return;
  journal.identities_used = std::max(journal.identities_used, slot + 1);
  if (!batch) {
    if (batch.error() == DecodeError::damaged) {
      ++recovered_.damaged_identities;
      return;  // torn, or rot: the marks will tell
    }
    const bool newer = batch.error() == DecodeError::unsupported;
    return fail_at(newer ? Code::unsupported : Code::inconsistent,
                   std::string("an identity sector is ") + name_of(batch.error()), file, offset);
  }
  if (!same_owner(batch->stamp, stamp_)) {
    return fail_at(Code::foreign, "an identity sector belongs to another cluster or node", file, offset);
  }
  if (batch->file_sequence != journal.sequence || batch->offset != offset) {
    return fail_at(Code::rot, "an identity sector belongs to another place", file, offset);
  }
  if (batch->stamp.incarnation >= stamp_.incarnation) {
    return fail_at(Code::inconsistent, "the journal is newer than the superblock", file, offset);
  }
  const std::uint64_t body_end = batch->body_offset + batch->body_bytes;
  if (batch->body_bytes > 0 &&
      (batch->body_offset < journal.geometry.body_begin() || body_end > journal.geometry.body_end())) {
    return fail_at(Code::inconsistent, "a batch claims bodies outside of its zone", file, offset);
  }
  // Whatever a batch claimed is never given to another one, kept or not: so stale and new bytes never mix.
  journal.body_end = std::max(journal.body_end, body_end);
  mark_ = std::max(mark_, batch->synced);
  seen_ = std::max(seen_, batch->reach());
  seen_batch_ = std::max(seen_batch_, batch->batch);
  recovered_.last_life = std::max(recovered_.last_life, batch->stamp.incarnation);
  found_.push_back({file, slot, std::move(*batch)});
}

// A batch in its place at once; anything else when two reads show it. So no slot is read more than three times.
bool Recovery::Impl::believed(File& file, std::uint32_t slot,
                              const std::expected<IdentitySector, DecodeError>& batch) {
  Looks& looks = file.looks[slot];
  REEL_ASSERT(!looks.believed);
  if (batch && is_in_place(*batch, stamp_, file.journal.sequence, file.journal.geometry.identity_at(slot))) {
    if (looks.unused || looks.wrong) ++recovered_.misreads;
    looks.believed = true;
  } else {
    looks.believed = std::exchange(is_unused(batch, file.journal) ? looks.unused : looks.wrong, true);
  }
  return looks.believed;
}

void Recovery::Impl::on_unreadable_zone(const Op& op) {
  if (op.length > kSectorBytes) {
    for (std::uint64_t end = op.offset + op.length; end > op.offset; end -= kSectorBytes)
      reads_.push_back(Op{io::DiskVerb::read, op.file, end - kSectorBytes, kSectorBytes, 0, 0});
    return;
  }
  Looks& looks = files_[op.file].looks[op.offset / kSectorBytes - 1];
  looks.believed = looks.unreadable = true;
  ++recovered_.unreadable;
}

// A stale read of the last batch looks like the journal's end. No batch lies further behind the one before it than can be in flight:
// the rest of a zone is read once. True if something is read.
bool Recovery::Impl::read_doubted_slots(node::DiskQueue& out) {
  for (std::size_t i = 0; i < files_.size(); ++i) {
    const File& file = files_[i];
    const std::uint64_t end = file.journal.identities_used + kBatchesInFlightMax;
    bool follows = false;  // a slot that is read, too
    for (std::uint32_t slot = 0; slot < file.looks.size(); ++slot) {
      const bool reads = !file.looks[slot].believed && (file.looks[slot].wrong || slot < end);
      if (reads && (!follows || reads_.back().length == kChunkBytes))
        reads_.push_back(Op{io::DiskVerb::read, i, file.journal.geometry.identity_at(slot), 0, 0, 0});
      if (reads) reads_.back().length += kSectorBytes;
      follows = reads;
    }
  }
  feed_reads(out);
  return !ops_.empty();
}

// ---- history

void Recovery::Impl::link(node::DiskQueue& out) {
  std::sort(found_.begin(), found_.end(), [](const Found& a, const Found& b) {
    return std::pair(a.file, a.slot) < std::pair(b.file, b.slot);
  });
  const Found* before = nullptr;
  for (Found& batch : found_) {
    const std::uint64_t offset = batch.sector.offset;
    if (before != nullptr && (batch.sector.batch <= before->sector.batch ||
                              batch.sector.stamp.incarnation < before->sector.stamp.incarnation)) {
      return fail_at(Code::inconsistent, "batches are out of order", batch.file, offset);
    }
    before = &batch;
    if (auto problem = chain_.add(batch)) return fail_at(Code::inconsistent, *problem, batch.file, offset);
  }
  check_unreadable_slots();
  if (step_ == Step::done) return;
  // What lies behind the last kept batch: only a cut, or something that was acknowledged?
  Evidence missing;
  missing.identity = IdentityState::missing;
  missing.body = BodyState::unread;
  missing.chained = true;
  missing.at_or_below_mark = mark_ > chain_.reach();
  missing.outlived = outlived();
  if (judge(missing) != Verdict::torn) {
    const Lsn last = missing.at_or_below_mark ? mark_ : seen_;
    return fail(Code::rot,
                "acknowledged records " + std::to_string(chain_.reach().value + 1) + " to " +
                    std::to_string(last.value) + " of the journal are damaged or missing",
                kMakeAnew);
  }
  read_bodies(out);
}

// No crash makes a sector unreadable, so nothing says that it was torn (recovery.md, correction 5). But the chain proves that what
// lies before its end is void, and no batch is further from a used slot than can be in flight.
void Recovery::Impl::check_unreadable_slots() {
  const Found* const last = chain_.kept().empty() ? nullptr : chain_.kept().back();
  for (std::size_t i = last == nullptr ? 0 : last->file; i < files_.size(); ++i) {
    const File& file = files_[i];
    const auto end =
        std::min<std::size_t>(file.looks.size(), file.journal.identities_used + kBatchesInFlightMax);
    for (std::uint32_t slot = last != nullptr && i == last->file ? last->slot : 0; slot < end; ++slot) {
      if (!file.looks[slot].unreadable) continue;
      return fail_at(Code::unreadable,
                     "acknowledged records may hang on a sector that cannot be read (I/O error)", i,
                     file.journal.geometry.identity_at(slot));
    }
  }
}

// Is a batch there that was formed when what follows the last kept one was durable? The marks say so, too, unless they are held below
// an undecided record. Of one life only so many are in flight together; and a later one has records only when everything that it
// found is durable, its opening batch, too.
bool Recovery::Impl::outlived() {
  if (chain_.kept().empty()) {
    // The front names no life, but a later one leaves a gap in the numbers. The first batch of all is an opening batch.
    static_assert(kBatchGap >= kBatchesInFlightMax);
    const std::uint64_t before = front_.follows.batch;
    return std::ranges::any_of(found_, [before](const Found& one) {
      return !one.sector.records.empty() && (before == 0 || one.sector.batch > before + kBatchesInFlightMax);
    });
  }
  const IdentitySector& last = chain_.kept().back()->sector;
  return std::ranges::any_of(found_, [&last](const Found& one) {
    const IdentitySector& sector = one.sector;
    if (sector.stamp.incarnation > last.stamp.incarnation) return !sector.records.empty();
    return sector.stamp.incarnation == last.stamp.incarnation &&
           sector.batch > last.batch + kBatchesInFlightMax;
  });
}

// Only above the mark: everything else was synced once, and is verified when it is used. Batches are released
// in order, so a record at or below the mark proves its batch and all before it; a batch without records is
// proven by none of its own, however high its `synced` is.
void Recovery::Impl::read_bodies(node::DiskQueue& out) {
  const std::vector<Found*>& kept = chain_.kept();
  const auto proven = [&](const IdentitySector& sector) {
    return !sector.records.empty() && sector.reach() <= mark_;
  };
  first_unmarked_ = kept.size();
  while (first_unmarked_ > 0 && !proven(kept[first_unmarked_ - 1]->sector)) --first_unmarked_;
  for (std::size_t i = kept.size(); i-- > first_unmarked_;) {
    const IdentitySector& sector = kept[i]->sector;
    if (sector.body_bytes == 0) continue;
    reads_.push_back(Op{io::DiskVerb::read, kept[i]->file, sector.body_offset, sector.body_bytes, i, 0});
  }
  feed_reads(out);
}

// Those of its batch whose bodies a read is for; a second look is for those that the first one found fault with.
std::vector<std::size_t> Recovery::Impl::records_of(const Op& op) const {
  const Found& batch = *chain_.kept()[op.batch];
  std::vector<std::size_t> records;
  for (std::size_t i = 0; i < batch.sector.records.size(); ++i) {
    const RecordIdentity& record = batch.sector.records[i];
    const bool is_read = record.body_offset >= op.offset && record.body_offset < op.offset + op.length;
    if (has_body(record.kind) && is_read && (!op.doubt.has_arisen() || batch.flaws.contains(i)))
      records.push_back(i);
  }
  return records;
}

void Recovery::Impl::on_bodies(const Op& op, const io::DiskResult& result) {
  Found& batch = *chain_.kept()[op.batch];
  bool is_whole = true;
  for (const std::size_t i : records_of(op)) {
    const RecordIdentity& record = batch.sector.records[i];
    const Bytes bytes = result.data.slice(record.body_offset - op.offset, record_bytes(record.identity.size));
    const Location at{batch.sector.file_sequence, record.body_offset};
    const auto payload = verify_record(bytes, batch.sector.stamp, record.group, record.identity, at);
    const auto header = decode_record_header(bytes.span());
    const bool valid = payload && header && header->stamp == batch.sector.stamp &&
                       header->batch == batch.sector.batch && header->lsn == batch.sector.first_lsn + i;
    batch.flaws.erase(i);
    if (valid) continue;
    batch.flaws[i] = BodyState::bad;
    is_whole = false;
  }
  (void)doubted(op, result, is_whole);
}

void Recovery::Impl::on_unreadable_bodies(const Op& op) {
  Found& batch = *chain_.kept()[op.batch];
  for (const std::size_t i : records_of(op)) {
    const RecordIdentity& record = batch.sector.records[i];
    const std::uint64_t bytes = record_bytes(record.identity.size);
    if (bytes < op.length) {
      reads_.push_back(Op{io::DiskVerb::read, op.file, record.body_offset, bytes, op.batch, 0, op.doubt});
    } else {
      batch.flaws[i] = BodyState::unreadable;
      ++recovered_.unreadable;
    }
  }
}

bool Recovery::Impl::committed(const RecordIdentity& record) const {
  const auto it = marks_.find(record.group);
  return it != marks_.end() && has_body(record.kind) && record.identity.index <= it->second.commit;
}

// What a body that is not whole says of its record; nothing if it is whole, or was not read.
std::optional<Damage> Recovery::Impl::damage_of(const Found& batch, std::size_t i) const {
  const auto flaw = batch.flaws.find(i);
  if (flaw == batch.flaws.end()) return std::nullopt;
  const RecordIdentity& record = batch.sector.records[i];
  const Lsn lsn = batch.sector.first_lsn + i;
  Evidence evidence;
  evidence.identity = IdentityState::valid;
  evidence.body = flaw->second;
  evidence.chained = true;
  evidence.at_or_below_mark = lsn <= mark_;
  evidence.committed = committed(record);
  const Verdict verdict = judge(evidence);
  REEL_ASSERT(verdict == Verdict::undecided || verdict == Verdict::rot_identity_known);
  return Damage{record.identity.index, verdict == Verdict::undecided, lsn,
                flaw->second == BodyState::unreadable};
}

// Behind the last kept batch lies what was cut now; before it, what an earlier boot has cut already.
void Recovery::Impl::count_cuts() {
  const std::vector<Found*>& kept = chain_.kept();
  for (std::size_t i = kept.empty() ? 0 : static_cast<std::size_t>(kept.back() - found_.data()) + 1;
       i < found_.size(); ++i) {
    if (found_[i].superseded) continue;
    ++recovered_.cut_batches;
    recovered_.cut_records += found_[i].sector.records.size();
  }
}

void Recovery::Impl::build_logs() {
  for (const Found* batch : chain_.kept()) {
    const IdentitySector& sector = batch->sector;
    for (std::size_t i = 0; i < sector.records.size(); ++i) {
      const RecordIdentity& record = sector.records[i];
      const Lsn lsn = sector.first_lsn + i;
      const auto [it, fresh] = recovered_.groups.try_emplace(record.group);
      if (fresh) it->second.first = Index();  // the first record tells
      const auto marks = marks_.find(record.group);
      const Index first = marks == marks_.end() ? Index() : marks->second.first;
      const Location at{sector.file_sequence, record.body_offset};
      LogReplay replay(it->second, first, front_.file_sequence > 1);
      if (auto problem = replay.add(record, lsn, at, damage_of(*batch, i))) {
        return fail_at(Code::inconsistent, *problem, batch->file, sector.offset);
      }
      recovered_.mark_due = recovered_.mark_due || lsn > mark_;
    }
  }
  for (const auto& [group, marks] : marks_) {
    const auto it = recovered_.groups.find(group);
    const bool known = it != recovered_.groups.end();
    Index missing = marks.first;
    if (!known || begin_at(it->second, marks.first)) {
      if (!known && marks.first > Index(1)) recovered_.groups[group].first = marks.first;
      missing = marks.first + (known ? it->second.entries.size() : 0);
      if (marks.commit < marks.first) continue;
      if (marks.commit < missing) {
        const Term term = it->second.entries[marks.commit - marks.first].term;
        if (marks.commit_tag == 0 || marks.commit_tag == tag_of(term)) continue;
        missing = marks.commit;  // at the latest: what stands there had been cut
      }
    }
    return fail(Code::rot,
                "group " + std::to_string(group.value) + ": committed entries from index " +
                    std::to_string(missing.value) + " on are missing from the journal",
                kMakeAnew);
  }
}

// ---- this life begins

// The tail is the last file that anything was ever written to; a new life goes on behind all of that.
void Recovery::Impl::prepare_tail(node::DiskQueue& out) {
  if (step_ == Step::done) return;
  const auto may_be_unfinished = [this](std::size_t newest) {
    return newest > 0 && (found_.empty() || found_.back().file < newest);
  };
  if (files_.back().by_copy && may_be_unfinished(files_.size() - 1)) half_made_ = files_.size() - 1;
  if (half_made_) submit(Op{io::DiskVerb::close, *half_made_, 0, 0, 0, 0}, out);
  const std::size_t usable = files_.size() - (half_made_ ? 1 : 0);
  for (std::size_t i = 0; i < usable; ++i) {
    if (files_[i].journal.identities_used > 0) tail_ = i;
  }
  if (files_[tail_].journal.identities_used == files_[tail_].journal.geometry.identity_sectors) ++tail_;
  // The newest file may have been in the making, with its name and its headers in a cache only. Once a batch is in it, or a file
  // behind it, it can no longer be taken for half made.
  const std::size_t newest = usable - 1;
  if (tail_ >= newest && may_be_unfinished(newest)) {
    submit(Op{io::DiskVerb::sync, newest, 0, 0, 0, 0}, out);
    submit(Op{io::DiskVerb::sync_directory, SIZE_MAX, 0, 0, 0, 0}, out);
  }
  if (tail_ < usable) return;
  maker_.emplace(node::DiskOwner::journal, stamp_, options_.geometry(), files_[newest].journal.sequence + 1);
}

void Recovery::Impl::remove_leftovers(node::DiskQueue& out) {
  if (half_made_) submit(Op{io::DiskVerb::remove, *half_made_, 0, 0, 0, 0}, out);
  for (std::string& name : given_back_) {
    io::DiskRequest request;
    request.verb = io::DiskVerb::remove;
    request.name = std::move(name);
    ops_.emplace(out.submit(node::DiskOwner::journal, std::move(request)),
                 Op{io::DiskVerb::remove, SIZE_MAX, 0, 0, 0, 0});
  }
  recovered_.removed_files = given_back_.size();
}

void Recovery::Impl::write_opening(node::DiskQueue& out) {
  if (half_made_) {
    files_.pop_back();
    ++recovered_.half_made_files;
  }
  if (maker_) {
    File made;
    made.name = file_name(maker_->file().sequence);
    made.usable = true;
    made.journal = maker_->file();
    files_.push_back(std::move(made));
    maker_.reset();
  }
  JournalFile& tail = files_[tail_].journal;
  IdentitySector opening;
  opening.stamp = stamp_;
  opening.file_sequence = tail.sequence;
  opening.offset = tail.geometry.identity_at(tail.identities_used);
  const bool first_ever = seen_batch_ == 0;
  opening.batch = first_ever ? 1 : seen_batch_ + kBatchGap + 1;
  opening.first_lsn = first_ever ? Lsn(1) : seen_ + (kLsnGap + 1);
  opening.previous_lsn = chain_.reach();
  opening.previous = chain_.last();
  opening.synced = mark_;
  ++tail.identities_used;
  io::DiskRequest write = sector_write(tail.file, opening.offset, [&](auto sector) {
    recovered_.last_batch = encode_identity_sector(opening, sector);
  });
  ops_.emplace(out.submit(node::DiskOwner::journal, std::move(write)),
               Op{io::DiskVerb::write, tail_, opening.offset, kSectorBytes, 0, 0});
  recovered_.next_lsn = opening.first_lsn;
  recovered_.next_batch = opening.batch + 1;
  recovered_.synced = mark_;
}

// What was read above the mark may have come from a cache: from here on it is durable. So are files made in
// advance.
void Recovery::Impl::sync_all(node::DiskQueue& out) {
  std::vector<bool> wanted(files_.size(), false);
  for (std::size_t i = tail_; i < files_.size(); ++i) wanted[i] = true;
  for (std::size_t i = first_unmarked_; i < chain_.kept().size(); ++i) wanted[chain_.kept()[i]->file] = true;
  for (std::size_t i = 0; i < files_.size(); ++i) {
    if (wanted[i]) submit(Op{io::DiskVerb::sync, i, 0, 0, 0, 0}, out);
  }
  submit(Op{io::DiskVerb::sync_directory, SIZE_MAX, 0, 0, 0, 0}, out);
}

// Between batches that are there, and behind them: what was in flight when a life ended, or is lost.
void Recovery::Impl::note_void_slots() {
  std::vector<std::uint32_t> next(files_.size(), 0);
  const auto skip_to = [&](std::size_t file, std::uint32_t slot) {
    while (next[file] < slot) files_[file].journal.void_slots.push_back(next[file]++);
  };
  for (const Found& batch : found_) {
    skip_to(batch.file, batch.slot);
    ++next[batch.file];
  }
  for (std::size_t i = 0; i < files_.size(); ++i) {
    const std::uint32_t opening = i == tail_ ? 1 : 0;
    skip_to(i, files_[i].journal.identities_used - opening);
  }
}

void Recovery::Impl::finish() {
  note_void_slots();
  for (std::size_t i = 0; i < files_.size(); ++i) {
    recovered_.files.push_back(files_[i].journal);
    recovered_.files[i].follows = chain_.before(i);
    recovered_.bytes += files_[i].journal.geometry.file_bytes;
  }
  recovered_.current = tail_;
  step_ = Step::done;
}

std::expected<Recovered, RecoveryError> Recovery::Impl::take() {
  REEL_ASSERT(done());
  if (error_) return std::unexpected(std::move(*error_));
  return std::move(recovered_);
}

Recovery::Recovery(const Options& options, const Stamp& stamp, std::map<GroupId, GroupMarks> marks,
                   const Front& front)
    : impl_(std::make_unique<Impl>(options, stamp, std::move(marks), front)) {}
Recovery::Recovery(Recovery&&) noexcept = default;
Recovery& Recovery::operator=(Recovery&&) noexcept = default;
Recovery::~Recovery() = default;
void Recovery::start(node::DiskQueue& out) { impl_->start(out); }
// NOLINTNEXTLINE(performance-unnecessary-value-param)
void Recovery::on_disk(io::DiskResult result, node::DiskQueue& out) { impl_->on_disk(result, out); }
bool Recovery::done() const { return impl_->done(); }
std::expected<Recovered, RecoveryError> Recovery::take() { return impl_->take(); }

node::Stop stop_of(const RecoveryError& error) {
  switch (error.code) {
    case Code::empty_directory: return {node::StopCode::no_directory, error.text};
    case Code::rot:
    case Code::unreadable:
    case Code::inconsistent: return {node::StopCode::damaged, error.text};
    case Code::not_empty:
    case Code::foreign:
    case Code::unsupported:
    case Code::io:
    case Code::senseless: break;
  }
  return {node::StopCode::other, error.text};
}

}  // namespace reel::journal
