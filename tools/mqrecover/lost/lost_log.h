/* lost_log.h - reads the end of a stopped replica's log, and from the archive what retention has deleted of it. */
#ifndef BROKER_RECOVERY_LOST_LOG_H
#define BROKER_RECOVERY_LOST_LOG_H

#include "tools/mqrecover/stopped_store.h"

struct lost_log {
    const struct stopped_store *target;
    struct dl_store *store;
    uint64_t origin;                       /* of this replica's history in the archive; 0 if it has none */
    const struct archive_writers *writers; /* of that origin; other writers' chunks are not read */
    dl_index_t first;
    /* A reading has passed on entries of another history, which names without a writer do not show. Discard what it
     * has given. Later readings leave the archive out. */
    bool is_mixed;
    /* The range in which any reading has missed entries, and why. They are zeroed while it has missed none. */
    dl_index_t first_missing, last_missing;
    struct err cause;
};

typedef void (*lost_entry_fn)(void *arg, const struct dl_entry *e);

/* Passes on the entries from `first` on, in order. Only a local one that cannot be read is an error. It blocks. */
int lost_log_read(struct lost_log *log, lost_entry_fn visit, void *arg, struct err *err) MUSTCHECK;

#endif
