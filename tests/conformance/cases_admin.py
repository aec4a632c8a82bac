"""Topics, groups, settings and users at the broker, also without automatic topics and groups."""

import json

import catalog
from session import BROKER, CLUSTER, case, group_config
from wire import until


def named(table, prefix):
    return {name: config for name, config in table.items() if name.startswith(prefix)}


@case
def topics(s):
    s.see("make", s.put_topic(readQueueNums=3, writeQueueNums=2, perm=4, topicSysFlag=2, order=True, topicFilterType="MULTI_TAG"))
    s.see("one", s.ask(351, topic=s.name, lo=True))
    config = {"readQueueNums": 2, "writeQueueNums": 2, "perm": 6, "topicFilterType": "SINGLE_TAG", "topicSysFlag": 0}
    configs = [config | {"topicName": f"topics_{n}", "order": False, "attributes": {"+message.type": "FIFO"}} for n in "ab"]
    s.see("make a list", s.ask(18, {"topicConfigList": configs}))
    s.see("delete", s.ask(215, topic="topics_a"))
    s.see("all", s.ask(21), lambda f: named(f.json()["topicConfigTable"], "topics"))
    s.see("delete a list", s.ask(5002, {"topicList": ["topics_b"]}))
    s.see("no such topic", s.ask(351, topic="topics_a"))
    s.see("illegal name", s.put_topic("a b"))
    s.see("system topic", s.put_topic("TBW102"))
    s.see("delete a system topic", s.ask(215, topic="TBW102"))
    s.see("wrong filter type", s.put_topic("topics_c", topicFilterType="SOME"))
    s.see("no queues", s.put_topic("topics_d", queues=0))
    s.see("system topics", s.ask(305), lambda f: dict.fromkeys(f.json()["topicList"], True))


@case
def topic_attributes(s):
    values = {
        "message.type": "NORMAL FIFO DELAY TRANSACTION UNSPECIFIED MIXED PRIORITY LITE nonsense",
        "cleanup.policy": "DELETE COMPACTION nonsense",
        "queue.type": "SimpleCQ BatchCQ nonsense",
        "reserve.time": "-1 72 -2 nonsense",
        "lite.topic.expiration": "-1 5 nonsense",
        "colour": "red",
    }
    for number, attribute in enumerate(f"{name}={value}" for name in values for value in values[name].split()):
        topic = f"topic_attributes_{number}"
        if s.see(attribute, s.put_topic(topic, attributes=f"+{attribute}")).code == 0:
            s.note(f"{attribute} stored", {"code": 0, "attributes": s.topics()[topic].get("attributes")})
    s.put_topic(attributes="+message.type=FIFO,+queue.type=SimpleCQ")
    s.put_topic(attributes="-message.type", queues=2)
    s.note("one is removed", s.topics()[s.name].get("attributes"))
    s.see("removed twice", s.put_topic(attributes="-message.type", queues=3))


@case
def groups(s):
    s.fill(1)
    s.see("make", s.put_group(retryMaxTimes=3, retryQueueNums=2, consumeBroadcastEnable=False))
    s.see("one", s.ask(352, group=s.name))
    s.see("make a list", s.ask(225, {"groupConfigList": [group_config(f"groups_{n}") for n in "ab"]}))
    s.put_group(groupName="groups_a")
    s.see("commit", s.commit(1, consumerGroup="groups_a"))
    s.see("delete", s.ask(207, groupName="groups_a", cleanOffset=True, removeOffset=True))
    s.note("offsets are gone", "groups@groups_a" not in s.ask(43).json()["offsetTable"])
    s.see("all", s.ask(201), lambda f: named(f.json()["subscriptionGroupTable"], "groups"))
    s.see("delete a list", s.ask(5003, {"groupNameList": ["groups_b"], "cleanOffset": True}))
    s.see("no such group", s.ask(352, group="groups_unknown"))
    s.see("illegal name", s.put_group(groupName="a b"))
    s.see("forbid", s.ask(353, group=s.name, topic=s.name, readable=False))
    s.see("forbidden", s.pull(), lambda f: len(f.messages()))
    for name in [*catalog.names("group-attribute", "refused"), "colour"]:
        value = {"lite.sub.model": "Shared"}.get(name, "true" if "reset" in name else "50")
        s.see(f"attribute {name}", s.put_group(groupName="groups_c", attributes={f"+{name}": value}))


