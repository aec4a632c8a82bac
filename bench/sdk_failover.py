"""The section sdk-failover: the longest time between two acknowledged sends of each gRPC SDK when the leader is killed,
and the longest pause of its consumers when a machine vanishes (failover_sdk_case.py).

The sends are measured by this file run as a program, in a network namespace. It uses the drivers of tests/clients/sdks."""

import itertools
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/clients/sdks"))
import clusters
import drivers
import failover_sdk_case
import jobs
from chaos_machines import own_network

KILLS = int(os.environ.get("SDK_KILLS", "6"))
PAUSE_S = 0.02  # Between the sends of one SDK.
REST_S = 3  # Lets the SDKs reconnect to a restarted replica.
GAP_MAX_MS = 1000
CONSUMER_PAUSE_MAX_S = 10


def measure(sdks: list[str], logs: Path) -> dict[str, tuple[list[float], int]]:
    """Returns, for each SDK, its longest gap in milliseconds at each kill, and the number of its failed sends."""
    servers = clusters.LedgerMQ(logs)
    servers.add_topic("failover", "NORMAL", 4)
    loads, group = {}, servers.groups[0]
    for sdk in sdks:
        producer = drivers.Client(drivers.Driver(sdk, logs / sdk), "producer", "failover", endpoints=servers.addresses[0])
        loads[sdk] = jobs.Load(producer, PAUSE_S)
    gaps: dict[str, list[float]] = {sdk: [] for sdk in sdks}
    for _ in range(KILLS):
        time.sleep(REST_S)
        leader, killed = group.wait(), time.monotonic()
        leader.kill()
        for sdk, load in loads.items():
            load.await_progress("after the kill")
            times = list(load.acknowledged.values())
            gaps[sdk].append(max(1000 * (after - before) for before, after in itertools.pairwise(times) if after > killed))
        leader.start()
    for load in loads.values():
        load.stop()
    return {sdk: (gaps[sdk], len(loads[sdk].failures)) for sdk in sdks}


def lose_machines(sdks: list[str]) -> None:
    from failover import chosen
    from measure import OUT, report

    unshare = own_network()
    for case in chosen("SDK_CASES", list(failover_sdk_case.CASES)):
        report.section(f"gRPC consumers with default settings lose a machine for {failover_sdk_case.WATCH_S} s, {case}")
        if not unshare:
            report.miss("not measured: this user may make no network namespaces with a bridge and nftables")
            return
        run_dir = Path(OUT, f"run-sdk-{case}")
        subprocess.run([*unshare, sys.executable, "-B", failover_sdk_case.__file__, case, run_dir, *sdks], check=True)
        result = json.loads((run_dir / "result.json").read_text())
        report.figure("connections to that machine", result["connections"], "", least=1)
        for name, pauses in result["pauses"].items():
            is_promised = name == "java push" or failover_sdk_case.CASES[case][0] == "floating"
            report.figure(f"{name}: longest pause", max(pauses), "s", most=CONSUMER_PAUSE_MAX_S if is_promised else None,
                          shortest=min(pauses))


def section() -> None:
    from measure import OUT, report  # Importing it starts a new report, which the measuring process must not do.

    sdks = os.environ.get("SDKS", "").split() or list(drivers.FEATURES)
    for sdk in sdks:
        drivers.build(sdk)
    report.section(f"gRPC SDKs with default settings send through {KILLS} leader kills")
    with tempfile.TemporaryDirectory(dir=OUT) as logs:
        results = json.loads(subprocess.check_output(drivers.isolated(__file__, logs, *sdks)).splitlines()[-1])
    for sdk, (gaps, failures) in results.items():
        report.figure(f"{sdk}: longest gap", max(gaps), "ms", most=GAP_MAX_MS, shortest=min(gaps), failedSends=failures)
    lose_machines(sdks)


if __name__ == "__main__":
    try:
        print(json.dumps(measure(sys.argv[2:], Path(sys.argv[1]))))
    finally:
        clusters.brokers.end_processes()
