#!/usr/bin/env python3
"""Every change of the console is a plan: preview, confirmation, applied once, read back, recorded, undone."""

import concurrent.futures
import json
import os
import pathlib
import re
import socketserver
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import console  # noqa: E402
import mqadmin  # noqa: E402
from brokers import OFFSET_GET, OFFSET_PUT, Client, Refused, frame, run, until  # noqa: E402
from library_client import batch_body, send_fields  # noqa: E402
from mqadmin import admin, value  # noqa: E402

NOT_SUPPORTED, TOPIC_LIST, TOPIC_CONFIG, OUR_CODES, MOVE_OFFSETS = 3, 18, 351, 30000, 30015
BROKER_CONFIG, CONSUMERS = 26, 203
SEND_BATCH, SKIP_MESSAGE = 320, 30155
OF_NAMESERVERS = (105, 106, 216)
G = {"group": "g", "topic": "T"}
Q0 = G | {"broker": "broker-s", "queueId": 0}


def plan(api, action, want=200, **args):
    return api.post("/plans", {"action": action, "args": args}, want)


def apply(api, shown, want=200, **body):
    return api.post(f"/plans/{shown['id']}/apply", body or {"confirm": shown["confirm"] or ""}, want)


def do(api, action, **args):
    done = apply(api, plan(api, action, **args))
    assert done["result"] == "done", done
    return done


def undo(api, done):
    return do(api, "undo", change=done["id"])


def steps(made, *fields):
    return [tuple(step[field] for field in fields) for step in made["steps"]]


def fails(call, *args, **options):
    try:
        call(*args, **options)
    except Refused:
        return True
    return False


class Reader:
    """The group g on the two queues of T, as the broker has it."""

    def __init__(self, replica):
        self.client = replica.client()

    def commit(self, *offsets):
        for queue, offset in enumerate(offsets):
            self.client.call(OFFSET_PUT, {"consumerGroup": "g", "topic": "T", "queueId": queue, "commitOffset": offset})

    def offset(self, queue, group):
        fields = {"consumerGroup": group, "topic": "T", "queueId": queue, "setZeroIfNotFound": "false"}
        return None if fails(self.client.call, OFFSET_GET, fields) else int(self.client.call(OFFSET_GET, fields)[0]["offset"])

    def offsets(self, group="g"):
        return [self.offset(queue, group) for queue in (0, 1)]


def set_offsets(first, second=0):
    admin("setOffsets", "-g", "g", "-t", "T", "-o", f"broker-s:0={first},1={second}", "--discard")


def check_offsets(api, reader):
    shown = plan(api, "skipBacklog", **G)
    dry = value("skipBacklog", "-g", "g", "-t", "T", "--dry-run")["queues"]
    assert steps(shown, "before", "after", "skipped") == [(q["before"], q["offset"], q["skipped"]) for q in dry]
    assert (shown["skipped"], shown["warnings"], reader.offsets()) == (8, ["unknownLag"], [2, None]), shown
    reader.client.put("T", b"comes after the preview")
    reader.commit(4)
    done = apply(api, shown)
    assert steps(done, "before", "now", "result") == [(4, 10, "done"), (None, 0, "done")] and done["skipped"] == 6, done
    assert undo(api, done)["undoes"] == done["id"] and reader.offsets() == [4, None]
    skipped = do(api, "skipMessage", **Q0, offset=4)
    assert (skipped["skipped"], skipped["undoable"], reader.client.read_all("%DLQ%g")) == (1, False, [b"4"]), skipped
    assert plan(api, "skipMessage", **Q0, offset=4)["skipped"] == 0
    assert "gone past" in plan(api, "skipMessage", 400, **Q0, offset=3)["detail"]
    do(api, "copyOffsets", group="h", **{"from": "g"})
    assert reader.offsets("h") == [5, None]
    assert do(api, "resetOffset", group="g", time=0)["repeated"] == 5 and reader.offsets() == [0, 0]


