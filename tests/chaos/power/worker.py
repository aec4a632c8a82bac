"""Takes one cluster through its steps. main.py starts it in namespaces of its own, which end with it.

It reads its job as a line of JSON from standard input, and ends after the step in which that input is closed. It prints
a line of JSON for each event: see Timeline.add in timeline.py.
"""

import contextlib
import json
import os
import random
import subprocess
import sys
import threading
import time
from collections import Counter
from pathlib import Path

import cuts
from absent import AbsentGroups
from cluster import RECOVERY_S, Cluster, Stuck
from consumers import Consumers
from ledger import Failure
from load import Load
from machine import poll
from procedures import Operator
from schedule import CUTS, LYING, Profile, Step

WHOLE_AUDIT_EVERY = 8  # steps; the others read only the end of each queue
FAILURES_MAX = 5
HISTORY_CHANGES = ["restore", "force-quorum"]
OVERTAKEN_SHARE = 0.7

printing = threading.Lock()


def emit(event: str, **values: object) -> None:
    with printing:
        print(json.dumps({"event": event, **values}), flush=True)


class Worker:
    def __init__(self, root: Path, profile: Profile, steps: list[Step], java: bool) -> None:
        self.root, self.profile, self.steps, self.java = root, profile, steps, java
        self.consumers: Consumers | None = None
        self.counts: Counter[str] = Counter()
        self.stopping = threading.Event()
        self.done = 0

    def run(self) -> None:
        """After a failure, the files of the cluster are kept and a new one takes the remaining steps."""
        for life in range(FAILURES_MAX):
            cluster = Cluster(self.root / f"life-{life}", self.profile, self.counts)
            load, failed = None, True
            try:
                cluster.begin()
                load = Load(cluster, lambda at, wait_s, leader: emit("acknowledged", at=at, wait_s=wait_s, leader=leader))
                self.consumers = Consumers(cluster, load) if self.java else None
                self.take_steps(cluster, load)
                failed = False
            except Failure as failure:
                text = f"{failure} (after {self.done} steps; the files are in {cluster.root})"
                emit("failure", at=time.monotonic(), kind=type(failure).__name__, text=text)
            finally:
                if self.consumers:
                    self.consumers.close()
                if load:
                    load.stopping.set()
                cluster.close(keep_disks=failed)
                if load:
                    load.stop()
                emit("counts", counts=self.counts)
            if self.done in (0, len(self.steps)) or self.stopping.is_set():
                return

    def take_steps(self, cluster: Cluster, load: Load) -> None:
        operator = Operator(cluster, load)
        load.await_acknowledgements(load.spooled, 1)
        absent = AbsentGroups(cluster, load) if self.profile.retains_unread else None
        self.check_consumers()
        while self.done < len(self.steps) and not self.stopping.is_set():
            step, began_at = self.steps[self.done], time.monotonic()
            self.done += 1
            try:
                if absent:
                    absent.before_step(self.done)
                self.take_step(step, cluster, load, operator)
            finally:
                emit("step", at=began_at, end=time.monotonic(), kind=step.kind, clock=step.clock)
                emit("counts", counts=self.counts + Counter(cluster.ledger.counts))
        if absent:
            absent.outlast_the_log()
        self.audit_each_replica(cluster, load, absent)
        if absent:
            absent.come_back()
        self.check_consumers()

    def check_consumers(self) -> None:
        if self.consumers:
            self.consumers.check()

    def take_step(self, step: Step, cluster: Cluster, load: Load, operator: Operator) -> None:
        rng, is_cut = random.Random(step.seed), step.kind in CUTS
        for machine in cluster.servers:
            machine.note(f"step {self.done}: {step.kind}")
        if step.clock:
            cluster.replicas[step.clock[0]].set_clock(step.clock[1])
            self.counts["clock steps"] += 1
        lost_before = cluster.ledger.counts["lost as allowed"]
        if is_cut:
            cuts.perform(step.kind, cluster, load, rng)
        elif step.kind == LYING:
            cuts.cut_lying_disks(cluster, load, rng)
        else:
            overtakes = step.kind in HISTORY_CHANGES and rng.random() < OVERTAKEN_SHARE
            with self.consumers.overtaken() if self.consumers and overtakes else contextlib.nullcontext():
                operator.perform(step.kind, rng)
        cluster.recover()
        load.audit()
        load.await_acknowledgements(load.strict, 1)
        if not is_cut or self.done % WHOLE_AUDIT_EVERY == 0:
            cluster.drain_spool()
            load.audit(whole=True)
        if step.kind in HISTORY_CHANGES or cluster.ledger.counts["lost as allowed"] > lost_before:
            self.check_consumers()

    def audit_each_replica(self, cluster: Cluster, load: Load, absent: AbsentGroups | None) -> None:
        """Each replica leads once, so that its own files are read."""
        cluster.drain_spool()
        for replica in cluster.replicas:
            command = [*cluster.admin, "transferLeader", "-b", f"127.0.0.1:{cluster.port(replica)}", "-t", replica.name]

            def leads(replica: object = replica, command: list[str | Path] = command) -> bool:
                if cluster.leader() is not replica:
                    subprocess.run(command, capture_output=True, check=False)
                return cluster.leader() is replica

            if not poll(leads, RECOVERY_S):
                raise Stuck(f"{replica.name} does not take the lead within {RECOVERY_S} s: {cluster.readiness()}")
            load.audit(whole=True)
            if absent:
                absent.look()


def main() -> None:
    job = json.loads(sys.stdin.readline())
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    worker = Worker(Path(job["root"]), Profile(**job["profile"]), [Step(**step) for step in job["steps"]], job["java"])

    def await_end_of_input() -> None:
        while os.read(sys.stdin.fileno(), 1):
            pass
        worker.stopping.set()

    threading.Thread(target=await_end_of_input, daemon=True).start()
    worker.run()


if __name__ == "__main__":
    main()
