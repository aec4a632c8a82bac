#!/usr/bin/env python3
"""mqrecover restore-topic brings back a deleted or expired topic, and carries one out of queues that go."""

import json
import os
import signal
import socket
import struct
import subprocess
import sys
import threading
import zlib
from contextlib import closing, contextmanager, suppress
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import light_client
from archives import MIN_OFFSET, SMALL, TOPIC_DELETE, TOPIC_PUT, Archived, bounds, make_topic, read, write_keys
from brokers import SEND, WAIT_S, Client, code_of, frame, run, until
from closed import Closed, Daemon
from library_client import batch_body, properties, send_fields
from mqadmin import NAMESRV, NAMESRV_PORT, admin, await_registered
from recovery import command, recover
from s3_mock import S3Mock
from scaling import CLUSTER, STILL_WAITS, commit, output, owners, writable
from selection import long_case
from static_topics import TOPIC_CONFIG, Cluster

END, COMMIT, HALF, SEND_BATCH, NO_PERMISSION, HEARTBEAT, RECALL = 37, 8, 4, 320, 16, 34, 370
RELAY_HOST = "127.0.0.2"
COMPACTED, FOREVER = "+cleanup.policy=COMPACTION", "+reserve.time=forever"
MARK = "LMQ_RESTORED_FROM"


def start(root, has_clock=False, has_backup=True, **settings):
    Daemon(root, "mqnamesrv", NAMESRV_PORT, kvConfigPath=f"{root}/kv.json").start()
    group = Archived(root, namesrvAddr=NAMESRV, **settings)
    (group.with_settable_clock() if has_clock else group).start()
    await_registered(1, 1)
    if has_backup:
        group.await_backup()
    return group


def restore(group, *options, topic="T", want=0):
    replica = group.replicas[0]
    scratch = Path(replica.dir).parent / "scratch"
    scratch.mkdir(exist_ok=True)
    said = recover(replica, "restore-topic", "--topic", topic, "--scratch", scratch, *options, want=want)
    assert not list(scratch.iterdir())
    return said


def bodies(client, topic="T", queue=0):
    return list(read(client, topic, queue, group="TOOLS_CONSUMER").values())


def details(client, topic, queue=0):
    """All that a copy keeps, for each message of a short queue."""
    data, found = client.pull(topic, queue, 0, group="TOOLS_CONSUMER")[1], []
    while data:
        size, flag, sys_flag, born, deliveries, length = struct.unpack_from(">I12xi16xiq24xi8xI", data)
        text = data[88 + length + 1 + len(topic) + 2 : size].decode()
        pairs = sorted(pair for pair in text.split("\2") if pair and not pair.startswith(MARK))
        found.append((data[88 : 88 + length], flag, sys_flag & 0x701, born, deliveries, pairs))
        data = data[size:]
    return found


def delete(client, topic="T"):
    client.call(TOPIC_DELETE, {"topic": topic})


def next_frame(client):
    head = client.read(4)
    return head + client.read(int.from_bytes(head, "big"))


class Relay:
    """It stands before the broker, and lets `on_batch` deal with each batch. That returns the answer, or None to hang up."""

    def __init__(self, port=19300):
        self.port, self.on_batch = port, lambda forward: forward()
        self.listener = socket.create_server((RELAY_HOST, port))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, sock):
        with suppress(OSError), closing(Client(0, sock=sock)) as tool, closing(Client(self.port)) as broker:
            def forward():
                broker.sock.sendall(request)
                return next_frame(broker)

            while True:
                request = next_frame(tool)
                answer = self.on_batch(forward) if b'"lmqCopies"' in request else forward()
                if not answer:
                    return
                sock.sendall(answer)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


def a_deleted_topic_comes_back_as_it_was(root):
    group = start(root, has_clock=True, maxMessageSize=200000, messageDelayLevel="1m")
    client = group.client
    make_topic(client, "T", FOREVER + ",+deduplicate=true", queues=3)
    client.call(SEND, send_fields("T", TAGS="t", KEYS="k 1", own="é", __SHARDINGKEY="s") | {"g": 1 << 60, "h": 7}, b"labelled")
    client.call(SEND, send_fields("T") | {"f": 0x301}, zlib.compress(b"compressed"))
    client.put("T", b"delayed", properties=properties(DELAY=1))
    half = client.call(SEND, send_fields("T", TRAN_MSG="true", PGROUP="producers") | {"f": HALF}, b"committed")[0]
    client.call(END, {"producerGroup": "producers", "tranStateTableOffset": half["queueOffset"], "commitOrRollback": COMMIT,
                      "commitLogOffset": int(half["msgId"][16:], 16)})
    client.put("T", b"due meanwhile", 2, properties(TIMER_DELAY_SEC=600))
    client.put("T", b"due later", 2, properties(TIMER_DELAY_SEC=1200))
    group.move_clock(2)
    until(lambda: bounds(client, "T")[1] == 4, "the delay is over")
    many = [b"x" * 200000] + [b"%d" % i for i in range(600)]
    for i, body in enumerate(many):  # Objects and the log each have more than a block of the index.
        client.put("T", body, 1)
        if i == 200:
            group.push_out()
    before = details(client, "T"), client.call(TOPIC_CONFIG, {"topic": "T"})[1]
    delete(client)
    delete(client)
    group.move_clock(11)
    until(lambda: "whose topic was deleted" in Path(group.replicas[0].log).read_text(),
          "a timer is dropped")

    assert "to copy: 606." in restore(group) and code_of(client.call, TOPIC_CONFIG, {"topic": "T"}) != 0
    assert "1 timers and transactions still wait" in restore(group, "--to", "Other", "--yes", want=1)
    assert bodies(client, "Other", 1) == many
    assert "copied: 606." in restore(group, "--yes")
    assert "copied: 0. There already: 606." in restore(group, "--yes")
    assert (details(client, "T"), client.call(TOPIC_CONFIG, {"topic": "T"})[1]) == before
    assert bodies(client, queue=1) == many and bodies(client, queue=2) == [b"due meanwhile"]
    group.move_clock(21)
    until(lambda: bodies(client, queue=2) == [b"due meanwhile", b"due later"], "the other timer is delivered")
    assert "no topic Unknown" in restore(group, topic="Unknown", want=1)
    for path in group.objects():
        path.unlink()
    assert "is missing" in restore(group, "--to", "Third", "--yes", want=1)


