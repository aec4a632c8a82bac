/* route_cache.c - keeps each topic's last route, and lets sends wait in order for a new one; see route_cache.h. */
#include "broker/protocols/grpc/core/route_cache.h"

#include <stdlib.h>

#include "broker/protocols/grpc/core/status.h"
#include "common/base/mem.h"
#include "common/base/table.h"

#define FRESH_MS   1000u  /* A route is used this long without a query. */
#define RECENT_MS  4000u  /* route_cache_recent gives it this much longer. */
#define ABSENT_MS  30000u /* A group that is down keeps its keys this long, about as with RocketMQ's proxy. */
#define TOPICS_MAX 4096u  /* Beyond this, the oldest route is dropped. */

struct cached_route {
    struct arena arena; /* It holds all that the fields point to. */
    struct route route;
    uint64_t *seen_ms; /* For each group, the loop time at which a query has last listed it. */
    uint64_t expires_ms;
    UT_hash_handle hh;
};

/* A call that waits for a route. The first one of a client and topic makes the query, and is in its session's list. */
struct route_waiter {
    struct call *call;
    struct str topic;
    route_fn done;
    struct route_waiter *next, *last; /* Only the first waiter knows the last. */
    LIST_ENTRY(route_waiter) link;
};

/* It stands for the route of any topic that its first send will create. */
static const struct route template_route = {.is_template = true};

static struct cached_route *find(const struct gateway *gateway, struct str topic)
{
    struct cached_route *cached;
    HASH_FIND(hh, gateway->routes, topic.p, topic.len, cached);
    return cached;
}

static void drop(struct gateway *gateway, struct cached_route *cached)
{
    HASH_DEL(gateway->routes, cached);
    ENSURE(gateway->routes != cached);
    arena_release(&cached->arena);
    free(cached);
}

static void append_group(struct cached_route *cached, const struct route_group *group, uint64_t seen_ms)
{
    cached->seen_ms[cached->route.count] = seen_ms;
    struct route_group *copy = &cached->route.groups[cached->route.count++];
    *copy = *group;
    copy->broker = arena_message(&cached->arena, &mq__broker__descriptor);
    copy->broker->name = arena_copy(&cached->arena, str_of(group->broker->name));
    copy->address = arena_copy(&cached->arena, str_of(group->address));
    copy->type = "";
}

/* Returns a copy of `route`, with those groups of `old` that went down recently. `old` may be NULL. */
static struct cached_route *merge(const struct route *route, const struct cached_route *old, uint64_t now_ms)
{
    uint32_t old_count = old && !route->is_complete ? old->route.count : 0;
    struct cached_route *cached = mem_new(1, sizeof *cached);
    cached->route.groups = arena_new(&cached->arena, route->count + old_count, sizeof *route->groups);
    cached->seen_ms = arena_new(&cached->arena, route->count + old_count, sizeof *cached->seen_ms);
    cached->expires_ms = now_ms + FRESH_MS;
    for (uint32_t i = 0, k = 0; i < route->count || k < old_count;) {
        int order = k == old_count ? -1
                    : i == route->count
                        ? 1
                        : strcmp(route->groups[i].broker->name, old->route.groups[k].broker->name);
        if (order <= 0)
            append_group(cached, &route->groups[i++], now_ms);
        else if (now_ms - old->seen_ms[k] < ABSENT_MS)
            append_group(cached, &old->route.groups[k], old->seen_ms[k]);
        k += order >= 0;
    }
    return cached;
}

/* Takes in the result of a query, and returns the route to use, or NULL. After a failure that is the last one. */
static const struct route *update(struct gateway *gateway, struct str topic, const struct route *route,
                                  const Mq__Status *failure)
{
    struct cached_route *old = find(gateway, topic);
    if (!route && failure->code != MQ__CODE__TOPIC_NOT_FOUND)
        return old ? &old->route : NULL;
    bool exists = route && !route->is_template;
    struct cached_route *cached = exists ? merge(route, old, loop_now_ms(gateway->front->loop)) : NULL;
    if (old)
        drop(gateway, old);
    if (!cached)
        return route ? &template_route : NULL;
    if (HASH_COUNT(gateway->routes) == TOPICS_MAX)
        drop(gateway, gateway->routes);
    const char *key = arena_copy(&cached->arena, topic);
    HASH_ADD_KEYPTR(hh, gateway->routes, key, topic.len, cached);
    return &cached->route;
}

static void on_route(struct call *call, const struct route *route, Mq__Status *failure)
{
    struct route_waiter *waiter = LIST_FIRST(&call->session->route_waiters);
    while (waiter->call != call)
        waiter = LIST_NEXT(waiter, link);
    LIST_REMOVE(waiter, link);
    route = update(call->gateway, waiter->topic, route && route->with_absent ? route->with_absent : route,
                   failure);
    /* A callback may finish its call, whose arena holds its waiter and its failure. */
    while (waiter) {
        struct route_waiter *next = waiter->next;
        Mq__Status *next_failure =
            next && !route ? status_new(&next->call->arena, failure->code, "%s", failure->message) : NULL;
        waiter->done(waiter->call, route, route ? NULL : failure);
        waiter = next;
        failure = next_failure;
    }
}

void route_cache_query(struct call *call, struct str topic, route_fn done)
{
    struct route_waiter *first = LIST_FIRST(&call->session->route_waiters);
    while (first && !str_eq(first->topic, topic))
        first = LIST_NEXT(first, link);
    const struct cached_route *cached = find(call->gateway, topic);
    if (!first && cached && loop_now_ms(call->gateway->front->loop) < cached->expires_ms) {
        done(call, &cached->route, NULL);
        return;
    }
    struct route_waiter *waiter = arena_new(&call->arena, 1, sizeof *waiter);
    *waiter = (struct route_waiter){.call = call, .topic = topic, .done = done, .last = waiter};
    if (first) {
        first->last->next = waiter;
        first->last = waiter;
    } else {
        LIST_INSERT_HEAD(&call->session->route_waiters, waiter, link);
        route_query(call, topic, NULL, on_route);
    }
}

const struct route *route_cache_recent(const struct gateway *gateway, struct str topic)
{
    const struct cached_route *cached = find(gateway, topic);
    bool is_recent = cached && cached->expires_ms > 0 &&
                     loop_now_ms(gateway->front->loop) < cached->expires_ms + RECENT_MS;
    return is_recent ? &cached->route : NULL;
}

void route_cache_expire(struct gateway *gateway, struct str topic)
{
    struct cached_route *cached = find(gateway, topic);
    if (cached)
        cached->expires_ms = 0;
}

void route_cache_free(struct gateway *gateway)
{
    while (gateway->routes)
        drop(gateway, gateway->routes);
}
