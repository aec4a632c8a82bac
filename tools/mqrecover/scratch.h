/* scratch.h - the process's one private temporary directory, which SIGINT, SIGTERM and SIGHUP remove too. */
#ifndef BROKER_RECOVERY_SCRATCH_H
#define BROKER_RECOVERY_SCRATCH_H

#include "common/base/err.h"

/* Without `parent`, it is in $TMPDIR, or else in the first writable one of /var/tmp, `store_dir` and /tmp. The path is
 * lent for good. Only the main thread may create files there. */
int scratch_make(const char *parent, const char *store_dir, const char **path, struct err *err) MUSTCHECK;

#endif
