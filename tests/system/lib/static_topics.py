"""A nameserver with several broker groups, the steps of RocketMQ's tools for static topics, and a client of RocketMQ 5."""

import json
import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import brokers
from brokers import MAX_OFFSET, OFFSET_GET, OFFSET_PUT, SEND, Client, Group, Refused, code_of, frame, messages, signed, until
from mqadmin import MQNAMESRV, NAMESRV, NAMESRV_PORT

UPDATE_STATIC, RELEASE, TOPIC_CONFIG, CLUSTER, LOCK, UNLOCK = 513, 30093, 351, 106, 41, 42
CATALOGUE_STATUS = 30122
LOGICAL_BROKER = "__syslo__global__"
NOTHING_NEW, PULL_AGAIN = 19, 20


class Java5(Client):
    """It introduces itself as RocketMQ's Java client 5, and so names logical queues."""

    def send(self, code, ext=None, body=b"", flag=0):
        self.opaque += 1
        fields = signed(ext or {}, body, self.key) if self.key else {k: str(v) for k, v in (ext or {}).items()}
        header = {"code": code, "language": "JAVA", "version": 475, "opaque": self.opaque, "flag": flag, "extFields": fields}
        self.sock.sendall(frame(header, body))

    def produce(self, body, queue=0, properties="", flags=0, topic="T"):
        fields = {"a": "p", "b": topic, "e": queue, "f": flags, "g": 1000, "h": 0, "i": properties, "j": 0}
        return self.call(SEND, fields, body)[0]

    def read_from(self, offset, queue=0, topic="T"):
        """(logical offset, body) of all messages from this offset on."""
        found = []
        while True:
            try:
                fields, data = self.pull(topic, queue, offset)
            except Refused as refused:
                if refused.code == NOTHING_NEW:
                    return found
                if refused.code != PULL_AGAIN:
                    raise
                assert int(refused.fields["nextBeginOffset"]) > offset, refused
                fields, data = refused.fields, b""
            found += [(m["offset"] + int(fields["offsetDelta"]), m["body"]) for m in messages(data)]
            offset = int(fields["nextBeginOffset"])

    def offset(self, code, queue=0, topic="T", **fields):
        return int(self.call(code, {"topic": topic, "queueId": queue} | fields)[0]["offset"])

    def commit(self, offset, queue=0, group="g"):
        self.call(OFFSET_PUT, {"topic": "T", "queueId": queue, "consumerGroup": group, "commitOffset": offset, "bname": "b"})

    def committed(self, queue=0, group="g", **fields):
        return self.offset(OFFSET_GET, queue, consumerGroup=group, **fields)

    def lock(self, client, queues, code=LOCK):
        """The ids of the queues that are now locked."""
        wanted = [{"topic": "T", "brokerName": LOGICAL_BROKER, "queueId": q} for q in queues]
        body = self.call(code, {}, json.dumps({"consumerGroup": "g", "clientId": client, "mqSet": wanted}).encode())[1]
        locked = json.loads(body or "{}").get("lockOKMQSet", [])
        assert all(queue in wanted for queue in locked), locked
        return sorted(queue["queueId"] for queue in locked)


def piece(generation, broker, queue, offset):
    return {"gen": generation, "bname": broker, "queueId": queue, "logicOffset": offset, "startOffset": 0, "endOffset": -1}


# With access control but no cluster key, a group stays out of the catalogue. This one refuses nobody.
NO_CATALOGUE = {"authorizationEnabled": "true", "aclPermissive": "true"}


def join_catalogue(replica):
    """From its next start on, a replica of a group with NO_CATALOGUE is like the others."""
    for key in NO_CATALOGUE:
        del replica.settings[key]


