// Strikes of fault programs on disks.
#include <algorithm>
#include <map>
#include <set>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"
#include "sim/fault.h"

namespace reel::sim {
namespace {

constexpr std::uint32_t kTries = 4;  // items that a strike looks at before it gives up

// Of each file that has any, in order.
std::map<std::string, std::vector<DiskSector>> fetchable_sectors(const Disk& disk,
                                                                 std::span<const DiskItem> items) {
  std::map<std::string, std::vector<DiskSector>> files;
  for (const DiskItem& item : items) {
    for (std::uint64_t i = 0; item.is_fetchable() && i < item.sectors; ++i) {
      const DiskSector sector{item.file, item.first_sector + i};
      if (disk.settled(sector)) files[item.file].push_back(sector);
    }
  }
  for (auto& [name, sectors] : files) std::ranges::sort(sectors, {}, &DiskSector::page);
  return files;
}

// Those that can be fetched, or the others that would be missed.
std::vector<std::string> files_of(std::span<const DiskItem> items, bool fetchable) {
  std::set<std::string> files;
  for (const DiskItem& item : items) {
    if (item.file_is_fetchable == fetchable && !item.file_is_unlisted) files.insert(item.file);
  }
  return {files.begin(), files.end()};
}

// Of a strike on many files: which share of them, in thousandths. Neutral: all.
std::uint32_t share_of_files(Decisions& decisions, const ChoiceKey& key) {
  constexpr std::array<std::uint32_t, 4> kShares{1000, 700, 400, 100};
  return kShares[decisions.below(key, kShares.size())];
}

void add_clause(std::string& words, const std::string& clause) {
  words += (words.empty() ? "" : "; ") + clause;
}

// What such a strike does to one of them; by its name, so that it is the same whatever others there are.
class FileDraws {
 public:
  FileDraws(Decisions& decisions, std::uint32_t place, std::uint64_t strike, const std::string& file)
      : decisions_(decisions),
        place_(place),
        strike_(strike),
        name_(io::digest64(std::as_bytes(std::span(file)))) {}

  bool is_struck(std::uint32_t permille) const { return decisions_.permille(key(kIsStruck), permille); }
  bool is_unreadable() const { return decisions_.one_in(key(kIsUnreadable), 2); }
  // Neutral: all.
  std::span<const DiskSector> stretch_of(std::span<const DiskSector> sectors) const {
    if (!decisions_.one_in(key(kIsStretch), 2)) return sectors;
    sectors = sectors.subspan(decisions_.below(key(kFirst), sectors.size()));
    return sectors.first(1 + decisions_.below(key(kLength), sectors.size()));
  }
  // It is gone, which is neutral; or cut short; or zeros. Those begin in the middle only where it can be fetched: elsewhere they may
  // look like what was never written.
  std::optional<Disk::Remains> remains(std::uint64_t size, bool fetchable) const {
    enum Way : std::uint64_t { kGone, kCut, kZeros, kWays };
    const std::uint64_t way = decisions_.below(key(kWay), kWays);
    if (way == kGone) return std::nullopt;
    const bool keeps_some = (way == kCut || fetchable) && decisions_.one_in(key(kIsStretch), 2);
    const std::uint64_t content = keeps_some ? decisions_.below(key(kFirst), size) : 0;
    return Disk::Remains{way == kCut ? content : size, content};
  }

 private:
  enum Question : std::uint64_t { kIsStruck, kIsUnreadable, kIsStretch, kFirst, kLength, kWay };
  ChoiceKey key(Question question) const {
    return {Choice::fault_target, place_, 0, io::keyed_hash(name_, {strike_, question}) >> 2};
  }

