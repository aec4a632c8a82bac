/*
 * round.c - see round.h.
 *
 * A round makes passes over the pop's queues. Any read may take several turns of the loop, so nothing from the state is
 * kept across one: leases are copied, and apply finds out if they have changed.
 */
#include "broker/messaging/pop/round.h"

#include <sys/param.h>

#include "broker/messaging/consume/gather.h"
#include "broker/messaging/consume/pop_progress.h"
#include "broker/messaging/consume/rewind.h"
#include "broker/messaging/consume/steps.h"
#include "broker/messaging/consume/young.h"
#include "broker/messaging/pop/builder.h"
#include "broker/messaging/pop/dead_letter.h"
#include "broker/messaging/pop/reconsume_times.h"
#include "broker/messaging/pop/repetition.h"
#include "broker/messaging/pop/retries.h"
#include "broker/messaging/pop/view.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/readers/peer_groups.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define STEPS_MAX    256u  /* With so many steps a round begins no further read. */
#define SCANS_MAX    40u   /* It limits a round's reads of new messages, most of which a filter may drop. */
#define SEARCHED_MAX 1024u /* It limits the leases that search_due looks at in one visit. */

/* ---- leases that are delivered again ---- */

static void retake(struct builder *b, struct buf *body, struct round_message message,
                   const struct lease *lease)
{
    bool is_repeated = b->finds & FIND_REPEATED;
    builder_add_step(b, (struct lease_step){.kind = is_repeated ? LEASE_CHANGE : LEASE_RETAKE,
                                            .offset = lease->offset,
                                            .pop_ms = lease->pop_ms,
                                            .attempt_id = lease->attempt_id + 1});
    b->round.pop_time_ms = MAX(b->round.pop_time_ms, lease->pop_ms + 1);
    struct message m = builder_decode(&message);
    int64_t earlier =
        (int64_t)MAX(m.reconsume_times, 0) + lease->attempt - (is_repeated && lease->attempt > 0);
    pop_set_reconsume_times(body, &m, (int32_t)MIN(earlier, INT32_MAX));
    builder_add_message(b, body, message);
}

/* Returns how often a message of the retry topic was delivered before it came there. Those deliveries count too. */
static int64_t earlier_attempts(const struct builder *b, const struct round_message *message)
{
    return b->round.pop->home ? MAX(builder_decode(message).reconsume_times, 0) : 0;
}

/* A last attempt is delivered alone, or one poison message would turn its whole batch into dead letters. `attempts` are
 * the deliveries so far. */
static bool is_last_attempt(const struct builder *b, int64_t attempts)
{
    return !(b->finds & FIND_REPEATED) && attempts > 0 && attempts + 1 >= b->round.pop->max_attempts;
}

/* Retries may have a FIFO key although their consumer works on a batch in parallel. */
static bool takes_one_per_key(const struct pop *pop)
{
    return pop->is_one_per_key || (pop->home && !pop->fifo);
}

/* Returns where the search of the pop's filter goes on in this queue, or NULL if the filter has expired. The filter
 * belongs to the pop's own topic, so the retry topic's queues have their places after that topic's. */
static uint64_t *search_offset(const struct builder *b)
{
    const struct pop *pop = b->round.pop;
    const struct dispatcher *own = pop->home ? pop->home : b->d;
    const struct topic *t = dispatcher_topic(own);
    struct filter_use *use = t ? filter_set_find(&own->filters->set, pop->filter_id) : NULL;
    return use ? filter_set_search_offset(use, b->queue_id + (pop->home ? t->queue_count : 0)) : NULL;
}

/* Leaves the lease to another consumer, and with it the later ones of its FIFO key. */
static void leave_lease(struct builder *b, uint64_t key)
{
    uint32_t kept = b->leases_read + 1;
    for (uint32_t i = kept; i < b->lease_count; i++)
        if (key == 0 || b->leases[i].key != key)
            b->leases[kept++] = b->leases[i];
    b->lease_count = kept;
    b->has_left_lease = true;
    uint64_t *from = b->is_searching ? search_offset(b) : NULL;
    if (from)
        *from = b->leases[b->leases_read].offset + 1;
}

