"""What has happened to one cluster, gathered from the events that its worker prints. Times count from the start of the run."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Any


@dataclass
class Span:
    begin: float
    end: float
    name: str
    remark: str = ""


@dataclass
class Timeline:
    title: str
    started_at: float
    steps: list[Span] = field(default_factory=list)
    leaders: list[Span] = field(default_factory=list)
    failures: list[Span] = field(default_factory=list)  # named by the class of the failure
    waits: list[tuple[float, float]] = field(default_factory=list)  # when a send was acknowledged, and after how long
    counts: Counter[str] = field(default_factory=Counter)

    def add(self, event: dict[str, Any]) -> None:
        at = event.get("at", 0) - self.started_at
        if event["event"] == "counts":
            self.counts = Counter(event["counts"])
        elif event["event"] == "failure":
            self.failures.append(Span(at, at, event["kind"], event["text"]))
        elif event["event"] == "step":
            clock = "the clock of n{} is set to {:+} s".format(*event["clock"]) if event["clock"] else ""
            self.steps.append(Span(at, event["end"] - self.started_at, event["kind"], clock))
        else:
            self.add_acknowledgement(at, event["wait_s"], f"n{event['leader']}")

    def add_acknowledgement(self, at: float, wait_s: float, leader: str) -> None:
        """A replica is shown as the leader while it acknowledges messages without a pause of half a second."""
        self.waits.append((at, wait_s))
        if self.leaders and self.leaders[-1].name == leader and at - self.leaders[-1].end < 0.5:
            self.leaders[-1].end = at
        else:
            self.leaders.append(Span(at, at, leader))


@dataclass
class Check:
    name: str
    good: bool
    remark: str = ""
