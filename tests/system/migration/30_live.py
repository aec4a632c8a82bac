#!/usr/bin/env python3
"""mqmigrate's source for a running master, against a fake master in each mode."""

import os
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import run, until
from live_reader import Reader, failure, fingerprints
from rocketmq_master import V4_6_1, V4_9_7, V5_1_0, V5_5, Master
from rocketmq_store import HALF, Store

FILE_BYTES = 1024
V4_5_0, V5_9_9 = 313, 611
GROUPS = 1  # SOURCE_GROUPS
CONTROLLER = {"enableControllerMode": "true"}


def filled(root, count=20, body=b"body", **options):
    store = Store(root, FILE_BYTES, **options)
    for i in range(count):
        store.put("T", body * (i % 7), i % 2, store_ms=1)
    return store


def level_reader(master):
    reader = Reader(master.address)
    assert reader.read_to(master.store.end) == fingerprints(master.store.records)
    return reader


def each_mode_resumes_and_reconnects(root):
    for options in ({}, CONTROLLER, {"dledger": True}):
        store = filled(root, **options)
        master = Master(store, V4_9_7 if "dledger" in options else V5_5)
        master.frame_bytes = 1
        reader = level_reader(master)
        master.frame_bytes = 100
        master.hang_up()
        store.put("T", bytes(800))
        assert reader.read_to(store.end) == fingerprints(store.records)
        reader.close()

        store.expire()
        reader = Reader(master.address)
        assert reader.read_to(store.end) == fingerprints(x for x in store.records if x.position >= FILE_BYTES)
        for first in (12, 20):
            reader.records.clear()
            reader.call("seek", store.records[first - 1].position + len(store.records[first - 1].data))
            assert reader.read_to(store.end) == fingerprints(store.records[first:])
        assert "has expired up to position 1024" in failure(reader.call, "seek", FILE_BYTES - 1)
        reader.close()


def reports_never_exceed_acknowledgements(root):
    store = filled(root)
    master = Master(store, brokerRole="SYNC_MASTER")
    reader = level_reader(master)
    for acknowledged in (1, store.records[5].position):
        if acknowledged > 1:
            reader.call("acknowledge", acknowledged)
            until(lambda: max(master.reports) > 1, "the report arrives")
        master.hang_up()
        store.put("T", b"more")
        assert reader.read_to(store.end) == fingerprints(store.records)
        assert max(master.reports) == acknowledged


def only_committed_records_are_read(root):
    for options in (CONTROLLER, {"dledger": True}):
        store = filled(root, **options)
        master = Master(store, V4_9_7 if "dledger" in options else V5_5)
        master.committed = store.records[9].position + len(store.records[9].data)
        reader = Reader(master.address)
        reader.read_to(master.committed)
        reader.call("acknowledge", reader.position)
        assert reader.read(60) == master.committed
        # An election replaces what was not committed.
        master.hang_up()
        master.store = store = filled(root, 10, **options)
        store.put("T", b"from the next epoch")
        assert max(master.reports, default=0) <= 1
        master.committed = None
        assert reader.read_to(store.end) == fingerprints(store.records)
        master.settings["brokerRole"] = "SLAVE"
        store.put("T", b"from another master")
        assert "NOT_LEADER" in reader.read_error()


def entries_fetched_beyond_the_commit_are_dropped(root):
    """A large entry after a small one makes the reader overestimate how many are committed."""
    store = Store(root, 1 << 16, dledger=True)
    committed = [store.put("T", body) for body in (b"small", bytes(8000))]
    master = Master(store, V4_9_7)
    master.committed = store.end
    store.put("T", b"not committed")
    reader = Reader(master.address)
    reader.read_to(master.committed)
    assert reader.read() == master.committed and reader.records == fingerprints(committed)
    master.committed = None
    assert reader.read_to(store.end) == fingerprints(store.records)


