#!/usr/bin/env python3
"""mqadmin reconcile: a clean run is equal, and each kind of difference, made on purpose, is named."""

import json
import os
import shutil
import signal
import subprocess
import sys
import time

LIB = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib")
sys.path.insert(0, LIB)
import brokers  # noqa: E402
import mqadmin  # noqa: E402
import post  # noqa: E402
import python_client  # noqa: E402
from brokers import until  # noqa: E402
from mqadmin import NAMESRV, admin  # noqa: E402
from selection import long_case

ledgermq = python_client.load()
EQUAL, ERROR, DIFFERENT, LOST = 0, 1, 3, 4
COUNTING = {"enableReconciliation": True, "reconciliationReportMillis": 50, "sendMsgTimeout": 30000,
            "consumeFromWhere": "CONSUME_FROM_FIRST_OFFSET", "persistConsumerOffsetInterval": 50}
TALLIES = "LEDGERMQ_RECONCILIATION"


def start(root, *topics, names=("broker-a",), **settings):
    """Each topic has one queue at each broker group."""
    replicas = post.start(root, names, **{"transactionTimeOut": 600000, "messageDelayLevel": "1s 1h"} | settings)
    for topic in topics:
        for replica in replicas:
            post.Post(replica.port).make(topic)
        post.routed(topic, len(replicas))
    return replicas


def client(**settings):
    return ledgermq.Client(NAMESRV, **COUNTING | settings)


def reconcile(*args):
    args = [mqadmin.MQADMIN, "reconcile", "-n", NAMESRV, "-e", str(post.now() + 60000), *args]
    return subprocess.run(args, capture_output=True, text=True, timeout=mqadmin.WAIT_S)


def audit(topic, status, *args, **findings):
    """Wait until the audit ends with this status, and finds so many messages of each kind and nothing else."""
    seen = []

    def agrees():
        done = reconcile("-t", topic, "--json", *args)
        told = json.loads(done.stdout or "{}")
        found = {}
        for f in told.get("findings", []):
            found[f["kind"]] = found.get(f["kind"], 0) + (f["count"] or 0)
        assert done.returncode != LOST or status == LOST, done.stdout  # not even for a moment
        seen[:] = [done]
        return told if (done.returncode, found) == (status, findings) else None

    try:
        return until(agrees, f"{topic}: status {status} and {findings}")
    except Exception:
        print(*seen)
        raise


def total(told, table, *columns):
    (row,) = [r for r in told[table] if r["minute"] is None]
    return tuple(row[c] for c in columns)


def named(told, kind, member):
    (value,) = {f[member] for f in told["findings"] if f["kind"] == kind}
    return value


def consume(c, topic, group, count, **options):
    for _ in c.consume(topic, group=group, limit=count, **options):
        pass


def doomed(program, **settings):
    """Run statements with a client `c` in a process of its own, which is then killed."""
    head = f"""
import os, sys
sys.path.insert(0, {LIB!r})
import python_client
c = python_client.load().Client({NAMESRV!r}, **{COUNTING | settings!r})
"""
    process = subprocess.Popen([sys.executable, "-B", "-c", f"{head}{program}\nos.kill(os.getpid(), 9)"],
                               stdin=subprocess.PIPE, text=True)
    brokers.PROCESSES.append(process)
    return process


def let_die(process):
    process.communicate("\n", timeout=mqadmin.WAIT_S)
    assert process.returncode == -signal.SIGKILL


