/*
 * verify.h - reads all that a restore of one origin could need: its marker, keys, snapshots and log, and every object
 * that they name. It changes nothing, and may run while the group does. It blocks.
 */
#ifndef DLEDGER_ARCHIVE_VERIFY_H
#define DLEDGER_ARCHIVE_VERIFY_H

#include "dledger/archive/vault.h"

struct verification {
    uint64_t snapshots, chunks, objects, messages;
    dl_index_t last_index;
    struct err *faults; /* Each names a missing or damaged object. */
    uint32_t fault_count, fault_cap;
};

/* `branch` is that of struct origin_row.
 * ERR_DAMAGED: it has no snapshot. Another error is one of the store, or a wrong key. Release `out` in any case. */
int verify_origin(struct vault *v, const char *group, uint64_t origin, uint64_t branch,
                  struct verification *out, struct err *err) MUSTCHECK;
void verification_release(struct verification *v);

#endif
