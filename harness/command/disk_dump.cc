#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>

#include "harness/command/command.h"
#include "harness/command/feed_output.h"
#include "harness/disk/journal_files.h"
#include "harness/disk/sealed_files.h"
#include "harness/disk/stored_transactions.h"
#include "node/describe.h"

namespace reel::harness {
namespace {

using nlohmann::ordered_json;
using segments::FileKind;

constexpr const char* kKinds[] = {"tables", "journal", "segment", "snapshot"};

struct DumpFlags {
  std::string directory;
  std::int64_t partition = -1;
  std::string kind;
  std::int64_t entry = -1;
  bool blocks = false;
  bool transactions = false;
  std::uint64_t from = 0;
  std::uint64_t to = UINT64_MAX;
  std::uint64_t data_bytes = 64;
  bool json = false;
};

// One thing a line: as JSON, or as text.
void tell(const DumpFlags& flags, const ordered_json& json, const std::string& text) {
  fmt::print("{}\n", flags.json ? json.dump() : text);
}

bool is_wanted(const DumpFlags& flags, const char* kind) { return flags.kind.empty() || flags.kind == kind; }
bool is_wanted(const DumpFlags& flags, GroupId group) {
  return flags.partition < 0 || group.value == static_cast<std::uint64_t>(flags.partition) + 1;
}

// ---- tables

void dump_tables(const DumpFlags& flags, const TableContents& tables) {
  if (const auto& superblock = tables.superblock; superblock && flags.partition < 0) {
    tell(flags,
         {{"kind", "superblock"},
          {"cluster", superblock->cluster.value},
          {"node", superblock->node.value},
          {"life", superblock->incarnation.value},
          {"first_journal_file", superblock->front.file_sequence}},
         fmt::format("superblock: cluster {}, node {}, life {}; the journal begins with {}",
                     superblock->cluster.value, superblock->node.value, superblock->incarnation.value,
                     journal::file_name(superblock->front.file_sequence)));
  }
  for (const auto& [peer, life] : tables.lives) {
    if (flags.partition >= 0) break;
    tell(flags, {{"kind", "peer"}, {"node", peer.value}, {"life", life.value}},
         fmt::format("peer {}: life {}", peer.value, life.value));
  }
  for (const auto& [group, manifest] : tables.manifest) {
    if (!is_wanted(flags, group)) continue;
    const auto known = tables.votes.find(group);
    const HardState promise = known == tables.votes.end() ? HardState() : known->second;
    std::vector<std::uint64_t> voters;
    std::string names;
    for (const NodeId voter : manifest.configuration.voters) {
      voters.push_back(voter.value);
      names += " " + std::to_string(voter.value);
    }
    tell(flags,
         {{"kind", "promise"},
          {"partition", group.value - 1},
          {"term", promise.term.value},
          {"vote", promise.vote.value},
          {"forgotten", promise.forgot},
          {"first_entry", manifest.first.value},
          {"committed", manifest.commit.value},
          {"voters", voters}},
         fmt::format(
             "partition {}: term {}, vote {}{}; the log begins with entry {}, committed up to {} at least; "
             "voters{}",
             group.value - 1, promise.term.value, promise.vote.value,
             promise.forgot ? ", what it promised before is forgotten" : "", manifest.first.value,
             manifest.commit.value, names));
  }
}

// ---- journal

const char* name_of(journal::RecordKind kind) {
  switch (kind) {
    case journal::RecordKind::entry: return "entry";
    case journal::RecordKind::truncation: return "truncation";
    case journal::RecordKind::repair: return "repair";
  }
  return "unknown";
}

bool is_wanted(const DumpFlags& flags, const journal::RecordIdentity& record) {
  const Index entry(static_cast<std::uint64_t>(std::max<std::int64_t>(flags.entry, 0)));
  const bool touches = record.kind == journal::RecordKind::truncation ? record.identity.index <= entry
                                                                      : record.identity.index == entry;
  return is_wanted(flags, record.group) && (flags.entry < 0 || touches);
}

void dump_record(const DumpFlags& flags, const std::string& file, const journal::IdentitySector& batch,
                 std::size_t number) {
  const journal::RecordIdentity& record = batch.records[number];
  const Lsn lsn = batch.first_lsn + number;
  const EntryIdentity& identity = record.identity;
  ordered_json json{{"kind", "record"},
                    {"file", file},
                    {"batch", batch.batch},
                    {"lsn", lsn.value},
                    {"what", name_of(record.kind)},
                    {"partition", record.group.value - 1},
                    {"entry", identity.index.value}};
  if (!has_body(record.kind)) {
    return tell(flags, json,
                fmt::format("    {}: partition {}: everything from entry {} on is void", lsn.value,
                            record.group.value - 1, identity.index.value));
  }
  json["term"] = identity.term.value;
  json["holds"] = node::name_of(identity.kind);
  json["bytes"] = identity.size;
  json["at"] = record.body_offset;
  tell(flags, json,
       fmt::format("    {}: partition {}: {} {} of term {}, {}, {} bytes at {}", lsn.value,
                   record.group.value - 1, name_of(record.kind), identity.index.value, identity.term.value,
                   node::name_of(identity.kind), identity.size, record.body_offset));
}

void dump_journal(const DumpFlags& flags) {
  const bool picks =
      flags.partition >= 0 || flags.entry >= 0;  // then batches are told for their records alone
  JournalVisitor visitor;
  visitor.on_file = [&](const std::string& file, const std::optional<journal::FileHeader>& known) {
    if (picks) return;
    if (!known) {
      const char* why = "no whole header: it is being made, or damaged";
      return tell(flags, {{"kind", "journal"}, {"file", file}, {"error", why}}, file + ": " + why);
    }
    const journal::FileHeader& header = *known;
    tell(flags,
         {{"kind", "journal"},
          {"file", file},
          {"bytes", header.geometry.file_bytes},
          {"identity_sectors", header.geometry.identity_sectors},
          {"made_in_life", header.stamp.incarnation.value},
          {"recycled", header.recycled}},
         fmt::format("{}: {} bytes, {} batches at most, made in life {}{}", file, header.geometry.file_bytes,
                     header.geometry.identity_sectors, header.stamp.incarnation.value,
                     header.recycled == 0 ? "" : " out of " + journal::file_name(header.recycled)));
  };
  visitor.on_batch = [&](const std::string& file, std::uint64_t offset,
                         const std::expected<journal::IdentitySector, journal::DecodeError>& batch) {
    if (!batch) {
      if (picks) return;
      return tell(
          flags,
          {{"kind", "batch"}, {"file", file}, {"at", offset}, {"error", journal::name_of(batch.error())}},
          fmt::format("  at {}: {}", offset, journal::name_of(batch.error())));
    }
    const bool any =
        std::ranges::any_of(batch->records, [&](const auto& each) { return is_wanted(flags, each); });
    if (picks && !any) return;
    tell(flags,
         {{"kind", "batch"},
          {"file", file},
          {"at", offset},
          {"batch", batch->batch},
          {"life", batch->stamp.incarnation.value},
          {"first_lsn", batch->first_lsn.value},
          {"records", batch->records.size()},
          {"synced", batch->synced.value},
          {"body_bytes", batch->body_bytes}},
         fmt::format("  batch {} at {}: life {}, {} records from {} on, {} bytes, durable up to {}",
                     batch->batch, offset, batch->stamp.incarnation.value, batch->records.size(),
                     batch->first_lsn.value, batch->body_bytes, batch->synced.value));
    for (std::size_t i = 0; i < batch->records.size(); ++i) {
      if (is_wanted(flags, batch->records[i])) dump_record(flags, file, *batch, i);
    }
  };
  visit_journal(flags.directory, visitor);
}

// ---- segments and snapshots

const char* name_of(FileKind kind) { return kind == FileKind::segment ? "segment" : "snapshot"; }

bool is_wanted(const DumpFlags& flags, const segments::Summary& summary) {
  if (!is_wanted(flags, summary.group) || !is_wanted(flags, name_of(summary.kind))) return false;
  const Index entry(static_cast<std::uint64_t>(std::max<std::int64_t>(flags.entry, 0)));
  return flags.entry < 0 || (summary.begin.entry.index < entry && entry <= summary.end.entry.index);
}

ordered_json json_of(const segments::Position& place) {
  return {{"term", place.entry.term.value},
          {"entry", place.entry.index.value},
          {"next_transaction", place.next_id.value},
          {"time", place.time}};
}

void dump_blocks(const DumpFlags& flags, const SealedFile& file) {
  const bool segment = file.seal.summary.kind == FileKind::segment;
  for (std::size_t i = 0; i < file.blocks.size(); ++i) {
    const segments::BlockPlace& block = file.blocks[i];
    ordered_json json{{"file", text_of(file.seal.summary.name())},
                      {"block", i},
                      {"at", block.at},
                      {"bytes", block.bytes},
                      {"raw_bytes", block.raw_bytes},
                      {segment ? "last_entry" : "stream_end", block.end}};
    if (segment) json["next_transaction"] = block.next_id.value;
    tell(flags, json,
         fmt::format("  block {}: {} bytes at {}, {} unpacked, up to {} {}", i, block.bytes, block.at,
                     block.raw_bytes, segment ? "entry" : "byte", block.end));
  }
}

bool dump_sealed(const DumpFlags& flags) {
  const auto found = read_sealed_files(flags.directory, false);
  if (!found) refuse(found.error());
  for (const SealedFile& file : found->files) {
    const segments::Summary& summary = file.seal.summary;
    if (!is_wanted(flags, summary)) continue;
    ordered_json json{{"file", text_of(summary.name())},
                      {"kind", name_of(summary.kind)},
                      {"partition", summary.group.value - 1},
                      {"end", json_of(summary.end)},
                      {"blocks", summary.blocks},
                      {"raw_bytes", summary.raw_bytes},
                      {"stored_bytes", summary.stored_bytes},
                      {"made_in_life", file.seal.stamp.incarnation.value}};
    if (summary.kind == FileKind::segment) json["begin"] = json_of(summary.begin);
    tell(flags, json,
         fmt::format(
             "{}: partition {}, entries {} to {}, next transaction {}; {} blocks, {} bytes, {} unpacked",
             text_of(summary.name()), summary.group.value - 1, summary.begin.entry.index.value + 1,
             summary.end.entry.index.value, summary.end.next_id.value, summary.blocks, summary.stored_bytes,
             summary.raw_bytes));
    if (flags.blocks) dump_blocks(flags, file);
  }
  return found->findings.empty();
}

// ---- transactions

ordered_json locks_of(const log::RecordView& record) {
  ordered_json locks{
      {"write", ordered_json::array()}, {"read", ordered_json::array()}, {"append", ordered_json::array()}};
  for (std::uint32_t i = 0; i < record.lock_count(); ++i) {
    const LockKey key = record.lock(i);
    const char* mode = !record.lock_is_checked(i) ? "append" : record.lock_is_changed(i) ? "write" : "read";
    locks[mode].push_back(fmt::format("{:016x}{:016x}", key.high, key.low));
  }
  return locks;
}

void dump_transaction(const DumpFlags& flags, const StoredAt& at, const log::Transaction& transaction) {
  const log::RecordView& record = transaction.record;
  const auto partition = static_cast<std::uint32_t>(at.group.value - 1);
  ordered_json json{{"kind", "transaction"},
                    {"file", at.file},
                    {"at", at.offset},
                    {"entry", at.entry.index.value},
                    {"term", at.entry.term.value}};
  const ordered_json content = transaction_json(transaction, partition, flags.data_bytes);
  const std::string data = content.contains("data") ? content["data"].dump(-1, ' ', true)
                                                    : "0x" + content["data_hex"].get<std::string>();
  json.update(content);
  json["data_bytes"] = record.data.size();
  const ordered_json locks = locks_of(record);
  std::string held;
  for (const auto& [mode, keys] : locks.items()) {
    json[mode] = keys;
    for (const auto& key : keys) held += " " + mode + " " + key.get<std::string>();
  }
  if (record.based_on) json["based_on"] = record.based_on->value;
  tell(flags, json,
       fmt::format(
           "{} at {}: partition {}, entry {} of term {}: transaction {}, time {}, session {}, sequence {}, "
           "header {}, locks{}, {} bytes: {}{}",
           at.file, at.offset, partition, at.entry.index.value, at.entry.term.value, transaction.id.value,
           transaction.time, content["session"].get<std::string>(), transaction.sequence.value, record.header,
           held.empty() ? " none" : held, record.data.size(), data,
           record.data.size() > flags.data_bytes ? "…" : ""));
}

void dump_unreadable(const DumpFlags& flags, const StoredAt& at, const std::string& why) {
  ordered_json json{{"kind", "transaction"}, {"file", at.file}, {"at", at.offset}};
  std::string whose;
  if (at.group != GroupId()) {
    json["partition"] = at.group.value - 1;
    json["entry"] = at.entry.index.value;
    whose = fmt::format("partition {}, entry {}: ", at.group.value - 1, at.entry.index.value);
  }
  json["error"] = why;
  tell(flags, json, fmt::format("{} at {}: {}{}", at.file, at.offset, whose, why));
}

// A journal may hold what never became whole; damage to segments is a finding.
Exit dump_transactions(const DumpFlags& flags) {
  if (const auto tables = read_tables(flags.directory); !tables) refuse(tables.error());
  StoredFilter filter;
  if (flags.partition >= 0)
    filter.group =
        GroupId(static_cast<std::uint32_t>(std::min<std::int64_t>(flags.partition, kGroupsMax)) + 1);
  if (flags.entry >= 0) filter.entry = Index(static_cast<std::uint64_t>(flags.entry));
  filter.first = TxnId(flags.from);
  filter.last = TxnId(flags.to);
  StoredVisitor visitor;
  visitor.on_transaction = [&](const auto& at, const auto& each) { dump_transaction(flags, at, each); };
  visitor.on_damage = [&](const auto& at, const auto& why) { dump_unreadable(flags, at, why); };
  if (is_wanted(flags, "journal")) visit_journal_transactions(flags.directory, filter, visitor);
  if (!is_wanted(flags, "segment")) return Exit::ok;
  bool whole = true;
  visitor.on_damage = [&](const StoredAt& at, const std::string& why) {
    whole = false;
    dump_unreadable(flags, at, why);
  };
  const auto sealed = read_sealed_files(flags.directory, false);
  if (!sealed) refuse(sealed.error());
  for (const SealedFinding& finding : sealed->findings) {
    if (finding.kind != FileKind::segment || !is_wanted(flags, finding.group)) continue;
    visitor.on_damage({finding.file, 0, finding.group, {Term(), finding.first}}, finding.verdict);
  }
  visit_segment_transactions(flags.directory, *sealed, filter, visitor);
  return whole ? Exit::ok : Exit::finding;
}

Exit dump(const DumpFlags& flags) {
  if (flags.transactions) return dump_transactions(flags);
  const auto tables = read_tables(flags.directory);
  if (!tables) refuse(tables.error());
  bool whole = true;
  if (is_wanted(flags, "tables") && flags.entry < 0) {
    whole = tables->refusal.empty();
    if (!whole) tell(flags, {{"kind", "tables"}, {"error", tables->refusal}}, tables->refusal);
    dump_tables(flags, *tables);
  }
  if (is_wanted(flags, "journal")) dump_journal(flags);
  if (is_wanted(flags, "segment") || is_wanted(flags, "snapshot")) whole = dump_sealed(flags) && whole;
  return whole ? Exit::ok : Exit::finding;
}

}  // namespace

void add_disk_dump(CLI::App& disk, Run& run) {
  auto flags = std::make_shared<DumpFlags>();
  CLI::App* command = disk.add_subcommand("dump",
                                          "What lies in a data directory: promises, journal batches and "
                                          "records, segments, snapshots, transactions");
  command->footer(
      "Example: reel disk dump /var/lib/reel --partition 0 --entry 1200 --blocks\n"
      "         reel disk dump /var/lib/reel --partition 0 --from 41 --to 45 --json\n"
      "Transactions are told wherever they lie: in journal and segments, committed or not. Locks are hashes "
      "of their "
      "keys.");
  command->add_option("DIR", flags->directory, "the data directory")->required();
  command->add_flag("--json", flags->json, "one JSON object a line");
  command->add_option("--partition", flags->partition, "only of this one")->check(CLI::NonNegativeNumber);
  command->add_option("--kind", flags->kind, "only these: tables, journal, segment, snapshot")
      ->check(CLI::IsMember(std::set<std::string>(std::begin(kKinds), std::end(kKinds))));
  command->add_option("--entry", flags->entry, "only what covers the entry of this index")
      ->check(CLI::NonNegativeNumber);
  command->add_flag("--blocks", flags->blocks, "the index of each segment and snapshot, too");
  command->add_flag("--transactions", flags->transactions,
                    "what entries hold, one transaction a line, and nothing else");
  command->add_option("--from", flags->from, "only transactions from this id on; means --transactions");
  command->add_option("--to", flags->to, "only transactions up to this id; means --transactions");
  command->add_option("--data-bytes", flags->data_bytes, "of each transaction's data, at most")
      ->capture_default_str();
  command->callback([flags, command, &run] {
    flags->transactions |= command->count("--from") + command->count("--to") > 0;
    run = [flags] {
      if (flags->transactions && (flags->kind == "tables" || flags->kind == "snapshot"))
        misuse("--kind " + flags->kind + " has no transactions: choose journal or segment");
      return dump(*flags);
    };
  });
}

}  // namespace reel::harness