def clean_run_is_equal(root):
    start(root, "Pay", names=("broker-a", "broker-b"))
    assert "enableReconciliation" in reconcile().stderr and reconcile("-t", "Typo").returncode == ERROR
    assert reconcile("-t", "Pay").stdout.endswith("nothing was compared\n")
    told = audit("Pay", EQUAL)
    assert (told["verdict"], told["compared"]) == ("equal", False)
    commit = ledgermq.Decision.COMMIT
    with client(check=lambda _: commit, reconciliationReportMillis=3600000, enableMsgTrace=True) as c:  # told at its end
        for i in range(20):
            c.send("Pay", "x", tag="red" if i < 5 else "blue")
        c.send_batch("Pay", ["y"] * 30)
        c.send("Pay", "later", delay=0.05)
        c.send_in_transaction("Pay", "yes", lambda _: commit)
        c.send_in_transaction("Pay", "no", lambda _: ledgermq.Decision.ROLLBACK)
    with client() as c:
        for i, message in enumerate(c.consume("Pay", group="billing", limit=53)):
            if i == 0:
                message.retry(delay=1)
        consume(c, "Pay", "reds", 5, tags="red")
        audit("Pay", EQUAL, rolledBack=1)  # while this client runs
    told = audit("Pay", EQUAL, rolledBack=1)
    assert total(told, "sends", "sent", "acknowledged", "failed", "spooled", "stored", "waiting") == (53, 53, 0, 0, 53, 0)
    assert [(r["group"], r["queued"], r["delivered"], r["finished"], r["passed"], r["dead"])
            for r in told["deliveries"] if r["minute"] is None] == [("billing", 52, 53, 52, 52, 0), ("reds", 5, 5, 5, 5, 0)]
    text = reconcile("-g", "reds").stdout  # all topics: reports and trace records are not counted
    assert [line.split()[0] for line in text.splitlines() if " total " in line] == ["Pay", "Pay"], text
    assert text.endswith("equal\n") and "billing" not in text and told["compared"]


def brokers_tell_it_alone(root):
    a, b = start(root, "T", names=("broker-a", "broker-b"))
    java = post.Post(a.port)
    for _ in range(6):
        java.mail("T", b"x")
    java.mail("T", b"x", DELAY=2)
    java.mail("T", b"x", sys_flag=4, TRAN_MSG="true", PGROUP="shop")
    java.fail("g", "T", 0)
    java.fail("g", "T", 1, level=2)
    post.routed("%DLQ%g")
    told = audit("T", DIFFERENT, uncounted=8, timer=1, undecided=1, unconsumed=4, retrying=1, dead=1)
    assert total(told, "sends", "sent", "acknowledged", "stored", "waiting") == (None, None, 8, 2)
    assert total(told, "deliveries", "delivered", "finished", "queued", "passed") == (None, None, 6, 2)
    assert named(told, "unconsumed", "group") == "g"
    assert ["T", "total", *"-----", "8", "2"] in [line.split() for line in reconcile("-t", "T").stdout.splitlines()]
    admin("dlqResend", "-g", "g", "-i", "all")
    audit("T", DIFFERENT, uncounted=8, timer=1, undecided=1, unconsumed=4, retrying=2, resent=1)
    b.kill()
    done = reconcile("-t", "T")
    assert done.returncode == ERROR and "broker-b" in done.stderr and not done.stdout, done


@long_case
def the_last_of_several_counts_too(root):
    """Each of these, if it were overlooked, would leave "equal"."""
    a, b = (post.Post(r.port) for r in start(root, "T", "Retried", "Halves", names=("broker-a", "broker-b")))
    b.mail("T", b"x")
    b.commit("g", "T", 0)  # only the second broker group knows this group
    audit("T", DIFFERENT, uncounted=1, unconsumed=1)

    a.mail("Retried", b"x")
    a.fail("h", "Retried", 0, level=1)
    post.routed("%RETRY%h")
    a.take("h", "%RETRY%h", 0)
    a.commit("h", "%RETRY%h", 0)  # it is the very next one
    audit("Retried", DIFFERENT, uncounted=1, retrying=1)
    a.commit("h", "%RETRY%h", 1)
    audit("Retried", EQUAL, uncounted=1)

    halves = 1001  # more than one page of a broker's list
    fields = {"a": "shop", "b": "Halves", "e": 0, "f": 4, "g": post.now(), "i": "TRAN_MSG\1true\2PGROUP\1shop\2"}
    for _ in range(halves):
        a.send(brokers.SEND, fields, b"x")
    assert all(a.receive()[0]["code"] == 0 for _ in range(halves))
    audit("Halves", DIFFERENT, uncounted=halves, undecided=halves)


