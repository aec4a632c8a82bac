#!/usr/bin/env python3
"""A producer that retries at once, as RocketMQ's do, is slowed to its quota instead of failing."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import brokers
from brokers import RAFT_STATUS, SEND, Refused, until

UPDATE_QUOTA, BUSY, NOT_AVAILABLE = 30070, 2, 14
ATTEMPTS = 3
FLOOD = 5000  # This exceeds PACER_RESPONSES_MAX.


def set_quota(replica, topic, **limits):
    none = {"messagesPerSecond": 0, "bytesPerSecond": 0, "connections": 0}
    replica.client().call(UPDATE_QUOTA, {"subject": f"Topic:{topic}"} | none | limits)


def needs_a_retry(client):
    """Sends until one message is refused, and fails unless a retry stores that message."""
    for _ in range(30):
        for attempt in range(ATTEMPTS):
            try:
                client.put("paced", b"m")
            except Refused as refused:
                assert "quota exceeded" in str(refused) and attempt < ATTEMPTS - 1, refused
            else:
                break
        if attempt > 0:
            return True
    return False


def pacing(root):
    group = brokers.Group(root, 3)
    group.start()
    leader = group.wait()
    follower = next(replica for replica in group.replicas if replica is not leader)
    set_quota(leader, "paced", messagesPerSecond=20)
    for client in [leader.client(), follower.client()] * 3:
        until(lambda client=client: needs_a_retry(client), "a send is over the quota")

    set_quota(leader, "spent", bytesPerSecond=1)
    leader.client().put("spent", b"x" * 3600)
    send = SEND, {"a": "p", "b": "spent", "e": 0}, b"m"
    flooder = leader.client()
    for _ in range(FLOOD):
        flooder.send(*send)
    responses = [flooder.receive()[0] for _ in range(FLOOD)]
    assert [(r["opaque"], r["code"]) for r in responses] == [(n + 1, NOT_AVAILABLE) for n in range(FLOOD)]

    # libledgermq backs off by itself, so its refusal comes before the response to its next request.
    ours = leader.client()
    ours.language = "OTHER"
    ours.send(*send)
    ours.send(RAFT_STATUS)
    assert [ours.receive()[0]["code"] for _ in range(2)] == [BUSY, 0]


if __name__ == "__main__":
    sys.exit(brokers.run([("pacing", pacing)]))
