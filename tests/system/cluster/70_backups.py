#!/usr/bin/env python3
"""A cluster is backed up and restored with the manual's commands, and from backups of single groups."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import grpc_cluster
from brokers import TOP, WAIT_S, Client, code_of, refusal, run, until
from catalogue import ANN, NO_PERMISSION, add_ann
from closed import Closed
from grpc_consumer import OK, Consumer, code_in
from library_client import properties
from mqadmin import NAMESRV, NAMESRV_PORT, admin
from scaling import ROUTE, STATUS, commit, create, ordinary, owners
from selection import long_case
from static_topics import Cluster

END, KV_GET, APPEND, OFFSET_GET = 37, 101, 30096, 14
EXPORT = 30037
HALF, COMMIT, INVALID_PARAMETER = 4, 8, 29
OUTBOX = "rmq_sys_static_outbox"
MANUAL = Path(TOP, "docs/operate/cluster.md").read_text().partition("## Back up and restore\n")[2]
BACK_UP, RESTORE_TABLE, RESTORE_GROUP = re.findall(r"```sh\n(.*?)```", MANUAL, re.S)[:3]


class Scene(Cluster):
    """Topic T has one logical queue, which begins on b."""

    def __init__(self, root, names="ab", **settings):
        super().__init__(root, names, brokerClusterName="RaftCluster", **settings)
        self.root = root
        create(1, "b")

    def follow(self, commands, group=""):
        names = {"/etc/ledgermq": self.root, "/srv": self.root, "RaftNode00": group,
                 "/var/lib/ledgermq/namesrv/kvConfig.json": f"{self.root}/kv.json", "-o ledgermq ": ""}
        script = re.sub("|".join(map(re.escape, names)), lambda found: names[found[0]], commands)
        env = os.environ | {"NAMESRV_ADDR": NAMESRV, "PATH": os.environ["BIN"] + ":" + os.environ["PATH"]}
        done = subprocess.run(["sh", "-ec", script], env=env, capture_output=True, timeout=WAIT_S, check=False)
        assert done.returncode == 0, done

    def back_up(self, name):
        self.follow("mkdir -p /srv/monday; mqadmin backup -g RaftNode00 -o /srv/monday/RaftNode00", name)

    def restore(self, name):
        replica = self.groups[name].replicas[0]
        if replica.process:
            replica.kill()
        Path(self.root, f"{name}.conf").write_text("".join(f"{k}={v}\n" for k, v in replica.settings.items()))
        self.follow(RESTORE_GROUP, name)
        replica.start()
        self.wait()

    def restore_all(self, order, with_table=False):
        for group in self.groups.values():
            group.replicas[0].kill()
        self.namesrv.kill()
        self.namesrv.wait()
        if with_table:
            Path(self.root, "kv.json").unlink()
            self.follow(RESTORE_TABLE)
        self.start_nameserver(self.root)
        for name in order:
            self.restore(name)

    def begin(self, name):
        """Returns a function that commits the transaction, and so lets its message pass through b's outbox."""
        sent = self.at("b").produce(name.encode(), 0, properties(TRAN_MSG="true", PGROUP="p", UNIQ_KEY=name), HALF)
        fields = {"producerGroup": "p", "commitLogOffset": int(sent["msgId"][16:], 16), "msgId": name,
                  "tranStateTableOffset": sent["queueOffset"], "commitOrRollback": COMMIT}
        return lambda: self.at("b").call(END, fields)

    def bodies(self, owner="a"):
        return [body.decode() for _, body in self.at(owner).read_from(0)]

    def await_bodies(self, wanted, owner="a"):
        until(lambda: code_of(self.bodies, owner) == 0 and set(self.bodies(owner)) == set(wanted), f"T has {wanted}")
        until(lambda: f'"{OUTBOX}":0'.encode() in self.at("b").call(STATUS)[1], "the outbox is empty")
        return self.bodies(owner)


def move_to(name):
    admin("remappingStaticTopic", "-t", "T", "-b", name)


