/* object_read.c - decodes the blocks of an object, and trusts no number in them; see object.h. */
#include <sys/param.h>

#include "dledger/archive/object.h"

static struct rows rows_for(enum page_kind kind)
{
    switch (kind) {
    case PAGE_RUNS:
        return ROWS_OF(struct run_row);
    case PAGE_POSITIONS:
        return ROWS_OF(struct position_row);
    case PAGE_KEYS:
        return ROWS_OF(struct key_row);
    case PAGE_ROOT:
        return ROWS_OF(struct root_row);
    default:
        return ROWS_OF(struct message_row);
    }
}

static int malformed(const char *name, struct err *err)
{
    return err_set(err, ERR_DAMAGED, "%s: has a malformed index", name);
}

struct extent object_root(const struct archive_object *o, enum object_table table)
{
    uint32_t end = table + 1 < OBJECT_TABLES ? o->root_at[table + 1] : o->size;
    return (struct extent){o->root_at[table], end - o->root_at[table]};
}

int page_decode(enum page_kind kind, struct str contents, const char *name, struct page *page,
                struct err *err)
{
    struct rd in = rd_of(contents.p, contents.len);
    page->rows = rows_for(kind);
    bool is_good = rows_decode(&in, &page->rows) == 0;
    page->messages = in.p;
    uint64_t used = 0;
    for (uint32_t i = 0; is_good && kind == PAGE_MESSAGES && i < page->rows.count; i++) {
        const struct message_row *m = rows_at(&page->rows, i);
        is_good = m->at == used && m->size > 0 && m->size <= rd_left(&in) - used;
        used += m->size;
    }
    return is_good && used == rd_left(&in) ? 0 : malformed(name, err);
}

int object_decode_carried_page(uint8_t *data, enum page_kind kind, struct extent where, struct page *page,
                               struct err *err)
{
    struct str contents;
    uint64_t key_id;
    *page = (struct page){0};
    int rc = block_check(data, OBJECT_CARRIED_NAME, where, &key_id, err);
    if (rc == 0 && key_id != 0)
        rc = malformed(OBJECT_CARRIED_NAME, err);
    rc = rc != 0 ? rc : block_open(data, OBJECT_CARRIED_NAME, where, &(struct block_key){0}, &contents, err);
    return rc != 0 ? rc : page_decode(kind, contents, OBJECT_CARRIED_NAME, page, err);
}

/* ---- whole objects ---- */

/* The bytes of an object from `from` to `to`. Each block is decrypted in place, and so can be read only once. */
struct object_image {
    struct vault *vault; /* It is NULL for a carried object. */
    const struct archive_object *object;
    uint8_t *bytes;
    uint32_t from, to;
};

static int read_page(const struct object_image *image, enum page_kind kind, struct extent where,
                     struct page *page, struct err *err)
{
    struct object_name name = image->vault ? layout_data_name(vault_layout(image->vault), image->object)
                                           : (struct object_name){OBJECT_CARRIED_NAME};
    struct str contents;
    *page = (struct page){0};
    if (where.at < image->from || where.at > image->to || where.len > image->to - where.at)
        return malformed(name.text, err);
    uint8_t *data = image->bytes + (where.at - image->from);
    if (!image->vault)
        return object_decode_carried_page(data, kind, where, page, err);
    int rc = vault_open_block(image->vault, data, name.text, where, &contents, err);
    return rc != 0 ? rc : page_decode(kind, contents, name.text, page, err);
}

static int read_table(const struct object_image *image, enum object_table table, struct rows *rows,
                      struct err *err)
{
    struct page root, page;
    *rows = rows_for((enum page_kind)table);
    int rc = read_page(image, PAGE_ROOT, object_root(image->object, table), &root, err);
    for (uint32_t i = 0; rc == 0 && i < root.rows.count; i++) {
        const struct root_row *entry = rows_at(&root.rows, i);
        rc = read_page(image, (enum page_kind)table, entry->page, &page, err);
        for (uint32_t row = 0; rc == 0 && row < page.rows.count; row++)
            rows_add(rows, rows_at(&page.rows, row));
        rows_release(&page.rows);
    }
    rows_release(&root.rows);
    return rc;
}

