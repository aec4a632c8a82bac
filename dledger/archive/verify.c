/*
 * verify.c - see verify.h.
 *
 * The leader may delete what is being verified, but always its snapshots first. So faults count only if the oldest
 * snapshot has stayed. Otherwise the pass is repeated, without the objects that were good.
 */
#include "dledger/archive/verify.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/base/mem.h"
#include "dledger/archive/base.h"
#include "dledger/archive/chunks.h"
#include "dledger/archive/marker.h"
#include "dledger/archive/object.h"
#include "dledger/store/store.h"
#include "proto/command.pb-c.h"

#define PASSES_MAX 8u

/* The serial comes first, for sorting. */
struct named_object {
    uint64_t serial;
    struct archive_object object;
    uint64_t is_good, messages;
};

struct log_start {
    struct chunk_name chunk;
    uint64_t position;
};

struct pass {
    struct shipped_log log;
    struct verification *out;
    struct rows objects; /* of struct named_object */
    /* What the snapshots need of the log: */
    dl_pos_t log_begin;
    dl_index_t catalog_index, newest_index;
    struct record_head previous; /* the entry that was read last */
    struct rows starts;          /* of struct log_start: where a restore from each snapshot begins to read */
    struct rows read;            /* of struct chunk_name, sorted: the chunks that have been checked */
};

void verification_release(struct verification *v)
{
    free(v->faults);
    *v = (struct verification){0};
}

/* Damage becomes a fault, and the work goes on. */
static int tolerate(struct pass *p, int rc, const struct err *err)
{
    struct verification *out = p->out;
    if (rc != ERR_DAMAGED)
        return rc;
    if (out->fault_count > 0 && strcmp(out->faults[out->fault_count - 1].text, err->text) == 0)
        return 0; /* All objects under a lost key name that key. */
    out->faults = mem_grow(out->faults, out->fault_count, &out->fault_cap, sizeof *out->faults);
    out->faults[out->fault_count++] = *err;
    return 0;
}

static void add_object(struct pass *p, const void *descriptor)
{
    struct named_object row = {0};
    memcpy(&row.object, descriptor, sizeof row.object);
    row.serial = row.object.serial;
    rows_add(&p->objects, &row);
}

/* ---- snapshots ---- */

static int check_snapshot(struct pass *p, const struct snapshot_name *name, struct err *err)
{
    struct base base;
    int rc = base_get(p->log.vault, p->log.origin, name, &base, err);
    if (rc == 0) {
        vault_set_lineage(p->log.vault, &base.lineage);
        p->log_begin = MIN(p->log_begin, base.log_begin);
        p->catalog_index = MIN(p->catalog_index, base.catalog_index);
        for (uint32_t i = 0; i < base.catalog.count; i++)
            add_object(p, rows_at(&base.catalog, i));
        rc = base_get_files(p->log.vault, &base, NULL, err);
    }
    rc = rc != 0 ? rc : base_open_log(&base, &p->log, err);
    if (rc == 0 && p->log.chunks.count > 0)
        rows_add(&p->starts,
                 &(struct log_start){*(struct chunk_name *)rows_at(&p->log.chunks, 0), base.log_begin});
    rows_release(&p->log.chunks);
    base_release(&base);
    p->newest_index = name->index;
    p->out->snapshots++;
    return tolerate(p, rc, err);
}

/* ---- the log ---- */

static void add_change(struct pass *p, const Ledgermq__Command__ArchiveChange *change)
{
    for (size_t i = 0; change && i < change->objects.len / sizeof(struct archive_object); i++)
        add_object(p, change->objects.data + i * sizeof(struct archive_object));
}

