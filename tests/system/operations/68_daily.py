#!/usr/bin/env python3
"""mqadmin topic, group and user: create changes nothing that exists, and alter changes only what is named."""

import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import run, until
from catalogue import ADMIN, closed_cluster, send_code
from closed import Daemon, write_key
from dev_broker import announcement, spawn
from manual import expect_lines, read_section, steps_of
from mqadmin import NAMESRV
from selection import long_case
from shell_user import ShellUser
from static_topics import Cluster

COMMIT, DELETE_GROUP, DELETE_TOPIC = 15, 207, 215


def start(root, names="ab", **settings):
    return Cluster(root, names, **settings), ShellUser(root, NAMESRV_ADDR=NAMESRV)


def at(cluster, name):
    return f"-b 127.0.0.1:{cluster.groups[name].replicas[0].port}"


def settings_of(user, noun, name):
    return {row["brokerName"]: row["settings"] for row in user.value(f"{noun} describe {name}")["brokers"]}


def kill(cluster, name):
    cluster.groups[name].replicas[0].kill()
    cluster.wait()


def the_page_works(root):
    Cluster(root, "a", of={"a": {"brokerName": "RaftNode00"}})
    steps = steps_of(read_section("operate/mqadmin.md", "First steps").replace("mq1:9876", NAMESRV))
    assert steps
    for commands, shown in steps:
        expect_lines(commands, shown, ShellUser(root).run(["sh", "-ec", commands]).stdout)


def each_broker_group_keeps_what_is_not_named(root):
    cluster, user = start(root, "abc")
    user.admin(f"updateTopic {at(cluster, 'a')} -t T -r 2 -w 2 -p 4 -o true -a +trace=true")
    user.admin(f"updateTopic {at(cluster, 'b')} -t T -r 3 -w 3 -o false -a +trace=5%,+deduplicate=true")
    user.admin(f"updateSubGroup {at(cluster, 'a')} -g G -s false -A +priority.factor=7")
    user.admin(f"updateSubGroup {at(cluster, 'b')} -g G -o true")
    topics, groups = settings_of(user, "topic", "T"), settings_of(user, "group", "G")
    for line in "topic create T --queues 9", "group create G --retries 9":
        assert "already" in user.admin(line, 1) and user.value(f"{line} --if-not-exists") == {"steps": []}
        assert "would change" in user.admin(line.replace("create", "alter").replace("--queues 9", "--access none") + " --dry-run")
    user.admin(f"group create {'g' * 120} --dry-run")
    assert "1 to 120" in user.admin(f"group create {'g' * 121} --dry-run", 1)
    user.admin("topic alter T --type fifo --attributes -deduplicate")
    user.admin("group alter G --retries 3")
    traces = {"a": "true", "b": "5%"}
    assert settings_of(user, "topic", "T") == {
        name: topics[name] | {"attributes": {"message.type": "FIFO", "trace": traces[name]}} for name in "ab"}
    assert settings_of(user, "group", "G") == {name: groups[name] | {"retryMaxTimes": 3} for name in "ab"}


