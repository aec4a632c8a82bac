#!/usr/bin/env python3
"""RocketMQ is killed under load in each mode. The import of its store has every acknowledged message, under its id."""

import contextlib
import itertools
import os
import sys
import threading

import servers
from servers import V4, V5, Broker, Target, brokers, mqmigrate, until

QUEUES, VIEW, CONTROLLER_METADATA = 3, 33, 1005


def send(master, queue, acknowledged):
    fields = {"a": "producers", "b": "load", "c": "TBW102", "d": QUEUES, "e": queue, "f": 0, "g": 1000, "h": 0}
    client = master.client()
    with contextlib.suppress(OSError):
        for number in itertools.count():
            body = os.urandom(1 + number * 997 % 9000)
            with contextlib.suppress(brokers.Refused):
                answer = client.call(brokers.SEND, fields, body)[0]
                acknowledged.append((queue, int(answer["queueOffset"]), int(answer["msgId"][16:], 16), body))


def kill_under_load(master):
    """Returns the queue, offset, position and body of each acknowledged message. They fill several files."""
    master.create_topic("load", QUEUES)
    assert "in use by a running broker" in mqmigrate("plan", "--store", master.store, status=1)
    until(lambda: os.path.exists(f"{master.store}/config/consumerOffset.json"), "the offsets are written")
    acknowledged = []
    senders = [threading.Thread(target=send, args=(master, queue, acknowledged), daemon=True) for queue in range(QUEUES)]
    for sender in senders:
        sender.start()
    until(lambda: len(acknowledged) > 600, "the load runs")
    master.kill()
    for sender in senders:
        sender.join()
    return acknowledged


def check_import(root, master, acknowledged):
    group = Target(root).start()
    mqmigrate("import", "--store", master.store, "--brokerConf", master.conf, "--to", group.address)
    client = group.client()
    bodies = [client.read_all("load", queue) for queue in range(QUEUES)]
    for queue, offset, position, body in acknowledged:
        assert bodies[queue][offset] == body, (queue, offset)
        assert next(brokers.messages(client.call(VIEW, {"topic": "load", "offset": position})[1]))["body"] == body


def several_directories(root):
    master = Broker(root, V5, storePathCommitLog=f"{root}/disk0,{root}/disk1").start()
    check_import(root, master, kill_under_load(master))
    assert os.listdir(f"{root}/disk0") and os.listdir(f"{root}/disk1")


def controller(root):
    namesrv = servers.Nameserver(root, V5, controller=True).start()
    until(
        lambda: brokers.Client(namesrv.port + 2).call(CONTROLLER_METADATA)[0]["isLeader"] == "true", "the Controller leads"
    )
    master = servers.master_of(servers.start_all(servers.controller_brokers(root, namesrv, count=1)))
    check_import(root, master, kill_under_load(master))


def dledger(root):
    master = servers.master_of(servers.start_all(servers.dledger_brokers(root, V5, count=1)))
    check_import(root, master, kill_under_load(master))


def upgraded_to_dledger(root):
    master = Broker(root, V4).start()
    acknowledged = kill_under_load(master)
    check_import(master.home, master, acknowledged)
    brokers.end_processes()
    master.start().stop()  # RocketMQ's upgrade needs a clean stop.
    master.settings |= servers.dledger_settings()
    check_import(root, master, acknowledged + kill_under_load(servers.master_of([master.start()])))


def rocksdb(root):
    master = Broker(root, V5, storeType="defaultRocksDB").start()
    master.kill()
    assert "in RocksDB" in mqmigrate("plan", "--store", master.store, status=1)


sys.exit(
    brokers.run([(test.__name__, test) for test in (several_directories, controller, dledger, upgraded_to_dledger, rocksdb)])
)
