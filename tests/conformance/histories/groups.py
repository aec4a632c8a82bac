"""One consumer group on both servers. After each step its two consumers hold the same deliveries.

How a server cuts messages into responses, and which queue it serves first, is its own choice. So a receive goes on until
nothing more comes, and only then are the deliveries compared."""

import copy
import functools
import itertools
import uuid
from collections import Counter

import messages
from compare import Difference, Diverged, Pair
from consumers import CLIENTS, stored_view
from endpoint import OK
from wire import until

SMALL_BYTES = 5000  # With no larger body, only the count limits a response.
ALSO_USER_PROPERTIES = "property __SHARDINGKEY", "property INNER_MULTI_DISPATCH"
RESPONSES = itertools.count()


def names(deliveries):
    return sorted(each.name for each in deliveries)


def surplus(mine, others):
    """Returns the deliveries of `mine` that `others` lacks."""
    extra = Counter(names(mine)) - Counter(names(others))
    return [each for each in mine if extra[each.name]]


def await_stored(endpoint, topic, count):
    until(lambda: endpoint.end(topic) >= count, "RocketMQ has stored the retries")


class Group:
    def __init__(self, history, name, join):
        self.history, self.check, self.name, self.join = history, history.check, name, join
        self.lite = history.topic.type == "LITE" and join.client in ("simple", "push")
        self.ordered = self.lite or (history.topic.type == "FIFO" and join.client != "pull")
        self.client, self.enabled = join.client, True
        self.lost, self.lost_id = Pair([], []), None
        self.failed = set()  # The numbers of messages that must come again.
        self.failures = Counter()  # How often each message has failed.
        self.finished_early = set()  # Those that were finished before an earlier one.
        self.retries = Counter()  # For each retry topic, how many copies RocketMQ must write.
        self.is_current = False  # Nothing has changed since the last receive.
        self.consumers = Pair(None, None)

    def configure(self):
        config = {"groupName": self.name, "consumeEnable": self.enabled, "consumeMessageOrderly": self.ordered}
        config |= {"retryMaxTimes": self.join.retries, "attributes": {"+lite.bind.topic": self.history.name} if self.lite else {}}
        self.check.same_outcome("group", self.history.endpoints.each(lambda e: e.put_group(**config).code))

    def start(self):
        self.consumers = self.history.endpoints.each(lambda e: CLIENTS[self.client](e, self.name, self.join, self.ordered))

    @property
    def held(self):
        return Pair(*(consumer.held for consumer in self.consumers))

    @property
    def is_grpc(self):
        return self.client in ("simple", "push")

    # ---- receiving ----

    def await_retries(self):
        """RocketMQ takes seconds to copy a failed message to a retry topic."""
        for topic, count in self.retries.items():
            self.history.endpoints.on("theirs", functools.partial(await_stored, topic=topic, count=count))

    def fetch(self, consumer, attempt_id=None):
        code, found = consumer.fetch(attempt_id or uuid.uuid4().hex)
        if len(found) > self.join.batch:
            raise Difference("more than was asked for", len(found), self.join.batch)
        response = next(RESPONSES)
        for each in found:
            each.response = response
        return code, found

    def pending_dead_letters(self):
        """Returns the numbers of the messages that a server may still have to make dead letters of."""
        corrupt = {m.number for m in self.history.messages.values() if m.is_corrupt and self.is_grpc} - self.finished_early
        return corrupt | {number for number in self.failed if self.failures[number] > self.join.retries}

    def drain(self, consumer):
        # A call that finds only messages that become dead letters returns nothing, although others may wait.
        empty_calls = len(self.pending_dead_letters())
        # The limit ends the loop if a server repeats messages without end.
        while len(consumer.held) <= 4 * len(self.history.messages):
            code, found = self.fetch(consumer)
            consumer.held += found
            empty_calls -= not found
            if code != OK or empty_calls < 0:
                return code
        return "no end"

    def lose(self):
        # If a receive is repeated while RocketMQ's proxy makes dead letters of its messages, their queue stays locked.
        if self.check.listed("last attempt of a pop", self.ordered and self.is_grpc and bool(self.pending_dead_letters())):
            self.receive()
        self.await_retries()
        self.repeat_lost()
        self.consumers.theirs.prompt()
        self.lost_id = uuid.uuid4().hex
        self.lost = self.consumers.each(lambda consumer: self.fetch(consumer, self.lost_id)[1])

    def repeat_lost(self):
        """What does not come again would do so when its lease ends. To save that wait, the consumer gets it now."""
        if not self.lost_id:
            return
        self.consumers.theirs.prompt()
        again = self.consumers.each(lambda consumer: self.fetch(consumer, self.lost_id)[1])
        repeats = self.lost.each(
            lambda lost, found: bool({each.number for each in lost} & {each.number for each in found}), again
        )
        if all(self.lost) and not self.check.listed("lost response", repeats == (True, False)):
            self.check.same("a lost response is repeated", repeats)
        for consumer, lost, found in zip(self.consumers, self.lost, again, strict=True):
            numbers, lanes = {each.number for each in found}, {self.lane(each) for each in found if self.ordered}
            consumer.held += [each for each in lost if each.number not in numbers and self.lane(each) not in lanes] + found
        self.lost, self.lost_id = Pair([], []), None

    def receive(self):
        self.await_retries()
        undisturbed = not self.lost_id and not self.failed
        self.repeat_lost()
        while True:
            for _ in self.check.rounds():
                self.consumers.theirs.prompt()
                codes = self.consumers.each(self.drain)
                if (progress := self.drop_listed() or self.catch_up()) or (
                    self.agree() and (codes.ours == OK) == (codes.theirs == OK)
                ):
                    break
            if not progress:
                break
            undisturbed = False
        self.check.same_outcome("receive", codes)
        self.compare_held(undisturbed)
        self.is_current = codes.ours == OK
        if self.is_current and not (self.ordered and self.held.ours):
            self.failed -= self.pending_dead_letters()

    def agree(self):
        return names(self.held.ours) == names(self.held.theirs)

    def lane(self, delivery):
        """LedgerMQ delivers the messages of one lane to an ordered group in turn."""
        return delivery.key or delivery.queue

    def is_cut_off(self, delivery):
        """Tells whether RocketMQ has this message in a queue that the topic no longer has, and not in a retry topic."""
        return delivery.queue >= self.history.read and not self.lite and (delivery.attempt == 1 or self.ordered)

    def drop_listed(self):
        """Finishes the deliveries that a listed difference gives to one consumer only. Tells whether there were any."""
        ours, theirs = self.consumers
        dropped = []
        if self.check.listed("fewer queues", any(self.is_cut_off(each) for each in surplus(ours.held, theirs.held))):
            raise Diverged
        for each in surplus(theirs.held, ours.held):
            if self.check.listed("lite dead letter", self.lite and each.number in self.history.sent_back):
                raise Diverged
            attempt = self.failures[each.number] + 1
            miscounted = each.attempt < attempt or (each.attempt > attempt and self.history.recreated and not self.lite)
            if self.check.listed("attempts by offset", self.ordered and miscounted):
                each.attempt = attempt
        for each in surplus(theirs.held, ours.held):
            if self.check.listed("acknowledged behind a failure", self.ordered and each.number in self.finished_early):
                dropped.append(("theirs", each, theirs.ack))
            elif self.check.listed(
                "last attempt of a pop", (self.client == "pop" or self.ordered) and each.attempt > self.join.retries + 1
            ) or (self.check.listed("corrupt body", self.is_grpc and each.view["body"].startswith(messages.CORRUPT))):
                dropped.append(("theirs", each, theirs.dead_letter))
        for each in surplus(ours.held, theirs.held):
            if self.check.listed(
                "switch to pull", self.client == "pull" and each.number in self.history.open_at_switch[self.name]
            ):
                dropped.append(("ours", each, ours.ack))
        for side, each, finish in dropped:
            Pair(each, each).on(side, finish)
            getattr(self.held, side).remove(each)
            self.failed.discard(each.number)
            self.finished_early.add(each.number)
            self.history.sent_back.add(each.number)
        return bool(dropped)

    def may_be_ahead(self, delivery, mine, others, theirs_waits):
        """Tells whether the other server may keep this delivery of an ordered group back until earlier ones are finished."""
        lane = [each for each in mine if self.lane(each) == self.lane(delivery)]
        if any(each.response != delivery.response for each in lane):
            return False
        fills_up = delivery.attempt == 1 and any(each.attempt > 1 for each in lane)
        if fills_up and not self.check.listed("redelivery filled up", not theirs_waits):
            return False
        if any(self.lane(each) == self.lane(delivery) for each in others):
            return True
        same_queue = any(each.queue == delivery.queue or self.history.scattered for each in others)
        locked = theirs_waits and not self.lite and same_queue
        return self.check.listed("queue lock", locked)

    def catch_up(self):
        """If the servers have cut an ordered group's messages differently, acknowledges those that both have delivered."""
        ours, theirs = self.held
        if not self.ordered or self.agree():
            return False
        if not all(self.may_be_ahead(each, ours, theirs, True) for each in surplus(ours, theirs)):
            return False
        if not all(self.may_be_ahead(each, theirs, ours, False) for each in surplus(theirs, ours)):
            return False
        common = sorted(set(names(ours)) & set(names(theirs)))
        for name in common:
            self.compare_delivery(self.find(name))
            self.finish(name, "ack")
        return bool(common)

    def find(self, name):
        return Pair(*(next(each for each in held if each.name == name) for held in self.held))

    def compare_held(self, undisturbed):
        extra = Pair(surplus(*self.held), surplus(*reversed(self.held)))
        if any(extra):
            kinds = {
                f"{side} {'a retry' if each.attempt > 1 else 'a message'}"
                for side, part in zip(("we add", "we lack"), extra, strict=True)
                for each in part
            }
            raise Difference("deliveries (message, attempt)", *self.held.each(names), ", ".join([*sorted(kinds), self.kind()]))
        self.check.same("deliveries (message, attempt)", self.held.each(names))
        fresh = self.held.each(lambda held: [each for each in held if not each.compared])
        self.check.same("order", fresh.each(lambda part: self.order_of(part, undisturbed)), self.kind())
        for name in names(fresh.ours):
            self.compare_delivery(self.find(name))
        for each in (*fresh.ours, *fresh.theirs):
            each.compared = True

    def kind(self):
        return f"{'lite' if self.lite else 'ordered' if self.ordered else 'unordered'} {self.client}"

    def inflates(self, deliveries):
        """Tells whether LedgerMQ may have had to give back messages that did not fit into a response once inflated."""
        sends = [self.history.messages[each.number].send for each in deliveries]
        return self.is_grpc and any(send.encoding != "plain" and send.size > SMALL_BYTES for send in sends)

    def order_of(self, fresh, undisturbed):
        """Returns the sequences of messages whose order a server promises."""
        history, sequences = self.history, {}
        if self.ordered:
            for each in fresh:
                sequences.setdefault(self.lane(each), []).append(each.number)
        elif undisturbed and not history.scattered and not self.check.listed("inflated order", self.inflates(fresh)):
            small = all(len(m.body) <= SMALL_BYTES and m.send.size <= SMALL_BYTES for m in history.messages.values())
            by_priority = history.topic.type == "PRIORITY" and self.client != "pull" and small
            for each in (each for each in fresh if each.attempt == 1):
                sequences.setdefault("all" if by_priority else each.queue, []).append(each.number)
        return sequences

    def compare_delivery(self, pair):
        ours, theirs = pair.ours.view, pair.theirs.view
        via, listed = self.history.messages[pair.ours.number].send.via, self.check.listed
        keys = [
            key
            for key in sorted(ours | theirs)
            if ours.get(key) != theirs.get(key)
            and not listed("system properties", key in ALSO_USER_PROPERTIES and key not in ours)
            and not listed("empty property", key.removeprefix("property ") == "empty" and key not in theirs)
            and not listed("stored plain", key == "compression" and via == "grpc" and ours[key] == 0)
        ]
        self.check.same("message", Pair(*({key: view.get(key) for key in keys} for view in (ours, theirs))), " ".join(keys[:3]))
        self.failed.discard(pair.ours.number)

    # ---- finishing ----

    def finish(self, name, how, twice=False):
        pair, number, self.is_current = self.find(name), name[0], False
        before = pair.each(copy.deepcopy) if twice else None
        codes = self.consumers.each(lambda consumer, each: getattr(consumer, how.replace(" ", "_"))(each), pair)
        if self.check.listed(
            "fewer queues", codes.ours == OK and pair.theirs.queue >= self.history.read and self.client != "pull"
        ):
            raise Diverged
        code = self.check.same_outcome(how, codes)
        if twice and code == OK and self.client != "pull":
            self.use_again(before, how)
        if code != OK or how == "extend":
            return
        self.consumers.each(lambda consumer, each: consumer.held.remove(each), pair)
        if how == "dead letter" or (how == "fail" and (self.client == "pull" or name[1] > self.join.retries)):
            self.history.sent_back.add(number)
        if how != "fail":
            if any(other < number for other in (*self.failed, *(each.number for held in self.held for each in held))):
                self.finished_early.add(number)
            return
        self.failed.add(number)
        self.failures[number] += 1
        if self.client == "pull":
            self.retries[f"%RETRY%{self.name}"] += name[1] <= self.join.retries
        elif not self.ordered:
            self.retries[f"%RETRY%{self.name}_{self.history.name}"] += 1

    def use_again(self, pair, how):
        """Uses a delivery's handle a second time, which must change nothing."""
        if how in ("ack", "dead letter"):
            self.check.same_outcome("repeated ack", self.consumers.each(lambda consumer, each: consumer.ack(each), pair))
        elif not self.ordered:  # RocketMQ does not replace the handle of a FIFO message.
            self.check.same_outcome("stale ack", self.consumers.each(lambda consumer, each: consumer.ack(each), pair))

    def finish_all(self):
        while True:
            self.receive()
            if not self.held.ours:
                return
            for name in names(self.held.ours):
                self.finish(name, "ack")

    # ---- the operator's view ----

    def poll(self):
        """A consumer that has had everything goes on asking. Only then does RocketMQ pass what nobody will get."""
        if self.is_current:
            self.receive()

    def ask_again(self):
        """LedgerMQ makes a FIFO key's dead letters one after another, each at a pop."""
        if self.is_current or (self.ordered and self.history.can_receive(self)):
            self.receive()

    def await_dead_letters(self):
        """Returns False if they cannot be compared now."""

        def dead_letters(endpoint):
            views = [stored_view(each) for each in endpoint.dead_letters(self.name)]
            return Counter((int(view[messages.NUMBER]), view["body"]) for view in views)

        def comparable_dead_letters():
            ours, theirs = self.history.endpoints.each(dead_letters)
            if self.check.listed("fewer queues", any(self.history.is_cut_off(number) for number, _ in ours - theirs)):
                raise Diverged
            for letter in theirs - ours:
                is_early = self.ordered and letter[0] in self.finished_early and self.failures[letter[0]] <= self.join.retries
                early = self.check.listed("acknowledged behind a failure", is_early)
                if early or self.check.listed("last attempt of a pop", self.ordered and self.is_grpc and letter in ours):
                    theirs[letter] = ours[letter]
            return Pair(sorted(ours.elements()), sorted(theirs.elements()))

        # While a queue is locked, the servers have not reached the same messages.
        if self.ordered and (self.held.ours or self.failed) and self.history.sent_back:
            return False
        self.check.becomes_same("dead letters", comparable_dead_letters, self.ask_again)
        return True

    def inspect(self):
        def lags():
            ours, theirs = self.history.endpoints.each(lambda endpoint: endpoint.lag(self.name, self.history.read))
            unfinished = len(self.held.ours) + len(self.failed) if self.client != "pull" else 0
            is_listed = self.check.listed("lag", theirs < ours <= theirs + unfinished) or self.check.listed(
                "acknowledged behind a failure", self.ordered and unfinished and ours < theirs <= ours + len(self.finished_early)
            )
            return Pair(theirs if is_listed else ours, theirs)

        if not self.await_dead_letters():
            return
        # The servers pass the messages that a filter rejects at different times.
        if not self.lite and (self.join.filter == "*" or (self.is_current and not self.held.ours and not self.failed)):
            self.check.becomes_same("lag", lags, self.poll)
