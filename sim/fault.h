// Faults are programs: a kind, targets, a start and an end. A plan is a list of them, drawn by swarm (each
// run has some kinds, and half of them are off), or written by hand. It can be listed, cut down, put into a
// trace and read back. Rare events are scheduled by drawing the time of the next one, never rolled per tick.
//
// Two phases: the programs run; then heal(core) ends every fault on the core at once, and everything outside
// stays as broken as it is, or is broken for good now. relapse() lets one program go on all the same.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "io/ports/strong.h"
#include "io/ports/time.h"
#include "sim/disk_sites.h"
#include "sim/fault_kind.h"
#include "sim/ledger.h"
#include "sim/world.h"

namespace reel::sim {

inline constexpr std::uint32_t kProgramIdMax = 65'535;

// Where in the code a program may strike.
enum class Sites : std::uint8_t {
  none,      // it strikes by the clock
  requests,  // to the disk (disk_sites.h): this one alone is late or fails, or is in flight at a crash
  parcels,   // by their kind (Mischief::kind_of): this one alone is lost or late, or comes twice
  marks,     // right behind the step that has reached one (Faults::mark)
};
inline constexpr std::size_t kSites = 4;
[[nodiscard]] const char* name_of(Sites sites);
[[nodiscard]] bool can_strike_at(Sites sites, FaultKind kind);

struct FaultProgram {
  std::uint32_t id =
      0;  // keys its draws; unique in a plan, 1 to kProgramIdMax, and kept when others are removed
  FaultKind kind{};
  io::Instant start{};
  io::Instant end{};
  // By kind. Partition and one-way partition: the near side; the far side is everybody else, and in a one-way
  // partition the near side is heard by nobody there. Partial partition: pairs that are cut, one after the
  // other. Isolate: those cut off. Swizzle: those cut off in this order, and back in a drawn one. Flaky link: its two
  // ends. Revoke: a client, and the nodes that are told, in this order. Otherwise: whose links or which machines; none
  // means all of them.
  std::vector<io::NodeId> targets{};
  // Drop, duplicate, reorder, flaky link, corrupt: share of parcels; delay: share with a long tail; clock.wild: how much too
  // fast or slow; bandwidth: KiB a second; disk.full: sectors that are free when it begins.
  std::uint32_t permille = 0;
  // crash_loop: crashes during recovery, at most; disk.full: 0 making files fails, 1 overwriting too, 2 syncing too;
  // clock.drift: parts per million; admin.revoke: 0 the token is worth nothing, 1 it may still read.
  std::uint32_t count = 0;
  bool backward = false;  // clocks: behind, or slow
  // Delay, disk.latency: added; node.slow: what a step takes; clock.offset: wrong by; otherwise: between two strikes.
  io::Duration mean{};
  // Mean length of a clog, stall, pause, freeze, denial or downtime; delay: mean of the tail; clock.step: mean of a step;
  // bandwidth: what may wait for the link; client.zombie: the least that it stands still; admin.truncate: until the order is
  // taken back; admin.pause: what is asked for.
  io::Duration length{};
  // 0: it begins at `start`. Else it waits from then on, until the last program ends, for this moment of the protocol (a number
  // of the harness's own), lets `skip` of them pass, and begins at the next: at whom that is about, if it is a fault of one
  // machine, and with a strike. It lasts `end` - `start`.
  std::uint32_t moment = 0;
  std::uint32_t skip = 0;
  // With sites, and no moment: the nth time that a target passes one is struck in one of `odds` × n cases. So a site that
  // is passed once gets a tenth of the strikes of one that is passed 10,000 times; by the clock it would get next to none.
  Sites sites = Sites::none;
  std::uint32_t odds = 0;
  bool operator==(const FaultProgram&) const = default;
};
inline constexpr std::uint32_t kMomentsMax = 64;

using FaultSet = std::bitset<kFaultKinds>;

// "all", "none", or names and groups ("net", "disk", "node", "client") with commas between.
[[nodiscard]] std::expected<FaultSet, std::string> parse_fault_set(std::string_view list);
[[nodiscard]] FaultSet all_faults();

struct PlanOptions {
  FaultSet allowed = all_faults();
  std::vector<io::NodeId> nodes{};
  std::vector<io::NodeId> clients{};
  io::Instant start{};  // of the phase with faults
  io::Instant end{};
  std::uint32_t calm_permille = 100;  // runs without any fault: they find what faults hide
  std::uint32_t kind_permille = 500;  // how likely each kind that is allowed is part of a run
  std::uint32_t intensity = 1;        // so many times as many programs, and strikes so many times as often
  bool bounded = true;                // without the kinds that only unbounded mode has
  // Moments that programs may wait for: [0] is number 1. So many of each may be let pass.
  std::vector<std::uint32_t> moment_skips_max{};
  std::uint32_t moment_permille = 250;         // how likely a program waits for one, if its kind can
  bool at_sites = false;                       // programs that strike at sites, and fewer others; never calm
  io::Duration client_lease = io::seconds(1);  // a client that is silent for longer is taken for dead
  // Of the clients, those to whom that matters; if there are any, zombies are of them.
  std::vector<io::NodeId> lease_holders{};
  // Of the clients, those that can bear being refused; without any, no token is revoked.
  std::vector<io::NodeId> token_holders{};
};

struct FaultPlan {
  std::vector<FaultProgram> programs;

