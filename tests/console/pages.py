#!/usr/bin/python3
"""The pages in a browser, on clusters whose every number is known: what they show, how they follow, what they survive."""

import csv
import json
import subprocess
import sys

from lib import demo
from lib.browser import Browser, brokers, console
from selenium.webdriver import ActionChains, Keys

import mqadmin

SCRIPT = "=<img src=x onerror=alert(1)><script>alert(2)</script>"
TOPIC, GROUP = "orders%2F|" + "o" * 110, "billing%|" + "b" * 100  # as odd and as long as brokers allow
TOPIC_PAGE, QUEUES = f"/topics/{console.quote(TOPIC)}", f"group:{GROUP}"
MANY = 50_000
WIDEST = 65_536  # queues of a topic at one broker
# However slow the machine, the group is no problem.
PATIENT = {"queueStuckMs": 900_000, "queueNobodyMs": 900_000}


def commit(client, queue, offset):
    client.call(brokers.OFFSET_PUT, {"consumerGroup": GROUP, "topic": TOPIC, "queueId": queue, "commitOffset": offset})


def fill(client):
    """10, 20, 30 and 40 messages. The group has no offset on the last queue. All free texts are SCRIPT."""
    for queue in range(4):
        for _ in range(10 * queue + 10):
            client.put(TOPIC, SCRIPT.encode(), queue, f"KEYS\x01{SCRIPT}\x02TAGS\x01{SCRIPT}\x02")
    subscription = {"topic": TOPIC, "subString": SCRIPT, "subVersion": 1}
    consumer = {"groupName": GROUP, "messageModel": "CLUSTERING", "subscriptionDataSet": [subscription]}
    client.call(brokers.HEARTBEAT, body=json.dumps({"clientID": SCRIPT, "consumerDataSet": [consumer]}).encode())
    for queue in range(3):
        commit(client, queue, 5)
        client.pull(TOPIC, queue, 5, count=2, group=GROUP)


def shows(page, table, field, texts):
    page.until(lambda: [row[field] for row in page.rows(table)] == texts, f"{field} is {texts}")


def numbers_equal_mqadmins(page):
    page.open(TOPIC_PAGE)
    shows(page, QUEUES, "diff", ["5", "15", "25", "–"])
    page.find("[data-field=diff] .unknown[title*='never committed']")
    assert page.copied("Copy the mqadmin command") == f"mqadmin consumerProgress -g '{GROUP}' -t '{TOPIC}' -s true"
    printed = mqadmin.value("consumerProgress", "-g", GROUP, "-t", TOPIC, "-s", "true")["queues"]
    for field in "queueId", "brokerOffset", "consumerOffset", "diff":
        shows(page, QUEUES, field, ["–" if row[field] is None else str(row[field]) for row in printed])
    rows = list(csv.DictReader(page.copied("Copy as CSV").splitlines()))
    assert [row["Diff"] for row in rows] == ["5", "15", "25", ""] and rows[0]["Client"] == "'" + SCRIPT, rows
    lines = page.copied("Copy as text").splitlines()
    assert lines[2][lines[0].index("Diff"):].startswith("15 "), lines


def cells_change_in_place(page, client):
    """The row that has focus and selection moves to the top, and keeps both."""
    page.click("Diff")
    page.open(page.address())
    shows(page, QUEUES, "queueId", ["2", "1", "0", "3"])
    page.press("jjjk")
    page.run("getSelection().selectAllChildren(document.activeElement.cells[2])")
    commit(client, 2, 29)
    shows(page, QUEUES, "diff", ["15", "5", "1", "–"])
    assert page.text("tr:focus [data-field=queueId]") == "1" and page.run("return String(getSelection())") == SCRIPT


def keys_lead_everywhere(page):
    page.press("gt")
    shows(page, "topics", "name", [TOPIC])
    page.press("j\n")
    page.sees(TOPIC, "h1")
    ActionChains(page.driver).key_down(Keys.CONTROL).send_keys("k").key_up(Keys.CONTROL).send_keys("onerror").perform()
    page.sees(SCRIPT, "[aria-selected]")
    page.press("\n")
    shows(page, "clients", "id", [SCRIPT])
    page.driver.back()
    page.sees(TOPIC, "h1")
    page.press("?")
    page.sees("Go to Cluster", "dialog")
    page.press(Keys.ESCAPE)


