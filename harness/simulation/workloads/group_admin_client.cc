#include "harness/simulation/workloads/group_admin_client.h"

#include "harness/simulation/workloads/client_choices.h"
#include "harness/simulation/workloads/insistent_caller.h"
#include "io/wire/codec.h"

namespace reel::harness {
namespace {

enum : std::uint32_t { kGroupAdminDraw = 55 };

class GroupAdmin {
 public:
  GroupAdmin(const GroupAdminPlan& plan, GroupAdminMemory& memory, Oracles& oracles,
             sim::Decisions& decisions)
      : plan_(plan),
        memory_(memory),
        oracles_(oracles),
        choices_(decisions, kGroupAdminDraw, plan.self, memory.draws) {}

  void run(sim::FiberHost& host) {
    for (; memory_.answered < plan_.operations; ++memory_.answered) {
      host.sleep(choices_.pause(plan_.think_mean));
      const std::size_t readers = plan_.reader_groups > 1 ? choices_.below(plan_.reader_groups) : 0;
      if (choices_.one_in(8)) {
        remove(host, readers);
      } else {
        describe(host, readers);
      }
    }
  }

 private:
  static constexpr io::Duration kTimeout = io::milliseconds(400);

  // Each command is a process of its own, and may meet a leader that is none any more.
  std::expected<ReaderGroupsResult, CallError> ask(sim::FiberHost& host, const ClientCall& call) {
    InsistentCaller caller(plan_.nodes, plan_.self + memory_.answered, wire::kClientCallCodec,
                           choices_.bits());
    return caller.insist<ReaderGroupsResult>(host, call, kTimeout);
  }

  void remove(sim::FiberHost& host, std::size_t readers) {
    const auto before = oracles_.reader_group(readers).told(kClusterGroup);
    const auto removed = ask(host, RemoveReaderGroupCall{kReaderGroups[readers]});
    if (!removed)
      return oracles_.complain("client-refused", "removing the reader group: " + removed.error().text);
    oracles_.mark("operator.group_removed");
    oracles_.group_gone(readers, kClusterGroup, before);
  }

  void describe(sim::FiberHost& host, std::size_t readers) {
    std::vector<model::ReaderGroupOracle::Position> before;
    for (GroupId group(1); group.value <= plan_.partitions; ++group)
      before.push_back(oracles_.reader_group(readers).told(group));
    const auto described = ask(host, ReaderGroupsCall{kReaderGroups[readers]});
    if (!described && described.error().code == ErrorCode::no_such_reader_group)
      return oracles_.group_gone(readers, kClusterGroup, before.front());
    if (!described)
      return oracles_.complain("client-refused", "describing the reader group: " + described.error().text);
    for (const ReaderPosition& position : described->groups.at(0).positions)
      oracles_.group_described(readers, before.at(position.group.value - 1), position);
  }

  GroupAdminPlan plan_;
  GroupAdminMemory& memory_;
  Oracles& oracles_;
  ClientChoices choices_;
};

}  // namespace

std::unique_ptr<io::Host> make_group_admin(io::Ports& ports, const GroupAdminPlan& plan,
                                           GroupAdminMemory& memory, Oracles& oracles,
                                           sim::Decisions& decisions) {
  return std::make_unique<sim::FiberHost>(ports, [plan, &memory, &oracles, &decisions](sim::FiberHost& host) {
    GroupAdmin(plan, memory, oracles, decisions).run(host);
  });
}

}  // namespace reel::harness
