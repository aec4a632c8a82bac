"""One history's connections to one server, with the requests of its operator and its producers."""

import select
import socket
import struct
import threading
import time
import uuid
from contextlib import closing

import grpc_consumer as grpc
import messages
import wire
from grpc_client import Connection
from protobuf_wire import duration
from session import BROKER, CLUSTER, Peer, Session, now_ms
from wire import WAIT_S, until, write_batch

OK = "ok"
PREFACES = {
    "v1": b"PROXY TCP4 127.0.0.1 127.0.0.1 40000 8081\r\n",
    "v2": b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c" + socket.inet_aton("127.0.0.1") * 2 + struct.pack(">HH", 40000, 8081),
}
DELAYS_MS = {"past": -5000, "soon": 1000, "level": 1000, "far": 3_600_000 * 12}
GRPC_TYPES = {"NORMAL": 1, "FIFO": 2, "DELAY": 3, "TRANSACTION": 4, "LITE": 5, "PRIORITY": 6}
GRPC_PERMISSIONS = {2: 4, 3: 2, 4: 6}  # As a topic's `perm`.
IDLE_S = 10  # A connection that was not used for so long is replaced, because the server may close it.
CALL_MS = WAIT_S * 1000


def outcome(code):
    """Returns OK, or the error's code."""
    return OK if code in (0, grpc.OK) else code


class GrpcClient(grpc.Consumer):
    """A client whose calls pass the history's balancer."""

    def __init__(self, endpoint, group, client_id=None):
        super().__init__(endpoint.server.grpc_port, endpoint.name, group, client_id or uuid.uuid4().hex, BROKER)
        self.endpoint, self.lock, self.used_at = endpoint, threading.RLock(), 0
        self.reconnect()

    def reconnect(self):
        with self.lock:
            self.connection.close()
            self.connection, self.used_at = self.new_connection(), time.monotonic()

    def new_connection(self):
        port = self.endpoint.server.grpc_port
        sock = socket.create_connection(("127.0.0.1", port), WAIT_S)
        sock.sendall(PREFACES.get(self.endpoint.balancer, b""))
        return Connection(port, metadata=self.connection.metadata, sock=sock)

    def responses(self, method, request, read):
        """Returns what `read` makes of the call."""
        if self.endpoint.balancer == "calls":
            with self.new_connection() as connection:
                return read(connection.start(grpc.SERVICE + method, request, timeout_ms=CALL_MS))
        with self.lock:
            if not self.telemetry and time.monotonic() - self.used_at > IDLE_S:
                self.reconnect()
            self.used_at = time.monotonic()
            return read(self.connection.start(grpc.SERVICE + method, request, timeout_ms=CALL_MS))

    def keep_alive(self):
        """Answers the server's pings, unless a call is doing so."""
        if self.lock.acquire(blocking=False):
            try:
                while self.connection.input or select.select([self.connection.socket], [], [], 0)[0]:
                    self.connection.read_frame()
            finally:
                self.lock.release()

    def call(self, method, request):
        (response,) = self.responses(method, request, lambda call: call.rest())
        return response


class RenewedPeer(Peer):
    """A remoting connection that is replaced before a server would close it as idle."""

    def __init__(self, session, port, **options):
        super().__init__(session, port, **options)
        self.port, self.options, self.used_at = port, options, time.monotonic()

    def renew(self):
        self.connection.close()
        self.connection = wire.Connection(self.port, **self.options)

    def begin(self, code, body=b"", **fields):
        if time.monotonic() - self.used_at > IDLE_S:
            self.renew()
        self.used_at = time.monotonic()
        return super().begin(code, body, **fields)


