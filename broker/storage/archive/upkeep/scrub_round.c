/* scrub_round.c - spends the scrubber's budget on listings and reads, and keeps its notes in the store. */
#include "broker/storage/archive/upkeep/scrub_round.h"

#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/crc.h"
#include "dledger/archive/chunks.h"
#include "dledger/archive/marker.h"
#include "dledger/archive/writers.h"

#define HOUR_MS         UINT64_C(3600000)
#define CREDIT_MS       UINT64_C(300000) /* An account may spend so far ahead, or one interval. */
#define ROUNDS_PER_PASS 12u              /* A small archive is not read more often. */
#define READING_MAX_MS  UINT64_C(60000)  /* in one round */
#define NOTES_ATTEMPTS  3u               /* It then does without them. */
#define NOTES_MAX_BYTES (512u << 20)
#define NOTED_NUMBERS   5u /* of a name without its writer */

void scrub_round_init(struct scrub_round *r, struct vault *vault, const char *group, uint64_t origin)
{
    *r = (struct scrub_round){0};
    archive_inventory_init(&r->inventory, vault, group, origin);
}

void scrub_round_release(struct scrub_round *r)
{
    archive_inventory_release(&r->inventory);
    rows_release(&r->chunk_repairs);
}

/* ---- the budget ---- */

bool scrub_round_affords(const struct scrub_round *r, enum scrub_account account)
{
    return r->paid_until_ms[account] <= r->now_ms + MAX(CREDIT_MS, r->interval_ms);
}

void scrub_round_charge(struct scrub_round *r, enum scrub_account account, struct store_cost cost)
{
    /* An account gets one in so many requests. */
    static const uint64_t divisors[SCRUB_ACCOUNTS] = {8, 4, 8, 2};
    ENSURE(r->hourly.requests > 0 && r->hourly.bytes > 0);
    uint64_t requests_ms = howmany(cost.requests * divisors[account] * HOUR_MS, r->hourly.requests);
    uint64_t bytes_ms = howmany(cost.bytes * HOUR_MS, r->hourly.bytes);
    uint64_t *own = &r->paid_until_ms[account], *reads = &r->paid_until_ms[ACCOUNT_READS];
    *own = MAX(*own, r->now_ms) + (own == reads ? MAX(requests_ms, bytes_ms) : requests_ms);
    if (own != reads)
        *reads = MAX(*reads, r->now_ms) + bytes_ms;
}

/* Charges what the inventory has spent since the last call, and returns `rc`. */
static int settle(struct scrub_round *r, enum scrub_account account, int rc)
{
    if (!r->is_urgent)
        scrub_round_charge(r, account, r->inventory.cost);
    r->inventory.cost = (struct store_cost){0};
    return rc;
}

/* ---- notes ---- */

static struct object_name notes_name(const struct archive_inventory *inv)
{
    return layout_name(vault_layout(inv->vault), inv->origin, FOLDER_SCRUB,
                       &(struct marker_name){inv->origin});
}

/* The stored form of an item. Its writer is in a later table, which programs before LEVEL_IDENTITY do not read. */
struct noted_item {
    uint64_t numbers[NOTED_NUMBERS], size, origin, fault, detail;
};
struct noted_writer {
    uint64_t writer, since;
};

static void note_item(enum item_kind kind, const struct item *item, struct rows *items, struct rows *writers)
{
    const uint64_t *numbers = item->name.numbers;
    uint32_t column = layout_writer_column(archive_inventory_folder(kind));
    struct noted_item noted = {{0}, item->name.size, item->origin, item->fault, item->log_begin};
    for (uint32_t i = 0; i < NOTED_NUMBERS; i++)
        noted.numbers[i] = numbers[i + (i >= column)];
    rows_add(items, &noted);
    rows_add(writers, &(struct noted_writer){numbers[column], chunk_name_of(&item->name).since});
}

static struct item noted_at(enum item_kind kind, const struct rows *items, const struct rows *writers,
                            uint32_t index)
{
    const struct noted_item *noted = rows_at(items, index);
    uint32_t column = layout_writer_column(archive_inventory_folder(kind));
    struct item item = {{.size = noted->size}, noted->origin, noted->fault, .log_begin = noted->detail};
    for (uint32_t i = 0; i < NOTED_NUMBERS; i++)
        item.name.numbers[i + (i >= column)] = noted->numbers[i];
    if (index < writers->count) {
        const struct noted_writer *writer = rows_at(writers, index);
        item.name.numbers[column] = writer->writer;
        item.name.numbers[NAME_NUMBERS_MAX - 1] = writer->since;
    }
    return item;
}

