#!/usr/bin/env python3
"""A message that is sent again after its acknowledgement is stored again, whatever mqspool has forgotten since."""

import os
import signal
import struct
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import SEND, Client, freeze, run, until
from library_client import properties, send_fields
from spooled_cluster import CREATE_TOPIC, NAMESRV, ROUTE, SPOOL, Cluster, route, start_daemon

SEND_BATCH, KEPT, SCOPE_BYTES, FLAG = 320, 4, 33, 7


class Application:
    def __init__(self, root, **settings):
        self.root, self.dir, self.others = root, Path(root, "spool"), 0
        self.broker = Cluster(root, **settings).leader()
        until(lambda: self.broker.status()["level"] >= settings.get("levelMax", 19), "the level has risen")

    def start(self, **settings):
        own = {"namesrvAddr": f"127.0.0.1:{NAMESRV}", "dataDir": self.dir, "uniqueKeysKept": KEPT, "spoolAfterMs": 20000}
        self.spool = start_daemon(self.root, "mqspool", SPOOL, **own | settings)
        self.port = until(lambda: route(self.spool, "T").get("a"), "mqspool knows the route")
        self.client = Client(self.port)
        return self

    def restart(self, **settings):
        self.spool.kill()
        self.start(**settings)

    def send(self, **more):
        self.client.put("T", b"tick", properties=properties(**more, UNIQ_KEY="reused"))

    def send_others(self, count=2 * KEPT):
        for _ in range(count):
            self.others += 1
            self.client.put("T", b"other", 1, properties(UNIQ_KEY=self.others))

    def has_metric(self, name, value):
        return f"ledgermq_spool_{name} {value}\n" in self.spool.get("/metrics")[1]

    def send_and_leave(self):
        """The broker stores the message, and the application does not hear of it."""
        freeze(self.broker.process)
        self.client.send(SEND, send_fields("T", UNIQ_KEY="reused"), b"tick")
        self.client.send(ROUTE, {})  # Its response shows that the send has been read.
        self.client.receive()
        self.client.close()
        until(lambda: self.has_metric("connections", 0), "mqspool has seen it leave")
        self.broker.process.send_signal(signal.SIGCONT)
        until(lambda: self.has_metric("sends_forwarded_total", self.others + 1), "the broker has answered")
        self.client = Client(self.port)

    def stored(self):
        until(lambda: self.has_metric("waiting_messages", 0), "the spool is empty")
        return self.broker.client().read_all("T")


def after_any_number_of_others(root):
    app = Application(root).start()
    for restarts in False, True:
        for count in range(3 * KEPT):
            app.send_others(count)
            if restarts:
                app.restart()
            app.send(LMQ_DEDUP_SCOPE="copied from a received message")
    assert app.stored() == [b"tick"] * 6 * KEPT


def after_one_other_object_has_filled_the_files(root):
    app = Application(root).start()
    app.send_others(KEPT + 1)
    app.send()
    for _ in range(3 * KEPT):
        app.client.put("T", b"other", 1, properties(UNIQ_KEY="constant"))
    app.restart()
    app.send()
    assert app.stored() == [b"tick"] * 2


def during_an_outage(root):
    app = Application(root).start(spoolAfterMs=100)
    app.send()
    freeze(app.broker.process)
    for _ in range(2):
        app.send_others()
        app.send()
    app.broker.process.send_signal(signal.SIGCONT)
    assert app.stored() == [b"tick"] * 3
    assert len(app.broker.client().read_all("T", 1)) == app.others


def after_the_setting_was_lowered(root):
    app = Application(root).start(uniqueKeysKept=100)
    app.send()
    app.send_others()
    app.restart()
    app.send()
    assert app.stored() == [b"tick"] * 2


def with_the_files_of_an_older_release(root):
    app = Application(root).start()
    app.send()
    app.spool.stop()
    (app.dir / "keys.scope").unlink(missing_ok=True)
    (app.dir / "keys.old").write_bytes(bytes(range(8 * KEPT)))
    (app.dir / "keys").write_bytes(b"12345678")
    app.start().send()
    assert app.stored() == [b"tick"] * 2


def after_a_write_has_hung_and_failed(root):
    """Opening a FIFO waits for a reader, and writing to it at an offset fails."""
    app = Application(root).start()
    os.mkfifo(app.dir / "keys")
    app.send()
    assert "the disk is slow" in Path(app.spool.log).read_text(), "the response has waited for the write"
    app.send_others(1)
    reader = os.open(app.dir / "keys", os.O_RDONLY | os.O_NONBLOCK)
    app.spool.stop()
    os.close(reader)
    (app.dir / "keys").unlink()
    app.start().send()
    assert app.stored() == [b"tick"] * 2


def batch_of(bodies):
    parts = [(body, properties(UNIQ_KEY=number).encode()) for number, body in enumerate(bodies)]
    return b"".join(struct.pack(">5I", 22 + len(body) + len(text), 0, 0, FLAG, len(body)) + body
                    + struct.pack(">H", len(text)) + text for body, text in parts)


def batches_up_to_the_size_limit(root):
    limit, wanted = 4096, []
    app = Application(root, maxMessageSize=limit).start(maxMessageSize=limit)
    for room in 0, SCOPE_BYTES - 1, SCOPE_BYTES:
        bodies = [b"first", bytes(limit - room - len(batch_of([b"first", b""])))]
        for _ in range(2):
            app.send_others()
            app.client.call(SEND_BATCH, send_fields("T") | {"m": "true"}, batch_of(bodies))
            pulled = app.broker.client().pull("T", 0, len(wanted))[1]
            assert struct.unpack_from(">I", pulled, 16) == (FLAG,)
            assert (b"LMQ_DEDUP_SCOPE" in pulled) == (room == SCOPE_BYTES)
            wanted += bodies
    assert app.stored() == wanted


def a_late_retry_is_stored_once(root):
    app = Application(root).start()
    app.send_others(KEPT + 1)
    app.send_and_leave()
    for count in 1, 2:
        app.send_others()
        app.send()
        assert app.stored() == [b"tick"] * count


def a_retry_after_a_kill_is_stored_once(root):
    app = Application(root).start()
    app.send_others(KEPT + 1)
    app.send_and_leave()
    app.restart()
    app.send()
    assert app.stored() == [b"tick"]


def a_deduplicating_topic_ignores_the_scope(root):
    app = Application(root).start()
    direct = app.broker.client()
    direct.call(CREATE_TOPIC, {"topic": "T", "readQueueNums": 4, "writeQueueNums": 4, "perm": 6,
                               "attributes": "+deduplicate=true"})
    direct.put("T", b"direct", properties=properties(UNIQ_KEY="direct"))
    for _ in range(2):
        app.send_others()
        app.send()
        app.client.put("T", b"direct", properties=properties(UNIQ_KEY="direct"))
    assert app.stored() == [b"direct", b"tick"]


def an_older_level_ignores_the_scope(root):
    """Its replicas may run a release that does not know the property, and all must store the same."""
    app = Application(root, levelMax=18).start()
    for _ in range(2):
        app.send_others()
        app.send()
    assert app.stored() == [b"tick"]


TESTS = (after_any_number_of_others, after_one_other_object_has_filled_the_files, during_an_outage,
         after_the_setting_was_lowered, with_the_files_of_an_older_release, after_a_write_has_hung_and_failed,
         batches_up_to_the_size_limit, a_late_retry_is_stored_once, a_retry_after_a_kill_is_stored_once,
         a_deduplicating_topic_ignores_the_scope, an_older_level_ignores_the_scope)
sys.exit(run([(test.__name__, test) for test in TESTS]))
