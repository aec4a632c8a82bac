#!/usr/bin/python3
"""A real Prometheus, configured as deploy/prometheus says, scrapes real brokers. Each alert fires at a real fault and clears
when that is mended, and each query of the boards and each recording rule has data.

The rules are made with short times and small numbers; tests/system/operations/75_rules.py has the real ones. The stories run side by
side, each on brokers of its own. A fault lasts, or is repeated, until its alert was seen, so a slow machine only takes longer."""

import dataclasses
import json
import math
import os
import re
import shutil
import socket
import string
import subprocess
import sys
import threading
import time
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

import yaml

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system", "lib"))
from brokers import HEARTBEAT, MAX_OFFSET, OFFSET_PUT, PROCESSES, PROGRAM, RAFT_TRANSFER, SEND, TOP  # noqa: E402
from brokers import Client, Group, Refused, Replica, code_of, end_processes, frame, messages, run, until  # noqa: E402
from certificates import Authority  # noqa: E402
from console import Console  # noqa: E402
from disks import Disk, may_mount  # noqa: E402
from group_member import Member  # noqa: E402
from grpc_consumer import Consumer  # noqa: E402
from hang_guard import guard  # noqa: E402
from mqadmin import MQADMIN, MQNAMESRV  # noqa: E402

sys.path += [f"{TOP}/deploy/prometheus", f"{TOP}/deploy/grafana"]
import make_boards  # noqa: E402
import make_rules  # noqa: E402

ADDRESS, NAMESRV_PORT, NAMESRV_HTTP = "127.0.0.1:19090", 19091, 19092
SECOND_PORT, SECOND_HTTP = 19093, 19094  # of the nameserver of groups_drift_apart
SHORT = make_rules.Limits(behind_entries=20, leader_changes=1, lag_time_s=2, lag_large=50, lag_huge=100, full_in_s=3600, intake_least=1,
                          dead_letter_s=3, deleted_s=6, backup_age_s=1, standby_lag_s=1,
                          moment="4s", lately="4s", flapping="6s", growth="4s", day="6s")
PACE_S, PATIENCE_S = 0.2, guard(120)
PUT_GROUP, UPDATE_CONFIG, SEND_BACK, UPDATE_QUOTA = 200, 25, 36, 30070
GRPC_PORT, COMPRESSED, PREPARED = 21105, 1, 4


def nothing():
    pass


class Prometheus:
    def __init__(self, root, replicas):
        self.fired = set()
        config = yaml.safe_load(Path(TOP, "deploy/prometheus/prometheus.yml").read_text())
        config["global"] |= {"scrape_interval": "1s", "evaluation_interval": "500ms", "external_labels": {"console": "http://console"}}
        for job in config["scrape_configs"]:
            job.pop("scrape_interval", None)
            ports = [NAMESRV_HTTP, SECOND_HTTP] if job["job_name"].endswith("namesrv") else [r.http for r in replicas]
            job["static_configs"] = [{"targets": [f"127.0.0.1:{port}" for port in ports]}]
        alerts = [a if a.wait == "0s" else dataclasses.replace(a, wait="1s") for a in make_rules.alerts(SHORT)]
        Path(root, "prometheus.yml").write_text(json.dumps(config))
        Path(root, "ledgermq.rules.yml").write_text(make_rules.alerts_file(alerts), encoding="utf-8")
        Path(root, "exporter.rules.yml").write_text(make_rules.exporter_file(make_rules.exporter_names(SHORT)))
        spawn(root, "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address={ADDRESS}")
        until(lambda: self.is_up(2 * len(replicas) + 2), "all targets are scraped", PATIENCE_S)

    def is_up(self, targets):
        time.sleep(PACE_S)
        with suppress(OSError):
            return len(self.values("up == 1")) == targets

    def ask(self, path, **args):
        with urllib.request.urlopen(f"http://{ADDRESS}/api/v1/{path}?{urllib.parse.urlencode(args)}", timeout=PATIENCE_S) as answer:
            return json.load(answer)["data"]

    def values(self, query):
        return [x for row in self.ask("query", query=query)["result"] if math.isfinite(x := float(row["value"][1]))]

    def firing(self, labels):
        alerts = [a for a in self.ask("alerts")["alerts"] if a["state"] == "firing" and labels.items() <= a["labels"].items()]
        for notes in (a["annotations"] for a in alerts):
            assert notes["console"].startswith("http://console/") and not notes["console"].endswith("/"), notes
            assert not any(re.search("error expanding|<no value>|  |^ ", text) for text in notes.values()), notes
        return {a["labels"]["alertname"] for a in alerts}

    def wait(self, left, are_done, meanwhile, what):
        """Until each of the set `left` has been among are_done()."""
        give_up = time.monotonic() + PATIENCE_S
        while left:
            assert time.monotonic() < give_up, f"{what}: {left}"
            meanwhile()
            time.sleep(PACE_S)
            left -= are_done()

    def fire(self, names, meanwhile=nothing, **labels):
        self.wait(set(names.split()), lambda: self.firing(labels), meanwhile, f"does not fire for {labels}")
        self.fired.update(names.split())

    def quiet(self, names, meanwhile=nothing, **labels):
        left = set(names.split())
        self.wait(left, lambda: left - self.firing(labels), meanwhile, f"fires for {labels}")

    def has_data(self, queries, meanwhile):
        left = set(queries)
        self.wait(left, lambda: set(filter(self.values, left)), meanwhile, "no data")


