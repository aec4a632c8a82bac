dnl LedgerMQ's configure: finds the compiler and the libraries and writes one file, config.mk,
dnl which the hand-written Makefile reads. No automake, no libtool, no pkg.m4: only autoconf is needed.
AC_PREREQ([2.69])
AC_INIT([ledgermq], [0.5.0])
AC_CONFIG_SRCDIR([configure.ac])
AC_CONFIG_FILES([config.mk])

dnl The Makefile adds its own warnings and hardening; CFLAGS is left for the person who builds.
: ${CFLAGS="-O2 -g"}
AC_PROG_CC([gcc clang cc])
AC_LANG([C])
AC_CHECK_TOOL([AR], [ar], [no])
AC_CHECK_TOOL([NM], [nm], [no])
AC_CHECK_TOOL([OBJCOPY], [objcopy], [no])

dnl NEED_PROG(VARIABLE, PROGRAM): a program without which nothing is built.
AC_DEFUN([NEED_PROG], [
  AC_PATH_PROG([$1], [$2])
  AS_IF([test -z "$$1"], [AC_MSG_ERROR([$2 not found; "deploy/install-deps.sh build" installs it on Debian])])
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
      AC_MSG_RESULT([no])
      AC_MSG_ERROR([$2 not found; "deploy/install-deps.sh build" installs it on Debian])
    ])
  ])
  AC_MSG_RESULT([$$1_LIBS])
])
NEED_PKG([EVENT], [libevent >= 2.1 libevent_pthreads >= 2.1])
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

dnl Older libdeflate packages carry no .pc file, and uthash is a header only: both are asked by compiling.
AC_ARG_VAR([DEFLATE_LIBS], [linker flags for libdeflate])
: ${DEFLATE_LIBS=-ldeflate}
lmq_save_LIBS=$LIBS
LIBS="$DEFLATE_LIBS $LIBS"
AC_MSG_CHECKING([for libdeflate])
AC_LINK_IFELSE([AC_LANG_PROGRAM([[#include <libdeflate.h>]], [[return (int)libdeflate_crc32(0, 0, 0);]])],
  [AC_MSG_RESULT([$DEFLATE_LIBS])],
  [AC_MSG_RESULT([no])
   AC_MSG_ERROR([libdeflate not found; "deploy/install-deps.sh build" installs it on Debian])])
LIBS=$lmq_save_LIBS
AC_CHECK_HEADER([uthash.h], [],
  [AC_MSG_ERROR([uthash.h not found; "deploy/install-deps.sh build" installs it on Debian])])

dnl The console draws its curves with dygraphs, which is put into the program.
AC_ARG_WITH([dygraphs], [AS_HELP_STRING([--with-dygraphs=DIR], [where dygraph.min.js and dygraph.min.css are])],
  [DYGRAPHS=$withval], [DYGRAPHS=/usr/share/javascript/dygraphs])
AC_SUBST([DYGRAPHS])
AC_MSG_CHECKING([for dygraphs])
AS_IF([test -r "$DYGRAPHS/dygraph.min.js" && test -r "$DYGRAPHS/dygraph.min.css"], [AC_MSG_RESULT([$DYGRAPHS])],
  [AC_MSG_RESULT([no])
   AC_MSG_ERROR([dygraphs not found in $DYGRAPHS; "deploy/install-deps.sh build" installs it on Debian, or say --with-dygraphs=DIR])])

dnl Only a program in client/examples calls SQLite: without the library all else is built.
AC_ARG_VAR([SQLITE_LIBS], [linker flags for SQLite])
: ${SQLITE_LIBS=-lsqlite3}

AC_OUTPUT
