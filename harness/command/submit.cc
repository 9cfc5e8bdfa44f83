#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>

#include "harness/command/command.h"
#include "harness/command/connect_flags.h"
#include "harness/command/session_text.h"
#include "harness/command/submission_line.h"
#include "harness/process/random_bits.h"
#include "harness/process/whole_file.h"
#include "harness/real/insistent_call.h"
#include "io/wire/codec.h"
#include "node/client/driver.h"
#include "node/log/sessions.h"

namespace reel::harness {
namespace {

// Everything is read and understood before anything is sent.
constexpr std::size_t kInputBytesMax = 256u << 20;

struct SubmitFlags {
  ConnectFlags connect;
  std::string file;
  std::string session;
  std::string opened;
  std::uint32_t partitions = 0;
  std::uint32_t outstanding = 256;
  std::uint64_t deadline_ms = 60'000;
  bool json = false;
};

// ---- the input

std::string read_input(const std::string& path) {
  auto text = read_whole_input(path, kInputBytesMax);
  if (text) return std::move(*text);
  if (text.error() == std::errc::file_too_large) {
    refuse("'" + shown(path) + "' is larger than " + std::to_string(kInputBytesMax >> 20) +
           " MiB: split it; nothing was sent");
  }
  refuse("'" + shown(path) + "' cannot be read (" + text.error().message() + "); nothing was sent");
}

std::vector<SubmissionLine> parse_input(const std::string& path) {
  const std::string text = read_input(path);
  std::vector<SubmissionLine> lines;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t end = std::min(text.find('\n', at), text.size());
    auto line = parse_submission_line(std::string_view(text).substr(at, end - at));
    if (!line) {
      refuse("line " + std::to_string(lines.size() + 1) + " " + line.error() +
             ": correct it; nothing was sent");
    }
    lines.push_back(std::move(*line));
    at = end + 1;
  }
  return lines;
}

// ---- where to

using Partitions = std::map<GroupId, client::BulkPartition>;

std::vector<GroupId> groups_of(const std::vector<SubmissionLine>& lines, std::uint32_t partitions) {
  std::vector<GroupId> groups;
  groups.reserve(lines.size());
  for (const SubmissionLine& line : lines)
    groups.emplace_back((line.key ? partition_of(*line.key, partitions) : line.partition.value_or(0)) + 1);
  return groups;
}

// Those that lines are for. Not every node has heard yet of one that is new.
Partitions look_ahead(real::Loop& loop, RealClient& client, const std::vector<GroupId>& groups,
                      io::Duration patience) {
  const GroupId last = groups.empty() ? GroupId() : std::ranges::max(groups);
  Partitions known;
  for (const GroupStatus& group : insist_on_status(loop, client, last, patience, "nothing was sent").groups)
    known[group.group] = {group.session_index(), group.leader};
  Partitions used;
  for (std::size_t line = 0; line < groups.size(); ++line) {
    const auto found = known.find(groups[line]);
    if (found == known.end()) {
      refuse("line " + std::to_string(line + 1) + " is for partition " +
             std::to_string(groups[line].value - 1) +
             ", which is not there: see `reel admin partition list`; nothing was sent");
    }
    used.insert(*found);
  }
  return used;
}

// Once a line is sent, that its token is refused no longer says what became of it. Any node tells at once, leader or not.
void check_token(real::Loop& loop, RealClient& client, const ResolveCall& look) {
  RealCalls calls(loop, client);
  calls.out().make(client.nodes().front(), look);
  for (const auto& reply :
       calls.wait(calls.now().monotonic + client::Question::kCallTimeout, "nothing was sent")) {
    const auto* error = reply.body ? std::get_if<CallError>(&*reply.body) : nullptr;
    if (error != nullptr && error->code == ErrorCode::unauthorized)
      refuse("the cluster refused (Unauthorized): " + error->text + "; nothing was sent");
  }
  calls.cancel_all();
}

// "0=17,1=23", as the command prints it.
std::map<std::uint32_t, Index> parse_opened(const std::string& text) {
  std::map<std::uint32_t, Index> opened;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t comma = std::min(text.find(',', at), text.size());
    unsigned long long partition = 0;
    unsigned long long index = 0;
    int taken = 0;
    const std::string pair = text.substr(at, comma - at);
    if (std::sscanf(pair.c_str(), "%llu=%llu%n", &partition, &index, &taken) != 2 ||
        static_cast<std::size_t>(taken) != pair.size() || partition >= kGroupsMax) {
      misuse("--opened is '" + shown(text) + "', which is not PARTITION=INDEX[,PARTITION=INDEX…]");
    }
    opened[static_cast<std::uint32_t>(partition)] = Index(index);
    at = comma + 1;
  }
  return opened;
}

