#!/usr/bin/env python3
"""Runs the commands of the manual's shorter task pages, on topics with settings and messages, and checks the output."""

import contextlib
import json
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import TOP, WAIT_S, run, until
from manual import backlog_remedies, expect_lines, read_section, section, steps_of
from s3_mock import S3Mock
from selection import long_case

SECURED_METRICS = "--cacert prod/admin/ca.pem https://192.0.2.10:5557"
# It stands in for rclone between the folders of two S3Mocks. A link appears whole, and replaces no object.
RCLONE = """rclone() {
    [ "$*" = "copy --ignore-existing old:bucket/prefix new:bucket/prefix" ]
    [ -z "$(LC_ALL=C ln old/prefix* new 2>&1 | grep -v -e 'File exists' -e 'No such file')" ]
}
"""


def page(name, *replacements):
    text = Path(TOP, "docs", name).read_text("utf-8")
    for there, here in replacements:
        text = text.replace(there, here)
    return text


def blocks_of(text, language):
    return re.findall(f"```{language}\n(.*?)```", text, re.DOTALL)


class Operator:
    """Types commands in `root`, beside one broker group of deploy/cluster.sh."""

    def __init__(self, root, nodes, settings):
        self.root, self.nodes = root, nodes
        self.env = os.environ | {"BIN": str(Path(os.environ["BIN"]).resolve()), "RUN_DIR": f"{root}/run",
                                 "NAMESRV_ADDR": "127.0.0.1:9876", "no_proxy": "*",
                                 "EXTRA": f"mappedFileSizeCommitLog=8m cleanFileForciblyEnable=false {settings}"}
        self.env["PATH"] = f"{self.env['BIN']}:{self.env['PATH']}"

    def type(self, commands, check=True):
        done = subprocess.run(["bash", "-o", "pipefail", "-ec", commands], cwd=self.root, env=self.env, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=4 * WAIT_S, check=False)
        assert not check or done.returncode == 0, f"{commands}\n{done.stdout}"
        return done.stdout

    def cluster(self, command):
        self.type(f"{TOP}/deploy/cluster.sh {command} --nodes {self.nodes}")

    def follow(self, *steps):
        assert steps
        for commands, shown in steps:
            expect_lines(commands, shown, self.type(commands))

    def await_output(self, commands, pattern):
        until(lambda: re.search(pattern, self.type(commands, check=False)), f"{commands} prints {pattern}")

    def fill(self, topic, options="-r 4 -w 4 -a +deduplicate=true", queue=0, count=1):
        self.type(f"mqadmin updateTopic -c RaftCluster -t {topic} {options}")
        self.await_output(f"mqadmin topicRoute -t {topic}", "RaftNode00")
        self.type(f"mqadmin sendMessage -t {topic} -b RaftNode00 -i {queue} -p kept\n" * count)

    def commit(self, topic, offset):
        self.type("mqadmin updateSubGroup -c RaftCluster -g billing")
        self.type(f"mqadmin setOffsets -g billing -t {topic} -o RaftNode00:0={offset} --discard")


@contextlib.contextmanager
def started(root, nodes=1, settings=""):
    operator = Operator(root, nodes, settings)
    try:
        operator.cluster("start")
        yield operator
    finally:
        operator.cluster("stop")


def archive_in(root):
    Path(root, "archive").mkdir()
    return f"archiveUrl=file://{root}/archive"


def topics(root):
    with started(root, settings=archive_in(root)) as operator:
        operator.fill("Audit", "-r 2 -w 2", count=5)
        operator.commit("Audit", 3)
        operator.follow(*steps_of(read_section("operate/mqadmin.md", "Change topics and groups")))


