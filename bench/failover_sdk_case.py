"""One case of the section "sdk-failover": a machine vanishes under gRPC consumers with default settings.

    failover_sdk_case.py CASE RUN_DIR SDK...     alone in a network namespace; writes RUN_DIR/result.json

An SDK chooses its replica itself, so several consumers run, each in a consumer group of its own. The producer is a
remoting client of a surviving replica, so that the pauses are the consumers' own."""

import contextlib
import itertools
import json
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

from failover_groups import LedgerMQ, require

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/clients/sdks"))
import drivers
from chaos_machines import FLOATING_HOST, HOSTS, NODES
from clusters import PUT_GROUP, brokers

# The group address, and whether it is the leader's machine that vanishes.
CASES = {"none-leader": ("none", True), "none-follower": ("none", False), "floating-leader": ("floating", True)}
CONSUMERS = 6  # Of each SDK and kind.
TOPIC, GRPC_PORT = "failover", 8081
PAUSE_S = 0.25  # Between the sends.
POLL_S = 5  # Of a simple consumer.
SETTLE_S = 6  # Push consumers ask for their assignments every 5 s.
WATCH_S = 55  # Java's SDK has left a dead connection by then. This is also the longest pause that can be seen.


class Consumer:
    """Notes when each message first arrives."""

    def __init__(self, driver: drivers.Driver, kind: str, group: str, endpoints: str) -> None:
        self.arrivals: dict[str, float] = {}
        if kind == "push":
            drivers.Client(driver, kind, TOPIC, self.take, group=group, endpoints=endpoints)
        else:
            client = drivers.Client(driver, kind, TOPIC, group=group, endpoints=endpoints, seconds=POLL_S)
            threading.Thread(target=self.poll, args=(client,), daemon=True).start()

    def take(self, message: dict[str, str]) -> str:
        self.arrivals.setdefault(message["body"], time.monotonic())
        return "SUCCESS"

    def poll(self, client: drivers.Client) -> None:
        while client.driver.process.poll() is None:
            try:
                for message in client.receive():
                    self.take(message)
                    client.ack(message)
            except (drivers.SdkError, TimeoutError, RuntimeError):
                time.sleep(PAUSE_S)

    def longest_pause_s(self, begin: float, end: float) -> float:
        times = [begin, *(at for at in list(self.arrivals.values()) if begin < at < end), end]
        return max(after - before for before, after in itertools.pairwise(times))


def produce(host: str, port: int) -> None:
    """It gives up on a slow send, because one that was forwarded to the lost leader is answered only after seconds."""
    for number in itertools.count():
        with contextlib.suppress(OSError, brokers.Refused), contextlib.closing(brokers.Client(port, PAUSE_S, host)) as client:
            client.put(TOPIC, b"%d" % number)
        time.sleep(PAUSE_S)


def count_connections(host: str) -> int:
    return len(subprocess.check_output(["ss", "-Htn", "state", "established", "dst", f"{host}:{GRPC_PORT}"]).splitlines())


def measure(group: LedgerMQ, case: str, running: list[drivers.Driver]) -> dict[str, object]:
    """Returns the longest pause of each consumer, by SDK and kind, and how many connections the loss has hit."""
    address, hits_leader = CASES[case]
    victim = (group.leader() + (not hits_leader)) % NODES
    survivor = (victim + 1) % NODES
    client = brokers.Client(group.port(survivor), host=HOSTS[survivor])
    group.create_topic(TOPIC)
    consumers: dict[str, list[Consumer]] = {}
    for driver in running:
        hosts = [FLOATING_HOST] if address == "floating" else HOSTS[: NODES if driver.sdk in ("java", "go", "python") else 1]
        endpoints = ";".join(f"{host}:{GRPC_PORT}" for host in hosts)
        for kind, number in itertools.product(("push", "simple"), range(CONSUMERS)):
            if kind == "simple" or "push" in drivers.FEATURES[driver.sdk]:
                name = f"{driver.sdk}-{kind}-{number}"
                client.call(PUT_GROUP, {}, json.dumps({"groupName": name}).encode())
                consumers.setdefault(f"{driver.sdk} {kind}", []).append(Consumer(driver, kind, name, endpoints))
    threading.Thread(target=produce, args=(HOSTS[survivor], group.port(survivor)), daemon=True).start()
    require("messages flow", lambda: all(each.arrivals for some in consumers.values() for each in some))
    time.sleep(SETTLE_S)
    if (group.leader() == victim) != hits_leader:
        raise RuntimeError("the leader has changed before the loss")
    connections = count_connections(FLOATING_HOST if address == "floating" else HOSTS[victim])
    begin = time.monotonic()
    group.net.unplug(victim)
    group.end(victim, signal.SIGKILL)
    time.sleep(WATCH_S)
    pauses = {name: [each.longest_pause_s(begin, begin + WATCH_S) for each in some] for name, some in consumers.items()}
    return {"pauses": pauses, "connections": connections}


def main(case: str, run_dir: str, *sdks: str) -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    shutil.rmtree(run_dir, ignore_errors=True)
    Path(run_dir).mkdir(parents=True)
    group = LedgerMQ(run_dir, CASES[case][0])
    group.cluster.env["EXTRA"] = f"listenHost=0.0.0.0 grpcServerPort={GRPC_PORT}"
    running = [drivers.Driver(sdk, Path(run_dir, sdk)) for sdk in sdks]
    try:
        group.start()
        Path(run_dir, "result.json").write_text(json.dumps(measure(group, case, running)))
    finally:
        for driver in running:
            driver.close()
        group.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
