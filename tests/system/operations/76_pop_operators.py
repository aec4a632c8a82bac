#!/usr/bin/env python3
"""What operators see of a POP group: in mqadmin, the metrics, the console and a message's history."""

import json
import os
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import mqadmin
from brokers import HEARTBEAT, SEND, STEADY, Replica, messages, run, until
from console import Console
from mqadmin import admin, value

POP, ACK, CHANGE_INVISIBLE = 200050, 200051, 200053
CLUSTER = "-c", "DefaultCluster"
HOUR_MS = 3600000
QUEUE = {"consumerGroup": "g", "topic": "T", "queueId": 0}


def start(root):
    """Returns one replica with the topic T of one queue, and a client that is a member of the POP group g."""
    mqadmin.new_group(root)
    settings = STEADY | {"namesrvAddr": mqadmin.NAMESRV, "queueStuckMs": 200, "queueNobodyMs": HOUR_MS}
    replica = Replica(root, port=mqadmin.PORT, peer_port=mqadmin.PEER_PORT, **settings).start()
    mqadmin.await_registered(1, leaders=1)
    admin("updateTopic", *CLUSTER, "-t", "T", "-r", "1", "-w", "1")
    admin("updateSubGroup", *CLUSTER, "-g", "g")
    admin("setConsumeMode", *CLUSTER, "-g", "g", "-t", "T", "-m", "POP")
    client = replica.client()
    consumer = {"groupName": "g", "consumeType": "CONSUME_POP", "subscriptionDataSet": [{"topic": "T", "subString": "*"}]}
    client.call(HEARTBEAT, body=json.dumps({"clientID": "c", "consumerDataSet": [consumer]}).encode())
    return replica, client


def send(client, born_ms):
    fields = {"a": "p", "b": "T", "c": "TBW102", "d": 1, "e": 0, "f": 0, "g": born_ms, "h": 0, "j": 0}
    return client.call(SEND, fields, b"x")[0]["msgId"]


def pop(client, count):
    """Returns the receipt of each message, by its offset."""
    asked = {"maxMsgNums": count, "invisibleTime": HOUR_MS, "pollTime": 10000, "bornTime": now_ms(), "initMode": 0}
    fields, body = client.call(POP, QUEUE | asked)
    handle = f"0 {fields['popTime']} {HOUR_MS} 0 0 broker-s 0"
    return {m["offset"]: QUEUE | {"offset": m["offset"], "extraInfo": f"{handle} {m['offset']}"} for m in messages(body)}


def now_ms():
    return time.time_ns() // 1000000


def diagnosis():
    (row,) = value("backlog", "-g", "g", "-t", "T")
    return row["state"], row["cause"], row["lag"]


def unconsumed(born_ms):
    args = [mqadmin.MQADMIN, "reconcile", "-n", mqadmin.NAMESRV, "-t", "T", "-e", str(born_ms + 60000), "--json"]
    done = subprocess.run(args, capture_output=True, text=True, timeout=mqadmin.WAIT_S, check=False)
    return sum(f["count"] for f in json.loads(done.stdout)["findings"] if f["kind"] == "unconsumed")


def fate(message_id):
    (group,) = value("messageLife", "-i", message_id)["groups"]
    return group["reason"], group["attempts"]


def test_operators_see_a_pop_group(root):
    replica, client = start(root)
    assert [(m["group"], m["mode"]) for m in value("getConsumeMode", *CLUSTER, "-t", "T")] == [("g", "POP")]
    assert value("getConsumeMode", *CLUSTER, "-g", "other") == []
    born_ms = now_ms()
    ids = [send(client, born_ms) for _ in range(6)]
    receipts = pop(client, 5)
    for offset in 1, 2, 3:
        client.call(ACK, receipts[offset])
    client.call(CHANGE_INVISIBLE, receipts[0] | {"invisibleTime": 1})
    until(lambda: fate(ids[0]) == ("leaseExpired", 1), "the first lease expires")
    retaken = pop(client, 1)
    assert list(retaken) == [0]

    # Offsets 0 and 4 are in flight, 1 to 3 are acknowledged, and nobody asks for 5.
    assert [fate(ids[i]) for i in (0, 2, 4, 5)] == [("leased", 2), ("acknowledged", 1), ("leased", 1), ("behind", 0)]
    (queue,) = value("consumerProgress", "-g", "g", "-t", "T")["queues"]
    keys = "consumerOffset", "diff", "inflight", "pop", "retried", "maxAttempt"
    assert [queue[key] for key in keys] == [0, 3, 2, True, 1, 2], queue
    assert "POP Max Attempt: 2" in admin("consumerProgress", "-g", "g")
    metrics = replica.metrics()
    names = "rocketmq_consumer_lag_messages", "rocketmq_consumer_inflight_messages", "ledgermq_group_max_attempt"
    assert [metrics[name] for name in names] == [3, 2, 2], metrics
    api = Console(root).start().login()
    readings = until(lambda: api.get("/groups/g/queues", want=None).get("rows"), "the console knows the group")
    (place,) = readings[0]["queues"]
    assert [place[key] for key in ("diff", "inFlight", "ready", "pop", "maxAttempt")] == [3, 2, 1, True, 2], place
    assert unconsumed(born_ms) == 3

    until(lambda: diagnosis() == ("stuck", "messageHangs", 3), "an unfinished message makes the queue stuck")
    client.call(ACK, retaken[0])
    client.call(ACK, receipts[4])
    until(lambda: diagnosis() == ("stuck", "notReceived", 1), "so does a message that nobody receives")
    client.call(ACK, pop(client, 1)[5])
    assert diagnosis() == ("fine", "none", 0)


def test_grpc_clients_are_told_apart(root):
    """The heartbeat is the one into which a broker translates a gRPC client's. A follower reports its producers."""
    group = mqadmin.start(root)
    leader = group.wait()
    follower = next(r for r in group.replicas if r is not leader)
    clients = []
    for name, is_grpc in ("new", True), ("old", False):
        for replica, kind in (leader, "consumerDataSet"), (follower, "producerDataSet"):
            clients.append(replica.client())
            heartbeat = {"clientID": name, "lmqGrpc": is_grpc, kind: [{"groupName": "g", "consumeType": "CONSUME_POP"}]}
            clients[-1].call(HEARTBEAT, body=json.dumps(heartbeat).encode())
    expected = {"new": "grpc", "old": "remoting"}
    consumers = value("consumerConnection", "-g", "g")["connections"]
    producers = value("producerConnection", "-g", "g", "-t", "TBW102")
    for listed in consumers, producers:
        assert {c["clientId"]: c["protocol"] for c in listed} == expected, listed
    rows = [row for row in leader.get("/metrics")[1].splitlines() if row.startswith("rocketmq_consumer_connections")]
    assert sorted('protocol_type="grpc"' in row for row in rows if 'consume_mode="pop"' in row) == [False, True], rows
    api = Console(root).start().login()
    listed = until(lambda: api.get("/groups/g/clients", want=None).get("rows"), "the console knows the group")
    assert {c["id"]: c["protocol"] for c in listed} == expected, listed


if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in (test_operators_see_a_pop_group, test_grpc_clients_are_told_apart)]))
