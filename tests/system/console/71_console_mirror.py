#!/usr/bin/env python3
"""What the console knows of a cluster: its numbers and diagnoses are mqadmin's, failures are visible, lies are harmless."""

import json
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers  # noqa: E402
import liar  # noqa: E402
import mqadmin  # noqa: E402
from brokers import HEARTBEAT, OFFSET_PUT, until  # noqa: E402
from console import PORT, PROGRAM, Console, quote  # noqa: E402
from mqadmin import MQADMIN, WAIT_S, admin, start, value  # noqa: E402
from selection import long_case

MIN_OFFSET, LOCK, RUNNING_INFO = 31, 41, 307
HANGING = "10.0.0.1@<b>/1"
DIAGNOSES = {"hangs": ("stuck", "messageHangs"), "left": ("nobody", "clientsLeft"), "done": ("fine", "none"),
             "new": ("neverCommitted", "noOffset"), "split": ("differing", "subscriptionsDiffer")}


def join(replica, name, group, topic="T", tags="*"):
    client = replica.client()
    consumer = {"groupName": group, "subscriptionDataSet": [{"topic": topic, "subString": tags}]}
    heartbeat = {"clientID": name, "consumerDataSet": [consumer], "producerDataSet": [{"groupName": "shop"}]}
    client.call(HEARTBEAT, body=json.dumps(heartbeat).encode())
    return client


def commit(client, group, *offsets, topic="T"):
    for queue, offset in enumerate(offsets):
        client.call(OFFSET_PUT, {"consumerGroup": group, "topic": topic, "queueId": queue, "commitOffset": offset})


def column(api, path, *names, **query):
    return [tuple(r[n] for n in names) if names[1:] else r[names[0]] for r in api.get(path, **query)["rows"]]


def diagnoses(api):
    rows = api.get("/topics/T/groups", want=None).get("rows", ())
    return {r["group"]: (r["state"], r["diagnosis"]["cause"]) for r in rows}


def prepare(leader):
    """Topic T with 1, 5, 0 and 0 messages, and the groups of DIAGNOSES. Returns their clients."""
    hanging = join(leader, HANGING, "hangs")
    for n, queue in enumerate((0, 1, 1, 1, 1, 1)):
        hanging.put("T", b"secret", queue, f"UNIQ_KEY\x01M{n}\x02KEYS\x01{'cold' if n == 5 else 'hot'}\x02")
    hanging.put("Other", b"x")
    queue = {"topic": "T", "brokerName": "broker-s", "queueId": 1}
    hanging.call(LOCK, body=json.dumps({"consumerGroup": "hangs", "clientId": HANGING, "mqSet": [queue]}).encode())
    hanging.pull("T", 1, 0, count=3, group="hangs")
    for group, offsets in (("hangs", (1, 1)), ("left", (0, 0)), ("done", (1, 5))):
        commit(hanging, group, *offsets)
    return [hanging, join(leader, "c", "new"), join(leader, "a", "split", tags="A"), join(leader, "b", "split", tags="B")]


def commands(group):
    return {cure["cure"]: cure["command"] for row in value("backlog", "-g", group) for cure in row["help"]}


def paste(command):
    """What a shell prints for it."""
    env = {"PATH": os.path.dirname(MQADMIN)}
    return subprocess.check_output(["/bin/sh", "-c", command], env=env, text=True, timeout=WAIT_S)


def answer_with_stack(client, stack):
    asked = next(header for header, _ in iter(client.receive, None) if header["code"] == RUNNING_INFO)
    info = json.dumps({"jstack": stack}).encode()
    client.sock.sendall(brokers.frame({"code": 0, "flag": 1, "opaque": asked["opaque"]}, info))


