#!/usr/bin/env python3
"""mqadmin tail and produce, and standard streams in the other tools."""

import contextlib
import json
import os
import pathlib
import pty
import re
import select
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import MAX_OFFSET, PROCESSES, PULL, WAIT_S, code_of, freeze, pull_fields, run, until
from closed import Closed
from manual import expect_lines, section, steps_of
from mqadmin import MQADMIN, NAMESRV, admin
from recovery import recover
from scaling import create, ordinary, writable
from selection import long_case
from static_topics import RELEASE, Cluster

ALL_GROUPS, ALL_OFFSETS, MIN_OFFSET, BAN, NO_PERMISSION = 201, 43, 31, 353, 16
PAGE = pathlib.Path(__file__).resolve().parents[3] / "docs/operate/mqadmin.md"
os.environ |= {"NAMESRV_ADDR": NAMESRV, "PATH": os.path.abspath(os.environ["BIN"]) + ":" + os.environ["PATH"]}


def sh(line, data=b"", want=0):
    """(stdout as bytes, stderr as text)"""
    done = subprocess.run(["bash", "-o", "pipefail", "-c", line], input=data, capture_output=True, timeout=WAIT_S, check=False)
    assert done.returncode == want, (line, done.returncode, done.stderr)
    return done.stdout, done.stderr.decode()


def spawn(*args, stdout=subprocess.PIPE):
    PROCESSES.append(subprocess.Popen([MQADMIN, *args], stdin=subprocess.PIPE, stdout=stdout, stderr=subprocess.PIPE, bufsize=0))
    return PROCESSES[-1]


def next_line(stream):
    assert select.select([stream], [], [], WAIT_S)[0], "no line came"
    return stream.readline().decode().rstrip("\n")


def follow(*args, **streams):
    tail = spawn("tail", *args, **streams)
    assert "following" in next_line(tail.stderr)
    return tail


def finish(process, want=0):
    out, notices = process.communicate(timeout=WAIT_S)
    assert process.returncode == want, notices
    return out, notices.decode()


def start(root, names="a", queues=1, **settings):
    cluster = Cluster(root, names, **settings)
    for topic in "TU":
        ordinary(cluster, topic, "a", readQueueNums=queues, writeQueueNums=queues)
    return cluster


def keyed(first, end):
    return b"".join(b"k%d:%d\n" % (n % 7, n) for n in range(first, end))


def by_key(text):
    return sorted(text.splitlines(), key=lambda line: line.split(b":")[0])


def the_page_is_true(root):
    Cluster(root, "a")
    steps = steps_of(section(PAGE.read_text(), "Send and follow messages"))
    assert steps
    for commands, shown in steps:
        expect_lines(commands, shown, sh("exec 2>&1\n" + commands)[0].decode(), in_order=True)


def a_typed_line_arrives_at_once_and_leaves_no_trace(root):
    client = start(root).at("a")
    client.put("T", b"old")
    before = client.call(ALL_GROUPS)[1], client.call(ALL_OFFSETS)[1]
    tail, producer = follow("T"), spawn("produce", "T")
    producer.stdin.write(b"a\nunfinished")
    assert next_line(tail.stdout) == "a"
    producer.send_signal(signal.SIGINT)
    assert "line 1: acknowledged\nmqadmin: nothing was sent from line 2 on" in finish(producer, 1)[1]
    tail.stdout.close()
    assert (tail.wait(WAIT_S), tail.stderr.read()) == (0, b"")
    assert (client.call(ALL_GROUPS)[1], client.call(ALL_OFFSETS)[1]) == before


def starts_and_filters(root):
    start(root)
    sh("seq 3 | mqadmin produce T -T Aa -k x && seq 4 5 | mqadmin produce T -T BB -p n=7")  # The tags have one hash.
    for options, wanted in (("-e", "12345"), ("-o 3 -c 1", "4"), ("-o -2 -e", "45"), ("-o -9 -c 1", "1"), ("-o 5 -e", ""),
                            ("-e -T BB", "45"), ("-e -k x", "123"), ("-e -q 'n > 6'", "45"), ("-e -s 2099-01-01", "")):
        assert sh("mqadmin tail T " + options)[0].decode().split() == list(wanted), options
    assert sh("mqadmin tail T -e -c 1 -v -K '\\t'")[0].endswith(b" a/0@0 tag=Aa keys=x x\t1\n")
    for options, cause in (("T -o 6", "ends at 5"), ("T -o x", "beginning"), ("T -i 1", "no such queue"), ("T -q 'n >'", "23"),
                           ("Missing", "Missing"), ("T -e >/dev/full", "No space")):
        assert cause in sh("mqadmin tail " + options, want=1)[1], options


