"""Steps that add messages: timers, bulk, and what the tools send."""

from manners import DONE, Outcome, Result
from model.commands import check_read_back
from model.state import READ, WRITE
from wire import FAILURES, place_of

from .consumer_groups import is_all_readable
from .table import Operation, Procedure

OFFSET_PUT, SEND_BACK = 15, 36
BULK_BODY, BULK_COUNT = b"x" * 250000, 10  # Together they fill more than two segments.


def open_topics(state):
    return [topic for topic in state.topics()
            if all(state.setting(group, topic, "perm") == READ | WRITE for group in state.holders(topic))]


class SendTimers(Procedure):
    excludes, has_traffic, suits_old_release, weight = ("wrongClock",), False, True, 3

    @staticmethod
    def choices(state):
        return {"topic": [topic for topic in state.topics() if topic not in ("fifo", "compacted", "lite")]}

    def is_possible(self, state):
        return state.running()

    def perform(self, run):
        queues = run.wait(lambda: run.observer.route(self.topic), "a nameserver answers").writable
        for queue in queues:
            run.clients.producer.send(self.topic, queues, queue, "timer")
        return DONE

    def effect(self, state):
        state.flags.add("timers")


class SendBulk(Procedure):
    """Earlier messages are then in old segments, which retention may delete."""

    has_traffic, suits_old_release, weight = False, True, 3

    def perform(self, run):
        producer = run.clients.producer
        for group in run.state.running():
            with producer.trying(group):
                port = run.observer.leader(group).port
                for _ in range(BULK_COUNT):
                    producer.connections.put(port, group, BULK_BODY)
        run.dwell()
        return DONE

    def effect(self, state):
        state.flags.add("logTrimmed")


class SendMessage(Operation):
    command = "mqadmin sendMessage -t {topic} -p {body}"
    weight = 0.5

    @staticmethod
    def choices(state):
        """Without a route, the tool would create the topic elsewhere."""
        return {"topic": [topic for topic in open_topics(state) if set(state.holders(topic)) & set(state.running())]}

    def words(self, run):
        return {"body": f"step-{run.step_number}"}

    def read_back(self, run):
        if is_all_readable(run.state) and self.topic not in run.state.shrinking:
            yield from check_read_back("it is stored", self.words(run)["body"].encode() in run.observer.bodies(self.topic), True)


class ImportMessages(SendMessage):
    command = "mqadmin importMessages -t {topic} -f messages.jsonl"

    def perform(self, run):
        run.servers.write_json("messages.jsonl", self.words(run))
        return self.operate(run)


class SendAgain(SendMessage):
    command = "mqadmin queryMsgById -i {id} -s true"

    def prepare(self, run):
        """Stores the message that the command is about."""
        queue, port = next(iter(run.observer.route(self.topic).writable.items()), ((None, 0), None))
        self.body = self.words(run)["body"].encode()
        self.id = run.observer.put(port, self.topic, self.body, queue[1])["msgId"]

    def words(self, run):
        return super().words(run) | vars(self)

    def perform(self, run):
        try:
            self.prepare(run)
        except FAILURES as failure:
            return Result(Outcome.REFUSED, str(failure))
        return self.operate(run)

    def read_back(self, run):
        if is_all_readable(run.state) and self.topic not in run.state.shrinking:
            yield from check_read_back("it has a copy", run.observer.bodies(self.topic).count(self.body) > 1, True)


class ResendDeadLetters(SendAgain):
    command = "mqadmin dlqResend -g spare -i all"
    copies = 1

    def prepare(self, run):
        super().prepare(run)
        port, position = place_of(self.id)
        run.observer.call(port, SEND_BACK, {"offset": position, "group": "spare", "delayLevel": -1, "originTopic": self.topic})
        run.observer.put(port, "%RETRY%spare", b"a real consumer's heartbeat would have created this topic")
        run.wait(lambda: all(port in run.observer.route(topic).ports.values() for topic in ("%DLQ%spare", "%RETRY%spare")),
                 "dead letters and retries have routes")

    def read_back(self, run):
        if is_all_readable(run.state):
            copies = run.observer.bodies("%RETRY%spare").count(self.body)
            yield from check_read_back("it is to be retried once", copies, self.copies)


class DiscardDeadLetters(ResendDeadLetters):
    command = "mqadmin dlqDiscard -g spare -i all"
    copies, weight = 0, 0.3

    def read_back(self, run):
        if is_all_readable(run.state):
            run.tool("mqadmin dlqResend -g spare -i all")
        yield from super().read_back(run)


class ReplayMessage(ResendDeadLetters):
    command = "mqadmin groupReplay -g spare -t {topic} --id {id}"
    weight = 0.3

    def prepare(self, run):
        """With offsets on both topics, the group is one of push consumers that are stopped."""
        SendAgain.prepare(self, run)
        port, _ = place_of(self.id)
        run.observer.put(port, "%RETRY%spare", b"a real consumer's heartbeat would have created this topic")
        for topic in self.topic, "%RETRY%spare":
            run.observer.call(port, OFFSET_PUT, {"consumerGroup": "spare", "topic": topic, "queueId": 0, "commitOffset": 0})
        run.wait(lambda: port in run.observer.route("%RETRY%spare").ports.values(), "the retries have a route")


class TimeSends(Operation):
    command = "mqadmin {verb} {options}"
    also_runs = ("mqadmin checkMsgSendRT", "mqadmin sendMsgStatus", "mqadmin clusterRT")
    weight = 0.3

    @classmethod
    def choices(cls, state):
        return {"verb": [line.split()[1] for line in cls.also_runs], "group": state.running()}

    def words(self, run):
        options = {"checkMsgSendRT": f"-t {self.group} -a 2", "sendMsgStatus": f"-b {self.group} -c 2", "clusterRT": "-a 2"}
        return {"options": options[self.verb]}