@case
def pages(s):
    for number in range(8):
        s.put_topic(f"pages_{number}")
        s.put_group(groupName=f"pages_{number}")
    for code, seq, size, total, table in (
        (21, "topicSeq", "maxTopicNum", "totalTopicNum", "topicConfigTable"),
        (201, "groupSeq", "maxGroupNum", "totalGroupNum", "subscriptionGroupTable"),
    ):
        whole = sorted(s.ask(code).json()[table])
        first = s.ask(code, **{seq: 0, size: 2, "dataVersion": ""})
        version = json.dumps(first.json()["dataVersion"])
        second = s.ask(code, **{seq: 2, size: 3, "dataVersion": version})
        stale = s.ask(code, **{seq: 2, size: 3, "dataVersion": '{"counter":0,"stateVersion":0,"timestamp":1}'})
        s.note(f"{code} total", first.fields.get(total) == str(len(whole)))
        rest = s.ask(code, **{seq: 0, size: len(whole) - 1, "dataVersion": ""})
        s.note(f"{code} last but one", len(rest.json()[table]) == len(whole))
        for label, page in ("first", first), ("second", second), ("stale", stale):
            places = [whole.index(name) for name in page.json()[table]]
            s.note(f"{code} {label}", places if len(places) < len(whole) else "all")


@case
def broker(s):
    def setting(frame):
        return [line for line in frame.body.decode().splitlines() if line.startswith("fileReservedTime=")][-1]

    s.see("change", s.ask(25, b"fileReservedTime=99"))
    settings = s.ask(26)
    s.note("settings", {"code": settings.code, "fields": list(settings.fields), "body": setting(settings)})
    s.see("change that needs a restart", s.ask(25, b"listenPort=%d" % s.server.port))
    # Keys that come and go with the load are left out.
    s.see("figures", s.ask(28), lambda f: {key: True for key in f.json()["table"] if not key.startswith("scheduleMessage")})
    s.see("replication", s.ask(907), lambda f: f.json()["master"])
    for code in 306, 316, 329:
        s.see(f"{code}", s.ask(code))
    s.see("controller", s.ask(1005))
    s.see("replicas in sync", s.ask(1006, [BROKER]))


@case
def accounts(s):
    user = {"username": "ann", "password": "a long secret", "userType": "Normal"}
    s.see("create user", s.ask(3001, user, username="ann"))
    s.see("update user", s.ask(3002, {"username": "ann", "userStatus": "disable"}, username="ann"))
    s.see("user", s.ask(3004, username="ann"))
    s.see("users", s.ask(3005, filter="an"))

    def rules(resource):
        entry = {"resource": resource, "actions": ["Pub"], "sourceIps": ["127.0.0.1"], "decision": "Allow"}
        return {"subject": "User:ann", "policies": [{"policyType": "Custom", "entries": [entry]}]}

    s.see("create rule", s.ask(3006, rules("Topic:a"), subject="User:ann"))
    s.see("update rule", s.ask(3007, rules("Topic:b"), subject="User:ann"))
    s.see("delete rule", s.ask(3008, subject="User:ann", policyType="Custom", resource="Topic:a"))
    s.see("rules", s.ask(3009, subject="User:ann"))
    s.see("all rules", s.ask(3010, subjectFilter="ann", resourceFilter="Topic:b"))
    s.see("delete user", s.ask(3003, username="ann"))


@case(settings="closed")
def closed_topics(s):
    s.note("built in", dict.fromkeys((name for name in s.topics() if not name.startswith(("closed", "%"))), True))
    s.see("no such topic", s.send())
    s.put_topic()
    s.see("send", s.send())
    s.see("reply topic", s.ask(351, topic=f"{CLUSTER}_REPLY_TOPIC"))


@case(settings="closed")
def closed_groups(s):
    s.fill(1)
    s.note("built in", dict.fromkeys((name for name in s.groups() if not name.startswith("closed")), True))
    back = {"group": s.name, "offset": s.pull(consumerGroup="TOOLS_CONSUMER").messages()[0]["commitLogOffset"]}
    back |= {"delayLevel": 0, "unitMode": False, "maxReconsumeTimes": 16}
    s.see("unknown pulls", s.pull())
    s.see("unknown commits", s.commit(1))
    s.see("unknown gives back", s.ask(36, **back))
    s.see("unknown sends to its retry topic", s.send(topic="%RETRY%closed_groups"))
    s.see("unknown joins", s.connect().heartbeat("c1", consumer="closed_unknown", topic=s.name))
    s.see("unknown is listed", s.ask(38, consumerGroup="closed_unknown"))
    s.put_group()
    s.see("joins", s.connect().heartbeat("c2", consumer=s.name, topic=s.name))
    until(lambda: "%RETRY%closed_groups" in s.topics(), "the retry topic")
    s.note("retry topics", named(s.topics(), "%RETRY%"))
    s.see("gives back", s.ask(36, **back))
    s.see_stored("retry", 1, "%RETRY%closed_groups")
