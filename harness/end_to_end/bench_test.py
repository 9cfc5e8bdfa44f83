#!/usr/bin/env python3
"""The benchmarks keep their contract: the objects that they end with, and nothing left behind.

Runs each for a moment; no figure is judged, a busy machine would decide. bench_test.py --reel PROGRAM
"""

import json
import signal
import subprocess
import time
import unittest
from pathlib import Path

from real_cluster import Workspace, run_tests

REEL = None
SHARED = {"what", "nodes", "size", "outstanding", "seconds", "cpu_us_per_txn", "cpu_cores", "peak_rss_mib"}
LOAD = SHARED | {"tps", "p50_us", "p99_us", "p999_us", "syncs_per_1000", "disk_write_p50_us", "loopback_rtt_us"}


def processes_of(directory):
    """Command lines that name this directory."""
    found = []
    for entry in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if str(directory) in entry.read_bytes().replace(b"\0", b" ").decode(errors="replace"):
                found.append(entry.parent.name)
        except OSError:
            pass  # it ended meanwhile
    return found


class Bench(unittest.TestCase):
    def setUp(self):
        workspace = Workspace("bench")
        self.directory = workspace.__enter__()
        self.addCleanup(workspace.__exit__)

    def run_bench(self, *arguments):
        return self.figures_of(REEL, "bench", *arguments)

    def figures_of(self, *command):
        done = subprocess.run([*command, "--json"], capture_output=True, text=True, timeout=300)
        if done.returncode != 0 and "io_uring is not available" in done.stderr and command[0] != REEL:
            self.skipTest(done.stderr)  # `reel` does without
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(done.stdout.count("\n"), 1, done.stdout)
        return json.loads(done.stdout)

    def nothing_is_left(self):
        self.assertEqual(list(self.directory.iterdir()), [])
        self.assertEqual(processes_of(self.directory), [])

    def test_sessions(self):
        """Sessions could starve, or the object lack what a comparison needs."""
        figures = self.run_bench("sessions", "--seconds", "3", "--sessions", "9", "--connections", "2",
                                 "--dir", str(self.directory))
        self.assertLessEqual(SHARED | {"tps", "p50_us", "p99_us", "sessions", "connections"}, figures.keys())
        self.assertGreater(figures["tps"], 0)
        self.assertEqual(len(figures["cpu_us_per_txn_of"]), 4)  # the client and three nodes
        self.assertAlmostEqual(sum(figures["cpu_us_per_txn_of"]), figures["cpu_us_per_txn"], delta=0.1)
        self.assertGreater(figures["syncs_per_1000"], 0)
        self.assertGreater(figures["slowest_over_fastest"], 0)
        self.nothing_is_left()

    def test_feed(self):
        """Readers could get nothing, or the object lack what a comparison needs."""
        figures = self.run_bench("feed", "--seconds", "0.3", "--readers", "3", "--transactions", "20000",
                                 "--dir", str(self.directory))
        self.assertLessEqual(SHARED | {"tps", "mb_s", "readers", "tps_per_core"}, figures.keys())
        self.assertGreater(figures["tps"], 0)
        self.assertAlmostEqual(figures["mb_s"] * 1e6 / figures["tps"], 128, delta=1)
        self.nothing_is_left()

    def test_floor(self):
        """A field that is missing or empty would make every comparison with the floor meaningless."""
        figures = self.run_bench("floor", "--seconds", "0.3", "--dir", str(self.directory))
        self.assertLessEqual(LOAD, figures.keys())
        self.assertEqual((figures["what"], figures["nodes"], figures["size"]), ("floor", 3, 128))
        for key in LOAD - {"what"}:
            self.assertGreater(figures[key], 0, key)
        # One durable write on each of three nodes per transaction. The answer waits for two of them, so with few
        # transactions many of the third ones are still under way at the end.
        self.assertGreaterEqual(figures["syncs_per_1000"], 2000)
        self.assertLessEqual(figures["syncs_per_1000"], 3150)
        self.nothing_is_left()

    def test_append(self):
        """Appends that were not all answered, or not in the order of their ids, would still look fast."""
        figures = self.run_bench("append", "--outstanding", "256", "--seconds", "0.5", "--dir", str(self.directory))
        self.assertLessEqual(LOAD | {"floor_p50_us"}, figures.keys())
        self.assertEqual((figures["what"], figures["outstanding"]), ("append", 256))
        self.assertGreater(figures["tps"] * figures["seconds"], 256)
        self.assertLess(figures["syncs_per_1000"], 3000)  # group commit
        self.assertLessEqual(figures["p50_us"], figures["p99_us"])
        self.assertLessEqual(figures["p99_us"], figures["p999_us"])
        self.nothing_is_left()

    def test_append_at_a_rate(self):
        """An open loop that waits for answers is a closed one, and hides what it should show."""
        figures = self.run_bench("append", "--rate", "2000", "--clients", "3", "--seconds", "2",
                                 "--dir", str(self.directory))
        self.assertLessEqual(SHARED | {"tps", "p50_us", "p99_us", "sent_p99_us", "offered_tps"}, figures.keys())
        self.assertEqual((figures["loop"], figures["clients"]), ("open", 3))
        self.assertAlmostEqual(figures["offered_tps"], 2000, delta=400)
        self.assertGreater(figures["tps"], 0)
        self.assertLessEqual(figures["sent_p50_us"], figures["p50_us"] * 1.05)  # due before it is handed over
        self.nothing_is_left()

    def test_overload(self):
        """An overload that offers no more than the peak proves nothing, nor one that counts what was not answered."""
        # Fifty peaks: one is measured in 0.3 s, and a disk that others use may stand still for most of that.
        figures = self.run_bench("overload", "--clients", "8", "--times", "50", "--seconds", "2",
                                 "--dir", str(self.directory))
        self.assertLessEqual(SHARED | {"tps", "peak_tps", "burst_tps", "offered_tps", "goodput_ratio", "refused", "given_up",
                                       "leader_changes", "sent_p99_us"}, figures.keys())
        self.assertGreater(figures["offered_tps"], figures["peak_tps"])
        self.assertGreater(figures["given_up"], 0)
        self.assertGreater(figures["goodput_ratio"], 0)
        self.assertLess(figures["tps"], figures["offered_tps"])
        self.nothing_is_left()

    def test_contention(self):
        """Clients that never meet measure no contention; and conflicts must not end in failures."""
        hot = self.run_bench("contention", "--clients", "6", "--keys", "1", "--seconds", "3",
                             "--dir", str(self.directory))
        self.assertLessEqual(SHARED | {"tps", "p50_us", "p99_us", "keys", "executions_per_commit", "refused", "failed",
                                       "slowest_over_fastest"}, hot.keys())
        self.assertGreater(hot["tps"], 0)
        self.assertGreater(hot["refused"], 0)
        reads = self.run_bench("contention", "--clients", "6", "--keys", "1", "--seconds", "1", "--write-locks", "0",
                               "--read-locks", "100", "--dir", str(self.directory))
        self.assertEqual((reads["refused"], reads["failed"]), (0, 0))  # readers do not refuse each other
        self.assertGreater(reads["tps"], 0)
        self.nothing_is_left()

    def test_recovery(self):
        """A node that answers before it has read its log would recover in no time."""
        figures = self.run_bench("recovery", "--log-mib", "8", "--dir", str(self.directory))
        self.assertLessEqual(SHARED | {"log_bytes", "ready_ms"}, figures.keys())
        self.assertGreaterEqual(figures["log_bytes"], 8 << 20)
        self.assertGreater(figures["ready_ms"], 0)
        self.nothing_is_left()

    def test_catch_up(self):
        """A node that counts as caught up before it has the history would be faster than any disk."""
        figures = self.run_bench("catch-up", "--history", "48MiB", "--dir", str(self.directory))
        self.assertLessEqual(SHARED | {"log_bytes", "mb_s", "disk_write_mb_s", "disk_read_mb_s", "of_disk"}, figures.keys())
        self.assertGreaterEqual(figures["log_bytes"], 48 << 20)
        self.assertGreater(figures["mb_s"], 0)
        self.assertGreater(figures["disk_write_mb_s"], 0)
        self.assertIsNone(figures["loss_percent"])
        self.nothing_is_left()

    def test_catch_up_beside_a_load(self):
        """Appends that stop while a node catches up would not be missed."""
        figures = self.run_bench("catch-up", "--history", "16MiB", "--load", "0.2", "--clients", "4",
                                 "--dir", str(self.directory))
        self.assertGreater(figures["mb_s"], 0)
        self.assertGreater(figures["before_tps"], 0)
        self.assertLess(figures["before_tps"], figures["peak_tps"])
        self.assertLessEqual(figures["loss_percent"], 100)
        self.nothing_is_left()

    def test_mend(self):
        """Damage that nobody read, because the entry was in memory, would be mended in no time."""
        figures = self.run_bench("mend", "--times", "9", "--dir", str(self.directory))
        self.assertLessEqual(SHARED | {"mend_ms", "read_ms", "errors", "damaged", "unnoticed"}, figures.keys())
        self.assertEqual((figures["damaged"] + figures["unnoticed"], figures["errors"]), (9, 0))
        self.assertGreater(figures["damaged"], 0)
        self.assertGreater(figures["mend_ms"]["max"], 0)
        self.nothing_is_left()

    def test_history(self):
        """Two runs that both pack their history, or neither, would always be equally fast."""
        figures = self.run_bench("history", "--seconds", "3", "--dir", str(self.directory))
        self.assertLessEqual(SHARED | {"tps", "unpacked_tps", "ratio", "disk_mb_s", "unpacked_disk_mb_s"}, figures.keys())
        self.assertGreater(figures["tps"], 0)
        self.assertGreater(figures["unpacked_tps"], 0)
        self.assertGreater(figures["burst_tps"], 0)
        self.nothing_is_left()

    def test_sim(self):
        """Rates per second of somebody else's time, or of a campaign that found a bug, are no figures."""
        figures = self.run_bench("sim", "--seeds", "1..5")
        self.assertLessEqual(SHARED | {"events_per_s", "seeds_per_min", "sim_to_wall", "commits_per_cpu_s",
                                       "elections_per_cpu_s", "faults_per_s", "situations_per_cpu_min", "trace_percent",
                                       "trace_bytes_per_event", "seed_mib"}, figures.keys())
        self.assertEqual((figures["seeds"], figures["failures"]), (5, 0))
        self.assertGreater(figures["commits_per_cpu_s"], 0)

    def test_check(self):
        """A judge that is fast and wrong would look good."""
        done = subprocess.run([REEL, "bench", "check", "--percent", "2", "--json"], capture_output=True, text=True, timeout=300)
        self.assertEqual(done.returncode, 0, done.stderr)
        figures = [json.loads(line) for line in done.stdout.splitlines()]
        self.assertLessEqual({"registers", "kv-one-object", "keys", "list-append"}, {each["history"] for each in figures})
        for each in figures:
            self.assertLessEqual({"what", "history", "operations", "ms", "read_ms"}, each.keys())
            self.assertTrue(each["verdict_as_expected"], each)
            self.assertGreater(each["operations"], 0)
            self.assertGreater(each["ms"], 0)

    def test_a_killed_benchmark_takes_its_nodes_along(self):
        """Nodes that outlive their benchmark would go on writing to somebody's disk for ever."""
        with subprocess.Popen([REEL, "bench", "append", "--dir", str(self.directory)], stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as bench:
            until = time.monotonic() + 60
            while len(processes_of(self.directory)) < 7 and time.monotonic() < until:
                time.sleep(0.05)
            self.assertGreaterEqual(len(processes_of(self.directory)), 7)
            bench.send_signal(signal.SIGKILL)
        while processes_of(self.directory) and time.monotonic() < until:
            time.sleep(0.05)
        self.assertEqual(processes_of(self.directory), [])

    def test_integrity(self):
        """Nodes that leave nothing out in their turns without identities would make these look free: then it refuses."""
        figures = self.figures_of(REEL.with_name("integrity_benchmark"), "--seconds", "6", "--outstanding", "256",
                                  "--dir", str(self.directory))
        self.assertGreater(figures["pairs"], 0)
        self.assertGreater(figures["error_percent"], 0)
        self.assertAlmostEqual(figures["cost_percent"], 100 * (1 - figures["tps"] / figures["unprotected_tps"]), delta=1)
        self.nothing_is_left()

    def test_an_interrupted_benchmark_cleans_up(self):
        """Gigabytes of a run that nobody waited for would fill the disk."""
        with subprocess.Popen([REEL, "bench", "append", "--dir", str(self.directory)], stdout=subprocess.DEVNULL,
                              stderr=subprocess.PIPE, text=True) as bench:
            until = time.monotonic() + 60
            while len(processes_of(self.directory)) < 7 and time.monotonic() < until:
                time.sleep(0.05)
            time.sleep(1)
            bench.send_signal(signal.SIGINT)
            self.assertEqual(bench.wait(60), 1)
            self.assertEqual(bench.stderr.read(), "reel: interrupted\n")
        self.nothing_is_left()

    def test_wrong_use(self):
        """A benchmark of something else than was asked for misleads whoever reads it."""
        for arguments, says in [(("append", "--outstanding", "0"), "--outstanding"),
                                (("append", "--nodes", "8"), "--nodes"),
                                (("floor", "--seconds", "0"), "--seconds"),
                                (("append", "--rate", "-1"), "--rate"),
                                (("overload", "--times", "0"), "--times"),
                                (("contention", "--write-locks", "60", "--read-locks", "50"), "--write-locks"),
                                (("contention", "--read-locks", "4294967295"), "--read-locks"),
                                (("recovery", "--log-mib", "0"), "--log-mib"),
                                (("catch-up", "--load", "2"), "--load"),
                                (("catch-up", "--history", "1"), "--history"),
                                (("mend", "--times", "0"), "--times"),
                                (("history", "--seconds", "0"), "--seconds"),
                                (("sim", "--seeds", "5..1"), "5..1"),
                                (("check", "--history", "none"), "no workload 'none'"),
                                (("check", "--percent", "0"), "--percent"),
                                (("nothing",), "")]:
            done = subprocess.run([REEL, "bench", *arguments], capture_output=True, text=True, timeout=60)
            self.assertEqual(done.returncode, 2, arguments)
            self.assertIn(says, done.stderr)
        done = subprocess.run([REEL, "bench", "floor", "--dir", "/proc"], capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, 1)
        self.assertEqual(done.stderr.count("\n"), 1, done.stderr)


if __name__ == "__main__":
    run_tests(globals())
