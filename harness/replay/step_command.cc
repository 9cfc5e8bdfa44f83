#include "harness/replay/step_command.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <sstream>

#include "harness/process/streams.h"

namespace reel::harness {
namespace {

constexpr std::size_t kCommandMax = 256;
constexpr const char* kCommands = "next [N], back [N], go MOMENT, inspect [MACHINE], quit";

bool read_line(int in, std::string& line) {
  if (isatty(in) != 0) std::printf("(n)ext [N], (b)ack [N], (g)o MOMENT, (i)nspect [MACHINE], (q)uit > ");
  std::fflush(stdout);
  while (line.size() < kCommandMax) {
    char c = 0;
    if (read_some(in, {&c, 1}).value_or(0) == 0) return !line.empty();
    if (c == '\n') return true;
    line += c;
  }
  return true;
}

std::expected<StepCommand, std::string> step_command_of(const std::string& line, std::uint64_t here) {
  using Verb = StepCommand::Verb;
  std::string verb;
  std::string argument;
  std::istringstream words(line.substr(0, line.find_last_not_of(" \t\r") + 1));
  std::getline(words >> verb >> std::ws, argument);
  if (verb == "?" || verb == "help") return std::unexpected(kCommands);
  if (verb == "q" || verb == "quit") return StepCommand{Verb::quit};
  if (verb == "i" || verb == "inspect") return StepCommand{Verb::inspect, {}, argument};
  const auto moment = parse_moment(argument);
  if (verb == "g" || verb == "go") {
    if (!moment) return std::unexpected(moment.error());
    return StepCommand{Verb::go, *moment};
  }
  const bool back = verb == "b" || verb == "back";
  const auto count = argument.empty() ? std::optional<std::uint64_t>(1) : moment.value_or(Moment{}).events;
  if (!count || (!back && verb != "n" && verb != "next" && !verb.empty())) {
    return std::unexpected("'" + line + "' is no command: " + kCommands);
  }
  const std::uint64_t there =
      back ? here - std::min(*count, here) : here + std::min(*count, UINT64_MAX - here);
  return StepCommand{Verb::go, {there, {}}};
}

}  // namespace

StepCommand read_step_command(int in, std::uint64_t here) {
  for (std::string line; read_line(in, line); line.clear()) {
    const auto command = step_command_of(line, here);
    if (command) return *command;
    std::printf("%s\n", command.error().c_str());
  }
  return {};
}

}  // namespace reel::harness
