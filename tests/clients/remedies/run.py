#!/usr/bin/env python3
"""Takes every kind of consumer group through every remedy and verdict, side by side: see README.md."""

import argparse
import os
import shutil
import sys
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

import kinds
import story
from scene import Scene

LOGS = kinds.OUT / "logs"
# What each kind goes through before the leader is killed, and after it.
STORIES = dict.fromkeys(kinds.KINDS, (story.before_failover, story.after_failover)) | {
    kinds.LITE_PULL: (story.refuse_lite_pull, story.check_nothing_came),
    kinds.BROADCASTING: (story.refuse_broadcasting, story.check_nothing_came),
}


def side_by_side(title, chosen, step):
    """Returns the kinds that have passed the step."""
    def passes(kind):
        began, failure = time.monotonic(), ""
        try:
            step(kind)
        except Exception as error:
            frames = [f"{f.name}:{f.lineno}" for f in traceback.extract_tb(error.__traceback__) if f.filename == story.__file__]
            failure = f" {type(error).__name__}: {error} (story.py {' '.join(frames)})"
        print(f"{'FAIL' if failure else 'PASS'} {kind.name} {title} ({time.monotonic() - began:.0f} s){failure}\n", end="",
              flush=True)
        return not failure

    with ThreadPoolExecutor(len(STORIES)) as pool:
        return [kind for kind, has_passed in zip(chosen, pool.map(passes, chosen), strict=True) if has_passed]


def run(chosen):
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)
    site, scenes = kinds.Site(LOGS), {}

    def first_half(kind):
        scenes[kind] = Scene(site, kind)
        STORIES[kind][0](scenes[kind])

    going_on = side_by_side("before the failover", chosen, first_half)
    site.fail_over()
    return side_by_side("after the failover", going_on, lambda kind: STORIES[kind][1](scenes[kind]))


def main():
    by_name = {kind.name: kind for kind in STORIES}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kinds", nargs="*", choices=by_name, metavar="KIND", help=f"some of {', '.join(by_name)}; default: all")
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if not args.isolated:
        kinds.build()
        os.execvp("unshare", kinds.drivers.isolated(__file__, "--isolated", *sys.argv[1:]))
    chosen = [by_name[name] for name in dict.fromkeys(args.kinds or by_name)]
    try:
        passed = len(run(chosen))
    finally:
        kinds.clusters.brokers.end_processes()
    print(f"{passed} passed, {len(chosen) - passed} failed; logs in {LOGS}", flush=True)
    os._exit(passed < len(chosen))  # The threads of the consumers never end.


if __name__ == "__main__":
    main()
