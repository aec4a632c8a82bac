#!/usr/bin/env python3
"""Operators list and cancel timers, decide transactions, and find a user's connections."""

import json
import os
import random
import re
import socketserver
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers
import grpc_cluster
import owing
from archives import RUNTIME_INFO, Unarchived, bounds
from brokers import until
from certificates import EXPIRED
from closed import Closed
from grpc_consumer import PUSH_CONSUMER, Consumer
from mqadmin import MQADMIN, NAMESRV, NAMESRV_PORT, WAIT_S, admin, await_registered, start, start_nameserver, value

END, TIMER_CANCEL, DECIDE = 37, 30166, 30167
OF_NAMESERVERS = (105, 106)
GIVEN_UP = "TRANS_CHECK_MAX_TIME_TOPIC"
COMMIT, ROLLBACK = 8, 12
GIVE_UP_SOON = {"transactionTimeOut": 100, "transactionCheckInterval": 100, "transactionCheckMax": 1}


def send(client, topic, name, system_flag=0, **properties):
    """Sends `name` as id and body to queue 0, and returns the answer's fields."""
    text = "".join(f"{k}\x01{v}\x02" for k, v in ({"UNIQ_KEY": name} | properties).items())
    fields = {"a": "shop", "b": topic, "c": "TBW102", "d": 4, "e": 0, "f": system_flag, "g": 1, "h": 0, "i": text, "j": 0}
    return client.call(brokers.SEND, fields, name.encode())[0]


def half(client, name, topic="T"):
    """Returns the fields by which END_TRANSACTION names the new transaction, and its offset id."""
    answer = send(client, topic, name, 4, TRAN_MSG="true", PGROUP="shop", KEYS="key-" + name)
    place = {"commitLogOffset": int(answer["msgId"][16:], 16), "tranStateTableOffset": answer["queueOffset"]}
    return place | {"producerGroup": "shop"}, answer["msgId"]


def heartbeat(client, name, **groups):
    client.call(brokers.HEARTBEAT, body=json.dumps({"clientID": name} | groups).encode())


def join_as_producer(client, name="p"):
    heartbeat(client, name, producerDataSet=[{"groupName": "shop"}])


def states(*options):
    return {t["msgId"]: t["state"] for t in value("tx", "list", *options)}


def findings(done):
    return {f["check"] for f in json.loads(done.stdout)["findings"]}


def is_reported():
    done = subprocess.run([MQADMIN, "doctor", "--json", "-n", NAMESRV], capture_output=True, text=True, timeout=WAIT_S)
    return "transactionsGivenUp" in findings(done)


def two_groups(root, **settings):
    """Returns a client of each of two broker groups that have the topics T and U."""
    start_nameserver(root)
    replicas = []
    for i, name in enumerate("ab"):
        Path(root, name).mkdir()
        own = {"namesrvAddr": NAMESRV, "brokerName": name, "dLegerGroup": name} | settings
        replicas.append(brokers.Group(f"{root}/{name}", 1, port=19405 + 20 * i, peer_port=32460 + 10 * i, **own).start())
    await_registered(2, leaders=2)
    for topic in "TU":
        admin("topic", "create", topic)
    until(lambda: all(len(value("topicRoute", "-t", t)["queueDatas"]) == 2 for t in "TU"), "both groups have the topics")
    return [r.client() for r in replicas]


def test_timers_are_listed_by_due_time(root):
    clients = two_groups(root)
    later_ms = int(time.time() + 3600) * 1000
    count = 2100  # Each group needs more than one page.
    for i in reversed(range(count)):
        send(clients[i % 2], "T", f"m{i}", TIMER_DELIVER_MS=later_ms + i * 1000, KEYS=f"order-{i} customer-{i % 700}")
    send(clients[0], "U", "delayed", DELAY=18)
    half(clients[0], "no-timer")
    listed = value("timer", "list", "T", "--count", "5000")
    assert [(t["msgId"], t["dueTimestamp"]) for t in listed] == [(f"m{i}", later_ms + i * 1000) for i in range(count)]
    assert listed[3]["keys"] == "order-3 customer-3" and listed[3]["brokerName"] == "b", listed[3]

    def names(*options):
        return [t["msgId"] for t in value("timer", "list", "T", *options)]

    assert names("--count", "3") == ["m0", "m1", "m2"]
    assert names("--key", "customer-5") == ["m5", "m705", "m1405"]
    assert names("--id", "m9") == names("--id", listed[9]["offsetMsgId"]) == ["m9"]
    assert names("--since", str(later_ms + 4000), "--until", str(later_ms + 6000)) == ["m4", "m5", "m6"]
    assert [(t["msgId"], t["delayLevel"]) for t in value("timer", "list", "U")] == [("delayed", 18)]
    assert "Missing" in admin("timer", "list", "Missing", want=1)


