#!/usr/bin/env python3
"""The operator's verbs of mqadmin against two broker groups and two nameservers, and what all verbs share: --dry-run,
--watch, the manual and completion."""

import json
import os
import pathlib
import re
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers  # noqa: E402
from mqadmin import MQADMIN, MQNAMESRV, NAMESRV, NAMESRV_PORT, PEER_PORT, PORT, admin, rows, start, value  # noqa: E402

CLUSTER = ("-c", "DefaultCluster")
NOBODY = "127.0.0.1:1"
GET_KV, GET_TOPIC = 101, 351


def at(replica):
    return "-b", f"127.0.0.1:{replica.port}"


def two_groups(root):
    """The leaders of broker-s, which has three replicas, and of broker-t, which has one."""
    group = start(root)
    single = brokers.Replica(root, 3, port=PORT, peer_port=PEER_PORT, namesrvAddr=NAMESRV, brokerName="broker-t", dLegerSelfId="n0").start()
    brokers.until(lambda: sum(r["brokerId"] == 0 for r in value("clusterList")) == 2, "two leaders")
    return group.wait(), single


def topic_at(replica, topic):
    try:
        return json.loads(replica.client().call(GET_TOPIC, {"topic": topic})[1])
    except brokers.Refused:
        return None


def routed(topic, groups):
    brokers.until(lambda: topic in value("topicList") and len(value("topicRoute", "-t", topic)["queueDatas"]) == groups, f"route of {topic}")


def written(root, content):
    path = pathlib.Path(root, "list.json")
    path.write_text(json.dumps(content))
    return str(path)


def exported(root, *args):
    return json.loads(pathlib.Path(value(*args, "-f", f"{root}/new/dir")[0]["at"]).read_text())


def heartbeat(replica, client_id):
    subscription = {"topic": "T", "subString": "a || b", "expressionType": "TAG", "subVersion": 1}
    consumer = {"groupName": "G", "consumeType": "CONSUME_PASSIVELY", "messageModel": "CLUSTERING",
                "consumeFromWhere": "CONSUME_FROM_FIRST_OFFSET", "subscriptionDataSet": [subscription]}
    client = replica.client()
    client.call(brokers.HEARTBEAT, body=json.dumps({"clientID": client_id, "consumerDataSet": [consumer], "producerDataSet": [{"groupName": "P"}]}).encode())
    return client


def test_topics(root):
    s, t = two_groups(root)
    assert len(value("updateTopic", *CLUSTER, "-t", "T", "-r", "2", "-w", "2", "-o", "true", "-a", "+durability=strict")) == 3
    admin("updateTopic", *at(s), "--Topic=T", "-r", "3", "-w", "3", "-o", "true")
    assert value("updateOrderConf", "-t", "T", "-m", "get") == {"orderConf": "broker-s:3;broker-t:2"}
    routed("T", 2)
    assert admin("topicClusterList", "-t", "T") == "DefaultCluster\n"
    shares = lambda: [[q["brokerName"][-1] + str(q["queueId"]) for q in share] for share in value("allocateMQ", "-t", "T", "-i", "x,y")["result"].values()]
    brokers.until(lambda: shares() == [["s0", "s1", "s2"], ["t0", "t1"]], "five queues, shared")

    sent = value("sendMessage", "-t", "T", "-p", "x", "-b", "broker-s", "-i", "1")
    index = value("queryCq", "-t", "T", "-q", "1", "-i", "0")
    assert index["maxQueueIndex"] == 1 and index["queueData"][0]["physicOffset"] == int(sent["offsetMsgId"][16:], 16), index

    before = [topic_at(r, "T") for r in (s, t)]
    assert admin("updateTopicPerm", *CLUSTER, "-t", "T", "-p", "4").count("from 6 to 4") == 2
    assert [topic_at(r, "T") for r in (s, t)] == [config | {"perm": 4} for config in before]
    admin("updateTopicList", *at(t), "-f", written(root, [{"topicName": n, "readQueueNums": 1, "writeQueueNums": 1, "perm": 6} for n in "AB"]))
    admin("updateTopicPerm", *CLUSTER, "-t", "A", "-p", "2")
    assert topic_at(t, "A")["perm"] == 2 and not topic_at(s, "A")
    assert "Missing" in admin("updateTopicPerm", *CLUSTER, "-t", "Missing", "-p", "2", want=1)
    assert "array" in admin("updateTopicList", *CLUSTER, "-f", written(root, {}), want=1)

    topics = exported(root, "exportMetadata", *CLUSTER)["topicConfigTable"]
    assert {name: config["readQueueNums"] for name, config in topics.items()} == {"A": 1, "B": 1, "T": 5}, topics
    assert "/dev/null/x" in admin("exportMetadata", *CLUSTER, "-f", "/dev/null/x", want=1)


