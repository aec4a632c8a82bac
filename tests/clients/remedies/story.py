"""What an operator does in a bad week, written once for all kinds of group. Each step fails by raising."""

import json
from concurrent.futures import Future

from scene import equal, eventually

ANN, BOB = ([f"{customer}-{number}" for number in range(8)] for customer in ("ann", "bob"))
MIXED = [body for pair in zip(ANN, BOB, strict=True) for body in pair]


def begin(s):
    s.send("first-0")
    s.group.expect("first-0")
    s.send("advert-0", tag="other")
    s.send("first-1")
    s.group.expect("first-1")
    s.settle()
    s.check_verdicts("finished", "first-0", "first-1")
    # Until its first heartbeat, a Java consumer is given all messages. Its filter is then not always on record.
    assert set(s.verdicts("advert-0")) <= {"filtered", "passed"}, s.verdicts("advert-0")


def jam(s, poison, behind, others):
    """Returns those messages that wait for the poison message. `behind` has its key."""
    s.group.poison[poison] = Future()
    s.send(poison)
    s.group.expect(poison)
    s.send(behind, *others)
    waiting = {"": [], "key": [behind], "queue": [behind, *others]}[s.kind.blocks]
    s.group.expect(*(body for body in [behind, *others] if body not in waiting))
    return waiting


def check_stuck(s, poison, waiting):
    """Returns the words of the skip that `group lag` advises."""
    def named():
        row = s.lag_rows(s.group)[s.topic]
        return row["state"], row["cause"], row["msgId"], row["keys"], row["client"] in members() or row["client"]

    def members():
        """After a failover, the group is offline until its next heartbeat."""
        done = s.site.run_admin("consumerConnection", "-g", s.group.name, "--json")
        return [member["clientId"] for member in json.loads(done.stdout)["connections"]] if done.returncode == 0 else []

    eventually(named, ("stuck", "messageHangs", s.sent[poison], poison.partition("-")[0], True), "the report of the stall")
    eventually(lambda: s.lag_rows(s.neighbour)[s.topic]["lag"], 0, "the neighbour's lag")
    for body in poison, *waiting[:1]:  # A client may have fetched what waits, and a new leader may not know of a pull.
        assert s.verdicts(body) in {("delivered", "finished"), ("waiting", "finished")}, (body, s.verdicts(body))
    [advice] = [cure["command"] for cure in s.lag_rows(s.group)[s.topic]["help"] if cure["cure"] == "skipMessage"]
    assert advice.startswith("mqadmin group skip "), advice
    return advice.partition(" -n ")[0].split()[1:]


def skip(s, words, poison, waiting, late_verdict, may_repeat=()):
    """The key goes on while the listener still has the message. What that listener says afterwards changes nothing."""
    before = len(s.group.heard)
    [outcome] = s.admin(*words)
    equal([row["msgId"] for row in outcome["messages"]], [s.sent[poison]], "the skipped messages")
    assert s.kind.pulls or outcome["repeated"] == 0, outcome
    s.settle()
    s.group.expect(*waiting, *(body for body in may_repeat if s.group.counts()[body] > 1))
    if s.kind.blocks:
        check_order(s.group.heard[before:], waiting)
    s.group.poison.pop(poison).set_result(late_verdict)
    s.group.held.clear()
    s.check_verdicts("skipped", poison)
    s.check_verdicts("finished", *waiting[:1])


def check_order(heard, bodies):
    for customer in {body.partition("-")[0] for body in bodies}:
        equal([m["body"] for m in heard if m["keys"] == [customer]], [body for body in bodies if body.startswith(customer)],
              f"the order of {customer}")


def skip_poison(s):
    waiting = jam(s, "pat-0", "pat-1", MIXED)
    check_stuck(s, "pat-0", waiting)
    equal(s.verdicts("pat-0")[0], "delivered", "the verdict on the poison message")
    words = "group", "skip", s.group.name, "--id", s.sent["pat-0"]
    s.admin(*words, "--dry-run")
    equal(s.verdicts("pat-0")[0], "delivered", "the verdict after a dry run")
    s.group.expect()
    skip(s, words, "pat-0", waiting, "FAILURE")
    s.check_verdicts("finished", ANN[0], BOB[-1])


def collect_dead_letters(s):
    dying = ["cy-0", "di-0", "ed-0"]
    s.group.failing.update(dying)
    s.send("advert-1", tag="other")
    s.send(*dying)
    s.group.expect(*dying)
    eventually(s.letters, [(body, "waiting") for body in [*dying, "pat-0"]], "the dead letters")
    s.settle()
    s.check_verdicts("dead", *dying)
    s.check_verdicts("skipped", "pat-0")
    equal(s.verdicts("advert-1"), ("filtered", "filtered"), "the verdicts on a message with another tag")
    s.group.failing.clear()


def letter_id(s, body):
    [row] = [row for row in s.letter_rows() if row["msgId"] == s.sent[body]]
    return row["offsetMsgId"]


