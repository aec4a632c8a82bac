"""A pair of the section "fairness": Java's default push consumer reads a backlog from the disk, beside producers at full rate.

The producers send to the same topic, so the backlog shrinks if the consumer's rate is above theirs."""

import os
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import fairness
from measure import MESSAGE_BYTES, READY_WITHIN_S, RUN_SECONDS, RUNS, report
from prices import make_cold

# isort: split
import foreign_load  # measure has put its folder on the path, and it adds that of jvm.
import jvm

TOPIC, QUEUES = "backlog", 8
MESSAGES = int(os.environ.get("FAIRNESS_BACKLOG", "1000000"))  # It is several times the log's cache.
CLIENT = "java5"
JVM_OPTIONS = ["-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "--sun-misc-unsafe-memory-access=allow"]
WARM_UP_READS = 2
PRODUCERS = {"512 sends": "-c 8 -w 64", "8,192 sends": "-c 8 -w 1024", "batches": "-c 8 -w 16 -b 32"}


def message_counts(group: fairness.Group) -> tuple[float, float, float]:
    """Returns the messages that the leader has stored and delivered, and the time in seconds."""
    metrics = group.cluster.metrics(group.leader, READY_WITHIN_S)
    return metrics["ledgermq_messages_in_total"], metrics["ledgermq_messages_out_total"], time.monotonic()


def rates_during(group: fairness.Group, wait: Callable[[], None]) -> tuple[float, float]:
    """Returns the messages stored and delivered in a second."""
    before = message_counts(group)
    wait()
    stored, delivered, seconds = (now - then for now, then in zip(message_counts(group), before, strict=True))
    return stored / seconds, delivered / seconds


@dataclass
class Reader:
    """A running BacklogReader.java, and the producers' rate during each of its reads."""

    process: subprocess.Popen[str]
    stored_per_s: list[float] = field(default_factory=list)

    def expect(self, word: str) -> None:
        assert self.process.stdout
        if (line := self.process.stdout.readline().strip()) != word:
            raise RuntimeError(f"the consumer has printed '{line}' instead of '{word}'")

    def read(self, group: fairness.Group) -> float:
        """Reads as a new consumer group, and returns its rate."""
        print(f"reader-{len(self.stored_per_s)}", file=self.process.stdin, flush=True)
        self.expect("begun")
        stored_per_s, delivered_per_s = rates_during(group, lambda: self.expect("ended"))
        self.stored_per_s.append(stored_per_s)
        return delivered_per_s


@contextmanager
def warm_reader(group: fairness.Group) -> Iterator[Reader]:
    foreign_load.build(CLIENT)
    classes = foreign_load.BUILT / CLIENT
    jvm.compile_class(Path(__file__).parent / "java/BacklogReader.java", f"{classes}/lib/*", classes)
    java = ["java", *JVM_OPTIONS, f"-Duser.home={group.cluster.run_dir}", "-cp", f"{classes}:{classes}/lib/*"]
    command = [*java, "BacklogReader", group.cluster.namesrv, TOPIC, str(MESSAGES), str(RUN_SECONDS)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            reader = Reader(process)
            for _ in range(WARM_UP_READS):
                reader.read(group)
            yield reader
        finally:
            process.kill()


def sends_alone(group: fairness.Group) -> float:
    return rates_during(group, lambda: time.sleep(RUN_SECONDS))[0]


def measure(name: str, options: str, version: str | None) -> None:
    sends = f"-t {TOPIC} -s {MESSAGE_BYTES} {options}"
    with fairness.running("backlog", version) as group:
        group.admin("updateTopic", "-t", TOPIC, "-r", str(QUEUES), "-w", str(QUEUES))
        subprocess.run(group.producer(f"{sends} -m {MESSAGES}"), check=True, stdout=subprocess.DEVNULL)
        alone_per_s = fairness.beside(group, sends, sends_alone).light
        with warm_reader(group) as reader:
            samples = []
            for _ in range(RUNS):
                make_cold(group.cluster)
                samples.append(fairness.beside(group, sends, reader.read))
    for sample, stored_per_s in zip(samples, reader.stored_per_s[WARM_UP_READS:], strict=True):
        sample.heavy_per_s = stored_per_s
    name += ", BEFORE" if version else ""
    fairness.report_samples(f"a backlog beside {name}", samples, "msg/s", None if version else fairness.TURN_MAX_MS)
    ratios = [sample.light / sample.heavy_per_s for sample in samples]
    report.figure(f"read against {name}", ratios, "times", least=None if version else 1.1, alonePerSecond=int(alone_per_s))


def backlog_beside_sends() -> None:
    for name, options in PRODUCERS.items():
        for version in [None, fairness.BEFORE] if fairness.BEFORE else [None]:
            measure(name, options, version)


PAIRS: dict[str, Callable[[], None]] = {"backlog": backlog_beside_sends}
