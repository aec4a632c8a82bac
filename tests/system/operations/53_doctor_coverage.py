#!/usr/bin/env python3
"""Each request of `mqadmin doctor` is spoiled in turn, and doctor must say so instead of getting milder.

A proxy stands before each server. The requests are taken from a healthy run, so a new one is tested without an edit."""

import contextlib
import json
import socketserver
import subprocess
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import HEARTBEAT, WAIT_S, Client, frame, run, until
from mqadmin import MQADMIN, NAMESRV_PORT
from scaling import create, ordinary
from static_topics import TOPIC_CONFIG, Cluster

OF_THE_TEST_BED = "diskHigh,fewDescriptors,fewVoters,loopbackAddress,noBackup"
SETTINGS, ROUTE, TOPIC_LIST, DIFFERENCES, NO_PERMISSION, BUSY = 26, 105, 206, 30123, 16, 2
CRITICAL, WARNING = 4, 3
# Each turns a response's header and body into what is sent instead. None closes the connection.
FAULTS = {
    "refused": lambda header, _: frame(header | {"code": NO_PERMISSION, "remark": "no permission"}),
    "busy": lambda header, _: frame(header | {"code": BUSY, "remark": "busy"}),
    "closed": lambda *_: None,
    "cut": lambda header, body: frame(header, body[: len(body) // 8]),  # Half of the settings would still answer doctor.
    "empty": lambda header, _: frame(header),
    "other JSON": lambda header, _: frame(header, b'{"other":1}'),
}


class Connection(socketserver.BaseRequestHandler):
    def handle(self):
        proxies = self.server.proxies
        client, server = Client(0, sock=self.request), Client(self.server.target)
        with contextlib.suppress(OSError), server.sock:
            while True:
                request, body = client.receive()
                server.sock.sendall(frame(request, body))
                header, body = server.receive()
                for port, address in proxies.addresses.items():
                    body = body.replace(f"127.0.0.1:{port}".encode(), address.encode())
                source = self.server.name, request["code"]
                proxies.seen.add(source)
                response = proxies.faults.get(source, frame)(header, body)
                if response is None:
                    return
                client.sock.sendall(response)


class Proxies:
    """The nameserver has two, so that doctor can do without one of them."""

    def __init__(self, cluster):
        self.seen, self.faults, self.addresses = set(), {}, {}
        for name, group in cluster.groups.items():
            self.addresses[group.replicas[0].port] = self.start(name, group.replicas[0].port)
        self.namesrv = ";".join(self.start(name, NAMESRV_PORT) for name in ("ns0", "ns1"))

    def start(self, name, target):
        server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Connection)
        server.daemon_threads, server.proxies, server.name, server.target = True, self, name, target
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return f"127.0.0.1:{server.server_address[1]}"

    def doctor(self, faults):
        self.faults = faults
        command = [MQADMIN, "doctor", "-n", self.namesrv, "--json", "--ignore", OF_THE_TEST_BED]
        done = subprocess.run(command, capture_output=True, text=True, timeout=WAIT_S, check=False)
        return done.returncode, json.loads(done.stdout)["findings"]


def every_request_that_fails_is_a_finding_with_its_cause(root):
    cluster = Cluster(root)
    create(2, "ab")
    ordinary(cluster, "elsewhere", "b")
    consumer = cluster.at("a")  # Its subscription makes doctor read the list of topics.
    subscriptions = [{"groupName": "g", "subscriptionDataSet": [{"topic": "elsewhere"}]}]
    consumer.call(HEARTBEAT, body=json.dumps({"clientID": "c", "consumerDataSet": subscriptions}).encode())
    proxies = Proxies(cluster)
    until(lambda: proxies.doctor({}) == (0, []) and {TOPIC_LIST, DIFFERENCES} <= {code for _, code in proxies.seen},
          "the cluster is healthy, and all its facts are asked for")

    missed = []
    silence = ("silent", ("b", max(code for name, code in proxies.seen if name == "b")), lambda *_: b"")  # It takes 3 s.
    for name, source, fault in [silence, *((n, s, f) for s in sorted(proxies.seen) for n, f in FAULTS.items())]:
        # Any nameserver can give the list of topics.
        sources = [source, ("ns1", TOPIC_LIST)] if source[1] == TOPIC_LIST else [source]
        status, findings = proxies.doctor(dict.fromkeys(sources, fault))
        worst_hidden = WARNING if source[1] in {SETTINGS, ROUTE, TOPIC_LIST, DIFFERENCES} else CRITICAL
        # These read as a route without groups, or a topic without queues, and are reported as such.
        is_readable = name == "other JSON" and source[1] in {ROUTE, TOPIC_CONFIG}
        if status < worst_hidden or not (is_readable or any(finding["values"].get("cause") for finding in findings)):
            missed.append(f"{source} {name}: status {status}, {[finding['check'] for finding in findings]}")
    assert not missed, "\n".join([f"{len(missed)} faults were missed", *missed])


sys.exit(run([(test.__name__, test) for test in (every_request_that_fails_is_a_finding_with_its_cause,)]))
