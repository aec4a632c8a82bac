#!/usr/bin/env python3
"""Clients in two networks: each is told the address of the broker that it can reach, by the listener at which it asks."""

import os
import re
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers  # noqa: E402
from mqadmin import MQNAMESRV  # noqa: E402

INSIDE, OUTSIDE, OTHER = 19470, 19471, 19472
LISTENERS = f"outside-127.0.0.1:{OUTSIDE};other-127.0.0.1:{OTHER}"
CLUSTER_INFO = 106


def test_each_listener_has_its_addresses(root):
    with open(os.path.join(root, "namesrv.log"), "ab") as log:
        settings = (f"listenPort={INSIDE}", "listenHost=127.0.0.1", f"listeners={LISTENERS}", f"kvConfigPath={root}/kv.json")
        args = [x for s in settings for x in ("-D", s)]
        brokers.PROCESSES.append(subprocess.Popen([MQNAMESRV, *args], stderr=log, stdout=log))
    broker = brokers.Replica(root, namesrvAddr=f"127.0.0.1:{INSIDE}", advertisedListeners="outside-mq.example.com:7")
    broker.start()
    brokers.until(broker.ready, "it is registered")
    told = {}
    for port in (INSIDE, OUTSIDE, OTHER):
        told[port] = re.search(r'\{0:"(.*?)"', brokers.Client(port).call(CLUSTER_INFO)[1].decode())[1]
    usual = f"127.0.0.1:{broker.port}"
    assert told == {INSIDE: usual, OUTSIDE: "mq.example.com:7", OTHER: usual}, told


if __name__ == "__main__":
    sys.exit(brokers.run([(n[5:], f) for n, f in list(globals().items()) if n.startswith("test_")]))
