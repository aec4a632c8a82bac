"""Judges a migration as applications would. It knows nothing of `mqmigrate verify`, and uses only clients' requests."""

import collections
import contextlib
import json
import select

from past import (
    COMMIT,
    END_TRANSACTION,
    GROUPS,
    OFFSETS,
    POP_GROUP,
    PRODUCERS,
    ROLLBACK,
    TOPIC_NAMES,
    TOPICS,
    TRACE_TOPIC,
    bounds,
    pop,
    records,
)
from servers import PUT_TOPIC, brokers, parse_java_json, until

CHECK_TRANSACTION, QUEUES_MAX, HOUR_MS = 39, 4, 3_600_000
TOPIC_FIELDS = ("readQueueNums", "writeQueueNums", "perm")


def table(client, code, member):
    return parse_java_json(client.call(code)[1])[member]


def read_queue(client, topic, queue):
    """The queue's end, and its records by offset."""
    (offset, end), found = bounds(client, topic, queue), {}
    while offset < end:
        try:
            data = client.pull(topic, queue, offset, group="TOOLS_CONSUMER")[1]
        except brokers.Refused as refused:
            if refused.remark != "MESSAGE_WAS_REMOVING":
                raise
            data = b""
        # RocketMQ 4 goes on listing a queue that has wholly expired. For position 0 it then sends bytes of its oldest file.
        is_there = data[20:28] == offset.to_bytes(8, "big") and topic.encode() in data[: int.from_bytes(data[:4], "big")]
        batch = {record.offset: record for record in records(data)} if is_there else {}
        found |= batch
        offset = max(batch, default=offset) + 1
    return offset, found


class View:
    """What a broker shows of the applications' topics. Queues that cannot be pulled show only their end."""

    def __init__(self, client):
        self.topics = {name: [row[field] for field in TOPIC_FIELDS]
                       for name, row in table(client, TOPICS, "topicConfigTable").items()
                       if name in (*TOPIC_NAMES, TRACE_TOPIC) or name.startswith(("%RETRY%", "%DLQ%"))}
        self.groups = {name: row["retryMaxTimes"] for name, row in table(client, GROUPS, "subscriptionGroupTable").items()}
        self.offsets = {key: row for key, row in table(client, OFFSETS, "offsetTable").items()
                        if key.split("@")[0] in self.topics and not key.endswith(("@broadcast", POP_GROUP))}
        self.queues = {(topic, queue): read_queue(client, topic, queue) if queue < readable and permission & 4
                       else (bounds(client, topic, queue)[1], {})
                       for topic, (readable, _, permission) in self.topics.items() for queue in range(QUEUES_MAX)}

    def bodies(self):
        return collections.Counter((topic, record.body) for (topic, _), (_, found) in self.queues.items()
                                   for record in found.values())


def check_offsets(old, new):
    """An offset beyond its queue's end goes back to the beginning."""
    assert new.offsets.keys() == old.offsets.keys(), (old.offsets, new.offsets)
    for key, row in old.offsets.items():
        assert new.offsets[key].keys() == row.keys(), (key, row, new.offsets[key])
        for queue, offset in row.items():
            end, found = old.queues.get((key.split("@")[0], int(queue)), (offset, {}))
            copy = new.offsets[key][queue]
            assert copy == offset if offset <= end else copy <= min(found, default=end), (key, queue, offset, copy)


def check_copy(old, new, with_offsets):
    """Short delays fire meanwhile, so the new queues may be longer."""
    for name in old.topics.keys() - {TRACE_TOPIC}:
        assert new.topics.get(name) == old.topics[name], (name, old.topics[name], new.topics.get(name))
    assert not (new.topics.keys() - old.topics.keys()) & set(TOPIC_NAMES), "a deleted topic is back"
    assert old.groups.items() <= new.groups.items(), (old.groups, new.groups)
    if with_offsets:
        check_offsets(old, new)
    for place, (end, found) in old.queues.items():
        new_end, new_found = new.queues[place]
        assert new_end >= end, (place, end, new_end)
        assert {offset: record for offset, record in new_found.items() if offset < end} == found, place


def answer_checks(past, producer, positions):
    """Answers as the application would. A transaction that it has forgotten with its topic is rolled back."""
    while select.select([producer.sock], [], [], 0)[0]:
        header, data = producer.receive()
        if header["code"] == CHECK_TRANSACTION and not header["flag"] & 1:
            half = next(records(data))
            sent = past.sent.get(half.body)
            is_reopened = half.position > positions.get(half.body, half.position)  # RocketMQ has lost the decision.
            decision = COMMIT if sent and sent.kind != "rolled back" and not is_reopened else ROLLBACK
            fields = {"producerGroup": PRODUCERS, "commitOrRollback": decision, "fromTransactionCheck": "true"}
            producer.send(END_TRANSACTION, header["extFields"] | fields, flag=brokers.ONEWAY)


def check_promises(past, old, port, let_time_pass):
    """Each acknowledged message arrives, no more often than in RocketMQ, and POP consumers get all that they still owe."""
    client, producer = brokers.Client(port), brokers.Client(port)
    for topic in past.topics:  # This shows the queues that a topic has lost.
        client.call(PUT_TOPIC, {"topic": topic, "readQueueNums": QUEUES_MAX, "writeQueueNums": QUEUES_MAX, "perm": 6,
                                "force": "true"})
    view = View(client)
    before = old.bodies() | view.bodies()
    positions = {record.body: record.position for _, found in view.queues.values() for record in found.values()}
    producer.send(brokers.HEARTBEAT, body=json.dumps({"clientID": "p", "producerDataSet": [{"groupName": PRODUCERS}]}).encode())
    let_time_pass(4 * HOUR_MS)
    wanted = {(sent.topic, body) for body, sent in past.sent.items() if sent.kind != "rolled back"}

    def missing():
        answer_checks(past, producer, positions)
        return wanted - View(client).bodies().keys()

    expect_none(missing, "never arrive")
    after = View(client).bodies()
    for body, sent in past.sent.items():
        key = sent.topic, body
        assert after[key] == (max(before[key], 1) if key in wanted else 0), (sent, body[:20], before[key], after[key])

    owed = {(topic, body) for topic, body in wanted if topic in past.popped and body not in past.settled}

    def not_popped():
        for topic in past.popped:
            owed.difference_update((topic, record.body) for record in pop(client, topic, -1, 32, HOUR_MS)[1])
        return owed

    expect_none(not_popped, "are never popped")


def expect_none(find, what):
    with contextlib.suppress(AssertionError):
        until(lambda: not find(), what, 2 * brokers.WAIT_S)
    left = [(topic, body.strip()) for topic, body in find()]
    assert not left, f"these {what}: {left}"