/* A lease whose message every filter rejects by now, or that retention has deleted, is ended. `message` may be NULL. */
static void settle_lease(struct builder *b, struct buf *body, const struct round_message *message)
{
    const struct lease *lease = &b->leases[b->leases_read];
    if (message && !builder_fits(b, message))
        return;
    enum filter_verdict verdict = message ? builder_judge(b, message) : WANTED_BY_NOBODY;
    int64_t earlier = message ? earlier_attempts(b, message) : 0;
    if (verdict == WANTED_BY_NOBODY) {
        builder_add_step(
            b, (struct lease_step){
                   .kind = LEASE_ACK, .offset = lease->offset, .count = 1, .pop_ms = lease->pop_ms});
    } else if (verdict == WANTED_BY_OTHERS) {
        leave_lease(b, lease->key);
    } else if (!(b->finds & FIND_REPEATED) && earlier > 0 && lease->attempt > 0 &&
               earlier + lease->attempt >= b->round.pop->max_attempts) {
        dead_letter_exhausted(b->d, b->queue_id, lease);
        leave_lease(b, lease->key);
    } else {
        b->is_full = is_last_attempt(b, earlier + lease->attempt);
        if (!b->is_full || b->round.message_count == 0)
            retake(b, body, *message, lease);
    }
}

static void on_leases_read(void *arg, const struct crop *crop)
{
    struct builder *b = arg;
    uint32_t at = 0, length = crop->err == 0 && crop->count > 0 ? crop->body->len : 0;
    for (; crop->err != ERR_CLOSED && !b->is_full && b->leases_read < b->lease_count; b->leases_read++) {
        uint64_t offset = b->leases[b->leases_read].offset;
        if (offset >= crop->next)
            break;
        struct round_message message = {0};
        for (; at < length && (message = builder_message_at(b, crop->body, at)).offset < offset;
             at += message.size)
            continue;
        settle_lease(b, crop->body, at < length && message.offset == offset ? &message : NULL);
    }
    builder_end_read(b, crop);
}

/* Reads the next leases that have consecutive offsets. */
static void read_leases(struct builder *b)
{
    const struct lease *first = &b->leases[b->leases_read];
    uint32_t count = 1;
    while (b->leases_read + count < b->lease_count && first[count].offset == first->offset + count)
        count++;
    builder_start_read(b, first->offset, first->offset + count, count, on_leases_read);
}

static int compare_offsets(const void *a, const void *b)
{
    uint64_t left = ((const struct lease *)a)->offset, right = ((const struct lease *)b)->offset;
    return (left > right) - (left < right);
}

/* Returns true if `later` may be delivered in one batch with `first`, which has the same FIFO key. A redelivered
 * message is joined only by those delivered with it before, so nothing newer passes it. `later` must not spend its
 * last attempt here: a consumer that fails at `first` would turn it into a dead letter unseen. */
static bool may_follow(const struct pop *pop, const struct lease *first, const struct lease *later)
{
    bool is_retry = first->attempt > 0;
    bool is_newer = is_retry ? later->attempt == 0 : first->pop_ms != 0 && later->pop_ms == 0;
    return !takes_one_per_key(pop) && !is_newer && later->attempt + is_retry < pop->max_attempts;
}

static void add_chain(struct builder *b, const struct lease *first)
{
    const struct lease *lease = first;
    do {
        b->leases[b->lease_count++] = *lease;
        lease = lease->key != 0 ? state_lease_next_of_key(lease) : NULL;
    } while (lease && b->lease_count < builder_wanted(b) && may_follow(b->round.pop, first, lease) &&
             !claims_have_lease(&b->d->claims, b->queue_id, lease->offset));
}

