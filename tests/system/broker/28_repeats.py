#!/usr/bin/env python3
"""Real mqbroker processes: a message that is sent a second time, because the first answer was lost, is stored once."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import SEND, Group, run, until  # noqa: E402

UPDATE_TOPIC = 17
ONCE, AGAIN = 0x10000, 1 << 24  # of the message, of the request's flag


def send(client, topic, name, sys_flag=0, flag=0, queue=0):
    """Where the broker says that the message is."""
    fields = {"a": "p", "b": topic, "c": "TBW102", "d": 4, "e": queue, "f": sys_flag, "g": 1, "h": 0, "j": 0,
              "i": "UNIQ_KEY\x01%s\x02" % name}
    answer, _ = client.call(SEND, fields, name.encode(), flag=flag)
    return answer["msgId"][16:], answer["queueId"], answer["queueOffset"]


def begin(root, count):
    """The group, and its leader, once all its replicas are known to remember names."""
    group = Group(root, count)
    leader = group.start()
    client = leader.client()
    until(lambda: send(client, "Ready", "a", ONCE) == send(client, "Ready", "a", ONCE, AGAIN), "names are remembered")
    return group, leader


def after_a_failover_the_first_one_counts(root):
    group, leader = begin(root, 3)
    first = [send(leader.client(), "T", "m%d" % i, ONCE) for i in range(50)]
    leader.kill()
    client = group.wait().client()
    assert [send(client, "T", "m%d" % i, ONCE, AGAIN, queue=1) for i in range(50)] == first
    assert len(client.read_all("T", 0)) == 50
    assert client.read_all("T", 1) == []


def a_topic_can_ask_for_it(root):
    """Its senders may be RocketMQ's, which do not say that they repeat."""
    client = begin(root, 1)[1].client()
    client.call(UPDATE_TOPIC, {"topic": "T", "defaultTopic": "TBW102", "readQueueNums": 1, "writeQueueNums": 1, "perm": 6,
                               "topicFilterType": "SINGLE_TAG", "topicSysFlag": 0, "order": "false",
                               "attributes": "+deduplicate=true"})
    assert send(client, "T", "a") == send(client, "T", "a") != send(client, "T", "b")
    assert send(client, "U", "a") != send(client, "U", "a")
    assert client.read_all("T", 0) == [b"a", b"b"]


if __name__ == "__main__":
    sys.exit(run([(f.__name__, f) for f in (after_a_failover_the_first_one_counts, a_topic_can_ask_for_it)]))
