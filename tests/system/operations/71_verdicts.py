#!/usr/bin/env python3
"""What `message describe` says of each group is true, also after a failover; and searches beyond a topic's queues."""

import json
import os
import re
import subprocess
import sys
import time
import zlib

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import mqadmin
from brokers import HEARTBEAT, OFFSET_PUT, PULL, SEND, STEADY, WAIT_S, Replica, messages, pull_fields, run, until
from console import Console
from library_client import send_fields
from light_client import LiteConsumer
from mqadmin import admin

PUT_TOPIC, SEND_BACK, PUT_GROUP, POP, ACK = 17, 36, 200, 200050, 200051
HOUR_MS = 3600000
COMPRESSED = 1


def now_ms():
    return time.time_ns() // 1000000


def lines(*args, want=0):
    """(the JSON objects, the notices)"""
    done = subprocess.run([mqadmin.MQADMIN, *args, "-n", mqadmin.NAMESRV, "--json"], capture_output=True, text=True,
                          timeout=WAIT_S, check=False)
    assert done.returncode == want, done
    return [json.loads(line) for line in done.stdout.splitlines()], done.stderr


def make_topic(name):
    admin("updateTopic", "-c", "DefaultCluster", "-t", name, "-r", "1", "-w", "1")
    until(lambda: name in admin("topicList").split(), "the topic is registered")


def send(client, topic, number, key, **properties):
    client.call(SEND, send_fields(topic, KEYS=key, UNIQ_KEY=f"{number:032X}", **properties), f"body {number}".encode())


def join(client, group, tags="*", consume_type="CONSUME_PASSIVELY"):
    admin("updateSubGroup", "-c", "DefaultCluster", "-g", group)
    consumer = {"groupName": group, "consumeType": consume_type, "messageModel": "CLUSTERING",
                "subscriptionDataSet": [{"topic": "T", "subString": tags}]}
    client.call(HEARTBEAT, body=json.dumps({"clientID": "c", "consumerDataSet": [consumer]}).encode())


def consume(client, group, first, end, tags="*"):
    client.call(PULL, pull_fields("T", 0, first, group=group, tags=tags))
    client.call(OFFSET_PUT, {"consumerGroup": group, "topic": "T", "queueId": 0, "commitOffset": end})


def pop_and_ack(client, group, offsets, **more):
    queue = {"consumerGroup": group, "topic": "T", "queueId": 0}
    asked = {"maxMsgNums": 32, "invisibleTime": HOUR_MS, "pollTime": 10000, "bornTime": now_ms(), "initMode": 0}
    fields, body = client.call(POP, queue | asked | more)
    assert set(offsets) <= {m["offset"] for m in messages(body)}
    for offset in offsets:
        client.call(ACK, queue | {"offset": offset, "extraInfo": f"0 {fields['popTime']} {HOUR_MS} 0 0 broker-s 0 {offset}"})


def reset(group, to):
    admin("group", "reset", group, "--topic", "T", "--to", to, "--discard")


def reasons(key, topic="T"):
    (life,), _ = lines("message", "describe", topic, key)
    return {g["group"]: g["reason"] for g in life["groups"]}


def verdicts_outlive_the_leader(root):
    group = mqadmin.start(root)
    client = group.wait().client()
    make_topic("T")
    for number, tag in enumerate(("red", "blue", "red")):
        send(client, "T", number, f"k{number}", TAGS=tag)
    for name, first, end, tags in (("pulls", 0, 3, "*"), ("late", 2, 3, "*"), ("slow", 0, 1, "*"), ("picky", 0, 3, "red"),
                                   ("passed", 0, 1, "*"), ("undone", 0, 3, "*"), ("rewound", 0, 3, "*"), ("redone", 0, 0, "*")):
        join(client, name, tags)
        consume(client, name, first, end, tags)
    for name, offsets, more in (("pops", (0, 1, 2), {}), ("pop-passed", (0, 2), {}),
                                ("pop-picky", (0, 2), {"expType": "SQL92", "exp": "TAGS = 'red'"})):
        admin("updateSubGroup", "-c", "DefaultCluster", "-g", name)
        pop_and_ack(client, name, offsets, **more)
    client.close()
    for name, *targets in (("passed", "end"), ("pop-passed", "end"), ("undone", "beginning", "end"), ("rewound", "beginning"),
                           ("redone", "end", "beginning")):
        for target in targets:
            reset(name, target)
    client = group.wait().client()
    pop_and_ack(client, "redone", (0, 1, 2))
    admin("cloneGroupOffset", "-s", "pulls", "-d", "clone", "-t", "T")

    group.wait().kill()
    group.wait()
    mqadmin.await_registered(2, leaders=1)
    assert reasons("k1") == {"pulls": "committed", "late": "beforeStart", "slow": "behind", "picky": "rejected",
                             "passed": "reset", "undone": "committed", "rewound": "again", "redone": "acknowledged",
                             "pops": "acknowledged", "pop-passed": "reset", "pop-picky": "rejected", "clone": "reset"}
    last = reasons("k2")
    assert [last[name] for name in ("late", "picky", "pop-passed", "pop-picky")] == ["committed"] * 2 + ["acknowledged"] * 2, last
    assert re.search(r"^passed +reset +0 +a reset .* \(20\d\d-", admin("message", "describe", "k1"), re.M)


