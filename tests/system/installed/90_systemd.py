#!/usr/bin/env python3
"""The four units under a real systemd: readiness, failed starts, the journal, their users, and an upgrade."""

import os
import re
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import TOP, run
from systemd_machine import Machine, control_groups

BROKER = "ledgermq-broker@A"
PORTS = {"ledgermq-namesrv": 9876, BROKER: 10911, "ledgermq-console": 8082, "ledgermq-spool": 9700}
SETTINGS = "printf '%s\\n' brokerName=A brokerIP1=127.0.0.1 storePathRootDir=/var/lib/ledgermq/A {} >/etc/ledgermq/A.conf"


def drop_in(machine, unit, *lines):
    folder = machine.root / f"etc/systemd/system/{unit}.service.d"
    folder.mkdir(exist_ok=True)
    (folder / "test.conf").write_text("\n".join(["[Service]", *lines, ""]))
    machine.type("systemctl daemon-reload")


def started_means_that_the_port_answers(root):
    with Machine(root) as machine:
        # The replica has no quorum, and the console and the spool have no nameserver.
        machine.type(SETTINGS.format("dLegerSelfId=n0 'dLegerPeers=n0-127.0.0.1:40911;n1-127.0.0.1:40912;n2-127.0.0.1:40913'"))
        for unit, port in PORTS.items():
            shown = machine.type(f"systemctl start {unit}; exec 3<>/dev/tcp/127.0.0.1/{port}; systemctl show {unit}\n"
                                 f"exec 3<&-; systemctl kill {unit}; systemctl stop {unit}").splitlines()
            assert {"Type=notify", "StatusText=running", "TimeoutStartUSec=infinity", "StartLimitIntervalUSec=0"} <= {*shown}


def a_failed_start_says_why_and_is_repeated(root):
    with Machine(root) as machine:
        machine.type(SETTINGS.format("") + "\nfor file in /etc/ledgermq/*.conf; do echo listenHost=192.0.2.99 >>$file; done")
        for unit in PORTS:
            drop_in(machine, unit, "RestartSec=20ms")
            assert machine.attempt(f"systemctl start {unit}").returncode != 0, unit
            machine.await_success(f"journalctl -p err -o cat -u {unit} | grep '^mq.*192.0.2.99'")
            machine.await_success(f"(($(systemctl show --value -p NRestarts {unit}) > 6))")
            machine.type(f"systemctl stop {unit}")
        machine.type(f"systemctl start {BROKER} || sed -i /^listenHost/d /etc/ledgermq/A.conf")
        machine.await_success(f"systemctl is-active {BROKER}")


def the_journal_has_priorities(root):
    with Machine(root) as machine:
        for form, warning in ("text", r"\S+ WARN  "), ("json", r'{.*"WARN"'):
            machine.type(SETTINGS.format(f"logFormat={form} logFile=/var/lib/ledgermq/A/copy") + f"\nsystemctl restart {BROKER}")
            journal = f"journalctl -o cat -t mqbroker _PID=$(systemctl show --value -p MainPID {BROKER})"
            machine.await_success(f"{journal} -p info..info | grep 'broker started' && {journal} -p warning | grep WARN")
            assert all(re.match(warning, line) for line in machine.type(f"{journal} -p warning").splitlines())
        machine.await_success("grep WARN /var/lib/ledgermq/A/copy")
        assert "<4>" not in machine.type("cat /var/lib/ledgermq/A/copy")
        # A stream that is not the journal's gets no priorities.
        assert machine.attempt("JOURNAL_STREAM=1:2 mqnamesrv -D listenPort=x").stdout.startswith("mqnamesrv: ")


def commands_do_not_inherit_the_socket(root):
    with Machine(root) as machine:
        machine.type("printf '%s\\n' 'notifyCommand=env >/var/lib/ledgermq/console/env' notifyGatherMs=100 staleMs=100"
                     " >>/etc/ledgermq/console.conf; systemctl start ledgermq-console")
        machine.await_success("grep INVOCATION_ID /var/lib/ledgermq/console/env")
        assert "NOTIFY_SOCKET" not in machine.type("cat /var/lib/ledgermq/console/env")


def a_broker_starts_while_its_share_is_away(root):
    [line] = re.findall(r"`(ReadWritePaths=.*?)`", Path(TOP, "docs/operate/archive.md").read_text())
    with Machine(root) as machine:
        drop_in(machine, BROKER, line)
        mount = "mount --bind /var/export /mnt/shared"
        machine.type(SETTINGS.format("archiveUrl=file:///mnt/shared/ledgermq archiveBackupIntervalMs=100") +
                     f"\nmkdir /mnt/shared; install -do ledgermq /var/export/ledgermq; {mount}; systemctl start {BROKER}")
        machine.await_success("ls /var/export/ledgermq/A/*/snapshots/*")
        machine.type(f"systemctl stop {BROKER}; umount /mnt/shared; systemctl start {BROKER}\n"
                     "mqadmin waitReady -b 127.0.0.1:10911")
        machine.type(f"{mount}; nsenter -m -t $(pidof mqbroker) touch /mnt/shared/ledgermq/it-is-writable-when-it-returns")


def user_of(machine, program):
    return machine.type(f"ps -o user:32= $(pidof {program})").strip()


def an_upgrade_separates_the_users(root):
    """The console has its key at the manual's path. The spool has one that others may use too."""
    with Machine(root) as machine:
        for name, key in ("console", "console.key"), ("spool", "shop.key"):
            drop_in(machine, f"ledgermq-{name}", "User=ledgermq")
            machine.type(f"cd /etc/ledgermq; echo accessKeyFile=$PWD/{key} >>{name}.conf; umask 077\n"
                         f"printf 'accessKey=a\\nsecretKey=12345678\\n' >{key}; chown ledgermq {key}")
        machine.type(SETTINGS.format("authenticationEnabled=true") + f"\nsystemctl start {BROKER} ledgermq-{{console,spool}}")
        machine.await_success("test -s /var/lib/ledgermq/A/admin.key")
        users = machine.type("cat /var/lib/ledgermq/console/users")
        upgrade = ("/usr/local/lib/sysusers.d/separate-users.sh\n"
                   "systemctl daemon-reload; systemctl restart ledgermq-{console,spool}")
        said = machine.type(f"rm -r /etc/systemd/system/ledgermq-*; {upgrade}")
        assert said.startswith("ledgermq-spool keeps"), said
        assert (user_of(machine, "mqconsole"), user_of(machine, "mqspool")) == ("ledgermq-console", "ledgermq")
        assert machine.type("chroot --userspec=ledgermq-console / cat /var/lib/ledgermq/console/users") == users
        assert machine.type(upgrade) == ""
        machine.type(f"chown ledgermq-spool /etc/ledgermq/shop.key; rm -r /etc/systemd/system/ledgermq-*; {upgrade}")
        assert user_of(machine, "mqspool") == "ledgermq-spool"
        for user in "ledgermq-console", "ledgermq-spool":
            done = machine.attempt(f"chroot --userspec={user}:{user} / ls /var/lib/ledgermq/A/admin.key")
            assert "Permission denied" in done.stdout


if not control_groups():
    print("SKIP systemd: booting one needs the package systemd, root, and a writable unified cgroup hierarchy")
    sys.exit(0)
os.umask(0o022)
TESTS = (started_means_that_the_port_answers, a_failed_start_says_why_and_is_repeated, the_journal_has_priorities,
         commands_do_not_inherit_the_socket, a_broker_starts_while_its_share_is_away, an_upgrade_separates_the_users)
sys.exit(run([(test.__name__, test) for test in TESTS]))