def bytes_stay_in_a_pipe_and_are_escaped_in_a_terminal(root):
    start(root)
    data = b"\xff\xfe\x1b[2J\0\r\xc2\x9b\r\n\xef\xbb\xbf\x1a\n"
    assert sh("mqadmin produce T --raw && mqadmin tail T -e", data)[0] == data
    screen, terminal = pty.openpty()
    finish(spawn("tail", "T", "-e", stdout=terminal))
    with open(screen, "rb", 0) as shown:
        assert next_line(shown).strip() == r"\xff\xfe\u001b[2J\u0000\r\u009b\r"
    assert "empty lines left out" in sh("mqadmin produce U", "a\r\n\r\né".encode("utf-8-sig"))[1]
    assert sh("mqadmin tail U -e")[0].decode() == "a\né\n"


def a_whole_file_is_one_message(root):
    start(root)
    data = b"\xef\xbb\xbfone\r\n\n\0\xff" + bytes(range(256)) * 400
    pathlib.Path(root, "file").write_bytes(data)
    assert json.loads(sh(f"mqadmin produce T --whole -f {root}/file --json")[0]) == {"acknowledged": 1}
    assert sh("mqadmin tail T -e --format %v")[0] == data
    for options, given, cause in (("--whole", b"", "1 to"), ("--whole", bytes(64 << 20), "1 to"),
                                  ("--whole -K :", b"a:b", "no lines"),
                                  ("--whole --input json", b"{}", "no lines"), ("--input csv", b"a", "text or json"),
                                  ("--delay soon", b"a", "--delay"), ("--raw", b"\nb\n", "line 1: it is empty")):
        assert cause in sh(f"mqadmin produce T {options}", given, want=1)[1], options
    assert sh("mqadmin tail T -e --format '%o\\n'")[0] == b"0\n"


def formats_are_chosen_apart(root):
    start(root)
    line = b'{"body":"inner"}\n'
    assert sh("mqadmin produce T -K = --input text --json -T A -p color=red", b"k=" + line)[0] == b'{"acknowledged":1}\n'
    assert sh("mqadmin produce T -k k --input json", line)[0] == b""
    assert sh("mqadmin tail T -e")[0] == line + b"inner\n"
    first = json.loads(sh("mqadmin tail T -c 1 -o beginning --json")[0])
    assert sh(r"mqadmin tail T -e -c 1 -f '%t %b/%q@%o\t%k %T %{color}%{none} %i %D 100%% \\ %v\n'")[0].decode() == (
        f"T a/{first['queueId']}@0\tk A red {first['msgId']} {first['storeTimestamp']} 100% \\ {line.decode()}")
    for options in "-f %x", "-f %", "-f '%{open'", r"-f '\r'", "-f ''", "-f %v --json":
        assert "--format" in sh(f"mqadmin tail T -e {options}", want=1)[1], options
    sh("mqadmin produce U -k $'\\e[2J'", "a\u202eb\n".encode())
    screen, terminal = pty.openpty()
    finish(spawn("tail", "U", "-e", "-f", r"%k %v\n", stdout=terminal))
    with open(screen, "rb", 0) as shown:
        assert next_line(shown).strip() == r"\u001b[2J a\u202eb"


def delayed_lines_come_later(root):
    start(root)
    sh("mqadmin produce T --delay 2h", b"much later\nand this\n")
    sh("mqadmin produce T --delay 1s", b"soon\n")
    (message,) = map(json.loads, sh("mqadmin tail T -o beginning -c 1 --json")[0].splitlines())
    assert message["body"] == "soon" and message["storeTimestamp"] >= message["bornTimestamp"] + 1000
    assert sh("mqadmin tail T -e")[0] == b"soon\n"


