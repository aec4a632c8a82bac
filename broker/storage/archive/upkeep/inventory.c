/* inventory.c - compares the store's listings with what it should have, and reads objects to decide. */
#include "broker/storage/archive/upkeep/inventory.h"

#include <stdlib.h>

#include "dledger/archive/base.h"
#include "dledger/archive/chunks.h"
#include "dledger/archive/marker.h"
#include "dledger/archive/object.h"
#include "dledger/archive/writers.h"

#define NAMES_PER_PAGE 1000u /* of a listing */
#define READ_ATTEMPTS  2u
/* After reads have confirmed so many differences of one listing, and refuted none, its others are believed. */
#define CONFIRMATIONS_MAX 64u

static const enum folder folders[ITEM_KINDS] = {FOLDER_SNAPSHOTS, FOLDER_STATE, FOLDER_LOG, FOLDER_DATA};

void archive_inventory_init(struct archive_inventory *inv, struct vault *vault, const char *group,
                            uint64_t origin)
{
    *inv = (struct archive_inventory){vault, group, origin, .catalog = ROWS_OF(struct archive_object)};
    for (uint32_t kind = 0; kind < ITEM_KINDS; kind++)
        inv->items[kind] = ROWS_OF(struct item);
}

void archive_inventory_release(struct archive_inventory *inv)
{
    rows_release(&inv->catalog);
    for (uint32_t kind = 0; kind < ITEM_KINDS; kind++)
        rows_release(&inv->items[kind]);
}

/* ---- names ---- */

enum folder archive_inventory_folder(enum item_kind kind)
{
    return folders[kind];
}

struct object_name archive_inventory_name(const struct archive_inventory *inv, enum item_kind kind,
                                          const struct item *item)
{
    return layout_name(vault_layout(inv->vault), item->origin, folders[kind], item->name.numbers);
}

static int compare_names(const void *left, const void *right)
{
    const uint64_t *a = left, *b = right;
    for (uint32_t i = 0; i < NAME_NUMBERS_MAX; i++)
        if (a[i] != b[i])
            return a[i] < b[i] ? -1 : 1;
    return 0;
}

uint32_t archive_inventory_seek(const struct rows *rows, const struct sized_name *name)
{
    uint32_t i = rows_lower_bound(rows, name->numbers[0], name->numbers[1]);
    while (i < rows->count && compare_names(rows_at(rows, i), name) < 0)
        i++;
    return i;
}

void *archive_inventory_find(const struct rows *rows, const struct sized_name *name)
{
    uint32_t i = archive_inventory_seek(rows, name);
    return i < rows->count && compare_names(rows_at(rows, i), name) == 0 ? rows_at(rows, i) : NULL;
}

/* Returns the item of that name, which it inserts if there is none. */
static struct item *add_item(struct rows *items, const struct item *item)
{
    uint32_t i = archive_inventory_seek(items, &item->name);
    if (archive_inventory_find(items, &item->name))
        return rows_at(items, i);
    rows_add(items, item);
    memmove(rows_at(items, i + 1), rows_at(items, i), (items->count - 1 - i) * sizeof *item);
    return memcpy(rows_at(items, i), item, sizeof *item);
}

void archive_inventory_forget_snapshots(struct archive_inventory *inv, dl_index_t before)
{
    for (uint32_t kind = ITEM_MANIFEST; kind <= ITEM_PART; kind++) {
        struct rows *items = &inv->items[kind];
        uint32_t gone = rows_lower_bound(items, before, 0);
        items->count -= gone;
        if (gone > 0)
            memmove(items->values, rows_at(items, gone), items->count * sizeof(struct item));
    }
}

void archive_inventory_index_catalog(struct archive_inventory *inv)
{
    struct rows items = ROWS_OF(struct item);
    for (uint32_t i = 0; i < inv->catalog.count; i++) {
        const struct archive_object *o = rows_at(&inv->catalog, i);
        struct item item = {
            {{o->from, o->series, o->term, o->serial, o->writer}, o->size}, o->origin, .catalog_row = i};
        const struct item *known = archive_inventory_find(&inv->items[ITEM_DATA], &item.name);
        item.fault = known ? known->fault : FAULT_NONE;
        rows_add(&items, &item);
    }
    if (items.count > 0)
        qsort(items.values, items.count, sizeof(struct item), compare_names);
    rows_release(&inv->items[ITEM_DATA]);
    inv->items[ITEM_DATA] = items;
}

