"""Looks at the running cluster, and puts what it sees into the model's terms."""

import itertools
import json
from contextlib import closing, suppress

from brokers import RAFT_STATUS, RUNTIME_INFO, WAIT_S
from model.access import INTERNAL_TOPICS, Attempt
from model.commands import QUEUE_COUNTS
from model.neighbours import BODY, TESTER
from model.state import NAMESERVERS, PASSWORDS, TOPICS, USERS, WRITE
from servers import nameserver_list, nameserver_port
from wire import FAILURES, Connections, leader_ports, numbers_in

ALL_TOPICS, BROKER_CONFIG, CLUSTER_INFO, ALL_GROUPS = 21, 26, 106, 201
GET_USER, ALL_USERS, ALL_RULES, ALL_QUOTAS = 3004, 3005, 3010, 30071
DEFAULT_RETRIES = 16


class Observer(Connections):
    """Its methods raise one of FAILURES while the cluster cannot answer."""

    def __init__(self, servers, nameservers=NAMESERVERS):
        super().__init__(servers.key, WAIT_S, nameservers)
        self.servers = servers

    def status(self, server):
        return self.json(server.port, RAFT_STATUS)

    def leader(self, group):
        for server in self.servers.of(group):
            with suppress(*FAILURES):
                if self.status(server)["serving"]:
                    return server
        raise ConnectionError(f"group {group} has no leader")

    def figures(self, group):
        return self.json(self.leader(group).port, RUNTIME_INFO)["table"]

    def registered(self, nameserver):
        return leader_ports(self.json(nameserver_port(nameserver), CLUSTER_INFO)["brokerAddrTable"].values())

    def settings(self, port):
        return dict(line.split("=", 1) for line in self.call(port, BROKER_CONFIG)[1].decode().splitlines())

    def definitions(self, group):
        port = self.leader(group).port
        objects = itertools.chain(self.topics(port), self.other_objects(port), self.users(port) if self.key else ())
        return {(group, name, field): value for name, fields in objects for field, value in fields.items() if value}

    def topics(self, port):
        answer = self.json(port, ALL_TOPICS)
        for topic, config in answer["topicConfigTable"].items():
            if topic in TOPICS:
                mapping = answer.get("topicQueueMappingDetailMap", {}).get(topic)
                queues = {"staticQueues": mapping["totalQueues"]} if mapping else {name: config[name] for name in QUEUE_COUNTS}
                yield f"Topic:{topic}", {"exists": True, "perm": config["perm"], "order": config["order"]} | queues
                yield f"Topic:{topic}", config.get("attributes", {})

    def other_objects(self, port):
        for name, config in self.json(port, ALL_GROUPS)["subscriptionGroupTable"].items():
            retries = config.get("retryMaxTimes")
            yield f"Group:{name}", {"disabled": not config.get("consumeEnable", True),
                                    "retryMaxTimes": retries != DEFAULT_RETRIES and retries}
        for quota in self.json(port, ALL_QUOTAS)["quotas"]:
            yield f"Quota:{quota['subject']}", {"messagesPerSecond": quota["messagesPerSecond"]}
        settings = self.settings(port)
        yield "Broker:settings", {name: int(settings[name]) for name in self.servers.state.file_settings()}
        yield "Broker:settings", {"readOnly": not int(settings["brokerPermission"]) & WRITE}

    def users(self, port):
        for name in (row["username"] for row in self.json(port, ALL_USERS) if row["username"] in USERS):
            user = self.json(port, GET_USER, username=name)
            yield f"User:{name}", {"exists": True, "password": user["password"], "disabled": user["userStatus"] == "disable"}
            yield f"User:{name}", {"roles": tuple(user["roles"])}
        for row in self.json(port, ALL_RULES) or ():
            yield row["subject"], {rule["resource"]: rule["decision"] for policy in row["policies"] for rule in policy["entries"]}

    def admitted(self, group, users, topics):
        """Yields what these users can do at a group, with their present and their former passwords."""
        port = self.leader(group).port
        for key in itertools.product(users, PASSWORDS):
            with closing(Connections(key, WAIT_S)) as user:
                for topic in (*topics, *INTERNAL_TOPICS):
                    with suppress(*FAILURES):
                        next(user.pull(port, topic, 0, 0), None)
                        yield Attempt(group, *key, "read", topic)
                for topic in topics:
                    with suppress(*FAILURES):
                        user.put(port, topic, b"probe")
                        yield Attempt(group, *key, "send", topic)

    def admits_tester(self, group):
        port = self.leader(group).port
        with closing(Connections(TESTER, WAIT_S)) as tester, suppress(*FAILURES):
            return bool(tester.call(port, ALL_USERS))
        return False

    def bodies(self, topic):
        return [body for queue, port in self.route(topic).readable.items()
                for bodies, _ in self.pull(port, topic, queue[1], 0) for body in bodies]

    def read(self, topics, ledger):
        """Returns the queue of each message that a new consumer finds, and the last error."""
        found, error = {}, ""
        for topic in topics:
            for queue, port in self.route(topic).readable.items():
                try:
                    for bodies, _ in self.pull(port, topic, queue[1], 0):
                        found |= dict.fromkeys(numbers_in(bodies), queue)
                        if BODY in bodies:
                            ledger.readers_of_neighbour.add(f"a reader of {topic}")
                except FAILURES as failure:
                    error = f"({topic}: {failure})"
        return found, error

    def read_lite_topic(self, group, name):
        """Returns its numbers, and the position from which logMaxBytes keeps the local log afterwards."""
        leader = self.leader(group)
        batches = self.pull(leader.port, f"%LMQ%$lite${name}", 0, 0)
        found = [number for bodies, _ in batches for number in numbers_in(bodies)]
        figures, start = self.figures(group), 0
        if "logMaxBytes" in leader.settings:
            start = int(figures["commitLogMaxOffset"]) - leader.settings["logMaxBytes"]
        return found, max(start, int(figures["commitLogMinOffset"]))

    def findings(self, nameservers=NAMESERVERS):
        _, output = self.servers.tool(f"mqadmin doctor --json -n {nameserver_list(nameservers)}", is_logged=False)
        if "{" not in output:
            raise ConnectionError(f"doctor has no verdict: {output}")
        return json.JSONDecoder().raw_decode(output, output.index("{"))[0]["findings"]
