// The other half of the transactional checker: replays of an order that is said to explain a history. They share nothing with the
// search, and are short enough to be believed.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "model/transactions.h"

namespace reel::model {

// What a transaction in an order sees.
enum class Sight : std::uint8_t {
  serial,     // all before it
  snapshots,  // likewise, but it writes at a later moment than it reads, and no two writers of a key overlap
  // Those that it has read or overwritten, and all that these saw: no G-single (Adya's PL-2+; the parallel snapshot isolation of
  // Sovran et al., SOSP 2011). Only with Level::plain.
  views,
};

// What an order must be like.
struct OrderRules {
  Sight sight = Sight::serial;
  Level kept = Level::realtime;  // the order of nothing (plain), of each process, or of real time
};

// Nothing if this order (positions in the history) holds every committed transaction and no aborted one, each at most once,
// respects real time (or less), and shows each of them what it saw; otherwise what is wrong.
[[nodiscard]] std::optional<std::string> check_serial_order(std::span<const ClientTransaction> history,
                                                            std::span<const std::uint32_t> order,
                                                            DataType type = DataType::list,
                                                            Level kept = Level::realtime);
// Likewise for snapshot isolation. Each transaction stands in the order twice: where it reads, and where its writes take
// effect. Between the two nobody else's take effect on a key that it writes.
[[nodiscard]] std::optional<std::string> check_snapshot_order(std::span<const ClientTransaction> history,
                                                              std::span<const std::uint32_t> order,
                                                              DataType type, Level kept);
// Likewise for a consistent view. The order is that of all versions; a transaction may read an old one, unless it depends on who
// overwrote that. All such reads of a version cost as much as stands between that one and the last of them.
[[nodiscard]] std::optional<std::string> check_view_order(std::span<const ClientTransaction> history,
                                                          std::span<const std::uint32_t> order,
                                                          DataType type);

// What the replay for these rules has against the order, or that it does not keep what is assumed.
[[nodiscard]] std::optional<std::string> check_order(std::span<const ClientTransaction> history,
                                                     std::span<const std::uint32_t> order, DataType type,
                                                     OrderRules rules,
                                                     std::span<const AssumedOrder> assumed = {});

}  // namespace reel::model
