/* pop.c - checks pops, and serves the ready dispatchers once in a turn of the loop; see pop.h. */
#include "broker/messaging/pop/pop.h"

#include <sys/param.h>

#include "broker/messaging/consume/group_progress.h"
#include "broker/messaging/consume/pop_progress.h"
#include "broker/messaging/consume/retired.h"
#include "broker/messaging/consume/steps.h"
#include "broker/messaging/groups/policy.h"
#include "broker/messaging/pop/delivery.h"
#include "broker/messaging/pop/retries.h"
#include "broker/messaging/pop/view.h"
#include "broker/messaging/stats/pulls.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/start_tracker.h"
#include "broker/pipeline/clients/subscription_query.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/dev/first_use.h"
#include "broker/pipeline/filter/filters.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/base/attempt_id.h"
#include "broker/state/light/config.h"
#include "broker/state/tables/drains.h"
#include "broker/state/tables/request_modes.h"
#include "broker/storage/retention/reader_tracker.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/rng.h"
#include "common/protocol/codes.h"
#include "common/protocol/topic_config.h"

#define ROUND_BYTES_MAX (64u << 20) /* It limits the messages that were read for pops and await a commit. */
#define OVERDUE_MS \
    50u /* A queue's overdue lease hides its later ones from the timer, which then runs so often. */
#define IDLE_SLOTS 64u
/* Java's consumer pops again while it holds no more than its threshold. */
#define JAVA_HELD_MAX (JAVA_POP_THRESHOLD + POP_MESSAGES_MAX)

/* Returns false, and refuses the request, if the group may not read this queue. The group and topic may be NULL. */
static bool is_allowed(const struct front *f, const struct reply_to *to, const struct group *group,
                       const struct topic *t, struct str topic, uint32_t queue_id)
{
    const struct drain *drain = group && t ? state_drain_of(f->state, str_of(group->name), t->uid) : NULL;
    if (!t)
        reply_code(to, RC_TOPIC_NOT_EXIST, "topic %.*s does not exist", (int)topic.len, topic.p);
    else if (!group)
        reply_code(to, RC_SUBSCRIPTION_GROUP_NOT_EXIST, "the consumer group has been deleted");
    else if (!group->consume_enable)
        reply_code(to, RC_NO_PERMISSION, "group %s may not consume (consumeEnable)", group->name);
    else if (!((uint32_t)f->settings->broker_permission & t->perm & PERM_READ))
        reply_code(to, RC_NO_PERMISSION, "topic %s is not readable", t->name);
    else if (state_banned(f->state, str_of(group->name), t))
        reply_code(to, RC_NO_PERMISSION, "group %s is forbidden to read topic %s", group->name, t->name);
    else if (drain)
        reply_code(to, RC_NO_PERMISSION, "topic %s is relayed into %s for group %s", t->name, drain->target,
                   group->name);
    else if (queue_id != POP_ANY_QUEUE && queue_id >= t->read_queues)
        reply_code(to, RC_INVALID_PARAMETER, "queue %u of topic %s does not exist (%u queues)", queue_id,
                   t->name, t->read_queues);
    else
        return true;
    return false;
}

/* ---- serving ---- */

static bool is_still_allowed(const struct pop *pop)
{
    const struct dispatcher *d = pop->home ? pop->home : pop->dispatcher;
    const struct front *f = d->pops->f;
    return is_allowed(f, &pop->request->reply, state_group(f->state, d->group), dispatcher_topic(d), d->topic,
                      pop->queue_id);
}

/* Pops of one dispatcher that have the same key are all allowed, and all find work, or none. It is never 0. */
static uint64_t work_key(const struct pop *pop)
{
    return (uint64_t)pop->queue_id << 32 | (pop_class(pop) + 1);
}

/* Returns a bit for each class that has waiting pops. */
static uint32_t waiting_classes(const struct dispatcher *d)
{
    uint32_t classes = 0;
    for (uint32_t i = 0; i < POP_CLASSES; i++)
        if (d->waiting_in_class[i] > 0)
            classes |= 1u << i;
    return classes;
}

