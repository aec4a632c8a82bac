#!/usr/bin/env python3
"""mqmigrate follow, switch and abort against a fake master: the proxy, refusals, and processes that die at each step.

The cases mostly wait, so they run side by side, each on ports of its own.
"""

import concurrent.futures
import contextlib
import functools
import json
import os
import re
import signal
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers
from brokers import until
from closed import Daemon, answers
from follow_process import Follow
from rocketmq_master import V4_9_3
from rocketmq_store import Store
from serving_master import CONNECTIONS, END_TRANSACTION, FENCE, LOCK, MEMBERS, UNLOCK, UPDATE_CONFIG, ServingMaster

UNREGISTER, ALL_OFFSETS, ROUTE, SUBSCRIPTION, MIGRATION_STATUS = 35, 43, 105, 345, 30060
PULL_AGAIN, GET_CONFIG, ALL_PRODUCERS, CREATE_USER = 20, 26, 328, 3001
POP, ACK, CHANGE_INVISIBLE, BATCH_ACK, POLL_TIMEOUT = 200050, 200051, 200053, 200151, 210
ORDERLY = {"consumerGroup": "readers", "topic": "Orders", "order": "true"}
# Each step is known by a request that the master has just handled.
STEPS = {
    "routed": lambda s, code: s.route().get(0) == s.proxy,
    "draining": lambda s, code: code == CONNECTIONS and "Waiting for the orderly" in s.status()["note"],
    "fenced": lambda s, code: s.master.settings[FENCE] != "0",
    "last_copy": lambda s, code: s.master.settings[FENCE] != "0" and code == ALL_OFFSETS,
    "committed": lambda s, code: s.master.settings["brokerRole"] == "SLAVE",
}


