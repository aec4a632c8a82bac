/*
 * leases.c - the commands that move a group through a light queue.
 *
 *   LITE_POP       leases the next messages of some lite topics, which the leader has found to be visible
 *   LITE_ACK       acknowledges one message, perhaps with its dead letter, or changes its invisible time
 *   LITE_SKIP      makes a delivered message, or the next one, a dead letter for an operator
 *   LIGHT_OFFSET   sets an offset, or resets all lite topics of a parent
 *
 * Apply does not know when an invisible time ends. The leader decides that, and names the version of the progress that
 * it saw: if anything was applied in between, such as a renewal, that part of its pop is void.
 */
#include <inttypes.h>
#include <sys/param.h>

#include "broker/state/base/attempt_id.h"
#include "broker/state/light/private.h"
#include "broker/state/skips/skips.h"

typedef Ledgermq__Command__LitePop pop_command;
typedef Ledgermq__Command__LiteTake take_command;
typedef Ledgermq__Command__LiteAck ack_command;

/* Returns the queue if the take is still valid, and sets *p. */
static struct light_queue *find_taken(const struct state *s, const pop_command *pop, const take_command *take,
                                      struct light_progress *p)
{
    struct light_queue *q = light_find(s, (struct light_name){pop->topic_uid, str_of(take->name)});
    *p = light_progress(s, q, str_of(pop->group));
    bool is_valid = q && q->id == take->queue_id && p->version == take->version && p->offset == take->first &&
                    take->count > 0 && take->count <= LITE_POP_MAX && take->count <= light_end(q) - p->offset;
    return is_valid ? q : NULL;
}

/* Returns a time that no message of the pop has had as its pop time. */
static uint64_t next_pop_ms(const struct state *s, const pop_command *pop)
{
    uint64_t pop_ms = s->clock_ms;
    for (size_t i = 0; i < pop->n_takes; i++) {
        struct light_progress p;
        if (!find_taken(s, pop, pop->takes[i], &p) || !p.lease)
            continue;
        for (uint32_t k = 0; k < p.lease->count; k++)
            pop_ms = MAX(pop_ms, p.lease->deliveries[k].pop_ms + 1);
    }
    return pop_ms;
}

static struct lite_lease *renewed_lease(const struct light_progress *p, uint32_t count, uint64_t pop_ms,
                                        const pop_command *pop, uint64_t attempt_id)
{
    bool was_lost = lite_lost_count(p, attempt_id) > 0;
    bool repeats = was_lost && attempt_id_may_repeat(p->lease->attempt_id);
    uint64_t end = MAX(p->offset + count, p->lease ? p->lease->first + p->lease->count : 0);
    struct lite_lease *lease = lease_new(p->offset, (uint32_t)(end - p->offset));
    lease->attempt_id = repeats ? p->lease->attempt_id + 1 : attempt_id;
    for (uint32_t i = 0; i < lease->count; i++) {
        const struct lite_delivery *before = lite_delivery_at(p->lease, p->offset + i);
        struct lite_delivery *d = &lease->deliveries[i];
        if (before)
            *d = *before;
        bool is_free = d->suspended || (repeats && d->unanswered);
        if (i < count && !d->acked)
            *d = (struct lite_delivery){.pop_ms = pop_ms,
                                        .first_ms = before ? lite_first_ms(before) : pop_ms,
                                        .invisible_ms = pop->invisible_ms,
                                        .attempts = d->attempts + (is_free ? 0 : 1),
                                        .unanswered = attempt_id != 0};
        else if (was_lost && d->unanswered &&
                 !d->acked) /* The new handle ends the renewals of the lost one. */
            *d = (struct lite_delivery){
                .pop_ms = pop_ms, .first_ms = d->first_ms, .attempts = d->attempts, .suspended = is_free};
        else
            d->unanswered = false;
        d->is_left_behind = i >= count;
    }
    return lease;
}

/* Bit i of the result's mask[0] says that takes[i] was granted. */
void lite_apply_pop(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const pop_command *pop = (const pop_command *)msg;
    const struct light_group *g = light_group_get(s, e, pop->topic_uid, str_of(pop->group));
    uint64_t pop_ms = next_pop_ms(s, pop);
    uint64_t attempt_id = s->level >= LEVEL_READERS ? attempt_id_base(pop->attempt_id) : 0;
    for (size_t i = 0; g && i < MIN(pop->n_takes, LITE_POP_MAX); i++) {
        struct light_progress p;
        struct light_queue *q = find_taken(s, pop, pop->takes[i], &p);
        if (q && cursor_put(s, e, q, g, p.offset,
                            renewed_lease(&p, pop->takes[i]->count, pop_ms, pop, attempt_id)))
            s->result.mask[0] |= UINT64_C(1) << i;
    }
}

