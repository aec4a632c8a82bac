#!/usr/bin/env python3
"""The local spool of libledgermq while a broker group is retired, and when one only looks so."""

import ctypes
import json
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import python_client
from brokers import PROCESSES, Client, Refused, code_of, freeze, messages, run, until
from closed import answers
from mqadmin import NAMESRV, NAMESRV_PORT, admin
from scaling import CLUSTER, ROUTE, STILL_WAITS, commit, create, ordinary, phase, waits, writable
from selection import long_case
from static_topics import Cluster

mq = python_client.load()
NOTHING_NEW, ABSENT, DRAIN_S = 19, 30016, 20
LOCK, RESIZE_PLAN, INVALID_PARAMETER = 41, 30022, 29
ON_A, ON_B = "b", "a"  # Sharding keys, whose hashes are 98 and 97.
A_TO_C, B_TO_A, C_TO_A, ON_C = "c", "d", "b", "e"  # Keys by their group of three, and by that without b.


def producer(root, name="spool", **settings):
    return mq.Client(NAMESRV, enableLocalSpool="true", localSpoolDir=f"{root}/{name}", sendMsgTimeout=1000,
                     pollNameServerInterval=500, **settings)


def send(client, body, key=ON_B, topic="P"):
    return client.send(topic, body, sharding_key=key).status


def stored(cluster, name, queue=0):
    try:
        return [m["body"].decode() for m in messages(cluster.at(name).pull("P", queue, 0, group="TOOLS_CONSUMER")[1])]
    except Refused as refused:
        assert refused.code == NOTHING_NEW
        return []


def two_groups(root, **fields):
    cluster = Cluster(root)
    ordinary(cluster, "P", "ab", **fields)
    until(lambda: writable("P") == "ab", "both groups have the topic")
    return cluster


def stop_b(cluster):
    cluster.groups["b"].replicas[0].kill()
    until(lambda: b'"b"' not in Client(NAMESRV_PORT).call(ROUTE, {"topic": "P"})[1], "b has left the route")


def restart_nameserver(cluster):
    cluster.namesrv.kill()
    cluster.namesrv.wait()
    cluster.namesrv = subprocess.Popen(cluster.namesrv.args, stderr=subprocess.DEVNULL)
    PROCESSES.append(cluster.namesrv)
    until(lambda: answers(cluster.leaders_listed), "the nameserver is back")


def is_retired(name):
    return Client(NAMESRV_PORT).call(ABSENT, {"brokerName": name})[0].get("retired") == "true"


def set_permission(cluster, value):
    address = f"127.0.0.1:{cluster.groups['b'].replicas[0].port}"
    admin("updateBrokerConfig", "-b", address, "-k", "brokerPermission", "-v", value)


def a_closed_group_hands_on_its_records(root):
    """Those of a static topic are not stuck behind them, and each key has the queue that it keeps."""
    cluster = two_groups(root, readQueueNums=2, writeQueueNums=2)
    create(1, "b")
    with producer(root) as client:
        assert send(client, "b0", "b") == send(client, "t0", topic="T") == "ok"
        stop_b(cluster)
        assert [send(client, body, body[0]) for body in ("b1", "c1", "b2")] == ["spooled"] * 3
        assert send(client, "t1", topic="T") == "spooled"
    cluster.groups["b"].replicas[0].start()
    cluster.wait()
    waits("b", "--discard")
    assert phase(cluster, "b") in ("closed", "retired")
    with producer(root) as client:
        send(client, "b3", "b")
        send(client, "t2", topic="T")
        assert client.drain_spool(DRAIN_S)
        assert send(client, "c2", "c") == "ok"
        assert client.spool_counters()["set_aside"] == 0
    assert [stored(cluster, "a", queue) for queue in (0, 1)] == [["b1", "b2", "b3"], ["c1", "c2"]]
    assert [body for _, body in cluster.at("a").read_from(10000)] == [b"t1", b"t2"]


def three_groups(root, **fields):
    cluster = Cluster(root, "abc")
    ordinary(cluster, "P", "abc", **fields)
    until(lambda: writable("P") == "abc", "all groups have the topic")
    return cluster


