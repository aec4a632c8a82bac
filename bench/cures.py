"""Section "relay" of bench/run.py: how fast a backlog is copied into more queues."""
import json
import os
import signal
import subprocess
import time

from measure import FULL, NODES, READY_WITHIN_S, end, mqperf, rawdisk, report, wiped

RELAYED = int(os.environ.get("RELAYED", "10000000" if FULL else "2000000"))
RELAYED_KIB = int(os.environ.get("RELAYED_KIB", RELAYED // 5))
BESIDE = "-t", "bench", "-c", "16", "-r", "2000"
LIMITED_RATE = 20000
RELAY_WITHIN_S = 600
KEYS = 128  # of the relay whose leader is killed; each has a producer
QUEUES = 8


def admin(c, *words):
    return json.loads(subprocess.check_output([os.path.join(c.bin, "mqadmin"), *words, "-n", c.namesrv, "--json"]))


def fill(c, count, size, *options):
    return mqperf(c, "produce", "-t", "narrow", "-q", str(QUEUES), "-s", str(size), "-c", "4", "-w", "4", "--batch", "200",
                  "-m", str(count), "--timeout", "60000", *options)[0]["messages"]


def highest(c, metric):
    return max(c.metrics(n, 10)[metric] for n in range(NODES))


def await_left(c, most, pause_s=0.1):
    """Returns when the relay has at most so many messages still to copy."""
    give_up = time.monotonic() + RELAY_WITHIN_S
    while (status := admin(c, "relayStatus")["relays"][0])["left"] > most:
        assert time.monotonic() < give_up, status
        time.sleep(pause_s)


def relay_beside_sends(c):
    """(seconds, row of the senders)"""
    load = subprocess.Popen([os.path.join(c.bin, "mqperf"), "produce", "-n", c.namesrv, "--json", "--quiet", "-d", "3600", *BESIDE],
                            stdout=subprocess.PIPE)
    try:
        begin = time.monotonic()
        admin(c, "relayTopic", "-s", "narrow", "-t", "wide", "-q", "64")
        await_left(c, 0)
        seconds = time.monotonic() - begin
    finally:
        end([load], signal.SIGINT)
    return seconds, json.loads(load.stdout.read())


def relay_of(count, size, disk_mb):
    c = wiped("relay")
    try:
        alone = mqperf(c, "produce", "-d", "3", *BESIDE)[0]
        count = fill(c, count, size, "--keys")
        log_bytes = highest(c, "ledgermq_log_bytes")
        seconds, beside = relay_beside_sends(c)
        written_mb = (highest(c, "ledgermq_log_bytes") - log_bytes) * NODES / 1e6
        copies = sum(q["maxOffset"] for q in admin(c, "topicStatus", "-t", "wide")["queues"])
        admin(c, "relayTopic", "-s", "narrow", "-t", "slowly", "-r", str(LIMITED_RATE))
        limited = mqperf(c, "produce", "-d", "3", *BESIDE)[0]
    finally:
        c.script("wipe")
    report.figure("%d of %d bytes" % (count, size), count / seconds, "msg/s", least=100000, mbPerSecond=written_mb / seconds,
                  rawDiskMbPerSecond=disk_mb)
    report.figure("%d bytes: copies missing or too many" % size, abs(copies - count), "", most=0)
    for name, row in ("alone", alone), ("beside %d/s" % LIMITED_RATE, limited), ("beside full speed", beside):
        report.figure("%d bytes: sends %s: p99" % (size, name), row["latencyMs"]["p99"], "ms", p50_ms=row["latencyMs"]["p50"])


def forget_places(acks):
    """Copies have other queues and offsets than were acknowledged. The first two lines stay: what each producer has sent."""
    with open(acks, "rb+") as f:
        f.truncate(len(f.readline() + f.readline()))


def relay_with_kill(count, size):
    """Each producer has one key. So a key is in order if its producer's copies are in one queue, and in order there."""
    c = wiped("relay")
    acks = os.path.join(c.run_dir, "acks")
    try:
        count = int(fill(c, count, size, "--keys", "--by-key", "-c", str(KEYS), "-w", "1", "--acks", acks))
        forget_places(acks)
        admin(c, "relayTopic", "-s", "narrow", "-t", "wide", "-q", "64")
        await_left(c, count // 2)
        c.kill("g0-n%d" % c.wait_leader(READY_WITHIN_S))
        assert c.wait_leader(READY_WITHIN_S) is not None, "no new leader"
        left = admin(c, "relayStatus")["relays"][0]["left"]
        await_left(c, 0)
        read = mqperf(c, "verify", "-t", "wide", "--acks", acks, check=False)
        assert read, "the copies could not be read"
    finally:
        c.script("wipe")
    v, name = read[-1], "%d bytes, leader killed: " % size
    report.figure(name + "left to the next", left, "messages", least=1, of=count)
    report.figure(name + "missing", count - (v["delivered"] - v["duplicates"] - v["phantom"]) + v["offsetGaps"], "messages", most=0)
    report.figure(name + "extra or damaged", v["duplicates"] + v["phantom"] + v["foreign"] + v["damaged"], "messages", most=0)
    report.figure(name + "out of order", v["orderProducer"], "messages", most=0)
    report.figure(name + "in several queues", v["scattered"], "keys", most=0, of=KEYS)


def relay():
    report.section("a backlog is relayed from %d queues into 64, beside 2,000 sends a second" % QUEUES)
    disk_mb = rawdisk(quiet=True)[NODES, 256 << 10]["mbPerSecond"]
    relay_of(RELAYED, 128, disk_mb)
    relay_of(RELAYED_KIB, 1024, disk_mb)
    relay_with_kill(RELAYED, 128)
    relay_with_kill(RELAYED_KIB, 1024)
