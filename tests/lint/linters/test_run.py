#!/usr/bin/env python3
"""Each tool of run.py reports a fault in a new file, and none in an exempt one. The tree is a small one, at first without git."""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOOLS = HERE.parents[2] / "build" / "linters"

PRINTS = """#include <stdarg.h>
#include <stdio.h>
void say(const char *format, ...)
{
    va_list args;
    START
    vprintf(format, args);
    va_end(args);
}
"""
FILLS = """#include <stdlib.h>
int *fill(unsigned count)
{
    int *items = calloc(COUNT, sizeof *items);
    if (items)
        items[2] = (int)count;
    return items;
}
"""

# Tool, file, text, and the rule that the text breaks.
FAULTS = [
    ("clang-tidy", "tests/a.c", "int f(void)\n{\n    int *p = 0;\n    return *p;\n}\n", "core.NullDereference"),
    ("clang-tidy", "src/a.h", "#define TWICE(x) x * 2\n", "bugprone-macro-parentheses"),
    ("clang-tidy", "src/c.h", "int __reserved(void);\n", "bugprone-reserved-identifier"),
    ("clang-tidy", "src/d.c", PRINTS.replace("START", ""), "security.VAList"),
    ("clang-tidy", "src/e.c", FILLS.replace("COUNT", "2"), "security.ArrayBound"),
    ("ruff", "tests/a.py", "import os\n", "unused"),
    ("shellcheck", "tests/without-suffix", "#!/bin/sh\nls $1\n", "SC2086"),
    ("eslint", "tests/a.js", "missing();\n", "no-undef"),
    ("go vet", "vetted/a.go", 'package a\n\nimport "fmt"\n\nfunc f() { fmt.Printf("%d") }\n', "reads arg #1"),
    ("go vet", "vetted/b.go", "package  a\n", "run gofmt"),
    ("mypy", "src/a.py", "def f(x):\n    return x\n", "no-untyped-def"),
    ("tsc", "src/a.js", "export const a = Math.abs('1');\n", "TS2345"),
]
# New files that pass, although they use exempt files that would not, are tests without types, or mislead the analyzer.
CLEAN = {
    "src/old.h": "static inline int first(const int *p)\n{\n    return *p;\n}\n",
    "src/b.c": '#include "old.h"\nint g(void)\n{\n    return first(0);\n}\n',
    "src/f.c": PRINTS.replace("START", "va_start(args, format);"),
    "src/g.c": FILLS.replace("COUNT", "count ? count : 1"),
    "src/b.js": "import {a} from './a.js';\nexport const b = a;\n",
    "src/b.py": "from a import f\n\nf(1)\n",
    "tests/b.py": "def f(x):\n    return x\n",
    "tests/b.js": "export const a = Math.abs('1');\n",
}


def lint(root, exempt):
    linters = root / "tests/lint/linters"
    own = [str(path.relative_to(root)) for path in linters.parent.rglob("*.*") if path.suffix in (".py", ".mjs")]
    (linters / "exempt.txt").write_text("\n".join([*own, *exempt]))
    return subprocess.run([linters / "run.py"], stdout=subprocess.PIPE, text=True, check=False)


def analyzed(root, names, since):
    """Returns the files in which the analyzer finds their fault. Only the first of them is in the deep share."""
    env = os.environ | {"DEEP_SHARE": "1/9", "ANALYZE_SINCE": since}
    done = subprocess.run([root / "tests/lint/linters/run.py", *names], env=env, stdout=subprocess.PIPE, text=True, check=False)
    assert done.stdout.count("[bugprone-macro-parentheses") == len(names), done.stdout
    return [name for name in names if f"{name}:4:12: error: Dereference of null pointer" in done.stdout]


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(exist_ok=True)
        (root / name).write_text(text)


with tempfile.TemporaryDirectory() as folder:
    top = Path(folder)
    shutil.copytree(HERE, top / "tests/lint/linters")
    shutil.copy(HERE.parent / "tree.py", top / "tests/lint")
    write(top, {".gitignore": "/build/\n", "go.mod": "module a\n", **{name: text for _, name, text, _ in FAULTS}})
    TOOLS.mkdir(parents=True, exist_ok=True)
    (top / "build").mkdir()
    (top / "build/linters").symlink_to(TOOLS)

    done = lint(top, ["src/moved.c"])
    assert done.returncode == 1 and "src/moved.c is gone" in done.stdout, done
    for tool, name, _, rule in FAULTS:
        assert f"FAIL lint {tool} " in done.stdout and name in done.stdout and rule in done.stdout, (tool, done.stdout)

    write(top, CLEAN)
    done = lint(top, ["src/old.h", *(name for _, name, _, _ in FAULTS)])
    assert done.returncode == 0 and done.stdout.count("PASS lint") == 6, done.stdout

    faulty = FAULTS[0][2] + FAULTS[1][2]
    deep, changed, same, untracked = every = [f"since/{letter}.c" for letter in "abcd"]
    write(top, dict.fromkeys([deep, changed, same], faulty))
    for words in ["init"], ["add", "since"], ["commit", "--no-gpg-sign", "-m", "first"]:
        subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@example.com", *words], cwd=top, capture_output=True,
                       check=True)
    write(top, dict.fromkeys([changed, untracked], faulty + "int other(void);\n"))
    assert analyzed(top, every, "HEAD") == [deep, changed, untracked]
    assert analyzed(top, every, "HEAD~1") == analyzed(top, every, "") == every
print("PASS lint: each tool reports a planted fault")
