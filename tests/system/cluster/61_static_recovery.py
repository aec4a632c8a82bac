#!/usr/bin/env python3
"""Static topics after restores, and after the loss of a group."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import code_of, refusal, run, until
from library_client import properties
from mqadmin import admin
from protobuf_wire import varint
from recovery import back_up, recover
from scaling import CLUSTER, create, findings, owners
from selection import long_case
from static_topics import RELEASE, Cluster

DELETE_TOPIC, STATIC_SYNC, END, RECALL = 215, 30094, 37, 370
HALF, COMMIT = 4, 8


def backup_of(root, cluster, name):
    cluster.await_id()
    return back_up(f"{root}/{name}", cluster.groups[name].replicas[0])


def restore(cluster, name, backup):
    cluster.groups[name].end()
    recover(cluster.groups[name].replicas[0], "restore", "-i", backup, "--yes")
    cluster.groups[name].start()


def bodies(cluster, name, queue=0):
    return [body for _, body in cluster.at(name).read_from(0, queue)]


def a_fresh_nameserver_does_not_reopen_a_sealed_piece(root):
    cluster = Cluster(root)
    cluster.create("a")
    backup = backup_of(root, cluster, "a")
    cluster.move(0, "a", "b")
    for group in cluster.groups.values():
        group.end()
    cluster.namesrv.kill()
    cluster.namesrv.wait()
    cluster.start_nameserver(root + "/b")
    restore(cluster, "a", backup)

    def names_the_restore():
        """A send whose time runs out between two attempts is refused with another remark."""
        refused = refusal(cluster.at("a").produce, b"never")
        assert refused.code != 0
        return "after a restore" in refused.remark

    until(names_the_restore, "the refusal names its cause")
    cluster.groups["b"].start()
    until(lambda: code_of(cluster.at("a").produce, b"new") == 0, "a has learned of the move")
    assert cluster.at("b").read_from(0) == [(10000, b"new")]


def a_deleted_topic_is_restored_group_by_group(root):
    cluster = Cluster(root, "abc")
    cluster.create("b")
    cluster.at("b").produce(b"first")
    backups = {"b": backup_of(root, cluster, "b")}
    cluster.move(0, "b", "c")
    cluster.at("c").produce(b"second")
    cluster.move(0, "c", "a")
    cluster.at("a").produce(b"third")
    backups |= {name: backup_of(root, cluster, name) for name in "ac"}
    for name in "abc":
        cluster.at(name).call(DELETE_TOPIC, {"topic": "T"})
    for name, chain, wanted in (("a", "a", [b"third"]), ("b", "ba", [b"first", b"third"]),
                                ("c", "bca", [b"first", b"second", b"third"])):
        restore(cluster, name, backups[name])
        until(lambda c=chain: [p["bname"] for p in cluster.chain("a")] == list(c), f"the pieces lie on {chain}")
        assert bodies(cluster, "a") == wanted


def an_owner_that_lacks_the_topic_gets_it_back(root):
    cluster = Cluster(root)
    cluster.create("a")
    cluster.at("a").produce(b"before")
    backup = backup_of(root, cluster, "b")
    cluster.move(0, "a", "b")
    restore(cluster, "b", backup)
    until(lambda: owners(cluster) == "b", "the catalogue shows the restore to a")
    cluster.wait()
    cluster.at("b").call(DELETE_TOPIC, {"topic": "T"})
    admin("updateStaticTopic", "-t", "T", "-qn", "1", "-b", "b")
    cluster.at("a").produce(b"after")
    assert bodies(cluster, "b") == [b"before", b"after"]


def a_lost_history_brings_no_move_back(root):
    """The request is that of b's old site, which returns after both groups were promoted."""
    cluster = Cluster(root)
    cluster.create("a")
    backups = {name: backup_of(root, cluster, name) for name in "ab"}
    cluster.move(0, "a", "b")
    old = cluster.at("b").call(STATIC_SYNC, {"topic": "T"})[1]
    cluster.groups["b"].end()
    for name in "ab":
        restore(cluster, name, backups[name])
    cluster.wait()
    a = cluster.at("a")
    until(lambda: code_of(a.produce, b"first") == 0, "a has heard from b")
    code = code_of(a.call, STATIC_SYNC, {"topic": "T", "lmqEpoch": 0}, b"\x12" + varint(len(old)) + old)
    a.produce(b"second")
    stored = a.read_from(0)
    assert code != 0 and stored == [(0, b"first"), (1, b"second")], (code, stored)


