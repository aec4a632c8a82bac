#!/usr/bin/python3
"""One bad week in a browser: a gRPC group's poison message, its dead letters, a replay, verdicts, timers and
transactions. With PICTURES=folder it saves what it sees, in both languages."""

import json
import os
import sys

from lib.browser import WEB, Browser, brokers, console

# isort: split
import grpc_cluster  # lib.browser has put their directory on the path
import mqadmin
from grpc_consumer import PUSH_CONSUMER, Consumer
from library_client import send_fields
from post import PATIENT_MS, Post, now, routed

HOUR_MS, HALF = 3600000, 4
FIELD = ".message-search input"
SETTINGS = {"queueStuckMs": 300, "queueNobodyMs": HOUR_MS, "transactionCheckMax": 1, "transactionTimeOut": 50,
            "transactionCheckInterval": 50}


def examine(page, name):
    for language in "zh", "en":
        page.look(language=language)
        assert not page.flaws(), (name, language, page.flaws())
        if "PICTURES" in os.environ:
            page.picture(f"{os.environ['PICTURES']}/{name}-{language}.png", 800)


def apply(page, effect, confirm=None):
    page.find(".plan[data-result=planned]")
    if confirm:
        page.type("[name=confirm]", confirm)
    examine(page, effect.replace(" ", "-"))
    page.click(effect)
    page.find(".plan[data-result=done]")
    page.click("Close")


def shows(page, table, field, *wanted):
    page.until(lambda: sorted(row[field] for row in page.rows(table)) == sorted(wanted), f"{wanted} as {field} of {table}")


def click_in_row(page, table, text, button):
    script = """return [...[...document.querySelectorAll(arguments[0])].find(row => row.innerText.includes(arguments[1]))
        ?.querySelectorAll('button, input') ?? []].find(element => (element.innerText || element.type) === arguments[2])"""
    page.until(lambda: page.run(script, f"[data-table={table}] tbody tr", text, button), f"{button} in the row of {text}").click()


def receives(consumer, *ids):
    """Acknowledges these messages, which must come in this order."""
    for wanted in ids:
        (delivery,) = consumer.take(1, {4: 1})
        assert delivery.id == wanted, (delivery.id, wanted)
        consumer.ack(delivery)


def start(root):
    mqadmin.start_nameserver(root)
    group = brokers.Group(root, 1, port=mqadmin.PORT, peer_port=mqadmin.PEER_PORT, namesrvAddr=mqadmin.NAMESRV,
                          grpcServerPort=mqadmin.PORT + 5, **brokers.STEADY | SETTINGS)
    leader = group.start()
    mqadmin.await_registered(1, leaders=1)
    grpc_cluster.create(leader, "Payments", "FIFO", consumeMessageOrderly=True)
    routed("Payments")
    server = console.Console(root, webDir=WEB, requestTimeoutMs=PATIENT_MS).start()
    return Post(leader.port), Consumer(leader.port + 5, "Payments", "Payments", "till@7"), server


def pay(shop, number, customer):
    body = b'{"customer":"%s","cents":%d}' % (customer.encode(), 100 * number)
    shop.mail("Payments", body, UNIQ_KEY=f"PAY{number}", KEYS=f"order-{number}", **{"__SHARDINGKEY": customer})


def check_skip(page, shop, till):
    for number, customer in enumerate(["bob", "ann", "ann", "bob"]):
        pay(shop, number, customer)
    receives(till, "PAY0")
    assert [delivery.id for delivery in till.take(1, {4: 1})] == ["PAY1"]
    receives(till, "PAY3")
    page.go("/groups/Payments")
    for text in "Blocked key\nann", "till@7", "PAY1", "order-1":
        page.sees(text, ".diagnosis")
    examine(page, "stuck")
    page.click("Skip one message", ".diagnosis")
    page.sees("PAY1", "dialog")
    apply(page, "Skip 1 message")
    receives(till, "PAY2")
    page.sees("1 dead letter waits")
    examine(page, "group")


def check_verdicts(page, shop):
    shop.commit("audit", "Payments", 0)
    shop.commit("late", "Payments", 0)
    mqadmin.admin("group", "reset", "late", "--topic", "Payments", "--to", "end", "--discard")
    page.go("/messages/order-1?tab=groups&topic=Payments")
    page.sees("with the key order-1")
    wanted = {"Payments": "Skipped", "audit": "Waiting", "late": "Not consumed"}
    page.until(lambda: {row["group"]: row["state"] for row in page.rows("fates")} == wanted, f"the verdicts {wanted}")
    page.sees("A reset has passed it without an acknowledgement · 20")
    examine(page, "verdicts")
    page.go("/messages/order-3?tab=groups")
    page.sees("The group has acknowledged it")
    click_in_row(page, "fates", "audit", "Skip")
    apply(page, "Skip 1 message")
    page.sees("Skipped", "[data-lane=audit]")


