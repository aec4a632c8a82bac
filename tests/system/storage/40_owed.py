#!/usr/bin/env python3
"""Without an archive, the log carries what a group is owed for as long as it takes, and nothing else."""

import json
import os
import re
import shutil
import sys
from contextlib import suppress
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import light_client
import mqadmin
import owing
from archives import FILLER, SEEK_TIME, SEND_BACK, Unarchived, bounds, make_topic
from brokers import HEARTBEAT, OFFSET_GET, PULL, RAFT_TRANSFER, pull_fields, refusal, run, until
from owing import BODIES, bodies, commit, losses, read, send_all, subscribe
from recovery import back_up, recover
from selection import long_case

UPDATE_CONFIG, GROUP_DELETE, RESET, RELEASE_READER, RELAY, OFFSET_MOVED = 25, 207, 222, 30073, 30020, 21
INDEX_BLOCK_ROWS = 170
GET_READERS, NOTHING_NEW = 30072, 19
DAY = 24 * 60  # minutes
EVERY_HOUR = ";".join(map(str, range(24)))
ALL = dict(enumerate(BODIES))


def carried_bytes(group):
    return int(group.info()["carriedBytes"])


def turn_over(group, laps=2):
    for _ in range(laps):
        group.push_out()


def leave_orders(group):
    group.start()
    subscribe(group.client, "billing", "Orders")
    positions = send_all(group.client, "Orders")
    return group, positions


def every_kind_of_group_gets_its_messages(root):
    group = Unarchived(root, 3, **owing.SETTINGS)
    for replica in group.replicas:
        replica.settings["grpcServerPort"] += replica.number
    group.start()
    owing.leave_unread(group.client)
    turn_over(group)
    group.fail_over()
    turn_over(group)
    group.end()
    leader = group.start()
    owing.expect_unread(group.client, leader.settings["grpcServerPort"])
    assert not losses(group)


def age_takes_only_what_was_read(root):
    group, positions = leave_orders(Unarchived(root, logMaxBytes=0, deleteWhen=EVERY_HOUR).with_settable_clock())
    commit(group.client, "billing", "Orders", 1)
    group.client.call(SEND_BACK, {"offset": positions[0], "group": "billing", "delayLevel": -1, "originTopic": "Orders"})
    owing.make_group(group.client, "billing", consumeEnable=False)
    for _ in range(2):
        group.client.put("filler", bytes(200000), queues=1)
        end = bounds(group.client, "filler")[1]
        group.pass_time(4 * DAY)
        group.pass_time(60)
        until(lambda end=end: bounds(group.client, "filler")[0] >= end, "old messages without a subscriber go")
    assert read(group.client, "Orders") == {offset: ALL[offset] for offset in range(1, len(ALL))}
    assert bodies(group.client, "%DLQ%billing") == BODIES[:1]


def what_is_read_or_given_up_leaves_the_disk(root):
    group, positions = leave_orders(Unarchived(root))
    client = group.client
    for name in "reset", "deleted":
        subscribe(client, name, name.title())
        send_all(client, name.title())
    client.call(SEND_BACK, {"offset": positions[0], "group": "billing", "delayLevel": -1, "originTopic": "Orders"})
    turn_over(group)
    holders = [row.split(",")[:4] for row in group.info()["owedHolders"].split(";")]
    assert sorted(holders) == [["group", "billing", "Orders", "6"], ["group", "deleted", "Deleted", "6"],
                               ["group", "reset", "Reset", "6"], ["operator", "", "%DLQ%billing", "1"]], holders
    before = carried_bytes(group)
    commit(client, "billing", "Orders", 4)
    turn_over(group)
    assert read(client, "Orders") == {4: ALL[4], 5: ALL[5]} and 0 < carried_bytes(group) < before
    commit(client, "billing", "Orders", 6)
    client.call(RESET, {"group": "reset", "topic": "Reset", "timestamp": -1, "isForce": "true"})
    client.call(GROUP_DELETE, {"groupName": "deleted", "cleanOffset": "true"})
    client.call(RELEASE_READER, {"topic": "%DLQ%billing"})
    turn_over(group)
    assert [bounds(client, topic) for topic in ("Orders", "Reset", "Deleted", "%DLQ%billing")] == [(6, 6)] * 3 + [(1, 1)]
    assert carried_bytes(group) == 0


def a_reset_goes_back_into_carried_messages(root):
    group, _ = leave_orders(Unarchived(root))
    client = group.client
    commit(client, "audit", "Orders", len(BODIES))
    turn_over(group)
    assert client.call(SEEK_TIME, {"topic": "Orders", "queueId": 0, "timestamp": 1})[0]["offset"] == "0"
    client.call(RESET, {"group": "audit", "topic": "Orders", "timestamp": 1, "isForce": "true"})
    assert client.call(OFFSET_GET, {"consumerGroup": "audit", "topic": "Orders", "queueId": 0})[0]["offset"] == "0"
    commit(client, "billing", "Orders", len(BODIES))
    turn_over(group)
    assert read(client, "Orders") == ALL


