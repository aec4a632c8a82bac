/*
 * lease_steps.c - applies LEASE_STEPS, LEASE_DEAD_LETTER and MESSAGE_SKIP by the rules that leases.h states.
 *
 * A step that does not have the outcome LEASE_DONE changes nothing, except that ACK and RELEASE handle each lease of
 * their run separately. The committed offsets follow once, at the end of each batch.
 */
#include <sys/param.h>

#include "broker/state/leases/lease_table.h"
#include "broker/state/skips/skips.h"

_Static_assert(LEASE_OUTCOMES == LEASE_STEPS_MAX, "each step has an outcome");

/* One group's steps on one topic, while they are applied. */
struct batch {
    struct state *s;
    dl_index_t entry;
    struct topic_rec *topic;
    struct str group;
    bool starts_group; /* The group had no offset on the topic before this batch; see LEASE_START. */
    struct lease_queue_rec *recent;  /* The queue of the previous step, which saves most lookups. */
    struct lease_queue_rec *touched; /* The list of queues that have changed. */
};

static struct lease_queue_rec *find_queue(struct batch *b, uint32_t queue_id)
{
    if (!b->recent || b->recent->queue_id != queue_id)
        b->recent = lease_table_find(b->s, b->topic, b->group, queue_id);
    return b->recent;
}

static void touch(struct batch *b, struct lease_queue_rec *q)
{
    if (q->touched)
        return;
    q->touched = true;
    q->touched_next = b->touched;
    b->touched = q;
}

/* Like touch, for a step that counts as progress. Extending a lease does not. */
static void note_progress(struct batch *b, struct lease_queue_rec *q)
{
    q->set.view.moved_ms = b->s->leases.time_ms;
    touch(b, q);
}

static void finish_batch(struct batch *b)
{
    for (struct lease_queue_rec *q = b->touched; q; q = q->touched_next) {
        const struct lease *lowest = state_lease_from(&q->set.view, 0);
        q->touched = false;
        lease_table_changed(b->s, q);
        /* It cannot fail: the offset exists, since the lease queue does. */
        offset_follow(b->s, b->topic, b->group, q->queue_id, lowest ? lowest->offset : q->set.view.cursor);
    }
}

/* Returns false if the group has no offset in the queue. */
static bool find_cursor(struct batch *b, uint32_t queue_id, uint64_t *cursor)
{
    const struct lease_queue_rec *q = find_queue(b, queue_id);
    if (!q)
        return state_lease_cursor(b->s, b->group, &b->topic->t, queue_id, cursor);
    *cursor = q->set.view.cursor;
    return true;
}

/* Returns the queue that is about to change, made at `cursor` if necessary, or NULL if a limit is reached. */
static struct lease_queue_rec *open_queue(struct batch *b, uint32_t queue_id, uint64_t cursor)
{
    if (!find_queue(b, queue_id))
        b->recent = lease_table_open(b->s, b->topic, b->group, queue_id, cursor);
    if (b->recent)
        note_progress(b, b->recent);
    return b->recent;
}

/* ---- FIFO keys ---- */

/* Returns true if the step's receiver has just got `previous`, and may get `count` more messages of its key. */
static bool continues_delivery(const struct batch *b, const struct lease_step *step,
                               const struct lease_rec *previous, uint32_t count)
{
    const struct lease_delivery *d = &previous->chain->delivery;
    return d->entry == b->entry && d->receiver == step->receiver &&
           d->last_offset == previous->lease.offset && d->count + count <= LEASE_KEY_BATCH_MAX;
}

static void note_delivery(const struct batch *b, const struct lease_step *step, const struct lease_rec *rec)
{
    if (!rec->chain)
        return;
    uint32_t before = rec == rec->chain->first ? 0 : rec->chain->delivery.count;
    rec->chain->delivery = (struct lease_delivery){b->entry, rec->lease.offset, before + 1, step->receiver};
}

/* ---- steps at the cursor ---- */

