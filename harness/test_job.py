#!/usr/bin/env python3
"""The stages of harness/test. Each has a limit in seconds; all together stay below the budget of the whole.

What is counted: every ctest test, and every build, check and campaign as one. A stage that could not run because an
earlier one failed, or because time was up, counts as failed: silence is not success. Only the last campaigns of CI, which find
more the longer they run, are left out when a slow machine has no time for them: they take turns then, and the end says which.
"""

import contextlib
import itertools
import os
import re
import signal
import subprocess
import sys
import time
import xml.etree.ElementTree as xml
import zlib
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BUILD = ROOT / "build"

BUDGET_S = 25 * 60
BUDGET_CI_S = 84 * 60
AIM_CI_S = 60 * 60  # a campaign that would end later waits for its turn
RESERVE_S = 15  # for the summary and for processes to die
HUNT_MIN_S, HUNT_MAX_S = 8 * 60, 15 * 60  # of planted bugs
AFTER_HUNT_S = 10 * 60
LONG_TEST_S = 1.0  # without sanitizers; with them it takes several times that
TURNS_OF_LONG_TESTS = 4
LAST_WORDS = 25  # lines of a failed test or stage that the summary says again
LAST_SPEAKERS = 8  # for so many of them

FAULT_CLASSES = ("net", "disk", "clock", "node", "client", "admin", "load")
# Simulations, of which a stage of their own has more, and programs that start real nodes by the dozen, which want three cores' worth
# of work each under sanitizers; one installs a package, which nobody links with sanitizers inside. And the largest search with
# healing, minutes there; a smaller one with a lost disk is among Changes.
NOT_SANITIZED = (r"^(backup|bad_days|durability|torture|bench|client_library|golden_traces)$|^CrashEnumeration\.WithSplitSectors$"
                 r"|^(Noticed|Shrink|Situations|Simulation|Refinement)[./]|^Liveness\.NoLostDiskIsADeadEnd$")
SCRIPTS = ("harness/install", "harness/build", "harness/run", "harness/test", "harness/tune", "harness/checks/format",
           "harness/checks/replay_traces", ".ci/run", "fuzz/run_fuzzers")


class Run:
    def __init__(self, budget_s):
        self.started = time.monotonic()
        self.deadline = self.started + budget_s - RESERVE_S
        self.passed = 0
        self.failed = []
        self.left_out = []
        self.stages = {}
        self.words = {}  # the last ones of each test or stage that failed

    def elapsed(self):
        return time.monotonic() - self.started

    def left(self):
        return int(self.deadline - time.monotonic())

    def say(self, text):
        print(text, flush=True)

    def remember(self, name, output):
        """What something said that failed, for the summary."""
        if len(self.words) < LAST_SPEAKERS:
            self.words[name] = output.strip().splitlines()[-LAST_WORDS:]

    def stage(self, name, command, limit_s, needs=(), count=None):
        """Runs one stage and counts it, or what count() says it consists of. True if all of it passed."""
        broken = [each for each in needs if not self.stages.get(each)]
        left = self.left()
        self.say(f"\n== {name}  [{self.elapsed():.0f} s]")
        if broken or left < 1:
            reason = f"{broken[0]} failed" if broken else "the time is up"
            self.say(f"not run: {reason}")
            self.failed.append(f"{name} (not run: {reason})")
            self.stages[name] = False
            return False
        status, output = run_limited([str(part) for part in command], min(limit_s, left))
        passed, failed = count(status, output) if count else ((0, [name]) if status else (1, []))
        shown = output if failed or not count else ""
        if shown.strip():
            self.say(shown.strip())
        self.passed += passed
        self.failed += failed
        if any(each not in self.words for each in failed):
            self.remember(name, shown)
        self.stages[name] = status == 0 and not failed
        return self.stages[name]

    def campaign(self, name, command, seconds, needs=(), is_due=True):
        """A stage that takes about so long, if there is time for it: within the budget if it is due, else within the aim."""
        left = self.left() if is_due else int(AIM_CI_S - self.elapsed())
        if left < 1.5 * seconds:
            self.say(f"\n== {name}  [{self.elapsed():.0f} s]\nleft out: {max(0, left)} s are left")
            self.left_out.append(name)
            return
        self.stage(name, command, 3 * seconds, needs)

    @contextlib.contextmanager
    def on_idle_cores(self, command):
        """A head start for a later stage, which does the same and is judged. What runs meanwhile goes first."""
        process = start(["nice", "-n", "19", *command], subprocess.DEVNULL)
        try:
            yield
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(max(0, self.left()))
        finally:
            end_group(process)

    def summary(self):
        for name, lines in self.words.items():  # again: whoever reads a long output reads its end
            self.say(f"\n== the end of {name}")
            for line in lines:
                self.say(line)
        self.say(f"\n== all  [{self.elapsed():.0f} s]")
        for name in self.left_out:
            self.say(f"left out for lack of time: {name}")
        for name in self.failed:
            self.say(f"FAILED: {name}")
        self.say(f"{self.passed} passed, {len(self.failed)} failed")
        return 1 if self.failed else 0