static void find_due(struct builder *b, const struct view *view)
{
    const struct pop *pop = b->round.pop;
    const struct lease *due[POP_BULK_MAX];
    uint32_t max = MAX(pop->count_max, POP_MESSAGES_MAX);
    uint32_t count = view->leases ? view_due(pop, view, pop_progress_time(b->f), due, max) : 0;
    for (uint32_t i = 0; i < count; i++) {
        if (due[i]->attempt >= pop->max_attempts) {
            dead_letter_exhausted(b->d, b->queue_id, due[i]);
            b->has_claimed |= claims_have_lease(&b->d->claims, b->queue_id, due[i]->offset);
        } else if (b->lease_count < builder_wanted(b)) {
            add_chain(b, due[i]);
        }
    }
    qsort(b->leases, b->lease_count, sizeof b->leases[0], compare_offsets);
}

/* Leases for another member's filter can fill find_due's list indefinitely. A pop that finds only those scans all
 * leases round-robin, SEARCHED_MAX per visit. */
static void search_due(struct builder *b, const struct topic *t)
{
    b->is_searching = true;
    b->lease_count = b->leases_read = 0;
    uint64_t *from = search_offset(b), now_ms = pop_progress_time(b->f);
    if (!from)
        return;
    struct view view = view_of(b->round.pop, t, b->queue_id);
    const struct lease *lease = state_lease_from(view.leases, MAX(*from, view.min));
    for (uint32_t i = 0; lease && i < SEARCHED_MAX && b->lease_count < POP_MESSAGES_MAX;
         i++, lease = state_lease_from(view.leases, lease->offset + 1)) {
        if (!state_lease_is_due(lease, now_ms) ||
            (b->round.pop->home && !retries_may_own(b->round.pop, lease)) ||
            claims_have_lease(&b->d->claims, b->queue_id, lease->offset))
            continue;
        if (lease->attempt >= b->round.pop->max_attempts)
            dead_letter_exhausted(b->d, b->queue_id, lease);
        else
            b->leases[b->lease_count++] = *lease;
    }
    if (b->lease_count == 0)
        *from = lease ? lease->offset : 0;
}

static bool needs_search(const struct builder *b)
{
    return (b->finds & FIND_DUE) && b->has_left_lease && !b->is_searching &&
           b->round.message_count == b->earlier_messages;
}

/* Returns true if a lower priority might overtake due leases that find_due has not listed. After a visit that has
 * claimed nothing, or has had to search, it would only list the same again. */
static bool has_more_due(const struct builder *b, const struct topic *t)
{
    if (!b->by_priority || !(b->finds & FIND_DUE) || !b->has_claimed || b->is_searching)
        return false;
    struct view view = view_of(b->round.pop, t, b->queue_id);
    const struct lease *due;
    return view_due(b->round.pop, &view, pop_progress_time(b->f), &due, 1) > 0;
}

/* A queue's offsets must ascend in a response, because Java's batch ack counts them from the first. */
static void come_back_for_due(struct builder *b)
{
    if (b->round.message_count > b->earlier_messages)
        b->is_full = true;
    else
        builder_visit_again(b);
}

/* ---- new messages ---- */

/* Returns true if this round has deferred a message of the FIFO key. */
static bool is_key_left(const struct builder *b, uint64_t key)
{
    for (const struct lease_step *step = b->round.steps; step < b->round.steps + b->round.step_count; step++)
        if (step->kind == LEASE_DEFER && step->key == key && step->queue_id == b->queue_id)
            return true;
    return false;
}

/* Returns true if a new message with this FIFO key must wait behind another, and cannot join it in this batch. */
static bool is_key_busy(const struct builder *b, const struct lease_queue *leases, uint64_t key)
{
    const struct round *r = &b->round;
    if (b->matching && is_key_left(b, key))
        return true;
    for (uint32_t i = 0; i < r->message_count; i++)
        if (r->messages[i].key == key && r->messages[i].queue_id == b->queue_id)
            return takes_one_per_key(r->pop);
    return state_lease_last_of_key(leases, key) || claims_have_key(&b->d->claims, b->queue_id, key);
}

