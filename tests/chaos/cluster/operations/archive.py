"""Turning the archive on, its keys and origins, and restoring one topic from it."""

import os
import shutil
from contextlib import suppress
from pathlib import Path

from closed import write_secretly
from manners import DONE, Outcome, Result
from model.messages import Asked
from model.state import seconds

from .replicas import RollingRestart
from .restore import WINDOW_S
from .table import UNSOUND_ARCHIVE, Operation, Procedure


def archiving(state):
    return [name for name in state.running() if state.groups[name].has_archive]


def copy_new_files(source, target):
    """It does what `rclone copy --ignore-existing` does, while brokers write and delete."""
    for folder, _, names in os.walk(source):
        copy = target / Path(folder).relative_to(source)
        copy.mkdir(parents=True, exist_ok=True)
        for name in names:
            with suppress(FileExistsError, FileNotFoundError):
                os.link(Path(folder, name), copy / name)


class EnableArchive(RollingRestart):
    also_runs = ("setting archiveUrl",)
    suits_old_release, weight = False, 2
    excludes = ("bucketFails",)  # With a bucket, all groups archive from the start.

    @staticmethod
    def choices(state):
        return {"group": [name for name in state.whole() if not state.groups[name].has_archive]}

    def reconfigure(self, run, server):
        server.settings |= run.servers.archive.settings()

    def effect(self, state):
        state.groups[self.group].has_archive = True
        state.backups.pop(self.group, None)


class MoveArchive(Procedure):
    """The manual's move to another store, here from one directory to another."""

    needs, excludes = ("archive",), ("groupDown", "replicaDown", "wrongFile", "neighbour", "visitor", *UNSOUND_ARCHIVE)

    def is_possible(self, state):
        return state.shape.archive != "bucket" and state.whole() == list(state.groups)

    def perform(self, run):
        archive = run.servers.archive
        old, new = archive.folder, run.servers.root / f"archive-{run.step_number}"
        archive.access["archiveUrl"] = f"file://{new}"
        for group in archiving(run.state):
            run.await_archive(group)
            leader = run.leader(group)
            for server in sorted(run.servers.of(group), key=lambda server, last=leader: server is last):
                copy_new_files(old, new)
                server.stop()
                server.settings |= archive.settings()
                server.start()
                run.await_replicas(group)
        copy_new_files(old, new)
        archive.folder = new
        shutil.rmtree(old)
        return DONE

    def effect(self, state):
        state.forget_backups()  # They name the old place.


class RotateKey(Procedure):
    also_runs = ("setting archiveKeyFile",)
    needs, excludes = ("archive",), ("groupDown", "wrongFile", *UNSOUND_ARCHIVE)

    def is_possible(self, state):
        return "encrypted" in state.features

    def perform(self, run):
        path = run.servers.archive.access["archiveKeyFile"]
        old, new = Path(path).read_text(), os.urandom(32).hex() + "\n"
        for interval_ms, keys in enumerate((old + new, new + old, new), start=401):
            write_secretly(path, keys)
            for group in archiving(run.state):
                # A change of a setting gives the leader an entry to upload, even if the group takes no sends.
                run.insist(f"mqadmin updateBrokerConfig -b {run.address(group)} -k cleanResourceInterval -v {interval_ms}")
                run.await_archive(group)
        return DONE


class AdoptArchive(Operation):
    command = "mqadmin updateBrokerConfig {target} -k archiveAdopt -v {origin}"
    also_runs = ("setting archiveAdopt",)
    needs, excludes = ("archive",), ("wrongFile",)

    @staticmethod
    def choices(state):
        return {"on": archiving(state) if state.flags & {"historyChanged", "storeCopied"} else ()}

    def words(self, run):
        return {"origin": run.wait(lambda: run.observer.figures(self.on), "figures")["archiveOrigin"]}


class RestoreTopic(Procedure):
    """It runs for each group that had the topic, and again for those whose messages were held back."""

    command = "mqrecover restore-topic -c {file} --topic {topic} --yes {more}"
    needs, excludes = ("archive",), ("groupDown", "wrongFile", *UNSOUND_ARCHIVE)
    manners, weight = ("interrupted", "twice"), 3

    @staticmethod
    def choices(state):
        return {"topic": [topic for topic, (at_s, groups) in state.deletions.items()
                          if state.now_s - at_s < WINDOW_S and set(groups) <= set(archiving(state))]}

    def restore(self, run, file, more):
        return run.trust_clocks_if_asked(lambda trust: self.operate(run, file=file, more=f"{more} {trust}"), "--trust-clocks")

    def perform(self, run):
        groups = run.state.deletions[self.topic][1]
        for group in groups:
            run.await_archive(group)
        files = [run.servers.of(group)[0].settings_file() for group in groups]
        for more in "", "", "--others-done", "--others-done":
            results = {file: self.restore(run, file, more) for file in files}
            files = [file for file in files if not results[file]]
            if any("wait until they are due" in results[file].output for file in files):
                run.pass_time(seconds("20m"))
        return Result(Outcome.PARTIAL) if files else DONE

    def account(self, run, result):
        for message in run.ledger.select(self.topic):
            if Asked.DELETED in message.excuses:
                run.ledger.excuse_by_clocks(message)
        for number in run.deleted[self.topic] if result else ():
            message = run.ledger.messages[number]
            message.excuses.discard(Asked.DELETED)
            message.groups, message.is_ordered = set(run.state.groups), False
            message.queue = message.layout = None

    def effect(self, state):
        _, groups = state.deletions.pop(self.topic)
        state.definitions.put(groups, f"Topic:{self.topic}", {"exists": True})
        state.definitions.let_drift(state.groups, f"Topic:{self.topic}")
        state.forget_backups()  # The ledger does not tell a copy from its original.