static bool has_work(const struct pop *pop, uint64_t time_ms)
{
    return view_has_work(pop, dispatcher_topic(pop->dispatcher), time_ms) ||
           retries_find_work(pop->dispatcher);
}

/* Returns the oldest waiting pop that has something to do, which no longer waits then; or NULL. */
static struct pop *take_waiting(struct dispatcher *d)
{
    uint64_t idle[IDLE_SLOTS] = {0};       /* keys that have found nothing, by queue id */
    uint32_t classes = waiting_classes(d); /* those that may still find something */
    d->checked_ms = pop_progress_time(d->pops->f);
    if (classes)
        dispatcher_watch(d);
    for (struct pop *pop = TAILQ_FIRST(&d->waiting), *next; pop && classes; pop = next) {
        next = TAILQ_NEXT(pop, link);
        uint32_t class_bit = 1u << pop_class(pop);
        if (!(classes & class_bit) || idle[pop->queue_id % IDLE_SLOTS] == work_key(pop))
            continue;
        if (!is_still_allowed(pop)) {
            dispatcher_unpark(pop);
            dispatcher_end(pop);
        } else if (has_work(pop, d->checked_ms)) {
            dispatcher_unpark(pop);
            return pop;
        } else if (pop->queue_id == POP_ANY_QUEUE) {
            classes &= ~class_bit;
        } else {
            idle[pop->queue_id % IDLE_SLOTS] = work_key(pop);
        }
    }
    d->has_news = false;
    return NULL;
}

/* Sets the timer to the earliest expiry of a lease. */
static void await_expiry(struct dispatcher *d)
{
    const struct front *f = d->pops->f;
    const struct topic *t = dispatcher_topic(d);
    uint64_t now_ms = pop_progress_time(f), wake_ms = d->checked_ms + POP_RECHECK_MS;
    uint32_t count = t ? retired_queues_to_pop(f->state, d->group, t) : 0;
    for (uint32_t id = 0; id < count; id++) {
        uint64_t due_ms = state_lease_next_due_ms(state_lease_queue(f->state, d->group, t, id));
        wake_ms = MIN(wake_ms, due_ms > d->checked_ms ? due_ms : d->checked_ms + OVERDUE_MS);
    }
    timer_start(&d->timer, wake_ms > now_ms ? (uint32_t)MIN(wake_ms - now_ms, POP_RECHECK_MS) : 0);
}

/* The group and the topic must exist. Their JSON is parsed again only after their tables have changed. */
static void update_policy(struct dispatcher *d)
{
    const struct state *state = d->pops->f->state;
    uint64_t version = 1 + state_topics_version(state).counter + state_groups_version(state).counter;
    if (d->policy_version == version)
        return;
    const struct group *group = state_group(state, d->group);
    d->policy_version = version;
    d->priority_percent = policy_priority_percent(group, dispatcher_topic(d));
    d->is_ordered = policy_is_ordered(group);
    d->is_fifo_topic = policy_is_fifo(dispatcher_topic(d));
    d->is_marked_ordered = first_use_keeps_order(d->pops->f, dispatcher_topic(d));
}

static bool goes_by_priority(const struct pop *pop)
{
    struct dispatcher *d = pop->dispatcher;
    update_policy(d);
    return !pop->fifo && d->priority_percent > 0 && rng_below(d->pops->rng, 100) < d->priority_percent;
}

static void on_round_built(struct round *round)
{
    struct dispatcher *d = round->pop->dispatcher;
    d->is_building = false;
    d->is_behind = round->remaining > 0;
    if (round->step_count == 0 && round->pop->was_woken)
        dispatcher_back_off(d, round->pop->filter_id);
    round->pop->was_woken = false;
    delivery_start(round);
    dispatcher_schedule(d);
}

