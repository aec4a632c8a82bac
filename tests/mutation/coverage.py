#!/usr/bin/env python3
"""Reports the branches that no test took: coverage.py BUILD_DIRECTORY PROGRAM... -- FILE_OR_FOLDER...

`make coverage` calls it after the tests have left their counters in BUILD_DIRECTORY/profiles. It prints a table by folder, and
writes each missed branch to BUILD_DIRECTORY/missed.txt. Branches inside macros, such as assertions, are not counted.
"""

import json
import os
import subprocess
import sys
from collections import Counter
from pathlib import Path


def export(build, programs, sources):
    """Returns llvm-cov's records of the source files."""
    merged, profiles = build / "merged.profdata", sorted(build.glob("profiles/*.profraw"))
    if not profiles:
        sys.exit(f"no test has left counters in {build}/profiles")
    subprocess.run(["llvm-profdata-22", "merge", "-sparse", "-o", merged, *profiles], check=True)
    objects = [programs[0], *(f"-object={program}" for program in programs[1:])]
    done = subprocess.run(["llvm-cov-22", "export", "-skip-expansions", "-skip-functions", f"-instr-profile={merged}", *objects,
                           *sources], stdout=subprocess.PIPE, check=True)
    return [record for record in json.loads(done.stdout)["data"][0]["files"] if record["filename"].endswith(".c")]


def branches(record):
    """Yields (line, column, text of the condition, "true" or "false", times taken) for both ways of each condition."""
    lines = Path(record["filename"]).read_bytes().split(b"\n")
    counts = Counter()
    for line, column, last_line, last_column, true, false, *_ in record["branches"]:
        text = lines[line - 1][column - 1:last_column - 1 if last_line == line else None].decode()
        counts[line, column, text, "true"] += true
        # A case label has a second counter for "any other case", which is no branch of its own.
        if not text.startswith(("case ", "default")):
            counts[line, column, text, "false"] += false
    return ((*branch, count) for branch, count in sorted(counts.items()))


def main(words):
    split = words.index("--")
    build, programs, sources = Path(words[0]), words[1:split], words[split + 1:]
    for source in sources:
        if not os.path.exists(source):
            sys.exit(f"{source}: no such file or folder")
    total, missed = Counter(), Counter()
    with open(build / "missed.txt", "w") as report:
        for record in export(build, programs, sources):
            path = os.path.relpath(record["filename"])
            for line, column, text, way, count in branches(record):
                total.update([os.path.dirname(path), "all"])
                if not count:
                    missed.update([os.path.dirname(path), "all"])
                    print(f"{path}:{line}:{column}: never {way}: {text}", file=report)
    print(f"{'folder':28} {'branches':>8} {'missed':>7} {'taken':>7}")
    for folder in sorted(total, key=lambda folder: (folder == "all", folder)):
        print(f"{folder:28} {total[folder]:8} {missed[folder]:7} {100 - 100 * missed[folder] / total[folder]:5.1f} %")
    print(f"{build}/missed.txt lists the missed branches")


if __name__ == "__main__":
    main(sys.argv[1:])
