#!/usr/bin/env python3
"""A closed cluster for tests of clients: a nameserver and one group with TLS and access control, and users with key files.

As a program, `closed.py COMMAND...` runs the command beside the clusters that the suite `closed` of tests/clients/run.sh
needs, and tells it about them in its environment."""

import contextlib
import json
import os
import subprocess
import sys
import tempfile

import brokers
from brokers import Group, Refused, Replica, until
from certificates import Authority

PUT_TOPIC, ROUTE, CREATE_USER, UPDATE_USER, CREATE_ACL = 17, 105, 3001, 3002, 3006
UPDATE_QUOTA = 30070


def write_secretly(path, text):
    with open(os.open(path + ".new", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as f:
        f.write(text)
    os.rename(path + ".new", path)
    return path


def write_key(path, key):
    return write_secretly(path, "accessKey={}\nsecretKey={}\n".format(*key))


def answers(call, *args):
    try:
        return call(*args)
    except (Refused, OSError):
        return None


class Daemon(Replica):
    """mqnamesrv or mqspool, with a Replica's ways to start and ask it. Its HTTP port is the one before `port`."""

    def __init__(self, root, name, port, **settings):
        super().__init__(root)
        self.program = os.path.join(os.environ["BIN"], name)
        self.number, self.port, self.http, self.log = name, port, port - 1, os.path.join(root, name + ".log")
        self.address = f"127.0.0.1:{port}"
        self.settings = {"listenPort": port, "listenHost": "127.0.0.1", "httpPort": self.http} | settings

    def start(self):
        until(super().start().ready, f"{self.number} is ready")
        return self


class Closed:
    """`mode` is tls.server.mode for clients. It takes the ports from `port` to `port` + 99."""

    def __init__(self, root, replicas=1, mode="enforcing", port=19300, **settings):
        self.root, self.keys, self.ca = root, {}, Authority(root)
        self.tls_file = self.ca.client().properties
        admin = self.new_key("admin")
        first = write_secretly(root + "/first.json", json.dumps({"username": admin[0], "password": admin[1]}))
        files = self.ca.namesrv()
        shared = {"tls.server.mode": mode, "tls.enable": "true", "tls.reloadIntervalMs": 20,
                  "authenticationEnabled": "true", "innerClientAuthenticationCredentialsFile": files.cluster_key}
        self.namesrv = Daemon(root, "mqnamesrv", port + 91, kvConfigPath=root + "/kv.json", **shared)
        self.namesrv.settings["tls.config.file"] = files.properties
        own = {"namesrvAddr": self.namesrv.address, "authorizationEnabled": "true", "initAuthenticationUserFile": first}
        self.group = Group(root, replicas, port=port, peer_port=port + 80, **shared | own | brokers.STEADY | settings)
        for r in self.group.replicas:
            r.settings["tls.config.file"] = self.ca.replica("broker-s", r.number).properties
        for server in (self.namesrv, *self.group.replicas):
            server.key, server.tls = admin, self.ca.context()
            server.start()
        for r in self.group.replicas:
            until(lambda: r.ready() and answers(r.status), "the first user is there")

    def new_key(self, name):
        """Also in key_file(name)."""
        self.keys[name] = name, os.urandom(12).hex()
        write_key(self.key_file(name), self.keys[name])
        return self.keys[name]

    def key_file(self, name):
        return f"{self.root}/{name}.key"

    def admin(self):
        return contextlib.closing(self.group.wait().client())

    def change(self, code, fields, body):
        with self.admin() as admin:
            admin.call(code, fields, json.dumps(body).encode())

    def add_user(self, name, rules):
        """An ordinary one. `rules`: {"Topic:orders": "Pub Sub"}"""
        user = {"username": name, "password": self.new_key(name)[1], "userType": "Normal"}
        self.change(CREATE_USER, {"username": name}, user)
        entries = [{"resource": r, "actions": actions.split(), "decision": "Allow"} for r, actions in rules.items()]
        acl = {"subject": f"User:{name}", "policies": [{"policyType": "Custom", "entries": entries}]}
        self.change(CREATE_ACL, {"subject": acl["subject"]}, acl)

    def set_secret(self, name, secret):
        self.change(UPDATE_USER, {"username": name}, {"username": name, "password": secret})

    def set_quota(self, subject, **limits):
        self.change(UPDATE_QUOTA, {"subject": subject, "messagesPerSecond": 0, "bytesPerSecond": 0, "connections": 0} | limits, {})

    def add_topics(self, *topics, queues=4):
        with self.admin() as admin, contextlib.closing(self.namesrv.client()) as namesrv:
            for topic in topics:
                admin.call(PUT_TOPIC, {"topic": topic, "readQueueNums": queues, "writeQueueNums": queues, "perm": 6})
            for topic in topics:
                until(lambda: answers(namesrv.call, ROUTE, {"topic": topic}), f"the nameserver knows {topic}")

    def mqspool(self, user, **settings):
        """Not started yet."""
        own = {"namesrvAddr": self.namesrv.address, "dataDir": self.root + "/mqspool", "accessKeyFile": self.key_file(user),
               "tlsConfigFile": self.tls_file}
        return Daemon(self.root, "mqspool", self.namesrv.port + 3, **own | settings)


def for_foreign_clients(root, replicas, mode, port):
    os.mkdir(root)
    soon = {"messageDelayLevel": "1s 1s 1s 1s 1s", "transactionTimeOut": 1000, "transactionCheckInterval": 1000}
    cluster = Closed(root, replicas, mode, port, **soon)
    cluster.add_user("publisher", {"Topic:closed-*": "Pub"})
    cluster.add_user("subscriber", {"Topic:closed-*": "Sub", "Group:closed-*": "Sub"})
    suites = ["closed-" + x for x in ("java49", "java5", "go", "node", "spool-java5", "spool-go", "spool-node")]
    cluster.add_topics(*suites, *(f"%RETRY%{suite}" for suite in suites), "salaries")
    return cluster


def run_beside_clusters(root, command):
    base = int(os.environ.get("PORT_BASE", 0))
    enforcing = for_foreign_clients(root + "/enforcing", 3, "enforcing", 12300 + base)
    permissive = for_foreign_clients(root + "/permissive", 1, "permissive", 12400 + base)
    for name in ("publisher", "subscriber"):
        permissive.set_secret(*enforcing.keys[name])
    for name in ("quota-java49", "quota-java5"):
        permissive.add_user(name, {f"Topic:{name}": "Pub Sub", f"Group:{name}": "Sub"})
        permissive.set_secret(name, enforcing.keys["publisher"][1])
        permissive.add_topics(name, f"%RETRY%{name}")
        permissive.set_quota(f"User:{name}", bytesPerSecond=1, connections=1)
    enforcing.add_user("spool", {"Topic:closed-*": "Pub Sub", "Group:closed-*": "Sub"})
    enforcing.add_user("shop", {"Topic:closed-spring": "Pub Sub", "Group:closed-spring": "Sub"})
    enforcing.add_topics("closed-spring", "%RETRY%closed-spring")
    told = {
        "CLOSED_NAMESRV_ADDR": enforcing.namesrv.address,
        "CLOSED_PLAIN_NAMESRV_ADDR": permissive.namesrv.address,
        "CLOSED_SPOOL_ADDR": enforcing.mqspool("spool", spoolAfterMs=20000).start().address,
        "CLOSED_TLS_FILE": enforcing.tls_file,
        "PUBLISHER_SECRET": enforcing.keys["publisher"][1],
        "SHOP_SECRET": enforcing.keys["shop"][1],
        "SUBSCRIBER_SECRET": enforcing.keys["subscriber"][1],
    }
    return subprocess.run(command, env=os.environ | told).returncode


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="closed-") as directory:
        try:
            sys.exit(run_beside_clusters(directory, sys.argv[1:]))
        finally:
            brokers.end_processes()
