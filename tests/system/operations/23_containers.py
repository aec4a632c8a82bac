#!/usr/bin/env python3
"""Daemons in a container: its host name, its limits, its volume, and probes during a long recovery.

The cgroups here are ordinary directories. bench/limited.py runs brokers in real ones."""

import contextlib
import fcntl
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import PULL, WAIT_S, Replica, pull_fields, run, until
from disks import Disk, may_mount

BIN = Path(os.environ["BIN"])
MIB = 1 << 20
SYSTEM_BUSY = 2


def limited(root, mib=None, cpu="max"):
    """Returns a command prefix under which a program sees these limits."""
    files = {"cgroup": "0::/", "mountinfo": f"1 1 0:1 / {root} rw - cgroup2 none rw",
             "memory.max": mib * MIB if mib else "max", "cpu.max": f"{cpu} 100000"}
    for name, text in files.items():
        Path(root, name).write_text(f"{text}\n")
    script = 'for f in cgroup mountinfo; do mount --bind "$0/$f" /proc/$$/$f || exit; done; exec "$@"'
    return ["unshare", "--mount", "sh", "-c", script, root]


def named(host):
    return ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', host]


def printed(under, program, *settings):
    """Returns the settings and the errors that -p prints."""
    command = [*under, BIN / program, "-p", *(f"-D{setting}" for setting in settings)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=WAIT_S, check=False)
    return dict(re.findall(r"^([\w.]+)=(.*)$", done.stdout, re.M)), done.stderr if done.returncode else ""


def the_host_name_gives_the_id(_):
    for host, wanted in ("mq-1-broker-0", "n0"), ("mq-12.zone-3.example", "n12"):
        assert printed(named(host), "mqbroker", "dLegerSelfId=hostname")[0]["dLegerSelfId"] == wanted
    assert printed(named("mq-2"), "mqbroker")[0]["dLegerSelfId"] == "n0"
    for host in "3f2a9c1b7d42", "mq-2a", "mq-4294967297":
        assert f'"{host}" does not end in' in printed(named(host), "mqbroker", "dLegerSelfId=hostname")[1]


def only_buffers_follow_the_limit(root):
    broker = {"proposalsMaxBytes", "parkMaxBytes", "readsMaxBytes", "connectionsMaxBytes", "archiveCacheBytes",
              "archiveObjectBytes", "transactionsMaxBytes", "leasesMaxBytes"}
    for program, mib, keys in (("mqbroker", 256, broker), ("mqnamesrv", 64, {"connectionsMaxBytes"}),
                               ("mqspool", 128, {"connectionsMaxBytes"}),
                               ("mqconsole", 64, {"mirrorMaxBytes", "historyMaxBytes"})):
        free, small = printed(limited(root), program)[0], printed(limited(root, mib), program)[0]
        assert {key for key in free if free[key] != small[key]} == keys, (program, free.items() ^ small.items())
        assert sum(int(small[key]) for key in keys) < mib * MIB / 2
        assert printed(limited(root, 64 * 1024), program)[0] == free
        assert printed(limited(root, mib), program, *(f"{key}={free[key]}" for key in keys))[0] == free
    assert "limit of 31 MiB is too small" in printed(limited(root, 31), "mqbroker")[1]
    assert printed(limited(root, 32), "mqbroker")[1] == ""


def the_start_logs_its_budgets(root):
    r = Replica(root, maxMessageSize="15m")
    for mib, warns in (256, False), (64, True):
        r.process = r.spawn(under=limited(root, mib, cpu=50000))
        until(r.ready, "it is ready")
        log = Path(r.log).read_text()
        assert re.search(rf"limit_mib={mib} .*proposalsMaxBytes=\d+", log) and "usable_cpus=1\n" in log
        assert ("too small for full load" in log) == warns
        if warns:  # The largest message passes the smallest budgets.
            r.client().put("T", bytes(15 * MIB))
            assert r.client().read_all("T") == [bytes(15 * MIB)]
        r.stop()


