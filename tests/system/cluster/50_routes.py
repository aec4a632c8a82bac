#!/usr/bin/env python3
"""A member that is down stays known and keeps its ordered queues, and broadcasting consumers follow a topic to a new one."""

import json
import os
import re
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import python_client
from brokers import MAX_OFFSET, PROCESSES, Client, freeze, messages, refusal, run, until
from catalogue import share
from closed import Daemon, answers
from grpc_consumer import FIFO, LITE, OK, Consumer, code_in
from library_client import GO, JAVA_5, LibraryClient
from mqadmin import NAMESRV, NAMESRV_PORT, admin
from scaling import CLUSTER
from static_topics import LOCK, UNLOCK, Cluster

PUT_TOPIC, REGISTER, ROUTE, WHO_READS, VERSION, ABSENT, FORGET = 17, 103, 105, 300, 322, 30016, 30017
PUT_CONFIG, WIPE_WRITE, DELETE_TOPIC, DELETE_ROUTE = 25, 205, 215, 216
CLUSTER_INFO, ALL_TOPICS, CLUSTER_TOPICS, NAMESRV_CONFIG = 106, 206, 224, 319
DELETE_GROUP, POP = 207, 200050
NOTHING_NEW, OFFSET_MOVED, NO_SUBSCRIPTION = 19, 21, 24
KEYS = [f"order-{number}" for number in range(12)]
GRPC_PORTS = {"a": {"grpcServerPort": 19505}, "b": {"grpcServerPort": 19605}}
ledgermq = python_client.load()


def put_topic(cluster, names, topic, **fields):
    for name in names:
        cluster.at(name).call(PUT_TOPIC, {"topic": topic, "readQueueNums": 2, "writeQueueNums": 2, "perm": 6} | fields)


def replica(cluster, name):
    return cluster.groups[name].replicas[0]


def exchange(cluster):
    """A shared change takes its group's earlier ones along."""
    for name in cluster.groups:
        put_topic(cluster, name, "Last")
        until(lambda name=name: share(cluster.at(name), "Topic:Last", "perm") == [], "all members have the change")


def kill(cluster, name):
    exchange(cluster)
    replica(cluster, name).kill()
    cluster.wait()


def restart_nameserver(cluster):
    cluster.namesrv.kill()
    cluster.namesrv.wait()
    cluster.namesrv = subprocess.Popen(cluster.namesrv.args, stderr=subprocess.DEVNULL)
    PROCESSES.append(cluster.namesrv)
    until(lambda: answers(lambda: Client(NAMESRV_PORT)), "the nameserver listens")


def absent(port=NAMESRV_PORT, **fields):
    return [group["brokerName"] for group in json.loads(Client(port).call(ABSENT, fields)[1])]


def route(topic, port=NAMESRV_PORT, library=JAVA_5, **fields):
    header, body = LibraryClient(port, library).ask(ROUTE, {"topic": topic} | fields)
    return header["code"] == 0 and json.loads(re.sub(rb"([{,])(\d+):", rb'\1"\2":', body))


def names(rows):
    return "".join(row["brokerName"] for row in rows)


def holders(topic, port=NAMESRV_PORT):
    told = route(topic, port)
    return told and names(told["queueDatas"])


def a_member_is_absent_until_the_catalogue_forgets_it(root):
    cluster = Cluster(root)
    put_topic(cluster, "ab", "Both", order="true")
    put_topic(cluster, "a", "OnA")
    put_topic(cluster, "b", "OnB")
    kill(cluster, "b")
    a = replica(cluster, "a")
    until(lambda: absent(a.port, topic="OnB") == ["b"], "a misses b")
    assert absent(a.port, topic="OnA") == []
    a.kill()
    subprocess.run(["find", a.dir, "-name", "roster.json", "-delete"], check=True)
    restart_nameserver(cluster)
    a.start()
    cluster.wait()
    for port in NAMESRV_PORT, a.port:
        assert absent(port) == absent(port, topic="Both") == absent(port, topic="OnB") == ["b"]
        assert absent(port, topic="OnA") == absent(port, cluster="Other") == []
    share(cluster.at("a"), "Topic:OnB")
    until(lambda: absent(topic="OnB") == [], "the nameserver follows the deletion")
    share(cluster.at("a"), "Member:b")
    until(lambda: absent() == absent(a.port) == [], "b is forgotten")
    assert "orderTopicConf" not in route("Both")


