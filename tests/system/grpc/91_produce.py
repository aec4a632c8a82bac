#!/usr/bin/env python3
"""gRPC producers with real brokers: routes, settings, sends, transactions and recalls, on followers, with access
control and with two groups."""

import hashlib
import hmac
import json
import os
import pathlib
import sys
import time
import zlib

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import brokers
from brokers import Group, Replica, until
from closed import Daemon, answers, write_secretly
from grpc_client import DATA, END_STREAM, Connection, GrpcError, frame
from protobuf_wire import duration, pairs

SERVICE = "/apache.rocketmq.v2.MessagingService/"
OK, BAD_REQUEST, ILLEGAL_TOPIC, INVALID_TRANSACTION, TYPE_CONFLICT = 20000, 40000, 40002, 40008, 40014
CORRUPTED, NO_CLIENT_ID, UNAUTHORIZED, NO_TOPIC = 40016, 40017, 40100, 40402
PUT_TOPIC, ROUTE, PUT_GROUP, CONSUMERS, PRODUCERS, CREATE_USER, CREATE_ACL = 17, 105, 200, 203, 204, 3001, 3006
TAG, KEYS, ID, ENCODING, TYPE, DELIVER_AT, MESSAGE_GROUP = 1, 2, 3, 5, 6, 11, 17
TRANSACTION, COMMIT, ROLLBACK = 4, 1, 2
SOON = {"transactionTimeOut": 200, "transactionCheckInterval": 200, "transactionCheckMax": 1000}
DATE = "20240102T030405Z"


def code_in(response):
    return response.message(1).integer(1)


def grpc_port(replica):
    return replica.port + 5


def addresses(replicas):
    return [("127.0.0.1", grpc_port(replica)) for replica in replicas]


def with_grpc(*replicas):
    for replica in replicas:
        replica.settings["grpcServerPort"] = grpc_port(replica)
    return replicas[0]


def date_signature(secret):
    return hmac.new(secret.encode(), DATE.encode(), "sha1").hexdigest()


class Sdk:
    def __init__(self, replica, key=None, client_id="app@1", **headers):
        metadata = {"x-mq-client-id": client_id, "x-mq-language": "GO"}
        metadata |= {"x-mq-" + name.replace("_", "-"): value for name, value in headers.items()}
        if key:
            signature = date_signature(key[1])
            metadata["x-mq-date-time"] = DATE
            metadata["authorization"] = f"MQv2-HMAC-SHA1 Credential={key[0]}//Rocketmq, Signature={signature}"
        self.port = grpc_port(replica)
        self.connection = Connection(self.port, metadata=metadata)

    def call(self, method, request, **options):
        return self.connection.unary(SERVICE + method, request, **options)

    def query_route(self, topic, host="127.0.0.1"):
        return self.call("QueryRoute", {1: {2: topic}, 2: {1: 1, 2: {1: host, 2: self.port}}})

    def route(self, topic, **options):
        """Returns the addresses of each group."""
        brokers_ = [queue.message(4) for queue in self.query_route(topic, **options).messages(2)]
        return {b.text(1): [(a.text(1), a.integer(2)) for a in b.message(3).messages(2)] for b in brokers_}

    def try_send(self, topic, body=b"body", system=None, properties=None):
        return self.call("SendMessage", {1: message(topic, body, system, properties)})

    def send(self, *args, **options):
        response = self.try_send(*args, **options)
        assert code_in(response) == OK, response
        return response.message(2)

    def delay(self, topic):
        return self.send(topic, system={DELIVER_AT: duration(int(time.time() * 1000) + 600000)}).text(5)

    def recall(self, topic, handle):
        return self.call("RecallMessage", {1: {2: topic}, 2: handle})

    def end(self, topic, transaction, resolution):
        return code_in(self.call("EndTransaction", {1: {2: topic}, 3: transaction, 4: resolution}))

    def telemetry(self, settings):
        stream = self.connection.start(SERVICE + "Telemetry")
        stream.send({2: settings})
        return stream


def message(topic, body, system=None, properties=None):
    return {1: {2: topic}, 2: pairs(properties or {}), 3: {ID: "id-1"} | (system or {}), 4: body}


def consumer_settings(group, topic):
    return {1: 2, 6: {1: {2: group}, 2: {1: {2: topic}, 2: {1: 1, 2: "red"}}}}


def put_topic(client, topic, queues=1, attributes=""):
    fields = {"topic": topic, "readQueueNums": queues, "writeQueueNums": queues, "perm": 6, "attributes": attributes}
    client.call(PUT_TOPIC, fields)


def members(client, code, **fields):
    answer = answers(client.call, code, fields)
    return [(c["clientId"], c["language"]) for c in json.loads(answer[1])["connectionSet"]] if answer else []