def test_groups_and_connections(root):
    s, t = two_groups(root)
    admin("updateSubGroup", *CLUSTER, "-g", "G", "-r", "3", "-d", "true", "-p", '{"type":"CUSTOMIZED"}')
    configs = [row["config"] for row in value("getConsumerConfig", "-g", "G")]
    assert [(c["retryMaxTimes"], c["consumeBroadcastEnable"], c["groupRetryPolicy"]["type"]) for c in configs] == [(3, True, "CUSTOMIZED")] * 2
    assert f"{'retryMaxTimes':40}=  3\n" in admin("getConsumerConfig", "-g", "G")
    assert "-s yes" in admin("updateSubGroup", *CLUSTER, "-g", "G", "-s", "yes", want=1)
    odd = {"groupName": "H", "note": 'a\\"{,[\\', "empty": {}}
    admin("updateSubGroupList", *at(t), "-f", written(root, [odd]))
    assert [row["brokerName"] for row in value("getConsumerConfig", "-g", "H")] == ["broker-t"]
    assert odd.items() <= exported(root, "exportMetadata", *at(t), "-g")["subscriptionGroupTable"]["H"].items()
    admin("updateTopic", *CLUSTER, "-t", "T")
    for mode in "POP", "PULL":
        admin("setConsumeMode", *CLUSTER, "-t", "T", "-g", "G", "-m", mode)
        assert [row["mode"] for row in value("getConsumeMode", *CLUSTER, "-g", "G")] == [mode, mode]
    assert "POP" in admin("setConsumeMode", *CLUSTER, "-t", "T", "-g", "G", "-m", "PUSH", want=1)

    routed("T", 2)
    assert "not online" in admin("consumerConnection", "-g", "G", want=1)
    clients = [heartbeat(t, name) for name in ("one", "two\x1b[2J")]
    table = rows(admin("consumerConnection", "-g", "G"), "#ClientId #ClientAddr #Language #Version #User")
    assert sorted((row[0], row[3]) for row in table[:2]) == [("one", "V4_9_3"), ("two\\u001b[2J", "V4_9_3")], table
    assert value("consumerConnection", "-g", "G", *at(t))["subscriptions"][0]["subString"] == "a || b"
    assert len(value("producerConnection", "-g", "P", "-t", "T")) == 2
    assert "producer group (P) instance : clientId=one," in admin("producer", *at(t))
    report = exported(root, "exportMetrics", *CLUSTER)["evaluateReport"]["broker-t"]
    assert report["runtimeVersion"]["clientInfo"] == ["JAVA%V4_9_3"] and report["runtimeQuota"]["groupSize"] == 2, report

    brokers.until(lambda: topic_at(t, "%RETRY%G"), "the retry topic")
    for client in clients:
        client.close()
    admin("deleteSubGroup", *CLUSTER, "-g", "G", "-r", "true")
    assert "G" in admin("getConsumerConfig", "-g", "G", want=1) and not topic_at(t, "%RETRY%G")


def test_brokers(root):
    s, t = two_groups(root)
    assert len(value("brokerStatus", *CLUSTER)) == 4 and f"{'brokerActive':32}: true\n" in admin("brokerStatus", *at(t))
    admin("updateBrokerConfig", *CLUSTER, "-k", "fileReservedTime", "-v", "99")
    brokers.until(lambda: [r["settings"]["fileReservedTime"] for r in value("getBrokerConfig", *CLUSTER)] == ["99"] * 4, "all have it")
    assert admin("updateBrokerConfig", *CLUSTER, "-k", "fileReservedTime", "-v", "98\nfileReservedTime=97", want=1).count("answered") == 2
    assert exported(root, "exportConfigs", *CLUSTER)["clusterScale"] == {"namesrvSize": 1, "masterBrokerSize": 2, "slaveBrokerSize": 2}
    for verb in ("deleteExpiredCommitLog", "cleanExpiredCQ", "cleanUnusedTopic"):
        assert admin(verb) == "success\n"

    routed("broker-s", 1)
    routed("broker-t", 1)
    assert [(row["sent"], row["failed"]) for row in value("clusterRT", "-a", "2", "-s", "1")] == [(2, 0)] * 2
    assert len(value("sendMsgStatus", "-b", "broker-t", "-c", "1", "-s", "2")["sends"]) == 1
    assert rows(admin("checkMsgSendRT", "-t", "broker-t", "-a", "1", "-s", "3"), "#Broker Name #QID #Send Result #RT")[0][2] == "true"
    assert t.client().read_all("broker-t") == [b"a", b"a", b"aa", b"aaa"]
    assert "misspelt" in admin("sendMsgStatus", "-b", "misspelt", want=1)

    brokers.until(lambda: admin("haStatus", *CLUSTER).split().count("OK") == 2, "two followers keep up")
    brokers.until(lambda: "#SyncStateSetNums\t3" in admin("getSyncStateSet", "-b", "broker-s"), "three in the set")
    to = (s.number + 1) % 3
    assert value("electMaster", "-a", NOBODY, *CLUSTER, "-bn", "broker-s", "-b", str(to + 1))["leader"] == f"n{to}"
    assert "#CommitLogMaxOffset" in admin("haStatus", *at(s))


