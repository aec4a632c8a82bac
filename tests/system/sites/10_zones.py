#!/usr/bin/env python3
"""Zones: who leads, which routes a zone gets, and where its consumers read."""

import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import mqadmin
from archives import make_topic, refused_start
from brokers import PULL, Client, Group, Refused, Replica, pull_fields, run, until
from sites import ROUTE

ZONES = ("a", "b", "c")


def in_zones(root, **settings):
    group = mqadmin.new_group(root, dLegerElectionMinMs=600, dLegerElectionMaxMs=900, **settings)
    for replica, zone in zip(group.replicas, ZONES, strict=True):
        replica.settings["zoneName"] = zone
    return group


def groups_for(port, **fields):
    route = json.loads(Client(port).call(ROUTE, {"topic": "T", "acceptStandardJsonOnly": "true"} | fields)[1])
    names = {broker["brokerName"]: broker.get("zoneName") for broker in route["brokerDatas"]}
    assert sorted(names) == sorted(queues["brokerName"] for queues in route["queueDatas"]), route
    return names


def groups_if_known(port):
    """Returns None while a broker refuses the route, as it does if it meets a group during its survey."""
    try:
        return groups_for(port)
    except Refused as refused:
        assert "just now" in refused.remark, refused
        return None


def the_preferred_zone_leads_and_a_barred_one_does_not(root):
    group = in_zones(root, preferredLeaderZone="C", barredLeaderZones="a; x")
    barred, normal, preferred = group.replicas
    group.start()
    until(lambda: group.leader() is preferred, "the preferred zone leads")
    assert [member["zone"] for member in preferred.status()["members"]] == list(ZONES)
    assert "barredLeaderZones" in mqadmin.admin("transferLeader", "-b", f"127.0.0.1:{barred.port}", "-t", "n0", want=1)
    preferred.kill()
    until(lambda: group.leader() is normal, "the zone that is not barred leads")
    preferred.start()
    until(lambda: group.leader() is preferred, "the preferred zone leads again")


def wrong_settings_are_named(root):
    replica = Replica(root)
    assert "zoneName: not set" in refused_start(replica, preferredLeaderZone="a")
    assert "is not one name" in refused_start(replica, zoneName="a,b")
    assert "also in barredLeaderZones" in refused_start(replica, zoneName="a", preferredLeaderZone="b", barredLeaderZones="c,B")


def routes_are_filtered_by_zone(root):
    group = in_zones(root, preferredLeaderZone="b")
    Path(root, "other").mkdir()
    other = Group(f"{root}/other", 1, brokerName="broker-t", namesrvAddr=mqadmin.NAMESRV)
    other.replicas[0].process = other.replicas[0].spawn(["env", "ROCKETMQ_ZONE=a"])
    group.start()
    until(lambda: group.leader() is group.replicas[1], "the preferred zone leads")
    for leader in group.wait(), other.wait():
        make_topic(leader.client(), "T")
    for port in mqadmin.NAMESRV_PORT, group.replicas[0].port:
        everything = {"broker-s": "b", "broker-t": "a"}
        until(lambda port=port, wanted=everything: groups_if_known(port) == wanted, "both groups are listed")
        assert groups_for(port, __ZONE_NAME="a") == groups_for(port, __ZONE_MODE="true", __ZONE_NAME=" ") == everything
        assert groups_for(port, __ZONE_MODE="true", __ZONE_NAME="A") == {"broker-t": "a"}
        assert groups_for(port, __ZONE_MODE="true", __ZONE_NAME="b") == {"broker-s": "b"}
        assert groups_for(port, __ZONE_MODE="true", __ZONE_NAME="c") == {}


def a_follower_read_stays_in_its_zone(root):
    group = in_zones(root, preferredLeaderZone="a", slaveReadEnable="true", slaveReadBehindBytes=0)
    group.start()
    until(lambda: group.leader() is group.replicas[0], "the preferred zone leads")
    client = group.replicas[0].client()
    for _ in range(3):
        client.put("T", b"m")

    def suggested(zone):
        return client.call(PULL, pull_fields("T", 0, 0, count=1) | {"__ZONE_NAME": zone})[0]["suggestWhichBrokerId"]

    until(lambda: [suggested(zone) for zone in (*ZONES, "elsewhere")] == ["0", "2", "3", "2"], "each zone reads at home")


sys.exit(run([(test.__name__, test) for test in (the_preferred_zone_leads_and_a_barred_one_does_not, wrong_settings_are_named,
                                                 routes_are_filtered_by_zone, a_follower_read_stays_in_its_zone)]))
