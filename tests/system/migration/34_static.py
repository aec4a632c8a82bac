#!/usr/bin/env python3
"""The groups of a static topic are migrated one after another, and its queues can be used all the while."""

import json
import os
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers
from brokers import until
from closed import Daemon, answers
from follow_process import Follow
from rocketmq_store import Store
from selection import long_case
from serving_master import UPDATE_CONFIG, ServingMaster
from static_topics import Java5, piece

SEARCH, END, COMMIT, ROUTE, TOPIC_CONFIG, MIGRATION_STATUS, NOT_OWNER = 29, 37, 8, 105, 351, 30060, 501
# Queue 1 has moved from a to b. RocketMQ never tells a where the new piece begins.
MOVED = [piece(0, "a", 0, 0), piece(1, "b", 1, 10000)]


class Site:
    def __init__(self, root):
        self.root, self.groups = root, {}
        self.namesrv = Daemon(root, "mqnamesrv", 21990, kvConfigPath=f"{root}/kv.json").start()
        self.a, self.b = (Store(f"{root}/store-{name}", brokerName=name) for name in "ab")
        self.a.static_topic("T", 3, {1: [MOVED[0], MOVED[1] | {"logicOffset": -1}], 2: [piece(0, "a", 1, 0)]})
        self.b.static_topic("T", 3, {0: [piece(0, "b", 0, 0)], 1: MOVED}, epoch=2000)
        for store, queue, bodies in (self.a, 0, b"01"), (self.b, 1, b"23"), (self.a, 1, b"x"):
            for body in bodies:
                store.put("T", bytes([body]), queue)
        self.a.commit("g", "T", 0, 1)

    def new_group(self, name):
        os.mkdir(f"{self.root}/{name}")
        port = 21000 + 100 * len(self.groups)
        group = self.groups[name] = brokers.Replica(
            f"{self.root}/{name}", port=port, peer_port=port + 60, brokerName=name, awaitMigration="true",
            namesrvAddr=self.namesrv.address, maxMessageSize=4 << 20)
        group.log = f"{self.root}/{name}.log"
        group.start()
        until(lambda: answers(lambda: self.status(name)), "the group runs")
        return "--to", f"127.0.0.1:{port}"

    def at(self, name):
        return Java5(self.groups[name].port)

    def status(self, name):
        return json.loads(self.at(name).call(MIGRATION_STATUS)[1])

    def mapping(self, name):
        return json.loads(self.at(name).call(TOPIC_CONFIG, {"topic": "T"})[1])["mappingDetail"]

    def owners(self):
        route = json.loads(brokers.Client(self.namesrv.port).call(ROUTE, {"topic": "T", "acceptStandardJsonOnly": "true"})[1])
        return {name: sorted(mapping["currIdMap"]) for name, mapping in route.get("topicQueueMappingByBroker", {}).items()}

    def import_store(self, store):
        store.write()
        mqmigrate("import", "--store", store.dir, "--brokerConf", store.conf, *self.new_group(store.settings["brokerName"]))

    def follow(self, master, target):
        return Follow(f"{self.root}/follow.log", "--broker", master.address, *target, "--listen", "127.0.0.1:21980",
                      "--clientIntervalMs", 100)


def mqmigrate(*args, want=0):
    done = subprocess.run([f"{os.environ['BIN']}/mqmigrate", *args], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=2 * brokers.WAIT_S)
    assert done.returncode == want, done.stdout
    return done.stdout


def bodies(client, queue):
    return [body for _, body in client.read_from(0, queue)]


def one_group_after_the_other(root):
    s = Site(root)
    now_ms = int(time.time() * 1000)
    s.b.put_timer("T", b"timer", now_ms, queue=0)
    s.a.put_timer("T", b"timer", now_ms, queue=1)
    master = ServingMaster(s.a, s.namesrv)

    def pull_as_rocketmq(fields):
        if fields.get("lo") != "false":
            return NOT_OWNER, {}, b""
        data, end = master.pull(fields), len(master.rows(fields))
        offsets = {"nextBeginOffset": min(end, int(fields["queueOffset"]) + len(list(brokers.messages(data)))), "maxOffset": end}
        return 0 if data else 19, offsets, data

    master.handlers[brokers.PULL] = pull_as_rocketmq
    master.handlers[SEARCH] = lambda fields: (0, {"offset": 0 if fields["timestamp"] == "0" else 2}, b"")
    s.import_store(s.b)
    expected = [(0, b"0"), (1, b"1"), (10000, b"2"), (10001, b"3")]
    until(lambda: brokers.code_of(s.at("b").pull, "T", 1, 0) == 0, "b reaches RocketMQ's broker")
    assert s.at("b").read_from(0, 1) == expected
    later = now_ms + 60000
    assert [s.at("b").offset(SEARCH, 1, timestamp=time_ms) for time_ms in (0, later)] == [0, 10002]
    assert s.at("b").offset(SEARCH, 1, timestamp=later, boundaryType="UPPER") == 10001
    until(lambda: bodies(s.at("b"), 0) == [b"timer"], "the timer is delivered")
    physical = s.at("b").call(brokers.PULL, brokers.pull_fields("T", 1, 0) | {"lo": "false"})[1]
    assert [m["body"] for m in brokers.messages(physical)] == [b"2", b"3"], "as RocketMQ reads a piece of ours"

    commits = []
    master.handlers[brokers.OFFSET_PUT] = lambda fields: commits.append(fields["commitOffset"]) or (0, {}, b"")
    for offset in 10000, 10001:
        s.at("b").commit(offset, 1, "ahead")
    until(lambda: len(commits) == 2, "RocketMQ's piece is finished")
    assert commits == ["2", "2"], "its end is committed, and not the gap behind it"

    master.namesrv.close()  # It runs on, as after a switch, and keeps b's connection.
    s.import_store(s.a)
    until(lambda: s.owners() == {"a": ["2"], "b": ["0", "1"]}, "both groups are in the route")
    until(lambda: "1" in s.mapping("a")["hostedQueues"], "a has learned the moved queue's chain from b")
    until(lambda: s.mapping("a")["hostedQueues"]["1"][0]["endOffset"] == 2, "the sealed piece has its length")
    until(lambda: bodies(s.at("a"), 2) == [b"x", b"timer"], "the timer of physical queue 1 is in logical queue 2")
    until(lambda: answers(s.at("a").committed, 1) == 1, "b asks the new group for the consumer offset")
    assert s.at("a").read_from(0, 1) == expected
    assert s.at("a").produce(b"4", 1)["queueOffset"] == "10002"
    s.at("a").call(UPDATE_CONFIG, body=b"brokerPermission=4")
    text = mqmigrate("export", "--from", f"127.0.0.1:{s.groups['a'].port}", "--store", f"{root}/back", want=1)
    assert "T is a static topic" in text, text


