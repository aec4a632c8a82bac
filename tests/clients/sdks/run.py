#!/usr/bin/env python3
"""Runs RocketMQ 5's unmodified SDKs through the jobs of jobs.py: see README.md."""

import argparse
import itertools
import os
import shutil
import subprocess
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

import clusters
import drivers
import jobs
from drivers import FEATURES, HERE, OUT, Client, SdkError, guard

SERVERS = {"ledgermq": clusters.LedgerMQ, "nginx": clusters.BehindNginx, "proxy": clusters.Proxied, "apache": clusters.Apache,
           "dev": clusters.Dev}
SPECIAL_CLUSTERS = {"own": clusters.LedgerMQ, "secured": clusters.Secured,
                    "two groups": lambda logs: clusters.LedgerMQ(logs, groups=2, replicas=1)}
SPECIAL_CLUSTERS["own pair"] = SPECIAL_CLUSTERS["two groups"]
LOGS = OUT / "logs"
START_EVERY_S = 0.3  # Spreads the starts of the jobs, because an SDK gives each call only 3 s.
FIRST_PROGRAM_S = guard(60)
WARM_UP_TRIES = 3
STALLS_MAX = 3
numbers = itertools.count()
starting = threading.Semaphore(4)  # Limits the clients that start at once, which is the costly part of a job.


class Heard:
    """The deliveries to one listener. `succeeds` says what it answers."""

    def __init__(self, succeeds):
        self.succeeds, self.begun, self.done = succeeds, [], []

    def __call__(self, message):
        self.begun.append(message | {"at": time.time()})
        verdict = "SUCCESS" if self.succeeds(message) else "FAILURE"
        self.done.append(message)
        return verdict


class Job:
    """Makes a job's topics, groups and clients."""

    def __init__(self, name, driver, server, servers, logs):
        self.name, self.driver, self.sdk, self.server, self.servers, self.logs = name, driver, driver.sdk, server, servers, logs
        self.behind_proxy, self.ended = server in {"proxy", "apache"}, False

    def has(self, feature):
        return feature in FEATURES[self.sdk]

    def topic(self, kind="NORMAL", queues=4):
        name = f"{self.sdk}-{self.name}-{next(numbers)}"
        self.servers.add_topic(name, kind, queues)
        return name

    def group(self, **config):
        name = f"{self.sdk}-{self.name}-{next(numbers)}"
        self.servers.add_group(name, **config)
        return name

    def client(self, kind, topic, **fields):
        # Go's push consumer asks only its configured endpoints for assignments, and stops while they are down.
        count = 3 if (self.sdk, kind, self.name) == ("go", "push", "leader_kill") else 1
        endpoints = self.servers.addresses_for(self.sdk)[:count]
        with starting:
            return Client(self.driver, kind, topic, endpoints=";".join(endpoints), **fields)

    def producer(self, topic, **fields):
        return self.client("producer", topic, **fields)

    def simple(self, topic, group, seconds=5, **fields):
        if self.sdk == "rust" and self.behind_proxy:
            seconds += 1  # Its deadline equals its poll time, and Apache's proxy wants 5 s to be left.
        return self.client("simple", topic, group=group, seconds=seconds, **fields)

    def push(self, topic, group, succeeds=lambda _: True, **fields):
        heard, stalls = Heard(succeeds), drivers.count_stalls(self.logs, topic)
        heard.client = self.client("push", topic, group=group, callback=heard, **fields)
        if stalls < drivers.count_stalls(self.logs, topic) <= STALLS_MAX:
            print(f"{self.server} {self.sdk} {self.name}: the SDK has stalled in its start, so another consumer starts")
            return self.push(topic, group, succeeds, **fields)
        return heard

    def poll(self, topic, group):
        """Like push(), with a simple consumer that tries again after an error."""
        heard, consumer = Heard(lambda _: True), self.simple(topic, group)

        def consume():
            while not self.ended:
                try:
                    for message in consumer.receive(invisible_s=10):
                        heard(message)
                        consumer.ack(message)
                except SdkError:
                    time.sleep(0.1)

        threading.Thread(target=consume, daemon=True).start()
        return heard


def report(title, logs, function, *args):
    """Runs the function, prints its outcome, and returns whether it has passed."""
    began, failure = time.monotonic(), ""
    try:
        function(*args)
    except Exception as error:
        lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == jobs.__file__]
        failure = f" {type(error).__name__}: {error!s:.600} (jobs.py lines {lines}, logs in {logs})"
    print(f"{'FAIL' if failure else 'PASS'} {title} ({time.monotonic() - began:.0f} s){failure}\n", end="", flush=True)
    return not failure


def run_job(function, job):
    try:
        function(job)
    finally:
        job.ended = True


