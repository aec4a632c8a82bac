#!/usr/bin/python3
"""console/api/openapi.yaml tells the truth: it has the rows of routes.c, and real answers fit its schemas.

Every operation is called on the backlog demo: by those who may not, as it is meant, with hostile values, and without brokers.
"""

import glob
import os
import re
import signal
import sys

import jsonschema
import yaml
from lib import demo
from lib.browser import brokers, console

ROLES = "none", *console.ROLES
HOSTILE = "<script>alert(1)</script>", "../\"'\\\r\n%s%n,:@", "x" * 1000, "-1", str(2**63 - 1), str(-(2**63)), b"\xff\xfe"


class Loader(yaml.SafeLoader):
    """Refuses a key that is there twice, and turns OpenAPI's `nullable` into what JSON Schema says for it."""

    def construct_mapping(self, node, deep=False):
        mapping = super().construct_mapping(node, deep=True)
        assert len(mapping) == len(node.value), f"a key is there twice {node.start_mark}"
        return {"anyOf": [{"type": "null"}, mapping]} if mapping.pop("nullable", False) else mapping


def read(path):
    with open(os.path.join(brokers.TOP, path), encoding="utf-8") as f:
        return f.read()


SPEC = yaml.load(read("console/api/openapi.yaml"), Loader)
OPERATIONS = {(method.upper(), path): item[method] for path, item in SPEC["paths"].items() for method in item}
TABLE = read("console/routes.c").split("routes_probes")[0]
ROUTES = {(method, path): role.lower() for method, path, role in re.findall(r'\{"(\w+)",\s+"(.*?)",\s+ROLE_(\w+)', TABLE)}


def follow(node):
    if "$ref" not in node:
        return node
    target = SPEC
    for key in node["$ref"].split("/")[1:]:
        target = target[key]
    return target


def parameters(route, place):
    return [p["name"] for p in map(follow, OPERATIONS[route].get("parameters", ())) if p["in"] == place]


def the_table_is_described(_):
    described = {route: operation.get("x-role", "viewer") for route, operation in OPERATIONS.items()}
    assert described == ROUTES, sorted(described.items() ^ ROUTES.items())
    assert {path for (_, path), role in ROUTES.items() if role == "none"} == {"/session", "/session/end"}
    for route in ROUTES:
        assert parameters(route, "path") == re.findall(r"\{(\w+)\}", route[1]), route
    for reference in re.findall(r"#/components/[\w/]+", read("console/api/openapi.yaml")):
        follow({"$ref": reference})


class Judge:
    """Sees every answer."""

    def __init__(self):
        self.succeeded, self.complaints = set(), {}

    def __call__(self, method, target, status, kind, value):
        route = next(r for r in ROUTES if r[0] == method and re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", r[1]), target.split("?")[0]))
        if status == 200:
            self.succeeded.add(route)
        responses = OPERATIONS[route]["responses"]
        content = follow(responses.get(str(status)) or responses["default"])["content"]
        assert status != 500 and kind in content, (method, target, status, kind)
        if isinstance(value, bytes) or "fields=" in target:
            return
        schema = {"allOf": [content[kind]["schema"]], "components": SPEC["components"]}
        for error in jsonschema.Draft4Validator(schema).iter_errors(value):
            self.complaints[route, *error.schema_path] = f"{method} {target[:80]}: {list(error.path)}: {error.message[-200:]}"


def fill(path, values):
    return re.sub(r"\{(\w+)\}", lambda name: console.quote(values.get(name[1], "x")), path)


def lower_roles_are_refused(site, users_file):
    with open(users_file, "a") as f:
        f.writelines(f"{role}:{role}:{console.HASH}\n" for role in ("viewer", "operator"))
    for role in ROLES[:-1]:
        api = console.Api(site)
        sources = (f"127.0.{n // 250}.{n % 250 + 2}" for n in range(10000))  # until the file is read, logins fail and are counted

        def logs_in():
            api.source = next(sources)
            return api.post("/session", {"user": role, "password": console.PASSWORD}, want=None).get("user")

        if role != "none":
            brokers.until(logs_in, f"{role} is known")
        for (method, path), least in ROUTES.items():
            if ROLES.index(role) < ROLES.index(least):
                api.call(method, fill(path, {}), b"{}" if method == "POST" else None, 401 if role == "none" else 403)
        api.post("/session/end")


def good_gets(api):
    """Makes the POSTs, and returns for every GET values for its path and query."""
    queue = api.get("/groups/invoicing")["diagnosis"]["queue"]
    place = {"broker": queue["broker"], "queueId": queue["queueId"]}
    api.post("/silences", {"id": api.get("/problems")["rows"][0]["id"], "millis": 60000})
    api.post("/messages", {"topic": "Refunds", "body": HOSTILE[0]})
    applied, waiting = (api.post("/plans", {"action": "skipBacklog", "args": {"group": group, "topic": topic}})["id"]
                        for group, topic in (("loyalty-points", "Orders"), ("recommendations", "PageViews")))
    api.post(f"/plans/{applied}/apply")
    message = api.get("/messages", topic="Orders", key="order-48203")["rows"][0]["msgId"]  # it has become a dead letter
    usual = {"topic": "Payments", "group": "invoicing", "broker": queue["broker"], "client": queue["client"], "id": message,
             "user": "ann"}
    special = {
        "/topics/{topic}/sample": place,
        "/history": {"series": "in,group:invoicing:lag"},
        "/search": {"q": "in"},
        "/messages": {"topic": "Orders", "text": "order"},
        "/dead-letters/{group}": {"group": "mailer"},
        "/dead-letters/{group}/messages": {"group": "mailer"},
        "/plans/{id}": {"id": waiting},
        "/changes/{id}": {"id": applied},
    }
    return {path: {name: usual[name] for name in parameters((method, path), "path")} | special.get(path, {})
            for method, path in ROUTES if method == "GET" and path != "/events"}


def get(api, path, values, want=None):
    return api.get(fill(path, values), want, **{k: v for k, v in values.items() if f"{{{k}}}" not in path})


def answers_fit(root):
    judge = Judge()
    console.WATCHERS.append(judge)
    with demo.running(root) as site:
        api = site.api
        lower_roles_are_refused(site, f"{root}/run/console/users")
        gets = good_gets(api)
        for path, values in gets.items():
            get(api, path, values, want=200)
        assert ROUTES.keys() - judge.succeeded == {("GET", "/events")}, ROUTES.keys() - judge.succeeded
        for path, values in gets.items():
            for name in parameters(("GET", path), "path") + parameters(("GET", path), "query"):
                for value in HOSTILE:
                    get(api, path, values | {name: value})
        for pid_file in glob.glob(f"{root}/run/g*.pid"):
            os.kill(int(read(pid_file)), signal.SIGKILL)
        brokers.until(lambda: api.get("/overview")["replicasUp"] == 0, "the console misses the brokers")
        for path, values in gets.items():
            get(api, path, values)
    assert not judge.complaints, "\n".join(judge.complaints.values())


sys.exit(brokers.run((test.__name__, test) for test in (the_table_is_described, answers_fit)))
