"""Finds the files that belong to the programs in BIN: those installed with them, or for a build folder the source's."""

import os
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[3]
PREFIX = Path(os.environ.get("BIN", SOURCE / "build/release/bin")).resolve().parent
IS_INSTALLED = (PREFIX / "share/ledgermq").exists()


def choose(installed, source):
    return PREFIX / installed if IS_INSTALLED else SOURCE / source


MANUAL = choose("share/doc/ledgermq", "")
MQSHUTDOWN = choose("bin/mqshutdown", "deploy/mqshutdown")
MQTLS = choose("bin/mqtls", "deploy/tls.sh")
NOTIFIERS = choose("share/ledgermq/notify", "deploy/notify")
SEPARATE_USERS = choose("share/ledgermq/separate-users.sh", "deploy/sysusers/separate-users.sh")
SYSUSERS = choose("lib/sysusers.d/ledgermq.conf", "deploy/sysusers/ledgermq.conf")
UNITS = choose("lib/systemd/system", "deploy/systemd")
# The packages have their settings beside /usr, and the tarball inside its prefix.
SETTINGS = choose("../etc/ledgermq" if PREFIX.name == "usr" else "etc/ledgermq", "deploy/conf")


def page(name):
    return (MANUAL / "docs" / name).read_text("utf-8")
