/* lost_log.c - reads a range of entries from the archive's chunks and the local log, and notes those that both lack. */
#include "tools/mqrecover/lost/lost_log.h"

#include <sys/param.h>

#include "broker/storage/archive/archive.h"
#include "dledger/archive/chunks.h"
#include "dledger/archive/writers.h"

struct reading {
    struct lost_log *log;
    lost_entry_fn visit;
    void *arg;
    dl_index_t next;
    struct record_head archived; /* the last entry that came from the archive */
    struct err cause;            /* of a gap, should one follow */
};

static void skip_to(struct reading *r, dl_index_t index)
{
    struct lost_log *log = r->log;
    if (index <= r->next)
        return;
    log->first_missing = log->first_missing != 0 ? MIN(log->first_missing, r->next) : r->next;
    log->last_missing = MAX(log->last_missing, index - 1);
    log->cause = r->cause;
    r->next = index;
}

/* An entry's checksum covers that of the entry before it. */
static void check_link(struct reading *r, const struct record_head *head)
{
    if (r->archived.index != 0 && r->archived.index + 1 == head->index && r->archived.crc != head->prev_crc)
        r->log->is_mixed = true;
}

static int visit_archived(void *arg, const struct chunk_entry *entry, struct err *err)
{
    (void)err;
    struct reading *r = arg;
    const struct record_head *head = &entry->head;
    ENSURE(head->index >= r->next);
    struct dl_entry e = {.index = head->index,
                         .term = head->term,
                         .pos = head->pos,
                         .kind = head->kind,
                         .len = head->len,
                         .buf = buf_copy(entry->record, head->len)};
    check_link(r, head);
    r->archived = *head;
    skip_to(r, e.index);
    r->visit(r->arg, &e);
    r->next++;
    buf_unref(e.buf);
    return 0;
}

/* Each chunk is read by itself, so that a damaged one costs only its own entries. */
static void read_chunks(struct reading *r, struct vault *vault, const struct rows *chunks, dl_index_t last)
{
    for (uint32_t i = 0; i < chunks->count; i++) {
        const struct chunk_name *chunk = rows_at(chunks, i);
        struct shipped_log one = {.vault = vault,
                                  .group = r->log->target->group,
                                  .origin = r->log->origin,
                                  .chunks = {rows_at(chunks, i), 1, 1, chunks->columns}};
        struct err why;
        if (shipped_log_read(&one, MAX(r->next, chunk->first), MIN(last, chunk->last), visit_archived, r,
                             &why) != 0)
            r->cause = why;
    }
}

static void read_archive(struct reading *r, dl_index_t last)
{
    const struct stopped_store *t = r->log->target;
    struct object_store *store;
    if (!settings_archives(t->settings) || r->log->origin == 0) {
        err_set(&r->cause, ERR_NOT_FOUND, "this replica knows no archive");
        return;
    }
    if (r->log->is_mixed) {
        err_set(&r->cause, ERR_DAMAGED, "the archive's log is mixed with that of a copy of this store");
        return;
    }
    if (archive_open_store(&t->settings->archive, t->settings->archive.url, &store, &r->cause) != 0)
        return;
    struct vault *vault = vault_new(store, t->group, t->settings->archive.key_file);
    struct rows chunks;
    vault_set_lineage(vault, &(struct lineage){{r->log->origin}, 1});
    if (layout_list(vault_layout(vault), r->log->origin, FOLDER_LOG, &chunks, &r->cause) == 0) {
        err_set(&r->cause, ERR_NOT_FOUND, "the archive's log lacks them too");
        (void)writers_filter(r->log->writers, r->log->origin, FOLDER_LOG, &chunks);
        read_chunks(r, vault, &chunks, last);
    }
    rows_release(&chunks);
    vault_free(vault);
    object_store_close(store);
}

int lost_log_read(struct lost_log *log, lost_entry_fn visit, void *arg, struct err *err)
{
    ENSURE(log->first > 0);
    struct reading r = {.log = log, .visit = visit, .arg = arg, .next = log->first};
    struct dl_core_start local;
    dl_store_start(log->store, &local);
    if (r.next < local.begin_index)
        read_archive(&r, local.begin_index - 1);
    for (skip_to(&r, local.begin_index); r.next <= local.end_index; r.next++) {
        struct dl_entry e;
        int rc = dl_store_entry_blocking(log->store, r.next, &e, err);
        if (rc != 0)
            return rc;
        struct record_head head;
        if (r.next == local.begin_index && record_head_read(e.buf->data + e.offset, &head))
            check_link(&r, &head);
        visit(arg, &e);
        buf_unref(e.buf);
    }
    return 0;
}
