#!/usr/bin/python3
"""Users, rules, new groups and the kinds of topics, in a browser. With PICTURES=folder it saves what it sees."""

import json
import os
import sys
from pathlib import Path

from lib.browser import Browser, brokers, console

# isort: split
from catalogue import ADMIN, NO_PERMISSION, closed_cluster, send_code  # lib.browser has put their directory on the path
from closed import write_key

NAME = "ann<b>"
TRANSPARENT = "rgba(0, 0, 0, 0)"


def examine(page, name):
    assert not page.flaws(), page.flaws()
    if "PICTURES" in os.environ:
        page.picture(f"{os.environ['PICTURES']}/{name}.png", 760)


def apply(page, action, confirm=None):
    page.find(".plan[data-result=planned]")
    if confirm:
        page.type("[name=confirm]", confirm)
    examine(page, action)
    page.click(action)
    page.find(".plan[data-result=done]")
    page.click("Close")


def open_menu(page, table, text):
    script = """return [...document.querySelectorAll(arguments[0])]
        .find(row => row.innerText.includes(arguments[1]))?.querySelector('button')"""
    page.until(lambda: page.run(script, f"[data-table={table}] tbody tr", text), f"the row of {text}").click()


def create_user(page, root):
    page.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": root})
    page.click("Create user")
    page.type("[name=user]", "misspelt")
    page.click("Generate and save a key file")
    brokers.until(Path(root, "misspelt.key").exists, "the first key file is saved")
    page.type("[name=user]", NAME)
    examine(page, "user-form")
    page.click("Preview")
    page.sees("Delete misspelt.key")
    saved = brokers.until(lambda: "".join(path.read_text() for path in Path(root).glob("ann*.key")), "the key file is saved")
    page.click("Back")
    page.click("Preview")
    apply(page, "Create user")
    assert len(list(Path(root).glob("ann*.key"))) == 1
    return tuple(line.partition("=")[2] for line in saved.splitlines())


def check_connections(page, broker, key):
    client = brokers.Client(broker.port, key=key)
    client.call(brokers.HEARTBEAT, {}, json.dumps({"clientID": "till@7", "producerDataSet": [{"groupName": "tills"}]}).encode())
    page.go("/topics/Tickets?tab=clients")
    page.until(lambda: [(row["id"], row["user"]) for row in page.rows("producers")] == [("till@7", NAME)], "the producer's user")
    page.go("/access")
    open_menu(page, "users", NAME)
    page.click("Show connections")
    address = f"127.0.0.1:{client.sock.getsockname()[1]}"
    page.until(lambda: (address, "till@7") in [(row["address"], row["id"]) for row in page.rows("connections")], "the connection")
    examine(page, "connections")
    client.close()
    page.sees("Nobody is connected with this key")
    page.click("Close")


def manage_access(page, root, broker):
    page.open("/access")
    key = create_user(page, root)
    open_menu(page, "users", NAME)
    backdrop = "return getComputedStyle(document.querySelector(arguments[0]), '::backdrop').backgroundColor"
    assert page.run(backdrop, ".menu:popover-open") == TRANSPARENT, "only a dialog dims the page"
    page.click("Set rule")
    page.find("dialog[open]")
    assert page.run(backdrop, "dialog[open]") != TRANSPARENT
    page.type("[name=resource]", "Topic:T*")
    page.find("[name=Pub]").click()
    page.type("[name=sourceIps]", "127.0.0.0/8, ::1")
    examine(page, "rule-form")
    page.click("Preview")
    apply(page, "Set rule")
    assert send_code(broker, key, "Tickets") == 0

    check_connections(page, broker, key)

    open_menu(page, "users", NAME)
    page.click("Change user")
    page.find("[name=userStatus] [value=disable]").click()
    page.click("Preview")
    apply(page, "Change user")
    assert send_code(broker, key, "Tickets") == NO_PERMISSION
    wanted = [("Enabled", "a, b"), ("Disabled", "a, b")]
    page.until(lambda: [(row["userStatus"], row["brokers"]) for row in page.rows("users")] == wanted, "both users")
    page.sees("this console")
    examine(page, "access")
    page.look(language="zh", theme="dark", width=400)
    page.sees("已禁用")
    examine(page, "access-zh")
    page.look()

    open_menu(page, "rules", NAME)
    page.click("Delete rule")
    apply(page, "Delete rule")
    open_menu(page, "users", NAME)
    page.click("Delete user")
    apply(page, "Delete user", f"User:{NAME}")
    page.until(lambda: len(page.rows("users")) == 1 and not page.rows("rules"), "user and rule are gone")


def access(root):
    os.mkdir(f"{root}/archive")
    cluster = closed_cluster(root, of={"a": {"archiveUrl": f"file://{root}/archive"}})
    server = console.Console(root, accessKeyFile=write_key(root + "/console.key", ADMIN)).start()
    cluster.create("ab")
    with Browser(server) as page:
        manage_access(page, root, cluster.groups["a"].replicas[0])
        page.go("/groups")
        page.click("Create group")
        page.type("[name=group]", "billing")
        examine(page, "group-form")
        page.click("Preview")
        apply(page, "Create group")
        page.sees("billing", "[data-table=groups]")

        api = server.login()
        args = {"topic": "Prices", "broker": "a", "settings": {"attributes": {"cleanup.policy": "COMPACTION"}}}
        api.post(f"/plans/{api.post('/plans', {'action': 'createTopic', 'args': args})['id']}/apply")
        page.go("/topics")
        wanted = {("Compacted", "Forever"), ("Static", "3 d or more")}
        page.until(lambda: wanted <= {(row["type"], row["retention"]) for row in page.rows("topics")}, "kinds and retention")
        examine(page, "topics")
        for kind, shown in ("compacted", {"Compacted"}), ("normal", {"Normal"}):
            page.find(f"option[value={kind}]").click()
            page.until(lambda shown=shown: {row["type"] for row in page.rows("topics")} == shown, f"only {kind} topics")
        page.go("/topics/Prices")
        page.sees("Forever")
        examine(page, "topic")

        page.driver.delete_all_cookies()
        page.open("/access")
        page.login("operator", console.PASSWORD)
        page.find(".frame .notice")
        assert not page.count("[data-table]")


sys.exit(brokers.run([("access", access)]))