def check_routes(port):
    for topic in "Ordered", "Fifo":
        java, go = route(topic, port), route(topic, port, GO)
        assert java["orderTopicConf"] == "a:2;b:2;c:2" and names(java["brokerDatas"]) == names(java["queueDatas"]) == "ac"
        assert names(go["queueDatas"]) == names(go["brokerDatas"]) == "ab(absent)c"
        assert [(q["perm"], q["writeQueueNums"]) for q in go["queueDatas"]] == [(6, 2), (2, 2), (6, 2)]
    for topic in "Plain", "Drained", "T":
        assert "orderTopicConf" not in route(topic, port) and names(route(topic, port, GO)["queueDatas"]) == "ac"
    assert [m["totalQueues"] for m in route("T", port)["topicQueueMappingByBroker"].values()] == [3, 3]


def place(client, key):
    try:
        result = client.send("Ordered", key, sharding_key=key)
    except ledgermq.Error:
        return None
    return result.broker, result.queue


def no_key_moves_while_a_member_is_down(root):
    cluster = Cluster(root, "abc")
    put_topic(cluster, "cba", "Ordered", order="true")
    put_topic(cluster, "cba", "Fifo", attributes="+message.type=FIFO")
    put_topic(cluster, "cba", "Plain")
    put_topic(cluster, "ca", "Drained", order="true")
    put_topic(cluster, "b", "Drained", order="true", perm=4)
    cluster.create("abc")
    until(lambda: holders("Ordered") == "abc", "the route is whole, and sorted")
    with ledgermq.Client(NAMESRV) as client:
        places = [place(client, key) for key in KEYS]
    assert {name for name, _ in places} == set("abc")
    kill(cluster, "b")
    restart_nameserver(cluster)
    assert until(lambda: route("Ordered"), "the first route")["orderTopicConf"] == "a:2;b:2;c:2"
    cluster.wait()
    check_routes(NAMESRV_PORT)
    port = replica(cluster, "a").port
    until(lambda: holders("Plain", port) == "ac", "a reaches c")
    check_routes(port)
    with ledgermq.Client(NAMESRV) as client:
        assert [place(client, key) for key in KEYS] == [None if at[0] == "b" else at for at in places]
        assert {client.send("Ordered", "any").broker for _ in range(6)} == set("ac")
        replica(cluster, "b").start()
        until(lambda: [place(client, key) for key in KEYS] == places, "b takes its keys again")


def orderly_consumers_keep_a_topics_queues_in_the_route(root):
    cluster = Cluster(root)
    b = cluster.at("b")
    for topic in "Locked", "Popped", "Left", "PopsLeft", "Plain":
        put_topic(cluster, "ab", topic)
    for topic, group in ("Locked", "stays"), ("Left", "leaves"):
        queues = [{"topic": topic, "brokerName": "b", "queueId": 0}]
        for code in LOCK, UNLOCK:
            b.call(code, {}, json.dumps({"consumerGroup": group, "clientId": "c", "mqSet": queues}).encode())
    b.call(DELETE_GROUP, {"groupName": "leaves"})
    for topic, group, order in ("Popped", "pops", "true"), ("PopsLeft", "goes", "true"), ("Plain", "pops", "false"):
        b.put(topic, b"x")
        b.call(POP, {"consumerGroup": group, "topic": topic, "queueId": -1, "maxMsgNums": 1, "invisibleTime": 600000,
                     "initMode": 0, "order": order})
    b.call(DELETE_GROUP, {"groupName": "goes", "cleanOffset": "true"})
    exchange(cluster)
    assert "Locked" not in admin("equalizeGroups", "--from", "b"), "it is no setting in which groups differ"
    kill(cluster, "b")
    for port in NAMESRV_PORT, replica(cluster, "a").port:
        for topic in "Locked", "Popped":
            until(lambda topic=topic, port=port: route(topic, port).get("orderTopicConf") == "a:2;b:2", "b keeps its queues")
        assert not [topic for topic in ("Left", "PopsLeft", "Plain") if "orderTopicConf" in route(topic, port)]


