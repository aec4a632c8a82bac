#!/usr/bin/env python3
"""What a group follows and keeps after it was down, cut off or copied, and what a topic brings to another group."""

import json
import os
import shutil
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import Client, code_of, run, until
from catalogue import closed_cluster, send_code, share
from mqadmin import admin
from scaling import CLUSTER, ordinary
from selection import long_case
from static_topics import Cluster

DELETE_TOPIC, BAN, MODES, CREATE_USER, UPDATE_USER, CREATE_ACL, DELETE_ACL = 215, 353, 402, 3001, 3002, 3006, 3008
NO_PERMISSION = 16


def replicas(cluster):
    return [group.replicas[0] for group in cluster.groups.values()]


def create_everywhere(cluster, *topics):
    for topic in topics:
        ordinary(cluster, topic, "a")
        assert share(cluster.at("a"), f"Topic:{topic}", "*") == []


def delete_without_b(cluster, *topics):
    for topic in topics:
        cluster.at("a").call(DELETE_TOPIC, {"topic": topic})
        assert share(cluster.at("a"), f"Topic:{topic}") == ["b"]


def swap(cluster, stops, starts):
    stops.kill()
    until(lambda: not cluster.leaders_listed(), "no group is listed")
    starts.start()
    cluster.wait()


@long_case
def only_sends_without_contact_stand_against_a_deletion(root):
    """By the clocks, all sends precede the deletion. That is also what b would see if its clock were behind."""
    cluster = Cluster(root)
    a, b = replicas(cluster)
    create_everywhere(cluster, "Old", "Plain", "Timer")
    b.client().put("Old", b"x")
    b.kill()
    swap(cluster, a, b)
    b.client().put("Plain", b"kept")
    cluster.at("b").produce(b"kept", topic="Timer", properties="TIMER_DELAY_SEC\x013600\x02")
    swap(cluster, b, a)
    delete_without_b(cluster, "Old", "Plain", "Timer")
    cluster.groups["b"].start()
    assert [bool(cluster.config("b", topic)) for topic in ("Old", "Plain", "Timer")] == [False, True, True]
    assert b.client().read_all("Plain") == [b"kept"]


@long_case
def so_do_those_before_the_silence_was_noticed(root):
    cluster = Cluster(root)
    a, b = replicas(cluster)
    create_everywhere(cluster, "T")
    a.kill()
    b.client().put("T", b"kept")
    until(lambda: Path(b.log).read_text().rpartition("member=a answers=")[2].startswith("0"), "b misses a")
    b.client().put("Other", b"Its commit follows that of the silence.")
    swap(cluster, b, a)
    delete_without_b(cluster, "T")
    assert cluster.groups["b"].start().client().read_all("T") == [b"kept"]


@long_case
def three_replicas_that_took_sends_until_they_were_killed_follow(root):
    cluster = Cluster(root, replicas=3)
    create_everywhere(cluster, "T")
    cluster.at("b").put("T", b"x")
    cluster.groups["b"].end()
    delete_without_b(cluster, "T")
    cluster.groups["b"].start()
    assert not cluster.config("b")


def grant(client, resource, action):
    rule = {"resource": resource, "actions": [action], "decision": "Allow"}
    client.call(CREATE_ACL, {"subject": "User:ann"}, json.dumps({"policies": [{"entries": [rule]}]}).encode())


@long_case
def a_copied_store_loses_no_revocation(root):
    cluster = closed_cluster(root)
    a, b = replicas(cluster)
    b.client().call(CREATE_USER, {"username": "ann"}, b'{"password": "the first secret"}')
    for topic in "TU":
        grant(b.client(), f"Topic:{topic}", "Pub")
    assert share(b.client(), "User:ann", "*") == []
    cluster.await_id()
    b.stop()
    shutil.copytree(b.dir, root + "/copy")
    b.start()
    cluster.wait()
    b.client().call(DELETE_ACL, {"subject": "User:ann", "resource": "Topic:T"})
    assert share(b.client(), "User:ann", "rule:Custom:Topic:T") == []
    b.stop()
    shutil.rmtree(b.dir)
    os.rename(root + "/copy", b.dir)
    swap(cluster, a, b)
    ann = ("ann", "the second secret")
    b.client().call(UPDATE_USER, {"username": "ann"}, json.dumps({"password": ann[1]}).encode())
    assert share(b.client(), "User:ann", "password") == ["a"]
    a.start()
    until(lambda: [send_code(r, ann, topic) for r in (a, b) for topic in "TU"] == [NO_PERMISSION, 0] * 2,
          "both groups have both changes")