/* A pop that finds nothing here goes on in its own topic, so only the round there decides whether to back off. */
static void on_retries_built(struct round *round)
{
    struct dispatcher *d = round->pop->dispatcher;
    d->is_building = false;
    if (round->message_count > 0) /* There may be more for the pops that wait. */
        dispatcher_wake(round->pop->home);
    delivery_start(round);
    dispatcher_schedule(d);
}

/* Makes a pop FIFO if its topic demands that. The topic may have changed while the pop waited. */
static void follow_topic_order(struct pop *pop)
{
    struct dispatcher *d = pop->dispatcher;
    if (pop->fifo || pop->kind == POP_PEEK)
        return;
    update_policy(d);
    if (d->is_fifo_topic || (d->is_marked_ordered && pop->leaves_order_open)) {
        pop->fifo = pop->is_order_imposed = pop->is_one_per_key = true;
        pop->count_max = MIN(pop->count_max, POP_MESSAGES_MAX);
    }
}

/* Java's consumer has one pop in flight, so it gets one batch for each commit. A larger batch must not make it hold
 * more than its own flow control allows: behind a slow listener, their leases would expire. */
static uint32_t grown_count(const struct pop *pop)
{
    const struct dispatcher *d = pop->dispatcher;
    if (pop->fifo || !d->is_behind ||
        !subscription_query_takes_large_pulls(d->pops->subscription_queries, pop->request, d->group))
        return POP_MESSAGES_MAX;
    uint64_t room = JAVA_HELD_MAX - MIN(JAVA_HELD_MAX, view_held(d));
    return (uint32_t)MIN(MAX(room, POP_MESSAGES_MAX), JAVA_HELD_MAX / 2);
}

/* Retries come before the messages of the topic itself. */
static void start_round(struct pop *pop)
{
    struct dispatcher *d = pop->dispatcher;
    if (pop->home && !dispatcher_topic(d)) {
        dispatcher_leave_retries(pop, false);
        return;
    }
    if (pop->home) {
        d->is_building = true;
        round_start(pop, false, on_retries_built);
        return;
    }
    follow_topic_order(pop);
    const struct topic *retries =
        pop->kind == POP_TAKE && !pop->has_visited_retries ? retries_to_visit(pop) : NULL;
    if (retries) {
        dispatcher_visit_retries(pop, retries);
        return;
    }
    if (pop->filter)
        dispatcher_watch(d);
    if (pop->may_grow)
        pop->count_max = grown_count(pop);
    d->is_building = true;
    round_start(pop, goes_by_priority(pop), on_round_built);
}

static void serve_pop(struct pop *pop)
{
    struct dispatcher *d = pop->dispatcher;
    const struct front *f = d->pops->f;
    const struct client_handle *client = &pop->request->handle;
    if (!gate_role(f->gate)->serving) {
        dispatcher_give_back(pop);
    } else if ((client->id != 0 && !client_handle_is_open(client)) || !is_still_allowed(pop) ||
               !admission_allows_still(f->admission, pop->request)) {
        dispatcher_end(pop);
    } else if (pop->held.has_left) {
        dispatcher_answer(pop, (struct pop_result){.status = POP_NOTHING});
    } else if (pop->kind != POP_NOTIFY) {
        start_round(pop);
    } else if (has_work(pop, pop_progress_time(f))) {
        dispatcher_answer(pop, (struct pop_result){.status = POP_FOUND});
    } else {
        dispatcher_park(pop);
    }
}

/* Serves one pop, and schedules the dispatcher again unless there was none. */
static void serve(struct dispatcher *d)
{
    const struct front *f = d->pops->f;
    bool leads = gate_role(f->gate)->serving;
    uint64_t max_bytes = MIN(ROUND_BYTES_MAX, (uint64_t)f->settings->reads_max_bytes);
    if (d->pops->round_bytes > max_bytes || (leads && !gate_can_write(f->gate)))
        dispatcher_pause(d);
    if (d->is_paused || d->is_building)
        return;
    bool may_wake = leads && !d->is_backing_off;
    struct pop *pop = may_wake && d->has_news ? take_waiting(d) : NULL;
    if (pop) {
        pop->was_woken = true;
    } else if ((pop = TAILQ_FIRST(&d->arrived))) {
        TAILQ_REMOVE(&d->arrived, pop, link);
    } else {
        if (may_wake && !TAILQ_EMPTY(&d->waiting))
            await_expiry(d);
        return;
    }
    serve_pop(pop);
    dispatcher_schedule(d);
}