def another_log_is_noticed(root):
    for store, cause in (
        (filled(root, 19), "has been cut: it ends at"),
        (filled(root, 30, b"BODY"), "has been cut and written again"),
        (filled(root, 30, b"longer"), "has been cut and written again"),
        (filled(root, first_file=9), "has expired up to position 9216"),
    ):
        master = Master(filled(root))
        reader = level_reader(master)
        master.hang_up()
        master.store = store
        error = reader.read_error()
        assert "LOST" in error and cause in error and len(reader.records) == 20, error


def damage_is_named(root):
    for options in ({}, {"dledger": True}):
        store = filled(root, **options)
        store.overwrite(store.records[19].position + 88, b"X")
        assert f"position {store.records[19].position} has a body that" in Reader(Master(store).address).read_error()


def refusals(root):
    def error_of(master):
        return failure(lambda: Reader(master.address).read_to(master.store.end))

    store = filled(root)
    assert "is a slave" in error_of(Master(store, brokerRole="SLAVE", brokerId=1))
    assert "5.0.0 or 5.1.0" in error_of(Master(store, V5_1_0, **CONTROLLER))
    assert "before 4.5.0" in error_of(Master(store, V4_5_0 - 1)) and error_of(Master(store, V4_5_0)) == ""
    assert "after 5.x" in error_of(Master(store, V5_9_9 + 1)) and error_of(Master(store, V5_9_9)) == ""
    master = Master(store)
    del master.runtime["dispatchBehindBytes"]
    assert "reports no dispatchBehindBytes" in error_of(master)
    assert "duplicationEnable" in error_of(Master(store, duplicationEnable="true"))
    master = Master(store, V4_9_7, brokerRole="SYNC_MASTER")
    assert "show no slave" in error_of(master) and not master.reports
    master = Master(store, **CONTROLLER)
    master.first_epoch_start = FILE_BYTES
    assert "predates Controller mode" in error_of(master)
    master = Master(store, haSendHeartbeatInterval=5)
    master.settings["haListenPort"] = master.listen(lambda sock: sock.makefile("rb").read())
    assert "sends no heartbeats" in error_of(master)
    master.settings |= {"haListenPort": master.listen(lambda sock: sock.recv(8)), "haSendHeartbeatInterval": 5000}
    assert "has closed the connection" in error_of(master)
    store.upgrade_to_dledger()
    store.put("T", b"an entry")
    assert "upgraded in place" in error_of(Master(store))
    store.expire(len(store.files) - 1)
    assert error_of(Master(store)) == ""


def pages_of_a_changing_table(root):
    store = filled(root)
    for name in "abcde":
        store.group(name)
    store.forbidden = {"a": {"T": 4}, "e": {"T": 4}}
    master = Master(store)
    master.page_rows = 2

    def change_once(fields):
        if fields["groupSeq"] == "4" and "b" in store.groups:
            store.groups["f"] = store.groups.pop("b")
            master.data_version += 1
        return master.groups(fields)

    master.handlers[201] = change_once
    rows = Reader(master.address).call("table", GROUPS)
    assert [name for table, name in rows if table == "subscriptionGroupTable"] == ["TOOLS_CONSUMER", *"acdef"]
    assert [name for table, name in rows if table == "forbiddenTable"] == ["a", "e"]


def queues_and_timers(root):
    store = filled(root, first_file=1, timerWheelEnable="true")
    store.start_queue("Idle", 0, 7)
    store.delete_topic("T")
    reborn, shrunk, half = store.put("T", b"new"), store.put("T", b"hidden", 2), store.put_half("T", b"half")
    store.put_timer("T", b"timer", 1000)
    store.topic("T", 2)
    del store.topics[HALF]
    master = Master(store)
    reader = Reader(master.address)
    rows, lags = store.rows.pop(("T", 0)), [0, 300, 300, 300]

    def index_slowly(fields):
        master.runtime["dispatchBehindBytes"] = lags.pop() if lags else 0
        store.rows["T", 0] = [] if lags else rows
        return master.runtime_info(fields)

    master.handlers[28] = index_slowly
    expected = {("T", 0): (0, 1, reborn.position), ("T", 1): (0, 0, store.end), ("T", 2): (0, 1, shrunk.position)}
    assert reader.queues("T") == expected and reader.queues("Unknown") == {}
    expected |= {("Idle", 0): (7, 7, store.end), (HALF, 0): (0, 1, half.position)}
    assert reader.queues().items() >= expected.items()

    store.timer_progress_ms = 5000
    assert reader.call("timers") == [(5000,)]
    master.handlers[60] = lambda _: struct.pack(">Q48x", 5000)  # The timer has not entered the wheel.
    assert Reader(master.address).call("timers") == [(0,)]
    reader.close()


