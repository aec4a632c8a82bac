#!/usr/bin/python3
"""The pages of messages and dead letters in a real browser. With PICTURES=DIR it leaves pictures of them there."""

import json
import os
import pathlib
import random
import shlex
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "lib"))
from browser import WEB, Browser  # noqa: E402

import console  # noqa: E402
import post  # noqa: E402
from brokers import run, until  # noqa: E402
from mqadmin import admin  # noqa: E402
from post import HOSTILE, SCRIPT, Post, now, routed  # noqa: E402

PICTURES = os.environ.get("PICTURES")
LOOKS = {"": {}, "-zh-dark": {"language": "zh", "theme": "dark"}, "-narrow": {"width": 420}}
ORDER = b'{"order":9007199254740993%03d,"amount":10.50,"currency":"CNY","items":[{"sku":"tea-oolong","count":2}],"gift":false}'
ORDERS, HERO = 70, 12
# Each page of a search is small, and all but the first wait until the test lets them go.
SLOW_PAGES = """
    const send = fetch;
    window.held = [];
    window.fetch = async (address, options) => {
        const url = new URL(address, location);
        if (!window.held || !url.searchParams.has('text'))
            return send(address, options);
        if (url.searchParams.has('next'))
            await new Promise(release => held.push(release));
        url.searchParams.set('budget', 1);
        return send(url, options);
    };
"""
FIELD = ".message-search input"


def name_of(number):
    return f"0A0001175C2A18B4AAC27D3F{number * 7919:08X}"


def picture(page, name):
    for suffix, look in LOOKS.items() if PICTURES else ():
        page.look(**look)
        page.picture(f"{PICTURES}/{name}{suffix}.png")
    if PICTURES:
        page.look()


def work(seconds):
    """Only so that a picture has something to show."""
    time.sleep(seconds if PICTURES else 0)


def live_a_life(shop, port):
    """One order that five groups treat in five ways. Billing and shipping write trace records."""
    groups = {group: Post(port) for group in ("billing", "shipping", "points", "refunds")}
    for number, (group, client) in enumerate(groups.items()):
        client.greet(f"10.0.2.{11 + number}@{group}", group, "Orders")
        client.commit(group, "Orders", HERO)  # A push consumer has an offset before it gets a message.
    name, began = name_of(HERO), now()
    offset_id = shop.mail("Orders", ORDER % HERO, TAGS="paid", KEYS=f"order-{HERO}", UNIQ_KEY=name)
    shop.trace(name, ("Pub", began, "r", "checkout", "Orders", name, "paid", "k", "h", 1, now() - began, 0, offset_id, "true"))
    groups["points"].take("points", "Orders", HERO)
    groups["refunds"].pull("Orders", 0, HERO - 2, group="refunds", tags="refunded")
    for group, offset in ("points", HERO + 1), ("refunds", HERO + 1), ("reports", 0):
        groups.get(group, shop).commit(group, "Orders", offset)
    for group, retry, code, level in ("billing", 0, 2, 1), ("shipping", 0, 1, 1), ("billing", 1, 2, 1), ("shipping", 1, 0, 0), ("billing", 2, 2, -1):
        topic, offset = (f"%RETRY%{group}", retry - 1) if retry else ("Orders", HERO)
        position, began = groups[group].take(group, topic, offset), now()
        work(0.04 * (code + 1))
        shop.trace_attempt(name, group, began, retry, code)
        if level:
            shop.call(post.SEND_BACK, {"group": group, "offset": position, "delayLevel": level})
        groups[group].commit(group, topic, offset + 1)


def prepare(root):
    first, second = post.start(root, messageDelayLevel="1s", serverChannelMaxIdleTimeSeconds=3600)
    shop = Post(first.port)
    for topic in "Orders", "Odd", "Texts", "Tickets":
        shop.make(topic)
    Post(second.port).make("Orders")
    for number in range(ORDERS):
        if number == HERO:
            live_a_life(shop, first.port)
        else:
            shop.mail("Orders", ORDER % number, TAGS="paid" if number % 10 else "refunded", KEYS=f"order-{number}", UNIQ_KEY=name_of(number))
        if number in (20, 35, 61):
            shop.fail("billing", "Orders", number)
        work(random.expovariate(12))
    routed("Orders", 2)
    routed("%DLQ%billing")
    return shop, second


