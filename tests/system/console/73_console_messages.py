#!/usr/bin/env python3
"""Messages and dead letters through the console's API, and messages in files. All checks share one cluster."""

import base64
import concurrent.futures
import json
import os
import random
import signal
import socket
import subprocess
import sys
import zlib

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import console  # noqa: E402
import post  # noqa: E402
from brokers import WAIT_S, freeze, run, until  # noqa: E402
from mqadmin import MQADMIN, NAMESRV, admin, value  # noqa: E402
from post import HOSTILE, SCRIPT, Post, routed  # noqa: E402

BODY_MAX, COMPRESSED = 4 << 20, 1
SECRET = "card 4111"
TOPICS = {"Orders": 3, "Odd": 1, "Large": 1, "Copy": 1, "Pay": 1, "Sent": 1, "Later": 1, "Tickets": 2}


def pages(api, **query):
    found = [api.get("/messages", **query)]
    while found[-1]["next"]:
        assert not found[-1]["complete"] and "why" not in found[-1] and len(found) < 500
        found.append(api.get("/messages", **query, next=found[-1]["next"]))
    assert found[-1]["complete"], found[-1]["missing"]
    return found


def rows(api, **query):
    return [row for page in pages(api, **query) for row in page["rows"]]


def ids(found):
    return sorted(row["offsetMsgId"] for row in found)


def bytes_of(row, name):
    return row[name].encode() if name in row else base64.b64decode(row[name + "Base64"], validate=True)


def plan(api, action, want=200, **args):
    return api.post("/plans", {"action": action, "args": args}, want)


def apply(api, made, want=200):
    return api.post(f"/plans/{made['id']}/apply", want=want)


def check_paging(api, a, b):
    dice = random.Random(1)
    sent = [dice.choice((a, b)).mail("Orders", b"%d" % i, dice.randrange(3), TAGS="rare" if i < 2 else "usual", KEYS=f"all k{i}")
            for i in range(90)]
    for limit in 1, 7, 89, 90, 91:
        found = rows(api, topic="Orders", limit=limit)
        times = [row["storeTimestamp"] for row in found]
        assert ids(found) == sorted(sent) and times == sorted(times, reverse=True), limit
        assert ids(rows(api, key="all", limit=limit)) == sorted(sent), limit
    slow = pages(api, topic="Orders", tag="rare", budget=1)
    assert slow[0]["rows"] == [] and slow[0]["covered"] + slow[0]["left"] == sum(page["covered"] for page in slow) == 90
    assert ids(row for page in slow for row in page["rows"]) == ids(rows(api, key="all", tag="rare", budget=1)) == sorted(sent[:2])
    span = {"from": times[60], "to": times[20]}
    assert ids(rows(api, topic="Orders", limit=9, **span)) == ids(r for r in found if times[60] <= r["storeTimestamp"] <= times[20])
    assert ids(rows(api, topic="Orders", broker="broker-b", queueId=2)) == ids(
        r for r in found if (r["brokerName"], r["queueId"]) == ("broker-b", 2))
    for name in sent[5], sent[5].lower(), "k5", api.get(f"/messages/{sent[5]}")["msgId"]:
        assert ids(rows(api, key=name)) == [sent[5]] and api.get(f"/messages/{name}")["part"] == "5"

    head = slow[0]["head"]
    assert api.get("/messages", topic="Orders", since=head)["scanned"] == 0
    assert [b.mail("Orders", b"new")] == ids(rows(api, topic="Orders", since=head))
    as_many_as_rocketmq_gives = [a.mail("Orders", b"x", KEYS="all 64") for _ in range(64)]
    assert ids(rows(api, key="64", limit=64)) == as_many_as_rocketmq_gives