def test_timers_are_cancelled(root):
    a, b = two_groups(root, recallMessageEnable="false")
    for client, name in ((a, "first"), (b, "second")):
        send(client, "T", name, TIMER_DELAY_SEC=3600, KEYS="order-1")
    other = send(b, "T", "other", TIMER_DELAY_SEC=3600, KEYS="order-12")["msgId"]
    assert [s["result"] for s in value("timer", "cancel", "T", "--key", "order-1", "--dry-run")] == ["planned"] * 2
    assert len(value("timer", "list", "T")) == 3
    assert [s["result"] for s in value("timer", "cancel", "T", "--key", "order-1")] == ["done"] * 2
    assert [t["msgId"] for t in value("timer", "list", "T")] == ["other"]
    assert "cancelled" in admin("timer", "cancel", "T", "--id", "first", want=1)
    assert "no message" in admin("timer", "cancel", "U", "--id", other, want=1)
    assert "--id or --key" in admin("timer", "cancel", "T", want=1)
    assert "group skip" in admin("timer", "cancel", "%RETRY%g", "--id", "x", want=1)
    admin("timer", "cancel", "T", "--id", other)
    send(a, "T", "soon", TIMER_DELAY_MS=50)
    until(lambda: a.read_all("T") == [b"soon"], "the timer is delivered")
    assert "too late" in admin("timer", "cancel", "T", "--id", "soon", want=1)
    assert b.read_all("T") == []


def test_undecided_transactions_are_decided_once(root):
    a, b = two_groups(root, transactionTimeOut=3600_000)
    paid, _ = half(b, "paid")
    unpaid, unpaid_id = half(a, "unpaid")
    assert value("tx", "commit", "paid", "--dry-run")[0]["result"] == "planned" and len(states()) == 2
    assert value("tx", "commit", "paid")[0]["result"] == "done"
    assert value("tx", "commit", "paid")[0]["result"] == "unchanged"
    b.call(END, paid | {"commitOrRollback": COMMIT})
    assert "committed before" in brokers.refusal(b.call, END, paid | {"commitOrRollback": ROLLBACK}).remark
    assert "committed before" in admin("tx", "rollback", "paid", want=1)
    assert b.read_all("T") == [b"paid"] and value("tx", "describe", "paid")["outcome"] == "COMMITTED"

    join_as_producer(a)
    admin("tx", "resume", unpaid_id)
    until(lambda: value("tx", "describe", "unpaid")["checks"] == 1, "the producer is asked at once")
    assert "topic T" in admin("tx", "rollback", "unpaid", "--topic", "U", want=1)
    admin("tx", "rollback", "unpaid", "--topic", "T")
    assert "rolled back before" in brokers.refusal(a.call, END, unpaid | {"commitOrRollback": COMMIT}).remark
    assert a.read_all("T") == [] and states() == {}

    twice = [half(client, "twice")[1] for client in (a, b)]
    refusal = admin("tx", "commit", "twice", want=1)
    assert all(offset_id in refusal for offset_id in twice), refusal


def test_given_up_transactions_wait_for_an_operator(root):
    group = start(root, **GIVE_UP_SOON)
    producer = group.leader().client()
    join_as_producer(producer)
    names = ["commit", "rollback", "resume", "old-way", "release"]
    ids = {name: half(producer, name)[1] for name in names}
    until(lambda: states() == dict.fromkeys(names, "GIVEN_UP"), "all are given up")
    producer.close()
    group.leader().kill()
    leader = group.wait()
    await_registered(2, leaders=1)
    until(lambda: leader.metrics().get("ledgermq_given_up_transactions") == 5, "the new leader counts them")
    assert is_reported() and "GIVEN_UP" in admin("txList")
    for_console = json.loads(leader.client().call(RUNTIME_INFO, {"otherServers": "true"})[1])["table"]
    assert for_console["givenUpTransactions"] == "5"
    described = value("tx", "describe", "commit", "--topic", "T")
    assert (described["outcome"], described["keys"]) == ("GIVEN_UP", "key-commit") and "never decided" in described["reason"]

    for name in ("commit", "rollback", "resume"):
        assert value("tx", name, name)[0]["result"] == "done"
    admin("resumeTransCheck", "-i", ids["old-way"])
    assert value("tx", "commit", ids["commit"])[0]["result"] == "unchanged"
    assert leader.client().read_all("T") == [b"commit"]
    assert states("--givenUp") == {"release": "GIVEN_UP"} and is_reported()
    for name in ("resume", "old-way"):
        admin("tx", "rollback", name)
    admin("releaseReader", "-t", GIVEN_UP)
    assert states() == {} and not is_reported()


