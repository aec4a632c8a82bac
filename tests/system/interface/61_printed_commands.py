#!/usr/bin/env python3
"""Each mqadmin command that a program, an alert or the console prints parses, and is the short one where there is one.

The commands are read from the strings in the sources, so that those of rare faults are checked too.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import TOP, run
from mqadmin import MQADMIN, admin

FOLDERS = ("admin", "broker", "client/spool", "common", "console", "routes", "tools/mqadmin", "tools/mqrecover",
           "deploy/prometheus")
SHORT = {
    "cluster list": "clusterList", "dlq list": "dlqList", "dlq resend": "dlqResend", "dlq export": "dlqExport",
    "group alter": "updateSubGroup", "group delete": "deleteSubGroup", "group describe": "getConsumerConfig",
    "group lag": "backlog stuckQueues", "message describe": "messageLife", "message find": "queryMsgById queryMsgByKey",
    "group reset": "resetOffset resetOffsetByTime skipBacklog skipAccumulatedMessage setOffsets",
    "quota list": "listQuota", "quota set": "updateQuota", "quota delete": "deleteQuota", "tail": "consumeMessage printMsg",
    "topic alter": "updateTopic updateTopicPerm", "topic delete": "deleteTopic", "topic list": "topicList topicsList",
    "topic route": "topicRoute", "topic status": "topicStatus", "tx list": "txList", "tx resume": "resumeTransCheck",
    "user allow": "createAcl updateAcl", "user alter": "updateUser", "user create": "createUser", "user delete": "deleteUser",
    "user list": "listUser",
}
INSTEAD = {name: short for short, names in SHORT.items() for name in names.split()}
# These mean the long command itself, or one of its options that no short command has.
MEANT = re.compile(r"updateTopic --force|updateTopic adds it|name them, or use updateSubGroup|console's name for \w+"
                   r"|names that getConsumerConfig shows|The same as createAcl|topicList must be"
                   r"|see printMsg -s|read them with printMsg")
PROSE = "adds", "command", "prints", "takes"  # After "mqadmin", these words go on with a sentence.
ABOUT_ALL_COMMANDS = "tools/mqadmin/examples.c", "tools/mqadmin/help.c", "tools/mqadmin/lookup.c"

C_COMMENT_OR_STRINGS = re.compile(r"""/\*.*?\*/|'(?:[^'\\]|\\.)'|((?:"(?:[^"\\\n]|\\.)*"[\s\\]*)+)""", re.DOTALL)
JS_COMMENT_OR_STRING = re.compile(r"""/\*.*?\*/|//[^\n]*|'((?:[^'\\\n]|\\.)*)'|(command)?`([^`]*)`""", re.DOTALL)
PLACEHOLDER = re.compile(r"\{\{.*?\}\}|\$?\{[^{}]*\}|%[.*\d]*l*[sud]")
VALUE = re.compile(r"'.*'|[A-Z_:]+|(?:\w+:)?VALUE\S*")


def strings_of(path):
    text = path.read_text()
    if path.suffix == ".yml":
        return [re.sub(r"\{\{ (?:if|else|end|with)\b.*?\}\}", " . ", line.replace("''", "'"))
                for line in text.splitlines() if not line.lstrip().startswith("#")]
    if path.suffix == ".js":
        return [plain or "mqadmin " * bool(tag) + template for plain, tag, template in JS_COMMENT_OR_STRING.findall(text)]
    return ["".join(re.findall(r'"((?:[^"\\\n]|\\.)*)"', joined)).replace("\\n", " . ")
            for joined in C_COMMENT_OR_STRINGS.findall(text)]


def printed_texts():
    """Yields (file, text) for each string of several words. A single word is a key or a name."""
    for folder in FOLDERS:
        for path in sorted(Path(TOP, folder).rglob("*")):
            name = str(path.relative_to(TOP))
            if path.suffix in {".c", ".h", ".def", ".js", ".yml"} and name not in ABOUT_ALL_COMMANDS:
                yield from ((name, PLACEHOLDER.sub("VALUE", text)) for text in strings_of(path) if " " in text.strip())


def arguments_in(rest):
    """Returns the options and values at the beginning of `rest`, up to where the sentence goes on."""
    words = []
    for word in rest.split():
        bare = re.match(r"[ -~]*", word)[0].rstrip(".,;:)`\\\"")
        follows_option = words and words[-1].startswith("-")
        is_literal = follows_option and re.fullmatch(r"true|false|end|now|\d+", bare)
        if not (re.match(r"--?[A-Za-z]", bare) or VALUE.fullmatch(bare) or is_literal):
            break
        words.append(bare.replace("VALUE", "1"))
        if bare != word:
            break
    return words


def commands_in(text, names):
    """Yields the words of what follows "mqadmin", and of a subcommand that is named with an option."""
    for found in re.finditer(r"(?<![\w/-])(mqadmin )?(?=([a-z]\w*)(?: ([a-z]+)\b)?)", text):
        program, first, second = found.groups()
        is_noun = any(name.startswith(f"{first} ") for name in names)
        name = f"{first} {second}" if is_noun and second else first
        rest = text[found.end() + len(name):]
        arguments = arguments_in(rest) if rest.startswith(" ") else []
        if (program and first not in PROSE) or (name in names and any(word.startswith("-") for word in arguments)):
            yield *name.split(), *arguments


def faults_of(texts):
    names = set(re.findall(r"^   (\w+(?: \w+)?)  ", admin("help", "all", namesrv=False), re.MULTILINE)) | set(INSTEAD)
    commands = {words: file for file, text in texts for words in commands_in(text, names)}
    for words, file in commands.items():
        # Help is printed only if all words before it were understood. An option without its value takes the first -h.
        done = subprocess.run([MQADMIN, *words, "-h", "-h"], capture_output=True, text=True, check=False)
        if done.returncode != 0:
            yield f"{file}: mqadmin {' '.join(words)}: status {done.returncode}, {done.stderr.partition('\n')[0]}"
    for file, text in texts:
        for name in re.findall(r"(?<=mqadmin )backlog|\b[a-z]+[A-Z]\w+", MEANT.sub("", text), re.ASCII):
            if name in INSTEAD:
                yield f"{file}: write `{INSTEAD[name]}` for {name} in: {text}"


def printed_commands_parse_and_are_short(_):
    texts = list(printed_texts())
    for folder in "admin/doctor", "broker", "console/web", "deploy/prometheus", "tools/mqadmin":
        assert any(file.startswith(folder) and "mqadmin " in text for file, text in texts), folder
    faults = list(faults_of(texts))
    assert not faults, "\n" + "\n".join(faults)


def wrong_commands_are_noticed(_):
    for text in ("run mqadmin group frobnicate", "run mqadmin frobnicate.", "see group reset VALUE --topic VALUE --too end",
                 "use updateSubGroup", "mqadmin backlog shows it", "请运行 mqadmin group lag --wrong。"):
        assert list(faults_of([("a file", text)])), text
    assert not list(faults_of([("a file", "Run mqadmin group reset VALUE --to end, and then look at it.")]))


if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in (printed_commands_parse_and_are_short, wrong_commands_are_noticed)]))