def spawn(root, program, *args):
    with open(os.path.join(root, os.path.basename(program) + ".log"), "ab") as log:
        process = subprocess.Popen([program, *args], cwd=root, stdout=log, stderr=log)
    PROCESSES.append(process)
    return process


def nameserver(root, port=NAMESRV_PORT, http=NAMESRV_HTTP):
    settings = f"listenPort={port}", f"httpPort={http}", f"kvConfigPath=kv-{port}.json"
    return spawn(root, os.path.abspath(MQNAMESRV), *(word for setting in settings for word in ("-D", setting)))


def list_nameserver(root, port):
    Path(root, "nameservers").write_text(f"127.0.0.1:{port}")
    return f"file:{root}/nameservers"


def refuse_all(server):
    """Plays a nameserver at which another group has the broker's name."""
    with suppress(OSError):
        while True:
            link = Client.__new__(Client)  # for its way of reading frames
            link.sock = server.accept()[0]
            with closing(link), suppress(OSError):
                while True:
                    link.sock.sendall(frame({"code": 1, "flag": 1, "opaque": link.receive()[0]["opaque"], "remark": "the name is taken"}))


class Stage(Group):
    """The brokers of one story, on a disk of their own."""

    def __init__(self, root, number, name, count=1, **settings):
        self.root, self.name, self.disk = root, name, Disk(os.path.join(root, name), 64 * count)
        super().__init__(self.disk.path, count, port=20000 + 100 * number, brokerName=name, **settings)
        for r in self.replicas:
            r.log = os.path.join(root, f"{name}-n{r.number}.log")

    def send(self, count=5):
        with closing(self.running()[0].client()) as client, suppress(Refused):
            for _ in range(count):
                client.put("Plain", b"x")


class StandbyStage(Stage):
    """One voter and its standby."""

    def __init__(self, root, number, name, peer_port):
        super().__init__(root, number, name, count=2, peer_port=peer_port)
        for r in self.replicas:
            r.settings["dLegerPeers"] = f"n{r.number}-127.0.0.1:{r.peer_port}"
        self.voter, self.standby = self.replicas
        self.standby.settings["dLegerJoin"] = "true"

    def start(self):
        self.standby.start()
        until(self.voter.start().ready, "the voter is ready")
        add = ["addStandby", "-b", f"127.0.0.1:{self.voter.port}", "-a", self.standby.settings["dLegerPeers"]]
        subprocess.run([MQADMIN, *add], check=True, capture_output=True, timeout=PATIENCE_S)


