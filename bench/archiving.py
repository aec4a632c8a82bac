"""Section "archive" of bench/run.py: what the archive costs, how fast it is read, and how it scales.

The store is a directory in memory, so that its disk does not count. For cold reads it is the tests' mock of S3."""
import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from measure import NODES, OUT, RUNS, mqperf, produce, report, usage, wait_ready, wiped
from replicas import TOP, Cluster

sys.path.append(f"{TOP}/tests/system/lib")
from brokers import RAFT_STATUS, RUNTIME_INFO, Client, until
from cold_readers import read_in_turn
from s3_mock import S3Mock

SHORT_LOG = "logMaxBytes=32m mappedFileSizeCommitLog=16m cleanResourceInterval=500 deduplicationWindow=10000"
MESSAGES = 200000  # of 1 KiB
LATENCY_S = 0.05
PATIENCE_S = 300


@contextlib.contextmanager
def running(settings: str = "", url: str | None = None, **options: str) -> Iterator[Cluster]:
    """An empty `url` leaves the archive off."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        url = f"file://{folder}" if url is None else url
        c = wiped("archive", extra=f"{settings} archiveUrl={url}", **options)
        try:
            yield c
        finally:
            c.script("wipe")


def leader_client(c: Cluster) -> Client:
    return Client(30911 + c.base + 10 * c.wait_leader(PATIENCE_S))


def ask_leader(c: Cluster, code: int) -> dict[str, str]:
    with contextlib.closing(leader_client(c)) as client:
        answer = json.loads(client.call(code)[1])
    return dict(answer.get("table", answer))


def total(c: Cluster, metric: str, label: str = "") -> float:
    lines = c.http(c.wait_leader(PATIENCE_S), "/metrics", PATIENCE_S).splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith(f"ledgermq_archive_{metric}{{") and label in line)


def fill(c: Cluster, count: int, *options: str) -> None:
    mqperf(c, "produce", "-t", "bench", "-c", "8", "-w", "64", "-m", str(count), *options)


def push_out(c: Cluster) -> None:
    """Returns when the log has nothing of what was sent, and the archive has all."""
    end = int(ask_leader(c, RAFT_STATUS)["endPosition"])
    mqperf(c, "produce", "-t", "filler", "-s", "1000000", "-m", "64")
    until(lambda: int(ask_leader(c, RAFT_STATUS)["beginPosition"]) >= end, "the log moves on", PATIENCE_S)
    await_backup(c)


def await_backup(c: Cluster) -> None:
    until(lambda: ask_leader(c, RUNTIME_INFO)["archiveBackupAgeMs"] == "0", "the archive has all", PATIENCE_S)


def restart_cold(c: Cluster) -> None:
    c.script("kill-brokers")
    for path in Path(c.run_dir).glob("g0-n?/log/*"):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    c.script("start")


def seconds(action: Callable[[], object]) -> float:
    begun = time.monotonic()
    action()
    return time.monotonic() - begun


# ---- sending ----


def sends_with(url: str | None, rate: float) -> dict[str, float]:
    """`rate` is 0 for a run that finds the full rate."""
    with running("logMaxBytes=1g", url) as c:
        ages, done = [0], threading.Event()

        def watch() -> None:
            while not done.wait(0.25):
                ages.append(int(ask_leader(c, RUNTIME_INFO).get("archiveBackupAgeMs", 0)))

        watcher = threading.Thread(target=watch)
        watcher.start()
        try:
            result = produce(c, 8, 64, "-r", str(int(rate)), "--warm-up", "1000")
        finally:
            done.set()
            watcher.join()
        return {"rate": result["messagesPerSecond"], "p99": result["latencyMs"]["p99"], "risk": max(ages) / 1000}


def sends() -> None:
    full = [(sends_with("", 0), sends_with(None, 0)) for _ in range(RUNS)]
    half = [(sends_with("", off["rate"] / 2), sends_with(None, off["rate"] / 2)) for off, _ in full]
    report.figure("full rate, against no archive", [on["rate"] / off["rate"] for off, on in full], "", least=0.85)
    report.figure("p99 at half of it, against no archive", [on["p99"] / off["p99"] for off, on in half], "", most=1.2)
    risks = [on["risk"] for _, on in (*full, *half)] + [sends_with(None, 100)["risk"]]
    report.figure("most data at risk", max(risks), "s", most=10)


def requests() -> None:
    counts = {}
    for topics in 1, 10000:
        with running(SHORT_LOG) as c:
            fill(c, 5 * MESSAGES, "--topics", str(topics))
            push_out(c)
            counts[topics] = total(c, "requests_total")
    report.figure("requests for 10,000 topics, against one", counts[10000] / counts[1], "", most=2, forOne=int(counts[1]))


# ---- reading ----


def read_rates(c: Cluster) -> list[float]:
    rates = []
    for _ in range(RUNS):
        restart_cold(c)
        rates.append(mqperf(c, "consume", "-t", "bench", "-m", str(MESSAGES))[0]["messagesPerSecond"])
    return rates


def cold_queue() -> None:
    with running(url="") as c:
        fill(c, MESSAGES, "-q", "1")
        local = read_rates(c)
    with tempfile.TemporaryDirectory(dir=OUT) as folder, S3Mock(folder) as mock:
        os.environ.update(mock.env())
        with running(SHORT_LOG, f"s3://{mock.bucket}") as c:
            fill(c, MESSAGES, "-q", "1")
            push_out(c)
            mock.latency_s = LATENCY_S
            archived = read_rates(c)
    report.figure("a cold queue from the local disk", local, "msg/s")
    ratios = [a / b for a, b in zip(archived, local, strict=True)]
    report.figure("the same from a bucket 50 ms away", ratios, "", least=0.5)


def one_of_many() -> None:
    with running(SHORT_LOG) as c:
        fill(c, 2 * MESSAGES, "--topics", "1000")
        push_out(c)
        restart_cold(c)
        before = total(c, "downloaded_bytes_total")
        read = mqperf(c, "consume", "-t", "bench-500", "-d", "3")[0]
        fetched = total(c, "downloaded_bytes_total") - before
        delivered = c.metrics(c.wait_leader(PATIENCE_S))["ledgermq_bytes_out_total"]
    report.figure("one topic of 1,000: bytes fetched per byte", fetched / delivered, "", most=2, messages=int(read["messages"]))


def cold_groups() -> None:
    """The groups begin at different places of a backlog of four times the cache, and pull in turn."""
    queues, count = 8, 8000
    with running(SHORT_LOG) as c:
        fill(c, queues * (count + 100), "-q", str(queues), "-s", "4000")  # The queues do not get exactly the same.
        push_out(c)
        for groups, name in (1, "one cold group"), (8, "eight cold groups"):
            restart_cold(c)
            before = total(c, "downloaded_bytes_total")
            with contextlib.closing(leader_client(c)) as client:
                delivered = read_in_turn(client, "bench", queues, count, groups)
            fetched = total(c, "downloaded_bytes_total") - before
            report.figure(f"{name}: bytes fetched per byte", fetched / delivered, "", most=2)


# ---- size ----


def restore(c: Cluster) -> None:
    for n in range(NODES):
        conf = Path(c.run_dir, f"g0-n{n}.conf")
        url = conf.read_text().rpartition("archiveUrl=")[2].split()[0]
        subprocess.run([f"{c.bin}/mqrecover", "restore", "-c", conf, "--from", url, "--yes"], check=True, capture_output=True)
    c.script("start")
    wait_ready(c)


def costs_at(count: int) -> dict[str, float]:
    with running(SHORT_LOG) as c:
        fill(c, count)
        push_out(c)
        c.script("kill-brokers")
        costs = {"restart": seconds(lambda: c.script("start"))}
        costs["memory"] = max(usage(c.pid(f"g0-n{n}"))[0] for n in range(NODES))
        c.script("kill-brokers")
        for n in range(NODES):
            shutil.rmtree(Path(c.run_dir, f"g0-n{n}"))
        return costs | {"restore": seconds(lambda: restore(c))}


def size() -> None:
    pairs = [(costs_at(MESSAGES), costs_at(10 * MESSAGES)) for _ in range(RUNS)]
    for name, unit in ("memory", "MiB"), ("restart", "s"), ("restore", "s"):
        report.figure(f"{name} with 200 MiB archived", [small[name] for small, _ in pairs], unit)
        report.figure(f"{name} with ten times as much", [large[name] / small[name] for small, large in pairs], "", most=1.2)


def archive() -> None:
    report.section("the archive")
    for part in sends, requests, cold_queue, one_of_many, cold_groups, size:
        part()
