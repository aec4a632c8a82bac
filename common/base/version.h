/* version.h - what every program prints for --version. The number is set in configure.ac. */
#ifndef COMMON_VERSION_H
#define COMMON_VERSION_H

/* The commit of the source tree. The Makefile links it into installed programs only, so that a new commit does not link
 * every test again. All others have "unknown". */
extern const char version_commit[];

/* Prints "mqbroker 0.2.0 (commit 0123456789ab)" to standard output, and returns the exit status 0. */
int version_print(const char *program);

#endif