/* Each kind has a table of its cursor and its items. Sound chunks and data are known without the notes. */
static int save_notes(struct scrub_round *r, struct err *err)
{
    struct archive_inventory *inv = &r->inventory;
    struct bld out = bld_of(NOTES_MAX_BYTES);
    struct rows writers[ITEM_KINDS];
    for (uint32_t kind = 0; kind < ITEM_KINDS; kind++) {
        struct rows table = ROWS_OF(struct noted_item);
        writers[kind] = ROWS_OF(struct noted_writer);
        note_item(kind, &inv->cursors[kind], &table, &writers[kind]);
        for (uint32_t i = 0; i < inv->items[kind].count; i++) {
            const struct item *item = rows_at(&inv->items[kind], i);
            if (kind <= ITEM_PART || item->fault != FAULT_NONE)
                note_item(kind, item, &table, &writers[kind]);
        }
        rows_encode(&table, 0, table.count, &out);
        rows_release(&table);
    }
    for (uint32_t kind = 0; kind < ITEM_KINDS; kind++) {
        if (inv->writers.count > 0)
            rows_encode(&writers[kind], 0, writers[kind].count, &out);
        rows_release(&writers[kind]);
    }
    ENSURE(!out.full);
    uint32_t crc = crc32c(0, out.b->data, out.b->len);
    int rc = 0;
    if (crc != r->notes_crc) {
        inv->cost.requests += 2;
        inv->cost.bytes += out.b->len + BLOCK_OVERHEAD_BYTES;
        rc = vault_put_block(inv->vault, notes_name(inv).text, (struct str[]){buf_str(out.b)}, 1, err);
    }
    r->notes_crc = rc == 0 ? crc : 0;
    bld_drop(&out);
    return rc;
}

/* A copy of the store may have written the notes, so only what the log accounts for is taken. */
static void decode_notes(struct archive_inventory *inv, struct rd in)
{
    struct rows tables[ITEM_KINDS];
    int rc = 0;
    for (uint32_t kind = 0; kind < ITEM_KINDS; kind++) {
        tables[kind] = ROWS_OF(struct noted_item);
        rc = rc != 0 ? rc : rows_decode(&in, &tables[kind]);
    }
    for (uint32_t kind = 0; kind < ITEM_KINDS; kind++) {
        struct rows writers = ROWS_OF(struct noted_writer);
        rc = rc != 0 || rd_left(&in) == 0 ? rc : rows_decode(&in, &writers);
        for (uint32_t i = 0; rc == 0 && i < tables[kind].count; i++) {
            struct item item = noted_at(kind, &tables[kind], &writers, i);
            if (i == 0)
                inv->cursors[kind] = item;
            else if (item.origin != inv->origin ||
                     writers_account_for(&inv->writers, archive_inventory_folder(kind), item.name.numbers))
                rows_add(&inv->items[kind], &item);
        }
        rows_release(&writers);
        rows_release(&tables[kind]);
    }
}

static int load_notes(struct scrub_round *r, struct err *err)
{
    struct archive_inventory *inv = &r->inventory;
    struct buf *bytes;
    struct str contents;
    inv->cost.requests++;
    int rc = vault_read_block(inv->vault, notes_name(inv).text, (struct extent){0}, &bytes, &contents, err);
    r->has_notes = rc == 0 || rc == ERR_DAMAGED || ++r->notes_failures >= NOTES_ATTEMPTS;
    if (rc != 0)
        return r->has_notes ? 0 : rc;
    r->notes_crc = crc32c(0, contents.p, contents.len);
    decode_notes(inv, rd_of(contents.p, contents.len));
    buf_unref(bytes);
    return 0;
}

/* ---- reading ---- */

/* Returns the item behind the kind's cursor, or NULL while the kind rests between two passes. */
static struct item *next_item(struct scrub_round *r, enum item_kind kind)
{
    const struct rows *items = &r->inventory.items[kind];
    struct item *cursor = &r->inventory.cursors[kind];
    if (r->now_ms < r->next_pass_ms[kind] || items->count == 0)
        return NULL;
    uint32_t i =
        archive_inventory_seek(items, &cursor->name) + (archive_inventory_find(items, &cursor->name) != NULL);
    if (i < items->count)
        return rows_at(items, i);
    *cursor = (struct item){0};
    r->next_pass_ms[kind] = r->now_ms + ROUNDS_PER_PASS * r->interval_ms;
    return NULL;
}

/* The kinds take turns. It ends in time for the next round's listings. */
static int read_on(struct scrub_round *r, struct err *err)
{
    uint64_t deadline_ms = clock_mono_ms() + MIN(r->interval_ms / 2, READING_MAX_MS);
    for (uint32_t resting = 0;
         resting < ITEM_KINDS && scrub_round_affords(r, ACCOUNT_READS) && clock_mono_ms() <= deadline_ms;) {
        enum item_kind kind = ITEM_DATA - r->turn++ % ITEM_KINDS;
        struct item *item = next_item(r, kind);
        r->has_rechecked = false;
        resting = item ? 0 : resting + 1;
        if (!item)
            continue;
        int rc = settle(r, ACCOUNT_READS, archive_inventory_read(&r->inventory, kind, item, err));
        if (rc != 0)
            return rc;
        r->inventory.cursors[kind] = *item;
    }
    return 0;
}

/* Reads damaged objects again, as they may have been put back. It stops at the first that still is damaged, and
 * then waits until read_on has had a turn. */
