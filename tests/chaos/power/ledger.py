"""The checker: what the cluster has promised, and whether what can be read from it keeps those promises.

It shares no code with the product and does no I/O. Times are seconds on the monotonic clock of the test.
"""

import hashlib
import math
from dataclasses import dataclass, field
from itertools import pairwise

NUMBER_BYTES = 8


class Failure(Exception):
    """Something that the verdict counts against the product."""


class Lost(Failure):
    """An acknowledged message or consumer offset is gone, and nothing has allowed that."""


class Wrong(Failure):
    """A message is damaged, stored twice, out of order, or was never sent."""


@dataclass
class Message:
    sent_at: float
    strict: bool
    acknowledged: bool = False
    promised_at: float = math.inf  # when it was acknowledged or read
    stored_at: float = math.inf  # the same, but a spool's acknowledgement does not count
    verified_at: float = -math.inf
    offset: int | None = None
    position: int | None = None  # in the log


@dataclass(frozen=True)
class AllowedLoss:
    """What one event may have taken: the end of the log, behind both a time and a position."""

    happened_at: float
    stored_after: float
    from_position: int = 0
    strict_too: bool = True

    def covers(self, message: Message) -> bool:
        """A message that has been read since the event has survived it, and is no longer covered."""
        return (
            max(message.sent_at, message.verified_at) < self.happened_at
            and message.stored_at > self.stored_after
            and (message.position is None or message.position >= self.from_position)
            and (self.strict_too or not message.strict)
        )


@dataclass
class Reading:
    """One look at a queue. It has the offsets from `first` to before `end`; those from `start` on were read."""

    began_at: float
    ended_at: float
    first: int
    start: int
    end: int
    bodies: dict[int, tuple[bytes, int]]  # by offset, each with its position in the log
    log_end: int
    consumer_offset: int = 0
    spool_is_empty: bool = True


@dataclass
class Stream:
    """The messages of one producer, which sends each number once, in order, to a queue of its own."""

    name: str
    queue: int
    strict: bool
    max_bytes: int
    topic: str = "orders"
    group: str = "auditors"
    sent_to: str = ""  # the topic of its sends, if they reach `topic` as dead letters or as a light queue
    sent: list[Message] = field(default_factory=list)
    promised: set[int] = field(default_factory=set)
    read_up_to: int = 0  # the offset that the consumer group has last tried to commit
    consumer_commit: Message | None = None  # that commit, if it was acknowledged

    def body(self, number: int) -> bytes:
        size = self.max_bytes - number * 7919 % self.max_bytes
        return number.to_bytes(NUMBER_BYTES) + hashlib.shake_128(f"{self.name} {number}".encode()).digest(size)


class Ledger:
    """Retention may delete what lies more than `retained_bytes` before the end of the log; with `retains_unread`, only if
    the consumer group has read it too."""

    def __init__(self, retained_bytes: int, retains_unread: bool = False) -> None:
        self.retained_bytes, self.retains_unread = retained_bytes, retains_unread
        self.allowed: list[AllowedLoss] = []
        self.synced_before = -math.inf  # all that was stored earlier is synced, because a strict message followed it
        self.counts = {"acknowledged": 0, "spooled": 0, "lost as allowed": 0, "deleted by retention": 0}

    def note_send(self, stream: Stream, now: float) -> int:
        stream.sent.append(Message(now, stream.strict))
        return len(stream.sent) - 1

    def note_acknowledgement(self, stream: Stream, number: int, now: float, offset: int, position: int) -> None:
        """The offset is -1 if the message is only in the spool."""
        message = stream.sent[number]
        message.acknowledged, message.promised_at = True, now
        stream.promised.add(number)
        self.counts["acknowledged"] += 1
        self.counts["spooled"] += offset < 0
        if offset >= 0:
            message.stored_at, message.offset, message.position = now, offset, position
            if message.strict:
                self.synced_before = max(self.synced_before, message.sent_at)

    def check(self, stream: Stream, reading: Reading) -> None:
        """Raises Lost or Wrong. What has been read counts as promised from now on, for consumers have seen it."""
        numbers = {offset: self.identify(stream, offset, body) for offset, (body, _) in reading.bodies.items()}
        self.check_promises(stream, reading, numbers)
        for offset, number in numbers.items():
            message = stream.sent[number]
            if message.offset not in (None, offset):
                raise Wrong(f"{stream.name} {number} is at the offset {offset}, and also has the offset {message.offset}")
            if message.offset is None or number not in stream.promised:
                message.promised_at, message.stored_at = reading.began_at, reading.ended_at
            message.offset, message.position, message.verified_at = offset, reading.bodies[offset][1], reading.began_at
            stream.promised.add(number)
        # A send that has failed may be stored at any later time.
        for earlier, later in pairwise(n for _, n in sorted(numbers.items()) if stream.sent[n].acknowledged):
            if later < earlier:
                raise Wrong(f"{stream.name} {later} is stored behind {earlier}")
        commit = stream.consumer_commit
        if commit and reading.consumer_offset < stream.read_up_to and not self.may_be_lost(commit):
            raise Lost(f"the consumer offset of {stream.name} is {reading.consumer_offset}, not {stream.read_up_to}")

    def identify(self, stream: Stream, offset: int, body: bytes) -> int:
        number = int.from_bytes(body[:NUMBER_BYTES])
        if number >= len(stream.sent) or body != stream.body(number):
            raise Wrong(f"the message at the offset {offset} of {stream.name} is damaged or was never sent: {body[:24]!r}")
        return number

    def check_promises(self, stream: Stream, reading: Reading, numbers: dict[int, int]) -> None:
        found, lost = set(numbers.values()), []
        for number in sorted(stream.promised):
            message = stream.sent[number]
            if message.offset is None:
                kept = number in found or not reading.spool_is_empty
            else:
                kept = reading.first <= message.offset < reading.start or numbers.get(message.offset) == number
            if kept or message.promised_at >= reading.began_at:
                continue
            if self.has_expired(stream, message, reading):
                self.counts["deleted by retention"] += 1
            elif self.may_be_lost(message):
                self.counts["lost as allowed"] += 1
                message.offset = message.position = None
            else:
                lost.append(number)
            stream.promised.remove(number)
        if lost:
            raise Lost(
                f"{len(lost)} messages of {stream.name} are gone, from the number {lost[0]} to {lost[-1]}. The queue has the "
                f"offsets from {reading.first} to before {reading.end}, and the log ends at {reading.log_end}. The first "
                f"that is gone: {stream.sent[lost[0]]}"
            )

    def has_expired(self, stream: Stream, message: Message, reading: Reading) -> bool:
        if message.offset is None or message.position is None or message.offset >= reading.first:
            return False
        is_held = self.retains_unread and message.offset >= stream.read_up_to
        return reading.log_end - message.position >= self.retained_bytes and not is_held

    def may_be_lost(self, message: Message) -> bool:
        return any(loss.covers(message) for loss in reversed(self.allowed))
