"""The producers that keep a cluster busy, and the reader that shows the ledger what the cluster has."""

import contextlib
import json
import threading
import time
import zlib
from collections.abc import Callable, Iterator
from typing import Any

from cluster import ANSWER_S, CLIENT_PORT, GROUP, RECOVERY_S, SPOOL_PORT, TOPIC, Cluster, Stuck
from ledger import Message, Reading, Stream, Wrong

# isort: split
# cluster.py has put the folder of this module on the path.
from brokers import MAX_OFFSET, OFFSET_GET, OFFSET_PUT, RAFT_STATUS, SEND, Client, Refused, messages

MIN_OFFSET, ROUTE = 31, 105
OFFSET_MOVED, NO_OFFSET = 21, 22
TOOLS_GROUP = "TOOLS_CONSUMER"  # It is owed nothing.
PAST_THE_LAST_RETRY = {"j": 17, "l": 16}
PAUSE_S = 0.1  # between the sends of one producer
REREAD = 30  # messages before the end of the last audit, at which a short one begins


class Producer:
    """Sends the numbers of one stream, each once. After a failure it connects anew, to the next replica."""

    def __init__(self, load: Load, stream: Stream, connect: Callable[[int], Client]) -> None:
        self.load, self.stream, self.connect = load, stream, connect
        self.client: Client | None = None
        self.connections = stream.queue
        self.waits_since: float | None = None
        self.sending = threading.Lock()  # whoever holds it makes the producer pause

    def send(self) -> bool:
        load, stream, ledger = self.load, self.stream, self.load.cluster.ledger
        self.waits_since = self.waits_since or time.monotonic()
        try:
            if not self.client:
                self.connections += 1
                self.client = self.connect(self.connections)
            with load.lock:
                number = ledger.note_send(stream, time.monotonic())
            properties = f"UNIQ_KEY\1{zlib.crc32(stream.name.encode()):08X}{number:024X}\2TAGS\1{stream.name}\2"
            properties += "LMQ_DURABILITY\1strict\2" * load.asks_strict(stream)
            properties += f"INNER_MULTI_DISPATCH\1{stream.topic}\2" * stream.topic.startswith("%LMQ%")
            fields = {"a": "producers", "b": stream.sent_to or stream.topic, "c": "TBW102", "d": 4, "e": stream.queue}
            fields |= {"f": 0, "h": 0} | (PAST_THE_LAST_RETRY if stream.topic.startswith("%DLQ%") else {"j": 0})
            answer = self.client.call(SEND, fields | {"g": int(time.time() * 1000), "i": properties}, stream.body(number))[0]
        except (OSError, Refused):
            self.close()
            return False
        now, offset, message_id = time.monotonic(), int(answer["queueOffset"]), answer["msgId"]
        with load.lock:
            ledger.note_acknowledgement(stream, number, now, offset, int(message_id[16:], 16))
            if stream is load.strict:  # the id of a message names the port of the leader that has stored it
                load.on_acknowledgement(now, now - self.waits_since, int(message_id[8:16], 16) - CLIENT_PORT)
        self.waits_since = None
        return True

    def run(self, pause_s: float) -> None:
        while not self.load.stopping.wait(pause_s):
            with self.sending:
                self.send()
        self.close()

    def close(self) -> None:
        if self.client:
            self.client.close()
        self.client = None


