"""mqadmin on a cluster with static topics."""

import json
import subprocess

from brokers import OFFSET_PUT, Client
from mqadmin import MQADMIN, NAMESRV, NAMESRV_PORT, WAIT_S, admin

TOPIC_PUT, ROUTE, STATUS = 17, 105, 30100
CLUSTER = "DefaultCluster"
STILL_WAITS = 3


def owners(cluster, topic="T"):
    """The owner of each logical queue, as one letter each; ? if it has none."""
    found, total = {}, 0
    for name, group in cluster.groups.items():
        mapping = ((cluster.config(name, topic) if group.running() else None) or {}).get("mappingDetail") or {}
        total = max(total, mapping.get("totalQueues", 0))
        for queue, chain in mapping.get("hostedQueues", {}).items():
            if chain[-1]["bname"] == name and chain[-1]["logicOffset"] >= 0:
                found[int(queue)] = name
    return "".join(found.get(queue, "?") for queue in range(total))


def create(queues, groups, topic="T"):
    admin("updateStaticTopic", "-t", topic, "-qn", str(queues), "-b", ",".join(groups))


def ordinary(cluster, topic, groups, **fields):
    for name in groups:
        cluster.at(name).call(TOPIC_PUT, {"topic": topic, "readQueueNums": 1, "writeQueueNums": 1, "force": "true"} | fields)


def commit(cluster, name, topic, offset, group="g"):
    cluster.at(name).call(OFFSET_PUT, {"topic": topic, "queueId": 0, "consumerGroup": group, "commitOffset": offset})


def phase(cluster, name):
    return json.loads(cluster.at(name).call(STATUS)[1])["phase"]


def writable(topic):
    """The groups to which the route sends producers."""
    route = json.loads(Client(NAMESRV_PORT).call(ROUTE, {"topic": topic, "acceptStandardJsonOnly": "true"})[1])
    return "".join(sorted(queues["brokerName"] for queues in route["queueDatas"] if queues["perm"] & 2))


def output(*args):
    """(exit status, stdout)"""
    done = subprocess.run([MQADMIN, *args, "-n", NAMESRV], capture_output=True, text=True, timeout=WAIT_S, check=False)
    assert done.returncode != 1, (args, done.stderr)
    return done.returncode, done.stdout


def waits(name, *options):
    """Goes on with a retirement as far as it can, and returns {(code, topic, consumer group): count} of what is left."""
    status, text = output("retireGroup", "-g", name, "-r", "0", "-w", "0", "--json", *options)
    notes = json.loads(text)["outlook"]["notes"]
    left = {(note["code"], note["topic"], note["group"]): note["count"] for note in notes if note["waits"]}
    assert status == (STILL_WAITS if left else 0), (status, text)
    return left


def findings():
    return output("doctor")[1]