class ClusterStage(Stage):
    """Two groups of one replica, with a nameserver of their own."""

    def __init__(self, root, number, name, peer_port):
        super().__init__(root, number, name, count=2, peer_port=peer_port, namesrvAddr=f"127.0.0.1:{SECOND_PORT}")
        for r in self.replicas:
            r.settings |= {"brokerName": f"{name}{r.number}", "dLegerSelfId": "n0",
                           "dLegerPeers": f"n0-127.0.0.1:{r.peer_port}"}

    def start(self):
        self.nameserver = nameserver(self.root, SECOND_PORT, SECOND_HTTP)
        for r in self.replicas:
            until(r.start().ready, "the group is ready")


# ---- the stories ----


def replicas_die(prom, stage):
    def hand_over():
        leader = stage.wait()
        with closing(leader.client()) as client, suppress(Refused):
            client.call(RAFT_TRANSFER, {"to": (leader.number + 1) % 3})

    leader = stage.wait()
    follower = stage.replicas[leader.number - 1]
    prom.quiet("NoMajorityToSpare ReplicaBehind GroupWithoutLeader LeaderFlaps", broker=stage.name)
    follower.kill()
    prom.fire("NoMajorityToSpare ReplicaBehind", stage.send, broker=stage.name)
    prom.fire("ReplicaDown", instance=f"127.0.0.1:{follower.http}")
    leader.kill()
    prom.fire("GroupWithoutLeader", broker=stage.name)
    stage.start()
    prom.quiet("GroupWithoutLeader ReplicaDown")
    prom.has_data(["ledgermq_without_leader_seconds_total > 0", "ledgermq_replicas_answering == 3", "max(ledgermq_replica_behind_entries) == 0"],
                  nothing)
    prom.quiet("NoMajorityToSpare ReplicaBehind LeaderFlaps")
    prom.fire("LeaderFlaps", hand_over, broker=stage.name)
    prom.quiet("LeaderFlaps")


class Shop:
    """Five consumer groups. `fine` keeps up, `slow` falls behind, and `stuck` and `gone` stand still, the one
    online and the other not. `late` works off an old backlog on another topic."""

    OLD = 2000

    def __init__(self, client):
        self.client, self.steps, self.end = client, 0, client.put("Orders", b"poison", queues=1) + 1
        self.poison = next(messages(client.pull("Orders", 0, 0, group="stuck")[1]))
        for _ in range(self.OLD):
            client.put("Archive", b"x", queues=1)

    def commit(self, group, offset, topic="Orders"):
        self.client.call(OFFSET_PUT, {"consumerGroup": group, "topic": topic, "queueId": 0, "commitOffset": offset})

    def trade(self):
        online = {"fine": "Orders", "slow": "Orders", "stuck": "Orders", "late": "Archive"}
        consumers = [{"groupName": g, "subscriptionDataSet": [{"topic": t, "subString": "*"}]} for g, t in online.items()]
        heartbeat = {"clientID": "shop", "producerDataSet": [{"groupName": "tills"}], "consumerDataSet": consumers}
        self.client.call(HEARTBEAT, body=json.dumps(heartbeat).encode())
        begin, self.end = self.end, max(self.client.put("Orders", b"order") for _ in range(5)) + 1
        self.client.pull("Orders", 0, begin, group="fine")
        self.commit("fine", self.end)

    def ail(self):
        self.trade()
        self.steps += 1
        for group, offset in (("slow", self.steps), ("stuck", 0), ("gone", 0)):
            self.commit(group, offset)
        self.commit("late", self.steps, "Archive")
        self.client.call(SEND_BACK, {"offset": self.poison["position"], "group": "slow", "delayLevel": -1})
        self.commit("slow", 0, "%RETRY%slow")

    def recover(self):
        self.trade()
        for group in ("slow", "stuck", "gone"):
            self.commit(group, self.end)
        self.commit("late", self.OLD, "Archive")


