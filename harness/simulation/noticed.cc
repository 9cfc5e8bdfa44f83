#include "harness/simulation/noticed.h"

namespace reel::harness {
namespace {

using sim::FaultKind;

constexpr bool kNamesItsCause = true;

// Calm rates, firings and marks by kind alone: harness/simulation/noticed_test.cc.
constexpr NoticeRule kRules[] = {
    {FaultKind::net_delay, "raft.late_reply"},
    {FaultKind::net_delay, "raft.append_of_a_past_term"},
    {FaultKind::net_delay, "raft.leader_lost"},
    {FaultKind::net_delay, "raft.quorum_lost"},
    {FaultKind::net_delay, "raft.vote_refused_in_contact"},

    {FaultKind::net_drop, "raft.append_behind_a_gap"},
    {FaultKind::net_drop, "group.out_of_order"},
    {FaultKind::net_drop, "client.timed_out"},

    {FaultKind::net_duplicate, "raft.append_held_already"},
    {FaultKind::net_duplicate, "raft.vote_asked_twice", kNamesItsCause},
    {FaultKind::net_duplicate, "group.duplicate_in_flight"},
    {FaultKind::net_duplicate, "group.duplicate_committed"},

    {FaultKind::net_reorder, "raft.append_behind_a_gap"},
    {FaultKind::net_reorder, "raft.late_reply"},
    {FaultKind::net_reorder, "group.out_of_order"},

    {FaultKind::net_clog, "raft.leader_lost"},
    {FaultKind::net_clog, "raft.vote_refused_in_contact"},
    {FaultKind::net_clog, "group.duplicate_in_flight"},

    {FaultKind::net_partition, "raft.leader_lost"},
    {FaultKind::net_partition, "raft.quorum_lost"},
    {FaultKind::net_partition, "client.leader_changed"},

    {FaultKind::net_partition_oneway, "raft.leader_lost"},
    {FaultKind::net_partition_oneway, "raft.vote_refused_in_contact"},
    {FaultKind::net_partition_oneway, "raft.quorum_lost"},

    {FaultKind::net_partition_partial, "raft.vote_refused_in_contact"},
    {FaultKind::net_partition_partial, "raft.leader_lost"},
    {FaultKind::net_partition_partial, "raft.quorum_lost"},

    {FaultKind::net_isolate, "raft.leader_lost"},
    {FaultKind::net_isolate, "raft.quorum_lost"},
    {FaultKind::net_isolate, "raft.campaign_without_result"},

    {FaultKind::net_reset, "node.connection_lost"},
    {FaultKind::net_reset, "raft.append_behind_a_gap"},

    {FaultKind::disk_latency, "raft.window_probed"},

    {FaultKind::disk_stall, "raft.disk_stalled"},
    {FaultKind::disk_stall, "raft.window_probed"},

    {FaultKind::disk_crash_loss, "journal.cut"},
    {FaultKind::disk_crash_loss, "journal.undecided_body"},

    {FaultKind::disk_crash_torn, "journal.cut"},
    {FaultKind::disk_crash_torn, "journal.undecided_body"},
    {FaultKind::disk_crash_torn, "journal.damaged_identity", kNamesItsCause},

    {FaultKind::disk_crash_durable, "journal.cut"},
    {FaultKind::disk_crash_durable, "journal.undecided_body"},

    {FaultKind::node_crash, "journal.found"},
    {FaultKind::node_crash, "raft.peer_came_back"},

    {FaultKind::node_crash_loop, "journal.life_without_opening"},

    {FaultKind::node_restart_all, "group.nobody_leads_after_boot"},

    {FaultKind::node_pause, "group.timer_late"},

    {FaultKind::client_crash, "group.duplicate_committed"},
    {FaultKind::client_crash, "group.duplicate_in_flight"},
    {FaultKind::client_crash, "node.call_cancelled"},
    {FaultKind::client_crash, "client.met_its_former_life", kNamesItsCause},

    {FaultKind::node_slow, "group.timer_late"},
    {FaultKind::node_slow, "raft.late_reply"},
    {FaultKind::node_slow, "raft.leader_lost"},

    {FaultKind::disk_dirent_loss, "journal.half_made_file"},
    {FaultKind::disk_dirent_loss, "journal.no_file_ready"},

    {FaultKind::disk_rot, "node.stopped_by.damage", kNamesItsCause},
    {FaultKind::disk_rot, "group.body_damaged", kNamesItsCause},
    {FaultKind::disk_rot_quorum, "node.stopped_by.damage", kNamesItsCause},
    {FaultKind::disk_rot_quorum, "group.body_damaged", kNamesItsCause},
    {FaultKind::disk_lost_write, "group.body_damaged", kNamesItsCause},
    {FaultKind::disk_stale_read, "group.body_not_what_it_should_be", kNamesItsCause},
    {FaultKind::disk_misdirect_write, "group.body_damaged", kNamesItsCause},
    {FaultKind::disk_misdirect_read, "group.body_not_what_it_should_be", kNamesItsCause},
    {FaultKind::disk_latent, "group.read_failed", kNamesItsCause},
    {FaultKind::disk_latent, "journal.unreadable", kNamesItsCause},
    {FaultKind::disk_eio, "group.read_failed", kNamesItsCause},
    {FaultKind::disk_lost_write, "node.stopped_by.damage", kNamesItsCause},
    {FaultKind::disk_misdirect_write, "node.stopped_by.misplaced_bytes", kNamesItsCause},
    {FaultKind::disk_misdirect_write, "node.stopped_by.damage", kNamesItsCause},

    {FaultKind::disk_scratch, "group.body_damaged", kNamesItsCause},
    {FaultKind::disk_scratch, "group.read_failed", kNamesItsCause},
    {FaultKind::disk_scratch, "group.mends_a_segment", kNamesItsCause},
    {FaultKind::disk_scratch, "group.no_snapshot_can_be_read", kNamesItsCause},

    {FaultKind::disk_lost_file, "group.mends_a_segment", kNamesItsCause},
    {FaultKind::disk_lost_file, "group.no_snapshot_can_be_read", kNamesItsCause},
    {FaultKind::disk_lost_file, "node.stopped_by.damage", kNamesItsCause},

    {FaultKind::disk_denied, "group.reopens_files", kNamesItsCause},
    {FaultKind::disk_denied, "group.no_snapshot_can_be_read", kNamesItsCause},
    {FaultKind::disk_denied, "node.stopped_by.denial", kNamesItsCause},

    // By the scrubber.
    {FaultKind::disk_rot, "node.damaged_journal_file", kNamesItsCause},
    {FaultKind::disk_rot, "node.damaged_table", kNamesItsCause},
    {FaultKind::disk_latent, "node.damaged_journal_file", kNamesItsCause},
    {FaultKind::disk_latent, "node.damaged_table", kNamesItsCause},
    {FaultKind::disk_lost_write, "node.damaged_journal_file", kNamesItsCause},
    {FaultKind::disk_lost_write, "node.damaged_table", kNamesItsCause},
    {FaultKind::disk_misdirect_write, "node.damaged_journal_file", kNamesItsCause},
    {FaultKind::disk_misdirect_write, "node.damaged_table", kNamesItsCause},
    {FaultKind::disk_stale_read, "journal.misread", kNamesItsCause},
    {FaultKind::disk_misdirect_read, "journal.misread", kNamesItsCause},
    {FaultKind::disk_stale_read, "node.journal_read_again", kNamesItsCause},
    {FaultKind::disk_misdirect_read, "node.journal_read_again", kNamesItsCause},
    {FaultKind::disk_eio, "node.journal_read_again", kNamesItsCause},
    {FaultKind::disk_short, "node.journal_read_again", kNamesItsCause},

    {FaultKind::disk_latent, "node.stopped_by.device_error", kNamesItsCause},
    {FaultKind::disk_eio, "node.stopped_by.device_error", kNamesItsCause},
    {FaultKind::disk_eio, "node.stopped_by.failed_tables", kNamesItsCause},
    {FaultKind::disk_short, "node.stopped_by.device_error", kNamesItsCause},
    {FaultKind::disk_short, "group.short_read", kNamesItsCause},
    {FaultKind::disk_read_outage, "node.stopped_by.device_error", kNamesItsCause},
    {FaultKind::disk_read_outage, "group.read_failed", kNamesItsCause},

    {FaultKind::disk_sync_error, "node.stopped_by.failed_sync", kNamesItsCause},
    {FaultKind::disk_sync_error, "node.stopped_by.failed_tables", kNamesItsCause},
    {FaultKind::disk_sync_error_sticky, "node.stopped_by.failed_sync", kNamesItsCause},
    {FaultKind::disk_sync_error_sticky, "node.stopped_by.failed_tables", kNamesItsCause},

    {FaultKind::disk_full, "node.stopped_by.no_space", kNamesItsCause},
    {FaultKind::disk_full, "node.no_space_for_a_journal_file", kNamesItsCause},
    {FaultKind::disk_read_only, "node.stopped_by.read_only", kNamesItsCause},
    {FaultKind::disk_wiped, "node.stopped_by.no_directory", kNamesItsCause},
    {FaultKind::disk_swapped, "node.stopped_by.foreign_disk", kNamesItsCause},

    {FaultKind::node_upgrade, "node.stopped_by.later_version", kNamesItsCause},
    {FaultKind::node_upgrade, "wire.peer_is_older", kNamesItsCause},
    {FaultKind::node_retune, "journal.file_of_other_settings", kNamesItsCause},
    {FaultKind::disk_old_copy, "node.stopped_by.forgetting", kNamesItsCause},
    {FaultKind::disk_lying_sync, "node.stopped_by.forgetting", kNamesItsCause},
    {FaultKind::disk_lying_sync, "node.stopped_by.damage", kNamesItsCause},
    {FaultKind::disk_lying_sync, "node.stopped_by.misplaced_bytes", kNamesItsCause},
    {FaultKind::disk_lying_sync, "group.no_snapshot_can_be_read", kNamesItsCause},
    {FaultKind::disk_lying_sync, "node.stopped_by.an_old_superblock", kNamesItsCause},
    {FaultKind::disk_lying_sync, "node.stopped_by.a_gap_in_a_log", kNamesItsCause},

    {FaultKind::clock_offset, "node.wall_clock_stepped"},
    {FaultKind::clock_offset, "group.wall_clock_behind_the_log", kNamesItsCause},
    {FaultKind::clock_offset, "node.wall_clock_outvoted"},
    {FaultKind::clock_drift, "node.clocks_drift_apart", kNamesItsCause},
    {FaultKind::clock_wild, "node.clocks_drift_apart", kNamesItsCause},
    {FaultKind::clock_wild, "node.wall_clock_stepped"},
    {FaultKind::clock_step, "node.wall_clock_stepped"},
    {FaultKind::clock_step, "group.wall_clock_behind_the_log", kNamesItsCause},
    {FaultKind::clock_step, "node.wall_clock_outvoted"},
    {FaultKind::clock_freeze, "node.clocks_stand_still"},
    {FaultKind::clock_freeze, "group.timer_late"},

    {FaultKind::net_swizzle, "raft.leader_lost"},
    {FaultKind::net_swizzle, "raft.quorum_lost"},
    {FaultKind::net_flaky_link, "raft.append_behind_a_gap"},
    {FaultKind::net_flaky_link, "raft.leader_lost"},
    {FaultKind::net_bandwidth, "raft.window_probed"},
    {FaultKind::net_bandwidth, "client.timed_out"},
    {FaultKind::net_bandwidth, "raft.leader_lost"},
    {FaultKind::net_half_open, "node.connection_lost"},
    {FaultKind::net_half_open, "raft.append_behind_a_gap"},
    {FaultKind::net_half_open, "client.timed_out"},
    {FaultKind::net_corrupt, "wire.refused", kNamesItsCause},
    {FaultKind::net_corrupt, "wire.damaged_frame", kNamesItsCause},
    {FaultKind::net_corrupt, "node.connection_lost"},
    {FaultKind::net_stream, "wire.frame_in_pieces", kNamesItsCause},

    {FaultKind::client_duplicate, "group.duplicate_in_flight"},
    {FaultKind::client_duplicate, "group.duplicate_committed"},
    {FaultKind::client_garbage, "node.refused_call", kNamesItsCause},
    {FaultKind::client_garbage, "group.refused_call", kNamesItsCause},
    {FaultKind::load_burst, "group.flooded_by_a_session", kNamesItsCause},
    {FaultKind::load_burst, "group.no_room_for_a_reader"},
    {FaultKind::load_hot_key, "group.conflict"},
    {FaultKind::load_hot_key, "group.conflict_in_flight"},
    {FaultKind::admin_transfer, "group.transfer_ordered", kNamesItsCause},
    {FaultKind::admin_snapshot, "group.saves_as_told", kNamesItsCause},
    {FaultKind::admin_truncate, "node.drops_history", kNamesItsCause},
    {FaultKind::admin_pause, "group.commits_paused", kNamesItsCause},
    {FaultKind::admin_revoke, "client.shut_out", kNamesItsCause},
    {FaultKind::client_zombie, "group.member_expired"},
    {FaultKind::client_zombie, "group_reader.overslept", kNamesItsCause},
    {FaultKind::node_memory, "group.no_memory_for_an_append", kNamesItsCause},
};

}  // namespace

std::span<const NoticeRule> notice_rules() { return kRules; }

void Noticed::marked(std::string_view name, io::Instant now, bool deliberate) {
  auto found = marks_.find(name);
  if (found == marks_.end()) {
    found = marks_.try_emplace(std::string(name)).first;
    for (const NoticeRule& rule : kRules) {
      if (name == rule.mark) found->second.rules.push_back(&rule);
    }
  }
  ++found->second.count;
  if (deliberate) return;
  for (const NoticeRule* rule : found->second.rules) {
    const auto kind = static_cast<std::size_t>(rule->kind);
    const bool soon = credulous_ && now - fired_at_[kind] <= kNoticedWithin;
    const sim::FaultCount& count = counters_[rule->kind];
    if ((soon || rule->names_its_cause) && count.noticed < count.fired) counters_.notice(rule->kind);
  }
}

std::map<std::string, std::uint64_t> Noticed::marks() const {
  std::map<std::string, std::uint64_t> counts;
  for (const auto& [name, mark] : marks_) counts.emplace(name, mark.count);
  return counts;
}

}  // namespace reel::harness
