"""The consumer of one group on one server, which makes the calls that RocketMQ's clients make. It judges nothing."""

import contextlib
import threading

import grpc_consumer as grpc
import messages
from endpoint import OK, GrpcClient, outcome
from messages import Delivery
from protobuf_wire import duration
from session import BROKER

POP, ACK, CHANGE, DISPATCH_LITE = 200050, 200051, 200053, 200079
NOTHING_NEW, NO_MATCH, POLL_OVER, NO_TOPIC = 19, 20, 210, 17
LEASE_MS = 3_600_000  # No lease ends by itself while a history runs.
RETRY_MS = 1
HEARTBEAT_S = 3
# The system properties that applications read.
SHOWN = "TAGS", "KEYS", "UNIQ_KEY", "__SHARDINGKEY", "__LITE_TOPIC", "_SYS_MSG_PRIORITY_"


def is_sql(expression):
    return ">" in expression


def stored_view(stored):
    properties = {
        name: value for name, value in stored["properties"].items() if name in messages.USER_PROPERTIES or name in SHOWN
    }
    body = messages.digest(stored["body"].encode("latin-1"), stored["sysFlag"] & 1)
    view = {"body": body, "compression": stored["sysFlag"] & 0x701}
    return view | {"flag": stored["flag"], "topic": stored["properties"].get("RETRY_TOPIC", stored["topic"])} | properties


def stored_delivery(stored, receipt):
    properties = stored["properties"]
    number, key = int(properties[messages.NUMBER]), properties.get("__SHARDINGKEY", "")
    return Delivery(number, stored["reconsumeTimes"] + 1, stored["queueId"], key, stored_view(stored), receipt)


class Consumer:
    """`fetch` makes one call, and returns an outcome and deliveries. The calls that finish a delivery return an outcome."""

    def __init__(self, endpoint, group, join, ordered):
        self.endpoint, self.group, self.join, self.ordered = endpoint, group, join, ordered
        self.held = []

    def close(self):
        pass

    def prompt(self):
        """Asks the server to do now what it would do after a while."""


class RemotingConsumer(Consumer):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.peer = self.endpoint.connect()
        self.filter_type = "SQL92" if is_sql(self.join.filter) else "TAG"

    def reconnect(self):
        self.peer.renew()

    def ask(self, code, **fields):
        return self.peer.ask(code, **{"consumerGroup": self.group, "topic": self.endpoint.name, "bname": BROKER} | fields)

    def send_back(self, stored, level):
        fields = {"group": self.group, "originTopic": self.endpoint.name, "originMsgId": stored["properties"]["UNIQ_KEY"]}
        fields |= {"offset": stored["commitLogOffset"], "delayLevel": level, "maxReconsumeTimes": self.join.retries}
        return outcome(self.peer.ask(36, **fields, unitMode=False).code)