def check_a_world_that_moves(api, reader):
    set_offsets(5)
    shown = plan(api, "skipBacklog", **G)
    set_offsets(4)
    newer = apply(api, shown, 409)["plan"]
    assert (shown["skipped"], newer["skipped"], reader.offsets()) == (6, 7, [4, 0])
    apply(api, shown, 404)
    set_offsets(4, reader.client.put("T", b"x", queue=1) + 1)  # beyond what was the end: it must not go back
    assert steps(apply(api, newer), "now", "result") == [(11, "done"), (1, "unchanged")]
    set_offsets(4)
    shown = plan(api, "setOffset", **Q0, offset=6)
    set_offsets(7)
    assert apply(api, shown, 409)["plan"]["repeated"] == 1


def check_a_new_danger(api, reader):
    do(api, "createTopic", topic="unused")
    shown = plan(api, "deleteTopics", topics=["unused"])
    reader.client.put("unused", b"a payment")
    newer = apply(api, shown, 409)["plan"]
    assert (shown["warnings"], newer["warnings"]) == ([], ["messagesLost"])
    assert apply(api, newer)["messages"] == 1


def check_who_may(server, api):
    viewer, operator = server.login("viewer"), server.login("operator")
    plan(viewer, "skipBacklog", 403, **G)
    operator.get("/users", 403)
    assert api.get("/users")["rows"][0] == {"name": "viewer", "role": "viewer", "hasPassword": True}
    shown = plan(operator, "createTopic", topic="once")
    assert operator.get(f"/plans/{shown['id']}") == shown and len(operator.get("/plans")["rows"]) == 1
    assert apply(api, shown, 403)["type"] == "notYourPlan"
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert sum("result" in answer for answer in pool.map(lambda _: apply(operator, shown, None), range(4))) == 1
    assert apply(operator, shown, 409)["type"] == "alreadyApplied"
    apply(operator, plan(operator, "undo", change=shown["id"]), 403)  # it would delete a topic
    shown = plan(api, "deleteTopics", topics=["once"])
    for wrong in ("", "onc", "once ", "1"):
        assert apply(api, shown, 400, confirm=wrong)["type"] == "notConfirmed"
    apply(api, shown, confirm="once")
    admin("topicRoute", "-t", "once", want=1)
    oldest, second, *_ = [plan(api, "skipBacklog", **G) for _ in range(65)]
    api.get(f"/plans/{oldest['id']}", 404)
    api.get(f"/plans/{second['id']}")


def check_bad_arguments(api):
    for action in api.get("/actions")["rows"] + [{"name": "other"}]:
        for name in (None, "x" * 401, "T\0"):
            plan(api, action["name"], 400, topic=name, group=name, broker=name, target=name, change=name)
    for settings in ({"perm": 8}, {"readQueueNums": 0}, {"order": 1}, {"colour": 1}, {"attributes": {"a": "b,+c=d"}}, 7):
        plan(api, "changeTopic", 400, topic="T", settings=settings)
    plan(api, "createTopic", 400, topic="<script>")
    plan(api, "createTopic", 409, topic="T")
    plan(api, "deleteTopics", 404, topics=["T", "typo"])
    plan(api, "deleteTopics", 413, topics=[f"t{i}" for i in range(10001)])
    plan(api, "setOffset", 400, **Q0, offset=12)


def audited(root, request):
    """The header fields of each such request in the audit trails of the replicas."""
    texts = [path.read_text() for path in pathlib.Path(root).glob("n[0-9]/audit/changes.jsonl")]
    lines = [json.loads(line) for text in texts for line in text.split("\n")[:-1]]
    return [line["fields"] for line in lines if line.get("request") == request and "fields" in line]


