#!/usr/bin/env python3
"""`mqadmin doctor` and the console's /doctor on real servers. tests/unit/admin/doctor/test_doctor.c has each check."""

import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import console
import mqadmin
from brokers import HEARTBEAT, OF_THE_HOST, OFFSET_PUT, WAIT_S, Replica, run, until
from closed import Closed


def doctor(*options, ignore=(), namesrv=mqadmin.NAMESRV):
    command = [mqadmin.MQADMIN, "doctor", "-n", namesrv, "--ignore", ",".join([*OF_THE_HOST, *ignore]), *options]
    done = subprocess.run(command, capture_output=True, text=True, timeout=WAIT_S)
    return done.returncode, done.stdout + done.stderr


def findings(*options, **more):
    status, text = doctor("--json", *options, **more)
    return status, {(f["check"], f["replica"]) for f in json.loads(text)["findings"]}


def a_group_loses_one_replica_after_the_other(root):
    group = mqadmin.start(root)
    leader = group.wait()
    usual = "loopbackAddress", "noGroupAddress", "noBackup"
    until(lambda: findings() == (3, {(check, None) for check in usual}), "a new group lacks these")
    assert doctor(ignore=usual[1:])[0] == 0
    assert doctor(ignore=usual) == (0, "Nameservers: 1, groups: 1, replicas: 3. Critical: 0, warnings: 0, notes: 0.\n")
    assert doctor(ignore=["noSuchCheck"])[0] == 1

    first, second = (r for r in group.replicas if r is not leader)
    mqadmin.admin("backup", "-b", f"127.0.0.1:{first.port}", "-d", "nightly")
    assert ("noBackup", None) not in findings()[1]
    second.kill()
    missing = 4, {("noQuorumMargin", None), ("replicaDown", f"n{second.number}")}
    until(lambda: findings(ignore=usual) == missing, "the margin is gone")
    assert doctor()[1].startswith("critical  noQuorumMargin  broker-s\n          Only 2 of 3 voters are healthy.")
    shown = console.Console(root).start().login().get("/doctor")["findings"]
    assert [f for f in shown if f["check"] not in OF_THE_HOST] == json.loads(doctor("--json")[1])["findings"]

    leader.kill()
    until(lambda: ("noLeader", None) in findings()[1], "one replica is no majority")
    first.kill()
    until(lambda: findings() == (4, {("groupDown", None)}), "the nameserver remembers the group")
    assert findings(namesrv=f"127.0.0.1:{leader.port}") == (4, {("nameserverDown", None)})


def unread_messages_are_deleted(root):
    leader = mqadmin.start(root, logMaxBytes="2m", cleanResourceInterval=100, retainUnreadMessages="false").wait()
    api = console.Console(root).start().login()
    client = leader.client()
    client.put("T", b"read")
    client.call(OFFSET_PUT, {"consumerGroup": "G", "topic": "T", "queueId": 0, "commitOffset": 1})
    for _ in range(50):
        client.put("T", b"x" * 100_000)
    until(lambda: ("unreadDeleted", f"n{leader.number}") in findings()[1], "the deletion is a finding")
    status, text = doctor()
    assert status == 4 and "(topic/group count): T/G " in text, text
    until(lambda: "unreadDeleted" in [p["kind"] for p in api.get("/problems")["rows"]], "and a problem of the console")


def with_tls_and_access_control(root):
    cluster = Closed(root)
    cluster.add_user("watcher", {"Cluster:*": "Get"})
    cluster.add_user("publisher", {"Topic:T": "Pub"})

    def checks(user, tls=("--tlsConfigFile", cluster.tls_file)):
        login = *tls, "--accessKeyFile", cluster.key_file(user)
        ignore = "loopbackAddress", "certificateExpires"
        status, found = findings(*login, namesrv=cluster.namesrv.address, ignore=ignore)
        return status, {check for check, _ in found}

    assert checks("watcher") == (3, {"fewVoters", "noBackup"})
    assert checks("publisher") == (4, {"fewVoters", "denied", "notChecked"})
    assert checks("watcher", tls=()) == (4, {"denied"})


def a_group_waits_on_a_missing_topic(root):
    leader = mqadmin.start(root).wait()
    other = Replica(root, 5, brokerName="broker-t", dLegerSelfId="n0", namesrvAddr=mqadmin.NAMESRV).start()
    until(other.ready, "the second group is ready")
    other.client().put("elsewhere", b"x")
    topics = [{"topic": topic} for topic in ("elsewhere", "typo", "%RETRY%billing")]
    heartbeat = {"clientID": "c", "consumerDataSet": [{"groupName": "billing", "subscriptionDataSet": topics}]}
    clients = [leader.client(), other.client()]
    for client in clients:
        client.call(HEARTBEAT, body=json.dumps(heartbeat).encode())

    def waiting():
        return [line.strip() for line in doctor()[1].splitlines() if "waits on topic" in line]

    until(lambda: waiting() == ["Consumer group billing waits on topic typo, which does not exist."], "it is named once")
    clients[1].put("typo", b"x")
    until(lambda: not waiting(), "a topic on one broker group is enough")


TESTS = (a_group_waits_on_a_missing_topic, a_group_loses_one_replica_after_the_other, unread_messages_are_deleted,
         with_tls_and_access_control)
sys.exit(run([(test.__name__, test) for test in TESTS]))