def check_routes(group, follower, admin):
    sdk, everyone = Sdk(follower), addresses(group.replicas)
    until(lambda: sdk.route("orders") == {"broker-s": everyone}, "the route has all replicas")
    assert sdk.route("orders", host="localhost") == {"broker-s": everyone}
    assert sdk.route("orders", host="192.0.2.7") == {"broker-s": [("192.0.2.7", sdk.port)]}
    node = Sdk(follower, language="HTTP", client_version="1.0.8").route("orders")["broker-s"]
    assert node == [("ipv4:127.0.0.1", everyone[0][1]), *everyone[1:]]
    assert len(Sdk(follower, language="HTTP", client_version="1.1.0").route("orders")["broker-s"]) == 1
    assert sdk.query_route("orders").message(2).integers(5) == [1, 2, 3, 4]
    assert [queue.integers(5) for queue in sdk.query_route("fifo").messages(2)] == [[2]] * 4
    assert code_in(sdk.query_route("no blanks")) == code_in(sdk.query_route("SCHEDULE_TOPIC_XXXX")) == ILLEGAL_TOPIC
    assert sdk.route("new") == {"broker-s": everyone}
    Sdk(follower, namespace="shop").send("new", b"first")
    assert [body for queue in range(4) for body in admin.read_all("new", queue)] == [b"first"]


def check_sends(follower, admin):
    sdk = Sdk(follower)
    entry = sdk.send("orders", b"one", {TAG: "red", KEYS: ["k1", "k2"]}, {"colour": "grün"})
    assert (entry.text(2), entry.integer(4)) == ("id-1", 0)
    stored = admin.pull("orders", 0, 0, tags="red")[1]
    assert "UNIQ_KEY\1id-1\2TAGS\1red\2KEYS\1k1 k2\2colour\1grün\2".encode() in stored
    batch = [message("orders", b"two", None, {"only": "first"}), message("orders", zlib.compress(b"three"), {ENCODING: 2})]
    assert [e.integer(4) for e in sdk.call("SendMessage", {1: batch}).messages(2)] == [1, 2]
    assert code_in(sdk.call("SendMessage", {1: [*batch, message("fifo", b"x")]})) == CORRUPTED
    assert admin.read_all("orders") == [b"one", b"two", b"three"]
    assert admin.pull("orders", 0, 0)[1].count(b"only\1first") == 1

    assert code_in(sdk.try_send("fifo")) == TYPE_CONFLICT
    until(lambda: follower.metrics()["ledgermq_level"] >= 9, "the group knows FIFO sends")
    bodies = [b"%d" % n for n in range(20)]
    calls = [sdk.connection.start(SERVICE + "SendMessage", {1: message("fifo", b, {MESSAGE_GROUP: "a"})}) for b in bodies]
    assert [code_in(call.next()) for call in calls] == [OK] * 20
    assert admin.read_all("fifo", ord("a") % 4) == bodies

    assert sdk.recall("orders", sdk.delay("orders")).text(2) == "id-1"
    assert code_in(sdk.recall("orders", "nonsense")) == BAD_REQUEST


def check_bad_calls(follower):
    sdk = Sdk(follower)
    assert code_in(sdk.call("Heartbeat", {}, metadata={"x-mq-client-id": None})) == NO_CLIENT_ID
    streams = [sdk.connection.start(SERVICE + method, b"\xff") for method in ("PullMessage", "SendMessage")]
    for stream, status in zip([*streams, sdk.telemetry({1: 1})], (12, 13, 3), strict=True):
        try:
            raise AssertionError(stream.rest())
        except GrpcError as error:
            assert error.status == status
    assert code_in(sdk.call("Heartbeat", {})) == OK
    # A proxy may share a connection among any number of clients, of which it keeps only the latest 1,024 alive.
    before = follower.metrics()["ledgermq_grpc_clients"]
    codes = {code_in(sdk.call("SendMessage", {}, metadata={"x-mq-client-id": f"c{n}"})) for n in range(1100)}
    assert codes == {CORRUPTED} and 1024 <= follower.metrics()["ledgermq_grpc_clients"] <= 1024 + before


def check_compressed_burst(leader):
    """Bodies are inflated one after another, so together they may exceed the 64 MiB of a connection's unfinished calls."""
    sdk, request = Sdk(leader), {1: message("fifo", zlib.compress(bytes(4000000)), {ENCODING: 2})}
    calls = [sdk.connection.start(SERVICE + "SendMessage") for _ in range(17)]
    for call in calls:
        call.send(request)
    sdk.connection.socket.sendall(b"".join(frame(DATA, END_STREAM, call.stream_id) for call in calls))
    assert [code_in(call.next()) for call in calls] == [TYPE_CONFLICT] * 17


