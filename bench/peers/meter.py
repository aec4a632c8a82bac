"""Reads one run from a generator, and the kernel's counters around it.

Every generator prints a line each second and JSON at the end. The counters cover the window from its first line to its
last, which leaves out connecting and creating topics."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from plan import GIB, MIB, OUT, Row

KEEP_FREE_BYTES = 20 * GIB
WRITEBACK_BYTES = 256 * MIB  # Writeback starts at this backlog. The kernel would wait for a tenth of the memory.
GRACE_S = 45  # A generator may take this much longer than its run.


def free_bytes() -> int:
    return shutil.disk_usage(OUT).free


def read_sizes(path: str) -> dict[str, int]:
    return {name: int(kib) << 10 for name, kib in re.findall(r"(?m)^(\w+):\s+(\d+) kB", Path(path).read_text())}


def dirty_bytes() -> int:
    sizes = read_sizes("/proc/meminfo")
    return sizes["Dirty"] + sizes["Writeback"]


def cpu_seconds(pid: int) -> float:
    return time.clock_gettime((~pid << 3) | 2)  # This is the clock that clock_getcpuclockid(3) returns.


def compiler_seconds(pids: list[int]) -> dict[int, float]:
    """Returns the time of each JIT compiler thread by its id, which shows whether a JVM is warm."""
    found = {}
    for task in (task for pid in pids for task in Path(f"/proc/{pid}/task").iterdir()):
        with contextlib.suppress(OSError):  # The thread may have ended.
            if "Compiler" in (task / "comm").read_text():
                found[int(task.name)] = int((task / "schedstat").read_text().split()[0]) / 1e9
    return found


def device_counters() -> dict[str, int]:
    """Returns nothing if OUT has no block device of its own, as on tmpfs or Btrfs."""
    number = OUT.stat().st_dev
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    if not device.exists():
        return {}
    disk = device.parent if (device / "partition").exists() else device  # Partitions do not count flushes.
    fields = [int(field) for field in (disk / "stat").read_text().split()]
    return {"device_bytes": fields[6] * 512, "read_bytes": fields[2] * 512,
            **({"flushes": fields[15]} if len(fields) > 15 else {})}


def counters(servers: list[int], client: int) -> dict[str, float]:
    ticks = [int(field) for field in Path("/proc/stat").read_text().split()[1:9]]
    return {"seconds": time.monotonic(), "server_cpu_s": sum(map(cpu_seconds, servers)), "client_cpu_s": cpu_seconds(client),
            "ticks": sum(ticks), "idle_ticks": ticks[3] + ticks[4], "dirty_bytes": dirty_bytes(), **device_counters()}


def memory(pids: list[int]) -> Row:
    sizes = [read_sizes(f"/proc/{pid}/status") for pid in pids]
    if not all(sizes):
        raise RuntimeError("a server ended during the run")
    return {"resident_bytes": sum(s["VmRSS"] for s in sizes), "anonymous_bytes": sum(s["RssAnon"] for s in sizes)}


class Generator:
    def __init__(self, command: Sequence[object]) -> None:
        self.process = subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT, text=True, errors="replace")
        self.output: list[str] = []

    def failure(self) -> RuntimeError:
        return RuntimeError(f"the generator ended with status {self.process.wait()}: {' '.join(self.output)[-300:]}")

    def guard(self, done: threading.Event, seconds: int) -> None:
        deadline = time.monotonic() + seconds + GRACE_S
        while not done.wait(0.2):
            late = time.monotonic() > deadline
            if late or free_bytes() < KEEP_FREE_BYTES + GIB:
                self.output.append("it gave no result in time" if late else "the disk is too full; lower RUN_SECONDS")
                self.process.kill()
                return

    @staticmethod
    def write_back(done: threading.Event) -> None:
        while not done.wait(0.05):
            while dirty_bytes() > WRITEBACK_BYTES and not done.is_set():
                os.sync()

    def read(self, servers: list[int], seconds: int) -> Row:
        assert self.process.stdout
        samples: list[dict[str, float]] = []
        counts: list[int] = []
        for line in self.process.stdout:
            if line.startswith("{"):
                break
            if not (progress := re.match(r" *\d+ s +(\d+) msg/s", line)):
                self.output.append(line.strip())
            elif len(samples) < seconds:
                samples.append(counters(servers, self.process.pid))
                counts.append(int(progress[1]))
        else:
            raise self.failure()
        result = json.loads(line)
        remark = " ".join([result.get("firstFailure", ""), *self.output]).strip()[:300]
        if not result["messagesPerSecond"] or not samples:
            raise RuntimeError(f"no send succeeded: {remark}")
        return {"acknowledged_rate": result["messagesPerSecond"], "p50_ms": result["latencyMs"]["p50"],
                "p99_ms": result["latencyMs"]["p99"], "failed": int(result["failed"]), "retried": int(result.get("retried", 0)),
                "sent": result.get("messages", 0), "on_time": result.get("onTime"), "remark": remark, "each_second": counts,
                "dirty_end_bytes": samples[-1]["dirty_bytes"], **memory(servers),
                "window": {"messages": sum(counts[1:])} | {key: samples[-1][key] - first for key, first in samples[0].items()}}

    def measure(self, servers: list[int], seconds: int, at_end: Callable[[], None] = lambda: None) -> Row:
        """Returns the raw figures of the run that has just been started, after syncing what it wrote."""
        self.output = []
        compiling, working = compiler_seconds(servers), sum(map(cpu_seconds, servers))
        done = threading.Event()
        threading.Thread(target=self.guard, args=(done, seconds), daemon=True).start()
        threading.Thread(target=self.write_back, args=(done,), daemon=True).start()
        try:
            row = self.read(servers, seconds)
            at_end()
        finally:
            done.set()
        begin = time.monotonic()
        os.sync()
        row["sync_s"] = time.monotonic() - begin
        compiled = sum(now - compiling.get(thread, 0) for thread, now in compiler_seconds(servers).items())
        row["compiler_share"] = compiled / (sum(map(cpu_seconds, servers)) - working)
        return row

    def await_result(self) -> None:
        """Waits for a run that is not measured."""
        assert self.process.stdout
        for line in self.process.stdout:
            if line.startswith("{"):
                return
            self.output.append(line.strip())
        raise self.failure()

    def close(self) -> None:
        """Ends the generator's input, upon which it deletes its topic and exits."""
        try:
            self.process.communicate(timeout=GRACE_S)
        finally:
            self.process.kill()
            self.process.wait()
