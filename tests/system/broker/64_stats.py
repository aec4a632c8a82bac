#!/usr/bin/env python3
"""Who does what, and how fast: lag and rates in RocketMQ's layout, a stuck queue with its thread, clients that only a
follower knows, and the history of leaders."""

import json
import os
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers  # noqa: E402
import python_client  # noqa: E402
from brokers import HEARTBEAT, OFFSET_PUT, until  # noqa: E402
from mqadmin import NAMESRV, admin, start, value  # noqa: E402

PRODUCERS_OF_GROUP, RUNNING_INFO, CONSUME_DIRECTLY, ALL_PRODUCERS = 204, 307, 309, 328


def join(replica, name, producer_groups=(), consumer_groups=()):
    client = replica.client()
    heartbeat = {"clientID": name, "producerDataSet": [{"groupName": g} for g in producer_groups],
                 "consumerDataSet": [{"groupName": g, "subscriptionDataSet": []} for g in consumer_groups]}
    client.call(HEARTBEAT, body=json.dumps(heartbeat).encode())
    return client


def offset_id(replica, message):
    return "7F000001%08X%016X" % (replica.port, message["position"])


def tables(leader, follower):
    far = join(follower, "10.1.1.1@far", consumer_groups=["readers"])
    for queue in (0, 1, 1, 1, 2):
        far.put("T", b"x", queue)
    far.pull("T", 1, 0, count=2)
    for group, queue in (("readers", 0), ("readers", 1), ("early", 0)):
        far.call(OFFSET_PUT, {"consumerGroup": group, "topic": "T", "queueId": queue, "commitOffset": 0})
    lines = admin("consumerProgress", "-g", "readers", "-s", "true", "--sort", "lag").splitlines()
    row = "%-64s  %-32s  %-4s  %-20s  %-20s  %-20s %-20s %-20s"
    assert lines[0] == row % ("#Topic", "#Broker Name", "#QID", "#Broker Offset", "#Consumer Offset", "#Client IP", "#Diff",
                              "#Inflight") + "#LastTime", lines
    assert lines[1] == row % ("T", "broker-s", 1, 3, 0, "10.1.1.1", 3, 2) + " N/A", lines
    assert lines[3] == row % ("T", "broker-s", 2, 1, "N/A", "N/A", "N/A", "N/A") + " N/A", lines
    assert lines[-2:] == ["Consume Diff Total: 4", "Consume Inflight Total: 2"], lines
    for words, shown in ((["-s"], True), (["-s", "-t", "T"], True), (["--showClientIP=true"], True), (["-s", "false"], False)):
        assert ("10.1.1.1" in admin("consumerProgress", "-n", NAMESRV, "-g", "readers", *words, namesrv=False)) == shown, words
    assert "true or false" in admin("consumerProgress", "-g", "readers", "-s", "yes", want=1)
    assert value("consumerProgress", "-g", "readers")["consumeTps"] > 0
    lines = admin("consumerProgress", "--sort", "lag").splitlines()
    assert lines[2] == "%-64s  %-6d  %-24s %-5s  %-14s  %-7d  %d" % ("early", 0, "OFFLINE", "", "", 0, 1), lines
    flows = [(r["group"], r["accumulation"], r["inMsg24Hour"], r["outMsg24Hour"]) for r in value("statsAll", "-a")]
    assert flows == [("early", 1, 5, 0), ("readers", 4, 5, 2)], flows
    lines = admin("statsAll", "-t", "TBW102").splitlines()
    assert lines[1:] == ["%-64s  %-64s %12d %11.2f %11s %14d %14s" % ("TBW102", "", 0, 0, "", 0, "NO_CONSUMER")], lines
    behind = value("brokerConsumeStats", "-b", f"127.0.0.1:{leader.port}", "-l", "2")["queues"]
    assert [(r["group"], r["queueId"]) for r in behind] == [("readers", 1)], behind


def never_committed(leader):
    """Queues 0 and 1 of N have a message, the others none. The groups are online, and none has a known lag."""
    client = leader.client()
    for queue in (0, 1):
        client.put("N", b"x", queue)
    wishes = [{"topic": topic, "subString": "*"} for topic in ("N", "NoSuchTopic")]
    models = {"done": "CLUSTERING", "half": "CLUSTERING", "never": "CLUSTERING", "each": "BROADCASTING"}
    groups = [{"groupName": g, "messageModel": model, "subscriptionDataSet": wishes} for g, model in models.items()]
    client.call(HEARTBEAT, body=json.dumps({"clientID": "n", "consumerDataSet": groups}).encode())
    for group, queue in (("done", 0), ("done", 1), ("half", 1)):
        client.call(OFFSET_PUT, {"consumerGroup": group, "topic": "N", "queueId": queue, "commitOffset": 1})
    until(lambda: "N" in value("topicList"), "the route")

    def words(*args):
        return [line.split() for line in admin(*args).splitlines() if line]

    counts = {"done": 0, "half": 1, "never": 2}
    cells = {"done": "0", "half": "N/A", "never": "N/A"}
    assert {r["group"]: r["neverCommittedQueues"] for r in value("consumerProgress") if r["group"] in models} == counts | {"each": 0}
    assert {w[0]: w[-1] for w in words("consumerProgress") if w[0] in models} == cells | {"each": "0"}
    flows = [(r["topic"], r["group"], r["neverCommittedQueues"]) for r in value("statsAll") if r["group"] in models]
    assert flows == [("N", group, count) for group, count in counts.items()], flows
    assert {w[1]: w[2] for w in words("statsAll", "-t", "N")[1:]} == cells
    stats = ("brokerConsumeStats", "-b", f"127.0.0.1:{leader.port}")
    queues = [(r["group"], r["queueId"], r["diff"]) for r in value(*stats)["queues"] if r["group"] in counts]
    assert queues == [("done", 0, 0), ("done", 1, 0), ("half", 0, None), ("half", 1, 0), ("never", 0, None), ("never", 1, None)], queues
    assert ["N", "never", "broker-s", "0", "1", "N/A", "N/A", "N/A"] in words(*stats)
    for group, cell in cells.items():
        assert ["Consume", "Diff", "Total:", cell] in words("consumerProgress", "-g", group, "-t", "N"), group
    client.close()