def tail_starts_where_a_group_stands(root):
    start(root)
    sh("mqadmin group create G && seq 5 | mqadmin produce T")
    sh("mqadmin group reset G --topic T --broker a --queue 0 --offset 3 --discard")
    before = sh("mqadmin group describe G")
    assert sh("mqadmin tail T -e --group G") == (b"4\n5\n", "") and sh("mqadmin group describe G") == before
    shown, notices = sh("mqadmin tail T -e --group Typo")
    assert shown == b"1\n2\n3\n4\n5\n" and "group Typo has no offset" in notices and b"Typo" not in sh("mqadmin group list")[0]
    assert "--group" in sh("mqadmin tail T --group G --since 1h", want=1)[1]
    assert [sh(f"mqadmin tail T -e --since {time}")[0] for time in ("beginning", "-1h", "end")] == [shown, shown, b""]


def json_lines_copy_messages(root):
    client = start(root, queues=2).at("a")
    client.put("T", bytes(range(256)) * 40, 1, "TAGS\1t\2KEYS\1a b\2city\1北京\2")
    sh("mqadmin produce T --json", b'{"body":"two\\nlines","flag":7,"queueId":1}\n{"body":"x","keys":"b"}\n'
                                   b'{"body":"not yet","properties":{"TIMER_DELAY_SEC":3600}}')
    assert sh("mqadmin tail T -e --json | sort")[0] == sh("mqadmin exportMessages -t T -o - | sort")[0]
    assert json.loads(sh("mqadmin tail T -e --json | mqadmin produce U --json")[0]) == {"acknowledged": 3}

    def content(topic):
        return {(m["queueId"], m["queueOffset"]):
                (m.get("body"), m.get("bodyBase64"), m["flag"], m["properties"] | {"UNIQ_KEY": ""})
                for m in map(json.loads, sh(f"mqadmin tail {topic} -e --json")[0].splitlines())}

    assert content("T") == content("U")
    sh("seq 9 | mqadmin produce T -p _SYS_MSG_PRIORITY_=1")  # A batch of these would be refused.


def a_bad_line_stops_produce(root):
    client = start(root, maxMessageSize=2000).at("a")
    good = b'{"body":"k:v"}\n'
    cases = (("--json", b"{", "line 3"), ("--json", b'{"body":"x","tag":"t"}', r'\"tag\" is unknown'), ("", b"a\0", "--raw"),
             ("", b"a\0", "line 3: it is in UTF-16"),
             ("-K :", b"k:", "a body must have"), ("", b"x" * 2001, "line 3: not acknowledged"))
    for options, bad, cause in cases:
        notices = sh("mqadmin produce T " + options, good * 2 + bad + b"\n" + good, want=1)[1]
        assert all(part in notices for part in (cause, "lines 1 to 2: acknowledged", "standard input, line 3: ")), notices
    assert "1 message checked" in sh("mqadmin produce T --dry-run", good)[1]
    assert "1 message acknowledged" in sh("mqadmin produce T -l 2", good + b"x" * 2000)[1]
    assert len(client.read_all("T")) == 2 * len(cases) + 1


def the_lines_around_a_refused_one_are_accounted_for(root):
    client = start(root).at("a")
    lines = [{"body": f"{n:03}", "properties": {"TIMER_DELAY_SEC": 10**9 if n % 10 > 7 else None}} for n in range(1, 200)]
    for topic, options in ("T", ""), ("U", "-m 1"):
        told = json.loads(sh(f"mqadmin produce {topic} --json {options}", "\n".join(map(json.dumps, lines)).encode(), want=1)[0])
        acknowledged = [n for r in told["lines"] if r["outcome"] == "acknowledged" for n in range(r["first"], r["last"] + 1)]
        assert [int(body) for body in client.read_all(topic)] == acknowledged and len(acknowledged) == told["acknowledged"]
    assert acknowledged == list(range(1, 8))