def the_queues_of_a_lost_group_go_on_elsewhere(root):
    """The restore stands for a promotion: both begin a new history."""
    cluster = Cluster(root)
    cluster.create("aab")
    cluster.at("a").produce(b"before", 1)
    cluster.at("a").commit(0, 1)
    cluster.move(1, "a", "b")
    lost_offset = int(cluster.at("b").produce(b"lost", 1)["queueOffset"])
    release = RELEASE, {"topic": "T", "brokerName": "b", "lost": "true"}
    assert "still in the cluster" in refusal(cluster.at("a").call, *release).remark
    backups = {name: backup_of(root, cluster, name) for name in "ab"}
    cluster.groups["b"].end()
    restore(cluster, "a", backups["a"])
    cluster.wait()
    a = cluster.at("a")
    admin("cleanBrokerMetadata", "-g", "b")
    until(lambda: code_of(a.produce, b"own") == 0, "the surviving queue serves")
    assert "2 queues of T go on at another group" in admin("retireGroup", "-g", "b", "--lost")
    assert owners(cluster) == "aaa"
    offsets = [int(a.produce(b"after", queue)["queueOffset"]) for queue in (1, 2)]
    assert [bodies(cluster, "a", queue) for queue in range(3)] == [[b"own"], [b"before", b"after"], [b"after"]]
    assert a.read_from(lost_offset + 1, 1) == [(offsets[0], b"after")]
    assert [a.committed(queue, setZeroIfNotFound="false") for queue in (1, 2)] == [0, offsets[1]]
    restore(cluster, "b", backups["b"])
    until(lambda: len(cluster.chain("a", 1)) == 3, "a backup that turns up brings the piece back")
    assert bodies(cluster, "a", 1) == [b"before", b"lost", b"after"]


@long_case
def a_queue_that_was_sealed_for_a_lost_group_goes_on(root):
    cluster = Cluster(root, "abc")
    cluster.create("ac")
    cluster.at("a").produce(b"before")
    cluster.seal_for_dead_target()
    cluster.wait()
    admin("cleanBrokerMetadata", "-g", "b")
    admin("retireGroup", "-g", "b", "--lost")
    cluster.at("c").produce(b"after")
    assert bodies(cluster, "c") == [b"before", b"after"]


def check_that_a_new_holder_follows_a_deletion(root, give_topic_to_b):
    cluster = Cluster(root)
    cluster.create("a")
    give_topic_to_b(cluster)
    cluster.groups["b"].end()
    cluster.namesrv.kill()
    cluster.namesrv.wait()
    cluster.start_nameserver(root + "/b")
    cluster.wait()
    admin("deleteTopic", "-c", CLUSTER, "-t", "T")
    cluster.groups["b"].start()
    cluster.wait()
    assert cluster.config("b") is None


def a_group_that_died_right_after_its_first_queue_follows_a_deletion(root):
    check_that_a_new_holder_follows_a_deletion(root, lambda cluster: cluster.tell("a", 0, cluster.plan(0, "a", "b")))


def a_group_that_died_before_its_first_queue_follows_a_deletion(root):
    check_that_a_new_holder_follows_a_deletion(root, lambda cluster: cluster.update("b", {}, 1, cluster.epoch))


def a_group_that_missed_a_deletion_brings_no_topic_back(root):
    cluster = Cluster(root)
    cluster.create("ab")
    cluster.groups["b"].end()
    cluster.wait()
    admin("deleteTopic", "-c", CLUSTER, "-t", "T")
    restore(cluster, "a", backup_of(root, cluster, "a"))
    cluster.wait()
    cluster.groups["b"].start()
    cluster.wait()
    assert [cluster.config(name) for name in "ba"] == [None, None]