@long_case
def keys_follow_their_queues_after_a_pause(root):
    """A named queue cannot follow, so its sends fail as they do without a spool."""
    cluster = three_groups(root, order="true")
    with producer(root) as client:
        assert send(client, "0", B_TO_A) == "ok"
        commit(cluster, "b", "P", 0)
        assert waits("b", "--pauseSends")
        refuses_named_queue(client)
        for key in A_TO_C, C_TO_A, B_TO_A:
            assert send(client, key + "1", key) == "spooled"
        refuses_named_queue(client)
        commit(cluster, "b", "P", 1)
        admin("retireGroup", "-g", "b", "--pauseSends", "--routePoll", "2")
        for key in A_TO_C, C_TO_A, B_TO_A:
            send(client, key + "2", key)
        assert client.drain_spool(DRAIN_S)
        assert [send(client, key + "3", key) for key in (A_TO_C, C_TO_A, B_TO_A)] == ["ok"] * 3
    assert sorted(stored(cluster, "a"), key=lambda body: body[0]) == ["b1", "b2", "b3", "d1", "d2", "d3"]
    assert stored(cluster, "c") == ["c1", "c2", "c3"]


@long_case
def a_replay_follows_its_key_when_the_topic_has_just_closed(root):
    """The group comes back with the topic read-only. The nameserver is frozen, so the producer's route does not say so."""
    cluster = two_groups(root)
    with producer(root) as client:
        assert send(client, "0") == "ok"
        freeze(cluster.namesrv)
        ordinary(cluster, "P", "b", perm=4)
        cluster.groups["b"].replicas[0].kill()
        assert send(client, "1") == "spooled"
        cluster.groups["b"].start()
        client.drain_spool(1)
        cluster.namesrv.send_signal(signal.SIGCONT)
        assert client.drain_spool(DRAIN_S) and client.spool_counters()["set_aside"] == 0
    assert stored(cluster, "a") == ["1"]


def refuses_named_queue(client):
    try:
        result = client.send("P", "named", queue=("a", 0), timeout=0.3)
    except mq.Error as error:
        assert "paused while" in str(error), error
    else:
        raise AssertionError(result)


def older_records_of_a_named_queue_pass_the_pause(root):
    """They cannot follow their keys, so the retirement waits until they are consumed."""
    cluster = two_groups(root, order="true")
    with producer(root) as client:
        assert client.send("P", "0", queue=("b", 0)).status == "ok"
        commit(cluster, "b", "P", 0)
        cluster.groups["b"].replicas[0].kill()
        assert client.send("P", "1", queue=("b", 0)).status == "spooled"
    cluster.groups["b"].replicas[0].start()
    cluster.wait()
    assert waits("b", "--pauseSends")
    with producer(root) as client:
        assert client.drain_spool(DRAIN_S)
        refuses_named_queue(client)
    commit(cluster, "b", "P", 1)
    assert waits("b", "--pauseSends") and phase(cluster, "b") == "moving"
    assert stored(cluster, "b") == ["0", "1"]


@ctypes.CFUNCTYPE(ctypes.c_int64, ctypes.c_size_t, ctypes.c_void_p, ctypes.c_size_t)
def select_by_hash(key, _queues, count):
    return key % count


def send_selected(client, body, key):
    """The Python package has no selectors, so this sets one in place of the sharding key."""
    lib = mq.library.lib

    def set_selector(message, text):
        return lib.lmq_message_set_selector(ctypes.c_void_p(message), select_by_hash, ctypes.c_void_p(ord(text)))

    with mock.patch.object(lib, "lmq_message_set_sharding_key", set_selector):
        return send(client, body, key)


def leave_a_record_for_a(root, cluster, sender):
    with producer(root) as client:
        assert sender(client, "0", A_TO_C) == "ok"
        cluster.groups["a"].replicas[0].kill()
        assert sender(client, "1", A_TO_C) == "spooled"
    cluster.groups["a"].replicas[0].start()
    cluster.wait()
    commit(cluster, "a", "P", 1)


