#!/usr/bin/env python3
"""The console's users, rules and new groups, what it says of topics, and its marks on dead letters."""

import json
import os
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))
import console
import post
from brokers import run, until
from catalogue import ADMIN, ANN, NO_PERMISSION, closed_cluster, send_code
from closed import write_key
from mqadmin import admin, await_registered, value
from selection import long_case
from static_topics import Cluster

RULE = {"resource": "topic:T", "actions": ["sub", "pub"], "decision": "allow"}
NEW_KEY = "ann", "her second password"
HOUR = 3600000


def plan(api, action, want=200, **args):
    return api.post("/plans", {"action": action, "args": args}, want)


def change(api, action, **args):
    made = plan(api, action, **args)
    done = api.post(f"/plans/{made['id']}/apply", {"confirm": made["confirm"]})
    assert done["result"] == "done" and "differsNow" not in done["warnings"], done
    return done


def start_closed(root):
    cluster = closed_cluster(root)
    server = console.Console(root, accessKeyFile=write_key(root + "/console.key", ADMIN)).start()
    api = server.login()
    until(lambda: len(api.get("/accounts/users")["rows"]) == 2, "the console knows both groups")
    return [cluster.groups[name].replicas[0] for name in "ab"], server, api


def check_refusals(api):
    for action, args in (("deleteUser", {}), ("changeUser", {"password": "x"}),
                         ("changeUser", {"settings": {"userType": "Normal"}}),
                         ("changeUser", {"settings": {"userStatus": "disable"}})):
        assert "lock it out" in plan(api, action, 403, user="admin", **args)["detail"]
    for wrong in {"sourceIp": ["10.0.0.1"]}, {"sourceIps": "10.0.0.1"}, {"actions": []}, {"resource": "T"}, {"decision": "no"}:
        plan(api, "setRule", 400, subject="User:ann", rule=RULE | wrong)
    for wrong in ({"Password": ANN[1]}, {"settings": {"password": ANN[1]}}, {"password": ANN[1] + "\n"}, {"password": ""},
                  {"broker": "a"}, {"settings": {"userType": "root"}}, {"user": "a b"}):
        plan(api, "changeUser", 400, **{"user": "ann"} | wrong)
    plan(api, "createUser", 400, user="bob")
    plan(api, "createUser", 409, user="ann", password="x")
    plan(api, "setRule", 404, subject="User:an", rule=RULE)
    plan(api, "deleteRule", 400, subject="User:ann", rule={})  # A broker would take that for all rules.
    assert plan(api, "changeUser", user="ann", settings={"userType": "Super"})["confirm"] == "User:ann"


def users_and_rules(root):
    responses = []
    console.WATCHERS.append(lambda *response: responses.append(response))
    replicas, server, api = start_closed(root)

    def codes(key):
        return {send_code(replica, key) for replica in replicas}

    created = change(api, "createUser", user="ann", password=ANN[1])
    assert codes(ANN) == {NO_PERMISSION} and not created["undoable"]
    change(api, "setRule", subject="Role:staff", rule=RULE)
    change(api, "changeUser", user="ann", settings={"roles": ["staff"]})
    assert codes(ANN) == {0}
    change(api, "changeUser", user="ann", password=NEW_KEY[1])
    assert (codes(ANN), codes(NEW_KEY)) == ({NO_PERMISSION}, {0})
    change(api, "setRule", subject="User:ann", rule=RULE | {"decision": "Deny"})
    assert codes(NEW_KEY) == {NO_PERMISSION}
    assert [row["actions"] for row in api.get("/accounts/rules", q="ann")["rows"]] == [["Pub", "Sub"]] * 2
    change(api, "deleteRule", subject="User:ann", rule={"resource": "Topic:T"})
    assert codes(NEW_KEY) == {0}
    check_refusals(api)

    operator = server.login("operator")
    for action in "createUser", "changeUser", "deleteUser", "setRule", "deleteRule":
        plan(operator, action, 403, user="ann")
    plan(operator, "undo", 400, change=created["id"])
    for path in "/accounts/users", "/accounts/rules", f"/changes/{created['id']}":
        operator.get(path, 403)
        api.get(path)

    outdated = plan(api, "changeUser", user="ann", password=ANN[1])
    api.get(f"/plans/{outdated['id']}")
    change(api, "changeUser", user="ann", settings={"userStatus": "disable"})
    api.post(f"/plans/{outdated['id']}/apply", want=409)
    change(api, "deleteUser", user="ann")
    assert {row["name"] for row in api.get("/accounts/users")["rows"]} == {"admin"}
    server.stop()
    said = json.dumps(responses) + Path(server.dir, "changes.jsonl").read_text() + Path(server.log).read_text()
    assert not [password for _, password in (ANN, NEW_KEY, ADMIN) if password in said]


