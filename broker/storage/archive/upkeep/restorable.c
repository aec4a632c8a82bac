/* restorable.c - follows snapshots and chunks as a restore does, over an inventory in place of the store. */
#include "broker/storage/archive/upkeep/restorable.h"

#include <inttypes.h>
#include <sys/param.h>

#include "dledger/archive/chunks.h"

/* How far the log can be read from some position on. */
struct reach {
    dl_index_t last; /* 0 if not at all */
    uint64_t made_ms;
    struct err cause; /* why it goes no further */
};

static struct snapshot_name snapshot_of(const struct item *manifest_or_part)
{
    return (struct snapshot_name){manifest_or_part->name.numbers[0], manifest_or_part->name.numbers[1],
                                  manifest_or_part->name.numbers[2]};
}

static void blame(const struct archive_inventory *inv, enum item_kind kind, const struct item *item,
                  struct err *cause)
{
    ENSURE(item->fault != FAULT_NONE);
    err_set(cause, ERR_DAMAGED, "%s is %s", archive_inventory_name(inv, kind, item).text,
            item->fault == FAULT_MISSING ? "missing" : "damaged");
}

/* A restore takes the entries of a damaged chunk from any others that have them. */
static bool has_sound_copies(const struct rows *chunks, dl_index_t first, dl_index_t last)
{
    for (uint32_t i = 0; i < chunks->count && first <= last; i++) {
        const struct item *item = rows_at(chunks, i);
        struct chunk_name chunk = chunk_name_of(&item->name);
        if (item->fault == FAULT_NONE && chunk.first <= first && first <= chunk.last)
            first = chunk.last + 1;
    }
    return first > last;
}

static struct reach reach_from(const struct archive_inventory *inv, dl_pos_t from)
{
    struct reach reach = {0};
    struct rows chain = ROWS_OF(struct item);
    (void)chunks_chain(&inv->items[ITEM_CHUNK], from, &chain);
    for (uint32_t i = 0; i < chain.count; i++) {
        const struct item *item = rows_at(&chain, i);
        struct chunk_name chunk = chunk_name_of(&item->name);
        bool is_lost =
            item->fault != FAULT_NONE &&
            !has_sound_copies(&inv->items[ITEM_CHUNK], MAX(chunk.first, reach.last + 1), chunk.last);
        if (is_lost)
            blame(inv, ITEM_CHUNK, item, &reach.cause);
        if (is_lost || (i == 0 && chunk_begin(&item->name) > from))
            break;
        reach.last = chunk.last;
        reach.made_ms = chunk.made_ms;
        from = chunk.end;
    }
    rows_release(&chain);
    if (reach.cause.code == 0)
        err_set(&reach.cause, ERR_DAMAGED, "%s%016" PRIx64 "/log/ lacks the chunk at position %" PRIu64,
                vault_layout(inv->vault)->group_folder, inv->origin, from);
    return reach;
}

static bool has_files(const struct archive_inventory *inv, const struct item *manifest, struct err *cause)
{
    if (manifest->fault != FAULT_NONE) {
        blame(inv, ITEM_MANIFEST, manifest, cause);
        return false;
    }
    const struct rows *parts = &inv->items[ITEM_PART];
    struct snapshot_name name = snapshot_of(manifest);
    uint32_t end = rows_lower_bound(parts, name.index, name.made_ms + 1);
    for (uint32_t i = rows_lower_bound(parts, name.index, name.made_ms); i < end; i++) {
        const struct item *part = rows_at(parts, i);
        if (part->fault != FAULT_NONE) {
            blame(inv, ITEM_PART, part, cause);
            return false;
        }
    }
    return true;
}

bool restorable_has_snapshot(const struct archive_inventory *inv, const struct snapshot_name *name)
{
    struct err cause;
    const struct item *manifest =
        archive_inventory_find(&inv->items[ITEM_MANIFEST],
                               &(struct sized_name){.numbers = {name->index, name->made_ms, name->writer}});
    return manifest && has_files(inv, manifest, &cause) &&
           reach_from(inv, manifest->log_begin).last >= name->index;
}

