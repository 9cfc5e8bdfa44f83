// How large the diagram of a run is drawn.
#pragma once

#include <cstddef>

#include "harness/replay/space_time.h"

namespace reel::harness {

inline constexpr SpaceTimeSize kDiagramMin{10, 40};
inline constexpr std::size_t kDiagramColumnsMax = 1000;

// Within these bounds, it fills the terminal of standard output but for so many lines and the next prompt. Without a terminal: the default.
[[nodiscard]] SpaceTimeSize diagram_size(std::size_t lines_below);

}  // namespace reel::harness
