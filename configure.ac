dnl LedgerMQ's configure: finds the compiler and the libraries and writes one file, config.mk,
dnl which the hand-written Makefile reads. No automake, no libtool, no pkg.m4: only autoconf is needed.
AC_PREREQ([2.69])
AC_INIT([ledgermq], [0.9.0])
AC_CONFIG_SRCDIR([configure.ac])
AC_CONFIG_FILES([config.mk])

dnl The Makefile adds its own warnings and hardening; CFLAGS is left for the person who builds.
: ${CFLAGS="-O2 -g -pipe"}
dnl Without a choice of the user's, a new enough compiler is preferred to the system's older one.
AS_IF([test -z "$CC" && test "$cross_compiling" = no], [CC=`"$srcdir/deploy/make/compiler.sh"`])
AC_PROG_CC([gcc clang cc])
AC_LANG([C])
AC_CHECK_TOOL([AR], [ar], [no])
AC_CHECK_TOOL([NM], [nm], [no])
AC_CHECK_TOOL([OBJCOPY], [objcopy], [no])
AC_ARG_VAR([CROSS_EMULATOR], [the command that runs cross-compiled programs, for make install and make check-unit])

dnl MISSING(WHAT): configure goes on, and names all that is missing at its end.
lmq_missing=
AC_DEFUN([MISSING], [lmq_missing="$lmq_missing
  $1"])

dnl IF_TRUE(QUESTION, HEADERS, CONDITION, THEN, ELSE): asks the preprocessor.
AC_DEFUN([IF_TRUE], [
  AC_MSG_CHECKING([$1])
  AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[$2
#if !($3)
#error
#endif]])], [AC_MSG_RESULT([yes]); $4], [AC_MSG_RESULT([no]); $5])
])

dnl Replicas on different architectures must compute the same from the same bytes.
AC_SUBST([PLATFORM_CFLAGS], [""])
IF_TRUE([whether char is unsigned], [], [defined __CHAR_UNSIGNED__], [PLATFORM_CFLAGS=-fsigned-char])
IF_TRUE([for GCC 16 or clang 22], [], [__GNUC__ >= 16 || __clang_major__ >= 22], [],
  [MISSING([GCC >= 16 or clang >= 22, for C23 (say CC=)])])

IF_TRUE([for glibc 2.28 or musl], [#include <stdio.h>
#include <sys/syscall.h>], [defined SYS_statx && (!defined __GLIBC__ || __GLIBC_MINOR__ >= 28)], [],
  [MISSING([glibc >= 2.28 or musl])])
AC_CHECK_HEADER([sys/queue.h], [], [MISSING([sys/queue.h (bsd-compat-headers on Alpine)])])
AC_CHECK_HEADER([linux/rtnetlink.h], [], [MISSING([the headers of Linux (linux-headers on Alpine)])])

dnl NEED_PROG(VARIABLE, PROGRAM): a program without which nothing is built.
AC_DEFUN([NEED_PROG], [
  AC_PATH_PROG([$1], [$2])
  AS_IF([test -z "$$1"], [MISSING([$2])])
])
NEED_PROG([PKG_CONFIG], [pkg-config])
NEED_PROG([PROTOC], [protoc])
NEED_PROG([PROTOC_GEN_C], [protoc-gen-c])

dnl NEED_PKG(PREFIX, MODULES): asks pkg-config, sets PREFIX_CFLAGS and PREFIX_LIBS.
dnl Both may be given in the environment for a library that lives elsewhere.
AC_DEFUN([NEED_PKG], [
  AC_ARG_VAR([$1_CFLAGS], [compiler flags for $2, instead of asking pkg-config])
  AC_ARG_VAR([$1_LIBS], [linker flags for $2, instead of asking pkg-config])
  AC_MSG_CHECKING([for $2])
  AS_IF([test -z "$$1_LIBS"], [
    AS_IF([$PKG_CONFIG --exists "$2"], [
      $1_CFLAGS=`$PKG_CONFIG --cflags "$2"`
      $1_LIBS=`$PKG_CONFIG --libs "$2"`
    ], [
      MISSING([$2 (or set $1_CFLAGS and $1_LIBS)])
    ])
  ])
  AC_MSG_RESULT([${$1_LIBS:-no}])
])
NEED_PKG([EVENT], [libevent >= 2.1])
NEED_PKG([PROTOBUF_C], [libprotobuf-c >= 1.3])
NEED_PKG([LMDB], [lmdb >= 0.9.22])
NEED_PKG([ZLIB], [zlib])
NEED_PKG([LZ4], [liblz4 >= 1.9])
NEED_PKG([ZSTD], [libzstd >= 1.4])
NEED_PKG([CRYPT], [libxcrypt >= 4.1])
NEED_PKG([OPENSSL], [openssl >= 3.0])
NEED_PKG([YAML], [yaml-0.1 >= 0.2])
NEED_PKG([NGHTTP2], [libnghttp2 >= 1.40])
NEED_PKG([CHECK], [check >= 0.12])

dnl The RHEL 8 family has OpenSSL 1.1.1, whose headers the compiler may find before those of a newer one.
lmq_save_CPPFLAGS=$CPPFLAGS
CPPFLAGS="$OPENSSL_CFLAGS $CPPFLAGS"
IF_TRUE([for the headers of OpenSSL 3], [#include <openssl/opensslv.h>], [OPENSSL_VERSION_MAJOR >= 3], [],
  [MISSING([the headers of OpenSSL >= 3.0 (openssl3-devel from EPEL on the RHEL 8 family)])])
CPPFLAGS=$lmq_save_CPPFLAGS

dnl Older libdeflate packages carry no .pc file, and uthash is a header only: both are asked by compiling.
AC_ARG_VAR([DEFLATE_LIBS], [linker flags for libdeflate])
: ${DEFLATE_LIBS=-ldeflate}
lmq_save_LIBS=$LIBS
LIBS="$DEFLATE_LIBS $LIBS"
AC_MSG_CHECKING([for libdeflate])
AC_LINK_IFELSE([AC_LANG_PROGRAM([[#include <libdeflate.h>]], [[return (int)libdeflate_crc32(0, 0, 0);]])],
  [AC_MSG_RESULT([$DEFLATE_LIBS])],
  [AC_MSG_RESULT([no])
   MISSING([libdeflate])])
LIBS=$lmq_save_LIBS
AC_CHECK_HEADER([uthash.h], [],
  [MISSING([uthash.h])])

dnl libcurl is loaded at run time, and only for a bucket, so nothing links it.
AC_CHECK_HEADER([curl/curl.h], [],
  [MISSING([the headers of libcurl])])

dnl The console draws its curves with dygraphs, which is put into the program.
AC_ARG_WITH([dygraphs], [AS_HELP_STRING([--with-dygraphs=DIR], [where dygraph.min.js and dygraph.min.css are])],
  [DYGRAPHS=$withval], [DYGRAPHS=/usr/share/javascript/dygraphs])
AC_SUBST([DYGRAPHS])
AC_MSG_CHECKING([for dygraphs])
AS_IF([test -r "$DYGRAPHS/dygraph.min.js" && test -r "$DYGRAPHS/dygraph.min.css"], [AC_MSG_RESULT([$DYGRAPHS])],
  [AC_MSG_RESULT([no])
   MISSING([dygraphs in $DYGRAPHS (or say --with-dygraphs=DIR)])])

dnl Only a program in client/examples calls SQLite: without the library all else is built.
AC_ARG_VAR([SQLITE_LIBS], [linker flags for SQLite])
: ${SQLITE_LIBS=-lsqlite3}

AS_IF([test -n "$lmq_missing"], [AC_MSG_ERROR([not found:$lmq_missing
On Debian, "deploy/install-deps.sh build" installs them.])])

AC_OUTPUT