def a_slow_consumer_keeps_its_connection(root):
    r = Replica(root)
    r.process = r.spawn(under=limited(root, 256))
    until(r.ready, "it is ready")
    client = r.client()
    client.put("T", bytes(4 * MIB))
    client.pull("T", 0, 0)
    for _ in range(32):
        client.send(PULL, pull_fields("T", 0, 0))
    until(lambda: r.metrics()["ledgermq_pulls_total"] >= 33, "the broker has taken all pulls")
    assert {client.receive()[0]["code"] for _ in range(32)} == {0, SYSTEM_BUSY}
    assert client.read_all("T") == [bytes(4 * MIB)]


def anonymous_bytes(r):
    return int(re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{r.process.pid}/status").read_text())[1]) * 1024


def freed_buffers_return_to_the_kernel(root):
    r = Replica(root, maxMessageSize="15m", serverSelectorThreads=2)
    r.process = r.spawn(under=limited(root, 256))
    until(r.ready, "it is ready")
    idle_bytes, body = anonymous_bytes(r), bytes(12 * MIB)
    for client in r.client(), r.client():
        client.put("T", body)
        client.put("T", b"It takes the place of the large one in the cache.")
    if os.environ.get("FLAVOUR") not in ("asan", "tsan"):  # These have their own allocators.
        until(lambda: anonymous_bytes(r) < idle_bytes + len(body), "no copy of a body stays resident")


@contextlib.contextmanager
def stalled(path):
    """A lease makes every other process wait in its open() of this file."""
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    with open(path, "ab") as file:
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        yield


def check_probes(r, file):
    until(r.start().ready, "it is ready")
    r.kill()
    with stalled(Path(r.dir, file)):
        r.start()
        until(lambda: r.get("/livez") == (200, "ok\n"), "it is alive")
        for path in "/readyz", "/groupz", "/stopz":
            assert r.get(path) == (503, "starting: the store is being recovered\n")
        listeners = subprocess.check_output(["ss", "-Htln", f"sport = :{r.http}"], text=True)
        assert [line.split()[3] for line in listeners.splitlines()] == [f"127.0.0.1:{r.http}"], listeners
    until(r.ready, "it has recovered")
    r.stop()


def a_recovering_broker_is_alive(root):
    r = Replica(root)
    check_probes(r, "state/data.mdb")
    with stalled(Path(r.dir, "state/data.mdb")):  # As a container's first process, it can be stopped meanwhile.
        parent = r.spawn(under=["unshare", "--pid", "--kill-child"])
        until(lambda: r.get("/livez")[0] == 200, "it is alive")
        os.kill(int(subprocess.check_output(["pgrep", "-P", str(parent.pid)])), signal.SIGTERM)
        assert parent.wait(WAIT_S) == 128 + signal.SIGTERM


def a_recovering_spool_is_alive(root):
    r = Replica(root)
    r.program, r.settings = BIN / "mqspool", {"dataDir": r.dir, "httpPort": r.http, "namesrvAddr": "127.0.0.1:9876"}
    check_probes(r, "keys")


def a_volume_without_a_size_is_not_full(root):
    disk = Disk(f"{root}/volume", 0)
    assert os.statvfs(disk.path).f_blocks == 0
    r = Replica(root, storePathRootDir=f"{disk.path}/store").start()
    until(r.ready, "it is ready")
    bodies = [bytes([i]) * 500_000 for i in range(8)]
    assert [r.client().put("T", body) for body in bodies] == list(range(8))
    assert r.client().read_all("T") == bodies
    r.stop()
    disk.remove()


if not may_mount():
    print("SKIP containers: they need namespaces, and this user may make none here; root may")
    sys.exit(0)
TESTS = (the_host_name_gives_the_id, only_buffers_follow_the_limit, the_start_logs_its_budgets,
         a_recovering_broker_is_alive, a_recovering_spool_is_alive, a_volume_without_a_size_is_not_full,
         a_slow_consumer_keeps_its_connection, freed_buffers_return_to_the_kernel)
sys.exit(run([(test.__name__, test) for test in TESTS]))
