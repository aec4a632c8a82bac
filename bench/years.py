"""Sections of bench/run.py about a group that lives long: a blank replica joins it, all its replicas are replaced, and nothing
grows while its log forgets."""
import json
import os
import pathlib
import shutil
import signal
import statistics
import subprocess
import time

from kills import say_kept
from measure import (FULL, LOG_GIB, MESSAGE_BYTES, NODES, READY_WITHIN_S, RUN_SECONDS, end, mqperf, rawdisk, report, usage,
                     wait_ready, wiped)

JOIN_RATE = int(os.environ.get("JOIN_RATE", "20000"))
EXTRA = os.environ.get("EXTRA", "")
JOIN_WITHIN_S = 60 + 20 * LOG_GIB  # the load fills the disk meanwhile
ELECTION_MS = 600  # the longest election timeout
REPLACE_WITHIN_S = 120
SOAK_MINUTES = float(os.environ.get("SOAK_MINUTES", "30" if FULL else "5"))
SOAK_LOG = os.environ.get("SOAK_LOG", "2g")
SOAK_ROUNDS = 12
STORED_BYTES = MESSAGE_BYTES + 220  # of a message in the log, about
LOAD = ("-t", "years", "-s", str(MESSAGE_BYTES), "-c", "8", "-w", "64", "--timeout", "60000")
MIB, GIB = 1 << 20, 1 << 30


def wait_for(condition, what, within_s):
    until = time.monotonic() + within_s
    while not condition():
        if time.monotonic() > until:
            raise RuntimeError("not within %d s: %s" % (within_s, what))
        time.sleep(0.2)


def a_follower(c):
    return (c.wait_leader(READY_WITHIN_S) + 1) % NODES


def term(c):
    return max(c.metrics(n).get("ledgermq_term", 0) for n in range(NODES))


def under_load(c, work, *options, rate=JOIN_RATE):
    """What producers saw while work() ran. rate 0: as many messages as can be."""
    load = subprocess.Popen([os.path.join(c.bin, "mqperf"), "produce", "-n", c.namesrv, *LOAD, "-r", str(rate), "-d", "1000000",
                             "--json", "--quiet", *options], stdout=subprocess.PIPE)
    try:
        work()
    finally:
        end([load], signal.SIGTERM)
    return json.load(load.stdout)


# ---- join ----------------------------------------------------------------------------------------------------

def has_caught_up(c, n):
    """It counts in majorities, and has applied what was committed a moment ago."""
    committed = c.metrics((n + 1) % NODES).get("ledgermq_log_committed_index", float("inf"))
    time.sleep(0.1)  # the moment
    m = c.metrics(n)
    return m.get("ledgermq_joined") == 1 and m["ledgermq_log_applied_index"] >= committed


def join_once(c, way, disk_mb_per_s):
    usual = under_load(c, lambda: time.sleep(RUN_SECONDS))
    n, term_before = a_follower(c), term(c)
    log_bytes = c.metrics(n)["ledgermq_log_bytes"]
    c.kill("g0-n%d" % n, signal.SIGTERM)
    shutil.rmtree(os.path.join(c.run_dir, "g0-n%d" % n))
    os.sync()  # a new machine has no gigabytes to delete

    def joins():
        c.script("restart-dead")
        wait_for(lambda: has_caught_up(c, n), "n%d catches up %s" % (n, way), JOIN_WITHIN_S)

    meanwhile = under_load(c, joins)
    seconds, p99_ms = meanwhile["seconds"], meanwhile["latencyMs"]["p99"]
    report.figure(way + ": time", seconds, "s", gib=log_bytes / GIB, ratioToDisk=log_bytes / 1e6 / seconds / disk_mb_per_s)
    report.figure(way + ": producers keep", meanwhile["messagesPerSecond"] / JOIN_RATE, "of their rate", least=0.85,
                  before=usual["messagesPerSecond"] / JOIN_RATE)
    report.figure(way + ": p99", p99_ms / usual["latencyMs"]["p99"], "times the usual", most=2, ms=float(p99_ms))
    report.figure(way + ": sends failed", meanwhile["failed"], "messages", most=0)
    report.figure(way + ": elections", term(c) - term_before, "", most=0)


def join():
    report.section("a blank replica joins %g GiB of log while %d msg/s go on" % (LOG_GIB, JOIN_RATE))
    disk_mb_per_s = rawdisk(quiet=True)[1, 262144]["mbPerSecond"]
    report.figure("raw disk, one stream of 256 KiB", disk_mb_per_s, "MB/s")
    c = wiped("join", extra=EXTRA)
    try:
        mqperf(c, "produce", *LOAD, "-m", str(int(LOG_GIB * GIB / STORED_BYTES)))
        join_once(c, "by the log", disk_mb_per_s)
        c.script("stop")
        c.env["EXTRA"] += " cleanResourceInterval=1000 logMaxBytes=%d" % (LOG_GIB * GIB)
        c.script("start")
        under_load(c, lambda: wait_for(lambda: all(c.metrics(n).get("ledgermq_log_begin_index", 0) > 1 for n in range(NODES)),
                                       "the log forgets its beginning", READY_WITHIN_S))
        os.sync()
        join_once(c, "by a snapshot", disk_mb_per_s)
    finally:
        c.script("wipe")


