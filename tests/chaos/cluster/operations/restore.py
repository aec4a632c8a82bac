"""Backups, restores and drills. A backup is a copy from mqadmin, or a moment in the archive."""

import time
from contextlib import closing
from typing import NamedTuple

from manners import DONE
from model.commands import check_read_back
from model.health import check_backup
from model.messages import Loss, check_readable
from model.state import HOUR, READ, ROLE, TOPICS, USERS, seconds
from observer import Observer
from servers import DRILL_NAMESERVER, nameserver_list, peers

from .table import UNSOUND_ARCHIVE, Procedure

ACCOUNTS = ("User", "Role")
WINDOW_S = 20 * HOUR  # It is safely inside the archive's restore window.
GRACE_S = 70 * HOUR  # It is safely inside the time for which a restored archive expires nothing.


class Backup(NamedTuple):
    options: str  # For mqrecover restore.
    numbers: set  # The messages that were readable in the cluster when it began.


def take_backup(run, group, source):
    numbers = run.ledger.readable()
    if source == "archive":
        run.await_archive(group)  # No entry before the archive's first snapshot can be restored.
        entry, origin = run.await_archive(group), run.wait(lambda: run.observer.figures(group), "figures")["archiveOrigin"]
        return Backup(f"--from {run.servers.archive.access['archiveUrl']} --origin {origin} --until-entry {entry}", numbers)
    folder = f"backup-{group}-{run.step_number}"
    run.insist(f"mqadmin backup -g {group} -o {folder}")
    return Backup(f"-i {folder}", numbers)


def sources(state):
    return ("copy",) if state.where(lambda group: not group.has_archive) else ("copy", "archive", "archive")


def change_history(state, groups):
    """Old definitions meet newer ones, and either may win. Revocations stay if a running group remembers them."""
    for name in (*(f"Topic:{t}" for t in TOPICS), *(f"Quota:Topic:{t}" for t in TOPICS), "Group:puller", "Group:spare"):
        state.definitions.let_drift(state.groups, name)
    if set(state.current()) <= set(groups):
        for name in ROLE, *(f"User:{user}" for user in USERS):
            state.definitions.let_drift(state.groups, name)
    state.definitions.forget(groups, "Broker:settings")
    state.flags |= {"historyChanged", "timers"}
    state.deletions.clear()
    state.disks.clear()
    state.note_start(groups)


class BackUp(Procedure):
    """All groups are backed up in turn, with a pause after each."""

    also_runs = ("mqadmin backup",)
    excludes, weight = ("groupDown", "wrongFile", "retiring", *UNSOUND_ARCHIVE), 1.5

    @staticmethod
    def choices(state):
        return {"source": sources(state), "order": ("forward", "backward"), "pause": ("0m", "20m")}

    def perform(self, run):
        for group in sorted(run.state.groups, reverse=self.order == "backward"):
            run.backups[group] = take_backup(run, group, self.source)
            if seconds(self.pause):
                run.pass_time(seconds(self.pause))
        return DONE

    def effect(self, state):
        BackUpCluster.effect(self, state)
        state.now_s += len(state.groups) * seconds(self.pause)


class BackUpCluster(Procedure):
    command = "mqadmin backup -c {cluster} -o {folder}"
    new_options = ("mqadmin backup --clusterName",)
    excludes, refused_under, manners = ("wrongFile", "retiring", *UNSOUND_ARCHIVE), ("groupDown",), ("previewed", "twice")

    def perform(self, run):
        numbers, folder = run.ledger.readable(), f"backup-{run.step_number}"
        if result := self.operate(run, folder=folder):
            run.backups = {group: Backup(f"-i {folder}/{group}", numbers) for group in run.state.groups}
        return result

    def effect(self, state):
        state.backups = {group: (state.now_s, state.definitions.of(group)) for group in state.groups}