  [[nodiscard]] static FaultPlan draw(Decisions& decisions, const PlanOptions& options);
  // One program a line; what parse() reads. For reports and traces.
  [[nodiscard]] std::string text() const;
  // Checked and bounded: the text may come from a trace.
  [[nodiscard]] static std::expected<FaultPlan, std::string> parse(std::string_view text);
  // Without the programs of other kinds (`--faults LIST`).
  void keep(const FaultSet& kinds);
  bool operator==(const FaultPlan&) const = default;
};

// A sector that another version of the program has written.
struct Rewritten {
  DiskSector at;
  io::Bytes before;
  io::Bytes after;
};

// Does what this room cannot, since it knows no protocol: requests of clients and operators, limits of a process.
class Mischief {
 public:
  virtual ~Mischief() = default;
  // Called outside of every host. `draw` is below 2^32, and this strike's own. False: nothing came of it, and it is counted as
  // downgraded.
  virtual bool strike(const FaultProgram& program, io::NodeId node, std::uint64_t draw) = 0;
  // A state of a process begins or ends.
  virtual bool hold(const FaultProgram& program, io::NodeId node, bool on) = 0;
  // From its next life on, this node has other settings. Which, in words; nothing: it keeps its own, which counts as downgraded.
  virtual std::optional<std::string> retune(io::NodeId) { return std::nullopt; }
  // The same number for parcels that play the same part in the protocol, under every compiler.
  virtual std::uint64_t kind_of(const io::Parcel&) const { return 0; }
  // What a later version with another format would have left on this disk. All of it settled; nothing if formats are unknown.
  virtual std::vector<Rewritten> as_of_a_later_version(const Disk& disk, std::uint64_t draw) {
    (void)disk, (void)draw;
    return {};
  }
};

// Carries a plan out. Outlives every run of the world after start().
class Faults {
 public:
  Faults(World& world, Ledger& ledger, FaultPlan plan);
  Faults(const Faults&) = delete;
  Faults& operator=(const Faults&) = delete;

