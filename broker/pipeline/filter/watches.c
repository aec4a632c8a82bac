/*
 * watches.c - see watches.h.
 *
 * A watch is in one of the two lists of its lane. One that is woken, finds nothing and is added again stands in
 * `waiting`, so the same message does not wake it twice.
 *
 * A queue with due watches is in `fresh` until it has had a turn, and then in `busy`. The two lists alternate, so a
 * quiet queue does not wait for a turn of each busy one.
 */
#include "broker/pipeline/filter/watches.h"

#include <sys/param.h>
#include <sys/queue.h>

#include "common/base/mem.h"
#include "common/base/table.h"

enum lane_kind { LANE_PLAIN, LANE_TAGS, LANE_PACED, LANES };

struct lane {
    struct ring waiting, due;
};

/* The passes over one lane. */
struct pass {
    struct watched_queue *queue;
    struct lane *lane;
    uint32_t watch_count;
    bool is_planned;
    uint64_t next_ms; /* None begins before this loop time. */
    struct timer timer;
};

/* What a queue has once a watch with a filter has come. */
struct filtered {
    struct lane tags, paced;
    struct pass passes[LANES]; /* That of LANE_PLAIN is not used. */
    struct tag_index *index;   /* It may be NULL. Each watch in tags.waiting is in it. */
    struct ring matched;       /* See tag_index_read. These watches are also in a list of `tags`. */
    uint32_t rotation;
};

struct watched_queue {
    struct watches *all;
    struct lane plain;
    struct filtered *filtered;
    uint32_t watch_count;
    bool is_listed; /* It is in `fresh` or `busy`, or is `current`. */
    STAILQ_ENTRY(watched_queue) link;
    UT_hash_handle hh;
    char key[]; /* The queue id, and the topic. */
};
STAILQ_HEAD(queue_list, watched_queue);

struct watches {
    struct loop *loop;
    struct watched_queue *queues; /* Each has a watch, or is listed. */
    uint32_t whole_topics;        /* So many of them have the id WATCH_ALL_QUEUES. */
    struct queue_list fresh, busy;
    struct watched_queue *current; /* It has its turn, with `turn_left` watches to go. */
    uint32_t turn_left;
    bool was_fresh;
    void (*on_pass)(void *arg);
    void *arg;
};

/* ---- queues ---- */

static uint32_t make_key(char *key, struct str topic, uint32_t queue_id)
{
    put_le32(key, queue_id);
    memcpy(key + sizeof queue_id, topic.p, topic.len);
    return (uint32_t)(sizeof queue_id + topic.len);
}

static struct watched_queue *find_queue(const struct watches *all, struct str topic, uint32_t queue_id)
{
    if (!all->queues)
        return NULL;
    char key[sizeof queue_id + TOPIC_NAME_MAX];
    ENSURE(topic.len <= TOPIC_NAME_MAX);
    uint32_t len = make_key(key, topic, queue_id);
    struct watched_queue *q;
    HASH_FIND(hh, all->queues, key, len, q);
    return q;
}

static void init_lane(struct lane *lane)
{
    ring_init(&lane->waiting);
    ring_init(&lane->due);
}

static struct watched_queue *get_queue(struct watches *all, struct str topic, uint32_t queue_id)
{
    struct watched_queue *q = find_queue(all, topic, queue_id);
    if (q)
        return q;
    q = mem_new(1, sizeof *q + sizeof queue_id + topic.len);
    q->all = all;
    init_lane(&q->plain);
    uint32_t len = make_key(q->key, topic, queue_id);
    HASH_ADD_KEYPTR(hh, all->queues, q->key, len, q);
    all->whole_topics += queue_id == WATCH_ALL_QUEUES;
    return q;
}

static void free_if_unused(struct watches *all, struct watched_queue *q)
{
    if (q->watch_count > 0 || q->is_listed)
        return;
    if (q->filtered) {
        timer_release(&q->filtered->passes[LANE_TAGS].timer);
        timer_release(&q->filtered->passes[LANE_PACED].timer);
        tag_index_close(q->filtered->index);
        free(q->filtered);
    }
    all->whole_topics -= get_le32(q->key) == WATCH_ALL_QUEUES;
    ENSURE(all->queues);
    HASH_DEL(all->queues, q);
    free(q);
}

static void list_queue(struct watched_queue *q)
{
    if (!q->is_listed)
        STAILQ_INSERT_TAIL(&q->all->fresh, q, link);
    q->is_listed = true;
}

