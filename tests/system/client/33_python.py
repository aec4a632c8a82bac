#!/usr/bin/env python3
"""The Python package, as a wheel in an environment of its own, against a nameserver and three replicas: what its README
says works, its declarations are those of ledgermq.h, and errors, Ctrl-C and messages given back are as a script wants them."""

import ctypes
import glob
import importlib.util
import os
import re
import signal
import subprocess
import sys
import tempfile
import textwrap

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers  # noqa: E402
from hang_guard import TIME_FACTOR, guard  # noqa: E402
from selection import long_case  # noqa: E402

MQNAMESRV = os.path.join(os.environ["BIN"], "mqnamesrv")
LIBRARY = os.path.join(os.path.dirname(os.environ["BIN"]), "lib", "libledgermq.so")
PACKAGE = os.path.join(brokers.TOP, "client/python")
NAMESRV_PORT, PORT, PEER_PORT = 19450, 19420, 32440
NAMESRV = f"127.0.0.1:{NAMESRV_PORT}"
WAIT_S = guard(60)


def output(*args):
    env = os.environ | {"LEDGERMQ_LIBRARY": LIBRARY, "PIP_ROOT_USER_ACTION": "ignore"}
    return subprocess.run(args, check=True, stdout=subprocess.PIPE, text=True, env=env).stdout.strip()


def install(directory):
    """A wheel in a fresh environment; returns its Python. A Debian without pip builds and unpacks the wheel all the same."""
    output(sys.executable, "-m", "venv", "--without-pip", directory)
    python = os.path.join(directory, "bin/python")
    site = output(python, "-c", "import sysconfig; print(sysconfig.get_path('platlib'))")
    if importlib.util.find_spec("pip"):
        pip = [sys.executable, "-m", "pip", "--quiet"]
        output(*pip, "wheel", "--no-index", "--wheel-dir", directory, PACKAGE)
        output(*pip, "install", "--no-index", "--target", site, *glob.glob(directory + "/*.whl"))
    else:
        wheel = output(sys.executable, PACKAGE + "/build_wheel.py", directory)
        output(sys.executable, "-m", "zipfile", "-e", wheel, site)
    return python


def start(root, **settings):
    with open(os.path.join(root, "namesrv.log"), "ab") as log:
        args = [MQNAMESRV, "-D", f"listenPort={NAMESRV_PORT}", "-D", "listenHost=127.0.0.1", "-D", f"kvConfigPath={root}/kv.json"]
        brokers.PROCESSES.append(subprocess.Popen(args, stderr=log, stdout=log))
    group = brokers.Group(root, 3, port=PORT, peer_port=PEER_PORT, namesrvAddr=NAMESRV, **settings)
    group.start()
    return group


def script(text):
    """A process that runs it, with `client` connected and the brokers registered."""
    head = f"""
        import time
        from ledgermq import *
        client = Client(consumeFromWhere="CONSUME_FROM_FIRST_OFFSET")
        def guard(limit):
            return round(limit * {TIME_FACTOR})
        def until(fn):
            end = time.monotonic() + guard(30)
            while not fn():
                assert time.monotonic() < end
                time.sleep(0.01)
        until(lambda: [b for b in client.admin.brokers() if b["id"] == 0])
    """
    pipe = subprocess.PIPE
    process = subprocess.Popen([PYTHON, "-c", textwrap.dedent(head) + textwrap.dedent(text)], stdin=pipe, stdout=pipe, stderr=pipe,
                               text=True, cwd=os.path.dirname(PYTHON), env=os.environ | {"NAMESRV_ADDR": NAMESRV})
    brokers.PROCESSES.append(process)
    return process


def run(text):
    process = script(text)
    out, err = process.communicate(timeout=WAIT_S)
    assert process.returncode == 0, (out, err)
    return out


# ---- the declarations ----

SCALARS = {
    "int": ctypes.c_int, "unsigned": ctypes.c_uint, "bool": ctypes.c_bool, "size_t": ctypes.c_size_t, "int32_t": ctypes.c_int32,
    "uint32_t": ctypes.c_uint32, "int64_t": ctypes.c_int64, "uint64_t": ctypes.c_uint64, "lmq_token": ctypes.c_uint64, "void": None,
}


