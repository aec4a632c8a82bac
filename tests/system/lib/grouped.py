"""What the tests of group addresses share."""

import json
import re

from brokers import HEARTBEAT, SEND, Client, Refused

ROUTE, CONSUMER_LIST, IDS_CHANGED = 105, 38, 40
LEADER_ID = 2000000


def addresses(port, topic="TBW102", host="127.0.0.1"):
    """By broker id, as the server at this port tells them to RocketMQ's clients; empty when it has no route."""
    try:
        client = Client(port, host=host)
    except OSError:
        return {}
    try:
        route = client.call(ROUTE, {"topic": topic})[1].decode()
    except Refused:
        return {}
    finally:
        client.close()
    table = json.loads(re.sub(r"([{,])(\d+):", r'\1"\2":', route))["brokerDatas"][0]["brokerAddrs"]
    return {int(number): address for number, address in table.items()}


def heartbeat(client, client_id, group="readers", topic="orders"):
    consumer = {"groupName": group, "consumeType": "CONSUME_PASSIVELY", "messageModel": "CLUSTERING"}
    consumer["subscriptionDataSet"] = [{"topic": topic, "subString": "*", "subVersion": 1, "expressionType": "TAG"}]
    client.call(HEARTBEAT, body=json.dumps({"clientID": client_id, "consumerDataSet": [consumer]}).encode())


def members(client, group="readers"):
    try:
        return sorted(json.loads(client.call(CONSUMER_LIST, {"consumerGroup": group})[1])["consumerIdList"])
    except Refused:
        return []


def send(client, body, topic="orders"):
    """The fields of the answer."""
    fields = {"a": "producers", "b": topic, "c": "TBW102", "d": 1, "e": 0, "f": 0, "g": 1000, "h": 0}
    return client.call(SEND, fields | {"i": "", "j": 0, "k": "false"}, body)[0]


class Producer:
    """Sends as Java's does: over one connection, with three attempts and no pause between them."""

    def __init__(self, port, host="127.0.0.1", **options):
        self.connect = lambda: Client(port, host=host, **options)
        self.client = None
        self.acknowledged = []

    def try_send(self, body):
        """The causes of three failed attempts, or None."""
        causes = []
        for _ in range(3):
            try:
                self.client = self.client or self.connect()
                send(self.client, body)
                self.acknowledged.append(body)
                return None
            except Refused as refused:
                causes.append(refused)
            except OSError as error:
                causes.append(error)
                self.client = None
        return causes
