"""What release 0.6.0 was the first to store. Each of these features needs a cluster of its own. Its function stores with
one version's programs and stops the brokers. After its `yield` it starts the next version's, and checks."""

import contextlib
import os
import subprocess
from unittest import mock

from archives import Archived, make_topic, read, write_keys
from brokers import MAX_OFFSET, WAIT_S, Replica, code_of, until
from library_client import properties
from recovery import command
from sites import Sites, is_stored, read_all
from static_topics import Cluster
from stored import commit, committed

LEVEL = 17
OUTBOX, OUTBOX_QUEUES = "rmq_sys_static_outbox", 64
END, COMMIT, PREPARED = 37, 8, 4


@contextlib.contextmanager
def programs_of(version):
    folders = {"BIN": str(version.bin), "DEPLOY": str(version.tree / "deploy")}
    with mock.patch.object(Replica, "program", str(version.bin / "mqbroker")), mock.patch.dict(os.environ, folders):
        yield


def call(program, *args):
    subprocess.run([f"{os.environ['BIN']}/{program}", *args], stdout=subprocess.DEVNULL, timeout=WAIT_S, check=True)


def archive(root, **settings):
    """An encrypted archive with a compacted topic. It is restored as the writer has left it, and read by the writer's store."""
    keys = write_keys(f"{root}/keys", "11" * 32)
    group = Archived(root, archiveKeyFile=keys, archiveIntervalMs=100, **settings)
    replica = group.start()
    until(lambda: replica.status()["level"] >= LEVEL, "the level of 0.6.0")
    make_topic(group.client, "kept", "+reserve.time=forever")
    make_topic(group.client, "table", "+cleanup.policy=COMPACTION")
    for topic in "kept", "plain":
        group.client.put(topic, b"a private matter")
    for key, value in ("a", b"1"), ("b", b"2"), ("a", b"3"):
        group.client.put("table", value, properties=properties(KEYS=key))
    until(lambda: read(group.client, "table") == {1: b"2", 2: b"3"}, "the topic is compacted")
    group.push_out()
    group.client.put("kept", b"recent")
    commit(group.client, "billing", "kept", 0, 1)
    group.await_backup()
    replica.stop()
    assert not group.holds(b"a private matter")
    yield

    def check():
        group.start()
        for topic in "kept", "plain", "table":  # The first pull after a restore may be sent back.
            code_of(group.client.pull, topic, 0, 0)
        assert read(group.client, "kept") == {0: b"a private matter", 1: b"recent"}
        assert read(group.client, "plain") == {0: b"a private matter"}
        assert read(group.client, "table") == {1: b"2", 2: b"3"}
        assert committed(group.client, "billing", "kept") == 1

    url = group.settings["archiveUrl"]
    call("mqadmin", "verifyBackup", "-i", url, "-k", keys)
    replica.settings["storePathRootDir"] = f"{root}/restored"
    call("mqrecover", *command(replica, "restore", "--from", url, "--yes")[1:])
    check()
    replica.stop()
    replica.settings["storePathRootDir"] = replica.dir
    check()
    group.client.put("table", b"4", properties=properties(KEYS="b"))
    until(lambda: read(group.client, "table") == {2: b"3", 3: b"4"}, "the old objects are compacted with the new message")
    group.push_out()
    assert read(group.client, "kept") == {0: b"a private matter", 1: b"recent"}


def standby(root):
    sites = Sites(root, standbys=1).start()
    sites.east.leader().client().put("T", b"old")
    sites.settle(sites.east)
    sites.end()
    yield
    for site in sites.east, sites.west:
        site.start()
    sites.settle(sites.east).client().put("T", b"new")
    sites.admin("switchSite", "-z", "west")
    assert read_all(sites.settle(sites.west), "T") == [b"old", b"new"]


def promotion(root):
    """The old site has a message that the promoted one lacks. It stays fenced, and gives that message back."""
    sites = Sites(root, standbys=1).start()
    sites.east.leader().client().put("T", b"shared")
    leader = sites.settle(sites.east)
    sites.west.kill()
    leader.client().put("T", b"lost")
    sites.east.kill()
    sites.west.start()
    until(lambda: sites.spawn("mqadmin", "promoteSite", "-z", "west").wait(WAIT_S) == 0, "the west is promoted")
    until(sites.west.leader, "the west serves").client().put("T", b"promoted")
    sites.east.start()
    sites.await_fence(sites.east)
    sites.end()
    yield
    sites.east.start()
    sites.await_fence(sites.east)
    assert not is_stored(leader.client(), "T", b"refused")
    sites.west.start()
    promoted = until(sites.west.leader, "the west serves")
    # Only a majority must have the message, and the killed leader need not be among them.
    exports = sorted([line["body"] for line in sites.take_back(replica)] for replica in sites.east.replicas)
    assert exports in ([["lost"]] * 3, [[], ["lost"], ["lost"]]), exports
    code_of(promoted.client().pull, "T", 0, 0)  # The first pull after a promotion may be sent back.
    assert read_all(promoted, "T") == [b"shared", b"promoted", b"lost"]


def moved_static_topic(root):
    """A queue has moved from a to b. A transaction that was committed while b was down waits in a's outbox."""
    cluster = Cluster(root, transactionTimeOut=3600000)
    for group in cluster.groups.values():
        until(lambda g=group: g.replicas[0].status()["level"] >= LEVEL, "the level of 0.6.0")
    cluster.create("a")
    a = cluster.at("a")
    a.produce(b"read")
    a.produce(b"unread")
    a.commit(1)
    half = a.produce(b"committed", properties=properties(TRAN_MSG="true", PGROUP="p", UNIQ_KEY="half"), flags=PREPARED)
    first = cluster.move(0, "a", "b")
    cluster.at("b").produce(b"moved")
    cluster.groups["b"].end()
    decision = {"producerGroup": "p", "tranStateTableOffset": half["queueOffset"], "commitOrRollback": COMMIT}
    a.send(END, decision | {"commitLogOffset": int(half["msgId"][16:], 16)})
    watcher = cluster.at("a")
    until(lambda: any(watcher.offset(MAX_OFFSET, q, OUTBOX) for q in range(OUTBOX_QUEUES)), "it is in the outbox")
    cluster.groups["a"].end()
    yield
    for group in cluster.groups.values():
        group.start()
    cluster.wait()
    b = cluster.at("b")
    until(lambda: b.offset(MAX_OFFSET) == first + 2, "the transaction is forwarded")
    wanted = [(0, b"read"), (1, b"unread"), (first, b"moved"), (first + 1, b"committed")]
    assert b.read_from(0) == wanted
    assert b.committed() == 1
    back = cluster.move(0, "b", "a")
    cluster.at("a").produce(b"back")
    assert cluster.at("a").read_from(0) == [*wanted, (back, b"back")]


FEATURES = archive, standby, promotion, moved_static_topic
GOES_BACK = archive
