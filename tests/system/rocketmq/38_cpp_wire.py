#!/usr/bin/env python3
"""Requests in the forms that Apache's C++ client 2.2.0 writes, as recorded from it, work at a broker and through mqspool.

They differ from Java's: the JSON header has sorted keys and ends with a newline; 32-bit fields are JSON numbers and 64-bit
ones texts; every request is signed, also without a key; the one-way flag is never set; enums in a heartbeat are numbers; a
batch is a plain send with "m" set; and a pull names no expression type."""

import base64
import hmac
import json
import os
import re
import struct
import sys
import zlib

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import STEADY, Client, Group, code_of, messages, run, until
from closed import Closed, Daemon, answers

SEND, PULL, QUERY_OFFSET, COMMIT, HEARTBEAT, UNREGISTER, SEND_BACK, END_TRANSACTION = 310, 11, 14, 15, 34, 35, 36, 37
MEMBERS, CHECK_TRANSACTION, LOCK, UNLOCK, ROUTE, CONNECTIONS = 38, 39, 41, 42, 105, 203
NO_PERMISSION = 16
SOON = {"messageDelayLevel": "1s 1s 1s 1s", "transactionTimeOut": 200, "transactionCheckInterval": 200}


def compact(value):
    return json.dumps(value, sort_keys=True, separators=(",", ":")).encode() + b"\n"


class Cpp(Client):
    """A connection of the C++ client. It keeps the requests that the broker sends."""

    def __init__(self, port, name="a", key=("", "")):
        super().__init__(port)
        self.credentials, self.id, self.sent, self.pushed = key, f"127.0.0.1@4242#{name}", 0, []

    def send(self, code, ext=None, body=b"", flag=0):
        self.opaque += 1
        fields = (ext or {}) | {"AccessKey": self.credentials[0], "OnsChannel": "ALIYUN"}
        text = "".join(str(fields[name]) for name in sorted(fields)).encode() + body
        fields["Signature"] = base64.b64encode(hmac.digest(self.credentials[1].encode(), text, "sha1")).decode()
        head = compact({"code": code, "extFields": fields, "flag": flag, "language": "CPP", "opaque": self.opaque,
                        "remark": "", "version": 333})
        self.sock.sendall(struct.pack(">II", 4 + len(head) + len(body), len(head)) + head + body)

    def receive(self):
        header, body = super().receive()
        if not header["flag"] & 1:
            self.pushed.append((header, body))
        return header, body

    def await_request(self, code):
        while not (found := [(header, body) for header, body in self.pushed if header["code"] == code]):
            self.receive()
        return found[0]

    def properties(self, **more):
        self.sent += 1
        pairs = {"TAGS": "tag", "UNIQ_KEY": f"7F0000011092{self.sent:020X}", "WAIT": "true"} | more
        return "".join(f"{name}\1{pairs[name]}\2" for name in sorted(pairs))

    def produce(self, body, sys_flag=0, properties=None, batch="false"):
        fields = {"a": "p", "b": "T", "c": "TBW102", "d": 4, "e": 0, "f": sys_flag, "g": "1798290831767", "h": 0,
                  "i": properties or self.properties(), "j": "0", "k": "false", "l": 16, "m": batch}
        return self.call(SEND, fields, body)[0]

    def produce_batch(self, bodies, batch="true"):
        parts = []
        for body in bodies:
            properties = self.properties().encode()
            size = 22 + len(body) + len(properties)
            parts.append(struct.pack(">5I", size, 0, 0, 0, len(body)) + body + struct.pack(">H", len(properties)) + properties)
        return self.produce(b"".join(parts), properties="WAIT\1true\2", batch=batch)

    def fetch(self, offset=0, topic="T"):
        """A long poll; the messages."""
        fields = {"commitOffset": "0", "consumerGroup": "g", "maxMsgNums": 32, "queueId": 0, "queueOffset": str(offset),
                  "subVersion": "1798290831923", "subscription": "*", "suspendTimeoutMillis": "15000", "sysFlag": 6,
                  "topic": topic}
        return list(messages(self.call(PULL, fields)[1]))

    def join(self):
        """As a push consumer (1) in clustering mode (1) that begins at the first offset (4)."""
        topics = [{"subString": "*", "subVersion": "1798290831923", "topic": topic} for topic in ("%RETRY%g", "T")]
        data = {"consumeFromWhere": 4, "consumeType": 1, "groupName": "g", "messageModel": 1, "subscriptionDataSet": topics}
        self.call(HEARTBEAT, body=compact({"clientID": self.id, "consumerDataSet": [data]}))

    def members(self):
        return sorted(json.loads(self.call(MEMBERS, {"consumerGroup": "g"})[1])["consumerIdList"])

    def lock(self, broker, code=LOCK):
        queue = {"brokerName": broker, "queueId": 0, "topic": "T"}
        return self.call(code, body=compact({"clientId": self.id, "consumerGroup": "g", "mqSet": [queue]}))[1]

    def decide(self, stored, decision):
        self.call(END_TRANSACTION, {"commitLogOffset": str(int(stored["msgId"][16:], 16)), "commitOrRollback": decision,
                                    "fromTransactionCheck": "false", "msgId": f"7F0000011092{self.sent:020X}",
                                    "producerGroup": "p", "tranStateTableOffset": stored["queueOffset"], "transactionId": ""})


