"""Offsets, members of groups, queue locks, and what operators ask about them."""

from session import BROKER, DAY_MS, case, now_ms
from wire import until


@case
def offsets(s):
    s.fill(3)
    s.see("unknown group", s.commit(1, consumerGroup="offsets_unknown"))
    s.put_group()
    s.see("none", s.committed())
    s.see("none, and no zero", s.committed(setZeroIfNotFound=False))
    s.see("commit", s.commit(2))
    s.see("committed", s.committed())
    s.see("all", s.ask(43), lambda f: f.json()["offsetTable"]["offsets@offsets"])
    s.see("behind the end", s.commit(99))
    s.see("no such topic", s.commit(0, topic="offsets_unknown"))
    s.see("illegal group", s.commit(1, consumerGroup="a b"))
    s.put_topic("offsets_empty")
    s.see("empty queue", s.committed(topic="offsets_empty"))


@case
def bounds(s):
    s.fill(3)
    queue = {"topic": s.name, "queueId": 0}
    s.see("largest", s.ask(30, **queue, committed=True))
    s.see("smallest", s.ask(31, **queue))
    s.see("earliest", s.ask(32, **queue))
    s.see("no such topic", s.ask(30, topic="bounds_unknown", queueId=0))
    for boundary in "LOWER", "UPPER":
        s.see(f"{boundary} before all", s.ask(29, **queue, timestamp=1, boundaryType=boundary))
        s.see(f"{boundary} after all", s.ask(29, **queue, timestamp=now_ms() + DAY_MS, boundaryType=boundary))
    s.see("lite topic", s.ask(29, **queue, timestamp=1, liteTopic="x"))


@case
def reset(s):
    s.fill(3)
    s.put_group()
    s.commit(3)
    s.see("clone", s.ask(314, srcGroup=s.name, destGroup="reset_clone", topic=s.name, offline=True))
    s.see("cloned", s.committed(consumerGroup="reset_clone"))
    s.see("by time", s.ask(222, topic=s.name, group=s.name, timestamp=1, isForce=True, queueId=-1))
    s.see("after by time", s.committed())
    s.see("one queue", s.ask(222, topic=s.name, group=s.name, timestamp=0, isForce=True, queueId=0, offset=2))
    s.see("after one queue", s.committed())


@case
def members(s):
    s.put_topic(queues=4)
    first, second = s.connect(), s.connect()
    s.see("nobody", s.ask(38, consumerGroup=s.name))
    s.see("heartbeat", first.heartbeat("c1", producer=s.name, consumer=s.name, topic=s.name, tags="a"))
    s.see("connections", s.ask(203, consumerGroup=s.name))
    s.see("subscription", s.ask(345, group=s.name, topic=s.name))
    s.see("producers", s.ask(204, producerGroup=s.name))
    s.see("all producers", s.ask(328), lambda f: f.json()["data"][s.name])
    second.heartbeat("c2", consumer=s.name, topic=s.name, tags="a")
    s.note("notice", first.pushed(40).fields)
    s.see("two", s.ask(38, consumerGroup=s.name))
    s.see("leave", first.ask(35, clientID="c1", consumerGroup=s.name, producerGroup=s.name))
    s.see("one", s.ask(38, consumerGroup=s.name))
    s.see("no producers", s.ask(204, producerGroup=s.name))
    s.see("not online", s.ask(203, consumerGroup="members_unknown"))
    s.note("retry topic", until(lambda: s.topics().get("%RETRY%members"), "the retry topic"))


@case
def names_of_clients(s):
    s.put_topic()
    for label, client, group in ("long id", "c" * 1000, "names_id"), ("long group", "c", "g" * 200), ("illegal", "c", "a b"):
        s.see(label, s.connect().heartbeat(client, consumer=group, topic=s.name))
        s.see(f"{label} listed", s.ask(38, consumerGroup=group), lambda f: len(f.json()["consumerIdList"]))
    s.note("long id shown", s.ask(203, consumerGroup="names_id").json()["connectionSet"][0]["clientId"] == "c" * 1000)
    s.see("very long id", s.connect().heartbeat("c" * 4097, producer=s.name))
    s.see("long producer group", s.connect().heartbeat("c", producer="p" * 256))


