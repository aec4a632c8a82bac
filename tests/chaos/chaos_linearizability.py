"""Records a history during the faults of chaos.py and has Porcupine judge it: see linearizability/README.md.

    chaos_linearizability.py     builds both programs; that needs the package registries, so it comes before any namespace
"""

import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import foreign_load

sys.path.append(str(Path(__file__).resolve().parents[1] / "system/lib"))
from hang_guard import guard

SOURCE = Path(__file__).resolve().parent / "linearizability"
BUILT = foreign_load.BUILT / "linearizability"
JARS = foreign_load.BUILT / "java5" / "lib"
QUEUES = 512
TOPICS = {"history_appends": QUEUES, "history_decisions": QUEUES, "history_offsets": 1}
HANG_S = guard(300)


def build() -> None:
    foreign_load.build("java5")
    subprocess.run(["go", "build", "-buildvcs=false", "-o", BUILT / "check", "."], cwd=SOURCE, check=True)
    sources, built = list(SOURCE.glob("*.java")), BUILT / "Recorder.class"
    if not built.exists() or any(built.stat().st_mtime < source.stat().st_mtime for source in sources):
        subprocess.run(["javac", "-cp", f"{JARS}/*", "-d", BUILT, *sources], check=True)


class Recorder:
    """The clients run once it is constructed. TOPICS must exist."""

    def __init__(self, namesrv: str, run_dir: str, seed: int, seconds: int) -> None:
        self.path, self.log = Path(run_dir, "history.txt"), Path(run_dir, "history.log")
        for picture in self.path.parent.glob("history-*.html"):
            picture.unlink()
        command = ["java", *foreign_load.SMALL_JVM, f"-Duser.home={run_dir}/recorder", "-cp", f"{BUILT}:{JARS}/*", "Recorder"]
        with self.path.open("w") as out, self.log.open("w") as log:
            self.process = subprocess.Popen([*command, namesrv, str(seed), str(seconds), str(QUEUES)],
                                            stdin=subprocess.PIPE, stdout=out, stderr=log, bufsize=0)
        until = time.monotonic() + HANG_S
        while "# running" not in self.path.read_text():
            if self.process.poll() is not None or time.monotonic() > until:
                self.kill()
                raise RuntimeError(f"the clients of the history do not start, see {self.log}")
            time.sleep(0.05)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def judge(self, check: Callable[[str, bool, object], None]) -> None:
        """Ends the clients, which needs a healed cluster, and reports the checker's verdicts."""
        try:
            self.process.communicate(b"\n", timeout=HANG_S)
        except subprocess.TimeoutExpired:
            self.kill()
        done = subprocess.run([BUILT / "check", self.path, self.path.parent], capture_output=True, text=True, check=False)
        verdicts = done.stdout.splitlines()
        for line in verdicts:
            what, _, details = line[len("PASS "):].partition(": ")
            check(what, line.startswith("PASS "), details)
        if done.stderr or (done.returncode != 0 and all(line.startswith("PASS ") for line in verdicts)):
            check("the history is judged", False, f"status {done.returncode}, {done.stderr.strip()}; see {self.log}")


if __name__ == "__main__":
    build()
