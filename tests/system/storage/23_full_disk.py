#!/usr/bin/env python3
"""Full disks: real brokers on small file systems of their own. Messages are refused in time and with words, all else goes on,
every replica starts on the full disk, nothing acknowledged is lost, and sending resumes by itself."""

import os
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import OFFSET_GET, OFFSET_PUT, RAFT_TRANSFER  # noqa: E402
from brokers import Client, Group, Refused, run, until  # noqa: E402
from disks import Disk, may_mount  # noqa: E402
from selection import long_case

if __name__ == "__main__" and not may_mount():
    print("SKIP full disks: a small file system needs a mount, and this user may make none here; root may")
    sys.exit(0)

BODY = b"x" * 60000
SERVICE_NOT_AVAILABLE, TOPIC_PUT, TOPIC_DELETE = 14, 17, 215
SENDERS = 3


def group_on(root, disks, **settings):
    """Three replicas, the store of each on its disk; their logs are in root."""
    # What was acknowledged is counted in the end, so nothing may be forgotten to make room.
    group = Group(root, 3, mappedFileSizeCommitLog="2m", cleanFileForciblyEnable="false", **settings)
    for r, disk in zip(group.replicas, disks):
        r.dir = os.path.join(disk.path, f"n{r.number}")
        r.settings["storePathRootDir"] = r.dir
    group.start()
    return group


def await_followers(group):
    """A follower that lags when the shared disk gets full has no room to catch up, which fuller_follower tests."""
    end = max(at(r, "persisted") for r in group.replicas)
    until(lambda: all(at(r, "persisted") >= end for r in group.replicas), "the followers catch up")


def send_until_refused(group, topic, queue, acked):
    """Numbered messages to one queue until there is a refusal, which is returned."""
    client = group.leader().client()
    while True:
        body = b"%d-%d " % (queue, len(acked)) + BODY
        try:
            client.put(topic, body, queue)
        except Refused as refused:
            client.close()
            return refused
        acked.append(body)
        if len(acked) % 10 == 0:
            await_followers(group)


