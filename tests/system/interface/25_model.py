#!/usr/bin/env python3
"""docs/reference/objects.md says what the rows of common/model say. With --write it is made anew."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import TOP, run
from console import Console
from static_topics import Cluster

PAGE = Path(TOP, "docs/reference/objects.md")
WRITES = "--write" in sys.argv
HEAD = """# Settings of topics, consumer groups, quotas and users

A [definitions file](../operate/mqadmin.md#keys-of-a-definitions-file) takes each setting by its name, or by its plain name,
which is the option of `topic create`, `group create` or `user alter`. Giving both is an error.
A plain name stands directly in the entry, also for an attribute.

```yaml
topics:
  - {name: orders, queues: 4, type: fifo, retention: 90d}
  - {name: refunds, readQueueNums: 4, writeQueueNums: 4, attributes: {message.type: FIFO, reserve.time: 90d}}
```

On a command line, `--attributes key=value` sets any attribute. All numbers are whole.
`25_model.py --write` generates this page from the programs.
"""
RETENTION = """
## Retention settings of a broker

These [settings](configuration.md#mqbroker) decide how long messages are kept, so a change can lose some: {}.
"""
TITLES = {"topic": "Topics", "group": "Consumer groups", "quota": "Quotas", "user": "Users"}
EFFECTS = {"losesMessages": "lose messages", "movesKeys": "move keys", "widensAccess": "widen access"}
TRIGGERS = {"changed": "A change", "lower": "A lower value", "higher": "A higher value", "bitsAdded": "A further permission",
            "writeBitChanges": "Allowing or forbidding writes"}
FLAGS = {"fixed": "It is chosen at creation.", "needsArchive": "It needs an [archive](../operate/archive.md)."}


def cause(row, trigger):
    words = ["false", "true"] if row["type"] == "switch" else row.get("words", "").split(", ")
    if len(words) == 2 and trigger in ("lower", "higher"):
        return f"`{words[trigger == 'higher']}`"
    return TRIGGERS[trigger]


def line_of(row):
    name = f"`{row['name']}`" + (f", in `{row['parent']}`" if "parent" in row else "")
    plain = f"`{row['plain']}`" if "plain" in row else ""
    if "plainWords" in row:
        plain += ": " + row["plainWords"].replace("=", " is ")
    values = row["form"].replace(f" to {2**63 - 1}", "").removeprefix("a whole number ")
    meaning = ["No effect: " * ("noEffect" in row["flags"]) + row["help"] + "."]
    meaning += [text for flag, text in FLAGS.items() if flag in row["flags"]]
    meaning += [f"{cause(row, row[key])} can {text}." for key, text in EFFECTS.items() if key in row]
    default = f"`{row['default']}`" if "default" in row else ""
    default += f"`{row['initial']}` for a new {row['kind']}" if "initial" in row else ""
    return f"| {name} | {plain} | {values} | {default} | {' '.join(meaning)} |\n"


def page_of(rows):
    assert {row["kind"] for row in rows} == {*TITLES, "retention"}
    page = HEAD
    for kind, title in TITLES.items():
        page += f"\n## {title}\n\n| Name | Plain name | Values | Default | Meaning |\n|---|---|---|---|---|\n"
        page += "".join(line_of(row) for row in rows
                        if row["kind"] == kind and "internal" not in row["flags"] and row["type"] != "attributes")
    retention = ", ".join(f"`{row['name']}`" for row in rows if row["kind"] == "retention")
    return page + RETENTION.format(retention)


def the_page_is_current(root):
    Cluster(root, "a")
    page = page_of(Console(root).start().login("viewer").get("/model")["rows"])
    if WRITES:
        PAGE.write_text(page, encoding="utf-8")
    assert PAGE.read_text(encoding="utf-8") == page, f"{PAGE} is stale: run tests/system/interface/25_model.py --write"


if __name__ == "__main__":
    sys.argv = [word for word in sys.argv if word != "--write"]
    sys.exit(run([("the_page_is_current", the_page_is_current)]))
