"""Section "lists" of bench/run.py: what operators wait for with very many topics and groups, and what others notice of it."""
import json
import os
import subprocess
import sys
import time

from measure import RUNS, report, usage, wiped
from replicas import TOP, programs

sys.path.insert(0, os.path.join(TOP, "tests", "system", "lib"))
from brokers import MAX_OFFSET, OFFSET_PUT, SEND, Client, until  # noqa: E402

TOPICS = int(os.environ.get("TOPICS", "50000"))
GROUPS = TOPICS // 5  # each has a retry topic, and offsets on all queues of five topics
QUEUES = 4
AT_ONCE = 500
TOPIC_LIST, GROUP_LIST = 18, 225
LIMIT_MS = 1000
TURN_LIMIT_MS = 50  # a heartbeat of the leader
LINES = (("topicList", TOPICS), ("consumerProgress", GROUPS), ("consumerProgress -g group-0", 5 * QUEUES), ("statsAll", TOPICS))


def chunks(items):
    return (items[at:at + AT_ONCE] for at in range(0, len(items), AT_ONCE))


def pipeline(client, code, requests):
    for some in chunks(requests):
        for fields in some:
            client.send(code, fields, b"x")
        for _ in some:
            header, _ = client.receive()
            assert header["code"] == 0, header


def fill(client):
    topics = [(f"topic-{t}", QUEUES) for t in range(TOPICS)] + [(f"%RETRY%group-{g}", 1) for g in range(GROUPS)]
    for some in chunks([{"topicName": name, "readQueueNums": n, "writeQueueNums": n, "perm": 6} for name, n in topics]):
        client.call(TOPIC_LIST, body=json.dumps({"topicConfigList": some}).encode())
    for some in chunks([{"groupName": f"group-{g}"} for g in range(GROUPS)]):
        client.call(GROUP_LIST, body=json.dumps({"groupConfigList": some}).encode())
    pipeline(client, SEND, [{"a": "p", "b": f"topic-{t}", "c": "TBW102", "d": QUEUES, "e": 0, "f": 0, "g": 1, "h": 0} for t in range(TOPICS)])
    pipeline(client, OFFSET_PUT, [{"consumerGroup": f"group-{t % GROUPS}", "topic": f"topic-{t}", "queueId": q, "commitOffset": 0}
                                  for t in range(TOPICS) for q in range(QUEUES)])


def leader_of(c):
    """Its id, and a client."""
    command = [os.path.join(programs(), "mqadmin"), "raftStatus", "--json", "-n", c.namesrv]
    serving = until(lambda: [r for r in json.loads(subprocess.check_output(command)) if r["status"]["serving"]], "a leader")[0]
    host, port = serving["address"].split(":")
    return serving["status"]["self"], Client(int(port), host=host)


def lists():
    report.section("mqadmin with %d topics and %d groups" % (TOPICS, GROUPS))
    c = wiped("lists")

    def command(line):
        return [os.path.join(programs(), "mqadmin"), *line.split(), "-n", c.namesrv]

    def cpu_s():
        """Of the leader and of mqadmin."""
        return usage(c.pid("g0-" + name))[1] + os.times().children_user + os.times().children_system

    def times_ms(line):
        """Of the verb, and of the slowest small request meanwhile: no turn of the leader's loop was longer."""
        begin, slowest = time.monotonic(), 0
        process = subprocess.Popen(command(line), stdout=subprocess.DEVNULL)
        while process.poll() is None:
            asked = time.monotonic()
            leader.call(MAX_OFFSET, {"topic": "topic-0", "queueId": 0})
            slowest = max(slowest, time.monotonic() - asked)
            time.sleep(0.001)
        assert process.returncode == 0, line
        return (time.monotonic() - begin) * 1e3, slowest * 1e3

    try:
        name, leader = leader_of(c)
        fill(leader)
        for line, rows in LINES:
            until(lambda: subprocess.check_output(command(line)).count(b"\n") >= rows, "all rows of " + line)
            before = cpu_s()
            runs = [times_ms(line) for _ in range(RUNS)]
            report.figure(line, [whole for whole, _ in runs], "ms", most=LIMIT_MS, cpu_ms=(cpu_s() - before) * 1e3 / RUNS)
            report.figure(line + ": slowest request", [slowest for _, slowest in runs], "ms", most=TURN_LIMIT_MS)
    finally:
        c.script("wipe")
