/* consumers.c - see consumers.h. */
#include "tests/sim/clients/consumers.h"

#include "common/base/mem.h"
#include "tests/sim/checks/history.h"
#include "tests/sim/clients/channel.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/replica/replica.h"

#define THINK_US          (100 * MS) /* mean pause between pulls, for each queue that there is */
#define COMMIT_US         (150 * MS)
#define OBSERVE_US        (200 * MS)
#define RETRY_US          (50 * MS)
#define PULL_SUSPEND      2 /* bits of sysFlag */
#define PULL_SUBSCRIPTION 4
#define PULL_COUNT_MAX    200u
#define SEEK_BACK         0.02 /* chance that a consumer reads again, which takes the index and the disk */
#define SEEK_BACK_MAX     400u
#define ASK_FOLLOWER      0.1 /* chance that an observer asks a replica that does not think it leads */

struct consumer {
    struct channel *channel;
    struct pull_question pull; /* The newest one. */
    uint64_t offset;           /* All before it was consumed. */
};

struct observer {
    struct channel *channel;
    bool waits, asks_for_end;
    uint32_t queue;
    uint64_t known; /* What the answer must show, since it was acknowledged before. */
};

struct consumers {
    struct world *w;
    struct consumer of_queue[SIM_QUEUES_MAX];
    struct observer of_replica[SIM_REPLICAS_MAX];
    struct channel *committer;
    uint64_t committing; /* The offset under way. */
};

/* ---- pulls ---- */

static void pull(void *arg, uint64_t queue, uint64_t unused);

/* The subscription may have reached another replica only, and a disk may have rotted. */
static bool may_fail(const struct world *w, const struct remoting_cmd *answer)
{
    return answer_is_failure(answer) || answer->code == RC_SUBSCRIPTION_NOT_EXIST ||
           (answer->code == RC_SYSTEM_ERROR && w->tune.rot);
}

static void on_pulled(void *arg, uint64_t queue, const struct remoting_cmd *answer)
{
    struct consumers *all = arg;
    struct consumer *c = &all->of_queue[queue];
    struct world *w = all->w;
    world_after(w, rng_below(&w->rng, 2 * THINK_US * w->tune.queues), pull, all, queue, 0);
    if (may_fail(w, answer))
        return;
    if (answer->code != RC_SUCCESS && answer->code != RC_PULL_NOT_FOUND &&
        answer->code != RC_PULL_RETRY_IMMEDIATELY && answer->code != RC_PULL_OFFSET_MOVED) {
        answer_unexpected(w, "a pull", answer);
        return;
    }
    struct pull_answer got = {.code = answer->code,
                              .next = answer_number(w, answer, "nextBeginOffset"),
                              .max = answer_number(w, answer, "maxOffset"),
                              .messages = answer->body};
    history_pulled(w->history, &c->pull, &got);
    if (got.next > c->offset)
        c->offset = got.next;
}

static void pull(void *arg, uint64_t queue, uint64_t unused)
{
    struct consumers *all = arg;
    struct consumer *c = &all->of_queue[queue];
    struct world *w = all->w;
    (void)unused;
    if (!w->has_topics || !channel_connect(c->channel)) {
        world_after(w, RETRY_US, pull, all, queue, 0);
        return;
    }
    uint64_t back = rng_chance(&w->rng, SEEK_BACK) ? rng_below(&w->rng, SEEK_BACK_MAX) : 0;
    c->pull = (struct pull_question){.queue = (uint32_t)queue,
                                     .offset = c->offset > back ? c->offset - back : 0,
                                     .count_max = (uint32_t)rng_between(&w->rng, 1, PULL_COUNT_MAX),
                                     .filters = queue % 2 == 1};
    history_pulls(w->history, &c->pull);
    bool has_subscription = c->pull.filters || rng_chance(&w->rng, 0.5);
    struct remoting_out out;
    request_begin_queue(&out, PULL_MESSAGE, SIM_GROUP, c->pull.queue);
    remoting_put_i64(&out, "queueOffset", (int64_t)c->pull.offset);
    remoting_put_i64(&out, "maxMsgNums", c->pull.count_max);
    remoting_put_i64(&out, "sysFlag", PULL_SUSPEND | (has_subscription ? PULL_SUBSCRIPTION : 0));
    remoting_put_i64(&out, "suspendTimeoutMillis", SIM_HOLD_US / MS);
    remoting_put_str(&out, "subscription", str_of(c->pull.filters ? SIM_TAG : "*"));
    channel_send(c->channel, &out, STR(""), on_pulled, queue);
}

static const char *heartbeat(void *arg)
{
    (void)arg;
    return "{\"clientID\":\"c\",\"consumerDataSet\":[{\"groupName\":\"" SIM_GROUP "\","
           "\"messageModel\":\"CLUSTERING\",\"consumeType\":\"CONSUME_PASSIVELY\",\"subscriptionDataSet\":"
           "[{\"topic\":\"" SIM_TOPIC "\",\"subString\":\"*\",\"subVersion\":1}]}]}";
}

