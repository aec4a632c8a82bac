"""One topic with a troubled consumer group and a healthy neighbour, and a count of what each must have received."""

import collections
import json

from kinds import FILTER, clusters

until = clusters.until
PROPERTIES = {"currency": "EUR"}
UNCOMMITTED = ("delivered", "waiting")


def equal(got, wanted, what):
    assert got == wanted, f"{what}: got {got!r:.500}, wanted {wanted!r:.500}"


def eventually(read, wanted, what):
    """Waits until `read` returns the wanted value, and otherwise shows the last one."""
    last = None

    def is_reached():
        nonlocal last
        return (last := read()) == wanted

    try:
        until(is_reached, what)
    except AssertionError as error:
        raise AssertionError(f"{error}: got {last!r:.500}, wanted {wanted!r:.500}") from None


class Group:
    """A consumer group and its listener. Messages are named by their bodies."""

    def __init__(self, name, kind):
        self.name, self.kind, self.heard, self.expected = name, kind, [], collections.Counter()
        self.failing, self.poison, self.held = set(), {}, set()

    def __call__(self, message):
        body = message["body"]
        if body not in self.held or not self.kind.suspends:
            self.heard.append(message)
        if ending := self.poison.get(body):
            self.held.add(body)
            return "SUSPEND" if self.kind.suspends else ending.result()
        return "FAILURE" if body in self.failing else "SUCCESS"

    def counts(self):
        return collections.Counter(message["body"] for message in list(self.heard))

    def expect(self, *bodies):
        """Waits for one more delivery of each. Nothing else may have come since the last call."""
        self.expected.update(bodies)
        eventually(lambda: self.expected - self.counts(), {}, f"what {self.name} lacks")
        equal(self.counts() - self.expected, {}, f"what {self.name} has received too often")


class Scene:
    def __init__(self, site, kind):
        self.site, self.kind, self.topic, self.sent = site, kind, kind.name, {}
        self.group, self.neighbour = Group(f"{kind.name}-billing", kind), Group(f"{kind.name}-shipping", kind)
        site.cluster.add_topic(self.topic, "FIFO" if kind.blocks == "key" else "NORMAL", 1)
        for group in self.group, self.neighbour:
            self.admin("group", "create", group.name, "--retries", 0, "--orderly", str(bool(kind.blocks)).lower())
            kind.start(site, self.topic, group.name, group)

    def admin(self, *words):
        """Returns the JSON values that mqadmin prints, one for each line."""
        done = self.site.run_admin(*words, "--json")
        assert done.returncode == 0, f"{words} ends with {done.returncode}: {done.stderr}"
        return [json.loads(line) for line in done.stdout.splitlines()]

    def refused(self, cause, *words):
        done = self.site.run_admin(*words)
        assert done.returncode != 0 and cause in done.stderr, f"{words} is not refused with {cause}: {done.stderr}"

    def send(self, *bodies, tag=FILTER):
        """The body "ann-2" is a message of the customer ann, who is its key. The neighbour consumes each at once."""
        for body in bodies:
            customer = body.partition("-")[0]
            self.sent[body] = self.site.producer.send(self.topic, body, keys=customer, sharding_key=customer, tag=tag,
                                                      properties=PROPERTIES, timeout=clusters.brokers.WAIT_S).id
        self.neighbour.expect(*bodies if tag == FILTER else ())

    def lag_rows(self, group):
        [rows] = self.admin("group", "lag", group.name)
        return {row["topic"]: row for row in rows}

    def settle(self):
        """Waits until the broker knows that both groups have finished everything, also in their retry topics."""
        for group in self.group, self.neighbour:
            eventually(lambda group=group: {(row["state"] == "stuck", row["lag"]) for row in self.lag_rows(group).values()},
                       {(False, 0)}, f"whether {group.name} is stuck, and its lags")

    def letter_rows(self):
        [rows] = self.admin("dlq", "list", self.group.name)
        return rows

    def letters(self):
        body_of = {sent_id: body for body, sent_id in self.sent.items()}
        return sorted((body_of[row["msgId"]], row["state"]) for row in self.letter_rows())

    def verdicts(self, body):
        """Returns the states of the group and of the neighbour, which `message describe` finds by the customer's key."""
        with self.site.describing:
            lives = self.admin("message", "describe", self.topic, body.partition("-")[0])
        [life] = [life for life in lives if life["msgId"] == self.sent[body]]
        (self.site.logs / f"{self.topic}-{body}.json").write_text(json.dumps(life, indent=1))
        states = {row["group"]: row["state"] for row in life["groups"]}
        return states.get(self.group.name), states.get(self.neighbour.name)

    def check_verdicts(self, state, *bodies):
        """The neighbour has finished every message. A commit counts for the lag before it is in the log, and for a verdict
        only afterwards, so this waits for that and for nothing else."""
        for body in bodies:
            def awaits_commit(body=body):
                own, neighbours = self.verdicts(body)
                return neighbours in UNCOMMITTED or (own in UNCOMMITTED and state in ("finished", "filtered"))

            eventually(awaits_commit, False, f"whether a commit of {body} is on its way")
            equal(self.verdicts(body), (state, "finished"), f"the verdicts on {body}")

    def await_finished(self, *bodies):
        """A pulling client commits some time after its listener has returned."""
        for body in bodies:
            eventually(lambda body=body: self.verdicts(body), ("finished", "finished"), f"the verdicts on {body}")

    def check_deliveries(self):
        """Each has come as often as it should, and as it was sent."""
        for group in self.group, self.neighbour:
            group.expect()
            for m in group.heard:
                got = m["id"], m["topic"], m["tag"], m["keys"], {name: m["properties"].get(name) for name in PROPERTIES}
                equal(got, (self.sent[m["body"]], self.topic, FILTER, [m["body"].partition("-")[0]], PROPERTIES), m["body"])
