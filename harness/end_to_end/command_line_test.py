#!/usr/bin/env python3
"""The command line is a contract: help with examples, one clear line for what goes wrong, exit statuses, nothing lost.

Runs the real program on real directories: command_line_test.py --reel PROGRAM [unittest arguments]
"""

import contextlib
import fcntl
import hashlib
import json
import os
import random
import re
import shutil
import signal
import socket
import stat
import subprocess
import termios
import threading
import time
import unittest
from pathlib import Path

from real_cluster import (Cluster, Workspace, call_as_a_stranger, child, data_of, free_ports, full_pipe, leader_of,
                          make_token_file, run_reel, run_tests)

REEL = None
SECRET = "0123456789abcdef" * 4
SESSION = "0123456789abcdef" * 2
SESSION_WINDOW = 16384  # kSessionWindow of node/log/sessions.h
LINE_BYTES_MAX = 1 << 20  # kTransactionBytesMax of node/types.h
APPENDED_LINES = 100_000
FINDING, USAGE = 1, 2


def digest_of(directory):
    """Of every name and byte below; the lock's content is a comment."""
    whole = hashlib.sha256()
    for path in sorted(Path(directory).rglob("*")):
        whole.update(str(path.relative_to(directory)).encode())
        if path.is_file() and path.name != "LOCK":
            whole.update(path.read_bytes())
    return whole.hexdigest()


