#!/usr/bin/env python3
"""mqadmin's plans cope with the ways in which RocketMQ 5.5 differs from our brokers. A mock plays RocketMQ."""

import contextlib
import json
import os
import pathlib
import socketserver
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import Client, frame, run
from shell_user import ShellUser

ALL_TOPICS, CLUSTER_INFO, PUT_GROUP, ALL_GROUPS, SYSTEM_TOPICS = 21, 106, 200, 201, 305
RUNTIME_INFO, LIST_USERS, LIST_RULES = 28, 3005, 3010
SUCCESS, SYSTEM_ERROR, NOT_SUPPORTED = 0, 1, 3
USUAL_REMARK = "not set any response code"


class Connection(socketserver.BaseRequestHandler, Client):
    def handle(self):
        self.sock = self.request
        with contextlib.suppress(OSError):
            while True:
                request, body = self.receive()
                code, result = self.server.answer(request["code"], body)
                if code is None:
                    continue
                header = {"code": code, "flag": 1, "opaque": request["opaque"], "remark": result if code else USUAL_REMARK}
                self.sock.sendall(frame(header, json.dumps(result).encode() if result and not code else b""))


def serve(answer):
    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Connection)
    server.daemon_threads, server.answer = True, answer
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"127.0.0.1:{server.server_address[1]}"


class RocketMQ:
    def __init__(self, root):
        self.groups, self.forced_settings = {}, {}
        self.unknown_request = NOT_SUPPORTED, ""
        self.accounts = SYSTEM_ERROR, "An system error occurred, please try again later."
        self.user, self.broker, self.namesrv = ShellUser(root), serve(self.as_broker), serve(self.as_nameserver)

    def admin(self, command, status=0):
        return self.user.admin(f"{command} -n {self.namesrv}", status)

    def as_nameserver(self, code, _body):
        if code != CLUSTER_INFO:
            return NOT_SUPPORTED, ""
        broker = {"cluster": "C", "brokerName": "a", "brokerAddrs": {0: self.broker}}
        return SUCCESS, {"brokerAddrTable": {"a": broker}, "clusterAddrTable": {"C": ["a"]}}

    def as_broker(self, code, body):
        if code == PUT_GROUP:
            return self.put_group(json.loads(body))
        return {ALL_TOPICS: (SUCCESS, {"topicConfigTable": {}}), SYSTEM_TOPICS: (SUCCESS, {"topicList": []}),
                ALL_GROUPS: (SUCCESS, {"subscriptionGroupTable": self.groups}),
                RUNTIME_INFO: (SUCCESS, {"table": {"brokerVersionDesc": "V4_5_2"}}),
                LIST_USERS: self.accounts, LIST_RULES: self.accounts}.get(code, self.unknown_request)

    def put_group(self, group):
        attributes = self.groups.get(group["groupName"], {}).get("attributes", {})
        for key, value in group.get("attributes", {}).items():
            if key[0] == "+":
                attributes[key[1:]] = value
            elif key[0] == "-":
                del attributes[key[1:]]
            else:
                return SYSTEM_ERROR, f"wrong format key: {key}"
        self.groups[group["groupName"]] = {"groupSysFlag": 0, **group, "attributes": attributes, **self.forced_settings}
        return SUCCESS, None


def group_attributes_are_set_kept_and_removed(root):
    rocketmq, file = RocketMQ(root), pathlib.Path(root, "cluster.yaml")
    file.write_text("groups: [{name: g, attributes: {priority.factor: 50}}]")
    rocketmq.admin(f"apply -f {file}")
    rocketmq.admin("group alter g --retries 2")
    assert rocketmq.groups["g"]["attributes"] == {"priority.factor": "50"}
    file.write_text("groups: [{name: g}]")
    rocketmq.admin(f"apply -f {file}")
    assert rocketmq.groups["g"]["attributes"] == {}


def added_defaults_are_no_difference(root):
    rocketmq, warning = RocketMQ(root), "read back differently"
    assert warning not in rocketmq.admin("group create g --retries 5")
    rocketmq.forced_settings = {"retryMaxTimes": 6}
    assert warning in rocketmq.admin("group create h --retries 5")


def the_export_needs_no_accounts(root):
    rocketmq = RocketMQ(root)
    rocketmq.admin("group create g")
    output = rocketmq.admin("exportDefinitions --yaml")
    assert "name: g" in output and "roles and users are left out" in output and "users:" not in output, output
    rocketmq.accounts = SUCCESS, None
    assert "users: []" in rocketmq.admin("exportDefinitions --yaml")
    file = pathlib.Path(root, "cluster.yaml")
    file.write_text('users: [{name: shop, rules: [{resource: "Topic:t", actions: [Pub], decision: Allow}]}]')
    assert "Topic:t" in rocketmq.admin(f"diff -f {file}", 3)
    rocketmq.accounts = SYSTEM_ERROR, "another failure"
    assert "another failure" in rocketmq.admin("exportDefinitions --yaml", 1)


def a_revocation_tells_whether_there_was_a_rule(root):
    rocketmq, rule = RocketMQ(root), {"resource": "Topic:T", "actions": ["Pub"], "decision": "Allow"}
    rocketmq.unknown_request = SUCCESS, {"username": "ann"}
    rocketmq.accounts = SUCCESS, [{"subject": "User:ann", "policies": [{"policyType": "Custom", "entries": [rule]}]}]
    for options in "--topic T", "--all":
        assert "now has no rule" in rocketmq.admin(f"user revoke ann {options}")
    assert "had no rule" in rocketmq.admin("user revoke ann --topic Typo", 1)


def an_old_broker_ignores_unknown_requests(root):
    rocketmq, file = RocketMQ(root), pathlib.Path(root, "cluster.yaml")
    rocketmq.unknown_request = None, ""
    file.write_text("topics: []")
    assert "No differences." in rocketmq.admin(f"diff -f {file}")


if __name__ == "__main__":
    TESTS = (group_attributes_are_set_kept_and_removed, added_defaults_are_no_difference, the_export_needs_no_accounts,
             a_revocation_tells_whether_there_was_a_rule, an_old_broker_ignores_unknown_requests)
    sys.exit(run([(test.__name__, test) for test in TESTS]))
