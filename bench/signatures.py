"""Section "signatures" of bench/run.py: what access control costs senders, with rules to look at and without TLS."""
import os
import secrets
import statistics
import subprocess

from measure import OUT, PRODUCERS, RUNS, produce, report, wiped

# name, connections, window, and the share of the open cluster's rate that must remain
LOADS = (("closed loop", PRODUCERS, 1, 0.94), ("pipelined", 8, 64, 0.80))
OTHER_RULES = 20


def private_file(name, text):
    path = os.path.join(OUT, name)
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as f:
        f.write(text)
    return path


def key_file(user):
    return private_file(user + ".key", "accessKey=%s\nsecretKey=%s\n" % (user, secrets.token_hex(16)))


def add_sender(c, admin, sender):
    def mqadmin(verb, *options):
        subprocess.run([os.path.join(c.bin, "mqadmin"), verb, "-n", c.namesrv, "-c", "RaftCluster", *options], check=True,
                       stdout=subprocess.DEVNULL, env=dict(os.environ, LEDGERMQ_ACCESS_KEY_FILE=admin))

    mqadmin("createUser", "-u", "sender", "--passwordFile", sender)
    resources = ["Topic:other-%d" % n for n in range(OTHER_RULES)] + ["Topic:bench"]
    mqadmin("createAcl", "-s", "User:sender", "-r", ",".join(resources), "-a", "Pub,Create,Get", "-d", "Allow")


def rates(closed):
    """Messages per second for each load."""
    admin, sender = key_file("admin"), key_file("sender")
    c = wiped("signatures", extra="authorizationEnabled=true initAuthenticationUserFile=" + admin if closed else "")
    key = ("--accessKeyFile", sender) if closed else ()
    try:
        if closed:
            add_sender(c, admin, sender)
        produce(c, PRODUCERS, 1, "-d", "1", *key)  # does not count
        return [produce(c, connections, window, *key)["messagesPerSecond"] for _, connections, window, _ in LOADS]
    finally:
        c.script("wipe")
        os.remove(admin)
        os.remove(sender)


def signatures():
    report.section("the price of signatures and rules: open and closed in turns")
    runs = {False: [], True: []}
    for i in range(RUNS):
        for closed in (True, False) if i % 2 else (False, True):
            runs[closed].append(rates(closed))
    for load, (name, _, _, least) in enumerate(LOADS):
        plain, signed = ([run[load] for run in runs[closed]] for closed in (False, True))
        report.figure(name + ": signed against plain", [s / p for s, p in zip(signed, plain)], "times", least=least,
                      plain=round(statistics.median(plain)), signed=round(statistics.median(signed)))
