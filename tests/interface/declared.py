"""What a build offers without a cluster: commands, options, settings, the library, Python names, scripts and files."""

import dataclasses
import functools
import os
import pathlib
import re
import subprocess
import sys

import releases

DAEMONS = "mqnamesrv", "mqbroker", "mqconsole", "mqspool"
PROGRAMS = *DAEMONS, "mqadmin", "mqperf", "mqrecover", "mqmigrate", "logdump"
SCRIPTS = "cluster.sh", "fast-try.sh", "init.sh", "tls.sh", "mqshutdown"
# In deploy/: what `make install` and `make install-system` copy, and what the manual tells users to start.
FILES = "systemd/*.service", "conf/*.conf", "prometheus/*.yml", "grafana/*.json", "notify/*.py", "compose/*.yaml", *SCRIPTS
# These would change the defaults that the programs print, or send them to another cluster.
ENVIRONMENT = {k: v for k, v in os.environ.items() if k != "NAMESRV_ADDR" and not k.startswith("LEDGERMQ_")}
PRINT_CLIENT_OPTIONS = """
import ctypes, itertools, sys
describe = ctypes.CDLL(sys.argv[1]).lmq_options_describe
describe.restype = ctypes.c_char_p
for line in itertools.takewhile(bool, map(describe, itertools.count())):
    print(line.decode())
"""


@dataclasses.dataclass(frozen=True)
class Build:
    tree: pathlib.Path
    bin: pathlib.Path

    @property
    def library(self):
        return self.bin.parent / "lib/libledgermq.so"


@functools.cache
def released(release):
    """The build of a release, with its programs and its shared library."""
    tree = releases.build(release)
    version = re.search(r"^PACKAGE_VERSION\s*:?= *(\S+)", (tree / "config.mk").read_text(), re.M)[1]
    releases.build(release, f"lib/libledgermq.so.{version}")
    return Build(tree, releases.programs(release, *PROGRAMS))


def output(*command, **more_environment):
    done = subprocess.run(command, capture_output=True, text=True, env=ENVIRONMENT | more_environment, timeout=60)
    assert done.returncode == 0, (command, done.stderr)
    return done.stdout


def usage(program):
    """Some print it as an error."""
    done = subprocess.run([program, "--help"], capture_output=True, text=True, env=ENVIRONMENT, timeout=60)
    return done.stdout + done.stderr


def verbs(build):
    return re.findall(r"^(\w+)\) _arguments", output(build.bin / "mqadmin", "help", "zsh"), re.M)


def mqadmin_options(build):
    """The man page says which options are required, and the completion which take a value. Both have one order."""
    mqadmin = build.bin / "mqadmin"
    sections = output(mqadmin, "help", "man").split("\n.SS ")[1:]
    required = {
        (verb, f"--{name}")
        for verb, section in zip(verbs(build), sections, strict=True)
        for name in re.findall(r"^\\fB.*\\-\\-([\w-]+)\\fI.*\(required\)", section, re.M)
    }
    for verb, options in re.findall(r"^(\w+)\) _arguments(.*?) ;;$", output(mqadmin, "help", "zsh"), re.M | re.S):
        for name, letter, rest in re.findall(r"^ +[{'](--[\w-]+)(?:,(-\w))?(.*)", options, re.M):
            arity = "value" if ":value:" in rest else "flag"
            yield f"{verb} {name} {arity}" + ("" if (verb, name) in required else " optional")
            yield f"{verb} {letter} {name}"


def commands_and_options(name, text):
    """From a usage text: its options, and as commands the lists with bars and the first column of its tables."""
    commands = re.findall(r"^  ([a-z][a-z-]+)(?: {2,}\S| consume as| --\w+ [A-Z]|\n {6}\w)", text, re.M)
    for words in re.findall(r"(?<!\S)[a-z-]+(?:\|[a-z-]+)+(?!\S)", text):
        commands += words.split("|")
    yield f"commands {name}"
    yield from (f"commands {name} {command}" for command in commands if not command.startswith("-"))
    yield from (f"options {name} {option}" for option in re.findall(r"(?:^ +|\[|(?<=\w), )(-\w|--[\w-]+)(?![\w-])", text, re.M))


def programs(build):
    for name in PROGRAMS:
        if name != "mqadmin":
            yield from commands_and_options(name, usage(build.bin / name))
    yield from (f"commands mqadmin {verb}" for verb in verbs(build))
    names, options = verbs(build), {tuple(option.split(" ", 1)) for option in mqadmin_options(build)}
    # An option that every verb has stands once.
    common = {option for _, option in options if all((name, option) in options for name in names)}
    yield from (f"options mqadmin {'*' if option in common else verb} {option}" for verb, option in options)


