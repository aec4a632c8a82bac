#!/usr/bin/env python3
"""Fields, properties and attributes of RocketMQ 5 are honoured or refused by name. tests/conformance compares them with
RocketMQ itself; this needs no Java."""

import base64
import json
import os
import re
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import OFFSET_PUT, RUNTIME_INFO, Client, Group, messages, refusal, run, until
from spooled_cluster import Cluster

QUERY, PUT_TOPIC, TOPICS, OFFSET_BY_TIME, ALL_OFFSETS, PUT_GROUP, GROUPS = 12, 17, 21, 29, 43, 200, 201
CONSUME_STATS, PUT_GROUPS, BATCH, RECALL, DELETE_TOPICS, DELETE_GROUPS = 208, 225, 320, 370, 5002, 5003
NOT_SUPPORTED, MESSAGE_ILLEGAL, NO_SUCH_GROUP, INVALID, ILLEGAL_OPERATION = 3, 13, 26, 29, 604


def refused(code, word, call, *args, **options):
    got = refusal(call, *args, **options)
    assert got.code == code and word in got.remark, (args, options, str(got))


def body(**members):
    return json.dumps(members).encode()


def table(client, code, key):
    return json.loads(client.call(code)[1])[key]


def batch_of(*properties):
    parts = [struct.pack(">IIII", 0, 0, 0, 1) + b"x" + struct.pack(">H", len(p)) + p.encode() for p in properties]
    return b"".join(struct.pack(">I", 4 + len(part)) + part for part in parts)


def properties_are_refused(root):
    client = Group(root, 1).start().client()
    client.put("T", b"first", properties="INNER_NUMBER\x011\x02note\x01INNER_NUM\x02")
    for name in "INNER_MULTI_DISPATCH", "INNER_NUM", "TIMER_DEL_UNIQKEY", "__LITE_TOPIC":
        properties = f"TAGS\x01a\x02{name}\x011"
        refused(MESSAGE_ILLEGAL, name, client.put, "T", b"x", properties=properties)
        refused(MESSAGE_ILLEGAL, name, client.call, BATCH, {"a": "p", "b": "T", "e": 0}, batch_of("", properties))
        # A message of an earlier release can still be retried, and become a dead letter.
        for tries in 1, 99:
            client.call(310, {"a": "p", "b": "%RETRY%g", "c": "TBW102", "d": 1, "e": 0, "i": properties, "j": tries}, b"x")
    assert client.read_all("T") == [b"first"]
    assert len(client.read_all("%RETRY%g")) == len(client.read_all("%DLQ%g")) == 4
    priority = batch_of("", "_SYS_MSG_PRIORITY_\x011")
    refused(MESSAGE_ILLEGAL, "_SYS_MSG_PRIORITY_", client.call, BATCH, {"a": "p", "b": "T", "e": 0}, priority)


def mqspool_refuses_before_it_spools(root):
    cluster = Cluster(root)
    client = Client(cluster.start_spool())
    cluster.groups["a"].end()
    refused(MESSAGE_ILLEGAL, "INNER_NUM", client.put, "T", b"x", properties="INNER_NUM\x011\x02")
    properties = "_SYS_MSG_PRIORITY_\x011\x02"
    fields = {"a": "p", "b": "T", "c": "TBW102", "d": 4, "e": 0, "f": 0, "g": 1, "h": 0, "i": ""}
    refused(MESSAGE_ILLEGAL, "_SYS_MSG_PRIORITY_", client.call, BATCH, fields, batch_of("", properties))


def only_known_groups_have_retries(root):
    client = Group(root, 1, autoCreateSubscriptionGroup="false").start().client()
    refused(NO_SUCH_GROUP, "autoCreateSubscriptionGroup", client.put, "%RETRY%g", b"x", queues=1)
    assert "%RETRY%g" not in table(client, TOPICS, "topicConfigTable")
    client.call(PUT_GROUP, body=body(groupName="g"))
    assert client.put("%RETRY%g", b"x", queues=1) == 0


