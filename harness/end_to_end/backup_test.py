#!/usr/bin/env python3
"""A backup that cannot be restored is none: real clusters are copied while they work, and come back as they were.

Whoever copies and whoever restores is killed in the middle, leaders die, files rot: what is there at the end is the log, byte for
byte, with its ids, times and sessions. Runs the real program: backup_test.py --reel PROGRAM [unittest arguments]
"""

import json
import os
import random
import shutil
import signal
import subprocess
import time
import unittest

from real_cluster import Cluster, Workspace, child, leader_of, run_reel, run_tests

REEL = None
FINDING = 1
SESSION = "0123456789abcdef" * 2
TIMEOUT_S = 120


class Backup(unittest.TestCase):
    maxDiff = 2000

    def setUp(self):
        workspace = Workspace("backup")
        self.directory = workspace.__enter__()
        self.addCleanup(workspace.__exit__)
        self.backup = self.directory / "copy"

    def cluster(self, name, number=None, nodes=3, partitions=1, settings="", election_ms=200):
        directory = self.directory / name
        directory.mkdir()
        cluster = Cluster(REEL, directory, nodes=nodes, partitions=partitions, journal_file_mib=8,
                          election_ms=election_ms, settings=settings)
        cluster.number = number or cluster.number
        cluster.__enter__()
        self.addCleanup(cluster.__exit__)
        cluster.create()
        cluster.start_all()
        cluster.wait_for_leader()
        return cluster

    def admin(self, cluster, verb, *flags):
        return json.loads(cluster.run("admin", verb, *cluster.connect(), "--dir", self.backup, "--json", *flags,
                                      timeout=TIMEOUT_S))

    def refused(self, says, *arguments):
        done = run_reel(REEL, *arguments, timeout=TIMEOUT_S)
        text = done.stderr.decode(errors="replace")
        self.assertEqual(done.returncode, FINDING, f"{arguments}: {text}")
        self.assertEqual(text.count("\n"), 1, f"not one line: {text}")
        self.assertIn(says, text)

    def feed(self, cluster, partition=0, first=0):
        """Every transaction with all that is known of it."""
        return cluster.run("feed", *cluster.connect(), "--partition", partition, "--from", first, "--json",
                           timeout=TIMEOUT_S).splitlines()

    def drop_history(self, cluster, more_than):
        """Appends to partition 0 until every node has dropped so many transactions of it, and lets no more go."""
        cluster.run("admin", "retention", *cluster.connect(), "--bytes", "1KiB")
        draw = random.Random(4)
        for _ in range(6):
            cluster.append([draw.randbytes(100_000).hex().encode() for _ in range(20)])
        cluster.wait_until("history to go", lambda s: len(s) == len(cluster.nodes) and all(
            each["partitions"][0]["first_kept"] > more_than for each in s.values()))
        cluster.run("admin", "retention", *cluster.connect(), "--none")

    def damaged_files(self):
        return [finding["file"] for finding in self.findings()]

    def findings(self):
        done = run_reel(REEL, "admin", "backup", "--dir", self.backup, "--verify", "--json", timeout=TIMEOUT_S)
        said = json.loads(done.stdout)
        self.assertEqual(done.returncode, FINDING if said["findings"] or not said["finished"] else 0)
        return said["findings"]

    def kill_while(self, command, condition):
        """Ends a command at once, unless it has ended by itself."""
        process = child([REEL, *command])
        deadline = time.monotonic() + TIMEOUT_S
        while process.poll() is None and not condition():
            self.assertLess(time.monotonic(), deadline, f"{command[:2]} got nowhere")
            time.sleep(0.002)
        process.kill()
        process.communicate()

    def test_it_comes_back_as_it_was(self):
        """Ids, times, headers, locks and the memory of requests: what is different after a restore breaks its users."""
        original = self.cluster("original", partitions=2, settings="segment_mib = 1\n")
        draw = random.Random(1)
        lines = [b"%d %s" % (i, draw.randbytes(draw.choice((10, 100, 3000))).hex().encode()) for i in range(3000)]
        original.append(lines[:2000], "--outstanding", 64, "--header", 7)
        original.append([b"open ann"], "--lock-write", "account/ann", "--session", SESSION)
        original.append([b"apart"] * 10, "--partition", 1)
        original.run("feed", *original.connect(), "--group", "mailers", "--limit", 100)
        first = self.admin(original, "backup")
        self.assertEqual(first["transactions"], 2011)

        appending = child([REEL, "append", *original.connect(), "--outstanding", 16], stdin=subprocess.PIPE)
        appending.stdin.write(b"".join(line + b"\n" for line in lines[2000:]))
        self.admin(original, "backup")  # while others append
        appending.communicate(timeout=TIMEOUT_S)
        original.run("resolve", *original.connect(), "--session", SESSION, "--sequence", 2)  # burned
        original.append([b"last"])
        before = time.monotonic()
        last = self.admin(original, "backup")
        self.assertLessEqual(last["transactions"], 1001)
        self.assertEqual(self.admin(original, "backup")["transactions"], 0)
        self.assertLess(time.monotonic() - before, 10)
        self.assertEqual(self.damaged_files(), [])
        original.run("resolve", *original.connect(), "--session", SESSION, "--sequence", 3)  # burned, and nothing behind it
        self.assertEqual(self.admin(original, "backup")["transactions"], 0)
        logs = [self.feed(original, partition) for partition in (0, 1)]
        self.assertEqual(len(logs[0]), 3002)
        original.kill()

        restored = self.cluster("restored", number=original.number)
        self.assertEqual(self.admin(restored, "restore"),
                         {"cluster": original.number, "partitions": 2, "transactions": 3012})
        self.assertEqual(self.admin(restored, "restore")["transactions"], 0)
        for partition, log in enumerate(logs):
            self.assertTrue(self.feed(restored, partition) == log, f"partition {partition} is not what it was")
        again = restored.append([b"open ann"], "--lock-write", "account/ann", "--session", SESSION)
        self.assertEqual((again["first"], again["last"]), (2000, 2000), "a repeated request happened twice")
        for sequence in (2, 3):
            burned = run_reel(REEL, "append", *restored.connect(), "--session", SESSION, "--first-sequence", sequence,
                              "--json", input=b"late\n")
            self.assertEqual(burned.returncode, FINDING, "a request that was given up happened after all")
        conflict = run_reel(REEL, "append", *restored.connect(), "--lock-write", "account/ann", "--based-on", 1999,
                            input=b"withdraw\n")
        self.assertEqual(conflict.returncode, FINDING, "a conflict was overlooked")
        group = json.loads(restored.run("admin", "group", "describe", "mailers", *restored.connect(), "--json"))
        self.assertEqual(sum(position["next"] for position in group["positions"]), 100)
        restored.append([b"new"])
        for node in restored.nodes:
            restored.wait_for_leader()
            self.assertEqual(len(restored.read(node)), 3003)
        self.refused("holds no backup", "admin", "restore", *restored.connect(), "--dir", restored.data_of(1))
        self.refused("are not the first ones", "admin", "restore", *restored.connect(), "--dir", self.backup)

    def test_what_takes_no_id(self):
        """Burns before the first transaction could be left out, and a shorter log could take a dropped session for new."""
        original = self.cluster("original", nodes=1, partitions=3)
        for partition in (0, 1):
            original.run("resolve", *original.connect(), "--partition", partition, "--session", SESSION, "--sequence", 1)
        self.assertEqual(self.admin(original, "backup")["transactions"], 0)
        original.append([b"first"])
        self.admin(original, "backup")
        (self.backup / "segment-00000001-0000000000000001").unlink()
        self.assertEqual(self.admin(original, "backup")["transactions"], 1)
        for name in ("restored", "once more"):
            later = [original.append([b"lost"], "--partition", partition)["opened"] for partition in range(3)]
            restored = self.cluster(name, number=original.number, nodes=1)
            for transactions in (1, 0):
                self.assertEqual(self.admin(restored, "restore")["transactions"], transactions)
            for partition in (0, 1):
                burned = run_reel(REEL, "append", *restored.connect(), "--partition", partition, "--session", SESSION,
                                  input=b"late\n")
                self.assertEqual(burned.returncode, FINDING, "a request that was given up happened after all")
            self.backup = self.directory / f"copy of {name}"
            self.admin(restored, "backup")
            for partition, opened in enumerate(later):
                self.assertGreater(restored.append([b"new"], "--partition", partition)["opened"], opened)
            original = restored

    def test_killed_in_the_middle(self):
        """Half a file that counts, or a restore that can neither go on nor begin again, is found out on the worst day."""
        original = self.cluster("original")
        draw = random.Random(2)
        for _ in range(3):
            original.append([draw.randbytes(110_000).hex().encode() for _ in range(100)], "--outstanding", 8)
        log = self.feed(original)
        started = self.directory / "copy" / "segment-00000001-0000000000000001"
        command = ["admin", "backup", *original.connect(), "--dir", self.backup]
        self.kill_while(command, lambda: any(self.backup.glob("segment-*.new")))
        self.kill_while(command, started.exists)
        self.assertEqual(self.damaged_files(), [])
        early = self.cluster("early", number=original.number, nodes=1)
        self.refused("no run of `reel admin backup` has finished", "admin", "restore", *early.connect(), "--dir",
                     self.backup)
        early.kill()
        self.assertLess(self.admin(original, "backup")["transactions"], 300, "what was complete was copied again")
        self.assertEqual(self.damaged_files(), [])
        original.kill()

        restored = self.cluster("restored", number=original.number)
        command = ["admin", "restore", *restored.connect(), "--dir", self.backup]

        def high_water():
            status = restored.status()
            return max((each["high_water"] for each in status.values()), default=0)
        self.kill_while(command, lambda: high_water() > 50)
        process = child([REEL, *command, "--json"])
        status = restored.wait_until("more of it", lambda s: max(each["high_water"] for each in s.values()) > 100)
        victim = leader_of(status) or 1
        restored.kill(victim)
        restored.start(victim)
        output, errors = process.communicate(timeout=TIMEOUT_S)
        self.assertEqual(process.returncode, 0, errors)
        self.assertLess(json.loads(output)["transactions"], 300)
        self.assertTrue(self.feed(restored) == log, "it is not what it was")

    def test_what_is_damaged_is_found_and_fetched_again(self):
        """A restore that stops half way through a damaged backup leaves a cluster that nobody can use."""
        original = self.cluster("original", nodes=1)
        draw = random.Random(3)
        for _ in range(4):
            original.append([draw.randbytes(50_000).hex().encode() for _ in range(100)])
            self.admin(original, "backup")
        files = sorted(self.backup.glob("segment-*"))
        self.assertGreater(len(files), 2)
        empty = self.cluster("empty", number=original.number, nodes=1)
        whole = {path: path.read_bytes() for path in self.backup.iterdir()}
        for round_number in range(12):
            path = draw.choice(files)
            data = bytearray(whole[path])
            at = draw.choice((draw.randrange(200), draw.randrange(len(data)), len(data) - 4096 + draw.randrange(100)))
            gone = round_number % 3 == 0
            data[at] ^= 1 << draw.randrange(8)
            path.write_bytes(data)
            if gone:
                path.unlink()
            damaged = self.findings()
            if damaged:
                self.assertEqual({finding["file"] for finding in damaged}, {path.name})
                if any(finding["loses"] for finding in damaged):
                    self.refused("nothing was restored", "admin", "restore", *empty.connect(), "--dir", self.backup)
                if any(finding["advice"].startswith("remove the file") for finding in damaged):
                    path.unlink()
                self.admin(original, "backup")
                self.assertEqual(self.damaged_files(), [])
            path.write_bytes(whole[path])
        self.assertEqual(empty.read(), [])
        # What a run cannot help seeing, it must not keep to itself.
        data = whole[files[0]]
        files[0].write_bytes(data[:4096] + bytes(len(data) - 8192) + data[-4096:])
        self.refused(f"cannot be restored: {files[0]}", "admin", "backup", *original.connect(), "--dir", self.backup)
        # One of two seals is enough.
        sealed = bytearray(whole[files[0]])
        sealed[100] ^= 1
        files[0].write_bytes(sealed)
        self.assertEqual([finding["loses"] for finding in self.findings()], [False])
        manifest = self.backup / "backup.json"
        manifest.write_bytes(whole[manifest][:-9])
        self.refused("is damaged: remove it", "admin", "restore", *empty.connect(), "--dir", self.backup)
        manifest.write_bytes(whole[manifest])
        self.admin(empty, "restore")
        self.assertTrue(self.feed(empty) == self.feed(original))

    def test_history_was_dropped_before(self):
        """Who makes the first backup in the third month has no first transactions any more, and needs the others all the same."""
        original = self.cluster("original", partitions=2, settings="segment_mib = 1\n")
        original.append([b"early"] * 50, "--session", SESSION)
        original.append([b"apart"] * 10, "--partition", 1)
        self.drop_history(original, more_than=60)
        copied = self.admin(original, "backup")
        first = copied["partitions"][0]["from"]
        self.assertGreater(first, 60)
        self.assertEqual(copied["partitions"][1]["from"], 0)
        self.assertTrue(copied["one_moment"], "nobody appended, and no moment was found")
        self.assertEqual(json.loads((self.backup / "backup.json").read_text())["copied"][0]["first_transaction"], first)
        original.append([b"late"] * 9)
        original.append([b"late"], "--lock-write", "account/ann")
        self.assertEqual(self.admin(original, "backup")["transactions"], 10)
        self.assertEqual(self.damaged_files(), [])
        logs = [self.feed(original, 0, first), self.feed(original, 1)]
        original.kill()

        restored = self.cluster("restored", number=original.number)
        self.assertEqual(self.admin(restored, "restore")["transactions"], copied["transactions"] + 10)
        self.assertEqual(self.admin(restored, "restore")["transactions"], 0)
        self.assertTrue(self.feed(restored, 0, first) == logs[0], "partition 0 is not what it was")
        self.assertTrue(self.feed(restored, 1) == logs[1], "partition 1 is not what it was")
        for node in restored.nodes:
            self.refused(f"history begins with transaction {first}", "feed", *restored.connect(node), "--from", first - 1)
        again = run_reel(REEL, "append", *restored.connect(), "--session", SESSION, input=b"early\n")
        self.assertEqual(again.returncode, FINDING, "what was committed before history began happened again")
        end = first + len(logs[0])
        self.assertEqual(restored.append([b"new"])["first"], end)
        line = self.directory / "line.jsonl"
        line.write_text(json.dumps({"data": "newer", "write": ["account/ann"], "based_on": end}) + "\n")
        restored.run("submit", line, *restored.connect(), "--json")
        stale = run_reel(REEL, "append", *restored.connect(), "--lock-write", "account/bob", "--based-on", first - 2,
                         input=b"withdraw\n")
        self.assertEqual(stale.returncode, FINDING, "locks that nobody remembers counted as free")
        read = restored.run("feed", *restored.connect(), "--group", "mailers", "--limit", 5, "--json", timeout=TIMEOUT_S)
        self.assertEqual(len(read.splitlines()), 5, "a reader group waits for what is gone")
        # And so on: its own backup begins where the first one did.
        shutil.rmtree(self.backup)
        self.assertEqual(self.admin(restored, "backup")["partitions"][0]["from"], first)

    def test_no_effect_without_its_cause(self):
        """Partitions that are copied as they were at different times tell of payments for orders that nobody made."""
        original = self.cluster("original", partitions=2)
        lines = self.directory / "lines.jsonl"
        lines.write_text("".join(json.dumps({"partition": number % 2, "data": str(number)}) + "\n"
                                 for number in range(3000)))
        working = child([REEL, "submit", lines, *original.connect(), "--outstanding", 1], stdout=subprocess.DEVNULL)
        runs = 0
        while working.poll() is None and runs < 40:
            copied = self.admin(original, "backup")
            causes, effects = (partition["next_transaction"] for partition in copied["partitions"])
            self.assertGreaterEqual(causes, effects)
            if copied["one_moment"]:
                self.assertLessEqual(causes, effects + 1)
            runs += 1
        self.assertGreater(runs, 2)
        working.kill()
        working.communicate()

    def test_one_moment_under_load(self):
        """Whoever always has something to do would never have a backup of one moment."""
        partitions = 8
        # Pauses are no longer than a quarter of the election timeout.
        original = self.cluster("original", partitions=partitions, election_ms=600)
        lines = self.directory / "lines.jsonl"
        lines.write_text("".join(json.dumps({"partition": number % partitions, "data": str(number)}) + "\n"
                                 for number in range(500_000)))

        def high_water(status):
            return [max((node["partitions"][i]["high_water"] for node in status.values() if node["partitions"]), default=0)
                    for i in range(partitions)]

        def begin_to_append():
            earlier = high_water(original.status())
            working = child([REEL, "submit", lines, *original.connect(), "--outstanding", 64], stdout=subprocess.DEVNULL,
                            stderr=subprocess.DEVNULL)
            original.wait_until("appends to all partitions", lambda s: all(
                end > before for end, before in zip(high_water(s), earlier)))
            return working
        working = begin_to_append()
        before = [0] * partitions
        found = []
        while len(found) < 4:
            copied = self.admin(original, "backup")
            self.assertFalse(working.poll(), "appends failed")
            if working.returncode == 0:  # all lines are through, so this one may have had no load
                working = begin_to_append()
                continue
            found.append(copied["one_moment"])
            self.assertEqual(json.loads((self.backup / "backup.json").read_text())["one_moment"], found[-1])
            ends = [partition["next_transaction"] for partition in copied["partitions"]]
            self.assertTrue(all(end > earlier for end, earlier in zip(ends, before)), f"{before}, then {ends}")
            before = ends
        working.kill()
        working.communicate()
        self.assertGreaterEqual(found.count(True), 3, f"{found}: a leader may change in one of them")

    def test_a_majority_is_lost(self):
        """What one node still has must not be lost as well; and nobody may take the result for a whole log later."""
        original = self.cluster("original")
        original.append([b"%d" % i for i in range(500)])
        original.wait_for_leader()
        self.refused("leave out --unsafe", "admin", "backup", *original.connect(), "--dir", self.backup, "--unsafe")
        log = self.feed(original)
        survivor = next(node for node in original.nodes if node != leader_of(original.status()))
        # The last copy knows more than whoever is left.
        time.sleep(5)  # until its disk says how much of its log is committed
        original.kill(survivor)
        original.append([b"late"] * 10)
        original.run("admin", "partition", "create", *original.connect(), "--total", 2)
        original.append([b"apart"], "--partition", 1)
        self.admin(original, "backup")
        longer = self.feed(original)
        original.kill(*(node for node in original.nodes if node != survivor))
        original.start(survivor)
        original.wait_until("nobody to lead", lambda s: s.get(survivor, {}).get("ready") and leader_of(s) is None)
        copied = json.loads(original.run("admin", "backup", *original.connect(survivor), "--dir", self.backup, "--unsafe",
                                         "--json"))
        self.assertEqual(copied["transactions"], 0)
        kept = self.directory / "kept"
        self.backup.rename(kept)
        copied = json.loads(original.run("admin", "backup", *original.connect(survivor), "--dir", self.backup, "--unsafe",
                                         "--json"))
        self.assertEqual(copied["transactions"], 500)
        original.kill()
        both = self.cluster("both", number=original.number, nodes=1)
        both.run("admin", "restore", *both.connect(), "--dir", kept)
        self.assertTrue(self.feed(both) == longer)
        self.assertEqual(len(self.feed(both, 1)), 1, "a partition that the survivor never heard of")
        both.kill()
        restored = self.cluster("restored", number=original.number)
        self.assertNotIn(b"without a majority", restored.run("status", *restored.connect()))
        self.admin(restored, "restore")
        self.assertTrue(self.feed(restored) == log)
        restored.kill()
        restored.start_all()
        restored.wait_for_leader()
        self.assertIn(b"restored without a majority", restored.run("status", *restored.connect()))
        shutil.rmtree(self.backup)
        self.admin(restored, "backup")
        self.assertGreater(json.loads((self.backup / "backup.json").read_text())["forced_at_s"], 0)

    def test_an_interrupted_copy_without_a_majority_says_so(self):
        """Only the manifest could know it, which is written last."""
        original = self.cluster("original")
        original.append([b"%d" % i for i in range(50)])
        original.wait_for_leader()
        survivor, *others = original.nodes
        original.kill(*others)
        original.wait_until("nobody to lead", lambda s: s.get(survivor, {}).get("ready") and leader_of(s) is None)
        obstacle = self.backup / "backup.json.new"
        (obstacle / "in the way").mkdir(parents=True)
        self.refused("backup.json", "admin", "backup", *original.connect(survivor), "--dir", self.backup, "--unsafe")
        shutil.rmtree(obstacle)
        restored = self.cluster("restored", number=original.number, nodes=1)
        self.assertEqual(self.admin(restored, "restore", "--unfinished")["transactions"], 50)
        self.assertIn(b"restored without a majority", restored.run("status", *restored.connect()))
        restored.kill()
        # The majority is back, and vouches for all of it.
        for node in others:
            original.start(node)
        original.wait_for_leader()
        self.admin(original, "backup")
        self.assertEqual(list(self.backup.glob("forced-*")), [])
        self.assertEqual(json.loads((self.backup / "backup.json").read_text())["forced_at_s"], 0)

    def rot(self, cluster, text):
        """One bit of it changes on every disk."""
        for node in cluster.nodes:
            places = 0
            for path in sorted(cluster.data_of(node).glob("journal-*")):
                data = bytearray(path.read_bytes())
                at = data.find(text)
                if at >= 0:
                    data[at] ^= 1
                    path.write_bytes(data)
                    places += 1
            self.assertEqual(places, 1, f"node {node}")

    def test_damaged_on_every_node(self):
        """What no node can bring any more must cost one partition its end, and neither the others nor what was before it."""
        original = self.cluster("original", partitions=2)
        kept = [b"kept %d" % i for i in range(100)]
        original.append(kept, "--partition", 1)
        original.append([b"what is going to rot"], "--partition", 1)
        original.append([b"behind it"] * 20, "--partition", 1)
        original.append([b"apart"] * 10)
        time.sleep(5)  # until disks say how much of the log is committed
        original.kill()
        self.rot(original, b"what is going to rot")
        original.start_all()

        def lost(status):
            return max((each["partitions"][1]["lost_from"] for each in status.values() if each["partitions"]), default=0)
        status = original.wait_until("somebody to know what is lost", lost)
        entry = lost(status)
        self.assertTrue(any(f"from entry {entry} on, which is damaged on every node" in each["disk"] for each in status.values()))
        backup = ["admin", "backup", *original.connect(), "--dir", self.backup]
        self.refused("by `--except 1`", *backup)
        self.refused("leave out --unsafe", *backup, "--unsafe", "--partition", 0)
        self.assertEqual(self.admin(original, "backup", "--except", 1)["transactions"], 10)
        self.assertEqual(self.admin(original, "backup", "--unsafe", "--partition", 1)["transactions"], 100)
        original.kill()

        restored = self.cluster("restored", number=original.number)
        self.assertEqual(self.admin(restored, "restore")["transactions"], 110)
        log = restored.run("feed", *restored.connect(), "--partition", 1, "--from", 0, "--json", "--limit", 100).splitlines()
        self.assertEqual([json.loads(line)["data"].encode() for line in log], kept)
        self.assertIn(b"was restored without a majority", restored.run("status", *restored.connect()))

    def test_damage_that_a_run_has_met_is_told_until_it_is_mended(self):
        """The next night's run writes behind another file, and would succeed."""
        original = self.cluster("original", nodes=1)
        draw = random.Random(5)
        for _ in range(6):
            original.append([draw.randbytes(30_000).hex().encode() for _ in range(5)])
        self.admin(original, "backup")
        (small,) = self.backup.glob("segment-*")
        data = bytearray(small.read_bytes())
        data[5000] ^= 1
        small.write_bytes(data)
        for _ in range(2):
            original.append([b"more"])
            self.refused(f"cannot be restored: {small}", "admin", "backup", *original.connect(), "--dir", self.backup)
        small.unlink()
        self.admin(original, "backup")
        self.assertEqual(self.damaged_files(), [])
        self.assertFalse(json.loads((self.backup / "backup.json").read_text())["suspect"])

    def test_what_is_left_of_a_file_is_not_written_over(self):
        """After a disaster the nightly run meets a new cluster of the same number, and could replace the only copy."""
        original = self.cluster("original", nodes=1)
        original.append([b"precious"] * 50)
        self.admin(original, "backup")
        segment = min(self.backup.glob("segment-*"))
        left = segment.read_bytes()[:-1]
        segment.unlink()
        segment.symlink_to(segment.name)  # not even root can open it
        self.refused("check its permissions", "admin", "backup", *original.connect(), "--dir", self.backup)
        self.assertTrue(segment.is_symlink())
        segment.unlink()
        segment.write_bytes(left)
        successor = self.cluster("successor", number=original.number, nodes=1)
        successor.append([b"new"])
        self.refused("came to transaction 50", "admin", "backup", *successor.connect(), "--dir", self.backup)
        self.assertEqual(segment.read_bytes(), left)

    def test_a_group_that_has_read_nothing(self):
        """If it did not come back, retention would drop what it has yet to read."""
        original = self.cluster("original", nodes=1)
        original.run("admin", "partition", "create", *original.connect(), "--total", 2)
        original.run("feed", *original.connect(), "--group", "auditors")
        original.run("append", *original.connect(), "--partition", 1, input=b"x\n")
        self.admin(original, "backup", "--partition", 1)
        restored = self.cluster("restored", number=original.number, nodes=1)
        self.admin(restored, "restore")
        self.assertIn(b"auditors", restored.run("admin", "group", "list", *restored.connect()))

    def test_a_reader_came_before_the_restore(self):
        """Its group would read everything again, and nobody would be told."""
        original = self.cluster("original", nodes=1)
        original.append([b"x"] * 100)
        original.run("feed", *original.connect(), "--group", "mailers", "--limit", 60)
        self.admin(original, "backup")
        restored = self.cluster("restored", number=original.number, nodes=1)
        early = child([REEL, "feed", *restored.connect(), "--group", "mailers", "--follow"])
        self.addCleanup(early.communicate)
        self.addCleanup(early.kill)
        group = ("admin", "group", "describe", *restored.connect(), "mailers", "--json")
        deadline = time.monotonic() + TIMEOUT_S
        while not json.loads(run_reel(REEL, *group).stdout or "{}").get("members"):
            self.assertLess(time.monotonic(), deadline, "it never joined")
            time.sleep(0.02)
        early.send_signal(signal.SIGSTOP)
        self.refused("reader group mailers", "admin", "restore", *restored.connect(), "--dir", self.backup)

    def test_refusals(self):
        """The wrong cluster, a log with holes: one line before anything is written."""
        original = self.cluster("original", nodes=1, settings="segment_mib = 1\n")
        original.append([b"x"] * 100)
        for says, partition in (("there is no partition 33", 33), ("leaves no partition to copy", 0)):
            self.refused(says, "admin", "backup", *original.connect(), "--dir", self.backup, "--except", partition)
        self.admin(original, "backup")
        other = self.cluster("other", nodes=1)
        self.refused(f"reel node init --cluster {original.number}", "admin", "restore", *other.connect(), "--dir",
                     self.backup)
        self.refused("give another directory", "admin", "backup", *other.connect(), "--dir", self.backup)
        self.refused("holds something else", "admin", "backup", *other.connect(), "--dir", self.directory)
        notes = self.backup / "notes.new"
        notes.write_text("mine")
        self.refused("holds something else", "admin", "backup", *original.connect(), "--dir", self.backup)
        notes.unlink()
        self.refused("holds no backup", "admin", "restore", *other.connect(), "--dir", self.directory / "other")
        same = self.cluster("same", number=original.number, nodes=1)
        same.append([b"x"] * 50)
        self.refused("are not the first ones", "admin", "restore", *same.connect(), "--dir", self.backup)
        self.refused("give another directory", "admin", "backup", *same.connect(), "--dir", self.backup)
        # History goes that the backup has not.
        self.drop_history(original, more_than=100)
        self.refused(" before transaction ", "admin", "backup", *original.connect(), "--dir", self.backup)
        self.refused("in a new directory would begin where", "admin", "backup", *original.connect(), "--dir", self.backup)
        self.assertEqual(self.damaged_files(), [])


if __name__ == "__main__":
    run_tests(globals())
