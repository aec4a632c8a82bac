#!/usr/bin/env python3
"""Every operation that changes a cluster is drawn by `make chaos-cluster`, or listed with a reason in its not-drawn.txt.

The operations come from the product's own descriptions. The two references are generated from the programs' help.
"""

import re
import sys
from pathlib import Path

sys.path.extend(str(Path(__file__).resolve().parents[1] / folder) for folder in ("chaos/cluster", "system/lib"))
from operations import TABLE

TOP = Path(__file__).resolve().parents[2]
NOT_DRAWN = "tests/chaos/cluster/not-drawn.txt"
# Each source has a prefix, a file, and a pattern that finds names in it.
SOURCES = (
    ("mqadmin", "docs/reference/mqadmin.md", r"^### ([\w ]+)\n\n.*Has `--dry-run`"),
    ("mqrecover", "tools/mqrecover/main.c", r'^    "(?:usage:| +) mqrecover ([\w-]+)'),
    ("console", "console/plans/actions.c", r'\{"(\w+)", RISK_'),
    ("route", "console/api/openapi.yaml", r"^  (/\S+):\n(?:    .*\n)*?    (?:post|put|patch|delete):"),
    ("setting", "docs/reference/configuration.md", r"^\| `(\w+)`†? \|.*(?:retention|delet|give up|skip those|lose data)"),
)


def in_one_word(name):
    """The operations spell `topic create` as topicCreate."""
    return re.sub(r" (\w)", lambda match: match[1].upper(), name)


def complaints():
    offered = set()
    for prefix, path, pattern in SOURCES:
        names = re.findall(pattern, (TOP / path).read_text(), re.M)
        if not names:
            yield f"{path}:1: this lint finds no operation here any more"
        offered |= {f"{prefix} {in_one_word(name)}" for name in names}
    missing = offered - {command for row in TABLE.values() for command in row.commands()}
    for number, line in enumerate((TOP / NOT_DRAWN).read_text().splitlines(), 1):
        if line and not line.startswith("#"):
            name, _, reason = line.partition(": ")
            if name not in missing:
                yield f"{NOT_DRAWN}:{number}: {name} is drawn, is listed twice, or does not exist"
            if not reason:
                yield f"{NOT_DRAWN}:{number}: {name} has no reason"
            missing.discard(name)
    for name in sorted(missing):
        yield f"{NOT_DRAWN}:1: {name} changes a cluster; add it to tests/chaos/cluster/operations, or give a reason here"


if __name__ == "__main__":
    sys.exit("\n".join(complaints()) or 0)
