#!/usr/bin/env python3
"""Errors that help (P-10): a wrong configuration is named with key and value; who cannot be reached is named with address,
attempts and cause; and the examples on the pages of docs/reference/errors are what the programs really say."""

import os
import re
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers  # noqa: E402
import mqadmin  # noqa: E402
import python_client  # noqa: E402

ledgermq = python_client.load()
DEAD, ALSO_DEAD = "127.0.0.1:1", "127.0.0.1:2"
NOT_OURS = "192.0.2.1"  # an address that no machine has


def has(text, *parts):
    assert all(part in text for part in parts), (parts, text)


def failure(call, *args, **options):
    try:
        call(*args, **options)
    except ledgermq.Error as error:
        return str(error)
    raise AssertionError(f"no error from {call}{args}")


# ---- wrong configurations ----

WRONG_OPTIONS = [
    ("namesrvAddr", "localhost"), ("namesrvAddr", "127.0.0.1:98765"), ("brokerAddr", "null"), ("sendMsgTimeout", "3s"),
    ("consumeThreads", "0"), ("compressType", "GZIP"), ("instanceName", "i" * 200),
]
WRONG_BROKERS = [
    ("listenPort", "99999"), ("listenHost", NOT_OURS), ("flushDiskType", "FAST"), ("namesrvAddr", "localhost"),
    ("dLegerPeers", "n0:40911"), ("brokerIP1", "a_b!"), ("autoCreateTopicEnable", "maybe"), ("messageDelayLevel", "1x"),
    ("storePathRootDir", "/dev/null/store"), ("mappedFileSizeCommitLog", "1k"), ("brokerName", "a b"), ("maxMessageSize", "-1"),
]
WRONG_NAMESERVERS = [("listenPort", "abc"), ("listenHost", NOT_OURS), ("httpPort", "-4"), ("listeners", "outside")]
WRONG_WORDS = [("-n", "localhost"), ("-n", "null"), ("-w", "many"), ("-p", "9")]


def test_wrong_options(_root):
    for key, value in WRONG_OPTIONS:
        has(failure(ledgermq.Client, DEAD, **{key: value}), key, value[:40], "[LMQ_INVALID]")
    has(failure(ledgermq.Client, DEAD, sendMessageTimeout=3000), "sendMessageTimeout: no setting has this name [LMQ_INVALID]")


def refusal(root, program, settings):
    with open(f"{root}/wrong.conf", "w") as f:
        f.writelines(f"{key}={value}\n" for key, value in settings.items())
    env = {k: v for k, v in os.environ.items() if k != "NAMESRV_ADDR"}
    done = subprocess.run([program, "-c", f.name], capture_output=True, text=True, timeout=brokers.WAIT_S, env=env)
    assert done.returncode != 0, (settings, done)
    return done.stderr.splitlines()[-1]


def test_wrong_files(root):
    for key, value in WRONG_BROKERS:
        has(refusal(root, brokers.PROGRAM, brokers.Replica(root).settings | {key: value}), key, value)
    for key, value in WRONG_NAMESERVERS:
        has(refusal(root, mqadmin.MQNAMESRV, {"kvConfigPath": f"{root}/kv.json", "listenPort": mqadmin.NAMESRV_PORT, key: value}), key, value)


def admin_failure(*args):
    done = subprocess.run([mqadmin.MQADMIN, *args], capture_output=True, text=True, timeout=mqadmin.WAIT_S)
    assert done.returncode != 0, done
    return done.stderr


def test_wrong_words(_root):
    for key, value in WRONG_WORDS:
        words = {"-n": DEAD, "-c": "DefaultCluster", "-t": "Orders", key: value}
        has(admin_failure("updateTopic", *(word for pair in words.items() for word in pair)), key, value)


# ---- who cannot be reached ----


def names_the_unreachable(text, *addresses):
    assert any(a in text for a in addresses) and re.search(r"[1-9]\d* attempt|attempts=[1-9]", text), text
    assert "Connection refused" in text and "null" not in text, text


def test_unreachable_for_mqadmin(_root):
    for verb in (["topicList"], ["topicRoute", "-t", "Orders"], ["clusterList"], ["sendMessage", "-t", "Orders", "-p", "x"]):
        names_the_unreachable(admin_failure(*verb, "-n", f"{DEAD};{ALSO_DEAD}"), DEAD, ALSO_DEAD)
    has(admin_failure("brokerStatus", "-b", DEAD), DEAD, "Connection refused")


