#!/usr/bin/env python3
"""While the cluster takes nothing, mqspool keeps the sends of all its connections within connectionsMaxBytes."""

import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import grouped
from brokers import SEND, Client, freeze, run, until
from closed import Closed

CONNECTIONS, SENDS, BODY = 6, 20, bytes(200_000)
HEADER = {"a": "p", "b": "T", "c": "TBW102", "d": 1, "e": 0, "f": 0, "g": 1, "h": 0, "i": "", "j": 0}


def send_all(port):
    client = Client(port)
    for _ in range(SENDS):
        client.send(SEND, HEADER, BODY)
    return {client.receive()[0]["code"] for _ in range(SENDS)}


def connections_share_the_budget(root):
    cluster = Closed(root)
    cluster.add_user("tenant", {"Topic:*": "All"})
    cluster.add_topics("T", queues=1)
    # The library refuses a send if mqspool holds much more than half of its budget.
    spool = cluster.mqspool("tenant", connectionsMaxBytes="32m", clientOptions="maxInFlightBytes=20000000").start()
    port = int(until(lambda: grouped.addresses(spool.port, "T"), "a route")[0].rpartition(":")[2])
    freeze(cluster.group.wait().process)
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        assert list(pool.map(send_all, [port] * CONNECTIONS)) == [{0}] * CONNECTIONS


sys.exit(run([("connections_share_the_budget", connections_share_the_budget)]))
