#!/usr/bin/env python3
"""Today's program and the version before it in one group, under load: nothing is lost while replicas are replaced.

    tests/system/with-previous.py [TEST...]

The version before is the last one in tests/releases. It is built in build/releases (once). `.ci/run` runs this, `make check`
does not. When a version is released, its commit goes into tests/releases, and its level into OLD_LEVEL.
"""

import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import time

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
os.environ.setdefault("BIN", os.path.join(TOP, "build", "release", "bin"))
sys.path.insert(0, os.path.join(TOP, "tests", "system", "lib"))
import releases  # noqa: E402
from brokers import PROCESSES, PROGRAM, RAFT_TRANSFER, WAIT_S, Group, Refused, run, until  # noqa: E402
from mqadmin import admin  # noqa: E402

OLD_LEVEL = 7
SECONDS = 300  # of load at most; the replacing has to be done by then
LEVEL_LOOKS_S = 2.5  # in this time a leader looks twice whether the level can be raised
VERIFY_S = 60
MESSAGES = 300  # acknowledged in each mixture, at least


def previous():
    """The mqbroker of the version before."""
    return str(releases.programs(releases.commits()[-1], "mqbroker") / "mqbroker")


class Load:
    """mqperf sends in closed loops, consumes, and compares at the end."""

    def __init__(self, group):
        brokers = ",".join(f"127.0.0.1:{r.port}" for r in group.replicas)
        options = ["-t", "mixed", "-c", "4", "-w", "1", "-s", "100", "-d", str(SECONDS), "--timeout", "20000", "--json", "--quiet"]
        self.process = subprocess.Popen(
            [os.path.join(os.environ["BIN"], "mqperf"), "run", "--brokers", brokers, *options], stdout=subprocess.PIPE, text=True
        )
        PROCESSES.append(self.process)  # of a failed test it must not send to the next one's group

    def judge(self):
        self.process.terminate()  # it sends no more, and compares
        out = self.process.communicate(timeout=VERIFY_S)[0]
        rows = {row["what"]: row for row in map(json.loads, (x for x in out.splitlines() if x.startswith("{")))}
        sent, seen = rows["produce"], rows["verify"]
        print(f"acknowledged {seen['acked']} lost {seen['lost']} failed {sent['failed']} sent again {sent['retried']}")
        assert seen["acked"] > 0 and sent["failed"] == 0, sent
        for wrong in ("lost", "twoAcks", "offsetGaps", "orderRealTime", "orderProducer", "damaged", "phantom"):
            assert seen[wrong] == 0, (wrong, seen)


def stored(group):
    return max(r.status()["appliedIndex"] for r in group.running())


def exercise(group, load):
    """Each replica leads this mixture for a while; then the leader is killed."""
    for target in group.replicas:
        leader = group.wait()
        if leader is not target:
            try:
                leader.client().call(RAFT_TRANSFER, {"to": target.number})
            except Refused as refusal:  # the target is not level yet: whoever leads will do
                print(f"hand-over to n{target.number} refused: {refusal}")
        group.wait()
        before = stored(group)
        until(lambda: stored(group) > before + MESSAGES, f"{MESSAGES} more entries")
    victim = group.wait()
    victim.kill()
    before = stored(group)
    until(lambda: stored(group) > before + MESSAGES, f"{MESSAGES} more entries after a kill")
    victim.start()
    group.wait()
    assert load.process.poll() is None, f"it took more than {SECONDS} s"


def replace(group, replica, program):
    """As an operator does it: SIGTERM, install, start."""
    replica.stop()
    replica.program = program
    replica.start()
    group.wait()


def level_everywhere(group):
    until(lambda: len({r.status()["appliedIndex"] for r in group.replicas}) == 1, "all have applied the same")


def files_of(replica):
    """Checksums by path. LMDB's lock file holds no data: whoever opens the state writes it anew."""
    paths = [p for p in pathlib.Path(replica.dir).rglob("*") if p.is_file() and p.name != "lock.mdb"]
    return {str(p): hashlib.sha256(p.read_bytes()).hexdigest() for p in paths}


