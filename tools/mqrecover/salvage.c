/* salvage.c - walks over the readable chunks of the archived log, and fills the holes between them from objects. */
#include "tools/mqrecover/salvage.h"

#include <sys/param.h>

#include "broker/state/base/command.h"
#include "common/base/ensure.h"
#include "dledger/archive/base.h"
#include "dledger/store/store.h"
#include "proto/command.pb-c.h"

struct known_object {
    uint64_t from; /* Rows are sorted by their first column. */
    struct archive_object object;
};

struct salvage_run {
    struct salvage *salvage;
    dl_pos_t done, to;
    bool is_stopped; /* The error is not that of the chunk or block being read. */
};

static int ignore_damage(const struct salvage_run *r, int rc)
{
    return rc == ERR_DAMAGED && !r->is_stopped ? 0 : rc;
}

static int read_chunks(struct salvage_run *r, chunk_entry_fn each, void *arg, struct err *err)
{
    const struct rows *chunks = &r->salvage->log->chunks;
    struct shipped_log single = *r->salvage->log;
    dl_index_t last = UINT64_MAX; /* No later entry lies in the range. */
    int rc = 0;
    single.chunks.count = 1;
    for (uint32_t i = 0; rc == 0 && i < chunks->count && r->done < r->to; i++) {
        const struct chunk_name *chunk = rows_at(chunks, i);
        single.chunks.values = rows_at(chunks, i);
        if (chunk->end > r->done && chunk->first <= last)
            rc = ignore_damage(r, shipped_log_read(&single, chunk->first, chunk->last, each, arg, err));
        last = chunk->end >= r->to ? MIN(last, chunk->last) : last;
    }
    return rc;
}

/* ---- the list of objects ---- */

static void add_objects(struct rows *objects, const void *descriptors, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct known_object known;
        memcpy(&known.object, (const uint8_t *)descriptors + i * sizeof known.object, sizeof known.object);
        known.from = known.object.from;
        rows_add(objects, &known);
    }
}

static void add_change(struct rows *objects, const Ledgermq__Command__ArchiveChange *change)
{
    if (change)
        add_objects(objects, change->objects.data, change->objects.len / sizeof(struct archive_object));
}

static int add_published(void *arg, const struct chunk_entry *entry, struct err *err)
{
    const uint8_t *body = entry->record + DL_RECORD_HEAD;
    size_t len = entry->head.len - DL_RECORD_HEAD;
    (void)err;
    if (entry->head.kind == CMD_ARCHIVE_APPEND) {
        Ledgermq__Command__ArchiveAppend *m = ledgermq__command__archive_append__unpack(NULL, len, body);
        add_change(arg, m ? m->change : NULL);
        ledgermq__command__archive_append__free_unpacked(m, NULL);
    } else if (entry->head.kind == CMD_ARCHIVE_REWRITE) {
        Ledgermq__Command__ArchiveRewrite *m = ledgermq__command__archive_rewrite__unpack(NULL, len, body);
        add_change(arg, m ? m->change : NULL);
        ledgermq__command__archive_rewrite__free_unpacked(m, NULL);
    }
    return 0;
}

static int list_objects(struct salvage *s, struct err *err)
{
    struct rows names;
    s->objects = ROWS_OF(struct known_object);
    int rc = shipped_log_list(s->log, FOLDER_SNAPSHOTS, &names, err);
    for (uint32_t i = 0; rc == 0 && i < names.count; i++) {
        struct base base = {0};
        rc = base_get(s->log->vault, s->log->origin, rows_at(&names, i), &base, err);
        if (rc == 0)
            add_objects(&s->objects, base.catalog.values, base.catalog.count);
        rc = rc == ERR_DAMAGED ? 0 : rc;
        base_release(&base);
    }
    rows_release(&names);
    struct salvage_run whole = {.salvage = s, .to = UINT64_MAX};
    rc = rc != 0 ? rc : read_chunks(&whole, add_published, &s->objects, err);
    if (s->objects.count > 1)
        rows_sort(&s->objects);
    return rc;
}

