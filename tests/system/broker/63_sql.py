#!/usr/bin/env python3
"""Real mqbroker processes: a group whose heartbeat subscribes with an SQL condition, at the leader and at a follower."""

import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import HEARTBEAT, PULL, STEADY, SUSPEND, Group, Refused, messages, pull_fields, run, until  # noqa: E402

CHECK_CLIENT_CONFIG = 46
RETRY = "%RETRY%readers"


def subscription(condition, version=1):
    return {"topic": "T", "expressionType": "SQL92", "subString": condition, "subVersion": version}


def heartbeat(client, *args):
    consumer = {"groupName": "readers", "messageModel": "CLUSTERING",
                "subscriptionDataSet": [subscription(*args), {"topic": RETRY, "subString": "*"}]}
    client.call(HEARTBEAT, body=json.dumps({"clientID": "c", "consumerDataSet": [consumer]}).encode())


def fields(offset, topic="T", flags=0):
    return pull_fields(topic, 0, offset, suspend_ms=20000) | {"sysFlag": flags, "expressionType": "SQL92"}


def numbers(answer):
    return [int(m["body"]) for m in messages(answer[1])]


def refusal(client, *request):
    try:
        client.call(*request)
    except Refused as refused:
        return str(refused)
    return None


def a_registered_condition(root):
    group = Group(root, 3, slaveReadEnable="true", **STEADY)
    leader = group.start()
    follower = next(r for r in group.replicas if r is not leader)
    clients = {r: r.client() for r in group.replicas}
    client = clients[leader]

    def put(n, topic="T"):
        client.put(topic, b"%d" % n, properties="n\x01%d\x02" % n)

    for n in range(10):
        put(n)
    assert refusal(client, PULL, fields(0)).startswith("24:"), "nothing unfiltered before the heartbeat"

    wrong = "23: SQL92 filter: an operator or the end is expected at byte 3: LIKE '1%'"
    for condition, want in (("n > 1", None), ("n LIKE '1%'", wrong)):
        body = json.dumps({"subscriptionData": subscription(condition)}).encode()
        assert refusal(clients[follower], CHECK_CLIENT_CONFIG, {}, body) == want
        heartbeat(client, condition)
        assert refusal(client, PULL, fields(0)) == want

    for c in clients.values():
        heartbeat(c, "n NOT BETWEEN 2 AND 8", 2)
    assert numbers(client.call(PULL, fields(0))) == [0, 1, 9]
    until(lambda: numbers(clients[follower].call(PULL, fields(0))) == [0, 1, 9]
          and follower.metrics()["ledgermq_messages_out_total"], "the follower filters by itself")

    put(5, RETRY)  # it has passed an earlier condition, and is still owed
    assert numbers(client.call(PULL, fields(0, RETRY))) == [5]

    waiting = follower.client()
    waiting.send(PULL, fields(10, flags=SUSPEND))
    leader.kill()
    client = clients[group.wait()]
    put(77)
    assert numbers(waiting.receive()) == [77]
    assert numbers(client.call(PULL, fields(1))) == [1, 9, 77]


if __name__ == "__main__":
    sys.exit(run([(f.__name__, f) for f in (a_registered_condition,)]))
