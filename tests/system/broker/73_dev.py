#!/usr/bin/env python3
"""`mqbroker --dev`: its folder, ports and bad input, its advertised address, and what first use defines."""

import json
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "lib"))
import brokers
import console
import dev_broker
import disks
from brokers import code_of, refusal, until
from dev_broker import DevBroker
from grpc_consumer import SERVICE, Consumer, code_in
from selection import long_case

PUT_TOPIC, UPDATE_CONFIG, ROUTE, TOPIC_CONFIG = 17, 25, 105, 351
NO_TOPIC, GRPC_OK, SIMPLE_CONSUMER, LITE_SIMPLE_CONSUMER = 17, 20000, 3, 6
FIFO, LITE = {6: 2, 17: "key"}, {6: 5, 21: "chat"}


def call(root, *command, **variables):
    return subprocess.run(command, cwd=root, env=dev_broker.environment(root) | variables, capture_output=True, text=True,
                          timeout=brokers.WAIT_S, check=False)


def routed_to(client, topic):
    route = json.loads(client.call(ROUTE, {"topic": topic, "acceptStandardJsonOnly": "true"})[1])
    return route["brokerDatas"][0]["brokerAddrs"]["0"]


def leaves_nothing_behind(root):
    signal.signal(signal.SIGHUP, signal.SIG_DFL)  # The broker would inherit what nohup has set.
    running = {number: DevBroker(root) for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)}
    for number, dev in running.items():
        assert dev.client().put("T", b"x") == 0 and dev.data.parent == Path(root, "tmp")
        dev.stop(number)
    starting = dev_broker.spawn(root, ["mqbroker", "--dev", "--port=0"])
    until(lambda: os.listdir(f"{root}/tmp"), "the folder is made")
    starting.terminate()
    assert starting.wait(brokers.WAIT_S) == 0
    assert sorted(path.name for path in Path(root).rglob("*")) == ["dev.log", "tmp"]


def keeps_a_named_folder(root):
    name = 'my "data" 数据/mq'
    dev = DevBroker(root, "--data", name)
    assert dev.data == Path(root, name)
    dev.client().put("T", b"kept")
    assert call(root, "mqbroker", "--dev", "--port", "0", "--data", name).returncode == 1
    dev.process.kill()
    dev.process.wait()
    DevBroker(root, f"--data={name}").stop()
    DevBroker(root, MQBROKER_STORE_PATH_ROOT_DIR=name).stop()
    dev = DevBroker(root, "-D", f"storePathRootDir={name}")
    assert dev.client().read_all("T") == [b"kept"] and routed_to(dev.client(), "T") == dev.address


def a_limit_keeps_the_archive_of_an_earlier_run(root):
    DevBroker(root, "--data", "limited", "-D", "logMaxBytes=1g").stop()
    assert not Path(root, "limited/dev-broker").exists()
    dev = DevBroker(root, "--data", "used")
    dev.client().put("T", b"kept")
    until(lambda: any(path.is_file() for path in Path(root, "used/dev-broker").rglob("*")), "the archive is in use")
    dev.stop()
    assert DevBroker(root, "--data", "used", "-D", "logMaxBytes=1g").client().read_all("T") == [b"kept"]
    assert Path(root, "dev.log").read_text().count("logMaxBytes does not limit the archive") == 1


def refuses_the_store_of_a_real_broker(root):
    replica = brokers.Group(root, 1).start()
    replica.stop()
    done = call(root, "mqbroker", "--dev", "--port", "0", "--data", replica.dir)
    assert done.returncode == 1 and "broker-s" in done.stderr, done


def bad_input(root):
    Path(root, "project/log").mkdir(parents=True)
    Path(root, "project/lock").touch()
    Path(root, "file").touch()
    with socket.create_server(("127.0.0.1", 0)) as busy:
        port = busy.getsockname()[1]
        for options, cause in {
            f"--port {port}": f"port {port} is in use: choose another with --port N",
            f"--grpc-port {port}": f"port {port} is in use: choose another with --grpc-port N",
            "--port 19300 --grpc-port 19300": "both need port 19300",
            "--port 65536": '"65536" is not a port',
            "--grpc-port http": '"http" is not a port',
            "--data": 'no value behind option "--data"',
            "--data --port 0": 'no value behind option "--data"',
            "--prot 1": 'unknown option "--prot"',
            "--data file": "Not a directory",
            "--data project": "holds other files",
            f"-n 127.0.0.1:{port}": "namesrvAddr: a --dev broker runs alone",
            f"-D dLegerPeers=n0-127.0.0.1:{port}": "dLegerPeers: a --dev broker runs alone",
            "-D advertisedAddress=localhost": "is no host:port",
        }.items():
            done = call(root, "mqbroker", "--dev", "--port", "0", *options.split())
            assert done.returncode in {1, 2} and cause in done.stderr and not done.stdout, (options, done)
    assert "set TMPDIR" in call(root, "mqbroker", "--dev", "--port", "0", TMPDIR=f"{root}/file").stderr
    assert "--port needs --dev" in call(root, "mqbroker", "--port", "0").stderr
    assert "needs --dev" in call(root, "mqbroker", "-p", "-D", "advertisedAddress=127.0.0.1:19300").stderr
    printed = call(root, "mqbroker", "--dev", "-p", NAMESRV_ADDR="127.0.0.1:19300").stdout.splitlines()
    assert {"#namesrvAddr=", "flushDiskType=SYNC_FLUSH", "listenHost=127.0.0.1"} <= set(printed)
    assert not os.listdir(f"{root}/tmp")


