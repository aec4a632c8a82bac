#!/usr/bin/env python3
"""A floating group address, with three network namespaces as machines: the leader's process is killed, hangs or is
stopped, and its machine is cut off without a reset. The test runs in a namespace of its own, which is the clients'."""

import contextlib
import os
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "chaos"))
import brokers
import mqadmin
from brokers import Client, Group, run, until
from chaos_machines import BRIDGE_HOST, FLOATING_HOST, HOSTS, Net, own_network
from grouped import IDS_CHANGED, LEADER_ID, Producer, addresses, heartbeat, send
from grpc_client import Connection
from selection import long_case

PORT, NAMESRV_PORT, PEER_PORT, GRPC_PORT = 10905, 9876, 20911, 8081
VIP_PORT = PORT - 2
FLOATING_V6 = "fd91::5"


class Machines:
    def __init__(self, root, net, host=FLOATING_HOST):
        self.net, self.host = net, host
        self.address = f"[{host}]:{PORT}" if ":" in host else f"{host}:{PORT}"
        with open(os.path.join(root, "namesrv.log"), "ab") as log:
            args = [mqadmin.MQNAMESRV, "-D", f"listenHost={BRIDGE_HOST}", "-D", f"kvConfigPath={root}/kv.json"]
            brokers.PROCESSES.append(subprocess.Popen(args, stderr=log, stdout=log))
        peers = ";".join(f"n{n}-{HOSTS[n]}:{PEER_PORT}" for n in range(3))
        settings = {"groupAddress": self.address, "groupAddressMode": "floating", "namesrvAddr": f"{BRIDGE_HOST}:{NAMESRV_PORT}"}
        self.replicas = Group(root, 3, dLegerPeers=peers, **settings, **brokers.STEADY).replicas
        for r in self.replicas:
            r.settings |= {"brokerIP1": HOSTS[r.number], "listenHost": HOSTS[r.number]}

    def under(self, replica):
        return ["nsenter", "--net=" + self.net.files[replica.number]]

    def start(self):
        for r in self.replicas:
            r.process = r.process or r.spawn(self.under(r))
        until(lambda: len(addresses(NAMESRV_PORT, host=BRIDGE_HOST)) == 4, "all have registered")
        return self.settled()

    def has_address(self, replica):
        return f" {self.host}/" in subprocess.check_output([*self.under(replica), "ip", "-o", "addr"], text=True)

    def await_known_connections(self, leader, count):
        wanted = b'"groupAddressConnections":"%d"' % count
        for follower in self.replicas:
            if follower is not leader:
                asked = Client(follower.port, host=HOSTS[follower.number])
                until(lambda a=asked: wanted in a.call(brokers.RUNTIME_INFO)[1], "the follower knows the connections")

    def settled(self, without=None):
        """The leader, once the route names it and its machine alone has the address."""

        def leader():
            route = addresses(NAMESRV_PORT, host=BRIDGE_HOST)
            holders = [r for r in self.replicas if self.has_address(r)]
            if len(holders) != 1 or holders[0] is without or route.get(0) != self.address:
                return None
            return holders[0] if route.get(LEADER_ID) == f"{HOSTS[holders[0].number]}:{holders[0].port}" else None

        return until(leader, "one machine has the address")

    def pin_neighbours(self):
        """The clients' machine never asks again where the address is: only an announcement can tell it."""
        for family in ("ipv4", "ipv6"):
            with open(f"/proc/sys/net/{family}/neigh/hub/delay_first_probe_time", "w") as setting:
                setting.write("3600")


def survives(root, fault, host=FLOATING_HOST):
    machines = Machines(root, NET, host)
    machines.pin_neighbours()
    leader = machines.start()
    producer = Producer(PORT, host, wait_s=3)
    until(lambda: not producer.try_send(b"before"), "the first send")
    fault(machines, leader)
    until(lambda: not producer.try_send(b"after"), "a send to the same address")
    machines.settled(without=leader)
    assert set(Client(PORT, host=host).read_all("orders")) == {b"before", b"after"}
    return machines, leader


def process_killed(root):
    survives(root, lambda _, leader: leader.kill())


def add_ipv6():
    subprocess.run(["ip", "addr", "replace", "fd91::1/64", "dev", "hub", "nodad"], check=True)
    for n in range(3):
        NET.within(n, "ip", "addr", "replace", f"fd91::1{n}/64", "dev", "wire", "nodad")


def process_killed_with_ipv6(root):
    add_ipv6()
    survives(root, lambda _, leader: leader.kill(), FLOATING_V6)


@long_case
def process_hangs(root):
    machines, old = survives(root, lambda _, leader: brokers.freeze(leader.process))
    old.process.send_signal(signal.SIGCONT)
    until(lambda: old.number + 1 in addresses(NAMESRV_PORT, host=BRIDGE_HOST), "the old leader follows")
    machines.settled()
    send(Client(PORT, host=FLOATING_HOST), b"later")


def planned_stop(root):
    def stop(machines, leader):
        leader.stop()
        assert not machines.has_address(leader)

    survives(root, stop)


