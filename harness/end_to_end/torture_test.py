#!/usr/bin/env python3
"""Torture of real files: whatever happens to the files of stopped nodes, nobody ever sees a wrong log.

Three real nodes write known logs, one for each partition, into journals, segments and snapshots, and stop. Then, round by round, files
of theirs are damaged: bits flip, sectors are zeroed, filled with noise or swapped, also such as were never written; files are cut
short, gone, of an earlier day or another node's. Then all three start again.

There are two sets of stopped nodes. One had come to rest: everywhere was everything, and every mark was durable. The others were killed
while they took appends, so what they acknowledged last is proven by no mark yet; half made files lie about.

What a round demands:
- One node with damage that is more than it can know of itself, each alone first: it refuses in one line that says what is
  wrong, or it starts. Of those that were killed this is a node that has nothing which both others lack, for it may forget its end.
- Damage that has to heal: to segments, to one snapshot, to payloads in the journal, to sectors that hold nothing. Of such there are
  several at once, beside the one before; the node must start.
- In half of the rounds a second node has damage that has to heal, too, and sometimes the third: then of the two others each has it in
  the segments of one partition alone, so that one good copy of everything is left. All must start.
- Then every node shows the whole log of every partition, byte for byte: all that any reader had ever seen, and the same everywhere.
- Appends go on, the damaged nodes mend what they lost until `reel disk verify` finds nothing, and one that is started once
  more still has everything.

A cell is a kind of file, a region of it and a way to damage it. Rounds take all that exist in turn, so that none is left out when
there is time for as many rounds as cells; at the end stands how often each was hit.
"""

import argparse
import hashlib
import json
import os
import random
import re
import shutil
import subprocess
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from real_cluster import ANSWER_TIMEOUT_S, POLL_S, Cluster, Failure, Workspace, child, run_reel

DEEP = os.environ.get("CI") == "true"
SECONDS = 400 if DEEP else 60
SECTOR = 4096
SETTINGS = 'segment_mib = 2\nverify_mib_per_s = 1024\nwhen_damaged = "stop"\n'
PARTITIONS = 3
LINES_EARLIER, LINES = 1000, 2400  # of each
HEAL_TIMEOUT_S = 30
REFUSED = 1  # the exit status of a finding
BACKUP = "the directory"
TABLES = ("superblock", "hardstate", "manifest")
KINDS = (*TABLES, "journal-", "segment-", "snapshot-")
WHOLE = "all of it"
FREE = "free "  # before a region's name: those of its sectors that were never written


def say(text):
    print(text, flush=True)


# ---- what there is to be damaged


def number_at(data, at, size):
    return int.from_bytes(data[at:at + size], "little")