def search(page, words):
    page.type(FIELD, words + "\n")


def shows(page, count):
    page.until(lambda: len(page.rows("messages")) == count, f"{count} messages")


def exported(page, root, button):
    file = pathlib.Path(root, "messages.jsonl")
    page.driver.execute_cdp_cmd("Page.setDownloadBehavior", {"behavior": "allow", "downloadPath": root})
    page.click(button)
    lines = until(lambda: file.exists() and file.read_text().splitlines(), "the file")
    file.unlink()
    return [json.loads(line) for line in lines]


def confirm(page, effect):
    page.click(effect)
    page.find(".plan[data-result=done]")
    page.click("Close")


def check_search(page, root):
    page.go("/messages")
    picture(page, "messages-start")
    search(page, "topic:Orders after:10m")
    page.sees(f"newest 50 of {ORDERS}")
    assert [m["msgId"] for m in exported(page, root, "Export all")] == [name_of(n) for n in range(ORDERS)]
    page.click("Go on")
    shows(page, ORDERS)
    search(page, "topic:Orders tag:refunded after:10m")
    shows(page, 7)
    picture(page, "messages")
    bar = page.find(".hits button:enabled")
    hits = int(bar.get_attribute("title").split()[0])
    bar.click()
    shows(page, hits)
    search(page, "after:soon")
    page.sees("“after:soon” cannot be read")
    search(page, "topic:Orders after:03:00 before:02:00")
    page.sees("No time is both after")
    search(page, "order-999 after:1h")
    page.sees("order-999", ".nothing")
    picture(page, "messages-empty")


def offsets(page):
    return [int(row["queueOffset"]) for row in page.rows("messages")]


def check_contents(page, shop, root):
    """A ticket has an order number, which is no key."""
    number = f"9007199254740993{HERO:03}"
    page.go("/messages")
    search(page, number)
    page.sees(f"with the id or key “{number}”")
    page.find("datalist option[value=Orders]")
    picture(page, "find-topic")
    page.type(".topic-chooser input", "Orders\n")
    page.sees(number, "mark")
    assert [(row["queueId"], row["queueOffset"]) for row in page.rows("messages")] == [("broker-a / 0", str(HERO))]
    picture(page, "find-hit")
    assert [m["msgId"] for m in exported(page, root, "Export all")] == [name_of(HERO)]

    page.go("/topics/Tickets?tab=messages")
    for body in b'{"name":"Ann Smith","id":7}', '{"name":"张三","id":8}'.encode("gbk"), b"\0\1", b"ann smith has called", b"{}":
        shop.mail("Tickets", body, KEYS="called" if b"id" in body else "none", size=len(body))
    for words, hits in {"Ann Smith": [3, 0], "张三 charset:GBK": [1], "field:name=Ann Smith after:1h": [0], '"id":8': [1], "text：SMITH": [3, 0],
                        "sql:size < 3 OR KEYS = 'x y' queue:0": [4, 2], "called": [1, 0]}.items():
        search(page, words)
        page.until(lambda: sorted(offsets(page), reverse=True) == hits, f"{words} finds {hits}")
    page.click("Search the bodies")
    page.sees("called", "mark")
    search(page, "text:Ann Smith sql:KEYS = 'called' broker:broker-a queue:0 after:1h")
    page.until(lambda: offsets(page) == [0], "one of two")
    printed = admin(*shlex.split(page.copied("Copy the mqadmin command"))[1:])
    assert "Ann Smith" in printed and "has called" not in printed
    search(page, "field:id=9")
    for text in "No message found", "Messages\n5", "Passed over\n1 binary · 1 not JSON", "Without that field\n1":
        page.sees(text)
    picture(page, "find-nothing")
    for words, refusal in {"tag: paid": "“tag:” cannot be read", "text: after:1h": "“text:” cannot be read", "offset:9-8": "cannot be read",
                           "sql:size >": "That cannot be done"}.items():
        search(page, words)
        page.sees(refusal)
    page.quiet(but="400")


