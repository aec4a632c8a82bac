"""Reads catalog.txt, whose first lines describe its format."""

from dataclasses import dataclass
from pathlib import Path

STATUSES = "honoured", "honoured without a case", "refused", "refused with its request", "no effect"


@dataclass(frozen=True)
class Entry:
    kind: str  # request, field, property, topic-attribute, group-attribute or setting
    owner: str  # of a field or setting: its class
    codes: tuple  # of a field: the requests that have this header
    name: str
    status: str
    note: str

    @property
    def item(self):
        """As Catalog.java prints it."""
        return f"{self.kind} {self.owner + '.' if self.owner else ''}{self.name.replace('=', ' ')}"


def read():
    entries, section = [], []
    text = (Path(__file__).parent / "catalog.txt").read_text()
    for line in text.replace("\n    ", " ").splitlines():
        if line.startswith("["):
            heading, _, line = line[1:].partition("]")
            section = heading.split()
        if line.strip() and not line.startswith("#"):
            status, _, rest = line.strip().partition(": ")
            listed, _, note = rest.partition(" -- ")
            if status not in STATUSES or (not note and status in ("no effect", "honoured without a case", "refused")):
                raise ValueError(f"catalog.txt: a status, and for this one a reason, is wanted: {line}")
            owner = section[1] if len(section) > 1 else ""
            entries += [Entry(section[0], owner, tuple(section[2:]), name, status, note) for name in listed.split()]
    return entries


def names(kind, status):
    return [entry.name for entry in read() if entry.kind == kind and entry.status == status]
