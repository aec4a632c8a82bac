#!/usr/bin/env python3
"""What an operator does about transactions that nobody decides, and about messages that nobody can handle: mqadmin against
a nameserver and three replicas."""

import datetime
import json
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers  # noqa: E402
from mqadmin import admin, rows, start, value  # noqa: E402

END, SEND_BACK = 37, 36
COMMIT, ROLLBACK = 8, 12
NO_ID = "7F00000100004BCD0000000000000007"


def half(client, group, body, properties=""):
    """Send a half message to queue 0 of T; its id, and how END_TRANSACTION names it."""
    fields = {"a": group, "b": "T", "c": "TBW102", "d": 4, "e": 0, "f": 4, "g": 1, "h": 0, "j": 0}
    fields["i"] = "TRAN_MSG\x01true\x02PGROUP\x01" + group + "\x02" + properties
    answer, _ = client.call(brokers.SEND, fields, body)
    place = {"commitLogOffset": int(answer["msgId"][16:], 16), "tranStateTableOffset": int(answer["queueOffset"])}
    return answer["msgId"], place | {"producerGroup": group}


def end(client, place, decision):
    client.call(END, place | {"commitOrRollback": decision})


def give_back(client, topic, queue, offset, group, level):
    """As a consumer that could not handle the message; level -1: it is dead at once."""
    position = next(brokers.messages(client.pull(topic, queue, offset, count=1, group=group)[1]))["position"]
    client.call(SEND_BACK, {"offset": position, "group": group, "delayLevel": level, "originTopic": topic})


def make_dead_letters(client, letters):
    """Store them (body, properties) in T. The group "readers" can handle none, and gives them up at once."""
    consumer = {"groupName": "readers", "consumeType": "CONSUME_PASSIVELY", "messageModel": "CLUSTERING", "subscriptionDataSet": []}
    client.call(brokers.HEARTBEAT, body=json.dumps({"clientID": "c", "consumerDataSet": [consumer]}).encode())  # makes %RETRY%readers
    for i, (body, properties) in enumerate(letters):
        client.put("T", body, properties=properties)
        give_back(client, "T", 0, i, "readers", -1)
    brokers.until(lambda: {"%DLQ%readers", "%RETRY%readers"} <= set(value("topicList")), "the nameserver knows the topics")


def test_undecided_transactions(root):
    client = start(root).leader().client()
    ids = [half(client, "shop" if i % 2 else "bank", b"%d" % i) for i in range(6)]
    listed = value("txList")
    assert [t["offsetMsgId"] for t in listed] == [i for i, _ in ids], listed
    assert all(t["topic"] == "T" and t["checks"] == 0 and t["msgId"] for t in listed), listed
    assert [t["offsetMsgId"] for t in value("txList", "-g", "shop", "-c", "2")] == [ids[1][0], ids[3][0]]
    end(client, ids[0][1], COMMIT)
    end(client, ids[1][1], ROLLBACK)
    text = admin("txList")
    table = rows(text.split("\n\n")[0], "#Broker Name #Producer Group #Topic #Age(s) #Checks #Next Check(s) #OffsetMsgId")
    assert table[0][1:3] == ["bank", "T"] and table[0][-1] == ids[2][0] and len(table) == 4, text
    assert "Undecided, of all groups: 4" in text, text
    assert [value("txStatus", "-i", i)["outcome"] for i, _ in ids[:3]] == ["COMMITTED", "ROLLED_BACK", "UNDECIDED"]
    assert "UNDECIDED" in admin("txStatus", "-i", ids[2][0]) and "-c 0" in admin("txList", "-c", "0", want=1)


