#!/usr/bin/env python3
"""A follower forwards a one-way request once. A repetition would overwrite what the client has done since."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import OFFSET_PUT, SEND, STEADY, Group, run

QUERY_CONSUMER_OFFSET = 14
ONE_WAY = 2
QUEUE = {"consumerGroup": "readers", "topic": "T", "queueId": 0}


def forwarded_once(root):
    group = Group(root, 3, **STEADY)
    leader = group.start()
    follower = next(replica for replica in group.replicas if replica is not leader)
    client = follower.client()
    for _ in range(10):
        client.put("T", b"message")
    client.call(OFFSET_PUT, QUEUE | {"commitOffset": 0})
    before = follower.metrics()["ledgermq_relayed_total"]

    for first, second in (3, 9), (8, 2):
        client.send(OFFSET_PUT, QUEUE | {"commitOffset": first}, flag=ONE_WAY)
        client.call(OFFSET_PUT, QUEUE | {"commitOffset": second})
        assert int(client.call(QUERY_CONSUMER_OFFSET, QUEUE)[0]["offset"]) == second
    client.send(SEND, {"a": "producers", "b": "T", "c": "TBW102", "d": 4, "e": 0, "f": 0, "g": 1000, "h": 0}, b"one-way", ONE_WAY)
    assert client.put("T", b"last") == 11
    assert follower.metrics()["ledgermq_relayed_total"] - before == 8


if __name__ == "__main__":
    sys.exit(run([(forwarded_once.__name__, forwarded_once)]))
