#!/usr/bin/python3
"""What the dialog of a change says: refusals in Chinese, and only such promises as it keeps."""

import re
import sys

from lib.browser import WEB, Browser, brokers, console

# isort: split
from catalogue import ADMIN, closed_cluster  # lib.browser has put their directory on the path
from closed import write_key

OPEN = "return import('/parts/plan.js').then(({openPlan}) => openPlan(...arguments))"
LOSE_ANSWERS = """
    const send = fetch;
    window.fetch = async (address, options) => {
        const answer = await send(address, options);
        if (address.endsWith('/apply'))
            throw new TypeError('Failed to fetch');
        return answer;
    };
"""
# The action, what its page gives, what is typed, and a part of the refusal.
REFUSED = [
    ("createTopic", {}, {"topic": "订单"}, "名称须为"),
    ("createTopic", {}, {"topic": "Orders"}, "已有主题 Orders"),
    ("createGroup", {}, {"group": "a b"}, "名称须为"),
    ("createUser", {}, {"user": "张三", "password": "x"}, "用户：名称须为"),
    ("setQuota", {}, {"subject": "Topic:Orders", "messagesPerSecond": "many"}, "不能是“many”"),
    ("setQuota", {}, {"subject": "Topic:Orders"}, "至少填写一项"),
    ("setRule", {"subject": "Role:r"}, {"resource": "Orders"}, "资源“Orders”须为"),
    ("setRule", {"subject": "Role:r"}, {"resource": "Topic:T", "sourceIps": "here"}, "“here”不是 IP 地址"),
    ("sendMessage", {"topic": "Orders"}, {"body": "x", "delay": "soon"}, "延时“soon”无效"),
    ("sendMessage", {"topic": "Orders"}, {"body": "x", "queueId": "99"}, "队列 99 不可写"),
]


def fill(page, action, given, typed):
    page.run(OPEN, action, given)
    for name, text in typed.items():
        page.type(f"dialog [name={name}]", text)


def check_refusals_in_chinese(page):
    page.look(language="zh")
    for action, given, typed, wanted in REFUSED:
        fill(page, action, given, typed)
        page.click("预览")
        page.sees(wanted, "dialog .notice")
        assert not re.search(r"[a-z]{2,} [a-z]{2,} [a-z]{2,}", page.text("dialog .notice")), page.text("dialog .notice")
        page.click("取消")
    page.quiet(but="status of 4")

    fill(page, "createTopic", {}, {"writeQueueNums": "0"})
    page.click("预览")
    messages = [page.find(f"[name={name}]").get_property("validationMessage") for name in ("topic", "writeQueueNums")]
    assert messages == ["请填写此项。", "最小值为 1。"], messages
    for name, text in {"topic": "Refunds", "writeQueueNums": "8", "attributes": "colour=red"}.items():
        page.type(f"[name={name}]", text)
    page.click("预览")
    page.click("新建主题")
    page.sees("属性“+colour=red”：没有这个属性", "dialog")
    page.click("关闭")
    page.look()


def check_deletion_names_delayed_messages(page, api):
    for delay in "1h", "2h", "":
        api.post("/messages", {"topic": "Orders", "body": "x", "delay": delay})
    page.run(OPEN, "deleteTopics", {"topics": ["Orders"]})
    page.sees("vanish with Orders on a: 3.", "dialog")
    page.sees("2 of them are delayed", "dialog")
    page.click("Cancel")


def check_promises_to_an_operator(page, api):
    fill(page, "createTopic", {}, {"topic": "Tickets\n"})
    page.sees("Nothing has changed yet. An undo that deletes anything needs an admin.", "dialog")
    page.run(LOSE_ANSWERS)
    page.click("Create topic")
    page.sees("The answer was lost", "dialog")
    assert api.get("/changes")["rows"][0]["object"] == "Tickets" and "Nothing has changed" not in page.text("dialog")


def forms(root):
    closed_cluster(root)
    server = console.Console(root, webDir=WEB, accessKeyFile=write_key(root + "/console.key", ADMIN)).start()
    api = server.login()
    api.post(f"/plans/{api.post('/plans', {'action': 'createTopic', 'args': {'topic': 'Orders', 'broker': 'a'}})['id']}/apply")
    with Browser(server, "operator") as page:
        check_deletion_names_delayed_messages(page, api)
        check_promises_to_an_operator(page, api)
    with Browser(server) as page:
        check_refusals_in_chinese(page)


sys.exit(brokers.run([("forms", forms)]))