static void on_turn(void *arg)
{
    struct pops *pops = arg;
    uint64_t until_us = clock_mono_us() + PIECES_TURN_US;
    while (!TAILQ_EMPTY(&pops->ready) && clock_mono_us() < until_us)
        serve(dispatchers_take_ready(pops));
    steps_flush_if_urgent(pops->steps);
    pops->is_scheduled = !TAILQ_EMPTY(&pops->ready);
    if (pops->is_scheduled)
        timer_start(&pops->turn, 0);
}

/* ---- requests ---- */

static uint32_t queue_of(const struct pop_request *request)
{
    return request->queue_id < 0 ? POP_ANY_QUEUE : (uint32_t)request->queue_id;
}

/* Returns the group, or NULL if the request was refused or starts over. */
static const struct group *admit(struct request *req, const struct pop_request *request)
{
    const struct front *f = req->context;
    const struct topic *t = state_topic(f->state, request->topic);
    const struct group *group = t ? front_find_group(f, req, request->group) : NULL;
    if (t && !group)
        return NULL;
    return is_allowed(f, &req->reply, group, t, request->topic, queue_of(request)) ? group : NULL;
}

/* Returns false, and refuses the request, if its sender has taken a lite group for an ordinary one. */
static bool fits_group(const struct request *req, const struct pop_request *request)
{
    const struct front *f = req->context;
    const struct group *group = request->refuses_lite_group ? state_group(f->state, request->group) : NULL;
    if (!group || !lite_group_config(group).topic[0])
        return true;
    reply_code(&req->reply, RC_ILLEGAL_OPERATION, "group %s consumes lite topics", group->name);
    return false;
}

static bool are_numbers_valid(const struct request *req, const struct pop_request *request)
{
    uint32_t limit = request->is_bulk ? POP_BULK_MAX : POP_MESSAGES_MAX;
    if (request->kind != POP_NOTIFY && (request->count_max < 1 || request->count_max > limit))
        reply_code(&req->reply, RC_INVALID_PARAMETER, "%s is %lld, and must be from 1 to %u",
                   request->is_bulk ? FIELD_BULK_COUNT : "maxMsgNums", (long long)request->count_max, limit);
    else if (request->kind == POP_TAKE &&
             (request->invisible_ms < 0 || request->invisible_ms > POP_INVISIBLE_MAX_MS))
        reply_code(&req->reply, RC_INVALID_PARAMETER, "invisibleTime is %lld, and must be from 0 to %u ms",
                   (long long)request->invisible_ms, POP_INVISIBLE_MAX_MS);
    else
        return true;
    return false;
}

static struct str client_of(const struct pending *p, const struct pop_request *request)
{
    const struct front *f = p->context;
    if (request->client_id.len > 0)
        return request->client_id;
    return str_of(p->relayed_here ? p->client_id : clients_id_of(f->clients, p->handle.id));
}

