#!/usr/bin/env python3
"""Writes the list of third-party components in a release, libraries.tsv, and a folder of licence texts for each.

    deploy/dist/components.py TOOLCHAIN BUNDLED OUT

It fails if a library in the folder BUNDLED belongs to no package of the toolchain.
"""

import json
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

COMPILED_IN, IMAGE_ONLY = "compiled in", "image only"
IN_CLIENT = "compiled into libledgermq"
ROCKETMQ_IMAGE_ONLY = "ledgermq-rocketmq image only, with the libraries of its /usr/share/doc"
# Not all of Debian's copyright files are machine-readable, so this table names the licences.
DEBIAN_PACKAGES = (
    ("lmdb", "liblmdb-dev", "OLDAP-2.8", COMPILED_IN),
    ("protobuf-c", "libprotobuf-c-dev", "BSD-2-Clause", COMPILED_IN),
    ("uthash", "uthash-dev", "BSD-1-Clause", COMPILED_IN),
    ("dygraphs", "libjs-dygraphs", "MIT", COMPILED_IN),
    ("openssl", "libssl-dev", "Apache-2.0", IN_CLIENT),
    ("zlib", "zlib1g-dev", "Zlib", IN_CLIENT),
    ("libdeflate", "libdeflate-dev", "MIT", IN_CLIENT),
    ("lz4", "liblz4-dev", "BSD-2-Clause", IN_CLIENT),
    ("zstd", "libzstd-dev", "BSD-3-Clause", IN_CLIENT),
    ("yaml", "libyaml-dev", "MIT", IN_CLIENT),
    ("glibc", "libc6", "LGPL-2.1-or-later", IMAGE_ONLY),
    ("busybox", "busybox", "GPL-2.0-only", IMAGE_ONLY),
    ("tzdata", "tzdata", "LicenseRef-Public-Domain", IMAGE_ONLY),
    ("ca-certificates", "ca-certificates", "MPL-2.0", IMAGE_ONLY),
    ("bash", "bash", "GPL-3.0-or-later", ROCKETMQ_IMAGE_ONLY),
    ("coreutils", "coreutils", "GPL-3.0-or-later", ROCKETMQ_IMAGE_ONLY),
    ("netcat-openbsd", "netcat-openbsd", "BSD-3-Clause", ROCKETMQ_IMAGE_ONLY),
    ("socat", "socat", "GPL-2.0-only", ROCKETMQ_IMAGE_ONLY),
)
# What build-libraries.sh compiles.
DEBIAN_SOURCES = (("curl", "curl", "libcurl.so.4"), ("libevent", "BSD-3-Clause", IN_CLIENT), ("lmdb", "OLDAP-2.8", IN_CLIENT))
# The copyright files refer to these texts instead of quoting them.
COMMON_LICENCES = {"LGPL-2.1-or-later": "LGPL-2.1", "GPL-2.0-only": "GPL-2", "GPL-3.0-or-later": "GPL-3",
                   "Apache-2.0": "Apache-2.0"}


class Component(NamedTuple):
    name: str
    version: str
    licence: str
    origin: str
    where: str


def collect_conda(toolchain: Path, bundled: Path, out: Path) -> Iterator[Component]:
    unlisted = {path.name for path in bundled.iterdir()} - {where for _, _, where in DEBIAN_SOURCES}
    for path in sorted(toolchain.glob("conda/conda-meta/*.json")):
        package = json.loads(path.read_text())
        files = {name for name in unlisted if f"lib/{name}" in package["files"]}
        if files:
            unlisted -= files
            shutil.copytree(Path(package["link"]["source"], "info/licenses"), out / package["name"])
            origin = f"conda-forge {path.stem}"
            yield Component(package["name"], package["version"], package["license"], origin, " ".join(sorted(files)))
    if unlisted:
        sys.exit(f"components.py: no package in {toolchain} has {', '.join(sorted(unlisted))}")


def collect_debian(toolchain: Path, from_conda: set[str], out: Path) -> Iterator[Component]:
    for name, package, licence, where in DEBIAN_PACKAGES:
        if name in from_conda and where != IN_CLIENT:
            continue
        (deb,) = toolchain.glob(f"debs/{package}_*.deb")
        version = subprocess.check_output(["dpkg-deb", "--field", deb, "Version"], text=True).strip()
        (out / name).mkdir(exist_ok=True)
        shutil.copy(toolchain / f"debian/usr/share/doc/{package}/copyright", out / name)
        if licence in COMMON_LICENCES:
            shutil.copy(Path("/usr/share/common-licenses", COMMON_LICENCES[licence]), out / name)
        yield Component(name, version, licence, f"Debian {package}", where)


def collect_sources(toolchain: Path, out: Path) -> Iterator[Component]:
    for name, licence, where in DEBIAN_SOURCES:
        (description,) = toolchain.glob(f"sources/{name}_*.dsc")
        shutil.copytree(toolchain / "built/licences" / name, out / name, dirs_exist_ok=True)
        yield Component(name, description.stem.partition("_")[2], licence, f"Debian source {name}", where)


def main(toolchain: Path, bundled: Path, out: Path) -> None:
    components = list(collect_conda(toolchain, bundled, out))
    components += collect_debian(toolchain, {component.name for component in components}, out)
    components += collect_sources(toolchain, out)
    (out / "libraries.tsv").write_text("".join("\t".join(row) + "\n" for row in (Component._fields, *components)))


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