def clients_of_a_follower(leader, follower, pool):
    far = join(follower, "far", ["both", "there"], ["askers"])
    twice = [join(replica, "twice", ["both"]) for replica in (leader, follower)]
    ask = twice[0].call
    table = json.loads(ask(ALL_PRODUCERS)[1])["data"]
    for group, names in (("both", ["far", "twice"]), ("there", ["far"])):
        assert sorted(c["clientId"] for c in table[group]) == names, table
        members = json.loads(ask(PRODUCERS_OF_GROUP, {"producerGroup": group})[1])["connectionSet"]
        assert sorted(c["clientId"] for c in members) == names, members
    stored = far.pull("T", 0, 0)[1]
    fields = {"consumerGroup": "askers", "clientId": "far", "msgId": offset_id(leader, next(brokers.messages(stored)))}
    for code, wanted in ((RUNNING_INFO, b""), (CONSUME_DIRECTLY, stored)):
        answer = pool.submit(ask, code, fields)
        header, body = far.receive()
        assert (header["code"], header["extFields"]["brokerName"], body) == (code, "broker-s", wanted), header
        far.sock.sendall(brokers.frame({"code": 0, "flag": 1, "opaque": header["opaque"]}, b"as it is"))
        assert answer.result()[1] == b"as it is"
    assert "not online" in admin("consumerStatus", "-g", "askers", "-i", "nobody", want=1)


def a_stuck_consumer(ledgermq, leader, pool):
    raw = leader.client()
    raw.put("S", b"poison", properties="UNIQ_KEY\x01POISON\x02", queues=1)
    raw.call(OFFSET_PUT, {"consumerGroup": "slow", "topic": "S", "queueId": 0, "commitOffset": 0})
    until(lambda: "S" in value("topicList"), "the route")
    with ledgermq.Client(NAMESRV) as client:
        consumer = client.consumer("S", group="slow")
        (held,) = consumer.poll(wait=brokers.WAIT_S)
        (stuck,) = until(lambda: value("stuckQueues"), "a stuck queue")
        assert (stuck["group"], stuck["msgId"], stuck["thread"]) == ("slow", "POISON", f"thread-{os.getpid()}"), stuck
        until(lambda: leader.metrics()["ledgermq_stuck_queues"] == 1, "the metric")
        status = admin("consumerStatus", "-g", "slow", "-s")
        assert stuck["clientId"] in status and '"cachedMsgCount":1' in status and "message POISON" in status, status

        message = offset_id(leader, next(brokers.messages(raw.pull("S", 0, 0)[1])))
        directly = ("queryMsgById", "-i", message, "-g", "slow", "-d", stuck["clientId"])
        assert "CONSUME_MESSAGE_DIRECTLY" in admin(*directly, "--dry-run")
        for finish, result in ((lambda m: m.ack(), "CR_SUCCESS"), (lambda m: m.retry(1), "CR_LATER"),
                               (lambda m: consumer.close(), "CR_LATER")):
            said = pool.submit(admin, *directly)
            (again,) = consumer.poll(wait=brokers.WAIT_S)
            assert again.body == held.body and "has not finished" in admin(*directly, want=1)
            finish(again)
            assert "consumeResult=" + result in said.result(), said.result()
    assert value("consumerProgress", "-g", "slow")["diffTotal"] == 1  # none of the three has moved the offset
    until(lambda: not value("stuckQueues"), "who is offline is not stuck")


def a_new_leader(group, old):
    old.kill()
    new = group.wait()
    address = f"127.0.0.1:{new.port}"
    status = value("raftStatus", "-b", address, "--history")[0]["status"]
    assert any(h["id"] == f"n{old.number}" and h["why"] for h in status["history"]), status
    assert status["history"][-1]["servingAt"] and status["disk"]["freeBytes"] > 0, status
    assert f"n{old.number} from " in admin("raftStatus", "-b", address, "--history")
    assert "MiB free" in admin("raftStatus", "-b", address, "--disk")
    assert value("statsAll", "-t", "T")[0]["inMsg24Hour"] == 5


def stats(root):
    group = start(root, queueStuckMs=200)
    leader = group.wait()
    follower = [r for r in group.replicas if r is not leader][-1]
    with ThreadPoolExecutor() as pool:
        tables(leader, follower)
        never_committed(leader)
        clients_of_a_follower(leader, follower, pool)
        a_stuck_consumer(python_client.load(), leader, pool)
    a_new_leader(group, leader)


if __name__ == "__main__":
    sys.exit(brokers.run([("stats", stats)]))
