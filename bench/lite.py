"""Section "lite" of bench/run.py: the memory of a broker that has a million lite topics, each with one message."""
import os
import struct

from lists import leader_of
from measure import level, report, usage, wiped

from brokers import code_of, until  # isort: skip; lists.py has put it on the path

TOPICS = int(os.environ.get("LITE_TOPICS", "1000000"))
PER_BATCH, WANTED_MIB = 1000, 256
PUT_TOPIC, SEND_BATCH = 17, 320


def batch(numbers: range) -> bytes:
    """Returns a batch with one message for each of these lite topics. Their names are as long as a UUID."""
    parts = []
    for number in numbers:
        properties = b"__LITE_TOPIC\x01session-%028d\x02" % number
        part = struct.pack(">IIII", 0, 0, 0, 1) + b"x" + struct.pack(">H", len(properties)) + properties
        parts.append(struct.pack(">I", 4 + len(part)) + part)
    return b"".join(parts)


def lite() -> None:
    report.section(f"memory with {TOPICS} lite topics")
    c = wiped("lite")
    try:
        leader = c.wait_leader(30)
        name, client = leader_of(c)
        client.call(PUT_TOPIC, {"topic": "parent", "attributes": "+message.type=LITE"})
        fields = {"a": "bench", "b": "parent", "e": 0}
        until(lambda: code_of(client.call, SEND_BATCH, fields, batch(range(1))) == 0, "the level of lite topics")
        for first in range(1, TOPICS, PER_BATCH):
            client.call(SEND_BATCH, fields, batch(range(first, min(first + PER_BATCH, TOPICS))))
        level(c)
        report.figure("lite topics", [c.metrics(leader)["ledgermq_light_queues"]], "topics", least=TOPICS)
        report.figure("the leader's resident memory", [usage(c.pid("g0-" + name))[0]], "MiB", most=WANTED_MIB)
    finally:
        c.script("wipe")
