#!/usr/bin/env python3
"""The settings, metrics, alerts, subcommands and options that the manual names exist, and its defaults are right.

The generated references stand for the programs, because system tests compare them with the programs.
"""

import re

import tree

MQADMIN = "docs/reference/mqadmin.md"
SETTINGS = "docs/reference/configuration.md"
GENERATED = (MQADMIN, SETTINGS, "docs/reference/metrics.md", "docs/reference/objects.md",
             "docs/reference/compatibility.md")
# These pages name the settings and options of other people's programs. Only "mqadmin ..." and metrics are checked there.
FOREIGN_PAGES = ("docs/compatibility.md", "docs/zh-CN/java.md", "docs/zh-CN/spring.md",
                 *(f"docs/clients/{name}.md" for name in ("java", "spring", "grpc", "nodejs")))
# Other pages may name Java's accessors, and these methods, settings and metrics of other people's programs.
ACCESSOR = re.compile(r"[gs]et[A-Z]")
FOREIGN_NAMES = {
    "accessKeyId", "accessKeySecret", "closeChannel", "createAndUpdateTopicConfig", "examineConsumeStats",
    "fetchPublishMessageQueues", "putUserProperty", "rocketmq_processor_watermark", "rocketmq_rpc_latency",
}
OPTION = re.compile(r"(?<![^\s`])--?[A-Za-z][\w-]*")
LONG_OPTION = re.compile(r"(?<![\w-])--[a-z][\w-]*")
# This matches settings, environment variables, and counters without their prefix.
NAME = re.compile(r"([a-z][a-z0-9]*[A-Z]\w*|tls\.[\w.]+|LEDGERMQ_\w+|\w+_total)(?:$|=| -)")
ALERT = re.compile(r"(?:alert |raise |(?=`\w+` fires))`([A-Z]\w+)`")
OVERRIDE = re.compile(r"(?:-D|Config .*-k) ([a-z]+[A-Z]\w*)")
QUOTED_DEFAULT = re.compile(r"`(\w+)` \((\d[\d,]*) ?(\w*)[,)]")
UNITS = {"ms": 1, "s": 1000, "second": 1000, "minute": 60_000, "hour": 3_600_000, "day": 86_400_000,
         "KiB": 2**10, "MiB": 2**20, "GiB": 2**30}
METRIC = re.compile(r"(?<![\w./])(?:ledgermq|rocketmq)_\w+(?![\w*.])")


def read(name):
    return "\n".join(line for _, line in tree.lines(name))


def key_of(words):
    """In one word, `topic list` would be RocketMQ's subcommand."""
    return "topicslist" if words == ["topic", "list"] else "".join(words).lower()


def read_subcommands():
    """Maps each subcommand, as one word in lower case, to its options."""
    introduction, *sections = read(MQADMIN).split("\n### ")
    general, common = introduction.split("## Common options")
    letters = {name: letter for letter, name in re.findall(r"^- `(-\w)`, `(--[\w-]+)", common, re.MULTILINE)}
    subcommands = {"help": set()}
    for section in sections:
        name, _, summary, *lines = section.split("\n## ")[0].split("\n")
        options = set(OPTION.findall(general)) - {"--dry-run"}
        options |= set(re.findall(r"(?:`|also )(-[\w-]+)", "\n".join([summary, *lines])))
        options |= {letters[taken] for taken in re.findall(r"`(--[\w-]+)`", summary.partition(" Takes ")[2])}
        if original := re.search(r"Takes the options of `([\w ]+)`", summary):
            options |= subcommands[key_of(original[1].split())]
        subcommands[key_of(name.split())] = options
    return subcommands


