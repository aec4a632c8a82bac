"""POP consumption and priorities. RocketMQ 4.9 has neither, so these cases leave it out."""

import base64
import functools
from collections.abc import Callable
from typing import Any

from session import BROKER, Session, case, now_ms
from wire import Frame, until

POP, ACK, PEEK, CHANGE, NOTIFICATION, POLLING_INFO, BATCH_ACK = 200050, 200051, 200052, 200053, 200054, 200055, 200151
SET_MODE, GET_MODES, ASSIGNMENT = 401, 402, 400
LONG_MS = 600_000
FIFO_REVIVE_QID = "999"


def pop_case(function: Callable[[Session], None]) -> None:
    @functools.wraps(function)
    def where_defined(s: Session) -> None:
        if s.server.codes is None or POP in s.server.codes:
            function(s)

    case(where_defined)


def pop_fields(s: Session, **fields: Any) -> dict[str, Any]:
    usual = {"maxMsgNums": 32, "invisibleTime": LONG_MS, "pollTime": 0, "bornTime": now_ms(), "initMode": 0}
    return dict(s.queue(queueId=-1) | usual | {"expType": "TAG", "exp": "*", "order": False} | fields)


def pop(s: Session, **fields: Any) -> Frame:
    return s.ask(POP, **pop_fields(s, **fields))


def await_pop(s: Session, **fields: Any) -> Frame:
    """RocketMQ needs some seconds for a redelivery, and may answer an early pop with nothing."""
    return until(lambda: (frame := pop(s, pollTime=1000, **fields)).code == 0 and frame, "a message is popped")


def see(s: Session, label: str, frame: Frame) -> Frame:
    """Notes the fields and the deliveries. RocketMQ rotates the reviveQid of plain pops, which clients only echo."""
    fields = dict(frame.fields)
    if "reviveQid" in fields:
        fields["reviveQid"] = fields["reviveQid"] == FIFO_REVIVE_QID
    found = [{key: m[key] for key in ("body", "topic", "queueId", "queueOffset", "reconsumeTimes")} for m in frame.messages()]
    s.note(label, {"code": frame.code, "fields": fields if frame.code == 0 else {}, "body": found})
    return frame


def handle(s: Session, frame: Frame, offset: int, start: int = 0) -> dict[str, Any]:
    """Returns the fields of an ack for a message of queue 0."""
    words = start, frame.fields["popTime"], frame.fields["invisibleTime"], frame.fields["reviveQid"], 0, BROKER, 0, offset
    return dict(s.queue(offset=offset, extraInfo=" ".join(map(str, words))))


def await_offset(s: Session, offset: int) -> None:
    until(lambda: s.committed().fields.get("offset") == str(offset), f"the offset {offset} is committed")


@pop_case
def pop_and_ack(s: Session) -> None:
    s.fill(4)
    see(s, "peek", s.ask(PEEK, **s.queue(maxMsgNums=2)))
    first = see(s, "first", pop(s, maxMsgNums=1))
    rest = see(s, "rest", pop(s, queueId=0))
    see(s, "nothing", pop(s))
    see(s, "ack", s.ask(ACK, **handle(s, first, 0)))
    see(s, "ack again", s.ask(ACK, **handle(s, first, 0)))
    element = {"c": s.name, "t": s.name, "r": "0", "so": 1, "q": 0, "b": base64.b64encode(b"\x07").decode()}
    element |= {"rq": int(rest.fields["reviveQid"]), "pt": int(rest.fields["popTime"]), "it": LONG_MS}
    see(s, "batch", s.ask(BATCH_ACK, {"brokerName": BROKER, "acks": [element]}))
    see(s, "empty batch", s.ask(BATCH_ACK, {"brokerName": BROKER, "acks": []}))
    await_offset(s, 4)
    see(s, "peek at the end", s.ask(PEEK, **s.queue(maxMsgNums=2)))


