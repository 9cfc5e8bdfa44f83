// Tells from where in its code a process asks its disk, without knowing that code. A *site* is what is asked, of which kind of file
// (its name without its numbers), and the two other things that were asked of that file before: the sync behind the first write to a new
// table is one site, that of each batch of a journal another. The idea is that of failure IDs (Gunawi et al., FATE and DESTINI,
// NSDI 2011), which are made of stack traces; those differ between compilers.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>

#include "io/ports/disk.h"

namespace reel::sim {

class DiskSites {
 public:
  // Every request of one machine, in their order. Memory: an entry for each file that is open.
  [[nodiscard]] std::uint64_t site_of(const io::DiskRequest& request, std::uint32_t life);
  // Under which it was opened. Requires that the last request was about this file, and did not close it.
  [[nodiscard]] const std::string& name_of(io::FileId file) const { return files_.at(file).name; }

 private:
  struct Trail {
    std::string name{};
    std::uint64_t kind = 0;                // of the file
    std::array<std::uint64_t, 3> steps{};  // the latest first; one that is repeated counts once
    std::uint64_t follow(std::uint64_t step);
  };

  std::uint32_t life_ = 0;
  std::map<io::FileId, Trail> files_;
  Trail directory_;
};

}  // namespace reel::sim
