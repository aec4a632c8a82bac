#!/usr/bin/python3
"""The console on demo/demo-backlog.sh, in a browser: every page in every look, and the way of docs/operate/console.md."""

import re
import sys

from lib import demo
from lib.browser import Browser, brokers
from selenium.webdriver import ActionChains


def every_page_looks_right(page, api):
    pages = demo.pages(api)
    assert set(page.run("return [...document.querySelectorAll('.side nav a')].map(a => a.pathname)")) <= {
        address.split("?")[0] for address in pages.values()}
    flaws = []
    for language, theme, width in ("zh", "dark", 400), ("en", "light", 1440):
        page.look(language, theme, width)
        for address in pages.values():
            page.go(address)
            assert page.text("h1") and not page.count(".failure"), address
            assert bool(re.search("[\u4e00-\u9fff]", page.text("main"))) == (language == "zh"), address
            flaws += [(address, theme, flaw) for flaw in page.flaws()]
    assert not flaws, flaws


def two_clicks_tell_who_hangs_and_why(page):
    page.open("/")
    worst = page.rows("problems")[0]
    assert worst["what"] == "Stuck" and "invoicing" in worst["where"], worst
    client = re.search(r"\S+invoicing-\d\S*", worst["meaning"])[0]
    page.click("See why")
    page.sees(f"Client {client} hangs in one message", ".diagnosis")
    page.sees("order-48212", ".diagnosis")
    page.click("Show threads", ".diagnosis")
    page.settle()
    page.until(lambda: "Busy with a message" in page.text("dialog") or page.click("Ask again"), "a thread has it")
    assert "of topic Payments" in page.find("dialog pre").text
    page.click("Close")


def abandoned_queues_say_so(page):
    page.go("/groups/loyalty-points")
    page.sees("Not pulled")


def dragging_across_a_curve_zooms(page):
    page.go("/")
    drag = ActionChains(page.driver, duration=0).move_to_element(page.find("[data-curve=lag] canvas"))
    drag.click_and_hold().move_by_offset(60, 0).move_by_offset(60, 0).release().perform()
    page.until(lambda: "from=" in page.address(), "the range is in the address")


def every_cure_opens(page):
    for _, group in sorted(demo.TROUBLES):
        page.go(f"/groups/{group}")
        page.find(".cure button")
        for cure in page.text(".cure button").splitlines():
            page.click(cure, ".cure")
            page.find("dialog:not(:has(.loading))")
            assert not page.flaws(), (cure, page.flaws())
            page.click("Close")


def skipping_the_message_ends_the_problem(page):
    page.go("/groups/invoicing")
    page.click("Skip one message")
    page.click("Skip 1 message")
    page.until(lambda: "Dead letters" in page.text(".heading .badge"), "the group goes on, and only its letter waits")


def tour(root):
    with demo.running(root) as shop, Browser(shop) as page:
        two_clicks_tell_who_hangs_and_why(page)
        every_page_looks_right(page, shop.api)
        abandoned_queues_say_so(page)
        dragging_across_a_curve_zooms(page)
        every_cure_opens(page)
        skipping_the_message_ends_the_problem(page)


sys.exit(brokers.run([("tour", tour)]))
