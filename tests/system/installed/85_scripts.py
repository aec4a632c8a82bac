#!/usr/bin/env python3
"""mqtls and mqshutdown work with the bash and openssl in PATH, however old, and the notification scripts without a locale."""

import json
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import notifiers
import shipped
from brokers import WAIT_S, Group, run
from shell_user import ShellUser

# OpenSSL 3 is stricter than the one that may have made the certificates.
JUDGE = os.environ.get("OPENSSL_3", "openssl")


def certificates_pass_a_strict_check(root):
    ShellUser(root).run(["bash", "-ec", f"""mqinit cluster prod 192.0.2.10 mq-b.test 2001:db8::12
        mqtls prod/authority --client shop; rm prod/authority/client-shop/names; mqtls prod/authority --client shop
        {JUDGE} verify -x509_strict -CAfile prod/admin/ca.pem prod/machines/*/tls/*/cert.pem prod/*/client-shop/cert.pem"""])


def a_broker_is_drained(root):
    process = Group(root, 1).start().process
    ShellUser(root).run([shipped.MQSHUTDOWN, "drain", str(process.pid)])
    assert process.wait(WAIT_S) == 0


def notifications_need_no_locale(_):
    problem = {"kind": "nobody", "severity": "critical", "value": 1, "group": "g", "since": 0, "link": "/groups/g"}
    news = {"console": "https://mq.example", "more": 1, "events": [{"news": "began", "problem": problem}] * 100}
    notifiers.scripts(news)
    post, address = notifiers.serve(notifiers.Mail)
    subprocess.run([shipped.NOTIFIERS / "mail.py"], input=json.dumps(news).encode(), check=True,
                   env={"PATH": os.environ["PATH"], "PYTHONDONTWRITEBYTECODE": "1", "MAIL_SERVER": f"smtp://{address}",
                        "MAIL_FROM": "运维 <mq@example.com>", "MAIL_TO": "a@example.com"})
    assert post.got["From"] == "运维 <mq@example.com>"


TESTS = certificates_pass_a_strict_check, a_broker_is_drained, notifications_need_no_locale
sys.exit(run([(test.__name__, test) for test in TESTS]))
