#!/usr/bin/env python3
"""A replica whose disk is smaller than the others' frees what its group has deleted, and keeps its vote."""

import os
import sys
from contextlib import suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import OFFSET_PUT, STEADY, Group, code_of, refusal, run, until
from disks import Disk, may_mount
from recovery import recover
from selection import long_case
from sites import Sites

BODY = b"x" * 200000
SERVICE_NOT_AVAILABLE, UPDATE_CONFIG = 14, 25
MIB = 1 << 20
DISK_MIB, MEMORY_MIB = 32, 32
SLOWEST = 65536
QUICK = {"cleanResourceInterval": 100, "checkpointMs": 50}


def status(replica):
    with suppress(OSError):  # It is starting.
        return replica.status()
    return {}


def put_on_small_disk(root, replica):
    disk = Disk(os.path.join(root, f"disk{replica.number}"), DISK_MIB)
    replica.settings["storePathRootDir"] = os.path.join(disk.path, "store")
    return disk


def start_group(root, small, **settings):
    group = Group(root, 3, **QUICK | STEADY | settings, preferredLeaderId="n0")
    disks = [put_on_small_disk(root, group.replicas[n]) for n in small]
    group.start()
    until(lambda: group.leader() is group.replicas[0], "n0 leads")
    return group, disks


