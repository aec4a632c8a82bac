#!/usr/bin/env python3
"""A connection quota must neither crash a Go producer nor stop an ali-ons consumer for ever."""

import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import brokers
import grouped
from brokers import code_of
from closed import Closed

SYSTEM_ERROR, BUSY, NOT_AVAILABLE = 1, 2, 14
ALI_ONS_VERSION = 121


def clients_over_the_quota(root):
    cluster = Closed(root)
    cluster.add_user("tenant", {"Topic:*": "All", "Group:*": "All"})
    cluster.set_quota("User:tenant", connections=1)
    broker, key = cluster.group.wait(), cluster.keys["tenant"]
    first, go, java, node = (broker.client(key=key) for _ in range(4))
    first.put("orders", b"takes the slot")

    go.language = "GO"
    for client in go, java:
        assert code_of(client.put, "orders", b"over") == NOT_AVAILABLE
    assert java.sock.recv(1) == b"", "the connection that was refused later is closed"
    assert code_of(go.put, "orders", b"still connected") == NOT_AVAILABLE

    group = {"consumerGroup": "readers"}
    assert code_of(grouped.heartbeat, node, "node") == BUSY
    node = broker.client(key=key)  # The refused connection may be closed at any moment.
    node.sock.sendall(brokers.frame({"code": grouped.CONSUMER_LIST, "language": "JAVA", "version": ALI_ONS_VERSION,
                                     "opaque": 1, "flag": 0, "extFields": brokers.signed(group, b"", key)}))
    header, body = node.receive()
    assert header["code"] == 0 and json.loads(body) == {"consumerIdList": []}, header
    assert code_of(first.call, grouped.CONSUMER_LIST, group) == SYSTEM_ERROR


if __name__ == "__main__":
    sys.exit(brokers.run([("clients_over_the_quota", clients_over_the_quota)]))
