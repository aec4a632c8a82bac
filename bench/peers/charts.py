"""Draws the SVG pictures. Each has its own background, so it is legible whatever the theme of the page around it."""

import math
from html import escape

from figures import Figure, Results, shown
from plan import CHARTED, FAILOVER, LOADS, OFFERED, SYSTEMS

WIDTH, MARGIN, LABEL_WIDTH, VALUE_WIDTH, ROW_HEIGHT = 880, 16, 256, 62, 21
PLOT_TOP, PLOT_WIDTH, PLOT_HEIGHT = 92, 350, 220
COLOURS = {"ledgermq": "#2f81f7", "kafka": "#d29922", "nats": "#3aa981", "rocketmq": "#cc79a7", "bare": "#8b949e"}
DASHES = ("none", "7 3", "2 3", "9 3 2 3")  # These tell the systems of one product apart.
STYLE = ("text{font:13px Helvetica,Arial,sans-serif;fill:#1f2328}.b,.h{font-weight:700}.h{font-size:16px}"
         ".n{fill:#59636e;font-size:12px}.e{text-anchor:end}.m{text-anchor:middle}.p{fill:#fff}.g{stroke:#d1d9e0}"
         ".r{stroke:#1f2328}@media(prefers-color-scheme:dark){text{fill:#e6edf3}.n{fill:#9da7b3}.p{fill:#0d1117}"
         ".g{stroke:#3d444d}.r{stroke:#e6edf3}}")

Panel = tuple[str, str, str]  # A panel has a title, a load and a metric.


def text(x: float, y: float, words: str, classes: str = "") -> str:
    attribute = f' class="{classes}"' if classes else ""
    return f'<text x="{x:.0f}" y="{y:.0f}"{attribute}>{escape(words)}</text>'


def document(title: str, note: str, height: int, parts: list[str]) -> str:
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" role="img">',
        f"<title>{escape(title)}</title><style>{STYLE}</style>", f'<rect class="p" width="{WIDTH}" height="{height}" rx="6"/>',
        text(MARGIN, 28, title, "h"), text(MARGIN, 47, note, "n"), *parts, "</svg>\n"])


def bar(x: float, y: int, figure: Figure | None, scale: float, colour: str) -> str:
    if not figure:
        return text(x, y, "not measured", "n")
    return (f'<rect x="{x:.0f}" y="{y - 12}" width="{max(1, figure.median * scale):.1f}" height="15" fill="{colour}"/>'
            f'<path class="r" d="M{x + figure.low * scale:.0f} {y - 4.5}H{x + figure.high * scale:.0f}"/>'
            + text(x + figure.high * scale + 5, y, shown(figure.median)))


def bar_chart(results: Results, title: str, note: str, panels: list[Panel], secured: bool | None = False) -> str:
    """With `secured` None, it shows the systems with and without TLS together."""
    names = [name for name, system in SYSTEMS.items()
             if name != "ledgermq-groups" and not system.journal and secured in (None, system.secured)]
    columns = {heading: found for heading, load, metric in panels
               if (found := {name: figure for name in names if (figure := results.get(name, load, metric))})}
    if not columns:
        return ""
    step = (WIDTH - LABEL_WIDTH - MARGIN / 2) / len(columns)
    y = 76
    parts = [text(LABEL_WIDTH + i * step, y, heading, "b") for i, heading in enumerate(columns)]
    for synced, heading in ((True, "Syncs before it answers"), (False, "Answers before it syncs")):
        group = [n for n in names if bool(SYSTEMS[n].synced_copies) == synced and any(n in c for c in columns.values())]
        if group:
            parts += [f'<path class="g" d="M{MARGIN} {y + 10.5}H{WIDTH - MARGIN}"/>', text(MARGIN, y + 27, heading, "n")]
            y += 27
        for name in group:
            y += ROW_HEIGHT
            parts.append(text(MARGIN, y, SYSTEMS[name].title, "b" if name.startswith("ledgermq") else ""))
            for i, column in enumerate(columns.values()):
                scale = (step - VALUE_WIDTH) / (max(figure.high for figure in column.values()) or 1)
                parts.append(bar(LABEL_WIDTH + i * step, y, column.get(name), scale, COLOURS[SYSTEMS[name].product]))
    return document(title, f"{note} Bars are medians, and lines are ranges.", y + MARGIN, parts)


def stroke(name: str, names: list[str]) -> str:
    product = SYSTEMS[name].product
    dashes = DASHES[[other for other in names if SYSTEMS[other].product == product].index(name)]
    return f'fill="none" stroke="{COLOURS[product]}" stroke-width="{3 if name == "ledgermq" else 2}" stroke-dasharray="{dashes}"'


