#!/usr/bin/env python3
"""Files and options as users write them, given to the real programs."""

import os
import subprocess
import tempfile
from pathlib import Path

BIN = os.environ["BIN"]


def call(root, program, *args):
    env = {k: v for k, v in os.environ.items() if k != "NAMESRV_ADDR"} | {"HOME": str(root)}
    command = [os.path.join(BIN, program), *args]
    return subprocess.run(command, cwd=root, env=env, capture_output=True, text=True, timeout=60, check=False)


def files_of_slaves_are_refused(root):
    for line in "brokerRole = SLAVE", "brokerRole=slave", "brokerId=1", "enableControllerMode=TRUE":
        (root / "slave.conf").write_text(f"brokerName=broker-a\ndLegerPeers=\n{line}\n")
        for more in ["-p"], []:
            done = call(root, "mqbroker", "-c", "slave.conf", *more)
            said = done.stderr.splitlines()[-1]
            assert done.returncode == 1 and "slave.conf:3: " in said and "dLegerSelfId" in said, done.stderr
            assert not (root / "store").exists()
        peers = "dLegerPeers=n0-127.0.0.1:1;n1-127.0.0.1:2;n2-127.0.0.1:3"
        assert call(root, "mqbroker", "-c", "slave.conf", "-D", peers, "-p").returncode == 0
    (root / "master.conf").write_text("brokerId=0\nbrokerRole=SYNC_MASTER\nenableControllerMode=false\n")
    done = call(root, "mqbroker", "-c", "master.conf", "-p")
    assert done.returncode == 0 and "no other broker gets a copy" in done.stderr, done.stderr


for test in (files_of_slaves_are_refused,):
    with tempfile.TemporaryDirectory() as directory:
        test(Path(directory))
    print("PASS", test.__name__)
