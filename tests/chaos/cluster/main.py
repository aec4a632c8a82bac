#!/usr/bin/env python3
"""Draws, runs, replays and shrinks histories of a whole cluster. Each runs in a network namespace of its own."""

import argparse
import itertools
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

sys.path.extend(str(Path(__file__).resolve().parents[2] / folder) for folder in ("system/lib", "chaos"))
import foreign_load
import java_client
import releases
from brokers import TOP, end_processes
from draw import draw
from model import Violation
from report import missing_pairs, summarize
from runner import Ended, Run
from script import History
from servers import BIN, CLOCK_SHIM
from shrink import shrink

ISOLATED = ["unshare", *(["--map-root-user"] if os.getuid() else []), "--net", "sh", "-c",
            'PATH=$PATH:/usr/sbin:/sbin ip link set lo up && exec "$@"', "sh"]


def seed_list(text):
    ranges = (part.split("-") for part in text.split(","))
    return [seed for ends in ranges for seed in range(int(ends[0]), int(ends[-1]) + 1)]


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("scripts", nargs="*", type=Path, help="replay these histories instead of drawing any")
    parser.add_argument("--seeds", type=seed_list, help="such as 7 or 1-4,9 (default: new ones)")
    parser.add_argument("--minutes", type=float, default=2, help="without seeds or scripts, begin histories for so long")
    parser.add_argument("--steer", action="store_true", help="steer given seeds towards missing pairs, as new ones are")
    parser.add_argument("--steps", type=int, default=40, help="the length of a drawn history")
    parser.add_argument("--jobs", type=int, default=4, help="histories that run side by side")
    parser.add_argument("--dir", type=Path, default=Path(TOP, "build/run/chaos-cluster"))
    parser.add_argument("--print", action="store_true", help="print the histories of the seeds, and run nothing")
    parser.add_argument("--shrink", action="store_true", help="shrink each history that fails")
    parser.add_argument("--keep-going", action="store_true", help="let a history go on after a violation")
    parser.add_argument("--worker", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.print and not options.seeds:
        parser.error("--print needs --seeds")
    if not options.print and not CLOCK_SHIM.exists():
        parser.error(f"{CLOCK_SHIM} is missing, so no time could pass: `make chaos-cluster` builds it")
    return options


def work(folder, keeps_going):
    """Runs the folder's history in this process, and writes the result beside it."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    run = Run(History.parse((folder / "history.txt").read_text()), folder, keeps_going)
    try:
        run.play()
    except Ended:
        pass
    except Exception:
        run.violations.append((run.step_number, Violation("harness", traceback.format_exc(limit=-2))))
    finally:
        end_processes()
    result = {"violations": run.violations, "taken": run.taken, "processor_s": sum(os.times()[:4]),
              "acknowledged": sum(message.is_acknowledged for message in run.ledger.messages),
              "owed_to_service": len(run.subscriptions.owed())}
    (folder / "result.json").write_text(json.dumps(result))


def run_isolated(options, name, history):
    folder, env = options.dir.resolve() / name, dict(os.environ)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    (folder / "history.txt").write_text(str(history))
    if "upgrade" in history.shape.features and (history.shape.release or "LAST_BIN" not in env):
        env["LAST_BIN"] = str(releases.programs(history.shape.release or releases.commits()[-1], "mqbroker"))
    if "java" in history.shape.features:
        foreign_load.build(java_client.RELEASE)
    keep_going = ["--keep-going"] if options.keep_going else []
    subprocess.run([*ISOLATED, sys.executable, __file__, "--worker", folder, *keep_going], env=env, check=True)
    result = json.loads((folder / "result.json").read_text())
    for store in folder.iterdir():
        if store.is_dir() and not result["violations"]:
            shutil.rmtree(store)
    return result


def shrink_failure(options, name, history, result):
    def cut_at_failure(slot, candidate):
        tried.add(str(candidate))
        violations = run_isolated(options, f"{name}/attempt{slot}", candidate)["violations"]
        at = next((at for at, (other, _) in violations if other == kind), None)
        return at and replace(candidate, steps=candidate.steps[:at])

    def first_failing(candidates):
        untried = (candidate for candidate in candidates if str(candidate) not in tried)
        while batch := list(itertools.islice(untried, options.jobs)):
            with ThreadPoolExecutor(options.jobs) as pool:
                if failing := next(filter(None, pool.map(cut_at_failure, itertools.count(), batch)), None):
                    return failing
        return None

    tried, (step_number, (kind, _)) = set(), result["violations"][0]
    script = f"# {kind}\n{shrink(replace(history, steps=history.steps[:step_number or 1]), first_failing)}"
    (options.dir / name / "shrunk.txt").write_text(script)
    print(f"{options.dir / name / 'shrunk.txt'}, after {len(tried)} attempts:\n{script}")


def known_commands():
    completion = subprocess.check_output([BIN / "mqadmin", "help", "zsh"], text=True)
    usage = subprocess.check_output([BIN / "mqrecover", "--help"], text=True)
    known = set(re.findall(r"mqrecover [\w-]+", usage))
    for name, text in re.findall(r"^(\w+)\) _arguments(.*?) ;;$", completion, re.M | re.S):
        known |= {f"mqadmin {name}", *(f"mqadmin {name} {option}" for option in re.findall(r"--\w+", text))}
    return known


def histories(options, taken=()):
    """Yields names and histories. The caller adds the steps of finished ones to `taken` meanwhile."""
    if options.scripts:
        yield from [(f"replay-{path.parent.name}-{path.stem}", History.parse(path.read_text())) for path in options.scripts]
        return
    commands, end = known_commands(), time.monotonic() + 60 * options.minutes
    for seed in options.seeds or itertools.takewhile(lambda _: time.monotonic() < end, itertools.count(random.randrange(10**9))):
        if taken and (options.steer or not options.seeds):
            yield f"steered-{seed}", draw(seed, options.steps, commands, missing_pairs(taken))
        else:
            yield f"seed-{seed}", draw(seed, options.steps, commands)


def run_all(options):
    def run_one(name, history):
        try:
            began, result = time.monotonic(), run_isolated(options, name, history)
            taken.extend(result["taken"])
        finally:
            free_jobs.release()
        lines = [f"{'FAIL' if result['violations'] else 'PASS'} {name}: {len(result['taken'])} steps, {result['acknowledged']} "
                 f"messages, {time.monotonic() - began:.0f} s, {result['processor_s']:.1f} processor seconds"]
        lines[0] += f", {result['owed_to_service']} owed to the service" if "deployments" in history.shape.features else ""
        lines += [f"  step {at} ({history.steps[at - 1] if at else 'start'}): {Violation(*what)}"
                  for at, what in result["violations"]]
        print("\n".join(lines), flush=True)
        return name, history, result

    free_jobs, futures, taken = threading.Semaphore(options.jobs - 1), [], []
    with ThreadPoolExecutor(options.jobs) as pool:
        for name, history in histories(options, taken):
            futures.append(pool.submit(run_one, name, history))
            free_jobs.acquire()
    return [future.result() for future in futures]


def main():
    options = parse_options()
    if options.worker:
        return work(options.worker, options.keep_going)
    if options.print:
        return print("\n".join(f"# {name}\n{history}" for name, history in histories(options)), end="")
    if subprocess.run([*ISOLATED, "true"], check=False).returncode:
        return "The histories need network namespaces, which this user cannot make."
    runs = run_all(options)
    headline, table = summarize([step for _, _, result in runs for step in result["taken"]])
    (options.dir / "report.md").write_text(f"{headline}.\n\n{table}")
    failures = [run for run in runs if run[2]["violations"]]
    print(f"{headline}. See {options.dir / 'report.md'}.")
    for name, history, result in failures:
        if options.shrink:
            shrink_failure(options, name, history, result)
        else:
            print(f"To shrink it: {sys.argv[0]} --shrink {options.dir / name / 'history.txt'}")
    print(f"{len(runs) - len(failures)} passed, {len(failures)} failed, 0 skipped")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
