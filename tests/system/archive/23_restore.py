#!/usr/bin/env python3
"""A group is restored from its archive alone: to the end, to a moment, as a drill, and with keys."""

import json
import os
import select
import shutil
import socket
import sys
import time
from pathlib import Path
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from archives import TOPIC_DELETE, Archived, make_topic, read, refused_start, write_keys
from brokers import OFFSET_GET, OFFSET_PUT, SEND, code_of, run, until
from library_client import properties, send_fields
from mqadmin import NAMESRV, NAMESRV_PORT, admin
from recovery import back_up, recover
from selection import long_case

END, COMMIT, DAMAGED, UPDATE_CONFIG, GET_CONFIG = 37, 8, 3, 25, 26
OLD_KEY, NEW_KEY, WRONG_KEY = "11" * 32, "22" * 32, "33" * 32
QUEUE = {"consumerGroup": "g", "topic": "T", "queueId": 0}
SHORT_WINDOW = {"archiveRestoreWindowMs": 1000}


def bodies(group, topic="T"):
    """The first pull of a group after a change of history may be sent back."""
    code_of(group.client.pull, topic, 0, 0)
    return list(read(group.client, topic).values())


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def everything_comes_back(root):
    group = Archived(root, 3, transactionTimeOut=3600000).with_settable_clock()
    address = f"127.0.0.1:{group.start().port}"
    admin("createUser", "-b", address, "-u", "alice", "-p", "a secret of alice", namesrv=False)
    group.client.put("T", b"old")
    group.client.put("T", b"on time", properties=properties(TIMER_DELAY_SEC=600))
    half = group.client.call(SEND, send_fields("T", TRAN_MSG="true", PGROUP="producers") | {"f": 4}, b"undecided")[0]
    group.push_out()
    group.fail_over()
    group.client.put("T", b"recent")
    group.client.call(OFFSET_PUT, QUEUE | {"commitOffset": 1})
    group.await_backup()
    group.destroy()
    report = json.loads(group.verify("--json"))
    assert report["complete"] and report["origins"][0]["objects"] > 0, report

    # It serves although the objects are not even there.
    data = group.objects()[0].parent
    data.rename(f"{data}.away")
    leader = group.restore()
    assert group.client.put("T", b"new") == 2
    shutil.copytree(f"{data}.away", data)
    assert group.client.call(OFFSET_GET, QUEUE)[0]["offset"] == "1"
    assert "alice" in admin("listUser", "-b", f"127.0.0.1:{leader.port}", namesrv=False)
    decision = {"producerGroup": "producers", "tranStateTableOffset": half["queueOffset"], "commitOrRollback": COMMIT}
    group.client.call(END, decision | {"commitLogOffset": int(half["msgId"][16:], 16)})
    group.move_clock(11)
    until(lambda: code_of(group.client.pull, "T", 0, 0) == 0, "the objects are found")
    until(lambda: bodies(group) == [b"old", b"recent", b"new", b"undecided", b"on time"], "the timer is due")


def any_moment_comes_back(root):
    group = Archived(root)
    group.start()
    group.await_backup()
    moments = []
    for i in range(3):
        group.client.put("T", b"%d" % i)
        moments.append(int(time.time() * 1000) + 1)
        until(lambda: time.time() * 1000 > moments[-1] + 2, "the clock has moved")
        if i == 1:
            group.push_out()
    group.client.call(TOPIC_DELETE, {"topic": "T"})
    group.await_backup()
    origin = group.info()["archiveOrigin"]
    for i, moment in enumerate(moments):
        group.destroy()
        group.restore("--origin", origin, "--until", str(moment))
        assert bodies(group) == [b"%d" % n for n in range(i + 1)]
        group.await_backup()
    group.destroy()
    (broker,) = group.replicas
    source = ("restore", "--from", group.settings["archiveUrl"], "--yes")
    assert origin in recover(broker, *source, want=1)
    assert "goes back only to" in recover(broker, *source, "--origin", origin, "--until", str(moments[0] - 3600000), want=1)
    assert "ends with entry" in recover(broker, *source, "--origin", origin, "--until-entry", "999999", want=1)
    assert "has no backup" in recover(broker, "restore", "--from", f"file://{broker.dir}", "--yes", want=1)