def board_queries():
    choice = {"cluster": "DefaultCluster", "broker": ".*", "topic": "Orders", "group": ".*"}
    for board in make_boards.boards():
        variables = [v for v in board["templating"]["list"] if v["type"] == "query"]
        known = {v["name"]: choice[v["name"]] for v in variables} | {"__rate_interval": "1m"}
        lists = [re.sub(r"label_values\((.*), (\w+)\)", r'count by (\2) (\1) unless vector(0)', v["query"]) for v in variables]
        for query in lists + [target["expr"] for panel in board["panels"] for target in panel["targets"]]:
            yield string.Template(query).substitute(known)


def console_has_curves(prom, stage, meanwhile):
    """This console has no nameserver, so all that it shows comes from Prometheus."""
    api = Console(stage.root, prometheusUrl=f"http://{ADDRESS}", historyStepMs=200).start().login()
    curves = {"": "in out lag sendP99 deadLetters", "broker:shop:": "in out sendP99 fsyncP99", "topic:Orders:": "in out lag",
              "group:slow:": "in lag clients deadLetters", "group:fine:": "out", "reading:Orders@slow:": "lag"}

    def has_points(name):
        return any(api.get("/history", series=name, **{"from": -3600001})["series"][0]["values"])

    left = {of + name for of, names in curves.items() for name in names.split()}
    prom.wait(left, lambda: set(filter(has_points, left)), meanwhile, "no curve")
    assert not has_points("group:slow',topic='Orders:lag")


def consumers_fail(prom, stage):
    alerts = {"stuck": "ConsumerStuck BacklogLarge BacklogHuge", "gone": "ConsumerGone", "slow": "BacklogGrows DeadLetters", "late": "BacklogOld"}
    shop = Shop(stage.wait().client())

    def recover():
        for group in (*alerts, "fine"):  # Other stories leave groups behind, which nobody consumes for.
            prom.quiet(" ".join(alerts.values()), shop.recover, consumer_group=group)

    recover()
    for group, names in alerts.items():
        prom.fire(names, shop.ail, consumer_group=group)
    prom.quiet(" ".join(alerts.values()), shop.ail, consumer_group="fine")
    prom.has_data([*board_queries(), *make_rules.exporter_names()], shop.ail)
    console_has_curves(prom, stage, shop.ail)
    recover()


def a_spool_waits(prom, stage):
    create_topic, ordered_backlog = 17, 30130
    client = stage.wait().client()
    offset = {"topic": "Moved", "queueId": 0, "consumerGroup": "behind"}

    def ask():
        client.call(ordered_backlog, {"topic": "Moved"})

    client.call(create_topic, {"topic": "Moved", "readQueueNums": 1, "writeQueueNums": 1, "order": "true"})
    client.put("Moved", b"x")
    client.call(OFFSET_PUT, offset | {"commitOffset": 0})
    prom.fire("SpoolAwaitsGroup", ask, topic="Moved", consumer_group="behind")
    client.call(OFFSET_PUT, offset | {"commitOffset": 1})
    prom.quiet("SpoolAwaitsGroup", ask)


def disk_fills(prom, stage):
    def grow():
        """The alert needs a quarter of the free space to go within its day, which lasts 6 s here."""
        share = 0.04 * ((time.monotonic() - began) % 18)
        stage.disk.fill_to(share)
        usage = shutil.disk_usage(stage.disk.path)
        if usage.used / usage.total > share + 0.5:  # A slow Prometheus has missed this round.
            stage.disk.clear()

    prom.quiet("DiskFullSoon DiskHigh DiskCritical SendsRefused", broker=stage.name)
    began = time.monotonic()
    prom.fire("DiskFullSoon", grow, broker=stage.name)
    stage.disk.fill_to(0.8)
    prom.fire("DiskHigh", broker=stage.name)
    prom.quiet("DiskCritical SendsRefused", broker=stage.name)
    stage.disk.fill_to(0.95)
    prom.fire("DiskCritical SendsRefused", stage.send, broker=stage.name)
    stage.disk.clear()
    prom.quiet("DiskFullSoon DiskHigh DiskCritical SendsRefused", stage.send, broker=stage.name)