  Decisions& decisions_;
  std::uint32_t place_;
  std::uint64_t strike_;
  std::uint64_t name_;
};

std::string fate_of(const std::optional<Disk::Remains>& remains) {
  if (!remains) return " is gone";
  return (remains->content == remains->size ? " ends before sector " : " is zeros from sector ") +
         std::to_string(remains->content);
}

}  // namespace

// Its disk has damage, or is about to show some, or is another node's: further damage could hide the first.
bool Faults::disk_is_spoken_for(io::NodeId node) const {
  return ledger_.lost(node) || disk_has_another_story(node);
}

// The same, but for scratches: one of those hides nothing of another.
bool Faults::disk_has_another_story(io::NodeId node) const {
  const Disk& disk = world_.disk(node);
  return ledger_.beyond_mending(node) || swapped(node) || of_another_version(node) || disk.misread_is_due() ||
         disk.has_lied();
}

bool Faults::swapped(io::NodeId node) const {
  return std::any_of(swapped_.begin(), swapped_.end(), [node](const Swapped& pair) {
    return !pair.over && (pair.a == node || pair.b == node);
  });
}

// Without a description every sector that is written stands for itself, and is missed.
std::vector<DiskItem> Faults::items_of(io::NodeId node) const {
  if (ledger_.knows_disks()) return ledger_.items_of(node);
  std::vector<DiskItem> items;
  for (const DiskSector& sector : world_.disk(node).settled_sectors()) {
    items.push_back({sector.file, sector.page, 1, Exposure::detectable, 0, true});
  }
  return items;
}

// Requests about names are few, and would hardly ever be the next: half of the errors wait for one. Neutral: the next.
void Faults::fail_once(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  constexpr std::uint32_t kNamesPassedMax = 12;
  const ChoiceKey key{Choice::fault_target, place_of(program, 6), 0, strike};
  const std::uint64_t draw = program.kind == FaultKind::disk_eio
                                 ? world_.decisions().below(key, std::uint64_t{2} * kNamesPassedMax)
                                 : 0;
  if (draw < kNamesPassedMax) return world_.disk(node).fail_next(program.kind);
  world_.disk(node).fail_of_names(static_cast<std::uint32_t>(draw) - kNamesPassedMax);
}

// One in a life: what fails time after time, while other reads succeed in between, cannot be told from damage. False: none begins.
bool Faults::begin_outage(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  enum Way : std::uint64_t { kBoth, kReads, kOpens, kWays };
  Disk& disk = world_.disk(node);
  if (disk.in_this_life(program.kind) || !ledger_.grant({node, LossClass::device, program.kind}))
    return false;
  const std::uint64_t way =
      world_.decisions().below({Choice::fault_target, place_of(program, 6), 0, strike}, kWays);
  disk.set_outage({world_.time() + delay_of(program, strike), way != kOpens, way != kReads});
  return true;
}

// True if the program is one of those.
bool Faults::strikes_disk(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  switch (program.kind) {
    case FaultKind::disk_stall:
      world_.disk(node).stall_until(world_.time() + length_of(program, strike, 0));
      return true;
    case FaultKind::disk_dirent_loss: lose_name(program, strike, node); return true;
    case FaultKind::disk_sync_error:
    case FaultKind::disk_eio:
    case FaultKind::disk_short:
      if (ledger_.grant({node, LossClass::device, program.kind})) fail_once(program, strike, node);
      return true;
    case FaultKind::disk_read_outage:
      if (!begin_outage(program, strike, node)) world_.counters().downgrade(program.kind);
      return true;
    case FaultKind::disk_rot:
    case FaultKind::disk_latent:
    case FaultKind::disk_misdirect_write:
    case FaultKind::disk_misdirect_read:
    case FaultKind::disk_lost_write:
    case FaultKind::disk_stale_read: strike_sector(program, strike, node); return true;
    case FaultKind::disk_scratch: scratch(program, strike, node); return true;
    case FaultKind::disk_lost_file: lose_files(program, strike, node); return true;
    case FaultKind::disk_denied: deny_files(program, strike, node); return true;
    case FaultKind::disk_wiped: wipe(program, strike, node); return true;
    case FaultKind::disk_swapped: swap_disks(program, strike, node); return true;
    case FaultKind::node_upgrade: take_upgrade_back(program, strike, node); return true;
    default: return false;
  }
}

void Faults::strike_sector(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  if (disk_is_spoken_for(node)) return;
  const Disk& disk = world_.disk(node);
  const std::vector<DiskItem> items = items_of(node);
  if (items.empty()) return;
  const auto number = static_cast<std::uint32_t>(node.value);
  const auto item_of = [&](std::uint64_t draw) -> const DiskItem& {
    const ChoiceKey key{Choice::fault_target, place_of(program, 6), number, draw};
    return items[world_.decisions().below(key, items.size())];
  };
  const DiskItem& first = item_of(strike * kTries);
  strike_spare(program, strike, node, {first.file, 0}, disk.durable_pages(first.file), items);
  if (disk_is_spoken_for(node)) return;
  bool refused = false;
  for (std::uint32_t attempt = 0; attempt < kTries; ++attempt) {
    const std::uint64_t draw = strike * kTries + attempt;
    const DiskItem& item = attempt == 0 ? first : item_of(draw);
    const std::uint64_t within =
        world_.decisions().below({Choice::fault_target, place_of(program, 7), number, draw}, item.sectors);
    const DiskSector sector{item.file, item.first_sector + within};
    if (!disk.settled(sector)) continue;
    if (damage(program, node, item, sector, items, draw)) return;
    if (!refused) world_.counters().downgrade(program.kind);
    refused = true;
  }
}

// One of these sectors. Mostly only if it holds content: after other damage a node is lost, and gets no more.
void Faults::strike_among(const FaultProgram& program, std::uint64_t strike, io::NodeId node,
                          const DiskSector& first, std::uint64_t sectors) {
  if (disk_is_spoken_for(node)) return;
  const bool anything = misreads(program.kind) ||
                        world_.decisions().one_in({Choice::fault_target, place_of(program, 7), 0, strike}, 3);
  const std::uint64_t end = first.page + sectors;
  const std::vector<DiskItem> all = items_of(node);
  strike_spare(program, strike, node, first, sectors, all);
  if (disk_is_spoken_for(node)) return;
  std::vector<DiskItem> items;
  std::ranges::copy_if(all, std::back_inserter(items), [&](const DiskItem& item) {
    return (item.bulk || anything) && item.file == first.file && item.first_sector < end &&
           item.first_sector + item.sectors > first.page;
  });
  if (items.empty()) return;
  const ChoiceKey key{Choice::fault_target, place_of(program, 6), 0, strike};
  const DiskItem& item = items[world_.decisions().below(key, items.size())];
  const DiskSector sector{item.file, std::max(item.first_sector, first.page)};
  if (world_.disk(node).settled(sector) && !damage(program, node, item, sector, all, strike))
    world_.counters().downgrade(program.kind);
}

// A sector that nothing hangs on is read with its neighbours all the same: it may fail them, or look as if it had been written. So a
// quarter of these strikes first draws any of these sectors, and takes it if it is such a one. Rot only takes what was never
// written: other bytes may be of a write that is yet to count.
void Faults::strike_spare(const FaultProgram& program, std::uint64_t strike, io::NodeId node,
                          const DiskSector& first, std::uint64_t sectors, std::span<const DiskItem> items) {
  const bool rots = program.kind == FaultKind::disk_rot;
  if ((!rots && program.kind != FaultKind::disk_latent) || !ledger_.knows_disks() || sectors == 0 ||
      !world_.decisions().one_in({Choice::fault_target, place_of(program, 11), 0, strike}, 4))
    return;
  const ChoiceKey key{Choice::fault_target, place_of(program, 12), 0, strike};
  const DiskSector sector{first.file, first.page + world_.decisions().below(key, sectors)};
  const auto holds_it = [&sector](const DiskItem& item) {
    return item.file == sector.file && sector.page >= item.first_sector &&
           sector.page - item.first_sector < item.sectors;
  };
  const Disk& disk = world_.disk(node);
  if (std::ranges::any_of(items, holds_it) || !disk.rests(sector) || (rots && disk.settled(sector))) return;
  (void)damage(program, node, {sector.file, sector.page, 1, Exposure::masked}, sector, items, strike);
}

// False if the ledger refuses, or the fault cannot be done to this item.
bool Faults::damage(const FaultProgram& program, io::NodeId node, const DiskItem& item,
                    const DiskSector& sector, std::span<const DiskItem> items, std::uint64_t draw) {
  if (goes_unnoticed(program.kind, item.exposure)) return false;
  Disk& disk = world_.disk(node);
  // A sector that cannot be read may be missed in any combination; of one that says the wrong thing, a good copy helps.
  const bool missed = item.exposure == Exposure::detectable || program.kind == FaultKind::disk_latent ||
                      program.kind == FaultKind::disk_misdirect_write;
  const LossClass loss = !misreads(program.kind) && missed ? LossClass::damage : LossClass::device;
  DiskSector other = sector;
  if (program.kind == FaultKind::disk_misdirect_write || program.kind == FaultKind::disk_misdirect_read) {
    const ChoiceKey key{Choice::fault_target, place_of(program, 8), static_cast<std::uint32_t>(node.value),
                        draw};
    const DiskItem& victim = items[world_.decisions().below(key, items.size())];
    other = {victim.file, victim.first_sector};
    // What is written over must not be what would tell that `sector` is missing.
    const bool told = !victim.bulk || victim.exposure != Exposure::detectable;
    if (other == sector || !disk.settled(other) || (!misreads(program.kind) && told)) return false;
  }
  // The same sector time after time would be damage.
  if (misreads(program.kind) && !misread_sectors_.emplace(node, sector.file, sector.page).second)
    return false;
  // Content that others hold comes back; that of two places that were mixed up is more than one.
  const bool fetched = loss == LossClass::damage && item.bulk && item.same != 0 &&
                       program.kind != FaultKind::disk_misdirect_write;
  const bool granted =
      fetched && ledger_.grant_content({node, LossClass::content, program.kind}, item, everybody_);
  if (!granted && !ledger_.grant({node, loss, program.kind})) return false;
  world_.record_fault(program.kind, node, sector.page,
                      describe(sector) + (other == sector ? "" : ", mixed up with " + describe(other)));
  switch (program.kind) {
    case FaultKind::disk_rot: disk.rot(sector); break;
    case FaultKind::disk_latent: disk.fail_reads(sector); break;
    case FaultKind::disk_misdirect_write: disk.misdirect_write(sector, other); break;
    case FaultKind::disk_misdirect_read: disk.misread_once(sector, other); break;
    case FaultKind::disk_lost_write: disk.lose_write(sector); break;
    case FaultKind::disk_stale_read: disk.stale_once(sector); break;
    default: REEL_CHECK(false && "not a fault of a sector");
  }
  return true;
}

// Bad sectors come together, in place and in time (Bairavasundaram et al., SIGMETRICS 2007 and FAST 2008). Of all files, or of some,
// the whole or a stretch rots or cannot be read. Neutral: none; of a file that is struck, all of it rots.
void Faults::scratch(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  if (disk_has_another_story(node)) return;
  Decisions& decisions = world_.decisions();
  const std::uint32_t share =
      share_of_files(decisions, {Choice::fault_target, place_of(program, 6), 0, strike});
  std::vector<DiskSector> rotten, unreadable;
  std::string where;
  for (const auto& [file, all] : fetchable_sectors(world_.disk(node), items_of(node))) {
    const FileDraws draws(decisions, place_of(program, 7), strike, file);
    if (!draws.is_struck(share)) continue;
    const std::span<const DiskSector> sectors = draws.stretch_of(all);
    const bool fails = draws.is_unreadable();
    std::ranges::copy(sectors, std::back_inserter(fails ? unreadable : rotten));
    add_clause(where, describe(sectors.front()) + " to " + std::to_string(sectors.back().page) +
                          (fails ? " unreadable" : " rotten"));
  }
  if (where.empty()) return;
  if (!ledger_.grant({node, LossClass::much_content, program.kind}))
    return world_.counters().downgrade(program.kind);
  world_.record_fault(program.kind, node, rotten.size() + unreadable.size(), where);
  world_.disk(node).scratch(rotten, unreadable);
}

// After a power loss the file system is mended at the cost of files (Alagappan et al., FAST 2018, §2). As a rule those are some or all
// that can be fetched; else one of the others. Neutral: none.
void Faults::lose_files(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  constexpr std::uint32_t kOthersPermille = 200;
  if (disk_has_another_story(node)) return;
  Decisions& decisions = world_.decisions();
  const auto key = [&](std::uint32_t which) {
    return ChoiceKey{Choice::fault_target, place_of(program, which), 0, strike};
  };
  const bool fetchable = !decisions.permille(key(8), kOthersPermille);
  const Booking booking{node, fetchable ? LossClass::much_content : LossClass::damage, program.kind};
  if (!ledger_.allows(booking)) return world_.counters().downgrade(program.kind);
  power_off(node);
  world_.boot(node, length_of(program, strike, 0));
  std::vector<std::string> files = files_of(items_of(node), fetchable);
  const auto draws_for = [&](const std::string& file) {
    return FileDraws(decisions, place_of(program, 7), strike, file);
  };
  if (fetchable) {
    const std::uint32_t share = share_of_files(decisions, key(6));
    std::erase_if(files, [&](const std::string& file) { return !draws_for(file).is_struck(share); });
  } else if (!files.empty()) {
    files = {files[decisions.below(key(6), files.size())]};
  }
  // Only now is it known what a power loss leaves: without a file to lose, that was all.
  if (files.empty() || !ledger_.grant(booking)) return world_.counters().downgrade(program.kind);
  Disk& disk = world_.disk(node);
  std::string where;
  for (const std::string& file : files) {
    const auto remains = draws_for(file).remains(disk.durable_pages(file), fetchable);
    add_clause(where, file + fate_of(remains));
    disk.lose_file(file, remains);
  }
  world_.record_fault(program.kind, node, files.size(), where);
  disk.fired(program.kind);
}

// Files get another owner for a while: somebody has run a command as root, on one node or on all. As a rule they are some or all of those
// that can be fetched; else of all. Half of the times the nodes are started again with it. Neutral: none.
void Faults::deny_files(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  constexpr std::uint32_t kOthersPermille = 200;
  Decisions& decisions = world_.decisions();
  const auto key = [&](std::uint32_t which) {
    return ChoiceKey{Choice::fault_target, place_of(program, which), 0, strike};
  };
  const std::uint32_t share = share_of_files(decisions, key(6));
  const bool others_too = decisions.permille(key(8), kOthersPermille);
  const bool restarts = decisions.one_in(key(9), 2);
  const bool everywhere = decisions.one_in(key(10), 3);
  const io::Instant until = world_.time() + delay_of(program, strike);
  for (const io::NodeId each : everywhere ? world_.machines(MachineRole::node) : std::vector{node}) {
    if (of_another_version(each)) continue;  // it has to see that
    const std::vector<DiskItem> items = items_of(each);
    std::vector<std::string> files = files_of(items, true);
    if (others_too) std::ranges::copy(files_of(items, false), std::back_inserter(files));
    std::erase_if(files, [&](const std::string& file) {
      return !FileDraws(decisions, place_of(program, 7), strike, file).is_struck(share);
    });
    if (files.empty() || !ledger_.grant({each, LossClass::device, program.kind})) continue;
    std::string where;
    for (const std::string& file : files) {
      add_clause(where, file);
      world_.disk(each).deny(file, until);
    }
    world_.record_fault(program.kind, each, files.size(), where);
    if (restarts) world_.crash(each, {.restart_after = io::milliseconds(1)});
  }
}

// The same content is damaged wherever a quorum holds it. Nobody promises that it can be read again; only that nobody
// makes something else of it.
void Faults::rot_quorum(const FaultProgram& program, std::uint64_t strike) {
  const std::vector<io::NodeId> nodes = subjects(program);
  struct Copy {
    io::NodeId node;
    DiskSector sector;
  };
  std::vector<std::vector<DiskItem>> of;
  of.reserve(nodes.size());
  for (const io::NodeId node : nodes)
    of.push_back(disk_is_spoken_for(node) ? std::vector<DiskItem>{} : items_of(node));
  const auto usable = [](const DiskItem& item) { return item.bulk && item.exposure == Exposure::detectable; };
  std::vector<DiskItem> candidates;
  for (const std::vector<DiskItem>& items : of) {
    std::copy_if(items.begin(), items.end(), std::back_inserter(candidates), usable);
    if (!candidates.empty()) break;
  }
  if (candidates.empty()) return;
  const ChoiceKey key{Choice::fault_target, place_of(program, 6), 0, strike};
  const std::uint64_t same = candidates[world_.decisions().below(key, candidates.size())].same;
  std::vector<Copy> copies;
  for (std::size_t i = 0; i < nodes.size() && copies.size() <= nodes.size() / 2; ++i) {
    const auto found = std::find_if(of[i].begin(), of[i].end(), [&](const DiskItem& item) {
      return usable(item) && (item.same == same || !ledger_.knows_disks());
    });
    if (found == of[i].end() || !world_.disk(nodes[i]).settled({found->file, found->first_sector})) continue;
    copies.push_back({nodes[i], {found->file, found->first_sector}});
  }
  if (copies.size() <= nodes.size() / 2) return;
  for (const Copy& copy : copies) {
    if (!ledger_.grant({copy.node, LossClass::damage, program.kind}))
      return world_.counters().downgrade(program.kind);
    world_.record_fault(program.kind, copy.node, copy.sector.page, describe(copy.sector));
    world_.disk(copy.node).rot(copy.sector, program.kind);
  }
}

void Faults::power_off(io::NodeId node) {
  CrashOrder order;
  order.disk.power = true;
  world_.crash(node, order);
  world_.cancel_boot(node);
}

// Names are volatile for some disk operations only, so the power goes at a drawn one of those that follow the next create.
void Faults::lose_name(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  constexpr std::uint64_t kOperations = 6;
  CrashOrder order;
  order.restart_after = length_of(program, strike, 0);
  order.disk = disk_crash(node, program, strike);
  order.disk.power = true;
  order.disk.dirents = true;
  if (!ledger_.grant({node, LossClass::down, program.kind}) ||
      !ledger_.grant({node, LossClass::crash_loss, program.kind})) {
    return world_.counters().downgrade(program.kind);
  }
  const ChoiceKey key{Choice::crash_point, place_of(program, 9), 0, strike};
  world_.crash_on_create(node, static_cast<std::uint32_t>(world_.decisions().below(key, kOperations)), order);
}

void Faults::wipe(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  if (disk_is_spoken_for(node)) return;
  if (!ledger_.grant({node, LossClass::damage, program.kind}))
    return world_.counters().downgrade(program.kind);
  power_off(node);
  world_.disk(node).wipe();
  world_.boot(node, length_of(program, strike, 0));
}

// Whoever changed them notices some day, and puts them back.
void Faults::swap_disks(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  std::vector<io::NodeId> others = world_.machines(MachineRole::node);
  std::erase_if(others, [&](io::NodeId other) { return other == node || disk_is_spoken_for(other); });
  if (others.empty() || disk_is_spoken_for(node)) return;
  const io::NodeId other = pick(program, strike, others, 1);
  if (!ledger_.grant({node, LossClass::device, program.kind}) ||
      !ledger_.grant({other, LossClass::device, program.kind})) {
    return world_.counters().downgrade(program.kind);
  }
  for (const io::NodeId one : {node, other}) power_off(one);
  world_.disk(node).exchange_with(world_.disk(other));
  for (const io::NodeId one : {node, other}) {
    world_.disk(one).fired(program.kind);
    world_.boot(one, io::milliseconds(1));
  }
  swapped_.push_back({node, other});
  world_.after(length_of(program, strike, 0) + io::milliseconds(10),
               [this, index = swapped_.size() - 1] { swap_back(index); });
}

void Faults::swap_back(std::size_t index) {
  Swapped& pair = swapped_[index];
  if (pair.over) return;
  pair.over = true;
  for (const io::NodeId node : {pair.a, pair.b}) power_off(node);
  world_.disk(pair.a).exchange_with(world_.disk(pair.b));
  for (const io::NodeId node : {pair.a, pair.b}) world_.boot(node);
}

}  // namespace reel::sim
