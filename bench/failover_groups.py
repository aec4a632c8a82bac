"""The groups whose leaders failover.py ends: three replicas of LedgerMQ, or of RocketMQ in its DLedger mode.

The calling process is alone in a network namespace."""

import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests/chaos"))
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests/rocketmq"))
import launcher
from chaos_machines import BRIDGE_HOST, FLOATING_HOST, HOSTS, NODES, Net
from foreign_load import BUILT, QUEUES, SMALL_JVM
from replicas import Cluster, programs

PATIENCE_S = 300  # a dozen JVMs start at once


def wait_for(condition: Callable[[], object]) -> bool:
    until = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > until:
            return False
        time.sleep(0.25)
    return True


def require(what: str, condition: Callable[[], object]) -> None:
    if not wait_for(condition):
        raise RuntimeError(f"not within {PATIENCE_S} s: {what}")


def admin(*args: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([f"{programs()}/mqadmin", *args], capture_output=True, text=True)


class LedgerMQ:
    """`address` is "none", "shared" or "floating"."""

    def __init__(self, run_dir: str, address: str) -> None:
        self.net = Net()
        if address == "shared":
            self.cluster = Cluster(run_dir)
        else:
            self.cluster = Cluster(run_dir, HOSTS[:NODES], BRIDGE_HOST, self.net.files)
        self.cluster.env["GROUP_ADDRESS"] = FLOATING_HOST if address == "floating" else address
        self.namesrv: str = self.cluster.namesrv

    def start(self) -> None:
        """Whatever does not run."""
        self.cluster.script("start")

    def create_topic(self, topic: str) -> None:
        queues = str(QUEUES)
        admin("updateTopic", "-n", self.namesrv, "-c", "RaftCluster", "-t", topic, "-r", queues, "-w", queues).check_returncode()

    def leader(self) -> int:
        return int(self.cluster.wait_leader(PATIENCE_S))

    def port(self, replica: int) -> int:
        return int(30911 + 10 * replica + self.cluster.base)

    def drain(self, replica: int) -> None:
        admin("drainReplica", "-b", f"{self.cluster.hosts[replica]}:{self.port(replica)}").check_returncode()

    def end(self, replica: int, how: signal.Signals) -> None:
        self.cluster.kill(f"g0-n{replica}", how)

    def close(self) -> None:
        self.cluster.script("kill-all", check=False)
        self.net.close()


class RocketMQ:
    PORT = 30911

    @staticmethod
    def build() -> None:
        launcher.fetch(launcher.V5, BUILT / "rocketmq")

    def __init__(self, run_dir: str) -> None:
        self.net = Net()
        self.dir = Path(run_dir)
        self.namesrv = f"{BRIDGE_HOST}:9876"
        self.servers: dict[str, launcher.Server] = {}

    def launch(self, name: str, role: str, settings: dict[str, object], *under: str) -> None:
        if name not in self.servers:
            server = launcher.Server(self.dir, name, role, BUILT / "rocketmq", settings, SMALL_JVM, under)
            self.servers[name] = server.spawn()

    def start(self) -> None:
        self.launch("namesrv", "namesrv", {"listenPort": 9876})
        peers = ";".join(f"n{n}-{HOSTS[n]}:20911" for n in range(NODES))
        for n in range(NODES):
            settings: dict[str, object] = {
                "brokerName": "RaftNode00", "brokerIP1": HOSTS[n], "listenPort": self.PORT, "namesrvAddr": self.namesrv,
                "enableDLegerCommitLog": "true", "dLegerGroup": "RaftNode00", "dLegerPeers": peers, "dLegerSelfId": f"n{n}",
                "mappedFileSizeCommitLog": 64 << 20, "timerWheelEnable": "false",
            }
            self.launch(f"n{n}", "broker", settings, "nsenter", f"--net={self.net.files[n]}")
        for server in self.servers.values():
            server.wait()
        require("all brokers register", lambda: len(self.route()) == NODES and 0 in self.route())

    def route(self) -> dict[int, str]:
        """The hosts by broker id."""
        text = admin("topicRoute", "-n", self.namesrv, "-t", "TBW102", "-l").stdout
        return {int(number): host for number, host in re.findall(r"(\d+)=([\d.]+):", text)}

    def create_topic(self, topic: str) -> None:
        for host in HOSTS[:NODES]:  # each broker has its own table of topics
            queues = str(QUEUES)
            admin("updateTopic", "-b", f"{host}:{self.PORT}", "-n", self.namesrv, "-t", topic, "-r", queues, "-w", queues)
        require("the topic has a route", lambda: admin("topicRoute", "-n", self.namesrv, "-t", topic).returncode == 0)

    def leader(self) -> int:
        require("a master", lambda: 0 in self.route())
        return int(HOSTS.index(self.route()[0]))

    def end(self, replica: int, how: signal.Signals) -> None:
        self.servers[f"n{replica}"].stop(how)
        del self.servers[f"n{replica}"]

    def close(self) -> None:
        for server in self.servers.values():
            server.kill()
        self.net.close()
