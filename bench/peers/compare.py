#!/usr/bin/env python3
"""Compares LedgerMQ with RocketMQ, Kafka and NATS. bench/peers/README.md lists the variables.

    compare.py                    fetch, measure and report
    compare.py fetch              only fill the cache
    compare.py report [FILE...]   only report, from OUT/results.jsonl or from these files together

The status is 1 if a run failed or is missing, and 2 for wrong input."""

import contextlib
import fcntl
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from dataclasses import asdict, replace
from pathlib import Path

import fetch
from deployments import children_of
from meter import read_sizes
from plan import BIN, DATA, GIB, HERE, LOGS, OUT, RESULTS, Plan, read_plan
from report import write_report
from turns import record

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def isolation() -> list[str]:
    """Returns a command prefix for new network and PID namespaces, in which the kernel kills everything when we end."""
    os.environ["PATH"] += ":/usr/local/sbin:/usr/sbin:/sbin"
    for as_root in ([], ["--map-root-user"]):
        # The shell stays as process 1 and reaps orphans. SIGTERM ends it, and with it the namespace.
        prefix = ["setpriv", "--pdeathsig", "KILL", "unshare", *as_root, "--net", "--pid", "--kill-child", "--mount-proc",
                  "sh", "-c", 'trap exit TERM; ip link set lo up && "$@" & wait $!', "sh"]
        trial = subprocess.run([*prefix, "true"], capture_output=True, text=True)
        if trial.returncode == 0:
            return prefix
    raise ValueError(f"this user cannot create network and PID namespaces: {trial.stderr.strip()}")


def begin_results(plan: Plan) -> None:
    if RESULTS.exists():
        kept = RESULTS.rename(OUT / f"results-{RESULTS.stat().st_mtime_ns}.jsonl")
        print(f"the previous results are now in {kept}")
    memory_gib = read_sizes("/proc/meminfo")["MemTotal"] / GIB
    header = {"plan": asdict(plan), "versions": fetch.versions(plan), "date": time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime()),
              "machine": f"{len(os.sched_getaffinity(0))} cores, {memory_gib:.0f} GiB", "load_average": os.getloadavg()[0]}
    RESULTS.write_text(json.dumps(header) + "\n")


def drop_unfetched(plan: Plan, errors: dict[str, str]) -> Plan:
    """Records the runs that lack a download as failed, and returns the plan of the others."""
    possible: dict[str, list[str]] = {}
    for system, loads in plan.loads.items():
        for load in loads:
            if reasons := [errors[step] for step in fetch.needs(system, load) if step in errors]:
                record(system, load, error=reasons[0])
            else:
                possible.setdefault(system, []).append(load)
    return replace(plan, loads=possible)


def run_turns(prefix: list[str], plan: Plan) -> None:
    """Returns when all servers have ended, also after a signal."""
    env = {key: value for key, value in os.environ.items() if key not in ("NAMESRV_ADDR", "PORT_BASE")} | {"BIN": str(BIN)}
    process = subprocess.Popen([*prefix, sys.executable, "-B", HERE / "turns.py", json.dumps(asdict(plan))],
                               env=env, stdin=subprocess.DEVNULL, start_new_session=True)

    def stop(*_: object) -> None:
        if process.returncode is None:
            with contextlib.suppress(OSError):  # It may just have ended.
                os.kill((children_of(process.pid) or [process.pid])[0], signal.SIGTERM)

    for number in STOP_SIGNALS:
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, stop)
    process.wait()


def measure(plan: Plan) -> None:
    if not (BIN / "mqperf").exists():
        raise ValueError(f"there is no mqperf in {BIN}: run make bench-peers, or set BIN")
    prefix = isolation()
    OUT.mkdir(parents=True, exist_ok=True)
    with (OUT / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise ValueError(f"another comparison is running in {OUT}") from None
        errors = fetch.fetch(plan)
        for directory in (DATA, LOGS):
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir()
        begin_results(plan)
        run_turns(prefix, drop_unfetched(plan, errors))
        shutil.rmtree(DATA)


def main(arguments: list[str]) -> int:
    if arguments == ["fetch"]:
        problems = list(fetch.fetch(read_plan(os.environ)).values())
    elif not arguments or arguments[0] == "report":
        if not arguments:
            measure(read_plan(os.environ))
        problems = write_report([Path(name) for name in arguments[1:]] or [RESULTS], OUT)
        print(f"the report is {OUT / 'report.md'}", flush=True)
    else:
        print(__doc__)
        return 0 if arguments[0] in ("-h", "--help") else 2
    for problem in problems:
        print(f"bench-peers: {problem}", file=sys.stderr)
    return int(bool(problems))


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except (ValueError, OSError) as failure:
        print(f"bench-peers: {failure}", file=sys.stderr)
        sys.exit(2)
    except KeyboardInterrupt:
        sys.exit(130)