def overfill(leader, full):
    """The leader gets more than the replica can hold on its disk and in its memory. One old message is owed."""
    client = leader.client()
    client.put("Owed", b"keep me")
    client.call(OFFSET_PUT, {"consumerGroup": "slow", "topic": "Owed", "queueId": 0, "commitOffset": 0})
    for _ in range((DISK_MIB + MEMORY_MIB) * MIB // len(BODY)):
        client.put("T", BODY)
    until(lambda: "the log waits for room" in Path(full.log).read_text(), "its disk is full")


def limit_log(leader, mib):
    leader.client().call(UPDATE_CONFIG, body=f"logMaxBytes={mib}m".encode())


def await_caught_up(replica, leader):
    until(lambda: status(leader)["beginPosition"] > 0, "the leader deletes")
    last = status(leader)["persistedIndex"]
    until(lambda: status(replica).get("persistedIndex", 0) >= last, f"n{replica.number} has caught up")


def end(group, disks):
    group.end()
    for disk in disks:
        disk.remove()


def catches_up(root, disturb):
    """Afterwards it can lead, and has the message that was carried while it was behind."""
    group, disks = start_group(root, small=[2])
    leader, _, full = group.replicas
    overfill(leader, full)
    disturb(full, disks[0])
    limit_log(leader, 16)
    await_caught_up(full, leader)
    assert "has no vote" not in Path(full.log).read_text()
    leader.kill()
    group.replicas[1].stop()
    group.replicas[1].settings["preferredLeaderId"] = full.settings["preferredLeaderId"] = "n2"
    full.stop()
    full.start()
    group.replicas[1].start()
    until(lambda: group.leader() is full, "it leads")
    assert full.client().read_all("Owed") == [b"keep me"]
    until(lambda: code_of(full.client().put, "T", b"x") == 0, "it takes sends")
    end(group, disks)


def a_full_follower_catches_up(root):
    catches_up(root, lambda replica, disk: None)


@long_case
def a_follower_that_restarts_without_a_free_byte_catches_up(root):
    def restart(replica, disk):
        disk.fill()
        replica.kill()
        replica.start()
        until(lambda: status(replica).get("leader") == "n0", "it follows again")

    catches_up(root, restart)


@long_case
def a_full_follower_behind_the_deletion_makes_room_for_a_snapshot(root):
    """The third replica is down, so the leader cannot let it give up its log."""
    group, disks = start_group(root, small=[2])
    leader, other, full = group.replicas
    overfill(leader, full)
    had = status(full)["endPosition"]
    full.kill()
    limit_log(leader, 12)
    until(lambda: all(status(r)["beginPosition"] > had for r in (leader, other)), "what it lacks is deleted")
    full.start()
    until(lambda: status(full).get("leader") == "n0", "it follows")
    other.kill()
    await_caught_up(full, leader)
    until(lambda: code_of(lambda: group.wait().client().put("T", b"x")) == 0, "the two take sends")
    end(group, disks)


def two_full_followers_can_still_commit_a_deletion(root):
    group, disks = start_group(root, small=[1, 2])
    leader = group.replicas[0]
    client = leader.client()
    for _ in range(DISK_MIB * MIB // len(BODY)):
        if code_of(client.put, "T", BODY) != 0:
            break
    refused = refusal(client.put, "T", BODY)
    assert refused.code == SERVICE_NOT_AVAILABLE and "the quorum needs it" in refused.remark, refused
    limit_log(leader, 8)
    until(lambda: code_of(client.put, "T", BODY) == 0, "sends resume")
    end(group, disks)


def a_quorum_is_not_forced_on_a_follower_that_has_deleted_ahead(root):
    """It has freed the owed message, and catches up too slowly to get the entry that carries it."""
    group, disks = start_group(root, small=[2], snapshotBytesPerSecond=SLOWEST)
    leader, other, full = group.replicas
    overfill(leader, full)
    limit_log(leader, 16)
    until(lambda: status(full)["beginPosition"] > 0, "it deletes")
    for replica in leader, other, full:
        replica.kill()
    assert "lacks older messages" in recover(full, "force-quorum", "--yes", want=1)
    assert "Will also be lost: unread" in recover(full, "force-quorum", "--force", "--yes")
    assert "also be lost" not in recover(leader, "force-quorum", "--yes")
    leader.start()
    until(lambda: status(leader).get("serving"), "it leads alone")
    assert leader.client().read_all("Owed") == [b"keep me"]
    end(group, disks)


@long_case
def a_standby_that_has_deleted_ahead_is_promoted_only_by_force(root):
    sites = Sites(root, standbys=1, **QUICK)
    full, = sites.west.replicas
    disk = put_on_small_disk(root, full)
    leader = sites.start().east.leader()
    overfill(leader, full)
    full.kill()
    full.settings["standbyBytesPerSecond"] = SLOWEST
    full.start()
    until(lambda: status(full).get("source"), "it fetches again")
    until(lambda: all(peer["connected"] for peer in status(leader)["peers"]), "retention waits for it")
    limit_log(leader, 16)
    until(lambda: status(full).get("beginPosition", 0) > 0, "it deletes")
    sites.east.kill()
    assert "n3 lacks older messages" in sites.admin("promoteSite", "-z", "west", want=1)
    assert "would be promoted" in sites.admin("promoteSite", "-z", "west", "--force", "--dry-run")
    sites.west.kill()
    disk.remove()


@long_case
def a_full_standby_catches_up(root):
    sites = Sites(root, standbys=1, **QUICK)
    full, = sites.west.replicas
    disk = put_on_small_disk(root, full)
    leader = sites.start().east.leader()
    overfill(leader, full)
    limit_log(leader, 16)
    await_caught_up(full, leader)
    sites.west.kill()
    disk.remove()


TESTS = (a_full_follower_catches_up, a_follower_that_restarts_without_a_free_byte_catches_up,
         a_full_follower_behind_the_deletion_makes_room_for_a_snapshot, two_full_followers_can_still_commit_a_deletion,
         a_quorum_is_not_forced_on_a_follower_that_has_deleted_ahead,
         a_standby_that_has_deleted_ahead_is_promoted_only_by_force, a_full_standby_catches_up)

if __name__ == "__main__":
    if not may_mount():
        print("SKIP full followers: a small file system needs a mount, and this user may make none here; root may")
        sys.exit(0)
    sys.exit(run([(f.__name__, f) for f in TESTS]))