@pop_case
def pop_refusals(s: Session) -> None:
    s.fill(1)
    for name, value in ("maxMsgNums", 33), ("queueId", 1), ("topic", "pop_missing"), ("expType", "SQL92"):
        see(s, name, pop(s, **{name: value}))
    taken = handle(s, pop(s), 0)
    see(s, "malformed", s.ask(ACK, **taken | {"extraInfo": "x"}))
    see(s, "other topic", s.ask(ACK, **taken | {"topic": "pop_missing"}))
    see(s, "other broker", s.ask(ACK, **taken | {"extraInfo": taken["extraInfo"].replace(BROKER, "other")}))
    see(s, "change", s.ask(CHANGE, **taken, invisibleTime=LONG_MS, suspend=False))
    see(s, "stale", s.ask(ACK, **taken))
    s.put_group(consumeEnable=False)
    see(s, "disabled", pop(s))


@pop_case
def pop_filter(s: Session) -> None:
    s.fill(4)
    see(s, "tag", pop(s, exp="b"))
    see(s, "others are skipped", pop(s))


@pop_case
def pop_redelivery(s: Session) -> None:
    s.fill(2)
    taken = pop(s)
    s.ask(ACK, **handle(s, taken, 0))
    see(s, "change", s.ask(CHANGE, **handle(s, taken, 1), invisibleTime=1000))
    (again,) = await_pop(s).messages()
    s.note("again", {key: again[key] for key in ("body", "topic", "queueOffset", "reconsumeTimes")})


@pop_case
def pop_fifo(s: Session) -> None:
    s.fill(3)
    see(s, "first", pop(s, order=True, attemptId="one", maxMsgNums=2))
    see(s, "blocked", pop(s, order=True, attemptId="two"))
    repeated = see(s, "repeated", pop(s, order=True, attemptId="one", maxMsgNums=2))
    for offset in 0, 1:
        see(s, f"ack {offset}", s.ask(ACK, **handle(s, repeated, offset)))
    see(s, "next", await_pop(s, order=True, attemptId="three"))


@pop_case
def pop_long_polling(s: Session) -> None:
    s.put_topic()
    notification = s.queue(queueId=-1, pollTime=0, bornTime=now_ms(), order=False)
    see(s, "no message", s.ask(NOTIFICATION, **notification))
    waiting = s.connect().begin(POP, **pop_fields(s, pollTime=20000))
    until(lambda: s.ask(POLLING_INFO, **s.queue(queueId=-1)).fields["pollingNum"] == "1", "the pop waits")
    s.send(b"first")
    see(s, "woken", waiting())
    waiting = s.connect().begin(NOTIFICATION, **notification | {"pollTime": 20000, "bornTime": now_ms()})
    s.send(b"second")
    see(s, "notified", waiting())


@pop_case
def pop_assignment(s: Session) -> None:
    s.put_topic(queues=4)
    until(lambda: s.nameserver.ask(105, topic=s.name).code == 0, "the route")
    question = {"topic": s.name, "consumerGroup": s.name, "clientId": "c2", "messageModel": "CLUSTERING", "strategyName": "AVG"}

    def assigned(frame: Frame) -> dict[int, str]:
        return {a["messageQueue"]["queueId"]: a["mode"] for a in frame.json().get("messageQueueAssignments") or []}

    for clients in ["c0", "c1", "c2"], ["c3"], ["c4"]:
        for client in clients:
            s.connect().heartbeat(client, consumer=s.name, topic=s.name)
        for shared in 0, 1, 2:
            s.ask(SET_MODE, {"topic": s.name, "consumerGroup": s.name, "mode": "POP", "popShareQueueNum": shared})
            s.see(f"up to {clients[-1]}, sharing {shared}", s.ask(ASSIGNMENT, question), assigned)
    s.see("modes", s.ask(GET_MODES), lambda frame: frame.json()["messageRequestModeMap"][s.name])
    s.see("retry topic", s.ask(SET_MODE, {"topic": f"%RETRY%{s.name}", "consumerGroup": s.name, "mode": "POP"}))


@pop_case
def pop_priority(s: Session) -> None:
    s.put_topic(queues=3, attributes="+message.type=PRIORITY")
    for priority in 0, 9, 1:
        s.see(f"send {priority}", s.send(b"%d" % priority, {"_SYS_MSG_PRIORITY_": priority}))
    for queue in range(3):
        s.await_end(1, queue=queue)
    see(s, "highest first", pop(s))
