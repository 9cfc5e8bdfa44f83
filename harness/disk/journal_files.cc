#include "harness/disk/journal_files.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <memory>
#include <set>
#include <thread>
#include <utility>

#include "harness/disk/lost_entries.h"
#include "harness/disk/sealed_files.h"
#include "harness/disk/shadow_disk.h"
#include "harness/process/real_files.h"
#include "node/journal/page_table.h"
#include "node/journal/verdict.h"

namespace reel::harness {
namespace {

using journal::kSectorBytes;

constexpr const char* kStartItAnew = "start the node: it brings the entry back from its peers";

enum class Kind : std::uint8_t { node, backup };

std::expected<Kind, std::string> kind_of(const std::string& directory) {
  std::error_code error;
  const std::filesystem::file_status status = std::filesystem::status(directory, error);
  const auto has = [&](const char* name) {
    return !error && std::filesystem::exists(std::filesystem::path(directory) / name, error);
  };
  if (std::ranges::any_of(journal::kPageKinds, has, journal::table_name)) return Kind::node;
  if (has(kBackupManifest)) return Kind::backup;
  if (error) return std::unexpected(directory + ": " + error.message() + ": give a data directory");
  return std::unexpected(directory + (is_directory(status) ? " holds no node's data" : " is no directory") +
                         ": give a data directory");
}

// "what is wrong; what to do".
JournalFinding refusal_of(const journal::RecoveryError& error) {
  JournalFinding finding;
  finding.refusal = error.code;
  const std::size_t end = error.text.rfind("; ");
  finding.verdict = error.text.substr(0, end);
  if (end != std::string::npos) finding.advice = error.text.substr(end + 2);
  return finding;
}

// The node's own boot, up to where it would begin to serve.
class ShadowBoot {
 public:
  explicit ShadowBoot(const std::string& directory) : disk_(directory) {}

  // What can be read is in tables(), also if the node refuses to go on with it.
  std::expected<void, journal::RecoveryError> read_tables() {
    journal::Superblock superblock(io::ClusterId{}, NodeId{});
    superblock.start(queue_);
    run(superblock);
    auto content = superblock.take();
    if (!content) return std::unexpected(content.error());
    stamp_ = {content->cluster, content->node, content->incarnation};
    tables_.superblock = *content;
    journal::HardStateTable votes(stamp_);
    votes.recover(queue_);
    run(votes);
    journal::Manifest manifest(stamp_);
    manifest.recover(queue_);
    run(manifest);
    if (!manifest.error()) tables_.manifest = manifest.groups();
    if (votes.error()) return std::unexpected(*votes.error());
    tables_.lives = votes.lives();
    for (const auto& [id, group] : tables_.manifest) tables_.votes.emplace(id, votes.get(id));
    if (manifest.error()) return std::unexpected(*manifest.error());
    return {};
  }

  std::expected<journal::Recovered, journal::RecoveryError> read_journal() {
    journal::Recovery recovery(journal::Options{}, stamp_, marks(), tables_.superblock->front);
    recovery.start(queue_);
    run(recovery);
    return recovery.take();
  }

  std::map<GroupId, journal::GroupMarks> marks() const {
    std::map<GroupId, journal::GroupMarks> marks;
    for (const auto& [id, group] : tables_.manifest) marks[id] = group.marks();
    return marks;
  }
  const journal::Stamp& stamp() const { return stamp_; }
  TableContents& tables() { return tables_; }

 private:
  template <class Part>
  void run(Part& part) {
    while (true) {
      for (io::DiskRequest& request : queue_.requests()) disk_.submit(std::move(request));
      queue_.requests().clear();
      if (disk_.idle()) return;
      part.on_disk(disk_.finish_next(), queue_);
    }
  }

