#include "sim/disk_sites.h"

#include <algorithm>
#include <span>
#include <string_view>

#include "io/ports/checksum.h"
#include "sim/disk.h"

namespace reel::sim {
namespace {

std::uint64_t kind_of_file(std::string_view name) {
  const std::string_view stem = name.substr(0, name.find_first_of("0123456789"));
  const std::string_view suffix = name.substr(std::min(name.rfind('.'), name.size()));
  return io::Hasher().add(std::as_bytes(std::span(stem))).add(std::as_bytes(std::span(suffix))).value();
}

}  // namespace

std::uint64_t DiskSites::Trail::follow(std::uint64_t step) {
  if (steps[0] != step) steps = {step, steps[0], steps[1]};
  return io::keyed_hash(kind, {steps[0], steps[1], steps[2]});
}

std::uint64_t DiskSites::site_of(const io::DiskRequest& request, std::uint32_t life) {
  using enum io::DiskVerb;
  if (life != life_) *this = {};
  life_ = life;
  const io::DiskVerb verb = request.verb;
  const bool is_of_a_header = io::moves_bytes(verb) && request.offset == 0;
  const std::uint64_t step = 2 * (1 + static_cast<std::uint64_t>(verb)) + (is_of_a_header ? 1 : 0);
  if (verb == list || verb == sync_directory) return directory_.follow(step);
  if (changes_a_name(verb)) {
    directory_ = {.kind = kind_of_file(request.name)};
    const std::uint64_t site = directory_.follow(step);
    if (verb != create) return site;
  }
  Trail& file = files_[request.file];
  if (verb == create || verb == open) file = {.name = request.name, .kind = kind_of_file(request.name)};
  const std::uint64_t site = file.follow(step);
  if (verb == close) files_.erase(request.file);
  return site;
}

}  // namespace reel::sim