def behind_mapped_ports(root):
    dev = DevBroker(root, "--data", "data")
    client = dev.client()
    client.call(UPDATE_CONFIG, body=b"advertisedAddress=localhost:19300")
    for bad in b"advertisedAddress=0.0.0.0:1", b"advertisedAddress=localhost:1\ntraceOn=false", b"namesrvAddr=127.0.0.1:19300":
        assert bad.decode().partition("=")[0] in refusal(client.call, UPDATE_CONFIG, body=bad).remark
    assert routed_to(client, "T") == "localhost:19300"
    assert client.call(brokers.SEND, {"a": "p", "b": "T", "e": 0}, b"x")[0]["msgId"].startswith(f"7F000001{19300:08X}")
    assert "BODY: x" in call(root, "mqadmin", "consumeMessage", "-n", dev.address, "-t", "T").stdout
    request = {1: {2: "T"}, 2: {1: 1, 2: {1: "127.0.0.1", 2: 19301}}}
    route = Consumer(dev.grpc_port, "T", "G").connection.unary(SERVICE + "QueryRoute", request)
    assert route.message(2).message(4).message(3).message(2).integer(2) == 19301
    dev.stop()
    dev = DevBroker(root, "--data", "data")
    assert routed_to(dev.client(), "T") == dev.address
    assert DevBroker(root, "-D", "advertisedAddress=localhost:19300").address == "localhost:19300"


def first_use(root):
    dev = DevBroker(root)
    client = dev.client()
    assert routed_to(client, "Early") == routed_to(client, "%RETRY%G") == dev.address
    for name in "no blanks", "rmq_sys_static_outbox", "%LMQ%a":
        assert code_of(routed_to, client, name) == NO_TOPIC, name
    assert call(root, "mqadmin", "topicRoute", "-n", dev.address, "-t", "Typo").returncode != 0

    client.call(PUT_TOPIC, {"topic": "Ordered", "readQueueNums": 2, "writeQueueNums": 2, "attributes": "+durability=strict"})
    fifo = Consumer(dev.grpc_port, "Ordered", "G")
    assert [code_in(fifo.send(body, FIFO)) for body in (b"1", b"2")] == [GRPC_OK] * 2
    (head,) = fifo.take(1)
    assert not fifo.receive(poll_ms=0).messages
    fifo.ack(head)
    assert [head.body, fifo.take(1)[0].body] == [b"1", b"2"]
    config = json.loads(client.call(TOPIC_CONFIG, {"topic": "Ordered"})[1])
    assert (config["writeQueueNums"], config["attributes"]) == (2, {"durability": "strict"})
    assert code_in(fifo.send(b"a topic with messages keeps its type", LITE)) != GRPC_OK

    lite = Consumer(dev.grpc_port, "Early", "L")
    assert code_in(lite.send(b"hi", LITE)) == GRPC_OK
    lite.announce(LITE_SIMPLE_CONSUMER)
    response = lite.sync_lite(0, "chat")
    assert code_in(response) == GRPC_OK, response.message(1).text(2)
    assert lite.take(1)[0].body == b"hi"

    client.call(UPDATE_CONFIG, body=b"autoCreateTopicEnable=false")
    until(lambda: code_of(routed_to, client, f"T{client.opaque}") == NO_TOPIC, "no more topics are created")
    dev.stop()


