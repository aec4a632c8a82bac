"""What the system tests of mqbroker share: a client that speaks remoting, and replicas as processes."""

import base64
import hmac
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import tempfile
import time
import traceback
import urllib.error
import urllib.request

from hang_guard import guard
from selection import selected

# `make` says where the programs are; a test that is started by hand takes those of the ordinary build.
TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
PROGRAM = os.path.join(os.environ.setdefault("BIN", os.path.join(TOP, "build/release/bin")), "mqbroker")
WAIT_S = guard(30)
ONEWAY = 2
SEND, PULL, OFFSET_GET, OFFSET_PUT, MAX_OFFSET, HEARTBEAT = 310, 11, 14, 15, 30, 34
RUNTIME_INFO, RAFT_STATUS, RAFT_TRANSFER = 28, 30001, 30002
SUSPEND, SUBSCRIPTION = 2, 4
# No election because the machine is busy: for tests that name the leader, or ask for what only it remembers. A killed
# leader is replaced as fast as ever.
STEADY = {"dLegerElectionMinMs": 2000, "dLegerElectionMaxMs": 2400}
# Findings of doctor, and problems of the console, that depend on the machine on which a test runs.
OF_THE_HOST = {"diskHigh", "fewDescriptors"}
PROCESSES = []  # all that were started, so that a failed test leaves none behind


def until(fn, what, wait_s=WAIT_S):
    """The first true answer of fn."""
    began = time.monotonic()
    while True:
        value = fn()
        if value:
            return value
        waited_s = time.monotonic() - began
        assert waited_s < wait_s, f"not within {wait_s} s: {what}"
        time.sleep(min(0.01 + waited_s / 20, 0.1))  # A long wait leaves the processor to the other tests.


def frame(header, body=b""):
    head = json.dumps(header).encode()
    return struct.pack(">II", 4 + len(head) + len(body), len(head)) + head + body


def signed(ext, body, key):
    """These fields with AccessKey and Signature, as RocketMQ's clients add them. `key` is (access key, secret)."""
    ext = {k: str(v) for k, v in ext.items()} | {"AccessKey": key[0]}
    text = "".join(ext[k] for k in sorted(ext)).encode() + body
    return ext | {"Signature": base64.b64encode(hmac.digest(key[1].encode(), text, "sha1")).decode()}


def trusting(ca_file, cert_file=None, key_file=None):
    """For Client's `tls`: verify the server with this authority, and show this certificate if one is given."""
    context = ssl.create_default_context(cafile=ca_file)
    if cert_file:
        context.load_cert_chain(cert_file, key_file)
    return context


def pull_fields(topic, queue, offset, count=32, suspend_ms=0, group="readers", tags="*"):
    flags = SUBSCRIPTION | (SUSPEND if suspend_ms else 0)
    ext = {"consumerGroup": group, "topic": topic, "queueId": queue, "queueOffset": offset}
    ext |= {"maxMsgNums": count, "sysFlag": flags, "commitOffset": 0, "suspendTimeoutMillis": suspend_ms}
    return ext | {"subscription": tags, "subVersion": 0, "expressionType": "TAG"}


class Refused(Exception):
    """An answer with a code other than 0."""

    def __init__(self, code, remark, fields=None):
        super().__init__(f"{code}: {remark}")
        self.code, self.remark, self.fields = code, remark, fields or {}


def refusal(call, *args, **options):
    """The Refused that the call raises. If it succeeds: one with code 0."""
    try:
        call(*args, **options)
    except Refused as refused:
        return refused
    return Refused(0, "")


def code_of(call, *args, **options):
    return refusal(call, *args, **options).code


