#!/usr/bin/env python3
"""dlq resend, dlq discard and group replay: one group gets chosen messages again, once, and in their order."""

import json
import os
import struct
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import mqadmin
import owing
import post
from archives import Archived, Unarchived, bounds
from brokers import HEARTBEAT, OFFSET_PUT, STEADY, Replica, code_of, messages, run, until
from mqadmin import admin, value

SEND_BATCH, FORBID, POP, REDELIVER, LETTERS_DISCARD = 320, 353, 200050, 30160, 30163
OFFSET_GET, ACK, INVALID_PARAMETER = 14, 200051, 29
HOUR_MS = 3600000


def start(root, **settings):
    mqadmin.start_nameserver(root)
    settings |= STEADY | {"namesrvAddr": mqadmin.NAMESRV}
    replica = Replica(root, port=mqadmin.PORT, peer_port=mqadmin.PEER_PORT, **settings).start()
    mqadmin.await_registered(1, leaders=1)
    return replica, post.Post(mqadmin.PORT)


def make_topic(client, name, queues=1):
    client.make(name, queues)
    post.routed(name)


def join(client, group, consume_type="CONSUME_PASSIVELY", model="CLUSTERING", tags="*"):
    subscriptions = [{"topic": "T", "subString": tags, "subVersion": 1}]
    if (consume_type, model) == ("CONSUME_PASSIVELY", "CLUSTERING"):
        subscriptions.append({"topic": "%RETRY%" + group, "subString": "*", "subVersion": 1})
    consumer = {"groupName": group, "consumeType": consume_type, "messageModel": model, "subscriptionDataSet": subscriptions}
    client.call(HEARTBEAT, body=json.dumps({"clientID": "c", "consumerDataSet": [consumer]}).encode())


def make_letters(client, group, count):
    make_topic(client, "T")
    for i in range(count):
        client.mail("T", b"%d" % i, UNIQ_KEY=f"ID{i}", TAGS="ab"[i % 2], colour="red")
        client.fail(group, "T", i)
    post.routed("%DLQ%" + group)
    return [letter["offsetMsgId"] for letter in value("dlq", "list", group)]


def fill(client, topic, numbers, queues=1, padding=0):
    """Stores the numbers as bodies, ten to a queue in turn."""
    properties = b"RETRY_TOPIC\1T\2" if topic.startswith("%DLQ%") else b""
    for first in numbers[::10]:
        parts = [struct.pack(">I", len(body)) + body + struct.pack(">H", len(properties)) + properties
                 for body in (b"%d" % i + b" " * padding for i in range(first, first + 10))]
        fields = {"a": "p", "b": topic, "c": "TBW102", "d": queues, "e": first // 10 % queues, "f": 0, "g": 1, "h": 0,
                  "m": "true"}
        client.call(SEND_BATCH, fields, b"".join(struct.pack(">4I", 16 + len(part), 0, 0, 0) + part for part in parts))


def states(group):
    return [letter["state"] for letter in value("dlq", "list", group)]


def waiting(replica):
    return replica.metrics()["ledgermq_dead_letters_waiting"]


def retries(client, group):
    return [int(body) for body in client.read_all("%RETRY%" + group)]


def replay(group, *options):
    return value("group", "replay", group, "--topic", "T", *options)


def pop(client, group, **options):
    """Returns the bodies of one pop."""
    asked = {"consumerGroup": group, "topic": "T", "queueId": -1, "maxMsgNums": 32, "invisibleTime": HOUR_MS,
             "pollTime": 20000, "bornTime": post.now(), "initMode": 0}
    return [m["body"] for m in messages(client.call(POP, asked | options)[1])]