def a_dash_is_a_standard_stream(root):
    start(root)
    sh("seq 3 | mqadmin produce T")
    out, notices = sh(f"mqadmin exportMessages -t T -o /dev/stdout >{root}/file && cat {root}/file")
    assert [json.loads(line)["body"] for line in out.splitlines()] == list("123") and "3 messages exported" in notices
    assert "line 4 (nothing was sent)" in sh("mqadmin importMessages -t U -f -", out + b"{", want=1)[1]
    assert sh("mqadmin importMessages -t U -f - && mqadmin tail U -e", out)[0] == b"3 messages imported\n1\n2\n3\n"
    sh("mqadmin exportDefinitions -f - | mqadmin importDefinitions -f -")
    acks = sh("mqperf produce -t P -m 3 --quiet --acks -")[0]
    sh("mqperf verify -t P --acks -", acks)
    assert "No space" in sh("mqadmin topicList >/dev/full", want=1)[1]
    reader, closed = os.pipe()
    os.close(reader)
    for line in "exportMessages -t T -o -", "printMsg -t T", "consumeMessage -t T -c 1", "topicStatus -t T":
        assert finish(spawn(*line.split(), stdout=closed))[1] == "", line


def import_lines(topic, lines, *options, want=0):
    text = "".join(json.dumps(line) + "\n" for line in lines)
    return sh(f"mqadmin importMessages -t {topic} -f - {' '.join(options)}", text.encode(), want)


def an_import_sends_neighbours_in_batches(root):
    cluster = start(root, queues=2)
    client, (replica,) = cluster.at("a"), cluster.groups["a"].running()
    lines = [{"body": f"{n}".ljust(5000 if n == 300 else 0), "queueId": n // 1000,
              "properties": {"KEYS": f"k{n}"} | ({"__SHARDINGKEY": f"s{n % 7}"} if n % 2 else {})} for n in range(2000)]
    before = replica.metrics()["ledgermq_requests_total"]
    assert import_lines("T", lines)[0] == b"2000 messages imported\n"
    assert replica.metrics()["ledgermq_requests_total"] - before < 50
    stored = [json.loads(line) for queue in "01" for line in sh(f"mqadmin tail T -e --json -i {queue}")[0].splitlines()]
    for m, line in zip(stored, lines, strict=True):
        assert (m["body"], m["queueId"]) == (line["body"], line["queueId"]), m
        assert line["properties"].items() <= m["properties"].items(), m
    assert len({m["msgId"] for m in stored}) == len(lines)
    assert len(client.pull("T", 0, 300, count=1)[1]) < 1000, "a large body is still compressed"


def an_import_stops_at_the_refused_line(root):
    client = start(root, maxMessageSize=1024).at("a")
    lines = [{"body": f"{n}".ljust(2000 if n == 200 else 0)} for n in range(1, 400)]
    assert "line 200 (it may be stored, those before it are" in import_lines("T", lines, want=1)[1]
    assert [int(body) for body in client.read_all("T")] == list(range(1, 200))
    import_lines("T", lines, "-l 201")
    assert [int(body) for body in client.read_all("T")] == [n for n in range(1, 400) if n != 200]


def an_import_waits_for_a_quota(root):
    client = start(root).at("a")
    admin("quota", "set", "Topic:T", "--messagesPerSecond", "25")  # The first batch overdraws it for four seconds.
    assert import_lines("T", [{"body": f"{n}"} for n in range(200)])[0] == b"200 messages imported\n"
    assert [int(body) for body in client.read_all("T")] == list(range(200))


def an_import_names_the_lines_of_a_failed_batch(root):
    client = start(root).at("a")
    admin("quota", "set", "Topic:T", "--messagesPerSecond", "1")  # It admits one batch, and then none for minutes.
    with open(f"{root}/lines", "w") as file:
        file.writelines(json.dumps({"body": f"{n}"}) + "\n" for n in range(1, 400))
    importer = spawn("importMessages", "-t", "T", "-f", file.name)
    until(lambda: client.read_all("T"), "the first batch is stored")
    admin("updateTopicPerm", "-c", "DefaultCluster", "-t", "T", "-p", "4")
    admin("quota", "set", "Topic:T", "--messagesPerSecond", "1000000")
    notices = finish(importer, want=1)[1]
    assert "lines 129 to 256 (all or none of them are stored, those before them are" in notices, notices
    assert [int(body) for body in client.read_all("T")] == list(range(1, 129))