def warm_up(sdk, server, servers):
    """Returns a driver that has sent and received. A JVM can miss an SDK's deadline while it loads its classes."""
    logs = LOGS / f"{server}-{sdk}"
    job = Job("warm", drivers.Driver(sdk, logs), server, servers, logs)
    topic = job.topic()
    for _ in range(WARM_UP_TRIES):
        try:
            job.producer(topic).send("first")
            job.simple(topic, job.group()).receive()
            break
        except (SdkError, TimeoutError, RuntimeError) as error:
            print(f"{server} {sdk} warms up: {error!s:.300}")
    return job


def plan(warm, names, shared):
    """Yields (function, job) for one SDK and server, and starts the clusters that they need."""
    for function in jobs.JOBS:
        if (names and function.__name__ not in names) or function.needs not in {None, *FEATURES[warm.sdk]}:
            continue
        if warm.behind_proxy and (function.cluster or function.needs == "lite simple"):  # Apache's proxy lacks that client type.
            continue
        if warm.server == "dev" and function.__name__ not in clusters.Dev.JOBS:
            continue
        # nginx refuses the retries of Go's producer, which have two authorization headers.
        if warm.server == "nginx" and (function.cluster or (warm.sdk, function.__name__) == ("go", "limits")):
            continue
        if function.cluster in {"own", "own pair"} or (function.cluster and function.cluster not in shared):
            shared[function.cluster] = SPECIAL_CLUSTERS[function.cluster](LOGS)
        yield function, Job(function.__name__, warm.driver, warm.server, shared.get(function.cluster, warm.servers), warm.logs)


def first_program(sdk, logs):
    """It prints its own message, but none that an earlier program has acknowledged, and then exits by itself."""
    with drivers.spawn(sdk, "hello", logs) as process:
        try:
            jobs.equal((process.communicate(timeout=FIRST_PROGRAM_S)[0], process.returncode), ("hello, ledger\n", 0))
        finally:
            process.kill()


def run_first_programs(sdks):
    logs = LOGS / "quick-start"
    env = os.environ | {"RUN_DIR": str(logs), "PORT_BASE": "0"}

    def quick_start(command):
        subprocess.run([HERE.parents[2] / "deploy/fast-try.sh", command], env=env, stdout=subprocess.DEVNULL, check=True)

    try:
        quick_start("start")
        return [report(f"ledgermq {sdk} first_program", logs / sdk, first_program, sdk, logs / sdk) for sdk in sdks]
    finally:
        quick_start("stop")


def run_all(pairs, names):
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)
    started = {server: SERVERS[server](LOGS) for server in {server for _, server in pairs}}
    warmed, shared = [warm_up(sdk, server, started[server]) for sdk, server in pairs], {}
    planned = sorted((each for warm in warmed for each in plan(warm, names, shared)), key=lambda each: jobs.JOBS.index(each[0]))
    selected = {job.name for _, job in planned} | ({"first_program"} if "ledgermq" in started else set())
    if idle := set(names or ()) - selected:
        sys.exit(f"These jobs run with none of the chosen SDKs and servers: {', '.join(sorted(idle))}.")
    with ThreadPoolExecutor(len(planned) or 1) as pool:
        runs = []
        for function, job in planned:
            runs.append(pool.submit(report, f"{job.server} {job.sdk} {job.name}", job.logs, run_job, function, job))
            time.sleep(START_EVERY_S)
            with starting:  # On a busy machine, the jobs start more slowly.
                pass
        results = []
        if "ledgermq" in started and (not names or "first_program" in names):
            results = run_first_programs([sdk for sdk, server in pairs if server == "ledgermq"])
        return results + [run.result() for run in runs]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sdks", nargs="*", metavar="SDK", help=f"some of {', '.join(FEATURES)}; default: all")
    parser.add_argument("--server", choices=SERVERS, help="default: ledgermq, and proxy and dev for Java")
    parser.add_argument("--job", action="append", choices=["first_program", *(job.__name__ for job in jobs.JOBS)])
    parser.add_argument("--build", action="store_true", help="only download and compile")
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args()
    sdks = args.sdks or list(FEATURES)
    for unknown in set(sdks) - FEATURES.keys():
        parser.error(f"unknown SDK {unknown}; there are {', '.join(FEATURES)}")
    pairs = [(sdk, args.server or "ledgermq") for sdk in sdks]
    if "java" in sdks and not args.server:
        pairs += [("java", "proxy"), ("java", "dev")]
    if not args.isolated:
        for sdk in sdks:
            drivers.build(sdk)
        if any(server in {"proxy", "apache"} for _, server in pairs):
            clusters.launcher.fetch(clusters.launcher.PROXY)
        if not args.build:
            os.execvp("unshare", drivers.isolated(__file__, "--isolated", *sys.argv[1:]))
        return
    try:
        results = run_all(pairs, args.job)
    finally:
        clusters.brokers.end_processes()
    print(f"{sum(results)} passed, {results.count(False)} failed")
    sys.exit(not results or not all(results))


if __name__ == "__main__":
    main()