static struct pop *pop_new(struct pops *pops, const struct request *req, const struct pop_request *request,
                           const struct group *group, struct filter *filter)
{
    const struct front *f = req->context;
    int64_t attempts =
        request->max_attempts > 0 ? request->max_attempts : (int64_t)group->retry_max_times + 1;
    uint64_t poll_ms = (uint64_t)MIN(MAX(request->poll_ms, 0), HOLD_LONGEST_MS);
    struct dispatcher *d = dispatcher_get(pops, request->group, state_topic(f->state, request->topic));
    update_policy(d);
    bool fifo = request->kind != POP_PEEK &&
                (request->order == POP_ORDER_OF_GROUP ? d->is_ordered : request->order == POP_FIFO);
    struct pop *pop = mem_new(1, sizeof *pop);
    *pop = (struct pop){
        .held = {.until_ms = loop_now_ms(f->loop) + poll_ms,
                 .handle = req->handle,
                 .bytes = sizeof *pop + sizeof(struct pending) + filter_size(filter) + req->frame.len},
        .dispatcher = d,
        .request = gate_keep(req),
        .done = request->done,
        .filter = filter,
        .kind = request->kind,
        .queue_id = queue_of(request),
        .count_max = (uint32_t)MIN(request->count_max, fifo ? POP_MESSAGES_MAX : POP_BULK_MAX),
        .invisible_ms = (uint32_t)request->invisible_ms,
        .max_attempts = (uint32_t)MIN(MAX(attempts, 1), INT32_MAX),
        .client_retry_limit = request->client_retry_limit,
        .attempt_id = attempt_id_of(request->attempt_id),
        .fifo = fifo,
        .may_grow = request->may_grow,
        .is_one_per_key = request->is_one_per_key,
        .leaves_order_open = request->kind == POP_TAKE && request->order == POP_ORDER_OF_GROUP,
        .from_first = request->from_first};
    follow_topic_order(pop);
    if (request->kind == POP_TAKE) {
        struct str client_id = client_of(pop->request, request);
        /* Its connection may have had no heartbeat, and reports would then name only an address. */
        if (request->client_id.len > 0 && !pop->request->client_id)
            pop->request->client_id = mem_copy(client_id.p, client_id.len);
        pop->filter_id = group_filters_note(d->filters, filter, request->expression, client_id, false);
        hold_note_member(pops->hold, &pop->held,
                         (struct hold_member){d->group, client_id, pending_client(pop->request)});
    }
    d->users++;
    pops->count++;
    pops->bytes += pop->held.bytes;
    return pop;
}

/* A group's first pop fixes where it begins, so its start must be known by then. Returns true if the request has been
 * taken over. */
static bool waits_for_start(struct pops *pops, const struct request *req, const struct pop_request *request)
{
    const struct state *state = pops->f->state;
    const struct topic *t = state_topic(state, request->topic);
    reader_tracker_on_topic(pops->reader_tracker, request->group, t, STR(""));
    return request->kind == POP_TAKE && !request->from_first &&
           !state_has_offsets(state, request->group, t) &&
           start_tracker_holds(reader_tracker_starts(pops->reader_tracker), req,
                               &(struct reader_id){t->uid, STR(""), request->group, STR("")});
}

void pop_start(struct pops *pops, struct request *req, const struct pop_request *request)
{
    const struct front *f = req->context;
    const struct group *group =
        fits_group(req, request) && are_numbers_valid(req, request) ? admit(req, request) : NULL;
    if (!group)
        return;
    struct filter *filter = NULL;
    struct err err;
    int32_t code = request->expression.len == 0 ? 0
                                                : filters_get(pops->filters, request->expression_type,
                                                              request->expression, &filter, &err);
    if (code != 0) {
        reply_code(&req->reply, code, "%s", err.text);
        return;
    }
    if (request->kind != POP_PEEK && waits_for_start(pops, req, request)) {
        filter_free(filter);
        return;
    }
    metric_add(&f->counters->pulls, request->kind == POP_TAKE);
    struct pop *pop = pop_new(pops, req, request, group, filter);
    if (request->kind == POP_TAKE && !clients_group(f->clients, CLIENT_CONSUMER, request->group))
        pulls_on_unannounced_pop(pops->pulls, request->group, pop->dispatcher->topic_uid,
                                 loop_now_ms(f->loop));
    if (pops->count > POPS_MAX || pops->bytes > HOLD_MAX_BYTES)
        dispatcher_answer(pop, (struct pop_result){.status = POP_TOO_MANY_WAIT});
    else
        dispatcher_enqueue(pop);
}

