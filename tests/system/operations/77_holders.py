#!/usr/bin/env python3
"""listHolders, doctor and the console say who holds messages, and the commands that they print give them up."""

import json
import os
import shlex
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import console
import mqadmin
from brokers import HEARTBEAT, OFFSET_PUT, WAIT_S, Client, Replica, end_processes, run, until
from closed import Closed
from disks import Disk, may_mount

PUT_TOPIC = 17
GIVEN_UP = "TRANS_CHECK_MAX_TIME_TOPIC"
BODY = b"x" * 60000


def start_broker(root, store, **settings):
    mqadmin.start_nameserver(root)
    broker = Replica(store, namesrvAddr=mqadmin.NAMESRV, cleanResourceInterval=100, checkpointMs=50, **settings).start()
    until(broker.ready, "the broker is ready")
    mqadmin.await_registered(1, leaders=1)
    return broker.client()


def make_topic(client, name):
    client.call(PUT_TOPIC, {"topic": name, "readQueueNums": 1, "writeQueueNums": 1, "perm": 6})


def commit(client, group, topic, offset):
    client.call(OFFSET_PUT, {"consumerGroup": group, "topic": topic, "queueId": 0, "commitOffset": offset})


def subscribe(client, group, topic, model="CLUSTERING"):
    consumer = {"groupName": group, "messageModel": model, "consumeType": "CONSUME_PASSIVELY",
                "subscriptionDataSet": [{"topic": topic, "subString": "*"}]}
    client.call(HEARTBEAT, body=json.dumps({"clientID": "c", "consumerDataSet": [consumer]}).encode())


def findings():
    command = [mqadmin.MQADMIN, "doctor", "-n", mqadmin.NAMESRV, "--json"]
    report = subprocess.run(command, capture_output=True, text=True, timeout=WAIT_S, check=False).stdout
    return {finding["check"]: finding for finding in json.loads(report)["findings"]}


def holders():
    return [(row["group"], row["topic"], row["kind"], row["unread"]) for row in mqadmin.value("listHolders")]


def lists_holders(root, **settings):
    client = start_broker(root, root, **settings)
    assert holders() == []
    for topic in "Orders", "Unsubscribed", "%DLQ%billing", "%DLQ%audit", "%RETRY%billing":
        make_topic(client, topic)
    subscribe(client, "screens", "Orders", "BROADCASTING")
    subscribe(client, "current", "Orders")
    for topic, count in ("Orders", 5), ("Unsubscribed", 1), ("%DLQ%billing", 3), ("%DLQ%audit", 2):
        for _ in range(count):
            client.put(topic, b"x")
    for group, topic, offset in (("billing", "Orders", 1), ("billing", "%RETRY%billing", 0), ("stopped", "Orders", 5),
                                 ("current", "Orders", 5), ("TOOLS_CONSUMER", "Orders", 0), ("audit", "%DLQ%audit", 1)):
        commit(client, group, topic, offset)
    wanted = [("screens", "Orders", "broadcasting", 5), ("billing", "Orders", "committed", 4),
              (None, "%DLQ%billing", "deadLetters", 3), ("audit", "%DLQ%audit", "committed", 1),
              ("stopped", "Orders", "committed", 0)]
    until(lambda: holders() == wanted, "all holders are listed, the largest first")
    assert {row["claim"] for row in mqadmin.value("listHolders")} == {"owed"}
    assert ("oldRetention" in findings()) == ("levelMax" in settings)


def shows_a_released_group(root):
    client = start_broker(root, root)
    client.put("Orders", b"x")
    commit(client, "billing", "Orders", 0)
    assert "with -g" in mqadmin.admin("releaseReader", "-t", "Orders", want=1)
    mqadmin.admin("releaseReader", "-g", "billing", "-t", "Orders")
    for rows in mqadmin.value("listHolders"), mqadmin.value("listReaders", "--all")["readers"]:
        assert [(row["group"], row["claim"], row["reason"]) for row in rows] == [("billing", "not owed", "released")]
    assert mqadmin.value("listReaders")["readers"] == []