def settings_of(build, daemon):
    """{name: [facts]}. A setting of RocketMQ that is accepted without effect has only its name."""
    text = output(build.bin / daemon, "-p")
    found = {name: [""] for name in re.findall(r"^# (\S+) is accepted without effect", text, re.M)}
    for default, values, name in re.findall(r"^# default (.*?), ([^ ,]*).*\n#?([\w.]+)=", text, re.M):
        found[name] = [f"default {default}"]
        if ".." in values:
            found[name].append(f"range {values}")
        elif "|" in values and values != "true|false":
            found[name] += [f"value {value}" for value in values.split("|")]
    assert "listenPort" in found, f"the output of {daemon} -p has a layout that is not known here"
    return found


def settings(build):
    for daemon in DAEMONS:
        for name, facts in settings_of(build, daemon).items():
            yield from (f"settings {daemon} {name} {fact}" for fact in facts)
    for line in output(sys.executable, "-c", PRINT_CLIENT_OPTIONS, build.library).splitlines():
        name, default = line.split()[:2]
        yield f"settings libledgermq {name} default {default}"


def without_names(parameters):
    return re.sub(r"(?<=[\w*])\s*\b\w+(?=,|$)", "", parameters)


def library(build):
    """Functions count, with their types, if they are both declared and exported. A field is recorded with its position."""
    header = build.tree / "client/ledgermq.h"
    text = output("cc", "-std=c23", "-E", "-P", "-dD", "-DLEDGERMQ_PLAIN_DECLARATIONS", header)
    exported = set(re.findall(r" T (lmq_\w+)", output("nm", "-D", "--defined-only", build.library)))
    for result, name, parameters in re.findall(r"^([\w *]+?)\b(lmq_\w+)\(([^;]*)\);", text, re.M):
        if name in exported:
            yield f"function {name} ({without_names(parameters)}) {result}"
    for result, name, parameters in re.findall(r"^typedef ([\w *]+)\(\*(lmq_\w+)\)\(([^;]*)\);", text, re.M):
        yield f"type {name} ({without_names(parameters)}) {result}"
    yield from (f"constant {name} {value}" for name, value in re.findall(r"^#define (LMQ_\w+) (.+)", text, re.M))
    text = re.sub(r"^#.*", "", text, flags=re.M)
    yield from (f"type {name}" for name in re.findall(r"typedef [^;{]*?(lmq_\w+)(?:;|\)\(| \{)", text))
    for body in re.findall(r"typedef enum lmq_\w+ \{(.*?)\}", text, re.S):
        value = -1
        for name, given in re.findall(r"(LMQ_\w+)(?: = (-?\d+))?", body):
            value = int(given) if given else value + 1
            yield f"constant {name} {value}"
    for struct, body in re.findall(r"typedef struct (lmq_\w+) \{(.*?)\}", text, re.S):
        fields = [f"{kind} {name}" for kind, names in re.findall(r"(\w+) ([^;]+);", body) for name in names.split(", ")]
        yield from (f"field {struct} {position:02} {field}" for position, field in enumerate(fields))


def python(build):
    package = build.tree / "client/python"
    script = pathlib.Path(__file__).with_name("python_names.py")
    # Not sys.executable: this module runs on Debian's Python, which is too old for the package.
    return output("python3", "-B", script, PYTHONPATH=str(package), LEDGERMQ_LIBRARY=str(build.library)).splitlines()


def deployment(build):
    deploy = build.tree / "deploy"
    yield from (f"files deploy/{path.relative_to(deploy)}" for pattern in FILES for path in deploy.glob(pattern))
    for rules in deploy.glob("prometheus/*.rules.yml"):
        for kind, name in re.findall(r"^ *- (alert|record): (\S+)", rules.read_text(), re.M):
            yield f"metrics {rules.name} {kind} {name}"
    for script in SCRIPTS:
        yield from commands_and_options(script, usage(deploy / script))
    yield from (f"commands make {goal}" for goal in re.findall(r"^([a-z-]+):.*## ", (build.tree / "Makefile").read_text(), re.M))


def entries(build):
    found = [*programs(build), *settings(build), *deployment(build)]
    found += [f"library {entry}" for entry in library(build)] + [f"python {entry}" for entry in python(build)]
    return {" ".join(entry.split()) for entry in found}
