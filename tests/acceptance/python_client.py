#!/usr/bin/env python3
"""The wheel in FILES is installed as its README says, and its client takes part in the operator's procedures.

An application may load its own OpenSSL before or after the wheel's library, and both must work."""

import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "system/lib"))
import shipped
from brokers import run
from manual import steps_of
from operated_site import Site, follow_procedures

CLIENT = """
assert ssl.create_default_context().cert_store_stats()["x509_ca"] > 100 and hashlib.sha256().hexdigest()
with ledgermq.Client("127.0.0.1:9876", tlsConfigFile="prod/admin/tls.properties", accessKeyFile="prod/admin/admin.key",
                     consumeFromWhere="CONSUME_FROM_FIRST_OFFSET") as client:
    """
SEND = f'import hashlib, ssl, ledgermq{CLIENT}client.send("Orders", "kept")'
READ = f'import ledgermq, hashlib, ssl{CLIENT}print(*(m.text for m in client.consume("Orders", group="billing", limit=1)))'


def wheel_beside_system_openssl(root):
    site = Site(root)
    (install, _), *_ = steps_of((shipped.MANUAL / "client/python/README.md").read_text("utf-8"))
    site.type(f"{sys.executable} -m venv venv; . venv/bin/activate; cd {os.environ['FILES']}; PIP_NO_INDEX=1 {install}")
    follow_procedures(site, *(f"venv/bin/python -Ic '{program}'" for program in (SEND, READ)))


sys.exit(run([("wheel_beside_system_openssl", wheel_beside_system_openssl)]))