def check_transactions(follower, admin):
    sdk = Sdk(follower, namespace="shop")
    stream = sdk.telemetry({1: 1, 5: {}})
    assert stream.next().message(2).message(5).integer(2) == 4 << 20
    ids = {body: sdk.send("pay", body, {TYPE: TRANSACTION}).text(3) for body in (b"yes", b"no", b"orphan")}
    assert sdk.end("pay", ids[b"yes"], COMMIT) == sdk.end("pay", ids[b"no"], ROLLBACK) == OK
    assert sdk.end("pay", ids[b"yes"], COMMIT) == OK != sdk.end("pay", ids[b"yes"], ROLLBACK)
    assert sdk.end("pay", "", COMMIT) == sdk.end("pay", ids[b"orphan"] + "2", COMMIT) == INVALID_TRANSACTION
    while (check := stream.next().message(5)).text(2) != ids[b"orphan"]:
        pass
    half = check.message(1)
    assert (half.message(1).text(1), half.message(1).text(2), half.bytes(4)) == ("", "pay", b"orphan")
    assert half.message(3).message(4).text(2) == hashlib.md5(b"orphan").hexdigest().upper()
    assert sdk.end("pay", check.text(2), COMMIT) == OK
    assert admin.read_all("pay") == [b"yes", b"orphan"]
    assert members(admin, PRODUCERS, producerGroup="pay") == [("app@1", "GO")]
    assert code_in(sdk.call("NotifyClientTermination", {})) == OK
    assert members(admin, PRODUCERS, producerGroup="pay") == []
    stream.half_close()
    stream.rest()


def check_consumer_settings(follower, admin):
    sdk = Sdk(follower)
    stream = sdk.telemetry(consumer_settings("billing", "orders"))
    assert stream.next().message(2).message(3).integer(1) == 17
    until(lambda: members(admin, CONSUMERS, consumerGroup="billing") == [("app@1", "GO")], "the leader lists it")
    config = {"groupName": "billing", "consumeMessageOrderly": True, "retryMaxTimes": 2}
    admin.call(PUT_GROUP, {}, json.dumps(config).encode())

    def is_told():
        assert code_in(sdk.call("Heartbeat", {1: {2: "billing"}, 2: 2})) == OK
        return stream.received and stream.next().message(2).message(6).integer(3)

    until(is_told, "the client is told that its group is FIFO now")
    sdk.connection.close()
    until(lambda: not members(admin, CONSUMERS, consumerGroup="billing"), "the leader has dropped it")


def on_a_follower(root):
    group = Group(root, 3, **SOON | brokers.STEADY)
    with_grpc(*group.replicas)
    leader = group.start()
    follower, admin = next(r for r in group.replicas if r is not leader), leader.client()
    put_topic(admin, "orders")
    put_topic(admin, "pay")
    put_topic(admin, "fifo", 4, "+message.type=FIFO")
    check_routes(group, follower, admin)
    check_sends(follower, admin)
    check_bad_calls(follower)
    check_compressed_burst(leader)
    check_transactions(follower, admin)
    check_consumer_settings(follower, admin)

    stream = Sdk(follower).telemetry({1: 1, 5: {}})
    stream.next()
    assert follower.metrics()["ledgermq_grpc_calls_open"] == 1
    follower.stop()
    stream.connection.read_until(lambda: stream.done)
    assert stream.status == 14
    assert len(Sdk(leader).route("orders")["broker-s"]) == 3


def add_user(admin, key, rules):
    user = {"username": key[0], "password": key[1], "userType": "Normal"}
    admin.call(CREATE_USER, {"username": key[0]}, json.dumps(user).encode())
    entries = [{"resource": name, "actions": [action], "decision": "Allow"} for name, action in rules.items()]
    acl = {"subject": "User:" + key[0], "policies": [{"policyType": "Custom", "entries": entries}]}
    admin.call(CREATE_ACL, {"subject": acl["subject"]}, json.dumps(acl).encode())


