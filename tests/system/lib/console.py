"""What the tests of mqconsole share: the process, and a client of its API.

    group = mqadmin.start(root)
    api = console.Console(root).start().login()     # or login("viewer"), login("operator")
    api.get("/topics", sort="-lag")
    api.post("/plans", {...}, want=400)
"""

import http.client
import json
import os
import subprocess
import urllib.parse

import brokers
import mqadmin

PROGRAM = os.path.join(os.environ["BIN"], "mqconsole")
PORT = 19482
ROLES = ("viewer", "operator", "admin")  # there is a user of each name
PASSWORD = "correct horse"
HASH = "$5$rounds=1000$tests$/UILwtaDGd.2UkjRFP89prpq.BIUaJrjyonsBKDs23A"  # of PASSWORD, by a method that costs no time
WATCHERS = []  # each is called with method, path, status, content type and value of every answer of the API


def quote(name):
    return urllib.parse.quote(name, safe="")


class Console:
    """One mqconsole process; restarts keep its directory."""

    def __init__(self, root, port=PORT, **settings):
        self.port, self.url = port, f"http://127.0.0.1:{port}"
        self.dir = os.path.join(root, f"console{port}")
        self.log, self.users = self.dir + ".log", os.path.join(self.dir, "users")
        self.settings = {"listenPort": port, "dataDir": self.dir, "namesrvAddr": mqadmin.NAMESRV} | settings
        self.process = None
        os.makedirs(self.dir, exist_ok=True)
        with open(self.users, "w") as f:
            f.writelines(f"{role}:{role}:{HASH}\n" for role in ROLES)

    def options(self):
        return [x for k, v in self.settings.items() for x in ("-D", f"{k}={v}")]

    def start(self):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([PROGRAM, *self.options()], stdout=log, stderr=log)
        brokers.PROCESSES.append(self.process)
        brokers.until(self.ready, "the console is ready")
        return self

    def ready(self):
        assert self.process.poll() is None, f"the console ended with {self.process.returncode}, see {self.log}"
        try:
            return Api(self).fetch("GET", "/readyz")[0] == 200
        except OSError:
            return False

    def stop(self):
        """SIGTERM, and wait. With a sanitizer, this is where a leak fails the test."""
        self.process.terminate()
        status = self.process.wait(timeout=brokers.WAIT_S)
        assert status == 0, f"the console ended with {status}, see {self.log}"

    def login(self, user="admin", password=PASSWORD):
        api = Api(self)
        api.post("/session", {"user": user, "password": password})
        return api

    def metric(self, name):
        """The value of ledgermq_console_<name>."""
        lines = Api(self).fetch("GET", "/metrics")[2].decode().splitlines()
        return next(int(x.split()[-1]) for x in lines if x.startswith(f"ledgermq_console_{name}"))


class Api:
    """A client that keeps its cookie. A header whose value is None is not sent."""

    def __init__(self, console, headers=None, source="127.0.0.1"):
        self.port, self.source = console.port, source
        self.headers = {"Origin": console.url, "Content-Type": "application/json"} | (headers or {})

    def open(self, method, target, body=None, headers=None):
        link = http.client.HTTPConnection("127.0.0.1", self.port, 2 * brokers.WAIT_S, (self.source, 0))
        headers = self.headers | {"Connection": "close"} | (headers or {})
        link.request(method, target, body, {k: v for k, v in headers.items() if v is not None})
        return link.getresponse()

    def fetch(self, method, target, body=None, headers=None):
        """(status, headers, bytes) of any address of the console."""
        with self.open(method, target, body, headers) as answer:
            if "Set-Cookie" in answer.headers:
                self.headers["Cookie"] = answer.headers["Set-Cookie"].split(";")[0]
            return answer.status, answer.headers, answer.read()

    def call(self, method, path, body=None, want=200, headers=None):
        """The answer's JSON, or its bytes if it is something else. want=None takes any status."""
        status, got, data = self.fetch(method, "/api/v1" + path, body, headers)
        assert want in (None, status), (method, path, status, data[:1000])
        kind = got.get_content_type()
        value = json.loads(data) if kind in ("application/json", "application/problem+json") else data
        for watcher in WATCHERS:
            watcher(method, path, status, kind, value)
        return value

    def get(self, path, want=200, **query):
        return self.call("GET", path + ("?" + urllib.parse.urlencode(query, doseq=True) if query else ""), want=want)

    def post(self, path, body=None, want=200):
        return self.call("POST", path, json.dumps(body or {}).encode(), want)

    def live(self, *paths):
        return Stream(self.open("GET", "/api/v1/events?" + "&".join(f"see={quote(p)}" for p in paths)))


class Stream:
    """An event stream. values[i] is what a page would hold for path i."""

    def __init__(self, answer):
        assert answer.status == 200, answer.read()
        self.answer, self.values = answer, {}

    def next(self):
        """(name, data) of the next event; None at the end."""
        name, data, _ = (self.answer.readline().decode().partition(": ")[2].strip() for _ in range(3))
        if not name:
            return None
        data = json.loads(data)
        if name == "state":
            self.values[data["see"]] = data["value"]
        for way, value in data.get("changes", ()):
            node = self.values[data["see"]]
            for key in way[:-1]:
                node = node[key]
            node[way[-1]] = value
        return name, data

    def until(self, holds, what, see=0):
        """Reads events until holds(value) is true of that path."""
        def so():
            return see in self.values and holds(self.values[see])

        return so() or brokers.until(lambda: self.next() and so(), what)

    def close(self):
        self.answer.close()