// ---- the work

using Kind = client::SubmitOutcome::Kind;

// As in JSON.
std::string word_for(Kind kind) {
  std::string word = name_of(kind);
  word.front() = static_cast<char>(std::tolower(word.front()));
  return word;
}

// What became of a line that was sent.
struct Work {
  std::optional<Kind> kind;  // nothing: it is on its way
  Sequence sequence;         // its place among the lines of its partition
  TxnId id;
  std::uint64_t time = 0;
  Refusal refusal;
  std::string why;
  bool forgotten = false;  // what became of it
};

class SubmitProgram final : public client::Driver {
 public:
  SubmitProgram(real::Loop& loop, RealClient& client, const SubmitFlags& flags,
                const std::vector<SubmissionLine>& lines, const std::vector<GroupId>& groups,
                client::BulkOptions options)
      : Driver(client.ports(), wire::kClientCallCodec),
        loop_(loop),
        cluster_(client.cluster()),
        flags_(flags),
        lines_(lines),
        groups_(groups) {
    open_bulk_submitter(std::move(options));
    client.attach(*this);
  }

  void on_start() override {
    on_progress();
    flush();
  }

  void on_submitted(const client::SubmitOutcome& outcome) override {
    Work& work = works_[outcome.submit.value - 1];
    work.kind = outcome.kind;
    work.id = outcome.id;
    work.time = outcome.time;
    work.refusal = outcome.refusal.value_or(Refusal{});
    if (outcome.error) work.why = std::string(name_of(outcome.error->code)) + ": " + outcome.error->text;
    work.forgotten = outcome.ending == client::SubmitOutcome::Ending::expired;
  }

  void on_progress() override {
    const io::Instant now = ports().clock.now().monotonic;
    while (!interrupted_ && works_.size() < lines_.size() && bulk_submitter()->can_submit()) {
      const SubmissionLine& line = lines_[works_.size()];
      const GroupId group = groups_[works_.size()];
      const auto patience_ms = static_cast<std::int64_t>(line.deadline_ms.value_or(flags_.deadline_ms));
      bulk_submitter()->submit(group, line.record(cluster_), now + io::milliseconds(patience_ms));
      works_.emplace_back().sequence = bulk_submitter()->last_sequence(group);
    }
    print();
    if (bulk_submitter()->idle()) loop_.stop();
  }

  // What was sent is waited for, so that its outcome is known; a second time ends at once.
  void interrupt() {
    if (!std::exchange(interrupted_, true)) return;
    for (Work& work : works_) work.kind = work.kind.value_or(Kind::unknown);
    print();
    loop_.stop();
  }
  bool interrupted() const { return interrupted_; }
  // Of the first lines; the others were not sent.
  const std::vector<Work>& works() const { return works_; }

 private:
  // In the order of the lines.
  void print() {
    if (!flags_.json) return;
    std::string text;  // that it cannot be written is found at the end
    for (; printed_ < works_.size() && works_[printed_].kind; ++printed_) {
      const Work& work = works_[printed_];
      nlohmann::ordered_json object{{"line", printed_ + 1},
                                    {"partition", groups_[printed_].value - 1},
                                    {"sequence", work.sequence.value},
                                    {"outcome", word_for(*work.kind)}};
      if (work.kind == Kind::committed) {
        object["id"] = work.id.value;
        object["time"] = work.time;
      } else if (work.kind == Kind::conflict) {
        const SubmissionLine::Lock lock = lines_[printed_].lock(work.refusal.lock);
        object["lock"] = lock.mode;
        object["key"] = lock.key;
        object["id"] = work.refusal.id.value;
      } else if (work.kind == Kind::stale) {
        object["floor"] = work.refusal.id.value;
      }
      if (!work.why.empty()) object["error"] = work.why;
      text += object.dump() + "\n";
    }
    if (text.empty()) return;
    (void)std::fwrite(text.data(), 1, text.size(), stdout);
    std::fflush(stdout);
  }

  real::Loop& loop_;
  io::ClusterId cluster_;
  const SubmitFlags& flags_;
  const std::vector<SubmissionLine>& lines_;
  const std::vector<GroupId>& groups_;
  std::vector<Work> works_;
  std::size_t printed_ = 0;
  bool interrupted_ = false;
};

