// reel-sim: the simulator alone. It needs no Cap'n Proto and no liburing, so builds with a planted bug stay cheap.
#include "harness/command/command.h"

int main(int argc, char** argv) {
  CLI::App app("Reel's simulator: seeded runs of a whole cluster under faults", "reel-sim");
  reel::harness::Run run;
  reel::harness::add_sim(app, run);
  reel::harness::add_replay(app, run);
  reel::harness::add_trace(app, run);
  reel::harness::add_shrink(app, run);
  reel::harness::add_explore(app, run);
  CLI::App* bench = app.add_subcommand("bench", "Measure this build of the simulator");
  bench->footer("Example: reel-sim bench sim --nodes 3 --json");
  bench->require_subcommand(1);
  reel::harness::add_bench_sim(*bench, run);
  app.require_subcommand(1);
  return reel::harness::run_command_line(app, run, argc, argv);
}