static void change(const struct state *s, struct lite_delivery *d, const ack_command *ack)
{
    d->first_ms = lite_first_ms(d);
    if (ack->action == LITE_CHANGE) {
        d->pop_ms = MAX(s->clock_ms, d->pop_ms + 1);
        d->unanswered = false;
    }
    d->invisible_ms = ack->invisible_ms;
    d->local_end_ms = 0;
    d->suspended = d->suspended || ack->suspends;
}

/* Stores the group's progress after a change of its lease. The lease ends with its last open message. */
static void save_progress(struct state *s, const struct entry *e, struct light_queue *q,
                          const struct light_group *g)
{
    struct light_progress p = light_progress(s, q, str_of(g->name));
    (void)cursor_put(s, e, q, g, p.offset, lite_delivery_at(p.lease, p.offset) ? p.lease : NULL);
}

void lite_apply_ack(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const ack_command *ack = (const ack_command *)msg;
    struct light_queue *q = light_find(s, (struct light_name){ack->topic_uid, str_of(ack->name)});
    struct light_progress p = light_progress(s, q, str_of(ack->group));
    struct lite_delivery *d = lite_delivery_at(p.lease, ack->offset);
    bool is_done = ack->offset < p.offset || (d && d->acked);
    if (is_done && ack->action == LITE_ACK)
        return;
    if (is_done || !d || d->pop_ms != ack->pop_ms) {
        refuse(s, RC_NO_MESSAGE,
               "the receipt handle for offset %" PRIu64
               " of lite topic %s is stale: the message was acknowledged or "
               "delivered again, or its offset was reset, or it has expired",
               ack->offset, ack->name);
        return;
    }
    if (e->messages.len > 0 && !agenda_deliver(s, e, 0))
        return;
    if (ack->action == LITE_ACK)
        d->acked = true;
    else
        change(s, d, ack);
    save_progress(s, e, q, light_group_find(s, ack->topic_uid, str_of(ack->group)));
}

void lite_apply_skip(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const skip_command *skip = (const skip_command *)msg;
    struct disposition_queue parent;
    const struct light_group *g =
        skips_find_queue(s, skip, &parent) ? light_group_get(s, e, skip->topic_uid, parent.group) : NULL;
    if (!g)
        return;
    struct light_queue *q = light_find(s, (struct light_name){skip->topic_uid, str_of(skip->lite_topic)});
    struct light_progress p = light_progress(s, q, parent.group);
    struct lite_delivery *d = lite_delivery_at(p.lease, skip->lite_offset);
    if (skip->lite_offset < p.offset || skip->lite_offset >= light_end(q) ||
        (d ? d->acked : skip->lite_offset != p.offset)) {
        skips_refuse_if_finished(s, &parent, skip->offset);
        return;
    }
    /* A cursor that exists can be moved without fail, so no letter is stored for a message that stays. */
    if (!cursor_put(s, e, q, g, p.offset, p.lease) || !skips_store_letter(s, e, &parent, skip->offset))
        return;
    if (d) {
        d->acked = true;
        save_progress(s, e, q, g);
    } else {
        (void)cursor_put(s, e, q, g, p.offset + 1, NULL);
    }
}

void light_apply_offset(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__LightOffset *put = (const Ledgermq__Command__LightOffset *)msg;
    struct light_name name = {put->topic_uid, str_of(put->name)};
    struct light_group *g = light_group_get(s, e, put->topic_uid, str_of(put->group));
    if (!g)
        return;
    if (name.name.len > 0) {
        struct light_queue *q = light_find(s, name);
        if (!q || put->queue_id == 0 || put->queue_id == q->id)
            cursor_seek(s, e, q, g, put->seek);
    } else if (put->seek && put->seek->origin == LIGHT_AT_TIME) {
        s->rewinds++;
        g->reset_index = e->index;
        g->reset_ms = put->seek->value;
        g->reset_position = e->body_pos;
        light_group_save(s, g);
        tables_reset_group(s, &(struct group_reset){.group = str_of(g->name), .topic_uid = put->topic_uid});
        light_notify(s, name, str_of(g->name));
    } else {
        refuse(s, RC_INVALID_PARAMETER, "all lite topics of a parent can only be reset to a time");
    }
}