def waits_for_the_consumer(cluster, client, sender, *new_queue):
    assert sender(client, "2", A_TO_C) == sender(client, "3", A_TO_C) == "spooled"
    assert not client.drain_spool(1)
    assert (stored(cluster, "a"), stored(cluster, *new_queue)) == (["0", "1"], [])
    commit(cluster, "a", "P", 2)
    assert client.drain_spool(DRAIN_S) and sender(client, "4", A_TO_C) == "ok"
    assert stored(cluster, *new_queue) == ["2", "3", "4"]


def a_selected_record_is_replayed_after_a_retirement(root):
    """The program even restarts between the replay and its next send."""
    cluster = three_groups(root, order="true")
    leave_a_record_for_a(root, cluster, send_selected)
    admin("retireGroup", "-g", "b", "--pauseSends", "--routePoll", "0")
    with producer(root) as client:
        assert client.drain_spool(DRAIN_S)
    with producer(root) as client:
        waits_for_the_consumer(cluster, client, send_selected, "c")


@long_case
def a_stalled_group_is_named_until_it_is_deleted(root):
    cluster = three_groups(root, order="true")
    leave_a_record_for_a(root, cluster, send_selected)
    commit(cluster, "a", "P", 1, "abandoned")
    admin("retireGroup", "-g", "b", "--pauseSends", "--routePoll", "0")
    log = Path(cluster.groups["a"].replicas[0].log)
    with producer(root) as client:
        assert client.drain_spool(DRAIN_S)
        commit(cluster, "a", "P", 2)
    with producer(root) as client:
        assert send_selected(client, "2", A_TO_C) == "spooled"
        until(lambda: "topic=P group=abandoned" in log.read_text(), "the broker names the cause")
        assert not client.drain_spool(1)
        until(lambda: "consumer group abandoned must" in admin("spoolList", "-d", root + "/spool"), "the list names it")
        page = cluster.groups["a"].replicas[0].get("/metrics")[1].splitlines()
        assert any(x.startswith("ledgermq_awaited_by_spool{") and '"P",consumer_group="abandoned"} 1' in x for x in page)
        advice = admin("spoolList", "-d", root + "/spool").split("run mqadmin ")[1].splitlines()[0]
        admin(*advice.split(), "-c", CLUSTER, "-g", "abandoned", "--discard")  # A terminal would ask instead.
        assert client.drain_spool(DRAIN_S) and stored(cluster, "c") == ["2"]


def is_resized(cluster):
    return cluster.at("a").call(RESIZE_PLAN, {"topic": "P"})[0].get("phase") not in ("announced", "switched", "fenced")


def replay_after_a_resize(root, sender, order, **fields):
    cluster = Cluster(root, "a")
    ordinary(cluster, "P", "a", order=order)
    until(lambda: writable("P") == "a", "the topic has a route")
    leave_a_record_for_a(root, cluster, sender)
    ordinary(cluster, "P", "a", order=order, readQueueNums=2, writeQueueNums=2, **fields)
    until(lambda: is_resized(cluster), "the resize is done")
    until(lambda: b'"writeQueueNums":2' in Client(NAMESRV_PORT).call(ROUTE, {"topic": "P"})[1], "the route has grown")
    client = producer(root)
    assert client.drain_spool(DRAIN_S)
    return cluster, client


@long_case
def a_selected_record_is_replayed_after_a_resize(root):
    cluster, client = replay_after_a_resize(root, send_selected, "true")
    with client:
        waits_for_the_consumer(cluster, client, send_selected, "a", 1)


@long_case
def a_keyed_record_is_replayed_after_a_resize(root):
    cluster, client = replay_after_a_resize(root, send, "true")
    with client:
        waits_for_the_consumer(cluster, client, send, "a", 1)


