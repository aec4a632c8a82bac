/* steps.c - see steps.h. */
#include "console/http/steps.h"

#include "admin/bulkhead.h"
#include "common/auth/credentials.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/runtime/worker.h"

#define REQUESTS_PER_THREAD 8u /* running or waiting; more get 503 */

enum { POOL_USERS, POOL_STREAMS, POOL_GUESTS, POOL_COUNT };

static const struct {
    const char *name;
    uint32_t threads;
} pool_kinds[POOL_COUNT] = {
    [POOL_USERS] = {"mq-users", 8},
    [POOL_STREAMS] = {"mq-streams", 4},
    [POOL_GUESTS] = {"mq-guests", 1}, /* hashing a password takes 16 MiB */
};

struct pool {
    struct worker *worker;
    struct bulkhead *bulkhead;
    uint32_t requests, requests_max;
};

struct steps {
    struct loop *loop;
    const struct settings *settings;
    struct console *console;
    struct namesrv_list *namesrv;
    struct credentials *credentials; /* those of `loop`, for the workers' loops */
    struct pool pools[POOL_COUNT];
    atomic_bool stopping;
};

struct task {
    struct job job; /* first: a job is its task */
    struct steps *steps;
    struct pool *pool;
    struct api_request *rq;
    steps_done *done;
    void *arg;
};

static void reply_busy(struct api_request *rq)
{
    reply_problem(rq, 503, "busy", "the console has no worker free for this; nothing was done, try again");
}

/* Each request has connections of its own, so none meets one that died while nobody looked. */
static void run_on_worker(struct job *job)
{
    struct task *t = (struct task *)job;
    struct api_request *rq = t->rq;
    if (t->steps->stopping || clock_mono_ms() >= rq->deadline_ms) {
        reply_busy(rq);
        return;
    }
    struct loop *loop = loop_new();
    credentials_attach(t->steps->credentials, loop);
    struct addresses namesrv = {0};
    namesrv_list_news(t->steps->namesrv, &(uint32_t){0}, &namesrv);
    rq->namesrv = &namesrv;
    rq->asker = asker_new(loop);
    asker_limit(rq->asker, rq->deadline_ms, t->pool->bulkhead);
    rq->endpoint->on_worker(rq);
    asker_free(rq->asker);
    rq->asker = NULL;
    rq->namesrv = NULL;
    loop_free(loop);
}

static void back_on_loop(struct job *job)
{
    struct task *t = (struct task *)job;
    struct api_request *rq = t->rq;
    t->pool->requests--;
    rq->console = t->steps->console;
    if (rq->endpoint->after)
        rq->endpoint->after(rq);
    t->done(rq, t->arg);
    request_free(rq);
    free(t);
}

static struct pool *pool_for(struct steps *steps, const struct api_request *rq)
{
    if (rq->endpoint->role == ROLE_NONE)
        return &steps->pools[POOL_GUESTS];
    return &steps->pools[rq->exchange ? POOL_USERS : POOL_STREAMS];
}

static void hand_to_worker(struct steps *steps, struct api_request *rq, steps_done *done, void *arg)
{
    struct pool *pool = pool_for(steps, rq);
    struct task *t = mem_new(1, sizeof *t);
    *t = (struct task){{.run = run_on_worker, .done = back_on_loop}, steps, pool, rq, done, arg};
    uint32_t own_ms = rq->endpoint->timeout_ms;
    rq->deadline_ms = clock_mono_ms() + (own_ms > 0 ? own_ms : (uint64_t)steps->settings->request_timeout_ms);
    rq->console = NULL;
    if (++pool->requests > pool->requests_max || steps->stopping ||
        worker_submit(pool->worker, &t->job) != 0) {
        reply_busy(rq);
        back_on_loop(&t->job);
    }
}

void steps_run(struct steps *steps, struct api_request *rq, steps_done *done, void *arg)
{
    rq->settings = steps->settings;
    rq->console = steps->console;
    if (rq->status == 0 && request_needs(rq, rq->endpoint->role) && rq->endpoint->on_loop)
        rq->endpoint->on_loop(rq);
    if (rq->status == 0 && rq->endpoint->on_worker) {
        hand_to_worker(steps, rq, done, arg);
        return;
    }
    done(rq, arg);
    request_free(rq);
}

uint32_t steps_under_way(const struct steps *steps)
{
    uint32_t count = 0;
    for (int i = 0; i < POOL_COUNT; i++)
        count += steps->pools[i].requests;
    return count;
}

struct steps *steps_new(struct loop *loop, const struct settings *settings, struct console *console,
                        struct namesrv_list *namesrv)
{
    struct steps *steps = mem_new(1, sizeof *steps);
    steps->loop = loop;
    steps->settings = settings;
    steps->console = console;
    steps->namesrv = namesrv;
    steps->credentials = credentials_of(loop);
    for (int i = 0; i < POOL_COUNT; i++)
        steps->pools[i] = (struct pool){
            .worker = worker_new(loop, pool_kinds[i].name, pool_kinds[i].threads),
            .bulkhead = bulkhead_new(),
            .requests_max = pool_kinds[i].threads * REQUESTS_PER_THREAD,
        };
    return steps;
}

void steps_free(struct steps *steps)
{
    steps->stopping = true;
    while (steps_under_way(steps) > 0)
        loop_turn(steps->loop, 100);
    loop_turn(steps->loop, 0); /* writes the last replies */
    for (int i = 0; i < POOL_COUNT; i++) {
        worker_free(steps->pools[i].worker);
        bulkhead_free(steps->pools[i].bulkhead);
    }
    free(steps);
}
