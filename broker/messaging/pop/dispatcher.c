/* dispatcher.c - the table of dispatchers, and the places of their pops; see dispatcher.h. */
#include "broker/messaging/pop/dispatcher.h"

#include "broker/messaging/consume/group_progress.h"
#include "broker/pipeline/filter/filter.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/clock.h"
#include "common/base/mem.h"

#define PAUSE_MS 10u
/* No message arrives in this queue, so the hold wakes a pop only for its deadline, its client or the leader's end. */
#define HOLD_QUEUE UINT32_MAX

struct topic_dispatchers {
    uint32_t topic_uid;
    struct dispatcher *by_group;
    TAILQ_HEAD(, dispatcher) ready;
    TAILQ_ENTRY(topic_dispatchers) ready_link;
    UT_hash_handle hh;
};

static struct topic_dispatchers *find_topic(const struct pops *pops, uint32_t topic_uid)
{
    struct topic_dispatchers *found;
    HASH_FIND(hh, pops->topics, &topic_uid, sizeof topic_uid, found);
    return found;
}

struct dispatcher *dispatcher_find(struct pops *pops, struct str group, uint32_t topic_uid)
{
    struct dispatcher *d = pops->last_found;
    if (d && d->topic_uid == topic_uid && str_eq(d->group, group))
        return d;
    const struct topic_dispatchers *siblings = find_topic(pops, topic_uid);
    if (!siblings)
        return NULL;
    HASH_FIND(hh, siblings->by_group, group.p, group.len, d);
    pops->last_found = d;
    return d;
}

static void remove_ready(struct dispatcher *d)
{
    d->is_ready = false;
    TAILQ_REMOVE(&d->siblings->ready, d, ready_link);
    if (TAILQ_EMPTY(&d->siblings->ready))
        TAILQ_REMOVE(&d->pops->ready, d->siblings, ready_link);
}

void dispatcher_free(struct dispatcher *d)
{
    struct topic_dispatchers *siblings = d->siblings;
    ENSURE(d->users == 0);
    d->pops->last_found = NULL;
    if (d->is_ready)
        remove_ready(d);
    if (watch_is_added(&d->watch))
        hold_unwatch(d->pops->hold, &d->watch);
    filter_free(d->watched);
    free(d->watched_from);
    HASH_DEL(siblings->by_group, d);
    if (!siblings->by_group) {
        HASH_DEL(d->pops->topics, siblings);
        free(siblings);
    }
    d->filters->holders--;
    claims_release(&d->claims);
    timer_release(&d->timer);
    free(d);
}

static void on_timer(void *arg)
{
    struct dispatcher *d = arg;
    if (d->users == 0) {
        dispatcher_free(d);
        return;
    }
    d->is_paused = d->is_backing_off = false;
    timer_start(&d->timer, POP_RECHECK_MS);
    dispatcher_wake(d);
}

static void on_messages(struct watch *watch)
{
    dispatcher_wake((struct dispatcher *)watch);
}

struct dispatcher *dispatcher_get(struct pops *pops, struct str group, const struct topic *t)
{
    struct dispatcher *d = dispatcher_find(pops, group, t->uid);
    if (d)
        return d;
    d = mem_new(1, sizeof *d + group.len + t->name_len + 2);
    d->watch.on_due = on_messages;
    d->pops = pops;
    d->group = (struct str){memcpy(d->names, group.p, group.len), group.len};
    d->topic = (struct str){memcpy(d->names + group.len + 1, t->name, t->name_len), t->name_len};
    d->topic_uid = t->uid;
    d->filters = group_filters_get(pops->group_progress->filter_sets, group, t->uid);
    d->filters->holders++;
    TAILQ_INIT(&d->arrived);
    TAILQ_INIT(&d->waiting);
    timer_init(&d->timer, pops->f->loop, on_timer, d);
    timer_start(&d->timer, POP_RECHECK_MS);
    d->siblings = find_topic(pops, t->uid);
    if (!d->siblings) {
        d->siblings = mem_new(1, sizeof *d->siblings);
        d->siblings->topic_uid = t->uid;
        TAILQ_INIT(&d->siblings->ready);
        HASH_ADD(hh, pops->topics, topic_uid, sizeof t->uid, d->siblings);
    }
    HASH_ADD_KEYPTR(hh, d->siblings->by_group, d->group.p, d->group.len, d);
    return d;
}

void dispatchers_visit(struct pops *pops, void (*visit)(struct dispatcher *d))
{
    for (struct topic_dispatchers *topic = pops->topics, *next_topic; topic; topic = next_topic) {
        next_topic = topic->hh.next;
        for (struct dispatcher *d = topic->by_group, *next; d; d = next) {
            next = d->hh.next;
            visit(d);
        }
    }
}

