#!/usr/bin/env python3
"""A cluster has an id, and neither a staging cluster, a removed member, a drill nor a clone changes it."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import brokers
import releases
from brokers import WAIT_S, Client, Replica, code_of, run, until
from catalogue import ADMIN, ANN, NO_PERMISSION, add_ann, await_confirmed, closed_cluster, send_code, share
from closed import write_key
from mqadmin import MQADMIN, MQNAMESRV, NAMESRV, NAMESRV_PORT
from scaling import create
from selection import long_case
from static_topics import Cluster

STATUS, JOIN, ROUTE, CLUSTER_INFO, TOPIC_CONFIG, OFFSET_PUT, READERS = 30122, 30126, 105, 106, 351, 15, 300
KV_PUT = 100
ASK_ALL_S, RETURN_S = 30, 0.99
OTHER_PORT, OTHER_HTTP = NAMESRV_PORT + 1, NAMESRV_PORT + 2
OTHER = f"127.0.0.1:{OTHER_PORT}"
ID = "00c0ffee00c0ffee"
CHECKS = {"stranger", "twoClusters", "strangerRefused", "secondCopy", "clusterIdDiffers",
          "memberAbsent", "memberRefuses", "groupsDiffer"}
TESTER = ("tester", "the tester's secret")


def tool(line, want=0, namesrv=NAMESRV):
    """Returns all that mqadmin has printed."""
    command = [MQADMIN, *line.split(), *(["-n", namesrv] if namesrv else [])]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=2 * WAIT_S, check=False)
    assert want is None or done.returncode == want, done
    return done.stdout


def doctor(namesrv=NAMESRV):
    return [f for f in json.loads(tool("doctor --json", None, namesrv))["findings"] if f["check"] in CHECKS]


def await_findings(*wanted, namesrv=NAMESRV):
    until(lambda: sorted((f["check"], f["address"] or f["broker"]) for f in doctor(namesrv)) == sorted(wanted),
          f"doctor finds {wanted}")


def address(replica):
    return f"127.0.0.1:{replica.port}"


def start_other_nameserver(root):
    options = [f"listenPort={OTHER_PORT}", "listenHost=127.0.0.1", f"kvConfigPath={root}/other.json", f"httpPort={OTHER_HTTP}"]
    with open(f"{root}/other-namesrv.log", "ab") as log:
        brokers.PROCESSES.append(subprocess.Popen([MQNAMESRV, *(x for o in options for x in ("-D", o))], stderr=log, stdout=log))


def is_routed(replica, port=NAMESRV_PORT):
    try:
        return f'0:"{address(replica)}"' in Client(port).call(CLUSTER_INFO)[1].decode().replace('"0":', "0:")
    except ConnectionRefusedError:
        return False


def neighbour(root, number, name, like=None, **settings):
    """A group of one replica that is not started yet. It uses the other nameserver."""
    folder = Path(root, f"neighbour{number}")
    folder.mkdir()
    replica = Replica(str(folder), port=19800 + 60 * number, peer_port=32560 + number, brokerName=name, namesrvAddr=OTHER,
                      **settings)
    if like:
        replica.settings = like.settings | replica.settings
        replica.key = like.key
    replica.log = f"{root}/neighbour{number}.log"
    return replica


def launch(replica, namesrv=None):
    """Restarts it, and waits until it serves."""
    if replica.process:
        replica.kill()
    if namesrv is not None:
        replica.settings["namesrvAddr"] = namesrv
    replica.start()
    until(lambda: serves(replica), "it serves")
    return replica


def serves(replica):
    replica.alive()
    try:
        return code_of(replica.client().call, STATUS) == 0
    except OSError:
        return False


def status(replica):
    return json.loads(replica.client().call(STATUS, {"refresh": "true"})[1])


def states(replica):
    return {group["name"]: group["state"] for group in status(replica)["groups"]}


def id_of(*replicas):
    """Waits until they have one id, and are each other's members."""
    def agreed():
        ids = {status(r)["clusterId"] for r in replicas}
        have_met = len(replicas) == 1 or all(states(r).get(o.settings["brokerName"]) == "current"
                                             for r in replicas for o in replicas)
        return len(ids) == 1 and have_met and ids.pop()

    return until(agreed, "the groups have one id")


def replicas_of(cluster):
    return [group.replicas[0] for group in cluster.groups.values()]


