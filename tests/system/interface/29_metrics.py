#!/usr/bin/env python3
"""/metrics: a new leader goes on with what the last one counted, and docs/reference/metrics.md (--write makes it anew) names all."""

import json
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import HEARTBEAT, OFFSET_PUT, SEND, STEADY, Group, run, until  # noqa: E402
from certificates import Authority  # noqa: E402

PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..", "docs", "reference", "metrics.md")
HEAD = """# Metrics

Brokers serve these Prometheus metrics on `httpPort`; [monitoring](../operate/monitoring.md) has the dashboards and alerts. Every series has the labels
`cluster` and `broker`. RocketMQ's metrics, and all about topics and groups, also have `node_type` and `node_id` (the `brokerName`); the others have
`replica`. Further labels are shown in braces.

A name that ends in `_total` is a counter. Histograms are marked, and all others are gauges. `29_metrics.py --write` generates this page from a running broker.
"""
EACH = """
## `/metrics` of each replica

Counters and histograms start with the process. `ledgermq_tls_*` exist only with [TLS](../security/tls.md), and then on nameservers too.
`ledgermq_archive_*` exist only with an [archive](../operate/archive.md).
"""
LEADER = """
## `/metrics` of the leader

Totals of transactions and dead letters survive failovers and restarts. Throughput counters start with the process, and reset after
an idle day. Lag and state appear here for groups that have members or lag.
"""
TOPICS = """
## `/metrics/topics` of the leader

This endpoint has the lag and state of all other groups, and these metrics:
"""
QUEUES = """
## `/metrics/queues` of the leader

`?topic=T&group=G` filters any of the three endpoints.
"""
# Not in the replicated state, or changing as time goes by.
FLEETING = re.compile("_seconds|_millis|_latency|_storage_|_(in|out)_total|_connections|_inflight|_ready")
BACK, END, POP, UPDATE_QUOTA = 36, 37, 200050, 30070
COMMIT, ROLLBACK = 8, 12


def families(text):
    """{name: (kind, words, its labels beyond the usual ones)}"""
    found = {}
    for line in text.splitlines():
        if line.startswith("# HELP "):
            name, words = line.split(" ", 3)[2:]
        elif line.startswith("# TYPE "):
            found[name] = line.split()[3], words, set()
        elif "{" in line:
            labels = {pair.split("=")[0] for pair in line[line.index("{") + 1 : line.rindex("}")].split(",")}
            found[name][2].update(labels - {"cluster", "broker", "replica", "node_type", "node_id", "le"})
    return found


def table(found):
    labels = {name: "{" + ",".join(sorted(own)) + "}" if own else "" for name, (_, _, own) in found.items()}
    misnamed = [name for name, (kind, _, _) in found.items() if (kind == "counter") != name.endswith("_total")]
    assert not misnamed, f"the names of counters, and no others, end in _total: {misnamed}"
    rows = (f"| `{name}{labels[name]}`{' (histogram)' * (kind == 'histogram')} | {words} |"
            for name, (kind, words, _) in found.items())
    return "\n| Name | Meaning |\n|---|---|\n" + "\n".join(rows) + "\n"


def group_rows(replica):
    """{row: value} of what belongs to the group; without what changes as time goes by."""
    lines = [line for line in replica.get("/metrics")[1].splitlines() if line and line[0] != "#"]
    first = next((i for i, line in enumerate(lines) if line.startswith("rocketmq_")), len(lines))
    rows = {line.rpartition(" ")[0]: int(line.split()[-1]) for line in lines[first:]}
    return {k.replace(f'replica="n{replica.number}"', ""): v for k, v in rows.items() if not FLEETING.search(k)}


