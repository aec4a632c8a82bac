"""Writes report.md, summary.json and the pictures from complete or partial results."""

import itertools
import json
from collections.abc import Iterable
from dataclasses import asdict
from pathlib import Path

from charts import pictures
from figures import TARGETS, Figure, Results, losses, read_rows, shown
from plan import FAILOVER, JAVA_LOADS, LOADS, SYSTEMS, Row

METRICS = {"rate": "msg/s", "p50_ms": "p50 ms", "p99_ms": "p99 ms", "read_mib": "read from disk MiB",
           "resident_mib": "resident MiB", "amplification": "bytes written per byte",
           "server_us": "brokers' µs/msg", "client_us": "clients' µs/msg", "delivery_us": "brokers' µs/delivery",
           "unarchived_mib": "left to archive MiB",
           "send_gap_s": "send gap s", "consume_gap_s": "consumer gap s"}
TITLES = {name: load.title for name, load in LOADS.items()} | {FAILOVER: "leader killed"}


def table(heads: list[str], rows: Iterable[list[str]]) -> str:
    lines = [f"| {' | '.join(cells)} |" for cells in (heads, ["---"] * len(heads), *rows)]
    return "\n".join(lines) if len(lines) > 2 else "None."


def cell(figure: Figure | None, with_range: bool = False) -> str:
    if not figure:
        return ""
    return shown(figure.median) + (f" ({shown(figure.low)} to {shown(figure.high)})" if with_range and figure.runs > 1 else "")


def describe_run(header: Row) -> str:
    plan = header["plan"]
    return (f"{header['date']}; {header['machine']}; load average {header['load_average']:.1f} at the start. "
            f"`REPETITIONS={plan['repetitions']} RUN_SECONDS={plan['run_seconds']} WARM_SECONDS={plan['warm_seconds']} "
            f"KILLS={plan['kills']} EXTRA={plan['extra']!r}`\n"
            + "; ".join(f"{name}: {version}" for name, version in header["versions"].items()) + ".")


def overview(results: Results) -> str:
    loads = [name for name, load in LOADS.items()
             if not (load.rate or load.groups or load.java_consumer) and any(results.get(s, name, "rate") for s in SYSTEMS)]
    rows = []
    for name, system in sorted(SYSTEMS.items(), key=lambda item: not item[1].synced_copies):
        rates = [cell(results.get(name, load, "rate")) for load in loads]
        if any(rates):
            rows.append([system.title, f"{system.synced_copies} of {system.copies}", cell(results.get(name, "one", "flushes")),
                         *rates])
    return table(["System", "Copies synced before the answer", "Flushes/msg, 1 producer", *(TITLES[x] for x in loads)], rows)


def target_table(results: Results) -> str:
    rows = []
    for target in TARGETS:
        value, verdict = target.value(results), target.verdict(results)
        caveat = ", but the peer's JVM was not warm" if results.is_cold(target.against, target.load) else ""
        against = TITLES.get(target.against_load) or (SYSTEMS[target.against].title if target.against else "")
        rows.append([SYSTEMS[target.system].title, TITLES[target.load], METRICS[target.metric], against,
                     "" if value is None else shown(value), f"{'≥' if target.metric == 'rate' else '≤'} {target.limit}",
                     "**missed**" if verdict == "missed" else verdict + caveat])
    return table(["System", "Load", "Figure", "As a ratio to", "Measured", "Wanted", "Verdict"], rows)


def loss_table(results: Results) -> str:
    rows = []
    for (system, load, peer), group in itertools.groupby(losses(results), lambda loss: (loss.system, loss.load, loss.peer)):
        texts = {x.metric: f"{shown(x.ours)} against {shown(x.theirs)}{' ~' if x.ranges_overlap else ''}" for x in group}
        rate = texts.pop("rate", "")
        rows.append([SYSTEMS[system].title, TITLES[load], SYSTEMS[peer].title, rate,
                     "; ".join(f"{METRICS[metric]} {text}" for metric, text in texts.items())])
    return table(["System", "Load", "Loses to", "In msg/s", "In latency"], rows)