@long_case
def a_drill_changes_nothing(root):
    """And once it has adopted the archive, it deletes what it does not need."""
    group = Archived(root, **SHORT_WINDOW)
    group.start()
    group.client.put("T", b"kept")
    make_topic(group.client, "gone", "+reserve.time=forever")
    group.client.put("gone", b"a private matter")
    group.await_backup()
    group.push_out()
    group.await_backup()
    original = group.folder / "broker-s" / group.info()["archiveOrigin"]
    group.client.call(UPDATE_CONFIG, body=f"archiveAdopt={original.name}".encode())  # The drill inherits this.
    group.await_backup()
    group.destroy()
    before = contents(original)
    group.restore()
    group.client.call(TOPIC_DELETE, {"topic": "gone"})
    group.push_out()
    first = until(lambda: [path for path in group.objects("snapshots") if original not in path.parents], "a snapshot")[0]
    until(lambda: group.client.put("T", b"more", 1) >= 0 and not first.exists(), "the drill deletes its own objects")
    assert contents(original) == before and group.info()["archiveAwaitsAdoption"] == "true"

    group.client.call(UPDATE_CONFIG, body=f"archiveAdopt={group.info()['archiveOrigin']}".encode())
    until(lambda: group.client.put("T", b"more", 1) >= 0 and not group.holds(b"a private matter"), "the old objects go")
    group.await_backup()
    group.destroy()
    group.verify()
    group.restore()
    assert bodies(group) == [b"kept"]


@long_case
def damage_is_named(root):
    group = Archived(root)
    group.start()
    for i in range(3):
        group.client.put("T", b"%d" % i)
        group.push_out()
    group.await_backup()
    group.destroy()
    chunks = group.objects("log")
    # The newest objects can be of an interrupted upload, to which nothing refers.
    snapshot = group.objects("snapshots")[-1]
    state = next(path for path in group.objects("state") if path.name.startswith(snapshot.name))
    for path in group.objects()[0], chunks[-3], state, snapshot:
        good = path.read_bytes()
        for bad in good[:-1], good[:-9] + bytes([good[-9] ^ 1]) + good[-8:], chunks[0].read_bytes():
            path.write_bytes(bad)
            assert path.name in group.verify(want=DAMAGED), path
        path.unlink()
        if path.parent.name != "snapshots":  # An older one leads to the same state.
            assert path.name[:16] in group.verify(want=DAMAGED), path
        path.write_bytes(good)
    group.verify()
    manifests = group.objects("snapshots")
    manifests[0].parent.rename(group.root / "aside")
    assert "snapshots/: is empty" in group.verify(want=DAMAGED)
    (group.root / "aside").rename(manifests[0].parent)
    for manifest in manifests[1:]:  # The oldest snapshot has to do.
        next(path for path in group.objects("state") if path.name.startswith(manifest.name)).unlink()
    chunks[-3].unlink()
    said = recover(group.replicas[0], "restore", "--from", group.settings["archiveUrl"], "--yes", want=1)
    assert chunks[-3].name[:16] in said and "--until-entry" in said, said
    group.restore("--until-entry", said.split()[-1])
    assert bodies(group) == [b"0", b"1", b"2"]


def an_origin_without_a_snapshot_comes_back(root):
    """Two groups are restored from one origin. The second dies before its first snapshot has a manifest."""
    group = Archived(root)

    def live_and_die(body):
        group.client.put("T", body)
        group.await_backup()
        origin, entry = group.info()["archiveOrigin"], group.leader().status()["committedIndex"]
        group.destroy()
        return origin, entry

    group.start()
    group.await_backup()
    first, last_shared = live_and_die(b"first")
    group.restore()
    drill = live_and_die(b"drill")[0]
    group.restore("--origin", first)
    for _ in range(10):  # The log gets an entry with the index of the drill's snapshot.
        group.client.put("T", b"more", 1)
    second = live_and_die(b"second")[0]
    shutil.rmtree(group.folder / "broker-s" / second / "snapshots")
    assert "snapshots/: is empty" in group.verify(want=DAMAGED)
    source = (group.replicas[0], "restore", "--from", group.settings["archiveUrl"])
    assert f"use --origin {first}" in recover(*source, "--origin", second, "--until-entry", str(last_shared - 1), want=1)
    group.restore("--origin", second)
    assert bodies(group) == [b"first", b"second"]
    third = live_and_die(b"third")[0]
    group.verify()

    for origin in drill, third:
        shutil.rmtree(group.folder / "broker-s" / origin)
    assert "several histories" in recover(*source, want=1)
    group.restore("--origin", first)
    live_and_die(b"fourth")
    assert f"{second} of broker-s is not checked" in group.verify()