def attributes_are_checked(root):
    client = Group(root, 1).start().client()
    wrong = "message.type=nonsense message.type=fifo"
    wrong += " cleanup.policy=x queue.type=batchcq queue.type=x reserve.time=x lite.topic.expiration=-2"
    for attribute in [*wrong.split(), "deduplicate=yes"]:
        refused(INVALID, attribute, client.call, PUT_TOPIC, {"topic": "T", "attributes": "+" + attribute})
    refused(INVALID, "needs an archive", client.call, PUT_TOPIC, {"topic": "T", "attributes": "+cleanup.policy=COMPACTION"})
    assert "T" not in table(client, TOPICS, "topicConfigTable")
    for kind in "UNSPECIFIED", "NORMAL", "FIFO", "DELAY", "TRANSACTION", "MIXED", "PRIORITY", "LITE":
        client.call(PUT_TOPIC, {"topic": "T", "attributes": "+message.type=" + kind})
        assert table(client, TOPICS, "topicConfigTable")["T"]["attributes"] == {"message.type": kind}
    for name in "priority.factor", "lite.bind.topic", "colour":
        group = {"groupName": "g", "attributes": {"+" + name: "1.5"}}
        refused(INVALID, name, client.call, PUT_GROUP, body=body(**group))
        refused(INVALID, name, client.call, PUT_GROUPS, body=body(groupConfigList=[{"groupName": "h"}, group]))
    assert not {"g", "h"} & set(table(client, GROUPS, "subscriptionGroupTable"))


def fields_are_read(root):
    client = Group(root, 1).start().client()
    for topic in "A", "B", "C":
        client.put(topic, b"by id", properties="UNIQ_KEY\x01same\x02", queues=1)
    client.put("A", b"by key", properties="KEYS\x01same\x02")
    search = {"topic": "A", "key": "same", "maxNum": 9, "beginTimestamp": 0, "endTimestamp": 2**62}
    assert [m["body"] for m in messages(client.call(QUERY, search | {"indexType": "U"})[1])] == [b"by id"]
    assert b"by key" in [m["body"] for m in messages(client.call(QUERY, search | {"indexType": "K"})[1])]
    refused(NOT_SUPPORTED, "indexType", client.call, QUERY, search | {"indexType": "T"})
    refused(NOT_SUPPORTED, "lastKey", client.call, QUERY, search | {"lastKey": "x"})
    stats = client.call(CONSUME_STATS, {"consumerGroup": "g", "topic": "B", "topicList": "A;missing;C;"})[1]
    assert sorted(re.findall(rb'"topic":"(\w+)"', stats)) == [b"A", b"C"], stats
    assert b'"topic"' not in client.call(CONSUME_STATS, {"consumerGroup": "g", "topic": "A;C"})[1]
    handle = base64.urlsafe_b64encode(b"v1 A broker-s 1900000000000 7F000001").decode()
    refused(ILLEGAL_OPERATION, "RocketMQ broker", client.call, RECALL, {"topic": "A", "recallHandle": handle})