def numbers_are_mqadmins(api):
    until(lambda: diagnoses(api) == DIAGNOSES, "each group has its diagnosis")
    backlog = value("backlog")
    assert {r["group"]: (r["state"], r["cause"]) for r in backlog} == DIAGNOSES, backlog
    assert [(r["group"], r["lag"]) for r in backlog] == column(api, "/groups", "name", "lag")
    assert f"at offset 1 of queue 1 on broker-s, last pulled by {HANGING}" in admin("backlog", "-g", "hangs")
    for group in ("hangs", "left", "done", "new"):
        ours = [(q["broker"], q["queueId"], q["client"], q["brokerOffset"], q["consumerOffset"], q["diff"], q["inFlight"],
                 q["lastTimestamp"] or 0) for q in column(api, f"/groups/{group}/queues", "queues")[0]]
        theirs = [(q["brokerName"], q["queueId"], q["clientId"], q["brokerOffset"], q["consumerOffset"], q["diff"], q["inflight"],
                   q["lastTimestamp"]) for q in value("consumerProgress", "-g", group, "-t", "T")["queues"]]
        assert ours == theirs, (ours, theirs)
    assert api.get("/overview")["lag"] == sum(g["diffTotal"] for g in value("consumerProgress")) == 10
    assert api.get("/groups/new")["why"] == "neverCommitted"


def lists(api):
    assert column(api, "/topics", "name", "state", "lag", "groups") == [("T", "stuck", 6, 5), ("Other", "fine", 0, 0)]
    assert api.get("/topics", q="oTH", fields="messages")["rows"] == [{"name": "Other", "messages": 1}]
    assert "TBW102" in column(api, "/topics", "name", type="system") and api.get("/topics/T")["messages"] == 6
    assert column(api, "/groups", "lag", sort="lag") == [0, 4, 6, None, None]
    assert column(api, "/groups", "name", sort="-name", after=1, limit=2) == ["new", "left"]
    assert column(api, "/groups", "name", state="nobody,fine") == ["left", "done"]
    assert column(api, "/topics/T/queues", "maxOffset", "locks")[:2] == [(1, []), (5, [{"group": "hangs", "client": HANGING}])]
    assert column(api, "/search", "kind", "group", q="<B>") == [("client", "hangs")]
    assert column(api, "/topics/T/route", "readQueueNums") == [4]
    assert ("readQueueNums", "4") in column(api, "/topics/T/settings", "name", "value")
    assert {("readQueueNums", "8"), ("perm", "6"), ("order", "false")} <= set(column(api, "/topics/T/settings", "name", "default"))
    assert ("queueStuckMs", "200") in column(api, "/cluster/broker-s/settings", "name", "value")
    assert "secret" not in json.dumps(api.get("/support"))
    until(lambda: 4 in api.get("/history", series="reading:T@hangs:lag", **{"from": -5000})["series"][0]["values"], "a point")
    for path, status in (("/topics?sort=colour", 400), ("/groups?limit=1001", 400), ("/history", 400), ("/support?after=x", 400),
                         ("/topics/None", 404), ("/topics/T/sample?broker=broker-s&queueId=4", 404),
                         ("/cluster/broker-s/settings?address=127.0.0.1:22", 502)):
        api.get(path, want=status)


def evidence(api, hanging):
    queue = api.get("/groups/hangs")["diagnosis"]["queue"]
    sample = api.get("/topics/T/sample", broker=queue["broker"], queueId=queue["queueId"], offset=queue["consumerOffset"])
    assert (sample["first"]["id"], sample["keys"][0]) == ("M2", {"key": "hot", "count": 3}), sample
    assert column(api, "/groups/hangs/clients", "id", "queues") == [(HANGING, 1)]
    assert [s[0]["expression"] for s in column(api, "/groups/split/clients", "subscriptions")] == ["A", "B"]
    assert [name for name, sends in column(api, "/topics/T/clients", "id", "sends") if sends] == [HANGING]
    with ThreadPoolExecutor() as pool:
        stack = pool.submit(api.get, f"/groups/hangs/clients/{quote(HANGING)}/stack", messageId="M2")
        answer_with_stack(hanging, "idle TID: 1\nbusy TID: 2\nmessage M2\n")
        assert stack.result()["threads"] == "busy"