@case
def assignment(s):
    s.put_topic(queues=4)
    until(lambda: s.nameserver.ask(105, topic=s.name).code == 0, "the route")
    for client in "c1", "c2":
        s.connect().heartbeat(client, consumer=s.name, topic=s.name)
    mode = {"topic": s.name, "consumerGroup": s.name, "popShareQueueNum": 0}
    s.see("mode PULL", s.ask(401, mode | {"mode": "PULL"}))

    def assigned(frame):
        return {a["messageQueue"]["queueId"]: a for a in frame.json().get("messageQueueAssignments") or []}

    for strategy in "AVG", "AVG_BY_CIRCLE", "unknown":
        ask = {"topic": s.name, "consumerGroup": s.name, "clientId": "c2", "messageModel": "CLUSTERING"}
        s.see(strategy, s.ask(400, ask | {"strategyName": strategy}), assigned)
    s.see("mode POP", s.ask(401, mode | {"mode": "POP"}))


@case
def subscription_check(s):
    for label, kind, text in ("tags", "TAG", "a || b"), ("SQL", "SQL92", "a > 1"), ("wrong SQL", "SQL92", "a >"):
        subscription = {"topic": s.name, "expressionType": kind, "subString": text}
        s.see(label, s.ask(46, {"clientId": "c", "group": s.name, "subscriptionData": subscription}))


@case
def locks(s):
    s.put_topic()

    def locking(client):
        return {"consumerGroup": s.name, "clientId": client, "mqSet": [{"topic": s.name, "brokerName": BROKER, "queueId": 0}]}

    s.see("free", s.ask(41, locking("c1")))
    s.see("renewed", s.ask(41, locking("c1")))
    s.see("released by another", s.ask(42, locking("c2")))
    s.see("taken", s.ask(41, locking("c2")))
    s.see("released", s.ask(42, locking("c1")))
    s.see("free again", s.ask(41, locking("c2")))
    s.put_topic(queues=1025)
    many = locking("c2") | {"mqSet": [{"topic": s.name, "brokerName": BROKER, "queueId": n} for n in range(1025)]}
    s.see("many", s.ask(41, many), lambda f: len(f.json()["lockOKMQSet"]))


@case
def statistics(s):
    s.fill(3)
    s.put_topic("statistics_other")
    s.put_group()
    s.commit(2)
    s.see("topic", s.ask(202, topic=s.name))
    s.see("no such topic", s.ask(202, topic="statistics_unknown"))
    s.see("group", s.ask(208, consumerGroup=s.name))
    s.see("group on a topic", s.ask(208, consumerGroup=s.name, topic="statistics_other"))
    s.see("group on a list", s.ask(208, consumerGroup=s.name, topicList="statistics_other;statistics;"))
    s.see("all groups", s.ask(317, isOrder=False), lambda f: [g for g in f.json()["consumeStatsList"] if s.name in g])
    s.see("groups of the topic", s.ask(300, topic=s.name))
    s.see("topics of the group", s.ask(343, group=s.name))
    s.see("time spans", s.ask(303, topic=s.name, group=s.name))
    s.see("index rows", s.ask(321, topic=s.name, queueId=0, index=1, count=1, consumerGroup=s.name))
    rates = s.ask(315, statsName="TOPIC_PUT_NUMS", statsKey=s.name)
    s.see("rates", rates, lambda f: {span: list(figures) for span, figures in f.json().items()})


@case
def questions_to_consumers(s):
    s.fill(1)
    consumer = s.connect()
    consumer.heartbeat("c", consumer=s.name, topic=s.name)
    message = s.pull().messages()[0]
    offset_id = f"7F000001{s.server.port:08X}{message['commitLogOffset']:016X}"
    member = {"consumerGroup": s.name, "clientId": "c"}
    for code, pushed, fields, body in (
        (307, 307, member | {"jstackEnable": True}, {"jstack": "text"}),
        (309, 309, member | {"msgId": offset_id, "brokerName": BROKER, "topic": s.name}, {"consumeResult": "CR_SUCCESS"}),
        (223, 221, {"topic": s.name, "group": s.name, "clientAddr": "c"}, {"messageQueueTable": {}}),
    ):
        answer = s.broker.begin(code, **fields)
        question = consumer.pushed(pushed)
        consumer.reply(question, body)
        s.note(f"{code} pushed", question.fields)
        s.see(f"{code}", answer())
    s.see("not online", s.ask(307, consumerGroup=s.name, clientId="gone", jstackEnable=False))