def permission(replica, topic="T"):
    return json.loads(replica.client().call(TOPIC_CONFIG, {"topic": topic})[1])["perm"]


def production(root, names="ab", **settings):
    cluster = Cluster(root, names, **settings)
    tool("topic create T --queues 1")
    id_of(*replicas_of(cluster))
    if len(names) > 1:
        await_confirmed(*map(cluster.at, names))
    return cluster


def staging(root, names="st"):
    """It has closed T in the whole cluster, and has a consumer group of its own."""
    start_other_nameserver(root)
    replicas = [launch(neighbour(root, i, name)) for i, name in enumerate(names)]
    id_of(*replicas)
    until(lambda: all(is_routed(r, OTHER_PORT) for r in replicas), "staging is registered")
    tool("topic create T --queues 1 --access read-only", namesrv=OTHER)
    tool("group create testers", namesrv=OTHER)
    replicas[0].client().call(OFFSET_PUT, {"consumerGroup": "testers", "topic": "T", "queueId": 0, "commitOffset": 0})
    return replicas


def restart_nameserver(cluster, root):
    cluster.namesrv.kill()
    cluster.namesrv.wait()
    cluster.start_nameserver(root)


# ---- getting the id ----

def groups_that_start_together_agree(root):
    cluster = Cluster(root, "abc", running="ab")
    a, b, c = replicas_of(cluster)
    first = id_of(a, b)
    assert re.fullmatch("[0-9a-f]{16}", first)
    tool("topic create T --queues 1")
    start_other_nameserver(root)
    alone = id_of(launch(c, OTHER))
    assert alone != first
    assert id_of(a, b, launch(c, NAMESRV)) == first, "an empty group takes the id of the cluster that it meets"
    assert tool("clusterList").count(first) == 3
    assert {row["clusterId"] for row in json.loads(tool("clusterList --json"))} == {first}
    assert id_of(launch(a), b, c) == first


def groups_agree_after_a_late_nameserver(root):
    """Each has made its first user, and has taken a topic, before it could know of the other."""
    cluster = closed_cluster(root, running="-")
    cluster.namesrv.kill()
    cluster.namesrv.wait()
    for replica in replicas_of(cluster):
        launch(replica).client().put("T", b"x")
        assert status(replica)["clusterId"] == ""
    cluster.start_nameserver(root)
    id_of(*replicas_of(cluster))


def groups_agree_while_a_nameserver_knows_only_one(root):
    """The first nameserver of the list starts late, and b reaches it before a does."""
    cluster = Cluster(root, running="-")
    a, b = replicas_of(cluster)
    launch(a, f"{OTHER};{NAMESRV}").client().put("T", b"x")
    first = id_of(a)
    brokers.freeze(a.process)
    start_other_nameserver(root)
    until(lambda: "nameserver started" in Path(root, "other-namesrv.log").read_text(), "it listens")
    launch(b, f"{OTHER};{NAMESRV}").client().put("T", b"x")
    assert status(b)["clusterId"] == ""
    a.process.send_signal(signal.SIGCONT)
    assert id_of(a, b) == first


def no_id_is_chosen_before_running_groups_can_return_to_a_new_nameserver(root):
    cluster = Cluster(root, "a", running="-")
    cluster.namesrv.kill()
    cluster.namesrv.wait()
    a = launch(*replicas_of(cluster))
    a.client().put("T", b"x")
    began = time.monotonic()
    cluster.start_nameserver(root)
    id_of(a)
    assert time.monotonic() - began >= RETURN_S


@long_case
def a_group_that_only_the_second_nameserver_lists_does_not_block_the_id(root):
    """Group a hangs, so it does not call b. The exchange takes addresses only from the first nameserver."""
    cluster = Cluster(root, running="a")
    a, b = replicas_of(cluster)
    first = id_of(a)
    brokers.freeze(a.process)
    start_other_nameserver(root)
    until(lambda: "nameserver started" in Path(root, "other-namesrv.log").read_text(), "it listens")
    launch(b, f"{OTHER};{NAMESRV}")
    assert until(lambda: status(b)["clusterId"], "b gives up waiting", ASK_ALL_S + WAIT_S) != first