def what_waits_for_a_moved_queue_is_refused(root):
    """Only the new owner knows the whole chain, so the group could not tell the message's logical queue."""
    s = Site(root)
    s.a.put_timer("T", b"timer", int(time.time() * 1000) + 60000, queue=0)
    s.a.put_half("T", b"half", queue=0)
    s.a.put_half("T", b"owned", queue=1)
    s.a.write()
    text = mqmigrate("import", "--store", s.a.dir, "--brokerConf", s.a.conf, *s.new_group("a"), want=1)
    assert "[static-waiting] 2 delayed or half messages wait for physical queue 0 of static topic T" in text, text
    assert s.status("a")["messages"] == 0


@long_case
def an_imported_transaction_follows_a_later_move(root):
    """Its piece is empty, and would leave the chain at once."""
    s = Site(root)
    s.a.static_topic("U", 2, {1: [piece(0, "a", 0, 0)]})
    s.b.static_topic("U", 2, {0: [piece(0, "b", 0, 0)]})
    half = s.a.put_half("U", b"half", queue=0)
    s.import_store(s.a)
    s.import_store(s.b)
    until(lambda: s.owners() == {"a": ["2"], "b": ["0", "1"]}, "both groups are in the route")
    move = [f"{os.environ['BIN']}/mqadmin", "remappingStaticTopic", "-n", s.namesrv.address, "-t", "U", "-b", "b"]
    until(lambda: subprocess.run(move, capture_output=True, check=False).returncode == 0, "the queue has moved")
    s.at("a").call(END, {"producerGroup": "producers", "tranStateTableOffset": half.offset, "commitLogOffset": half.position,
                         "commitOrRollback": COMMIT})
    assert s.at("b").read_from(0, 1, "U") == [(10000, b"half")]


def a_live_switch(root):
    s = Site(root)
    s.b.static_topic("Empty", 1, {})
    master, target = ServingMaster(s.b, s.namesrv), s.new_group("b")
    follow = s.follow(master, target)
    until(lambda: s.status("b")["messages"] == 2, "the messages are copied")
    follow.kill()
    with master.mutex:  # The topic gains a queue, and the next mqmigrate resumes.
        s.b.static_topic("T", 4, s.b.mappings["T"]["hostedQueues"] | {3: [piece(0, "b", 2, 0)]}, epoch=3000)
        s.b.put("T", b"new", 2)
    follow = s.follow(master, target)
    until(lambda: s.status("b")["messages"] == 3, "the new queue is copied")
    mqmigrate("verify", "--broker", master.address, *target)
    assert all(fields["lo"] == "false" for code, fields in master.requests if code in (11, 30, 31))
    routes = []
    master.after_request = lambda code, _: code == 25 and routes.append(s.owners())  # Only the proxy has registered them.
    mqmigrate("switch", *target)
    assert {"b": ["0", "1", "3"]} in routes, routes
    assert bodies(s.at("b"), 3) == [b"new"] and s.at("b").produce(b"4", 1)["queueOffset"] == "10002"
    follow.kill()


@long_case
def a_queue_that_leaves_meanwhile_is_refused(root):
    s = Site(root)
    master = ServingMaster(s.b, s.namesrv)
    follow = s.follow(master, s.new_group("b"))
    until(lambda: s.status("b")["messages"] == 2, "the messages are copied")
    with master.mutex:
        s.b.static_topic("T", 3, {0: [piece(0, "b", 0, 0), piece(1, "a", 2, -1)], 1: MOVED}, epoch=3000)
    until(lambda: "[static-move] queue 0 of static topic T has moved" in follow.output(), "follow refuses")
    assert s.status("b")["phase"] == "copying"
    follow.kill()


TESTS = (one_group_after_the_other, what_waits_for_a_moved_queue_is_refused, an_imported_transaction_follows_a_later_move,
         a_live_switch, a_queue_that_leaves_meanwhile_is_refused)

if __name__ == "__main__":
    sys.exit(brokers.run([(test.__name__, test) for test in TESTS]))
