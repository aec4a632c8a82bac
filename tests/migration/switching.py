"""A live migration under the load of SwitchLoad.java, and its verdict. The test, the demo and the benchmark share it."""

import contextlib
import json
import os
import runpy
import subprocess
import sys
import threading
import time
from dataclasses import dataclass

import servers
from servers import brokers, guard, launcher, until

sys.path.append(str(servers.TOP / "tests/chaos"))
sys.path.append(str(servers.TOP / "tests/clients/sdks"))
import drivers
from follow_process import Follow
from history import KEYS, History, Stream
from jvm import locked

GO_LOAD = servers.TOP / "build/migration/switchload"
STREAMS = ("plain", "keyed", "delayed", "half")
MIGRATION_STATUS = 30060
QUEUES, PAUSE_MS = 4, 100
FLOW_S = guard(300)  # RocketMQ leaves a queue unread for two minutes if a consumer has connected twice.
ARRIVAL_S = guard(100)  # A transaction may have to wait for a heartbeat and for two checks.
# With its default of 15 check-backs, RocketMQ would give up transactions 30 s into a run.
QUICK_CHECKS = {"transactionCheckInterval": 2000, "transactionTimeOut": 2000, "transactionCheckMax": 10_000}


@dataclass
class Verdict:
    acknowledged: int
    lost: int
    unexpected: int  # These were never sent, were rolled back, or share their queue offset with another message.
    out_of_order: int
    failed_sends: int
    duplicates: int
    gap_ms: int  # The longest time between two acknowledgements, or that a plain or keyed message waited.

    def is_intact(self):
        return self.acknowledged > 0 and self.lost == self.unexpected == self.out_of_order == 0


def run_isolated(version, script, *args, **options):
    """Fetches the jars, and runs a Python script in a network namespace where that is allowed."""
    launcher.fetch(version)
    prefix = runpy.run_path(str(servers.HERE / "run.py"))["isolation"]()  # bench/ has a module "run" too.
    return subprocess.run([*prefix, sys.executable, "-B", script, *args], **options)


def build_other_loads():
    """Builds what test_clients.py needs. It needs the network."""
    with locked(GO_LOAD):
        subprocess.run(["go", "build", "-buildvcs=false", "-o", GO_LOAD, "./switchload"],
                       cwd=servers.TOP / "tests/clients/go", check=True)
    drivers.build("java")
    launcher.fetch(launcher.PROXY)


def create_topics(master, namespace):
    name = (f"{namespace}%" if namespace else "") + master.settings["brokerName"]
    for group in ("push", "orderly"):
        master.create_group(f"{name}_{group}")
        master.create_topic(f"%RETRY%{name}_{group}", queues=1)
    for stream in STREAMS:
        topic, group = f"{name}_{stream}", f"{name}_orderly" if stream == "keyed" else f"{name}_push"
        master.create_topic(topic, QUEUES)
        for queue in range(QUEUES):  # RocketMQ may start a group that has no offset behind the queue's first message.
            master.call(brokers.OFFSET_PUT, {"consumerGroup": group, "topic": topic, "queueId": queue, "commitOffset": 0})


def route_of(namesrv, name=servers.BROKER_NAME):
    return servers.registered_at(namesrv.port, name)


