"""Section "fairness" of bench/run.py: what a light load gets beside a heavy one, and the leader's longest turn.

A pair is a function in PAIRS. It takes a group from `running`, runs its two loads with `beside`, and reports the result.
With BEFORE, the programs in that folder are measured too. FAIRNESS_PAIRS chooses among the pairs."""

import json
import os
import re
import socket
import statistics
import struct
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

import grpc_sides
from measure import MESSAGE_BYTES, OUT, READY_WITHIN_S, RUN_SECONDS, RUNS, cluster, report
from replicas import Cluster, programs

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests" / "system" / "lib"))
import brokers

BEFORE = os.environ.get("BEFORE")
TURN_MAX_MS = 30
HEAVY_MAX_S = 2 * RUN_SECONDS + 30  # It ends a heavy load whose light one hangs, before the disk is full.
WARM_UP_ENTRIES = 200
BATCH = 32
POP, ACK = 200050, 200051
BACKLOG_PER_SECOND = 30_000  # No light consumer takes more.


@dataclass
class Group:
    """A running group of three, and the ports of its leader."""

    cluster: Cluster
    name: str
    leader: int
    port: int
    grpc_port: int
    turn_file: Path

    def commits(self) -> float:
        return float(self.cluster.metrics(self.leader, READY_WITHIN_S)["ledgermq_log_applied_index"])

    def producer(self, options: str) -> list[str]:
        return [f"{programs()}/mqperf", "produce", "-n", self.cluster.namesrv, "--json", "--quiet", *options.split()]

    def admin(self, *arguments: str) -> None:
        command = [f"{self.cluster.bin}/mqadmin", *arguments, "-n", self.cluster.namesrv, "-b", f"127.0.0.1:{self.port}"]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


@dataclass
class Sample:
    light: float  # This is a rate or a latency, as the pair defines it.
    heavy_per_s: float
    longest_turn_ms: float


@contextmanager
def running(name: str, bin_dir: str | None = None, extra: str = "") -> Iterator[Group]:
    """Starts a new group from the programs in `bin_dir`, with the settings in `extra`."""
    turns = Path(OUT, "turns").resolve()
    turns.mkdir(exist_ok=True)
    c = cluster(f"fairness-{name}", bin_dir=bin_dir, extra=extra)
    c.env |= {"LD_PRELOAD": f"{programs()}/longest_turn.so", "LONGEST_TURN_DIR": str(turns)}
    c.script("wipe")
    try:
        c.script("start")
        number = c.wait_leader(READY_WITHIN_S)
        leader = f"g0-n{number}"
        settings = dict(re.findall(r"(\w+)=(.*)", Path(c.run_dir, f"{leader}.conf").read_text()))
        ports = int(settings["listenPort"]), int(settings["grpcServerPort"])
        yield Group(c, settings["brokerName"], number, *ports, turns / str(c.pid(leader)))
    finally:
        c.script("wipe")


def beside(group: Group, produce: str, light: Callable[[Group], float]) -> Sample:
    """Runs `light` while `mqperf produce` runs with these options. A failed send is an error."""
    before = group.commits()
    with subprocess.Popen(group.producer(f"{produce} -d {HEAVY_MAX_S}"), stdout=subprocess.PIPE, text=True) as heavy:
        assert heavy.stdout
        try:
            brokers.until(lambda: group.commits() > before + WARM_UP_ENTRIES, "the heavy load has begun")
            with group.turn_file.open("r+b") as record:
                record.write(bytes(8))
            figure = light(group)
            if heavy.poll() is not None:
                raise RuntimeError("the heavy load has ended before the light one")
            (turn_ns,) = struct.unpack("Q", group.turn_file.read_bytes())
        finally:
            heavy.terminate()
        sent = json.loads(heavy.stdout.readlines()[-1])
    if sent["failed"]:
        raise RuntimeError(f"{sent['failed']} sends of the heavy load have failed")
    return Sample(figure, sent["messagesPerSecond"], turn_ns / 1e6)


