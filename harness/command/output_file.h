// Files that a command is told to write: it finds out before its work that it may.
#pragma once

#include <cstdint>
#include <string>

namespace reel::harness {

enum class OutputKind : std::uint8_t { trace, junit };

// Refuses (CommandError) a path that cannot be written, and a file that holds something of another kind: `--junit *.campaign` must
// not take the work of a night. Changes nothing. An empty path is no file.
void demand_room_for(OutputKind kind, const std::string& path);
// However they are spelled, and whether it exists or not.
[[nodiscard]] bool is_one_file(const std::string& path, const std::string& other);

}  // namespace reel::harness