def the_last_topic_of_a_name_comes_back(root):
    """The second deletion is only in a chunk that begins before the one with the first."""
    group = start(root)
    # That entry must not come after the restart, where it would wait for the long interval.
    until(lambda: "the cluster has an id" in Path(group.replicas[0].log).read_text(), "the cluster has an id")
    group.client.put("T", b"earlier")
    before_deletion = group.leader().status()["committedIndex"]
    delete(group.client)
    group.await_backup()
    for interval_ms in 600000, 100:
        group.end()
        group.replicas[0].settings["archiveBackupIntervalMs"] = interval_ms
        group.start()
        group.await_backup()
        if interval_ms > 100:
            group.client.put("T", b"later")
            delete(group.client)
    await_registered(1, 1)
    assert "Done." in restore(group, "--yes")
    assert bodies(group.client) == [b"later"]
    said = restore(group, "--since-entry", str(before_deletion), "--to", "Earlier", "--yes")
    assert "an earlier topic of that name" in said and "Done." not in said, said
    assert bodies(group.client, "Earlier") == [b"earlier"]


@long_case
def dead_letters_and_lite_topics_come_back(root):
    group = start(root)
    client, letters = group.client, "%DLQ%g"
    make_topic(client, "sessions", "+message.type=LITE", queues=1)
    client.put("sessions", b"hello", properties=properties(__LITE_TOPIC="s1"))
    for deliveries in 17, 18:
        client.call(SEND, send_fields("%RETRY%g", RETRY_TOPIC="sessions", __LITE_TOPIC="s1") | {"j": deliveries}, b"dead")
    for topic in letters, "sessions":
        before = details(client, topic)
        delete(client, topic)
        restore(group, "--yes", topic=topic)
        assert details(client, topic) == before
    first, end = light_client.bounds(client, "%LMQ%$sessions$s1")
    assert end - first == 1


@long_case
def messages_from_before_the_snapshot_come_back(root):
    """The first snapshot is begun before any object exists, so its index finds them in the log."""
    earlier, sent = Archived(root, archiveUrl=""), [b"%d" % i for i in range(400)]
    earlier.start()
    earlier.client.call(SEND_BATCH, send_fields("T"), batch_body(*sent))
    earlier.replicas[0].stop()
    group = start(root)
    delete(group.client)
    restore(group, "--yes", "--since-entry", str(int(group.objects("snapshots")[0].name[:16], 16)))
    assert bodies(group.client) == sent


@long_case
def only_what_has_expired_comes_back(root):
    """No single moment has all the messages, and the first copies expire too."""
    group = start(root, has_clock=True)
    client = group.client

    def expire():
        group.push_out()
        group.pass_time(20)
        until(lambda: len(set(bounds(group.client, "T"))) == 1, "all has expired")
        await_registered(1, 1)

    make_topic(client, "T", "+reserve.time=10m")
    client.put("T", b"first")
    expire()
    between = group.leader().status()["committedIndex"]
    group.client.put("T", b"second")
    expire()
    assert "to copy: 1." in restore(group, "--since-entry", str(between))
    assert "copied: 2." in restore(group, "--yes")
    expire()
    make_topic(group.client, "T", FOREVER)
    group.client.put("T", b"live")
    assert "copied: 2. There already: 1." in restore(group, "--yes")
    assert bodies(group.client) == [b"live", b"first", b"second"]


