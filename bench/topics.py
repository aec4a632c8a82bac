"""Section "topics" of bench/run.py: what it costs to write to many topics at once."""
from measure import PRODUCERS, RUNS, produce, report, wiped

TOPICS = 1000  # of 8 queues each
LEAST = 0.9  # of the rate to one topic
LOADS = (("closed loop", PRODUCERS, 1), ("pipelined", 8, 64))
WARM_UP = 700000  # messages: then the tails of all queues are half full, as they are on average in the long run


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