def check_definitions(api, root):
    strict = {"attributes": {"durability": "strict"}, "readQueueNums": 3, "writeQueueNums": 3}
    groups = [{"name": "g", "settings": {"retryMaxTimes": 3, "groupName": "another"}}]
    definitions = {"topics": [{"name": "A", "settings": strict}, {"name": "B"}], "groups": groups}
    assert do(api, "importDefinitions", definitions=definitions)["confirm"] == "3"
    recorded = until(lambda: audited(root, "UPDATE_AND_CREATE_SUBSCRIPTIONGROUP"), "the group's change is audited")
    assert recorded[-1].get("groupName") == "g", recorded
    exported = api.get("/definitions")
    assert exported["topics"][0]["settings"].items() >= strict.items() and "another" not in json.dumps(exported)
    assert plan(api, "importDefinitions", definitions=exported)["steps"] == []
    shown = plan(api, "changeTopic", topic="A", settings={"attributes": {"message.type": "NORMAL"}})
    closed = do(api, "changeTopic", topic="A", settings={"perm": 4})
    (now,), = steps(apply(api, apply(api, shown, 409)["plan"]), "now")
    assert (now["perm"], now["attributes"]) == (4, {"message.type": "NORMAL"})
    assert "changedSince" in undo(api, closed)["warnings"]
    undo(api, do(api, "deleteTopics", topics=["A", "B"]))
    assert api.get("/definitions") == exported
    admin("exportDefinitions", "-f", root)
    do(api, "deleteTopics", topics=["A", "B"])
    for flags, result in ((["--dry-run"], "planned"), ([], "done")):
        assert steps(value("importDefinitions", "-f", f"{root}/definitions.json", *flags), "result") == [(result,)] * 2
    assert api.get("/definitions") == exported
    assert plan(api, "deleteTopics", topics=["T"])["messages"] == 12


def check_groups(api, reader):
    do(api, "pauseGroup", group="g")
    assert fails(reader.client.pull, "T", 0, 7, group="g")
    do(api, "resumeGroup", groups=["g"])
    reader.client.pull("T", 0, 7, group="g")
    reader.commit(7)  # waits until what the pull has told of the group is in the log
    done = do(api, "deleteGroups", group="g")
    assert done["confirm"] == "g" and ("%DLQ%g",) in steps(done, "topic") and reader.offsets() == [None, None]
    undo(api, done)
    assert reader.offsets() == [7, 0] and value("getConsumerConfig", "-g", "g")[0]["config"]["retryMaxTimes"] == 3


def check_relays(api, reader):
    def relays():
        return [(row["phase"], row["copied"]) for row in api.get("/topics/T/relays")["relays"]]

    assert do(api, "relayTopic", **G, target="wide", queues=4)["messages"] == 5
    until(lambda: relays() == [("running", 5)] and "id" in plan(api, "pauseRelay", None, target="wide"), "all is copied")
    backlog = {row["topic"]: (row["state"], row["lag"]) for row in mqadmin.value("backlog", "-g", G["group"])}
    assert (backlog["T"], backlog["wide"][1]) == (("relayed", 0), 5), backlog
    assert sum(q["diff"] or 0 for q in mqadmin.value("consumerProgress", "-g", G["group"], "-t", "T")["queues"]) == 5
    for action, phase in ("pause", "paused"), ("resume", "running"), ("fold", "folding"), ("cancel", None):
        assert steps(do(api, f"{action}Relay", target="wide"), "after", "now") == [(phase, phase)]
    until(lambda: "id" in plan(api, "resizeTopic", None, topic="B", queues=2), "the routes of imported topics")
    assert "keepsOrder" in do(api, "resizeTopic", topic="A", queues=6, keepOrder=True)["warnings"]
    reader.client.put("B", b"x", queue=7)
    assert "retires" in do(api, "resizeTopic", topic="B", queues=2)["warnings"]
    do(api, "changeTopic", topic="B", settings={"perm": 4})
    assert [(row["readQueueNums"], row["writeQueueNums"]) for row in api.get("/topics/B/relays")["resizes"]] == [(8, 2)]


def check_brokers(api, group, reader):
    done = do(api, "stopWriting", broker="broker-s")
    assert done["warnings"] == ["lastWritable"] and fails(reader.client.put, "T", b"x")
    do(api, "changeTopic", topic="T", settings={"attributes": {"message.type": "NORMAL"}})  # and T must stay writable
    undo(api, done)
    reader.client.put("T", b"x")
    plan(api, "handOver", 400, broker="broker-s", to="n9")
    (before, after, now), = steps(do(api, "handOver", broker="broker-s"), "before", "after", "now")
    assert before != after == now == f"n{group.wait().number}"