def sends_that_went_wrong(root):
    (broker,) = start(root, "Gone", "Failing", "Once", "Crash", TALLIES)
    raw = post.Post(broker.port)
    with client() as c:
        c.send_batch("Gone", ["x"] * 3)
        admin("deleteTopic", "-t", "Gone", "-c", "DefaultCluster")
        for _ in range(5):  # they must not make up for the three
            raw.mail("Gone", b"x")
        post.routed("Gone")
        assert named(audit("Gone", LOST, lost=3, uncounted=5), "lost", "client")

        admin("updateTopic", "-t", "Once", "-b", f"127.0.0.1:{broker.port}", "-r", "1", "-w", "1", "-a", "+deduplicate=true")
        for _ in range(2):
            c.send("Once", "x", properties={"UNIQ_KEY": "order-1"})
        until(lambda: total(audit("Once", EQUAL), "sends", "acknowledged", "stored") == (2, 1), "both are reported")

        def fails(**options):
            try:
                c.send("Failing", "x", **options)
            except ledgermq.Error:
                return True

        c.send("Failing", "x")
        assert fails(queue=("broker-a", 99))
        audit("Failing", DIFFERENT, failed=1)
        brokers.freeze(broker.process)
        assert fails(timeout=1)
        broker.process.send_signal(signal.SIGCONT)
        audit("Failing", DIFFERENT, failed=2, unacknowledged=1)

    process = doomed('c.send("Crash", "x"); input(); c.send_batch("Crash", ["x"] * 4)', instanceName="till-7",
                     reconciliationReportMillis=3600000)
    until(lambda: total(audit("Crash", EQUAL), "sends", "acknowledged") == (1,), "its first report")
    let_die(process)
    assert named(audit("Crash", DIFFERENT, unreported=4), "unreported", "client").endswith("@till-7")


@long_case
def spool_of_a_killed_producer(root):
    """Only the topic's broker group is away; the other one takes the reports."""
    a, b = start(root, names=("broker-a", "broker-b"))
    for replica, topic in ((a, TALLIES), (b, "Pay")):
        post.Post(replica.port).make(topic)
        post.routed(topic)
    spool = {"enableLocalSpool": True, "localSpoolDir": os.path.join(root, "spool")}
    process = doomed('c.send("Pay", "x"); input(); c.send("Pay", "x", timeout=0.3); c.send_batch("Pay", ["x"] * 4, timeout=0.3); input()',
                     instanceName="till-7", **spool)

    def reports():
        return [json.loads(body) for body in a.client().read_all(TALLIES)]

    until(reports, "its first send is reported")
    b.kill()
    print(file=process.stdin, flush=True)
    until(lambda: (told := reports())[-1]["nextMillis"] == 0 and
          sum({row["row"]: row.get("spooled", 0) for r in told for row in r["rows"]}.values()) == 5, "all is reported")
    let_die(process)
    b.start()
    told = audit("Pay", DIFFERENT, spooled=5)
    assert named(told, "spooled", "client").endswith("@till-7")
    with client(**spool) as c:
        until(lambda: total(audit("Pay", EQUAL), "sends", "sent", "acknowledged", "spooled", "replayed", "stored") == (6, 1, 5, 5, 6),
              "the replay is reported")
        c.send("Pay", "x")
        b.kill()
        c.send("Pay", "x", queue=("broker-b", 99), timeout=0.3)
        b.start()
        audit("Pay", DIFFERENT, setAside=1)


