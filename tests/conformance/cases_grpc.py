"""The gRPC messaging service, as LedgerMQ's broker serves it and as RocketMQ's proxy does in front of its broker."""

import copy
import hashlib
import sys
import zlib
from contextlib import closing
from pathlib import Path

from session import BROKER, DAY_MS, case, now_ms
from wire import until

sys.path.append(str(Path(__file__).resolve().parent.parent / "system/lib"))
import grpc_consumer as grpc
from grpc_client import GrpcError
from grpc_consumer import OK, Consumer, Received, code_in
from protobuf_wire import duration

HOUR_MS = 3_600_000
MESSAGE_GROUP, DELIVERY_TIME, TYPE = 17, 11, 6  # Fields of the system properties.


def connect(s, topic_type="NORMAL", kind=grpc.SIMPLE_CONSUMER, **group):
    """Makes the case's topic and group, and returns a client that has announced itself, with the settings it got."""
    assert s.put_topic(queues=2, attributes=f"+message.type={topic_type}").code == s.put_group(**group).code == 0
    until(lambda: s.nameserver.ask(105, topic=s.name).code == 0, "a route")
    for queue in range(2):  # A group without offsets would begin at the end.
        assert s.commit(0, queueId=queue).code == 0
    client = Consumer(s.server.grpc_port, s.name, s.name, broker=BROKER)
    s.closing.enter_context(closing(client))
    return client, client.announce(kind)


def see(s, label, response, **more):
    code = response.code if isinstance(response, Received) else code_in(response)
    s.note(label, {"code": code, **more})


def queue_of(queue):
    broker = queue.message(4)
    return {"topic": queue.message(1).text(2), "id": queue.integer(2), "permission": queue.integer(3), "types": queue.integers(5),
            "broker": broker.text(1), "brokerId": broker.integer(2), "addresses": len(broker.message(3).all(2))}


def digest_fits(delivery):
    """Checks the body as Java's SDK does, which shows its application only the result."""
    digest = delivery.system.message(4)
    texts = {1: f"{zlib.crc32(delivery.body):X}", 2: hashlib.md5(delivery.body).hexdigest().upper()}
    return digest.text(2) == texts.get(digest.integer(1))


def message_of(delivery):
    system = delivery.system
    return {"topic": delivery.message.message(1).text(2), "properties": delivery.message.mapping(2),
            "body": delivery.body.decode(), "tag": system.text(1), "keys": system.texts(2),
            "digestFits": digest_fits(delivery),
            "encoding": system.integer(5), "type": system.integer(TYPE), "bornHost": system.text(8), "attempt": delivery.attempt,
            "group": system.text(MESSAGE_GROUP), "trace": system.text(18),
            "present": {str(field): field in system for field in (3, 7, 9, 10, DELIVERY_TIME, 12, 14, 21, 22)}}


def with_handle(delivery, handle):
    changed = copy.copy(delivery)
    changed.handle = handle
    return changed


@case(settings="grpc")
def grpc_route(s):
    client, _ = connect(s)
    route = client.call("QueryRoute", {1: client.topic, 2: client.endpoints})
    see(s, "route", route, queues=[queue_of(queue) for queue in route.messages(2)])
    assigned = client.assignments()
    see(s, "assignment", assigned, queues=[queue_of(each.message(1)) for each in assigned.messages(2)])
    for label, name in ("illegal", "a b"), ("system", "SCHEDULE_TOPIC_XXXX"), ("empty", ""):
        see(s, f"{label} topic", client.call("QueryRoute", {1: {2: name}, 2: client.endpoints}))
    see(s, "illegal group", client.call("QueryAssignment", {1: client.topic, 2: {2: "a b"}, 3: client.endpoints}))
    see(s, "no client id", client.call("QueryRoute", {1: client.topic, 2: client.endpoints}, metadata={"x-mq-client-id": None}))
    for method in "PullMessage", "UpdateOffset", "GetOffset", "QueryOffset", "NoSuchMethod":
        try:
            see(s, method, client.call(method, {}))
        except GrpcError as error:
            s.note(method, {"grpcStatus": error.status})


@case(settings="grpc")
def grpc_settings(s):
    client, answer = connect(s, kind=grpc.PUSH_CONSUMER, retryMaxTimes=3)
    settings = answer.message(2)
    subscription, policy = settings.message(6), settings.message(3)
    delays = [each.integer(1) for each in policy.message(3).messages(1)]
    see(s, "push", answer, attempts=policy.integer(1), delays=delays, fifo=subscription.integer(3), batch=subscription.integer(4),
        pollMs=subscription.milliseconds(5))
    see(s, "heartbeat", client.call("Heartbeat", {1: client.group, 2: grpc.PUSH_CONSUMER}))
    see(s, "termination", client.terminate())
    with closing(Consumer(s.server.grpc_port, s.name, s.name)) as producer:
        see(s, "heartbeat before settings", producer.call("Heartbeat", {2: grpc.PRODUCER}))
        answer = producer.announce(grpc.PRODUCER)
        publishing, policy = answer.message(2).message(5), answer.message(2).message(3)
        see(s, "producer", answer, bodyMax=publishing.integer(2), validates=publishing.integer(3), attempts=policy.integer(1),
            firstMs=policy.message(2).milliseconds(1), longestMs=policy.message(2).milliseconds(2))


