"""The section switch: live migrations from RocketMQ, under the load of Java clients with their default settings.

The measuring part is this file run as a program, in a network namespace. It moves several broker names of one cluster."""

import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/migration"))
import servers
import switching

SWITCHES = int(os.environ.get("SWITCHES", "20"))
AT_ONCE = int(os.environ.get("SWITCHES_AT_ONCE", "5"))
PROFILES = {"4.9.7": servers.V4, "5.5": servers.V5}
VERSIONS = os.environ.get("SWITCH_FROM", " ".join(PROFILES)).split()
ROUTE_POLL_S = 30  # The switches are spread over it, so that they meet the clients' timers in every phase.
GAP_MAX_MS = 3000
SETTINGS = {
    "autoCreateTopicEnable": "false",  # Without the template topic, clients call only the broker name that has their topics.
    "timerFlushIntervalMs": 60_000,  # By default, an idle 5.5 broker scans its whole timer wheel every second.
}


def measure(root: str, version: str, count: int) -> list[dict[str, int]]:
    namesrv = servers.Nameserver(root, version).start()
    masters = [servers.Broker(root, version, namesrv, i, brokerName=f"broker-{i}", **SETTINGS) for i in range(count)]
    servers.start_all(masters)
    migrations = [switching.Migration(root, namesrv, master, number, replicas=3) for number, master in enumerate(masters)]
    load = switching.Load(root, version, namesrv, masters)
    switches: list[subprocess.Popen[bytes]] = []
    for migration in migrations:
        time.sleep(ROUTE_POLL_S / count if switches else 0)
        switches.append(migration.spawn("switch"))
    results = []
    for master, migration, switch in zip(masters, migrations, switches, strict=True):
        if switch.wait() == 0:
            migration.await_end()
            master.kill()
        else:
            print(migration.follow.output(), file=sys.stderr)
        pause = re.search(r"pause of (\d+) ms", migration.follow.output())
        results.append({"given_up": int(switch.returncode != 0), "pause_ms": int(pause[1]) if pause else 0})
    return [result | vars(verdict) for result, verdict in zip(results, load.finish(), strict=True)]


def section() -> None:
    from measure import OUT, report  # Importing it starts a new report, which the measuring process must not do.

    if unknown := set(VERSIONS) - set(PROFILES):
        sys.exit(f"SWITCH_FROM has {', '.join(sorted(unknown))}; the versions are {', '.join(PROFILES)}")
    for name in VERSIONS:
        version = PROFILES[name]
        report.section(f"{SWITCHES} live switches from RocketMQ {name}, up to {AT_ONCE} side by side")
        results: list[dict[str, int]] = []
        while len(results) < SWITCHES:
            count = min(AT_ONCE, SWITCHES - len(results))
            with tempfile.TemporaryDirectory(dir=OUT) as root:
                done = switching.run_isolated(version, __file__, os.path.abspath(root), version, str(count),
                                              stdout=subprocess.PIPE, check=True)
            results += json.loads(done.stdout.splitlines()[-1])
        column = {key: [result[key] for result in results] for key in results[0]}
        report.figure("given up", sum(column["given_up"]), "switches", most=0)
        for key in ("lost", "unexpected", "out_of_order", "failed_sends"):
            report.figure(key.replace("_", " "), sum(column[key]), "messages", most=0)
        report.figure("duplicates", sum(column["duplicates"]), "messages", acknowledged=sum(column["acknowledged"]))
        report.figure("longest pause", max(column["pause_ms"]), "ms", median=statistics.median(column["pause_ms"]))
        report.figure("longest gap", max(column["gap_ms"]), "ms", most=GAP_MAX_MS, median=statistics.median(column["gap_ms"]))


if __name__ == "__main__":
    try:
        print(json.dumps(measure(sys.argv[1], sys.argv[2], int(sys.argv[3]))))
    finally:
        servers.brokers.end_processes()
