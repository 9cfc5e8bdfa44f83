// What a program says on stderr while it works. If that cannot be written, the work goes on: the log of a node may lie on the very
// disk that it complains of.
#pragma once

#include <string>

namespace reel::harness {

// A line that stays.
void say(const std::string& line);

// Progress of what takes longer than a moment: one line on a terminal that the next one replaces. Without a terminal nothing is said.
void show(const std::string& line);
// Nothing takes its place.
void show_done();

// For code that simulated runs use, too: show, or show_nothing.
using ShowProgress = void (*)(const std::string& line);
inline void show_nothing(const std::string&) {}

}  // namespace reel::harness
