/* pages.c - lists the shards that have changed, and cuts their summaries and deltas into pages. */
#include "broker/cluster/catalogue/pages.h"

#include "broker/state/catalogue/shard_delta.h"

#define PAGE_BYTES          (512u << 10) /* Merging so much takes a few milliseconds of the loop, */
#define PAGE_RECORDS        16384u       /* and so does comparing so many. */
#define EMPTY_SUMMARY_BYTES 2u

uint32_t pages_list_changes(struct shard_changes *changes, const struct catalogue *c, uint32_t shard_count,
                            uint64_t since, uint32_t ids[CATALOGUE_SHARDS])
{
    if (since < changes->first || since > changes->cursor)
        since = changes->first;
    uint32_t count = 0;
    for (uint32_t id = 0; id < shard_count; id++) {
        if (changes->digests[id] != c->shards[id].digest) {
            changes->digests[id] = c->shards[id].digest;
            changes->changed_at[id] = ++changes->cursor;
        }
        if (changes->changed_at[id] > since)
            ids[count++] = id;
    }
    return count;
}

void pages_summarize(const struct catalogue *c, struct page_shards *page, struct bld *summaries)
{
    const size_t limit = PAGE_SUMMARIES_MAX - CATALOGUE_SHARDS * EMPTY_SUMMARY_BYTES;
    ENSURE(page->count > 0 && page->count <= CATALOGUE_SHARDS);
    size_t i = 0;
    for (size_t records = 0; i < page->count && (records < PAGE_RECORDS || page->ids[i] >= ACCOUNT_SHARD);
         i++) {
        const struct shard *shard = &c->shards[page->ids[i]];
        struct bld summary = bld_of(limit);
        shard_summarize(shard, &summary);
        if (!summary.full && buf_str(summaries->b).len + summary.b->len <= limit)
            bld_str(summaries, buf_str(summary.b));
        else
            shard_summarize(&(struct shard){0}, summaries); /* That asks for the whole shard. */
        bld_drop(&summary);
        records += shard->count;
    }
    page->count = i;
}

/* Adds the bytes of the page's shard `i`, or else ends the page before it. */
static int add_shard(struct page_shards *page, size_t i, const struct bld *shard, struct bld *out,
                     struct err *err)
{
    size_t limit = !out->b || page->ids[i] >= ACCOUNT_SHARD ? SHARD_BYTES_MAX : PAGE_BYTES;
    if (shard->full && i == 0)
        return err_set(err, ERR_TOO_LARGE, "shard %u of the catalogue is larger than %u bytes", page->ids[i],
                       SHARD_BYTES_MAX);
    if (shard->full || buf_str(out->b).len + buf_str(shard->b).len > limit)
        page->count = i;
    else if (shard->b)
        bld_str(out, buf_str(shard->b));
    return 0;
}

int pages_answer(const struct catalogue *c, struct page_shards *page, struct rd summaries, struct bld *deltas,
                 struct err *err)
{
    int rc = 0;
    for (size_t i = 0; i < page->count && rc == 0; i++) {
        struct bld delta = bld_of(SHARD_BYTES_MAX);
        rc = shard_delta_encode(&c->shards[page->ids[i]], page->ids[i], &summaries, &delta, err);
        rc = rc != 0 ? rc : add_shard(page, i, &delta, deltas, err);
        bld_drop(&delta);
    }
    return rc;
}

int pages_expand(const struct catalogue *c, struct page_shards *page, struct rd deltas, struct bld *news,
                 struct err *err)
{
    int rc = 0;
    for (size_t i = 0, count = page->count; rc == 0 && page->count == count && rd_left(&deltas) > 0; i++) {
        struct shard theirs;
        uint32_t id;
        rc = shard_delta_expand(c->shards, &deltas, &id, &theirs, err);
        if (rc != 0)
            return rc;
        while (i < count && page->ids[i] != id)
            i++;
        struct bld shard = bld_of(SHARD_BYTES_MAX);
        if (shard_is_news(&c->shards[id], &theirs))
            shard_encode(&theirs, id, &shard);
        rc = i < count ? add_shard(page, i, &shard, news, err)
                       : err_set(err, ERR_MALFORMED, "it sent shard %u, which was not asked for", id);
        bld_drop(&shard);
        shard_release(&theirs);
    }
    return rc;
}
