#!/usr/bin/env python3
"""The tree keeps its promises: every room says what it is for, tests say what they guard, nothing is half done."""

import re
import runpy
import subprocess

import tree

ROOM_READMES = ("io", "node", "model", "sim", "harness", "fuzz", "traces")
NO_DRAWERS = re.compile(r"(^|[/_])(utils?|common|misc|helpers?)(\.|/|$)")
UNFINISHED = re.compile(r"\b(TODO|FIXME|XXX|HACK|PLACEHOLDER)\b")
TEST = re.compile(r"^(TEST|TEST_F|TEST_P|TYPED_TEST|RC_GTEST_PROP|RC_GTEST_FIXTURE_PROP)\(", re.M)
TEXT = (".h", ".cc", ".py", ".md", ".txt", ".capnp", ".sh", ".cmake", "/run", "/test", "/install", "/build")
APPLY = runpy.run_path(tree.ROOT / "fuzz/planted/copies.py")["APPLY"]


def unexplained_tests(text):
    """Lines of tests without a comment right above them or as the first thing in their body."""
    for match in TEST.finditer(text):
        above = text[:match.start()].rstrip("\n").rsplit("\n", 1)[-1]
        body = text[match.start():].split("{", 1)
        inside = body[1].lstrip() if len(body) > 1 else ""
        if not above.lstrip().startswith("//") and not inside.startswith("//"):
            yield text.count("\n", 0, match.start()) + 1


def unproven_traces(record, patches):
    """Names that are either of a fixed bug in traces/record or in the header of a planted bug, and not both."""
    return sorted(set(re.findall(r"^fixed (\w+)", record, re.M)) ^ set(re.findall(r"^Trace: (\w+) \S", patches, re.M)))


def applies(patch, root=tree.ROOT):
    return subprocess.run([*APPLY, "--check", patch], cwd=root, capture_output=True).returncode == 0


def main():
    patches = "".join((tree.ROOT / path).read_text() for path in tree.sources(".patch"))
    findings = [f"traces/{name}.trace: wants both a `fixed` line in traces/record and a `Trace:` line in fuzz/planted"
                for name in unproven_traces((tree.ROOT / "traces/record").read_text(), patches)]
    findings += [f"{path}: no longer applies; write it anew" for path in tree.sources(".patch") if not applies(path)]
    for room in ROOM_READMES:
        if not (tree.ROOT / room / "README.md").is_file():
            findings.append(f"{room}/: has no README.md")
    files = tree.sources(*TEXT)
    for path in files:
        if NO_DRAWERS.search(path):
            findings.append(f"{path}: a name that says nothing; name the file after what it does")
        if path.startswith("harness/checks/"):
            continue
        text = (tree.ROOT / path).read_text(errors="replace")
        for match in UNFINISHED.finditer(text):
            findings.append(f"{path}:{text.count(chr(10), 0, match.start()) + 1}: unfinished: {match.group()}")
        if path.endswith(".h") and re.search(r"(?<!#define )\bREEL_ASSERT\(", text):
            findings.append(f"{path}: a header uses REEL_CHECK, not REEL_ASSERT (io/ports/assert.h)")
        if tree.is_test(path):
            findings += [f"{path}:{line}: the test does not say what could go wrong" for line in unexplained_tests(text)]
    tree.finish("housekeeping", findings, f"{len(files)} files")


if __name__ == "__main__":
    main()
