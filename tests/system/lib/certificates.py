"""Certificates for tests, made by deploy/tls.sh when the test runs. All are for 127.0.0.1, ::1 and localhost unless
`hosts` says otherwise.

    ca = Authority(root)
    n0 = ca.replica("broker-s", 0)                 n0.properties, n0.cert, n0.key, n0.ca, n0.cluster_key: paths
    ssl_socket = ca.client().context().wrap_socket(sock, server_hostname="127.0.0.1")

    ca.replica("broker-s", 0, until=EXPIRED)       the same folder and key again: that is how one renews, too
    ca.replica("broker-s", 0, hosts=ELSEWHERE)     for another machine
    Authority(root, "foreign").client()            of an authority that the others do not know
"""

import os
import ssl
import subprocess

from shipped import MQTLS

HERE = "127.0.0.1,[::1],localhost"
ELSEWHERE = "192.0.2.1,elsewhere.example.com"
VALID, EXPIRED = "30 days", "1 hour ago"


class Folder:
    """What one program gets."""

    def __init__(self, path):
        self.path = path
        self.cert, self.key, self.ca, self.properties, self.cluster_key = (
            os.path.join(path, x) for x in ("cert.pem", "key.pem", "ca.pem", "tls.properties", "cluster-key.json"))

    def context(self, server=False, trust=None):
        """For Python's side of a connection: shows this certificate, and trusts its authority or the one given."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if server else ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(trust.cert if trust else self.ca)
        context.load_cert_chain(self.cert, self.key)
        return context


class Authority:
    """A directory of tls.sh in `root`. Its files, `cert` and `cluster_key`, appear with the first certificate."""

    def __init__(self, root, name="tls"):
        self.path = os.path.join(root, name)
        self.cert, self.cluster_key = os.path.join(self.path, "ca.pem"), os.path.join(self.path, "cluster-key.json")

    def run(self, *args):
        return subprocess.run([MQTLS, self.path, *args], capture_output=True, text=True)

    def make(self, folder, until, *args):
        done = self.run("--until", until, *args)
        assert done.returncode == 0, done.stderr
        return Folder(os.path.join(self.path, folder))

    def replica(self, group, number, hosts=HERE, until=VALID):
        return self.make(f"{group}-n{number}", until, "--group", group, f"n{number}-{hosts}")

    def namesrv(self, hosts=HERE, until=VALID):
        return self.make("namesrv-" + hosts.split(",")[0], until, "--namesrv", hosts)

    def console(self, hosts=HERE, until=VALID):
        return self.make("console", until, "--console", hosts)

    def client(self, name="test", until=VALID):
        return self.make(f"client-{name}", until, "--client", name)

    def context(self):
        """For a Python client that trusts this authority and shows no certificate."""
        return ssl.create_default_context(cafile=self.cert)