def no_request_moves_ordered_keys_to_another_group(root):
    """The requests are those of RocketMQ's tools, which check nothing themselves."""
    cluster = Cluster(root, "abc")
    a = cluster.at("a")
    for topic in "Locked", "Flagged", "Plain":
        put_topic(cluster, "ab", topic, order=str(topic == "Flagged").lower())
        a.put(topic, b"x")
    queues = [{"topic": "Locked", "brokerName": "a", "queueId": 0}]
    a.call(LOCK, {}, json.dumps({"consumerGroup": "shipping", "clientId": "c", "mqSet": queues}).encode())
    exchange(cluster)
    wider = {"readQueueNums": 4, "writeQueueNums": 4}
    for name, topic, fields in (("c", "Locked", {}), ("a", "Locked", wider), ("b", "Locked", wider),
                                ("a", "Flagged", wider | {"order": "true"})):
        request = {"topic": topic, "readQueueNums": 2, "writeQueueNums": 2} | fields
        header, _ = LibraryClient(replica(cluster, name).port, JAVA_5).ask(PUT_TOPIC, request)
        assert "keys would change their broker group" in header.get("remark", ""), (name, topic, header)
    put_topic(cluster, "ab", "Locked")
    put_topic(cluster, "abc", "Plain", **wider)
    admin("updateTopic", "-b", f"127.0.0.1:{replica(cluster, 'c').port}", "-t", "Locked", "-r", "2", "-w", "2", "--force")
    until(lambda: holders("Locked") == "abc", "the operator has added the group")
    extend = ("updateTopic", "-b", f"127.0.0.1:{replica(cluster, 'c').port}", "-t", "Flagged", "-o", "true")
    assert "would move its keys" in admin(*extend, want=1) and holders("Flagged") == "ab"
    admin(*extend, "--force")
    until(lambda: holders("Flagged") == "abc", "the operator has added the group before any consumer has run")


def no_request_moves_the_keys_of_messages_that_nobody_has_consumed(root):
    """Each request follows the topic's first message at once, and that lies on only one of its groups."""
    cluster = Cluster(root, "abc")
    wider = {"readQueueNums": 4, "writeQueueNums": 4}
    kinds = {"Flag": {"order": "true"}, "Fifo": {"attributes": "+message.type=FIFO"},
             "Lite": {"attributes": "+message.type=LITE"}}
    for kind, fields in kinds.items():
        for name, counts in ("a", wider), ("b", wider), ("c", {}):
            topic = kind + name
            put_topic(cluster, "ab", topic, **fields | {"readQueueNums": 1, "writeQueueNums": 1})
            put_topic(cluster, "ab", topic, **fields)  # An empty topic may change.
            cluster.at("a").put(topic, b"x")
            request = {"topic": topic, "readQueueNums": 2, "writeQueueNums": 2} | fields | counts
            header, _ = LibraryClient(replica(cluster, name).port, JAVA_5).ask(PUT_TOPIC, request)
            assert "keys would change their broker group" in header.get("remark", ""), (topic, header)
            cluster.at(name).call(PUT_TOPIC, request | {"force": "true"})
    put_topic(cluster, "a", "Alone", **kinds["Lite"])
    cluster.at("a").put("Alone", b"x")
    put_topic(cluster, "a", "Alone", **wider)  # A lite topic has its own order, whichever queue stores it.


