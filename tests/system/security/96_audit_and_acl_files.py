#!/usr/bin/env python3
"""The audit trail of real brokers and a nameserver (docs/reference/audit.md), and the files of ACL 1.0 (docs/security/acl.md)."""

import json
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import brokers
import certificates
import mqadmin
from brokers import RAFT_TRANSFER, Client, Replica, code_of, until

OK, NO_PERMISSION = 0, 16
PUT_TOPIC, UPDATE_CONFIG, PUT_KV, DELETE_TOPIC, RESET, CREATE_USER = 17, 25, 100, 215, 222, 3001
REPLY, PUSH_REPLY = 325, 326
SECRET = os.urandom(12).hex()
ADMIN, SENDER = ("the-admin", SECRET + "a"), ("the-sender", SECRET + "s")
ACCOUNTS = f"""accounts:
  - accessKey: {ADMIN[0]}
    secretKey: {ADMIN[1]}
    admin: true
  - accessKey: {SENDER[0]}
    secretKey: {SENDER[1]}
    defaultTopicPerm: PUB
    topicPerms:
      - salaries=DENY
"""


def read(path):
    with open(path) as f:
        return f.read()


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path + ".new", "w") as f:
        f.write(text)
    os.rename(path + ".new", path)


def lines(directory, name="changes", **wanted):
    """The whole lines of a file of the trail that have these members."""
    path = os.path.join(directory, "audit", name + ".jsonl")
    every = [json.loads(x) for x in read(path).split("\n")[:-1]] if os.path.isfile(path) else []
    return [x for x in every if wanted.items() <= x.items()]


def line(directory, name="changes", **wanted):
    return until(lambda: lines(directory, name, **wanted), f"a line in {name} with {wanted}")[0]


def started(r):
    until(r.start().ready, "it is ready")
    return r


def with_files(root, **settings):
    write(f"{root}/conf/plain_acl.yml", ACCOUNTS)
    return Replica(root, aclEnable="true", rocketmqHome=root, **settings)


def create_user(admin, key):
    body = json.dumps({"username": key[0], "password": key[1], "userType": "Normal"}).encode()
    until(lambda: code_of(admin.call, CREATE_USER, {"username": key[0]}, body) == OK, "the group keeps users")


def assert_no_secret(r):
    audit = os.path.join(r.dir, "audit")
    for path in [r.log, *(os.path.join(audit, x) for x in os.listdir(audit))]:
        assert SECRET not in read(path), path


def test_changes_in_an_open_cluster(root):
    group = mqadmin.new_group(root)
    leader = group.start()
    follower = next(r for r in group.replicas if r is not leader)
    client = follower.client(key=("somebody", "anything"))
    here = "%s:%d" % client.sock.getsockname()
    client.put("orders", b"first")
    client.call(RESET, {"topic": "orders", "group": "readers", "timestamp": 1, "mayBeNew": "true"})
    client.call(UPDATE_CONFIG, {}, b"traceOn=false")
    refusal = code_of(client.call, UPDATE_CONFIG, {}, b"auditEnable=false")
    client.call(DELETE_TOPIC, {"topic": "orders"})
    client.call(RAFT_TRANSFER, {"to": follower.number})
    until(lambda: group.leader() is follower, "the lead is handed over")  # the answer only says that this has begun
    line(follower.dir, event="leading", term=follower.status()["term"])
    follower.stop()  # what waits in memory is written

    told = lines(follower.dir, event="request", verdict="unchecked", claimedUser="somebody", tls=False, **{"from": here})
    answers = [(x["code"], x["answer"]) for x in told if "answer" in x]
    assert answers == [(RESET, OK), (UPDATE_CONFIG, OK), (UPDATE_CONFIG, refusal), (DELETE_TOPIC, OK), (RAFT_TRANSFER, OK)], told
    assert refusal != OK and told[0]["fields"]["group"] == "readers" and not any("user" in x for x in told)
    assert lines(follower.dir, body={"traceOn": "false"}, server=f"broker-s/n{follower.number}")
    made = line(leader.dir, event="created", topic="orders")
    assert (made["from"], made["claimedUser"], made["queues"]) == (here, "somebody", 4), made
    assert not lines(leader.dir, event="request"), "a relayed request is recorded where its client is"
    assert os.listdir(follower.dir + "/audit") == ["changes.jsonl"]

    Client(mqadmin.NAMESRV_PORT).call(PUT_KV, {"namespace": "n", "key": "k", "value": "v"})
    assert line(root, request="PUT_KV_CONFIG", answer=OK)["fields"]["value"] == "v"


