"""The steps of a history, and their text form.

A script is a list of steps that begins with a Topic or an Application.
Each default is the simplest value, towards which a script shrinks.
Any step may follow any other of its family: one that makes no sense at its place is skipped when it is played."""

import json
from dataclasses import dataclass, fields

KINDS = {}


def step(cls):
    KINDS[cls.__name__] = dataclass(frozen=True)(cls)
    return KINDS[cls.__name__]


@step
class Topic:
    """Creates the history's topic, and says how its clients connect."""

    type: str = "NORMAL"
    queues: int = 1
    binary: bool = False  # The format of remoting headers.
    balancer: str = "none"  # "calls" gives each gRPC call a connection; "v1" and "v2" send a PROXY protocol header.


@step
class Send:
    """Sends `count` messages. They have the topic's type, unless `type` names another."""

    via: str = "remoting"  # Also "grpc", and "batch" for one remoting request.
    count: int = 1
    size: int = 10
    random: bool = False  # The body does not compress.
    encoding: str = "plain"  # A key of messages.ENCODINGS.
    tag: str = ""
    extras: str = "none"  # A key of messages.EXTRAS.
    lane: int = 0  # Selects the queue, the FIFO key, the lite topic and the priority.
    spread: bool = False  # Each message takes the next lane.
    type: str = ""
    delay: str = "past"  # For a delayed message: also "soon", "level" and "far".
    same_id: bool = False  # The producer has lost the last response, and uses that message's id again.


@step
class Decide:
    """Ends the oldest open transaction."""

    commit: bool = True
    twice: bool = False


@step
class Recall:
    """Recalls the oldest message that has a far delivery time."""

    twice: bool = False


@step
class Join:
    """Creates a group with one consumer. Later steps name a group by its index, modulo the number of groups."""

    client: str = "pop"  # Also "pull", and gRPC's "simple" and "push".
    filter: str = "*"
    retries: int = 16
    batch: int = 32


@step
class Receive:
    """Receives until nothing more comes. The consumer holds the messages."""

    group: int = 0


@step
class Lose:
    """Makes one receive whose response is lost. The next receive repeats its attempt id."""

    group: int = 0


@step
class Finish:
    """Ends the work on held messages."""

    group: int = 0
    how: str = "ack"  # Also "fail", "extend" and "dead letter".
    which: str = "all"  # Also "first", "last" and "rest", which is all but the first.
    rest: str = ""  # What is done with the other held messages.
    twice: bool = False  # The same handle is then used for an ack: a repeated one, or a stale one.


@step
class Work:
    """The consumers keep their messages for some time, and only send heartbeats."""

    seconds: int = 1


@step
class Reconnect:
    """The consumer gets a new connection. One that pulls begins again at its committed offsets."""

    group: int = 0


@step
class Subscribe:
    """Adds or removes one lite topic."""

    group: int = 0
    lane: int = 0
    add: bool = False


@step
class Switch:
    """Changes a remoting group's mode between pull and POP."""

    group: int = 0


@step
class Reset:
    """Resets a group's offsets."""

    group: int = 0
    to: str = "start"  # Also "end".


@step
class Pause:
    """Disables a group's consumption, or enables it again."""

    group: int = 0


@step
class Resize:
    """Changes the number of queues. With `writes_only`, the read queues do not become fewer."""

    queues: int = 1
    writes_only: bool = False


@step
class Permit:
    """Changes the topic's permission: 2 is write, 4 is read."""

    perm: int = 6


@step
class Recreate:
    """The groups finish their work; then the topic is deleted and created again."""


@step
class Inspect:
    """Reads a group's lag and its dead letters, as an operator's tool does."""

    group: int = 0


# ---- the steps of applications ----


@step
class Application:
    """Creates two topics with one queue on each broker group. One consumer group reads them."""

    brokers: int = 1
    model: str = "CLUSTERING"


@step
class Produce:
    """Sends one message, and waits until it can be read."""

    kind: str = "plain"  # Also "transaction", "level", "timer", "relative timer", "batch" and "compressed".
    tag: str = "a"
    topic: int = 0
    broker: int = 0


@step
class Forward:
    """Receives a message, and sends it again with all its properties."""

    age: int = 0  # 0 is the newest message.
    way: str = "pull"  # Also "pop", "retry" and "dead letter".
    change: str = "none"  # Also "body", "tag", "level", "timer" and "transaction".
    topic: int = 0
    broker: int = 0


@step
class Deploy:
    """Starts processes of the consumer group."""

    count: int = 1
    tags: str = "*"
    topic: int = 0
    same_id: bool = False  # They have the client id of the oldest process.


@step
class Stop:
    """Ends the newest process, as a rollback does, or the oldest."""

    oldest: bool = False
    crash: bool = False  # It does not unregister.


@step
class Consume:
    """Each process reads its topic from the start."""


def changed(one):
    """Returns the arguments of a step that are not the defaults."""
    return {field.name: getattr(one, field.name) for field in fields(one) if getattr(one, field.name) != field.default}


def write_step(one):
    return f"{type(one).__name__} {json.dumps(changed(one), ensure_ascii=False)}".removesuffix(" {}")


def write_script(script):
    return "".join(f"{write_step(one)}\n" for one in script)


def parse_script(text):
    lines = [line.strip().partition(" ") for line in text.splitlines() if line.strip() and not line.startswith("#")]
    return [KINDS[kind](**json.loads(arguments or "{}")) for kind, _, arguments in lines]
