#!/usr/bin/env python3
"""Stalls, remedies and verdicts where clients leave something out: heartbeats, a subscription or a namespace."""

import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import mqadmin
import post
from brokers import HEARTBEAT, OFFSET_PUT, PULL, SEND, STEADY, Replica, messages, pull_fields, run, until
from library_client import send_fields
from mqadmin import admin, value

SEND_BACK, POP = 36, 200050
HOUR_MS = 3600000


def start(root, *topics):
    mqadmin.start_nameserver(root)
    settings = STEADY | {"namesrvAddr": mqadmin.NAMESRV, "queueStuckMs": 300, "queueNobodyMs": HOUR_MS}
    replica = Replica(root, port=mqadmin.PORT, peer_port=mqadmin.PEER_PORT, **settings).start()
    mqadmin.await_registered(1, leaders=1)
    client = post.Post(mqadmin.PORT)
    for topic in topics:
        client.make(topic, 1)
        post.routed(topic)
    return replica, client


def pop(client, group, topic):
    """Pops as the proxy does, which sends no heartbeat for its consumers."""
    asked = {"consumerGroup": group, "topic": topic, "queueId": -1, "maxMsgNums": 1, "invisibleTime": HOUR_MS,
             "pollTime": 20000, "bornTime": post.now(), "initMode": 0}
    return messages(client.call(POP, asked)[1])


def test_a_stall_behind_the_proxy_is_seen(root):
    replica, client = start(root, "T")
    client.mail("T", b"poison", UNIQ_KEY="M0")
    client.call(OFFSET_PUT, {"consumerGroup": "offline", "topic": "T", "queueId": 0, "commitOffset": 0})
    pop(client, "g", "T")
    until(lambda: value("group", "lag", "g")[0]["state"] == "stuck", "the group is stuck")
    (row,) = value("group", "lag", "g")
    assert (row["cause"], row["msgId"]) == ("messageHangs", "M0"), row
    assert "skipMessage" in [cure["cure"] for cure in row["help"]], row
    until(lambda: replica.metrics()["ledgermq_stuck_queues"] == 1, "the metric counts that queue alone")
    assert value("group", "lag", "offline")[0]["state"] != "stuck"


def test_a_resent_letter_that_stalls_is_seen(root):
    """The member does not subscribe to its retry topic, as gRPC consumers do not."""
    replica, client = start(root, "T")
    client.mail("T", b"poison", UNIQ_KEY="M0")
    member = {"groupName": "g", "consumeType": "CONSUME_POP", "subscriptionDataSet": [{"topic": "T", "subString": "*"}]}
    client.call(HEARTBEAT, body=json.dumps({"clientID": "c", "consumerDataSet": [member]}).encode())
    pop(client, "g", "T")
    admin("group", "skip", "g", "--id", "M0")
    post.routed("%DLQ%g")
    admin("dlq", "resend", "g", "--all")
    assert [message["body"] for message in pop(client, "g", "T")] == [b"poison"]

    def stuck():
        return [(row["topic"], row["msgId"]) for row in value("group", "lag", "g") if row["state"] == "stuck"]

    until(lambda: stuck() == [("%RETRY%g", "M0")], "the retry topic is stuck")
    until(lambda: replica.metrics()["ledgermq_stuck_queues"] == 1, "the metric counts its queue")


def test_a_failure_after_a_skip_stores_nothing(root):
    """The proxy gives up a FIFO message with level -1, and a push consumer asks for a retry with level 0."""
    _, client = start(root, "T")
    for name in "M0", "M1":
        client.mail("T", name.encode(), UNIQ_KEY=name)
    (skipped,), (other,) = pop(client, "g", "T"), pop(client, "g", "T")
    admin("group", "skip", "g", "--topic", "T", "--id", "M0")
    for level in -1, 0:
        client.call(SEND_BACK, {"group": "g", "offset": skipped["position"], "delayLevel": level})
    client.call(SEND_BACK, {"group": "g", "offset": other["position"], "delayLevel": -1})
    client.call(SEND_BACK, {"group": "neighbour", "offset": skipped["position"], "delayLevel": -1})
    assert client.read_all("%DLQ%g") == [b"M0", b"M1"]
    assert client.read_all("%DLQ%neighbour") == [b"M0"]
    states = {row["group"]: row["state"] for row in value("message", "describe", "T", "M0")["groups"]}
    assert states["g"] == "skipped", states


def give_up(client, group, topic):
    """Does what Java's orderly consumer does with its last attempt: it names the topic without the namespace."""
    client.mail(topic, b"poison", UNIQ_KEY="M0")
    queue = {"consumerGroup": group, "topic": topic, "queueId": 0}
    client.call(OFFSET_PUT, queue | {"commitOffset": 0})
    client.call(PULL, pull_fields(topic, 0, 0, group=group))
    fields = send_fields("%RETRY%" + group, UNIQ_KEY="M0", RETRY_TOPIC="T")
    client.call(SEND, fields | {"j": 2, "l": 1}, b"poison")  # two retries, of at most one
    client.call(OFFSET_PUT, queue | {"commitOffset": 1})
    post.routed("%DLQ%" + group)
    until(lambda: value("group", "lag", group)[0]["lag"] == 0, "the offset is stored")


def assert_dead_and_resendable(client, group, topic):
    give_up(client, group, topic)
    states = {row["group"]: row["state"] for row in value("message", "describe", topic, "M0")["groups"]}
    assert states[group] == "dead", states
    admin("dlq", "resend", group, "--all")
    assert [message["body"] for message in pop(client, group, topic)] == [b"poison"]


def test_a_letter_without_its_namespace(root):
    _, client = start(root, "shop%T", "T")
    assert_dead_and_resendable(client, "shop%g", "shop%T")


def test_a_group_that_only_looks_like_a_namespace(root):
    _, client = start(root, "shop%T", "T")
    assert_dead_and_resendable(client, "shop%g", "T")


if __name__ == "__main__":
    sys.exit(run([(name, test) for name, test in globals().items() if name.startswith("test_")]))