static void make_due(struct watched_queue *q, struct lane *lane)
{
    if (ring_is_empty(&lane->waiting))
        return;
    ring_splice(&lane->due, &lane->waiting);
    list_queue(q);
}

/* ---- filters ---- */

static void begin_pass(struct pass *pass)
{
    pass->next_ms = loop_now_ms(pass->queue->all->loop) + pass->watch_count / WATCH_PASS_PER_MS;
    make_due(pass->queue, pass->lane);
}

static void on_pass_timer(void *arg)
{
    struct pass *pass = arg;
    const struct watches *all = pass->queue->all;
    pass->is_planned = false;
    begin_pass(pass);
    all->on_pass(all->arg);
}

/* Has a pass begin after this delay, or later if the last one was long. */
static void plan_pass(struct pass *pass, uint32_t delay_ms)
{
    if (pass->is_planned || ring_is_empty(&pass->lane->waiting))
        return;
    uint64_t now_ms = loop_now_ms(pass->queue->all->loop), at_ms = MAX(now_ms + delay_ms, pass->next_ms);
    pass->is_planned = at_ms > now_ms;
    if (pass->is_planned)
        timer_start(&pass->timer, (uint32_t)(at_ms - now_ms));
    else
        begin_pass(pass);
}

static void init_pass(struct watched_queue *q, enum lane_kind kind, struct lane *lane)
{
    struct pass *pass = &q->filtered->passes[kind];
    init_lane(lane);
    pass->queue = q;
    pass->lane = lane;
    timer_init(&pass->timer, q->all->loop, on_pass_timer, pass);
}

static struct filtered *get_filtered(struct watched_queue *q)
{
    if (q->filtered)
        return q->filtered;
    q->filtered = mem_new(1, sizeof *q->filtered);
    init_pass(q, LANE_TAGS, &q->filtered->tags);
    init_pass(q, LANE_PACED, &q->filtered->paced);
    ring_init(&q->filtered->matched);
    return q->filtered;
}

/* Nothing will tell the index's watches of a match any more, so they must look for themselves. */
static void close_index(struct watched_queue *q)
{
    tag_index_close(q->filtered->index);
    q->filtered->index = NULL;
    make_due(q, &q->filtered->tags);
}

static struct tag_index *get_index(struct watched_queue *q, const struct watch_filter *only)
{
    struct filtered *f = q->filtered;
    uint32_t queue_id = get_le32(q->key), first = queue_id == WATCH_ALL_QUEUES ? 0 : queue_id;
    uint32_t count = queue_id == WATCH_ALL_QUEUES ? only->topic->queue_count : 1;
    if (f->index && !tag_index_is_current(f->index, only->state, only->topic, first, count))
        close_index(q);
    if (!f->index)
        f->index = tag_index_new(only->state, only->topic, first, count);
    return f->index;
}

static bool is_indexed(const struct filter *filter)
{
    return filter && !filter_sql(filter) && filter_tag_count(filter) <= TAG_INDEX_TAGS_MAX;
}

size_t watch_bytes(const struct filter *filter)
{
    return is_indexed(filter) ? tag_waiter_bytes(filter_tag_count(filter)) : 0;
}

/* ---- watches ---- */

void watches_add(struct watches *all, struct watch *w, struct str topic, uint32_t queue_id,
                 const struct watch_filter *only)
{
    struct watched_queue *q = get_queue(all, topic, queue_id);
    q->watch_count++;
    w->queue = q;
    w->tags = NULL;
    w->lane = !only ? LANE_PLAIN : is_indexed(only->filter) ? LANE_TAGS : LANE_PACED;
    if (!only) {
        ring_append(&q->plain.waiting, &w->link);
        return;
    }
    struct pass *pass = &get_filtered(q)->passes[w->lane];
    if (w->lane == LANE_TAGS)
        w->tags = tag_waiter_new(get_index(q, only), only->filter, w);
    pass->watch_count++;
    ring_append(&pass->lane->waiting, &w->link);
}

void watches_remove(struct watches *all, struct watch *w)
{
    struct watched_queue *q = w->queue;
    ring_remove(&w->link);
    if (w->lane != LANE_PLAIN)
        q->filtered->passes[w->lane].watch_count--;
    if (w->tags)
        tag_waiter_free(w->tags);
    w->tags = NULL;
    w->queue = NULL;
    q->watch_count--;
    free_if_unused(all, q);
}

/* ---- arrivals ---- */

