#include "harness/simulation/shape.h"

#include <algorithm>
#include <array>
#include <bit>
#include <span>
#include <tuple>

namespace reel::harness {
namespace {

// Places of Choice::harness draws. Values are part of old traces: append, never renumber; those that are left out had a
// meaning once.
enum class Place : std::uint32_t {
  nodes = 1,
  dimension,
  journal_file = 10,
  identity_sectors,
  appenders = 21,
  readers,
  log_clients,
  log_operations,
  storm,
  total,
  burst,
  think,
  bytes,
  ordered,
  outstanding,
  call_transactions,
  calls_in_flight,
  codec,
  net_base,
  net_jitter,
  disk_speed,
  buggify = 40,
  lock_clients,
  lock_operations,
  lock_keys,
  lock_window,
  sessions_max,
  session_expiry,
  bank_clients,
  bank_operations,
  bank_accounts,
  bank_outstanding,
  feed_filter,
  feed_header,
  feed_lock,
  feed_time,
  feed_credit,
  feed_lookup,
  lock_looks = 58,
  group_members,
  group_partitions,
  group_transactions,
  group_patience,
  list_clients = 64,
  list_operations,
  list_keys,
  list_outstanding,
  view_clients,
  view_operations,
  view_partitions,
  view_outstanding,
  view_durable,
  overload,
  overload_greedy,
  overload_modest,
  overload_entry,
  overload_in_flight,
  overload_disk,
  overload_queue,
  overload_delay,
  overload_retry,
  overload_burst,
  overload_call,
  knob = 85,
  rpc,
  stream_damage,
  group_retention,
  query_clients,
  query_operations,
  machine_segment,
  alone,
  group_guests,
  backup_generations,
  backup_runs,
  backup_segment,
  session_runs,
  group_admin,
  call_limits,
  streams,
  rests,
  view_machines,
  overtakes_readers,
  strikes_restores = 128,  // behind those of Simulation::Drawn
  backup_machines,
  crowds_readers,
  plain_frames,
  attempts_max,
  questions_max,
  guests_close,
  latecomers,
  bulk_clients,
  latecomers_do_everything,
};

// Of the runs: really sent through the production RPC adapters.
constexpr std::uint32_t kRpcPermille = 40;

class Draw {
 public:
  // `whose`: 0 for the run's own shape.
  explicit Draw(sim::Decisions& decisions, std::uint32_t whose = 0) : decisions_(decisions), whose_(whose) {}
  std::uint64_t range(Place place, std::uint64_t low, std::uint64_t high, std::uint64_t counter = 0) {
    return decisions_.range(key(place, counter), low, high);
  }
  // Like range, but each power of two is as likely as the next.
  std::uint64_t log_range(Place place, std::uint64_t low, std::uint64_t high, std::uint64_t counter = 0) {
    if (low == 0) return log_range(place, 1, high + 1, counter) - 1;
    std::uint32_t doublings = 0;
    while ((low << (doublings + 1)) <= high) ++doublings;
    const std::uint64_t base = low << decisions_.range(key(place, counter * 2), 0, doublings);
    return std::min(high, decisions_.range(key(place, counter * 2 + 1), base, base * 2 - 1));
  }
  bool permille(Place place, std::uint32_t permille, std::uint64_t counter = 0) {
    return decisions_.permille(key(place, counter), permille);
  }
  std::size_t pick(Place place, std::span<const std::uint32_t> weights, std::uint64_t counter = 0) {
    return decisions_.pick(key(place, counter), weights);
  }
  // Half of the dimensions are off in any one run.
  bool dimension(Place place) { return permille(Place::dimension, 500, static_cast<std::uint64_t>(place)); }

  std::map<std::string, std::uint64_t> knobs;  // for Shape

