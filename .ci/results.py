"""Counts the tests in a step's log, keeps the result beside it, and prints the summary of a run."""

import json
import re
import subprocess
from pathlib import Path
from typing import NamedTuple

CLOSING_LINE = re.compile(r"^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$", re.MULTILINE)
# What tells most about a failure, and how many finds of each kind the summary shows.
REASONS = [
    (r"^ *FAIL.*", 5),
    (r"^.*(?:\.c:\d+:[EF]:|error:).*|^(?:E: |not shown| +not in differences).*", 5),
    (r"^.*(?:FATAL |ERROR: (?:\w+Sanitizer|libFuzzer)|SUMMARY: |Base64: ).*", 4),
    (r"^ *#\d+ .*\.c:\d+.*", 6),  # a sanitizer's stack
    (r"^(?:.*\n){0,3} *[\w.]*(?:Error|Expired|Exception)\b.*", 2),  # the end of a traceback
]
EXCERPT_LINES = 70
LINE_WIDTH = 300


class Result(NamedTuple):
    command: str = ""
    inputs: str = ""
    seconds: int = 0
    processor_seconds: int = 0
    passed: int = 0
    failed: int = 1
    skipped: int = 0

    def save(self, folder: Path, step: str) -> None:
        (folder / step / "result").write_text(json.dumps(self._asdict()) + "\n")


def saved(folder: Path, step: str) -> Result:
    """A step without a whole result has failed."""
    try:
        return Result(**json.loads((folder / step / "result").read_text()))
    except (FileNotFoundError, ValueError):
        return Result()


def log_of(folder: Path, step: str) -> Path:
    return folder / step / "log"


def judge(log: Path, succeeded: bool) -> tuple[int, int, int]:
    """Returns how many tests passed, failed and were skipped, and adds the skips that are not allowed to the log.

    A step that prints no closing line counts as one test."""
    text = log.read_text(errors="replace")
    closing = CLOSING_LINE.findall(text)
    passed, failed, skipped = (int(number or 0) for number in closing[-1]) if closing else (int(succeeded), 0, 0)
    skips = sorted(set(re.findall(r"^ *(SKIP\b.*)", text, re.MULTILINE)))
    if not succeeded or not passed:
        failed = max(failed, 1)
    elif skips or skipped:
        refused = subprocess.check_output(["tests/run.sh", "--refused"], input="\n".join(skips) + "\n", text=True)
        if skipped > len(skips):
            refused += f"FAIL {skipped} skipped, but only {len(skips)} lines say SKIP\n"
        with log.open("a") as file:
            file.write(refused)
        failed += refused.count("\n")
    return passed, failed, max(skipped, len(skips))


def excerpt(lines: list[str]) -> list[str]:
    """Returns what surrounds the first FAIL, or else the end."""
    first = next((i for i, line in enumerate(lines) if line.lstrip().startswith("FAIL")), None)
    return lines[-EXCERPT_LINES:] if first is None else lines[max(first - 15, 0) : first + EXCERPT_LINES]


def reasons(lines: list[str]) -> list[str]:
    """Returns the few lines that say most, or else the last ones."""
    text, found = "\n".join(lines), []
    for pattern, most in REASONS:
        found += list(dict.fromkeys(re.findall(pattern, text, re.MULTILINE)))[:most]
    return list(dict.fromkeys("\n".join(found).splitlines())) or lines[-8:]


def summarize(folder: Path, steps: list[str], heading: str, title: str) -> bool:
    """Returns whether the run has passed. Often only the end of the output is kept, so what matters most comes last."""
    results = {step: saved(folder, step) for step in steps}
    failures = [step for step in steps if results[step].failed]
    logs = {step: [line[:LINE_WIDTH] for line in log_of(folder, step).read_text(errors="replace").splitlines()]
            for step in failures if log_of(folder, step).exists()}
    for step, lines in logs.items():
        print(f"==== from {log_of(folder, step)}", *excerpt(lines), "", sep="\n")
    row = "{:<14} {:>7} {:>12} {:>7} {:>7} {:>8}".format
    print(f"==== {heading}", row("step", "seconds", "processor s", "passed", "failed", "skipped"), sep="\n")
    for step, result in results.items():
        print(row(step, *result[2:]))
    if never_begun := [step for step in failures if step not in logs]:
        print("steps that could not begin:", *never_begun)
    for step, lines in logs.items():
        for line in reasons(lines):
            print(f"{step}: {line.strip()}")
    if logs:
        print("steps that failed:", *logs)
    passed, failed, skipped = map(sum, zip(*((r.passed, r.failed, r.skipped) for r in results.values()), strict=True))
    print(f"{title}: {'FAILED' if failures else 'PASSED'}\n{passed} passed, {failed} failed, {skipped} skipped")
    return not failures