def faults_neither_lose_nor_double_nor_supersede(root):
    with closing(Relay()) as relay:
        group = start(root, brokerIP1=RELAY_HOST)
        client = group.client

        def lose_answer(forward):
            forward()

        def end_the_run(forward):
            return frame(json.loads(forward()[8:]) | {"code": NO_PERMISSION})

        def overtake(forward):
            client.put("C", b"racing", properties=properties(KEYS="b"))
            return forward()

        faults = [lose_answer, lambda forward: forward(), end_the_run]
        relay.on_batch = lambda forward: faults.pop(0)(forward) if faults else forward()
        sent = [letter * 100000 for letter in (b"a", b"a", b"b", b"a")]  # Each is a batch, and they have one id.
        for body in sent:
            client.put("T", body, properties=properties(UNIQ_KEY="A" * 32))
        delete(client)
        restore(group, "--yes", want=1)
        assert bodies(client) == sent[:2]
        restore(group, "--yes")
        assert bodies(client) == sent

        make_topic(client, "C", COMPACTED)
        for key in "abcd":
            client.put("C", b"old " + key.encode(), properties=properties(KEYS=key))
        delete(client, "C")
        make_topic(client, "C", COMPACTED)
        client.put("C", b"new", properties=properties(KEYS="a"))
        client.put("C", b"new in another queue", 1, properties(KEYS="d"))
        faults += [lambda forward: None, overtake, lose_answer]
        assert "copied: 1. There already: 0. Left out for a newer value: 3." in restore(group, "--yes", topic="C")
        assert bodies(client, "C") == [b"new", b"racing", b"old c"]


@long_case
def a_resize_keeps_every_key(root):
    group = start(root)
    client, update = group.client, ("updateTopic", "-c", "DefaultCluster", "-t", "T", "--grace", "0")
    make_topic(client, "T", COMPACTED, queues=4)
    client.put("T", b"outdated", 0, properties(KEYS="2"))
    for key in range(8):
        client.put("T", b"%d" % key, key % 4, properties(KEYS=key))
    assert "still takes sends" in restore(group, "--carry", "--yes", want=1)
    assert "restore-topic" in admin(*update, "-r", "2", "-w", "2", want=1)
    admin(*update, "-r", "4", "-w", "2")
    client.put("T", b"new 3", 1, properties(KEYS="3"))
    restore(group, "--carry", "--yes")
    admin(*update, "-r", "2", "-w", "2", "--discard")
    assert [bodies(client, queue=q) for q in (0, 1)] == [[b"outdated", b"0", b"4", b"2", b"6"], [b"1", b"5", b"new 3", b"7"]]

    make_topic(client, "late", queues=4)
    client.put("late", b"not carried", 3)
    client.call(TOPIC_PUT, {"topic": "late", "readQueueNums": 2, "writeQueueNums": 2, "discard": "true", "force": "true"})
    restore(group, "--yes", topic="late")
    assert bodies(client, "late", 1) == [b"not carried"]


def two_groups(root):
    Path(root, "archive").mkdir()
    cluster = Cluster(root, archiveUrl=f"file://{root}/archive", **SMALL)
    until(lambda: len({p.parent for p in Path(root).glob("archive/*/*/snapshots/*")}) == 2, "both groups have a snapshot")
    return cluster


def logical(cluster, topic="T", queue=0):
    return [body for _, body in cluster.at("a").read_from(cluster.at("a").offset(MIN_OFFSET, queue, topic), queue, topic)]


@long_case
def a_retirement_keeps_every_message(root):
    cluster, sent = two_groups(root), [b"%d" % i for i in range(5)]
    topics = {"audit": FOREVER, "settings": COMPACTED, "static-audit": FOREVER, "static-settings": COMPACTED}
    for topic, attribute in (topics | {"static-forgotten": FOREVER}).items():
        make_topic(cluster.at("b"), topic, attribute, queues=1)
        if topic.startswith("static"):
            admin("updateStaticTopic", "-t", topic, "-qn", "1", "--convert")
        else:
            make_topic(cluster.at("a"), topic, "+reserve.time=72" if topic == "audit" else attribute, queues=1)
        for body in sent:
            cluster.at("b").produce(body, properties=properties(KEYS=body.decode()), topic=topic)
        commit(cluster, "b", topic, len(sent))
    retire = "retireGroup", "-g", "b", "--routePoll", "0"
    assert "restore-topic" in admin(*retire, want=1)
    assert output(*retire, "--keep")[0] == STILL_WAITS
    cluster.at("a").produce(b"new 4", properties=properties(KEYS=4), topic="static-settings")
    assert "would not keep" in restore(cluster.groups["b"], "--carry", "--yes", topic="audit", want=1)
    make_topic(cluster.at("a"), "audit", FOREVER, queues=1)
    for topic in topics:
        restore(cluster.groups["b"], "--carry", "--yes", topic=topic)
    before = str(cluster.groups["b"].wait().status()["committedIndex"])
    admin(*retire, "--discard")
    assert "--since" in restore(cluster.groups["b"], "--yes", topic="static-forgotten", want=1)
    restore(cluster.groups["b"], "--yes", "--since-entry", before, topic="static-forgotten")
    cluster.groups["b"].end()
    assert logical(cluster, "static-forgotten") == sent
    assert bodies(cluster.at("a"), "audit") == bodies(cluster.at("a"), "settings") == logical(cluster, "static-audit") == sent
    assert logical(cluster, "static-settings") == [b"new 4", *sent[:4]]