def a_new_origin_begins_only_beside_the_old_one(root):
    group = Archived(root)
    group.start()
    group.await_backup()
    group.destroy()
    elsewhere = Path(root, "elsewhere")
    elsewhere.mkdir()
    group.replicas[0].settings["archiveUrl"] = f"file://{elsewhere}"
    group.restore()
    until(lambda: group.leader().metrics()["ledgermq_archive_errors_total"] > 1, "the leader has tried")
    assert not contents(elsewhere)


@long_case
def an_old_store_may_name_deleted_objects(root):
    group = Archived(root, **SHORT_WINDOW)
    broker = group.start()
    backup, made = back_up(root, broker), time.time()
    group.destroy()
    until(lambda: time.time() > made + 1, "the window has passed")
    assert "archiveRestoreWindowMs" in recover(broker, "restore", "-i", backup, "--yes", want=1)
    recover(broker, "restore", "-i", backup, "--yes", "--force")
    group.start().stop()
    os.utime(f"{broker.dir}/state/data.mdb", (made - 10, made - 10))
    assert "archiveRestoreWindowMs" in recover(broker, "force-quorum", "--yes", want=1)


def nothing_leaves_in_plain_text(root):
    keys = write_keys(f"{root}/keys", OLD_KEY)
    group = Archived(root, archiveKeyFile=keys, archiveRestoreWindowMs=1000)
    broker = group.start()
    admin("createUser", "-b", f"127.0.0.1:{broker.port}", "-u", "alice", "-p", "a secret of alice", namesrv=False)
    group.client.put("Payments", b"a private matter", properties=properties(KEYS="account-7"))
    group.push_out()
    group.await_backup()
    assert not any(map(group.holds, (b"a private matter", b"Payments", b"alice", b"account-7", bytes.fromhex(OLD_KEY))))

    # The new key is put first, and the old one is taken out when that has had its effect. No restart is needed.
    (wrapped,) = group.objects("keys")
    write_keys(keys, "# current", NEW_KEY, OLD_KEY)
    until(lambda: group.client.put("Payments", b"more", 1) >= 0 and len(group.objects("keys")) == 3, "the keys are wrapped anew")
    wrappings = group.objects("keys")
    write_keys(keys, OLD_KEY)  # An outdated file deletes nothing.
    until(lambda: group.client.put("Payments", b"more", 1) >= 0 and "wrong key" in group.info()["archiveError"], "it is refused")
    assert group.objects("keys") == wrappings
    write_keys(keys, NEW_KEY)
    until(lambda: group.client.put("Payments", b"more", 1) >= 0 and not wrapped.exists(), "the old wrapping is deleted")
    group.await_backup()
    broker.stop()

    source = ("restore", "--from", group.settings["archiveUrl"], "--yes", "--force")
    before = contents(group.folder)
    for content, words in (OLD_KEY, "wrong key"), (WRONG_KEY, "wrong key"), ("", "has no key"), ("abc", "line 1"):
        write_keys(keys, content)
        for said in refused_start(broker), group.verify("-k", keys, want=1), recover(broker, *source, want=1):
            assert words in said and "damaged" not in said, said
    assert "the key is missing" in refused_start(broker, archiveKeyFile="")
    assert "the key is missing" in group.verify(want=1)
    assert contents(group.folder) == before
    Path(keys).write_bytes(b"\xef\xbb\xbf " + NEW_KEY.encode() + b" \r\n")
    group.verify("-k", keys)
    group.destroy()
    group.restore()
    assert bodies(group, "Payments") == [b"a private matter"]