  ShadowDisk disk_;
  node::DiskQueue queue_;
  journal::Stamp stamp_;
  TableContents tables_;
};

// Of every page two copies of the newest generation are whole, unless a crash, or damage, came in between. Requires tables that the
// node would go on with: so their sizes are right.
void look_at_copies(const std::string& directory, std::vector<JournalFinding>& findings) {
  for (const journal::PageKind kind : journal::kPageKinds) {
    const char* const name = table_name(kind);
    const RealFile file(directory + "/" + name);
    const std::uint64_t pages = file.size() / kSectorBytes / journal::kPageSectors;
    const auto read = [&](std::uint64_t at) {
      const auto sector = file.read(at, kSectorBytes);
      return sector ? journal::decode_page(sector->span()) : std::unexpected(journal::DecodeError::damaged);
    };
    for (std::uint64_t page = 0; page < pages; ++page) {
      // Without any the node refuses to start, which is said elsewhere.
      if (journal::newest_copies(kind, pages, page, read).size() != 1) continue;
      JournalFinding finding;
      finding.file = name;
      finding.offset = page * kSectorBytes;
      finding.verdict = "one of the two copies of page " + std::to_string(page) + " is damaged";
      finding.advice = "start the node again: it copies the other one";
      findings.push_back(std::move(finding));
    }
  }
}

const char* verdict_of(bool undecided) {
  journal::Evidence evidence;
  evidence.identity = journal::IdentityState::valid;
  evidence.body = journal::BodyState::bad;
  evidence.chained = true;
  evidence.at_or_below_mark = !undecided;
  return name_of(judge(evidence));
}

void look_at_bodies(const std::string& directory, const journal::Stamp& stamp, GroupId group,
                    const journal::GroupLog& log, JournalSurvey& survey) {
  std::unique_ptr<RealFile> file;
  std::uint64_t sequence = 0;
  auto damage = log.damages.begin();
  for (std::size_t i = 0; i < log.entries.size(); ++i) {
    const EntryIdentity& identity = log.entries[i];
    const journal::Location& at = log.locations[i];
    ++survey.entries;
    while (damage != log.damages.end() && damage->index < identity.index) ++damage;
    const bool known = damage != log.damages.end() && damage->index == identity.index;
    if (at.file_sequence != std::exchange(sequence, at.file_sequence) || !file)
      file = std::make_unique<RealFile>(directory + "/" + journal::file_name(sequence));
    const std::uint64_t bytes = journal::record_bytes(identity.size);
    const auto record = known ? std::nullopt : file->read(at.offset, bytes);
    survey.bytes += record ? bytes : 0;
    if (record && verify_record(*record, stamp, group, identity, at)) continue;
    JournalFinding finding;
    finding.file = journal::file_name(sequence);
    finding.offset = at.offset;
    finding.group = group;
    finding.entry = finding.last = identity.index;
    finding.undecided = known && damage->undecided;
    finding.verdict = verdict_of(finding.undecided);
    finding.advice = kStartItAnew;
    survey.findings.push_back(std::move(finding));
  }
}

// Behind a refusal: what there is to lose by it, with the same advice. A device that fails, and a newer format, say nothing of that.
void look_at_losses(const std::string& directory, const ShadowBoot& boot,
                    std::vector<JournalFinding>& findings) {
  const JournalFinding refusal = findings.back();
  if (refusal.refusal == journal::RecoveryError::Code::io ||
      refusal.refusal == journal::RecoveryError::Code::unsupported)
    return;
  for (const LostEntries& lost : find_lost_entries(directory, boot.stamp(), boot.marks())) {
    JournalFinding finding;
    if (lost.at.file_sequence != 0) finding.file = journal::file_name(lost.at.file_sequence);
    finding.offset = lost.at.offset;
    finding.verdict = name_of(lost.verdict);
    finding.group = lost.group;
    finding.entry = lost.first;
    finding.last = lost.last;
    finding.advice = refusal.advice;
    findings.push_back(std::move(finding));
  }
}

JournalSurvey look(const std::string& directory) {
  JournalSurvey survey;
  ShadowBoot boot(directory);
  if (const auto read = boot.read_tables(); !read) {
    survey.findings.push_back(refusal_of(read.error()));
    return survey;
  }
  look_at_copies(directory, survey.findings);
  const auto recovered = boot.read_journal();
  if (!recovered) {
    survey.findings.push_back(refusal_of(recovered.error()));
    look_at_losses(directory, boot, survey.findings);
    return survey;
  }
  survey.files = recovered->files.size();
  for (const auto& [group, log] : recovered->groups)
    look_at_bodies(directory, boot.stamp(), group, log, survey);
  return survey;
}

bool refuses(const JournalSurvey& survey) {
  return std::ranges::any_of(survey.findings,
                             [](const JournalFinding& finding) { return finding.refusal.has_value(); });
}

// Drops what was not there before.
void keep_known(const JournalSurvey& before, JournalSurvey& survey) {
  std::set<decltype(JournalFinding().key())> known;
  for (const JournalFinding& finding : before.findings) known.insert(finding.key());
  std::erase_if(survey.findings,
                [&](const JournalFinding& finding) { return !known.contains(finding.key()); });
}

}  // namespace

// A node that writes meanwhile may be met between two writes: only what three looks in a row find is damage. One that sees no
// more than a refusal says nothing of what the others found.
std::expected<JournalSurvey, std::string> survey_journal(const std::string& directory) {
  constexpr int kAlike = 3;
  constexpr int kLooksMax = 12;
  constexpr auto kPause = std::chrono::milliseconds(200);
  const auto kind = kind_of(directory);
  if (!kind) return std::unexpected(kind.error());
  if (*kind == Kind::backup) return JournalSurvey();
  JournalSurvey survey = look(directory);
  int alike = 1;
  for (int i = 1; i < kLooksMax && alike < kAlike && !survey.findings.empty(); ++i) {
    std::this_thread::sleep_for(kPause);
    JournalSurvey again = look(directory);
    if (refuses(again) == refuses(survey)) {
      keep_known(survey, again);
      ++alike;
    } else {
      alike = 1;
    }
    survey = std::move(again);
  }
  if (alike < kAlike && !survey.findings.empty())
    return std::unexpected(directory + " changes too fast to be judged: try again, or stop the node first");
  return survey;
}

std::expected<TableContents, std::string> read_tables(const std::string& directory) {
  const auto kind = kind_of(directory);
  if (!kind) return std::unexpected(kind.error());
  if (*kind == Kind::backup) return TableContents();
  ShadowBoot boot(directory);
  if (const auto read = boot.read_tables(); !read) boot.tables().refusal = read.error().text;
  if (auto& superblock = boot.tables().superblock)
    --superblock->incarnation.value;  // nothing has booted here
  return std::move(boot.tables());
}

std::map<std::uint64_t, std::string> journal_names(const std::string& directory) {
  std::map<std::uint64_t, std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    const std::string name = it->path().filename().string();
    if (const std::uint64_t sequence = journal::sequence_of(name); sequence != 0) names[sequence] = name;
  }
  return names;
}

