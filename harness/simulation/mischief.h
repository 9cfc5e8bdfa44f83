// What fault programs do that needs the protocol (sim::Mischief): requests of clients and operators that nobody asked for, and
// limits of a process. They come from a machine of their own, which has every right, writes under sessions of its own to
// partition 1 alone, and does not care for the answers; so whatever becomes of them, the run's own clients must not notice.
//
// client.garbage   calls that are malformed, above a limit, of a session's future, without rights, about nothing, or with numbers
//                  at the ends of their range
// load.burst       many appends at one instant; or, where that is asked for, many readers of one partition
// load.hot_key     appends that all change one key, as of a view that has seen nothing of each other
// admin.transfer   an order to hand over leadership, to whoever
// admin.snapshot   a node is told to pack and save all that is committed, however little it is
// admin.truncate   nearly no history may be kept, for a while, of the partitions whose clients can go on without it; or an hour
//                  of it for good, which is all unless clocks are wrong
// admin.pause      a partition is to commit nothing for a moment, as if a backup looked for one
// node.memory      queues and caches of a process get a few KiB
// node.upgrade     a file is of a later version, which was taken back (later_version.h)
// node.retune      a node is started again with other settings (shape.h)
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/driver.h"
#include "sim/fault.h"
#include "sim/world.h"

namespace reel::harness {

struct MischiefOptions {
  io::NodeId self;               // its machine, a client's
  io::NodeId powerless;          // another, which may only read
  std::uint32_t partitions = 1;  // of the cluster
  bool writes = true;            // to partition 1; false where its readers know every writer
  bool reads = false;            // every other burst is one of readers
  std::uint32_t call_bytes_max = kAppendCallBytesMax;  // nodes refuse more (GroupOptions)
  // Partitions whose history nobody needs now. Not given: there are none.
  std::function<std::vector<GroupId>()> spare_histories{};
  bool keeps_an_hour = false;  // of them, and not nearly nothing
  // As sim::Mischief::retune. Not given: settings stay.
  std::function<std::optional<std::string>(io::NodeId)> retune{};
};

// Of what is legal, and may commit; and of what must not, whatever the nodes make of it.
inline constexpr SessionId kMischiefSession{0x6d69'7363'6869'6566, 1};
inline constexpr SessionId kGarbageSession{0x6d69'7363'6869'6566, 2};
inline constexpr SessionId kExtremeSession{0x6d69'7363'6869'6566, 3};  // legal, with sequences from the ends

class ClusterMischief final : public sim::Mischief {
 public:
  // `driver` says who runs on a machine, nullptr if nobody. Both machines are added to the world here; boot them.
  ClusterMischief(sim::World& world, const MischiefOptions& options,
                  std::function<node::Driver*(io::NodeId)> driver);

  bool strike(const sim::FaultProgram& program, io::NodeId node, std::uint64_t draw) override;
  bool hold(const sim::FaultProgram& program, io::NodeId node, bool on) override;
  std::optional<std::string> retune(io::NodeId node) override;
  std::uint64_t kind_of(const io::Parcel& parcel) const override;
  std::vector<sim::Rewritten> as_of_a_later_version(const sim::Disk& disk, std::uint64_t draw) override;

  // Whoever is asked, the order goes to the leader: an operator would follow the hint.
  void order(const ClientCall& body);
  // From which orders come.
  io::NodeId machine() const { return options_.self; }

 private:
  void call(io::NodeId from, io::NodeId to, ClientCall body);
  void send(io::NodeId from, io::NodeId to, io::Parcel body);
  void garbage(io::NodeId node, std::uint64_t draw);
  bool truncate(io::Duration length);
  void limit_history(const std::vector<GroupId>& groups, const HistoryLimits& limits);
  void crowd(io::NodeId node, std::uint32_t calls, std::uint32_t bytes, std::uint64_t draw, bool locked);
  void crowd_of_readers(GroupId group, std::uint32_t calls, std::uint64_t draw);
  AppendCall append(std::uint64_t draw, std::uint32_t bytes, bool locked);
  ClientCall extreme(std::uint64_t draw);

  sim::World& world_;
  MischiefOptions options_;
  std::function<node::Driver*(io::NodeId)> driver_;
  std::uint64_t calls_ = 0;
  std::uint64_t sequence_ = 0;                          // of kMischiefSession
  std::deque<std::pair<io::NodeId, io::CallId>> open_;  // the newest; older ones are cancelled
};

}  // namespace reel::harness
