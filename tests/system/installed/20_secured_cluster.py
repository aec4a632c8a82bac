#!/usr/bin/env python3
"""Follows the installation page on hosts in namespaces, and gives mqinit bad input and machines with a past."""

import json
import os
import re
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "chaos"))
import shipped
from brokers import run, until
from chaos_machines import HOSTS, Net, own_network
from hosts import NAMES, UID, Hosts
from manual import expect_lines, section, steps_of

PACKAGE_INSTALLATIONS = 4  # The three servers and the administrator's machine need one command each.
INSTALL = "tar -cC prod/machines/mq-a.test . | ssh mq-a.test mqinit install - --no-start"


def documented(page, program):
    text = shipped.page(page).replace("192.0.2.", "10.91.0.")
    return [step for step in steps_of(text) if re.search(program, step[0])]


def advised(printed):
    return "\n".join(re.findall(r"(?m)^  (\S.*)", printed))


def contents(folder):
    return {path: path.read_bytes() if path.is_file() else b"" for path in Path(folder).rglob("*")}


def check_secrets(root):
    authority = Path(root, "prod/authority/ca.key").read_bytes()
    copies = contents(f"{root}/prod/machines") | contents(f"{root}/prod/admin")
    for name in NAMES:
        copies |= contents(f"{root}/hosts/{name}/etc")
    for path, data in copies.items():
        assert data != authority, path
        if b"PRIVATE KEY" in data or b"secretKey" in data:
            assert path.stat().st_mode & 0o777 == 0o600, path
    assert Path(root, "prod").stat().st_mode & 0o777 == 0o700


def cluster_id(folder, replicas):
    """Returns the one id in the settings of all replicas and in the profile."""
    files = [*Path(folder).glob("machines/*/RaftNode*.conf"), Path(folder, "admin/profile.conf")]
    [[found], *others] = [re.findall(r"(?m)^clusterId=(.*)", file.read_text()) for file in files]
    assert re.fullmatch("[0-9a-f]{16}", found) and others == [[found]] * replicas, (found, others)
    return found


def check_console(hosts):
    file, url = Path(hosts.root, "hosts/mq-a.test/lib/ledgermq/console/first-password"), f"https://{HOSTS[0]}:8082"
    password = until(lambda: file.exists() and file.read_text().strip(), "the first password")
    curl = "curl -sSf --noproxy '*' --cacert prod/admin/ca.pem -b cookies -c cookies"
    login = json.dumps({"user": "admin", "password": password})
    hosts.await_success(f"{curl} -H 'Origin: {url}' -H 'Content-Type: application/json' -d '{login}' {url}/api/v1/session")
    hosts.await_success(f"{curl} {url}/api/v1/topics | grep Payments")
    assert Path(hosts.root, "hosts/mq-a.test/etc/ledgermq/tls/console/console.key").stat().st_uid == (UID and UID + 1)


