"""Calls an object store through object_calls.c, and checks what every store must do."""

import os
import subprocess

from hang_guard import guard
from mqadmin import MQADMIN

DATA = bytes(range(251)) * 5000
VIRTUAL_HOST = 2


class StoreError(Exception):
    pass


def fails(code, words, call, *args, **options):
    try:
        call(*args, **options)
    except StoreError as error:
        assert code in error.args[0] and words in error.args[1], error
        return error.args[1]
    raise AssertionError(f"no {code}")


class Store:
    """`env` is the whole environment, so that no setting of the machine leads elsewhere."""

    def __init__(self, root, url, env, *, region="", addressing=0, ca="", key_file="", command=""):
        assert url.startswith("file:") or env["AWS_ENDPOINT_URL_S3"]
        self.file = os.path.join(root, "transfer")
        program = os.path.join(os.path.dirname(MQADMIN), "object_calls")
        sanitizers = {k: v for k, v in os.environ.items() if k.endswith("SAN_OPTIONS")}
        self.process = subprocess.Popen([program, url, "", region, str(addressing), ca, key_file, command], text=True,
                                        env={"PATH": os.defpath, **sanitizers, **env}, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE)
        self.result()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.communicate(timeout=guard(60))
        assert self.process.returncode == 0

    def result(self):
        entries = []
        while (words := self.process.stdout.readline().rstrip("\n").split(" ", 1))[0] == "+":
            name, size = words[1].split()
            entries.append((name, int(size)))
        if words[0] != "OK":
            raise StoreError(*words)
        return entries

    def send(self, verb, name="", length=0, offset=0):
        print(verb, name, self.file, length, offset, sep="\t", file=self.process.stdin, flush=True)

    def call(self, *words):
        self.send(*words)
        return self.result()

    def put(self, name, data, verb="put"):
        with open(self.file, "wb") as f:
            f.write(data)
        self.call(verb, name)

    def compare(self, name, data, style):
        with open(self.file, "wb") as f:
            f.write(data)
        self.call(f"compare_{style}", name)

    def get(self, name, length=1 << 24, offset=None):
        self.call("get" if offset is None else "read", name, length, offset or 0)
        with open(self.file, "rb") as f:
            return f.read()


def check_comparisons(store, name):
    """The object holds DATA."""
    for style in "whole", "range":
        store.compare(name, DATA, style)
        for other in b"x" + DATA[1:], DATA[:-1] + b"x", DATA + b"x":
            fails("DAMAGED", name, store.compare, name, other, style)
        fails("NOT_FOUND", "none", store.compare, "none", b"x", style)
    store.compare(name, DATA[:-1], "range")
    fails("TOO_LARGE", name, store.compare, name, DATA[:-1], "whole")


def check_operations(store, churn=True, keeps_folders=False):
    objects = {"a/big": DATA, "a/b/c": b"c", "a/b-1": b"", "a/b0": b"xy"}
    store.call("probe", "a/")
    for name, data in objects.items():
        store.put(name, data)
        assert store.get(name, len(data)) == data
    assert store.get("a/big", 70000, 300) == DATA[300:70300]
    assert store.get("a/b0", 2, 0) == b"xy"
    for name, length, offset in ("a/b0", 2, 1), ("a/b0", 3, 0), ("a/b0", 1, 2), ("a/b-1", 1, 0):
        fails("DAMAGED", name, store.get, name, length, offset)
    fails("TOO_LARGE", "a/big", store.get, "a/big", len(DATA) - 1)
    check_comparisons(store, "a/big")
    fails("NOT_FOUND", "a/none", store.get, "a/none")
    fails("NOT_FOUND", "a/b", store.get, "a/b", 1, 0)
    fails("INVALID", "valid name", store.get, "a/../a/big")
    assert store.call("list", "") == [("a/", 0)]
    assert store.call("list", "a/") == [("b-1", 0), ("b/", 0), ("b0", 2), ("big", len(DATA))]
    assert store.call("list", "none/") == []
    if churn:
        store.call("churn")
    for name in [*objects, "a/none"]:
        store.call("delete", name)
    assert store.call("list", "a/b/") == []
    assert store.call("list", "a/") in ([], [("b/", 0)] if keeps_folders else [])


def check_bucket(root, server, has_region=True, keeps_folders=False, churn=True):
    url, env = f"s3://{server.bucket}/some/prefix", server.env()
    with Store(root, url, env) as store:
        check_operations(store, churn, keeps_folders)
    with Store(root, "s3://missing", env) as store:
        fails("INVALID", "the bucket missing does not exist", store.get, "x")
    if has_region:
        with Store(root, url, env, region="eu-west-3") as store:
            fails("INVALID", "wrong region", store.get, "x")
    with Store(root, url, env | {"AWS_SECRET_ACCESS_KEY": "wrong", "AWS_SESSION_TOKEN": ""}) as store:
        fails("NO_PERMISSION", "refuses", store.get, "x")