def report_samples(name: str, samples: list[Sample], unit: str, turn_max_ms: float | None = TURN_MAX_MS) -> None:
    heavy_per_s = int(statistics.median(s.heavy_per_s for s in samples))
    report.figure(name, [s.light for s in samples], unit, heavyPerSecond=heavy_per_s)
    report.figure(f"{name}: longest turn", max(s.longest_turn_ms for s in samples), "ms", most=turn_max_ms)


# ---- consumers with leases, beside deep pipelines of sends ----


def pop_rate(group: Group) -> float:
    """Like Java's consumer, it has one pop of 32 open, and sends an ack for each message without waiting."""
    queue = {"consumerGroup": "popped", "topic": "popped", "queueId": 0}
    pop = queue | {"maxMsgNums": BATCH, "invisibleTime": 60000, "pollTime": 1000, "initMode": 0, "order": "false"}
    count, begin = 0, time.monotonic()
    with closing(brokers.Client(group.port)) as client:
        client.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, True)  # Otherwise the pop waits for the acks.
        while time.monotonic() < begin + RUN_SECONDS:
            client.send(POP, pop | {"bornTime": int(time.time() * 1000)})
            while True:
                header, body = client.receive()
                if header["code"] != 0:
                    raise RuntimeError(f"a pop or an ack was refused: {header}")
                if header["opaque"] == client.opaque:
                    break
            for message in brokers.messages(body):
                fields = header["extFields"] | message | {"broker": group.name}
                handle = "{offset} {popTime} {invisibleTime} {reviveQid} 0 {broker} 0 {offset}".format_map(fields)
                client.send(ACK, queue | {"offset": message["offset"], "extraInfo": handle})
                count += 1
    return count / (time.monotonic() - begin)


def receive_rate(group: Group) -> float:
    """One gRPC consumer receives 32 messages, acknowledges each, and then receives again."""
    result = grpc_sides.load("receive", group.grpc_port, "received", 1, 1, RUN_SECONDS, grpc_sides.UNLIMITED)
    return float(result["messagesPerSecond"])


def store_backlog(group: Group, topic: str) -> None:
    group.admin("updateTopic", "-t", topic, "-r", "1", "-w", "1", "-a", "+message.type=NORMAL")
    group.admin("updateSubGroup", "-g", topic)
    grpc_sides.load("receive", group.grpc_port, topic, 1, 1, 1, 1)  # The group begins here.
    count = BACKLOG_PER_SECOND * RUN_SECONDS * RUNS
    subprocess.run(group.producer(f"-t {topic} -s 64 -b 64 -w 8 -m {count}"), check=True, stdout=subprocess.DEVNULL)


def leases_beside_sends() -> None:
    heavy = f"-t heavy -s {MESSAGE_BYTES} -c 8 -w 1024"
    for name, topic, light in ("POP", "popped", pop_rate), ("gRPC", "received", receive_rate):
        runs: list[list[Sample]] = []
        for version in [None, BEFORE] if BEFORE else [None]:
            with running(topic, version) as group:
                store_backlog(group, topic)
                runs.append([beside(group, heavy, light) for _ in range(RUNS)])
        report_samples(f"{name} beside 8,192 sends", runs[0], "msg/s")
        if BEFORE:
            report_samples(f"{name}, BEFORE", runs[1], "msg/s", None)
            # A consumer that has finished no batch counts as if it had finished one.
            ratios = [now.light / max(before.light, BATCH / RUN_SECONDS) for now, before in zip(*runs, strict=True)]
            report.figure(f"{name} against BEFORE", ratios, "times", least=10)


PAIRS: dict[str, Callable[[], None]] = {"leases": leases_beside_sends}


def section(pairs: dict[str, Callable[[], None]]) -> None:
    report.section("a light load beside a heavy one")
    for name in os.environ.get("FAIRNESS_PAIRS", " ".join(pairs)).split():
        pairs[name]()