def latency_panel(left: int, curves: dict[str, dict[int, Figure]]) -> list[str]:
    figures = [figure for curve in curves.values() for figure in curve.values()]
    lowest = math.floor(math.log10(min(figure.low for figure in figures)))
    highest = math.floor(math.log10(max(figure.high for figure in figures))) + 1
    rates = [load.rate for load in OFFERED.values()]

    def x(rate: int) -> int:
        return round(left + 20 + (PLOT_WIDTH - 40) * math.log(rate / rates[0], rates[-1] / rates[0]))

    def y(ms: float) -> int:
        return round(PLOT_TOP + PLOT_HEIGHT * (highest - math.log10(ms)) / (highest - lowest))

    parts = [text(x(rate), PLOT_TOP + PLOT_HEIGHT + 18, shown(rate), "n m") for rate in rates]
    parts.append(text(left + PLOT_WIDTH / 2, PLOT_TOP + PLOT_HEIGHT + 36, "messages a second offered", "n m"))
    for ms in [factor * 10.0**power for power in range(lowest, highest + 1) for factor in (1, 3)][:-1]:
        parts += [f'<path class="g" d="M{left} {y(ms)}.5h{PLOT_WIDTH}"/>', text(left - 6, y(ms) + 4, shown(ms), "n e")]
    for name, curve in reversed(curves.items()):
        points = " ".join(f"{x(rate)},{y(figure.median)}" for rate, figure in curve.items())
        colour = COLOURS[SYSTEMS[name].product]
        parts.append(f'<polyline points="{points}" {stroke(name, list(curves))}/>')
        parts += [f'<circle cx="{x(rate)}" cy="{y(figure.median)}" r="4" fill="{colour}"/>'
                  f'<path d="M{x(rate)} {y(figure.low)}V{y(figure.high)}" stroke="{colour}"/>' for rate, figure in curve.items()]
    return parts


def latency_chart(results: Results) -> str:
    parts = []
    for left, metric, heading in ((60, "p50_ms", "p50, ms"), (500, "p99_ms", "p99, ms")):
        curves = {name: curve for name in SYSTEMS if not SYSTEMS[name].secured
                  if (curve := {load.rate: figure for key, load in OFFERED.items()
                                if (figure := results.get(name, key, metric)) and not results.is_saturated(name, key)})}
        if not curves:
            return ""
        parts += [text(left, 76, heading, "b"), *latency_panel(left, curves)]
    for i, name in enumerate(curves):
        x, y = 60 + i % 2 * 440, PLOT_TOP + PLOT_HEIGHT + 64 + i // 2 * ROW_HEIGHT
        label = f"{SYSTEMS[name].title} ({'synced' if SYSTEMS[name].synced_copies else 'not synced'})"
        parts += [f'<path d="M{x} {y - 4}h28" {stroke(name, list(curves))}/>', text(x + 36, y, label)]
    note = "Lower is better. Medians and ranges on logarithmic axes. A curve ends where the system no longer keeps up."
    return document("Time from send to acknowledgement", note, y + MARGIN, parts)


def pictures(results: Results) -> dict[str, str]:
    """Returns each picture by name, or an empty string if the results have nothing for it."""
    def panels(metric: str) -> list[Panel]:
        return [(LOADS[load].title, load, metric) for load in CHARTED]

    title = "Messages of 1 KiB a second from C clients"
    machine = f"Servers and clients share {results.headers[0]['machine']} and one disk."
    note = f"Higher is better. {machine}"
    return {
        "rate": bar_chart(results, "A Java producer and consumer, with messages of 1 KiB", machine,
                          [("Messages a second, without a backlog", "push", "rate"),
                           ("p99 latency at half of that rate, ms", "push", "p99_ms")], secured=None),
        "rate-secured": bar_chart(results, f"{title}, with TLS and authentication", note, panels("rate"), secured=True),
        "rate-open": bar_chart(results, f"{title}, without TLS or authentication", note, panels("rate")),
        "latency": latency_chart(results),
        "cpu": bar_chart(results, "Processor time of all brokers, µs a message", "Lower is better.", panels("server_us")),
        "memory": bar_chart(results, "Memory of all brokers with 512 sends outstanding, MiB",
                            "Lower is better. Each JVM is given a heap of 1 GiB.",
                            [("resident", "pipelined", "resident_mib"), ("without mapped files", "pipelined", "anonymous_mib")]),
        "failover": bar_chart(results, "Seconds that RocketMQ's Java client stands still when the leader is killed",
                              "Lower is better. The client has its default settings.",
                              [("producer", FAILOVER, "send_gap_s"), ("push consumer", FAILOVER, "consume_gap_s")]),
    }
