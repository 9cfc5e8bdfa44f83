// One call of a command-line program, made until it has an answer.
#pragma once

#include <string>

#include "harness/real/real_client.h"
#include "node/client_message.h"

namespace reel::harness {

// Asks node after node, and the leader that they name, until one gives a result, or an error that asking again does not
// change; `first` says which of everyone() is asked first, round and round. Only for calls that may be repeated. Refuses
// (CommandError) after `patience` (0: never), beginning with `who`, which names what was asked; and when loop.stop() is called
// meanwhile. Attaches a host of its own to the client: attach yours afterwards.
[[nodiscard]] ClientReply insist(real::Loop& loop, RealClient& client, const ClientCall& call,
                                 io::Duration patience, const std::string& who, std::size_t first = 0);

// The status of a node that serves, and has this partition (0: any) if any of them has; within `patience`, or else of whoever
// answers.
[[nodiscard]] StatusResult insist_on_status(real::Loop& loop, RealClient& client, GroupId partition,
                                            io::Duration patience, const std::string& who);

}  // namespace reel::harness
