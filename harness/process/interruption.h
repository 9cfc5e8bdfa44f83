// Ctrl-C, and what ends a service, for commands that have something to save first.
#pragma once

namespace reel::harness {

// From now on SIGINT and SIGTERM are counted, in children too. The third ends the process at once: two may be meant as one, for
// timeout(1) sends them so.
void count_interruptions();
[[nodiscard]] int interruptions();

}  // namespace reel::harness