def no_key_moves_while_a_permission_reaches_the_groups(root):
    cluster = Cluster(root, "abc", of=GRPC_PORTS)
    put_topic(cluster, "abc", "Ordered", order="true")
    exchange(cluster)
    admin("updateTopicPerm", "-b", f"127.0.0.1:{replica(cluster, 'c').port}", "-t", "Ordered", "-p", "4")
    with ledgermq.Client(NAMESRV) as client:
        places = [place(client, key) for key in KEYS]
    assert {name for name, _ in places} == set("ab"), "c is drained"
    admin("updateTopicPerm", "-c", CLUSTER, "-t", "Ordered", "-p", "4")
    put_topic(cluster, "a", "Ordered", order="true")  # A reopening has got this far.
    replica(cluster, "b").stop()
    until(lambda: holders("Ordered") == "ac", "b is down")
    assert route("Ordered").get("orderTopicConf") == "a:2;b:2"
    replica(cluster, "b").start()
    for port in NAMESRV_PORT, replica(cluster, "a").port:
        until(lambda port=port: holders("Ordered", port) == "abc", "b is back")
        assert route("Ordered", port).get("orderTopicConf") == "a:2;b:2"
        for library, permissions in (JAVA_5, [6, 4, 4]), (GO, [6, 6, 4]):
            assert [row["perm"] for row in route("Ordered", port, library)["queueDatas"]] == permissions
    assert grpc_queues(Consumer(19505, "Ordered", "g")) == [("a", "rw"), ("b", "rw")] * 2
    with ledgermq.Client(NAMESRV) as client:
        assert [place(client, key) for key in KEYS] == [None if at[0] == "b" else at for at in places]
        assert {client.send("Ordered", "any").broker for _ in range(4)} == {"a"}
    put_topic(cluster, "b", "Ordered", order="true")
    admin("topic", "alter", "Ordered", "--access", "read-only")  # It makes one plan for all groups, as the console does.
    put_topic(cluster, "a", "Ordered", order="true")
    assert route("Ordered").get("orderTopicConf") == "a:2;b:2"
    cluster.at("b").call(PUT_CONFIG, body=b"brokerPermission=4")
    until(lambda: "orderTopicConf" not in route("Ordered"), "the whole of b is drained")
    cluster.at("b").call(PUT_CONFIG, body=b"brokerPermission=6")
    until(lambda: "orderTopicConf" in route("Ordered"), "b has its place again")
    admin("updateTopicPerm", "-b", f"127.0.0.1:{replica(cluster, 'b').port}", "-t", "Ordered", "-p", "4")
    until(lambda: "orderTopicConf" not in route("Ordered"), "the topic is drained on b")


def queues_that_took_no_sends_do_not_come_back(root):
    cluster = Cluster(root, "abcd", of={name: {"zoneName": "west" if name == "b" else "east"} for name in "abcd"})
    put_topic(cluster, "abcd", "Ordered", order="true")
    cluster.at("c").call(PUT_CONFIG, body=b"brokerPermission=4")
    exchange(cluster)
    until(lambda: holders("Last") == "abcd", "all have registered their last change")
    Client(NAMESRV_PORT).call(WIPE_WRITE, {"brokerName": "d"})
    for name in "bcd":
        replica(cluster, name).kill()
    cluster.wait()
    until(lambda: route("Ordered").get("orderTopicConf") == "a:2;b:2", "only b keeps its queues")
    for zone, queues in ("east", None), ("west", "b:2"):
        assert route("Ordered", __ZONE_MODE="true", __ZONE_NAME=zone).get("orderTopicConf") == queues
    restart_nameserver(cluster)
    assert "c" not in until(lambda: route("Ordered"), "the first route")["absentQueues"]


def the_settings_file_of_an_absent_member_is_remembered(root):
    cluster = Cluster(root, "abc", of={"a": {"zoneName": "east"}, "b": {"zoneName": "west"}})
    put_topic(cluster, "abc", "Ordered", order="true")
    kill(cluster, "c")
    replica(cluster, "c").settings["brokerPermission"] = 4
    replica(cluster, "c").start()
    cluster.wait()
    exchange(cluster)
    for name in "bca":
        replica(cluster, name).kill()
    restart_nameserver(cluster)
    replica(cluster, "a").start()
    for port in NAMESRV_PORT, replica(cluster, "a").port:
        until(lambda port=port: (route("Ordered", port) or {}).get("orderTopicConf") == "a:2;b:2", "only b keeps its queues")
        for zone, queues in ("east", None), ("west", "b:2"):
            assert route("Ordered", port, __ZONE_MODE="true", __ZONE_NAME=zone).get("orderTopicConf") == queues


