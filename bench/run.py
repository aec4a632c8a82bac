"""The figures of a group of three on one machine: README.md says what each means and how it is taken.

Load comes from mqperf; raw disk figures from rawdisk, taken anew for each section that is compared with them.
"""
import json
import os
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import time

import archiving
import backups
import before
import cures
import definitions
import dev_start
import distance
import finding
import growing
import failover
import filters
import grpc_rates
import imports
import instructions
import kills
import later
import limited
import lists
import lite
import owed
import piping
import pops
import prices
import scrapes
import pushes
import quotas
import reading
import sdk_failover
import simple_consumers
import many_groups
import scrubbing
import search
import secured
import signatures
import spools
import switches
import timeline
import topics
import traces
import verbs
import watching
import years
from measure import (FULL, LOG_GIB, MESSAGE_BYTES, NODES, OUT, PRODUCERS, READY_WITHIN_S, RUNS, end, mqperf, produce, rawdisk,
                     report, usage, wiped)
from replicas import Cluster, programs

BUSY_SECONDS = int(os.environ.get("BUSY_SECONDS", "600" if FULL else "60"))
BUSY_LOOPS = int(os.environ.get("BUSY_LOOPS", "16"))
CONSUMED = 2000000
CONNECTIONS, WINDOW = 8, 64  # pipelined: 512 outstanding
IDLE_S = 12


def delete():
    report.section("a topic of 100 million messages is deleted (the state alone)")
    for queues in (16, 65536):
        line = subprocess.run([os.path.join(programs(), "deletetopic"), "-d", OUT, "-q", str(queues)], check=True,
                              stdout=subprocess.PIPE, text=True).stdout
        turn = json.loads(line)
        report.figure("%d queues: turn that deletes it" % queues, 1000 * turn["deletionMs"], "us of processor time")
        report.figure("%d queues: longest turn after it" % queues, 1000 * turn["longestTurnMs"], "us of processor time")


# ---- throughput ----------------------------------------------------------------------------------------------

def throughput(name, connections, window, ceiling_of):
    """Raw disk and cluster in turns, so that both have seen the same neighbours."""
    report.section(name)
    c = wiped(name)
    rows, ceilings = [], []
    try:
        produce(c, connections, window)
        for _ in range(RUNS):
            ceilings.append(ceiling_of(rawdisk(quiet=True)))
            rows.append(produce(c, connections, window))
    finally:
        c.script("wipe")
    rates = [r["messagesPerSecond"] for r in rows]
    ceiling = statistics.median(ceilings)
    report.figure("messages", rates, "msg/s", ratioToDisk=statistics.median(rates) / ceiling)
    report.figure("raw disk ceiling", ceilings, "msg/s")
    for q in ("p50", "p99", "p999"):
        report.figure("latency " + q, [r["latencyMs"][q] for r in rows], "ms")
    return statistics.median(rates)


def closed_ceiling(disk):
    """All producers wait for one sync: three replicas sync a block of 64 messages each in the same time."""
    return disk[3, 65536]["syncsPerSecond"] / 3 * PRODUCERS


def pipelined_ceiling(disk):
    """Blocks of 256 KiB on three replicas at a time, nothing but message bodies in them."""
    return disk[3, 262144]["mbPerSecond"] * 1e6 / 3 / MESSAGE_BYTES


def closed():
    return throughput("closed loop, %d producers" % PRODUCERS, PRODUCERS, 1, closed_ceiling)


def pipelined():
    return throughput("pipelined, %d outstanding" % (CONNECTIONS * WINDOW), CONNECTIONS, WINDOW, pipelined_ceiling)


def half():
    """Latency when the cluster is not saturated: the number of closed-loop producers that gives half the full rate."""
    report.section("half load")
    c = wiped("half")
    try:
        full = produce(c, PRODUCERS, 1)["messagesPerSecond"]
        tried = {}
        for producers in (1, 2, 4, 8, 16, 32):
            tried[producers] = produce(c, producers, 1)["messagesPerSecond"]
            if tried[producers] > full:
                break
        best = min(tried, key=lambda p: abs(tried[p] - full / 2))
        rows = [produce(c, best, 1) for _ in range(RUNS)]
    finally:
        c.script("wipe")
    report.figure("rate with %d producers" % best, [r["messagesPerSecond"] for r in rows], "msg/s",
                  ofFull=statistics.median(r["messagesPerSecond"] for r in rows) / full)
    for q in ("p50", "p99", "p999"):
        report.figure("latency " + q, [r["latencyMs"][q] for r in rows], "ms")


