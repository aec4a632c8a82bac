"""What the sections of bench/run.py share: the report, a cluster, load from mqperf, and the settings.

Every result is one line of JSON in OUT/results.jsonl (section, name, value, unit, runs, least, most) and one of
OUT/report.txt. Those which miss their limit are in report.missed.
"""
import json
import os
import statistics
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "chaos"))
from replicas import Cluster, programs  # noqa: E402

FULL = os.environ.get("FULL") == "1"
RUNS = int(os.environ.get("RUNS", "5" if FULL else "3"))
RUN_SECONDS = int(os.environ.get("RUN_SECONDS", "10"))
LOG_GIB = float(os.environ.get("LOG_GIB", "10" if FULL else "1"))
OUT = os.environ["OUT"]
MESSAGE_BYTES = 1024
PRODUCERS = 64             # closed loop
READY_WITHIN_S = 60
NODES = 3


def shown(value):
    return "%.4g" % value if value < 1000 else "%.0f" % value


class Report:
    def __init__(self):
        self.missed = []
        os.makedirs(OUT, exist_ok=True)
        self.json = open(os.path.join(OUT, "results.jsonl"), "w")
        self.text = open(os.path.join(OUT, "report.txt"), "w")

    def say(self, line):
        print(line, flush=True)
        self.text.write(line + "\n")
        self.text.flush()

    def section(self, name):
        self.name = name
        self.say("\n%s   (load average %s)" % (name, open("/proc/loadavg").read().split()[0]))

    def miss(self, text):
        self.missed.append("%s: %s" % (self.name, text))

    def figure(self, name, values, unit, least=None, most=None, **more):
        """Median of one value or several; least, most: its limits; more: further fields of the JSON line."""
        values = values if isinstance(values, list) else [values]
        value = statistics.median(values)
        row = {"section": self.name, "name": name, "value": value, "unit": unit}
        spread = ""
        if len(values) > 1:
            row["runs"] = values
            spread = "   (median of %d: %s)" % (len(values), " ".join("%.4g" % v for v in sorted(values)))
        wanted = ""
        for limit, word, good in ((least, "least", least is None or value >= least), (most, "most", most is None or value <= most)):
            if limit is not None:
                row[word] = limit
            if not good:
                wanted = "   WANTED at %s %s" % (word, shown(limit))
                self.miss("%s: %s, wanted at %s %s %s" % (name, shown(value), word, shown(limit), unit))
        row.update(more)
        self.json.write(json.dumps(row) + "\n")
        self.json.flush()
        extra = "".join("   %s %s" % (k, "%.3g" % v if isinstance(v, float) else v) for k, v in more.items())
        self.say("  %-44s %12s %-8s%s%s%s" % (name, shown(value), unit, wanted, spread, extra))


report = Report()


def cluster(name, **options):
    return Cluster(os.path.join(OUT, "run-" + name), **options)


def rawdisk(quiet=False):
    """{(streams, block bytes): row}, of this minute, in the directory where the logs lie."""
    lines = subprocess.run([os.path.join(programs(), "rawdisk"), "-d", OUT], check=True, stdout=subprocess.PIPE,
                           text=True).stdout.splitlines()
    rows = {(r["streams"], r["blockBytes"]): r for r in map(json.loads, lines)}
    for (streams, block), r in rows.items():
        if not quiet:
            report.figure("%d stream%s of %d KiB" % (streams, "s" if streams > 1 else "", block >> 10),
                          r["syncsPerSecond"], "syncs/s", mbPerSecond=r["mbPerSecond"], p50_ms=r["syncMsP50"],
                          p99_ms=r["syncMsP99"])
    return rows


def mqperf(c, mode, *options, check=True):
    done = subprocess.run([os.path.join(c.bin, "mqperf"), mode, "-n", c.namesrv, "--json", "--quiet", *options],
                          stdout=subprocess.PIPE, text=True)
    if check and done.returncode != 0:
        raise RuntimeError("mqperf %s failed: %s" % (mode, done.stdout))
    return [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]


def produce(c, connections, window, *options):
    return mqperf(c, "produce", "-t", "bench", "-s", str(MESSAGE_BYTES), "-d", str(RUN_SECONDS), "-c", str(connections),
                  "-w", str(window), *options)[0]


def wiped(name, **options):
    c = cluster(name, **options)
    c.script("wipe")
    c.script("start")
    return c


def wait_ready(c, within_s=READY_WITHIN_S):
    until = time.monotonic() + within_s
    while time.monotonic() < until:
        if all((c.http(n, "/readyz") or "").strip() == "ok" for n in range(NODES)):
            return
        time.sleep(0.01)
    raise RuntimeError("not ready after %d s: %s" % (within_s, [c.http(n, "/readyz") for n in range(NODES)]))


def level(c):
    """Followers have what the leader has, so that any of them may be elected: a kill meets a healthy group."""
    until = time.monotonic() + READY_WITHIN_S
    while time.monotonic() < until:
        ends = [c.metrics(n).get("ledgermq_log_persisted_index", 0) for n in range(NODES)]
        if min(ends) > 0 and max(ends) - min(ends) < 1000:
            return
        time.sleep(0.02)


def usage(pid):
    """(resident MiB, CPU seconds)"""
    with open("/proc/%d/status" % pid) as f:
        resident = next(int(line.split()[1]) / 1024 for line in f if line.startswith("VmRSS"))
    with open("/proc/%d/stat" % pid) as f:
        fields = f.read().rsplit(")", 1)[1].split()
    return resident, (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def cpu_ms(pid):
    """Of the loop's thread; finer than usage."""
    with open(f"/proc/{pid}/schedstat") as f:
        return int(f.read().split()[0]) / 1e6


def end(processes, number):
    for p in processes:
        p.send_signal(number)
    for p in processes:
        p.wait()