@long_case
def a_topic_that_is_created_again_takes_nothing_from_a_member_that_is_down(root):
    """Java's deleteTopic -c sends these requests. A topic that returns to a group, or is new there, still inherits."""
    cluster = Cluster(root)
    a, b = replicas(cluster)
    homes = {"Returns": "ab", "Early": "ab", "Again": "ab", "Later": "ab", "New": "b"}
    for topic, groups in homes.items():
        ordinary(cluster, topic, groups, attributes="+deduplicate=true")
    create_everywhere(cluster, "Met")

    def last_contact():
        return Path(a.log).read_text().rpartition("member=b answers=")[2][:1]

    until(lambda: last_contact() == "1", "b answers")
    a.client().call(DELETE_TOPIC, {"topic": "Returns"})
    ordinary(cluster, "Returns", "a")
    b.kill()
    a.client().call(DELETE_TOPIC, {"topic": "Early"})
    until(lambda: last_contact() == "0", "b is silent")
    for topic in "Again", "Later":
        a.client().call(DELETE_TOPIC, {"topic": topic})
    for topic in "Early", "Again", "New":
        ordinary(cluster, topic, "a")
    b.start()
    until(lambda: last_contact() == "1", "b is back")
    ordinary(cluster, "Later", "a")
    assert [topic for topic in homes if cluster.config("a", topic).get("attributes")] == ["Returns", "New"]


def modes_and_bans_reach_absent_and_new_groups(root):
    cluster = Cluster(root, "abc", running="ab")
    a, b, c = replicas(cluster)
    create_everywhere(cluster, "T")
    b.kill()
    cluster.wait()
    admin("setConsumeMode", "-c", CLUSTER, "-t", "T", "-g", "readers", "-m", "POP", "-q", "2")
    a.client().call(BAN, {"topic": "T", "group": "readers", "readable": "false"})
    b.start()
    c.start()
    cluster.wait()
    ordinary(cluster, "T", "c")
    for replica in b, c:
        mode = json.loads(replica.client().call(MODES)[1])["messageRequestModeMap"]["T"]["readers"]
        assert (mode["mode"], mode["popShareQueueNum"]) == ("POP", 2)
        replica.client().put("T", b"x")
    assert [code_of(r.client().pull, "T", 0, 0) for r in (b, c)] == [0, NO_PERMISSION]
    assert "--yes --grant." in admin("equalizeGroups", "--from", "b")
    refusal = admin("equalizeGroups", "--from", "b", "--yes", want=1)
    assert "--grant allows that (Topic:T on " in refusal, refusal
    assert code_of(c.client().pull, "T", 0, 0) == NO_PERMISSION
    plan = admin("equalizeGroups", "--from", "b", "--yes", "--grant")
    assert "WIDENS" in plan and "ban:readers" in plan and c.client().read_all("T") == [b"x"], plan


@long_case
def sharing_a_mode_or_a_ban_needs_the_right_to_set_it(root):
    cluster = closed_cluster(root)
    a = replicas(cluster)[0]
    create_everywhere(cluster, "T")
    a.client().call(CREATE_USER, {"username": "ann"}, b'{"password": "a long secret"}')
    ann = Client(a.port, key=("ann", "a long secret"))
    for resource, action, allowed in (("Topic:T", "All", []), ("Group:g", "Update", ["ban:g"]),
                                      (f"Cluster:{CLUSTER}", "Update", ["ban:g", "mode:g"])):
        grant(a.client(), resource, action)
        share(a.client(), "User:ann", "*")
        assert [field for field in ("ban:g", "mode:g") if code_of(share, ann, "Topic:T", field) == 0] == allowed


TESTS = (only_sends_without_contact_stand_against_a_deletion, so_do_those_before_the_silence_was_noticed,
         three_replicas_that_took_sends_until_they_were_killed_follow, a_copied_store_loses_no_revocation,
         modes_and_bans_reach_absent_and_new_groups,
         a_topic_that_is_created_again_takes_nothing_from_a_member_that_is_down,
         sharing_a_mode_or_a_ban_needs_the_right_to_set_it)

if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in TESTS]))