def a_group_inherits_an_admin_who_is_created_after_they_have_met(root):
    cluster = closed_cluster(root, running="-")
    a, b = replicas_of(cluster)
    with_admin = dict(a.settings)
    for replica in a, b:
        del replica.settings["initAuthenticationUserFile"]
        replica.settings["createFirstAdmin"] = "false"
        replica.start()
    for replica in a, b:
        until(lambda r=replica: "the cluster has an id" in Path(r.log).read_text(), "they have met")
    a.settings = with_admin
    launch(a)
    until(lambda: serves(b), "the admin's key works on b")


def new_groups_wait_for_one_that_is_down(root):
    cluster = Cluster(root, "abc", running="a")
    a, b, c = replicas_of(cluster)
    a.client().put("T", b"x")
    first = id_of(a)
    a.kill()
    launch(b).client().put("T", b"x")
    launch(c).client().put("T", b"x")
    until(lambda: states(b).get("c") == states(c).get("b") == "current", "they have met")
    assert status(b)["clusterId"] == status(c)["clusterId"] == ""
    assert id_of(launch(a), b, c) == first


def the_setting_gives_the_id(root):
    cluster = production(root, clusterId=ID.upper())
    a, b = replicas_of(cluster)
    assert id_of(a, b) == ID
    wrong = launch(neighbour(root, 0, "c", clusterId="1" * 16), NAMESRV)
    await_findings(("strangerRefused", address(wrong)))
    assert "first set it" in tool(f"joinCluster -b {address(wrong)} --yes", 1)
    wrong.settings["clusterId"] = ID
    assert id_of(a, b, launch(wrong)) == ID, "a corrected setting counts while the group is empty"
    a.settings["clusterId"] = "1" * 16
    assert id_of(launch(a), b) == ID, "the log counts"
    await_findings(("clusterIdDiffers", address(a)))
    for text in "0" * 16, "12345", "g" * 16:
        done = subprocess.run([a.program, "-p", "-D", f"clusterId={text}"], capture_output=True, text=True, cwd=root, check=False)
        assert done.returncode != 0 and "16 hexadecimal digits" in done.stderr, done


@long_case
def an_upgrade_gives_one_id_while_a_group_is_down(root):
    with releases.brokers_of("64234a56"):
        cluster = Cluster(root, "abc")
    a, b, c = replicas = replicas_of(cluster)
    tool("topic create T --queues 1")
    until(lambda: all(set(states(r).values()) == {"current"} and len(states(r)) == 3 for r in replicas), "they have met")
    assert "clusterId" not in status(a)
    c.kill()
    launch(a)
    assert until(lambda: status(a)["clusterId"], "a has an id") and states(a)["b"] == "current"
    first = id_of(a, launch(b))
    a.kill()
    b.kill()
    assert id_of(launch(c)) != first
    assert id_of(launch(a), launch(b), c) == first, "the older id wins"
    cluster.wait()
    await_findings()


# ---- another cluster ----

def the_nameserver_keeps_staging_out(root):
    cluster = production(root)
    a, b = replicas_of(cluster)
    s, namesake = staging(root, "sa")
    launch(s, NAMESRV)
    await_findings(("strangerRefused", address(s)))
    finding = doctor()[0]
    assert id_of(s) in finding["seen"] and f"joinCluster -b {address(s)}" in finding["fix"], finding
    assert not is_routed(s) and states(a) == {"a": "current", "b": "current"}
    origin = 67918732  # of a group that began with n0 alone
    Client(NAMESRV_PORT).call(KV_PUT, {"namespace": "LEDGERMQ_PROMOTED", "key": "s", "value": f"{origin} 5 text"})
    launch(s)
    await_findings(("strangerRefused", address(s)))  # Our promotion of that name does not concern it.
    a.kill()
    b.kill()
    launch(namesake, NAMESRV)
    until(lambda: "the cluster of this name has another id" in Path(namesake.log).read_text(),
          "it is refused while production is down")
    assert not is_routed(namesake)
    restart_nameserver(cluster, root)
    await_findings(("strangerRefused", address(s)), ("strangerRefused", address(namesake)))
    id_of(launch(a), launch(b))
    cluster.wait()
    assert permission(a) == permission(b) == 6
    s.kill()
    namesake.kill()
    await_findings()