static void note_lost(struct restorable *r, const struct log_bounds *log, uint64_t from_ms, uint64_t to_ms,
                      const struct err *cause)
{
    if (to_ms <= log->window_begin_ms)
        return;
    if (r->lost_to_ms == 0)
        r->lost_from_ms = MAX(MIN(from_ms, to_ms), log->window_begin_ms);
    r->lost_to_ms = to_ms;
    r->cause = *cause;
}

/* Each snapshot serves the moments up to the next one. If its files are lost, the one before it takes over. */
struct restorable restorable_judge(const struct archive_inventory *inv, const struct log_bounds *log)
{
    const struct rows *manifests = &inv->items[ITEM_MANIFEST];
    struct restorable r = {0};
    struct reach reach = {0};
    bool is_whole = false;
    for (uint32_t i = 0; i < manifests->count; i++) {
        const struct item *manifest = rows_at(manifests, i);
        struct snapshot_name name = snapshot_of(manifest),
                             next = {.index = log->shipped, .made_ms = log->now_ms};
        if (i + 1 < manifests->count)
            next = snapshot_of(rows_at(manifests, i + 1));
        struct err cause;
        is_whole = has_files(inv, manifest, &cause);
        if (is_whole)
            reach = reach_from(inv, manifest->log_begin);
        bool begins = reach.last >= name.index;
        if (begins)
            r.until_ms = MAX(name.made_ms, reach.made_ms);
        r.is_current = begins && reach.last >= next.index;
        if (!r.is_current)
            note_lost(&r, log, begins ? r.until_ms : name.made_ms, next.made_ms,
                      is_whole || begins ? &reach.cause : &cause);
    }
    r.needs_snapshot = !(is_whole && r.is_current) && reach_from(inv, log->kept_from).last >= log->shipped;
    return r;
}

/* ---- repairs ---- */

static dl_pos_t needed_from(const struct archive_inventory *inv, const struct log_bounds *log)
{
    dl_pos_t from = log->kept_from;
    for (uint32_t i = 0; i < inv->items[ITEM_MANIFEST].count; i++) {
        const struct item *manifest = rows_at(&inv->items[ITEM_MANIFEST], i);
        if (manifest->fault == FAULT_NONE)
            from = MIN(from, manifest->log_begin);
    }
    return from;
}

static void add_gap(struct rows *repairs, dl_index_t behind, dl_index_t last, uint64_t made_ms)
{
    if (behind < last)
        rows_add(repairs, &(struct chunk_name){behind + 1, last, .confirmed = behind, .made_ms = made_ms});
}

/* If the local log has only the chunk's end, that gets a name of its own. */
static void add_replacement(struct rows *repairs, const struct rows *chunks, struct sized_name name,
                            const struct log_bounds *log)
{
    bool is_cut = name.numbers[0] < log->local_first;
    if (is_cut)
        name.numbers[0] = log->local_first;
    if (chunk_name_of(&name).last >= log->local_first && !(is_cut && archive_inventory_find(chunks, &name)))
        rows_add(repairs, name.numbers);
}

struct rows restorable_repairs(const struct archive_inventory *inv, const struct log_bounds *log)
{
    ENSURE(log->local_first > 0);
    const struct rows *chunks = &inv->items[ITEM_CHUNK];
    struct rows repairs = ROWS_OF(struct chunk_name);
    dl_pos_t from = needed_from(inv, log);
    dl_index_t covered = log->local_first - 1;
    for (uint32_t i = 0; i < chunks->count; i++) {
        const struct item *item = rows_at(chunks, i);
        struct chunk_name chunk = chunk_name_of(&item->name);
        if (chunk_begin(&item->name) > from)
            add_gap(&repairs, covered, MIN(chunk.first - 1, log->shipped), chunk.made_ms);
        if (item->fault != FAULT_NONE && chunk.end > from)
            add_replacement(&repairs, chunks, item->name, log);
        covered = MAX(covered, chunk.last);
    }
    if (log->shipped_end > from)
        add_gap(&repairs, covered, log->shipped, log->now_ms);
    return repairs;
}