def test_a_pop_group_gets_its_letters_back(root):
    """It has never sent a heartbeat, so it has no retry topic."""
    _, client = start(root)
    make_letters(client, "g", 3)
    assert value("dlq", "resend", "g", "--all", "--dry-run") == {"resendable": 3}
    assert states("g") == ["waiting"] * 3
    sent = value("dlq", "resend", "g", "--all")
    assert pop(client, "g", order="true") == [b"0", b"1", b"2"]
    assert client.read_all("T") == [b"0", b"1", b"2"]
    copy = value("queryMsgById", "-i", sent[1]["offsetMsgId"])[0]
    assert (copy["properties"]["UNIQ_KEY"], copy["reconsumeTimes"]) == ("ID1", 0), copy
    assert {"RETRY_TOPIC": "T", "TAGS": "b", "colour": "red"}.items() <= copy["properties"].items(), copy


def test_acknowledged_letters_do_not_come_again(root):
    """The resend gives the group a first offset in its retry topic, which reaches the log after the ack."""
    replica, client = start(root, offsetsGatherMs=1000)
    make_letters(client, "g", 1)
    commits = replica.metrics()["ledgermq_offsets_committed_total"]
    admin("dlq", "resend", "g", "--all")
    fields, data = client.call(POP, {"consumerGroup": "g", "topic": "T", "queueId": -1, "maxMsgNums": 32,
                                     "invisibleTime": HOUR_MS, "pollTime": 5000, "initMode": 0})
    [letter] = messages(data)
    place = {"queueId": struct.unpack_from(">I", data, 12)[0], "offset": letter["offset"]}
    handle = f"{place['offset']} {fields['popTime']} {HOUR_MS} 0 0 broker-s {place['queueId']} {place['offset']}"
    client.call(ACK, {"consumerGroup": "g", "topic": "T", "extraInfo": handle} | place)
    until(lambda: replica.metrics()["ledgermq_offsets_committed_total"] > commits, "the first offset is applied")
    assert client.call(OFFSET_GET, {"consumerGroup": "g", "topic": "%RETRY%g", "queueId": 0})[0]["offset"] == "1"


def test_a_letter_is_resent_once(root):
    replica, client = start(root)
    ids = make_letters(client, "g", 6)
    assert waiting(replica) == 6
    admin("dlq", "resend", "g", "--id", ids[2])
    assert value("dlq", "discard", "g", "--id", f"{ids[2]},{ids[3]}", "--dry-run") == {"discardable": 1}
    assert value("dlq", "discard", "g", "--id", f"{ids[2]},{ids[3]}") == {"discarded": 1}
    replica.stop()
    replica.start()
    mqadmin.await_registered(1, leaders=1)
    post.routed("%DLQ%g")
    client = post.Post(mqadmin.PORT)
    assert states("g") == ["waiting", "waiting", "resent", "discarded", "waiting", "waiting"]
    assert waiting(replica) == 4
    assert "--again" in admin("dlq", "resend", "g", "--id", ids[2], want=1)
    assert "named by their ids" in admin("dlq", "resend", "g", "--all", "--again", want=1)
    admin("dlq", "resend", "g", "--all", "--tag", "b")
    admin("dlq", "resend", "g", "--all")
    assert value("dlq", "resend", "g", "--all") == []
    assert retries(client, "g") == [2, 1, 5, 0, 4]
    admin("dlq", "resend", "g", "--id", f"{ids[3]},{ids[2]}", "--again")
    assert retries(client, "g")[5:] == [2, 3]
    until(lambda: waiting(replica) == 0, "no letter waits")


def test_an_old_bookmark_counts_as_resent(root):
    replica, client = start(root)
    make_letters(client, "g", 3)
    client.call(OFFSET_PUT, {"consumerGroup": "TOOLS_CONSUMER", "topic": "%DLQ%g", "queueId": 0, "commitOffset": 2})
    until(lambda: states("g") == ["resent", "resent", "waiting"], "the bookmark is stored")
    assert waiting(replica) == 1
    admin("dlq", "resend", "g", "--all")
    assert retries(client, "g") == [2]


