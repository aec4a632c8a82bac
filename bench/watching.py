"""Section "console" of bench/run.py: memory and speed of mqconsole, and what being watched costs the brokers."""
import contextlib
import http.client
import os
import signal
import statistics
import threading
import time

from lists import GROUPS, TOPICS, fill
from measure import NODES, OUT, PRODUCERS, RUNS, mqperf, report, usage, wiped
from replicas import programs

from brokers import Client, end_processes, until  # isort: skip; lists.py has said where it is
import console as harness

LOAD_S, QUIET_S = 4, 10
PATHS = ("/overview", "/problems", "/topics", f"/topics?sort=-lag&after={TOPICS - 200}", "/topics?q=99&type=all",
         "/topics/topic-7/groups", "/topics/topic-7/queues", "/topics/topic-7/clients", "/groups", "/groups/group-7",
         "/groups/group-7/clients", "/cluster", "/search?q=7", "/history?series=in,out,lag,sendP99&from=-86400000", "/support")


def took_ms(action):
    begin = time.monotonic()
    action()
    return (time.monotonic() - begin) * 1e3


def visible_ms(api, leader, topic):
    """From a send until an event stream has it. Each is sent just when the one before was seen: the worst moment."""
    stream = api.live(f"/topics/{topic}")
    stream.until(bool, "the first event")

    def change():
        before = stream.values[0]["messages"]
        leader.put(topic, b"x")
        stream.until(lambda row: row["messages"] > before, "the change")

    worst = max(took_ms(change) for _ in range(5))
    stream.close()
    return worst


def cpu_ms(pid):
    """Of the loop's thread; finer than measure.usage."""
    with open(f"/proc/{pid}/schedstat") as f:
        return int(f.read().split()[0]) / 1e6


def cpu_percent(pid, leader):
    """Of one core, while a topic changes all the time."""
    before, begin = cpu_ms(pid), time.monotonic()
    for _ in range(2 * QUIET_S):
        leader.put("topic-1", b"x")
        time.sleep(0.5)
    return (cpu_ms(pid) - before) / 10 / (time.monotonic() - begin)


def with_and_without(console, measure):
    watched = measure()
    console.process.send_signal(signal.SIGSTOP)
    alone = measure()
    console.process.send_signal(signal.SIGCONT)
    return watched, alone


def keep_reading(stream):
    with contextlib.suppress(OSError, http.client.HTTPException):
        while stream.next():
            pass


def cost(c, console, api, leader, pid):
    def rate():
        return mqperf(c, "produce", "-t", "topic-2", "-d", str(LOAD_S), "-c", str(PRODUCERS), "-w", "1")[0]["messagesPerSecond"]

    stream = api.live("/topics/topic-2/groups")
    threading.Thread(target=keep_reading, args=(stream,), daemon=True).start()
    before_s = usage(console.process.pid)[1]
    watched, alone = with_and_without(console, lambda: cpu_percent(pid, leader))
    report.figure("the leader's time for the console", watched - alone, "%", most=2, watched=watched, alone=alone)
    report.figure("the console's own time", 100 * (usage(console.process.pid)[1] - before_s) / QUIET_S, "%")
    rates = [with_and_without(console, rate) for _ in range(RUNS)]
    # No limit: runs differ by more than 2 %, and here the console takes its own time from the brokers' cores.
    report.figure("sends with console, of those without", [100 * a / b for a, b in rates], "%",
                  alone=round(statistics.median(b for _, b in rates)))


def leader_of(api):
    groups = [g for g in api.get("/cluster")["brokers"] if g["inStep"] == NODES]
    return next((r for g in groups for r in g["replicas"] if r["id"] == g["leader"]), None)


def console():
    report.section("mqconsole; then with %d topics and %d groups" % (TOPICS, GROUPS))
    c = wiped("console", extra="queueNobodyMs=1000")  # so that every group is a problem
    harness.PROGRAM = os.path.join(programs(), "mqconsole")
    try:
        daemon = harness.Console(OUT, namesrvAddr=c.namesrv).start()
        api = daemon.login()
        replica = until(lambda: leader_of(api), "a leader")
        host, port = replica["address"].split(":")
        leader = Client(int(port), host=host)
        leader.put("first", b"x")
        until(lambda: api.get("/topics")["total"], "the first topic")
        report.figure("a change is visible, worst of 5", visible_ms(api, leader, "first"), "ms", most=2000)
        report.figure("resident, idle", usage(daemon.process.pid)[0], "MiB", most=16)

        fill(leader)
        until(lambda: api.get(f"/topics/topic-{TOPICS - 1}", want=None).get("lag"), "the last offset")
        assert api.get("/overview")["lag"] == TOPICS and not api.get("/overview")["missing"]
        report.figure("visible just after all topics have changed", visible_ms(api, leader, "first"), "ms")  # see feed.c
        for path in PATHS:
            before = cpu_ms(daemon.process.pid)
            runs = [took_ms(lambda: api.get(path)) for _ in range(RUNS)]
            report.figure(path[:44], runs, "ms", most=300, cpu_ms=(cpu_ms(daemon.process.pid) - before) / RUNS)
        report.figure("large: a change is visible, worst of 5", visible_ms(api, leader, "first"), "ms", most=2000)
        cost(c, daemon, api, leader, c.pid("g0-" + replica["id"]))  # last: the fill has been checkpointed and told by now
        about = api.get("/capabilities")
        with open(f"/proc/{daemon.process.pid}/status") as f:
            peak = next(int(line.split()[1]) / 1024 for line in f if line.startswith("VmHWM"))
        report.figure("large: resident at the most", peak, "MiB", most=96, mirror=about["mirrorBytes"] >> 20,
                      history=about["historyBytes"] >> 20)
    finally:
        end_processes()
        c.script("wipe")
