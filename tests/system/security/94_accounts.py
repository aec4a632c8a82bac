#!/usr/bin/env python3
"""Users, roles and rules with real processes: mqadmin's verbs, the table on all replicas, and the first admin."""

import json
import os
import pty
import re
import select
import shutil
import socket
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import mqadmin  # noqa: E402
from brokers import PROCESSES, WAIT_S, Group, Refused, Replica, run, until  # noqa: E402
from mqadmin import MQADMIN, admin, value  # noqa: E402

CREATE_USER, UPDATE_USER, DELETE_USER, GET_USER, LIST_USER, CREATE_ACL, _, DELETE_ACL, GET_ACL, LIST_ACL = range(3001, 3011)
NO_PERMISSION = 16
CLUSTER = "-c", "DefaultCluster"
CLOSED = {"authorizationEnabled": "true"}


def at(replica):
    return "-b", f"127.0.0.1:{replica.port}"


def ask(replica, code, body=None, key=None, **fields):
    client = replica.client(key=key or replica.key)
    answer = client.call(code, fields, json.dumps(body).encode() if body is not None else b"")[1]
    client.close()
    return json.loads(answer) if answer else None


def refusal(*args, **options):
    try:
        ask(*args, **options)
    except Refused as refused:
        return refused
    raise AssertionError(f"not refused: {args} {options}")


def acl(resource, **more):
    return {"policies": [{"entries": [{"resource": resource, "actions": ["Pub"], "decision": "Allow"} | more]}]}


def key_in(path):
    found = until(lambda: os.path.exists(path) and re.fullmatch(r"accessKey=(.+)\nsecretKey=(.+)\n", Path(path).read_text()), path)
    assert os.stat(path).st_mode & 0o777 == 0o600
    return found.groups()


def key_of(replica):
    return key_in(os.path.join(replica.dir, "admin.key"))


def when_ready(replica):
    until(replica.ready, "the broker is ready")
    return replica


def assert_never_told(root, *secrets):
    for path in [*Path(root).glob("*.log"), *Path(root).glob("*/config/*.json")]:
        assert not any(secret in path.read_text() for secret in secrets), path


# ---- mqadmin ----


