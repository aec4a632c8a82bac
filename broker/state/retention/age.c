/*
 * age.c - how old the parts of the log are.
 *
 * A leader that is to forget what is older than three days must know where in the log that ends. So every MARK_MS the
 * position of the log's end is noted. Times are those at which leaders stored messages.
 *
 * A leader's clock may be wrong, so times may fall from one mark to the next. Marks are kept in the order of the log,
 * and what lies behind a fresh message counts as fresh. Example: a computer starts with a clock of 1970, leads for a
 * minute and stores one message. What came just before that message must not be forgotten today.
 */
#include "broker/state/internal.h"

#define MARK_MS  600000u  /* so exact is the age of a message: 4,320 marks for a month */
#define WRONG_MS 3600000u /* no two clocks that are right differ by so much */

static bool mark_add(struct state *s, dl_pos_t position, uint64_t store_ms)
{
    s->age.marked_ms = store_ms;
    return timeline_add(&s->age.marks, &(struct due){.due_ms = position, .position = store_ms});
}

/* Not inlined, so that the many messages that get no mark do not pay for its stack frame. */
__attribute__((noinline)) static void mark_put(struct state *s, dl_pos_t position, uint64_t store_ms)
{
    uint8_t fields[8];
    put_le64(fields, store_ms);
    struct key key = key_of_position(age_table.letter, position);
    delta_put(&s->delta, &key, fields, sizeof fields);
    (void)mark_add(s, position, store_ms);
}

void age_note(struct state *s, uint64_t store_ms, dl_pos_t position)
{
    uint64_t marked_ms = s->age.marked_ms;
    if (store_ms >= marked_ms + MARK_MS || store_ms + WRONG_MS < marked_ms)
        mark_put(s, position, store_ms);
}

/* The newest mark stays: it says when the next one is due, also after a restart. */
void age_forget(struct state *s, dl_pos_t before)
{
    struct due mark;
    while (s->age.marks.count > 1 && timeline_first(&s->age.marks, &mark, 1) == 1 && mark.due_ms < before) {
        struct key key = key_of_position(age_table.letter, mark.due_ms);
        delta_delete(&s->delta, &key);
        (void)timeline_take(&s->age.marks, mark.due_ms, mark.position, &mark);
    }
}

/* Where the part ends that is as old as store_ms, by the clocks that made the marks. *old_ms: the last mark in it;
 * *next_ms: the first one behind it, or now. A mark from the future was made by a wrong clock and says nothing: a log
 * must not grow for a year because somebody's clock was a year ahead. */
static dl_pos_t find_end(const struct state *s, uint64_t store_ms, uint64_t now_ms, uint64_t *old_ms,
                         uint64_t *next_ms)
{
    dl_pos_t position = 0;
    uint32_t block = 0, at = 0;
    *old_ms = 0;
    *next_ms = now_ms;
    for (const struct due *d; (d = timeline_next(&s->age.marks, &block, &at));) {
        if (d->position > now_ms && d->position - now_ms > WRONG_MS)
            continue;
        if (d->position > store_ms) {
            *next_ms = d->position;
            break;
        }
        position = d->due_ms;
        *old_ms = d->position;
    }
    return position;
}

/* When the clock has jumped by more than the time for which messages are kept, either nothing was stored for so long,
 * or this leader's clock is wrong, and all that there is seems to be old. So what came shortly before the jump stays,
 * until as much time has passed behind it. */
dl_pos_t state_older_than(const struct state *s, uint64_t store_ms, uint64_t now_ms)
{
    uint64_t old_ms, next_ms, kept_ms = now_ms - store_ms;
    dl_pos_t position = find_end(s, store_ms, now_ms, &old_ms, &next_ms);
    if (position == 0 || next_ms < old_ms || next_ms - old_ms <= kept_ms)
        return position;
    return old_ms > kept_ms ? find_end(s, old_ms - kept_ms, now_ms, &old_ms, &next_ms) : 0;
}

dl_pos_t state_last_messages(const struct state *s)
{
    uint64_t old_ms, next_ms;
    return find_end(s, UINT64_MAX, UINT64_MAX, &old_ms, &next_ms);
}

uint64_t state_earliest_ms(const struct state *s)
{
    struct due mark;
    if (timeline_first(&s->age.marks, &mark, 1) == 0)
        return 0;
    /* The newest mark outlives its message. All that was stored before the next mark was due may then be deleted. */
    return mark.position + (mark.due_ms < s->kept_from ? MARK_MS : 0);
}

/* ---- the table ---- */

static int load(struct state *s, struct rd *key, struct rd *value)
{
    uint64_t position = rd_be64(key), store_ms = rd_le64(value);
    if (key->bad || rd_left(key) > 0 || value->bad || rd_left(value) > 0)
        return ERR_DAMAGED;
    /* Keys come in order, so the newest mark is the last. */
    return mark_add(s, position, store_ms) ? 0 : ERR_DAMAGED;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = s->age.marks.count;
    uint32_t block = 0, at = 0;
    for (const struct due *d; (d = timeline_next(&s->age.marks, &block, &at));)
        sum += digest_u64(digest_u64(DIGEST_SEED, d->due_ms), d->position);
    return sum;
}

static void release(struct state *s)
{
    timeline_release(&s->age.marks);
}

const struct table age_table = {
    .letter = 'i',
    .name = "age of the log",
    .load = load,
    .digest = digest,
    .release = release,
};
