#!/usr/bin/python3
"""The page Doctor in a browser."""

import sys

from lib.browser import Browser, brokers, console

# isort: split
import mqadmin  # lib.browser has put its directory on the path


def texts(page, selector):
    return page.run("return [...document.querySelectorAll(arguments[0])].map(e => e.textContent)", selector)


def doctor(root):
    group = mqadmin.start(root)
    server = console.Console(root).start()
    api = server.login()
    with Browser(server) as page:
        page.open("/doctor")
        page.sees("The group has no group address")
        leader = group.wait()
        next(r for r in group.replicas if r is not leader).kill()
        brokers.until(lambda: api.get("/doctor")["verdict"] == "critical", "the leader misses the replica")
        page.click("Check again")
        page.sees("Only 2 of 3 voters are healthy")
        assert texts(page, ".tag")[0] == "noQuorumMargin" and "replicaDown" in texts(page, ".tag")
        assert texts(page, ".seen")[0] == api.get("/doctor")["findings"][0]["seen"]
        page.look(language="zh", width=400)
        page.sees("3 个投票副本中只有 2 个健康")
        assert not page.flaws(), page.flaws()


sys.exit(brokers.run([("doctor", doctor)]))
