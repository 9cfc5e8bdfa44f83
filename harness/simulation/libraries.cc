#include "harness/simulation/libraries.h"

#include <capnp/common.h>
#include <fmt/core.h>
#include <zstd.h>

#include <algorithm>

namespace reel::harness {
namespace {

#ifdef __clang__
constexpr std::string_view kCompiler = "clang " __clang_version__;
#else
constexpr std::string_view kCompiler = "gcc " __VERSION__;
#endif
constexpr std::string_view kBeforeLibraries = " with ";
constexpr std::size_t kLibrariesBytesMax = 80;

}  // namespace

std::string libraries() {
  return fmt::format("zstd {} and Cap'n Proto {}.{}.{}", ZSTD_versionString(), CAPNP_VERSION_MAJOR,
                     CAPNP_VERSION_MINOR, CAPNP_VERSION_MICRO);
}

std::string this_build() { return fmt::format("{}{}{}", kCompiler, kBeforeLibraries, libraries()); }

std::string_view libraries_of(std::string_view build) {
  const std::size_t at = build.rfind(kBeforeLibraries);
  if (at == std::string_view::npos) return {};
  const std::string_view named = build.substr(at + kBeforeLibraries.size());
  const bool printable = std::ranges::all_of(named, [](char c) { return c >= ' ' && c <= '~'; });
  return printable && named.size() <= kLibrariesBytesMax ? named : std::string_view();
}

std::string other_libraries(std::string_view build) {
  const std::string_view theirs = libraries_of(build);
  if (theirs.empty() || theirs == libraries()) return "";
  return fmt::format("; it was recorded with {}, and this build has {}, which may be why", theirs,
                     libraries());
}

}  // namespace reel::harness
