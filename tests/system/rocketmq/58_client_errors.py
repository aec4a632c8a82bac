#!/usr/bin/env python3
"""Each client library gets refusals in a form that it cannot take for data, from brokers and from mqspool."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import MAX_OFFSET, OFFSET_GET, OFFSET_PUT, SEND, run, until
from library_client import ALI_ONS, CPP, GO, JAVA_4, JAVA_5, LEDGERMQ, LibraryClient, send_fields
from spooled_cluster import Cluster

SEND_V1, SEND_BACK, MEMBERS, REBALANCE, SEND_BATCH, REPLY_V1, REPLY = 10, 36, 38, 40, 320, 324, 325
SYSTEM_ERROR, BUSY, NOT_AVAILABLE, MOVED, INVALID = 1, 2, 14, 21, 29
QUEUE = {"consumerGroup": "g", "topic": "T", "queueId": 0}
QUICK = {"parkReadMs": 200, "parkSendMs": 200}


def answered(port, library, code, fields):
    """The code of the response, or None. Two more requests follow in turn; the second ends after the first would have."""
    client = LibraryClient(port, library)
    asked = client.send(code, fields)
    codes = {}
    for _ in range(2):
        barrier = client.send(MAX_OFFSET, QUEUE)
        while barrier not in codes:
            header, _ = client.response()
            codes[header["opaque"]] = header["code"]
    client.close()
    return codes.get(asked)


def expect_outage(port):
    back = {"group": "g", "offset": 0, "delayLevel": 0}
    for library in (JAVA_4, JAVA_5, GO, CPP, ALI_ONS):
        assert answered(port, library, OFFSET_GET, QUEUE) is None, library
    assert answered(port, LEDGERMQ, OFFSET_GET, QUEUE) == NOT_AVAILABLE
    for code, fields in ((SEND_BACK, back), (MEMBERS, QUEUE)):
        assert answered(port, GO, code, fields) is None, code
        assert answered(port, JAVA_4, code, fields) == NOT_AVAILABLE, code


def without_a_quorum(root):
    cluster = Cluster(root, replicas=3, **QUICK)
    group, leader, (survivor, other) = cluster.groups["a"], cluster.leader(), cluster.followers()
    consumer = LibraryClient(survivor.port, JAVA_4)
    consumer.heartbeat("c", consumers=["g"])
    consumer.request(REBALANCE)
    other.kill()
    leader.kill()
    until(lambda: survivor.status()["leader"] != f"n{leader.number}", "the survivor has lost its leader")
    expect_outage(survivor.port)
    group.start()
    assert consumer.request(REBALANCE)[0]["extFields"]["consumerGroup"] == "g"


def through_mqspool(root):
    cluster = Cluster(root)
    port = cluster.start_spool()
    assert answered(port, JAVA_4, OFFSET_GET, QUEUE) == 0
    cluster.groups["a"].end()
    expect_outage(port)


def lasting_refusals(root):
    """The leader refuses these itself. A follower must withhold them too, and not wait for a response that never comes."""
    cluster = Cluster(root, replicas=3)
    no_queue = {"consumerGroup": "g", "topic": "T"}
    for replica in (cluster.leader(), cluster.followers()[0]):
        assert answered(replica.port, JAVA_4, OFFSET_GET, no_queue) is None
        assert answered(replica.port, JAVA_5, OFFSET_GET, no_queue) == INVALID
        assert answered(replica.port, JAVA_4, OFFSET_GET, QUEUE | {"setZeroIfNotFound": "false"}) == 22
        assert LibraryClient(replica.port, JAVA_5).code(SEND_BACK, {"group": "g"}) == INVALID
        assert answered(replica.port, GO, SEND_BACK, {"group": "g"}) is None
        assert answered(replica.port, GO, MEMBERS, QUEUE) == SYSTEM_ERROR
        with open(replica.log) as log:
            assert "a refusal is withheld" in log.read()


def a_full_broker(root):
    cluster = Cluster(root, replicas=3, parkMaxBytes="64k")
    leader, (survivor, other) = cluster.leader(), cluster.followers()
    other.kill()
    leader.kill()
    until(lambda: survivor.status()["leader"] != f"n{leader.number}", "the survivor has lost its leader")
    for library, code in ((JAVA_4, NOT_AVAILABLE), (GO, NOT_AVAILABLE), (LEDGERMQ, BUSY)):
        client = LibraryClient(survivor.port, library)
        for request in (SEND_V1, SEND, SEND_BATCH, REPLY_V1, REPLY):
            header, _ = client.ask(request, send_fields("T"), b"x" * 70000)
            assert header["code"] == code and "parkMaxBytes" in header["remark"], (request, header)


def a_guessed_offset_is_corrected(root):
    cluster = Cluster(root, replicas=3, slaveReadEnable="true")
    writer = LibraryClient(cluster.leader().port)
    for _ in range(10):
        writer.store("T", b"m")
    ports = cluster.leader().port, cluster.followers()[0].port, cluster.start_spool()
    for n, (port, library) in enumerate((port, library) for port in ports for library in (CPP, ALI_ONS)):
        client, guess = LibraryClient(port, library), {"group": f"g{n}", "commitOffset": -1}
        assert writer.code(OFFSET_PUT, QUEUE | {"consumerGroup": f"g{n}", "commitOffset": 3}) == 0
        assert client.pull_from(10, **guess) == (MOVED, 3)
        assert client.pull_from(10, **guess) == (MOVED, 3), "the first redirection may be lost"
        assert client.pull_from(0, **guess) == (MOVED, 3)
        # It fetches ahead before it has finished a message.
        assert [client.pull_from(offset, **guess) for offset in (3, 5, 7)] == [(0, 5), (0, 7), (0, 9)]
        assert LibraryClient(ports[0], library).pull_from(9, **guess) == (MOVED, 3), "another consumer's guess"
        assert writer.code(OFFSET_PUT, QUEUE | {"consumerGroup": f"g{n}", "commitOffset": 4}) == 0
        assert client.pull_from(9, **guess) == (MOVED, 4), "it has lost the queue and taken it again"
        assert client.pull_from(9, group=f"g{n}", commitOffset=4) == (0, 10)
    client = LibraryClient(ports[0], ALI_ONS)
    assert writer.code(OFFSET_PUT, QUEUE | {"commitOffset": 0}) == 0
    assert client.pull_from(0, commitOffset=0) == (0, 2)
    assert client.pull_from(2, commitOffset=-1) == (0, 4), "ali-ons has turned its 0 into -1"
    assert LibraryClient(ports[0], JAVA_4).pull_from(-1, group="g0") == (MOVED, 4), "an orderly consumer without an offset"
    assert LibraryClient(ports[0], JAVA_5).pull_from(8, group="g0", commitOffset=-1) == (0, 10), "its own offset store"
    assert LibraryClient(ports[0], CPP).pull_from(8, group="new", commitOffset=-1) == (0, 10)


def only_the_expected_offset_passes(root):
    port = Cluster(root).leader().port
    first, second = LibraryClient(port, CPP), LibraryClient(port, CPP)
    for _ in range(10):
        first.store("T", b"m")
    assert first.code(OFFSET_PUT, QUEUE | {"commitOffset": 3}) == 0
    assert first.pull_from(3, commitOffset=-1) == (0, 5)
    assert first.pull_from(10, commitOffset=-1) == (MOVED, 3), "the same consumer guesses again"
    assert first.pull_from(3, commitOffset=-1) == (0, 5)
    assert second.pull_from(7, commitOffset=3) == (0, 9)
    assert second.pull_from(5, commitOffset=-1) == (MOVED, 3), "only the first consumer was expected there"


if __name__ == "__main__":
    cases = [without_a_quorum, through_mqspool, lasting_refusals, a_full_broker, a_guessed_offset_is_corrected]
    cases += [only_the_expected_offset_passes]
    sys.exit(run([(case.__name__, case) for case in cases]))
