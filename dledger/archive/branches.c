/* branches.c - orders the writers of an origin's chunks, and finds those whose logs continue each other. */
#include "dledger/archive/branches.h"

#include <sys/param.h>

#include "dledger/archive/writers.h"

struct writer_range {
    uint64_t since; /* Rows are sorted by their first column. */
    uint64_t writer, last;
    uint64_t limit;       /* Its entries before this one belong to the branch that was traced last. */
    uint64_t is_ancestor; /* Some branch has all its chunks. */
};

static struct writer_range *find(const struct rows *ranges, uint64_t writer)
{
    for (uint32_t i = ranges->count; i-- > 0;) {
        struct writer_range *range = rows_at(ranges, i);
        if (range->writer == writer)
            return range;
    }
    return NULL;
}

static struct rows ranges_of(const struct rows *chunks)
{
    struct rows ranges = ROWS_OF(struct writer_range);
    for (uint32_t i = 0; i < chunks->count; i++) {
        const struct chunk_name *chunk = rows_at(chunks, i);
        struct writer_range *range = find(&ranges, chunk->writer);
        if (!range)
            range = rows_add(&ranges, &(struct writer_range){.since = chunk->since, .writer = chunk->writer});
        range->last = MAX(range->last, chunk->last);
    }
    rows_sort(&ranges);
    return ranges;
}

/* Returns true if an earlier writer has gone on past this one's end, and leads more closely to the entry `bound`. */
static bool is_bypassed(const struct rows *ranges, uint32_t index, dl_index_t bound)
{
    const struct writer_range *range = rows_at(ranges, index);
    for (uint32_t i = 0; i < index; i++) {
        const struct writer_range *earlier = rows_at(ranges, i);
        if (earlier->last > range->last && earlier->last < bound)
            return true;
    }
    return false;
}

/* Sets the limits for the branch that ends with this writer. */
static void trace(const struct rows *ranges, const struct writer_range *tip)
{
    dl_index_t bound = tip->since;
    for (uint32_t i = ranges->count; i-- > 0;) {
        struct writer_range *range = rows_at(ranges, i);
        if (range == tip) {
            range->limit = UINT64_MAX;
        } else if (range->since >= bound) {
            range->limit = range->since == bound ? bound : 0;
        } else if (is_bypassed(ranges, i, bound)) {
            range->limit = range->since;
        } else {
            range->limit = bound;
            bound = range->since;
        }
        range->is_ancestor |= range->last < range->limit;
    }
}

struct rows branches_find(const struct rows *chunks, uint64_t origin)
{
    struct rows ranges = ranges_of(chunks), branches = ROWS_OF(uint64_t);
    for (uint32_t i = ranges.count; i-- > 0;) {
        const struct writer_range *range = rows_at(&ranges, i);
        if (range->is_ancestor)
            continue;
        rows_add(&branches, &(uint64_t){writer_public_id(range->writer, origin)});
        trace(&ranges, range);
    }
    rows_release(&ranges);
    if (branches.count <= 1) {
        branches.count = 0;
        rows_add(&branches, &(uint64_t){0});
    }
    return branches;
}

void branches_filter(const struct rows *chunks, uint64_t origin, uint64_t branch, enum folder folder,
                     struct rows *names)
{
    ENSURE(branch != 0 && (folder == FOLDER_LOG || folder == FOLDER_SNAPSHOTS));
    struct rows ranges = ranges_of(chunks);
    const struct writer_range *tip = find(&ranges, branch == origin ? 0 : branch);
    uint32_t kept = 0;
    if (tip)
        trace(&ranges, tip);
    for (uint32_t i = 0; tip && i < names->count; i++) {
        const void *name = rows_at(names, i);
        const struct writer_range *range = find(&ranges, layout_writer_of(folder, name));
        dl_index_t index = folder == FOLDER_LOG ? ((const struct chunk_name *)name)->last
                                                : ((const struct snapshot_name *)name)->index;
        if (index < (range ? range->limit : tip->since))
            memmove(rows_at(names, kept++), name, names->columns * sizeof(uint64_t));
    }
    names->count = kept;
    rows_release(&ranges);
}