def moved_there_and_back(root):
    """Queue 1 of static topic T has a message on a, one on b, and another on a."""
    cluster = two_groups(root)
    admin("updateStaticTopic", "-t", "T", "-qn", "2", "-b", "a")
    for i, name in enumerate("aba"):
        admin("remappingStaticTopic", "-t", "T", "-b", name)
        cluster.at(name).produce(b"%d" % i, 1)
    return cluster


def delete_in_turn(cluster, first, second):
    """The second group hears that the first one's sealed piece is gone, and only then deletes the topic."""
    delete(cluster.at(first))
    until(lambda: all(p["bname"] != first for p in cluster.chain(second, 1)[:-1]), "the piece is gone")
    delete(cluster.at(second))


def a_static_queue_comes_back_in_order(root):
    cluster = moved_there_and_back(root)
    delete_in_turn(cluster, "b", "a")
    assert "group a had" in restore(cluster.groups["b"], want=1)
    assert "group b had" in restore(cluster.groups["a"], "--yes", want=1)
    for name in "ba":
        restore(cluster.groups[name], "--yes")
    assert owners(cluster) == "aa" and logical(cluster, queue=1) == [b"0", b"1", b"2"]


def a_forgotten_piece_keeps_its_place(root):
    cluster = moved_there_and_back(root)
    delete_in_turn(cluster, "a", "b")
    said = restore(cluster.groups["b"], "--yes", want=1)
    assert "copied: 0." in said and "--others-done" in said, said
    assert "group b had" in restore(cluster.groups["a"], "--yes", want=1)
    restore(cluster.groups["b"], "--yes", "--others-done")
    restore(cluster.groups["a"], "--yes")
    assert owners(cluster) == "bb" and bodies(cluster.at("b"), queue=1) == [b"0", b"1", b"2"]


@long_case
def a_deletion_that_the_group_has_followed_late_counts(root):
    """In the second round, a new topic has taken the name when the group returns."""
    cluster = two_groups(root)
    b = cluster.groups["b"]
    make_topic(cluster.at("b"), "U")
    cluster.at("b").put("U", b"trial")
    delete(cluster.at("b"), "U")
    for body in b"deleted", b"replaced":
        admin("updateTopic", "-c", CLUSTER, "-t", "U", "-r", "1", "-w", "1")
        cluster.at("b").put("U", body)
        b.end()
        until(lambda: writable("U") == "a", "the route has lost the group")
        admin("deleteTopic", "-c", CLUSTER, "-t", "U")
        if body == b"replaced":
            admin("updateTopic", "-c", CLUSTER, "-t", "U", "-r", "1", "-w", "1")
        b.start()
        cluster.wait()
        until(lambda: code_of(cluster.at("b").pull, "U", 0, 0) != 0, "the group has followed")
        target = body.decode()
        make_topic(cluster.at("b"), target)
        until(lambda target=target: code_of(writable, target) == 0, "the target has a route")
        assert "Done." in restore(b, "--to", target, "--yes", topic="U")
        assert bodies(cluster.at("b"), target) == [body]


def no_copy_is_made_while_a_group_of_the_topic_is_down(root):
    """That group may have the copy already, or a newer value."""
    cluster = two_groups(root)
    for name in "ab":
        make_topic(cluster.at(name), "U")
    cluster.at("a").put("T", b"x")
    until(lambda: code_of(writable, "U") == 0 and writable("U") == "ab", "both groups have the target")
    delete(cluster.at("a"))
    cluster.groups["b"].end()
    until(lambda: writable("U") == "a", "the route has lost the group")
    assert "broker b is missing" in restore(cluster.groups["a"], "--to", "U", "--yes", want=1)
    assert not bodies(cluster.at("a"), "U")


@long_case
def a_target_must_be_readable_and_stay_the_same(root):
    with closing(Relay()) as relay:
        group = start(root, brokerIP1=RELAY_HOST)
        client = group.client
        make_topic(client, "T", COMPACTED)
        client.put("T", b"old", 1, properties(KEYS="a"))
        delete(client)
        client.call(TOPIC_PUT, {"topic": "Hidden", "readQueueNums": 1, "writeQueueNums": 2, "attributes": COMPACTED,
                                "force": "true"})
        assert "no writable and readable queue" in restore(group, "--to", "Hidden", "--yes", want=1)

        def replace_target(forward):
            delete(client, "U")
            make_topic(client, "U", COMPACTED)
            return forward()

        make_topic(client, "U", COMPACTED)
        client.put("U", b"live", 1, properties(KEYS="b"))
        relay.on_batch = replace_target
        assert "changed meanwhile" in restore(group, "--to", "U", "--yes", want=1)


def two_groups_with_skew(root, a_ahead_ms):
    cluster = two_groups(root)
    a = cluster.groups["a"].replicas[0]
    a.stop()
    os.environ.update(CLOCK_OFFSET=write_keys(f"{root}/clock", a_ahead_ms), NO_SYNCED_COPIES="1")
    a.program += "_fragile"
    a.start()
    cluster.wait()
    return cluster


