"""Gives the systems their turns and appends the results. compare.py starts it in namespaces of its own."""

import contextlib
import itertools
import json
import os
import resource
import signal
import subprocess
import sys
import time

import consumers
from deployments import TIMEOUT_S, BareLog, Deployment, Kafka, LedgerMQ, Nats, RocketMQ, mount_journal
from fetch import JAVA_CLIENT, library_of
from java_loads import Driver
from meter import KEEP_FREE_BYTES, Generator, free_bytes
from plan import DATA, FAILOVER, GIB, HERE, LOADS, LOGS, RESULTS, SYSTEMS, Load, Plan, Row, rotated
from production import ArchivingLedgerMQ, Secured, SecuredKafka, SecuredLedgerMQ, SecuredNats, SecuredRocketMQ, make_keys

ERRORS = (RuntimeError, OSError, ValueError, subprocess.SubprocessError)
WARM_UP_MS = 500  # Each run first sends for this long without counting.
WARM_RUN_S = 4
JAVA_WARM_RUN_S = 12  # Each such run has a topic of its own.
DRIVER_WARM_SHARE = 0.5  # This is a Java client's warm-up for each load, in units of WARM_SECONDS.
PROBE = Load("probe", 8, 8)
# Many small requests warm a JVM fastest and store little.
WARM_LOADS = [Load("warm-up", 16, size=128), LOADS["small"], Load("warm-up", 2)]


def record(system: str, load: str, **row: object) -> None:
    at = time.strftime("%H:%M:%S", time.gmtime())
    with RESULTS.open("a") as results:
        results.write(json.dumps({"system": system, "load": load, "at": at, **row}) + "\n")
    if "error" in row:
        text = f"FAILED: {row['error']!r}"
    elif load == FAILOVER:
        text = f"{row['send_gap_s']:9.2f} s without an acknowledgement"
    else:
        text = f"{row['acknowledged_rate']:9,.0f} msg/s   p99 {row['p99_ms']:7.2f} ms   {row['failed']} failed"
    print(f"{at} {system:21}{load:12}{text}", flush=True)


def new_deployment(name: str, plan: Plan) -> Deployment:
    system = SYSTEMS[name]
    match system.product:
        case "ledgermq":
            return (ArchivingLedgerMQ if system.archive else SecuredLedgerMQ if system.secured else LedgerMQ)(name, plan)
        case "kafka":
            return (SecuredKafka if system.secured else Kafka)(name)
        case "nats":
            return (SecuredNats if system.secured else Nats)(name)
        case "rocketmq":
            return (SecuredRocketMQ if system.secured else RocketMQ)(name)
    return BareLog(name)


def deployments_of(plan: Plan) -> dict[Deployment, list[str]]:
    """Returns each deployment with the systems that it serves. Kafka's share one if they differ only in their topic."""
    served: dict[object, list[str]] = {}
    for name in plan.loads:
        system = SYSTEMS[name]
        served.setdefault((system.journal, system.secured) if system.product == "kafka" else name, []).append(name)
    return {new_deployment(names[0], plan): names for names in served.values()}


