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
scripts = "".join(path.read_text() for path in web.rglob("*.js") if path.parent.name != "words")


def same_keys(_):
    for entries in en, zh:
        twice = [key for key, n in collections.Counter(key for key, _ in entries).items() if n > 1]
        assert entries and not twice, twice
    assert dict(en).keys() == dict(zh).keys(), dict(en).keys() ^ dict(zh).keys()


def same_values_are_filled_in(_):
    ours, theirs = ({(key, name) for key, text in words for name in re.findall(r"\{(\w+)\}", text)} for words in (en, zh))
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


def the_doctor_has_the_sentences_of_mqadmin(_):
    table = re.sub(r'"\s+"', "", (web / "../../admin/doctor/doctor_report.c").read_text())  # C joins adjacent literals.
    checks = re.findall(r'\[CHECK_\w+\] = \{"(\w+)",\s+"(.*)",\s+"(.*)"\}', table)
    manual = (web / "../../docs/reference/limits.md").read_text().partition("### The checks of doctor")[2].partition("\n#")[0]
    listed = [name for row in manual.splitlines() if row.startswith("|") for name in re.findall(r"`(\w+)`", row)]
    assert checks and sorted(check for check, _, _ in checks) == sorted(listed)
    words = {key: text.strip()[1:-2].replace("\N{RIGHT SINGLE QUOTATION MARK}", "'") for key, text in en}
    for check, seen, fix in checks:
        assert (words[f"seen.{check}"], words[f"fix.{check}"]) == (seen, fix), check


def text_never_becomes_markup(_):
    assert not re.findall(r"innerHTML|outerHTML|insertAdjacentHTML|document\.write|DOMParser", scripts)


TESTS = same_keys, same_values_are_filled_in, all_are_used, none_is_missing, text_never_becomes_markup
TESTS += (the_doctor_has_the_sentences_of_mqadmin,)
sys.exit(brokers.run([(test.__name__, test) for test in TESTS]))
