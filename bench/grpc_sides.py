"""What the section "grpc" measures on both sides. As a program, it starts and measures Apache's side:

    grpc_sides.py DIRECTORY    prints the figures as JSON; it must be alone in a network namespace
"""

import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from failover_groups import admin, require

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests/chaos"))
from foreign_load import BUILT, TOP, copy_jars
from replicas import programs

SECONDS = int(os.environ.get("GRPC_SECONDS", "4"))
ROUNDS = int(os.environ.get("RUNS", "3"))
CONNECTIONS, SEND_WINDOW, RECEIVE_WINDOW = 8, 64, 2  # Either way 512 messages are outstanding.
REDELIVERED = 200
UNLIMITED = 10**12
TOPICS = "grpc-rates", "grpc-redelivery"
JARS = BUILT / "rocketmq-proxy"
NAMESERVER, BROKER_PORT, PROXY_PORT = "127.0.0.1:9876", 10911, 8081


def load_command(mode: str, port: int, topic: str, *numbers: int) -> list[str]:
    """The numbers are connections, window, seconds and count."""
    return [f"{programs()}/grpcload", mode, str(port), topic, *map(str, numbers)]


def load(mode: str, port: int, topic: str, *numbers: int) -> Any:
    return json.loads(subprocess.run(load_command(mode, port, topic, *numbers), check=True, stdout=subprocess.PIPE).stdout)


def prepare(nameserver: str, broker: str, port: int) -> None:
    """Makes topics and groups. A group begins at the end of its queues, so each polls once before anything is sent."""
    for name in TOPICS:
        admin("updateTopic", "-n", nameserver, "-b", broker, "-t", name, "-a", "+message.type=NORMAL").check_returncode()
        admin("updateSubGroup", "-n", nameserver, "-b", broker, "-g", name).check_returncode()
    require("the topics have routes", lambda: all(admin("topicRoute", "-n", nameserver, "-t", t).returncode == 0 for t in TOPICS))
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda name: load("receive", port, name, 1, 1, 1, 1), TOPICS))


def one_round(port: int) -> dict[str, float]:
    """A tenth stays unread, so that no poll waits."""
    sent = load("send", port, TOPICS[0], CONNECTIONS, SEND_WINDOW, SECONDS, UNLIMITED)
    received = load("receive", port, TOPICS[0], CONNECTIONS, RECEIVE_WINDOW, SECONDS, sent["messages"] * 9 // 10)
    failed = sent["failed"] + received["failed"]
    return {"send": sent["messagesPerSecond"], "receive": received["messagesPerSecond"], "failed": failed}


def lateness_ms(port: int) -> list[float]:
    load("send", port, TOPICS[1], 1, 1, 60, REDELIVERED)
    return sorted(load("redeliver", port, TOPICS[1], 1, 1, 60, REDELIVERED)["lateMs"])


def build_rocketmq() -> None:
    copy_jars(TOP / "tests/clients/servers/pom.xml", JARS, "-Pproxy5")


def start_java(directory: Path, main: str, option: str, settings: str) -> subprocess.Popen[bytes]:
    """Unlike the servers of the tests, these have the optimizing compiler and a large heap."""
    name = main.partition(".")[0]
    conf, log = directory / f"{name}.conf", directory / f"{name}.log"
    conf.write_text(settings)
    opens = [f"--add-opens=java.base/{package}=ALL-UNNAMED" for package in ("java.nio", "sun.nio.ch", "jdk.internal.ref")]
    java = ["java", "-Xmx2g", *opens, f"-Duser.home={directory}", f"-Drocketmq.home.dir={directory}", "-cp", f"{JARS}/lib/*"]
    with log.open("w") as out:
        command = [*java, f"org.apache.rocketmq.{main}", option, str(conf)]
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out)


def measure_rocketmq(directory: Path) -> dict[str, Any]:
    # Without fast failure the broker queues the sends of a full window, instead of refusing them.
    broker = (f"brokerName=broker-a\nbrokerIP1=127.0.0.1\nlistenPort={BROKER_PORT}\nnamesrvAddr={NAMESERVER}\n"
              "flushDiskType=SYNC_FLUSH\nbrokerFastFailureEnable=false\n")
    proxy = {"namesrvAddr": NAMESERVER, "localServeAddr": "127.0.0.1", "grpcServerPort": PROXY_PORT}
    servers = [("namesrv.NamesrvStartup", "-c", "listenPort=9876\n"), ("broker.BrokerStartup", "-c", broker),
               ("proxy.ProxyStartup", "-pc", json.dumps(proxy))]
    processes: list[subprocess.Popen[bytes]] = []

    def have_started() -> bool:
        if any(process.poll() is not None for process in processes):
            raise RuntimeError(f"a server has ended: see the logs in {directory}")
        return all(any(x in log.read_text() for x in ("boot success", "startup success")) for log in directory.glob("*.log"))

    try:
        for server in servers:
            processes.append(start_java(directory, *server))
            require(f"{server[0]} starts", have_started)
        prepare(NAMESERVER, f"127.0.0.1:{BROKER_PORT}", PROXY_PORT)
        rounds = [one_round(PROXY_PORT) for _ in range(2 * ROUNDS)]  # The first half warms the compiler up.
        return {"rounds": rounds[ROUNDS:], "lateMs": lateness_ms(PROXY_PORT)}
    finally:
        for process in processes:
            process.kill()
            process.wait()


if __name__ == "__main__":
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    print(json.dumps(measure_rocketmq(Path(sys.argv[1]))))
