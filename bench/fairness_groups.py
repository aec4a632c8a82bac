"""Pairs of the section "fairness": the latency of a quiet topic's consumer beside a topic with many consumer groups."""

import json
import multiprocessing
import os
import selectors
import socket
import statistics
import struct
import sys
import time
import zlib
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from itertools import batched
from multiprocessing.synchronize import Event
from pathlib import Path

import fairness
from measure import RUN_SECONDS, RUNS, report

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests" / "system" / "lib"))
import brokers

FILTERED_GROUPS = 10_000
GRPC_GROUPS = 100
LARGE_BODY_BYTES = 4_000_000
BUSY_SENDS = "-t busy -s 100 -w 64 -r 2000"
POLL_MS = 15_000
START_WITHIN_S = 120
UPDATE_GROUP = 200
CHANGES_AT_ONCE = 500
ZLIB_FLAGS = 0x301
DATA, HEADERS, SETTINGS, WINDOW_UPDATE = 0, 1, 4, 8  # These are types of HTTP/2's frames.
WINDOW_BYTES = 1 << 30


def quiet_p99_ms(group: fairness.Group) -> float:
    """Measures from the start of a send until its waiting consumer has the message."""
    delays_ms: list[float] = []
    with closing(brokers.Client(group.port)) as producer, closing(brokers.Client(group.port)) as consumer:
        offset = producer.put("quiet", b"first") + 1
        end = time.monotonic() + RUN_SECONDS
        while time.monotonic() < end or len(delays_ms) < 2:
            consumer.send(brokers.PULL, brokers.pull_fields("quiet", 0, offset, suspend_ms=POLL_MS))
            time.sleep(0.01)  # This sets the quiet topic's rate.
            began = time.monotonic()
            offset = producer.put("quiet", b"order") + 1
            if consumer.receive()[0]["code"] != 0:
                raise RuntimeError("the quiet consumer has not got its message")
            delays_ms.append((time.monotonic() - began) * 1000)
    return statistics.quantiles(delays_ms, n=100, method="inclusive")[98]


@contextmanager
def in_background(work: Callable[[Event], None]) -> Iterator[None]:
    """A process of its own keeps the work out of the measured latency. It sets the event when all groups have begun."""
    context = multiprocessing.get_context("fork")
    has_begun = context.Event()
    process = context.Process(target=work, args=(has_begun,))
    process.start()
    try:
        if not has_begun.wait(START_WITHIN_S):
            raise RuntimeError("the heavy load has not begun")
        yield
        if not process.is_alive():
            raise RuntimeError("the heavy load has failed")
    finally:
        process.terminate()
        process.join()


def prepare(group: fairness.Group, count: int) -> None:
    for topic in "quiet", "busy", "large":
        group.admin("updateTopic", "-t", topic, "-r", "1", "-w", "1")
    with closing(brokers.Client(group.port)) as client:
        for names in batched(["readers", *(f"g{number}" for number in range(count))], CHANGES_AT_ONCE, strict=False):
            for name in names:
                client.send(UPDATE_GROUP, body=json.dumps({"groupName": name}).encode())
            for _ in names:
                if (header := client.receive()[0])["code"] != 0:
                    raise RuntimeError(f"a group was not created: {header}")


def compare(name: str, group: fairness.Group, work: Callable[[Event], None]) -> None:
    plain = [fairness.beside(group, BUSY_SENDS, quiet_p99_ms) for _ in range(RUNS)]
    with in_background(work):
        loaded = [fairness.beside(group, BUSY_SENDS, quiet_p99_ms) for _ in range(RUNS)]
    fairness.report_samples(f"p99 beside {name}", loaded, "ms")
    ratios = [a.light / b.light for a, b in zip(loaded, plain, strict=True)]
    report.figure(f"{name} against plain sends", ratios, "times", most=3)


# ---- many groups with filters ----


