#!/usr/bin/env python3
"""The installed manual stands alone: its links lead to installed files, and its commands need no source tree."""

import os
import re
import subprocess
import sys
from pathlib import Path
from urllib.parse import unquote

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import TOP, run

LINK = re.compile(r"(?s)```.*?```|`[^`\n]*`|\]\((?![a-z]+:)([^)#\s]+)")
BLOCK = re.compile(r"(?ms)([^\n]*)\n\n *```(\w*)\n(.*?)^ *```")
SOURCE_PATH = re.compile(r"(?:(?<![\w./-])(?:\./)?|\$PWD/)((?:deploy|demo|tests|build|bench|\.ci)/[\w./-]*)")
BUILD = re.compile(r"(make( |$)|docker build |pip install .git)")
SAYS_SO = re.compile(r"\b[Ss]ource\b|源码")
# These begin with a clone of the repository, or are about it.
ABOUT_THE_SOURCE = ("README", "CHANGELOG", "CONTRIBUTING", "bench/", "docs/internals/", "docs/reference/benchmarks",
                    "third-party/")


def manuals(root):
    """Each Debian package that has the manual has its own copy. Programs in a build folder have none yet."""
    installed = [page.parents[1] for page in Path(os.environ["BIN"]).parent.glob("share/doc/*/docs/README.md")]
    if not installed:
        subprocess.run([Path(TOP, "deploy/install-manual.sh"), root], check=True)
    return installed or [Path(root)]


def links_resolve(root):
    for manual in manuals(root):
        pages = [page for page in manual.rglob("*.md") if "third-party" not in page.parts]
        targets = [(page.parent / unquote(link)).resolve()
                   for page in pages for link in LINK.findall(page.read_text("utf-8")) if link]
        dead = [target for target in targets if not target.exists() or not target.is_relative_to(manual.resolve())]
        assert len(targets) > len(pages) and not dead, dead
        assert {"Hello.java", "hello.py", "send.c", "conftest.py", "haproxy.cfg"} <= {target.name for target in targets}
        assert "`common/protocol/requests.def` in the source" in (manual / "docs/security/acl.md").read_text("utf-8")


def commands_for_the_source(manual, text):
    """A step may need the source only to build something, and a remark only if it says so."""

    def needs_source(command):
        return BUILD.match(command) or any(not (manual / path).is_file() for path in SOURCE_PATH.findall(command))

    for introduction, language, block in BLOCK.findall(text):
        for line in map(str.strip, block.splitlines() if language in ("sh", "console") else ()):
            if needs_source(line) and not (BUILD.match(line) and SAYS_SO.search(introduction)):
                yield line
    # A table belongs to the paragraph before it.
    for remark in re.split(r"\n\n(?!\|)|\n(?=- |\d+\. )", re.sub(r"(?s)```.*?```", "", text)):
        if not SAYS_SO.search(remark):
            yield from filter(needs_source, re.findall(r"`([^`]+)`", remark))


def commands_need_no_source(root):
    for manual in manuals(root):
        pages = {str(page.relative_to(manual)): page.read_text("utf-8") for page in manual.rglob("*.md")}
        found = [f"{name}: {command}" for name, text in pages.items() if not name.startswith(ABOUT_THE_SOURCE)
                 for command in commands_for_the_source(manual, text)]
        assert "docs/operate/install.md" in pages and not found, "\n".join(["", *found])


if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in (links_resolve, commands_need_no_source)]))