def installation_page(root):
    hosts = Hosts(root, NET)
    *first, check, grow, console = documented("operate/install.md", r"mqinit |(^|\n)mqadmin ")
    assert PACKAGE_INSTALLATIONS + sum(len(commands.splitlines()) for commands, _ in first) <= 12
    for commands, shown in first:
        expect_lines(commands, shown, hosts.type(commands))
    hosts.await_success(f"rm -rf first-backup\n{check[0]}")
    [(scrape, serving)] = documented("operate/monitoring.md", "--cacert")
    expect_lines(scrape, serving, hosts.type("".join(f"no_proxy='*' {scrape.replace(HOSTS[0], x)}" for x in HOSTS[:3])))
    assert "note" not in hosts.type("mqadmin doctor --json")
    assert sorted(os.listdir(f"{root}/hosts/{HOSTS[1]}/etc/ledgermq/tls")) == ["RaftNode00-n1", f"namesrv-{HOSTS[1]}"]

    hosts.type(documented("security/README.md", "user create")[0][0] + "cp -r prod/authority/client-shop 'the shop'")
    send = f"env -u LEDGERMQ_PROFILE mqadmin sendMessage -n {HOSTS[0]}:9876 -p x -t"
    key, tls = "--accessKeyFile shop.key", "--tlsConfigFile 'the shop/tls.properties'"
    assert "SEND_OK" in hosts.type(f"{send} Payments {key} {tls}")
    for wrong in f"Payments {key}", f"Payments {tls}", f"Payroll {key} {tls}":
        assert hosts.attempt(f"{send} {wrong}").returncode != 0, wrong

    before, first_id = contents(f"{root}/prod"), cluster_id(f"{root}/prod", replicas=3)
    for command in grow[0].splitlines():
        hosts.type(advised(hosts.type(command)))
    assert before.items() < contents(f"{root}/prod").items()
    assert len(list(Path(root).glob("prod/machines/*/tls/*/admin.key"))) == 3, "only the first replicas need it"
    hosts.await_success(f"mqadmin waitReady -b {HOSTS[3]}:30911 && mqadmin listUser -b {HOSTS[0]}:30921 | grep shop")
    assert cluster_id(f"{root}/prod", replicas=7) == first_id
    assert {row["clusterId"] for row in json.loads(hosts.type("mqadmin clusterList --json"))} == {first_id}
    unsigned = f"env -u LEDGERMQ_PROFILE mqadmin getNamesrvConfig -n {HOSTS[3]}:9876 {tls}"
    until(lambda: "answered 16" in hosts.attempt(unsigned).stdout, "the new nameserver refuses a stranger")
    hosts.type(advised(hosts.type(console[0])))
    check_console(hosts)
    check_secrets(root)

    [(renew, renewed)] = documented("security/README.md", "mqinit renew")
    expect_lines(renew, renewed, hosts.type(renew))
    assert hosts.type(first[1][0]).count("has a renewed certificate") == 10
    until(lambda: "TLS files read again" in Path(root, "mq-a.test-RaftNode01.log").read_text(), "the renewal")
    assert "SEND_OK" in hosts.type(f"{send} Payments {key} {tls}")


def several_groups_by_name(root):
    hosts = Hosts(root, NET)
    options = "--name Pay --groups=2 --floating 10.91.0.30 --floating 10.91.0.31"
    advice = advised(hosts.type(f"mqinit cluster \"Ann's 集群\" {' '.join(NAMES[:3])} {options}"))
    # The advice must also work in a shell that still names another cluster's nameserver.
    hosts.type(f"declare -x NAMESRV_ADDR=mq-d.test:9876\n{advice}\nmqadmin waitReady -b mq-a.test:30911")
    hosts.type("mv Ann*/admin elsewhere && rm -r Ann*\nexport LEDGERMQ_PROFILE=./elsewhere")
    hosts.type("mqadmin waitReady -b mq-a.test:30911\nmqadmin waitReady -b mq-a.test:30921")
    for group in "RaftNode00", "RaftNode01":
        hosts.await_success(f"mqadmin backup -g {group} -o - >backup.tar")
    hosts.await_success("mqadmin doctor")
    hosts.await_success("mqadmin raftStatus | grep -E 'RaftNode01 +n1 .*leader'")
    hosts.await_success("mqadmin updateTopic -c Pay -t Orders && mqadmin sendMessage -t Orders -p x")


def groups_that_start_apart_have_one_admin(root):
    """The added group starts first, so it has a leader long before it meets the first one."""
    hosts = Hosts(root, NET)
    hosts.type("mqinit cluster prod mq-a.test\nmqinit add-group prod mq-b.test\nexport LEDGERMQ_PROFILE=$PWD/prod/admin")
    hosts.type("tar -cC prod/machines/mq-b.test . | ssh mq-b.test mqinit install -")
    until(lambda: "there is no Super user" in Path(root, "mq-b.test-RaftNode01.log").read_text(), "it lacks an admin")
    hosts.type(INSTALL.removesuffix("--no-start"))
    hosts.await_success("mqadmin listUser -b mq-a.test:30911 && mqadmin listUser -b mq-b.test:30921")
    assert not list(Path(root).glob("hosts/*/lib/ledgermq/*/admin.key"))
    done = hosts.attempt("ssh mq-a.test mqbroker -c /etc/ledgermq/RaftNode00.conf -p "
                         "-D createFirstAdmin=false -D storePathRootDir=/new")
    assert done.returncode == 1 and "remove one of them" in done.stdout, done.stdout


