#!/usr/bin/env python3
"""Runs rocketmq-streams and the RocketMQ 5 Spring Boot starter, unmodified, against a group of three replicas.

It needs a JDK and Maven, so `make check` does not run it. `run.py build` only downloads and compiles, after which a run
needs no network."""

import json
import re
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "system/lib"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "rocketmq"))
import mqadmin
from brokers import PROCESSES, TOP, Client, run, until
from closed import PUT_TOPIC, ROUTE, answers
from hang_guard import guard
from jvm import JAVAC, LIGHT_JVM, MAVEN, locked

HERE, OUT = Path(__file__).resolve().parent, Path(TOP, "build/ecosystem")
ALL_OFFSETS, PUT_GROUP = 43, 200
GRPC_PORT, PATIENCE_S, MINUTE_MS = 19390, guard(90), 60000
KEYS = {f"user{i}": 2 + i for i in range(6)}  # How often each key clicks in a round.


def build(name):
    source, out = HERE / name, OUT / name
    stamp = out / "built"
    if stamp.exists() and all(path.stat().st_mtime < stamp.stat().st_mtime for path in source.iterdir()):
        return
    if not stamp.exists() or stamp.stat().st_mtime <= (source / "pom.xml").stat().st_mtime:
        shutil.rmtree(out, ignore_errors=True)
        subprocess.run([MAVEN, f"-Dbuild.dir={out}", "process-classes"], cwd=source, check=True)
    # The starter brings Spring Boot 2, which runs on Java 25 but cannot read its class files.
    release = ["--release", "21"] if name == "starter" else []
    subprocess.run([*JAVAC, *release, "-cp", f"{out}/lib/*", "-d", out, *source.glob("*.java")], check=True)
    stamp.touch()


class Application:
    def __init__(self, root, name, main, *args):
        self.log = Path(root, f"{name}{len(PROCESSES)}.log")
        with self.log.open("w") as log:
            options = f"-Duser.home={root}", f"-Djava.io.tmpdir={root}", "-Duser.timezone=UTC"
            command = ["java", "-Xmx256m", *LIGHT_JVM, *options, "-cp", f"{OUT / name}:{OUT / name}/lib/*", main, *args]
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log)
        PROCESSES.append(self.process)

    def printed(self, pattern):
        return re.findall(pattern, self.log.read_text(), re.MULTILINE)

    def wait(self, condition, what):
        def holds():
            assert self.process.poll() is None and not self.printed("^Exception in thread"), f"it has failed: see {self.log}"
            return condition()

        until(holds, what, PATIENCE_S)


def make_topic(client, name, queues, kind="NORMAL"):
    fields = {"topic": name, "defaultTopic": "TBW102", "readQueueNums": queues, "writeQueueNums": queues, "perm": 6}
    client.call(PUT_TOPIC, fields | {"topicFilterType": "SINGLE_TAG", "order": "false", "attributes": f"+message.type={kind}"})
    namesrv = Client(mqadmin.NAMESRV_PORT)
    until(lambda: answers(namesrv.call, ROUTE, {"topic": name}), f"the nameserver knows {name}")


def job_offsets(client):
    """Returns the sum of each job's committed offsets in the clicks, and in its shuffle topic."""
    table = json.loads(re.sub(r"([{,])\s*(\d+):", r'\1"\2":', client.call(ALL_OFFSETS)[1].decode()))["offsetTable"]
    return [sum(offsets.values()) for key, offsets in table.items() if key.endswith("source_shuffle_group")]