def a_light_queue_is_carried_behind_a_stalled_deletion(root):
    group = Unarchived(root)
    group.start()
    client = group.client
    owing.stall_deletion(client)
    client.put("Orders", b"for a device", 1, f"{light_client.DISPATCH}\x01%LMQ%a\x02")
    light_client.commit(client, "mqtt", "%LMQ%a", 0)
    commit(client, "billing", "Orders", len(BODIES) + 1, queue=1)
    for _ in range(15):
        client.put("Orders", FILLER)
    until(lambda: bounds(client, "Orders", 1)[0] >= len(BODIES), "the deletion has reached the light queue's message")
    turn_over(group)
    assert light_client.read(client, "%LMQ%a") == {0: b"for a device"}


def a_broadcasting_namesake_takes_no_other_topic(root):
    group, _ = leave_orders(Unarchived(root))
    make_topic(group.client, "Prices", queues=1)
    group.client.call(HEARTBEAT, body=b'{"clientID":"c","consumerDataSet":[{"groupName":"billing",'
                      b'"messageModel":"BROADCASTING","subscriptionDataSet":[{"topic":"Prices","subString":"*"}]}]}')
    turn_over(group)
    assert read(group.client, "Orders") == ALL


def offsets_count_until_their_group_has_broadcast_for_long(root):
    group, _ = leave_orders(Unarchived(root).with_settable_clock())
    member = group.leader().client()

    def broadcast():
        member.call(HEARTBEAT, body=b'{"clientID":"c","consumerDataSet":[{"groupName":"billing",'
                    b'"messageModel":"BROADCASTING","subscriptionDataSet":[{"topic":"Orders","subString":"*"}]}]}')
        assert refusal(member.call, PULL, pull_fields("Orders", 0, len(BODIES), group="billing")).code == NOTHING_NEW

    def has_read_all():
        broadcast()
        return [row["unread"] for row in json.loads(member.call(GET_READERS)[1])["readers"]] == [0]

    until(has_read_all, "the broadcasting member is at the end")
    turn_over(group)
    assert read(group.client, "Orders") == ALL
    for _ in range(2):
        group.pass_time(2 * DAY)
        broadcast()
    turn_over(group)
    assert not read(group.client, "Orders")


def a_relay_is_not_cancelled_while_only_its_copies_are_left(root):
    group, _ = leave_orders(Unarchived(root))
    client = group.client
    client.call(RELAY, {"action": "start", "source": "Orders", "target": "Wide", "group": "billing", "queues": 1})
    until(lambda: bodies(client, "Wide") == BODIES, "all is copied")
    cancel = {"action": "cancel", "target": "Wide"}
    client.call(RELAY, cancel | {"dryRun": "true"})
    group.push_out()
    assert not read(client, "Orders") and "fold the relay" in refusal(client.call, RELAY, cancel).remark
    assert bodies(client, "Wide") == BODIES
    commit(client, "billing", "Wide", len(BODIES))
    client.call(RELAY, cancel)


def one_large_message_does_not_size_a_backlog(root):
    group = Unarchived(root, logMaxBytes=0)
    group.start()
    subscribe(group.client, "billing", "Orders")
    for _ in range(INDEX_BLOCK_ROWS):
        group.client.put("Orders", b"small")
    group.client.put("Orders", FILLER)
    for _ in "with the index in memory", "after a restart":
        until(lambda: f"Orders,{INDEX_BLOCK_ROWS + 1}," in group.info()["owedHolders"], "the backlog is measured")
        size = int(group.info()["owedHolders"].split(",")[-1])
        assert len(FILLER) < size < 2 * len(FILLER), size
        group.replicas[0].stop()
        group.start()


def damage_without_a_good_copy_goes_when_it_is_given_up(root):
    group, _ = leave_orders(Unarchived(root, logCacheBytes="1m"))
    (broker,) = group.replicas
    group.push_out()
    subscribe(group.client, "audit", "Later")
    group.client.put("Later", b"later")

    def is_stuck():
        """It damages each new copy too, because the carrier may have had a good one in memory."""
        for path in Path(broker.dir, "log").glob("*.seg"):
            with suppress(FileNotFoundError), path.open("r+b") as segment:
                for found in re.finditer(BODIES[3], segment.read()):
                    segment.seek(found.start())
                    segment.write(BODIES[3].upper())
        group.client.put("filler", FILLER, queues=1)
        return "cannot be carried" in Path(broker.log).read_text()

    until(is_stuck, "the damaged object holds the log")
    group.client.call(RESET, {"group": "billing", "topic": "Orders", "timestamp": -1, "isForce": "true"})
    group.push_out()
    assert bodies(group.client, "Later") == [b"later"]


