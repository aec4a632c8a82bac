#!/usr/bin/env bash
# Copies those libraries of FROM that the files load, directly or through each other. Unlike ldd, it reads any architecture.
#
#   deploy/dist/copy-libraries.sh FROM TO FILE...
set -euo pipefail
from=$1 to=$2
shift 2
mkdir -p "$to"
while (($# > 0)); do
    needed=$(LC_ALL=C readelf --dynamic "$1" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p')
    shift
    for name in $needed; do
        [[ -e $from/$name && ! -e $to/$name ]] || continue
        install -m 755 "$from/$name" "$to"
        set -- "$@" "$to/$name"
    done
done
