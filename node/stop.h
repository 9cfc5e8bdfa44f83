// Why a node stops for good: a code for whoever acts on it, beside the sentence that people get. Sentences may be reworded; what is
// done about a stop hangs on its code.
#pragma once

#include <cstdint>
#include <string>

namespace reel::node {

enum class StopCode : std::uint8_t {
  other,         // the device, the version, another node's files: the sentence says what somebody has to do
  no_directory,  // there is no data directory: it was never made, or all of it was lost
  damaged,       // no node can go on with the directory. Made anew, it gets from the others what it held
  // It lacks promises that others count on. The directory may be a copy, and its original alive elsewhere: whoever knows that it
  // is not may make it anew, and its host does not start the node again before.
  forgotten,
};

struct Stop {
  StopCode code{};
  std::string why;  // one sentence: what is wrong, and what to do
};

}  // namespace reel::node