static int read_messages(const struct object_image *image, const struct rows *runs, const uint8_t *base,
                         struct rows *messages, struct err *err)
{
    int rc = 0;
    uint64_t read_to = 0;
    for (uint32_t i = 0; rc == 0 && i < runs->count; i++) {
        struct extent block = ((const struct run_row *)rows_at(runs, i))->block;
        if (block.len == 0 || block.at < read_to)
            continue;
        read_to = block.at + block.len;
        struct page page;
        rc = read_page(image, PAGE_MESSAGES, block, &page, err);
        for (uint32_t row = 0; rc == 0 && row < page.rows.count; row++)
            ((struct message_row *)rows_add(messages, rows_at(&page.rows, row)))->at +=
                (uint64_t)(page.messages - base);
        rows_release(&page.rows);
    }
    return rc;
}

int object_decode_carried(const struct archive_object *o, uint8_t *data, const uint8_t *base,
                          struct rows *runs, struct rows *messages, struct err *err)
{
    struct object_image image = {NULL, o, data, 0, o->size};
    struct rows own;
    int rc = read_table(&image, TABLE_RUNS, &own, err);
    rc = rc != 0 ? rc : read_messages(&image, &own, base, messages, err);
    for (uint32_t i = 0; rc == 0 && i < own.count; i++)
        rows_add(runs, rows_at(&own, i));
    rows_release(&own);
    return rc;
}

int object_fetch_runs(struct vault *v, const struct archive_object *o, struct rows *runs, struct err *err)
{
    struct extent where = {o->directory_at, o->root_at[TABLE_RUNS + 1] - o->directory_at};
    struct buf *bytes;
    *runs = rows_for(PAGE_RUNS);
    int rc = vault_read(v, layout_data_name(vault_layout(v), o).text, where, &bytes, err);
    if (rc != 0)
        return rc;
    struct object_image image = {v, o, bytes->data, o->directory_at, o->directory_at + bytes->len};
    rc = read_table(&image, TABLE_RUNS, runs, err);
    buf_unref(bytes);
    return rc;
}

int object_fetch_messages(struct vault *v, const struct archive_object *o, struct buf *bytes,
                          struct rows *messages, struct err *err)
{
    struct object_image image = {v, o, bytes->data + bytes->len, 0, o->size};
    struct object_name name = layout_data_name(vault_layout(v), o);
    ENSURE(o->size <= bytes->cap - bytes->len);
    bytes->len += o->size;
    int rc = 0;
    for (uint32_t at = 0; rc == 0 && at < o->size; at += OBJECT_PIECE_BYTES) {
        struct buf *piece;
        rc =
            vault_read(v, name.text, (struct extent){at, MIN(OBJECT_PIECE_BYTES, o->size - at)}, &piece, err);
        copy_to(image.bytes + at, buf_str(piece));
        buf_unref(piece);
    }
    for (enum object_table table = 0; rc == 0 && table < OBJECT_TABLES; table++) {
        struct rows rows;
        rc = read_table(&image, table, &rows, err);
        if (rc == 0 && table == TABLE_RUNS)
            rc = read_messages(&image, &rows, bytes->data, messages, err);
        rows_release(&rows);
    }
    return rc;
}

int object_check(struct vault *v, const struct archive_object *o, uint64_t *message_count, struct err *err)
{
    struct rows runs, messages = ROWS_OF(struct message_row);
    int rc = object_fetch_runs(v, o, &runs, err);
    struct buf *bytes = rc == 0 ? buf_new(o->size) : NULL;
    rc = rc != 0 ? rc : object_fetch_messages(v, o, bytes, &messages, err);
    *message_count = messages.count;
    rows_release(&runs);
    rows_release(&messages);
    buf_unref(bytes);
    return rc;
}
