#!/usr/bin/env bash
# A root that has only what RHEL 8 has: glibc 2.28, bash 4.4, OpenSSL 1.1.1 and GNU's tools, from conda-forge.
#
#   rhel8.sh fetch                 downloads it into build/rhel8, unless it is there
#   rhel8.sh install archive|rpm ROOT   copies it to ROOT, and installs that release file as the manual in MANUAL says
#   rhel8.sh run ROOT COMMAND...   runs a command in it, with its own network and processes
#
# The tests, the wheel and the notification scripts need Python 3.15, which is in /opt/python with an OpenSSL of its own.
# conda-forge lacks a few tools that the tests need. Those come from this machine, with their libraries in /opt/lent,
# where no other program looks.
set -euo pipefail
top=$(cd "$(dirname "$0")/../.." && pwd)
base=$top/build/rhel8 files=$top/build/dist/files
PATH=$PATH:/usr/sbin:/sbin
# shellcheck source=tests/system/lib/cases.sh
source "$top/tests/system/lib/cases.sh"

# create PREFIX PACKAGE...
create() {
    CONDA_OVERRIDE_GLIBC=2.28 micromamba create --yes --always-copy --override-channels --channel conda-forge \
        --prefix "$base$1" --relocate-prefix "$@"
}

# lend PROGRAM [NAME]
lend() {
    local program
    program=$(command -v "$1")
    { echo "$program" && ldd "$program" | grep -oP '/\S+(?= \()'; } | xargs install -D -t "$base/opt/lent"
    printf '#!/bin/sh\nexec /opt/lent/ld-linux-x86-64.so.2 --library-path /opt/lent /opt/lent/%s "$@"\n' "$1" |
        install /dev/stdin "$base/usr/bin/${2:-$1}"
}

fetch() {
    local sysroot=$base/usr/x86_64-conda-linux-gnu/sysroot name
    ! cmp -s "$0" "$base/made-by" || return 0
    rm -rf "$base"
    create /usr sysroot_linux-64=2.28 bash=4.4 openssl=1.1.1 coreutils curl diffutils findutils gawk grep gzip sed tar
    create /opt/python python=3.15 pip
    mkdir -p "$base"/{dev,proc,run,root,mnt,files,etc,var/lib,usr/lib64,usr/local/{bin,lib}}
    install -d -m 1777 "$base"/{tmp,var/tmp}
    # The loader searches only this folder, so the libraries of conda-forge's tools are as good as absent.
    cp -a "$sysroot"/lib64/* "$sysroot/usr/lib64/gconv" "$base/usr/lib64"
    cp "$sysroot/usr/bin/getent" "$base/usr/bin"
    rm -r "${sysroot%/*}" "$base/usr/include"/*
    ln -s usr/{bin,sbin,lib,lib64} "$base"
    ln -s bash "$base/usr/bin/sh"
    ln -s /opt/python/bin/python3 "$base/usr/bin"
    for name in flock ip mount nft nsenter setpriv systemd-sysusers umount unshare; do lend $name; done
    lend openssl openssl3
    echo root:x:0:0::/root:/bin/bash >"$base/etc/passwd"
    echo root:x:0: >"$base/etc/group"
    echo '127.0.0.1 localhost' >"$base/etc/hosts"
    echo 'hosts: files' >"$base/etc/nsswitch.conf"
    cp "$0" "$base/made-by"
}

# Not chroot: in there the kernel would refuse user namespaces.
# shellcheck disable=SC2016 # The inner shells expand these.
run() {
    unshare --mount --net --pid --fork --kill-child sh -ec 'ip link set lo up; mount --bind "$1" "$1"; cd "$1"
        mount --bind -o ro "$0" files; mount -t proc proc proc; mount -t tmpfs -o mode=755 dev dev
        cp -a /dev/null /dev/zero /dev/random /dev/urandom /dev/fd /dev/stdin /dev/stdout /dev/stderr dev
        pivot_root . mnt; shift
        exec /usr/bin/env -i -C /root HOME=/root PATH=/usr/local/bin:/usr/bin ${TEST_TIME_FACTOR:+TEST_TIME_FACTOR=$TEST_TIME_FACTOR} \
            FILES=/files OPENSSL_3=openssl3 bash -ec "umount -l /mnt; \"\$@\"; exit" bash "$@"' "$files" "$@"
}

install_release() {
    local root=$2 versions
    cp -a --reflink=auto "$base" "$root"
    # shellcheck disable=SC2016 # That root's bash expands these.
    versions=$(run "$root" bash -c 'echo $(/lib64/libc.so.6 | head -n 1) bash $BASH_VERSION $(openssl version)')
    echo "$versions"
    [[ $versions == *"version 2.28"*"bash 4.4"*"OpenSSL 1.1.1"* ]] || fail "these are not the versions of RHEL 8"
    case $1 in
    # conda-forge has no systemd; machines.sh has the services.
    archive) run "$root" bash -euxc "systemctl() { :; }; cd /files; $(documented sha256sum); $(documented 'tar -xf ledgermq-*-"')" ;;
    # Neither has it rpm. This machine's runs the scriptlets inside the root, whose glibc is in no database.
    rpm)
        env -C "$files" root="$root" unshare --mount bash -euxc "mount -t proc proc \"\$root/proc\"; mount --rbind /dev \"\$root/dev\"
            rpm() { command rpm --root \"\$root\" --nodeps \"\$@\"; }; $(documented 'rpm -U')"
        ;;
    esac
    run "$root" getent passwd ledgermq ledgermq-console ledgermq-spool
}

case ${1:-} in
fetch) fetch ;;
install) install_release "${@:2}" ;;
run) run "${@:2}" ;;
*) fail "the command is fetch, install or run" ;;
esac
