// The ledger: asked before every injection, whatever program wants it, so that in bounded mode a run that is
// stuck after healing is always a bug (design.md §8). The harness describes to it what must survive: groups
// of voters, as one half or, in a joint configuration, two.
//
// By class: a node that is down, or that stops because its device failed it, loses nothing and comes back; a crash takes
// only what no sync had covered. These are booked and always granted. Content that is damaged comes back from another node
// that has it whole, while the node serves: in bounded mode such a one stays there. Damage to what holds a disk together
// keeps the node down for good: in bounded mode every half keeps a quorum without it. The same goes for a
// node that has lost much content at once: it is to mend itself, but nobody counts on it.
//
// Amnesia: a node loses what it had acknowledged, cannot tell, and comes back. What becomes of data that was acknowledged by it
// is a promise only while everybody else remembers all that this node has promised: so it is granted at such moments alone, in
// both modes. In bounded mode every half keeps a quorum without it besides, since it may find out and stop. Damage of single
// sectors that a node cannot tell from a write that never ended is granted to nobody.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "io/ports/strong.h"
#include "sim/decisions.h"
#include "sim/fault_kind.h"

namespace reel::sim {

enum class LedgerMode : std::uint8_t {
  bounded,    // being stuck after healing is a bug
  unbounded,  // anything may break; only safety is checked
};

enum class LossClass : std::uint8_t {
  down,          // a node runs nothing: crashed or paused
  crash_loss,    // what no sync had covered
  device,        // its device fails it: it stops, and may be started again
  clock,         // its clock says what is not so
  damage,        // acknowledged bytes are damaged or gone, and it can tell: it stops, and stays down
  content,       // acknowledged content is damaged, and it can tell: it fetches it (grant_content)
  much_content,  // the same of so much that it is not booked piece by piece
  amnesia,       // what it had acknowledged is gone, it cannot tell, and comes back
};

// What a node would make of damage to an item of its disk, as it finds it at its next boot or read.
enum class Exposure : std::uint8_t {
  masked,      // another copy says the same
  detectable,  // it can tell that something is missing that it had acknowledged
  forgetful,  // it cannot, unless the device reports an error: to it this looks like what never became durable
  silent,     // not even then: what else it reads says that nothing of worth was there
};
// This fault of a sector would make a node forget without knowing it. That is amnesia, which has kinds and rules of its own.
// Whoever reads again can tell a misread, wherever it is.
inline bool goes_unnoticed(FaultKind kind, Exposure exposure) {
  if (misreads(kind)) return false;
  return exposure == Exposure::silent || (exposure == Exposure::forgetful && kind != FaultKind::disk_latent);
}

// Something on a node's disk, as the harness describes it.
struct DiskItem {
  std::string file;
  std::uint64_t first_sector = 0;
  std::uint64_t sectors = 1;
  Exposure exposure{};
  std::uint64_t same =
      0;  // items of several nodes that hold the same have the same number; 0: it is of this node alone
  bool bulk = false;  // content, which nothing else on the disk is found by
  // The part of `same` that it holds, where nodes cut that differently: behind `from`, up to `to`. Both 0: all of it.
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  // No promise hangs on any of its file: the node can do without, and gets it anew.
  bool file_is_fetchable = false;
  // Promises may hang on its file, and nothing else on the disk says that there is one.
  bool file_is_unlisted = false;

  // Whatever else of this sort is damaged with it, the node can tell, goes on, and fetches what is missing.
  bool is_fetchable() const { return file_is_fetchable || (bulk && exposure == Exposure::detectable); }
};
// The items of one node's disk as it is now, in a fixed order. What none of them covers may become unreadable, or rot if it was never written.
using DiskSurvey = std::function<std::vector<DiskItem>(io::NodeId)>;

struct Booking {
  io::NodeId node;
  LossClass loss{};
  FaultKind cause{};
  bool operator==(const Booking&) const = default;
};

class Ledger {
 public:
  explicit Ledger(LedgerMode mode) : mode_(mode) {}
  LedgerMode mode() const { return mode_; }

  // Voters of one half of one group; of a joint configuration the harness describes both halves. Replaces
  // what was said of this group and half before. Groups are numbers of the harness's own.
  void describe(std::uint64_t group, std::uint32_t half, std::vector<io::NodeId> voters);
  void forget(std::uint64_t group, std::uint32_t half);

  void describe_disks(DiskSurvey survey) { survey_ = std::move(survey); }
  // Who may forget: nothing that this node has promised depends on its own memory now. Without it, everybody.
  void describe_memories(std::function<bool(io::NodeId)> may_forget) { may_forget_ = std::move(may_forget); }
  bool knows_disks() const { return survey_ != nullptr; }
  [[nodiscard]] std::vector<DiskItem> items_of(io::NodeId node) const { return survey_(node); }

  // May this node take this loss now? Booked if so. A loss that is booked already is granted again, and
  // booked once.
  [[nodiscard]] bool grant(const Booking& booking);
  // Likewise, and nothing is booked.
  [[nodiscard]] bool allows(const Booking& booking) const;
  // May this content of this node be damaged now? Booked if so. In bounded mode somebody else among `nodes` must hold it whole,
  // who is not lost.
  [[nodiscard]] bool grant_content(const Booking& booking, const DiskItem& item,
                                   std::span<const io::NodeId> nodes);
  // The loss is over: the node is up again.
  void settle(io::NodeId node, LossClass loss);
  bool booked(io::NodeId node, LossClass loss) const;
  // Down for good, or soon may be.
  bool beyond_mending(io::NodeId node) const {
    return booked(node, LossClass::damage) || booked(node, LossClass::amnesia);
  }
  // Nobody counts on it.
  bool lost(io::NodeId node) const { return beyond_mending(node) || booked(node, LossClass::much_content); }
  std::span<const Booking> bookings() const { return bookings_; }

  // A random core: a quorum of every half that was described, and by chance more of `nodes`, without those that are
  // lost unless nothing else makes a quorum (unbounded mode). In the order of ids. `counter` tells the cores of one run apart.
  [[nodiscard]] std::vector<io::NodeId> pick_core(Decisions& decisions, std::span<const io::NodeId> nodes,
                                                  std::uint64_t counter = 0) const;

 private:
  struct Half {
    std::uint64_t group = 0;
    std::uint32_t half = 0;
    std::vector<io::NodeId> voters;
  };
  bool holds_quorums(std::span<const io::NodeId> core) const;
  bool quorums_remain_without(io::NodeId node) const;
  bool contents_remain_without(io::NodeId node) const;
  struct Content {
    std::uint64_t same = 0;
    std::uint64_t from = 0;
    std::uint64_t to = 0;
    io::NodeId node;  // where it is damaged, or was
    std::vector<io::NodeId> nodes;
  };
  bool is_held(const Content& wanted, io::NodeId except) const;
  bool holds(io::NodeId node, const Content& wanted) const;

  LedgerMode mode_;
  DiskSurvey survey_;
  std::function<bool(io::NodeId)> may_forget_;
  std::vector<Half> halves_;
  std::vector<Booking> bookings_;
  std::vector<Content> contents_;
};

}  // namespace reel::sim