class Puller(RemotingConsumer):
    """Like Java's push consumer, it commits the lowest offset that it holds, and sends failed messages back."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.positions = {}

    def reconnect(self):
        super().reconnect()
        self.positions, self.held = {}, []

    def fetch(self, _attempt_id):
        self.peer.heartbeat(self.group, consumer=self.group, topic=self.endpoint.name)
        config = self.endpoint.ask(351, topic=self.endpoint.name, lo=False).json()
        queues = [(self.endpoint.name, queue) for queue in range(config["readQueueNums"])]
        for topic, queue in [*queues, (f"%RETRY%{self.group}", 0)]:
            code, found = self.pull(topic, queue)
            if found or code != OK:
                return code, found
        return OK, []

    def pull(self, topic, queue):
        is_retry = topic != self.endpoint.name
        if (topic, queue) not in self.positions:
            self.positions[topic, queue] = int(self.ask(14, topic=topic, queueId=queue).fields.get("offset", 0))
        fields = {"consumerGroup": self.group, "topic": topic, "queueId": queue, "maxMsgNums": self.join.batch}
        if not is_retry:
            fields |= {"subscription": self.join.filter, "expressionType": self.filter_type}
        while True:
            position = self.positions[topic, queue]
            frame = self.peer.ask(11, **self.endpoint.pull_fields(**fields, queueOffset=position))
            if frame.code not in (0, NOTHING_NEW, NO_MATCH):
                return OK if is_retry and frame.code == NO_TOPIC else frame.code, []
            self.positions[topic, queue] = int(frame.fields["nextBeginOffset"])
            if frame.code == 0:
                return OK, [stored_delivery(stored, stored) for stored in frame.messages()]
            if self.positions[topic, queue] == position:
                return self.commit(topic, queue), []

    def commit(self, topic, queue, finished=None):
        others = [each.receipt for each in self.held if each is not finished]
        offsets = [each["queueOffset"] for each in others if (each["topic"], each["queueId"]) == (topic, queue)]
        return outcome(
            self.ask(15, topic=topic, queueId=queue, commitOffset=min(offsets, default=self.positions[topic, queue])).code
        )

    def ack(self, delivery):
        return self.commit(delivery.receipt["topic"], delivery.queue, delivery)

    def fail(self, delivery, level=1):
        code = self.send_back(delivery.receipt, level)
        return self.ack(delivery) if code == OK else code

    def extend(self, _delivery):
        return OK

    def dead_letter(self, delivery):
        return self.fail(delivery, -1)


def offset_table(text):
    """Reads `startOffsetInfo` or `orderCountInfo`."""
    return {(retry, key): int(value) for retry, key, value in map(str.split, filter(None, text.split(";")))}


class Popper(RemotingConsumer):
    def fetch(self, attempt_id):
        fields = {"maxMsgNums": self.join.batch, "invisibleTime": LEASE_MS, "pollTime": 0, "bornTime": 0, "initMode": 0}
        fields |= {"expType": self.filter_type, "exp": self.join.filter, "order": self.ordered, "attemptId": attempt_id}
        frame = self.ask(POP, queueId=-1, **fields)
        if frame.code:
            return OK if frame.code in (NOTHING_NEW, POLL_OVER) else frame.code, []
        stored = frame.messages()
        return OK, [self.delivery(frame.fields, each, stored) for each in stored]

    def delivery(self, fields, stored, all_stored):
        """Builds the receipt handle and the number of attempts as Java's client does."""
        queue, offset = stored["queueId"], stored["queueOffset"]
        first = next(each["queueOffset"] for each in all_stored if each["queueId"] == queue)
        start = offset_table(fields.get("startOffsetInfo", "")).get(("0", str(queue)), first)
        words = [start, fields["popTime"], fields["invisibleTime"], fields["reviveQid"], 0, BROKER, queue, offset]
        if "startOffsetInfo" in fields and "POP_CK" in stored["properties"]:
            words = stored["properties"]["POP_CK"].split()
        counts = offset_table(fields.get("orderCountInfo", ""))
        if count := counts.get(("0", f"qo{queue}%{offset}"), counts.get(("0", str(queue)))):
            stored["reconsumeTimes"] = count
        return stored_delivery(stored, (stored, list(map(str, words))))

    def about(self, code, delivery, **fields):
        stored, words = delivery.receipt
        topic = self.endpoint.name if words[4] == "0" else f"%RETRY%{self.group}_{self.endpoint.name}"
        return self.ask(code, topic=topic, queueId=stored["queueId"], offset=words[7], extraInfo=" ".join(words), **fields)

    def ack(self, delivery):
        return outcome(self.about(ACK, delivery).code)

    def extend(self, delivery, invisible_ms=LEASE_MS):
        frame = self.about(CHANGE, delivery, invisibleTime=invisible_ms)
        if frame.code == 0:
            stored, words = delivery.receipt
            lease = [frame.fields[name] for name in ("popTime", "invisibleTime", "reviveQid")]
            delivery.receipt = stored, [words[7], *lease, *words[4:]]
        return outcome(frame.code)

    def fail(self, delivery):
        return self.extend(delivery, RETRY_MS)

    def dead_letter(self, delivery):
        code = self.send_back(delivery.receipt[0], -1)
        return self.ack(delivery) if code == OK else code


