"""Section "backup" of bench/run.py: `mqadmin backup` and `mqrecover restore` against cp of the same files, in turns.

Both commands sync what they write, so the limit is against cp followed by a sync of its file system."""
import json
import os
import shutil
import subprocess
import time
from pathlib import Path

from measure import LOG_GIB, MESSAGE_BYTES, RUNS, mqperf, report, wiped

MESSAGES = int(LOG_GIB * (1 << 30) / (MESSAGE_BYTES + 220))
LEAST_OF_CP = 0.5


def seconds(*command: str | Path, stdout: int = subprocess.DEVNULL) -> float:
    begun = time.monotonic()
    done = subprocess.run(command, stdout=stdout, stderr=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{command}: {done.stderr}")
    return time.monotonic() - begun


def clear(work: Path) -> None:
    """The next command does not pay for what the last one has left."""
    shutil.rmtree(work, ignore_errors=True)
    work.mkdir()
    os.sync()


def one_round(programs: Path, backup_command: list[str], conf: Path, source: Path, work: Path) -> dict[str, float]:
    """Seconds for each way to copy. The source is in the page cache as far as it fits, for all of them."""
    took = {}
    clear(work)
    took["cp"] = seconds("cp", "-r", "--reflink=never", "--sparse=never", source, work / "copy")
    took["cp and sync"] = took["cp"] + seconds("sync", "-f", work)
    clear(work)
    took["backup"] = seconds(*backup_command, "-o", work / "copy")
    clear(work)
    with open(work / "copy.tar", "wb") as tar:
        took["backup to a tar file"] = seconds(*backup_command, "-o", "-", stdout=tar.fileno())
    clear(work)
    took["restore"] = seconds(programs / "mqrecover", "restore", "-c", conf, "-i", source, "--yes")
    return took


def backup() -> None:
    report.section(f"backup and restore of {LOG_GIB:g} GiB")
    c = wiped("backup")
    programs, run_dir = Path(c.bin), Path(c.run_dir)
    source, work, conf = run_dir / "source", run_dir / "work", run_dir / "restored.conf"
    try:
        mqperf(c, "produce", "-t", "bench", "-s", str(MESSAGE_BYTES), "-c", "8", "-w", "64", "-m", str(MESSAGES))
        settings = dict(line.split("=", 1) for line in (run_dir / "g0-n0.conf").read_text().splitlines() if "=" in line)
        # The restored store belongs to a single broker that never starts.
        conf.write_text(f"brokerName={settings['brokerName']}\ndLegerGroup={settings['dLegerGroup']}\n"
                        f"brokerIP1=127.0.0.1\nstorePathRootDir={work}/store\n")
        command = [str(programs / "mqadmin"), "backup", "-n", c.namesrv, "-g", settings["brokerName"]]
        shutil.rmtree(source, ignore_errors=True)
        megabytes = json.loads(subprocess.check_output([*command, "-o", source, "--json"]))["bytes"] / 1e6
        rounds = [one_round(programs, command, conf, source, work) for _ in range(RUNS + 1)][1:]
    finally:
        for path in source, work:
            shutil.rmtree(path, ignore_errors=True)
        c.script("wipe")
    for way in rounds[0]:
        report.figure(way, [megabytes / took[way] for took in rounds], "MB/s")
    for way in "backup", "backup to a tar file", "restore":
        ratios = [took["cp and sync"] / took[way] for took in rounds]
        report.figure(f"{way}, against cp and sync", ratios, "times", least=LEAST_OF_CP)
