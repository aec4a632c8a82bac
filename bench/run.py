"""The figures of a group of three on one machine: README.md says what each means and how it is taken.

Load comes from mqperf; raw disk figures from rawdisk, taken anew for each section that is compared with them.
"""
import json
import os
import statistics
import subprocess
import sys
import time

import archiving
import cures
import dev_start
import distance
import finding
import failover
import fairness
import fairness_backlog
import fairness_groups
import grpc_rates
import instructions
import later
import limited
import owed
import pops
import prices
import reading
import redelivery
import sdk_failover
import secured
import timeline
from measure import MESSAGE_BYTES, NODES, OUT, PRODUCERS, RUNS, mqperf, produce, rawdisk, report, usage, wiped
from replicas import Cluster, programs

CONSUMED = 2000000
CONNECTIONS, WINDOW = 8, 64  # pipelined: 512 outstanding
IDLE_S = 12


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
        mqperf(c, "produce", "-t", "quiet", "-m", "1")
        idle = json.loads(subprocess.run([os.path.join(programs(), "consume"), c.namesrv, "quiet", "idle", "0", "idle"],
                                         check=True, stdout=subprocess.PIPE).stdout)
        report.figure("library idle: memory of its own", idle["anonymousKib"], "KiB")
    finally:
        c.script("wipe")


# ---- idle ----------------------------------------------------------------------------------------------------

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


SECTIONS = {"disk": lambda: (report.section("raw disk, write + fdatasync"), rawdisk()), "closed": closed,
            "pipelined": pipelined, "transactions": later.transactions, "tls": secured.tls,
            "instructions": instructions.section, "timeline": timeline.section,
            "consume": consume, "pop": pops.pop, "grpc": grpc_rates.grpc, "backlog": prices.backlog, "cold": reading.cold,
            "fanout": reading.fanout, "owed": owed.section, "relay": cures.relay, "find": finding.section,
            "redelivery": redelivery.section,
            "fairness": lambda: fairness.section(fairness.PAIRS | fairness_groups.PAIRS | fairness_backlog.PAIRS),
            "failover": failover.failover, "restarts": failover.restarts, "sdk-failover": sdk_failover.section,
            "idle": idle, "dev": dev_start.section, "limited": limited.section,
            "archive": archiving.archive, "sites": distance.sites}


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
