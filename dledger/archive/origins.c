/* origins.c - see origins.h. */
#include "dledger/archive/origins.h"

#include <sys/param.h>

#include "dledger/archive/base.h"
#include "dledger/archive/branches.h"
#include "dledger/archive/chunks.h"
#include "dledger/core/epoch.h"

struct ancestor {
    uint64_t origin, is_adopted, descendant;
};

/* A manifest that cannot be read tells nothing here. Whoever needs it will meet the error again. */
static void read_ancestry(struct vault *v, const struct snapshot_name *newest, struct origin_row *row,
                          struct rows *ancestors)
{
    struct base base;
    struct err err;
    vault_set_lineage(v, &(struct lineage){{row->origin}, 1});
    if (base_get(v, row->origin, newest, &base, &err) == 0) {
        row->parent = base.lineage.count > 1 ? base.lineage.origins[1] : 0;
        for (uint32_t i = 1; i < base.lineage.count; i++)
            rows_add(ancestors, &(struct ancestor){base.lineage.origins[i], base.has_adopted, row->origin});
    }
    base_release(&base);
}

static int describe(struct vault *v, struct origin_row *row, struct rows *ancestors, struct err *err)
{
    struct shipped_log log = {.vault = v, .origin = row->origin, .branch = row->branch};
    struct rows snapshots, chunks = {0};
    int rc = shipped_log_list(&log, FOLDER_SNAPSHOTS, &snapshots, err);
    rc = rc != 0 ? rc : shipped_log_list(&log, FOLDER_LOG, &chunks, err);
    const struct chunk_name *newest_chunk = NULL;
    for (uint32_t i = 0; i < chunks.count; i++) {
        const struct chunk_name *chunk = rows_at(&chunks, i);
        newest_chunk = newest_chunk && newest_chunk->last > chunk->last ? newest_chunk : chunk;
    }
    row->shipped_ms = newest_chunk ? newest_chunk->made_ms : 0;
    if (rc == 0 && snapshots.count > 0) {
        const struct snapshot_name *oldest = rows_at(&snapshots, 0), *newest = rows_last(&snapshots);
        row->oldest_ms = oldest->made_ms;
        row->newest_ms = MAX(newest->made_ms, row->shipped_ms);
        read_ancestry(v, newest, row, ancestors);
    }
    rows_release(&chunks);
    rows_release(&snapshots);
    return rc;
}

static int add_branches(struct vault *v, uint64_t origin, struct rows *found, struct rows *ancestors,
                        struct err *err)
{
    struct rows chunks;
    int rc = layout_list(vault_layout(v), origin, FOLDER_LOG, &chunks, err);
    struct rows branches = branches_find(&chunks, origin);
    for (uint32_t i = branches.count; rc == 0 && i-- > 0;) {
        struct origin_row row = {.origin = origin, .branch = branches.values[i]};
        rc = describe(v, &row, ancestors, err);
        if (row.oldest_ms > 0 || row.shipped_ms > 0)
            rows_add(found, &row);
    }
    rows_release(&branches);
    rows_release(&chunks);
    return rc;
}

/* Each descendant's ancestors are listed from the nearest one on. */
static uint64_t find_earlier(const struct rows *found, const struct rows *ancestors, uint64_t origin)
{
    for (uint32_t i = 0; i < ancestors->count; i++) {
        const struct ancestor *ancestor = rows_at(ancestors, i);
        for (uint32_t j = 0; ancestor->descendant == origin && j < found->count; j++) {
            const struct origin_row *row = rows_at(found, j);
            if (row->origin == ancestor->origin && row->oldest_ms > 0)
                return row->origin;
        }
    }
    return 0;
}