def test_unreachable_for_a_broker(root):
    replica = brokers.Replica(root, 0, 3, namesrvAddr=DEAD).start()

    def line_with(part):
        with open(replica.log) as f:
            return next((line for line in f if " WARN " in line and part in line), None)

    names_the_unreachable(brokers.until(lambda: line_with(f"nameserver={DEAD} "), "a word about the nameserver"), DEAD)
    has(brokers.until(lambda: line_with(f"127.0.0.1:{replica.peer_port + 1}"), "a word about a replica"), "Connection refused")


# ---- the pages ----


def entry(name):
    """Returns the number and the example of an error's entry."""
    with open(os.path.join(brokers.TOP, "docs/reference/errors", "library.md" if name.startswith("LMQ_") else "responses.md")) as f:
        found = re.search(rf"^## {name} \((-?\d+)\)\n[^#]*?```text\n(.*)\n```", f.read(), re.MULTILINE)
    return int(found[1]), found[2]


def shows(page, text):
    """The entry's example is this text, but for addresses, numbers, the broker's name, and what stands for "..."."""

    def plain(words):
        return re.sub(r"\d+", "0", words).replace("broker-s", "broker-a").replace("attempts", "attempt")

    _, example = entry(page)
    assert re.fullmatch(".*".join(map(re.escape, plain(example).split("..."))), plain(text)), (page, example, text)


def test_unreachable_for_the_library(_root):
    with ledgermq.Client(DEAD, sendMsgTimeout=1000) as client:
        for page, text in (("LMQ_NO_ROUTE", failure(client.send, "Orders", "x")), ("LMQ_IO", failure(client.request, DEAD, brokers.RUNTIME_INFO))):
            names_the_unreachable(text, DEAD)
            shows(page, text)


def test_statuses(root):
    group = mqadmin.start(root, maxMessageSize=1000)
    shows("LMQ_INVALID", failure(ledgermq.Client, DEAD, sendMsgTimeout="3s"))
    with ledgermq.Client(DEAD, maxMessageSize=1000) as client:
        shows("LMQ_TOO_LARGE", failure(client.send, "Orders", "x" * 2000))
    mqadmin.admin("updateTopic", "-c", "DefaultCluster", "-t", "Orders")
    with ledgermq.Client(mqadmin.NAMESRV) as client:
        shows("LMQ_REFUSED", failure(client.send, "Orders", "x" * 2000))
        group.end()
        text = failure(client.send, "Orders", "x")
        names_the_unreachable(text, *(f"127.0.0.1:{r.port}" for r in group.replicas))
        shows("LMQ_TIMEOUT", text)


def test_answers(root):
    mqadmin.start(root, maxMessageSize=1000, autoCreateSubscriptionGroup="false")
    mqadmin.admin("updateTopic", "-c", "DefaultCluster", "-t", "Orders")
    mqadmin.admin("updateSubGroup", "-c", "DefaultCluster", "-g", "readers")
    client = brokers.Client(mqadmin.PORT)

    def refused(page, call, *args, **options):
        try:
            call(*args, **options)
            raise AssertionError(f"no {page}")
        except brokers.Refused as answer:
            shows(page, answer.remark)
            assert entry(page)[0] == answer.code, answer

    client.put("Orders", b"x")
    refused("NOT_SUPPORTED", client.call, 9999)
    refused("MESSAGE_ILLEGAL", client.put, "Orders", b"x" * 2000)
    refused("PULL_NOT_FOUND", client.pull, "Orders", 0, 1)
    refused("PULL_RETRY_IMMEDIATELY", client.pull, "Orders", 0, 0, tags="other")
    refused("PULL_OFFSET_MOVED", client.pull, "Orders", 0, 99)
    refused("SUBSCRIPTION_GROUP_NOT_EXIST", client.pull, "Orders", 0, 0, group="billing")
    refused("SUBSCRIPTION_PARSE_FAILED", client.call, brokers.PULL, brokers.pull_fields("Orders", 0, 0, tags="a >") | {"expressionType": "SQL92"})
    refused("INVALID_PARAMETER", client.pull, "Orders", 0, "first")
    mqadmin.admin("updateTopicPerm", "-c", "DefaultCluster", "-t", "Orders", "-p", "4")
    refused("NO_PERMISSION", client.put, "Orders", b"x")
    mqadmin.admin("deleteTopic", "-c", "DefaultCluster", "-t", "Orders")
    refused("TOPIC_NOT_EXIST", client.pull, "Orders", 0, 0)


if __name__ == "__main__":
    sys.exit(brokers.run([(n[5:], f) for n, f in list(globals().items()) if n.startswith("test_")]))
