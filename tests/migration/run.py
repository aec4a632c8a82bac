#!/usr/bin/env python3
"""Runs the migration tests against Apache RocketMQ, each file in a network namespace of its own where that is allowed."""

import argparse
import os
import subprocess
import sys

import servers


def isolation():
    """The prefix of a command that gives it a network with nothing but loopback; empty if this machine refuses that."""
    prefix = ["unshare", "--net", *(["--map-root-user"] if os.geteuid() else []), "sh", "-c",
              '(PATH=$PATH:/usr/sbin; ip link set lo up) && exec "$@"', "sh"]
    if subprocess.run([*prefix, "true"], capture_output=True).returncode == 0:
        return prefix
    print("Network namespaces are not available, so the servers use this machine's ports.")
    return []


def run_file(prefix, path, cases):
    """Returns a bool for each case. A file that crashes or runs no case counts as a failure."""
    print(f"== {path.name}", flush=True)
    results = []
    with subprocess.Popen([*prefix, sys.executable, "-B", path, *cases], stdout=subprocess.PIPE, text=True) as process:
        for line in process.stdout:
            print(line, end="", flush=True)
            if line.startswith(("PASS ", "FAIL ")):
                results.append(line.startswith("PASS "))
    if all(results) and (process.returncode != 0 or len(results) < max(len(cases), 1)):
        print(f"FAIL {path.name} ended with status {process.returncode} after {len(results)} cases")
        results.append(False)
    return results


def main():
    files = {path.stem.removeprefix("test_"): path for path in sorted(servers.HERE.glob("test_*.py"))}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tests", nargs="*", metavar="SUBJECT[:CASE]...", help=f"some of {', '.join(files)}; default: all")
    wanted = [test.split(":") for test in parser.parse_args().tests or files]
    for subject, *_ in wanted:
        if subject not in files:
            parser.error(f"unknown subject {subject}; there are {', '.join(files)}")
    for version in (servers.V4, servers.V5):
        servers.build(version)
    prefix = isolation()
    results = [result for subject, *cases in wanted for result in run_file(prefix, files[subject], cases)]
    print(f"{sum(results)} passed, {results.count(False)} failed")
    return not results or not all(results)


if __name__ == "__main__":
    sys.exit(main())