def log_outgrows(prom, stage):
    def pour(count=5):
        with closing(until(stage.leader, "a leader").client()) as client, suppress(Refused):
            for _ in range(count):
                client.put("Plain", b"x" * 100000)

    names = "UnreadDeleted ForcedDeletion RetentionBlocked CatchUpBlocked"
    away = stage.replicas[stage.wait().number - 1]
    prom.quiet(names, broker=stage.name)
    away.stop()
    pour(120)
    prom.fire("UnreadDeleted", pour, broker=stage.name, topic="Plain")
    until(lambda: all(r.metrics()["ledgermq_log_bytes"] < 10 << 20 for r in stage.running()), "old segments go")
    stage.disk.fill_to(0.97)
    prom.fire("RetentionBlocked", broker=stage.name)
    stage.disk.fill_to(0.985)  # Retention has freed some room while the disk was filling.
    away.start()
    prom.fire("CatchUpBlocked", broker=stage.name)
    stage.disk.clear()
    stage.wait()
    prom.quiet(names, broker=stage.name)
    stage.disk.fill_to(0.86)
    prom.fire("ForcedDeletion", pour, broker=stage.name)
    stage.disk.clear()
    prom.quiet(names, broker=stage.name)


def owed_messages_fill_the_disk(prom, stage):
    def pour():
        with closing(stage.replicas[0].client()) as client, suppress(Refused):
            for _ in range(10):
                client.put("Plain", b"x" * 100000)

    def commit(offset):
        with closing(stage.replicas[0].client()) as client:
            client.call(OFFSET_PUT, {"consumerGroup": "stopped", "topic": "Plain", "queueId": 0, "commitOffset": offset})

    stage.send()
    commit(0)
    prom.quiet("OwedFillsDisk UnreadHoldsLog", broker=stage.name)
    prom.fire("OwedFillsDisk", pour, broker=stage.name, group="stopped", topic="Plain")
    prom.fire("UnreadHoldsLog", pour, broker=stage.name)
    with closing(stage.replicas[0].client()) as client:
        commit(client.call(MAX_OFFSET, {"topic": "Plain", "queueId": 0})[0]["offset"])
    prom.quiet("OwedFillsDisk UnreadHoldsLog UnreadDeleted", broker=stage.name)


def disk_stalls(prom, stage):
    """See tests/system/lib/fragile.c."""

    def slow_send():
        Path(os.environ["FRAGILE"]).touch()
        with ThreadPoolExecutor() as pool, closing(stage.replicas[0].client()) as client:
            pool.submit(client.put, "Plain", b"stays in the cache")
            time.sleep(1.5 * SHORT.send_s)
            os.remove(os.environ["FRAGILE"])

    prom.quiet("SendSlow DiskSlow", stage.send, broker=stage.name)
    prom.fire("SendSlow DiskSlow", slow_send, broker=stage.name)
    prom.quiet("SendSlow DiskSlow", lambda: stage.send(1), broker=stage.name)


def others_leave(prom, stage):
    def every_other_day():
        if (time.monotonic() - begun) % 13 < 5:
            stage.send()

    prom.quiet("NoNameserver IntakeDropped", broker=stage.name)
    begun = time.monotonic()
    stage.nameserver.kill()
    prom.fire("NoNameserver IntakeDropped", every_other_day, broker=stage.name)
    nameserver(stage.root)
    prom.quiet("NoNameserver IntakeDropped", stage.send, broker=stage.name)

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=refuse_all, args=(server,), daemon=True).start()
        list_nameserver(stage.root, server.getsockname()[1])
        prom.fire("NotRegistered", broker=stage.name)
        Path(stage.root, "nameservers").unlink()
        prom.fire("NameserverListStale", broker=stage.name)
        list_nameserver(stage.root, NAMESRV_PORT)
        prom.quiet("NotRegistered NameserverListStale", broker=stage.name)


def certificate_ages(prom, stage):
    prom.quiet("CertificateExpires CertificateNotReloaded", broker=stage.name)
    files = stage.authority.replica(stage.name, 0, until="20 days")
    prom.fire("CertificateExpires", broker=stage.name)
    Path(files.cert).write_text("")
    prom.fire("CertificateNotReloaded", broker=stage.name)
    stage.authority.replica(stage.name, 0)
    prom.quiet("CertificateExpires CertificateNotReloaded", broker=stage.name)


