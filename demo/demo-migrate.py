#!/usr/bin/env python3
"""Moves a RocketMQ master and its slave to three LedgerMQ replicas, under the load of default Java clients.

ROCKETMQ=java49 takes 4.9.7 instead of 5.5, and BACKLOG (20000) is the number of unread messages. It needs Java and Maven.
"""

import contextlib
import os
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests/migration"))
import servers
import switching

VERSION = os.environ.get("ROCKETMQ", servers.V5)
BACKLOG = int(os.environ.get("BACKLOG", "20000"))


def say(text: str) -> None:
    print(f"\n== {text}", flush=True)


def show(*arguments: str) -> None:
    say(f"mqmigrate {' '.join(arguments)}")
    subprocess.run([f"{os.environ['BIN']}/mqmigrate", *arguments], check=True)


def migrate(root: str) -> bool:
    say("Starting RocketMQ: a nameserver, a master and a slave")
    namesrv = servers.Nameserver(root, VERSION).start()
    master = servers.Broker(root, VERSION, namesrv)
    old_brokers = servers.start_all([master, master.slave()])

    say(f"Storing a backlog of {BACKLOG} messages")
    backlog = [b"%1024d" % number for number in range(BACKLOG)]
    with contextlib.closing(master.client()) as client:
        for body in backlog:
            client.put("Backlog", body)

    say("Starting Java clients with plain, ordered, delayed and transactional messages")
    load = switching.Load(root, VERSION, namesrv, [master])
    migration = switching.Migration(root, namesrv, master, replicas=3)
    say(f"mqmigrate follow {' '.join(migration.arguments)} &")
    show("status", "--to", migration.group.address)
    show("switch", "--to", migration.group.address)
    migration.await_end()
    show("verify", "--broker", master.address, "--to", migration.group.address)

    say("Stopping RocketMQ's brokers, and waiting for the last delays and transactions")
    for broker in old_brokers:
        broker.kill()
    [verdict] = load.finish()
    with contextlib.closing(migration.group.client()) as client:
        has_backlog = client.read_all("Backlog") == backlog

    say("Verdict")
    print(f"backlog        {'complete' if has_backlog else 'INCOMPLETE'}")
    for name, value in vars(verdict).items():
        print(f"{name.replace('_', ' '):<14} {value}")
    return bool(has_backlog and verdict.is_intact() and verdict.failed_sends == 0)


def main() -> int:
    if VERSION not in (servers.V4, servers.V5):
        sys.exit(f"ROCKETMQ must be {servers.V4} or {servers.V5}, not {VERSION}")
    if sys.argv[1:] != ["--isolated"]:
        return int(switching.run_isolated(VERSION, __file__, "--isolated").returncode)
    with tempfile.TemporaryDirectory(prefix="demo-migrate-") as root:
        try:
            passed = migrate(root)
        finally:
            servers.brokers.end_processes()
    print("PASS" if passed else "FAIL")
    return int(not passed)


if __name__ == "__main__":
    sys.exit(main())
