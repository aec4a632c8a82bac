"""What the system tests of mqrecover share."""

import os
import subprocess
from pathlib import Path

from brokers import WAIT_S
from mqadmin import admin

MQRECOVER = os.path.join(os.environ["BIN"], "mqrecover")


def command(replica, *args):
    settings = [x for k, v in replica.settings.items() for x in ("-D", f"{k}={v}")]
    return [MQRECOVER, "--wait", "1", *args, *settings]


def recover(replica, *args, want=0, stdin=None):
    """What mqrecover prints."""
    done = subprocess.run(command(replica, *args), stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=WAIT_S, check=False)
    assert done.returncode == want, (args, done.returncode, done.stdout)
    return done.stdout


def fence(replica, base, term=None, previous=""):
    """Leaves the note of a promotion whose site has the log as far as the status `base` says."""
    promotion = f"{term or base['term'] + 1}:{base['term']}:{base['committedIndex']}:n3{previous}"
    Path(replica.dir, "superseded").write_text(f"ledgermq-superseded 1\n{promotion} kept\n")


def back_up(root, replica):
    path = os.path.join(root, "monday")
    admin("backup", "-b", f"127.0.0.1:{replica.port}", "-o", path, namesrv=False)
    return path


def tar_of(backup):
    """The bytes that `mqadmin backup -o -` would have written."""
    with open(os.path.join(backup, "manifest")) as manifest:
        names = [line.split()[-1] for line in manifest if line.startswith("file ")]
    tar = ["tar", "-C", backup, "--format=ustar", "-cf", "-", "manifest", *names]
    return subprocess.run(tar, capture_output=True, check=True).stdout