def audit_trail_is_blocked(prom, stage):
    prom.fire("AuditFailing", broker=stage.name)
    Path(stage.root, "no-directory").unlink()
    prom.quiet("AuditFailing", broker=stage.name)


def doors_stand_open(prom, stage):
    prom.fire("OpenAccess OpenReplicaPort ClearText", broker=stage.name)
    stage.replicas[0].stop()
    stage.replicas[0].settings["listenHost"] = "127.0.0.1"
    stage.start()
    prom.quiet("OpenAccess OpenReplicaPort ClearText", broker=stage.name)


def sends_exceed_a_quota(prom, stage):
    client = stage.wait().client()
    client.put("Limited", b"x")
    prom.quiet("QuotaRefusals", broker=stage.name)
    client.call(UPDATE_QUOTA, {"subject": "Topic:Limited", "messagesPerSecond": 0, "bytesPerSecond": 1, "connections": 0})
    prom.fire("QuotaRefusals", lambda: code_of(client.put, "Limited", bytes(3600)), broker=stage.name)
    prom.quiet("QuotaRefusals", broker=stage.name)


def bodies_cannot_be_inflated(prom, stage):
    client = stage.wait().client()
    consumer = Consumer(GRPC_PORT, "Broken", "broken")

    def send_and_receive():
        client.call(SEND, {"a": "p", "b": "Broken", "c": "TBW102", "d": 1, "e": 0, "f": COMPRESSED, "g": 1, "h": 0}, b"plain")
        assert not consumer.receive(poll_ms=0).messages

    prom.quiet("DeliveriesFail", broker=stage.name)
    prom.fire("DeliveriesFail", send_and_receive, broker=stage.name)
    prom.quiet("DeliveriesFail", broker=stage.name)


def work_waits_for_an_operator(prom, stage):
    replica = stage.wait()
    client = replica.client()

    def admin(*words):
        subprocess.run([MQADMIN, *words, "-n", f"127.0.0.1:{replica.port}"], check=True, stdout=subprocess.DEVNULL)

    def send(system_flag=0, properties=""):
        fields = {"a": "shop", "b": "Pay", "c": "TBW102", "d": 1, "e": 0, "f": system_flag, "g": 1, "h": 0, "i": properties}
        return client.call(SEND, fields, b"x")[0]["msgId"]

    prom.quiet("DeadLettersWait", consumer_group="failing")
    client.call(SEND_BACK, {"group": "failing", "offset": int(send()[16:], 16), "delayLevel": -1, "originTopic": "Pay"})
    prom.fire("DeadLettersWait", consumer_group="failing")
    admin("dlq", "discard", "failing", "--all")
    prom.quiet("DeadLettersWait", consumer_group="failing")

    prom.quiet("TransactionsGivenUp", broker=stage.name)
    client.call(HEARTBEAT, body=json.dumps({"clientID": "p", "producerDataSet": [{"groupName": "shop"}]}).encode())
    half = send(PREPARED, "UNIQ_KEY\1HALF\2TRAN_MSG\1true\2PGROUP\1shop\2")
    prom.fire("TransactionsGivenUp", broker=stage.name)
    admin("tx", "rollback", half)
    prom.quiet("TransactionsGivenUp", broker=stage.name)


def members_disagree(prom, stage):
    leader = stage.wait()
    producer = leader.client()
    producer.put("T", b"first")
    members = [Member(leader, tag, tag) for tag in "AB"]

    def send_and_pull():
        producer.put("T", b"for B", properties="TAGS\1B\2")
        for member in members:
            member.beat()
        assert not members[0].read()

    prom.fire("SubscriptionsDiffer", send_and_pull, consumer_group="g")
    for member in members:
        member.leave()
    prom.quiet("SubscriptionsDiffer", consumer_group="g")