@long_case
def clients_and_monitoring(root):
    with started(root) as operator:
        operator.fill("Orders")
        operator.commit("Orders", 1)
        # By default, the period ends before this test began.
        [(reconcile, verdict)] = steps_of(read_section("operate/consumer-lag.md", "Reconciliation"))
        operator.follow((f"{reconcile.strip()} -e $(date +%s)999", verdict))
        monitoring = page("operate/monitoring.md", (SECURED_METRICS, "http://127.0.0.1:25911"))
        operator.follow(*steps_of(section(monitoring, "Set up Prometheus")))
        operator.type("mqadmin sendMessage -t Orders -b RaftNode00 -i 0 -p kept\n" * 2)
        for name in "operate/retention.md", "clients/pop.md", "clients/lite.md", "clients/grpc.md":
            operator.follow(*steps_of(page(name)))
        operator.follow(*steps_of(section(page("operate/group-address.md", ("192.0.2.10", "127.0.0.1")), "The gRPC port")))
        assert "BODY: kept" in operator.type("mqadmin consumeMessage -t Orders")


@long_case
def filters(root):
    text = page("clients/filters.md")
    with started(root) as operator:
        operator.fill("Orders", count=2)
        for body, properties in ("taken", "region=eu,amount=10"), ("skipped", "region=eu,amount=9"):
            operator.type(f"echo {body} | mqadmin produce -t Orders -p {properties}")
        printed = operator.type(f'mqadmin tail -t Orders -e --sql "{blocks_of(text, "sql")[0]}"')
        assert re.findall("(?m)^(kept|taken|skipped)$", printed) == ["taken"], printed


@long_case
def encrypted_bucket_moves(root):
    with S3Mock(f"{root}/old") as old, S3Mock(f"{root}/new") as new, started(root) as operator:
        text = page("operate/archive.md", ("/etc/ledgermq", root), ("chown ledgermq", f"chown {os.getuid()}"),
                    ("https://minio.example.com:9000", old.endpoint))
        titles = "Verify the backup", "Encryption", "When repair fails"
        (verify, _), create_key, (read_back, _) = steps_of("".join(section(text, title) for title in titles))
        store = page("operate/object-store.md", ("/etc/ledgermq", root), ("https://new.example.com:9000", new.endpoint))
        [(copy, copied)] = steps_of(section(store, "Moving to another bucket"))
        [settings] = [block for block in blocks_of(text, "properties") if old.endpoint in block]
        complete = re.escape(copied.splitlines()[-1])
        for name in "s3", "new":
            credentials = Path(root, f"{name}.credentials")
            credentials.touch(0o600)
            credentials.write_text(f"[default]\naws_access_key_id={old.key_id}\naws_secret_access_key={old.secret}\n")

        def start_with(lines):
            Path(root, "run/g0-n0.more").write_text(f"{lines}archiveBackupIntervalMs=100\n")
            operator.cluster("start")

        operator.fill("Audit")
        operator.follow(create_key)
        operator.cluster("stop")
        start_with(settings)
        operator.await_output(verify, complete)
        assert "archiveKeyFile" in operator.type(verify.partition(" -k ")[0], check=False)

        operator.await_output(RCLONE + copy, complete)
        operator.cluster("stop")
        operator.type(RCLONE + copy.splitlines()[0])
        start_with(settings.replace(old.endpoint, new.endpoint).replace("s3.credentials", "new.credentials"))
        operator.await_output(RCLONE + copy, complete)
        old.outage = True
        operator.fill("Audit")
        read_back = read_back.replace("broker.conf", "run/g0-n0.conf --scratch .")
        operator.await_output(f"{read_back}mqadmin consumeMessage -t AuditRestored", "(?s)BODY: kept.*BODY: kept")


@long_case
def consumer_lag(root):
    with started(root) as operator:
        for topic, queues in ("Orders", 4), ("Scores", 4), ("Clicks", 16):
            operator.fill(topic, f"-r {queues} -w {queues} -a +deduplicate=true", count=2)
            operator.commit(topic, 1)
        for commands, shown in steps_of(backlog_remedies()):
            operator.follow((commands, shown))
            if "--fold" in commands:
                operator.type("mqadmin skipAccumulatedMessage -g billing -t OrdersWide")
                operator.await_output("mqadmin relayStatus", "folded")