@case(settings="grpc")
def grpc_send(s):
    client, _ = connect(s)
    see(s, "no message", client.call("SendMessage", {}))
    see(s, "empty body", client.send(b""))
    see(s, "largest body", client.send(bytes(4 << 20)))
    see(s, "large body", client.send(bytes((4 << 20) + 1)))
    systems = {"no id": {3: ""}, "tag with a bar": {1: "a|b"}, "blank key": {2: " "},
               "FIFO": {TYPE: grpc.FIFO, MESSAGE_GROUP: "g"},
               "long message group": {TYPE: grpc.FIFO, MESSAGE_GROUP: "g" * 64},
               "late delivery": {TYPE: grpc.DELAY, DELIVERY_TIME: duration(now_ms() + 2 * DAY_MS)}}
    for label, system in systems.items():
        see(s, label, client.send(b"body", system))
    properties = {"128 properties": {f"p{i}": "v" for i in range(128)}, "129 properties": {f"p{i}": "v" for i in range(129)},
                  "large property": {"p": "v" * 16384}, "reserved property": {"TAGS": "a"}, "control character": {"p": "\x01"}}
    for label, mapping in properties.items():
        see(s, label, client.send(b"body", properties=mapping))
    see(s, "plain body labelled GZIP", client.send(b"body", {5: 2}))
    see(s, "no transaction id", client.call("EndTransaction", {1: client.topic, 2: "id", 4: 1}))


@case(settings="grpc")
def grpc_receive(s):
    client, _ = connect(s)
    for tag in "Aa", "BB":  # The two have the same hash.
        sent = client.send(tag.encode(), {1: tag, 2: ["k1", "k2"], 18: "trace"}, {"colour": "grün"})
        assert code_in(sent) == OK
    received = until(lambda: (r := client.receive({3: {1: grpc.TAG, 2: "BB"}})).messages and r, "the message")
    (first,) = received.messages
    see(s, "by tag", received, message=message_of(first), order=" ".join(str(*r.fields) for r in received.responses),
        sameId=first.id == sent.message(2).text(2))
    see(s, "change too long", client.change(first, 12 * HOUR_MS + 1))
    changed = client.change(first, 0)
    see(s, "change", changed, newHandle=changed.text(2) not in ("", first.handle))
    (second,) = client.take(1)
    s.note("again", message_of(second))
    see(s, "replaced handle", client.ack(first))
    see(s, "malformed handle", client.ack(with_handle(second, "nonsense")))
    see(s, "change with a malformed handle", client.change(with_handle(second, "nonsense"), 0))
    acked = client.ack(second, with_handle(second, "nonsense"))
    see(s, "two acks", acked, codes=[entry.message(3).integer(1) for entry in acked.messages(2)])
    see(s, "repeated ack", client.ack(second))
    see(s, "no entries", client.ack())


@case(settings="grpc")
def grpc_receive_refused(s):
    client, _ = connect(s)
    requests = {"short lease": {5: duration(9999)}, "long lease": {5: duration(12 * HOUR_MS + 1)}, "no lease": {5: None},
                "no tag": {3: {1: grpc.TAG, 2: "||"}}, "empty SQL": {3: {1: grpc.SQL}},
                "broken SQL": {3: {1: grpc.SQL, 2: "a >"}},
                "illegal group": {1: {2: "a b"}}, "system group": {1: {2: "CID_RMQ_SYS_x"}}, "no queue": {2: None}}
    for label, fields in requests.items():
        see(s, label, client.receive(fields))
    see(s, "short poll", client.receive(poll_ms=100, timeout_ms=4900))
    empty = client.receive()
    see(s, "nothing", empty, order=" ".join(str(*r.fields) for r in empty.responses))


@case(settings="grpc")
def grpc_fifo(s):
    client, answer = connect(s, "FIFO", grpc.PUSH_CONSUMER, consumeMessageOrderly=True)
    see(s, "settings", answer, fifo=answer.message(2).message(6).integer(3))
    assigned = client.assignments()
    see(s, "assignment", assigned, queues=[queue_of(each.message(1)) for each in assigned.messages(2)])
    for body in b"first", b"second":
        assert code_in(client.send(body, {TYPE: grpc.FIFO, MESSAGE_GROUP: "order-1"})) == OK
    one = {4: 1, 5: None, 6: True}
    (first,) = client.take(1, one | {8: "attempt-1"})
    s.note("first", message_of(first))
    (repeated,) = client.take(1, one | {8: "attempt-1"})
    s.note("same attempt id", repeated.body.decode())
    see(s, "dead letter", client.dead_letter(repeated))
    (second,) = client.take(1, one | {8: "attempt-2"})
    s.note("second", message_of(second))
    see(s, "ack", client.ack(second))
    s.await_end(1, f"%DLQ%{s.name}")
    s.note("dead letters", s.end(f"%DLQ%{s.name}"))


@case(settings="grpc")
def grpc_expired(s):
    """The handle's time is over, and nobody has received the message again."""
    client, _ = connect(s)
    assert code_in(client.send(b"body")) == OK
    (first,) = client.take(1)
    changed = with_handle(first, client.change(first, 100).text(2))
    expired_ms = now_ms() + 1500
    until(lambda: now_ms() > expired_ms, "the invisible time is over")
    see(s, "ack", client.ack(changed))


@case(settings="grpc")
def grpc_fifo_redelivery(s):
    client, _ = connect(s, "FIFO", consumeMessageOrderly=True)
    for body in b"first", b"second":
        assert code_in(client.send(body, {TYPE: grpc.FIFO, MESSAGE_GROUP: "order-1"})) == OK
    (first,) = client.take(1, {4: 1})
    assert code_in(client.change(first, 100)) == OK
    s.note("again", " ".join(message.body.decode() for message in client.take(1)))


@case(settings="grpc")
def grpc_fifo_queues(s):
    client, _ = connect(s, "FIFO")
    for key in "abcdefgh":
        assert code_in(client.send(key.encode(), {TYPE: grpc.FIFO, MESSAGE_GROUP: key})) == OK
    s.note("queues", " ".join(sorted(f"{message.body.decode()}{message.system.integer(13)}" for message in client.take(8))))
