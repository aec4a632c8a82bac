"""One case talks to one server through a Session, which records what the server said and what the case has used."""

import json
import re
import time
from contextlib import ExitStack

from wire import ONEWAY, RESPONSE, Connection, Frame, parse_properties, until, write_properties

CASES = []
BROKER, CLUSTER = "broker-a", "DefaultCluster"
BORN_MS = 1234
GRPC_PORT_STEP = 70  # as in run.sh
PULL_CODES = 19, 20, 21  # not 0, and still answers with fields
NOT_SUPPORTED, NOT_FOUND = 3, 22

# Values that no two servers have in common. Only their presence is compared.
UNSTEADY = re.compile(
    r"commitLogOffset|preparedTransactionOffset|tranStateTableOffset|physicOffset|physicSize|indexLastUpdate\w+"
    r"|counter|stateVersion|\w*[tT]ps|delayTime|lagMillis|recallHandle|lmqBefore|\w+TimeStampStr"
)
DAY_MS = 86_400_000


def case(function=None, *, settings="default"):
    """Registers a case. `settings` is "default", "closed" (no automatic topics and groups) or "grpc" (closed too)."""
    if function is None:
        return lambda f: case(f, settings=settings)
    CASES.append((settings, function))
    return function


def now_ms():
    return int(time.time() * 1000)


def masked(key, value):
    if UNSTEADY.fullmatch(key):
        return "<any>"
    if re.fullmatch(r"\d{13}", str(value)) and abs(int(value) - now_ms()) < 100 * DAY_MS:
        return "<time>"
    if isinstance(value, str):
        return re.sub(r"127\.0\.0\.1:\d+", "<address>", re.sub(r"\b[0-9A-F]{32,}\b", "<id>", value))
    return value


def flatten(path, value, into):
    """Every leaf of `value` under a path of its own. An empty object is the same as none."""
    if isinstance(value, dict):
        for key, member in value.items():
            flatten(f"{path}.{key}", member, into)
    elif isinstance(value, list) and any(isinstance(item, dict) for item in value):
        for index, item in enumerate(value):
            flatten(f"{path}.{index}", item, into)
    elif isinstance(value, list):
        into[path] = json.dumps(sorted(masked("", item) for item in value), separators=(",", ":"))
    elif value is not None:
        into[path] = json.dumps(masked(path.rsplit(".", 1)[-1], value))


def names_in(value):
    """The keys of a JSON value at any depth, without the signs of attributes."""
    if isinstance(value, dict):
        return {key.lstrip("+-") for key in value} | names_in(list(value.values()))
    return set().union(*map(names_in, value)) if isinstance(value, list) else set()


class Server:
    """A broker and its nameserver, and what all cases have found out about them."""

    def __init__(self, name, port, nameserver_port, codes):
        self.codes = codes  # the requests that its jars define; None for LedgerMQ
        self.name, self.port, self.nameserver_port = name, port, nameserver_port
        self.grpc_port = port + GRPC_PORT_STEP
        self.seen = {}  # "case/label": {path: value}
        self.used = set()  # "request 10", "request 10 topic", "response 10 msgId", "name TAGS"
        self.refused = set()  # those of the same that a refusal has named


