// What decides a run beside its seed, its options and Reel's sources: the releases of two libraries. Simulated nodes compress with
// the real zstd, and the size of a block decides what is written and sent; `--wire rpc` cuts and corrupts what Cap'n Proto has
// written. Traces and campaigns name both, so that a run that differs elsewhere is not taken for a lack of determinism.
#pragma once

#include <string>
#include <string_view>

namespace reel::harness {

// Of this process: "zstd 1.5.4 and Cap'n Proto 0.9.2".
[[nodiscard]] std::string libraries();
// For sim::Trace::build: the compiler, which decides nothing, and those.
[[nodiscard]] std::string this_build();
// Those of another build, which may be a stranger's words; empty: it does not say, or not in a short printable line.
[[nodiscard]] std::string_view libraries_of(std::string_view build);
// To end a sentence that says how a recorded run differs here; empty unless that build is known to have other libraries.
[[nodiscard]] std::string other_libraries(std::string_view build);

}  // namespace reel::harness