static int on_entry(void *arg, const struct chunk_entry *entry, struct err *err)
{
    struct pass *p = arg;
    const struct record_head *head = &entry->head;
    const uint8_t *body = entry->record + DL_RECORD_HEAD;
    size_t len = head->len - DL_RECORD_HEAD;
    if (p->out->last_index == 0 && head->pos > p->log_begin)
        (void)tolerate(p,
                       err_set(err, ERR_DAMAGED,
                               "%s%016" PRIx64 "/log/: the chunks before entry %" PRIu64 " are missing",
                               vault_layout(p->log.vault)->group_folder, p->log.origin, head->index),
                       err);
    if (p->previous.index != 0 && head->index == p->previous.index + 1 && head->prev_crc != p->previous.crc)
        (void)tolerate(p,
                       err_set(err, ERR_DAMAGED,
                               "%s%016" PRIx64 "/log/: entry %" PRIu64 " is of another history",
                               vault_layout(p->log.vault)->group_folder, p->log.origin, head->index),
                       err);
    p->previous = *head;
    p->out->last_index = head->index;
    if (head->index > p->catalog_index && head->kind == ARCHIVE_KIND_APPEND) {
        Ledgermq__Command__ArchiveAppend *m = ledgermq__command__archive_append__unpack(NULL, len, body);
        add_change(p, m ? m->change : NULL);
        ledgermq__command__archive_append__free_unpacked(m, NULL);
    } else if (head->index > p->catalog_index && head->kind == ARCHIVE_KIND_REWRITE) {
        Ledgermq__Command__ArchiveRewrite *m = ledgermq__command__archive_rewrite__unpack(NULL, len, body);
        add_change(p, m ? m->change : NULL);
        ledgermq__command__archive_rewrite__free_unpacked(m, NULL);
    }
    return 0;
}

/* Reads the chunks from *from up to the next gap, and moves *from there. After a damaged one it goes on. */
static int check_chain(struct pass *p, dl_pos_t *from, struct err *err)
{
    int rc = shipped_log_open(&p->log, *from, err);
    const struct rows *chunks = &p->log.chunks;
    const struct chunk_name *last = rows_last(chunks);
    dl_index_t end = MAX(last ? last->last : 0, p->newest_index);
    for (uint32_t i = 0; rc == 0 && i < chunks->count; i++) {
        const struct chunk_name *chunk = rows_at(chunks, i);
        if (chunk->last <= p->out->last_index)
            continue;
        rc = tolerate(p,
                      shipped_log_read(&p->log, MAX(chunk->first, p->out->last_index + 1), chunk->last,
                                       on_entry, p, err),
                      err);
        p->out->last_index = chunk->last;
        rows_add(&p->read, chunk);
    }
    if (rc == 0 && p->log.gap.code != 0)
        rc = tolerate(p, ERR_DAMAGED, &p->log.gap);
    else if (rc == 0 && p->out->last_index < end)
        rc = tolerate(p, shipped_log_read(&p->log, p->out->last_index + 1, end, NULL, NULL, err), err);
    p->out->chunks += chunks->count;
    *from = last ? last->end : *from;
    rows_release(&p->log.chunks);
    return rc;
}

/* Where chunks overlap, a restore from a later snapshot may begin with one that the oldest does not need. */
static int check_start(struct pass *p, const struct log_start *start, struct err *err)
{
    const struct chunk_name *read = rows_find(&p->read, start->chunk.first);
    if (read && memcmp(read, &start->chunk, sizeof *read) == 0)
        return 0;
    int rc = shipped_log_open(&p->log, start->position, err);
    const struct chunk_name *last = rows_last(&p->log.chunks);
    if (rc == 0 && last)
        rc = shipped_log_read(&p->log, start->chunk.first, last->last, NULL, NULL, err);
    rows_release(&p->log.chunks);
    return tolerate(p, rc, err);
}

/* A later snapshot may need only what lies behind a gap. */
static int check_log(struct pass *p, struct err *err)
{
    dl_pos_t from = p->log_begin;
    int rc = check_chain(p, &from, err);
    while (rc == 0 && p->log.gap.code != 0)
        rc = check_chain(p, &from, err);
    for (uint32_t i = 0; rc == 0 && p->out->fault_count == 0 && i < p->starts.count; i++)
        rc = check_start(p, rows_at(&p->starts, i), err);
    return rc;
}

