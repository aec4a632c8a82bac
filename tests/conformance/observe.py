#!/usr/bin/env python3
"""observe.py SETTINGS FOLDER NAME:PORT:NAMESERVER_PORT...

Runs the cases for these settings against each server, and writes what it saw to FOLDER/SETTINGS-NAME.json.
With --ready in place of SETTINGS and FOLDER, it only waits until the servers take messages."""

import functools
import importlib
import json
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import catalog
from session import CASES, Server, Session
from wire import until

MESSAGES_WAIT = {"TIMER_DELAY_SEC": 3600}


def is_ready(server):
    """The broker has a route, and takes every kind of message."""
    try:
        s = Session(server, "closed_ready")
    except OSError:
        return False
    try:
        return s.put_topic().code == 0 and s.send(properties=MESSAGES_WAIT).code == s.nameserver.ask(105, topic=s.name).code == 0
    finally:
        s.close()


def refusals(server):
    """What broker and nameserver answer to each request that the catalog calls refused."""
    s = Session(server, "refusals")
    codes = [name.split("=")[1] for name in catalog.names("request", "refused")]
    answers = {code: [peer.ask(int(code)) for peer in (s.broker, s.nameserver)] for code in codes}
    s.close()
    return {code: [(frame.code, frame.remark) for frame in frames] for code, frames in answers.items()}


def observe(settings, folder, server):
    until(lambda: is_ready(server), f"{server.name} is ready")
    server.used.clear()
    errors = {}
    for function in (function for wanted, function in CASES if wanted == settings):
        s = Session(server, function.__name__)
        try:
            function(s)
        except Exception:
            errors[s.name] = traceback.format_exc()
        s.close()
    result = {"seen": server.seen, "errors": errors, "used": sorted(server.used), "refused": sorted(server.refused)}
    result["refusals"] = refusals(server) if server.name == "ledgermq" else {}
    (folder / f"{settings}-{server.name}.json").write_text(json.dumps(result, indent=1))


def codes_of(folder, name):
    if name == "ledgermq":
        return None
    lines = (folder / f"catalog-{name}.txt").read_text().splitlines()
    return {int(line.split()[2]) for line in lines if line.startswith("request ")}


def main(settings, folder, *addresses):
    for path in sorted(Path(__file__).parent.glob("cases_*.py")):
        importlib.import_module(path.stem)
    parts = [address.split(":") for address in addresses]
    servers = [Server(name, int(port), int(nameserver), codes_of(Path(folder), name)) for name, port, nameserver in parts]
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda server: observe(settings, Path(folder), server), servers))


def await_ready(*addresses):
    for name, port, nameserver in (address.split(":") for address in addresses):
        until(functools.partial(is_ready, Server(name, int(port), int(nameserver), None)), f"{name} is ready")


if __name__ == "__main__":
    await_ready(*sys.argv[2:]) if sys.argv[1] == "--ready" else main(*sys.argv[1:])
