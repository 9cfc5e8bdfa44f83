#!/usr/bin/env python3
"""Bad days of real disks: the cluster goes on, the node says what is wrong, and nothing that was acknowledged is lost.

Three real nodes, and somebody who appends all the time. The disk of one of them hangs for ten seconds, refuses to sync, to write or
to read, becomes read-only, or moves less than it was asked for: a library between the node and libc sees to that
(bad_disk_for_tests.cc). Full disks are real ones, small and in memory, where the system lets us mount them; else the library's.
Each time the right words have to stand in `reel status` and in the node's log; and when the disk is well again, so is the node,
without anybody's help.
"""

import argparse
import base64
import errno
import os
import re
import resource
import subprocess
import sys
import threading
import time
import unittest
from pathlib import Path

from real_cluster import POLL_S, Cluster, Failure, Workspace, call_as_a_stranger, full_pipe, leader_of

REEL = None
BAD_DISK = None
TIMEOUT_S = 60
HANGS_S = 10
LINES = 20
JOURNAL_FILE_MIB = 8


class Appender(threading.Thread):
    """Appends until it is told to stop, one call after the other. `lines` are acknowledged, in this order."""

    def __init__(self, cluster, lines, size=1000):
        super().__init__(daemon=True)
        self.cluster, self.lines, self.size = cluster, lines, size
        self.longest_s = 0.0
        self.problem = None
        self.stopping = False

    def run(self):
        try:
            while not self.stopping:
                # Random, or segments would take no space.
                lines = [base64.b64encode(os.urandom(self.size)) for _ in range(LINES)]
                began = time.monotonic()
                self.cluster.append(lines)
                self.longest_s = max(self.longest_s, time.monotonic() - began)
                self.lines += lines
        except (Failure, ValueError) as problem:
            self.problem = problem

    def stop(self):
        self.stopping = True
        self.join()

    def finish(self):
        self.stop()
        if self.problem:
            raise self.problem


def on_a_bad_disk(word):
    """What goes before a command; the file `word` says how the disk is."""
    return ["env", f"LD_PRELOAD={BAD_DISK}", f"REEL_BAD_DISK={word}"]


class BadDisks(Cluster):
    """Its nodes' disks are as be() says."""
    SETTINGS = 'disk_engine = "threads"\nverify_mib_per_s = 2\n'

    def word_of(self, node):
        return self.directory / f"disk{node}"

    def be(self, node, word):
        new = self.word_of(node).with_suffix(".new")
        new.write_text(word)
        new.replace(self.word_of(node))

    def command_of(self, node, config):
        return [*on_a_bad_disk(self.word_of(node)), *super().command_of(node, config)]

    def fill(self, node):
        self.be(node, "full")

    def make_room(self, node):
        self.be(node, "")


class SmallDisks(Cluster):
    """Each node's directory is a file system of its own, in a mount namespace that goes with the node.

    Without ballast it has room for the journal, what is appended meanwhile, and a segment of all that: else it would stay full.
    """
    SETTINGS = ""
    MIB = 160
    MOUNT = 'cd "$2" && mount -t tmpfs -o "size=$1m" reel "$2" && cp -a . "$2" && shift 2 && exec "$@"'

    @staticmethod
    def with_mounts(*command):
        return ["unshare", "--user", "--map-root-user", "--mount", *map(str, command)]

    @classmethod
    def problem(cls):
        """Why there are none here."""
        try:
            done = subprocess.run(cls.with_mounts("mount", "-t", "tmpfs", "reel", "/tmp"), capture_output=True, text=True)
        except OSError as error:
            return str(error)
        return done.stderr.strip() if done.returncode else None

    def command_of(self, node, config):
        return self.with_mounts("sh", "-c", self.MOUNT, "sh", self.MIB, self.data_of(node),
                                *super().command_of(node, config))

    def disk_of(self, node):
        return Path(f"/proc/{self.processes[node].pid}/root{self.data_of(node)}")

    def fill(self, node):
        """But for a few sectors. Until the disk says so: the node writes meanwhile, so nobody knows beforehand what fits."""
        with open(self.disk_of(node) / "BALLAST", "wb", buffering=0) as file:
            try:
                while True:
                    file.write(bytes(1 << 20))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
            file.truncate(max(0, file.tell() - 64 * 4096))

    def make_room(self, node):
        (self.disk_of(node) / "BALLAST").unlink()