@long_case
def clocks_drop_a_value_only_on_request(root, a_ahead_ms=3600000):
    """The newer value of k has the older store time. In static topic T, the two lie in different logical queues."""
    cluster = two_groups_with_skew(root, a_ahead_ms)
    cluster.create("ab", attributes=COMPACTED)
    for name in "ab" if a_ahead_ms > 0 else "ba":
        make_topic(cluster.at(name), "U", COMPACTED, queues=1)
        cluster.at(name).produce(name.encode(), 0, properties(KEYS="k"), topic="U")
        cluster.at(name).produce(name.encode(), "ab".index(name), properties(KEYS="k"))
    cluster.at("b").produce(b"alone", 0, properties(KEYS="l"), topic="U")
    until(lambda: owners(cluster) == "ab", "the topic is there")
    assert output("retireGroup", "-g", "b", "--routePoll", "0", "--keep")[0] == STILL_WAITS
    carry = cluster.groups["b"], "--carry", "--yes"
    for topic in "TU":
        said = restore(*carry, topic=topic, want=1)
        assert "1 values are held back" in said and f"key k in topic {topic}" in said, said
    assert bodies(cluster.at("a"), "U") == [b"a", b"alone"]
    admin("exportMessages", "-t", "U", "-o", f"{root}/values")
    assert {json.loads(line)["body"] for line in Path(root, "values").read_text().splitlines()} == {"a", "b", "alone"}
    restore(*carry, "--trust-clocks", topic="U")
    assert (b"b" in bodies(cluster.at("a"), "U")) == (a_ahead_ms < 0)


@long_case
def clocks_replace_a_value_only_on_request(root):
    clocks_drop_a_value_only_on_request(root, -3600000)


@long_case
def a_static_queue_keeps_its_newest_value(root):
    """The queue moves to a group whose clock is behind, so the newer value has the older store time."""
    cluster = two_groups_with_skew(root, -3600000)
    cluster.create("aab", attributes=COMPACTED)
    for key in "kl":
        cluster.at("b").produce(b"old " + key.encode(), 2, properties(KEYS=key))
    until(lambda: owners(cluster) == "aab", "the topic is there")
    assert output("retireGroup", "-g", "b", "--routePoll", "0", "--keep")[0] == STILL_WAITS
    cluster.at("a").produce(b"new k", 2, properties(KEYS="k"))
    restore(cluster.groups["b"], "--carry", "--yes")
    assert logical(cluster, queue=2) == [b"old k", b"old l", b"new k", b"old l"]


@long_case
def a_copy_goes_to_its_logical_queue_on_any_group(root):
    cluster = two_groups(root)
    cluster.create("aa")
    cluster.create("ab", topic="U")
    cluster.at("a").produce(b"x", 1)
    until(lambda: code_of(writable, "U") == 0 and writable("U") == "ab", "both groups have the target")
    delete(cluster.at("a"))
    restore(cluster.groups["a"], "--to", "U", "--yes")
    assert [logical(cluster, "U", queue) for queue in (0, 1)] == [[], [b"x"]]


def begin_transaction(client, body, **more):
    """Returns the fields of its commit."""
    half = client.call(SEND, send_fields("T", 1, TRAN_MSG="true", PGROUP="producers", **more) | {"f": HALF}, body)[0]
    return {"commitLogOffset": int(half["msgId"][16:], 16), "tranStateTableOffset": half["queueOffset"],
            "producerGroup": "producers", "commitOrRollback": COMMIT}


@long_case
def what_an_outbox_has_dropped_comes_back(root):
    cluster, sent = two_groups(root), [b"forwarded", b"dropped by b", b"dropped by a", b"committed too late"]
    a, b = cluster.at("a"), cluster.groups["b"]
    admin("updateStaticTopic", "-t", "T", "-qn", "2", "-b", "a")
    commits = [begin_transaction(a, body, UNIQ_KEY="A" * 32) for body in sent]
    # This one stands for a message that b has stored, and whose answer has not reached a.
    unanswered = begin_transaction(a, sent[0], UNIQ_KEY="A" * 32)
    admin("remappingStaticTopic", "-t", "T", "-b", "b")
    a.call(END, commits[0])
    until(lambda: logical(cluster, queue=1) == sent[:1], "it is forwarded")
    until(lambda: len(cluster.chain("b", 1)) == 1, "b has forgotten the empty piece on a")
    delete(cluster.at("b"))
    a.call(END, commits[1])
    until(lambda: b.replicas[0].metrics()["ledgermq_delayed_dropped_total"] == 1, "b drops one")
    b.replicas[0].stop()
    a.call(END, unanswered)
    a.call(END, commits[2])
    delete(a)
    until(lambda: cluster.groups["a"].replicas[0].metrics()["ledgermq_delayed_dropped_total"] == 2, "a drops two")
    assert code_of(a.call, END, commits[3]) != 0
    b.start()
    await_registered(2, 2)
    assert "with --others-done" in restore(cluster.groups["a"], "--yes", want=1)
    assert "with --others-done" in restore(b, "--yes", want=1)
    restore(b, "--yes", "--others-done")
    assert "1 timers and transactions still wait" in restore(cluster.groups["a"], "--yes", "--others-done")
    for name in "ab":
        assert "copied: 0." in restore(cluster.groups[name], "--yes")
    a.call(END, commits[3])
    assert logical(cluster, queue=1) == sent


