#!/usr/bin/env python3
"""tests/run.sh counts failures and skips, and install-deps.sh installs or names what is missing. Both run among stubs."""

import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import TOP, run


def stub(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def small_tree(root):
    for folder in (".ci", "tests"):
        Path(root, folder).mkdir()
    shutil.copy(Path(TOP, "tests/run.sh"), Path(root, "tests"))
    Path(root, ".ci/allowed-skips.txt").write_text("# other | a comment\nknown: | a reason\nno reason: |\n")


def shell(root, command, **env):
    """Returns the status, the last line and the whole output."""
    env = {"PATH": f"{root}/bin:{os.environ['PATH']}", "B": "build", "RESULTS": f"{root}/results", **env}
    done = subprocess.run(command, shell=True, cwd=root, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return done.returncode, done.stdout.splitlines()[-1], done.stdout


def runner_counts(root):
    small_tree(root)
    report = 'echo "==1==ERROR: AddressSanitizer: planted" >"${ASAN_OPTIONS##*log_path=}.1"'
    for text, env, expected in [
        ("", {}, (0, "2 passed, 0 failed, 0 skipped")),
        ("exit 3", {}, (1, "1 passed, 1 failed, 0 skipped")),
        ("echo SKIP other: why", {}, (0, "1 passed, 0 failed, 1 skipped")),
        ("echo SKIP other: why; echo PASS the rest", {}, (0, "2 passed, 0 failed, 1 skipped")),
        ("echo SKIP other: why", {"CI": "true"}, (1, "1 passed, 1 failed, 1 skipped")),
        ("echo SKIP no reason: why", {"CI": "true"}, (1, "1 passed, 1 failed, 1 skipped")),
        ("echo SKIP known: why", {"CI": "true"}, (0, "1 passed, 0 failed, 1 skipped")),
        (report, {"FLAVOUR": "asan"}, (1, "1 passed, 1 failed, 0 skipped")),
    ]:
        stub(Path(root, "test"), text)
        result = shell(root, "rm -f results; tests/run.sh unit true -- system ./test; tests/run.sh --total", **env)
        assert result[:2] == expected, (text, env, result)


def no_verdict_is_a_failure(root):
    small_tree(root)
    assert shell(root, "tests/run.sh --total")[:2] == (1, "0 passed, 0 failed, 0 skipped")
    status, _, output = shell(root, "tests/run.sh unit 'sleep 20'", TEST_TIMEOUT_S="0.1")
    assert status == 1 and "stopped after 0.1 s" in output, output
    # Only the trial of a namespace succeeds.
    stub(Path(root, "bin/unshare"), 'case "$*" in *--one-apart*) exit 1 ;; esac')
    assert shell(root, "rm results; tests/run.sh unit true")[:2] == (1, "FAIL some programs have no verdict")


def an_interrupted_installation_is_finished(root):
    stub(Path(root, "bin/id"), "echo 0")
    stub(Path(root, "bin/pkg-config"), "exit 1")
    stub(Path(root, "bin/dpkg"), '[ "$*" = "--configure -a" ] && rm -f interrupted && [ ! -e half-unpacked ]')
    stub(Path(root, "bin/apt-get"), """case "$*" in update*) exit 0 ;; esac
        [ ! -e interrupted ] || exit 100
        case "$*" in *--fix-broken*--no-remove*) rm -f half-unpacked ;; *) [ ! -e half-unpacked ] && touch installed ;; esac""")
    for damage in (["interrupted"], ["interrupted", "half-unpacked"], ["half-unpacked"]):
        for name in damage:
            Path(root, name).touch()
        result = shell(root, f"{shlex.quote(TOP)}/deploy/install-deps.sh chaos && rm installed")
        assert result[:2] == (0, "install-deps: done"), (damage, result)


def old_languages_are_named_and_not_installed(root):
    tools = [  # The command, its output, what is needed, a version that is too old, and the oldest that is not.
        ("python3", "Python {}", "Python 3.15", "3.9.25", "3.15.0"),
        ("javac", "javac {}", "Java 25", "24.0.2", "25"),
        ("mvn", "\x1b[1mApache Maven {}\x1b[m\nJava version: 25.0.1", "Maven 3.10", "3.9.16", "3.10.0"),
        ("go", "go version go{} linux/amd64", "Go 1.27", "1.26.9", "1.27"),
        ("node", "v{}", "Node.js 26", "25.9.0", "26.0.0"),
        ("cargo", "cargo {} (3acc79c0c 2026-11-05)", "Rust 1.100", "1.99.1", "1.100.0"),
    ]
    script = f"{shlex.quote(TOP)}/deploy/install-deps.sh dist sdks"
    stub(Path(root, "bin/id"), "echo 0")
    stub(Path(root, "bin/apt-get"), "touch installed")
    for command, prints, _, _, new in tools:
        stub(Path(root, "bin", command), f"echo '{prints.format(new)}'")
    assert shell(root, f"{script} && rm -f installed && echo accepted")[:2] == (0, "accepted")
    for command, prints, needed, old, new in tools:
        for text, found in (f"echo '{prints.format(old)}'", old), ("exit 127", "none"):
            stub(Path(root, "bin", command), text)
            status, last, output = shell(root, script)
            assert (status, last, output.count("or newer")) == (1, f"    {needed} or newer (PATH has {found})", 1), output
        stub(Path(root, "bin", command), f"echo '{prints.format(new)}'")
    assert not Path(root, "installed").exists()


TESTS = (runner_counts, no_verdict_is_a_failure, an_interrupted_installation_is_finished,
         old_languages_are_named_and_not_installed)
sys.exit(run([(test.__name__, test) for test in TESTS]))