/* ---- reading ---- */

static int read_manifest(struct archive_inventory *inv, struct item *item, struct err *err)
{
    struct base base;
    struct snapshot_name name = {item->name.numbers[0], item->name.numbers[1], item->name.numbers[2]};
    int rc = base_get(inv->vault, inv->origin, &name, &base, err);
    if (rc == 0) {
        struct rows parts = base_parts(&base);
        for (uint32_t i = 0; i < parts.count; i++)
            add_item(&inv->items[ITEM_PART],
                     &(struct item){*(struct sized_name *)rows_at(&parts, i), .origin = inv->origin});
        rows_release(&parts);
        item->log_begin = base.log_begin;
    }
    base_release(&base);
    return rc;
}

static int read_once(struct archive_inventory *inv, enum item_kind kind, struct item *item, struct err *err)
{
    inv->cost.requests++;
    inv->cost.bytes += item->fault == FAULT_MISSING ? 0 : item->name.size;
    if (kind == ITEM_MANIFEST)
        return read_manifest(inv, item, err);
    if (kind == ITEM_DATA) {
        ENSURE(item->catalog_row < inv->catalog.count);
        inv->cost.requests += 1 + item->name.size / OBJECT_PIECE_BYTES;
        return object_check(inv->vault, rows_at(&inv->catalog, (uint32_t)item->catalog_row), &(uint64_t){0},
                            err);
    }
    struct buf *bytes;
    struct str contents;
    int rc = vault_read_block(inv->vault, archive_inventory_name(inv, kind, item).text, (struct extent){0},
                              &bytes, &contents, err);
    if (rc == 0 && kind == ITEM_CHUNK) {
        struct chunk_name name = chunk_name_of(&item->name);
        rc = chunk_decode(contents, inv->group, &name, NULL, NULL, err);
    }
    buf_unref(bytes);
    return rc;
}

int archive_inventory_read(struct archive_inventory *inv, enum item_kind kind, struct item *item,
                           struct err *err)
{
    struct store_cost before = inv->cost;
    for (uint32_t attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
        int rc = read_once(inv, kind, item, err);
        if (rc == 0)
            item->fault = FAULT_NONE;
        if (rc == 0 || rc == ERR_CLOSED || rc == ERR_VERSION)
            return rc;
        if (item->fault != FAULT_NONE)
            return 0;
        inv->cost.requests++;
        rc = marker_read(vault_layout(inv->vault), inv->origin, err);
        if (rc != 0)
            return rc == ERR_DAMAGED ? err_set(err, ERR_IO, "the store's answers are wrong: %s", err->text)
                                     : rc;
    }
    item->fault = FAULT_DAMAGED;
    inv->cost = before; /* A loss must not use up the budget for finding the next one. */
    return 0;
}

/* ---- listings ---- */

static int list(struct archive_inventory *inv, enum item_kind kind, uint64_t origin, struct rows *listed,
                struct err *err)
{
    int rc = layout_list_sized(vault_layout(inv->vault), origin, folders[kind], listed, err);
    inv->cost.requests += 1 + listed->count / NAMES_PER_PAGE;
    uint64_t second_writer =
        origin == inv->origin ? writers_filter(&inv->writers, origin, folders[kind], listed) : 0;
    inv->second_writer = second_writer != 0 ? second_writer : inv->second_writer;
    return rc;
}

/* Returns the fault that the listing suggests. */
static enum item_fault hint_for(enum item_kind kind, const struct item *item, const struct rows *listed)
{
    const struct sized_name *found = archive_inventory_find(listed, &item->name);
    if (!found)
        return FAULT_MISSING;
    uint64_t extra = found->size - item->name.size;
    bool fits =
        kind == ITEM_PART ? extra == BLOCK_PLAIN_OVERHEAD_BYTES || extra == BLOCK_OVERHEAD_BYTES : extra == 0;
    return fits ? FAULT_NONE : FAULT_DAMAGED;
}