def verbs_at_two_groups(root):
    leader = when_ready(mqadmin.start(root).wait())
    other = when_ready(Replica(root, 4, port=mqadmin.PORT, brokerName="broker-t", namesrvAddr=mqadmin.NAMESRV).start())
    mqadmin.await_registered(4, leaders=2)
    boss_file, ann_file = os.path.join(root, "boss.key"), os.path.join(root, "ann.key")

    assert admin("createUser", *CLUSTER, "-u", "boss", "-t", "Super", "-g", "-f", boss_file).count("success") == 2
    boss = key_in(boss_file)
    assert "leave out -g" in admin("createUser", *CLUSTER, "-u", "boss", "-g", "-f", boss_file, want=1)
    assert "not of ann" in admin("createUser", *CLUSTER, "-u", "ann", "-f", boss_file, want=1)
    admin("createAcl", *CLUSTER, "-s", "Role:pay", "-r", "Topic:pay*,Group:pay", "-a", "Sub,Pub", "-i", "10.0.0.0/8,::1", "-d", "Allow")

    other.stop()
    make_ann = "createUser", *CLUSTER, "-u", "ann", "--roles", "pay", "-f", ann_file
    assert "broker-t" in admin(*make_ann, "-g", want=1)
    when_ready(other.start())
    mqadmin.await_registered(4, leaders=2)
    admin(*make_ann)
    assert [(u["broker"], u["roles"]) for u in value("listUser", *CLUSTER, "-f", "nn")] == [("broker-s", ["pay"]), ("broker-t", ["pay"])]
    assert all(ask(r, GET_USER, key=boss, username="ann")["password"] == key_in(ann_file)[1] for r in (leader, other))

    printed = re.search("secretKey=(.*)", admin("updateUser", *at(leader), "-u", "ann", "-g")).group(1)
    assert ask(leader, GET_USER, key=boss, username="ann")["password"] == printed
    subprocess.run([MQADMIN, "updateUser", *at(leader), "-u", "ann", "-f", "-"], input=b"pi\\ped\n", check=True, capture_output=True)
    assert "hidden" not in admin("updateUser", *at(leader), "-u", "ann", "-p", "hidden", "--dry-run")
    as_boss = "--accessKeyFile", boss_file
    assert value("getUser", *at(leader), "-u", "ann", *as_boss)[0]["password"] == "******"
    assert value("getUser", *at(leader), "-u", "ann", "--showPassword", *as_boss)[0]["password"] == "pi\\ped"

    admin("createAcl", *at(leader), "-s", "Role:look", "-r", "*", "-a", "Get", "-d", "Deny", "-p", "Default")
    admin("createUser", *at(leader), "-u", "bob", "-p", "of bob", "--roles", "look")
    admin("createAcl", *at(leader), "-s", "User:bob", "-r", "Topic:a,Topic:b,Topic:c", "-a", "All", "-d", "Allow")
    way = "-f", at(leader)[1], "-t", at(other)[1]
    assert "Super" in admin("copyUser", *way, want=1)
    admin("copyUser", *way, *as_boss)
    admin("copyAcl", *way)
    for code, fields in (LIST_ACL, {}), (LIST_USER, {}), (GET_USER, {"username": "bob"}):
        assert ask(leader, code, key=boss, **fields) == ask(other, code, key=boss, **fields)

    assert "-r is empty" in admin("deleteAcl", *CLUSTER, "-s", "User:bob", "-r", "", want=1)
    # The broker judges this name, because RocketMQ takes it.
    assert " answered " in admin("deleteAcl", *CLUSTER, "-s", "User:bob", "-r", "Topic:订单", want=1)
    chinese = "createAcl", *CLUSTER, "-s", "User:bob", "-r", "Topic:订单*", "-a", "Pub", "-d", "Allow"
    assert " answered " in admin(*chinese, want=1) and '"resource":"Topic:订单*"' in admin(*chinese, "--dry-run")
    admin("deleteAcl", *CLUSTER, "-s", "User:bob", "-r", "Topic:a,Topic:c")
    assert [r["resource"] for r in value("getAcl", *at(other), "-s", "User:bob")] == ["Topic:b"]
    assert admin("listAcl", *at(other), "-r", "Group:").split()[7:13] == ["Role:pay", "Custom", "Group:pay", "Pub,Sub", "10.0.0.0/8,::1", "Allow"]
    assert "bob has it" in admin("deleteAcl", *at(other), "-s", "Role:look", want=1)
    assert "no such user" not in admin("deleteUser", *CLUSTER, "-u", "bob")
    assert "no such user" in admin("deleteUser", *CLUSTER, "-u", "bob")
    assert "last enabled Super" in admin("updateUser", *CLUSTER, "-u", "boss", "-s", "disable", want=1)
    assert_never_told(root, boss[1], printed, "of bob")


def password_read_from_the_process_list(root):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        for words in ["-p", "sesame"], ["--password=sesame"]:
            PROCESSES.append(subprocess.Popen([MQADMIN, "createUser", "-b", address, "-u", "ann", *words], stderr=subprocess.DEVNULL))
            silent.settimeout(WAIT_S)
            with silent.accept()[0]:
                line = Path(f"/proc/{PROCESSES[-1].pid}/cmdline").read_text()
                PROCESSES[-1].kill()
            assert "ann" in line and "sesame" not in line, line


# ---- requests ----


def secrets_read_while_the_cluster_is_open(root):
    broker = when_ready(Replica(root).start())
    ask(broker, CREATE_USER, {"password": "of boss", "userType": "super"}, username="boss")
    ask(broker, CREATE_USER, {"password": "of gone", "userType": "Super", "userStatus": "disable"}, username="gone")
    ask(broker, CREATE_USER, {"password": "of ann"}, username="ann")
    for key in None, ("ann", "of ann"), ("gone", "of gone"), ("boss", "guessed"):
        assert "password" not in ask(broker, GET_USER, key=key, username="boss"), key
    assert ask(broker, GET_USER, key=("boss", "of boss"), username="ann")["password"] == "of ann"
    assert ["password" in user for user in ask(broker, LIST_USER, key=("boss", "of boss"))] == [False] * 3
    assert ask(broker, GET_USER, username="nobody") is None and ask(broker, GET_ACL, subject="User:ann") is None


