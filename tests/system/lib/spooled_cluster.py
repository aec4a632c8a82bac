"""A nameserver, broker groups and an mqspool in front of them, for tests that try the same both ways."""

import json
import os

from brokers import STEADY, Group, Replica, code_of, until

NAMESRV, SPOOL = 19860, 19870
CREATE_TOPIC, ROUTE = 17, 105


def start_daemon(root, program, port, **settings):
    daemon = Replica(root)
    daemon.program = os.path.join(os.environ["BIN"], program)
    daemon.number, daemon.port, daemon.http, daemon.log = program, port, port - 1, os.path.join(root, program + ".log")
    daemon.settings = {"listenPort": port, "listenHost": "127.0.0.1", "httpPort": daemon.http} | settings
    until(daemon.start().ready, f"{program} is ready")
    return daemon


def route(daemon, topic):
    """The master's port of each broker group in the topic's route."""
    client = daemon.client()
    fields = {"topic": topic, "acceptStandardJsonOnly": "true"}
    brokers = [] if code_of(client.call, ROUTE, fields) else json.loads(client.call(ROUTE, fields)[1])["brokerDatas"]
    client.close()
    return {b["brokerName"]: int(b["brokerAddrs"]["0"].split(":")[1]) for b in brokers if "0" in b["brokerAddrs"]}


class Cluster:
    """Each group has the topic T with four queues."""

    def __init__(self, root, names="a", replicas=1, **settings):
        self.root = root
        self.namesrv = start_daemon(root, "mqnamesrv", NAMESRV, kvConfigPath=root + "/kv.json")
        self.groups = {}
        for i, name in enumerate(names):
            os.mkdir(f"{root}/{name}")
            own = {"brokerName": name, "namesrvAddr": f"127.0.0.1:{NAMESRV}"} | STEADY | settings
            self.groups[name] = Group(f"{root}/{name}", replicas, port=19600 + 100 * i, peer_port=32600 + 10 * i, **own)
            self.groups[name].start()
        self.create_topic("T")

    def create_topic(self, topic):
        for group in self.groups.values():
            group.wait().client().call(CREATE_TOPIC, {"topic": topic, "readQueueNums": 4, "writeQueueNums": 4, "perm": 6})
        until(lambda: set(route(self.namesrv, topic)) == set(self.groups), f"the nameserver knows {topic}")

    def leader(self, name="a"):
        return self.groups[name].wait()

    def followers(self, name="a"):
        leader = self.leader(name)
        return [replica for replica in self.groups[name].running() if replica is not leader]

    def start_spool(self, **more):
        """Starts mqspool, and returns the port behind which it serves group a."""
        settings = {"namesrvAddr": f"127.0.0.1:{NAMESRV}", "dataDir": self.root + "/spool", "pollNameServerInterval": 100}
        spool = start_daemon(self.root, "mqspool", SPOOL, **settings | more)
        return until(lambda: route(spool, "T").get("a"), "mqspool knows the route")
