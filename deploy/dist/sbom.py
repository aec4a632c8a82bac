#!/usr/bin/env python3
"""Prints the third-party components in one architecture's release files as a CycloneDX 1.6 document.

    deploy/dist/sbom.py VERSION ARCH DIR IMAGE

DIR is the architecture's build folder, in whose tree components.py has written its list. IMAGE is the root of the image
ledgermq-rocketmq, whose tools bring further libraries.
"""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import quote

from components import Component

DEBIAN_ARCHS = {"x86_64": "amd64", "aarch64": "arm64"}


def package_url(component: Component, arch: str) -> str:
    origin, *_, package = component.origin.split()
    version = quote(component.version, safe=":")
    if origin == "conda-forge":
        return f"pkg:conda/{component.name}@{version}?build={package.rpartition('-')[2]}&channel=conda-forge"
    return f"pkg:deb/debian/{package}@{version}?arch={'source' if ' source ' in component.origin else DEBIAN_ARCHS[arch]}"


def describe(component: Component, arch: str) -> dict[str, object]:
    url = package_url(component, arch)
    licences = {"licenses": [{"expression": component.licence}]} if component.licence else {}
    return {"type": "library", "bom-ref": url, "name": component.name, "version": component.version, "purl": url,
            **licences, "properties": [{"name": "ledgermq:where", "value": component.where}]}


def image_libraries(build: Path, image: Path) -> Iterator[Component]:
    """Their licences are not machine-readable. The image has the texts."""
    libraries = {path.name for path in image.glob("lib/*/*")} - set(os.listdir(build / "tree/usr/lib/ledgermq"))
    for deb in sorted(build.glob("toolchain/debs/lib*.deb")):
        name, version = subprocess.check_output(["dpkg-deb", "--show", deb], text=True).split()
        name = name.partition(":")[0]
        if name == "libc6" or name.endswith("-dev"):
            continue
        listing = subprocess.check_output(["dpkg-deb", "--contents", deb], text=True)
        if libraries & {word.rpartition("/")[2] for word in listing.split()}:
            yield Component(name, version, "", f"Debian {name}", "ledgermq-rocketmq image only")


def main(version: str, arch: str, build: Path, image: Path) -> None:
    rows = (build / "tree/usr/share/doc/ledgermq/third-party/libraries.tsv").read_text().splitlines()[1:]
    components = [*(Component(*row.split("\t")) for row in rows), *image_libraries(build, image)]
    created = datetime.fromtimestamp(int(os.environ["SOURCE_DATE_EPOCH"]), UTC)
    product = {"type": "application", "bom-ref": "ledgermq", "name": "ledgermq", "version": version,
               "licenses": [{"expression": "Apache-2.0"}], "properties": [{"name": "ledgermq:arch", "value": arch}]}
    print(json.dumps({
        "bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1,
        "metadata": {"timestamp": created.isoformat(), "component": product},
        "components": [describe(component, arch) for component in components],
        "dependencies": [{"ref": "ledgermq", "dependsOn": [package_url(component, arch) for component in components]}],
    }, indent=2))


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], Path(sys.argv[3]), Path(sys.argv[4]))
