#!/usr/bin/env python3
"""Writes the differences into docs/compatibility.md, and all of docs/compatibility-reference.md."""

import tomllib
from itertools import groupby
from pathlib import Path

import catalog

HERE = Path(__file__).resolve().parent
OVERVIEW, REFERENCE = (HERE.parent.parent / "docs" / name for name in ("compatibility.md", "compatibility-reference.md"))
MARK = "<!-- The rest is generated from tests/conformance/differences.toml by tests/conformance/pages.py. -->\n"
TITLES = {
    "request": "Requests",
    "property": "System properties of messages",
    "topic-attribute": "Attributes of topics",
    "group-attribute": "Attributes of consumer groups",
    "setting": "Configuration of topics and groups",
    "field": "Header fields",
}
REFERENCE_HEAD = """# Compatibility reference

<!-- Generated from tests/conformance by tests/conformance/pages.py. -->

What LedgerMQ does with each request, header field, system property and attribute that the jars of RocketMQ 4.9 and 5.x define.
[Compatibility](compatibility.md) has the overview, and [the conformance suite](../tests/conformance/README.md) checks this page.

| status | means |
|---|---|
| honoured | it works as in RocketMQ, apart from the listed differences |
| honoured without a case | the same, but the suite cannot compare it |
| refused | the remark names it. The code is 3 for a request or field, 13 for a property, 29 for an attribute |
| no effect | it is accepted, or left out of an answer. A property is stored and delivered as it came |
"""


def read_differences():
    """The rows, each with the name of its section."""
    sections = tomllib.loads((HERE / "differences.toml").read_text())
    rows = [row | {"section": section} for section in sections for row in sections[section]]
    for row in rows:
        if row.keys() - {"seen", "not_compared", "minor"} != {"section", "when", "rocketmq", "ledgermq"} or (
            bool(row.get("seen")) == bool(row.get("not_compared"))
        ):
            raise ValueError(f"differences.toml: when, rocketmq, ledgermq and one of seen and not_compared are wanted: {row}")
    return rows


def table(heads, lines):
    return "".join(f"| {' | '.join(cells)} |\n" for cells in [heads, ["---"] * len(heads), *lines])


def difference_tables(rows):
    def cells(row):
        return [row["when"] + (" \u2020" if "not_compared" in row else ""), row["rocketmq"], row["ledgermq"]]

    sections = groupby(rows, lambda row: row["section"])
    return "".join(f"\n### {name}\n\n" + table(["", "RocketMQ", "LedgerMQ"], map(cells, part)) for name, part in sections)


def catalog_table(entries):
    has_owners, lines = bool(entries[0].owner), []
    for (owner, codes, status, note), part in groupby(entries, lambda e: (e.owner, e.codes, e.status, e.note)):
        names = ", ".join("`{}` {}".format(*e.name.split("=")) if "=" in e.name else f"`{e.name}`" for e in part)
        lines.append([" ".join([f"`{owner}`", *codes])] * has_owners + [names, status, note])
    return table(["class, request codes"] * has_owners + ["names", "status", "note"], lines)


def wanted(entries, rows):
    """{path: text}"""
    overview = OVERVIEW.read_text().partition(MARK)[0] + MARK + difference_tables(r for r in rows if not r.get("minor"))
    reference = REFERENCE_HEAD
    for kind, title in TITLES.items():
        shown = [e for e in entries if e.kind == kind and e.status != "refused with its request"]
        reference += f"\n## {title}\n\n{catalog_table(shown)}"
    reference += "\nThe fields of refused requests are left out.\n\n## Minor differences\n"
    return {OVERVIEW: overview, REFERENCE: reference + difference_tables(r for r in rows if r.get("minor"))}


def outdated(entries, rows):
    return [path for path, text in wanted(entries, rows).items() if not path.exists() or path.read_text() != text]


if __name__ == "__main__":
    for page, content in wanted(catalog.read(), read_differences()).items():
        page.write_text(content)
