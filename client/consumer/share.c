/*
 * share.c - a consumer's share of a topic's queues: telling the broker which it has, reading which it is to have, and
 * taking and giving up queues accordingly. broker/protocols/remoting/handle_share.c shows question and answer.
 *
 * A share is an array with a bool for each readable queue of the route, in the route's order. A static topic has
 * only its logical queues, as if one broker had them all. [loop]
 */
#include <stdlib.h>

#include "client/consumer/consuming.h"
#include "client/route/groups.h"
#include "client/route/logical.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"

#define HOLDINGS_MAX_BYTES (1u << 20)
#define NO_QUEUE           UINT32_MAX

/* Its place in a share; NO_QUEUE: the route does not have it. */
static uint32_t place_of(const struct route *r, struct str broker, int64_t id)
{
    uint32_t first = 0, logical = logical_count(r);
    if (logical > 0)
        return id >= 0 && id < logical ? (uint32_t)id : NO_QUEUE;
    for (const struct route_broker *b = r->brokers; b < r->brokers + r->broker_count; b++) {
        if (str_is(broker, b->name))
            return id >= 0 && id < route_broker_read_queues(b) ? first + (uint32_t)id : NO_QUEUE;
        first += route_broker_read_queues(b);
    }
    return NO_QUEUE;
}

static uint32_t queues_of(const struct route *r)
{
    return logical_count(r) > 0 ? logical_count(r) : route_read_queues(r);
}

static bool *share_new(const struct route *r)
{
    return mem_new(queues_of(r), sizeof(bool));
}

static void share_add(bool *share, uint32_t place)
{
    if (place != NO_QUEUE)
        share[place] = true;
}

/* ---- which are to be ours ---- */

bool *share_by_average(const struct route *r, uint32_t members, uint32_t member)
{
    bool *share = share_new(r);
    uint32_t first, count;
    route_allocate(queues_of(r), members, member, &first, &count);
    while (count-- > 0)
        share[first + count] = true;
    return share;
}

bool *share_by_hand(const struct subscription *s, const struct route *r)
{
    bool *share = share_new(r);
    for (size_t i = 0; i < s->consumer->assigned_count; i++) {
        const lmq_queue *a = &s->consumer->assigned[i];
        if (strcmp(a->topic, s->topic) == 0)
            share_add(share, place_of(r, str_of(a->broker), a->id));
    }
    return share;
}

bool *share_by_broker(const struct route *r, const struct json *answer)
{
    bool *share = share_new(r);
    for (const struct json *b = answer->first; b; b = b->next)
        for (const struct json *id = b->first; id; id = id->next)
            share_add(share, place_of(r, b->key, json_i64(id, -1)));
    return share;
}

/* ---- which are ours ---- */

static void write_ids(struct jw *w, const char *key, const struct queue_list *list,
                      const struct subscription *s, const char *broker)
{
    const struct process_queue *pq;
    jw_put_array(w, key);
    TAILQ_FOREACH(pq, list, link)
        if (pq->subscription == s && strcmp(pq_route_name(pq), broker) == 0 &&
            (pq->state != PQ_LEAVING || pq_is_awaited(pq)))
            jw_i64(w, pq->id);
    jw_end_array(w);
}

static void write_holding(struct jw *w, const struct subscription *s, const char *broker, uint32_t queues)
{
    jw_put_object(w, broker);
    jw_put_i64(w, "queues", queues);
    write_ids(w, "keeps", &s->consumer->queues, s, broker);
    write_ids(w, "leaves", &s->consumer->leaving, s, broker);
    jw_end_object(w);
}

struct buf *share_write_holdings(const struct subscription *s, const struct route *r)
{
    struct bld text = bld_of(HOLDINGS_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_object(&w);
    if (logical_count(r) > 0) {
        char name[ROUTE_NAME_MAX];
        logical_name(r, name);
        write_holding(&w, s, name, logical_count(r));
    } else {
        for (const struct route_broker *b = r->brokers; b < r->brokers + r->broker_count; b++)
            write_holding(&w, s, b->name, route_broker_read_queues(b));
    }
    jw_end_object(&w);
    return bld_take(&text);
}

void share_follow_route(struct subscription *s, const struct route *r)
{
    struct process_queue *pq;
    TAILQ_FOREACH(pq, &s->consumer->queues, link)
        if (pq->subscription == s)
            pq_follow_route(pq, r);
}

/* ---- the difference ---- */

/* Takes the queue out of the share. False: it was not in it. */
static bool tick_off(bool *share, const struct route *r, const struct process_queue *pq)
{
    uint32_t place = place_of(r, str_of(pq_route_name(pq)), pq->id);
    if (place == NO_QUEUE || !share[place] || pq_is_logical(pq) != (logical_count(r) > 0))
        return false;
    share[place] = false;
    return true;
}

void share_take(struct subscription *s, const struct route *r, bool *share, bool hands_over)
{
    struct lmq_consumer *c = s->consumer;
    struct process_queue *pq, *next;
    share_follow_route(s, r);
    queues_collect(c); /* what is finished counts for the offsets of queues that we give up */
    TAILQ_FOREACH(pq, &c->leaving, link) {
        if (pq->subscription != s)
            continue;
        (void)tick_off(share, r, pq); /* it is taken again in the round after it has left */
        if (!hands_over)              /* its next owner no longer waits for us */
            pq->hand_over_ms = 0;
    }
    for (pq = TAILQ_FIRST(&c->queues); pq; pq = next) {
        next = TAILQ_NEXT(pq, link);
        if (pq->subscription != s || tick_off(share, r, pq))
            continue;
        if (hands_over)
            pq_hand_over(pq);
        else
            pq_drop(pq);
    }
    char logical_broker[ROUTE_NAME_MAX] = "";
    if (logical_count(r) > 0)
        logical_name(r, logical_broker);
    for (uint32_t i = 0, count = queues_of(r); i < count; i++) {
        struct queue_at q =
            logical_broker[0] ? (struct queue_at){logical_owner(r, i), i} : route_read_queue(r, i);
        struct group *g = share[i] && q.broker ? group_find(c->client, q.broker->name) : NULL;
        if (g)
            pq_new(c, s, g, q.id, logical_broker);
    }
    free(share);
}