def times_follow_the_zone(page):
    page.driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "Asia/Shanghai"})
    for zone, text in ("local", "1970-01-01 08:00:01"), ("utc", "1970-01-01 00:00:01"):
        page.look(zone=zone)
        script = "return import('/parts/format.js').then(f => [f.time(1000), f.parseTime(f.time(1000))])"
        assert page.run(script) == [text, 1000]


def copies_are_harmless(page):
    key = "a'$(id)\x03reboot\n\x1b[201~\x9b"
    script = "return import('/parts/table-text.js').then(t => [t.command`${arguments[0]}`, t.csv([arguments[1]])])"
    command, line = page.run(script, key, ["=1", "a;=1", "a\t@1", "a-1", -1])
    assert command.isprintable() and line == "'=1,a;'=1,a\t'@1,a-1,-1\n", (command, line)
    assert subprocess.check_output(["bash", "-c", command.replace("mqadmin", "printf %s")]) == key.encode()


def a_reset_is_undone(page):
    page.go(TOPIC_PAGE)
    page.click("Reset by time")
    page.click("Preview")
    page.click("Repeat 39 messages")
    shows(page, QUEUES, "consumerOffset", ["0"] * 4)
    page.click("Undo")
    page.click("Skip 39 messages")
    shows(page, QUEUES, "consumerOffset", ["5", "5", "29", "–"])
    page.click("Close")


def visit(page, pages, errors=False):
    for address in pages.values():
        page.go(address)
        assert page.text("h1") and not page.count("main img, main script"), address
        assert errors or not page.count(".failure"), address
        assert not page.flaws(), (address, page.flaws())


def the_leader_is_killed(page, group):
    page.go(TOPIC_PAGE)
    group.leader().kill()
    brokers.until(group.leader, "a new leader").client().put(TOPIC, b"after", 0)
    shows(page, QUEUES, "brokerOffset", ["11", "20", "30", "40"])
    page.sees("Failover", ".curve")
    page.go("/")
    page.find(".failovers a")
    page.sees("Replica down")
    page.click("Silence")
    page.click("Silence for 1 h")
    page.sees("Silenced by admin")


def all_brokers_die(page, group, pages):
    page.go(TOPIC_PAGE)
    for replica in group.running():
        replica.kill()
    page.sees("No fresh numbers from broker-s")
    assert "0" not in [row["diff"] for row in page.rows(QUEUES)]
    visit(page, pages, errors=True)
    page.go("/topics")
    page.sees("as of", ".age")
    page.quiet(but="status of (404|50[234])")  # the browser itself notes each refused request


def the_console_restarts(page, server):
    page.go("/topics?q=ord")
    server.stop()
    page.sees("The connection to the console was lost")
    server.start()
    page.login("viewer", "wrong")
    page.sees("The user or the password is wrong")
    page.login("viewer", console.PASSWORD)
    page.find("button[aria-disabled][title='Needs the role operator']")
    page.sees("Live", ".status")
    assert page.address() == "/topics?q=ord"
    page.quiet(but="net::ERR_|status of 401")


def small_cluster(root):
    group = mqadmin.start(root, **PATIENT)
    client = group.leader().client()
    fill(client)
    server = console.Console(root, otherConsoles="Shanghai=https://mq.example.org/").start()
    with Browser(server) as page:
        page.sees("Shanghai", "a[href='https://mq.example.org/']")
        numbers_equal_mqadmins(page)
        pages = demo.pages(server.login(), TOPIC, GROUP)
        cells_change_in_place(page, client)
        keys_lead_everywhere(page)
        times_follow_the_zone(page)
        copies_are_harmless(page)
        a_reset_is_undone(page)
        for address in f"/topics/{console.quote(SCRIPT)}", f"/groups/{console.quote(SCRIPT)}":
            page.go(address)
            page.sees(SCRIPT, "h1")
        the_leader_is_killed(page, group)
        page.look(width=400)
        visit(page, pages)
        page.look()
        page.quiet()
        all_brokers_die(page, group, pages)
        the_console_restarts(page, server)


