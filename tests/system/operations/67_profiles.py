#!/usr/bin/env python3
"""Profiles give mqadmin its nameservers, key and TLS, and their key stays with their cluster."""

import os
import pathlib
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import run
from catalogue import ADMIN, closed_cluster
from closed import write_key
from mqadmin import NAMESRV, NAMESRV_PORT
from shell_user import ShellUser

NEEDS_KEY, NOT_USED = "listUser -c DefaultCluster", "profile prod is not used"


def the_key_stays_with_its_cluster(root):
    """Under another name the same servers count as another cluster, and would accept the key if it came."""
    port = closed_cluster(root, "a").groups["a"].replicas[0].port
    user, other = ShellUser(root), f"localhost:{NAMESRV_PORT}"
    write_key(f"{root}/my #1.key", ADMIN)
    wrong = write_key(f"{root}/wrong.key", ("admin", "a wrong secret"))
    user.admin(f"profile create prod -n {NAMESRV} --accessKeyFile 'my #1.key'")
    user.admin(f"{NEEDS_KEY} -n {NAMESRV}", 1)
    user.admin(f"{NEEDS_KEY} --profile prod", NAMESRV_ADDR="nonsense", LEDGERMQ_ACCESS_KEY_FILE=wrong)
    user.admin(f"{NEEDS_KEY} --profile prod --accessKeyFile {wrong}", 1)
    user.admin(NEEDS_KEY, LEDGERMQ_PROFILE="prod")
    assert "different nameservers" in user.admin(NEEDS_KEY, 2, LEDGERMQ_PROFILE="prod", NAMESRV_ADDR=other)

    user.admin("profile use prod")
    for line in NEEDS_KEY, f"{NEEDS_KEY} -n {NAMESRV}", f"listUser -b 127.0.0.1:{port}":
        assert "Super" in user.admin(line)
    for line in f"{NEEDS_KEY} -n {other}", f"{NEEDS_KEY} -n '{NAMESRV};{other}'", f"listUser -b localhost:{port}":
        assert NOT_USED in user.admin(line, 1)
        user.admin(f"{line} --profile prod")
    assert NOT_USED in user.admin(NEEDS_KEY, 1, NAMESRV_ADDR=other)
    user.admin(NEEDS_KEY, 1, LEDGERMQ_ACCESS_KEY_FILE=wrong)
    user.admin(f"{NEEDS_KEY} -n {NAMESRV} --profile none", 1)
    assert "no nameserver" in user.admin("topicList -n ''", 2)
    assert "cannot name a profile" in user.admin("topicList --profile ''", 2)


def an_undo_line_has_the_key_of_its_command(root):
    closed_cluster(root, "a")
    user, key = ShellUser(root), write_key(f"{root}/my #1.key", ADMIN)
    user.admin(f"profile create prod -n {NAMESRV} --accessKeyFile '{key}'")
    for line in "topic create T", "group create G":
        user.admin(f"{line} --profile prod")
    for options in "--profile prod", f"-n {NAMESRV} --accessKeyFile '{key}'":
        said = user.admin(f"group reset G --topic T --to beginning {options}")
        user.admin(re.search("^To undo: mqadmin (.*)", said, re.M)[1])


def profiles_are_made_chosen_and_deleted(root):
    user = ShellUser(root)
    user.admin(f"profile create prod -n {NAMESRV} --dry-run")
    assert "with -n" in user.admin("profile create prod", 1)
    assert "lost.key" in user.admin(f"profile create prod -n {NAMESRV} --accessKeyFile lost.key", 1)
    assert "cannot name" in user.admin(f"profile create .. -n {NAMESRV}", 1)
    assert user.value("profile list") == []
    user.admin(f"profile create prod -n {NAMESRV}")
    assert "exists" in user.admin("profile create prod -n other:1", 1)
    assert "did you mean prod?" in user.admin("profile use prd", 1)
    user.admin("profile use prod")
    assert user.value("profile list") == [{"name": "prod", "current": True, "namesrvAddr": NAMESRV}]
    user.admin("profile delete prod")
    assert user.value("profile list") == []


def a_folder_is_a_profile(root):
    user, file = ShellUser(root), pathlib.Path(root, "admin/profile.conf")
    file.parent.mkdir()
    key = write_key(f"{root}/admin/key", ADMIN)
    file.write_text(f"namesrvAddr = {NAMESRV} # ours\r\nkeyFile='key'\r\n", encoding="utf-8-sig")
    assert user.value(f"profile describe {file.parent}/")["keyFile"] == key
    user.admin("profile use admin/")
    assert user.value("profile list") == [{"name": str(file.parent.resolve()), "current": True, "namesrvAddr": NAMESRV}]
    file.write_text(f"namesrvAddr={NAMESRV}\ntslFile=tls.properties\n")
    assert "line 2: there is no setting tslFile; the nearest is tlsFile" in user.admin("topicList", 2)
    user.admin("profile delete ./admin")
    assert os.listdir(file.parent) == ["key"] and user.value("profile list") == []


if __name__ == "__main__":
    TESTS = (the_key_stays_with_its_cluster, an_undo_line_has_the_key_of_its_command, profiles_are_made_chosen_and_deleted,
             a_folder_is_a_profile)
    sys.exit(run([(test.__name__, test) for test in TESTS]))