def read_known_names():
    """The words of the references, of the deployment files, and of the strings in the programs."""
    texts = [read(name) for name in GENERATED]
    for name in tree.files(".c", ".h", ".def", ".yml", ".yaml", ".sh"):
        if name.startswith("deploy/"):
            texts.append(read(name))
        elif not name.startswith("tests/"):
            texts += re.findall(r'"(?:[^"\\\n]|\\.)*"', read(name))
    text = " ".join(texts)
    patterns = r"\w+", r"tls(?:\.\w+)+", r"ledgermq_(\w+)", LONG_OPTION
    # The tables of options and of mqspool's metrics have names without their prefix.
    prefixed = {prefix + name for name in re.findall(r'"([\w-]+)"', text) for prefix in ("--", "ledgermq_spool_")}
    return FOREIGN_NAMES.union(prefixed, *(re.findall(pattern, text) for pattern in patterns))


def amount(number, unit):
    return int(number.replace(",", "")) * UNITS.get(unit, UNITS.get(unit.removesuffix("s"), 1))


def read_defaults():
    """Maps each numeric setting to its defaults, which can differ between programs."""
    defaults = {}
    for name, number, unit in re.findall(r"^\| `(\w+)`†? \| (\d+) \| [\d.]+ ?(\w*)", read(SETTINGS), re.MULTILINE):
        defaults.setdefault(name, set()).add(amount(number, unit))
    return defaults


def code_of(page):
    """Yields (line number, code) for inline code and, from blocks, for our programs' commands, settings and metrics."""
    language, continued = None, ""
    for number, line in tree.lines(page):
        text, continued = continued + line.strip(), ""
        if text.startswith("```"):
            language = text[3:] if language is None else None
        elif language is None:
            yield from ((number, code) for code in re.findall(r"`([^`]+)`", text))
        elif language == "properties":
            yield number, text
        elif language == "sh" and text.endswith("\\"):
            continued = text[:-1]
        elif language == "sh" or text.startswith("$ "):
            unquoted = re.sub(r"'[^']*'", "TEXT", text)
            yield from ((number, code) for code in re.findall(r"\bmq[a-z]+ [^|;&#()]*", unquoted))
        elif language == "text":
            yield from ((number, code) for code in METRIC.findall(text))


def command_errors(command, subcommands):
    """Checks a command that begins with "mqadmin" or with a subcommand, whose name may be two words."""
    words = command.removeprefix("mqadmin ").lower().split()
    name = next((name for name in (key_of(words[:2]), *words[:1]) if name in subcommands), None)
    if name:
        yield from (f"there is no option {option}" for option in OPTION.findall(command) if option not in subcommands[name])
    elif re.match(r"mqadmin [a-z]", command) and "".join(words) + "list" not in subcommands:  # "mqadmin topic" is a family.
        yield "there is no such subcommand"


def code_errors(code, is_foreign, subcommands, known):
    for command in code.split(" | "):
        if command.startswith("mqadmin ") or not is_foreign:
            yield from command_errors(command, subcommands)
    names = METRIC.findall(code) + OVERRIDE.findall(code)
    if re.match(r"--|mq(?!admin)", code):
        names += LONG_OPTION.findall(code)
    if not is_foreign and not ACCESSOR.match(code) and (name := NAME.match(code)):
        names.append(name[1])
    yield from (f"no program has {name}; correct it, or add it to FOREIGN_NAMES" for name in names if name not in known)


def main():
    subcommands, known, defaults = read_subcommands(), read_known_names(), read_defaults()
    complaints = []
    for page in tree.files(".md"):
        if page.startswith(("README", "docs/")) and not page.startswith(("docs/internals/", *GENERATED)):
            for number, code in code_of(page):
                errors = code_errors(code, page in FOREIGN_PAGES, subcommands, known)
                complaints += [f"{page}:{number}: `{code}`: {error}" for error in errors]
            for number, line in tree.lines(page):
                complaints += [f"{page}:{number}: there is no alert {name}" for name in ALERT.findall(line) if name not in known]
                complaints += [f"{page}:{number}: {SETTINGS} has another default for {name}"
                               for name, *quoted in QUOTED_DEFAULT.findall(line)
                               if name in defaults and amount(*quoted) not in defaults[name]]
    tree.verdict(complaints)


if __name__ == "__main__":
    main()