def a_reset_takes_all_topics_and_can_be_undone(root):
    cluster, user = start(root, "a", queueNobodyMs=100)
    client = cluster.at("a")
    for topic in "T", "U":
        user.admin(f"topic create {topic} --queues 1")
        for _ in range(3):
            client.put(topic, b"x")
        client.call(COMMIT, {"consumerGroup": "G", "topic": topic, "queueId": 0, "commitOffset": 1})

    def offsets():
        return [row["consumerOffset"] for row in user.value("group describe G")["queues"]]

    assert user.value("group reset G --to end --dry-run")["skipped"] == 4 and offsets() == [1, 1]
    undo = re.findall("^To undo: mqadmin (.*)", user.admin("group reset G --to end"), re.M)
    assert offsets() == [3, 3]
    for line in undo:
        assert line.startswith("group reset ")
        user.admin(line)
    assert offsets() == [1, 1]
    for line, after in (("group reset G --to beginning --topic U", [1, 0]), ("group reset G --to -2h", [0, 0]),
                        ("group reset G --topic T --broker a --queue 0 --offset 2 --discard", [2, 0]),
                        ("resetOffset -g G -t U -s end", [2, 3]), ("resetOffset -g G -t T -s beginning", [0, 3])):
        user.admin(line)
        assert offsets() == after, line
    for line, cause in (("G", "--to"), ("G --to end --offset 1", "--to"), ("G --offset 1", "--queue"),
                        ("Typo --to end", "--topic"), ("G --to end --queue 0", "--broker"),
                        ("G --to soon", "--to soon is no time: beginning, end"), ("G --to 5", "--offset"),
                        ("G --offsets a:0=1", "--topic"), ("G --topic T --offsets a:0=1 --to end", "excludes"),
                        ("G --topic T --offsets a:0=1", "--discard"), ("G --topic T --offsets a:x", "brokers of the topic"),
                        ("Typo --to end --topic T", "Typo"), ("G --to end --topic ''", "topic")):
        assert cause in user.admin(f"group reset {line}", 1), line
    assert offsets() == [0, 3]
    for line in "group lag G", "group lag", "backlog G":
        until(lambda line=line: {row["topic"]: row["lag"] for row in user.value(line)} == {"T": 3, "U": 0}, line)
    remedies = until(lambda: re.findall("^ +mqadmin (.*)", user.admin("group lag G"), re.M), "the group lacks clients")
    for line in remedies:
        assert line.startswith("group ") and "dry run" in user.admin(line), line
    assert "no running broker has the group Typo" in user.admin("group lag Typo")
    assert "--since soon is no time" in user.admin("dlq list G --since soon", 1)
    assert "--until is before --since" in user.admin("dlq list G --since 1h --until 2h", 1)


def a_terminal_gets_the_words_of_the_console(root):
    cluster, user = start(root, of={"b": {"fileReservedTime": 100}})
    user.admin("topic create T --queues 2")
    user.admin("topic create U --queues 1 --type fifo")
    for _ in range(3):
        cluster.at("a").put("T", b"x")
    cluster.at("a").commit(1, group="G")
    row = {"topic": "T", "type": "Normal", "retention": "3 d or more", "queues": 4, "messages": 3, "groups": 1, "lag": 2}
    until(lambda: [each for each in user.value("topic list --long") if row.items() <= each.items()], "the figures")
    assert re.search(r"^#Topic +#Type.*\nT +Normal +3 d or more +4 +3 .*\nU +FIFO .* -$", user.at_terminal("topic list"), re.M)
    assert re.search(r"^a .* Normal +3 d\b.*\nb .* Normal +100 h\b", user.at_terminal("topic describe T"), re.M)
    assert user.admin("topic list") == "T\nU\n" and re.search("UNSPECIFIED +default", user.admin("topic describe T"))
    assert user.at_terminal("topic list --json") == '[{"topic":"T"},{"topic":"U"}]\n'


@long_case
def wrong_input_changes_nothing(root):
    cluster, user = start(root, "a")
    for line, cause in (("topic alter T -q 2", "no broker has the topic"), ("group alter G -r 2", "no broker has the group"),
                        ("topic delete T", "no broker has"), ("group delete G", "no broker has"),
                        ("group describe G", "no broker has"), ("topic alter T", "no setting"),
                        ("topic create T --queues 0", "--queues"), ("topic create T --retention 6M", "--retention 6M"),
                        ("topic create T --retention ''", "--retention"), ("topic create T --compacted", "archive"),
                        ("topic create T --type lifo", "FIFO"), ("topic create T --access rw", "read-write"),
                        ("topic create T -a trace", "key=value"), ("topic create T -a trace=", "key=value"),
                        ("topic create T -T fifo -a message.type=DELAY", "twice"), ("topic create 'a b'", "name"),
                        ("topic create T -c ''", "-c is empty"), ("topic create T -c Other", "Other"),
                        ("group create G --orderly maybe", "true or false")):
        assert cause in user.admin(line, 1), line
    assert not cluster.config("a") and user.value("group list") == []


