#!/usr/bin/env python3
"""mqmigrate plan, import and status on generated stores, with refusals, faults and interruptions."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import HEARTBEAT, MAX_OFFSET, OFFSET_GET, PROCESSES, WAIT_S, Client, Group, code_of, frame, messages, run, until
from rocketmq_master import Master
from rocketmq_store import BLANK_ROW, HALF, SCHEDULE, Store

STATUS, CHANGE, APPEND, POP = 30060, 30061, 30062, 200050
PUT_TOPIC, MIN_OFFSET, VIEW, GROUPS, TOPIC, ASSIGNMENT, MODES = 17, 31, 33, 201, 351, 400, 402
DELETE_TOPIC = 215
BUSY, NO_TOPIC, NOT_FOUND = 2, 17, 22
NOW_MS, HOUR_MS = int(time.time() * 1000), 3600000
REVIVE = "rmq_sys_REVIVE_LOG_DefaultCluster"


def spawn(*args):
    command = [os.environ["BIN"] + "/mqmigrate", *args]
    PROCESSES.append(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
    return PROCESSES[-1]


def output(process, status=0):
    text = process.communicate(timeout=WAIT_S)[0]
    assert process.returncode == status, (process.returncode, text)
    return text


def written(store):
    shutil.rmtree(store.dir, ignore_errors=True)
    return "--store", store.write().dir, "--brokerConf", store.conf


def has_all(text, *parts):
    assert all(part in text for part in parts), ([part for part in parts if part not in text], text)


class Target(Group):
    def __init__(self, root, count=1, **settings):
        super().__init__(root, count, **{"awaitMigration": "true"} | settings)
        self.start()

    def wait(self):
        leader = until(self.leader, "a leader")
        self.client, self.address = leader.client(), f"127.0.0.1:{leader.port}"
        return leader

    def json(self, code, **fields):
        return json.loads(self.client.call(code, fields)[1])

    def offset(self, code, topic, queue=0, **fields):
        return int(self.client.call(code, {"topic": topic, "queueId": queue} | fields)[0]["offset"])

    def load(self, store, status=0):
        return output(spawn("import", *written(store), "--to", self.address), status)

    def pop(self, topic, group):
        fields = {"consumerGroup": group, "topic": topic, "queueId": 0, "maxMsgNums": 32, "invisibleTime": HOUR_MS}
        fields |= {"pollTime": 0, "bornTime": int(time.time() * 1000), "initMode": 1}
        return sorted(m["offset"] for m in messages(self.client.call(POP, fields)[1]))


class Relay:
    """Runs an import through this process. `fault(header)` may return "busy", "lose" (the response) or "kill" (the tool)."""

    def __init__(self, target, store, fault):
        self.target, self.fault = target, fault
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.tool = spawn("import", *written(store), "--to", f"127.0.0.1:{self.listener.getsockname()[1]}")
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            tool = Client.__new__(Client)
            tool.sock = self.listener.accept()[0]
            with contextlib.suppress(OSError), tool.sock, contextlib.closing(self.target.running()[0].client()) as group:
                while self.forward(tool, group):
                    pass

    def forward(self, tool, group):
        request, body = tool.receive()
        fault = self.fault(request)
        if fault == "kill":
            self.tool.kill()
            return False
        if fault == "busy":
            response, body = {"code": BUSY, "flag": 1, "opaque": request["opaque"]}, b""
        else:
            group.sock.sendall(frame(request, body))
            response, body = group.receive()
        if request["code"] in (STATUS, CHANGE) and body:  # The tool must not learn a way around the relay.
            body = json.dumps(json.loads(body) | {"replicas": []}).encode()
        if fault != "lose":
            tool.sock.sendall(frame(response, body))
        return fault != "lose"


def load_without_commit(target, store):
    output(Relay(target, store, lambda request: request.get("extFields", {}).get("action") == "commit" and "kill").tool, -9)


def put_pop(store, tag, topic, **members):
    body = {"c": "poppers", "t": topic, "q": 0, "so": 0, "pt": NOW_MS - HOUR_MS, "it": 1000} | members
    store.put_timer(REVIVE, json.dumps(body).encode(), NOW_MS, properties={"TAGS": tag})


def put_copy(store, topic, original, properties=None, **fields):
    return store.put(topic, original.body, 0, original.properties | (properties or {}), store_ms=original.store_ms, **fields)


def everything(root):
    store = Store(root + "/store", first_file=2)
    store.start_queue("idle", 1, 70)
    store.start_queue("orders", 0, 40)
    order = store.put("orders", b"order")
    store.commit("billing", "orders", 0, 40)
    store.group("billing", retryMaxTimes=3)
    for topic in ("reborn", "removed"):
        for queue in (7, 1, 0, 0):
            store.put(topic, b"old", queue)
        store.delete_topic(topic)
    store.put("reborn", b"new")
    store.put("shrunk", b"beyond", 5)
    store.topic("shrunk", 2, attributes={"message.type": "FIFO"})
    put_copy(store, "later", store.put_delayed("later", b"delivered", 1, store_ms=NOW_MS - HOUR_MS))
    store.put_delayed("later", b"delay", 1, store_ms=NOW_MS - HOUR_MS)
    store.put_timer("later", b"timer", NOW_MS - 1000)
    store.put_delayed("later", b"not due", 18)
    store.put_op(store.put_half("orders", b"rolled back"))
    store.put_half("orders", b"open")
    popped = [store.put("popped", b"%d" % i) for i in range(7)]
    put_pop(store, "ck", "popped", n=2)
    put_pop(store, "ack", "popped", ao=0)
    put_pop(store, "ck", "popped", so=2, n=1, it=9 * HOUR_MS)
    for original in popped[3:6]:  # These retries are acknowledged, in flight, and not yet popped.
        put_copy(store, "%RETRY%poppers_popped", original, retries=1)
    put_pop(store, "ck", "%RETRY%poppers_popped", so=1, n=1)
    store.commit("poppers", "popped", 0, 6)
    store.commit("poppers", "%RETRY%poppers_popped", 0, 2)
    put_pop(store, "ck", "reborn", n=1)  # A crash has lost this offset.
    store.forbidden = {"billing": {"idle": 4}}
    mode = {"consumerGroup": "poppers", "topic": "popped", "mode": "POP", "popShareQueueNum": 2}
    store.request_modes = {"popped": {"poppers": mode}}

    plan = re.sub(" +", " ", output(spawn("plan", *written(store), "--out", root + "/settings")))
    has_all(plan, "topics 7\n", "delays 2\n", "timers 1\n", "transactions 1\n", "leases 2\n", "retries 2\n", "out: 8")
    assert len(list(pathlib.Path(root, "settings").glob("*.conf"))) == 3
    target = Target(root)
    has_all(output(spawn("status", "--to", target.address)), "on standby", "none")
    has_all(target.load(store), "4 wait", "8 messages of deleted", "is committed")
    has_all(output(spawn("status", "--to", target.address)), "committed", "store DefaultCluster/broker-s")
    client = target.client
    assert client.pull("orders", 0, 40)[1] == client.call(VIEW, {"offset": order.position})[1] == order.data
    assert target.offset(MIN_OFFSET, "idle", 1) == target.offset(MAX_OFFSET, "idle", 1) == 70
    assert target.offset(OFFSET_GET, "orders", consumerGroup="billing") == 40
    assert [client.read_all("reborn", queue) for queue in (0, 1, 7)] == [[b"new"], [], []]
    assert code_of(target.json, TOPIC, topic="removed") == NO_TOPIC
    assert target.json(TOPIC, topic="shrunk") == store.topics["shrunk"]
    client.call(PUT_TOPIC, {"topic": "shrunk", "readQueueNums": 6, "force": "true"})
    assert client.read_all("shrunk", 5) == [b"beyond"]
    groups = target.json(GROUPS)
    assert groups["forbiddenTable"] == store.forbidden and groups["subscriptionGroupTable"]["billing"]["retryMaxTimes"] == 3
    assert target.json(MODES)["messageRequestModeMap"] == store.request_modes
    until(lambda: b"timer" in client.read_all("later"), "the timer fires")
    assert client.read_all("later") == [b"delivered", b"delay", b"timer"]
    assert target.pop("popped", "poppers") == [1, 4, 5, 6]
    assert target.pop("reborn", "poppers") == [0]
    has_all(target.load(store), "already been imported")
    store.put("orders", b"too late")
    has_all(target.load(store, 1), "later messages are not in the group")


def pop_retries_without_an_offset(root):
    """RocketMQ pops a retry topic from its beginning if a crash has lost the offset."""
    store = Store(root + "/store")
    for topic in ("my_jobs", "pulled"):
        put_copy(store, f"%RETRY%my_group_{topic}", store.put(topic, b"failed", store_ms=NOW_MS - HOUR_MS), retries=1)
        store.put(topic, b"new")
        store.commit("my_group", topic, 0, 1)
    store.group("my_group_pulled")  # The second retry topic belongs to this group.
    pulled = next(record for record in store.records if record.topic == "pulled")
    store.put_delayed("%RETRY%my_group_pulled", pulled.body, 1, 0, pulled.properties, store_ms=pulled.store_ms, retries=2)
    target = Target(root)
    target.load(store)
    assert [target.pop(topic, "my_group") for topic in ("my_jobs", "pulled")] == [[0, 1], [1]]


def pop_retries_that_are_delayed(root, resumes=False):
    """RocketMQ delays the retry of a delayed message again. Two are due, one is not, and one is acknowledged."""
    store, retries, past = Store(root + "/store"), "%RETRY%my_group_my_jobs", NOW_MS - HOUR_MS
    store.topic(retries, 1)
    for put, when in (store.put_delayed, 1), (store.put_timer, past + 1000), (store.put_delayed, 18), (store.put_delayed, 2):
        original = store.put("my_jobs", b"failed", store_ms=past)
        copy = put(retries, original.body, when, 0, original.properties | {"1ST_POP_TIME": past}, store_ms=past, retries=1)
    put_copy(store, retries, copy, retries=1)
    store.commit("my_group", retries, 0, 1)
    store.commit("my_group", "my_jobs", 0, 4)
    has_all(re.sub(" +", " ", output(spawn("plan", *written(store)))), "retries 3\n")
    target = Target(root)
    if resumes:
        load_without_commit(target, store)
    assert ("Resuming" in target.load(store)) == resumes
    assert target.pop("my_jobs", "my_group") == [0, 1]


def delayed_pop_retries_after_resuming(root):
    """The second import learns of the retries from the group, because it does not read their records again."""
    pop_retries_that_are_delayed(root, resumes=True)


def pop_retries_of_both_versions(root):
    """The group had a retry before enableRetryTopicV2. The later ones are acknowledged, in flight, new, and delayed."""
    store, retries, past = Store(root + "/store", enableRetryTopicV2="true"), "%RETRY%poppers+my_jobs", NOW_MS - HOUR_MS
    jobs = [store.put("my_jobs", b"%d" % i, store_ms=past) for i in range(5)]
    put_copy(store, "%RETRY%poppers_my_jobs", jobs[0], retries=1)
    for job in jobs[1:4]:
        put_copy(store, retries, job, retries=1)
    store.put_delayed(retries, b"4", 1, 0, jobs[4].properties | {"1ST_POP_TIME": past}, store_ms=past, retries=1)
    put_pop(store, "ck", retries, so=1, n=1)
    store.commit("poppers", retries, 0, 2)
    store.commit("poppers", "my_jobs", 0, 5)
    target = Target(root)
    target.load(store)
    output(spawn("verify", "--broker", Master(store).address, "--to", target.address))
    assert target.pop("my_jobs", "poppers") == [0, 2, 3, 4]
    assert code_of(target.client.call, PUT_TOPIC, {"topic": "%RETRY%poppers+other"}) != 0
    target.client.call(DELETE_TOPIC, {"topic": retries})
    assert code_of(target.json, TOPIC, topic=retries) == NO_TOPIC


def plan_lists_who_will_hold_messages(root):
    store = Store(root + "/store", first_file=2)
    store.topic("orders", 2)
    store.start_queue("clicks", 0, 40)
    store.put("clicks", b"click")
    store.commit("gone", "clicks", 0, 39)
    for queue in 0, 0, 0, 1, 1:
        store.put("orders", b"order", queue)
    for topic in "%DLQ%billing", "%DLQ%audit", "RMQ_SYS_TRACE_TOPIC":
        store.put(topic, b"left")
    for group, offsets in ("billing", (1, 0)), ("audit", (3, 2)), ("TOOLS_CONSUMER", (0, 0)):
        for queue, offset in enumerate(offsets):
            store.commit(group, "orders", queue, offset)
    store.commit("audit", "%DLQ%audit", 0, 1)
    store.commit("audit", "RMQ_SYS_TRACE_TOPIC", 0, 0)
    plan = output(spawn("plan", *written(store)))
    assert re.findall(r"^ +(\d+ of .*)", plan, re.M) == [
        "4 of orders for group billing", "1 of %DLQ%billing",
        "1 of clicks for group gone, which has missed expired ones, and is owed nothing while absent"], plan


def plan_finds_the_originals_of_retries(root):
    """Two groups retry one message. The original of a third retry is in the log, but its topic was created again."""
    store = Store(root + "/store")
    deleted = store.put("jobs", b"deleted")
    store.delete_topic("jobs")
    kept = store.put("jobs", b"kept")
    for group, original in ("first", kept), ("second", kept), ("third", deleted):
        put_copy(store, f"%RETRY%{group}_jobs", original, retries=1)
        store.commit(group, "jobs", 0, 1)
    for text in output(spawn("plan", *written(store)), 1), Target(root).load(store, 1):
        assert set(re.findall(r"%RETRY%(\w+)_jobs has a POP retry", text)) == {"third"}, text


def leases_without_an_offset(root):
    """If a crash has lost the offset, consumption resumes at the lowest lease, wherever that is in the log."""
    store = Store(root + "/store")
    for _ in range(4):
        store.put("jobs", b"job")
    store.group("poppers")
    for offset in (2, 1, 3):
        put_pop(store, "ck", "jobs", so=offset, n=1)
    target = Target(root)
    target.load(store)
    assert target.pop("jobs", "poppers") == [1, 2, 3]


def refusals(root):
    target = Target(root, awaitMigration="false", maxMessageSize=1000)
    pathlib.Path(root, "conf").mkdir()
    pathlib.Path(root, "conf/plain_acl.yml").write_text("accounts:\n- accessKey: first\n- accessKey: second\n")
    store = Store(root + "/store", brokerName="other", aclEnable="true", rocketmqHome=root, messageDelayLevel="1s 2s",
                  timerRocksDBEnable="true")
    store.topic("compacted", attributes={"cleanup.policy": "COMPACTION"})
    store.topic("closed", writeQueueNums=0)
    store.put("odd\x1bname", b"message")
    store.group("g" * 121)
    store.group("h" * 120)
    store.put_delayed("closed", b"", 3)
    store.put("SELF_TEST_TOPIC", b"test", 1)
    reasons = ("compacted topics", "writeQueueNums=0", "odd\\u001", "g" * 121, "delay level 3", "timerRocksDBEnable",
               "queue 1 of the system topic")
    plan = output(spawn("plan", *written(store)), 1)
    has_all(plan, *reasons, "Users (ACL 1.0): 2 in")
    assert plan.count("\n  - ") == len(reasons), plan
    has_all(target.load(store, 1), *reasons, "brokerName=other", "aclEnable", "messageDelayLevel differs", "maxMessageSize")

    store = Store(root + "/store", file_bytes=4096, maxMessageSize=1000)
    records = [store.put("orders", bytes(1001)) for _ in range(20)]
    has_all(target.load(store, 1), "a body of 1001 bytes")
    store.overwrite(records[4].position + 200, b"rot")
    has_all(target.load(store, 1), str(records[4].position))
    assert target.json(STATUS)["phase"] == "none" and code_of(target.json, TOPIC, topic="orders") == NO_TOPIC
    target.client.call(PUT_TOPIC, {"topic": "mine"})
    has_all(target.load(store, 1), "lacks its topic mine")
    target.client.put("mine", b"message")
    has_all(target.load(store, 1), "without messages")


def what_rocketmq_makes_by_itself(root):
    store, trace = Store(root + "/store"), "RMQ_SYS_TRACE_TOPIC"
    store.put(trace, b"trace", 2)
    store.commit("tracers", trace, 3, 0)
    store.put("DefaultCluster_REPLY_TOPIC", b"reply", 1)
    store.put("prices", b"price")
    store.offsets["prices@caches@broadcast"] = {0: 1}
    has_all(output(spawn("plan", *written(store))), "Left out: 1 offsets of broadcasting groups")
    target = Target(root)
    assert code_of(target.client.call, PUT_TOPIC, {"topic": SCHEDULE, "readQueueNums": 1}) != 0
    target.load(store)
    assert target.json(TOPIC, topic=trace)["writeQueueNums"] == 4
    verdict = output(spawn("verify", "--broker", Master(store).address, "--to", target.address))
    has_all(verdict, "1 consumer offsets", "3 messages (", "for broadcasting groups: 1")
    assert code_of(target.client.call, PUT_TOPIC, {"topic": trace, "readQueueNums": 8}) != 0


def delays_keep_their_time_when_the_levels_have_changed(root):
    """Level 18 has two hours today. The time that RocketMQ has computed is the tag code in the consume queue."""
    store = Store(root + "/store")
    store.topic("orders")
    for due_ms in [NOW_MS + HOUR_MS] * 600 + [0]:
        store.put_delayed("orders", b"waits", 18, store_ms=NOW_MS - 2000, tag_code=due_ms)
    store.put_delayed("orders", b"waits", 18, store_ms=NOW_MS - 3 * HOUR_MS, tag_code=NOW_MS + HOUR_MS)
    store.put_delayed("orders", b"was far longer", 18, store_ms=NOW_MS - 2000, tag_code=NOW_MS + 3 * HOUR_MS)
    store.put_delayed("orders", b"was shorter", 18, store_ms=NOW_MS - 2000, tag_code=NOW_MS - 1000)
    target = Target(root)
    target.load(store)
    until(lambda: target.offset(MAX_OFFSET, "orders") >= 2, "two are due")
    assert target.client.read_all("orders") == [b"was far longer", b"was shorter"]


def halves_whose_queue_was_dropped(root):
    """Until its first check, RocketMQ 4 drops their queue along with any topic, and begins again at offset 0."""
    store = Store(root + "/store")
    store.put_half("orders", b"forgotten")
    store.delete_topic(HALF)
    store.put_op(store.put_half("orders", b"rolled back"))
    store.put_half("orders", b"open")
    has_all(re.sub(" +", " ", output(spawn("plan", *written(store)))), "transactions 1\n", f"topic {HALF} are left out")
    has_all(Target(root).load(store), "; 1 wait")


def default_consume_mode(root):
    store = Store(root + "/store", defaultMessageRequestMode="POP")
    for topic in ("jobs", "pulled", "%RETRY%workers"):
        store.commit("workers", topic, 0, store.put(topic, b"job").offset)
    store.request_modes = {"pulled": {"workers": {"consumerGroup": "workers", "topic": "pulled", "mode": "PULL"}}}
    target = Target(root)
    has_all(target.load(store, 1), "lacks the source's defaultMessageRequestMode")
    target.end()
    target = Target(root, defaultMessageRequestMode="POP")
    target.load(store)
    target.client.call(HEARTBEAT, body=b'{"clientID":"c","consumerDataSet":[{"groupName":"workers"}]}')
    for topic, mode in {"jobs": "POP", "pulled": "PULL", "%RETRY%workers": "PULL"}.items():
        question = {"topic": topic, "consumerGroup": "workers", "clientId": "c", "strategyName": "AVG"}
        answer = json.loads(target.client.call(ASSIGNMENT, body=json.dumps(question).encode())[1])
        assert {queue["mode"] for queue in answer["messageQueueAssignments"]} == {mode}, answer


def leases_of_a_renamed_cluster(root):
    """Each name has a revive topic, and only that topic's progress says which of its checkpoints are done."""
    store = Store(root + "/store")
    for cluster, progress in (("First", 0), ("Second", None), ("DefaultCluster", 0), ("Torn", 1)):
        topic, job = f"rmq_sys_REVIVE_LOG_{cluster}", store.put("jobs", b"job")
        checkpoint = {"c": "poppers", "t": "jobs", "q": 0, "so": job.offset, "n": 1, "pt": NOW_MS - HOUR_MS, "it": 1000}
        store.put(topic, json.dumps(checkpoint).encode(), properties={"TAGS": "ck"})
        if progress is not None:
            store.commit("CID_RMQ_SYS_REVIVE_GROUP", topic, 0, progress)
    store.commit("poppers", "jobs", 0, 4)
    target = Target(root)
    target.load(store)
    assert target.pop("jobs", "poppers") == [1, 3]  # The last topic's progress lies beyond its end.


