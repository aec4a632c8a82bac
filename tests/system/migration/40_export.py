#!/usr/bin/env python3
"""mqmigrate export: what the files hold, what happens during the cut, and what is refused."""

import contextlib
import os
import resource
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers
from rocketmq_store import HALF, SCHEDULE, TIMER, Store, decode, read_log, read_table

PUT_TOPIC, SET_CONFIG, END_TRANSACTION, ALL_OFFSETS, FORBID, SET_MODE = 17, 25, 37, 43, 353, 401
VIEW, DRAIN_CHANGE, STATUS, PENDING = 33, 30020, 30060, 30063
INCOMPLETE = "commitlog/EXPORT_IS_INCOMPLETE"


def text_of(**properties):
    return "".join(f"{key}\x01{value}\x02" for key, value in properties.items())


class Scene:
    def __init__(self, root, **settings):
        self.root, self.store = root, Path(root, "export")
        self.broker = brokers.Group(root, 1, **settings).start()
        self.client = self.broker.client()

    def permit(self, permission):
        self.client.call(SET_CONFIG, body=f"brokerPermission={permission}".encode())

    def topic(self, name, read=4, write=4, perm=6, **fields):
        queues = {"readQueueNums": read, "writeQueueNums": write, "force": "true"}
        self.client.call(PUT_TOPIC, {"topic": name, "perm": perm} | queues | fields)

    def half(self, name, body=None, **fields):
        """Returns the fields that commit it."""
        properties = text_of(TRAN_MSG="true", PGROUP="producers", UNIQ_KEY=name)
        send = {"a": "producers", "b": "T", "c": "TBW102", "d": 4, "e": 0, "f": 4, "g": 1000, "h": 0, "i": properties}
        sent = self.client.call(brokers.SEND, send | fields, body or name.encode())[0]
        return {
            "producerGroup": "producers",
            "tranStateTableOffset": sent["queueOffset"],
            "msgId": name,
            "commitLogOffset": int(sent["msgId"][16:], 16),
            "commitOrRollback": 8,
        }

    def export(self, conf=None, status=0, port=None, **options):
        command = [
            f"{os.environ['BIN']}/mqmigrate",
            "export",
            "--store",
            self.store,
            "--from",
            f"127.0.0.1:{port or self.broker.port}",
        ]
        if conf is not None:
            Path(self.root, "java.conf").write_text(f"brokerName=broker-s\n{conf}\n")
            command += ["--brokerConf", f"{self.root}/java.conf"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=brokers.WAIT_S, check=False, **options)
        assert done.returncode == status, done
        return done.stdout + done.stderr

    def export_with(self, hooks, status=0):
        """Exports through a proxy, which calls a request code's hook before it passes on the first such response."""
        with socket.create_server(("127.0.0.1", 0)) as server:
            port = server.getsockname()[1]
            threading.Thread(target=self.relay, args=(server, port, hooks), daemon=True).start()
            output = self.export(port=port, status=status)
        assert not hooks, hooks
        return output

    def relay(self, server, port, hooks):
        tool, upstream = brokers.Client.__new__(brokers.Client), self.broker.client()
        tool.sock = server.accept()[0]
        with contextlib.suppress(ConnectionError):
            while True:
                request, body = tool.receive()
                upstream.sock.sendall(brokers.frame(request, body))
                response, body = upstream.receive()
                if request["code"] == STATUS:
                    body = body.replace(b':%d"' % self.broker.port, b':%d"' % port)
                hooks.pop(request["code"], lambda: None)()
                tool.sock.sendall(brokers.frame(response, body))


