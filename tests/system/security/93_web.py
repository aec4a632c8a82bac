#!/usr/bin/env python3
"""The HTTP ports with TLS and under attack, the console of a closed cluster, what an open broker admits, and where secrets
must not appear. 70_console_door.py has the console's own checks: logins, origins, X-Forwarded-For."""

import contextlib
import json
import os
import re
import resource
import signal
import socket
import ssl
import subprocess
import sys
from pathlib import Path
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import brokers
import console
import mqadmin
from brokers import Refused, Replica, until
from certificates import Authority
from closed import write_key, write_secretly
from console import Api, Console
from selection import long_case

GET_CONFIG, UPDATE_CONFIG, NAMESRV_GET_CONFIG, NAMESRV_UPDATE_CONFIG = 26, 25, 319, 318
NAMESRV_HTTP, SPOOL_PORT, SPOOL_HTTP = 19461, 19470, 19469
SECRET = "planted-secret-"  # how each of them begins
NAMESRV = {"listenPort": mqadmin.NAMESRV_PORT, "listenHost": "127.0.0.1", "httpPort": NAMESRV_HTTP, "httpHost": "127.0.0.1"}


def spawn(root, program, settings, *args):
    options = [x for k, v in settings.items() for x in ("-D", f"{k}={v}")]
    with open(f"{root}/{program}.log", "ab") as log:
        path = os.path.abspath(os.path.join(os.environ["BIN"], program))
        brokers.PROCESSES.append(subprocess.Popen([path, *options, *args], stdout=log, stderr=log, cwd=root))
    return brokers.PROCESSES[-1]


def nameserver(root, settings={}, *args):
    process = spawn(root, "mqnamesrv", NAMESRV | {"kvConfigPath": f"{root}/kv.json"} | settings, *args)
    until(lambda: statuses(NAMESRV_HTTP, get("/livez")) == [200], "the nameserver answers")
    return process


def with_tls(folder, mode="enforcing"):
    return {"tls.config.file": folder.properties, "tls.server.mode": mode, "tls.http.mode": "auto"}


def dial(port, context=None):
    sock = socket.create_connection(("127.0.0.1", port), brokers.WAIT_S)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return context.wrap_socket(sock, server_hostname="127.0.0.1") if context else sock


def talk(port, text, context=None):
    """All that is answered until the connection ends."""
    got = b""
    with contextlib.suppress(ConnectionError, ssl.SSLError), dial(port, context) as sock:
        sock.sendall(text.encode("latin-1"))
        while part := sock.recv(65536):
            got += part
    return got.decode("latin-1")


def statuses(port, text, context=None):
    return [int(x) for x in re.findall(r"HTTP/1\.[01] (\d\d\d) ", talk(port, text, context))]


def request(line, *headers, body=""):
    return "\r\n".join((f"{line} HTTP/1.1", "Host: localhost", *headers, "", body))


def get(path, *headers):
    return request(f"GET {path}", "Connection: close", *headers)


# ---- TLS ----


def https_on_every_port(root):
    ca = Authority(root)
    folder = ca.replica("broker-s", 0)
    broker = Replica(root, **with_tls(folder)).start()
    processes = [nameserver(root, with_tls(ca.namesrv())),
                 spawn(root, "mqspool", {"namesrvAddr": "127.0.0.1:1", "dataDir": f"{root}/spool", "listenPort": SPOOL_PORT, "httpPort": SPOOL_HTTP,
                                         "tls.http.mode": "enforcing", "tls.server.certPath": folder.cert, "tls.server.keyPath": folder.key})]
    c = Console(root, **with_tls(ca.console())).start()

    def certificate(port):
        with dial(port, ca.context()) as sock:
            return sock.getpeercert(True)

    for port in broker.http, NAMESRV_HTTP, SPOOL_HTTP, c.port:
        until(lambda: statuses(port, get("/readyz"), ca.context()) == [200], f"{port} is ready")
        assert 'ledgermq_tls_handshakes_total{' in talk(port, get("/metrics"), ca.context()), port
        assert re.match(r"HTTP/1.1 403 .*use https://", talk(port, get("/metrics")), re.S), port
        assert statuses(port, get("/livez")) == [403 if port == SPOOL_HTTP else 200]
    old = certificate(broker.http)
    ca.replica("broker-s", 0)
    until(lambda: certificate(broker.http) != old, "the renewed certificate is shown")
    c.stop()
    broker.stop()
    for process in processes:
        process.terminate()
        assert process.wait(brokers.WAIT_S) == 0


