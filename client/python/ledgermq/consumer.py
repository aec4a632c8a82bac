"""A member of a consumer group that fetches its messages."""

import contextlib
import ctypes
import time
from collections.abc import Iterable, Iterator

from .errors import Error, Status
from .handle import Handle
from .library import as_text, call, lib, lmq_consumer_counters, lmq_once_counters, lmq_queue
from .message import Message, Queue, received

STEP_MS = 100  # Ctrl-C is seen between two waits of the library
BATCH_MAX = 1024
CLUSTERING, BROADCASTING, SHARED = 0, 1, 2
CONSUMED = 0


class Consumer:
    """Made by Client.consumer. What it gave out and what is not acknowledged when it closes comes again."""

    def __init__(
        self, client: Handle, topics: str | Iterable[str], group: str, tags: str, sql: str | None, orderly: bool,
        broadcast: bool, queues: Iterable[Queue] | None, once: str | None, shared: bool = False,
    ) -> None:
        if sql is not None and tags != "*":
            raise Error(Status.INVALID, "tags and sql exclude each other; a condition can ask for TAGS")
        subscribe, expression = (lib.lmq_consumer_subscribe, tags) if sql is None else (lib.lmq_consumer_subscribe_sql, sql)
        if shared and broadcast:
            raise Error(Status.INVALID, "shared and broadcast exclude each other")
        model = SHARED if shared else BROADCASTING if broadcast else CLUSTERING
        self._handle = Handle(lib.lmq_consumer_new, lib.lmq_consumer_free, as_text(group), model, parent=client)
        with self._handle as consumer:
            for topic in [topics] if isinstance(topics, str) else topics:
                call(subscribe, consumer, as_text(topic), as_text(expression))
            if orderly:
                lib.lmq_consumer_set_orderly(consumer)
            if once is not None:
                call(lib.lmq_consumer_set_once, consumer, as_text(once))
            if queues is not None:
                self.assign(queues)
            call(lib.lmq_consumer_start_polling, consumer)

    def poll(self, max: int = 32, wait: float | None = None) -> list[Message]:
        """1 to `max` messages of one queue, or none within `wait` seconds; None: waits for ever."""
        end = None if wait is None else time.monotonic() + wait
        out = (ctypes.c_void_p * min(max, BATCH_MAX))()
        count = ctypes.c_size_t()
        while True:
            left_ms = STEP_MS if end is None else int((end - time.monotonic()) * 1000)
            with self._handle as consumer:
                step_ms = min(STEP_MS, left_ms) if left_ms > 0 else 0
                call(lib.lmq_consumer_poll, consumer, step_ms, out, len(out), ctypes.byref(count))
                if count.value:
                    return [self._take(pointer) for pointer in out[: count.value]]
            if left_ms <= 0:
                return []

    def _take(self, pointer: int | None) -> Message:
        try:
            return received(pointer, self)
        finally:
            lib.lmq_message_free(pointer)

    def finish(self, token: int, delay: float | None) -> bool:
        """For Message.ack (no delay) and Message.retry."""
        try:
            with self._handle as consumer:
                if delay is None:
                    call(lib.lmq_consumer_finish, consumer, token, CONSUMED)
                else:
                    call(lib.lmq_consumer_retry, consumer, token, int(delay * 1000))
        except Error as error:
            if error.status in (Status.NOT_FOUND, Status.CLOSED):
                return False
            raise
        return True

    def assign(self, queues: Iterable[Queue]) -> None:
        """Read exactly these queues of the topics, instead of a share of them. They come and go soon after the call."""
        given = [queue.in_c() for queue in queues]
        with self._handle as consumer:
            call(lib.lmq_consumer_assign, consumer, (lmq_queue * len(given))(*given), len(given))

    def seek(self, queue: Queue, offset: int) -> None:
        """Go on there. Messages of the queue that are out need no ack() any more."""
        with self._handle as consumer:
            call(lib.lmq_consumer_seek, consumer, ctypes.byref(queue.in_c()), offset)

    def commit(self, timeout: float = 5) -> None:
        """Waits until the brokers know how far the group is. They are told every few seconds anyway, and at the end.

        A shared consumer waits until its acknowledgements are committed. Error with IO: one has failed since the last
        call, so its message may come again."""
        with self._handle as consumer:
            call(lib.lmq_consumer_commit, consumer, int(timeout * 1000))

    def counters(self) -> dict[str, int]:
        """ledgermq.h says what they mean: lmq_consumer_counters."""
        out = lmq_consumer_counters()
        with self._handle as consumer:
            lib.lmq_consumer_count_sized(consumer, ctypes.byref(out), ctypes.sizeof(out))
        return {name: getattr(out, name) for name, *_ in out._fields_}

    def once_counters(self) -> dict[str, int]:
        """Of a consumer made with `once`: lmq_once_counters."""
        out = lmq_once_counters()
        with self._handle as consumer:
            lib.lmq_consumer_count_once_sized(consumer, ctypes.byref(out), ctypes.sizeof(out))
        return {name: getattr(out, name) for name, *_ in out._fields_}

    def close(self) -> None:
        self._handle.close()

    def __enter__(self) -> Consumer:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


@contextlib.contextmanager
def handling(messages: list[Message]) -> Iterator[None]:
    """Acknowledges them after the block. When it is left in another way, they come again as soon as the consumer closes."""
    yield
    for message in messages:
        message.ack()
