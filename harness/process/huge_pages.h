// Huge pages for a program that reads gigabytes at random: with small ones, it waits long to find the page.
#pragma once

#include <cstdint>

namespace reel::harness {

// So much of what the heap gives out next (64 GiB at most) lies in huge pages, if the kernel has them and the allocator keeps what is
// freed, as tcmalloc does. Else nothing changes. It takes addresses, and no memory before that is used.
void prefer_huge_pages(std::uint64_t bytes);

}  // namespace reel::harness
