"""Stand-ins for the chat and mail services, and a check of the notification scripts against them."""

import base64
import email
import email.policy
import hmac
import http.server
import json
import os
import socketserver
import subprocess
import threading
import urllib.parse

from shipped import NOTIFIERS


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
                data = b"".join(iter(self.rfile.readline, b".\r\n"))
                self.server.got = email.message_from_bytes(data, policy=email.policy.default)
            self.wfile.write(b"250 ok\r\n")
        self.wfile.write(b"221 bye\r\n")


def serve(handler):
    server = socketserver.TCPServer(("127.0.0.1", 0), handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server, f"127.0.0.1:{server.server_address[1]}"


def scripts(news):
    """`news`: of a real console, about more groups without consumers than fit into a message."""
    def call(name, want=0, **env):
        done = subprocess.run([NOTIFIERS / f"{name}.py"], input=json.dumps(news), text=True, capture_output=True,
                              env={"PATH": os.environ["PATH"], "PYTHONDONTWRITEBYTECODE": "1"} | env)
        assert done.returncode == want and "Traceback" not in done.stderr, done.stderr
        return done.stderr

    (chat, chat_at), (post, post_at) = serve(Chat), serve(Mail)
    call("dingtalk", DINGTALK_URL=f"http://{chat_at}/?key=right", DINGTALK_SECRET="SEC", NOTIFY_LANGUAGE="zh")
    query, body = chat.got
    assert base64.b64decode(query["sign"]) == hmac.digest(b"SEC", query["timestamp"].encode() + b"\nSEC", "sha256")
    text = body["text"]["content"]
    assert "[严重] 无人消费 (1): g" in text and "\nhttps://mq.example/groups/g" in text, body
    call("feishu", FEISHU_URL=f"http://{chat_at}/feishu?key=right", FEISHU_SECRET="SEC", NOTIFY_LANGUAGE="en")
    body = chat.got[1]
    assert base64.b64decode(body["sign"]) == hmac.digest(body["timestamp"].encode() + b"\nSEC", b"", "sha256")
    assert "[CRITICAL] nobody consumes" in body["content"]["text"], body
    call("wecom", WECOM_URL=f"http://{chat_at}/?key=right")
    text = chat.got[1]["text"]["content"]
    assert len(text.encode()) <= 2048, text
    assert text.count("https://") + int(text.split()[-1]) == len(news["events"]) + news["more"], text
    assert "310000" in call("wecom", want=1, WECOM_URL=f"http://{chat_at}/?key=wrong")
    mail = {"MAIL_SERVER": f"smtp://{post_at}", "MAIL_FROM": "mq@example.com", "MAIL_TO": "a@example.com, b@example.com"}
    call("mail", **mail)
    assert post.got["Subject"].startswith("LedgerMQ [严重") and "无人消费 nobody consumes" in post.got.get_content()
    assert "STARTTLS" in call("mail", want=1, MAIL_USER="u", MAIL_PASSWORD="p", **mail)