// ---- the command

std::string why_not(const Work& work, const SubmissionLine& line, const std::string& repeat) {
  const std::string id = std::to_string(work.refusal.id.value);
  switch (work.kind.value_or(Kind::unknown)) {
    case Kind::conflict: {
      const SubmissionLine::Lock lock = line.lock(work.refusal.lock);
      return "conflicts: transaction " + id + " changed the key '" + shown(lock.key) + "' of its " +
             lock.mode + " lock: apply the feed up to " + id + ", and submit what follows from that";
    }
    case Kind::stale:
      return "is stale: which keys were changed before transaction " + id +
             " is forgotten: apply the feed, and "
             "submit what follows from that";
    case Kind::burned: return "is burned: it never commits";
    case Kind::failed: return "failed: " + work.why;
    default: break;
  }
  return "has an unknown outcome (" + work.why +
         "): " + (work.forgotten ? "look for it with `reel feed`" : repeat);
}

// An id that is not committed can not have been applied. (A node would wait until it knows more; that can be never.)
void check_based_on(real::Loop& loop, RealClient& client, const std::vector<SubmissionLine>& lines,
                    const std::vector<GroupId>& groups, io::Duration patience) {
  std::map<std::uint32_t, TxnId> ends;
  for (std::size_t line = 0; line < lines.size(); ++line) {
    if (!lines[line].based_on) continue;
    const std::uint32_t partition = groups[line].value - 1;
    if (!ends.contains(partition)) {
      const HighWaterCall call{GroupId(partition + 1), true};
      const ClientReply reply = insist(loop, client, call, patience, "nothing was sent");
      if (const auto* error = std::get_if<CallError>(&reply)) {
        refuse(std::string("the cluster refused (") + reel::name_of(error->code) + "): " + error->text);
      }
      const auto* result = std::get_if<HighWaterResult>(&reply);
      ends[partition] = result == nullptr ? TxnId(UINT64_MAX) : result->high_water;
    }
    if (*lines[line].based_on < ends[partition]) continue;
    refuse("line " + std::to_string(line + 1) + " is based on " +
           std::to_string(lines[line].based_on->value) + ", which is not in the log of partition " +
           std::to_string(partition) + ": it has " + std::to_string(ends[partition].value) +
           " transactions; nothing was sent");
  }
}

// What a repetition has to be told.
std::string opened_text(const Partitions& partitions) {
  std::string text;
  for (const auto& [group, partition] : partitions) {
    text += (text.empty() ? "" : ",") + std::to_string(group.value - 1) + "=" +
            std::to_string(partition.opened.value);
  }
  return text;
}

Exit report(const SubmitFlags& flags, const std::vector<SubmissionLine>& lines,
            const std::vector<Work>& works, const SessionId& session, const std::string& opened,
            bool interrupted) {
  const auto count = [&works](Kind kind) {
    return static_cast<std::size_t>(std::ranges::count(works, kind, &Work::kind));
  };
  const std::size_t committed = count(Kind::committed);
  if (flags.json) {
    nlohmann::ordered_json object{{"session", text_of(session)}, {"opened", opened}, {"lines", lines.size()}};
    for (const Kind kind :
         {Kind::committed, Kind::conflict, Kind::stale, Kind::burned, Kind::failed, Kind::unknown})
      object[word_for(kind)] = count(kind);
    object["unsent"] = lines.size() - works.size();
    fmt::print("{}\n", object.dump());
  } else {
    fmt::print("session {}: {} of {} committed\n", text_of(session), committed, lines.size());
  }
  std::fflush(stdout);
  if (committed == lines.size()) return Exit::ok;
  const std::string repeat = "repeat the command with --session " + text_of(session) + " --opened " + opened;
  if (interrupted || works.size() < lines.size()) {
    refuse((interrupted ? "interrupted; " : "a node has refused the token; ") + std::to_string(committed) +
           " of " + std::to_string(lines.size()) + " were committed: " + repeat);
  }
  const auto first =
      std::ranges::find_if(works, [](const Work& work) { return work.kind != Kind::committed; });
  const auto line = static_cast<std::size_t>(first - works.begin());
  refuse(std::to_string(lines.size() - committed) + " of " + std::to_string(lines.size()) +
         " were not committed; line " + std::to_string(line + 1) + " " +
         why_not(*first, lines[line], repeat));
}