  // Before start(). Without it such programs come to nothing, and are counted as downgraded.
  void set_mischief(Mischief* mischief) { mischief_ = mischief; }
  // Arms the programs; once, before the world passes the first start.
  void start();
  // A moment of the protocol has come at this machine; from within its step, or outside of all. Cheap if nobody waits for it.
  void moment(std::uint32_t number, io::NodeId whose);
  bool awaits(std::uint32_t number) const { return awaited_[number]; }
  // The code of this machine has reached a place of this name; likewise.
  void mark(std::string_view name, io::NodeId whose);
  // Ends the first phase: every program ends; machines of the core are up, connected and healthy from now on.
  // Of the others, those that are down, paused or cut from nodes stay so for ever, and each healthy one meets a drawn
  // end. Clients belong to the core when they are named in it.
  void heal(std::span<const io::NodeId> core);
  // Once, after heal(): in one run of four, one program of the plan begins again and has no end. One that a cluster must bear keeps its
  // targets; for a worse one a node outside of the core comes back, and ails. A link carries `kib_per_second_min` at least.
  void relapse(std::span<const io::NodeId> core, std::uint32_t kib_per_second_min);
  // That program, as it runs, and that node; nullptr and 0 if there is none.
  const FaultProgram* chronic() const { return chronic_ ? &programs_[*chronic_] : nullptr; }
  io::NodeId ailing() const { return ailing_; }
  // After heal(): everybody in `core`, the former core among them, is whole now. A chronic fault ends; who ailed, and stays outside,
  // is cut off.
  void widen(std::span<const io::NodeId> core);
  // After heal(): nodes that run, or soon will again, and have a whole link to some nodes of the core, and not to all; and who ails.
  [[nodiscard]] std::vector<io::NodeId> partly_cut_from(std::span<const io::NodeId> core) const;
  // After heal(): cuts one that is outside of the core from all nodes.
  void isolate(io::NodeId node);

  bool healed() const { return healed_; }
  // The programs that have begun and not ended, with the times and targets that their moments gave them.
  [[nodiscard]] std::vector<FaultProgram> active() const;
  // Its disk is another machine's, for now.
  bool swapped(io::NodeId node) const;
  const FaultPlan& plan() const { return plan_; }

 private:
  struct State {
    bool active = false;
    bool begun = false;       // its moment has come
    std::uint32_t skips = 0;  // that its moment is let pass
    std::uint64_t strikes = 0;
    bool refused = false;                             // amnesia: the ledger has refused it until now
    std::vector<io::NodeId> out{};                    // net.swizzle: cut off now; admin.revoke: told
    std::map<std::uint32_t, std::uint32_t> passes{};  // of each site by each machine
  };

