"""Steps in which an operator cancels a timer or decides a transaction. Each stores the message that it is about."""

from brokers import SEND
from library_client import properties
from model.commands import check_read_back
from wire import END_TRANSACTION, FAILURES, place_of

from .consumer_groups import is_all_readable
from .messages import SendAgain, SendMessage

PREPARED, COMMIT, ROLLBACK = 4, 8, 12
TIMER_S = 600


def store(run, topic, name, flag=0, **labels):
    """Sends `name` as id and body, and returns the answer's fields."""
    queue, port = next(iter(run.observer.route(topic).writable.items()), ((None, 0), None))
    fields = {"a": "probe", "b": topic, "e": queue[1], "f": flag, "g": 1, "h": 0, "i": properties(UNIQ_KEY=name, **labels)}
    return run.observer.call(port, SEND, fields, name.encode())[0]


class CancelTimer(SendAgain):
    command = "mqadmin timerCancel {topic} --id {body}"
    excludes = ("wrongClock",)

    @staticmethod
    def choices(state):
        return {"topic": [topic for topic in SendMessage.choices(state)["topic"] if topic in ("plain", "static")]}

    def is_listed(self, run):
        return self.body in run.tool(f"mqadmin timerList {self.topic} --id {self.body}").output

    def prepare(self, run):
        self.body = self.words(run)["body"]
        store(run, self.topic, self.body, TIMER_DELAY_SEC=TIMER_S)
        self.was_listed = self.is_listed(run)

    def perform(self, run):
        result = super().perform(run)
        if not result:
            run.state.flags.add("timers")
        return result

    def read_back(self, run):
        yield from check_read_back("it waits, before and after", (self.was_listed, self.is_listed(run)), (True, False))


class CommitTransaction(SendAgain):
    """The producer decides after the operator, so no transaction stays open. Only the first decision counts."""

    command = "mqadmin txCommit {body} --topic {topic}"
    choices = staticmethod(CancelTimer.choices)
    producers_decision, copies, stays_open = ROLLBACK, 1, False
    half = None

    def prepare(self, run):
        self.body = self.words(run)["body"]
        self.half = store(run, self.topic, self.body, PREPARED, TRAN_MSG="true", PGROUP="probe")

    def decide_as_producer(self, run):
        """Returns whether the broker has accepted the decision."""
        port, position = place_of(self.half["msgId"])
        fields = {"producerGroup": "probe", "tranStateTableOffset": self.half["queueOffset"], "commitLogOffset": position}
        try:
            run.observer.call(port, END_TRANSACTION, fields | {"commitOrRollback": self.producers_decision})
        except FAILURES:
            return False
        return True

    def perform(self, run):
        result = super().perform(run)
        self.has_producer_decided = bool(self.half) and self.decide_as_producer(run)
        return result

    def read_back(self, run):
        yield from check_read_back("the producer has decided", self.has_producer_decided, self.stays_open)
        if is_all_readable(run.state) and self.topic not in run.state.shrinking:
            yield from check_read_back("its copies", run.observer.bodies(self.topic).count(self.body.encode()), self.copies)


class RollBackTransaction(CommitTransaction):
    command = "mqadmin txRollback {body} --topic {topic}"
    producers_decision, copies = COMMIT, 0


class ResumeTransaction(CommitTransaction):
    command = "mqadmin txResume {body} --topic {topic}"
    producers_decision, stays_open = COMMIT, True
