// The file FORGOTTEN in a data directory holds the line with which its node stopped as an old copy. Each start raises a life's
// number: without it, a copy that a supervisor starts again and again would catch up with its original, and be believed.
#pragma once

#include <expected>
#include <optional>
#include <string>

namespace reel::harness {

[[nodiscard]] std::expected<void, std::string> mark_forgotten(const std::string& directory,
                                                              const std::string& why);
// The sentence with which a start is refused, if that file is there.
[[nodiscard]] std::optional<std::string> refusal_as_forgotten(const std::string& directory);

}  // namespace reel::harness
