#!/usr/bin/env python3
"""Real servers as the store. All four pass its single operations, a cold read and a restore, and all but rclone
pass concurrent puts and deletes. MinIO and Garage also hold a backlog
of ten times the disk, which RocketMQ's Java consumers read while leaders are killed. It needs root, micromamba, a JDK and
Maven, so `make check` does not run it. `real_stores.py fetch` only downloads, which cannot be done in a network namespace."""

import os
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "chaos"))
import mqadmin
import s3_servers
from archives import Archived, make_topic, write_keys
from brokers import PROCESSES, Refused, run, until
from disks import Disk, may_mount
from foreign_load import JAVA_VERSIONS, build, java_command
from hang_guard import guard
from library_client import properties
from object_client import Store, check_bucket

DISK_MIB, BODY_BYTES, QUEUES, KILLS = 24, 32768, 4, 3
COUNT = 10 * (DISK_MIB << 20) // BODY_BYTES
PATIENCE_S = guard(240)


def send(group, number):
    """Returns false if the broker has refused it, as it may while it waits for the archive."""
    body = number.to_bytes(8, "big") + os.urandom(BODY_BYTES)
    with suppress(Refused):
        return group.client.put("T", body, number % QUEUES, properties(TAGS="t", UNIQ_KEY=f"{number:032X}")) >= 0
    return False


def consume(root, group, client, name):
    log = Path(root, f"{name}.out")
    with log.open("wb") as out:
        command = [*java_command(client, f"{root}/{name}"), "Consumers", mqadmin.NAMESRV, name, "T", "t"]
        java = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=out, stderr=out)
    PROCESSES.append(java)

    def received():
        assert java.poll() is None, log
        return {line for line in log.read_text().split("\n")[:-1] if line.startswith("received ")}

    for kill in range(KILLS):
        until(lambda kill=kill: len(received()) > kill * COUNT // 2, "the consumers go on", PATIENCE_S)
        group.fail_over()
    wanted = {f"received {model} {number}" for model in ("CLUSTERING", "BROADCASTING") for number in range(COUNT)}
    until(lambda: received() == wanted, "the consumers have every message", PATIENCE_S)
    java.kill()


def backlog(root, server):
    check_bucket(root, server)
    os.environ.update(server.env())
    mqadmin.new_group(root)
    keys = write_keys(f"{root}/keys", os.urandom(32).hex())
    group = Archived(root, 3, port=mqadmin.PORT, peer_port=mqadmin.PEER_PORT, namesrvAddr=mqadmin.NAMESRV, logMaxBytes=0,
                     archiveUrl=f"s3://{server.bucket}/mq", archiveKeyFile=keys, archiveObjectBytes="4m",
                     archiveRestoreWindowMs=10000)
    disks = [Disk(f"{root}/disk-{replica.number}", DISK_MIB) for replica in group.replicas]
    for replica, disk in zip(group.replicas, disks, strict=True):
        replica.dir = replica.settings["storePathRootDir"] = f"{disk.path}/store"
    group.start()
    make_topic(group.client, "T", queues=QUEUES)
    for number in range(COUNT):
        until(lambda number=number: send(group, number), "the message is stored")
        if number % (COUNT // KILLS) == COUNT // KILLS // 2:
            group.fail_over()
    for stage, client in enumerate(JAVA_VERSIONS):
        if stage > 0:
            group.await_backup()
            group.destroy()
            group.verify("-k", keys)
            group.restore()
        consume(root, group, client, client)
    group.end()
    for disk in disks:
        disk.remove()


def check_paging(root, server):
    names = [f"{number:04}" for number in range(1010)]
    with Store(root, f"s3://{server.bucket}/pages", server.env()) as store:
        for name in reversed(names):
            store.put(name, b"")
        assert store.call("list") == [(name, 0) for name in names]


def round_trip(root, server):
    check_paging(root, server)
    os.environ.update(server.env())
    keys = write_keys(f"{root}/keys", os.urandom(32).hex())
    group = Archived(root, archiveUrl=f"s3://{server.bucket}/mq", archiveKeyFile=keys)
    group.start()
    sent = [os.urandom(BODY_BYTES) for _ in range(100)]
    for body in sent:
        group.client.put("T", body)
    group.push_out()
    assert group.client.read_all("T") == sent
    group.await_backup()
    assert group.info()["archiveError"] == group.info()["archiveDamage"] == "", group.info()
    group.destroy()
    group.verify("-k", keys)
    group.restore()
    assert group.client.read_all("T") == sent
    group.end()


def seaweedfs(root):
    with s3_servers.seaweedfs(root) as server:
        check_bucket(root, server, has_region=False, keeps_folders=True)  # It removes empty ones later.
        round_trip(root, server)


def rclone(root):
    """Concurrent puts and deletes in one folder make it hide objects, so the manual offers it only for trials."""
    with s3_servers.rclone(root) as server:
        check_bucket(root, server, has_region=False, churn=False)
        round_trip(root, server)


def minio(root):
    with s3_servers.minio(root) as server:
        backlog(root, server)


def garage(root):
    with s3_servers.garage(root) as server:
        backlog(root, server)


if __name__ == "__main__":
    if sys.argv[1:] == ["fetch"]:
        s3_servers.program("minio")
        for version in JAVA_VERSIONS:
            build(version)
        sys.exit(0)
    assert may_mount(), "small disks need a mount, and this user may make none here"
    sys.exit(run([(f.__name__, f) for f in (minio, garage, seaweedfs, rclone)]))
