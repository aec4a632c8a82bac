"""The console's plans. Each has the precondition and the effect of the mqadmin command that it stands for."""

import json

from manners import Outcome, Result
from model.commands import ATTRIBUTES, check_read_back
from model.messages import Asked

from . import access, consumer_groups, messages, relays, replicas, scaling, settings, topics
from .table import Operation

OUTCOMES = {"done": Outcome.DONE, "unchanged": Outcome.DONE, "refused": Outcome.REFUSED}


def apply_plan(run, action, arguments, manner="plain"):
    """Returns the Result, and the plan's id."""
    api = run.wait(run.servers.console_session, "the console lets us in")
    answer = plan = api.post("/plans", {"action": action, "args": arguments}, want=None)
    outcome = Outcome.PREVIEWED if "id" in plan else Outcome.REFUSED
    if "id" in plan and manner != "previewed":
        path, body = f"/plans/{plan['id']}/apply", {"confirm": plan["confirm"] or ""}
        answer = api.post(path, body, want=None)
        outcome = OUTCOMES.get(answer.get("result", "refused"), Outcome.UNKNOWN)
        if outcome is Outcome.DONE and manner == "twice":
            run.report(check_read_back("a plan is applied again", "result" in api.post(path, body, want=None), False))
        if outcome is Outcome.DONE and "groupDown" in answer["warnings"]:
            outcome = Outcome.PARTIAL
    run.servers.note(f"console {action} {json.dumps(arguments)}\n{json.dumps(answer)}")
    return Result(outcome, json.dumps(plan.get("warnings", plan))), plan.get("id")


class Plan:
    """It passes a step's arguments on under the console's names. `more` adds others."""

    manners, heals, suits_old_release, also_runs = ("previewed", "twice"), False, False, ()

    def more(self, run):
        return {}

    def arguments(self, run):
        names = {"topic": "topic", "queues": "queues", "consumer": "group", "group": "broker", "on": "broker"}
        given = {names[key]: value for key, value in self.step.arguments.items() if key in names and value != "all"}
        return given | ({"discard": True} if self.step.arguments.get("discard") == "yes" else {}) | self.more(run)

    def operate(self, run):
        action = self.command.format_map(self.step.arguments).removeprefix("console ")
        result, self.plan_id = apply_plan(run, action, self.arguments(run), self.step.manner)
        return result


class ConsoleCreateTopic(Plan, topics.CreateTopic):
    command = "console createTopic"

    def more(self, run):
        return {"settings": {"readQueueNums": 2, "writeQueueNums": 2, "order": self.topic == "ordered",
                             "attributes": topics.KINDS[self.topic]}}


class ConsoleSetRetention(Plan, topics.SetRetention):
    """A plan replaces all attributes, so it repeats the others."""

    command, weight = "console changeTopic", 2

    def attributes(self, state):
        group = state.holders(self.topic)[0]
        return {name: state.setting(group, self.topic, name) for name in ATTRIBUTES} | {"reserve.time": self.time}

    def more(self, run):
        return {"settings": {"attributes": {name: value for name, value in self.attributes(run.state).items() if value}}}

    def effect(self, state):
        topics.change(state, self.topic, self.attributes(state))


class ConsoleResizeTopic(Plan, topics.ResizeTopic):
    command = "console resizeTopic"


class ConsoleDeleteTopic(Plan, topics.DeleteTopic):
    command = "console deleteTopics"

    def arguments(self, run):
        return {"topics": [self.topic]}


class ConsoleReimportDefinitions(Plan, topics.ReimportDefinitions):
    command = "console importDefinitions"

    def more(self, run):
        return {"definitions": json.loads((run.servers.root / "definitions.json").read_text())}


class ConsoleUndo(Plan, topics.RestrictTopic):
    """A change and its undo leave everything as it was."""

    command, also_runs, manners = "console changeTopic", ("console undo",), ()

    def more(self, run):
        return {"settings": {"perm": self.perm}}

    def perform(self, run):
        return self.operate(run) and (apply_plan(run, "undo", {"change": self.plan_id})[0] or Result(Outcome.PARTIAL))

    def effect(self, state):
        if state.current() != state.running():  # The undo writes a value that may be outdated.
            self.partial_effect(state)

    def partial_effect(self, state):
        state.definitions.let_drift(state.groups, f"Topic:{self.topic}", "perm")


class ConsoleSkipBacklog(Plan, consumer_groups.SkipBacklog):
    command = "console skipBacklog"


