/* lag.c - counts the lag of lite groups in rounds: the groups, the readers' rows, then the lite topics; see lag.h. */
#include "broker/messaging/lite/lag.h"

#include <sys/param.h>

#include "broker/messaging/consume/stuck.h"
#include "broker/messaging/lite/private.h"
#include "broker/messaging/stats/flows.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/migration/migration.h"
#include "broker/storage/retention/reader_tracker.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/diagnosis.h"

#define STEPS_PER_TURN 1024u /* Limits the work of one turn of the loop. */
#define PAUSE_MS       1000u /* The shortest pause between two rounds. */
#define STEPS_PER_MS   128u  /* A long round lengthens the pause by 1 ms for this many steps. */

struct tally {
    struct lite_lag lag;
    bool is_wildcard;
    uint32_t next_wildcard; /* The index of the first wildcard group from this one on. */
    uint64_t last_step;     /* It tells whether the current lite topic has been added. */
    uint64_t version;       /* The last entry that changed the group's progress. */
    uint64_t moved_ms;      /* When the group last made progress, was offline, or had nothing to take. */
    uint64_t unfinished_ms; /* Since then the message that the place names has been unfinished, or 0. */
    bool is_redelivered;    /* That message has been delivered more than once. */
};

/* It is sorted by topic uid and group once the groups are listed. */
struct tallies {
    struct tally *items;
    uint32_t count, capacity;
};

struct lag_counter {
    const struct front *f;
    struct lite *lite;
    struct timer timer;
    struct tallies last, next;
    enum { PASS_GROUPS, PASS_ROWS, PASS_TOPICS } pass;
    char group[GROUP_NAME_MAX + 1];
    struct walk rows;
    uint32_t bucket, bucket_count;
    uint64_t steps, topic_step;
    const struct light_queue *queue; /* The lite topic that is being added. */
};

static int compare_key(const struct lite_lag *lag, uint32_t topic_uid, const char *group)
{
    if (lag->topic_uid != topic_uid)
        return lag->topic_uid < topic_uid ? -1 : 1;
    return strcmp(lag->group, group);
}

static int compare_tallies(const void *a, const void *b)
{
    const struct tally *x = a, *y = b;
    return compare_key(&x->lag, y->lag.topic_uid, y->lag.group);
}