class Client:
    """With `key`, (access key, secret), it signs each request; with `tls`, see trusting(), it speaks TLS."""

    key = None
    language = "JAVA"

    def __init__(self, port, wait_s=WAIT_S, host="127.0.0.1", key=None, tls=None, sock=None):
        self.sock = sock or socket.create_connection((host, port), timeout=wait_s)
        if tls:
            self.sock = tls.wrap_socket(self.sock, server_hostname=host)
        self.key = key
        self.opaque = 0

    def send(self, code, ext=None, body=b"", flag=0):
        self.opaque += 1
        header = {"code": code, "language": self.language, "version": 399, "opaque": self.opaque, "flag": flag}
        header["extFields"] = {k: str(v) for k, v in (ext or {}).items()}
        if self.key:
            header["extFields"] = signed(header["extFields"], body, self.key)
        self.sock.sendall(frame(header, body))

    def read(self, size):
        data = bytearray()
        while len(data) < size:
            part = self.sock.recv(size - len(data))
            if not part:
                raise ConnectionError("closed by the broker")
            data += part
        return bytes(data)

    def receive(self):
        data = self.read(struct.unpack(">I", self.read(4))[0])
        length = struct.unpack(">I", data[:4])[0] & 0xFFFFFF
        header = json.loads(data[4 : 4 + length])
        return header, data[4 + length :]

    def call(self, code, ext=None, body=b"", flag=0):
        """(fields, body) of the answer; Refused when its code is not 0."""
        self.send(code, ext, body, flag)
        while True:
            header, body = self.receive()
            if header["flag"] & 1:
                break
        assert header["opaque"] == self.opaque, header
        if header["code"] != 0:
            raise Refused(header["code"], header.get("remark", ""), header.get("extFields"))
        return header.get("extFields") or {}, body

    def put(self, topic, body, queue=0, properties="", queues=4):
        """Send one message; its queue offset."""
        ext = {"a": "producers", "b": topic, "c": "TBW102", "d": queues, "e": queue, "f": 0, "g": 1000, "h": 0}
        ext |= {"i": properties, "j": 0, "k": "false"}
        return int(self.call(SEND, ext, body)[0]["queueOffset"])

    def pull(self, *args, **options):
        return self.call(PULL, pull_fields(*args, **options))

    def read_all(self, topic, queue=0):
        """The bodies of a whole queue, in order; offsets and magic are checked."""
        bodies, offset = [], 0
        end = int(self.call(MAX_OFFSET, {"topic": topic, "queueId": queue})[0]["offset"])
        while offset < end:
            fields, data = self.pull(topic, queue, offset)
            for message in messages(data):
                assert message["offset"] == offset, (message, offset)
                bodies.append(message["body"])
                offset += 1
            assert int(fields["nextBeginOffset"]) == offset
        return bodies

    def close(self):
        self.sock.close()


def messages(data):
    """Stored messages, one after another (MessageDecoder.java)."""
    at = 0
    while at < len(data):
        size, magic = struct.unpack_from(">II", data, at)
        assert magic == 0xDAA320A7, hex(magic)
        offset, position = struct.unpack_from(">QQ", data, at + 20)
        length = struct.unpack_from(">I", data, at + 84)[0]
        yield {"offset": offset, "position": position, "body": data[at + 88 : at + 88 + length]}
        at += size
    assert at == len(data)


