#!/usr/bin/env python3
"""A developer follows docs/clients/development.md up to the container, which containers.sh runs."""

import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "lib"))
import brokers
import dev_broker
from manual import expect_lines, steps_of
from shipped import MANUAL


def throwaway_broker(root):
    running = []
    for commands, shown in steps_of((MANUAL / "docs/clients/development.md").read_text().partition("## In a container")[0]):
        if commands.startswith("mqbroker"):
            running.append(dev_broker.spawn(root, commands.split()))
            printed = dev_broker.announcement(running[-1])
        else:
            printed = subprocess.check_output(["sh", "-ec", commands], cwd=root, env=dev_broker.environment(root), text=True,
                                              timeout=brokers.WAIT_S)
        expect_lines(commands, shown, printed)
    assert len(running) == 2
    for process in running:
        dev_broker.stop(process)
    assert not os.listdir(f"{root}/tmp")
    for example in "pytest/conftest.py", "junit/pom.xml":
        assert (MANUAL / "client/examples/testing" / example).exists()


if __name__ == "__main__":
    sys.exit(brokers.run([("throwaway_broker", throwaway_broker)]))
