"""A machine whose first process is this system's real systemd, with the shipped units and the built programs.

It has its own namespaces, control group, /etc and /var, and sees /usr read-only. Of the system's units it runs only the
journal, so nothing reaches the kernel's settings or the devices.
"""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import shipped
from brokers import until
from hang_guard import guard

SYSTEMD = Path("/lib/systemd/systemd")
BOOT = """set -e
ip link set lo up
mount --bind . . && cd "$PWD"
mount --bind -o ro /usr usr && mount --bind local usr/local
mount -t tmpfs run run && mount -t proc proc proc && mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sys sys && mount -t cgroup2 cgroup sys/fs/cgroup
mount -t tmpfs -o mode=755 dev dev && mkdir dev/pts dev/shm
for name in null zero full random urandom tty; do cp -a /dev/$name dev; done
mount -t devpts -o newinstance pts dev/pts && ln -s pts/ptmx dev/ptmx && ln -s /proc/self/fd dev/fd
pivot_root . mnt && umount -l /mnt && mount --make-rshared /
systemd-sysusers --root=/ ledgermq.conf
exec env -i container=test SYSTEMD_UNIT_PATH=/etc/systemd/system:/run/systemd/system:/usr/local/lib/systemd/system \\
    SYSTEMD_GENERATOR_PATH=/none /lib/systemd/systemd --unit=multi-user.target
"""


def control_groups():
    """Returns this process's folder in the unified hierarchy, if it may boot a machine there."""
    mounts = [line.split()[1] for line in Path("/proc/mounts").read_text().splitlines() if line.split()[2] == "cgroup2"]
    if not mounts or not SYSTEMD.exists() or not Path("/lib").is_symlink():
        return None
    folder = Path(mounts[0] + Path("/proc/self/cgroup").read_text().split("0::")[1].strip())
    may_unshare = subprocess.run(["unshare", "-mpnf", "true"], capture_output=True, check=False).returncode == 0
    return folder if may_unshare and os.access(folder, os.W_OK) else None


class Machine:
    def __init__(self, root):
        self.root = Path(root, "machine")
        self.cgroup = control_groups() / Path(root).name
        self.install()

    def install(self):
        root = self.root
        units = root / "local/lib/systemd/system"
        for folder in "usr", "run", "proc", "sys", "dev", "mnt", "root", "tmp", "var/tmp", "var/lib", "etc/systemd/system":
            (root / folder).mkdir(parents=True)
        for link in Path("/").iterdir():
            if link.is_symlink() and os.readlink(link).startswith("usr/"):
                (root / link.name).symlink_to(os.readlink(link))
        shutil.copytree(os.environ["BIN"], root / "local/bin")
        if (bundled := Path(os.environ["BIN"], "../lib/ledgermq")).exists():
            shutil.copytree(bundled, root / "local/lib/ledgermq")
        shutil.copytree(shipped.UNITS, units)
        (root / "local/lib/sysusers.d").mkdir()
        for file in shipped.SYSUSERS, shipped.SEPARATE_USERS:
            shutil.copy(file, root / "local/lib/sysusers.d")
        shutil.copytree(shipped.SETTINGS, root / "etc/ledgermq", ignore=shutil.ignore_patterns("broker-*"))
        for folder in "alternatives", "ssl":
            shutil.copytree(f"/etc/{folder}", root / "etc" / folder, symlinks=True, ignore=shutil.ignore_patterns("private"))
        for name in "systemd-journald.service", "systemd-journald.socket":
            shutil.copy(SYSTEMD.parent / "system" / name, units)
        for name in "sysinit", "basic", "multi-user":
            (units / f"{name}.target").write_text("[Unit]\nDefaultDependencies=no\nWants=systemd-journald.service\n"
                                                  "After=systemd-journald.service\n")
        # LeakSanitizer needs ptrace, which the units forbid. It would spin at a program's exit until it is killed.
        (root / "etc/systemd/system.conf").write_text("[Manager]\nDefaultEnvironment=ASAN_OPTIONS=detect_leaks=0\n")
        for name, text in {"passwd": "root:x:0:0::/root:/bin/sh", "group": "root:x:0:", "hosts": "127.0.0.1 localhost",
                           "machine-id": "1" * 32, "os-release": "ID=test",
                           "systemd/journald.conf": "[Journal]\nReadKMsg=no\nAudit="}.items():
            (root / "etc" / name).write_text(text + "\n")

    def __enter__(self):
        self.cgroup.mkdir()
        enter = f'echo $$ >{self.cgroup}/cgroup.procs && exec unshare -mpnuiCf --kill-child sh -c "$0"'
        with (self.root.parent / "boot.log").open("w") as log:
            self.holder = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "sh", "-c", enter, BOOT], cwd=self.root,
                                           stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            self.pid = int(until(Path(f"/proc/{self.holder.pid}/task/{self.holder.pid}/children").read_text, "it boots"))
            until(lambda: Path(f"/proc/{self.pid}/comm").read_text() == "systemd\n", "systemd runs")
            self.await_success("systemctl is-active multi-user.target")
        except BaseException:
            self.holder.kill()
            self.remove_cgroup()
            raise
        return self

    def __exit__(self, *_):
        (self.root.parent / "journal.log").write_text(self.attempt("journalctl").stdout)
        os.kill(self.pid, signal.SIGKILL)
        self.remove_cgroup()

    def remove_cgroup(self):
        self.holder.wait()
        remove = ["find", self.cgroup, "-depth", "-type", "d", "-delete"]
        until(lambda: subprocess.run(remove, capture_output=True, check=False).returncode == 0, "its processes end")

    def attempt(self, commands):
        return subprocess.run(["nsenter", "-a", "-t", str(self.pid), "bash", "-eo", "pipefail", "-c", f"cd; {commands}"],
                              env={"PATH": "/usr/local/bin:/usr/bin:/usr/sbin", "HOME": "/root"}, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=guard(60), check=False)

    def type(self, commands):
        done = self.attempt(commands)
        assert done.returncode == 0, f"{commands}\n{done.stdout}"
        return done.stdout

    def await_success(self, commands):
        until(lambda: self.attempt(commands).returncode == 0, commands)