const struct topic *dispatcher_topic(const struct dispatcher *d)
{
    return state_topic_by_uid(d->pops->f->state, d->topic_uid);
}

void dispatcher_schedule(struct dispatcher *d)
{
    struct pops *pops = d->pops;
    if (d->is_ready)
        return;
    d->is_ready = true;
    if (TAILQ_EMPTY(&d->siblings->ready))
        TAILQ_INSERT_TAIL(&pops->ready, d->siblings, ready_link);
    TAILQ_INSERT_TAIL(&d->siblings->ready, d, ready_link);
    if (!pops->is_scheduled)
        timer_start(&pops->turn, 0);
    pops->is_scheduled = true;
}

struct dispatcher *dispatchers_take_ready(struct pops *pops)
{
    struct topic_dispatchers *topic = TAILQ_FIRST(&pops->ready);
    if (!topic)
        return NULL;
    TAILQ_REMOVE(&pops->ready, topic, ready_link);
    TAILQ_INSERT_TAIL(&pops->ready, topic, ready_link);
    struct dispatcher *d = TAILQ_FIRST(&topic->ready);
    remove_ready(d);
    return d;
}

void dispatcher_wake(struct dispatcher *d)
{
    if (!d)
        return;
    d->has_news = true;
    if (!TAILQ_EMPTY(&d->waiting) || !TAILQ_EMPTY(&d->arrived))
        dispatcher_schedule(d);
}

void dispatcher_pause(struct dispatcher *d)
{
    if (!d->is_paused)
        timer_start(&d->timer, PAUSE_MS);
    d->is_paused = true;
}

void dispatcher_back_off(struct dispatcher *d, uint64_t filter_id)
{
    struct pop_list same = TAILQ_HEAD_INITIALIZER(same);
    for (struct pop *pop = TAILQ_FIRST(&d->waiting), *next; pop; pop = next) {
        next = TAILQ_NEXT(pop, link);
        if (pop->filter_id == filter_id) {
            TAILQ_REMOVE(&d->waiting, pop, link);
            TAILQ_INSERT_TAIL(&same, pop, link);
        }
    }
    TAILQ_CONCAT(&d->waiting, &same, link);
    d->is_backing_off = true;
    timer_start(&d->timer, PAUSE_MS);
}

void dispatchers_wake_topic(struct pops *pops, uint32_t topic_uid)
{
    const struct topic_dispatchers *siblings = pops->f->stopped ? NULL : find_topic(pops, topic_uid);
    if (!siblings)
        return;
    hold_on_arrival(pops->hold, siblings->by_group->topic, WATCH_ALL_QUEUES);
    hold_run(pops->hold);
}

/* Returns the filter that all its pops have, or NULL. The set does not know the filters of peeks and notifications. */
static struct filter *common_filter(const struct dispatcher *d)
{
    const struct filter_set *set = &d->filters->set;
    if (set->count != 1 || !set->uses[0].filter)
        return NULL;
    for (uint32_t i = 2 * (POP_TAKE + 1); i < POP_CLASSES; i++)
        if (d->waiting_in_class[i] > 0)
            return NULL;
    return set->uses[0].filter;
}

static void note_ends(struct dispatcher *d, const struct topic *t)
{
    d->watched_queues = t->queue_count;
    d->watched_from = mem_resize(d->watched_from, t->queue_count, sizeof *d->watched_from);
    uint64_t min;
    for (uint32_t id = 0; id < t->queue_count; id++)
        ENSURE(state_queue_bounds(d->pops->f->state, d->topic, id, &min, &d->watched_from[id]) == 0);
}

void dispatcher_watch(struct dispatcher *d)
{
    const struct front *f = d->pops->f;
    struct filter *filter = common_filter(d);
    if (f->stopped || (watch_is_added(&d->watch) && filter == d->watched))
        return;
    if (watch_is_added(&d->watch))
        hold_unwatch(d->pops->hold, &d->watch);
    const struct topic *t = filter ? dispatcher_topic(d) : NULL;
    filter_free(d->watched);
    d->watched = t ? filter_share(filter) : NULL;
    hold_watch(d->pops->hold, &d->watch, d->topic, t ? &(struct watch_filter){filter, f->state, t} : NULL);
    if (t && !watch_has_tags(&d->watch))
        note_ends(d, t);
    dispatcher_wake(d); /* Messages may have come while nobody watched. */
}

static bool is_watched_for(const struct pop *pop)
{
    const struct dispatcher *d = pop->dispatcher;
    return d->watched && watch_is_added(&d->watch) && pop->kind == POP_TAKE && !pop->home &&
           filter_equals(pop->filter, d->watched);
}

uint64_t dispatcher_unmatched_to(const struct pop *pop, uint32_t queue_id, uint64_t from)
{
    return is_watched_for(pop) ? watch_unmatched_to(&pop->dispatcher->watch, queue_id, from) : from;
}

