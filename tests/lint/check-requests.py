#!/usr/bin/env python3
"""A row of requests.def compiles only if it has every column and a number of its own."""

import os
import shlex
import subprocess
import tempfile

import tree

TABLE = "common/protocol/requests.def"
COMPILER = os.environ.get("CC") or subprocess.check_output([os.path.join(tree.ROOT, "deploy/make/compiler.sh")], text=True)
ROW = ["NEW_CODE", "32000", "NO_BROKER", "NO_NAMESERVER", "READS", "AUDIT_NOTHING", "NO_RESEND", "SUPER_ONLY"]


def compiles(columns):
    """Compiles codes.c, which every program links, with one more row in the table."""
    with tempfile.TemporaryDirectory() as folder:
        os.makedirs(os.path.join(folder, os.path.dirname(TABLE)))
        with open(os.path.join(folder, TABLE), "w", encoding="utf-8") as f:
            f.write(f'REQUEST({", ".join(columns)})\n#include "{os.path.join(tree.ROOT, TABLE)}"\n')
        command = [*shlex.split(COMPILER), "-std=c23", "-fsyntax-only", "-I", folder, "-I", tree.ROOT]
        done = subprocess.run([*command, "common/protocol/codes.c"], cwd=tree.ROOT, capture_output=True, check=False)
        return done.returncode == 0


complaints = [] if compiles(ROW) else [f"{TABLE}: a complete row does not compile"]
for i, column in enumerate(ROW):
    for fault, instead in (("missing", []), ("empty", [""])):
        if compiles(ROW[:i] + instead + ROW[i + 1:]):
            complaints.append(f"{TABLE}: a row compiles although the column of {column} is {fault}")
if compiles([ROW[0], "10", *ROW[2:]]):
    complaints.append(f"{TABLE}: a row compiles although another one has its number")
tree.verdict(complaints)
