#!/usr/bin/env python3
"""Brokers answer in the place of the nameservers: for all groups, through elections, restarts and the loss of a group."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import brokers  # noqa: E402
import mqadmin  # noqa: E402
from brokers import Client, Group, run, until  # noqa: E402
from hang_guard import guard  # noqa: E402
from selection import long_case

PORT, PEER_PORT, NAMESRV_PORT, DOOR_PORT = 21800, 32700, 21790, 21791
CREATE_TOPICS, GET_KV, ROUTE, CLUSTER, ALL_TOPICS, CLUSTER_TOPICS, ABSENT = 18, 101, 105, 106, 206, 224, 30016
FAILED, NOT_SUPPORTED, NO_TOPIC = 1, 3, 17


def new_group(root, place, name, count=1, **settings):
    """Its logs lie in root, where a failed test shows them."""
    directory = os.path.join(root, f"{name}-{len(os.listdir(root))}")
    os.mkdir(directory)
    group = Group(directory, count, port=PORT + 100 * place, peer_port=PEER_PORT + 10 * place, brokerName=name, **brokers.STEADY | settings)
    for r in group.replicas:
        r.log = f"{directory}-n{r.number}.log"
    return group


def start_nameserver(root):
    with open(os.path.join(root, "namesrv.log"), "ab") as log:
        args = [mqadmin.MQNAMESRV, "-D", f"listenPort={NAMESRV_PORT}", "-D", "listenHost=127.0.0.1", "-D", f"kvConfigPath={root}/kv.json"]
        brokers.PROCESSES.append(subprocess.Popen(args, stderr=log, stdout=log))
    return brokers.PROCESSES[-1]


def leader_of(group):
    return until(group.leader, "one leader, known to all")


def start_all(*groups):
    for group in groups:
        for r in group.replicas:
            r.start()
    for group in groups:
        leader = leader_of(group)
        until(lambda: leader.settings["brokerName"] in holders(leader, "TBW102"), "the template topic")


def address(replica):
    return f"127.0.0.1:{replica.port}"


def ask(port, code, **fields):
    """(code, whether it is whole, the body or else the remark)."""
    client = Client(port)
    client.send(code, fields)
    header, body = client.receive()
    client.close()
    marks = header.get("extFields") or {}
    assert port == NAMESRV_PORT or marks["lmqBroker"] == "true", header
    said = json.loads(re.sub(rb"([{,])(\d+):", rb'\1"\2":', body)) if body else header.get("remark")
    return header["code"], marks.get("lmqWhole") == "true", said


def whole(replica, code, **fields):
    """The next answer that is whole. On a busy machine a replica may be late for one."""
    return until(lambda: (answer := ask(replica.port, code, **fields))[1] and answer, f"a whole answer to {code} {fields}")


def masters(route):
    return {b["brokerName"]: b["brokerAddrs"]["0"] for b in route["brokerDatas"]}


def holders(replica, topic):
    code, _, route = whole(replica, ROUTE, topic=topic)
    return sorted(masters(route)) if code == 0 else []


def sees(replica):
    return {a for b in ask(replica.port, CLUSTER)[2]["brokerAddrTable"].values() for a in b["brokerAddrs"].values()}


def await_acquaintance(*groups):
    """Each replica reaches all others, and has those of the other groups on its disk."""
    replicas = [r for g in groups for r in g.running()]
    for group in groups:
        for r in group.running():
            until(lambda: sees(r) == {address(x) for x in replicas}, f"{address(r)} sees all")
            until(lambda: all(address(x) in saved(r) for x in replicas if x not in group.replicas), f"{address(r)} has saved all")


def saved(replica):
    try:
        with open(os.path.join(replica.dir, "roster.json")) as f:
            return {x["card"]["address"] for x in json.load(f)["others"] if x["card"]["id"]}
    except FileNotFoundError:
        return set()


def admin(replica, *args, want=0):
    return mqadmin.admin(*args, "-n", address(replica), namesrv=False, want=want)


def follower(group):
    leader = leader_of(group)
    return next(r for r in group.running() if r is not leader)


def by_name(route):
    return {k: sorted(v, key=lambda x: x["brokerName"]) if isinstance(v, list) else v for k, v in route.items()}


def check_same_as_nameserver(replicas):
    for r in replicas:
        until(lambda: by_name(whole(r, ROUTE, topic="T")[2]) == by_name(ask(NAMESRV_PORT, ROUTE, topic="T")[2]), "the same route")
    for code in ALL_TOPICS, CLUSTER_TOPICS:
        told = lambda port: sorted(ask(port, code, cluster="DefaultCluster")[2]["topicList"])  # noqa: E731
        until(lambda: told(replicas[0].port) == told(NAMESRV_PORT), "the same topics")


def check_topics_are_made(seed, b):
    assert whole(seed, ROUTE, topic="Made")[0] == NO_TOPIC
    admin(seed, "updateTopic", "-c", "DefaultCluster", "-t", "Made")
    assert holders(seed, "Made") == holders(seed, "TBW102") == ["a", "b"]
    assert "Made" in admin(seed, "topicList").split() and '"b"' in admin(seed, "topicRoute", "-t", "Made")
    assert "SEND_OK" in admin(seed, "sendMessage", "-t", "Made", "-p", "x", "-b", "b", "-i", "0")
    admin(seed, "updateSubGroup", "-c", "DefaultCluster", "-g", "g")
    admin(seed, "resetOffsetByTime", "-g", "g", "-t", "Made", "-s", "0")
    assert "Diff Total: 1\n" in admin(seed, "consumerProgress", "-g", "g")
    admin(seed, "deleteTopic", "-c", "DefaultCluster", "-t", "Made")
    assert holders(seed, "Made") == []
    leader_of(b).client().put("Auto", b"x")
    assert holders(seed, "Auto") == ["b"]
    code, _, remark = ask(seed.port, GET_KV, namespace="ORDER_TOPIC_CONFIG", key="T")
    assert code == NOT_SUPPORTED and "only a nameserver" in remark


def check_hung_group(seed, b):
    """First clients are left with the routes that they have; then they get those of the rest."""
    for r in b.running():
        brokers.freeze(r.process)
    code, _, remark = ask(seed.port, ROUTE, topic="T")
    assert code == FAILED and "broker b does not answer" in remark, remark
    _, is_whole, route = until(lambda: (answer := ask(seed.port, ROUTE, topic="T"))[0] == 0 and answer, "a route without b")
    assert list(masters(route)) == ["a"] and not is_whole
    until(lambda: ask(seed.port, ROUTE, topic="Auto")[:2] == (NO_TOPIC, False), "no topic that only b has")
    assert "is down: b" in admin(seed, "topicStatus", "-t", "T", want=1)
    for r in b.running():
        r.process.send_signal(signal.SIGCONT)
    assert holders(seed, "T") == ["a", "b"]


def check_forgetting(seed, a, b):
    admin(seed, "cleanBrokerMetadata", "-bn", "b", want=1)
    b.end()
    until(lambda: [g["brokerName"] for g in ask(seed.port, ABSENT)[2]] == ["b"], "b is absent")
    until(lambda: len(sees(seed)) == 3, "all of a answer")
    assert "SEND_OK" in admin(seed, "sendMessage", "-t", "Meanwhile", "-p", "x")  # libledgermq makes the topic
    admin(seed, "cleanBrokerMetadata", "-bn", "b")
    for r in a.replicas:
        assert holders(r, "T") == ["a"] and holders(r, "Auto") == []
        until(lambda: not saved(r), "b is forgotten on the disk")


def two_groups(root):
    nameserver = start_nameserver(root)
    a, b = (new_group(root, place, name, 3, namesrvAddr=f"127.0.0.1:{NAMESRV_PORT}") for place, name in enumerate("ab"))
    start_all(a, b)
    await_acquaintance(a, b)
    seed = follower(a)
    admin(seed, "updateTopic", "-c", "DefaultCluster", "-t", "T")
    check_same_as_nameserver(a.replicas + b.replicas)
    nameserver.kill()
    check_topics_are_made(seed, b)

    old = leader_of(b)
    old.kill()
    new = leader_of(b)
    until(lambda: masters(whole(seed, ROUTE, topic="T")[2])["b"] == address(new), "the new leader answers in time")
    assert address(old) not in sees(seed)

    a.end()
    b.end()
    start_all(a, b)
    await_acquaintance(a, b)
    check_hung_group(seed, b)
    check_forgetting(seed, a, b)


def outside(root):
    """A client in a second network asks a broker at its usual port, and is not told an address that it cannot reach."""
    a = new_group(root, 0, "a", brokerIP1="192.0.2.1")
    [replica] = a.replicas
    replica.settings["advertisedListeners"] = f"outside-{address(replica)}"
    start_all(a)
    sent = subprocess.run([os.path.join(os.environ["BIN"], "spooling"), f"brokerAddr={address(replica)}",
                           f"sendMsgTimeout={guard(20000)}",
                           f"localSpoolDir={root}/spool"],
                          input="send T 0 1 1 16\n", text=True, capture_output=True, check=True)
    assert json.loads(sent.stdout)["stored"] == 1, sent


def seeds(root):
    """No nameserver at all: b and c know only a. Also lists of several pages, a second network, and consumer offsets."""
    a = new_group(root, 0, "a", routeListeners=f"outside-127.0.0.1:{DOOR_PORT}")
    [seed] = a.replicas
    b = new_group(root, 1, "b", namesrvAddr=address(seed), advertisedListeners="outside-mq.example.com:1")
    c = new_group(root, 2, "c", namesrvAddr=address(seed), brokerClusterName="Other")
    start_all(a, b, c)
    await_acquaintance(a, b, c)
    names = [f"T{i:04}" for i in range(1200)]
    for group, some in (a, names[::2]), (b, names[:700]), (c, names[700:]):
        topics = [{"topicName": name, "readQueueNums": 1, "writeQueueNums": 1} for name in some]
        leader_of(group).client().call(CREATE_TOPICS, {}, json.dumps({"topicConfigList": topics}).encode())
    listed = lambda *args, **fields: [x for x in whole(*args, **fields)[2]["topicList"] if x.startswith(("T0", "T1"))]  # noqa: E731
    assert listed(leader_of(c), ALL_TOPICS) == names and listed(seed, CLUSTER_TOPICS, cluster="Other") == names[700:]

    _, _, route = until(lambda: (answer := ask(DOOR_PORT, ROUTE, topic="T0000"))[1] and answer, "a route for outside")
    assert masters(route) == {"a": address(seed), "b": "mq.example.com:1"}

    # Many ask at once: each gets its answer.
    client = seed.client()
    for i in range(300):
        client.send(ROUTE, {"topic": names[i % 3]})
    assert sorted(client.receive()[0]["opaque"] for _ in range(300)) == list(range(1, 301))

    # A topic that comes to b brings along the group that reads it at a (broker/cluster/registration/introducer.h).
    seed.client().put("Read", b"x")
    where = {"consumerGroup": "g", "topic": "Read", "queueId": 0}
    seed.client().call(brokers.OFFSET_PUT, where | {"commitOffset": 1})
    until(lambda: "Read" in admin(seed, "consumerProgress", "-g", "g"), "the offset at a")
    admin(seed, "updateTopic", "-b", address(leader_of(b)), "-t", "Read")
    until(lambda: "a group comes with its topic" in open(b.replicas[0].log).read(), "g comes to b")


@long_case
def strangers(root):
    """Another installation takes over the address and the name of b; and a copy of a's store is started elsewhere."""
    a = new_group(root, 0, "a")
    [ours] = a.replicas
    b = new_group(root, 1, "b", namesrvAddr=address(ours))
    start_all(a, b)
    await_acquaintance(a, b)
    ours.stop()
    copy = new_group(root, 2, "a")
    shutil.copytree(ours.dir, copy.replicas[0].dir)
    assert sees(copy.start()) == {address(copy.replicas[0])}
    copy.end()
    b.end()

    stranger = new_group(root, 1, "b").start()
    stranger.client().put("Theirs", b"x")
    a.start()
    until(lambda: ask(ours.port, ROUTE, topic="Theirs")[:2] == (NO_TOPIC, False), "b counts as down")
    assert sees(ours) == {address(ours)} and sees(stranger) == {address(stranger)}
    assert whole(stranger, ROUTE, topic="a")[0] == NO_TOPIC

    ours.stop()
    with open(os.path.join(ours.dir, "roster.json"), "r+") as f:
        f.truncate(40)
    assert whole(a.start(), ROUTE, topic="Theirs")[0] == NO_TOPIC
    assert "starts without its list of other brokers" in open(ours.log).read()

    # With nameservers that it has not reached, it cannot know that it is alone.
    ours.stop()
    ours.settings["namesrvAddr"] = f"127.0.0.1:{NAMESRV_PORT}"
    a.start()
    assert until(lambda: (answer := ask(ours.port, ROUTE, topic="TBW102"))[0] == 0 and answer, "a route")[1] is False
    assert ask(ours.port, ROUTE, topic="Theirs")[:2] == (NO_TOPIC, False)
    start_nameserver(root)
    assert holders(ours, "TBW102") == ["a"]


if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in (two_groups, outside, seeds, strangers)]))