def giving_up_a_group_ends_if_its_steps_change_nothing(root):
    """The queue without an owner was never on the lost group."""
    cluster = Cluster(root)
    cluster.create("ab")
    cluster.at("b").call(DELETE_TOPIC, {"topic": "T"})
    admin("retireGroup", "-g", "c", "--lost", "--wait", "1", want=3)


def begin(client, body, queue):
    """Returns the request that commits the transaction."""
    sent = client.produce(body, queue, properties(TRAN_MSG="true", PGROUP="p", UNIQ_KEY=body.hex()), HALF)
    return END, {"commitLogOffset": int(sent["msgId"][16:], 16), "tranStateTableOffset": sent["queueOffset"],
                 "producerGroup": "p", "commitOrRollback": COMMIT}


@long_case
def the_remedy_for_two_topics_of_one_name_loses_nothing(root):
    cluster = Cluster(root)
    create(2, "b")
    for queue in 0, 1:
        cluster.at("b").produce(b"old", queue)
    cluster.at("b").produce(b"timer", 1, properties(TIMER_DELAY_SEC=3))
    old_commit = begin(cluster.at("b"), b"old commit", 0)
    backup = backup_of(root, cluster, "b")
    admin("deleteTopic", "-c", CLUSTER, "-t", "T")
    create(2, "a")
    a = cluster.at("a")
    for queue in 0, 1:
        a.produce(b"new", queue)
    commits = [begin(a, b"commit %d" % queue, queue) for queue in (0, 1)]
    late = a.produce(b"recalled", 0, properties(TIMER_DELAY_SEC=3600, UNIQ_KEY="AB"))
    admin("remappingStaticTopic", "-t", "T", "-b", "a,b")
    restore(cluster, "b", backup)
    cluster.wait()
    until(lambda: "exportMessages --complete" in findings(), "doctor has the remedy")

    export = "exportMessages", "-t", "T", "-o", f"{root}/saved", "--complete"
    assert "no filter" in admin(*export, "-k", "key", want=1)
    until(lambda: "1 timers and 3 open transactions" in admin(*export, want=1), "the first timer is due")
    cluster.at("b").call(*old_commit)
    for commit in commits:
        a.call(*commit)
    assert "1 timers and 0 open transactions" in admin(*export, want=1)
    a.call(RECALL, {"topic": "T", "recallHandle": late["recallHandle"], "producerGroup": "p"})
    assert "outboxBacklog" in findings()
    admin(*export)
    admin("deleteTopic", "-c", CLUSTER, "-t", "T")
    until(lambda: "outboxBacklog" not in findings(), "the outboxes drop their messages")
    create(2, "ab")
    admin("importMessages", "-t", "T", "-f", f"{root}/saved")
    found = [bodies(cluster, owner, queue) for queue, owner in enumerate(owners(cluster))]
    assert found == [[b"old", b"old commit", b"new", b"commit 0"], [b"old", b"timer", b"new", b"commit 1"]], found
    assert "staticTopicsDiffer" not in findings()
    assert "8 messages exported" in admin(*export), "what has left the outboxes is not exported"


TESTS = (a_fresh_nameserver_does_not_reopen_a_sealed_piece, a_deleted_topic_is_restored_group_by_group,
         the_queues_of_a_lost_group_go_on_elsewhere, a_queue_that_was_sealed_for_a_lost_group_goes_on,
         an_owner_that_lacks_the_topic_gets_it_back, a_lost_history_brings_no_move_back,
         a_group_that_died_right_after_its_first_queue_follows_a_deletion,
         a_group_that_died_before_its_first_queue_follows_a_deletion,
         a_group_that_missed_a_deletion_brings_no_topic_back, giving_up_a_group_ends_if_its_steps_change_nothing,
         the_remedy_for_two_topics_of_one_name_loses_nothing)

if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in TESTS]))
