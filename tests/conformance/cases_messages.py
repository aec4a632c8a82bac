"""Sending, pulling, searching, delays, retries, transactions and replies."""

import base64

import catalog
from session import BROKER, CLUSTER, DAY_MS, case, now_ms
from wire import parse_message, until, write_batch


def bodies(frame):
    return [message["body"] for message in frame.messages()]


def count(frame):
    return len(frame.messages())


def position(sent):
    return int(sent.fields["msgId"][16:32], 16)


@case
def send(s):
    s.put_topic(queues=2)
    properties = {"TAGS": "t", "KEYS": "a b", "WAIT": "true", "__SHARDINGKEY": "s", "own": "\u4e2d"}
    for code in 10, 310:
        s.see(f"{code}", s.send(b"\x00\xff", properties, code, queueId=1, flag=77, sysFlag=0x301, reconsumeTimes=2))
    s.see_stored("stored", 2, queue=1)


@case
def send_makes_topic(s):
    s.see("send", s.send(queueId=-1))
    s.see("wide", s.send(topic="send_makes_wide", defaultTopicQueueNums=99, code=10))
    s.note("topics", {name: config for name, config in s.topics().items() if name.startswith("send_makes")})


@case
def send_refused(s):
    s.put_topic()
    s.put_topic("send_read_only", perm=4)
    s.see("no template", s.send(topic="send_unknown", defaultTopic="missing"))
    s.see("no such queue", s.send(queueId=1))
    s.see("read-only topic", s.send(topic="send_read_only"))
    s.see("illegal topic", s.send(topic="a b"))
    s.see("long topic", s.send(topic="t" * 128))
    s.see("system topic", s.send(topic="SCHEDULE_TOPIC_XXXX"))
    s.see("empty body", s.send(b""))
    s.see("body at the limit", s.send(b"x" * (4 << 20)))
    s.see("body over the limit", s.send(b"x" * ((4 << 20) + 1)))
    s.see("properties near the limit", s.send(properties={"own": "x" * 32000}))
    s.see("long properties", s.send(properties={"own": "x" * 33000}))


@case
def batch(s):
    s.put_topic()
    body = write_batch([(n, b"part%d" % n, {"UNIQ_KEY": f"u{n}", "TAGS": "t"}) for n in range(2)])
    s.see("320", s.send(body, code=320, batch=True))
    s.see("310", s.send(body, code=310, batch=True))
    s.see("10", s.send(body, code=10, batch=True))
    s.see("to a retry topic", s.send(body, code=320, batch=True, topic="%RETRY%batch"))
    s.see_stored("stored", 6)
    s.note("flag 1", s.send(body, batch=1).fields["msgId"].count(",") + 1)


@case
def properties(s):
    """Each property that is refused or has no effect, in a message of its own."""
    s.put_topic()
    s.put_topic("properties_refused")
    inert = catalog.names("property", "no effect")
    for name in inert:
        assert s.send(name.encode(), {name: "1"}).code == 0, name
    s.await_end(len(inert))
    for offset, name in enumerate(inert):
        s.note(f"kept {name}", s.pull(queueOffset=offset, maxMsgNums=1).messages()[0]["properties"].get(name))
    for name in catalog.names("property", "refused"):
        s.note(name, {"code": s.send(properties={name: "1"}, topic="properties_refused").code})


@case
def sent_twice(s):
    s.put_topic()
    s.see("attribute", s.put_topic("sent_once", attributes="+deduplicate=true"))
    s.note("offsets", [s.send().fields["queueOffset"] for _ in range(2)])


@case
def pull(s):
    s.fill(60)
    s.see("some", s.pull(queueOffset=3, maxMsgNums=2, maxMsgBytes=1, requestSource=0), bodies)
    s.see("lite", s.pull(361, maxMsgNums=2, sysFlag=20), bodies)
    s.see("fifty", s.pull(maxMsgNums=50), count)
    s.see("by tag", s.pull(queueOffset=54, subscription="b || c"), bodies)
    s.see("no match", s.pull(subscription="c"))
    s.see("by SQL", s.pull(queueOffset=54, subscription="TAGS = 'a'", expressionType="SQL92"), bodies)
    s.see("at the end", s.pull(queueOffset=60))
    s.see("behind the end", s.pull(queueOffset=99))
    s.see("no such topic", s.pull(topic="pull_unknown"))
    s.see("no such queue", s.pull(queueId=1))
    s.see("no subscription", s.pull(consumerGroup="pull_stranger", topic="pull", sysFlag=0, expressionType="SQL92"))
    s.see("lite topic", s.pull(liteTopic="x", maxMsgNums=1), count)
    s.pull(sysFlag=5, commitOffset=9)
    until(lambda: s.committed().fields.get("offset") == "9", "the offset that came with the pull")