@long_case
def doctor_and_group_address(root):
    address = read_section("operate/group-address.md", "Set up a group address")
    with started(root, nodes=3) as operator:
        operator.fill("Orders")
        for title in "mqadmin doctor", "Make a support bundle":
            operator.follow(*steps_of(read_section("operate/monitoring.md", title)))
        for node in range(3):
            Path(root, f"run/g0-n{node}.more").write_text(blocks_of(address, "properties")[0])
        operator.cluster("roll")
        [(commands, shown)] = steps_of(address)
        operator.await_output(commands, re.escape(shown))


@long_case
def restore_topic(root):
    text = read_section("operate/archive.md", "Restore one topic")
    text += read_section("operate/restore-topic.md", "Before queues are removed")
    text = text.replace("broker.conf", "run/g0-n0.conf --scratch .")
    restore, (close, _), closed, carry, (remove, _), (late, _) = steps_of(text)
    with started(root, settings=archive_in(root)) as operator:
        operator.await_output(f"mqadmin verifyBackup -i file://{root}/archive", "is complete")
        for topic in "Orders", "Settings":
            operator.fill(topic, "-r 4 -w 4 -o true -a +reserve.time=90d", queue=3)
        operator.type("mqadmin deleteTopic -c RaftCluster -t Orders")
        operator.await_output(restore[0].replace("--yes", ""), "was last deleted")
        operator.follow(restore)
        operator.type(f"{close.strip()} -o true --grace 1")
        operator.await_output(closed[0], " done")
        carried_at = operator.type("date +%s%3N").strip()
        operator.follow(closed, carry)
        operator.type(f"{remove.strip()} -o true")
        operator.type(f"{remove.strip()} -o true --force")  # Nobody reads the topic.
        operator.type(re.sub('".*"', carried_at, late))
        for topic in "Orders", "Settings":
            operator.await_output(f"mqadmin consumeMessage -t {topic} | grep -c 'BODY: kept'", r"^1\n")


def follow_console_page(operator):
    """The cluster is secured. Ann logs in over TLS and sees a topic, until she is removed."""
    text = page("operate/console.md", ("/etc/ledgermq/console.conf", "run/console.conf"), ("/etc/ledgermq", operator.root),
                ("0.0.0.0", "127.0.0.1"))
    add, remove = steps_of(text)[0][0].splitlines()
    operator.type(f"{TOP}/deploy/tls.sh tls --console mq.example.com")
    operator.type("mqadmin createUser -c RaftCluster -u console -t Super -g -f console.key")
    Path(operator.root, "run/console.more").write_text("".join(blocks_of(text, "properties")))
    operator.type("echo dataDir=run/console >run/console.conf")
    operator.type(f"echo password-of-ann | {add}")
    operator.type(f"unset ${{!LEDGERMQ_ACCESS*}} ${{!LEDGERMQ_TLS*}}; {TOP}/deploy/cluster.sh console")

    origin = "https://mq.example.com:8082"
    curl = f"curl -fsS -b jar -c jar --cacert tls/ca.pem --resolve mq.example.com:8082:127.0.0.1 {origin}/api/v1"
    login = json.dumps({"user": "ann", "password": "password-of-ann"})
    assert "operator" in operator.type(f"{curl}/session -H 'Origin: {origin}' --json '{login}'")
    operator.await_output(f"{curl}/topics", "Payments")
    operator.type(remove)
    operator.await_output(f"{curl}/topics", "error: 401")


def let_consumers_read_a_relay(operator):
    text = read_section("operate/consumer-lag.md", "Relay a backlog into a wider topic")
    [allow] = re.findall(r"`(mqadmin user allow [^`]*)`", text)
    read = "mqadmin tail OrdersWide --exit --count 1 --accessKeyFile shop.key"
    operator.type("mqadmin relayTopic -s Payments -t OrdersWide -q 1")
    assert "permission" in operator.type(read, check=False)
    operator.type(allow)
    operator.type(read)
    operator.type("mqadmin topic delete OrdersWide --discard")