def check_stop_and_continue(page):
    page.go("/messages")
    page.run(SLOW_PAGES)
    search(page, "topic:Orders text:tea-oolong")
    page.until(lambda: page.run("return held.length") == 1, "it goes on by itself")
    first = len(page.until(lambda: page.rows("messages"), "the first hits"))
    page.sees(f"newest {first} of {ORDERS}")
    picture(page, "find-running")
    page.click("Stop")
    page.run("held.pop()()")
    page.until(lambda: len(page.rows("messages")) > first, "the page that was under way")
    page.sees("Go on")
    assert page.run("return held.length") == 0
    page.run("held = null")
    for total in len(page.rows("messages")) + 50, ORDERS:  # It pauses after 50 new hits.
        page.click("Go on")
        shows(page, total)
    page.sees(f"Searched {ORDERS} messages, to the end")


def check_offsets(page):
    page.go("/topics/Orders?tab=messages")
    page.click("Go to offset")
    page.type("[name=offset]", "15")
    picture(page, "offset-dialog")
    page.click("Show")
    for button, wanted in (None, range(15, 65)), ("Later", range(65, ORDERS)), ("Earlier", range(15, 65)), ("Earlier", range(15)):
        if button:
            page.click(button)
        page.until(lambda: offsets(page) == list(wanted), f"the offsets {wanted}")
    picture(page, "offsets")
    search(page, "queue:0 offset:1,000")
    page.sees("Offset\n1,000", ".nothing")
    search(page, f"queue:0 offset:{HERO}")
    shows(page, 1)
    page.find("[data-field=msgId] a").click()
    page.click(f"broker-a, queue 0, offset {HERO}")
    page.until(lambda: offsets(page)[:1] == [HERO - 5], "its neighbours")
    page.go("/groups/points")
    page.click(str(HERO + 1), "[data-field=consumerOffset]")
    page.until(lambda: offsets(page)[:1] == [HERO + 1], "what the group reads next")
    page.go("/topics")
    page.until(lambda: any(row["name"] == "Orders" and row["bytes"].endswith(" KiB") for row in page.rows("topics")), "the size")
    picture(page, "topics")


def check_message(page, shop):
    page.go(f"/messages/{name_of(HERO)}?topic=Orders")
    for lane, text in {"producer": "Success", "broker": "On a majority", "billing": "Dead letter", "shipping": "Consumed",
                       "points": "Consumed", "refunds": "Filtered", "reports": f"{HERO} before it"}.items():
        page.sees(text, f"[data-lane={lane}]")
    assert [page.count(f"[data-lane={lane}] .bad[data-shape=bar]") for lane in ("billing", "shipping", "points")] == [3, 1, 0]
    line, sample = page.find("[data-lane=reports] line.open"), page.find(".life figcaption .sample.open")
    assert sample.value_of_css_property("border-top-style") == "dotted"
    assert page.run("return getComputedStyle(arguments[0]).stroke === getComputedStyle(arguments[1]).borderTopColor", line, sample)
    assert page.text(".life .legend:has(.open)") == "Not finished yet"
    page.sees('"order": 9007199254740993012,\n  "amount": 10.50', ".body")
    picture(page, "message")
    page.click("Hex")
    page.sees("000000  7b 22 6f", ".body")
    shop.commit("reports", "Orders", 5)
    page.sees(f"{HERO - 5} before it")
    page.click("Events")
    picture(page, "message-events")
    page.click("Groups", ".tabs")
    picture(page, "message-groups")
    till = Post(shop.sock.getpeername()[1])
    till.greet("a-till", "billing", "Orders")
    page.click("Deliver to a client")
    page.find("dialog option[value=a-till]").click()
    page.click("Preview")
    page.click("Deliver 1 message")
    assert ORDER % HERO in till.consume_directly("CR_SUCCESS")
    page.find(".plan[data-result=done]")
    page.click("Close")


