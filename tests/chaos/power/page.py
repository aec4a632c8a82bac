"""The report of a run: one HTML page without scripts or links, with a timeline for each cluster."""

import math
from collections import Counter
from html import escape

from schedule import PROCEDURES
from timeline import Check, Span, Timeline

LEFT, WIDTH_MIN, PIXELS_PER_S = 110, 1000, 5
ROW = 20
ROWS = ["power cuts", "procedures", "clock steps", "n0 leads", "n1 leads", "n2 leads"]
PLOT_TOP, DECADE, DECADES = ROW * len(ROWS) + 14, 26, 5  # the waits, from 1 ms to 100 s
PLOT_BOTTOM = PLOT_TOP + DECADE * DECADES

STYLE = """
:root { color-scheme: light dark; --line: #8884; --good: #1a8a4a; --bad: #d9363e; }
body { font: 15px/1.45 system-ui, sans-serif; margin: 2em auto; padding: 0 1em; max-width: 1160px; }
h2 { font-size: 1.1em; margin: 1.8em 0 .4em; }
table { border-collapse: collapse; }
td { padding: .15em 1em .15em 0; border-bottom: 1px solid var(--line); vertical-align: top; overflow-wrap: anywhere; }
td:first-child { white-space: nowrap; }
.counts { display: flex; flex-wrap: wrap; gap: 1em 4em; align-items: start; }
.counts td:last-child { text-align: right; font-variant-numeric: tabular-nums; }
.good { color: var(--good); } .bad { color: var(--bad); }
.chart { overflow-x: auto; }
svg text { font-size: 12px; fill: currentColor; }
svg line { stroke: var(--line); }
svg .failure { stroke: var(--bad); stroke-width: 3; }
svg path { stroke: #4d7fd1; stroke-width: 1.5; }
.cut { fill: #e08a2e; } .procedure { fill: #9467bd; } .clock { fill: #888; } .leader { fill: #2a9d8f; }
"""


class Chart:
    def __init__(self, seconds: float) -> None:
        self.seconds = max(seconds, 1)
        self.width = max(WIDTH_MIN, round(self.seconds * PIXELS_PER_S))
        self.parts: list[str] = []

    def x(self, at: float) -> float:
        return round(LEFT + at / self.seconds * self.width, 1)

    def add_axes(self) -> None:
        for row, name in enumerate(ROWS):
            self.parts.append(f'<text x="0" y="{row * ROW + 14}">{name}</text>')
        self.parts.append(f'<text x="0" y="{PLOT_TOP + 4}">latency</text>')
        for decade, label in enumerate(["1 ms", "10 ms", "100 ms", "1 s", "10 s", "100 s"]):
            y = PLOT_BOTTOM - decade * DECADE
            self.parts.append(f'<line x1="{LEFT}" x2="{LEFT + self.width}" y1="{y}" y2="{y}"/>')
            self.parts.append(f'<text x="{LEFT - 6}" y="{y + 4}" text-anchor="end">{label}</text>')
        for at in range(0, int(self.seconds) + 1, 10 if self.seconds < 150 else 30):
            x = self.x(at)
            self.parts.append(f'<line x1="{x}" x2="{x}" y1="0" y2="{PLOT_BOTTOM}"/>')
            self.parts.append(f'<text x="{x}" y="{PLOT_BOTTOM + 16}" text-anchor="middle">{clock(at)}</text>')

    def add_bar(self, row: str, style: str, span: Span) -> None:
        x, y = self.x(span.begin), ROWS.index(row) * ROW + 3
        title = escape(f"{clock(span.begin)} {span.name}")
        width = round(max(self.x(span.end) - x - 1, 2), 1)
        self.parts.append(f'<rect class="{style}" x="{x}" y="{y}" width="{width}" height="14"><title>{title}</title></rect>')

    def add_waits(self, waits: list[tuple[float, float]]) -> None:
        """Each column of two pixels shows its longest wait."""
        columns: dict[int, list[float]] = {}
        for at, wait_s in waits:
            decades = min(math.log10(max(wait_s * 1000, 1)), DECADES)
            columns.setdefault(int(self.x(at)) // 2 * 2, []).append(PLOT_BOTTOM - decades * DECADE)
        path = "".join(f"M{x} {min(ys):.0f}V{PLOT_BOTTOM}" for x, ys in columns.items())
        self.parts.append(f'<path d="{path}"/>')

    def add_failure(self, failure: Span) -> None:
        x, title = self.x(failure.begin), escape(failure.remark)
        self.parts.append(f'<line class="failure" x1="{x}" x2="{x}" y1="0" y2="{PLOT_BOTTOM}"><title>{title}</title></line>')

    def svg(self) -> str:
        size = f'width="{LEFT + self.width + 20}" height="{PLOT_BOTTOM + 22}"'
        return f'<div class="chart"><svg {size} role="img" aria-label="timeline">{"".join(self.parts)}</svg></div>'


def clock(seconds: float) -> str:
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def table(rows: list[list[str]]) -> str:
    return "<table>" + "".join("<tr>" + "".join(f"<td>{escape(cell)}" for cell in row) for row in rows) + "</table>"


def section(timeline: Timeline, seconds: float) -> str:
    chart = Chart(seconds)
    chart.add_axes()
    for step in timeline.steps:
        chart.add_bar(*(("procedures", "procedure") if step.name in PROCEDURES else ("power cuts", "cut")), step)
        if step.remark:
            chart.add_bar("clock steps", "clock", Span(step.begin, step.begin, step.remark))
    for leader in timeline.leaders:
        if (row := f"{leader.name} leads") in ROWS:
            chart.add_bar(row, "leader", leader)
    chart.add_waits(timeline.waits)
    for failure in timeline.failures:
        chart.add_failure(failure)
    steps = table([[clock(s.begin), s.name, f"{s.end - s.begin:.1f} s", s.remark] for s in timeline.steps])
    return f"<h2>{escape(timeline.title)}</h2>{chart.svg()}<details><summary>Steps</summary>{steps}</details>"


def render(command: str, checks: list[Check], counts: Counter[str], timelines: list[Timeline], seconds: float) -> str:
    verdict, style = ("passed", "good") if all(check.good for check in checks) else ("failed", "bad")
    rows = "".join(
        f'<tr><td class="{"good" if c.good else "bad"}">{"PASS" if c.good else "FAIL"}<td>{escape(c.name)}'
        + (f"<br><small>{escape(c.remark)}</small>" if c.remark else "")
        for c in checks
    )
    kinds = Counter(step.name for timeline in timelines for step in timeline.steps)
    tables = "".join(table([[name, f"{count:,}"] for name, count in sorted(c.items())]) for c in (counts, kinds))
    return f"""<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<title>LedgerMQ power cuts: {verdict}</title><style>{STYLE}</style>
<h1>Power cuts and procedures: <span class="{style}">{verdict}</span></h1>
<p>The run took {clock(seconds)} min. To repeat its schedule: <code>{escape(command)}</code></p>
<table>{rows}</table>
<h2>Counts, and steps by kind</h2><div class="counts">{tables}</div>
<p>Below, a step lasts until all replicas are back and the queues are checked; point at one to see its name. Latency is the
time from a strict producer's first attempt to its next acknowledgement. A red line marks a failure.</p>
{"".join(section(timeline, seconds) for timeline in timelines)}
</html>
"""