class Comparison:
    def __init__(self, plan: Plan) -> None:
        self.plan = plan
        self.deployments = deployments_of(plan)
        self.drivers: dict[str, Driver] = {}  # These are by library.
        self.warm_loads: set[tuple[str, Load]] = set()  # These have a library, and a load that its driver has run.

    def run_java(self, deployment: Deployment, system: str, load: Load, seconds: int, is_warm_up: bool) -> Row:
        library = library_of(system, load)
        if library not in self.drivers:
            self.drivers[library] = Driver(library)
        driver = self.drivers[library]
        try:
            if not is_warm_up and (library, load) not in self.warm_loads:
                for _ in range(round(self.plan.warm_seconds * DRIVER_WARM_SHARE / JAVA_WARM_RUN_S)):
                    driver.warm(deployment, SYSTEMS[system], load, JAVA_WARM_RUN_S)
            self.warm_loads.add((library, load))
            return (driver.warm if is_warm_up else driver.search)(deployment, SYSTEMS[system], load, seconds)
        except ERRORS:
            self.drivers.pop(library).process.kill()
            self.warm_loads = {pair for pair in self.warm_loads if pair[0] != library}
            raise

    def send(self, deployment: Deployment, system: str, load: Load, seconds: int, warm_up_ms: int = 0) -> Row:
        os.sync()
        free = free_bytes()
        if load.java_consumer:
            row = self.run_java(deployment, system, load, seconds, is_warm_up=not warm_up_ms)
        elif load.groups or load.backlog:
            row = consumers.measure(deployment, SYSTEMS[system], load, seconds)
        else:
            command = [*deployment.generator(SYSTEMS[system], load, warm_up_ms), "-d", seconds]
            with contextlib.closing(Generator(command)) as generator:
                row = generator.measure(deployment.pids(), seconds)
        row = deployment.work_left() | row
        deployment.wait_until(deployment.is_settled, "the servers to settle")
        deployment.stored_bytes += free - free_bytes()
        return row

    def probe(self, deployment: Deployment) -> None:
        """A start or a pause may be followed by an election. Returns after one second of undisturbed sends."""
        deployment.wait_until(deployment.is_settled, "a leader")
        deadline = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline:
            try:
                row = self.send(deployment, self.deployments[deployment][0], PROBE, 1)
            except RuntimeError as error:
                reason = str(error)
                time.sleep(0.2)
                continue
            if not row["failed"] and not row["retried"]:
                return
            reason = row["remark"] or "sends had to be repeated"
        raise RuntimeError(f"it does not serve after {TIMEOUT_S} s: {reason}")

    def warm(self, deployment: Deployment) -> None:
        systems = self.deployments[deployment]
        planned = [LOADS[name] for name in LOADS if any(name in self.plan.loads[system] for system in systems)]
        loads = [load for load in planned if load.java_consumer or load.groups == 1]
        if not all(load.java_consumer for load in planned):
            loads += WARM_LOADS
        if LOADS["batch"] in planned:
            loads.append(Load("warm-up", 2, 2, size=128, batch=8))
        runs = itertools.cycle(itertools.product(loads, systems))
        left_s = self.plan.warm_seconds * deployment.warm_share
        while left_s > 0:
            load, system = next(runs)
            seconds = JAVA_WARM_RUN_S if load.java_consumer else WARM_RUN_S
            left_s -= seconds
            row = self.send(deployment, system, load, seconds)
            print(f"{'':9}{system:21}{'warm-up':12}{row['acknowledged_rate']:9,.0f} msg/s   JIT {row['compiler_share']:.0%}",
                  flush=True)

    def make_space(self, load: Load) -> None:
        """Removes the largest deployments until a run fits. They start and warm up again when they are needed."""
        needed = (self.plan.run_seconds + 2) * GIB * (3 if load.java_consumer else 1)
        for deployment in sorted(self.deployments, key=lambda d: -d.stored_bytes):
            if free_bytes() < KEEP_FREE_BYTES + needed and deployment.stored_bytes > GIB:
                print(f"         removing the data of {deployment.name} to keep the disk free", flush=True)
                deployment.remove()
        if free_bytes() < KEEP_FREE_BYTES + 2 * GIB:
            raise RuntimeError(f"the disk has {free_bytes() // GIB} GiB free, and {KEEP_FREE_BYTES // GIB} must stay free")

    def prepare(self, deployment: Deployment, load: Load) -> None:
        self.make_space(load)
        if not deployment.started:
            deployment.started = True
            if SYSTEMS[deployment.name].journal:
                mount_journal()
            deployment.start()
            self.probe(deployment)
            if isinstance(deployment, Secured):
                deployment.check_access()
            self.warm(deployment)
        elif not deployment.serving:
            deployment.send_signal(signal.SIGCONT)
            self.probe(deployment)
        deployment.serving = True

    def take_turn(self, deployment: Deployment, repetition: int) -> None:
        systems = rotated(self.deployments[deployment], repetition, self.plan.repetitions)
        runs = [(system, name) for system in systems for name in self.plan.loads[system]]
        start_error = ""
        for system, name in runs:
            if start_error:
                record(system, name, repetition=repetition, error=start_error)
                continue
            try:
                self.prepare(deployment, LOADS[name])
                row = self.send(deployment, system, LOADS[name], LOADS[name].seconds(self.plan.run_seconds), WARM_UP_MS)
            except ERRORS as error:
                row = {"error": str(error)}
                start_error = "" if deployment.serving else str(error)
                deployment.remove()
            record(system, name, repetition=repetition, **row)
        deployment.end_turn()

    def run(self) -> None:
        for repetition in range(self.plan.repetitions):
            print(f"repetition {repetition + 1} of {self.plan.repetitions}", flush=True)
            for deployment in rotated(list(self.deployments), repetition, self.plan.repetitions):
                self.take_turn(deployment, repetition)
        for deployment in self.deployments:
            deployment.remove()
        for driver in self.drivers.values():
            driver.process.kill()
        os.sync()


def measure_failover(plan: Plan) -> None:
    """The cases mostly wait, so they run side by side."""
    running = {}
    for system in (system for system, loads in plan.loads.items() if FAILOVER in loads):
        print(f"failover of {system}, {plan.kills} times", flush=True)
        directory, log = DATA / f"{system}-failover", LOGS / f"{system}-failover.log"
        command = ["unshare", "--net", sys.executable, "-B", str(HERE / "leader_kills.py"), SYSTEMS[system].failover_case,
                   str(directory), str(plan.kills), JAVA_CLIENT]
        with log.open("w") as output:
            running[system] = subprocess.Popen(command, stdout=output, stderr=output), directory, log
    for system, (process, directory, log) in running.items():
        if process.wait():
            record(system, FAILOVER, error=f"it ended with status {process.returncode}, see {log}")
            continue
        for gaps in json.loads((directory / "result.json").read_text())[JAVA_CLIENT]["gaps"]:
            record(system, FAILOVER, send_gap_s=gaps["plain"], consume_gap_s=gaps["push"])


if __name__ == "__main__":
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))  # 64 Kafka clients need more than 1,024.
    given = Plan(**json.loads(sys.argv[1]))
    make_keys()
    Comparison(given).run()
    measure_failover(given)