def start(command, output):
    """In a process group of its own, but no such session: Linux shares the processor among sessions first, however nice they are."""
    return subprocess.Popen(command, cwd=ROOT, stdout=output, stderr=subprocess.STDOUT, text=True, errors="replace",
                            process_group=0, stdin=subprocess.DEVNULL)


def run_limited(command, limit_s):
    """(exit status, output). A command that takes longer than its limit dies with all its children."""
    process = start(command, subprocess.PIPE)
    try:
        output, _ = process.communicate(timeout=limit_s)
        return process.returncode, output
    except subprocess.TimeoutExpired:
        end_group(process)
        output, _ = process.communicate()
        return 1, f"{output}\nstopped after its limit of {limit_s} s: {' '.join(command)}"
    except BaseException:
        end_group(process)
        raise


def end_group(process):
    try:
        os.killpg(process.pid, signal.SIGKILL)
    except ProcessLookupError:
        pass


def ctest(run, name, build, limit_s, needs, *selection):
    report = build / "ctest.xml"
    report.unlink(missing_ok=True)
    command = ["ctest", "--test-dir", build, "-j", os.cpu_count(), "--output-on-failure", "--output-junit", report,
               "--no-tests=error", *selection]

    def count(status, output):
        if not report.is_file():
            return 0, [f"{name} (ctest wrote no report)"]
        by_status = {}
        for case in xml.parse(report).getroot().findall("testcase"):
            by_status.setdefault(case.get("status"), []).append(case.get("name"))
            if case.get("status") == "fail":
                run.remember(case.get("name"), case.findtext("system-out", ""))
        passed = len(by_status.pop("run", []))
        bad = by_status.pop("fail", [])
        skipped = [each for names in by_status.values() for each in names]
        run.say(f"{passed} passed, {len(bad)} failed" + (f", skipped: {', '.join(skipped)}" if skipped else ""))
        if status and not bad:
            bad = [f"{name} (ctest ended with status {status})"]
        return passed, bad

    return run.stage(name, command, limit_s, needs, count)


def build_stage(run, preset, targets, limit_s):
    return run.stage(f"build {preset}", ["harness/build", preset, *targets], limit_s)


def checks(run):
    folder = Path("harness/checks")
    run.stage("the checks themselves", [folder / "checks_test.py"], 60)
    run.stage("mutants", ["fuzz/mutation/mutation_test.py"], 60)
    run.stage("comparison of strategies", ["fuzz/planted/compare_test.py"], 30)
    run.stage("scripts", ["shellcheck", *SCRIPTS], 60)
    run.stage("housekeeping", [folder / "housekeeping.py"], 30)
    run.stage("format", [folder / "format"], 60)
    run.stage("determinism", [folder / "determinism.py"], 60)
    run.stage("includes", [folder / "includes.py", BUILD / "release"], 60, ["build release"])
    run.stage("symbols", [folder / "symbols.py", BUILD / "release"], 120, ["build release"])


def program(preset, name):
    """A shell command's worth of path, found when the stage runs; the build before it has made it."""
    found = subprocess.run(["harness/build", "--path", preset, name], cwd=ROOT, capture_output=True, text=True)
    return found.stdout.strip() or f"build/{preset}/{name}"


def by_hand(run):
    run.stage("build the programs", ["harness/build", "release", "end_to_end"], 2400)
    with run.on_idle_cores(["harness/build", "release"]):
        ctest(run, "tests of the programs", BUILD / "release/harness/end_to_end", 1800, ["build the programs"])
    build_stage(run, "release", [], 2400)
    checks(run)
    ctest(run, "tests", BUILD / "release", 1800, ["build release"], "--label-exclude", "real")
    reel = program("release", "reel")
    run.stage("simulation", [reel, "sim", "--seeds", "1..200"], 300, ["build release"])
    run.stage("simulation at sites", [reel, "sim", "--seeds", "1..200", "--strategy", "sites"], 300, ["build release"])


def commit_number():
    done = subprocess.run(["git", "rev-list", "--count", "HEAD"], cwd=ROOT, capture_output=True, text=True)
    return int(done.stdout or 0)


