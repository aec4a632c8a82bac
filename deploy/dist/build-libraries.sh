#!/usr/bin/env bash
# Compiles into TOOLCHAIN/built the libraries of which no suitable binary exists, from the source packages of toolchain.sh.
#
#   deploy/dist/build-libraries.sh ARCH TOOLCHAIN
#
#   libcurl.so.4            speaks only HTTP and HTTPS, so that it needs no library but our OpenSSL
#   libevent.a, liblmdb.a   for the client library; Debian's are not position-independent, or need a newer glibc
set -euo pipefail
arch=$1
tools=$(realpath "$2")
sysroot=$tools/sysroot out=$tools/built
rm -rf "$out"
mkdir -p "$out"/{lib,work}
cd "$out/work"
unset MAKEFLAGS MAKELEVEL

# As in configure.sh, no header or library of this machine takes part.
export CC=$tools/cc AR=$arch-linux-gnu-ar RANLIB=$arch-linux-gnu-ranlib PKG_CONFIG=false
compiler_headers=$("$CC" -print-file-name=include)
export CPPFLAGS="-nostdinc -isystem $compiler_headers -idirafter $sysroot/usr/include -I$tools/conda/include -D_FORTIFY_SOURCE=2"
export CFLAGS='-O2 -fPIC -fstack-protector-strong -ffunction-sections -fdata-sections'
export LDFLAGS="--sysroot=$sysroot -B$sysroot/usr/lib64 -L$sysroot/usr/lib64 -L$tools/conda/lib -Wl,-rpath-link,$sysroot/lib64:$tools/conda/lib"
configure=(./configure --quiet --build=x86_64-pc-linux-gnu --host="$arch-conda-linux-gnu" --disable-dependency-tracking)
# Debian's patches touch the inputs of autotools, whose outputs we keep.
make=(make -s "-j$(nproc)" ACLOCAL=: AUTOCONF=: AUTOHEADER=: AUTOMAKE=:)

unpack() {
    dpkg-source --no-check --no-copy --extract "$tools/sources/$1"_*.dsc "$1" >/dev/null
    install -D -m 644 "$1/debian/copyright" "$out/licences/$1/copyright"
    cd "$1"
}

build_curl() (
    unpack curl
    # common/objects/http_pool.c names the system's authorities. Without them, OpenSSL's variables apply.
    CFLAGS="$CFLAGS -Os" LDFLAGS="$LDFLAGS -Wl,--gc-sections,-z,relro,-z,now" "${configure[@]}" --disable-static --with-openssl \
        --without-ca-bundle --without-ca-path --with-ca-fallback \
        --disable-{ftp,file,ldap,ldaps,rtsp,dict,telnet,tftp,pop3,imap,smb,smtp,gopher,mqtt,manual,cookies,doh,alt-svc,hsts,netrc,ntlm,tls-srp} \
        --without-{zlib,brotli,zstd,libpsl,libgsasl,libidn2,librtmp,nghttp2} >/dev/null
    "${make[@]}" -C lib LIBS='-lssl -lcrypto -pthread -Wl,-z,defs'
    cp -L lib/.libs/libcurl.so.4 "$out/lib"
)

build_libevent() (
    unpack libevent
    "${configure[@]}" --disable-{shared,openssl,samples,libevent-regress}
    "${make[@]}" include/event2/event-config.h
    "${make[@]}" libevent.la
    cp .libs/libevent.a "$out/lib"
)

build_lmdb() (
    unpack lmdb
    "${make[@]}" -C libraries/liblmdb CC="$CC" AR="$AR" CPPFLAGS="$CPPFLAGS" CFLAGS="$CFLAGS -pthread" liblmdb.a
    cp libraries/liblmdb/liblmdb.a "$out/lib"
)

build_curl
build_libevent
build_lmdb
rm -r "$out/work"
