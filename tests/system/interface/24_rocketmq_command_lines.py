#!/usr/bin/env python3
"""The servers take RocketMQ's command lines and print its "boot success", and mqadmin reads its tools.yml."""

import json
import os
import re
import socket
import subprocess
import sys
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import PROCESSES, WAIT_S, Group, Replica, run, until

BIN = Path(os.environ["BIN"])
CLEAN = {k: v for k, v in os.environ.items() if not k.startswith(("MQ", "LEDGERMQ_", "NAMESRV_", "ROCKETMQ_", "RMQ_"))}
NAMESERVER = "127.0.0.1:19876"


def call(program, *args, **variables):
    return subprocess.run([BIN / program, *args], env=CLEAN | variables, capture_output=True, text=True,
                          timeout=WAIT_S, check=False)


def expect(done, **wanted):
    values = dict(re.findall(r"^([\w.]+)=(.*)$", done.stdout, re.M))
    assert done.returncode == 0 and {key: values.get(key) for key in wanted} == wanted, (values, done.stderr)


def write(root, name, text):
    path = Path(root, name)
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    return path


def start(root, program, *args):
    """Returns the process and the file with its standard output."""
    out = Path(root, f"{program}.out")
    with out.open("w") as stdout, Path(root, f"{program}.log").open("w") as stderr:
        PROCESSES.append(subprocess.Popen([BIN / program, *args], env=CLEAN | {"HOME": root}, stdout=stdout, stderr=stderr))
    return PROCESSES[-1], out


def long_names_and_arguments(root):
    conf = write(root, "a.conf", "listenPort=1234\nconnectionsMax=5\n")
    for program in "mqbroker", "mqnamesrv":
        done = call(program, "connectionsMax=7", "--configFile", conf, "--printConfigItem", "&")
        expect(done, listenPort="1234", connectionsMax="7")
        assert "RocketMQ ignores it key=connectionsMax" in done.stderr and "argument=&" in done.stderr, done.stderr
    expect(call("mqbroker", "-p", "-D", "listenPort=1234", "listenPort=4321"), listenPort="1234")
    expect(call("mqbroker", "-m", "--namesrvAddr", NAMESERVER), namesrvAddr=NAMESERVER)
    expect(call("mqbroker", "-pc", conf), listenPort="1234", grpcServerPort="0")
    assert "without effect here option=-n" in call("mqnamesrv", "-p", "-n", NAMESERVER).stderr
    for argument, said in (("listenPort=x", "listenPort=x is not allowed"), ("initAuthenticationUser=x", "is a secret"),
                           ("--configFile", '"--configFile"'), ("=x", "unexpected argument"),
                           ("tls.server.need.client.auth=required", "RocketMQ reads any other word as none")):
        done = call("mqbroker", "-p", argument)
        assert done.returncode == 2 and said in done.stderr, done.stderr


def the_proxys_options_and_files(root):
    expect(call("mqbroker", "-p", "--enable-proxy", ROCKETMQ_HOME=root), grpcServerPort="8081")
    write(root, "conf/broker.conf", "brokerName=home\n")
    write(root, "conf/rmq-proxy.json", '\ufeff{"grpcServerPort": 9081, // moved\r\n "remotingListenPort": 9080}')
    done = call("mqbroker", "-p", "--enable-proxy", ROCKETMQ_HOME=root)
    expect(done, brokerName="home", grpcServerPort="9081")
    assert "key=remotingListenPort" in done.stderr, done.stderr
    expect(call("mqbroker", "-p", ROCKETMQ_HOME=root), brokerName=None, grpcServerPort="0")

    conf = write(root, "b.conf", "brokerName=named\nauthenticationEnabled=true\nnamesrvAddr=127.0.0.1:1\n")
    proxy = write(root, "p.json", json.dumps({"authenticationEnabled": False, "authorizationEnabled": True,
                                              "namesrvAddr": NAMESERVER, "brokerConfigPath": str(conf)}))
    for args in ("--enable-proxy", "-c", conf), ("-pm", "LOCAL", "-bc", conf), ("--proxyMode=local",):
        expect(call("mqbroker", "-p", "-pc", proxy, *args, ROCKETMQ_HOME=root), brokerName="named", namesrvAddr=NAMESERVER,
               authenticationEnabled="true", authorizationEnabled="true", grpcServerPort="8081")
    for args, said in ((("-pm", "cluster"), "--enable-proxy"), (("-pc",), '"-pc"'), (("-pc", f"{root}/absent"), "absent: "),
                       (("-pc", conf), "b.conf: "), (("-pc", write(root, "x.json", '{"grpcServerPort": 65536}')), "x.json: grpc"),
                       (("-pc", write(root, "y.json", '{"enableACL": "yes"}')), "y.json: aclEnable")):
        done = call("mqbroker", "-p", "--enable-proxy", *args)
        assert done.returncode == 2 and said in done.stderr.splitlines()[0], done.stderr
    tls = {"tlsTestModeEnable": False, "tlsCertPath": f"{root}/absent.crt", "tlsKeyPath": f"{root}/absent.key"}
    done = call("mqbroker", "-p", "--enable-proxy", "-pc", write(root, "z.json", json.dumps(tls)))
    assert done.returncode == 1 and "absent." in done.stderr, done.stderr