@case
def pull_waits(s):
    s.put_topic()
    s.see("in vain", s.pull(sysFlag=6, suspendTimeoutMillis=1))
    answer = s.connect().begin(11, **s.pull_fields(sysFlag=6, suspendTimeoutMillis=50_000))
    s.send()
    s.see("woken", answer(), bodies)


@case
def pull_by_heartbeat(s):
    s.fill(4)
    s.broker.heartbeat("c", consumer=s.name, topic=s.name, tags="b")
    s.see("filtered", s.pull(sysFlag=0, subVersion=7), bodies)
    s.put_topic(perm=2)
    s.see("write-only topic", s.pull())
    s.put_topic()
    s.put_group(consumeEnable=False)
    s.see("paused group", s.pull())


@case
def search(s):
    s.fill(70)
    query = {"topic": s.name, "key": "u69", "maxNum": 32, "beginTimestamp": 0, "endTimestamp": now_ms() + DAY_MS}
    until(lambda: s.ask(12, **query, _UNIQUE_KEY_QUERY=True).code == 0, "the index has the last message")
    (found,) = s.see_messages("unique key", s.ask(12, **query, _UNIQUE_KEY_QUERY=True))
    s.see_messages("position", s.ask(33, topic=s.name, offset=found["commitLogOffset"]))
    s.see("no such position", s.ask(33, topic=s.name, offset=1 << 40))
    s.see("index U", s.ask(12, **query, indexType="U"), bodies)
    s.see("index T", s.ask(12, **query | {"key": "a"}, indexType="T"), count)
    s.see("last key", s.ask(12, **query, lastKey="x"), count)
    s.see("newest", s.ask(12, **query | {"key": "k", "maxNum": 2}, indexType="K"), bodies)
    s.see("all", s.ask(12, **query | {"key": "k", "maxNum": 999}), count)
    s.see("no such key", s.ask(12, **query | {"key": "missing"}))
    s.see("backwards", s.ask(12, **query | {"beginTimestamp": now_ms() + 2 * DAY_MS}))


@case
def delay_level(s):
    s.put_topic()
    s.see_parked("send", s.send(properties={"DELAY": 2}))
    s.see_stored("stored", 1)
    until(lambda: s.ask(45).json()["offsetTable"].get("2") == 1, "the offset of the level")


@case
def timers(s):
    s.put_topic(queues=4)
    for queue, (name, value) in enumerate({"DELAY_SEC": 2, "DELAY_MS": 2000, "DELIVER_MS": 1}.items()):
        s.send(properties={f"TIMER_{name}": value}, queueId=queue)
    for queue, label in enumerate(("seconds", "milliseconds", "in the past")):
        s.see_stored(label, 1, queue=queue)
    s.see_parked("in ten days", s.send(properties={"TIMER_DELIVER_MS": now_ms() + 10 * DAY_MS}, queueId=3))
    s.see("in a year", s.send(properties={"TIMER_DELAY_SEC": 365 * 86400}))
    s.see("no number", s.send(properties={"TIMER_DELAY_MS": "soon"}))


@case
def recall(s):
    s.put_topic()
    handle = s.see_parked("send", s.send(properties={"TIMER_DELAY_SEC": 3600}, code=10)).fields.get("recallHandle", "none")
    fields = {"producerGroup": s.name, "topic": s.name}
    s.see("once", s.ask(370, **fields, recallHandle=handle))
    s.see("again", s.ask(370, **fields, recallHandle=handle))
    s.see("damaged", s.ask(370, **fields, recallHandle="AAAA"))
    made_up = base64.urlsafe_b64encode(f"v1 {s.name} {BROKER} {now_ms() + DAY_MS} other".encode()).decode()
    s.see("five words", s.ask(370, **fields, recallHandle=made_up))


