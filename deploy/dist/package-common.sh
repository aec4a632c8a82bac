#!/usr/bin/env bash
# Packs the release files that are the same for all architectures: the Helm chart and the manual's site.
#
#   deploy/dist/package-common.sh VERSION SITE OUT
set -euo pipefail
here=$(dirname "$0")
version=$1 site=$2 out=$3
# shellcheck source=deploy/dist/reproducible.sh
source "$here/reproducible.sh"

grep -qx "version: $version" "$here/../helm/ledgermq/Chart.yaml" ||
    { echo "package-common.sh: the version in deploy/helm/ledgermq/Chart.yaml is not $version" >&2 && exit 1; }
# This is the format of `helm package`, so Helm is not needed to write it.
tar_as 0 --mode=u=rwX,go=rX --dereference --exclude-from=<(sed '/^#/d; s|/$||' "$here/../helm/ledgermq/.helmignore") \
    -C "$here/../helm" -czf "$out/ledgermq-$version.tgz" ledgermq
tar_as 0 --mode=u=rwX,go=rX -C "$site" --transform "s|^\.|ledgermq-$version-manual|" -czf "$out/ledgermq-$version-manual.tar.gz" .
