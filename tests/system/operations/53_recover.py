#!/usr/bin/env python3
"""mqrecover: what it refuses, what an interruption leaves, and procedures after one another, the older ones included.
55_operations.py has the plain procedures."""

import os
import pathlib
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import PROCESSES, WAIT_S, Group, Replica, freeze, run, until
from hang_guard import guard
from mqadmin import PEER_PORT, PORT, admin
from recovery import back_up, command, recover, tar_of
from selection import long_case

BODIES = [b"payment %d" % i for i in range(10)]
NOBODY = 65534
PUT_TOPIC = 17
PATIENT = ("--wait", str(guard(20)))  # where a leader or all will answer, however busy the machine is


def refuses_to_start(replica, why):
    assert replica.spawn().wait(WAIT_S) == 1
    assert why in pathlib.Path(replica.log).read_text().splitlines()[-1]


def files_of(replica):
    return {p: p.read_bytes() for p in pathlib.Path(replica.dir).rglob("*") if p.is_file()}


def filled(root, count=3, **settings):
    group = Group(root, count, port=PORT, peer_port=PEER_PORT, **settings)
    leader = group.start()
    for body in BODIES:
        leader.client().put("T", body)
    end = leader.status()["ledgerEndIndex"]
    until(lambda: all(r.status()[index] >= end for r in group.replicas for index in ("appliedIndex", "persistedIndex")),
          "all have applied and written all messages")
    return group


def lose_disk(replica):
    replica.kill()
    shutil.rmtree(replica.dir)


def voters(replica):
    return [m["id"] for m in replica.status()["members"] if m["state"] == "voter"]


def is_refused(replica):
    return "another group with the same name" in pathlib.Path(replica.log).read_text()


def restore_with_an_old_replica(root):
    """The settings have what older procedures leave behind."""
    group = filled(root)
    first, second, old = group.replicas
    backup = back_up(root, group.wait())
    group.wait().client().put("T", b"not in the backup")
    assert "stop the broker first" in recover(first, "restore", "-i", backup, "--yes", want=1)
    first.stop()
    group.wait()
    assert "is running" in recover(first, "restore", "-i", backup, "--yes", *PATIENT, want=1)
    group.end()
    first.settings["dLegerJoin"] = second.settings["trustEmptyStore"] = "true"
    for r in (first, second):
        recover(r, "restore", "-i", backup, "--yes")
    old.start(), first.start()
    until(lambda: is_refused(old), "the old store is refused")
    second.start()
    until(first.ready, "the restored replicas serve")
    first.client().put("T", b"new")
    assert not old.status()["leader"]
    old.stop()
    assert "rejoin" in recover(old, "restore", "-i", backup, "--yes", *PATIENT, want=1)
    recover(old, "rejoin", "--yes", *PATIENT)
    assert group.start().client().read_all("T") == [*BODIES, b"new"]
    until(lambda: not os.path.exists(os.path.join(old.dir, "recovery")), "the note is used up")