void check(const SubmitFlags& flags) {
  if (flags.outstanding < 1 || flags.outstanding > log::kSessionWindow / 2) {
    misuse("--outstanding must be from 1 to " + std::to_string(log::kSessionWindow / 2));
  }
  if (flags.deadline_ms < 1 || flags.deadline_ms > 86'400'000)
    misuse("--deadline-ms must be from 1 to 86400000");
  if (!flags.session.empty() && !parse_session(flags.session)) {
    misuse("--session is '" + shown(flags.session) +
           "', which is neither 32 hexadecimal digits nor HIGH:LOW");
  }
  if (flags.session.empty() && !flags.opened.empty()) {
    misuse("--opened is of a session that was used before: give its --session");
  }
}

Exit submit(const SubmitFlags& flags) {
  check(flags);
  const std::map<std::uint32_t, Index> opened = parse_opened(flags.opened);
  const std::vector<SubmissionLine> lines = parse_input(flags.file);
  const bool keyed =
      std::any_of(lines.begin(), lines.end(), [](const auto& line) { return line.key.has_value(); });
  if (keyed && flags.partitions == 0) {
    misuse(
        "a line has a key: say by --partitions over how many partitions keys are spread, always the same "
        "number");
  }
  real::Loop::capture_stop_signals();
  real::Loop loop;
  SubmitProgram* submitting = nullptr;
  loop.on_stop_signal([&](int) { submitting == nullptr ? loop.stop() : submitting->interrupt(); });
  RealClient client(loop, flags.connect);
  const std::vector<GroupId> groups = groups_of(lines, flags.partitions);
  const io::Duration patience = io::milliseconds(static_cast<std::int64_t>(flags.deadline_ms));
  Partitions partitions = look_ahead(loop, client, groups, patience);
  if (!flags.session.empty()) {
    for (auto& [group, partition] : partitions) {
      const auto said = opened.find(group.value - 1);
      partition.opened = said == opened.end() ? Index() : said->second;
    }
  }
  const std::uint64_t drawn = random_bits();
  const SessionId session =
      flags.session.empty() ? SessionId{drawn, random_bits()} : *parse_session(flags.session);
  if (!groups.empty()) check_token(loop, client, {groups.front(), session, Index(), Sequence(1), false});
  check_based_on(loop, client, lines, groups, patience);
  if (loop.heard_stop_signal()) refuse("interrupted: nothing was sent");
  SubmitProgram program(loop, client, flags, lines, groups,
                        {client.everyone(), session, partitions, flags.outstanding});
  submitting = &program;
  if (!lines.empty()) {
    program.on_start();
    loop.run();
  }
  return report(flags, lines, program.works(), session, opened_text(partitions), program.interrupted());
}

}  // namespace

void add_submit(CLI::App& app, Run& run) {
  CLI::App* command = app.add_subcommand(
      "submit",
      "Append a file of transactions, one JSON object per line, each with its own partition and locks.\n"
      "Lines are independent: they may commit in another order, and each has its own outcome");
  command->footer(
      "Example: reel submit transfers.jsonl --json --token-file reel-data/token, where a line is\n"
      "         {\"partition\": 0, \"data\": \"withdraw ann 30\", \"write\": [\"account/ann\"], "
      "\"based_on\": 2}\n"
      "         with any of: partition or key, header, data or data_base64, write, read, append, based_on,\n"
      "         deadline_ms");
  auto flags = std::make_shared<SubmitFlags>();
  command->add_option("FILE", flags->file, "the file, or - for standard input")->required();
  add_connect_flags(*command, flags->connect);
  command->add_option("--partitions", flags->partitions,
                      "over how many partitions keys are spread; the same number always, or keys move");
  command->add_option(
      "--session", flags->session,
      "the session, 32 hexadecimal digits or HIGH:LOW (default: a new one). Repeat a command with its "
      "session and file, of at most 16384 lines for each partition, within a day, and it happens once");
  command->add_option("--opened", flags->opened, "as `reel submit --json` printed it for the session");
  command->add_option("--outstanding", flags->outstanding, "lines without an answer at once; 1: in order")
      ->capture_default_str();
  command->add_option("--deadline-ms", flags->deadline_ms, "of lines that have none: then they are burned")
      ->capture_default_str();
  command->add_flag("--json", flags->json, "one JSON object for each line, in order, and one at the end");
  command->callback([flags, &run] { run = [flags] { return submit(*flags); }; });
}

}  // namespace reel::harness