class CommandLoad:
    """One process with the clients of all broker names. Failures, duplicates and gaps count from when all flows."""

    def __init__(self, root, command, names):
        self.histories = {name: History() for name in names}
        for history in self.histories.values():
            history.streams["delayed"] = Stream()
        with open(f"{root}/load.log", "wb") as log:
            self.process = subprocess.Popen([*command, str(PAUSE_MS), *names], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                            stderr=log, text=True)
        brokers.PROCESSES.append(self.process)
        threading.Thread(target=self.read, args=(f"{root}/history.txt",), daemon=True).start()
        self.await_flow()
        self.await_flow()  # The first round may have ended before the consumers had shared out their queues.
        self.began = self.ended = time.time()

    def read(self, copy):
        with open(copy, "w", buffering=1) as file:
            for line in self.process.stdout:
                file.write(line)
                name, _, event = line.partition(" ")
                if name in self.histories:
                    self.histories[name].add(event)

    def await_flow(self):
        """Waits until new messages have passed through every plain and keyed queue."""
        now = time.time()

        def flows(stream):
            assert self.process.poll() is None, "the load has ended"
            new = {event.number for event in stream.acknowledged_after(now)[: 2 * KEYS]}
            return len(new) == 2 * KEYS and new <= stream.first_received().keys()

        streams = [history.streams[name] for history in self.histories.values() for name in ("plain", "keyed")]
        until(lambda: all(map(flows, streams)), "messages flow", FLOW_S)

    def finish(self):
        """Ends the load, and returns a Verdict for each master."""
        self.await_flow()
        self.ended = time.time()
        print(file=self.process.stdin, flush=True)
        histories = self.histories.values()
        until(lambda: all(history.streams[name].ended for history in histories for name in STREAMS), "the sends end")
        with contextlib.suppress(AssertionError):  # What is still missing then counts as lost.
            until(lambda: not any(history.missing(name) for history in histories for name in STREAMS), "all arrives", ARRIVAL_S)
        self.process.stdin.close()
        self.process.wait()
        return [self.judge(history) for history in histories]

    def judge(self, history):
        streams = history.streams.values()
        gaps = [stream.send_gap(self.began, self.ended) for stream in streams]
        gaps += [history.streams[name].consume_gap(self.began, self.ended) for name in ("plain", "keyed")]
        misplaced = sum(len(history.misplaced(name)) for name in ("plain", "keyed", "half"))

        def count(events):
            return sum(event.at > self.began for event in events)

        return Verdict(acknowledged=sum(len(stream.acknowledged) for stream in streams),
                       lost=sum(len(history.missing(name)) for name in STREAMS),
                       unexpected=sum(len(history.unexpected(name)) for name in STREAMS) + misplaced,
                       out_of_order=len(history.out_of_order()),
                       failed_sends=sum(count(stream.failed) for stream in streams),
                       duplicates=sum(count(stream.received) - count(stream.first_received().values()) for stream in streams),
                       gap_ms=round(1000 * max(gaps)))


class Load(CommandLoad):
    """The load of SwitchLoad.java, which lists the properties."""

    def __init__(self, root, version, namesrv, masters, interval_ms=None, **properties):
        for master in masters:
            create_topics(master, properties.get("namespace"))
        timers = ("interval", "rocketmq.client.rebalance.lockInterval", "rocketmq.client.rebalance.waitInterval")
        options = [f"-D{timer}={interval_ms}" for timer in timers if interval_ms]
        options += [f"-D{name}={value}" for name, value in properties.items()]
        command = [*servers.java(f"{root}/load", version, "SwitchLoad.java", *options), namesrv.address]
        super().__init__(root, command, [master.settings["brokerName"] for master in masters])


class Migration:
    """A new group that follows a master, and has its key. Migrations with different numbers can run side by side."""

    def __init__(self, root, namesrv, master, number=0, replicas=1, interval_ms=None, options=(), **settings):
        home = f"{root}/group-{number}"
        os.mkdir(home)
        own = {"brokerName": master.settings["brokerName"], "port": 19300 + 100 * number, "peer_port": 32300 + 10 * number}
        self.group = servers.Target(home, namesrv, replicas, **own | settings)
        for replica in self.group.replicas:
            replica.key = master.key
        self.group.start()
        self.to = ["--to", self.group.address]
        self.to += ["--accessKeyFile", master.key_file] if master.key else []
        self.proxy, self.log = f"127.0.0.1:{12911 + 10 * number}", f"{root}/follow-{number}.log"
        self.arguments = ["--broker", master.address, *self.to, "--listen", self.proxy, *options]
        self.arguments += ["--sourceAccessKeyFile", master.key_file] if master.key else []
        self.arguments += ["--clientIntervalMs", interval_ms] if interval_ms else []
        self.start_follow()
        until(lambda: self.follow.poll() is not None or "Following" in self.status()["note"], "the group follows")
        assert self.follow.poll() is None, self.follow.output()

    def start_follow(self):
        self.follow = Follow(self.log, *self.arguments)

    def status(self):
        with contextlib.closing(self.group.client()) as client:
            return json.loads(client.call(MIGRATION_STATUS)[1])

    def run(self, subcommand, *args, **options):
        return servers.mqmigrate(subcommand, *self.to, *args, **options)

    def spawn(self, subcommand):
        return servers.spawn_mqmigrate(f"{self.log}.{subcommand}.log", subcommand, *self.to)

    def await_end(self, wait_s=servers.BOOT_S):
        assert self.follow.wait(wait_s) == 0, self.follow.output()
