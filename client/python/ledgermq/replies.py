"""Request-reply, for Client.send_request and Client.send_reply.

A request uses the library's asynchronous call and waits in Python, so that Ctrl-C and close() end the wait at once.
"""

import contextlib
import ctypes
import itertools
import math
from collections.abc import Iterator
from queue import SimpleQueue
from typing import Any

from .errors import Error, Status
from .handle import Handle
from .library import ERROR, as_bytes, call, lib
from .message import Message, made, received

TIMEOUT_MAX_MS = 2**32 - 1
REQUEST_PROPERTIES = ("CLUSTER", "CORRELATION_ID", "REPLY_TO_CLIENT", "TTL")

_numbers = itertools.count(1)
_waiting: dict[int, SimpleQueue[Message | Exception]] = {}  # by the number that the callback gets as its argument


def _end_request(number: int, reply: int | None, error: Any) -> None:
    outcome = _waiting.get(number)
    if outcome is None:  # the caller was interrupted
        return
    try:
        if error:
            raise Error(error[0].status, error[0].text.decode("utf-8", "replace"), error[0].answer)
        outcome.put(received(reply))
    except Exception as failure:  # raised again on the thread that waits
        outcome.put(failure)


_CALLBACK = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_void_p, ERROR)(_end_request)  # lmq_reply_callback


def request(producer: Handle, message: contextlib.AbstractContextManager[int], timeout: float) -> Message:
    """Sends the message and waits up to `timeout` seconds for the reply."""
    if not 0 < timeout * 1000 <= TIMEOUT_MAX_MS:
        raise Error(Status.INVALID, f"a request's timeout is above 0 and at most {TIMEOUT_MAX_MS // 1000} s, not {timeout!r}")
    number = next(_numbers)
    try:
        _waiting[number] = SimpleQueue()
        with message as m, producer as p:
            call(lib.lmq_producer_request_async, p, m, math.ceil(timeout * 1000), _CALLBACK, number)
        outcome = _waiting[number].get()
    finally:
        _waiting.pop(number, None)
    if isinstance(outcome, Exception):
        raise outcome
    return outcome


@contextlib.contextmanager
def reply_to(asked: Message, body: bytes | str) -> Iterator[int]:
    """The library's reply to a received request, for as long as the block runs."""
    properties = {name: asked.properties[name] for name in REQUEST_PROPERTIES if asked.properties.get(name)}
    data, out = as_bytes(body), ctypes.c_void_p()
    with made(asked.topic, b"", properties=properties, queue=(asked.queue.broker, 0)) as original:
        call(lib.lmq_message_new_reply, original, data, len(data), ctypes.byref(out))
    try:
        yield out.value or 0
    finally:
        lib.lmq_message_free(out)
