#!/usr/bin/python3
"""The word files of the pages: the same keys in both, each used, and words for every code that the API describes."""

import collections
import pathlib
import re
import sys

import yaml
from lib.browser import WEB, brokers

ENTRY = re.compile(r"^    '([\w.-]+)':(.*\n(?:        .*\n)*)", re.M)
KEY = r"'([a-z]\w*\.[\w.]+)'"
web = pathlib.Path(WEB)
en, zh = (ENTRY.findall((web / f"words/{language}.js").read_text()) for language in ("en", "zh"))
# The doctor's English sentences come with its findings.
table = re.sub(r'"\s+"', "", (web / "../../admin/doctor/checks.def").read_text())  # C joins adjacent literals.
checks = re.findall(r'^CHECK\(\w+, "(\w+)",\s+"(.*)",\s+"(.*)"\)', table, re.M)
sentences = [pair for check, seen, fix in checks for pair in ((f"seen.{check}", seen), (f"fix.{check}", fix))]
scripts = "".join(path.read_text() for path in web.rglob("*.js") if path.parent.name != "words")


def same_keys(_):
    for entries in en + sentences, zh:
        twice = [key for key, n in collections.Counter(key for key, _ in entries).items() if n > 1]
        assert entries and not twice, twice
    different = dict(en + sentences).keys() ^ dict(zh).keys()
    assert not different, different


def same_values_are_filled_in(_):
    ours, theirs = ({(key, name) for key, text in words for name in re.findall(r"\{(\w+)\}", text)}
                    for words in (en + sentences, zh))
    assert ours == theirs, ours ^ theirs


def all_are_used(_):
    """A key is written out; or it is made as `area.${code}`, and a script or the server knows that code."""
    sources = [path for room in ("console", "admin", "broker") for path in (web / "../.." / room).rglob("*.[ch]")]
    codes = set(re.findall(r"\w+", scripts + "".join(path.read_text() for path in sources)))
    written, areas = set(re.findall(KEY, scripts)), set(re.findall(r"`([\w.]+)\.\$\{", scripts))
    made = {key for key, _ in en for area, code in [key.rsplit(".", 1)] if area in areas and code in codes}
    assert not dict(en).keys() - written - made, dict(en).keys() - written - made


def none_is_missing(_):
    schemas = yaml.safe_load((web / "../api/openapi.yaml").read_text())["components"]["schemas"]
    diagnosis = schemas["Diagnosis"]["properties"]
    enums = {"state": schemas["State"], "why": schemas["Why"], "cause": diagnosis["cause"], "cure": diagnosis["cures"]["items"]}
    wanted = {f"{area}.{code}" for area, schema in enums.items() for code in schema["enum"] if code}
    wanted |= set(re.findall(r"\bt\(" + KEY, scripts))
    assert wanted <= dict(en).keys(), wanted - dict(en).keys()


def the_manual_lists_the_checks_of_the_doctor(_):
    manual = (web / "../../docs/reference/errors/doctor.md").read_text()
    listed = [name for row in manual.splitlines() if row.startswith("|") for name in re.findall(r"`(\w+)`", row)]
    assert checks and sorted(check for check, _, _ in checks) == sorted(listed)


def translated_refusals_are_the_servers(_):
    sources = "".join(path.read_text() for room in ("console", "admin", "broker", "common") for path in (web / "../.." / room).rglob("*.c"))
    said = re.sub(r'"\s+"', "", sources).replace('\\"', '"').replace("%%", "%")
    refusals = re.findall(r"^    '(.*?)':\s+'(.*)',$", (web / "words/refusals.js").read_text(), re.M)
    assert refusals
    for english, chinese in refusals:
        assert all(piece in said for piece in re.split(r"\{\w+\}|: ", english.replace("\\'", "'"))), english
        assert set(re.findall(r"\{\w+\}", chinese)) <= set(re.findall(r"\{\w+\}", english)), english


def text_never_becomes_markup(_):
    assert not re.findall(r"innerHTML|outerHTML|insertAdjacentHTML|document\.write|DOMParser", scripts)


TESTS = same_keys, same_values_are_filled_in, all_are_used, none_is_missing, text_never_becomes_markup
TESTS += the_manual_lists_the_checks_of_the_doctor, translated_refusals_are_the_servers
sys.exit(brokers.run([(test.__name__, test) for test in TESTS]))
