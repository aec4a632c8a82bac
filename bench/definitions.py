"""Section "definitions" of bench/run.py: the processor time of mqadmin and the brokers for changes of many topics.

BEFORE is the directory of another release's programs. Its updateTopicList is the measure for all commands.
"""
import json
import os
import resource
import subprocess
from pathlib import Path
from statistics import median

from measure import NODES, OUT, RUNS, report, usage, wiped
from replicas import programs

BEFORE = os.environ.get("BEFORE")
FEW, MANY = 2000, 20000
GROWTH_MAX = 12  # for ten times the topics
LIST = ("updateTopicList", "-c", "RaftCluster", "-f", f"{OUT}/topics.json")
DIFF, APPLY = ((verb, "-f", f"{OUT}/topics.yaml") for verb in ("diff", "apply"))
# The commands of one run share a cluster, which is empty at first.
RUNS_OF_TODAY: tuple[dict[str, tuple[str, ...]], ...] = (
    {"updateTopicList": LIST}, {"diff, all new": DIFF, "apply": APPLY, "diff, all equal": DIFF})

Times = dict[str, list[tuple[float, float]]]


def write_files(count: int) -> None:
    topics = [{"topicName": f"T{i}", "readQueueNums": 8, "writeQueueNums": 8, "perm": 6} for i in range(count)]
    Path(LIST[-1]).write_text(json.dumps(topics))
    Path(APPLY[-1]).write_text("topics:\n" + "".join(f"  - {{name: T{i}, queues: 8}}\n" for i in range(count)))


def measure(bin_dir: str, commands: dict[str, tuple[str, ...]], times: Times) -> None:
    """Adds the seconds of mqadmin, and those of mqadmin and the brokers together, to each command's list."""
    cluster = wiped("definitions", bin_dir=bin_dir)

    def seconds() -> tuple[float, float]:
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        return children.ru_utime + children.ru_stime, sum(usage(pid)[1] for pid in brokers)

    try:
        brokers = [cluster.pid(f"g0-n{n}") for n in range(NODES)]
        for name, words in commands.items():
            began = seconds()
            done = subprocess.run([f"{bin_dir}/mqadmin", *words, "-n", cluster.namesrv], stdout=subprocess.DEVNULL, check=False)
            if done.returncode not in {0, 3}:
                raise RuntimeError(f"{name} has ended with {done.returncode}")
            tool, servers = (now - then for now, then in zip(seconds(), began, strict=True))
            times.setdefault(name, []).append((tool, tool + servers))
    finally:
        cluster.script("wipe")


def section() -> None:
    report.section(f"processor time for {MANY} topics")
    times: dict[int, Times] = {FEW: {}, MANY: {}}
    old: Times = {}
    for _ in range(RUNS):
        for count in FEW, MANY:
            write_files(count)
            for commands in RUNS_OF_TODAY:
                measure(programs(), commands, times[count])
        if BEFORE:
            measure(os.path.abspath(BEFORE), {"list": LIST}, old)
    for column, who in enumerate(("mqadmin", "with the brokers")):
        base = [run[column] for run in old.get("list", [])]
        if base:
            report.figure(f"{who}: updateTopicList of BEFORE", base, "s")
        for name, runs in times[MANY].items():
            many = [run[column] for run in runs]
            few = median(run[column] for run in times[FEW][name])
            report.figure(f"{who}: {name}", many, "s", most=median(base) if base else None)
            report.figure(f"  against {FEW} topics", median(many) / few, "times", most=GROWTH_MAX)
