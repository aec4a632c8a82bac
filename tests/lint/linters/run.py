#!/usr/bin/env python3
"""Runs clang-tidy, ruff, shellcheck, eslint and Go's tools on all new files, and mypy and tsc on those that are not tests.

    make lint [FILES="a.c b.py folder"] [DEEP_SHARE=2/5 [ANALYZE_SINCE=HEAD~100]]

With DEEP_SHARE, clang's analyzer has its usual budget only for the second of every five files, and a ninth of it for
the others. That makes the whole run about four times faster. With ANALYZE_SINCE too, the analyzer leaves out those of
the others that have not changed since that commit. All other checks of clang-tidy always run on every file.

A file is new unless exempt.txt lists it. The Makefile passes the compiler's flags in LINT_CFLAGS. The tools that Debian
lacks are installed in build/linters at their first use, in the versions of requirements.txt and package-lock.json.
"""

import os
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))
import tree  # noqa: E402

TOOLS = Path(tree.ROOT, "build", "linters").resolve()  # npm refuses its lock file behind a symbolic link.
SHALLOW = [f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", "max-nodes=25000")]
NO_ANALYZER = ["--checks=-clang-analyzer-*"]
# The analyzer reports these at the users of a header, too often to silence each.
FALSE_FINDINGS = [
    # mem.h allocates one item for an empty array. The analyzer assumes a count of 0, and then a list that is longer.
    r"note: Access of the heap area .* holds only a single ",
    # In uthash's HASH_DEL, it assumes that a first item with a successor is also the last.
    r"error: Addition of a null pointer .*\(via field 'hho'\)",
]
LANGUAGES = {".c": "c", ".h": "c", ".py": "python", ".sh": "shell", ".js": "js", ".mjs": "js", ".cjs": "js", ".go": "go"}


def call(*command: str | Path, folder: Path | None = None) -> str:
    """Returns the output of a command that fails, and an empty string if it succeeds."""
    done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
                          check=False)
    return (done.stdout.strip() or f"{command[0]}: status {done.returncode}") + "\n" if done.returncode else ""


def install(folder: Path, pins: str, commands: list[list[str | Path]]) -> None:
    """Runs the commands that fill `folder`, unless they have already succeeded with today's file of pinned versions."""
    stamp, wanted = folder / "installed-from", (HERE / pins).read_bytes()
    if stamp.exists() and stamp.read_bytes() == wanted:
        return
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for command in commands:
        if output := call(*command):
            sys.exit(f"{output}cannot install the tools of {pins} in {folder}")
    stamp.write_bytes(wanted)


def python_tool(name: str) -> Path:
    venv = TOOLS / "python"
    pip: list[str | Path] = [venv / "bin/pip", "install", "--quiet", "-r", HERE / "requirements.txt"]
    install(venv, "requirements.txt", [[sys.executable, "-m", "venv", venv], pip])
    return venv / "bin" / name


def node_tool(name: str) -> Path:
    folder = TOOLS / "node"
    copy: list[str | Path] = ["cp", HERE / "package.json", HERE / "package-lock.json", folder]
    install(folder, "package-lock.json", [copy, ["npm", "ci", "--prefix", folder, "--no-audit", "--no-fund", "--ignore-scripts"]])
    return folder / "node_modules/.bin" / name


def without_exempt(output: str, start: str) -> str:
    """Drops the findings that lie in exempt files. `start` matches the first line of a finding and captures its file."""
    kept, keep, skipped = "", True, exempt()
    for line in output.splitlines(keepends=True):
        if finding := re.match(start, line):
            keep = os.path.relpath(finding[1]) not in skipped
        if keep:
            kept += line
    return kept


def without_false(output: str) -> str:
    """Drops the findings of clang-tidy that FALSE_FINDINGS describes."""
    findings = re.split(r"(?m)^(?=.+:\d+:\d+: error: )", output)
    return "".join(text for text in findings if not any(re.search(pattern, text) for pattern in FALSE_FINDINGS))


def unchanged_since(commit: str) -> set[str]:
    """Returns the files that are the same as in this commit. A tree without that commit has none."""

    def git(*words: str) -> set[str]:
        done = subprocess.run(["git", "-c", "safe.directory=*", *words], capture_output=True, text=True, check=True)
        return set(done.stdout.split("\0"))

    try:
        return git("ls-tree", "-rz", "--name-only", commit) - git("diff", "-z", "--name-only", "--relative", commit, "--")
    except (FileNotFoundError, subprocess.CalledProcessError):
        return set()


