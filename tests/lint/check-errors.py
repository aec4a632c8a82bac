#!/usr/bin/env python3
"""The catalogue in docs/reference/errors has what the source has: a page and a row of its README for each status of the library and
each response code, with the same name and number, and nothing else. Each page has the parts that a reader looks for."""

import os
import re

import tree

FOLDER = "docs/reference/errors"
INDEX = f"{FOLDER}/README.md"
# The file, its enum, and what stands before a name there but not in the catalogue.
SOURCES = [("client/ledgermq.h", "lmq_status", ""), ("common/protocol/codes.h", "response_code", "RC_")]
PARTS = ["```text\n", "| cause | what to do |", "**Stored?**", "**Try again?**"]


def text_of(name):
    return "".join(line + "\n" for _, line in tree.lines(name))


def codes_of_source(complaints):
    """{name: (number, file)}, but for 0, which is no error."""
    codes = {}
    for file, enum, prefix in SOURCES:
        body = re.search(r"enum %s \{(.*?)\}" % enum, re.sub(r"/\*.*?\*/", "", text_of(file), flags=re.DOTALL), re.DOTALL)[1]
        for entry in filter(None, map(str.strip, body.split(","))):
            found = re.fullmatch(r"(\w+) = (-?\d+)", entry)
            if not found:
                complaints.append(f"{file}: {entry}: give it its number, which its page repeats")
            elif int(found[2]) != 0:
                codes[found[1].removeprefix(prefix)] = (int(found[2]), file)
    return codes


def main():
    complaints = []
    codes = codes_of_source(complaints)
    pages = {os.path.basename(f)[:-3]: f for f in tree.files(".md") if os.path.dirname(f) == FOLDER and f != INDEX}
    rows = {name: int(number) for number, name in re.findall(r"^\| (-?\d+) \| \[(\w+)\]\(\2\.md\) \|", text_of(INDEX), re.MULTILINE)}
    for name, (number, file) in codes.items():
        if rows.get(name) != number:
            complaints.append(f"{INDEX}: no row `| {number} | [{name}]({name}.md) |`, as {file} has it")
        if name not in pages:
            complaints.append(f"{file}: {name} has no page {FOLDER}/{name}.md")
            continue
        text = text_of(pages[name])
        if not text.startswith(f"# {name} ({number})\n"):
            complaints.append(f"{pages[name]}:1: `# {name} ({number})` is wanted, as {file} has it")
        complaints += [f"{pages[name]}: {part.strip()} is missing" for part in PARTS if part not in text]
    complaints += [f"{pages[name]}: the source has no such code" for name in pages if name not in codes]
    complaints += [f"{INDEX}: the source has no code {name}" for name in rows if name not in codes]
    tree.verdict(complaints)


if __name__ == "__main__":
    main()
