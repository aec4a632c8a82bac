#!/usr/bin/env python3
"""A few unread messages stop nobody. When they fill the disk, their topic is refused, and none of them is deleted."""

import os
import sys
from collections import Counter
from contextlib import contextmanager

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from archives import SEND_BACK, Unarchived, bounds, make_topic
from brokers import HEARTBEAT, SEND, WAIT_S, Client, messages, refusal, run, until
from disks import Disk, may_mount
from hang_guard import guard
from library_client import send_fields
from owing import BODIES, bodies, commit, losses, read, send_all, subscribe
from selection import long_case
from spooled_cluster import NAMESRV, SPOOL, route, start_daemon

DISK_MIB, FULL = 48, 14
END_TRANSACTION, PREPARED, COMMIT = 37, 4, 8
BODY_BYTES = 100000
LAP = DISK_MIB * (1 << 20) // BODY_BYTES
EARLY = {"diskSpaceCleanForciblyRatio": 30}  # This leaves room for the second in which files are deleted.


@contextmanager
def on_small_disk(root, **settings):
    disk = Disk(f"{root}/n0", DISK_MIB)
    group = Unarchived(root, logMaxBytes=0, readerConfirmMs=100, **settings).with_settable_clock()
    try:
        group.start()
        until(lambda: group.info()["owedLimitBytes"] != "0", "the leader has measured its disk")
        yield group
    finally:
        group.end()
        disk.remove()


def is_held(refused):
    """So small a disk fills faster than files are deleted, which refuses any send for a moment."""
    assert refused.code in (0, FULL), refused
    return "unread" in refused.remark


def pass_through(client, count, wait_s=WAIT_S):
    """Sends to a topic that is read at once."""
    for _ in range(count):
        def is_taken():
            refused = refusal(client.put, "Clicks", bytes(BODY_BYTES))
            assert not is_held(refused), refused
            return refused.code == 0

        until(is_taken, "a send to another topic", wait_s)
        commit(client, "stats", "Clicks", bounds(client, "Clicks")[1])


def numbered(offset):
    return b"%d " % offset + bytes(BODY_BYTES)


def fill(client, topic):
    """Returns the number of messages that were taken, and the refusal of the next."""
    count = 0
    while True:
        refused = until(lambda n=count: (r := refusal(client.put, topic, numbered(n))) and (r.code == 0 or is_held(r)) and r,
                        "a send is taken, or refused for its holder")
        if refused.code != 0:
            return count, refused.remark
        count += 1
        assert count < LAP, "more was taken than the disk holds"


