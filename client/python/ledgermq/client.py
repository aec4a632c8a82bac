"""Client: the connection of a program to a cluster, and everything it does with messages."""

import contextlib
import ctypes
import os
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from . import replies, transactions
from .admin import Admin
from .consumer import Consumer, handling
from .errors import Error, Status
from .handle import Handle
from .library import as_text, call, from_text, lib, lmq_send_result, lmq_spool_counters, lmq_trace_counters
from .message import DURABILITIES, Message, Queue, describe, made
from .request import Answer, request
from .transactions import Check, Decision, Transaction

LOG_LEVELS = ("debug", "info", "warn", "error", "nothing")
SEND_STATUS = ("ok", "flush disk timeout", "flush slave timeout", "slave not available", "spooled")
BATCH_MAX = 30000  # the broker's limit


class SendResult(NamedTuple):
    """Where a message is now. LedgerMQ's `status` is always "ok", and `durability` says how safe it is.

    With enableLocalSpool=True it may be "spooled": the message is on this machine's disk, and has no offset yet."""

    id: str
    offset_id: str
    broker: str
    queue: int
    offset: int
    status: str
    recall_handle: str  # for Client.recall; "": the message was not delayed
    durability: str  # "strict", "majority" or "async"; "": a broker of RocketMQ


class Client:
    """`nameservers`: "host:port;host:port", by default those of the environment's NAMESRV_ADDR, as for mqadmin.

    `settings` have RocketMQ's names, e.g. sendMsgTimeout=10000; Client.settings() lists them. All methods may be called
    from any thread. `admin` is for operators. `group` and `check` are for send_in_transaction;
    a client with a `check` answers brokers until it is closed.
    """

    def __init__(self, nameservers: str = "", *, group: str = "python", check: Check | None = None, **settings: object) -> None:
        nameservers = nameservers or os.environ.get("NAMESRV_ADDR", "")
        options = lib.lmq_options_new()
        try:
            for name, value in {"namesrvAddr": nameservers, **settings}.items():
                call(lib.lmq_options_set, options, as_text(name), as_text(str(value)))
            self._handle = Handle(lib.lmq_client_new, lib.lmq_client_free, options)
        finally:
            lib.lmq_options_free(options)
        self._producer = Handle(lib.lmq_producer_new, lib.lmq_producer_free, as_text(group), parent=self._handle)
        self._has_check = check is not None
        if check:
            transactions.answer_checks(self._producer, check)
        self.admin = Admin(self._handle)

    @staticmethod
    def settings() -> list[str]:
        """Each as "name (default) meaning"."""
        found: list[str] = []
        while line := lib.lmq_options_describe(len(found)):
            found.append(line.decode())
        return found

    def has_no_nameserver(self) -> bool:
        """The alarm NoNameserver is on: none answers. The client goes on with the brokers that it knows."""
        with self._handle as client:
            return bool(lib.lmq_client_has_no_nameserver(client))

    def trace_counters(self) -> dict[str, int]:
        """With enableMsgTrace=True: how many trace records are sent, dropped and waiting."""
        out = lmq_trace_counters()
        with self._handle as client:
            lib.lmq_client_count_traces_sized(client, ctypes.byref(out), ctypes.sizeof(out))
        return {name: getattr(out, name) for name, *_ in out._fields_}

    def spool_counters(self) -> dict[str, int]:
        """With enableLocalSpool=True: waiting, oldest_age_ms, refused, ...: lmq_spool_counters in ledgermq.h."""
        out = lmq_spool_counters()
        with self._handle as client:
            lib.lmq_client_count_spool_sized(client, ctypes.byref(out), ctypes.sizeof(out))
        return {name: getattr(out, name) for name, *_ in out._fields_}

    def drain_spool(self, timeout: float) -> bool:
        """Wait so many seconds at most until the spool is empty. False: it is not."""
        end = time.monotonic() + timeout
        while True:  # in short steps, so that Ctrl-C is heard
            with self._handle as client:
                empty = lib.lmq_client_drain_spool(client, 100 if timeout > 0 else 0) == Status.OK
            if empty or time.monotonic() >= end:
                return empty

    def close(self) -> None:
        """Closes its consumers too. Done at the end of a `with`, and of the program."""
        transactions.refuse_in_callback(self._producer)
        self._handle.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    # ---- sending ----

    def send(self, topic: str, body: bytes | str, **options: Any) -> SendResult:
        """Returns when the broker has the message; Error when it does not say so within the timeout.

        keys="42 43"               to search for it, separated by blanks
        tag="new"                  consumers can ask for some tags only
        properties={"a": "b"}
        sharding_key="customer 7"  messages with the same key go to one queue, in order
        queue=("broker-a", 0)      exactly there
        delay=60                   seconds until consumers get it
        deliver_at=datetime(...)   when they get it, by the broker's clock
        delay_level=3              RocketMQ 4 knows only these: 1 to 18 are 1 s, 5 s, 10 s, ..., 2 h
        timeout=10                 seconds, instead of sendMsgTimeout
        durability="async"         what to wait for: "strict", "majority" or "async"; else as topic or broker say
        """
        result = lmq_send_result()
        with made(topic, body, **options) as message, self._producer as producer:
            call(lib.lmq_producer_send_sized, producer, message, ctypes.byref(result), ctypes.sizeof(result))
        return _sent(result)

    def send_batch(self, topic: str, bodies: Iterable[bytes | str], **options: Any) -> SendResult:
        """All to one queue, one behind the other, or none; much faster than one by one. The result: of the first."""
        result = lmq_send_result()
        with contextlib.ExitStack() as stack:
            messages = [stack.enter_context(made(topic, body, **options)) for body in bodies]
            if not 0 < len(messages) <= BATCH_MAX:
                raise Error(Status.INVALID, f"a batch has 1 to {BATCH_MAX} messages, not {len(messages)}")
            array = (ctypes.c_void_p * len(messages))(*messages)
            with self._producer as producer:
                call(lib.lmq_producer_send_batch_sized, producer, array, len(messages), ctypes.byref(result),
                     ctypes.sizeof(result))
        return _sent(result)

    def send_in_transaction(
        self, topic: str, body: bytes | str, transaction: Transaction, **options: Any
    ) -> Decision:
        """Consumers get the message if, and only if, a transaction of the program is committed, in its database, say.

        The broker stores the message and shows it to nobody. Then transaction(message_id) runs, on this thread; it keeps
        the id together with what it changes, and returns a Decision. When none arrives at the broker, because the program
        has died, say, the broker asks a living client of the same `group`: its check(message) looks whether message.id is
        there. So each client of the group has to have a `check`. It runs on a thread of its own.

        An exception in either means UNDECIDED and is logged; that of `transaction` comes out here, too. After any other
        Error, the program's database has the last word if it knows of the transaction: do not send again.
        """
        if not self._has_check:
            raise Error(Status.INVALID, "who sends in transactions has to answer for them: Client(check=...)")
        return transactions.send(self._producer, made(topic, body, **options), transaction)

    def send_request(self, topic: str, body: bytes | str, *, timeout: float = 3, **options: Any) -> Message:
        """Sends a message and returns the first reply of a consumer. The options are those of send().

        Error with TIMEOUT: no reply came within `timeout` seconds; the request may still be consumed. Error with CLOSED:
        another thread has closed the client. A request is never spooled."""
        return replies.request(self._producer, made(topic, body, **options), timeout)

    def send_reply(
        self,
        request: Message,
        body: bytes | str,
        *,
        tag: str = "",
        keys: str = "",
        properties: Mapping[str, str] | None = None,
        timeout: float = 0,
    ) -> None:
        """Replies to a message that was sent as a request, and returns when the requester's client has the reply.

        Error with INVALID: the message is not a request. Error with REFUSED: the requester is no longer connected."""
        with replies.reply_to(request, body) as message:
            describe(message, tag, keys, properties, timeout)
            with self._producer as producer:
                call(lib.lmq_producer_send_sized, producer, message, None, 0)

    def recall(self, handle: str) -> None:
        """Take back a message that is not delivered yet: `recall_handle` of its send. Error with REFUSED: it is too late."""
        with self._producer as producer:
            call(lib.lmq_producer_recall, producer, as_text(handle))

    # ---- consuming ----

    def consume(
        self,
        topics: str | Iterable[str],
        *,
        group: str,
        limit: int | None = None,
        idle: float | None = None,
        **options: Any,
    ) -> Iterator[Message]:
        """One message after the other, for ever, or until there were `limit`, or none came for `idle` seconds.

        The group is done with a message when the loop asks for the next one. A loop that is left in the middle, by an
        exception or `break`, gives its message back; call ack() before a `break`. The options are those of consumer().
        """
        for messages in self._batches(topics, 1, limit, idle, group=group, **options):
            yield messages[0]

    def consume_batches(
        self, topics: str | Iterable[str], *, group: str, size: int = 32, idle: float | None = None, **options: Any
    ) -> Iterator[list[Message]]:
        """The same with 1 to `size` messages of one queue at a time."""
        return self._batches(topics, size, None, idle, group=group, **options)

    def _batches(
        self, topics: str | Iterable[str], size: int, limit: int | None, idle: float | None, **options: Any
    ) -> Iterator[list[Message]]:
        with self.consumer(topics, **options) as consumer:
            while limit is None or limit > 0:
                messages = consumer.poll(size, idle)
                if not messages:
                    return
                with handling(messages):
                    yield messages
                limit = None if limit is None else limit - 1

    def consumer(
        self,
        topics: str | Iterable[str],
        *,
        group: str,
        tags: str = "*",
        sql: str | None = None,
        orderly: bool = False,
        broadcast: bool = False,
        queues: Iterable[Queue] | None = None,
        once: str | None = None,
        shared: bool = False,
    ) -> Consumer:
        """For programs that fetch with poll() and acknowledge each message themselves.

        tags="new || paid"  only messages with one of these
        sql="amount > 100"  or only those whose properties fit this condition
        orderly=True        the next message of a queue comes when the one before is done; of a sharding key, if the
                            client has the setting consumeOrder="KEY"
        broadcast=True      every member of the group gets everything
        queues=[...]        exactly these, instead of a share: see Consumer.assign
        once="KEYS"         no message whose value of this property the group has finished on this machine already;
                            "UNIQ_KEY" is the message id
        shared=True         POP: all members receive from all queues, and the broker leases each message to one of them;
                            with orderly=True, each sharding key. It excludes broadcast, queues and once.
        """
        return Consumer(self._handle, topics, group, tags, sql, orderly, broadcast, queues, once, shared)

    # ---- anything else ----

    def request(self, to: str, code: int, fields: Mapping[str, object] | None = None, **options: Any) -> Answer:
        """Any request of RocketMQ's protocol. `to`: "host:port", the name of a broker group, or "" for a nameserver.
        Options: body=b"...", timeout=5."""
        return request(self._handle, to, code, fields, **options)


def _sent(r: lmq_send_result) -> SendResult:
    ids = r.message_id.decode(), r.offset_id.decode()
    place = from_text(r.broker), r.queue_id, r.queue_offset
    return SendResult(*ids, *place, SEND_STATUS[r.status], r.recall_handle.decode(), DURABILITIES[r.durability])


def log_level(level: str) -> None:
    """What the library writes to stderr: "debug", "info", "warn" (the default), "error" or "nothing".

    To be called before the first Client is made."""
    lib.lmq_log_to(None, None, LOG_LEVELS.index(level))
