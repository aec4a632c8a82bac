#!/usr/bin/env python3
"""Neither a retirement nor a move drops the messages that a topic's reserve.time or compaction keeps."""

import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from archives import MIN_OFFSET
from brokers import RUNTIME_INFO, refusal, run, until
from mqadmin import admin
from recovery import recover
from scaling import STILL_WAITS, commit, ordinary, owners, phase, waits
from static_topics import RELEASE, Cluster

PREVIEW_DELETION = 30110


def kept(client):
    return json.loads(client.call(PREVIEW_DELETION, body=b'{"topics": [{"topic": "T"}]}')[1])["topics"][0]["kept"]


def archived(root):
    os.mkdir(f"{root}/archive")
    return {"archiveUrl": f"file://{root}/archive", "archiveBackupIntervalMs": 100}


def a_retirement_stops_at_kept_messages(root):
    cluster = Cluster(root, **archived(root))
    cluster.create("b", attributes="+reserve.time=forever")
    ordinary(cluster, "settings", "ab", attributes="+cleanup.policy=COMPACTION")
    ordinary(cluster, "plain", "ab")
    for topic in "T", "settings", "plain":
        cluster.at("b").produce(b"x", properties="KEYS\1k\2", topic=topic)
        commit(cluster, "b", topic, 1)
    refused = admin("retireGroup", "-g", "b", want=1)
    assert "restore-topic" in refused and refused.endswith("Topics: T, settings\n"), refused
    assert phase(cluster, "b") == "active" and owners(cluster) == "b"

    assert "1 messages of T on b that its policy keeps" in admin("retireGroup", "-g", "b", "-r", "0", "--keep", want=STILL_WAITS)
    assert phase(cluster, "b") == "closed" and cluster.config("a")["attributes"] == {"reserve.time": "forever"}
    ordinary(cluster, "plain", "b", attributes="+reserve.time=1d")
    assert waits("b") == {("kept", topic, ""): 1 for topic in ("T", "settings", "plain")}
    admin("retireGroup", "-g", "b", "--check", want=STILL_WAITS)
    b = cluster.at("b")
    until(lambda: json.loads(b.call(RUNTIME_INFO)[1])["table"]["archiveBackupAgeMs"] == "0", "the first backup")
    for topic in "T", "settings":
        recover(cluster.groups["b"].replicas[0], "restore-topic", "--topic", topic, "--carry", "--yes", "--scratch", root)
    assert waits("b", "--discard") == {} and phase(cluster, "b") == "retired"
    a = cluster.at("a")
    assert [body for _, body in a.read_from(a.offset(MIN_OFFSET))] == a.read_all("settings", 0) == [b"x"]


def a_queue_moves_only_to_where_it_is_kept(root):
    cluster = Cluster(root, "abc", of=dict.fromkeys("ab", archived(root)) | {"c": {"levelMax": 20}})
    cluster.create("ab")
    ordinary(cluster, "T", "a", attributes="+reserve.time=forever")
    for target, why in ("b", "shorter reserve.time"), ("c", "no archive"):
        assert why in admin("remappingStaticTopic", "-t", "T", "-b", target, want=1)
        assert "no archive, or lacks" in refusal(cluster.move, 0, "a", target).remark, "RocketMQ's tool is refused too"
    assert owners(cluster) == "ab"
    ordinary(cluster, "T", "b", attributes="+reserve.time=forever")
    a = cluster.at("a")
    a.produce(b"x")
    admin("remappingStaticTopic", "-t", "T", "-b", "b")
    assert owners(cluster) == "bb" and kept(a) == 1
    a.call(RELEASE, {"topic": "T", "brokerName": "a"})
    assert kept(a) == 0, "a piece that has left its chain does not count"


def a_retention_moves_without_an_archive(root):
    cluster = Cluster(root, "abc")
    cluster.create("ab")
    ordinary(cluster, "T", "a", attributes="+reserve.time=forever")
    assert "shorter reserve.time" in admin("remappingStaticTopic", "-t", "T", "-b", "b", want=1)
    assert "reserve.time" in refusal(cluster.move, 0, "a", "b").remark, "RocketMQ's tool is refused too"
    admin("remappingStaticTopic", "-t", "T", "-b", "b,c")
    assert owners(cluster) == "cb" and cluster.config("c", "T")["attributes"]["reserve.time"] == "forever"


def a_retirement_waits_for_the_readers_that_retention_knows(root):
    """The tools take these names for built-in ones, but clients can consume under them."""
    cluster = Cluster(root)
    ordinary(cluster, "T", "ab")
    cluster.at("b").produce(b"x")
    readers = "DEFAULT_CONSUMER", "CID_ONS-HTTP-PROXY"
    for group in *readers, "TOOLS_CONSUMER":
        commit(cluster, "b", "T", 0, group)
    commit(cluster, "b", "T", 1)
    assert waits("b") == {("backlog", "T", group): 1 for group in readers}
    for group in readers:
        commit(cluster, "b", "T", 1, group)
    assert waits("b") == {}


TESTS = (a_retirement_stops_at_kept_messages, a_queue_moves_only_to_where_it_is_kept, a_retention_moves_without_an_archive,
         a_retirement_waits_for_the_readers_that_retention_knows)

if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in TESTS]))