def blank_rows_are_no_messages(root):
    """While its log begins at 0, a master counts the blank rows of a rebuilt queue."""
    store = Store(root + "/store")
    for body in (b"deleted", b"recovered"):
        store.put("orders", body)
    store.rows["orders", 0][0] = BLANK_ROW
    master, target = Master(store), Target(root)
    has_all(output(spawn("plan", "--broker", master.address)), "Left out: 1 messages")
    target.load(store)
    has_all(output(spawn("verify", "--broker", master.address, "--to", target.address)), "hold 1 messages")


def faults(root):
    store = Store(root + "/store", file_bytes=1 << 20)
    bodies = [b"%05d" % i * 8000 for i in range(160)]
    for body in bodies:
        store.put("orders", body)
    target = Target(root, 3)
    script = {"begin": ["lose"], "claim": ["lose"], APPEND: ["lose", None, "kill"], "commit": ["lose"]}

    def fault(request):
        steps = script.get(request.get("extFields", {}).get("action", request["code"]))
        step = steps.pop(0) if steps else None
        return target.wait().kill() if step == "kill the leader" else step

    output(Relay(target, store, fault).tool, -9)
    assert 0 < target.json(STATUS)["messages"] < len(bodies)
    script[APPEND] = [None, "busy", None, "kill the leader", "lose"]
    has_all(output(Relay(target, store, fault).tool), "Resuming", "Imported 160 messages")
    target.wait()
    assert not any(script.values()) and target.client.read_all("orders") == bodies