class Peer:
    """One connection of a session."""

    def __init__(self, session, port, **options):
        self.session, self.connection = session, Connection(port, **options)

    def begin(self, code, body=b"", **fields):
        """Sends a request, and returns the function that waits for its answer."""
        names = names_in(body) | set(re.findall(r"[+-]([^=,]+)", fields.get("attributes", "")))
        names |= set(parse_properties(fields.get("properties", fields.get("i", ""))))
        items = {f"request {code} {name}": name for name in fields} | {f"name {name}": name for name in names}
        opaque = self.connection.write(code, fields, body if isinstance(body, bytes) else json.dumps(body).encode())

        def answer():
            frame = self.connection.read(lambda f: f.flag & RESPONSE and f.opaque == opaque)
            server = self.session.server
            if frame.code in (0, NOT_FOUND):
                server.used |= {f"request {code}", *items, *(f"response {code} {name}" for name in frame.fields)}
            else:
                server.refused |= {item for item, name in items.items() if len(name) > 1 and name in frame.remark}
            return frame

        return answer

    def ask(self, code, body=b"", **fields):
        return self.begin(code, body, **fields)()

    def ask_if_defined(self, code, body=b"", **fields):
        """For the nameserver of 4.9, which never answers a request that it does not know."""
        if self.session.server.codes is None or code in self.session.server.codes:
            return self.ask(code, body, **fields)
        return Frame({"code": NOT_SUPPORTED, "opaque": 0, "flag": RESPONSE}, b"")

    def tell(self, code, **fields):
        self.connection.write(code, fields, b"", ONEWAY)
        self.session.server.used |= {f"request {code}", *(f"request {code} {name}" for name in fields)}

    def pushed(self, code):
        """The next request of the server with this code."""
        frame = self.connection.read(lambda f: not f.flag & RESPONSE and f.code == code)
        self.session.server.used |= {f"request {code}", *(f"request {code} {name}" for name in frame.fields)}
        self.session.server.used |= {f"name {name}" for name in parse_properties(frame.fields.get("properties", ""))}
        return frame

    def reply(self, request, body=None):
        self.connection.write(0, {}, json.dumps(body).encode() if body else b"", RESPONSE, request.opaque)

    def heartbeat(self, client, producer=None, consumer=None, topic=None, tags="*"):
        subscription = {"topic": topic, "subString": tags, "expressionType": "TAG", "subVersion": 7, "classFilterMode": False}
        subscription |= {"tagsSet": [], "codeSet": []} if tags == "*" else {"tagsSet": [tags], "codeSet": [ord(tags)]}
        member = {"groupName": consumer, "consumeType": "CONSUME_PASSIVELY", "messageModel": "CLUSTERING"}
        member |= {"consumeFromWhere": "CONSUME_FROM_LAST_OFFSET", "subscriptionDataSet": [subscription], "unitMode": False}
        body = {"clientID": client, "producerDataSet": [{"groupName": producer}] if producer else []}
        return self.ask(34, body | {"consumerDataSet": [member] if consumer else []})