static uint64_t key_of(const struct pop *pop, const struct round_message *message)
{
    if (!pop->fifo && !pop->home)
        return 0;
    struct message m = builder_decode(message);
    return pop->home ? retries_key(pop, &m) : lease_key(message_property(m.properties, PROP_SHARDING_KEY));
}

static void take_new(struct builder *b, const struct topic *t, const struct crop *crop)
{
    const struct lease_queue *leases = state_lease_queue(b->f->state, b->d->group, t, b->queue_id);
    uint64_t cursor = b->scan_from;
    for (uint32_t i = 0, at = 0; i < crop->count; i++) {
        struct round_message message = builder_message_at(b, crop->body, at);
        if (!builder_fits(b, &message))
            return;
        at += message.size;
        enum filter_verdict verdict = builder_judge(b, &message);
        if (verdict == WANTED_BY_NOBODY) {
            builder_add_run(b, LEASE_SKIP, cursor, message.offset + 1, 0);
            cursor = message.offset + 1;
            continue;
        }
        message.key = key_of(b->round.pop, &message);
        bool is_deferred =
            verdict == WANTED_BY_OTHERS || (message.key != 0 && is_key_busy(b, leases, message.key));
        b->is_full = !is_deferred && is_last_attempt(b, earlier_attempts(b, &message));
        if (b->is_full && b->round.message_count > 0)
            return;
        builder_add_run(b, LEASE_SKIP, cursor, message.offset, 0);
        cursor = message.offset + 1;
        builder_add_run(b, is_deferred ? LEASE_DEFER : LEASE_TAKE, message.offset, cursor, message.key);
        if (!is_deferred)
            builder_add_message(b, crop->body, message);
        if (b->is_full)
            return;
    }
    builder_add_run(b, LEASE_SKIP, cursor, crop->next, 0);
    /* If a message of the average size would not fit, another read would probably be wasted. */
    const struct round *r = &b->round;
    b->is_full = r->message_count > 0 && (int64_t)r->message_bytes + r->message_bytes / r->message_count >
                                             b->f->settings->pull_bytes_max;
}

static void on_new_read(void *arg, const struct crop *crop)
{
    struct builder *b = arg;
    const struct topic *t = crop->err == ERR_CLOSED ? NULL : dispatcher_topic(b->d);
    if (t)
        take_new(b, t, crop);
    if (t && crop->err == ERR_AGAIN)
        builder_read_ahead(b, t, crop->next);
    if (b->round.pop->kind == POP_PEEK && crop->err != ERR_AGAIN) /* A peek moves no cursor to go on from. */
        b->finds = 0;
    builder_end_read(b, crop);
}

static void read_new(struct builder *b, const struct topic *t)
{
    struct view view = view_of(b->round.pop, t, b->queue_id);
    struct row_name missing;
    uint64_t end, from = view.cursor;
    if (b->round.pop->kind == POP_PEEK) {
        from = MAX(from, view.min);
        view.room = POP_MESSAGES_MAX;
    }
    if (from < view.min) { /* The queue has been trimmed since the visit began. */
        builder_visit_again(b);
        return;
    }
    int rc = view_end(b->round.pop, &view, &end, &missing);
    if (rc == ERR_AGAIN) {
        b->scans++;
        builder_load_rows(b, missing);
    } else if (rc == 0 && end > from) {
        b->scans++;
        builder_start_read(b, from, end, MIN(builder_wanted(b), view.room), on_new_read);
    } else {
        b->finds = 0;
    }
}

/* ---- queues ---- */

/* As for a pull consumer, a young queue is read from its beginning: its first messages may precede the first pop.
 * Returns false if the index row *offset must be loaded first. */