def test_a_given_up_message_outlives_the_log_until_it_is_decided(root):
    start_nameserver(root)
    group = Unarchived(root, namesrvAddr=NAMESRV, **GIVE_UP_SOON)
    group.start()
    await_registered(1, leaders=1)
    with closing(group.leader().client()) as producer:
        join_as_producer(producer)
        half(producer, "order")
        until(lambda: states() == {"order": "GIVEN_UP"}, "it is given up")
    owing.commit(group.client, "auditors", GIVEN_UP, 1)  # To read the copy is not to decide the transaction.
    for _ in range(2):
        group.push_out()
    assert states() == {"order": "GIVEN_UP"}
    admin("tx", "commit", "order")
    assert owing.bodies(group.client, "T") == [b"order"]
    for _ in range(2):
        group.push_out()
    assert bounds(group.client, GIVEN_UP) == (1, 1)


def test_racing_deciders_agree_across_a_failover(root):
    """Two operators and the producer decide each transaction at random, while the leader is killed."""
    group = start(root, **GIVE_UP_SOON)
    leader = group.leader()
    with closing(leader.client()) as producer:
        join_as_producer(producer)
        places = {f"given-up-{i}": half(producer, f"given-up-{i}")[0] for i in range(30)}
        until(lambda: states() == dict.fromkeys(places, "GIVEN_UP"), "all are given up")
    with closing(leader.client()) as client:
        for name in (f"undecided-{i}" for i in range(30)):
            places[name] = half(client, name)[0]
    followers = [r for r in group.replicas if r is not leader]

    def decide(name, seed):
        """Returns whether the answer says that the transaction is committed, or None if it says nothing."""
        chance = random.Random(seed)
        commits, is_producer = chance.random() < 0.5, seed % 3 == 0
        words = {"topic": "T", "decision": "commit" if commits else "rollback",
                 "commitOrRollback": COMMIT if commits else ROLLBACK}
        with closing(chance.choice(followers).client()) as client:
            answer = brokers.refusal(client.call, END if is_producer else DECIDE, places[name] | words)
        if answer.code == 0:
            return commits
        return "committed before" in answer.remark if " before" in answer.remark else None

    names = list(places)
    random.Random(1).shuffle(names)
    with ThreadPoolExecutor(6) as pool:
        answers = [(name, pool.submit(decide, name, 3 * i + k)) for i, name in enumerate(names) for k in range(3)]
        answers[len(answers) // 3][1].result()
        leader.kill()
    leader = group.wait()
    await_registered(2, leaders=1)
    for name in states():
        admin("tx", "rollback", name)
    delivered = [body.decode() for body in leader.client().read_all("T")]
    assert len(set(delivered)) == len(delivered) and 0 < len(delivered) < len(names), delivered
    told = [(name, answer.result()) for name, answer in answers if answer.result() is not None]
    assert len(told) > len(names) and all(is_committed == (name in delivered) for name, is_committed in told), told
    assert states() == {} and not is_reported()


class LossyRelay(socketserver.ThreadingTCPServer):
    """Stands before the nameserver and one replica, and hangs up instead of giving the first answer to each change."""

    daemon_threads = True

    def __init__(self, replica):
        super().__init__(("127.0.0.1", 0), None)
        self.replica, self.address, self.lost = replica, f"127.0.0.1:{self.server_address[1]}", []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request, _):
        caller = brokers.Client(0, sock=request)
        with suppress(OSError):
            while True:
                header, body = caller.receive()
                code = header["code"]
                with closing(brokers.Client(NAMESRV_PORT if code in OF_NAMESERVERS else self.replica.port)) as server:
                    server.sock.sendall(brokers.frame(header, body))
                    header, body = server.receive()
                if code in (TIMER_CANCEL, DECIDE) and code not in self.lost:
                    self.lost.append(code)
                    return
                request.sendall(brokers.frame(header, re.sub(rb'"127\.0\.0\.1:\d+"', f'"{self.address}"'.encode(), body)))


def test_a_lost_answer_is_asked_for_again(root):
    leader = start(root, transactionTimeOut=3600_000).leader()
    client = leader.client()
    send(client, "T", "timer", TIMER_DELAY_SEC=3600)
    half(client, "order")
    with LossyRelay(leader) as relay:
        for change in (("timer", "cancel", "T", "--id", "timer"), ("tx", "commit", "order")):
            steps = json.loads(admin(*change, "--json", "-n", relay.address, namesrv=False))
            assert [s["result"] for s in steps] == ["done"]
        relay.shutdown()
    assert relay.lost == [TIMER_CANCEL, DECIDE] and client.read_all("T") == [b"order"]


def as_user(cluster, user, *args):
    env = os.environ | {"LEDGERMQ_ACCESS_KEY_FILE": cluster.key_file(user), "LEDGERMQ_TLS_TRUST_CERT_PATH": cluster.ca.cert}
    return subprocess.run([MQADMIN, *args, "--json", "-n", cluster.namesrv.address], capture_output=True, text=True,
                          timeout=WAIT_S, env=env)