def same(header, theirs, ours):
    """Does a type of ctypes stand for one of the header? Of pointers we know that they are some."""
    name = theirs.replace("const ", "").strip()
    if "*" in name or f"(*{name})(" in header:
        return ours in (ctypes.c_void_p, ctypes.c_char_p) or hasattr(ours, "contents")
    if re.search(r"\} " + name + ";", header) and f"typedef enum {name}" in header:
        return ours is ctypes.c_int
    return SCALARS[name] is ours


def test_functions_are_those_of_the_header(_root):
    with open(os.path.join(brokers.TOP, "client/ledgermq.h"), encoding="utf-8") as f:
        header = re.sub(r"/\*.*?\*/", "", f.read(), flags=re.S)
    found = {name: (result, arguments) for result, name, arguments in re.findall(r"^(\w[\w ]*[\s*]+)(lmq_\w+)\(([^()]*)\);", header, re.M)}
    for name, (result, *arguments) in library.FUNCTIONS.items():
        theirs = [] if found[name][1] == "void" else [re.sub(r"\w+$", "", a.strip()) for a in found[name][1].split(",")]
        assert same(header, found[name][0], result), (name, found[name], result)
        assert len(theirs) == len(arguments) and all(same(header, t, o) for t, o in zip(theirs, arguments)), (name, theirs, arguments)


