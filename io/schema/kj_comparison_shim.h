// Force-included. KJ 0.9 leaves out `const char* == StringPtr` where the language rewrites operators (C++20), and
// Clang and GCC 16 then refuse capnp/blob.h; GCC 12 does not. This gives the missing comparison. It
// calls the member by name: `b == a` would be rewritten into this function and recurse for ever.
#pragma once

#include <kj/string.h>

namespace kj {
inline bool operator==(const char* a, const StringPtr& b) { return b.operator==(StringPtr(a)); }
}  // namespace kj