static int compare(struct archive_inventory *inv, enum item_kind kind, uint64_t origin,
                   const struct rows *listed, struct err *err)
{
    uint32_t confirmed = 0, refuted = 0;
    for (uint32_t i = 0; i < inv->items[kind].count; i++) {
        struct item *item = rows_at(&inv->items[kind], i);
        enum item_fault hint = hint_for(kind, item, listed);
        bool is_unread = kind == ITEM_MANIFEST && item->log_begin == UINT64_MAX && item->fault == FAULT_NONE;
        bool agrees = hint == item->fault || (hint == FAULT_NONE && item->fault == FAULT_DAMAGED);
        if (item->origin != origin || (agrees && !is_unread))
            continue;
        if (kind == ITEM_DATA && confirmed >= CONFIRMATIONS_MAX && refuted == 0) {
            item->fault = hint;
            continue;
        }
        int rc = archive_inventory_read(inv, kind, item, err);
        if (rc != 0)
            return rc;
        if (item->fault != FAULT_NONE)
            item->fault = hint == FAULT_MISSING ? FAULT_MISSING : FAULT_DAMAGED;
        confirmed += item->fault == hint;
        refuted += item->fault != hint;
    }
    return 0;
}

static int list_and_compare(struct archive_inventory *inv, enum item_kind kind, uint64_t origin,
                            struct err *err)
{
    struct rows listed;
    int rc = list(inv, kind, origin, &listed, err);
    for (uint32_t i = 0; kind == ITEM_MANIFEST && i < listed.count; i++)
        add_item(&inv->items[kind],
                 &(struct item){*(struct sized_name *)rows_at(&listed, i), origin, .log_begin = UINT64_MAX});
    rc = rc != 0 ? rc : compare(inv, kind, origin, &listed, err);
    rows_release(&listed);
    return rc;
}

int archive_inventory_list_snapshots(struct archive_inventory *inv, struct err *err)
{
    int rc = list_and_compare(inv, ITEM_MANIFEST, inv->origin, err);
    return rc != 0 ? rc : list_and_compare(inv, ITEM_PART, inv->origin, err);
}

int archive_inventory_list_data(struct archive_inventory *inv, struct err *err)
{
    struct rows origins = ROWS_OF(struct item); /* Each one's name is an origin that has objects. */
    for (uint32_t i = 0; i < inv->catalog.count; i++) {
        const struct archive_object *o = rows_at(&inv->catalog, i);
        add_item(&origins, &(struct item){.name.numbers = {o->origin}, .origin = o->origin});
    }
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < origins.count; i++)
        rc = list_and_compare(inv, ITEM_DATA, ((const struct item *)rows_at(&origins, i))->origin, err);
    rows_release(&origins);
    return rc;
}

/* Returns true if the chunk's size is the distance from the end of the chunk before it. */
static bool has_right_size(const struct rows *listed, uint32_t index)
{
    if (index == 0)
        return false;
    uint64_t extra = chunk_name_of(rows_at(listed, index - 1)).end - chunk_begin(rows_at(listed, index));
    return extra == 0 || extra == BLOCK_OVERHEAD_BYTES - BLOCK_PLAIN_OVERHEAD_BYTES;
}

int archive_inventory_list_chunks(struct archive_inventory *inv, bool adds, struct err *err)
{
    struct rows listed, items = ROWS_OF(struct item), *old = &inv->items[ITEM_CHUNK];
    int rc = list(inv, ITEM_CHUNK, inv->origin, &listed, err);
    for (uint32_t i = 0; rc == 0 && i < listed.count; i++) {
        struct item item = {*(struct sized_name *)rows_at(&listed, i), .origin = inv->origin};
        const struct item *known = archive_inventory_find(old, &item.name);
        item.fault = known ? known->fault : FAULT_NONE;
        if (known ? known->name.size != item.name.size : !has_right_size(&listed, i))
            rc = archive_inventory_read(inv, ITEM_CHUNK, &item, err);
        rows_add(&items, &item);
    }
    for (uint32_t i = 0; rc == 0 && adds && i < old->count; i++)
        add_item(&items, rows_at(old, i));
    rows_release(&listed);
    rows_release(rc == 0 ? old : &items);
    if (rc == 0)
        *old = items;
    return rc;
}
