/*
 * recalls.c - which messages were taken back before their time (MESSAGE_RECALL): for a sender that asks again, since it
 * did not hear our answer. It must know whether the message was stopped or delivered; its row in the agenda is gone in
 * both cases.
 *
 * The positions of the last RECALLS_MAX such messages, in the order in which they were taken back. To ask again is
 * rare, and mostly comes soon, so they are searched one by one, the newest first: 512 KiB at most.
 */
#include "broker/state/internal.h"

static uint64_t *place_of(const struct recalls *r, uint64_t number)
{
    return &r->positions[number % RECALLS_MAX];
}

/* The number of the oldest that is known. */
static uint64_t first(const struct recalls *r)
{
    return r->end > RECALLS_MAX ? r->end - RECALLS_MAX : 0;
}

static void add(struct recalls *r, uint64_t position)
{
    if (!r->positions)
        r->positions = mem_new(RECALLS_MAX, sizeof *r->positions);
    *place_of(r, r->end++) = position;
}

void recall_add(struct state *s, uint64_t position)
{
    struct recalls *r = &s->recalls;
    uint8_t fields[8];
    if (r->end >= RECALLS_MAX) {
        struct key oldest = key_of_position(recalls_table.letter, r->end - RECALLS_MAX);
        delta_delete(&s->delta, &oldest);
    }
    struct key key = key_of_position(recalls_table.letter, r->end);
    put_le64(fields, position);
    delta_put(&s->delta, &key, fields, sizeof fields);
    add(r, position);
}

bool state_recalled(const struct state *s, uint64_t position)
{
    const struct recalls *r = &s->recalls;
    uint64_t number = r->end;
    while (number > first(r))
        if (*place_of(r, --number) == position)
            return true;
    return false;
}

bool recalls_forgotten(const struct state *s)
{
    return first(&s->recalls) > 0;
}

/* They come in ascending order, without gaps. */
static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct recalls *r = &s->recalls;
    uint64_t number = rd_be64(key), position = rd_le64(value);
    if (key->bad || rd_left(key) > 0 || value->bad || rd_left(value) > 0 ||
        (r->positions && number != r->end))
        return ERR_DAMAGED;
    r->end = number;
    add(r, position);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    const struct recalls *r = &s->recalls;
    uint64_t h = digest_u64(DIGEST_SEED, r->end);
    for (uint64_t number = first(r); number < r->end; number++)
        h = digest_u64(h, *place_of(r, number));
    return h;
}

static void release(struct state *s)
{
    free(s->recalls.positions);
}

const struct table recalls_table = {
    .letter = 'r',
    .name = "recalled messages",
    .load = load,
    .digest = digest,
    .release = release,
};