def consumer_table(results: Results) -> str:
    rows = []
    for key, load in LOADS.items():
        metrics = ["rate", "p50_ms", "p99_ms"]
        for name, system in SYSTEMS.items() if load.groups or load.backlog else ():
            if results.get(name, key, "rate"):
                rows.append([load.title, system.title + (" (saturated)" if results.is_saturated(name, key) else ""),
                             *(cell(results.get(name, key, metric), metric == "rate") for metric in metrics),
                             cell(results.get(name, key, "read_mib")) if load.backlog else ""])
    return table(["Load", "System", *(METRICS[metric] for metric in ("rate", "p50_ms", "p99_ms", "read_mib"))], rows)


def figure_table(results: Results, loads: Iterable[str], systems: list[str], metrics: tuple[str, ...]) -> str:
    return table(["Load", "System", *(METRICS[metric] for metric in metrics)],
                 ([LOADS[load].title, SYSTEMS[name].title + (" (JVM not warm)" if results.is_cold(name, load) else ""),
                   *(cell(results.get(name, load, metric), metric == "rate") for metric in metrics)]
                  for load in loads for name in systems if results.get(name, load, "rate")))


def java_table(results: Results) -> str:
    metrics = ("rate", "p50_ms", "p99_ms", "server_us", "client_us", "delivery_us", "unarchived_mib")
    return figure_table(results, JAVA_LOADS, list(SYSTEMS), metrics)


def production_table(results: Results) -> str:
    return figure_table(results, (load for load in LOADS if load not in JAVA_LOADS),
                        [name for name, system in SYSTEMS.items() if system.secured],
                        ("rate", "p99_ms", "server_us", "unarchived_mib"))


def markdown(results: Results, picture_names: list[str]) -> str:
    return "\n\n".join([
        "# LedgerMQ and its peers", *map(describe_run, results.headers),
        "Figures are medians, with ranges in parentheses. "
        "bench/peers/README.md explains the method, and summary.json has all figures.",
        "## Failed or missing runs", "\n".join(f"    {problem}" for problem in results.problems()) or "None.",
        "## Java clients",
        "The rate is the highest at which the consumer keeps up. Latency is from send to receipt, at half of it.",
        java_table(results),
        "## With TLS and authentication", production_table(results),
        "## Messages a second", overview(results),
        "## With consumers", "Latency is from send to receipt. For the backlog, it is that of the producer beside it.",
        consumer_table(results), *(f"![{name}]({name}.svg)" for name in picture_names),
        "## Targets", target_table(results),
        "## Where LedgerMQ loses", "A ~ marks ranges that overlap.", loss_table(results),
    ]) + "\n"


def summary(results: Results) -> Row:
    figures: Row = {}
    for (system, load, metric), figure in results.figures.items():
        figures.setdefault(system, {}).setdefault(load, {})[metric] = asdict(figure)
    return {"runs": results.headers, "problems": results.problems(), "figures": figures,
            "targets": [asdict(t) | {"value": t.value(results), "verdict": t.verdict(results)} for t in TARGETS],
            "losses": [asdict(loss) for loss in losses(results)]}


def write_report(sources: list[Path], out: Path) -> list[str]:
    """Returns the failed and missing runs."""
    results = Results([row for source in sources for row in read_rows(source)])
    out.mkdir(parents=True, exist_ok=True)
    drawn = pictures(results)
    for name, svg in drawn.items():
        if svg:
            (out / f"{name}.svg").write_text(svg, encoding="utf-8")
        else:
            (out / f"{name}.svg").unlink(missing_ok=True)  # It would show an earlier run.
    (out / "report.md").write_text(markdown(results, [name for name, svg in drawn.items() if svg]), encoding="utf-8")
    (out / "summary.json").write_text(json.dumps(summary(results), indent=1) + "\n")
    return results.problems()
