"""Drives live_reader.c, which is mqmigrate's source for a running master."""

import os
import subprocess
import zlib

from brokers import PROCESSES, until


class SourceError(Exception):
    pass


def fingerprints(records):
    """What Reader.records must have for these Records of rocketmq_store."""
    return [(record.position, zlib.crc32(record.data)) for record in records]


def failure(call, *args):
    """The error's name and text, or an empty text if the call succeeds."""
    try:
        call(*args)
    except SourceError as error:
        return str(error)
    return ""


class Reader:
    def __init__(self, address):
        command = [f"{os.environ['BIN']}/live_reader", address]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        PROCESSES.append(self.process)
        self.records = []
        self.receive([])

    def receive(self, rows):
        for line in self.process.stdout:
            if line[0] == "!":
                raise SourceError(line[2:])
            if line[0] == "=":
                self.position = int(line[2:])
                return rows
            rows.append(tuple(int(word) if word.isdigit() else word for word in line.split()))
        raise AssertionError(f"live_reader ended with {self.process.wait()}")

    def call(self, command, argument=""):
        print(command, argument, file=self.process.stdin, flush=True)
        return self.receive(self.records if command == "read" else [])

    def read(self, wait_ms=20):
        """Adds what has come to `records`, and returns the position."""
        self.call("read", wait_ms)
        return self.position

    def read_to(self, position):
        until(lambda: self.read() >= position, f"the reader reaches {position}")
        return self.records

    def read_error(self):
        return until(lambda: failure(self.read), "reading fails")

    def queues(self, topic=""):
        """(min, max, first position) by (topic, queue)."""
        return {row[:2]: row[2:] for row in self.call("queues", topic)}

    def close(self):
        self.process.stdin.close()
        assert self.process.wait() == 0