def test_a_replay_keeps_the_order_across_queues(root):
    _, client = start(root)
    make_topic(client, "T", 3)
    ids = [client.mail("T", b"%d" % i, queue=-i % 3, KEYS=f"customer-{i % 2}", TAGS="refund" if i == 4 else "paid")
           for i in range(12)]
    join(client, "g", tags="paid")
    assert replay("g", "--key", "customer-0", "--dry-run")["replayable"] == 5
    assert replay("g", "--key", "customer-0") == {"replayed": 5, "replayedBefore": False}
    assert retries(client, "g") == [0, 2, 6, 8, 10]  # The group has never subscribed to refunds.
    assert replay("g", "--key", "customer-0") == {"replayed": 0, "replayedBefore": True}
    assert replay("g", "--key", "customer-0", "--again")["replayed"] == 5
    assert replay("g", "--id", ids[7])["replayed"] == replay("g", "--sql", "KEYS = 'customer-1'", "--text", "11")["replayed"] == 1
    assert retries(client, "g")[5:] == [0, 2, 6, 8, 10, 7, 11]
    assert sum(len(client.read_all("T", queue)) for queue in range(3)) == 12
    assert "--all" in admin("group", "replay", "g", "--topic", "T", want=1)
    assert "empty" in admin("group", "replay", "g", "--topic", "T", "--text", "", want=1)


def test_a_replay_applies_the_filter_of_a_stopped_group(root):
    _, client = start(root)
    make_topic(client, "T")
    for i in range(4):
        client.mail("T", b"%d" % i, TAGS="refund" if i == 2 else "paid")
    pop = {"consumerGroup": "g", "topic": "T", "queueId": -1, "maxMsgNums": 32, "invisibleTime": HOUR_MS}
    assert len([*messages(client.call(POP, pop | {"initMode": 0, "expType": "TAG", "exp": "paid"})[1])]) == 3
    assert replay("g", "--all")["replayed"] == 3
    assert retries(client, "g") == [0, 1, 3]


def test_groups_that_read_no_retries_are_refused(root):
    _, client = start(root)
    make_letters(client, "lite", 1)
    path = os.path.join(root, "letters")
    admin("dlq", "export", "lite", "-o", path)
    join(client, "lite", consume_type="CONSUME_ACTIVELY")
    join(client, "everyone", model="BROADCASTING")
    client.commit("stopped", "T", 1)
    post.routed("%RETRY%lite")
    for group, cause in ("lite", "lite pull"), ("everyone", "broadcast"), ("stopped", "start one"), ("typo", "never consumed"):
        assert cause in admin("group", "replay", group, "--topic", "T", "--all", want=1), group
    assert "lite pull" in admin("dlq", "resend", "lite", "--all", want=1)
    assert "lite pull" in admin("importMessages", "-t", "%RETRY%lite", "-f", path, want=1)
    assert states("lite") == ["waiting"] and retries(client, "lite") == []


def test_a_stopped_lite_pull_group_keeps_what_was_skipped(root):
    """The other two groups read retries, and get theirs."""
    _, client = start(root)
    make_topic(client, "T")
    client.mail("T", b"0", UNIQ_KEY="ID0")
    make_topic(client, "%RETRY%push")
    for group, topic in ("lite", "T"), ("push", "T"), ("push", "%RETRY%push"), ("pops", "T"):
        client.commit(group, topic, 0)
    assert pop(client, "pops") == [b"0"]
    for group in "lite", "push", "pops":
        admin("group", "skip", group, "--topic", "T", "--id", "ID0")
        post.routed("%DLQ%" + group)
    assert "start one" in admin("dlq", "resend", "lite", "--all", want=1)
    assert states("lite") == ["waiting"]
    for group in "push", "pops":
        admin("dlq", "resend", group, "--all")
        assert retries(client, group) == [0]