@long_case
def a_commit_that_was_given_up_comes_back(root):
    group = start(root, transactionCheckMax=1, transactionTimeOut=50, transactionCheckInterval=50)
    client = group.client
    make_topic(client, "T")
    commits = [begin_transaction(client, body) for body in (b"forgotten", b"committed", b"undecided")]
    delete(client)
    assert code_of(client.call, END, commits[0]) != 0
    group.replicas[0].stop()
    group.start()
    await_registered(1, 1)
    client = group.client
    assert code_of(client.call, END, commits[1]) != 0
    with closing(group.leader().client()) as producer:  # It is asked, and does not answer.
        producer.send(HEARTBEAT, {}, json.dumps({"clientID": "p", "producerDataSet": [{"groupName": "producers"}]}).encode())
        until(lambda: bounds(client, "TRANS_CHECK_MAX_TIME_TOPIC")[1] == 3, "all are given up")
    for _ in range(2):
        assert "without a commit, and are not copied: 1." in restore(group, "--yes")
    assert sorted(bodies(client, queue=1)) == [b"committed", b"forgotten"]


def files_with(group, folder, text):
    found = {path: data for path in group.objects(folder) if text in (data := path.read_bytes())}
    assert found
    return found


@contextmanager
def damage(saved, removes):
    """Removes or overwrites for a while the files that files_with has found."""
    for path, data in saved.items():
        path.unlink()
        if not removes:
            path.write_bytes(bytes(len(data)))
    yield
    for path, data in saved.items():
        path.write_bytes(data)


@long_case
def force_copies_all_that_the_archive_has(root):
    """Each message has a chunk of its own. The first three are in objects too."""
    group, sent = start(root), [b"message %d" % i for i in range(4)]
    make_topic(group.client, "T")
    for body in sent:
        group.await_backup()
        group.client.put("T", body)
        if body == sent[2]:
            group.push_out()
    group.await_backup()
    delete(group.client)
    group.await_backup()
    data, log = (lambda i, folder=folder: files_with(group, folder, sent[i]) for folder in ("data", "log"))
    cases = (data(1), None), (data(0) | log(0), 0), (data(1) | log(1), 1)
    for number, (lost, gone) in enumerate(cases):
        options = "--to", f"U{number}", "--yes"
        with damage(lost, removes=number % 2):
            assert "add --force" in restore(group, *options, want=1)
            assert "Passed over" in restore(group, *options, "--force", want=1)
        assert bodies(group.client, options[1]) == [body for i, body in enumerate(sent) if i != gone]
    assert "copied: 1. There already: 3." in restore(group, *options)


@long_case
def force_passes_damage_in_the_log(root):
    """The damage lies before the topic's creation, at it, or where only an object has the message."""
    group, sent = start(root), [b"message %d" % i for i in range(3)]
    entry = str(group.leader().status()["committedIndex"])
    group.client.put("filler", b"before the topic", queues=1)
    group.await_backup()
    make_topic(group.client, "T", FOREVER)
    for body in sent:
        group.await_backup()
        group.client.put("T", body)
    before = set(group.objects("snapshots"))
    until(lambda: group.push_out() or set(group.objects("snapshots")) - before, "a snapshot has the topic")
    group.await_backup()
    cases = [files_with(group, "log", text) for text in (b"before the topic", b"forever", sent[1])]
    for number, lost in enumerate(cases):
        with damage(lost, removes=number % 2):
            said = restore(group, "--since-entry", entry, "--to", f"U{number}", "--yes", "--force", want=1)
        assert "Passed over" in said
        assert bodies(group.client, f"U{number}") == sent

    # Under another broker name, the tool takes the history for one that has ended. Its last chunks are lost.
    make_topic(group.client, "V")
    until(lambda: code_of(writable, "V") == 0, "the target has a route")
    group.await_backup()
    settings = group.replicas[0].settings
    settings.update(dLegerGroup=min(cases[2]).parents[2].name, brokerName="ended")
    for path in group.objects("log"):
        if path >= min(cases[2]):
            path.unlink()
    assert "add --force" in restore(group, "--to", "V", "--yes", want=1)
    restore(group, "--to", "V", "--yes", "--force", want=1)
    assert bodies(group.client, "V") + bodies(group.client, "V", 1) == sent


@long_case
def force_finds_a_deletion_behind_damage(root):
    group, sent = start(root), [b"message %d" % i for i in range(5)]
    for body in sent:
        group.client.put("T", body)
        group.await_backup()
    delete(group.client)
    group.await_backup()
    lost = files_with(group, "log", sent[1]) | files_with(group, "log", sent[3])
    for removes in False, True:
        options = "--to", f"U{removes}", "--yes"
        with damage(lost, removes):
            assert "add --force" in restore(group, *options, want=1)
            assert restore(group, *options, "--force", want=1).count("Passed over") == 2
        assert bodies(group.client, options[1]) == sent[::2]


