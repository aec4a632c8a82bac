"""Section "redelivery" of bench/run.py: dlq resend and group replay beside a relay of as many messages, and their memory."""
import os
import subprocess
import time

from cures import admin, await_left
from finding import mqadmin, watch
from measure import RUNS, mqperf, report, wiped
from replicas import Cluster

MESSAGES = int(os.environ.get("REDELIVERED", "100000"))
LARGER = 10  # Memory is compared with that for so many times the messages.
MESSAGE_BYTES, QUEUES = 128, 8
RATE_LEAST, GROWTH_MOST = 0.5, 1.1


def fill(c: Cluster, topic: str, count: int) -> None:
    mqperf(c, "produce", "-t", topic, "-q", str(QUEUES), "-s", str(MESSAGE_BYTES), "-c", "4", "-w", "4", "--batch", "100",
           "-m", str(count), "--timeout", "60000")


def fill_letters(c: Cluster, group: str, count: int) -> None:
    """The letters are sent as such, since no consumer fails that fast."""
    admin(c, "topic", "create", f"%DLQ%{group}", "--queues", "1")
    subprocess.run(mqadmin(c, "produce", f"%DLQ%{group}", "-p", "RETRY_TOPIC=orders"), check=True,
                   input=(b"x" * MESSAGE_BYTES + b"\n") * count)


def stored(c: Cluster, topic: str) -> int:
    return sum(int(queue["maxOffset"]) for queue in admin(c, "topicStatus", "-t", topic)["queues"])


def relay_seconds(c: Cluster, topic: str) -> float:
    began = time.monotonic()
    admin(c, "relayTopic", "-s", topic, "-t", "copies", "-q", str(QUEUES))
    await_left(c, 0, pause_s=0.005)
    return time.monotonic() - began


def measure(count: int) -> dict[str, tuple[float, float]]:
    """Returns the seconds and the tool's peak MiB of each operation."""
    c = wiped("redelivery")
    try:
        fill(c, "orders", count)
        fill_letters(c, "billing", count)
        admin(c, "group", "create", "billing")
        admin(c, "topic", "create", "%RETRY%billing", "--queues", "1")
        for topic in "orders", "%RETRY%billing":  # With these offsets, it is a stopped group of push consumers.
            admin(c, "group", "reset", "billing", "--topic", topic, "--to", "end", "--discard")
        commands = {"resend": ("dlq", "resend", "billing", "--all"),
                    "replay": ("group", "replay", "billing", "-t", "orders", "--all")}
        results = {name: watch(subprocess.Popen(mqadmin(c, *words), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
                   for name, words in commands.items()}
        if (copies := stored(c, "%RETRY%billing")) != count + stored(c, "orders"):
            report.miss(f"{copies} copies of twice {count} messages")
        return results | {"relay": (relay_seconds(c, "orders"), 0)}
    finally:
        c.script("wipe")


def section() -> None:
    report.section(f"{MESSAGES} messages of {MESSAGE_BYTES} bytes are delivered again")
    rounds, larger = [measure(MESSAGES) for _ in range(RUNS)], measure(LARGER * MESSAGES)
    report.figure("relay", [MESSAGES / r["relay"][0] for r in rounds], "msg/s")
    for name in "resend", "replay":
        report.figure(name, [MESSAGES / r[name][0] for r in rounds], "msg/s")
        report.figure(f"{name} / relay", [r["relay"][0] / r[name][0] for r in rounds], "", least=RATE_LEAST)
        report.figure(f"{name} / relay, {LARGER} times as many", larger["relay"][0] / larger[name][0], "", least=RATE_LEAST)
        peak_mib = max(r[name][1] for r in rounds)
        report.figure(f"{name}: memory for {LARGER} times as many", larger[name][1] / peak_mib, "times", most=GROWTH_MOST,
                      MiB=peak_mib)
