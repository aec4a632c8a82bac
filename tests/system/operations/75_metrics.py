#!/usr/bin/env python3
"""The metrics of topics, groups and queues: their values, the page that each is on, and what is left out first."""

import json
import os
import re
import socket
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import HEARTBEAT, OFFSET_PUT, Group, run, until  # noqa: E402

TOPIC_PUT, SETTINGS_PUT = 17, 25
LAG, STATE = "rocketmq_consumer_lag_messages", "ledgermq_group_state"


class Page:
    def __init__(self, replica, path="/metrics"):
        status, text = replica.get(path)
        assert status == 200, text
        lines = re.findall(r"^(\w+)\{(.*)\} (\S+)$", text, re.M)
        self.rows = [(name, dict(re.findall(r'(\w+)="(.*?)"', labels)), float(value)) for name, labels, value in lines]
        self.series = {line[:2] for line in lines}
        assert len(self.series) == len(lines), "a series is there twice"

    def by(self, label, name, **only):
        return {labels[label]: value for n, labels, value in self.rows if n == name and only.items() <= labels.items()}

    def states(self):
        return {labels["consumer_group"]: labels["state"] for name, labels, _ in self.rows if name == STATE}


def commit(client, group, offset, topic="T"):
    client.call(OFFSET_PUT, {"consumerGroup": group, "topic": topic, "queueId": 0, "commitOffset": offset})


def make_topic(client, name, queues, **more):
    client.call(TOPIC_PUT, {"topic": name, "readQueueNums": queues, "writeQueueNums": queues, "perm": 6} | more)


def values(root):
    leader = Group(root, 1, queueStuckMs=3600000, queueNobodyMs=100).start()
    client = leader.client()
    make_topic(client, "T", 2, attributes="+message.type=FIFO")
    models = {"busy": "CLUSTERING", "new": "CLUSTERING", "radio": "BROADCASTING"}
    consumers = [{"groupName": g, "messageModel": m, "subscriptionDataSet": [{"topic": "T", "subString": "*"}]} for g, m in models.items()]
    client.call(HEARTBEAT, body=json.dumps({"clientID": "c", "producerDataSet": [{"groupName": "p"}], "consumerDataSet": consumers}).encode())
    client.put("T", b"x")
    smallest = len(client.pull("T", 0, 0, group="radio")[1])
    commit(client, "gone", 0)
    until(lambda: Page(leader).states()["gone"] == "nobody", "the first message has waited for queueNobodyMs")
    sizes = [1024, 1025, 4096, 4097]
    for size in sizes:
        client.put("T", b"x" * (size - smallest + 1))
    client.put("Later", b"x", properties="DELAY\x0118\x02")
    commit(client, "busy", 0)
    commit(client, "idle", 5)
    _, given = client.pull("T", 0, 0, count=2, group="busy")

    main, rest = Page(leader), Page(leader, "/metrics/topics")
    assert [name for name, _ in main.series & rest.series] == ["ledgermq_metrics_left_out"]
    assert main.by("topic", "rocketmq_messages_in_total") == {"T": 5}
    assert main.by("message_type", "rocketmq_throughput_in_total") == {"fifo": smallest + sum(sizes)}
    assert list(rest.by("le", "rocketmq_message_size_bucket").values()) == [2, 4, 5, 5, 5, 5, 5]
    assert main.by("consumer_group", "rocketmq_messages_out_total") == {"busy": 2, "radio": 1}
    assert main.by("consumer_group", "rocketmq_throughput_out_total") == {"busy": len(given), "radio": smallest}
    assert main.by("consumer_group", LAG) == {"busy": 5, "gone": 5} and rest.by("consumer_group", LAG) == {"idle": 0}
    assert main.states() == {"busy": "fine", "gone": "nobody", "new": "neverCommitted"} and rest.states() == {"idle": "fine"}
    busy = {name.removeprefix("rocketmq_consumer_"): value for name, labels, value in main.rows if labels.get("consumer_group") == "busy"}
    assert (busy["inflight_messages"], busy["ready_messages"], busy["connections"]) == (2, 3, 1), busy
    assert busy["lag_latency_milliseconds"] == busy["lag_latency"] >= busy["queueing_latency"] + 100, busy
    assert main.by("version", "rocketmq_producer_connections", language="java") == {"v4_9_3": 1}

    queues = Page(leader, "/metrics/queues?topic=T&group=busy")
    assert queues.by("queue", "ledgermq_queue_end_offset") == {"0": 5, "1": 0}
    assert queues.by("consumer_group", "ledgermq_queue_lag_messages") == {"busy": 5}
    for query, word in (("topic=a%22b", "topic"), ("group=" + "g" * 121, "group")):
        status, text = leader.get("/metrics/queues?" + query)
        assert status == 400 and word in text, text

    client.call(SETTINGS_PUT, body=b"metricsSeriesMax=1")
    least = Page(leader)
    assert least.states() == {"gone": "nobody"}
    # The series of holders come and go with retention's surveys.
    before, after = (sum(not name.startswith("ledgermq_holder_") for name, _, _ in page.rows) for page in (main, least))
    assert least.by("broker", "ledgermq_metrics_left_out") == {"broker-s": before - after}


def impatient_askers(root):
    """More than may wait at a time; some leave before their answer, and the broker stops before that of the others."""
    leader = Group(root, 1).start()
    client = leader.client()
    make_topic(client, "Wide", 10000)
    for i in range(10):
        commit(client, f"g{i}", 0, "Wide")

    def crowd():
        askers = [socket.create_connection(("127.0.0.1", leader.http)) for _ in range(12)]
        for asker in askers:
            asker.sendall(b"GET /metrics HTTP/1.1\r\n\r\n")
        return askers

    for asker in crowd():
        asker.close()
    until(lambda: leader.get("/metrics/queues")[0] == 200, "there is room again")
    assert crowd()[-1].recv(12) in (b"HTTP/1.1 503", b"HTTP/1.1 200")
    leader.stop()


if __name__ == "__main__":
    sys.exit(run([("values", values), ("impatient_askers", impatient_askers)]))
