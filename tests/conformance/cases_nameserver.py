"""Routes, lists, key-value settings and the registration of brokers."""

import json
import zlib

from session import BROKER, CLUSTER, case
from wire import until


@case
def routes(s):
    ask = s.nameserver.ask_if_defined
    s.put_topic(queues=2)
    until(lambda: ask(105, topic=s.name).code == 0, "the route")
    s.see("route", ask(105, topic=s.name, acceptStandardJsonOnly=True))
    s.see("no such topic", ask(105, topic="routes_unknown"))
    s.see("zone", ask(105, topic=s.name, __ZONE_MODE=True, __ZONE_NAME="east"))
    s.see("cluster", ask(106))
    s.see("members", ask(901, clusterName=CLUSTER, brokerName=BROKER))
    s.see("topics", ask(206), lambda f: s.name in f.json()["topicList"])
    s.see("topics of the cluster", ask(224, cluster=CLUSTER), lambda f: s.name in f.json()["topicList"])
    s.see("system topics", ask(304))
    s.see("route at the broker", s.ask(105, topic=s.name))


@case
def key_values(s):
    ask = s.nameserver.ask_if_defined
    s.see("put", ask(100, namespace="n", key="k", value="v"))
    s.see("get", ask(101, namespace="n", key="k"))
    s.see("list", ask(219, namespace="n"))
    s.see("delete", ask(102, namespace="n", key="k"))
    s.see("deleted", ask(101, namespace="n", key="k"))
    s.see("change a setting", ask(318, b"orderMessageEnable=true"))
    s.see("settings", ask(319), lambda f: "orderMessageEnable=true" in f.body.decode())


@case
def registration(s):
    """The case plays a broker of RocketMQ. Nobody connects to the addresses that it gives."""
    ask = s.nameserver.ask_if_defined
    version = {"counter": 1, "timestamp": 1, "stateVersion": 0}
    topic = {"readQueueNums": 2, "writeQueueNums": 2, "perm": 6, "topicFilterType": "SINGLE_TAG", "order": False}
    table = {f"unit{flag}": topic | {"topicName": f"unit{flag}", "topicSysFlag": flag} for flag in range(4)}
    body = json.dumps({"topicConfigSerializeWrapper": {"dataVersion": version, "topicConfigTable": table}}).encode()
    address = f"127.0.0.1:{s.server.port - 2}"
    broker = {"clusterName": "other", "brokerName": "broker-b", "brokerAddr": address, "brokerId": 0}
    more = {"haServerAddr": address, "compressed": False, "heartbeatTimeoutMillis": 600_000}
    s.see("wrong checksum", ask(103, body, **broker, **more, bodyCrc32=1))
    s.see("master", ask(103, body, **broker, **more, bodyCrc32=zlib.crc32(body) & 0x7FFFFFFF))
    slave = broker | {"brokerId": 1, "brokerAddr": f"127.0.0.1:{s.server.port + 1}"}
    slave_connection = s.connect(s.server.nameserver_port)
    s.see("slave", slave_connection.ask(103, body, **slave, **more, bodyCrc32=0))
    s.see("heartbeat", ask(904, **broker))
    s.see("same version", ask(322, version, **broker))
    s.see("other version", ask(322, version | {"counter": 2}, **broker), lambda f: f.json()["timestamp"])
    for code in 311, 312, 313:
        s.see(f"{code}", ask(code), lambda f: [name for name in f.json()["topicList"] if name.startswith("unit")])
    s.see("wipe", ask(205, brokerName="broker-b"))
    s.see("read-only", ask(105, topic="unit0"))
    s.see("add", ask(327, brokerName="broker-b"))
    queues = {"brokerName": "broker-b", "readQueueNums": 3, "writeQueueNums": 3, "perm": 6, "topicSysFlag": 0}
    s.see("register a topic", ask(217, {"queueDatas": [queues], "brokerDatas": []}, topic="unit9"))
    s.see("registered", ask(105, topic="unit9"))
    s.see("delete a topic", ask(216, topic="unit0", clusterName="other"))
    s.see("deleted", ask(105, topic="unit0"))
    s.see("slave leaves", slave_connection.ask(104, **slave))
    s.see("master leaves", ask(104, **broker))
    until(lambda: ask(105, topic="unit1").code == 17, "the route is gone")