def a_namesake_never_gets_the_name(root, **settings):
    a, = replicas_of(production(root, "a"))
    namesake = launch(neighbour(root, 0, "a", **settings), NAMESRV)
    until(lambda: "stays out of the routes until it is restarted" in Path(namesake.log).read_text(), "the namesake knows")
    a.kill()
    until(lambda: not is_routed(a), "production is gone")
    until(lambda: "is a restored copy or a namesake" in Path(namesake.log).read_text(), "it is refused again")
    launch(a)
    until(lambda: is_routed(a), "production has its name")
    await_findings(("secondCopy", address(namesake)))


@long_case
def an_empty_namesake_never_gets_the_name(root):
    a_namesake_never_gets_the_name(root)


@long_case
def a_namesake_under_another_cluster_name_never_gets_the_name(root):
    a_namesake_never_gets_the_name(root, brokerClusterName="Staging")


def a_stranger_in_the_routes_changes_nothing(root):
    """A nameserver that has just started cannot tell, and RocketMQ's never can."""
    cluster = production(root)
    a, b = replicas_of(cluster)
    first = id_of(a, b)
    s, t = staging(root)
    t.kill()
    a.kill()
    b.kill()
    restart_nameserver(cluster, root)
    launch(s, NAMESRV)
    until(lambda: is_routed(s), "the nameserver has taken it")
    assert id_of(launch(a), launch(b)) == first
    until(lambda: is_routed(a) and is_routed(b), "production is never refused")
    until(lambda: states(a).get("s") == states(s).get("a") == "stranger", "both know")
    labels = f'cluster="DefaultCluster",broker="a",replica="n0",member="s",address="{address(s)}"'
    assert f"ledgermq_catalogue_strangers{{{labels}}} 1" in a.get("/metrics")[1]
    assert ("stranger", "critical", address(s)) in [(f["check"], f["severity"], f["address"]) for f in doctor()]
    launch(s)
    until(lambda: is_routed(s), "clients may have sent to it, so its route stays")
    assert "t" not in states(a) and permission(a) == permission(b) == 6 and permission(s) == 4
    sender = {"lmqSender": f"{first} DefaultCluster a"}
    assert json.loads(s.client().call(READERS, {"topic": "T"})[1])["groupList"] == ["testers"]
    assert json.loads(s.client().call(READERS, {"topic": "T"} | sender)[1])["groupList"] == []
    assert code_of(s.client().call, 30094, {"topic": "T"} | sender) == 1, "static topics are not exchanged"
    assert code_of(s.client().call, 30094, {"topic": "T", "lmqSender": f"{first} Another a"}) == 0
    assert "choose with --clusterId" in tool(f"joinCluster -b {address(a)}", 1)
    b.kill()
    until(lambda: [f["broker"] for f in doctor() if f["check"] in {"twoClusters", "stranger"}] == ["s"], "it is one against one")
    assert "twoClusters" in [f["check"] for f in doctor()]


def a_stranger_joins_on_purpose(root):
    cluster = production(root)
    a, b = replicas_of(cluster)
    first = id_of(a, b)
    s, t = staging(root)
    t.kill()
    tool(f"updateTopic -b {address(s)} -t Own", namesrv=OTHER)
    launch(s, NAMESRV)
    plan = tool(f"joinCluster -b {address(s)}")
    for row in r"MERGES +Topic:T ", r"adds +Topic:Own", r"adds +Group:testers", first, "Nothing was changed":
        assert re.search(row, plan), plan
    assert "--grant allows that" in tool(f"joinCluster -b {address(s)} --yes", 1) and "--yes --grant." in plan
    tool(f"updateTopic -b {address(a)} -t T -a +reserve.time=1h")
    said = tool(f"joinCluster -b {address(s)} --yes --grant", 1)
    assert re.search("SHORTENS +Topic:T ", said) and "--discard gives them up" in said, said
    assert id_of(s) != first
    assert "Done." in tool(f"joinCluster -b {address(s)} --yes --grant --discard")
    assert id_of(a, b, s) == first and set(states(a)) == set("abs")
    assert permission(a) == permission(b) == 6, "what its cluster had decided stays behind"
    assert "Nothing to do" in tool(f"joinCluster -b {address(s)} --yes")
    assert code_of(s.client().call, JOIN, {"clusterId": "x"}) == 29


@long_case
def a_join_without_the_clusters_nameservers_is_not_done(root):
    production(root)
    s, = staging(root, "s")
    said = tool(f"joinCluster -b {address(s)} --yes --grant", 1)
    assert "has not met" in said and "Done." not in said, said


