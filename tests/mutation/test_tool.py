#!/usr/bin/python3
"""Mutates a small program, and checks what each mutant computes and which ones the search calls killed."""

import os
import runpy
import subprocess
import sys
import time
from pathlib import Path
from unittest import mock

import mutants
import sandbox
from search import Search

TOP = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "tests/system/lib"))
from brokers import run  # noqa: E402

PROGRAM = r"""#include <stdbool.h>
#include <stdio.h>
#define ENSURE(x) do { if (!(x)) return 9; } while (0)
#define TWICE(x) ((x) + (x))
enum { SIZE = 2 + 2 };
static bool between(int low, int n) { return low <= n && n != 7; } /* é */
int main(void)
{
    static bool unused = true;
    char text[SIZE - 1], *end = text;
    int sum = 0;
    for (int n = 0; n < 3; n++)
        if (between(1, n))
            sum += n * 10;
        else
            end++;
    ENSURE(sum >= -TWICE(SIZE + 1));
#include "rows.def"
    bool flag = true;
    printf("%d %d %d\n", sum, (int)(end - text), flag || unused);
}
"""
ORIGINAL = "30 1 1"
EXPECTED = {
    "&& to ||: low <= n && n != 7": "30 0 1",
    "<= to <: low <= n": "20 2 1",
    "!= to ==: n != 7": "0 3 1",
    "< to <=: n < 3": "60 1 1",
    "negate: between(1, n)": "0 2 1",
    "delete: sum += n * 10": "0 1 1",
    "* to /: n * 10": "0 1 1",
    "delete: end++": "30 0 1",
    "negate: true": ORIGINAL,
    'delete: printf("%d %d %d\\n", sum, (int)(end - text), flag || unused)': "",
    "|| to &&: flag || unused": ORIGINAL,
    "negate: flag": ORIGINAL,
    "negate: unused": ORIGINAL,
}


def build(root):
    """Builds the program with all its mutants, and returns their descriptions."""
    os.chdir(root)
    Path("program.c").write_text(PROGRAM)
    Path("rows.def").write_text("text[0] = sum + 1;\n")  # What a function includes has no mutants.
    found = mutants.find("program.c", ["-std=c23"])
    Path("mutated.c").write_bytes(mutants.build_in("program.c", {mutant: number for number, mutant in enumerate(found)}))
    subprocess.run(["clang-22", "-std=c23", "-D_GNU_SOURCE", "-w", f"-I{TOP}", "-o", "program", "mutated.c"], check=True)
    return [mutant.name.split(": ", 1)[1] for mutant in found]


def script(name, text):
    Path(name).write_text(f"#!/bin/sh\n{text}\n")
    Path(name).chmod(0o755)
    return f"./{name}"


def each_mutant_does_what_its_name_says(root):
    names = build(root)
    assert sorted(names) == sorted(EXPECTED), names
    for on, expected in [((), ORIGINAL), *(([number], EXPECTED[name]) for number, name in enumerate(names))]:
        outcome = sandbox.run(script("test", f'[ "$(./program)" = "{expected}" ]'), len(names), on, 600, 600)
        assert outcome.passed, [names[number] for number in on]
        not_reached = [names[number] for number in on if number not in outcome.reached]
        assert not_reached == ["negate: unused"] * (on == [names.index("negate: unused")]), not_reached


def the_search_credits_only_real_kills(root):
    names, killed = build(root), {}
    search = Search(len(names), time.monotonic() + 600, lambda number, test: killed.update({names[number]: test}))
    broken, blind = script("broken", "./program; exit 1"), script("blind", "./program; true")
    strict = script("strict", f'[ "$(./program)" = "{ORIGINAL}" ] || echo FAIL; exit 0')
    search.work([(test, set(search.alive)) for test in (broken, blind, strict)], 3)
    assert killed == {name: strict for name, output in EXPECTED.items() if output != ORIGINAL}, killed
    assert search.unusable() == [broken]


def one_failure_by_chance_kills_no_mutant(_root):
    chances, killed = [{1}], []

    def run_test(_command, _count, on, *_limits):
        """Mutant 0 always fails. The harmless mutant 1 fails in its first run alone."""
        by_chance = on in chances and chances.pop()
        return sandbox.Outcome(0 not in on and not by_chance, 0, frozenset({0, 1}))

    with mock.patch.object(sandbox, "run", run_test):
        Search(2, time.monotonic() + 600, lambda number, _test: killed.append(number)).work([("test", {0, 1})], 1)
    assert killed == [0] and not chances, killed


def a_test_cannot_write_outside_or_run_for_ever(root):
    os.chdir(root)
    assert sandbox.run(script("writer", "touch /tmp/own && ! touch here"), 1, (), 600, 600).passed
    assert not Path("here").exists()
    assert not sandbox.run(script("spinner", "while :; do :; done"), 1, (), 600, 1).passed
    assert not sandbox.run(script("sleeper", "setsid sleep infinity & sleep infinity"), 1, (), 0.2, 600).passed
    for step in range(40):  # The time ends while the sandbox starts.
        assert not sandbox.run("./sleeper", 1, (), step / 4000, 600).passed


def an_earlier_sample_leaves_no_mutant_in_the_build(root):
    os.chdir(root)
    Path("program.c").write_text(PROGRAM)
    Path("rows.def").write_text("text[0] = sum + 1;\n")  # What a function includes has no mutants.
    Path("b/obj").mkdir(parents=True)
    Path("Makefile").write_text(".SECONDARY:\nlibrary: b/obj/program.o; cp $< $@\n"
                                "b/obj/%.o: b/mutated/%.c; cp $< $@\nb/obj/%.o: %.c; cp $< $@\n")
    os.utime("program.c", (100, 100))
    with mock.patch.dict(os.environ, B="b", MAKEFLAGS=""):
        tool = runpy.run_path(f"{TOP}/tests/mutation/run.py")
        for sample in (mutants.find("program.c", ["-std=c23"]), []):
            tool["write_sources"](sample)
            tool["build"](["library"])
            assert ("MUTANT" in Path("library").read_text()) == bool(sample)
            os.utime("library", (200, 200))


if __name__ == "__main__":
    tests = (each_mutant_does_what_its_name_says, the_search_credits_only_real_kills, one_failure_by_chance_kills_no_mutant,
             a_test_cannot_write_outside_or_run_for_ever, an_earlier_sample_leaves_no_mutant_in_the_build)
    sys.exit(run([(test.__name__, test) for test in tests]))