def restore_around_the_outbox(root, order):
    """Only what the owner's backup lacks is sent again."""
    scene = Scene(root)
    ordinary(scene, "P", "ab")
    for name in "ab":
        for body in b"read", b"unread":
            scene.at(name).put("P", body)
        commit(scene, name, "P", 1)
    scene.at("b").produce(b"plain")
    early, late = scene.begin("early"), scene.begin("late")
    scene.at("b").produce(b"timer", 0, properties(TIMER_DELIVER_MS=int(time.time() * 1000) + 1500))
    move_to("a")
    early()
    until(lambda: "early" in scene.bodies(), "the owner has it")
    scene.at("a").produce(b"moved")  # The receipt lies before this in the log.
    scene.back_up("a")
    late()
    sent = scene.await_bodies(["plain", "early", "moved", "late", "timer"])
    scene.back_up("b")
    scene.restore_all(order)
    assert scene.await_bodies(sent).count("early") == 1
    for name in "ab":
        assert scene.at(name).read_all("P") == [b"read", b"unread"]
        assert scene.at(name).offset(OFFSET_GET, topic="P", consumerGroup="g") == 1


def the_sender_is_restored_first(root):
    restore_around_the_outbox(root, "ba")


@long_case
def the_owner_is_restored_first(root):
    restore_around_the_outbox(root, "ab")


def restore_around_a_move(root, first, second):
    scene = Scene(root)
    scene.at("b").produce(b"plain")
    scene.at("b").commit(0)
    scene.at("b").produce(b"timer", 0, properties(TIMER_DELIVER_MS=int(time.time() * 1000) + 1500))
    scene.back_up(first)
    move_to("a")
    sent = scene.await_bodies(["plain", "timer"])
    scene.back_up(second)
    scene.restore_all("ab")
    until(lambda: owners(scene) == "a", "the queue has its owner again")
    scene.await_bodies(sent)
    assert scene.at("a").committed() == 0


@long_case
def the_source_is_backed_up_before_a_move(root):
    restore_around_a_move(root, "b", "a")


@long_case
def the_target_is_backed_up_before_a_move(root):
    restore_around_a_move(root, "a", "b")


def a_receipt_of_the_senders_old_history_hides_nothing(root):
    """The restored sender uses the offsets of its outbox again."""
    scene = Scene(root)
    move_to("a")
    scene.back_up("b")
    scene.begin("old")()
    scene.await_bodies(["old"])
    scene.back_up("a")
    scene.restore("b")
    scene.begin("new")()
    scene.await_bodies(["old", "new"])
    scene.restore("a")
    assert scene.await_bodies(["old", "new"]) == ["old", "new"]
    codes = [code_of(scene.at("a").call, APPEND, {"sender": "b", "lane": lane}) for lane in (-1, 63, 64)]
    assert codes == [INVALID_PARAMETER, 0, INVALID_PARAMETER]


def no_commit_comes_back_without_its_retry(root):
    """A consumer reads on each group in turn, and sends each message back to the other one before it commits."""
    scene = Scene(root)
    admin("updateKvConfig", "-s", "space", "-k", "key", "-v", "kept")
    ordinary(scene, "P", "ab")
    ordinary(scene, "%RETRY%g", "ab")
    at = {name: scene.at(name) for name in "ab"}

    def consume(number):
        for name, other in "ab", "ba":
            at[name].put("P", b"fails")
            at[other].put("%RETRY%g", b"again")
            commit(scene, name, "P", number)

    consume(count := 1)
    with ThreadPoolExecutor() as pool:
        backup = pool.submit(scene.follow, BACK_UP)
        while not backup.done():
            consume(count := count + 1)
        backup.result()
    scene.restore_all("ba", with_table=True)
    assert Client(NAMESRV_PORT).call(KV_GET, {"namespace": "space", "key": "key"})[0]["value"] == "kept"
    for name, other in "ab", "ba":
        committed = scene.at(name).offset(OFFSET_GET, topic="P", consumerGroup="g")
        assert 1 <= committed <= len(scene.at(other).read_all("%RETRY%g"))


def export(client, step, **fields):
    return json.loads(client.call(EXPORT, {"step": step} | fields)[1])


def pause(client, wait_ms=3_600_000):
    until(lambda: code_of(lambda: export(client, "begin", pause="true", waitMs=wait_ms)) == 0, "the group pauses")
    return client


def a_pause_holds_requests_until_it_ends(root):
    scene = Scene(root, "b", parkSendMs=60000)
    tool = pause(scene.at("b"), 300)
    scene.at("b").produce(b"waits for the limit")
    assert "--wait" in export(tool, "proceed")["error"]
    pause(tool).close()
    scene.at("b").produce(b"the tool has died")
    tool = pause(scene.at("b"))
    assert "another backup" in admin("backup", "-c", "RaftCluster", "-o", f"{root}/busy", "-w", "1", want=1)
    export(tool, "proceed")
    scene.at("b").produce(b"waits for the copy")
    assert not export(tool, "status")["paused"]
    until(lambda: export(tool, "status")["ready"], "the backup is ready")