def streams(root):
    client = mqadmin.start(root).leader().client()
    make_topic(client, "clicks", 1)
    job = Application(root, "streams", "Counts", mqadmin.NAMESRV)
    job.wait(lambda: job_offsets(client) == [0] * 4, "the jobs have found their places")
    for number in 1, 2, 3:
        # Later rounds are sent while no job runs. Each key's last click lies in a later window, and closes the first.
        begin_ms = 10 * number * MINUTE_MS
        clicks = [(key, begin_ms) for key, count in KEYS.items() for _ in range(count)]
        clicks += [(key, begin_ms + 5 * MINUTE_MS) for key in KEYS]
        for key, time_ms in clicks:
            client.put("clicks", f"{key},{time_ms}".encode())
        if number > 1:
            job = Application(root, "streams", "Counts", mqadmin.NAMESRV)
        offsets = [number * len(clicks)] * 4
        job.wait(lambda offsets=offsets: job_offsets(client) == offsets, "the jobs have committed all that was sent")
        job.process.stdin.close()
        assert job.process.wait(PATIENCE_S) == 0 and job_offsets(client) == offsets, job_offsets(client)
        windows = job.printed(rf"^\[\S+ \d\d:{10 * number}:00 - .*\]\(key=(\w+), value=(\d+)\)$")
        # Another key can close a window early. The rest of it is then printed separately.
        assert Counter(key for key, count in windows for _ in range(int(count))) == KEYS, windows
        assert not job.printed(rf"^\[\S+ \d\d:(?!{10 * number})\d0:00"), "a window of an earlier round has come again"
        for key, count in KEYS.items():
            # The library saves and loads only some of its state, also on RocketMQ, so a total may begin again.
            totals = [int(total) for total in job.printed(rf"^\(key={key}, value=(\d+)\)$")]
            assert totals and totals == list(range(totals[0], totals[0] + count + 1)), (key, totals)
            assert totals[-1] <= number * (count + 1), (key, totals)


def starter(root):
    group = mqadmin.new_group(root, transactionTimeOut=1000, transactionCheckInterval=1000, messageDelayLevel="1s 1s 1s 1s")
    for replica in group.replicas:
        replica.settings["grpcServerPort"] = GRPC_PORT + replica.number
    client = group.start().client()
    for name, kind in ("plain", "NORMAL"), ("fifo", "FIFO"), ("delay", "DELAY"), ("transaction", "TRANSACTION"):
        make_topic(client, name, 4, kind)
        retry = {"type": "CUSTOMIZED", "customizedRetryPolicy": {"next": [1000]}}
        config = {"groupName": name, "consumeMessageOrderly": kind == "FIFO", "groupRetryPolicy": retry}
        client.call(PUT_GROUP, body=json.dumps(config).encode())
    endpoints = ";".join(f"127.0.0.1:{GRPC_PORT + replica.number}" for replica in group.replicas)
    settings = {f"{role}.endpoints": endpoints for role in ("producer", "push-consumer", "simple-consumer")}
    settings |= {"producer.topic": "transaction", "producer.request-timeout": 30, "simple-consumer.request-timeout": 30}
    settings |= {"simple-consumer.topic": "transaction", "simple-consumer.consumer-group": "transaction"}
    settings |= {"simple-consumer.tag": "*"}
    shop = Application(root, "starter", "shop.Shop", *(f"--rocketmq.{key}={value}" for key, value in settings.items()))

    def received(topic):
        return [body for body, _ in shop.printed(rf"^received {topic} (\S+) (\d+)$")]

    shop.wait(lambda: len(shop.printed("^received ")) >= 27, "all messages are received")
    assert Counter(received("plain")) == {"sync": 1, "async": 1, "retried": 2}, received("plain")
    assert received("fifo") == [f"step{i}" for i in range(20)], received("fifo")
    assert sorted(received("transaction")) == ["checked", "committed"], received("transaction")
    [(due_ms, received_ms)] = shop.printed(r"^received delay due-(\d+) (\d+)$")
    assert int(received_ms) >= int(due_ms)


for test in starter, streams:
    with locked(OUT / test.__name__):
        build(test.__name__)
if sys.argv[1:] != ["build"]:
    sys.exit(run([(test.__name__, test) for test in (starter, streams)]))