class Cluster:
    """Groups are named by one letter. `of` has further settings for single groups."""

    def __init__(self, root, names="ab", replicas=1, of=None, key=None, running=None, program=None, **settings):
        self.key = key
        self.start_nameserver(root)
        self.groups = {}
        # A group outside the catalogue cannot tell the others its id, so whoever starts first would decide the test.
        if any(NO_CATALOGUE.items() <= own.items() for own in (settings, *(of or {}).values())):
            settings.setdefault("clusterId", "00000000000000c1")
        for i, name in enumerate(names):
            os.mkdir(os.path.join(root, name))
            own = settings | {"brokerName": name, "namesrvAddr": NAMESRV} | (of or {}).get(name, {})
            self.groups[name] = Group(os.path.join(root, name), replicas, port=19500 + 100 * i, peer_port=32500 + 10 * i, **own)
            for replica in self.groups[name].replicas:
                replica.log = os.path.join(root, f"{name}{replica.number}.log")
                replica.key = key
                if program:
                    replica.program = program
                if name in (running or names):
                    replica.start()
        self.wait()

    def start_nameserver(self, folder):
        with open(os.path.join(folder, "namesrv.log"), "ab") as log:
            options = [f"listenPort={NAMESRV_PORT}", "listenHost=127.0.0.1", f"kvConfigPath={folder}/kv.json"]
            self.namesrv = subprocess.Popen([MQNAMESRV, *(x for o in options for x in ("-D", o))], stderr=log, stdout=log)
        brokers.PROCESSES.append(self.namesrv)

    def wait(self):
        running = {name for name, group in self.groups.items() if group.running()}
        for name in running:
            for replica in self.groups[name].running() if self.key else ():
                until(lambda r=replica: r.ready() and code_of(r.status) == 0, "the first user is there")
            self.groups[name].wait()
        until(lambda: self.leaders_listed() == running, "the nameserver lists the running groups")

    def await_id(self):
        """A new cluster agrees on its id a second after its nameserver's start. An earlier copy of a store lacks it."""
        def ids():
            replicas = (group.running()[0] for group in self.groups.values() if group.running())
            return {json.loads(replica.client().call(CATALOGUE_STATUS)[1])["clusterId"] for replica in replicas}

        until(lambda: len(found := ids()) == 1 and "" not in found, "the groups have one id")

    def leaders_listed(self):
        try:
            text = Client(NAMESRV_PORT).call(CLUSTER)[1].decode().replace('"0":', "0:")
        except ConnectionRefusedError:  # The nameserver is still starting.
            return set()
        addresses = {name: [r.settings.get("groupAddress", f"127.0.0.1:{r.port}") for r in g.replicas]
                     for name, g in self.groups.items()}
        return {name for name in self.groups if any(f'0:"{address}"' in text for address in addresses[name])}

    def at(self, name):
        return Java5(self.groups[name].running()[0].port, key=self.key)

    def config(self, name, topic="T"):
        """The group's TopicConfigAndQueueMapping, or None."""
        try:
            return json.loads(self.at(name).call(TOPIC_CONFIG, {"topic": topic, "lo": "true"})[1])
        except Refused as refused:
            assert refused.code == 17, refused
            return None

    def chain(self, name, queue=0):
        return self.config(name)["mappingDetail"]["hostedQueues"].get(str(queue))

    def update(self, name, hosted, total, epoch, topic="T", **fields):
        mapping = {"topic": topic, "bname": name, "totalQueues": total, "epoch": epoch, "hostedQueues": hosted}
        self.at(name).call(UPDATE_STATIC, {"topic": topic, "perm": 6} | fields, json.dumps(mapping).encode())

    def create(self, owners, **fields):
        """Topic T, whose queue i lies on group owners[i]."""
        self.total, self.epoch = len(owners), 1 << 41
        for name in sorted(set(owners)):
            own = [i for i, owner in enumerate(owners) if owner == name]
            self.update(name, {q: [piece(0, name, i, 0)] for i, q in enumerate(own)}, self.total, self.epoch, **fields)

    def plan(self, queue, source, target):
        """The chain with which RocketMQ's tool begins a move."""
        chain, config = self.chain(source, queue), self.config(target)
        self.epoch += 1000
        return [*chain, piece(chain[-1]["gen"] + 1, target, config["writeQueueNums"] if config else 0, -1)]

    def tell(self, name, queue, chain):
        self.update(name, {queue: chain}, self.total, self.epoch)

    def move(self, queue, source, target):
        """The steps of remappingStaticTopic. Returns the first offset of the new piece."""
        chain = self.plan(queue, source, target)
        self.tell(target, queue, chain)
        self.tell(source, queue, chain)
        end = chain[-2]["logicOffset"] + self.at(source).offset(MAX_OFFSET, chain[-2]["queueId"], lo="false")
        chain[-1]["logicOffset"] = (end // 10000 + (1 if end % 10000 < 5000 else 2)) * 10000
        self.tell(target, queue, chain)
        return chain[-1]["logicOffset"]

    def seal_for_dead_target(self):
        """Seals queue 0 on a for b, which dies when it has passed the check. A frozen c gives the time. Returns the chain."""
        b, c = (self.groups[name].replicas[0] for name in "bc")

        def attempt():
            """If b dies before its answer has left, the move is refused and changes nothing."""
            self.groups["b"].start()
            self.wait()
            chain = self.plan(0, "a", "b")
            brokers.freeze(c.process)
            asked = b.metrics()["ledgermq_requests_total"]
            with ThreadPoolExecutor() as pool:
                told = pool.submit(code_of, self.tell, "a", 0, chain)
                until(lambda: b.metrics()["ledgermq_requests_total"] > asked, "the target is asked")
                b.kill()
                c.process.send_signal(signal.SIGCONT)
                return told.result() == 0 and chain

        return until(attempt, "the queue is sealed")
