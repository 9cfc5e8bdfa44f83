// The states that were seen, as fingerprints of 8 bytes: open addressing, in parts that grow one at a time, so that
// growing never needs twice the memory. Two states with one fingerprint are taken for one, and what lies behind the second
// is missed: with n states the expected number of those is about 3.3 n² / 2^65 (3.3, because a fingerprint is the least of
// several); 0.03 at a hundred million.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

namespace reel::explorer {

class Visited {
 public:
  // True if it was not there. Amortised O(1), one or two cache misses.
  bool insert(std::uint64_t fingerprint);
  // Makes a later insert() of this fingerprint cheaper.
  [[gnu::always_inline]] void prefetch(std::uint64_t fingerprint) const {
    __builtin_prefetch(&slot_of(fingerprint));
  }
  std::uint64_t size() const { return size_; }
  std::uint64_t bytes() const { return slots_ * sizeof(std::uint64_t); }

 private:
  static constexpr std::size_t kParts = 1024;
  static constexpr std::size_t kFirstSlots = 64;
  struct Part {
    std::vector<std::uint64_t> slots;
    std::uint64_t used = 0;
  };
  static constexpr std::size_t part_of(std::uint64_t fingerprint) { return fingerprint >> 54; }
  static std::size_t place(std::uint64_t fingerprint, std::size_t slots) {
    __extension__ using Wide = unsigned __int128;
    return static_cast<std::size_t>((static_cast<Wide>(fingerprint << 10) * slots) >> 64);
  }
  const std::uint64_t& slot_of(std::uint64_t fingerprint) const {
    static constexpr std::uint64_t kNone = 0;
    const std::vector<std::uint64_t>& slots = parts_[part_of(fingerprint)].slots;
    return slots.empty() ? kNone : slots[place(fingerprint, slots.size())];
  }
  void grow(Part& part);

  std::array<Part, kParts> parts_;
  std::uint64_t size_ = 0;
  std::uint64_t slots_ = 0;
};

}  // namespace reel::explorer
