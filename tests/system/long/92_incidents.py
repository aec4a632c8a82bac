#!/usr/bin/env python3
"""Types the commands of docs/operate/incidents.md on a secured cluster, and checks what its text says of their effects."""

import json
import subprocess
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import python_client
from brokers import TOP, WAIT_S, run, until
from closed import Closed
from manual import expect_lines, section, steps_of
from shell_user import ShellUser

PAGE = Path(TOP, "docs/operate/incidents.md").read_text("utf-8")
POISON_ID, LETTER_ID = "7F0000015A3C0001", "C000020A000078BF00000000000022F0"
ledgermq = python_client.load()


class Service:
    """An orderly POP consumer of Payments. It leaves the messages in `hanging` unfinished, and fails those in `failing`."""

    def __init__(self, client, group, hanging=(), failing=()):
        self.hanging, self.failing, self.heard = set(hanging), set(failing), []
        self.consumer = client.consumer("Payments", group=group, shared=True, orderly=True)
        self.stopping, self.thread = threading.Event(), threading.Thread(target=self.consume, daemon=True)
        self.thread.start()

    def consume(self):
        while not self.stopping.is_set():
            for message in self.consumer.poll(1, 0.1):
                if message.text in self.failing:
                    message.retry(0.1)
                elif message.text not in self.hanging:
                    message.ack()
                self.heard.append(message.text)

    def expect(self, *bodies):
        """Returns the next deliveries, which must be these."""
        until(lambda: len(self.heard) >= len(bodies), f"{bodies} are delivered")
        heard, self.heard = self.heard, []
        assert sorted(heard) == sorted(bodies), (heard, bodies)
        self.consumer.commit(WAIT_S)
        return heard

    def stop(self):
        self.stopping.set()
        self.thread.join()
        self.consumer.close()


class Shop:
    def __init__(self, root):
        self.root, self.cluster, self.ids = root, Closed(root, queueStuckMs=500), {}
        self.real_ids, self.typed = {}, []
        self.operator = ShellUser(root, NAMESRV_ADDR=self.cluster.namesrv.address, LEDGERMQ_TLS_CONFIG_FILE=self.cluster.tls_file,
                                  LEDGERMQ_ACCESS_KEY_FILE=self.cluster.key_file("admin"))
        self.await_output("mqadmin cluster list", "broker-s")
        for line in ("topic create Payments --type fifo --queues 1", "group create ledger --retries 0", "group create shipping",
                     "role allow payments --topic Payments --group ledger,shipping --actions Pub,Sub",
                     "user create shop --roles payments --generate --passwordFile shop.key"):
            self.operator.admin(line)
        self.client = self.connect("shop.key")

    def connect(self, key_file):
        return ledgermq.Client(self.cluster.namesrv.address, accessKeyFile=f"{self.root}/{key_file}", maxReconsumeTimes=0,
                               tlsConfigFile=self.cluster.tls_file, consumeFromWhere="CONSUME_FROM_FIRST_OFFSET")

    def pay(self, *bodies):
        for body in bodies:
            customer = body.partition("-")[0]
            self.ids[body] = self.client.send("Payments", body, keys=customer, sharding_key=customer, timeout=WAIT_S).id

    def type(self, commands):
        return subprocess.run(["bash", "-ec", commands], env=self.operator.env, cwd=self.root, text=True, timeout=WAIT_S,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)

    def await_output(self, commands, text):
        until(lambda: text in self.type(commands).stdout, f"{commands} prints {text}")

    def follow(self, title, number=0):
        """Types one block of a section, with this run's ids for those of the page."""
        step = steps_of(section(PAGE, title))[number]
        self.typed.append(step)
        for sample, real in self.real_ids.items():
            step = [text.replace(sample, real) for text in step]
        commands, shown = step
        done = self.type(commands)
        assert done.returncode == 0, f"{commands}{done.stdout}"
        expect_lines(commands, shown, done.stdout)


def poison_and_dead_letters(shop, ledger):
    shop.pay("pat-1")
    ledger.expect("pat-1")
    shop.real_ids[POISON_ID] = shop.ids["pat-1"]
    shop.pay("pat-2", "ann-1", "ann-2", "ann-3")
    ledger.expect("ann-1", "ann-2", "ann-3")
    shop.await_output("mqadmin group lag ledger", "stuck")
    shop.follow("A poison message")
    shop.follow("A poison message", 1)
    ledger.expect("pat-2")

    shop.pay("eve-1", "max-1")
    ledger.expect("eve-1", "max-1")
    until(lambda: len(shop.operator.value("dlq list ledger")) == 3, "three dead letters")
    [shop.real_ids[LETTER_ID]] = [row["offsetMsgId"] for row in shop.operator.value("dlq list ledger")
                                  if row["msgId"] == shop.ids["eve-1"]]
    shop.follow("Dead letters")
    ledger.hanging, ledger.failing = set(), set()
    shop.follow("Dead letters", 1)
    ledger.expect("pat-1", "max-1")


def erasure(shop):
    shop.follow("A request for erasure")
    shop.follow("A request for erasure", 1)
    assert shop.operator.admin("message find --all-topics --key eve").count("eve-1") == 2, "a discarded message stays readable"


def leaked_key(shop):
    shop.follow("A leaked key")
    try:
        shop.pay("thief-1")
    except ledgermq.Error as error:
        assert error.status == ledgermq.Status.DENIED, error
    assert "thief-1" not in shop.ids
    shop.follow("A leaked key", 1)
    shop.client.close()
    with shop.connect("shop-2.key") as shop.client:
        shop.pay("ann-4")
    audit = Path(shop.cluster.group.replicas[0].dir, "audit")
    until(lambda: '"shop"' in (audit / "refusals.jsonl").read_text(), "the refusal is audited")
    changes = [json.loads(line) for line in (audit / "changes.jsonl").read_text().splitlines()]
    by_admin = {change.get("request") for change in changes if change.get("user") == "admin"}
    assert by_admin >= {"SKIP_MESSAGE", "LETTERS_DISCARD", "REDELIVER", "AUTH_UPDATE_USER"}, by_admin


def incidents(root):
    shop = Shop(root)
    ledger, shipping = Service(shop.client, "ledger", ["pat-1"], ["eve-1", "max-1"]), Service(shop.client, "shipping")
    poison_and_dead_letters(shop, ledger)
    shop.follow("Replay one customer")
    assert ledger.expect("ann-1", "ann-2", "ann-3") == ["ann-1", "ann-2", "ann-3"]
    shipping.expect(*shop.ids)
    until(lambda: {row["lag"] for row in shop.operator.value("group lag")} == {0}, "both groups have finished")
    shop.follow("Prove what happened")
    for service in ledger, shipping:
        service.stop()
        assert not service.heard, service.heard
    erasure(shop)
    leaked_key(shop)
    assert shop.typed == steps_of(PAGE), "every block of the page is typed, in its order"


if __name__ == "__main__":
    sys.exit(run([("incidents", incidents)]))