static bool find_start(const struct builder *b, const struct view *view, uint64_t *offset)
{
    const struct dispatcher *d = b->d;
    const struct topic *t = dispatcher_topic(d);
    int rc = 0;
    if (gather_offset(b->pops->gather, d->group, d->topic, b->queue_id, offset) != 0) {
        /* Its messages would follow newer ones of their keys. */
        bool is_retired = t->resize && b->queue_id >= topic_queues(t);
        if (is_retired)
            rc = ERR_NOT_FOUND;
        else if (!b->round.pop->from_first && !str_starts(d->topic, RETRY_PREFIX) &&
                 !state_awaits_peer_group(b->f->state, t))
            rc = view->min == 0 ? young_check_queue(b->f, d->topic, b->queue_id) : ERR_NOT_FOUND;
        *offset = rc == ERR_NOT_FOUND ? view->max : view->min;
        if (rc == ERR_NOT_FOUND && !is_retired)
            rc = rewind_group_start(b->f, b->pops->gather,
                                    &(struct offset_name){d->group, d->topic, b->queue_id}, offset);
    }
    if (rc != ERR_AGAIN)
        *offset = MIN(MAX(*offset, view->min), view->max);
    return rc != ERR_AGAIN;
}

/* Starts the group in the queue, or moves it past what retention has deleted. Returns false as find_start does. */
static bool prepare_queue(struct builder *b, const struct view *view, uint64_t *offset)
{
    if (!view->is_started) {
        if (!find_start(b, view, offset))
            return false;
        builder_add_step(b, (struct lease_step){.kind = LEASE_START, .offset = *offset});
    } else if (view->is_trimmed) {
        metric_add(&b->f->counters->pulls_too_late, 1);
        LOG_WARN_EVERY(10000, "a POP group skips deleted messages", "group=%s topic=%s queue=%u to=%llu",
                       b->d->group.p, b->d->topic.p, b->queue_id, (unsigned long long)view->min);
        /* Apply ignores the count. It keeps the claimed cursor in place if only leases are dropped. */
        uint64_t kept = view->cursor > view->min ? view->cursor - view->min : 0;
        builder_add_step(
            b, (struct lease_step){.kind = LEASE_DROP, .offset = view->min, .count = (uint32_t)kept});
    }
    builder_claim_steps(b);
    return true;
}

/* Returns false if there is no further queue to visit. */
static bool visit_next_queue(struct builder *b, const struct topic *t)
{
    uint32_t count = b->queues.count, pass = b->visits / count, place = b->visits % count;
    if (pass == b->pass_count)
        return false;
    if (b->passes[0] == FIND_REPEATED && pass == 1 && place == 0 && b->round.message_count > 0)
        return false;
    b->visits++;
    b->queue_id =
        queue_list_at(b->queues, b->by_priority ? count - 1 - place : (b->rotation + place) % count);
    b->finds = b->passes[pass];
    b->lease_count = b->leases_read = 0;
    b->has_left_lease = b->is_searching = b->has_claimed = false;
    b->earlier_messages = b->round.message_count;
    if (b->round.pop->kind == POP_PEEK)
        return true;
    struct view view = view_of(b->round.pop, t, b->queue_id);
    if (view.leases)
        b->round.pop_time_ms = MAX(b->round.pop_time_ms, view.leases->min_pop_ms);
    uint64_t start;
    if (!prepare_queue(b, &view, &start)) {
        builder_visit_again(b);
        builder_load_rows(b, (struct row_name){b->queue_id, start});
        return true;
    }
    if (b->finds & FIND_REPEATED)
        b->lease_count =
            repetition_find(b->round.pop, &view, b->leases, builder_wanted(b), &b->is_repetition);
    if (b->finds & FIND_DUE)
        find_due(b, &view);
    return true;
}

/* Does the next piece of work. Returns false if the round is complete. */
static bool advance(struct builder *b)
{
    const struct topic *t = gate_role(b->f->gate)->serving ? dispatcher_topic(b->d) : NULL;
    if (!t || b->is_full || builder_wanted(b) == 0 || b->round.step_count >= STEPS_MAX ||
        b->scans >= SCANS_MAX)
        return false;
    if (b->leases_read < b->lease_count)
        read_leases(b);
    else if (needs_search(b))
        search_due(b, t);
    else if (has_more_due(b, t))
        come_back_for_due(b);
    else if (b->finds & FIND_NEW)
        read_new(b, t);
    else
        return visit_next_queue(b, t);
    return true;
}

