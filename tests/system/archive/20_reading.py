#!/usr/bin/env python3
"""Clients get the same answers from the archive, and from the objects that the log carries, as from the log."""

import json
import os
import shutil
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import light_client
import mqadmin
from archives import (
    EARLIEST,
    QUERY,
    SEEK_TIME,
    SEND_BACK,
    VIEW,
    Archived,
    Unarchived,
    bounds,
    make_topic,
    read,
    refused_start,
    write_keys,
)
from brokers import OFFSET_GET, OFFSET_PUT, PULL, RAFT_TRANSFER, SEND, messages, pull_fields, run, until
from grpc_consumer import Consumer
from library_client import batch_body, properties, send_fields
from selection import long_case

POP, RESET, GROUP_PUT, UPDATE_CONFIG, LOCK = 200050, 222, 200, 25, 41
GRPC_PORT, COUNT = 21105, 240
UNLIMITED = {"logMaxBytes": 0, "enablePropertyFilter": "true"}


def store_time(data):
    return int.from_bytes(data[56:64], "big")


def fill(client):
    """Returns the positions of queue 0's messages. They are small and large, and spread over several objects."""
    make_topic(client, "T", queues=3)
    positions = []
    for i in range(COUNT):
        labels = {"TAGS": "ab"[i % 2], "KEYS": f"k{i % 100} all", "UNIQ_KEY": f"{i:032X}", "n": i}
        body = b"%d " % i * (20000 if i % 16 == 5 else 3)
        positions.append(int(client.call(SEND, send_fields("T", **labels), body)[0]["msgId"][16:], 16))
        if i % 7 == 0:
            client.call(SEND, send_fields("T", 1) | {"m": "true"}, batch_body(b"x%d" % i, b"y%d" % i))
    return positions


def raw_queue(client, queue):
    data, end = b"", bounds(client, "T", queue)[1]
    while (offset := len(list(messages(data)))) < end:
        data += client.pull("T", queue, offset)[1]
    return data


def search(client, key, count=64, **more):
    fields = {"topic": "T", "key": key, "maxNum": count, "beginTimestamp": 0, "endTimestamp": 1 << 62} | more
    return client.call(QUERY, fields)[1]


def answers(client, positions):
    """All that a client can ask about the topic."""
    times = [store_time(client.pull("T", 0, offset, 1)[1]) for offset in range(0, COUNT, 17)]
    moments = [1, *(at + step for at in times for step in (-1, 0, 1)), 1 << 50]
    sql = pull_fields("T", 0, 0, tags="n > 229") | {"expressionType": "SQL92"}
    return {
        "queues": [raw_queue(client, queue) for queue in range(3)],
        "bounds": [bounds(client, "T", queue) for queue in range(3)],
        "tags": read(client, "T", tags="b"),
        "sql": next(iter(messages(client.call(PULL, sql | {"queueOffset": 225})[1]))),
        "times": [client.call(SEEK_TIME, {"topic": "T", "queueId": queue, "timestamp": at, "boundaryType": side})[0]
                  for queue in range(3) for at in moments for side in ("LOWER", "UPPER")],
        "earliest": client.call(EARLIEST, {"topic": "T", "queueId": 0})[0],
        "ids": [client.call(VIEW, {"offset": position})[1] for position in positions[::11]],
        "keys": [search(client, "k7"), search(client, "all", 5), search(client, f"{101:032X}", _UNIQUE_KEY_QUERY="true"),
                 search(client, "k7", beginTimestamp=times[3], endTimestamp=times[9])],
    }


def expect_same(client, positions, before):
    now = answers(client, positions)
    assert not [key for key in before if now[key] != before[key]], [(k, now[k], before[k]) for k in ("times", "earliest")]


def the_answers_stay_the_same(root):
    compare_answers(Archived(root, 3, **UNLIMITED, archiveKeyFile=write_keys(f"{root}/keys", "ab" * 32)))


def the_answers_stay_the_same_without_an_archive(root):
    compare_answers(Unarchived(root, 3, **UNLIMITED))