def test_structs_are_those_of_the_header(_root):
    lines = []
    for struct in library.STRUCTS:
        name = struct.__name__
        lines.append(f"_Static_assert(sizeof({name}) == {ctypes.sizeof(struct)}, \"{name}\");")
        for field, _ in struct._fields_:
            at, size = getattr(struct, field).offset, getattr(struct, field).size
            true = f"offsetof({name}, {field}) == {at} && sizeof((({name} *)0)->{field}) == {size}"
            lines.append(f"_Static_assert({true}, \"{name}.{field}\");")
    source = '#include "client/ledgermq.h"\n' + "\n".join(lines)
    done = subprocess.run(["cc", "-fsyntax-only", "-x", "c", "-I", brokers.TOP, "-"], input=source, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def test_status_names_are_those_of_the_header(_root):
    with open(os.path.join(brokers.TOP, "client/ledgermq.h"), encoding="utf-8") as f:
        body = re.search(r"typedef enum lmq_status \{(.*?)\}", f.read(), re.S)[1]
    theirs = {name: int(value) for name, value in re.findall(r"LMQ_(\w+) = (-?\d+)", body)}
    assert theirs == {s.name: s.value for s in Status}, theirs


# ---- the cluster ----

def test_garbage_in_a_cycle_is_freed_children_first(_):
    assert output(PYTHON, "-c", textwrap.dedent("""
        import gc
        from ledgermq.handle import Handle
        freed = []
        cycle = [Handle(lambda *_: 0, lambda _: freed.append("client"))]
        cycle += [Handle(lambda *_: 0, lambda _: freed.append("producer"), parent=cycle[0]), cycle]
        del cycle
        gc.collect()
        print(*freed)
    """)) == "producer client"


def test_durability(root):
    start(root, flushDiskType="ASYNC_FLUSH")
    run("""
        until(lambda: client.send("T", "x").durability == "majority")
        until(lambda: client.send("T", "x", durability="async").durability == "async")
        assert client.send("T", "x", durability="strict").durability == "strict"
    """)


@long_case
def test_a_backlog_comes_from_a_follower_until_it_dies(root):
    group = start(root, slaveReadEnable="true", slaveReadBehindBytes="4k")
    process = script("""
        until(lambda: len(client.admin.brokers()) == 3)
        for i in range(200):
            client.send("T", str(i), sharding_key="one queue")
        reader = Client(consumeFromWhere="CONSUME_FROM_FIRST_OFFSET", pullBatchSize=4, pullThresholdForQueue=4)
        got = []
        for message in reader.consume("T", group="g", limit=200):
            got.append(int(message.text))
            if len(got) == 100:
                print("half", flush=True)
                input()
        assert sorted(got) == list(range(200)), got
    """)
    assert process.stdout.readline() == "half\n", process.communicate()
    leader = group.wait()
    next(r for r in group.replicas if r is not leader and r.metrics()["ledgermq_messages_out_total"] > 0).kill()
    said = process.communicate("\n", timeout=WAIT_S)
    assert process.returncode == 0, said


def test_shared_consumers(root):
    group = start(root)
    process = script("""
        until(lambda: len(client.admin.brokers()) == 3)
        for i in range(6):
            client.send("T", str(i), sharding_key=str(i % 2), properties={"n": str(i)})
        def take(consumer):
            [message] = consumer.poll(1, wait=30)
            return message
        def member(**settings):
            return Client(consumeFromWhere="CONSUME_FROM_FIRST_OFFSET", popInvisibleTime=600000, **settings)

        # A close gives back the unfinished message and the prefetched one, but only the first has had a try.
        with member() as first, first.consumer("T", group="g", shared=True, sql="n < 5") as consumer:
            done, unfinished = take(consumer), take(consumer)
            done.ack()
            consumer.commit()
        with member() as second, second.consumer("T", group="g", shared=True, sql="n < 5") as consumer:
            got = [take(consumer) for _ in range(4)]
            assert sorted(m.text for m in got + [done]) == list("01234"), got
            assert [(m.text, m.tries) for m in got if m.tries] == [(unfinished.text, 1)], got
            print("leased", flush=True)
            input()
            for message in got:  # The leases have outlived the leader.
                message.ack()
            consumer.commit(30)
            client.send("T", "later", properties={"n": "0"})
            assert take(consumer).text == "later"

        # Message 0 holds back its key until it is a dead letter.
        seen = []
        for message in member(maxReconsumeTimes=1).consume("T", group="f", shared=True, orderly=True, limit=8):
            seen.append(message.text)
            if message.text == "0":
                message.retry(delay=0.05)
        assert [n for n in seen if n in "024"] == list("0024") and [n for n in seen if n in "135"] == list("135"), seen
        assert [m.text for m in client.consume("%DLQ%f", group="office", limit=1)] == ["0"]
    """)
    assert process.stdout.readline() == "leased\n", process.communicate()
    group.wait().kill()
    said = process.communicate("\n", timeout=WAIT_S)
    assert process.returncode == 0, said


@long_case
def test_readme(root):
    start(root)
    with open(PACKAGE + "/README.md", encoding="utf-8") as f:
        snippets = re.findall(r"```python\n(.*?)```", f.read(), re.S)
    assert len(snippets) == 11
    outs = [run(s.replace("127.0.0.1:9876", NAMESRV)) for s in snippets]
    assert "42 new two books" in outs[1] and "order 99" in outs[1], outs[1]
    assert "billing 0" in outs[2] and outs[2].count("follower") == 2, outs[2]
    assert "Bills" in outs[3] and "two books" in outs[4], outs
    assert set(outs[10].split()) == {"Orders"}, outs[10]
    assert outs[9] == "tea costs 4.20\n", outs[9]
    assert outs[6:9] == ["try 0\ntry 1\ndead letter: a book from Gifts\n", "Decision.COMMIT\n", "ann ordered\nann paid\nann shipped\n"], outs


@long_case
def test_left_loops_give_back(root):
    start(root)
    run("""
        client.admin.create_topic("Back", queues=1)
        until(lambda: "Back" in client.admin.topics())
        client.send_batch("Back", ["0", "1", "2", "3"])
        def read():
            for m in client.consume("Back", group="back"):
                if m.text == "1":
                    raise KeyError("not today")
        try:
            read()
        except KeyError:
            pass
        assert [m.text for m in client.consume("Back", group="back", limit=3)] == ["1", "2", "3"]
        assert client.admin.progress("back")[0]["lag"] == 0, client.admin.progress("back")
        assert list(client.consume("Back", group="back", idle=0.3)) == []

        # A group that has only committed, like one of gRPC consumers, has no retry topic.
        broker = client.admin.brokers()[0]["broker"]
        client.request(broker, 200, body='{"groupName": "bare"}')
        client.request(broker, 15, {"consumerGroup": "bare", "topic": "Back", "queueId": 0, "commitOffset": 1})
        assert {"back", "bare"} <= set(client.admin.groups()) and "TOOLS_CONSUMER" not in client.admin.groups()
        assert [row["lag"] for row in client.admin.progress("bare") if row["broker"] == broker] == [3]
        try:
            client.admin.progress("misspelt")
            raise AssertionError("an unknown group has progress")
        except Error as error:
            assert "no consumer group misspelt" in str(error), error
    """)


def test_acknowledged_by_hand(root):
    start(root)
    run("""
        client.admin.create_topic("Hand", queues=1)
        client.send_batch("Hand", [b"a\\0b", b"\\xff"], keys="1 2", properties={"p": "\\u00e4"})
        with client.consumer("Hand", group="hand") as consumer:
            got = []
            until(lambda: got.extend(consumer.poll(10, wait=1)) or len(got) == 2)
            assert [m.body for m in got] == [b"a\\0b", b"\\xff"], got
            assert got[0].keys == "1 2" and got[0].properties["p"] == "\\u00e4" and got[0].queue.topic == "Hand", got
            assert got[1].ack() and not got[1].ack()
            assert got[0].retry(delay=0.1)
            again, = consumer.poll(wait=10)
            assert again.body == got[0].body and again.tries == 1 and again.ack(), again
            consumer.seek(got[1].queue, 1)
            forgotten, = consumer.poll(wait=10)
            consumer.seek(got[1].queue, 1)
            assert not forgotten.ack()
            last, = consumer.poll(wait=10)
            assert last.body == b"\\xff" and last.ack()
            consumer.commit()
            assert consumer.counters()["unfinished"] == 0
        assert consumer is not None and not last.ack()
    """)


def test_delivered_later(root):
    start(root)
    run("""
        import datetime
        meant = client.send("Later", "meant", delay=0.5)
        client.send("Level", "one", delay_level=1)
        at = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=0.7)
        client.send("At", "a time", deliver_at=at)
        mistake = client.send("Later", "mistake", delay=60)
        assert not client.send("Later", "now").recall_handle
        client.recall(mistake.recall_handle)
        client.recall(mistake.recall_handle)  # as one does who has not heard the answer
        now, later = client.consume("Later", group="later", limit=2)
        assert (now.text, later.text) == ("now", "meant"), (now, later)
        try:
            client.recall(meant.recall_handle)
            raise AssertionError("recalled, and delivered")
        except Error as error:
            assert error.status == Status.REFUSED, error
        assert later.stored - later.born >= datetime.timedelta(seconds=0.5), later
        exact, = client.consume("At", group="later", limit=1)
        assert at <= exact.stored < at + datetime.timedelta(seconds=10), (at, exact)
        level, = client.consume("Level", group="later", limit=1)
        assert level.stored - level.born >= datetime.timedelta(seconds=1), level
    """)


def test_transactions(root):
    start(root, transactionTimeOut=1000, transactionCheckInterval=300)
    run("""
        import logging, threading
        logged, asked, ids = [], [], {}
        class Log(logging.Handler):
            def emit(self, record):
                logged.append(type(record.exc_info[1]).__name__)
        logging.getLogger("ledgermq").addHandler(Log())

        def check(message):
            assert threading.current_thread() is not threading.main_thread() and message.id == ids[message.text], message
            asked.append(message.text)
            if message.text == "trouble":
                return Decision.ROLLBACK
            times = asked.count("later")
            if times == 1:
                raise KeyError("not today")
            if times == 2:
                return True  # no Decision
            if times == 3:
                shop.close()  # would wait for us
            return Decision.COMMIT if times == 5 else Decision.UNDECIDED

        def send(text, decision):
            def transaction(message_id):
                assert threading.current_thread() is threading.main_thread()
                ids[text] = message_id
                if isinstance(decision, Exception):
                    raise decision
                return decision
            return shop.send_in_transaction("Sales", text, transaction)

        shop = Client(group="shop", check=check)
        for text, decision in (("yes", Decision.COMMIT), ("no", Decision.ROLLBACK), ("later", Decision.UNDECIDED)):
            assert send(text, decision) is decision
        try:
            send("trouble", OSError("no database"))
            raise AssertionError("the exception is gone")
        except OSError:
            pass
        assert [m.text for m in client.consume("Sales", group="kitchen", limit=2)] == ["yes", "later"]
        until(lambda: "trouble" in asked)
        shop.close()  # now all answers are on their way
        assert sorted(asked) == ["later"] * 5 + ["trouble"], asked
        assert logged == ["OSError", "KeyError", "TypeError", "Error"], logged
        assert list(client.consume("Sales", group="kitchen", idle=0.3)) == []
    """)


def test_interrupted_transaction(root):
    """Ctrl-C while the broker has not answered: it is not lost, and nothing is committed."""
    group = start(root)
    process = script("""
        import os, signal, sys, threading
        def interrupt(main):
            until(lambda: "site-packages/ledgermq" in sys._current_frames()[main].f_code.co_filename)
            os.kill(os.getpid(), signal.SIGINT)
            print("ctrl-c", flush=True)
        shop = Client(group="shop", check=lambda message: Decision.ROLLBACK, sendMsgTimeout=guard(20000))
        shop.send("Sales", "first")
        print("ready", flush=True)
        sys.stdin.readline()
        thread = threading.Thread(target=interrupt, args=(threading.get_ident(),))
        thread.start()
        try:
            shop.send_in_transaction("Sales", "x", lambda message_id: print("runs"))
        except KeyboardInterrupt:
            thread.join()
            print("interrupted")
    """)
    assert process.stdout.readline() == "ready\n"
    for replica in group.replicas:
        replica.process.send_signal(signal.SIGSTOP)
    process.stdin.write("\n")
    process.stdin.flush()
    assert process.stdout.readline() == "ctrl-c\n"
    for replica in group.replicas:
        replica.process.send_signal(signal.SIGCONT)
    seen = process.stdout.readline()
    err = process.communicate(timeout=WAIT_S)[1]
    assert (seen, err, process.returncode) == ("interrupted\n", "", 0), (seen, err)


@long_case
def test_program_ends_during_transactions(root):
    """One runs in a daemon thread, another one is being checked. Both are waited for before the library goes."""
    start(root, transactionTimeOut=300)
    out = run("""
        import os, threading
        run = threading.Semaphore(0)
        def check(message):
            run.release()
            threading.main_thread().join()
            print("check ", end="", flush=True)
            return Decision.UNDECIDED
        def order(message_id):
            run.release()
            try:
                while True:
                    shop.send("Busy", "x")
            except Error as error:
                os.write(1, error.status.name.encode() + b" ")
            return Decision.COMMIT
        shop = Client(group="shop", check=check)
        shop.send_in_transaction("Checked", "x", lambda message_id: Decision.UNDECIDED)
        threading.Thread(target=shop.send_in_transaction, args=("Sales", "tea", order), daemon=True).start()
        run.acquire()
        run.acquire()
    """)
    assert set(out.split()) == {"check", "CLOSED"}, out
    run("""
        assert [m.text for m in client.consume("Sales", group="kitchen", limit=1)] == ["tea"]
    """)


def test_errors(root):
    start(root)
    run("""
        import ledgermq
        def fails(status, word, fn, *args, **options):
            try:
                fn(*args, **options)
            except Error as error:
                assert error.status == status and word in str(error), repr(error)
                return error
            raise AssertionError(f"no error: {word}")
        fails(Status.INVALID, "wings", Client, "127.0.0.1:1", wings=2)
        fails(Status.INVALID, "topic", client.send, "", "x")
        fails(Status.INVALID, "exclude", client.send, "T", "x", delay=1, delay_level=1)
        fails(Status.INVALID, "check=", client.send_in_transaction, "T", "x", print)
        fails(Status.INVALID, "no offset id", client.admin.find, "xyz")
        assert fails(Status.REFUSED, "17", client.admin.offsets, "Nowhere").answer == 17
        with Client(brokerAddr=client.admin.brokers()[0]["address"]) as direct:  # without a nameserver
            assert direct.send("T", "x").status == "ok"
        with Client("127.0.0.1:1", sendMsgTimeout=300) as nobody:
            fails(Status.NO_ROUTE, "127.0.0.1:1", nobody.send, "T", "x")
        fails(Status.CLOSED, "closed", nobody.send, "T", "x")
        try:
            client.send("T", "x", keys="a\\0b")
            raise AssertionError("a text with a NUL was sent")
        except ValueError:
            pass
        java = b'{"a":{0:"x:1",{"q":1,"t":"T"}:[1,{"m":-7}],"b\\\\"}":null},"c":[]}'
        assert ledgermq.json_of_java.loads(java) == {"a": {"0": "x:1", '{"q": 1, "t": "T"}': [1, {"m": -7}], 'b"}': None}, "c": []}
    """)


def test_closed_while_other_threads_use_it(root):
    start(root)
    out = run("""
        import threading
        ends = []
        def work(fn, *args, **options):
            try:
                while True:
                    fn(*args, **options)
            except Error as error:
                ends.append(error.status.name)
        consumer = client.consumer("Busy", group="busy")
        threads = [threading.Thread(target=work, args=(client.send, "Busy", "x")) for _ in range(4)]
        threads += [threading.Thread(target=work, args=(consumer.poll, 1, 1)), threading.Thread(target=work, args=(client.admin.topics,))]
        for thread in threads:
            thread.start()
        until(lambda: consumer.counters()["given"] > 0)
        client.close()
        for thread in threads:
            thread.join()
        print(*ends)
    """)
    assert out.split() == ["CLOSED"] * 6, out


def test_program_ends_while_daemon_threads_use_it(root):
    start(root)
    out = run("""
        import os, threading
        def work():
            try:
                while True:
                    client.send("Busy", "x")
            except Error as error:
                os.write(1, error.status.name.encode() + b" ")  # Python aborts if it exits while a daemon thread is in print.
        for _ in range(3):
            threading.Thread(target=work, daemon=True).start()
        consumer = client.consumer("Busy", group="busy")
        assert consumer.poll()
    """)
    assert set(out.split()) <= {"CLOSED"}, out


def test_interrupted(root):
    start(root)
    process = script("""
        print("waits", flush=True)
        for message in client.consume("Nothing", group="idle"):
            pass
    """)
    assert process.stdout.readline() == "waits\n"
    process.send_signal(signal.SIGINT)
    err = process.communicate(timeout=WAIT_S)[1]
    assert "KeyboardInterrupt" in err, err


def test_library_that_is_missing_or_of_another_version(root):
    other = os.path.join(root, "other.so")
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-o", other, "-"], check=True, text=True,
                   input='const char *lmq_version(void); const char *lmq_version(void) { return "9.9"; }')
    for path, word in (("/nowhere.so", "/nowhere.so"), ("libc.so.6", "lmq_version"), (other, "libledgermq 9.9")):
        env = os.environ | {"LEDGERMQ_LIBRARY": path}
        done = subprocess.run([PYTHON, "-c", "import ledgermq"], capture_output=True, text=True, env=env)
        assert done.returncode != 0 and "ImportError" in done.stderr and word in done.stderr, done