# ---- replace -------------------------------------------------------------------------------------------------

def load_goes_on(c):
    """Returns when the leader has stored some thousand more messages."""
    leader = c.wait_leader(READY_WITHIN_S)
    wanted = c.metrics(leader)["ledgermq_log_bytes"] + 16 * MIB
    wait_for(lambda: c.metrics(leader).get("ledgermq_log_bytes", 0) >= wanted, "messages are stored", READY_WITHIN_S)


def replace_one(c, old):
    """Returns how many seconds it took. The old store stays: to delete it would hold up the disk that all share here."""
    begin = time.monotonic()
    c.members.remove(old)
    peer = c.add_node()
    c.script("restart-dead")
    subprocess.run([os.path.join(c.bin, "mqadmin"), "replaceReplica", "-n", c.namesrv, "-g", "RaftNode00", "-a", peer,
                    "-r", "n%d" % old, "-w", str(REPLACE_WITHIN_S)], check=True, stdout=subprocess.DEVNULL)
    wait_for(lambda: c.pid("g0-n%d" % old) is None, "n%d ends" % old, READY_WITHIN_S)
    return time.monotonic() - begin


def replace():
    report.section("all three replicas are replaced, one after another, under full load")
    c = wiped("replace", extra=EXTRA)
    acks = os.path.join(c.run_dir, "acks")
    seconds = []

    def replace_all():
        for old in range(NODES):
            load_goes_on(c)
            seconds.append(replace_one(c, old))
        load_goes_on(c)

    try:
        sent = under_load(c, replace_all, "--acks", acks, rate=0)
        stored = mqperf(c, "verify", "-t", "years", "--acks", acks, check=False)[-1]
    finally:
        c.script("wipe")
    report.figure("one replacement", seconds, "s")
    report.figure("longest gap between acks", sent["longestGapMs"], "ms", most=ELECTION_MS)
    say_kept({"produce": sent, "verify": stored})


# ---- soak ----------------------------------------------------------------------------------------------------

def restart_ms(c, n):
    c.kill("g0-n%d" % n)
    begin = time.monotonic()
    c.script("restart-dead")
    wait_ready(c)
    return (time.monotonic() - begin) * 1e3


def files_mib(c, n, pattern):
    return sum(p.stat().st_size for p in pathlib.Path(c.run_dir, "g0-n%d" % n).glob(pattern)) / MIB


def say_flat(name, values, unit, noise):
    """The last quarter of the rounds against the second: in the first, log and tables fill."""
    quarter = len(values) // 4
    early = statistics.median(values[quarter:2 * quarter])
    report.figure(name + " at the end", statistics.median(values[-quarter:]), unit, most=1.1 * early + noise,
                  rounds=[round(v) for v in values])


def soak():
    """One follower is killed after each round. The others run throughout: theirs are the sizes."""
    report.section("%g minutes at full rate with logMaxBytes=%s" % (SOAK_MINUTES, SOAK_LOG))
    c = wiped("soak", extra="cleanResourceInterval=1000 logMaxBytes=%s %s" % (SOAK_LOG, EXTRA))
    sends, resident, start, lmdb, index, log = [], [], [], [], [], []
    try:
        victim = a_follower(c)
        others = [n for n in range(NODES) if n != victim]
        for _ in range(SOAK_ROUNDS):
            sends += mqperf(c, "produce", *LOAD, "-d", str(max(1, round(SOAK_MINUTES * 60 / SOAK_ROUNDS))))
            resident.append(max(usage(c.pid("g0-n%d" % n))[0] for n in others))
            start.append(restart_ms(c, victim))
            time.sleep(3)  # retention removes its last files
            lmdb.append(max(files_mib(c, n, "state/*.mdb") for n in others))
            index.append(max(files_mib(c, n, "state/index/*") for n in others))
            log.append(max(c.metrics(n)["ledgermq_log_disk_bytes"] for n in others) / MIB)
    finally:
        c.script("wipe")
    report.figure("messages", [s["messagesPerSecond"] for s in sends], "msg/s", inAll=int(sum(s["messages"] for s in sends)))
    say_flat("resident memory", resident, "MiB", noise=4)
    say_flat("LMDB", lmdb, "MiB", noise=1)
    say_flat("index files", index, "MiB", noise=256)  # one file
    say_flat("log files", log, "MiB", noise=64)
    say_flat("start after kill -9", start, "ms", noise=200)
