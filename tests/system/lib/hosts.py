"""Hosts with the installed programs, each in its own network, mount and process namespaces.

A host has its own /etc and /var/lib. Stand-ins replace `ssh`, and `systemctl`, which runs the ExecStart of the shipped
unit and its drop-ins, with their user and capabilities.
"""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import shipped
from brokers import OF_THE_HOST, PROCESSES, until
from chaos_machines import HOSTS
from hang_guard import guard

BIN = Path(os.environ["BIN"]).resolve()
NAMES = "mq-a.test", "mq-b.test", "mq-c.test", "mq-d.test"
# The namespace of an ordinary user has only one user id.
UID = 0 if Path("/proc/self/uid_map").read_text().split()[2] == "1" else 990
SSH = """#!/bin/sh
ns=/proc/$(cat "$ROOT/hosts/${1#root@}/pid")/ns
shift
exec nsenter --net=$ns/net --mount=$ns/mnt --pid=$ns/pid_for_children \
    env -u LEDGERMQ_PROFILE PATH="$ROOT/tools:/usr/local/bin:/usr/bin:/bin" sh -c "$*"
"""
SYSTEMCTL = f"""#!/bin/bash
[ "$2" != is-active ] || exec test -e "/run/$3"
[ "$2 $3" = 'enable --now' ] || exit 1
shopt -s nullglob
cd /
for unit in "${{@:4}}"; do
    name=${{unit#*[@]}} caps=-all as=()
    text=$(cat "$ROOT/units/${{unit/@*/@}}.service" /etc/systemd/system/"$unit".service.d/*.conf | sed "s/%i/$name/")
    value() {{ sed -n "s/^$1=//p" <<<"$text" | tail -n 1; }}
    for cap in $(value AmbientCapabilities); do cap=${{cap,,}} caps+=,+${{cap#cap_}}; done
    [ {UID} = 0 ] || as=(setpriv --reuid $(value User) --regid $(value User) --clear-groups --inh-caps=$caps --ambient-caps=$caps)
    install -d -o "$(value User)" "/var/lib/$(value StateDirectory)"
    touch "/run/$unit"
    "${{as[@]}}" sh -c "exec $(value ExecStart)" </dev/null &>>"$ROOT/$(cat /etc/hostname)-$name.log" &
done
"""
# All hosts share the disk of the test's machine, which may be nearly full.
MQADMIN = f"""mqadmin() {{
    [ "${{1-}}" != doctor ] || set -- "$@" --ignore {",".join(sorted(OF_THE_HOST))}
    command mqadmin "$@"
}}
"""
# The released programs bring their libraries.
BOOT = """{ [ ! -d "$0/../lib/ledgermq/" ] || mount --bind "$0/../lib" /usr/local/lib; } &&
mount --bind "$0" /usr/local/bin && mount --bind lib /var/lib && mount -t tmpfs run /run &&
mount --bind etc /etc && touch up && exec sleep infinity"""


class Holder(subprocess.Popen):
    """The process that keeps a host's namespaces."""

    def kill(self):
        """Kills a server's first process, so that the holder ends only after all of that server's processes."""
        first = Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text()
        os.kill(int(first or self.pid), signal.SIGKILL)


class Hosts:
    """The administrator's machine, `own`, which has the test's network, and a server for each namespace of `net`."""

    def __init__(self, root, net):
        self.root, self.exports = Path(root), ""
        shutil.copytree(shipped.UNITS, self.root / "units")
        (self.root / "tools").mkdir()
        for name, text in ("ssh", SSH), ("systemctl", SYSTEMCTL):
            (self.root / "tools" / name).write_text(text)
            (self.root / "tools" / name).chmod(0o755)
        self.own, self.servers = self.boot("own", []), {}
        for name, address, file in zip(NAMES, HOSTS, net.files, strict=False):
            under = ["nsenter", f"--net={file}", "unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
            self.servers[name] = self.boot(name, under)
            (self.root / "hosts" / address).symlink_to(name)

    def boot(self, name, under):
        home = self.root / "hosts" / name
        for folder in "etc/ledgermq", "etc/systemd/system", "lib":
            (home / folder).mkdir(parents=True)
        for file in "namesrv.conf", "console.conf":
            shutil.copy(shipped.SETTINGS / file, home / "etc/ledgermq")
        users = {"root": 0, "ledgermq": UID, "ledgermq-console": UID and UID + 1}
        # Debian gives a machine's own name a loopback address.
        known = [f"{'127.0.1.1' if x == name else address} {x}" for x, address in zip(NAMES, HOSTS, strict=False)]
        files = {"hostname": name, "hosts": "\n".join(known), "nsswitch.conf": "hosts: files",
                 "passwd": "\n".join(f"{user}:x:{uid}:{uid}::/:" for user, uid in users.items()),
                 "group": "\n".join(f"{user}:x:{uid}:" for user, uid in users.items())}
        for file, text in files.items():
            (home / "etc" / file).write_text(text + "\n")
        command = ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", *under, "sh", "-c", BOOT, BIN]
        with (self.root / f"{name}.log").open("w") as log:
            holder = Holder(command, cwd=home, stderr=log)
        PROCESSES.append(holder)
        (home / "pid").write_text(str(holder.pid))
        until((home / "up").exists, f"{name} is up")
        return holder

    def attempt(self, commands):
        """Runs commands on the administrator's machine. Their `export` lines hold for later ones too."""
        script = f"cd $ROOT; PATH=$ROOT/tools:/usr/local/bin:/usr/bin:/bin\n{MQADMIN}{self.exports}{commands}"
        self.exports += "".join(line + "\n" for line in commands.splitlines() if line.startswith("export "))
        return subprocess.run(["nsenter", "-m", "-t", str(self.own.pid), "bash", "-eo", "pipefail", "-c", script],
                              env=os.environ | {"ROOT": str(self.root)}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=guard(120), check=False)

    def type(self, commands):
        done = self.attempt(commands)
        assert done.returncode == 0, f"{commands}\n{done.stdout}"
        return done.stdout

    def await_success(self, commands):
        try:
            until(lambda: self.attempt(commands).returncode == 0, commands)
        except AssertionError as error:
            raise AssertionError(self.attempt(commands).stdout) from error
