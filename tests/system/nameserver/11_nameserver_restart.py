#!/usr/bin/env python3
"""Nameservers forget no living broker and keep no dead one. They keep their routes in memory only, so brokers must notice at once
when one was restarted, and when a firewall has forgotten the connection to one."""

import json
import os
import re
import signal
import subprocess
import sys
import time

NFT = "nft add table inet t; nft add chain inet t in '{ type filter hook input priority 0; }'"
if __name__ == "__main__" and "OWN_NET" not in os.environ:  # a network of our own, with or without root's rights
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    for way in (["unshare", "--net"], ["unshare", "--map-root-user", "--net"]):
        if subprocess.run([*way, "sh", "-ec", f"ip link set lo up; {NFT}"], stderr=subprocess.DEVNULL).returncode == 0:
            enter = f'ip link set lo up; {NFT}; exec "$@"'
            os.execvpe(way[0], [*way, "sh", "-ec", enter, "sh", sys.executable, *sys.argv], os.environ | {"OWN_NET": "1"})
    os.environ["OWN_NET"] = ""

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers  # noqa: E402
from selection import long_case  # noqa: E402

PORTS = (19480, 19481)
DEAD_S = 10  # a broker whose machine has vanished is forgotten
RARELY = {"registerNameServerPeriod": 60000}  # No test waits this long, so the periodic registration mends nothing.
CREATE_TOPIC, ROUTE, CLUSTER, NOT_EXIST, NOT_READY = 17, 105, 106, 17, 1


class Nameserver:
    def __init__(self, root, port=PORTS[0]):
        self.root, self.port = root, port
        self.start()

    def start(self):
        args = ["-D", f"listenPort={self.port}", "-D", "listenHost=127.0.0.1", "-D", f"kvConfigPath={self.root}/kv.json"]
        with open(os.path.join(self.root, f"namesrv-{self.port}.log"), "ab") as log:
            self.process = subprocess.Popen([os.path.join(os.environ["BIN"], "mqnamesrv"), *args], stderr=log, stdout=log)
        brokers.PROCESSES.append(self.process)
        brokers.until(self.answers, "the nameserver listens")

    def kill(self):
        self.process.kill()
        self.process.wait()

    def call(self, *request):
        client = brokers.Client(self.port)
        try:
            return client.call(*request)[1]
        finally:
            client.close()

    def answers(self):
        try:
            return self.call(CLUSTER)
        except OSError:
            return None

    def routed(self, topic):
        try:
            return self.call(ROUTE, {"topic": topic})
        except brokers.Refused as refused:
            assert refused.code in (NOT_EXIST, NOT_READY), refused
            return None

    def addresses(self, name="broker-s"):
        """Of the replicas of a broker name, by id."""
        text = re.sub(rb"([{,])(-?\d+):", rb'\1"\2":', self.call(CLUSTER))  # its ids are not quoted
        return json.loads(text)["brokerAddrTable"].get(name, {}).get("brokerAddrs", {})


def create(broker, topic):
    fields = {"topic": topic, "defaultTopic": "TBW102", "readQueueNums": 4, "writeQueueNums": 4, "perm": 6}
    client = broker.client()
    client.call(CREATE_TOPIC, fields | {"topicFilterType": "SINGLE_TAG", "topicSysFlag": 0, "order": False})
    client.close()


def drop(*rules):
    for rule in rules:
        subprocess.run(["nft", "add", "rule", "inet", "t", "in", *rule.split(), "drop"], check=True)


def drop_nothing():
    subprocess.run(["nft", "flush", "chain", "inet", "t", "in"], check=True)


def single(root, name, number=0, **settings):
    """A group of one."""
    os.makedirs(os.path.join(root, name), exist_ok=True)
    servers = ";".join(f"127.0.0.1:{port}" for port in PORTS)
    settings = {"brokerName": name, "port": 19300 + 100 * number, "namesrvAddr": servers} | RARELY | settings
    return brokers.Replica(os.path.join(root, name), **settings).start()


def test_routes_are_back_soon(root):
    """Three groups and two nameservers, of which one, the other or both are away for a while. How soon the brokers call
    again is counted in tests/unit/broker/cluster/registration/test_register.c."""
    servers = [Nameserver(root, port) for port in PORTS]
    groups = [single(root, f"broker-{i}", i) for i in range(3)]
    topics = []

    def all_routed(server):
        return all(server.routed(topic) for topic in topics)

    def make_topics(when):
        for i, group in enumerate(groups):
            create(group, f"{when}-{i}")
            topics.append(f"{when}-{i}")

    for group in groups:
        brokers.until(group.ready, "the broker is ready")
    make_topics("first")
    for is_lost in (False, True) if os.environ["OWN_NET"] else (False,):
        for away_s, who in ((0, [0]), (1.6, [0, 1]), (2.5, [1])):
            for i in who:
                servers[i].kill()
                if is_lost:  # as when its machine is down: calls are not refused, nothing answers
                    drop(f"tcp dport {PORTS[i]}")
            make_topics(f"{'lost' if is_lost else 'refused'}-{away_s * 10:.0f}")
            time.sleep(away_s)
            if is_lost:
                drop_nothing()
            for i in who:
                servers[i].start()
            for i in who:
                brokers.until(lambda server=servers[i]: all_routed(server), "all topics have their routes again")


