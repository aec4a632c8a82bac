/* opened_log.h - opens the log of a stopped store as a broker would: checked, synced, and without a torn write. */
#ifndef BROKER_RECOVERY_OPENED_LOG_H
#define BROKER_RECOVERY_OPENED_LOG_H

#include "tools/mqrecover/stopped_store.h"

struct opened_log {
    struct dl_store *store; /* Only its blocking functions may be used. */
    struct worker *worker;
};

/* Call opened_log_close in any case. */
int opened_log_open(struct opened_log *log, struct stopped_store *t, struct err *err) MUSTCHECK;
void opened_log_close(struct opened_log *log);

#endif