class Days(unittest.TestCase):
    """What all bad days have in common: a cluster that lives through them, and what it has acknowledged."""

    @classmethod
    def start(cls, cluster_class):
        workspace = Workspace("bad-days")
        cls.directory = workspace.__enter__()
        cls.addClassCleanup(workspace.__exit__)
        cls.cluster = cluster_class(REEL, cls.directory, journal_file_mib=JOURNAL_FILE_MIB,
                                    settings=cluster_class.SETTINGS).__enter__()
        cls.addClassCleanup(cls.cluster.__exit__)
        cls.cluster.create()
        cls.cluster.start_all()
        cls.lines = []

    def setUp(self):
        self.leader = self.cluster.wait_for_leader()
        self.follower = next((node for node in self.cluster.nodes if node != self.leader), None)
        self.lives = self.lives_now()
        self.said = {node: len(self.words_of(node)) for node in self.cluster.nodes}

    def append_all_the_time(self, **settings):
        self.appender = Appender(self.cluster, self.lines, **settings)
        self.appender.start()
        self.addCleanup(self.appender.stop)

    def kill_and_start(self, node):
        self.cluster.kill(node)
        self.cluster.start(node)
        self.said[node] = 0

    def lives_now(self):
        return {node: each["incarnation"] for node, each in self.cluster.status().items()}

    def words_of(self, node):
        return self.cluster.log_of(node).read_text(errors="replace")

    def wait_for_words(self, node, pattern):
        """In what the node has said since this test began."""
        deadline = time.monotonic() + TIMEOUT_S
        while not re.search(pattern, self.words_of(node)[self.said[node]:]):
            if time.monotonic() > deadline:
                raise Failure(f"node {node} never said '{pattern}', but: {self.words_of(node)[self.said[node]:]}")
            time.sleep(POLL_S)

    def wait_for_condition(self, node, condition):
        return self.cluster.wait_until(f"the disk of node {node} to be '{condition}'",
                                       lambda status: status.get(node, {}).get("disk_condition") == condition)[node]

    def wait_until_well(self):
        """All disks are, and what was acknowledged is everywhere, once and in order."""
        self.appender.finish()
        self.cluster.wait_for_leader()
        for node in self.cluster.nodes:
            self.wait_for_condition(node, "ok")
            self.assertTrue(self.cluster.read(node) == self.lines, f"node {node} shows another log than was acknowledged")

    def check_next_life(self, node, why):
        """It has started again by itself, and knows why; nobody else has."""
        lives = self.lives_now()
        self.assertGreater(lives.pop(node), self.lives.pop(node))
        self.assertEqual(lives, self.lives)
        stop = self.cluster.status()[node]["last_stop"]
        self.assertRegex(stop["why"], why)
        self.assertLess(abs(stop["at_s"] - time.time()), 2 * TIMEOUT_S)
        # A node that stops again soon waits longer: the next test has another process.
        self.assertEqual(self.cluster.terminate(node), 0)
        self.cluster.start(node)