def check_offsets(api):
    def places(**query):
        return sorted((row["brokerName"], row["queueOffset"]) for row in rows(api, topic="Orders", queueId=1, limit=2, **query))

    assert places(minOffset=3, maxOffset=3) == [("broker-a", 3), ("broker-b", 3)]
    assert places(broker="broker-b", minOffset=2, maxOffset=6) == [("broker-b", offset) for offset in range(2, 7)]
    assert places(minOffset=1000) == [] and places(broker="broker-a", maxOffset=0) == [("broker-a", 0)]
    assert api.get("/messages", topic="Orders", queueId=1, minOffset=3, maxOffset=3)["covered"] == 2


def check_contents(server, api, a):
    order = '{"note":"%s","order":{"id":20417,"customer":"张三"}}' % ("x" * 300)
    plain, packed, gbk = (a.mail("Tickets", body, sys_flag=flag, region="east", KEYS="ticket") for body, flag in (
        (order.encode(), 0), (zlib.compress(order.encode()), COMPRESSED), (order.encode("gbk"), 0)))
    binary = a.mail("Tickets", b"\0\1", 1, ticket="T-20417")
    for body, flag in (b"\0 20417", 0), (b"no JSON", 0), (b"not zlib", COMPRESSED), (b'{"other":1}', 0), *[(b'{"order":{"id":1}}', 0)] * 30:
        a.mail("Tickets", body, 1, sys_flag=flag)
    for query, hits in (({"text": "20417"}, [plain, packed, gbk, binary]), ({"text": "张三"}, [plain, packed]),
                        ({"text": "张三", "charset": "GBK", "key": "ticket"}, [gbk]),
                        ({"field": "order.id=20417", "sql": "region = 'east'"}, [plain, packed, gbk]),
                        ({"field": "order.id=20417", "sql": "region = 'west'"}, []), ({"key": "ticket", "text": "李四"}, [])):
        assert ids(rows(api, topic="Tickets", **query)) == sorted(hits), query
    assert ids(rows(api, topic="Tickets", text="张三", whole="true")) == sorted([plain, packed])
    excerpts = {row["offsetMsgId"]: row.get("excerpt") for row in rows(api, topic="Tickets", text="20417")}
    assert excerpts.pop(binary) is excerpts.pop(gbk) is None and all(text.startswith("…") and '20417,"customer":"张三"' in text for text in excerpts.values())
    slow = pages(api, topic="Tickets", field="order.id=20417", budget=1, limit=1)
    assert len(slow) > 3 and [sum(page[key] for page in slow) for key in ("covered", "withoutField")] == [38, 1]
    assert {cause: sum(page["passedOver"][cause] for page in slow) for cause in slow[0]["passedOver"]} == {
        "binary": 2, "huge": 0, "noJson": 1, "undecodable": 1}
    for wrong in {"field": "order.id"}, {"sql": "region ="}, {"key": plain, "text": "x"}, {"minOffset": 2, "maxOffset": 1}, {"charset": "GBX"}:
        api.get("/messages", want=400, topic="Tickets", **wrong)

    viewer = server.login("viewer")
    for path in "/messages", "/dead-letters/billing/messages":
        for query in {"text": "2"}, {"field": "order.id=1"}, {"key": "ticket", "text": "2"}:
            viewer.get(path, want=403, topic="Tickets", **query)
    by_sql = rows(viewer, topic="Tickets", sql="region = 'east'")
    assert len(by_sql) == 3 and "note" not in str(by_sql)


def check_wrong_questions(api):
    assert api.get("/messages", topic="Nowhere")["why"] == "noSuchTopic" and rows(api, key="nothing") == []
    for wrong in {"topic": ""}, {"limit": 501}, {"from": 9, "to": 8}, {"next": "x"}, {"next": "broker-a:x"}, {"key": "k", "next": "x"}:
        api.get("/messages", want=400, **{"topic": "Orders"} | wrong)
    api.get("/dead-letters/" + "g" * 500, want=400)
    with socket.create_server(("127.0.0.1", 0)) as bait:
        for end in "", "/body", "/life":
            api.get(f"/messages/7F000001{bait.getsockname()[1]:08X}{0:016X}{end}", want=404)
        socket.create_connection(bait.getsockname()).sendall(b"first")
        assert bait.accept()[0].recv(5) == b"first", "the console has called the address in an id"


