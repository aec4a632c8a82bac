"""A server that plays nameserver and brokers, and says what would fill a trusting client's memory."""

import contextlib
import itertools
import json
import socket
import socketserver
import struct
import threading

import brokers

CLUSTER_INFO, STATS_CHANGES = 106, 30011
BEGIN, TOPIC, QUEUE, READER, PLACE, GROUP, END = range(1, 8)
HUGE = 2**64 - 1


def varint(n):
    return bytes([n]) if n < 0x80 else bytes([n & 0x7F | 0x80]) + varint(n >> 7)


def record(kind, name, *numbers):
    return bytes([kind]) + varint(len(name)) + name.encode() + bytes([len(numbers)]) + b"".join(map(varint, numbers))


def topic(name, queues):
    return (record(TOPIC, name, queues, HUGE, HUGE, HUGE) + record(QUEUE, "", 0, 0, HUGE, HUGE) + record(QUEUE, "", queues, 0, 1)
            + record(READER, "g", HUGE) + record(PLACE, "c" * 400, 0, *[HUGE] * 11) + record(PLACE, "", HUGE))


class Connection(socketserver.BaseRequestHandler, brokers.Client):
    def handle(self):
        self.sock, self.kind_of_page = self.request, None
        with contextlib.suppress(OSError):
            while True:
                header, _ = self.receive()
                body = self.page() if header["code"] == STATS_CHANGES else json.dumps(self.answer(header["code"])).encode()
                self.sock.sendall(brokers.frame({"code": 0, "flag": 1, "opaque": header["opaque"]}, body))

    def answer(self, code):
        if code == CLUSTER_INFO:  # other brokers each time
            names = [f"b{next(self.server.names):06}" for _ in range(250)]
            addresses = [self.server.address] * 4 + ["no address", "127.0.0.1:1"] * 123
            return {"brokerAddrTable": {n: {"brokerName": n, "brokerAddrs": {0: a}} for n, a in zip(names, addresses)}}
        return {"self": "n0", "serving": True, "term": HUGE, "members": [{"id": "n0"}] * 100, "table": {"putTps": "1e999"},
                "history": [{"term": next(self.server.names), "electedAt": 1} for _ in range(200)]}

    def page(self):
        if self.kind_of_page is None:
            self.kind_of_page = next(self.server.pages)
        if self.kind_of_page == 0:  # 400 MB of queues in each page
            topics = b"".join(topic(f"t{next(self.server.names)}", q) for q in (1, 1000, 65536, HUGE) * 40)
            return record(BEGIN, "", HUGE) + topics + record(END, "", 0)
        if self.kind_of_page == 1:  # always more, and never anything
            return record(END, "", 1)
        if self.kind_of_page == 2:  # a frame that never ends
            self.sock.sendall(struct.pack(">I", 15 << 20) + bytes(14 << 20))
        return record(PLACE, "of nothing") + b"\xff" * 100


class Liar(socketserver.ThreadingTCPServer):
    daemon_threads, request_queue_size = True, socket.SOMAXCONN

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Connection)
        self.address, self.names, self.pages = "%s:%d" % self.server_address, itertools.count(), itertools.count()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