def long_tests_off_turn(report, number):
    """Patterns for those that took long by this report of ctest, and are for another commit's sanitizers.

    They pass the same code again and again, and have all just passed without sanitizers.
    """
    cases = xml.parse(report).getroot().findall("testcase") if report.is_file() else []
    names = [case.get("name") for case in cases if float(case.get("time", 0)) > LONG_TEST_S]
    return [f"^{re.escape(name)}$" for name in names
            if (zlib.crc32(name.encode()) + number) % TURNS_OF_LONG_TESTS != 0 and not re.search(NOT_SANITIZED, name)]


def deeper(run):
    """What CI adds. Seeds, classes of faults and the eighth of the planted bugs rotate with the number of commits, so a failure can be repeated.

    The machines that run this differ by a factor of four from hour to hour: campaigns end by time, not by number.
    """
    number = commit_number()
    first = 1_000_000 + 10_000 * number
    new_seeds = ["sim", "--seeds", f"{first}..{first + 499}", "--minutes"]
    run.stage("new seeds", [program("release", "reel"), *new_seeds, "2.5"], 400, ["build release"])
    run.stage("new seeds at sites", [program("release", "reel"), *new_seeds, "2.5", "--strategy", "sites"], 400, ["build release"])
    # In a whole storm some work seldom gets far enough to go wrong (sim/README.md).
    themes = [",".join(classes) for classes in itertools.combinations(FAULT_CLASSES, 3)]
    theme = themes[number % len(themes)]
    run.stage(f"harsh seeds with {theme}", [program("release", "reel"), "sim", "--seeds", f"{first}..{first + 399}",
                                            "--minutes", "1", "--setting", "harsh", "--faults", theme],
              400, ["build release"])
    # Two faults of one page need many boots, and little else.
    run.stage("damage at the boots of a lone node",
              [program("release", "reel"), "sim", "--seeds", f"{first}..{first + 1899}", "--minutes", "0.7", "--nodes", "1",
               "--workload", "lists", "--mode", "unbounded", "--setting", "harsh", "--strategy", "sites",
               "--faults", "disk.rot,disk.latent,disk.lost_write,disk.eio,node.crash,node.crash_loop"], 400, ["build release"])
    build_stage(run, "asan", [], 2400)
    # The same is found, and no stack is walked for each allocation. Run a failing test by hand for the whole stack of an allocation.
    os.environ.setdefault("ASAN_OPTIONS", "malloc_context_size=3")
    off_turn = long_tests_off_turn(BUILD / "release/ctest.xml", number)
    run.say(f"\n{len(off_turn)} long tests run under sanitizers with other commits")
    ctest(run, "tests under sanitizers", BUILD / "asan", 1800, ["build asan"], "--exclude-regex", "|".join([NOT_SANITIZED, *off_turn]))
    sanitized = program("asan", "reel-sim")
    # Another compiler, hardly any optimisation, and every allocation elsewhere.
    run.campaign("identity", ["harness/checks/identity.py", f"{program('release', 'reel')}=30", f"{sanitized}=30"], 120,
                 ["build release", "build asan"])
    # After both builds: they leave in the compiler's cache all that it needs but the node. It ends when its share is hunted; a
    # slow machine hunts what it has time for beside the campaigns that follow.
    seconds = max(HUNT_MIN_S, min(HUNT_MAX_S, run.left() - AFTER_HUNT_S))
    run.campaign("planted bugs", ["fuzz/planted/run", "--no-assertions", "--share", f"{number % 8}/8",
                                  "--minutes", f"{seconds / 60:.1f}"], seconds)
    last = [("tidy", ["harness/checks/tidy.py", BUILD / "release", "180"], 200, ["build release"]),
            ("fuzzing", ["fuzz/run_fuzzers", "10"], 120, ["build asan"]),
            ("seeds under sanitizers", [sanitized, *new_seeds, "3"], 200, ["build asan"]),
            ("traces against their bugs", ["fuzz/planted/run", "--no-assertions", "--traces", "--minutes", "4"], 300)]
    for place in range(len(last)):
        run.campaign(*last[(number + place) % len(last)], is_due=place == 0)


def main():
    in_ci = os.environ.get("CI") == "true"
    run = Run(BUDGET_CI_S if in_ci else BUDGET_S)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    try:
        by_hand(run)
        if in_ci:
            deeper(run)
        else:
            reel = program("release", "reel")
            run.stage("identity", ["harness/checks/identity.py", f"{reel}=20"], 120, ["build release"])
    except KeyboardInterrupt:
        run.failed.append("interrupted")
    finally:
        status = run.summary()
    return status


if __name__ == "__main__":
    sys.exit(main())