def check_odd_bytes(api, a, root):
    name = a.mail("Odd", HOSTILE, TAGS=HOSTILE, KEYS=HOSTILE + b" odd", **{SCRIPT.decode(): HOSTILE})
    shown, told = SCRIPT.decode() + "\ufffd" * 3, api.get(f"/messages/{name}")
    assert told["tags"] == told["properties"][SCRIPT.decode()] == shown and bytes_of(told, "part") == HOSTILE
    assert ids(rows(api, key=HOSTILE)) == ids(rows(api, topic="Odd", tag=HOSTILE)) == [name]
    assert api.get(f"/messages/{name}/life")["events"][0]["tags"] == shown
    _, headers, body = api.fetch("GET", f"/api/v1/messages/{name}/body")
    assert body == HOSTILE and "attachment" in headers["Content-Disposition"] and headers["X-Content-Type-Options"] == "nosniff"
    text = "x" + "付" * 30000
    packed = a.mail("Odd", zlib.compress(text.encode()), sys_flag=COMPRESSED)
    first = api.get(f"/messages/{packed}", partFrom=1)["part"]  # its end would be inside a character
    assert "x" + first + api.get(f"/messages/{packed}", partFrom=1 + len(first.encode()))["part"] == text

    file = os.path.join(root, "lines")
    assert value("exportMessages", "-t", "Odd", "-o", file) == {"exported": 2}
    with open(file, "r+") as lines:
        assert [json.loads(line) for line in lines] == rows(api, topic="Odd", whole="true")[::-1]
        assert value("importMessages", "-t", "Copy", "-f", file, "--dry-run") == {"importable": 2}
        assert value("importMessages", "-t", "Copy", "-f", file) == {"imported": 2}
        assert value("importMessages", "-t", "Copy", "-f", file, "-l", "2") == {"imported": 1}
        lines.write('{"bodyBase64": "?"}\n')
    assert "line 3 (nothing was sent)" in admin("importMessages", "-t", "Copy", "-f", file, want=1)
    copies = rows(api, topic="Copy", whole="true")[::-1]
    assert [bytes_of(row, "body") for row in copies] == [HOSTILE, text.encode(), text.encode()]
    assert base64.b64decode(copies[0]["propertiesBase64"], validate=True).count(HOSTILE) == 3


def check_large_bodies(api, a):
    noise = random.randbytes(65536) + b"\x80" + random.randbytes(BODY_MAX - 65537)  # a part ends as if inside a character
    sent = [a.mail("Large", body, sys_flag=flag, KEYS="large") for body, flag in (
        (b"small", 0), (noise, 0), (zlib.compress(bytes(BODY_MAX)), COMPRESSED), (zlib.compress(bytes((15 << 20) + 1)), COMPRESSED),
        (b"not zlib", COMPRESSED))]
    found = rows(api, topic="Large")[::-1]
    assert [row.get("flaw", row["size"]) for row in found] == [5, BODY_MAX, BODY_MAX, "tooLarge", "damaged"]
    assert len(json.dumps(found)) < 10000 and api.get(f"/messages/{sent[1]}/body") == noise
    for at in 0, BODY_MAX - 1, BODY_MAX + 1:
        assert bytes_of(api.get(f"/messages/{sent[1]}", partFrom=at), "part") == noise[at:at + 65536]
    for how in {}, {"key": "large"}:  # a page never holds two of the large ones
        assert [len(page["rows"]) for page in pages(api, topic="Large", whole="true", **how)] == [3, 1, 1]