def exports_are_private(root):
    start(root).at("a").put("%DLQ%g", b"x", queues=1)
    sh("seq 3 | mqadmin produce T")
    until(lambda: "%DLQ%g" in admin("topicList"), "the dead letters have a route")
    for number, line in enumerate(("exportMessages -t T", "dlqExport -g g")):
        for before in "true", "seq 999 >$file":
            script = f"umask 022; file={root}/{number}; {before}; mqadmin {line} -o $file >&2 && stat -c %a $file && wc -l <$file"
            assert sh(script)[0].split() == [b"600", (b"3", b"1")[number]], (line, before)


def a_cut_listing_says_so(root):
    client = start(root, transactionTimeOut=3600000).at("a")
    for n in range(2):
        client.put("T", b"x", properties="KEYS\1k\2")
        client.put("%DLQ%g", b"x", queues=1)
        client.produce(b"x", properties=f"TRAN_MSG\1true\2PGROUP\1p\2UNIQ_KEY\1id{n}\2", flags=4)
    until(lambda: "%DLQ%g" in admin("topicList"), "the dead letters have a route")
    for line in ("consumeMessage -t T -c", "dlqList -g g -c", "txList -c", "queryMsgByKey -t T -k k -m",
                 "queryCq -t T -q 0 -i 0 -c"):
        out, notices = sh(f"mqadmin {line} 1 --json")
        assert json.loads(out) and "there are more" in notices, line
        assert "there are more" not in sh(f"mqadmin {line} 2")[1], line


@long_case
def the_key_of_a_consumer_is_enough(root):
    cluster = Closed(root, autoCreateSubscriptionGroup="false")
    cluster.add_topics("T", "U", queues=1)
    cluster.add_user("app", {"Topic:T": "Sub", "Group:g": "Sub"})
    cluster.add_user("wide", {"Topic:*": "Sub", "Group:g": "Sub"})
    cluster.add_user("groupless", {"Topic:T": "Sub"})
    cluster.add_user("sender", {"Topic:T": "Pub", "Group:g": "Sub"})

    def call(user, line, want=0):
        login = f"-n {cluster.namesrv.address} --accessKeyFile {cluster.key_file(user)} --tlsConfigFile {cluster.tls_file}"
        return sh(f"mqadmin {line} {login}", b'{"body":"x"}', want)

    call("sender", "produce T --json")
    assert call("app", "tail T -e -s 1h")[0] == b"x\n" and b"BODY: x" in call("app", "consumeMessage -t T")[0]
    for user, line in ("app", "tail U"), ("app", "produce T"), ("groupless", "tail T"), ("sender", "tail T"):
        assert "no permission" in call(user, line, 1)[1]
    client = cluster.group.replicas[0].client(key=cluster.keys["app"])
    browse = pull_fields("T", 0, 0, group="TOOLS_CONSUMER") | {"lmqBrowse": "true"}
    assert code_of(client.call, PULL, browse) == 0
    for change in {"sysFlag": 5}, {"sysFlag": 20}, {"consumerGroup": "other"}, {"lmqBrowse": "false"}, {"liteTopic": "x"}:
        assert code_of(client.call, PULL, browse | change) == NO_PERMISSION, change
    for topic in "%RETRY%other", "%DLQ%other", "SCHEDULE_TOPIC_XXXX", "RMQ_SYS_TRANS_HALF_TOPIC", "%LMQ%x":
        assert code_of(cluster.group.replicas[0].client(key=cluster.keys["wide"]).call, PULL,
                       browse | {"topic": topic}) == NO_PERMISSION, topic
    for enabled, readable, code in ("false", "true", NO_PERMISSION), ("true", "false", NO_PERMISSION), ("true", "true", 0):
        call("admin", f"updateSubGroup -c DefaultCluster -g g -s {enabled}")
        cluster.group.replicas[0].client().call(BAN, {"group": "g", "topic": "T", "readable": readable})
        assert code_of(client.call, PULL, browse) == code, (enabled, readable)
    call("admin", "updateAcl -c DefaultCluster -s User:app -r Group:TOOLS_CONSUMER -a Sub -d Deny")
    assert code_of(client.call, PULL, browse) == NO_PERMISSION


