"""The steps that run the operating commands, interrupt them, run them again, and tell the ledger what they have announced."""

import random
import re
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from cluster import GROUP, NAMESRV, RECOVERY_S, Cluster, Stuck
from ledger import AllowedLoss, Failure
from load import Load
from machine import BIN, Machine, flip_bit, poll

# The operator who redirects a backup into a file has to sync that file.
INTO_FILE = ["sh", "-c", '"$@" >"$0" && sync "$0" "${0%/*}"']
FROM_FILE = ["sh", "-c", 'exec "$@" <"$0"']
BACKUP_ATTEMPTS = 5  # an election makes one fail, and so does a route that is out of date
INTERRUPTIONS = [None, None, "kill", "cut", "cut"]


class CommandFailed(Failure):
    """An operating command has not done what it is for."""


@dataclass
class Backup:
    path: Path
    began_at: float


class Operator:
    def __init__(self, cluster: Cluster, load: Load) -> None:
        self.cluster, self.load = cluster, load
        self.backup: Backup | None = None
        self.rng = random.Random()

    def perform(self, kind: str, rng: random.Random) -> None:
        self.rng = rng
        {
            "backup to a path": lambda: self.make_backup(as_stream=False),
            "backup to a stream": lambda: self.make_backup(as_stream=True),
            "verifyBackup": self.verify_backup,
            "restore": self.restore_from_archive if self.cluster.profile.archives else self.restore,
            "rejoin": self.rejoin,
            "force-quorum": self.force_quorum,
        }[kind]()

    # ---- running a command ----

    def finish(self, machine: Machine) -> int | None:
        """Waits for the machine's command. Returns its exit status, or None if the disk's power has gone off before."""
        if not poll(lambda: machine.status() is not None or machine.disk.is_off(), RECOVERY_S, 0.03):
            raise CommandFailed(f"a command on {machine.name} has not ended within {RECOVERY_S} s: {machine.last_words()}")
        status = machine.status()
        if status is not None:
            machine.kill()
        return status

    def interrupt(self, machine: Machine, command: list[str | Path], most_changes: int) -> bool:
        """Perhaps starts the command, and kills it or cuts its power midway. True if it has succeeded before that."""
        how, changes = self.rng.choice(INTERRUPTIONS), self.rng.randrange(self.rng.randint(1, most_changes))
        if not how:
            return False
        machine.disk.tell(f"arm {changes}")
        machine.run(command)
        if (status := self.finish(machine)) is not None:
            return status == 0
        self.cluster.counts[f"commands interrupted by a {how}"] += 1
        if how == "cut":
            self.cluster.cut([machine], self.rng)
        else:
            machine.note("killed")
            machine.kill()
        return False

    def run(self, machine: Machine, command: list[str | Path], attempts: int = 1) -> bool:
        """Returns False if the command finds the complete backup of an interrupted attempt, which it leaves alone."""
        for attempt in range(attempts):
            time.sleep(attempt)
            machine.run(command)
            if (status := self.finish(machine)) == 0:
                return True
            if "holds a backup already" in machine.output():
                return False
        words = " ".join(map(str, command))
        raise CommandFailed(f"{words} on {machine.name} has ended with status {status}: {machine.last_words()}")

    def run_despite_faults(self, machine: Machine, command: list[str | Path], most_changes: int, attempts: int = 1) -> None:
        """A command that has succeeded has to have made its work durable, so power may fail right after it, too."""
        cut_afterwards = self.rng.random() < 0.5
        succeeded = self.interrupt(machine, command, most_changes) or self.run(machine, command, attempts)
        if succeeded and cut_afterwards:
            self.cluster.cut([machine], self.rng)

    def mqrecover(self, replica: Machine, *arguments: str | Path) -> list[str | Path]:
        return [BIN / "mqrecover", *arguments, "-c", replica.server[-1], "--wait", "1", "--yes"]

    # ---- backups ----

    def make_backup(self, as_stream: bool) -> Backup:
        cluster, vault, source = self.cluster, self.cluster.vault, self.rng.choice(self.cluster.replicas)
        vault.replace_disk()
        path = vault.disk.path / ("backup.tar" if as_stream else "backup")
        by_address = self.rng.random() < 0.5
        where = ["-b", f"127.0.0.1:{cluster.port(source)}"] if by_address else ["-n", NAMESRV, "-g", GROUP]
        command = [*cluster.admin, "backup", *where, "-o", "-" if as_stream else path]
        command = [*INTO_FILE, path, *command] if as_stream else command
        # An attempt that is interrupted at its very end leaves a complete backup, so the first attempt counts.
        self.backup = Backup(path, time.monotonic())
        if not (by_address and self.rng.random() < 0.5 and self.cut_source(source, command)):
            self.run_despite_faults(vault, command, 60, BACKUP_ATTEMPTS)
        self.run(vault, [*cluster.admin, "verifyBackup", "-i", path])
        return self.backup

    def cut_source(self, source: Machine, command: list[str | Path]) -> bool:
        """Cuts the power of the replica while it makes the backup. True if the backup has succeeded nevertheless."""
        vault = self.cluster.vault
        source.disk.tell(f"arm {self.rng.randrange(40)} export")
        vault.run(command)
        poll(lambda: source.disk.is_off() or vault.status() is not None, RECOVERY_S, 0.03)
        self.cluster.cut([source], self.rng)
        self.cluster.recover()
        status = self.finish(vault)
        self.cluster.counts["commands interrupted by a cut"] += status != 0
        return status == 0

    def latest_backup(self) -> Backup:
        as_stream = self.rng.random() < 0.5
        return self.backup or self.make_backup(as_stream)

    def verify_backup(self) -> None:
        """The backup passes, and fails while one bit in it is changed."""
        vault, path = self.cluster.vault, self.latest_backup().path
        command = [*self.cluster.admin, "verifyBackup", "-i", path]
        self.run(vault, [*FROM_FILE, path, *command[:-1], "-"] if path.is_file() else command)
        damaged = path if path.is_file() else min(path.glob("log/*.seg"))
        # The header of a segment is covered by its checksum, whatever else the file holds.
        place = re.search(rb"\.seg\0", path.read_bytes()) if path.is_file() else None
        offset = (place.start() // 512 + 1) * 512 + 8 if place else 8
        flip_bit(damaged, offset)
        vault.run(command)
        if self.finish(vault) == 0:
            raise CommandFailed(f"verifyBackup accepts {path}, though a bit at {offset} of {damaged.name} has changed")
        flip_bit(damaged, offset)

    def restore(self) -> None:
        """Everything that was acknowledged before the backup began has to be there afterwards."""
        cluster, backup = self.cluster, self.latest_backup()
        for replica in cluster.replicas:
            replica.kill()
        cluster.ledger.allowed.append(AllowedLoss(time.monotonic(), backup.began_at))
        # Retention lags behind the load, so a backup can be longer than logMaxBytes. mqrecover then wants consent.
        files = [backup.path] if backup.path.is_file() else backup.path.rglob("*")
        consent = ["--force"] if sum(file.stat().st_size for file in files) > cluster.profile.log_bytes else []
        for replica in self.rng.sample(cluster.replicas, 3):
            if self.rng.random() < 0.3:
                replica.replace_disk()
            if self.rng.random() < 0.5 and backup.path.is_file():
                # Where the disk cannot hold both logs, a stream needs consent too, since it is not verified in advance.
                restore = self.mqrecover(replica, "restore", "-i", "-", "--delete-first", *consent)
                command = [*FROM_FILE, backup.path, *restore]
            else:
                command = self.mqrecover(replica, "restore", "-i", backup.path, *consent)
            self.run_despite_faults(replica, command, 100)

    def restore_from_archive(self) -> None:
        """Everything that was acknowledged before the leader said that the archive has all must be there afterwards."""
        cluster = self.cluster
        with self.load.paused():
            cluster.adopt_archive()
        self.load.pour(2 * cluster.profile.log_bytes)
        with self.load.paused():
            complete_at = time.monotonic()
            if not (origin := poll(cluster.archive_origin, RECOVERY_S)):
                raise Stuck(f"the archive is not complete within {RECOVERY_S} s")
        self.load.await_acknowledgements(self.load.strict, self.rng.randrange(6))
        cluster.cut(cluster.replicas, self.rng)
        cluster.ledger.allowed.append(AllowedLoss(time.monotonic(), complete_at))
        keys = cluster.root / "archive.keys"
        self.run(cluster.vault, [*cluster.admin, "verifyBackup", "-i", cluster.archive_url, "-k", keys])
        for replica in self.rng.sample(cluster.replicas, 3):
            replica.replace_disk()
            command = self.mqrecover(replica, "restore", "--from", cluster.archive_url, "--origin", origin)
            self.run_despite_faults(replica, command, 100)

    # ---- lost disks ----

    def rejoin(self) -> None:
        """Nothing may be lost."""
        replica, new_disk = self.rng.choice(self.cluster.replicas), self.rng.random() < 0.6
        replica.kill()
        self.cluster.leader()
        if new_disk:
            replica.replace_disk()
        self.run_despite_faults(replica, self.mqrecover(replica, "rejoin"), 30, attempts=1 if new_disk else 3)

    def force_quorum(self) -> None:
        """Two replicas are lost. The survivor may have been away, so that it lacks acknowledged messages."""
        cluster, survivor = self.cluster, self.rng.choice(self.cluster.replicas)
        had_all_before = cluster.ledger.synced_before
        if not poll(cluster.is_whole, RECOVERY_S):
            raise Stuck(f"the replicas do not keep up with the leader: {cluster.readiness()}")
        survivor.kill()
        if self.rng.random() < 0.5:
            self.load.await_acknowledgements(self.load.strict, 3)
        for replica in cluster.others(survivor):
            replica.kill()
        # The survivor has only just stopped, but the cluster's restore window is shorter than the steps of its clocks.
        window = ["-D", "archiveRestoreWindowMs=86400000"] if cluster.profile.archives else []
        self.run_despite_faults(survivor, self.mqrecover(survivor, "force-quorum", *window), 30)
        announced = re.search(r"log ends with entry (\d+)", survivor.output())
        if not announced:
            raise CommandFailed(f"force-quorum does not say what is lost: {survivor.last_words()}")
        log_end = end_of_entry(cluster.store(survivor.name), int(announced[1]))
        cluster.ledger.allowed.append(AllowedLoss(time.monotonic(), had_all_before, log_end))
        survivor.start()
        cluster.leader()
        for replica in cluster.others(survivor):
            if self.rng.random() < 0.6:
                replica.replace_disk()
            self.run_despite_faults(replica, self.mqrecover(replica, "rejoin"), 30, attempts=3)
            replica.start()


def end_of_entry(store: Path, index: int) -> int:
    """Returns a position in the log that lies behind the messages of this entry, and before those of the next."""
    command = [str(BIN / "logdump"), "--records", "--from", str(index), "--to", str(index), str(store)]
    dump = subprocess.run(command, capture_output=True, text=True, check=False)
    record = re.search(r"^record .* pos=(\d+) .* len=(\d+)", dump.stdout, re.M)
    if not record:
        raise CommandFailed(f"the log does not have the entry {index} that force-quorum has announced: {dump.stderr}")
    return int(record[1]) + int(record[2])
