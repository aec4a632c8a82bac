#!/usr/bin/env python3
"""Nothing half done and nothing of somebody's machine is in the tree."""

import re

import tree

LATER = re.compile(r"\b(TODO|FIXME|XXX)\b")
# mem.h stops the process with a message when there is no memory; nobody else need think of it. The client library
# lives in other people's programs, and tells them.
MEMORY = re.compile(r"\b(malloc|calloc|realloc|strdup|strndup)\(")
OURS = re.compile(r"(broker|common|dledger|nameserver|routes|tools)/(?!base/mem\.h).*\.[ch]$")
CODE = (".c", ".h", ".proto", ".sh", ".py", ".mk", ".ac", ".java", ".go", ".js", "Makefile")

MACHINE = [
    # The home of the user rocketmq is the same in every copy of the image that stands in for RocketMQ's.
    (re.compile(r"/(?<![\w.$}~-]/)(?!home/rocketmq\b)(home|root|Users|work)/[\w.]"), "a path of one machine"),
    (re.compile(r"https?://(10\.|192\.168\.|172\.(1[6-9]|2\d|3[01])\.)"), "a private address"),
    (re.compile(r"https?://[\w.-]+\.(internal|local|lan|corp|intranet)\b"), "a host of one network"),
    (re.compile(r"index-url\b|<mirror>|GOPROXY="), "a package mirror"),
    (re.compile(r"^(<{7}|>{7}) ", re.MULTILINE), "a conflict marker"),
    (re.compile(r'"resolved": "https?://(?!registry\.npmjs\.org/)'), "a package mirror"),
]
# The text of the licence is not ours, and this file spells out what it looks for.
EXEMPT = {"LICENSE", "tests/lint/check-text.py"}

complaints = []
for name in tree.files():
    if name in EXEMPT:
        continue
    lines = list(tree.lines(name))
    text = "\n".join(line for _, line in lines)
    # Most files have nothing to complain of, and one search of the whole text is much faster than one of each line.
    found = [(pattern, what) for pattern, what in MACHINE if pattern.search(text)]
    if not (found or LATER.search(text) or (OURS.match(name) and MEMORY.search(text))):
        continue
    for number, line in lines:
        if name.endswith(CODE) and LATER.search(line):
            complaints.append(f"{name}:{number}: {LATER.search(line)[1]}: do it or make it an issue")
        if OURS.match(name) and MEMORY.search(line):
            complaints.append(f"{name}:{number}: memory comes from common/base/mem.h")
        complaints += [f"{name}:{number}: {what}: {line.strip()[:100]}" for pattern, what in found
                       if pattern.search(line)]
tree.verdict(complaints)