class ConsoleRewind(Plan, consumer_groups.Rewind):
    command = "console resetOffset"

    def more(self, run):
        return {"time": 10**12}


class ConsoleRewindQueue(Plan, consumer_groups.RewindQueue):
    command = "console setOffset"

    def more(self, run):
        return {"group": "puller", "queueId": 0, "offset": 0}


class ConsoleSkipMessage(Plan, consumer_groups.RewindQueue):
    command = "console skipMessage"

    def more(self, run):
        return {"group": "puller", "queueId": 0}

    def account(self, run, result):
        queue = (self.group, 0) if self.topic in run.state.ordinary_topics() else None
        run.ledger.exempt("puller", Asked.SKIPPED, self.topic, queue)


class ConsoleCloneOffsets(Plan, consumer_groups.CloneOffsets):
    command = "console copyOffsets"

    def more(self, run):
        return {"group": "spare", "from": "puller"}


class ConsolePauseConsumer(Plan, consumer_groups.DisableConsumer):
    command = "console pauseGroup"

    def more(self, run):
        return {"group": "puller"}

    def effect(self, state):
        state.definitions.put(state.groups, "Group:puller", {"disabled": self.disables})


class ConsoleResumeConsumer(ConsolePauseConsumer, consumer_groups.EnableConsumer):
    command = "console resumeGroup"


class ConsoleDeleteConsumer(Plan, consumer_groups.DeleteConsumer):
    command = "console deleteGroups"

    def more(self, run):
        return {"group": "spare"}


class ConsoleTransferLeader(Plan, replicas.TransferLeader):
    command = "console handOver"

    def more(self, run):
        return {"broker": self.replica[0], "to": f"n{self.replica[1:]}"}


class ConsoleCloseGroup(Plan, settings.CloseGroup):
    command = "console stopWriting"
    partial_effect = Operation.partial_effect

    def effect(self, state):
        state.definitions.put([self.group], "Broker:settings", {"readOnly": not self.heals})


class ConsoleOpenGroup(ConsoleCloseGroup):
    command, heals = "console resumeWriting", True

    def is_possible(self, state):
        return state.definitions.get(self.group, "Broker:settings", "readOnly")


class ConsoleRebalance(Plan, scaling.Rebalance):
    command = "console rebalance"


class ConsoleBeginRetirement(Plan, scaling.BeginRetirement):
    command = "console retireGroup"

    def more(self, run):
        return {"routePoll": 600, "pauseSends": True}


class ConsoleCancelRetirement(Plan, scaling.CancelRetirement):
    """The console plans one stage at a time, so the retirement may not have ended."""

    command, effect = "console cancelRetirement", scaling.RetireGroup.partial_effect


class ConsoleSetQuota(Plan, access.SetQuota):
    command = "console setQuota"

    def arguments(self, run):
        broker = {} if self.on == "all" else {"broker": self.on}
        return {"subject": f"Topic:{self.topic}", "settings": {"messagesPerSecond": self.rate}} | broker


class ConsoleDeleteQuota(Plan, access.DeleteQuota):
    command = "console deleteQuota"

    def arguments(self, run):
        return {"subject": f"Topic:{self.topic}"}


class ConsoleSendMessage(Plan, messages.SendMessage):
    command, more = "console sendMessage", messages.SendMessage.words


class ConsoleSendAgain(Plan, messages.SendAgain):
    command = "console sendAgain"

    def arguments(self, run):
        return {"id": self.id}


class ConsoleResendDeadLetters(Plan, messages.ResendDeadLetters):
    command = "console resendDeadLetters"

    def arguments(self, run):
        return {"group": "spare"}


class ConsoleDiscardDeadLetters(Plan, messages.DiscardDeadLetters):
    command, arguments = "console discardDeadLetters", ConsoleResendDeadLetters.arguments


class ConsoleReplayMessage(Plan, messages.ReplayMessage):
    command = "console replayMessages"

    def arguments(self, run):
        return {"group": "spare", "topic": self.topic, "id": self.id}


class ConsoleStartRelay(Plan, relays.StartRelay):
    command = "console relayTopic"

    @staticmethod
    def choices(state):
        return {"topic": relays.StartRelay.choices(state)["topic"]}

    def more(self, run):
        return {"target": "wide", "queues": 4}


class ConsoleSteerRelay(Plan, relays.SteerRelay):
    command = "console {how}Relay"
    also_runs = ("console pauseRelay", "console resumeRelay", "console foldRelay", "console cancelRelay")

    def more(self, run):
        return {"target": "wide"}
