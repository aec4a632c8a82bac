/* retention.c - applies RETENTION_TICK, thins out the marks, and stores both in the checkpoint. */
#include <sys/param.h>

#include "broker/state/internal.h"
#include "dledger/core/epoch.h"

/* Thinning understates an age by at most one part in this many. Ten years of ticks leave about 4,000 marks. */
#define AGE_PARTS 256u

static void put_head(struct state *s)
{
    struct key key = key_named(retention_table.letter, STR(""));
    delta_put(&s->delta, &key, &s->retention.head, sizeof s->retention.head);
}

void retention_table_begin(struct state *s, dl_pos_t position)
{
    s->retention.head.measured_from = position;
    put_head(s);
}

/* Returns false if the mark does not follow the last one. */
static bool append(struct retention_state *r, struct age_mark mark)
{
    struct age_mark last = r->count > 0 ? r->marks[r->count - 1] : (struct age_mark){0};
    if (mark.position <= last.position || mark.clock_ms < last.clock_ms || mark.clock_ms > r->head.clock_ms)
        return false;
    r->marks = mem_grow(r->marks, r->count, &r->cap, sizeof *r->marks);
    r->marks[r->count++] = mark;
    return true;
}

static void add_mark(struct state *s, struct age_mark mark)
{
    struct key key = key_of_position(retention_table.letter, mark.position);
    if (append(&s->retention, mark))
        delta_put(&s->delta, &key, &mark, sizeof mark);
}

/* A mark goes when its neighbours are close to each other, compared with their age. */
static void thin_out(struct state *s)
{
    struct retention_state *r = &s->retention;
    uint32_t kept = MIN(r->count, 1);
    for (uint32_t i = 1; i < r->count; i++) {
        const struct age_mark *previous = &r->marks[kept - 1], *next = &r->marks[i + 1];
        if (i + 1 < r->count &&
            next->clock_ms - previous->clock_ms <= (r->head.clock_ms - next->clock_ms) / AGE_PARTS) {
            struct key key = key_of_position(retention_table.letter, r->marks[i].position);
            delta_delete(&s->delta, &key);
        } else {
            r->marks[kept++] = r->marks[i];
        }
    }
    r->count = kept;
}

static void apply_tick(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__RetentionTick *m = (const Ledgermq__Command__RetentionTick *)msg;
    struct retention_head *head = &s->retention.head;
    if (head->epoch != dl_epoch_of(e->term))
        head->grace_until_ms = MAX(head->clock_ms, m->seen_ms) + RETENTION_GRACE_MS;
    head->epoch = dl_epoch_of(e->term);
    head->clock_ms = MAX(head->clock_ms, m->clock_ms);
    put_head(s);
    if (m->seen_position <= e->body_pos && m->seen_index < e->index)
        add_mark(s, (struct age_mark){m->seen_position, m->seen_index, m->seen_ms});
    add_mark(s, (struct age_mark){e->body_pos + e->len, e->index, head->clock_ms});
    thin_out(s);
}

/* ---- the table ---- */

/* The head comes first, and the marks follow in order. */
static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct age_mark mark;
    if (rd_left(key) == 0 && rd_left(value) == sizeof s->retention.head) {
        memcpy(&s->retention.head, value->p, sizeof s->retention.head);
        return 0;
    }
    if (rd_left(key) != sizeof mark.position || rd_left(value) != sizeof mark)
        return ERR_DAMAGED;
    memcpy(&mark, value->p, sizeof mark);
    return rd_be64(key) == mark.position && append(&s->retention, mark) ? 0 : ERR_DAMAGED;
}

static uint64_t digest(const struct state *s)
{
    const struct retention_state *r = &s->retention;
    return digest_bytes(digest_bytes(DIGEST_SEED, &r->head, sizeof r->head), r->marks,
                        r->count * sizeof *r->marks);
}

static void release(struct state *s)
{
    free(s->retention.marks);
}

const struct table retention_table = {
    .letter = 'K',
    .name = "retention clock",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_RETENTION_TICK, LEVEL_RETENTION, COMMAND(retention_tick), false, apply_tick}},
    .load = load,
    .digest = digest,
    .release = release,
};

/* ---- reading ---- */

const struct retention_head *state_retention(const struct state *s)
{
    return &s->retention.head;
}

struct age_mark state_mark_at(const struct state *s, uint64_t clock_ms)
{
    uint32_t low = 0, high = s->retention.count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (s->retention.marks[middle].clock_ms <= clock_ms)
            low = middle + 1;
        else
            high = middle;
    }
    return low > 0 ? s->retention.marks[low - 1] : (struct age_mark){0};
}

bool state_is_in_grace(const struct state *s, uint64_t clock_ms)
{
    const struct retention_head *head = &s->retention.head;
    return s->level >= LEVEL_RETENTION &&
           (head->epoch != dl_epoch_of(s->place.term) || clock_ms < head->grace_until_ms);
}