def lists_what_settings_and_releases_leave(root):
    client = start_broker(root, root)
    mqadmin.admin("group", "create", "billing")
    for topic in "Audit", "%DLQ%billing", "%RETRY%billing":
        make_topic(client, topic)
        client.put(topic, b"x")
    commit(client, "billing", "Audit", 0)
    mqadmin.admin("topic", "alter", "Audit", "--retention", "90d", "--discard")
    mqadmin.admin("releaseReader", "-t", "%DLQ%billing")

    def claims():
        return {(row["group"], row["topic"]): (row["claim"], row["reason"]) for row in mqadmin.value("listHolders")}

    assert claims() == {(None, "Audit"): ("owed", "topicRetention"), ("billing", "Audit"): ("not owed", "topicRetention"),
                        ("billing", "%RETRY%billing"): ("owed", "subscribed")}
    mqadmin.admin("updateBrokerConfig", "-b", "127.0.0.1:19300", "-k", "retainUnreadMessages", "-v", "false")
    assert claims()["billing", "%RETRY%billing"] == ("not owed", "setting")


def a_running_group_is_not_released(root):
    client = start_broker(root, root)
    client.put("Orders", b"x")
    subscribe(client, "screens", "Orders", "BROADCASTING")
    until(holders, "it is listed")
    assert "stop them first" in mqadmin.admin("releaseReader", "-g", "screens", "-t", "Orders", want=1)
    assert len(holders()) == 1


def lists_holders_before_an_upgrade(root):
    lists_holders(root, levelMax=20)


def releases_dead_letters_under_access_control(root):
    cluster = Closed(root)
    cluster.add_user("operator", {"Cluster:*": "All", "Topic:*": "All", "Topic:" + GIVEN_UP: "All", "Group:*": "All"})
    login = "-n", cluster.namesrv.address, "--tlsConfigFile", cluster.tls_file, "--accessKeyFile", cluster.key_file("operator")
    mqadmin.admin("topic", "create", "%DLQ%billing", *login, namesrv=False)
    for topic in "%DLQ%billing", GIVEN_UP:
        assert "released" in mqadmin.admin("releaseReader", "-t", topic, *login, namesrv=False)


def warns_and_gives_up(root, topic, kind, check):
    """The holder gets 20 MB, of a disk of 40 MiB."""
    disk = Disk(os.path.join(root, "disk"), 40)
    client = start_broker(root, disk.path)
    api = console.Console(root).start().login()
    make_topic(client, topic)
    if kind == "group":
        commit(client, "billing", topic, 0)
    if kind == "reader":
        member = Client(19300)
        subscribe(member, "screens", topic, "BROADCASTING")
        until(lambda: mqadmin.value("listReaders")["readers"], "it is recorded")
        member.close()
    if kind == "policy":
        mqadmin.admin("topic", "alter", topic, "--retention", "90d")
    assert check not in findings()
    for _ in range(340):
        client.put(topic, BODY)

    def shown():
        return [row for row in api.get("/cluster")["brokers"][0]["owedHolders"] if row["messages"] == 340]

    [row] = until(shown, "the console has the holder")
    assert (row["kind"], row["topic"]) == (kind, topic) and 0.9 < row["bytes"] / (340 * len(BODY)) < 1.5, row
    found = findings()
    assert found.keys() & {"owedFillsDisk", "owedHigh"} and found[check]["fix"].endswith(row["command"]), found
    mqadmin.admin(*shlex.split(row["command"].replace("TIME", "default"))[1:])
    until(lambda: not findings().keys() & {check, "owedFillsDisk", "owedHigh"}, "the messages are given up")
    end_processes()
    disk.remove()


def a_group_fills_the_disk(root):
    warns_and_gives_up(root, "Orders|eu", "group", "heldByGroup")


def a_stopped_broadcaster_fills_the_disk(root):
    warns_and_gives_up(root, "Prices", "reader", "heldByGroup")


def dead_letters_fill_the_disk(root):
    warns_and_gives_up(root, "%DLQ%billing", "operator", "heldForOperator")


if __name__ == "__main__":
    tests = [lists_holders, lists_holders_before_an_upgrade, shows_a_released_group, lists_what_settings_and_releases_leave,
             a_running_group_is_not_released, releases_dead_letters_under_access_control]
    if may_mount():
        tests += [a_group_fills_the_disk, a_stopped_broadcaster_fills_the_disk, dead_letters_fill_the_disk]
    else:
        print("SKIP owed messages fill the disk: this user may mount no small disk here")
    sys.exit(run([(test.__name__, test) for test in tests]))
