#!/usr/bin/env python3
"""Cuts the power before each change that a broker makes while it migrates a store of the first release.

    tests/chaos/power/migration.py

The sweep ends with the first start that serves, raises the level and stops without meeting its cut. After each cut the next
start must serve all messages and offsets. `.ci/run` runs this in the step `migration`.
"""

import itertools
import os
import random
import shutil
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "system/lib"))
import releases
from brokers import Replica, run, until
from installation import Installation, released
from machine import Disk
from main import why_impossible
from stored import commit, committed, stored_bytes

DISK_BYTES = 256 << 20
MESSAGES, OFFSET = 200, 123  # enough for a full block of the queue's index
LOSE_ALL = (0, 100)


def old_store(root):
    """Its directory, and the messages in it."""
    site = Installation(root, 1, released(releases.commits()[0])).start()
    site.topic("T")
    for i in range(MESSAGES):
        site.client.put("T", b"%d" % i)
    commit(site.client, "G", "T", 0, OFFSET)
    data = stored_bytes(site.client, "T", 0)
    site.stop()
    return site.leader.dir, data


def copy_durably(source, target):
    shutil.copytree(source, target, copy_function=shutil.copyfile)
    for path in (*target.rglob("*"), target, target.parent):
        fd = os.open(path, os.O_RDONLY)
        os.fsync(fd)
        os.close(fd)


def meets_its_cut(broker, disk):
    def has_migrated():
        broker.alive()
        return "rules of a new level hold" in Path(broker.log).read_text()

    Path(broker.log).write_text("")
    broker.start()
    until(lambda: disk.is_off() or has_migrated(), "the cut, or the end of the migration")
    broker.process.terminate()
    until(lambda: disk.is_off() or broker.process.poll() is not None, "the cut, or the end of the broker")
    return disk.is_off()


def cut_before_each_change(root):
    source, data = old_store(root)
    disk = Disk(Path(root, "disk"), DISK_BYTES)
    store = disk.path / "store"
    broker = Replica(root, storePathRootDir=store)
    found = set()
    try:
        for step in itertools.count():
            for survival in (LOSE_ALL, None):
                disk.tell("wipe")
                disk.tell("on")
                copy_durably(source, store)
                disk.tell(f"arm {step}")
                was_cut = meets_its_cut(broker, disk)
                broker.process.kill()
                disk.tell("disarm")
                disk.cut(random.Random(step), survival)
                broker.kill()
                disk.tell("on")
                found.add(tuple(sorted(path.name for path in store.glob("state*"))))

                until(broker.start().ready, f"the broker serves after a cut before change {step}")
                client = broker.client()
                assert stored_bytes(client, "T", 0) == data and committed(client, "G", "T") == OFFSET, step
                assert not (store / "state.outdated").exists(), step
                client.close()
                broker.kill()
            if not was_cut:
                break
    finally:
        if broker.process:
            broker.process.kill()
            disk.tell("on")
            broker.kill()
        disk.close()
    print(f"{2 * step} cuts at {step} changes left these directories: {sorted(found)}")
    assert {("state",), ("state.outdated",)} <= found, found


if why := why_impossible():
    print(f"SKIP power cuts during the migration: {why}\n0 passed, 0 failed, 1 skipped")
    sys.exit(0)
sys.exit(run([("cut_before_each_change", cut_before_each_change)]))
