"""Clusters with and without access control, and the request that makes a change the whole cluster's."""

import json
import os

from brokers import Client, code_of, until
from closed import write_secretly
from static_topics import Cluster

SHARE, STATUS, CREATE_USER, DELETE_USER, CREATE_ACL, NO_PERMISSION = 30121, 30122, 3001, 3003, 3006, 16
ANN = ("ann", "ann's long secret")
ADMIN = ("admin", "the admin's secret")


def cluster_key(path):
    return write_secretly(path, json.dumps({"accessKey": "cluster", "secretKey": os.urandom(16).hex()}))


def closed_cluster(root, names="ab", **options):
    first = write_secretly(root + "/first.json", json.dumps({"username": ADMIN[0], "password": ADMIN[1]}))
    return Cluster(root, names, key=ADMIN, authenticationEnabled="true", authorizationEnabled="true",
                   initAuthenticationUserFile=first,
                   innerClientAuthenticationCredentialsFile=cluster_key(root + "/cluster.json"), **options)


def await_confirmed(*clients):
    """A group that is killed before it has recorded its first meeting returns as a possible drill."""
    for client in clients:
        until(lambda c=client: not json.loads(c.call(STATUS)[1])["unconfirmed"], "the group knows that it is no drill")


def share(client, name, *fields):
    """Without fields it shares a deletion. Returns the members that will follow."""
    body = {"objects": [{"name": name, "fields": fields}], "delete": not fields}
    return json.loads(client.call(SHARE, body=json.dumps(body).encode())[1])["following"]


def add_ann(client, actions=("Pub",)):
    client.call(CREATE_USER, {"username": "ann"}, json.dumps({"password": ANN[1]}).encode())
    rule = {"resource": "Topic:T", "actions": actions, "decision": "Allow"}
    client.call(CREATE_ACL, {"subject": "User:ann"}, json.dumps({"policies": [{"entries": [rule]}]}).encode())


def revoke_ann(client):
    """Deletes her in the cluster while group b is away."""
    client.call(DELETE_USER, {"username": "ann"})
    assert share(client, "User:ann") == ["b"]


def send_code(replica, key, topic="T"):
    """The response code of a send, or None if the replica does not listen."""
    try:
        return code_of(Client(replica.port, key=key).put, topic, b"x")
    except OSError:
        return None