def check_dead_letters(api, a):
    sent = [a.mail("Pay", f"{SECRET} {i}".encode(), TAGS="ab"[i % 2], UNIQ_KEY=f"P{i}") for i in range(4)]
    a.trace_attempt("P2", "billing", post.now())
    a.commit("audit", "Pay", 0)
    for offset in range(3):
        a.fail("billing", "Pay", offset)
    routed("%DLQ%billing")
    letters = api.get("/dead-letters/billing/messages")["rows"][::-1]
    assert ids(letters) == ids(value("dlqList", "-g", "billing"))
    assert [row["lastError"] and row["lastError"]["result"] for row in letters] == [None, None, "exception"]
    sums = api.get("/dead-letters/billing")
    assert (sums["count"], sums["firstAt"], sums["lastAt"]) == (3, letters[0]["storeTimestamp"], letters[2]["storeTimestamp"])
    assert (sums["counts"][0], sums["counts"][-1]) == (0, 3) and api.get("/dead-letters/audit")["count"] == 0
    until(lambda: [row.items() <= sums.items() for row in api.get("/dead-letters")["rows"]] == [True], "the list says the same")
    life = api.get(f"/messages/{sent[2]}/life")
    assert life == value("messageLife", "-i", sent[2])
    assert [(g["group"], g["state"], g["ahead"]) for g in life["groups"]] == [("audit", "waiting", 2), ("billing", "dead", 0)]

    def resend(want=200, **args):
        return plan(api, "resendDeadLetters", want, group="billing", **args)

    def states():
        return [row["state"] for row in api.get("/dead-letters/billing/messages")["rows"][::-1]]

    def waiting():
        return api.get("/dead-letters/billing")["unsent"]

    assert not any(row["resent"] or row["resentUnknown"] for row in letters)
    one = [letters[1]["offsetMsgId"]] * 2
    assert apply(api, resend(ids=one))["messages"] == 1
    assert (states(), waiting()) == (["waiting", "resent", "waiting"], 2)
    assert [resend(ids=one, again=again)["messages"] for again in (False, True)] == [0, 1]
    assert resend(tag="a")["messages"] == 2 and resend(ids=[])["steps"] == []
    resend(400, ids=[sent[0]])
    resend(400, tag=["a"])  # and not: all
    plan(api, "sendAgain", 400, id=letters[0]["offsetMsgId"])
    mine, yours = resend(), resend()
    a.fail("billing", "Pay", 3)  # after the previews
    done = apply(api, mine)
    assert (done["result"], done["messages"], done["undoable"]) == ("done", 2, False)
    assert apply(api, yours, want=409)["plan"]["messages"] == waiting() == 1
    assert states() == ["resent", "resent", "resent", "waiting"]
    until(lambda: api.get("/groups/billing")["deadLettersWaiting"] == 1, "the group shows the one that waits")
    apply(api, plan(api, "discardDeadLetters", group="billing"), want=403)  # That takes an admin.
    routed("%RETRY%billing")
    assert len(value("dlqResend", "-g", "billing", "-i", "all")) == 1
    assert [row["msgId"] for row in rows(api, topic="%RETRY%billing")[::-1]] == "P1 P0 P2 P3".split()
    assert ids(rows(api, topic="Pay")) == sorted(sent)


def check_all_topics(api, a):
    for topic in "Far", "Near":
        a.make(topic)
        routed(topic)
    sent = [a.mail(topic, b"a needle") for topic in ("Far", "Near", "Near", "Near")]
    for limit in 1, 2, 50:
        found, pages = [], [{"next": ""}]
        while pages[-1]["next"] is not None:
            pages.append(api.get("/messages", topic="*", text="needle", limit=limit, next=pages[-1]["next"]))
            found += pages[-1]["rows"]
        assert ids(found) == sorted(sent) and pages[-1]["complete"], (limit, found)
        assert sum(page["covered"] for page in pages[1:]) == pages[1]["covered"] + pages[1]["left"]
    api.get("/messages", 400, topic="*", text="needle", next="broker-a:1")
    assert "ends before it begins" in api.get("/messages", 400, topic="Far", to=1, **{"from": 2})["detail"]


