/*
 * needed.c - messages for which the log must not forget its oldest part yet: those that wait for their time or for a
 * decision (agenda.c, halves.c).
 *
 * Before the log forgets one, the leader stores it once more, further on (MESSAGES_MOVE). It keeps the position that it
 * had first as its name: the sender of a transaction knows it by that, and so do recall handles and the rows of the
 * other tables. Where it lies now is noted here, and gone with its row.
 *
 * There may be 10 million such messages. So it is only counted how many lie in each stretch of the log; that tells
 * where the first of them is. Which ones these are the leader finds in the agenda (broker/storage/retention/move.c).
 *
 * What comes new lies at the end of the log. So state_needed_from() never falls, and a replica that forgets what lies
 * before it forgets nothing that it needs later.
 */
#include "broker/state/internal.h"

#define STRETCH_BYTES 65536u /* as the smallest segment of a log */

static uint64_t stretch_of(uint64_t place)
{
    return place / STRETCH_BYTES * STRETCH_BYTES;
}

void needed_add(struct state *s, uint64_t position)
{
    struct due stretch = {.position = stretch_of(position), .size = 1};
    struct due *found = timeline_find(&s->needed.stretches, 0, stretch.position);
    if (found)
        found->size++;
    else
        (void)timeline_add(&s->needed.stretches, &stretch);
}

/* False: none is there. */
static bool take_out(struct state *s, uint64_t place)
{
    struct due gone, *found = timeline_find(&s->needed.stretches, 0, stretch_of(place));
    if (found && --found->size == 0)
        (void)timeline_take(&s->needed.stretches, 0, found->position, &gone);
    return found != NULL;
}

/* False: it lies where it was first. */
static bool find_moved(const struct state *s, uint64_t position, struct due *moved)
{
    return timeline_from(&s->needed.moved, position, 0, moved, 1) == 1 && moved->due_ms == position;
}

dl_pos_t state_lies_at(const struct state *s, uint64_t position)
{
    struct due moved;
    return find_moved(s, position, &moved) ? moved.position : position;
}

dl_pos_t state_needed_from(const struct state *s)
{
    struct due first;
    if (s->level < LEVEL_REPEATS)
        return 0;
    return timeline_first(&s->needed.stretches, &first, 1) == 1 ? first.position : stretch_of(s->place.end);
}

/* Forget where it was moved to; where it lay until now. */
static uint64_t forget_move(struct state *s, uint64_t position)
{
    struct due moved, gone;
    if (!find_moved(s, position, &moved))
        return position;
    struct key key = key_of_position(needed_table.letter, position);
    delta_delete(&s->delta, &key);
    (void)timeline_take(&s->needed.moved, position, moved.position, &gone);
    return moved.position;
}

void needed_drop(struct state *s, uint64_t position)
{
    bool there = take_out(s, forget_move(s, position));
    ENSURE(there);
}

void needed_move(struct state *s, uint64_t position, uint64_t to)
{
    needed_drop(s, position);
    (void)timeline_add(&s->needed.moved, &(struct due){.due_ms = position, .position = to});
    needed_add(s, to);
    uint8_t fields[8];
    put_le64(fields, to);
    struct key key = key_of_position(needed_table.letter, position);
    delta_put(&s->delta, &key, fields, sizeof fields);
}

/* ---- the table ---- */

static int load(struct state *s, struct rd *key, struct rd *value)
{
    uint64_t position = rd_be64(key), to = rd_le64(value);
    if (key->bad || rd_left(key) > 0 || value->bad || rd_left(value) > 0 || !take_out(s, position))
        return ERR_DAMAGED;
    needed_add(s, to);
    return timeline_add(&s->needed.moved, &(struct due){.due_ms = position, .position = to}) ? 0
                                                                                             : ERR_DAMAGED;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = s->needed.moved.count;
    uint32_t block = 0, at = 0;
    for (const struct due *d; (d = timeline_next(&s->needed.moved, &block, &at));)
        sum += digest_u64(digest_u64(DIGEST_SEED, d->due_ms), d->position);
    return sum;
}

static void release(struct state *s)
{
    timeline_release(&s->needed.stretches);
    timeline_release(&s->needed.moved);
}

const struct table needed_table = {
    .letter = 'w',
    .name = "messages that were moved",
    .load = load,
    .digest = digest,
    .release = release,
};
