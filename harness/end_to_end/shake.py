#!/usr/bin/env python3
"""Repeats a test of real nodes on a machine that behaves badly, to find what passes only by lucky timing.

  harness/end_to_end/shake.py --minutes 20 -- harness/end_to_end/command_line_test.py --reel build/release/harness/reel

Processes that the command starts are paused at random, and a neighbour keeps the disk busy in bursts. Nothing else on the
machine is signalled. The output of every round that failed is printed; the last line counts the rounds.
"""

import argparse
import contextlib
import os
import random
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

BUILD = Path(__file__).resolve().parents[2] / "build"  # where tests keep their nodes' data
BURST_MAX_S = 3
WRITE_MAX_BYTES = 8 << 20


def family_of(pid):
    family = [pid]
    for member in family:
        with contextlib.suppress(OSError):  # it has ended
            for thread in Path(f"/proc/{member}/task").iterdir():
                family += map(int, (thread / "children").read_text().split())
    return family


def pause(pid, seconds):
    with contextlib.suppress(OSError):
        process = os.pidfd_open(pid)
        try:
            signal.pidfd_send_signal(process, signal.SIGSTOP)
            time.sleep(seconds)
        finally:
            with contextlib.suppress(OSError):
                signal.pidfd_send_signal(process, signal.SIGCONT)
            os.close(process)


def keep_disk_busy():
    data = os.urandom(WRITE_MAX_BYTES)
    with tempfile.TemporaryFile(dir=BUILD) as file:
        while True:
            until = time.monotonic() + random.uniform(0, BURST_MAX_S)
            while time.monotonic() < until:
                os.pwrite(file.fileno(), data[:random.randrange(WRITE_MAX_BYTES)], 0)
                os.fsync(file.fileno())
            time.sleep(random.uniform(0, BURST_MAX_S))


def passes(command, pause_max_s):
    with tempfile.TemporaryFile() as output, subprocess.Popen(command, stdout=output, stderr=output) as test:
        while test.poll() is None:
            seconds = pause_max_s * random.random() ** 4  # mostly short ones
            pause(random.choice(family_of(test.pid)), seconds)
            time.sleep(seconds)
        if test.returncode != 0:
            output.seek(0)
            print(output.read().decode(errors="replace"), flush=True)
        return test.returncode == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=0, help="no round begins later; by default there is one")
    parser.add_argument("--pause-ms", type=float, default=150, help="the longest pause (default: %(default)s)")
    parser.add_argument("command", nargs="+")
    options = parser.parse_args()
    BUILD.mkdir(exist_ok=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # nobody stays paused
    threading.Thread(target=keep_disk_busy, daemon=True).start()
    until = time.monotonic() + 60 * options.minutes
    rounds = []
    while not rounds or time.monotonic() < until:
        rounds.append(passes(options.command, options.pause_ms / 1000))
    print(f"{rounds.count(True)} passed, {rounds.count(False)} failed")
    return 0 if all(rounds) else 1


if __name__ == "__main__":
    sys.exit(main())
