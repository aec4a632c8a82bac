"""Consumer groups that stay away while the log turns over, and dead letters that nobody reads. All of it must arrive."""

import contextlib
import json
import time
from collections.abc import Callable

from cluster import CREATE_TOPIC, GROUP, RECOVERY_S, Cluster, Stuck
from ledger import Failure, Lost, Reading, Stream
from load import PAUSE_S, Load, Producer
from machine import poll

# isort: split
# cluster.py has put the folder of this module on the path.
from brokers import OFFSET_PUT, RUNTIME_INFO, Client, Refused, messages

CREATE_GROUP, POP, ACK, NOTHING_TO_POP = 200, 200050, 200051, 210
BODY_BYTES = 400
RETURNS_EVERY = 12  # steps after which the stopped group reads what it has missed
LAPS = 2  # of the log, which the first messages outlive at least
INVISIBLE_MS = 5000
OUTLIVED = "owed messages that outlived the log"  # the name of their count


class Unproven(Failure):
    """The run has not compared any owed message that the log had left behind."""


def owed_stream(name: str, **route: str) -> Stream:
    return Stream(name, 0, strict=True, max_bytes=BODY_BYTES, **{"topic": name, "group": name} | route)


class AbsentGroups:
    """Each stream has a topic and a group of its own, and gets a message before every step."""

    def __init__(self, cluster: Cluster, load: Load) -> None:
        self.cluster, self.load, self.carried_bytes = cluster, load, 0
        self.stopped, self.forgotten, self.popped = map(owed_stream, ("stopped", "forgotten", "popped"))
        self.light = owed_stream("light", topic="%LMQ%light", sent_to="devices")
        self.dead = owed_stream("dead", topic="%DLQ%dead", sent_to="%RETRY%dead")
        self.streams = [self.stopped, self.forgotten, self.popped, self.light, self.dead]
        for stream in self.streams:
            self.create(stream)
        self.send()
        for stream in self.stopped, self.forgotten, self.light:
            self.call(OFFSET_PUT, self.queue_of(stream) | {"commitOffset": 0})
        self.at_leader(self.pop)  # The group goes away with this lease open.
        self.send()  # These are strict, so the subscriptions are on the disks too.
        self.subscribed_at = self.log_position("endPosition")

    def at_leader[T](self, attempt: Callable[[Client], T]) -> T:
        give_up = time.monotonic() + RECOVERY_S
        while True:
            leader = self.cluster.leader()
            try:
                return attempt(self.cluster.client(leader))
            except (OSError, Refused) as error:
                self.cluster.disconnect(leader)
                if time.monotonic() > give_up:
                    raise Stuck(f"an absent group's request fails for {RECOVERY_S} s: {error}") from error
                time.sleep(PAUSE_S)

    def call(self, code: int, fields: dict[str, object], body: bytes = b"") -> bytes:
        return bytes(self.at_leader(lambda client: client.call(code, fields, body))[1])

    def log_position(self, name: str) -> int:
        return int(poll(lambda: self.cluster.status(self.cluster.leader()), RECOVERY_S)[name])

    @staticmethod
    def queue_of(stream: Stream) -> dict[str, object]:
        return {"consumerGroup": stream.group, "topic": stream.topic, "queueId": stream.queue}

    def create(self, stream: Stream) -> None:
        self.call(CREATE_GROUP, {}, json.dumps({"groupName": stream.group}).encode())
        self.call(CREATE_TOPIC, {"topic": stream.sent_to or stream.topic, "readQueueNums": 1, "writeQueueNums": 1, "perm": 6})

    def send(self) -> None:
        for stream in self.streams:
            with contextlib.closing(Producer(self.load, stream, self.load.connect_replica)) as producer:
                if not poll(producer.send, RECOVERY_S):
                    raise Stuck(f"sends of {stream.name} are refused for {RECOVERY_S} s: {self.cluster.readiness()}")

    def before_step(self, number: int) -> None:
        self.send()
        if number % RETURNS_EVERY == 0:
            self.load.audit(streams=[self.stopped])

    # ---- the end ----

    def outlast_the_log(self) -> None:
        """Pours what a short run lacks of its laps."""
        log_bytes = self.cluster.profile.log_bytes
        wanted = self.subscribed_at + LAPS * log_bytes
        while (lacking := wanted + 2 * log_bytes - self.log_position("endPosition")) > 0 and not self.has_deleted(wanted):
            self.load.pour(max(lacking, log_bytes // 4))
        if not poll(lambda: self.load.audit() or self.has_deleted(wanted), RECOVERY_S, 0.5):
            raise Stuck(f"owed messages hold the log: it begins at {self.log_position('beginPosition')}, not behind {wanted}")
        self.carried_bytes = int(json.loads(self.call(RUNTIME_INFO, {}))["table"]["carriedBytes"])
        self.cluster.counts["carried bytes at the end"] += self.carried_bytes

    def has_deleted(self, position: int) -> bool:
        return self.log_position("beginPosition") >= position

    def look(self) -> None:
        """Reads all that is owed as a tool does, which gives up nothing."""
        for stream in self.streams:
            self.check(stream, self.at_leader(lambda client, stream=stream: self.load.read(client, stream, 0, as_tool=True)))

    def check(self, stream: Stream, reading: Reading) -> None:
        with self.load.lock:
            self.cluster.ledger.check(stream, reading)

    def pop(self, client: Client) -> tuple[str, dict[int, tuple[bytes, int]]]:
        """Returns the beginning of the receipt handles, and the messages by their offsets."""
        asked = {"maxMsgNums": 32, "invisibleTime": INVISIBLE_MS, "pollTime": 1000, "initMode": 0}
        try:
            fields, data = client.call(POP, self.queue_of(self.popped) | asked | {"bornTime": int(time.time() * 1000)})
        except Refused as refused:
            if refused.code != NOTHING_TO_POP:
                raise
            return "", {}
        handle = f"0 {fields['popTime']} {INVISIBLE_MS} {fields['reviveQid']} 0 {GROUP} 0"
        return handle, {message["offset"]: (message["body"], message["position"]) for message in messages(data)}

    def pop_all(self) -> None:
        def has_all(client: Client) -> bool:
            handle, batch = self.pop(client)
            received.update(batch)
            for offset in batch:
                client.call(ACK, self.queue_of(self.popped) | {"offset": offset, "extraInfo": f"{handle} {offset}"})
            return received.keys() >= stored.bodies.keys()

        received: dict[int, tuple[bytes, int]] = {}
        stored = self.at_leader(lambda client: self.load.read(client, self.popped, 0, as_tool=True))
        self.check(self.popped, stored)
        if not poll(lambda: self.at_leader(has_all), RECOVERY_S) or received != stored.bodies:
            wrong = [offset for offset, message in stored.bodies.items() if received.get(offset) != message]
            raise Lost(f"the POP group does not get the messages at the offsets {wrong}")

    def come_back(self) -> None:
        log_begin = self.log_position("beginPosition")
        self.pop_all()
        self.load.audit(whole=True, streams=[stream for stream in self.streams if stream is not self.popped])
        for stream in self.streams[1:]:  # The stopped group has read its oldest messages before.
            old = sum((stream.sent[number].position or 0) < log_begin for number in stream.promised)
            if old == 0:
                raise Unproven(f"no message of {stream.name} is older than the log")
            self.cluster.counts[OUTLIVED] += old
        if not self.cluster.profile.archives and self.carried_bytes == 0:
            raise Unproven("the log has carried nothing")