def test_a_replay_obeys_a_ban(root):
    _, client = start(root)
    make_topic(client, "T")
    client.mail("T", b"0")
    join(client, "g")
    client.call(FORBID, {"group": "g", "topic": "T", "readable": "false"})
    assert "forbidden" in admin("group", "replay", "g", "--topic", "T", "--all", want=1)
    client.call(FORBID, {"group": "g", "topic": "T", "readable": "true"})
    assert replay("g", "--all")["replayed"] == 1


def test_an_import_into_the_retry_topic_is_delivered(root):
    _, client = start(root)
    make_letters(client, "g", 2)
    path = os.path.join(root, "letters")
    admin("dlq", "export", "g", "-o", path)
    make_topic(client, "%RETRY%g")
    admin("importMessages", "-t", "%RETRY%g", "-f", path)
    assert pop(client, "g") == [b"0", b"1"]


def test_requests_are_checked_and_may_be_repeated(root):
    _, client = start(root)
    make_letters(client, "g", 2)
    join(client, "g")

    def ask(topic, *offsets, code=REDELIVER, **fields):
        fields = {"consumerGroup": "g", "topic": topic, "count": len(offsets), "replayId": 7} | fields
        body = client.call(code, fields, b"".join(struct.pack(">IQ", 0, offset) for offset in offsets))[1]
        return bytes(line[0] for line in body.splitlines())

    for topic in "T", "%DLQ%g":
        assert [ask(topic, 0), ask(topic, 0, 1), ask(topic, 0, 1)] == [b"s", b"rs", b"rr"]
        for offsets in (), (2,), (1, 0), (1, 1):
            assert code_of(ask, topic, *offsets) == INVALID_PARAMETER, offsets
        assert code_of(ask, topic, 0, count=2) == code_of(ask, topic, 0, replayId=-1) == INVALID_PARAMETER
    assert [ask("T", 0, round=1), ask("T", 1, round=0)] == [b"s", b"r"]
    assert code_of(ask, "%DLQ%g", 0, consumerGroup="other") == code_of(ask, "%RETRY%g", 0) == INVALID_PARAMETER
    assert code_of(ask, "T", 0, code=LETTERS_DISCARD) == INVALID_PARAMETER
    ask("%DLQ%g", 0, code=LETTERS_DISCARD)
    assert states("g") == ["resent", "resent"] and retries(client, "g") == [0, 1, 0, 1, 0]


def test_level_20_refuses_with_the_cause(root):
    _, client = start(root, levelMax=20)
    make_letters(client, "g", 1)
    for command in "dlq resend g", "dlq discard g", "group replay g --topic T":
        assert "level 21" in admin(*command.split(), "--all", want=1)
    assert states("g") == ["waiting"]


def check_old_messages_return(group):
    """They are no longer where they were stored."""
    group.start()
    mqadmin.await_registered(1, leaders=1)
    client = post.Post(mqadmin.PORT)
    ids = make_letters(client, "g", 4)
    owing.subscribe(client, "slow", "T")
    join(client, "g")
    for _ in range(2):
        group.push_out()
    assert replay("g", "--tag", "a")["replayed"] == 2
    admin("dlq", "resend", "g", "--id", ids[1])
    admin("dlq", "discard", "g", "--id", ids[0])
    assert retries(client, "g") == [0, 2, 1]
    return client


def test_archived_messages_return(root):
    mqadmin.start_nameserver(root)
    check_old_messages_return(Archived(root, port=mqadmin.PORT, namesrvAddr=mqadmin.NAMESRV))


def test_carried_messages_return_and_settled_letters_expire(root):
    mqadmin.start_nameserver(root)
    group = Unarchived(root, port=mqadmin.PORT, namesrvAddr=mqadmin.NAMESRV)
    client = check_old_messages_return(group)
    for _ in range(2):
        group.push_out()
    until(lambda: bounds(client, "%DLQ%g")[0] == 2, "the settled letters go")
    assert states("g") == ["waiting"] * 2 and not owing.losses(group)
    admin("dlq", "resend", "g", "--all")
    assert retries(client, "g") == [0, 2, 1, 2, 3]