def resend_one_and_discard_one(s):
    s.admin("dlq", "resend", s.group.name, "--id", letter_id(s, "cy-0"))
    s.group.expect("cy-0")
    s.admin("dlq", "discard", s.group.name, "--id", letter_id(s, "di-0"))
    s.settle()
    s.await_finished("cy-0")
    check_letters(s)


def check_letters(s):
    equal(s.letters(), [("cy-0", "resent"), ("di-0", "discarded"), ("ed-0", "waiting"), ("pat-0", "waiting")], "the letters")
    equal(s.lag_rows(s.group)[s.topic]["deadLettersWaiting"], 2, "the letters that `group lag` counts")
    for body, state in ("cy-0", "finished"), ("di-0", "discarded"), ("ed-0", "dead"), ("pat-0", "skipped"):
        s.check_verdicts(state, body)


def replay(s, bodies):
    before = len(s.group.heard)
    [outcome] = s.admin("group", "replay", s.group.name, "--topic", s.topic, "--key", bodies[0].partition("-")[0])
    equal(outcome["replayed"], len(bodies), "the replayed messages")
    s.group.expect(*bodies)
    s.settle()
    if s.kind.blocks:
        check_order(s.group.heard[before:], bodies)
    s.await_finished(bodies[-1], bodies[0])


def before_failover(s):
    begin(s)
    skip_poison(s)
    collect_dead_letters(s)
    resend_one_and_discard_one(s)
    replay(s, ANN)
    s.check_deliveries()
    if not s.kind.is_renewed:
        s.waiting = jam(s, "sam-0", "sam-1", [])
    eventually(lambda: s.lag_rows(s.neighbour)[s.topic]["lag"], 0, "the neighbour's lag")


def resend_the_rest(s):
    """Only the letters that wait come, and each once."""
    for _ in range(2):
        s.admin("dlq", "resend", s.group.name, "--all")
    s.group.expect("ed-0", "pat-0", "sam-0")
    s.settle()
    resent = [(body, "resent") for body in ("cy-0", "ed-0", "pat-0", "sam-0")]
    equal(s.letters(), sorted([*resent, ("di-0", "discarded")]), "the letters")
    s.await_finished("ed-0", "pat-0", "sam-0")


def reset_away(s):
    s.admin("group", "alter", s.group.name, "--enabled", "false")
    s.send("lost-0")
    eventually(lambda: s.verdicts("lost-0"), ("waiting", "finished"), "the verdicts while the group is paused")
    s.admin("group", "reset", s.group.name, "--topic", s.topic, "--to", "end")
    s.admin("group", "alter", s.group.name, "--enabled", "true")
    s.send("last-0")
    s.group.expect("last-0")
    s.settle()
    s.check_verdicts("reset", "lost-0")
    s.check_verdicts("finished", "last-0", "first-0")


def after_failover(s):
    """A listener has held a second poison message while the leader was killed, unless its lease would have ended."""
    if s.kind.is_renewed:
        s.waiting = jam(s, "sam-0", "sam-1", [])
    advice = check_stuck(s, "sam-0", s.waiting)
    s.check_verdicts("finished", "first-0", "pat-1", ANN[0])
    check_letters(s)
    # The first skip has reset Java's consumer. In the minute after a reset, a failover repeats uncommitted messages.
    skip(s, advice, "sam-0", s.waiting, "SUCCESS", ("sam-0", "sam-1") if s.kind.name == "java-concurrent" else ())
    [outcome] = s.admin("group", "replay", s.group.name, "--topic", s.topic, "--key", "ann")
    equal(outcome["replayed"], 0, "the same replay again")
    replay(s, BOB)
    s.check_verdicts("skipped", "sam-0")
    resend_the_rest(s)
    reset_away(s)
    s.check_verdicts("discarded", "di-0")
    s.check_deliveries()


def refuse_lite_pull(s):
    """It can set a message aside, but reads no retries."""
    s.send("first-0")
    s.group.expect("first-0")
    s.settle()
    jam(s, "pat-0", "pat-1", [])
    [outcome] = s.admin(*check_stuck(s, "pat-0", ["pat-1"]))
    s.group.poison.pop("pat-0").set_result("SUCCESS")
    s.settle()
    repeated = s.group.counts()["pat-1"] - 1  # It had fetched that message already.
    assert 0 <= repeated <= outcome["repeated"], (repeated, outcome)
    s.group.expect(*["pat-1"] * (1 + repeated))
    s.refused("lite pull", "dlq", "resend", s.group.name, "--all")
    s.refused("lite pull", "group", "replay", s.group.name, "--topic", s.topic, "--key", "first")
    equal(s.letters(), [("pat-0", "waiting")], "the letters")
    s.check_verdicts("skipped", "pat-0")


def refuse_broadcasting(s):
    s.send("first-0")
    s.group.expect("first-0")
    s.refused("broadcast", "group", "skip", s.group.name, "--id", s.sent["first-0"], "--topic", s.topic)
    s.refused("broadcast", "group", "replay", s.group.name, "--topic", s.topic, "--key", "first")


def check_nothing_came(s):
    s.send("last-0")
    s.group.expect("last-0")
    s.check_deliveries()
