/*
 * acl_files.h - finds, reads and watches the files of ACL 1.0 (broker/pipeline/access/plain_acl.h), as a second source
 * of accounts for the judge.
 *
 * A worker looks at the files twice a second. It reads them when they have changed and two looks have found them the
 * same, because half a YAML file is often valid YAML. All files are taken together or not at all: if one is broken, or
 * has become empty, the old accounts stay. Loop thread.
 */
#ifndef BROKER_ACL_FILES_H
#define BROKER_ACL_FILES_H

#include "broker/pipeline/access/judge.h"
#include "broker/pipeline/config/settings.h"
#include "common/runtime/loop.h"

#define ACL_LOOK_MS        500u
#define ACL_FILES_MAX      256u
#define ACL_FILE_MAX_BYTES (4u << 20)

struct acl_files;

/* Reads the files, and waits for that. *out is NULL without aclEnable, or when the settings name no file; all functions
 * take that. An error names file and line. `audit` may be NULL. */
int acl_files_open(struct loop *loop, const struct settings *s, struct audit *audit, struct acl_files **out,
                   struct err *err) MUSTCHECK;
/* Reads the files once, for -p, and returns the errors that a start would have. */
int acl_files_check(const struct settings *s, struct err *err) MUSTCHECK;
const struct account_source *acl_files_source(const struct acl_files *a); /* lent; NULL without files */
/* Ends the watching. The loop must turn once between these two. */
void acl_files_stop(struct acl_files *a);
void acl_files_free(struct acl_files *a);

#endif