def mqspool_counts_for_its_application(root):
    (broker,) = start(root, "Pay", TALLIES)
    daemon = brokers.Replica(root, 9)
    daemon.program, daemon.port = os.path.join(os.environ["BIN"], "mqspool"), 19870
    daemon.settings = {"namesrvAddr": NAMESRV, "dataDir": root + "/spool", "listenPort": daemon.port, "httpPort": daemon.http,
                       "enableReconciliation": "true", "clientOptions": "reconciliationReportMillis=50"}
    until(daemon.start().ready, "mqspool is ready")
    route = json.loads(daemon.client().call(post.ROUTE, {"topic": "Pay", "acceptStandardJsonOnly": "true"})[1])
    java = post.Post(int(route["brokerDatas"][0]["brokerAddrs"]["0"].split(":")[1]))
    java.mail("Pay", b"x")
    java.send(brokers.SEND, {"a": "shop", "b": "Pay", "e": 0, "f": 0, "g": post.now()}, b"x", flag=brokers.ONEWAY)
    until(lambda: len(broker.client().read_all("Pay")) == 2, "both are stored")
    broker.kill()
    java.mail("Pay", b"x")  # its count, too, waits for the cluster
    broker.start()

    def complete():
        sent, spooled, replayed, stored = total(audit("Pay", EQUAL), "sends", "sent", "spooled", "replayed", "stored")
        return sent == stored == 3 and replayed == spooled > 0

    until(complete, "all three are reported")


def deliveries_that_went_wrong(root):
    (broker,) = start(root, "T", "Keyed")
    raw = post.Post(broker.port)
    with client() as c:
        c.send_batch("T", ["x"] * 10)
        consume(c, "T", "g", 10)
        audit("T", EQUAL)
        raw.commit("g", "T", 7)
        consume(c, "T", "g", 3)
        audit("T", DIFFERENT, twice=3)
    raw.commit("h", "T", 4)
    with client(maxReconsumeTimes=0) as c:
        for i, message in enumerate(c.consume("T", group="h", limit=6)):
            if i < 2:
                message.retry()
    told = audit("T", DIFFERENT, "-g", "h", skipped=4, dead=2)
    assert total(told, "deliveries", "queued", "delivered", "finished", "passed", "dead") == (10, 6, 4, 10, 2)
    with client(idempotenceDir=os.path.join(root, "once")) as c:
        for key in "aab":
            c.send("Keyed", "x", keys=key)
        consume(c, "Keyed", "k", 2, once="KEYS")
        audit("Keyed", EQUAL, duplicate=1)
    admin("relayTopic", "-s", "Keyed", "-t", "Wide", "-q", "2")
    audit("Wide", EQUAL, uncounted=3)  # no client owes a report about the copies


@long_case
def a_restored_backup_is_not_equal(root):
    """It lacks the messages, and the reports about them as well."""
    (broker,) = start(root, "T", TALLIES)
    broker.stop()
    shutil.copytree(broker.dir, root + "/backup")
    broker.start()
    with client() as c:
        c.send("T", "x", properties={"UNIQ_KEY": "lost"})
        until(lambda: any(b'"nextMillis":0' in r for r in broker.client().read_all(TALLIES)), "all is reported")
        broker.stop()
        shutil.rmtree(broker.dir)
        os.rename(root + "/backup", broker.dir)
        broker.start()
        # Its id is in another bin than "lost". In the same one, its report would count both and prove the loss.
        c.send("T", "x", properties={"UNIQ_KEY": "a-second-message"})
    audit("T", DIFFERENT, gap=0)


@long_case
def forgotten_is_not_lost(root):
    (broker,) = start(root, "T", logMaxBytes="3m", cleanResourceInterval=100, checkpointMs=50)
    with client(compressMsgBodyOverHowmuch=0) as c:
        for _ in range(80):
            c.send("T", b"x" * 100000)
    until(lambda: broker.status()["beginPosition"] > 2000000, "the log has forgotten its beginning")
    deleted_ms = time.time() * 1000
    info = json.loads(broker.client().call(brokers.RUNTIME_INFO)[1])["table"]
    assert int(info["earliestMessageTimeStamp"]) >= int(deleted_ms), "the log claims a time that it has forgotten"
    audit("T", DIFFERENT, forgotten=0)


CASES = [clean_run_is_equal, brokers_tell_it_alone, sends_that_went_wrong, spool_of_a_killed_producer,
         mqspool_counts_for_its_application, deliveries_that_went_wrong, a_restored_backup_is_not_equal,
         the_last_of_several_counts_too, forgotten_is_not_lost]
sys.exit(brokers.run([(case.__name__, case) for case in CASES]))
