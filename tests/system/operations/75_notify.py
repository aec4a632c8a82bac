#!/usr/bin/env python3
"""notifyCommand: what mqconsole tells it and when, and the scripts of deploy/notify against stand-ins for their services."""

import ast
import json
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import alerts_page  # noqa: E402
import mqadmin  # noqa: E402
from brokers import OFFSET_PUT, TOP, run, until  # noqa: E402
from console import Console  # noqa: E402
from notifiers import scripts  # noqa: E402

sys.path.append(f"{TOP}/deploy/notify")
import notice  # noqa: E402


class Told:
    """A console, and the runs of its command, which ends with the words `then`."""

    def __init__(self, root, port, then="true", **settings):
        self.file = Path(root, f"told{port}")
        self.file.touch()
        self.console = Console(root, port, notifyCommand=f"cat >>{self.file}; {then}", notifyGatherMs=100, **settings).start()

    def runs(self):
        return [json.loads(line) for line in self.file.read_text().split("\n")[:-1]]

    def of(self, group):
        return [e["news"] for one in self.runs() for e in one["events"] if e["problem"]["id"] == f"nobody:{group}:T"]

    def wait_for_more(self, group):
        count = len(self.of(group))
        until(lambda: len(self.of(group)) >= count + 3, f"{group} is told again")


def news(root):
    def commit(group, offset):
        client.call(OFFSET_PUT, {"consumerGroup": group, "topic": "T", "queueId": 0, "commitOffset": offset})

    client = mqadmin.start(root, queueNobodyMs=100).wait().client()
    client.put("T", b"x")
    commit("a", 0)
    commit("b", 0)
    once = Told(root, 19482)
    often = Told(root, 19483, notifyRepeatMs=100)
    failing = Told(root, 19484, "false", notifyUrl="https://mq.example/")
    until(lambda: often.of("a")[:2] == ["began", "lasts"] and once.of("a") and once.of("b"), "it has begun, and lasts")

    api = often.console.login()
    api.post("/silences", {"id": "nobody:a:T", "millis": 3600000})
    often.wait_for_more("b")
    before = often.of("a")
    often.wait_for_more("b")
    assert often.of("a") == before
    failing.wait_for_more("a")
    assert set(failing.of("a")) == {"began"} and "exit status 1" in Path(failing.console.log).read_text()

    commit("a", 1)
    until(lambda: "over" in once.of("a") and "over" in often.of("a"), "it is over")
    often.wait_for_more("b")
    assert (once.of("a"), once.of("b"), often.of("a")) == (["began", "over"], ["began"], before + ["over"])
    once.console.stop()
    often.console.stop()

    for i in range(120):
        commit(f"g{i}", 0)
    many = until(lambda: [one for one in failing.runs()[-1:] if one["more"] >= 22], "all are gathered in one run")[0]
    failing.console.stop()
    assert len(many["events"]) == 100
    scripts(many)


def hanging_command(root):
    """The problem: there is no nameserver. What the command has started holds a lock, so a second run proves its end."""
    runs = Path(root, "runs")
    runs.touch()
    command = f"flock -n {root}/lock sh -c 'echo run >>{runs}; sleep 600' & wait"
    console = Console(root, notifyCommand=command, notifyGatherMs=100, notifyTimeoutMs=300).start()
    until(lambda: console.ready() and runs.read_text().count("run") >= 2, "it was killed and is run again")
    console.stop()
    assert "took too long" in Path(console.log).read_text()
    subprocess.run(["flock", "-w", "30", f"{root}/lock", "true"], check=True)


def each_alert_is_a_problem_with_words(_):
    kinds = set(re.findall(r'\{"(\w+)",', Path(TOP, "console/cache/rules.c").read_text()))
    kinds.update(re.findall(r'"(\w+)"', Path(TOP, "common/protocol/diagnosis.c").read_text()))
    assert kinds - set(notice.WORDS) == {"fine", "relayed"}  # these two are never problems
    room = re.search(r"PROBLEM_KINDS_MAX (\d+)", Path(TOP, "console/cache/problems.h").read_text())
    assert len(kinds) <= int(room[1])
    for alert, problems in alerts_page.console_problems().items():
        assert set() < set(problems) <= kinds, alert


def the_scripts_have_the_syntax_of_python_3_6(_):
    """The acceptance run executes them with that Python."""
    for script in Path(TOP, "deploy/notify").glob("*.py"):
        ast.parse(script.read_text(), script, feature_version=(3, 6))


if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in (news, hanging_command, each_alert_is_a_problem_with_words,
                                                       the_scripts_have_the_syntax_of_python_3_6)]))