@long_case
def what_waits_in_another_history_comes_back(root):
    group = start(root, has_clock=True, transactionTimeOut=3600000)
    client = group.client
    client.put("T", b"in both", 0, properties(TIMER_DELAY_SEC=600))
    shared = begin_transaction(client, b"committed in the new history")
    origin, entry = group.info()["archiveOrigin"], group.leader().status()["committedIndex"]
    for seconds in 1200, 1260:
        client.put("T", b"reminder", 0, properties(TIMER_DELAY_SEC=seconds, UNIQ_KEY="A" * 32))
    client.put("Other", b"of another topic", 0, properties(TIMER_DELAY_SEC=600))
    begin_transaction(client, b"undecided", CHECK_IMMUNITY_TIME_IN_SECONDS=0)
    group.await_backup()
    group.destroy()
    group.restore("--until-entry", str(entry))
    client = group.client
    client.call(END, shared)
    until(lambda: group.info()["archiveOrigin"] != origin, "a new origin")
    await_registered(1, 1)
    assert "copied: 3. There already: 2." in restore(group, "--origin", origin, "--yes")
    assert "copied: 0. There already: 5." in restore(group, "--origin", origin, "--yes")
    assert not bodies(client) and bodies(client, queue=1) == [b"committed in the new history"]
    with closing(group.leader().client()) as producer:
        hello = {"clientID": "p", "producerDataSet": [{"groupName": "producers"}]}
        producer.send(HEARTBEAT, {}, json.dumps(hello).encode())
        while b"undecided" not in (question := next_frame(producer)):
            continue
    fields = json.loads(question[8 : 8 + int.from_bytes(question[5:8], "big")])["extFields"]
    client.call(END, fields | {"producerGroup": "producers", "commitOrRollback": COMMIT})
    assert bodies(client, queue=1) == [b"committed in the new history", b"undecided"]
    group.move_clock(22)
    until(lambda: bodies(client) == [b"in both", b"reminder", b"reminder"], "the timers are delivered")
    assert "copied: 0. There already: 5." in restore(group, "--origin", origin, "--yes")


@long_case
def a_recalled_timer_is_no_retry_of_its_original(root):
    group = start(root, has_clock=True)
    make_topic(group.client, "T", "+deduplicate=true")
    fields = send_fields("T", 0, TIMER_DELAY_SEC=600, UNIQ_KEY="A" * 32)
    handle = group.client.call(SEND, fields, b"reminder")[0]["recallHandle"]
    origin, entry = group.info()["archiveOrigin"], group.leader().status()["committedIndex"]
    group.await_backup()
    group.destroy()
    group.restore("--until-entry", str(entry))
    group.client.call(RECALL, {"topic": "T", "recallHandle": handle})
    until(lambda: group.info()["archiveOrigin"] != origin, "a new origin")
    await_registered(1, 1)
    assert "copied: 1." in restore(group, "--origin", origin, "--yes")
    assert "copied: 0. There already: 1." in restore(group, "--origin", origin, "--yes")
    group.move_clock(11)
    until(lambda: bodies(group.client) == [b"reminder"], "the timer is delivered")


@long_case
def overdue_timers_come_in_the_order_of_their_times(root):
    """The clock of the earlier history is an hour behind."""
    Daemon(root, "mqnamesrv", NAMESRV_PORT, kvConfigPath=f"{root}/kv.json").start()
    group = Archived(root, namesrvAddr=NAMESRV).with_settable_clock()
    group.move_clock(-60)
    group.start()
    group.await_backup()
    make_topic(group.client, "T")
    origin, entry = group.info()["archiveOrigin"], group.leader().status()["committedIndex"]
    for seconds in 1800, 1200:
        group.client.put("T", b"%d" % seconds, 0, properties(TIMER_DELAY_SEC=seconds))
    group.await_backup()
    group.destroy()
    group.restore("--until-entry", str(entry))
    until(lambda: group.info()["archiveOrigin"] != origin, "a new origin")
    await_registered(1, 1)
    for _ in range(2):
        restore(group, "--origin", origin, "--yes")
    assert bodies(group.client) == [b"1200", b"1800"]


@long_case
def a_signal_leaves_no_files(root):
    with closing(Relay()) as relay:
        group, scratch = start(root, brokerIP1=RELAY_HOST), Path(root, "scratch")
        scratch.mkdir()
        relay.on_batch = lambda forward: None
        group.client.put("T", b"x")
        delete(group.client)
        line = command(group.replicas[0], "restore-topic", "--topic", "T", "--scratch", scratch, "--yes")
        with subprocess.Popen(line, stdout=subprocess.DEVNULL) as tool:
            until(lambda: list(scratch.glob("*/data.mdb")), "it has the state and the table")
            tool.terminate()
            assert tool.wait(WAIT_S) == -signal.SIGTERM and not list(scratch.iterdir())


