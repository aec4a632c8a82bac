#!/usr/bin/env python3
"""An operator backs a broker up to a bucket over HTTPS, verifies the backup, loses the disk, and restores."""

import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from archives import Archived, read
from brokers import run
from certificates import Authority
from s3_mock import S3Mock


def restore_from_bucket(root):
    authority = Authority(root)
    with S3Mock(f"{root}/bucket", authority.console().context(server=True)) as store:
        os.environ.update(store.env())
        group = Archived(root, archiveUrl="s3://bucket", archiveEndpoint=store.endpoint, archiveCaFile=authority.cert)
        group.start()
        group.client.put("Orders", b"kept", queues=1)
        stored = read(group.client, "Orders")
        group.await_backup()
        group.verify("--archiveCaFile", authority.cert)
        group.destroy()
        group.restore()
        assert read(group.client, "Orders") == stored and len(stored) == 1


if __name__ == "__main__":
    sys.exit(run([("restore_from_bucket", restore_from_bucket)]))