def check_dead_letters(page, shop, root):
    page.go("/dead-letters")
    page.until(lambda: [row["count"] for row in page.rows("dead")] == ["4"], "four dead letters")
    picture(page, "dead-letter-groups")
    page.click("billing")
    shows(page, 4)
    assert {"reconsumeTimes": "3", "lastError": "Exception"}.items() <= page.rows("messages")[-1].items()
    page.find("td.tick input").click()
    picture(page, "dead-letters")
    assert [m["msgId"] for m in exported(page, root, "Export selected")] == [name_of(61)]
    page.click("Resend")
    confirm(page, "Resend 1 dead letter")
    search(page, "tag:paid text:993035")
    page.sees("993035", "mark")
    assert "Resend matching" not in page.text()  # It would resend all with that tag.
    search(page, "tag:paid")
    page.click("Resend matching")
    picture(page, "dead-letters-plan")
    confirm(page, "Resend 2 dead letters")
    page.click("Resend all")
    confirm(page, "Resend 1 dead letter")
    page.until(lambda: [row["state"] for row in page.rows("messages")] == ["Resent"] * 3, "all are resent")
    assert len(shop.read_all("%RETRY%billing")) == 2 + 4


def check_tail_and_odd_bytes(page, shop):
    page.go("/topics/Odd?tab=messages")
    page.click("Live tail")
    page.sees("Waiting for messages")
    odd = shop.mail("Odd", HOSTILE, TAGS=HOSTILE, KEYS=HOSTILE * 9, UNIQ_KEY=SCRIPT, **{SCRIPT.decode(): HOSTILE})
    large = shop.mail("Odd", random.randbytes(4 << 20))
    shop.fail("long-" * 20, "Odd", 0)
    page.click("Send a message")
    page.type("[name=body]", SCRIPT.decode())
    page.click("Preview")
    confirm(page, "Send 1 message")
    shows(page, 3)
    picture(page, "topic-messages")
    routed("%DLQ%" + "long-" * 20)
    for address in "/messages?q=topic:Odd", "/dead-letters?group=" + "long-" * 20, f"/messages/{odd}?tab=events", f"/messages/{odd}?as=text":
        page.go(address)
        page.sees(SCRIPT.decode() + "\ufffd")
        assert page.count("main :is(img, script)") == 0 and not page.run("return window.hacked")
    picture(page, "message-odd")
    page.click("Send again")
    confirm(page, "Send 1 copy")
    assert shop.read_all("Odd")[-1] == HOSTILE
    page.go(f"/messages/{large}")
    page.click("Next")
    page.sees("of 4,194,304")
    page.until(lambda: page.text(".body").startswith(("010000", "00fff")), "the second part")


def check_direction_marks(page, shop):
    marks = "\u061c\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069"
    text = f"pay{marks}gpj.exe"
    name = shop.mail("Texts", json.dumps({"file": text}, ensure_ascii=False).encode(), TAGS=text, KEYS=text, **{text: text})
    page.go("/messages?q=topic:Texts")
    assert not set(marks) & set(page.copied("Copy as text"))
    for address in "/messages?q=topic:Texts", f"/messages/{name}", f"/messages/{name}?as=text", f"/topics/{console.quote(text)}":
        page.go(address)
        page.sees(text.encode("unicode_escape").decode())
        assert not set(marks) & set(page.driver.page_source), address
    page.quiet(but="40[04]")


