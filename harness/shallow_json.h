// JSON that nobody vouches for. The library reads any depth, but copies and compares by recursion: some hundred kilobytes of '[' would
// overflow the stack.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string_view>
#include <utility>

namespace reel::harness {

// Discarded if it is no JSON, or nested deeper than any that Reel writes. (The library's callbacks could tell the depth, but take
// quadratic time for a list of objects.)
[[nodiscard]] inline nlohmann::ordered_json parse_shallow_json(std::string_view text) {
  using Json = nlohmann::ordered_json;
  constexpr int kDepthMax = 16;
  int depth = 0;
  bool quoted = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (quoted && c == '\\') ++at;
    if (c == '"') quoted = !quoted;
    if (!quoted && (c == ']' || c == '}')) --depth;
    if (!quoted && (c == '[' || c == '{') && ++depth > kDepthMax) return Json::value_t::discarded;
  }
  return Json::parse(text, nullptr, false);
}

// Nothing, unless it is one from 0 on that fits. (The library would cast whatever number is there.)
template <class Number = std::uint64_t, class Json>
[[nodiscard]] std::optional<Number> whole_number(const Json& json) {
  if (!json.is_number_unsigned() || !std::in_range<Number>(json.template get<std::uint64_t>()))
    return std::nullopt;
  return json.template get<Number>();
}

}  // namespace reel::harness
