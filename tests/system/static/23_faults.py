#!/usr/bin/env python3
"""Moves under leader kills, with a group that stops halfway, across a restore, and with access control."""

import json
import os
import random
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import Refused, code_of, freeze, refusal, run, until
from closed import write_secretly
from grpc_cluster import SECRET, add_user
from recovery import back_up, recover
from selection import long_case
from static_topics import Cluster, Java5

TOPIC_DELETE, SYNC, APPEND, NO_PERMISSION, UNAVAILABLE = 215, 30094, 30096, 16, 14


def succeeds(call, *args):
    try:
        call(*args)
    except (Refused, OSError):
        return False
    return True


def is_open(cluster, name, generation):
    try:
        chain = cluster.config(name) and cluster.chain(name)
    except (AssertionError, OSError):  # The group has no leader just now.
        return False
    return chain and chain[-1]["gen"] == generation and chain[-1]["logicOffset"] >= 0


@long_case
def nothing_is_lost_or_overtaken_while_leaders_die(root):
    cluster, chance = Cluster(root, "abc", replicas=3), random.Random(1)
    cluster.create("a")
    for name in "bc":
        cluster.update(name, {}, cluster.total, cluster.epoch)
    acknowledged, ends = {}, threading.Event()

    def produce():
        while not ends.is_set():
            number = len(acknowledged)
            try:
                client = Java5(19500 + 100 * (number % 3) + 10 * random.randrange(3))
                acknowledged[number] = int(client.produce(b"%d" % number)["queueOffset"])
                client.close()
            except (Refused, OSError):
                pass  # It is sent again, as an application would.

    producer = threading.Thread(target=produce, daemon=True)
    producer.start()
    owner = "a"
    for generation in range(1, 13):
        sent = len(acknowledged)
        until(lambda sent=sent: len(acknowledged) > sent + 3, "the queue takes sends")
        target = chance.choice([name for name in "abc" if name != owner])
        chain = cluster.plan(0, owner, target)
        victim = cluster.groups[chance.choice([owner, target])].wait()
        killer = threading.Timer(chance.uniform(0, 0.02), victim.kill)
        killer.start()
        told = succeeds(cluster.tell, owner, 0, chain)
        killer.join()
        victim.start()
        cluster.wait()
        if not told:
            until(lambda o=owner, c=chain: succeeds(cluster.tell, o, 0, c), "the repeated request succeeds")
        until(lambda t=target, g=generation: is_open(cluster, t, g), "the move ends")
        owner = target
    ends.set()
    producer.join()
    stored = {offset: int(body) for offset, body in cluster.at("a").read_from(0)}
    assert all(stored.get(offset) == number for number, offset in acknowledged.items())
    assert list(stored.values()) == sorted(stored.values()), "a message was overtaken"


def a_sealed_move_finishes_by_itself(root):
    cluster = Cluster(root, "abc")
    cluster.create("abc")
    cluster.at("a").produce(b"before")
    a, b = (cluster.groups[name].replicas[0] for name in "ab")
    chain = cluster.seal_for_dead_target()
    refused = refusal(cluster.at("a").produce, b"never")
    assert refused.code == UNAVAILABLE and "broker group b" in refused.remark, refused
    assert "still being moved" in refusal(cluster.tell, "a", 0, [*chain[:1], chain[1] | {"logicOffset": 10000},
                                                                 chain[1] | {"gen": 2, "bname": "c"}]).remark
    assert "being moved to broker group b" in refusal(cluster.at("a").call, TOPIC_DELETE, {"topic": "T"}).remark
    a.kill()
    a.start()
    b.start()
    cluster.wait()
    until(lambda: is_open(cluster, "b", 1), "the new leader of a hands the queue over")
    cluster.at("a").produce(b"after")
    assert cluster.at("c").read_from(0) == [(0, b"before"), (10000, b"after")]


def restore(cluster, name, backup):
    cluster.groups[name].end()
    recover(cluster.groups[name].replicas[0], "restore", "-i", backup, "--yes")
    cluster.groups[name].start()


