#!/usr/bin/env python3
"""The life of a message: told by brokers alone for clients that do not trace, and with the records of those that do."""

import json
import os
import re
import subprocess
import sys
import zlib

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import mqadmin  # noqa: E402
from brokers import HEARTBEAT, MAX_OFFSET, OFFSET_PUT, SEND, Refused, messages, run, until  # noqa: E402
from hang_guard import guard  # noqa: E402
from mqadmin import admin, value  # noqa: E402

UPDATE_TOPIC, SEND_BACK, UPDATE_GROUP, FLOW_CONTROL = 17, 36, 200, 215
TRACES = "RMQ_SYS_TRACE_TOPIC"
ON = ("enableMsgTrace", "true")


def start(root, **settings):
    group = mqadmin.start(root, transactionTimeOut=600000, **settings)
    return group, group.wait().client()


def make(client, topic, attributes=""):
    client.call(UPDATE_TOPIC, {"topic": topic, "readQueueNums": 1, "writeQueueNums": 1, "attributes": attributes})
    return topic


def send(client, topic, body=b"x", group="p", sys_flag=0, **properties):
    text = "".join(f"{k}\x01{v}\x02" for k, v in properties.items())
    return client.call(SEND, {"a": group, "b": topic, "e": 0, "f": sys_flag, "g": 1, "i": text}, body)[0]


def refusal(call, *args, **options):
    try:
        call(*args, **options)
    except Refused as e:
        return e.code


def commit(client, group, topic, offset):
    client.call(UPDATE_GROUP, {}, json.dumps({"groupName": group}).encode())
    client.call(OFFSET_PUT, {"consumerGroup": group, "topic": topic, "queueId": 0, "commitOffset": offset})


def fail(client, group, topic, offset, level):
    """Get a message and give it back; level -1: for good."""
    until(lambda: int(client.call(MAX_OFFSET, {"topic": topic, "queueId": 0})[0]["offset"]) > offset, "it is there")
    message = next(messages(client.pull(topic, 0, offset, group=group)[1]))
    client.call(SEND_BACK, {"group": group, "offset": message["position"], "delayLevel": level})
    commit(client, group, topic, offset + 1)


def greet(client, group, tags):
    consumer = {"groupName": group, "subscriptionDataSet": [{"topic": "T", "subString": tags, "subVersion": 1}]}
    client.call(HEARTBEAT, {}, json.dumps({"clientID": "till-7", "consumerDataSet": [consumer]}).encode())


def life(name, *args):
    return value("messageLife", "-i", name, *args)


def states(told):
    return {g["group"]: (g["state"], g["attempts"]) for g in told["groups"]}


def events(told, what):
    return [e for e in told["events"] if e["event"] == what]


def check_spans(told):
    root, *spans = json.loads(admin("messageLife", "-i", told["msgId"], "--otlp"))["resourceSpans"][0]["scopeSpans"][0]["spans"]
    assert sorted(s["name"] for s in spans) == sorted(e["event"] for e in told["events"])
    assert re.fullmatch("[0-9a-f]{32}", root["traceId"]) and len({s["spanId"] for s in [root, *spans]}) == len(spans) + 1
    for s in spans:
        assert (s["traceId"], s["parentSpanId"]) == (root["traceId"], root["spanId"]) and re.fullmatch("[0-9a-f]{16}", s["spanId"])
        assert root["startTimeUnixNano"] <= s["startTimeUnixNano"] <= s["endTimeUnixNano"] <= root["endTimeUnixNano"]


def brokers_tell_it_alone(root):
    group, c = start(root, messageDelayLevel="1s 1h")
    leader = group.wait()
    assert TRACES not in admin("topicList")
    send(c, make(c, "T"), TAGS="blue")
    offset_id = send(c, "T", UNIQ_KEY="M", TAGS="red")["msgId"]
    send(c, make(c, "U"), UNIQ_KEY="M", DELAY=2)  # another message
    greet(c, "other-tags", "green")
    fail(c, "hopeless", "T", 1, 1)
    fail(c, "unlucky", "T", 1, 1)
    fail(c, "patient", "T", 1, 2)
    for name, tags in ("good", "*"), ("busy", "*"), ("picky", "blue"):
        c.pull("T", 0, 0, group=name, tags=tags)
    for name, offset in ("good", 2), ("busy", 1), ("picky", 2), ("skipper", 2), ("slow", 0), ("other-tags", 2):
        commit(c, name, "T", offset)
    fail(c, "hopeless", "%RETRY%hopeless", 0, -1)
    c.pull("%RETRY%unlucky", 0, 0, group="unlucky", suspend_ms=20000)
    commit(c, "unlucky", "%RETRY%unlucky", 1)

    told = life(offset_id)
    wanted = {"good": ("finished", 1), "busy": ("delivered", 1), "picky": ("filtered", 0), "skipper": ("passed", 0),
              "slow": ("waiting", 0), "other-tags": ("reset", 0), "hopeless": ("dead", 2), "unlucky": ("finished", 2),
              "patient": ("retrying", 1)}
    assert states(told) == wanted and told["unknown"] == [] and events(told, "parked") == [], told
    assert states(life("M", "-t", "T")) == states(life(events(told, "dead")[0]["offsetMsgId"])) == wanted
    assert [e["who"] for e in events(told, "delivered")] == ["till-7"] * 7
    safe = events(told, "on a majority")[0]
    assert (safe["who"], safe["term"]) == (f"127.0.0.1:{leader.port}", leader.status()["term"])
    assert safe["commitDelayMs"] >= 0 and len(safe["replicas"].split(",")) >= 2
    assert re.search(r"^slow +waiting +0 +1 before it", admin("messageLife", "-i", offset_id), re.M)
    assert "never stored" in admin("messageLife", "-i", "nobody", want=1)
    assert "enableMsgTrace" in admin("queryMsgTraceById", "-i", "M", want=1)
    send(c, "T", UNIQ_KEY="H", TRAN_MSG="true", PGROUP="p")
    assert events(life("H"), "parked")[0]["outcome"] == "undecided"
    check_spans(life("H"))

    # The log's part outlives the leader. What was in its memory is called unknown.
    leader.kill()
    group.wait()
    told = life(offset_id)
    assert [states(told)[g] for g in ("good", "hopeless", "patient")] == [("passed", 0), ("dead", 2), ("retrying", 1)], told
    after = events(told, "on a majority")[0]
    assert [after[k] for k in ("term", "index", "commitDelayMs")] == [safe["term"], safe["index"], "unknown"]
    assert told["unknown"] == ["deliveries by replicas that cannot be asked"]
    safe = events(life(send(group.wait().client(), "T")["msgId"]), "on a majority")[0]
    assert sorted(safe["replicas"].split(",")) == [f"n{r.number}" for r in group.running()], safe