def a_removed_member_is_a_stranger(root):
    os.environ["LEDGERMQ_ACCESS_KEY_FILE"] = write_key(f"{root}/admin.key", ADMIN)
    try:
        cluster = closed_cluster(root, "abc")
        a, b, c = replicas_of(cluster)
        tool("topic create T --queues 1")
        first = id_of(a, b, c)
        add_ann(a.client())
        assert share(a.client(), "User:ann", "*") == []
        c.kill()
        until(lambda: not is_routed(c), "c is gone")
        tool("cleanBrokerMetadata -g c")
        tool("deleteUser -c DefaultCluster -u ann")
        launch(c)
        until(lambda: states(a).get("c") == states(c).get("a") == "stranger", "both know")
        await_findings(("stranger", address(c)))
        assert send_code(c, ANN) == 0 and is_routed(c), "it has messages, and gets no record"
        assert re.search("keeps +User:ann", tool(f"joinCluster -b {address(c)} --yes --grant"))
        assert id_of(a, b, c) == first and send_code(c, ANN) == NO_PERMISSION
        await_findings()
        c.kill()
        until(lambda: not is_routed(c), "c is gone")
        tool("cleanBrokerMetadata -g c")
        shutil.rmtree(c.dir)
        assert id_of(a, b, launch(c)) == first, "a new group may take the name"
    finally:
        del os.environ["LEDGERMQ_ACCESS_KEY_FILE"]


# ---- copies ----

def restored(root, number, original, **settings):
    """A drill of this group, from a backup made now."""
    name = original.settings["brokerName"]
    tool(f"backup -g {name} -o {root}/backup-{number}")
    drill = neighbour(root, number, name, like=original, dLegerPeers=f"n0-127.0.0.1:{32560 + number}", **settings)
    conf = Path(root, f"drill{number}.conf")
    conf.write_text("".join(f"{key}={value}\n" for key, value in drill.settings.items()))
    command = ["restore", "-c", conf, "-i", f"{root}/backup-{number}", "--peers", drill.settings["dLegerPeers"], "--yes"]
    done = subprocess.run([Path(MQADMIN).with_name("mqrecover"), *command], capture_output=True, timeout=WAIT_S, check=False)
    assert done.returncode == 0, done
    return drill


def cloned(root, number, original):
    clone = neighbour(root, number, original.settings["brokerName"], like=original)
    original.stop()
    shutil.copytree(original.dir, clone.dir)
    launch(original)
    return clone


def play_in_drill(drill, *others):
    """Returns what the commands have said."""
    until(lambda: all(is_routed(r, OTHER_PORT) for r in (drill, *others)), "the drill is registered")
    lines = ("topic delete Audit --discard", "deleteUser -c DefaultCluster -u ann",
             "updateTopicPerm -c DefaultCluster -t T -p 4",
             f"createUser -c DefaultCluster -u {TESTER[0]} -p secret-of-tests -t Super")
    said = [tool(line, None, OTHER) for line in lines]
    assert send_code(drill, ANN) == NO_PERMISSION and permission(drill) == 4 and code_of(permission, drill, "Audit") == 17, said
    return said


def assert_untouched(*replicas):
    for replica in replicas:
        assert send_code(replica, ANN) == 0 and send_code(replica, (TESTER[0], "secret-of-tests")) == NO_PERMISSION
        assert permission(replica) == 6 and replica.client().read_all("Audit") == [b"kept"]


def with_drill(test):
    def case(root):
        os.environ["LEDGERMQ_ACCESS_KEY_FILE"] = write_key(f"{root}/admin.key", ADMIN)
        try:
            a, b = replicas_of(closed_cluster(root))
            id_of(a, b)
            for topic in "T", "Audit":
                tool(f"topic create {topic} --queues 1")
            for replica in a, b:
                replica.client().put("Audit", b"kept")
                add_ann(replica.client())
            id_of(a, b)
            start_other_nameserver(root)
            test(root, a, b)
        finally:
            del os.environ["LEDGERMQ_ACCESS_KEY_FILE"]

    case.__name__ = test.__name__
    return case


