// Machines, parcels and faults in a few words, the same in diagrams, states and steps.
#pragma once

#include <string>

#include "harness/simulation/simulation.h"

namespace reel::harness {

// "node 2", "client 101", "the world".
[[nodiscard]] std::string name_of(NodeId machine);
// "1.250000000 s".
[[nodiscard]] std::string seconds_of(io::Instant time);
// As node/describe.h, and heartbeats too.
[[nodiscard]] std::string describe(const std::vector<PeerMessage>& messages);
// "" if it is no call, reply or batch of messages.
[[nodiscard]] std::string describe(const io::Parcel& parcel);
// "fault net.drop #3 from 1.2 s to 7.4 s, 50 permille, of 2"; sim/fault.h says what its numbers mean.
[[nodiscard]] std::string describe(const sim::FaultProgram& program, const Simulation& simulation);
// While observers hear of a fault's record: "FAULT net.drop #3", "fault net.drop #3 ends"; at a machine
// "FAULT disk.rot: manifest, sector 2".
[[nodiscard]] std::string describe_fault(const sim::EventRecord& record, const Simulation& simulation);
// "ALL FAULTS END for nodes 1 3". Requires that the core is chosen.
[[nodiscard]] std::string describe_healing(const Simulation& simulation);

}  // namespace reel::harness
