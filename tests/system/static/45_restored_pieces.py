#!/usr/bin/env python3
"""A restored group stores messages and seals its piece, before consumers return with offsets of the lost history."""

import json
import os
import sys
import uuid

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import HEARTBEAT, Refused, code_of, messages, run, until
from recovery import back_up, recover
from static_topics import Cluster

NOTHING_NEW, PULL_AGAIN, OFFSET_MOVED = 19, 20, 21
NEW = [b"sealed 0", b"sealed 1", b"open 0", b"open 1"]


class Consumer:
    """A push consumer whose route names the group `via`."""

    def __init__(self, cluster, via, group, name, model, known_to=None):
        self.clients, self.group = {broker: cluster.at(broker) for broker in known_to or cluster.groups}, group
        self.client, self.answers, self.model, self.was_sent_to_start = self.clients[via], [], model, False
        member = {"groupName": group, "consumeType": "CONSUME_PASSIVELY", "messageModel": model,
                  "subscriptionDataSet": [{"topic": "T", "subString": "*"}]}
        for client in self.clients.values():
            client.call(HEARTBEAT, body=json.dumps({"clientID": name, "consumerDataSet": [member]}).encode())

    def read_from(self, offset):
        """A group that is still learning who reads a young topic sends a new broadcasting member to the first message.
        That one must come then, and is left out of the result."""
        found, repeated = [], []
        for _ in range(20):
            try:
                fields, data = self.client.pull("T", 0, offset, group=self.group)
                self.answers.append((offset, 0, fields))
            except Refused as refused:
                self.answers.append((offset, refused.code, refused.remark, refused.fields))
                assert refused.code in (NOTHING_NEW, PULL_AGAIN, OFFSET_MOVED), refused
                if refused.code == NOTHING_NEW:
                    assert found[:len(repeated)] == repeated, found
                    return found[len(repeated):]
                if (self.model, refused.remark, refused.fields["nextBeginOffset"]) == ("BROADCASTING", "OFFSET_RESET", "0"):
                    repeated, self.was_sent_to_start = [b"old"], True
                fields, data = refused.fields, b""
            found += [message["body"] for message in messages(data)]
            offset = int(fields["nextBeginOffset"])
        raise AssertionError(f"it never reaches the end: {found}")


def restore_and_send(root, restored, groups, names="ab"):
    """Returns a cluster whose group a has the queue, with two messages of the new history."""
    cluster = Cluster(root, names)
    cluster.create("a")
    cluster.at("a").produce(b"old")
    for group in groups:
        cluster.at("a").commit(1, group=group)
    replicas = {name: cluster.groups[name].replicas[0] for name in restored}
    cluster.await_id()
    backups = {name: back_up(f"{root}/{name}", replica) for name, replica in replicas.items()}
    for name, replica in replicas.items():
        cluster.groups[name].end()
        recover(replica, "restore", "-i", backups[name], "--yes")
        cluster.groups[name].start()
    cluster.wait()
    until(lambda: code_of(cluster.at("a").produce, NEW[0]) == 0, "a has heard from b")
    cluster.at("a").produce(NEW[1])
    return cluster


def move_and_send(cluster, source, target, bodies):
    cluster.move(0, source, target)
    for body in bodies:
        cluster.at(target).produce(body)


def broadcaster_repeats_nothing(cluster, via, offset):
    consumer = Consumer(cluster, via, "all", uuid.uuid4().hex, "BROADCASTING")
    assert consumer.read_from(offset) == NEW, consumer.answers
    return not consumer.was_sent_to_start


def check(root, restored, offsets):
    cases = [(via, offset, f"{via}{offset}") for via in "ab" for offset in offsets]
    cluster = restore_and_send(root, restored, [group for _, _, group in cases])
    move_and_send(cluster, "a", "b", NEW[2:])
    for via, offset, name in cases:
        for group, model in (name, "CLUSTERING"), ("all", "BROADCASTING"):
            consumer = Consumer(cluster, via, group, name, model)
            if model == "CLUSTERING":
                code_of(consumer.client.commit, offset, 0, group)
                assert consumer.client.committed(0, group) == 1, (via, offset)
            found = consumer.read_from(offset)
            assert found == NEW, (via, offset, model, found)
            if model == "CLUSTERING":
                consumer.client.commit(10002, group=group)
        until(lambda v=via, o=offset: broadcaster_repeats_nothing(cluster, v, o), "a broadcaster begins at the restore point")
    cluster.groups["a"].end()
    assert consumer.read_from(10000) == NEW[2:], "a confirmed consumer does not need the restored group"


