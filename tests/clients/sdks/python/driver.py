"""Makes one call of the Python SDK for each line of input. ../README.md describes the lines."""

import itertools
import json
import os
import sys
import threading
from concurrent.futures import Future

import rocketmq
from rocketmq.grpc_protocol import FilterType
from rocketmq.v5.util import Misc

# Without this, the SDK finds its own address with a socket to a public host. The assertion catches a renamed field.
assert Misc._Misc__LOCAL_IP is None
Misc._Misc__LOCAL_IP = "127.0.0.1"

MESSAGE_FIELDS = {"tag": "tag", "messageGroup": "message_group", "liteTopic": "lite_topic", "priority": "priority",
                  "deliverAt": "delivery_timestamp"}
clients, messages, verdicts, refs, output = {}, {}, {}, itertools.count(1), threading.Lock()


def write(**line):
    with output:
        print(json.dumps(line), flush=True)


def view(m):
    ref = next(refs)
    messages[ref] = m
    return {"ref": ref, "id": m.message_id, "topic": m.topic, "body": m.body.decode(), "tag": m.tag, "keys": list(m.keys),
            "properties": m.properties, "messageGroup": m.message_group, "liteTopic": m.lite_topic, "attempt": m.delivery_attempt}


class Callbacks(rocketmq.MessageListener, rocketmq.TransactionChecker):
    def __init__(self, client):
        self.client = client

    def ask(self, message):
        shown = view(message)
        verdict = verdicts[shown["ref"]] = Future()
        write(client=self.client, message=shown)
        return verdict.result()

    def consume(self, message):
        return rocketmq.ConsumeResult[self.ask(message)]

    def check(self, message):
        return rocketmq.TransactionResolution.Value(self.ask(message))


def create(r):
    config = rocketmq.ClientConfiguration(r["endpoints"], rocketmq.Credentials(r.get("accessKey"), r.get("secret")))
    topic, callbacks = r["topic"], Callbacks(r["client"])
    if r["op"] == "producer":
        return rocketmq.Producer(config, [topic], callbacks)
    filters = {topic: rocketmq.FilterExpression(r["filter"], FilterType.SQL if r.get("sql") else FilterType.TAG)}
    if r["op"] == "simple" and r.get("lite"):
        return rocketmq.LiteSimpleConsumer(topic, config, r["group"], r["seconds"])
    if r["op"] == "simple":
        return rocketmq.SimpleConsumer(config, r["group"], filters, r["seconds"])
    if r.get("lite"):
        return rocketmq.LitePushConsumer(config, r["group"], topic, callbacks)
    return rocketmq.PushConsumer(config, r["group"], callbacks, filters)


def send(producer, r):
    m = rocketmq.Message()
    m.topic, m.body = r["topic"], r["body"].encode()
    for key in r["keys"]:
        m.keys = key  # Each assignment adds one.
    for name, value in r["properties"].items():
        m.add_property(name, value)
    for field in MESSAGE_FIELDS.keys() & r.keys():
        setattr(m, MESSAGE_FIELDS[field], r[field])
    transaction = producer.begin_transaction() if "transaction" in r else None
    receipt = producer.send(m, transaction)
    if r.get("transaction") == "COMMIT":
        transaction.commit()
    if r.get("transaction") == "ROLLBACK":
        transaction.rollback()
    return {"id": receipt.message_id, "handle": receipt.recall_handle}


def call(r):
    client = clients.get(r["client"])
    match r["op"]:
        case "producer" | "simple" | "push":
            clients[r["client"]] = create(r)
            clients[r["client"]].startup()
        case "send":
            return send(client, r)
        case "recall":
            client.recall_message(r["topic"], r["handle"])
        case "receive":
            return [view(m) for m in client.receive(r["count"], r["seconds"]) or []]
        case "ack":
            client.ack(messages[r["ref"]])
        case "change":
            client.change_invisible_duration(messages[r["ref"]], r["seconds"])
        case "subscribe":
            client.subscribe_lite(r["liteTopic"])
        case "verdict":
            verdicts.pop(r["ref"]).set_result(r["verdict"])
        case unknown:
            raise ValueError(f"unknown operation {unknown}")
    return True


def answer(r):
    try:
        write(id=r["id"], result=call(r))
    except Exception as error:
        write(id=r["id"], error=f"{type(error).__name__}: {error}")


for line in sys.stdin:
    threading.Thread(target=answer, args=(json.loads(line),)).start()
os._exit(0)