static enum lease_outcome start(struct batch *b, const struct lease_step *step)
{
    uint64_t cursor;
    if (b->starts_group ? find_queue(b, step->queue_id) != NULL : find_cursor(b, step->queue_id, &cursor))
        return LEASE_STALE;
    return open_queue(b, step->queue_id, step->offset) ? LEASE_DONE : LEASE_FULL;
}

static enum lease_outcome drop(struct batch *b, const struct lease_step *step)
{
    uint64_t cursor;
    if (!find_cursor(b, step->queue_id, &cursor))
        return LEASE_STALE;
    struct lease_queue_rec *q = open_queue(b, step->queue_id, cursor);
    if (!q)
        return LEASE_FULL;
    lease_table_end_below(b->s, q, step->offset);
    q->set.view.cursor = MAX(cursor, step->offset);
    return LEASE_DONE;
}

static enum lease_outcome check_take(const struct batch *b, const struct lease_queue *q,
                                     const struct lease_step *step)
{
    if (step->pop_ms == 0 || (step->key && step->count > LEASE_KEY_BATCH_MAX))
        return LEASE_INVALID;
    if (q && step->pop_ms < q->min_pop_ms)
        return LEASE_STALE;
    const struct lease *last = step->key ? state_lease_last_of_key(q, step->key) : NULL;
    if (last && !continues_delivery(b, step, (const struct lease_rec *)last, step->count))
        return LEASE_BLOCKED;
    return LEASE_DONE;
}

/* An operator may have skipped a message since the leader read it. */
static bool leases_skipped_message(const struct batch *b, const struct lease_step *step)
{
    const struct disposition_queue q = {b->group, &b->topic->t, step->queue_id};
    return step->kind != LEASE_SKIP && state_disposition_count(b->s, &q, DISPOSITION_SKIPPED, step->offset,
                                                               step->offset + step->count) > 0;
}

/* Applies TAKE, DEFER and SKIP. */
static enum lease_outcome advance(struct batch *b, const struct lease_step *step)
{
    uint64_t cursor;
    if (step->count == 0 || step->count > b->topic->queues[step->queue_id].max - step->offset ||
        (step->kind == LEASE_DEFER && !step->key && b->s->level < LEVEL_READERS))
        return LEASE_INVALID;
    if (!find_cursor(b, step->queue_id, &cursor) || cursor != step->offset || leases_skipped_message(b, step))
        return LEASE_STALE;
    const struct lease_queue *view = (const struct lease_queue *)find_queue(b, step->queue_id);
    enum lease_outcome outcome = step->kind == LEASE_TAKE ? check_take(b, view, step) : LEASE_DONE;
    if (outcome != LEASE_DONE)
        return outcome;
    bool fits = step->kind == LEASE_SKIP || step->count <= state_lease_capacity(b->s, view);
    struct lease_queue_rec *q = fits ? open_queue(b, step->queue_id, cursor) : NULL;
    if (!q)
        return LEASE_FULL;
    if (step->kind == LEASE_SKIP) {
        q->set.view.cursor += step->count;
        return LEASE_DONE;
    }
    struct lease lease = {.key = step->key};
    if (step->kind == LEASE_TAKE) {
        lease.visible_ms = b->s->leases.time_ms + step->invisible_ms;
        lease.pop_ms = step->pop_ms;
        lease.attempt_id = step->attempt_id;
        lease.attempt = 1;
        q->last_pop_ms = MAX(q->last_pop_ms, step->pop_ms);
    }
    for (uint32_t i = 0; i < step->count; i++) {
        const struct lease_rec *rec = lease_table_add(b->s, q, lease);
        if (step->kind == LEASE_TAKE)
            note_delivery(b, step, rec);
    }
    return LEASE_DONE;
}

/* ---- steps on leases ---- */

