#!/usr/bin/env python3
"""The programs of the C guide and of client/examples/*/ are compiled, run, and print what their pages say. Of each page, from
top to bottom:

  ```c             a program
  ## [x.c](x.c)    a program in a file beside the page; every such file must have its heading
  ```sh            typed in a shell
  ```text          what that program prints, in whatever order; "..." stands for anything

A program that has printed all this is stopped by Ctrl-C, if it does not end by itself. The pages' commands find the
programs and the library where `make install` puts them.

All pages share one cluster, as they do at a reader's. So a program that consumes needs topics that no other uses.

PAGES_NAMESRV names the nameserver of a cluster that is there already: with-rocketmq.sh has started one of RocketMQ's."""

import fcntl
import fnmatch
import functools
import glob
import os
import re
import shutil
import signal
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import brokers  # noqa: E402
from hang_guard import guard  # noqa: E402
from selection import long_case  # noqa: E402

PATTERNS = ["docs/clients/c/*.md", "docs/reference/c-settings.md", "client/examples/*/README.md"]
PAGES = [page for pattern in PATTERNS for page in sorted(glob.glob(pattern, root_dir=brokers.TOP))]
NAMESRV_PORT, PORT = 19470, 19475
NAMESRV = os.environ.get("PAGES_NAMESRV", f"127.0.0.1:{NAMESRV_PORT}")
WAIT_S = guard(60)
SANITIZERS = {"asan": "-fsanitize=address,undefined", "tsan": "-fsanitize=thread"}
BLOCK = re.compile(r"^```(sh|c|text)\n(.*?)^```$|^## \[(\w+\.c)\]", re.MULTILINE | re.DOTALL)


def install_checked(prefix, sanitizers):
    """`make install` leaves out a library with a sanitizer's calls in it; here that is the one we want."""
    build = os.path.join(brokers.TOP, os.environ["B"], "lib")
    with open(f"{build}/ledgermq.pc") as f:
        text = f.read().replace("-lledgermq", f"{build}/libmqclient.a {build}/libcommon.a {sanitizers}")
    with open(f"{prefix}/lib/pkgconfig/ledgermq.pc", "w") as f:
        f.write(text.replace("Cflags:", f"Cflags: {sanitizers}").replace("\nLibs.private:", ""))
    shutil.copy(os.path.join(brokers.TOP, "client/ledgermq.h"), f"{prefix}/include")


def start_cluster(root, prefix):
    args = [f"{prefix}/bin/mqnamesrv", "-D", f"listenPort={NAMESRV_PORT}", "-D", f"kvConfigPath={root}/kv.json"]
    with open(os.path.join(root, "namesrv.log"), "ab") as log:
        brokers.PROCESSES.append(subprocess.Popen(args, stderr=log, stdout=log))
    brokers.Group(root, 1, port=PORT, namesrvAddr=NAMESRV).start()


def start(root):
    """A cluster, and the environment of a shell after `make install prefix=...`."""
    prefix = os.path.join(root, "installed")
    # The long case may run at the same time, and each installation rewrites the build's ledgermq.pc.
    lock = os.open(os.environ["BIN"], os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    try:
        subprocess.run(["make", "-s", "-C", brokers.TOP, "install", f"prefix={prefix}"], check=True,
                       stdout=subprocess.DEVNULL)
        if os.environ.get("FLAVOUR") in SANITIZERS:
            install_checked(prefix, SANITIZERS[os.environ["FLAVOUR"]])
    finally:
        os.close(lock)
    if "PAGES_NAMESRV" not in os.environ:
        start_cluster(root, prefix)
    return os.environ | {
        "PATH": f"{prefix}/bin:{os.environ['PATH']}",
        "PKG_CONFIG_PATH": f"{prefix}/lib/pkgconfig",
        "LD_LIBRARY_PATH": f"{prefix}/lib",
        "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0",  # stdbuf comes first
        "HOME": root,
    }


def shell(command, where, env):
    done = subprocess.run(["sh", "-eu", "-c", command], cwd=where, env=env, capture_output=True, text=True, timeout=WAIT_S)
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"


def missing(wanted, printed):
    """What is wanted and was not printed, and what was printed and is not wanted."""
    left = list(printed)
    absent = []
    for pattern in wanted:
        found = [line for line in left if fnmatch.fnmatchcase(line, re.sub(r"([][*?])", r"[\1]", pattern).replace("...", "*"))]
        if found:
            left.remove(found[0])
        else:
            absent.append(pattern)
    return absent, left


def run_program(source, wanted, where, env):
    shell("${CC:-cc} -Wall -Wextra -Werror hello.c $(pkg-config --cflags --libs ledgermq) -o hello", where, env)
    with open(os.path.join(where, "stderr"), "w+") as stderr:
        program = subprocess.Popen(["stdbuf", "-oL", "./hello"], cwd=where, env=env, stdout=subprocess.PIPE, stderr=stderr, text=True)
        brokers.PROCESSES.append(program)
        give_up = threading.Timer(WAIT_S, program.kill)
        give_up.start()
        printed = []
        for line in program.stdout:
            printed.append(line.rstrip("\n"))
            if not missing(wanted, printed)[0] and "SIGINT" in source:
                program.send_signal(signal.SIGINT)
        status = program.wait()
        give_up.cancel()
        stderr.seek(0)
        assert status == 0 and missing(wanted, printed) == ([], []), (status, wanted, printed, stderr.read())


def read(*path):
    with open(os.path.join(brokers.TOP, *path)) as f:
        return f.read().replace("127.0.0.1:9876", NAMESRV)


def run_page(page, root, env):
    where = os.path.join(root, page.replace("/", "-"))
    os.mkdir(where)
    folder = os.path.dirname(page)
    blocks = BLOCK.findall(read(page))
    files = glob.glob("*.c", root_dir=os.path.join(brokers.TOP, folder))
    assert sorted(files) == sorted(file for _, _, file in blocks if file), f"{page} needs one heading for each of {files}"
    source = ""
    for kind, block, file in blocks:
        if kind == "sh":
            shell(block, where, env)
        elif kind == "text":
            assert source, f"{page} has output without a program:\n{block}"
            run_program(source, block.splitlines(), where, env)
            source = ""
        else:
            assert not source, f"{page} does not say what a program prints:\n{source}"
            source = read(folder, file) if file else block
            with open(os.path.join(where, "hello.c"), "w") as f:
                f.write(source)
    assert not source, f"{page} does not say what a program prints:\n{source}"


def run_pages(root, pages):
    env = start(root)
    for page in pages:
        run_page(page, root, env)
        print("PASS", page, flush=True)


def first_page(root):
    run_pages(root, PAGES[:1])


@long_case
def all_pages(root):
    run_pages(root, PAGES)


if __name__ == "__main__":
    named = [(word, functools.partial(run_pages, pages=[word])) for word in sys.argv[1:] if word in PAGES]
    sys.exit(brokers.run([("first_page", first_page), ("all_pages", all_pages), *named]))