def test_batches_and_a_condition(root):
    """Eight threads send while the leader is killed: each message is there once, where its result says."""
    group = start(root)
    process = script("""
        import sys, threading
        client.send("Numbers", "makes the topic")
        results, enough = {}, threading.Event()
        def send(thread):
            while not enough.is_set():
                result = batching.send("Numbers", "x", properties={"thread": str(thread)})
                results[result.id] = thread, result.queue, result.offset
        batching = Client(batchMaxDelayMs=2, sendMsgTimeout=guard(30000))
        threads = [threading.Thread(target=send, args=[i]) for i in range(8)]
        [t.start() for t in threads]
        until(lambda: len(results) > 100)
        print("sending", flush=True)
        sys.stdin.readline()
        enough.set()
        [t.join() for t in threads]
        ends = {q: 1 + max(r[2] for r in results.values() if r[1] == q) for _, q, _ in results.values()}
        assert sum(ends.values()) <= len(results) + 1, "some are stored twice"
        wanted = {id: offset for id, (thread, _, offset) in results.items() if thread >= 5}
        assert {m.id: m.offset for m in client.consume("Numbers", group="g", sql="thread >= 5", limit=len(wanted))} == wanted
        last = client.send("Numbers", "x", properties={"thread": "8"})
        for sql, ids in ("thread = 8", [last.id]), ("thread = 9", []):
            assert [m.id for m in client.admin.read("Numbers", last.broker, last.queue, 0, sql=sql)] == ids
        try:
            client.consumer("Numbers", group="h", sql="thread => 5")
        except Error as error:
            print(error)
    """)
    assert process.stdout.readline() == "sending\n", process.communicate()
    group.wait().kill()
    group.wait()
    out, err = process.communicate("\n", timeout=WAIT_S)
    assert process.returncode == 0 and "at byte 9: > 5" in out and "Traceback" not in err, (out, err)


