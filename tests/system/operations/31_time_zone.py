#!/usr/bin/env python3
"""mqadmin says in which time zone it has printed its times."""

import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import WAIT_S, Group, run
from mqadmin import MQADMIN


def the_zone_is_named(root):
    broker = Group(root, 1).start()

    def remark(zone, *options):
        command = [MQADMIN, "raftStatus", "-b", f"127.0.0.1:{broker.port}", *options]
        env = os.environ | {"TZ": zone}
        return subprocess.run(command, env=env, capture_output=True, text=True, timeout=WAIT_S, check=True).stderr

    assert remark("CST-8", "--history") == "mqadmin: times are local, UTC+08:00\n"
    assert remark("NST3:30", "--history") == "mqadmin: times are local, UTC-03:30\n"
    assert remark("Nowhere/Unknown", "--history") == "mqadmin: times are local, UTC+00:00\n"
    assert remark("CST-8") == remark("CST-8", "--history", "--json") == ""


sys.exit(run([("the_zone_is_named", the_zone_is_named)]))
