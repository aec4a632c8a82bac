#!/usr/bin/env python3
"""Another program fills a Btrfs, which needs space even to overwrite a file. No program may die of SIGBUS."""

import os
import select
import shutil
import socket
import subprocess
import sys
from contextlib import contextmanager, suppress
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import OFFSET_PUT, WAIT_S, Group, run, until

UPDATE_CONFIG = 25


def shell(commands):
    subprocess.run(["sh", "-ec", commands], check=True, capture_output=True)


@contextmanager
def broker_on_btrfs(root, **settings):
    """Yields a restarted broker with 50 messages. Its first run has left a lock file as earlier releases made it."""
    disk = f"{root}/disk"
    shell(f"mkdir {disk}; truncate -s 320M {disk}.img; mkfs.btrfs -q {disk}.img; mount -o loop {disk}.img {disk}")
    group = Group(root, 1, storePathRootDir=f"{disk}/store", **{"checkpointMs": 60000} | settings)
    try:
        client = group.start().client()
        for _ in range(50):
            client.put("T", b"x")
        client.read_all("T")  # This creates the consumer group.
        group.replicas[0].stop()
        shell(f"cd {disk}/store/state; rm lock.mdb; head -c 8192 /dev/zero >lock.mdb")
        group.start().client().put("U", b"for the next checkpoint")
        yield group.replicas[0], disk
    finally:
        group.end()
        shell(f"umount {disk}")


def fill(disk):
    shell(f"sync -f {disk}; dd if=/dev/zero of={disk}/a bs=1M || dd if=/dev/zero of={disk}/b bs=4k || sync -f {disk}")


def stop_with_a_checkpoint(replica):
    replica.process.terminate()
    replica.process.wait(WAIT_S)
    return Path(replica.log).read_text()


def messages_can_be_read_and_a_checkpoint_only_fails(root):
    with broker_on_btrfs(root) as (replica, disk):
        fill(disk)
        assert len(replica.client().read_all("T")) == 50
        replica.client().call(OFFSET_PUT, {"consumerGroup": "new", "topic": "T", "queueId": 0, "commitOffset": 50})
        log = stop_with_a_checkpoint(replica)
        assert "No space left" in log and ".mdb:" not in log


def after_a_snapshot_the_last_line_names_the_full_disk(root):
    """A snapshot shares even the blocks that Btrfs otherwise overwrites in place."""
    with broker_on_btrfs(root) as (replica, disk):
        shell(f"btrfs subvolume snapshot {disk} {disk}/snapshot")
        fill(disk)
        assert "lock.mdb: the disk is full" in stop_with_a_checkpoint(replica)


def segments_of_an_earlier_release_are_not_reused(root):
    """Only an empty file can stop being copied on write."""
    short_log = {"mappedFileSizeCommitLog": "1m", "logMaxBytes": "4m", "cleanResourceInterval": 200, "checkpointMs": 100}
    with broker_on_btrfs(root, **short_log) as (replica, disk):
        replica.stop()
        shell(f"cd {disk}; cp -a --reflink=never store copy; rm -r store; mv copy store")

        def copied_files():
            listed = subprocess.run(["lsattr", f"{disk}/store/log"], capture_output=True, text=True, check=False).stdout
            assert listed
            return [line for line in listed.splitlines() if "C" not in line.split()[0]]

        assert copied_files()
        replica.start()
        until(replica.ready, "it serves")
        client = replica.client()
        until(lambda: client.put("U", os.urandom(200000)) and not copied_files(), "the old files are gone")


def relay(listener, port, before_request):
    """Passes one connection on to the port, until either side closes it."""
    with (listener.accept()[0] as client, socket.create_connection(("127.0.0.1", port)) as server,
          suppress(ConnectionResetError, BrokenPipeError)):
        while ready := select.select([client, server], [], [], WAIT_S)[0]:
            if not (data := ready[0].recv(1 << 16)):
                return
            if ready[0] is client:
                before_request()
            (server if ready[0] is client else client).sendall(data)


def an_export_names_the_full_disk(root):
    """The disk fills after the waiting messages are listed, and before they are written."""
    with (broker_on_btrfs(root, listenHost="127.0.0.1", brokerIP1="127.0.0.2") as (replica, disk),
          socket.create_server(("127.0.0.2", replica.port)) as listener):
        client = replica.client()
        for _ in range(3):
            client.put("T", b"waits", properties="DELAY\x0118\x02")
        client.put("T", b"younger")
        client.call(UPDATE_CONFIG, body=b"brokerPermission=4")

        def fill_once():
            if Path(disk, "exported/config/messageRequestMode.json").exists() and not Path(disk, "a").exists():
                fill(disk)

        command = [Path(os.environ["BIN"], "mqmigrate"), "export", "--store", f"{disk}/exported",
                   "--from", f"127.0.0.2:{replica.port}"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as export:
            # Filling the disk can outlast the timeout of a request. The export then connects again.
            while listener in select.select([listener, export.stderr], [], [], WAIT_S)[0]:
                relay(listener, replica.port, fill_once)
            said = export.communicate(timeout=WAIT_S)[1]
        assert export.returncode == 1 and "No space left" in said, (export.returncode, said)


if not os.environ.get("IN_OWN_MOUNTS"):
    has_loop = subprocess.run(["unshare", "--mount", "losetup", "--find"], capture_output=True, check=False).returncode == 0
    if not (has_loop and shutil.which("mkfs.btrfs") and "btrfs" in Path("/proc/filesystems").read_text()):
        print("SKIP full Btrfs: it needs loop devices, the package btrfs-progs, and a kernel that has loaded btrfs")
        sys.exit(0)
    os.execvpe("unshare", ["unshare", "--mount", sys.executable, *sys.argv], os.environ | {"IN_OWN_MOUNTS": "1"})
TESTS = (messages_can_be_read_and_a_checkpoint_only_fails, after_a_snapshot_the_last_line_names_the_full_disk,
         segments_of_an_earlier_release_are_not_reused, an_export_names_the_full_disk)
sys.exit(run([(test.__name__, test) for test in TESTS]))