def test_request_reply(root):
    """Many at once, large and compressed ones, no reply, an ordinary message, and a requester that has gone."""
    start(root)
    run("""
        import threading
        from concurrent.futures import ThreadPoolExecutor
        def fails(fn, *args, **options):
            try:
                fn(*args, **options)
            except Error as error:
                return error
        client.admin.create_topic("Calls", queues=2)
        client.admin.create_topic("Unheard", queues=1)
        def serve():
            for m in client.consume("Calls", group="servers", limit=41):
                client.send_reply(m, m.body[::-1], tag="done", properties={"for": m.keys})
                client.send_reply(m, "a second reply")
        server = threading.Thread(target=serve)
        server.start()
        with Client(enableLocalSpool=True, localSpoolDir=%r, batchMaxDelayMs=5) as asker:
            def ask(body):
                reply = asker.send_request("Calls", body, keys=str(len(body)), timeout=guard(50))
                assert (reply.body, reply.tag, reply.properties["for"]) == (body[::-1], "done", str(len(body))), reply
            with ThreadPoolExecutor(8) as pool:
                list(pool.map(ask, [b"ab" * n for n in [*range(1, 41), 500000]]))
            server.join()
            assert fails(asker.send_request, "Unheard", "x", timeout=0).status == Status.INVALID
            assert fails(asker.send_request, "Unheard", "x", timeout=0.5).status == Status.TIMEOUT
            closed = ThreadPoolExecutor(1).submit(fails, asker.send_request, "Unheard", "last", timeout=600)
            last = next(m for m in client.consume("Unheard", group="slow") if m.text == "last")
        assert closed.result().status == Status.CLOSED
        until(lambda: fails(client.send_reply, last, "too late"))
        assert fails(client.send_reply, last, "too late").status == Status.REFUSED
        client.send("Plain", "no request")
        error = fails(client.send_reply, next(client.consume("Plain", group="g")), "x")
        assert error.status == Status.INVALID and "CORRELATION_ID" in str(error), error
    """ % (root + "/spool"))


