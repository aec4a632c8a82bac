/* forecast.c - see forecast.h. It must agree with messages.c. */
#include "broker/state/forecast.h"

#include "broker/state/base/compact.h"
#include "broker/state/internal.h"

struct forecast_queue {
    uint64_t key; /* topic's uid << 32 | queue id */
    uint64_t next_offset;
    UT_hash_handle hh;
};

void forecast_clear(struct forecast *f)
{
    HASH_FREE_ALL(f->queues);
    *f = (struct forecast){0};
}

dl_index_t forecast_next(struct forecast *f, const struct state *s)
{
    if (f->index <= s->place.index) { /* apply has caught up, and knows better */
        forecast_clear(f);
        f->index = s->place.index;
    }
    return f->stopped ? 0 : f->index + 1;
}

static struct forecast_queue *queue_of(struct forecast *f, const struct topic_rec *t, uint32_t queue_id)
{
    uint64_t key = (uint64_t)t->t.uid << 32 | queue_id;
    struct forecast_queue *q;
    HASH_FIND(hh, f->queues, &key, sizeof key, q);
    if (!q) {
        q = mem_new(1, sizeof *q);
        q->key = key;
        q->next_offset = t->queues[queue_id].max;
        HASH_ADD(hh, f->queues, key, sizeof key, q);
    }
    return q;
}

/* The entry is the leader's own, so it is well formed. */
static bool take_messages(struct forecast *f, const struct state *s, const struct entry *e,
                          struct state_result *result)
{
    const uint8_t *body = (const uint8_t *)e->messages.p;
    struct message m;
    ENSURE(compact_decode_either(body, e->messages.len, &m) == 0);
    const struct topic_rec *t = topics_find(s, m.topic);
    if (!t || (uint32_t)m.queue_id >= topic_queues(&t->t) || repeat_is_possible(s, e, &m, t))
        return false;
    struct forecast_queue *q = queue_of(f, t, (uint32_t)m.queue_id);
    *result = (struct state_result){.remark = "",
                                    .queue_id = (uint32_t)m.queue_id,
                                    .queue_offset = q->next_offset,
                                    .position = e->messages_pos};
    for (uint32_t at = 0; at < e->messages.len; at += get_be32(body + at))
        result->message_count++;
    q->next_offset += result->message_count;
    return true;
}

/* Nobody waits for a forecast of these, but those behind them must count them. */
static bool take_shared(struct forecast *f, const struct state *s, struct str messages)
{
    struct state_result unused;
    for (uint32_t at = 0, size; at < messages.len; at += size) {
        size = get_be32(messages.p + at);
        if (!take_messages(f, s, &(struct entry){.messages = {messages.p + at, size}}, &unused))
            return false;
    }
    return true;
}

/* Frequent entries that touch neither queues nor topics. A kind that is missing here costs time, never a wrong
 * offset. */
static bool is_harmless(uint32_t kind)
{
    return kind == DL_KIND_NOOP || kind == CMD_OFFSETS_COMMIT || kind == CMD_QUEUES_LOCK ||
           kind == CMD_QUEUES_UNLOCK;
}

bool forecast_take(struct forecast *f, const struct state *s, struct dl_place place, uint32_t kind,
                   const uint8_t *body, uint32_t len, struct state_result *result)
{
    ENSURE(!f->stopped && place.index == f->index + 1);
    struct entry e = {.messages = {(const char *)body, len}, .messages_pos = place.end - len};
    bool known = command_is_messages(kind) && take_messages(f, s, &e, result);
    f->index = place.index;
    f->stopped = command_is_shared(kind) ? !take_shared(f, s, e.messages) : !known && !is_harmless(kind);
    return known;
}