bool dispatcher_leaves_unread(const struct pop *pop, uint32_t queue_id, uint64_t from, uint64_t end)
{
    const struct dispatcher *d = pop->dispatcher;
    if (!is_watched_for(pop) || (!pop->has_waited && pop->empty_rounds == 0) ||
        loop_now_ms(d->pops->f->loop) >= d->skip_due_ms)
        return false;
    if (watch_has_tags(&d->watch))
        return watch_unmatched_to(&d->watch, queue_id, from) >= end;
    return queue_id < d->watched_queues && from >= d->watched_from[queue_id];
}

static void free_pop(struct pop *pop)
{
    struct dispatcher *d = pop->dispatcher;
    d->users--;
    if (pop->home)
        pop->home->users--;
    d->pops->count--;
    d->pops->bytes -= pop->held.bytes;
    hold_forget_member(&pop->held);
    filter_free(pop->filter);
    free(pop);
}

void dispatcher_end(struct pop *pop)
{
    gate_end(pop->request);
    free_pop(pop);
}

void dispatcher_give_back(struct pop *pop)
{
    gate_again(pop->request);
    free_pop(pop);
}

void dispatcher_answer(struct pop *pop, struct pop_result result)
{
    result.kind = pop->kind;
    result.fifo = pop->fifo && !pop->is_order_imposed; /* The consumer gets the handles that it expects. */
    result.invisible_ms = pop->invisible_ms;
    result.client_retry_limit = pop->client_retry_limit;
    if (result.pop_time_ms == 0)
        result.pop_time_ms = clock_wall_ms();
    pop->done(pop->request, &result);
    dispatcher_end(pop);
}

void dispatcher_enqueue(struct pop *pop)
{
    struct dispatcher *d = pop->dispatcher;
    if (d->pops->f->stopped) {
        dispatcher_give_back(pop);
        return;
    }
    TAILQ_INSERT_TAIL(&d->arrived, pop, link);
    dispatcher_schedule(d);
}

void dispatcher_visit_retries(struct pop *pop, const struct topic *retries)
{
    ENSURE(!pop->home && pop->kind == POP_TAKE);
    pop->home = pop->dispatcher;
    pop->dispatcher = dispatcher_get(pop->home->pops, pop->home->group, retries);
    pop->dispatcher->users++;
    pop->has_visited_retries = true;
    dispatcher_enqueue(pop);
}

void dispatcher_leave_retries(struct pop *pop, bool has_failed)
{
    struct dispatcher *home = pop->home;
    if (has_failed)
        home->retries_quiet_until_ms = loop_now_ms(home->pops->f->loop) + POP_RECHECK_MS;
    pop->dispatcher->users--;
    pop->dispatcher = home;
    pop->home = NULL;
    dispatcher_enqueue(pop);
}

static void add_waiting(struct pop *pop)
{
    TAILQ_INSERT_TAIL(&pop->dispatcher->waiting, pop, link);
    pop->dispatcher->waiting_in_class[pop_class(pop)]++;
    dispatcher_watch(pop->dispatcher);
}

static void remove_waiting(struct pop *pop)
{
    TAILQ_REMOVE(&pop->dispatcher->waiting, pop, link);
    pop->dispatcher->waiting_in_class[pop_class(pop)]--;
}

static void on_hold_end(struct held *held, enum hold_end why)
{
    struct pop *pop = (struct pop *)held;
    remove_waiting(pop);
    if (why == HOLD_NOBODY_WAITS)
        dispatcher_end(pop);
    else if (why == HOLD_TIME_IS_UP)
        dispatcher_answer(pop, (struct pop_result){.status = POP_NOTHING});
    else
        dispatcher_give_back(pop);
}

void dispatcher_park(struct pop *pop)
{
    struct dispatcher *d = pop->dispatcher;
    const struct front *f = d->pops->f;
    if (!gate_role(f->gate)->serving) {
        dispatcher_give_back(pop);
        return;
    }
    ENSURE(!pop->home);
    pop->has_visited_retries = false;
    pop->held.wake = on_hold_end;
    pop->has_waited = true;
    bool may_wait = loop_now_ms(f->loop) < pop->held.until_ms;
    int rc = may_wait ? hold_add(d->pops->hold, &pop->held, d->topic, HOLD_QUEUE) : ERR_TIMEOUT;
    if (rc == 0)
        add_waiting(pop);
    else if (rc == ERR_CLOSED)
        dispatcher_end(pop);
    else
        dispatcher_answer(pop,
                          (struct pop_result){.status = rc == ERR_BUSY ? POP_TOO_MANY_WAIT : POP_NOTHING});
}

void dispatcher_unpark(struct pop *pop)
{
    remove_waiting(pop);
    hold_remove(pop->dispatcher->pops->hold, &pop->held);
}
