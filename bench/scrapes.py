"""Section "scrapes" of bench/run.py: what the metrics of very many topics and groups cost their leader and its clients."""
import time
from concurrent.futures import ThreadPoolExecutor

from lists import GROUPS, MAX_OFFSET, TOPICS, TURN_LIMIT_MS, fill, leader_of
from measure import RUNS, cpu_ms, report, wiped

LIMIT_MS = 2000
EVERY_MS = 15000  # Prometheus asks


def scrapes():
    report.section("metrics of %d topics and %d groups" % (TOPICS, GROUPS))
    c = wiped("scrapes")

    def times_ms(path):
        """Of the page, and of the slowest small request meanwhile: no turn of the leader's loop was longer."""
        begin, slowest = time.monotonic(), 0
        with ThreadPoolExecutor() as pool:
            page = pool.submit(c.http, int(name[1:]), path, 60)
            while not page.done():
                asked = time.monotonic()
                leader.call(MAX_OFFSET, {"topic": "topic-0", "queueId": 0})
                slowest = max(slowest, time.monotonic() - asked)
                time.sleep(0.001)
        assert "ledgermq_metrics_left_out" in page.result()
        return (time.monotonic() - begin) * 1e3, slowest * 1e3

    def cost_ms(path):
        """Without the small requests of times_ms, which cost time, too."""
        before = cpu_ms(pid)
        assert c.http(int(name[1:]), path, 60)
        return cpu_ms(pid) - before

    try:
        name, leader = leader_of(c)
        pid = c.pid("g0-" + name)
        fill(leader)
        for path in ("/metrics", "/metrics/topics", "/metrics/queues"):
            costs = [100 * cost_ms(path) / EVERY_MS for _ in range(RUNS)]
            report.figure(path + " each 15 s: the leader's time", costs, "%", most=2)
            runs = [times_ms(path) for _ in range(RUNS)]
            report.figure(path, [whole for whole, _ in runs], "ms", most=LIMIT_MS)
            report.figure(path + ": slowest request", [slowest for _, slowest in runs], "ms", most=TURN_LIMIT_MS)
    finally:
        c.script("wipe")
