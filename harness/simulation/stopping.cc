#include "harness/simulation/stopping.h"

#include <algorithm>

#include "harness/simulation/disk_survey.h"

namespace reel::harness {
namespace {

using sim::FaultKind;

constexpr const char* kNoDirectory = "node.stopped_by.no_directory";
constexpr const char* kForeign = "node.stopped_by.foreign_disk";
constexpr const char* kDamage = "node.stopped_by.damage";
constexpr const char* kMisplaced = "node.stopped_by.misplaced_bytes";
constexpr const char* kNoCopy = "node.stopped_by.no_readable_copy";
constexpr const char* kNoSpace = "node.stopped_by.no_space";
constexpr const char* kReadOnly = "node.stopped_by.read_only";
constexpr const char* kDenial = "node.stopped_by.denial";
constexpr const char* kSync = "node.stopped_by.failed_sync";
constexpr const char* kDevice = "node.stopped_by.device_error";
constexpr const char* kNoSnapshot = "node.stopped_by.no_snapshot";
constexpr const char* kForgetting = "node.stopped_by.forgetting";
constexpr const char* kLater = "node.stopped_by.later_version";
constexpr const char* kOldSuperblock = "node.stopped_by.an_old_superblock";
constexpr const char* kGap = "node.stopped_by.a_gap_in_a_log";
constexpr const char* kTables = "node.stopped_by.failed_tables";

struct Phrase {
  std::string_view says;
  const char* verdict;
};
// The first that is found counts.
constexpr Phrase kPhrases[] = {
    {"this node has forgotten what it promised", kForgetting},
    {"newer version", kLater},
    {"is newer than the superblock", kOldSuperblock},
    {"an entry does not follow its group's last one", kGap},
    {"there is no such file in the data directory", kNoDirectory},
    {"belongs to another place", kMisplaced},
    {"under a wrong name", kMisplaced},
    {"another record lies in the place", kMisplaced},
    {"a page belongs to cluster", kForeign},
    {"belongs to another", kForeign},
    {"has no readable copy", kNoCopy},
    {"(no space)", kNoSpace},
    {": no space)", kNoSpace},
    {"(read-only)", kReadOnly},
    {": read-only)", kReadOnly},
    {"writing the node's tables failed", kTables},
    {"(refused)", kDenial},
    {": refused)", kDenial},
    {"a sync of the journal failed", kSync},
    {"no snapshot ", kNoSnapshot},
    {"I/O error", kDevice},
    {"(short)", kDevice},
    {"damaged", kDamage},
    {"missing from the journal", kDamage},
    {"the manifest skips a group", kDamage},
    {"is missing", kDamage},  // a file, or the superblock that had given it back
    {"a record is", kDamage},
    {"a size that no table has", kDamage},
};

struct Explanation {
  FaultKind kind;
  const char* verdict;
  bool stays;                 // the fault is there for good; else it must have come in this life
  bool spares_files = false;  // so it explains no damage that a node finds
};
constexpr bool kSparesFiles = true;
constexpr Explanation kExplanations[] = {
    {FaultKind::disk_rot, kDamage, true},
    {FaultKind::disk_rot_quorum, kDamage, true},
    {FaultKind::disk_latent, kNoCopy, true},  // a crash tore its twin: it may be the newest
    {FaultKind::disk_misdirect_write, kDamage, true},
    {FaultKind::disk_misdirect_write, kMisplaced, true},
    {FaultKind::disk_rot, kNoSnapshot, true},
    {FaultKind::disk_rot_quorum, kNoSnapshot, true},
    {FaultKind::disk_latent, kNoSnapshot, true},
    {FaultKind::disk_misdirect_write, kNoSnapshot, true},
    {FaultKind::disk_lost_write, kNoSnapshot, true},
    {FaultKind::disk_scratch, kNoSnapshot, true},
    {FaultKind::disk_lost_file, kNoSnapshot, true},
    {FaultKind::disk_lost_file, kDamage, true},
    {FaultKind::disk_lost_file, kNoCopy, true},
    {FaultKind::disk_lost_file, kNoDirectory, true},
    {FaultKind::disk_lost_write, kDamage, true},
    {FaultKind::disk_lost_write, kMisplaced, true},  // what lay there before was a record, too
    {FaultKind::disk_sync_error, kSync, false},
    {FaultKind::disk_sync_error, kTables, false},
    {FaultKind::disk_sync_error, kDevice, false},
    {FaultKind::disk_sync_error_sticky, kSync, false},
    {FaultKind::disk_sync_error_sticky, kTables, false},
    {FaultKind::disk_sync_error_sticky, kDevice, false},
    {FaultKind::disk_eio, kDevice, false},
    {FaultKind::disk_eio, kTables, false},
    {FaultKind::disk_short, kDevice, false},
    {FaultKind::disk_short, kTables, false},
    {FaultKind::disk_read_outage, kDevice, false, kSparesFiles},
    {FaultKind::disk_denied, kDenial, false},
    {FaultKind::disk_denied, kNoSnapshot, false},
    {FaultKind::disk_full, kNoSpace, false},
    {FaultKind::disk_read_only, kReadOnly, false},
    {FaultKind::disk_wiped, kNoDirectory, true, kSparesFiles},
    {FaultKind::disk_swapped, kForeign, true, kSparesFiles},
    {FaultKind::node_upgrade, kLater, true, kSparesFiles},
    {FaultKind::disk_old_copy, kForgetting, true, kSparesFiles},
    {FaultKind::disk_lying_sync, kForgetting, true, kSparesFiles},
    // A part of it was written, and tells of the rest.
    {FaultKind::disk_lying_sync, kDamage, true},
    {FaultKind::disk_lying_sync, kMisplaced, true},  // a file has its old name again
    {FaultKind::disk_lying_sync, kNoSnapshot, true},
    {FaultKind::disk_lying_sync, kOldSuperblock, true},
    {FaultKind::disk_lying_sync, kGap, true},  // the manifest that said where a snapshot ends is gone
};

bool has_met(const sim::Disk& disk, const Explanation& one) {
  return one.stays ? disk.ever(one.kind) : disk.in_this_life(one.kind);
}

}  // namespace

const char* verdict_of_stop(std::string_view sentence) {
  for (const Phrase& phrase : kPhrases) {
    if (sentence.find(phrase.says) != std::string_view::npos) return phrase.verdict;
  }
  return "node.stopped_by.something_else";
}

bool is_for_lack_of_a_state(std::string_view verdict) { return verdict == kNoSnapshot; }

bool explains(const sim::Disk& disk, std::string_view verdict) {
  if (verdict == kDevice && journal_hangs_on_what_is_unreadable(disk)) return true;
  return std::ranges::any_of(
      kExplanations, [&](const Explanation& one) { return verdict == one.verdict && has_met(disk, one); });
}

bool explains_damage(const sim::Disk& disk) {
  return std::ranges::any_of(
      kExplanations, [&disk](const Explanation& one) { return !one.spares_files && has_met(disk, one); });
}

}  // namespace reel::harness
