"""Memory cgroups for bench/limited.py, in version 1 or 2. Making one needs root or a delegated cgroup."""
import os
import re
from pathlib import Path

MOUNT = Path("/sys/fs/cgroup")


def parent() -> Path:
    """Version 1 allows children under our own cgroup. Version 2 allows them only under one without processes."""
    if "CGROUP_PARENT" in os.environ:
        return Path(os.environ["CGROUP_PARENT"])
    own = re.search(r"^\d+:memory:/(.*)$", Path("/proc/self/cgroup").read_text(), re.M)
    return MOUNT / "memory" / own[1] if own else MOUNT


class MemoryCgroup:
    def __init__(self, name: str) -> None:
        self.path = parent() / f"ledgermq-bench-{os.getpid()}-{name}"
        self.path.mkdir()
        self.version = 1 if (self.path / "memory.limit_in_bytes").exists() else 2

    def limit(self, size: int) -> None:
        """Sets the limit in bytes, and forbids swap."""
        if self.version == 1:
            (self.path / "memory.limit_in_bytes").write_text(str(size))
            # Version 1 counts socket buffers apart from the rest, and only once they have a limit.
            optional = {"memory.memsw.limit_in_bytes": size, "memory.kmem.tcp.limit_in_bytes": size}
        else:
            (self.path / "memory.max").write_text(str(size))
            optional = {"memory.swap.max": 0}
        for name, value in optional.items():
            if (self.path / name).exists():
                (self.path / name).write_text(str(value))

    def prefix(self) -> list[str]:
        """A command behind this prefix starts inside the cgroup."""
        return ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', str(self.path)]

    def counter(self, file: str, name: str) -> int:
        return int(dict(line.split() for line in (self.path / file).read_text().splitlines())[name])

    def anonymous_bytes(self) -> int:
        return self.counter("memory.stat", "rss" if self.version == 1 else "anon")

    def socket_bytes(self) -> int:
        if self.version == 1:
            return int((self.path / "memory.kmem.tcp.usage_in_bytes").read_text())
        return self.counter("memory.stat", "sock")

    def kills(self) -> int:
        return self.counter("memory.oom_control" if self.version == 1 else "memory.events", "oom_kill")

    def close(self) -> None:
        self.path.rmdir()
