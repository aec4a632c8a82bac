"""Section "import" of bench/run.py: mqmigrate import against pipelined sends of as many messages."""
import json
import os
import shutil
import subprocess
import time
from pathlib import Path

from lists import leader_of
from measure import MESSAGE_BYTES, OUT, mqperf, report, wiped

COUNTS = [int(count) for count in os.environ.get("IMPORTED", "1000000 10000000").split()]
WANTED_SHARE, WANTED_MIB = 0.8, 256
QUEUES, MIGRATION_STATUS = 8, 30060


def make_store(store: Path, count: int) -> None:
    shutil.rmtree(store, ignore_errors=True)
    (store / "config").mkdir(parents=True)
    subprocess.run([os.environ["BIN"] + "/makestore", store, str(count)], check=True)
    topic = {"topicName": "bench", "readQueueNums": QUEUES, "writeQueueNums": QUEUES, "perm": 6}
    (store / "config/topics.json").write_text(json.dumps({"topicConfigTable": {"bench": topic}}))
    (store / "config/consumerOffset.json").write_text(json.dumps({"offsetTable": {}}))
    (store / "broker.conf").write_text("brokerId=0\n")


def send_rate(count: int) -> float:
    c = wiped("import")
    try:
        options = ["-t", "bench", "-s", str(MESSAGE_BYTES), "-c", "8", "-w", "64", "--timeout", "60000", "-m", str(count)]
        return float(mqperf(c, "produce", *options)[0]["messagesPerSecond"])
    finally:
        c.script("wipe")


def run_import(store: Path, count: int) -> tuple[float, float]:
    """Returns the rate over the tool's whole run, and its peak memory in MiB."""
    c = wiped("import")
    try:
        c.wait_leader(30)
        client = leader_of(c)[1]
        address = json.loads(client.call(MIGRATION_STATUS)[1])["leader"]
        client.close()
        began = time.monotonic()
        command = [f"{c.bin}/mqmigrate", "import", "--store", str(store), "--brokerConf", f"{store}/broker.conf", "--to", address]
        _, status, usage = os.wait4(os.posix_spawn(command[0], command, os.environ), 0)
        seconds = time.monotonic() - began
        if status != 0 or json.loads(leader_of(c)[1].call(MIGRATION_STATUS)[1])["messages"] != count:
            raise RuntimeError("the import is incomplete")
        return count / seconds, usage.ru_maxrss / 1024
    finally:
        c.script("wipe")


def section() -> None:
    store = Path(OUT, "import-store")
    for count in COUNTS:
        report.section(f"import of {count} messages")
        sent = send_rate(count)
        try:
            make_store(store, count)
            imported, peak_mib = run_import(store, count)
        finally:
            shutil.rmtree(store, ignore_errors=True)
        report.figure("pipelined sends", sent, "msg/s")
        report.figure("import, with its check of the store", imported, "msg/s")
        report.figure("import against sends", imported / sent, "x", least=WANTED_SHARE)
        report.figure("mqmigrate's peak memory", peak_mib, "MiB", most=WANTED_MIB)
