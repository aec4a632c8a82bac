#!/usr/bin/env python3
"""Runs the manual's commands for scaling, and for an archive and its restore, on topics with settings and messages."""

import contextlib
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import TOP, WAIT_S, run, until
from manual import expect_lines, section, steps_of
from selection import long_case

CLUSTER = f"{TOP}/deploy/cluster.sh"


def shell(root, commands, check=True):
    env = os.environ | {"PATH": f"{Path(os.environ['BIN']).resolve()}:{os.environ['PATH']}", "RUN_DIR": f"{root}/run",
                        "NAMESRV_ADDR": "127.0.0.1:9876", "EXTRA": f"archiveUrl=file://{root}/archive"}
    done = subprocess.run(["bash", "-ec", commands], env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=4 * WAIT_S, check=False)
    assert not check or done.returncode == 0, f"{commands}\n{done.stdout}"
    return done.stdout


def follow(root, commands, shown):
    expect_lines(commands, shown, shell(root, commands))


@contextlib.contextmanager
def cluster_with(root, topics, options):
    """Each topic gets a message, which must still be there at the end."""
    Path(root, "archive").mkdir()
    try:
        shell(root, f"{CLUSTER} start --nodes 1")
        for topic in topics:
            shell(root, f"mqadmin updateTopic -c RaftCluster -t {topic} {options}")
            shell(root, f"mqadmin sendMessage -t {topic} -p kept")
        yield
        for topic in topics:
            assert "BODY: kept" in shell(root, f"mqadmin consumeMessage -t {topic}")
    finally:
        shell(root, f"{CLUSTER} stop --nodes 1 --groups 2")


def scaling(root):
    page = Path(TOP, "docs/operate/cluster.md").read_text("utf-8")
    create, (retire, retired) = steps_of(section(page, "Static topics") + section(page, "Retire a group"))
    [add] = steps_of(section(Path(TOP, "docs/operate/broker-groups.md").read_text("utf-8"), "Moving static queues"))
    with cluster_with(root, ["payments"], "-a +deduplicate=true"):
        follow(root, *create)
        shell(root, f"{CLUSTER} start --nodes 1 --groups 2")
        follow(root, *add)
        follow(root, f"{retire.strip()} --routePoll 1\n", retired)


def archive(root):
    page = Path(TOP, "docs/operate/archive.md").read_text("utf-8").replace("/mnt/shared/ledgermq", f"{root}/archive")
    verify, compact, *_ = steps_of(page)
    retain, = steps_of(section(Path(TOP, "docs/operate/retention.md").read_text("utf-8"), "Retention by topic"))
    with cluster_with(root, ["Orders"], "-r 2 -w 2"):
        until(lambda: "is complete" in shell(root, verify[0], check=False), "the first backup is there")
        for step in verify, retain, compact:
            follow(root, *step)
        assert '"writeQueueNums":2' in shell(root, "mqadmin topicRoute -t Orders").replace(" ", "")


@long_case
def archive_restore(root):
    page = Path(TOP, "docs/operate/archive.md").read_text("utf-8").partition("## Restore\n")[2]
    page = page.replace("s3://bucket/prefix", f"file://{root}/archive").replace("broker.conf", f"{root}/run/g0-n0.conf")
    (restore, restored), *_, (copy, _) = steps_of(page)
    with cluster_with(root, ["Audit"], "-r 2 -w 2"):
        copy = f"{copy.strip()} --scratch {root}"
        until(lambda: "Messages copied: 1." in shell(root, copy, check=False), "the archive has the message")
        shell(root, f"{CLUSTER} stop --nodes 1")
        follow(root, restore, re.sub(r"\w*\d\w*", "...", restored))  # The origin and the entry differ in each run.
        shell(root, f"{CLUSTER} start --nodes 1")


if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in (scaling, archive, archive_restore)]))
