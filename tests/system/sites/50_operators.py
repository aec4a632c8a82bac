#!/usr/bin/env python3
"""What doctor, the console, the metrics and mqadmin's listings say about zones and standbys."""

import json
import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import WAIT_S, run, until
from console import Console
from sites import GROUP, Sites

OF_THE_TEST_BED = {"noGroupAddress", "noBackup", "loopbackAddress", "diskHigh", "fewDescriptors"}


def findings(sites):
    report = json.loads(sites.spawn("mqadmin", "doctor", "--json").communicate(timeout=WAIT_S)[0])
    return {(f["severity"], f["check"], f["replica"]) for f in report["findings"] if f["check"] not in OF_THE_TEST_BED}


def await_findings(sites, *wanted):
    until(lambda: findings(sites) == set(wanted), f"doctor finds {wanted}")


def standbys_are_shown_as_such_and_miss_no_vote(root):
    sites = Sites(root, standbys=1).start()
    leader, (standby,) = sites.east.leader(), sites.west.replicas
    api = Console(root, namesrvAddr=sites.namesrv).start().login()

    def group():
        return api.get("/cluster")["brokers"][0]

    def problems():
        return {(problem["kind"], problem["severity"]) for problem in api.get("/overview")["problems"]}

    await_findings(sites, ("note", "zoneNeedsPromotion", None))
    until(lambda: [r["up"] and r["inStep"] for r in group()["replicas"]] == [True] * 4, "the console has asked all")
    assert [r["zone"] for r in group()["replicas"]] == ["east", "east", "east", "west"]
    assert [r["lagBytes"] is None for r in group()["replicas"]] == [True, True, True, False]
    assert (group()["voters"], group()["inStep"], group()["spare"]) == (3, 3, 1)
    said = sites.admin("haStatus", "-b", f"{leader.host}:{leader.port}")
    assert re.search(rf":{standby.peer_port} .* Standby", said) and said.count("Standby") == 1, said
    assert "would vote" in sites.admin("replaceReplica", "-g", GROUP, "-r", standby.name, "-a", "n4-127.0.0.1:32304", want=1)
    assert "can be stopped" in sites.admin("canStop", "-b", f"{standby.host}:{standby.port}")

    standby.kill()
    leader.client().put("T", bytes(10000))
    await_findings(sites, ("critical", "standbyDown", "n3"), ("warning", "zoneLosesMessages", None))
    until(lambda: (r := group()["replicas"][3])["lagBytes"] > 10000 and r["lagMillis"] > 0, "the console shows the lag")
    until(lambda: ("replicaDown", "warning") in problems(), "the console misses the standby")
    assert (group()["state"], group()["replicas"][3]["role"]) == ("fine", "standby")
    behind = re.findall(r'^ledgermq_replica_behind_entries\{.*peer="(\w+)"', leader.get("/metrics")[1], re.M)
    assert len(behind) == 2 and standby.name not in behind, behind
    assert leader.metrics()["ledgermq_replicas"] == leader.metrics()["ledgermq_replicas_answering"] == 3


def doctor_leads_through_the_loss_of_a_site(root):
    sites = Sites(root).start()
    old = [replica.name for replica in sites.east.replicas]
    for replica in sites.east.replicas:
        replica.kill()
    await_findings(sites, ("critical", "onlyStandbys", None))
    sites.admin("promoteSite", "-z", "west")
    unguarded = ("warning", "zoneLosesMessages", None)
    promoted = ("warning", "historyChanged", sites.west.leader().name)
    await_findings(sites, promoted, unguarded, *(("critical", "standbyDown", name) for name in old))
    sites.east.start()
    await_findings(sites, promoted, unguarded, *(("critical", "superseded", name) for name in old))
    for replica in sites.east.replicas:
        sites.take_back(replica)
    await_findings(sites, promoted, ("note", "zoneNeedsPromotion", None))


TESTS = standbys_are_shown_as_such_and_miss_no_vote, doctor_leads_through_the_loss_of_a_site
sys.exit(run([(test.__name__, test) for test in TESTS]))
