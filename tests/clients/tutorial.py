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
SERVER_FAULT = re.compile(r"^(mqbroker|mqnamesrv): | unknown setting ")


def read_in_order():
    names = re.findall(r"(?m)^\d\. \[.*]\((.*)\)$", (TUTORIAL / "README.md").read_text("utf-8"))
    assert {*names, "README.md"} == {page.name for page in TUTORIAL.glob("*.md")}
    return "".join((TUTORIAL / name).read_text("utf-8") for name in names)


def save_files(root, text):
    for language, source in re.findall(r"(?ms)^```(java|xml|properties)\n(.*?)^```", text):
        name = FILE_NAMES.get(language) or re.match(r"// (\w+\.java)\n", source)[1]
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
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, 0)
            raise AssertionError("the tutorial leaves a program running")
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
        print(log.read_text(), flush=True)
    return log.read_text().split(BETWEEN)


def check_output(block, wanted, printed):
    # Confirm has a concurrent listener, whose threads print in any order.
    expect_lines(block, wanted, printed, in_order="Confirm.java" not in block)
    if block.splitlines()[-1].startswith("mqadmin tail "):
        bodies = re.sub(r"(?m)^mqadmin: .*\n", "", wanted)
        assert f"\n{bodies}" in printed, f"{block}prints other messages between these:\n{bodies}"


def check_servers(root):
    """The shell does not notice a server that fails in the background, or that ignores a setting."""
    faults = [line for log in root.glob("*.log") for line in log.read_text().splitlines() if SERVER_FAULT.search(line)]
    assert not faults, faults


def main(root):
    text = read_in_order()
    save_files(root, text)
    blocks, outputs = zip(*steps_of(text), strict=True)
    for block, wanted, printed in zip(blocks, outputs, type_all(root, blocks), strict=True):
        check_output(block, wanted, printed)
    check_servers(root)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        main(Path(folder))