def grpc_delivery(received):
    system = received.system
    properties = received.message.mapping(2)
    view = {"body": messages.digest(received.body, system.integer(5) == 2), "topic": received.message.message(1).text(2)}
    view |= {"id": received.id, "tag": system.text(1), "keys": system.texts(2), "type": system.integer(6), "key": system.text(17)}
    view |= {"lite topic": received.lite_topic, "priority": system.all(22), "has delivery time": 11 in system}
    view |= {f"property {name}": value for name, value in properties.items()}
    received.body = received.message = None  # Only the handle is needed from here on.
    key = received.lite_topic or system.text(17)
    return Delivery(int(properties[messages.NUMBER]), received.attempt, system.integer(13), key, view, received)


class GrpcConsumer(Consumer):
    """An SDK's simple consumer, push consumer or lite push consumer."""

    def __init__(self, endpoint, group, join, ordered):
        super().__init__(endpoint, group, join, ordered)
        self.lite = endpoint.type == "LITE"
        self.push = self.lite or join.client == "push"
        self.kind = grpc.LITE_PUSH_CONSUMER if self.lite else grpc.PUSH_CONSUMER if self.push else grpc.SIMPLE_CONSUMER
        self.filter = {1: grpc.SQL if is_sql(join.filter) else grpc.TAG, 2: join.filter}
        self.subscriptions = set()
        self.client = GrpcClient(endpoint, group)
        self.announce()
        self.stopped = threading.Event()
        self.heartbeats = threading.Thread(target=self.beat, daemon=True)  # A history that ends early may not close it.
        self.heartbeats.start()

    def announce(self):
        client = self.client
        subscription = {1: client.group, 2: {1: client.topic, 2: self.filter}}
        with client.lock:
            client.telemetry = client.connection.start(grpc.SERVICE + "Telemetry")
            client.telemetry.send(
                {2: {1: self.kind, 2: client.endpoints, 4: duration(3000), 6: subscription, 7: {1: 1, 2: "5.2.2"}}}
            )
            client.telemetry.next()
        client.heartbeat(self.kind)

    def beat(self):
        """The heartbeats have a connection of their own, so that a long call does not delay them."""
        with contextlib.closing(GrpcClient(self.endpoint, self.group, self.client.client_id)) as client:
            while not self.stopped.wait(HEARTBEAT_S):
                client.heartbeat(self.kind)
                self.client.keep_alive()

    def close(self):
        self.stopped.set()
        self.heartbeats.join()
        with contextlib.closing(self.client):
            self.client.terminate()

    def reconnect(self):
        self.client.reconnect()
        self.announce()

    def prompt(self):
        if self.lite:
            # An SDK repeats its subscriptions every 30 s. RocketMQ forgets them with a connection, and after a while.
            self.client.sync_lite(grpc.PARTIAL_ADD, *self.subscriptions)
            self.endpoint.ask(DISPATCH_LITE, group=self.group, clientId=self.client.client_id)

    def subscribe(self, lane, add):
        name = messages.lane_name(lane)
        (self.subscriptions.add if add else self.subscriptions.discard)(name)
        return outcome(grpc.code_in(self.client.sync_lite(grpc.PARTIAL_ADD if add else grpc.PARTIAL_REMOVE, name)))

    def fetch(self, attempt_id):
        request = {1: self.client.group, 2: {1: self.client.topic, 2: -1, 4: {1: BROKER}}, 3: self.filter, 4: self.join.batch}
        request |= {5: None if self.push else duration(LEASE_MS), 6: self.push, 7: duration(0), 8: attempt_id}
        received = self.client.responses("ReceiveMessage", request, grpc.Received)
        return OK if received.code == grpc.NOT_FOUND else outcome(received.code), [*map(grpc_delivery, received.messages)]

    def ack(self, delivery):
        return outcome(grpc.code_in(self.client.ack(delivery.receipt)))

    def extend(self, delivery, invisible_ms=LEASE_MS):
        response = self.client.change(delivery.receipt, invisible_ms)
        if grpc.code_in(response) == grpc.OK:
            delivery.receipt.handle = response.text(2)
        return outcome(grpc.code_in(response))

    def fail(self, delivery):
        return self.extend(delivery, RETRY_MS)

    def dead_letter(self, delivery):
        return outcome(grpc.code_in(self.client.dead_letter(delivery.receipt)))


CLIENTS = {"pull": Puller, "pop": Popper, "simple": GrpcConsumer, "push": GrpcConsumer}
