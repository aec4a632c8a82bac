"""Section "quotas" of bench/run.py: what a tenant gets that offers ten times its quota, and what that costs another.

mqperf backs off when it is refused, so the noisy tenant is a plain socket that keeps its pace.
"""
import contextlib
import os
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from measure import MESSAGE_BYTES, RUN_SECONDS, RUNS, Cluster, produce, report, wiped
from signatures import add_sender, key_file

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests/system/lib"))
from brokers import SEND, frame, signed

QUOTA = int(os.environ.get("QUOTA", "2000"))  # Messages a second. The quiet tenant sends as many.
OVERLOAD = 10
WARM_UP_S = 1  # The burst that a full bucket allows is not counted.
TICK_S = 0.001
BURST_MAX = 500  # Limits the sends between two reads, so that a run that falls behind still ends in time.
UNREACHED = str(10**12)


class Tenants:
    """A cluster with access control, and the users "sender" and "noisy"."""

    def __init__(self, cluster: Cluster, keys: dict[str, str]) -> None:
        self.cluster, self.keys = cluster, keys
        add_sender(cluster, keys["admin"], keys["sender"])
        self.mqadmin("createUser", "-u", "noisy", "--passwordFile", keys["noisy"])
        self.mqadmin("createAcl", "-s", "User:noisy", "-r", "Topic:noisy", "-a", "Pub", "-d", "Allow")
        self.mqadmin("updateTopic", "-t", "noisy")

    def mqadmin(self, verb: str, *options: str) -> str:
        command = [os.path.join(self.cluster.bin, "mqadmin"), verb, "-n", self.cluster.namesrv, "-c", "RaftCluster", *options]
        return subprocess.check_output(command, text=True, env=os.environ | {"LEDGERMQ_ACCESS_KEY_FILE": self.keys["admin"]})

    def produce(self, window: int, *options: str) -> dict[str, Any]:
        """Sends as the quiet tenant, and returns mqperf's figures."""
        return dict(produce(self.cluster, 8, window, "--warm-up", str(WARM_UP_S * 1000), "--accessKeyFile", self.keys["sender"],
                            *options))

    def quiet_p99_ms(self) -> float:
        return float(self.produce(8, "-r", str(QUOTA))["latencyMs"]["p99"])

    def flood(self) -> tuple[float, float]:
        """Returns how many sends a second the noisy tenant had answered, and how many of those succeeded."""
        body, key = b"n" * MESSAGE_BYTES, ("noisy", Path(self.keys["noisy"]).read_text().split("secretKey=")[1].strip())
        fields = signed({"a": "noisy", "b": "noisy", "e": "0"}, body, key)
        request = frame({"code": SEND, "language": "JAVA", "version": 399, "opaque": 1, "flag": 0, "extFields": fields}, body)
        port = 30911 + 10 * self.cluster.wait_leader(10) + self.cluster.base
        with socket.create_connection(("127.0.0.1", port)) as link:
            link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            offer(link, request, WARM_UP_S)
            responses = offer(link, request, RUN_SECONDS)
        return responses.count(b'"code":') / RUN_SECONDS, responses.count(b'"code":0') / RUN_SECONDS


def offer(link: socket.socket, request: bytes, seconds: float) -> bytes:
    """Sends at OVERLOAD times the quota, and returns the responses that have come meanwhile."""
    began, sent, responses = time.monotonic(), 0, []
    while (elapsed := time.monotonic() - began) < seconds:
        due = min(int(elapsed * OVERLOAD * QUOTA), sent + BURST_MAX)
        link.sendall(request * (due - sent))
        sent = due
        time.sleep(TICK_S)
        with contextlib.suppress(BlockingIOError):
            while data := link.recv(1 << 16, socket.MSG_DONTWAIT):
                responses.append(data)
    return b"".join(responses)


def isolation(tenants: Tenants, limit: str, value: int) -> None:
    tenants.mqadmin("updateQuota", "-s", "User:noisy", f"--{limit}", str(value))
    alone, beside, rates = [], [], []
    for _ in range(RUNS):
        alone.append(tenants.quiet_p99_ms())
        with ThreadPoolExecutor() as pool:
            flood = pool.submit(tenants.flood)
            beside.append(tenants.quiet_p99_ms())
            rates.append(flood.result())
    tenants.mqadmin("deleteQuota", "-s", "User:noisy")
    report.figure(f"{limit}: offered", [offered / QUOTA for offered, _ in rates], "quotas", least=0.95 * OVERLOAD)
    report.figure(f"{limit}: stored", [stored / QUOTA for _, stored in rates], "quotas", least=0.9, most=1.1)
    report.figure(f"{limit}: the other tenant's p99", [b / a for a, b in zip(alone, beside, strict=True)], "times", most=2,
                  alone_ms=statistics.median(alone), beside_ms=statistics.median(beside))


@contextlib.contextmanager
def new_tenants() -> Iterator[Tenants]:
    keys = {user: key_file(user) for user in ("admin", "sender", "noisy")}
    cluster = wiped("quotas", extra=f"authorizationEnabled=true initAuthenticationUserFile={keys['admin']}")
    try:
        yield Tenants(cluster, keys)
    finally:
        cluster.script("wipe")
        for path in keys.values():
            os.remove(path)


def full_rate(limited: bool) -> float:
    with new_tenants() as tenants:
        tenants.mqadmin("updateTopic", "-t", "bench")
        for subject in ("User:sender", "Topic:bench") if limited else ():
            tenants.mqadmin("updateQuota", "-s", subject, "--messagesPerSecond", UNREACHED, "--bytesPerSecond", UNREACHED)
        return float(tenants.produce(64)["messagesPerSecond"])


def section() -> None:
    report.section(f"quotas: a tenant offers {OVERLOAD} times its {QUOTA} messages a second")
    with new_tenants() as tenants:
        isolation(tenants, "messagesPerSecond", QUOTA)
        isolation(tenants, "bytesPerSecond", QUOTA * MESSAGE_BYTES)
    pairs = [{limited: full_rate(limited) for limited in (run % 2 == 0, run % 2 == 1)} for run in range(RUNS)]
    report.figure("pipelined: unreached quotas against none", [pair[True] / pair[False] for pair in pairs], "times", least=0.95)