 private:
  sim::ChoiceKey key(Place place, std::uint64_t counter) const {
    return {sim::Choice::harness, static_cast<std::uint32_t>(place), whose_, counter};
  }
  sim::Decisions& decisions_;
  std::uint32_t whose_;
};

// Of the knobs, this share leaves its default in any one run.
constexpr std::uint32_t kKnobPermille = 350;

std::string name_of_knob(const auto& knob) { return std::string(knob.part).append(".").append(knob.name); }

std::uint64_t counter_of_knob(const std::string& name) {
  return io::digest64(std::as_bytes(std::span(name))) >> 2;
}

// Every knob of a struct of options, within its range; by its name, so that a new one shifts no other.
template <class Options>
void draw_knobs(Draw& draw, Options& options) {
  for_each_knob<Options>([&](const auto& knob) {
    const std::string name = name_of_knob(knob);
    const std::uint64_t number = counter_of_knob(name);
    if (!draw.permille(Place::dimension, kKnobPermille, number)) return;
    const std::uint64_t value =
        draw.log_range(Place::knob, knob_number(knob.low), knob_number(knob.high), number);
    set_knob(options.*knob.member, value);
    draw.knobs[name] = value;
  });
}

// Every struct of a node's options that has knobs, but for the journal's.
template <class Visit>
void for_each_part(node::NodeOptions& node, const Visit& visit) {
  node::GroupOptions& group = node.group;
  std::apply([&](auto&... parts) { (visit(parts), ...); },
             std::tie(node, group, group.admission, group.raft, group.compactor, group.compactor.writer,
                      node.archive, node.scrubber, node.archive_pace));
}

void draw_node_knobs(Draw& draw, node::NodeOptions& node) {
  for_each_part(node, [&draw](auto& part) { draw_knobs(draw, part); });
  segments::WriterOptions& writer = node.group.compactor.writer;
  writer.write_bytes -= writer.write_bytes % io::kSectorBytes;
  node::AdmissionOptions& admission = node.group.admission;
  admission.bytes_min = std::min(admission.bytes_min, admission.bytes_max);
}

// By name; times in nanoseconds.
std::map<std::string, std::uint64_t> settings_of(node::NodeOptions node) {
  std::map<std::string, std::uint64_t> settings{{"journal.file_bytes", node.journal.file_bytes},
                                                {"journal.identity_sectors", node.journal.identity_sectors}};
  const auto add = [&settings]<class Options>(const Options& options) {
    for_each_knob<Options>(
        [&](const auto& knob) { settings[name_of_knob(knob)] = knob_number(options.*knob.member); });
  };
  for_each_part(node, add);
  add(node.journal);
  return settings;
}

void draw_node(Draw& draw, node::NodeOptions& node) {
  node::GroupOptions& group = node.group;
  group.election_timeout = io::milliseconds(300);
  // Of each partition on each node, all of them in one process: no workload has so many keys.
  group.cache_bytes = 1u << 20;
  group.read_cache_bytes = 1u << 20;
  group.log.lock_keys_max = 1u << 14;
  group.compactor.segment_bytes = 1u << 15;  // a short run fills some
  node.archive.cache_bytes = 1u << 20;
  node.scrubber.pause = io::seconds(2);  // a short run's disk is read more than once
  group.call_bytes_max = 1u << 18;
  group.admission.bytes_min = 1u << 17;  // a queue that a short run can fill
  draw_node_knobs(draw, node);
}

// At least, of the largest ones: an entry must fit into a file's body zone.
constexpr std::uint64_t kEntriesPerFile = 8;

std::uint64_t draw_file_bytes(Draw& draw) {
  return std::uint64_t{1} << draw.range(Place::journal_file, 18, 22);
}

void draw_identity_sectors(Draw& draw, journal::Options& journal) {
  const std::uint64_t most = journal.file_bytes / io::kSectorBytes / 3;
  journal.identity_sectors = static_cast<std::uint32_t>(
      draw.dimension(Place::identity_sectors) ? draw.log_range(Place::identity_sectors, 8, most) : most);
}

void draw_journal_knobs(Draw& draw, journal::Options& journal) {
  draw_knobs(draw, journal);
  // Small files are soon full: with only one of them ready a slow disk makes the journal stand still at each.
  const std::uint64_t ready = std::max<std::uint64_t>(1, (1u << 20) / journal.file_bytes);
  journal.files_ahead = std::max(journal.files_ahead, static_cast<std::uint32_t>(ready));
}

void draw_journal(Draw& draw, node::NodeOptions& node) {
  journal::Options& journal = node.journal;
  journal.hard_state_pages = 1;  // room for more groups than any simulated cluster has
  journal.manifest_pages = 1;
  journal.file_bytes = draw.dimension(Place::journal_file) ? draw_file_bytes(draw) : 1u << 20;
  draw_identity_sectors(draw, journal);
  journal.batch_bytes_max = static_cast<std::uint32_t>(journal.file_bytes / 4);
  draw_journal_knobs(draw, journal);
  node.group.entry_bytes_max =
      std::min(node.group.entry_bytes_max, static_cast<std::uint32_t>(journal.file_bytes / kEntriesPerFile));
}

// Where rare branches use them: a crash may keep some pages of a round, and lose others.
void add_table_pages(const Rares& rare, journal::Options& journal) {
  constexpr std::uint32_t kPages = 3;
  if (rare.armed(rare_place("hard_state.page_full"))) journal.hard_state_pages = kPages;
  if (rare.armed(rare_place("manifest.page_full"))) journal.manifest_pages = kPages;
}

// How all clients of the run make their calls.
void draw_calls(Draw& draw, Shape& shape) {
  client::ClientOptions& client = shape.client;
  shape.appender.call_timeout = io::seconds(1);
  draw_knobs(draw, shape.appender);
  client.submitter.call_timeout = io::milliseconds(400);
  draw_knobs(draw, client.submitter);
  client.reader.wait = io::milliseconds(500);
  client.reader.call_timeout = io::seconds(1);
  draw_knobs(draw, client.reader);
  draw_knobs(draw, client.group_reader);
  draw_knobs(draw, client);
  client::JoinOptions member;
  member.report_delay = shape.group_patience / 8;
  draw_knobs(draw, member);
  shape.report_delay = std::min(member.report_delay, shape.group_patience / 3);
}

ClientShape draw_client(Draw& draw, std::uint64_t client, std::uint32_t scale) {
  ClientShape shape;
  shape.outstanding_max = static_cast<std::uint32_t>(draw.log_range(Place::outstanding, 1, 512, client));
  shape.call_transactions_max =
      static_cast<std::uint32_t>(draw.log_range(Place::call_transactions, 1, 128, client));
  shape.calls_in_flight_max = static_cast<std::uint32_t>(draw.range(Place::calls_in_flight, 1, 8, client));
  // A small window on a slow network must not make the run endless.
  const std::uint64_t window =
      std::min(shape.outstanding_max, shape.call_transactions_max * shape.calls_in_flight_max);
  shape.total =
      std::min<std::uint64_t>(draw.log_range(Place::total, 300, 1600, client), 200 * window) * scale;
  shape.burst = std::min(shape.outstanding_max,
                         static_cast<std::uint32_t>(draw.log_range(Place::burst, 1, 48, client)));
  const std::int64_t bursts = static_cast<std::int64_t>(shape.total / shape.burst + 1);
  // Spread over most of the storm, or as fast as it goes.
  if (draw.permille(Place::think, 750, client * 2)) {
    shape.think_mean = io::Duration{io::seconds(7).ns * static_cast<std::int64_t>(scale) / bursts};
  } else {  // a closed loop: one round trip for each burst, whatever the window
    constexpr std::uint64_t kRoundTripsMax = 800;
    const std::uint64_t least = (shape.total / scale + kRoundTripsMax - 1) / kRoundTripsMax;
    shape.burst = std::max(shape.burst, static_cast<std::uint32_t>(least));
  }
  shape.bytes_max = static_cast<std::uint32_t>(draw.log_range(Place::bytes, 16, 512, client));
  shape.ordered = draw.permille(Place::ordered, 600, client);
  return shape;
}

// A storm keeps most of the load from getting through. To work that off afterwards takes as long as the storm did, and meets no new
// fault; so the default swarm asks the healed core only for what waits, and for some bursts more. Named workloads, other settings,
// long runs and storms that were cut short keep all of their load.
void end_load_with_storm(const SimulationOptions& options, Shape& shape) {
  constexpr std::uint64_t kBursts = 4;
  const bool is_default = options.workload == Workload::mixed && options.setting == Setting::normal;
  if (!is_default || options.scale > 1 || options.cuts.storm) return;
  for (ClientShape& client : shape.appenders) client.after_storm = kBursts * client.burst;
}

// The state machine's windows, drawn small: keys that are forgotten, sessions that are dropped while they are used.
void draw_windows(Draw& draw, std::uint64_t sessions_min, log::LogOptions& log) {
  if (draw.dimension(Place::lock_window)) {
    log.lock_keys_max = static_cast<std::uint32_t>(draw.log_range(Place::lock_window, 1, 64));
  }
  if (draw.dimension(Place::sessions_max)) {
    log.sessions.sessions_max = static_cast<std::uint32_t>(draw.range(Place::sessions_max, sessions_min, 32));
  }
}

// Sessions forget their oldest outcomes, those of requests that are still repeated too.
void draw_session_runs(Draw& draw, log::SessionLimits& limits) {
  if (limits.sessions_max == log::kSessionsMax || !draw.dimension(Place::session_runs)) return;
  limits.runs_max =
      limits.sessions_max * static_cast<std::uint32_t>(draw.log_range(Place::session_runs, 1, 8));
}

void draw_locks(Draw& draw, const SimulationOptions& options, Shape& shape) {
  const bool alone = options.workload == Workload::locks || options.workload == Workload::backups;
  if (!alone && (options.workload != Workload::mixed || !draw.permille(Place::lock_clients, 300, 1))) return;
  shape.lock_clients = static_cast<std::uint32_t>(draw.range(Place::lock_clients, 2, 6));
  shape.lock_operations =
      static_cast<std::uint32_t>(draw.range(Place::lock_operations, 20, 100)) * options.scale;
  shape.lock_keys = static_cast<std::uint32_t>(draw.log_range(Place::lock_keys, 1, 64));
  shape.lock_looks = draw.permille(Place::lock_looks, 300);
  log::LogOptions& log = shape.node.group.log;
  // Windows that bite in this workload's partition. Others hold fewer sessions than are kept.
  draw_windows(draw, alone ? 2 : 8, log);
  if (alone) draw_session_runs(draw, log.sessions);
  if (alone && draw.dimension(Place::session_expiry)) {
    log.sessions.session_expiry = draw.log_range(Place::session_expiry, 100, 10000) * 1'000'000;
  }
}

// Limits are each node's own: what one leader refuses for good, the one before may have taken. `splits`: all clients of the run can
// make their calls smaller.
void draw_call_limits(Draw& draw, bool splits, Shape& shape) {
  if (!draw.dimension(Place::call_limits)) return;
  for (std::uint64_t node = 0; node < shape.nodes; ++node) {
    CallLimits& limits = shape.call_limits.emplace_back();
    limits.transaction_bytes_max =
        static_cast<std::uint32_t>(draw.range(Place::call_limits, 16, CallLimits::kBytesMost, 2 * node));
    limits.call_transactions_max =
        splits ? static_cast<std::uint32_t>(draw.range(Place::call_limits, 1, 8, 2 * node + 1))
               : shape.node.group.call_transactions_max;
  }
}

// Those who do what `reel append` and `reel submit` do.
void draw_commands(Draw& draw, const SimulationOptions& options, Shape& shape) {
  if (options.workload != Workload::locks) return;
  if (draw.dimension(Place::streams)) {
    shape.stream_clients = static_cast<std::uint32_t>(draw.range(Place::streams, 1, 3));
    shape.streams = static_cast<std::uint32_t>(draw.range(Place::streams, 10, 60, 1)) * options.scale;
  }
  if (draw.dimension(Place::bulk_clients)) {
    shape.bulk_clients = static_cast<std::uint32_t>(draw.range(Place::bulk_clients, 1, 2));
    shape.bulk_files = static_cast<std::uint32_t>(draw.range(Place::bulk_clients, 5, 30, 1)) * options.scale;
  }
  if (shape.stream_clients + shape.bulk_clients > 0) draw_call_limits(draw, false, shape);
}

// Fewer sessions than there are clients would leave none of them one that lasts for a call.
void draw_client_windows(Draw& draw, std::uint32_t clients, log::LogOptions& log) {
  draw_windows(draw, clients + 1, log);
  draw_session_runs(draw, log.sessions);
  if (draw.dimension(Place::session_expiry)) {
    log.sessions.session_expiry = draw.log_range(Place::session_expiry, 100, 10000) * 1'000'000;
  }
}

void draw_bank(Draw& draw, const SimulationOptions& options, Shape& shape) {
  const bool alone = options.workload == Workload::bank;
  if (!alone && (options.workload != Workload::mixed || !draw.permille(Place::bank_clients, 200, 1))) return;
  shape.bank_clients = static_cast<std::uint32_t>(draw.range(Place::bank_clients, 2, 5));
  shape.bank_operations =
      static_cast<std::uint32_t>(draw.range(Place::bank_operations, 30, 150)) * options.scale;
  shape.bank_accounts = static_cast<std::uint32_t>(draw.log_range(Place::bank_accounts, 2, 31));
  shape.bank_outstanding = static_cast<std::uint32_t>(draw.log_range(Place::bank_outstanding, 1, 15));
  if (alone) draw_client_windows(draw, shape.bank_clients, shape.node.group.log);
}

void draw_lists(Draw& draw, const SimulationOptions& options, Shape& shape) {
  const bool alone = options.workload == Workload::lists;
  if (!alone && (options.workload != Workload::mixed || !draw.permille(Place::list_clients, 150, 2))) return;
  shape.list_clients = static_cast<std::uint32_t>(draw.range(Place::list_clients, 2, 6));
  shape.list_operations =
      static_cast<std::uint32_t>(draw.range(Place::list_operations, 30, 150)) * options.scale;
  shape.list_keys = static_cast<std::uint32_t>(draw.log_range(Place::list_keys, 1, 16));
  shape.list_outstanding = static_cast<std::uint32_t>(draw.log_range(Place::list_outstanding, 1, 15));
  if (!alone) return;
  draw_client_windows(draw, shape.list_clients, shape.node.group.log);
  draw_call_limits(draw, true, shape);
}

void draw_attempts_max(Draw& draw, Shape& shape) {
  if (!draw.permille(Place::attempts_max, 300)) return;
  shape.apply_attempts_max = static_cast<std::uint32_t>(draw.range(Place::attempts_max, 1, 3, 1));
}

void draw_groups(Draw& draw, const SimulationOptions& options, Shape& shape) {
  const bool alone = options.workload == Workload::groups;
  if (!alone && (options.workload != Workload::mixed || !draw.permille(Place::group_members, 150, 1))) return;
  shape.group_members = static_cast<std::uint32_t>(draw.range(Place::group_members, 1, 5));
  shape.group_partitions = static_cast<std::uint32_t>(draw.range(Place::group_partitions, alone ? 1 : 0, 5));
  shape.group_transactions =
      static_cast<std::uint32_t>(draw.log_range(Place::group_transactions, 5, 80)) * options.scale;
  shape.group_patience =
      io::milliseconds(static_cast<std::int64_t>(draw.log_range(Place::group_patience, 200, 3000)));
  shape.group_retention = alone && draw.permille(Place::group_retention, 400);
  draw_attempts_max(draw, shape);
  if (alone && draw.permille(Place::latecomers, 400))
    shape.latecomers = static_cast<std::uint32_t>(draw.range(Place::latecomers, 1, 2, 1));
  shape.latecomers_do_everything = shape.latecomers > 0 && draw.dimension(Place::latecomers_do_everything);
  if (draw.permille(Place::group_admin, 300))
    shape.group_admin_operations =
        static_cast<std::uint32_t>(draw.range(Place::group_admin, 10, 40, 1)) * options.scale;
  if (options.setting != Setting::calm && shape.group_members > 1 &&
      draw.permille(Place::group_guests, 500)) {
    shape.group_guests =
        static_cast<std::uint32_t>(draw.range(Place::group_guests, 1, shape.group_members - 1, 1));
    shape.group_visits = static_cast<std::uint32_t>(draw.range(Place::group_guests, 1, 6, 2));
    shape.guests_close = draw.permille(Place::guests_close, 500);
  }
}

void draw_views(Draw& draw, const SimulationOptions& options, Shape& shape) {
  if (options.workload != Workload::views) return;
  shape.view_clients = static_cast<std::uint32_t>(draw.range(Place::view_clients, 1, 4));
  shape.view_operations =
      static_cast<std::uint32_t>(draw.range(Place::view_operations, 30, 120)) * options.scale;
  shape.view_partitions = static_cast<std::uint32_t>(draw.range(Place::view_partitions, 1, 3));
  shape.view_outstanding = static_cast<std::uint32_t>(draw.log_range(Place::view_outstanding, 1, 15));
  shape.view_durable = draw.permille(Place::view_durable, 500);
  shape.machines = draw.permille(Place::view_machines, 300);
  draw_attempts_max(draw, shape);
  if (draw.permille(Place::questions_max, 300))
    shape.client.questions_max = static_cast<std::uint32_t>(draw.range(Place::questions_max, 1, 4, 1));
}

// States that are often saved, so that whoever was away for a while needs one.
void draw_machines(Draw& draw, const SimulationOptions& options, Shape& shape) {
  if (options.workload != Workload::machines) return;
  shape.machines = true;
  shape.query_clients = static_cast<std::uint32_t>(draw.range(Place::query_clients, 1, 4));
  shape.query_operations =
      static_cast<std::uint32_t>(draw.range(Place::query_operations, 30, 150)) * options.scale;
  shape.node.group.compactor.segment_bytes = draw.log_range(Place::machine_segment, 1u << 12, 1u << 15);
  shape.node.group.compactor.growth_per_snapshot = 1;
}

// Of what lock clients write, since they burn requests and change their sessions. Soon it lies in segments.
void draw_backups(Draw& draw, const SimulationOptions& options, Shape& shape) {
  if (options.workload != Workload::backups) return;
  shape.backup_generations = static_cast<std::uint32_t>(draw.range(Place::backup_generations, 1, 2));
  shape.backup_runs = static_cast<std::uint32_t>(draw.range(Place::backup_runs, 1, 8));
  shape.strikes_restores = draw.dimension(Place::strikes_restores);
  shape.machines = draw.permille(Place::backup_machines, 300);
  shape.node.group.compactor.segment_bytes = draw.log_range(Place::backup_segment, 1u << 9, 1u << 14);
  shape.node.group.compactor.growth_per_snapshot = 1;
}

// Some get all of the log, as most programs do; others what a filter lets through, with credits that few records use up.
ReaderShape draw_reader(Draw& draw, std::uint64_t reader, const SimulationOptions& options,
                        const Shape& shape) {
  ReaderShape drawn;
  const std::uint32_t share = options.workload == Workload::feed ? 600 : 250;
  if (!draw.permille(Place::feed_filter, share, reader)) return drawn;
  if (shape.lock_clients > 0 && draw.permille(Place::feed_lock, 500, reader * 2)) {
    drawn.lock_key =
        static_cast<std::uint32_t>(draw.range(Place::feed_lock, 0, shape.lock_keys - 1, reader * 2 + 1));
  } else if (draw.permille(Place::feed_header, 800, reader * 3)) {
    drawn.header_mask = 1u << draw.range(Place::feed_header, 0, 15, reader * 3 + 1);
    drawn.header_mask |= 1u << draw.range(Place::feed_header, 0, 31, reader * 3 + 2);
    drawn.header_value = drawn.header_mask & 0xaaaaaaaau;
  }
  if (draw.permille(Place::feed_time, 300, reader * 2)) {
    drawn.from_time = io::milliseconds(static_cast<std::int64_t>(draw.range(
        Place::feed_time, 0, static_cast<std::uint64_t>(shape.storm.ns / 1'000'000), reader * 2 + 1)));
  }
  drawn.bytes_max = static_cast<std::uint32_t>(draw.log_range(Place::feed_credit, 64, 16384, reader));
  drawn.looks_up = draw.permille(Place::feed_lookup, 500, reader);
  return drawn;
}

void draw_readers(Draw& draw, const SimulationOptions& options, Shape& shape) {
  shape.overtakes_readers = draw.dimension(Place::overtakes_readers);
  std::uint64_t count = draw.range(Place::readers, 0, 2);
  if (options.workload == Workload::feed) count += 2;
  if (options.workload == Workload::append || options.workload == Workload::views) count = 0;
  if ((shape.group_retention && !shape.overtakes_readers) || shape.backup_generations > 0) count = 0;
  for (std::uint64_t reader = 0; reader < count; ++reader) {
    shape.readers.push_back(draw_reader(draw, reader, options, shape));
  }
}

// Where most clients read. A burst has fewer calls than a node takes by default.
void draw_crowds(Draw& draw, const SimulationOptions& options, Shape& shape) {
  using enum Workload;
  constexpr std::uint32_t kRoomMax = 32;
  if (std::ranges::count(std::array{feed, groups, views, machines}, options.workload) == 0) return;
  shape.crowds_readers = draw.dimension(Place::crowds_readers);
  if (!shape.crowds_readers) return;
  node::GroupOptions& group = shape.node.group;
  group.feeds_waiting_max = std::min(group.feeds_waiting_max, kRoomMax);
  group.reads_waiting_max = std::min(group.reads_waiting_max, kRoomMax);
}

// Of what greedy clients get committed beside other workloads, on all disks together: those are memory, some 400 bytes a copy.
constexpr std::uint64_t kGreedyCopiesMax = 25'000;

// Clients that ask for far more than there is, of leaders whose queues are small; and one or two that ask for little.
void draw_overload(Draw& draw, const SimulationOptions& options, Shape& shape) {
  const bool alone = options.workload == Workload::overload;
  if (!alone && (options.workload != Workload::mixed || !draw.permille(Place::overload, 60))) return;
  node::AdmissionOptions& admission = shape.node.group.admission;
  admission.bytes_max = draw.log_range(Place::overload_queue, 1u << 18, 1u << 22);
  admission.bytes_min = draw.log_range(Place::overload_queue, 1u << 13, 1u << 14, 1);
  admission.delay_target =
      io::milliseconds(static_cast<std::int64_t>(draw.log_range(Place::overload_delay, 50, 250)));
  admission.retry_max =
      io::milliseconds(static_cast<std::int64_t>(draw.log_range(Place::overload_retry, 200, 2000)));
  const std::uint64_t greedy = draw.range(Place::overload_greedy, 2, alone ? 6 : 2);
  // Long histories have found bugs (traces/gap_mended.trace): harsh runs keep them, whatever memory they take.
  const bool endless = alone || options.setting == Setting::harsh;
  for (std::uint64_t client = 0; client < greedy; ++client) {
    ClientShape load;
    load.kind = ClientKind::greedy;
    load.after_storm = 0;
    load.total = endless ? UINT64_MAX : kGreedyCopiesMax * options.scale / (greedy * shape.nodes);
    load.burst = static_cast<std::uint32_t>(draw.log_range(Place::overload_burst, 8, 32));
    load.think_mean = io::milliseconds(5);
    load.bytes_max = 512;
    load.ordered = draw.permille(Place::ordered, 500, kFirstClient + client);
    load.outstanding_max = 512;
    load.call_transactions_max = static_cast<std::uint32_t>(draw.log_range(Place::overload_call, 2, 16));
    load.calls_in_flight_max = 8;
    shape.appenders.push_back(load);
  }
  // The log gets long: readers that take one record a call would not see its end.
  for (ReaderShape& reader : shape.readers) reader.bytes_max = std::max(reader.bytes_max, 8192u);
  shape.node.group.feed_scan_bytes_max = std::max(shape.node.group.feed_scan_bytes_max, 1u << 16);
  if (!alone) return;
  const std::uint64_t modest = draw.range(Place::overload_modest, 1, 2);
  for (std::uint64_t client = 0; client < modest; ++client) {
    ClientShape little;
    little.kind = ClientKind::modest;
    little.total = UINT64_MAX;
    little.after_storm = 0;
    little.think_mean = io::milliseconds(50);
    little.call_transactions_max = 2;
    shape.appenders.push_back(little);
  }
  // A cluster that is easily overloaded: some hundred transactions a second.
  shape.node.group.admission.calls_max = 65536;
  shape.node.group.answers_waiting_max = node::GroupOptions().answers_waiting_max;
  // And by nothing but load: a journal or clients that are slow for other reasons leave too little for who asks for little.
  journal::Options& journal = shape.node.journal;
  const journal::Options usual;
  journal.batches_in_flight_max = usual.batches_in_flight_max;
  journal.eager_batches_max = usual.eager_batches_max;
  journal.syncs_in_flight_max = usual.syncs_in_flight_max;
  journal.batch_bytes_max = usual.batch_bytes_max;
  journal.batch_records_max = usual.batch_records_max;
  journal.identity_sectors = static_cast<std::uint32_t>(journal.file_bytes / io::kSectorBytes / 3);
  shape.node.group.commit_notice = node::GroupOptions().commit_notice;
  shape.appender = {};
  shape.appender.call_timeout = io::seconds(1);
  shape.node.group.entry_bytes_max =
      static_cast<std::uint32_t>(draw.log_range(Place::overload_entry, 2048, 8191));
  shape.node.group.entries_in_flight_max =
      static_cast<std::uint32_t>(draw.range(Place::overload_in_flight, 1, 2));
  sim::DiskOptions& disk = shape.world.disk = {};
  const auto factor = static_cast<std::int64_t>(draw.range(Place::overload_disk, 30, 90));
  disk.write_base = disk.write_base * factor;
  disk.sync_base = disk.sync_base * factor;
  disk.jitter_mean = disk.jitter_mean * factor;
}

// Some mixed runs have one workload alone, because it needs its partitions for itself. Harsh ones also those that are harder alone:
// only then do sessions expire, nodes differ in their limits, and history go right behind a reader group. All but the last commit too little
// for the default swarm.
Workload draw_workload(Draw& draw, const SimulationOptions& wanted) {
  using enum Workload;
  if (wanted.workload != mixed) return wanted.workload;
  constexpr std::array kWorkloads{mixed, locks, bank, lists, groups, backups, views, machines};
  const std::uint32_t harder = wanted.setting == Setting::harsh ? 4 : 0;
  const std::array weights{89 - 4 * harder, harder, harder, harder, harder, 3u, 4u, 4u};
  return kWorkloads[draw.pick(Place::alone, weights)];
}

// The third phase waits for rounds of the scrubbers, of which a slow one takes minutes.
bool scrubs_fast(const node::NodeOptions& node) {
  const std::uint64_t steps_per_second = node.scrubber.bytes_per_second / node.scrubber.piece_bytes;
  const std::uint64_t bytes_per_step =
      std::uint64_t{node.archive.reads_in_flight_max} * node.group.compactor.writer.block_bytes;
  return steps_per_second >= 8 && bytes_per_step >= 8192 && node.scrubber.pause <= io::seconds(8);
}

// Timeouts that this network and these disks can keep, or a healthy cluster has no leader for long: being too slow for
// one's timeouts is the business of net.delay and disk.latency.
void fit_timeouts(const sim::WorldOptions& world, node::GroupOptions& group) {
  const sim::NetworkOptions& network = world.network;
  const sim::DiskOptions& disk = world.disk;
  constexpr std::int64_t kTail = 6;  // means of an exponential that are hardly ever exceeded
  const io::Duration round = (network.base_max + network.jitter_mean * kTail) * 2 + disk.write_base +
                             disk.sync_base + disk.jitter_mean * kTail;
  group.election_timeout = std::max(group.election_timeout, round * 4);
  group.heartbeat_interval = std::max(std::min(group.heartbeat_interval, group.election_timeout / 4), round);
}

}  // namespace

Shape draw_shape(const SimulationOptions& wanted, sim::Decisions& decisions) {
  Draw draw(decisions);
  SimulationOptions options = wanted;
  options.workload = draw_workload(draw, wanted);
  Shape shape;
  constexpr std::array<std::uint32_t, 8> kWeights{0, 4, 4, 56, 6, 24, 2, 4};
  shape.nodes =
      options.nodes ? *options.nodes : static_cast<std::uint32_t>(draw.pick(Place::nodes, kWeights));
  draw_node(draw, shape.node);
  // Only workloads that draw one bear the end of a session by age; and where most clocks leap, the log's time does, by years.
  shape.node.group.log.sessions.session_expiry = UINT64_MAX;
  draw_journal(draw, shape.node);
  const bool appends = options.workload == Workload::mixed || options.workload == Workload::append ||
                       options.workload == Workload::feed || options.workload == Workload::groups ||
                       options.workload == Workload::machines;
  const std::uint64_t appenders = appends ? draw.range(Place::appenders, 1, 4) : 0;
  for (std::uint64_t client = 0; client < appenders; ++client) {
    shape.appenders.push_back(draw_client(draw, client, options.scale));
  }
  end_load_with_storm(options, shape);
  const bool log = options.workload == Workload::log ||
                   (options.workload == Workload::mixed && draw.permille(Place::log_clients, 300, 1));
  if (log) {
    shape.log_clients = static_cast<std::uint32_t>(draw.range(Place::log_clients, 2, 5));
    shape.log_operations =
        static_cast<std::uint32_t>(draw.range(Place::log_operations, 20, 80)) * options.scale;
  }
  draw_locks(draw, options, shape);
  draw_commands(draw, options, shape);
  draw_bank(draw, options, shape);
  draw_lists(draw, options, shape);
  draw_groups(draw, options, shape);
  draw_calls(draw, shape);
  draw_views(draw, options, shape);
  draw_machines(draw, options, shape);
  draw_backups(draw, options, shape);
  shape.storm = io::seconds(static_cast<std::int64_t>(draw.range(Place::storm, 6, 12) * options.scale));
  draw_readers(draw, options, shape);
  draw_crowds(draw, options, shape);
  shape.world.seed = options.seed;
  sim::NetworkOptions& network = shape.world.network;
  if (draw.dimension(Place::net_base)) {
    network.base_max =
        io::microseconds(static_cast<std::int64_t>(draw.log_range(Place::net_base, 100, 20000)));
  }
  if (draw.dimension(Place::net_jitter)) {
    network.jitter_mean =
        io::microseconds(static_cast<std::int64_t>(draw.log_range(Place::net_jitter, 10, 5000)));
  }
  if (draw.permille(Place::codec, 200)) network.codec_permille = 300;
  if (options.wire) network.codec_permille = *options.wire == Wire::encoded ? 1000 : 0;
  // A run through the adapters costs several times what it costs without them.
  shape.rpc = options.wire ? *options.wire == Wire::rpc : draw.permille(Place::rpc, kRpcPermille);
  if (shape.rpc) {
    network.codec_permille = 0;  // its parcels are bytes already
    shape.plain_frames = draw.dimension(Place::plain_frames);
    if (draw.dimension(Place::stream_damage)) {
      shape.stream_damage_permille = static_cast<std::uint32_t>(draw.log_range(Place::stream_damage, 1, 128));
    }
  }
  sim::DiskOptions& disk = shape.world.disk;
  if (draw.dimension(Place::disk_speed)) {
    const auto factor = static_cast<std::int64_t>(draw.log_range(Place::disk_speed, 1, 32));
    disk.read_base = disk.read_base * factor;
    disk.write_base = disk.write_base * factor;
    disk.sync_base = disk.sync_base * factor;
    disk.jitter_mean = disk.jitter_mean * factor;
  }
  draw_overload(draw, options, shape);
  fit_timeouts(shape.world, shape.node.group);
  // Rare branches (faults.md); which of them are armed is the core's to draw from this seed.
  if (options.setting != Setting::calm && draw.permille(Place::buggify, 250)) {
    shape.rare_seed = draw.range(Place::buggify, 1, std::uint64_t{1} << 62, 1);
    add_table_pages(Rares::arm(shape.rare_seed), shape.node.journal);
  }
  shape.can_rest = options.mode == Mode::bounded && scrubs_fast(shape.node);
  shape.rests = shape.can_rest && draw.permille(Place::rests, options.setting == Setting::harsh ? 400 : 100);
  shape.knobs = std::move(draw.knobs);
  return shape;
}

std::string draw_other_settings(const Shape& shape, NodeId node, std::uint32_t life,
                                sim::Decisions& decisions, node::NodeOptions& options) {
  Draw draw(decisions, life << 8 | static_cast<std::uint32_t>(node.value));
  const node::NodeOptions before = options;
  draw_node_knobs(draw, options);
  // Whoever makes an entry, it fits into everybody's files.
  const std::uint32_t entry_bytes_max = shape.node.group.entry_bytes_max;
  options.group.entry_bytes_max = std::min(options.group.entry_bytes_max, entry_bytes_max);
  journal::Options& journal = options.journal;
  if (draw.dimension(Place::journal_file)) {
    journal.file_bytes = std::max(draw_file_bytes(draw), std::bit_ceil(entry_bytes_max * kEntriesPerFile));
    draw_identity_sectors(draw, journal);
  }
  draw_journal_knobs(draw, journal);
  fit_timeouts(shape.world, options.group);
  if (shape.can_rest && !scrubs_fast(options)) {
    options.scrubber = before.scrubber;
    options.archive.reads_in_flight_max = before.archive.reads_in_flight_max;
    options.group.compactor.writer.block_bytes = before.group.compactor.writer.block_bytes;
  }
  std::string changes;
  const auto earlier = settings_of(before);
  for (const auto& [name, value] : settings_of(options)) {
    if (value != earlier.at(name))
      changes += (changes.empty() ? "" : ", ") + name + " " + std::to_string(value);
  }
  return changes;
}

bool is_knob(const sim::ChoiceKey& key) {
  if (key.kind != sim::Choice::harness) return false;
  const auto place = static_cast<Place>(key.place);
  return place == Place::dimension || (place == Place::buggify && key.counter == 0);
}

std::string knob_of(const sim::ChoiceKey& key, const Shape& shape) {
  const auto place = static_cast<Place>(key.place);
  if (key.kind != sim::Choice::harness || key.node != 0 ||
      (place != Place::dimension && place != Place::knob))
    return "";
  const std::uint64_t counter =
      place == Place::knob ? key.counter / 2 : key.counter;  // log_range() draws twice
  for (const auto& [name, value] : shape.knobs) {
    if (counter_of_knob(name) == counter) return name;
  }
  return "";
}

}  // namespace reel::harness