/* Returns the lease that a handle names. If there is none, *outcome says why. */
static struct lease_rec *find_lease(struct batch *b, uint32_t queue_id, uint64_t offset, uint64_t pop_ms,
                                    enum lease_outcome *outcome)
{
    const struct lease_queue_rec *q = find_queue(b, queue_id);
    struct lease_rec *rec = q ? lease_set_find(&q->set, offset) : NULL;
    if (rec && rec->lease.pop_ms == pop_ms)
        return rec;
    uint64_t cursor;
    *outcome = !rec && find_cursor(b, queue_id, &cursor) && offset < cursor ? LEASE_GONE : LEASE_STALE;
    return NULL;
}

/* Gives the lease its new expiry, and its new pop time if the step has one. */
static void renew(struct batch *b, struct lease_queue_rec *q, struct lease_rec *rec,
                  const struct lease_step *step)
{
    lease_table_modify(q, rec);
    rec->lease.visible_ms = b->s->leases.time_ms + step->invisible_ms;
    rec->lease.pop_ms = MAX(rec->lease.pop_ms, step->new_pop_ms);
    q->last_pop_ms = MAX(q->last_pop_ms, rec->lease.pop_ms);
    lease_set_reschedule(&q->set, rec);
    touch(b, q);
}

static enum lease_outcome retake(struct batch *b, const struct lease_step *step)
{
    enum lease_outcome outcome = LEASE_DONE;
    if (step->new_pop_ms <= step->pop_ms)
        return LEASE_INVALID;
    struct lease_rec *rec = find_lease(b, step->queue_id, step->offset, step->pop_ms, &outcome);
    if (!rec)
        return outcome;
    struct lease_queue_rec *q = b->recent;
    if (step->new_pop_ms < q->set.view.min_pop_ms)
        return LEASE_STALE;
    bool is_first = !rec->chain || rec == rec->chain->first;
    if (is_first ? lease_due_ms(rec) > b->s->leases.time_ms : !continues_delivery(b, step, rec->prev, 1))
        return LEASE_BLOCKED;
    /* The previous holder of the key must not be able to extend the rest of its batch. */
    for (struct lease_rec *later = rec->next; later && later->lease.visible_ms; later = later->next) {
        lease_table_modify(q, later);
        later->lease.visible_ms = 0;
    }
    rec->lease.attempt += rec->lease.attempt < UINT32_MAX;
    rec->lease.holder = 0;
    if (rec->lease.pop_ms == 0)
        rec->lease.first_ms = b->s->leases.time_ms;
    lease_set_change_attempt(&q->set, rec, step->attempt_id);
    renew(b, q, rec, step);
    note_progress(b, q);
    note_delivery(b, step, rec);
    return LEASE_DONE;
}

/* Applies ACK, CHANGE or RELEASE to one lease. */
static enum lease_outcome use_handle(struct batch *b, const struct lease_step *step, uint64_t offset)
{
    enum lease_outcome outcome = LEASE_DONE;
    struct lease_rec *rec = find_lease(b, step->queue_id, offset, step->pop_ms, &outcome);
    if (!rec)
        return outcome;
    if (step->kind == LEASE_ACK) {
        lease_table_end(b->s, b->recent, rec);
        note_progress(b, b->recent);
        return LEASE_DONE;
    }
    if (rec->lease.visible_ms == 0)
        return LEASE_STALE;
    if (step->kind == LEASE_RELEASE && rec->lease.attempt > 0)
        rec->lease.attempt--;
    if (step->new_pop_ms != 0 && b->s->level >= LEVEL_READERS)
        lease_set_change_attempt(&b->recent->set, rec, step->attempt_id);
    renew(b, b->recent, rec, step);
    return LEASE_DONE;
}

static enum lease_outcome use_handles(struct batch *b, const struct lease_step *step, uint32_t count)
{
    if (count == 0 || (step->kind != LEASE_ACK && step->new_pop_ms && step->new_pop_ms < step->pop_ms))
        return LEASE_INVALID;
    bool any_done = false, any_stale = false;
    for (uint32_t i = 0; i < count; i++) {
        enum lease_outcome outcome = use_handle(b, step, step->offset + i);
        any_done |= outcome == LEASE_DONE;
        any_stale |= outcome == LEASE_STALE;
    }
    if (any_stale)
        return LEASE_STALE;
    return any_done ? LEASE_DONE : LEASE_GONE;
}

