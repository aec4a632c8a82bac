"""Sections "topics" and "many-topics" of bench/run.py: what it costs to write to many topics at once."""
from measure import PRODUCERS, RUNS, produce, report, wiped

TOPICS = 1000  # of 8 queues each
LEAST = 0.9  # of the rate to one topic
LOADS = (("closed loop", PRODUCERS, 1), ("pipelined", 8, 64))
WARM_UP = 700000  # messages: then the tails of all queues are half full, as they are on average in the long run
MANY, MANY_SECONDS = 10000, 120  # The journal of index rows takes half a minute to fill.


def topics():
    report.section("sends to %d topics at random, against sends to one, in turns on one cluster" % TOPICS)
    c = wiped("topics")
    try:
        produce(c, 8, 64, "--topics", str(TOPICS), "-m", str(WARM_UP), "-s", "64")
        for name, connections, window in LOADS:
            pairs = [{count: produce(c, connections, window, "--topics", str(count))["messagesPerSecond"]
                      for count in ((1, TOPICS) if i % 2 else (TOPICS, 1))} for i in range(RUNS)]
            report.figure(name + ": one topic", [pair[1] for pair in pairs], "msg/s")
            report.figure(name + ": ratio", [pair[TOPICS] / pair[1] for pair in pairs], "", least=LEAST)
    finally:
        c.script("wipe")


def many_topics():
    report.section("pipelined sends to %d topics for %d s, against sends to one" % (MANY, MANY_SECONDS))
    rates = {}
    for count in (1, MANY):
        c = wiped("topics", extra="logMaxBytes=2g")
        try:
            rates[count] = produce(c, 8, 64, "--topics", str(count), "-d", str(MANY_SECONDS))["messagesPerSecond"]
        finally:
            c.script("wipe")
    report.figure("one topic", [rates[1]], "msg/s")
    report.figure("ratio", [rates[MANY] / rates[1]], "", least=LEAST)
