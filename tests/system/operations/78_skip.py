#!/usr/bin/env python3
"""A poison message in each kind of group: `group lag` names it, and `group skip` sets it aside and touches no other."""

import json
import os
import shlex
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import brokers
import grpc_cluster
import grpc_consumer as grpc
import mqadmin
import static_topics
from brokers import OFFSET_GET, OFFSET_PUT, PULL, STEADY, Group, frame, messages, pull_fields, run, until
from grpc_consumer import OK, Consumer, code_in
from library_client import LibraryClient
from mqadmin import admin, value

SEND_BACK, RUNNING_INFO, SKIP_MESSAGE, MOVED, NOTHING_NEW = 36, 307, 30155, 21, 19
HOUR_MS, ELECTION_MS = 3600000, STEADY["dLegerElectionMinMs"]
QUEUE = {"consumerGroup": "g", "topic": "g", "queueId": 0}
AT = "--topic", "g", "--broker", "broker-s", "--queue", "0", "--offset"
SYSTEM_TYPE, SYSTEM_LITE_TOPIC = 6, 21


def start(root, count=1, topic_type="NORMAL", **settings):
    """Returns the replicas and their leader. The topic and the group are both named g."""
    mqadmin.start_nameserver(root)
    usual = {"namesrvAddr": mqadmin.NAMESRV, "queueStuckMs": 300, "queueNobodyMs": HOUR_MS}
    group = Group(root, count, port=mqadmin.PORT, peer_port=mqadmin.PEER_PORT, **STEADY | usual | settings)
    for replica in group.replicas:
        replica.settings["grpcServerPort"] = replica.port + 5
    leader = group.start()
    mqadmin.await_registered(count, leaders=1)
    if topic_type == "LITE":
        admin("updateTopic", "-c", "DefaultCluster", "-t", "g", "-r", "1", "-w", "1", "-a", "+message.type=LITE")
        config = {"groupName": "g", "attributes": {"+lite.bind.topic": "g"}}
        leader.client().call(grpc_cluster.PUT_GROUP, body=json.dumps(config).encode())
    else:
        grpc_cluster.create(leader, "g", topic_type)
    return group, leader


def store(replica, *keys, bodies=None):
    """Stores one message for each FIFO key in queue 0. Its id is M and its offset."""
    client = LibraryClient(replica.port)
    first = int(client.ask(brokers.MAX_OFFSET, QUEUE)[0]["extFields"]["offset"])
    for offset, key in enumerate(keys, first):
        body = (bodies or {}).get(offset, str(offset)).encode()
        client.store("g", body, UNIQ_KEY=f"M{offset}", KEYS=f"order{offset}", **{"__SHARDINGKEY": key})
    client.close()


def lag():
    return value("group", "lag", "g", "--topic", "g")[0]


def await_stuck(message_id):
    def found():
        row = lag()
        return row["state"] == "stuck" and row["msgId"] == message_id and row

    return until(found, f"the group is stuck at {message_id}")


def follow_advice(row):
    """Runs the printed command, first as the dry run that it is, and returns what the real one says."""
    (command,) = [cure["command"] for cure in row["help"] if cure["cure"] == "skipMessage"]
    words = shlex.split(command)
    assert words[:3] == ["mqadmin", "group", "skip"] and words[-1] == "--dry-run", command
    before = letters()
    planned = json.loads(admin(*words[1:], "--json", namesrv=False))
    assert planned["messages"][0]["result"] == "planned" and letters() == before
    done = json.loads(admin(*words[1:-1], "--json", namesrv=False))
    assert done["repeated"] == planned["repeated"]
    return done["messages"][0]


def skip(*args):
    return value("group", "skip", "g", *args)["messages"][0]


def letters():
    done = subprocess.run(
        [mqadmin.MQADMIN, "tail", "%DLQ%g", "--exit", "--format", "%i\\n", "-n", mqadmin.NAMESRV],
        capture_output=True,
        text=True,
        timeout=mqadmin.WAIT_S,
        check=False,
    )
    return done.stdout.split()


def await_letters(*ids):
    until(lambda: letters() == list(ids), f"the dead letters are {ids}")


def committed(replica):
    client = replica.client()
    offset = int(client.call(OFFSET_GET, QUEUE)[0]["offset"])
    client.close()
    return offset


def ids(deliveries):
    return [delivery.id for delivery in deliveries]


def pull_ids(client, offset, group="g", topic="g"):
    _, body = client.ask(PULL, pull_fields(topic, 0, offset, group=group))
    return [int(message["body"]) for message in messages(body)]


