#!/usr/bin/env python3
"""check-includes.py and check-circles.py report each kind of fault in a small tree that has it.

The project's own tree has no such fault, so it cannot show that they still find one.
"""

import os
import pathlib
import shlex
import shutil
import subprocess
import sys
import tempfile

import tree

ROOMS = """
[base] : top/types.h
low
high
[other]
other
[top] : base
top
<pthread.h> : top
only other : <stdint.h>
"""
FILES = ("low/a.c", "low/b.c", "low/c.c", "high/h.c", "other/o.c", "top/t.c")
HEADERS = ("low/a.h", "high/h.h", "other/o.h", "top/t.h", "top/types.h")

# Each case has the lines that files get, and a part of the complaint. An empty one means that there is none.
INCLUDES = (
    ({"high/h.c": '"low/a.h"', "top/t.c": '"high/h.h"', "low/a.c": '"top/types.h"', "other/o.c": "<stdint.h>"}, ""),
    ({"low/a.c": '"high/h.h"'}, 'low may not include "high/h.h"'),
    ({"low/a.h": '"top/t.h"'}, 'low may not include "top/t.h"'),
    ({"top/t.c": '"other/o.h"'}, 'top may not include "other/o.h"'),
    ({"low/a.c": '"a.h"'}, "not a path from the root"),
    ({"low/a.c": "<pthread.h>"}, "low may not include <pthread.h>"),
    ({"other/o.c": "<stdio.h>"}, "<stdio.h> is not one"),
    ({"low/new/n.c": "<stdint.h>"}, "its folder is not in"),
)
# Here a file calls the function of another one, or includes its header.
CALLS = (
    ({"top/t.c": "h", "high/h.c": "a", "low/a.c": "b", "low/b.c": "c"}, ""),
    ({"low/a.c": "h"}, "in a higher layer"),
    ({"low/a.c": "b", "low/b.c": "a"}, "a circle of 2 files"),
    ({"low/a.c": "b", "low/b.c": "c", "low/c.c": "a"}, "a circle of 3 files"),
    ({"low/a.c": "b", "low/b.c": '"low/a.h"'}, "b includes a.h"),
)


def source(name: str, word: str) -> str:
    if word.startswith(("<", '"')):
        return f"#include {word}\n" + source(name, "")
    own = pathlib.Path(name).stem
    if name.endswith(".h"):
        return f"void {own}(void);\n"
    return f"void {word}(void);\nvoid {own}(void) {{ {word}(); }}\n" if word else f"void {own}(void) {{}}\n"


def run_lint(lint: str, words: dict[str, str]) -> subprocess.CompletedProcess[str]:
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        texts = {name: source(name, words.get(name, "")) for name in (*FILES, *HEADERS, *words)}
        for name, text in (texts | {"tests/lint/rooms.txt": ROOMS, ".gitignore": ""}).items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text, encoding="utf-8")
        for name in ("tree.py", "layers.py", lint):
            shutil.copy(os.path.join(tree.ROOT, "tests/lint", name), root / "tests/lint")
        for name in FILES if lint == "check-circles.py" else ():
            target = (root / "build/obj" / name).with_suffix(".o")
            target.parent.mkdir(parents=True, exist_ok=True)
            compiler = shlex.split(os.environ.get("CC", "cc"))
            subprocess.run([*compiler, "-I.", "-c", name, "-o", str(target)], cwd=root, check=True)
        return subprocess.run([sys.executable, f"tests/lint/{lint}"], cwd=root, env=os.environ | {"B": "build"},
                              capture_output=True, text=True, check=False)


def check(lint: str, words: dict[str, str], expected: str) -> list[str]:
    done = run_lint(lint, words)
    if done.returncode == (1 if expected else 0) and expected in done.stdout:
        return []
    return [f"tests/lint/{lint}: for {words}, expected {expected!r} and got {done.stdout + done.stderr!r}"]


tree.verdict([complaint for lint, cases in (("check-includes.py", INCLUDES), ("check-circles.py", CALLS))
              for words, expected in cases for complaint in check(lint, words, expected)])