def stream_through(root, *events):
    """Each event meets lines in flight, since a pipe holds more than the window. All arrive once, in key order."""
    part, seen = 10000, pathlib.Path(root, "seen")
    total = part * (len(events) + 1)
    with seen.open("wb") as out:
        tail = follow("T", "-K", ":", "-c", str(total), stdout=out)
    producer = spawn("produce", "T", "-K", ":")
    for n, event in enumerate(events):
        producer.stdin.write(keyed(n * part, (n + 1) * part))
        until(lambda n=n: seen.read_bytes().count(b"\n") > n * part + 100, "lines flow")
        event()
    producer.stdin.write(keyed(total - part, total))
    finish(producer)
    assert "deleted" not in finish(tail)[1]
    assert by_key(seen.read_bytes()) == by_key(keyed(0, total)) == by_key(sh("mqadmin tail T -e -K :")[0])


@long_case
def nothing_is_lost_in_failovers(root):
    group = start(root, queues=4, replicas=3).groups["a"]
    stream_through(root, group.wait().kill, lambda: group.start().kill())


@long_case
def nothing_is_lost_when_a_topic_becomes_static_and_moves(root):
    start(root, "ab", queues=2)
    stream_through(root, lambda: admin("updateStaticTopic", "-t", "T", "-qn", "2", "-b", "a", "--convert"),
                   lambda: admin("remappingStaticTopic", "-t", "T", "-b", "b"),
                   lambda: admin("remappingStaticTopic", "-t", "T", "-b", "a,b"))


@contextlib.contextmanager
def frozen(process):
    freeze(process)
    yield
    process.send_signal(signal.SIGCONT)


@long_case
def tail_follows_the_route(root):
    cluster = start(root, "ab")
    tail = follow("T")
    with frozen(tail):
        ordinary(cluster, "T", "ab", readQueueNums=2, writeQueueNums=2)
        for name in "ab":
            cluster.at(name).put("T", name.encode(), 1)
    assert {next_line(tail.stdout), next_line(tail.stdout)} == {"a", "b"}
    with frozen(tail):
        for n in range(3):
            cluster.at("a").put("T", b"%d" % n, 1)
        ordinary(cluster, "T", "a")
    assert [next_line(tail.stdout) for _ in range(3)] == list("012")
    cluster.groups["b"].end()
    until(lambda: writable("T") == "a", "the group has left the route")
    assert "incomplete" in sh("mqadmin tail T -e", want=1)[1]
    cluster.groups["b"].start().client().put("T", b"back")
    assert next_line(tail.stdout) == "back"
    tail = follow("T", "-b", "b", "-i", "0")
    admin("deleteTopic", "-c", "DefaultCluster", "-t", "T")
    assert "trying again" in next_line(tail.stderr)
    ordinary(cluster, "T", "b")
    for n in range(3):
        cluster.at("b").put("T", b"%d" % n)
    assert [next_line(tail.stdout) for _ in range(3)] == list("012")
    tail.terminate()
    assert finish(tail)[0] == b""


@long_case
def tail_goes_back_when_offsets_are_reused(root):
    cluster = start(root)
    group, tail = cluster.groups["a"], follow("T")

    def put(bodies):
        for body in bodies:
            cluster.at("a").put("T", body.encode())

    def expect(bodies):
        for body in bodies:
            assert next_line(tail.stdout) == body

    put("a")
    admin("backup", "-c", "DefaultCluster", "-o", f"{root}/backup")
    put("bc")
    expect("abc")
    with frozen(tail):
        group.end()
        shutil.rmtree(group.replicas[0].dir)
        recover(group.replicas[0], "restore", "-i", f"{root}/backup/a", "--yes")
        group.start()
        put("def")
    expect("def")
    with frozen(tail):
        group.end()  # A pull that waits would be told of the deletion.
        group.start()
        cluster.wait()
        admin("deleteTopic", "-c", "DefaultCluster", "-t", "T")
        ordinary(cluster, "T", "a")
        put("ghijk")
    expect("ghijk")
    tail.terminate()
    assert re.findall(r"going back from offset (\d) to (\d)", finish(tail)[1]) == [("3", "1"), ("4", "0")]


