#!/usr/bin/env python3
"""Topics have their own retention in the archive, and what nobody needs leaves the store."""

import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from archives import TOPIC_DELETE, VIEW, Archived, bounds, make_topic, read
from brokers import OFFSET_GET, OFFSET_PUT, SEND, Group, code_of, refusal, run, until
from library_client import send_fields

OFFSET_MOVED, INVALID = 21, 29
SHORT_WINDOW = {"archiveRestoreWindowMs": 1000}


def each_topic_has_its_time(root):
    group = Archived(root, 3).with_settable_clock()
    group.start()
    times = {"short": "10m", "longer": "30m", "changed": "forever", "always": "forever", "usual": "-1"}
    for topic, time in times.items():
        make_topic(group.client, topic, f"+reserve.time={time}")
        for i in range(5):
            answer = group.client.call(SEND, send_fields(topic), b"%s %d" % (topic.encode(), i))[0]
        if topic == "short":
            expiring = int(answer["msgId"][16:], 16)
    group.client.call(OFFSET_PUT, {"consumerGroup": "g", "topic": "short", "queueId": 0, "commitOffset": 2})
    group.push_out()
    until(lambda: re.fullmatch(r"filler,\d+;changed,\d+;(\w+,\d+;?){4}", group.info()["archiveLargestTopics"]), "the sizes")
    group.move_clock(20)
    until(lambda: bounds(group.client, "short") == (5, 5), "the first topic expires")
    assert code_of(group.client.pull, "short", 0, 0) == OFFSET_MOVED
    assert code_of(group.client.call, VIEW, {"offset": expiring}) != 0
    for language, offset in ("GO", "2"), ("JAVA", "5"):  # Java 4 is too slow to catch a beginning that moves.
        group.client.language = language
        assert group.client.call(OFFSET_GET, {"consumerGroup": "g", "topic": "short", "queueId": 0})[0]["offset"] == offset
    assert 'topic="short",group="g"} 3\n' in group.leader().get("/metrics")[1]
    assert group.archived_bytes("short") == 0 < group.archived_bytes("longer")
    assert all(len(read(group.client, topic)) == 5 for topic in times if topic != "short")

    # A new time counts for the messages that the topic has, in both directions.
    make_topic(group.client, "changed", "+reserve.time=10m")
    make_topic(group.client, "longer", "+reserve.time=1d")
    for topic in "short", "longer", "changed":
        group.client.put(topic, b"later")
    until(lambda: bounds(group.client, "changed") == (5, 6), "the changed topic expires")
    group.push_out()
    group.fail_over()
    assert [read(group.client, topic) for topic in ("short", "changed")] == [{5: b"later"}] * 2
    group.move_clock(45)
    until(lambda: bounds(group.client, "short") == bounds(group.client, "changed") == (6, 6), "the later messages expire")
    assert [len(read(group.client, topic)) for topic in ("longer", "always", "usual")] == [6, 5, 5]


def a_clock_that_jumps_deletes_little(root):
    group = Archived(root).with_settable_clock()
    group.start()
    for topic, time in ("minutes", "1m"), ("hours", "3"):
        make_topic(group.client, topic, f"+reserve.time={time}")
        group.client.put(topic, b"x")
    group.push_out()
    group.move_clock(365 * 24 * 60)
    until(lambda: bounds(group.client, "minutes") == (1, 1), "the cleaner has seen the new time")
    group.replicas[0].kill()
    group.start()
    group.push_out()
    assert read(group.client, "hours") == {0: b"x"}


def a_deleted_topic_leaves_the_store(root):
    group = Archived(root, **SHORT_WINDOW)
    group.start()
    for i in range(20):
        group.client.put("gone", b"a private matter")
        group.client.put("stays", b"%d" % i)
    group.await_backup()
    group.push_out()
    assert group.holds(b"a private matter")
    group.client.call(TOPIC_DELETE, {"topic": "gone"})
    group.client.put("gone", b"another topic of that name")
    # Snapshots, and with them deletions, follow only while the log moves.
    until(lambda: group.client.put("stays", b"more", 1) >= 0 and not group.holds(b"a private matter"), "its bytes are gone")
    assert group.client.read_all("stays") == [b"%d" % i for i in range(20)]
    assert group.client.read_all("gone") == [b"another topic of that name"]
    group.verify()


def an_idle_group_deletes_too(root):
    group = Archived(root, **SHORT_WINDOW)
    group.start()
    group.client.put("gone", b"a private matter")
    group.await_backup()
    group.push_out()
    group.client.call(TOPIC_DELETE, {"topic": "gone"})
    until(lambda: not group.holds(b"a private matter"), "its bytes are gone")


def orphans_are_collected(root):
    """They are what a leader has uploaded and never published."""
    group = Archived(root, **SHORT_WINDOW)
    group.start()
    group.client.put("T", b"first")
    group.push_out()
    model = group.objects()[0]
    begin, series, term, _ = model.name.split("-")
    orphan, unpublished = (model.with_name(f"{begin}-{series}-{term}-{serial:016x}") for serial in (0, (1 << 64) - 1))
    stranger = model.with_name("notes.txt")
    # The broker may delete the orphan at any moment. It comes last, so that the listing which has it has the others too.
    for path in unpublished, stranger, orphan:
        path.write_bytes(b"only the name counts")
    until(lambda: group.client.put("T", b"more", 1) >= 0 and not orphan.exists(), "the orphan is deleted")
    assert unpublished.exists() and stranger.exists()
    assert group.client.read_all("T") == [b"first"]


def small_objects_are_merged(root):
    group = Archived(root, archiveIntervalMs=100)
    group.start()
    for i in range(20):
        archived = group.archived_bytes("T")
        group.client.put("T", b"%d" % i, i % 2)
        until(lambda archived=archived: group.archived_bytes("T") > archived, "the message is in an object")
    until(lambda: int(group.info()["archiveObjects"]) < 8, "the objects are merged")
    group.push_out()
    assert [group.client.read_all("T", queue) for queue in (0, 1)] == [[b"%d" % i for i in range(q, 20, 2)] for q in (0, 1)]


def the_attributes_need_an_archive(root):
    client = Group(root, 1).start().client()
    for attribute in "+reserve.time=1", "+cleanup.policy=COMPACTION":
        refused = refusal(make_topic, client, "T", attribute)
        assert refused.code == INVALID and "archiveUrl" in refused.remark, refused
    for value in "0", "-2", "1w", "m", "1.5":
        assert "number of hours" in refusal(make_topic, client, "T", f"+reserve.time={value}").remark


TESTS = (each_topic_has_its_time, a_clock_that_jumps_deletes_little, a_deleted_topic_leaves_the_store,
         an_idle_group_deletes_too, orphans_are_collected, small_objects_are_merged, the_attributes_need_an_archive)

if __name__ == "__main__":
    sys.exit(run([(f.__name__, f) for f in TESTS]))