static void alert_queue(struct watched_queue *q)
{
    make_due(q, &q->plain);
    if (!q->filtered)
        return;
    make_due(q, &q->filtered->tags);
    make_due(q, &q->filtered->paced);
}

static void note_messages(struct watched_queue *q, struct state *state, const struct topic *t,
                          uint32_t queue_id)
{
    if (!q)
        return;
    make_due(q, &q->plain);
    struct filtered *f = q->filtered;
    if (!f)
        return;
    if (f->index && !tag_index_read(f->index, state, t, queue_id, &f->matched))
        close_index(q);
    if (!ring_is_empty(&f->matched))
        list_queue(q);
    plan_pass(&f->passes[LANE_TAGS], WATCH_UNMATCHED_MS);
    plan_pass(&f->passes[LANE_PACED], 0);
}

void watches_on_messages(struct watches *all, struct state *state, const struct topic *t, uint32_t queue_id)
{
    struct str topic = {t->name, t->name_len};
    if (HASH_COUNT(all->queues) > all->whole_topics)
        note_messages(find_queue(all, topic, queue_id), state, t, queue_id);
    if (all->whole_topics > 0)
        note_messages(find_queue(all, topic, WATCH_ALL_QUEUES), state, t, queue_id);
}

void watches_alert(struct watches *all, struct str topic, uint32_t queue_id)
{
    struct watched_queue *q = find_queue(all, topic, queue_id);
    if (q)
        alert_queue(q);
}

void watches_alert_one(struct watch *w)
{
    struct watched_queue *q = w->queue;
    struct lane *lane = w->lane == LANE_PLAIN ? &q->plain : q->filtered->passes[w->lane].lane;
    ring_remove(&w->link);
    ring_append(&lane->due, &w->link);
    list_queue(q);
}

void watches_alert_all(struct watches *all)
{
    for (struct watched_queue *q = all->queues; q; q = q->hh.next)
        alert_queue(q);
}

/* ---- turns ---- */

static struct watch *first_of(const struct ring *list)
{
    return ring_is_empty(list) ? NULL : (struct watch *)list->next;
}

/* The lanes and the matched watches alternate, so that a long pass delays nobody else. */
static struct watch *next_of_queue(struct watched_queue *q)
{
    struct filtered *f = q->filtered;
    if (!f)
        return first_of(&q->plain.due);
    struct watch *firsts[] = {ring_is_empty(&f->matched) ? NULL : tag_index_first_owner(&f->matched),
                              first_of(&q->plain.due), first_of(&f->paced.due), first_of(&f->tags.due)};
    constexpr uint32_t count = sizeof firsts / sizeof firsts[0];
    for (uint32_t i = 0; i < count; i++) {
        struct watch *w = firsts[f->rotation++ % count];
        if (w)
            return w;
    }
    return NULL;
}

/* Returns false if no queue is listed. */
static bool begin_turn(struct watches *all)
{
    all->was_fresh = STAILQ_EMPTY(&all->busy) || (!all->was_fresh && !STAILQ_EMPTY(&all->fresh));
    struct queue_list *list = all->was_fresh ? &all->fresh : &all->busy;
    all->current = STAILQ_FIRST(list);
    all->turn_left = WATCH_TURN_MAX;
    if (all->current)
        STAILQ_REMOVE_HEAD(list, link);
    return all->current != NULL;
}

bool watches_may_be_due(const struct watches *all)
{
    return all->current || !STAILQ_EMPTY(&all->fresh) || !STAILQ_EMPTY(&all->busy);
}

struct watch *watches_next(struct watches *all)
{
    while (all->current || begin_turn(all)) {
        struct watched_queue *q = all->current;
        struct watch *w = next_of_queue(q);
        if (w && all->turn_left > 0) {
            all->turn_left--;
            return w;
        }
        all->current = NULL;
        q->is_listed = w != NULL;
        if (w)
            STAILQ_INSERT_TAIL(&all->busy, q, link);
        else
            free_if_unused(all, q);
    }
    return NULL;
}

/* ---- life ---- */

struct watches *watches_new(struct loop *loop, void (*on_pass)(void *arg), void *arg)
{
    struct watches *all = mem_new(1, sizeof *all);
    *all = (struct watches){.loop = loop, .on_pass = on_pass, .arg = arg};
    STAILQ_INIT(&all->fresh);
    STAILQ_INIT(&all->busy);
    return all;
}

void watches_free(struct watches *all)
{
    ENSURE(!watches_next(all) && !all->queues);
    free(all);
}
