#!/usr/bin/env python3
"""Tests of how `compare` counts: a table that flatters a strategy would be published."""

import contextlib
import io
import runpy
import unittest
from pathlib import Path
from types import SimpleNamespace

compare = SimpleNamespace(**runpy.run_path(str(Path(__file__).with_name("compare"))))
Score = compare.Score


class Counting(unittest.TestCase):
    def test_sooner(self):
        """A strategy could win by finding nothing quickly, by a few milliseconds, or lose since it found more in the same time."""
        for one, other, is_sooner in [(Score(3, 3), Score(3, 6), True), (Score(3, 4), Score(3, 6), False),
                                      (Score(3, 20), Score(1, 20), True), (Score(3, 0.1), Score(3, 0.9), False),
                                      (Score(0, 1), Score(0, 30), False), (Score(1, 25), Score(0, 30), False),
                                      (Score(2, 25), Score(0, 30), True)]:
            self.assertEqual(compare.is_sooner(one, other), is_sooner, (one, other))

    def test_summary(self):
        """Columns could be swapped, or be held against another strategy than the first."""
        usual, quick, never = Score(3, 12), Score(3, 2), Score(0, 30)
        with contextlib.redirect_stdout(io.StringIO()) as out:
            compare.print_summary([[usual, quick, usual, never], [never, usual, never, never]], 3)
        self.assertEqual(out.getvalue().splitlines()[2:], ["| `uniform` | 1 | 3 | 42 | 0 | 0 |", "| `novelty` | 2 | 6 | 14 | 2 | 0 |",
                                                           "| `priorities` | 1 | 3 | 42 | 0 | 0 |", "| `sites` | 0 | 0 | 60 | 0 | 1 |"])


if __name__ == "__main__":
    unittest.main()