class FailingDisks(Days):
    @classmethod
    def setUpClass(cls):
        cls.start(BadDisks)

    def setUp(self):
        super().setUp()
        self.append_all_the_time()
        for node in self.cluster.nodes:
            self.addCleanup(self.cluster.be, node, "")

    def test_a_disk_that_hangs(self):
        """The leader could keep its lead, because heartbeats need no disk; or the node could give up, although it comes back."""
        began = time.monotonic()
        self.cluster.be(self.leader, "hang")
        self.cluster.wait_until("another leader", lambda status: leader_of(status) not in (None, self.leader), HANGS_S / 2)
        status = self.wait_for_condition(self.leader, "hangs")
        self.assertRegex(status["disk"], "^hangs: nothing became durable for [0-9]+ ms$")
        self.wait_for_words(self.leader, f"the disk of node {self.leader}: hangs: nothing became durable for ")
        time.sleep(max(0, began + HANGS_S - time.monotonic()))
        self.cluster.be(self.leader, "")
        self.wait_for_words(self.leader, f"the disk of node {self.leader}: ok\n")
        self.wait_until_well()
        self.assertLess(self.appender.longest_s, HANGS_S / 2, "clients waited for the disk of one node")
        self.assertEqual(self.lives_now(), self.lives)

    def test_syncs_that_fail(self):
        """The node could sync again, and believe it."""
        self.cluster.be(self.leader, "sync-error")
        failed = "a sync of the journal failed|writing the node's tables failed"  # whichever came first
        self.wait_for_words(self.leader, f"node {self.leader} stopped: ({failed}).*; it starts again in 1 s\n")
        self.cluster.be(self.leader, "")
        self.wait_until_well()
        self.check_next_life(self.leader, failed)

    def test_writes_that_fail(self):
        """The node could start again and again without a pause, or give up."""
        self.cluster.be(self.follower, "write-error")
        self.wait_for_words(self.follower, f"node {self.follower} stopped: .*; it starts again in 1 s\n")
        self.wait_for_words(self.follower, "; it starts again in 2 s\n")
        self.cluster.be(self.follower, "")
        self.wait_until_well()
        self.check_next_life(self.follower, r"\(I/O error\)")

    def test_a_disk_that_becomes_read_only(self):
        """As after an error of the file system: the node cannot even lock its directory, and could give up for good."""
        self.cluster.be(self.leader, "read-only")
        self.wait_for_words(self.leader, r"stopped: .*\(read-only\).*; it starts again in 1 s\n")
        self.wait_for_words(self.leader, r"is not writable \(Read-only file system\).*; it starts again in 2 s\n")
        self.cluster.be(self.leader, "")
        self.wait_until_well()
        self.check_next_life(self.leader, r"\(read-only\)")

    def start_with_log(self, log):
        self.cluster.kill(self.follower)
        self.cluster.launch(self.follower, log=log)
        self.cluster.wait_until_it_listens(self.follower)
        self.cluster.read(self.follower)  # one that has never served does not start again

    def stop_and_come_back(self):
        self.cluster.be(self.follower, "sync-error")
        self.cluster.wait_until("it to stop", lambda status: status and self.follower not in status)
        self.cluster.be(self.follower, "")
        self.wait_until_well()
        self.check_next_life(self.follower, "sync|tables")

    def test_a_log_that_cannot_be_written_either(self):
        """The node ended when it could not say that it starts again."""
        self.start_with_log("/dev/full")
        self.stop_and_come_back()

    def test_a_log_that_nobody_reads(self):
        """The node stood still at its next line, which any stranger could cause, and was deaf to SIGTERM."""
        with full_pipe(self.directory / "unread") as log:
            self.start_with_log(log)
            call_as_a_stranger(self.cluster.addresses[self.follower])
            self.cluster.read(self.follower)
            self.stop_and_come_back()

    def test_threads_that_run_out(self):
        """A start that got too few kept them, and so took what the next one needed."""
        tasks = f"/proc/{self.cluster.processes[self.follower].pid}/task"
        threads = len(os.listdir(tasks))
        self.start_again_with(f"threads-{threads - 1}", "the system gives no more threads", "sync|tables",
                              lambda: self.assertEqual(len(os.listdir(tasks)), threads))

    def test_descriptors_that_run_out(self):
        """The node could stay deaf, end for good, or send its operator to look at a device that is sound."""
        process = self.cluster.processes[self.follower].pid
        limits = resource.prlimit(process, resource.RLIMIT_NOFILE)
        resource.prlimit(process, resource.RLIMIT_NOFILE, (0, limits[1]))
        self.appender.size = 200_000  # soon it needs another file
        self.wait_for_words(self.follower, "stopped: .*Too many open files.*; it starts again in 1 s\n")
        self.wait_for_words(self.follower, "token file.*; it starts again in 2 s\n")
        resource.prlimit(process, resource.RLIMIT_NOFILE, limits)
        self.wait_until_well()
        self.check_next_life(self.follower, "Too many open files")

    def test_files_that_may_not_grow(self):
        """The node sent its operator to free space on a disk that has plenty."""
        process = self.cluster.processes[self.follower].pid
        limits = resource.prlimit(process, resource.RLIMIT_FSIZE)
        resource.prlimit(process, resource.RLIMIT_FSIZE, (1 << 20, limits[1]))
        self.appender.size = 40_000
        self.wait_for_words(self.follower, "stopped: .*no space.*ulimit -f.*; it starts again in 1 s\n")
        resource.prlimit(process, resource.RLIMIT_FSIZE, limits)
        self.wait_until_well()
        self.check_next_life(self.follower, "ulimit -f")

    def start_again_with(self, trouble, words, reasons, check=lambda: None):
        """A follower meets this trouble while it starts, says these words, and keeps its directory. `check`: when it is well."""
        self.cluster.be(self.follower, "sync-error")
        self.wait_for_words(self.follower, "; it starts again in 1 s\n")
        self.cluster.be(self.follower, trouble)
        self.wait_for_words(self.follower, f"{words}.*; it starts again in ")
        self.cluster.be(self.follower, "")
        self.wait_until_well()
        check()
        self.check_next_life(self.follower, reasons)
        self.assertEqual(list(self.directory.glob("*.life-*")), [], "its directory was made anew")

    def test_reads_that_fail(self):
        """A node that starts and cannot read its disk for a while could give up all that lies there, and begin anew."""
        self.start_again_with("read-error", r"stopped: the disk reads nothing \(I/O error\); ", "sync|tables")

    def test_files_that_cannot_be_listed(self):
        """What the disk could not tell of for a moment could count as lost, and the node give up all that lies there."""
        self.start_again_with("stat-error", r"stopped: the data directory fails \(list: I/O error\)", "sync|tables|list")

    def test_transfers_that_end_early(self):
        """A part could be taken for the whole, or many parts for a failure."""
        for node in self.cluster.nodes:
            self.cluster.be(node, "short")
        time.sleep(1)
        self.kill_and_start(self.follower)
        self.wait_until_well()
        for node in self.cluster.nodes:
            self.assertNotIn("stopped", self.words_of(node)[self.said[node]:])