def start_replica(root):
    mqadmin.new_group(root)
    replica = Replica(root, port=mqadmin.PORT, peer_port=mqadmin.PEER_PORT, namesrvAddr=mqadmin.NAMESRV, **STEADY).start()
    mqadmin.await_registered(1, leaders=1)
    client = replica.client()
    for topic in "T", "U":
        make_topic(topic)
    for number, topic in enumerate("TTUU"):
        send(client, topic, number, "order-7")
    for number in 4, 5:
        send(client, "T", number, "order-7 later", TIMER_DELIVER_MS=now_ms() + HOUR_MS + number)
    return replica


def start_one(root):
    return start_replica(root).client()


def a_lite_group_has_verdicts_too(root):
    client = start_one(root)
    client.call(PUT_TOPIC, {"topic": "sessions", "attributes": "+message.type=LITE"})
    client.call(PUT_GROUP, body=json.dumps({"groupName": "chat", "attributes": {"+lite.bind.topic": "sessions"}}).encode())
    until(lambda: "sessions" in admin("topicList").split(), "the topic is registered")
    consumer = LiteConsumer(client, "c")
    consumer.subscribe("PARTIAL_ADD", "a")
    for number in 10, 11:
        send(client, "sessions", number, f"k{number}", __LITE_TOPIC="a")
    assert consumer.take() == b"body 10"
    assert [reasons(key, "sessions") for key in ("k10", "k11")] == [{"chat": "acknowledged"}, {"chat": "behind"}]
    admin("resetLiteOffset", "-g", "chat", "-p", "sessions", "-s", "now", "--discard")
    assert reasons("k11", "sessions") == {"chat": "beyond"}


def a_dead_letter_waits_until_it_is_resent_or_discarded(root):
    client = start_one(root)
    join(client, "g")
    for message in messages(client.pull("T", 0, 0, group="g")[1]):
        client.call(SEND_BACK, {"group": "g", "offset": message["position"], "delayLevel": -1})
    consume(client, "g", 0, 2)
    ids = f"{0:032X}", f"{1:032X}"
    until(lambda: "%DLQ%g" in admin("topicList").split(), "the dead letters are registered")
    assert [reasons(name) for name in ids] == [{"g": "deadLetter"}] * 2
    for action, name in zip(("discard", "resend"), ids, strict=True):
        (letter,), _ = lines("message", "find", "%DLQ%g", "--id", name)
        admin("dlq", action, "g", "--id", letter["offsetMsgId"])
    assert reasons(ids[0]) == {"g": "discarded"}
    client.pull("%RETRY%g", 0, 0, group="g")
    until(lambda: reasons(ids[1]) == {"g": "inFlight"}, "the group has an offset on its retry topic")
    (life,), _ = lines("message", "describe", "T", ids[1])
    assert [e["letter"] for e in life["events"] if e["event"] == "dead"] == ["resent"]
    client.call(OFFSET_PUT, {"consumerGroup": "g", "topic": "%RETRY%g", "queueId": 0, "commitOffset": 1})
    assert reasons(ids[1]) == {"g": "committed"}


def numbers(found):
    return [int(m["msgId"], 16) for m in found]


def in_parts(*args):
    found, more = [], []
    while more is not None:
        part, notices = lines("message", "find", *args, "--count", "1", *more)
        found += numbers(part)
        cursor = re.search(r"--continue (\S+)", notices)
        more = cursor and ["--continue", cursor[1]]
    return found