  void begin(std::size_t index);
  void end(std::size_t index);
  void plan_strike(std::size_t index);
  void strike(std::size_t index, bool goes_on);
  void carry_out(const FaultProgram& program, std::uint64_t strike);
  void strike_nodes(const FaultProgram& program, std::uint64_t strike);
  CrashOrder crash_order(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void crash(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void retune(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void restart_all(const FaultProgram& program, std::uint64_t strike);
  void pause(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void outlive_lease(const FaultProgram& program, std::uint64_t strike, io::NodeId client);
  void act(const FaultProgram& program, std::uint64_t strike);
  void hold(const FaultProgram& program, bool on);
  void clog(const FaultProgram& program, std::uint64_t strike);
  void reset(const FaultProgram& program, std::uint64_t strike);

  void apply_links();
  void apply_rates(const FaultProgram& program);
  static void add_rates(const FaultProgram& program, LinkFaults& faults);
  void apply_cut(std::size_t index);
  bool cuts(std::size_t index, io::NodeId from, io::NodeId to) const;
  void break_cut_connections(std::size_t index);
  void apply_disks();
  void swizzle(std::size_t index);
  void put_out(std::size_t index, io::NodeId node, bool out);
  // fault_tokens.cc
  void revoke(std::size_t index);
  void apply_revocation(std::size_t index);
  void give_new_token(const FaultProgram& program);
  // fault_sites.cc
  void watch_sites();
  std::optional<std::uint64_t> passes(std::size_t index, io::NodeId node, std::uint64_t site,
                                      std::uint32_t odds);
  std::vector<std::size_t>& programs_at(Sites sites) { return by_sites_[static_cast<std::size_t>(sites)]; }
  void record_strike(const FaultProgram& program, io::NodeId node, std::string where = {});
  io::Duration delay_of(const FaultProgram& program, std::uint64_t strike);
  ParcelFault sent(io::NodeId from, const io::Parcel& parcel);
  RequestFault asked(io::NodeId node, const io::DiskRequest& request);
  bool fails_again(io::NodeId node, const io::DiskRequest& request);
  bool fail_request(FaultKind kind, io::NodeId node, const io::DiskRequest& request, RequestFault& fault);
  void crash_at_request(const FaultProgram& program, std::uint64_t strike, io::NodeId node, bool is_heir);
  // fault_chronic.cc
  std::optional<std::size_t> draw_chronic(bool has_outsiders);
  void end_chronic();
  // fault_clock.cc
  void set_clock(const FaultProgram& program, bool on);
  bool strikes_clock(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void mend_clocks(io::NodeId node);
  // fault_disk.cc
  bool begin_outage(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void fail_once(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  bool strikes_disk(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void strike_sector(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void strike_among(const FaultProgram& program, std::uint64_t strike, io::NodeId node,
                    const DiskSector& first, std::uint64_t sectors);
  void strike_spare(const FaultProgram& program, std::uint64_t strike, io::NodeId node,
                    const DiskSector& first, std::uint64_t sectors, std::span<const DiskItem> items);
  bool damage(const FaultProgram& program, io::NodeId node, const DiskItem& item, const DiskSector& sector,
              std::span<const DiskItem> items, std::uint64_t draw);
  void scratch(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void lose_files(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void deny_files(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void rot_quorum(const FaultProgram& program, std::uint64_t strike);
  void begin_to_forget(const FaultProgram& program, bool on);
  void forget(std::size_t index, std::uint64_t strike);
  void forget(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void lose_name(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void wipe(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void swap_disks(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void swap_back(std::size_t index);
  void take_upgrade_back(const FaultProgram& program, std::uint64_t strike, io::NodeId node);
  void upgrade_again(std::size_t index);
  bool of_another_version(io::NodeId node) const;
  bool disk_is_spoken_for(io::NodeId node) const;
  bool disk_has_another_story(io::NodeId node) const;
  std::vector<DiskItem> items_of(io::NodeId node) const;
  void power_off(io::NodeId node);
  DiskCrash disk_crash(io::NodeId node, const FaultProgram& program, std::uint64_t strike);
  bool active_on(FaultKind kind, io::NodeId node) const;
  bool breaks_disk_for_good(io::NodeId node);
  bool cuts_some_links_for_good(io::NodeId node);
  void break_for_good(io::NodeId node);
  void open_links(std::span<const io::NodeId> core);
  void mend(io::NodeId node);

  // Draw places of Choice::fault_target and fault_length: the program, and which of its questions.
  static std::uint32_t place_of(const FaultProgram& program, std::uint32_t which) {
    return (program.id << 4) | which;
  }
  // A fault of one machine, whichever it is.
  static bool aims(FaultKind kind);
  std::vector<io::NodeId> subjects(const FaultProgram& program) const;
  std::optional<std::pair<io::NodeId, io::NodeId>> pick_pair(const FaultProgram& program,
                                                             std::uint64_t strike);
  io::NodeId pick(const FaultProgram& program, std::uint64_t strike, std::span<const io::NodeId> from,
                  std::uint32_t which);
  io::Duration length_of(const FaultProgram& program, std::uint64_t strike, std::uint32_t which);

  World& world_;
  Ledger& ledger_;
  FaultPlan plan_;                      // as given
  std::vector<FaultProgram> programs_;  // as they run: those that wait for a moment begin when it comes
  std::vector<State> states_;
  std::bitset<kMomentsMax> awaited_;
  std::array<std::vector<std::size_t>, kSites> by_sites_;  // indexes of programs
  std::map<io::NodeId, DiskSites> disk_sites_;
  std::set<std::uint64_t> failed_reads_;  // digests
  std::set<std::tuple<io::NodeId, std::string, std::uint64_t>> misread_sectors_;
  io::Instant last_end_{INT64_MIN};
  Mischief* mischief_ = nullptr;
  std::vector<io::NodeId> everybody_;
  std::vector<io::NodeId> full_for_good_;
  std::vector<std::pair<io::NodeId, io::NodeId>> cut_for_good_;  // from, to
  struct Swapped {
    io::NodeId a, b;
    bool over = false;
  };
  std::vector<Swapped> swapped_;
  struct Downgrade {
    io::NodeId node;
    std::vector<Rewritten> sectors;
    bool over = false;
  };
  std::vector<Downgrade> downgrades_;
  std::optional<std::size_t> chronic_;  // in programs_
  io::NodeId ailing_;
  bool started_ = false;
  bool healed_ = false;
};

}  // namespace reel::sim
