#!/usr/bin/env python3
"""The catalogue in docs/reference/errors has what the source has: one entry for each status of the library and each response code,
with the same name and number, and nothing else. Each entry has the parts that a reader looks for."""

import re

import tree

FOLDER = "docs/reference/errors"
# The file, its enum, what stands before a name there but not in the catalogue, and its page.
SOURCES = [("client/ledgermq.h", "lmq_status", "", "library.md"), ("common/protocol/codes.h", "response_code", "RC_", "responses.md")]
PARTS = {"an example": "```text\n", "a list of causes": "\n- ", "**Stored?**": "**Stored?** ", "**Retry?**": "**Retry?** "}


def text_of(name):
    return "".join(line + "\n" for _, line in tree.lines(name))


def codes_of_source(file, enum, prefix, complaints):
    """{name: number}, but for 0, which is no error."""
    codes = {}
    body = re.search(r"enum %s \{(.*?)\}" % enum, re.sub(r"/\*.*?\*/", "", text_of(file), flags=re.DOTALL), re.DOTALL)[1]
    for entry in filter(None, map(str.strip, body.split(","))):
        found = re.fullmatch(r"(\w+) = (-?\d+)", entry)
        if not found:
            complaints.append(f"{file}: {entry}: give it its number, which its entry repeats")
        elif int(found[2]) != 0:
            codes[found[1].removeprefix(prefix)] = int(found[2])
    return codes


def main():
    complaints = []
    for file, enum, prefix, name in SOURCES:
        page = f"{FOLDER}/{name}"
        wanted = [f"{code} ({number})" for code, number in codes_of_source(file, enum, prefix, complaints).items()]
        entries = re.findall(r"^## ([^\n]*)\n(.*?)(?=^#|\Z)", text_of(page), re.MULTILINE | re.DOTALL)
        headings = [heading for heading, _ in entries]
        complaints += [f"{page}: one entry `## {h}` is wanted, as {file} has it" for h in wanted if headings.count(h) != 1]
        complaints += [f"{page}: {file} has no code {h}" for h in headings if h not in wanted]
        complaints += [f"{page}: {h} lacks {what}" for h, text in entries for what, part in PARTS.items() if part not in text]
    tree.verdict(complaints)


if __name__ == "__main__":
    main()