def push_consumer(replica, name):
    consumer = Consumer(replica.port + 5, "g", "g", name)
    consumer.announce(grpc.PUSH_CONSUMER)
    return consumer


def test_a_blocked_fifo_key_goes_on_after_a_failover(root):
    group, leader = start(root, 3, "FIFO")
    store(leader, "pat", "pat")
    follower = next(r for r in group.replicas if r is not leader)
    holder, other = push_consumer(follower, "holder"), push_consumer(follower, "other")
    (poison,) = holder.take(1, grpc_cluster.RENEWED)
    store(leader, *"abcde")
    assert code_in(other.ack(*other.take(5, grpc_cluster.RENEWED))) == OK
    row = await_stuck("M0")
    assert [row[key] for key in ("cause", "client", "keys", "shardingKey")] == ["messageHangs", "holder", "order0", "pat"]
    (queue,) = value("stuckQueues", "-g", "g")
    assert [queue[key] for key in ("clientId", "msgId", "shardingKey")] == ["holder", "M0", "pat"], queue
    until(lambda: leader.metrics()["ledgermq_stuck_queues"] == 1, "the metric counts the queue")

    reset = value("group", "reset", "g", *AT, "1", "--dry-run")
    assert (reset["skipped"], reset["repeated"]) == (1, 5), reset
    reset = value("group", "reset", "g", *AT, "4", "--dry-run")
    assert (reset["skipped"], reset["repeated"]) == (2, 3), reset

    killed_ms = time.time_ns() // 1000000
    leader.kill()
    group.wait()
    mqadmin.await_registered(2, leaders=1)
    assert code_in(holder.heartbeat()) == OK
    after = await_stuck("M0")
    assert after["since"] < killed_ms + ELECTION_MS // 2, "the stall keeps its date, and does not begin at the election"
    done = follow_advice(after)
    assert [done[key] for key in ("msgId", "result", "repeated")] == ["M0", "done", 0], done
    (next_of_key,) = other.take(1)
    assert next_of_key.id == "M1" and code_in(other.ack(next_of_key)) == OK

    # The SDK gives up its own retries at last, and the operator repeats the command.
    assert code_in(holder.dead_letter(poison)) == OK
    assert skip("--id", "M0")["result"] == "unchanged"
    assert other.receive(poll_ms=0).messages == []
    await_letters("M0")
    assert "gone past" in admin("group", "skip", "g", "--id", "M2", want=1)
    row = lag()
    assert [row[key] for key in ("state", "lag", "deadLettersWaiting")] == ["deadLetters", 0, 1], row
    assert "mqadmin dlq list g" in admin("group", "lag", "g")
    assert value("message", "describe", "g", "M0")["groups"][0]["reason"] != "acknowledged"
    admin("dlq", "discard", "g", "--all")
    assert (lag()["state"], lag()["deadLettersWaiting"]) == ("fine", 0)


def test_messages_that_nobody_has_yet(root):
    """The group is offline. A neighbour still gets everything."""
    _, leader = start(root, topic_type="FIFO")
    store(leader, *"abcdef")
    assert [skip("--id", name)["state"] for name in ("M1", "M0", "M4")] == ["waiting"] * 3
    assert committed(leader) == 2
    client = LibraryClient(leader.port)
    assert pull_ids(client, 2) == [2, 3, 5]
    assert pull_ids(client, 0, "neighbour") == list(range(6))
    consumer = Consumer(leader.port + 5, "g", "g")
    assert ids(consumer.take(3)) == ["M2", "M3", "M5"]
    store(leader, "c", "c", "c")
    assert consumer.receive(poll_ms=0).messages == []  # They wait behind M2.
    assert [skip(*AT, offset)["state"] for offset in "62"] == ["waiting", "delivered"]
    assert ids(consumer.take(1)) == ["M7"]
    await_letters("M1", "M0", "M4", "M6", "M2")


def test_a_relay_leaves_out_what_was_skipped(root):
    _, leader = start(root)
    store(leader, *"abc")
    client = LibraryClient(leader.port)
    assert client.code(OFFSET_PUT, QUEUE | {"commitOffset": 0}) == 0
    skip("--id", "M1")
    admin("relayTopic", "-s", "g", "-t", "W", "-q", "1", "-g", "g")
    (relay,) = until(lambda: (rows := value("relayStatus")["relays"])[0]["left"] == 0 and rows, "all is copied")
    assert pull_ids(client, 0, "reader", "W") == [0, 2] and relay["expired"] == 0, relay


