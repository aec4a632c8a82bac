#!/usr/bin/env python3
"""mqadmin against a nameserver and three replicas: every verb prints what is there, as a table and as JSON, and says
clearly what is wrong."""

import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers  # noqa: E402
from mqadmin import NAMESRV, PEER_PORT, WAIT_S, admin, await_registered, new_group, rows, start, value  # noqa: E402

MQPERF = os.path.join(os.environ["BIN"], "mqperf")


def test_cluster_and_raft(root):
    group = start(root)
    brokers.until(lambda: all(row["clusterId"] for row in value("clusterList")), "the cluster has an id")
    table = rows(admin("clusterList"), "#Cluster Name #Broker Name #BID #Addr #Version #InTPS(LOAD) #OutTPS(LOAD) "
                 "#Timer(Progress) #PCWait(ms) #Hour #SPACE #ACTIVATED #Cluster Id")
    assert len(table) == 3 and table[0][2] == "0" and table[0][-2] == "true", table
    leader = group.leader()
    assert table[0][3] == f"127.0.0.1:{leader.port}", table
    states = value("raftStatus")
    assert sorted(s["status"]["role"] for s in states) == ["follower", "follower", "leader"], states
    assert len(rows(admin("raftStatus"), "#Broker Name #Self #Addr #Role #Term #Leader #Begin #End #Committed #Applied #Elections")) == 3
    one = value("raftStatus", "-b", f"127.0.0.1:{leader.port}")
    assert one[0]["status"]["self"] == f"n{leader.number}", one


def test_new_group_names_who_is_missing(root):
    group = new_group(root)
    first, second, third = group.replicas
    first.start()
    second.start()
    missing = f"waits for n2 at 127.0.0.1:{PEER_PORT + 2}"
    brokers.until(lambda: missing in first.get("/readyz")[1], "readyz names the third")
    await_registered(2, leaders=0)
    brokers.until(lambda: missing in admin("raftStatus"), "raftStatus as well")
    assert missing in admin("sendMessage", "-t", "T", "-p", "hello", want=1)
    try:
        first.client().put("T", b"hello")
        raise AssertionError("a group that has not begun took a message")
    except brokers.Refused as error:
        assert missing in error.remark, error
    brokers.until(lambda: f'for="n2 at 127.0.0.1:{PEER_PORT + 2}"' in open(first.log).read(), "its log names the third")
    third.start()
    group.wait()
    assert "waits for" not in admin("raftStatus")


def test_transfer_leader(root):
    group = start(root)
    to = (group.leader().number + 1) % 3
    moved = value("transferLeader", "-g", "broker-s", "-t", f"n{to}")
    assert moved["leader"] == f"n{to}", moved
    assert brokers.until(group.leader, "a leader").number == to
    other = value("transferLeader", "-b", f"127.0.0.1:{group.replicas[0].port}")
    assert other["leader"] != f"n{to}", other
    assert "n7" in admin("transferLeader", "-g", "broker-s", "-t", "n7", want=1)
    assert "nobody" in admin("transferLeader", "-g", "nobody", want=1)


def test_topics(root):
    start(root)
    assert "success" in admin("updateTopic", "-c", "DefaultCluster", "-t", "T", "-r", "4", "-w", "3")
    assert "T" in admin("topicList").split() and "T" in value("topicList")
    route = brokers.until(lambda: value("topicRoute", "-t", "T"), "a route")
    assert route["queueDatas"][0]["readQueueNums"] == 4 and route["queueDatas"][0]["writeQueueNums"] == 3, route
    assert len(route["brokerDatas"][0]["brokerAddrs"]) == 3, route
    assert json.loads(admin("topicRoute", "-t", "T")) == route
    assert "broker-s" in admin("topicRoute", "-t", "T", "-l")
    assert len(rows(admin("topicStatus", "-t", "T").split("\n\n")[0], "#Broker Name #QID #Min Offset #Max Offset #Last Updated")) == 4
    assert "success" in admin("deleteTopic", "-t", "T", "-c", "DefaultCluster")
    assert "17" in admin("topicRoute", "-t", "T", want=1)
    assert "elsewhere" in admin("deleteTopic", "-t", "T", "-c", "elsewhere", want=1)