def value_for(cluster, user, *args):
    done = as_user(cluster, user, *args)
    assert done.returncode == 0, (args, done.stdout, done.stderr)
    return json.loads(done.stdout)


def test_changes_need_the_topics_rights_and_are_audited(root):
    cluster = Closed(root, transactionTimeOut=3600_000)
    cluster.add_topics("T")
    cluster.add_user("owner", {"Topic:T": "Get Update"})
    cluster.add_user("viewer", {"Topic:T": "Get Pub", "Topic:U": "Get Update"})
    cluster.add_user("stranger", {"Topic:U": "Get Update"})
    with cluster.admin() as client:
        send(client, "T", "timer", TIMER_DELAY_SEC=3600)
        half(client, "open")
    changes = (("timer", "cancel", "T", "--id", "timer"), ("tx", "commit", "open", "--topic", "T"))
    for listing in (("timer", "list", "T"), ("tx", "list", "--topic", "T")):
        assert len(value_for(cluster, "viewer", *listing)) == 1
        assert as_user(cluster, "stranger", *listing).returncode == 1
    for change in changes:
        assert as_user(cluster, "viewer", *change).returncode == 1
        assert value_for(cluster, "owner", *change)[0]["result"] == "done"
    trail = Path(cluster.group.leader().dir, "audit", "changes.jsonl")

    def is_audited(*words):
        return any(all(word in line for word in words) for line in trail.read_text().splitlines())

    until(lambda: is_audited("TIMER_CANCEL", '"owner"', '"timer"'), "the cancellation is in the trail")
    until(lambda: is_audited("TRANSACTION_DECIDE", '"owner"', '"open"', '"commit"'), "the decision is in the trail")


def test_connections_name_their_user(root):
    cluster = Closed(root, replicas=3, mode="permissive")
    cluster.add_topics("T")
    leader = cluster.group.wait()
    follower, last = (r for r in cluster.group.replicas if r is not leader)
    follower.stop()
    follower.settings["grpcServerPort"] = grpc_port = follower.port + 5
    until(follower.start().ready, "the follower is back")
    grpc_cluster.create(leader, "billing")
    grpc_cluster.add_user(leader, "app", "Topic:T", "Topic:billing", "Group:billing")
    key = "app", grpc_cluster.SECRET
    consumer, producer, silent = (brokers.Client(r.port, key=key) for r in (leader, follower, last))
    subscriber = {"groupName": "billing", "consumeType": "CONSUME_PASSIVELY", "messageModel": "CLUSTERING"}
    heartbeat(consumer, "consumer", consumerDataSet=[subscriber])
    join_as_producer(producer, "producer")
    send(silent, "T", "without a heartbeat")
    grpc = Consumer(grpc_port, "billing", "billing", "grpc", metadata=grpc_cluster.signed("app"))
    grpc.announce(PUSH_CONSUMER)

    def users(connections):
        return {c["clientId"]: c["user"] for c in connections}

    def consumers():
        grpc.heartbeat()
        return users(value_for(cluster, "admin", "consumerConnection", "-g", "billing")["connections"])

    until(lambda: consumers() == {"consumer": "app", "grpc": "app"}, "the leader names the users of both consumers")
    assert users(value_for(cluster, "admin", "producerConnection", "-g", "shop", "-t", "T")) == {"producer": "app"}

    def connections():
        rows = value_for(cluster, "admin", "user", "connections", "app")
        return {(c["brokerAddr"].split(":")[1], c["protocol"], c["clientId"]) for c in rows}

    left = {(str(leader.port), "remoting", "consumer"), (str(follower.port), "remoting", "producer"),
            (str(follower.port), "grpc", "grpc")}
    until(lambda: connections() == left | {(str(last.port), "remoting", None)}, "all replicas name the connections")
    silent.close()
    value_for(cluster, "admin", "user", "delete", "app")
    until(lambda: {c[:2] for c in connections()} == {c[:2] for c in left}, "only the closed connection has gone")


def test_doctor_names_expired_certificates(root):
    cluster = Closed(root)
    cluster.namesrv.stop()
    cluster.ca.namesrv(until=EXPIRED)
    cluster.namesrv.spawn()
    until(lambda: "certificateRejected" in findings(as_user(cluster, "admin", "doctor")), "doctor names the certificate")
    done = as_user(cluster, "admin", "doctor")
    assert findings(done) == {"certificateRejected"} and "--renew" in done.stdout and done.returncode != 0, done.stdout


if __name__ == "__main__":
    sys.exit(brokers.run([(n[5:], f) for n, f in list(globals().items()) if n.startswith("test_")]))