def rotate_a_running_producers_key(operator):
    """The producer would exit with status 1 after a refused send."""
    text = read_section("security/acl.md", "Rotate a user's key").replace("invoicer", "clerk").replace("billing", "clerks")
    create_second, delete_first = steps_of(text)
    operator.type("mqadmin role allow clerks --topic Payments --actions Pub\n"
                  "mqadmin user create clerk --roles clerks --generate --passwordFile clerk.key")
    command = ["mqadmin", "produce", "Payments", "--accessKeyFile", "clerk.key"]
    with subprocess.Popen(command, cwd=operator.root, env=operator.env, stdin=subprocess.PIPE, bufsize=0) as producer:
        def sends_as(user):
            producer.stdin.write(b"paid\n")
            return "127.0.0.1:" in operator.type(f"mqadmin user connections {user}")

        until(lambda: sends_as("clerk"), "the producer uses its first key")
        operator.follow(create_second)
        operator.type("mv clerk-2.key clerk.key")
        until(lambda: sends_as("clerk-2"), "the producer uses its second key")
        operator.follow(delete_first)
        assert sends_as("clerk-2")
    assert producer.returncode == 0


@long_case
def security_and_quotas(root):
    text = page("security/README.md", ("192.0.2.10", "127.0.0.1"), ("/etc/ledgermq/RaftNode00.conf", "run/g0-n0.more"),
                ("/etc/ledgermq/namesrv.conf", "run/namesrv.more"), ("/etc/ledgermq", root),
                ("mqtls", f"{TOP}/deploy/tls.sh"), ("systemctl", "# systemctl"), ("prod/authority", "tls"))
    users, read, certificates, settings, (doctor, _), _ = steps_of(text)
    with started(root) as operator:
        for topic in "Payments", "orders":
            operator.fill(topic)
        operator.follow(certificates, settings)
        operator.cluster("stop")
        operator.cluster("start")
        assert "SEND_OK" not in operator.type("mqadmin sendMessage -t Payments -p unsigned", check=False)
        operator.env |= dict(re.findall(r"(LEDGERMQ_\w+)=(\S+)", doctor))
        operator.await_output("mqadmin listUser -c RaftCluster", "Super")
        operator.await_output(doctor, "Nameservers: 1, groups: 1, replicas: 1. Critical: ")  # The machine may have faults.
        operator.follow(users, read)
        assert "SEND_OK" in operator.type("mqadmin sendMessage -t Payments -p signed --accessKeyFile shop.key")
        let_consumers_read_a_relay(operator)
        rotate_a_running_producers_key(operator)

        operator.follow(*steps_of(page("security/acl.md").replace("=admin.key", "=tls/admin.key")))
        operator.type("mqadmin createUser -c RaftCluster -u billing -g -f billing.key")
        operator.follow(*steps_of(read_section("operate/mqadmin.md", "Set quotas")))

        operator.type("mqadmin deleteTopic -c RaftCluster -t orders")
        operator.type("mqadmin sendMessage -t Payments -p disabled --accessKeyFile invoicer.key", check=False)
        operator.type("ln -s run/g0-n0/audit n0")
        operator.await_output("cat n0/changes.jsonl", 'DELETE_TOPIC_IN_BROKER.*"answer"')
        operator.await_output("cat n0/refusals.jsonl", "invoicer")
        operator.follow(*steps_of(page("reference/audit.md")))

        follow_console_page(operator)
        operator.type(f"{TOP}/deploy/tls.sh tls --renew")
        operator.await_output("cat run/g0-n0.log", blocks_of(section(text, "Renewing certificates"), "text")[-1])


if __name__ == "__main__":
    TESTS = (topics, clients_and_monitoring, filters, encrypted_bucket_moves, consumer_lag,
             doctor_and_group_address, restore_topic, security_and_quotas)
    sys.exit(run([(test.__name__, test) for test in TESTS]))