def test_the_id_that_a_sender_made(root):
    """A Java program knows no other."""
    client = start(root, transactionTimeOut=60000).leader().client()
    now = datetime.datetime.now(datetime.timezone.utc)
    since = now - now.replace(day=1, hour=0, minute=0, second=0, microsecond=0)
    name = "7F00000100010A0B0C0D%08X0001" % (since // datetime.timedelta(milliseconds=1))
    half(client, "shop", b"the answer was lost", f"UNIQ_KEY\x01{name}\x02")
    again, place = half(client, "shop", b"sent again", f"UNIQ_KEY\x01{name}\x02")
    end(client, place, COMMIT)
    unnamed, _ = half(client, "shop", b"of the broker's own naming")
    status = value("txStatus", "-i", name)
    assert (status["offsetMsgId"], status["outcome"], status["message"]["queueOffset"]) == (again, "COMMITTED", 0), status
    assert value("txStatus", "-i", value("txStatus", "-i", unnamed)["msgId"])["offsetMsgId"] == unnamed
    assert "committed" in admin("resumeTransCheck", "-i", name, want=1)
    other = "7F00000100010A0B0C0D" + name[20:28] + "0002"
    assert "nor the id of a transaction" in admin("txStatus", "-i", other, want=1) and "-n" in admin("txStatus", "-i", name, want=1, namesrv=False)


def test_who_has_consumed_a_transaction(root):
    """One group has. The others have given it back, given it up, not come so far, or been moved past it."""
    client = start(root).leader().client()
    client.put("T", b"before")
    name, place = half(client, "shop", b"paid")
    end(client, place, COMMIT)
    message = value("txStatus", "-i", name)["message"]
    assert (message["queueId"], message["queueOffset"]) == (0, 1), message
    for group, offset in (("done", 2), ("again", 2), ("dead", 2), ("slow", 1), ("reset", 1)):
        for at in 0, offset:
            queue = {"consumerGroup": group, "topic": "T", "queueId": 0, "bname": "broker-s"}
            client.call(brokers.OFFSET_PUT, queue | {"commitOffset": at})
    admin("updateSubGroup", "-c", "DefaultCluster", "-g", "reset")
    admin("group", "reset", "reset", "--topic", "T", "--to", "end", "--discard")
    give_back(client, "T", 0, 1, "again", 0)
    give_back(client, "T", 0, 1, "dead", -1)
    want = {"done": ("CONSUMED", 0), "again": ("WAITS_FOR_RETRY", 1), "dead": ("DEAD_LETTER", 1), "slow": ("NOT_YET", 0),
            "reset": ("RESET", 0)}

    def seen(message_id, **options):
        groups = json.loads(admin("txStatus", "-i", message_id, "--json", **options))["consumerGroups"]
        return {g["group"]: (g["status"], g["failures"]) for g in groups if g["group"] in want}

    assert seen(name) == want, seen(name)
    assert seen(name, namesrv=False) == want
    assert seen(message["offsetMsgId"]) == want  # by the id that a consumer sees
    assert "offset 1" in admin("txStatus", "-i", name) and "WAITS_FOR_RETRY" in admin("txStatus", "-i", name)
    other = value("sendMessage", "-t", "T", "-p", "x")["offsetMsgId"]
    assert "no transaction" in admin("txStatus", "-i", other, want=1)
    assert "offset message id" in admin("txStatus", "-i", "xyz", want=1)
    assert "no message" in admin("txStatus", "-i", NO_ID, want=1)


def test_resume(root):
    """By the id in TRANS_CHECK_MAX_TIME_TOPIC, where an operator finds it; once."""
    group = start(root, transactionTimeOut=100, transactionCheckInterval=100, transactionCheckMax=1)
    client = group.leader().client()
    client.call(brokers.HEARTBEAT, body=json.dumps({"clientID": "c", "producerDataSet": [{"groupName": "shop"}]}).encode())
    name, place = half(client, "shop", b"forgotten")
    brokers.until(lambda: value("txStatus", "-i", name)["outcome"] == "GIVEN_UP", "it is given up")
    given_up = re.search(r"offsetMsgId=(\w+)", admin("consumeMessage", "-t", "TRANS_CHECK_MAX_TIME_TOPIC"))[1]
    client.close()  # nobody is there to be asked, so it is not given up again
    client = group.leader().client()
    assert "undecided again" in admin("resumeTransCheck", "-i", given_up)
    status = value("txStatus", "-i", given_up)
    assert (status["outcome"], status["checks"], status["offsetMsgId"]) == ("UNDECIDED", 0, name), status
    assert "undecided" in admin("resumeTransCheck", "-i", name, want=1)
    end(client, place, COMMIT)
    assert client.read_all("T") == [b"forgotten"]
    assert "committed" in admin("resumeTransCheck", "-i", given_up, want=1)
    assert "offset message id" in admin("resumeTransCheck", "-i", "xyz", want=1)


def test_dead_letters_of_a_kind(root):
    """By tag and by time. What a filter leaves out is still there for `all`."""
    client = start(root).leader().client()
    make_dead_letters(client, [(b"%d" % i, f"TAGS\x01{tag}\x02") for i, tag in enumerate(("paid", "sent", "paid", "lost"))])
    listed = value("dlqList", "-g", "readers")
    ids, times = [m["offsetMsgId"] for m in listed], [m["storeTimestamp"] for m in listed]

    def resent(*wanted):
        return [r["deadOffsetMsgId"] for r in value("dlqResend", "-g", "readers", "-i", "all", *wanted)]

    assert resent("-s", "other") == []
    early = [i for i, t in zip(ids, times) if t < times[2] and i in (ids[0], ids[2])]
    assert resent("-e", str(times[2]), "-s", "paid") == early
    assert resent("-b", str(times[2]), "-s", "paid") == [i for i in (ids[0], ids[2]) if i not in early]
    assert resent("--subExpression", "sent || paid") == [ids[1]]
    assert [m["offsetMsgId"] for m in value("dlqList", "-g", "readers", "-s", "sent")] == [ids[1]]
    path = os.path.join(root, "letters")
    assert "2 dead letters" in admin("dlqExport", "-g", "readers", "-o", path, "-s", "paid")
    assert resent() == [ids[3]]
    assert resent("-s", "paid") == []  # `all` has sent them
    assert "go with --all" in admin("dlqResend", "-g", "readers", "-i", ids[0], "-s", "paid", want=1)
    assert "no time" in admin("dlqList", "-g", "readers", "-b", "yesterday", want=1)


def test_dead_letters(root):
    client = start(root).leader().client()
    bodies = (b"one", b"\xff\x00two", b"three")
    make_dead_letters(client, [(body, "KEYS\x01k%d\x02TAGS\x01t\x02" % i) for i, body in enumerate(bodies)])
    listed = value("dlqList", "-g", "readers")
    assert [m["topic"] for m in listed] == ["T"] * 3 and listed[0]["body"] == "one" and listed[1]["bodyBase64"] == "/wB0d28=", listed
    table = rows(admin("dlqList", "-g", "readers", "-c", "2"), "#OffsetMsgId #Topic #Tries #Stored #Bytes #State #Keys")
    assert [(r[1], r[2], r[-1]) for r in table] == [("T", "1", "k0"), ("T", "1", "k1")], table
    path = os.path.join(root, "letters")
    assert "3 dead letters" in admin("dlqExport", "-g", "readers", "-o", path)
    with open(path) as lines:
        assert [json.loads(line) for line in lines] == listed
    ids = [m["offsetMsgId"] for m in listed]

    with open(path, "w") as f:
        f.write("edited")
    sent = value("dlqResend", "-g", "readers", "-i", ids[0], "-f", path)
    again = value("queryMsgById", "-i", sent[0]["offsetMsgId"])[0]
    assert (again["topic"], again["body"], again["properties"]["KEYS"], again["reconsumeTimes"]) == ("%RETRY%readers", "edited", "k0", 0), again
    kept = ("RETRY_TOPIC", "UNIQ_KEY", "ORIGIN_MESSAGE_ID")  # by these its consumer knows it
    assert [again["properties"][name] for name in kept] == [listed[0]["properties"][name] for name in kept], again
    assert len(value("dlqResend", "-g", "readers", "-i", f"{ids[2]},{ids[1]}", "-t", "Elsewhere")) == 2
    assert [r["topic"] for r in value("dlqResend", "-g", "readers", "-i", ",".join(ids), "--again")] == ["%RETRY%readers"] * 3
    assert client.read_all("T") == [b"one", b"\xff\x00two", b"three"]  # other groups hear nothing of it
    assert value("dlqResend", "-g", "readers", "-i", "all") == []  # they were sent already
    give_back(client, "T", 0, 0, "readers", -1)
    sent = value("dlqResend", "-g", "readers", "-i", "all", "-t", "T")
    again = value("queryMsgById", "-i", sent[0]["offsetMsgId"])[0]
    assert len(sent) == 1 and (again["topic"], again["body"]) == ("T", "one"), (sent, again)
    assert again["properties"]["UNIQ_KEY"] != listed[0]["properties"]["UNIQ_KEY"], again  # a new message for all

    client.put("%DLQ%readers", b"from nowhere")
    assert "passed over" in admin("dlqResend", "-g", "readers", "-i", "all", want=1)
    assert value("dlqDiscard", "-g", "readers", "-i", "all") == {"discarded": 1}
    assert value("dlqResend", "-g", "readers", "-i", "all") == []

    assert "%RETRY%nobody" in admin("dlqResend", "-g", "readers", "-i", ids[0], "--again", "-t", "%RETRY%nobody", want=1)
    assert "nobody" in admin("dlqList", "-g", "nobody", want=1)
    assert f"{NO_ID} is not" in admin("dlqResend", "-g", "readers", "-i", NO_ID, want=1)
    assert "--id is empty" in admin("dlqResend", "-g", "readers", "-i", ",", want=1)
    assert "for one message" in admin("dlqResend", "-g", "readers", "-i", "all", "-f", path, want=1)
    assert "/none" in admin("dlqResend", "-g", "readers", "-i", ids[0], "-f", "/none", want=1)
    assert "/none/x" in admin("dlqExport", "-g", "readers", "-o", "/none/x", want=1)


if __name__ == "__main__":
    sys.exit(brokers.run([(n[5:], f) for n, f in list(globals().items()) if n.startswith("test_")]))