class Replica:
    """One mqbroker process; restarts keep its directory."""

    program = PROGRAM  # of the next start: another one may be set
    key = tls = None  # of client() and status(), see Client

    def __init__(self, root, number=0, count=1, port=19300, peer_port=32300, **settings):
        self.number, self.port, self.http = number, port + 10 * number, port + 50 + number
        self.peer_port = peer_port + number
        self.dir = os.path.join(root, f"n{number}")
        self.log = os.path.join(root, f"n{number}.log")
        self.settings = {
            "brokerName": "broker-s",
            "listenPort": self.port,
            "listenHost": "127.0.0.1",
            "brokerIP1": "127.0.0.1",
            "fastPortEnable": "false",
            "httpPort": self.http,
            "httpHost": "127.0.0.1",
            "tls.http.mode": "disabled",  # so that `get` works whatever the other ports demand
            "storePathRootDir": self.dir,
            "dLegerSelfId": f"n{number}",
            "mappedFileSizeCommitLog": "1m",
            "removalLingerMs": 0,
        }
        if count > 1:
            peers = ";".join(f"n{i}-127.0.0.1:{peer_port + i}" for i in range(count))
            self.settings["dLegerPeers"] = peers
        self.settings |= settings
        self.process = None

    def spawn(self, under=(), **overrides):
        """The process; `under` is a command that ends in becoming it."""
        args = [x for k, v in (self.settings | overrides).items() for x in ("-D", f"{k}={v}")]
        env = {k: v for k, v in os.environ.items() if k != "NAMESRV_ADDR"}
        with open(self.log, "ab") as log:
            process = subprocess.Popen([*under, self.program, *args], stderr=log, stdout=log, env=env)
        PROCESSES.append(process)
        return process

    def start(self):
        assert self.process is None
        self.process = self.spawn()
        return self

    def alive(self):
        assert self.process.poll() is None, f"n{self.number} ended with {self.process.returncode}, see {self.log}"

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.process = None

    def stop(self):
        """SIGTERM, and wait."""
        self.process.send_signal(signal.SIGTERM)
        status = self.process.wait(timeout=WAIT_S)
        self.process = None
        assert status == 0, f"n{self.number} ended with {status}, see {self.log}"

    def client(self, **options):
        return Client(self.port, **({"key": self.key, "tls": self.tls} | options))

    def get(self, path):
        """(status, text) of the HTTP port; (0, cause) when it cannot be reached."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.http}{path}", timeout=WAIT_S) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except (OSError, http.client.IncompleteRead) as error:  # A broker may restart in mid-response.
            return 0, str(error)

    def ready(self):
        self.alive()
        return self.get("/readyz")[0] == 200

    def status(self):
        client = self.client()
        try:
            return json.loads(client.call(RAFT_STATUS)[1])
        finally:
            client.close()

    def metrics(self):
        lines = self.get("/metrics")[1].splitlines()
        return {x.split("{")[0]: float(x.split()[-1]) for x in lines if x and x[0] != "#" and "le=" not in x}


class Group:
    """Replicas of one group."""

    def __init__(self, root, count, **settings):
        self.replicas = [Replica(root, i, count, **settings) for i in range(count)]

    def start(self):
        for r in self.replicas:
            if r.process is None:
                r.start()
        return self.wait()

    def running(self):
        return [r for r in self.replicas if r.process is not None]

    def leader(self):
        """The replica that serves and that all running ones follow, or None."""
        try:
            states = [r.status() for r in self.running()]
        except OSError:
            return None
        serving = [s["self"] for s in states if s["serving"]]
        if len(serving) != 1 or any(s["leader"] != serving[0] for s in states):
            return None
        return self.replicas[int(serving[0][1:])]

    def wait(self):
        for r in self.running():
            until(r.ready, f"n{r.number} is ready")
        return until(self.leader, "one leader, known to all")

    def end(self):
        for r in self.running():
            r.kill()


def freeze(process):
    """SIGSTOP, and wait for it: on a busy machine the threads of a process go on answering for a moment."""
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED)


def end_processes():
    while PROCESSES:
        process = PROCESSES.pop()
        if process.poll() is None:
            process.kill()
            process.wait()


def run(tests):
    """Run named functions, each with an empty directory; 0 or 1 as exit status."""
    failed = 0
    for name, test in selected(tests):
        root = tempfile.mkdtemp(prefix="mqbroker-")
        begun = time.monotonic()
        try:
            test(root)
            print(f"PASS {name} ({time.monotonic() - begun:.2f} s)", flush=True)
            end_processes()  # they write to their directories as long as they live
            shutil.rmtree(root)
        except Exception:
            failed = 1
            for log in sorted(x for x in os.listdir(root) if x.endswith(".log")):
                print(f"-- {log}")
                with open(os.path.join(root, log), errors="replace") as f:
                    print("".join(f.readlines()[-15:]), flush=True)
            # Last, since tests/run.sh shows only the end.
            print(f"FAIL {name}, files in {root}\n{traceback.format_exc()}", end="", flush=True)
        finally:
            end_processes()
    return failed
