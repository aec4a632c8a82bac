#!/usr/bin/env python3
"""Runs the README's Java, the remoting client's features and the pytest example against `mqbroker --dev`.

    run.py build      downloads the clients
    run.py [CASE...]  needs ports 9876 and 8081, and no network
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[2]
sys.path[1:1] = [str(TOP / "tests" / folder) for folder in ("system/lib", "rocketmq", "clients/sdks")]
import brokers  # noqa: E402 (these need the path)
import dev_broker  # noqa: E402
import drivers  # noqa: E402
import launcher  # noqa: E402
from hang_guard import guard  # noqa: E402
from manual import expect_lines, steps_of  # noqa: E402

EXAMPLE, VENV = TOP / "client/examples/testing/pytest", drivers.OUT / "python"
AROUND_README = """import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
void main() throws Exception { %s }"""


def build():
    launcher.fetch(launcher.V5)
    drivers.build("python")
    subprocess.run([VENV / "bin/pip", "install", "-q", "-r", EXAMPLE / "requirements.txt"], check=True)


def java(root, source, *options):
    return [*launcher.java(root, f"{launcher.JARS / launcher.V5}/lib/*", *launcher.light_options(root), *options), source]


def readme(root):
    text = (TOP / "README.md").read_text()
    ((command, shown),) = (step for step in steps_of(text) if "--dev" in step[0])
    process = dev_broker.spawn(root, command.removeprefix("build/release/bin/").split())
    expect_lines(command, shown, dev_broker.announcement(process))
    lines, shown = re.search(r"```java\n(.*?)```\n```text\n(.*?)```", text, re.DOTALL).groups()
    Path(root, "Hello.java").write_text(AROUND_README % lines)
    expect_lines(lines, shown, subprocess.check_output(java(root, f"{root}/Hello.java"), text=True, timeout=guard(120)))


def remoting_features(root):
    dev = dev_broker.DevBroker(root)
    subprocess.run(java(root, HERE / "FirstUse.java", f"-Drocketmq.namesrv.addr={dev.address}"), check=True, timeout=guard(120))


def pytest_example(root):
    env = {name: value for name, value in dev_broker.environment(root).items() if not name.lower().endswith("_proxy")}
    subprocess.run([VENV / "bin/pytest", "-qq"], cwd=shutil.copytree(EXAMPLE, f"{root}/example"), env=env, check=True,
                   timeout=guard(120))
    assert not list(Path(root, "tmp").glob("ledgermq-*"))


if __name__ == "__main__":
    if sys.argv[1:] == ["build"]:
        build()
    else:
        sys.exit(brokers.run((test.__name__, test) for test in (readme, remoting_features, pytest_example)))