def fill_with_messages(group, topic):
    """What was acknowledged, by queue, until the disk was full."""
    acked, refusals = [[] for _ in range(SENDERS)], [None] * SENDERS

    def sender(queue):
        refusals[queue] = send_until_refused(group, topic, queue, acked[queue])

    threads = [threading.Thread(target=sender, args=(i,)) for i in range(SENDERS)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    for refused in refusals:
        assert refused.code == SERVICE_NOT_AVAILABLE, refused
        for word in ("disk is full", os.path.basename(group.leader().dir), "MiB free", "messages are taken from"):
            assert word in refused.remark, refused
    assert sum(map(len, acked)) > 100, acked
    await_followers(group)
    return acked


def still_goes_on(group, number):
    """Offsets, topics, reads."""
    client = group.wait().client()
    client.call(OFFSET_PUT, {"consumerGroup": "g", "topic": "T", "queueId": 0, "commitOffset": number})
    until(lambda: client.call(OFFSET_GET, {"consumerGroup": "g", "topic": "T", "queueId": 0})[0]["offset"] == str(number),
          "the committed offset")
    client.call(TOPIC_PUT, {"topic": f"New{number}", "readQueueNums": 1, "writeQueueNums": 1, "perm": 6})
    client.call(TOPIC_DELETE, {"topic": f"New{number}"})
    assert client.pull("T", 0, 0)[1]
    client.close()


def sends_again(group, topic):
    def one():
        try:
            client = group.wait().client()
            client.put(topic, b"after", 0)
            client.close()
            return True
        except Refused as refused:
            assert refused.code == SERVICE_NOT_AVAILABLE, refused
            return False

    until(one, "messages are taken again")


def check(group, topic, acked):
    client = group.wait().client()
    for queue, bodies in enumerate(acked):
        stored = client.read_all(topic, queue)
        assert stored[: len(bodies)] == bodies, f"queue {queue}: {len(bodies)} acknowledged, {len(stored)} stored"
    client.close()


def shared(root):
    """Three replicas on one disk, which they fill."""
    disk = Disk(os.path.join(root, "disk"), 150)
    group = group_on(root, [disk] * 3)
    acked = fill_with_messages(group, "T")
    still_goes_on(group, 1)
    disk.fill()  # and now others take the rest
    still_goes_on(group, 2)
    was = group.leader()
    target = group.replicas[(was.number + 1) % 3]
    target.client().call(RAFT_TRANSFER, {"to": target.number})
    until(lambda: group.leader() is target, "the leader asked for")
    still_goes_on(group, 3)
    target.kill()
    until(lambda: group.leader() not in (None, target), "another leader")
    still_goes_on(group, 4)
    for r in group.running():
        r.kill()
    group.start()
    still_goes_on(group, 5)
    for r in group.running():
        r.stop()
    group.start()
    still_goes_on(group, 6)
    check(group, "T", acked)
    subprocess.run(["mount", "--options-mode=ignore", "-o", "remount,size=400m", disk.path], check=True)
    disk.clear()
    sends_again(group, "T")
    check(group, "T", acked)
    group.end()
    disk.remove()


def shorter_log(root):
    """The way out that docs/operate/runbook.md shows: the log forgets, though there is not a byte free for the checkpoint
    that must come first."""
    disk = Disk(os.path.join(root, "disk"), 150)
    group = group_on(root, [disk] * 3, cleanResourceInterval=100, checkpointMs=600000)
    fill_with_messages(group, "T")
    disk.fill()
    for r in group.replicas:
        r.stop()
        r.settings |= {"logMaxBytes": "2m", "checkpointMs": 1000}
        group.start()
    until(lambda: all(at(r, "begin") > 1 for r in group.replicas), "old segments go")
    sends_again(group, "T")
    group.end()
    disk.remove()


def at(replica, what):
    return replica.metrics().get(f"ledgermq_log_{what}_index", 0)


@long_case
def fuller_follower(root):
    """One disk is full, the others are not: the group serves, and the replica catches up when it has room."""
    disks = [Disk(os.path.join(root, f"disk{i}"), 120) for i in range(3)]
    group = group_on(root, disks)
    leader = group.leader()
    full, third = [r for r in group.replicas if r is not leader]
    client, acked = leader.client(), []

    def send(count):
        for _ in range(count):
            acked.append(b"%d " % len(acked) + BODY)
            client.put("T", acked[-1])

    send(1)
    disks[full.number].fill()
    send(300)  # 18 MiB, much more than a segment and the reserve
    until(lambda: at(third, "applied") == at(leader, "applied"), "a follower with room has all")
    assert at(full, "persisted") < at(leader, "persisted") - 50, (at(full, "persisted"), at(leader, "persisted"))
    full.stop()  # although its checkpoint waits for the log, and the log for room
    full.start()
    until(lambda: group.leader() is leader, "it follows again")
    send(10)
    disks[full.number].clear()
    until(lambda: at(full, "persisted") == at(leader, "persisted"), "it catches up")
    third.kill()
    send(10)  # it counts
    check(group, "T", [acked])
    client.close()
    group.end()
    for disk in disks:
        disk.remove()


@long_case
def fuller_leader(root):
    """The leader's disk is full, the others are not: one of them takes over, and messages are taken again."""
    disks = [Disk(os.path.join(root, f"disk{i}"), 120) for i in range(3)]
    group = group_on(root, disks, preferredLeaderId="n1")
    full = until(lambda: group.leader() is group.replicas[1] and group.leader(), "the preferred leader")
    full.client().put("T", b"before")
    disks[full.number].fill()
    until(lambda: group.leader() not in (None, full), "a leader with room")
    sends_again(group, "T")
    disks[full.number].clear()
    until(lambda: group.leader() is full, "the preferred leader, when it has room again")
    sends_again(group, "T")
    check(group, "T", [[b"before", b"after"]])
    group.end()
    for disk in disks:
        disk.remove()


if __name__ == "__main__":
    sys.exit(run([(f.__name__, f) for f in (shared, shorter_log, fuller_follower, fuller_leader)]))
