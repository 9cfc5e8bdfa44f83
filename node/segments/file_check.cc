#include "node/segments/file_check.h"

#include <utility>

#include "io/ports/assert.h"
#include "node/journal/file_maker.h"
#include "node/journal/patience.h"

namespace reel::segments {

bool is_size_of_a_file(std::uint64_t bytes) { return bytes >= 3 * kSectorBytes && bytes % kSectorBytes == 0; }

const char* name_of(Problem problem) {
  switch (problem) {
    case Problem::missing: return "missing";
    case Problem::unreadable: return "unreadable";
    case Problem::damaged: return "damaged";
    case Problem::unsupported: return "of a newer version";
    case Problem::foreign: return "of another node";
  }
  return "?";
}

FileCheck::FileCheck(const Stamp& stamp, const FileName& name, std::uint64_t file_bytes)
    : stamp_(stamp), name_(name), file_bytes_(file_bytes) {}

void FileCheck::submit(Step step, node::DiskQueue& out) {
  if (step != step_) {
    attempts_ = 0;
    doubt_ = {};
  }
  step_ = step;
  io::DiskRequest request;
  request.file = file_;
  switch (step) {
    case Step::opening:
      request.verb = io::DiskVerb::open;
      request.file = file_ = out.new_file();
      request.name = text_of(name_);
      break;
    case Step::reading_first:
    case Step::reading_last:
      request.verb = io::DiskVerb::read;
      request.offset = step == Step::reading_first ? 0 : file_bytes_ - kSectorBytes;
      request.length = kSectorBytes;
      break;
    case Step::mending:
      request = journal::sector_write(file_, 0, [&](auto sector) { encode_seal(seal_, sector); });
      break;
    case Step::syncing_last:
    case Step::syncing: request.verb = io::DiskVerb::sync; break;
    case Step::closing: request.verb = io::DiskVerb::close; break;
    case Step::removing:
      request.verb = io::DiskVerb::remove;
      request.name = text_of(name_);
      break;
  }
  awaited_ = out.submit(node::DiskOwner::archive, std::move(request));
}

void FileCheck::start(node::DiskQueue& out) {
  submit(file_bytes_ >= kSectorBytes ? Step::opening : Step::removing, out);
}

void FileCheck::judge(Verdict verdict, node::DiskQueue& out) {
  coming_ = std::move(verdict);
  submit(Step::closing, out);
}

bool FileCheck::is_in_place(const Seal& seal, std::uint64_t offset) const {
  return seal.offset == offset && seal.file_bytes == file_bytes_ && seal.summary.name() == name_;
}

// The seal of exactly this file, or why not; `missing` says that nothing was ever written there.
std::expected<Seal, Problem> FileCheck::seal_in(const io::DiskResult& result, std::uint64_t offset) const {
  if (result.status != io::DiskStatus::ok) return std::unexpected(Problem::unreadable);
  auto seal = decode_seal(result.data.span());
  if (!seal) {
    if (seal.error() == DecodeError::empty) return std::unexpected(Problem::missing);
    return std::unexpected(seal.error() == DecodeError::unsupported ? Problem::unsupported
                                                                    : Problem::damaged);
  }
  if (!same_owner(seal->stamp, stamp_)) return std::unexpected(Problem::foreign);
  if (!is_in_place(*seal, offset))
    return std::unexpected(Problem::damaged);  // misdirected, renamed or cut off
  return std::move(*seal);
}

// Of a read that has brought no seal; what seems unfinished is removed. True if it is made again.
bool FileCheck::doubted(const io::DiskResult& result, node::DiskQueue& out) {
  if (result.status != io::DiskStatus::ok || doubt_.believes(result.data.span())) return false;
  submit(step_, out);
  return true;
}

void FileCheck::on_first(const io::DiskResult& result, node::DiskQueue& out) {
  auto seal = seal_in(result, 0);
  if (seal) return judge(std::move(*seal), out);
  if (doubted(result, out)) return;
  first_ = seal.error();
  if (first_ == Problem::unsupported || first_ == Problem::foreign) return judge(first_, out);
  // The size of a sealed file is as durable as its seals: this one was never done, or somebody has cut it.
  if (!is_size_of_a_file(file_bytes_))
    return first_ == Problem::missing ? judge(Unfinished{}, out) : judge(first_, out);
  submit(Step::reading_last, out);
}

void FileCheck::on_last(const io::DiskResult& result, node::DiskQueue& out) {
  auto seal = seal_in(result, file_bytes_ - kSectorBytes);
  if (seal) {
    seal_ = std::move(*seal);
    seal_.offset = 0;
    return submit(Step::syncing_last, out);
  }
  if (doubted(result, out)) return;
  const bool others = seal.error() == Problem::unsupported || seal.error() == Problem::foreign;
  if (first_ == Problem::missing && !others) {
    auto draft = decode_draft(result.data.span());
    const bool stays =
        draft && same_owner(draft->stamp, stamp_) && is_in_place(*draft, file_bytes_ - kSectorBytes);
    return stays ? judge(Draft{std::move(*draft)}, out) : judge(Unfinished{}, out);
  }
  judge(seal.error() == Problem::missing ? first_ : seal.error(), out);
}

bool FileCheck::on_disk(const io::DiskResult& result, node::DiskQueue& out) {
  if (result.op != awaited_ || verdict_) return false;
  const bool ok = result.status == io::DiskStatus::ok;
  const bool again = step_ == Step::opening || step_ == Step::reading_first || step_ == Step::reading_last;
  if (!ok && again && ++attempts_ < journal::kAttemptsMax) {
    submit(step_, out);
    return true;
  }
  switch (step_) {
    case Step::opening:
      if (ok) {
        submit(Step::reading_first, out);
      } else {
        verdict_ = Problem::unreadable;
      }
      break;
    case Step::reading_first: on_first(result, out); break;
    case Step::reading_last: on_last(result, out); break;
    case Step::syncing_last:
    case Step::mending:
    case Step::syncing:
      if (!ok) {
        judge(HalfSealed{result.verb, result.status}, out);
      } else if (step_ == Step::syncing_last) {
        submit(Step::mending, out);
      } else if (step_ == Step::mending) {
        submit(Step::syncing, out);
      } else {
        judge(seal_, out);
      }
      break;
    case Step::closing:
      if (std::holds_alternative<Unfinished>(coming_)) {
        submit(Step::removing, out);
      } else {
        verdict_ = std::move(coming_);
      }
      break;
    case Step::removing:
      if (ok) {
        verdict_ = Unfinished{};
      } else {
        verdict_ = Problem::unreadable;
      }
      break;
  }
  return true;
}

}  // namespace reel::segments
