#!/usr/bin/env python3
"""Follows the operator's procedures under systemd, in the container `machine`. machines.sh runs this in its network."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "system/lib"))
from brokers import run
from operated_site import MACHINE, Site, follow_procedures


class Services(Site):
    def __init__(self, root):
        super().__init__(root)
        self.variables = {"ETC": "/etc/ledgermq", "DATA": "/var/lib/ledgermq", "BUCKET": "/etc/ledgermq/bucket",
                          "LEDGERMQ_PROFILE": "./prod/admin"}

    def shell(self, commands):
        return ["docker", "exec", *(f"-e{name}" for name in self.variables), "machine", *super().shell(commands)]

    def install(self):
        self.type(f"chown -R ledgermq $BUCKET\ntar -cC {MACHINE} . | mqinit install -")

    def start_broker(self):
        self.type("systemctl start ledgermq-broker@RaftNode00")

    def stop_broker(self):
        self.type("systemctl stop ledgermq-broker@RaftNode00")


sys.exit(run([("procedures_under_systemd", lambda root: follow_procedures(Services(root)))]))