static bool is_repeated(const struct rows *objects, uint32_t index)
{
    const struct known_object *all = rows_at(objects, 0);
    for (uint32_t i = index; i > 0 && all[i - 1].from == all[index].from; i--)
        if (memcmp(&all[i - 1], &all[index], sizeof *all) == 0)
            return true;
    return false;
}

/* ---- holes ---- */

static int fill_from_block(struct salvage_run *r, const char *name, struct extent block, dl_pos_t end,
                           struct err *err)
{
    const struct salvage *s = r->salvage;
    struct buf *bytes;
    struct str contents;
    struct page page = {0};
    int rc = vault_read_block(s->log->vault, name, block, &bytes, &contents, err);
    rc = rc != 0 ? rc : page_decode(PAGE_MESSAGES, contents, name, &page, err);
    for (uint32_t i = 0; rc == 0 && i < page.rows.count; i++) {
        const struct message_row *m = rows_at(&page.rows, i);
        if (m->position >= r->done && m->position < end)
            rc = s->on_message(s->arg, page.messages + m->at, m, err);
        r->is_stopped = rc != 0;
    }
    rows_release(&page.rows);
    buf_unref(bytes);
    return ignore_damage(r, rc);
}

static int fill_from_object(struct salvage_run *r, const struct archive_object *o, dl_pos_t end,
                            struct err *err)
{
    struct vault *vault = r->salvage->log->vault;
    struct object_name name = layout_data_name(vault_layout(vault), o);
    struct rows runs;
    uint64_t read_to = 0; /* Small runs share a block. */
    int rc = object_fetch_runs(vault, o, &runs, err);
    for (uint32_t i = 0; rc == 0 && i < runs.count; i++) {
        const struct run_row *run = rows_at(&runs, i);
        if (run->block.len == 0 || run->block.at < read_to)
            continue;
        rc = fill_from_block(r, name.text, run->block, end, err);
        read_to = run->block.at + run->block.len;
    }
    rows_release(&runs);
    return ignore_damage(r, rc);
}

static int fill_hole(struct salvage_run *r, dl_pos_t end, struct err *err)
{
    struct salvage *s = r->salvage;
    if (!s->on_message || r->done >= end)
        return 0;
    int rc = s->objects.columns == 0 ? list_objects(s, err) : 0;
    for (uint32_t i = 0; rc == 0 && i < s->objects.count; i++) {
        const struct known_object *known = rows_at(&s->objects, i);
        if (known->from < end && known->object.to > r->done && !is_repeated(&s->objects, i))
            rc = fill_from_object(r, &known->object, end, err);
    }
    return rc;
}

/* ---- the log ---- */

/* Only a state can take an import's entry apart, so it counts as a hole where objects can fill it. */
static int pass_entry(void *arg, const struct chunk_entry *entry, struct err *err)
{
    struct salvage_run *r = arg;
    const struct record_head *head = &entry->head;
    if (head->pos + head->len <= r->done || head->pos >= r->to ||
        (head->kind == CMD_MIGRATION_APPEND && r->salvage->on_message))
        return 0;
    int rc = fill_hole(r, head->pos, err);
    rc = rc != 0 ? rc : r->salvage->on_entry(r->salvage->arg, entry, err);
    r->done = head->pos + head->len;
    r->is_stopped = rc != 0;
    return rc;
}

int salvage_read(struct salvage *s, dl_pos_t from, dl_pos_t to, struct err *err)
{
    ENSURE(s->on_entry);
    struct salvage_run r = {.salvage = s, .done = from, .to = to};
    int rc = read_chunks(&r, pass_entry, &r, err);
    return rc != 0 ? rc : fill_hole(&r, to, err);
}

void salvage_release(struct salvage *s)
{
    rows_release(&s->objects);
}
