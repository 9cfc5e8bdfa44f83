// Whether a node has come to rest: with no fault and no request left, it has read its whole disk again and is whole, writes nothing, asks
// for no history and owes none, and keeps neither too large a journal nor a sealed file that it does not know, nor handles that it has no
// use for. No client sees it if one of these fails, until a disk is full or worn, or the next fault comes.
//
// Cost: a look at each message and each request to the disk; of unrest(), all files of the node.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "node/node.h"
#include "sim/disk.h"

namespace reel::harness {

class RestWatch {
 public:
  // Longer than the pause between two rounds of mending, at the usual election timeout.
  static constexpr io::Duration kStill = io::seconds(4);

  // What a journal with these options may keep, whatever its limit is.
  static std::uint64_t bytes_kept_by(const journal::Options& journal);

  // `journal_bytes_kept`: the most of that, by all options that a node may have had. With rare branches armed, leaders step down for no
  // reason, and that is written.
  RestWatch(std::uint64_t journal_bytes_kept, bool rare_branches)
      : journal_bytes_kept_(journal_bytes_kept), may_write_(rare_branches) {}

  // Times are the world's.
  void on_step(const node::Node& node, const node::Effects& effects, io::Instant now);

  // In words, with what is the same in all such runs before the first semicolon; nothing: it rests.
  [[nodiscard]] std::optional<std::string> unrest(const node::Node& node, const sim::Disk& disk,
                                                  io::Instant now) const;
  // Of a node that rests: the last journal file that its scrubber answers for. Later ones may have been unused when its round began.
  std::uint64_t scrubbed_file(NodeId node) const { return nodes_.at(node).journal_file.value(); }

 private:
  struct Seen {
    Incarnation life;
    std::uint64_t rounds_due = 0;
    io::Instant wrote_at;
    io::Instant asked_at;
    std::optional<std::uint64_t> journal_file{};  // in use when it was first seen to serve
  };
  std::uint64_t journal_bytes_kept_;
  bool may_write_;
  std::map<NodeId, Seen> nodes_;
};

}  // namespace reel::harness