@long_case
def a_pause_holds_both_protocols_on_all_replicas(root):
    group, leader = grpc_cluster.start(root, 2, parkSendMs=500)
    grpc_cluster.create(leader, "P")
    senders = [Consumer(replica.port + 5, "P", "P") for replica in group.replicas]
    tool = pause(leader.client())
    assert OK not in [code_in(sender.send(b"refused", None)) for sender in senders]
    assert "paused for a backup" in refusal(leader.client().put, "P", b"refused").remark
    tool.close()
    for sender in senders:
        until(lambda s=sender: code_in(s.send(b"stored", None)) == OK, "the pause has ended")
    assert {body for queue in (0, 1) for body in leader.client().read_all("P", queue)} == {b"stored"}


@long_case
def only_a_super_user_pauses_a_group(root):
    closed = Closed(root, mode="permissive")
    leader = closed.group.wait()
    add_ann(leader.client())
    ann = Client(leader.port, key=ANN)
    assert code_of(export, ann, "begin", pause="true", waitMs=3_600_000) == NO_PERMISSION
    ann.put("T", b"not held")
    until(lambda: code_of(closed.namesrv.client().call, ROUTE, {"topic": "T"}) == 0, "the group is listed")
    admin("backup", "-n", closed.namesrv.address, "-c", "DefaultCluster", "-o", f"{root}/monday",
          "--accessKeyFile", closed.key_file("admin"), "--tlsConfigFile", closed.tls_file, namesrv=False)
    assert sorted(os.listdir(f"{root}/monday")) == ["broker-s", "cluster.json", "kvConfig.json"]


@long_case
def a_group_that_joins_before_the_cut_is_in_the_backup(root):
    """The command has listed the groups, and waits for b's other backup."""
    scene = Scene(root, running="b")
    other = scene.at("b")
    until(lambda: code_of(export, other, "begin") == 0, "another backup begins")
    with ThreadPoolExecutor() as pool:
        backup = pool.submit(admin, "backup", "-c", "RaftCluster", "-o", f"{root}/monday", "-w", "600")
        until(Path(root, "monday.partial").exists, "the command runs")
        scene.groups["a"].replicas[0].start()
        scene.wait()
        other.close()
        backup.result()
    assert sorted(os.listdir(f"{root}/monday")) == ["a", "b", "cluster.json", "kvConfig.json"]


@long_case
def a_new_leader_fails_the_backup(root):
    scene = Scene(root, "b", replicas=3)
    ordinary(scene, "P", "b")
    leader = scene.groups["b"].leader()
    tool = pause(Client(leader.port))
    leader.process.send_signal(signal.SIGSTOP)
    try:
        follower = next(replica for replica in scene.groups["b"].replicas if replica is not leader)
        until(lambda: code_of(Client(follower.port).put, "P", b"passes the pause") == 0, "another replica leads")
    finally:
        leader.process.send_signal(signal.SIGCONT)
    until(lambda: "leader has changed" in export(tool, "proceed")["error"], "the backup fails")
    scene.follow(BACK_UP)