static int recheck(struct scrub_round *r, struct err *err)
{
    uint32_t passed = 0;
    for (enum item_kind kind = 0; kind < ITEM_KINDS; kind++) {
        for (uint32_t i = 0; i < r->inventory.items[kind].count; i++) {
            struct item *item = rows_at(&r->inventory.items[kind], i);
            if (item->fault != FAULT_DAMAGED || passed++ < r->rechecks)
                continue;
            if (r->has_rechecked || !scrub_round_affords(r, ACCOUNT_READS))
                return 0;
            int rc = settle(r, ACCOUNT_READS, archive_inventory_read(&r->inventory, kind, item, err));
            if (rc != 0 || item->fault != FAULT_NONE) {
                r->rechecks++;
                r->has_rechecked = true;
                return rc;
            }
        }
    }
    r->rechecks = 0;
    return 0;
}

/* No listing shows what a lost key has encrypted. If the newest snapshot is among that, all that the local log could
 * replace is read at once. */
static int read_for_lost_key(struct scrub_round *r, struct err *err)
{
    struct archive_inventory *inv = &r->inventory;
    if (r->has_read_for_lost_key || !vault_has_lost_key(inv->vault))
        return 0;
    int rc = 0;
    for (enum item_kind kind = 0; kind < ITEM_KINDS; kind++) {
        for (uint32_t i = 0; rc == 0 && i < inv->items[kind].count; i++) {
            struct item *item = rows_at(&inv->items[kind], i);
            bool is_local = (kind == ITEM_CHUNK && chunk_name_of(&item->name).last >= r->log.local_first) ||
                            (kind == ITEM_DATA && item->name.numbers[0] >= r->log.kept_from);
            if (is_local && item->fault == FAULT_NONE)
                rc = archive_inventory_read(inv, kind, item, err);
        }
    }
    r->has_read_for_lost_key = rc == 0;
    inv->cost = (struct store_cost){0}; /* It belongs to a repair. */
    return rc;
}

/* ---- the round ---- */

static int check_marker(struct scrub_round *r, struct err *err)
{
    struct archive_inventory *inv = &r->inventory;
    inv->cost.requests++;
    int rc = marker_read(vault_layout(inv->vault), inv->origin, err);
    r->has_written_marker = rc == ERR_DAMAGED;
    if (rc != ERR_DAMAGED)
        return rc;
    rc = marker_check_store(inv->vault, inv->origin, r->log.shipped, err);
    return rc != 0 ? rc : marker_put(vault_layout(inv->vault), inv->origin, err);
}

static int list_all(struct scrub_round *r, struct err *err)
{
    struct archive_inventory *inv = &r->inventory;
    int rc = check_marker(r, err);
    rc = rc != 0 || r->has_notes ? rc : load_notes(r, err);
    if (rc == 0)
        archive_inventory_index_catalog(inv);
    rc = rc != 0 ? rc : archive_inventory_list_snapshots(inv, err);
    rc = settle(r, ACCOUNT_BACKUP_LISTS, rc != 0 ? rc : archive_inventory_list_chunks(inv, false, err));
    if (rc != 0 || (!r->is_urgent && !scrub_round_affords(r, ACCOUNT_DATA_LISTS)))
        return rc;
    return settle(r, ACCOUNT_DATA_LISTS, archive_inventory_list_data(inv, err));
}

static void judge(struct scrub_round *r)
{
    rows_release(&r->chunk_repairs);
    r->restorable = restorable_judge(&r->inventory, &r->log);
    r->chunk_repairs = restorable_repairs(&r->inventory, &r->log);
}

int scrub_round_run(struct scrub_round *r, struct err *err)
{
    struct archive_inventory *inv = &r->inventory;
    int rc = list_all(r, err);
    struct item *suspect = archive_inventory_find(&inv->items[ITEM_DATA], &r->suspect);
    if (rc == 0 && suspect && suspect->fault == FAULT_NONE)
        rc = settle(r, ACCOUNT_READS, archive_inventory_read(inv, ITEM_DATA, suspect, err));
    rc = rc != 0 || !r->reads ? rc : recheck(r, err);
    rc = rc != 0 || !r->reads ? rc : read_on(r, err);
    const struct item *newest = rows_last(&inv->items[ITEM_MANIFEST]);
    if (rc == 0 && newest && newest->fault == FAULT_DAMAGED)
        rc = read_for_lost_key(r, err);
    if (rc != 0)
        return rc;
    if (newest && newest->fault == FAULT_NONE && newest->name.numbers[0] > r->log.shipped) {
        r->log.shipped = newest->name.numbers[0]; /* A manifest is written after the log up to there. */
        r->log.shipped_end = UINT64_MAX;
    }
    judge(r);
    if (r->chunk_repairs.count > 0 ||
        r->restorable.lost_to_ms > 0) { /* One listing may have left a chunk out. */
        rc = archive_inventory_list_chunks(inv, true, err);
        judge(r);
    }
    r->has_failed_to_save = rc == 0 && save_notes(r, err) != 0;
    return settle(r, ACCOUNT_BACKUP_LISTS, rc);
}
