// What operators read out of a node's last sentence: a verdict on its disk. Only the words are judged here; what is done about a stop
// hangs on its code (node/stop.h). Each verdict has a coverage mark, so a stop is the notice of the fault behind it; and a stop that no
// fault on this node's disk explains is a finding, whatever it says.
#pragma once

#include <string_view>

#include "sim/disk.h"

namespace reel::harness {

// The coverage mark of a verdict, "node.stopped_by.…"; of static storage.
[[nodiscard]] const char* verdict_of_stop(std::string_view sentence);
[[nodiscard]] bool is_for_lack_of_a_state(std::string_view verdict);
// Did something happen to this disk for which this is the right verdict? For a misread there is none.
[[nodiscard]] bool explains(const sim::Disk& disk, std::string_view verdict);
// The same of damage that a node finds, and heals without a stop. No crash explains any, whatever it loses or tears.
[[nodiscard]] bool explains_damage(const sim::Disk& disk);

}  // namespace reel::harness
