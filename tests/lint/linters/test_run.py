#!/usr/bin/env python3
"""Each tool of run.py reports a fault in a new file, and none in an exempt one. The tree is a small one without git."""

import shutil
import subprocess
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOOLS = HERE.parents[2] / "build" / "linters"

# Tool, file, text, and the rule that the text breaks.
FAULTS = [
    ("clang-tidy", "tests/a.c", "int f(void)\n{\n    int *p = 0;\n    return *p;\n}\n", "core.NullDereference"),
    ("clang-tidy", "src/a.h", "#define TWICE(x) x * 2\n", "bugprone-macro-parentheses"),
    ("ruff", "tests/a.py", "import os\n", "unused"),
    ("shellcheck", "tests/without-suffix", "#!/bin/sh\nls $1\n", "SC2086"),
    ("eslint", "tests/a.js", "missing();\n", "no-undef"),
    ("go vet", "vetted/a.go", 'package a\n\nimport "fmt"\n\nfunc f() { fmt.Printf("%d") }\n', "reads arg #1"),
    ("go vet", "vetted/b.go", "package  a\n", "run gofmt"),
    ("mypy", "src/a.py", "def f(x):\n    return x\n", "no-untyped-def"),
    ("tsc", "src/a.js", "export const a = Math.abs('1');\n", "TS2345"),
]
# New files that pass, although they use exempt files that would not, or are tests without types.
CLEAN = {
    "src/old.h": "static inline int first(const int *p)\n{\n    return *p;\n}\n",
    "src/b.c": '#include "old.h"\nint g(void)\n{\n    return first(0);\n}\n',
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
print("PASS lint: each tool reports a planted fault")