def a_future_moment_is_refused(root):
    (broker,) = Archived(root).replicas
    later = time.strftime("%F %T", time.gmtime(time.time() + 9 * 3600))
    with mock.patch.dict(os.environ, TZ="CST-8"):
        said = recover(broker, "restore", "--from", broker.settings["archiveUrl"], "--until", later, "--yes", want=2)
    assert "+08:00 (local time, TZ=CST-8) is in the future" in said and not os.path.exists(broker.dir), said


@long_case
def a_store_stays_if_the_new_one_would_not_start(root):
    keys = write_keys(f"{root}/keys", OLD_KEY)
    group = Archived(root, archiveKeyFile=keys)
    broker = group.start()
    group.await_backup()
    backup, good = back_up(root, broker), broker.settings
    group.client.put("T", b"after the backup")
    broker.stop()
    wrong = write_keys(f"{root}/wrong", WRONG_KEY)
    for change, words in ({"archiveKeyFile": wrong}, "wrong key"), ({"archiveKeyFile": "", "archiveUrl": ""}, "archiveUrl"):
        broker.settings = good | change
        said = recover(broker, "restore", "-i", backup, "--yes", want=1)
        assert "would not start" in said and words in said, said
    broker.settings = good
    group.start()
    assert bodies(group) == [b"after the backup"]


@long_case
def a_copy_calls_only_its_own_nameservers(root):
    """The listening socket stands for production's nameserver."""
    group = Archived(root)
    broker = group.start()
    setting = f"namesrvAddr={NAMESRV}"
    group.client.call(UPDATE_CONFIG, body=f"{setting}\nmaxMessageSize=123456".encode())
    group.await_backup()
    backup = back_up(root, broker)
    for source in ("--from", group.settings["archiveUrl"]), ("-i", backup), None:
        group.destroy()
        with socket.create_server(("127.0.0.1", NAMESRV_PORT)) as production:
            if source:
                assert f"Dropped: {setting}" in recover(broker, "restore", *source, "--yes")
            else:
                shutil.copytree(backup, f"{broker.dir}/incoming")
            for _ in range(2):
                group.start()
                group.client.put("T", b"a drill")
                config = group.client.call(GET_CONFIG)[1].decode()
                assert setting not in config and "maxMessageSize=123456" in config, config
                broker.kill()
            assert not select.select([production], [], [], 0)[0]
    group.start()
    group.client.call(UPDATE_CONFIG, body=setting.encode())
    broker.kill()
    group.start()
    assert setting in group.client.call(GET_CONFIG)[1].decode()


@long_case
def a_replica_that_joins_a_copy_stays_away_too(root):
    group = Archived(root, 3, logMaxBytes="64m")
    group.start()
    group.client.call(UPDATE_CONFIG, body=f"namesrvAddr={NAMESRV}".encode())
    for _ in range(40):  # The replica applies this part of the log in several steps.
        group.client.put("T", b"x" * 100000)
    group.await_backup()
    group.destroy()
    with socket.create_server(("127.0.0.1", NAMESRV_PORT)) as production:
        for replica in group.replicas[:2]:
            recover(replica, "restore", "--from", group.settings["archiveUrl"], "--yes")
        recover(group.replicas[2], "rejoin", "--yes")
        end = group.start().status()["committedIndex"]
        until(lambda: group.replicas[2].status()["appliedIndex"] >= end, "it has caught up")
        assert not select.select([production], [], [], 0)[0]


TESTS = (a_future_moment_is_refused, a_store_stays_if_the_new_one_would_not_start, a_copy_calls_only_its_own_nameservers,
         everything_comes_back, any_moment_comes_back, a_drill_changes_nothing, damage_is_named,
         a_new_origin_begins_only_beside_the_old_one, an_old_store_may_name_deleted_objects, nothing_leaves_in_plain_text,
         a_replica_that_joins_a_copy_stays_away_too, an_origin_without_a_snapshot_comes_back)

if __name__ == "__main__":
    sys.exit(run([(f.__name__, f) for f in TESTS]))