def test_contents(root):
    scene = Scene(root)
    client = scene.client
    scene.topic("T", attributes="+durability=strict,+queue.type=BatchCQ")
    client.put("T", b"delayed", 1, text_of(DELAY=18))
    sent = [("TU"[i % 2], i % 3, b"%d" % i * 50) for i in range(60)]
    for topic, queue, body in sent:
        client.put(topic, body, queue, text_of(TAGS="a"))
    due_ms = int(time.time() * 1000) + 3_600_000
    client.put("T", b"later", 2, text_of(TIMER_DELIVER_MS=due_ms + 1))
    client.put("T", b"sooner", 2, text_of(TIMER_DELIVER_MS=due_ms))
    client.call(END_TRANSACTION, scene.half("rolled-back") | {"commitOrRollback": 12})
    scene.half("open")
    client.pull("T", 1, 0)
    client.call(brokers.OFFSET_PUT, {"consumerGroup": "readers", "topic": "T", "queueId": 1, "commitOffset": 7})
    client.call(FORBID, {"group": "readers", "topic": "U", "readable": "false"})
    client.call(SET_MODE, body=b'{"topic":"T","consumerGroup":"readers","mode":"POP","popShareQueueNum":2}')
    scene.permit(4)
    output = scene.export("mappedFileSizeCommitLog=4096")
    for part in ("60 messages", "1 delayed, 2 timers, 1 undecided", "timers need RocketMQ 5", "attribute durability"):
        assert part in output, output
    records = list(read_log(scene.store))
    assert [(r.topic, r.queue, r.body) for r in records] == [
        (SCHEDULE, 17, b"delayed"),
        *sent,
        (TIMER, 0, b"later"),
        (TIMER, 0, b"sooner"),
        (HALF, 0, b"open"),
    ]
    assert [r.offset for r in records if r.topic in (SCHEDULE, TIMER)] == [0, 0, 1]
    assert records[-2].properties["TIMER_OUT_MS"] == str(due_ms) and records[-1].sys_flag & 12 == 0
    for record in records[1:-3]:
        served = decode(client.pull(record.topic, record.queue, record.offset, group="others")[1])
        assert served.data[:28] + served.data[36:] == record.data[:28] + record.data[36:]
        assert served.position < records[0].position
    assert {path.stat().st_size for path in (scene.store / "commitlog").iterdir()} == {4096}
    assert sorted(os.listdir(scene.store)) == ["abort", "commitlog", "config", "consumequeue"]
    assert read_table(scene.store, "topics.json")["topicConfigTable"]["T"]["perm"] == 6
    attributes = read_table(scene.store, "topics.json")["topicConfigTable"]["T"]["attributes"]
    assert attributes == {"durability": "strict", "queue.type": "SimpleCQ"}, attributes
    assert read_table(scene.store, "consumerOffset.json")["offsetTable"] == {"T@readers": {"1": 7}}
    groups = read_table(scene.store, "subscriptionGroup.json")
    assert "readers" in groups["subscriptionGroupTable"] and "U" in groups["forbiddenTable"]["readers"]
    assert read_table(scene.store, "messageRequestMode.json")["messageRequestModeMap"]["T"]["readers"]["mode"] == "POP"
    assert "is not empty" in scene.export(status=1)


def test_changes_during_the_cut(root):
    """Each message is exported once, whether it stops waiting before, during or after the cut."""
    scene = Scene(root)
    halves = {name: scene.half(name) for name in ("before", "during", "after")}
    scene.client.put("T", b"timer", 1, text_of(UNIQ_KEY="timer", TIMER_DELAY_MS=500))
    scene.client.put("T", b"timer", 1, text_of(UNIQ_KEY="timer", TIMER_DELAY_SEC=3600))
    scene.permit(4)

    def after_listing():
        scene.client.call(END_TRANSACTION, halves["during"])
        brokers.until(lambda: scene.client.read_all("T", 1), "the timer is delivered")

    scene.export_with(
        {
            ALL_OFFSETS: lambda: scene.client.call(END_TRANSACTION, halves["before"]),
            PENDING: after_listing,
            brokers.PULL: lambda: scene.client.call(END_TRANSACTION, halves["after"]),
        }
    )
    records = sorted(read_log(scene.store), key=lambda r: (r.topic, r.body))
    assert [(r.topic, r.body) for r in records] == [
        (HALF, b"after"),
        ("T", b"before"),
        ("T", b"during"),
        ("T", b"timer"),
        (TIMER, b"timer"),
    ]
    assert "TIMER_DELAY_SEC" in records[-1].properties
    assert "\nbrokerName=broker-s\n" in (scene.store / "broker.conf").read_text()
    assert "\ntransactionCheckMax=8640\n" in (scene.store / "broker.conf").read_text(), "three days, every 30 s"


