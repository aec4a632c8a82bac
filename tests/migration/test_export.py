#!/usr/bin/env python3
"""The way there and back: RocketMQ's store is imported, LedgerMQ runs, and unmodified RocketMQ starts on the export."""

import functools
import json
import os
import sys
import time
from pathlib import Path

from fill import fill, queue_end
from servers import BOOT_S, V4, V5, Broker, Target, brokers, ledgermq_nameserver, mqmigrate, until

# isort: split
from rocketmq_store import Store, decode

QUERY_KEY, SET_CONFIG, VIEW, END_TRANSACTION, CHECK_TRANSACTION = 12, 25, 33, 37, 39


def move_in(root, store, *options):
    group = Target(root).start()
    mqmigrate("import", "--store", store, *options, "--to", group.address)
    return group


def move_out(group, java):
    Path(java.conf).write_text("".join(f"{key}={value}\n" for key, value in java.settings.items()))
    group.client().call(SET_CONFIG, body=b"brokerPermission=4")
    return mqmigrate("export", "--from", group.address, "--store", java.store, "--brokerConf", java.conf)


def start_and_verify(java, group):
    until(java.start().runtime, "RocketMQ has statistics")  # In its first second, 4.9.7 answers with an exception.
    mqmigrate("verify", "--broker", java.address, "--to", group.address)


def round_trip(version, root):
    namesrv = ledgermq_nameserver(root)
    old = Broker(root, version, namesrv).start()
    fill(old, namesrv)
    old.create_topic("%DLQ%billing", 1)  # It must be readable.
    old.stop()
    os.unlink(f"{old.store}/commitlog/{0:020}")
    group = move_in(root, old.store, "--brokerConf", old.conf)
    client = group.client()
    for i in range(100):
        client.put(("orders", "fresh")[i % 2], b"%d" % i * 5000, i % 4, f"KEYS\x01fresh-{i}\x02TAGS\x01a\x02")
    client.call(brokers.OFFSET_PUT, {"consumerGroup": "billing", "topic": "orders", "queueId": 0, "commitOffset": 210})
    client.put("fresh", b"its row points into the last file", 0, "DELAY\x0118\x02")
    held = [decode(client.pull("orders", 0, offset, group="billing")[1]).position for offset in (199, 200)]

    java = Broker(root, version, number=1)
    output = move_out(group, java)
    assert f"5 delayed, {2 * (version == V5)} timers, 2 undecided" in output, output
    start_and_verify(java, group)
    query = {"topic": "fresh", "key": "fresh-7", "maxNum": 1, "beginTimestamp": 0, "endTimestamp": 2**62}
    assert decode(java.call(QUERY_KEY, query)[1]).body == b"7" * 5000
    java.kill()  # The second recovery begins at RocketMQ's own checkpoint, and indexes keys only from there.
    start_and_verify(java, group)

    client = java.client()
    assert (
        client.call(brokers.OFFSET_GET, {"consumerGroup": "billing", "topic": "orders", "queueId": 0})[0]["offset"] == "210"
    )
    assert all(brokers.code_of(client.call, VIEW, {"topic": "orders", "offset": position}) != 0 for position in held)
    assert (client.put("idle", b"next"), client.put("orders", b"next")) == (5, 225)


def commit_when_asked(java):
    producer = java.client(wait_s=BOOT_S)
    producer.send(
        brokers.HEARTBEAT, body=json.dumps({"clientID": "p", "producerDataSet": [{"groupName": "producers"}]}).encode()
    )
    while (request := producer.receive()[0])["code"] != CHECK_TRANSACTION:
        assert request["code"] == 0, request
    producer.call(
        END_TRANSACTION,
        request["extFields"] | {"producerGroup": "producers", "commitOrRollback": 8, "fromTransactionCheck": "true"},
    )


def waiting(version, root):
    """RocketMQ starts with the broker.conf of the export, and finishes what waited in a group that was never migrated."""
    group = Target(
        root, awaitMigration="false", messageDelayLevel="1s 15s 2h", transactionCheckInterval=3000, transactionCheckMax=1000
    ).start()
    client, now_ms = group.client(), int(time.time() * 1000)
    client.put("T", b"delivered", 0, "DELAY\x011\x02")
    until(lambda: queue_end(client, "T"), "the first one is delivered")
    client.put("T", b"late", 0, "DELAY\x013\x02")
    client.put("T", b"soon", 0, "DELAY\x012\x02")
    client.put("T", b"late", 1, "TIMER_DELAY_SEC\x01864000\x02")
    client.put("T", b"timer", 1, "TIMER_DELAY_SEC\x0115\x02")
    properties = "TRAN_MSG\x01true\x02PGROUP\x01producers\x02UNIQ_KEY\x01AB\x02"
    client.call(
        brokers.SEND,
        {"a": "producers", "b": "T", "c": "TBW102", "d": 4, "e": 2, "f": 4, "g": now_ms, "h": 0, "i": properties},
        b"half",
    )
    client.call(SET_CONFIG, body=b"brokerPermission=4")
    java = Broker(root, version)
    output = mqmigrate("export", "--from", group.address, "--store", java.store)
    assert "2 delayed, 2 timers, 1 undecided" in output, output
    group.end()

    del java.settings["mappedFileSizeCommitLog"], java.settings["mappedFileSizeConsumeQueue"]
    java.settings |= dict(
        line.split("=", 1) for line in Path(java.store, "broker.conf").read_text().splitlines() if line[0] != "#"
    )
    commit_when_asked(java.start())
    client = java.client()
    wanted = [[b"delivered", b"soon"], [b"timer"] if version == V5 else [], [b"half"]]
    until(lambda: [client.read_all("T", queue) for queue in range(3)] == wanted, "all that is due is delivered once", 60)
    assert decode(client.pull("T", 0, 1)[1]).store_ms >= now_ms + 15_000


def only_idle_queues(version, root):
    """The log is empty, and one queue ends with its file. RocketMQ does not start while the export is unfinished."""
    store = Store(f"{root}/store", first_file=1, brokerName="broker-a")
    store.put("gone", b"RocketMQ never deletes its last file")
    store.delete_topic("gone")
    ends = [1, 2000, 2500]
    for queue, end in enumerate(ends):
        store.start_queue("idle", queue, end)
    group = move_in(root, store.write().dir, "--brokerConf", store.conf)
    java = Broker(root, version)
    move_out(group, java)
    start_and_verify(java, group)
    assert [java.client().put("idle", b"next", queue) for queue in range(3)] == ends
    assert decode(until(lambda: java.client().pull("idle", 1, 2000), "it is indexed")[1]).body == b"next"
    java.kill()
    Path(java.store, "commitlog/EXPORT_IS_INCOMPLETE").write_text("unfinished")
    assert java.spawn().process.wait(BOOT_S) != 0


sys.exit(
    brokers.run(
        [
            (f"{test.__name__}-{version}", functools.partial(test, version))
            for test in (round_trip, waiting, only_idle_queues)
            for version in (V4, V5)
        ]
    )
)
