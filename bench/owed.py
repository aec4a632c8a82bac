"""Section "owed" of bench/run.py: what it costs to keep a stopped group's messages while the log turns over."""
import contextlib
import json
import os
import subprocess
import sys
from collections.abc import Iterator

from archiving import PATIENCE_S, ask_leader, leader_client, restart_cold
from measure import MESSAGE_BYTES, RUNS, mqperf, report, usage, wiped
from replicas import TOP, Cluster, programs

sys.path.append(f"{TOP}/tests/system/lib")
from brokers import OFFSET_PUT, RAFT_STATUS, RUNTIME_INFO, until

LOG_BYTES = int(os.environ.get("OWED_LOG_MIB", "256")) << 20
BACKLOG = int(os.environ.get("OWED_BACKLOG", "200000"))
LAPS, TOPICS = 10, 100
STORED_BYTES = MESSAGE_BYTES + 170  # about what the log takes for one message
SETTINGS = "mappedFileSizeCommitLog=32m cleanResourceInterval=1000 deduplicationWindow=10000"
SMALL_CACHES = "logCacheBytes=1m archiveCacheBytes=16m"
UPDATE_CONFIG = 25


@contextlib.contextmanager
def running(settings: str) -> Iterator[Cluster]:
    c = wiped("owed", extra=f"{SETTINGS} {settings}")
    try:
        yield c
    finally:
        c.script("wipe")


def send(c: Cluster, topic: str, count: int, *options: str) -> float:
    """Returns the rate."""
    row = mqperf(c, "produce", "-t", topic, "-s", str(MESSAGE_BYTES), "-c", "8", "-w", "64", "-m", str(count), *options)[0]
    return float(row["messagesPerSecond"])


def stop_group(c: Cluster, topic: str) -> None:
    send(c, topic, 1)
    with contextlib.closing(leader_client(c)) as client:
        client.call(OFFSET_PUT, {"consumerGroup": "stopped", "topic": topic, "queueId": 0, "commitOffset": 0})


def place(c: Cluster) -> tuple[int, int]:
    """Returns the positions at which the leader's files begin and end."""
    status = ask_leader(c, RAFT_STATUS)
    return int(status["beginPosition"]), int(status["endPosition"])


def run_laps(has_stopped_group: bool) -> tuple[float, float]:
    """Returns the rate of sends, and the size of what is carried, relative to the bodies that are owed beyond the log."""
    count = LAPS * LOG_BYTES // STORED_BYTES
    with running(f"logMaxBytes={LOG_BYTES}") as c:
        if has_stopped_group:
            stop_group(c, "bench")
        rate = send(c, "bench", count, "--topics", str(TOPICS))
        end = place(c)[1]
        until(lambda: place(c)[0] > end - 3 * LOG_BYTES // 2, "retention catches up", PATIENCE_S)
        carried = int(ask_leader(c, RUNTIME_INFO)["carriedBytes"])
    return rate, carried / (count / TOPICS * (LAPS - 1) / LAPS * MESSAGE_BYTES)


def laps() -> None:
    runs = [{owes: run_laps(owes) for owes in ((True, False) if i % 2 else (False, True))} for i in range(RUNS)]
    report.figure("sends without a stopped group", [run[False][0] for run in runs], "msg/s")
    report.figure("with 1 % owed, against that", [run[True][0] / run[False][0] for run in runs], "times", least=0.9)
    report.figure("disk beyond the log, against owed bodies", [run[True][1] for run in runs], "times", most=1.5)


def carry_all(c: Cluster) -> None:
    end = place(c)[1]
    with contextlib.closing(leader_client(c)) as client:
        client.call(UPDATE_CONFIG, body=b"logMaxBytes=32m")

    def has_moved_on() -> bool:
        mqperf(c, "produce", "-t", "filler", "-s", "1000000", "-m", "32")
        return place(c)[0] >= end

    until(has_moved_on, "the log moves on", PATIENCE_S)


def cold_rate(c: Cluster, group: str) -> float:
    restart_cold(c)
    command = [os.path.join(programs(), "consume"), c.namesrv, "bench", group, str(BACKLOG), "poll"]
    return float(json.loads(subprocess.check_output(command))["messagesPerSecond"])


def reading() -> None:
    with running("logCacheBytes=1m") as c:
        stop_group(c, "bench")
        send(c, "bench", BACKLOG)
        in_log = [cold_rate(c, f"log-{i}") for i in range(RUNS)]
        carry_all(c)
        carried = [cold_rate(c, f"carried-{i}") for i in range(RUNS)]
    report.figure("reading a backlog in the log, from disk", in_log, "msg/s")
    report.figure("a carried one, against that", [a / b for a, b in zip(carried, in_log, strict=True)], "times", least=0.5)


def resident_mib(count: int) -> float:
    """Returns the leader's memory after it has carried so many messages twice, since a restart."""
    with running(SMALL_CACHES) as c:
        stop_group(c, "bench")
        send(c, "bench", count)
        carry_all(c)
        restart_cold(c)
        carry_all(c)
        return float(usage(c.pid(f"g0-n{c.wait_leader(PATIENCE_S)}"))[0])


def memory() -> None:
    small, large = resident_mib(BACKLOG // 4), resident_mib(BACKLOG // 4 * 10)
    report.figure(f"the leader's memory with {BACKLOG // 4} owed", small, "MiB")
    report.figure("with ten times as many, against that", large / small, "times", most=1.1)


def section() -> None:
    report.section(f"messages owed to a stopped group, with a log of {LOG_BYTES >> 20} MiB")
    laps()
    reading()
    memory()
