#!/usr/bin/env python3
"""No program replaces or deletes a file that it did not write."""

import fcntl
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import TOP, WAIT_S, Group, run, until
from closed import Daemon
from recovery import back_up, recover
from rocketmq_store import Store
from shell_user import ShellUser

KV_PUT, KV_GET = 100, 101
SHARED = "RocketMQ's store shares the folder"


def files(folder):
    return {str(p.relative_to(folder)): (p.stat().st_mode, p.is_file() and p.read_bytes()) for p in Path(folder).rglob("*")}


def plant(folder, *names, text="theirs"):
    for name in names:
        Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
        Path(folder, name).write_text(text)


def rocketmq(folder, **options):
    store = Store(folder, **options)
    store.topic("Orders", 1)
    store.put("Orders", b"theirs")
    store.write()


def refusals(root, folder):
    """What the start, -p and mqrecover say. They change nothing."""
    before, user, settings = files(folder), ShellUser(root), ["-D", f"storePathRootDir={folder}"]
    commands = "mqbroker", "mqbroker -p", "mqrecover rejoin --force --yes", "mqrecover restore -i - --yes"
    said = [user.run(command.split() + settings, 1).stderr for command in commands]
    assert files(folder) == before
    return said


def rocketmqs_store_is_refused(root):
    rocketmq(f"{root}/master")
    rocketmq(f"{root}/dledger", dledger=True)
    folders = ["master", "dledger"]
    # Settings have moved the log elsewhere, or only the tables were copied.
    for name in ("consumequeue/CURRENT", "consumequeue_rocksdb/CURRENT", "dledger-n2/currterm", "checkpoint", "brokerIdentity",
                 "epochFileCheckpoint", "config/topics.json.bak", "config/topics/CURRENT", "config/rdb/CURRENT"):
        folders.append(f"only{len(folders)}")
        plant(f"{root}/{folders[-1]}", name)
        plant(f"{root}/{folders[-1]}", "lock", text="")
    for folder in folders:
        for said in refusals(root, f"{root}/{folder}"):
            assert f"mqmigrate import --to BROKERS --store {root}/{folder}\n" in said, said
    assert "holds other files" in ShellUser(root).run(["mqbroker", "--dev", "--port", "0", "--data", "master"], 1).stderr


def a_new_store_takes_nobodys_files(root):
    names = "log/app.log", "state/x", "snapshot/x", "install/x", "replaced/x", "incoming/x", "config/topics.json", "admin.key"
    for number, name in enumerate(names):
        plant(f"{root}/{number}", name)
        if number % 2 == 0:
            plant(f"{root}/{number}", "lock", text="")
        for said in refusals(root, f"{root}/{number}"):
            assert f"{root}/{number}/{name.split('/')[0]}" in said and "new or empty folder" in said, said
    group = Group(root, 1, flushConsumerOffsetInterval=10)
    folder = group.replicas[0].dir
    plant(folder, "config/broker.conf", "notes.txt")
    os.makedirs(f"{folder}/state/lost+found")
    group.start().client().put("T", b"x")
    assert [Path(folder, name).read_text() for name in ("config/broker.conf", "notes.txt")] == ["theirs"] * 2
    until(lambda: len(list(Path(folder).glob("config/*.json"))) == 5, "the tables are exported")
    group.end()
    os.remove(f"{folder}/hard")  # What is left of a store is ours.
    for name in "log", "state":
        shutil.rmtree(f"{folder}/{name}")
    group.start()


def a_folder_with_both_stores_opens(root):
    """RocketMQ comes while the broker runs, and holds its lock. Its files also outlast a restore and a rejoin."""
    group = Group(root, 1, flushConsumerOffsetInterval=10)
    replica = group.start()
    replica.client().put("T", b"ours")
    until(lambda: len(list(Path(replica.dir).glob("config/*.json"))) == 5, "the tables are exported")
    backup = back_up(root, replica)

    def await_warning():
        until(lambda: SHARED in Path(replica.log).read_text(), "the broker has given up its exports")
        Path(replica.log).write_text("")

    plant(replica.dir, "abort")
    replica.client().put("Another", b"changes a table")
    await_warning()
    for folder in replica.dir, f"{root}/copy":
        rocketmq(folder)
    theirs = {name: file for name, file in files(replica.dir).items() if name in files(f"{root}/copy")}
    with open(f"{replica.dir}/lock", "r+") as lock:
        replica.stop()
        fcntl.lockf(lock, fcntl.LOCK_EX, 1)
        assert replica.spawn(under=("sh", "-c", 'exec "$0" -p "$@" >/dev/null')).wait(WAIT_S) == 0
        assert group.start().client().read_all("T") == [b"ours"]
        await_warning()
        replica.stop()
        recover(replica, "restore", "-i", backup, "--yes")
        group.start()
        await_warning()
        replica.stop()
        replica.settings["dLegerPeers"] = "n0-127.0.0.1:32300;n1-127.0.0.1:32301;n2-127.0.0.1:32302"
        recover(replica, "rejoin", "--force", "--yes")
        replica.start()
        until(lambda: replica.alive() or replica.get("/livez")[0] == 200, "it waits for its group")
    assert theirs.items() <= files(replica.dir).items()