def grpc_cluster(root, **settings):
    cluster = Cluster(root, of=GRPC_PORTS, **settings)
    put_topic(cluster, "ab", "Fifo", attributes="+message.type=FIFO")
    client = Consumer(19505, "Fifo", "g", metadata={"x-mq-language": "PYTHON"})
    until(lambda: len(grpc_queues(client)) == 4, "the route is whole")
    return cluster, client


def grpc_queues(client):
    queues = client.call("QueryRoute", {1: client.topic, 2: client.endpoints}).messages(2)
    return [(queue.message(4).text(1), {2: "r", 3: "w", 4: "rw"}[queue.integer(3)]) for queue in queues]


def an_sdk_gets_all_writable_queues_or_none(root):
    cluster, client = grpc_cluster(root)
    kill(cluster, "b")
    assert until(lambda: grpc_queues(client), "a route") == [("a", "r")] * 2
    client.call("Heartbeat", {2: 1})  # It is a producer.
    assert grpc_queues(client) == [("a", "rw"), ("b", "w")] * 2


def a_broker_that_places_keys_refuses_those_of_the_absent(root):
    cluster, client = grpc_cluster(root, grpcMessageGroupPlacement="PROXY_CLUSTER")

    def send_keys(producer):
        return {key.encode() for key in KEYS if code_in(producer.send(key.encode(), {6: FIFO, 17: key})) == OK}

    assert len(send_keys(Consumer(19605, "Fifo", "g"))) == len(KEYS)
    before = [cluster.at("a").read_all("Fifo", queue) for queue in range(2)]
    kill(cluster, "b")
    assert until(lambda: grpc_queues(client), "a route") == [("a", "rw")] * 2
    assert send_keys(client) == set(before[0] + before[1]) != {key.encode() for key in KEYS}
    assert [cluster.at("a").read_all("Fifo", queue) for queue in range(2)] == [2 * bodies for bodies in before]


def no_lite_topic_moves_while_its_group_is_down(root):
    """Broker a has placed no message before the outage, so it has no earlier route to go by."""
    cluster, _ = grpc_cluster(root)
    put_topic(cluster, "ab", "Sessions", attributes="+message.type=LITE")

    def send_keys(port):
        producer = Consumer(port, "Sessions", "g")
        return {key.encode() for key in KEYS if code_in(producer.send(key.encode(), {6: LITE, 21: key})) == OK}

    until(lambda: len(grpc_queues(Consumer(19605, "Sessions", "g"))) == 4, "the route is whole")
    assert len(send_keys(19605)) == len(KEYS)
    on_a = {body for queue in range(2) for body in cluster.at("a").read_all("Sessions", queue)}
    kill(cluster, "b")
    until(lambda: holders("Sessions", replica(cluster, "a").port) == "a", "a misses b")
    assert send_keys(19505) == on_a != {key.encode() for key in KEYS}
    starting = Consumer(19505, "Sessions", "g", metadata={"x-mq-language": "PYTHON"})
    assert grpc_queues(starting) == [("a", "rw")] * 2


def sdk_index(language, key, count):
    """Returns the place in the route that the SDK gives a message group."""
    secret = bytes(range(16)) if language != "RUST" else bytes(16)
    command = ["openssl", "mac", "-macopt", f"hexkey:{secret.hex()}", "-macopt", "size:8", "-binary", "SIPHASH"]
    return int.from_bytes(subprocess.check_output(command, input=key.encode()), "little", signed=language != "RUST") % count