@long_case
def test_a_request_outlasts_its_leader(root):
    group = start(root)
    process = script("""
        from concurrent.futures import ThreadPoolExecutor
        client.admin.create_topic("Calls", queues=1)
        reply = ThreadPoolExecutor(1).submit(Client().send_request, "Calls", "ping", timeout=guard(50))
        for request in client.consume("Calls", group="servers", limit=1):
            print("received", flush=True)
            input()
            client.send_reply(request, "pong", timeout=guard(30))
        print(reply.result().text)
    """)
    assert process.stdout.readline() == "received\n", process.communicate()
    group.wait().kill()
    out, err = process.communicate("\n", timeout=WAIT_S)
    assert process.returncode == 0 and out == "pong\n", (out, err)


def test_ctrl_c_ends_the_wait_for_a_reply(root):
    start(root)
    run("""
        import os, signal, threading
        client.admin.create_topic("Calls", queues=1)
        def interrupt():
            for _ in client.consume("Calls", group="g", limit=1):
                os.kill(os.getpid(), signal.SIGINT)
        threading.Thread(target=interrupt).start()
        try:
            client.send_request("Calls", "ping", timeout=600)
            raise AssertionError("a reply from nobody")
        except KeyboardInterrupt:
            pass
    """)


if __name__ == "__main__":
    os.environ["LEDGERMQ_LIBRARY"] = LIBRARY
    sys.path.insert(0, PACKAGE)
    sys.dont_write_bytecode = True
    from ledgermq import Status, library
    del os.environ["LEDGERMQ_LIBRARY"]
    with tempfile.TemporaryDirectory(prefix="ledgermq-python-") as environment:
        PYTHON = install(environment)
        status = brokers.run([(n[5:], f) for n, f in list(globals().items()) if n.startswith("test_")])
    sys.exit(status)