def rocketmqs_key_value_table_is_only_read(root):
    theirs = json.dumps({"configTable": {"n": {"old": "theirs"}}})
    namesrv = Daemon(root, "mqnamesrv", 19460, kvConfigPath=f"{root}/kvConfig.json")

    def put(key):
        namesrv.client().call(KV_PUT, {"namespace": "n", "key": key, "value": "ours"})

    def after_restart(*keys):
        namesrv.stop()
        client = namesrv.start().client()
        return [client.call(KV_GET, {"namespace": "n", "key": key})[0]["value"] for key in keys]

    plant(root, "kvConfig.json", text=theirs)
    namesrv.start()
    put("new")
    assert after_restart("old", "new") == ["theirs", "ours"]
    assert Path(root, "kvConfig.json").read_text() == theirs
    os.remove(f"{root}/kvConfig.json")
    assert after_restart("new") == ["ours"]

    plant(root, "kvConfig.json", text=json.dumps({"formatVersion": 1, "configTable": {"n": {"new": "restored"}}}))
    assert after_restart("new") == ["restored"]
    assert not Path(root, "kvConfig.json.ledgermq").exists()  # It would come back with the next loss of the main file.
    plant(root, "kvConfig.json", text=theirs)  # RocketMQ's nameserver runs too, and rewrites it.
    put("last")
    assert after_restart("new", "last") == ["restored", "ours"]
    assert Path(root, "kvConfig.json").read_text() == theirs


def javas_broadcast_offsets_are_refused(root):
    broker = Group(root, 1).start()
    broker.client().put("T", b"x")
    library = {"LEDGERMQ_LIBRARY": f"{os.environ['BIN']}/../lib/libledgermq.so"}
    command = [sys.executable, f"{TOP}/tests/system/lib/release_client.py", "broadcast", "T", "x",
               f"offsetStoreDir={root}/offsets", f"namesrvAddr=127.0.0.1:{broker.port}",
               "consumeFromWhere=CONSUME_FROM_FIRST_OFFSET"]
    ShellUser(root).run(command, **library)
    [file] = Path(root).glob("offsets/*/*/offsets.json")
    theirs = '{"offsetTable":{{"brokerName":"broker-s","queueId":0,"topic":"T"}:1}}'
    file.write_text(theirs)
    assert "RocketMQ's Java client" in ShellUser(root).run(command, 1, **library).stderr
    assert file.read_text() == theirs


def mqspool_takes_nobodys_keys(root):
    for name in "keys", "keys.old":
        plant(f"{root}/{name}", name)
        for options in [], ["-p"]:
            done = ShellUser(root).run(["mqspool", "-n", "127.0.0.1:19460", "-D", f"dataDir={root}/{name}", *options], 1)
            assert f"would replace {root}/{name}/{name}." in done.stderr
        assert os.listdir(f"{root}/{name}") == [name]


def mqtls_keeps_other_certificates(root):
    command, user = [f"{TOP}/deploy/tls.sh", "tls", "--console", "127.0.0.1"], ShellUser(root)
    plant(root, "tls/console/cert.pem")
    assert "mqtls did not make" in user.run(command, 2).stderr
    assert list(files(f"{root}/tls")) == ["console", "console/cert.pem"]
    os.remove(f"{root}/tls/console/cert.pem")
    user.run(command)
    os.remove(f"{root}/tls/console/names")  # The run was interrupted.
    user.run(command)


def wipe_removes_only_the_cluster(root):
    plant(f"{root}/run", "notes.txt", "namesrv/kvConfig.json", "console.log", "g0-n0/hard", "g0-n0.log", "g0-n0.conf")
    ShellUser(root).run([f"{TOP}/deploy/cluster.sh", "wipe"], RUN_DIR=f"{root}/run")
    assert sorted(os.listdir(f"{root}/run")) == ["console.log", "namesrv", "notes.txt"]


def mqshutdown_spares_rocketmqs_script(root):
    """It is asked about one process only, because it would otherwise end the brokers of other tests."""
    plant(root, "mqbroker", text="#!/bin/sh\necho started\nread line\necho $line\n")
    os.chmod(f"{root}/mqbroker", 0o755)
    with subprocess.Popen([f"{root}/mqbroker"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as script:
        assert script.stdout.readline() == "started\n"
        assert "running mqbroker" in ShellUser(root).run([f"{TOP}/deploy/mqshutdown", "drain", str(script.pid)], 1).stderr
        assert script.communicate("alive\n")[0] == "alive\n"


TESTS = (rocketmqs_store_is_refused, a_new_store_takes_nobodys_files, a_folder_with_both_stores_opens,
         rocketmqs_key_value_table_is_only_read, javas_broadcast_offsets_are_refused, mqspool_takes_nobodys_keys,
         mqtls_keeps_other_certificates, wipe_removes_only_the_cluster, mqshutdown_spares_rocketmqs_script)
sys.exit(run([(test.__name__, test) for test in TESTS]))
