// For functions that promise an error as one sentence, and call what throws: KJ does when the system gives no descriptor, the
// standard library when it gives no thread or memory, and whatever reads a file for a command refuses.
#pragma once

#include <string>

namespace reel::harness {

// Only inside `catch (...)`. What is none of those goes on flying.
[[nodiscard]] std::string what_was_thrown();

}  // namespace reel::harness
