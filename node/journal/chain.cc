#include "node/journal/chain.h"

namespace reel::journal {

std::optional<std::string> Chain::add(Found& batch) {
  const IdentitySector& sector = batch.sector;
  std::size_t keep = kept_.size();
  while (keep > 0 && kept_[keep - 1]->sector.checksum != sector.previous) --keep;
  if (keep == 0 && sector.previous != follows_.checksum)
    return std::nullopt;  // what it follows is lost: behind a cut
  const Lsn before = keep == 0 ? follows_.reach : kept_[keep - 1]->sector.reach();
  if (sector.previous_lsn != before) return "a batch does not continue where its predecessor ended";
  if (keep < kept_.size() && sector.stamp.incarnation <= kept_[keep]->sector.stamp.incarnation) {
    return "two batches of one life follow the same batch";
  }
  for (std::size_t i = keep; i < kept_.size(); ++i) kept_[i]->superseded = true;
  kept_.resize(keep);
  kept_.push_back(&batch);
  return std::nullopt;
}

BatchEnd Chain::before(std::size_t file) const {
  std::size_t end = kept_.size();
  while (end > 0 && kept_[end - 1]->file >= file) --end;
  if (end == 0) return follows_;
  const IdentitySector& sector = kept_[end - 1]->sector;
  return {sector.checksum, sector.reach(), sector.batch};
}

}  // namespace reel::journal