def clang_tidy(files: list[str]) -> str:
    flags = shlex.split(os.environ["LINT_CFLAGS"])
    share = re.fullmatch(r"([1-9]\d*)/([1-9]\d*)", os.environ.get("DEEP_SHARE") or "1/1")
    if not share or int(share[1]) > int(share[2]):
        sys.exit(f"DEEP_SHARE is a part such as 2/5, not {os.environ['DEEP_SHARE']}")
    deep = set(files[int(share[1]) - 1 :: int(share[2])])
    unchanged = unchanged_since(since) if (since := os.environ.get("ANALYZE_SINCE")) else set()

    def one(name: str) -> str:
        analyzer = [] if name in deep else NO_ANALYZER if name in unchanged else SHALLOW
        options = ["--quiet", f"--config-file={HERE / 'clang-tidy.yaml'}", *analyzer]
        output = call("clang-tidy-22", *options, name, "--", "-xc", *flags)
        output = re.sub(r"(?m)^\d+ warnings? generated\.\n", "", output)
        # A file that does not compile was not checked, wherever the error lies.
        if "clang-diagnostic-error" in output:
            return output
        return without_exempt(without_false(output), r"(.+?):\d+:\d+: error: ")

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        return "".join(pool.map(one, files))


def ruff(files: list[str]) -> str:
    return call(python_tool("ruff"), "check", "--no-cache", "--config", HERE / "ruff.toml", *files)


def shellcheck(files: list[str]) -> str:
    return call("shellcheck", "--external-sources", "--source-path=SCRIPTDIR", "--format=gcc", *files)


def eslint(files: list[str]) -> str:
    program = node_tool("eslint")
    # Node.js looks for the modules that the configuration imports beside the configuration.
    config = shutil.copy(HERE / "eslint.config.mjs", TOOLS / "node")
    return call(program, "--config", config, "--max-warnings=0", *files)


def go_vet(files: list[str]) -> str:
    unformatted = subprocess.run(["gofmt", "-l", *files], stdout=subprocess.PIPE, text=True, check=False).stdout
    packages = sorted({Path(name).parent for name in files})
    return "".join([*(f"{name}: run gofmt -w on it\n" for name in unformatted.splitlines()),
                    *(re.sub(r"(?m)^(\./)?(?=\w+\.go:)", f"{path}/", call("go", "vet", folder=path)) for path in packages)])


def mypy(files: list[str]) -> str:
    # One run per folder, because scripts in different folders may have the same module name.
    options = [f"--config-file={HERE / 'mypy.ini'}", f"--cache-dir={TOOLS / 'mypy-cache'}"]
    folders = sorted({os.path.dirname(name) for name in files})
    return "".join(call(python_tool("mypy"), *options, *(n for n in files if os.path.dirname(n) == f)) for f in folders)


def tsc(files: list[str]) -> str:
    options = ["--allowJs", "--checkJs", "--noEmit", "--strict", "--skipLibCheck", "--target", "esnext", "--module", "preserve"]
    output = call(node_tool("tsc"), *options, "--typeRoots", TOOLS / "node/node_modules/@types", "--types", "node", *files)
    return without_exempt(output, r"(.+?)\(\d+,\d+\): error ")


# Name, function, language, and whether tests are checked too.
LINTERS: list[tuple[str, Callable[[list[str]], str], str, bool]] = [
    ("clang-tidy", clang_tidy, "c", True),
    ("ruff", ruff, "python", True),
    ("shellcheck", shellcheck, "shell", True),
    ("eslint", eslint, "js", True),
    ("go vet", go_vet, "go", True),
    ("mypy", mypy, "python", False),
    ("tsc", tsc, "js", False),
]


def exempt() -> set[str]:
    return {line for line in (HERE / "exempt.txt").read_text().splitlines() if not line.startswith("#")}


def language_of(name: str) -> str | None:
    if language := LANGUAGES.get(Path(name).suffix):
        return language
    with open(name, "rb") as file:
        first = file.readline(200)
    if re.match(rb"#!.*\b(ba|da)?sh\b", first):
        return "shell"
    return "python" if re.match(rb"#!.*\bpython", first) else None


def chosen(everything: list[str], paths: list[str]) -> list[str]:
    """Returns the files at or below `paths`, or all files if no path is given."""
    found = set() if paths else set(everything)
    for path in map(os.path.relpath, paths):
        below = {name for name in everything if Path(name).is_relative_to(path)}
        if not below:
            sys.exit(f"{path}: no such file or folder in the project")
        found |= below
    return sorted(found)


def main(paths: list[str]) -> int:
    os.chdir(tree.ROOT)
    everything, old = tree.files(), exempt()
    new = [name for name in chosen(everything, paths) if name not in old]
    failures = []

    def report(what: str, findings: str) -> None:
        failures.append(bool(findings))
        print(f"{findings}{'FAIL' if findings else 'PASS'} lint {what}", flush=True)

    gone = sorted(old - set(everything))
    report("exempt.txt", "".join(f"{name} is gone: change or remove its line in {HERE / 'exempt.txt'}\n" for name in gone))
    for title, linter, language, tests_too in LINTERS:
        files = [name for name in new if language_of(name) == language and (tests_too or not name.startswith("tests/"))]
        if files:
            report(f"{title} ({len(files)} files)", linter(files))
    print(f"{failures.count(False)} passed, {failures.count(True)} failed, 0 skipped")
    return int(any(failures))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