def test_nameservers(root):
    start(root)
    port = NAMESRV_PORT + 1
    args = [MQNAMESRV, "-D", f"listenPort={port}", "-D", "listenHost=127.0.0.1", "-D", f"kvConfigPath={root}/kv2.json"]
    brokers.PROCESSES.append(subprocess.Popen(args, stderr=subprocess.DEVNULL))
    both = f"{NAMESRV};127.0.0.1:{port}"
    brokers.until(lambda: subprocess.run([MQADMIN, "getNamesrvConfig", "-n", both], capture_output=True).returncode == 0, "both run")

    key = ("-s", "ORDER_TOPIC_CONFIG", "-k", "T")
    assert NOBODY in admin("updateKvConfig", *key, "-v", "a:1", "-n", f"{NOBODY};{both}", namesrv=False, want=1)
    for each in (NAMESRV_PORT, port):  # although the first one has failed
        assert brokers.Client(each).call(GET_KV, {"namespace": key[1], "key": "T"})[0]["value"] == "a:1"
    for delete in (("deleteKvConfig", *key), ("updateOrderConf", "-t", "T", "-m", "delete")):
        admin("updateOrderConf", "-t", "T", "-m", "put", "-v", "a:1;b:22")
        assert "[a:1;b:22]" in admin("updateOrderConf", "-t", "T", "-m", "get")
        admin(*delete)
        admin("updateOrderConf", "-t", "T", "-m", "get", want=1)
    for order in ("", "a", "a:", ":1", "a:1;b", "a:1x"):
        assert "-v" in admin("updateOrderConf", "-t", "T", "-m", "put", "-v", order, want=1)

    admin("updateNamesrvConfig", "-k", "orderMessageEnable", "-v", "true", "-n", both, namesrv=False)
    assert admin("getNamesrvConfig", "-n", both, namesrv=False).count(f"{'orderMessageEnable':50}=  true\n") == 2
    routed("broker-s", 1)
    for verb, writable in (("wipeWritePerm", 0), ("addWritePerm", 2)):
        # Repeated: a registration of the new group may come between, and set the permission anew.
        brokers.until(lambda: admin(verb, "-b", "broker-s") and value("topicRoute", "-t", "broker-s")["queueDatas"][0]["perm"] & 2 == writable, verb)


def test_dry_run_changes_nothing(root):
    leader = start(root, storePathBackup=f"{root}/backups").wait()
    admin("updateTopic", *CLUSTER, "-t", "T")
    admin("updateSubGroup", *CLUSTER, "-g", "G")
    admin("updateOrderConf", "-t", "T", "-m", "put", "-v", "a:1")
    leader.client().put("%DLQ%G", b"dead", properties="RETRY_TOPIC\x01T\x02", queues=1)
    for topic in ("T", "%DLQ%G", "broker-s"):
        routed(topic, 1)
    other = (leader.number + 1) % 3
    lines = f"""
        updateTopic -c DefaultCluster -t T -r 1 -w 1 -o true
        updateTopicPerm -c DefaultCluster -t T -p 4
        deleteTopic -c DefaultCluster -t T
        updateSubGroup -c DefaultCluster -g G -s false
        deleteSubGroup -c DefaultCluster -g G
        updateBrokerConfig -c DefaultCluster -k fileReservedTime -v 1
        updateNamesrvConfig -k orderMessageEnable -v true
        deleteKvConfig -s ORDER_TOPIC_CONFIG -k T
        wipeWritePerm -b broker-s
        sendMessage -t T -p x
        checkMsgSendRT -t T
        clusterRT -i 1
        transferLeader -g broker-s -t n{other}
        removeReplica -g broker-s -r n{other}
        backup -b 127.0.0.1:{leader.port} -d copy
        backup -g broker-s -o {root}/backups/copy"""

    def everything():
        return (value("topicRoute", "-t", "T")["queueDatas"], value("topicStatus", "-t", "T")["queues"], value("getConsumerConfig", "-g", "G"),
                value("getNamesrvConfig"), value("getBrokerConfig", *at(leader)), value("updateOrderConf", "-t", "T", "-m", "get"),
                leader.status()["members"], os.path.exists(f"{root}/backups/copy"))

    before = everything()
    for line in lines.strip().splitlines():
        assert value(*line.split(), "--dry-run")["wouldSend"], line
    text = admin("deleteTopic", *CLUSTER, "-t", "T", "--dry-run")
    assert "DELETE_TOPIC_IN_BROKER" in text and "DELETE_TOPIC_IN_NAMESRV" in text and "success" not in text, text
    assert "-p wants a value" in admin("sendMessage", "-t", "T", "-p", "--dry-run", want=2)
    assert value("dlqResend", "-g", "G", "-i", "all", "-t", "T", "--dry-run") == {"resendable": 1}
    assert everything() == before
    assert len(value("dlqResend", "-g", "G", "-i", "all", "-t", "T")) == 1