def sdks_with_a_known_hash_keep_their_keys(root):
    """They start while b is down, and so send every key to a, also just after b's return."""
    cluster, client = grpc_cluster(root)
    put_topic(cluster, "b", "Fifo", readQueueNums=5, writeQueueNums=5, force="true")
    until(lambda: len(grpc_queues(client)) == 7, "the route has grown")
    queues = grpc_queues(client)
    sdks = {language: Consumer(19505, "Fifo", "g", metadata={"x-mq-language": language})
            for language in ("JAVA", "GO", "RUST")}
    homes = {f"{language} {key}": queues[sdk_index(language, key, 7)][0] for language in sdks for key in KEYS}

    def is_taken(body):
        language, key = body.split()
        return code_in(sdks[language].send(body.encode(), {6: FIFO, 17: key})) == OK

    kill(cluster, "b")
    until(lambda: grpc_queues(client), "a route")
    assert all(grpc_queues(sdk) == [("a", "rw")] * 2 for sdk in sdks.values())
    assert {body: "a" if is_taken(body) else "b" for body in homes} == homes
    replica(cluster, "b").start()
    for body in homes:
        until(lambda body=body: is_taken(body), "b takes its keys again")
    for name, count in ("a", 2), ("b", 5):
        stored = {body.decode() for queue in range(count) for body in cluster.at(name).read_all("Fifo", queue)}
        assert stored == {body for body, home in homes.items() if home == name} != set()


def routes_wait_for_a_catalogue_and_a_bad_one_changes_nothing(root):
    Daemon(root, "mqnamesrv", NAMESRV_PORT, kvConfigPath=f"{root}/kv.json").start()
    leader, other, asker = (Client(NAMESRV_PORT) for _ in range(3))
    who = {"clusterName": "C", "brokerName": "a", "brokerAddr": "127.0.0.1:19500", "brokerId": 0, "hasCatalogue": "true"}
    assert leader.call(REGISTER, who)[0]["catalogueBatch"] == "0"
    assert "catalogueBatch" not in other.call(REGISTER, who | {"brokerName": "c", "brokerAddr": "127.0.0.1:19700"})[0]

    def feed(client, **batch):
        client.call(VERSION, who | {"catalogueBatch": 1}, json.dumps({"members": {}, "shards": {}} | batch).encode())

    asker.send(ABSENT, {"topic": "T"})
    feed(leader, members={"b": "active"}, more=True)
    feed(leader, members={"b": "active"}, shards={"1023": {"T": {"b": 2}}})
    assert names(json.loads(asker.receive()[1])) == "b"
    assert "not asked" in refusal(feed, other).remark
    for cause, batch in (("objects", {"members": []}), ("member's name", {"members": {"b,c": "active"}}),
                         ("4096 members", {"members": {f"m{n}": "active" for n in range(4096)}}),
                         ("id below", {"shards": {"1024": {}}}), ("a topic must", {"shards": {"1023": {"": {}}}}),
                         ("out of range", {"shards": {"1023": {"T": {"b": -1}}}})):
        assert cause in refusal(feed, leader, **batch).remark and absent(topic="T") == ["b"], cause
    asker.call(FORGET, {"brokerName": "b"})
    assert absent() == []
    asker.call(FORGET, {"brokerName": "early", "force": "true"})
    feed(leader, members={"b": "active", "early": "active", "retired": "retired", "closed": "closed"})
    assert absent() == ["closed"]


def routes_and_lists_wait_for_the_members_that_have_yet_to_register(root):
    cluster = Cluster(root, "abc")
    put_topic(cluster, "abc", "Everywhere")
    put_topic(cluster, "a", "OnA")
    cluster.at("c").put("Automatic", b"x")
    exchange(cluster)
    late = [replica(cluster, name).process for name in "bc"]
    for process in late:
        freeze(process)
    restart_nameserver(cluster)
    until(lambda: holders("OnA") == "a", "a topic that the late members lack is served at once")
    questions = ((ROUTE, {"topic": "Everywhere"}), (ROUTE, {"topic": "Automatic"}), (CLUSTER_INFO, {}), (ALL_TOPICS, {}),
                 (CLUSTER_TOPICS, {"cluster": CLUSTER}))
    asker = Client(NAMESRV_PORT)
    for code, fields in (*questions, (ROUTE, {"topic": "OnA"})):
        asker.send(code, fields)
    assert asker.receive()[0]["opaque"] == asker.opaque, "the others wait"
    for process in late:
        process.send_signal(signal.SIGCONT)
    everywhere, automatic, groups, *lists = (asker.receive()[1] for _ in questions)
    assert all(f'"brokerName":"{name}"'.encode() in body for name in "abc" for body in (everywhere, groups))
    assert b'"brokerName":"c"' in automatic and all(b'"Automatic"' in body for body in lists)