def test_messages(root):
    start(root)
    admin("updateTopic", "-c", "DefaultCluster", "-t", "T", "-r", "2", "-w", "2")
    sent = value("sendMessage", "-t", "T", "-p", "hello", "-k", "k1 k2", "-c", "tag", "-b", "broker-s", "-i", "1")
    assert sent["queueId"] == 1 and sent["queueOffset"] == 0 and sent["result"] == "SEND_OK", sent
    row = rows(admin("sendMessage", "-t", "T", "-p", "x"), "#Broker Name #QID #Send Result #MsgId #OffsetMsgId")[0]
    assert row[2] == "SEND_OK" and value("queryMsgById", "-i", row[4])[0]["body"] == "x", row
    assert "made by the sender" in admin("queryMsgById", "-i", row[3], want=1)
    seen = value("queryMsgById", "-i", sent["offsetMsgId"])[0]
    assert seen["body"] == "hello" and seen["properties"]["TAGS"] == "tag" and seen["topic"] == "T", seen
    text = admin("queryMsgById", "-i", sent["offsetMsgId"], "-f", "UTF-8")
    assert "Keys:                [k1 k2]" in text and "hello" in text, text
    read = value("consumeMessage", "-t", "T", "-b", "broker-s", "-i", "1")
    assert read[0]["msgId"] == sent["msgId"] and read[0]["body"] == "hello", read
    assert len(value("consumeMessage", "-t", "T", "-c", "1")) == 1
    from_offset = ("consumeMessage", "-t", "T", "-b", "broker-s", "-i", "1", "-o")
    assert value(*from_offset, str(len(read) - 1)) == read[-1:] and value(*from_offset, str(len(read))) == []
    assert f"0 to {len(read)}" in admin(*from_offset, str(len(read) + 1), want=1)
    assert "hello" in admin("consumeMessage", "-t", "T")
    status = value("topicStatus", "-t", "T")
    assert status["queues"][1]["maxOffset"] >= 1, status
    assert "offset message id" in admin("queryMsgById", "-i", "xyz", want=1)


def test_consumer_progress(root):
    start(root)
    common = ["-n", NAMESRV, "--json", "--quiet"]
    subprocess.run([MQPERF, "produce", "-t", "T", "-q", "2", "-m", "100", *common], check=True, stdout=subprocess.DEVNULL, timeout=WAIT_S)
    subprocess.run([MQPERF, "subscribe", "-t", "T", "-g", "readers", "-m", "100", "-d", "30", *common], check=True,
                   stdout=subprocess.DEVNULL, timeout=WAIT_S)
    subprocess.run([MQPERF, "produce", "-t", "T", "-m", "10", *common], check=True, stdout=subprocess.DEVNULL, timeout=WAIT_S)
    progress = value("consumerProgress", "-g", "readers")
    assert progress["diffTotal"] == 10, progress
    assert sum(q["consumerOffset"] for q in progress["queues"] if q["topic"] == "T") == 100, progress
    text = admin("consumerProgress", "-g", "readers")
    assert "Consume Diff Total: 10" in text, text
    groups = brokers.until(lambda: [g for g in value("consumerProgress") if g["group"] == "readers"], "the group in the list")
    assert groups[0]["diffTotal"] == 10 and groups[0]["count"] == 0, groups
    assert "nobody" in admin("consumerProgress", "-g", "nobody", want=1)


def test_errors_name_their_cause(root):
    assert "NAMESRV_ADDR" in admin("topicList", "-n", "", want=2, namesrv=False)
    assert "127.0.0.1:1" in admin("topicList", "-n", "127.0.0.1:1", want=1, namesrv=False)
    assert "nonsense" in admin("topicList", "-n", "nonsense", want=2, namesrv=False)
    assert "fly" in admin("fly", want=2)
    assert "-t (topic)" in admin("topicStatus", want=2)
    assert "--wings" in admin("topicList", "--wings", want=2)
    assert "-r zero" in admin("updateTopic", "-t", "T", "-b", "127.0.0.1:1", "-r", "zero", want=1)
    assert "help all" in admin("-h", namesrv=False) and "--topic" in admin("topicRoute", "-h", namesrv=False)


if __name__ == "__main__":
    sys.exit(brokers.run([(n[5:], f) for n, f in list(globals().items()) if n.startswith("test_")]))
