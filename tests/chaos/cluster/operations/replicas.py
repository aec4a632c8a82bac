"""The replicas of one group: leadership, membership, rebuilds and upgrades."""

import os

from manners import DONE
from model.commands import check_read_back
from model.messages import Loss
from servers import BIN, peers

from .restore import change_history
from .table import UNSOUND_ARCHIVE, Operation, Procedure


def replicated_voters(state):
    return [voter for name in state.whole() if len(voters := state.groups[name].voters) > 2 for voter in voters]


def start_newcomer(run, group, is_standby=False):
    known = run.state.groups[group]
    name, zone = f"{group}{known.next_number}", run.servers[known.voters[0]].settings["zoneName"]
    if is_standby:
        zone = "west" if zone == "east" else "east"
    run.servers.new_replica(name, [name], known.has_archive, dLegerJoin="true", zoneName=zone).start()
    return peers(name)


def enlist(state, group, members):
    members.append(f"{group}{state.groups[group].next_number}")
    state.groups[group].next_number += 1


def check_members(run, group):
    known, rows = run.state.groups[group], run.observer.status(run.observer.leader(group))["members"]
    found = {group + row["id"][1:]: row["state"] for row in rows if row["state"] != "removed"}
    expected = dict.fromkeys(known.voters, "voter") | dict.fromkeys(known.standbys + known.superseded, "standby")
    return check_read_back("members", found, expected)


class TransferLeader(Operation):
    command = "mqadmin transferLeader -g {replica[0]} -t n{number}"
    suits_old_release = True

    @staticmethod
    def choices(state):
        return {"replica": [voter for group in state.groups.values() if len(group.voters) > 1 for voter in group.voters]}

    def words(self, run):
        return {"number": self.replica[1:], "id": int(self.replica[1:]) + 1}


class ElectMaster(TransferLeader):
    command = "mqadmin electMaster -g {replica[0]} -b {id}"


class AddReplica(Procedure):
    command = "mqadmin addReplica -g {group} -a {peer}"
    manners = ("interrupted", "twice")

    @staticmethod
    def choices(state):
        return {"group": [name for name in state.whole() if len(state.groups[name].voters) < 3]}

    def perform(self, run):
        return self.complete(run, peer=start_newcomer(run, self.group))

    def effect(self, state):
        enlist(state, self.group, state.groups[self.group].voters)

    def read_back(self, run):
        return check_members(run, self.group)


class RemoveReplica(Procedure):
    command = "mqadmin removeReplica -g {replica[0]} -r n{number}"
    manners = ("interrupted", "twice")

    @staticmethod
    def choices(state):
        return {"replica": [name for group in state.whole() for name in state.replicas(group)
                            if [name] != state.groups[group].voters]}

    def perform(self, run, **more):
        leaving = run.servers.replicas.pop(self.replica)
        self.complete(run, number=self.replica[1:], **more)
        leaving.wipe()
        return DONE

    def effect(self, state):
        group = state.groups[self.replica[0]]
        (group.voters if self.replica in group.voters else group.standbys).remove(self.replica)

    def read_back(self, run):
        return check_members(run, self.replica[0])


class ReplaceReplica(RemoveReplica):
    command = "mqadmin replaceReplica -g {replica[0]} -r n{number} -a {peer}"

    @staticmethod
    def choices(state):
        return {"replica": [voter for group in state.whole() for voter in state.groups[group].voters]}

    def perform(self, run):
        return super().perform(run, peer=start_newcomer(run, self.replica[0]))

    def effect(self, state):
        super().effect(state)
        enlist(state, self.replica[0], state.groups[self.replica[0]].voters)


class RebuildReplica(Procedure):
    command = "mqrecover rejoin -c {file} --yes"
    manners = ("interrupted", "twice")

    @staticmethod
    def choices(state):
        return {"replica": replicated_voters(state), "disk": ("kept", "wiped")}

    def perform(self, run):
        server = run.servers[self.replica]
        run.await_replicas(self.replica[0])
        server.kill()
        if self.disk == "wiped":
            server.wipe()
        self.complete(run, file=server.settings_file())
        run.servers.start_rejoined(server)
        run.await_replicas(self.replica[0])
        return DONE


class ForceQuorum(Procedure):
    """All other replicas of the group lose their disks."""

    command = "mqrecover force-quorum -c {file} --wait 1 --yes"
    excludes = UNSOUND_ARCHIVE

    @staticmethod
    def choices(state):
        return {"survivor": replicated_voters(state)}

    def perform(self, run):
        group, survivor = self.survivor[0], run.servers[self.survivor]
        self.replicated = run.await_replicas(group)
        others = [server for server in run.servers.of(group) if server is not survivor]
        for server in others:
            server.wipe()
        survivor.kill()
        os.utime(survivor.dir / "state/data.mdb", (run.servers.now_s(),) * 2)  # The clock shim does not reach file times.
        self.complete(run, file=survivor.settings_file())
        survivor.start()
        for server in others:
            run.insist(f"mqrecover rejoin -c {server.settings_file()} --wait 1 --yes")
            run.servers.start_rejoined(server)
        run.await_replicas(group)
        return DONE

    def account(self, run, result):
        run.ledger.excuse(Loss.DISKS, group=self.survivor[0], spared=self.replicated)

    def effect(self, state):
        change_history(state, [self.survivor[0]])

    def read_back(self, run):
        return check_members(run, self.survivor[0])


class DrainReplica(Procedure):
    command = "mqadmin drainReplica -b 127.0.0.1:{port}"
    manners = ("interrupted", "twice")

    @staticmethod
    def choices(state):
        return {"replica": replicated_voters(state), "then": ("restart", "cancel")}

    def perform(self, run):
        server = run.servers[self.replica]
        run.await_replicas(self.replica[0])
        self.complete(run, port=server.port)
        if self.then == "cancel":
            return run.insist(f"{self.command.format(port=server.port)} --cancel")
        server.stop()
        server.start()
        run.await_replicas(self.replica[0])
        return DONE


class RollingRestart(Procedure):
    suits_old_release = True

    @staticmethod
    def choices(state):
        return {"group": state.whole()}

    def reconfigure(self, run, server):
        """Changes a replica while it is stopped."""

    def perform(self, run):
        for server in run.servers.of(self.group):
            server.stop()
            self.reconfigure(run, server)
            server.start()
            run.await_replicas(self.group)
        return DONE


class Upgrade(RollingRestart):
    needs, heals, weight = ("oldRelease",), True, 10
    # No step that suits the last release brings these about.
    excludes = ("groupDown", "replicaDown", "nameserverDown", "freshNameserver", "wrongClock", "wrongFile", "retiring",
                "weeksOld", "queuesMoved", "historyChanged", "relay", *UNSOUND_ARCHIVE)

    @staticmethod
    def choices(state):
        return {"group": state.where(lambda group: group.is_old)}

    def reconfigure(self, run, server):
        server.program = BIN / "mqbroker"

    def effect(self, state):
        state.groups[self.group].is_old = False

    def read_back(self, run):
        if "oldRelease" not in run.state.conditions():
            waiting = [finding["seen"] for finding in run.observer.findings() if finding["check"] == "noCatalogue"]
            yield from check_read_back("groups without a catalogue", waiting, [])
            ids = {run.observer.status(run.observer.leader(group)).get("clusterId") for group in run.state.groups}
            yield from check_read_back(f"the groups have one id, of {ids}", len(ids) == 1 and "" not in ids, True)