def a_topics_own_retention_is_a_hard_limit(root):
    group = Unarchived(root).with_settable_clock()
    group.start()
    client = group.client
    subscribe(client, "billing", "Short", "+reserve.time=10m")
    make_topic(client, "Long", "+reserve.time=30d", queues=1)
    for topic in "Short", "Long":
        send_all(client, topic)
    group.pass_time(5)
    client.put("Short", b"newer")
    assert len(read(client, "Short")) == len(BODIES) + 1
    group.pass_time(8)
    until(lambda: bounds(client, "Short")[0] > 0, "the older ones expire, although the log stays")
    assert read(client, "Short") == {len(BODIES): b"newer"}
    assert refusal(client.call, PULL, pull_fields("Short", 0, 0, group="billing")).code == OFFSET_MOVED
    until(lambda: losses(group) == {"billing": len(BODIES)}, "the loss is counted")
    group.pass_time(29 * DAY)
    turn_over(group)
    assert read(client, "Long") == ALL and not read(client, "Short")
    group.pass_time(2 * DAY)
    until(lambda: bounds(client, "Long")[0] == len(BODIES), "the longer retention ends")
    turn_over(group)
    assert carried_bytes(group) == 0


def the_setting_gives_rocketmqs_behaviour(root):
    group, _ = leave_orders(Unarchived(root))
    light_client.send(group.client, "Devices", b"unread", "%LMQ%a")
    group.client.pull("%LMQ%a", 0, 0, group="mqtt")
    turn_over(group)
    group.client.put("Orders", b"later")
    group.client.call(UPDATE_CONFIG, body=b"retainUnreadMessages=false")
    turn_over(group)
    assert bounds(group.client, "Orders") == (7, 7) and carried_bytes(group) == 0
    assert losses(group) == {"billing": 7, "mqtt": 1}


def carried_messages_are_backed_up_and_exported(root):
    mqadmin.new_group(root)
    group, _ = leave_orders(Unarchived(root, port=mqadmin.PORT, namesrvAddr=mqadmin.NAMESRV))
    (replica,) = group.replicas
    turn_over(group)
    mqadmin.await_registered(1, leaders=1)
    assert mqadmin.value("exportMessages", "-t", "Orders", "-o", f"{root}/orders.jsonl") == {"exported": len(BODIES)}
    backup = back_up(root, replica)
    group.destroy()
    recover(replica, "restore", "-i", backup, "--force", "--yes")
    group.start()
    assert read(group.client, "Orders") == ALL


@long_case
def a_damaged_copy_is_repaired(root):
    """The reader finds the damage in the first round, and the carrier in the second."""
    group, _ = leave_orders(Unarchived(root, 3, logCacheBytes="1m"))
    commit(group.client, "billing", "Orders", 0)
    for is_read_first in True, False:
        turn_over(group)
        leader = group.leader()
        leader.stop()
        segments = [path for path in Path(leader.dir, "log").glob("*.seg") if BODIES[3] in path.read_bytes()]
        assert segments
        for path in segments:
            path.write_bytes(path.read_bytes().replace(BODIES[3], BODIES[3].upper()))
        group.start()

        def leads(leader=leader):
            refusal(group.client.call, RAFT_TRANSFER, {"to": leader.number})
            return group.leader() is leader

        until(leads, "the damaged replica leads")
        if not is_read_first:
            turn_over(group)
        until(lambda: refusal(read, group.client, "Orders").code == 0, "the messages can be read")
        assert read(group.client, "Orders") == ALL


@long_case
def a_large_backlog_is_carried_in_many_objects(root):
    group = Unarchived(root, 3)
    group.start()
    make_topic(group.client, "Orders", queues=4)
    commit(group.client, "billing", "Orders", 0)
    sent = [{} for _ in range(4)]
    for i in range(3000):
        body = b"%d " % i * (40000 if i % 500 == 7 else 100)
        sent[i % 4][group.client.put("Orders", body, i % 4)] = body
        if i % 1000 == 999:
            group.push_out()
    lost = next(replica for replica in group.replicas if replica is not group.leader())
    lost.kill()
    shutil.rmtree(lost.dir)
    group.start()
    group.fail_over()
    group.push_out()
    assert [read(group.client, "Orders", queue) for queue in range(4)] == sent
    size = sum(len(body) for queue in sent for body in queue.values())
    assert size < carried_bytes(group) < 1.5 * size, json.dumps(group.info())


TESTS = (every_kind_of_group_gets_its_messages, age_takes_only_what_was_read, what_is_read_or_given_up_leaves_the_disk,
         a_reset_goes_back_into_carried_messages, a_light_queue_is_carried_behind_a_stalled_deletion,
         a_broadcasting_namesake_takes_no_other_topic, offsets_count_until_their_group_has_broadcast_for_long,
         a_relay_is_not_cancelled_while_only_its_copies_are_left,
         one_large_message_does_not_size_a_backlog, damage_without_a_good_copy_goes_when_it_is_given_up,
         a_topics_own_retention_is_a_hard_limit,
         the_setting_gives_rocketmqs_behaviour, carried_messages_are_backed_up_and_exported, a_damaged_copy_is_repaired,
         a_large_backlog_is_carried_in_many_objects)

if __name__ == "__main__":
    sys.exit(run([(f.__name__, f) for f in TESTS]))
