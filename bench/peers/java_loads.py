"""Finds the highest rate at which a Java consumer keeps up with a Java producer, with the driver in java/."""

import math
import os
from collections.abc import Callable

from deployments import Deployment, java, new_topic
from fetch import driver_class, driver_class_path
from meter import Generator, cpu_seconds
from plan import DATA, MIN_SECONDS, Load, Row, System
from production import JAVA_TLS_OPTIONS

ON_TIME_SHARE = 0.9  # A consumer keeps up if it gets so much of a step's last second on time; see Step.java.
STRIDE = 1.1
RESOLUTION = 1.06  # The search ends when a failed rate is this close to one that passed.
STEPS_MAX, UNBOUNDED_STEPS_MAX = 4, 7  # The second applies until one step has passed and one has failed.


def find_highest(estimate: float, keeps_up: Callable[[int], bool]) -> int:
    """Moves away from the estimate in growing strides until the verdict changes, and then bisects."""
    passed, failed, rate = 0, math.inf, round(estimate)
    for step in range(1, UNBOUNDED_STEPS_MAX + 1):
        if keeps_up(rate):
            passed = rate
        else:
            failed = rate
        if not passed or failed == math.inf:
            rate = max(2, round(rate * STRIDE ** (step if passed else -step)))
        elif failed / passed > RESOLUTION and step < STEPS_MAX:
            rate = round(math.sqrt(passed * failed))
        else:
            return passed
    verdict = "passed" if passed else "failed"
    raise RuntimeError(f"all steps from {estimate:.0f} to {passed or failed} messages a second {verdict}")


class Driver(Generator):
    """One JVM with one client library. It stays warm, and is idle between its runs."""

    def __init__(self, library: str) -> None:
        home = DATA / f"driver-{library}"
        super().__init__([*java(home, "2g", driver_class_path(library)), *JAVA_TLS_OPTIONS,
                          "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "Driver", driver_class(library)])

    def tell(self, command: str, **settings: object) -> None:
        print(command, *(f"{key}={value}" for key, value in settings.items()), sep="\t", file=self.process.stdin, flush=True)

    def ask(self, command: str, **settings: object) -> None:
        self.tell(command, **settings)
        self.await_result()

    def open(self, deployment: Deployment, system: System, load: Load) -> float:
        """Starts the clients on a new topic. Returns the brokers' processor seconds for each message of a first backlog."""
        topic = new_topic()
        self.ask("open", topic=topic, size=load.size, backlog=load.first_backlog, **deployment.java_topic(system, load, topic),
                 **deployment.java_credentials)
        os.sync()
        self.ask("subscribe")
        before_s = sum(map(cpu_seconds, deployment.pids()))
        self.ask("drain")
        return (sum(map(cpu_seconds, deployment.pids())) - before_s) / load.first_backlog

    def step(self, deployment: Deployment, rate: int, seconds: int) -> Row:
        self.tell("run", rate=rate, seconds=seconds)
        return self.measure(deployment.pids(), seconds)

    def warm(self, deployment: Deployment, system: System, load: Load, seconds: int) -> Row:
        self.open(deployment, system, load)
        row = self.step(deployment, 0, seconds)
        self.ask("close")
        return row

    def search(self, deployment: Deployment, system: System, load: Load, seconds: int) -> Row:
        """Returns the figures of the highest step that passed, with the latencies of half its rate."""
        delivery_cpu_s = self.open(deployment, system, load)
        estimate = self.step(deployment, 0, MIN_SECONDS)["acknowledged_rate"]
        steps: dict[int, Row] = {}

        def keeps_up(rate: int) -> bool:
            steps[rate] = row = self.step(deployment, rate, seconds) | deployment.work_left()
            return bool(row["on_time"] >= ON_TIME_SHARE * rate and not row["failed"])

        rate = find_highest(estimate, keeps_up)
        half = self.step(deployment, rate // 2, seconds)
        self.ask("close")
        return steps[rate] | {key: half[key] for key in ("p50_ms", "p99_ms", "failed", "remark")} | {
            "acknowledged_rate": rate, "delivery_cpu_s": delivery_cpu_s, "estimate": estimate,
            "on_time_shares": {offered: row["on_time"] / offered for offered, row in steps.items()}}