def check_resend_at_once(api, a):
    """Two operators press the button in the same moment."""
    for offset in range(4):
        a.fail("twins", "Pay", offset)
    routed("%DLQ%twins")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda made: apply(api, made, None), [plan(api, "resendDeadLetters", group="twins") for _ in range(2)]))
    assert len(a.read_all("%RETRY%twins")) == 4


def check_sending(api, replica):
    name = api.post("/messages", {"topic": "Sent", "body": SECRET, "tag": "t", "keys": "k"})["steps"][0]["after"]
    api.post("/messages", {"topic": "Sent", "body": "x", "tag": "a\x02DELAY\x011"}, want=400)
    api.post("/messages", {"topic": "Sent", "body": "x", "queueId": 1}, want=400)
    apply(api, plan(api, "sendAgain", id=name))
    copy, original = rows(api, topic="Sent")
    assert (copy["preview"], copy["tags"], copy["keys"]) == (SECRET, "t", "k") and copy["msgId"] != original["msgId"]
    till = Post(replica.port)
    assert "held back" in plan(api, "sendAgain", 400, id=till.mail("Sent", b"later", DELAY=18))["detail"]
    till.greet("till-7", "tills", "Sent")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        got = pool.submit(till.consume_directly, "CR_THROW_EXCEPTION", SECRET)
        done = apply(api, plan(api, "deliverMessage", id=name, group="tills", client="till-7"))
    assert SECRET.encode() in got.result() and "notConsumed" in done["warnings"] and SECRET not in str(done)
    assert apply(api, plan(api, "deliverMessage", id=name, group="tills", client="gone"))["result"] == "refused"
    assert [row["action"] for row in api.get("/changes")["rows"][2:4]] == ["sendAgain", "sendMessage"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        done = pool.submit(apply, api, plan(api, "deliverMessage", id=name, group="tills", client="till-7"))
        next(body for _, body in iter(till.receive, None) if SECRET.encode() in body)
        till.close()  # dies with the message in its hands
    assert done.result()["result"] == "unknown"


def check_properties_and_delay(api):
    properties = {"region": "华东", "url": "a=b&c", "__SHARDINGKEY": "7"}
    api.post("/messages", {"topic": "Later", "body": "soon", "properties": properties, "delay": "1s"})
    api.post("/messages", {"topic": "Later", "body": "tomorrow", "delay": "1d"})
    api.post("/messages", {"topic": "Later", "body": "now", "delay": "0s"})
    found = until(lambda: len(by_body := {row["body"]: row for row in rows(api, topic="Later", whole="true")}) > 1 and by_body, "it is due")
    assert found.keys() == {"soon", "now"} and properties.items() <= found["soon"]["properties"].items()
    assert found["soon"]["storeTimestamp"] - found["soon"]["bornTimestamp"] >= 1000
    for name in "TAGS", "DELAY", "TIMER_OUT_MS", "UNIQ_KEY", "TRAN_MSG", "REAL_TOPIC", "WAIT", "LMQ_DEDUP_SCOPE":
        assert f"{name} is reserved" in plan(api, "sendMessage", 400, topic="Later", body="x", properties={name: "1"})["detail"]
    for text in "", None, {}, "a\x02DELAY\x011", "a\0b", "x" * 32767:
        assert '"mine"' in plan(api, "sendMessage", 400, topic="Later", body="x", properties={"mine": text})["detail"]
    plan(api, "sendMessage", 400, topic="Later", body="x", properties="a=b")
    for delay in 5, "soon", "-1s", "6M", "3456001s":
        assert "delay: " in plan(api, "sendMessage", 400, topic="Later", body="x", delay=delay)["detail"]
    assert plan(api, "sendMessage", topic="Later", body="x", delay="40d")["warnings"] == ["delayed"]


def check_viewers(server, root):
    viewer = server.login("viewer")
    name = ids(rows(viewer, topic="Sent"))[0]
    lists = ["/messages?topic=Sent", "/messages?key=k", f"/messages?key={name}", "/dead-letters/billing/messages?limit=9"]
    with_bodies = [*lists, *(path + "&whole=true" for path in lists), f"/messages/{name}", f"/messages/{name}/body"]
    changes = [f"/changes/{row['id']}" for row in viewer.get("/changes")["rows"]]
    for path in *with_bodies, *changes, "/changes", "/plans", f"/messages/{name}/life", "/topics/Sent/clients":
        assert SECRET not in str(viewer.get(path, want=None)), path
    stream = viewer.live(*with_bodies[-4:])
    for see in range(4):
        stream.until(bool, "an answer", see)
    stream.close()
    assert SECRET not in str(stream.values)
    viewer.post("/messages", {"topic": "Sent", "body": "x"}, want=403)

    lenient = console.Console(root, console.PORT + 1, viewerSeesBodies="true", readOnly="true", requestTimeoutMs=post.PATIENT_MS).start()
    viewer = lenient.login("viewer")
    assert all(SECRET in str(viewer.get(path)) for path in with_bodies)
    lenient.login().post("/messages", {"topic": "Sent", "body": "x"}, want=403)
    lenient.stop()


def check_dead_broker(api, replica, root):
    there, gone = (ids(rows(api, topic="Orders", broker=name)) for name in ("broker-a", "broker-b"))

    def is_partial(asked, **query):
        page = asked.get("/messages", want=None, limit=500, **query)
        return ids(page.get("rows", [])) == there and not page["complete"] and [m["broker"] for m in page["missing"]] == ["broker-b"]

    hasty = console.Console(root, console.PORT + 1, requestTimeoutMs=4000).start().login()
    replica.process.send_signal(signal.SIGSTOP)
    until(lambda: is_partial(hasty, topic="Orders"), "all but the frozen group")
    replica.kill()
    routed("Orders", 1)
    assert is_partial(api, topic="Orders") and is_partial(api, key="all")
    assert "broker-b" in api.get(f"/messages/{gone[0]}", want=502)["detail"]
    assert "copies" in api.get(f"/messages/{there[0]}/life")["unknownCodes"]


def check_returning_broker(api, slow, dead):
    """A group that comes back while a search waits for another is either searched or named."""
    freeze(slow.process)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        page = pool.submit(api.get, "/messages", topic="Orders", limit=500)
        found = pool.submit(subprocess.run, [MQADMIN, "message", "find", "Orders", "-n", NAMESRV],
                            capture_output=True, text=True, timeout=WAIT_S)
        dead.start()
        routed("Orders", 2)
        slow.process.send_signal(signal.SIGCONT)
    assert "broker-b" in str(page.result()["rows"] + page.result()["missing"])
    assert "broker-b" in found.result().stdout + found.result().stderr, found.result().stderr


def messages_and_dead_letters(root):
    replicas = post.start(root)
    a, b = (Post(replica.port) for replica in replicas)
    b.make("Orders", 3)
    for topic, queues in TOPICS.items():
        a.make(topic, queues)
    for topic in TOPICS:
        routed(topic, 2 if topic == "Orders" else 1)
    server = console.Console(root, requestTimeoutMs=post.PATIENT_MS).start()
    api = server.login("operator")
    check_paging(api, a, b)
    check_offsets(api)
    check_contents(server, api, a)
    check_wrong_questions(api)
    check_odd_bytes(api, a, root)
    check_large_bodies(api, a)
    check_dead_letters(api, a)
    check_resend_at_once(api, a)
    check_all_topics(api, a)
    check_sending(api, replicas[0])
    check_properties_and_delay(api)
    check_viewers(server, root)
    check_dead_broker(api, replicas[1], root)
    check_returning_broker(api, *replicas)
    server.stop()


if __name__ == "__main__":
    sys.exit(run([("messages_and_dead_letters", messages_and_dead_letters)]))