def console_login_is_not_downgraded(root):
    ca = Authority(root)
    c = Console(root, **with_tls(ca.console())).start()
    body = json.dumps({"user": "admin", "password": console.PASSWORD})

    def login(scheme, context):
        headers = f"Origin: {scheme}://localhost", "Content-Type: application/json", f"Content-Length: {len(body)}", "Connection: close"
        return talk(c.port, request("POST /api/v1/session", *headers, "X-Forwarded-Proto: https", body=body), context)

    (cookie,) = re.findall(r"Set-Cookie: ([^;]*);.*; Secure\r", login("https", ca.context()))
    assert "foreignOrigin" in login("http", ca.context())
    assert "demands TLS" in login("https", None)
    with dial(c.port, ca.context()) as sock:
        sock.sendall(get("/api/v1/events?see=/session", f"Cookie: {cookie}").encode())
        events = sock.makefile("rb")
        until(lambda: b'"role":"admin"' in events.readline(), "the stream names the role")
        c.stop()


@long_case
def console_of_a_closed_cluster(root):
    ca = Authority(root)
    key = write_key(f"{root}/admin.key", ("root", f"{SECRET}of-root"))
    nameserver(root, with_tls(ca.namesrv(), "permissive"))
    broker = Replica(root, namesrvAddr=mqadmin.NAMESRV, authorizationEnabled="true", initAuthenticationUserFile=key,
                     **with_tls(ca.replica("broker-s", 0))).start()
    until(broker.ready, "the broker is ready")

    def kinds(api):
        return {x["kind"] for x in api.get("/problems")["rows"]} - brokers.OF_THE_HOST

    keyless = spawn(root, "mqconsole", {"namesrvAddr": mqadmin.NAMESRV, "dataDir": root, "accessKeyFile": f"{root}/missing.key"})
    assert keyless.wait(brokers.WAIT_S) == 1 and "missing.key" in Path(root, "mqconsole.log").read_text()
    plain = Console(root, console.PORT + 1, accessKeyFile=key).start()
    own = write_key(f"{root}/console.key", ("root", f"{SECRET}wrong"))
    client = ca.client()
    c = Console(root, accessKeyFile=own, **{"tls.config.file": client.properties}).start()
    for each in plain, c:
        api = each.login()
        until(lambda: kinds(api) == {"refused"}, "the console says that it is refused, and not that the broker is down")
        assert "the cluster refuses the console" in Path(each.log).read_text()
    os.replace(key, own)
    until(lambda: not kinds(api) and api.get("/overview")["replicasUp"] == 1, "the right key is taken up")
    plan = api.post("/plans", {"action": "createTopic", "args": {"topic": "Orders"}})  # on a worker's loop
    api.post(f"/plans/{plan['id']}/apply", {"confirm": plan["confirm"] or ""})
    until(lambda: "Orders" in json.dumps(api.get("/topics")), "the topic is seen")
    ca.replica("broker-s", 0, until="20 days")
    until(lambda: kinds(api) == {"certificateExpires"}, "the console warns of the certificate's end")
    Path(broker.settings["tls.config.file"]).with_name("cert.pem").write_text("")
    until(lambda: '"tlsFilesRefused":"true"' in mqadmin.admin("brokerStatus", "-b", f"127.0.0.1:{broker.port}", "--json", "--accessKeyFile", own, "--tlsConfigFile",
                                                            client.properties, namesrv=False).replace(" ", ""), "the broker tells of the bad file")
    assert Api(c).get("/topics", 401)["type"] == "notLoggedIn"
    assert SECRET not in json.dumps(api.get("/support")) + Path(c.log).read_text()
    c.stop()


# ---- attacks, each in clear text and with TLS, on a broker and on a console behind a proxy ----


def attack(test):
    def on_all_doors(root):
        ca = Authority(root)
        tls = with_tls(ca.replica("broker-s", 0), "permissive")
        Path(root, "web").mkdir()
        Path(root, "secret.js").write_text(SECRET)
        broker = Replica(root, **tls).start()
        c = Console(root, webDir=f"{root}/web", trustedProxies="127.0.0.1", proxyUserHeader="X-User", connectionsMax=64, **tls).start()
        until(broker.ready, "the broker is ready")
        for port in broker.http, c.port:
            for context in None, ca.context():
                test(port, context)
                assert statuses(port, get("/livez"), context) == [200]
        c.stop()
        broker.stop()

    on_all_doors.__name__ = test.__name__
    return on_all_doors


@long_case
@attack
def path_traversal(port, context):
    for way in "/../", "/..%2f", "/%2e%2e/", "/%252e%252e/", "/..\\", "/%c0%ae%c0%ae/", "/parts/../../", "//../", "/.%00./", "/\0/../", "../":
        for name in "secret.js", "secret.js%00.js", "secret.js\0.js":
            got = talk(port, get(way + name), context)
            assert SECRET not in got and got.startswith("HTTP/1.1 4"), (way, name, got[:200])