def compare_answers(group):
    group.start()
    positions = fill(group.client)
    group.client.call(OFFSET_PUT, {"consumerGroup": "stopped", "topic": "T", "queueId": 0, "commitOffset": 0})
    before = answers(group.client, positions)
    assert len(list(messages(before["keys"][0]))) == 3 and len(before["tags"]) == COUNT // 2
    group.client.call(UPDATE_CONFIG, body=b"logMaxBytes=1m")
    group.push_out()
    expect_same(group.client, positions, before)
    group.fail_over()
    expect_same(group.client, positions, before)
    assert group.archived_bytes("T") > 500000

    # A replica with a new disk gets only the recent log, and the same table of objects.
    lost = next(r for r in group.replicas if r is not group.leader())
    lost.kill()
    shutil.rmtree(lost.dir)
    group.start()
    assert lost.status()["beginPosition"] > positions[-1]
    group.client.call(RAFT_TRANSFER, {"to": lost.number})
    until(lambda: group.leader() is lost, "it leads")
    expect_same(group.client, positions, before)
    group.client.put("T", b"new")
    assert list(read(group.client, "T").values())[-2:] == [b"239 " * 3, b"new"]


@long_case
def old_messages_are_popped_and_retried(root):
    group = Archived(root, grpcServerPort=GRPC_PORT, messageDelayLevel="1s 1s 1s")
    group.start()
    client = group.client
    positions = fill(client)
    bodies = read(client, "T")
    wanted = sorted([*bodies.values(), *read(client, "T", 1).values()])
    for name in "pops", "grpc", "pulls":
        client.call(GROUP_PUT, body=json.dumps({"groupName": name}).encode())
        for queue in range(3):
            client.call(OFFSET_PUT, {"consumerGroup": name, "topic": "T", "queueId": queue, "commitOffset": 0})
    pop = {"consumerGroup": "pops", "topic": "T", "queueId": 0, "maxMsgNums": 2, "pollTime": 10000}
    assert [m["offset"] for m in messages(client.call(POP, pop | {"invisibleTime": 1000})[1])] == [0, 1]
    group.push_out()

    popped = {}
    while len(popped) < COUNT:
        request = pop | {"maxMsgNums": 32, "invisibleTime": 3600000, "bornTime": int(time.time() * 1000)}
        popped |= {m["body"]: m for m in messages(client.call(POP, request)[1])}
    assert popped.keys() == set(bodies.values())
    assert sorted(m.body for m in Consumer(GRPC_PORT, "T", "grpc").take(len(wanted))) == wanted

    for level, offset in (1, 5), (-1, 6):
        client.call(SEND_BACK, {"offset": positions[offset], "group": "pulls", "delayLevel": level, "originTopic": "T"})
    until(lambda: client.read_all("%RETRY%pulls"), "the retry is due")
    group.push_out()
    assert [client.read_all(f"%{kind}%pulls") for kind in ("RETRY", "DLQ")] == [[bodies[5]], [bodies[6]]]

    at = store_time(client.pull("T", 0, 100, 1)[1])
    first = client.call(SEEK_TIME, {"topic": "T", "queueId": 0, "timestamp": at})[0]["offset"]
    client.call(OFFSET_PUT, {"consumerGroup": "pulls", "topic": "T", "queueId": 0, "commitOffset": COUNT})
    client.call(RESET, {"group": "pulls", "topic": "T", "timestamp": at, "isForce": "true"})
    assert client.call(OFFSET_GET, {"consumerGroup": "pulls", "topic": "T", "queueId": 0})[0]["offset"] == first != "0"


@long_case
def a_relay_needs_little_cache(root):
    """The first blocks of all queues do not fit into it together."""
    mqadmin.new_group(root)
    group = Archived(root, port=mqadmin.PORT, namesrvAddr=mqadmin.NAMESRV, archiveCacheBytes="4m", archiveObjectBytes="16m",
                     logMaxBytes="8m")
    group.start()
    make_topic(group.client, "T", queues=16)
    sent = [b"%d " % i + bytes(400000) for i in range(32)]
    for i, body in enumerate(sent):
        group.client.put("T", body, i % 16, properties(KEYS="k"))
    group.push_out()
    mqadmin.await_registered(1, leaders=1)
    mqadmin.admin("relayTopic", "-s", "T", "-t", "wide", "-q", "32")
    until(lambda: sum(bounds(group.client, "wide", queue)[1] for queue in range(32)) == len(sent), "all are copied")
    # A message is loaded for its position, and once more to be copied. A batch that the log refuses is loaded again.
    misses = group.leader().metrics()["ledgermq_archive_cache_misses_total"]
    assert 0 < misses <= 3 * len(sent), misses
    assert [body for queue in range(32) for body in group.client.read_all("wide", queue)] == sent