class Scene:
    def __init__(self, root, number):
        self.root, self.number, self.port = root, number, 21000 + 100 * number
        self.proxy_port = self.port + 80
        self.proxy = f"127.0.0.1:{self.proxy_port}"

    def start(self, replicas=1, interval_ms=200, admin=None, read_queues=(0,)):
        os.mkdir(self.root)
        self.key_options, access = [], {}
        if admin:
            self.key_options = ["--accessKeyFile", f"{self.root}/admin.key"]
            with open(os.open(self.key_options[1], os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
                file.write(f"accessKey={admin[0]}\nsecretKey={admin[1]}\n")
            access = {"authenticationEnabled": "true", "initAuthenticationUserFile": self.key_options[1]}
        self.namesrv = Daemon(self.root, "mqnamesrv", self.port + 70, kvConfigPath=f"{self.root}/kv.json").start()
        store = Store(self.root)
        store.put("Orders", b"old")
        for queue in read_queues:
            store.commit("readers", "Orders", queue, 0)
        self.master = ServingMaster(store, self.namesrv)
        self.slave = ServingMaster(store, self.namesrv, brokerId=7, brokerRole="SLAVE")
        self.settings = [dict(self.master.settings), dict(self.slave.settings)]
        self.group = brokers.Group(self.root, replicas, port=self.port, peer_port=self.port + 60, awaitMigration="true",
                                   namesrvAddr=self.namesrv.address, **access)
        self.group.replicas[0].key = admin
        self.to = ";".join(f"127.0.0.1:{replica.start().port}" for replica in self.group.replicas)
        self.interval_ms, self.acknowledged = interval_ms, [b"old"]
        self.leader()
        self.start_follow()

    def start_follow(self, *options):
        self.follow = Follow(f"{self.root}.log", "--broker", self.master.address, "--to", self.to, "--listen", self.proxy,
                             "--clientIntervalMs", self.interval_ms, *self.key_options, *options)
        until(lambda: answers(lambda: self.status()["note"] and self.client().call(MIGRATION_STATUS)), "follow runs")

    def leader(self):
        return until(lambda: answers(self.group.leader), "a leader")

    def client(self):
        return brokers.Client(self.proxy_port)

    def status(self):
        return json.loads(self.leader().client().call(MIGRATION_STATUS)[1])

    def route(self):
        body = brokers.Client(self.namesrv.port).call(ROUTE, {"topic": "Orders"})[1].decode()
        return {int(key): address for key, address in re.findall(r'(\d+)"?:"(127[^"]+)"', body)}

    def run(self, *args, status=0):
        done = subprocess.run([f"{os.environ['BIN']}/mqmigrate", *args, "--to", self.to, *self.key_options],
                              capture_output=True, text=True, timeout=2 * brokers.WAIT_S)
        assert done.returncode == status, done
        return done.stdout + done.stderr

    def at(self, step, action):
        """Calls `action` once, while the tool waits for the master's response. Returns its Future."""
        future, once = concurrent.futures.Future(), threading.Lock()

        def hook(code, _):
            if not once.locked() and STEPS[step](self, code) and once.acquire(blocking=False):
                try:
                    future.set_result(action())
                except Exception as error:
                    future.set_exception(error)

        self.master.after_request = hook
        return future

    def takes_send(self, client):
        body = b"%d" % len(self.acknowledged)
        is_taken = brokers.code_of(client.put, "Orders", body) == 0
        self.acknowledged += [body] * is_taken
        return is_taken

    def serving(self):
        sides = {"group": self.leader(), "master": self.master}
        return [name for name, side in sides.items() if self.takes_send(side.client())]

    def check_switched(self, status=0):
        assert self.follow.wait() == status
        assert self.serving() == ["group"] and self.leader().client().read_all("Orders") == self.acknowledged
        assert self.route()[0] in self.to and all(address in self.to for address in self.route().values())
        assert all(x.settings[FENCE] != "0" and int(x.settings["brokerId"]) >= 1000 for x in (self.master, self.slave))

    def check_unchanged(self):
        until(lambda: self.route() == {0: self.master.address, 7: self.slave.address}, "the old route")
        until(lambda: [self.master.settings, self.slave.settings] == self.settings, "the old settings")
        assert self.serving() == ["master"] and self.status()["wanted"] != "switch"


def heartbeat(client, name, groups=("readers",), full=True):
    subscriptions = [{"topic": "Orders", "subString": "A", "expressionType": "TAG", "subVersion": 1}] * full
    consumers = [{"groupName": group, "messageModel": "CLUSTERING", "subscriptionDataSet": subscriptions} for group in groups]
    body = {"clientID": name, "consumerDataSet": consumers, "withoutSub": not full}
    client.call(brokers.HEARTBEAT, body=json.dumps(body).encode())


def members(client, group="readers"):
    return sorted(json.loads(client.call(MEMBERS, {"consumerGroup": group})[1])["consumerIdList"])


def lock(client, name, *queues, code=LOCK):
    wanted = [{"topic": "Orders", "brokerName": "broker-s", "queueId": queue} for queue in queues]
    body = client.call(code, body=json.dumps({"consumerGroup": "readers", "clientId": name, "mqSet": wanted}).encode())[1]
    return body and sorted(queue["queueId"] for queue in json.loads(body)["lockOKMQSet"])


def an_old_master_with_default_settings(s):
    """Nothing shows that it has a file for the fence, and it would never answer the request for its producers."""
    s.start()
    s.master.version = V4_9_3
    s.master.settings["mappedFileSizeCommitLog"] = 1 << 30

    def plan(*options):
        command = [f"{os.environ['BIN']}/mqmigrate", "plan", "--broker", s.master.address, *options]
        done = subprocess.run(command, capture_output=True, text=True)
        assert (done.returncode == 0) == ("can be migrated" in done.stdout), done
        return done.stdout

    assert "without -c broker.conf" in s.run("switch", status=1) and "without -c broker.conf" in plan()
    assert s.serving() == ["master"]
    for name, verdict in ("other", "is not the master's"), ("broker-s", "can be migrated"):
        with open(f"{s.root}/broker.conf", "w") as file:
            file.write(f"brokerName={name}\n")
        assert verdict in plan("--brokerConf", file.name)
    s.follow.kill()
    s.start_follow("--brokerConf", file.name)
    s.run("switch")
    s.check_switched()
    assert ALL_PRODUCERS not in {code for code, _ in s.master.requests}


def acknowledge(consumer, queue, offset):
    consumer.call(ACK, ORDERLY | {"extraInfo": f"0 1 600000 999 0 broker-s {queue} {offset}"})


def pop_while_draining(s, finishes):
    """One consumer still works on a message. Returns another, which pops while the switch waits for that."""
    s.start(interval_ms=1500)
    s.master.handlers[POP] = lambda _: (0, {"invisibleTime": 600_000, "msgOffsetInfo": "0 0 7;0 1 3,4"}, b"messages")
    s.master.handlers[ACK] = lambda _: b""
    first, second = s.client(), s.client()
    first.call(POP, ORDERLY | {"consumerGroup": "unordered", "order": "false"})
    first.call(POP, ORDERLY)
    acknowledge(first, 0, 7)
    acknowledge(first, 1, 3)
    s.at("draining", lambda: (second.send(POP, ORDERLY), finishes and acknowledge(first, 1, 4)))
    return second


def orderly_pops_are_drained(s):
    consumer = pop_while_draining(s, finishes=True)
    s.run("switch")
    assert consumer.receive()[0]["code"] == POLL_TIMEOUT


def unfinished_orderly_pop_stops_the_switch(s):
    consumer = pop_while_draining(s, finishes=False)
    assert re.search(r"\[client-stays\].* orderly POP consumers of Orders@readers", s.run("switch", status=1))
    assert consumer.receive()[1] == b"messages" and s.serving() == ["master"]


def extended_orderly_pop_is_awaited(s):
    """Both deliveries expire at once, but the consumer extends one, and later acknowledges it in a batch."""
    s.start()
    s.master.handlers[POP] = lambda _: (0, {"invisibleTime": 1, "msgOffsetInfo": "0 1 3,4"}, b"messages")
    s.master.handlers[CHANGE_INVISIBLE] = s.master.handlers[BATCH_ACK] = lambda _: b""
    consumer = s.client()
    consumer.call(POP, ORDERLY)
    consumer.call(CHANGE_INVISIBLE, ORDERLY | {"extraInfo": "0 1 1 999 0 broker-s 1 4", "invisibleTime": 600_000})
    assert "orderly POP consumers of Orders@readers" in s.run("switch", status=1)
    batch = {"c": "readers", "t": "Orders", "q": 1, "so": 4, "pt": 1, "rq": 999, "b": "AQ=="}
    consumer.call(BATCH_ACK, body=json.dumps({"brokerName": "broker-s", "acks": [batch]}).encode())
    s.run("switch")


def unknown_outcome_is_not_awaited(s):
    s.start()
    producer = s.client()
    producer.send(END_TRANSACTION, {"commitOrRollback": 0})
    assert s.takes_send(producer)
    forwarded = s.at("committed", lambda: s.takes_send(producer))  # Soon afterwards the proxy ends.
    s.run("switch")
    assert forwarded.result(0)
    s.check_switched()


def idle_routes_are_awaited(s):
    s.start()
    s.follow.kill()
    s.start_follow("--routeCacheMs", 2000)
    began, fenced = time.monotonic(), s.at("fenced", time.monotonic)
    s.run("switch")
    s.check_switched()
    assert began + 2 < fenced.result() < time.monotonic() - 2


def members_and_locks_move(s):
    s.start(interval_ms=1500)
    direct, a, b = s.master.client(), s.client(), brokers.Client(s.proxy_port - 2)
    heartbeat(direct, "a")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        switch = pool.submit(s.run, "switch")
        until(lambda: s.route()[0] == s.proxy, "the route names the proxy")
        heartbeat(a, "a")
        heartbeat(b, "b")
        assert members(direct) == ["a", "b"], "a known consumer must not be listed twice"
        heartbeat(a, "a", ("readers", "leavers"))
        assert members(direct) == ["a", "a", "b"] and members(b) == ["a", "b"]
        a.call(UNREGISTER, {"clientID": "a", "consumerGroup": "leavers"})
        assert lock(b, "b", 0, 1) == [0, 1] and lock(a, "a", 1, 2) == [2]
        lock(b, "b", 0, code=UNLOCK)
        while concurrent.futures.wait([switch], 0.02).not_done:
            heartbeat(a, "a", full=False)
            heartbeat(b, "b", full=False)
            assert s.takes_send(a)
        assert "Switched" in switch.result() and s.takes_send(a)
    group = s.leader().client()
    assert members(group) == ["a", "b"] and brokers.code_of(members, group, "leavers") != 0
    assert b'"subString":"A"' in group.call(SUBSCRIPTION, {"group": "readers", "topic": "Orders"})[1]
    assert lock(group, "c", 0, 1, 2, 3) == [0, 3] and lock(group, "a", 1, 2) == [2]
    heartbeat(group, "a")
    s.check_switched()
    until(lambda: members(group) == ["a"], "only the member that has moved stays")
    assert "committed" in s.run("abort", status=1) and "Switched" in s.run("switch")


def nothing_passes_in_the_pause(s):
    """The fenced master answers a long poll. That could be a delayed message which the group never gets."""
    s.start()
    poller, leaver = s.client(), s.client()
    poller.send(brokers.PULL, brokers.pull_fields("Orders", 0, 0, suspend_ms=15000))
    until(lambda: s.master.long_polls, "the poll waits")

    assert lock(leaver, "a", 0, 1) == [0, 1]

    def in_pause():
        assert lock(leaver, "a", 0, 1) == [0, 1], "a renewal cannot wait"
        s.master.long_polls[0]()
        fields = {"a": "p", "b": "Orders", "c": "TBW102", "d": 4, "e": 0, "f": 0, "g": 1, "h": 0}
        leaver.send(brokers.SEND, fields, b"parked", brokers.ONEWAY)
        leaver.close()
        s.acknowledged.append(b"parked")

    paused = s.at("last_copy", in_pause)
    s.run("switch")
    paused.result(0)
    header, body = poller.receive()
    assert (header["code"], header["extFields"]["nextBeginOffset"], body) == (PULL_AGAIN, "0", b"")
    s.check_switched()


def other_offsets_outlive_a_removed_one(s):
    """To remove an offset, follow deletes its consumer group. It must then send the unchanged offsets again."""
    def queues_with_offsets():
        fields, client = {"consumerGroup": "readers", "topic": "Orders", "setZeroIfNotFound": "false"}, s.leader().client()
        return [q for q in (0, 1) if brokers.code_of(client.call, brokers.OFFSET_GET, fields | {"queueId": q}) == 0]

    s.start(read_queues=(0, 1))
    until(lambda: queues_with_offsets() == [0, 1], "both offsets are copied")
    with s.master.mutex:
        del s.master.store.offsets["Orders@readers"][1]
    s.run("switch")
    assert queues_with_offsets() == [0]


def slow_pause_is_repeated(s):
    s.start()
    parked = s.at("fenced", lambda: s.takes_send(s.client()) and s.master.store.records[-1].body)
    s.run("switch")
    assert parked.result(0) == b"1" and "Attempt 1 of 5 failed" in s.follow.output()
    s.check_switched()


def late_messages_are_reported(s):
    """A send that had passed the fence and a send-back are lost. The delivery of a delayed message is not."""
    def store_late():
        s.master.store.put("Orders", b"slow")
        s.master.store.put("Orders", b"due", 0, {"REAL_TOPIC": "Orders"})
        s.master.store.put_delayed("%RETRY%readers", b"sent back", 3)

    s.start()
    s.at("committed", store_late)
    s.run("switch")
    s.check_switched(status=1)
    assert "lacks 2 messages" in s.run("status") and "may be stopped" not in s.follow.output()


def no_commit_without_the_locks(s):
    s.start()
    assert lock(s.client(), "a", 0, 1 << 20) == [0, 1 << 20]
    assert "refused queue locks" in s.run("switch", status=1)
    s.check_unchanged()


def locks_without_heartbeats_are_awaited(s):
    """Such a consumer needs one interval for its route, and another to renew its locks."""
    s.start(interval_ms=800)
    began, fenced = time.monotonic(), s.at("fenced", time.monotonic)
    s.run("switch")
    assert fenced.result(0) - began >= 1.6


def clients_are_awaited_again_after_an_outage(s):
    """A restarted master lists no client at first, not even one that bypasses the proxy."""
    s.start(interval_ms=500)
    answer, refused = s.master.handlers[GET_CONFIG], []

    def fail_for_a_while(fields):
        if len(refused) == 60:
            return answer(fields)
        refused.append(time.monotonic())
        return 1, {}, b""

    def go_down():
        s.master.handlers[GET_CONFIG] = fail_for_a_while
        return s.at("fenced", time.monotonic)

    fenced = s.at("routed", go_down)
    s.run("switch")
    assert fenced.result(0).result(0) - refused[-1] >= 1.0
    s.check_switched()


def missing_user_is_refused(s):
    def switch(status):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            output = pool.submit(s.run, "switch", status=status)
            while concurrent.futures.wait([output], 0.02).not_done:
                try:
                    for client in clients:
                        heartbeat(client, client.key[0])
                except ConnectionError:  # After the commit, the proxy closes a connection whose heartbeat is late.
                    assert s.status()["phase"] == "committed"
                    break
        return output.result()

    admin, user = ("operator", "secret of operator"), ("billing", "secret of billing")
    s.start(interval_ms=500, admin=admin)
    clients = [brokers.Client(s.proxy_port, key=key) for key in (user, admin)]
    assert 'access key "billing"' in switch(1)
    account = {"username": user[0], "password": user[1], "userType": "Normal"}
    s.leader().client().call(CREATE_USER, {"username": user[0]}, json.dumps(account).encode())
    assert "Switched" in switch(0)


def lost_fence_is_noticed(s):
    s.start()
    s.at("last_copy", lambda: s.master.settings.update({FENCE: "0"}))
    s.run("switch")
    s.check_switched()
    assert "has lost the fence" in s.follow.output() and "may be stopped" in s.follow.output()


def late_fence_is_lifted(s):
    """The master runs a request for the fence that had timed out, and the switch is then given up."""
    s.start()
    fenced = s.at("routed", lambda: s.master.settings.update({FENCE: "253370764800000"}))
    with contextlib.closing(s.master.client()) as direct:
        heartbeat(direct, "straggler")
        s.run("switch", status=1)
    fenced.result(0)
    s.check_unchanged()


def refusals(s):
    s.start()

    def check_refused(words):
        output = s.run("switch", status=1)
        assert words in output.splitlines()[-1], output

    s.master.store.group("remote", brokerId=7)
    for words, change in {"remote reads from a slave": {"slaveReadEnable": "true"},
                          "brokerPermission=4": {"brokerPermission": "4"}, "another migration": {FENCE: "253370764800000"},
                          "2 of the 3 dLegerPeers": {"enableDLegerCommitLog": "true", "dLegerPeers": "a;b;c"}}.items():
        s.master.settings |= change
        check_refused(words)
        s.master.settings = dict(s.settings[0])
    s.slave.handlers[UPDATE_CONFIG] = lambda _: (16, {}, b"")
    check_refused("cannot change RocketMQ's settings")
    s.slave.handlers[UPDATE_CONFIG] = s.slave.update
    s.master.handlers[10] = lambda _: (13, {}, b"")
    check_refused("the fence does not hold")
    s.check_unchanged()

    tls = s.client()
    greeted = s.at("routed", lambda: tls.sock.sendall(b"\x16\3\1\0\0\0\0\0") or tls.read(3))
    check_refused("uses TLS")
    assert greeted.result(0) == b"TLS"
    s.check_unchanged()
    for garbage in (b"GET / HTTP/1.1\r\n", b"\0\0\0\5\0\0\0\1{"):
        client = s.client()
        client.sock.sendall(garbage)
        assert client.sock.recv(1) == b""
    assert s.takes_send(s.client())
    for words, *options in (("clients can connect to", "0.0.0.0:1000"), ("in use", s.proxy),
                            ("from 100 to", s.proxy, "--clientIntervalMs", "99")):
        assert words in s.run("follow", "--broker", s.master.address, "--listen", *options, status=1)


def straggler_then_abort(s):
    s.start()
    with contextlib.closing(s.master.client()) as direct:
        heartbeat(direct, "old\x1b[2J")
        assert "directly (1): old\\u001b[2j" in s.run("switch", status=1).lower()
    s.run("abort")
    assert s.follow.wait() == 0 and "aborted" in s.run("switch", status=1)
    s.check_unchanged()


def stop_gives_the_route_back(s):
    s.start()
    s.at("routed", s.follow.parent.terminate)
    assert "told to stop" in s.run("switch", status=1) and s.follow.wait() == 0
    assert "no follow is running" in s.run("switch", status=1)
    s.check_unchanged()


def failover_of_rocketmq(s):
    def elect():
        s.master.settings |= {"brokerId": 7, "brokerRole": "SLAVE"}
        s.slave.settings |= {"brokerId": 0, "brokerRole": "SYNC_MASTER"}
        s.master, s.slave = s.slave, s.master
        return s.serving()

    s.start()
    elected = s.at("fenced", elect)
    s.run("switch")
    assert elected.result(0) == ["master"]
    s.check_switched()


def second_follow_takes_over(s):
    s.start()
    first, s.proxy_port = s.follow, s.proxy_port + 5
    s.proxy = f"127.0.0.1:{s.proxy_port}"
    s.start_follow()
    assert first.wait() == 1
    until(lambda: s.proxy in s.status()["note"], "the note names the new proxy")
    s.run("switch")
    s.check_switched()


def kill(victim, step, s):
    s.start(replicas=3 if victim == "leader" else 1)
    worker = s.follow.worker() if victim == "worker" else None
    actions = {"worker": lambda: s.follow.kill_worker(worker), "parent": s.follow.parent.kill,
               "leader": lambda: s.leader().kill(), "connections": s.master.hang_up,
               "follow": s.follow.kill, "follow_for_good": s.follow.kill}
    killed = s.at(step, lambda: (s.serving(), actions[victim]())[0])
    s.run("switch", status=int(victim.startswith("follow")))
    assert killed.result(brokers.WAIT_S) == {"routed": ["master"], "committed": ["group"]}.get(step, [])
    if victim == "follow_for_good":
        s.run("abort")
        s.check_unchanged()
        return
    if victim == "follow":
        s.start_follow()
        if step != "committed":
            s.check_unchanged()
            s.run("switch")
    s.check_switched(-signal.SIGKILL if victim == "parent" else 0)


CASES = {case.__name__: case for case in (members_and_locks_move, slow_pause_is_repeated, refusals, nothing_passes_in_the_pause,
                                          an_old_master_with_default_settings, idle_routes_are_awaited,
                                          unknown_outcome_is_not_awaited,
                                          orderly_pops_are_drained, unfinished_orderly_pop_stops_the_switch,
                                          extended_orderly_pop_is_awaited,
                                          straggler_then_abort, stop_gives_the_route_back, failover_of_rocketmq,
                                          second_follow_takes_over, missing_user_is_refused, locks_without_heartbeats_are_awaited,
                                          no_commit_without_the_locks, late_messages_are_reported, lost_fence_is_noticed,
                                          late_fence_is_lifted, clients_are_awaited_again_after_an_outage,
                                          other_offsets_outlive_a_removed_one)}
KILLS = {"worker": ("routed", "fenced", "last_copy", "committed"),
         "follow": ("fenced", "committed"), "follow_for_good": ("routed", "last_copy"), "parent": ("fenced",),
         "leader": ("last_copy",), "connections": ("last_copy",)}
CASES |= {f"kill_{victim}_{step}": functools.partial(kill, victim, step) for victim, steps in KILLS.items() for step in steps}


def run_case(root, number, name):
    scene = Scene(f"{root}/{name}", number)
    CASES[name](scene)
    scene.follow.kill()
    scene.group.end()
    os.remove(scene.follow.log)


def all_cases(root):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        futures = {name: pool.submit(run_case, root, number, name) for number, name in enumerate(CASES)}
    failures = {name: future.exception() for name, future in futures.items() if future.exception()}
    if failures:
        raise ExceptionGroup(", ".join(failures), list(failures.values()))


single = [(name, functools.partial(run_case, number=0, name=name)) for name in CASES]
sys.exit(brokers.run(single if sys.argv[1:] else [("switch", all_cases)]))
