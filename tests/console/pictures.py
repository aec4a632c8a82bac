"""`make pictures`: every page of the demo in every look, to be looked at. No test, so not executable.

    pictures.py FOLDER [SECONDS]     the demo first runs so long (120), for its curves
"""

import os
import sys
import tempfile
import time

from lib import demo
from lib.browser import Browser, console

LOOKS = {"": {}, "-zh-dark": {"language": "zh", "theme": "dark"}, "-narrow": {"width": 420}}
MORE = {"group-slow": "/groups/recommendations", "group-abandoned": "/groups/loyalty-points", "empty": "/topics?q=none"}
DIALOGS = {"threads": "Show threads", "plan": "Skip one message", "preferences": "Preferences"}


def make_changes(api):
    for action, args in ("pauseGroup", {"group": "search-index"}), ("resumeGroup", {"group": "search-index"}):
        api.post(f"/plans/{api.post('/plans', {'action': action, 'args': args}, want=None)['id']}/apply")


def take_all(page, api, folder):
    page.picture(f"{folder}/login.png")
    page.login("admin", console.PASSWORD)
    page.find(".frame")
    for suffix, look in LOOKS.items():
        page.look(**look)
        for name, address in (demo.pages(api) | MORE).items():
            page.go(address)
            page.picture(f"{folder}/{name}{suffix}.png")
    page.look()
    page.go("/groups/invoicing")
    page.picture(f"{folder}/readme.png", height=778)
    for name, button in DIALOGS.items():
        page.open("/groups/invoicing")
        page.click(button)
        page.picture(f"{folder}/{name}.png", height=760)
    page.open("/")
    page.press("/", "in")
    page.sees("invoicing", "dialog")
    page.picture(f"{folder}/search.png", height=760)


def main(folder, seconds=120):
    os.makedirs(folder, exist_ok=True)
    with tempfile.TemporaryDirectory() as root, demo.running(root) as shop:
        make_changes(shop.api)
        time.sleep(int(seconds))
        with Browser(shop, user=None) as page:
            take_all(page, shop.api, folder)
    print(f"{len(os.listdir(folder))} pictures are in {folder}")


if __name__ == "__main__":
    main(*sys.argv[1:])