static uint32_t index_after(const struct tallies *list, uint32_t topic_uid, const char *group)
{
    uint32_t low = 0, high = list->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (compare_key(&list->items[middle].lag, topic_uid, group) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct tally *find_tally(const struct tallies *list, uint32_t topic_uid, const char *group)
{
    uint32_t i = index_after(list, topic_uid, group);
    return i > 0 && compare_key(&list->items[i - 1].lag, topic_uid, group) == 0 ? &list->items[i - 1] : NULL;
}

/* ---- one lite topic ---- */

static void keep_oldest(uint64_t *oldest_ms, uint64_t store_ms)
{
    if (*oldest_ms == 0 || store_ms < *oldest_ms)
        *oldest_ms = store_ms;
}

static void name_subscriber(const struct lag_counter *c, struct lite_lag *lag)
{
    const struct light_group *g = light_group_find(c->f->state, lag->topic_uid, str_of(lag->group));
    const struct lite_client *found = NULL;
    uint32_t count = 0;
    for (const struct lite_subscription *sub = lite_subscribers(c->f->state, light_name_of(c->queue)); sub;
         sub = LIST_NEXT(sub, of_topic)) {
        found = sub->client->group == g ? sub->client : found;
        count += sub->client->group == g;
    }
    if (count != 1 || !str_copy(str_of(found->name), lag->client, sizeof lag->client))
        lag->client[0] = '\0';
}

/* Keeps the lite topic whose next message has been unfinished for longest. */
static void add_unfinished(const struct lag_counter *c, struct tally *tally, const struct light_progress *p)
{
    const struct lite_delivery *d = lite_delivery_at(p->lease, p->offset);
    if (!d || (tally->unfinished_ms != 0 && lite_first_ms(d) >= tally->unfinished_ms))
        return;
    tally->unfinished_ms = lite_first_ms(d);
    tally->is_redelivered = d->attempts > 1;
    tally->lag.place.unfinished = 1;
    tally->lag.place.unfinished_position =
        state_client_position(c->f->state, light_row_at(c->queue, p->offset).position);
    name_subscriber(c, &tally->lag);
}

static void add_queue(struct lag_counter *c, struct tally *tally)
{
    c->steps++;
    if (!tally || tally->last_step == c->topic_step)
        return;
    tally->last_step = c->topic_step;
    struct light_progress p = light_progress(c->f->state, c->queue, str_of(tally->lag.group));
    tally->version = MAX(tally->version, p.version);
    if (p.offset >= light_end(c->queue))
        return;
    struct place *place = &tally->lag.place;
    uint64_t store_ms = light_row_at(c->queue, p.offset).store_ms;
    bool is_leased = lite_blocked_until(&p, loop_now_ms(c->f->loop)) > 0;
    place->end += light_end(c->queue) - p.offset;
    keep_oldest(&place->oldest_ms, store_ms);
    add_unfinished(c, tally, &p);
    if (!is_leased)
        keep_oldest(&tally->lag.ready_ms, store_ms);
    for (const struct lite_delivery *d; (d = lite_delivery_at(p.lease, p.offset)); p.offset++) {
        if (d->acked) {
            place->end--;
            continue;
        }
        place->in_flight += is_leased ? 1 : 0;
        place->retried += d->attempts > 1 ? 1 : 0;
        place->max_attempt = MAX(place->max_attempt, d->attempts);
    }
}

static void add_for_group(void *arg, const struct light_group *g)
{
    struct lag_counter *c = arg;
    add_queue(c, find_tally(&c->next, g->topic_uid, g->name));
}

static void add_lite_topic(struct lag_counter *c, const struct light_queue *q)
{
    c->queue = q;
    c->topic_step = ++c->steps;
    for (uint32_t i = index_after(&c->next, q->topic_uid, ""); i < c->next.count; i++) {
        i = c->next.items[i].next_wildcard;
        if (i == c->next.count || c->next.items[i].lag.topic_uid != q->topic_uid)
            break;
        add_queue(c, &c->next.items[i]);
    }
    light_visit_groups(c->f->state, q, add_for_group, c);
    for (const struct lite_subscription *sub = lite_subscribers(c->f->state, light_name_of(q)); sub;
         sub = LIST_NEXT(sub, of_topic)) {
        struct reader_id id = {q->topic_uid, light_name_of(q).name, str_of(sub->client->group->name),
                               STR("")};
        if (!state_reader(c->f->state, &id))
            add_for_group(c, sub->client->group);
    }
}

/* ---- a round ---- */

static void sort_tallies(struct tallies *list)
{
    if (list->count > 0)
        qsort(list->items, list->count, sizeof *list->items, compare_tallies);
    for (uint32_t i = list->count, wildcard = list->count; i-- > 0;) {
        wildcard = list->items[i].is_wildcard ? i : wildcard;
        list->items[i].next_wildcard = wildcard;
    }
}

static void next_group(struct lag_counter *c)
{
    const struct group *g = state_group_after(c->f->state, str_of(c->group));
    if (!g) {
        sort_tallies(&c->next);
        state_walk_readers(c->f->state, &c->rows);
        c->bucket_count = c->next.count > 0 ? light_counts(c->f->state).buckets : 0;
        while ((c->bucket_count & (c->bucket_count - 1)) != 0)
            c->bucket_count &= c->bucket_count - 1;
        c->pass = PASS_ROWS;
        return;
    }
    memcpy(c->group, g->name, sizeof c->group);
    if (!strstr(g->config_json, ATTR_LITE_BIND_TOPIC))
        return;
    struct lite_group_config config = lite_group_config(g);
    const struct topic *parent = state_topic(c->f->state, str_of(config.topic));
    if (!lite_is_parent(parent))
        return;
    c->next.items = mem_grow(c->next.items, c->next.count, &c->next.capacity, sizeof *c->next.items);
    struct tally *tally = &c->next.items[c->next.count++];
    *tally = (struct tally){.lag = {.topic_uid = parent->uid, .place = {.known = 1, .pop = PLACE_POP_LITE}},
                            .is_wildcard = config.wildcard};
    memcpy(tally->lag.group, g->name, sizeof tally->lag.group);
}

/* A row outlasts its subscription. It counts where the group has no offset yet. */
static void next_row(struct lag_counter *c)
{
    const struct known_reader *r = walk_next(&c->rows);
    if (!r) {
        walk_end(&c->rows);
        c->pass = PASS_TOPICS;
        return;
    }
    struct tally *tally = find_tally(&c->next, r->id.topic_uid, r->id.group.p);
    if (!tally || tally->is_wildcard || r->id.light_queue.len == 0)
        return;
    c->queue = light_find(c->f->state, (struct light_name){r->id.topic_uid, r->id.light_queue});
    c->topic_step = c->steps;
    if (c->queue && !light_progress(c->f->state, c->queue, r->id.group).is_stored)
        add_queue(c, tally);
}

/* bucket_count is a power of two, so a table that grows moves a lite topic only among the buckets of one step. */
static void next_bucket(struct lag_counter *c)
{
    for (uint32_t i = c->bucket++; i < light_counts(c->f->state).buckets; i += c->bucket_count)
        for (const struct light_queue *q = light_bucket(c->f->state, i); q; q = q->next)
            if (q->topic_uid != 0)
                add_lite_topic(c, q);
}

static bool is_online(const struct front *f, const struct lite_lag *lag)
{
    struct str group = str_of(lag->group);
    const struct group *config = state_group(f->state, group);
    const struct light_group *g = light_group_find(f->state, lag->topic_uid, group);
    return config && config->consume_enable &&
           ((g && g->clients) || clients_group(f->clients, CLIENT_CONSUMER, group));
}

/* A first delivery may have waited in its consumer's buffer, so its time begins when the one before it is finished. */
static uint64_t unfinished_since(const struct tally *tally, const struct tally *before)
{
    if (tally->is_redelivered || !before || !before->lag.place.unfinished)
        return tally->unfinished_ms;
    bool is_same = before->lag.place.unfinished_position == tally->lag.place.unfinished_position;
    return is_same ? before->unfinished_ms : clock_wall_ms();
}

static void finish_tally(const struct lag_counter *c, struct tally *tally)
{
    struct lite_lag *lag = &tally->lag;
    const struct tally *before = find_tally(&c->last, lag->topic_uid, lag->group);
    bool has_moved = !before || before->version != tally->version;
    bool stands_still = !has_moved && before->lag.ready_ms > 0 && before->lag.place.still_ms > 0;
    tally->moved_ms = stands_still ? before->moved_ms : clock_wall_ms();
    if (before)
        lag->place.pulled_ms = has_moved ? clock_wall_ms() : before->lag.place.pulled_ms;
    /* Whether it moves is not known before the next round. */
    if (lag->place.end > 0 && is_online(c->f, lag))
        lag->place.still_ms = MAX(tally->moved_ms, tally->lag.ready_ms) + c->steps / STEPS_PER_MS;
    if (lag->place.unfinished)
        tally->unfinished_ms = unfinished_since(tally, before);
    if (lag->place.unfinished && lag->place.still_ms > 0)
        lag->place.still_ms = tally->unfinished_ms;
    if (!before || memcmp(&before->lag.place, &lag->place, sizeof lag->place) != 0)
        flows_touch(c->lite->flows, lag->topic_uid);
}

static void end_round(struct lag_counter *c)
{
    uint32_t stuck = 0;
    for (uint32_t i = 0; i < c->next.count; i++) {
        finish_tally(c, &c->next.items[i]);
        stuck += place_is_stuck(&c->next.items[i].lag.place, clock_wall_ms(),
                                (uint64_t)c->f->settings->stuck_after_ms);
    }
    stuck_note_lite_groups(c->lite->stuck, stuck);
    for (uint32_t i = 0; i < c->last.count; i++)
        if (!find_tally(&c->next, c->last.items[i].lag.topic_uid, c->last.items[i].lag.group))
            flows_touch(c->lite->flows, c->last.items[i].lag.topic_uid);
    free(c->last.items);
    c->last = c->next;
    c->next = (struct tallies){0};
    timer_start(&c->timer, PAUSE_MS + (uint32_t)(c->steps / STEPS_PER_MS));
    c->pass = PASS_GROUPS;
    c->group[0] = '\0';
    c->steps = c->bucket = 0;
}

static void on_timer(void *arg)
{
    struct lag_counter *c = arg;
    if (c->f->stopped)
        return;
    if (c->steps == 0 && (!gate_role(c->f->gate)->serving || light_counts(c->f->state).queues == 0)) {
        end_round(c);
        return;
    }
    for (uint64_t end = c->steps + STEPS_PER_TURN; c->steps++ < end;) {
        if (c->pass == PASS_GROUPS) {
            next_group(c);
        } else if (c->pass == PASS_ROWS) {
            next_row(c);
        } else if (c->bucket < c->bucket_count) {
            next_bucket(c);
        } else {
            end_round(c);
            return;
        }
    }
    timer_start(&c->timer, 1);
}

const struct lite_lag *lite_lag_after(struct lite *lite, uint32_t topic_uid, const char *group)
{
    const struct tallies *list = &lite->lag_counter->last;
    for (uint32_t i = index_after(list, topic_uid, group); i < list->count; i++) {
        const struct lite_lag *lag = &list->items[i].lag;
        const struct topic *parent = state_topic_by_uid(lite->f->state, lag->topic_uid);
        if (parent && !state_has_offsets(lite->f->state, str_of(lag->group), parent))
            return lag;
    }
    return NULL;
}

struct lag_counter *lag_counter_new(const struct front *f, struct lite *lite)
{
    struct lag_counter *c = mem_new(1, sizeof *c);
    c->f = f;
    c->lite = lite;
    timer_init(&c->timer, f->loop, on_timer, c);
    timer_start(&c->timer, PAUSE_MS);
    return c;
}

void lag_counter_free(struct lag_counter *c)
{
    timer_release(&c->timer);
    if (c->pass == PASS_ROWS)
        walk_end(&c->rows);
    free(c->last.items);
    free(c->next.items);
    free(c);
}