@long_case
def another_history_comes_back_from_s3(root):
    with S3Mock(f"{root}/s3") as mock:
        os.environ.update(mock.env())
        mock.inject("dropped_upload", 1000, on="put", key="/snapshots/")
        group = start(root, has_backup=False, archiveUrl="s3://bucket")
        until(lambda: "has no snapshot. If its group runs" in restore(group, want=1), "the origin exists")
        mock.heal()
        group.await_backup()
        group.client.put("T", b"in both")
        group.push_out()
        origin, entry = group.info()["archiveOrigin"], group.leader().status()["committedIndex"]
        group.client.put("T", b"undone")
        group.await_backup()
        group.destroy()
        group.restore("--until-entry", str(entry))
        group.client.put("T", b"new")
        until(lambda: group.info()["archiveOrigin"] != origin, "a new origin")
        group.await_backup()
        await_registered(1, 1)
        assert "copied: 1. There already: 1." in restore(group, "--origin", origin, "--yes")
        delete(group.client)
        assert "copied: 3." in restore(group, "--yes")
        assert "copied: 0." in restore(group, "--origin", origin, "--yes")
        assert bodies(group.client) == [b"in both", b"new", b"undone"]


@long_case
def with_keys_tls_and_access_control(root):
    Path(root, "archive").mkdir()
    cluster = Closed(root, 3, archiveUrl=f"file://{root}/archive", archiveKeyFile=write_keys(f"{root}/keys", "11" * 32), **SMALL)
    until(lambda: list(Path(root).glob("archive/*/*/snapshots/*")), "a snapshot")
    cluster.add_topics("T")
    rules = {"Cluster:*": "Get List", "Group:TOOLS_CONSUMER": "Sub"}
    cluster.add_user("reader", rules | {"Topic:T": "Create Get Sub"})
    cluster.add_user("operator", rules | {"Topic:T": "Create Get Sub Pub"})
    with cluster.admin() as client:
        client.put("T", b"private")
        delete(client)
        login = "--yes", "--tlsConfigFile", cluster.tls_file, "--accessKeyFile"
        assert "Pub" in restore(cluster.group, *login, cluster.key_file("reader"), want=1)
        restore(cluster.group, *login, cluster.key_file("operator"))
        assert bodies(client) == [b"private"]


def a_young_origin_hides_no_earlier_loss(root):
    group = start(root)
    for topic in "T", "Gone", "Whole":
        group.client.put(topic, b"old", queues=1)
    delete(group.client)
    delete(group.client, "Gone")
    group.client.put("T", b"new", queues=1)
    group.await_backup()
    old = group.info()["archiveOrigin"]
    group.destroy()
    group.restore()
    await_registered(1, 1)
    until(lambda: group.info()["archiveOrigin"] != old, "a new origin")
    group.await_backup()
    assert "Done" in restore(group, "--yes", topic="Whole")
    for topic in "Gone", "T":
        said = restore(group, "--yes", topic=topic, want=1)
        assert f"--origin {old}" in said and "copied" not in said, said
        restore(group, "--yes", "--origin", old, topic=topic)
    restore(group, "--yes", "--since-entry", said.split("--since-entry ")[1].split()[0])
    assert f"--origin {old}" in restore(group, "--since-entry", "1", want=1)
    code_of(group.client.pull, "T", 0, 0, group="TOOLS_CONSUMER")
    assert bodies(group.client) == [b"new", b"old"] and bodies(group.client, "Gone") == [b"old"]


def the_store_serves_as_scratch_without_var_tmp(root):
    """The image has no /var/tmp."""
    group = start(root)
    group.client.put("T", b"old")
    group.await_backup()
    replica, hide = group.replicas[0], 'mount -t tmpfs -o ro none /var/tmp && exec env -u TMPDIR "$@"'
    line = command(replica, "restore-topic", "--topic", "T", "--to", "U", "--yes")
    done = subprocess.run(["unshare", "-rm", "sh", "-c", hide, "sh", *line], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done
    assert bodies(group.client, "U") == [b"old"] and not list(Path(replica.dir).glob("mqrecover-*"))


TESTS = (the_store_serves_as_scratch_without_var_tmp,
         a_deleted_topic_comes_back_as_it_was, dead_letters_and_lite_topics_come_back, only_what_has_expired_comes_back,
         faults_neither_lose_nor_double_nor_supersede, a_resize_keeps_every_key, a_retirement_keeps_every_message,
         a_static_queue_comes_back_in_order, messages_from_before_the_snapshot_come_back,
         what_an_outbox_has_dropped_comes_back, force_copies_all_that_the_archive_has, a_signal_leaves_no_files,
         force_passes_damage_in_the_log, force_finds_a_deletion_behind_damage,
         what_waits_in_another_history_comes_back, overdue_timers_come_in_the_order_of_their_times,
         another_history_comes_back_from_s3, a_commit_that_was_given_up_comes_back, with_keys_tls_and_access_control,
         no_copy_is_made_while_a_group_of_the_topic_is_down, a_static_queue_keeps_its_newest_value,
         a_copy_goes_to_its_logical_queue_on_any_group, a_target_must_be_readable_and_stay_the_same,
         a_recalled_timer_is_no_retry_of_its_original, clocks_drop_a_value_only_on_request,
         clocks_replace_a_value_only_on_request, the_last_topic_of_a_name_comes_back, a_young_origin_hides_no_earlier_loss,
         a_deletion_that_the_group_has_followed_late_counts, a_forgotten_piece_keeps_its_place)

if __name__ == "__main__":
    sys.exit(run([(f.__name__, f) for f in TESTS]))
