"""`mqmigrate follow` as a test runs it: a parent, and a worker that would outlive it."""

import contextlib
import os
import signal
import subprocess
from pathlib import Path

import brokers


class Follow:
    def __init__(self, log, *args):
        self.log = log
        with open(log, "ab") as out:
            command = [f"{os.environ['BIN']}/mqmigrate", "follow", *map(str, args)]
            # Both processes hold the pipe, so a write to it fails once both have ended.
            self.parent = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=out, stderr=out, start_new_session=True)
        brokers.PROCESSES.append(self)

    def output(self):
        return Path(self.log).read_text()

    def worker(self):
        """Its process id. The search can take seconds on a busy machine."""
        listing = ["pgrep", "-P", str(self.parent.pid)]
        return int(brokers.until(lambda: subprocess.run(listing, capture_output=True).stdout, "follow has a worker"))

    def kill_worker(self, worker=None):
        os.kill(worker or self.worker(), signal.SIGKILL)

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.parent.pid, signal.SIGKILL)
        self.wait()

    def poll(self):
        """The parent's status once both have ended, or None."""
        try:
            os.write(self.parent.stdin.fileno(), b".")
        except BrokenPipeError:
            return self.parent.wait()
        return None

    def wait(self, wait_s=brokers.WAIT_S):
        brokers.until(lambda: self.poll() is not None, "follow ends", wait_s)
        return self.parent.returncode