@long_case
def order_after_a_resize_needs_little_cache(root):
    """A pull compares the first messages of all old queues. Groups at other offsets do not make it load them again."""
    mqadmin.new_group(root)
    group = Archived(root, port=mqadmin.PORT, namesrvAddr=mqadmin.NAMESRV, archiveCacheBytes="4m", archiveObjectBytes="16m",
                     logMaxBytes="8m")
    group.start()
    make_topic(group.client, "T", queues=16)
    for i in range(32):
        group.client.put("T", b"%d " % i + bytes(400000), i % 16)
    mqadmin.await_registered(1, leaders=1)
    mqadmin.admin("updateTopic", "-b", f"127.0.0.1:{mqadmin.PORT}", "-t", "T", "-r", "16", "-w", "1", "--keepOrder")
    group.push_out()
    queue = {"topic": "T", "brokerName": "broker-s", "queueId": 0}
    for name in "gh":
        group.client.call(LOCK, body=json.dumps({"consumerGroup": name, "clientId": "c", "mqSet": [queue]}).encode())
    for old in range(16):
        group.client.call(OFFSET_PUT, {"consumerGroup": "h", "topic": "T", "queueId": old, "commitOffset": 1})
    misses = []
    for _ in range(2):
        for name, offset, expected in ("g", 0, b"0"), ("h", 1, b"16"):
            assert [m["body"].split()[0] for m in messages(group.client.pull("T", 0, offset, group=name)[1])] == [expected]
        misses.append(group.leader().metrics()["ledgermq_archive_cache_misses_total"])
    assert misses[1] - misses[0] < 8 < misses[0], misses


def old_messages_are_exported(root):
    mqadmin.new_group(root)
    group = Archived(root, port=mqadmin.PORT, namesrvAddr=mqadmin.NAMESRV)
    group.start()
    for i in range(6):
        group.client.put("T", b"%d" % i, properties=properties(KEYS=f"k{i % 2}"))
        if i % 3 == 1:
            group.push_out()
    mqadmin.await_registered(1, leaders=1)
    for options, count in ((), 6), (("-k", "k1"), 3):
        assert mqadmin.value("exportMessages", "-t", "T", "-o", f"{root}/{count}.jsonl", *options) == {"exported": count}


def light_queues_have_only_the_log(root):
    """Their messages stay in the topic."""
    group = Archived(root)
    group.start()
    light_client.send(group.client, "T", b"old", "%LMQ%a")
    group.push_out()
    light_client.send(group.client, "T", b"new", "%LMQ%a")
    assert list(light_client.read(group.client, "%LMQ%a").values()) == [b"new"]
    assert group.client.read_all("T") == [b"old", b"new"]


@long_case
def an_archive_is_added_and_given_up(root):
    group = Archived(root)
    (broker,) = group.replicas
    url = broker.settings.pop("archiveUrl")
    group.start()
    group.client.put("T", b"deleted", properties=properties(KEYS="k"))
    group.push_out()
    broker.stop()
    broker.settings["logMaxBytes"] = 0
    group.start()
    kept = {group.client.put("T", body): body for body in (b"%d" % i * 50000 for i in range(20))}
    broker.stop()
    broker.settings |= {"archiveUrl": url, "logMaxBytes": "1m", "archiveObjectBytes": "64k"}  # Several uploads overlap.
    group.start()
    group.push_out()
    assert read(group.client, "T") == kept
    broker.kill()
    group.start()
    # A filter crosses objects of which it has nothing else in the cache.
    assert read(group.client, "T", tags="none") == {}
    broker.stop()
    del broker.settings["archiveUrl"]
    assert "archiveAbandon=true" in refused_start(broker)
    broker.settings["archiveAbandon"] = "true"
    group.start()
    until(lambda: bounds(group.client, "T") == (21, 21), "the archive is given up")
    group.push_out()
    broker.stop()
    del broker.settings["archiveAbandon"]
    group.start()


TESTS = (the_answers_stay_the_same, the_answers_stay_the_same_without_an_archive,
         old_messages_are_popped_and_retried, a_relay_needs_little_cache,
         order_after_a_resize_needs_little_cache, old_messages_are_exported,
         light_queues_have_only_the_log, an_archive_is_added_and_given_up)

if __name__ == "__main__":
    sys.exit(run([(f.__name__, f) for f in TESTS]))