int origins_find(struct vault *v, struct rows *out, struct err *err)
{
    struct rows all, found = ROWS_OF(struct origin_row), ancestors = ROWS_OF(struct ancestor);
    *out = ROWS_OF(struct origin_row);
    uint64_t newest_ms = 0;
    int rc = layout_list_origins(vault_layout(v), &all, err);
    for (uint32_t i = 0; rc == 0 && i < all.count; i++)
        rc = add_branches(v, all.values[i], &found, &ancestors, err);
    for (uint32_t i = 0; i < found.count; i++)
        newest_ms = MAX(newest_ms, ((const struct origin_row *)rows_at(&found, i))->newest_ms);
    for (uint32_t i = 0; i < found.count; i++) {
        struct origin_row *row = rows_at(&found, i);
        bool has_descendant = false;
        for (uint32_t j = 0; j < ancestors.count; j++) {
            const struct ancestor *ancestor = rows_at(&ancestors, j);
            has_descendant |= ancestor->origin == row->origin;
            row->is_adopted |= ancestor->origin == row->origin && ancestor->is_adopted;
        }
        row->earlier = find_earlier(&found, &ancestors, row->origin);
        row->is_abandoned = row->oldest_ms == 0 && row->shipped_ms < newest_ms;
        if (row->oldest_ms > 0 || !has_descendant)
            rows_add(out, row);
    }
    rows_release(&ancestors);
    rows_release(&found);
    rows_release(&all);
    return rc;
}

/* ---- an origin without a snapshot ---- */

/* No ancestor has the entry with which a writer of this origin begins. */
static bool reaches_own_writer(const struct shipped_log *log)
{
    for (uint32_t i = 0; i < log->chunks.count; i++) {
        const struct chunk_name *chunk = rows_at(&log->chunks, i);
        if (chunk->writer != 0 && chunk->last >= chunk->since)
            return true;
    }
    return false;
}

/* An entry's checksum covers that of the entry before it, so one equal entry shows a common history. A log that has
 * reached neither another epoch nor a writer of its own is only a part of the ancestor's. */
static int try_snapshot(const struct shipped_log *log, struct inherited_snapshot candidate,
                        struct inherited_snapshot *out, struct err *err)
{
    dl_index_t index = candidate.name.index, end = ((const struct chunk_name *)rows_last(&log->chunks))->last;
    struct record_head shared = {0}, last = {0};
    struct base base = {0};
    int rc = shipped_log_head(log, index, &shared, err);
    rc = rc != 0 ? rc : shipped_log_head(log, end, &last, err);
    rc = rc != 0 ? rc : base_get(log->vault, candidate.origin, &candidate.name, &base, err);
    candidate.has_same_epoch = dl_epoch_of(last.term) == dl_epoch_of(shared.term);
    if (rc == 0 && shared.term == base.snapshot.place.term && shared.crc == base.snapshot.place.crc &&
        (!candidate.has_same_epoch || reaches_own_writer(log)))
        *out = candidate;
    base_release(&base);
    return rc == ERR_DAMAGED || rc == ERR_LOCKED ? 0 : rc; /* A drill may have had keys of its own. */
}

int origins_find_inherited(struct vault *v, const char *group, const struct rows *origins, uint64_t heir,
                           struct inherited_snapshot *out, struct err *err)
{
    struct shipped_log log = {.vault = v, .group = group, .origin = heir};
    *out = (struct inherited_snapshot){0};
    vault_set_lineage(v, &(struct lineage){{heir}, 1});
    int rc = shipped_log_open(&log, 0, err);
    for (uint32_t i = origins->count; rc == 0 && log.chunks.count > 0 && out->origin == 0 && i-- > 0;) {
        const struct origin_row *row = rows_at(origins, i);
        struct rows names;
        rc = layout_list(vault_layout(v), row->origin, FOLDER_SNAPSHOTS, &names, err);
        for (uint32_t j = names.count; rc == 0 && out->origin == 0 && j-- > 0;) {
            const struct snapshot_name *name = rows_at(&names, j);
            rc = try_snapshot(&log, (struct inherited_snapshot){.origin = row->origin, .name = *name}, out,
                              err);
        }
        rows_release(&names);
    }
    rows_release(&log.chunks);
    return rc;
}