def refuses(replica, old, reason="install the version that the other replicas run"):
    """The old program ends on the store of this stopped replica, says why, and has changed nothing."""
    before, said = files_of(replica), os.path.getsize(replica.log)
    replica.program = old
    assert replica.spawn().wait(WAIT_S) == 1
    words = pathlib.Path(replica.log).read_bytes()[said:].decode().splitlines()[-1]
    print(words)
    assert reason in words, words
    assert files_of(replica) == before, files_of(replica).items() ^ before.items()
    replica.program = PROGRAM


def upgrade(root):
    """From three old ones to three new ones, all the way back, and forth again. Then the level rises, and there is no way back."""
    group = Group(root, 3)
    old = previous()
    for r in group.replicas:
        r.program = old
    group.start()
    load = Load(group)
    holder = group.replicas[0]
    holder.settings["levelMax"] = OLD_LEVEL
    for program in (PROGRAM, old, PROGRAM):
        for r in group.replicas:
            replace(group, r, program)
            exercise(group, load)
    replace(group, holder, PROGRAM)  # another one leads
    time.sleep(LEVEL_LOOKS_S)  # that nothing happens cannot be awaited
    assert [r.status()["level"] for r in group.replicas] == [OLD_LEVEL] * 3

    del holder.settings["levelMax"]
    replace(group, holder, PROGRAM)
    until(lambda: all(r.status()["level"] > OLD_LEVEL for r in group.replicas), "the level rises")
    holder.stop()
    refuses(holder, old)
    holder.start()
    exercise(group, load)
    load.judge()
    level_everywhere(group)


def newcomer(root):
    """A group of new ones with an old one that lost its disk: it gets its log from them, and leads."""
    group = Group(root, 3)
    group.replicas[2].program = previous()
    group.start()
    load = Load(group)
    exercise(group, load)
    load.judge()
    level_everywhere(group)


def snapshots(root):
    """A blank old one gets a snapshot from new ones, and the other way round."""
    group = Group(root, 3, levelMax=OLD_LEVEL, logMaxBytes="2m", cleanResourceInterval=100, checkpointMs=50)
    blank, *sources = group.replicas
    client = group.start().client()
    for _ in range(50):
        client.put("Fill", b"x" * 100000)
    client.put("T", b"kept")
    until(lambda: all(r.status()["ledgerBeginIndex"] > 1 for r in group.replicas), "the beginning is forgotten")
    for sender, receiver in ((PROGRAM, previous()), (previous(), PROGRAM)):
        for r in sources:
            replace(group, r, sender)
        blank.stop()
        shutil.rmtree(blank.dir)
        blank.program = receiver
        assert group.start().client().read_all("T") == [b"kept"]
        level_everywhere(group)


def unsynced(root):
    """With ASYNC_FLUSH, too, the old program takes the store of a new one that was killed."""
    group = Group(root, 3, levelMax=OLD_LEVEL, flushDiskType="ASYNC_FLUSH")
    group.start().client().put("T", b"kept")
    group.end()
    for r in group.replicas:
        r.program = previous()
    assert group.start().client().read_all("T") == [b"kept"]


def other_members(root):
    """The old program goes by the list of members that a new one has changed, not by its dLegerPeers."""
    group = Group(root, 3, levelMax=OLD_LEVEL)
    stays = group.start()
    until(lambda: stays.status()["level"] == OLD_LEVEL, "the level rises")
    leaves = group.replicas[(stays.number + 1) % 3]
    admin("removeReplica", "-b", f"127.0.0.1:{stays.port}", "-r", f"n{leaves.number}", namesrv=False)
    stays.client().put("T", b"kept")
    group.end()
    members = [r for r in group.replicas if r is not leaves]
    for r in members:
        r.program = previous()
        r.start()
    assert group.wait().client().read_all("T") == [b"kept"]
    assert [len(r.status()["members"]) for r in members] == [2, 2]


def as_written(root):
    """The commands of docs/operate/runbook.md."""
    test = os.path.join(TOP, "tests", "system", "operations", "55_operations.py")
    old = {"OLD_MQBROKER": previous(), "OLD_LEVEL": str(OLD_LEVEL)}
    subprocess.run([test, "Rolling upgrade and rollback"], env=os.environ | old, check=True)


sys.exit(run([(f.__name__, f) for f in (upgrade, newcomer, snapshots, unsynced, other_members, as_written)]))