def test_retries(root):
    _, leader = start(root, messageDelayLevel="1s 1h")
    store(leader, "a", "b")
    client = LibraryClient(leader.port)
    client.heartbeat("c", consumers=["g"], topic="g")
    _, body = client.ask(PULL, pull_fields("g", 0, 0, group="g"))
    for message, level in zip(messages(body), (1, 2), strict=True):
        assert client.code(SEND_BACK, {"group": "g", "offset": message["position"], "delayLevel": level}) == 0
    assert client.code(OFFSET_PUT, QUEUE | {"commitOffset": 2}) == 0
    client.close()
    retries = {"topic": "%RETRY%g", "queueId": 0}
    until(lambda: leader.client().call(brokers.MAX_OFFSET, retries)[0]["offset"] == "1", "the first retry is due")
    for name, state in ("M0", "waiting"), ("M1", "retrying"):
        done = skip("--id", name)
        assert [done[key] for key in ("topic", "state", "result")] == ["%RETRY%g", state, "done"], done
        assert skip("--id", name, "--topic", "g")["result"] == "unchanged"
    assert pull_ids(LibraryClient(leader.port), 1, topic="%RETRY%g") == []
    assert leader.client().call(OFFSET_GET, QUEUE | retries)[0]["offset"] == "1"
    waiting = [line for line in leader.get("/metrics")[1].splitlines() if line.startswith("rocketmq_timing_messages{")]
    assert sum(float(line.split()[-1]) for line in waiting) == 0, waiting
    await_letters("M0", "M1")


class JavaConsumer(LibraryClient):
    """Has pulled offsets 0 to 9, and says that the `unfinished` ones are left. Without those, it reports no queue."""

    def __init__(self, replica, unfinished, orderly=False):
        super().__init__(replica.port)
        self.unfinished, self.orderly = unfinished, orderly
        self.heartbeat("java", consumers=["g"], topic="g")
        assert pull_ids(self, 0) == list(range(10))
        assert self.pull_from(10, "g") == (NOTHING_NEW, 10)

    def status(self):
        properties = {"PROP_CONSUME_TYPE": "CONSUME_PASSIVELY", "PROP_CONSUMEORDERLY": json.dumps(self.orderly)}
        table = ""
        if left := self.unfinished:
            queue = {"cachedMsgCount": len(left), "cachedMsgMinOffset": left[0], "cachedMsgMaxOffset": left[-1]}
            table = f'{{"brokerName":"broker-s","queueId":0,"topic":"g"}}:{json.dumps(queue)}'
        return f'{{"properties":{json.dumps(properties)},"mqTable":{{{table}}}}}'.encode()

    def while_asked(self, action):
        """Answers one request for its status while `action` runs."""

        def answer():
            request, _ = self.request(RUNNING_INFO)
            self.sock.sendall(frame({"code": 0, "opaque": request["opaque"], "flag": 1}, self.status()))

        thread = threading.Thread(target=answer)
        thread.start()
        result = action()
        thread.join()
        return result


def test_a_java_consumer_starts_again_behind_what_it_has_finished(root):
    _, leader = start(root)
    store(leader, *"abcdefghij")
    java = JavaConsumer(leader, None)
    cases = (
        ([0], False, 0, 0),
        ([0, 6], False, 0, 4),
        ([0, 3, 6], False, 0, 9),
        ([0, 3, 6], False, 3, 9),
        (list(range(10)), True, 0, 0),
        (None, False, 0, 9),
    )
    for java.unfinished, java.orderly, offset, repeated in cases:
        planned = java.while_asked(lambda at=offset: skip(*AT, str(at), "--dry-run"))
        assert [planned[key] for key in ("state", "client", "repeated")] == ["delivered", "java", repeated], planned
    java.unfinished = [0, 6]
    assert "gone past" in java.while_asked(lambda: admin("group", "skip", "g", *AT, "3", want=1))
    order = {"group": "g", "topic": "g", "queueId": 0, "offset": 0, "clientId": "java", "finishedEnd": 6, "rewinds": 0}
    for outdated in {"clientId": "former"}, {"finishedEnd": 11}, {"rewinds": 1}:
        assert "changed hands" in java.ask(SKIP_MESSAGE, order | outdated)[0]["remark"]
    assert java.while_asked(lambda: skip("--id", "M0"))["result"] == "done"
    assert java.pull_from(10, "g") == (MOVED, 6)
    java.ask(OFFSET_PUT, QUEUE | {"commitOffset": 0})
    assert committed(leader) == 6
    assert skip("--id", "M0")["result"] == "unchanged"
    await_letters("M0")


