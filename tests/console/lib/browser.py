"""A real browser on a console.

    with Browser(console.Console(root).start()) as page:      # logged in as admin
        page.look(language="zh", theme="dark", width=420)
        page.open("/topics")
        page.click("orders")
        page.sees("Consumer 管理")
        page.picture("topic.png")

Leaving the block fails if the browser has written anything to its log.
"""

import base64
import os
import re
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../system/lib"))

import brokers
import console
from selenium import webdriver
from selenium.common import exceptions
from selenium.webdriver.chrome.service import Service

WIDTH, HEIGHT = 1440, 900
FLAGS = "no-sandbox disable-gpu disable-dev-shm-usage no-proxy-server hide-scrollbars font-render-hinting=none"
WEB = os.path.join(brokers.TOP, "console/web")  # as webDir, the pages are served without a build
MOVED_AWAY = (exceptions.StaleElementReferenceException, exceptions.ElementClickInterceptedException)

# What a user can click is in the open menu, else in the last dialog, else on the page.
FIND = """
    const [text, within] = arguments;
    const top = [document, ...document.querySelectorAll('dialog[open], .menu:popover-open')].at(-1);
    return [...top.querySelectorAll(`${within} :is(a, button, summary, [role=option])`)]
        .find(element => [element.innerText.trim(), element.title, element.ariaLabel].includes(text));
"""
ROWS = """
    return [...document.querySelectorAll(`[data-table="${CSS.escape(arguments[0])}"] tr[tabindex]`)].map(row =>
        Object.fromEntries([...row.querySelectorAll('[data-field]')].map(td => [td.dataset.field, td.textContent])));
"""


def program(name):
    # In /usr/bin Debian has a script that starts the browser. The driver would end that, and leave the browser running.
    path = shutil.which(name, path="/usr/lib/chromium") or shutil.which(name)
    assert path, f"{name} is missing: deploy/install-deps.sh console"
    return path


class Browser:
    def __init__(self, server, user="admin", password=console.PASSWORD):
        """`server` has the console's `url`. With user=None the browser stays at the login."""
        self.url, self.user, self.password = server.url, user, password
        options = webdriver.ChromeOptions()
        options.binary_location = program("chromium-headless-shell")
        for flag in FLAGS.split():
            options.add_argument("--" + flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        options.ignore_local_proxy_environment_variables()
        self.driver = webdriver.Chrome(service=Service(program("chromedriver")), options=options)

    def __enter__(self):
        try:
            self.open("/")
            self.look()
            if self.user:
                self.login(self.user, self.password)
                self.find(".frame")
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, failure, *_):
        try:
            if failure:
                print(f"-- {self.driver.current_url}", self.text()[:3000], *self.log()[:10], sep="\n")
            else:
                self.quiet()
        finally:
            self.driver.quit()

    # ---- doing ----

    def run(self, script, *args):
        """The value that the script returns; a promise is awaited."""
        return self.driver.execute_script(script, *args)

    def login(self, user, password):
        self.type("[name=user]", user)
        self.type("[name=password]", password + "\n")

    def open(self, address):
        """Loads the address anew, as from a bookmark."""
        self.driver.get(self.url + address)
        self.settle()

    def go(self, address):
        """As by a link on the page."""
        self.run("return import('/parts/address.js').then(({go}) => go(arguments[0]))", address)
        self.settle()

    def look(self, language="en", theme="light", width=WIDTH, zone="local"):
        self.width = width
        self.resize(HEIGHT)
        chosen = {"language": language, "theme": theme, "zone": zone}
        self.run("Object.assign(localStorage, arguments[0]); dispatchEvent(new Event('storage'))", chosen)
        self.settle()

    def resize(self, height):
        size = {"width": self.width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", size)

    def click(self, text, within=""):
        """The link or button with this text or tooltip, once there is one. `within` is a CSS selector."""
        def clicked():
            try:
                element = self.run(FIND, text, within)
                return element and not element.click()
            except MOVED_AWAY:
                return False

        brokers.until(clicked, f"something to click named {text!r}")

    def type(self, selector, text):
        """Replaces the text of a field."""
        self.find(selector).send_keys(webdriver.Keys.CONTROL + "a" + webdriver.Keys.NULL + text)

    def press(self, *keys):
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    # ---- seeing ----

    def drawn(self):
        self.run("return new Promise(done => requestAnimationFrame(() => setTimeout(done)))")

    def until(self, holds, what):
        """The first true answer of holds(), which is asked once for each frame."""
        return brokers.until(lambda: self.drawn() or holds(), what)

    def settle(self):
        self.find("body:has(main):not(:has(.loading, .awaited))")

    def find(self, selector):
        return self.until(lambda: self.run("return document.querySelector(arguments[0])", selector), selector)

    def count(self, selector):
        return self.run("return document.querySelectorAll(arguments[0]).length", selector)

    def text(self, selector="body"):
        return self.run("return [...document.querySelectorAll(arguments[0])].map(e => e.innerText).join('\\n')", selector)

    def sees(self, text, within="body"):
        self.until(lambda: text in self.text(within), f"{text!r} in {within}")

    def rows(self, table):
        """The drawn rows of the table with this id, each as {field: text}."""
        return self.run(ROWS, table)

    def copied(self, item):
        """What this item of the table's menu puts on the clipboard."""
        self.run("window.copied = null; addEventListener('copy', e => window.copied = e.clipboardData.getData('text/plain'))")
        self.click("Copy the table")
        self.click(item)
        return self.until(lambda: self.run("return window.copied ?? document.querySelector('textarea')?.value"), "a copy")

    def address(self):
        return self.driver.current_url.removeprefix(self.url)

    def log(self):
        return [entry["message"] for entry in self.driver.get_log("browser")]

    def quiet(self, but=None):
        """Fails on any message in the browser's log since the last call, unless it matches the pattern `but`."""
        messages = [message for message in self.log() if not (but and re.search(but, message))]
        assert not messages, messages[:10]

    def picture(self, path, height=None):
        """A PNG of the whole page, or of so many pixels from its top."""
        self.settle()
        self.resize(height or self.run("scrollTo(0, 0); return document.documentElement.scrollHeight"))
        self.settle()
        with open(path, "wb") as f:
            f.write(base64.b64decode(self.driver.execute_cdp_cmd("Page.captureScreenshot", {})["data"]))
        self.resize(HEIGHT)

    def flaws(self):
        """Pale text, "undefined", a page wider than its window: see looks.js."""
        with open(os.path.join(os.path.dirname(__file__), "looks.js")) as f:
            return self.run(f.read())
