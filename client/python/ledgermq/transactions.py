"""Messages that are delivered if, and only if, a transaction of the program is committed. Client is who calls this.

The program's transaction runs on the thread that sends, which is where its database connection works, and the library
waits for the decision on another. It cannot simply call Python on the first: an exception that comes before the first
line of such a callback, as Ctrl-C does, makes ctypes answer with a random number, and that would be the decision.
"""

import contextlib
import enum
import logging
import threading
from collections.abc import Callable, Iterator
from ctypes import CFUNCTYPE, c_char_p, c_int, c_void_p
from queue import SimpleQueue
from typing import Any

from .errors import Error, Status
from .handle import Handle
from .library import call, from_text, lib
from .message import Message, received

CHECK = CFUNCTYPE(c_int, c_void_p, c_void_p)  # lmq_check_callback
TRANSACTION = CFUNCTYPE(c_int, c_void_p, c_char_p)  # lmq_transaction

log = logging.getLogger("ledgermq")
_thread = threading.local()  # .producers: those whose callbacks run there


class Decision(enum.Enum):
    """What became of a transaction."""

    UNDECIDED = 0  # nobody knows yet: the broker asks later, and again
    COMMIT = 1  # deliver the message
    ROLLBACK = 2  # drop it


Check = Callable[[Message], Decision]
Transaction = Callable[[str], Decision]


def send(producer: Handle, message: contextlib.AbstractContextManager[int], transaction: Transaction) -> Decision:
    """Client.send_in_transaction. When it is interrupted, the other thread still ends by itself, and close() waits for it.
    These queues cannot be broken by an exception in the middle of a call, as Python's locks and futures can."""
    events: SimpleQueue[Any] = SimpleQueue()  # the message's id when the broker has it; in the end None or an exception
    decisions: SimpleQueue[Decision] = SimpleQueue()  # the first one counts

    def decide(_: object, message_id: bytes) -> int:
        events.put(from_text(message_id))
        return decisions.get().value

    def work() -> None:
        try:
            with message as m, producer as p:
                call(lib.lmq_producer_send_in_transaction, p, m, TRANSACTION(decide), None)
            events.put(None)
        except BaseException as error:
            events.put(error)

    decision = Decision.UNDECIDED
    try:
        threading.Thread(target=work, name="ledgermq-transaction").start()
        event = events.get()
        if isinstance(event, str):
            decision = _run(producer, transaction, event)
            decisions.put(decision)
            event = events.get()
    except BaseException:
        decisions.put(Decision.UNDECIDED)
        raise
    if event:
        raise event
    return decision


def _run(producer: Handle, transaction: Transaction, message_id: str) -> Decision:
    try:
        with _callback_of(producer):
            return _decision(transaction(message_id))
    except Exception:
        log.exception("the transaction of message %s has failed; the broker will ask about it", message_id)
        raise


def answer_checks(producer: Handle, check: Check) -> None:
    """Brokers ask `check` from now on, on a thread of the library's."""

    def answer(_: object, message: int) -> int:
        try:
            with _callback_of(producer):
                return _decision(check(received(message))).value
        except BaseException:  # there is nobody above us who could take it
            log.exception("the check of a transaction has failed; the broker will ask again")
            return Decision.UNDECIDED.value

    callback = CHECK(answer)
    producer.lend(callback)
    with producer as p:
        lib.lmq_producer_on_check(p, callback, None)


@contextlib.contextmanager
def _callback_of(producer: Handle) -> Iterator[None]:
    before = getattr(_thread, "producers", ())
    _thread.producers = (*before, producer)
    try:
        yield
    finally:
        _thread.producers = before


def refuse_in_callback(producer: Handle) -> None:
    """Who closes a producer waits for its transactions and checks: one of them would wait for itself."""
    if producer in getattr(_thread, "producers", ()):
        raise Error(Status.INVALID, "a transaction, or a check, cannot close its own client")


def _decision(value: object) -> Decision:
    """A forgotten `return` must not decide anything, nor must True, which equals 1."""
    if not isinstance(value, Decision):
        raise TypeError(f"COMMIT, ROLLBACK or UNDECIDED of ledgermq.Decision is wanted, not {value!r}")
    return value