def a_key_names_all_its_messages(root):
    start_one(root)
    assert sorted(numbers(lines("message", "describe", "T", "order-7")[0])) == [0, 1, 4, 5]
    assert sorted(numbers(lines("message", "describe", "order-7")[0])) == [0, 1, 2, 3, 4, 5]
    assert numbers(lines("message", "describe", f"{2:032X}")[0]) == [2]
    assert "id or key order-8" in admin("message", "describe", "T", "order-8", want=1)


def a_search_spans_topics(root):
    start_one(root)
    for condition in ["body"], ["--key", "order-7"]:
        found, _ = lines("message", "find", "--all-topics", *condition)
        assert sorted(numbers(found)) == [0, 1, 2, 3, 4, 5] and in_parts("--all-topics", *condition) == numbers(found), found
    assert numbers(lines("message", "find", "--all-topics", "--id", found[0]["offsetMsgId"])[0]) == numbers(found[:1])
    assert re.search(r"^U .* body 2$", admin("message", "find", "--all-topics", "body 2"), re.M)
    assert "not both" in admin("message", "find", "T", "body", "--all-topics", want=1)
    assert "topic is missing" in admin("message", "find", "--key", "order-7", want=1)


def a_topic_is_covered_by_the_page_that_begins_it(root):
    start_one(root)
    api = Console(root).start().login()
    query = {"topic": "U", "key": "order-7", "limit": 1}
    first = until(lambda: (page := api.get("/messages", want=None, **query)).get("rows") and page, "a hit")
    second = api.get("/messages", **query, next=first["next"])
    assert [(page["covered"], page["left"], len(page["rows"])) for page in (first, second)] == [(1, 0, 1), (0, 0, 1)]


def a_waiting_timer_is_found_in_its_topic(root):
    start_one(root)
    for condition in ["body"], ["--key", "order-7"]:
        assert numbers(lines("message", "find", "T", *condition)[0]) == in_parts("T", *condition) == [1, 0, 4, 5]
    (timer,), _ = lines("message", "find", "T", "--id", f"{5:032X}")
    assert lines("message", "find", "T", "--id", timer["offsetMsgId"])[0] == [timer]
    assert lines("message", "find", "U", "--key", "later")[0] == lines("message", "find", "T", "--key", "late")[0] == []
    assert "broker-s/waiting" in admin("message", "find", "T", "body 4")


def timers_that_do_not_match_are_not_fetched(root):
    replica = start_replica(root)
    client = replica.client()
    count, due_ms = 2500, now_ms() + 2 * HOUR_MS
    for number in range(10, count):
        send(client, "T", number, f"k{number}", TIMER_DELIVER_MS=due_ms + number // 100, TAGS=f"t{number}", n=number)
    unusual = [(0, b"needle" + b"." * 70000), (COMPRESSED, zlib.compress(b"a needle")), (0, b"needle\0")]
    for flag, body in unusual:
        client.call(SEND, send_fields("T", TIMER_DELIVER_MS=due_ms + HOUR_MS) | {"f": flag}, body)

    def find(*condition):
        before = replica.metrics()["ledgermq_requests_total"]
        hits, notices = lines("message", "find", "T", *condition)
        assert replica.metrics()["ledgermq_requests_total"] - before < count / 25, condition
        return hits, notices

    for condition in ["body 2017"], ["--key", "k2017"], ["--tag", "t2017"], ["--sql", "n = 2017"]:
        assert numbers(find(*condition)[0]) == [2017]
    assert numbers(find("--key", "k20")[0]) == [20]
    hits, notices = find("needle")
    assert [hit["body"][:8] for hit in hits] == ["needle..", "a needle"]
    assert f"in {count - 10 + 4 + len(unusual)} messages; bodies passed over: 1 binary" in notices, notices
    assert in_parts("T", "body 249") == [249, *range(2490, 2500)]


if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in (
        verdicts_outlive_the_leader, a_lite_group_has_verdicts_too, a_key_names_all_its_messages, a_search_spans_topics,
        a_topic_is_covered_by_the_page_that_begins_it, a_waiting_timer_is_found_in_its_topic,
        timers_that_do_not_match_are_not_fetched, a_dead_letter_waits_until_it_is_resent_or_discarded)]))
