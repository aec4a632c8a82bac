/*
 * pages.h - the contents of an exchange: which shards have changed, and their summaries and deltas, a page at a time.
 *
 * A page is small enough for one turn of the loop and one log entry. Accounts stay in one page if they fit, because a
 * user and the roles that restrict it should arrive together. Pure.
 */
#ifndef BROKER_CLUSTER_PAGES_H
#define BROKER_CLUSTER_PAGES_H

#include "broker/state/catalogue/catalogue.h"

#define PAGE_SUMMARIES_MAX (256u << 10) /* Limits the bytes of a request's summaries. */

/* When this process first saw each shard as it is now. `first` and `cursor` begin at the same random number, so that
 * the cursor of another process is not taken for one of these. */
struct shard_changes {
    uint64_t first, cursor;
    uint64_t digests[CATALOGUE_SHARDS], changed_at[CATALOGUE_SHARDS];
};

/* Advances the cursor, and lists which of the first `shard_count` shards have changed since an earlier one. For an
 * unknown cursor, those are all that were ever written. Returns their number. */
uint32_t pages_list_changes(struct shard_changes *changes, const struct catalogue *c, uint32_t shard_count,
                            uint64_t since, uint32_t ids[CATALOGUE_SHARDS]);

/* The shards of one page, in ascending order. Each function below may lower `count`, but not to 0. */
struct page_shards {
    uint32_t *ids;
    size_t count;
};

/* The receiver writes the summaries of its shards. */
void pages_summarize(const struct catalogue *c, struct page_shards *page, struct bld *summaries);
/* The sender answers them with deltas. Returns 0, ERR_MALFORMED or ERR_TOO_LARGE. */
int pages_answer(const struct catalogue *c, struct page_shards *page, struct rd summaries, struct bld *deltas,
                 struct err *err) MUSTCHECK;
/* The receiver writes the shards for CMD_CATALOGUE_MERGE, or nothing if it has no news. The errors are the same. */
int pages_expand(const struct catalogue *c, struct page_shards *page, struct rd deltas, struct bld *news,
                 struct err *err) MUSTCHECK;

#endif
