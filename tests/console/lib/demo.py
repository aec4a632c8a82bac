"""demo/demo-backlog.sh as a subject of tests and pictures, and the addresses of all pages in it."""

import contextlib
import os
import signal
import subprocess
import types

from lib.browser import brokers, console
from hang_guard import guard

PORT_BASE = 700
READY_S = guard(150)
TROUBLES = {("stuck", "invoicing"), ("tooSlow", "recommendations"), ("nobody", "loyalty-points")}


@contextlib.contextmanager
def running(root):
    """Gives the console's `url` and `api`, once it names all TROUBLES."""
    demo = types.SimpleNamespace(port=8082 + PORT_BASE, url=f"http://127.0.0.1:{8082 + PORT_BASE}")
    env = os.environ | {"RUN_DIR": f"{root}/run", "PORT_BASE": str(PORT_BASE), "CONSOLE_PASSWORD": console.PASSWORD}
    with open(f"{root}/demo.log", "w") as log:
        script = subprocess.Popen([f"{brokers.TOP}/demo/demo-backlog.sh"], env=env, stdout=log, stderr=log)

    def ready():
        with open(log.name) as f:
            said = f.read()
        assert script.poll() is None, said
        return "demo-backlog: ready" in said

    try:
        brokers.until(ready, "the demo is ready", READY_S)
        demo.api = console.Api(demo)
        demo.api.post("/session", {"user": "admin", "password": console.PASSWORD})
        with contextlib.closing(demo.api.live("/problems")) as stream:
            stream.until(lambda found: TROUBLES <= {(p["kind"], p["group"]) for p in found["rows"]}, "all troubles")
        yield demo
    finally:
        script.send_signal(signal.SIGTERM)
        script.wait()


def pages(api, topic="Payments", group="invoicing"):
    """{name: address} of every page, and of most tabs. The message is the one at which the group stands."""
    queue = api.get(f"/groups/{console.quote(group)}")["diagnosis"]["queue"]
    topic, group = f"/topics/{console.quote(topic)}", f"/groups/{console.quote(group)}"
    sample = api.get(f"{topic}/sample", broker=queue["broker"], queueId=queue["queueId"], offset=queue["consumerOffset"] or 0)
    return {
        "overview": "/",
        "topics": "/topics",
        "topic": topic,
        **{f"topic-{tab}": f"{topic}?tab={tab}" for tab in ("queues", "messages", "timers", "transactions", "clients", "route", "settings")},
        "groups": "/groups",
        "group": group,
        "messages": f"/messages?q=topic:{topic.removeprefix('/topics/')}",
        "message": f"/messages/{sample['first']['offsetId']}",
        **{name: f"/{name}" for name in ("dead-letters", "cluster", "quotas", "access", "doctor", "changes", "about")},
        **{f"cluster-{tab}": f"/cluster?tab={tab}" for tab in ("failovers", "members", "nameservers", "configuration")},
        **{f"about-{tab}": f"/about?tab={tab}" for tab in ("access", "polls")},
    }
