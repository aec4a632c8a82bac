#!/usr/bin/env python3
"""Checkpoints of real mqbroker processes: written without new traffic, trusted only when they fit the log."""

import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import Group, Replica, run, until  # noqa: E402

TOPIC_PUT, TOPIC_DELETE = 17, 215


def killed_follower(root):
    """A follower that was killed writes its checkpoint, and ends when told to, although nobody sends anything."""
    group = Group(root, 3)
    try:
        leader = group.start()
        client = leader.client()
        for i in range(300):
            client.put("T", b"m%d" % i)
        follower = next(r for r in group.replicas if r is not leader)

        def start_again(checkpoint_ms):
            follower.kill()
            follower.settings["checkpointMs"] = checkpoint_ms
            follower.start()
            until(follower.ready, "ready again")
            until(lambda: follower.status()["appliedIndex"] >= 300, "everything applied")

        start_again(100)
        until(lambda: follower.status()["checkpointedIndex"] >= 300, "checkpoint of an idle cluster")
        for i in range(300):
            client.put("T", b"n%d" % i)
        start_again(600000)
        until(lambda: follower.status()["appliedIndex"] >= 600, "everything applied")
        follower.stop()  # It does not wait for checkpointMs.
    finally:
        group.end()


def deleted_topics(root):
    """It ends as usual while the state thread is still clearing away what large topics have left."""
    r = Replica(root).start()
    until(r.ready, "ready")
    client = r.client()
    for i in range(10):
        client.call(TOPIC_PUT, {"topic": f"T{i}", "readQueueNums": 60000, "writeQueueNums": 60000, "perm": 6})
    for i in range(10):
        client.call(TOPIC_DELETE, {"topic": f"T{i}"})
    r.stop()


def old_log(root):
    """Somebody puts an old copy of the log back: the checkpoint, which knows more, is not believed."""
    r = Replica(root).start()
    until(r.ready, "ready")
    client = r.client()
    old, new = [b"old%d" % i for i in range(200)], [b"new%d" % i for i in range(200)]
    for body in old:
        client.put("T", body)
    r.stop()
    copy = os.path.join(root, "copy")
    shutil.copytree(r.dir, copy)
    r.start()
    until(r.ready, "ready again")
    client = r.client()
    for body in new:
        client.put("T", body)
    r.stop()
    shutil.rmtree(os.path.join(copy, "state"))
    shutil.move(os.path.join(r.dir, "state"), copy)
    shutil.rmtree(r.dir)
    shutil.move(copy, r.dir)
    r.start()
    until(r.ready, "ready with the old log")
    client = r.client()
    assert client.read_all("T") == old
    client.put("T", b"after")
    assert client.read_all("T") == [*old, b"after"]
    r.stop()
    with open(r.log, encoding="utf-8", errors="replace") as log:
        assert "the checkpoint goes up to entry" in log.read()


sys.exit(run([("killed_follower", killed_follower), ("deleted_topics", deleted_topics), ("old_log", old_log)]))
