"""For with-rocketmq.sh: the console and `mqadmin backlog` against a broker without bulk statistics and without Raft."""

import os
import sys

import brokers
import ledgermq
import mqadmin
from brokers import OFFSET_PUT, until
from console import Console, quote

mqadmin.NAMESRV = os.environ["NAMESRV_ADDR"]


def check_queues(api):
    def queues():
        rows = api.get("/topics/Watched/groups", want=None).get("rows")
        return rows and rows[0]["queues"][0]["client"] and rows[0]["queues"]

    (ours,) = until(queues, "the queue with its client", wait_s=60)
    (theirs,) = mqadmin.value("consumerProgress", "-g", "watched", "-t", "Watched", "-s", "true")["queues"]
    for name in ("brokerOffset", "consumerOffset", "diff", "lastTimestamp"):
        assert ours[name] == theirs[name], (ours, theirs)
    assert (ours["diff"], ours["client"]) == (3, theirs["clientId"]) and ours["lagMillis"] > 0 and ours["stillSince"], ours
    assert [(r["lag"], r["clients"]) for r in mqadmin.value("backlog", "-g", "watched")] == [(3, 1)]
    assert [(r["count"], r["diffTotal"]) for r in mqadmin.value("consumerProgress") if r["group"] == "watched"] == [(1, 3)]
    return ours["client"]


def check_pages(api, broker, client):
    overview = api.get("/overview")
    assert overview["rowByRow"] and not overview["missing"], overview
    assert api.get("/topics/Watched")["messages"] == 5 and api.get("/topics/TBW102")["type"] == "system"
    assert [c["id"] for c in api.get("/groups/watched/clients")["rows"]] == [client]
    assert api.get(f"/groups/watched/clients/{quote(client)}/stack")["properties"]
    assert api.get("/topics/Watched/sample", broker=broker, queueId=0, offset=2)["count"] == 3
    assert api.get("/topics/Watched/clients")["senders"][0]["messages"] == 5
    for path in ("/topics/Watched/settings", "/topics/Watched/route", f"/cluster/{broker}/settings"):
        assert api.get(path)["rows"], path
    assert {c["state"] for c in api.get("/support")["capabilities"]["capabilities"]} == {"no"}


def check_half_begun_group(api, address, raw):
    """It has an offset on one queue, and a message waits in the other. Then it is deleted."""
    mqadmin.admin("updateTopic", "-b", address, "-t", "Begun", "-r", "2", "-w", "2")
    mqadmin.admin("updateSubGroup", "-b", address, "-g", "begun")
    raw.put("Begun", b"x", queue=1)
    raw.call(OFFSET_PUT, {"consumerGroup": "begun", "topic": "Begun", "queueId": 0, "commitOffset": 0})
    (row,) = until(lambda: [r for r in mqadmin.value("backlog", "-g", "begun") if r["lag"]], "the message waits")
    assert row["lagMillis"] < 86_400_000, row
    plan = api.post("/plans", {"action": "deleteGroups", "args": {"group": "begun"}}, want=None)
    done = api.post(f"/plans/{plan['id']}/apply", {"confirm": "begun"})
    assert "offsetsLost" in plan["warnings"] and [step["now"] for step in done["steps"]] == [None], done


def row_by_row(root):
    console = Console(root, port=19581).start()
    api = console.login()
    (group,) = until(lambda: [g for g in api.get("/cluster")["brokers"] if g["inRate"] is not None], "the broker")
    assert (group["state"], group["raft"], group["term"]) == ("fine", False, None), group
    address = group["replicas"][0]["address"]
    mqadmin.admin("updateTopic", "-b", address, "-t", "Watched", "-r", "1", "-w", "1")
    mqadmin.admin("updateSubGroup", "-b", address, "-g", "watched")
    raw = brokers.Client(int(address.split(":")[1]))
    for _ in range(5):
        raw.put("Watched", b"x")
    raw.call(OFFSET_PUT, {"consumerGroup": "watched", "topic": "Watched", "queueId": 0, "commitOffset": 2})
    with ledgermq.Client(mqadmin.NAMESRV) as client:
        consumer = client.consumer("Watched", group="watched")
        held = consumer.poll(wait=brokers.WAIT_S)
        assert held
        check_pages(api, group["name"], check_queues(api))
    until(lambda: api.get("/groups/watched")["clients"] == 0, "the client has left")
    check_half_begun_group(api, address, raw)
    console.stop()


if __name__ == "__main__":
    sys.exit(brokers.run([("console", row_by_row)]))
