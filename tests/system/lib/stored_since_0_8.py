"""What release 0.8.0 was the first to store. The functions work like those of stored_since_0_6.py."""

import json

from archives import Archived, read
from brokers import HEARTBEAT, SEND, Group, code_of, until
from library_client import send_fields
from mqadmin import admin
from static_topics import Cluster
from stored import BROKER_CONFIG, COMMIT, END, commit, committed
from stored_since_0_7 import own_nameserver

LEVEL = 20
CHECK, RESUME, PREPARED = 39, 323, 4
GIVEN_UP = "TRANS_CHECK_MAX_TIME_TOPIC"


def cluster_id(root):
    """The cluster keeps the id that it chose. A group that joins later gets it, and the retention in the catalogue."""

    def id_of(name):
        return cluster.groups[name].replicas[0].status()["clusterId"]

    with own_nameserver():
        cluster = Cluster(root, "abc", running="ab")
    chosen = until(lambda: id_of("a") == id_of("b") and id_of("a"), "both groups have one id")
    admin("updateBrokerConfig", "-c", "DefaultCluster", "-k", "fileReservedTime", "-v", "2160")
    for name in "ab":
        cluster.groups[name].replicas[0].stop()
    cluster.namesrv.terminate()
    cluster.namesrv.wait()
    yield
    with own_nameserver():
        cluster.start_nameserver(root)
    for name, group in cluster.groups.items():
        group.start()
        until(lambda n=name: id_of(n), f"{name} has an id")
        assert id_of(name) == chosen
    cluster.wait()
    until(lambda: b"fileReservedTime=2160" in cluster.at("c").call(BROKER_CONFIG)[1].splitlines(), "c inherits the retention")


def archive_writers(root, **settings):
    """Two leaders have written the archive, and a group has read half of it. The next version goes on in the same origin."""
    group = Archived(root, 3, **settings)
    group.start()
    first = until(lambda: group.info()["archiveWriter"], "the first writer")
    group.client.put("T", b"first writer")
    commit(group.client, "billing", "T", 0, 1)
    group.push_out()
    group.fail_over()
    until(lambda: group.info()["archiveWriter"] not in ("", first), "the second writer")
    group.client.put("T", b"second writer")
    group.push_out()
    group.await_backup()
    origin = group.info()["archiveOrigin"]
    group.end()
    yield

    def check():
        code_of(group.client.pull, "T", 0, 0)  # The first pull after a restore may be sent back.
        assert list(read(group.client, "T").values()) == [b"first writer", b"second writer", b"next version"]
        assert committed(group.client, "billing", "T") == 1

    group.start()
    group.client.put("T", b"next version")
    group.push_out()
    group.await_backup()
    assert (group.info()["archiveOrigin"], group.info()["archiveSecondWriter"]) == (origin, "")
    check()
    group.destroy()
    group.restore()
    check()


def transaction_senders(root):
    """Half messages name their sender. One is undecided and one was given up, and the next version asks only the sender."""

    def join(name):
        client = replica.client()
        client.call(HEARTBEAT, body=json.dumps({"clientID": name, "producerDataSet": [{"groupName": "p"}]}).encode())
        return client

    def send_half(body, **more):
        return sender.call(SEND, send_fields("T", TRAN_MSG="true", PGROUP="p", **more) | {"a": "p", "f": PREPARED}, body)[0]

    group = Group(root, 1, transactionTimeOut=50, transactionCheckInterval=50, transactionCheckMax=1)
    replica = group.start()
    until(lambda: replica.status()["level"] >= LEVEL, "the level of 0.8.0")
    sender = join("sender")
    given_up = send_half(b"given up")["msgId"]
    until(lambda: replica.client().read_all(GIVEN_UP), "it is given up")
    sender.close()
    sender = join("sender")
    send_half(b"undecided", CHECK_IMMUNITY_TIME_IN_SECONDS="3")
    sender.close()
    replica.stop()
    yield
    del replica.settings["transactionCheckMax"]
    replica.settings["transactionCheckInterval"] = 30000
    group.start()
    stranger, sender = join("stranger"), join("sender")
    stranger.call(RESUME, {"msgId": given_up})
    for _ in range(2):
        while (header := sender.receive()[0])["code"] != CHECK:
            pass
        sender.send(END, header["extFields"] | {"producerGroup": "p", "commitOrRollback": COMMIT})
    until(lambda: sorted(replica.client().read_all("T")) == [b"given up", b"undecided"], "both are delivered")


FEATURES = cluster_id, archive_writers, transaction_senders
GOES_BACK = archive_writers