@long_case
def a_reader_without_offsets_is_awaited(root):
    cluster, client = replay_after_a_resize(root, send, "true")
    commit(cluster, "a", "P", 2)
    cluster.at("a").pull("P", 0, 0, group="new")
    with client:
        send(client, "2", A_TO_C)
        assert not client.drain_spool(1)
        admin("deleteSubGroup", "-c", CLUSTER, "-g", "new", "-r", "true")
        assert client.drain_spool(DRAIN_S)


@long_case
def resending_another_topic_keeps_the_barrier(root):
    cluster, client = replay_after_a_resize(root, send, "true")
    with client:
        cluster.groups["a"].replicas[0].kill()
        assert client.send("Other", "x").status == "spooled"
    with producer(root, localSpoolGiveUp="a;Other") as client:
        assert client.drain_spool(DRAIN_S) and client.spool_counters()["set_aside"] == 1
    cluster.groups["a"].start()
    ordinary(cluster, "Other", "a", readQueueNums=4, writeQueueNums=4)
    until(lambda: writable("Other") == "a", "the topic has a route")
    admin("spoolReplay", "-d", root + "/spool", "--setAside")
    with producer(root) as client:
        waits_for_the_consumer(cluster, client, send, "a", 1)


@long_case
def after_an_ordered_resize_each_group_waits_only_for_itself(root):
    cluster, client = replay_after_a_resize(root, send_selected, "true", graceMs=1)
    commit(cluster, "a", "P", 2, "fast")
    with client:
        send_selected(client, "2", A_TO_C)
        assert client.drain_spool(DRAIN_S)
    cluster.groups["a"].replicas[0].stop()
    cluster.groups["a"].start()

    def gets_the_new_queue(group):
        lock = {"consumerGroup": group, "clientId": "c", "mqSet": [{"topic": "P", "brokerName": "a", "queueId": 1}]}
        cluster.at("a").call(LOCK, body=json.dumps(lock).encode())
        return code_of(cluster.at("a").pull, "P", 1, 0, group=group) == 0

    assert gets_the_new_queue("fast") and not gets_the_new_queue("g")
    commit(cluster, "a", "P", 2)
    assert gets_the_new_queue("g")


@long_case
def a_record_outlives_its_queue(root):
    cluster = Cluster(root, "a")
    ordinary(cluster, "P", "a", order="true", readQueueNums=4, writeQueueNums=4)
    until(lambda: writable("P") == "a", "the topic has a route")
    with producer(root) as client:
        assert send(client, "in queue 0", "d") == "ok"
        cluster.groups["a"].replicas[0].kill()
        assert send(client, "1", "c") == "spooled"
    cluster.groups["a"].start()
    ordinary(cluster, "P", "a", order="true", readQueueNums=2, writeQueueNums=2, graceMs=1)
    until(lambda: is_resized(cluster), "the resize is done")
    assert code_of(cluster.at("a").put, "P", b"not from a spool", 3) == INVALID_PARAMETER
    with producer(root) as client:
        send(client, "2", "c")
        assert client.drain_spool(DRAIN_S) and client.spool_counters()["set_aside"] == 0
    assert stored(cluster, "a", 1) == ["1", "2"]


@long_case
def consumers_without_order_hold_nothing_up(root):
    cluster, client = replay_after_a_resize(root, send, "false")
    with client:
        send(client, "2", A_TO_C)
        assert client.drain_spool(DRAIN_S) and stored(cluster, "a", 1) == ["2"]


def a_producer_misses_a_cancelled_retirement(root):
    """The group is active again, but the topic has left it."""
    cluster, keys = three_groups(root, order="true"), (A_TO_C, C_TO_A, B_TO_A)
    with producer(root) as client, ThreadPoolExecutor() as pool:
        assert send(client, "0", B_TO_A) == "ok"
        commit(cluster, "b", "P", 0)
        assert waits("b", "--pauseSends")
        assert set(pool.map(lambda key: send(client, key + "1", key), keys)) == {"spooled"}
    commit(cluster, "b", "P", 1)
    waits("b", "--pauseSends")
    admin("retireGroup", "-g", "b", "--cancel", "--routePoll", "0")
    assert phase(cluster, "b") == "active" and writable("P") == "ac"
    with producer(root) as client:
        for key in keys:
            send(client, key + "2", key)
        assert client.drain_spool(DRAIN_S) and client.spool_counters()["set_aside"] == 0
        assert [send(client, key + "3", key) for key in keys] == ["ok"] * 3
    assert sorted(stored(cluster, "a"), key=lambda body: body[0]) == ["b1", "b2", "b3", "d1", "d2", "d3"]
    assert stored(cluster, "c") == ["c1", "c2", "c3"]