def archive_goes_away(prom, stage):
    archive, away = Path(stage.root, "archive"), Path(stage.root, "archive-away")
    client = stage.wait().client()
    names = "ArchiveBehind ArchiveFails ArchiveDamaged"
    until(lambda: client.put("Old", bytes(100000)) and stage.wait().status()["beginPosition"] > 1 << 20, "the log moves on")
    prom.quiet(names, broker=stage.name)
    archive.rename(away)
    prom.fire("ArchiveBehind ArchiveFails", stage.send, broker=stage.name)
    sound = {path.relative_to(away): path.read_bytes() for path in away.glob("*/*/data/*")}
    for name, data in sound.items():
        (away / name).write_bytes(bytes(len(data)))
    away.rename(archive)
    prom.fire("ArchiveDamaged", lambda: code_of(client.pull, "Old", 0, 0), broker=stage.name)
    for name, data in sound.items():
        (archive / name).write_bytes(data)
    prom.quiet(names, broker=stage.name)

    prom.quiet("ArchiveSecondWriter", broker=stage.name)
    chunk = min(archive.glob("*/*/log/0*"))
    *numbers, _, since = chunk.name.split("-")
    chunk.with_name("-".join([*numbers, f"{1:016x}", since])).write_bytes(b"a chunk of the writer 1")
    prom.fire("ArchiveSecondWriter", stage.send, broker=stage.name)
    origin = max(path.name for path in chunk.parents[2].iterdir() if path.is_dir())
    client.call(UPDATE_CONFIG, body=f"archiveAdopt={origin}".encode())
    prom.quiet("ArchiveSecondWriter", broker=stage.name)


def standby_goes_away(prom, stage):
    prom.quiet("StandbyBehind", stage.send, broker=stage.name)
    stage.standby.kill()
    stage.send(2 * SHORT.behind_entries)
    prom.fire("StandbyBehind", broker=stage.name, peer="n1")
    of_voters = 'ALERTS{broker="distant", alertname=~"ReplicaBehind|NoMajorityToSpare"}'
    assert not prom.values(f"count_over_time({of_voters}[1h])")
    stage.standby.start()
    prom.quiet("StandbyBehind", broker=stage.name)


def strangers_come(prom, stage):
    """A broker of another cluster is refused, and a removed member returns with its store."""

    def succeeds(*words):
        command = [MQADMIN, *words, "-n", f"127.0.0.1:{SECOND_PORT}"]
        return subprocess.run(command, capture_output=True, timeout=PATIENCE_S, check=False).returncode == 0

    prom.quiet("Stranger StrangerRefused")
    Path(stage.root, "staging").mkdir()
    staging = Replica(f"{stage.root}/staging", port=21500, peer_port=32460, brokerName="staging", clusterId="1" * 16,
                      namesrvAddr=f"127.0.0.1:{SECOND_PORT}").start()
    prom.fire("StrangerRefused", member="staging", address=f"127.0.0.1:{staging.port}")
    staging.kill()
    prom.quiet("StrangerRefused")
    assert not prom.values('count_over_time(ALERTS{alertname="Stranger"}[1h])'), "it was never in the routes"

    removed = stage.replicas[1]
    name, address = removed.settings["brokerName"], f"127.0.0.1:{removed.port}"
    removed.kill()
    until(lambda: succeeds("cleanBrokerMetadata", "-g", name), "the member is removed", PATIENCE_S)
    removed.start()
    prom.fire("Stranger", member=name, address=address)
    until(lambda: succeeds("joinCluster", "-b", address, "--yes", "--grant"), "it has joined again", PATIENCE_S)
    prom.quiet("Stranger")


