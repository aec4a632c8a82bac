/* dledger_client.h - reads the committed entries of a DLedger leader from its Raft port. Calls block. */
#ifndef MQMIGRATE_DLEDGER_CLIENT_H
#define MQMIGRATE_DLEDGER_CLIENT_H

#include "tools/mqmigrate/live/master.h"

struct dledger_client;

/* `master` and `position` are lent. The client reads from *position on, and advances it. */
int dledger_client_open(struct master *master, uint64_t *position, struct dledger_client **out,
                        struct err *err) MUSTCHECK;
void dledger_client_close(struct dledger_client *c);
/* Call it after changing *position. */
void dledger_client_reset(struct dledger_client *c);
/* Tells the client of a committed end that the caller has learned, which it then need not poll for. */
void dledger_client_allow(struct dledger_client *c, uint64_t end);
/* This is `next` of source.h. */
int dledger_client_next(struct dledger_client *c, uint32_t wait_ms, struct source_record *out,
                        struct err *err) MUSTCHECK;

#endif
