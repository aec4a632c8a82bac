#!/usr/bin/env python3
"""mqadmin's cluster status, quotas, roles and retry delays, and its errors as JSON."""

import json
import os
import re
import shlex
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import grpc_cluster
from brokers import TOP, run, until
from catalogue import ADMIN, closed_cluster, send_code
from closed import write_key
from grpc_consumer import PUSH_CONSUMER, Consumer
from mqadmin import NAMESRV, await_registered, start_nameserver
from shell_user import ShellUser
from static_topics import Cluster


def status_shows_replicas_lag_and_faults(root):
    cluster, user = Cluster(root, "a", replicas=3), ShellUser(root, NAMESRV_ADDR=NAMESRV)
    await_registered(3, leaders=1)
    user.admin("topic create T --queues 1")
    leader = cluster.groups["a"].wait()
    for _ in range(7):
        leader.client().put("T", b"x", queues=1)
    for offset in range(8):
        leader.client().call(15, {"consumerGroup": f"g{offset}", "topic": "T", "queueId": 0, "commitOffset": offset})

    def replicas():
        return sorted((row["role"], row["entriesBehind"]) for row in user.value("cluster status")["replicas"])

    until(lambda: replicas() == [("follower", 0), ("follower", 0), ("leader", 0)], "all replicas have the log")
    lags = [(f"g{offset}", 7 - offset) for offset in range(7)]
    until(lambda: [(row["group"], row["lag"]) for row in user.value("cluster status")["lagging"]] == lags, "the lags")
    status, screen = user.value("cluster status"), user.admin("cluster status")
    assert status["lagIsComplete"] and all(0 <= row["diskPercent"] <= 100 for row in status["replicas"]), status
    assert len(screen.splitlines()) < 24 and re.findall(r"^g\d", screen, re.M) == ["g0", "g1", "g2", "g3", "g4"], screen
    assert "Consumer groups behind: 7." in screen and "Other" in user.admin("cluster status -c Other", 1)

    leader.kill()
    until(lambda: replicas() == [("down", None), ("follower", 0), ("leader", 0)], "the old leader is down")
    status = user.value("cluster status")
    assert [row["replica"] for row in status["replicas"] if row["role"] == "down"] == [f"n{leader.number}"], status
    assert any(row["replica"] == f"n{leader.number}" for row in status["findings"]), status

    cluster.groups["a"].wait().kill()
    until(lambda: [role for role, _ in replicas()].count("down") == 2, "two replicas are down")
    status = user.value("cluster status")
    assert not status["lagIsComplete"] and status["findings"][0]["severity"] == "critical", status
    assert "incomplete" in user.admin("cluster status")
    cluster.groups["a"].running()[0].kill()
    until(lambda: replicas() == [("down", None)], "the whole broker group is down")


def a_skipped_message_is_the_same_to_every_command(root):
    Cluster(root, "a")
    user = ShellUser(root, NAMESRV_ADDR=NAMESRV)
    user.admin("topic create T --queues 1")
    user.admin("group create G")
    user.admin("group reset G --topic T --to beginning")
    user.admin("sendMessage -t T -k ann -p poison")
    message_id = user.value("message find T --key ann")["msgId"]
    user.admin(f"group skip G --id {message_id}")
    until(lambda: [(row["group"], row["state"]) for row in user.value("cluster status")["lagging"]] == [("G", "deadLetters")],
          "the status names the group")
    (letter,) = user.value("dlq list G")
    for name in "T ann", "ann", message_id, letter["offsetMsgId"]:
        assert [row["state"] for row in user.value(f"message describe {name}")["groups"]] == ["skipped"], name

    for command in "message find T", "group replay G --topic T":
        assert "no other condition" in user.admin(f"{command} --id {message_id} --tag a", 1)
    assert "not the id of a dead letter" in user.admin("dlq resend G --id ann", 1)
    user.admin(f"dlq discard G --id {message_id}")
    assert [row["state"] for row in user.value("dlq list G")] == ["discarded"]


def quotas_keep_what_is_not_named(root):
    Cluster(root)
    user = ShellUser(root, NAMESRV_ADDR=NAMESRV)

    def limits(subject=""):
        return [(row["broker"], row["messagesPerSecond"], row["bytesPerSecond"])
                for row in user.value(f"quota list {subject}")["quotas"]]

    user.admin("topic create T")
    user.admin("quota set Topic:T --messagesPerSecond 20")
    user.admin("quota set Topic:T --bytesPerSecond 1KB")
    for line in "quota set Topic:T --messagesPerSecond 1", "quota delete Topic:T":
        user.admin(f"{line} --dry-run")
    for line, cause in (("set T -m 1", "Topic:NAME"), ("set Topic:T", "at least one"), ("set Topic:T -m many", "many"),
                        ("set Topic:T --connections 1", "only a user")):
        assert cause in user.admin(f"quota {line}", 1), line
    assert limits() == limits("Topic:T") == [("a", 20, 1024), ("b", 20, 1024)] and limits("Topic:U") == []
    user.admin("quota delete Topic:T")
    assert limits() == []


