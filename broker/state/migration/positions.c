/*
 * positions.c - translates between the positions that migration.h defines.
 *
 * Imported messages are found through one more queue behind the buckets of the key index, so it is written, trimmed,
 * scrubbed and repaired like those. Its time column has the source position, counted from the migration's first one.
 */
#include "broker/state/index/keys.h"
#include "broker/state/migration/private.h"

void positions_open(struct state *s)
{
    s->keys->t.queue_count = SOURCE_POSITIONS_QUEUE + 1;
}

void positions_add(struct state *s, uint64_t source_position, dl_pos_t log_position, uint32_t size)
{
    struct index_row row = {
        .position = log_position, .size = size, .store_ms = source_position - s->migration.first_position};
    queue_append(s, s->keys, SOURCE_POSITIONS_QUEUE, row);
}

bool state_is_imported(const struct state *s, uint64_t table_position)
{
    return table_position >= POSITION_IMPORTED &&
           table_position - POSITION_IMPORTED < s->migration.position_base;
}

uint64_t state_client_position(const struct state *s, uint64_t table_position)
{
    if (state_is_imported(s, table_position))
        return table_position - POSITION_IMPORTED;
    return table_position + s->migration.position_base;
}

uint64_t state_client_position_of(const struct state *s, const uint8_t *record, dl_pos_t log_position)
{
    if (message_is_imported(record))
        return message_source_position(record);
    return log_position + s->migration.position_base;
}

uint64_t state_table_position(const struct state *s, uint64_t client_position)
{
    uint64_t base = s->migration.position_base;
    if (client_position < base)
        return POSITION_IMPORTED + client_position;
    /* A number beyond every log must not fall among the imported positions. */
    return client_position - base < POSITION_IMPORTED ? client_position - base : client_position;
}

int state_find_imported(struct state *s, uint64_t table_position, struct index_row *row,
                        void (*loaded)(void *arg, int err), void *arg)
{
    uint64_t first = POSITION_IMPORTED + s->migration.first_position;
    if (!state_is_imported(s, table_position) || table_position < first)
        return ERR_NOT_FOUND;
    const struct queue *q = &s->keys->queues[SOURCE_POSITIONS_QUEUE];
    uint64_t wanted = table_position - first;
    uint32_t block =
        directory_first_since(q->blocks, directory_find_position(q->blocks, s->log_begin), wanted);
    const uint8_t *rows;
    uint32_t count;
    if (block_rows(s, q, block, &rows, &count) != 0) {
        struct load_order order = {.block = block, .count = 1, .done = loaded, .arg = arg};
        int rc = load_blocks(s, s->keys, SOURCE_POSITIONS_QUEUE, &order);
        return rc != 0 ? rc : ERR_AGAIN;
    }
    for (uint32_t i = 0; i < count; i++) {
        *row = block_row(rows, i);
        if (row->store_ms == wanted && row->position >= s->log_begin)
            return 0;
    }
    return ERR_NOT_FOUND;
}