@with_drill
def a_drill_beside_its_original_stays_out(root, a, b):
    drill = launch(restored(root, 0, a))
    for said in play_in_drill(drill):
        assert "its changes stay its own" in said and "equalizeGroups --from a" in said, said
    launch(drill, NAMESRV)
    await_findings(("secondCopy", address(drill)))
    until(lambda: "stays out of the routes until it is restarted" in Path(drill.log).read_text(), "the drill knows")
    a.kill()
    until(lambda: states(b)["a"] == "absent", "b misses a")
    assert not is_routed(drill)
    id_of(launch(a), b)
    until(lambda: is_routed(a), "production has its name")
    assert_untouched(a, b)


def take_the_name(copy, a, b):
    """It comes while its original is down, like a real restore."""
    play_in_drill(launch(copy))
    a.kill()
    id_of(launch(copy, NAMESRV), b)
    assert_untouched(b)


@with_drill
def a_drill_in_place_of_its_original_leaves_no_trace(root, a, b):
    drill = restored(root, 0, a)
    take_the_name(drill, a, b)
    drill.kill()
    id_of(launch(a), b)
    assert_untouched(a, b)
    await_findings()


@long_case
@with_drill
def a_copy_of_the_disk_is_a_drill_too(root, a, b):
    clone = cloned(root, 0, a)
    launch(clone, NAMESRV)
    await_findings(("secondCopy", address(clone)))
    assert is_routed(a)
    clone.settings["namesrvAddr"] = OTHER
    take_the_name(clone, a, b)
    clone.kill()
    id_of(launch(a), b)
    assert_untouched(a, b)


@long_case
@with_drill
def the_operator_spreads_what_a_restored_group_has_decided(root, a, b):
    take_the_name(restored(root, 0, a), a, b)
    until(lambda: "Done." in tool("equalizeGroups --from a --yes --grant", None), "the group is confirmed")
    assert send_code(b, ANN) == NO_PERMISSION and permission(b) == 4


@long_case
@with_drill
def a_drill_of_the_whole_cluster_is_a_stranger(root, a, b):
    drills = [restored(root, 0, a), restored(root, 1, b)]
    id_of(*(launch(drill) for drill in drills))
    assert not any("stay its own" in said for said in play_in_drill(*drills))
    a.kill()
    drills[1].kill()
    launch(drills[0], NAMESRV)
    until(lambda: states(b)["a"] == "stranger", "b knows")
    drills[0].kill()
    id_of(launch(a), b)
    assert_untouched(a, b)


@long_case
@with_drill
def a_drill_that_has_removed_the_others_is_a_stranger(root, a, b):
    drill = launch(restored(root, 0, a))
    until(lambda: is_routed(drill, OTHER_PORT), "the drill is registered")
    until(lambda: "success" in tool("cleanBrokerMetadata -g b", None, OTHER), "b is removed")
    play_in_drill(drill)
    a.kill()
    launch(drill, NAMESRV)
    until(lambda: states(b)["a"] == "stranger", "b knows")
    assert_untouched(b)
    tool(f"joinCluster -b {address(drill)} --yes --grant")
    id_of(drill, b)
    assert_untouched(b)


@long_case
@with_drill
def a_new_group_does_not_confirm_a_drill(root, a, b):
    drill = launch(restored(root, 0, a))
    added = launch(neighbour(root, 1, "d", like=a))
    id_of(drill, added)
    assert all("its changes stay its own" in said for said in play_in_drill(drill, added)[1:])
    drill.kill()
    id_of(a, b, launch(added, NAMESRV))
    assert_untouched(a, b)


@long_case
def a_drill_moves_no_static_queue(root):
    cluster = Cluster(root)
    a, b = replicas_of(cluster)
    create(2, "ab")
    id_of(a, b)
    start_other_nameserver(root)
    drills = [restored(root, 0, a), restored(root, 1, b)]
    id_of(*(launch(drill) for drill in drills))
    until(lambda: "Done" in tool("remappingStaticTopic -t T -b a", None, OTHER), "the drill has moved a queue")
    before = cluster.config("b")["mappingDetail"]["hostedQueues"]
    a.kill()
    drills[1].kill()
    launch(drills[0], NAMESRV)
    until(lambda: states(b)["a"] == "stranger", "b knows")
    asks = {"topic": "T", "lmqEpoch": 0, "lmqSender": f"{status(b)['clusterId']} DefaultCluster "}
    for replica, sender in (b, "a"), (drills[0], "b"):
        assert code_of(replica.client().call, 30094, asks | {"lmqSender": asks["lmqSender"] + sender}) == 1
    assert cluster.config("b")["mappingDetail"]["hostedQueues"] == before