def bodies(found):
    return [message["body"] for message in found]


def send_all_kinds(client, reader):
    client.produce(b"plain")
    assert len(client.produce_batch([b"one", b"two", b"three"])["msgId"].split(",")) == 3
    client.produce_batch([b"four", b"five"], batch="1")  # builds that stream a bool write this
    client.produce(zlib.compress(b"z" * 9000), sys_flag=1)
    assert bodies(reader.fetch()) == [b"plain", b"one", b"two", b"three", b"four", b"five", zlib.compress(b"z" * 9000)]
    client.produce(b"delayed", properties=client.properties(DELAY="1"))
    assert bodies(reader.fetch(7)) == [b"delayed"]


def sends(root):
    port = Group(root, 1, **SOON).start().port
    send_all_kinds(Cpp(port), Cpp(port))


def sends_through_mqspool(root):
    namesrv = Daemon(root, "mqnamesrv", 19391, kvConfigPath=root + "/kv.json").start()
    Group(root, 1, namesrvAddr=namesrv.address, **SOON).start()
    spool = Daemon(root, "mqspool", 19394, namesrvAddr=namesrv.address, dataDir=root + "/spool", spoolAfterMs=20000).start()
    route = until(lambda: answers(Cpp(spool.port).call, ROUTE, {"topic": "TBW102"}), "a route")[1]
    port = int(re.search(rb'"brokerAddrs":{"?0"?:"[0-9.]+:([0-9]+)"', route)[1])
    send_all_kinds(Cpp(port), Cpp(port))


def transactions(root):
    client = Cpp(Group(root, 1, **SOON).start().port)
    client.call(HEARTBEAT, body=compact({"clientID": client.id, "producerDataSet": [{"groupName": "p"}]}))
    for body, decision in (b"dropped", "12"), (b"kept", "8"):
        client.decide(client.produce(body, 4, client.properties(PGROUP="p", TRAN_MSG="true")), decision)
    assert bodies(client.fetch()) == [b"kept"]
    client.pushed.clear()
    open_half = client.produce(b"asked", 4, client.properties(PGROUP="p", TRAN_MSG="true"))
    header, _ = client.await_request(CHECK_TRANSACTION)
    assert int(header["extFields"]["commitLogOffset"]) == int(open_half["msgId"][16:], 16), header
    client.decide(open_half, "8")
    assert bodies(client.fetch(1)) == [b"asked"]


def consumers(root):
    leader = Group(root, 1, **SOON | STEADY).start()
    first, second, broker = Cpp(leader.port, "a"), Cpp(leader.port, "b"), leader.settings["brokerName"]
    stored = first.produce(b"poison")
    first.join()
    second.join()
    assert first.members() == [first.id, second.id]
    seen = json.loads(first.call(CONNECTIONS, {"consumerGroup": "g"})[1])
    assert (seen["consumeType"], seen["messageModel"], seen["consumeFromWhere"]) == (
        "CONSUME_PASSIVELY", "CLUSTERING", "CONSUME_FROM_FIRST_OFFSET"), seen
    assert [len(json.loads(c.lock(broker))["lockOKMQSet"]) for c in (first, second)] == [1, 0]
    first.lock(broker, UNLOCK)
    assert len(json.loads(second.lock(broker))["lockOKMQSet"]) == 1
    second.lock(broker, UNLOCK)

    queue = {"consumerGroup": "g", "queueId": 0, "topic": "T"}
    first.call(COMMIT, queue | {"commitOffset": "1"})
    assert first.call(QUERY_OFFSET, queue)[0]["offset"] == "1"
    first.call(SEND_BACK, {"delayLevel": 0, "group": "g", "maxReconsumeTimes": 2, "offset": str(int(stored["msgId"][16:], 16)),
                           "originMsgId": f"7F0000011092{1:020X}", "originTopic": "T", "unitMode": "false"})
    assert bodies(first.fetch(topic="%RETRY%g")) == [b"poison"]

    second.call(UNLOCK, body=compact({"clientId": second.id, "consumerGroup": "g"}))  # at its end, when it holds no queue
    second.call(UNREGISTER, {"clientID": second.id, "consumerGroup": "g", "producerGroup": ""})
    assert first.members() == [first.id]


def signatures(root):
    """Numbers count for the signature as their digits."""
    cluster = Closed(root, mode="permissive", **SOON)
    cluster.add_topics("T")
    cluster.add_user("app", {"Topic:T": "Pub Sub", "Group:g": "Sub"})
    port = cluster.group.wait().port
    send_all_kinds(Cpp(port, key=cluster.keys["app"]), Cpp(port, key=cluster.keys["app"]))
    for key in ("", ""), ("app", "a guess"):
        assert code_of(Cpp(port, key=key).produce, b"refused") == NO_PERMISSION


if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in (sends, sends_through_mqspool, transactions, consumers, signatures)]))
