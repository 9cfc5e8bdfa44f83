#include "node/journal/file_maker.h"

#include "io/ports/assert.h"
#include "node/journal/patience.h"

namespace reel::journal {

FileMaker::FileMaker(node::DiskOwner owner, const Stamp& stamp, const Geometry& geometry,
                     std::uint64_t sequence)
    : owner_(owner), stamp_(stamp) {
  REEL_ASSERT(geometry.valid() && sequence != 0);
  file_.sequence = sequence;
  file_.geometry = geometry;
  file_.body_end = geometry.body_begin();
}

FileMaker::FileMaker(node::DiskOwner owner, const Stamp& stamp, const JournalFile& spare,
                     std::uint64_t sequence)
    : FileMaker(owner, stamp, spare.geometry, sequence) {
  REEL_ASSERT(spare.sequence < sequence);
  file_.file = spare.file;
  recycled_ = spare.sequence;
}

void FileMaker::submit(io::DiskVerb verb, node::DiskQueue& out) {
  io::DiskRequest request;
  request.verb = verb;
  request.file = file_.file;
  if (verb == io::DiskVerb::create) {
    request.name = file_name(file_.sequence);
    request.length = file_.geometry.file_bytes;
  }
  if (verb == io::DiskVerb::rename) {
    request.name = file_name(recycled_);
    request.new_name = file_name(file_.sequence);
  }
  awaited_ = out.submit(owner_, std::move(request));
}

void FileMaker::start(node::DiskQueue& out) {
  REEL_ASSERT(step_ == Step::idle);
  step_ = Step::naming;
  if (recycled_ != 0) return submit(io::DiskVerb::rename, out);
  file_.file = out.new_file();
  submit(io::DiskVerb::create, out);
}

void FileMaker::write_header(std::uint64_t offset, node::DiskQueue& out) {
  const FileHeader header{stamp_, file_.sequence, offset, file_.geometry, recycled_};
  awaited_ = out.submit(
      owner_, sector_write(file_.file, offset, [&](auto sector) { encode_file_header(header, sector); }));
}

bool FileMaker::on_disk(const io::DiskResult& result, node::DiskQueue& out) {
  if (result.op != awaited_) return false;
  awaited_.reset();
  if (result.status != io::DiskStatus::ok) {
    lacks_space_ = result.status == io::DiskStatus::no_space && result.verb == io::DiskVerb::create;
    failure_ = "making journal file " + file_name(file_.sequence) + " failed (" + io::name_of(result.verb) +
               ": " + io::name_of(result.status) + "): " + advice_after(result.status);
    return true;
  }
  switch (step_) {
    case Step::naming:
      step_ = Step::writing_copy;
      write_header(file_.geometry.header_copy_at(), out);
      break;
    case Step::writing_copy:
      step_ = Step::syncing_copy;
      submit(io::DiskVerb::sync, out);
      break;
    case Step::syncing_copy:
      step_ = Step::writing;
      write_header(0, out);
      break;
    case Step::writing:
      step_ = Step::syncing;
      submit(io::DiskVerb::sync, out);
      break;
    case Step::syncing:
      step_ = Step::syncing_directory;
      submit(io::DiskVerb::sync_directory, out);
      break;
    case Step::syncing_directory: step_ = Step::done; break;
    case Step::idle:
    case Step::done: REEL_ASSERT(false);
  }
  return true;
}

}  // namespace reel::journal