class Middleman(socketserver.ThreadingTCPServer):
    """Plays nameserver and broker. meddle(header, pass_on) gives the answer's (header, body), or None to hang up."""

    daemon_threads = True

    def __init__(self, replica):
        super().__init__(("127.0.0.1", 0), None)
        self.replica, self.address = replica, f"127.0.0.1:{self.server_address[1]}"
        self.meddle = lambda header, pass_on: pass_on()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def pass_on(self, header, body):
        client = Client(mqadmin.NAMESRV_PORT) if header["code"] in OF_NAMESERVERS else self.replica.client()
        client.sock.sendall(frame(header, body))
        header, body = client.receive()
        client.close()
        return header, re.sub(rb'"127\.0\.0\.1:\d+"', f'"{self.address}"'.encode(), body)

    def finish_request(self, request, _):
        caller = Client.__new__(Client)
        caller.sock = request
        while True:
            header, body = caller.receive()
            if not (answer := self.meddle(header, lambda: self.pass_on(header, body))):
                return
            request.sendall(frame(*answer))

    def handle_error(self, *_):
        assert isinstance(sys.exc_info()[1], OSError)

    def on_move(self, instead):
        def meddle(header, pass_on):
            moves = header["code"] == MOVE_OFFSETS and header["extFields"]["dryRun"] == "false"
            return instead(pass_on) if moves else pass_on()

        self.meddle = meddle


def check_lost_answers(server, middleman, reader):
    api, lost = server.login(), []
    middleman.on_move(lost.append)
    shown = plan(api, "setOffset", **Q0, offset=1)
    assert steps(apply(api, shown), "now", "result") == [(7, "unknown")]
    assert steps(plan(api, "undo", change=shown["id"]), "after") == [(7,)]  # the request may yet arrive
    apply(api, shown, 409)
    assert len(lost) == 1
    middleman.on_move(lambda pass_on: pass_on() and None)
    do(api, "setOffset", **Q0, offset=2)  # reading back settles it
    middleman.on_move(lambda pass_on: pass_on() and server.process.kill())
    shown = plan(api, "setOffset", **Q0, offset=3)
    try:
        raise AssertionError(apply(api, shown))
    except OSError:
        server.process.wait()
    with open(os.path.join(server.dir, "changes.jsonl"), "a") as log:
        log.write('{"id":"torn","args":{"topics":[]}')
    api = server.start().login()
    assert [row["result"] for row in api.get("/changes")["rows"]] == ["unknown", "done", "unknown"]
    middleman.on_move(lambda pass_on: pass_on())
    done = undo(api, shown)
    server.stop()
    api = server.start().login()
    assert reader.offsets() == [2, 0] and api.get(f"/changes/{done['id']}") == done and api.get("/changes")["total"] == 4


def check_large_skips(api, middleman):
    def meddle(_, pass_on):
        header, body = pass_on()
        return header, body.replace(b'"after":12,', b'"after":%d,' % (2 + skipped))

    middleman.meddle = meddle
    for skipped, role, confirm in (100000, "operator", None), (100001, "admin", "g"):
        shown = plan(api, "skipBacklog", **Q0)
        assert (shown["skipped"], shown["role"], shown["confirm"]) == (skipped, role, confirm)


def check_undo_of_a_large_reset(server, client):
    place = Q0 | {"topic": "Large", "group": "large"}
    for _ in range(101):
        client.call(SEND_BATCH, send_fields("Large") | {"m": "true"}, batch_body(*[b"x"] * 1000))
    admin("updateSubGroup", "-c", "DefaultCluster", "-g", "large")
    client.call(OFFSET_PUT, {"consumerGroup": "large", "topic": "Large", "queueId": 0, "commitOffset": 101000})
    operator = server.login("operator")
    until(lambda: "id" in plan(operator, "setOffset", None, **place, offset=0), "the topic has a route")
    done = do(operator, "setOffset", **place, offset=0)
    assert (done["repeated"], done["undoable"]) == (101000, True), done
    assert plan(server.login(), "undo", change=done["id"])["risk"] == "high"  # It is another user's.
    assert undo(operator, done)["skipped"] == 101000


def check_overtaking(api, middleman, reader):
    """The consumer wakes up between the console's last look and its write, at a broker that skips by moving the offset."""
    middleman.on_move(lambda pass_on: set_offsets(9) or pass_on())
    move = middleman.meddle
    middleman.meddle = lambda header, pass_on: (
        (header | {"code": NOT_SUPPORTED, "flag": 1}, b"") if header["code"] == SKIP_MESSAGE else move(header, pass_on))
    done = apply(api, plan(api, "skipMessage", **Q0))
    assert (steps(done, "now", "result"), done["repeated"]) == ([(9, "unchanged")], 0), done
    set_offsets(2)


