/* shared.c - the sources of a shared consumer, their timers, and the calls that wait for them. See shared.h. */
#include "client/consumer/shared.h"

#include <stdlib.h>

#include "client/base/handover.h"
#include "client/consumer/consuming.h"
#include "client/route/groups.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"

#define TICK_MS  20u   /* A source that is not idle looks at its leases this often. */
#define CLOSE_MS 5000u /* It limits the wait for the last requests of a consumer that closes. */

static void on_timer(void *arg)
{
    struct pop_source *s = arg;
    struct lmq_consumer *c = s->consumer;
    bool fetches = !c->closing && !c->paused && s->queue_count > 0;
    queues_collect(c);
    if (c->closing || c->paused)
        leases_give_back(s, false);
    s->woken = false;
    leases_send(s);
    if (fetches)
        pop_fetch(s);
    else
        pop_cancel(s, false);
    if (!s->woken && (s->lease_count > 0 || (fetches && !s->long_poll.source)))
        timer_start(&s->timer, TICK_MS);
    wishes_look(&c->wishes);
}

static void add_source(struct subscription *subscription, struct group *g)
{
    struct lmq_consumer *c = subscription->consumer;
    struct pop_source *s;
    TAILQ_FOREACH(s, &c->shared.sources, link)
        if (s->subscription == subscription && s->group == g)
            return;
    s = mem_new(1, sizeof *s);
    s->consumer = c;
    s->subscription = subscription;
    s->group = g;
    s->has_messages = true; /* The first pop also decides where a new group begins. */
    s->renew_ms = s->until_ms = UINT64_MAX;
    TAILQ_INIT(&s->held);
    TAILQ_INIT(&s->due);
    TAILQ_INIT(&s->calls);
    tray_init(&s->tray, c->handout, NULL, c->orderly ? TRAY_BY_KEY : TRAY_CONCURRENT);
    s->tray.source = s;
    timer_init(&s->timer, c->client->loop, on_timer, s);
    TAILQ_INSERT_TAIL(&c->shared.sources, s, link);
}

void shared_take_route(struct subscription *subscription, const struct route *r)
{
    struct lmq_consumer *c = subscription->consumer;
    for (uint32_t i = 0; i < r->broker_count; i++) {
        struct group *g = group_find(c->client, r->brokers[i].name);
        if (g)
            add_source(subscription, g);
    }
    /* A source stays when its group leaves the route, because it may still have leases there. */
    struct pop_source *s;
    TAILQ_FOREACH(s, &c->shared.sources, link) {
        if (s->subscription != subscription)
            continue;
        const struct route_broker *b = route_find(r, s->group->name);
        s->queue_count = b ? route_broker_read_queues(b) : 0;
        source_wake(s);
    }
}

void shared_wake(struct lmq_consumer *c)
{
    struct pop_source *s;
    TAILQ_FOREACH(s, &c->shared.sources, link) {
        /* The tray is paused at once, so that lmq_consumer_pause has taken effect when it returns. */
        tray_pause(&s->tray, c->paused);
        source_wake(s);
    }
}

uint64_t shared_lag(const struct lmq_consumer *c)
{
    uint64_t lag = 0;
    const struct pop_source *s;
    TAILQ_FOREACH(s, &c->shared.sources, link)
        lag += s->backlog + s->held_count;
    return lag;
}

/* ---- waiting for acknowledgements ---- */

struct ack_wait {
    struct lmq_consumer *consumer;
    uint64_t finished, failed;
};

static void note_finished(void *arg)
{
    struct ack_wait *w = arg;
    w->finished = w->consumer->shared.finished;
}

static bool are_acks_answered(const void *arg)
{
    const struct ack_wait *w = arg;
    const struct pop_source *s;
    TAILQ_FOREACH(s, &w->consumer->shared.sources, link)
        if (leases_are_pending(s, w->finished))
            return false;
    return true;
}

static void take_failures(void *arg)
{
    struct ack_wait *w = arg;
    w->failed = w->consumer->shared.failed_acks;
    w->consumer->shared.failed_acks = 0;
}

lmq_status shared_await_acks(struct lmq_consumer *c, uint64_t end_ms, lmq_error *error)
{
    struct ack_wait w = {.consumer = c};
    client_run(c->client, note_finished, &w);
    if (!wishes_wait(c->client, &c->wishes, are_acks_answered, &w, end_ms))
        return client_fail(error, LMQ_TIMEOUT, "not all acknowledgements were confirmed in time");
    client_run(c->client, take_failures, &w);
    if (w.failed > 0)
        return client_fail(error, LMQ_IO,
                           "%llu of the acknowledgements failed; those messages may come again",
                           (unsigned long long)w.failed);
    return LMQ_OK;
}

/* ---- closing ---- */

void shared_give_back(struct lmq_consumer *c)
{
    struct pop_source *s;
    TAILQ_FOREACH(s, &c->shared.sources, link) {
        leases_give_back(s, true);
        source_wake(s);
    }
}

static bool is_idle(const void *arg)
{
    const struct lmq_consumer *c = arg;
    const struct pop_source *s;
    TAILQ_FOREACH(s, &c->shared.sources, link)
        if (s->lease_count > 0 || s->requested > 0)
            return false;
    return true;
}

void shared_await_close(struct lmq_consumer *c)
{
    if (!wishes_wait(c->client, &c->wishes, is_idle, c, clock_mono_ms() + CLOSE_MS))
        LOG_WARN("consumer closes without an answer from a broker",
                 "group=%s effect=\"its messages come again when their leases end\"", c->group);
}

void shared_free(struct lmq_consumer *c)
{
    struct pop_source *s, *next;
    TAILQ_FOREACH(s, &c->shared.sources, link) {
        pop_cancel(s, true);
        leases_free(s); /* The program's callback may look at any source, so none is freed yet. */
    }
    for (s = TAILQ_FIRST(&c->shared.sources); s; s = next) {
        next = TAILQ_NEXT(s, link);
        timer_release(&s->timer);
        free(s);
    }
    TAILQ_INIT(&c->shared.sources);
}