def test_libledgermq_drops_only_that_message(root):
    _, leader = start(root)
    store(leader, "pat", "pat", *"abc", bodies={0: os.path.join(root, "never")})
    options = "consumeOrder", "KEY", "persistConsumerOffsetInterval", "50"
    with open(os.path.join(root, "member.out"), "w+") as out:
        program = os.path.join(os.environ["BIN"], "member")
        member = subprocess.Popen([program, mqadmin.NAMESRV, "g", *options], stdin=subprocess.PIPE, stdout=out)
        brokers.PROCESSES.append(member)

        def finished():
            with open(out.name) as lines:
                return sorted(int(line.split()[3]) for line in lines if line.startswith("m "))

        until(lambda: finished() == [2, 3, 4], "the other keys are finished")
        assert follow_advice(await_stuck("M0"))["repeated"] == 0
        until(lambda: committed(leader) == 5, "the key has gone on")
        assert finished() == [1, 2, 3, 4]
    await_letters("M0")


def test_a_lite_topic_goes_on(root):
    _, leader = start(root, topic_type="LITE")
    consumer = Consumer(leader.port + 5, "g", "g", "holder")
    consumer.announce(grpc.LITE_PUSH_CONSUMER)
    assert code_in(consumer.sync_lite(grpc.PARTIAL_ADD, "chat")) == OK
    for name in "M0", "M1", "M2", "M3":
        assert code_in(consumer.send(b"x", {3: name, SYSTEM_TYPE: grpc.LITE, SYSTEM_LITE_TOPIC: "chat"})) == OK
    assert ids(consumer.take(1, {4: 1})) == ["M0"]
    row = await_stuck("M0")
    assert (row["client"], row["shardingKey"]) == ("holder", "chat"), row
    until(lambda: leader.metrics()["ledgermq_stuck_queues"] == 1, "the metric counts the group")
    assert "only its next message" in admin("group", "skip", "g", "--topic", "g", "--id", "M2", want=1)
    assert follow_advice(row)["state"] == "delivered"
    assert skip("--topic", "g", "--id", "M1")["state"] == "waiting"
    assert skip("--topic", "g", "--id", "M0")["result"] == "unchanged"
    assert ids(consumer.take(1, {4: 1})) == ["M2"]
    await_letters("M0", "M1")


def test_a_static_queue_that_has_moved(root):
    """Logical queue 1 was queue 0 of group b, and goes on as queue 1 of group a."""
    cluster = static_topics.Cluster(root, "abc", **STEADY)
    cluster.create("abc")
    cluster.at("b").commit(0, queue=1)
    for name in "M0", "M1", "M2":
        cluster.at("b").produce(name.encode(), queue=1, properties=f"UNIQ_KEY\x01{name}\x02")
    cluster.move(1, "b", "a")

    def run_skip(name, want=0):
        words = "group", "skip", "g", "--topic", "T", "--id", name, "--json", "-n", static_topics.NAMESRV
        return admin(*words, want=want, namesrv=False)

    until(lambda: cluster.at("a").committed(1) == 0, "the group's offset is read through the new owner")
    (done,) = json.loads(run_skip("M0"))["messages"]
    assert [done[key] for key in ("brokerName", "queueId", "offset", "result")] == ["b", 0, 0, "done"], done
    assert cluster.at("a").committed(1) == 1
    run_skip("M2")
    _, body = cluster.at("a").pull("T", 1, 1, group="g")
    assert [message["body"] for message in messages(body)] == [b"M1"]
    cluster.groups["b"].end()
    assert json.loads(run_skip("M1", want=1))["error"]


def test_refusals(root):
    _, leader = start(root)
    store(leader, "a")
    assert "give either --id" in admin("group", "skip", "g", "--topic", "g", "--queue", "0", want=1)
    assert "no such message" in admin("group", "skip", "g", *AT, "1", want=1)
    assert "no message with the id" in admin("group", "skip", "g", "--id", "M1", want=1)
    assert "has not begun to read" in admin("group", "skip", "other", *AT, "0", want=1)
    member = LibraryClient(leader.port)
    member.heartbeat("c", consumers=["g"], topic="g", messageModel="BROADCASTING")
    assert "broadcasts" in admin("group", "skip", "g", "--id", "M0", "--topic", "g", want=1)
    assert letters() == []


def test_an_unfinished_upgrade_is_refused(root):
    _, leader = start(root, levelMax=20)
    store(leader, "a")
    assert "feature level 21" in admin("group", "skip", "g", *AT, "0", want=1)


if __name__ == "__main__":
    sys.exit(run([(name, test) for name, test in globals().items() if name.startswith("test_")]))