def refused_offsets_are_sent_again(root):
    """A batch of offsets does not move the position, so the position cannot show that the group has it."""
    store = Store(root + "/store")
    for _ in range(3):
        store.put("orders", b"order")
    store.commit("billing", "orders", 0, 1)
    target = Target(root)
    load_without_commit(target, store)
    store.commit("billing", "orders", 0, 2)
    appends = []

    def refuse_every_other_append(request):
        if request["code"] != APPEND:
            return None
        appends.append(request["extFields"])
        return "busy" if len(appends) % 2 else None

    output(Relay(target, store, refuse_every_other_append).tool)
    assert appends and all(fields["from"] == fields["to"] for fields in appends), appends
    assert target.offset(OFFSET_GET, "orders", consumerGroup="billing") == 2


def source_changes(root):
    """RocketMQ has run between an interrupted import and the next one."""
    store = Store(root + "/store")
    for topic in ("reborn", "emptied", "removed", "popped", "popped", "later"):
        store.put(topic, b"old")
        for group in ("gone", "cleaned"):
            store.commit(group, topic, 0, 1)
    store.forbidden = {"poppers": {"popped": 4}}
    put_pop(store, "ck", "popped", n=2)
    store.commit("poppers", "popped", 0, 2)
    delay, half = store.put_delayed("later", b"delay", 1), store.put_half("later", b"half")
    timer = store.put_timer("later", b"recalled", NOW_MS + 60 * HOUR_MS)
    store.put_timer("later", b"0", NOW_MS + 60 * HOUR_MS, properties={"TIMER_DEL_UNIQKEY": timer.properties["UNIQ_KEY"]})
    last = store.put("later", b"last")
    target = Target(root)
    load_without_commit(target, store)
    assert target.json(STATUS)["pending"] == 2

    short, expired = Store(root + "/other"), Store(root + "/other", first_file=1)
    for other, cause in ((short, "log ends at"), (expired, "has expired")):
        other.put("later", b"other")
        has_all(target.load(other, 1), cause)
    store.overwrite(last.position + 56, (last.store_ms + 1).to_bytes(8, "big"))
    has_all(target.load(store, 1), "not the one that the group has copied")
    store.overwrite(last.position, last.data)

    for topic in ("reborn", "emptied", "removed"):
        store.delete_topic(topic)
    store.topic("emptied")
    store.put("reborn", b"new", 1)
    del store.groups["gone"]
    store.offsets, store.forbidden = {"popped@poppers": {0: 2}, "popped@cleaned": {0: 1}}, {}
    put_pop(store, "ack", "popped", ao=0)
    put_copy(store, "later", delay)
    put_copy(store, timer.topic, timer, {"TIMER_ROLL_TIMES": 1})
    store.put_op(half)
    store.put("%RETRY%poppers_popped", b"its original has expired")
    store.commit("poppers", "%RETRY%poppers_popped", 0, 0)
    has_all(target.load(store, 1), "%RETRY%poppers_popped has a POP retry whose original has expired")
    store.commit("poppers", "%RETRY%poppers_popped", 0, 1)
    has_all(target.load(store), "Resuming", "; 0 wait")
    read = target.client.read_all
    assert (read("reborn"), read("reborn", 1), read("emptied"), read(SCHEDULE)) == ([], [b"new"], [], [b"delay"])
    assert code_of(target.json, TOPIC, topic="removed") == NO_TOPIC
    assert "gone" not in target.json(GROUPS)["subscriptionGroupTable"]
    assert code_of(target.offset, OFFSET_GET, "later", consumerGroup="cleaned", setZeroIfNotFound="false") == NOT_FOUND
    assert target.offset(OFFSET_GET, "popped", consumerGroup="cleaned") == 1
    assert target.pop("popped", "poppers") == [1]


if __name__ == "__main__":
    tests = (halves_whose_queue_was_dropped, default_consume_mode, leases_of_a_renamed_cluster, blank_rows_are_no_messages,
             everything, pop_retries_without_an_offset, pop_retries_that_are_delayed, delayed_pop_retries_after_resuming,
             pop_retries_of_both_versions, plan_finds_the_originals_of_retries, plan_lists_who_will_hold_messages,
             leases_without_an_offset, refusals, faults, refused_offsets_are_sent_again, source_changes,
             what_rocketmq_makes_by_itself, delays_keep_their_time_when_the_levels_have_changed)
    sys.exit(run([(test.__name__, test) for test in tests]))