@long_case
def produce_follows_a_resize(root):
    client, producer, sent = start(root).at("a"), spawn("produce", "T", "-k", "a"), []  # The key's hash is odd.

    def queue_of_next_line():
        sent.append(b"%d" % len(sent))
        before = client.offset(MAX_OFFSET, 1)
        producer.stdin.write(sent[-1] + b"\n")
        until(lambda: client.offset(MAX_OFFSET, 0) + client.offset(MAX_OFFSET, 1) == len(sent), "the line is stored")
        return client.offset(MAX_OFFSET, 1) - before

    assert queue_of_next_line() == 0
    sh("mqadmin updateTopic -c DefaultCluster -t T -r 2 -w 2 --keepOrder --grace 1")
    until(lambda: queue_of_next_line() == 1, "the key is where other producers put it")
    assert client.read_all("T", 0) + client.read_all("T", 1) == sent
    sh("mqadmin updateTopic -c DefaultCluster -t T -r 2 -w 1 --force")
    until(lambda: queue_of_next_line() == 0, "the key has left the queue that is to go")
    finish(producer)


@long_case
def produce_stops_without_more_input_when_its_broker_is_gone(root):
    cluster = start(root)
    producer = spawn("produce", "T", "-w", "3s")
    producer.stdin.write(b"1\n2\n")
    until(lambda: cluster.at("a").offset(MAX_OFFSET) == 2, "the first line was acknowledged")
    cluster.groups["a"].end()
    producer.stdin.write(b"3\n")
    producer.wait(WAIT_S)
    assert "3: not acknowledged" in finish(producer, 1)[1]


@long_case
def tail_says_what_retention_took(root):
    client = start(root, logMaxBytes="2m", cleanResourceInterval=100).at("a")
    tail = follow("T")
    with frozen(tail):
        until(lambda: client.put("T", b"x" * 200000) and client.offset(MIN_OFFSET) > 3, "retention passes the reader")
    PROCESSES.append(subprocess.Popen(["cat"], stdin=tail.stdout, stdout=subprocess.DEVNULL))
    until(lambda: re.search(r"offsets \d+ to \d+ were deleted", next_line(tail.stderr)), "the notice")


@long_case
def tail_says_that_a_piece_is_gone(root):
    cluster = Cluster(root, "ab")
    create(1, "a")
    sh("seq 3 | mqadmin produce T && mqadmin remappingStaticTopic -t T -b b && echo 4 | mqadmin produce T")
    assert sh("mqadmin tail T -e -o 1") == (b"2\n3\n4\n", "")
    cluster.at("b").call(RELEASE, {"topic": "T", "brokerName": "a"})
    out, notices = sh("mqadmin tail T -e -o 1")
    assert out == b"4\n" and "offsets 1 to 9999 were deleted" in notices, (out, notices)
    assert sh("mqadmin tail T -e") == sh("mqadmin tail T -e -o 10000") == (b"4\n", "")


if __name__ == "__main__":
    sys.exit(run([(test.__name__, test) for test in (
        the_page_is_true, a_typed_line_arrives_at_once_and_leaves_no_trace, starts_and_filters,
        bytes_stay_in_a_pipe_and_are_escaped_in_a_terminal, json_lines_copy_messages, a_bad_line_stops_produce,
        a_whole_file_is_one_message, formats_are_chosen_apart, delayed_lines_come_later, tail_starts_where_a_group_stands,
        the_lines_around_a_refused_one_are_accounted_for, a_dash_is_a_standard_stream, exports_are_private, a_cut_listing_says_so,
        an_import_sends_neighbours_in_batches, an_import_stops_at_the_refused_line, an_import_waits_for_a_quota,
        an_import_names_the_lines_of_a_failed_batch,
        the_key_of_a_consumer_is_enough, nothing_is_lost_in_failovers, nothing_is_lost_when_a_topic_becomes_static_and_moves,
        tail_follows_the_route, produce_stops_without_more_input_when_its_broker_is_gone, tail_says_what_retention_took,
        tail_says_that_a_piece_is_gone, tail_goes_back_when_offsets_are_reused, produce_follows_a_resize)]))