bool pop_count_waiting(struct pops *pops, struct request *req, const struct pop_request *request,
                       uint32_t *count)
{
    const struct front *f = req->context;
    if (!admit(req, request))
        return false;
    const struct dispatcher *d =
        dispatcher_find(pops, request->group, state_topic(f->state, request->topic)->uid);
    *count = 0;
    for (const struct pop *pop = d ? TAILQ_FIRST(&d->waiting) : NULL; pop; pop = TAILQ_NEXT(pop, link))
        *count += pop->kind == POP_TAKE && pop->queue_id == queue_of(request);
    return true;
}

bool pop_is_used_by(const struct front *f, const struct pop_subscription *s)
{
    const struct topic *t = state_topic(f->state, s->topic);
    const struct request_mode *mode = t ? state_request_mode(f->state, s->group, t) : NULL;
    return t && (s->is_pop_consumer || (mode && mode->pop));
}

void pop_note_subscription(struct pops *pops, const struct pop_subscription *s)
{
    const struct front *f = pops->f;
    const struct topic *t = group_filters_are_recorded(f) ? state_topic(f->state, s->topic) : NULL;
    if (!t || !front_may_use_group(f, s->group))
        return;
    if (!pop_is_used_by(f, s)) {
        (void)group_filters_if_differing(pops->group_progress->filter_sets, s->group, t);
        return;
    }
    struct group_filters *filters = group_filters_get(pops->group_progress->filter_sets, s->group, t->uid);
    /* A repeated subscription may be older than the filter of the member's pops, as in gRPC's stored settings. */
    if (s->is_repeated && group_filters_have_member(filters, s->client_id))
        return;
    struct filter *filter = NULL;
    struct err err;
    if (s->expression.len == 0 ||
        filters_get(pops->filters, s->expression_type, s->expression, &filter, &err) == 0)
        group_filters_note(filters, filter, s->expression, s->client_id, true);
    filter_free(filter);
}

/* ---- life ---- */

struct pops *pops_new(const struct front *f, struct flows *flows, struct pulls *pulls, struct recent *recent,
                      struct hold *hold, struct filters *filters, struct rng *rng, struct gather *gather,
                      const struct group_progress *group_progress, struct reader_tracker *reader_tracker,
                      struct subscription_queries *subscription_queries)
{
    struct pops *pops = mem_new(1, sizeof *pops);
    pops->f = f;
    pops->flows = flows;
    pops->pulls = pulls;
    pops->recent = recent;
    pops->hold = hold;
    pops->filters = filters;
    pops->rng = rng;
    pops->gather = gather;
    pops->group_progress = group_progress;
    pops->reader_tracker = reader_tracker;
    pops->subscription_queries = subscription_queries;
    pops->steps = steps_new(f);
    TAILQ_INIT(&pops->ready);
    timer_init(&pops->turn, f->loop, on_turn, pops);
    return pops;
}

static void give_back_arrived(struct dispatcher *d)
{
    for (struct pop *pop = TAILQ_FIRST(&d->arrived), *next; pop; pop = next) {
        next = TAILQ_NEXT(pop, link);
        dispatcher_give_back(pop);
    }
    TAILQ_INIT(&d->arrived);
}

void pops_stop(struct pops *pops)
{
    steps_flush(pops->steps);
    dispatchers_visit(pops, give_back_arrived);
}

void pops_free(struct pops *pops)
{
    steps_free(pops->steps);
    dispatchers_visit(pops, dispatcher_free);
    timer_release(&pops->turn);
    pool_release(&pops->single_acks);
    free(pops);
}

static void on_static_progress(void *self, const struct front_event *e)
{
    dispatchers_wake_topic(self, e->topic_uid);
}

static void on_stopped(void *self, const struct front_event *)
{
    pops_stop(self);
}

static void on_free(void *self, const struct front_event *)
{
    pops_free(self);
}

const struct module pops_module = {{
    [EVENT_STATIC_PROGRESS] = on_static_progress,
    [EVENT_STOPPED] = on_stopped,
    [EVENT_FREE] = on_free,
}};