@long_case
def a_restore_does_not_reopen_a_sealed_piece(root):
    """The backup knows nothing of the group that has the queue now, and that is down."""
    cluster = Cluster(root, "abc")
    cluster.create("a")
    cluster.at("a").produce(b"kept")
    cluster.at("a").produce(b"timer", properties="TIMER_DELAY_MS\1" "2000\2")
    cluster.await_id()
    backup = back_up(root, cluster.groups["a"].replicas[0])
    cluster.at("a").produce(b"lost with the restore")
    cluster.move(0, "a", "b")
    cluster.groups["b"].end()
    restore(cluster, "a", backup)
    refused = refusal(cluster.at("a").produce, b"never")
    assert refused.code == UNAVAILABLE and "after a restore" in refused.remark, refused
    assert "after a restore" in refusal(cluster.tell, "a", 0, cluster.plan(0, "a", "c")).remark
    cluster.groups["b"].start()
    until(lambda: succeeds(cluster.at("a").produce, b"new"), "a has learned of the move")
    until(lambda: {body for _, body in cluster.at("b").read_from(10000)} == {b"timer", b"new"}, "both are in the open piece")
    assert [body for offset, body in cluster.at("b").read_from(0) if offset < 10000] == [b"kept"]


def a_restored_target_gets_its_pieces_back(root):
    cluster = Cluster(root)
    cluster.create("a")
    cluster.at("a").produce(b"kept")
    cluster.await_id()
    backup = back_up(root, cluster.groups["b"].replicas[0])
    cluster.move(0, "a", "b")
    restore(cluster, "b", backup)
    if not succeeds(cluster.at("b").put, "T", b"new"):  # It would create the topic, as Java's send does.
        cluster.update("a", {}, cluster.total, cluster.epoch + 1)
        until(lambda: succeeds(cluster.at("b").put, "T", b"new"), "b has the topic again")
    assert cluster.at("a").read_from(0) == [(0, b"kept"), (10000, b"new")]


def a_group_does_not_join_a_topic_whose_groups_are_silent(root):
    cluster = Cluster(root)
    cluster.create("a")
    freeze(cluster.groups["a"].replicas[0].process)
    assert "broker group a may have" in refusal(cluster.update, "b", {}, cluster.total, cluster.epoch + 1).remark


def forwarded_requests_keep_their_user(root):
    admin, alice = ("admin", os.urandom(12).hex()), ("alice", SECRET)
    first_user = write_secretly(root + "/first.json", json.dumps({"username": "admin", "password": admin[1]}))
    key = write_secretly(root + "/cluster.json", json.dumps({"accessKey": "cluster", "secretKey": os.urandom(16).hex()}))
    cluster = Cluster(root, key=admin, authenticationEnabled="true", authorizationEnabled="true",
                      initAuthenticationUserFile=first_user, innerClientAuthenticationCredentialsFile=key)
    a, b = (cluster.groups[name].replicas[0] for name in "ab")
    cluster.create("a")
    add_user(a, "alice", "Topic:T", "Group:*")
    client = Java5(a.port, key=alice)
    client.produce(b"first")
    cluster.move(0, "a", "b")
    assert code_of(client.produce, b"never") == NO_PERMISSION, "b does not know her"
    add_user(b, "alice", "Topic:T", "Group:*")
    client.produce(b"second")
    client.commit(1)
    assert (client.committed(), client.lock("c", [0])) == (1, [0])
    assert Java5(b.port, key=alice).read_from(0) == [(0, b"first"), (10000, b"second")]
    assert [code_of(cluster.at("a").call, code, {"topic": "T"}) for code in (SYNC, APPEND)] == [NO_PERMISSION] * 2


TESTS = (nothing_is_lost_or_overtaken_while_leaders_die, a_sealed_move_finishes_by_itself,
         a_restore_does_not_reopen_a_sealed_piece, a_restored_target_gets_its_pieces_back,
         a_group_does_not_join_a_topic_whose_groups_are_silent, forwarded_requests_keep_their_user)

if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in TESTS]))