class Outages(Days):
    class Alone(BadDisks):
        SETTINGS = BadDisks.SETTINGS + "cache_mib = 1\n"

        def __init__(self, *arguments, **settings):
            super().__init__(*arguments, nodes=1, **settings)

    @classmethod
    def setUpClass(cls):
        cls.start(cls.Alone)

    def test_reads_that_fail_while_a_node_serves(self):
        """What could not be read for a moment could count as damaged for good; and a lone node has nobody to bring it back."""
        self.lines += [base64.b64encode(os.urandom(3000)) for _ in range(1000)]
        self.cluster.append(self.lines)
        self.cluster.be(self.leader, "read-error")
        with subprocess.Popen([REEL, "feed", *self.cluster.connect(), "--from", "0"], stdout=subprocess.DEVNULL) as reader:
            try:
                self.wait_for_words(self.leader, r"stopped: the disk reads nothing \(I/O error\).*; it starts again in ")
            finally:
                reader.kill()
        self.cluster.be(self.leader, "")
        self.assertEqual(self.wait_for_condition(self.leader, "ok")["findings"], [])
        self.assertTrue(self.cluster.read() == self.lines, "it shows another log than was acknowledged")


class LatentSectors(Days):
    @classmethod
    def setUpClass(cls):
        cls.start(BadDisks)

    def test_a_sector_that_was_never_used(self):
        """An identity slot far behind the last batch could keep a node from starting, or cost it its directory."""
        self.lines.append(b"one")
        self.cluster.append(self.lines)
        self.cluster.kill(self.follower)
        self.cluster.be(self.follower, "latent")
        self.cluster.start(self.follower)
        self.append_all_the_time()
        self.wait_until_well()
        self.assertNotIn("stopped", self.words_of(self.follower))