void visit_journal(const std::string& directory, const JournalVisitor& visitor) {
  for (const auto& [sequence, name] : journal_names(directory)) {
    const RealFile file((std::filesystem::path(directory) / name).string());
    std::optional<journal::FileHeader> header;
    for (const std::uint64_t at : {std::uint64_t{0}, file.size() - kSectorBytes}) {
      const auto sector = header ? std::nullopt : file.read(at, kSectorBytes);
      const auto found = sector ? journal::decode_file_header(sector->span())
                                : std::unexpected(journal::DecodeError::damaged);
      if (found) header = *found;
    }
    if (header && header->geometry.file_bytes != file.size()) header.reset();
    visitor.on_file(name, header);
    if (!header) continue;
    for (std::uint32_t slot = 0; slot < header->geometry.identity_sectors; ++slot) {
      const std::uint64_t at = header->geometry.identity_at(slot);
      const auto sector = file.read(at, kSectorBytes);
      auto batch = sector ? journal::decode_identity_sector(sector->span())
                          : std::unexpected(journal::DecodeError::damaged);
      if (!batch && batch.error() == journal::DecodeError::empty) continue;
      if (batch && batch->file_sequence <= header->recycled) continue;  // of a life of this file that is over
      visitor.on_batch(name, at, batch);
    }
  }
}

}  // namespace reel::harness
