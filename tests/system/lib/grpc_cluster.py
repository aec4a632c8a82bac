"""Brokers with gRPC ports for tests, and their topics, groups and users."""

import hmac
import json
import os

from brokers import OFFSET_PUT, STEADY, Group

PUT_TOPIC, PUT_GROUP, CREATE_USER, CREATE_ACL = 17, 200, 3001, 3006
SECRET = os.urandom(12).hex()
RENEWED = {5: None, 6: True}  # The fields of a push consumer's receive.


def start(root, count=1, **settings):
    group = Group(root, count, **STEADY | settings)
    for replica in group.replicas:
        replica.settings["grpcServerPort"] = replica.port + 5
    return group, group.start()


def create(replica, name, topic_type="NORMAL", **config):
    """Makes a topic with two queues, and a group of the same name that begins at their start."""
    client = replica.client()
    queues = {"readQueueNums": 2, "writeQueueNums": 2}
    client.call(PUT_TOPIC, queues | {"topic": name, "perm": 6, "attributes": f"+message.type={topic_type}"})
    client.call(PUT_GROUP, body=json.dumps({"groupName": name} | config).encode())
    for queue in range(2):
        client.call(OFFSET_PUT, {"consumerGroup": name, "topic": name, "queueId": queue, "commitOffset": 0})
    client.close()


def signed(user):
    date = "20240102T030405Z"
    signature = hmac.new(SECRET.encode(), date.encode(), "sha1").hexdigest()
    return {"x-mq-date-time": date, "authorization": f"MQv2-HMAC-SHA1 Credential={user}, Signature={signature}"}


def add_user(replica, name, *resources, **conditions):
    admin = replica.client()
    admin.call(CREATE_USER, {"username": name}, json.dumps({"username": name, "password": SECRET, "userType": "Normal"}).encode())
    entries = [{"resource": resource, "actions": ["Pub", "Sub"], "decision": "Allow"} | conditions for resource in resources]
    acl = {"subject": f"User:{name}", "policies": [{"policyType": "Custom", "entries": entries}]}
    admin.call(CREATE_ACL, {"subject": acl["subject"]}, json.dumps(acl).encode())
