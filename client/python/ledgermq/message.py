"""Messages: how a program's are handed to the library, and what a received one looks like."""

import contextlib
import ctypes
import dataclasses
import math
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from typing import NamedTuple

from .errors import Error, Status
from .library import as_bytes, as_text, from_text, lib, lmq_queue
lazy from .consumer import Consumer

DURABILITIES = ("", "strict", "majority", "async")  # by lmq_durability


class Queue(NamedTuple):
    """One queue of a topic at one broker group."""

    topic: str
    broker: str
    id: int

    def in_c(self) -> lmq_queue:
        return lmq_queue(as_text(self.topic), as_text(self.broker), self.id)


@dataclasses.dataclass
class Message:
    """A received message. `id` was given by the sending client, `offset_id` by the broker, which can find it by that.

    One that came from a consumer wants ack() or retry(), in any thread; the loops of Client.consume do it themselves.
    """

    topic: str
    body: bytes
    tag: str
    keys: str  # separated by blanks
    sharding_key: str  # messages with the same one are in the same queue
    properties: dict[str, str]  # also those that clients and brokers add
    id: str
    offset_id: str
    queue: Queue
    offset: int  # its place in the queue
    born: datetime  # by the sender's clock
    stored: datetime  # by the broker's
    tries: int  # how often it has been given back
    damaged: bool  # the body is not what was sent, but the bytes that the broker has
    _token: int = dataclasses.field(default=0, repr=False, compare=False)
    _consumer: Consumer | None = dataclasses.field(default=None, repr=False, compare=False)

    @property
    def text(self) -> str:
        return self.body.decode()

    def ack(self) -> bool:
        """The group is done with it. False: it comes, or came, again all the same. It was finished already, out for
        longer than consumeTimeoutMillis, or its queue belongs to another member of the group now."""
        return self._finish(None)

    def retry(self, delay: float = 0) -> bool:
        """Give it back: it comes again after so many seconds; 0: after the usual time. False: as in ack()."""
        return self._finish(delay)

    def _finish(self, delay: float | None) -> bool:
        consumer, self._consumer = self._consumer, None
        return consumer is not None and consumer.finish(self._token, delay)


def received(pointer: int | None, consumer: Consumer | None = None) -> Message:
    """Copies what the library has; the pointer stays the caller's."""
    size = ctypes.c_size_t()
    body = lib.lmq_message_body(pointer, ctypes.byref(size))
    topic = from_text(lib.lmq_message_topic(pointer))
    return Message(
        topic=topic,
        body=ctypes.string_at(body, size.value) if size.value else b"",
        tag=from_text(lib.lmq_message_tag(pointer)),
        keys=from_text(lib.lmq_message_keys(pointer)),
        sharding_key=from_text(lib.lmq_message_sharding_key(pointer)),
        properties=dict(_properties(pointer)),
        id=from_text(lib.lmq_message_id(pointer)),
        offset_id=from_text(lib.lmq_message_offset_id(pointer)),
        queue=Queue(topic, from_text(lib.lmq_message_broker(pointer)), lib.lmq_message_queue_id(pointer)),
        offset=lib.lmq_message_queue_offset(pointer),
        born=as_time(lib.lmq_message_born_ms(pointer)),
        stored=as_time(lib.lmq_message_store_ms(pointer)),
        tries=lib.lmq_message_reconsume_times(pointer),
        damaged=lib.lmq_message_is_raw(pointer),
        _token=lib.lmq_message_token(pointer),
        _consumer=consumer,
    )


def _properties(pointer: int | None) -> Iterator[tuple[str, str]]:
    value, i = ctypes.c_char_p(), 0
    while name := lib.lmq_message_property_at(pointer, i, ctypes.byref(value)):
        yield from_text(name), from_text(value.value or b"")
        i += 1


def as_time(ms: int) -> datetime:
    """Clocks of others may say anything."""
    try:
        return datetime.fromtimestamp(ms / 1000, UTC)
    except (OverflowError, ValueError, OSError):
        return datetime.fromtimestamp(0, UTC)


def _put(pointer: int, function: str, what: str, *values: object) -> None:
    if getattr(lib, function)(pointer, *values) != 0:
        raise Error(Status.INVALID, f"{what} is not allowed, or too long")


def describe(pointer: int, tag: str, keys: str, properties: Mapping[str, str] | None, timeout: float) -> None:
    """Sets the tag, keys, properties and timeout of a message that is to be sent."""
    if tag:
        _put(pointer, "lmq_message_set_tag", f"the tag {tag!r}", as_text(tag))
    if keys:
        _put(pointer, "lmq_message_set_keys", f"the keys {keys!r}", as_text(keys))
    for name, value in (properties or {}).items():
        _put(pointer, "lmq_message_set_property", f"the property {name!r}: {value!r}", as_text(name), as_text(value))
    if timeout:
        lib.lmq_message_set_timeout(pointer, max(1, int(timeout * 1000)))


@contextlib.contextmanager
def made(
    topic: str,
    body: bytes | str,
    *,
    keys: str = "",
    tag: str = "",
    properties: Mapping[str, str] | None = None,
    sharding_key: str = "",
    queue: tuple[str, int] | None = None,
    delay: float = 0,
    deliver_at: datetime | None = None,
    delay_level: int = 0,
    timeout: float = 0,
    durability: str = "",
) -> Iterator[int]:
    """A message for the library, for as long as the block runs."""
    if sum(map(bool, (delay, deliver_at, delay_level))) > 1:
        raise Error(Status.INVALID, "delay, deliver_at and delay_level exclude each other")
    data = as_bytes(body)
    pointer = lib.lmq_message_new(as_text(topic), data, len(data))
    if not pointer:
        raise Error(Status.INVALID, f"no message: the topic {topic!r} is empty, or {len(data)} bytes are too many")

    def put(function: str, what: str, *values: object) -> None:
        _put(pointer, function, what, *values)

    try:
        describe(pointer, tag, keys, properties, timeout)
        if sharding_key:
            put("lmq_message_set_sharding_key", f"the sharding key {sharding_key!r}", as_text(sharding_key))
        if queue:
            put("lmq_message_set_queue", f"the queue {queue!r}", as_text(queue[0]), queue[1])
        if delay:
            put("lmq_message_set_delay", f"a delay of {delay!r} s", max(1, int(delay * 1000)))
        if deliver_at:
            at_ms = math.ceil(deliver_at.timestamp() * 1000)
            put("lmq_message_set_deliver_at", f"delivery at {deliver_at}", at_ms)
        if delay_level:
            put("lmq_message_set_delay_level", f"the delay level {delay_level!r}", delay_level)
        if durability:
            number = DURABILITIES.index(durability) if durability in DURABILITIES else -1
            put("lmq_message_set_durability", f"the durability {durability!r}", number)
        yield pointer
    finally:
        lib.lmq_message_free(pointer)