/* ---- entries ---- */

static enum lease_outcome apply_step(struct batch *b, const struct lease_step *step)
{
    if (!b->topic || step->queue_id >= b->topic->t.queue_count ||
        step->offset > b->topic->queues[step->queue_id].max || step->pop_ms > LEASE_TIME_MAX_MS ||
        step->new_pop_ms > LEASE_TIME_MAX_MS)
        return LEASE_INVALID;
    switch (step->kind) {
    case LEASE_START:
        return start(b, step);
    case LEASE_TAKE:
    case LEASE_DEFER:
    case LEASE_SKIP:
        return advance(b, step);
    case LEASE_DROP:
        return drop(b, step);
    case LEASE_RETAKE:
        return retake(b, step);
    case LEASE_CHANGE:
        return use_handles(b, step, 1);
    case LEASE_ACK:
    case LEASE_RELEASE:
        return use_handles(b, step, step->count);
    default:
        return LEASE_INVALID;
    }
}

/* Returns a batch without a topic if the topic or the group's name is not valid. */
static struct batch begin_batch(struct state *s, const struct entry *e, const char *group, uint32_t topic_uid)
{
    struct batch b = {.s = s, .entry = e->index, .group = str_of(group)};
    b.topic = group_name_ok(b.group) ? topics_find_uid(s, topic_uid) : NULL;
    b.starts_group = b.topic && s->level >= LEVEL_READERS && !state_has_offsets(s, b.group, &b.topic->t);
    return b;
}

/* Returns true if the entry is well formed, and small enough for one turn of the loop. */
static bool within_limits(const Ledgermq__Command__LeaseSteps *command)
{
    uint64_t steps = 0, messages = 0;
    for (size_t i = 0; i < command->n_batches; i++) {
        ProtobufCBinaryData bytes = command->batches[i]->steps;
        steps += bytes.len / LEASE_STEP_BYTES;
        if (bytes.len % LEASE_STEP_BYTES != 0 || steps > LEASE_STEPS_MAX)
            return false;
        for (size_t at = 0; at < bytes.len; at += LEASE_STEP_BYTES) {
            struct lease_step step = lease_step_decode(bytes.data + at);
            if (step.kind == LEASE_TAKE || step.kind == LEASE_DEFER || step.kind == LEASE_ACK ||
                step.kind == LEASE_RELEASE)
                messages += step.count;
        }
    }
    return messages <= LEASE_MESSAGES_MAX && command->lease_ms <= LEASE_TIME_MAX_MS;
}

static void apply_steps(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__LeaseSteps *command = (const Ledgermq__Command__LeaseSteps *)msg;
    if (!within_limits(command)) {
        refuse(s, RC_INVALID_PARAMETER, "lease steps are malformed, or exceed %u steps or %u messages",
               LEASE_STEPS_MAX, LEASE_MESSAGES_MAX);
        return;
    }
    s->leases.time_ms = MAX(s->leases.time_ms, command->lease_ms);
    s->leases.time_ms += s->leases.time_ms == 0; /* A visible_ms of 0 has a meaning of its own. */
    s->leases.clock.has_news = true;
    uint8_t *outcome = s->leases.outcomes;
    for (size_t i = 0; i < command->n_batches; i++) {
        const Ledgermq__Command__LeaseBatch *steps = command->batches[i];
        struct batch b = begin_batch(s, e, steps->group, steps->topic_uid);
        for (size_t at = 0; at < steps->steps.len; at += LEASE_STEP_BYTES) {
            struct lease_step step = lease_step_decode(steps->steps.data + at);
            *outcome++ = (uint8_t)apply_step(&b, &step);
        }
        finish_batch(&b);
    }
}

