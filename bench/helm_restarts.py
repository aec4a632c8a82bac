"""Restarts all pods of the Helm chart under load from default Java clients: tests/kubernetes/run.sh bench [RESTARTS]."""

import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests/kubernetes"))
import control_plane
import node
from running import RunningRelease, await_traffic


def main() -> int:
    restarts = int(sys.argv[1]) if len(sys.argv) > 1 else 10
    control_plane.start()
    node.start()
    node.start_dns()
    release = RunningRelease("bench")
    release.upgrade()
    with release.java_load("java5", "java49", pause_ms=10) as loads:
        begin = time.time()
        for _ in range(restarts):
            release.restart()
            await_traffic(loads)
        end = time.time()
        histories = {load.path.stem: load.history() for load in loads}
    print(f"{restarts} rolling restarts in {end - begin:.0f} s, load average {Path('/proc/loadavg').read_text().split()[1]}")
    for client, history in histories.items():
        for name, stream in history.streams.items():
            # A transaction that was rolled back never arrives, and would count as a pause.
            consumers = "" if name == "half" else f" and {stream.consume_gap(begin, end):.1f} s for consumers"
            print(f"{client} {name}: {len(stream.acknowledged)} acknowledged, {len(stream.failed)} failed, longest pause "
                  f"{stream.send_gap(begin, end):.1f} s for sends{consumers}")
    missed = any(history.streams["plain"].failed for history in histories.values())
    if missed:
        print("WANTED 0 failed plain sends")
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
