/* chunks.c - see chunks.h. A chunk is one block: the previous entry's term, then the records as the log has them. */
#include "dledger/archive/chunks.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/base/mem.h"
#include "dledger/archive/branches.h"
#include "dledger/store/store.h"

static int walk(const struct str *parts, uint32_t count, const char *group, const struct chunk_name *name,
                dl_term_t prev_term, chunk_entry_fn each, void *arg, struct err *err)
{
    struct chunk_entry entry = {.prev_term = prev_term, .shipped_ms = name->made_ms};
    struct record_head previous = {0}, *head = &entry.head;
    uint32_t salt = record_salt(group);
    dl_index_t index = name->first;
    for (uint32_t i = 0; i < count; i++) {
        for (struct rd in = rd_of(parts[i].p, parts[i].len); rd_left(&in) > 0; index++) {
            bool is_good = rd_left(&in) >= DL_RECORD_HEAD && record_head_read(in.p, head) &&
                           (entry.record = rd_take(&in, head->len)) && record_crc_good(entry.record, head) &&
                           head->salt == salt && head->index == index &&
                           (index == name->first || head->prev_crc == previous.crc);
            if (!is_good)
                return err_set(err, ERR_DAMAGED, "entry %" PRIu64 " is damaged", index);
            int rc = each ? each(arg, &entry, err) : 0;
            if (rc != 0)
                return rc;
            previous = *head;
            entry.prev_term = head->term;
        }
    }
    if (index == name->first || index - 1 != name->last || previous.pos + previous.len != name->end)
        return err_set(err, ERR_DAMAGED, "does not end with entry %" PRIu64, name->last);
    return 0;
}

int chunk_put(struct vault *v, const char *group, uint64_t origin, const struct chunk_name *name,
              dl_term_t prev_term, const struct str *parts, uint32_t count, struct err *err)
{
    if (walk(parts, count, group, name, prev_term, NULL, NULL, err) != 0)
        return err_set(err, ERR_MALFORMED, "the local log: %s", err->text);
    struct str *contents = mem_new(1 + count, sizeof *contents);
    contents[0] = (struct str){(const char *)&prev_term, sizeof prev_term};
    memcpy(contents + 1, parts, count * sizeof *parts);
    int rc = vault_put_block(v, layout_name(vault_layout(v), origin, FOLDER_LOG, name).text, contents,
                             1 + count, err);
    free(contents);
    return rc;
}

int chunk_decode(struct str contents, const char *group, const struct chunk_name *name, chunk_entry_fn each,
                 void *arg, struct err *err)
{
    struct rd in = rd_of(contents.p, contents.len);
    dl_term_t prev_term = rd_le64(&in);
    return walk(&(struct str){(const char *)in.p, rd_left(&in)}, 1, group, name, prev_term, each, arg, err);
}

/* ---- the whole log ---- */

struct chunk_name chunk_name_of(const struct sized_name *chunk)
{
    struct chunk_name name;
    memcpy(&name, chunk->numbers, sizeof name);
    return name;
}

dl_pos_t chunk_begin(const struct sized_name *chunk)
{
    uint64_t end = chunk_name_of(chunk).end + sizeof(dl_term_t) + BLOCK_PLAIN_OVERHEAD_BYTES;
    return end > chunk->size ? end - chunk->size : 0;
}

uint32_t chunks_chain(const struct rows *all, dl_pos_t from, struct rows *chain)
{
    ENSURE(chain->count == 0 && chain->columns <= all->columns);
    dl_index_t last = 0;
    for (uint32_t i = 0; i < all->count; i++) {
        const struct sized_name *row = rows_at(all, i);
        struct chunk_name chunk = chunk_name_of(row);
        if (chain->count > 0 && chunk.first > last + 1)
            return i;
        if (chain->count == 1 && chunk.last == last && chunk_begin(row) <= from)
            chain->count = 0; /* It may be what the scrubber could save of a damaged chunk. */
        if (chain->count > 0 ? chunk.last > last : chunk.end > from) {
            rows_add(chain, row);
            last = chunk.last;
        }
    }
    return all->count;
}

static void note_gap(struct shipped_log *log, const struct rows *all, uint32_t behind, dl_index_t last)
{
    const struct chunk_name *next = rows_at(all, behind);
    for (uint32_t i = behind; i < all->count; i++)
        if (((const struct chunk_name *)rows_at(all, i))->confirmed > last)
            err_set(&log->gap, ERR_DAMAGED,
                    "%s%016" PRIx64 "/log/%016" PRIx64 "-*: is missing, with the entries %" PRIu64
                    " to %" PRIu64,
                    vault_layout(log->vault)->group_folder, log->origin, last + 1, last + 1, next->first - 1);
}