def lists_are_deleted(root):
    client = Group(root, 1).start().client()
    for name in "a", "b", "c":
        client.put(name.upper(), b"x")
    for name in "a", "b", "c":
        client.call(PUT_GROUP, body=body(groupName=name))
        client.call(OFFSET_PUT, {"consumerGroup": name, "topic": "C", "queueId": 0, "commitOffset": 1})
    for wrong in [], ["A", ""], ["A", "TBW102"], ["A", "x" * 300], ["A", None], "A":
        assert refusal(client.call, DELETE_TOPICS, body=body(topicList=wrong)).code == INVALID, wrong
    for wrong in [], ["a", ""], ["a", "x" * 300], "a":
        assert refusal(client.call, DELETE_GROUPS, body=body(groupNameList=wrong)).code == INVALID, wrong
    assert "A" in table(client, TOPICS, "topicConfigTable") and "a" in table(client, GROUPS, "subscriptionGroupTable")
    client.call(DELETE_TOPICS, body=body(topicList=["A", "B", "A", "missing"]))
    client.call(DELETE_GROUPS, body=body(groupNameList=["a", "missing"], cleanOffset=True))
    client.call(DELETE_GROUPS, body=body(groupNameList=["b", "b"]))
    assert {"A", "B", "C"} & set(table(client, TOPICS, "topicConfigTable")) == {"C"}
    assert {"a", "b", "c"} & set(table(client, GROUPS, "subscriptionGroupTable")) == {"c"}
    assert sorted(re.findall(rb'"C@(\w)"', client.call(ALL_OFFSETS)[1])) == [b"b", b"c"]


# What rocketmq-exporter reads of the answer to 28. It throws when a key is missing or has another format.
LONG, DOUBLE, SIZE = r"-?\d+", r"-?\d+(\.\d+)?", r"(\d+ B|\d+\.\d [KMGTPE]iB)"
EXPORTER_KEYS = {
    LONG: """bootTimestamp brokerVersion commitLogMaxOffset commitLogMinOffset dispatchBehindBytes dispatchMaxBuffer
        earliestMessageTimeStamp getMessageEntireTimeMax msgGetTotalTodayMorning msgGetTotalTodayNow
        msgGetTotalYesterdayMorning msgPutTotalTodayMorning msgPutTotalTodayNow msgPutTotalYesterdayMorning
        pageCacheLockTimeMills pullThreadPoolQueueCapacity pullThreadPoolQueueHeadWaitTimeMills pullThreadPoolQueueSize
        putMessageEntireTimeMax putMessageSizeTotal putMessageTimesTotal queryThreadPoolQueueCapacity
        queryThreadPoolQueueHeadWaitTimeMills queryThreadPoolQueueSize remainTransientStoreBufferNumbs
        sendThreadPoolQueueCapacity sendThreadPoolQueueHeadWaitTimeMills sendThreadPoolQueueSize
        startAcceptSendRequestTimeStamp""",
    DOUBLE: "commitLogDiskRatio consumeQueueDiskRatio putLatency99 putLatency999 putMessageAverageSize",
    f"{DOUBLE} {DOUBLE} {DOUBLE}": "getFoundTps getMissTps getTotalTps getTransferedTps getTransferredTps putTps",
    SIZE: "remainHowManyDataToFlush",
    rf"Total : {SIZE}, Free : {SIZE}\.": "commitLogDirCapacity",
    r"null|(\[[^ :]+\]:\d+ )+": "putMessageDistributeTime",
    ".+": "brokerVersionDesc runtime",
}


def runtime_info_suits_the_exporter(root):
    client = Group(root, 1).start().client()

    def figures():
        got = table(client, RUNTIME_INFO, "table")
        for form, keys in EXPORTER_KEYS.items():
            for key in keys.split():
                assert re.fullmatch(form, got.get(key, "")), (key, got.get(key))
        return got

    assert float(figures()["putMessageAverageSize"]) == 0
    until(lambda: refusal(client.put, "T", b"x" * 1000, properties="DELAY\x0118\x02").code == 0, "delays are known")
    got = figures()
    assert 1000 < float(got["putMessageAverageSize"]) < 1500 and float(got["putLatency99"]) > 0, got
    assert {k: v for k, v in got.items() if k.startswith("schedule")} == {"scheduleMessageOffset_18": "0,1"}


if __name__ == "__main__":
    tests = [properties_are_refused, attributes_are_checked, fields_are_read]
    tests += [only_known_groups_have_retries, mqspool_refuses_before_it_spools]
    tests += [lists_are_deleted, runtime_info_suits_the_exporter]
    sys.exit(run([(f.__name__, f) for f in tests]))
