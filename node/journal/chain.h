// The history that the identity zones tell at a boot: each batch names the one that it follows; a later life that follows an
// earlier batch thereby cuts what came after that one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/journal/format.h"
#include "node/journal/verdict.h"

namespace reel::journal {

// One batch as found in an identity zone.
struct Found {
  std::size_t file = 0;  // position in the list of files
  std::uint32_t slot = 0;
  IdentitySector sector;
  bool superseded = false;
  std::map<std::size_t, BodyState> flaws{};  // by record: bodies that were read, and are bad or unreadable
};

class Chain {
 public:
  explicit Chain(const BatchEnd& follows) : follows_(follows) {}

  // In the order of places on disk; `batch` stays where it is while the chain lives. An error is a sentence.
  [[nodiscard]] std::optional<std::string> add(Found& batch);

  const std::vector<Found*>& kept() const { return kept_; }
  Lsn reach() const { return kept_.empty() ? follows_.reach : kept_.back()->sector.reach(); }
  Checksum last() const { return kept_.empty() ? follows_.checksum : kept_.back()->sector.checksum; }
  // The last one before this file.
  BatchEnd before(std::size_t file) const;

 private:
  BatchEnd follows_;  // in files that were given back
  std::vector<Found*> kept_;
};

}  // namespace reel::journal
