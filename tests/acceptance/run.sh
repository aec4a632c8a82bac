#!/usr/bin/env bash
# The acceptance run of the release files. README.md says what each part checks.
#
#   tests/acceptance/run.sh     as root, after `make tests` and `make dist` with the same ARCHS
set -euo pipefail
cd "$(dirname "$0")/../.."
export ARCHS=${ARCHS:-x86_64 aarch64} PYTHONDONTWRITEBYTECODE=1
((EUID == 0)) || { echo "run.sh: run it as root, because it makes namespaces and containers" >&2 && exit 1; }
[[ -e build/dist/files/SHA256SUMS ]] || { echo "run.sh: build/dist/files has no release; run make dist" >&2 && exit 1; }
work=$(mktemp -d /var/tmp/acceptance.XXXXXX)
trap 'rm -rf --one-file-system "$work"' EXIT
chmod 755 "$work"
passed=0 failed=0 skipped=0

# part NAME COMMAND...: counts the verdicts that the command prints. Without any, it is one test.
part() {
    local status=0 p f s
    echo "---- $1"
    "${@:2}" 2>&1 | tee "$work/log" || status=$?
    read -r p f s < <(awk '{ n[$1]++ } END { print n["PASS"] + 0, n["FAIL"] + 0, n["SKIP"] + 0 }' "$work/log")
    ((status != 0 || p + s > 0)) || p=1
    ((status == 0 || f > 0)) || f=1
    ((f == 0)) || echo "FAIL acceptance, $1"
    passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
}

# with_programs FOLDER PROGRAM: runs a test outside the source tree, with the installation in that folder.
with_programs() {
    part "$1: ${2##*/}" env -C "$work" BIN="$work/$1/bin" "$PWD/.ci/isolated" "$PWD/$2"
}

part files .ci/isolated tests/acceptance/files.py
if [[ $ARCHS == *x86_64* ]]; then
    make -s deb
    deploy/check-clients.sh --build tutorial
    tests/acceptance/rhel8.py fetch
    mkdir "$work/archive"
    tar -xf build/dist/files/ledgermq-*-x86_64.tar.gz --strip-components=1 -C "$work/archive"
    for package in build/release/deb/*.deb; do dpkg-deb --extract "$package" "$work/deb"; done
    # files.py has shown that the RPM has the archive's files.
    for job in tests/system/installed/[0-9]*.py; do
        with_programs archive "$job"
        with_programs deb/usr "$job"
    done
    with_programs archive tests/clients/tutorial.py
    with_programs archive tests/acceptance/rhel8.py
    part machines tests/acceptance/machines.sh
fi
echo "$passed passed, $failed failed, $skipped skipped"
((failed == 0))
