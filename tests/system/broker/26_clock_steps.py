#!/usr/bin/env python3
"""Delays, retries and check-backs keep their length when a clock is set back, and points in time keep their meaning."""

import json
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import HEARTBEAT, PROGRAM, STEADY, Group, messages, run, until

SEND_BACK, CHECK = 36, 39
HOUR_MS = 3600 * 1000
WAIT_S = 2
SETTINGS = {"messageDelayLevel": f"{WAIT_S}s 30m", "transactionTimeOut": WAIT_S * 1000, "transactionCheckInterval": WAIT_S * 1000}


def set_clock(root, offset_ms):
    path = os.environ["CLOCK_OFFSET"] = os.path.join(root, "clock")
    with open(path + ".new", "w") as file:
        file.write(str(offset_ms))
    os.replace(path + ".new", path)


def producer(replica):
    client = replica.client()
    client.call(HEARTBEAT, None, json.dumps({"clientID": "c", "producerDataSet": [{"groupName": "producers"}]}).encode())
    return client


def next_check(client):
    while client.receive()[0]["code"] != CHECK:
        pass


def begin_waits(leader):
    """Returns a time at which none of the waits had begun. Each kind has a queue of its own."""
    client, began = leader.client(), time.monotonic()
    client.put("T", b"plain")
    position = next(messages(client.pull("T", 0, 0)[1]))["position"]
    client.put("T", b"point in time", 0, f"TIMER_DELIVER_MS\1{int(time.time() * 1000) + HOUR_MS + 1000}\2")
    client.put("T", b"half an hour", 0, "DELAY\0012\2")
    client.put("T", b"level", 1, "DELAY\0011\2")
    client.put("T", b"duration", 2, f"TIMER_DELAY_SEC\1{WAIT_S}\2")
    client.call(SEND_BACK, {"offset": position, "group": "g", "delayLevel": 1, "originTopic": "T"})
    client.put("T", b"undecided", 3, "TRAN_MSG\1true\2PGROUP\1producers\2")
    return began


def expect_on_time(leader, began):
    client, asked = leader.client(), producer(leader)
    client.put("T", b"after the step", 0, "DELAY\0012\2")
    for topic, queue, body in (("T", 1, b"level"), ("T", 2, b"duration"), ("%RETRY%g", 0, b"plain")):
        until(lambda t=topic, q=queue, b=body: client.read_all(t, q) == [b], f"{body} is delivered")
        assert time.monotonic() - began >= WAIT_S - 0.01, f"{body} came too early"
    next_check(asked)
    assert client.read_all("T") == [b"plain"]
    return asked


def clock_is_set_back(root):
    group = Group(root, 1, **SETTINGS)
    group.replicas[0].program = PROGRAM + "_fragile"
    set_clock(root, HOUR_MS)
    leader = group.start()
    began = begin_waits(leader)
    set_clock(root, 0)
    asked = expect_on_time(leader, began)
    set_clock(root, -HOUR_MS)  # The pause after the first check is running.
    next_check(asked)
    assert time.monotonic() - began >= 2 * WAIT_S - 0.01, "the second check came too early"
    assert leader.client().read_all("T") == [b"plain"]


def the_leader_before_was_ahead(root):
    group = Group(root, 3, preferredLeaderId="n0", **SETTINGS, **STEADY)
    ahead = group.replicas[0]
    ahead.program = PROGRAM + "_fragile"
    set_clock(root, HOUR_MS)
    group.start()
    until(lambda: group.leader() is ahead, "n0 leads")
    began = begin_waits(ahead)
    ahead.kill()
    expect_on_time(until(group.leader, "another one leads"), began)


if __name__ == "__main__":
    sys.exit(run([(case.__name__, case) for case in (clock_is_set_back, the_leader_before_was_ahead)]))