def routes_wait_again_when_all_leaders_were_silent(root):
    Daemon(root, "mqnamesrv", NAMESRV_PORT, kvConfigPath=f"{root}/kv.json").start()
    topics = {"topicConfigSerializeWrapper": {"topicConfigTable": {name: {"topicName": name, "perm": 6} for name in "TU"}}}

    def register(name):
        who = {"clusterName": "C", "brokerName": name, "brokerAddr": f"127.0.0.1:{ord(name)}", "brokerId": 0,
               "hasCatalogue": "true", "heartbeatTimeoutMillis": 3000}
        client = Client(NAMESRV_PORT)
        client.call(REGISTER, who, json.dumps(topics).encode())
        return client, who

    (source, who), _other = register("a"), register("b")
    batch = {"members": {"a": "active", "b": "active"}, "shards": {"0": {"T": {"a": 0, "b": 0}}}}
    source.call(VERSION, who | {"catalogueBatch": 1}, json.dumps(batch).encode())
    assert holders("T") == "ab"
    until(lambda: not holders("T"), "both registrations lapse")
    _first, asker = register("a"), Client(NAMESRV_PORT)
    asker.send(ROUTE, {"topic": "T", "acceptStandardJsonOnly": "true"})
    asker.call(NAMESRV_CONFIG)  # Its response comes first, so the route waits.
    _second = register("b")
    assert names(json.loads(asker.receive()[1])["queueDatas"]) == "ab"


def a_broker_without_a_roster_waits_to_meet_the_other_members(root):
    cluster = Cluster(root)
    put_topic(cluster, "ab", "Both")
    kill(cluster, "b")
    a = replica(cluster, "a")
    a.kill()
    subprocess.run(["find", a.dir, "-name", "roster.json", "-delete"], check=True)
    begun = time.monotonic()
    until(a.start().ready, "a serves")
    client, answered_after_s = a.client(), {}

    def all_are_answered():
        for code in ROUTE, CLUSTER_INFO, ALL_TOPICS:
            if refusal(client.call, code, {"topic": "Both"}).code == 0:
                answered_after_s.setdefault(code, time.monotonic() - begun)
        return len(answered_after_s) == 3

    until(all_are_answered, "a stops waiting for b")
    assert min(answered_after_s.values()) > 1.9 and holders("Both", a.port) == "a", answered_after_s


def a_broadcasting_consumer_gets_all_of_a_new_group(root):
    cluster = Cluster(root)
    put_topic(cluster, "a", "T")
    at = {name: LibraryClient(replica(cluster, name).port) for name in "ab"}

    def join(client, name="running"):
        return client.heartbeat(name, consumers=["g"], messageModel="BROADCASTING")["code"] == 0

    def is_known(name):
        return json.loads(cluster.at(name).call(WHO_READS, {"topic": "T", "broadcasters": "true"})[1])["broadcasters"]

    until(lambda: join(at["a"]) and is_known("a"), "a knows the consumer")
    put_topic(cluster, "b", "T")
    queues = [(name, queue) for name in "ab" for queue in range(2)]
    for name, queue in queues:
        producer = cluster.at(name)
        for number in range(24):
            producer.put("T", f"{name}{queue} {number}".encode(), queue)
    until(lambda: is_known("b"), "b has heard of it")
    assert at["b"].pull_from(24)[0] == NO_SUBSCRIPTION and join(at["b"])
    got = set()
    for name, queue in queues:
        if name == "b":
            end = int(at[name].call(MAX_OFFSET, {"topic": "T", "queueId": queue})[0]["offset"])
            assert at[name].pull_from(end, queue=queue) == (OFFSET_MOVED, 0)
        got |= {message["body"] for message in messages(at[name].pull("T", queue, 0, group="g")[1])}
    assert len(got) == 96

    def a_later_one_starts_where_it_asks():
        late, count = LibraryClient(replica(cluster, "b").port), len(is_known("b"))
        until(lambda: join(late, f"late{count}") and len(is_known("b")) > count, "b knows a later consumer")
        return late.pull_from(24) == (NOTHING_NEW, 24)

    until(a_later_one_starts_where_it_asks, "b awaits no further readers from a")