@long_case
def bad_backups_and_interruptions(root):
    group = filled(root, 1)
    (replica,) = group.replicas
    backup = back_up(root, replica)
    replica.client().put("T", b"later")
    replica.stop()
    before = files_of(replica)
    printed = recover(replica, "restore", "-i", backup)
    assert "Will be lost" in printed and "Nothing was changed" in printed
    other = Replica(root, dLegerGroup="other", storePathRootDir=os.path.join(root, "other"))
    assert "not of other" in recover(other, "restore", "-i", backup, want=1)
    assert not os.path.exists(other.settings["storePathRootDir"])
    rotten = shutil.copytree(backup, os.path.join(root, "rotten"))
    with open(os.path.join(rotten, f"log/{0:020}.seg"), "r+b") as segment:
        os.pwrite(segment.fileno(), b"#", 5000)
    for confirmation in ((), ("--yes",)):
        assert f"{0:020}.seg" in recover(replica, "restore", "-i", rotten, *confirmation, want=1)
    assert "does not take --peers" in recover(replica, "rejoin", "--peers", "n0-h:1", want=2)
    assert "no group to rejoin" in recover(replica, "rejoin", "--yes", want=1)
    assert files_of(replica) == before

    killed = subprocess.Popen(command(replica, "restore", "-i", "-", "--yes"), stdin=subprocess.PIPE,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    PROCESSES.append(killed)
    killed.stdin.write(tar_of(backup)[:4096])
    killed.stdin.flush()
    until(lambda: os.path.exists(os.path.join(replica.dir, "restoring")), "it copies")
    killed.kill()
    killed.wait()
    refuses_to_start(replica, "`mqrecover restore` has not finished")

    shutil.rmtree(replica.dir)
    recover(replica, "restore", "-i", rotten, "--yes", want=1)
    refuses_to_start(replica, "`mqrecover restore` has not finished")  # It would be an empty group.

    shutil.rmtree(replica.dir)
    os.mkdir(replica.dir)
    try:
        os.chown(replica.dir, NOBODY, NOBODY)
        os.chmod(root, 0o755)
    except OSError:  # Only root can give files away. Other users check that they stay their own.
        pass
    recover(replica, "restore", "-i", backup, "--yes")
    assert {p.stat().st_uid for p in pathlib.Path(replica.dir).rglob("*")} == {os.stat(replica.dir).st_uid}
    assert group.start().client().read_all("T") == BODIES


def forced_quorum_after_a_power_cut(root):
    """n1 returns with its old store, and only after n2 has got its vote."""
    group = filled(root, flushDiskType="ASYNC_FLUSH")
    survivor, old, empty = group.replicas
    survivor.stop()
    group.wait()
    assert "must not be split" in recover(survivor, "force-quorum", "--yes", *PATIENT, want=1)
    group.wait().client().put("T", b"n0 lacks this")
    lose_disk(empty)
    assert "no usable log" in recover(empty, "force-quorum", "--yes", want=1)
    old.kill()
    old.start(), empty.start()
    assert "n1 has a better log" in recover(survivor, "force-quorum", "--yes", *PATIENT, want=1)
    old.kill(), empty.kill()
    assert "no leader confirms" in recover(survivor, "rejoin", "--yes", want=1)
    pathlib.Path(survivor.dir, "unsynced").write_text("another boot")
    assert "Will be lost" in recover(survivor, "force-quorum", "--yes")
    until(survivor.start().ready, "it serves alone")
    survivor.client().put("T", b"new")
    empty.settings["trustEmptyStore"] = "true"  # left behind, and to be ignored
    recover(empty, "rejoin", "--yes")
    empty.start(), old.start()
    until(lambda: voters(survivor) == ["n0", "n2"] and is_refused(old), "n2 votes, and n1 is refused")
    old.stop()
    recover(old, "rejoin", "--yes", *PATIENT)
    assert group.start().client().read_all("T") == [*BODIES, b"new"]
    until(lambda: len(voters(survivor)) == 3, "all vote")


@long_case
def two_groups_of_one_name(root):
    """The old stores come back after a forced quorum. Nothing that they say holds for the log that went on."""
    group = filled(root)
    survivor, old, other = group.replicas
    group.end()
    recover(survivor, "force-quorum", "--yes")
    until(survivor.start().ready, "it serves alone")
    survivor.client().put("T", b"only on n0")
    survivor.stop()
    old.start()
    until(lambda: b"separates n1" in subprocess.run(command(survivor, "force-quorum"), capture_output=True, check=False).stderr,
          "force-quorum does not count n1")
    other.start()
    group.wait()
    assert "leads a second group" in recover(survivor, "rejoin", "--yes", *PATIENT, want=1)
    group.end()
    until(survivor.start().ready, "it serves again")
    assert "separates it from n0" in recover(old, "rejoin", *PATIENT)
    assert survivor.client().read_all("T") == [*BODIES, b"only on n0"]


@long_case
def a_longer_log_of_an_older_term_is_not_the_better_one(root):
    """The old leader has entries that nobody else got. The others have acknowledged a message since."""
    patient = {"dLegerElectionMinMs": 20000, "dLegerElectionMaxMs": 24000}
    group = filled(root, **patient)
    old = group.wait()
    newer, empty = (r for r in group.replicas if r is not old)
    freeze(newer.process), freeze(empty.process)
    clients, end = [old.client() for _ in range(8)], old.status()["ledgerEndIndex"]
    for count, client in enumerate(clients, 1):
        client.send(PUT_TOPIC, {"topic": f"Lost{count}", "readQueueNums": 1, "writeQueueNums": 1, "perm": 6})
        until(lambda count=count: old.status()["persistedIndex"] >= end + count, "the leader has written it")
    group.end()
    for r in (newer, empty):
        r.settings = {k: v for k, v in r.settings.items() if k not in patient}
        r.start()
    group.wait().client().put("T", b"acknowledged")
    assert newer.status()["ledgerEndIndex"] < end + len(clients)
    group.end()
    shutil.rmtree(empty.dir)
    newer.start(), empty.start()
    assert f"n{newer.number} has a better log" in recover(old, "force-quorum", "--yes", *PATIENT, want=1)


@long_case
def restore_after_a_replacement(root):
    group = filled(root)
    leader = group.wait()
    gone = next(r for r in reversed(group.replicas) if r is not leader)
    added = Replica(root, 3, port=PORT, peer_port=PEER_PORT, dLegerJoin="true", dLegerPeers=f"n3-127.0.0.1:{PEER_PORT + 3}")
    backup = back_up(root, leader)
    gone.kill()
    group.replicas.append(added.start())
    admin("replaceReplica", "-b", f"127.0.0.1:{leader.port}", "-a", added.settings["dLegerPeers"], "-r", f"n{gone.number}",
          namesrv=False)
    assert "was removed" in recover(gone, "rejoin", "--yes", *PATIENT, want=1)
    members = group.running()
    group.end()
    peers = ";".join(f"n{r.number}-127.0.0.1:{r.peer_port}" for r in members)
    for r in (leader, added):
        assert "--peers" in recover(r, "restore", "-i", backup, "--yes", want=1)
    for r in members:
        recover(r, "restore", "-i", backup, "--peers", peers, "--yes")
    for r in members:
        r.start()
    assert group.wait().client().read_all("T") == BODIES


def with_settings(root):
    """Two disks are lost after a power cut, and then a backup is restored, while dLegerJoin is still set."""
    group = filled(root, flushDiskType="ASYNC_FLUSH")
    survivor, trusted, blank = group.replicas
    backup = back_up(root, group.wait())
    survivor.kill(), lose_disk(trusted), lose_disk(blank)
    pathlib.Path(survivor.dir, "unsynced").write_text("another boot")
    recover(trusted, "rejoin", "--yes")
    trusted.settings |= {"dLegerJoin": "true", "trustEmptyStore": "true"}
    survivor.start(), trusted.start()
    group.wait().client().put("T", b"not in the backup")
    blank.settings["dLegerJoin"] = "true"
    group.start()
    group.end()
    for r in group.replicas:
        shutil.rmtree(r.dir)
        shutil.copytree(backup, os.path.join(r.dir, "incoming"), ignore=shutil.ignore_patterns("manifest"))
        r.settings["trustEmptyStore"] = "true"
        refuses_to_start(r, "incoming: has no file manifest")
        shutil.copy(os.path.join(backup, "manifest"), os.path.join(r.dir, "incoming"))
    assert group.start().client().read_all("T") == BODIES


def status_names_who_is_refilled(root):
    """The voter that would have to commit its admission is stopped."""
    group = filled(root, dLegerElectionMinMs=20000, dLegerElectionMaxMs=24000)
    leader = group.wait()
    empty, other = (r for r in group.replicas if r is not leader)
    lose_disk(empty)
    recover(empty, "rejoin", "--yes")
    freeze(other.process)
    empty.start()
    address = f"127.0.0.1:{leader.port}"
    until(lambda: f"being refilled: n{empty.number}" in admin("raftStatus", "-b", address, namesrv=False), "it is named")


if __name__ == "__main__":
    sys.exit(run([(t.__name__, t) for t in (restore_with_an_old_replica, bad_backups_and_interruptions,
                                            forced_quorum_after_a_power_cut, two_groups_of_one_name,
                                            a_longer_log_of_an_older_term_is_not_the_better_one,
                                            restore_after_a_replacement, with_settings, status_names_who_is_refilled)]))