def check_access(replica, alice, bob):
    """A follower asks its leader before each refusal, and the client's further calls wait meanwhile."""
    requests = {"QueryRoute": {1: {2: "orders"}}, "SendMessage": {1: message("orders", b"x")}, "Heartbeat": {}}
    for key in None, ("alice", "wrong"), ("nobody", alice[1]):
        stranger = Sdk(replica, key).connection
        calls = [stranger.start(SERVICE + method, request) for method, request in requests.items()]
        assert [code_in(call.next()) for call in calls] == [UNAUTHORIZED] * 3
    assert "alice has no permission to Pub Topic:pay" in Sdk(replica, alice).try_send("pay").message(1).text(2)

    owner, other = Sdk(replica, alice), Sdk(replica, bob)
    transaction = owner.send("orders", system={TYPE: TRANSACTION}).text(3)
    assert other.end("orders", transaction, ROLLBACK) == UNAUTHORIZED
    assert owner.end("orders", transaction, COMMIT) == OK

    admin = replica.client()
    admin.call(PUT_GROUP, {}, json.dumps({"groupName": "billing", "retryMaxTimes": 2}).encode())
    stream = owner.telemetry(consumer_settings("billing", "orders"))
    assert code_in(stream.next()) == UNAUTHORIZED
    assert stream.next().message(2).message(3).integer(1) == 17  # This is the default, not the group's.
    assert members(admin, CONSUMERS, consumerGroup="billing") == []

    fields = {"topic": "orders", "AccessKey": "alice", "Signature": date_signature(alice[1]), "lmqSignedDate": DATE}
    assert brokers.code_of(replica.client(key=None).call, ROUTE, fields) == 16

    def audited():
        lines = [line for path in pathlib.Path(replica.dir, "audit").iterdir() for line in path.read_text().splitlines()]
        assert not any(date_signature(alice[1]) in line for line in lines)
        return any("alice has no permission to Pub Topic:pay" in line for line in lines)

    until(audited, "the refusal is in the audit trail")


def two_groups_with_access_control(root):
    admin_key, alice, bob = [(name, os.urandom(12).hex()) for name in ("admin", "alice", "bob")]
    first_user = write_secretly(root + "/first.json", json.dumps({"username": "admin", "password": admin_key[1]}))
    cluster_key = write_secretly(root + "/cluster.json", json.dumps({"accessKey": "cluster", "secretKey": os.urandom(16).hex()}))
    shared = {"authenticationEnabled": "true", "innerClientAuthenticationCredentialsFile": cluster_key}
    namesrv = Daemon(root, "mqnamesrv", 19391, kvConfigPath=root + "/kv.json", **shared).start()
    settings = shared | {"namesrvAddr": namesrv.address, "authorizationEnabled": "true"}
    settings |= {"initAuthenticationUserFile": first_user, "autoCreateTopicEnable": "false"}
    pair = Group(root, 2, **settings | brokers.STEADY)
    b = Replica(root, 2, brokerName="broker-t", dLegerSelfId="n0", **settings)
    for replica in *pair.replicas, b:
        replica.key = admin_key
        with_grpc(replica).start()
    for replica in *pair.replicas, b:
        until(lambda r=replica: r.ready() and answers(r.status), "the first user is there")
    leader = pair.wait()
    a = pair.replicas[1 - leader.number]
    for admin in leader.client(), b.client():
        put_topic(admin, "orders")
        add_user(admin, alice, {"Topic:orders": "Pub"})
        add_user(admin, bob, {"Topic:pay": "Pub"})
    both = {"broker-s": addresses(pair.replicas), "broker-t": addresses([b])}
    until(lambda: Sdk(a, alice).route("orders") == Sdk(b, alice).route("orders") == both, "the groups have met")
    put_topic(leader.client(), "orders", 3)
    put_topic(b.client(), "orders", 2)
    alternating = [("broker-s", 0), ("broker-t", 0), ("broker-s", 1), ("broker-t", 1), ("broker-s", 2)]
    for sdk in Sdk(a, alice), Sdk(b, alice):  # FIFO producers hash into the list, so all must get the same one.
        until(lambda s=sdk: [(q.message(4).text(1), q.integer(2)) for q in s.query_route("orders").messages(2)] == alternating,
              "the route lists the groups in turn")
    assert code_in(Sdk(a, alice).query_route("missing")) == NO_TOPIC

    handle = Sdk(b, alice).delay("orders")
    assert code_in(Sdk(a, bob).recall("orders", handle)) == UNAUTHORIZED
    assert Sdk(a, alice).recall("orders", handle).text(2) == "id-1"
    check_access(a, alice, bob)
    a.stop()


def check_backs_reach_their_sender(root):
    """The others are at the sender's replica and at the leader. No message is asked about twice."""
    group = Group(root, 2, transactionTimeOut=4000, transactionCheckInterval=3600000, **brokers.STEADY)
    with_grpc(*group.replicas)
    leader = group.start()
    follower = group.replicas[1 - leader.number]
    put_topic(leader.client(), "pay")
    sdks = [Sdk(replica, client_id=f"app@{n}") for n, replica in enumerate((follower, follower, leader))]
    streams = [sdk.telemetry({1: 1, 5: {1: {2: "pay"}}}) for sdk in sdks]
    for stream in streams:
        stream.next()
    sent = [{sdk.send("pay", system={TYPE: TRANSACTION}).text(3) for _ in range(3)} for sdk in sdks]
    assert [{stream.next().message(5).text(2) for _ in range(3)} for stream in streams] == sent


if __name__ == "__main__":
    tests = on_a_follower, two_groups_with_access_control, check_backs_reach_their_sender
    sys.exit(brokers.run([(test.__name__, test) for test in tests]))