def stale_minimum_offsets(root):
    store = filled(root, 60, first_file=1)
    store.start_queue("Idle", 0, 7)
    master = Master(store)
    master.handlers[31] = lambda _: (0, {"offset": 0}, b"")
    reader = Reader(master.address)
    while len(store.files) > 2:
        store.expire()
        first = next(x for x in store.records if x.position >= master.begin())
        queues = reader.queues()
        assert (queues["T", first.queue], queues["Idle", 0]) == ((first.offset, 30, first.position), (7, 7, store.end))


def the_log_stands_in_for_rows(root):
    for options in ({}, {"dledger": True}):
        store = filled(root, 40, **options)
        store.start_queue("Idle", 0, 7)
        master = Master(store, V4_6_1)
        master.handlers[31] = lambda _: (0, {"offset": 0}, b"")
        old, new = Reader(master.address), Reader(Master(store).address)
        for reads_ahead in (False, True, False):
            store.topic("Reborn", 2, perm=2)
            store.put("Reborn", b"deleted", 1)
            store.delete_topic("Reborn")
            store.put("Reborn", b"first")
            if reads_ahead:
                old.call("seek", master.begin())
                old.read_to(store.end)
            store.expire()
            assert old.queues() == new.queues()
        store.rows["Reborn", 0] *= 2
        assert "queue 0 of Reborn disagrees with the log" in failure(old.queues)


def hidden_due_times(root):
    store = Store(root, FILE_BYTES)
    stored_ms = store.put_delayed("T", b"waits", 18).store_ms
    master = Master(store, V4_6_1)
    master.runtime["bootTimestamp"] = stored_ms
    level_reader(master)
    master.runtime["bootTimestamp"] += 1
    assert "delay level 18 from before its last start" in Reader(master.address).read_error()
    master.handlers[45] = lambda _: b'{"offsetTable":{18:1}}'
    level_reader(master)


def master_has_just_started(root):
    master = Master(filled(root, 60))
    failures = [(1, {"remark": "java.util.NoSuchElementException"}, b"") for _ in range(2)]
    master.handlers[28] = lambda fields: failures.pop() if failures else master.runtime_info(fields)
    assert Reader(master.address).queues()["T", 0][1] == 30 and not failures


def master_has_stored_nothing(root):
    master = Master(Store(root, FILE_BYTES))
    reader = Reader(master.address)
    assert master.begin() == -1 and reader.read() == 0
    master.store.put("T", b"the first")
    assert reader.read_to(master.store.end) == fingerprints(master.store.records)


def index_has_overtaken_the_log(root):
    """RocketMQ reads the end of its log first, and then subtracts the position of its index."""
    master = Master(filled(root, 60))
    master.runtime["dispatchBehindBytes"] = -200
    assert level_reader(master).queues()["T", 0][1] == 30


TESTS = (each_mode_resumes_and_reconnects, reports_never_exceed_acknowledgements, only_committed_records_are_read,
         another_log_is_noticed, damage_is_named, refusals, pages_of_a_changing_table, queues_and_timers, stale_minimum_offsets,
         master_has_just_started, entries_fetched_beyond_the_commit_are_dropped, the_log_stands_in_for_rows, hidden_due_times,
         master_has_stored_nothing, index_has_overtaken_the_log)
sys.exit(run([(test.__name__, test) for test in TESTS]))
