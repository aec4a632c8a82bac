#!/usr/bin/env python3
"""Files and options as users write them, given to the real programs."""

import json
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers
import mqadmin
from hang_guard import guard
from mqadmin import admin, value

BIN = os.environ["BIN"]


def call(root, program, *args):
    env = {k: v for k, v in os.environ.items() if k != "NAMESRV_ADDR"} | {"HOME": str(root)}
    command = [os.path.join(BIN, program), *args]
    return subprocess.run(command, cwd=root, env=env, capture_output=True, text=True, timeout=guard(60), check=False)


def files_of_slaves_are_refused(root):
    for line in "brokerRole = SLAVE", "brokerRole=slave", "brokerId=1", "enableControllerMode=TRUE":
        (root / "slave.conf").write_text(f"brokerName=broker-a\ndLegerPeers=\n{line}\n")
        for more in ["-p"], []:
            done = call(root, "mqbroker", "-c", "slave.conf", *more)
            said = done.stderr.splitlines()[-1]
            assert done.returncode == 1 and "slave.conf:3: " in said and "dLegerSelfId" in said, done.stderr
            assert not (root / "store").exists()
        peers = "dLegerPeers=n0-127.0.0.1:1;n1-127.0.0.1:2;n2-127.0.0.1:3"
        assert call(root, "mqbroker", "-c", "slave.conf", "-D", peers, "-p").returncode == 0
    (root / "master.conf").write_text("brokerId=0\nbrokerRole=SYNC_MASTER\nenableControllerMode=false\n")
    done = call(root, "mqbroker", "-c", "master.conf", "-p")
    assert done.returncode == 0 and "no other broker gets a copy" in done.stderr, done.stderr
    for role in "ASYNC_MASTER", "SYNC_MASTER":
        (root / "master.conf").write_text(f"brokerId=1\nbrokerRole={role}\n")
        assert call(root, "mqbroker", "-c", "master.conf", "-p").returncode == 0, role


def whole_numbers_may_have_an_ending(root):
    for text in "90.0", "90.00", "90L", "90.5", "90.000", "90.", ".0":
        (root / "a.conf").write_text(f"fileReservedTime={text}\n")
        done = call(root, "mqbroker", "-c", "a.conf", "-p")
        if text in ("90.0", "90.00", "90L"):
            assert "\nfileReservedTime=90\n" in done.stdout, (text, done.stderr)
        else:
            assert done.returncode == 2 and f"={text} is not allowed" in done.stderr, (text, done.stderr)


def printed_settings_are_valid_input(root):
    for program in "mqbroker", "mqnamesrv", "mqconsole", "mqspool":
        needed = "namesrvAddr=a:1 # ours\rdataDir=data\r" if program in ("mqconsole", "mqspool") else ""
        needed += "brokerIP1=127.0.0.1" if program == "mqbroker" else ""
        (root / "first.conf").write_text(f"listenPort=1234 # ours\r{needed}", encoding="utf-8-sig")
        first = call(root, program, "-c", "first.conf", "-p")
        (root / "second.conf").write_text(first.stdout)
        second = call(root, program, "-c", "second.conf", "-p")
        assert "\nlistenPort=1234\n" in first.stdout and first.stdout.replace(" (set)", "") == second.stdout.replace(" (set)", "")
        for done in first, second:
            assert done.returncode == 0 and not done.stderr, (program, done.stderr)
    assert sorted(os.listdir(root)) == ["first.conf", "second.conf"]


def printing_refuses_what_a_start_refuses(root):
    (root / "bad.yml").write_text("accounts: [")
    cases = {
        "mqbroker": [
            "groupAddress=127.0.0.1:7", "dLegerPeers=a:1", "dLegerSelfId=x", "deleteWhen=noon", "brokerName=a b", "namesrvAddr=a",
            "storePathRootDir=bad.yml/store", "httpHost=", "routeListeners=a-127.0.0.1:19990",
            "messageDelayLevel=soon", "levelMax=19", "httpPort=19990", "dLegerJoin=true", "tls.test.mode.enable=true",
            "tls.server.certPath=none.pem\ntls.server.keyPath=none.pem", "dLegerTls=enforcing\ndLegerPeers=n0-127.0.0.1:19991",
            "innerClientAuthenticationCredentialsFile=none", "aclEnable=true\nrocketmqHome=.\nrocketmq.acl.plain.file=bad.yml",
            "initAuthenticationUser=x\nauthenticationEnabled=true",
        ],
        "mqnamesrv": ["listeners=x", "listeners=a-127.0.0.1:19990", "listenHost=", "authenticationEnabled=true",
                      "httpPort=19990"],
        "mqconsole": ["trustedProxies=x", "dataDir=bad.yml/data", "prometheusUrl=x", "accessKeyFile=none", "usersFile=bad.yml"],
        "mqspool": ["listenHost=0.0.0.0", "clientOptions=x=1", "accessKeyFile=none", "namesrvAddr=a"],
    }
    for program, texts in cases.items():
        for number, text in enumerate(texts):
            own = f"{program}{number}"
            common = f"listenHost=127.0.0.1\nlistenPort=19990\nnamesrvAddr=127.0.0.1:1\ndataDir={own}\nstorePathRootDir={own}\n"
            (root / "wrong.conf").write_text(common + text)
            printed, started = call(root, program, "-c", "wrong.conf", "-p"), call(root, program, "-c", "wrong.conf")
            assert printed.returncode == started.returncode == 1, (text, printed.stderr, started.stderr)
            assert f"{program}: wrong.conf:6: " in printed.stderr, (text, printed.stderr)