def check_side_by_side(api, middleman):
    """While one plan waits for a broker, it is asked for again, and so is one whose change it would overwrite."""
    first, second = (plan(api, "changeTopic", topic="T", settings=wish) for wish in ({"topicSysFlag": 1}, {"perm": 7}))
    other, meanwhile = plan(api, "createTopic", topic="other"), []

    def meddle(header, pass_on):
        answer = pass_on()
        if header["code"] == TOPIC_CONFIG:
            middleman.on_move(lambda pass_on: pass_on())
            meanwhile.extend(apply(api, shown, None).get("type") for shown in (first, second, other))
        return answer

    middleman.meddle = meddle
    apply(api, first)
    until(lambda: len(meanwhile) == 3, "all are answered")
    assert meanwhile == ["alreadyApplied", "busy", None], meanwhile
    assert apply(api, second, 409)["type"] == "outdated"


def check_undo_keeps_order(api, middleman):
    def hurry(header, pass_on):
        if "graceMs" in header.get("extFields", ()):
            header["extFields"]["graceMs"] = "1"
        return pass_on()

    middleman.meddle = hurry
    do(api, "createTopic", topic="ordered")
    done = do(api, "resizeTopic", topic="ordered", queues=16, keepOrder=True)
    until(lambda: not api.get("/topics/ordered/relays")["resizes"], "the resize has ended")
    assert "keepsOrder" in plan(api, "undo", change=done["id"])["warnings"]


def check_counts_without_the_preview(api, middleman, reader):
    def meddle(header, pass_on):
        return (header | {"code": NOT_SUPPORTED, "flag": 1}, b"") if header["code"] >= OUR_CODES else pass_on()

    middleman.meddle = meddle
    do(api, "createTopic", topic="Counted")
    for queue in 0, 1, 2:
        reader.client.put("Counted", b"x", queue=queue)
    assert plan(api, "deleteTopics", topics=["Counted"])["messages"] == 3
    assert plan(api, "resizeTopic", topic="Counted", queues=1)["messages"] == 2
    shown = plan(api, "changeTopic", topic="Counted", settings={"attributes": {"reserve.time": "1"}})
    assert (shown["risk"], steps(shown, "messages")) == ("high", [(None,)])


def check_rocketmq_4(api, middleman, reader):
    def meddle(header, pass_on):
        lacks = header["code"] > OUR_CODES or header["code"] in (TOPIC_LIST, TOPIC_CONFIG)
        return (header | {"code": NOT_SUPPORTED, "flag": 1}, b"") if lacks else pass_on()

    middleman.meddle = meddle
    copied = do(api, "copyOffsets", topic="T", group="stock", **{"from": "g"})
    assert "queueByQueue" in copied["warnings"] and reader.offsets("stock") == [2, 0]
    assert steps(plan(api, "resetOffset", topic="T", group="unread", time=1 << 42, onlyBack=True), "after") == [(0,), (0,)]
    done = do(api, "skipBacklog", topic="T", group="stock")
    assert reader.offsets("stock") == [12, 1]
    undo(api, done)
    assert steps(apply(api, plan(api, "undo", change=copied["id"])), "now", "result") == [(2, "refused"), (0, "notTried")]
    undo(api, do(api, "importDefinitions", definitions={"topics": [{"name": "C"}, {"name": "D"}]}))
    assert "RocketMQ" in plan(api, "handOver", 501, broker="broker-s")["detail"]


def check_delay_without_timers(api, middleman):
    """These are the settings of RocketMQ 4, and of RocketMQ 5 with its timers off."""
    for settings in b"messageDelayLevel=1s 5s\n", b"timerWheelEnable=false\ntimerMaxDelaySec=259200\n":
        middleman.meddle = lambda header, pass_on: (pass_on()[0], settings) if header["code"] == BROKER_CONFIG else pass_on()
        assert "has no timers" in plan(api, "sendMessage", 501, topic="T", body="x", delay="1m")["detail"]
        plan(api, "sendMessage", topic="T", body="x")