@long_case
def test_a_forgotten_connection(root):
    """A firewall drops what belongs to the one connection between broker and nameserver. New ones work."""
    server = Nameserver(root)
    broker = single(root, "broker-s", namesrvAddr=f"127.0.0.1:{PORTS[0]}")
    brokers.until(broker.ready, "the broker is ready")
    # `ss` prints: unread, unsent, own address, peer's address.
    command = ["ss", "-Htn", "state", "established", f"dport = :{PORTS[0]}"]
    port = subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()[2].split(":")[1]
    drop(f"tcp dport {PORTS[0]} tcp sport {port}", f"tcp sport {PORTS[0]} tcp dport {port}")
    create(broker, "T")
    brokers.until(lambda: server.routed("T"), "a topic made since has its route")
    until = time.monotonic() + DEAD_S + 2  # by then the nameserver gives up whom it knew over the old connection
    while time.monotonic() < until:
        assert server.routed("T"), "a living broker was forgotten"
        time.sleep(0.05)
    drop_nothing()


@long_case
def test_a_dead_broker(root):
    """It does not close its connection: its machine has vanished. When it comes back it is known at once."""
    server = Nameserver(root)
    group = [brokers.Replica(root, i, 3, namesrvAddr=f"127.0.0.1:{PORTS[0]}", **RARELY).start() for i in range(3)]
    address = {x: f"127.0.0.1:{x.port}" for x in group}
    for replica in group:  # One that has not joined yet would not vote for a successor.
        brokers.until(replica.ready, "it has joined")

    def are_known(replicas):
        known = server.addresses()
        return "0" in known and set(known.values()) == {address[x] for x in replicas}

    for leads in (True, False):
        brokers.until(lambda: are_known(group), "all are known")
        dead = next(x for x in group if (server.addresses()["0"] == address[x]) == leads)
        dead.process.send_signal(signal.SIGSTOP)
        brokers.until(lambda: are_known(x for x in group if x is not dead), "the dead one is forgotten")
        dead.process.send_signal(signal.SIGCONT)
        brokers.until(lambda: are_known(group), "it is known again")
    dead.kill()
    brokers.until(lambda: address[dead] not in server.addresses().values(), "who is killed goes")


@long_case
def test_a_nameserver_that_stood_still(root):
    """Its time goes on and it reads nothing. Nobody is forgotten for that."""
    server = Nameserver(root)
    broker = single(root, "broker-s", namesrvAddr=f"127.0.0.1:{PORTS[0]}")
    brokers.until(broker.ready, "the broker is ready")
    create(broker, "T")
    brokers.until(lambda: server.routed("T"), "the topic has its route")
    server.process.send_signal(signal.SIGSTOP)
    time.sleep(DEAD_S)
    server.process.send_signal(signal.SIGCONT)
    brokers.until(lambda: server.routed("T"), "it has its route again")
    until = time.monotonic() + 2
    while time.monotonic() < until:
        assert server.addresses(), "a living broker was forgotten"
        time.sleep(0.02)


def test_names_that_clash(root):
    """The second broker is told who has its name. It gets it when the first one has gone."""
    server = Nameserver(root)
    settings = {"brokerName": "same", "namesrvAddr": f"127.0.0.1:{PORTS[0]}"}
    first = single(root, "first", 0, **settings)
    brokers.until(first.ready, "the first broker is ready")
    second = single(root, "second", 1, **settings)

    def refusals():
        with open(second.log) as f:
            return sum("refused" in line and all(f"127.0.0.1:{x.port}" in line for x in (first, second)) for line in f)

    before = 0
    for _ in range(3):  # each start is another term
        brokers.until(lambda: refusals() > before, "the second one is told both addresses")
        assert list(server.addresses("same").values()) == [f"127.0.0.1:{first.port}"]
        second.kill()
        before = refusals()
        second.start()
    first.kill()
    brokers.until(lambda: list(server.addresses("same").values()) == [f"127.0.0.1:{second.port}"], "the place is free")


@long_case
def test_a_clash_while_leaders_change(root):
    """Two groups of three with one name. The first one loses its leader again and again, and the second one never gets in."""
    server = Nameserver(root)
    settings = {"brokerName": "same", "namesrvAddr": f"127.0.0.1:{PORTS[0]}"}
    dirs = [os.path.join(root, name) for name in ("first", "second")]
    for path in dirs:
        os.mkdir(path)
    first = brokers.Group(dirs[0], 3, **settings)
    first.start()
    own = {f"127.0.0.1:{x.port}" for x in first.replicas}
    brokers.until(lambda: set(server.addresses("same").values()) == own, "the first group is known")
    second = brokers.Group(dirs[1], 3, port=19600, peer_port=32600, **settings)
    for replica in second.replicas:
        replica.start()
    brokers.until(second.leader, "the second group has a leader")
    for _ in range(4):
        leader = brokers.until(first.leader, "one leader, known to all")
        leader.kill()
        until = time.monotonic() + 1
        while time.monotonic() < until:
            assert set(server.addresses("same").values()) <= own, "a stranger has the name"
            time.sleep(0.005)
        leader.start()
        brokers.until(lambda: set(server.addresses("same").values()) == own, "all of the first group are known")


TESTS = [
    ("routes_are_back_soon", test_routes_are_back_soon),
    ("a_dead_broker", test_a_dead_broker),
    ("a_nameserver_that_stood_still", test_a_nameserver_that_stood_still),
    ("names_that_clash", test_names_that_clash),
    ("a_clash_while_leaders_change", test_a_clash_while_leaders_change),
]
if os.environ["OWN_NET"]:
    TESTS.append(("a_forgotten_connection", test_a_forgotten_connection))
else:
    print("SKIP a_forgotten_connection: it needs a network namespace and nftables, and this user may have none here")
sys.exit(brokers.run(TESTS))