def lists_and_messages(root):
    namesrv = [mqadmin.MQNAMESRV, "-D", f"listenPort={mqadmin.NAMESRV_PORT}", "-D", "listenHost=127.0.0.1"]
    namesrv += ["-D", f"kvConfigPath={root}/kv.json"]
    brokers.PROCESSES.append(subprocess.Popen(namesrv, stderr=subprocess.DEVNULL))
    names = {"brokerName": "broker.a", "brokerClusterName": "my.cluster", "namesrvAddr": mqadmin.NAMESRV}
    brokers.Group(str(root), 1, port=mqadmin.PORT, peer_port=mqadmin.PEER_PORT, **names).start()
    mqadmin.await_registered(1, leaders=1)
    file = root / "file"

    def take(verb, text, *args, want=0):
        file.write_text(text, encoding="utf-8-sig", newline="\r\n")
        return admin(verb, "-f", str(file), *args, want=want)

    cluster = "-c", "my.cluster"
    take("updateTopicList", '[ // ours\n{"topicName": "A", "readQueueNums": "1", "writeQueueNums": 1},\n]', *cluster)
    assert "topic B: readQueueNums" in take("updateTopicList", '[{"topicName": "B", "readQueueNums": "four"}]', *cluster, want=1)
    take("updateSubGroupList", '[{"groupName": "g", "consumeEnable": "False"}, {"groupName": "h", "consumeEnable": 0}]', *cluster)
    take("updateSubGroupList", '[{"groupName": "j", "retryMaxTimes": 3.0}]', *cluster)
    assert '"retryMaxTimes":3}' in admin("getConsumerConfig", "-g", "j", "--json")
    for group in "gh":
        assert '"consumeEnable":false' in admin("getConsumerConfig", "-g", group, "--json")
    assert "i: consumeEnable" in take("updateSubGroupList", '[{"groupName": "i", "consumeEnable": "off"}]', *cluster, want=1)

    nasty = "\x1b[31m\n\x9b\u202e"
    lines = [{"body": nasty, "properties": {"TAGS": "t" + nasty + ".", "b": True}, "keys": "k\x1b."}, {"bodyBase64": "+/8AAQ=="}]
    assert "line 3 " in take("importMessages", '{"body": "x"}\n\n{"body": "x", "queueId": "one"}', "-t", "A", want=1)
    assert take("importMessages", "\n  \n".join(map(json.dumps, lines)), "-t", "A") == "2 messages imported\n"
    admin("exportMessages", "-t", "A", "-o", str(file))
    first, second = map(json.loads, file.read_bytes().splitlines())
    assert first["properties"]["b"] == "true" and second["bodyBase64"] == "+/8AAQ=="
    by_id = ["queryMsgById", "-i", first["offsetMsgId"], "-f", "UTF-8"]
    for command in ["consumeMessage", "-t", "A"], ["printMsg", "-t", "A"], by_id:
        for shown in admin(*command), admin(*command, "--json"):
            assert r"t\u001b[31m\n\u009b\u202e." in shown and r"k\u001b." in shown, shown
            assert shown.replace("\n", "").isprintable(), shown
    assert value("printMsg", "-t", "A")[0]["body"] == nasty

    for time, count in (str(first["storeTimestamp"] // 1000), 2), ("20991227000000", 0):
        done = call(root, "mqadmin", "printMsg", "-n", mqadmin.NAMESRV, "-t", "A", "-b", time)
        assert done.stdout.count("MSGID") == count and f"-b {time} is 20" in done.stderr, done


TESTS = (files_of_slaves_are_refused, whole_numbers_may_have_an_ending, printed_settings_are_valid_input,
         printing_refuses_what_a_start_refuses, lists_and_messages)
sys.exit(brokers.run([(test.__name__, lambda root, test=test: test(Path(root))) for test in TESTS]))
