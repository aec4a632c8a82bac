"""What happens to a cluster meanwhile, and how each fault ends. The rows have the same form as operations."""

import math
import re
from contextlib import suppress

from manners import DONE, Outcome, Result
from model.state import DAY, NAMESERVERS, seconds
from operations.replicas import replicated_voters
from operations.table import Procedure

BUCKET_FAULTS = ("away", "throttle", "proxy_page", "blank_page", "dropped_upload", "spoiled_upload", "wrong_range", "lost_answer")


class StopNameserver(Procedure):
    excludes = ("nameserverDown",)

    @staticmethod
    def choices(state):
        return {"number": NAMESERVERS}

    def perform(self, run):
        run.servers.nameservers[self.number].kill()
        return DONE

    def effect(self, state):
        state.stopped_nameservers.add(self.number)


class RestartNameservers(Procedure):
    @staticmethod
    def choices(state):
        return {"which": ("first", "both"), "disk": ("kept", "wiped")}

    def is_possible(self, state):
        return not state.is_undefended()

    def numbers(self, state):
        return {"first": {0}, "both": set(NAMESERVERS), "stopped": set(state.stopped_nameservers)}[self.which]

    def perform(self, run):
        for server in (run.servers.nameservers[number] for number in self.numbers(run.state)):
            server.kill()
            if self.disk == "wiped":
                server.wipe()
            server.start()
        return DONE

    def effect(self, state):
        state.stopped_nameservers -= self.numbers(state)
        state.flags.add("freshNameserver")


class StartNameserver(RestartNameservers):
    needs, heals = ("nameserverDown",), True

    @staticmethod
    def choices(state):
        return {"which": ("stopped",), "disk": ("kept",)}


class FailBucket(Procedure):
    needs, excludes, weight = ("archive",), ("bucketFails",), 2

    @staticmethod
    def choices(state):
        return {"how": BUCKET_FAULTS if state.shape.archive == "bucket" else ()}

    def perform(self, run):
        if self.how == "away":
            run.servers.archive.bucket.outage = True
        else:
            run.servers.archive.bucket.inject(self.how, times=math.inf)
        run.dwell()
        return DONE

    def effect(self, state):
        state.flags.add("bucketFails")


class HealBucket(Procedure):
    needs, heals = ("bucketFails",), True

    def perform(self, run):
        bucket = run.servers.archive.bucket
        bucket.faults, bucket.outage = [], False
        return DONE

    def effect(self, state):
        state.flags.remove("bucketFails")


