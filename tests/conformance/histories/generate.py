"""Draws scripts with a Hypothesis state machine. It talks to no server, so a seed always gives the same scripts."""

import itertools
from dataclasses import replace

import hypothesis
import messages
import steps
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule, run_state_machine_as_test

TYPES = "NORMAL", "FIFO", "LITE", "PRIORITY", "DELAY", "TRANSACTION"
RULES_MAX = 10  # In one script. A rule adds a few steps.
SCRIPTS_PER_ROUND = 50
GROUPS_MAX = 2
LOSSES_MAX = 3  # LedgerMQ counts the fourth lost response as an attempt.
STORED_MAX = 5 << 20  # The bytes that one step may store.
WORK_SECONDS = 25  # Longer than a client may be silent.


def weighted(weights):
    return st.sampled_from([value for value, weight in weights.items() for _ in range(weight)])


def rarely(one_in):
    return weighted({False: one_in - 1, True: 1})


GROUPS = st.integers(0, GROUPS_MAX - 1)
LANES = weighted({0: 3, 1: 2, 2: 1, 3: 2})
SIZES = {10: 10, 1: 2, 5000: 3, 200_000: 1, 3 << 20: 1, messages.BODY_MAX: 1}
TOPICS = st.builds(
    steps.Topic,
    type=weighted(dict(zip(TYPES, (4, 3, 2, 1, 1, 1), strict=True))),
    queues=weighted({1: 2, 2: 1, 4: 2}),
    binary=st.booleans(),
    balancer=weighted({"none": 10, "calls": 4, "v1": 1, "v2": 1}),
)
SENDS = st.builds(
    steps.Send,
    via=weighted({"remoting": 4, "grpc": 3, "batch": 1}),
    count=weighted({1: 3, 2: 2, 3: 2, 5: 2, 40: 2}),
    size=weighted(SIZES),
    random=rarely(4),
    encoding=weighted({name: 10 if name == "plain" else 1 for name in messages.ENCODINGS}),
    tag=weighted({"": 2, "a": 3, "b": 1, "标签": 1}),
    extras=weighted({name: 3 if name == "none" else 1 for name in messages.EXTRAS}),
    lane=LANES,
    spread=rarely(3),
    type=weighted({"": 40} | dict.fromkeys(TYPES, 1)),
    delay=weighted({"past": 1, "soon": 2, "level": 1, "far": 1}),
    same_id=rarely(10),
)
JOINS = st.builds(
    steps.Join,
    client=weighted({"pop": 3, "pull": 2, "simple": 2, "push": 2}),
    filter=weighted({"*": 10, "a": 1, "a || 标签": 1, "n > 2": 1}),
    retries=weighted({16: 3, 1: 1, 0: 1}),
    batch=weighted({32: 4, 1: 1, 2: 2, 3: 1}),
)
FINISHES = st.builds(
    steps.Finish,
    how=weighted({"ack": 4, "fail": 5, "extend": 1, "dead letter": 1}),
    which=weighted({"all": 2, "first": 2, "last": 1, "rest": 1}),
    rest=weighted({"": 2, "ack": 2, "fail": 1}),
    twice=rarely(6),
)

CHANGES = st.one_of(
    st.builds(steps.Resize, queues=weighted({1: 2, 2: 1, 3: 1, 4: 1}), writes_only=rarely(5)),
    st.builds(steps.Reset, group=GROUPS, to=st.sampled_from(["start", "end"])),
    weighted({steps.Inspect(0): 2, steps.Inspect(1): 1, steps.Recreate(): 1}),
)


