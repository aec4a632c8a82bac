"""What the lints share: the list of files that belong to the project, and how a verdict is given."""

import fnmatch
import os
import shutil
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


def ignored(names, patterns):
    """Those of `names` that .gitignore leaves out, in the few forms that ours uses: "/at/the/root", "directory/", "*.o"."""
    for name in names:
        parts = name.split("/")
        for pattern in patterns:
            bare = pattern.strip("/")
            if pattern.startswith("/"):
                if fnmatch.fnmatchcase(name, bare) or name.startswith(bare + "/"):
                    yield name
            elif any(fnmatch.fnmatchcase(p, bare) for p in (parts[:-1] if pattern.endswith("/") else parts)):
                yield name


def files(*suffixes):
    """Files of the project relative to its root: tracked, or neither tracked nor ignored. Works without git too."""
    if os.path.exists(os.path.join(ROOT, ".git")) and shutil.which("git"):
        # In a clone that belongs to somebody else git refuses all work unless it is told that this directory is safe.
        out = subprocess.run(["git", "-c", "safe.directory=*", "ls-files", "-co", "--exclude-standard", "-z"],
                             cwd=ROOT, check=True, stdout=subprocess.PIPE).stdout
        names = out.decode().split("\0")[:-1]
    else:
        names = [os.path.relpath(os.path.join(top, f), ROOT) for top, _, found in os.walk(ROOT) for f in found]
        with open(os.path.join(ROOT, ".gitignore"), encoding="utf-8") as f:
            patterns = ["/.git/", *f.read().split()]
        names = set(names) - set(ignored(names, patterns))
    names = sorted(n for n in names if os.path.isfile(os.path.join(ROOT, n)) and not os.path.islink(os.path.join(ROOT, n)))
    return [n for n in names if n.endswith(suffixes)] if suffixes else names


def lines(name):
    """(number, line) of a text file; nothing for a binary one."""
    with open(os.path.join(ROOT, name), "rb") as f:
        data = f.read()
    if b"\0" in data:
        return []
    return enumerate(data.decode("utf-8", "replace").splitlines(), 1)


def verdict(complaints):
    """Prints the complaints and ends the program."""
    for c in complaints:
        print(c)
    sys.exit(1 if complaints else 0)