@long_case
def machine_cut_off(root):
    consumers = []

    def cut(machines, leader):
        for r in machines.replicas:
            if r is not leader:
                consumers.append(Client(r.port, host=HOSTS[r.number]))
                heartbeat(consumers[-1], "a")
                consumers[-1].number = r.number
        for consumer in consumers:  # the answer comes behind the news of its own arrival
            consumer.call(brokers.RUNTIME_INFO)
        NET.unplug(leader.number)

    try:
        machines, old = survives(root, cut)
        successor = machines.settled()
        told = next(c for c in consumers if c.number == successor.number).receive()[0]
        assert told["code"] == IDS_CHANGED, "consumers are made to use their dead connection"
    finally:
        for n in range(3):
            NET.plug(n)
    until(lambda: old.number + 1 in addresses(NAMESRV_PORT, host=BRIDGE_HOST), "the old leader follows")
    machines.settled()
    send(Client(PORT, host=FLOATING_HOST), b"later")


def idle_connection_is_reset(root, host=FLOATING_HOST):
    """It writes nothing after the machine has vanished, as a consumer in a long poll does. Each port has one."""
    machines = Machines(root, NET, host)
    for r in machines.replicas:
        r.settings["fastPortEnable"] = "true"
    leader = machines.start()
    idle = [Client(port, host=host) for port in (PORT, VIP_PORT)]
    for client in idle:
        send(client, b"before")
    machines.await_known_connections(leader, 2)
    NET.unplug(leader.number)
    try:
        for client in idle:
            with contextlib.suppress(ConnectionResetError):
                client.receive()
                raise AssertionError("something has arrived")
    finally:
        NET.plug(leader.number)


@long_case
def idle_ipv6_connection_is_reset(root):
    add_ipv6()
    idle_connection_is_reset(root, FLOATING_V6)


def with_grpc_connections(root):
    """The leader has one at its own address, and then one at the floating address. Only that one is published."""
    machines = Machines(root, NET)
    for r in machines.replicas:
        del r.settings["listenHost"]
        r.settings["grpcServerPort"] = GRPC_PORT
    leader = machines.start()
    own, floating = (Connection(GRPC_PORT, host) for host in (HOSTS[leader.number], FLOATING_HOST))
    for connection in own, floating:
        connection.unary("/grpc.health.v1.Health/Check", {})
    machines.await_known_connections(leader, 1)
    return machines, leader, own, floating


def idle_grpc_connection_is_reset(root):
    _, leader, _, floating = with_grpc_connections(root)
    NET.unplug(leader.number)
    try:
        with contextlib.suppress(ConnectionResetError):
            floating.read_until(lambda: False)
    finally:
        NET.plug(leader.number)


def deposed_leader_closes_grpc_connections(root):
    """Their long polls would take messages that reach nobody."""
    machines, old, own, _floating = with_grpc_connections(root)
    Client(old.port, host=HOSTS[old.number]).call(brokers.RAFT_TRANSFER, {"to": (old.number + 1) % 3})
    machines.settled(without=old)
    left = subprocess.check_output([*machines.under(old), "ss", "-Htn", "state", "established", "src", FLOATING_HOST])
    assert left == b"", left
    own.unary("/grpc.health.v1.Health/Check", {})


def refused_at_the_start(root):
    machines = Machines(root, NET)
    replica = machines.replicas[0]

    def refusal(*under, **settings):
        assert replica.spawn([*machines.under(replica), *under], **settings).wait(timeout=brokers.WAIT_S) == 1
        with open(replica.log) as log:
            return log.read().splitlines()[-1]

    assert "needs CAP_NET_ADMIN" in refusal("setpriv", "--bounding-set=-net_admin", "--inh-caps=-net_admin")
    assert "needs CAP_NET_RAW" in refusal("setpriv", "--bounding-set=-net_raw", "--inh-caps=-net_raw")
    assert "set groupAddressInterface" in refusal(groupAddress="10.92.0.5:10905")
    assert "no interface named" in refusal(groupAddressInterface="eth7")
    assert "no Ethernet interface" in refusal(groupAddressInterface="lo")
    assert "broadcast address" in refusal(groupAddress="10.91.0.255:10905")
    assert "own address" in refusal(groupAddress=f"{HOSTS[0]}:10905")
    NET.within(0, "ip", "addr", "add", "10.91.0.7/24", "dev", "wire")
    assert "a floating one must be unused" in refusal(groupAddress="10.91.0.7:10905")


if not os.environ.get("IN_OWN_NETWORK"):
    unshare = own_network()
    if not unshare:
        print("SKIP floating address: this user may make no network namespaces with a bridge and nftables here")
        sys.exit(0)
    os.execvpe(unshare[0], [*unshare, sys.executable, *sys.argv], os.environ | {"IN_OWN_NETWORK": "1"})

NET = Net()
TESTS = [process_killed, process_killed_with_ipv6, process_hangs, planned_stop, machine_cut_off]
TESTS += [idle_connection_is_reset, idle_ipv6_connection_is_reset, refused_at_the_start]
TESTS += [idle_grpc_connection_is_reset, deposed_leader_closes_grpc_connections]
sys.exit(run([(test.__name__, test) for test in TESTS]))
