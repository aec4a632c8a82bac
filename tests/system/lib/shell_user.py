"""A person at a shell, with a home folder of their own and none of our variables."""

import json
import os
import pty
import shlex
import subprocess

from mqadmin import WAIT_S


class ShellUser:
    def __init__(self, home, **variables):
        self.home = home
        inherited = {k: v for k, v in os.environ.items() if not k.startswith(("LEDGERMQ_", "NAMESRV_", "XDG_"))}
        self.env = inherited | {"HOME": home, "PATH": f"{os.path.abspath(os.environ['BIN'])}:{os.environ['PATH']}"} | variables

    def run(self, words, want=0, **variables):
        done = subprocess.run(words, env=self.env | variables, cwd=self.home, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=WAIT_S, check=False)
        assert done.returncode == want, done
        return done

    def admin(self, line, want=0, **variables):
        """Returns both outputs of mqadmin."""
        done = self.run(["mqadmin", *shlex.split(line)], want, **variables)
        return done.stdout + done.stderr

    def at_terminal(self, line):
        """Returns the standard output that a terminal gets. It must be short, since nobody reads until the end."""
        screen, terminal = pty.openpty()
        with open(screen, "rb", 0) as shown, open(terminal, "wb", 0) as output:
            subprocess.run(["mqadmin", *shlex.split(line)], env=self.env, stdin=subprocess.DEVNULL, stdout=output, timeout=WAIT_S,
                           check=True)
            output.write(b"\0")
            text = b""
            while not text.endswith(b"\0"):
                text += shown.read(4096)
        return text[:-1].decode().replace("\r", "")

    def value(self, line):
        return json.loads(self.run(["mqadmin", *shlex.split(line), "--json"]).stdout)
