#!/usr/bin/env python3
"""docs/reference/configuration.md says what the programs say (`-p`). With --write it is made anew. Bad options show the whole usage."""

import os
import re
import subprocess
import sys

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..")
PAGE = os.path.join(ROOT, "docs", "reference", "configuration.md")
BIN = os.environ.get("BIN", os.path.join(ROOT, "build", "release", "bin"))
PROGRAMS = ("mqbroker", "mqnamesrv", "mqconsole", "mqspool")
SETTING = re.compile(
    r"^# default (?P<default>[^,]*), "
    r"(?P<allowed>(?:secret )?text up to \d+ bytes(?:: \w+)?|-?\d+\.\.-?\d+(?: bytes, k m g allowed| \w+)?|[\w|]+), (?P<meaning>.*)\n#?(?P<key>[\w.]+)=.*$"
)
IGNORED = re.compile(r"^# (?P<key>[\w.]+) is accepted without effect: (?P<meaning>.*)$")
HEAD = """# Configuration

The names are those of RocketMQ's `broker.conf` and `namesrv.conf`, and such files are accepted as they are:
`mqbroker -c broker.conf`. A setting can also be given on the command line. When it is given twice, the first of these counts:

1. `-D key=value`
2. `-n host:port;host:port`, for `namesrvAddr` only
3. the file of [`tls.config.file`](../security/tls.md), then the file given with `-c`
4. the environment variable `NAMESRV_ADDR`, for `namesrvAddr` only

[`mqadmin updateBrokerConfig`](../internals/design/storage.md) changes some settings for a whole running group, and counts before all of these.
`mqadmin getBrokerConfig` shows what is in force.

A wrong value ends the start, with a message that names file, line and setting and says what is allowed. An unknown setting is a
warning that names the nearest known one. [Files and options](../operate/files.md) has the syntax: comments, units, encodings.

With `-p` each program prints the settings that a start would use, as a valid file of settings without the secrets. Given any setting, it
also checks them as a start does, reads the certificates, keys and ACL files that they name, and exits with a status other than 0 if the
start would fail. It changes nothing. It does not look at the store, or at whether an address is this machine's and a port is free.

Brokers replicate as Raft groups only. RocketMQ's file for a slave (`brokerRole=SLAVE`, `brokerId` above 0) or for controller mode is
refused unless it has `dLegerPeers`: it would start a second, empty master. To turn a master and its slaves into a group, give all
the same `brokerName` and `dLegerPeers`, and each its own `dLegerSelfId`, as [`deploy/conf`](../deploy/conf) does. Three replicas survive the loss of one.

This page is made from the tables in the programs, by `tests/system/interface/22_configuration.py --write`, and `make check` compares the two.
"""


def cell(text):
    return text.replace("|", "\\|")


def call(program, *args):
    env = {k: v for k, v in os.environ.items() if k != "NAMESRV_ADDR"}
    return subprocess.run([os.path.join(BIN, program), *args], env=env, capture_output=True, text=True)


def check_options(program):
    usage = call(program, "-h").stdout
    assert usage.endswith("--version\n") and call(program, "--help").stdout == usage, usage
    for args, said in (["-x"], '"-x"'), (["-xp"], '"-x"'), (["--wings"], '"--wings"'), (["-c"], '"-c"'), (["fly"], '"fly"'):
        done = call(program, *args)
        assert done.returncode == 2 and done.stdout == "" and said in done.stderr.splitlines()[0], done
        assert done.stderr.endswith(usage), done.stderr
    assert call(program, "--version").stdout == call(program, "-v").stdout != ""


def describe(program):
    done = call(program, "-p")
    assert done.returncode == 0, done.stderr
    settings, ignored = [], []
    for line in re.findall(r"(?:# default .*\n)?.+", done.stdout):
        setting, without = SETTING.match(line), IGNORED.match(line)
        assert setting or without, f"{program} -p: {line}"
        if setting:
            allowed = setting["allowed"].partition(" up to ")[0]
            row = f"`{setting['key']}`", setting["default"], allowed, setting["meaning"]
            settings.append("| " + " | ".join(cell(x) for x in row) + " |")
        else:
            ignored.append(f"| `{without['key']}` | {cell(without['meaning'])} |")
    page = f"\n## {program}\n\n| setting | default | allowed | meaning |\n|---|---|---|---|\n" + "\n".join(settings) + "\n"
    if ignored:
        page += "\nAccepted without effect, so that RocketMQ's files can be used as they are:\n\n| setting | why |\n|---|---|\n"
        page += "\n".join(ignored) + "\n"
    return page


for p in PROGRAMS:
    check_options(p)
page = HEAD + "".join(describe(p) for p in PROGRAMS)
if "--write" in sys.argv:
    with open(PAGE, "w", encoding="utf-8") as f:
        f.write(page)
else:
    with open(PAGE, encoding="utf-8") as f:
        if f.read() != page:
            sys.exit("docs/reference/configuration.md is stale: run tests/system/interface/22_configuration.py --write")
    print("PASS configuration")
