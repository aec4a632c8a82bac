"""Reads queues by offset and finds messages by key, without a consumer group: nothing is acknowledged, nobody else misses anything."""

import ctypes
from datetime import datetime
from typing import Any

from .handle import Handle
from .library import call, lib
from .message import Message, Queue, received

GROUP = "TOOLS_CONSUMER"  # RocketMQ's, for tools


class Found(list[Message]):
    """A list of messages. has_more: the search stopped at a limit, and older messages may match."""

    has_more = False


def read(client: Handle, queue: Queue, offset: int, max: int = 32, wait: float = 0) -> list[Message]:
    """Up to `max` messages from `offset` on, waiting up to `wait` seconds for the first."""
    return _ask(client, lib.lmq_puller_pull, ctypes.byref(queue.in_c()), b"*", offset, max, int(wait * 1000))[0]


def read_matching(client: Handle, queue: Queue, sql: str, offset: int, max: int) -> list[Message]:
    """One pull looks at a limited number of messages, so this pulls until one passes or the queue ends."""
    while True:
        found, after = _ask(client, lib.lmq_puller_pull_sql, ctypes.byref(queue.in_c()), sql.encode(), offset, max, 0)
        if found or after <= offset:
            return found
        offset = after


def search(client: Handle, topic: str, key: str, begin: datetime | None, end: datetime | None, max: int) -> Found:
    begin_ms = round(begin.timestamp() * 1000) if begin else 0
    end_ms = round(end.timestamp() * 1000) if end else 2**63 - 1
    return _ask(client, lib.lmq_puller_search, topic.encode(), key.encode(), begin_ms, end_ms, max)[0]


def _ask(client: Handle, function: Any, *arguments: Any) -> tuple[Found, int]:
    """The messages, and the offset at which to go on."""
    puller = Handle(lib.lmq_puller_new, lib.lmq_puller_free, GROUP.encode(), parent=client)
    pulled = ctypes.c_void_p()
    try:
        with puller as pointer:
            call(function, pointer, *arguments, ctypes.byref(pulled))
        found = Found(received(lib.lmq_pulled_message(pulled, i)) for i in range(lib.lmq_pulled_count(pulled)))
        found.has_more = lib.lmq_pulled_has_more(pulled)
        return found, lib.lmq_pulled_next_offset(pulled)
    finally:
        lib.lmq_pulled_free(pulled)
        puller.close()