def a_role_lives_from_its_first_rule_to_its_last(root):
    replica = closed_cluster(root).groups["b"].replicas[0]
    user = ShellUser(root, NAMESRV_ADDR=NAMESRV, LEDGERMQ_ACCESS_KEY_FILE=write_key(f"{root}/key", ADMIN))
    key = "shop", "the-first-secret"
    user.admin("topic create T")
    assert "role sender is new" in user.admin("role allow sender --topic 'T*' --actions Sub")
    assert "is new" not in (said := user.admin("role allow sender --topic 'T*' --actions Pub")) and "Pub,Sub" in said
    user.admin(f"user create shop --password {key[1]} --roles sender")
    user.admin("user allow shop --group G --actions Sub")
    assert send_code(replica, key) == 0
    user.admin("role deny sender --topic T")
    assert send_code(replica, key) != 0
    assert user.value("role list") == [{"role": "sender", "rules": 2, "broker": name} for name in "ab"]
    described = user.value("role describe sender")
    assert {(row["resource"], row["decision"]) for row in described["rules"]} == {("Topic:T*", "Allow"), ("Topic:T", "Deny")}
    assert described["users"] == [{"username": "shop", "broker": name} for name in "ab"]
    for line, cause in (("describe sendre", "has the role sendre"), ("delete sendre", "has the role sendre"),
                        ("revoke sendre --all", "has the role sendre"), ("revoke sender -t Typo", "role describe"),
                        ("allow sender -a Pub", "--topic"), ("allow 'a b' -t T -a Pub", "subject"),
                        ("delete sender", "user alter --roles")):
        assert cause in user.admin(f"role {line}", 1), line
    user.admin("role revoke sender --topic T")
    assert send_code(replica, key) == 0
    user.admin("user alter shop --roles ''")
    user.admin("role delete sender --dry-run")
    assert len(user.value("role list")) == 2
    assert "b: role sender is deleted" in user.admin("role delete sender") and user.value("role list") == []


def the_advice_on_retry_delays_keeps_the_order(root):
    start_nameserver(root)
    _, replica = grpc_cluster.start(root, namesrvAddr=NAMESRV)
    await_registered(1, leaders=1)
    user = ShellUser(root, NAMESRV_ADDR=NAMESRV)

    def told():
        """Returns whether a push consumer is told to keep order, and its first and last delay in seconds."""
        settings = Consumer(replica.port + 5, "G", "G").announce(PUSH_CONSUMER).message(2)
        policy = settings.message(3)
        delays = policy.message(3).messages(1) or [policy.message(2).message(1), policy.message(2).message(2)]
        return bool(settings.message(6).integer(3)), delays[0].integer(1), delays[-1].integer(1)

    user.admin("topic create G --type fifo")
    user.admin("group create G --orderly --retries 3 --retryDelays 7s")
    assert told() == (True, 7, 7)
    advice = re.search(r"its own (?:retry )?delays\?\*\*.*?`mqadmin ([^`]+)`", Path(TOP, "docs/faq.md").read_text())[1]
    user.admin(advice.replace("GROUP", "G"))
    assert told() == (True, 1, 600)
    for wrong in "5", "0s", "8d", "1s,5s", "1m..1s", "1s..", "..1s", "":
        assert "1s..10m" in user.admin(f"group alter G --retryDelays '{wrong}'", 1), wrong
    user.admin("group alter G --retries 4")
    assert told() == (True, 1, 600) and '"max":600000' in user.admin("group describe G")
    user.admin("group alter G --retryDelays default")
    assert told() == (True, 1, 7200) and user.value("group describe G")["brokers"][0]["retries"] == 4


def errors_are_json_and_keep_their_status(root):
    cluster, user = Cluster(root), ShellUser(root, NAMESRV_ADDR=NAMESRV)

    def errors(line, status):
        text = user.run(["mqadmin", *shlex.split(line.replace("--json", ""))], status).stderr
        done = user.run(["mqadmin", *shlex.split(line)], status)
        found = [json.loads(each) for each in done.stderr.splitlines()]
        assert found and all(each["error"] in text for each in found), (text, found)
        return done.stdout, found[-1].get("command")

    assert errors("topic describe Typo --json", 1) == ("", "topic describe")
    assert errors("topic describe T --accessKeyFile missing --json", 1) == ("", "topic describe")
    for line in "topic describe --json", "topic describe --wrong --json", "--json topic describe '\"a\\' b":
        assert errors(line, 2) == ("", "topic describe"), line
    for line, status in ("topic --json", 2), ("--json topic wrong", 2), ("wrong --json", 2), ("addBroker --json", 1):
        assert errors(line, status) == ("", None), line
    assert json.loads(user.run(["mqadmin", "topic", b"\x1b[2J\xff\n", "--json"], 2).stderr)["error"]
    cluster.groups["b"].replicas[0].kill()
    cluster.wait()
    partial, _ = errors("quota list --json", 1)
    assert partial == "" or json.loads(partial) == {"quotas": []}


if __name__ == "__main__":
    TESTS = (status_shows_replicas_lag_and_faults, quotas_keep_what_is_not_named, a_role_lives_from_its_first_rule_to_its_last,
             the_advice_on_retry_delays_keeps_the_order, errors_are_json_and_keep_their_status,
             a_skipped_message_is_the_same_to_every_command)
    sys.exit(run([(test.__name__, test) for test in TESTS]))
