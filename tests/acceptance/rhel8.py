#!/usr/bin/env python3
"""Runs the scripts of the installation in BIN with what RHEL 8 has: bash 4.4, OpenSSL 1.1.1 and Python 3.6.

micromamba downloads them. The argument `fetch` does only that.
"""

import importlib
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system/lib"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system/operations"))
from brokers import TOP, Group, run
from hang_guard import guard

PREFIX = Path(TOP, "build/old-system")
NOTIFIERS = Path(os.environ["BIN"], "../share/ledgermq/notify")


def shell(root, commands):
    """Runs commands in `root`, where the old programs come first, also as the scripts' interpreter."""
    tools = Path(root, "tools")
    tools.mkdir(exist_ok=True)
    for name in "mqinit", "mqtls", "mqshutdown":
        (tools / name).write_text(f"#!{PREFIX}/bin/bash\n" + Path(os.environ["BIN"], name).read_text().partition("\n")[2])
        (tools / name).chmod(0o755)
    done = subprocess.run([PREFIX / "bin/bash", "-eo", "pipefail", "-c", commands], cwd=root, capture_output=True, text=True,
                          env={"PATH": f"{tools}:{PREFIX}/bin:{os.environ['BIN']}:/usr/bin:/bin"}, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def certificates_and_settings(root):
    assert shell(root, "echo ${BASH_VERSION::3} $(openssl version)").startswith("4.4 OpenSSL 1.1.1")
    shell(root, """mqinit cluster prod 192.0.2.10 mq-b.test 2001:db8::12 --groups 2; mqinit add-group prod a --balancer lb:1
        mqinit add-replica prod RaftNode00 b; mqinit add-nameserver prod b; mqinit add-console prod b; mqinit renew prod
        mqtls prod/authority --client shop; rm prod/authority/client-shop/names; mqtls prod/authority --client shop
        for cert in prod/machines/*/tls/*/cert.pem; do /usr/bin/openssl verify -x509_strict -CAfile prod/admin/ca.pem $cert; done
        tar -cC prod/machines/b . | unshare -rm sh -ec 'mount -t tmpfs etc /etc; mkdir -p /etc/ledgermq
            printf "%s:x:0:0::/:\\n" ledgermq ledgermq-console | tee /etc/passwd | cut -d: -f1-3 | sed s/$/:/ >/etc/group
            touch /etc/ledgermq/namesrv.conf /etc/ledgermq/console.conf; mount -t tmpfs run /run
            mqinit install - --no-start; mqinit renew prod; mqinit install prod/machines/b --no-start | grep "a renewed"
            mqbroker -c /etc/ledgermq/RaftNode00.conf -D brokerIP1=127.0.0.1 -p | grep ^tls.enable=true'""")


def completion_and_shutdown(root):
    complete = 'source <(mqadmin help bash); COMP_LINE="mqadmin clusterL" COMP_POINT=16; _mqadmin mqadmin; echo $COMPREPLY'
    assert shell(root, complete) == "clusterList\n"
    process = Group(root, 1).start().process
    shell(root, f"mqshutdown drain {process.pid}")
    assert process.wait() == 0


def notifications(_):
    """The scripts find python3 in PATH, and get no locale."""
    notify = importlib.import_module("75_notify")
    problem = {"kind": "nobody", "severity": "critical", "value": 1, "group": "g", "since": 0, "link": "/groups/g"}
    news = {"console": "https://mq.example", "more": 1, "events": [{"news": "began", "problem": problem}] * 100}
    os.environ["PATH"] = f"{PREFIX}/bin:{os.environ['PATH']}"
    notify.scripts(news, NOTIFIERS)
    post, address = notify.serve(notify.Mail)
    subprocess.run([PREFIX / "bin/python3", "-B", NOTIFIERS / "mail.py"], input=json.dumps(news).encode(), check=True,
                   env={"MAIL_SERVER": f"smtp://{address}", "MAIL_FROM": "运维 <mq@example.com>", "MAIL_TO": "a@example.com"})
    assert post.got["From"] == "运维 <mq@example.com>"


if not (PREFIX / "bin/python3.6").exists():
    shutil.rmtree(PREFIX, ignore_errors=True)
    subprocess.run(["micromamba", "create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge",
                    "--prefix", PREFIX, "bash=4.4", "openssl=1.1.1", "python=3.6"], check=True, timeout=guard(900))
if sys.argv[1:] != ["fetch"]:
    sys.exit(run([(test.__name__, test) for test in (certificates_and_settings, completion_and_shutdown, notifications)]))
