#!/usr/bin/python3
"""Today's library and the record of the interface, held against real builds of the releases.
docs/operate/upgrading.md has the promises.

    tests/system/released-programs.py [TEST...]

`.ci/run` runs this in its step `old-programs`, and `make check` does not. It needs abidiff, and a library built with -g.
"""

import functools
import os
import pathlib
import re
import subprocess
import sys

sys.dont_write_bytecode = True
sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), folder) for folder in ("lib", "../interface")]
import brokers  # noqa: E402
import declared  # noqa: E402
import linked  # noqa: E402
import record  # noqa: E402
import releases  # noqa: E402

TODAY = declared.Build(releases.TOP, pathlib.Path(os.environ["BIN"]))
# Binaries of the first release have a shorter lmq_send_result, and the library cannot tell them from later ones.
FIRST, *BINARY_COMPATIBLE = releases.commits()
ABI_CHANGE = 4  # a bit in abidiff's exit status; 1 and 2 are its own errors
# The summary of a report, and a struct that may grow whose only change is new fields. A suppression with
# has_data_member_inserted_at would also hide fields that have moved or changed their type.
HARMLESS = re.compile(
    r"^.* summary: .*\n"
    r"|^'struct lmq_(?:send_result|\w+_counters) .*' changed:\n"
    r"  type size .*\n  \d+ data member insertions?:\n(?:    '.*\n)+(?! )",
    re.M,
)


@functools.cache
def grown():
    """Today's library as it would be if each struct that may grow had grown: (directory of its header, library)."""
    include = linked.write_grown_header(releases.TOP / "build/grown/include/client")
    environment = {k: v for k, v in os.environ.items() if k not in releases.NOT_INHERITED}
    target = f"build/grown/lib/{TODAY.library.resolve().name}"
    flags = "CFLAGS=-O0 -g -iquote build/grown/include"
    command = "make", "-s", f"-j{os.cpu_count()}", "B=build/grown", flags, target
    subprocess.run(command, cwd=releases.TOP, env=environment, check=True)
    return include, releases.TOP / target


def interface_of(build):
    return build.tree / "client", build.library


def abi_changes(old, new):
    """abidiff's report, or "" if programs that were built for the old library run with the new one."""
    for library in (old, new):
        assert b"recall_handle\0" in library.read_bytes(), f"{library} does not describe its types: build it with -g"
    options = "--leaf-changes-only", "--no-added-syms", "--no-default-suppression", "--suppressions", linked.HERE / "abidiff.ini"
    done = subprocess.run(["abidiff", *options, old, new], capture_output=True, text=True)
    assert done.returncode == 0 or done.returncode & ABI_CHANGE, done.stderr
    return HARMLESS.sub("", done.stdout).strip()


def abi(_root):
    for release in BINARY_COMPATIBLE:
        for library in (TODAY.library, grown()[1]):
            changes = abi_changes(declared.released(release).library, library)
            assert not changes, f"{library} breaks programs of {release}:\n{changes}"


def abidiff_sees_breaks(root):
    """No break is taken for harmless. Each is planted in a small library, made of one file of the real one."""

    def library(name, old="", new=""):
        folder = pathlib.Path(root, name, "client")
        folder.mkdir(parents=True)
        texts = {file: (releases.TOP / "client" / file).read_text() for file in ("ledgermq.h", "unsized.c")}
        assert any(old in text for text in texts.values()), old
        for file, text in texts.items():
            (folder / file).write_text(text.replace(old, new))
        subprocess.run(["cc", "-g", "-shared", "-fPIC", "-I.", "client/unsized.c", "-o", "lib.so"], cwd=folder.parent, check=True)
        return folder.parent / "lib.so"

    breaks = {
        "inserted": ("int64_t queue_offset;", "int64_t queue_offset, inserted;"),
        "removed": ("uint64_t sent, dropped;", "uint64_t sent;"),
        "swapped": ("uint64_t sent, failed;", "uint64_t failed, sent;"),
        "longer": ("char offset_id[64];", "char offset_id[128];"),
        "narrower": ("uint64_t in_flight_bytes;", "uint32_t in_flight_bytes, appended;"),
        "renumbered": ("LMQ_BUSY = -6", "LMQ_BUSY = -7"),
        "renamed": ("lmq_producer_count(", "lmq_producer_tally("),
        "parameter": ("lmq_client_count_spool(", "lmq_client_count_spool(int more, "),
    }
    intact = library("intact")
    unseen = [name for name, edit in breaks.items() if not abi_changes(intact, library(name, *edit))]
    assert not unseen, unseen


def binaries(root):
    """A binary of each release and one of today run with today's library, and with one whose structs have grown."""
    address = linked.broker(root)
    for build in (*map(declared.released, BINARY_COMPATIBLE), TODAY):
        program = linked.compile_program("structs.c", f"{root}/structs", *interface_of(build))
        for library in (TODAY.library, grown()[1]):
            linked.finish(linked.start(program, library, address))
    program = linked.compile_program("structs.c", f"{root}/structs", *grown(), "-DGROWN")
    linked.finish(linked.start(program, grown()[1], address))


def sample_is_of_the_first_release(root):
    """first_release.c, which `make check` compiles with today's header, is a valid program for the header of that release."""
    for compiler in ("gcc", "g++"):
        linked.compile_program("first_release.c", f"{root}/first", *interface_of(declared.released(FIRST)), compiler=compiler)


def record_is_complete(root):
    """Deleting a line of the record does not end a promise."""
    for release in releases.commits():
        missing = record.unrecorded(declared.released(release), root)
        command = f"tests/system/interface/02_interface.py --record {release[:8]}"
        assert not missing, f"{record.listing(missing)}are not recorded; run: {command}"


if __name__ == "__main__":
    TESTS = abi, abidiff_sees_breaks, binaries, sample_is_of_the_first_release, record_is_complete
    sys.exit(brokers.run([(f.__name__, f) for f in TESTS]))
