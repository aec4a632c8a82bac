"""Runs the loads that have consumers: end to end, and a cold backlog beside producers. Each group is one process."""

import contextlib
import json
import os
import signal
import subprocess
from collections.abc import Sequence

from deployments import Deployment, new_topic
from meter import GRACE_S, Generator
from plan import LOADS, LOGS, Load, Row, System

FILL_WITHIN_S = 300


class Consumer:
    def __init__(self, command: Sequence[object], number: int) -> None:
        self.log = LOGS / f"consumer-{number}.log"
        with self.log.open("w") as log:
            self.process = subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def result(self) -> Row:
        self.process.wait(GRACE_S)
        found: list[Row] = [json.loads(line) for line in self.output().splitlines() if line.startswith("{")]
        if not found or not found[0]["messages"]:
            raise RuntimeError(f"a consumer received nothing: {self.output()[-300:]}")
        return found[0]

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


def evict(deployment: Deployment) -> None:
    """Takes the servers' files out of the page cache. The kernel keeps pages that a process has mapped."""
    os.sync()
    for path in deployment.dir.rglob("*"):
        with contextlib.suppress(OSError), path.open("rb") as file:  # It may be a directory, or gone.
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def figures_of(load: Load, row: Row, results: list[Row]) -> Row:
    """The slowest group counts. A backlog has the consumer's rate and the producer's latency."""
    if load.backlog:
        return {"acknowledged_rate": results[0]["messagesPerSecond"]}
    share = min(1, *(result["messages"] / row["sent"] for result in results))
    return {"acknowledged_rate": row["acknowledged_rate"] * share,
            **{f"{quantile}_ms": max(result["latencyMs"][quantile] for result in results) for quantile in ("p50", "p99")}}


def measure(deployment: Deployment, system: System, load: Load, seconds: int) -> Row:
    topic = new_topic()
    with contextlib.ExitStack() as stack:
        # This one creates the topic, and deletes it when it is closed.
        fill = deployment.generator(system, LOADS["batch" if load.backlog else "one"], 0, topic)
        owner = stack.enter_context(contextlib.closing(Generator([*fill, "-m", load.backlog or 1, "-d", FILL_WITHIN_S])))
        owner.await_result()
        if load.backlog:
            evict(deployment)
        consumers: dict[str, Consumer] = {}
        for number in range(load.groups or 1):
            group = f"{topic}-{number}"
            command = [*deployment.consumer(system, topic, group), *(["-m", load.backlog] if load.backlog else [])]
            consumers[group] = stack.enter_context(contextlib.closing(Consumer(command, number)))
        if load.groups:
            deployment.wait_until(lambda: all(deployment.has_joined(g, c.output()) for g, c in consumers.items()),
                                  "the consumers")

        def stop_consumers() -> None:
            for consumer in consumers.values():
                consumer.process.send_signal(signal.SIGINT)

        command = deployment.generator(system, load, 0, *((topic, True) if load.groups else ("", False)))
        producer = stack.enter_context(contextlib.closing(Generator([*command, "-d", seconds])))
        row = producer.measure(deployment.pids(), seconds, stop_consumers)
        return row | figures_of(load, row, [consumer.result() for consumer in consumers.values()])
