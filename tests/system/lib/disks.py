"""Small file systems, for tests that fill them."""

import os
import shutil
import subprocess
import sys


def may_mount():
    """Starts this program anew in a mount namespace of its own, with or without root's rights. False: there is no way."""
    if "DISKS" in os.environ:
        return True
    for way in (["unshare", "--mount"], ["unshare", "--mount", "--map-root-user"]):
        if subprocess.run([*way, "true"], stderr=subprocess.DEVNULL).returncode == 0:
            os.execvpe(way[0], [*way, sys.executable, *sys.argv], os.environ | {"DISKS": "1"})
    return False


class Disk:
    """A file system in memory, with a ballast file as the other programs on it."""

    def __init__(self, path, mib):
        self.path, self.ballast = path, os.path.join(path, "ballast")
        os.mkdir(path)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mib}m", "tmpfs", path], check=True)

    def fill(self):
        """To the last byte."""
        with open(self.ballast, "ab", buffering=0) as f:
            while True:
                try:
                    f.write(b"b" * 4096)
                except OSError:
                    return

    def fill_to(self, share):
        usage = shutil.disk_usage(self.path)
        with open(self.ballast, "ab") as f:
            f.write(bytes(max(0, int(share * usage.total) - usage.used)))

    def clear(self):
        os.remove(self.ballast)

    def remove(self):
        subprocess.run(["umount", self.path], check=True)