def test_a_commit_during_the_cut_settles_one_half(root):
    """An equal half is still exported, and so are older ones that differ in one respect."""
    scene = Scene(root)
    born_ms, reconsume_times, topic = "g", "j", "b"
    changes = {"name": "other"}, {"body": b"other"}, {born_ms: 2000}, {reconsume_times: 1}, {topic: "U"}, {}, {}
    halves = [scene.half(**{"name": "id", "body": b"body"} | change) for change in changes]
    committed = halves.pop(-2)
    undecided = [scene.client.call(VIEW, {"offset": half["commitLogOffset"]})[1] for half in halves]
    scene.permit(4)
    scene.export_with({PENDING: lambda: scene.client.call(END_TRANSACTION, committed)})
    records = list(read_log(scene.store))
    assert [r.data[40:] for r in records if r.topic == HALF] == [data[40:] for data in undecided]
    assert [(r.topic, r.body) for r in records if r.topic != HALF] == [("T", b"body")]


def test_a_commit_before_the_listing_leaves_an_equal_half(root):
    scene = Scene(root)
    committed, undecided = scene.half("id"), scene.half("id")
    expected = scene.client.call(VIEW, {"offset": undecided["commitLogOffset"]})[1]
    scene.permit(4)
    scene.export_with({ALL_OFFSETS: lambda: scene.client.call(END_TRANSACTION, committed)})
    assert [r.data[40:] for r in read_log(scene.store) if r.topic == HALF] == [expected[40:]]


def test_large_and_unusual_messages(root):
    """With 40 queues, a message of 1 MiB exceeds its queue's share of the memory."""
    scene = Scene(root, mappedFileSizeCommitLog="8m")
    scene.topic("T", 40, 40)
    sent = [(0, b"a"), (0, b"b" * 2**20), (1, b"c" * 2**20), *((queue, b"d") for queue in range(40))]
    for queue, body in sent:
        scene.client.put("T", body, queue)
    scene.topic("%DLQ%" + "g" * 125)
    scene.client.put("%DLQ%" + "g" * 125, b"a")
    scene.client.put("T", b"light", 0, text_of(INNER_MULTI_DISPATCH="%LMQ%a"))
    scene.permit(4)
    output = scene.export()
    assert "needs RocketMQ 5.1" in output and "%DLQ%ggg" in output and "Not exported: light queues" in output, output
    assert [(r.queue, r.body) for r in read_log(scene.store)] == [*sent, (0, b"a"), (0, b"light")]


def test_queues_that_cannot_be_pulled(root):
    scene = Scene(root)
    sent = [(topic, offset, b"%d" % offset) for offset in range(2) for topic in ("WriteOnly", "Shrunk")]
    for topic, _, body in sent:
        scene.client.put(topic, body, 3)
    scene.topic("WriteOnly", perm=2)
    scene.topic("Shrunk", read=1, write=1)
    scene.permit(4)
    scene.export()
    assert [(record.topic, record.offset, record.body) for record in read_log(scene.store)] == sent
    assert f"\nstorePathCommitLog={scene.store.resolve()}/commitlog\n" in (scene.store / "broker.conf").read_text()


def limit_files():
    signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
    resource.setrlimit(resource.RLIMIT_FSIZE, (4096, 4096))


