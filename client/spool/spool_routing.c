/*
 * spool_routing.c - the route of a send when the spool is on.
 *
 * Sends that wait for the route of one topic stand in one queue and share one question. So when nobody answers, they go
 * into the spool together and in their order. If each waited by itself, the first would be spooled when its time is
 * over, a new one would follow it there at once, and those in between would come later.
 */
#include <stdio.h>

#include "client/route/directory.h"
#include "client/spool/spooling.h"
#include "common/base/mem.h"
#include "common/base/table.h"

struct route_queue {
    struct spooler *spooler;
    char topic[SPOOL_NAME_MAX];
    struct sending_list sends;
    UT_hash_handle hh;
};

/* A message that may go to any queue chooses among the groups that are up; any other keeps to the layout. False: the
 * topic has no layout yet. */
static bool go_on(struct spooler *sp, struct sending *s)
{
    bool borrowed;
    const struct route *route = directory_route(sp->client, s->fields.topic.p);
    const struct route *layout = layout_of(sp->own, s->fields.topic.p, &borrowed);
    if (!layout)
        return false;
    s->borrowed = borrowed && !route;
    sp->ops->routed(s, route && sending_takes_any_queue(s) ? route : layout);
    return true;
}

static void fail(struct spooler *sp, struct sending *s, lmq_status status, const char *why)
{
    lmq_error error;
    client_fail(&error, status, "%s", why);
    sp->ops->ended(s, &error);
}

static void on_lookup(void *arg, enum lookup_outcome outcome, const struct route *route, const char *why)
{
    struct route_queue *q = arg;
    struct spooler *sp = q->spooler;
    HASH_DEL(sp->route_queues, q);
    layout_take_lookup(sp->own, q->topic, outcome, route);
    for (struct sending *s; (s = TAILQ_FIRST(&q->sends));) {
        TAILQ_REMOVE(&q->sends, s, link);
        if (go_on(sp, s))
            continue;
        if (outcome == LOOKUP_NOBODY)
            intake_unrouted(s, why);
        else
            fail(sp, s, LMQ_NO_ROUTE, why);
    }
    free(q);
}

/* Without asking anybody. False: that is not possible. */
static bool route_at_once(struct spooler *sp, struct sending *s)
{
    const char *topic = s->fields.topic.p;
    const struct route *route = directory_route(sp->client, topic);
    if (route)
        layout_learn(sp->own, topic, route, false);
    if ((route || layout_is_in_use(sp->own, topic)) && go_on(sp, s))
        return true;
    if (!lane_find(sp->own, s->fields.topic, true))
        return false;
    intake_unrouted(s, "no route to its topic is known");
    return true;
}

void spooler_find_route(struct sending *s)
{
    struct spooler *sp = s->producer->client->spooler;
    size_t len = s->fields.topic.len;
    if (len == 0 || len >= SPOOL_NAME_MAX || strlen(s->fields.topic.p) != len) {
        fail(sp, s, LMQ_INVALID, "a topic's name has 1 to 255 bytes, none of them NUL");
        return;
    }
    struct route_queue *q;
    HASH_FIND_STR(sp->route_queues, s->fields.topic.p, q);
    if (q) {
        TAILQ_INSERT_TAIL(&q->sends, s, link);
        return;
    }
    if (!s->doubted && route_at_once(sp, s))
        return;
    q = mem_new(1, sizeof *q);
    q->spooler = sp;
    snprintf(q->topic, sizeof q->topic, "%s", s->fields.topic.p);
    TAILQ_INIT(&q->sends);
    TAILQ_INSERT_TAIL(&q->sends, s, link);
    HASH_ADD_STR(sp->route_queues, topic, q);
    spool_lookup(sp->client, q->topic, s->deadline_ms, on_lookup, q);
}
