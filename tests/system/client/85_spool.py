#!/usr/bin/env python3
"""The library's local spool: all brokers are killed under a producer, the producer is killed in the middle of the replay,
and the spool runs full. Every message that was accepted is stored once, and those of a key in order. Then `mqadmin spool`."""

import fcntl
import glob
import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import brokers  # noqa: E402
from brokers import Replica, run, until  # noqa: E402
from hang_guard import guard  # noqa: E402
from selection import long_case

BIN = os.environ["BIN"]
NAMESRV_PORT, PORT = 18590, 18500
NAMESRV = f"127.0.0.1:{NAMESRV_PORT}"
ROUTE, CREATE_TOPIC, SEND = 105, 17, 310
KEYS, QUEUES = 37, 4


class Producer:
    """tests/system/lib/spooling.c"""

    def __init__(self, root, **settings):
        settings = {"namesrvAddr": NAMESRV, "localSpoolDir": f"{root}/spool"} | settings
        with open(f"{root}/producer.log", "ab") as log:
            self.process = subprocess.Popen([f"{BIN}/spooling", *(f"{k}={v}" for k, v in settings.items())],
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
        brokers.PROCESSES.append(self.process)

    def tell(self, *words):
        print(*words, file=self.process.stdin, flush=True)

    def hear(self):
        return json.loads(self.process.stdout.readline())

    def ask(self, *words):
        self.tell(*words)
        return self.hear()

    def drain(self):
        counters = self.ask("drain", brokers.WAIT_S * 1000)
        assert counters["waiting"] == 0 and counters["set_aside"] == 0, counters
        return counters

    def kill(self):
        self.process.kill()
        self.process.wait()

    def end(self):
        self.process.stdin.close()
        assert self.process.wait(brokers.WAIT_S) == 0


def groups_of(topic):
    try:
        client = brokers.Client(NAMESRV_PORT)
    except OSError:
        return None
    try:
        return json.loads(client.call(ROUTE, {"topic": topic, "acceptStandardJsonOnly": "true"})[1])["queueDatas"]
    except brokers.Refused:
        return []
    finally:
        client.close()


def start_nameserver(root):
    settings = {"listenPort": NAMESRV_PORT, "httpPort": 0, "kvConfigPath": f"{root}/kv.json"}
    with open(f"{root}/namesrv.log", "ab") as log:
        args = [x for k, v in settings.items() for x in ("-D", f"{k}={v}")]
        brokers.PROCESSES.append(subprocess.Popen([f"{BIN}/mqnamesrv", *args], stdout=log, stderr=log))
    until(lambda: groups_of("T") is not None, "the nameserver listens")


def broker(root, number, **settings):
    return Replica(root, number, port=PORT, namesrvAddr=NAMESRV, brokerName=f"broker-{number}", dLegerSelfId="n0",
                   mappedFileSizeCommitLog="16m", **settings)


def start(*replicas):
    for r in replicas:
        r.start()
    for r in replicas:
        until(r.ready, "a broker is ready")


def stored_by(replica):
    client = replica.client()
    try:
        return sum(int(client.call(brokers.MAX_OFFSET, {"topic": "T", "queueId": q})[0]["offset"]) for q in range(QUEUES))
    except brokers.Refused:  # the topic is not made yet
        return 0
    finally:
        client.close()


def check_stored(replicas, count):
    """Numbers 0 to count - 1, each once; all of a key in one queue, rising."""
    place, numbers = {}, []
    for r in replicas:
        for queue in range(QUEUES):
            last = {}
            for number in map(int, r.client().read_all("T", queue)):
                key = number % KEYS
                assert place.setdefault(key, (r.number, queue)) == (r.number, queue), f"key {key} has changed its queue"
                assert last.get(key, -1) < number, f"{number} comes after {last[key]}"
                last[key] = number
                numbers.append(number)
    assert sorted(numbers) == list(range(count)), f"{len(numbers)} of {count}"


def all_brokers_die(root):
    start_nameserver(root)
    a, b = broker(root, 0), broker(root, 1)
    start(a, b)
    for r in a, b:
        r.client().call(CREATE_TOPIC, {"topic": "T", "readQueueNums": QUEUES, "writeQueueNums": QUEUES, "perm": 6})
    until(lambda: len(groups_of("T")) == 2, "both groups have the topic")
    producer = Producer(root, sendMsgTimeout=500, pollNameServerInterval=100)
    producer.tell("flow", "T", 0, 10**8, KEYS, 16)
    until(lambda: min(stored_by(a), stored_by(b)) > 200, "both groups store")
    before = stored_by(a), stored_by(b)
    a.kill()
    b.kill()

    def spooled_bytes():
        try:
            return sum(map(os.path.getsize, glob.glob(f"{root}/spool/slot-0/*.spool")))
        except FileNotFoundError:  # one was replayed just before the kill
            return 0

    until(lambda: spooled_bytes() > 600_000 and not groups_of("T"), "the producer goes on, and the route is gone")
    start(a)  # the route has one group now; what is for the other must neither come here nor be in the way
    until(lambda: stored_by(a) > before[0] + 2000, "the first group gets its messages")
    start(b)
    until(lambda: not glob.glob(f"{root}/spool/slot-0/*.spool"), "the spool drains though the producer goes on")
    sends = producer.ask("count")
    producer.hear()
    assert sends["failed"] == 0 and sends["spooled"] > 0, sends
    producer.drain()
    producer.end()
    check_stored([a, b], sends["stored"] + sends["spooled"])


def producer_dies_in_replay(root):
    """Nobody is there at the start, and the topic is new."""
    producer = Producer(root, sendMsgTimeout=300, localSpoolReplayRate=200)
    assert producer.ask("send", "T", 0, 6000, KEYS, 100)["spooled"] == 6000
    a = broker(root, 0)
    start_nameserver(root)
    start(a)
    until(lambda: stored_by(a) > 0, "the replay has begun")
    producer.kill()
    # As after a power cut, the disk has not heard how far it had come.
    for path in glob.glob(f"{root}/spool/slot-0/*.spool"):
        with open(path, "r+b") as f:
            f.write(bytes(512))
    heir = Producer(root)
    assert heir.ask("send", "T", 6000, 1000, KEYS, 100)["failed"] == 0
    assert heir.drain()["replayed"] > 0
    heir.end()
    check_stored([a], 7000)


@long_case
def leaders_die_in_replay(root):
    """Three replicas. The replay is slow until the leaders have died, so that each death falls into it."""
    start_nameserver(root)
    group = brokers.Group(root, 3, port=PORT, namesrvAddr=NAMESRV, mappedFileSizeCommitLog="16m")
    producer = Producer(root, sendMsgTimeout=300, localSpoolReplayRate=200)
    assert producer.ask("send", "T", 0, 20000, KEYS, 16)["spooled"] == 20000
    for first in 20000, 20100:
        leader = group.start()
        replayed = producer.ask("count")["replayed"]
        until(lambda: producer.ask("count")["replayed"] > replayed, "the replay goes on")
        leader.kill()
        assert producer.ask("send", "T", first, 100, KEYS, 16)["spooled"] == 100
    producer.kill()
    leader = group.start()
    before = stored_by(leader)
    heir = Producer(root)
    until(lambda: stored_by(leader) > before, "the heir replays, with all its window in flight")
    leader.kill()
    heir.drain()
    heir.end()
    check_stored([group.wait()], 20200)


def group_returns_read_only(root):
    producer = Producer(root, sendMsgTimeout=5000)
    a = broker(root, 0)
    start_nameserver(root)
    start(a)
    a.client().call(CREATE_TOPIC, {"topic": "T", "readQueueNums": QUEUES, "writeQueueNums": QUEUES, "perm": 6})
    until(lambda: groups_of("T"), "the topic has a route")
    assert producer.ask("send", "T", 0, 1, KEYS, 16)["failed"] == 0
    producer.drain()
    producer.end()
    a.kill()
    producer = Producer(root, sendMsgTimeout=300)
    assert producer.ask("send", "T", 1, 99, KEYS, 16)["spooled"] == 99
    closed = broker(root, 0, brokerPermission=4)
    start(closed)
    try:
        closed.client().call(SEND, {"a": "g", "b": "T", "c": "TBW102", "d": 4, "e": 0, "f": 0, "g": 0, "h": 0}, b"x")
        raise AssertionError("a read-only broker has taken a message")
    except brokers.Refused as refusal:
        assert "it is read-only (brokerPermission)" in str(refusal), refusal
    counters = producer.ask("drain", 1500)
    assert (counters["waiting"], counters["set_aside"]) == (99, 0), counters
    closed.kill()
    start(a)
    producer.drain()
    producer.end()
    check_stored([a], 100)


def producers_start_while_one_group_is_down(root):
    start_nameserver(root)
    a, b = broker(root, 0), broker(root, 1)
    start(a, b)
    for r in a, b:
        r.client().call(CREATE_TOPIC, {"topic": "T", "readQueueNums": QUEUES, "writeQueueNums": QUEUES, "perm": 6})
    until(lambda: len(groups_of("T")) == 2, "both groups have the topic")
    producer = Producer(root, sendMsgTimeout=guard(30000))
    assert producer.ask("send", "T", 0, 100, KEYS, 16)["stored"] == 100
    producer.end()
    b.kill()
    until(lambda: len(groups_of("T")) == 1, "the route has lost a group")
    for number in 1, 2:  # each has an empty spool, and the second one has the cache as the first has left it
        producer = Producer(root, sendMsgTimeout=guard(30000), localSpoolDir=f"{root}/spool-{number}",
                            routeCacheDir=f"{root}/spool")
        sends = producer.ask("send", "T", number * 100, 100, KEYS, 16)
        assert sends["failed"] == 0 and sends["stored"] > 0 and sends["spooled"] > 0, sends
        producer.end()
    start(b)
    for number in 1, 2:
        producer = Producer(root, localSpoolDir=f"{root}/spool-{number}")
        producer.drain()
        producer.end()
    check_stored([a, b], 300)


def spool_is_full(root):
    """And a process that runs already adopts it."""
    start_nameserver(root)
    neighbour = Producer(root)
    neighbour.ask("count")
    producer = Producer(root, localSpoolMaxMegabytes=1)
    sends = producer.ask("send", "T", 0, 2000, KEYS, 1000)
    assert 500 < sends["spooled"] < 1048 and sends["spooled"] + sends["failed"] == 2000, sends
    assert "localSpoolMaxMegabytes is 1" in sends["error"], sends
    counters = producer.ask("count")
    assert (counters["waiting"], counters["refused"]) == (sends["spooled"], sends["failed"]), counters
    producer.end()
    a = broker(root, 0)
    start(a)
    until(lambda: neighbour.ask("count")["replayed"] == sends["spooled"], "the neighbour has replayed all")
    neighbour.drain()
    neighbour.end()
    check_stored([a], sends["spooled"])


def admin(*args, want=0):
    env = {k: v for k, v in os.environ.items() if k != "NAMESRV_ADDR"}
    done = subprocess.run([f"{BIN}/mqadmin", *args, "--json"], capture_output=True, text=True, timeout=brokers.WAIT_S, env=env)
    assert done.returncode == want, (args, done.returncode, done.stdout, done.stderr)
    return json.loads(done.stdout) if done.stdout else done.stderr


def spool(root, verb, *args, want=0):
    return admin("spool", verb, "-d", f"{root}/spool", *(("-n", NAMESRV) if verb == "replay" else ()), *args, want=want)


def lanes(root):
    return [(x["slot"], x["owner"], x["state"], x["name"], x["messages"]) for x in spool(root, "list")["lanes"]]


def exported(root, *args):
    count = spool(root, "export", "-o", f"{root}/lines", *args)["exported"]
    with open(f"{root}/lines") as f:
        lines = [json.loads(line) for line in f]
    assert len(lines) == count
    return lines


def mqadmin_reads_the_files(root):
    """No cluster is there."""
    producer = Producer(root, sendMsgTimeout=100)
    assert producer.ask("send", "T", 0, 50, KEYS, 10000)["spooled"] == 50  # large enough to be compressed
    assert producer.ask("batch", "U")["intent"]
    counters, listed = producer.ask("count"), spool(root, "list")
    assert (listed["waiting"], listed["waitingBytes"]) == (53, counters["waiting_bytes"]) and listed["oldestAgeMs"] > 0, listed
    files = sorted(glob.glob(f"{root}/spool/slot-0/*.spool"))
    assert listed["waitingBytes"] == sum(os.path.getsize(f) - 512 for f in files) < 50 * 10000
    assert lanes(root) == [(0, "alive", "waiting", "T", 50), (0, "alive", "waiting", "U", 3)]
    assert spool(root, "replay", want=3)["leftToOwners"] == 53

    assert [x["body"] for x in exported(root, "-t", "T")] == [f"{n:<10000}" for n in range(50)]
    batch = exported(root, "-t", "U")
    assert [(x["body"], x["flag"], x["queueId"]) for x in batch] == [("a", 0, -1), ("b", 7, -1)] and batch[0]["msgId"] != batch[1]["msgId"]
    assert len(exported(root, "--intents")) == 53 and exported(root, "--setAside") == []

    producer.kill()
    with open(files[0], "r+b") as f:
        f.seek(600)
        f.write(b"rotten")
    before = lanes(root)
    assert before == [(0, "none", "damaged", os.path.basename(files[0]), 0), (0, "none", "waiting", "T", 49), (0, "none", "waiting", "U", 3)]
    assert spool(root, "replay", "-g", "T", "--dry-run")["adoptable"] == 52 and lanes(root) == before
    outcome = until(lambda: (o := spool(root, "replay", "-g", "T", "-w", "1", want=1))["waiting"] == 3 and o, "T is given up")
    assert (outcome["waiting"], outcome["setAside"], outcome["damagedFiles"]) == (3, 49, 1), outcome
    assert all("localSpoolGiveUp" in x["setAside"] for x in exported(root, "--setAside"))
    assert f"{root}/none" in admin("spoolList", "-d", f"{root}/none", want=1)
    assert "spoolReplay" in subprocess.run([f"{BIN}/mqadmin", "spool"], capture_output=True, text=True, check=False).stderr
    for verb in (["spoolList"], ["spoolReplay", "-n", NAMESRV], ["spoolExport", "-o", f"{root}/lines"]):
        assert f"{root} is no spool" in admin(*verb, "-d", root, want=1)

    looker = os.open(f"{root}/spool/slot-0", os.O_RDONLY)  # two who look do not take each other for owners
    fcntl.flock(looker, fcntl.LOCK_SH)
    assert {owner for _, owner, *_ in lanes(root)} == {"none"}
    os.close(looker)


def mqadmin_replays(root):
    producer = Producer(root, sendMsgTimeout=100)
    assert producer.ask("send", "T", 0, 500, KEYS, 100)["spooled"] == 500
    producer.kill()
    a = broker(root, 0)
    start_nameserver(root)
    start(a)
    a.client().call(CREATE_TOPIC, {"topic": "T", "readQueueNums": QUEUES, "writeQueueNums": QUEUES, "perm": 6})
    until(lambda: groups_of("T"), "the topic has a route")
    assert spool(root, "replay")["replayed"] == 500 and lanes(root) == [(0, "none", "empty", "", 0)]
    check_stored([a], 500)

    # The group is given up too early. It returns, and what was set aside lies in the slot of a running program.
    producer = Producer(root, sendMsgTimeout=brokers.WAIT_S * 1000)
    assert producer.ask("send", "T", 500, 1, KEYS, 100)["stored"] == 1
    producer.end()
    a.kill()
    producer = Producer(root, sendMsgTimeout=300)
    assert producer.ask("send", "T", 501, 99, KEYS, 100)["spooled"] == 99
    producer.kill()
    assert spool(root, "replay", "--giveUp", "broker-0;T", want=3)["setAside"] == 99
    owner = Producer(root)
    owner.ask("count")
    assert {row[:3] for row in lanes(root)} == {(0, "alive", "setAside")}
    start(a)
    aside = {path: open(path, "rb").read() for path in glob.glob(f"{root}/spool/slot-0/*.aside")}
    assert spool(root, "replay", want=3)["replayed"] == 0
    for _ in range(2):  # the second time as after a crash before the files were removed
        for path, content in aside.items():
            with open(path, "wb") as f:
                f.write(content)
        lines = exported(root, "--setAside")
        subprocess.run([f"{BIN}/mqadmin", "spoolReplay", "-d", f"{root}/spool", "-n", NAMESRV, "-a"], capture_output=True)
        until(lambda: {row[2] for row in lanes(root)} == {"empty"}, "mqadmin has sent them, or the owner has adopted them")
        check_stored([a], 600)
    owner.end()
    assert admin("importMessages", "-n", NAMESRV, "-t", "T", "-f", f"{root}/lines")["imported"] == len(lines) == 99
    assert stored_by(a) == 699


if __name__ == "__main__":
    cases = (all_brokers_die, producer_dies_in_replay, leaders_die_in_replay, spool_is_full, mqadmin_reads_the_files,
             group_returns_read_only, producers_start_while_one_group_is_down, mqadmin_replays)
    sys.exit(run([(f.__name__, f) for f in cases]))
