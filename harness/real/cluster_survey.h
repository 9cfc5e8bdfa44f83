// What all nodes of a cluster say of themselves, asked once.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "harness/real/real_client.h"
#include "node/client_message.h"

namespace reel::harness {

// Longer than a connection takes to be refused or given up.
inline constexpr io::Duration kSurveyPatience = io::seconds(3);

// Asks every node that can be called, and waits kSurveyPatience at most; nodes that did not answer are missing. Attaches
// a host of its own to the client.
[[nodiscard]] std::map<NodeId, StatusResult> survey(real::Loop& loop, RealClient& client);

// 0: nobody says so, or only one that lost a later election.
[[nodiscard]] NodeId leader_of(const std::map<NodeId, StatusResult>& statuses, GroupId partition);

// The entry that no node can bring, so that nobody can lead the partition; 0: there is none, as far as anybody knows.
[[nodiscard]] Index lost_in(const std::map<NodeId, StatusResult>& statuses, GroupId partition);
// How many entries a group is behind the furthest that anybody reported.
[[nodiscard]] std::uint64_t lag_of(const std::map<NodeId, StatusResult>& results, const GroupStatus& group);

// RealClient::members(), by number; those of unknown number first.
[[nodiscard]] std::vector<ClusterMember> members_by_node(const RealClient& client);
// Why a member did not answer a survey, in a few words.
[[nodiscard]] std::string why_silent(const RealClient& client, const ClusterMember& member);

}  // namespace reel::harness