@long_case
@attack
def header_injection(port, context):
    for end in "%0d%0a", "%0a", "\r", "%E5%98%8D%E5%98%8A":
        evil = f"{end}Evil:1"
        for text in get("/" + evil), get("/metrics?x=" + evil), get("/api/v1/" + evil), get("/", "Origin: x" + evil), get("/", "If-None-Match: " + evil):
            head = talk(port, text, context).split("\r\n\r\n")[0]
            assert head.startswith("HTTP/1.1 ") and "Evil" not in head, (text, head)


@long_case
@attack
def request_smuggling(port, context):
    hidden = get("/api/v1/session", "X-User: admin")
    length, chunked = f"Content-Length: {len(hidden)}", "Transfer-Encoding: chunked"
    ways = [request("HEAD /livez", length, body=hidden), request("POST /livez", "Content-Length: 0", length, body=hidden),
            request("POST /livez", length.replace(":", " :"), body=hidden), request("POST /livez", "Content-Length: -0", body=hidden),
            request("POST /livez", length, chunked, body="0\r\n\r\n" + hidden), request("GET /livez", "Transfer-Encoding: xchunked", body=hidden),
            request("GET /api/v1/session", chunked, body="0\r\nX-User: admin\r\n\r\n")]
    for text in ways:
        got = statuses(port, text, context)
        assert len(got) == 1 and got[0] >= 400, (text, got)
    assert statuses(port, request("GET /livez") + get("/livez"), context) == [200, 200]


@attack
def host_confusion(port, context):
    for text in get("/", "Host: evil.example"), get("/").replace("Host:", "Host: evil.example\r\nHost:"), get("http://evil.example/"):
        assert statuses(port, text, context) == [400], text
    foreign = get("/api/v1/session", "X-Forwarded-Host: localhost", "Forwarded: host=localhost").replace("Host: localhost", "Host: evil.example", 1)
    assert statuses(port, foreign, context) in ([403], [404])


@long_case
@attack
def oversized_requests(port, context):
    for text in (get("/" + "a" * 40_000), get("/livez", "X: " + "a" * 40_000), get("/livez", *["X: a"] * 10_000), "a" * 40_000,
                 request("POST /livez", f"Content-Length: {1 << 40}"), request("POST /livez", f"Content-Length: {1 << 64}")):
        assert all(status >= 400 for status in statuses(port, text, context)), text[:100]


@long_case
@attack
def slow_requests_and_handshakes(port, context):
    """More of them than the port has room for. The first has to go long before its time is up."""
    with contextlib.ExitStack() as stack:
        for _ in range(80):
            stack.enter_context(dial(port)).sendall(b"\x16\x03\x01\x02\x00\x01" if context else b"GET /livez HTTP/1.1\r\nX: ")
        assert statuses(port, get("/livez"), context) == [200]


# ---- what is admitted, and what is kept ----


def an_open_broker_says_so(root):
    nameserver(root)
    broker = Replica(root, namesrvAddr=mqadmin.NAMESRV, listenHost="0.0.0.0", dLegerPeers="n0-127.0.0.1:32300",
                     authorizationEnabled="true", aclPermissive="true").start()
    api = Console(root).start().login()
    until(broker.ready, "it is ready all the same")
    for said in broker.get("/readyz")[1], mqadmin.admin("clusterList"):
        assert re.findall(r"^(?:alarm|note): \w+", said, re.M) == ["alarm: OpenAccess", "alarm: OpenReplicaPort", "note: ClearText"], said
    assert re.findall(r"OPEN TO THE NETWORK name=(\w+)", Path(broker.log).read_text()) == ["OpenAccess", "OpenReplicaPort"]
    assert [broker.metrics()[f"ledgermq_{x}"] for x in ("open_access", "open_replica_port", "clear_text")] == [1, 1, 1]
    until(lambda: {x["kind"] for x in api.get("/problems")["rows"]} >= {"openAccess", "openReplicaPort", "clearText"}, "the console says it")
    broker.stop()
    broker.settings["listenHost"] = "127.0.0.1"
    until(broker.start().ready, "it is ready again")
    assert broker.get("/readyz")[1] == "ok\n" and "alarm" not in mqadmin.admin("clusterList")
    until(lambda: not {x["kind"] for x in api.get("/problems")["rows"]} & {"openAccess", "clearText"}, "the console is content")


