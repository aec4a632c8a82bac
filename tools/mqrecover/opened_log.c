/* opened_log.c - see opened_log.h. */
#include "tools/mqrecover/opened_log.h"

#include "common/base/rng.h"

static void ignore_persisted(void *arg, dl_index_t index, dl_term_t term)
{
    (void)arg, (void)index, (void)term;
}

static void ignore_hard(void *arg, struct dl_hard hard)
{
    (void)arg, (void)hard;
}

int opened_log_open(struct opened_log *log, struct stopped_store *t, struct err *err)
{
    *log = (struct opened_log){.worker = worker_new_manual(NULL, NULL)};
    struct dl_store_opts opts = {.disk = &t->disk,
                                 .group = t->group,
                                 .self = t->self,
                                 .members = t->first,
                                 .seed = rng_entropy(),
                                 .segment_bytes = (uint64_t)t->settings->segment_bytes,
                                 .cache_bytes = (uint64_t)t->settings->cache_bytes,
                                 .flush = log->worker,
                                 .meta = log->worker,
                                 .read = log->worker,
                                 .on_persisted = ignore_persisted,
                                 .on_hard = ignore_hard};
    return dl_store_open(&opts, &log->store, err);
}

void opened_log_close(struct opened_log *log)
{
    if (log->store)
        dl_store_close(log->store);
    while (worker_run_one(log->worker))
        continue;
    worker_free(log->worker);
}
