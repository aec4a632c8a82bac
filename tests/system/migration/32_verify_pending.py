#!/usr/bin/env python3
"""mqmigrate verify finds pending state that a finished migration lacks or has too much of.

The damage is made by changing the fake master after the import, in ways that leave all messages equal.
"""

import copy
import json
import os
import re
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import MAX_OFFSET, Group, run, until
from hang_guard import guard
from rocketmq_master import Master
from rocketmq_store import HALF, OP, Store

END_TRANSACTION, ACK, COMMIT, ROLLBACK = 37, 200051, 8, 12
REVIVE, RETRY, HOUR_MS = "rmq_sys_REVIVE_LOG_DefaultCluster", "%RETRY%g_P", 3_600_000
NOW_MS = int(time.time() * 1000)
LOST, SURPLUS = "pending in RocketMQ, but neither", "pending in LedgerMQ, but done"


def mqmigrate(*args):
    done = subprocess.run([f"{os.environ['BIN']}/mqmigrate", *args], capture_output=True, text=True, timeout=guard(60))
    return done.returncode, re.sub(" +", " ", done.stdout + done.stderr)


def put_copy(store, record, topic="T", properties=None, **fields):
    return store.put(topic, record.body, 0, record.properties | (properties or {}), store_ms=record.store_ms, **fields)


def pop_body(topic, **fields):
    return json.dumps({"t": topic, "c": "g", "q": 0, "so": 0, "pt": NOW_MS} | fields).encode()


def rewrite(record, old, new):
    return lambda store: store.overwrite(record.position + record.data.rindex(old), new)


class Sides:
    def __init__(self, root):
        self.store = Store(f"{root}/store", timerWheelEnable="true")
        self.store.put("T", b"older than all that waits")
        self.add_waiting(self.store)
        self.add_popped(self.store)
        leader = Group(root, 1, awaitMigration="true", transactionOutcomesKept=2).start()
        self.client, self.group, self.master = leader.client(), f"127.0.0.1:{leader.port}", Master(self.store.write())
        status, output = mqmigrate("import", "--store", self.store.dir, "--brokerConf", self.store.conf, "--to", self.group)
        assert status == 0, output
        until(lambda: int(self.client.call(MAX_OFFSET, {"topic": "T", "queueId": 1})[0]["offset"]) == 1, "the delay has fired")

    def add_waiting(self, store):
        self.skipped = store.put_delayed("T", b"passed by the progress", 18)
        self.delayed = store.put_delayed("T", b"waits", 18)
        store.delay_offsets[18] = 1
        store.delay_offsets[1] = 77  # This and the next lie beyond their queues, as after the loss of log files.
        store.commit("CID_RMQ_SYS_TRANS", HALF, 0, 77)
        put_copy(store, store.put_delayed("T", b"delivered after the last progress", 17))
        store.put_delayed("T", b"overdue", 1, 1, store_ms=NOW_MS - HOUR_MS)
        store.put_timer("T", b"passed by the progress", NOW_MS - HOUR_MS)
        timer = store.put_timer("T", b"waits", NOW_MS + HOUR_MS)
        put_copy(store, timer, timer.topic, {"TIMER_ROLL_TIMES": 1})
        key = store.put_timer("T", b"recalled", NOW_MS + HOUR_MS).properties["UNIQ_KEY"]
        store.put_timer("T", b"0", NOW_MS + HOUR_MS, properties={"TIMER_DEL_UNIQKEY": f"T+{key}"})
        store.timer_progress_ms = NOW_MS
        self.halves = [store.put_half("T", b"open %d" % i) for i in range(2)]
        self.halves[1] = put_copy(store, self.halves[1], HALF, {"TRANSACTION_CHECK_TIMES": 1})
        committed = store.put_half("T", b"committed, which a crash has kept out of the decisions")
        put_copy(store, committed, sys_flag=COMMIT, prepared=committed.position)
        self.no_decision = store.put(OP, b"0", 0, {"TAGS": "x"})
        store.put_op(store.put_half("T", b"rolled back"))

    def add_popped(self, store):
        """Offsets 0 and 1 have a checkpoint, 4 has a popped retry, and 6 a retry that is not popped."""
        sent = [store.put("P", b"popped %d" % i) for i in range(8)]
        store.put_timer(REVIVE, pop_body("P", n=4, bm=8, it=5 * HOUR_MS), NOW_MS + 5 * HOUR_MS, properties={"TAGS": "ck"})
        self.no_ack = store.put(REVIVE, pop_body("P", ao=1), 0, {"TAGS": "nop"})
        store.put(REVIVE, pop_body("P", aol=[2]), 0, {"TAGS": "bAck"})
        for record in sent[4:7]:
            put_copy(store, record, RETRY, {"1ST_POP_TIME": 1}, retries=1)
        store.put(REVIVE, pop_body(RETRY, n=1, it=5 * HOUR_MS), 1, {"TAGS": "ck"})
        store.commit("g", "P", 0, 7)
        store.commit("g", "P", 1, store.put("P", b"the last one before the offset", 1).offset + 1)
        store.put(REVIVE, pop_body("P", q=1, n=1, it=5 * HOUR_MS), 2, {"TAGS": "ck"})
        store.put(REVIVE, pop_body("P", q=1, ao=0), 2, {"TAGS": "ack"})
        store.commit("g", RETRY, 0, 2)
        store.commit("g", "T", 0, 0)
        store.request_modes = {"P": {"g": {"mode": "POP", "popShareQueueNum": -1}}, "Deleted": {"g": {"mode": "POP"}}}

    def verify(self, change, differences, *texts, **settings):
        self.master.store, before = copy.deepcopy(self.store), self.master.settings
        self.master.settings = before | settings
        if change:
            change(self.master.store)
        status, output = mqmigrate("verify", "--broker", self.master.address, "--to", self.group)
        self.master.settings = before
        assert (status, output.count("Difference: ")) == (min(differences, 1), differences), (texts, output)
        assert all(text in output for text in texts), (texts, output)