def secrets_are_searched_for(root):
    resource.setrlimit(resource.RLIMIT_CORE, (resource.getrlimit(resource.RLIMIT_CORE)[1],) * 2)
    secrets = {"tls.server.keyPassword": SECRET + "a", "tls.client.keyPassword": SECRET + "b",
               "innerClientAuthenticationCredentials": json.dumps({"accessKey": "cluster", "secretKey": SECRET + "of-the-cluster"}),
               "initAuthenticationUser": json.dumps({"username": "root", "password": SECRET + "of-root"})}
    conf = write_secretly(f"{root}/secrets.conf", "".join(f"{k}={v}\n" for k, v in secrets.items()))
    broker = Replica(root, namesrvAddr=mqadmin.NAMESRV, authorizationEnabled="true", aclPermissive="true")
    for folder in "log", "state", "backup":
        Path(broker.dir, folder).mkdir(parents=True)
        Path(broker.dir, folder).chmod(0o755)  # as an older version has left it
    # These two are ended by SIGABRT below, which AddressSanitizer must not catch and report.
    with mock.patch.dict(os.environ, ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":handle_abort=0"):
        processes = [nameserver(root, {}, "-c", conf), spawn(root, "mqbroker", broker.settings, "-c", conf)]
    broker.process = processes[1]
    until(broker.ready, "the broker is ready")
    key = write_key(f"{root}/root.key", ("root", f"{SECRET}of-root"))

    def admin(*args):
        return subprocess.run([mqadmin.MQADMIN, *args, "-b", f"127.0.0.1:{broker.port}", "--accessKeyFile", key], capture_output=True, text=True)

    until(lambda: "root" in admin("listUser").stdout, "the first user is made")
    assert admin("backup", "-d", "first").returncode == 0
    seen = {verb: str(admin(*verb.split())) for verb in ("listUser", "getUser -u root", "getBrokerConfig", "brokerStatus")}
    seen["metrics"] = broker.get("/metrics")[1]
    for port, show, update in (broker.port, GET_CONFIG, UPDATE_CONFIG), (mqadmin.NAMESRV_PORT, NAMESRV_GET_CONFIG, NAMESRV_UPDATE_CONFIG):
        client = brokers.Client(port)
        seen[port] = client.call(show)[1].decode()
    for program in "mqbroker", "mqnamesrv", "mqconsole", "mqspool":
        path = os.path.join(os.environ["BIN"], program)
        done = subprocess.run([path, "-c", conf, "-p"], capture_output=True, text=True)
        seen[program] = done.stdout + done.stderr
        names = re.findall(r"^#?([\w.]+)=", done.stdout, re.M)
        for name in set(names) & set(secrets):
            done = subprocess.run([path, "-p", "-D", f"{name}={SECRET}"], capture_output=True, text=True)
            assert done.returncode == 2 and "is a secret" in done.stderr and SECRET not in done.stderr, done
    seen["logdump"] = subprocess.run([os.path.join(os.environ["BIN"], "logdump"), "--records", broker.dir], capture_output=True, check=True).stdout.decode()
    seen |= {p.pid: Path(f"/proc/{p.pid}/cmdline").read_text() for p in processes}

    for process in processes:
        process.send_signal(signal.SIGABRT)
        ended = until(lambda: os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT | os.WNOHANG), "it ends")
        assert ended.si_code == os.CLD_KILLED, "it has left a core dump"
    seen |= {path: path.read_text() for path in (*Path(root).glob("*.log"), *Path(broker.dir, "config").glob("*.json")) if path.is_file()}
    assert not [where for where, text in seen.items() if SECRET in text], seen
    assert not [path for path in Path(broker.dir).rglob("*") if path.stat().st_mode & 0o007]


def no_request_changes_a_security_setting(root):
    nameserver(root)
    broker = Replica(root).start()
    until(broker.ready, "the broker is ready")
    for program, port, code in ("mqbroker", broker.port, UPDATE_CONFIG), ("mqnamesrv", mqadmin.NAMESRV_PORT, NAMESRV_UPDATE_CONFIG):
        table = subprocess.run([os.path.join(os.environ["BIN"], program), "-p"], capture_output=True, text=True).stdout
        rows = re.findall(r"^#?(\S*(?:[Tt]ls|acl|[Aa]uth|audit|Path|File\b|Dir\b|Host|BlackList)\S*?)=(\S*)", table, re.M)
        assert len(rows) > 20, rows
        client = brokers.Client(port)
        for name, value in rows:
            try:
                client.call(code, body=f"{name}={value or 'x'}".encode())
            except Refused as refusal:
                assert refusal.code == 16, (name, refusal)
            else:
                assert False, f"{program} lets {name} be changed"


TESTS = https_on_every_port, console_login_is_not_downgraded, console_of_a_closed_cluster
TESTS += path_traversal, header_injection, request_smuggling, host_confusion, oversized_requests, slow_requests_and_handshakes
TESTS += an_open_broker_says_so, secrets_are_searched_for, no_request_changes_a_security_setting
sys.exit(brokers.run((test.__name__, test) for test in TESTS))