def many_topics(root):
    mqadmin.new_group(root)
    alone = brokers.Group(root, 1, namesrvAddr=mqadmin.NAMESRV)
    alone.start()
    names = [f"topic-{number:05}" for number in range(MANY)]
    with open(f"{root}/topics.json", "w") as f:
        json.dump([{"topicName": name, "readQueueNums": 1, "writeQueueNums": 1, "perm": 6} for name in names], f)
    with Browser(console.Console(root).start()) as page:
        page.open("/topics?sort=name")
        page.sees("No topics yet")
        mqadmin.admin("updateTopicList", "-b", f"127.0.0.1:{alone.leader().port}", "-f", f.name)
        page.sees("50,000 rows")
        for index in 25_000, MANY - 1, 77:
            page.run("const s = document.querySelector('.scroller'); s.scrollTop = arguments[0] * 40", index)
            page.sees(names[index], f"tr[aria-rowindex='{index + 2}']")
            assert page.count("tr") < 60
        page.type(".filter input", "c-4999")
        shows(page, "topics", "name", names[-10:])
        assert page.address() == "/topics?sort=name&q=c-4999" and page.count(".filter input:focus")
        wanted = [name for name in names if "99" in name]  # more than one answer holds
        page.go("/topics?q=99")
        page.sees(f"{len(wanted):,} rows")
        assert [line.split(",")[0] for line in page.copied("Copy as CSV").splitlines()[1:]] == wanted


def wide_topic(root):
    """As many groups as a page shows, on the widest topic. JSON spells each byte of their clients' ids with six."""
    client = mqadmin.start(root, **PATIENT).leader().client()
    mqadmin.admin("updateTopic", "-c", "DefaultCluster", "-t", TOPIC, "-r", str(WIDEST), "-w", str(WIDEST))
    groups = [f"{number}{GROUP}" for number in range(6)]
    consumers = [{"groupName": group, "subscriptionDataSet": [{"topic": TOPIC, "subString": "*"}]} for group in groups]
    client.call(brokers.HEARTBEAT, body=json.dumps({"clientID": "\x01" * 255, "consumerDataSet": consumers}).encode())
    for queue in *range(16), 40_000, 40_000:
        client.put(TOPIC, b"x", queue)
        for group in groups:
            client.pull(TOPIC, queue, 0, group=group)
            client.call(brokers.OFFSET_PUT, {"consumerGroup": group, "topic": TOPIC, "queueId": queue, "commitOffset": 0})
    server = console.Console(root).start()
    api = server.login()
    brokers.until(lambda: [r["lag"] for r in api.get(f"{TOPIC_PAGE}/groups", None).get("rows", ())] == [18] * 6, "all lags")
    size = len(api.fetch("GET", f"/api/v1{TOPIC_PAGE}/groups?limit=6")[2])
    assert size < 2**18, size
    for position, first, end in (95, 0, 96), (96, 96, 192), (2**31 - 1, 65_472, WIDEST):  # a reading alone has longer pages
        (row,) = api.get(f"/groups/{console.quote(groups[0])}/queues", queueAt=position)["rows"]
        assert [queue["queueId"] for queue in row["queues"]] == list(range(first, end)), position
    with Browser(server) as page:
        def shows_from(first):
            shows(page, f"group:{groups[-1]}", "queueId", [str(first + n) for n in range(16)])
            page.sees(f"Rows {first + 1:,}–{first + 16:,} of 65,536 queues", "footer")

        page.open(TOPIC_PAGE)
        shows_from(0)
        for button, first in ("Next", 16), ("To the worst queue", 40_000), ("Previous", 39_984):
            page.click(button, "footer")
            shows_from(first)
        page.type("footer input", "70000\n")
        shows_from(WIDEST - 16)
        assert "Next" not in page.text("footer")
        page.look(language="zh", width=400)
        assert not page.flaws(), page.flaws()


sys.exit(brokers.run([(test.__name__, test) for test in (small_cluster, many_topics, wide_topic)]))
