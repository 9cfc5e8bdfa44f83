#include "node/device_check.h"

#include <array>

#include "io/ports/assert.h"
#include "node/disk_queue.h"
#include "node/journal/page_table.h"

namespace reel::node {
namespace {

// Every directory has them, they keep their names, and each has an owner of its own.
constexpr std::array kControlTables{journal::PageKind::hard_state, journal::PageKind::manifest};
// DiskQueue counts its handles from the other end.
constexpr io::FileId kControlFile{UINT32_MAX};

bool is_of_a_control_table(io::DiskOpId op) {
  const DiskOwner owner = DiskQueue::owner_of(op);
  return owner == DiskOwner::hard_state || owner == DiskOwner::manifest;
}

bool may_be_of_an_outage(const io::DiskResult& result) {
  return result.status == io::DiskStatus::io_error &&
         (result.verb == io::DiskVerb::read || result.verb == io::DiskVerb::open);
}

}  // namespace

void DeviceCheck::submit(io::DiskRequest&& request) {
  if (is_of_a_control_table(request.op)) {
    if (!kept_.empty()) return waiting_.push_back(std::move(request));
    ++tables_in_flight_;
  }
  disk_.submit(std::move(request));
}

bool DeviceCheck::keeps(const io::DiskResult& result) {
  REEL_ASSERT(!failed());
  const bool is_own = DiskQueue::owner_of(result.op) == DiskOwner::device_check;
  const bool is_kept = !is_own && may_be_of_an_outage(result);
  if (is_of_a_control_table(result.op)) {
    REEL_ASSERT(tables_in_flight_ > 0);
    --tables_in_flight_;
  }
  if (is_kept) kept_.push_back(result);
  if (is_own) on_control(result);
  if (!kept_.empty()) begin_if_due();
  return is_own || is_kept;
}

void DeviceCheck::begin_if_due() {
  if (step_ != Step::idle || tables_in_flight_ > 0) return;
  check_ = {.errors = kept_.size()};
  ask(Step::opening);
}

void DeviceCheck::ask(Step step) {
  REEL_ASSERT(tables_in_flight_ == 0);
  step_ = step;
  io::DiskRequest request;
  request.op = DiskQueue::op_of(DiskOwner::device_check, ++asked_);
  request.file = kControlFile;
  if (step == Step::opening) {
    request.verb = io::DiskVerb::open;
    request.name = journal::table_name(kControlTables[check_.table]);
  } else if (step == Step::closing) {
    request.verb = io::DiskVerb::close;
  } else {
    request.verb = io::DiskVerb::read;
    request.offset = step == Step::reading_first ? 0 : (check_.sectors - 1) * io::kSectorBytes;
    request.length = io::kSectorBytes;
  }
  disk_.submit(std::move(request));
}

void DeviceCheck::on_control(const io::DiskResult& result) {
  REEL_ASSERT(step_ != Step::idle);
  const bool ok = result.status == io::DiskStatus::ok;
  check_.met_an_error = check_.met_an_error || may_be_of_an_outage(result);
  if (step_ == Step::closing || (step_ == Step::opening && !ok)) return next_table();
  if (step_ == Step::opening) {
    check_.sectors = result.size / io::kSectorBytes;
    return ask(check_.sectors > 0 ? Step::reading_first : Step::closing);
  }
  check_.has_read = ok;
  ask(!ok && step_ == Step::reading_first ? Step::reading_last : Step::closing);
}

// Or the verdict. Tables that are missing or empty say nothing against the device: their owners tell what is wrong.
void DeviceCheck::next_table() {
  if (!check_.has_read && ++check_.table < kControlTables.size()) return ask(Step::opening);
  step_ = !check_.has_read && check_.met_an_error ? Step::failed : Step::idle;
  if (failed()) return;
  const auto end = kept_.begin() + static_cast<std::ptrdiff_t>(check_.errors);
  confirmed_.insert(confirmed_.end(), kept_.begin(), end);
  kept_.erase(kept_.begin(), end);
  // Also if more errors have come: a vote must not wait for a whole file that is bad.
  for (io::DiskRequest& request : std::exchange(waiting_, {})) {
    ++tables_in_flight_;
    disk_.submit(std::move(request));
  }
}

}  // namespace reel::node