class FullDisks(Days):
    @classmethod
    def setUpClass(cls):
        why = SmallDisks.problem()
        if why:
            print(f"\nno file system can be mounted here ({why}): full disks are only pretended", file=sys.stderr)
        cls.start(BadDisks if why else SmallDisks)

    def test_full_disks(self):
        """One could stop its node, or the cluster; and a cluster whose disks are all full could stay so, or say nothing of it."""
        self.append_all_the_time(size=40000)
        self.cluster.fill(self.follower)
        status = self.wait_for_condition(self.follower, "full")
        self.assertIn("free some of it", status["disk"])
        self.wait_for_words(self.follower, f"the disk of node {self.follower}: full: free some of it")
        acknowledged = len(self.lines)
        self.cluster.wait_until("an append, since two disks have room", lambda _: len(self.lines) > acknowledged)
        for node in set(self.cluster.nodes) - {self.follower}:
            self.cluster.fill(node)
        # From the second on nothing is appended, so the third may never come to the end of the journal files that it has.
        self.cluster.wait_until("most disks to be 'full'",
                                lambda status: sum(each.get("disk_condition") == "full" for each in status.values()) >= 2)
        for node in self.cluster.nodes:
            self.cluster.make_room(node)
        self.wait_until_well()
        self.assertEqual(self.lives_now(), self.lives)


class FewThreads(unittest.TestCase):
    def setUp(self):
        workspace = Workspace("few-threads")
        self.directory = workspace.__enter__()
        self.addCleanup(workspace.__exit__)

    def run_with(self, threads, *arguments):
        word = self.directory / "word"
        word.write_text(f"threads-{threads}")
        return subprocess.run([*on_a_bad_disk(word), REEL, *arguments], capture_output=True, text=True, timeout=TIMEOUT_S)

    def test_a_new_cluster(self):
        """The process was aborted, and what it had half made was in the way of the next."""
        for threads in (1, 2):
            done = self.run_with(threads, "up", "--dir", self.directory / "up")
            self.assertEqual(done.returncode, 1, done.stderr)
            self.assertRegex(done.stderr, r"\Areel: the system gives no more threads: .*\n\Z")
            self.assertEqual(os.listdir(self.directory / "up"), [])

    def test_a_history(self):
        """One is enough to judge it."""
        history = self.directory / "history"
        history.write_text("".join(f'{{:process 0, :type :{kind}, :f :put, :key "{key}", :value "a"}}\n'
                                   for key in range(4) for kind in ("invoke", "ok")))
        done = self.run_with(1, "check", "--model", "kv", "--jobs", "4", history)
        self.assertEqual(done.returncode, 0, done.stderr)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--reel", required=True, help="the program")
    parser.add_argument("--bad-disk", required=True, help="the library made of bad_disk_for_tests.cc")
    options, rest = parser.parse_known_args()
    global REEL, BAD_DISK
    REEL, BAD_DISK = Path(options.reel).resolve(), Path(options.bad_disk).resolve()
    unittest.main(argv=[sys.argv[0], *rest])


if __name__ == "__main__":
    main()