static uint64_t count_remaining(const struct builder *b, const struct topic *t)
{
    const struct pop *pop = b->round.pop;
    uint64_t remaining = 0, now_ms = pop_progress_time(b->f);
    for (uint32_t i = 0; i < b->queues.count; i++) {
        const struct lease *due;
        struct view view = view_of(pop, t, queue_list_at(b->queues, i));
        remaining +=
            view.max - MIN(MAX(view.cursor, view.min), view.max) + view_due(pop, &view, now_ms, &due, 1);
    }
    return remaining;
}

/* All messages of a response have one pop time, which is known only now. */
static void complete(struct builder *b)
{
    struct round *r = &b->round;
    r->pop_time_ms = MAX(r->pop_time_ms, clock_wall_ms());
    for (uint32_t i = 0; i < r->step_count; i++) {
        struct lease_step *step = &r->steps[i];
        if (step->kind == LEASE_TAKE)
            step->pop_ms = r->pop_time_ms;
        else if (step->kind == LEASE_RETAKE || step->kind == LEASE_CHANGE)
            step->new_pop_ms = r->pop_time_ms;
        else
            continue;
        step->invisible_ms = r->pop->invisible_ms + STEPS_GRACE_MS;
        if (step->kind != LEASE_CHANGE) /* A repetition is counted in its lease's id. */
            step->attempt_id = r->pop->attempt_id;
    }
    const struct topic *t = b->f->stopped ? NULL : dispatcher_topic(b->d);
    r->remaining = t && r->message_count > 0 ? count_remaining(b, t) : 0;
    if (t && b->is_repetition)
        repetition_release_rest(r->pop, t);
    matching_free(b->matching);
    b->done(r);
}

static void run(struct builder *b)
{
    b->is_running = true;
    while (!b->is_waiting && advance(b))
        continue;
    b->is_running = false;
    if (!b->is_waiting)
        complete(b);
}

static void plan_passes(struct builder *b)
{
    const struct pop *pop = b->round.pop;
    if (pop->kind == POP_PEEK) {
        b->passes[b->pass_count++] = FIND_NEW;
        return;
    }
    if (pop->attempt_id != 0 && !pop->has_waited)
        b->passes[b->pass_count++] = FIND_REPEATED;
    /* By priority the first pass finds nothing, but starts the group in the low queues, too. */
    b->passes[b->pass_count++] = b->by_priority ? 0 : FIND_DUE;
    b->passes[b->pass_count++] = b->by_priority ? FIND_DUE | FIND_NEW : FIND_NEW;
}

void round_start(struct pop *pop, bool by_priority, void (*done)(struct round *round))
{
    struct builder *b = mem_new(1, sizeof *b + MAX(pop->count_max, POP_MESSAGES_MAX) * sizeof b->leases[0]);
    b->round.messages = mem_resize(NULL, pop->count_max, sizeof *b->round.messages);
    b->round.buffers = (struct buf **)mem_resize(NULL, pop->count_max, sizeof(struct buf *));
    b->round.pop = pop;
    b->d = pop->dispatcher;
    b->f = b->d->pops->f;
    b->pops = b->d->pops;
    b->run = run;
    b->done = done;
    b->by_priority = by_priority;
    const struct filter_set *filters = &(pop->home ? pop->home : b->d)->filters->set;
    if (pop->kind == POP_TAKE)
        b->matching = matching_of_set(b->f, pending_client(pop->request), pop->filter, filters);
    b->queues = view_queues(pop, dispatcher_topic(b->d));
    b->rotation = b->d->rotation++ % QUEUES_MAX;
    plan_passes(b);
    run(b);
}

void round_free(struct round *round)
{
    for (uint32_t i = 0; i < round->buffer_count; i++)
        buf_unref(round->buffers[i]);
    free((void *)round->buffers);
    free(round->messages);
    free(round->steps);
    free(round);
}
