#!/usr/bin/env python3
"""Keeps a secured cluster's definitions in a file, with the commands of docs/operate/mqadmin.md."""

import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import shipped
from brokers import run
from catalogue import ADMIN, closed_cluster, send_code
from closed import write_secretly
from manual import expect_lines, section, steps_of
from mqadmin import NAMESRV, WAIT_S

SHOP = "shop", "the shop's secret"


def definitions_in_git(root):
    cluster = closed_cluster(root, ["RaftNode00"])
    key_file = write_secretly(root + "/admin.key", f"accessKey={ADMIN[0]}\nsecretKey={ADMIN[1]}\n")
    env = os.environ | {"PATH": f"{Path(os.environ['BIN']).resolve()}:{os.environ['PATH']}", "NAMESRV_ADDR": NAMESRV,
                        "LEDGERMQ_ACCESS_KEY_FILE": key_file, "SHOP_PASSWORD": SHOP[1]}

    def shell(commands, want=0):
        done = subprocess.run(["bash", "-ec", commands], cwd=root, env=env, capture_output=True, text=True,
                              timeout=WAIT_S, check=False)
        assert done.returncode == want, done
        return done.stdout

    page = section(shipped.page("operate/mqadmin.md"), "Keep definitions in git")
    Path(root, "cluster.yaml").write_text(re.search(r"```yaml\n(.*?)```", page, re.DOTALL)[1])
    shell("mqadmin diff -f cluster.yaml", want=3)
    for commands, shown in steps_of(page):
        expect_lines(commands, shown, shell(commands))
    assert send_code(cluster.groups["RaftNode00"].replicas[0], SHOP, "orders") == 0
    shell("mqadmin exportDefinitions --yaml | mqadmin diff --prune -f -")

    names = ["no", "ON", "y", "True", "NULL", "123", "007", "0x1F", "0o17", "1e3", "1_000", "2026-03-01", "7d"]
    shell("".join(f"mqadmin topic create {name}\n" for name in names))
    exported = shell("mqadmin exportDefinitions --yaml | tee all.yaml")
    assert {*re.findall(r'(?m)^  - name: "([^:]*)"$', exported)} == {*names} - {"7d"}, exported
    shell("mqadmin diff --prune -f all.yaml")


if __name__ == "__main__":
    sys.exit(run([("definitions_in_git", definitions_in_git)]))