def boot_success_means_ready(root):
    logs = Path(root, "logs/rocketmqlogs")
    _, out = start(root, "mqnamesrv", "listenHost=127.0.0.1", "listenPort=19876", f"logFile={logs}/namesrv.log")
    line = f"The Name Server boot success. serializeType=JSON, address {NAMESERVER}\n"
    until(lambda: out.read_text() == line and line in (logs / "namesrv.log").read_text(), "the nameserver's line")
    r = Replica(root, namesrvAddr=NAMESERVER, logFile=logs / "broker.log", logLevel="error", metricsExporterType="PROM",
                metricsPromExporterPort=19399, timerWheelEnable="false")
    broker, out = start(root, "mqbroker", "--enable-proxy", *(f"{k}={v}" for k, v in r.settings.items()))
    until(lambda: "rocketmq-proxy startup successfully" in out.read_text(), "the proxy's line")
    line = f"The broker[broker-s, 127.0.0.1:{r.port}] boot success. serializeType=JSON and name server is {NAMESERVER}\n"
    assert out.read_text().startswith(line) and r.get("/readyz")[0] == 200
    assert call("mqadmin", "updateTopic", "-n", NAMESERVER, "-c", "DefaultCluster", "-t", "T").returncode == 0
    socket.create_connection(("127.0.0.1", 8081)).close()
    with urllib.request.urlopen("http://127.0.0.1:19399/metrics", timeout=WAIT_S) as answer:
        assert b"ledgermq_serving" in answer.read()
    assert re.search(r"timerWheelEnable\W+true", call("mqadmin", "getBrokerConfig", "-b", f"127.0.0.1:{r.port}").stdout)
    broker.terminate()
    assert broker.wait(WAIT_S) == 0
    copy = (logs / "broker.log").read_text()
    assert copy.count(line) == 1 and "key=timerWheelEnable" in copy, copy


def a_group_without_a_leader_has_not_booted(root):
    group = Group(root, 3)
    first = group.replicas[0].start()
    until(lambda: first.get("/readyz")[0] == 503 and "broker started" in Path(first.log).read_text(), "it waits")
    assert "boot success" not in Path(first.log).read_text()
    group.start()
    until(lambda: all("boot success" in Path(r.log).read_text() for r in group.replicas), "all have booted")


def the_log_file_is_bounded_and_optional(root):
    log = write(root, "full.log", "")
    os.truncate(log, 64 * 2**20 - 1)
    assert call("mqnamesrv", "-p", "-D", f"logFile={log}", "-D", "x=1").returncode == 0 and log.exists()
    assert call("mqnamesrv", "-D", f"logFile={log}", "-D", "listenPort=x").returncode == 2
    older = log.with_name("full.log.1")
    with older.open("rb") as f:
        f.seek(64 * 2**20 - 1)
        assert not log.exists() and b"listenPort=x is not allowed" in f.read()
    r = Replica(root, logFile=f"{older}/broker.txt").start()
    until(r.ready, "the broker is ready")
    assert "logFile cannot be written" in Path(r.log).read_text()


def mqadmin_signs_with_tools_yml(root):
    write(root, "conf/plain_acl.yml", "accounts:\n- accessKey: operator\n  secretKey: operator-secret\n  admin: true\n")
    r = Replica(root, aclEnable="true", rocketmqHome=root).start()
    until(r.ready, "the broker is ready")
    command = ("mqadmin", "updateTopic", "-b", f"127.0.0.1:{r.port}", "-t", "T")
    done = call(*command, ROCKETMQ_HOME=root)
    assert done.returncode == 1 and "tools.yml" not in done.stderr, done.stderr
    write(root, "conf/tools.yml", "# no key\n")
    assert "requests are not signed" in call(*command, ROCKETMQ_HOME=root).stderr
    write(root, "conf/tools.yml", "accessKey: operator\r\nsecretKey: operator-secret\r\n")
    assert call(*command, ROCKETMQ_HOME=root).returncode == 0
    other = write(root, "other.key", "accessKey=nobody\nsecretKey=nothing-at-all\n")
    assert call(*command, "--accessKeyFile", other, ROCKETMQ_HOME=root).returncode == 1
    assert call(*command, ROCKETMQ_HOME=root, LEDGERMQ_ACCESS_KEY_FILE=str(other)).returncode == 1


TESTS = (long_names_and_arguments, the_proxys_options_and_files, boot_success_means_ready,
         a_group_without_a_leader_has_not_booted, the_log_file_is_bounded_and_optional, mqadmin_signs_with_tools_yml)
sys.exit(run([(test.__name__, test) for test in TESTS]))
