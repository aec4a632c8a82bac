#!/usr/bin/env python3
"""A consumer that asks for the end of an old topic gets what is sent after it has subscribed, and nothing older."""

import json
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import grpc_cluster
from brokers import HEARTBEAT, MAX_OFFSET, OFFSET_GET, OFFSET_PUT, STEADY, code_of, messages, refusal, run, until
from grpc_consumer import SIMPLE_CONSUMER, Consumer
from static_topics import Cluster

PUT_TOPIC, MIN_OFFSET, POP, GET_READERS = 17, 31, 200050, 30072
PULL_AGAIN, NO_OFFSET, POP_FROM_END = 20, 22, 1
SMALL_LOG = {"logMaxBytes": "2m", "cleanResourceInterval": 100, "checkpointMs": 50}
NEW = [b"new 0", b"new 1"]  # One goes to each queue.
START = 2  # Each queue has had an expired message and an old one.


def put_topic(client, queues=2, topic="T"):
    client.call(PUT_TOPIC, {"topic": topic, "readQueueNums": queues, "writeQueueNums": queues, "perm": 6})


def ask(client, code, queue=0, topic="T", **fields):
    return int(client.call(code, {"topic": topic, "queueId": queue} | fields)[0]["offset"])


def turn_log_over(client):
    put_topic(client, 1, "Fill")
    last = client.put("Fill", b"x")
    until(lambda: client.put("Fill", b"x" * 100000) and ask(client, MIN_OFFSET, topic="Fill") > last, "the log is turned over")


def make_old_topic(client):
    put_topic(client)
    for queue in range(2):
        client.put("T", b"expired", queue)
    turn_log_over(client)
    until(lambda: [ask(client, MIN_OFFSET, queue) for queue in range(2)] == [1, 1], "the queues are not young")
    for queue in range(2):
        client.put("T", b"old", queue)


def send_new(client):
    for queue, body in enumerate(NEW):
        client.put("T", body, queue)


def subscribe(client, group, client_id=None, **model):
    usual = {"messageModel": "CLUSTERING", "consumeType": "CONSUME_PASSIVELY", "consumeFromWhere": "CONSUME_FROM_LAST_OFFSET"}
    consumer = usual | model | {"groupName": group, "subscriptionDataSet": [{"topic": "T", "subString": "*"}]}
    client.call(HEARTBEAT, body=json.dumps({"clientID": client_id or group, "consumerDataSet": [consumer]}).encode())
    return client


def announce(replica, group):
    consumer = Consumer(replica.port + 5, "T", group)
    consumer.announce(SIMPLE_CONSUMER)
    return consumer


def pop_queue(client, group, queue):
    fields = {"consumerGroup": group, "topic": "T", "queueId": queue, "maxMsgNums": 32, "initMode": POP_FROM_END}
    fields |= {"pollTime": 5000, "invisibleTime": 600000, "bornTime": int(time.time() * 1000)}
    return [message["body"] for message in messages(client.call(POP, fields)[1])]


def pop_all(client, group):
    return pop_queue(client, group, 0) + pop_queue(client, group, 1)


def broadcast_from_the_end(client, queue):
    """Starts as Java's consumer does, which names no group when it asks for the end."""
    sent_back = refusal(client.pull, "T", queue, ask(client, MAX_OFFSET, queue), group="caches", suspend_ms=1000)
    assert sent_back.code == PULL_AGAIN, sent_back
    offset = int(sent_back.fields["nextBeginOffset"])
    return [message["body"] for message in messages(client.pull("T", queue, offset, group="caches")[1])]


def known_groups(client):
    return {reader["group"] for reader in json.loads(client.call(GET_READERS)[1])["readers"]}


def each_protocol_begins_at_its_subscription(root):
    _, replica = grpc_cluster.start(root, **SMALL_LOG)
    client = replica.client()
    make_old_topic(client)
    subscribe(replica.client(), "pushed").close()
    pulling = subscribe(replica.client(), "pulling", consumeType="CONSUME_ACTIVELY")
    from_first = subscribe(replica.client(), "first", consumeFromWhere="CONSUME_FROM_FIRST_OFFSET")
    subscribe(replica.client(), "popping", consumeType="CONSUME_POP")
    cache = subscribe(replica.client(), "caches", "early", messageModel="BROADCASTING")
    simple = announce(replica, "simple")
    send_new(client)

    heir = subscribe(replica.client(), "pushed", "another member")
    assert [ask(heir, OFFSET_GET, queue, consumerGroup="pushed") for queue in range(2)] == [START, START]
    assert code_of(ask, pulling, OFFSET_GET, consumerGroup="pulling") == NO_OFFSET
    assert ask(client, MAX_OFFSET) == START + 1
    assert [ask(pulling, MAX_OFFSET), ask(pulling, MAX_OFFSET)] == [START, START + 1]
    assert code_of(ask, from_first, OFFSET_GET, consumerGroup="first") == NO_OFFSET
    assert ask(from_first, MAX_OFFSET) == START + 1
    assert pop_all(client, "popping") == NEW
    assert sorted(message.body for message in simple.take(2)) == NEW
    assert broadcast_from_the_end(cache, 0) + broadcast_from_the_end(cache, 1) == NEW

    late_cache = subscribe(replica.client(), "caches", "late", messageModel="BROADCASTING")
    client.put("T", b"newer")
    assert broadcast_from_the_end(late_cache, 0) == [b"newer"]


