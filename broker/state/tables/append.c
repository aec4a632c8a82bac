/*
 * append.c - what commands do with the entry that is being applied: refuse it, or put its messages into their queues.
 */
#include <stdarg.h>
#include <stdio.h>

#include "broker/state/internal.h"

void refuse(struct state *s, int32_t code, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    vsnprintf(s->remark, sizeof s->remark, fmt, args);
    va_end(args);
    s->result.code = code;
    s->result.remark = s->remark;
}

void append_message(struct state *s, const struct entry *e, uint32_t at, const struct message *m,
                    struct topic_rec *t)
{
    struct message_summary summary = message_summarize(m);
    append_summarized(s, e->messages_pos + at, &summary, t);
}

void append_summarized(struct state *s, dl_pos_t position, const struct message_summary *m,
                       struct topic_rec *t)
{
    struct index_row row = {
        .position = position,
        .size = m->total_size,
        .tag_hash = m->labels.tag.len > 0 ? message_tag_hash(m->labels.tag) : 0,
        .store_ms = m->store_ms,
    };
    age_note(s, m->store_ms, row.position);
    queue_append(s, t, (uint32_t)m->queue_id, row);
    if (s->level >= LEVEL_SEARCH)
        keys_add(s, &t->t, &m->labels, row, m->full_size);
    traffic_note(s, t, m);
    s->result.message_count++;
}

void tell_arrival(struct state *s, const struct topic_rec *t, uint32_t queue_id)
{
    if (s->on_arrival)
        s->on_arrival(s->on_arrival_arg, &t->t, queue_id, t->queues[queue_id].max);
}
