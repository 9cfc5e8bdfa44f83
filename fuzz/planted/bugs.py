"""Planted bugs as their headers describe them (`run --help`), the choice among them, and what the simulator says of one."""

import argparse
import json
import re
from collections import namedtuple
from pathlib import Path

from copies import Failure, run

SIMULATOR = "reel-sim"
SCENARIOS = "harness_scenarios_test"
SEED_CPU_S = 30  # a seed takes a fraction of a second; a bug may make one endless

FailingRun = namedtuple("FailingRun", "seed respin oracle")


class Bug:
    def __init__(self, path):
        self.path = path
        self.name = path.stem
        text = path.read_text()
        self.sources = re.findall(r"^\+\+\+ b/(\S+\.cc)\b", text, re.M)
        head = text.split("\ndiff --git ", 1)[0].split("\n--- ", 1)[0]
        fields = dict(re.findall(r"^(\w+):[ \t]*(.+?)[ \t]*$", head, re.M))
        try:
            self.sentence = fields["Bug"]
            self.fuzzer = fields.get("Fuzzer")
            self.property = fields.get("Property")
            self.scenarios = fields.get("Scenario", "").split()
            self.trace, _, self.traced = fields.get("Trace", "").partition(" ")
            is_due = "\n+++ b/node/raft/" in text and "Unexplored" not in fields
            self.explore = fields["Explore"].split() if is_due or "Explore" in fields else None
            self.explored = fields["Explored"].split() if self.explore is not None else []
            hunted = self.fuzzer or self.property or "Oracle" in fields or not (self.scenarios or self.explore or self.trace)
            self.limit = int(fields["Seconds" if self.fuzzer else "Seeds"]) if hunted else 0
            self.oracles = fields["Oracle"].split() if hunted and not (self.fuzzer or self.property) else []
        except KeyError as missing:
            raise Failure(f"{path.name}: its header has no line {missing.args[0]}:") from None
        self.arguments = fields.get("Arguments", "").split()

    def programs(self):
        """Those that hunt it, but for a fuzzer."""
        simulates = self.oracles or self.trace or self.explore is not None
        return {name for name, hunts in ((SIMULATOR, simulates), (SCENARIOS, self.scenarios), (self.property, self.property)) if hunts}


def read_bugs():
    return [Bug(path) for path in sorted(Path(__file__).resolve().parent.glob("*.patch"))]


def share(text):
    if not re.fullmatch(r"\d+/[1-9]\d*", text):
        raise argparse.ArgumentTypeError("a share is I/N, as in 0/3")
    return text


def select(bugs, names, its_share):
    """Those of these names; without any, that share; without one, all."""
    if names:
        known = {bug.name for bug in bugs}
        if unknown := [name for name in names if name not in known]:
            raise Failure(f"there is no planted bug {unknown[0]} to be hunted in this way; `run --list` shows all")
        return [bug for bug in bugs if bug.name in names]
    if its_share:
        part, parts = (int(number) for number in its_share.split("/"))
        return bugs[part % parts::parts]
    return bugs


def campaign(program, first, *arguments):
    """The first FailingRun of each kind that reel-sim sim reports; its own death is put down to the first seed."""
    done = run(program, "sim", "--json", *arguments)
    try:
        report = json.loads(done.stdout.strip().splitlines()[-1])
        failing = [FailingRun(each["first_seed"], each["first_respin"], each["oracle"]) for each in report["failing"]]
    except (ValueError, IndexError, KeyError):
        if done.returncode < 0:
            return [FailingRun(first, 0, "crash")]
        words = (done.stderr.strip().splitlines() or ["it said nothing"])[-1]
        raise Failure(f"reel-sim ended with status {done.returncode}: {words}") from None
    if report["failures"] and not failing:
        raise Failure("reel-sim counts failures and names none")
    return failing