def a_stopped_group_stops_nobody(root):
    with on_small_disk(root, **EARLY) as group:
        subscribe(group.client, "billing", "Orders")
        send_all(group.client, "Orders")
        pass_through(group.client, LAP + LAP // 4)
        assert bodies(group.client, "Orders") == BODIES
        info = group.info()
        assert int(info["forcedDeletions"]) > 0 and not losses(group), info


def the_topic_that_fills_the_disk_is_refused(root):
    with on_small_disk(root) as group:
        client = group.client
        subscribe(client, "audit", "Small")
        position = send_all(client, "Small")[0]
        subscribe(client, "billing", "Orders")
        count, remark = fill(client, "Orders")
        assert "group billing on topic Orders" in remark and "mqadmin group reset billing --topic Orders --to end" in remark
        assert count > LAP * 0.6, count
        until(lambda: group.info()["owedHolders"].startswith(f"group,billing,Orders,{count},"), "the last send is counted")
        assert group.info()["retentionBlocked"] == "unread"

        pass_through(client, 5)
        until(lambda: refusal(client.put, "Small", b"more").code == 0, "a small holder's topic goes on")
        client.call(SEND_BACK, {"offset": position, "group": "audit", "delayLevel": -1, "originTopic": "Small"})
        assert read(client, "Orders") == {offset: numbered(offset) for offset in range(count)}

        commit(client, "billing", "Orders", count // 2)
        until(lambda: refusal(client.put, "Orders", b"again").code == 0, "sends resume")
        assert next(messages(client.pull("Orders", 0, count // 2, group="billing")[1]))["body"] == numbered(count // 2)
        assert bodies(client, "Small") == [*BODIES, b"more"] and not losses(group)


def dead_letters_that_fill_the_disk_stop_their_source(root):
    with on_small_disk(root) as group:
        client = group.client
        subscribe(client, "billing", "Orders")
        make_topic(client, "%DLQ%billing", queues=1)

        def stops_the_source():
            refused = refusal(client.put, "Orders", b"x")
            commit(client, "billing", "Orders", bounds(client, "Orders")[1])
            if not is_held(refused):
                refusal(client.put, "%DLQ%billing", bytes(BODY_BYTES))
            return is_held(refused) and refused.remark

        for _ in range(LAP // 2):
            assert not stops_the_source()
        while not (remark := stops_the_source()):
            assert bounds(client, "Orders")[1] < 100 * LAP, "the source is never refused"
        assert "releaseReader -t %DLQ%billing" in remark
        pass_through(client, 3)


def undecided_transactions_leave_room_to_decide_them(root):
    with on_small_disk(root) as group:
        client = group.client
        subscribe(client, "billing", "Orders")
        half, sent = send_fields("Orders", TRAN_MSG="true", PGROUP="producers") | {"f": PREPARED}, []
        while (refused := refusal(lambda: sent.append(client.call(SEND, half, bytes(BODY_BYTES))[0]))).code == 0:
            assert len(sent) < LAP // 4
        assert refused.code == FULL and "undecided transactions" in refused.remark and len(sent) > LAP // 10, refused
        pass_through(client, 5)
        subscribe(client, "audit", "Audit")
        fill(client, "Audit")
        for answer in sent:
            client.call(END_TRANSACTION, {"producerGroup": "producers", "tranStateTableOffset": answer["queueOffset"],
                                          "commitLogOffset": int(answer["msgId"][16:], 16), "commitOrRollback": COMMIT})
        assert len(read(client, "Orders")) == len(sent)


def mqspool_passes_the_refusal_on_and_holds_up_no_other_topic(root):
    """The sends are in flight together, so the broker also refuses those behind each refused one."""
    start_daemon(root, "mqnamesrv", NAMESRV, kvConfigPath=f"{root}/kv.json")
    namesrv = {"namesrvAddr": f"127.0.0.1:{NAMESRV}"}
    with on_small_disk(root, **namesrv) as group:
        subscribe(group.client, "billing", "Orders")
        make_topic(group.client, "Other", queues=1)
        spool = start_daemon(root, "mqspool", SPOOL, dataDir=f"{root}/spool", spoolAfterMs=10000, **namesrv)
        count, remark = fill(group.client, "Orders")
        pass_through(group.client, 1)
        (port,) = until(lambda: route(spool, "Orders") and route(spool, "Other"), "mqspool knows the routes").values()
        application, sent = Client(port), [b"%d" % number for number in range(100)]
        for body in sent:
            application.send(SEND, send_fields("Orders"), body)
            application.send(SEND, send_fields("Other"), body)
        responses = [application.receive()[0] for _ in range(2 * len(sent))]
        refused = [(r["code"], r["remark"], r["extFields"]) for r in responses if r["code"] != 0]
        assert refused == [(FULL, remark, {"lmqTopicFull": "true"})] * len(sent), (remark, Counter(map(str, refused)))
        assert all(r.get("remark") != "spooled" for r in responses)
        assert bodies(group.client, "Other") == sent and bounds(group.client, "Orders")[1] == count


@long_case
def other_topics_go_on_in_the_rest_of_the_disk(root):
    """Their messages lie behind all that is owed, so the whole log is carried to free them."""
    with on_small_disk(root) as group:
        subscribe(group.client, "billing", "Orders")
        count, _ = fill(group.client, "Orders")
        pass_through(group.client, LAP // 12, wait_s=guard(150))
        assert read(group.client, "Orders") == {offset: numbered(offset) for offset in range(count)}


@long_case
def a_holder_that_must_send_before_it_commits_can(root):
    with on_small_disk(root) as group:
        subscribe(group.client, "billing", "Orders")
        fill(group.client, "Orders")
        group.client.call(HEARTBEAT, body=b'{"clientID":"c","consumerDataSet":[{"groupName":"billing",'
                          b'"messageModel":"CLUSTERING","subscriptionDataSet":[{"topic":"Orders","subString":"*"}]}]}')
        until(lambda: refusal(group.client.call, SEND, send_fields("Orders"), b"follow-up").code == 0, "it may send")


@long_case
def a_trial_group_gives_way(root):
    with on_small_disk(root, readerExpiryMs=1000, **EARLY) as group:
        client = group.client
        make_topic(client, "Orders", queues=1)
        client.put("Orders", b"first")
        trial = group.leader().client()
        trial.pull("Orders", 0, 0, group="experiment")
        commit(trial, "experiment", "Orders", 0)
        trial.close()
        for _ in range(3):
            group.pass_time(2 * 24 * 60)
        until(lambda: group.info()["owedHolders"].startswith("trial,experiment,Orders,1,"), "the group counts as a trial")
        pass_through(client, LAP + LAP // 4)
        assert read(client, "Orders") == {0: b"first"}
        for offset in range(LAP + LAP // 4):
            until(lambda n=offset: refusal(client.put, "Orders", numbered(n)).code == 0, "a send")
        assert bounds(client, "Orders")[0] > 0 and losses(group)["experiment"] > 0


TESTS = (a_stopped_group_stops_nobody, the_topic_that_fills_the_disk_is_refused,
         dead_letters_that_fill_the_disk_stop_their_source, undecided_transactions_leave_room_to_decide_them,
         mqspool_passes_the_refusal_on_and_holds_up_no_other_topic, other_topics_go_on_in_the_rest_of_the_disk,
         a_holder_that_must_send_before_it_commits_can, a_trial_group_gives_way)

if __name__ == "__main__":
    if not may_mount():
        print("SKIP owed messages on full disks: a small file system needs a mount, which this user may not make; root may")
        sys.exit(0)
    sys.exit(run([(f.__name__, f) for f in TESTS]))
