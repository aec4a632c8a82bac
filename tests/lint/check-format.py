#!/usr/bin/env python3
"""All C is as clang-format would write it, and no comment, which it leaves alone, is much wider.

check-format.py --write (which is `make format`) rewrites the files instead.
"""

import subprocess
import sys

import tree

# Each version writes some lines otherwise. This one is a package of Debian 12 and of Debian 13.
CLANG_FORMAT = "clang-format-19"
# clang-format keeps code within 110; drawings and tables in comments may need a little more.
WIDTH_MAX = 120

sources = tree.files(".c", ".h")
write = "--write" in sys.argv
try:
    done = subprocess.run([CLANG_FORMAT, *(["-i"] if write else ["--dry-run", "-Werror"]), *sources], cwd=tree.ROOT,
                          stderr=subprocess.PIPE, text=True, check=False)
except FileNotFoundError:
    tree.verdict([f"{CLANG_FORMAT} is not installed; deploy/install-deps.sh check installs it on Debian"])
complaints = []
if done.returncode != 0:
    named = sorted({line.split(":")[0] for line in done.stderr.splitlines() if ": error:" in line})
    complaints = [f"{n}: not formatted as {CLANG_FORMAT} does it; run `make format`" for n in named] or [done.stderr[:2000]]
if not write:
    complaints += [f"{name}:{number}: wider than {WIDTH_MAX} columns" for name in sources + tree.files(".def")
                   for number, line in tree.lines(name) if len(line) > WIDTH_MAX]
tree.verdict(complaints)