@case
def send_back(s):
    s.fill(1)
    back = {"group": s.name, "originMsgId": "u0", "originTopic": s.name, "unitMode": False, "maxReconsumeTimes": 1}
    s.see("first", s.ask(36, **back, offset=s.pull().messages()[0]["commitLogOffset"], delayLevel=0))
    (retry,) = s.see_stored("retry", 1, "%RETRY%send_back")
    s.see("second", s.ask(36, **back, offset=retry["commitLogOffset"], delayLevel=0))
    s.see("given up", s.ask(36, **back, offset=s.pull().messages()[0]["commitLogOffset"], delayLevel=-1))
    s.see("sent", s.send(properties={"RETRY_TOPIC": s.name}, topic="%RETRY%send_back", reconsumeTimes=3, maxReconsumeTimes=2))
    s.see_stored("dead letters", 3, "%DLQ%send_back")
    s.note("topics", {name: config for name, config in s.topics().items() if name.endswith("%send_back")})
    s.see("no such message", s.ask(36, **back, offset=1 << 40, delayLevel=0))


@case
def check_back(s):
    """It must come before any decision: after one, RocketMQ holds its questions back until the next one."""
    s.put_topic()
    s.broker.heartbeat("p", producer=s.name)
    s.send(b"half", {"TRAN_MSG": "true", "PGROUP": s.name}, sysFlag=4, bornTimestamp=now_ms())
    question = s.broker.pushed(39)
    half = parse_message(question.body)
    s.note("question", {"fields": question.fields, "body": {key: half[key] for key in ("topic", "queueId", "body")}})
    place = {key: question.fields[key] for key in ("tranStateTableOffset", "commitLogOffset")}
    s.broker.tell(37, **place, producerGroup=s.name, msgId="unique", commitOrRollback=8, fromTransactionCheck=True)
    s.await_end(1)
    s.see("stored", s.pull(), bodies)


def send_half(s, body):
    properties = {"TRAN_MSG": "true", "PGROUP": s.name, "CHECK_IMMUNITY_TIME_IN_SECONDS": 600}
    return s.send(body, properties, sysFlag=4, bornTimestamp=now_ms())


def decision(s, sent, outcome):
    fields = {"topic": s.name, "producerGroup": s.name, "msgId": "unique", "transactionId": "unique"}
    fields |= {"tranStateTableOffset": sent.fields["queueOffset"], "commitLogOffset": position(sent)}
    return fields | {"commitOrRollback": outcome, "fromTransactionCheck": False}


@case
def transaction(s):
    s.put_topic()
    dropped, kept = s.see_parked("half", send_half(s, b"dropped")), send_half(s, b"kept")
    s.see("rollback", s.ask(37, **decision(s, dropped, 12)))
    s.see("commit", s.ask(37, **decision(s, kept, 8)))
    s.see_stored("stored", 1)
    s.see("commit again", s.ask(37, **decision(s, kept, 8)))
    s.send(b"plain")
    until(lambda: "plain" in bodies(s.pull()), "the message behind the second commit")
    s.note("after a second commit", bodies(s.pull()).count("kept"))
    s.see("commit after rollback", s.ask(37, **decision(s, dropped, 8)))
    s.see("other group", s.ask(37, **decision(s, send_half(s, b"other"), 8) | {"producerGroup": "other"}))


@case
def request_reply(s):
    asker = s.connect()
    asker.heartbeat("asker", producer=s.name)
    properties = {"MSG_TYPE": "reply", "CORRELATION_ID": "c1", "REPLY_TO_CLIENT": "asker", "TTL": 60_000}
    fields = s.send_fields(properties, topic=f"{CLUSTER}_REPLY_TOPIC")
    for code, form in (324, fields), (325, dict(zip("abcdefghijklm", fields.values(), strict=True))):
        answer = s.broker.begin(code, b"pong", **form)
        reply = asker.pushed(326)
        asker.reply(reply)
        pushed = dict(entry.split("\x01") for entry in reply.fields["properties"].split("\x02") if entry)
        s.note(f"{code} pushed", {"fields": reply.fields | {"properties": pushed}, "body": reply.body.decode()})
        s.see(f"{code}", answer())
    s.see("nobody waits", s.send(b"pong", properties | {"REPLY_TO_CLIENT": "gone"}, 324, topic=f"{CLUSTER}_REPLY_TOPIC"))