def test_many_first_sends_create_a_topic_once(root):
    r = started(Replica(root))
    clients = [r.client() for _ in range(8)]
    brokers.freeze(r.process)
    for client in clients:
        client.send(brokers.SEND, {"a": "p", "b": "orders", "c": "TBW102", "d": 4, "e": 0, "f": 0, "g": 1, "h": 0}, b"x")
    r.process.send_signal(brokers.signal.SIGCONT)
    assert [client.receive()[0]["code"] for client in clients] == [OK] * 8
    r.stop()
    assert len(lines(r.dir, event="created", topic="orders")) == 1


def test_users_certificates_and_a_flood_of_strangers(root):
    authority = certificates.Authority(root)
    server, shown = authority.replica("broker-s", 0), authority.client("till")
    tls = {"tls.server.mode": "permissive", "tls.server.certPath": server.cert, "tls.server.keyPath": server.key}
    tls |= {"tls.server.trustCertPath": authority.cert, "tls.server.need.client.auth": "optional"}
    r = started(with_files(root, auditSends="true", auditFileMaxBytes="16k", auditFilesMax=2, **tls))
    create_user(r.client(key=ADMIN, tls=shown.context()), ("newcomer", SECRET))
    told = line(r.dir, code=CREATE_USER, answer=OK)
    assert (told["user"], told["verdict"], told["tls"]) == (ADMIN[0], "allowed", True) and "till" in told["certified"], told
    assert told["body"] == {"username": "newcomer", "password": "(hidden)", "userType": "Normal"}

    sender = r.client(key=SENDER)
    sender.put("orders", b"a payment")
    assert code_of(sender.call, DELETE_TOPIC, {"topic": "orders"}) == NO_PERMISSION
    assert line(r.dir, "traffic", user=SENDER[0])["fields"]["b"] == "orders"
    assert "Delete Topic:orders" in line(r.dir, "refusals", user=SENDER[0], verdict="refused")["why"]
    assert not lines(r.dir, code=DELETE_TOPIC)

    before = r.metrics()["ledgermq_audit_lines_total"]
    for i in range(500):
        stranger = r.client(key=(f'x{i}"}}\n{{"user":"root', "guess"))
        assert code_of(stranger.call, DELETE_TOPIC, {"topic": "t" * 1000}) == NO_PERMISSION
        stranger.close()
    assert r.metrics()["ledgermq_audit_lines_total"] - before < 250
    r.stop()
    assert lines(r.dir, code=CREATE_USER), "the flood has not rotated it away"
    assert_no_secret(r)


def test_a_broken_disk_stops_no_request(root):
    r = Replica(root, auditDir=f"{root}/audit")
    write(f"{root}/audit", "a file where the directory should be")
    client = started(r).client()
    client.put("orders", b"first")
    client.call(DELETE_TOPIC, {"topic": "orders"})
    until(lambda: r.metrics()["ledgermq_audit_failing"] == 1, "the metric says so")
    assert "the audit trail cannot be written" in read(r.log)
    assert json.loads(client.call(28)[1])["table"]["auditFailing"] == "true"  # GET_BROKER_RUNTIME_INFO, which the console reads
    os.remove(f"{root}/audit")
    line(root, code=DELETE_TOPIC, answer=OK)
    until(lambda: r.metrics()["ledgermq_audit_failing"] == 0, "it is well again")


