"""Builds the wheel, which is the package with libledgermq.so in it, and the sdist, which has the library's sources.

Called by pip (PEP 517), or by hand: build_wheel.py [--sdist] DIRECTORY. The wheel takes the library of LEDGERMQ_LIBRARY,
else the one that `make` has built, and else compiles it (build_library.py). LEDGERMQ_PLATFORM is the platform tag of a
library that was built for other machines than this one, and LEDGERMQ_LICENCES a folder with the licences of what is in it.
"""

import base64
import hashlib
import io
import os
import re
import sys
import sysconfig
import tarfile
import tempfile
import tomllib
import zipfile
from pathlib import Path

import build_library

HERE = os.path.dirname(os.path.abspath(__file__))
SDIST_SOURCES = "c"  # the folder of an sdist that stands for the top of the source tree
IN_SDIST = os.path.isdir(os.path.join(HERE, SDIST_SOURCES))
TOP = os.path.join(HERE, SDIST_SOURCES) if IN_SDIST else os.path.dirname(os.path.dirname(HERE))
METADATA = """\
Metadata-Version: 2.4
Name: {name}
Version: {version}
Summary: {description}
License-Expression: {license}
Requires-Python: {requires-python}
Description-Content-Type: text/markdown

"""
WHEEL = """\
Wheel-Version: 1.0
Generator: ledgermq
Root-Is-Purelib: false
Tag: {tag}
"""


def read(*path):
    with open(os.path.join(*path), "rb") as f:
        return f.read()


def package_version() -> str:
    return re.search(r'^VERSION = "(.*)"', read(HERE, "ledgermq/library.py").decode(), re.M)[1]


def library_bytes(version: str) -> bytes:
    named, made = os.environ.get("LEDGERMQ_LIBRARY"), os.path.join(TOP, "build/release/lib/libledgermq.so." + version)
    if named and not os.path.exists(named):
        sys.exit(f"LEDGERMQ_LIBRARY: {named} is not there")
    if named or os.path.exists(made):
        return read(named or made)
    if not os.path.exists(os.path.join(TOP, "client/ledgermq.h")):
        sys.exit("The sources of libledgermq are not beside this folder. Install from the whole repository, or from an sdist.")
    with tempfile.TemporaryDirectory() as directory:
        return build_library.build(Path(TOP), version, Path(directory)).read_bytes()


def package_files() -> dict[str, bytes]:
    names = [name for name in sorted(os.listdir(os.path.join(HERE, "ledgermq"))) if name.endswith((".py", ".typed"))]
    return {"ledgermq/" + name: read(HERE, "ledgermq", name) for name in names}


def metadata(version: str) -> bytes:
    project = tomllib.loads(read(HERE, "pyproject.toml").decode())["project"]
    return METADATA.format(version=version, **project).encode() + read(HERE, project["readme"])


def files(version, tag):
    """(name in the wheel, content)."""
    info = f"ledgermq-{version}.dist-info"
    yield from package_files().items()
    yield "ledgermq/libledgermq.so", library_bytes(version)
    yield info + "/LICENSE", read(TOP, "LICENSE")
    if licences := os.environ.get("LEDGERMQ_LICENCES"):
        for path in sorted(filter(Path.is_file, Path(licences).rglob("*"))):
            yield f"{info}/third-party/{path.relative_to(licences)}", path.read_bytes()
    yield info + "/METADATA", metadata(version)
    yield info + "/WHEEL", WHEEL.format(tag=tag).encode()


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    version = package_version()
    content = package_files() | {"PKG-INFO": metadata(version)}
    content |= {name: read(HERE, name) for name in ("README.md", "pyproject.toml", "build_wheel.py", "build_library.py")}
    for path in [Path(TOP, "LICENSE"), *build_library.sources(Path(TOP))]:
        content[f"{SDIST_SOURCES}/{path.relative_to(TOP)}"] = path.read_bytes()
    os.makedirs(sdist_directory, exist_ok=True)
    name = f"ledgermq-{version}.tar.gz"
    with tarfile.open(os.path.join(sdist_directory, name), "w:gz") as archive:
        for path, data in content.items():
            entry = tarfile.TarInfo(f"ledgermq-{version}/{path}")
            entry.size = len(data)
            archive.addfile(entry, io.BytesIO(data))
    return name


def build_wheel(wheel_directory, config_settings=None, metadata_directory=None):
    version = package_version()
    # The library is the machine's, but ctypes loads it: the wheel suits Python 3.15 and all later ones.
    tag = "py315-none-" + re.sub(r"[-.]", "_", os.environ.get("LEDGERMQ_PLATFORM") or sysconfig.get_platform())
    name, record = f"ledgermq-{version}-{tag}.whl", f"ledgermq-{version}.dist-info/RECORD"
    lines, content = [], list(files(version, tag))
    os.makedirs(wheel_directory, exist_ok=True)
    with zipfile.ZipFile(os.path.join(wheel_directory, name), "w", zipfile.ZIP_DEFLATED) as wheel:
        for path, data in content:
            digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
            lines.append(f"{path},sha256={digest},{len(data)}\n")
            wheel.writestr(_entry(path), data)
        wheel.writestr(_entry(record), "".join(lines) + record + ",,\n")
    return name


def _entry(path):
    """With a fixed time, so that equal content makes an equal wheel."""
    entry = zipfile.ZipInfo(path)
    entry.compress_type = zipfile.ZIP_DEFLATED
    entry.external_attr = 0o100644 << 16
    return entry


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1:-1] not in ([], ["--sdist"]):
        sys.exit(__doc__)
    print(os.path.join(sys.argv[-1], (build_sdist if len(sys.argv) == 3 else build_wheel)(sys.argv[-1])))
