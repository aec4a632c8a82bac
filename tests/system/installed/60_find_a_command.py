#!/usr/bin/env python3
"""A newcomer finds a subcommand through help, suggestions and completion."""

import os
import re
import shlex
import socket
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import run, until
from catalogue import ADMIN, closed_cluster
from closed import write_key
from mqadmin import NAMESRV
from shell_user import ShellUser

COMPLETE = 'source <(mqadmin help bash); COMP_LINE=$0; COMP_POINT=${#0}; _mqadmin mqadmin; printf "%s\\n" "${COMPREPLY[@]}"'


def complete(user, line):
    done = user.run(["bash", "-c", COMPLETE, f"mqadmin {line}"])
    assert not done.stderr, done
    return done.stdout.split()


def all_names(user):
    return re.findall(r"^   (\w+(?: \w+)?)  ", user.admin("help all"), re.M)


def help_is_one_screen(root):
    user = ShellUser(root)
    screen = user.admin("--help")
    assert screen == user.admin("", 2) == user.admin("help") == user.admin("help -h")
    assert len(screen.splitlines()) < 24 and max(map(len, screen.splitlines())) <= 100, screen
    shown = {f"{noun} {action}" for noun, actions in re.findall(r"^  (\w+) +([a-z, ]+)$", screen, re.M)
             for action in actions.split(", ")}
    assert {"topic list", "group lag", "dlq resend", "tx list", "cluster list"} <= shown, screen
    assert not {"message life", "tx status"} & shown, screen
    assert shown == {name for name in all_names(user) if " " in name}
    assert {"updateTopic", "topicList", "clusterRT"} <= set(all_names(user))
    for page in "all", "man", "markdown", "topic":
        assert "topic list" in (text := user.admin(f"help {page}")) and "topicsList" not in text, page
    assert complete(user, "topics") == [] and "'topicsList:" not in user.admin("help zsh")
    assert user.admin("topicsList -h") == user.admin("topic list -h")
    assert "group alter" in user.admin("group -h") == user.admin("help group")
    assert "--retention" in user.admin("help topic alter") == user.admin("topic alter -h")
    assert user.admin("version") == user.admin("--version")


def every_subcommand_has_an_example_that_parses(root):
    """A final -h prints the help only if all words before it were understood."""
    user = ShellUser(root)
    names = all_names(user)
    assert len(names) > 100
    for name in names:
        usage = user.admin(f"{name} -h")
        example = re.search(r"^Example: mqadmin (.*)", usage, re.M)
        assert example, f"add {name} to tools/mqadmin/examples.c"
        assert user.admin(f"{example[1]} -h") == usage, example[1]
        required = re.findall(r"^ (-\w),(--\S+) .*\(required\)$", usage, re.M)
        for spellings in required:
            if set(spellings).isdisjoint(shlex.split(example[1])):
                assert "takes one" in user.admin(f"{example[1]} {spellings[0]} again -h", 2), example[1]


def near_misses_get_a_suggestion(root):
    user = ShellUser(root)
    for typed, meant in (("createTopic T", '"topic create"'), ("listTopics", '"topic list"'), ("lag", '"group lag"'),
                         ("topic rm T", '"topic delete"'), ("describe group G", '"group describe"'), ("doktor", '"doctor"'),
                         ("groups list", '"group list"'), ("topic ls", '"topic list"'),
                         ("role create R", '"role allow"'), ("quota update Topic:T", '"quota set"'),
                         ("topic create T --retension 1d", "--retention"),
                         ("updateTopic --cluster=C", "--clusterName")):
        assert f"did you mean {meant}?" in user.admin(typed, 2), typed
    assert "did you mean" not in user.admin("xylophone", 2) + user.admin("topic list --xylophone", 2)
    assert "topic is missing" in user.admin("topic delete ''", 2) and "takes one topic" in user.admin("topic delete A B", 2)
    assert "takes one" in user.admin("backlog A B", 2) and "--all" in user.admin("dlq resend G", 2)


def errors_name_what_was_typed(root):
    user = ShellUser(root, NAMESRV_ADDR=NAMESRV)
    for typed in "topic create", "topicCreate", "topic list", "dlq list", "dlqList", "spool list":
        assert f'mqadmin: {typed} has no option "--xylophone"; mqadmin {typed} -h' in user.admin(f"{typed} --xylophone", 2)
    for typed in "group describe", "groupDescribe":
        assert f"mqadmin: {typed}: the group is missing" in user.admin(typed, 2)
        assert f"mqadmin: {typed}: " in user.admin(f"{typed} G", 1)
    for typed, cause in (("dlq list", "the group is missing"), ("user allow", "the user is missing"),
                         ("user allow U", "--actions is missing"),
                         ("dlqList", "-g (consumerGroup) is missing"), ("removeReplica --broker a", "has no option")):
        assert cause in user.admin(typed, 2), typed


def short_commands_share_their_option_names(root):
    user = ShellUser(root, NAMESRV_ADDR=NAMESRV)
    for typed in ("dlq list --group G --tag a --count 3", "dlq resend G --id 7F00", "message find T --broker a --queue 0",
                  "tail T --exit --broker a --queue 0", "topic route T", "topic status T", "message life 7F00"):
        assert NAMESRV in user.admin(typed, 1), typed  # It has got as far as asking the nameserver, which is not there.
    assert "(also --since)" in user.admin("dlq list -h")


def completion_knows_names(root):
    closed_cluster(root, "a")
    user = ShellUser(root)
    user.admin(f"profile create prod -n {NAMESRV} --accessKeyFile {write_key(root + '/key', ADMIN)}")
    for line in "topic create Orders", "topic create 'Or|id'", "group create billing":
        user.admin(f"--profile prod {line}")
    for line, words in (("gro", ["group"]), ("topic de", ["describe", "delete"]), ("topic alter T --ret", ["--retention"]),
                        ("profile use ", ["prod"]), ("doctor --profile=p", ["prod"]),
                        ("--profile prod topic delete Or", ["Orders", r"Or\|id"]),
                        (f"topicStatus -n '{NAMESRV}' --topic=Ord", ["Orders"]),
                        ("tail --profile prod ", ["Orders", r"Or\|id"]), ("tail --profile prod TB", ["TBW102"]),
                        ("group lag --profile prod ", ["billing"]), ("dlq list --profile prod billing ", []),
                        ("backlog --profile prod -g ", ["billing"]), ("user alter --profile prod a", ["admin"]),
                        ("topic delete --profile prod Orders ", []), ("topic delete -n $(>evaluated) `>evaluated`", [])):
        until(lambda line=line, words=words: complete(user, line) == words, line)
    assert not os.path.exists(f"{root}/evaluated")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        assert complete(user, f"topic delete -n 127.0.0.1:{silent.getsockname()[1]} Or") == []


if __name__ == "__main__":
    TESTS = (help_is_one_screen, every_subcommand_has_an_example_that_parses, near_misses_get_a_suggestion,
             errors_name_what_was_typed, short_commands_share_their_option_names, completion_knows_names)
    sys.exit(run([(test.__name__, test) for test in TESTS]))
