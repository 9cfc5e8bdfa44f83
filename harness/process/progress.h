// Progress of what takes longer than a moment: one line on a terminal that the next one replaces. Without a terminal nothing is
// said.
#pragma once

#include <string>

namespace reel::harness {

void show(const std::string& line);
// Nothing takes its place.
void show_done();

}  // namespace reel::harness
