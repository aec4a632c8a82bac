#!/usr/bin/env python3
"""Variables and quotas as people write them give the result of the clean form, or a message that names the cause."""

import json
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import mqadmin
from brokers import WAIT_S, Replica, run, until
from closed import write_key
from mqadmin import admin, value

STORE = "MQBROKER_STORE_PATH_ROOT_DIR"
CLEAN = {k: v for k, v in os.environ.items() if not k.startswith(("MQ", "LEDGERMQ_", "NAMESRV_"))}


def printed(variables, *args, program="mqbroker", status=0):
    """Returns the lines of the effective settings, and the messages."""
    done = subprocess.run([Path(os.environ["BIN"], program), "-p", *args], env=CLEAN | variables, capture_output=True,
                          text=True, timeout=WAIT_S, check=False)
    assert done.returncode == status, done.stderr
    return done.stdout.splitlines(), done.stderr


def what_editors_add_is_dropped(root):
    for name, text in (STORE, "{}\r"), (STORE, "{}\n"), (STORE, "{} \t"), (f"\ufeff{STORE}", "{}"), (f"{STORE} ", " {}"):
        lines, messages = printed({name: text.format(root)})
        assert f"storePathRootDir={root}" in lines and STORE not in messages, (name, text, messages)


def a_secret_loses_only_its_line_end(root):
    password, key, certificate = " two words ", f"{root}/key.pem", f"{root}/cert.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-subj", "/CN=a",
                    "-passout", f"pass:{password}", "-keyout", key, "-out", certificate], capture_output=True, check=True)
    files = {"MQBROKER_TLS_SERVER_KEY_PATH": key, "MQBROKER_TLS_SERVER_CERT_PATH": certificate}
    for text, status in (f"{password}\n", 0), (f"{password}\r\n", 0), (password.strip(), 1):
        printed(files | {"MQBROKER_TLS_SERVER_KEY_PASSWORD": text}, status=status)


def doubtful_values_are_reported(root):
    for text in f'"{root}"', f"'{root}'\r":
        assert f"${STORE}: the quotes" in printed({STORE: text}, status=2)[1]
    command = '"/my tools/notify" "a b"'
    assert f"notifyCommand={command}" in printed({"MQCONSOLE_NOTIFY_COMMAND": command}, program="mqconsole")[0]
    assert f"comment is a part of the value at=${STORE}" in printed({STORE: f"{root} # the volume"})[1]
    conf, empty = Path(root, "broker.conf"), {"MQBROKER_NAMESRV_ADDR": ""}
    conf.write_text("namesrvAddr=127.0.0.1:9876\n")
    assert "clears a setting at=$MQBROKER_NAMESRV_ADDR" in printed(empty, "-c", conf)[1]
    assert "clears a setting" not in printed(empty)[1]


def a_clients_key_loses_its_line_end(root):
    key = "admin", "a-secret-of-the-admin"
    broker = Replica(root, authenticationEnabled="true", initAuthenticationUserFile=write_key(f"{root}/admin.key", key))
    until(broker.start().ready, "the broker is ready")

    def is_accepted(end):
        variables = {"LEDGERMQ_ACCESS_KEY": key[0] + end, "LEDGERMQ_SECRET_KEY": key[1] + end}
        return subprocess.run([mqadmin.MQADMIN, "listUser", "-b", f"127.0.0.1:{broker.port}"], env=CLEAN | variables,
                              capture_output=True, timeout=WAIT_S, check=False).returncode == 0

    until(lambda: is_accepted(""), "the first admin exists")
    assert [is_accepted(end) for end in ("\n", "\r\n", "x")] == [True, True, False]


def limits_and_definitions(root):
    def byte_limits():
        return [row["bytesPerSecond"] for row in value("listQuota")["quotas"]]

    mqadmin.start(root)
    update = "updateQuota", "-s", "Topic:T"
    for text, wanted in ("10m", 10 << 20), ("1.5 GiB", 3 << 29), (" 2000\r", 2000):
        admin(*update, "--bytesPerSecond", text)
        assert byte_limits() == [wanted]
    for text in "1e6", "1,000", "1.000", "-1", "1t", "":
        assert f'such as 10m, not "{text}"' in admin(*update, "--bytesPerSecond", text, want=1)
    assert 'in plain digits, not "10k"' in admin(*update, "--messagesPerSecond", "10k", want=1)

    file, entries = Path(root, "definitions.json"), [{"name": "Topic:T", "settings": {"bytesPerSecond": "4k"}}]
    file.write_text(json.dumps({"topics": [], "quota": entries}))
    assert '"quota" is not topics, groups or quotas' in admin("importDefinitions", "-f", file, want=1)
    assert byte_limits() == [2000]
    file.write_text(json.dumps({"notes": ["for staging"], "quotas": entries}))
    admin("importDefinitions", "-f", file)
    assert byte_limits() == [4096]


TESTS = (what_editors_add_is_dropped, a_secret_loses_only_its_line_end, doubtful_values_are_reported,
         a_clients_key_loses_its_line_end, limits_and_definitions)
sys.exit(run([(test.__name__, test) for test in TESTS]))