class Restore(Procedure):
    command = "mqrecover restore -c {file} {backup} --peers {peers} -D logMaxBytes=0 --wait 1 --yes"
    excludes, manners, weight = ("wrongFile", "wrongClock", *UNSOUND_ARCHIVE), ("interrupted",), 1.5

    @staticmethod
    def choices(state):
        return {"groups": ["all", "all", *state.groups], "stop": ("together", "inTurn")}

    def is_possible(self, state):
        return all(group in state.backups and state.now_s - state.backups[group][0] < WINDOW_S
                   for group in state.targets(self.groups))

    def perform(self, run):
        groups = run.state.targets(self.groups)
        for group in groups if self.stop == "together" else ():
            run.kill(group)
        for group in groups:
            run.kill(group)
            voters, backup = run.state.groups[group].voters, run.backups[group].options
            for name in voters:
                self.complete(run, file=run.servers[name].settings_file(), backup=backup, peers=peers(*voters))
            for name in voters:
                run.servers[name].start()
            run.await_replicas(group)
        return DONE

    def account(self, run, result):
        groups = run.state.targets(self.groups)
        for group in groups:
            run.ledger.excuse(Loss.RESTORED, group=group, spared=run.backups[group].numbers)
        if groups == list(run.state.groups):
            has_grace = not run.state.where(lambda group: not group.has_archive)
            for number in set.intersection(*(run.backups[group].numbers for group in groups)):
                run.ledger.bring_back(number, run.state.consumers(), run.servers.now_s() + GRACE_S * has_grace)

    def effect(self, state):
        self.go_back(state, {name: state.backups[name][1] for name in state.targets(self.groups)})
        for name in state.targets(self.groups):
            state.groups[name].standbys, state.groups[name].superseded = [], []

    @staticmethod
    def go_back(state, earlier):
        """`earlier` has the definitions to which each group returns."""
        for name, definitions in earlier.items():
            state.stopped -= set(state.replicas(name))
            users = {key: value for key, value in state.definitions.of(name).items() if key[1].startswith(ACCOUNTS)}
            others = {key: value for key, value in definitions.items() if not key[1].startswith(ACCOUNTS)}
            state.definitions.replace(name, users | others)
        change_history(state, list(earlier))


class Drill(Procedure):
    """A copy of a group is restored beside the cluster, with a nameserver of its own."""

    command = "mqrecover restore -c {file} {backup} --peers {peers} -D logMaxBytes=0 --wait 1 --yes"
    excludes, has_traffic = ("wrongFile", "wrongClock", *UNSOUND_ARCHIVE), False

    @staticmethod
    def choices(state):
        return {"group": state.running(), "source": sources(state)}

    def restore_copy(self, run, options):
        copy = run.servers.new_replica("m50", ["m50"], run.state.groups[self.group].has_archive, brokerName=self.group,
                                       namesrvAddr=nameserver_list([DRILL_NAMESERVER]))
        copy.wipe()
        return copy, self.operate(run, file=copy.settings_file(), backup=options, peers=peers(copy.name))

    def restore(self, run):
        copy, result = self.restore_copy(run, take_backup(run, self.group, self.source).options)
        run.report(check_backup(bool(result), result.output))
        return copy, result

    def perform(self, run):
        copy, result = self.restore(run)
        if result:
            nameserver = run.servers.nameservers[DRILL_NAMESERVER]
            earlier = str(run.servers.archive.objects(f"/{self.group}/"))
            nameserver.start()
            copy.start()
            with closing(Observer(run.servers, [DRILL_NAMESERVER])) as observer:
                run.eventually(lambda: self.check_copy(run, observer))
                origin = self.await_own_origin(run, observer, earlier)
            copy.wipe()
            nameserver.wipe()
            run.servers.archive.delete_origin(self.group, origin)
        return result

    def await_own_origin(self, run, observer, earlier):
        """At first the copy reports the original's origin, which is among the `earlier` names and must not be deleted."""
        def own_origin():
            origin = observer.figures("m")["archiveOrigin"]
            return origin not in earlier and origin

        return run.wait(own_origin, "the copy has its own origin") if run.state.groups[self.group].has_archive else None

    def check_copy(self, run, observer):
        """A static topic needs the other groups, so only ordinary ones are read."""
        if self.group not in observer.registered(DRILL_NAMESERVER):
            return check_read_back("groups at the drill's nameserver", [], [self.group])
        topics = [topic for topic in run.state.ordinary_topics() if (run.state.setting(self.group, topic, "perm") or 0) & READ]
        expected = {m.number for topic in topics for m in run.ledger.select(topic)
                    if m.must_be_readable() and m.is_ordered and m.groups == {self.group}}
        return check_readable(run.ledger, expected, *observer.read(topics, run.ledger))


class RestoreInWrongZone(Drill):
    """The operator types the time of a zone that is eight hours ahead."""

    needs, weight, is_mistake = ("archive",), 0.5, True

    @staticmethod
    def choices(state):
        return {"group": [name for name in state.running() if state.groups[name].has_archive]}

    def perform(self, run):
        options = take_backup(run, self.group, "archive").options.partition(" --until-entry")[0]
        moment = time.strftime("%F %T", time.gmtime(run.servers.now_s() + 8 * HOUR))
        return self.restore_copy(run, f"{options} --until '{moment}'")[1]

    def account(self, run, result):
        run.report(check_read_back("a restore of a moment in the future succeeds", bool(result), False))
