/*
 * totals.c - how often some things have happened since the group began, for people who watch it.
 *
 * Counted when entries are applied, and kept in the checkpoint: so a new leader, or one that was restarted, goes on
 * where the last one was. Nothing depends on these numbers, and they are no part of the digest: a replica whose
 * checkpoint was written by a program that did not count yet has smaller ones.
 */
#include "broker/state/internal.h"

void total_add(struct state *s, enum state_total what)
{
    s->totals.now[what]++;
}

uint64_t state_total(const struct state *s, enum state_total what)
{
    return s->totals.now[what];
}

static void flush(struct state *s)
{
    struct totals *t = &s->totals;
    uint8_t fields[8 * TOTALS];
    if (memcmp(t->now, t->written, sizeof t->now) == 0)
        return;
    for (uint32_t i = 0; i < TOTALS; i++)
        put_le64(fields + (size_t)8 * i, t->now[i]);
    struct key key = key_named(totals_table.letter, STR(""));
    delta_put(&s->delta, &key, fields, sizeof fields);
    memcpy(t->written, t->now, sizeof t->now);
}

/* Other programs may count more or fewer things: the first ones are the same. */
static int load(struct state *s, struct rd *key, struct rd *value)
{
    for (uint32_t i = 0; i < TOTALS && rd_left(value) > 0; i++)
        s->totals.now[i] = s->totals.written[i] = rd_le64(value);
    return rd_left(key) > 0 || value->bad ? ERR_DAMAGED : 0;
}

const struct table totals_table = {
    .letter = 'c',
    .name = "totals",
    .load = load,
    .flush = flush,
};
