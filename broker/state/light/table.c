/*
 * table.c - the replicated table of light queues: its checkpoint, its digest, and LIGHT_SWEEP.
 *
 * Retention and the deletion of a topic or group do not visit the queues, of which there may be millions. What they
 * leave is invisible at once, and is removed when the leader names the queue in a sweep.
 */
#include <sys/param.h>

#include "broker/state/light/private.h"

#define SWEEP_ROWS_MAX 262144u /* Limits the rows that one entry removes; later sweeps remove the rest. */

/* Returns how many rows can go from the front of the queue. */
static uint32_t removable_rows(const struct state *s, const struct light_queue *q, uint64_t idle_before_ms)
{
    uint32_t forgotten = (uint32_t)(light_min(s, q) - q->first);
    struct index_row last = light_row_at(q, light_end(q) - 1);
    if ((last.position < s->kept_from && q->held == 0) || last.store_ms < idle_before_ms ||
        (q->topic_uid != 0 && !topics_find_uid(s, q->topic_uid)))
        return q->count;
    return forgotten - forgotten % CHUNK_ROWS;
}

bool light_needs_sweep(const struct state *s, const struct light_queue *q, uint64_t idle_before_ms)
{
    for (const struct light_cursor *c = q->cursors; c; c = c->next)
        if (cursor_is_void(s, c))
            return true;
    return removable_rows(s, q, idle_before_ms) > 0;
}

static void apply_sweep(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__LightSweep *sweep = (const Ledgermq__Command__LightSweep *)msg;
    uint32_t budget = SWEEP_ROWS_MAX;
    (void)e;
    for (size_t i = 0; i < sweep->n_queues; i++) {
        const Ledgermq__Command__LightSwept *item = sweep->queues[i];
        struct light_queue *q = light_find(s, (struct light_name){item->topic_uid, str_of(item->name)});
        if (!q)
            continue;
        uint32_t count = removable_rows(s, q, item->idle_before_ms);
        if (count > budget &&
            item->idle_before_ms != UINT64_MAX) /* An operator's deletion is complete at once. */
            count = budget - budget % CHUNK_ROWS;
        budget -= MIN(count, budget);
        if (count == q->count) {
            /* A sweep that was proposed just before the level rose has no time. */
            tables_drop_light_queue(s, q, sweep->swept_ms != 0 ? sweep->swept_ms : s->clock_ms);
            queues_remove(s, q);
            continue;
        }
        if (count > 0)
            rows_trim(s, q, count);
        cursors_remove(s, q, false);
    }
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    uint64_t id = rd_be64(key);
    uint8_t record = rd_u8(key);
    uint64_t number = rd_be64(key);
    if (key->bad || rd_left(key) > 0 || record > RECORD_HOLD)
        return ERR_DAMAGED;
    if (record == RECORD_CHUNK)
        return rows_load_chunk(s, id, number, value);
    struct light_queue *q = s->light.loading.queue;
    if (record == RECORD_CURSOR)
        return q && q->id == id ? cursor_load(s, q, number, value) : ERR_DAMAGED;
    if (record == RECORD_HOLD)
        return q && q->id == id ? rows_load_hold(q, value) : ERR_DAMAGED;
    q = s->light.loading.queue = rows_load_queue(s, id, value);
    if (!q)
        return ERR_DAMAGED;
    queues_insert(s, q);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < s->light.counts.buckets; i++)
        for (const struct light_queue *q = s->light.buckets[i]; q; q = q->next)
            sum += digest_u64(rows_digest(q), cursors_digest(q));
    return sum;
}

static void free_queue(struct light_queue *q)
{
    while (q->cursors) {
        struct light_cursor *c = q->cursors;
        q->cursors = c->next;
        free(c->lease);
        free(c);
    }
    if (q->count > 1)
        free(q->rows);
    free(q);
}

static void release(struct state *s)
{
    for (uint32_t i = 0; i < s->light.counts.buckets; i++) {
        while (s->light.buckets[i]) {
            struct light_queue *q = s->light.buckets[i];
            s->light.buckets[i] = q->next;
            free_queue(q);
        }
    }
    free((void *)s->light.buckets);
    free(s->light.loading.rows);
}

const struct table light_table = {
    .letter = LIGHT_LETTER,
    .name = "light queues",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_LITE_POP, LEVEL_POP, COMMAND(lite_pop), false, lite_apply_pop},
                 {CMD_LITE_ACK, LEVEL_POP, COMMAND(lite_ack), true, lite_apply_ack},
                 {CMD_LITE_SKIP, LEVEL_OWED, COMMAND(message_skip), true, lite_apply_skip},
                 {CMD_LIGHT_OFFSET, LEVEL_POP, COMMAND(light_offset), false, light_apply_offset},
                 {CMD_LIGHT_SWEEP, LEVEL_POP, COMMAND(light_sweep), false, apply_sweep}},
    .dispatch = light_dispatch,
    .load = load,
    .digest = digest,
    .release = release,
};
