"""Section "sites" of bench/run.py. distance_runs.py measures, because it needs a network namespace of its own."""
import json
import subprocess
import sys
from operator import truediv
from pathlib import Path

from measure import OUT, RUN_SECONDS, RUNS, report

RATES = {"bare": "a bare TCP stream over the link", "full": "log at the full rate, without a standby",
         "written": "the same with a standby", "followed": "log that the standby stores meanwhile",
         "backlog": "log that it takes from a backlog"}


def sites() -> None:
    report.section("zones and a standby site")
    command = [sys.executable, "-B", str(Path(__file__).with_name("distance_runs.py")), OUT, str(RUNS), str(RUN_SECONDS)]
    got = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout)
    report.figure("half of the full rate", got["rate"], "msg/s")
    report.figure("p99 with a standby, against none", got["healthy"], "", most=1.2)
    report.figure("the same while it is cut off", got["cut"], "", most=1.2)
    report.figure("the standby's lag, p99", got["lag"], "s", most=1)
    for key, name in RATES.items():
        report.figure(name, [rate / 1e6 for rate in got[key]], "MB/s")
    possible = list(map(min, got["bare"], got["full"], strict=True))
    followed = list(map(truediv, got["followed"], possible, strict=True))
    compressed = list(map(truediv, got["compressed"], got["bare"], strict=True))
    report.figure("following, against stream or full rate", followed, "", least=0.8)
    report.figure("a compressed backlog, against the stream", compressed, "", least=0.8)
    report.figure("a lone send in one zone", got["local"], "ms")
    report.figure("a round trip between zones", got["trip"], "ms")
    limits = [trip + 1.2 * local for trip, local in zip(got["trip"], got["local"], strict=True)]
    report.figure("a lone send in three zones", got["zones"], "ms", most=sorted(limits)[len(limits) // 2])
