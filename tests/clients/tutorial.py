#!/usr/bin/env python3
"""Follows the tutorial as it is written, in an empty folder, and compares what its commands print with the pages.

The tutorial uses the default ports, so this needs a network namespace of its own. BIN is the folder of our programs.
If they are installed, so is the manual, and that copy is read. Maven must have the Java client already.
"""

import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
sys.path.insert(1, str(TOP / "tests/system/lib"))

from hang_guard import guard  # noqa: E402 (it needs the path)
from manual import expect_lines, steps_of  # noqa: E402 (it needs the path)
from shipped import MANUAL  # noqa: E402 (it needs the path)

BIN = Path(os.environ["BIN"]).resolve()
TUTORIAL = MANUAL / "docs/tutorial"
FILE_NAMES = {"xml": "pom.xml", "properties": "broker.conf"}
BETWEEN = "---- next step"


def read_in_order():
    names = re.findall(r"(?m)^\d\. \[.*]\((.*)\)$", (TUTORIAL / "README.md").read_text("utf-8"))
    assert {*names, "README.md"} == {page.name for page in TUTORIAL.glob("*.md")}
    return "".join((TUTORIAL / name).read_text("utf-8") for name in names)


def save_files(root, text):
    for language, source in re.findall(r"(?ms)^```(java|xml|properties)\n(.*?)^```", text):
        name = FILE_NAMES.get(language) or re.search(r"public class (\w+)", source)[1] + ".java"
        (root / name).write_text(source)
    (root / ".mvn").mkdir()
    (root / ".mvn/maven.config").write_text("--offline\n")


def type_all(root, blocks):
    """Returns what each block of commands has printed."""
    env = os.environ | {"PATH": f"{BIN}:{os.environ['PATH']}", "TMPDIR": str(root),
                        "JDK_JAVA_OPTIONS": f"-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Drocketmq.log.root={root}"}
    log = root / "printed.log"
    with log.open("a") as out:
        shell = subprocess.Popen(["bash", "-e", "-c", f"echo {BETWEEN}\n".join(blocks)], cwd=root, env=env,
                                 stdin=subprocess.DEVNULL, stdout=out, stderr=out, start_new_session=True)
    try:
        assert shell.wait(guard(400)) == 0, "a command has failed"
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
        print(log.read_text(), flush=True)
    return log.read_text().split(BETWEEN)


def main(root):
    text = read_in_order()
    save_files(root, text)
    blocks, outputs = zip(*steps_of(text), strict=True)
    for block, wanted, printed in zip(blocks, outputs, type_all(root, blocks), strict=True):
        expect_lines(block, wanted, printed)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        main(Path(folder))
