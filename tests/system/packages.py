#!/usr/bin/env python3
"""Installs what a user builds, with make or pip, outside the source tree, and sends and receives a message with it.

It compiles the client library twice, so it is a step of .ci/run and no part of `make check`.
tests/acceptance installs the release files and the Debian packages."""

import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "lib"))
from brokers import TOP, run
from mqadmin import NAMESRV, start

ENV = {name: value for name, value in os.environ.items() if name not in ("LEDGERMQ_LIBRARY", "PYTHONPATH")}
ROUND_TRIP = f"""
import sys, ledgermq
assert ledgermq.__file__.startswith(sys.prefix), ledgermq.__file__
with ledgermq.Client("{NAMESRV}", consumeFromWhere="CONSUME_FROM_FIRST_OFFSET") as client:
    client.send("Installed", "hello")
    print(*(message.text for message in client.consume("Installed", group="readers", limit=1)))
"""


def output(*command, cwd, **env):
    return subprocess.run(command, cwd=cwd, env=ENV | env, check=True, stdout=subprocess.PIPE, text=True).stdout


def environment(root):
    output(sys.executable, "-m", "venv", "venv", cwd=root)
    return os.path.join(root, "venv/bin/python")


def installs_and_works(root, requirement, **env):
    python = environment(root)
    output(python, "-m", "pip", "install", "--no-index", "--no-cache-dir", requirement, cwd=root,
           CFLAGS="-O0 -frecord-gcc-switches", **env)
    assert list(Path(root).glob("venv/lib/*/site-packages/ledgermq-*.dist-info/LICENSE"))
    start(root)
    assert output(python, "-c", ROUND_TRIP, cwd=root) == "hello\n"


def made(root, pattern):
    output("make", "-s", "-C", TOP, "python", cwd=root)
    version = output(os.path.join(os.environ["BIN"], "mqadmin"), "--version", cwd=root).split()[1]
    (path,) = Path(os.environ["BIN"]).parent.glob(f"python/ledgermq-{version}{pattern}")
    return str(path)


def pip_from_git(root):
    installs_and_works(root, f"git+file://{TOP}#subdirectory=client/python")
    (library,) = Path(root).glob("venv/lib/*/site-packages/ledgermq/libledgermq.so*")
    has_analysis = "-fipa-modref" in subprocess.getoutput(f"${{CC:-$({TOP}/deploy/make/compiler.sh)}} --help=optimizers")
    assert (b"-fno-ipa-modref" in library.read_bytes()) == has_analysis, "GCC 14.2 miscompiles with this analysis"


def pip_from_sdist(root):
    """Debian's own GCC is too old, so the build must find clang 22 beside it."""
    installs_and_works(root, made(root, ".tar.gz"), PATH="/usr/bin:/bin", CC="")


def pip_from_wheel(root):
    installs_and_works(root, made(root, "-*.whl"))


def pip_names_what_is_missing(root):
    command = [environment(root), "-m", "pip", "install", "--no-index", "--no-cache-dir", made(root, ".tar.gz")]
    Path(root, "lmdb.h").write_text("#error this machine has no LMDB\n")
    for env, wanted in (
        ({"CPPFLAGS": f"-I{root}"}, "apt-get install liblmdb-dev\n"),
        ({"CC": "no-compiler"}, "apt-get install clang-22 "),
        ({"CC": "/usr/bin/gcc"}, "needs GCC 16 or clang 22 for that. CC=/usr/bin/gcc is neither."),
    ):
        done = subprocess.run(command, cwd=root, env=ENV | env, capture_output=True, text=True, check=False)
        assert done.returncode != 0 and wanted in done.stdout + done.stderr, done


def make_install(root):
    prefix = Path(root, "installed")
    output("make", "-s", "-C", TOP, "install", f"prefix={prefix}", cwd=root)
    assert (prefix / "share/doc/ledgermq/LICENSE").exists() and (prefix / "share/doc/ledgermq/docs/operate/runbook.md").exists()
    commit = output("git", "rev-parse", "HEAD", cwd=TOP)[:12]
    version = re.search(r"AC_INIT\(\[ledgermq\], \[(.*)\]\)", Path(TOP, "configure.ac").read_text())[1]
    programs = sorted((prefix / "bin").iterdir())
    assert len(programs) >= 9
    for program in programs:
        assert output(program, "--version", cwd=root) == f"{program.name} {version} (commit {commit})\n"
        page = (prefix / f"share/man/man1/{program.name}.1").read_text().replace("\\-", "-")
        for option in re.findall(r"--[a-zA-Z][-a-zA-Z]+", output(program, "--help", cwd=root)):
            assert option in page, (program.name, option)
    start(root)
    example = re.search(r"```c\n(.*?)```", (prefix / "share/doc/ledgermq/docs/clients/c/README.md").read_text(), re.DOTALL)[1]
    for kind in ([], ["--static"]):
        Path(root, "hello.c").write_text(example.replace("127.0.0.1:9876", NAMESRV).replace('"Hello"', f'"Hello{len(kind)}"'))
        flags = output("pkg-config", *kind, "--cflags", "--libs", "ledgermq", cwd=root, PKG_CONFIG_PATH=f"{prefix}/lib/pkgconfig")
        output("cc", *kind, "-o", "hello", "hello.c", *flags.split(), cwd=root)
        library_path = "" if kind else f"{prefix}/lib"
        assert output("./hello", cwd=root, LD_LIBRARY_PATH=library_path) == "hello, ledger\n"


if __name__ == "__main__":
    cases = make_install, pip_names_what_is_missing, pip_from_wheel, pip_from_sdist, pip_from_git
    sys.exit(run([(case.__name__, case) for case in cases]))
