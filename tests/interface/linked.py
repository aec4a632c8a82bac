"""Compiles the C programs of this directory against one build's header, and runs them with another build's library."""

import os
import pathlib
import re
import subprocess

import brokers

HERE = pathlib.Path(__file__).resolve().parent
STRICT = "-Wall", "-Wextra", "-Wpedantic", "-Wcast-qual", "-Werror"
FIXED_STRUCTS = "lmq_error", "lmq_queue"


def broker(root):
    """Starts one, and returns its address."""
    return f"127.0.0.1:{brokers.Group(root, 1).start().port}"


def compile_program(name, program, include, library, *flags, compiler="cc"):
    source = "-x", "c++" if compiler.endswith("++") else "c", HERE / name, "-x", "none"
    subprocess.run([compiler, *STRICT, *flags, "-I", include, *source, library, "-pthread", "-o", program], check=True)
    return program


def start(program, library, *arguments):
    environment = os.environ | {"LD_LIBRARY_PATH": str(library.resolve().parent), "LD_BIND_NOW": "1"}
    process = subprocess.Popen([program, *arguments], env=environment, stdout=subprocess.PIPE, text=True)
    brokers.PROCESSES.append(process)
    return process


def finish(process):
    """What it has printed."""
    printed = process.communicate(timeout=2 * brokers.WAIT_S)[0]
    assert process.returncode == 0, (process.args, process.returncode)
    return printed


def write_grown_header(directory):
    """Today's header with 64 more bytes at the end of each struct that may grow. Returns the directory."""
    text = pathlib.Path(brokers.TOP, "client/ledgermq.h").read_text()
    growing = rf"(typedef struct (?!{'|'.join(FIXED_STRUCTS)})lmq_\w+ \{{.*?)^\}}"
    text, count = re.subn(growing, r"\1    uint64_t grown[8];\n}", text, flags=re.S | re.M)
    assert count == (HERE / "structs.c").read_text().count("FILLS(lmq_") - 1, "structs.c must try each struct that may grow"
    directory.mkdir(parents=True, exist_ok=True)
    header = directory / "ledgermq.h"
    if not header.exists() or header.read_text() != text:  # or make would build its library again
        header.write_text(text)
    return directory
