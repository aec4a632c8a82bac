#!/usr/bin/env python3
"""Plays the saved scripts and generated ones on LedgerMQ and on RocketMQ, and reports each kind of difference once.

    run.py FOLDER NAME:PORT:NAMESERVER_PORT...

There are three pairs of servers, each with LedgerMQ first: one for the histories of a topic, and two broker groups for
those of applications. Scripts that show a difference are written to FOLDER.
../run.sh lists the environment variables.
"""

import itertools
import os
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent), str(HERE.parent.parent / "system/lib")]
import generate  # noqa: E402
import steps  # noqa: E402
from compare import LISTED, Pair  # noqa: E402
from hang_guard import guard  # noqa: E402
from play import play  # noqa: E402
from shrink import shrink  # noqa: E402

PLAYERS = 8  # A history mostly waits for RocketMQ, so several are played at once.
PATIENCE_S = guard(10)  # For a message that only one server has delivered. It doubles with each replay.
REPLAYS = 2
SHRINK_PATIENCE_S = 1
SHRINK_MIN_S = 180  # For each difference. A long run allows a tenth of its time.
PROXY_TIMEOUT = 50400  # RocketMQ's proxy has waited 3 s for its broker, which says nothing about either server.
GENERATED_MIN = 8  # However slow the machine is.


class Run:
    def __init__(self, folder, addresses):
        self.folder, self.addresses = folder, addresses
        self.counts, self.lock = Counter(), threading.Lock()
        self.failures = {}  # For each kind of difference, the result of its first script.
        self.numbers = itertools.count(1)

    def play(self, script, patience_s=PATIENCE_S):
        return play(script, self.addresses, patience_s)

    def save(self, label, result):
        path = self.folder / f"{label}-{next(self.numbers)}.txt"
        path.write_text(f"# Step {result.check.step}: {result.difference}\n{steps.write_script(result.script)}")
        return path

    def judge(self, script, origin):
        """Plays a script, and returns the result that counts.

        RocketMQ's answers depend on timing, so a difference is played again. If it goes away because LedgerMQ has changed
        its answer, that is a failure too."""
        result = first = self.play(script)
        for replay in range(1, 1 + REPLAYS):
            if not first.difference or first.signature in self.failures:
                break
            result = self.play(script, PATIENCE_S << replay)
            if result.signature == first.signature:
                continue
            if is_ours_flaky(first, result):
                result = first
            elif result.difference:
                return self.judge_other(first, result, origin)
            else:
                self.note_flaky(first)
            break
        return self.record(result, origin)

    def judge_other(self, first, second, origin):
        """Two plays have shown different things. The third decides."""
        third = self.play(first.script, PATIENCE_S << REPLAYS)
        if not third.difference:
            self.note_flaky(first)
        return self.record(third, origin)

    def note_flaky(self, result):
        print(f"not repeated: {self.save('flaky', result)}: {result.difference}", flush=True)
        with self.lock:
            self.counts["histories", "with a difference that did not repeat"] += 1

    def record(self, result, origin):
        if result.difference and result.difference.theirs == PROXY_TIMEOUT:
            self.note_flaky(result)
            result = replace(result, difference=None)
        with self.lock:
            self.counts.update(result.check.counts)
            self.counts["histories", origin] += 1
            self.counts["histories", "with a difference"] += bool(result.difference)
            if result.difference:
                self.failures.setdefault(result.signature, result)
                print(f"found: {self.save('found', result)}: {result.difference}", flush=True)
        return result

    def shrunk(self, result, pool, seconds):
        def differs(script):
            return self.play(script, SHRINK_PATIENCE_S).signature == result.signature

        short = self.play(shrink(result.script[: result.check.step + 1], differs, pool, PLAYERS, seconds))
        return short if short.signature == result.signature else result


def is_ours_flaky(first, replay):
    """Tells whether both servers agreed, in the replay, on what RocketMQ had said the first time."""
    difference = first.difference
    if difference.what == "connection":
        return difference.theirs == "answers"
    if difference.what in ("message", "more than was asked for"):  # No timing explains these.
        return True
    key = first.check.step, difference.what
    return replay.check.agreed.get(key, [])[len(first.check.agreed.get(key, [])) :][:1] == [difference.theirs]


def saved_scripts(paths):
    """Yields the scripts of the files, each with the rows of differences.toml that it must show."""
    for path in paths:
        for text in path.read_text().split("\n\n"):
            if script := steps.parse_script(text):
                yield script, [line.removeprefix("# Shows: ") for line in text.splitlines() if line.startswith("# Shows: ")]


def play_generated(run, scripts, deadline):
    while True:
        with run.lock:
            if time.monotonic() > deadline and run.counts["histories", "begun"] >= GENERATED_MIN:
                return
            run.counts["histories", "begun"] += 1
            script = next(scripts)
        run.judge(script, "generated")


def print_counts(counts):
    for section in "histories", "steps", "skipped", "bodies", "sizes", "compared", "listed":
        part = sorted((name, count) for (kind, name), count in counts.items() if kind == section and name != "begun")
        total = "" if section == "histories" else f" ({sum(count for _, count in part)})"
        print(f"{section}{total}: " + ", ".join(f"{name} {count}" for name, count in part))


def main(folder, *addresses):
    seed, seconds = os.environ.get("SEED") or "1", int(os.environ.get("HISTORY_SECONDS") or 60)
    only = os.environ.get("HISTORY_SCRIPT")
    parts = [address.split(":") for address in addresses]
    servers = [(name, int(port), int(nameserver)) for name, port, nameserver in parts]
    run = Run(Path(folder), [*map(Pair, servers[::2], servers[1::2], strict=True)])
    saved = list(saved_scripts([Path(only)] if only else sorted(HERE.glob("scripts/*.txt"))))
    if not saved:
        sys.exit(f"There is no script in {only or HERE / 'scripts'}.")
    scripts, began = generate.scripts(seed), time.monotonic()
    with ThreadPoolExecutor(PLAYERS) as pool:
        played = pool.map(lambda each: run.judge(each[0], "saved"), saved)
        list(pool.map(lambda _: play_generated(run, scripts, began + seconds), range(0 if only else PLAYERS)))
        played = list(played)
        print(f"seed {seed}, {time.monotonic() - began:.0f} s")
        print_counts(run.counts)
        shrink_s = max(SHRINK_MIN_S, seconds / 10)
        shrunk = [result if only else run.shrunk(result, pool, shrink_s) for result in run.failures.values()]

    differences = [f"{run.save('shrunk', r)}: {r.difference}\n{steps.write_script(r.script)}" for r in shrunk]
    shown = {
        name for (_, names), result in zip(saved, played, strict=True) for name in names if result.check.counts["listed", name]
    }
    wanted = {name for _, names in saved for name in names} | (set() if only else LISTED)
    results = {
        "every difference in a history is listed": differences,
        "a saved script shows each listed difference": [f"not shown: {name}" for name in sorted(wanted - shown)],
        "messages were compared": [] if only or run.counts["compared", "message"] else ["none"],
    }
    for name, faults in results.items():
        print(f"{'FAIL' if faults else 'PASS'} {name}", *(fault.replace("\n", "\n        ") for fault in faults), sep="\n    ")
    return int(any(results.values()))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
