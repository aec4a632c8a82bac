#!/usr/bin/env bash
# Checks what configure says of other toolchains, and runs system tests on programs that are built with musl.
#
#   tests/system/toolchains.sh [CASE...]     all cases, or those named:
#
#   missing   configure names all that a bare musl with OpenSSL 1.1.1 lacks
#   old       configure refuses a compiler that is too old, and finds a newer one beside it
#   musl      musl, with the GCC of `make dist` and Debian's static libraries
#
# All but the broker's send path is built without optimization, which is quick and needs the largest stacks.
set -euo pipefail
cd "$(dirname "$0")/../.."
top=$PWD
programs=(mqbroker mqnamesrv mqadmin mqconsole mqspool mqperf mqrecover mqmigrate logdump)
system_tests=(tests/system/{broker/20_broker,security/90_tls,operations/31_time_zone,grpc/91_produce,migration/30_import}.py)
system_tests+=(tests/system/long/{20_broker,90_tls}.sh)

build_and_test() {
    make -s -j"$(nproc)" LTO=yes B="$dir" CONFIG="$dir/config.mk" "${programs[@]/#/$dir/bin/}"
    rm -f "$dir/results"
    B=$dir BIN=$top/$dir/bin RESULTS=$dir/results tests/run.sh system "${system_tests[@]}"
}

missing() {
    cd "$dir"
    mkdir -p openssl
    echo '#define OPENSSL_VERSION_NUMBER 0x101010bfL' >openssl/opensslv.h
    printf 'Name: OpenSSL\nDescription: that of RHEL 8\nVersion: 1.1.1k\n' >openssl.pc
    if PKG_CONFIG_PATH=$PWD "$top/configure" --quiet CC=musl-gcc CPPFLAGS=-I. 2>errors; then return 1; fi
    for what in sys/queue.h 'headers of Linux' 'openssl >= 3.0' 'headers of OpenSSL' libdeflate uthash.h; do grep -F "$what" errors; done
    if grep -F GCC errors; then return 1; fi
}

# The first compiler is Debian's own. The others pose as the last versions that are too old.
old() {
    local compiler
    cd "$dir"
    for compiler in /usr/bin/gcc "$REALGCC -U__GNUC__ -D__GNUC__=15" 'clang-22 -U__clang_major__ -D__clang_major__=21'; do
        rm -f config.mk
        if "$top/configure" --quiet CC="$compiler" 2>errors; then return 1; fi
        grep -F 'GCC >= 16 or clang >= 22' errors
        test ! -e config.mk
    done
    env -u CC PATH=/usr/bin:/bin "$top/configure" --quiet
    grep -E '^CC *= *clang-22' config.mk
}

musl() {
    local system=/usr/include/x86_64-linux-gnu here=$top/$dir aliases=-Wl name
    # Only these headers and libraries are visible, so that none of glibc's fills a gap.
    mkdir -p "$dir"/{include/sys,include/openssl,static}
    ln -sf /usr/include/{linux,asm-generic,event2,nghttp2,protobuf-c,{crypt,libdeflate,lmdb,lz4*,uthash,utlist,yaml,zconf,zlib,zstd*}.h} \
        "$system"/{asm,curl} "$dir/include"
    ln -sf {/usr/include,"$system"}/openssl/* "$dir/include/openssl"
    ln -sf "$system/sys/queue.h" "$dir/include/sys"
    printf '#define %s\n' __BEGIN_DECLS __END_DECLS __THROW '__nonnull(x)' >"$dir/include/sys/cdefs.h" # for Debian's crypt.h
    ln -sf /usr/lib/x86_64-linux-gnu/lib{event,crypto,ssl,lmdb,z,zstd,lz4,deflate,yaml,nghttp2,crypt,protobuf-c}.a "$dir/static"
    musl-gcc -c -o "$dir/glibc_calls.o" tests/system/lib/glibc_calls.c
    # The first only take one argument more than their plain forms, and the others are never called.
    for name in memcpy memset strcat explicit_bzero; do aliases+=,--defsym=__${name}_chk=$name; done
    for name in getcontext setcontext makecontext arc4random __syslog_chk; do aliases+=,--defsym=$name=abort; done
    (cd "$dir" && "$top/configure" --quiet CC=musl-gcc CFLAGS=-O0 CPPFLAGS="-I$here/include" \
        LDFLAGS="-static -L$here/static $aliases" LIBS="$here/glibc_calls.o")
    build_and_test
}

deploy/install-deps.sh build check musl
make -s configure build/dist/x86_64/toolchain/complete
export REALGCC=$top/build/dist/x86_64/toolchain/cc # musl-gcc calls it.
(($# > 0)) || set -- missing old musl
failed=0
for name; do
    dir=build/toolchains/$name verdict=PASS
    mkdir -p "$dir"
    # In a list with ||, the function would go on after a command that fails.
    "$name" &
    wait $! || verdict=FAIL failed=$((failed + 1))
    echo "$verdict toolchains, $name"
done
echo "$(($# - failed)) passed, $failed failed"
((failed == 0))