def check_gbk(page, shop, root):
    order = '{"客户":"张三","地址":"上海市浦东新区","备注":"%s"}' % ("請勿摺疊" * 30)
    shop.mail("Texts", order.encode("gbk"), TAGS="已付款".encode("gbk"), KEYS="订单7".encode("gbk"), city="上海".encode("gbk"))
    long = shop.mail("Texts", ("x" + "付款" * 40000).encode("gbk"))  # each 64 KiB end inside a character
    latin = shop.mail("Texts", "Müller".encode("latin-1"))
    page.go("/messages?q=topic:Texts charset:GBK tag:已付款 key:订单7")
    page.sees('{"客户":"张三"', "[data-field=preview]")
    page.sees("已付款", "[data-field=tags]")
    assert [(m["body"], m["properties"]["KEYS"]) for m in exported(page, root, "Export all")] == [(order, "订单7")]
    page.find("[data-field=msgId] a").click()
    page.sees('"客户": "张三"', ".body")
    page.click("UTF-8")
    page.sees("city\n\ufffd")
    page.click("GBK")
    page.sees('"客户": "张三"', ".body")
    page.sees("city\n上海")
    picture(page, "message-gbk")
    page.go(f"/messages/{long}?charset=GBK")
    for button, place, start in ("Next", "65,536 to", "款付"), ("Next", "131,072 to", "款付"), ("Previous", "65,536 to", "款付"), ("Previous", "1 to", "x付"):
        page.click(button)
        page.sees(f"Bytes {place}")
        assert page.text(".body").startswith(start) and set(page.text(".body")) <= set("x付款")
    page.go(f"/messages/{latin}")
    page.sees("4d fc 6c", ".body")
    page.go(f"/messages/{latin}?charset=ISO-8859-1")
    page.sees("Müller", ".body")


def check_many_hits(page, shop, root):
    shop.make("Ticks")
    for number in range(120):
        shop.mail("Ticks", b"%d" % number, KEYS="tick")
    routed("Ticks")
    page.go("/messages?q=topic:Ticks key:tick")
    page.sees("There may be more", ".progress")
    page.go("/topics/Ticks?tab=messages&tail=1")
    shows(page, 100)
    assert [m["body"] for m in exported(page, root, "Export those shown")] == [str(number) for number in range(20, 120)]


def check_sending(page):
    page.go("/topics/Texts?tab=messages&tail=1")
    page.click("Send a message")
    page.type("[name=body]", "a reminder")
    page.type("[name=delay]", "1s")
    for lines, refusal in {"region": "needs the form name=value", "a=1\na=2": "“a” is given twice", "DELAY=3": "DELAY is reserved"}.items():
        page.type("[name=properties]", lines)
        page.click("Preview")
        page.sees(refusal, "dialog")
    page.quiet(but="400")
    page.type("[name=properties]", "region = east\nurl=a=b\n")
    picture(page, "send")
    page.click("Preview")
    page.sees("holds the message back", "dialog")
    picture(page, "send-plan")
    confirm(page, "Send 1 message")
    page.sees("a reminder", "[data-field=preview]")
    page.find("[data-field=msgId] a").click()
    for text in "region\neast\nurl\na=b", "TIMER_OUT_MS":
        page.sees(text)


def check_viewer_with_dead_broker(page, replica):
    replica.kill()
    page.driver.delete_all_cookies()
    page.open("/")
    page.login("viewer", console.PASSWORD)
    page.find(".frame")
    page.look(language="zh")
    for address, text in {"/messages?q=topic:Orders": "缺少 broker-b", f"/messages/{name_of(HERO)}": "不能查看消息体",
                          "/messages?q=topic:Orders text:CNY": "不能搜索消息体", "/messages?q=topic:Orders sql:a = 1": "已搜索的部分中没有消息",
                          "/dead-letters": "缺少 broker-b", "/dead-letters?group=billing": "order-12"}.items():
        page.go(address)
        page.sees(text)
        assert "amount" not in page.driver.page_source


def pages_of_messages(root):
    shop, second = prepare(root)
    with Browser(console.Console(root, webDir=WEB, requestTimeoutMs=post.PATIENT_MS).start()) as page:
        check_search(page, root)
        check_contents(page, shop, root)
        check_stop_and_continue(page)
        check_offsets(page)
        check_message(page, shop)
        check_dead_letters(page, shop, root)
        check_tail_and_odd_bytes(page, shop)
        check_direction_marks(page, shop)
        check_gbk(page, shop, root)
        check_many_hits(page, shop, root)
        check_sending(page)
        check_viewer_with_dead_broker(page, second)


if __name__ == "__main__":
    sys.exit(run([("pages_of_messages", pages_of_messages)]))
