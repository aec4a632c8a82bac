#!/usr/bin/env python3
"""Every message is delivered or dead-lettered, whatever its size, encoding or queue, and whichever response is lost."""

import json
import os
import re
import sys
import time
import zlib
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import grpc_consumer as grpc
import mqadmin
from brokers import HEARTBEAT, MAX_OFFSET, OFFSET_PUT, SEND, STEADY, Group, Replica, freeze, messages, pull_fields, run, until
from console import Console
from grpc_client import GrpcError
from grpc_consumer import INVALID_HANDLE, OK, Consumer, code_in
from selection import long_case

PULL, PUT_TOPIC, PUT_GROUP, CONSUME_STATS, POP, POLLING_INFO = 11, 17, 200, 208, 200050, 200055
COMPRESSED, RESOURCE_EXHAUSTED, MIB, HOUR_MS = 1, 8, 1 << 20, 3_600_000
RENEWED = {5: None, 6: True}
KINDS = {
    "NORMAL": ("", {}),
    "PRIORITY": ("", {}),
    "FIFO": ("__SHARDINGKEY\1k\2", {"consumeMessageOrderly": True}),
    "LITE": ("__LITE_TOPIC\1k\2", {}),
}
SMALL_CONTAINER = {"connectionsMaxBytes": "32m", "readsMaxBytes": "16m"}


