"""Relays of a topic into the wider topic "wide". They move no consumer group, so they must cost the source nothing."""

from model.commands import check_read_back

from .consumer_groups import is_all_readable
from .messages import open_topics
from .table import Operation


class StartRelay(Operation):
    command = "mqadmin {verb} -s {topic} -t wide -q 4"
    also_runs = ("mqadmin relayTopic", "mqadmin drain")
    excludes = ("relay",)

    @staticmethod
    def choices(state):
        return {"verb": ("relayTopic", "drain"), "topic": [t for t in state.ordinary_topics() if t in open_topics(state)]}

    def account(self, run, result):
        self.earlier = {m.number for m in run.ledger.select(self.topic) if m.step < run.step_number and m.is_ordered}

    def effect(self, state):
        state.flags.add("relay")

    partial_effect = effect

    def read_back(self, run):
        if is_all_readable(run.state):
            missing = (self.earlier & run.ledger.readable(self.topic)) - run.observer.read(["wide"], run.ledger)[0].keys()
            yield from check_read_back("messages without a copy", sorted(missing), [])


class SteerRelay(Operation):
    command = "mqadmin relayTopic -t wide --{how}"
    needs = ("relay",)

    @staticmethod
    def choices(state):
        return {"how": ("pause", "resume", "fold", "cancel")}


class DeleteRelay(Operation):
    command = "mqadmin deleteTopic {target} -t wide"
    needs, heals = ("relay",), True

    def effect(self, state):
        state.flags.remove("relay")