def traced(topic, *options):
    """The ids that tests/system/lib/traced.c prints, and how many records it has sent and dropped."""
    program = os.path.join(os.environ["BIN"], "traced")
    *ids, sent, dropped = subprocess.check_output([program, mqadmin.NAMESRV, topic, *options], text=True,
                                                  timeout=guard(60)).split()
    return ids, (int(sent), int(dropped))


def records(name, *args):
    return [(r["type"], r["status"]) for r in value("queryMsgTraceById", "-i", name, *args)]


def clients_add_their_records(root):
    c = start(root, traceTopicEnable="true")[1]
    until(lambda: TRACES in admin("topicList"), "the trace topic is made")
    (first, _, third, recalled), counts = traced(make(c, "T"), *ON)
    assert counts == (14, 0)
    assert records(first) == [("Pub", "success"), ("EndTransaction", "COMMIT_MESSAGE"), ("Sub", "failed"), ("Sub", "success")]
    assert records(recalled) == [("Pub", "success"), ("Recall", "success")]
    assert events(life(recalled), "parked")[0]["outcome"] == "recalled"
    told = life(first)
    assert states(told) == {"T": ("finished", 2)} and events(told, "parked")[0]["outcome"] == "committed", told
    assert [(e["attempt"], e["result"]) for e in events(told, "handled")] == [(1, "failed"), (2, "success")]
    assert events(told, "sent")[0]["durability"] == "strict"
    check_spans(told)
    told = life(third)  # in the middle of its entry
    assert events(told, "on a majority")[0]["term"] > 0 and len(events(told, "sent")) == 1

    sent = value("sendMessage", "-t", "T", "-p", "x", "-m", "true")  # its record goes when the client is freed
    assert records(sent["msgId"]) == [("Pub", "success")]

    own = ("customizedTraceTopic", make(c, "Own"))
    ids, counts = traced(make(c, "U"), *ON, *own)
    assert records(ids[1], "-t", "Own") == [("Pub", "success"), ("Sub", "success")]
    admin("queryMsgTraceById", "-i", ids[1], want=1)
    assert traced(make(c, "V"), *own)[1] == traced(make(c, "W"), *ON, "traceSamplePercent", "0")[1] == (0, 0)
    assert traced(make(c, "X", "+trace=false"), *ON)[1] == (2, 0)  # the decision and the recall

    # An old client's records, compressed, beside rubbish; one delivery has no end.
    body = b"SubAfter|R1|OLD|5|false|k|2;rubbish;SubBefore|1000|r|g|R1|OLD|0|k;SubBefore|2000|r|g|R2|OLD|1|k;"
    send(c, TRACES, zlib.compress(body.replace(b"|", b"\1").replace(b";", b"\2")), sys_flag=1, KEYS="OLD")
    assert records("OLD") == [("Sub", "exception"), ("Sub", "unknown")]


def trace_has_a_switch_and_a_share(root):
    group, c = start(root, traceTopicEnable="true", msgTraceTopicName="Traces", traceMaxBytesPerSecond=1, traceOn="false")
    until(lambda: "Traces" in admin("topicList"), "the trace topic is made")
    for attribute, wanted in ("", "false"), ("+trace=true", "true"), ("+trace=0%", "false"), ("+trace=100%", "true"):
        assert send(c, make(c, "T", attribute))["TRACE_ON"] == wanted
    make(c, "T", "+trace=50%")
    for wanted in "true", "false":
        until(lambda: send(c, "T")["TRACE_ON"] == wanted, "some are sampled, and some are not")
    assert all(refusal(make, c, "T", "+trace=" + wrong) for wrong in ("101%", "-1%", "5", "%", "on"))

    send(c, "Traces", b"x" * 1000)  # the share of a quarter of an hour
    assert refusal(send, c, "Traces") == refusal(send, c, "T", group="_INNER_TRACE_PRODUCER-p-1") == FLOW_CONTROL
    assert group.wait().metrics()["ledgermq_trace_messages_dropped_total"] == 2
    assert traced(make(c, "U", "+trace=true"), *ON, "customizedTraceTopic", "Traces")[1] == (0, 14)


if __name__ == "__main__":
    sys.exit(run([(f.__name__, f) for f in (brokers_tell_it_alone, clients_add_their_records, trace_has_a_switch_and_a_share)]))
