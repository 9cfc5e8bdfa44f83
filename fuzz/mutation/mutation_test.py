#!/usr/bin/env python3
"""Tests of mutants.py and search.py."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from mutants import mutants_of, rewritten
from search import Played, groups_for, verdicts

ROOT = Path(__file__).resolve().parents[2]
SOURCE = """int main() {
  const char* text = "if (a && b)";  // if (c || d)
  int sum = 0;
  sum += 1;
  if (const int one = 1; one == 1 || (sum < 0 && text != nullptr)) sum += 2;
  for (int i = 0; i < 2; ++i) sum += 4;
  const bool both = sum > 0 && sum > 100;
  return both && sum > 0 ? 99 : sum;
}
"""


class Mutants(unittest.TestCase):
    def test_each_switch_does_its_own(self):
        """A rewritten source could differ with all switches off, or a switch could belong to another mutant."""
        mutants = mutants_of("x.cc", SOURCE)
        with tempfile.TemporaryDirectory() as folder:
            program, switches = Path(folder, "x"), Path(folder, "switches")
            subprocess.run(["g++", "-std=c++23", "-I", ROOT, "-x", "c++", "-", "-o", program],
                           input=rewritten(SOURCE, mutants, 0), text=True, check=True)

            def result(on):
                switches.write_bytes(bytes(each == on for each in mutants))
                return subprocess.run([program], env={**os.environ, "REEL_MUTANTS": str(switches)}).returncode

            self.assertEqual(result(None), 11)
            met = [each for each, switch in zip(mutants, switches.read_bytes()) if switch]
            self.assertEqual([(each.line, each.kind, each.text, result(each)) for each in met],
                             [(4, "skip", "sum += 1", 10), (5, "false", "one == 1", 9), (6, "skip", "sum += 4", 3),
                              (7, "true", "sum > 100", 99)])
        self.assertEqual([each.text for each in mutants if each not in met],
                         ["(sum < 0 && text != nullptr)", "sum < 0", "text != nullptr", "sum > 0"])


class Search(unittest.TestCase):
    def test_only_the_guilty_are_found(self):
        """A mutant could be blamed for its group, or for what it does only beside another; or survive a run that never met it."""
        def play(on):
            return Played("oracle" if 3 in on or {0, 1} <= set(on) else None, set(on) - {5})

        self.assertEqual(verdicts(play, list(range(6))), {0: None, 1: None, 2: None, 3: "oracle", 4: None})

    def test_the_least_tried_come_first(self):
        """A rare place could lose its only run to those that every run meets."""
        groups = groups_for(1, {0, 1, 2, 3}, {0: 9, 1: 0, 2: 9, 4: 0}, 5)
        self.assertEqual([sorted(group) for group in groups], [[1], [0, 2]])


if __name__ == "__main__":
    unittest.main()