def lacks_b(client):
    """A request bypasses the spool, and goes by the route."""
    try:
        client.send_request("P", "request", queue=("b", 0), timeout=0.1)
    except mq.Error as error:
        return error.status == mq.Status.NO_ROUTE
    return False


@long_case
def a_refused_send_keeps_the_layout(root):
    """The route changes before its time is over, and another send notices that."""
    cluster = three_groups(root, order="true")
    with producer(root) as client, ThreadPoolExecutor() as pool:
        assert send(client, "0", B_TO_A) == "ok"
        commit(cluster, "b", "P", 0)
        assert waits("b", "--pauseSends")
        refused = pool.submit(client.send, "P", "c1", sharding_key=A_TO_C, timeout=2)
        commit(cluster, "b", "P", 1)
        admin("retireGroup", "-g", "b", "--pauseSends", "--wait", "0", want=STILL_WAITS)
        until(lambda: writable("P") == "ac", "b is closed")
        assert not lacks_b(client)  # The refusal makes it ask for the route.
        assert send(client, "e1", ON_C) == refused.result().status == "spooled"
        admin("retireGroup", "-g", "b", "--pauseSends", "--routePoll", "3")
        assert client.drain_spool(DRAIN_S)
    assert (stored(cluster, "a"), sorted(stored(cluster, "c"))) == ([], ["c1", "e1"])


def other_groups_lose_keys_too(root):
    """One producer has a record for a, and is stopped meanwhile. The other is idle, and has none."""
    cluster = three_groups(root)
    with producer(root, "idle") as idle:
        assert send(idle, "b0", C_TO_A) == "ok"
        with producer(root) as client:
            assert send(client, "c0", A_TO_C) == "ok"
            cluster.groups["a"].replicas[0].kill()
            assert send(client, "c1", A_TO_C) == "spooled"
        stop_b(cluster)
        admin("cleanBrokerMetadata", "-bn", "b")
        cluster.groups["a"].replicas[0].start()
        cluster.wait()
        with producer(root) as client:
            send(client, "c2", A_TO_C)
            assert client.drain_spool(DRAIN_S)
            assert send(client, "c3", A_TO_C) == "ok"
        assert stored(cluster, "c") == ["b0", "c1", "c2", "c3"]
        until(lambda: lacks_b(idle), "the idle producer has polled its route")
        assert send(idle, "b1", C_TO_A) == "ok"
    assert stored(cluster, "a") == ["c0", "b1"]


def a_producer_misses_the_retirement(root):
    """The group leaves the layout for good, even if the program never stops sending."""
    cluster = two_groups(root)
    with producer(root) as client:
        assert send(client, "on a", ON_A) == "ok"
        stop_b(cluster)
        assert send(client, "0") == "spooled"
    admin("cleanBrokerMetadata", "-bn", "b")
    restart_nameserver(cluster)
    cluster.wait()
    sent = ["0"]
    with producer(root) as client:

        def goes_directly():
            for _ in range(20):
                sent.append(str(len(sent)))
                status = send(client, sent[-1])
            return status == "ok"

        until(goes_directly, "sends bypass the spool")
    with producer(root) as client:
        assert send(client, "last") == "ok"
    assert [body.decode() for body in cluster.at("a").read_all("P")] == ["on a", *sent, "last"]


