#!/usr/bin/env python3
"""A slip on mqadmin's command line or in its input gets an answer that leads to the remedy."""

import base64
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import brokers
from dev_broker import DevBroker, environment

CLUSTER = "-c DefaultCluster"


def start(root):
    """Returns a function that runs a line of shell against a new broker."""
    env = environment(root) | {"NAMESRV_ADDR": DevBroker(root).address}

    def shell(line):
        return subprocess.run(["bash", "-c", line], capture_output=True, text=True, errors="replace", env=env, cwd=root,
                              stdin=subprocess.DEVNULL, timeout=brokers.WAIT_S, check=False)

    assert shell("mqadmin topic create T && mqadmin group create G").returncode == 0
    return shell


def an_unknown_name_is_no_empty_result(root):
    shell = start(root)
    for line in ("backlog -g {group}", "backlog -t {topic}", "listReaders -g {group}", "listReaders -t {topic}",
                 "relayStatus -t {topic}", "reconcile -t T -g {group}", f"getConsumeMode {CLUSTER} -g {{group}}",
                 f"getConsumeMode {CLUSTER} -t {{topic}}", f"setConsumeMode {CLUSTER} -t T -m POP -g {{group}} --dry-run",
                 f"deleteSubGroup {CLUSTER} -g {{group}}", f"deleteTopic {CLUSTER} -t {{topic}}"):
        wrong = shell("mqadmin " + line.format(group="typo", topic="typo"))
        assert wrong.returncode == 0 and f"has the {'group' if 'group}' in line else 'topic'} typo" in wrong.stderr, wrong
        right = shell("mqadmin " + line.format(group="G", topic="T"))
        assert right.returncode == 0 and "no running broker has" not in right.stderr, right


def the_hints_of_produce_lead_to_the_remedy(root):
    shell = start(root)
    picture = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\n\n\xff\xd8"
    Path(root, "picture").write_bytes(picture)
    assert "--whole the file as one message" in shell("mqadmin produce T -f picture").stderr
    assert "1 message acknowledged" in shell("mqadmin produce Pictures -f picture --whole").stderr
    assert shell("""echo '{"bodyBase64":"'$(base64 -w0 picture)'"}' | mqadmin produce T --json""").returncode == 0
    assert base64.b64encode(picture).decode() in shell("mqadmin tail T -e --json").stdout
    told = shell("""echo '{"id":1,"item":"lamp"}' | mqadmin produce T --json""").stderr
    assert r'\"id\" is unknown' in told and "without --json" in told
    for command in "produce T --json", "importMessages -t T -f -":
        assert "body must be a string" in shell(f"""echo '{{"body":{{"id":1}}}}' | mqadmin {command}""").stderr


def an_endless_input_ends_with_its_cause(root):
    shell = start(root)
    # A sanitizer reserves more address space than any limit allows, and is told instead.
    memory = ("ulimit -v 100000" if os.environ.get("FLAVOUR", "release") == "release" else
              "export {A,T}SAN_OPTIONS=allocator_may_return_null=1:max_allocation_size_mb=32")
    one_line, many_lines = r"tr '\0' x </dev/zero", f"yes {'x' * 1000}"
    for command, sources, cause in (
            ("diff -f -", (one_line, many_lines), "MiB, and there is no memory for the rest"),
            (f"updateTopicList {CLUSTER} -f -", (one_line, many_lines), "more than 15 MiB"),
            ("user create shop -f -", (one_line,), "more than"),
            ("produce T", (one_line,), "more than"),
            ("importMessages -t T -f -", (many_lines,), "Name a regular file, or set TMPDIR"),
            ("resendLost -f -", (many_lines,), "Name a regular file, or set TMPDIR")):
        limits = memory if command.startswith("diff") else "trap '' XFSZ; ulimit -f 1000"
        for source in sources:
            done = shell(f"{source} | ({limits}; mqadmin {command})")
            assert done.returncode == 1 and cause in done.stderr, done


TESTS = an_unknown_name_is_no_empty_result, the_hints_of_produce_lead_to_the_remedy, an_endless_input_ends_with_its_cause
sys.exit(brokers.run([(test.__name__, test) for test in TESTS]))
