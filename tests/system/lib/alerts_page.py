#!/usr/bin/env python3
"""Writes docs/reference/errors/alerts.md from the Prometheus rules. 75_rules.py fails if the page is stale."""

import re
import sys
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.append(str(TOP / "deploy/prometheus"))
import make_rules  # noqa: E402 - It needs the path above.

PAGE = TOP / "docs/reference/errors/alerts.md"
HEAD = """# Alerts

<!-- Generated from deploy/prometheus/make_rules.py by tests/system/lib/alerts_page.py. -->

[`ledgermq.rules.yml`](../../../deploy/prometheus/ledgermq.rules.yml) has each alert's condition and threshold,
and [Monitoring](../../operate/monitoring.md) shows how to load it.
The console reports the same problems under the same names, unless an entry gives another name.
"""
# The console's problem has the name of its alert, except for these.
CONSOLE_PROBLEMS = {
    "BacklogGrows": ["tooSlow"],
    "BacklogHuge": ["backlogLarge"],
    "ConsumerGone": ["nobody"],
    "ConsumerStuck": ["stuck"],
    "DeadLettersWait": ["deadLetters"],
    "DeliveriesFail": ["stuck"],
    "DiskCritical": ["diskHigh"],
    "GroupWithoutLeader": ["noLeader", "brokerDown"],
    "NameserverSilent": ["nameserverSilent", "nameserverDown"],
    "NoMajorityToSpare": ["replicaDown"],
    "NotRegistered": ["notRegistered", "noBrokers"],
    "SpoolAwaitsGroup": ["nobody", "stuck", "tooSlow"],
    "SubscriptionsDiffer": ["differing"],
}


def console_problems() -> dict[str, list[str]]:
    """Returns the problems that the console reports for each alert."""
    return {a.name: CONSOLE_PROBLEMS.get(a.name, [a.name[0].lower() + a.name[1:]]) for a in make_rules.alerts()}


def with_placeholders(template: str) -> str:
    """Turns {{ $labels.broker }} into `<broker>`, and {{ $value | humanize }} into `<value>`."""
    for name, text in (("holder", make_rules.HOLDER), ("time", make_rules.FULL_TIME), ("command", make_rules.GIVE_UP)):
        template = template.replace(text, f"`<{name}>`")
    return re.sub(r"\{\{[^$]*\$(?:labels\.)?(\w+).*?}}", r"`<\1>`", template)


def section(alert: make_rules.Alert, alerts: list[make_rules.Alert]) -> str:
    """A remedy that several of `alerts` share stands only under the first of them."""
    summary, remedy = map(with_placeholders, alert.en)
    first = next(other.name for other in alerts if other.en[1] == alert.en[1])
    if first != alert.name:
        remedy = f"See [{first}](#{first.lower()})."
    problems = " or ".join(f"`{name}`" for name in CONSOLE_PROBLEMS.get(alert.name, ()))
    in_console = f" The console reports {problems}." if problems else ""
    when = "" if alert.wait == "0s" else f" after {alert.wait}"
    return f"""
## {alert.name}

**{alert.severity.capitalize()}**{when}: {summary}.{in_console}

**Remedy:** {remedy}
"""


def text() -> str:
    alerts = sorted(make_rules.alerts(), key=lambda alert: alert.name)
    sections = "".join(section(alert, alerts) for alert in alerts)
    recorded = "".join(f"- `{name}`\n" for name in make_rules.exporter_names())
    return HEAD + sections + f"\n## Names recorded for rocketmq-exporter's dashboards\n\n{recorded}"


if __name__ == "__main__":
    PAGE.write_text(text(), "utf-8")
