#include "harness/command/output_file.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string_view>

#include "harness/process/refusal.h"
#include "sim/trace.h"

namespace reel::harness {

namespace {

// What is shorter than it takes to tell may have been cut short.
bool holds(OutputKind kind, const std::string& path) {
  std::string begins(256, '\0');
  std::ifstream in(path, std::ios::binary);
  begins.resize(static_cast<std::size_t>(in.read(begins.data(), std::ssize(begins)).gcount()));
  if (kind == OutputKind::junit) return begins.empty() || begins.contains("<testsuite name=\"reel sim\"");
  return begins.starts_with(sim::kTraceMagic) || std::string_view(sim::kTraceMagic).starts_with(begins);
}

}  // namespace

void demand_room_for(OutputKind kind, const std::string& path) {
  if (path.empty()) return;
  const std::string what = kind == OutputKind::trace ? "trace" : "report";
  const std::string cannot = "cannot write the " + what + " '" + path + "': ";
  std::error_code ignored;
  const std::filesystem::file_status status = std::filesystem::status(path, ignored);
  if (is_directory(status)) refuse(cannot + "it is a directory");
  const std::filesystem::path file(path);
  if (access((exists(status) ? file : file.parent_path() / ".").c_str(), W_OK) != 0)
    refuse(cannot + std::strerror(errno));
  if (!is_regular_file(status)) return;
  // A trace is made beside the one that it replaces.
  if (kind == OutputKind::trace && access(canonical(file, ignored).parent_path().c_str(), W_OK) != 0)
    refuse(cannot + std::strerror(errno));
  if (!holds(kind, path)) refuse(cannot + "it exists, and is no " + what + " of Reel; name another file");
}

bool is_one_file(const std::string& path, const std::string& other) {
  if (path.empty() || other.empty()) return false;
  std::error_code ignored;
  const auto resolved = [&ignored](const std::string& each) {
    return weakly_canonical(std::filesystem::absolute(each, ignored), ignored);
  };
  return std::filesystem::equivalent(path, other, ignored) ||
         (!resolved(path).empty() && resolved(path) == resolved(other));
}

}  // namespace reel::harness