def regions_of(name, data):
    """{region: its sectors}, by the FORMAT.md of node/journal and node/segments; those that hold nothing are a region of their own."""
    last = len(data) // SECTOR - 1
    if name in TABLES:
        pages = (last + 1) // 4
        regions = {"first page": range(0, last + 1, pages)}
        if pages > 1:
            regions["pages"] = range(last + 1)
    elif name.startswith("journal-"):
        bodies = 1 + number_at(data, 64, 4)
        regions = {"header": [0], "identities": range(1, bodies), "bodies": range(bodies, last), "last sector": [last]}
    else:
        index = SECTOR + number_at(data, 136, 8)
        behind = index + 48 * number_at(data, 44, 4)
        regions = {"first seal": [0], "blocks": range(1, index // SECTOR + 1),
                   "index": range(index // SECTOR, (behind - 1) // SECTOR + 1), "hole": range((behind - 1) // SECTOR + 1, last),
                   "last seal": [last]}
    parts = {}
    for region, sectors in regions.items():
        for i in sectors:
            parts.setdefault(region if is_written(data, i) else FREE + region, []).append(i)
    return parts


def is_written(data, sector):
    return data[sector * SECTOR:(sector + 1) * SECTOR] != bytes(SECTOR)


def kind_of(name):
    return next((kind for kind in KINDS if name.startswith(kind)), name)


@dataclass
class Damage:
    """What is done to one file. `writes` are (offset, bytes); `size` cuts it short; `instead` is another file."""
    file: str
    region: str
    way: str
    what: str
    writes: list = field(default_factory=list)
    size: int | None = None
    instead: Path | None = None
    gone: bool = False

    def __str__(self):
        return f"{self.file}, {self.region}: {self.what}"

    def cell(self):
        return kind_of(self.file), self.region, self.way

    def apply(self, directory):
        path = directory / self.file
        if self.gone or self.instead:
            path.unlink(missing_ok=True)
        if self.instead:
            shutil.copyfile(self.instead, path)
        if self.size is not None:
            os.truncate(path, self.size)
        if self.writes:
            with open(path, "r+b") as file:
                for at, data in self.writes:
                    file.seek(at)
                    file.write(data)


class Image:
    """The stopped nodes' directories, an earlier copy of them, and the logs that they hold."""
    nodes = (1, 2, 3)

    def __init__(self, directory):
        self.directory = directory
        self.logs = [(directory / f"log-{partition}").read_bytes().split(b"\n") for partition in range(PARTITIONS)]
        facts = json.loads((directory / "facts").read_text())
        self.number = facts["cluster"]
        self.committed = facts["committed"]  # of each log at least so much
        self.dispensable = facts["dispensable"]  # nodes that have nothing which both others lack
        self.contents = {}
        self.places_of = {}

    def data_of(self, node):
        return self.directory / f"node{node}"

    def earlier_of(self, node):
        return self.directory / "earlier" / f"node{node}"

    def names(self, node, *prefixes):
        """Of files that begin so."""
        return sorted(path.name for path in self.data_of(node).iterdir() if path.name.startswith(prefixes or KINDS))

    def has_changed(self, node, name):
        """There is an earlier one, and it is another."""
        before = self.earlier_of(node) / name
        return before.exists() and before.read_bytes() != self.content(node, name)[0]

    def places(self, node):
        """{cell: the names of the files that can be damaged so}."""
        if node not in self.places_of:
            self.places_of[node] = places = {(BACKUP, WHOLE, "earlier"): [BACKUP]}
            for name in self.names(node):
                for region, way in self.ways_of(node, name):
                    places.setdefault((kind_of(name), region, way), []).append(name)
            for name in sorted({name for other in self.nodes if other != node for name in self.names(other)}):
                places.setdefault((kind_of(name), WHOLE, "mistaken"), []).append(name)
        return self.places_of[node]

    def ways_of(self, node, name):
        for region, sectors in self.content(node, name)[1].items():
            for way in (*overwrites_of(region, sectors), "cut"):
                yield region, way
        yield WHOLE, "gone"
        if self.has_changed(node, name):
            yield WHOLE, "earlier"
        if name in TABLES:
            yield WHOLE, "generation"

    def cells(self):
        """All that exist, in an order that mixes them."""
        cells = sorted({cell for node in self.nodes for cell in self.places(node)})
        random.Random(0).shuffle(cells)
        return cells

    def content(self, node, name):
        key = node, name
        if key not in self.contents:
            data = (self.data_of(node) / name).read_bytes()
            self.contents[key] = data, regions_of(name, data)
        return self.contents[key]

    def digest(self):
        digest = hashlib.blake2b()
        for path in sorted(self.directory.glob("node*/*")):
            digest.update(path.name.encode() + path.read_bytes())
        return digest.digest()

    def lay_out(self, node, directory, damages):
        """What a node writes in place is copied; sealed files are written once, so undamaged ones are links."""
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()
        damaged = {damage.file for damage in damages}
        source = self.data_of(node)
        if BACKUP in damaged:
            (backup,), damages = damages, []
            source = backup.instead
        for path in sorted(source.iterdir()):
            sealed = path.name.startswith(("segment-", "snapshot-")) and path.name not in damaged
            (os.link if sealed else shutil.copyfile)(path, directory / path.name)
        for damage in damages:
            damage.apply(directory)


def make_image(reel, directory, draw, at_rest=True):
    """Two lives of a cluster; the first one leaves the earlier copy, the second one may end while it takes appends."""
    logs = [[f"{partition} {i} ".encode() + draw.randbytes(draw.choice((10, 100, 1000, 4000))).hex().encode()
             for i in range(LINES)] for partition in range(PARTITIONS)]
    running = directory / "running"
    running.mkdir(parents=True)
    settled = LINES if at_rest else (LINES_EARLIER + LINES) // 2
    with Cluster(reel, running, settings=SETTINGS, journal_file_mib=8, election_ms=200, partitions=PARTITIONS) as cluster:
        cluster.create()
        cluster.start_all()
        append_all(cluster, [log[:LINES_EARLIER] for log in logs])
        stop(cluster, draw)
        for node in cluster.nodes:
            shutil.copytree(cluster.data_of(node), directory / "earlier" / f"node{node}")
        # What comes back from others is written as a file with a hole.
        for segment in sorted(cluster.data_of(draw.choice(cluster.nodes)).glob("segment-*"))[:1]:
            segment.unlink()
        cluster.start_all()
        append_all(cluster, [log[LINES_EARLIER:settled] for log in logs])
        cluster.wait_until("the segment to come back", lambda status: len(status) == len(cluster.nodes)
                           and all(map(has_all_history, status.values())))
        if at_rest:
            stop(cluster, draw)
            committed = [LINES] * PARTITIONS
        else:
            cluster.wait_for_leader()
            committed = [settled + seen for seen in cut_off(cluster, [log[settled:] for log in logs], settled, draw)]
        dispensable = dispensable_in(cluster)
        for node in cluster.nodes:
            cluster.data_of(node).rename(directory / f"node{node}")
        for partition, log in enumerate(logs):
            (directory / f"log-{partition}").write_bytes(b"\n".join(log))
        (directory / "facts").write_text(json.dumps({"cluster": cluster.number, "committed": committed,
                                                     "dispensable": dispensable}))
    shutil.rmtree(running)


def has_all_history(status):
    """Of one node: nothing is known to be damaged, and every partition begins with its first transaction."""
    return status["ready"] and status["damaged"] == 0 and all(each["first_kept"] == 0 for each in status["partitions"])


def append_all(cluster, logs):
    """To all partitions at once, so that they mix in the journal, and not in a few large entries."""
    with ThreadPoolExecutor(PARTITIONS) as pool:
        list(pool.map(lambda partition: cluster.append(logs[partition], "--partition", partition, "--outstanding", 64),
                      range(PARTITIONS)))


def stop(cluster, draw):
    """When all is done: a file that is half made at the end is removed at the start, so nothing there could be damaged."""
    cluster.wait_for_leader()
    quiet = None
    while quiet != (names := [sorted(os.listdir(cluster.data_of(node))) for node in cluster.nodes]):
        quiet = names
        time.sleep(0.2)
    if draw.random() < 0.5:
        cluster.kill()
    else:
        for node in cluster.nodes:
            cluster.terminate(node)


def cut_off(cluster, logs, first, draw):
    """Kills all nodes while they take these; returns how many of each partition readers had seen: those are committed."""
    clients = []
    outputs = [cluster.directory / f"seen-{partition}" for partition in range(PARTITIONS)]
    for partition, log in enumerate(logs):
        lines = cluster.directory / f"lines-{partition}"
        lines.write_bytes(b"".join(line + b"\n" for line in log))
        where = [*cluster.connect(), "--partition", partition]
        with open(lines, "rb") as source, open(outputs[partition], "wb") as seen:
            clients += [child([cluster.reel, "feed", *where, "--from", first, "--follow"], stdout=seen, stderr=subprocess.DEVNULL),
                        child([cluster.reel, "append", *where, "--outstanding", 2], stdin=source, stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL)]
    enough = draw.randrange(50, len(logs[0]) // 2)
    deadline = time.monotonic() + ANSWER_TIMEOUT_S
    while max(output.read_bytes().count(b"\n") for output in outputs) < enough:
        if any(client.poll() for client in clients):
            raise Failure("a client failed while nothing was wrong")
        if time.monotonic() > deadline:
            raise Failure(f"no reader saw {enough} transactions within {ANSWER_TIMEOUT_S} s")
        time.sleep(POLL_S)
    cluster.kill()
    for client in clients:
        client.kill()
        client.wait()
    return [output.read_bytes().count(b"\n") for output in outputs]


def dispensable_in(cluster):
    """Nodes that may forget the end of their log: both others have all of it."""
    ends = {node: ends_in(cluster, node) for node in cluster.nodes}
    return [node for node in cluster.nodes
            if all(ends[other][partition] >= end for other in cluster.nodes for partition, end in ends[node].items())]


def ends_in(cluster, node):
    """{partition: term and index of the last entry} on this disk."""
    ends = dict.fromkeys(range(PARTITIONS), (0, 0))
    for line in cluster.run("disk", "dump", cluster.data_of(node), "--json").splitlines():
        found = json.loads(line)
        end = found.get("end") if found.get("kind") == "segment" else found if found.get("what") == "entry" else None
        if end:
            ends[found["partition"]] = max(ends[found["partition"]], (end["term"], end["entry"]))
    return ends


# ---- what is done to it


def bits(draw, data, sectors):
    """One bit, or a few that are close to each other."""
    at = draw.choice(sectors) * SECTOR + draw.randrange(SECTOR - 8)
    flipped = bytearray(data[at:at + 8])
    count = draw.choice((1, 1, 2, 9))
    for _ in range(count):
        flipped[draw.randrange(8)] ^= 1 << draw.randrange(8)
    if flipped == data[at:at + 8]:
        flipped[0] ^= 1
    return f"bits flipped at byte {at}", [(at, bytes(flipped))]


def zeros(draw, data, sectors):
    first = draw.choice(sectors)
    count = min(draw.choice((1, 1, 4)), sum(sector >= first for sector in sectors))
    return f"{count} sectors zeroed from byte {first * SECTOR} on", [(first * SECTOR, bytes(count * SECTOR))]


def noise(draw, data, sectors):
    at = draw.choice(sectors) * SECTOR + draw.choice((0, 512, 3584))
    size = min(draw.choice((512, SECTOR)), SECTOR - at % SECTOR)
    return f"{size} bytes of noise at byte {at}", [(at, draw.randbytes(size))]


def swapped(draw, data, sectors):
    one, other = (sector * SECTOR for sector in draw.sample(list(sectors), 2))
    return (f"the sectors at bytes {one} and {other} swapped",
            [(one, data[other:other + SECTOR]), (other, data[one:one + SECTOR])])


def stray(draw, data, sectors):
    """A write went to the wrong place, and the right one has it, too."""
    at = draw.choice(sectors) * SECTOR
    source = draw.choice([i for i in range(len(data) // SECTOR) if is_written(data, i)] or [0]) * SECTOR
    return f"what is at byte {source} is at byte {at}, too", [(at, data[source:source + SECTOR])]


OVERWRITES = {"bits": bits, "zeros": zeros, "noise": noise, "swapped": swapped, "stray": stray}


def overwrites_of(region, sectors):
    """Those that change anything there."""
    if region.startswith(FREE):
        return ["bits", "noise", "stray"]
    return [way for way in OVERWRITES if way != "stray" and (way != "swapped" or len(sectors) > 1)]


def overwrite(draw, image, node, name, region=None, way=None):
    data, regions = image.content(node, name)
    region = region or draw.choice(list(regions))
    way = way or draw.choice(overwrites_of(region, regions[region]))
    what, writes = OVERWRITES[way](draw, data, regions[region])
    return Damage(name, region, way, what, writes)


def cut(draw, image, node, name, region=None):
    """Where the region begins, or anywhere in it."""
    _, regions = image.content(node, name)
    region = region or draw.choice(list(regions))
    size = draw.choice(regions[region]) * SECTOR + draw.choice((0, draw.randrange(SECTOR)))
    return Damage(name, region, "cut", f"cut to {size} bytes", size=size)


def gone(_draw, _image, _node, name):
    return Damage(name, WHOLE, "gone", "gone", gone=True)


def earlier(_draw, image, node, name):
    return Damage(name, WHOLE, "earlier", "an earlier copy of it", instead=image.earlier_of(node) / name)


def mistaken(draw, image, node, name):
    """That of another node, in the place of the one of the same name or beside the others."""
    other = draw.choice([each for each in image.nodes if name in image.names(each) and each != node])
    return Damage(name, WHOLE, "mistaken", f"that of node {other}", instead=image.data_of(other) / name)


def generation_lost(draw, image, node, name):
    """Both copies of a page's newest generation, or of the one before."""
    data, _ = image.content(node, name)
    pages = len(data) // SECTOR // 4
    page, generation = draw.choice((0, 0, 0, draw.randrange(pages))), draw.randrange(2)
    at = [((generation * 2 + copy) * pages + page) * SECTOR for copy in (0, 1)]
    return Damage(name, WHOLE, "generation", f"both copies of page {page} at bytes {at[0]} and {at[1]} zeroed",
                  [(each, bytes(SECTOR)) for each in at])


REPLACEMENTS = {"gone": gone, "earlier": earlier, "mistaken": mistaken, "generation": generation_lost}


def replace(draw, image, node, name):
    """The whole file: cut short, gone, or an earlier one."""
    ways = [cut, cut, cut, gone] + [earlier] * 2 * image.has_changed(node, name)
    return draw.choice(ways)(draw, image, node, name)


def damage_in(cell, draw, image, node, name):
    kind, region, way = cell
    if kind == BACKUP:
        return Damage(BACKUP, WHOLE, way, "as it was earlier", instead=image.earlier_of(node))
    if way in REPLACEMENTS:
        return REPLACEMENTS[way](draw, image, node, name)
    return cut(draw, image, node, name, region) if way == "cut" else overwrite(draw, image, node, name, region, way)


def must_heal(cell):
    """What a node can always bring back from others: history, and payloads in the journal. Where nothing was written, nothing is lost,
    unless whole identities say there what is not so. All else it may refuse."""
    kind, region, way = cell
    if region.startswith(FREE):
        return way in OVERWRITES and (way != "stray" or region != FREE + "identities")
    return way != "mistaken" and (kind == "segment-" or (region == "bodies" and way in OVERWRITES))


def damages_that_heal(draw, image, node, cells=()):
    """Of several files at once, among them these cells; one snapshot is left, and every identity in the journal."""
    snapshots = image.names(node, "snapshot-")
    names = image.names(node, "segment-", "journal-", *TABLES) + draw.sample(snapshots, min(len(snapshots), 1))
    for cell in cells:
        if free := [name for name in image.places(node).get(cell, ()) if name in names]:
            name = draw.choice(free)
            names.remove(name)
            yield damage_in(cell, draw, image, node, name)
    names = [name for name in names if name not in TABLES]
    wanted = draw.randrange(2, 7)
    for name in draw.sample(names, min(max(wanted - len(cells), 0), len(names))):
        if name.startswith("journal-"):
            if "bodies" in image.content(node, name)[1]:
                yield overwrite(draw, image, node, name, "bodies")
        elif draw.random() < 0.3:
            yield replace(draw, image, node, name)
        else:
            yield overwrite(draw, image, node, name)


def damages_to_history(draw, image, node, partition):
    """Of one partition alone: of all others the node has everything."""
    names = image.names(node, f"segment-{partition + 1:08x}-")
    return [overwrite(draw, image, node, name) for name in draw.sample(names, min(len(names), 2))]


def damages_that_may_refuse(draw, image, node, cell):
    """Of one file; of snapshots all are damaged in this way, or another one would do."""
    names = image.places(node)[cell]
    if cell[0] != "snapshot-" or cell[2] == "mistaken":
        names = [draw.choice(names)]
    return [damage_in(cell, draw, image, node, name) for name in names]


# ---- what must come of it


# What a node may say when it refuses, by the file that was damaged.
VERDICTS = {
    BACKUP: r"(?!)",  # nothing: the others have what came later
    "superblock": r"superblock: .*(no readable copy|no such file|a size that no table has)"
                  r"|holds no node's data|newer than the superblock"
                  # An older generation may count on files that were given back since.
                  r"|journal file \S+ is missing|acknowledged records \d+ to \d+ of the journal",
    "hardstate": r"hardstate: .*(no readable copy|no such file|a size that no table has|it has room for)",
    "manifest": r"manifest: .*(no readable copy|no such file|a size that no table has|it has room for)"
                r"|committed entries from index \d+ on are missing",
    "journal-": r"acknowledged records \d+ to \d+ of the journal are damaged or missing"
                r"|committed entries from index \d+ on are missing from the journal"
                r"|journal file \S+ is missing"
                r"|%s at byte \d+: (both headers of this journal file are damaged|an identity sector "
                r"|the rest of this journal file is missing)",
    "segment-": r"belongs to another",
    "snapshot-": r"no snapshot of partition \d+ can be read",
}


def check_refusal(sentence, damage):
    kind = next(kind for kind in VERDICTS if damage.file.startswith(kind))
    allowed = VERDICTS[kind].replace("%s", re.escape(damage.file))
    if damage.way == "mistaken":
        allowed = f"{re.escape(damage.file)}.*belongs to (cluster|another)"
    if not re.search(allowed, sentence):
        raise Failure(f"it refused with another verdict: {sentence}")


class Round:
    """One start of the three nodes, with as many damages to one of them as it can take, and some to the others."""

    def __init__(self, reel, image, directory, seed, number, host):
        self.draw = random.Random(f"{seed} {number}")
        self.image = image
        self.directory = directory
        # In turn, so that none is left out: one of those that may refuse, and if it does, more; and some of those that heal.
        turn = turn_of(number)
        healing = [cell for cell in image.cells() if must_heal(cell)]
        others = [cell for cell in image.cells() if not must_heal(cell)]
        self.healing = [healing[(turn * 3 + i) % len(healing)] for i in range(3)]
        self.cells = [others[(turn + i * 11) % len(others)] for i in range(8)] if image.dispensable else []
        candidates = [node for node in image.dispensable if self.cells[0] in image.places(node)]
        self.due = self.cells[:1] if candidates else []  # what this round has to hit, whatever is drawn
        self.node = self.draw.choice(candidates or image.dispensable or image.nodes)
        self.damages = []
        self.elsewhere = self.damages_elsewhere() if image.dispensable else {}
        self.logs = [list(log) for log in image.logs]  # what each partition can have
        self.least = list(image.committed)             # and how much of it there must be
        self.hits = Counter()
        self.refused = 0
        self.cluster = Cluster(reel, directory, settings=SETTINGS, journal_file_mib=8, election_ms=200, partitions=PARTITIONS,
                               host=host)
        self.cluster.number = image.number

    def damages_elsewhere(self):
        """{node: its damages}, so that of everything one good copy is left, whatever becomes of the first node."""
        second, third = self.draw.sample([node for node in self.image.nodes if node != self.node], 2)
        how_many = self.draw.choice((0, 0, 1, 2))
        if how_many == 0:
            return {}
        if how_many == 1:
            return {second: list(damages_that_heal(self.draw, self.image, second))}
        partitions = self.draw.sample(range(PARTITIONS), 2)
        return {node: damages_to_history(self.draw, self.image, node, partition)
                for node, partition in zip((second, third), partitions)}

    def run(self):
        """Returns how many cases healed."""
        with self.cluster:
            try:
                self.refuse_some()
                self.heal()
            except Failure as failure:
                damaged = {self.node: self.damages, **self.elsewhere}
                told = "; ".join(f"node {node}: {damage}" for node, damages in damaged.items() for damage in damages)
                raise Failure(f"first node {self.node} ({told}): {failure}") from None
        damages = [*self.damages, *(damage for damages in self.elsewhere.values() for damage in damages)]
        self.hits.update(damage.cell() for damage in damages)
        return len(damages)

    def refuse_some(self):
        """Damage after damage, alone, until one does not stop the node."""
        for cell in self.cells:
            if cell not in self.image.places(self.node):
                continue
            self.damages = damages_that_may_refuse(self.draw, self.image, self.node, cell)
            self.image.lay_out(self.node, self.cluster.data_of(self.node), self.damages)
            sentence = self.start_damaged()
            if sentence is None:
                self.cluster.kill(self.node)
                return
            check_refusal(sentence, self.damages[0])
            self.hits.update(damage.cell() for damage in self.damages)
            self.refused += 1
        self.damages = []

    def start_damaged(self):
        """None when the node knows what it has, or why it refused."""
        try:
            self.cluster.start(self.node)
        except Failure:
            return self.refusal(self.cluster.processes.pop(self.node))
        process = self.cluster.processes[self.node]
        while process.poll() is None:
            status = self.cluster.status()
            if status.get(self.node, {}).get("ready"):
                return None
            time.sleep(POLL_S)
        return self.refusal(self.cluster.processes.pop(self.node))

    def refusal(self, process):
        process.wait()
        process.stdout.close()
        said = (self.directory / f"node{self.node}.log").read_text(errors="replace").strip()
        if process.returncode != REFUSED or len(said.splitlines()) != 1:
            raise Failure(f"it ended with status {process.returncode}, and not with one line: {said[-2000:]}")
        return said

    def heal(self):
        damaged = {damage.file for damage in self.damages}
        if BACKUP not in damaged:
            # One snapshot must be left that the log continues, wherever that ends now. Without any the segments say where it begins.
            taken = list(damaged)
            if any(name.startswith(("snapshot-", "journal-", "manifest")) for name in damaged):
                taken.append("snapshot-")
            if any(name.startswith("snapshot-") for name in damaged):
                taken.append("segment-")
            self.damages += [damage for damage in damages_that_heal(self.draw, self.image, self.node, self.healing)
                             if not damage.file.startswith(tuple(taken))]
        for node in self.image.nodes:
            damages = self.damages if node == self.node else self.elsewhere.get(node, [])
            self.image.lay_out(node, self.cluster.data_of(node), damages)
        self.cluster.start_all()
        self.cluster.wait_until("the damaged node to serve", lambda status: status.get(self.node, {}).get("ready"))
        self.check_logs(self.node, whole=False)
        self.cluster.wait_for_leader()
        self.check_logs(*self.cluster.nodes)
        for partition, log in enumerate(self.logs):
            log.append(f"after {self.node}".encode())
            self.cluster.append(log[-1:], "--partition", partition)
            self.least[partition] = len(log)
        for node in (self.node, *self.elsewhere):
            self.wait_until_whole(node)
        if self.draw.random() < 0.3:
            self.cluster.terminate(self.node)
            self.cluster.start(self.node)
            self.cluster.wait_for_leader()
            self.check_logs(self.node)

    def check_logs(self, *nodes, whole=True):
        """`whole`: they have leaders, so they know all that is committed; and that is what everybody has to show from now on."""
        places = [(node, partition) for node in nodes for partition in range(PARTITIONS)]
        with ThreadPoolExecutor(len(places)) as pool:
            logs = list(pool.map(lambda place: self.cluster.read(place[0], partition=place[1]), places))
        for (node, partition), log in zip(places, logs):
            self.check_log(f"node {node} shows in partition {partition}", log, partition, whole)

    def check_log(self, where, log, partition, whole):
        expected, least = self.logs[partition], self.least[partition]
        wrong = next((i for i, (got, wanted) in enumerate(zip(log, expected)) if got != wanted), None)
        if wrong is not None:
            raise Failure(f"{where} a transaction {wrong} that nobody appended there")
        if len(log) > len(expected) or (whole and len(log) < least):
            raise Failure(f"{where} {len(log)} transactions, {least} to {len(expected)} are committed")
        if whole:
            self.logs[partition] = log
            self.least[partition] = len(log)

    def wait_until_whole(self, node):
        """It has read all of its disk, finds nothing wrong, and its history begins with the first transaction."""
        def whole(status):
            return node in status and status[node]["verified_rounds"] > 0 and has_all_history(status[node])
        self.cluster.wait_until(f"node {node} to mend its disk", whole, HEAL_TIMEOUT_S)
        deadline = time.monotonic() + HEAL_TIMEOUT_S
        while True:
            done = run_reel(self.cluster.reel, "disk", "verify", self.cluster.data_of(node), "--json")
            if done.returncode == 0:
                return
            if time.monotonic() > deadline:
                raise Failure(f"`reel disk verify` still finds damage on node {node}: "
                              + done.stdout.decode(errors="replace")[:500])
            time.sleep(10 * POLL_S)


def is_cut_off(number):
    """Rounds with the nodes that were killed while they took appends; the others take the cells in turn."""
    return number % 4 == 3


def turn_of(number):
    return number // 4 if is_cut_off(number) else number - number // 4


def table_of(hits):
    """How often each kind of file was damaged in each way, and in how many of its cells."""
    ways = (*OVERWRITES, "cut", *REPLACEMENTS)
    yield f"{'':14}" + "".join(f"{way:>11}" for way in ways) + f"{'cells':>11}"
    for kind in (*KINDS, BACKUP):
        cells = {cell: count for cell, count in hits.items() if cell[0] == kind}
        counts = [sum(count for cell, count in cells.items() if cell[2] == way) for way in ways]
        reached = f"{sum(count > 0 for count in cells.values())} of {len(cells)}"
        yield f"{kind:14}" + "".join(f"{count:>11}" for count in counts) + f"{reached:>11}"


def images_for(reel, options, directory):
    """Nodes at rest, and nodes that were killed while they took appends."""
    if options.image:
        return [Image(options.image)]
    for name, at_rest in (("at-rest", True), ("cut-off", False)):
        make_image(reel, directory / name, random.Random(f"{options.seed} {name}"), at_rest)
    return [Image(directory / "at-rest"), Image(directory / "cut-off")]


class Campaign:
    """Rounds, side by side if wanted, until there are enough damages or the time is up; the first failure ends it."""

    def __init__(self, reel, images, directory, options):
        self.reel, self.images, self.directory, self.options = reel, images, directory, options
        self.started = time.monotonic()
        self.lock = threading.Lock()
        self.rounds = self.refused = self.healed = 0
        self.due = set()
        self.hits = Counter(dict.fromkeys((cell for each in images for cell in each.cells()), 0))
        self.failure = None

    def run(self):
        if self.options.round is not None:
            self.play(self.options.round, "127.0.0.1")
        else:
            with ThreadPoolExecutor(self.options.jobs) as pool:
                # Addresses of their own: nobody takes the port of a node that is down.
                list(pool.map(self.work, [f"127.0.0.{job + 1}" for job in range(self.options.jobs)]))
        if self.failure:
            raise self.failure

    def work(self, host):
        while (number := self.next_round()) is not None:
            self.play(number, host)

    def next_round(self):
        with self.lock:
            enough = (self.refused + self.healed >= self.options.cases if self.options.cases
                      else time.monotonic() - self.started >= SECONDS)
            if enough or self.failure:
                return None
            self.rounds += 1
            return self.rounds - 1

    def play(self, number, host):
        place = self.directory / f"round-{number}"
        place.mkdir()
        image = self.images[-1 if is_cut_off(number) else 0]
        some = Round(self.reel, image, place, self.options.seed, number, host)
        try:
            healed = some.run()
        except Failure as failure:
            self.failure = self.failure or Failure(f"round {number}, {failure}\nrepeat it with --seed {self.options.seed} "
                                                   f"--round {number} --image {image.directory}")
            return
        except BaseException:
            self.failure = self.failure or Failure(f"round {number} could not be played")
            raise
        shutil.rmtree(place)
        with self.lock:
            self.healed += healed
            self.refused += some.refused
            self.hits.update(some.hits)
            self.due.update(some.due)
            if number % 50 == 49:  # thousands of damages take most of an hour
                say(f"{self.refused + self.healed} damages after {time.monotonic() - self.started:.0f} s")

    def check_reach(self):
        """What was drawn proves something."""
        if self.rounds >= 30 and self.refused == 0:
            raise Failure("no damage made a node refuse its start: what was drawn proves too little")
        missed = [" ".join(cell) for cell in sorted(self.due) if self.hits[cell] == 0]
        if missed:
            raise Failure(f"these had their turn, and were never hit: {', '.join(missed)}")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--reel", required=True, help="the program")
    parser.add_argument("--cases", type=int, help=f"so many damages, or a few more (default: {SECONDS} seconds of them)")
    parser.add_argument("--seed", type=int, default=1, help="of the log, and of what is damaged")
    parser.add_argument("--jobs", type=int, default=1, help="so many rounds at once")
    parser.add_argument("--image", type=Path, help="stopped nodes that an earlier run has left, on the same disk")
    parser.add_argument("--round", type=int, help="only this one")
    parser.add_argument("--keep", action="store_true", help="leave all directories in place")
    options = parser.parse_args()
    reel = Path(options.reel).resolve()
    started = time.monotonic()
    workspace = Workspace("torture", options.keep)
    with workspace as directory:
        try:
            images = images_for(reel, options, directory)
            before = [each.digest() for each in images]
            campaign = Campaign(reel, images, directory, options)
            campaign.run()
            campaign.check_reach()
            if [each.digest() for each in images] != before:
                raise Failure("a node wrote into a sealed file in place")
        except Failure as failure:
            workspace.keep = True
            say(f"torture: {failure}")
            return 1
    say("\n".join(table_of(campaign.hits)))
    say(f"torture: {campaign.refused + campaign.healed} damages in {max(campaign.rounds, 1)} rounds, "
        f"{time.monotonic() - started:.1f} s: {campaign.refused} refused with the right verdict, {campaign.healed} healed; "
        "every node showed the whole logs")
    return 0


if __name__ == "__main__":
    sys.exit(main())