def damage(sides):
    for change, *texts in (
        (lambda s: s.delay_offsets.clear(), "delay for T", LOST),
        (lambda s: put_copy(s, sides.skipped), "delay for T", LOST),  # RocketMQ has delivered it after the move.
        (lambda s: s.delay_offsets.update({18: 2}), "delay for T", SURPLUS),
        (lambda s: setattr(s, "timer_progress_ms", 1), "timer for T", LOST),
        (lambda s: setattr(s, "timer_progress_ms", NOW_MS + 2 * HOUR_MS), "timer for T", SURPLUS),
        (lambda s: s.rows[OP, 0].pop(), "transaction for T", LOST),
        (rewrite(sides.no_decision, b"x", b"d"), "transaction for T", SURPLUS),
        (lambda s: s.rows[REVIVE, 0].pop(), "P/0, offset 2: unacknowledged in RocketMQ"),
        (rewrite(sides.no_ack, b"nop", b"ack"), "P/0, offset 1: leased in LedgerMQ"),
        (lambda s: s.commit("g", RETRY, 0, 1), "P/0, offset 5: unacknowledged in RocketMQ"),
        (lambda s: s.rows[REVIVE, 1].pop(), "P/0, offset 4: leased in LedgerMQ"),
        (lambda s: s.rows[REVIVE, 2].pop(), "P/1, offset 0: unacknowledged in RocketMQ"),
        (lambda s: s.request_modes["P"]["g"].update(popShareQueueNum=1), "popShareQueueNum 1 in RocketMQ, POP in"),
        (lambda s: s.request_modes["P"].update(unseen={"mode": "POP"}), "group unseen in P: POP in RocketMQ, PULL in"),
        (lambda s: s.request_modes.clear(), "group g in P: PULL in RocketMQ, POP in LedgerMQ"),
    ):
        sides.verify(change, 1, *texts)
    sides.verify(None, 1, "unequal due time", messageDelayLevel="1s 3h")
    sides.verify(None, 1, "group g in T: POP in RocketMQ, PULL in LedgerMQ", defaultMessageRequestMode="POP")


def both_go_on(sides):
    def deliver(store):
        put_copy(store, sides.delayed)
        store.delay_offsets[18] = 2

    def pop_the_last_retry(store):
        store.put(REVIVE, pop_body(RETRY, so=2, n=1, it=5 * HOUR_MS), 1, {"TAGS": "ck"})
        store.commit("g", RETRY, 0, 3)

    sides.verify(deliver, 0, "pending delays 2 1 1 1")
    sides.verify(pop_the_last_retry, 0, "has added for POP retries: 1")
    sides.verify(lambda s: s.commit("g", RETRY, 0, 3), 1, "P/0, offset 6: leased in LedgerMQ")
    sides.verify(lambda s: s.commit("other", RETRY, 0, 3), 2, "Difference: group other", "other in %RETRY%g_P/0: missing")
    for half, decision in zip(sides.halves, (COMMIT, ROLLBACK), strict=True):
        sides.client.call(END_TRANSACTION, {"producerGroup": "producers", "tranStateTableOffset": half.offset,
                                            "commitLogOffset": half.position, "commitOrRollback": decision})
    handle = f"0 {NOW_MS} {5 * HOUR_MS} 0 0 broker-s 0 1"
    sides.client.call(ACK, {"consumerGroup": "g", "topic": "P", "queueId": 0, "offset": 1, "extraInfo": handle})
    sides.verify(None, 0, "open transactions 2 0 0 2", "by POP 4 3 3 0", "may have been acknowledged: 1")
    # The group keeps exactly these two outcomes, so it cannot have forgotten another.
    sides.verify(lambda s: s.rows[OP, 0].pop(), 1, "transaction for T", LOST)


def after_the_commit(root):
    sides = Sides(root)
    sides.verify(None, 0, "pending delays 2 1 1 1", "pending timers 1 1 1 0", "open transactions 2 2 2 0", "by POP 4 4 4 0",
                 "consume modes 3 3 3 0")
    damage(sides)
    both_go_on(sides)


sys.exit(run([("after_the_commit", after_the_commit)]))
