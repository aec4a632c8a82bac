#!/usr/bin/env python3
"""The version in configure.ac is also that of the Python package, the Helm chart, and the first section of the changelog."""

import re
import sys
from pathlib import Path

TOP = Path(__file__).resolve().parent.parent.parent
PLACES = {
    "configure.ac": r"^AC_INIT\(\[ledgermq\], \[(.*)\]\)",
    "client/python/ledgermq/library.py": r'^VERSION = "(.*)"',
    "deploy/helm/ledgermq/Chart.yaml": r'^version: (.*)\nappVersion: "\1"',
    "CHANGELOG.md": r"^## (\S+)",
}

found = {name: re.search(pattern, (TOP / name).read_text(), re.MULTILINE)[1] for name, pattern in PLACES.items()}
if len(set(found.values())) != 1:
    sys.exit("the versions differ: " + ", ".join(f"{name} has {version}" for name, version in found.items()))