@long_case
def nameservers_remember_retirements(root):
    cluster = Cluster(root)
    b = cluster.groups["b"].replicas[0]

    def kill_b():
        b.kill()
        until(lambda: cluster.leaders_listed() == {"a"}, "b has left")

    def is_stored():
        with open(f"{root}/kv.json") as table:
            return "LEDGERMQ_RETIRED" in table.read()

    assert not waits("b")
    until(lambda: answers(is_stored), "the group has told the nameserver")
    kill_b()
    until(lambda: is_retired("b"), "the write is complete")
    os.remove(f"{root}/kv.json")
    restart_nameserver(cluster)
    cluster.wait()
    until(lambda: is_retired("b"), "the catalogue tells the nameserver")
    admin("cleanBrokerMetadata", "-g", "a", "--force", want=1)
    admin("cleanBrokerMetadata", "-g", "b", "--force")
    assert is_retired("b") and not is_retired("a")
    b.start()
    cluster.wait()
    admin("retireGroup", "-g", "b", "--cancel")
    until(lambda: not is_stored(), "the group is in use again")
    kill_b()
    until(lambda: not is_retired("b"), "the write is complete")
    assert not is_retired("x") and "--force" in admin("cleanBrokerMetadata", "-g", "x", want=1)
    admin("cleanBrokerMetadata", "-g", "x", "--force")
    assert is_retired("x")


@long_case
def another_group_is_down_meanwhile(root):
    """Its records keep the layout as it is, so the lane of the retired group goes on taking that group's keys."""
    cluster = three_groups(root)
    with producer(root) as client:
        assert send(client, "0", B_TO_A) == "ok"
        stop_b(cluster)
        assert send(client, "1", B_TO_A) == "spooled"
        cluster.groups["c"].replicas[0].kill()
        assert send(client, "on c", ON_C) == "spooled"
    cluster.groups["c"].replicas[0].start()
    cluster.groups["b"].replicas[0].start()
    cluster.wait()
    waits("b", "--discard")
    cluster.groups["c"].replicas[0].kill()
    with producer(root) as client:
        for body in "234":
            until(lambda: client.spool_counters()["waiting"] == 1, "only the record for c waits")
            assert not client.drain_spool(0.2)
            assert send(client, body, B_TO_A) == "spooled"
        cluster.groups["c"].replicas[0].start()
        assert client.drain_spool(DRAIN_S)
        assert send(client, "5", B_TO_A) == "ok"
    assert (stored(cluster, "a"), stored(cluster, "c")) == (list("12345"), ["on c"])


@long_case
def other_groups_are_waited_for(root):
    """Down, then unknown to a restarted nameserver, then read-only."""
    cluster = two_groups(root)
    with producer(root) as client:
        assert send(client, "0") == "ok"
        stop_b(cluster)
        assert send(client, "1") == "spooled"
        assert not client.drain_spool(2)
        restart_nameserver(cluster)
        assert not client.drain_spool(4)
    cluster.groups["b"].replicas[0].start()
    until(lambda: writable("P") == "ab", "b is back")
    set_permission(cluster, "4")
    with producer(root) as client:
        assert not client.drain_spool(3)
        set_permission(cluster, "6")
        assert client.drain_spool(DRAIN_S)
    assert (stored(cluster, "a"), stored(cluster, "b")) == ([], ["0", "1"])


TESTS = (a_closed_group_hands_on_its_records, keys_follow_their_queues_after_a_pause, a_refused_send_keeps_the_layout,
         a_replay_follows_its_key_when_the_topic_has_just_closed,
         older_records_of_a_named_queue_pass_the_pause, a_producer_misses_a_cancelled_retirement,
         a_selected_record_is_replayed_after_a_retirement, a_selected_record_is_replayed_after_a_resize,
         a_keyed_record_is_replayed_after_a_resize, consumers_without_order_hold_nothing_up,
         a_stalled_group_is_named_until_it_is_deleted, after_an_ordered_resize_each_group_waits_only_for_itself,
         a_record_outlives_its_queue, a_reader_without_offsets_is_awaited, resending_another_topic_keeps_the_barrier,
         other_groups_lose_keys_too, a_producer_misses_the_retirement, nameservers_remember_retirements,
         another_group_is_down_meanwhile, other_groups_are_waited_for)

if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in TESTS]))