def daily_work_has_no_dead_end(root):
    dev = DevBroker(root, "--data", "data", "-D", "fileReservedTime=48")

    def admin(line):
        done = call(root, "mqadmin", *line.split(), NAMESRV_ADDR=dev.address)
        assert done.returncode == 0, done
        return done.stdout

    def waiting_tail(topic):
        tail = subprocess.Popen(["mqadmin", "tail", topic, "--count", "2", "-n", dev.address], env=dev_broker.environment(root),
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        brokers.PROCESSES.append(tail)
        assert f"waiting for topic {topic}" in tail.stderr.readline()
        return tail

    tail, typo = waiting_tail("Later"), waiting_tail("Typo")
    for body in b"1", b"2":
        dev.client().put("Later", body)
    typo.send_signal(signal.SIGINT)
    assert [(each.communicate(timeout=brokers.WAIT_S)[0], each.returncode) for each in (tail, typo)] == [("1\n2\n", 0), ("", 0)]
    assert call(root, "mqadmin", "tail", "Typo", "--exit", "-n", dev.address).returncode == 1
    admin("topic create Week --retention 7d")
    admin("topic create Table --compacted")
    dev.stop()
    os.rename(f"{root}/data", f"{root}/moved")
    dev = DevBroker(root, "--data", "moved", "-D", "fileReservedTime=48")
    assert admin("tail Later --exit") == "1\n2\n"
    until(lambda: {row["topic"]: row["retention"] for row in json.loads(admin("topic list --long --json"))} == {
        "Later": "2 d", "Table": "forever", "Week": "7 d"}, "each topic has its retention")
    assert json.loads(admin("doctor --json"))["findings"] == [] and "development broker" in admin("doctor")


def dead_letters_of_a_grpc_group_go_where_it_reads(root):
    dev = DevBroker(root)
    consumer = Consumer(dev.grpc_port, "T", "G")
    consumer.announce(SIMPLE_CONSUMER)
    consumer.heartbeat(SIMPLE_CONSUMER)
    consumer.send(b"again")
    (first,) = consumer.take(1)
    assert code_in(consumer.dead_letter(first)) == GRPC_OK
    resend = "mqadmin", "dlq", "resend", "G", "--all", "-n", dev.address
    assert call(root, *resend).returncode == 0
    (resent,) = consumer.take(1)
    assert (resent.body, resent.id, resent.attempt) == (b"again", first.id, 1)
    assert call(root, "mqadmin", "tail", "T", "--exit", "-n", dev.address).stdout == "again\n", "no other group gets it"

    lite = Consumer(dev.grpc_port, "Chats", "L")
    lite.send(b"hi", LITE)
    lite.announce(LITE_SIMPLE_CONSUMER)
    lite.heartbeat(LITE_SIMPLE_CONSUMER)
    lite.sync_lite(0, "chat")
    assert code_in(lite.dead_letter(*lite.take(1))) == GRPC_OK
    resend = "mqadmin", "dlq", "resend", "L", "--all", "-n", dev.address
    until(lambda: "--topic" in call(root, *resend).stderr, "a lite group is refused")
    assert call(root, *resend, "--topic", "Chats").returncode == 0 and lite.take(1)[0].body == b"hi"
    assert code_in(lite.terminate()) == GRPC_OK
    letter = call(root, "mqadmin", "dlq", "list", "L", "-n", dev.address).stdout.splitlines()[1].split()[0]
    resend = call(root, "mqadmin", "dlq", "resend", "L", "--id", letter, "--again", "-n", dev.address)
    assert "it consumes lite topics" in resend.stderr


@long_case
def tools(root):
    dev = DevBroker(root)
    for command in ("updateTopic -c DefaultCluster -t T -o true", f"updateTopic -b {dev.address} -t U -o true",
                    "updateSubGroup -c DefaultCluster -g G", "sendMessage -t T -k key -p x", "queryMsgByKey -t T -k key",
                    "clusterList", "topicList", "topicStatus -t T", "backlog", "deleteTopic -c DefaultCluster -t U"):
        done = call(root, "mqadmin", *command.split(), NAMESRV_ADDR=dev.address)
        assert done.returncode == 0, done
    api = console.Console(root, namesrvAddr=dev.address).start().login()
    until(lambda: "dev-broker" in str(api.get("/cluster", want=None)), "the console sees the broker")
    until(lambda: "'T'" in str(api.get("/topics", want=None)), "the console lists the topic")


@long_case
def nearly_full_disk(root):
    if not MAY_MOUNT:
        print("SKIP nearly_full_disk: no file system can be mounted")
        return
    disk = disks.Disk(f"{root}/tmp", 640)
    try:
        with open(disk.ballast, "wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, int(0.92 * (640 << 20)))
        client = DevBroker(root, "-D", "cleanResourceInterval=100").client()
        bodies = [bytes([number]) * (4 << 20) for number in range(3)]
        for body in bodies:
            client.put("T", body)
        assert client.read_all("T") == bodies
    finally:
        brokers.end_processes()
        disk.remove()


if __name__ == "__main__":
    MAY_MOUNT = len(sys.argv) > 1 and disks.may_mount()
    TESTS = (leaves_nothing_behind, keeps_a_named_folder, a_limit_keeps_the_archive_of_an_earlier_run,
             refuses_the_store_of_a_real_broker, bad_input, behind_mapped_ports,
             first_use, daily_work_has_no_dead_end, dead_letters_of_a_grpc_group_go_where_it_reads, tools, nearly_full_disk)
    sys.exit(brokers.run((test.__name__, test) for test in TESTS))
