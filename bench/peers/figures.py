"""The report's arithmetic: from raw results to medians, targets and losses."""

import itertools
import json
import statistics
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

from plan import FAILOVER, LOADS, MIB, SYNCED_PEERS, SYSTEMS, Row

ALLOWED_DIRTY_BYTES = 384 * MIB  # A disk that keeps up with the writeback stays below this backlog.
COLD_PERCENT = 20  # A JVM whose compilers take more of its processor time is not warm.
KEEPS_UP = 0.95  # Below this share of the offered rate, a system is saturated and its latency means nothing.


def sustained_rate(row: Row) -> float:
    """Adds the time to sync the backlog's growth beyond ALLOWED_DIRTY_BYTES."""
    window, dirty = row["window"], row["dirty_end_bytes"]
    growth = min(window["dirty_bytes"], dirty - ALLOWED_DIRTY_BYTES)
    share = window["seconds"] / (window["seconds"] + row["sync_s"] * growth / dirty) if growth > 0 else 1
    return float(row["acknowledged_rate"] * share)


def metrics_of(row: Row) -> dict[str, float]:
    if row["load"] == FAILOVER:
        return {key: row[key] for key in ("send_gap_s", "consume_gap_s")}
    found = {key: row[key] for key in ("acknowledged_rate", "p50_ms", "p99_ms")}
    found |= {"rate": sustained_rate(row), "resident_mib": row["resident_bytes"] / MIB, "dirty_mib": row["dirty_end_bytes"] / MIB,
              "anonymous_mib": row["anonymous_bytes"] / MIB, "compiler_percent": 100 * row["compiler_share"]}
    if "unarchived_bytes" in row:
        found["unarchived_mib"] = row["unarchived_bytes"] / MIB
    if "delivery_cpu_s" in row:
        found["delivery_us"] = row["delivery_cpu_s"] * 1e6
    window = row["window"]
    if not (messages := window["messages"]):
        return found
    found |= {"server_us": window["server_cpu_s"] * 1e6 / messages, "client_us": window["client_cpu_s"] * 1e6 / messages,
              "idle_percent": 100 * window["idle_ticks"] / max(1, window["ticks"])}
    if "device_bytes" in window:
        written = window["device_bytes"] + window["dirty_bytes"]
        bodies = messages * LOADS[row["load"]].size * SYSTEMS[row["system"]].copies
        found |= {"written_mib": written / MIB, "amplification": written / bodies}
    if "read_bytes" in window:
        found["read_mib"] = window["read_bytes"] / MIB
    if "flushes" in window:
        found["flushes"] = window["flushes"] / messages
    return found


def read_rows(path: Path) -> list[Row]:
    """A last line that is still being written is left out, and its run is then reported as missing."""
    rows = []
    for number, line in enumerate(path.read_text().split("\n")[:-1], 1):
        try:
            row = json.loads(line)
            if "plan" not in row and (row["system"] not in SYSTEMS or row["load"] not in (*LOADS, FAILOVER)):
                raise ValueError("the system or load is unknown")
        except (ValueError, KeyError, TypeError) as error:
            raise ValueError(f"{path}:{number} is not a result of bench-peers: {error}") from None
        rows.append(row)
    if not rows or "plan" not in rows[0]:
        raise ValueError(f"{path} does not begin with the plan of a run")
    return rows


@dataclass(frozen=True)
class Figure:
    median: float
    low: float
    high: float
    runs: int


class Results:
    def __init__(self, rows: list[Row]) -> None:
        self.headers = [row for row in rows if "plan" in row]
        self.rows = [row for row in rows if "plan" not in row]
        values: dict[tuple[str, str, str], list[float]] = defaultdict(list)
        for row in self.rows:
            for metric, value in ({} if "error" in row else metrics_of(row)).items():
                values[row["system"], row["load"], metric].append(value)
        self.figures = {key: Figure(statistics.median(v), min(v), max(v), len(v)) for key, v in values.items()}

    def get(self, system: str, load: str, metric: str) -> Figure | None:
        return self.figures.get((system, load, metric))

    def is_saturated(self, system: str, load: str) -> bool:
        rate = self.get(system, load, "rate")
        return rate is not None and rate.median < KEEPS_UP * self.offered(load)

    def offered(self, load: str) -> int:
        """Returns 0 unless the load's own rate is a fixed one."""
        return 0 if LOADS[load].backlog else LOADS[load].rate

    def is_cold(self, system: str, load: str) -> bool:
        compilers = self.get(system, load, "compiler_percent")
        return compilers is not None and compilers.median > COLD_PERCENT

    def problems(self) -> list[str]:
        """Names every planned run that failed, had failed sends or is missing."""
        planned: dict[tuple[str, str], int] = defaultdict(int)
        for plan in (header["plan"] for header in self.headers):
            for system, loads in plan["loads"].items():
                for load in loads:
                    planned[system, load] += plan["kills" if load == FAILOVER else "repetitions"]
        found = []
        for (system, load), count in planned.items():
            rows = [row for row in self.rows if (row["system"], row["load"]) == (system, load)]
            measured = sum("error" not in row for row in rows)
            reasons = [row.get("error") or f"{row['failed']} sends failed: {row['remark']}"
                       for row in rows if "error" in row or row.get("failed")]
            if reasons or measured < count:
                found.append("; ".join([f"{system}, {load}: {measured} of {count} runs", *map(repr, dict.fromkeys(reasons))]))
        return found


