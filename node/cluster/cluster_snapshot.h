// What concerns the cluster as a whole (cluster_state.h) as bytes, and back, item by item as in node/log/log_snapshot.h. All
// integers are little-endian.
//
//   header          0  u32 partitions    4  u32 created from   8  u32 configurations   12  u32 reader groups
//                  16  u64 digest       24  u64 bytes_max      32  u64 age_max in ns (highest bit: once read)
//                  40  u32 histories
//                  44  u32 time in s at which it was forced; 0: never
//                  48  if the highest bit at 12 is set: u64 highest epoch of removed reader groups, not 0
//   configurations, by the partitions that began with them, each
//                   0  u32 last group    4  u32 bytes = n      8  n bytes (raft/configuration_codec.h)
//   histories by partition, each
//                   0  u32 group        4  u32 flags: 1 has limits of its own, 2 and one of them is at the end
//                   8  u64 bytes_max    16  u64 age_max in ns (highest bit: once read)
//                  24  u64 low-water mark                       32  flags 2: u64 before, not 0
//   reader groups by name, each
//                   0  u32 members = m   4  u32 bytes = n      8  n bytes: its name
//     m members     0  u64 high          8  u64 low           16  u64 patience in ns
//     a share for each partition
//                   0  u64 high, u64 low of its owner         16  u64 high, u64 low of its heir
//                  32  u64 epoch        40  u64 next
//
// Whom the newest entry made members is not in it: that is for whoever applies the entry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "node/cluster/cluster_state.h"

namespace reel::cluster {

// The state must stand still, and stay, until all is written.
class ClusterSaver {
 public:
  explicit ClusterSaver(const ClusterState& state);

  // No less than all items together. O(reader groups).
  std::uint64_t bytes_bound() const;
  bool done() const;
  // Appends the next item, less than 2 KiB. O(1). Requires !done().
  void write(std::vector<std::byte>& out);

 private:
  void write_header(std::vector<std::byte>& out);
  void write_configuration(std::vector<std::byte>& out);
  void write_history(std::vector<std::byte>& out);
  void write_group(std::vector<std::byte>& out);
  void write_member(std::vector<std::byte>& out);
  void write_share(std::vector<std::byte>& out);

  const ClusterState& state_;
  bool begun_ = false;
  std::map<GroupId, raft::Configuration>::const_iterator created_;
  std::map<GroupId, ClusterState::History>::const_iterator history_;
  std::map<std::string, ReaderGroup, std::less<>>::const_iterator next_group_;
  const ReaderGroup* group_ = nullptr;  // whose members and shares are being written
  std::map<MemberId, io::Duration>::const_iterator member_;
  std::size_t share_ = 0;
};

class ClusterLoader {
 public:
  // Bytes of the next item; 0: the state is whole.
  std::size_t wants() const;
  // Takes exactly that. What is wrong with it; empty for nothing, else the loader is of no more use. O(members) for the last
  // share of a group, O(log members) otherwise.
  [[nodiscard]] std::string_view take(std::span<const std::byte> item);
  // Requires wants() == 0.
  ClusterState finish();

 private:
  enum class Item : std::uint8_t {
    header,
    removed_epoch,
    configuration,
    configuration_body,
    history,
    history_before,
    group,
    name,
    member,
    share,
    end
  };
  struct Load {
    MemberId member;
    std::uint32_t shares = 0;  // that it has or will have
  };

  Item next_item() const;
  std::string_view take_header(const std::byte* at);
  std::string_view take_removed_epoch(const std::byte* at);
  std::string_view take_configuration(const std::byte* at);
  std::string_view take_configuration_body(std::span<const std::byte> item);
  std::string_view take_history(const std::byte* at);
  std::string_view take_history_before(const std::byte* at);
  std::string_view take_group(const std::byte* at);
  std::string_view take_name(std::span<const std::byte> item);
  std::string_view take_member(const std::byte* at);
  std::string_view take_share(const std::byte* at);
  Load* load_of(const MemberId& member);
  bool is_balanced() const;

  ClusterState state_;
  bool begun_ = false;
  // Still to come.
  bool removed_epoch_ = false;
  std::uint32_t configurations_ = 0;
  std::uint32_t histories_ = 0;
  bool history_before_ = false;  // of the last one
  std::uint32_t groups_ = 0;
  std::uint32_t members_ = 0;
  std::uint32_t shares_ = 0;
  std::uint32_t body_bytes_ = 0;  // of the configuration or name whose head was read; 0: none was
  GroupId last_group_;
  ReaderGroup* group_ = nullptr;  // the last one
  std::vector<Load> loads_;       // its members, in order
};

}  // namespace reel::cluster
