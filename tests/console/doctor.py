#!/usr/bin/python3
"""The page Doctor in a browser."""

import sys
from pathlib import Path

from lib.browser import Browser, brokers, console

# isort: split
import mqadmin  # lib.browser has put its directory on the path
from disks import Disk, may_mount


def texts(page, selector):
    return page.run("return [...document.querySelectorAll(arguments[0])].map(e => e.textContent)", selector)


def doctor(root):
    group = mqadmin.start(root)
    server = console.Console(root).start()
    api = server.login()
    with Browser(server) as page:
        page.open("/doctor")
        page.sees("The group has no group address")
        leader = group.wait()
        next(r for r in group.replicas if r is not leader).kill()
        brokers.until(lambda: api.get("/doctor")["verdict"] == "critical", "the leader misses the replica")
        page.click("Check again")
        page.sees("Only 2 of 3 voters are healthy")
        assert texts(page, ".tag")[0] == "noQuorumMargin" and "replicaDown" in texts(page, ".tag")
        assert texts(page, ".seen")[0] == api.get("/doctor")["findings"][0]["seen"]
        page.look(language="zh", width=400)
        page.sees("3 个投票副本中只有 2 个健康")
        assert not page.flaws(), page.flaws()


def stranger(root):
    ours, theirs = "00c0ffee00c0ffee", "1234567890123456"
    mqadmin.start(root, clusterId=ours).wait().client().put("T", b"x")
    Path(root, "staging").mkdir()
    server = console.Console(root).start()
    api = server.login()
    with Browser(server) as page:
        page.open("/cluster?tab=members")
        page.until(lambda: [row.get("clusterId") for row in page.rows("members")] == [ours] * 3, "the cluster's id")
        assert not page.flaws(), page.flaws()

        staging = brokers.Replica(f"{root}/staging", port=19800, peer_port=32560, brokerName="staging", clusterId=theirs,
                                  namesrvAddr=mqadmin.NAMESRV).start()
        address = f"127.0.0.1:{staging.port}"
        brokers.until(lambda: "strangerRefused" in [f["check"] for f in api.get("/doctor")["findings"]], "it is refused")
        page.open("/doctor")
        for language, remedy in ("en", "Stop it, or correct its namesrvAddr"), ("zh", "请停止它"):
            page.look(language=language)
            for text in "strangerRefused", theirs, remedy, f"mqadmin joinCluster -b {address}":
                page.sees(text)
            assert page.text().count(address) == 2, "the finding's place and its remedy have the address"
            assert not page.flaws(), page.flaws()


def holders(root):
    disk = Disk(f"{root}/disk", 40)
    mqadmin.start_nameserver(root)
    broker = brokers.Replica(disk.path, namesrvAddr=mqadmin.NAMESRV, cleanResourceInterval=100).start()
    brokers.until(broker.ready, "the broker is ready")
    client = broker.client()
    client.put("Orders", b"first")
    client.call(brokers.OFFSET_PUT, {"consumerGroup": "billing", "topic": "Orders", "queueId": 0, "commitOffset": 0})
    for _ in range(340):
        client.put("Orders", b"x" * 60000)
    command = "mqadmin group reset billing --topic Orders --to end --broker broker-s"
    with Browser(console.Console(root).start()) as page:
        for language, title, finding in (("en", "Sends stop at", "Consumer group billing"),
                                         ("zh", "拒绝发送的上限", "消费组 billing")):
            page.open("/cluster")
            page.look(language=language)
            for text in title, command:
                page.sees(text)
            assert not page.flaws(), page.flaws()
            page.go("/doctor")
            for text in finding, command:
                page.sees(text)
    brokers.end_processes()
    disk.remove()


assert may_mount(), "a disk that fills needs a mount, and this user may make none here; root may"
sys.exit(brokers.run([("doctor", doctor), ("holders", holders), ("stranger", stranger)]))