def test_acl_files_are_watched(root):
    r = started(with_files(root))
    main, sender = f"{root}/conf/plain_acl.yml", r.client(key=SENDER)
    assert [code_of(sender.put, t, b"x") for t in ("orders", "salaries")] == [OK, NO_PERMISSION]
    assert code_of(sender.pull, "orders", 0, 0) == code_of(r.client().put, "orders", b"x") == NO_PERMISSION
    assert code_of(r.client(key=(SENDER[0], "a guess")).put, "orders", b"x") == NO_PERMISSION

    for text, error in ((ACCOUNTS[:-6], "plain_acl.yml:9: topicPerms"), ("", "plain_acl.yml: it has become empty")):
        write(main, text)
        until(lambda: error in read(r.log), error)
        assert [code_of(sender.put, t, b"x") for t in ("orders", "salaries")] == [OK, NO_PERMISSION]

    write(main, ACCOUNTS.replace(SENDER[1], SECRET + "new"))
    write(f"{root}/conf/acl/team/more.yaml", f"accounts: [{{accessKey: another, secretKey: {SECRET}x, admin: true}}]")
    until(lambda: code_of(r.client(key=("another", SECRET + "x")).put, "salaries", b"x") == OK, "the new file holds")
    assert code_of(sender.put, "orders", b"x") == NO_PERMISSION
    r.client(key=(SENDER[0], SECRET + "new")).put("orders", b"x")
    line(r.dir, event="aclFiles", files=2, accounts=3)

    r.stop()
    write(main, ACCOUNTS[:-6])
    assert r.spawn().wait(brokers.WAIT_S) == 1 and "plain_acl.yml:9" in read(r.log).splitlines()[-1]
    assert_no_secret(r)


def client_from(source, r, key):
    client = Client.__new__(Client)
    client.sock = brokers.socket.create_connection(("127.0.0.1", r.port), brokers.WAIT_S, (source, 0))
    client.opaque, client.key = 0, key
    return client


def test_white_lists_and_the_table_wins(root):
    r = with_files(root)
    more = "    whiteRemoteAddress: 127.0.0.1-9\nglobalWhiteRemoteAddresses: ['127.0.1.*']\n"
    write(f"{root}/conf/plain_acl.yml", ACCOUNTS + more)
    started(r)

    def delete_from(source, name):
        client = client_from(source, r, name and (name, "no signature is needed"))
        return code_of(client.call, DELETE_TOPIC, {"topic": source.replace(".", "-")})

    assert delete_from("127.0.0.9", SENDER[0]) == delete_from("127.0.1.1", None) == OK
    assert delete_from("127.0.0.10", SENDER[0]) == delete_from("127.0.0.9", ADMIN[0]) == NO_PERMISSION
    assert "white list" in line(r.dir, user=SENDER[0], fields={"topic": "127-0-0-9"})["why"]
    line(r.dir, user="(white list)", fields={"topic": "127-0-1-1"})

    create_user(r.client(key=ADMIN), (SENDER[0], SECRET + "table"))
    assert delete_from("127.0.0.9", SENDER[0]) == code_of(r.client(key=SENDER).put, "orders", b"x") == NO_PERMISSION


def test_replies_reach_whitelisted_requesters(root):
    """A request and its client's heartbeat must count as the same user, whichever key a whitelisted client names."""
    r = with_files(root)
    write(f"{root}/conf/plain_acl.yml", ACCOUNTS + "globalWhiteRemoteAddresses: ['127.0.1.*']\n")
    responder = started(r).client(key=ADMIN)
    for name, key in (("unsigned", None), ("signed", SENDER)):
        requester = client_from("127.0.1.1", r, key)
        heartbeat = {"clientID": name, "producerDataSet": [{"groupName": "requesters"}]}
        requester.call(brokers.HEARTBEAT, None, json.dumps(heartbeat).encode())
        offset = requester.put("orders", b"ping", properties=f"REPLY_TO_CLIENT\1{name}\2")
        address = re.search(b"REPLY_TO_CLIENT\1[^\2]*\2", responder.pull("orders", 0, offset, 1)[1])[0].decode()
        responder.send(REPLY, {"a": "p", "b": "DefaultCluster_REPLY_TOPIC", "e": 0, "i": address}, b"pong")
        push, body = requester.receive()
        assert (push["code"], body) == (PUSH_REPLY, b"pong"), name
        requester.sock.sendall(brokers.frame({"code": OK, "opaque": push["opaque"], "flag": 1}))
        assert responder.receive()[0]["code"] == OK


if __name__ == "__main__":
    sys.exit(brokers.run([(n[5:], f) for n, f in list(globals().items()) if n.startswith("test_")]))
