#!/usr/bin/env python3
"""Lite topics across a leader kill, through a follower, and as mqadmin shows them."""

import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import mqadmin
from brokers import Client, code_of, messages, run, until

PUT_TOPIC, HEARTBEAT, ROUTE, PUT_GROUP, ACK, POP_LITE, SUBSCRIBE, DISPLACED = 17, 34, 105, 200, 200051, 200070, 200071, 200073
NOTHING = 210


def subscribe(client, name, lite_topic):
    change = {"action": "PARTIAL_ADD", "clientId": name, "group": "g", "topic": "T", "liteTopicSet": [lite_topic]}
    client.call(SUBSCRIBE, body=json.dumps({"subscriptionSet": [change]}).encode())


def pop_fields(poll_ms):
    return {"clientId": "c", "consumerGroup": "g", "topic": "T", "maxMsgNum": 1, "invisibleTime": 600000, "pollTime": poll_ms}


def pop(client, broker, expected, offset):
    """Returns the fields of the message's acknowledgement."""
    fields, body = client.call(POP_LITE, pop_fields(20000))
    assert [m["body"] for m in messages(body)] == [expected]
    handle = f"0 {fields['popTime']} 600000 999 0 {broker} 0 {offset}"
    return {"consumerGroup": "g", "topic": "T", "liteTopic": "a", "queueId": 0, "offset": offset, "extraInfo": handle}


def acks_leases_and_subscriptions_survive_a_failover(root):
    group = mqadmin.start(root)
    leader = group.leader()
    follower = next(r for r in group.running() if r is not leader)
    client, broker = follower.client(), "broker-s"
    client.call(PUT_TOPIC, {"topic": "T", "attributes": "+message.type=LITE"})
    attributes = {"+lite.bind.topic": "T", "+lite.sub.model": "Exclusive"}
    client.call(PUT_GROUP, body=json.dumps({"groupName": "g", "attributes": attributes}).encode())
    until(lambda: code_of(subscribe, client, "c", "a") == 0, "the level of lite topics")
    for body in b"0", b"1", b"2":
        client.put("T", body, properties="__LITE_TOPIC\x01a\x02")
    client.call(ACK, pop(client, broker, b"0", 0))
    open_ack = pop(client, broker, b"1", 1)
    until(lambda: code_of(Client(mqadmin.NAMESRV_PORT).call, ROUTE, {"topic": "T"}) == 0, "the route")
    lag = mqadmin.value("getLiteGroupInfo", "-p", "T", "-g", "g")
    assert [(row["liteTopic"], row["lagCount"]) for row in lag] == [("*", 2), ("a", 2)], lag
    for command, key, wanted in [
        ("getBrokerLiteInfo -c DefaultCluster", "groupMeta", {"T": ["g"]}),
        ("getParentTopicInfo -p T", "liteTopicCount", 1),
        ("getLiteTopicInfo -p T -l a", "maxOffset", 3),
        ("getLiteClientInfo -p T -g g -c c", "liteTopicSet", ["a"]),
    ]:
        assert [row[key] for row in mqadmin.value(*command.split())] == [wanted], command

    leader.kill()
    leader = until(group.leader, "a new leader")
    assert leader.metrics()["ledgermq_light_queues"] == 1
    assert code_of(client.call, POP_LITE, pop_fields(0)) == NOTHING
    client.call(ACK, open_ack)
    pop(client, broker, b"2", 2)

    member = next(r for r in group.running() if r is not leader).client()
    member.call(HEARTBEAT, body=json.dumps({"clientID": "c", "consumerDataSet": [{"groupName": "g"}]}).encode())
    subscribe(client, "newer", "a")
    notice = next(header for header, _ in iter(member.receive, None) if header["code"] == DISPLACED)
    assert notice["extFields"] == {"liteTopic": "a", "consumerGroup": "g", "clientId": "c"}
    mqadmin.admin("resetLiteOffset", "-p", "T", "-g", "g", "-s", "0")
    assert mqadmin.value("getLiteGroupInfo", "-p", "T", "-g", "g", "-l", "a")[0]["lagCount"] == 3


if __name__ == "__main__":
    sys.exit(run([(f.__name__, f) for f in [acks_leases_and_subscriptions_survive_a_failover]]))
