#!/usr/bin/env python3
"""Standbys: they follow without a vote, fetch once across the distance, and catch up after an outage."""

import os
import re
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import freeze, run, until
from selection import long_case
from sites import GROUP, Sites, read_all

TEXT = b"an order, as text that compresses well. " * 250


def fetched(sites):
    return [replica.metrics()["ledgermq_standby_fetched_bytes_total"] for replica in sites.west.replicas]


def lag(leader, name, standby):
    found = re.search(rf'^ledgermq_standby_lag_{name}\{{.*peer="{standby.name}".* (\d+)$', leader.get("/metrics")[1], re.M)
    return int(found[1])


def the_log_crosses_once_and_compressed(root):
    sites = Sites(root, slaveReadEnable="true").start()
    leader, standby, before = sites.east.leader(), sites.west.replicas[0], fetched(sites)
    client = leader.client()
    bodies = [os.urandom(10000) for _ in range(200)] + [TEXT] * 200
    for body in bodies:
        client.put("T", body)
    sites.settle(sites.east)
    crossed = sum(fetched(sites)) - sum(before)
    assert 2000000 < crossed < 2600000, crossed
    assert sorted(replica.says("source") in ("n0", "n1", "n2") for replica in sites.west.replicas) == [False, False, True]

    assert read_all(standby, "T") == bodies
    assert standby.metrics()["ledgermq_pulls_total"] == 0
    assert "not another voter" in sites.admin("transferLeader", "-g", GROUP, "-t", standby.name, want=1)
    assert "only switchSite" in sites.admin("addReplica", "-g", GROUP, "-a", standby.peer, want=1)
    assert "is removed" in sites.admin("removeReplica", "-g", GROUP, "-r", standby.name)
    assert standby.name not in sites.states(leader)


def frozen_standbys_delay_nothing_and_their_lag_shows(root):
    sites = Sites(root).start()
    leader, standby = sites.east.leader(), sites.west.replicas[0]
    for replica in sites.west.replicas:
        freeze(replica.process)
    client = leader.client()
    for _ in range(100):
        client.put("T", TEXT)
    until(lambda: lag(leader, "seconds", standby) >= 1, "the lag grows")
    assert 100 * len(TEXT) <= lag(leader, "bytes", standby) < 120 * len(TEXT)
    status = "raftStatus", "-b", f"{leader.host}:{leader.port}"
    assert f"standby: {standby.name} lacks" in sites.admin(*status)
    sites.west.kill()
    until(lambda: f"cannot reach: {standby.name}" in sites.admin(*status), "the leader has lost the standby")
    assert f"standby: {standby.name} lacks" in sites.admin(*status)
    sites.west.start()
    sites.settle(sites.east)
    until(lambda: lag(leader, "seconds", standby) == lag(leader, "bytes", standby) == 0, "the lag ends")


def the_rate_limit_holds(root):
    sites = Sites(root, standbys=1, standbyBytesPerSecond="1m").start()
    client, begun, before = sites.east.leader().client(), time.monotonic(), fetched(sites)[0]
    for _ in range(30):
        client.put("T", os.urandom(100000))
    sites.settle(sites.east)
    assert 3000000 < fetched(sites)[0] - before <= (time.monotonic() - begun + 1) * (1 << 20)


@long_case
def one_snapshot_crosses_after_a_long_outage(root):
    sites = Sites(root, logMaxBytes="2m", cleanResourceInterval=100, checkpointMs=50).start()
    leader = sites.east.leader()
    client, end = leader.client(), leader.status()["endPosition"]
    sites.west.kill()
    until(lambda: client.put("filler", TEXT * 10) >= 0 and all(r.says("beginPosition") > end for r in sites.east.replicas),
          "the voters have deleted what the standbys lack")
    client.put("T", b"kept")
    sites.west.start()
    sites.settle(sites.east)
    logs = "".join(Path(replica.log).read_text() for replica in sites.west.replicas)
    assert len(re.findall(r"fetching a snapshot.* from=n[012] ", logs)) == 1
    sites.admin("switchSite", "-z", "west")
    assert read_all(sites.settle(sites.west), "T") == [b"kept"]


@long_case
def with_an_archive_a_standby_needs_only_the_recent_log(root):
    Path(root, "archive").mkdir()
    sites = Sites(root, standbys=1, archiveUrl=f"file://{root}/archive", archiveObjectBytes="512k", archiveBackupIntervalMs=100,
                  logMaxBytes="1m", cleanResourceInterval=100, checkpointMs=50).start()
    leader = sites.east.leader()
    client = leader.client()
    sites.west.kill()
    client.put("T", b"archived")
    end = leader.status()["endPosition"]
    until(lambda: client.put("filler", TEXT * 10) >= 0 and all(r.says("beginPosition") > end for r in sites.east.replicas),
          "the message has left the log")
    sites.west.start()
    sites.settle(sites.east)
    sites.east.kill()
    sites.admin("promoteSite", "-z", "west")
    assert read_all(sites.west.leader(), "T") == [b"archived"]


@long_case
def a_recovery_says_that_a_named_standby_will_vote(root):
    sites = Sites(root, standbys=1).start()
    sites.east.leader().client().put("T", b"x")
    sites.settle(sites.east)
    sites.admin("backup", "-g", GROUP, "-o", f"{root}/backup")
    for replica in sites.replicas:
        replica.stop()
    for named, survivor, promoted in (sites.east.replicas, 1, []), (sites.replicas, 2, ["n3"]), (sites.replicas, 3, ["n3"]):
        for at, command in (0, ("restore", "-i", f"{root}/backup")), (survivor, ("force-quorum",)):
            said = sites.run("mqrecover", *command, "-c", sites.settings_file(named[at]), "--yes", "--wait", "1",
                             "--peers", ";".join(replica.peer for replica in named))
            assert re.findall(r"(n\d) was a standby, and will be a voter", said) == promoted, said
            assert ("name only the voters" in said) == bool(promoted and at != 3), said


TESTS = (the_log_crosses_once_and_compressed, frozen_standbys_delay_nothing_and_their_lag_shows, the_rate_limit_holds,
         one_snapshot_crosses_after_a_long_outage, with_an_archive_a_standby_needs_only_the_recent_log,
         a_recovery_says_that_a_named_standby_will_vote)
sys.exit(run([(test.__name__, test) for test in TESTS]))