class Subject:
    """A topic and a group of one name at the leader `owner`, and their gRPC consumer at the replica `entry`."""

    def __init__(self, owner, entry, name, kind="NORMAL", queues=1, **config):
        self.name, self.kind, self.owner, self.wire = name, kind, owner, owner.client()
        self.properties, usual = KINDS[kind]
        self.resize(queues)
        bound = {"attributes": {"+lite.bind.topic": name}} if kind == "LITE" else {}
        self.wire.call(PUT_GROUP, body=json.dumps({"groupName": name} | usual | bound | config).encode())
        self.names = {"consumerGroup": name, "topic": name}
        self.client = Consumer(entry.settings["grpcServerPort"], name, name, broker=owner.settings["brokerName"])
        if kind == "LITE":
            self.client.announce(grpc.LITE_PUSH_CONSUMER)
            assert code_in(self.client.sync_lite(grpc.PARTIAL_ADD, "k")) == OK
        until(lambda: self.client.receive(poll_ms=0).code == grpc.NOT_FOUND, "the consumer reaches its topic")

    def resize(self, queues):
        fields = {"topic": self.name, "readQueueNums": queues, "writeQueueNums": queues, "perm": 6, "force": "true"}
        self.wire.call(PUT_TOPIC, fields | {"attributes": f"+message.type={self.kind}"})

    def put(self, body, flag=0, queue=0, born_ms=None):
        fields = {"a": "p", "b": self.name, "c": "TBW102", "d": 1, "e": queue, "f": flag, "h": 0, "i": self.properties}
        self.wire.call(SEND, fields | {"g": born_ms or time.time_ns() // 1000000}, body)

    def consume(self, count):
        taken = []
        while len(taken) < count:
            batch = self.client.take(1)
            assert code_in(self.client.ack(*batch)) == OK
            taken += batch
        return taken

    def dead_letters(self, count):
        topic = f"%DLQ%{self.name}"

        def are_there():
            assert not self.client.receive(poll_ms=0).messages
            return int(self.wire.call(MAX_OFFSET, {"topic": topic, "queueId": 0})[0]["offset"]) == count

        until(are_there, f"{count} dead letters")
        reader = Consumer(self.owner.settings["grpcServerPort"], topic, "operator")
        return reader.take(count)

    def lag(self):
        """Computes it as RocketMQ's tools do."""
        text = self.wire.call(CONSUME_STATS, self.names)[1].decode()
        ends, offsets = (sum(map(int, re.findall(f'"{key}":(\\d+)', text))) for key in ("brokerOffset", "consumerOffset"))
        return ends - offsets


def check_bodies(owner, entry, kind):
    s = Subject(owner, entry, f"bodies_{kind}", kind)
    large = [bytes([n]) * (3 * MIB) for n in range(12)]
    for body in large:
        s.put(zlib.compress(body), COMPRESSED)
    bomb = zlib.compress(bytes(16 * MIB + 1))
    for body, flag in (b"first", 0), (b"not compressed", COMPRESSED), (bomb, COMPRESSED), (b"last", 0):
        s.put(body, flag)
    popped_before = owner.metrics()["ledgermq_messages_out_total"]
    taken = s.consume(len(large) + 2)
    popped = owner.metrics()["ledgermq_messages_out_total"] - popped_before
    assert len(taken) <= popped <= 4 * len(taken), f"{popped} were popped: the pops do not shrink to what fits"
    arrange = list if s.properties else sorted
    assert arrange(m.body for m in taken) == [*large, b"first", b"last"]
    assert {m.attempt for m in taken} == {1}
    corrupt, too_large = sorted(s.dead_letters(2), key=lambda m: len(m.body))
    assert (corrupt.body, too_large.body) == (b"not compressed", bomb)
    assert b"lmqRawBody" in [each.bytes(1) for each in corrupt.message.messages(2)]


def check_lost_response(owner, entry, kind):
    s = Subject(owner, entry, f"lost_{kind}", kind)
    s.put(b"lost")
    (lost,) = s.client.take(1, RENEWED | {8: "attempt"})
    s.put(b"next")
    (again,) = s.client.receive(RENEWED | {8: "attempt"}).messages
    assert (again.body, again.attempt) == (b"lost", 1)
    assert (code_in(s.client.ack(lost)), code_in(s.client.ack(again))) == (INVALID_HANDLE, OK)


def check_failing_head(owner, entry, kind):
    s = Subject(owner, entry, f"head_{kind}", kind)
    for body in b"open", b"pay", b"pack":
        s.put(body)
    head, second = s.client.take(2, {4: 2})
    assert not s.client.receive(poll_ms=0).messages
    assert code_in(s.client.ack(second)) == code_in(s.client.change(head, 0)) == OK
    assert [m.body for m in s.consume(1)] == [b"open"]
    assert [m.body for m in s.consume(1)] == [b"pack"]


def check_shrinking(owner, entry, kind):
    s = Subject(owner, entry, f"shrunk_{kind}", kind, queues=4)
    s.put(b"retried", queue=3)
    (held,) = s.client.take(1)
    s.put(b"unread", queue=2)
    s.resize(2)
    assert s.lag() == 2
    assert code_in(s.client.change(held, 0)) == OK
    assert sorted(m.body for m in s.consume(2)) == [b"retried", b"unread"]
    assert s.lag() == 0


def check_lag_and_switch(owner, entry):
    s = Subject(owner, entry, "switch")
    for number in range(6):
        s.put(b"%d" % number)
    taken = s.client.take(5, {4: 5})
    assert code_in(s.client.ack(*taken[1:3], taken[4])) == OK
    assert s.lag() == 3
    member = {"groupName": s.name, "consumeType": "CONSUME_PASSIVELY", "messageModel": "CLUSTERING",
              "subscriptionDataSet": [{"topic": s.name, "subString": "*"}]}
    s.wire.call(HEARTBEAT, body=json.dumps({"clientID": "puller", "consumerDataSet": [member]}).encode())
    fields, data = s.wire.call(PULL, pull_fields(s.name, 0, 0, group=s.name))
    assert ([m["body"] for m in messages(data)], fields["nextBeginOffset"]) == ([b"0", b"3", b"5"], "6")
    s.wire.call(OFFSET_PUT, s.names | {"queueId": 0, "commitOffset": 3})
    assert len(list(messages(s.wire.call(PULL, pull_fields(s.name, 0, 0, group=s.name))[1]))) == 6, "a seek gets all"


def check_pull_group_after_shrinking(owner):
    s = Subject(owner, owner, "pulled", queues=4)
    s.put(b"hidden", queue=3)
    s.wire.call(OFFSET_PUT, s.names | {"consumerGroup": "early", "queueId": 3, "commitOffset": 0})
    s.resize(2)
    s.wire.call(OFFSET_PUT, s.names | {"consumerGroup": "late", "queueId": 0, "commitOffset": 0})
    for group, lag in ("early", 1), ("late", 0):
        s.names["consumerGroup"] = group
        assert s.lag() == lag, group


def check_java_is_kept_from_its_own_limit(owner):
    s = Subject(owner, owner, "java")
    s.put(b"old", born_ms=1)
    told = []
    for _ in range(17):
        _, data = s.wire.call(POP, s.names | {"queueId": 0, "maxMsgNums": 1, "invisibleTime": 0, "pollTime": 10000})
        told.append(int.from_bytes(data[72:76], "big"))
    assert told == [*range(16), 15], told
    assert [m.body for m in s.dead_letters(1)] == [b"old"]


def check_client_that_has_gone(leader, follower):
    s = Subject(leader, leader, "gone", retryMaxTimes=0)
    gone = follower.client()
    gone.send(POP, s.names | {"queueId": -1, "maxMsgNums": 1, "invisibleTime": HOUR_MS, "pollTime": 30000})
    until(lambda: s.wire.call(POLLING_INFO, s.names | {"queueId": -1})[0]["pollingNum"] == "1", "its pop waits")
    before = follower.metrics()["ledgermq_connections"]
    gone.close()
    until(lambda: follower.metrics()["ledgermq_connections"] < before, "the follower has seen it go")
    s.put(b"kept")
    assert [(m.body, m.attempt) for m in s.client.take(1)] == [(b"kept", 1)]


def start_group(root, **settings):
    """The tests read the leader's counters, and its large bodies can hold it for seconds on a busy machine."""
    group = Group(root, 3, dLegerElectionMinMs=10000, dLegerElectionMaxMs=10400, **settings)
    for replica in group.replicas:
        replica.settings["grpcServerPort"] = replica.port + 5
    leader = group.start()
    return leader, next(replica for replica in group.replicas if replica is not leader)


@long_case
def bodies(root):
    leader, follower = start_group(root, **SMALL_CONTAINER)
    for kind in "NORMAL", "LITE":
        check_bodies(leader, follower, kind)
    s = Subject(leader, follower, "largest")
    s.put(zlib.compress(bytes(16 * MIB)), COMPRESSED)
    assert [len(m.body) for m in s.consume(1)] == [16 * MIB]
    assert leader.metrics()["ledgermq_delivery_failures_total"] == 4


def through_a_follower(root):
    leader, follower = start_group(root)
    for kind in KINDS:
        check_lost_response(leader, follower, kind)
    for kind in "FIFO", "LITE":
        check_failing_head(leader, follower, kind)
    for kind in "NORMAL", "PRIORITY", "FIFO":
        check_shrinking(leader, follower, kind)
    check_lag_and_switch(leader, follower)
    check_pull_group_after_shrinking(leader)
    check_java_is_kept_from_its_own_limit(leader)
    check_client_that_has_gone(leader, follower)


def start_registered(root, names, **settings):
    mqadmin.new_group(root)
    settings |= STEADY | {"port": mqadmin.PORT, "peer_port": mqadmin.PEER_PORT, "namesrvAddr": mqadmin.NAMESRV}
    replicas = [Replica(root, number, brokerName=name, grpcServerPort=mqadmin.PORT + 10 * number + 5, **settings).start()
                for number, name in enumerate(names)]
    for replica in replicas:
        until(replica.ready, "the broker serves")
    return replicas


@long_case
def through_another_broker_group(root):
    near, middle, far = start_registered(root, ["near", "middle", "far"])
    check_bodies(far, near, "FIFO")
    check_lost_response(middle, near, "NORMAL")
    check_failing_head(far, middle, "FIFO")
    check_shrinking(middle, far, "NORMAL")


def operators_see_failing_deliveries(root):
    """A client that reads nothing holds so much memory that another client's large message finds no room."""
    (replica,) = start_registered(root, ["only"], connectionsMaxBytes="8m")
    policy = {"type": "CUSTOMIZED", "customizedRetryPolicy": {"next": [1]}}
    hog, s = Subject(replica, replica, "hog"), Subject(replica, replica, "full", "FIFO", retryMaxTimes=3, groupRetryPolicy=policy)
    for each in hog, s:
        each.put(zlib.compress(bytes(7 * MIB)), COMPRESSED)
    s.put(b"behind")
    hog.client.start_receive(timeout_ms=HOUR_MS)
    until(lambda: replica.metrics()["ledgermq_messages_out_total"] == 1, "the hog's response is written")

    def fail(times):
        for _ in range(times):
            try:
                raise AssertionError(s.client.receive().messages)
            except GrpcError as error:
                assert error.status == RESOURCE_EXHAUSTED, error

    def diagnosis():
        (row,) = mqadmin.value("backlog", "-g", "full", "-t", "full")
        return row["state"], row["cause"], row["lag"]

    fail(3)
    until(lambda: diagnosis() == ("stuck", "deliveryFails", 2), "mqadmin names the cause")
    assert "3 deliveries have failed" in mqadmin.admin("backlog", "-g", "full")
    assert "a message cannot be delivered group=full topic=full queue=0 offset=0" in Path(replica.log).read_text()
    api = Console(root).start().login()
    until(lambda: "deliveryFails" in json.dumps(api.get("/groups/full/queues", want=None)), "the console names the cause")
    fail(2)
    assert [m.body for m in s.consume(1)] == [b"behind"]
    assert (len(s.wire.read_all("%DLQ%full")), s.lag()) == (1, 0)


@long_case
def configured_replica_is_down(root):
    """A replica that starts meanwhile names all three to a client that was configured with the dead one.

    It does so whether or not it remembers the address of that one.
    """
    group = Group(root, 3, **STEADY)
    for replica in group.replicas:
        replica.settings["grpcServerPort"] = replica.port + 5
    group.start()
    dead, restarted, _ = group.replicas
    ports = [replica.settings["grpcServerPort"] for replica in group.replicas]
    group.wait().client().put("T", b"x")

    def assigned_ports():
        client = Consumer(ports[1], "T", "g")
        client.endpoints[2][2] = ports[0]
        assignments = client.assignments().messages(2)
        client.close()
        return assignments and [address.integer(2) for address in assignments[0].message(1).message(4).message(3).messages(2)]

    saved = Path(restarted.dir, "roster.json")
    until(lambda: saved.exists() and all(f":{port}" in saved.read_text() for port in ports), "the addresses are saved")
    dead.kill()
    for forgets in False, True:
        restarted.kill()
        if forgets:
            saved.unlink()
        until(restarted.start().ready, "it has restarted")
        first = until(assigned_ports, "it has a route")
        assert first in ((ports, ports[:2]) if forgets else (ports,)), "at most the third may still be unheard"
        until(lambda: assigned_ports() == ports, "it names all replicas")


def spare_assignment_outlives_a_silent_replica(root):
    """Each replica names the two others in it. They deliver and take the ack while the client's own leader is silent."""
    group = Group(root, 3, **STEADY)
    for replica in group.replicas:
        replica.settings["grpcServerPort"] = replica.port + 5
    leader = group.start()
    ports = [replica.port + 5 for replica in group.replicas]
    leader.client().put("T", b"x")

    def assigned_ports(client):
        brokers = [each.message(1).message(4) for each in client.assignments().messages(2)]
        return [[address.integer(2) for address in broker.message(3).messages(2)] for broker in brokers]

    clients = {port: Consumer(port, "T", "g") for port in ports}
    for port, client in clients.items():
        wanted = [ports, [other for other in ports if other != port]]
        until(lambda c=client, w=wanted: assigned_ports(c) == w, "the spare assignment names the others")
    usual = clients[leader.port + 5]
    usual.announce(grpc.PUSH_CONSUMER)
    spare = Consumer(assigned_ports(usual)[1][0], "T", "g", client_id=usual.client_id)
    freeze(leader.process)
    (message,) = spare.take(1, RENEWED)
    assert (message.body, code_in(spare.ack(message))) == (b"x", OK)


if __name__ == "__main__":
    tests = bodies, through_a_follower, through_another_broker_group, operators_see_failing_deliveries
    tests += configured_replica_is_down, spare_assignment_outlives_a_silent_replica
    sys.exit(run([(f.__name__, f) for f in tests]))