@long_case
def an_interrupted_creation_is_finished(root):
    cluster, user = start(root)
    for noun, options, removal in (("group", "--retries 2", (DELETE_GROUP, {"groupName": "T"})),
                                   ("topic", "--type fifo -q 2", (DELETE_TOPIC, {"topic": "T"}))):
        line = f"{noun} create T {options}"
        user.admin(line)
        whole = settings_of(user, noun, "T")
        for again in line, line + " --if-not-exists":
            assert "already" in user.admin(line, 1)
            cluster.at("b").call(*removal)
            assert "already" in user.admin(line.replace("2", "3"), 1)
            user.admin(again)
            assert settings_of(user, noun, "T") == whole
    cluster.at("b").call(*removal)
    cluster.at("a").put("T", b"its key must stay")
    assert "moves its keys" in user.admin(again) and not cluster.config("b")


@long_case
def deletions_are_judged(root):
    os.mkdir(f"{root}/archive")
    cluster, user = start(root, "a", archiveUrl=f"file://{root}/archive")
    user.admin("topic create T --queues 2 --retention '90 days'")
    user.admin("topic create C --compacted")
    assert [user.value(f"topic describe {name}")["brokers"][0]["retention"] for name in "TC"] == ["90d", "forever"]
    for _ in range(3):
        cluster.at("a").put("T", b"kept", queue=1)
    cluster.at("a").commit(1, queue=1, group="G")
    user.admin("group create idle")
    until(lambda: [(row["group"], row["lag"]) for row in user.value("group list")] == [("G", 2), ("idle", None)], "the lag")
    assert [row["lag"] for row in user.value("group describe G")["queues"] if row["queueId"] == 1] == [2]
    assert "--discard" in user.admin("topic alter T --queues 1", 1)
    assert "expire sooner" in user.admin("topic alter T --retention 1h")
    user.admin("topic alter T --retention default --queues 4")
    assert cluster.config("a")["writeQueueNums"] == 4 and not cluster.config("a").get("attributes")
    assert "group G has not read 2" in user.admin("topic delete T --dry-run")
    user.admin("group delete G --discard")
    assert "removing 3 messages" in user.admin("topic delete T --discard")
    assert user.value("topic list") == [{"topic": "C"}] and [row["group"] for row in user.value("group list")] == ["idle"]


@long_case
def a_group_that_is_down_follows(root):
    cluster, user = start(root)
    until(lambda: "CATALOGUE_SHARE" in user.admin("updateTopic -c DefaultCluster -t T --dry-run"), "the groups have met")
    user.admin("updateStaticTopic -c DefaultCluster -t S -q 2")
    assert "static" in user.admin("topic alter S --queues 4", 1)
    for line in "topic alter S -a trace=true", "topic create T -q 2 -a trace=true", "topic create Old", "group create G -o":
        user.admin(line)
    kill(cluster, "b")
    assert "Old on b: would remove an unknown number of messages" in user.admin("topic delete Old", 1)
    assert "G on b: would give up an unknown number of unread messages" in user.admin("group delete G", 1)
    for line in ("topic alter T --type fifo", "topic create New", "topic delete Old --discard", "group alter G -r 3",
                 "group create H"):
        assert "b is down, and will follow" in user.admin(line), line
    cluster.groups["b"].replicas[0].start()
    cluster.wait()
    for noun, name in ("topic", "T"), ("topic", "New"), ("topic", "S"), ("group", "G"), ("group", "H"):
        until(lambda noun=noun, name=name: (found := settings_of(user, noun, name)).get("b") == found["a"], f"{name} follows")
    until(lambda: not cluster.config("b", "Old"), "the deletion follows")


