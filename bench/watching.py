"""Section "console" of bench/run.py: memory and speed of mqconsole, and what being watched costs the brokers."""
import contextlib
import http.client
import itertools
import json
import os
import signal
import statistics
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from lists import GROUP_LIST, GROUPS, TOPICS, chunks, fill
from measure import NODES, OUT, PRODUCERS, RUNS, cpu_ms, mqperf, report, usage, wiped
from replicas import TOP, programs

from brokers import HEARTBEAT, Client, end_processes, until  # isort: skip; lists.py has said where it is
import console as harness

LOAD_S, QUIET_S = 5, 10
LOAD_RATE = 2000  # sends a second: well below what the brokers can, so that both turns do the same work
TOPIC_DELETE = 215
PATHS = ("/overview", "/problems", "/topics", f"/topics?sort=-lag&after={TOPICS - 200}", "/topics?q=99&type=all",
         "/topics/topic-7/groups", "/topics/topic-7/queues", "/topics/topic-7/clients", "/groups", "/groups/group-7",
         "/groups/group-7/clients", "/cluster", "/search?q=7", "/history?series=in,out,lag,sendP99&from=-86400000", "/support")
PAGES = "/", "/topics", "/topics/topic-7", "/groups", "/groups/group-7", "/messages", "/dead-letters", "/cluster", "/changes", "/about"


def pages_ms(url):
    subprocess.check_call([os.path.join(TOP, "deploy", "install-deps.sh"), "console"])
    timing = os.path.join(TOP, "tests", "console", "timing.py")
    return json.loads(subprocess.check_output(["/usr/bin/python3", "-B", timing, url, str(RUNS), *PAGES]))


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


@contextlib.contextmanager
def churn(client):
    """Meanwhile, twice a second, a topic and a group are made and a topic is deleted."""
    def work():
        for n in itertools.count():
            client.put(f"brief-{n}", b"x")
            client.call(GROUP_LIST, body=json.dumps({"groupConfigList": [{"groupName": f"brief-{n}"}]}).encode())
            client.call(TOPIC_DELETE, {"topic": f"brief-{n - 1}"})
            if over.wait(0.5):
                return

    over = threading.Event()
    with ThreadPoolExecutor() as pool:
        working = pool.submit(work)
        try:
            yield
        finally:
            over.set()
        working.result()


def listed_ms(api, leader):
    """As visible_ms, of a new topic in the list of topics."""
    stream = api.live("/topics?q=fresh")
    stream.until(bool, "the first event")

    def change(n):
        leader.put(f"fresh-{n}", b"x")
        stream.until(lambda topics: topics["total"] > n, "the new topic")

    worst = max(took_ms(lambda: change(n)) for n in range(3))
    stream.close()
    return worst


def bring_online(client):
    """Each group gets a member that subscribes to its topics."""
    groups = [{"groupName": f"group-{g}", "subscriptionDataSet": [{"topic": f"topic-{t}", "subString": "*"} for t in range(g, TOPICS, GROUPS)]}
              for g in range(GROUPS)]
    for some in chunks(groups):
        client.call(HEARTBEAT, body=json.dumps({"clientID": "member", "consumerDataSet": some}).encode())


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
    def us_per_send():
        before = cpu_ms(pid)
        sent = mqperf(c, "produce", "-t", "topic-2", "-d", str(LOAD_S), "-c", str(PRODUCERS), "-r", str(LOAD_RATE))[0]["messages"]
        return (cpu_ms(pid) - before) * 1e3 / sent

    stream = api.live("/topics/topic-2/groups")
    threading.Thread(target=keep_reading, args=(stream,), daemon=True).start()
    before_s = usage(console.process.pid)[1]
    watched, alone = with_and_without(console, lambda: cpu_percent(pid, leader))
    report.figure("the leader's time for the console", watched - alone, "%", most=2, watched=watched, alone=alone)
    report.figure("the console's own time", 100 * (usage(console.process.pid)[1] - before_s) / QUIET_S, "%")
    turns = [with_and_without(console, us_per_send) for _ in range(RUNS)]
    # As a share of the loop's thread, which is what a leader at full speed would have less for its sends.
    report.figure("the leader's time for it, %d sends/s" % LOAD_RATE, [100 * (a - b) * LOAD_RATE / 1e6 for a, b in turns], "%", most=2,
                  aloneUsPerSend=statistics.median(b for _, b in turns))


def leader_of(api):
    groups = [g for g in api.get("/cluster")["brokers"] if g["inStep"] == NODES]
    return next((r for g in groups for r in g["replicas"] if r["id"] == g["leader"]), None)


def console():
    report.section("mqconsole; then with %d topics and %d groups" % (TOPICS, GROUPS))
    c = wiped("console", extra="queueNobodyMs=1000")  # so that problems pile up during the fill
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
        bring_online(leader)
        late_ms = took_ms(lambda: until(lambda: api.get(f"/groups/group-{GROUPS - 1}", want=None).get("clients"), "the last member"))
        report.figure("visible while all topics change", late_ms, "ms")  # no limit: see pause_ms in feed.c
        sent = leader.put("first", b"x") + 1
        until(lambda: api.get("/topics/first")["messages"] == sent, "the pass behind the rush")
        assert api.get("/overview")["lag"] == TOPICS and not api.get("/overview")["missing"]
        for path in PATHS:
            before = cpu_ms(daemon.process.pid)
            runs = [took_ms(lambda: api.get(path)) for _ in range(RUNS)]
            report.figure(path[:44], runs, "ms", most=300, cpu_ms=(cpu_ms(daemon.process.pid) - before) / RUNS)
        report.figure("large: a change is visible, worst of 5", visible_ms(api, leader, "first"), "ms", most=2000)
        cost(c, daemon, api, leader, c.pid("g0-" + replica["id"]))  # late: the fill has been checkpointed and told by now
        with churn(Client(int(port), host=host)):
            report.figure("visible while topics are made, worst of 5", visible_ms(api, leader, "first"), "ms", most=2000)
            report.figure("a new topic is in the list, worst of 3", listed_ms(api, leader), "ms", most=2000)
        for page, runs in pages_ms(daemon.url).items():
            report.figure("in a browser: " + page, runs, "ms", most=300)
        about = api.get("/capabilities")
        with open(f"/proc/{daemon.process.pid}/status") as f:
            peak = next(int(line.split()[1]) / 1024 for line in f if line.startswith("VmHWM"))
        report.figure("large: resident at the most", peak, "MiB", most=96, mirror=about["mirrorBytes"] >> 20,
                      history=about["historyBytes"] >> 20)
    finally:
        end_processes()
        c.script("wipe")