def live(client):
    """Something of everything that is counted."""
    client.call(UPDATE_QUOTA, {"subject": "Topic:T", "messagesPerSecond": 1000, "bytesPerSecond": 0, "connections": 0})
    fields = {"a": "p", "b": "T", "c": "TBW102", "d": 4, "e": 0, "f": 4, "g": 1, "h": 0, "j": 0, "i": "TRAN_MSG\x01true\x02"}
    for decision in (COMMIT, COMMIT, ROLLBACK, None):
        half, _ = client.call(SEND, fields, b"half")
        if decision:
            at = {"commitLogOffset": int(half["msgId"][16:], 16), "tranStateTableOffset": half["queueOffset"]}
            client.call(END, at | {"producerGroup": "p", "commitOrRollback": decision})
    for level in (18, 18, 17):
        client.put("T", b"later", properties=f"DELAY\x01{level}\x02")
    client.put("T", b"later", properties="TIMER_DELAY_SEC\x013600\x02")
    client.put("T", b"poison", queue=1)
    _, data = client.pull("T", 1, 0, group="g")
    dead = {"offset": int.from_bytes(data[28:36], "big"), "group": "g", "delayLevel": -1, "originTopic": "T"}
    client.call(BACK, dead)
    client.call(OFFSET_PUT, {"consumerGroup": "g", "topic": "T", "queueId": 1, "commitOffset": 0})
    client.call(POP, {"consumerGroup": "pops", "topic": "T", "queueId": 1, "maxMsgNums": 1, "invisibleTime": 3600000})


def expect(rows):
    def one(name, label=""):
        found = [v for k, v in rows.items() if k.startswith(name + "{") and label in k]
        assert len(found) == 1, (name, label, rows)
        return found[0]

    assert [one("rocketmq_timing_messages", f'delay_level="{x}"') for x in (18, 17, 16, "timer")] == [2, 1, 0, 1], rows
    assert one("rocketmq_half_messages", 'producer_group="p"') == 1
    assert one("rocketmq_commit_messages_total") == 2 and one("rocketmq_rollback_messages_total") == 1
    assert one("rocketmq_send_to_dlq_messages_total", 'consumer_group="g"') == 1


def expect_busy_threads_and_stages(text):
    def grown(name):
        return {label for label, value in re.findall(name + r'\{.*"(\w+)"\} (\S+)', text) if float(value) > 0}

    assert grown("ledgermq_thread_busy_seconds_total") >= {"loop", "flush", "meta", "archive"}, text
    assert grown("ledgermq_send_stage_seconds_count") >= {"admit", "commit", "apply"}, text


def metrics(root):
    files = Authority(root).namesrv()
    tls = {"tls.server.certPath": files.cert, "tls.server.keyPath": files.key, "tls.server.trustCertPath": files.ca}
    os.mkdir(f"{root}/archive")
    archive = {"archiveUrl": f"file://{root}/archive", "archiveIntervalMs": 100}
    group = Group(root, 3, transactionTimeOut=60000, checkpointMs=10, queueNobodyMs=3600000, **STEADY, **tls, **archive)
    leader = group.start()
    client = leader.client()
    heartbeat = {"clientID": "c", "producerDataSet": [{"groupName": "p"}], "consumerDataSet": [{"groupName": "g"}]}
    client.call(HEARTBEAT, body=json.dumps(heartbeat).encode())
    live(client)
    until(lambda: "ledgermq_topic_archived_bytes" in leader.get("/metrics/topics")[1], "a topic is archived")
    rows = group_rows(leader)
    expect(rows)
    expect_busy_threads_and_stages(leader.get("/metrics")[1])
    everything, follower = families(leader.get("/metrics")[1]), next(r for r in group.replicas if r is not leader)
    each = families(follower.get("/metrics")[1])
    assert not group_rows(follower), "a follower speaks for the group"
    page = HEAD + EACH + table(each) + LEADER + table({k: v for k, v in everything.items() if k not in each})
    for head, path in ((TOPICS, "/metrics/topics"), (QUEUES, "/metrics/queues")):
        assert follower.get(path) == (200, "")
        page += head + table({k: v for k, v in families(leader.get(path)[1]).items() if k not in everything})
    if WRITE:
        with open(PAGE, "w", encoding="utf-8") as f:
            f.write(page)
    with open(PAGE, encoding="utf-8") as f:
        assert f.read() == page, "docs/reference/metrics.md is stale: run tests/system/interface/29_metrics.py --write"
    leader.kill()
    leader = until(group.leader, "another leader")
    assert group_rows(leader) == rows, (group_rows(leader), rows)
    for r in group.running():
        r.kill()
    leader = group.start()  # from the checkpoints, and what the log has behind them
    assert group_rows(leader) == rows, (group_rows(leader), rows)


if __name__ == "__main__":
    WRITE = "--write" in sys.argv
    sys.argv = [x for x in sys.argv if x != "--write"]
    sys.exit(run([("metrics", metrics)]))