# ---- consuming -----------------------------------------------------------------------------------------------

def consume():
    """Programs that do nothing with their messages, from a log in the page cache; one broker and the client share the machine."""
    report.section("consuming, %d messages of %d bytes" % (CONSUMED, MESSAGE_BYTES))
    c = Cluster(os.path.join(OUT, "run-consume"), nodes=1)

    def run(group, how):
        return json.loads(subprocess.run([os.path.join(programs(), "consume"), c.namesrv, "warm", group, str(CONSUMED * 9 // 10), how],
                                         check=True, stdout=subprocess.PIPE).stdout)

    c.script("wipe")
    c.script("start")
    try:
        mqperf(c, "produce", "-t", "warm", "-s", str(MESSAGE_BYTES), "-q", "4", "-c", "4", "-w", "256", "-m", str(CONSUMED))
        run("first", "poll")  # brokers write past the page cache, so the first reader reads the disk
        for how in ("listener", "batch", "poll"):
            rows = [run("%s-%d" % (how, i), how) for i in range(RUNS)]
            report.figure(how, [r["messagesPerSecond"] for r in rows], "msg/s",
                          processorUs=statistics.median(r["processorUsPerMessage"] for r in rows))
        mqperf(c, "produce", "-t", "keys", "-q", "1", "-m", "1")
        keys = json.loads(subprocess.run([os.path.join(programs(), "keys"), c.namesrv, "keys"], check=True, stdout=subprocess.PIPE).stdout)
        report.figure("one queue in order, 1 ms each message", keys["byQueue"], "msg/s")
        report.figure("the same, in order by key: %d keys" % keys["keys"], keys["byKey"], "msg/s")
        report.figure("by key, times as fast", keys["ratio"], "", least=8)
        mqperf(c, "produce", "-t", "quiet", "-m", "1")
        idle = json.loads(subprocess.run([os.path.join(programs(), "consume"), c.namesrv, "quiet", "idle", "0", "idle"],
                                         check=True, stdout=subprocess.PIPE).stdout)
        report.figure("library idle: memory of its own", idle["anonymousKib"], "KiB")
    finally:
        c.script("wipe")


def busy():
    report.section("%d busy loops beside the cluster for %d s" % (BUSY_LOOPS, BUSY_SECONDS))
    c = wiped("busy")
    loops = []

    def term():
        return max(c.metrics(n, 10).get("ledgermq_term", 0) for n in range(NODES))

    try:
        before = term()
        loops = [subprocess.Popen(["sh", "-c", "while :; do :; done"]) for _ in range(BUSY_LOOPS)]
        rows = {r["what"]: r for r in mqperf(c, "run", "-t", "busy", "-c", "8", "-w", "1", "-s", "256", "-d", str(BUSY_SECONDS),
                                            "--timeout", "20000", "--gap-ms", "100")}
        end(loops, signal.SIGKILL)
        v, p = rows["verify"], rows["produce"]
        report.figure("elections (all of them needless)", term() - before, "")
        report.figure("longest gap between acks", max([g["length"] for g in p["gapsMs"]], default=0), "ms")
        report.figure("acknowledged", v["acked"], "messages", perSecond=p["messagesPerSecond"], lost=v["lost"], failed=p["failed"])
    finally:
        end([x for x in loops if x.poll() is None], signal.SIGKILL)
        c.script("wipe")


# ---- idle and start ------------------------------------------------------------------------------------------

def idle():
    report.section("idle")
    c = wiped("idle")
    try:
        for state in ("empty", "after 100,000 messages"):
            if state != "empty":
                mqperf(c, "produce", "-t", "idle", "-c", "8", "-w", "8", "-m", "100000")
            time.sleep(IDLE_S)
            names = ["namesrv"] + ["g0-n%d" % n for n in range(NODES)]
            before = {n: usage(c.pid(n)) for n in names}
            begin = time.monotonic()
            time.sleep(IDLE_S)
            took = time.monotonic() - begin
            after = {n: usage(c.pid(n)) for n in names}
            for who, of in (("nameserver", names[:1]), ("broker, the largest of three", names[1:])):
                report.figure("%s: %s" % (state, who), max(after[n][0] for n in of), "MiB",
                              cpuPercentOfOneCore=max(after[n][1] - before[n][1] for n in of) / took * 100)
    finally:
        c.script("wipe")


def outstanding():
    """Both followers stand still for a moment, so that every send of the window waits at the leader."""
    report.section("outstanding: %d sends of %d bytes wait" % (PRODUCERS * 512, MESSAGE_BYTES))
    c = wiped("outstanding")
    load = None
    try:
        mqperf(c, "produce", "-t", "outstanding", "-c", "8", "-w", "8", "-m", "10000")
        leader = c.wait_leader(READY_WITHIN_S)
        followers = ["g0-n%d" % n for n in range(NODES) if n != leader]
        before = usage(c.pid("g0-n%d" % leader))[0]
        load = subprocess.Popen([os.path.join(programs(), "mqperf"), "produce", "-n", c.namesrv, "-t", "outstanding", "--quiet",
                                 "-s", str(MESSAGE_BYTES), "-c", str(PRODUCERS), "-w", "512", "-d", "2"], stdout=subprocess.DEVNULL)
        time.sleep(0.2)
        for name in followers:
            c.signal(name, signal.SIGSTOP)
        resident = []
        while len(resident) < 3 or resident[-1] > resident[-3]:
            time.sleep(0.1)
            resident.append(usage(c.pid("g0-n%d" % leader))[0])
        for name in followers:
            c.signal(name, signal.SIGCONT)
        load.wait()
        report.figure("the leader's resident memory", resident[-1], "MiB", before=before)
    finally:
        end([load] if load and load.poll() is None else [], signal.SIGKILL)
        c.script("wipe")


def start_brokers(c):
    """Start all brokers at once with the settings cluster.sh wrote; (processes, ms until each said it is ready)."""
    begin = time.monotonic()
    brokers = [subprocess.Popen([os.path.join(c.bin, "mqbroker"), "-c", os.path.join(c.run_dir, "g0-n%d.conf" % n)],
                                stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
               for n in range(NODES)]
    ready = {}
    try:
        while len(ready) < NODES:
            for n in range(NODES):
                if n not in ready and (c.http(n, "/readyz", 0.5) or "").strip() == "ok":
                    ready[n] = (time.monotonic() - begin) * 1e3
            if time.monotonic() - begin > READY_WITHIN_S:
                raise RuntimeError("brokers are not ready after %d s" % READY_WITHIN_S)
            time.sleep(0.001)
    except BaseException:
        end(brokers, signal.SIGKILL)
        raise
    return brokers, list(ready.values())


def start_namesrv(c):
    """(process, ms until it accepts connections)"""
    host, port = c.namesrv.split(":")
    begin = time.monotonic()
    p = subprocess.Popen([os.path.join(c.bin, "mqnamesrv"), "-D", "listenPort=" + port, "-D", "listenHost=" + host, "-D",
                          "kvConfigPath=" + os.path.join(c.run_dir, "kvConfig.json")],
                         stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    while time.monotonic() < begin + READY_WITHIN_S:
        try:
            socket.create_connection((host, int(port)), 1).close()
            break
        except OSError:
            time.sleep(0.0005)
    return p, (time.monotonic() - begin) * 1e3


def ready():
    report.section("start")
    c = wiped("ready")
    namesrv = None
    brokers = []
    try:
        c.script("stop")
        names, first, all_of = [], [], []
        for _ in range(RUNS):
            namesrv, ms = start_namesrv(c)
            names.append(ms)
            for n in range(NODES):
                shutil.rmtree(os.path.join(c.run_dir, "g0-n%d" % n))
            brokers, times = start_brokers(c)
            first.append(min(times))
            all_of.append(max(times))
            end(brokers + [namesrv], signal.SIGTERM)
        report.figure("nameserver accepts", names, "ms")
        report.figure("empty directories: first replica ready", first, "ms")
        report.figure("empty directories: all replicas ready", all_of, "ms")

        namesrv, _ = start_namesrv(c)
        brokers, _ = start_brokers(c)
        body = 16384
        mqperf(c, "produce", "-t", "fill", "-s", str(body), "-c", "8", "-w", "8", "--timeout", "60000", "-m",
               str(int(LOG_GIB * (1 << 30) / (body + 300)) + 1))
        one, group = [], []
        for _ in range(RUNS):
            end(brokers[:1], signal.SIGKILL)
            begin = time.monotonic()
            brokers[0] = subprocess.Popen([os.path.join(c.bin, "mqbroker"), "-c", os.path.join(c.run_dir, "g0-n0.conf")],
                                          stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            while (c.http(0, "/readyz", 0.5) or "").strip() != "ok" and time.monotonic() < begin + READY_WITHIN_S:
                time.sleep(0.001)
            one.append((time.monotonic() - begin) * 1e3)
            time.sleep(1)
        for _ in range(RUNS):
            end(brokers, signal.SIGKILL)
            brokers, times = start_brokers(c)
            group.append(max(times))
            time.sleep(1)
        gib = max(c.metrics(n).get("ledgermq_log_bytes", 0) for n in range(NODES)) / (1 << 30)
        report.figure("kill -9 of one with %.1f GiB of log: ready" % gib, one, "ms")
        report.figure("kill -9 of all with %.1f GiB of log: all ready" % gib, group, "ms")
    finally:
        end([p for p in brokers + ([namesrv] if namesrv else []) if p.poll() is None], signal.SIGKILL)
        c.script("wipe")


SECTIONS = {"disk": lambda: (report.section("raw disk, write + fdatasync"), rawdisk()), "closed": closed,
            "pipelined": pipelined, "half": half, "consume": consume, "pop": pops.pop, "lite": lite.lite,
            "failover": failover.failover, "restarts": failover.restarts,
            "mqadmin": verbs.verbs, "definitions": definitions.section, "pipes": piping.section, "find": finding.section,
            "import": imports.section,
            "push": pushes.push, "consumers": kills.consumers, "order": kills.order, "busy": busy, "idle": idle,
            "outstanding": outstanding, "ready": ready, "dev": dev_start.section,
            "delete": delete, "transactions": later.transactions, "halves": later.halves,
            "timers": later.timers, "topics": topics.topics, "many-topics": topics.many_topics,
            "archive": archiving.archive, "scrubbing": scrubbing.section, "sites": distance.sites, "static": growing.section,
            "catalogue": many_groups.section, "revocations": many_groups.revocations,
            "join": years.join, "soak": years.soak,
            "replace": years.replace, "search": search.search, "keyed": search.keyed, "scrapes": scrapes.scrapes,
            "sql": filters.sql, "batching": filters.batching, "lists": lists.lists, "console": watching.console,
            "relay": cures.relay, "waiting": cures.waiting, "scaling": cures.scaling, "spool": spools.spool,
            "sdk-failover": sdk_failover.section, "grpc": grpc_rates.grpc, "grpc-idle": grpc_rates.idle,
            "tls": secured.tls, "storm": secured.storm, "limited": limited.section, "quotas": quotas.section,
            "signatures": signatures.signatures, "backup": backups.backup, "switch": switches.section,
            "durability": prices.durability, "backlog": prices.backlog, "trace": traces.trace, "before": before.before,
            "simple-consumer": simple_consumers.section, "fanout": reading.fanout, "cold": reading.cold,
            "owed": owed.section, "instructions": instructions.section, "timeline": timeline.section}


def main():
    wanted = sys.argv[1:] or list(SECTIONS)
    for name in wanted:
        if name not in SECTIONS:
            sys.exit("bench: no section \"%s\"; there are: %s" % (name, " ".join(SECTIONS)))
    cpu = next((line.split(":", 1)[1].strip() for line in open("/proc/cpuinfo") if line.startswith("model name")), "?")
    report.say("%s, %d cores, %s, kernel %s" % (time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime()), os.cpu_count(), cpu,
                                                os.uname().release))
    for name in wanted:
        SECTIONS[name]()
    report.say("\nas JSON: %s" % os.path.join(OUT, "results.jsonl"))
    if report.missed:
        report.say("\n%d figures miss their limits:" % len(report.missed))
        for text in report.missed:
            report.say("  " + text)
        sys.exit(1)
    report.say("every figure keeps its limits")


if __name__ == "__main__":
    main()
