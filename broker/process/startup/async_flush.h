/*
 * async_flush.h - what a store needs from its owner to run with flushDiskType=ASYNC_FLUSH: the machine's boot id, and a
 * clock that says when to sync (docs/internals/design/replication.md). For broker.c; loop thread.
 */
#ifndef BROKER_ASYNC_FLUSH_H
#define BROKER_ASYNC_FLUSH_H

#include "broker/pipeline/config/settings.h"
#include "dledger/store/store.h"

struct async_flush {
    struct timer timer;
    struct dl_store *store;
    uint32_t interval_ms;
    /* Changes whenever the store's page cache may be lost. "": not known, so every kill counts as a power cut. */
    char boot_id[64];
};

void async_flush_init(struct async_flush *a, struct loop *loop);
/* Adds to `boot_id` which mount of its file system holds the store, because a volume that is detached and attached
 * again loses its page cache without a reboot. The directory exists. Blocks. */
void async_flush_identify_mount(struct async_flush *a, const char *store_dir);
/* The store is open, until async_flush_release. Does nothing with SYNC_FLUSH. */
void async_flush_start(struct async_flush *a, const struct settings *settings, struct dl_store *store);
void async_flush_release(struct async_flush *a);

#endif