@long_case
def a_group_that_is_down_follows(root):
    (_, b), _, api = start_closed(root)
    change(api, "createUser", user="ann", password=ANN[1], settings={"userType": "Super"})
    assert send_code(b, ANN) == 0
    b.stop()
    until(lambda: "id" in plan(api, "deleteUser", None, user="ann"), "the nameserver has dropped the group")
    assert "groupFollows" in change(api, "deleteUser", user="ann")["warnings"]
    change(api, "createUser", user="bob", password=ANN[1])
    change(api, "setRule", subject="User:bob", rule=RULE)
    change(api, "createGroup", group="billing", settings={"retryMaxTimes": 3})
    b.start()
    until(lambda: (send_code(b, ("bob", ANN[1])), send_code(b, ANN)) == (0, NO_PERMISSION), "the group has followed")
    until(lambda: "b has" in plan(api, "createGroup", None, group="billing", broker="b").get("detail", ""),
          "it has the new group")


@long_case
def groups_kinds_and_retention(root):
    os.mkdir(f"{root}/archive")
    Cluster(root, brokerClusterName="C", of={"a": {"archiveUrl": f"file://{root}/archive"}})
    api = console.Console(root).start().login("operator")
    for settings in {"retryMax": 3}, {"retryMaxTimes": -1}, {"consumeMessageOrderly": "yes"}, []:
        plan(api, "createGroup", 400, group="billing", settings=settings)
    plan(api, "createGroup", 400, group="no name")
    created = change(api, "createGroup", group="billing", settings={"retryMaxTimes": 3})
    assert [step["now"]["retryMaxTimes"] for step in created["steps"]] == [3, 3]
    plan(api, "createGroup", 409, group="billing")

    def imports(want, **settings):
        return plan(api, "importDefinitions", want, definitions={"groups": [{"name": "g", "settings": settings}]})

    for wrong in {"retryMaxTime": 3}, {"RetryMaxTimes": 3}, {"groupName": "g", "retry_max_times": 3}:
        assert "the nearest is retryMaxTimes" in imports(400, **wrong)["detail"]
    assert "colour" in imports(400, colour=1)["detail"]
    imports(200, groupName="g", colour=1)
    imports(200, consumeTimeoutMinute=5, retryMaxTimes=3)

    def shows(topic, traits, hours, by, differs=False):
        wanted = {"traits": traits, "retention": {"millis": hours and hours * HOUR, "by": by, "differs": differs}}
        until(lambda: wanted.items() <= api.get(f"/topics/{topic}", None).items(), f"{topic} has {wanted}")

    change(api, "createTopic", topic="Archived", broker="a")
    shows("Archived", [], 720, "archive")
    for topic, broker, attributes in (("Latest", "a", {"cleanup.policy": "COMPACTION"}), ("Audit", "a", {"reserve.time": "90d"}),
                                      ("Chats", "b", {"message.type": "LITE"}), ("Clicks", "b", {"reserve.time": "2h"})):
        change(api, "createTopic", topic=topic, broker=broker, settings={"attributes": attributes})
    admin("updateStaticTopic", "-c", "C", "-t", "Static", "-qn", "2")
    shows("Latest", ["compacted"], None, "topic")
    shows("Audit", [], 90 * 24, "topic")
    shows("Clicks", [], 2, "topic")
    shows("Static", ["static"], 72, "log", differs=True)
    admin("updateBrokerConfig", "-c", "C", "-k", "fileReservedTime", "-v", "100")
    shows("Chats", ["lite"], 100, "log")
    for traits, names in ("none", {"Archived", "Audit", "Clicks"}), ("static,compacted", {"Static", "Latest"}):
        assert {row["name"] for row in api.get("/topics", trait=traits)["rows"]} == names


@long_case
def a_new_console_knows_what_mqadmin_has_resent(root):
    broker = post.Post(post.start(root, ("broker-a",))[0].port)
    await_registered(1, 1)
    broker.make("Pay")
    for offset in range(2):
        broker.mail("Pay", b"x", UNIQ_KEY=f"P{offset}")
        broker.fail("billing", "Pay", offset)
    post.routed("%DLQ%billing")
    broker.make("%RETRY%billing")
    post.routed("%RETRY%billing")
    admin("dlqResend", "-g", "billing", "-i", value("dlqList", "-g", "billing")[0]["offsetMsgId"])
    broker.fail("billing", "%RETRY%billing", 0)  # The copy fails too, and its dead letter has not been resent.
    broker.fail("billing", "Pay", 1, level=1)  # A consumer's retry is no resend.
    until(lambda: len(broker.read_all("%RETRY%billing")) == 2, "the retry is due")
    rows = console.Console(root).start().login().get("/dead-letters/billing/messages")["rows"][::-1]
    assert [(row["msgId"], row["resent"]) for row in rows] == [("P0", True), ("P1", False), ("P0", False)], rows


CASES = users_and_rules, a_group_that_is_down_follows, groups_kinds_and_retention, a_new_console_knows_what_mqadmin_has_resent
sys.exit(run([(case.__name__, case) for case in CASES]))