static void apply_dead_letter(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__LeaseDeadLetter *command = (const Ledgermq__Command__LeaseDeadLetter *)msg;
    struct batch b = begin_batch(s, e, command->group, command->topic_uid);
    enum lease_outcome outcome = LEASE_INVALID;
    struct lease_rec *rec =
        b.topic && command->queue_id < b.topic->t.queue_count
            ? find_lease(&b, command->queue_id, command->offset, command->pop_ms, &outcome)
            : NULL;
    if (rec && agenda_deliver(s, e, 0)) {
        outcome = LEASE_DONE;
        lease_table_end(s, b.recent, rec);
        note_progress(&b, b.recent);
        finish_batch(&b);
    }
    s->leases.outcomes[0] = (uint8_t)outcome;
}

/* Makes the group's pulling consumer start again, but never goes back. */
static void reset_for_skip(struct batch *b, const skip_command *skip)
{
    uint64_t offset = MAX(skip->resume_offset, offset_or_zero(b->s, b->topic, b->group, skip->queue_id));
    offset_put(b->s, b->topic, b->group, skip->queue_id, offset,
               (struct reset_mark){.entry = b->entry, .offset = offset});
}

/* Returns false if the entry was refused. After another reset, the messages before resume_offset may be unread. */
static bool may_reset_for_skip(const struct batch *b, const skip_command *skip)
{
    const struct reset_mark *mark =
        state_reset_mark(b->s, b->group, str_of(b->topic->t.name), skip->queue_id);
    if (skip->resume_offset <= b->topic->queues[skip->queue_id].max && (!mark || mark->entry == skip->reset))
        return true;
    refuse(b->s, RC_ILLEGAL_OPERATION, "nothing was skipped: the group's offset has just been reset");
    return false;
}

static void skip_in_queue(struct batch *b, const struct entry *e, const skip_command *skip,
                          const struct disposition_queue *queue)
{
    struct lease_queue_rec *q = find_queue(b, skip->queue_id);
    struct lease_rec *rec = q ? lease_set_find(&q->set, skip->offset) : NULL;
    uint64_t cursor;
    if (!find_cursor(b, skip->queue_id, &cursor) || (!rec && skip->offset < cursor)) {
        skips_refuse_if_finished(b->s, queue, skip->offset);
        return;
    }
    bool has_letter =
        state_disposition_count(b->s, queue, DISPOSITION_SKIPPED, skip->offset, skip->offset + 1) > 0;
    if ((skip->resets && !may_reset_for_skip(b, skip)) ||
        (!has_letter && !skips_store_letter(b->s, e, queue, skip->offset)))
        return;
    if (skip->resets) {
        reset_for_skip(b, skip);
    } else if (q && skip->offset <= cursor) {
        if (rec)
            lease_table_end(b->s, q, rec);
        else
            q->set.view.cursor++;
        note_progress(b, q);
        finish_batch(b);
    }
}

static void apply_skip(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const skip_command *skip = (const skip_command *)msg;
    struct disposition_queue queue;
    if (!skips_find_queue(s, skip, &queue))
        return;
    struct batch b = begin_batch(s, e, skip->group, skip->topic_uid);
    ENSURE(b.topic);
    if (skip->retry)
        skips_apply_to_retry(s, e, skip, &queue);
    else
        skip_in_queue(&b, e, skip, &queue);
}

const uint8_t *state_lease_outcomes(const struct state *s)
{
    return s->leases.outcomes;
}

const struct table lease_queues_table = {
    .letter = LEASE_QUEUES_LETTER,
    .name = "POP cursors",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_LEASE_STEPS, LEVEL_POP, COMMAND(lease_steps), false, apply_steps},
                 {CMD_LEASE_DEAD_LETTER, LEVEL_POP, COMMAND(lease_dead_letter), true, apply_dead_letter},
                 {CMD_MESSAGE_SKIP, LEVEL_OWED, COMMAND(message_skip), true, apply_skip}},
    .numbers = "42",
    .load = lease_table_load,
    .digest = lease_table_digest,
    .flush = lease_table_flush,
    .release = lease_table_release,
    .drop_topic = lease_table_drop_topic,
    .move_offset = lease_table_move_offset,
};