def test_refusals(root):
    scene = Scene(root)
    scene.client.put("T", b"x" * 2000, 3)
    scene.client.put("T", b"delayed", 0, text_of(DELAY=17))
    assert "-k brokerPermission -v 4" in scene.export(status=1)
    scene.permit(4)
    for line in (
        "enableDLegerCommitLog=true",
        "enableLmq=TRUE",
        "brokerName=other",
        "mappedFileSizeCommitLog=1g",
        "storePathCommitLog=/a,/b",
    ):
        assert line.split("=")[0] in scene.export(line, status=1)
    assert not scene.store.exists()

    failures = [
        ("too many for mappedFileSizeCommitLog", lambda: scene.export("mappedFileSizeCommitLog=2000", status=1)),
        ("delay level 17 waits for 3600 s", lambda: scene.export("messageDelayLevel=1s 2s", status=1)),
        ("delay level 17 waits for 3600 s", lambda: scene.export("messageDelayLevel=" + "1m " * 17, status=1)),
        ("File too large", lambda: scene.export(status=1, preexec_fn=limit_files)),
        ("must be read-only", lambda: scene.export_with({brokers.PULL: lambda: scene.permit(6)}, status=1)),
    ]
    for number, (cause, fail) in enumerate(failures):
        scene.store = Path(root, f"failed-{number}")
        assert cause in fail(), cause
        assert (scene.store / INCOMPLETE).exists()
    scene.permit(4)
    assert "an export that was not finished" in scene.export(status=1)

    # A longer level is no obstacle: the message keeps its time.
    scene.store = Path(root, "longer")
    scene.export("messageDelayLevel=" + "3h " * 17)
    delayed, plain = read_log(scene.store)
    assert 0 <= delayed.store_ms + 2 * 3_600_000 - plain.store_ms < 2 * brokers.WAIT_S * 1000

    scene.client.pull("T", 3, 0)
    scene.client.call(DRAIN_CHANGE, {"action": "start", "source": "T", "target": "Wide", "group": "readers", "queues": 8})
    assert "the relay of topic T" in scene.export(status=1)


def test_imported_group(root):
    """An idle queue keeps its offset, a delayed message its time, and a record with IPv6 hosts its bytes."""
    store = Store(f"{root}/store", first_file=3)
    store.start_queue("Idle", 2, 25)
    store.topic("Idle", 1)  # The queue is in use again if the topic grows.
    store.start_queue("T", 0, 7)
    sent = [store.put("T", b"plain", host="::1"), *(store.put_delayed("T", b"delayed", 18, host="::1") for _ in range(12))]
    store.write()
    scene = Scene(root, awaitMigration="true")
    assert "on standby" in scene.export(status=1)
    command = [f"{os.environ['BIN']}/mqmigrate", "import", "--store", store.dir, "--brokerConf", store.conf]
    subprocess.run([*command, "--to", f"127.0.0.1:{scene.broker.port}"], check=True, stdout=subprocess.DEVNULL)
    new = decode(scene.client.pull("T", 0, scene.client.put("T", b"new"))[1])
    scene.permit(4)
    scene.export("mappedFileSizeConsumeQueue=190")
    records = list(read_log(scene.store))
    assert [(r.offset, r.data[36:]) for r in records] == [(r.offset, r.data[36:]) for r in (*sent, new)]
    rows = list(struct.iter_unpack(">QIQ", (scene.store / f"consumequeue/Idle/2/{400:020}").read_bytes()))
    assert [size > 0 for _, size, _ in rows] == [True] * 5 + [False] * 5
    assert rows[4][0] < new.position < records[0].position
    rows = b"".join((scene.store / f"consumequeue/{SCHEDULE}/17/{at:020}").read_bytes() for at in (0, 200))
    wanted = [(r.position, len(r.data), r.store_ms + 7_200_000) for r in records[1:-1]]
    assert list(struct.iter_unpack(">QIQ", rows)) == wanted + [(0, 0, 0)] * 8


sys.exit(brokers.run([(name[5:], test) for name, test in globals().items() if name.startswith("test_")]))
