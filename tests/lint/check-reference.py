#!/usr/bin/env python3
"""Each public function of the C library is listed exactly once in its reference, and the manual names none that is gone."""

import re

import tree

HEADER = "client/ledgermq.h"
REFERENCE = "docs/reference/c-library.md"
PAGES = (REFERENCE, "docs/clients/", "docs/reference/errors/")
LIST = "Functions: "


def main():
    code = re.sub(r"/\*.*?\*/", "", "\n".join(line for _, line in tree.lines(HEADER)), flags=re.DOTALL)
    # In `lmq_consume (*lmq_listener)(...)` neither name is followed directly by a parenthesis.
    functions = set(re.findall(r"\b(lmq_\w+)\(", code))
    names = set(re.findall(r"\b(?:lmq|LMQ)_\w+", code))
    complaints, seen = [], set()
    for number, line in tree.lines(REFERENCE):
        for name in re.findall(r"`(\w+)`", line) if line.startswith(LIST) else ():
            if name not in functions:
                complaints.append(f"{REFERENCE}:{number}: {HEADER} has no function {name}")
            elif name in seen:
                complaints.append(f"{REFERENCE}:{number}: {name} has a second entry")
            seen.add(name)
    complaints += [f"{REFERENCE}: no entry for {name} of {HEADER}" for name in sorted(functions - seen)]
    for page in (name for name in tree.files(".md") if name.startswith(PAGES)):
        for number, line in tree.lines(page):
            unknown = [name for name in re.findall(r"`((?:lmq|LMQ)_\w+)[`.]", line) if name not in names]
            complaints += [f"{page}:{number}: {HEADER} does not declare {name}" for name in unknown]
    tree.verdict(complaints)


if __name__ == "__main__":
    main()
