"""The kinds of consumer group, and how a member of each is started.

A listener gets a message as the SDKs' drivers show it, may block, and returns SUCCESS or FAILURE.
"""

import contextlib
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "sdks"))
sys.path.append(str(Path(__file__).resolve().parents[2] / "chaos"))
import clusters
import drivers
import foreign_load
import python_client
from jvm import TOP, compile_class

OUT = TOP / "build/remedies"
CLASS_PATH = f"{OUT}:{foreign_load.BUILT}/java5/lib/*"
FILTER = "payment"
LONG_LEASE_S = 3600  # No lease ends by itself while the test runs.
STARTS_MAX = 4


def build():
    drivers.build("java")
    foreign_load.build("java5")
    compile_class(Path(__file__).with_name("RemotingDriver.java"), CLASS_PATH, OUT)


def in_background(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


class Site:
    """One broker group of three replicas, and the two JVMs that hold all Java clients."""

    def __init__(self, logs):
        self.logs, self.cluster = logs, clusters.LedgerMQ(logs, queueStuckMs=2000)
        self.namesrv, self.ledgermq = f"127.0.0.1:{self.cluster.namesrv_port}", python_client.load()
        self.producer, self.starting = self.ledgermq.Client(self.namesrv, pollNameServerInterval=1000), threading.Lock()
        self.describing = threading.Semaphore(2)  # A broker refuses more than four inquiries at a time.
        command = ["java", *foreign_load.SMALL_JVM, f"-Duser.home={logs}/remoting",
                   "-Drocketmq.client.rebalance.waitInterval=1000", "-cp", CLASS_PATH, "RemotingDriver"]
        with open(logs / "remoting.log", "w") as log:
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, encoding="utf-8")
        self.remoting, self.grpc = drivers.Driver("remoting", logs, process), drivers.Driver("java", logs / "grpc")
        clusters.brokers.PROCESSES += [self.remoting.process, self.grpc.process]

    def run_admin(self, *words):
        command = [f"{os.environ['BIN']}/mqadmin", *map(str, words), "-n", self.namesrv]
        return subprocess.run(command, capture_output=True, text=True, timeout=2 * clusters.brokers.WAIT_S, check=False)

    def fail_over(self):
        """Kills the leader, and returns when the nameserver names its successor. The killed replica stays dead."""
        replicas = self.cluster.groups[0]
        replicas.wait().kill()
        route = f'"0":"127.0.0.1:{replicas.wait().port}"'
        clusters.until(lambda: route in self.run_admin("topic", "route", "TBW102", "--json").stdout, "the new route")

    def start_java(self, driver, op, topic, **fields):
        """A cold JVM can miss its client's deadlines, and gRPC's push consumer stalls if its assignment overtakes its start."""
        for tries_left in reversed(range(STARTS_MAX)):
            stalls = drivers.count_stalls(self.logs / "grpc", topic)
            try:
                client = drivers.Client(driver, op, topic, filter=FILTER, **fields)
            except drivers.SdkError:
                if not tries_left:
                    raise
            else:
                if drivers.count_stalls(self.logs / "grpc", topic) == stalls:
                    return client
        raise AssertionError(f"the SDK has stalled in {STARTS_MAX} starts")

    def start_grpc(self, op, topic, group, **fields):
        with self.starting:
            return self.start_java(self.grpc, op, topic, group=group, endpoints=";".join(self.cluster.addresses), **fields)


def remoting(op, site, topic, group, listener):
    if op == "pop":
        site.run_admin("setConsumeMode", "-c", "DefaultCluster", "-g", group, "-t", topic, "-m", "POP").check_returncode()
    site.start_java(site.remoting, op, topic, callback=listener, endpoints=site.namesrv, group=group)


def grpc_push(site, topic, group, listener):
    site.start_grpc("push", topic, group, callback=listener)


def grpc_simple(site, topic, group, listener):
    consumer = site.start_grpc("simple", topic, group, seconds=5)

    def handle(message):
        succeeds = listener(message) == "SUCCESS"
        with contextlib.suppress(drivers.SdkError):  # The handle of a skipped message is stale.
            consumer.call("ack" if succeeds else "change", ref=message["ref"], seconds=1)

    def receive():
        while True:
            try:
                for message in consumer.receive(1, LONG_LEASE_S):
                    in_background(handle, message)
            except drivers.SdkError:
                time.sleep(0.2)
            except RuntimeError:  # The driver has ended.
                return

    in_background(receive)


def library(site, topic, group, listener, **options):
    client = site.ledgermq.Client(site.namesrv, consumeFromWhere="CONSUME_FROM_FIRST_OFFSET", maxReconsumeTimes=0,
                                  pollNameServerInterval=1000, persistConsumerOffsetInterval=1000, rebalanceInterval=1000,
                                  idempotenceDir=site.logs / "idempotence")
    consumer = client.consumer(topic, group=group, tags=FILTER, **options)

    def handle(m):
        shown = {"id": m.id, "topic": m.topic, "body": m.text, "tag": m.tag, "keys": m.keys.split(), "properties": m.properties}
        if listener(shown) == "SUCCESS":
            m.ack()
        else:
            m.retry(1)

    def poll():
        while True:
            in_background(handle, *consumer.poll(1))

    in_background(poll)


@dataclass(frozen=True)
class Kind:
    name: str
    start: Callable
    pulls: bool = False  # Its progress is an offset, so a skip cannot promise that nothing comes again.
    blocks: str = ""  # What waits behind an unfinished message: its "key", or its "queue". Such a group keeps order.
    is_renewed: bool = False  # The delivering replica renews its leases, so they end soon after that replica dies.
    suspends: bool = False  # Its poison message fails again and again. With the others, the listener does not return.


KINDS = (
    Kind("java-concurrent", partial(remoting, "concurrent"), pulls=True),
    Kind("java-orderly", partial(remoting, "orderly"), pulls=True, blocks="queue", suspends=True),
    Kind("java-pop", partial(remoting, "pop")),
    Kind("grpc-simple", grpc_simple),
    Kind("grpc-push", grpc_push, is_renewed=True),
    Kind("grpc-fifo-simple", grpc_simple, blocks="key"),
    Kind("grpc-fifo-push", grpc_push, blocks="key", is_renewed=True),
    Kind("library-idempotent", partial(library, once="UNIQ_KEY"), pulls=True),
    Kind("library-orderly", partial(library, orderly=True), pulls=True, blocks="queue"),
    Kind("library-shared", partial(library, shared=True)),
    Kind("library-shared-orderly", partial(library, shared=True, orderly=True), blocks="key"),
)
LITE_PULL = Kind("java-lite-pull", partial(remoting, "litePull"), pulls=True, blocks="queue")
BROADCASTING = Kind("java-broadcasting", partial(remoting, "broadcasting"), pulls=True)
