#!/usr/bin/env python3
"""docs/reference/configuration.md says what the programs say (`-p`). With --write it is made anew. Bad options show the whole usage."""

import os
import re
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from selection import refuse_names

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..")
PAGE = os.path.join(ROOT, "docs", "reference", "configuration.md")
BIN = os.environ.get("BIN", os.path.join(ROOT, "build", "release", "bin"))
PROGRAMS = ("mqbroker", "mqnamesrv", "mqconsole", "mqspool")
for variable in [name for name in os.environ if name.startswith(tuple(p.upper() + "_" for p in PROGRAMS))]:
    del os.environ[variable]  # The page shows the defaults.
SETTING = re.compile(
    r"^# default (?P<default>[^,]*), "
    r"(?P<allowed>(?:secret )?text up to \d+ bytes(?:: \w+)?|-?\d+\.\.-?\d+(?: bytes, k m g allowed| \w+)?|[\w|-]+), (?P<meaning>.*)\n#?(?P<key>[\w.]+)=.*$"
)
IGNORED = re.compile(r"^# (?P<key>[\w.]+) is accepted without effect: .+$")
HEAD = """# Configuration

Settings have RocketMQ's names, and its `broker.conf` and `namesrv.conf` are accepted as they are: `mqbroker -c broker.conf`.
[File syntax](files.md) covers comments, encodings and units such as `8m`. The first of these sources wins:

1. `mqadmin updateBrokerConfig`
2. `-D key=value`, then `key=value` alone
3. `-n`, for `namesrvAddr`
4. [environment variables](../operate/containers.md) such as `MQBROKER_LISTEN_PORT`
5. the file named by `tls.config.file`, then [the proxy's file](#rocketmqs-command-lines), then the file given with `-c`
6. the environment variable `NAMESRV_ADDR`

`-c` may be repeated: all files are read, and a later one wins. If `-n`, or `-D` with the same key, is repeated, the last value counts, with a warning.

`updateBrokerConfig` changes the broker settings marked † on all replicas of a running group. The value is replicated and survives restarts,
until `-v default` removes it. Other settings need a rolling restart. `mqadmin getBrokerConfig` shows the values in force.

A wrong value stops the start with an error, and an unknown setting causes a warning. `-p` prints the effective settings without secrets.
Given any setting, it also validates them and their certificates, keys and ACL files, but not the store, addresses or ports.

Brokers replicate only as Raft groups, so a slave or controller configuration without `dLegerPeers` is refused. To convert a master and
its slaves, give them the same `brokerName` and `dLegerPeers`, and each its own `dLegerSelfId`, as in [`deploy/conf`](../../deploy/conf).

Settings without listed values are booleans or text. `22_configuration.py --write` generates this page from the programs.

## RocketMQ's command lines

| Argument | Effect |
|---|---|
| `--configFile`, `--namesrvAddr`, `--printConfigItem` | The same as `-c`, `-n` and `-p`. `-m` and `--printImportantConfig` also mean `-p`. |
| `key=value` | Sets the setting, with a warning, because RocketMQ ignores such an argument. |
| `--enable-proxy`, `-pm local` | The broker serves gRPC on port 8081, or on `grpcServerPort`. `-pm cluster` is refused. |
| `-bc FILE`, with one of these | The same as `-c`. Without either, the proxy's `brokerConfigPath` or `$ROCKETMQ_HOME/conf/broker.conf` is read. |
| `-pc FILE`, with one of these | The proxy's file, by default `$ROCKETMQ_HOME/conf/rmq-proxy.json`. |

The proxy's file can set `namesrvAddr`, `grpcServerPort`, `maxDelayTimeMills`, `renewMaxTimeMillis`, `initAuthenticationUser` and, with `tlsTestModeEnable=false`, `tlsCertPath` and `tlsKeyPath`.
Its `authenticationEnabled`, `authorizationEnabled` and `enableACL` turn access control on for all of the broker's ports, and never off. Other keys cause a warning.

A server prints RocketMQ's line on standard output and into `logFile` when it is first ready. For a broker that means `/readyz`, so its group needs a leader.

```text
The Name Server boot success. serializeType=JSON, address 0.0.0.0:9876
The broker[broker-a, 10.0.0.5:10911] boot success. serializeType=JSON and name server is 10.0.0.2:9876
gRPC port 8081: rocketmq-proxy startup successfully
```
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
    """Its settings as (key, default, allowed, meaning), and the keys of those that have no effect."""
    done = call(program, "-p")
    assert done.returncode == 0, done.stderr
    settings, ignored = [], []
    for line in re.findall(r"(?:# default .*\n)?.+", done.stdout):
        setting, without = SETTING.match(line), IGNORED.match(line)
        assert setting or without, f"{program} -p: {line}"
        if setting:
            allowed = setting["allowed"].partition(" up to ")[0].removesuffix(", k m g allowed")
            settings.append((setting["key"], setting["default"], "" if allowed in ("text", "true|false") else allowed, setting["meaning"]))
        else:
            ignored.append(f"`{without['key']}`")
    return settings, ignored


def live_keys():
    with open(os.path.join(ROOT, "broker", "pipeline", "config", "live_settings.c"), encoding="utf-8") as f:
        keys = re.search(r"live_keys\[\] = \{(.*?)\};", f.read(), re.S)[1]
    with open(os.path.join(ROOT, "common", "model", "retention.def"), encoding="utf-8") as f:  # The list includes this file.
        retention = re.findall(r'^RETENTION\(\w+, "(\w+)"', f.read(), re.M)
    assert retention
    return {*retention, *re.findall(r'"(\w+)"', keys.replace("LIVE_NAMESERVERS", '"namesrvAddr"'))}


def table(settings, live=()):
    rows = (f"| `{key}`{'†' * (key in live)} | " + " | ".join(map(cell, rest)) + " |\n" for key, *rest in settings)
    return "\n| Setting | Default | Values | Meaning |\n|---|---|---|---|\n" + "".join(rows)


def make_page():
    """A setting that reads the same in the broker and in another program is described only for the broker."""
    programs = {program: describe(program) for program in PROGRAMS}
    broker, live = programs["mqbroker"][0], live_keys()
    assert live and live <= {key for key, *_ in broker}, live
    tls = [row for row in broker if row[0].startswith("tls.")]
    page = HEAD
    for program, (settings, ignored) in programs.items():
        has_tls = set(tls) <= set(settings)
        own = [row for row in settings if not (has_tls and row in tls)]
        shared = [row for row in own if program != "mqbroker" and row in broker]
        page += f"\n## {program}\n" + table([row for row in own if row not in shared], live if program == "mqbroker" else ())
        if shared:
            page += "\nThese are the same as in [mqbroker](#mqbroker): " + ", ".join(f"`{key}`" for key, *_ in shared) + ".\n"
        if has_tls:
            page += "\nIt also takes the [TLS settings](#tls).\n"
        if ignored:
            page += f"\nThese RocketMQ settings have no effect, and `{program} -p` says why: {', '.join(ignored)}.\n"
    return page + "\n## TLS\n\nSee [TLS](../security/tls.md) for the setup.\n" + table(tls)


refuse_names("--write")
for p in PROGRAMS:
    check_options(p)
page = make_page()
if "--write" in sys.argv:
    with open(PAGE, "w", encoding="utf-8") as f:
        f.write(page)
else:
    with open(PAGE, encoding="utf-8") as f:
        if f.read() != page:
            sys.exit("docs/reference/configuration.md is stale: run tests/system/interface/22_configuration.py --write")
    print("PASS configuration")
