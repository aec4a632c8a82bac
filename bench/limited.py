"""Section "limited" of bench/run.py: three brokers under full load, each in a cgroup with a memory limit.

No budget is set, so the brokers use what they derive from the limit. Retention keeps each log at LOG_GIB."""
import contextlib
import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from cgroups import MemoryCgroup
from measure import LOG_GIB, OUT, report

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests" / "system" / "lib"))
import brokers

MIB = 1 << 20
LIMIT_MIB = int(os.environ.get("LIMIT_MIB", "256"))
SECONDS = int(os.environ.get("LIMITED_SECONDS", "600"))
ROUND_S = 60  # Each round has one outage of a follower, and new consumer groups that read the whole log.
OUTAGES_S = (5, 25)  # Rounds take these in turns, and the longer one may lead to a snapshot.
SAMPLE_S = 0.05
WINDOW_MESSAGES = 2_100_000  # So many single sends fill the default deduplicationWindow; a batch takes one row.
QUEUES = 16
LARGE_BYTES = 4 * MIB - 4096  # The limit of mqperf includes the headers.
MIN_OFFSET = 31
LOADS = {
    "1 KiB sends, 32,768 in flight": f"produce -t small -s 1024 -c 16 -w 2048 -q {QUEUES}",
    "4 MiB sends, 16 in flight": f"produce -t large -s {LARGE_BYTES} -c 4 -w 4 -q {QUEUES}",
    "1 KiB reads at the end": "consume -t small --from-end",
    "1 KiB reads by lagging consumers": "subscribe -t small -c 2 -g lagging-small-{round}",
    "4 MiB reads by lagging consumers": "subscribe -t large -c 2 -g lagging-large-{round}",
}


class Trial:
    def __init__(self, root: Path, cgroups: list[MemoryCgroup]) -> None:
        extra = dict(pair.split("=", 1) for pair in os.environ.get("EXTRA", "").split())
        self.group = brokers.Group(str(root), len(cgroups), mappedFileSizeCommitLog="64m",
                                   logMaxBytes=int(LOG_GIB * 1024) * MIB, cleanResourceInterval=1000, **extra)
        self.cgroups = cgroups
        self.peak_anonymous = self.peak_with_sockets = 0
        self.results: dict[str, list[dict[str, float]]] = {name: [] for name in LOADS}

    def start(self, number: int) -> None:
        replica = self.group.replicas[number]
        replica.process = replica.spawn(under=self.cgroups[number].prefix())

    def mqperf(self, arguments: str) -> subprocess.Popen[bytes]:
        addresses = ",".join(f"127.0.0.1:{replica.port}" for replica in self.group.replicas)
        command = [f"{os.environ['BIN']}/mqperf", *arguments.split(), "--brokers", addresses, "--json", "--quiet"]
        process = subprocess.Popen([*command, "--timeout", "60000"], stdout=subprocess.PIPE)
        brokers.PROCESSES.append(process)
        return process

    def watch(self, seconds: float) -> None:
        """Samples the memory, and fails when a broker has ended."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for replica in self.group.running():
                replica.alive()
            for cgroup in self.cgroups:
                anonymous = cgroup.anonymous_bytes()
                self.peak_anonymous = max(self.peak_anonymous, anonymous)
                self.peak_with_sockets = max(self.peak_with_sockets, anonymous + cgroup.socket_bytes())
            time.sleep(SAMPLE_S)

    def fill(self) -> None:
        for arguments in (f"-t small -s 40 -c 2 -w 2048 -m {WINDOW_MESSAGES}", f"-t large -s {LARGE_BYTES} -m 64"):
            if self.mqperf(f"produce -q {QUEUES} {arguments}").wait() != 0:
                raise RuntimeError(f"mqperf produce {arguments} failed")

    def leader(self) -> int:
        return int(brokers.until(self.group.leader, "the group has a leader").number)

    @contextlib.contextmanager
    def stalled_consumer(self) -> Iterator[None]:
        """It asks for 512 MiB of the oldest messages, and reads no response."""
        with contextlib.closing(self.group.replicas[self.leader()].client()) as client:
            for queue, offset in [(queue, client.call(MIN_OFFSET, {"topic": "large", "queueId": queue})[0]["offset"])
                                  for queue in range(QUEUES)] * 8:
                with contextlib.suppress(ConnectionError):  # The broker may close such a connection.
                    client.send(brokers.PULL, brokers.pull_fields("large", queue, offset))
            yield

    def disturb(self, number: int, seconds: float) -> None:
        outage_s = OUTAGES_S[number % len(OUTAGES_S)] * seconds / ROUND_S
        self.watch(seconds / 6)
        follower = (self.leader() + 1) % len(self.cgroups)
        self.group.replicas[follower].kill()
        self.watch(outage_s)
        self.start(follower)
        self.watch(seconds * 5 / 6 - outage_s)

    def launch(self, reading_backlog: bool, seconds: int, number: int = 0) -> dict[str, subprocess.Popen[bytes]]:
        return {name: self.mqperf(f"{arguments.format(round=number)} -d {seconds}")
                for name, arguments in LOADS.items() if ("{round}" in arguments) == reading_backlog}

    def run(self) -> None:
        for number in range(len(self.cgroups)):
            self.start(number)
        self.group.wait()
        self.fill()
        rounds = max(len(OUTAGES_S), SECONDS // ROUND_S)
        with self.stalled_consumer():
            loads = list(self.launch(False, SECONDS).items())
            for number in range(rounds):
                loads += self.launch(True, SECONDS // rounds, number).items()
                self.disturb(number, SECONDS / rounds)
        for name, process in loads:
            self.results[name].append(json.loads(process.communicate()[0].splitlines()[0]))
        begun = time.monotonic()
        for replica in self.group.replicas:
            brokers.until(replica.ready, f"n{replica.number} catches up", 300)
        report.figure("all replicas are ready after the load", time.monotonic() - begun, "s",
                      snapshots=sum(Path(r.log).read_text().count("snapshot is complete") for r in self.group.replicas))

    def report_load(self) -> None:
        for name, results in self.results.items():
            report.figure(name, sum(result["messages"] for result in results) / SECONDS, "msg/s", least=0.1,
                          failed=int(sum(result["failed"] for result in results)))

    def report_memory(self) -> None:
        report.figure("brokers killed for memory", sum(cgroup.kills() for cgroup in self.cgroups), "", most=0,
                      cgroupVersion=self.cgroups[0].version)
        report.figure("peak anonymous memory of a broker", self.peak_anonymous / MIB, "MiB")
        report.figure("the same with its socket buffers", self.peak_with_sockets / MIB, "MiB", most=LIMIT_MIB)


def section() -> None:
    report.section(f"{SECONDS} s of full load with {LIMIT_MIB} MiB for each broker")
    root = Path(OUT, "run-limited")
    shutil.rmtree(root, ignore_errors=True)
    root.mkdir()
    with contextlib.ExitStack() as stack:
        try:
            cgroups = [stack.enter_context(contextlib.closing(MemoryCgroup(f"n{n}"))) for n in range(3)]
            for cgroup in cgroups:
                cgroup.limit(LIMIT_MIB * MIB)
        except OSError as error:
            report.miss(f"not measured, because it needs root or a delegated CGROUP_PARENT: {error}")
            return
        trial = Trial(root, cgroups)
        for replica in trial.group.replicas:
            stack.callback(shutil.rmtree, replica.dir, ignore_errors=True)
        stack.callback(brokers.end_processes)
        try:
            trial.run()
            trial.report_load()
        except AssertionError as error:
            report.miss(str(error))
        trial.report_memory()