def queues_stay_if_their_group_dies_before_it_has_told_the_others(root):
    cluster = Cluster(root, "ab")
    put_topic(cluster, "a", "Orders", order="true")
    exchange(cluster)
    replica(cluster, "a").process.send_signal(signal.SIGSTOP)
    put_topic(cluster, "b", "Orders", order="true")
    until(lambda: "b" in (holders("Orders") or ""), "producers get the new queues")
    replica(cluster, "b").kill()
    replica(cluster, "a").process.send_signal(signal.SIGCONT)
    until(lambda: (route("Orders") or {}).get("orderTopicConf") == "a:2;b:2", "the queues keep their places")
    Client(NAMESRV_PORT).call(DELETE_ROUTE, {"topic": "Orders", "clusterName": "Other"})
    assert route("Orders")["absentQueues"] == {"b": 2}
    cluster.at("a").call(DELETE_TOPIC, {"topic": "Orders"})
    Client(NAMESRV_PORT).call(DELETE_ROUTE, {"topic": "Orders"})
    put_topic(cluster, "a", "Orders", order="true")
    put_topic(cluster, "a", "Marker", order="true")
    share(cluster.at("a"), "Topic:Marker", "*")
    until(lambda: "absentQueues" in (route("Marker") or {}), "the nameserver has the catalogue with the new topic")
    assert "absentQueues" not in route("Orders")


def all_routes_keep_the_queues_of_a_group_that_dies_right_after_it_got_them(root):
    cluster = Cluster(root, of=GRPC_PORTS)
    put_topic(cluster, "a", "Fifo", attributes="+message.type=FIFO")
    exchange(cluster)
    put_topic(cluster, "b", "Fifo")
    replica(cluster, "b").kill()
    restart_nameserver(cluster)
    for port in NAMESRV_PORT, replica(cluster, "a").port:
        until(lambda port=port: (route("Fifo", port) or {}).get("orderTopicConf") == "a:2;b:2", "b keeps its queues")
    client = Consumer(19505, "Fifo", "g", metadata={"x-mq-language": "PYTHON"})
    assert until(lambda: grpc_queues(client), "a route") == [("a", "r")] * 2


TESTS = (a_member_is_absent_until_the_catalogue_forgets_it, no_key_moves_while_a_member_is_down,
         orderly_consumers_keep_a_topics_queues_in_the_route, no_key_moves_while_a_permission_reaches_the_groups,
         no_request_moves_ordered_keys_to_another_group, no_lite_topic_moves_while_its_group_is_down,
         no_request_moves_the_keys_of_messages_that_nobody_has_consumed,
         queues_that_took_no_sends_do_not_come_back, the_settings_file_of_an_absent_member_is_remembered,
         sdks_with_a_known_hash_keep_their_keys, queues_stay_if_their_group_dies_before_it_has_told_the_others,
         all_routes_keep_the_queues_of_a_group_that_dies_right_after_it_got_them,
         an_sdk_gets_all_writable_queues_or_none, a_broker_that_places_keys_refuses_those_of_the_absent,
         routes_wait_for_a_catalogue_and_a_bad_one_changes_nothing,
         routes_and_lists_wait_for_the_members_that_have_yet_to_register, routes_wait_again_when_all_leaders_were_silent,
         a_broker_without_a_roster_waits_to_meet_the_other_members, a_broadcasting_consumer_gets_all_of_a_new_group)
sys.exit(run([(test.__name__, test) for test in TESTS]))