def wait_with_filters(port: int, kind: str, has_begun: Event) -> None:
    """Each group has a filter of its own, which no message matches, and always has a pull waiting."""
    client = brokers.Client(port, wait_s=60)
    end = int(client.call(brokers.MAX_OFFSET, {"topic": "busy", "queueId": 0})[0]["offset"])
    waiting: dict[int, tuple[int, int]] = {}  # It has the group's number and offset for each request.

    def pull(number: int, offset: int, poll_ms: int = POLL_MS) -> None:
        expression = f"shop = 's{number}'" if kind == "SQL92" else f"s{number}"
        fields = brokers.pull_fields("busy", 0, offset, suspend_ms=poll_ms, group=f"g{number}", tags=expression)
        client.send(brokers.PULL, fields | {"expressionType": kind})
        waiting[client.opaque] = number, offset

    for numbers in batched(range(FILTERED_GROUPS), CHANGES_AT_ONCE, strict=False):  # A first pull is stored in the log.
        for number in numbers:
            pull(number, end, 0)
        for _ in numbers:
            del waiting[client.receive()[0]["opaque"]]
    for number in range(FILTERED_GROUPS):
        pull(number, end)
    has_begun.set()
    while True:
        header = client.receive()[0]
        number, offset = waiting.pop(header["opaque"])
        pull(number, int(header.get("extFields", {}).get("nextBeginOffset", offset)))


def beside_filtered_groups() -> None:
    for kind in "TAG", "SQL92":
        with fairness.running(f"filters-{kind}") as group:
            prepare(group, FILTERED_GROUPS)
            compare(f"{FILTERED_GROUPS:,} groups with {kind}", group, partial(wait_with_filters, group.port, kind))


# ---- large messages for many gRPC groups ----


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def field(number: int, value: bytes) -> bytes:
    return bytes([number << 3 | 2, len(value)]) + value


def start_receive(port: int, group_name: str) -> socket.socket:
    """Sends a ReceiveMessage for one message, with an invisible time of an hour and a poll of 20 s."""
    headers = {
        ":method": "POST",
        ":scheme": "http",
        ":path": "/apache.rocketmq.v2.MessagingService/ReceiveMessage",
        ":authority": "bench",
        "te": "trailers",
        "content-type": "application/grpc",
        "x-mq-client-id": group_name,
        "x-mq-language": "JAVA",
    }
    request = field(1, field(2, group_name.encode())) + field(2, field(1, field(2, b"large")))
    request += b"\x20\x01" + field(5, b"\x08\x90\x1c") + field(7, b"\x08\x14")
    block = b"".join(bytes([0, len(k)]) + k.encode() + bytes([len(v)]) + v.encode() for k, v in headers.items())
    sock = socket.create_connection(("127.0.0.1", port))
    sock.sendall(
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
        + frame(SETTINGS, 0, 0, struct.pack(">HI", 4, WINDOW_BYTES))
        + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW_BYTES))
        + frame(SETTINGS, 1, 0, b"")
        + frame(HEADERS, 4, 1, block)
        + frame(DATA, 1, 1, struct.pack(">BI", 0, len(request)) + request)
    )
    return sock


def read_large_message(sockets: list[socket.socket]) -> None:
    """Returns when each socket has had as many bytes as the body has."""
    left_bytes = dict.fromkeys(sockets, LARGE_BODY_BYTES)
    with selectors.DefaultSelector() as readers:
        for sock in sockets:
            readers.register(sock, selectors.EVENT_READ, sock)
        while readers.get_map():
            ready = readers.select(POLL_MS / 1000)
            if not ready:
                raise RuntimeError(f"{len(readers.get_map())} groups have not got the message")
            for key, _ in ready:
                part = key.data.recv(1 << 20)
                if not part:
                    raise RuntimeError("the broker has closed a connection")
                left_bytes[key.data] -= len(part)
                if left_bytes[key.data] <= 0:
                    readers.unregister(key.data)


def deliver_large_messages(group: fairness.Group, is_compressed: bool, has_begun: Event) -> None:
    """Sends one large message after another, each when all groups have read the one before."""
    producer = brokers.Client(group.port)
    fields = {"a": "producers", "b": "large", "c": "TBW102", "d": 1, "e": 0, "g": 1000, "h": 0, "j": 0}
    while True:
        body = os.urandom(LARGE_BODY_BYTES // 2).hex().encode()
        stored = zlib.compress(body) if is_compressed else body
        sockets = [start_receive(group.grpc_port, f"g{number}") for number in range(GRPC_GROUPS)]
        producer.call(brokers.SEND, fields | {"f": ZLIB_FLAGS if is_compressed else 0}, stored)
        read_large_message(sockets)
        for sock in sockets:
            sock.close()
        has_begun.set()


def beside_large_messages() -> None:
    for name in "compressed", "plain":
        with fairness.running(f"large-{name}") as group:
            prepare(group, GRPC_GROUPS)
            work = partial(deliver_large_messages, group, name == "compressed")
            compare(f"{name} 4 MB to {GRPC_GROUPS} gRPC groups", group, work)


PAIRS: dict[str, Callable[[], None]] = {"filters": beside_filtered_groups, "large": beside_large_messages}
