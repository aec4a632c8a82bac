#!/usr/bin/env python3
"""The installed manual stands alone: each of its links leads to an installed file, and the examples are among them."""

import os
import re
import subprocess
import sys
from pathlib import Path
from urllib.parse import unquote

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import TOP, run

LINK = re.compile(r"(?s)```.*?```|`[^`\n]*`|\]\((?![a-z]+:)([^)#\s]+)")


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


if __name__ == "__main__":
    sys.exit(run([("links_resolve", links_resolve)]))
