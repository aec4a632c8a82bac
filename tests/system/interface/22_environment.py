#!/usr/bin/env python3
"""Every daemon takes its settings from the environment, and logs JSON on request."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import PROCESSES, WAIT_S, run, until

BIN = Path(os.environ["BIN"])
DAEMONS = ("mqbroker", "mqnamesrv", "mqconsole", "mqspool")
CLEAN = {k: v for k, v in os.environ.items() if not k.startswith(("MQ", "LEDGERMQ_", "NAMESRV_"))}


def call(program, *args, **variables):
    return subprocess.run([BIN / program, *args], env=CLEAN | variables, capture_output=True, text=True,
                          timeout=WAIT_S, check=False)


def values(done):
    return dict(re.findall(r"^#?([\w.]+)=(.*)$", done.stdout, re.M))


def every_setting_has_a_variable(_):
    for program in DAEMONS:
        defaults = values(call(program, "-p"))
        names = {key: re.sub(r"\.|(?=[A-Z])", "_", f"{program}.{key}").upper() for key in defaults}
        done = call(program, "-p", **{names[key]: value for key, value in defaults.items()})
        origins = re.findall(r"\(set by \$(\w+).*\)\n#?([\w.]+)=", done.stdout)
        assert len(names) > 20 and {key: name for name, key in origins} == names, done.stderr
        assert values(done) == defaults


def the_environment_is_between_files_and_options(root):
    conf, tls = Path(root, "broker.conf"), Path(root, "tls.properties")
    conf.write_text("brokerName=file\nregionId=file\nbrokerClusterName=file\ntls.config.file=/absent\n")
    tls.write_text("msgTraceTopicName=tls\ndLegerGroup=tls\n")
    variables = {"MQBROKER_REGION_ID": "env", "MQBROKER_BROKER_CLUSTER_NAME": "env", "MQBROKER_DLEGER_GROUP": "env",
                 "MQBROKER_TLS_CONFIG_FILE": str(tls), "NAMESRV_ADDR": "127.0.0.1:1",
                 "MQBROKER_NAMESRV_ADDR": "127.0.0.1:2", "MQNAMESRV_LISTEN_PORT": "1"}
    got = values(call("mqbroker", "-D", "brokerClusterName=option", "-c", conf, "-p", **variables))
    wanted = {"brokerName": "file", "regionId": "env", "brokerClusterName": "option", "msgTraceTopicName": "tls",
              "dLegerGroup": "env", "namesrvAddr": "127.0.0.1:2", "listenPort": "10911"}
    assert {key: got[key] for key in wanted} == wanted
    assert values(call("mqbroker", "-p", "-n", "127.0.0.1:3", **variables))["namesrvAddr"] == "127.0.0.1:3"


def values_are_read_as_in_a_file(_):
    done = call("mqbroker", "-p", MQBROKER_LOG_CACHE_BYTES="2 MiB\r\n", MQBROKER_brokerName='"a" # the first',
                MQBROKER_LISTEN_PORT="", MQBROKER_STOREPATHROOTDIR=r"a\n=b")
    wanted = {"logCacheBytes": "2097152", "brokerName": "a", "listenPort": "10911", "storePathRootDir": r"a\\n=b"}
    assert {key: values(done).get(key) for key in wanted} == wanted, done.stderr
    assert "is skipped at=$MQBROKER_LISTEN_PORT" in done.stderr


def errors_name_the_variable(_):
    for status, variables in ((2, {"MQBROKER_LISTEN_PORT": "65536"}), (2, {"MQBROKER_ACL_ENABLE": "yes"}),
                              (2, {"MQBROKER_ACL_ENABLE": ""}), (1, {"MQBROKER_DLEGER_PEERS": "nonsense"}),
                              (2, {"MQBROKER_HTTP_PORT": "1", "MQBROKER_HTTPPORT": "2"})):
        done = call("mqbroker", "-p", **variables)
        assert done.returncode == status and all(f"${name}" in done.stderr for name in variables), done.stderr
    for name in "MQBROKER_GRPC_SERVICE_PORT", "LEDGERMQ_GRPC_SERVER_PORT":
        done = call("mqbroker", "-p", **{name: "8081"})
        assert f"unknown setting at=${name} nearest=MQBROKER_GRPC_SERVER_PORT\n" in done.stderr, done.stderr


def variables_of_others_change_nothing(_):
    for program in DAEMONS:
        variables = {"LEDGERMQ_TLS_CONFIG_FILE": "/absent", "LEDGERMQ_ACCESS_KEY_FILE": "/absent"}
        for service in program.upper(), f"{program.upper()}_HTTP", "LEDGERMQ_HTTP":
            links = {"PORT": "tcp://127.0.0.9:80", "PORT_80_TCP": "tcp://127.0.0.9:80", "PORT_80_TCP_PORT": "80",
                     "SERVICE_HOST": "127.0.0.9", "SERVICE_PORT": "80", "SERVICE_PORT_WEB": "80"}
            variables |= {f"{service}_{name}": value for name, value in links.items()}
        done = call(program, "-p", **variables)
        assert (done.returncode, done.stderr, done.stdout) == (0, "", call(program, "-p").stdout), done.stderr


def secrets_are_never_printed(_):
    for name, value in ("PASSWORD", "hunter2 \n"), ("PASSWORD", "hunter2" * 1000), ("PASWORD", "hunter2"):
        done = call("mqbroker", "-p", **{f"MQBROKER_TLS_SERVER_KEY_{name}": value})
        assert name in done.stderr and "hunter2" not in done.stdout + done.stderr, done.stderr


def json_log_of(root, program, **settings):
    """Starts and stops a daemon whose file has a misspelt setting before the format."""
    conf, log = Path(root, f"{program}.conf"), Path(root, f"{program}.log")
    conf.write_text("listenProt=1\nlogFormat=json\nlistenHost=127.0.0.1\n")
    env = CLEAN | {"HOME": root} | {f"{program.upper()}_{name}": value for name, value in settings.items()}
    with log.open("wb") as out:
        process = subprocess.Popen([BIN / program, "-c", conf, "-n", "127.0.0.1:9876"], env=env, stderr=out)
    PROCESSES.append(process)
    until(lambda: b" started" in log.read_bytes(), f"{program} starts")
    process.terminate()
    assert process.wait(WAIT_S) == 0
    return [json.loads(line) for line in log.read_bytes().splitlines()]


def every_line_is_json(root):
    store = f'{root}/a "b" \\ 店'
    settings = {"mqbroker": {"STORE_PATH_ROOT_DIR": store}, "mqspool": {"DATA_DIR": f"{root}/spool"}}
    logs = {program: json_log_of(root, program, **settings.get(program, {})) for program in DAEMONS}
    for program, lines in logs.items():
        assert re.fullmatch(r"\d{4}-\d\d-\d\dT[\d:.]{12}Z", lines[0].pop("time"))
        fields = {"at": f"{root}/{program}.conf:1", "key": "listenProt", "nearest": "listenPort"}
        assert lines[0] == {"level": "WARN", "message": "unknown setting", "fields": fields}, lines[0]
    assert [x["fields"]["store"] for x in logs["mqbroker"] if x["message"] == "broker started"] == [store]
    for name in "MQBROKER_LISTEN_PORT", "MQBROKER_DLEGER_PEERS":
        line = json.loads(call("mqbroker", **{name: "x"}, MQBROKER_LOG_FORMAT="json").stderr)
        assert line["level"] == "ERROR" and name in line["message"], line


def mqrecover_needs_no_file(root):
    assert call("mqrecover", "force-quorum", MQBROKER_BROKER_NAME="a").returncode == 2
    done = call("mqrecover", "force-quorum", MQBROKER_STORE_PATH_ROOT_DIR=f"{root}/empty")
    assert done.returncode == 1 and f"{root}/empty" in done.stdout, done


TESTS = (every_setting_has_a_variable, the_environment_is_between_files_and_options, values_are_read_as_in_a_file,
         errors_name_the_variable, variables_of_others_change_nothing, secrets_are_never_printed, every_line_is_json,
         mqrecover_needs_no_file)
sys.exit(run([(test.__name__, test) for test in TESTS]))
