#!/usr/bin/env python3
"""Real mqbroker processes: a transaction message is delivered once or never, and its producer is asked until it knows."""

import json
import os
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import PROGRAM, SEND, Group, Refused, run, until  # noqa: E402

END, CHECK, HEARTBEAT = 37, 39, 34
COMMIT, ROLLBACK, UNKNOWN = 8, 12, 0
HALVES = 200


class Producer:
    """One connection of producer group "p"."""

    def __init__(self, replica, name="c"):
        self.client = replica.client()
        self.client.call(HEARTBEAT, body=json.dumps({"clientID": name, "producerDataSet": [{"groupName": "p"}]}).encode())

    def half(self, body, properties="", topic="T"):
        """Where the half message is, as END_TRANSACTION names it."""
        fields = {"a": "p", "b": topic, "c": "TBW102", "d": 4, "e": 0, "f": 4, "g": 1, "h": 0, "j": 0}
        fields["i"] = "TRAN_MSG\x01true\x02PGROUP\x01p\x02" + properties
        answer, _ = self.client.call(SEND, fields, body)
        return {"commitLogOffset": int(answer["msgId"][16:], 16), "tranStateTableOffset": int(answer["queueOffset"])}

    def end(self, half, decision):
        self.client.call(END, half | {"producerGroup": "p", "commitOrRollback": decision})

    def asked(self):
        """The next question; None: none within the socket's time-out."""
        while True:
            header, body = self.client.receive()
            if header["code"] == CHECK and not header["flag"] & 1:
                return {k: int(header["extFields"][k]) for k in ("commitLogOffset", "tranStateTableOffset")}, body


def begin(root, count=1, **settings):
    group = Group(root, count, **settings)
    leader = group.start()
    leader.client().put("T", b"first")
    return group, leader


def bodies(replica):
    return [body for body in replica.client().read_all("T", 0) if body != b"first"]


def refusal(call, *args):
    try:
        call(*args)
    except Refused as e:
        return e.code
    return 0


def the_first_decision_counts(root):
    group, leader = begin(root, transactionTimeOut=60000)
    p = Producer(leader)
    good, bad = p.half(b"good"), p.half(b"bad")
    assert bodies(leader) == []
    p.end(good, UNKNOWN)
    assert bodies(leader) == []
    p.end(good, COMMIT)
    p.end(bad, ROLLBACK)
    assert bodies(leader) == [b"good"]
    p.end(good, COMMIT)
    p.end(bad, ROLLBACK)
    assert refusal(p.end, good, ROLLBACK) == 604 and refusal(p.end, bad, COMMIT) == 604
    assert refusal(p.end, {"commitLogOffset": 7, "tranStateTableOffset": 99}, COMMIT) == 1
    leader.kill()
    leader.start()
    p = Producer(until(group.leader, "it leads again"))
    assert refusal(p.end, good, ROLLBACK) == 604
    p.end(bad, ROLLBACK)
    assert bodies(leader) == [b"good"]


def asked_until_given_up(root):
    _, leader = begin(root, transactionTimeOut=200, transactionCheckInterval=200, transactionCheckMax=3)
    p = Producer(leader)
    half = p.half(b"forgotten")
    for _ in range(3):
        assert p.asked()[0] == half
    until(lambda: leader.client().read_all("TRANS_CHECK_MAX_TIME_TOPIC") == [b"forgotten"], "it is given up")
    assert refusal(p.end, half, COMMIT) == 604


def asked_after_a_long_outage_of_the_database(root):
    """With the default settings. The commit is lost, and the producer's database is away for more than 15 check-backs."""
    os.environ.update(CLOCK_PASSED=os.path.join(root, "passed"))
    group = Group(root, 1, channelExpiredTimeout=3600000, serverChannelMaxIdleTimeSeconds=3600)
    group.replicas[0].program = PROGRAM + "_fragile"
    leader = group.start()
    leader.client().put("T", b"first")
    p = Producer(leader)
    half, passed_s = p.half(b"paid"), 0
    for pause_s in [6] + [30] * 15 + [60, 90, 120]:
        passed_s += pause_s
        Path(root, "passed.new").write_text(str(passed_s * 1000))
        os.replace(Path(root, "passed.new"), os.environ["CLOCK_PASSED"])
        assert p.asked()[0] == half
        p.end(half, UNKNOWN if passed_s < 700 else COMMIT)
    assert bodies(leader) == [b"paid"]


def pending_halves_outlive_their_leader(root):
    group, leader = begin(root, 3, transactionTimeOut=1000, transactionCheckInterval=1000)
    p = Producer(leader)
    for i in range(HALVES):
        p.half(b"%d" % i)
    leader.kill()
    leader = until(group.leader, "another leader")
    p, decided = Producer(leader), set()
    while len(decided) < HALVES:
        half, _ = p.asked()
        if half["tranStateTableOffset"] not in decided:
            decided.add(half["tranStateTableOffset"])
            p.client.send(END, half | {"producerGroup": "p", "commitOrRollback": COMMIT if len(decided) % 2 else ROLLBACK})
    until(lambda: len(bodies(leader)) == HALVES / 2, "half of them are delivered")


def asked_through_a_follower(root):
    group, leader = begin(root, 3, transactionTimeOut=1000, transactionCheckInterval=1000)
    p = Producer(next(r for r in group.replicas if r is not leader))
    half = p.half(b"far")
    asked, _ = p.asked()
    assert asked == half
    p.client.send(END, half | {"producerGroup": "p", "commitOrRollback": COMMIT})
    until(lambda: bodies(leader) == [b"far"], "it is delivered")


def the_sender_is_asked_through_a_follower_and_after_a_failover(root):
    """Each service has a topic and ten messages. A stranger would be asked about some of them, whoever's turn it is."""
    group, leader = begin(root, 3, transactionTimeOut=1000, transactionCheckInterval=2000)
    follower = next(r for r in group.replicas if r is not leader)

    def expect_own_checks(producer, halves):
        for _ in halves:
            half, _ = producer.asked()
            assert half in halves, half

    producers = {"near": Producer(leader, "near"), "far": Producer(follower, "far"), "beside": Producer(follower, "beside")}
    later = "CHECK_IMMUNITY_TIME_IN_SECONDS\x013\x02"  # By then the follower has reported its producers.
    halves = {name: [p.half(name.encode(), later, topic=name) for _ in range(10)] for name, p in producers.items()}
    for name, p in producers.items():
        expect_own_checks(p, halves[name])
    leader.kill()
    leader = until(group.leader, "another leader")
    for p in producers.values():
        p.client.close()
    producers = {name: Producer(leader, name) for name in producers}
    for name, p in producers.items():
        expect_own_checks(p, halves[name])


if __name__ == "__main__":
    sys.exit(run([(f.__name__, f) for f in (the_first_decision_counts, asked_until_given_up,
                                             asked_after_a_long_outage_of_the_database,
                                             pending_halves_outlive_their_leader, asked_through_a_follower,
                                             the_sender_is_asked_through_a_follower_and_after_a_failover)]))
