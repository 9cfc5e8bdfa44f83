#include "harness/disk/forgotten.h"

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "harness/process/durable_file.h"
#include "harness/process/real_files.h"
#include "node/journal/journal.h"

namespace reel::harness {
namespace {

constexpr const char* kForgotten = "FORGOTTEN";
constexpr std::size_t kWhyBytesMax = 1024;

}  // namespace

std::expected<void, std::string> mark_forgotten(const std::string& directory, const std::string& why) {
  const std::string line = why + "\n";
  RealFiles files(directory, 0640);
  return write_durably(files, kForgotten, {std::as_bytes(std::span(line))});
}

std::optional<std::string> refusal_as_forgotten(const std::string& directory) {
  const std::filesystem::path path = std::filesystem::path(directory) / kForgotten;
  std::error_code error;
  if (!exists(path, error)) return std::nullopt;
  std::string why(kWhyBytesMax, '\0');
  if (is_regular_file(path, error)) std::ifstream(path).read(why.data(), std::ssize(why));
  why.erase(std::ranges::find_if(why, [](char c) { return c < ' ' || c > '~'; }), why.end());
  return path.string() + ": " + (why.empty() ? journal::kMakeAnew : why);
}

}  // namespace reel::harness
