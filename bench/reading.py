"""Sections "fanout" and "cold" of bench/run.py: the brokers' processor time for a message that they deliver.

With BEFORE, the programs in that folder are measured too, under the same load generators. What a ratio compares runs in
turns: the two versions in `fanout`, and the layouts in `cold`.
"""
import contextlib
import json
import os
import resource
import statistics
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace

from measure import MESSAGE_BYTES, RUNS, mqperf, report, wiped
from prices import make_cold
from replicas import Cluster, programs

BEFORE = os.environ.get("BEFORE")
GROUPS, QUEUES = 1000, 4
FANOUT_MESSAGES = 40  # in each run, ten a second
CONNECTIONS = [int(n) for n in os.environ.get("FANOUT_CONNECTIONS", "10 1000").split()]
BACKLOG = int(os.environ.get("COLD_BACKLOG", "50000"))
LAYOUTS = {"written in batches": ("batches", 1, ("-b", "32")),
           "written singly to 64 queues": ("singles", 1, ("-q", "64")),
           "one topic of ten": ("mixed", 10, ("--topics", "10"))}
BROKER_PORT = 30911


@contextlib.contextmanager
def running(version: str | None, nodes: int, extra: str = "") -> Iterator[Cluster]:
    c = wiped("reading", nodes=nodes, extra=f"{extra} {os.environ.get('EXTRA', '')}",
              bin_dir=version and os.path.abspath(version))
    try:
        yield c
    finally:
        c.script("wipe")


def produce(c: Cluster, topic: str, *options: str) -> None:
    mqperf(SimpleNamespace(bin=programs(), namesrv=c.namesrv), "produce", "-t", topic, "-s", str(MESSAGE_BYTES), *options)


def processor_us(c: Cluster) -> float:
    """Returns the time of all brokers' threads, in the kernel too."""
    return sum(int(path.read_text().split()[0]) for n in c.members
               for path in Path(f"/proc/{c.pid(f'g0-n{n}')}/task").glob("*/schedstat")) / 1000


def cost_us(c: Cluster, deliver: Callable[[], int]) -> float:
    """Returns the brokers' time for one message. `deliver` returns how many it has had delivered."""
    begin_us = processor_us(c)
    count = deliver()
    return (processor_us(c) - begin_us) / count


def fanout_us(version: str | None, connections: int) -> float:
    with running(version, 3) as c:
        produce(c, "tail", "-q", str(QUEUES), "-m", "1")
        port = BROKER_PORT + c.base + 10 * c.wait_leader(10)
        command = [os.path.join(programs(), "fanout"), *map(str, (port, "tail", QUEUES, GROUPS, connections))]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as groups:
            def await_messages(count: int) -> int:
                if not all(groups.stdout and groups.stdout.readline() for _ in range(count)):
                    raise RuntimeError("the groups have failed")
                return count * GROUPS

            try:
                await_messages(1)
                return cost_us(c, lambda: await_messages(FANOUT_MESSAGES))
            finally:
                groups.kill()


def fanout() -> None:
    report.section(f"{GROUPS} groups at the tail of one topic")
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    versions = [None, BEFORE] if BEFORE else [None]
    for connections in CONNECTIONS:
        runs = [{v: fanout_us(v, connections) for v in (versions[::-1] if i % 2 else versions)} for i in range(RUNS)]
        name = f"{connections} connections"
        report.figure(f"{name}: a delivery", [run[None] for run in runs], "us")
        if BEFORE:
            report.figure(f"{name}: a delivery, BEFORE", [run[BEFORE] for run in runs], "us")
            report.figure(f"{name}: against BEFORE", [run[None] / run[BEFORE] for run in runs], "times", most=0.5)


def touch_memory(c: Cluster) -> None:
    """Reads the log once. A young virtual machine pays its host some 6 us for the first use of each page of memory,
    which a server pays once in its life. The page cache gets the same pages again after make_cold."""
    for path in Path(c.run_dir).glob("*/log/*.seg"):
        with path.open("rb", buffering=0) as segment:
            while segment.read(1 << 20):
                pass


def cold_us(c: Cluster, topic: str, group: str) -> tuple[float, float]:
    """Returns the broker's time for a message, and the messages per second."""
    command = [os.path.join(programs(), "consume"), c.namesrv, topic, group, str(BACKLOG * 9 // 10), "poll"]
    output: list[bytes] = []

    def consume() -> int:
        first = c.metrics(0, 10)["ledgermq_messages_out_total"]
        output.append(subprocess.check_output(command))
        return int(c.metrics(0, 10)["ledgermq_messages_out_total"] - first)

    touch_memory(c)
    make_cold(c)
    return cost_us(c, consume), json.loads(output[0])["messagesPerSecond"]


def cold_layouts(version: str | None) -> None:
    with running(version, 1, "logCacheBytes=1m") as c:
        for topic, share, options in LAYOUTS.values():
            produce(c, topic, "-c", "8", "-w", "64", "-m", str(BACKLOG * share), "--timeout", "60000", *options)
        runs = [[cold_us(c, topic, f"{topic}-{i}") for topic, _, _ in LAYOUTS.values()] for i in range(RUNS)]
    label = ", BEFORE" if version else ""
    for i, name in enumerate(LAYOUTS):
        report.figure(name + label, [run[i][0] for run in runs], "us",
                      perSecond=int(statistics.median(run[i][1] for run in runs)))
    report.figure("one of ten against batches" + label, [run[-1][0] / run[0][0] for run in runs], "times",
                  most=None if version else 2)


def cold() -> None:
    report.section(f"a cold backlog of {BACKLOG} messages, on one broker")
    for version in [None, BEFORE] if BEFORE else [None]:
        cold_layouts(version)
