#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "harness/command/admin.h"
#include "harness/command/connect_flags.h"
#include "harness/real/insistent_call.h"

namespace reel::harness {
namespace {

struct RetentionFlags {
  ConnectFlags connect;
  std::uint32_t partition = 0;
  std::uint64_t bytes = 0;
  std::uint64_t age_s = 0;
  std::uint64_t before = 0;
  bool once_read = false;
  bool json = false;
  bool none = false;
};

constexpr std::uint64_t kAgeMax = 100ull * 365 * 86400;  // seconds

std::string text_of_bytes(std::uint64_t bytes) {
  return bytes == 0 ? "any" : bytes < 1024 ? fmt::format("{} B", bytes) : fmt::format("{} KiB", bytes >> 10);
}

std::string text_of_age(io::Duration age) {
  const std::int64_t seconds = age.ns / 1'000'000'000;
  if (seconds == 0) return "any";
  for (const auto& [unit, length] : {std::pair{'d', 86400}, std::pair{'h', 3600}, std::pair{'m', 60}}) {
    if (seconds % length == 0) return fmt::format("{}{}", seconds / length, unit);
  }
  return fmt::format("{}s", seconds);
}

std::string text_of_others(const HistoryLimits& limits) {
  std::string text = limits.once_read ? "read" : "";
  if (limits.before > TxnId())
    text += (text.empty() ? "before " : ", before ") + std::to_string(limits.before.value);
  return text.empty() ? "-" : text;
}

void print(const RetentionResult& result, bool json) {
  if (!json) {
    fmt::print("{:>9} {:>14} {:>10} {:>14} {:>17}  {}\n", "partition", "bytes at most", "age", "drops too",
               "first transaction", "kept for");
  }
  nlohmann::ordered_json all = nlohmann::ordered_json::array();
  for (const PartitionRetention& one : result.partitions) {
    all.push_back({{"partition", one.group.value - 1},
                   {"bytes_max", one.limits.bytes_max},
                   {"age_max_s", one.limits.age_max.ns / 1'000'000'000},
                   {"once_read", one.limits.once_read},
                   {"before", one.limits.before.value},
                   {"low_water", one.low_water.value},
                   {"kept_for", one.kept_for}});
    if (json) continue;
    fmt::print("{:>9} {:>14} {:>10} {:>14} {:>17}  {}\n", one.group.value - 1,
               text_of_bytes(one.limits.bytes_max), text_of_age(one.limits.age_max),
               text_of_others(one.limits), one.low_water.value, one.kept_for.empty() ? "-" : one.kept_for);
  }
  if (json) fmt::print("{}\n", nlohmann::ordered_json{{"partitions", all}}.dump());
}

Exit retention(const RetentionFlags& flags, const RetentionCall& call) {
  real::Loop loop;
  RealClient client(loop, flags.connect, kOperatorPatience);
  const ClientReply reply = insist(
      loop, client, call, kOperatorPatience,
      call.limits ? "the limits may be set or not, see `reel admin retention`" : "the limits of history");
  if (const auto* error = std::get_if<CallError>(&reply)) {
    refuse("the cluster refused (" + std::string(name_of(error->code)) + "): " + error->text);
  }
  const auto* result = std::get_if<RetentionResult>(&reply);
  if (result == nullptr) refuse("the node answered with something else: check its version");
  print(*result, flags.json);
  return Exit::ok;
}

// What of them is given; nothing: they are only shown.
std::optional<HistoryLimits> limits_of(const CLI::App& command, const RetentionFlags& flags) {
  const bool any =
      std::ranges::any_of(std::array{"--bytes", "--age", "--once-read", "--before", "--none"},
                          [&command](const char* name) { return command.get_option(name)->count() > 0; });
  if (!any) return std::nullopt;
  return HistoryLimits{flags.bytes, io::seconds(static_cast<std::int64_t>(flags.age_s)), flags.once_read,
                       TxnId(flags.before)};
}

void add_limits(CLI::App& command, CLI::Option* partition, RetentionFlags& flags) {
  CLI::Option* bytes =
      command
          .add_option("--bytes", flags.bytes, "on the disk of each node, like 500MiB; the oldest goes first")
          ->transform(CLI::AsSizeValue(false))
          ->check(CLI::PositiveNumber);
  const std::map<std::string, std::uint64_t> units{{"s", 1}, {"m", 60}, {"h", 3600}, {"d", 86400}};
  CLI::Option* age =
      command.add_option("--age", flags.age_s, "of transactions, like 90s, 30m, 12h or 7d")
          ->transform(CLI::AsNumberWithUnit(units, CLI::AsNumberWithUnit::UNIT_REQUIRED, "AGE"))
          ->check(CLI::Range(std::uint64_t{1}, kAgeMax));
  CLI::Option* once_read =
      command.add_flag("--once-read", flags.once_read, "what all reader groups have read goes");
  CLI::Option* before =
      command
          .add_option("--before", flags.before, "what precedes this transaction goes; of one partition only")
          ->check(CLI::PositiveNumber)
          ->needs(partition);
  CLI::Option* none = command.add_flag("--none", flags.none, "no limit: everything is kept from now on");
  none->excludes(bytes)->excludes(age)->excludes(once_read)->excludes(before);
}

}  // namespace

void add_admin_retention(CLI::App& admin, Run& run) {
  CLI::App* command =
      admin.add_subcommand("retention",
                           "Show or limit the history that partitions keep; a limit that is not "
                           "given is lifted. What a reader "
                           "group has not read stays, and so does what nodes need "
                           "themselves");
  command->footer(
      "Example: reel admin retention --token-file reel-data/token\n"
      "         reel admin retention --bytes 100GiB --age 30d --token-file reel-data/token\n"
      "         reel admin retention 0 --once-read --before 120000 --token-file reel-data/token\n"
      "         reel admin retention 2 --none --json --token-file reel-data/token");
  auto flags = std::make_shared<RetentionFlags>();
  add_connect_flags(*command, flags->connect);
  CLI::Option* partition =
      command
          ->add_option("partition", flags->partition, "its number, from 0; all, and later ones, if left out")
          ->check(CLI::Range(0u, kGroupsMax - 1));
  add_limits(*command, partition, *flags);
  command->add_flag("--json", flags->json, "one JSON object");
  command->callback([=, &run] {
    RetentionCall call;
    if (partition->count() > 0) call.group = GroupId(flags->partition + 1);
    call.limits = limits_of(*command, *flags);
    run = [flags, call] { return retention(*flags, call); };
  });
}

}  // namespace reel::harness
