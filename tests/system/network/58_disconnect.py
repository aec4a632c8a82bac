#!/usr/bin/env python3
"""How a stopping broker behind a load balancer ends its clients' connections; see broker/cluster/address/disconnect.h."""

import os
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import PULL, RAFT_STATUS, Replica, pull_fields, run, until

JAVA_FRAME_MAX = 16777216  # NettyDecoder's limit, which includes the length field.


def assert_reset(client):
    try:
        data = client.sock.recv(1)
    except ConnectionResetError:
        return
    raise AssertionError(f"{client.language} got {data!r} instead of a reset")


def only_java_is_made_to_close(root):
    replica = Replica(root, groupAddress="balancer.example:10911", groupAddressMode="external", shutdownDrainMs=0)
    until(replica.start().ready, "it is ready")
    silent, first, gone, second, other = (replica.client() for _ in range(5))
    gone.put("T", b"x")
    gone.close()
    other.language = "GO"
    for client in first, second, other:
        client.send(PULL, pull_fields("T", 0, 1, suspend_ms=20000))
        client.call(RAFT_STATUS)  # The broker has read the pull by now.
    replica.stop()
    for client in first, second, other:
        assert client.receive()[0]["opaque"] == 1, "the long poll is answered first"
    for client in first, second:
        assert 4 + struct.unpack(">I", client.read(4))[0] > JAVA_FRAME_MAX
    for client in silent, first, second, other:
        assert_reset(client)


sys.exit(run([(only_java_is_made_to_close.__name__, only_java_is_made_to_close)]))