class Histories(RuleBasedStateMachine):
    """The state is what the script has done so far. It keeps the rules from steps that would be skipped."""

    def __init__(self, scripts):
        super().__init__()
        self.scripts, self.script = scripts, []

    def teardown(self):
        if self.script:
            self.scripts.append(self.script)

    def done(self, kind):
        return [one for one in self.script if isinstance(one, kind)]

    def has_type(self, name):
        return self.script[0].type == name or any(send.type == name for send in self.done(steps.Send))

    def has_client(self, *names):
        return any(join.client in names for join in self.done(steps.Join))

    @initialize(topic=TOPICS, join=JOINS, send=SENDS, finish=st.none() | FINISHES)
    def begin(self, topic, join, send, finish):
        self.script += [topic, join]
        self.send(send)
        if finish:
            self.consume(0, finish)

    @rule(send=SENDS)
    def send(self, send):
        stored = send.size if send.random or not messages.ENCODINGS[send.encoding].valid else send.size // 100
        stored = send.size if send.encoding == "plain" or send.via == "batch" else stored
        self.script.append(replace(send, count=min(send.count, STORED_MAX // max(stored, 1))))

    @rule(send=SENDS, group=GROUPS)
    def send_and_receive(self, send, group):
        self.send(send)
        self.script.append(steps.Receive(group))

    @precondition(lambda self: self.has_type("TRANSACTION"))
    @rule(
        decisions=st.lists(st.builds(steps.Decide, commit=weighted({True: 3, False: 1}), twice=rarely(4)), min_size=1, max_size=3)
    )
    def decide(self, decisions):
        self.script += decisions

    @precondition(lambda self: self.has_type("DELAY") and any(send.delay == "far" for send in self.done(steps.Send)))
    @rule(twice=st.booleans())
    def recall(self, twice):
        self.script.append(steps.Recall(twice))

    @precondition(lambda self: len(self.done(steps.Join)) < GROUPS_MAX)
    @rule(join=JOINS)
    def join(self, join):
        self.script.append(join)

    @rule(group=GROUPS, finish=FINISHES)
    def consume(self, group, finish):
        self.script += [steps.Receive(group), replace(finish, group=group)]

    @precondition(lambda self: isinstance(self.script[-1], steps.Receive | steps.Work))
    @rule(finish=FINISHES)
    def finish(self, finish):
        self.script.append(replace(finish, group=self.done(steps.Receive)[-1].group))

    @precondition(lambda self: len(self.done(steps.Lose)) < LOSSES_MAX and self.has_client("pop", "simple", "push"))
    @rule(group=GROUPS)
    def lose(self, group):
        self.script.append(steps.Lose(group))

    @precondition(lambda self: self.has_client("push") and not self.done(steps.Work))
    @rule(group=GROUPS, seconds=weighted({1: 3, WORK_SECONDS: 1}))
    def work(self, group, seconds):
        self.script += [steps.Receive(group), steps.Work(seconds)]

    @precondition(lambda self: not self.done(steps.Reconnect))
    @rule(group=GROUPS)
    def reconnect(self, group):
        self.script.append(steps.Reconnect(group))

    @precondition(lambda self: self.has_type("LITE"))
    @rule(group=GROUPS, lane=LANES, add=st.booleans())
    def subscribe(self, group, lane, add):
        self.script.append(steps.Subscribe(group, lane, add))

    @precondition(lambda self: self.has_client("pull", "pop") and len(self.done(steps.Switch)) < 2)
    @rule(group=GROUPS)
    def switch(self, group):
        self.script.append(steps.Switch(group))

    @rule(change=CHANGES)
    def change(self, change):
        self.script.append(change)

    @rule(group=GROUPS, finish=FINISHES, change=CHANGES)
    def change_amid_work(self, group, finish, change):
        self.consume(group, finish)
        self.change(change)

    @precondition(lambda self: not self.done(steps.Pause | steps.Permit))
    @rule(group=GROUPS, perm=st.sampled_from([None, 4, 2]), send=SENDS)
    def close_for_a_while(self, group, perm, send):
        self.script.append(steps.Permit(perm) if perm else steps.Pause(group))
        self.send_and_receive(send, group)
        self.script.append(steps.Permit() if perm else steps.Pause(group))


PLACES = {"topic": weighted({0: 2, 1: 1}), "broker": st.integers(0, 1)}
PRODUCES = st.builds(
    steps.Produce,
    kind=st.sampled_from(["plain", "transaction", "level", "timer", "relative timer", "batch", "compressed"]),
    tag=st.sampled_from("abc"),
    **PLACES,
)
FORWARDS = st.builds(
    steps.Forward,
    age=st.integers(0, 2),
    way=weighted({"pull": 3, "pop": 1, "retry": 1, "dead letter": 1}),
    change=weighted({"none": 4, "body": 1, "tag": 1, "level": 1, "timer": 1, "transaction": 1}),
    **PLACES,
)
DEPLOYS = st.builds(
    steps.Deploy,
    count=st.integers(1, 2),
    tags=st.sampled_from(["*", "a", "b", "a || c"]),
    topic=PLACES["topic"],
    same_id=rarely(3),
)


class Deployments(RuleBasedStateMachine):
    """Draws the scripts of applications."""

    def __init__(self, scripts):
        super().__init__()
        self.scripts, self.script = scripts, []

    teardown = Histories.teardown

    @initialize(
        brokers=weighted({2: 2, 1: 1}), model=st.sampled_from(["CLUSTERING", "BROADCASTING"]), first=DEPLOYS, send=PRODUCES
    )
    def begin(self, brokers, model, first, send):
        self.script += [steps.Application(brokers, model), first, send]

    @rule(send=PRODUCES)
    def produce(self, send):
        self.script.append(send)

    @rule(forward=FORWARDS)
    def forward(self, forward):
        self.script.append(forward)

    @rule(release=DEPLOYS, stop=st.builds(steps.Stop, oldest=st.booleans(), crash=st.booleans()))
    def deploy_and_finish_or_roll_back(self, release, stop):
        self.script += [release, steps.Consume(), *release.count * [stop], steps.Consume()]

    @rule(up=st.booleans())
    def scale(self, up):
        self.script.append(self.script[1] if up else steps.Stop())


def scripts(seed):
    """Yields different scripts without end. Every fourth is about applications."""
    of_topics, of_applications = scripts_of(Histories, seed), scripts_of(Deployments, seed)
    return map(next, itertools.cycle([of_topics, of_topics, of_topics, of_applications]))


def scripts_of(machine, seed):
    settings = hypothesis.settings(
        max_examples=SCRIPTS_PER_ROUND,
        stateful_step_count=RULES_MAX,
        database=None,
        deadline=None,
        derandomize=False,
        phases=[hypothesis.Phase.generate],
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    known = set()
    for round_number in itertools.count():
        drawn = []
        run_state_machine_as_test(hypothesis.seed(f"{seed}/{round_number}")(lambda into=drawn: machine(into)), settings=settings)
        for script in drawn:
            # Hypothesis follows a script with close variants, which would take as long to play and find little.
            if (start := hash(tuple(script[:3]))) not in known:
                known.add(start)
                yield script