def check_consumers_come_to_rocketmq_4(api, middleman):
    """They start just after the write. That is no obstacle to reading it back, but one to its undo."""
    as_rocketmq_4, written = middleman.meddle, []

    def meddle(header, pass_on):
        if header["code"] == OFFSET_PUT:
            written.append(header)
        if written and header["code"] in (CONSUMERS, BROKER_CONFIG):
            return header | {"code": 0, "flag": 1}, b"{}" if header["code"] == CONSUMERS else b"brokerName=broker-s\n"
        return as_rocketmq_4(header, pass_on)

    middleman.meddle = meddle
    done = do(api, "setOffset", **Q0 | {"group": "stock"}, offset=5)
    assert steps(done, "now") == [(5,)] and not {"notReadBack", "clientsOnline"} & set(done["warnings"]), done
    assert "stop the consumers of stock" in plan(api, "undo", 501, change=done["id"])["detail"]


def restart(server, **settings):
    server.stop()
    server.settings |= settings
    return server.start().login()


def check_covering_tracks(api):
    sent = api.post("/messages", {"topic": "T", "body": "x" * 100000, "group": "harmless"})
    recorded = api.get(f"/changes/{sent['id']}")
    assert (recorded["object"], len(json.dumps(recorded)) < 1000) == ("T", True)


def check_limits(server, reader):
    api = restart(server, auditMaxBytes=8192)
    made = [do(api, "setOffset", **Q0, offset=offset) for offset in range(10)]
    logs = [os.path.join(server.dir, name) for name in os.listdir(server.dir) if name.endswith(".jsonl")]
    assert sum(map(os.path.getsize, logs)) < 10000
    listed = [api.get(f"/changes/{row['id']}") for row in api.get("/changes")["rows"]]
    assert 3 <= len(listed) < 10 and listed == made[::-1][: len(listed)]
    for log in logs:
        os.remove(log)
    os.mkdir(blocked := os.path.join(server.dir, "changes.jsonl"))
    shown = plan(api, "setOffset", **Q0, offset=0)
    assert apply(api, shown, 503)["type"] == "notRecorded" and reader.offsets()[0] == 9
    os.rmdir(blocked)
    assert apply(api, shown)["result"] == "done"
    api = restart(server, readOnly="true")
    assert apply(api, plan(api, "skipBacklog", **G), 403)["type"] == "readOnly"
    api = restart(server, readOnly="false", planLifeMs=20)
    shown = plan(api, "skipBacklog", **G)
    until(lambda: not api.get("/plans")["rows"], "the plan has expired")
    apply(api, shown, 404)


def changes_are_plans(root):
    group = mqadmin.start(root, cleanFileForciblyEnable="false")  # or the relay would stand still where the disk is rather full
    server = console.Console(root).start()
    api, reader = server.login(), Reader(group.wait())
    do(api, "createTopic", topic="T", settings={"readQueueNums": 2, "writeQueueNums": 2})
    for i in range(10):
        reader.client.put("T", b"%d" % i)
    reader.commit(2)
    until(lambda: "id" in plan(api, "skipBacklog", None, **G), "the group is known")
    check_offsets(api, reader)
    check_a_world_that_moves(api, reader)
    check_a_new_danger(api, reader)
    check_who_may(server, api)
    check_bad_arguments(api)
    check_definitions(api, root)
    check_groups(api, reader)
    check_relays(api, reader)
    check_brokers(api, group, reader)
    middleman = Middleman(group.wait())
    misled = console.Console(root, console.PORT + 1, namesrvAddr=middleman.address).start()
    check_lost_answers(misled, middleman, reader)
    check_large_skips(misled.login(), middleman)
    check_overtaking(misled.login(), middleman, reader)
    check_side_by_side(misled.login(), middleman)
    check_undo_keeps_order(misled.login(), middleman)
    check_counts_without_the_preview(misled.login(), middleman, reader)
    check_delay_without_timers(misled.login(), middleman)
    check_rocketmq_4(misled.login(), middleman, reader)
    check_consumers_come_to_rocketmq_4(misled.login(), middleman)
    misled.stop()
    check_covering_tracks(api)
    check_undo_of_a_large_reset(server, group.wait().client())
    check_limits(server, reader)
    server.stop()


if __name__ == "__main__":
    sys.exit(run([("changes_are_plans", changes_are_plans)]))
