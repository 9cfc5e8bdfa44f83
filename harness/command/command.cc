#include "harness/command/command.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <exception>
#include <memory>
#include <new>
#include <string_view>

#include "harness/process/streams.h"

namespace reel::harness {
namespace {

// CLI11 takes "-1" and what is too large for the largest number.
void check_numbers(CLI::App& app) {
  for (CLI::Option* option : app.get_options()) {
    const std::string type = option->get_type_name();
    if (!type.starts_with("UINT")) continue;
    // It would be read in base 8, and be another number.
    option->check(CLI::Validator(
        [](const std::string& text) {
          const bool octal = text.size() > 1 && text[0] == '0' && text[1] >= '0' && text[1] <= '9';
          return octal ? "'" + text + "' begins with 0: leave that out" : std::string();
        },
        ""));
    if (type != "UINT") continue;
    option->check(CLI::Validator(
        [](const std::string& text) {
          std::uint64_t number = 0;
          const bool hex = text.starts_with("0x");  // masks are easier to read so
          const char* digits = text.data() + (hex ? 2 : 0);
          const auto [end, error] = std::from_chars(digits, text.data() + text.size(), number, hex ? 16 : 10);
          const bool good = error == std::errc() && end == text.data() + text.size();
          return good ? std::string() : "'" + text + "' is not a whole number from 0 to 2^64 - 1";
        },
        ""));
  }
  for (CLI::App* command : app.get_subcommands([](CLI::App*) { return true; })) check_numbers(*command);
}

// How far the words name commands, and the first word that does not.
struct Reached {
  const CLI::App* command;
  std::string name;
  std::string_view next;
};
Reached reached_by(const CLI::App& app, int argc, char** argv) {
  Reached reached{&app, app.get_name(), {}};
  for (int i = 1; i < argc; ++i) {
    const auto named = reached.command->get_subcommands(
        [word = std::string_view(argv[i])](const CLI::App* command) { return command->get_name() == word; });
    if (named.empty()) {
      reached.next = argv[i];
      break;
    }
    reached.command = named.front();
    reached.name += " " + reached.command->get_name();
  }
  return reached;
}

std::string what_is_wrong(const CLI::ParseError& error, const Reached& reached) {
  std::string text = error.what();
  const bool wants_command = reached.command->get_require_subcommand_min() > 0;
  if (wants_command && reached.next.empty()) {
    text = "`" + reached.name + "` needs a command";
  } else if (wants_command) {
    text = "`" + reached.name + "` knows no " + (reached.next.starts_with("-") ? "flag" : "command") + " '" +
           std::string(reached.next) + "'";
  } else if (dynamic_cast<const CLI::ExtrasError*>(&error) != nullptr) {
    const std::size_t colon = text.rfind(": ");
    if (colon != std::string::npos) text = "`" + reached.name + "` does not know " + text.substr(colon + 2);
  }
  std::replace(text.begin(), text.end(), '\n', ' ');
  return text;
}

}  // namespace

std::uint32_t processes_of(std::uint32_t jobs) {
  return jobs != 0 ? jobs : static_cast<std::uint32_t>(std::max(1L, sysconf(_SC_NPROCESSORS_ONLN)));
}

void add_bench_node(CLI::App& bench, Run& run, const std::string& name,
                    Exit (*serve)(const std::string& config)) {
  CLI::App* node = bench.add_subcommand(name, "One process of a benchmark");
  node->group("");  // hidden
  auto config = std::make_shared<std::string>();
  node->add_option("--config", *config, "its configuration")->required();
  node->callback([config, serve, &run] { run = [config, serve] { return serve(*config); }; });
}

int run_command_line(CLI::App& app, Run& run, int argc, char** argv) {
  prepare_standard_streams();
  std::signal(SIGCHLD, SIG_DFL);  // where it is inherited as ignored, every child seems to have ended well
  std::signal(SIGXFSZ, SIG_IGN);  // a write beyond `ulimit -f` fails as one to a full disk does
  check_numbers(app);
  try {
    app.parse(argc, argv);
  } catch (const CLI::Success& wanted) {  // --help, --version
    return app.exit(wanted);
  } catch (const CLI::ParseError& error) {
    const Reached reached = reached_by(app, argc, argv);
    std::fprintf(stderr, "reel: %s; see `%s --help`\n", what_is_wrong(error, reached).c_str(),
                 reached.name.c_str());
    return static_cast<int>(Exit::usage);
  }
  try {
    const Exit exit = run();
    errno = 0;
    if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) {
      const std::string why = errno == 0 ? "" : std::string(" (") + std::strerror(errno) + ")";
      refuse("writing the output failed" + why + ": what was done is done, but not all of it was said");
    }
    return static_cast<int>(exit);
  } catch (const CommandError& error) {
    std::fprintf(stderr, "reel: %s\n", error.text.c_str());
    return static_cast<int>(error.code);
  } catch (const std::exception& error) {
    if (std::ferror(stdout) != 0) {
      std::fprintf(stderr, "reel: writing the output failed: %s\n", error.what());
    } else {
      std::fprintf(stderr, "reel: %s\n", words_of(error).c_str());
    }
    return static_cast<int>(Exit::finding);
  }
}

}  // namespace reel::harness
