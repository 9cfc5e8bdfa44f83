#include "harness/command/screen.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>

namespace reel::harness {

SpaceTimeSize diagram_size(std::size_t lines_below) {
  winsize terminal{};
  if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &terminal) != 0 || terminal.ws_row == 0 || terminal.ws_col == 0)
    return {};
  const std::size_t taken = lines_below + 1;
  return {std::max<std::size_t>(terminal.ws_row, kDiagramMin.lines_max + taken) - taken,
          std::clamp<std::size_t>(terminal.ws_col, kDiagramMin.columns_max, kDiagramColumnsMax)};
}

}  // namespace reel::harness