class Contract(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        workspace = Workspace("command-line")
        self.directory = workspace.__enter__()
        self.addCleanup(workspace.__exit__)

    def succeeds(self, *arguments, **settings):
        done = run_reel(REEL, *arguments, **settings)
        self.assertEqual(done.returncode, 0, f"{arguments}: {done.stderr.decode(errors='replace')}")
        return done.stdout

    def refused(self, status, says, *arguments, prefix=(), **settings):
        """Ends with this status and one line on stderr that has these words in it."""
        if prefix:
            done = subprocess.run([*prefix, str(REEL), *map(str, arguments)], capture_output=True, timeout=60,
                                  stdin=subprocess.DEVNULL)
        else:
            done = run_reel(REEL, *arguments, **settings)
        self.check_refusal(done.returncode, done.stderr, status, says, arguments)
        return done.stdout

    def check_refusal(self, returncode, stderr, status, says, what):
        text = stderr.decode(errors="replace")
        self.assertEqual(returncode, status, f"{what}: {text}")
        self.assertEqual(text.count("\n"), 1, f"not one line: {what}: {text}")
        self.assertTrue(text.startswith("reel: ") and text.endswith("\n"), f"{what}: {text}")
        for words in [says] if isinstance(says, str) else says:
            self.assertIn(words, text, f"{what}")

    def init(self, name="data", cluster=7, node=1, peers=("1=127.0.0.1:7101",)):
        directory = self.directory / name
        self.succeeds("node", "init", "--cluster", cluster, "--node", node, "--dir", directory, "--journal-file-mib", 8,
                      *(word for peer in peers for word in ("--peer", peer)))
        return directory

    def config(self, **changes):
        """A configuration that is right but for the changes; None leaves a key out."""
        port = free_ports(1)[0]
        keys = {"cluster": 7, "node": 1, "dir": str(self.directory / "data"), "listen": f"127.0.0.1:{port}",
                "token_file": str(self.token_file()), "journal_file_mib": 8,
                "peers": [{"node": 1, "address": f"127.0.0.1:{port}"}]}
        keys.update(changes)
        lines = []
        for key, value in keys.items():
            if value is None:
                continue
            if isinstance(value, list):
                tables = ", ".join("{ " + ", ".join(f"{k} = {json.dumps(v)}" for k, v in each.items()) + " }"
                                   for each in value)
                lines.append(f"{key} = [ {tables} ]")
            else:
                lines.append(f"{key} = {json.dumps(value)}")
        path = self.directory / "node.toml"
        path.write_text("\n".join(lines) + "\n")
        return path

    def token_file(self):
        path = self.directory / "token"
        if not path.exists():
            path.write_text(SECRET + "\n")
            path.chmod(0o600)
        return path

    def cluster(self, nodes=3, **settings):
        directory = self.directory / "cluster"
        directory.mkdir()
        cluster = Cluster(REEL, directory, nodes=nodes, **{"journal_file_mib": 8, "election_ms": 200, **settings})
        self.addCleanup(cluster.__exit__)
        cluster.create()
        cluster.start_all()
        cluster.wait_for_leader()
        return cluster


class Words(Contract):
    def test_a_number_means_what_it_says(self):
        """Read in base 8, another request than the one that was named would be burned for good."""
        for command in (("lookup", "--id"), ("resolve", "--session", "1" * 32, "--sequence"), ("feed", "--from"),
                        ("append", "--based-on")):
            self.refused(USAGE, "'0010' begins with 0", *command, "0010")

    def test_output_that_cannot_be_written(self):
        """A script would take results that nobody has for a success."""
        trace = Path(__file__).resolve().parents[2] / "traces" / "calm.trace"
        with open("/dev/full", "wb") as full:
            done = subprocess.run([REEL, "trace", "view", str(trace)], stdout=full, stderr=subprocess.PIPE, timeout=60)
        self.check_refusal(done.returncode, done.stderr, FINDING, "writing the output failed", "trace view")

    def test_a_path_in_any_language(self):
        """Whoever lives in /home/jörg could not even begin, or not paste the line that names the token."""
        directory = self.directory / 'jörg\'s "\\" $見'
        cluster = child([REEL, "up", "--nodes", 1, "--dir", directory], stdout=subprocess.PIPE)
        try:
            for line in cluster.stdout:
                if b"export" in line:
                    break
            else:
                self.fail(cluster.stderr.read())
            subprocess.run(["sh", "-c", line + b'test -s "$REEL_TOKEN_FILE"'], check=True)
        finally:
            cluster.terminate()
            cluster.communicate(timeout=60)

    def test_a_development_cluster_whose_log_nobody_reads(self):
        """Its node stood still at the line that a stranger caused."""
        directory = self.directory / "up"
        with full_pipe(self.directory / "unread") as log, open(log, "wb") as stderr:
            with child([REEL, "up", "--nodes", 1, "--dir", directory], stderr=stderr) as cluster:
                try:
                    address = next(line for line in cluster.stdout if b"--connect" in line).split()[-1].decode()
                    call_as_a_stranger(address)
                    self.succeeds("append", "--connect", address, "--token-file", directory / "token", input=b"a\n")
                    cluster.terminate()
                    self.assertEqual(cluster.wait(30), 0)
                finally:
                    cluster.kill()


class Campaigns(Contract):
    def test_no_output_takes_the_place_of_a_campaign(self):
        """`merge --junit *.campaign` would overwrite the first of them; flags that change nothing would seem to."""
        campaign, report = self.directory / "one.campaign", self.directory / "report.xml"
        self.succeeds("sim", "--seeds", "5..5", "--file", campaign, "--junit", report)
        before = campaign.read_bytes()
        self.succeeds("sim", "merge", campaign, "--junit", report)
        for command in (["sim", "merge", campaign, "--junit"], ["sim", "--resume", campaign, "--junit"],
                        ["sim", "--seed", 5, "--trace"], ["shrink", "--seed", 5, "--out"], ["explore", "--trace"]):
            self.refused(FINDING, ["name another file"], *command, campaign)
            self.refused(FINDING, ["cannot write", "No such file"], *command, self.directory / "no" / "where")
        self.assertEqual(campaign.read_bytes(), before)
        self.refused(USAGE, ["leave out --seeds"], "sim", "--resume", campaign, "--seeds", "5..9")
        self.refused(USAGE, ["leave out --nodes"], "shrink", "any.trace", "--nodes", 1)

    def test_an_exploration_ends_at_so_many_states(self):
        """It could go on for its minutes, or claim to be exhausted."""
        found = json.loads(self.succeeds("explore", "--states", 1000, "--json"))
        self.assertTrue(1000 <= found["states"] < 100_000, found["states"])
        self.assertIn("not exhausted (enough states", found["claim"])
        self.refused(USAGE, ["--states"], "explore", "--states", 0)
        self.refused(USAGE, ["--minutes"], "explore", "--minutes", "nan")

    CALM = ("sim", "--setting", "calm", "--workload", "log")

    def test_no_file_takes_the_place_of_a_closed_stream(self):
        """Under `2>&-` the campaign's file was descriptor 2, where failing seeds are told."""
        file = self.directory / "campaign"
        campaign = child(["sh", "-c", 'exec "$@" 2>&-', "sh", REEL, *self.CALM, "--minutes", 60, "--jobs", 1, "--file", file])
        self.addCleanup(lambda: (campaign.kill(), campaign.communicate()))
        while not file.exists():
            self.assertIsNone(campaign.poll())
            time.sleep(0.01)
        self.assertEqual(os.readlink(f"/proc/{campaign.pid}/fd/2"), "/dev/null")

    def test_what_it_inherits_from_its_parent(self):
        """Too few descriptors were a failed assertion, or futures that never ran; with SIGCHLD ignored a run without an
        end had "ended with status 0"."""
        def run(setting, *arguments):
            return subprocess.run(["bash", "-c", f'{setting}; exec "$@"', "bash", REEL, *map(str, arguments)],
                                  capture_output=True, text=True, timeout=600, check=False)
        few = run("ulimit -n 16", *self.CALM, "--jobs", 16)
        self.assertEqual((few.returncode, few.stderr.count("\n")), (FINDING, 1), few.stderr)
        self.assertIn("fewer --jobs", few.stderr)
        self.succeeds(*self.CALM, "--seed", 1, "--trace", trace := self.directory / "run.trace")
        futures = ("replay", trace, "--fork", 16, "--at", 100, "--jobs", 16)
        self.assertEqual(run("ulimit -n 16", *futures).stdout, self.succeeds(*futures).decode())
        endless = run("trap '' CHLD", "sim", "--seeds", "1..1", "--scale", 1000, "--cpu-seconds", 1)
        self.assertIn("did not end within 1 s", endless.stdout)

    def test_what_is_refused_loses_nothing(self):
        """Somebody's XML, the report of a finished campaign, or a trace on a full disk could be gone."""
        mine, report, trace = (self.directory / name for name in ("pom.xml", "report.xml", "run.trace"))
        mine.write_text('<?xml version="1.0"?><project/>')
        campaign = (*self.CALM, "--minutes", 0.001, "--file", self.directory / "campaign", "--junit", report)
        self.succeeds(*campaign)
        self.succeeds(*self.CALM, "--seed", 1, "--trace", trace)
        trace.chmod(0o600)
        trace.with_suffix(".trace.new1").write_text("mine")
        before = digest_of(self.directory)
        self.succeeds(*self.CALM, "--seed", 1, "--trace", trace)
        self.assertEqual(trace.stat().st_mode & 0o777, 0o600)
        self.refused(FINDING, "name another file", *self.CALM, "--junit", mine)
        self.refused(FINDING, "exists", *campaign)
        self.refused(FINDING, "give --minutes", "sim", "--resume", self.directory / "campaign", "--junit", report)
        self.refused(FINDING, "File too large", "sim", "--like", trace, "--trace", trace,
                     prefix=("sh", "-c", 'trap "" XFSZ; ulimit -f 1; exec "$@"', "sh"))
        self.assertEqual(digest_of(self.directory), before)

    def test_a_part_is_not_the_whole(self):
        """A machine that died with its shard would pass."""
        part, report = self.directory / "part", self.directory / "report.xml"
        self.succeeds(*self.CALM, "--seeds", "1..2", "--shard", "1/2", "--file", part)
        done = run_reel(REEL, "sim", "merge", part, "--junit", report, "--json")
        self.assertEqual((done.returncode, len(json.loads(done.stdout)["gaps"])), (FINDING, 1))
        self.assertIn('failures="1"', report.read_text())
        self.succeeds("sim", "merge", part, "--partial")
        self.refused(USAGE, "behind `merge`", "sim", "--junit", report, "merge", part)

    def test_a_file_does_not_write_to_the_terminal(self):
        """A refusal that quotes it could be two lines, or clear the screen."""
        campaign = self.directory / "strange"
        self.succeeds(*self.CALM, "--seeds", "1..1", "--file", campaign)
        campaign.write_text(campaign.read_text().replace('"mode"', r'"a\nb\u001bc"'))
        self.refused(FINDING, ["'a b c'"], "sim", "merge", campaign)

    def test_nothing_is_run_for_nothing(self):
        """Hours could end without a report, or pass because there was no seed or no fault in them."""
        self.refused(FINDING, "cannot write", *self.CALM, "--minutes", 60, "--junit", self.directory / "none" / "report.xml")
        twice = [self.directory / "both", "--junit", f"{self.directory}/./both"]
        self.refused(USAGE, "the same file", "sim", "--seed", 5, "--trace", *twice)
        self.refused(USAGE, "the campaign's file", "sim", "--file", *twice)
        self.refused(USAGE, "has none of", "sim", "--seeds", "1..1", "--shard", "3/5")
        self.refused(USAGE, "add node.crash", "sim", "--faults", "disk.crash_torn")
        self.refused(USAGE, "no faults", *self.CALM, "--faults", "disk")


class Help(Contract):
    def commands(self, *path):
        text = self.succeeds(*path, "--help").decode()
        yield path, text
        if "\nSubcommands:\n" not in text:
            return
        listed = text.split("\nSubcommands:\n", 1)[1].split("\n\n", 1)[0]
        for name in re.findall(r"^  (\S+)", listed, re.M):
            yield from self.commands(*path, name)

    def test_every_command_explains_itself(self):
        """A command without help, or help without an example, sends its user to the source."""
        seen = {" ".join(path): text for path, text in self.commands()}
        for name in ("up", "node", "node init", "append", "submit", "resolve", "lookup", "feed", "status",
                     "admin", "admin partition", "admin partition list", "admin partition describe", "admin partition transfer", "admin node readmit", "sim", "replay",
                     "shrink", "trace hash", "trace dump", "trace view", "trace diff", "check", "disk crash-image", "disk verify", "disk dump", "bench"):
            self.assertIn(name, seen)
        for name, text in seen.items():
            self.assertIn("Usage: reel", text)
            self.assertRegex(text, r"Examples?: +reel", f"reel {name} --help has no example")

    def test_version(self):
        """Whoever reports a bug must be able to say of what."""
        self.assertRegex(self.succeeds("--version").decode(), r"^reel \d+\.\d+")


class WrongUse(Contract):
    def test_words_that_mean_nothing(self):
        """A misspelt word must not run something else, nor end in a page of text."""
        self.refused(USAGE, ["needs a command", "reel --help"])
        self.refused(USAGE, ["no command 'apend'", "reel --help"], "apend")
        self.refused(USAGE, ["no flag '--verbose'", "reel --help"], "--verbose")
        self.refused(USAGE, ["--colour", "reel append --help"], "append", "--colour", "red")
        self.refused(USAGE, ["needs a command", "reel trace --help"], "trace")
        self.refused(USAGE, ["no command 'hsah'", "reel trace --help"], "trace", "hsah", "x")
        self.refused(USAGE, ["more", "reel status --help"], "status", "more")

    def test_values_that_mean_nothing(self):
        """A number that is none, or is out of range, must not wrap around into one that is."""
        self.refused(USAGE, ["--from", "-1"], "feed", "--from", -1)
        self.refused(USAGE, ["--from", "x"], "feed", "--from", "x")
        self.refused(USAGE, ["--from"], "feed", "--from", 1 << 64)
        self.refused(USAGE, ["--header-value", "--header-mask"], "feed", "--header-mask", 6, "--header-value", 9)
        self.refused(USAGE, ["--header-mask"], "feed", "--header-mask", 1 << 32)
        self.refused(USAGE, ["--from-time"], "feed", "--from-time", -1)
        self.refused(USAGE, ["--header"], "append", "--header", 1 << 32)
        self.refused(USAGE, ["--outstanding", "8192"], "append", "--outstanding", 100_000)
        self.refused(USAGE, ["--outstanding"], "append", "--outstanding", 0)
        self.refused(USAGE, ["--partitions", "1 to 1024"], "up", "--partitions", 1025)
        self.refused(USAGE, ["--nodes", "1 to 7"], "up", "--nodes", 8)
        self.refused(USAGE, ["--port"], "up", "--port", 65535)
        self.refused(USAGE, ["--seeds"], "sim", "--seeds")
        self.refused(USAGE, ["1..200"], "sim", "--seeds", "9..3")
        self.refused(USAGE, ["unknown workload"], "sim", "--workload", "waltz")
        self.refused(USAGE, ["--connect", "HOST:PORT"], "status", "--connect", "nohost", "--token-file",
                     self.token_file())
        self.refused(USAGE, ["--connect", "HOST:PORT"], "status", "--connect", "127.0.0.1:70000", "--token-file",
                     self.token_file())
        self.refused(USAGE, ["--token-file"], "status", env={"PATH": os.environ["PATH"]})
        self.refused(USAGE, ["--config"], "node")
        self.assertEqual(list(self.directory.iterdir()), [self.directory / "token"])

    def test_transactions(self):
        """A lock on the wrong key, or a session that is somebody else's, would be a wrong answer that looks right."""
        self.refused(USAGE, ["--based-on"], "append", "--based-on", -1)
        self.refused(USAGE, ["--based-on"], "append", "--based-on", "x")
        self.refused(USAGE, ["lock", "empty"], "append", "--lock-write", "")
        self.refused(USAGE, ["lock", "empty"], "append", "--lock-read", "a", "--lock-append", "")
        self.refused(USAGE, ["at most 256 locks"], "append", *(word for i in range(257) for word in ("--lock-read", i)))
        self.refused(USAGE, ["other"], "append", "--lock-write", "key", "other")
        for session in ("x", "1", "12345", ":1", "1:", "1:2:3", SESSION + "0", "0x" + SESSION[2:], "-1:1"):
            self.refused(USAGE, ["--session", "32 hexadecimal digits"], "append", f"--session={session}")
            self.refused(USAGE, ["--session", "32 hexadecimal digits"], "resolve", f"--session={session}", "--sequence", 1)
        self.refused(USAGE, ["--session"], "append", "--first-sequence", 2)
        self.refused(USAGE, ["--session"], "append", "--opened", 2)
        self.refused(USAGE, ["--first-sequence", "1 to"], "append", "--session", SESSION, "--first-sequence", 0)
        self.refused(USAGE, ["--first-sequence", "1 to"], "append", "--session", SESSION, "--first-sequence", 1 << 63)
        self.refused(USAGE, ["--sequence", "1 to"], "resolve", "--session", SESSION, "--sequence", 0)
        self.refused(USAGE, ["--sequence is required"], "resolve", "--session", SESSION)
        self.refused(USAGE, ["--session is required"], "resolve", "--sequence", 1)
        self.refused(USAGE, ["partition is required"], "admin", "partition", "describe")
        self.refused(USAGE, ["FILE is required"], "submit")
        self.refused(USAGE, ["--session", "32 hexadecimal digits"], "submit", "-", "--session", "x")
        self.refused(USAGE, ["--opened", "--session"], "submit", "-", "--opened", "0=1")
        self.refused(USAGE, ["PARTITION=INDEX"], "submit", "-", "--session", SESSION, "--opened", "7")
        self.refused(USAGE, ["--outstanding", "1 to"], "submit", "-", "--outstanding", 0)
        self.refused(USAGE, ["--deadline-ms", "1 to"], "submit", "-", "--deadline-ms", 0)
        self.refused(USAGE, ["--id is required"], "lookup")
        self.refused(USAGE, ["partition"], "admin", "partition", "describe", "first")
        self.refused(USAGE, ["needs a command"], "admin", "partition")
        self.refused(USAGE, ["no command 'split'"], "admin", "partition", "split")

    def test_init_values(self):
        """A node that is not a member of its own cluster, or stands in it twice, could never serve."""
        directory = self.directory / "data"
        good = ["node", "init", "--dir", directory]
        self.refused(USAGE, ["every node"], *good, "--cluster", 7, "--node", 1, "--peer", "2=127.0.0.1:7101")
        self.refused(USAGE, ["twice"], *good, "--cluster", 7, "--node", 1, "--peer", "1=127.0.0.1:7101", "--peer",
                     "1=127.0.0.1:7102")
        self.refused(USAGE, ["NODE=HOST:PORT"], *good, "--cluster", 7, "--node", 1, "--peer", "127.0.0.1:7101")
        self.refused(USAGE, ["1 to 65535"], *good, "--cluster", 7, "--node", 1, "--peer", "1=127.0.0.1:0")
        self.refused(USAGE, ["--cluster"], *good, "--cluster", 0, "--node", 1, "--peer", "1=127.0.0.1:7101")
        self.refused(USAGE, ["--cluster"], *good, "--node", 1, "--peer", "1=127.0.0.1:7101")
        self.refused(USAGE, ["--partitions", "1 to 1024"], *good, "--cluster", 7, "--node", 1, "--peer",
                     "1=127.0.0.1:7101", "--partitions", 0)
        self.refused(USAGE, ["--journal-file-mib"], *good, "--cluster", 7, "--node", 1, "--peer", "1=127.0.0.1:7101",
                     "--journal-file-mib", 1)
        self.assertFalse(directory.exists())


class Directories(Contract):
    def bound_by_permissions(self):
        """A prefix that takes from root the right to write anywhere; skips where it cannot be given up.

        The user stays the same: another one may be unable to reach the checkout at all.
        """
        if os.geteuid() != 0:
            return ()
        prefix = ("setpriv", "--bounding-set=-dac_override", "--inh-caps=-dac_override")
        read_only = self.directory / "read-only"
        read_only.mkdir(mode=0o555)
        if subprocess.run([*prefix, "test", "!", "-w", read_only], capture_output=True).returncode != 0:
            self.skipTest("root cannot give up CAP_DAC_OVERRIDE here")
        return prefix

    def test_init_takes_only_new_directories(self):
        """An operator who repeats a command must not lose a replica's data."""
        data = self.init()
        before = digest_of(data)
        self.refused(FINDING, ["already", "nothing was changed", "choose an empty directory"], "node", "init",
                     "--cluster", 8, "--node", 2, "--dir", data, "--peer", "2=127.0.0.1:7101")
        self.assertEqual(digest_of(data), before)
        file = self.directory / "file"
        file.write_text("precious")
        arguments = ["--cluster", 7, "--node", 1, "--peer", "1=127.0.0.1:7101"]
        self.refused(FINDING, ["not a directory", "choose another"], "node", "init", "--dir", file, *arguments)
        self.refused(FINDING, ["cannot make directory"], "node", "init", "--dir", file / "below", *arguments)
        self.assertEqual(file.read_text(), "precious")

    def test_init_where_it_may_not_write(self):
        """A refusal by the system must say where, and what to look at."""
        prefix = self.bound_by_permissions()
        self.directory.chmod(0o555)
        self.refused(FINDING, ["Permission denied", "permissions"], "node", "init", "--dir", self.directory / "data",
                     "--cluster", 7, "--node", 1, "--peer", "1=127.0.0.1:7101", prefix=prefix)
        self.directory.chmod(0o755)

    def test_a_node_that_may_not_write(self):
        """A read-only directory must stop a node at its start, not at its first write."""
        prefix = self.bound_by_permissions()
        data = self.init()
        config = self.config()
        for path in (data, *data.iterdir()):
            path.chmod(0o555)
        self.refused(FINDING, ["not writable", "permissions"], "node", "--config", config, prefix=prefix)

    def test_directories_of_somebody_else(self):
        """A node on another's data would break the promises of both."""
        data = self.init()
        before = digest_of(data)
        self.refused(FINDING, ["cluster 7 node 1", "its own data directory"], "node", "--config", self.config(cluster=8))
        two = [{"node": 1, "address": "127.0.0.1:7101"}, {"node": 2, "address": "127.0.0.1:7102"}]
        self.refused(FINDING, ["cluster 7 node 1", "its own data directory"], "node", "--config",
                     self.config(node=2, peers=two))
        self.assertEqual(digest_of(data), before)

    def test_directories_of_nobody(self):
        """A wiped disk must not pass as a fresh node, and no foreign directory be written to."""
        (self.directory / "empty").mkdir()
        foreign = self.directory / "foreign"
        foreign.mkdir()
        (foreign / "letter").write_text("dear reader")
        before = digest_of(self.directory / "empty"), digest_of(foreign)
        self.refused(FINDING, ["is empty", "reel node init"], "node", "--config",
                     self.config(dir=str(self.directory / "empty")))
        self.refused(FINDING, ["no node's data", "reel node init"], "node", "--config", self.config(dir=str(foreign)))
        self.refused(FINDING, ["cannot open directory", "reel node init"], "node", "--config",
                     self.config(dir=str(self.directory / "missing")))
        self.assertEqual((digest_of(self.directory / "empty"), digest_of(foreign)), before)
        self.assertFalse((self.directory / "missing").exists())

    def test_damaged_tables(self):
        """A node must not make up a hard state that it cannot read."""
        for name, words in (("hardstate", "hardstate"), ("manifest", "manifest"), ("superblock", "superblock")):
            data = self.init(name)
            size = (data / name).stat().st_size
            with open(data / name, "r+b") as file:
                file.write(random.Random(1).randbytes(size))
            self.refused(FINDING, words, "node", "--config", self.config(dir=str(data)))

    def test_a_lost_disk(self):
        """A node whose disk was lost could vote although it has forgotten what it promised, or never count again."""
        cluster = self.cluster(nodes=3, partitions=2)
        lines = [f"before {i}".encode() for i in range(500)]
        cluster.append(lines)
        leader = cluster.wait_for_leader()
        lost = next(node for node in cluster.nodes if node != leader)
        cluster.kill(lost)
        shutil.rmtree(cluster.data_of(lost))
        cluster.make_directory(lost, "--again")
        cluster.start(lost)
        cluster.wait_until("the node to count again", lambda status: status.get(lost, {}).get("ready") and status[lost]["disk"] == "ok")
        cluster.kill(next(node for node in cluster.nodes if node != lost))
        cluster.append([b"after"])  # the others are no majority without it
        self.assertEqual(cluster.read(lost), [*lines, b"after"])

    def test_an_old_copy_stays_refused(self):
        """Started again and again, it would count its lives up to those of its original, and be believed."""
        cluster = self.cluster(nodes=3)
        copy = self.directory / "copy"
        cluster.kill(3)
        shutil.copytree(cluster.data_of(3), copy)
        for life in (1, 2):
            cluster.start(3)
            cluster.append([b"news"])
            cluster.wait_until("the others to hear of it", lambda status: status.get(3, {}).get("high_water") == life)
            cluster.kill(3)
        config = cluster.configure(3, data=copy)
        found_out = run_reel(REEL, "node", "--config", config)
        self.assertIn(b"has heard of a later life", found_out.stderr)
        self.refused(FINDING, ["FORGOTTEN", "a later life", "reel node readmit"], "node", "--config", config)
        for verb in ("verify", "repair"):
            told = run_reel(REEL, "disk", verb, copy)
            self.assertEqual(told.returncode, FINDING)
            self.assertIn(b"FORGOTTEN", told.stdout)
        self.succeeds("node", "readmit", "--config", config)
        cluster.start(3, data=copy)
        cluster.wait_until("the node to count again", lambda status: status.get(3, {}).get("ready") and status[3]["disk"] == "ok")

    def test_second_process_on_one_directory(self):
        """Two processes that write one journal would destroy it."""
        cluster = self.cluster(nodes=1)
        process = cluster.processes[1].pid
        other = self.config(cluster=cluster.number, dir=str(cluster.data_of(1)))
        self.refused(FINDING, ["in use by process", str(process), "stop it"], "node", "--config", other)
        cluster.append([b"still alive"])
        self.assertEqual(cluster.read(), [b"still alive"])


class Configurations(Contract):
    def refused_config(self, says, **changes):
        self.refused(FINDING, says, "node", "--config", self.config(**changes))

    def test_files(self):
        """A file that is not there, or is something else, must be named."""
        self.refused(FINDING, ["nosuch.toml", "No such file"], "node", "--config", self.directory / "nosuch.toml")
        self.refused(FINDING, ["is a directory"], "node", "--config", self.directory)
        path = self.directory / "bad.toml"
        path.write_text("cluster = 7\nnode = = 1\n")
        self.refused(FINDING, ["bad.toml, line 2"], "node", "--config", path)
        path.write_bytes(random.Random(2).randbytes(3 << 20))
        self.refused(FINDING, ["bad.toml"], "node", "--config", path)

    def test_keys(self):
        """A misspelt key that is ignored would leave its default in force, silently."""
        data = self.init()
        before = digest_of(data)
        self.refused_config(["unknown key 'colour'", "spelling"], colour="red")
        self.refused_config(["'cluster' is missing"], cluster=None)
        self.refused_config(["'node' must be"], node="one")
        self.refused_config(["'node' must be"], node=-1)
        self.refused_config(["'journal_file_mib' must be"], journal_file_mib=5000)
        self.refused_config(["'journal_file_mib' must be"], journal_file_mib=1)
        self.refused_config(["'peers' must list"], peers=None)
        self.refused_config(["does not list this node"], peers=[{"node": 9, "address": "127.0.0.1:7101"}])
        self.refused_config(["unknown key 'port'"], peers=[{"node": 1, "address": "127.0.0.1:7101", "port": 1}])
        self.refused_config(["stands twice"], peers=[{"node": 1, "address": "127.0.0.1:7101"},
                                                     {"node": 1, "address": "127.0.0.1:7102"}])
        self.refused_config(["'heartbeat_ms'"], heartbeat_ms=500, election_timeout_ms=600)
        self.refused_config(["'disk_engine'"], disk_engine="floppy")
        self.refused_config(["'record' lies in"], record=str(data / "recording"))
        self.assertEqual(digest_of(data), before)

    def test_addresses(self):
        """A wrong port must not end as a node that nobody can reach."""
        self.init()
        self.refused_config(["'listen'", "1 to 65535"], listen="127.0.0.1:0")
        self.refused_config(["'listen'", "1 to 65535"], listen="127.0.0.1:70000")
        self.refused_config(["'listen'", "HOST:PORT"], listen="7101")
        self.refused_config(["cannot listen on 192.0.2.1", "address of this machine"], listen="192.0.2.1:7101")
        self.refused_config(["cannot listen on no.such.host.invalid"], listen="no.such.host.invalid:7101")

    def test_a_port_in_use(self):
        """Whoever starts a node twice must be told which port, and keep the first."""
        self.init()
        cluster = self.cluster(nodes=1)
        taken = cluster.addresses[1]
        self.refused_config([f"cannot listen on {taken}", "in use", "another"], listen=taken)
        self.assertEqual(cluster.append([b"a"])["count"], 1)

    def test_tokens(self):
        """A token that others can read, or is missing or short, protects nothing."""
        self.init()
        token = self.token_file()
        self.refused_config(["token file", "No such file"], token_file=str(self.directory / "nosuch"))
        token.chmod(0o644)
        self.refused_config(["can be read by others", "chmod 600"])
        token.chmod(0o600)
        for content, says in (("", "is empty"), ("short\n", "16 to 256"), (f"write {SECRET}\n", "neither TOKEN"),
                              (f"read {SECRET}\n", "all rights"), (SECRET + " " + SECRET + " x\n", "neither TOKEN")):
            token.write_text(content)
            self.refused_config([says])

    def test_a_recording_is_never_overwritten(self):
        """A restart must not destroy the evidence of the life before."""
        self.init()
        recording = self.directory / "recording"
        recording.write_text("evidence")
        self.refused_config(["cannot make recording", "choose a new file"], record=str(recording))
        self.assertEqual(recording.read_text(), "evidence")


class Clients(Contract):
    def test_clusters_that_cannot_be_reached(self):
        """A client that waits for ever in silence looks like one that works."""
        nobody = f"127.0.0.1:{free_ports(1)[0]}"
        flags = ["--connect", nobody, "--token-file", self.token_file()]
        started = time.monotonic()
        self.refused(FINDING, [f"no node answers at {nobody}", "refused", "--connect"], "status", *flags)
        self.assertLess(time.monotonic() - started, 8)
        self.refused(FINDING, [f"no node answers at {nobody}"], "feed", *flags)
        self.refused(FINDING, [f"no node answers at {nobody}"], "append", *flags, input=b"a\n")

    def test_tokens(self):
        """A wrong token must be told from a dead cluster, and a reader's token must not append."""
        reader = "reader0123456789reader"
        cluster = Cluster(REEL, self.directory, nodes=1, election_ms=60, journal_file_mib=8)
        self.addCleanup(cluster.__exit__)
        cluster.token_file.write_text(f"{SECRET}\nread {reader}\n")
        cluster.create()
        cluster.start(1)
        cluster.wait_for_leader()
        cluster.append([b"a"])
        for name, token, says in (("wrong", "x" * 64, ["does not know this token", "token file"]),):
            path = self.directory / name
            path.write_text(token + "\n")
            path.chmod(0o600)
            for command in ("status", "feed", "append"):
                self.refused(FINDING, says, command, "--connect", cluster.addresses[1], "--token-file", path)
            path.chmod(0o640)
            self.refused(FINDING, ["can be read by others", "chmod 600"], "status", "--connect", cluster.addresses[1],
                         "--token-file", path)
        self.refused(FINDING, ["token file", "No such file"], "status", "--connect", cluster.addresses[1],
                     "--token-file", self.directory / "nosuch")
        path = self.directory / "reader"
        path.write_text(reader + "\n")
        path.chmod(0o600)
        flags = ["--connect", cluster.addresses[1], "--token-file", path]
        self.assertEqual(self.succeeds("feed", *flags), b"a\n")
        self.refused(FINDING, ["Unauthorized"], "append", *flags, input=b"b\n")
        self.refused(FINDING, ["Unauthorized", "nothing was sent"], "submit", "-", *flags, input=b'{"data": "b"}')
        self.assertEqual(cluster.read(), [b"a"])

    def test_few_descriptors(self):
        """Commands failed assertions; and strangers could take all that a node had, also those for its disk."""
        def with_files(count):
            return ("prlimit", f"--nofile={count}")

        class Modest(Cluster):
            def command_of(self, node, config):
                return [*with_files(512), *super().command_of(node, config)]
        cluster = Modest(REEL, self.directory, nodes=1, election_ms=60, journal_file_mib=8)
        self.addCleanup(cluster.__exit__)
        cluster.create()
        for command in (("node", "--config", cluster.configure(1)), ("up", "--dir", self.directory / "up")):
            self.refused(FINDING, ["511 files", "ulimit -n"], *command, prefix=with_files(511))
        cluster.start(1)
        for count in range(6, 9):
            self.refused(FINDING, "Too many open files", "status", *cluster.connect(), prefix=with_files(count))
        with contextlib.ExitStack() as strangers:
            for _ in range(300):
                strangers.enter_context(socket.create_connection((cluster.host, int(cluster.addresses[1].split(":")[1]))))
            cluster.append([b"behind them all"])
            self.assertLess(len(os.listdir(f"/proc/{cluster.processes[1].pid}/fd")), 512 // 2)

    def test_streams_that_somebody_has_made_non_blocking(self):
        """As ssh and Node.js do. Input that came late, or output that was read late, ended the command."""
        connect = self.cluster(nodes=1).connect()

        def late(given, *arguments):
            (source, fed), (drained, sink) = os.pipe(), os.pipe()
            fcntl.fcntl(sink, fcntl.F_SETPIPE_SZ, 4096)
            for end in (source, sink):
                os.set_blocking(end, False)
            with child([REEL, *arguments, *connect], stdin=source, stdout=sink, stderr=sink) as process:
                os.close(sink)
                with open(fed, "wb") as feed, open(drained, "rb") as drain, open(source, "rb"):
                    time.sleep(0.5)
                    feed.write(given)
                    feed.close()
                    time.sleep(0.5)
                    said = drain.read()
            self.assertEqual(process.returncode, 0, said[-300:])
            return said
        lines = b"".join(b"line %d\n" % number for number in range(1000))
        late(lines, "append")
        self.assertEqual(late(b"", "feed"), lines)
        self.assertEqual(late(b'{"data": "a"}\n' * 1000, "submit", "-", "--json").count(b'"outcome":"committed"'), 1000)

    def test_a_feed_that_is_told_to_stop_while_it_waits_for_its_reader(self):
        """Only SIGKILL ended it. A reader that is slow must still get all that was begun."""
        connect = self.cluster(nodes=1).connect()
        lines = b"".join(b"%1000d\n" % number for number in range(300))  # more than a pipe holds, in one answer
        self.succeeds("append", *connect, input=lines)
        for flags, reads in ((["--follow"], False), (["--group", "g", "--follow"], False), (["--follow"], True)):
            with child([REEL, "feed", *connect, *flags], bufsize=0) as feed:
                try:
                    said = feed.stdout.read(1)
                    feed.terminate()
                    for _ in range(6 if reads else 0):
                        said += feed.stdout.read(8192)
                        time.sleep(0.5)
                    if not reads:
                        feed.wait(30)
                    rest, stderr = feed.communicate(timeout=30)
                finally:
                    feed.kill()
            said += rest
            self.assertTrue(lines.startswith(said) and said.endswith(b"\n"), said[-30:])
            if reads:
                self.assertEqual((feed.returncode, stderr), (0, b""))
            else:
                self.check_refusal(feed.returncode, stderr, FINDING, "interrupted while nobody read the output", flags)

    def test_a_limit_on_the_size_of_files(self):
        """A signal ended the command without a word, and half a file was left."""
        self.refused(FINDING, "File too large", "sim", "--seed", "7", "--trace", self.directory / "seven.trace",
                     prefix=("prlimit", "--fsize=1000"))
        self.assertEqual(os.listdir(self.directory), [])

    def test_a_token_that_one_node_does_not_know_yet(self):
        """Nodes learn of a token one by one; nobody could start with it before the last has."""
        cluster = self.cluster()
        flags = [*cluster.connect(3, 1, 2)[:2], "--token-file", cluster.bring_in_a_token(ignorant=3)]
        self.succeeds("append", *flags, input=b"a\n")
        self.assertEqual(self.succeeds("feed", *flags), b"a\n")

    def test_two_clusters_at_once(self):
        """Addresses of two clusters in one list would spread a log over both."""
        one = self.cluster(nodes=1)
        (self.directory / "two").mkdir()
        two = Cluster(REEL, self.directory / "two", nodes=1, election_ms=60, journal_file_mib=8)
        self.addCleanup(two.__exit__)
        shutil.copyfile(one.token_file, two.token_file)
        two.create()
        two.start(1)
        self.refused(FINDING, ["different clusters", "--connect"], "append", "--connect",
                     f"{one.addresses[1]},{two.addresses[1]}", "--token-file", one.token_file, input=b"a\n")

    def test_lines_above_the_limit(self):
        """What came before a line that is too long is kept, and counted; nothing after it may slip in."""
        cluster = self.cluster(nodes=1)
        most = b"m" * LINE_BYTES_MAX
        cluster.append([b"first", most])
        too_long = b"second\nthird\n" + most + b"x\nfourth\n"
        stdout = self.refused(FINDING, ["line 3", str(LINE_BYTES_MAX), "2..3", "split it"], "append",
                              *cluster.connect(), "--json", input=too_long)
        self.assertEqual(stdout, b"")
        self.refused(FINDING, ["line 1 ", "nothing was committed"], "append", *cluster.connect(), input=most + b"xxx")
        self.assertEqual(cluster.read(), [b"first", most, b"second", b"third"])

    def test_limits_of_a_node(self):
        """A limit that a node has and does not keep, or keeps without a word, helps nobody."""
        cluster = self.cluster(nodes=1, settings="limits = { transaction_kib = 1 }\n")
        cluster.append([b"x" * 1024])
        self.refused(FINDING, ["TooLarge", "above the limit"], "append", *cluster.connect(), input=b"y" * 1025)
        self.assertEqual(cluster.read(), [b"x" * 1024])

    def submit_across_a_restart(self, cluster, change):
        """The outcomes of 8000 lines, among which the only node is killed, and comes back after change()."""
        lines, told = self.directory / "lines", self.directory / "told"
        lines.write_text((json.dumps({"partition": 0, "data": "x" * 2000}) + "\n") * 8000)
        with told.open("wb") as out, child([REEL, "submit", lines, "--json", *cluster.connect()], stdout=out,
                                           stderr=subprocess.DEVNULL) as submit:
            while told.stat().st_size < 50_000 and submit.poll() is None:
                time.sleep(0.002)
            cluster.kill(1)
            change()
            cluster.start(1)
        return [json.loads(line)["outcome"] for line in told.read_text().splitlines()[:-1]]

    def test_a_limit_that_falls_while_lines_are_submitted(self):
        """A line that has committed without an answer is too large when it is repeated, and could be said to have failed."""
        cluster = self.cluster(nodes=1)
        outcomes = self.submit_across_a_restart(
            cluster, lambda: setattr(cluster, "settings", "limits = { transaction_kib = 1 }\n"))
        committed = len(cluster.read())
        self.assertEqual((outcomes.count("committed"), outcomes.count("failed")), (committed, 8000 - committed))

    def test_a_token_that_is_revoked_while_lines_are_submitted(self):
        """Likewise, and nobody tells any more what has become of it."""
        cluster = self.cluster(nodes=1)
        outcomes = self.submit_across_a_restart(cluster, lambda: cluster.token_file.write_text("7" * 64 + "\n"))
        self.assertLessEqual(outcomes.count("failed"), 8000 - len(cluster.read()))
        self.assertEqual("unknown" in outcomes, outcomes.count("committed") < 8000)

    def test_input_of_every_shape(self):
        """Empty lines, a missing last newline, carriage returns and zeros are data, not decoration."""
        cluster = self.cluster(nodes=1)
        self.assertEqual(json.loads(self.succeeds("append", *cluster.connect(), "--json", input=b""))["count"], 0)
        lines = [b"", b"a\r", b"\0\0", "tränenreich ∀".encode(), b"\xff\xfe", b"", b"last without newline"]
        report = json.loads(self.succeeds("append", *cluster.connect(), "--json", input=b"\n".join(lines)))
        self.assertEqual((report["first"], report["last"], report["count"]), (0, len(lines) - 1, len(lines)))
        self.assertEqual(cluster.read(), lines)
        self.assertEqual(self.succeeds("feed", *cluster.connect()), b"".join(line + b"\n" for line in lines))
        self.assertEqual(self.succeeds("feed", *cluster.connect(), "--from", 2, "--limit", 2), b"\0\0\n" + lines[3] + b"\n")
        self.assertEqual(self.succeeds("feed", *cluster.connect(), "--from", 100), b"")

    def test_feeds_of_a_part(self):
        """A filter or a time that is lost on its way shows too much, or nothing, and the reader never ends."""
        cluster = self.cluster()
        for header in range(6):
            self.succeeds("append", *cluster.connect(), "--header", header, input=b"%d\n" % header)

        def feed(*flags):
            return self.succeeds("feed", *cluster.connect(), *flags).split()

        times = [json.loads(line)["time"] for line in self.succeeds("feed", *cluster.connect(), "--json").splitlines()]
        self.assertEqual(feed("--header-mask", "0x1", "--header-value", 1), [b"1", b"3", b"5"])
        self.assertEqual(feed("--header-mask", 6, "--header-value", 4, "--from", 5), [b"5"])
        self.assertEqual(feed("--header-mask", 8, "--header-value", 8), [])
        self.assertEqual(feed("--lock", "nobody/has/it"), [])
        self.assertEqual(feed("--from-time", times[4]), [b"4", b"5"])
        self.assertEqual(feed("--from-time", times[4] + 1, "--from", 1), [b"5"])
        self.assertEqual(feed("--from-time", times[5] + 1), [])
        self.assertEqual(feed("--from-time", times[3], "--header-mask", 1), [b"4"])

    def test_a_feed_is_interrupted(self):
        """Half a log must not pass for the whole one."""
        cluster = self.cluster(nodes=1)
        cluster.append([b"x" * 100_000] * 100)
        feed = child([REEL, "feed", *cluster.connect()])
        feed.stdout.read(1)  # it is under way, and the pipe holds it up
        feed.terminate()
        _, errors = feed.communicate(timeout=60)
        self.check_refusal(feed.returncode, errors, FINDING, ["interrupted", "--from "], "feed")

    def test_partitions_that_are_not_there(self):
        """A typing error in a partition must not wait for ever, nor make one."""
        cluster = self.cluster(nodes=1)
        self.refused(FINDING, ["no such partition"], "append", *cluster.connect(), "--partition", 7, input=b"a\n")
        self.refused(FINDING, ["no such partition"], "feed", *cluster.connect(), "--partition", 7)

    def test_output_that_nobody_takes(self):
        """A full disk under the output must not look like a short log; a closed pipe is no error."""
        cluster = self.cluster(nodes=1)
        cluster.append([b"x" * 1000] * 500)
        with open("/dev/full", "wb") as full:
            feed = child([REEL, "feed", *cluster.connect()], stdout=full)
            _, stderr = feed.communicate(timeout=60)
        self.check_refusal(feed.returncode, stderr, FINDING, ["writing the output failed"], "feed")
        feed = child([REEL, "feed", *cluster.connect(), "--follow"])
        feed.stdout.read(10)
        feed.stdout.close()
        cluster.append([b"x" * 1000] * 100)
        self.assertEqual(feed.wait(timeout=60), 0)
        self.assertEqual(feed.stderr.read(), b"")
        feed.stderr.close()

    def test_ctrl_c(self):
        """Whoever interrupts an append must learn what is in the log."""
        cluster = self.cluster(nodes=1)
        append = child([REEL, "append", *cluster.connect(), "--json"], stdin=subprocess.PIPE)
        append.stdin.write(b"one\ntwo\n")
        append.stdin.flush()
        cluster.wait_until("two lines", lambda s: s[1]["high_water"] == 2)
        append.send_signal(signal.SIGINT)
        append.wait(timeout=60)
        stdout, stderr = append.communicate()
        self.check_refusal(append.returncode, stderr, FINDING, ["interrupted", "2 transactions", "0..1"], "append")
        self.assertEqual(stdout, b"")



class Submit(Contract):
    """`reel submit`: a file of transactions of their own."""

    def file(self, *lines):
        path = self.directory / "lines.jsonl"
        path.write_text("".join(json.dumps(line) + "\n" if isinstance(line, dict) else line + "\n" for line in lines))
        return path

    def outcomes(self, stdout):
        *lines, end = [json.loads(line) for line in stdout.splitlines()]
        self.assertEqual([each["line"] for each in lines], list(range(1, len(lines) + 1)))
        self.assertEqual(end["lines"], len(lines) + end["unsent"])
        return lines, end

    def test_nothing_is_sent_of_a_file_that_is_not_understood(self):
        """Half of a file that was committed for good could not be taken back, nor its line be found."""
        for lines, says in (((' {"data": "x"}', "{"), "line 2 is not JSON"),
                            (({"data": "x"}, "[1]"), "line 2 is not a JSON object"),
                            (({"data": "x"}, "", {"data": "y"}), "line 2 is not JSON"),
                            (({"data": "x", "wrte": ["k"]},), ["line 1", "'wrte'", "means nothing"]),
                            (({"data": "x"}, {"data": "x", "write": "k"}), ["line 2", "write", "list of keys"]),
                            (({"header": 1},), ["line 1", "data or data_base64"]),
                            (({"data_base64": "x"},), ["line 1", "not base64"]),
                            (({"data": "x", "based_on": -1},), ["line 1", "based_on", "whole number"]),
                            (({"data": "x", "partition": 0, "key": "k"},), ["line 1", "both"]),
                            (({"data": "x" * (LINE_BYTES_MAX + 1)},), ["line 1", "limit of 1048576 bytes"])):
            self.refused(FINDING, ["nothing was sent", *([says] if isinstance(says, str) else says)], "submit",
                         self.file(*lines), "--token-file", self.token_file())
        self.refused(USAGE, ["key", "--partitions"], "submit", self.file({"data": "x", "key": "k"}), "--token-file",
                     self.token_file())
        self.refused(FINDING, ["cannot be read"], "submit", self.directory / "none", "--token-file", self.token_file())

    def test_each_line_has_its_outcome(self):
        """Of many lines each must be known to be committed or not, and why; a repetition must say the same."""
        cluster = self.cluster(nodes=1, partitions=3)
        path = self.file({"data": "open ann", "write": ["ann"]},
                         {"data": "open bob", "write": ["bob"], "partition": 2, "header": 7},
                         {"data": "blind", "write": ["ann"]},
                         {"data": "list", "append": ["ann"], "read": ["carl"]},
                         {"data_base64": "AP8="},
                         {"data": "spread", "key": "some key"})
        command = ("submit", path, *cluster.connect(), "--json", "--outstanding", 1, "--partitions", 3)
        stdout = self.refused(FINDING, ["1 of 6 were not committed", "line 3 conflicts", "transaction 0", "'ann'", "write lock"],
                              *command)
        lines, end = self.outcomes(stdout)
        self.assertEqual([each["outcome"] for each in lines], ["committed"] * 2 + ["conflict"] + ["committed"] * 3)
        self.assertEqual({name: lines[2][name] for name in ("lock", "key", "id")}, {"lock": "write", "key": "ann", "id": 0})
        self.assertEqual([(each["partition"], each["id"]) for each in lines[:2] + lines[3:5]], [(0, 0), (2, 0), (0, 1), (0, 2)])
        self.assertEqual((end["committed"], end["conflict"], end["unknown"]), (5, 1, 0))
        again, _ = self.outcomes(self.refused(FINDING, ["line 3 conflicts"], *command, "--session", end["session"],
                                              "--opened", end["opened"]))
        self.assertEqual(again[:2] + again[3:], lines[:2] + lines[3:])
        self.assertEqual((again[2]["outcome"], again[2]["id"]), ("conflict", 1))  # the newest change is named
        feed = [json.loads(line) for line in self.succeeds("feed", *cluster.connect(), "--json").splitlines()]
        self.assertEqual([data_of(each) for each in feed][:3], [b"open ann", b"list", b"\x00\xff"])
        one = json.loads(self.succeeds("lookup", *cluster.connect(), "--partition", 2, "--id", 0, "--json"))
        self.assertEqual((one["data"], one["header"], one["sequence"], one["session"]), ("open bob", 7, 1, end["session"]))
        # What follows from them, from standard input, in words.
        text = self.succeeds("submit", "-", *cluster.connect(), input=b'{"data": "x", "write": ["ann"], "based_on": 1}')
        self.assertRegex(text.decode(), r"^session [0-9a-f]{32}: 1 of 1 committed\n$")
        self.assertIn("0 of 0", self.succeeds("submit", "-", *cluster.connect(), input=b"").decode())
        self.refused(FINDING, ["line 1", "based on 9", "nothing was sent"], "submit", "-", *cluster.connect(),
                     input=b'{"data": "x", "based_on": 9}')
        self.refused(FINDING, ["line 1", "partition 3", "not there"], "submit", "-", *cluster.connect(),
                     input=b'{"data": "x", "partition": 3}')

    def test_a_file_happens_once_although_a_leader_dies(self):
        """Lines could be lost or doubled when the leader dies in their midst, or the script runs again."""
        cluster = self.cluster()
        count = 20_000
        path = self.file(*({"data": f"line {i}", "append": ["list"]} for i in range(count)))
        command = [REEL, "submit", path, *cluster.connect(), "--session", SESSION, "--json"]
        process = child(command)
        leader = leader_of(cluster.wait_until("some lines", lambda s: leader_of(s) and s[leader_of(s)]["high_water"] > 500))
        cluster.kill(leader)
        stdout, stderr = process.communicate(timeout=120)
        self.assertEqual(process.returncode, 0, stderr)
        lines, end = self.outcomes(stdout)
        self.assertEqual(end["committed"], count)
        log = cluster.read(*cluster.processes)
        self.assertEqual([log[each["id"]] for each in lines], [b"line %d" % i for i in range(count)])
        self.assertEqual(len(log), count)
        again, _ = self.outcomes(self.succeeds("submit", self.file(*({"data": f"line {i}", "append": ["list"]}
                                                                     for i in range(count - 100, count))),
                                               *cluster.connect(*cluster.processes), "--json"))
        self.assertEqual(len(cluster.read(*cluster.processes)), count + 100)

    def test_a_file_is_repeated_after_a_limit_has_fallen(self):
        """A line that the first run has committed is too large for the second, and could be said to have failed."""
        cluster = self.cluster(nodes=1)
        command = ("submit", self.file({"data": "x" * 2000}), *cluster.connect(), "--session", SESSION, "--json")
        first = self.succeeds(*command)
        cluster.kill(1)
        cluster.settings = "limits = { transaction_kib = 1 }\n"
        cluster.start(1)
        cluster.wait_for_leader()  # so that the refusal is the first answer
        self.assertEqual(self.succeeds(*command), first)
        self.refused(FINDING, ["line 1 failed", "TooLarge"], *command[:-3])

    def test_a_deadline_ends_it_for_good(self):
        """A line whose time is up must be known to be lost, or to be unknown: never both said and done."""
        cluster = self.cluster()
        cluster.wait_for_leader()
        cluster.kill(1, 2)
        stdout = self.refused(FINDING, ["line 1 has an unknown outcome", f"--session {SESSION} --opened 0="],
                              "submit", "-", *cluster.connect(), "--session", SESSION,
                              "--json", input=b'{"data": "x", "deadline_ms": 100}')
        self.assertEqual(self.outcomes(stdout)[0][0]["outcome"], "unknown")
        cluster.start(1)
        cluster.wait_for_leader()
        answer = json.loads(self.succeeds("resolve", *cluster.connect(), "--session", SESSION, "--sequence", 1, "--json"))
        self.assertEqual(len(cluster.read(*cluster.processes)), 0 if answer["burned"] else 1)

    def test_looking_changes_nothing(self):
        """Whoever only looks must not burn what is on its way, nor be told of what is not there."""
        cluster = self.cluster(nodes=1)
        look = ("resolve", *cluster.connect(), "--session", SESSION, "--sequence", 1, "--no-burn")
        self.assertIn("undecided", self.succeeds(*look).decode())
        self.assertTrue(json.loads(self.succeeds(*look, "--json"))["undecided"])
        self.succeeds("append", *cluster.connect(), "--session", SESSION, input=b"after all\n")
        answer = json.loads(self.succeeds(*look, "--json"))
        self.assertEqual((answer["id"], answer["undecided"], answer["burned"]), (0, False, False))
        self.assertEqual(self.succeeds("lookup", *cluster.connect(), "--id", 0), b"after all\n")
        self.refused(FINDING, ["no transaction 1"], "lookup", *cluster.connect(), "--id", 1)
        self.refused(FINDING, ["no such partition"], "lookup", *cluster.connect(), "--id", 0, "--partition", 9)


class Transactions(Contract):
    def append(self, cluster, line, *flags):
        return json.loads(self.succeeds("append", *cluster.connect(), "--json", *flags, input=line + b"\n"))

    def append_refused(self, cluster, line, says, *flags):
        return json.loads(self.refused(FINDING, says, "append", *cluster.connect(), "--json", *flags,
                                       input=line + b"\n"))

    def resolve(self, cluster, session, sequence, *flags):
        return json.loads(self.succeeds("resolve", *cluster.connect(), "--json", "--session", session, "--sequence",
                                        sequence, *flags))

    def test_locks(self):
        """A withdrawal that is based on an old balance must be refused, and its user told by what; others must not be."""
        cluster = self.cluster(nodes=1)
        ann = ("--lock-write", "account/ann")
        self.assertEqual(self.append(cluster, b"opened", *ann)["first"], 0)
        report = self.append_refused(cluster, b"blind", ["'account/ann'", "transaction 0", "based on nothing", "--based-on"],
                                     *ann)
        self.assertEqual(report["refusals"], [{"sequence": 1, "reason": "Conflict", "lock": "write",
                                               "key": "account/ann", "id": 0}])
        self.assertEqual((report["count"], report["refused"], report["first"]), (0, 1, None))
        self.assertEqual(self.append(cluster, b"-10", *ann, "--based-on", 0)["first"], 1)
        self.append_refused(cluster, b"-10 too late", ["'account/ann'", "transaction 1", "based on 0"], *ann,
                            "--based-on", 0)
        # The matrix: reads ask and leave nothing, appends leave something and ask nothing.
        self.assertEqual(self.append(cluster, b"a", "--lock-read", "other", "--lock-append", "list")["first"], 2)
        self.assertEqual(self.append(cluster, b"b", "--lock-write", "other", "--lock-append", "list")["first"], 3)
        report = self.append_refused(cluster, b"c", ["'list'", "read lock", "transaction 3"], "--lock-write", "free",
                                     "--lock-read", "list", "--based-on", 2)
        self.assertEqual(report["refusals"][0]["lock"], "read")
        self.assertEqual(self.append(cluster, b"d", "--lock-read", "list", "--based-on", 3, "--header", 7)["first"], 4)
        self.refused(FINDING, ["--based-on 5", "ends with 4"], "append", *cluster.connect(), "--based-on", 5, input=b"x\n")
        self.assertEqual(cluster.read(), [b"opened", b"-10", b"a", b"b", b"d"])

    def test_every_refusal_is_listed(self):
        """Among many lines those that were refused must be known, or none of them can be repeated."""
        cluster = self.cluster(nodes=1)
        stdout = self.refused(FINDING, ["2 of 3 were refused", "line 2", "transaction 0"], "append", *cluster.connect(),
                              "--json", "--lock-write", "k", input=b"1\n2\n3\n")
        report = json.loads(stdout)
        self.assertEqual((report["count"], report["refused"], report["last_sequence"]), (1, 2, 3))
        self.assertEqual([(each["sequence"], each["id"]) for each in report["refusals"]], [(2, 0), (3, 0)])
        self.refused(FINDING, ["2 of 2 were refused"], "append", *cluster.connect(), "--lock-read", b"\xff",
                     "--lock-write", "k", input=b"1\n2\n")
        self.append_refused(cluster, b"1", ["conflicts"], "--lock-write", "k", "--lock-read", b"\xff")

    def test_a_command_that_is_repeated(self):
        """A script that crashed, or whose leader died, must be able to run its command again and have it happen once."""
        cluster = self.cluster()
        lines = b"one\ntwo\nthree\n"
        command = ("append", *cluster.connect(), "--json", "--session", SESSION)
        first = json.loads(self.succeeds(*command, input=lines))
        self.assertEqual((first["session"], first["first_sequence"], first["last_sequence"]), (SESSION, 1, 3))
        cluster.append([b"another"])
        cluster.wait_for_leader()
        cluster.kill(leader_of(cluster.status()))
        again = json.loads(self.succeeds(*command, input=lines))
        self.assertEqual((again["first"], again["last"], again["count"]), (first["first"], first["last"], 3))
        self.assertEqual(self.resolve(cluster, SESSION, 2)["id"], first["first"] + 1)
        # Going on: what is known joins, what is new is appended; a hole is not waited for.
        more = json.loads(self.succeeds(*command, "--first-sequence", 3, input=b"three\nfour\n"))
        self.assertEqual((more["first"], more["last"], more["last_sequence"]), (2, 4, 4))
        self.refused(FINDING, ["goes on with sequence 5, not with 7", "--first-sequence"], *command, "--first-sequence",
                     7, input=b"seven\n")
        # A session that `append` drew is continued by what it printed.
        drawn = self.append(cluster, b"five")
        again = self.append(cluster, b"five", "--session", drawn["session"], "--opened", drawn["opened"],
                            "--first-sequence", drawn["first_sequence"])
        self.assertEqual(again["first"], drawn["first"])
        self.assertEqual(cluster.read(*cluster.processes), [b"one", b"two", b"three", b"another", b"four", b"five"])

    def test_burned(self):
        """What was declared lost must stay lost: somebody may have done its work again."""
        cluster = self.cluster(nodes=1)
        done = self.append(cluster, b"one")
        answer = self.resolve(cluster, done["session"], 1, "--opened", done["opened"])
        self.assertEqual((answer["id"], answer["burned"]), (0, False))
        self.assertGreater(answer["time"], 1_000_000_000)
        self.assertIn("committed as 0 at", self.succeeds("resolve", *cluster.connect(), "--session", done["session"],
                                                         "--sequence", 1).decode())
        half = f"{int(SESSION[:16], 16):x}:{int(SESSION[16:], 16):x}"
        for session in (SESSION, half):
            self.assertEqual(self.resolve(cluster, session, 1), {"session": SESSION, "sequence": 1, "burned": True,
                                                                 "id": None, "time": None})
        report = self.append_refused(cluster, b"late", ["burned", "sequence 1"], "--session", SESSION)
        self.assertEqual(report["refusals"], [{"sequence": 1, "reason": "Burned"}])
        self.assertEqual(self.append(cluster, b"anew", "--session", SESSION, "--first-sequence", 2)["first"], 1)
        self.assertEqual(cluster.read(), [b"one", b"anew"])

    def test_forgotten(self):
        """A request older than its session's window cannot be told from a new one: it must not be taken for one."""
        cluster = self.cluster(nodes=1)
        lines = b"x\n" * (SESSION_WINDOW + 1)
        self.succeeds("append", *cluster.connect(), "--session", SESSION, input=lines)
        self.refused(FINDING, [SESSION, "expired", "sequences 1..1", "unknown", "reel feed"], "append", *cluster.connect(),
                     "--session", SESSION, input=b"x\n")
        self.refused(FINDING, ["expired", "forgotten", "reel feed"], "resolve", *cluster.connect(), "--session", SESSION,
                     "--sequence", 1)
        self.assertEqual(len(cluster.read()), SESSION_WINDOW + 1)

    def test_without_a_majority(self):
        """A question that nobody can answer must end, and say that the burn may still happen."""
        cluster = self.cluster()
        cluster.wait_for_leader()
        cluster.kill(1, 2)
        flags = [*cluster.connect(), "--session", SESSION]
        self.refused(FINDING, ["burned or not", "no answer for 1 s", "reel status"], "resolve", *flags, "--sequence", 1,
                     "--patience", 1)
        self.refused(FINDING, ["nothing was committed", "no answer for 1 s"], "append", *flags, "--based-on", 0,
                     "--patience", 1, input=b"x\n")
        self.refused(FINDING, ["it is not known", f"--session {SESSION} --first-sequence 1"], "append", *flags,
                     "--patience", 1, input=b"x\n")

    def partition_in_one_term(self, cluster, partition):
        """Its leader as `list` has it, and what `describe` says. Leaders move to spread over the nodes: both must be
        of one term, for which there is one leader at most."""
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            listed = json.loads(self.succeeds("admin", "partition", "list", *cluster.connect(), "--json"))["partitions"]
            one = json.loads(self.succeeds("admin", "partition", "describe", partition, *cluster.connect(), "--json"))
            if listed[partition]["leader"] and one["leader"] and listed[partition]["term"] == one["term"]:
                return listed[partition]["leader"], one
        self.fail(f"partition {partition} has no leader whom both commands name")

    def test_partitions(self):
        """Each partition is a log of its own: ids, locks and sessions of one must not show in another."""
        cluster = self.cluster(partitions=3)
        lock = ("--lock-write", "k", "--session", SESSION)
        for partition in (0, 2):
            report = self.append(cluster, b"%d" % partition, "--partition", partition, *lock)
            self.assertEqual(report["first"], 0)
        self.assertTrue(self.resolve(cluster, SESSION, 1, "--partition", 1)["burned"])
        self.assertFalse(self.resolve(cluster, SESSION, 1, "--partition", 2)["burned"])
        for partition, output in ((0, b"0\n"), (1, b""), (2, b"2\n")):
            self.assertEqual(self.succeeds("feed", *cluster.connect(), "--partition", partition), output)
        listed = json.loads(self.succeeds("admin", "partition", "list", *cluster.connect(), "--json"))["partitions"]
        self.assertEqual([(each["partition"], each["high_water"], len(each["replicas"])) for each in listed],
                         [(0, 1, 3), (1, 0, 3), (2, 1, 3)])
        table = self.succeeds("admin", "partition", "list", *cluster.connect()).decode().splitlines()
        self.assertEqual(len(table), 4)
        for partition in range(3):
            leader, one = self.partition_in_one_term(cluster, partition)
            self.assertIn(leader, cluster.nodes)
            self.assertEqual((one["partition"], one["leader"]), (partition, leader))
            self.assertEqual({peer["node"] for peer in one["peers"]}, set(cluster.nodes) - {leader})
        nodes = json.loads(self.succeeds("status", *cluster.connect(), "--json"))["nodes"]
        self.assertEqual([[each["partition"] for each in node["partitions"]] for node in nodes], [[0, 1, 2]] * 3)
        self.assertEqual([node["findings"] for node in nodes], [[]] * 3)  # of damage
        self.refused(FINDING, ["no such partition 3", "0..2"], "admin", "partition", "describe", 3, *cluster.connect())
        self.refused(FINDING, ["no such partition"], "resolve", *cluster.connect(), "--partition", 3, "--session",
                     SESSION, "--sequence", 1)
        created = json.loads(self.succeeds("admin", "partition", "create", "--total", 5, *cluster.connect(), "--json"))
        self.assertEqual(created, {"before": 3, "partitions": 5, "ready": True})
        self.assertEqual(self.succeeds("append", *cluster.connect(), "--partition", 4, input=b"new\n").decode().split()[1], "1")
        self.assertEqual(self.succeeds("feed", *cluster.connect(), "--partition", 4), b"new\n")
        self.assertIn(b"6 partitions", self.succeeds("admin", "partition", "create", *cluster.connect()))
        self.refused(FINDING, ["TooLarge", "1024"], "admin", "partition", "create", "--total", 1025, *cluster.connect())
        before = json.loads(self.succeeds("admin", "partition", "describe", 1, *cluster.connect(), "--json"))["leader"]
        to = before % 3 + 1
        moved = json.loads(self.succeeds("admin", "partition", "transfer", 1, "--to", to, *cluster.connect(), "--json"))
        self.assertEqual((moved["partition"], moved["leader"]), (1, to))
        self.refused(FINDING, ["no voter"], "admin", "partition", "transfer", 1, "--to", 9, *cluster.connect())
        self.refused(USAGE, ["--to"], "admin", "partition", "transfer", 1, *cluster.connect())
        self.refused(USAGE, "--total", "admin", "partition", "create", "--total", 16385, *cluster.connect())
        cluster.kill(1)
        text = self.succeeds("admin", "partition", "describe", 0, *cluster.connect()).decode()
        self.assertRegex(text, r"\n +1 +\S+ +unreachable: ")
        self.assertIn(" 2/3 ", self.succeeds("admin", "partition", "list", *cluster.connect()).decode())

    def test_retention(self):
        """An operator who cannot see or take back a limit finds out by what is gone."""
        cluster = self.cluster(partitions=2)
        retention = ("admin", "retention", *cluster.connect(), "--json")
        ask = lambda *flags: json.loads(self.succeeds(*retention, *flags))["partitions"]
        unlimited = [{"partition": n, "bytes_max": 0, "age_max_s": 0, "once_read": False, "before": 0, "low_water": 0,
                      "kept_for": ""} for n in (0, 1)]
        self.assertEqual(ask(), unlimited)
        limited = [{**each, "bytes_max": 2 << 20, "age_max_s": 7 * 86400} for each in unlimited]
        self.assertEqual(ask("--bytes", "2MiB", "--age", "7d"), limited)
        self.assertEqual(ask(1, "--age", "90s"), [{**unlimited[1], "age_max_s": 90}])
        self.assertEqual(ask(), [limited[0], {**unlimited[1], "age_max_s": 90}])
        self.assertRegex(self.succeeds(*retention[:-1]).decode(),
                         r"\n +0 +2048 KiB +7d +- +0  -\n +1 +any +90s +- +0  -\n")
        self.assertEqual(ask("--none"), unlimited)
        self.refused(FINDING, "no such partition", *retention, 2)
        self.refused(USAGE, "--age", *retention, "--age", "7")
        self.refused(USAGE, "--none", *retention, "--none", "--age", "7d")
        self.refused(USAGE, "partition", *retention, "--before", 5)
        status = json.loads(self.succeeds("status", *cluster.connect(), "--json"))["nodes"][0]["partitions"][0]
        self.assertEqual((status["first_kept"], status["history_bytes"]), (0, 0))

    def test_little_history_goes_too(self):
        """Limits that hold for full segments only keep a quiet partition's transactions for weeks."""
        cluster = self.cluster()
        retention = lambda *flags: json.loads(
            self.succeeds("admin", "retention", *cluster.connect(), "--json", *flags))["partitions"][0]
        begins = lambda first: cluster.wait_until(
            f"history to begin with transaction {first}", lambda s: len(s) == len(cluster.nodes) and all(
                each["partitions"][0]["first_kept"] == first for each in s.values()))
        self.succeeds("append", *cluster.connect(), input=b"one\ntwo\nthree\n")
        self.succeeds("feed", *cluster.connect(), "--group", "mailers", "--limit", 1)
        self.succeeds("append", *cluster.connect(), input=b"four\n")
        retention(0, "--before", 3)
        cluster.wait_until("a need", lambda s: any(
            each["partitions"][0]["kept_for"] == "reader group mailers" for each in s.values()))
        self.assertIn("reader group mailers", retention()["kept_for"])
        self.assertLessEqual(retention()["low_water"], 1)
        self.succeeds("feed", *cluster.connect(), "--group", "mailers", "--limit", 3)
        begins(3)
        self.assertEqual(self.succeeds("feed", *cluster.connect(), "--from", 3), b"four\n")
        retention("--age", "1s")
        begins(4)
        self.refused(FINDING, "4", "feed", *cluster.connect(), "--from", 0)
        self.assertEqual(retention("--none")["low_water"], 4)


class Groups(Contract):
    def test_members_share_the_partitions(self):
        """Two readers that get the same transactions do everything twice; a position that is lost does it again."""
        cluster = self.cluster(partitions=4)
        for partition in range(4):
            lines = b"".join(b"%d.%d\n" % (partition, n) for n in range(50))
            self.succeeds("append", *cluster.connect(), "--partition", partition, input=lines)
        first = self.succeeds("feed", *cluster.connect(), "--group", "billing", "--member-patience", 2000)
        self.assertEqual(sorted(first.split()), sorted(b"%d.%d" % (p, n) for p in range(4) for n in range(50)))
        self.assertEqual(self.succeeds("feed", *cluster.connect(), "--group", "billing", "--member-patience", 2000), b"")
        told = json.loads(self.succeeds("admin", "group", "describe", "billing", *cluster.connect(), "--json"))
        self.assertEqual([(each["partition"], each["next"], each["lag"], each["owner"]) for each in told["positions"]],
                         [(partition, 50, 0, "") for partition in range(4)])
        members = [child([REEL, "feed", *cluster.connect(), "--group", "billing", "--member-patience", 2000, "--follow",
                          "--json"]) for _ in range(2)]
        for member in members:
            self.addCleanup(lambda member=member: (member.kill(), member.wait(), member.stdout.close()))
        self.wait_for_shares(cluster, 2)
        for partition in range(4):
            self.succeeds("append", *cluster.connect(), "--partition", partition, input=b"more\n")
        self.wait_for_positions(cluster, 51)
        members[0].kill()  # without a word: its partitions go to the other one
        members[0].wait()
        for partition in range(4):
            self.succeeds("append", *cluster.connect(), "--partition", partition, input=b"last\n")
        self.wait_for_positions(cluster, 52)
        members[1].terminate()
        self.assertEqual(members[1].wait(timeout=20), 0)
        read = [[json.loads(line) for line in member.stdout.read().splitlines()] for member in members]
        told = [[(each["partition"], each["id"]) for each in lines] for lines in read]
        self.assertEqual(len(told[0]), 2)
        self.assertEqual(len(told[1]), 6)
        self.assertEqual(sorted(told[0] + told[1]), [(partition, id) for partition in range(4) for id in (50, 51)])
        self.assertEqual(self.succeeds("admin", "group", "list", *cluster.connect()), b"billing\n")
        self.succeeds("admin", "group", "remove", "billing", *cluster.connect())
        self.refused(FINDING, "no such reader group", "admin", "group", "describe", "billing", *cluster.connect())
        self.refused(USAGE, "--group", "feed", *cluster.connect(), "--group", "a b")
        self.refused(USAGE, "--from", "feed", *cluster.connect(), "--group", "a", "--from", 3)

    def wait_for_shares(self, cluster, each):
        self.wait_for(cluster, lambda told: len(told["members"]) == 2 and not any(p["heir"] for p in told["positions"])
                      and all(sum(p["owner"] == m["member"] for p in told["positions"]) == each for m in told["members"]))

    def wait_for_positions(self, cluster, next):
        self.wait_for(cluster, lambda told: all(p["next"] == next for p in told["positions"]))

    def wait_for(self, cluster, holds):
        deadline = time.monotonic() + 30
        while True:
            told = json.loads(self.succeeds("admin", "group", "describe", "billing", *cluster.connect(), "--json"))
            if holds(told):
                return
            self.assertLess(time.monotonic(), deadline, told)
            time.sleep(0.1)


class Files(Contract):
    def test_traces(self):
        """A damaged trace that is believed would blame code that is innocent."""
        trace = self.directory / "good.trace"
        self.succeeds("sim", "--seed", 5, "--trace", trace)
        self.succeeds("replay", trace)
        good = trace.read_bytes()
        bad = self.directory / "bad.trace"
        commands = (["replay"], ["replay", "--until", "1s"], ["replay", "--step"], ["replay", "--culprit"],
                    ["replay", "--fork", 2, "--at", "1s"], ["shrink"], ["trace", "hash"], ["trace", "dump"],
                    ["trace", "view"], ["trace", "diff", trace], ["sim", "--like"])
        for content in (b"", b"not a trace", good[:len(good) // 2], good[:-1], good[:100] + b"\xff" + good[101:],
                        good[:-100] + bytes([good[-100] ^ 1]) + good[-99:]):
            bad.write_bytes(content)
            for command in commands:
                self.refused(FINDING, ["bad.trace"], *command, bad)
        for command in commands:
            self.refused(FINDING, ["nosuch.trace", "No such file"], *command, self.directory / "nosuch.trace")
            self.refused(FINDING, [str(self.directory)], *command, self.directory)
        self.assertEqual(self.refused(FINDING, ["bad.trace"], "replay", trace, bad, trace).count(b"the same run"), 2)
        self.refused(FINDING, ["cannot write"], "sim", "--seed", 5, "--trace", self.directory / "no" / "where")

    def test_a_run_like_a_trace(self):
        """Without its cuts and single decisions a counterexample would pass for mended."""
        shrunk = Path(__file__).resolve().parents[2] / "traces" / "slow_join.trace"
        again = self.directory / "again.trace"
        chain = self.succeeds("trace", "hash", shrunk)
        self.assertIn(b"chain " + chain, self.succeeds("sim", "--like", shrunk))
        self.succeeds("sim", "--like", shrunk, "--trace", again)
        self.assertIn(b"chain " + chain, self.succeeds("replay", again))
        for flag in ("--seed", "--seeds", "--nodes", "--junit"):
            self.refused(USAGE, ["--like", flag], "sim", "--like", shrunk, flag, 3)
        said = self.succeeds("sim", "--like", shrunk, "--worlds", 3)
        self.assertIn(b"none of 3 other worlds fails", said)
        self.assertIn(b"chain " + chain, said)
        self.refused(USAGE, "--like", "sim", "--seed", 1, "--worlds", 3)

    def test_a_diagram_fits_its_terminal(self):
        """Sixty lines of 120 columns are more than most screens have."""
        trace = Path(__file__).resolve().parents[2] / "traces" / "slow_join.trace"
        for size, expected in (((24, 80), (22, 80)), ((3, 20), (10, 40)), ((0, 0), (60, 120))):
            screen, terminal = os.openpty()
            termios.tcsetwinsize(terminal, size)
            with subprocess.Popen([REEL, "trace", "view", str(trace)], stdout=terminal), open(screen, "rb", 0) as shown:
                os.close(terminal)
                text = b""
                with contextlib.suppress(OSError):  # so a terminal ends
                    while more := shown.read(4096):
                        text += more
            asked = self.succeeds("trace", "view", trace, "--lines", expected[0], "--columns", expected[1])
            self.assertEqual(text.splitlines(), asked.splitlines(), size)

    def test_time_travel(self):
        """Whoever looks into a run must see that run, and hear in one line what cannot be looked at."""
        trace, other = self.directory / "one.trace", self.directory / "other.trace"
        self.succeeds("sim", "--seed", 5, "--trace", trace)
        self.succeeds("sim", "--seed", 6, "--trace", other)
        state = self.succeeds("replay", trace, "--until", "1.5s", "--inspect", "node1").decode()
        self.assertRegex(state, r"^node 1 at 1\.\d+ s, event \d+: ")
        self.assertNotIn("\nnode 2 at", state)
        event = re.search(r"event (\d+)", state)[1]
        there = self.succeeds("replay", trace, "--until", event, "--inspect", "node1").decode()
        stepped = self.succeeds("replay", trace, "--step", input=f"g 20000\ng 1.5s\ni node1\nb\nn\ni node1\nq\n".encode()).decode()
        self.assertEqual(stepped.count(there), 2, stepped)
        future = json.loads(self.succeeds("replay", trace, "--fork", 3, "--at", "2s", "--json"))
        self.assertEqual((future["futures"], future["failed"]), (3, 0))
        diagram = self.succeeds("trace", "view", trace).decode().splitlines()
        self.assertLessEqual(len(diagram), 60)
        self.assertLessEqual(max(map(len, diagram)), 120)
        self.assertEqual(self.succeeds("trace", "diff", trace, trace), b"the same run\n")
        done = run_reel(REEL, "trace", "diff", trace, other)
        self.assertEqual(done.returncode, FINDING)
        self.assertIn(b"seed 5 / 6\n", done.stdout)
        self.refused(FINDING, ["does not fail"], "shrink", trace)
        self.refused(FINDING, ["does not fail"], "shrink", "--seed", 5)
        self.refused(FINDING, ["does not fail"], "shrink", "--seed", 5, "--strategy", "priorities")
        self.refused(FINDING, ["does not fail"], "replay", trace, "--culprit")
        self.refused(USAGE, ["a trace or --seed"], "shrink")
        self.refused(USAGE, ["a trace or --seed"], "shrink", trace, "--seed", 5)
        self.refused(USAGE, ["1..5"], "shrink", "--seed", "x1..5")
        self.refused(USAGE, ["no moment of a run"], "replay", trace, "--until", "soon")
        self.refused(USAGE, ["no machine 'node9'"], "replay", trace, "--until", "1s", "--inspect", "node9")
        self.refused(USAGE, ["--inspect needs --until"], "replay", trace, "--inspect", "node1")
        self.refused(USAGE, ["--fork needs --at"], "replay", trace, "--fork", 3)
        self.refused(USAGE, ["one of"], "replay", trace, "--step", "--until", "1s")
        self.refused(USAGE, ["one trace"], "replay", trace, other, "--step")
        self.refused(USAGE, ["leave out --json"], "replay", trace, "--until", "1s", "--json")

    def test_one_seed_is_run_as_its_campaign_runs_it(self):
        """What a campaign found in a second run would not show again; flags of campaigns could be ignored."""
        for seed, twice in ((20, 1), (21, 0)):
            self.assertEqual(json.loads(self.succeeds("sim", "--seed", seed, "--json"))["repeated"], twice)
        self.refused(USAGE, ["--file is for campaigns"], "sim", "--seed", 1, "--file", self.directory / "one.campaign")
        self.refused(USAGE, ["--nodes must be from 1 to 7"], "sim", "--seed", 1, "--nodes", 0)

    def test_disk_verify_and_dump(self):
        """A directory that is damaged must not pass for whole, nor one that holds no node's data."""
        data = self.init()
        before = digest_of(data)
        found = json.loads(self.succeeds("disk", "verify", data, "--json"))
        self.assertEqual((found["files"], found["findings"]), (0, []))
        kinds = [json.loads(line)["kind"] for line in self.succeeds("disk", "dump", data, "--json").splitlines()]
        self.assertEqual(kinds, ["superblock", "promise", "journal"])
        sealed = data / "segment-00000001-0000000000000001"
        sealed.write_bytes(b"\1" * 4096 * 3)
        done = run_reel(REEL, "disk", "verify", data, "--json")
        self.assertEqual(done.returncode, FINDING)
        finding = json.loads(done.stdout)["findings"][0]
        self.assertEqual((finding["file"], finding["partition"], finding["first_entry"]), (sealed.name, 0, 1))
        sealed.unlink()
        self.assertEqual(digest_of(data), before)
        for table, lost, loss in (("hardstate", 1, "nothing is lost"), ("manifest", 4, "the node does not start")):
            whole = (data / table).read_bytes()
            pages = len(whole) // 4 // 4096
            for copy in range(lost):
                at = copy * pages * 4096 if lost == 4 else (2 + copy) * pages * 4096
                with open(data / table, "r+b") as file:
                    file.seek(at)
                    file.write(b"\1" * 4096)
            done = run_reel(REEL, "disk", "verify", data, "--json")
            self.assertEqual(done.returncode, FINDING, table)
            self.assertEqual([each["loss"] for each in json.loads(done.stdout)["findings"]], [loss], table)
            (data / table).write_bytes(whole)
        self.succeeds("disk", "verify", data)
        self.refused(FINDING, ["holds no node's data"], "disk", "verify", self.directory)
        self.refused(FINDING, ["No such file"], "disk", "verify", self.directory / "nosuch")

    def test_disk_verify_misses_the_end_of_history(self):
        """History that ends before the log begins has no gap between any two of its files."""
        cluster = self.cluster(nodes=1, settings="segment_mib = 1\n")
        data = cluster.data_of(1)
        while not (snapshots := list(data.glob("snapshot-*"))):
            cluster.append([b"x" * 100_000] * 12)
        while any(each.exists() for each in snapshots):  # then the log begins behind them
            cluster.append([b"x" * 100_000] * 12)
        cluster.terminate(1)
        self.succeeds("disk", "verify", data)
        for segment in data.glob("segment-*"):
            segment.unlink()
        done = run_reel(REEL, "disk", "verify", data, "--json")
        self.assertEqual(done.returncode, FINDING)
        self.assertEqual([each["first_entry"] for each in json.loads(done.stdout)["findings"]], [1])

    def dump(self, directory, *flags):
        return [json.loads(line) for line in self.succeeds("disk", "dump", directory, "--json", *flags).splitlines()]

    def test_disk_dump_shows_transactions(self):
        """Who looks for a transaction on a disk must find exactly what readers got, wherever it lies by now."""
        cluster = self.cluster(nodes=1, partitions=2, settings="segment_mib = 1\n")
        draw = random.Random(7)
        lines = ["näh \x1b[2J".encode(), *(draw.randbytes(5000).hex().encode() for _ in range(400))]
        cluster.append(lines, "--outstanding", 16)
        self.succeeds("append", *cluster.connect(), "--partition", 1, input=b"\xff\xfe other\n")
        self.succeeds("append", *cluster.connect(), "--partition", 1, "--header", 9, "--lock-write", "a", "--lock-read", "b",
                      "--lock-read", "c", input=b"locked\n")
        cluster.wait_until("a segment", lambda s: s.get(1, {}).get("partitions", [{}])[0].get("history_bytes", 0) > 1 << 20)
        fed = {partition: [json.loads(line) for line in
                           self.succeeds("feed", *cluster.connect(), "--partition", partition, "--json").splitlines()]
               for partition in (0, 1)}
        cluster.terminate(1)
        data = cluster.data_of(1)
        stored = self.dump(data, "--transactions", "--data-bytes", 1 << 20)
        self.assertEqual({each["kind"] for each in stored}, {"transaction"})
        self.assertTrue(any(each["file"].startswith("segment-") for each in stored))
        keys = ("id", "time", "session", "sequence", "header")
        told = {(each["partition"], each["id"]): ([each[key] for key in keys], data_of(each)) for each in stored if "id" in each}
        for partition, transactions in fed.items():
            self.assertEqual([told.get((partition, each["id"])) for each in transactions],
                             [([each[key] for key in keys], data_of(each)) for each in transactions])
        locked = self.dump(data, "--partition", 1, "--from", 1, "--to", 1)[0]
        self.assertEqual((locked["data"], locked["header"], locked["data_bytes"]), ("locked", 9, 6))
        self.assertEqual([len(locked[mode]) for mode in ("write", "read", "append")], [1, 2, 0])
        some = self.dump(data, "--partition", 0, "--from", 3, "--to", 5, "--data-bytes", 10)
        self.assertEqual({each["id"] for each in some}, {3, 4, 5})
        self.assertEqual({(len(each["data"]), each["data_bytes"]) for each in some}, {(10, 10000)})
        text = self.succeeds("disk", "dump", data, "--partition", 0, "--to", 0).decode()
        self.assertIn(r'"n\u00e4h \u001b[2J"', text)
        self.assertNotIn("\x1b", text)
        self.refused(USAGE, ["has no transactions"], "disk", "dump", data, "--transactions", "--kind", "snapshot")

    def test_disk_verify_names_what_a_journal_lost(self):
        """Who learns only that the node does not start cannot tell whether others have what it lost."""
        cluster = self.cluster(nodes=1, partitions=2)
        for i in range(3):
            for partition in (0, 1):
                self.succeeds("append", *cluster.connect(), "--partition", partition, input=b"%d\n" % i)
        cluster.kill()
        data = cluster.data_of(1)
        # Behind each of these is another one, so they were acknowledged.
        records = [each for each in self.dump(data, "--kind", "journal") if each["kind"] == "record" and each.get("holds") == "transactions"]
        lost, rotten = records[1], records[2]
        batch = next(each for each in self.dump(data, "--kind", "journal") if each["kind"] == "batch" and each["batch"] == lost["batch"])
        for at in (batch["at"], rotten["at"] + 130):
            with open(data / lost["file"], "r+b") as file:
                file.seek(at)
                file.write(b"\1" * 512)
        done = run_reel(REEL, "disk", "verify", data, "--json")
        self.assertEqual(done.returncode, FINDING)
        refusal, *losses = json.loads(done.stdout)["findings"]
        self.assertEqual(refusal["loss"], "the node does not start")
        found = {(each["partition"], each["first_entry"], each["last_entry"]): each for each in losses}
        self.assertEqual(set(found), {(each["partition"], each["entry"], each["entry"]) for each in (lost, rotten)})
        for record, verdict in ((lost, "rot, identity unknown"), (rotten, "rot, identity known")):
            finding = found[record["partition"], record["entry"], record["entry"]]
            self.assertEqual((finding["verdict"], finding["file"]), (verdict, record["file"]))
            self.assertIn("reel node readmit", finding["advice"])
            self.assertIn(f"entry {record['entry']} is lost here", finding["loss"])

    def test_recordings(self):
        """Evidence that is damaged must not be taken for evidence."""
        recording = self.directory / "recording"
        data = self.init()
        node = child([REEL, "node", "--config", self.config(record=str(recording))])
        node.stdout.readline()
        node.terminate()
        node.communicate(timeout=60)
        good = recording.read_bytes()
        self.assertIn("records", json.loads(self.succeeds("disk", "recording", recording, "--json")))
        self.succeeds("disk", "crash-image", recording, "--dir", self.directory / "image")
        before = digest_of(self.directory / "image")
        self.refused(FINDING, ["not empty", "choose a new one"], "disk", "crash-image", recording, "--dir",
                     self.directory / "image")
        self.assertEqual(digest_of(self.directory / "image"), before)
        recording.write_bytes(good[:1000] + b"\xff" + good[1001:])
        self.refused(FINDING, ["recording"], "disk", "crash-image", recording, "--dir", self.directory / "other")
        self.assertFalse((self.directory / "other").exists())
        recording.write_bytes(b"something else")
        self.refused(FINDING, ["not a disk recording"], "disk", "recording", recording)
        self.refused(FINDING, ["cannot read recording"], "disk", "recording", self.directory / "nosuch")
        self.refused(USAGE, ["--cut"], "disk", "crash-image", recording, "--cut", -1, "--dir", self.directory / "other")
        self.assertTrue(data.exists())


class Development(Contract):
    """`reel up`"""

    def up(self, *flags):
        """The process, when it serves; its --connect and --token-file."""
        process = child([REEL, "up", "--dir", self.directory / "up", *flags])
        self.addCleanup(self.end, process)
        addresses = None
        for line in process.stdout:
            if b"reel status" in line:
                addresses = line.split()[-1].decode()
                break
        self.assertIsNotNone(addresses, process.stderr.read() if addresses is None else "")
        return process, ["--connect", addresses, "--token-file", self.directory / "up" / "token"]

    def end(self, process):
        if process.poll() is None:
            process.kill()
        process.communicate()

    def stop(self, process, number):
        process.send_signal(number)
        stdout, stderr = process.communicate(timeout=60)
        self.assertEqual(process.returncode, 0, stderr)
        self.assertEqual(stderr, b"", "something was said in between")
        self.assertTrue(stdout.endswith(b"stopped\n"), stdout)

    def test_a_cluster_that_comes_and_goes(self):
        """What a newcomer tries first: data that is gone after Ctrl-C, or noise, would be the last he tries."""
        process, connect = self.up()
        self.assertEqual(stat.S_IMODE((self.directory / "up" / "token").stat().st_mode), 0o600)
        self.assertEqual(json.loads(self.succeeds("append", *connect, "--json", input=b"one\ntwo\n"))["last"], 1)
        time.sleep(2.5)  # notices that are late
        status = json.loads(self.succeeds("status", *connect, "--json"))
        self.assertEqual([each["reachable"] for each in status["nodes"]], [True] * 3)
        self.assertEqual(sorted(each["role"] for each in status["nodes"]), ["follower", "follower", "leader"])
        self.refused(FINDING, ["in use by process", str(process.pid)], "up", "--dir", self.directory / "up")
        self.refused(USAGE, ["holds a cluster already", "--nodes"], "up", "--dir", self.directory / "up", "--nodes", 5)
        self.stop(process, signal.SIGINT)
        process, connect = self.up()
        self.succeeds("append", *connect, input=b"three\n")
        self.assertEqual(self.succeeds("feed", *connect), b"one\ntwo\nthree\n")
        self.stop(process, signal.SIGTERM)

    def test_one_node(self):
        """The smallest cluster is the one that people embed in their tests."""
        process, connect = self.up("--nodes", 1)
        self.succeeds("append", *connect, input=b"alone\n")
        self.assertEqual(self.succeeds("feed", *connect), b"alone\n")
        self.stop(process, signal.SIGINT)

    def test_directories_that_are_taken(self):
        """A development cluster must not move into somebody's documents."""
        up = self.directory / "up"
        up.mkdir()
        (up / "thesis").write_text("years of work")
        before = digest_of(up)
        self.refused(FINDING, ["not empty", "another --dir"], "up", "--dir", up)
        self.assertEqual(digest_of(up), before)
        self.refused(FINDING, [str(up / "thesis")], "up", "--dir", up / "thesis")
        self.assertEqual(digest_of(up), before)

    def test_ports_that_are_taken(self):
        """A cluster whose configuration names somebody else's port could never start again."""
        cluster = self.cluster(nodes=1)
        port = int(cluster.addresses[1].split(":")[1])
        self.refused(FINDING, [f"port {port}", "in use", "another --port"], "up", "--dir", self.directory / "up",
                     "--port", port)
        self.assertFalse((self.directory / "up").exists())


class Histories(Contract):
    """`reel check`: histories of any system, in the formats that they are written in."""

    STALE = [(0, "invoke", "write", 1), (0, "ok", "write", 1), (1, "invoke", "write", 2), (1, "ok", "write", 2),
             (2, "invoke", "read", None), (2, "ok", "read", 1)]

    def write(self, name, lines):
        path = self.directory / name
        path.write_text("\n".join(lines) + "\n")
        return path

    @staticmethod
    def edn(value):
        return "nil" if value is None else str(value)

    def formats(self, events):
        return [self.write("history.jsonl", [json.dumps(dict(zip(("process", "type", "f", "value"), event)))
                                             for event in events]),
                self.write("history.edn", [f"{{:process {p}, :type :{t}, :f :{f}, :value {self.edn(v)}}}"
                                           for p, t, f, v in events]),
                self.write("vector.edn", ["["] + [f"{{:process {p}, :type :{t}, :f :{f}, :value {self.edn(v)}}}"
                                                  for p, t, f, v in events] + ["]"]),
                self.write("history.log", ["INFO  jepsen.core - Running"] +
                           [f"INFO  jepsen.util - {p}\t:{t}\t:{f}\t{self.edn(v)}" for p, t, f, v in events])]

    def check(self, status, *arguments, **settings):
        done = run_reel(REEL, "check", *arguments, **settings)
        self.assertEqual(done.returncode, status, f"{arguments}: {done.stderr.decode()}{done.stdout.decode()}")
        self.assertEqual(done.stderr, b"")
        return done.stdout.decode()

    def test_every_format_has_the_same_verdict(self):
        """The same history in another notation could be judged differently."""
        for path in self.formats(self.STALE):
            shown = json.loads(self.check(FINDING, "--model", "register", "--json", path))
            self.assertEqual((shown["model"], shown["verdict"], shown["operations"]), ("register", "illegal", 3), path)
            self.assertEqual(shown["first_bad"]["operation"], 2)
            self.assertEqual([each["operation"] for each in shown["core"]], [0, 1, 2])
            self.assertIn("process 2 read 1", shown["reason"])
            self.assertIsNone(shown["witness"])
        for path in self.formats(self.STALE[:-1] + [(2, "ok", "read", 2)]):
            shown = json.loads(self.check(0, "--model", "register", "--json", path))
            self.assertEqual((shown["verdict"], shown["witness"], shown["first_bad"]), ("ok", [0, 1, 2], None))
            self.assertIn("ok: linearizable", self.check(0, "--model", "register", path))
        self.assertIn("ok: linearizable", self.check(0, "--model", "register", "-", input=path.read_bytes()))

    def test_a_read_without_a_value(self):
        """It could be taken for one that found nothing, whatever nil is said to mean."""
        path = self.formats([(0, kind, "txn", [access]) for access in (["w", 1, 1], ["r", 1]) for kind in ("invoke", "ok")])[0]
        self.check(0, "--model", "rw-register", "--nil", "any", path)
        self.check(FINDING, "--model", "rw-register", "--nil", "absent", path)

    def test_the_words_of_a_history(self):
        """What the same words mean depends on where they come from; which meaning was used must be said."""
        path = self.write("history.jsonl", ['{"process": 0, "type": "invoke", "f": "cas", "value": [0, 1]}',
                                            '{"process": 0, "type": "fail", "f": "cas", "value": [0, 1]}'])
        arguments = ("--model", "cas-register", "--initial", "0", path)
        self.assertIn("--initial 0 --nil absent --failed-cas evidence --unknown maybe", self.check(FINDING, *arguments))
        self.assertIn("--failed-cas ignored", self.check(0, *arguments, "--failed-cas", "ignored"))
        self.check(0, "--model", "cas-register", path)

    def test_transactions(self):
        """An anomaly without its name and its reason helps nobody; so does a verdict on another level than was asked."""
        path = self.write("history.edn", [
            "{:process 0, :type :invoke, :f :txn, :value [[:append :x 1] [:r :y nil]]}",
            "{:process 1, :type :invoke, :f :txn, :value [[:append :y 1] [:r :x nil]]}",
            "{:process 0, :type :ok, :f :txn, :value [[:append :x 1] [:r :y []]]}",
            "{:process 1, :type :ok, :f :txn, :value [[:append :y 1] [:r :x []]]}"])
        shown = json.loads(self.check(FINDING, "--model", "list-append", "--json", path))
        self.assertEqual((shown["verdict"], [each["name"] for each in shown["anomalies"]]), ("illegal", ["G2-item"]))
        self.assertEqual(shown["anomalies"][0]["transactions"], [0, 1])
        self.assertEqual((shown["first_bad"]["operation"], shown["first_bad"]["line"]), (1, 4))
        self.assertEqual(shown["strongest"], ["strong-snapshot-isolation"])
        text = self.check(0, "--model", "list-append", "--isolation", "snapshot-isolation", path)
        self.assertIn("ok: snapshot-isolation\nG2-item: T0 before T1: T0 read key :y", text)

    def test_a_model_that_the_search_refutes_is_not_named_as_satisfied(self):
        """No cycle shows this fractured read of registers: the report could contradict the verdict."""
        done = [(0, "[:w :x 1] [:w :y 1]"), (1, "[:w :x 2] [:w :y 2]"), (2, "[:r :x 1] [:r :y 2]")]
        path = self.write("history.edn", [f"{{:process {process} :type :{type_} :f :txn :value [{value}]}}"
                                          for type_ in ("invoke", "ok") for process, value in done])
        for status, isolation in ((0, "read-committed"), (FINDING, "strict-serializable"), (FINDING, "snapshot-isolation"),
                                  (FINDING, "consistent-view")):
            shown = json.loads(self.check(status, "--model", "rw-register", "--isolation", isolation, "--json", path))
            self.assertEqual(shown["weakest_violated"], ["consistent-view"])
            self.assertEqual(shown["strongest"], ["cursor-stability"])
        self.assertEqual(shown["reason"], "no order explains what was read and written by T0, T1, T2")

    def test_appends_that_nobody_read_conflict_all_the_same(self):
        """Each missed the other, and both appended to z: in which order no cycle can say, and either is a G-single."""
        done = [(0, "[:r :x []] [:append :y 1] [:append :z 1]"), (1, "[:r :y []] [:append :x 1] [:append :z 2]")]
        path = self.write("history.edn", [f"{{:process {process} :type :{type_} :f :txn :value [{value}]}}"
                                          for type_ in ("invoke", "ok") for process, value in done])
        shown = json.loads(self.check(FINDING, "--model", "list-append", "--isolation", "snapshot-isolation", "--json", path))
        self.assertEqual((shown["strongest"], shown["first_bad"]["line"]), (["cursor-stability"], 4))
        with open(path, "a") as more:  # what a consistent view allows must not hide it
            for type_ in ("invoke", "ok"):
                print(f"{{:process 0 :type :{type_} :f :txn :value [[:append :q 1] [:r :q []]]}}", file=more)
        shown = json.loads(self.check(FINDING, "--model", "list-append", "--isolation", "consistent-view", "--json", path))
        self.assertEqual(shown["first_bad"]["line"], 4)

    def test_a_long_fork_has_its_witness(self):
        """It has no snapshots: that its views are consistent could rest on nothing."""
        done = [(0, "[:r :x 1] [:r :y nil]"), (1, "[:r :x nil] [:r :y 1]"), (2, "[:w :x 1]"), (3, "[:w :y 1]")]
        path = self.write("history.edn", [f"{{:process {process} :type :{type_} :f :txn :value [{value}]}}"
                                          for type_ in ("invoke", "ok") for process, value in done])
        shown = json.loads(self.check(0, "--model", "rw-register", "--isolation", "consistent-view", "--json", path))
        self.assertEqual((shown["witness_of"], shown["witness"]), ("consistent-view", [2, 0, 3, 1]))

    def test_snapshots_have_their_witness(self):
        """Write skew has no serial order: that it passes could rest on nothing."""
        done = [(0, "[:r :x nil] [:w :y 1]"), (1, "[:r :y nil] [:w :x 1]")]
        path = self.write("history.edn", [f"{{:process {process} :type :{type_} :f :txn :value [{value}]}}"
                                          for type_ in ("invoke", "ok") for process, value in done])
        shown = json.loads(self.check(0, "--model", "rw-register", "--isolation", "snapshot-isolation", "--json", path))
        self.assertEqual((shown["witness"], shown["strongest"]), ([0, 1, 0, 1], ["strong-snapshot-isolation"]))
        shown = json.loads(self.check(FINDING, "--model", "rw-register", "--isolation", "snapshot-isolation", "--budget", 1,
                                      "--json", path))
        self.assertEqual(shown["verdict"], "unknown")
        self.assertFalse([name for name in shown["strongest"] if "snapshot" in name], "named although the search gave up")

    def test_what_was_not_understood_does_not_pass(self):
        """With every line skipped, nothing is left that could be illegal."""
        jsonl, _, _, log = (path.read_text() for path in self.formats(self.STALE))
        for text in ("", "hello world", log.replace("\t", "|")):
            self.refused(USAGE, ["has no event of a client"], "check", "--model", "register", self.write("none", [text]))
        self.assertIn("illegal", self.check(FINDING, "--model", "register", self.write("pasted", [log.expandtabs()])))
        named = self.write("named.jsonl", [jsonl.replace('"process": 2', '"process": "c2"')])
        self.refused(USAGE, ["named.jsonl:5: ", "must be a number"], "check", "--model", "register", named)
        self.assertIn("illegal", self.check(FINDING, "--model", "register", "-", input=("\ufeff" + jsonl).encode()))

    def test_an_unknown_verdict_has_its_own_word(self):
        """Nobody may take a check that gave up for one that passed."""
        path = self.formats(self.STALE)[0]
        shown = json.loads(self.check(FINDING, "--model", "register", "--budget", 1, "--json", path))
        self.assertEqual(shown["verdict"], "unknown")
        self.assertIn("budget of 1 steps", shown["reason"])
        self.assertIn("unknown: the budget", self.check(FINDING, "--model", "register", "--budget", 1, path))

    def test_refusals(self):
        """A damaged file could be judged as far as it goes; an option that means nothing could be ignored."""
        good = self.formats(self.STALE)[0]
        bad = self.write("bad.jsonl", good.read_text().splitlines()[:3] + ['{"process": 1, "type"'])
        self.refused(USAGE, [f"{bad}:4: ", "a ':' is missing behind a key"], "check", "--model", "register", bad)
        self.refused(USAGE, ["--model is required"], "check", good)
        self.refused(USAGE, ["--model is one of register", "queue"], "check", "--model", "queue", good)
        self.refused(USAGE, ["cannot read the history", "nowhere"], "check", "--model", "kv", self.directory / "nowhere")
        self.refused(USAGE, ["cannot read the history"], "check", "--model", "kv", self.directory)
        os.truncate(huge := self.write("huge", []), 1 << 36)
        self.refused(USAGE, ["larger than 2 GiB"], "check", "--model", "kv", huge)
        self.refused(FINDING, ["larger than any trace"], "replay", huge)
        self.refused(USAGE, ["--format is one of"], "check", "--model", "kv", "--format", "xml", good)
        self.refused(USAGE, ["--nil is one of absent, any"], "check", "--model", "kv", "--nil", "some", good)
        self.refused(USAGE, ["--failed-cas means nothing to the model kv"], "check", "--model", "kv", "--failed-cas",
                     "ignored", good)
        self.refused(USAGE, ["--isolation is one of"], "check", "--model", "list-append", "--isolation", "high", good)
        self.refused(USAGE, ["--budget must be"], "check", "--model", "register", "--budget", 0, good)
        self.refused(USAGE, ["the initial value '[' is no value"], "check", "--model", "register", "--initial", "[", good)
        twice = self.write("twice.edn", [f"{{:process {p}, :type :invoke, :f :txn, :value [[:append :x 1]]}}" for p in (0, 1)])
        self.refused(USAGE, ["T0 (called at line 1) and T1 (called at line 2) both write 1 to key :x"], "check", "--model",
                     "list-append", twice)
        self.refused(USAGE, ["history.jsonl:1: the value of a transaction"], "check", "--model", "list-append", good)


class Clusters(Contract):
    def test_a_dead_node_is_shown(self):
        """An operator must see who is dead, and that the others are not; one address must be enough for that."""
        cluster = self.cluster()
        leader = leader_of(cluster.status())
        dead = next(node for node in cluster.nodes if node != leader)
        cluster.kill(dead)
        for addresses in (cluster.connect(), cluster.connect(leader)):
            nodes = json.loads(self.succeeds("status", *addresses, "--json"))["nodes"]
            self.assertEqual([each["node"] for each in nodes], [1, 2, 3])
            self.assertEqual({each["node"]: each["reachable"] for each in nodes},
                             {node: node != dead for node in cluster.nodes})
            table = self.succeeds("status", *addresses).decode().splitlines()
            self.assertEqual(len(table), 4)
            self.assertRegex(table[dead], rf"^ +{dead} +{cluster.addresses[dead]} +unreachable: .*refused")
            self.assertIn("leader", table[leader])
            metrics = self.succeeds("status", *addresses, "--metrics").decode().splitlines()
            for node in cluster.nodes:
                self.assertIn(f'reel_up{{node="{node}"}} {int(node != dead)}', metrics)
            self.assertIn(f'reel_leads{{node="{leader}",partition="0"}} 1', metrics)

    def test_one_address_is_enough(self):
        """A client that knows one node must find the leader, wherever it is and whoever was down at first."""
        cluster = self.cluster()
        leader = leader_of(cluster.status())
        follower = next(node for node in cluster.nodes if node != leader)
        done = self.succeeds("append", *cluster.connect(follower), "--json", input=b"one\n")
        self.assertEqual(json.loads(done)["count"], 1)
        # A node that is down when the client starts leads later.
        cluster.kill(leader)
        append = child([REEL, "append", *cluster.connect(follower), "--json"], stdin=subprocess.PIPE)
        self.addCleanup(lambda: append.poll() is None and append.kill())
        append.stdin.write(b"two\n")
        append.stdin.flush()
        cluster.wait_until("a new leader", lambda s: max((e["high_water"] for e in s.values()), default=0) == 2)
        second = leader_of(cluster.status())
        cluster.start(leader)
        cluster.wait_for_leader()
        cluster.kill(second)
        append.stdin.write(b"three\n")
        append.stdin.close()
        append.stdin = None
        stdout, stderr = append.communicate(timeout=60)
        self.assertEqual(append.returncode, 0, stderr)
        self.assertEqual(json.loads(stdout)["count"], 2)
        self.assertEqual(self.succeeds("feed", *cluster.connect(leader)), b"one\ntwo\nthree\n")

    def test_a_reader_finds_what_was_just_appended(self):
        """Followers learn of a commit later; a newcomer's first two commands must not show him an empty log."""
        cluster = self.cluster()
        for i in range(30):
            cluster.append([f"line {i}".encode()])
            node = i % 3 + 1
            output = self.succeeds("feed", *cluster.connect(node), "--from", i)
            self.assertEqual(output, f"line {i}\n".encode(), f"from node {node}")

    def test_follow(self):
        """A reader at the end of the log must see what comes, soon, in order, and across a dead leader."""
        cluster = self.cluster()
        cluster.append([b"before"])
        feed = child([REEL, "feed", *cluster.connect(), "--follow", "--json", "--limit", 4])
        self.addCleanup(lambda: feed.poll() is None and feed.kill())
        self.assertEqual(data_of(json.loads(feed.stdout.readline())), b"before")
        started = time.monotonic()
        cluster.append([b"one"])
        self.assertEqual(data_of(json.loads(feed.stdout.readline())), b"one")
        self.assertLess(time.monotonic() - started, 3)
        cluster.kill(leader_of(cluster.status()))
        cluster.append([b"two", b"three"])
        rest = [data_of(json.loads(feed.stdout.readline())) for _ in range(2)]
        self.assertEqual(rest, [b"two", b"three"])
        self.assertEqual(feed.wait(timeout=60), 0)
        feed.stdout.close()
        feed.stderr.close()

    def test_without_a_majority(self):
        """An append that can never commit must say so when its user's patience ends, and what it knows."""
        cluster = self.cluster()
        cluster.append([b"a"])
        cluster.wait_for_leader()
        cluster.kill(1, 2)
        self.refused(FINDING, ["committed nothing for 2 s", "reel status", "of 1 it is not known"], "append",
                     *cluster.connect(), "--patience", 2, input=b"b\n")
        self.assertEqual(self.succeeds("feed", *cluster.connect(3)), b"a\n")

    def test_a_damaged_directory_is_made_anew(self):
        """Whoever follows the advice of a refusal must have the node back, and lose nothing that only the old directory has."""
        cluster = self.cluster(partitions=2, settings='when_damaged = "stop"\n')
        cluster.append([b"before"])
        lost = 3
        config = cluster.configure(lost)
        self.refused(FINDING, ["in use by", "stop it"], "node", "readmit", "--config", config)
        cluster.kill(lost)
        hard_state = cluster.data_of(lost) / "hardstate"
        hard_state.write_bytes(bytes(hard_state.stat().st_size))
        self.refused(FINDING, ["hardstate", "reel node readmit"], "node", "--config", config)
        before = digest_of(cluster.data_of(lost))
        told = self.succeeds("node", "readmit", "--config", config).decode()
        self.assertIn("with 2 partitions", told)
        kept = [path for path in cluster.directory.iterdir() if path.name.startswith("node3.life-")]
        self.assertEqual([digest_of(path) for path in kept], [before])
        cluster.start(lost)
        cluster.wait_until("the node to count again", lambda status: status.get(lost, {}).get("ready") and status[lost]["disk"] == "ok")
        cluster.kill(1)
        cluster.append([b"after"])
        self.assertEqual(cluster.read(lost), [b"before", b"after"])
        cluster.kill(lost)
        shutil.rmtree(cluster.data_of(lost))
        self.assertIn(b"with 2 partitions", self.succeeds("admin", "node", "readmit", "--config", config))
        for path in (cluster.data_of(lost), *kept):
            shutil.rmtree(path)
        self.refused(FINDING, ["--partitions"], "node", "readmit", "--config", config)

    def test_what_readmission_must_not_do(self):
        """The only copy, another node's directory, a wrong list of peers: each would be moved aside as if it were damaged."""
        cluster = self.cluster()
        cluster.kill()
        before = digest_of(cluster.data_of(1))
        text = cluster.configure(1).read_text()
        edited = self.directory / "edited.toml"
        for left_out, says in (("[23]", "its whole cluster"), ("3", "nodes are 1 2 3")):
            edited.write_text(re.sub(rf"  {{ node = {left_out},.*\n", "", text))
            self.refused(FINDING, [says], "node", "readmit", "--config", edited)
        swapped = cluster.configure(2, data=cluster.data_of(1))
        self.refused(FINDING, ["directory of node 1"], "node", "readmit", "--config", swapped)
        self.assertEqual(digest_of(cluster.data_of(1)), before)
        owner = 65534 if os.geteuid() == 0 else os.geteuid()
        os.chown(cluster.data_of(1), owner, -1)
        told = self.succeeds("node", "readmit", "--config", swapped, "--partitions", 1).decode()
        self.assertIn("belongs to node 1", told)
        self.assertNotIn("remove that", told)
        self.assertEqual({path.stat().st_uid for path in (cluster.data_of(1), *cluster.data_of(1).iterdir())}, {owner})

    def test_a_signal_before_the_cluster_answers(self):
        """Whoever has interrupted a command that was still connecting believes that nothing happens."""
        cluster = self.cluster(nodes=1)
        cluster.kill()
        append = child([REEL, "append", *cluster.connect()], stdin=subprocess.PIPE)
        status = Path(f"/proc/{append.pid}/status")
        while not int(re.search(r"SigBlk:\s*(\w+)", status.read_text())[1], 16) & 1 << signal.SIGINT - 1:
            time.sleep(0.01)
        append.send_signal(signal.SIGINT)
        _, errors = append.communicate(b"late\n", timeout=60)
        self.check_refusal(append.returncode, errors, FINDING, ["interrupted: nothing was sent"], "append")

    def test_a_damaged_node_comes_back_by_itself(self):
        """While the others serve, damage that a node cannot survive must cost nobody a night; the evidence must stay."""
        cluster = self.cluster()
        cluster.append([b"before"])
        cluster.wait_for_leader()
        cluster.kill(3)
        hard_state = cluster.data_of(3) / "hardstate"
        hard_state.write_bytes(bytes(hard_state.stat().st_size))
        damaged = hard_state.read_bytes()
        cluster.start(3)
        cluster.wait_until("the node to count again", lambda status: status.get(3, {}).get("ready") and status[3]["disk"] == "ok")
        (kept,) = [path for path in cluster.directory.iterdir() if path.name.startswith("node3.life-")]
        self.assertEqual((kept / "hardstate").read_bytes(), damaged)
        self.assertTrue(list(kept.glob("journal-*")))
        self.assertIn(str(kept), (cluster.directory / "node3.log").read_text())
        cluster.kill(1)
        cluster.append([b"after"])
        self.assertEqual(cluster.read(3), [b"before", b"after"])

    def test_repair_of_a_stopped_node(self):
        """An operator who repairs must hear what was done, and a dry run, or one beside a living node, must change nothing."""
        cluster = self.cluster(settings="segment_mib = 1\n")
        draw = random.Random(5)
        lines = [draw.randbytes(5000).hex().encode() for _ in range(400)]
        cluster.append(lines, "--outstanding", 16)
        cluster.wait_until("segments", lambda s: all(each["partitions"][0]["history_bytes"] > 1 << 20 for each in s.values()))
        directory = cluster.data_of(1)
        self.refused(FINDING, ["in use by", "stop it"], "disk", "repair", directory)
        for node in cluster.nodes:
            cluster.terminate(node)
        healthy = digest_of(directory)
        self.assertIn(b"the node starts, and nothing is damaged", self.succeeds("disk", "repair", directory))
        self.assertEqual(digest_of(directory), healthy)
        segments = sorted(path.name for path in directory.glob("segment-*"))
        first = directory / segments[0]
        # Another node's superblock does not make all files strangers.
        own = (directory / "superblock").read_bytes()
        shutil.copyfile(cluster.data_of(2) / "superblock", directory / "superblock")
        self.assertEqual(run_reel(REEL, "disk", "repair", directory).returncode, FINDING)
        (directory / "superblock").write_bytes(own)
        self.assertEqual(digest_of(directory), healthy)
        # What is cut short, or gone, is missed.
        for paths, cut in (([first], lambda path: os.truncate(path, path.stat().st_size - 1)),
                           (list(directory.glob("snapshot-*")), Path.unlink),
                           (list(directory.glob("snapshot-*")), lambda path: os.truncate(path, 0))):
            whole = {path: path.read_bytes() for path in paths}
            for path in paths:
                cut(path)
            done = run_reel(REEL, "disk", "verify", directory)
            self.assertEqual(done.returncode, FINDING, (paths, done.stdout))
            for path, content in whole.items():
                path.write_bytes(content)
        data = bytearray(first.read_bytes())
        data[100] ^= 1
        first.write_bytes(data)
        foreign = cluster.data_of(2) / sorted(path.name for path in cluster.data_of(2).glob("segment-*"))[1]
        shutil.copyfile(foreign, directory / foreign.name)
        damaged = digest_of(directory)
        done = run_reel(REEL, "disk", "repair", directory, "--dry-run")
        self.assertEqual(done.returncode, FINDING)
        self.assertIn(b"the node does not start: " + foreign.name.encode(), done.stdout)
        self.assertEqual(done.stdout.count(b"not done: "), 2, done.stdout)
        self.assertEqual(digest_of(directory), damaged)
        report = json.loads(self.succeeds("disk", "repair", directory, "--json"))
        self.assertEqual([repair["file"] for repair in report["repairs"]], [segments[0], foreign.name])
        self.assertTrue(report["starts"])
        cluster.start_all()
        self.assertTrue(cluster.read(1) == lines)
        self.refused(FINDING, "holds no node's data", "disk", "repair", self.directory)

    def test_a_stop_between_two_seals_is_no_damage(self):
        """An operator who hears of damage after a clean stop replaces a disk that is sound."""
        cluster = self.cluster(nodes=1, settings="segment_mib = 1\n")
        draw = random.Random(5)
        lines = [draw.randbytes(5000).hex().encode() for _ in range(400)]
        cluster.append(lines, "--outstanding", 16)
        cluster.wait_until("a segment", lambda s: s and s[1]["partitions"][0]["history_bytes"] > 0)
        cluster.terminate(1)
        directory = cluster.data_of(1)
        segment = min(directory.glob("segment-*"))
        whole = segment.read_bytes()
        segment.write_bytes(bytes(4096) + whole[4096:])
        stopped = digest_of(directory)
        self.succeeds("disk", "verify", directory)
        self.assertEqual(self.succeeds("disk", "repair", directory), b"the node starts, and nothing is damaged\n")
        self.assertEqual(digest_of(directory), stopped)
        cluster.start(1)
        self.assertTrue(cluster.read() == lines)
        self.assertTrue(segment.read_bytes() == whole)

    def test_exactly_once_although_leaders_die(self):
        """A repeated call that commits twice, or a lost one, is what a log must never do."""
        cluster = self.cluster()
        lines = [b"%d %s" % (i, random.Random(i).randbytes(i % 40).hex().encode()) for i in range(APPENDED_LINES)]
        append = child([REEL, "append", *cluster.connect(), "--json"], stdin=subprocess.PIPE)
        self.addCleanup(lambda: append.poll() is None and append.kill())
        killed, go_on = [], threading.Semaphore(0)
        thirds = [lines[APPENDED_LINES * k // 3:APPENDED_LINES * (k + 1) // 3] for k in range(3)]

        def write():
            with append.stdin as pipe:
                for third in thirds:
                    pipe.write(b"".join(line + b"\n" for line in third))
                    if third is not thirds[-1]:
                        go_on.acquire()  # the rest comes when a leader has died

        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        for third in range(2):
            wanted = APPENDED_LINES * third // 3 + APPENDED_LINES // 6
            status = cluster.wait_until("appends", lambda s: leader_of(s) and s[leader_of(s)]["high_water"] >= wanted)
            victim = leader_of(status)
            cluster.kill(victim)
            killed.append(victim)
            go_on.release()
            cluster.wait_until("a new leader", lambda s: leader_of(s) not in (None, victim))
            cluster.start(victim)
            cluster.wait_until("the restarted node", lambda s: len(s) == 3 and all(e["ready"] for e in s.values()))
        writer.join()
        append.stdin = None
        stdout, stderr = append.communicate(timeout=120)
        self.assertEqual(append.returncode, 0, stderr)
        report = json.loads(stdout)
        self.assertEqual((report["first"], report["last"], report["count"]), (0, APPENDED_LINES - 1, APPENDED_LINES))
        self.assertGreater(report["retries"], 0, f"the leaders {killed} died and nobody noticed: the test proves little")
        cluster.wait_for_leader()
        for node in cluster.nodes:
            self.assertTrue(cluster.read(node) == lines, f"the log of node {node} is not what went in")


if __name__ == "__main__":
    run_tests(globals())