class Session:
    """The case's topic, consumer group and producer group are all called `name`."""

    def __init__(self, server, name):
        self.server, self.name, self.peers = server, name, []
        self.broker, self.nameserver = self.connect(), self.connect(server.nameserver_port)
        self.ask = self.broker.ask
        self.closing = ExitStack()  # what else the case has opened

    def connect(self, port=None):
        self.peers.append(Peer(self, port or self.server.port))
        return self.peers[-1]

    def close(self):
        self.closing.close()
        for peer in self.peers:
            peer.connection.close()

    # ---- observations ----

    def note(self, label, value):
        key = f"{self.name}/{label}"
        assert key not in self.server.seen, f"{key} is noted twice"
        flatten("", value, self.server.seen.setdefault(key, {}))

    def see(self, label, frame, body=None):
        """Notes an answer: its code, fields, and JSON body or what `body` makes of the frame. Remarks are free text."""
        value = {"code": frame.code}
        if frame.code in (0, *PULL_CODES):
            value["fields"] = frame.fields
        if frame.code == 0:
            value["body"] = body(frame) if body else frame.json()
        self.note(label, value)
        return frame

    def see_parked(self, label, frame):
        """For a send of a message that waits. Its offset is one of a queue that all cases share."""
        self.note(label, {"code": frame.code, "fields": frame.fields | {"queueOffset": "<any>"} if frame.code == 0 else {}})
        return frame

    def see_messages(self, label, frame):
        self.server.used |= {f"name {name}" for message in frame.messages() for name in message["properties"]}
        return self.see(label, frame, lambda f: f.messages()).messages()

    def see_stored(self, label, count, topic=None, queue=0):
        """Waits for so many messages in a queue, and notes all that it has."""
        self.await_end(count, topic, queue)
        return self.see_messages(label, self.pull(topic=topic or self.name, queueId=queue))

    # ---- requests that many cases make ----

    def put_topic(self, topic=None, queues=1, **fields):
        usual = {"topic": topic or self.name, "defaultTopic": "TBW102", "readQueueNums": queues, "writeQueueNums": queues}
        return self.ask(17, **usual | {"perm": 6, "topicFilterType": "SINGLE_TAG", "topicSysFlag": 0, "order": False} | fields)

    def topics(self):
        return self.ask(21).json()["topicConfigTable"]

    def put_group(self, **members):
        return self.ask(200, group_config(self.name) | members)

    def groups(self):
        return self.ask(201).json()["subscriptionGroupTable"]

    def send_fields(self, properties=None, **fields):
        usual = {"producerGroup": self.name, "topic": self.name, "defaultTopic": "TBW102", "defaultTopicQueueNums": 1}
        usual |= {"queueId": 0, "sysFlag": 0, "bornTimestamp": BORN_MS, "flag": 0}
        usual |= {"properties": write_properties({"UNIQ_KEY": "unique"} | (properties or {})), "reconsumeTimes": 0}
        return usual | {"unitMode": False, "maxReconsumeTimes": 16, "batch": False} | fields

    def send(self, body=b"body", properties=None, code=310, **fields):
        fields = self.send_fields(properties, **fields)
        if code not in (10, 324):
            fields = dict(zip("abcdefghijklm", fields.values(), strict=True)) | {"n": BROKER}
        return self.ask(code, body, **fields)

    def fill(self, count):
        """Makes the topic, with so many messages that can be read."""
        self.put_topic()
        for number in range(count):
            assert self.send(b"%d" % number, {"TAGS": "ab"[number % 2], "UNIQ_KEY": f"u{number}", "KEYS": "k"}).code == 0
        self.await_end(count)

    def end(self, topic=None, queue=0):
        return int(self.ask(30, topic=topic or self.name, queueId=queue).fields.get("offset", 0))

    def await_end(self, count, topic=None, queue=0):
        """RocketMQ indexes a message after it has answered the send."""
        until(lambda: self.end(topic, queue) >= count, f"{count} messages in {topic or self.name}")

    def pull_fields(self, **fields):
        usual = {"consumerGroup": self.name, "topic": self.name, "queueId": 0, "queueOffset": 0, "maxMsgNums": 32}
        usual |= {"sysFlag": 4, "commitOffset": 0, "suspendTimeoutMillis": 0}
        return usual | {"subscription": "*", "subVersion": 0, "expressionType": "TAG"} | fields

    def pull(self, code=11, **fields):
        return self.ask(code, **self.pull_fields(**fields))

    def queue(self, **fields):
        return {"consumerGroup": self.name, "topic": self.name, "queueId": 0, "bname": BROKER} | fields

    def commit(self, offset, **fields):
        return self.ask(15, **self.queue(commitOffset=offset, **fields))

    def committed(self, **fields):
        return self.ask(14, **self.queue(**fields))


def group_config(name):
    """As Java's tools send it."""
    config = {"groupName": name, "consumeEnable": True, "consumeFromMinEnable": True, "consumeBroadcastEnable": True}
    config |= {"consumeMessageOrderly": False, "retryQueueNums": 1, "retryMaxTimes": 16, "brokerId": 0, "groupSysFlag": 0}
    config |= {"whichBrokerWhenConsumeSlowly": 1, "notifyConsumerIdsChangedEnable": True, "consumeTimeoutMinute": 15}
    return config | {"groupRetryPolicy": {"type": "CUSTOMIZED"}, "attributes": {}}
