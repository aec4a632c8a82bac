"""The console's messages and dead letters at a broker of RocketMQ, whose nameserver is NAMESRV_ADDR: with-rocketmq.sh."""

import json
import os
import sys

import console
import mqadmin
import post
from brokers import run, until

TOPIC, GROUP, COUNT = "ConsoleMessages", "console-payers", 150


def messages_at_rocketmq(root):
    mqadmin.NAMESRV = os.environ["NAMESRV_ADDR"]
    mqadmin.NAMESRV_PORT = int(mqadmin.NAMESRV.split(":")[1])
    shop = post.Post(int(os.environ["BROKER_PORT"]))
    shop.make(TOPIC)
    sent = [shop.mail(TOPIC, b"%d" % i, KEYS=f"all k{i}") for i in range(COUNT)]
    post.routed(TOPIC)
    api = console.Console(root, requestTimeoutMs=post.PATIENT_MS).start().login()

    def found(**query):
        return [row["offsetMsgId"] for row in api.get("/messages", limit=500, **query)["rows"]][::-1]

    def apply(action, **args):
        done = api.post(f"/plans/{api.post('/plans', {'action': action, 'args': args})['id']}/apply")
        assert done["result"] == "done", done
        return done

    until(lambda: found(topic=TOPIC) == sent, "all are in their queue")
    assert found(key=sent[7]) == found(key="k7") == [sent[7]]
    assert api.get("/messages", topic=TOPIC, key="all")["why"] == "capped"
    stored = api.get(f"/messages/{sent[70]}")["storeTimestamp"]
    assert sent[70] in found(topic=TOPIC, to=stored, **{"from": stored})

    def searched(*options):
        lines = mqadmin.admin("message", "find", TOPIC, "--json", *options).splitlines()
        return [json.loads(line)["offsetMsgId"] for line in lines][::-1]

    assert searched("ALL K") == sent and searched("k149") == searched("--key", "k149") == searched("--id", sent[149]) == sent[149:]
    assert "incomplete" in mqadmin.admin("message", "find", TOPIC, "--key", "all", want=1)

    shop.commit("console-idlers", TOPIC, 1)
    shop.fail(GROUP, TOPIC, 7)
    post.routed("%DLQ%" + GROUP)
    until(lambda: [row["unsent"] for row in api.get("/dead-letters", q=GROUP)["rows"]] == [1], "the dead letter")
    assert api.get(f"/dead-letters/{GROUP}")["counts"][-1] == 1
    life = api.get(f"/messages/{sent[7]}/life")
    assert [(g["state"], g["ahead"]) for g in life["groups"]] == [("waiting", 6), ("dead", 0)], life
    apply("resendDeadLetters", group=GROUP)
    until(lambda: len(found(topic="%RETRY%" + GROUP)) == 1, "it is back")
    assert api.get(f"/dead-letters/{GROUP}/messages")["rows"][0]["resent"]
    assert api.get(f"/messages/{apply('sendAgain', id=sent[7])['steps'][0]['after']}/body") == b"7"


sys.exit(run([("messages_at_rocketmq", messages_at_rocketmq)]))
