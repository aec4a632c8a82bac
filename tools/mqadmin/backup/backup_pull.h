/* backup_pull.h - has a broker export a backup, and copies it over one connection
 * (docs/internals/formats/snapshot.md). */
#ifndef TOOLS_MQADMIN_BACKUP_PULL_H
#define TOOLS_MQADMIN_BACKUP_PULL_H

#include "dledger/snapshot/writer.h"
#include "tools/mqadmin/cli/verb.h"

/* Sends `begin` to the broker, then `status` until the backup is ready, and says on standard error what takes long.
 * While another backup is under way there, it tries for wait_ms. *out is the last answer, to be freed; after a dry run
 * it is NULL. Both kinds of backup begin so. */
int backup_await(struct admin *a, const char *address, struct remoting_out *begin,
                 struct remoting_out *status, uint32_t wait_ms, struct json_doc **out,
                 struct err *err) MUSTCHECK;

/* After success the writer has finished, and *s is the manifest. Release *s in any case. In a dry run `w` is NULL. */
int backup_pull(struct admin *a, const char *address, uint32_t wait_ms, struct snapshot_writer *w,
                struct snapshot *s, struct err *err) MUSTCHECK;

/* Sends a BACKUP_EXPORT, and returns the status, which is to be freed. ERR_BUSY: the broker cannot begin just now. */
int backup_step(struct admin *a, const char *address, struct remoting_out *q, struct json_doc **status,
                struct err *err) MUSTCHECK;
/* Like backup_pull, for an export that this connection has begun. */
int backup_pull_begun(struct admin *a, const char *address, struct snapshot_writer *w, struct snapshot *s,
                      struct err *err) MUSTCHECK;

#endif