def offsets_of_the_restored_piece(root):
    check(root, "a", (2, 3, 4, 900))


def offsets_of_a_piece_that_was_lost(root):
    check(root, "ab", (10000, 10001, 20005))


def the_target_was_not_restored(root):
    check(root, "a", (10001, 10000, 20005))


def the_queue_moves_on(root):
    """The restored piece has nothing new for these groups, and two later pieces are empty."""
    cases = [(via, offset, f"{via}{offset}") for via in "abc" for offset in (10005, 10001, 20000, 40000, 40001, 50005)]
    cluster = restore_and_send(root, "a", ["g"], "abc")
    for _, _, group in cases:
        consumer = Consumer(cluster, "a", group, group, "CLUSTERING")
        consumer.read_from(0)
        consumer.client.commit(3, group=group)
    for source, target, bodies in ("a", "b", NEW[2:]), ("b", "c", []), ("c", "b", []), ("b", "c", [b"last"]):
        move_and_send(cluster, source, target, bodies)
    cluster.groups["c"].end()
    cluster.groups["c"].start()
    cluster.wait()
    for via in "abc":
        until(lambda via=via: code_of(cluster.at(via).committed) == 0, "the groups reach each other")
    for via, offset, name in cases:
        for group, model, wanted in (name, "CLUSTERING", NEW[2:]), ("all", "BROADCASTING", NEW):
            consumer = Consumer(cluster, via, group, name, model)
            found = consumer.read_from(offset)
            assert found == [*wanted, b"last"], (via, model, found, consumer.answers, [cluster.chain(x) for x in "abc"])


def later_pieces_do_not_need_the_restored_group(root):
    cluster = restore_and_send(root, "a", ["g"], "abc")
    move_and_send(cluster, "a", "b", NEW[2:])
    move_and_send(cluster, "b", "c", [])
    consumer = Consumer(cluster, "c", "g", "one", "CLUSTERING")
    assert consumer.read_from(1) == NEW
    cluster.groups["a"].end()
    assert consumer.read_from(10001) == NEW[3:]


def no_member_vouches_for_another(root):
    """Only the group that forwards their pulls has had their heartbeats."""
    cluster = restore_and_send(root, "a", ["CLUSTERING"])
    move_and_send(cluster, "a", "b", NEW[2:])
    found = {(model, name): Consumer(cluster, "b", model, name, model, known_to="b").read_from(900)
             for model in ("BROADCASTING", "CLUSTERING") for name in ("one", "two")}
    assert all(bodies == NEW for bodies in found.values()), found


def the_sealed_piece_keeps_no_backlog(root):
    """The member that commits in the open piece is not the one that has read the sealed piece."""
    cluster = restore_and_send(root, "a", ["g"])
    move_and_send(cluster, "a", "b", NEW[2:])
    first, second = (Consumer(cluster, "b", "g", name, "CLUSTERING") for name in ("one", "two"))
    assert first.read_from(900) == NEW
    cluster.groups["a"].end()
    first.client.commit(10001)
    cluster.groups["a"].start()
    cluster.wait()
    assert second.read_from(10001) == NEW[3:]

    def is_finished():
        second.client.commit(10002)
        return cluster.at("a").committed(lo="false") == 3

    until(is_finished, "the sealed piece is committed to its end")


def commits_count_while_the_open_piece_is_empty(root):
    """Through a, the pulls of the sealed piece are local, but the commit comes back from b."""
    cluster = restore_and_send(root, "a", "ab")
    move_and_send(cluster, "a", "b", [])
    for via in "ab":
        consumer = Consumer(cluster, via, via, via, "CLUSTERING")
        assert consumer.read_from(900) == NEW[:2]
        until(lambda c=consumer: code_of(c.client.commit, 10000, 0, c.group) == 0, "the commit counts")
        assert cluster.at("a").committed(0, via, lo="false") == 3


TESTS = (offsets_of_the_restored_piece, offsets_of_a_piece_that_was_lost, the_target_was_not_restored, the_queue_moves_on,
         later_pieces_do_not_need_the_restored_group, no_member_vouches_for_another, the_sealed_piece_keeps_no_backlog,
         commits_count_while_the_open_piece_is_empty)

if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in TESTS]))