bool consumers_are_settled(const struct consumers *all)
{
    for (uint32_t queue = 0; queue < all->w->tune.queues; queue++)
        if (!history_is_read(all->w->history, queue, all->of_queue[queue].offset, queue % 2 == 1))
            return false;
    return true;
}

/* ---- commits ---- */

static void commit(void *arg, uint64_t unused, uint64_t unused_too);

static void on_committed(void *arg, uint64_t queue, const struct remoting_cmd *answer)
{
    struct consumers *all = arg;
    struct world *w = all->w;
    world_after(w, COMMIT_US, commit, all, 0, 0);
    if (answer_is_failure(answer))
        return;
    if (answer->code != RC_SUCCESS) {
        answer_unexpected(w, "the commit of an offset", answer);
        return;
    }
    w->count.offset_commits++;
    history_offset_acked(w->history, (uint32_t)queue, all->committing);
}

/* With onlyForward, as our own clients do. Otherwise a commit that is late may take back a newer one. */
static void commit(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct consumers *all = arg;
    struct world *w = all->w;
    (void)unused, (void)unused_too;
    if (!w->has_topics || w->well_us > 0 || !channel_connect(all->committer)) {
        world_after(w, COMMIT_US, commit, all, 0, 0);
        return;
    }
    uint32_t queue = (uint32_t)rng_below(&w->rng, w->tune.queues);
    struct remoting_out out;
    all->committing = all->of_queue[queue].offset;
    request_begin_queue(&out, UPDATE_CONSUMER_OFFSET, SIM_GROUP, queue);
    remoting_put_i64(&out, "commitOffset", (int64_t)all->committing);
    remoting_put_bool(&out, "onlyForward", true);
    channel_send(all->committer, &out, STR(""), on_committed, queue);
}

/* ---- observers ---- */

static void on_observed(void *arg, uint64_t index, const struct remoting_cmd *answer)
{
    struct consumers *all = arg;
    struct observer *o = &all->of_replica[index];
    struct world *w = all->w;
    o->waits = false;
    if (answer_is_failure(answer))
        return;
    w->count.offset_queries++;
    if (o->asks_for_end && answer->code == RC_SUCCESS)
        history_end_told(w->history, o->queue, o->known, answer_number(w, answer, "offset"));
    else if (answer->code == RC_SUCCESS)
        history_offset_told(w->history, o->queue, o->known, answer_number(w, answer, "offset") + 1,
                            all->of_queue[o->queue].offset);
    else if (!o->asks_for_end && answer->code == RC_QUERY_NOT_FOUND)
        history_offset_told(w->history, o->queue, o->known, 0, 0);
    else
        answer_unexpected(w, "a question for an offset", answer);
}

static void observe_at(struct consumers *all, uint32_t index)
{
    struct observer *o = &all->of_replica[index];
    struct world *w = all->w;
    if (!o->channel)
        o->channel = channel_new(w, &(struct channel_opts){.only = index + 1, .arg = all});
    if (o->waits || !channel_connect(o->channel))
        return;
    o->waits = true;
    o->asks_for_end = rng_chance(&w->rng, 0.3);
    o->queue = (uint32_t)rng_below(&w->rng, w->tune.queues);
    o->known = o->asks_for_end ? history_end_acked(w->history, o->queue)
                               : history_offset_known(w->history, o->queue);
    struct remoting_out out;
    request_begin_queue(&out, o->asks_for_end ? GET_MAX_OFFSET : QUERY_CONSUMER_OFFSET, SIM_GROUP, o->queue);
    remoting_put_bool(&out, "setZeroIfNotFound", false);
    channel_send(o->channel, &out, STR(""), on_observed, index);
}

/* Most of all those who think that they lead: one of them may have been deposed. */
static void observe(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct consumers *all = arg;
    struct world *w = all->w;
    (void)unused, (void)unused_too;
    for (uint32_t i = 0; w->has_topics && i < w->replicas; i++)
        if (replica_leads(w->replica[i]) || rng_chance(&w->rng, ASK_FOLLOWER))
            observe_at(all, i);
    world_after(w, rng_below(&w->rng, 2 * OBSERVE_US), observe, all, 0, 0);
}

struct consumers *consumers_start(struct world *w)
{
    struct consumers *all = mem_new(1, sizeof *all);
    all->w = w;
    all->committer = channel_new(w, &(struct channel_opts){.arg = all});
    for (uint32_t queue = 0; queue < w->tune.queues; queue++) {
        all->of_queue[queue].channel = channel_new(
            w, &(struct channel_opts){.held_us = SIM_HOLD_US, .heartbeat = heartbeat, .arg = all});
        world_after(w, 0, pull, all, queue, 0);
    }
    world_after(w, 0, commit, all, 0, 0);
    world_after(w, 0, observe, all, 0, 0);
    return all;
}