@dataclass(frozen=True)
class Target:
    """A rate must reach the limit, and any other metric must stay within it. With `against`, the limit is a ratio."""

    load: str
    limit: float
    against: str = ""
    metric: str = "rate"
    system: str = "ledgermq"
    against_load: str = ""

    def value(self, results: Results) -> float | None:
        ours = results.get(self.system, self.load, self.metric)
        if ours and not self.against:
            return ours.median
        theirs = results.get(self.against, self.against_load or self.load, self.metric)
        return ours.median / theirs.median if ours and theirs else None

    def verdict(self, results: Results) -> str:
        if (value := self.value(results)) is None:
            return "not measured"
        return "met" if (value >= self.limit if self.metric == "rate" else value <= self.limit) else "missed"


HEADLINE_TARGETS = [
    Target("push", 1.5, "rocketmq-slave"),
    Target("push", 1.2, "kafka"),
    Target("push", 0.5, "kafka", "server_us"),
    Target("pop", 3, "ledgermq", "delivery_us", against_load="push"),
]
TARGETS = [
    *HEADLINE_TARGETS,
    Target("pop", 1.5, "before"),
    Target("pipelined", 1.25, "before-archive", system="ledgermq-archive"),
    *(Target("e2e", 1.2, kafka, system="ledgermq-tls") for kafka in ("kafka-tls", "kafka-1-tls")),
    *(Target(load, 1.0, "kafka-1") for load in ("small", "e2e")),
    Target("backlog", 1.0, "kafka"),
    *(Target(load, 0.95, "bare") for load in ("closed", "pipelined", "small")),
    *(Target(load, limit, kafka) for kafka in ("kafka", "kafka-1")
      for load, limit in (("pipelined", 1.2), ("batch", 1.0), ("deep", 1.0))),
    *(Target("e2e", 1.5, peer) for peer in SYNCED_PEERS),
    *(Target(load, limit, metric="amplification") for load, limit in (("closed", 1.7), ("pipelined", 1.25), ("small", 2.5))),
    Target("topics", 0.9, "ledgermq", against_load="pipelined"),
    Target("closed", 0.8, "ledgermq", system="ledgermq-groups"),
    Target("pipelined", 120, metric="resident_mib"),
]


@dataclass(frozen=True)
class Loss:
    system: str
    load: str
    peer: str
    metric: str
    ours: float
    theirs: float
    ranges_overlap: bool


def comparable_metrics(results: Results, system: str, peer: str, load: str) -> list[str]:
    if load == FAILOVER:
        return ["send_gap_s", "consume_gap_s"]
    has_rate = not results.offered(load) or results.is_saturated(system, load)
    return [*(["rate"] if has_rate else []), *([] if results.is_saturated(peer, load) else ["p99_ms"])]


def losses(results: Results) -> list[Loss]:
    """Returns every rate, p99 and pause in which another broker, or the older version, is better. The bare log is no broker."""
    peers = [name for name, system in SYSTEMS.items() if system.product not in ("ledgermq", "bare") or system.is_older]
    found = []
    ours_names = ("ledgermq", "ledgermq-journal", "ledgermq-async", "ledgermq-no-address", "ledgermq-tls", "ledgermq-archive")
    for system, load, peer in itertools.product(ours_names, (*LOADS, FAILOVER), peers):
        if SYSTEMS[system].journal != SYSTEMS[peer].journal or SYSTEMS[system].secured != SYSTEMS[peer].secured:
            continue
        for metric in comparable_metrics(results, system, peer, load):
            ours, theirs = results.get(system, load, metric), results.get(peer, load, metric)
            if ours and theirs and (ours.median < theirs.median if metric == "rate" else ours.median > theirs.median):
                overlap = ours.low <= theirs.high and theirs.low <= ours.high
                found.append(Loss(system, load, peer, metric, ours.median, theirs.median, overlap))
    return found


def shown(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{round(value, 4):.3g}"