def subscription_may_precede_its_topic(root):
    _, replica = grpc_cluster.start(root)
    client = replica.client()
    cache = subscribe(replica.client(), "caches", messageModel="BROADCASTING")
    put_topic(client)
    send_new(client)
    assert broadcast_from_the_end(cache, 0) + broadcast_from_the_end(cache, 1) == NEW


def start_outlasts_commits_restarts_and_retention(root):
    group, replica = grpc_cluster.start(root, **SMALL_LOG)
    client = replica.client()
    make_old_topic(client)
    subscribe(client, "g")
    send_new(client)
    client.call(OFFSET_PUT, {"consumerGroup": "g", "topic": "T", "queueId": 0, "commitOffset": START + 1})
    turn_log_over(client)
    replica.stop()
    client = subscribe(group.start().client(), "g")
    assert ask(client, OFFSET_GET, 1, consumerGroup="g") == START
    assert pop_queue(client, "g", 1) == NEW[1:]

    put_topic(client, 3)
    client.put("T", b"on a new queue", 2)
    turn_log_over(client)
    assert pop_queue(client, "g", 2) == [b"on a new queue"]


def start_outlasts_a_failover(root):
    group, leader = grpc_cluster.start(root, 3, **SMALL_LOG)
    make_old_topic(leader.client())
    follower = next(r for r in group.replicas if r is not leader)
    announce(follower, "through-a-follower")
    announce(leader, "at-the-leader")
    leader.kill()
    leader = group.wait()
    send_new(leader.client())
    assert pop_all(leader.client(), "through-a-follower") == NEW
    assert pop_all(leader.client(), "at-the-leader") == NEW

    # Only a replica without a leader hears of this subscription, and of no later heartbeat.
    survivor = next(r for r in group.running() if r is not leader)
    leader.kill()
    subscribe(survivor.client(), "during-an-outage", consumeType="CONSUME_POP")
    client = group.start().client()
    client.put("T", b"newer")
    assert pop_queue(client, "during-an-outage", 0) == [b"newer"]


def other_broker_groups_learn_the_start(root):
    ports = {name: {"grpcServerPort": 19505 + 100 * i} for i, name in enumerate("abcd")}
    cluster = Cluster(root, "abcd", of=ports, running="abc", **STEADY | SMALL_LOG)
    a, b, c, d = (cluster.groups[name].replicas[0] for name in "abcd")
    for replica in c, b, a:
        make_old_topic(replica.client())
    c.kill()

    announce(a, "g")
    subscribe(a.client(), "caches", "member", messageModel="BROADCASTING")
    for replica in a, b:
        send_new(replica.client())
    assert pop_all(a.client(), "g") == NEW
    until(lambda: known_groups(b.client()) == {"g", "caches"}, "b is told, although no consumer has come there")

    c.start()
    cluster.wait()
    send_new(c.client())
    assert pop_all(c.client(), "g") == NEW
    cache = subscribe(c.client(), "caches", "member", messageModel="BROADCASTING")
    assert broadcast_from_the_end(cache, 0) == NEW[:1]

    d.start()
    cluster.wait()
    put_topic(d.client())
    send_new(d.client())
    until(lambda: "caches" in known_groups(d.client()), "d knows the topic's readers")
    turn_log_over(d.client())
    assert pop_all(d.client(), "g") == NEW

    for replica in a, c, d:
        replica.kill()
    assert pop_all(b.client(), "g") == NEW


if __name__ == "__main__":
    cases = (each_protocol_begins_at_its_subscription, subscription_may_precede_its_topic,
             start_outlasts_commits_restarts_and_retention, start_outlasts_a_failover, other_broker_groups_learn_the_start)
    sys.exit(run([(case.__name__, case) for case in cases]))