def silences(console, api):
    def of_groups():
        return [(p["kind"], p["silencedBy"]) for p in api.get("/problems")["rows"] if p["group"] in ("hangs", "left")]

    until(lambda: of_groups() == [("stuck", None), ("nobody", None)], "the worst first")
    console.login("viewer").post("/silences", {"id": "stuck:hangs:T", "millis": 600000}, want=403)
    api.post("/silences", {"id": "stuck:hangs:U", "millis": 600000}, want=404)
    for ms, wanted in ((600000, [("nobody", None), ("stuck", "admin")]), (0, [("stuck", None), ("nobody", None)])):
        api.post("/silences", {"id": "stuck:hangs:T", "millis": ms})
        assert of_groups() == wanted
        console.stop()
        api.headers = console.start().login().headers
        until(lambda: of_groups() == wanted, "the same after a restart")


def changes(api, leader, hanging):
    hanging.close()  # and nothing else happens on the topic
    until(lambda: diagnoses(api)["hangs"] == ("nobody", "clientsLeft"), "who has left is not stuck")
    there = "-b", f"127.0.0.1:{leader.port}"
    admin("updateBrokerConfig", *there, "-k", "queueStuckMs", "-v", "600000")
    admin("updateSubGroup", *there, "-g", "left", "-s", "false")
    admin("deleteTopic", "-c", "DefaultCluster", "-t", "Other")
    slow = join(leader, "s", "slow", "S")

    def falls_behind():
        commit(slow, "slow", slow.put("S", b"x", queues=1) // 2, topic="S")
        return api.get("/groups/slow", want=None).get("diagnosis", {}).get("cause") == "fewQueues"

    until(falls_behind, "half the speed is too slow")
    relay = until(lambda: falls_behind() and commands("slow").get("relayTopic"), "mqadmin offers a relay")
    assert "SWide" in paste(relay)
    assert "group left broker-s alter planned" in " ".join(paste(commands("left")["resumeGroup"]).split())
    assert diagnoses(api)["left"] == ("nobody", "paused") and "Other" not in column(api, "/topics", "name")
    for verb, listed in (("updateSubGroup", True), ("deleteSubGroup", False)):
        admin(verb, *there, "-g", "brief")
        until(lambda: (api.fetch("GET", "/api/v1/groups/brief")[0] == 200) == listed, verb)


def failures(root, api, group):
    def whys():
        return [r["why"] for r in api.get("/cluster/broker-s/replicas")["replicas"]]

    until(lambda: api.get("/cluster")["brokers"][0]["spare"] == 1, "all replicas in step")
    old = group.wait()
    held = api.get("/cluster/broker-s/replicas")["replicas"][old.number]["persistedIndex"]
    old.kill()
    new = group.wait()
    new.client().put("T", b"x")
    until(lambda: api.get("/groups/done")["lag"] == 1, "numbers of the new leader")
    until(lambda: api.get("/cluster/broker-s/replicas")["state"] == "noSpare" and whys()[old.number] == "unreachable", "two left")
    replicas = api.get("/cluster/broker-s/replicas")["replicas"]
    assert 0 < replicas[old.number]["behind"] <= replicas[new.number]["ledgerEndIndex"] - held, (held, replicas)
    term = next(t for t in api.get("/cluster/failovers")["rows"] if t["previous"] == f"n{old.number}")
    assert term["cause"] and term["gapMillis"] >= 0 and term["refused"] == 0, term
    assert api.get("/history", series="lag")["marks"]

    for replica in group.running():
        replica.process.send_signal(signal.SIGSTOP)
    until(lambda: "brokerDown" in column(api, "/problems", "kind") and api.get("/topics")["missing"], "all frozen or dead")
    assert sorted(whys()) == ["silent", "silent", "unreachable"] and "nobody:left:T" in column(api, "/problems", "id")
    assert set(column(api, "/groups", "state", "lag", "clients")) == {("unknown", None, None)}
    assert [q["diff"] for q in column(api, "/groups/left/queues", "queues")[0] if q["why"]] == [None] * 4
    assert api.get("/groups/left/clients")["missing"] and api.get("/overview")["lag"] is None
    group.end()
    late = Console(root, PORT + 1).start().login()
    until(lambda: "brokerDown" in column(late, "/problems", "kind"), "a console that has never seen the group alive")


def mirror(root):
    group = start(root, queueStuckMs=200, queueNobodyMs=200, queueSlowMs=200)
    clients = prepare(group.wait())
    console = Console(root, historyStepMs=200, staleMs=100).start()
    api = console.login()
    numbers_are_mqadmins(api)
    lists(api)
    evidence(api, clients[0])
    silences(console, api)
    changes(api, group.wait(), clients[0])
    failures(root, api, group)
    console.stop()


def cures(root):
    """`mqadmin backlog` names the oldest message, and its commands can be pasted."""
    leader = start(root, queueStuckMs=200, queueNobodyMs=900000).wait()
    clients = prepare(leader)
    sender = leader.client()
    for name, group in ("it's $(exit 1); \"odd\"", "a|b"), ("\x03\x1b[2J", "steers"):
        clients.append(join(leader, name, group, "U"))
        sender.put("U", b"x", 0, "KEYS\x01\x1b[2J\x02")
        clients[-1].pull("U", 0, 0, group=group)
        commit(sender, group, 0, topic="U")
    for n in range(100):
        sender.put("Hot", b"x", 0, f"KEYS\x01key-{n}\x02")
    commit(sender, "hot", 0, 0, 0, 0, topic="Hot")

    def rows(*args):
        return {row["group"]: row for row in value("backlog", *args)}

    wanted = {"hangs": "stuck", "a|b": "stuck", "steers": "stuck", "hot": "uneven"}
    until(lambda: wanted.items() <= {(group, row["state"]) for group, row in rows().items()}, "all faults")
    printed = admin("backlog")
    assert "oldest message M2, keys hot\n" in printed and "- Restart the client" in printed, printed
    assert printed.replace("\n", "").isprintable() and "showStack" not in printed, printed
    assert (rows()["hangs"]["msgId"], rows()["hangs"]["keys"], rows()["done"]["help"]) == ("M2", "hot", [])
    admin("queryMsgById", "-t", "U", "-i", rows()["a|b"]["msgId"])
    assert all(f"  {command}\n" in printed for command in commands("hangs").values() if command), printed
    for group, client in ("a|b", clients[-2]), ("steers", clients[-1]):
        with ThreadPoolExecutor() as pool:
            stack = pool.submit(paste, commands(group)["showStack"])
            answer_with_stack(client, "in the listener")
            assert "in the listener" in stack.result()
    keys = paste(commands("hot")["showKeys"])
    assert "key-99" in keys and "key-68" in keys and "key-67" not in keys, keys
    paste(commands("new")["resetOffset"])
    commit(sender, "partly", 0)
    paste(commands("partly")["resetOffset"].removesuffix(" --dry-run"))
    assert rows("-g", "partly")["partly"]["lag"] == 6, "the cure has skipped messages"
    skip = commands("hangs")["skipMessage"]
    for command, offset in (skip, 1), (skip.removesuffix(" --dry-run"), 2):
        paste(command)
        assert value("consumerProgress", "-g", "hangs", "-t", "T")["queues"][1]["consumerOffset"] == offset, command
    clients[0].pull("T", 1, 2, group="hangs")
    until(lambda: rows()["hangs"]["cause"] == "stuckSinceReset", "the orderly listener may hang in the skipped message")
    assert list(commands("hangs")) == ["showStack", "restartClient"]
    commit(clients[0], "hangs", 1, 3)
    until(lambda: "skipMessage" in commands("hangs"), "the listener has gone on, and hangs again")

    admin("updateBrokerConfig", "-b", f"127.0.0.1:{leader.port}", "-k", "queueNobodyMs", "-v", "200")
    for n in range(20):
        commit(sender, f"gone-{n}", 0, topic="Hot")
    until(lambda: [row["state"] for row in rows("-t", "Hot").values()] == ["nobody"] * 21, "21 rows with a fault")
    assert [bool(row["msgId"]) for row in rows("-t", "Hot").values()] == [True] * 20 + [False]
    assert admin("backlog", "-t", "Hot").count("oldest message not read") == 1
    paste(commands("gone-0")["skipBacklog"].removesuffix(" --dry-run"))
    paste(commands("gone-1")["deleteGroup"].replace(" --dry-run", " --discard"))
    assert rows()["gone-0"]["lag"] == 0 and "gone-1" not in rows()
    admin("updateTopicPerm", "-c", "DefaultCluster", "-t", "Hot", "-p", "2")
    assert "did not give the oldest message" in admin("backlog", "-g", "gone-2", "-t", "Hot")


def start_alone(root, names, **settings):
    """Broker groups of one replica each. Returns a client of each."""
    mqadmin.new_group(root)
    replicas = [brokers.Replica(root, i, port=mqadmin.PORT, namesrvAddr=mqadmin.NAMESRV, brokerName=name, dLegerSelfId="n0",
                                **settings).start() for i, name in enumerate(names)]
    mqadmin.await_registered(len(names), leaders=len(names))
    return [replica.client() for replica in replicas]


def never_committed(group):
    return next(row["neverCommittedQueues"] for row in value("consumerProgress") if row["group"] == group)


def await_introductions(asking, asked, topic):
    """A broker group gives offsets in a new topic to the consumer groups that read it elsewhere, topic after topic. So
    once it has done that for this one, it will not do it for an older one any more."""
    asked.put(topic, b"x")
    commit(asked, topic, 0, topic=topic)
    asking.put(topic, b"x")

    def has_offset():
        try:
            return asking.call(brokers.OFFSET_GET, {"consumerGroup": topic, "topic": topic, "queueId": 0,
                                                    "setZeroIfNotFound": "false"})
        except brokers.Refused:
            return None

    until(has_offset, f"the group {topic} has come with its topic")


def two_groups(root):
    """Pages and sums go through both broker groups. The 96 queues fill their last page exactly."""
    first, second = start_alone(root, ["broker-s", "broker-t"])
    admin("updateTopic", "-c", "DefaultCluster", "-t", "T", "-r", "48", "-w", "48")
    await_introductions(first, second, "ForFirst")
    await_introductions(second, first, "ForSecond")
    for client, queues in (first, (0, 1)), (second, (0, 2, 2, 3, 4)):
        for queue in queues:
            client.put("T", b"x", queue)
    for group in "abc":
        commit(first, group, 1, 1)
        commit(second, group, 1, 0, 0, 1, 1)
    commit(first, "d", 1)
    commit(second, "d", 1)
    until(lambda: (never_committed("a"), never_committed("d")) == (0, 4), "the queues without an offset")

    api = Console(root).start().login()
    until(lambda: [r["lag"] for r in api.get("/groups/a/queues", want=None).get("rows", ())] == [2], "the lag")
    places = until(lambda: len(p := [(q["broker"], q["queueId"]) for q in column(api, "/groups/a/queues", "queues")[0]]) == 96 and p,
                   "both broker groups")
    assert sorted(places) == [(broker, queue) for broker in ("broker-s", "broker-t") for queue in range(48)]
    commit(first, "b", 0)
    commit(second, "b", 1, 0, 2)
    for group, worst in ("a", ("broker-t", 2)), ("b", ("broker-s", 0)):  # one of them is behind the other's queues
        until(lambda: column(api, f"/groups/{group}/queues", "worstQueueAt") == [places.index(worst)], "the worst queue")
    for after, limit, at, start, size in ((0, 4, 0, 0, 24), (0, 3, 31, 0, 32), (0, 3, 32, 32, 32), (0, 3, 95, 64, 32),
                                          (0, 3, 96, 64, 32), (2, 4, 48, 48, 48), (3, 4, 96, 0, 96)):
        pages = column(api, "/topics/T/groups", "queuesAfter", "queues", after=after, limit=limit, queueAt=at)
        got = [(begins, [(q["broker"], q["queueId"]) for q in queues]) for begins, queues in pages]
        assert got == [(start, places[start:start + size])] * min(limit, 4 - after), (after, limit, at, got)


def size_of_a_quiet_topic(root):
    """A new process has seen no traffic, and gives the same sizes. Small messages are stored much shorter than they are sent."""
    mqadmin.new_group(root)
    replica = brokers.Replica(root, 0, port=mqadmin.PORT, namesrvAddr=mqadmin.NAMESRV, brokerName="broker-s", dLegerSelfId="n0").start()
    mqadmin.await_registered(1, leaders=1)
    client = replica.client()
    for topic, count, size in ("Few", 3, 100000), ("Many", 200, 5000), ("Small", 100, 20):
        for number in range(count):
            client.put(topic, bytes(size), 1, f"UNIQ_KEY\x01{number:032X}\x02")
    admin("updateTopic", "-c", "DefaultCluster", "-t", "Empty")

    def sizes(port):
        api = Console(root, port).start().login()
        counts = [("Empty", 0), ("Few", 3), ("Many", 200), ("Small", 100)]
        until(lambda: column(api, "/topics", "name", "messages", sort="name") == counts, "all topics")
        return column(api, "/topics", "bytes", sort="name")

    before = sizes(PORT)
    replica.stop()
    replica.start()
    empty, few, many, small = sizes(PORT + 1)
    assert 1000000 < many < 1100000 and 300000 < few < 303000 and empty == 0, (many, few, empty)
    assert 0.95 < small / before[-1] < 1.05, (before, small)


def expired(root):
    """The log has forgotten the first three messages of two queues. The group's only offset points at one of them."""
    client, = start_alone(root, ["broker-s"], logMaxBytes="2m", cleanResourceInterval=100, checkpointMs=50, queueStuckMs=200,
                          retainUnreadMessages="false")
    for queue in (0, 1) * 3:
        client.put("T", b"x", queue)
    commit(client, "late", 1)
    for _ in range(50):
        client.put("Filler", bytes(100000))
    until(lambda: all(client.call(MIN_OFFSET, {"topic": "T", "queueId": q})[0]["offset"] == "3" for q in (0, 1)), "they are gone")
    for n in (3, 4):
        client.put("T", b"x", 0, f"UNIQ_KEY\x01M{n}\x02")
    assert never_committed("late") == 0, "queue 1 has nothing left to read"
    member = join(brokers.Replica(root, port=mqadmin.PORT), "m", "late")
    member.pull("T", 0, 3, group="late")
    skip = until(lambda: commands("late").get("skipMessage"), "the group is stuck")
    assert [row["msgId"] for row in value("backlog", "-g", "late")] == ["M3"] and " --offset 3 " in skip, skip


@long_case
def lies(root):
    with liar.Liar() as server:
        console = Console(root, namesrvAddr=server.address, mirrorMaxBytes="2m", historyMaxBytes="1m", historyStepMs=200).start()
        api = console.login()
        until(lambda: {"tooLarge", "malformed", "unreachable"} <= {m["why"] for m in api.get("/topics")["missing"]}, "all lies")
        about = api.get("/capabilities")
        assert about["mirrorBytes"] < 2.1 * 2**20 and about["historyBytes"] <= 2**20, about
        with open(PROGRAM, "rb") as program:  # a sanitizer needs a multiple for itself
            assert about["residentBytes"] < (512 if b"san_init" in program.read() else 32) * 2**20, about
        assert len(api.get("/support")["cluster"]["brokers"]) == 64
        until(lambda: "incomplete" in column(api, "/problems", "kind"), "the console says that it has left something out")
        api.get("/groups/g/queues")
        console.stop()


if __name__ == "__main__":
    sys.exit(brokers.run([(test.__name__, test) for test in (mirror, cures, two_groups, size_of_a_quiet_topic, expired, lies)]))