@long_case
@with_drill
def a_survivor_brings_its_revocations(root, a, b):
    """The backups do not know it, so it cannot tell their restore from a drill."""
    copies = [restored(root, 0, a), restored(root, 1, b)]
    survivor = launch(neighbour(root, 2, "c", like=a), NAMESRV)
    id_of(a, b, survivor)
    tool("deleteUser -c DefaultCluster -u ann")
    for replica in a, b, survivor:
        replica.kill()
    id_of(*(launch(copy, NAMESRV) for copy in copies))
    until(lambda: code_of(share, copies[0].client(), "Topic:T", "perm") == 0, "the restore is complete")
    launch(survivor)
    until(lambda: states(survivor)["a"] == "stranger", "the survivor is left out")
    assert "Done." in tool(f"joinCluster -b {address(survivor)} --yes --grant")
    id_of(*copies, survivor)
    until(lambda: all(send_code(copy, ANN) == NO_PERMISSION for copy in copies), "the revocation is back")


@long_case
def a_restored_group_waits_before_it_removes_one_of_several(root):
    a, _, _ = replicas_of(production(root, "abc"))
    start_other_nameserver(root)
    drill = launch(restored(root, 0, a))
    until(lambda: is_routed(drill, OTHER_PORT), "it is registered")
    assert "b would take it for a stranger" in tool("cleanBrokerMetadata -g c", 1, OTHER)
    tool("cleanBrokerMetadata -g c --force", namesrv=OTHER)
    assert set(states(drill)) == set("ab")


# ---- profiles ----

def a_profile_refuses_another_cluster(root):
    a, b = replicas_of(production(root))
    s, = staging(root, "s")
    profile = f"--profile {root}/production/"
    tool(f"profile create {root}/production/ --clusterId {id_of(a, b)}")
    assert id_of(a, b) in tool(f"profile describe {root}/production/", namesrv=None)
    assert "16 hexadecimal digits" in tool(f"profile create {root}/wrong/ --clusterId 12", 1)
    tool(f"topic create U {profile}", namesrv=None)
    tool(f"topicList {profile}", namesrv=OTHER)
    for line, namesrv in (("topic delete T", OTHER), ("updateKvConfig -s n -k k -v v", OTHER),
                          (f"updateTopic -b {address(s)} -t T", None)):
        said = tool(f"{line} {profile}", 1, namesrv)
        assert "nothing was changed" in said and id_of(s) in said, said
    assert permission(s) == 4
    s.kill()
    assert "no broker confirms" in tool(f"updateKvConfig -s n -k k -v v {profile}", 1, OTHER)
    assert "Typo" in tool(f"updateTopic -c Typo -t T {profile}", 1, None)
    for replica in a, b:
        replica.kill()
        until(lambda r=replica: not is_routed(r), "it is gone")
    tool(f"updateKvConfig -s n -k k -v v {profile}", namesrv=None)


TESTS = (groups_that_start_together_agree, groups_agree_after_a_late_nameserver, new_groups_wait_for_one_that_is_down,
         groups_agree_while_a_nameserver_knows_only_one, a_group_inherits_an_admin_who_is_created_after_they_have_met,
         a_group_that_only_the_second_nameserver_lists_does_not_block_the_id,
         no_id_is_chosen_before_running_groups_can_return_to_a_new_nameserver,
         the_setting_gives_the_id, an_upgrade_gives_one_id_while_a_group_is_down, the_nameserver_keeps_staging_out,
         an_empty_namesake_never_gets_the_name, a_namesake_under_another_cluster_name_never_gets_the_name,
         a_join_without_the_clusters_nameservers_is_not_done,
         a_stranger_in_the_routes_changes_nothing, a_stranger_joins_on_purpose, a_removed_member_is_a_stranger,
         a_drill_beside_its_original_stays_out, a_drill_in_place_of_its_original_leaves_no_trace,
         a_copy_of_the_disk_is_a_drill_too, the_operator_spreads_what_a_restored_group_has_decided,
         a_drill_of_the_whole_cluster_is_a_stranger, a_drill_that_has_removed_the_others_is_a_stranger,
         a_new_group_does_not_confirm_a_drill, a_drill_moves_no_static_queue, a_survivor_brings_its_revocations,
         a_restored_group_waits_before_it_removes_one_of_several, a_profile_refuses_another_cluster)

if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in TESTS]))