def mistakes_change_nothing(root):
    broker = when_ready(Replica(root).start())
    ask(broker, CREATE_USER, {"password": "p"}, username="ann")
    ask(broker, CREATE_ACL, acl("Topic:a"), subject="user:ann")
    before = ask(broker, LIST_ACL), ask(broker, LIST_USER)
    for code, body, fields, named in [
        (CREATE_ACL, acl("Topic:b", sourceIps="10.0.0.1"), {}, "sourceIps"),
        (CREATE_ACL, acl("Topic:b", sourceIps=["10.0.0.1"] * 33), {}, "sourceIps"),
        (CREATE_ACL, acl("Topic:b", sourceIps=["10.0.0.*"]), {}, "10.0.0.*"),
        (CREATE_ACL, acl("Topic:b", actions=["Pub", "Send"]), {}, "Send"),
        (CREATE_ACL, acl("Topic:b", actions=[]), {}, "actions"),
        (CREATE_ACL, acl("Topic:b", decision=None), {}, "decision"),
        (CREATE_ACL, acl("Topic:b\0*"), {}, "Topic:b"),
        (CREATE_ACL, acl("Topic:b") | {"subject": "Role:other"}, {}, "different"),
        (CREATE_ACL, {"policies": []}, {}, "policies"),
        (DELETE_ACL, None, {"resource": "Topik:a"}, "Topik:a"),
        (UPDATE_USER, {"userStatus": "disabled"}, {}, "userStatus"),
        (UPDATE_USER, {"roles": ["r"] * 17}, {}, "roles"),
        (UPDATE_USER, {"password": "x" * 257}, {}, "256"),
        (UPDATE_USER, ["password"], {}, "JSON object"),
    ]:
        refused = refusal(broker, code, body, subject="User:ann", username="ann", **fields)
        assert refused.code == NO_PERMISSION and named in refused.remark, refused
    assert (ask(broker, LIST_ACL), ask(broker, LIST_USER)) == before
    assert "user create" in refusal(broker, 50).remark


# ---- a closed group ----


def may_send(replica, key):
    client = replica.client(key=key)
    try:
        client.put("Pay", b"m")
        return True
    except Refused:
        return False
    finally:
        client.close()


def a_normal_user_makes_itself_super(root):
    listed = CLOSED | {"authorizationWhitelist": ",".join(map(str, range(CREATE_USER, LIST_ACL + 1)))}
    for number, switch in enumerate([{"authenticationEnabled": "true"}, {"authorizationEnabled": "true"}, listed]):
        broker, ann = Replica(root, number, **switch).start(), ("ann", "of ann")
        broker.key = key_of(broker)
        ask(broker, CREATE_USER, {"password": ann[1]}, username="ann")
        ask(broker, CREATE_ACL, acl("*", actions=["All"]), subject="User:ann")
        for code in range(CREATE_USER, LIST_ACL + 1):
            refused = refusal(broker, code, {"userType": "Super"} | acl("*"), key=ann, username="ann", subject="User:ann")
            assert refused.code == NO_PERMISSION and "Super users" in refused.remark, (switch, code, refused)


def a_refused_change_of_replicas_ends_at_once(root):
    """mqadmin repeats a request while there is no leader, but not one that was refused."""
    broker = Replica(root, 0, **CLOSED).start()
    broker.key = key_of(broker)
    when_ready(broker)
    for verb in ("addReplica", "-a", "n1-127.0.0.1:1"), ("removeReplica", "-r", "n1"):
        before = broker.metrics()["ledgermq_access_unauthenticated_total"]
        assert "not signed" in admin(*verb, *at(broker), want=1, namesrv=False)
        refused = broker.metrics()["ledgermq_access_unauthenticated_total"] - before
        assert refused == (2 if "-r" in verb else 1), refused  # removeReplica first asks which replica -b names.