int shipped_log_list(const struct shipped_log *log, enum folder folder, struct rows *out, struct err *err)
{
    const struct layout *layout = vault_layout(log->vault);
    struct rows chunks = {0};
    int rc = layout_list(layout, log->origin, folder, out, err);
    if (rc == 0 && log->branch != 0 && folder != FOLDER_LOG)
        rc = layout_list(layout, log->origin, FOLDER_LOG, &chunks, err);
    if (rc == 0 && log->branch != 0)
        branches_filter(folder == FOLDER_LOG ? out : &chunks, log->origin, log->branch, folder, out);
    rows_release(&chunks);
    return rc;
}

int shipped_log_open(struct shipped_log *log, dl_pos_t from, struct err *err)
{
    struct rows all;
    log->chunks = ROWS_OF(struct chunk_name);
    log->gap.code = 0;
    int rc = layout_list_sized(vault_layout(log->vault), log->origin, FOLDER_LOG, &all, err);
    if (log->branch != 0)
        branches_filter(&all, log->origin, log->branch, FOLDER_LOG, &all);
    uint32_t behind = rc == 0 ? chunks_chain(&all, from, &log->chunks) : all.count;
    const struct chunk_name *last = rows_last(&log->chunks);
    if (last && behind < all.count)
        note_gap(log, &all, behind, last->last);
    rows_release(&all);
    return rc;
}

struct reading {
    dl_index_t first, next, last;
    uint32_t crc; /* of the entry before `next` */
    chunk_entry_fn each;
    void *arg;
    bool each_has_failed;
};

static int pass_on(void *arg, const struct chunk_entry *entry, struct err *err)
{
    struct reading *r = arg;
    if (entry->head.index != r->next || r->next > r->last)
        return 0;
    if (r->next > r->first && entry->head.prev_crc != r->crc)
        return err_set(err, ERR_DAMAGED, "entry %" PRIu64 " is of another history", r->next);
    r->next++;
    r->crc = entry->head.crc;
    int rc = r->each ? r->each(r->arg, entry, err) : 0;
    r->each_has_failed = rc != 0;
    return rc;
}

static int read_chunk(const struct shipped_log *log, const struct chunk_name *chunk, struct reading *r,
                      struct err *err)
{
    if (r->next < chunk->first || r->next > chunk->last)
        return 0;
    struct object_name name = layout_name(vault_layout(log->vault), log->origin, FOLDER_LOG, chunk);
    struct buf *bytes;
    struct str contents;
    int rc = vault_read_block(log->vault, name.text, (struct extent){0}, &bytes, &contents, err);
    if (rc != 0)
        return rc;
    rc = chunk_decode(contents, log->group, chunk, pass_on, r, err);
    buf_unref(bytes);
    return rc == 0 || r->each_has_failed ? rc : err_set(err, rc, "%s: %s", name.text, err->text);
}

static bool is_unreadable(int rc)
{
    return rc == ERR_DAMAGED || rc == ERR_LOCKED;
}

/* A leader may leave a chunk that has failed its read-back. Its successor ships those entries under other names.
 * A clone may ship them again under a key of its own. If they are nowhere else, `err` still names the first chunk. */
static int read_copies(const struct shipped_log *log, const struct chunk_name *damaged, struct reading *r,
                       struct err *err)
{
    struct rows all;
    struct err why = {0};
    dl_index_t last = MIN(damaged->last, r->last);
    int rc = shipped_log_list(log, FOLDER_LOG, &all, &why);
    for (uint32_t i = 0; rc == 0 && i < all.count && r->next <= last; i++) {
        if (memcmp(rows_at(&all, i), damaged, sizeof *damaged) != 0)
            rc = read_chunk(log, rows_at(&all, i), r, &why);
        if (is_unreadable(rc) && !r->each_has_failed)
            rc = 0;
    }
    rows_release(&all);
    if (rc != 0)
        return err_set(err, rc, "%s", why.text);
    return r->next > last ? 0 : err->code;
}

int shipped_log_read(const struct shipped_log *log, dl_index_t first, dl_index_t last, chunk_entry_fn each,
                     void *arg, struct err *err)
{
    struct reading r = {.first = first, .next = first, .last = last, .each = each, .arg = arg};
    for (uint32_t i = 0; i < log->chunks.count && r.next <= last; i++) {
        const struct chunk_name *chunk = rows_at(&log->chunks, i);
        dl_index_t before = r.next;
        int rc = read_chunk(log, chunk, &r, err);
        if (is_unreadable(rc) && r.next == before)
            rc = read_copies(log, chunk, &r, err);
        if (rc != 0)
            return rc;
    }
    if (r.next > last)
        return 0;
    return err_set(err, ERR_DAMAGED, "%s%016" PRIx64 "/log/: the chunk with entry %" PRIu64 " is missing",
                   vault_layout(log->vault)->group_folder, log->origin, r.next);
}

static int copy_head(void *arg, const struct chunk_entry *entry, struct err *err)
{
    (void)err;
    *(struct record_head *)arg = entry->head;
    return 0;
}

int shipped_log_head(const struct shipped_log *log, dl_index_t index, struct record_head *out,
                     struct err *err)
{
    return shipped_log_read(log, index, index, copy_head, out, err);
}
