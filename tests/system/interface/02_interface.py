#!/usr/bin/python3
"""Programs and scripts written against a release keep working. docs/operate/upgrading.md has the promises.

    tests/system/interface/02_interface.py [TEST...]
    tests/system/interface/02_interface.py --record [RELEASE]    records what today's programs offer, or a release
"""

import os
import pathlib
import sys

sys.dont_write_bytecode = True
sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), folder) for folder in ("../lib", "../../interface")]
import brokers  # noqa: E402
import declared  # noqa: E402
import linked  # noqa: E402
import record  # noqa: E402

TODAY = declared.Build(pathlib.Path(brokers.TOP), pathlib.Path(os.environ["BIN"]))
INCLUDE = TODAY.tree / "client"
HOW_TO_ADD = "tests/system/interface/02_interface.py --record"


def nothing_is_gone(root):
    recorded, seen = record.load(), set()
    assert recorded

    def gone_now():
        seen.update(record.observe(TODAY, root))
        return record.absent(recorded, seen)

    gone = record.persistently(gone_now)
    if new := record.absent(seen, recorded):
        print(f"{len(new)} entries are new, and unguarded until you run: {HOW_TO_ADD}")
    assert not gone, (
        f"gone or changed, but promised by tests/interface/recorded:\n{record.listing(gone)}"
        f"Bring them back (docs/operate/upgrading.md). To add new entries, run: {HOW_TO_ADD}"
    )


def source_of_both_releases(root):
    """Each form of a batch compiles without a warning in both languages, and the consumer keeps the order."""
    address, running = linked.broker(root), []
    for compiler in ("gcc", "clang-22", "g++", "clang++-22"):
        for form in ("-DCONST", "-DWRITABLE"):
            name = f"program{len(running)}"
            program = linked.compile_program("first_release.c", f"{root}/{name}", INCLUDE, TODAY.library, form, compiler=compiler)
            running.append(linked.start(program, TODAY.library, address, name))
    assert [linked.finish(process) for process in running] == ["aabc"] * 8


def structs_are_filled_to_the_callers_size(root):
    """Through the inline functions, through the exported ones of the same names, and with structs longer than the library's."""
    address = linked.broker(root)
    grown = linked.write_grown_header(pathlib.Path(root, "grown"))
    for include, flag in ((INCLUDE, "-O2"), (INCLUDE, "-DLEDGERMQ_PLAIN_DECLARATIONS"), (grown, "-DGROWN")):
        program = linked.compile_program("structs.c", f"{root}/structs", include, TODAY.library, flag)
        linked.finish(linked.start(program, TODAY.library, address))


def extend_record(root):
    new = record.unrecorded(declared.released(RELEASE[0]) if RELEASE else TODAY, root)
    record.add(new)
    print(f"added {len(new)} entries\n{record.listing(new)}", end="")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--record"]:
        RELEASE, sys.argv[1:] = sys.argv[2:], []
        sys.exit(brokers.run([("record", extend_record)]))
    TESTS = nothing_is_gone, source_of_both_releases, structs_are_filled_to_the_callers_size
    sys.exit(brokers.run([(f.__name__, f) for f in TESTS]))