class Load:
    """on_acknowledgement is called for each strict message, with the time, the producer's wait, and the leader."""

    def __init__(self, cluster: Cluster, on_acknowledgement: Callable[[float, float, int], None]) -> None:
        self.cluster, self.on_acknowledgement = cluster, on_acknowledgement
        self.lock, self.stopping = threading.Lock(), threading.Event()
        self.strict = Stream("strict", 0, strict=True, max_bytes=6000)
        self.default = Stream("default", 1, strict=not cluster.profile.async_flush, max_bytes=6000)
        self.spooled = Stream("spooled", 2, strict=True, max_bytes=3000)
        self.bulk = Stream("bulk", 3, strict=True, max_bytes=400_000)
        self.watched = Stream("watched", 4, strict=self.default.strict, max_bytes=16)  # by consumers.py
        self.audited_at: dict[str, float] = {}
        self.spool_producer = Producer(self, self.spooled, self.connect_spool)
        self.producers = {s.name: Producer(self, s, self.connect_replica) for s in (self.strict, self.default, self.watched)}
        self.producers[self.spooled.name] = self.spool_producer
        self.threads = [
            threading.Thread(target=producer.run, args=[PAUSE_S / 2 if producer.stream is self.default else PAUSE_S])
            for producer in self.producers.values()
        ]
        for thread in self.threads:
            thread.start()

    def streams(self) -> list[Stream]:
        return [self.strict, self.default, self.spooled, self.bulk, self.watched]

    def asks_strict(self, stream: Stream) -> bool:
        """Two streams name no class, so they get what flushDiskType promises."""
        return stream is not self.default and stream is not self.watched

    def connect_replica(self, attempt: int) -> Client:
        return self.cluster.connect(self.cluster.replicas[attempt % 3])

    def connect_spool(self, _attempt: int) -> Client:
        with contextlib.closing(Client(SPOOL_PORT, ANSWER_S)) as client:
            route = json.loads(client.call(ROUTE, {"topic": TOPIC, "acceptStandardJsonOnly": "true"})[1])
        for broker in route["brokerDatas"]:
            if broker["brokerName"] == GROUP:
                return Client(int(broker["brokerAddrs"]["0"].split(":")[1]), ANSWER_S)
        raise ConnectionError("mqspool has no route yet")

    def stop(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def await_acknowledgements(self, stream: Stream, count: int) -> None:
        first, give_up = len(stream.sent), time.monotonic() + RECOVERY_S
        while sum(message.acknowledged for message in stream.sent[first:]) < count:
            self.cluster.check_processes()
            if time.monotonic() > give_up:
                raise Stuck(f"no {count} messages of {stream.name} are acknowledged within {RECOVERY_S} s")
            time.sleep(PAUSE_S / 2)

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            for producer in self.producers.values():
                stack.enter_context(producer.sending)
            yield

    def fill_up_to(self, stream: Stream, offset: int) -> None:
        """Sends without pauses, while the other producers wait, until the stream's queue reaches the offset."""
        producer, give_up = self.producers[stream.name], time.monotonic() + RECOVERY_S
        with self.paused():
            while not (sent := producer.send()) or (stream.sent[-1].offset or 0) < offset:
                if time.monotonic() > give_up:
                    raise Stuck(f"{stream.name} does not reach the offset {offset} within {RECOVERY_S} s")
                time.sleep(0 if sent else PAUSE_S)

    def pour(self, size: int) -> None:
        """Lengthens the log by about so many bytes. All is read on the way, before retention may delete it."""
        self.cluster.drain_spool()
        with contextlib.closing(Producer(self, self.bulk, self.connect_replica)) as producer:
            for count in range(2 * size // self.bulk.max_bytes):
                give_up = time.monotonic() + RECOVERY_S
                if count % 8 == 0:
                    self.audit()
                while not producer.send():
                    if time.monotonic() > give_up:
                        raise Stuck(f"sends are refused for {RECOVERY_S} s: {self.cluster.readiness()}")
                    time.sleep(PAUSE_S)
                    self.audit()
        self.audit()

    # ---- reading ----

    def audit(self, whole: bool = False, streams: list[Stream] | None = None) -> None:
        """Reads the end of each queue, or all of it, has the ledger check it, and commits the consumer group's offsets."""
        give_up = time.monotonic() + RECOVERY_S
        streams = list(streams or self.streams())
        while streams:
            leader = self.cluster.leader()
            try:
                while streams:
                    self.audit_stream(self.cluster.client(leader), streams[0], whole)
                    streams.pop(0)
            except (OSError, Refused) as error:
                self.cluster.disconnect(leader)
                if time.monotonic() > give_up:
                    raise Stuck(f"{streams[0].name} cannot be read within {RECOVERY_S} s: {error}") from error
                time.sleep(PAUSE_S)

    def audit_stream(self, client: Client, stream: Stream, whole: bool) -> None:
        reread = 1 if stream is self.bulk else REREAD
        # After an allowed loss, new messages may have taken offsets that were read before.
        losses = self.cluster.ledger.allowed
        whole = whole or any(loss.happened_at > self.audited_at.get(stream.name, 0) for loss in losses[-1:])
        reading = self.read(client, stream, 0 if whole else stream.read_up_to - reread)
        with self.lock:
            self.cluster.ledger.check(stream, reading)
        self.audited_at[stream.name] = reading.began_at
        # A commit whose answer gets lost may be applied: it permits retention, and promises nothing.
        stream.consumer_commit = None
        stream.read_up_to = reading.end
        sent_at = time.monotonic()
        queue = {"consumerGroup": stream.group, "topic": stream.topic, "queueId": stream.queue}
        client.call(OFFSET_PUT, queue | {"commitOffset": reading.end})
        stream.consumer_commit = Message(sent_at, self.default.strict, stored_at=time.monotonic())

    def read(self, client: Client, stream: Stream, start: int, as_tool: bool = False) -> Reading:
        began_at, group = time.monotonic(), TOOLS_GROUP if as_tool else stream.group
        spool_is_empty = stream is self.spooled and self.cluster.spool_is_empty()
        queue = {"topic": stream.topic, "queueId": stream.queue}
        first, end = (int(client.call(code, queue)[0]["offset"]) for code in (MIN_OFFSET, MAX_OFFSET))
        offset = start = min(max(first, start), end)
        bodies: dict[int, tuple[bytes, int]] = {}
        while offset < end:
            # After a change of history a seek is sent back once.
            count = min(end - offset, 256)
            batch = self.pull(client, stream, offset, count, group) or self.pull(client, stream, offset, count, group)
            if not batch or batch[0]["offset"] != offset:  # retention has moved on meanwhile, or the queue has a gap
                first = int(client.call(MIN_OFFSET, queue)[0]["offset"])
                if first <= offset:
                    raise Wrong(f"{stream.name} has no message at the offset {offset}, though it begins at {first}")
                offset = first
                continue
            bodies |= {message["offset"]: (message["body"], message["position"]) for message in batch}
            offset += len(batch)
        status = json.loads(client.call(RAFT_STATUS)[1])
        if not status["serving"]:  # its log may be shorter than the one by which retention has decided
            raise ConnectionError("the leader has changed")
        log_end, consumer_offset = status["endPosition"], self.consumer_offset(client, stream)
        return Reading(began_at, time.monotonic(), first, start, end, bodies, log_end, consumer_offset, spool_is_empty)

    def pull(self, client: Client, stream: Stream, offset: int, count: int, group: str) -> list[dict[str, Any]]:
        try:
            return list(messages(client.pull(stream.topic, stream.queue, offset, count, group=group)[1]))
        except Refused as refused:
            if refused.code != OFFSET_MOVED:
                raise
            return []

    def consumer_offset(self, client: Client, stream: Stream) -> int:
        try:
            fields = {"consumerGroup": stream.group, "topic": stream.topic, "queueId": stream.queue}
            return int(client.call(OFFSET_GET, fields)[0]["offset"])
        except Refused as refused:
            if refused.code != NO_OFFSET:
                raise
            return 0
