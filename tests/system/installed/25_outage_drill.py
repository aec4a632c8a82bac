#!/usr/bin/env python3
"""An operator types the preparation and the drill of docs/operate/outages.md into one shell, in an empty folder."""

import contextlib
import os
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import shipped
from brokers import WAIT_S, run
from manual import expect_lines, steps_of
from shell_user import ShellUser

BETWEEN = "---- next step"


def steps_and_drill(root):
    steps = steps_of(shipped.page("operate/outages.md"))
    script = f"echo {BETWEEN}\n".join(commands for commands, _ in steps)
    shown = Path(root, "shown.log")
    with shown.open("w") as out:
        shell = subprocess.Popen(["bash", "-ec", script], cwd=root, env=ShellUser(root, TMPDIR=root, no_proxy="*").env,
                                 stdout=out, stderr=out, start_new_session=True)
    try:
        assert shell.wait(timeout=4 * WAIT_S) == 0, shown.read_text()
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
    for (commands, wanted), printed in zip(steps, shown.read_text().split(BETWEEN), strict=True):
        expect_lines(commands, wanted, printed)
    assert os.listdir(root) == [shown.name]


sys.exit(run([("steps_and_drill", steps_and_drill)]))
