#!/usr/bin/env python3
"""A broker's process outlives its store after a snapshot or a removal. It must still answer probes and signals."""

import fcntl
import os
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import RAFT_STATUS, WAIT_S, Group, run, until
from mqadmin import admin


def signal_on_close(replica):
    """Returns a connection. When the replica closes it, just before its store, the kernel sends the replica SIGTERM."""
    client = replica.client()
    client.call(RAFT_STATUS)
    fcntl.fcntl(client.sock, fcntl.F_SETOWN, replica.process.pid)
    fcntl.fcntl(client.sock, fcntl.F_SETSIG, signal.SIGTERM)
    fcntl.fcntl(client.sock, fcntl.F_SETFL, os.O_ASYNC)
    return client.sock


def start(root, **settings):
    """Returns the leader and the followers."""
    group = Group(root, 3, **settings)
    leader = group.start()
    return leader, *(replica for replica in group.replicas if replica is not leader)


def remove(replica, leader):
    admin("removeReplica", "-b", f"127.0.0.1:{leader.port}", "-r", f"n{replica.number}")


def a_removed_replica_is_alive(root):
    leader, removed, _ = start(root, exitWhenRemoved="false")
    remove(removed, leader)
    until(lambda: "idle until" in Path(removed.log).read_text(), "it is idle")
    assert removed.get("/livez") == (200, "ok\n")
    assert removed.get("/readyz") == (503, "this replica was removed from its group\n")
    removed.stop()


def a_signal_during_the_removal(root):
    leader, removed, _ = start(root, exitWhenRemoved="false")
    with signal_on_close(removed):
        remove(removed, leader)
        assert removed.process.wait(WAIT_S) == 0


def a_signal_before_a_snapshot_is_installed(root):
    leader, late, other = start(root, logMaxBytes="2m", cleanResourceInterval=100, checkpointMs=100)
    late.kill()
    client = leader.client()
    for _ in range(16):
        client.put("T", bytes(400_000))
    until(lambda: not any(Path(r.dir, "log", f"{0:020}.seg").exists() for r in (leader, other)), "the logs are trimmed")
    for replica in leader, other:
        replica.kill()
    late.start()
    until(lambda: late.get("/metrics")[0] == 200, "it runs")
    with signal_on_close(late):
        leader.start()
        other.start()
        assert late.process.wait(WAIT_S) == 0
    late.process = None
    until(late.start().ready, "it has installed the snapshot")


TESTS = a_removed_replica_is_alive, a_signal_during_the_removal, a_signal_before_a_snapshot_is_installed
sys.exit(run([(test.__name__, test) for test in TESTS]))
