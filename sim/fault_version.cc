// node.upgrade: a node comes back as an earlier version than wrote its disk last, since somebody took an upgrade back. It must
// leave alone what it does not know, and say so; then the later version comes back, and finds all as it was.
#include <algorithm>

#include "io/ports/assert.h"
#include "sim/fault.h"

namespace reel::sim {

bool Faults::of_another_version(io::NodeId node) const {
  return std::any_of(downgrades_.begin(), downgrades_.end(),
                     [node](const Downgrade& one) { return !one.over && one.node == node; });
}

void Faults::take_upgrade_back(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  if (disk_is_spoken_for(node)) return;
  if (mischief_ == nullptr || !ledger_.grant({node, LossClass::device, program.kind}))
    return world_.counters().downgrade(program.kind);
  power_off(node);
  const ChoiceKey key{Choice::fault_target, place_of(program, 6), static_cast<std::uint32_t>(node.value),
                      strike};
  const std::uint64_t draw = world_.decisions().below(key, std::uint64_t{1} << 32);
  Disk& disk = world_.disk(node);
  downgrades_.push_back({node, mischief_->as_of_a_later_version(disk, draw)});
  // Nobody can tell the format of a file that they cannot open.
  std::erase_if(downgrades_.back().sectors,
                [&](const Rewritten& one) { return disk.is_denied(one.at.file, world_.time()); });
  for (const Rewritten& one : downgrades_.back().sectors) disk.rewrite(one.at, one.after);
  if (!downgrades_.back().sectors.empty()) disk.fired(program.kind);
  world_.boot(node, io::milliseconds(1));
  world_.after(length_of(program, strike, 0) + io::milliseconds(10),
               [this, index = downgrades_.size() - 1] { upgrade_again(index); });
}

void Faults::upgrade_again(std::size_t index) {
  Downgrade& one = downgrades_[index];
  if (std::exchange(one.over, true)) return;
  power_off(one.node);
  Disk& disk = world_.disk(one.node);
  for (const Rewritten& sector : one.sectors) {
    const bool same = disk.settled(sector.at) &&
                      std::ranges::equal(disk.durable_page(sector.at).span(), sector.after.span());
    if (!same) {
      return world_.fail("later-version", "later-version",
                         "node " + std::to_string(one.node.value) + " wrote to " + sector.at.file +
                             ", whose format it does not know");
    }
    disk.rewrite(sector.at, sector.before);
  }
  world_.boot(one.node);
}

}  // namespace reel::sim
