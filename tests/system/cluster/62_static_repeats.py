#!/usr/bin/env python3
"""A deduplicated send that is repeated across a move is stored once."""

import os
import struct
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import SEND, run, until
from static_topics import Cluster

SEND_BATCH, ONCE, AGAIN, BY_BODY = 320, 0x10000, 0x20000, 0x100000


def key(name):
    return f"UNIQ_KEY\1{name}\2"


def place(response):
    return [response[field] for field in ("queueId", "queueOffset", "msgId")]


def send_batch(client, names, flags, properties=""):
    parts = [struct.pack(">12xI1sH", 1, name.encode(), len(key(name))) + key(name).encode() for name in names]
    fields = {"a": "p", "b": "T", "e": 1, "f": flags, "g": 1000, "h": 0, "i": properties, "m": "true"}
    return client.call(SEND_BATCH, fields, b"".join(struct.pack(">I", len(part) + 4) + part for part in parts))[0]


def a_repetition_gets_the_place_of_the_first_attempt(root):
    cluster = Cluster(root, "abc")
    cluster.create("ca")
    a, c = cluster.at("a"), cluster.at("c")

    def early_sends(client, flags):
        return [place(client.produce(b"1", 1, key(1), flags)), place(client.produce(b"2", 1, key(2), flags | BY_BODY)),
                place(client.produce(b"timer", 1, key("t") + "TIMER_DELAY_SEC\0013600\2", flags))]

    first = early_sends(a, ONCE)
    cluster.move(1, "a", "b")
    batch = place(send_batch(a, "34", ONCE))
    cluster.move(1, "b", "c")
    for client in a, c:
        assert early_sends(client, ONCE | AGAIN) == first
        assert place(send_batch(client, "34", ONCE | AGAIN)) == batch
        client.produce(b"5", 1, key(2), ONCE | AGAIN | BY_BODY)
    assert b"".join(body for _, body in c.read_from(0, 1)) == b"12345"


def a_topic_that_deduplicates_needs_no_flags_and_no_earlier_group(root):
    cluster = Cluster(root)
    cluster.create("a", attributes="+deduplicate=true")
    first = place(cluster.at("a").produce(b"1", 0, key(1)))
    cluster.move(0, "a", "b")
    b = cluster.at("b")
    assert place(b.produce(b"1", 0, key(1))) == first
    assert place(b.produce(b"changed", 0, key(1))) != first
    received = key(1) + "CLUSTER\1c\2TRAN_MSG\1true\2PGROUP\1first\2"
    cluster.at("a").call(SEND, {"a": "p", "b": "T", "c": "TBW102", "e": 0, "f": 4, "g": 1000, "h": 0, "i": received}, b"1")
    assert [body for _, body in b.read_from(0)] == [b"1", b"changed", b"1"]
    cluster.groups["a"].end()
    assert [b.produce(b"new", 0, key(name))["queueOffset"] for name in (2, 3, 2)] == ["10002", "10003", "10002"]


def an_earlier_group_is_asked_again_as_soon_as_it_is_back(root):
    cluster = Cluster(root)
    cluster.create("a")
    first = place(cluster.at("a").produce(b"1", 0, key(1), ONCE))
    cluster.move(0, "a", "b")
    b, earlier = cluster.at("b"), cluster.groups["a"]
    earlier.end()
    b.produce(b"2", 0, key(2), ONCE | AGAIN)
    earlier.start()
    cluster.wait()
    until(lambda: "earlier group answers again" in Path(cluster.groups["b"].replicas[0].log).read_text(), "a probe is answered")
    assert place(b.produce(b"1", 0, key(1), ONCE | AGAIN)) == first


def a_batch_repeats_only_within_its_scope(root):
    cluster = Cluster(root)
    cluster.create("aa")

    def send(scope):
        return place(send_batch(cluster.at("a"), "12", ONCE | AGAIN | BY_BODY, f"LMQ_DEDUP_SCOPE\1{scope}\2"))

    first = send("one")
    cluster.move(1, "a", "b")
    assert send("one") == first != send("another")
    assert b"".join(body for _, body in cluster.at("b").read_from(0, 1)) == b"1212"


TESTS = (a_repetition_gets_the_place_of_the_first_attempt, a_batch_repeats_only_within_its_scope,
         a_topic_that_deduplicates_needs_no_flags_and_no_earlier_group, an_earlier_group_is_asked_again_as_soon_as_it_is_back)

if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in TESTS]))