def the_profile_works_without_a_leader(root):
    """It changes only a cluster that confirms its id, and a standby must do so when the voters are lost."""
    hosts = Hosts(root, NET)
    hosts.type("mqinit cluster staging mq-a.test\nmqinit cluster prod mq-a.test\nexport LEDGERMQ_PROFILE=$PWD/prod/admin")
    hosts.type("mqinit add-nameserver prod mq-b.test\nmqinit add-replica prod RaftNode00 mq-b.test")
    hosts.type("sed -i 's/^namesrvAddr=.*/namesrvAddr=mq-a.test:9876;mq-b.test:9876/' prod/*/profile.conf prod/machines/*/*.conf")
    for host, zone in ("mq-a.test", "east"), ("mq-b.test", "west"):
        hosts.type(f"echo zoneName={zone} >>prod/machines/{host}/RaftNode00.conf")
        hosts.type(f"tar -cC prod/machines/{host} . | ssh {host} mqinit install -")
    hosts.type("mqadmin waitReady -b mq-a.test:30911\nmqadmin sendMessage -t Payments -p first")
    hosts.type("mqadmin addStandby -g RaftNode00 -a n1-mq-b.test:40911\nmqadmin waitReady -b mq-b.test:30911")
    hosts.await_success("mqadmin clusterList | grep mq-b.test")

    ours, theirs = cluster_id(f"{root}/prod", replicas=2), cluster_id(f"{root}/staging", replicas=1)
    hosts.type(f"cp -r prod/admin wrong && sed -i s/{ours}/{theirs}/ wrong/profile.conf")
    done = hosts.attempt("mqadmin topic delete Payments --profile ./wrong")
    assert done.returncode == 1 and f"belongs to {ours}" in done.stdout, done.stdout

    hosts.servers["mq-a.test"].kill()
    hosts.await_success("mqadmin promoteSite -z west --dry-run")
    assert "promoted" in hosts.type("mqadmin promoteSite -z west")
    hosts.await_success("mqadmin sendMessage -t Payments -p second")


def refused(hosts, command, cause):
    before = contents(hosts.root)
    done = hosts.attempt(command)
    assert done.returncode != 0 and cause in done.stdout, (command, done.stdout)
    assert contents(hosts.root) == before, command


def bad_input(root):
    hosts = Hosts(root, NET)
    hosts.type("mqinit cluster prod mq-a.test --balancer lb.test:1")
    for arguments, cause in (
        ("cluster prod a b c", "exists already"), ("cluster no/new a", "not a writable folder"),
        ("cluster new a b", "not 2"), ("cluster new a b A", "twice"), ("cluster new a,b,c", "not a host"),
        ("cluster new a:9876", "without a port"), ("cluster new ../a", "not a host"), ("cluster '' a", "empty"),
        ("cluster new a b 10.0.0.256", "no IPv4 address"), (r"cluster new $'a\nb=\e'", '"a?b=?"'),
        ("cluster new a --groups 0", "1 to 30"), ("cluster new a --groups 31", "1 to 30"),
        ("cluster new a --name 'a b'", "--name"), ("cluster new a --name", "lacks a value"),
        ("cluster new a --groups 2 --floating 10.0.0.1", "for each group"), ("cluster new a --floating b", "IP address"),
        ("cluster new 10.0.0.1 --floating 10.0.0.1", "unused"), ("cluster new a --balancer b:65536", "HOST:PORT"),
        ("add-group prod a --balancer lb.test:1", "taken"), ("add-group prod a --groups 2", "no option"),
        ("add-group prod a b c..d", "no host name"), ("add-group tools a", "not created by"),
        ("add-replica prod RaftNode01 a", "no group"), ("add-replica prod RaftNode00 mq-a.test", "already"),
        ("add-nameserver prod mq-a.test", "already"), ("renew", "usage"), ("install prod", "one machine"),
    ):
        refused(hosts, f"mqinit {arguments}", cause)
    hosts.type("mqinit add-console prod a")
    refused(hosts, "mqinit add-console prod b", "has a console already")
    for program, package, command in (
        ("openssl", "openssl", "mqtls new --client a"), ("openssl", "openssl", "mqinit cluster new a"),
        ("find", "findutils", "mqinit add-group prod b"), ("flock", "util-linux", "mqinit renew prod"),
        ("cmp", "diffutils", "mqinit install prod/machines/a"), ("tar", "tar", "mqinit install -"),
    ):
        without = f"unshare -m bash -c 'type -aP {program} | xargs -n1 mount --bind /dev/null && exec {command}'"
        refused(hosts, without, f"{program} is missing: install the package {package}")
    refused(hosts, "flock prod mqinit renew prod", "another mqinit")
    hosts.type("mkdir slow; printf '#!/bin/sh\\nkill $PPID' >slow/mqtls; chmod +x slow/*; cp /usr/local/bin/mqinit slow")
    refused(hosts, "slow/mqinit cluster interrupted a", "")


