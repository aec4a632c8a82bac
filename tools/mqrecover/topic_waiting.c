/* topic_waiting.c - copies waiting messages from the archived log to a scratch file, and visits them by due time. */
#include "tools/mqrecover/topic_waiting.h"

#include <errno.h>
#include <stdio.h>
#include <sys/param.h>

#include "broker/pipeline/message/parking.h"
#include "broker/state/migration/migration.h"
#include "common/base/mem.h"
#include "tools/mqrecover/salvage.h"
#include "tools/mqrecover/stopped_store.h"

struct saved {
    uint64_t due_ms, position, file_offset, size;
};

struct collection {
    const struct topic_source *source;
    const struct rows *waiting; /* They are sorted by where they lie. */
    uint32_t passed, intact;
    FILE *file;
    uint64_t file_size;
    struct rows saved;
};

static int file_error(const struct collection *c, struct err *err)
{
    return err_set(err, ERR_IO, "%s: %s", c->source->scratch_dir, strerror(errno));
}

static int save_messages(void *arg, const struct chunk_entry *entry, struct err *err)
{
    struct collection *c = arg;
    dl_pos_t begin = entry->head.pos, end = begin + entry->head.len;
    for (; c->passed < c->waiting->count; c->passed++) {
        const struct waiting_row *row = rows_at(c->waiting, c->passed);
        if (row->lies_at >= end)
            break;
        if (row->lies_at < begin || row->size > end - row->lies_at)
            continue;
        const uint8_t *bytes = entry->record + (row->lies_at - begin);
        struct message m;
        if (message_decode(bytes, row->size, true, &m) != 0)
            continue;
        c->intact++;
        if (!unpark_message(&m) || !str_is(m.topic, c->source->topic))
            continue;
        if (fwrite(bytes, row->size, 1, c->file) != 1)
            return file_error(c, err);
        rows_add(&c->saved, &(struct saved){row->due_ms, row->position, c->file_size, row->size});
        c->file_size += row->size;
    }
    return 0;
}

static int visit_saved(const struct topic_source *source, const struct saved *row, const uint8_t *bytes,
                       struct err *err)
{
    const struct state *state = source->replay->state;
    struct source_message m = {.is_waiting = true, .due_ms = row->due_ms};
    struct rd in = rd_of(bytes, row->size);
    int rc = stored_next(&in, &m.stored, err);
    if (rc != 0)
        return rc;
    uint8_t properties[MESSAGE_PROPERTIES_MAX];
    struct message real = {.properties = m.stored.properties};
    ENSURE(unpark_message(&real));
    if (state_is_imported(state, row->position))
        name_logical_queue(&real, state_topic(state, real.topic), properties);
    m.queue_id = (uint32_t)real.queue_id;
    m.stored.queue_id = -1;
    m.stored.queue_offset = m.stored.physical_offset = (int64_t)row->position;
    if (row->due_ms > 0) /* In a compacted topic, a timer is as new as its due time. */
        m.stored.store_ms = (int64_t)row->due_ms;
    return source->visit(source->arg, &m, err);
}

static int by_due_time(const void *left, const void *right)
{
    const struct saved *a = left, *b = right;
    if (a->due_ms != b->due_ms)
        return a->due_ms < b->due_ms ? -1 : 1;
    return (a->position > b->position) - (a->position < b->position);
}

static int read_back(struct collection *c, struct err *err)
{
    int rc = 0;
    if (c->saved.count > 1)
        qsort(c->saved.values, c->saved.count, sizeof(struct saved), by_due_time);
    for (uint32_t i = 0; rc == 0 && i < c->saved.count; i++) {
        const struct saved *row = rows_at(&c->saved, i);
        uint8_t *bytes = mem_new(row->size, 1);
        bool is_read = fseeko(c->file, (off_t)row->file_offset, SEEK_SET) == 0 &&
                       fread(bytes, row->size, 1, c->file) == 1;
        rc = is_read ? visit_saved(c->source, row, bytes, err) : file_error(c, err);
        free(bytes);
    }
    return rc;
}

static void add_delay_table(const struct state *state, struct rows *rows)
{
    for (struct due from = {0}, d; state_agenda_from(state, &from, &d, 1) == 1;) {
        rows_add(rows, &(struct waiting_row){state_lies_at(state, d.position), d.size, d.position,
                                             d.half ? 0 : MAX(d.due_ms, 1)});
        from = (struct due){.due_ms = d.due_ms, .position = d.position + 1};
    }
}

int topic_waiting_read(const struct topic_source *source, struct rows *rows, struct err *err)
{
    add_delay_table(source->replay->state, rows);
    if (rows->count == 0)
        return 0;
    rows_sort(rows);
    char path[FILES_PATH_MAX];
    path_join(path, source->scratch_dir, "waiting");
    struct collection c = {
        .source = source, .waiting = rows, .file = fopen(path, "w+e"), .saved = ROWS_OF(struct saved)};
    if (!c.file)
        return file_error(&c, err);
    const struct waiting_row *first = rows_at(rows, 0), *last = rows_last(rows);
    struct salvage entries = {.log = source->log, .on_entry = save_messages, .arg = &c};
    int rc = salvage_read(&entries, first->lies_at, last->lies_at + 1, err);
    if (rc == 0 && c.intact < rows->count) {
        err_set(err, ERR_DAMAGED,
                "the archive's log lacks %u timers and transactions, whose topics are unknown",
                rows->count - c.intact);
        rc = source->on_damage(source->arg, err);
    }
    rc = rc != 0 ? rc : read_back(&c, err);
    rows_release(&c.saved);
    (void)fclose(c.file);
    return rc;
}