class LoseObject(Procedure):
    """The object comes back only if doctor asks for it."""

    needs, excludes = ("archive",), ("wrongFile", "bucketFails")

    @staticmethod
    def choices(state):
        return {"group": [name for name in state.running() if state.groups[name].has_archive],
                "folder": ("log", "data", "snapshots", "state", *(("keys",) if "encrypted" in state.features else ()))}

    def perform(self, run):
        origin = run.wait(lambda: run.observer.figures(self.group), "figures")["archiveOrigin"]
        paths = run.servers.archive.objects(f"/{self.group}/{origin}/{self.folder}/")
        paths = [path for path in paths if "f" * 16 not in path.name]  # No restore needs the version guard.
        for path in paths[len(paths) // 2:]:
            with suppress(FileNotFoundError):  # The leader has just deleted it.
                run.servers.archive.lost[path] = path.read_bytes()
                path.unlink()
                run.servers.note(f"lost {path}")
                return DONE
        return Result(Outcome.REFUSED, "there is no such object yet")

    def effect(self, state):
        state.flags.add("objectLost")
        state.forget_backups()  # A repair makes the present restorable again, but not each earlier moment.


class StepClock(Procedure):
    """With access control, clocks must agree within 15 minutes."""

    @staticmethod
    def choices(state):
        return {"group": list(state.groups), "by": ("+5m", "-5m") if "acl" in state.features else ("+365d", "+3h", "-3h", "-40d")}

    def perform(self, run):
        for replica in run.servers.replicas:
            if replica[0] == self.group:
                run.servers.set_clock(replica, seconds(self.by))
        run.dwell()
        return DONE

    def account(self, run, result):
        for message in run.ledger.messages:
            message.has_wrong_clock |= message.step == run.step_number and not self.heals

    def effect(self, state):
        state.groups[self.group].has_wrong_clock = seconds(self.by) != 0
        state.groups[self.group].was_ahead |= seconds(self.by) > 0


class CorrectClock(StepClock):
    heals = True

    @staticmethod
    def choices(state):
        return {"group": state.where(lambda group: group.has_wrong_clock), "by": ("0m",)}


def without_contact(run):
    """The groups whose logs last said that a member is silent. A group needs about a second to notice a member's return."""
    for name, group in run.state.groups.items():
        logs = "".join(run.servers[voter].log.read_text(errors="replace") for voter in group.voters)
        changes = sorted(re.findall(r"(?m)^(\S+) INFO +contact with a member has changed member=(\S+) answers=(\d)", logs))
        if "0" in {member: answers for _, member, answers in changes if member in run.state.groups}.values():
            yield name


class StopGroup(Procedure):
    """Its voters are killed. Its standbys are in another site, and run on."""

    weight = 3
    cut_off = frozenset()

    @staticmethod
    def choices(state):
        return {"group": state.running()}

    def victims(self, state):
        return state.groups[self.group].voters

    def perform(self, run):
        self.cut_off = set(without_contact(run))  # A return that is logged after this may not be committed.
        run.await_replicas(self.victims(run.state)[0][0])
        for name in self.victims(run.state):
            run.servers[name].kill()
        self.cut_off.update(without_contact(run))
        return DONE

    def effect(self, state):
        for name in {replica[0] for replica in self.victims(state)}:
            state.groups[name].was_cut_off = bool(state.down()) or name in self.cut_off
        state.stopped.update(self.victims(state))


class StopReplica(StopGroup):
    weight = 2

    @staticmethod
    def choices(state):
        return {"replica": replicated_voters(state) + [name for group in state.whole() for name in state.groups[group].standbys]}

    def victims(self, state):
        return [self.replica]


class StopSite(StopGroup):
    needs, excludes, weight = ("severalGroups",), ("groupDown",), 0.5

    @staticmethod
    def choices(state):
        return {}

    def victims(self, state):
        return [voter for group in state.groups.values() for voter in group.voters]


class StartGroup(Procedure):
    """All its replicas run again, with their right settings."""

    heals = True

    @staticmethod
    def choices(state):
        return {"group": sorted({replica[0] for replica in state.stopped | state.misconfigured})}

    def perform(self, run):
        for name in run.state.replicas(self.group):
            if name in run.state.misconfigured:
                run.servers[name].kill()
            run.servers[name].start()
        run.await_replicas(self.group)
        return DONE

    def effect(self, state):
        returning = set(state.down()) & {self.group}
        state.stopped -= set(state.replicas(self.group))
        state.misconfigured -= set(state.replicas(self.group))
        state.note_start(returning)


class KillLeader(Procedure):
    """It is started again at once."""

    suits_old_release = True

    @staticmethod
    def choices(state):
        return {"group": state.whole()}

    def perform(self, run):
        leader = run.leader(self.group)
        leader.kill()
        leader.start()
        run.await_replicas(self.group)
        return DONE


class PassTime(Procedure):
    weight, has_traffic = 3, False

    @staticmethod
    def choices(state):
        return {"span": ("20m", "3h", "2d", "40d")}

    def is_possible(self, state):
        return seconds(self.span) < DAY or not state.is_undefended()

    def perform(self, run):
        run.pass_time(seconds(self.span))
        return DONE

    def account(self, run, result):
        """A reader without offsets expires after three days of silence, which two spans can add up to."""
        for topic in run.state.topics() if seconds(self.span) > DAY and run.servers.passed_s >= 3 * DAY else ():
            run.ledger.release("broadcaster", topic)
            run.queues_added_under_broadcaster.clear()

    def effect(self, state):
        state.now_s += seconds(self.span)
        if not state.down() and "wrongClock" not in state.conditions():
            state.flags.discard("timers")


class AwaitTimers(PassTime):
    needs, heals, weight = ("timers",), True, 1

    @staticmethod
    def choices(state):
        return {"span": ("20m",)}
