#!/usr/bin/env python3
"""Tests how make chooses its jobs and its tests, and how tests/run.sh orders, equips and repeats stub programs."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from brokers import TOP, run

GIB = 1 << 30


def write(root, name, text):
    path = Path(root, name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"{text}\n")
    return path


def stub(root, name, text):
    write(root, name, f"#!/bin/sh\n{text}").chmod(0o755)


def shell(root, command, want=0, **env):
    Path(root, "results").unlink(missing_ok=True)
    env = {"PATH": f"{root}/bin:{os.environ['PATH']}", "B": f"{root}/build", "RESULTS": f"{root}/results", **env}
    done = subprocess.run(["sh", "-c", f"exec 2>&1; {command}"], cwd=root, env=env, stdout=subprocess.PIPE, text=True,
                          check=False)
    assert done.returncode == want, (command, done.returncode, done.stdout)
    return done.stdout


def copy(root, *names):
    for name in names:
        shutil.copy(Path(TOP, name), write(root, name, ""))


def small_tree(root):
    """The Makefile and the runners, with one room and no sources, on a machine that allows seven jobs."""
    copy(root, "Makefile", "deploy/make/output.mk", "broker/send_path.mk", "common/room.mk")
    copy(root, "tests/programs.mk", "tests/selection.mk", "tests/run.sh", "tests/repeat.sh")
    for name in ("configure.ac", "configure", "config.mk.in", "config.mk"):
        stub(root, name, "")
    stub(root, "deploy/make/jobs.sh", "echo 7")
    stub(root, "deploy/install-deps.sh", "")


def jobs_follow_the_limits(root):
    stub(root, "bin/nproc", "echo 16")
    v1, v2 = "3:cpu,cpuacct:/a\n2:memory:/a", "0::/a/b"
    for number, (free_gib, cgroup, files, jobs) in enumerate([
        (64, "", {}, 16),
        (3, "", {}, 6),
        (0, "", {}, 1),
        (64, v2, {"a/b/cpu.max": "max 100000", "a/b/memory.max": "max"}, 16),
        (64, v2, {"a/b/cpu.max": "800000 100000", "a/cpu.max": "250000 100000"}, 3),
        (64, v2, {"memory.max": 2 * GIB}, 4),
        (64, v2, {"a/memory.high": GIB}, 2),
        (64, v1, {"cpu,cpuacct/a/cpu.cfs_quota_us": -1, "memory/a/memory.limit_in_bytes": 2**63 - 4096}, 16),
        (64, v1, {"cpu,cpuacct/cpu.cfs_quota_us": 200000, "cpu,cpuacct/cpu.cfs_period_us": 100000}, 2),
        (64, v1, {"memory/a/memory.limit_in_bytes": 4 * GIB}, 8),
    ]):
        write(root, f"{number}/proc/meminfo", f"MemAvailable: {free_gib << 20} kB")
        write(root, f"{number}/proc/self/cgroup", cgroup)
        for name, text in files.items():
            write(root, f"{number}/sys/fs/cgroup/{name}", text)
        assert shell(root, f"{TOP}/deploy/make/jobs.sh {number}") == f"{jobs}\n", (free_gib, files)


def the_caller_overrides_make(root):
    small_tree(root)
    write(root, "tools/room.mk", 'show: ; @echo "$$MAKEFLAGS" $(WARNINGS)')
    for command, jobs in [("make", "7"), ("make clean", "7"), ("make -j3", "3"), ("make -j1", "1"),
                          ("MAKEFLAGS=-j3 make", "3")]:
        Path(root, "config.mk").unlink()  # make starts over after it has configured a fresh clone
        said = shell(root, f"{command} show")
        assert re.findall(r" -j(\d*)", said) == [jobs] and "warning" not in said, (command, said)
        assert re.findall(r" -j(\d*)", shell(root, f"{command} show")) == [jobs], command
    for variables, strict in [("", False), ("CI=true", True), ("WERROR=1", True), ("CI=true WERROR=0", False)]:
        assert ("-Werror" in shell(root, f"{variables} make show")) == strict, variables


def goals_run_in_turn(root):
    small_tree(root)
    write(root, "tools/room.mk", "first: part ; @touch done\npart: ; @sleep 0.2\nsecond: ; @rm done")
    shell(root, "make first second")
    shell(root, "make -n clean first && test ! -e done")


def what_is_installed_is_tuned(root):
    small_tree(root)
    stub(root, "bin/cc", 'for word; do [ "$last" != -o ] || echo "$@" >"$word"; last=$word; done')
    for name in ("broker/process/main.c", "broker/send.c", "console/main.c", "demo/demo.sh"):
        stub(root, name, "")
    write(root, "broker/send_path.mk", "SEND_PATH := broker/send.c")
    broker = Path(root, "build/bin/mqbroker")
    console = Path(root, "build/obj/console/main.o")
    make = f"make CFLAGS=-O2 CCACHE= WERROR= BROKER_ROOMS= parts_demo='{broker} {console}' parts_all='$(parts_demo)'"

    def tuned(goals):
        shell(root, f"{make} {goals}")
        return "-flto" in broker.read_text()

    assert not tuned("demo") and "-Og" in console.read_text()
    for goals in ("install", "deb", "demo install", "demo CI=true"):
        assert "-flto" in shell(root, f"{make} -n {goals}"), goals
    assert [tuned(goals) for goals in ("all", "demo", "all LTO=", "all")] == [True, True, False, True]
    assert "-Og" not in console.read_text()


def check_and_check_long_cover_everything(root):
    small_tree(root)
    quick, *slow = (f"tests/system/{folder}/1.sh" for folder in ("broker", "demo", "harness", "long"))
    for name in (quick, *slow):
        stub(root, name, "")
    stub(root, "tests/run.sh", 'echo "$@"')
    for goal, programs, groups, seeds in [("check", [quick], "corpus lint scenario sim system unit", ["10"]),
                                          ("check-long", slow, "sim system", ["150"]),
                                          ("check-system", [quick, *slow], "system", [])]:
        said = shell(root, f"make -o system-test-programs parts_check= {goal}")
        assert re.findall(r"tests/system/\S+", said) == programs and said.endswith("--total\n"), said
        assert sorted(re.findall(r"(?:^|-- )(\w+)", said)) == groups.split(), said
        assert re.findall(r"--seed 1 --count (\d+)", said) == seeds, said


def check_long_has_the_costly_unit_tests_and_lints(root):
    small_tree(root)
    write(root, "tests/unit/common/base/test_costly.c", "add_long_cases(suite, NULL, NULL);")
    write(root, "common/base/empty.c", "")
    stub(root, "tests/lint/check-format.py", "")
    stub(root, "tests/run.sh", 'echo "without <$CK_EXCLUDE_TAGS>" "$@"')
    make = "make -o system-test-programs -o $B/tests/unit/common/base/test_costly parts_check="
    for goal in "check", "check-long", "check-unit":
        said = shell(root, f"{make} {goal}")
        assert "test_costly" in said and ("without <long>" in said) == (goal == "check"), said
        assert ("check-format.py" in said) == (goal == "check-long"), said


def empty_selections_fail(root):
    small_tree(root)
    assert "ROOM=comon selects no test" in shell(root, "make check-unit ROOM=comon", want=2)
    assert "9/9 selects no test" in shell(root, "make check-system SYSTEM_SHARE=9/9", want=2)
    for groups in ("", "unit", "unit true -- system", "system -- unit true"):
        assert "no test is selected" in shell(root, f"tests/run.sh {groups}", want=1)


def the_longest_starts_first(root):
    small_tree(root)
    for name in ("build/a", "build/b", "build/c", "build/idle"):
        stub(root, name, "echo PASS a detail")
    durations = write(root, "tests/durations.txt", "b 900\nc 1000\ngone 5\nidle 7")
    said = shell(root, "tests/run.sh unit $B/a $B/b -- lint $B/c", TEST_JOBS="1")
    assert [line.split()[2] for line in said.splitlines()] == ["c", "b", "a"], said
    assert shell(root, "tests/run.sh unit true -- system $B/a", TEST_JOBS="1").startswith("PASS system a")
    shell(root, "tests/run.sh --record")
    assert set(durations.read_text().splitlines()) & {"b 900", "c 1000", "gone 5", "idle 7"} == {"idle 7"}


def one_factor_scales_the_guards(root):
    small_tree(root)
    stub(root, "test", 'echo "<$TEST_TIME_FACTOR $CK_TIMEOUT_MULTIPLIER $TEST_TIMEOUT_S>"; exit 1')
    for variables, expected in [("", "<1 1 900>"), ("FLAVOUR=asan", "<5 5 4500>"), ("CROSS_EMULATOR=env", "<5 5 4500>"),
                                ("FLAVOUR=asan TEST_TIME_FACTOR=1.5", "<1.5 1.5 1350>"),
                                ("TEST_TIME_FACTOR=0", "positive number"), ("TEST_TIME_FACTOR=2x", "positive number")]:
        assert expected in shell(root, f"{variables} tests/run.sh unit ./test", want=1), variables


def half_get_network_threads(root):
    small_tree(root)
    for number in range(16):
        stub(root, f"system/{number}.sh", 'echo "<$MQBROKER_SERVER_SELECTOR_THREADS>"; exit 1')
    said = shell(root, "tests/run.sh system system/*", want=1)
    assert 6 <= said.count("<2>") == said.count("network threads: MQBROKER_SERVER_SELECTOR_THREADS=2") <= 10, said
    assert said.count("<>") == said.count("network threads: the default"), said
    assert shell(root, "MQBROKER_SERVER_SELECTOR_THREADS=0 tests/run.sh system system/*", want=1).count("<0>") == 16


def changed_tests_are_repeated(root):
    small_tree(root)
    stub(root, "bin/nproc", "echo 1")
    stub(root, "bin/git", 'case $1 in merge-base) echo base ;; diff) echo $EDITED ;; ls-files) echo $NEW ;; esac')
    edited, new, same = (f"tests/system/a/{number}.sh" for number in range(3))
    for name in (edited, new, same):
        stub(root, name, "echo >>$0.runs; test $(wc -l <$0.runs) != 5")
    make = "make -o system-test-programs check-changed REPEAT=3"
    assert "has changed" in shell(root, make, want=2)
    assert "\n6 passed, 0 failed" in shell(root, make, EDITED=edited, NEW=new)
    assert "\n1 passed, 1 failed" in shell(root, make, want=2, EDITED=edited)
    stub(root, "tests/system/long/3.sh", "")
    assert "PASS system tests/system/long/3.sh" in shell(root, f"{make} REPEAT=1", EDITED="tests/system/a/3.py")


TESTS = (jobs_follow_the_limits, the_caller_overrides_make, goals_run_in_turn, what_is_installed_is_tuned,
         check_and_check_long_cover_everything, check_long_has_the_costly_unit_tests_and_lints, empty_selections_fail,
         the_longest_starts_first, one_factor_scales_the_guards, half_get_network_threads, changed_tests_are_repeated)
sys.exit(run([(test.__name__, test) for test in TESTS]))
