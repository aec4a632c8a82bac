"""Runs Maven and javac for suites that may build at the same time, and has the options that make a JVM cheap."""

import contextlib
import fcntl
import subprocess
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[1]
LIGHT_JVM = (HERE / "light-jvm.txt").read_text().split()
JAVAC = ["javac", *(f"-J{option}" for option in LIGHT_JVM)]
MAVEN = HERE / "maven.sh"


@contextlib.contextmanager
def locked(target: Path) -> Iterator[None]:
    """Lets one process at a time check and build this file or directory. The lock is a file beside it."""
    target.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{target}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def copy_jars(pom: Path, directory: Path, *options: str) -> None:
    """Downloads into directory/lib, unless the same pom and options have put the jars there already."""
    stamp, wanted = directory / "built-from", pom.read_text() + " ".join(options)
    with locked(directory / "lib"):
        if stamp.exists() and stamp.read_text() == wanted:
            return
        for old in stamp, *directory.glob("lib/*.jar"):
            old.unlink(missing_ok=True)
        subprocess.run([MAVEN, "-f", pom, f"-Dbuild.dir={directory}", *options, "process-classes"], check=True)
        stamp.write_text(wanted)


def compile_class(source: Path, class_path: str, directory: Path) -> None:
    """Compiles one source file into the directory, unless its class there is newer."""
    compiled = directory / f"{source.stem}.class"
    with locked(compiled):
        if not compiled.exists() or compiled.stat().st_mtime < source.stat().st_mtime:
            subprocess.run([*JAVAC, "-cp", class_path, "-d", directory, source], check=True)
