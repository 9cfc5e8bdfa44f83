// The clients of a simulated run: each is built from the shape, gets a memory that outlives its crashes, and a machine.
#include <algorithm>

#include "harness/simulation/caller_watch.h"
#include "harness/simulation/rpc_machine.h"
#include "harness/simulation/simulation.h"
#include "harness/simulation/workloads/bank_operation.h"
#include "io/wire/codec.h"

namespace reel::harness {
namespace {

template <class Options>
Pace pace_of(const Options& options) {
  Pace pace{options.call_timeout, options.backoff_min, options.backoff_max};
  if constexpr (requires { options.calls_in_flight_max; }) {
    pace.calls_in_flight_max = options.calls_in_flight_max;
    pace.call_transactions_max = options.call_transactions_max;
    pace.call_bytes_max = options.call_bytes_max;
  }
  return pace;
}

Conduct conduct_of(const SubmittingPlan& plan, const SubmittingMemory& memory) {
  return {.writes = pace_of(plan.submitter),
          .feeds = pace_of(plan.reader),
          .submits = &memory.operations,
          .retry_max = plan.submitter.retry_max};
}

// Of a transaction's data, by every node.
std::uint32_t bytes_taken(const Shape& shape) {
  std::uint32_t bytes = kTransactionBytesMax;
  for (const CallLimits& limits : shape.call_limits) bytes = std::min(bytes, limits.transaction_bytes_max);
  return bytes;
}

// Rare branches bend the rules on purpose.
void excuse(Conduct& conduct, const Rares& rare) {
  if (rare.armed(rare_place("client.drops_what_came"))) conduct.feeds.reset();
  if (rare.armed(rare_place("client.asks_another")) || rare.armed(rare_place("client.times_out_early")) ||
      rare.armed(rare_place("client.retries_at_once")))
    conduct.writes.reset();
}

}  // namespace

void Simulation::add_clients() {
  add_appenders();
  add_readers();
  add_log_clients();
  add_lock_clients();
  add_stream_clients();
  add_bulk_clients();
  add_bank_clients();
  add_list_clients();
  add_group_clients();
  add_group_admin();
  add_view_clients();
  add_query_clients();
  add_backup_client();
}

void Simulation::await(std::string_view name, NodeId client, const std::uint32_t* ended, std::uint32_t all) {
  if (takes_part(client))
    askers_.push_back({name, client, [ended, all] { return Asker::Progress{*ended, all}; }});
}

void Simulation::add_appenders() {
  for (std::size_t i = 0; i < shape_.appenders.size(); ++i) {
    const ClientShape& client = shape_.appenders[i];
    const NodeId id(kFirstClient + i);
    AppendPlan plan;
    plan.call_codec = &wire::kClientCallCodec;
    plan.appender = shape_.appender;
    plan.appender.rare = rare_.of({id.value});
    plan.appender.nodes = nodes_from_anywhere(id);
    plan.appender.ordered = client.ordered;
    plan.appender.outstanding_max = client.outstanding_max;
    plan.appender.call_transactions_max = client.call_transactions_max;
    plan.appender.calls_in_flight_max = client.calls_in_flight_max;
    plan.appender.seed = world().decisions().bits(key(Drawn::client_seed, id));
    plan.burst = client.burst;
    plan.think_mean = client.think_mean;
    plan.bytes_max = client.bytes_max;
    plan.content_seed = options_.seed;
    append_memories_.push_back(std::make_unique<AppendMemory>());
    AppendMemory& memory = *append_memories_.back();
    if (takes_part(id)) {
      memory.total = client.kind == ClientKind::counted ? capped(client.total) : client.total;
      const auto progress = [&memory] { return Asker::Progress{memory.answered.value, memory.total}; };
      askers_.push_back({"an appender", id, progress});  // its total may fall when the storm ends
    }
    memory.session = {world().decisions().bits(key(Drawn::session, id, 0)),
                      world().decisions().bits(key(Drawn::session, id, 1))};
    overload_memories_.push_back(client.kind == ClientKind::counted ? nullptr
                                                                    : std::make_unique<OverloadMemory>());
    const Conduct conduct{.writes = pace_of(plan.appender)};
    if (OverloadMemory* load = overload_memories_.back().get()) {
      load->greedy = client.kind == ClientKind::greedy;
      add_client(id, conduct, [this, id, plan, &memory, load](io::Ports& ports) {
        return make_overload_client(ports, id, plan, quiet_, memory, *load, oracles(), world().decisions());
      });
      continue;
    }
    add_client(id, conduct, [this, id, plan, &memory](io::Ports& ports) -> std::unique_ptr<io::Host> {
      return std::make_unique<AppendProgram>(ports, id, plan, memory, oracles(), world().decisions());
    });
  }
}

void Simulation::add_readers() {
  for (std::size_t i = 0; i < shape_.readers.size(); ++i) {
    const ReaderShape& reader = shape_.readers[i];
    const NodeId id(kFirstClient + shape_.appenders.size() + i);
    FeedPlan plan;
    plan.call_codec = &wire::kClientCallCodec;
    plan.reader = shape_.client.reader;
    plan.reader.rare = rare_.of({id.value});
    plan.reader.nodes = nodes_from_anywhere(id);
    plan.reader.bytes_max = reader.bytes_max;
    plan.reader.filter.header_mask = reader.header_mask;
    plan.reader.filter.header_value = reader.header_value;
    if (reader.lock_key) {
      plan.reader.group = kLockGroup;
      plan.reader.filter.lock = lock_client_key(*reader.lock_key);
    }
    if (reader.from_time) {
      plan.reader.from_time =
          static_cast<std::uint64_t>(shape_.world.wall_epoch_ns + kQuietStart.ns + reader.from_time->ns);
    }
    plan.looks_up = reader.looks_up;
    plan.rereads = shape_.overtakes_readers;
    plan.reader.seed = world().decisions().bits(key(Drawn::client_seed, id));
    reader_memories_.push_back(
        std::make_unique<ReaderMemory>(ReaderMemory{plan.reader.group, takes_part(id)}));
    ReaderMemory& memory = *reader_memories_.back();
    add_client(id, Conduct{.feeds = pace_of(plan.reader)},
               [this, id, plan, &memory](io::Ports& ports) -> std::unique_ptr<io::Host> {
                 return std::make_unique<FeedProgram>(ports, id, plan, memory, oracles());
               });
  }
}

// They have a partition of their own: a history must hold every append of the log that it speaks of.
void Simulation::add_log_clients() {
  for (std::uint32_t i = 0; i < shape_.log_clients; ++i) {
    LogClientPlan plan;
    plan.call_codec = &wire::kClientCallCodec;
    plan.nodes = voters_;
    plan.self = NodeId(kFirstClient + shape_.appenders.size() + shape_.readers.size() + i);
    plan.operations = static_cast<std::uint32_t>(capped(shape_.log_operations));
    plan.think_mean = shape_.storm / (2 * static_cast<std::int64_t>(shape_.log_operations));
    plan.seed = options_.seed;
    plan.clock = [this] { return static_cast<std::uint64_t>(world().time().ns); };
    log_memories_.push_back(std::make_unique<LogClientMemory>());
    LogClientMemory& memory = *log_memories_.back();
    await("a log client", plan.self, &memory.operations.ended, plan.operations);
    add_client(plan.self, std::nullopt, [this, plan, &memory](io::Ports& ports) {
      return make_log_client(ports, plan, memory, oracles(), world().decisions());
    });
  }
}

// In a partition of their own too: every refusal is judged against all changes of all keys.
void Simulation::add_lock_clients() {
  for (std::uint32_t i = 0; i < shape_.lock_clients; ++i) {
    LockClientPlan plan;
    plan.call_codec = &wire::kClientCallCodec;
    plan.nodes = voters_;
    plan.self =
        NodeId(kFirstClient + shape_.appenders.size() + shape_.readers.size() + shape_.log_clients + i);
    plan.operations = static_cast<std::uint32_t>(capped(shape_.lock_operations));
    plan.keys = shape_.lock_keys;
    plan.is_copied = shape_.backup_generations > 0;
    if (plan.is_copied) plan.group = GroupId(partitions_ - i % kCopiedPartitions);
    plan.looks = shape_.lock_looks;
    plan.repeats = options_.setting != Setting::calm;
    plan.think_mean = shape_.storm / (3 * static_cast<std::int64_t>(shape_.lock_operations));
    plan.seed = options_.seed;
    lock_memories_.push_back(std::make_unique<LockClientMemory>());
    LockClientMemory& memory = *lock_memories_.back();
    await("a lock client", plan.self, &memory.operations.ended, plan.operations);
    add_client(plan.self, std::nullopt, [this, plan, &memory](io::Ports& ports) {
      return make_lock_client(ports, plan, memory, oracles(), world().decisions());
    });
  }
}

void Simulation::add_stream_clients() {
  for (std::uint32_t i = 0; i < shape_.stream_clients; ++i) {
    StreamPlan plan;
    plan.self = NodeId(kFirstClient + clients_.size());
    plan.appender = shape_.appender;
    plan.appender.nodes = nodes_from_anywhere(plan.self);
    plan.appender.group = kLockGroup;
    plan.appender.rare = rare_.of({plan.self.value});
    plan.streams = static_cast<std::uint32_t>(capped(shape_.streams));
    plan.think_mean = shape_.storm / (4 * std::int64_t{shape_.streams});
    plan.bytes_max = shape_.call_limits.empty() ? 0 : CallLimits::kBytesMost;
    plan.bytes_taken = bytes_taken(shape_);
    StreamMemory& memory = *stream_memories_.emplace_back(std::make_unique<StreamMemory>());
    await("a stream client", plan.self, &memory.operations.ended, plan.streams);
    add_client(plan.self, Conduct{.writes = pace_of(plan.appender)}, [this, plan, &memory](io::Ports& ports) {
      return make_stream_client(ports, plan, memory, oracles(), world().decisions());
    });
  }
}

void Simulation::add_bulk_clients() {
  for (std::uint32_t i = 0; i < shape_.bulk_clients; ++i) {
    BulkPlan plan;
    plan.self = NodeId(kFirstClient + clients_.size());
    plan.nodes = nodes_from_anywhere(plan.self);
    plan.rare = rare_.of({plan.self.value});
    plan.files = static_cast<std::uint32_t>(capped(shape_.bulk_files));
    plan.keys = shape_.lock_keys;
    plan.think_mean = shape_.storm / (4 * std::int64_t{shape_.bulk_files});
    plan.impatient = options_.setting != Setting::calm;
    plan.bytes_max = CallLimits::kBytesMost;
    plan.bytes_taken = bytes_taken(shape_);
    plan.woke_at = [this, self = plan.self] { return world().woke_at(self); };
    BulkMemory& memory = *bulk_memories_.emplace_back(std::make_unique<BulkMemory>());
    await("a bulk client", plan.self, &memory.operations.ended, plan.files);
    // No pace: each line has its own.
    add_client(plan.self, Conduct{}, [this, plan, &memory](io::Ports& ports) {
      return make_bulk_client(ports, plan, memory, oracles(), world().decisions());
    });
  }
}

SubmittingPlan Simulation::submitting_plan(GroupId group, std::uint32_t operations,
                                           std::uint32_t outstanding) {
  SubmittingPlan plan;
  plan.self = NodeId(kFirstClient + clients_.size());
  plan.nodes = nodes_from_anywhere(plan.self);
  plan.group = group;
  plan.canary = &canaries_[plan.self];
  plan.habits = draw_habits(plan.self);
  plan.operations = static_cast<std::uint32_t>(capped(operations));
  plan.outstanding = outstanding;
  plan.impatient = options_.setting != Setting::calm;
  plan.bytes_taken = bytes_taken(shape_);
  plan.think_mean = shape_.storm / (3 * std::int64_t{operations});
  plan.seed = world().decisions().bits(key(Drawn::client_seed, plan.self));
  plan.clock = [this] { return static_cast<std::uint64_t>(world().time().ns); };
  plan.woke_at = [this, self = plan.self] { return woke_at(self); };
  plan.reader = shape_.client.reader;
  plan.submitter = shape_.client.submitter;
  plan.reader.rare = plan.submitter.rare = rare_.of({plan.self.value});
  return plan;
}

void Simulation::add_bank_clients() {
  for (std::uint32_t i = 0; i < shape_.bank_clients; ++i) {
    const SubmittingPlan plan = submitting_plan(kBankGroup, shape_.bank_operations, shape_.bank_outstanding);
    SubmittingMemory& memory = *bank_memories_.emplace_back(std::make_unique<SubmittingMemory>());
    await("a teller", plan.self, &memory.operations.ended, plan.operations);
    add_client(plan.self, conduct_of(plan, memory), [this, plan, &memory](io::Ports& ports) {
      return make_bank_client(ports, plan, shape_.bank_accounts, memory, oracles(), world().decisions());
    });
  }
}

void Simulation::add_list_clients() {
  for (std::uint32_t i = 0; i < shape_.list_clients; ++i) {
    const SubmittingPlan plan = submitting_plan(kListGroup, shape_.list_operations, shape_.list_outstanding);
    ListMemory& memory = *list_memories_.emplace_back(std::make_unique<ListMemory>());
    await("a list client", plan.self, &memory.operations.ended, plan.operations);
    add_client(plan.self, conduct_of(plan, memory), [this, plan, &memory](io::Ports& ports) {
      return make_list_client(ports, plan, shape_.list_keys, memory, oracles(), world().decisions());
    });
  }
}

void Simulation::add_group_clients() {
  if (shape_.group_members == 0) return;
  for (std::uint32_t i = 0; i < shape_.group_members + shape_.latecomers; ++i) {
    MemberPlan plan;
    plan.call_codec = &wire::kClientCallCodec;
    plan.self = NodeId(kFirstClient + clients_.size());
    plan.nodes = nodes_from_anywhere(plan.self);
    plan.habits = draw_habits(plan.self);
    plan.woke_at = [this, self = plan.self] { return woke_at(self); };
    plan.patience = shape_.group_patience;
    plan.report_delay = shape_.report_delay;
    plan.attempts_max = shape_.apply_attempts_max;
    plan.client = shape_.client;
    plan.client.rare = rare_.of({plan.self.value});
    if (options_.setting == Setting::calm) plan.moves_max = 0;
    if (i >= shape_.group_members) {
      plan.readers = 1;
      plan.absence_mean = shape_.storm / 4;
      if (shape_.latecomers_do_everything) {
        reader_memories_.push_back(
            std::make_unique<ReaderMemory>(ReaderMemory{GroupId(1), takes_part(plan.self)}));
        plan.view = reader_memories_.back().get();
        if (takes_part(plan.self)) working_readers_.insert(0);
      }
    } else if (i >= shape_.group_members - shape_.group_guests) {
      plan.visits = shape_.group_visits;
      plan.closes = shape_.guests_close;
      plan.absence_mean = shape_.storm / (2 * std::int64_t{plan.visits});
    }
    if (plan.visits == 0 && takes_part(plan.self)) working_readers_.insert(plan.readers);
    members_.push_back(plan.self);
    member_memories_.push_back(std::make_unique<MemberMemory>());
    MemberMemory& memory = *member_memories_.back();
    // Its feeds have no pace: they come and go with its shares.
    Pace reports = pace_of(plan.client.group_reader);
    reports.call_timeout = std::min(reports.call_timeout, plan.patience / 3);
    // A feed does not show whose it is, of several that read one partition.
    std::optional<Conduct> conduct;
    if (plan.view == nullptr) conduct = Conduct{.reports = reports, .patience = plan.patience};
    add_client(plan.self, conduct, [this, plan, &memory](io::Ports& ports) {
      return make_group_member(ports, plan, memory, oracles(), world().decisions());
    });
  }
  OperatorPlan plan;
  plan.call_codec = &wire::kClientCallCodec;
  plan.self = NodeId(kFirstClient + clients_.size());
  plan.nodes = nodes_from_anywhere(plan.self);
  plan.partitions_from = partitions_;
  plan.partitions_total = total_;
  plan.transactions = static_cast<std::uint32_t>(capped(shape_.group_transactions));
  plan.limits_history = shape_.group_retention;
  plan.think_mean = shape_.storm / (2 * static_cast<std::int64_t>(shape_.group_partitions + 1));
  plan.seed = world().decisions().bits(key(Drawn::client_seed, plan.self));
  operator_memory_ = std::make_unique<OperatorMemory>();
  operator_takes_part_ = takes_part(plan.self);
  add_client(
      plan.self, std::nullopt,
      [this, plan](io::Ports& ports) {
        return make_operator(ports, plan, *operator_memory_, oracles(), world().decisions());
      },
      io::Rights::admin);
}

void Simulation::add_group_admin() {
  if (shape_.group_admin_operations == 0) return;
  GroupAdminPlan plan;
  plan.self = NodeId(kFirstClient + clients_.size());
  plan.nodes = voters_;
  plan.operations = static_cast<std::uint32_t>(capped(shape_.group_admin_operations));
  plan.partitions = total_;
  plan.reader_groups = shape_.latecomers > 0 ? 2 : 1;
  plan.think_mean = shape_.storm / (2 * std::int64_t{shape_.group_admin_operations});
  await("the reader group's operator", plan.self, &group_admin_memory_.answered, plan.operations);
  add_client(
      plan.self, std::nullopt,
      [this, plan](io::Ports& ports) {
        return make_group_admin(ports, plan, group_admin_memory_, oracles(), world().decisions());
      },
      io::Rights::admin);
}

void Simulation::add_view_clients() {
  for (std::uint32_t i = 0; i < shape_.view_clients; ++i) {
    ViewPlan plan;
    plan.call_codec = &wire::kClientCallCodec;
    plan.self = NodeId(kFirstClient + clients_.size());
    plan.nodes = nodes_from_anywhere(plan.self);
    plan.habits = draw_habits(plan.self);
    plan.partitions = shape_.view_partitions;
    plan.queries = shape_.machines;
    plan.canary = &canaries_[plan.self];
    plan.operations = static_cast<std::uint32_t>(capped(shape_.view_operations));
    plan.outstanding = shape_.view_outstanding;
    plan.durable = shape_.view_durable;
    plan.attempts_max = shape_.apply_attempts_max;
    plan.client = shape_.client;
    plan.client.rare = rare_.of({plan.self.value});
    plan.is_gentle = is_gentle();
    plan.troubled = options_.setting != Setting::calm;
    plan.woke_at = [this, self = plan.self] { return woke_at(self); };
    plan.think_mean = shape_.storm / (3 * static_cast<std::int64_t>(shape_.view_operations));
    view_memories_.push_back(std::make_unique<ViewMemory>());
    ViewMemory& memory = *view_memories_.back();
    await("a view client", plan.self, &memory.operations.ended, plan.operations);
    // No pace: it mounts partitions anew, and shows its library answers that no node gave.
    add_client(plan.self, Conduct{}, [this, plan, &memory](io::Ports& ports) {
      return make_view_client(ports, plan, memory, view_truth_, oracles(), world().decisions());
    });
  }
}

void Simulation::add_query_clients() {
  for (std::uint32_t i = 0; i < shape_.query_clients; ++i) {
    QueryPlan plan;
    plan.call_codec = &wire::kClientCallCodec;
    plan.self = NodeId(kFirstClient + clients_.size());
    plan.nodes = voters_;
    plan.operations = static_cast<std::uint32_t>(capped(shape_.query_operations));
    plan.think_mean = shape_.storm / (2 * static_cast<std::int64_t>(shape_.query_operations));
    plan.seed = options_.seed;
    query_memories_.push_back(std::make_unique<QueryMemory>());
    QueryMemory& memory = *query_memories_.back();
    await("a query client", plan.self, &memory.operations.ended, plan.operations);
    add_client(plan.self, std::nullopt, [this, plan, &memory](io::Ports& ports) {
      return make_query_client(ports, plan, memory, oracles(), world().decisions());
    });
  }
}

void Simulation::add_backup_client() {
  if (shape_.backup_generations == 0) return;
  BackupPlan plan;
  plan.self = NodeId(kFirstClient + clients_.size());
  plan.nodes = nodes_from_anywhere(plan.self);
  plan.generations = shape_.backup_generations;
  plan.runs = shape_.backup_runs;
  plan.machines = shape_.machines;
  const std::uint32_t steps = backup_steps(plan.generations, plan.runs);
  plan.think_mean = shape_.storm / (2 * std::int64_t{steps});
  plan.is_allowed = [this](sim::FaultKind kind) {
    return options_.setting != Setting::calm && !faults_->healed() &&
           (!options_.faults || std::ranges::count(*options_.faults, kind) > 0);
  };
  backup_memory_ = std::make_unique<BackupMemory>();
  await("the backup client", plan.self, &backup_memory_->steps, steps);
  token_holders_.push_back(plan.self);
  add_client(
      plan.self, std::nullopt,
      [this, plan](io::Ports& ports) {
        return make_backup_client(ports, plan, *backup_memory_, oracles(), world().decisions());
      },
      io::Rights::admin);
}

CallbackHabits* Simulation::draw_habits(NodeId client) {
  const auto is_allowed = [this] { return options_.setting != Setting::calm && !faults_->healed(); };
  return &habits_.try_emplace(client, world().decisions(), client, is_allowed).first->second;
}

io::Instant Simulation::woke_at(NodeId client) {
  return std::max(world().woke_at(client), habits_.at(client).busy_until());
}

std::vector<NodeId> Simulation::nodes_from_anywhere(NodeId client) {
  std::vector<NodeId> nodes = voters_;
  const std::uint64_t first = world().decisions().below(key(Drawn::client_nodes, client), nodes.size());
  std::rotate(nodes.begin(), nodes.begin() + static_cast<std::ptrdiff_t>(first), nodes.end());
  return nodes;
}

void Simulation::add_client(NodeId id, std::optional<Conduct> conduct, sim::HostFactory factory,
                            io::Rights more) {
  if (conduct) {
    conduct->nodes = voters_.size();
    excuse(*conduct, rare_);
    token_holders_.push_back(id);
  }
  sim::MachineOptions machine;
  machine.id = id;
  machine.role = sim::MachineRole::client;
  machine.rights = machine.rights | more;
  machine.factory = [this, id, conduct, program = std::move(factory)](io::Ports& ports) {
    return traffic_.tap(world(), id, ports, program, conduct);
  };
  if (habits_.contains(id)) {
    machine.factory = [this, id, inner = std::move(machine.factory)](io::Ports& ports) {
      return habits_.at(id).run(ports, inner);
    };
  }
  if (shape_.rpc) {
    machine.factory = [this, id, rights = machine.rights,
                       inner = std::move(machine.factory)](io::Ports& ports) -> std::unique_ptr<io::Host> {
      RpcMachineOptions options = rpc_machine(id);
      options.rights = rights;
      auto around = std::make_unique<RpcMachine>(ports, options);
      around->run(inner(around->ports()));
      return around;
    };
  }
  world().add(machine);
  clients_.push_back(id);
}

}  // namespace reel::harness
