#!/usr/bin/env python3
"""A store keeps its name on a host of another name, and a path that depends on the working directory is reported."""

import json
import os
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import WAIT_S, Replica, code_of, run, until
from catalogue import share
from closed import Daemon
from mqadmin import NAMESRV, NAMESRV_PORT, admin, await_registered
from recovery import back_up, recover
from rocketmq_store import Store
from static_topics import Cluster

CREATE_TOPIC, BROKER_CONFIG = 17, 26


def unnamed(root, **settings):
    broker = Replica(root, **settings)
    del broker.settings["brokerName"]
    return broker


def name_on(broker, host, **settings):
    """Starts the broker under this host name, and returns the name that it takes."""
    broker.process = broker.spawn(under=("unshare", "-ru", "sh", "-c", f'hostname {host} && exec "$0" "$@"'), **settings)
    until(broker.ready, "the broker is ready")
    lines = broker.client().call(BROKER_CONFIG)[1].decode().splitlines()
    return next(line.removeprefix("brokerName=") for line in lines if line.startswith("brokerName="))


def a_new_container_is_the_same_group(root):
    Daemon(root, "mqnamesrv", NAMESRV_PORT, kvConfigPath=f"{root}/kv.json").start()
    broker = unnamed(root, namesrvAddr=NAMESRV)
    for host in "first", "second":
        assert name_on(broker, host) == "first"
        await_registered(1, leaders=1)
        for line in "updateTopic -c DefaultCluster -t T", "updateSubGroup -c DefaultCluster -g g", "topicStatus -t T":
            admin(*line.split())
        broker.stop()


def the_name_outlasts_the_checkpoint(root):
    broker = unnamed(root)
    assert name_on(broker, "first") == "first"
    broker.kill()
    shutil.rmtree(f"{broker.dir}/state")
    assert name_on(broker, "second") == "first"
    broker.stop()
    assert name_on(broker, "second", brokerName="chosen", dLegerGroup="broker-a") == "chosen"
    broker.kill()
    shutil.rmtree(f"{broker.dir}/state")
    assert name_on(broker, "third") == "chosen"


def a_store_without_the_note_knows_its_name(root):
    """Earlier releases wrote none, and took each new host name."""
    broker = unnamed(root, dLegerGroup="broker-a")
    for name in "older", "newer":
        name_on(broker, "any", brokerName=name)
        broker.client().put("T", b"x", queues=1)
        broker.stop()
    assert name_on(broker, "third") == "newer"
    broker.stop()
    os.remove(f"{broker.dir}/broker-name")
    assert name_on(broker, "older") == "older"


def a_member_of_a_cluster_keeps_the_name_in_its_catalogue(root):
    cluster = Cluster(root, dLegerGroup="broker-a")
    broker = cluster.groups["b"].replicas[0]
    cluster.at("b").call(CREATE_TOPIC, {"topic": "lookalike", "readQueueNums": 1, "writeQueueNums": 1, "perm": 7})
    until(lambda: code_of(share, cluster.at("b"), "Topic:lookalike", "perm") == 0, "it has a catalogue")
    broker.stop()
    del broker.settings["brokerName"]
    assert name_on(broker, "elsewhere") == "b"


def a_backup_brings_its_name(root):
    broker = unnamed(root)
    name_on(broker, "first")
    broker.client().put("T", b"x")
    backup = back_up(root, broker)
    broker.stop()
    shutil.rmtree(broker.dir)
    assert name_on(broker, "second") == "second"
    broker.stop()
    recover(broker, "restore", "-i", backup, "--yes")
    assert name_on(broker, "second") == "first"


def warnings(server, root, cwd):
    """The fields of the warnings of a start in `cwd`, with `root` as HOME."""
    os.makedirs(cwd, exist_ok=True)
    Path(server.log).write_text("")
    server.process = server.spawn(under=("env", "-C", cwd, f"HOME={root}"), logFormat="json")
    until(server.ready, "the server is ready")
    server.stop()
    lines = [line for line in map(json.loads, Path(server.log).read_text().splitlines()) if line["level"] == "WARN"]
    return [(line["message"], line["fields"].get("path") or line["fields"]["dir"]) for line in lines
            if "working directory" in line["message"] or "not used" in line["message"]]


def a_relative_path_is_reported(root):
    root, relative = os.path.realpath(root), "the data's place depends on the working directory"
    os.environ["BIN"] = os.path.abspath(os.environ["BIN"])
    broker = Replica(root)
    broker.program = os.path.abspath(broker.program)
    del broker.settings["storePathRootDir"]
    assert warnings(broker, root, root) == [(relative, f"{root}/store")]
    shutil.rmtree(f"{root}/.ledgermq")  # An earlier release has left no note of its folder.
    ours = "another LedgerMQ store is not used", f"{root}/store"
    assert warnings(broker, root, f"{root}/app") == [(relative, f"{root}/app/store"), ours]
    shutil.rmtree(f"{root}/app")
    shutil.rmtree(f"{root}/store")
    Store(f"{root}/store").write()
    broker.settings["storePathRootDir"] = "data"
    assert warnings(broker, root, root) == [(relative, f"{root}/data"), ("RocketMQ's store is not used", f"{root}/store")]
    broker.settings["storePathRootDir"] = f"{root}/data"
    assert warnings(broker, root, root) == []
    namesrv = Daemon(root, "mqnamesrv", NAMESRV_PORT, kvConfigPath="kv.json")
    assert warnings(namesrv, root, root) == [(relative, f"{root}/kv.json")]
    spool = Daemon(root, "mqspool", NAMESRV_PORT, namesrvAddr="127.0.0.1:19470", dataDir="spool")
    assert warnings(spool, root, root) == [(relative, f"{root}/spool")]


def a_start_from_another_folder_makes_no_second_store(root):
    root = os.path.realpath(root)
    broker = Replica(root)
    broker.program = os.path.abspath(broker.program)
    del broker.settings["storePathRootDir"]
    warnings(broker, root, f"{root}/one")
    os.mkdir(f"{root}/two")
    for given in {}, {"storePathRootDir": "data"}:
        assert broker.spawn(under=("env", "-C", f"{root}/two", f"HOME={root}"), **given).wait(WAIT_S) != 0
        assert Path(broker.log).read_text().rstrip().endswith(f"for that store, {root}/one/store")
        assert not os.listdir(f"{root}/two")
    warnings(broker, root, f"{root}/one")
    broker.settings["storePathRootDir"] = f"{root}/meant"
    warnings(broker, root, f"{root}/two")
    del broker.settings["storePathRootDir"]
    os.rename(f"{root}/one/store", f"{root}/two/store")
    warnings(broker, root, f"{root}/two")


TESTS = (a_new_container_is_the_same_group, the_name_outlasts_the_checkpoint, a_store_without_the_note_knows_its_name,
         a_member_of_a_cluster_keeps_the_name_in_its_catalogue, a_backup_brings_its_name, a_relative_path_is_reported,
         a_start_from_another_folder_makes_no_second_store)
sys.exit(run([(test.__name__, test) for test in TESTS]))
