"""mqmigrate's source for a running master reads what real masters have in their files, in each mode."""

import re
import select
import signal
import sys
from pathlib import Path

import servers
from servers import V4, V5, Broker, brokers, until

# isort: split
from live_reader import Reader, failure, fingerprints
from rocketmq_store import Store, decode, read_log

FILE_BYTES = 1 << 16
SMALL = {"mappedFileSizeCommitLog": FILE_BYTES}
SLAVE_TIMEOUT, PUT_CONFIG, VIEW, HA_STATUS = 12, 25, 33, 907
SEND_FIELDS = {"a": "producers", "b": "T", "c": "TBW102", "d": 1, "e": 0, "f": 0, "g": 1000, "h": 0, "i": "", "j": 0}


def send(master, count):
    """Returns the Records as the master serves them by their ids."""
    client, records = master.client(), []
    for i in range(count):
        position = int(client.call(brokers.SEND, SEND_FIELDS, b"%d " % i * 400)[0]["msgId"][16:], 16)
        records.append(decode(client.call(VIEW, {"topic": "T", "offset": position})[1]))
    client.close()
    return records


def end_of(records):
    return records[-1].position + len(records[-1].data)


def expect_files(reader, master):
    assert reader.read_to(master.log_end()) == fingerprints(read_log(master.store))


def check_acknowledgements(master, slave, reader):
    """While the slave is frozen, a send succeeds only if the reader has acknowledged it."""
    brokers.freeze(slave.process)
    client = master.client()
    for timeout_ms, code in ((2500, SLAVE_TIMEOUT), (30_000, 0)):
        master.call(PUT_CONFIG, body=b"slaveTimeout=%d" % timeout_ms)
        client.send(brokers.SEND, SEND_FIELDS, b"waits for a copy")
        count = len(reader.records)
        while len(reader.records) == count:
            reader.read_to(reader.position + 1)
        if code == 0:
            reader.call("acknowledge", reader.position)
        until(lambda: reader.read() and select.select([client.sock], [], [], 0)[0], "the send is answered")
        assert client.receive()[0]["code"] == code


def master_and_slave(root, version):
    namesrv = servers.ledgermq_nameserver(root)
    master = Broker(root, version, namesrv, brokerRole="SYNC_MASTER", totalReplicas=2, inSyncReplicas=2, slaveTimeout=20_000,
                    splitMetadataSize=3, **SMALL)
    _, slave = servers.start_all([master, master.slave()])
    assert "is a slave" in failure(Reader, slave.address)
    reader = Reader(master.address)
    assert reader.read() == 0
    reader.close()
    until(lambda: master.client().put("Idle", b"expires") + 1, "the slave is connected")
    records = send(master, 150)
    plan = servers.mqmigrate("plan", "--broker", master.address)
    assert re.search(rf"messages +{len(list(read_log(master.store)))}\n", plan), plan
    reader = Reader(master.address)
    expect_files(reader, master)
    assert reader.queues()["T", 0] == (0, 150, records[0].position)
    for table, code, member in ((0, 21, "topicConfigTable"), (1, 201, "subscriptionGroupTable")):
        assert sorted(name for key, name in reader.call("table", table) if key == member) == sorted(master.json(code)[member])
    check_acknowledgements(master, slave, reader)

    slave.kill()
    master.kill()
    assert "CLOSED" in reader.read_error()
    Path(master.store, "commitlog", f"{0:020}").unlink()
    master.settings |= {"brokerRole": "ASYNC_MASTER", "inSyncReplicas": 1}
    reader.records.clear()
    later = send(master.start(), 50)
    assert reader.read_to(end_of(later)) == fingerprints(later)
    first, queues = next(read_log(master.store)), reader.queues()
    assert queues["T", 0] == (first.offset, 202, FILE_BYTES) and queues["Idle", 0][0] == queues["Idle", 0][1] > 0
    expect_files(Reader(master.address), master)


def controller(root):
    namesrv = servers.Nameserver(root, V5, controller=True).start()
    members = servers.start_all(servers.controller_brokers(root, namesrv, **SMALL))
    master = servers.master_of(members)
    slave = next(member for member in members if member is not master)
    until(lambda: master.runtime() and master.json(21), "the master answers")
    reader = Reader(master.address)
    assert reader.read() == 0
    until(lambda: send(master, 100), "the master takes sends")
    until(lambda: master.json(HA_STATUS)["inSyncSlaveNums"] == 1, "the slave is in sync")
    expect_files(reader, master)
    assert sorted(x["inSync"] for x in master.json(HA_STATUS)["haConnectionInfo"]) == [False, True]

    brokers.freeze(slave.process)
    confirmed = reader.position
    send(master, 1)
    assert reader.read(500) == confirmed
    slave.process.send_signal(signal.SIGCONT)
    expect_files(reader, master)

    master.kill()
    assert "CLOSED" in reader.read_error()
    later = until(lambda: send(servers.master_of(members), 50), "the new master takes sends")
    resumed = Reader(slave.address)
    for command in ("acknowledge", "seek"):
        resumed.call(command, reader.position)
    assert resumed.read_to(end_of(later)) == fingerprints(later)
    expect_files(Reader(slave.address), slave)


def dledger(root):
    members = servers.start_all(servers.dledger_brokers(root, V4, **SMALL))
    master = servers.master_of(members)
    follower = next(member for member in members if member is not master)
    assert "is a slave" in failure(Reader, follower.address)
    reader, records = Reader(master.address), send(master, 150)
    assert reader.read_to(end_of(records)) == fingerprints(records)
    assert reader.queues("T") == {("T", 0): (0, 150, records[0].position)}

    master.kill()
    assert "CLOSED" in reader.read_error()
    master = servers.master_of(members)
    later, resumed = send(master, 50), Reader(master.address)
    resumed.call("seek", reader.position)
    assert resumed.read_to(end_of(later)) == fingerprints(later)

    # Without a majority the leader stores an entry, cannot commit it, and steps down.
    next(member for member in members if member.process and member is not master).kill()
    master.client().send(brokers.SEND, SEND_FIELDS, b"never committed")
    assert "NOT_LEADER" in resumed.read_error() and resumed.records == fingerprints(later)


def dledger_upgraded_in_place(root):
    master = Broker(root, V5, **SMALL)
    old = Store(master.store, FILE_BYTES)
    old.put("Old", b"from before the upgrade")
    old.write()
    master.settings |= servers.dledger_settings()
    records = send(servers.master_of([master.start()]), 150)
    error = failure(Reader, master.address)
    assert "upgraded in place" in error, error
    master.kill()
    Path(master.store, "commitlog", f"{0:020}").unlink()
    records += send(servers.master_of([master.start()]), 1)
    assert Reader(master.address).read_to(end_of(records)) == fingerprints(records)


sys.exit(brokers.run([
    ("master_and_slave_4", lambda root: master_and_slave(root, V4)),
    ("master_and_slave_5", lambda root: master_and_slave(root, V5)),
    ("controller", controller),
    ("dledger", dledger),
    ("dledger_upgraded_in_place", dledger_upgraded_in_place),
]))