def check_dead_letters(page, shop, till):
    for number in 4, 5, 6:
        pay(shop, number, "cay")
        till.dead_letter(till.take(1, {4: 1})[0])
    page.go("/groups")
    page.until(lambda: {(row["name"], row["state"], row["deadLettersWaiting"]) for row in page.rows("groups")}
               >= {("Payments", "Dead letters", "4")}, "four wait")
    examine(page, "groups")
    page.go("/dead-letters?group=Payments")
    shows(page, "messages", "state", *["Waiting"] * 4)
    click_in_row(page, "messages", "order-1", "checkbox")
    page.click("Resend")
    apply(page, "Resend 1 dead letter")
    receives(till, "PAY1")
    page.type(FIELD, "key:order-5\n")
    page.click("Discard matching")
    apply(page, "Discard 1 dead letter", confirm="Payments")
    page.go("/dead-letters?group=Payments")
    shows(page, "messages", "state", "Resent", "Discarded", "Waiting", "Waiting")
    page.sees("Waiting\n2", ".figures")
    examine(page, "letters")
    page.click("Resend all")
    apply(page, "Resend 2 dead letters")
    receives(till, "PAY4", "PAY6")
    page.go("/dead-letters")
    wanted = {"Payments": "0", "audit": "1"}
    page.until(lambda: {row["group"]: row["unsent"] for row in page.rows("dead")} == wanted, "only audit's letter waits")
    examine(page, "letter-groups")
    page.go("/")
    page.until(lambda: [row["where"] for row in page.rows("problems") if row["what"] == "Dead letters"] == ["audit"], "audit")


def check_replay(page, shop, till):
    shop.make("Tickets")
    shop.mail("Tickets", b'{"customer":"bob"}')
    routed("Tickets")
    page.go("/messages?q=field:customer=bob after:1h")
    page.click("Search all topics")
    page.sees("Searched")
    page.until(lambda: {"Payments", "Tickets"} <= {row["storedIn"] for row in page.rows("messages")}, "hits of both topics")
    examine(page, "all-topics")
    page.type(FIELD, "topic:Payments field:customer=bob after:1h\n")
    shows(page, "messages", "keys", "order-0", "order-3")
    page.click("Replay to a group")
    page.find("datalist option[value=Payments]")
    page.type("[name=group]", "Payments")
    examine(page, "replay-form")
    page.click("Preview")
    apply(page, "Replay 2 messages")
    receives(till, "PAY0", "PAY3")
    page.click("Search", ".message-search")  # `after:1h` is another time now, and the same replay.
    page.click("Replay to a group")
    page.type("[name=group]", "Payments\n")
    page.sees("the same replay has delivered before is left out", "dialog")
    page.sees("There is nothing to change", "dialog")


def messages_of_a_group(root):
    shop, till, server = start(root)
    till.announce(PUSH_CONSUMER)
    with Browser(server) as page:
        check_skip(page, shop, till)
        check_verdicts(page, shop)
        check_dead_letters(page, shop, till)
        check_replay(page, shop, till)


def check_timers(page, shop, api):
    for number in range(3):
        shop.mail("Reminders", b"remind %d" % number, UNIQ_KEY=f"LATER{number}", KEYS=f"order-{number}",
                  TIMER_DELIVER_MS=now() + (3 - number) * HOUR_MS)
    first = api.get("/timers", topic="Reminders", limit=2)
    assert ([row["msgId"] for row in first["rows"]], first["more"]) == (["LATER2", "LATER1"], True), first
    page.go("/topics/Reminders?tab=timers")
    shows(page, "timers", "keys", "order-0", "order-1", "order-2")
    examine(page, "timers")
    for typed, key in ("LATER0", "order-0"), ("order-1", "order-1"):
        page.type(".card .filter input", typed)
        shows(page, "timers", "keys", key)
    page.click("Cancel timer")
    page.sees("LATER1", "dialog")
    apply(page, "Cancel 1 timer")
    page.sees("No such timer waits")
    page.go("/topics/Reminders?tab=messages&q=text:remind")
    shows(page, "messages", "keys", "order-0", "order-2")
    page.sees("timer", "[data-field=storeTimestamp]")


def check_transactions(page, shop, api):
    def begin(number, **more):
        names = {"UNIQ_KEY": f"TX{number}", "KEYS": f"order-{number}"}
        fields = send_fields("Orders", TRAN_MSG="true", PGROUP="producers", **names, **more)
        shop.call(brokers.SEND, fields | {"f": HALF, "g": now()}, b"%d" % number)

    producer = Post(shop.sock.getpeername()[1])  # It is asked, and never answers.
    producer.call(brokers.HEARTBEAT, {}, json.dumps({"clientID": "p", "producerDataSet": [{"groupName": "producers"}]}).encode())
    for number in range(3):
        begin(number)
    begin(3, CHECK_IMMUNITY_TIME_IN_SECONDS=3600)
    page.go("/")
    page.sees("3 transactions", "[data-table=problems]")
    page.click("See why", "[data-table=problems]")
    shows(page, "transactions", "state", "Given up", "Given up", "Given up", "Undecided")
    examine(page, "transactions-all")
    page.click("Orders", "[data-table=transactions]")
    page.sees("order-3")
    examine(page, "transactions")
    for key, button, effect in ("order-0", "Commit", "Commit transaction"), ("order-3", "Roll back", "Roll back transaction"):
        click_in_row(page, "transactions", key, button)
        apply(page, effect)
    shows(page, "transactions", "keys", "order-1", "order-2")
    assert shop.read_all("Orders") == [b"0"]
    mqadmin.admin("updateBrokerConfig", "-c", "DefaultCluster", "-k", "transactionCheckMax", "-v", "1000000")
    click_in_row(page, "transactions", "order-1", "Resume")
    apply(page, "Resume transaction")
    shows(page, "transactions", "state", "Given up", "Undecided")
    actions = [row["action"] for row in api.get("/changes")["rows"]]
    assert actions == ["resumeTransaction", "rollbackTransaction", "commitTransaction", "cancelTimers"], actions


def messages_that_wait(root):
    shop, _, server = start(root)
    for topic in "Reminders", "Orders":
        shop.make(topic)
        routed(topic)
    with Browser(server, "operator") as page:
        check_timers(page, shop, server.login())
        check_transactions(page, shop, server.login())


sys.exit(brokers.run([(test.__name__, test) for test in (messages_of_a_group, messages_that_wait)]))
