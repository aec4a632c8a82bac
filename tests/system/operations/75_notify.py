#!/usr/bin/env python3
"""notifyCommand: what mqconsole tells it and when, and the scripts of deploy/notify against stand-ins for their services."""

import ast
import base64
import email
import email.policy
import hmac
import http.server
import json
import os
import re
import socketserver
import subprocess
import sys
import threading
import urllib.parse
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import alerts_page  # noqa: E402
import mqadmin  # noqa: E402
from brokers import OFFSET_PUT, TOP, run, until  # noqa: E402
from console import Console  # noqa: E402

sys.path.append(f"{TOP}/deploy/notify")
import notice  # noqa: E402


class Chat(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        query = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(self.path).query))
        self.server.got = query, json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        answer = {"code" if "feishu" in self.path else "errcode": 0 if query["key"] == "right" else 310000}
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(answer).encode())


class Mail(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(b"220 here\r\n")
        while (line := self.rfile.readline().upper()) not in (b"QUIT\r\n", b""):
            if line == b"DATA\r\n":
                self.wfile.write(b"354 go on\r\n")
                self.server.got = email.message_from_bytes(b"".join(iter(self.rfile.readline, b".\r\n")), policy=email.policy.default)
            self.wfile.write(b"250 ok\r\n")
        self.wfile.write(b"221 bye\r\n")


def serve(handler):
    server = socketserver.TCPServer(("127.0.0.1", 0), handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server, "127.0.0.1:%d" % server.server_address[1]


def scripts(news, folder=f"{TOP}/deploy/notify"):
    """`news`: of a real console, about more groups without consumers than fit into a message."""
    def call(name, want=0, **env):
        done = subprocess.run([f"{folder}/{name}.py"], input=json.dumps(news), text=True, capture_output=True,
                              env={"PATH": os.environ["PATH"], "PYTHONDONTWRITEBYTECODE": "1"} | env)
        assert done.returncode == want and "Traceback" not in done.stderr, done.stderr
        return done.stderr

    (chat, chat_at), (post, post_at) = serve(Chat), serve(Mail)
    call("dingtalk", DINGTALK_URL=f"http://{chat_at}/?key=right", DINGTALK_SECRET="SEC", NOTIFY_LANGUAGE="zh")
    query, body = chat.got
    assert base64.b64decode(query["sign"]) == hmac.digest(b"SEC", query["timestamp"].encode() + b"\nSEC", "sha256")
    assert "[严重] 无人消费 (1): g" in body["text"]["content"] and "\nhttps://mq.example/groups/g" in body["text"]["content"], body
    call("feishu", FEISHU_URL=f"http://{chat_at}/feishu?key=right", FEISHU_SECRET="SEC", NOTIFY_LANGUAGE="en")
    body = chat.got[1]
    assert base64.b64decode(body["sign"]) == hmac.digest(body["timestamp"].encode() + b"\nSEC", b"", "sha256")
    assert "[CRITICAL] nobody consumes" in body["content"]["text"], body
    call("wecom", WECOM_URL=f"http://{chat_at}/?key=right")
    text = chat.got[1]["text"]["content"]
    assert len(text.encode()) <= 2048 and text.count("https://") + int(text.split()[-1]) == len(news["events"]) + news["more"], text
    assert "310000" in call("wecom", want=1, WECOM_URL=f"http://{chat_at}/?key=wrong")
    mail = {"MAIL_SERVER": f"smtp://{post_at}", "MAIL_FROM": "mq@example.com", "MAIL_TO": "a@example.com, b@example.com"}
    call("mail", **mail)
    assert post.got["Subject"].startswith("LedgerMQ [严重") and "无人消费 nobody consumes" in post.got.get_content()
    assert "STARTTLS" in call("mail", want=1, MAIL_USER="u", MAIL_PASSWORD="p", **mail)


class Told:
    """A console, and the runs of its command, which ends with the words `then`."""

    def __init__(self, root, port, then="true", **settings):
        self.file = Path(root, f"told{port}")
        self.file.touch()
        self.console = Console(root, port, notifyCommand=f"cat >>{self.file}; {then}", notifyGatherMs=100, **settings).start()

    def runs(self):
        return [json.loads(line) for line in self.file.read_text().split("\n")[:-1]]

    def of(self, group):
        return [e["news"] for one in self.runs() for e in one["events"] if e["problem"]["id"] == f"nobody:{group}:T"]

    def wait_for_more(self, group):
        count = len(self.of(group))
        until(lambda: len(self.of(group)) >= count + 3, f"{group} is told again")


def news(root):
    def commit(group, offset):
        client.call(OFFSET_PUT, {"consumerGroup": group, "topic": "T", "queueId": 0, "commitOffset": offset})

    client = mqadmin.start(root, queueNobodyMs=100).wait().client()
    client.put("T", b"x")
    commit("a", 0)
    commit("b", 0)
    once = Told(root, 19482)
    often = Told(root, 19483, notifyRepeatMs=100)
    failing = Told(root, 19484, "false", notifyUrl="https://mq.example/")
    until(lambda: often.of("a")[:2] == ["began", "lasts"] and once.of("a") and once.of("b"), "it has begun, and lasts")

    api = often.console.login()
    api.post("/silences", {"id": "nobody:a:T", "millis": 3600000})
    often.wait_for_more("b")
    before = often.of("a")
    often.wait_for_more("b")
    assert often.of("a") == before
    failing.wait_for_more("a")
    assert set(failing.of("a")) == {"began"} and "exit status 1" in Path(failing.console.log).read_text()

    commit("a", 1)
    until(lambda: "over" in once.of("a") and "over" in often.of("a"), "it is over")
    often.wait_for_more("b")
    assert (once.of("a"), once.of("b"), often.of("a")) == (["began", "over"], ["began"], before + ["over"])
    once.console.stop()
    often.console.stop()

    for i in range(120):
        commit(f"g{i}", 0)
    many = until(lambda: [one for one in failing.runs()[-1:] if one["more"] >= 22], "all are gathered in one run")[0]
    failing.console.stop()
    assert len(many["events"]) == 100
    scripts(many)


def hanging_command(root):
    """The problem: there is no nameserver. What the command has started holds a lock, so a second run proves its end."""
    runs = Path(root, "runs")
    runs.touch()
    command = f"flock -n {root}/lock sh -c 'echo run >>{runs}; sleep 600' & wait"
    console = Console(root, notifyCommand=command, notifyGatherMs=100, notifyTimeoutMs=300).start()
    until(lambda: console.ready() and runs.read_text().count("run") >= 2, "it was killed and is run again")
    console.stop()
    assert "took too long" in Path(console.log).read_text()
    subprocess.run(["flock", "-w", "30", f"{root}/lock", "true"], check=True)


def each_alert_is_a_problem_with_words(_):
    kinds = set(re.findall(r'\{"(\w+)",', Path(TOP, "console/cache/rules.c").read_text()))
    kinds.update(re.findall(r'"(\w+)"', Path(TOP, "common/protocol/diagnosis.c").read_text()))
    assert kinds - set(notice.WORDS) == {"fine", "relayed"}  # these two are never problems
    room = re.search(r"PROBLEM_KINDS_MAX (\d+)", Path(TOP, "console/cache/problems.h").read_text())
    assert len(kinds) <= int(room[1])
    for alert, problems in alerts_page.console_problems().items():
        assert set() < set(problems) <= kinds, alert


def the_scripts_have_the_syntax_of_python_3_6(_):
    """tests/acceptance/rhel8.py runs them with that Python."""
    for script in Path(TOP, "deploy/notify").glob("*.py"):
        ast.parse(script.read_text(), script, feature_version=(3, 6))


if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in (news, hanging_command, each_alert_is_a_problem_with_words,
                                                       the_scripts_have_the_syntax_of_python_3_6)]))