def groups_drift_apart(prom, stage):
    for replica, expect in zip(stage.replicas, (prom.fire, prom.quiet)):
        replica.client().call(PUT_GROUP, body=b'{"groupName": "g", "retryMaxTimes": 3}')
        expect("GroupsDiffer", object="Group:g")
    for number in range(5):
        stage.replicas[0].client().put(f"Routed{number}", b"x")
    prom.fire("RoutesMissing", instance=f"127.0.0.1:{NAMESRV_HTTP}")  # That one knows neither group.
    stage.replicas[1].kill()
    prom.fire("MemberNotCurrent", member=f"{stage.name}1")
    stage.replicas[1].start()
    prom.quiet("MemberNotCurrent")
    strangers_come(prom, stage)
    stage.nameserver.kill()
    prom.fire("NameserverSilent", nameserver=f"127.0.0.1:{SECOND_PORT}")
    prom.quiet("RoutesMissing")
    nameserver(stage.root, SECOND_PORT, SECOND_HTTP)
    prom.quiet("NameserverSilent", nameserver=f"127.0.0.1:{SECOND_PORT}")


def alerts_and_boards(root):
    Path(root, "archive").mkdir()
    os.environ["FRAGILE"] = os.path.join(root, "stalls")
    authority = Authority(root)
    files = authority.replica("certified", 0)
    stages = {replicas_die: Stage(root, 0, "three", count=3),
              consumers_fail: Stage(root, 1, "shop", queueStuckMs=3000, queueNobodyMs=2000, queueSlowMs=2000),
              disk_fills: Stage(root, 2, "full"),
              log_outgrows: Stage(root, 9, "outgrown", count=3, peer_port=32380, logMaxBytes="8m", cleanResourceInterval=500,
                                  retainUnreadMessages="false"),
              owed_messages_fill_the_disk: Stage(root, 18, "owing", peer_port=32490, cleanResourceInterval=500),
              sends_exceed_a_quota: Stage(root, 10, "limited", peer_port=32400),
              bodies_cannot_be_inflated: Stage(root, 11, "broken", peer_port=32410, grpcServerPort=GRPC_PORT),
              archive_goes_away: Stage(root, 12, "archived", peer_port=32420, archiveUrl=f"file://{root}/archive", logMaxBytes="2m",
                                       archiveBackupIntervalMs=100, archiveScrubIntervalMs=1000, archiveScrubRequestsPerHour=1000000,
                                       archiveScrubBytesPerHour="100g", cleanResourceInterval=500),
              standby_goes_away: StandbyStage(root, 13, "distant", peer_port=32430),
              groups_drift_apart: ClusterStage(root, 14, "member", peer_port=32440),
              members_disagree: Stage(root, 16, "split", peer_port=32470),
              a_spool_waits: Stage(root, 17, "awaited", peer_port=32480),
              work_waits_for_an_operator: Stage(root, 19, "unattended", peer_port=32500, transactionTimeOut=100,
                                                transactionCheckInterval=100, transactionCheckMax=1),
              disk_stalls: Stage(root, 3, "stalling"),
              certificate_ages: Stage(root, 5, "certified", **{"tls.server.certPath": files.cert, "tls.server.keyPath": files.key}),
              doors_stand_open: Stage(root, 6, "open", listenHost="0.0.0.0", dLegerPeers="n0-127.0.0.1:32390"),
              audit_trail_is_blocked: Stage(root, 7, "unaudited", auditDir=os.path.join(root, "no-directory")),
              others_leave: Stage(root, 4, "lonely", namesrvAddr=list_nameserver(root, NAMESRV_PORT), registerNameServerPeriod=1000)}
    stages[disk_stalls].replicas[0].program = PROGRAM + "_fragile"
    Path(root, "no-directory").touch()
    stages[certificate_ages].authority = authority
    stages[others_leave].nameserver = nameserver(root)
    for stage in stages.values():
        stage.start()
    prom = Prometheus(root, [r for stage in stages.values() for r in stage.replicas])
    with ThreadPoolExecutor(len(stages)) as pool:
        for told in [pool.submit(story, prom, stage) for story, stage in stages.items()]:
            told.result()
    assert prom.fired == {a.name for a in make_rules.alerts()}, "an alert has no story"
    assert "Evaluating rule failed" not in Path(root, "prometheus.log").read_text()
    end_processes()
    for stage in stages.values():
        stage.disk.remove()


if __name__ == "__main__":
    assert may_mount(), "a disk that fills needs a mount, and this user may make none here; root may"
    sys.exit(run([("alerts_and_boards", alerts_and_boards)]))