@long_case
def a_group_is_retired_during_the_download(root):
    """The command is stopped when it begins with a. By the time that it comes to b, that has given up its messages."""
    scene = Scene(root, of={"a": {"snapshotBytesPerSecond": 1 << 20}})
    ordinary(scene, "P", "a")
    scene.at("a").put("P", bytes(1 << 20))
    scene.at("b").produce(b"unread")
    command = [f"{os.environ['BIN']}/mqadmin", "backup", "-n", NAMESRV, "-c", "RaftCluster", "-o", f"{root}/monday"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as backup:
        until(lambda: any(Path(root).glob("monday*/a")), "the download begins")
        backup.send_signal(signal.SIGSTOP)
        try:
            admin("retireGroup", "-g", "b", "--discard", "--routePoll", "0")
        finally:
            backup.send_signal(signal.SIGCONT)
    assert backup.returncode == 0
    scene.restore_all("ab")
    until(lambda: code_of(scene.bodies, "b") == 0, "b serves its queue")
    assert scene.bodies("b") == ["unread"]


def an_incomplete_backup_leaves_nothing(root):
    scene = Scene(root)

    def back_up(*options, want=1):
        return admin("backup", "-c", "RaftCluster", "-o", *options, want=want)

    assert "there already" in back_up(root) and "new directory" in back_up("-")
    assert "BACKUP_EXPORT" in back_up(f"{root}/monday", "--dry-run", want=0)
    scene.groups["b"].replicas[0].kill()
    scene.wait()
    assert "incomplete" in back_up(f"{root}/monday") and not any(Path(root).glob("monday*"))


def the_whole_backup_is_verified(root):
    Scene(root)
    for day in "monday", "tuesday":
        admin("backup", "-c", "RaftCluster", "-o", f"{root}/{day}")
    whole = json.loads(admin("verifyBackup", "-i", f"{root}/monday", "--json"))
    assert whole["complete"] and whole["groups"] == 2
    copy = Path(root, "copy")
    listing, table = copy / "cluster.json", copy / "kvConfig.json"
    for cause, status, damage in (
            ("lacks broker group b", 3, lambda: shutil.rmtree(copy / "b")),
            ("another backup", 3, lambda: shutil.copytree(f"{root}/tuesday/b", copy / "b", dirs_exist_ok=True)),
            ("copy/b", 3, lambda: max(copy.glob("b/*/*"), key=lambda file: file.stat().st_size).write_text("x")),
            ("kvConfig.json", 3, table.unlink), ("wrong checksum", 3, lambda: table.write_text("{}")),
            ("cluster.json", 3, lambda: listing.write_text("{")), ("its groups", 3, lambda: listing.write_text("[]")),
            ("invalid group", 3, lambda: listing.write_text(listing.read_text().replace('"b"', '"../monday/b"'))),
            ("newer", 1, lambda: listing.write_text('{"version": 2}')), ("name one of them", 1, listing.unlink)):
        shutil.copytree(f"{root}/monday", copy)
        damage()
        assert cause in admin("verifyBackup", "-i", str(copy), want=status), cause
        shutil.rmtree(copy)


def the_charts_job_backs_up_at_one_moment(root):
    scene, volume = Scene(root), Path(root, "volume")
    script = Path(shutil.copy(f"{TOP}/deploy/helm/ledgermq/files/backup.sh", root))
    job = f"sh {script} RaftCluster {volume}/mq 2 a b"
    old = [f"mq-a/2001010{day}T000000Z.tar" for day in (1, 2)]
    scene.follow(f"mkdir -p {volume}/mq-a; cd {volume}; touch {' '.join(old)}; mkdir mq.killed.partial\n"
                 "touch -t 200101010000 mq.killed.partial")

    def files():
        return sorted(str(path.relative_to(volume)) for path in volume.rglob("*") if path.is_file() or "partial" in path.name)

    scene.at("a").put("U", b"kept")
    scene.follow(job)
    time_of_all = next(volume.glob("mq-b/*")).stem
    whole = [old[1], f"mq-a/{time_of_all}.tar", f"mq-b/{time_of_all}.tar", f"mq-namesrv/{time_of_all}.json"]
    assert files() == whole
    script.write_text(script.read_text().replace("mqadmin backup -g", "mqadmin backup --wait 1 -g"))
    scene.follow(f"if {job} c 2>/srv/said; then exit 1; fi; grep 'no nameserver knows the group c' /srv/said")
    assert files() == sorted([*whole, "mq-a/alone.tar", "mq-b/alone.tar"])
    Path(volume, "mq-b/alone.tar").unlink()
    scene.groups["b"].replicas[0].kill()
    script.write_text(script.read_text().replace("mqadmin backup -c", "mqadmin backup --wait 1 -c"))
    scene.follow(f"! {job}")
    assert files() == sorted([*whole, "mq-a/alone.tar"])
    scene.follow(f"mkdir -p /srv/monday; cp {volume}/{whole[1]} /srv/monday/a")
    scene.restore("a")
    scene.groups["a"].wait()
    assert scene.groups["a"].replicas[0].client().read_all("U") == [b"kept"]


TESTS = (the_charts_job_backs_up_at_one_moment,
         no_commit_comes_back_without_its_retry, a_pause_holds_requests_until_it_ends, a_new_leader_fails_the_backup,
         a_pause_holds_both_protocols_on_all_replicas, only_a_super_user_pauses_a_group,
         a_group_that_joins_before_the_cut_is_in_the_backup, the_whole_backup_is_verified,
         a_group_is_retired_during_the_download, an_incomplete_backup_leaves_nothing,
         the_sender_is_restored_first, the_owner_is_restored_first, the_source_is_backed_up_before_a_move,
         the_target_is_backed_up_before_a_move, a_receipt_of_the_senders_old_history_hides_nothing)

if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in TESTS]))