def in_force_on_all_replicas(root):
    """Also after the leader was killed, after a restart of all, and at a replica that begins with a snapshot."""
    group = Group(root, 3, logMaxBytes="2m", cleanResourceInterval=100, checkpointMs=50, **CLOSED)
    (boss,) = {key_of(r) for r in [r.start() for r in group.replicas]}
    for r in group.replicas:
        r.key = boss
    leader, ann, bob = group.wait(), ("ann", "of ann"), ("bob", "of bob")
    follower = next(r for r in group.replicas if r is not leader)
    ask(follower, CREATE_ACL, acl("Topic:Pay"), subject="Role:pay")
    for name, secret in ann, bob:
        ask(follower, CREATE_USER, {"password": secret, "roles": ["pay"]}, username=name)
    follower.client().put("Pay", b"first")

    def only_allows(*keys):
        for r in group.running():
            until(lambda: [k for k in (ann, bob) if may_send(r, k)] == list(keys), f"n{r.number} allows {keys}")

    only_allows(ann, bob)
    leader.kill()
    ask(group.wait(), UPDATE_USER, {"roles": []}, username="bob")
    only_allows(ann)
    client, changed = group.start().client(), follower.status()["ledgerEndIndex"]

    def forgotten():
        client.put("Fill", b"x" * 100000)
        return all(r.status()["ledgerBeginIndex"] > changed for r in group.replicas)

    until(forgotten, "the logs have forgotten the users")
    for r in group.replicas:
        r.stop()
    shutil.rmtree(follower.dir)
    follower.start()
    for r in group.running() + [r.start() for r in group.replicas if r is not follower]:
        assert key_of(r) == boss
    group.wait()
    assert "replaced by a snapshot" in Path(follower.log).read_text()
    only_allows(ann)
    assert_never_told(root, boss[1], ann[1], bob[1])


def shown_on_a_terminal(replica, what):
    """What the broker writes to a terminal that is its standard output, until `what` holds and it is stopped."""
    ours, its = pty.openpty()
    replica.process = replica.spawn(under=["sh", "-c", 'exec "$@" >"$0"', os.ttyname(its)])
    until(what, "the broker has started")
    replica.stop()
    os.write(its, b"end")
    text = b""
    while not text.endswith(b"end") and select.select([ours], [], [], WAIT_S)[0]:
        text += os.read(ours, 4096)
    os.close(ours)
    os.close(its)
    return text.decode()


def the_first_admin_is_never_lost(root):
    broker = when_ready(Replica(root).start())
    ask(broker, CREATE_USER, {"password": "of an app"}, username="admin")
    broker.stop()
    broker.settings |= CLOSED
    path = Path(broker.dir, "admin.key")

    path.mkdir()  # so the admin is in the log, and the broker dies before anybody has its secret
    broker.start()
    until(lambda: "key cannot be written" in Path(broker.log).read_text(), "it fails")
    broker.kill()
    path.rmdir()
    shown = shown_on_a_terminal(broker, path.is_file)
    name, secret = broker.key = key_of(broker)
    assert name == "admin2" and shown.count(secret) == 1, shown
    assert secret not in shown_on_a_terminal(broker, broker.ready)

    when_ready(broker.start())
    ask(broker, UPDATE_USER, {"password": "for\\gotten"}, username=name)
    broker.stop()
    path.write_text("")
    path.chmod(0o644)
    broker.start()
    assert key_of(broker) == (name, "for\\\\gotten")
    assert "of an app" in admin("getUser", *at(broker), "-u", "admin", "-p", "--accessKeyFile", str(path), namesrv=False)
    assert_never_told(root, secret, "gotten")


def the_first_admin_from_the_settings(root):
    for number, text in enumerate(['{"username":"root","password":"open sesame"}', "accessKey=root\nsecretKey=open sesame\n"]):
        Path(root, "first").write_text(text)
        broker = Replica(root, number, initAuthenticationUserFile=os.path.join(root, "first"), **CLOSED).start()
        until(lambda: broker.ready() and may_send(broker, ("root", "open sesame")), "root may send")
        assert [u["userType"] for u in ask(broker, LIST_USER, key=("root", "open sesame"))] == ["Super"]
        broker.stop()
        assert not Path(broker.dir, "admin.key").exists()
    Path(root, "first").write_text('{"username":"root","password":open sesame}')
    until(broker.start().ready, "with a Super user it does not need the file")
    broker.stop()
    shutil.rmtree(os.path.join(broker.dir, "state"))
    broker.start()
    until(lambda: broker.ready() and may_send(broker, ("root", "open sesame")), "nor when its state is made again from the log")
    broker.stop()
    shutil.rmtree(broker.dir)
    assert broker.spawn().wait(WAIT_S) != 0 and "initAuthenticationUserFile" in Path(broker.log).read_text()
    assert_never_told(root, "sesame")


TESTS = [verbs_at_two_groups, password_read_from_the_process_list, secrets_read_while_the_cluster_is_open, mistakes_change_nothing]
TESTS += [a_normal_user_makes_itself_super, in_force_on_all_replicas, the_first_admin_is_never_lost, the_first_admin_from_the_settings]
TESTS += [a_refused_change_of_replicas_ends_at_once]
if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in TESTS]))