def edited_settings(root):
    hosts = Hosts(root, NET)
    hosts.type("mqinit cluster prod a")
    file = Path(root, "prod/settings/cluster.conf")
    text = file.read_text() + "fileReservedTime=96"
    file.write_text(text, encoding="utf-16")
    refused(hosts, "mqinit add-group prod a", "UTF-8")
    file.write_text(text, encoding="utf-8-sig", newline="\r\n")
    hosts.type("mqinit add-group prod a")
    written = Path(root, "prod/machines/a/RaftNode01.conf").read_bytes()
    assert written.isascii() and b"\nfileReservedTime=96\n" in written
    hosts.type("sed -i /^brokerName/d prod/settings/RaftNode01.conf")
    refused(hosts, "mqinit add-replica prod RaftNode01 b", "lacks the line brokerName")


def changed_settings_reach_new_machines(root):
    """A setting that is added in the two places of the manual is on a replaced machine, and on an added one."""
    hosts = Hosts(root, NET)
    hosts.type("mqinit cluster prod mq-a.test")
    for_new, machines = re.findall(r"`(prod/[^`]*)`", section(shipped.page("operate/install.md"), "Change settings"))
    hosts.type(f"echo fileReservedTime=96 | tee -a {for_new} {machines}/*/RaftNode00.conf")
    hosts.type("mqinit add-replica prod RaftNode00 mq-b.test")
    for host in NAMES[:2]:
        hosts.type(INSTALL.replace("mq-a.test", host))
        assert "\nfileReservedTime=96\n" in hosts.type(f"ssh {host} mqbroker -c /etc/ledgermq/RaftNode00.conf -p"), host


def machine_with_a_past(root):
    hosts = Hosts(root, NET)
    hosts.type("mqinit cluster prod mq-a.test fd91::2 '[fd91::3]' --balancer lb.test:65535")
    for path, cause in (("/etc/ledgermq/RaftNode00.conf", "exists already"), ("/run/ledgermq-namesrv", "runs already"),
                        ("/var/lib/ledgermq/RaftNode00/log", "holds a store")):
        hosts.type(f"ssh mq-a.test install -D /etc/hosts {path}")
        refused(hosts, INSTALL.removesuffix("--no-start"), cause)
        hosts.type(f"ssh mq-a.test rm {path}")
    refused(hosts, INSTALL.replace("|", "| head -c 5000 |"), "mqinit: ")
    refused(hosts, INSTALL.replace(" . ", " --exclude with-tls.conf . "), "lacks")

    assert "To start" in hosts.type(INSTALL)
    hosts.type("ssh mq-a.test 'echo fileReservedTime=1 >>/etc/ledgermq/RaftNode00.conf'")
    before = contents(root)
    assert "stays as it is" in hosts.type(INSTALL) and contents(root) == before
    refused(hosts, INSTALL.replace("machines/mq-a.test", "machines/fd91__2"), "exists already")
    hosts.type("ssh mq-b.test mqinit install $PWD/prod/machines/fd91__2 --no-start")
    assert "\ngroupAddressMode=external" in hosts.type("ssh mq-b.test mqbroker -c /etc/ledgermq/RaftNode00.conf -p")


if not os.environ.get("IN_OWN_NETWORK"):
    unshare = own_network()
    if not unshare:
        print("SKIP secured cluster: this user may make no network namespaces with a bridge and nftables here")
        sys.exit(0)
    os.execvpe(unshare[0], [*unshare, sys.executable, *sys.argv], os.environ | {"IN_OWN_NETWORK": "1"})

os.umask(0o022)
NET = Net()
NET.add()
TESTS = (bad_input, edited_settings, changed_settings_reach_new_machines, machine_with_a_past, installation_page,
         several_groups_by_name, groups_that_start_apart_have_one_admin, the_profile_works_without_a_leader)
sys.exit(run([(test.__name__, test) for test in TESTS]))
