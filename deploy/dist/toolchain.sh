#!/usr/bin/env bash
# Downloads what the release build of one architecture needs. It installs nothing on this machine.
#
#   deploy/dist/toolchain.sh x86_64|aarch64 DIR
#
#   DIR/cc        the compiler: for x86-64 conda-forge's GCC 16, in DIR/gcc; for ARM64 Debian's clang 22
#   DIR/sysroot   glibc 2.28 and the kernel headers of the RHEL 8 family, from conda-forge
#   DIR/conda     the shared libraries, which conda-forge builds for a glibc that old
#   DIR/static    Debian's static libraries, whose archives name no version of glibc: small ones, and those of the client library
#   DIR/sources   Debian's source packages, which build-libraries.sh compiles into DIR/built
#   DIR/debian    Debian's unpacked packages: those libraries, and the system files of the image
#   DIR/qemu      for ARM64, the emulator; that of Debian 12 cannot map the 64 GiB that LMDB reserves
set -euo pipefail
arch=$1
mkdir -p "$2"
dir=$(realpath "$2")
case $arch in
# On x86-64, Debian's liblmdb.a cannot be linked into the shared client library.
x86_64) platform=linux-64 debian_arch=amd64 more=(lmdb) ;;
aarch64) platform=linux-aarch64 debian_arch=arm64 more=() ;;
*) echo "toolchain.sh: the architecture is x86_64 or aarch64, not \"$arch\"" >&2 && exit 2 ;;
esac
[[ $(uname -m) == x86_64 ]] || { echo "toolchain.sh: releases are built on x86-64; elsewhere, use make install or make deb" >&2 && exit 1; }
command -v micromamba >/dev/null || { echo "toolchain.sh: micromamba, the package manager for conda-forge, is not on PATH" >&2 && exit 1; }

create=(micromamba create --yes --always-copy --override-channels --channel conda-forge)

# OpenSSL looks for its configuration below the relocated prefix, so only root may be able to create that.
fetch_conda() {
    CONDA_OVERRIDE_GLIBC=2.28 "${create[@]}" --platform "$platform" --prefix "$dir/conda" --relocate-prefix /usr/lib/ledgermq \
        "sysroot_$platform=2.28" libdeflate libevent libnghttp2 libxcrypt lz4-c openssl=3 yaml zlib zstd "${more[@]}"
    ln -s "conda/$arch-conda-linux-gnu/sysroot" "$dir/sysroot"
}

fetch_gcc() {
    "${create[@]}" --prefix "$dir/gcc" gcc_impl_linux-64=16 sysroot_linux-64=2.28
    # This file would add DIR to the library path of every program. Without it, GCC follows its built-in rules.
    rm "$dir"/gcc/lib/gcc/*/16.*.*/specs
}

# Debian's cross GCC is too old to compile the source, but clang uses its linker, start files and libgcc.
write_compiler() {
    local compiler=(clang-22 "--target=$arch-linux-gnu" --gcc-toolchain=/usr)
    [[ $arch != x86_64 ]] || compiler=("$dir/gcc/bin/x86_64-conda-linux-gnu-gcc")
    printf '#!/bin/sh\nexec %s "$@"\n' "${compiler[*]@Q}" | install /dev/stdin "$dir/cc"
}

# apt keeps its state in DIR, so that this machine need not know the architecture.
fetch_debian() {
    local package apt=(apt-get -qq -o "APT::Architecture=$debian_arch" -o "APT::Architectures=$debian_arch" -o "APT::Sandbox::User=$(id -un)"
        -o "Dir::State=$dir/apt" -o Dir::State::status=/dev/null -o "Dir::Cache=$dir/apt" -o Acquire::Languages=none)
    mkdir -p "$dir/apt/lists/partial" "$dir/debs/partial"
    "${apt[@]}" update
    (cd "$dir/debs" && "${apt[@]}" download liblmdb-dev libprotobuf-c-dev libcurl4-openssl-dev uthash-dev libjs-dygraphs check libsubunit-dev \
        libssl-dev zlib1g-dev libdeflate-dev liblz4-dev libzstd-dev libyaml-dev libc6 busybox coreutils tzdata ca-certificates)
    # The tools of the image for RocketMQ's users, with their libraries, whose names differ between Debian's releases.
    "${apt[@]}" -o "Dir::Cache::archives=$dir/debs" install --download-only --no-install-recommends bash netcat-openbsd socat
    rm -r "$dir/apt"
    # Debian 12 has some libraries in /lib and others in /usr/lib.
    mkdir -p "$dir"/debian/usr/{bin,lib}
    ln -s usr/bin usr/lib "$dir/debian"
    for package in "$dir"/debs/*.deb; do dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$dir/debian"; done
    mkdir -p "$dir/static/lib"
    cp -r "$dir/debian/usr/include" "$dir/static"
    mv "$dir/static/include/$arch-linux-gnu/curl" "$dir/static/include"
    cp "$dir/debian/usr/lib/$arch-linux-gnu"/*.a "$dir/static/lib"
}

# Few machines list source packages, so this asks the mirrors that they have for Debian's binary ones.
fetch_sources() {
    local apt=(apt-get -qq -o "APT::Sandbox::User=$(id -un)" -o "Dir::State=$dir/apt" -o Dir::State::status=/dev/null -o "Dir::Cache=$dir/apt"
        -o "Dir::Etc::SourceList=$dir/apt/sources.list" -o Dir::Etc::SourceParts=/dev/null)
    mkdir -p "$dir/apt/lists/partial" "$dir/sources"
    # shellcheck disable=SC2016 # apt expands these fields.
    apt-get indextargets --format 'deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $(REPO_URI) $(RELEASE) main' \
        'Created-By: Packages' 'Origin: Debian' | grep -v -- -backports | sort -u >"$dir/apt/sources.list"
    "${apt[@]}" update
    (cd "$dir/sources" && "${apt[@]}" source --download-only curl libevent lmdb)
    rm -r "$dir/apt"
}

rm -rf "${dir:?}"/{cc,gcc,sysroot,conda,static,debian,debs,sources,built,qemu}
fetch_conda
[[ $arch != x86_64 ]] || fetch_gcc
write_compiler
fetch_debian
fetch_sources
[[ $arch == x86_64 ]] || "${create[@]}" --prefix "$dir/qemu" "qemu-execve-$arch>=9"
