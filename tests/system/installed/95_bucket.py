#!/usr/bin/env python3
"""An operator with TLS and a bucket makes a backup, restores a deleted topic, loses the disk, and restores the group."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from brokers import run
from operated_site import Site, follow_procedures

sys.exit(run([("procedures", lambda root: follow_procedures(Site(root)))]))
