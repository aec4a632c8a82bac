#!/usr/bin/env python3
"""The address that a broker gives to clients, on machines with names, IPv6 and container bridges."""

import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "chaos"))
from brokers import run
from chaos_machines import own_network
from mqadmin import NAMESRV, PORT, admin, await_registered, new_group, value

UNREACHABLE = "clients on other machines cannot reach this broker"


def machine(*interfaces):
    """Replaces the interfaces of this network namespace by these pairs of name and address."""
    for name in ("docker0", "eth0", "br0"):
        subprocess.run(["ip", "link", "del", name], capture_output=True, check=False)
    for name, address in interfaces:
        script = f"link add {name} up type bridge\naddr add {address} dev {name}{' nodad' if ':' in address else ''}\n"
        subprocess.run(["ip", "-batch", "-"], input=script, text=True, check=True)


def expect(host, *interfaces, warns=False, **settings):
    def case(root):
        machine(*interfaces)
        broker = new_group(root).replicas[0]
        for key in ("dLegerPeers", "brokerIP1", "listenHost"):
            del broker.settings[key]
        broker.settings |= settings | {"namesrvAddr": NAMESRV}
        broker.start()
        await_registered(1, leaders=1)
        assert [row["address"] for row in value("clusterList")] == [f"{host}:{PORT}"]
        admin("updateTopic", "-c", "DefaultCluster", "-t", "T")
        sent = value("sendMessage", "-t", "T", "-p", "hello")
        assert sent["msgId"] in admin("queryMsgById", "-t", "T", "-i", sent["offsetMsgId"])
        with open(broker.log) as log:
            assert (UNREACHABLE in log.read()) == warns

    return case


DOCKER, V6 = ("docker0", "172.17.0.1/16"), ("eth0", "2001:db8::7/64")
CASES = {
    "name": expect("localhost", brokerIP1="localhost"),
    "ipv6": expect("[2001:db8::7]", V6, brokerIP1="2001:db8::7"),
    "ipv6_in_brackets": expect("[::1]", brokerIP1="[::1]"),
    "only_ipv6": expect("[2001:db8::7]", DOCKER, V6),
    "container_bridge_first": expect("192.0.2.7", DOCKER, V6, ("br0", "192.0.2.7/24")),
    "listen_host": expect("127.0.0.1", ("eth0", "192.0.2.7/24"), listenHost="127.0.0.1"),
    "only_container_bridge": expect("172.17.0.1", DOCKER, warns=True),
    "no_network": expect("127.0.0.1", warns=True),
}

if __name__ == "__main__":
    if os.environ.get("IN_OWN_NETWORK"):
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        sys.exit(run(list(CASES.items())))
    unshare = own_network()
    if not unshare:
        print("SKIP own address: this user may make no network namespaces with a bridge")
        sys.exit(0)
    os.execvpe(unshare[0], [*unshare, sys.executable, *sys.argv], os.environ | {"IN_OWN_NETWORK": "1"})
