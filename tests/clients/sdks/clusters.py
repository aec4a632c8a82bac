"""The servers that the jobs run against. Topics and groups are made over remoting, which all of them speak."""

import atexit
import contextlib
import itertools
import json
import os
import sys
import tempfile
import time

from drivers import HERE

sys.path.insert(0, str(HERE.parents[1] / "system/lib"))
import brokers
import launcher
from certificates import Authority
from closed import PUT_TOPIC, ROUTE, Closed, Daemon, answers
from dev_broker import DevBroker
from proxies import nginx, start_proxy

PUT_GROUP = 200
ports = itertools.count(10000, 100)  # Each group takes 100 ports, below those that the kernel lends.


def until(condition, what, wait_s=brokers.WAIT_S):
    """Returns the first true answer. It asks less often than brokers.until, because a hundred jobs wait at once."""
    deadline, pause_s = time.monotonic() + wait_s, 0.02
    while not (answer := condition()):
        assert time.monotonic() < deadline, f"not within {wait_s} s: {what}"
        time.sleep(pause_s)
        pause_s = min(2 * pause_s, 0.5)
    return answer


def start_apache(server):
    atexit.register(server.kill)
    server.start()


class Servers:
    """Subclasses set `addresses` (gRPC), `namesrv_port` and `masters()`, the remoting ports of the leaders."""

    key = None

    def addresses_for(self, _sdk):
        return self.addresses

    def call(self, port, *request):
        with contextlib.closing(brokers.Client(port, key=self.key)) as client:
            return client.call(*request)

    def add_topic(self, name, kind, queues):
        masters = self.masters()
        for port in masters:
            self.call(port, PUT_TOPIC, {"topic": name, "defaultTopic": "TBW102", "readQueueNums": queues, "perm": 6,
                                        "writeQueueNums": queues, "topicFilterType": "SINGLE_TAG", "order": "false",
                                        "attributes": f"+message.type={kind}"})

        def routed():
            route = answers(self.call, self.namesrv_port, ROUTE, {"topic": name})
            return route and route[1].count(b'"readQueueNums"') == len(masters)

        until(routed, f"the nameserver knows {name}")

    def add_group(self, name, **config):
        for port in self.masters():
            self.call(port, PUT_GROUP, {}, json.dumps({"groupName": name, **config}).encode())

    def start_apache_proxy(self, logs):
        port = next(ports)
        self.addresses = [f"127.0.0.1:{port}"]
        start_apache(launcher.small_proxy(logs, "apache-proxy", port, f"127.0.0.1:{self.namesrv_port}"))


class LedgerMQ(Servers):
    """A nameserver and broker groups, with default settings but for `settings` and the patience of elections."""

    def __init__(self, logs, groups=1, replicas=3, **settings):
        root, self.groups, self.addresses = tempfile.mkdtemp(dir=logs, prefix="cluster-"), [], []
        namesrv = Daemon(root, "mqnamesrv", next(ports) + 1, kvConfigPath=f"{root}/kv.json").start()
        self.namesrv_port = namesrv.port
        for number in range(groups):
            port = next(ports)
            os.mkdir(f"{root}/g{number}")
            group = brokers.Group(f"{root}/g{number}", replicas, port=port, peer_port=port + 80, brokerName=f"broker-{number}",
                                  namesrvAddr=namesrv.address, **brokers.STEADY | settings)
            for replica in group.replicas:
                replica.settings["grpcServerPort"] = replica.port + 5
                self.addresses.append(f"127.0.0.1:{replica.port + 5}")
            self.groups.append(group)
            group.start()
        self.masters()

    def masters(self):
        return [group.wait().port for group in self.groups]


class Dev(Servers):
    """`mqbroker --dev`, on which nobody defines a topic or group."""

    JOBS = ("consumer_first", "sizes", "fifo_simple", "delay", "transactions", "priority", "lite_push", "lite_simple")

    def __init__(self, logs):
        self.addresses = [DevBroker(logs).endpoint]

    def add_topic(self, name, kind, queues):
        pass

    def add_group(self, name, **config):
        pass


class Secured(Servers):
    """One broker that wants credentials, and creates no topics by itself."""

    def __init__(self, logs):
        port = next(ports)
        self.closed = Closed(tempfile.mkdtemp(dir=logs, prefix="secured-"), mode="permissive", port=port,
                             grpcServerPort=port + 5, autoCreateTopicEnable="false")
        self.addresses, self.namesrv_port = [f"127.0.0.1:{port + 5}"], self.closed.namesrv.port
        self.key = self.closed.keys["admin"]

    def masters(self):
        return [self.closed.group.wait().port]


class Proxied(LedgerMQ):
    """Apache's proxy in front of LedgerMQ."""

    def __init__(self, logs):
        super().__init__(logs, replicas=1)
        self.add_topic("registered", "NORMAL", 1)  # The proxy exits unless the nameserver knows a leader.
        self.start_apache_proxy(logs)


class BehindNginx(LedgerMQ):
    """nginx spreads the calls over three replicas. Only its limit on bodies is not the default."""

    def __init__(self, logs):
        super().__init__(logs)
        root, port = tempfile.mkdtemp(dir=logs, prefix="nginx-"), next(ports)
        upstream = [replica.port + 5 for replica in self.groups[0].replicas]
        files = Authority(root).console()
        tls = f"listen 127.0.0.1:{port + 1} ssl http2; ssl_certificate {files.cert}; ssl_certificate_key {files.key};"
        start_proxy(root, "nginx", port, *nginx(root, port, upstream, f"{tls} client_max_body_size 16m;"))
        self.port = port

    def addresses_for(self, sdk):
        return [f"127.0.0.1:{self.port + (sdk in {'java', 'go'})}"]  # These two use TLS.


class Apache(Servers):
    """Apache's nameserver, broker and proxy."""

    def __init__(self, logs):
        self.namesrv_port, self.broker_port = next(ports), next(ports) + 10
        start_apache(launcher.small_nameserver(logs, "namesrv", launcher.PROXY, self.namesrv_port))
        start_apache(launcher.small_broker(
            logs, "broker", launcher.PROXY, self.broker_port, f"127.0.0.1:{self.namesrv_port}", timerWheelEnable="true",
            recallMessageEnable="true", enablePropertyFilter="true", enableLmq="true", enableMultiDispatch="true",
            brokerFastFailureEnable="false"))
        self.start_apache_proxy(logs)

    def masters(self):
        return [self.broker_port]