def test_an_expired_letter_leaves_no_proof_of_consumption(root):
    """A slow group keeps the messages for longer than the letter."""

    def reason(name):
        return next(g["reason"] for g in value("message", "describe", "T", name)["groups"] if g["group"] == "g")

    mqadmin.start_nameserver(root)
    group = Unarchived(root, port=mqadmin.PORT, namesrvAddr=mqadmin.NAMESRV)
    group.start()
    mqadmin.await_registered(1, leaders=1)
    client = post.Post(mqadmin.PORT)
    make_topic(client, "T")
    owing.subscribe(client, "slow", "T")
    client.commit("g", "T", 0)
    make_letters(client, "g", 1)
    admin("dlq", "discard", "g", "--all")
    assert reason("ID0") == "discarded"
    client.mail("T", b"1", UNIQ_KEY="ID1")
    join(client, "g")
    client.call(OFFSET_PUT, {"consumerGroup": "g", "topic": "T", "queueId": 0, "commitOffset": 2, "bname": "broker-s"})
    until(lambda: group.push_out() or bounds(client, "%DLQ%g")[0] == 1, "the letter goes")
    reasons = [reason("ID0"), reason("ID1")]
    assert reasons == ["beyond", "committed"], reasons


def test_deleted_letters_leave_no_proof_of_consumption(root):
    def state(name):
        return next(g["state"] for g in value("message", "describe", "T", name)["groups"] if g["group"] == "g")

    def commit(offset):
        queue = {"consumerGroup": "g", "topic": "T", "queueId": 0, "bname": "broker-s"}
        client.call(OFFSET_PUT, queue | {"commitOffset": offset})

    _, client = start(root)
    make_topic(client, "T")
    commit(0)
    make_letters(client, "g", 1)
    commit(1)
    assert state("ID0") == "dead"
    admin("deleteTopic", "-c", "DefaultCluster", "-t", "%DLQ%g")
    client.mail("T", b"1", UNIQ_KEY="ID1")
    commit(2)
    states_now = [state("ID0"), state("ID1")]
    assert states_now == ["passed", "finished"], states_now


def test_a_replay_goes_on_at_the_next_leader(root):
    """Its messages need several entries."""
    group = mqadmin.start(root)
    client = post.Post(group.wait().port)
    make_topic(client, "T", 4)
    fill(client, "T", range(1500), queues=4, padding=2000)
    join(client, "g")
    assert replay("g", "--all")["replayed"] == 1500
    fill(client, "T", range(1500, 2000), queues=4)
    group.wait().kill()
    client = post.Post(group.wait().port)
    assert replay("g", "--all") == {"replayed": 500, "replayedBefore": True}
    assert retries(client, "g") == list(range(2000))


def test_a_resend_outlives_its_tool_and_its_leader(root):
    """The tool stalls after each request, because the pipe has no room for that many rows."""
    count = 9000
    group = mqadmin.start(root)
    client = post.Post(group.wait().port)
    make_topic(client, "%DLQ%g")
    fill(client, "%DLQ%g", range(count))
    command = [mqadmin.MQADMIN, "dlq", "resend", "g", "--all", "-n", mqadmin.NAMESRV]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as tool:
        until(lambda: waiting(group.wait()) < count, "the resend has begun")
        tool.kill()
    left = waiting(group.wait())
    with subprocess.Popen(command, stdout=subprocess.PIPE) as tool:
        until(lambda: waiting(group.wait()) < left, "it goes on")
        assert waiting(group.wait()) > 0
        group.wait().kill()
        tool.communicate(timeout=mqadmin.WAIT_S)
    assert tool.returncode == 0
    assert retries(post.Post(group.wait().port), "g") == list(range(count))


if __name__ == "__main__":
    sys.exit(run([(n[5:], f) for n, f in list(globals().items()) if n.startswith("test_")]))
