"""What a load of RocketMQ's clients has seen, and what follows from it. The load prints a line for each event:

    MILLISECONDS EVENT STREAM NUMBER DETAIL

Each stream is one thread that sends the numbers from 0 on, one after the other: "plain", "keyed" (the key is the number modulo
KEYS, and an orderly consumer reads them) and "half" (transactions). The events are "acknowledged" and "received" with
queue:offset, "failed" with the cause, "committed" for a local transaction, and "ended".
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import pairwise

STREAMS = ("plain", "keyed", "half")
KEYS = 8


@dataclass
class Event:
    at: float  # seconds since 1970
    number: int
    detail: str


@dataclass
class Stream:
    acknowledged: list[Event] = field(default_factory=list)
    failed: list[Event] = field(default_factory=list)
    received: list[Event] = field(default_factory=list)
    committed: list[Event] = field(default_factory=list)
    ended: list[Event] = field(default_factory=list)

    def first_received(self) -> dict[int, Event]:
        """By number, in the order of arrival."""
        first: dict[int, Event] = {}
        for event in self.received:
            first.setdefault(event.number, event)
        return first

    def acknowledged_after(self, at: float) -> list[Event]:
        return [event for event in self.acknowledged if event.at > at]

    def send_gap(self, begin: float, end: float) -> float:
        return longest_silence(self.acknowledged, begin, end)

    def consume_gap(self, begin: float, end: float) -> float:
        """The longest silence, or the longest wait of one message if that is longer: a single queue may stand still."""
        first = self.first_received()
        arrivals = ((e.at, first[e.number].at if e.number in first else end) for e in self.acknowledged if e.at <= end)
        waits = [min(arrived, end) - sent for sent, arrived in arrivals if arrived >= begin and sent >= begin - 1]
        return max([longest_silence(self.received, begin, end), *waits])


def longest_silence(events: list[Event], begin: float, end: float) -> float:
    """In seconds, from the last event before `begin` until `end`."""
    start = max((e.at for e in events if e.at <= begin), default=begin)
    times = [start, *sorted(e.at for e in events if begin < e.at < end), end]
    return max(later - earlier for earlier, later in pairwise(times))


def numbers(events: Iterable[Event]) -> set[int]:
    return {event.number for event in events}


class History:
    def __init__(self) -> None:
        self.streams = {name: Stream() for name in STREAMS}

    def add(self, line: str) -> None:
        """A line that a client library has printed is passed over."""
        words = line.split(maxsplit=4)
        if len(words) == 5 and words[0].isdigit() and words[2] in self.streams:
            events: list[Event] = getattr(self.streams[words[2]], words[1])
            events.append(Event(int(words[0]) / 1000, int(words[3]), words[4].strip()))

    def missing(self, name: str) -> list[int]:
        """What must arrive, and has not."""
        stream = self.streams[name]
        return sorted(numbers(stream.committed if name == "half" else stream.acknowledged) - numbers(stream.received))

    def unexpected(self, name: str) -> list[int]:
        """What has arrived, but was never sent, or not committed."""
        stream = self.streams[name]
        allowed = stream.committed if name == "half" else stream.acknowledged + stream.failed
        return sorted(numbers(stream.received) - numbers(allowed))

    def misplaced(self, name: str) -> list[str]:
        """Places of a queue that were given to two messages. A half message has no place when it is acknowledged."""
        stream = self.streams[name]
        owners: dict[str, int] = {}
        events = stream.received if name == "half" else stream.acknowledged + stream.received
        return sorted({e.detail for e in events if owners.setdefault(e.detail, e.number) != e.number})

    def out_of_order(self) -> list[int]:
        """Acknowledged messages that arrived first after a later one of their key. A failed send may be stored at any time."""
        stream = self.streams["keyed"]
        acknowledged = numbers(stream.acknowledged)
        newest = [-1] * KEYS
        late = []
        for number in stream.first_received():
            if number in acknowledged:
                if number < newest[number % KEYS]:
                    late.append(number)
                newest[number % KEYS] = max(number, newest[number % KEYS])
        return late

    def stored_twice(self, name: str) -> list[int]:
        first = self.streams[name].first_received()
        return sorted({e.number for e in self.streams[name].received if e.detail != first[e.number].detail})