class Endpoint(Session):
    def __init__(self, server, name, topic):
        self.binary, self.balancer, self.type = topic.binary, topic.balancer, topic.type
        super().__init__(server, name)
        self.producer = self.closing.enter_context(closing(GrpcClient(self, name)))
        self.groups = []
        self.receipts = {}  # For each message's number, the response to its send.

    def connect(self, port=None):
        preface = b"" if port else PREFACES.get(self.balancer, b"")
        self.peers.append(RenewedPeer(self, port or self.server.port, binary=self.binary, preface=preface))
        return self.peers[-1]

    # ---- the operator ----

    def configure_topic(self, read, write, perm):
        attributes = f"+message.type={self.type}"
        return outcome(self.put_topic(readQueueNums=read, writeQueueNums=write, perm=perm, attributes=attributes,
                                      force=True).code)

    def await_route(self, read, write, perm):
        """RocketMQ's proxy caches routes. It learns of a topic from the nameserver."""

        def registered():
            route = self.nameserver.ask(105, topic=self.name)
            queues = route.json()["queueDatas"][0] if route.code == 0 else {}
            return [queues.get(key) for key in ("readQueueNums", "writeQueueNums", "perm")] == [read, write, perm]

        def known():
            route = self.producer.call("QueryRoute", {1: self.producer.topic, 2: self.producer.endpoints})
            perms = [GRPC_PERMISSIONS.get(queue.integer(3), 0) for queue in route.messages(2)]
            return all(
                sum(bool(each & bit) for each in perms) == count * bool(perm & bit) for bit, count in ((4, read), (2, write))
            )

        until(registered, "the nameserver has the topic's route")
        until(known, "gRPC clients get the topic's route")

    def lag(self, group, queues):
        table = self.ask(208, consumerGroup=group, topic=self.name).json()["offsetTable"]
        rows = [row for queue, row in table.items() if int(queue.rpartition(":")[2]) < queues]
        return sum(row["brokerOffset"] - row["consumerOffset"] for row in rows)

    def dead_letters(self, group):
        found = []
        while batch := self.pull(consumerGroup="histories", topic=f"%DLQ%{group}", queueOffset=len(found)).messages():
            found += batch
        return found

    def delete_topic(self):
        return outcome(self.ask(215, topic=self.name).code)

    def clean_up(self):
        """A long run would otherwise fill RocketMQ's tables."""
        topics = [self.name, *(f"%{kind}%{group}" for group in self.groups for kind in ("RETRY", "DLQ"))]
        for topic in topics:
            self.ask(215, topic=topic)
            self.nameserver.ask(216, topic=topic, clusterName=CLUSTER)
        for group in self.groups:
            self.ask(207, groupName=group, cleanOffset=True)

    # ---- producers ----

    def remoting_properties(self, m):
        properties = m.user_properties | {"UNIQ_KEY": m.id, "WAIT": "true", "TAGS": m.send.tag, "KEYS": " ".join(m.keys)}
        timer = {"DELAY": 1} if m.send.delay == "level" else {"TIMER_DELIVER_MS": now_ms() + DELAYS_MS[m.send.delay]}
        by_type = {
            "FIFO": {"__SHARDINGKEY": m.key},
            "LITE": {"__LITE_TOPIC": m.key},
            "PRIORITY": {"_SYS_MSG_PRIORITY_": m.lane},
            "DELAY": timer,
            "TRANSACTION": {"TRAN_MSG": "true", "PGROUP": self.name, "CHECK_IMMUNITY_TIME_IN_SECONDS": 3600},
        }
        return {name: value for name, value in properties.items() if value or name == "empty"} | by_type.get(m.type, {})

    def send_remoting(self, m, queue):
        sys_flag = messages.ENCODINGS[m.send.encoding].sys_flag | (4 if m.type == "TRANSACTION" else 0)
        fields = {"queueId": queue, "sysFlag": sys_flag, "flag": m.number, "bornTimestamp": now_ms()}
        self.receipts[m.number] = frame = self.send(m.body, self.remoting_properties(m), **fields)
        return outcome(frame.code)

    def send_batch(self, batch, queue):
        body = write_batch([(m.number, m.body, self.remoting_properties(m)) for m in batch])
        return outcome(self.send(body, code=320, batch=True, queueId=queue, bornTimestamp=now_ms()).code)

    def send_grpc(self, m):
        by_type = {
            "FIFO": {17: m.key},
            "LITE": {21: m.key},
            "PRIORITY": {22: m.lane},
            "DELAY": {11: duration(now_ms() + DELAYS_MS[m.send.delay])},
            "TRANSACTION": {19: duration(3_600_000)},
        }
        system = {1: m.send.tag or None, 2: m.keys, 3: m.id, 5: 1 if m.send.encoding == "plain" else 2, 6: GRPC_TYPES[m.type]}
        response = self.producer.send(m.body, system | by_type.get(m.type, {}), m.user_properties)
        self.receipts[m.number] = response.message(2)
        return outcome(grpc.code_in(response))

    def decide(self, m, commit):
        receipt = self.receipts[m.number]
        if m.send.via == "grpc":
            request = {1: self.producer.topic, 2: m.id, 3: receipt.text(3), 4: 1 if commit else 2, 5: 1}
            return outcome(grpc.code_in(self.producer.call("EndTransaction", request)))
        fields = {"topic": self.name, "producerGroup": self.name, "msgId": m.id, "transactionId": m.id}
        fields |= {
            "tranStateTableOffset": receipt.fields["queueOffset"],
            "commitLogOffset": int(receipt.fields["msgId"][16:32], 16),
        }
        return outcome(self.ask(37, **fields, commitOrRollback=8 if commit else 12, fromTransactionCheck=False).code)

    def recall(self, m):
        receipt = self.receipts[m.number]
        if m.send.via == "grpc":
            return outcome(grpc.code_in(self.producer.call("RecallMessage", {1: self.producer.topic, 2: receipt.text(5)})))
        fields = {"producerGroup": self.name, "topic": self.name, "recallHandle": receipt.fields["recallHandle"]}
        return outcome(self.ask(370, **fields).code)