def test_watch_outlives_errors_and_ends_with_its_reader(root):
    watcher = subprocess.Popen([MQADMIN, "clusterList", "-n", NAMESRV, "--json", "--watch", "1"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    brokers.PROCESSES.append(watcher)
    assert "cannot reach" in watcher.stderr.readline()
    start(root)
    brokers.until(lambda: len(json.loads(watcher.stdout.readline())) == 3, "the watcher sees the group")
    watcher.stdout.close()
    assert watcher.wait(brokers.WAIT_S) == 0
    assert "--watch" in admin("deleteTopic", "--watch", "1", want=2) and "--watch 0" in admin("topicList", "--watch", "0", want=2)


def test_manual_and_completion(root):
    page = {name: admin("help", name, namesrv=False) for name in ("markdown", "man", "bash", "zsh")}
    names = re.findall(r"^   (\w+(?: \w+)?)  ", admin("help", "all", namesrv=False), re.M)
    verbs = re.findall(r"^(\w+)\) _arguments", page["zsh"], re.M)
    assert len(set(names)) == len(names) == len(verbs) > 50
    assert re.findall(r"^\.SS (.+)", page["man"], re.M) == names
    introduction, *sections = page["markdown"].split("### ")
    sections = dict(section.split("\n", 1) for section in sections)
    option = re.compile(r"^- `-(.)`, `--([\w-]+)", re.M)
    common = {name: letter for letter, name in option.findall(introduction)}

    def documented(name):
        """Returns the options that a reader of the reference finds for a subcommand."""
        takes = sections[name].split("\n")[1].partition(" Takes ")[2]
        base = re.search(r"the options of `([\w ]+)`", takes)
        return [*(documented(base[1]) if base else ()), *option.findall(sections[name]),
                *((common[taken], taken) for taken in re.findall(r"`--([\w-]+)`", takes))]

    for name, man in zip(names, page["man"].split("\n.SS ")[1:], strict=True):
        options = re.findall(r"^\\fB\\-(.)\\fR, \\fB\\-\\-([\w-]+)", man, re.M)
        assert len({"n", "h", *(letter for letter, _ in options)}) == len(options) + 2, man
        assert sorted(documented(name)) == sorted(options), name
    assert page["markdown"].count("`--cluster VALUE`: the cluster (the only one)") == 1

    def complete(*words):
        script = page["bash"] + 'COMP_LINE="mqadmin $*"; COMP_POINT=${#COMP_LINE}; _mqadmin "$0"; echo "${COMPREPLY[@]}"'
        return subprocess.check_output(["bash", "-c", script, MQADMIN, *words], text=True).split()

    nouns = "topic", "group", "message", "dlq", "timer", "tx", "user", "role", "quota", "cluster", "profile"
    assert complete("") == ["help", "version", *nouns, *(verb for verb in verbs if not verb.startswith(nouns))]
    assert complete("topicR") == ["topicRoute"]
    assert complete("deleteTopic", "-t", "T", "--d") == ["--discard", "--dry-run"] and complete("importMessages", "-f", "") == []
    assert "user create" in admin("updateAclConfig", want=1) and "transferLeader" in admin("getControllerConfig", want=1)
    assert page["markdown"] == pathlib.Path(brokers.TOP, "docs/reference/mqadmin.md").read_text(), "run: mqadmin help markdown >docs/reference/mqadmin.md"


if __name__ == "__main__":
    sys.exit(brokers.run([(n[5:], f) for n, f in list(globals().items()) if n.startswith("test_")]))
