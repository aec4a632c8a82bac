#!/usr/bin/env python3
"""Writes docs/reference/compatibility.md from the differences and the catalog."""

import tomllib
from itertools import groupby
from pathlib import Path

import catalog

HERE = Path(__file__).resolve().parent
REFERENCE = HERE.parent.parent / "docs/reference/compatibility.md"
TITLES = {
    "property": "System properties of messages",
    "field": "Header fields",
}
MAIN_SECTIONS = "Sending", "Consuming", "Delayed messages", "Transactions"  # what applications notice
REFERENCE_HEAD = """# Compatibility reference

<!-- Generated from tests/conformance by tests/conformance/pages.py. -->

[Compatibility](../compatibility.md) has the overview.
[The conformance suite](../../tests/conformance/README.md) checks this page.

## Deliberate differences

An application can notice these. The suite does not compare those marked \u2020.
"""
FURTHER_HEAD = """
## Further differences

[`differences.toml`](../../tests/conformance/differences.toml) also has the minor ones.
"""
CATALOG_HEAD = """
## Requests, fields, properties and attributes

[The catalog](../../tests/conformance/catalog.txt) says of each request, header field, system property and attribute
of RocketMQ 4.9 and 5.x whether it is honoured, has no effect, or is refused.
A refusal names it, with code 3 for a request or field, 13 for a property and 29 for an attribute.

Most refused requests serve RocketMQ's controllers, slaves, filter servers or an
[unsupported subcommand](mqadmin.md#unsupported-rocketmq-subcommands).
Attributes have [their own page](objects.md). These properties and fields are refused, wholly or in part:
"""

def read_differences():
    """The rows, each with the name of its section."""
    sections = tomllib.loads((HERE / "differences.toml").read_text())
    rows = [row | {"section": section} for section in sections for row in sections[section]]
    for row in rows:
        evidence = {key for key in ("seen", "not_compared", "histories") if row.get(key)}
        if row.keys() - evidence - {"minor"} != {"section", "when", "rocketmq", "ledgermq"}:
            raise ValueError(f"differences.toml: when, rocketmq and ledgermq are wanted, and no unknown key: {row}")
        if not evidence or evidence >= {"seen", "not_compared"}:
            raise ValueError(f"differences.toml: histories, or one of seen and not_compared is wanted: {row}")
    return rows

def table(heads, lines):
    return "".join(f"| {' | '.join(cells)} |\n" for cells in [heads, ["---"] * len(heads), *lines])

def difference_tables(rows):
    def cells(row):
        return [row["when"] + (" \u2020" if "not_compared" in row else ""), row["rocketmq"], row["ledgermq"]]

    sections = groupby(rows, lambda row: row["section"])
    return "".join(f"\n### {name}\n\n" + table(["Case", "RocketMQ", "LedgerMQ"], map(cells, part)) for name, part in sections)

def names_cell(entries):
    """Lists the names, each class's behind that class and its request codes."""
    parts = []
    for (owner, codes), part in groupby(entries, lambda e: (e.owner, e.codes)):
        names = ", ".join("`{}` {}".format(*e.name.split("=")) if "=" in e.name else f"`{e.name}`" for e in part)
        parts.append(" ".join([f"`{owner}`", *codes]) + f": {names}" if owner else names)
    return "; ".join(parts)

def catalog_table(entries):
    """Entries with the same status and note share a row."""
    rows = {}
    for entry in entries:
        rows.setdefault((entry.status, entry.note), []).append(entry)
    heads = ["Class, request codes: names" if entries[0].owner else "Names", "Status", "Note"]
    return table(heads, [[names_cell(same), status, note] for (status, note), same in rows.items()])

def is_listed(entry):
    """CATALOG_HEAD speaks for the others."""
    return entry.status == "refused" or (entry.status == "honoured" and bool(entry.note))

def wanted(entries, rows):
    """{path: text}"""
    major = [r for r in rows if not r.get("minor")]
    reference = REFERENCE_HEAD + difference_tables(r for r in major if r["section"] in MAIN_SECTIONS)
    reference += FURTHER_HEAD + difference_tables(r for r in major if r["section"] not in MAIN_SECTIONS) + CATALOG_HEAD
    for kind, title in TITLES.items():
        shown = [e for e in entries if e.kind == kind and is_listed(e)]
        reference += f"\n### {title}\n\n{catalog_table(shown)}"
    return {REFERENCE: reference}

def outdated(entries, rows):
    return [path for path, text in wanted(entries, rows).items() if not path.exists() or path.read_text() != text]

if __name__ == "__main__":
    for page, content in wanted(catalog.read(), read_differences()).items():
        page.write_text(content)