/* ---- objects ---- */

/* Returns the first row of the sorted table that names this object, or NULL. */
static const struct named_object *find_object(const struct rows *objects, const struct named_object *wanted)
{
    for (uint32_t i = rows_lower_bound(objects, wanted->serial, 0); i < objects->count; i++) {
        const struct named_object *row = rows_at(objects, i);
        if (row->serial != wanted->serial)
            break;
        if (memcmp(&row->object, &wanted->object, sizeof row->object) == 0)
            return row;
    }
    return NULL;
}

static int read_object(struct pass *p, struct named_object *row, struct err *err)
{
    int rc = object_check(p->log.vault, &row->object, &row->messages, err);
    row->is_good = rc == 0;
    return tolerate(p, rc, err);
}

static int check_objects(struct pass *p, const struct rows *earlier, struct err *err)
{
    int rc = 0;
    rows_sort(&p->objects);
    for (uint32_t i = 0; rc == 0 && i < p->objects.count; i++) {
        struct named_object *row = rows_at(&p->objects, i);
        const struct named_object *known = find_object(earlier, row);
        if (find_object(&p->objects, row) != row)
            continue;
        if (known && known->is_good)
            *row = *known;
        else
            rc = read_object(p, row, err);
        p->out->objects++;
        p->out->messages += row->messages;
    }
    return rc;
}

/* ---- passes ---- */

static int run_pass(struct pass *p, const struct rows *snapshots, const struct rows *earlier, struct err *err)
{
    int rc = tolerate(p, vault_check_keys(p->log.vault, err), err);
    rc = rc != 0 ? rc : tolerate(p, marker_read(vault_layout(p->log.vault), p->log.origin, err), err);
    for (uint32_t i = 0; rc == 0 && i < snapshots->count; i++)
        rc = check_snapshot(p, rows_at(snapshots, i), err);
    rc = rc != 0 ? rc : check_log(p, err);
    return rc != 0 ? rc : check_objects(p, earlier, err);
}

int verify_origin(struct vault *v, const char *group, uint64_t origin, uint64_t branch,
                  struct verification *out, struct err *err)
{
    struct rows earlier = ROWS_OF(struct named_object), snapshots = {0};
    struct shipped_log log = {.vault = v, .group = group, .origin = origin, .branch = branch};
    struct snapshot_name oldest = {0};
    int rc = 0;
    *out = (struct verification){0};
    vault_set_lineage(v, &(struct lineage){{origin}, 1});
    for (uint32_t passes = 0; rc == 0 && (passes == 0 || out->fault_count > 0); passes++) {
        rows_release(&snapshots);
        rc = shipped_log_list(&log, FOLDER_SNAPSHOTS, &snapshots, err);
        if (rc == 0 && snapshots.count == 0)
            rc =
                err_set(err, ERR_DAMAGED, "%s%016" PRIx64 "/snapshots/: is empty, so nothing can be restored",
                        vault_layout(v)->group_folder, origin);
        else if (rc == 0 && passes == PASSES_MAX)
            rc = err_set(err, ERR_AGAIN,
                         "the archive's snapshots are deleted faster than they can be verified");
        if (rc != 0 || memcmp(&oldest, rows_at(&snapshots, 0), sizeof oldest) == 0)
            break;
        oldest = *(const struct snapshot_name *)rows_at(&snapshots, 0);
        verification_release(out);
        struct pass p = {.log = log,
                         .starts = ROWS_OF(struct log_start),
                         .read = ROWS_OF(struct chunk_name),
                         .out = out,
                         .objects = ROWS_OF(struct named_object),
                         .log_begin = UINT64_MAX,
                         .catalog_index = UINT64_MAX};
        rc = run_pass(&p, &snapshots, &earlier, err);
        rows_release(&p.starts);
        rows_release(&p.read);
        rows_release(&earlier);
        earlier = p.objects;
    }
    rows_release(&snapshots);
    rows_release(&earlier);
    return rc;
}
