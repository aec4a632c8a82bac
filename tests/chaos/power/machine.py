"""A machine of the test: a disk that forgets what was not synced, a clock, a boot id, and one process at a time."""

import os
import random
import signal
import struct
import subprocess
import time
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

BIN = Path(os.environ.get("BIN") or Path(__file__).resolve().parents[3] / "build/release/bin").resolve()
CUTFS, STEPPED_CLOCK = BIN / "cutfs", BIN / "stepped_clock.so"
# Of the unsynced sectors, the percentages that a cut keeps and drops. The others are left as at some moment between.
SURVIVAL = [(0, 100), (0, 100), (30, 30), (50, 50), (10, 80), (80, 10), (0, 0), (100, 0)]
# Keeps a mount namespace in which a file stands for the kernel's boot id, until its standard input is closed.
HOLDS_NAMESPACE = ["unshare", "--mount", "sh", "-c", 'mount -n --bind "$0" /proc/sys/kernel/random/boot_id && echo && read -r _']


def poll[T](condition: Callable[[], T], limit_s: float, pause_s: float = 0.1) -> T:
    """Returns the first true value of the condition, or its last value when the time is up."""
    give_up = time.monotonic() + limit_s
    while not (value := condition()) and time.monotonic() < give_up:
        time.sleep(pause_s)
    return value


def flip_bit(path: Path, offset: int) -> None:
    with path.open("r+b", buffering=0) as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 1]))
        os.fsync(file.fileno())


class DiskState(NamedTuple):
    power: str
    used_bytes: int
    sectors_lost: int
    names_lost: int


class Disk:
    """A mounted cutfs; cutfs/main.c lists its commands. Whoever touches its files while the power is off waits."""

    def __init__(self, path: Path, size: int) -> None:
        self.path = path
        path.mkdir()
        with open(f"{path}.log", "ab") as log:
            self.process = subprocess.Popen(
                [CUTFS, path, str(size)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True
            )
        self.tell("state")

    def tell(self, command: str) -> DiskState:
        assert self.process.stdin and self.process.stdout
        print(command, file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline().split()
        if not answer:
            raise RuntimeError(f"cutfs has ended: see {self.path}.log")
        return DiskState(answer[0], *map(int, answer[1:]))

    def is_off(self) -> bool:
        return self.tell("state").power == "off"

    def cut(self, rng: random.Random, survival: tuple[int, int] | None = None) -> None:
        keep, drop = survival or rng.choice(SURVIVAL)
        self.tell(f"cut {rng.getrandbits(60)} {rng.choice([512, 4096])} {keep} {drop}")

    def close(self) -> None:
        self.process.communicate()
        self.path.rmdir()


class Machine:
    def __init__(self, root: Path, name: str, disk_bytes: int, server: list[str | Path] | None = None) -> None:
        self.name, self.server = name, server or []
        self.disk = Disk(root / f"{name}-disk", disk_bytes)
        self.log, self.boot_id, self.clock = root / f"{name}.log", root / f"{name}.boot-id", root / f"{name}.clock"
        self.process: subprocess.Popen[bytes] | None = None
        self.namespace: subprocess.Popen[bytes] | None = None
        self.output_begin = 0
        self.clock.touch()
        self.log.touch()
        self.set_clock(0)
        self.boot()

    def note(self, text: str) -> None:
        with self.log.open("a") as log:
            print(f"---- {time.strftime('%H:%M:%S', time.gmtime())} {text}", file=log)

    def set_clock(self, offset_s: int) -> None:
        with self.clock.open("r+b") as clock:  # in place, because running processes have mapped it
            clock.write(struct.pack("q", offset_s))

    def boot(self) -> None:
        self.boot_id.write_text(f"{uuid.uuid4()}\n")
        self.disk.tell("on")

    def enter(self) -> list[str]:
        """Returns the command that runs another one on this machine. The namespace is made at its first use, so that it
        has the disks of all machines."""
        if not self.namespace:
            self.namespace = subprocess.Popen([*HOLDS_NAMESPACE, self.boot_id], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            if not (self.namespace.stdout and self.namespace.stdout.readline()):
                raise RuntimeError(f"{self.name} cannot get a boot id of its own")
        clock = [f"LD_PRELOAD={STEPPED_CLOCK}", f"CLOCK_OFFSET_FILE={self.clock}"]
        clock.append(f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0")
        return ["nsenter", "--mount", f"--target={self.namespace.pid}", "env", *clock]

    def run(self, command: list[str | Path]) -> None:
        assert not self.process
        self.note(" ".join(map(str, command)))
        with self.log.open("ab") as log:
            self.output_begin = log.tell()
            self.process = subprocess.Popen(
                [*self.enter(), *command], stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0
            )

    def start(self) -> None:
        if not self.process:
            self.run(self.server)

    def status(self) -> int | None:
        """The exit status of a process that has ended by itself."""
        return self.process.poll() if self.process else None

    def output(self) -> str:
        """What the last process has printed."""
        with self.log.open("rb") as log:
            log.seek(self.output_begin)
            return log.read().decode(errors="replace")

    def last_words(self) -> str:
        return " | ".join(self.output().splitlines()[-3:])

    def signal(self, number: int) -> None:
        """Signals the process, and its children if it is a shell."""
        if self.process and self.status() is None:
            os.killpg(self.process.pid, number)

    def reap(self) -> None:
        """The disk must answer requests, or a killed process cannot end."""
        if self.process:
            self.process.wait()
            self.process = None

    def kill(self) -> None:
        """Ends the process. The disk loses nothing."""
        self.signal(signal.SIGKILL)
        self.disk.tell("on")
        self.reap()

    def replace_disk(self) -> None:
        self.kill()
        self.note("the disk is replaced by an empty one")
        self.disk.tell("wipe")
        self.boot()

    def close(self) -> None:
        if self.namespace:
            self.namespace.communicate()
        self.disk.close()