@long_case
def one_of_several_clusters_must_be_named(root):
    cluster, user = start(root, of={"b": {"brokerClusterName": "Other"}})
    assert "several clusters" in user.admin("topic create T", 1)
    user.admin("topic create T --cluster Other")
    assert cluster.config("b") and not cluster.config("a")
    user.admin("updateTopic -c Other -t %DLQ%g")
    for line in "topic list -c Other --all", "topicList":
        until(lambda line=line: {"T", "b", "Other", "%DLQ%g"} <= set(user.admin(line).split()), line)
    assert [user.admin(f"topic list -c {name}") for name in ("Other", "DefaultCluster")] == ["T\n", ""]
    assert "several clusters" in user.admin("exportDefinitions --yaml", 1)
    cluster.at("b").put("T", b"x")
    cluster.at("b").commit(0, group="-g")
    assert "several clusters" in user.admin("group reset --group -g --to end", 1)
    user.admin(re.search("^To undo: mqadmin (.*)", user.admin("group reset --group -g --to end -c Other"), re.M)[1])
    assert cluster.at("b").committed(group="-g") == 0
    kill(cluster, "b")
    assert "a cluster that is down" in user.admin("topic create T", 1)


@long_case
def users_keep_what_is_not_named(root):
    replica = closed_cluster(root, "a").groups["a"].replicas[0]
    user = ShellUser(root, NAMESRV_ADDR=NAMESRV, LEDGERMQ_ACCESS_KEY_FILE=write_key(f"{root}/key", ADMIN))
    key = "shop", "the-first-secret"
    assert "has the user" in user.admin("user alter shop -g -f new.key", 1)
    user.admin("topic create T")
    user.admin(f"user create shop --password {key[1]} --type normal")
    user.admin("createAcl -s User:shop -r Topic:T -a Pub -d Allow")
    assert "exists" in user.admin("user create shop -g -f new.key", 1)
    user.admin("user create shop -g -f new.key --if-not-exists")
    assert not os.path.exists(f"{root}/new.key")
    user.admin("user alter shop --status disable")
    assert send_code(replica, key) != 0
    user.admin("user alter shop --status enable")
    assert send_code(replica, key) == 0
    assert [rule["resource"] for rule in user.value("user describe shop")["rules"]] == ["Topic:T"]
    assert "has the user" in user.admin("user delete shpo", 1)
    user.admin("user delete shop")
    assert [row["username"] for row in user.value("user list")] == ["admin"]


def rules_add_up_and_none_is_dropped_unasked(root):
    closed_cluster(root, "ab")
    user = ShellUser(root, NAMESRV_ADDR=NAMESRV, LEDGERMQ_ACCESS_KEY_FILE=write_key(f"{root}/key", ADMIN))
    user.admin("user create shop --password the-first-secret")

    def rules():
        rows = [f"{row['resource']} {row['decision']} {','.join(row['actions'] + row.get('sourceIps', []))}"
                for row in user.value("user describe shop")["rules"]]
        assert all(rows.count(row) == 2 for row in rows), rows
        return set(rows)

    user.admin("user allow shop --topic T --actions Pub")
    assert "shop is allowed Pub,Sub on Topic:T" in user.admin("user allow shop --topic T --group G --actions Sub")
    user.admin("user allow shop --resources 'Cluster:*' --actions Get --sourceIp 10.0.0.0/8")
    user.admin("user deny shop --topic Secret")
    before = {"Topic:T Allow Pub,Sub", "Group:G Allow Sub", "Cluster:* Allow Get,10.0.0.0/8", "Topic:Secret Deny All"}
    assert rules() == before
    user.admin("topic create T")
    shop = ShellUser(root, NAMESRV_ADDR=NAMESRV, LEDGERMQ_ACCESS_KEY_FILE=write_key(f"{root}/shop", ("shop", "the-first-secret")))
    assert shop.at_terminal("topic list") == "T\n" and "permission" in shop.admin("topic list --long", 1)
    assert shop.admin("tail T --group G --exit") == "" and "permission" in shop.admin("tail T --group Other --exit", 1)
    for line, cause in (("deny shop -t New,T -a Pub", "revoke it first"), ("allow shop -t Secret -a Pub", "revoke it first"),
                        ("allow shop -r Cluster:* -a Get", "revoke it first"), ("allow shop -a Pub", "--topic"),
                        ("allow shop -r Cluster:* -a List --sourceIp 11.0.0.0/8", "revoke it first"),
                        ("deny shop -t T --sourceIp 10.0.0.0/8", "revoke it first"),
                        ("allow shpo -t T -a Pub", "has the user"), ("allow shop -t T -a Read", "Pub, Sub"),
                        ("revoke shop", "--all"), ("revoke shop --all -t T", "--all"), ("revoke shop -t ''", "empty"),
                        ("revoke shop -t Typo", "Topic:Typo"), ("revoke shpo --all", "has the user")):
        assert cause in user.admin(f"user {line}", 1), line
    user.admin("user revoke shop --topic T --dry-run")
    assert rules() == before
    user.admin("user deny shop --topic T --actions Pub,Sub")
    user.admin("user deny shop --resources 'Cluster:*' --actions Get")
    assert "Cluster:* Deny Get" in rules()
    assert "shop now has no rule on Cluster:*" in user.admin("user revoke shop --topic Secret --resources 'Cluster:*'")
    assert rules() == {"Topic:T Deny Pub,Sub", "Group:G Allow Sub"}
    user.admin("user revoke shop --all")
    assert not rules()


