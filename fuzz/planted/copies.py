"""Copies of the tree in which bugs are planted, built and hunted, one at a time in each.

A copy is laid out and configured as the tree is, so the compiler's cache already holds whatever harness/build has compiled and neither a
bug nor the lack of assertions changes. That is why no header has a REEL_ASSERT.
"""

import multiprocessing
import os
import resource
import subprocess
import time
from concurrent.futures import FIRST_COMPLETED, ProcessPoolExecutor, wait
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
WORK = ROOT / "build" / "planted"
CLEAN = WORK / "clean"  # the hunters, built without a bug
COPIES_MAX = 8
COPIED = (".h", ".cc", ".txt", ".cmake", ".capnp", ".in", ".hex", "CMakePresets.json")
APPLY = ("git", "apply", "-C1", "--whitespace=nowarn")  # harness/checks/housekeeping.py tries it with every patch


class Failure(Exception):
    """One line that says why this hunt proves nothing."""


def run(*command, **settings):
    return subprocess.run([str(part) for part in command], capture_output=True, text=True, errors="replace", **settings)


def children_cpu_s():
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def read_tree():
    """{path: bytes} of what a build needs. Read once: what is edited during a hunt is not hunted."""
    listed = run("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", cwd=ROOT).stdout
    return {name: (ROOT / name).read_bytes() for name in listed.split("\0") if name.endswith(COPIED) and (ROOT / name).is_file()}


class Copy:
    def __init__(self, name, contents, sources):
        """contents: as read_tree() gives them. sources: those that will get a bug."""
        self.tree = WORK / str(name)
        self.scratch = self.tree / "build"  # hunters run there, and leave their files
        self.scratch.mkdir(parents=True, exist_ok=True)
        self.contents = contents
        self.configured = set()
        self.restore()
        self.apart = self.scratch / "apart.cmake"
        # By itself a source compiles sooner than with seven others. But then none of its library is in the
        # cache; which pays in node/, where most bugs are, and the assertions.
        self.apart.write_text("".join(self.set_apart(source) for source in sorted(sources) if source.startswith("node/")))

    def set_apart(self, source):
        room = next(folder for folder in (self.tree / source).parents if (folder / "CMakeLists.txt").is_file())
        return (f'cmake_language(DEFER CALL set_source_files_properties "{self.tree / source}" DIRECTORY "{room}" '
                "PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)\n")

    def restore(self):
        """Makes it equal to the tree. Equal files keep their time, so that ninja leaves their objects alone."""
        for name, content in self.contents.items():
            target = self.tree / name
            if not target.is_file() or target.read_bytes() != content:
                target.parent.mkdir(parents=True, exist_ok=True)
                target.write_bytes(content)
        for room in set(self.tree.iterdir()) - {self.scratch}:
            for path in [room, *room.rglob("*")]:
                if path.is_file() and str(path.relative_to(self.tree)) not in self.contents:
                    path.unlink()

    def plant(self, patch):
        # The copy is no repository: git must not look for one above it, or it would apply the patch there.
        alone = {**os.environ, "GIT_CEILING_DIRECTORIES": str(WORK)}
        done = run(*APPLY, patch, cwd=self.tree, env=alone)
        if done.returncode != 0:
            raise Failure(f"the patch no longer applies ({done.stderr.strip().splitlines()[0]}): write it anew")

    def program(self, name, no_assertions):
        return self.programs([name], no_assertions)[0]

    def programs(self, names, no_assertions):
        """Built as the copy is now."""
        return self.build(names, "bare" if no_assertions else "release", "--preset", "release", "-DREEL_REAL=OFF",
                          f"-DREEL_NO_NODE_ASSERTIONS={'ON' if no_assertions else 'OFF'}", f"-DCMAKE_PROJECT_INCLUDE={self.apart}")

    def fuzzer(self, name):
        return self.build([f"fuzz_{name}"], "asan", "--preset", "asan", "-DREEL_TESTS=OFF")[0]

    def build(self, names, kind, *settings):
        if not names:
            return []
        directory = self.scratch / kind
        if kind not in self.configured:
            self.build_step("cmake", *settings, "-B", directory)
            self.configured.add(kind)
        self.build_step("ninja", "-C", directory, *names)
        return [next(path for path in directory.rglob(name) if path.is_file() and os.access(path, os.X_OK)) for name in names]

    def build_step(self, *command):
        # A hunt in another copy may be bounded in seconds: it goes first.
        done = run("nice", *command, cwd=self.tree, env={**os.environ, "CCACHE_BASEDIR": str(self.tree), "CCACHE_NOHASHDIR": "1"})
        if done.returncode != 0:
            lines = (done.stdout + done.stderr).splitlines()
            errors = [line for line in lines if " error: " in line]  # not the command, which has -Werror
            raise Failure(f"does not build: {errors[0] if errors else done.stderr.strip()[-200:]}")


def make_copies(wanted, sources):
    """At least one, and no more than there are cores. This process goes on in the first one's scratch folder."""
    contents = read_tree()
    copies = [Copy(number, contents, sources) for number in range(max(1, min(os.cpu_count() or 1, wanted, COPIES_MAX)))]
    os.chdir(copies[0].scratch)
    return copies


own_copy = None  # of a process that hunts


def take_copy(copies, numbers):
    global own_copy
    own_copy = copies[numbers.get()]
    os.chdir(own_copy.scratch)


def work_in_own_copy(work, item):
    return work(own_copy, item)


def in_copies(copies, work, items, deadline):
    """[work(copy, item)], by a process for each copy, which knows the processor time of its own hunters.

    No item but the first is begun when time.monotonic() is past the deadline.
    """
    numbers = multiprocessing.SimpleQueue()
    for number in range(len(copies)):
        numbers.put(number)
    begun = []
    with ProcessPoolExecutor(len(copies), initializer=take_copy, initargs=(copies, numbers)) as pool:
        for item in items:  # not all at once: the pool would go on with them after Ctrl-C
            busy = [each for each in begun if not each.done()]
            if len(busy) == len(copies):
                wait(busy, return_when=FIRST_COMPLETED)
            if begun and time.monotonic() > deadline:
                break
            begun.append(pool.submit(work_in_own_copy, work, item))
    return [each.result() for each in begun]
