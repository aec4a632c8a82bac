#!/usr/bin/env python3
"""Nameservers, brokers in their place and the gRPC port tell clients where the logical queues are."""

import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import HEARTBEAT, PULL, code_of, pull_fields, refusal, run, until
from grpc_consumer import FIFO, OK, Consumer, code_in
from mqadmin import NAMESRV_PORT
from static_topics import LOGICAL_BROKER, Cluster, Java5

ROUTE, ASSIGNMENT, TOPIC_LIST_PUT, ALL_TOPICS, GROUP_PUT, RECALL = 105, 400, 18, 21, 200, 370


def owners(client):
    infos = json.loads(client.call(ROUTE, {"topic": "T"})[1])["topicQueueMappingByBroker"]
    assert all((i["bname"], i["topic"], i["totalQueues"], i["scope"]) == (n, "T", 3, "__global__")
               for n, i in infos.items()), infos
    return {name: info["currIdMap"] for name, info in infos.items()}


def routes_follow_a_move(root):
    cluster = Cluster(root)
    cluster.create("aba")
    nameserver, a = Java5(NAMESRV_PORT), cluster.at("a")
    assert owners(nameserver) == {"a": {"0": 0, "2": 1}, "b": {"1": 0}}
    cluster.move(2, "a", "b")
    moved = {"a": {"0": 0}, "b": {"1": 0, "2": 1}}
    assert owners(nameserver) == moved
    until(lambda: code_of(owners, a) == 0 and owners(a) == moved, "a broker tells the same")
    assert json.loads(a.call(ALL_TOPICS)[1])["topicQueueMappingDetailMap"]["T"] == cluster.config("a")["mappingDetail"]

    member = {"groupName": "g", "consumeType": "CONSUME_PASSIVELY", "messageModel": "CLUSTERING"}
    a.call(HEARTBEAT, body=json.dumps({"clientID": "c", "consumerDataSet": [member]}).encode())
    question = {"topic": "T", "consumerGroup": "g", "clientId": "c", "strategyName": "AVG", "messageModel": "CLUSTERING"}
    assigned = json.loads(a.call(ASSIGNMENT, body=json.dumps(question).encode())[1])["messageQueueAssignments"]
    assert [x["messageQueue"] for x in assigned] == [{"topic": "T", "brokerName": LOGICAL_BROKER, "queueId": q} for q in range(3)]

    many = [{"topicName": f"t{i}", "readQueueNums": 1, "writeQueueNums": 1} for i in range(10001)]
    for at in range(0, len(many), 1000):  # Each request must commit within 5 s, also with a sanitizer.
        cluster.at("b").call(TOPIC_LIST_PUT, body=json.dumps({"topicConfigList": many[at : at + 1000]}).encode())
    cluster.move(0, "a", "b")
    until(lambda: owners(nameserver) == {"a": {}, "b": {"1": 0, "2": 1, "0": 2}}, "a compressed registration has them too")


def a_pull_by_a_route_without_the_mapping_is_refused(root):
    cluster = Cluster(root)
    cluster.create("ab")
    cluster.at("a").produce(b"x")
    assert "proxy" in refusal(cluster.at("b").call, PULL, pull_fields("T", 0, 0) | {"bname": "b"}).remark
    assert cluster.at("a").call(PULL, pull_fields("T", 0, 0) | {"bname": "a"})[1], "both numbers agree, as after a conversion"


def a_timer_is_recalled_by_an_old_route(root):
    cluster = Cluster(root)
    cluster.create("a")
    cluster.move(0, "a", "b")
    handle = cluster.at("a").produce(b"x", properties="TIMER_DELAY_MS\1" "600000\2UNIQ_KEY\1id\2")["recallHandle"]
    assert cluster.at("a").call(RECALL, {"topic": "T", "recallHandle": handle})[0]["msgId"] == "id"


def grpc_keys_keep_their_order(root):
    cluster = Cluster(root, of={"a": {"grpcServerPort": 19505}, "b": {"grpcServerPort": 19605}})
    cluster.create("aaa", attributes="+message.type=FIFO")
    cluster.at("a").call(GROUP_PUT, body=json.dumps({"groupName": "g", "consumeMessageOrderly": True}).encode())
    a, b = (Consumer(port, "T", "g", broker=name) for name, port in (("a", 19505), ("b", 19605)))
    assert a.receive(poll_ms=0).messages == []
    keys = [f"key{i}" for i in range(8)]

    def send_round(client, number):
        for key in keys:
            assert code_in(client.send(f"{key} {number}".encode(), {6: FIFO, 17: key})) == OK

    send_round(a, 0)
    for queue in range(3):
        cluster.move(queue, "a", "b")
    assert cluster.config("b")["attributes"] == {"message.type": "FIFO"}
    send_round(a, 1)
    send_round(b, 2)
    cluster.move(1, "b", "a")
    send_round(b, 3)
    seen = {key: [] for key in keys}

    def has_all():
        for client in b, a:
            for message in client.receive(poll_ms=100).messages:
                key, number = message.body.decode().split()
                seen[key].append(int(number))
                assert code_in(client.ack(message)) == OK
        return sum(map(len, seen.values())) >= 4 * len(keys)

    until(has_all, "all messages arrive")
    assert seen == {key: [0, 1, 2, 3] for key in keys}


TESTS = (routes_follow_a_move, a_pull_by_a_route_without_the_mapping_is_refused, a_timer_is_recalled_by_an_old_route,
         grpc_keys_keep_their_order)

if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in TESTS]))
