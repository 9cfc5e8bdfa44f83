// Programs that strike at sites of the code, and not by the clock (FaultProgram::sites).
#include <algorithm>
#include <functional>

#include "io/ports/checksum.h"
#include "sim/fault.h"

namespace reel::sim {
namespace {

// A process that builds on what a killed one has left in the cache does so for a dozen requests or two.
constexpr std::uint32_t kOddsOfAnHeirMax = 6;

bool spoils_what_is_read(FaultKind kind) {
  return kind == FaultKind::disk_rot || kind == FaultKind::disk_latent ||
         kind == FaultKind::disk_lost_write || misreads(kind);
}

bool can_meet(FaultKind kind, const io::DiskRequest& request) {
  const io::DiskVerb verb = request.verb;
  if (kind == FaultKind::disk_short) return moves_bytes(verb) && request.length > io::kSectorBytes;
  if (spoils_what_is_read(kind)) return verb == io::DiskVerb::read;
  if (kind == FaultKind::node_crash || kind == FaultKind::disk_full) return changes_something(verb);
  if (kind == FaultKind::disk_sync_error) return is_sync(verb);
  if (kind == FaultKind::disk_read_outage) return verb == io::DiskVerb::read || verb == io::DiskVerb::open;
  return kind != FaultKind::disk_eio || (!is_sync(verb) && verb != io::DiskVerb::close);
}

}  // namespace

const char* name_of(Sites sites) {
  constexpr std::array<const char*, kSites> kNamesOfSites{"none", "requests", "parcels", "marks"};
  return kNamesOfSites[static_cast<std::size_t>(sites)];
}

bool can_strike_at(Sites sites, FaultKind kind) {
  if (sites == Sites::parcels)
    return kind == FaultKind::net_drop || kind == FaultKind::net_reorder || kind == FaultKind::net_duplicate;
  if (sites == Sites::requests) {
    return kind == FaultKind::node_crash || kind == FaultKind::disk_stall || kind == FaultKind::disk_eio ||
           kind == FaultKind::disk_short || kind == FaultKind::disk_sync_error ||
           kind == FaultKind::disk_full || kind == FaultKind::disk_read_outage || spoils_what_is_read(kind);
  }
  return sites == Sites::none || (strikes(kind) && !makes_forget(kind) && !strikes_clients(kind));
}

void Faults::watch_sites() {
  for (std::size_t i = 0; i < programs_.size(); ++i) programs_at(programs_[i].sites).push_back(i);
  if (!programs_at(Sites::requests).empty()) world_.tap_disks(std::bind_front(&Faults::asked, this));
  if (!programs_at(Sites::parcels).empty()) world_.network().tap(std::bind_front(&Faults::sent, this));
}

// The number of the strike, if there is one. It is made of the site, so that what happens at others does not move it.
std::optional<std::uint64_t> Faults::passes(std::size_t index, io::NodeId node, std::uint64_t site,
                                            std::uint32_t odds) {
  const FaultProgram& program = programs_[index];
  const bool is_target = program.targets.empty() || std::ranges::count(program.targets, node) > 0;
  if (!states_[index].active || !is_target) return std::nullopt;
  const auto here = static_cast<std::uint32_t>(io::keyed_hash(site, {node.value}));
  const std::uint64_t pass = ++states_[index].passes[here];
  if (!world_.decisions().one_in({Choice::fault_strike, program.id, here, pass}, odds * pass))
    return std::nullopt;
  return (std::uint64_t{here} << 20) + pass;
}

// Half of the strikes are of whoever is there; the others of anybody, on whom it may lean just now.
void Faults::mark(std::string_view name, io::NodeId whose) {
  for (const std::size_t index : programs_at(Sites::marks)) {
    const std::uint64_t site = io::digest64(std::as_bytes(std::span(name)));
    const auto strike = passes(index, whose, site, programs_[index].odds);
    if (!strike) continue;
    world_.at(world_.time(), [this, index, whose, strike] {
      if (!states_[index].active) return;
      FaultProgram program = programs_[index];
      const ChoiceKey key{Choice::fault_target, place_of(program, 14), 0, *strike};
      if (aims(program.kind) && !world_.decisions().permille(key, 500)) program.targets = {whose};
      carry_out(program, *strike);
    });
  }
}

// Behind the step that is going on.
void Faults::record_strike(const FaultProgram& program, io::NodeId node, std::string where) {
  world_.at(world_.time(), [this, &program, node, where = std::move(where)] {
    world_.record_fault(program.kind, node, program.id, where);
  });
}

// None outlasts its program.
io::Duration Faults::delay_of(const FaultProgram& program, std::uint64_t strike) {
  return std::min(length_of(program, strike, 0), program.end - world_.time());
}

ParcelFault Faults::sent(io::NodeId from, const io::Parcel& parcel) {
  ParcelFault fault;
  if (healed_) return fault;
  const std::uint64_t site = mischief_ == nullptr ? 0 : mischief_->kind_of(parcel);
  for (const std::size_t index : programs_at(Sites::parcels)) {
    const FaultProgram& program = programs_[index];
    const auto strike = passes(index, from, site, program.odds);
    if (!strike) continue;
    if (program.kind == FaultKind::net_drop) fault.lost = true;
    if (program.kind == FaultKind::net_reorder) fault.late = delay_of(program, *strike);
    if (program.kind == FaultKind::net_duplicate) fault.again = delay_of(program, *strike);
    record_strike(program, from);
  }
  return fault;
}

RequestFault Faults::asked(io::NodeId node, const io::DiskRequest& request) {
  RequestFault fault;
  if (healed_) return fault;
  const std::uint64_t site = disk_sites_[node].site_of(request, world_.life(node));
  const bool is_heir = world_.disk(node).caches_for_an_earlier_life();
  for (const std::size_t index : programs_at(Sites::requests)) {
    const FaultProgram& program = programs_[index];
    if (!can_meet(program.kind, request)) continue;
    const bool crashes = program.kind == FaultKind::node_crash;
    const std::uint32_t odds = is_heir && crashes ? std::min(program.odds, kOddsOfAnHeirMax) : program.odds;
    const auto strike = passes(index, node, is_heir ? ~site : site, odds);
    if (!strike || (misreads(program.kind) && fails_again(node, request))) continue;
    if (spoils_what_is_read(program.kind)) {
      const DiskSector first{disk_sites_[node].name_of(request.file), request.offset / io::kSectorBytes};
      world_.at(world_.time(),
                [this, index, strike, node, first, sectors = request.length / io::kSectorBytes] {
                  if (states_[index].active) strike_among(programs_[index], *strike, node, first, sectors);
                });
      continue;
    }
    bool granted = true;
    if (crashes) {
      crash_at_request(program, *strike, node, is_heir);
    } else if (program.kind == FaultKind::disk_stall) {
      fault.delay = delay_of(program, *strike);
      world_.fire(program.kind, node);
    } else if (program.kind == FaultKind::disk_read_outage) {
      granted = begin_outage(program, *strike, node);
    } else {
      granted = fail_request(program.kind, node, request, fault);
    }
    if (granted) {
      record_strike(program, node, world_.disk(node).describe(request));
    } else {
      world_.counters().downgrade(program.kind);
    }
  }
  return fault;
}

// Notes that it goes wrong. True if it reads what has gone wrong in this life before.
bool Faults::fails_again(io::NodeId node, const io::DiskRequest& request) {
  const bool opens = request.verb == io::DiskVerb::open;
  const std::uint64_t file =
      opens ? io::digest64(std::as_bytes(std::span(request.name))) : request.file.value;
  const std::uint64_t read = io::keyed_hash(file, {node.value, world_.life(node), request.offset});
  return (opens || request.verb == io::DiskVerb::read) && !failed_reads_.insert(read).second;
}

// Whoever cannot read the same thing time after time may give it up: so that is booked as damage. False: the ledger refuses.
bool Faults::fail_request(FaultKind kind, io::NodeId node, const io::DiskRequest& request,
                          RequestFault& fault) {
  const bool again = fails_again(node, request);
  if (!ledger_.grant({node, again ? LossClass::damage : LossClass::device, kind})) return false;
  fault.cut_short = kind == FaultKind::disk_short && request.verb == io::DiskVerb::read;
  fault.fails = fault.cut_short ? std::nullopt : std::optional(kind);
  fault.again = again;
  return true;
}

// Half of them are kills, which leave the cache to the next life. That one mostly loses its power.
void Faults::crash_at_request(const FaultProgram& program, std::uint64_t strike, io::NodeId node,
                              bool is_heir) {
  if (!ledger_.grant({node, LossClass::down, program.kind})) return;
  CrashOrder order = crash_order(program, strike, node);
  const ChoiceKey key{Choice::fault_target, place_of(program, 14), 0, strike};
  if (!is_heir && world_.decisions().one_in(key, 3)) order.disk.power = false;
  // Else nine of ten new files would be gone or cut short, and nobody would look at what is in them.
  order.disk.data_only =
      world_.decisions().one_in({Choice::fault_target, place_of(program, 15), 0, strike}, 2);
  world_.crash_on_disk(node, 0, order);
}

}  // namespace reel::sim