def an_added_action_brings_no_other_to_a_broker_group(root):
    cluster = closed_cluster(root, "ab")
    user = ShellUser(root, NAMESRV_ADDR=NAMESRV, LEDGERMQ_ACCESS_KEY_FILE=write_key(f"{root}/key", ADMIN))
    user.admin("user create shop --password the-first-secret")
    user.admin(f"createAcl {at(cluster, 'a')} -s User:shop -r Topic:T -a Pub -d Allow")
    user.admin(f"createAcl {at(cluster, 'b')} -s User:shop -r Topic:Secret -a Pub -d Deny")
    before = user.value("user describe shop")["rules"]
    for line in "allow shop -t T -a Sub", "deny shop -t New,Secret -a Sub":
        assert "b has another rule" in user.admin(f"user {line}", 1), line
    assert user.value("user describe shop")["rules"] == before
    user.admin("user deny shop -t Secret -a Pub,Sub")
    kill(cluster, "b")
    assert "b is down" in user.admin("user allow shop -t T -a Sub", 1)
    for line in "allow shop -t T -a Pub,Sub", "deny shop -t Secret -a Get", "revoke shop -t T":
        user.admin(f"user {line}")


@long_case
def without_an_address_only_a_development_broker_is_used(root):
    user, nameserver = ShellUser(root), Daemon(root, "mqnamesrv", 9876, kvConfigPath=f"{root}/kv.json").start()
    assert "no nameserver" in user.admin("topic list", 2)
    nameserver.kill()
    assert announcement(spawn(root, ["mqbroker", "--dev"]))
    for line in "topic create T", "topic alter T -q 2", "topic describe T", "group create G", "group list", "topic delete T":
        assert "NAMESRV" not in user.admin(line)
    assert user.value("topic list") == []
    assert "no nameserver" in user.admin("topic list", 2, NAMESRV_ADDR="")


if __name__ == "__main__":
    TESTS = (the_page_works, each_broker_group_keeps_what_is_not_named, wrong_input_changes_nothing, deletions_are_judged,
             an_interrupted_creation_is_finished, a_reset_takes_all_topics_and_can_be_undone,
             a_group_that_is_down_follows, one_of_several_clusters_must_be_named, users_keep_what_is_not_named,
             a_terminal_gets_the_words_of_the_console, an_added_action_brings_no_other_to_a_broker_group,
             rules_add_up_and_none_is_dropped_unasked, without_an_address_only_a_development_broker_is_used)
    sys.exit(run([(test.__name__, test) for test in TESTS]))
