/* consumers.c - see consumers.h. */
#include "tests/sim/clients/consumers.h"

#include <sys/param.h>

#include "common/base/mem.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/history.h"
#include "tests/sim/clients/channel.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/replica/replica.h"

#define THINK_US       (100 * MS) /* mean pause between pulls, for each queue that there is */
#define COMMIT_US      (300 * MS)
#define COMMITTERS     2u /* One of them may wait at a leader that was deposed. */
#define OBSERVE_US     (400 * MS)
#define PRESS_US       (30 * MS) /* between questions while two replicas think that they lead */
#define RETRY_US       (50 * MS)
#define PULL_COUNT_MAX 200u
#define SEEK_BACK      0.02 /* chance that a consumer reads again, which takes the index and the disk */
#define SEEK_BACK_MAX  400u
#define ASK_FOLLOWER   0.1 /* chance that an observer asks a replica that does not think it leads */

struct consumer {
    struct channel *channel;
    struct pull_question pull; /* The newest one. */
    uint64_t offset;           /* All before it was consumed. */
    uint64_t back;             /* The next pull begins so much earlier. */
};

/* A commit or a question for an offset, as it travels in a tag. */
struct note {
    uint32_t queue;
    uint32_t kind;   /* which committer; or 1 if the question is for the end of the queue */
    uint64_t offset; /* What is committed; or what the answer must show, since it was acknowledged before. */
};

struct consumers {
    struct world *w;
    struct consumer of_queue[SIM_QUEUES_MAX];
    struct channel *observers[SIM_REPLICAS_MAX], *committers[COMMITTERS];
    dl_peer_t elected; /* most recently */
    bool presses;
};

static uint64_t tag_of(struct note n)
{
    return (n.offset * 2 + n.kind) * SIM_QUEUES_MAX + n.queue;
}

static struct note note_of(uint64_t tag)
{
    return (struct note){tag % SIM_QUEUES_MAX, tag / SIM_QUEUES_MAX % 2, tag / SIM_QUEUES_MAX / 2};
}

/* ---- pulls ---- */

static void pull(void *arg, uint64_t queue, uint64_t unused);

static void on_pulled(void *arg, uint64_t queue, const struct remoting_cmd *answer)
{
    struct consumers *all = arg;
    struct consumer *c = &all->of_queue[queue];
    struct world *w = all->w;
    world_after(w, rng_below(&w->rng, 2 * THINK_US * w->tune.queues), pull, all, queue, 0);
    /* The subscription may have reached another replica only. */
    if (!answer || answer->code == RC_SUBSCRIPTION_NOT_EXIST || !answer_is_pulled(w, answer, false))
        return;
    if (answer_sends_back(w, answer)) {
        c->back = c->offset - MIN(c->offset, answer_number(w, answer, "nextBeginOffset"));
        return;
    }
    struct pull_answer got = {.code = answer->code,
                              .next = answer_number(w, answer, "nextBeginOffset"),
                              .max = answer_number(w, answer, "maxOffset"),
                              .messages = answer->body,
                              .is_interrupted = str_eq(answer->remark, STR("SUBSCRIPTION_CHANGED"))};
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
    uint64_t back =
        c->back == 0 && rng_chance(&w->rng, SEEK_BACK) ? rng_below(&w->rng, SEEK_BACK_MAX) : c->back;
    c->back = 0;
    c->pull = (struct pull_question){.queue = (uint32_t)queue,
                                     .offset = c->offset > back ? c->offset - back : 0,
                                     .count_max = (uint32_t)rng_between(&w->rng, 1, PULL_COUNT_MAX),
                                     .filters = queue % 2 == 1};
    history_pulls(w->history, &c->pull);
    bool has_subscription = c->pull.filters || rng_chance(&w->rng, 0.5);
    struct remoting_out out;
    request_begin_queue(&out, PULL_MESSAGE, SIM_GROUP, SIM_TOPIC, c->pull.queue);
    remoting_put_i64(&out, "queueOffset", (int64_t)c->pull.offset);
    remoting_put_i64(&out, "maxMsgNums", c->pull.count_max);
    remoting_put_i64(&out, "sysFlag", SIM_PULL_SUSPEND | (has_subscription ? SIM_PULL_SUBSCRIPTION : 0));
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

void consumers_read_again(struct consumers *all, dl_pos_t position)
{
    for (uint32_t queue = 0; queue < all->w->tune.queues; queue++) {
        struct consumer *c = &all->of_queue[queue];
        uint64_t offset = history_offset_before(all->w->history, queue, position);
        c->back = c->offset > offset ? c->offset - offset : 0;
    }
}

bool consumers_are_settled(const struct consumers *all)
{
    for (uint32_t queue = 0; queue < all->w->tune.queues; queue++)
        if (!history_is_read(all->w->history, queue, all->of_queue[queue].offset, queue % 2 == 1))
            return false;
    return true;
}

/* ---- commits ---- */

static void commit(void *arg, uint64_t committer, uint64_t unused);

static void on_offset_stored(void *arg, uint64_t tag, const struct remoting_cmd *answer)
{
    struct consumers *all = arg;
    struct world *w = all->w;
    struct note n = note_of(tag);
    if (answer_is_failure(answer) || answer_sends_back(w, answer))
        return;
    if (answer->code != RC_SUCCESS) {
        answer_unexpected(w, "the commit of an offset", answer);
        return;
    }
    w->count.offset_commits++;
    history_offset_acked(w->history, n.queue, n.offset);
}

static void on_committed(void *arg, uint64_t tag, const struct remoting_cmd *answer)
{
    struct consumers *all = arg;
    world_after(all->w, COMMIT_US, commit, all, note_of(tag).kind, 0);
    on_offset_stored(all, tag, answer);
}

static void send_commit(struct consumers *all, struct channel *channel, uint32_t committer, answer_fn fn)
{
    uint32_t queue = (uint32_t)rng_below(&all->w->rng, all->w->tune.queues);
    struct note n = {queue, committer, all->of_queue[queue].offset};
    struct remoting_out out;
    request_begin_commit(&out, SIM_GROUP, SIM_TOPIC, queue, n.offset);
    channel_send(channel, &out, STR(""), fn, tag_of(n));
}

static void commit(void *arg, uint64_t committer, uint64_t unused)
{
    struct consumers *all = arg;
    struct world *w = all->w;
    (void)unused;
    if (w->has_topics && w->well_us == 0 && channel_connect(all->committers[committer]))
        send_commit(all, all->committers[committer], (uint32_t)committer, on_committed);
    else
        world_after(w, COMMIT_US, commit, all, committer, 0);
}

/* ---- observers ---- */

static void on_observed(void *arg, uint64_t tag, const struct remoting_cmd *answer)
{
    struct consumers *all = arg;
    struct world *w = all->w;
    struct note n = note_of(tag);
    if (answer_is_failure(answer))
        return;
    w->count.offset_queries++;
    if (n.kind == 1 && answer->code == RC_SUCCESS)
        history_end_told(w->history, n.queue, n.offset, answer_number(w, answer, "offset"));
    else if (answer->code == RC_SUCCESS)
        history_offset_told(w->history, n.queue, n.offset, answer_number(w, answer, "offset") + 1,
                            all->of_queue[n.queue].offset);
    else if (n.kind == 0 && answer->code == RC_QUERY_NOT_FOUND)
        history_offset_told(w->history, n.queue, n.offset, 0, 0);
    else
        answer_unexpected(w, "a question for an offset", answer);
}

static bool connect_observer(struct consumers *all, uint32_t index)
{
    if (!all->observers[index])
        all->observers[index] = channel_new(all->w, &(struct channel_opts){.only = index + 1, .arg = all});
    return channel_connect(all->observers[index]) != 0;
}

static void observe_at(struct consumers *all, uint32_t index)
{
    struct world *w = all->w;
    if (!connect_observer(all, index))
        return;
    struct note n = {.kind = rng_chance(&w->rng, 0.3)};
    n.queue = (uint32_t)rng_below(&w->rng, w->tune.queues);
    n.offset = n.kind ? history_end_acked(w->history, n.queue) : history_offset_known(w->history, n.queue);
    struct remoting_out out;
    request_begin_queue(&out, n.kind ? GET_MAX_OFFSET : QUERY_CONSUMER_OFFSET, SIM_GROUP, SIM_TOPIC, n.queue);
    remoting_put_bool(&out, "setZeroIfNotFound", false);
    channel_send(all->observers[index], &out, STR(""), on_observed, tag_of(n));
}

/* The other clients still wait for the old leader. So an offset is committed at the new one, and asked of the old. */
static void press(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct consumers *all = arg;
    struct world *w = all->w;
    uint32_t leaders = 0;
    (void)unused, (void)unused_too;
    for (uint32_t i = 0; i < w->replicas; i++)
        leaders += replica_leads(w->replica[i]);
    all->presses = leaders > 1 && w->has_topics;
    if (!all->presses)
        return;
    w->count.deposed_asked++;
    for (uint32_t i = 0; i < w->replicas; i++)
        if (replica_leads(w->replica[i]) && i + 1 != all->elected)
            observe_at(all, i);
    if (w->well_us == 0 && connect_observer(all, all->elected - 1))
        send_commit(all, all->observers[all->elected - 1], 0, on_offset_stored);
    world_after(w, PRESS_US, press, all, 0, 0);
}

void consumers_on_elected(struct consumers *all, dl_peer_t leader)
{
    all->elected = leader;
    if (!all->presses)
        world_after(all->w, 0, press, all, 0, 0);
    all->presses = true;
}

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
    for (uint32_t i = 0; i < COMMITTERS; i++) {
        all->committers[i] = channel_new(w, &(struct channel_opts){.arg = all});
        world_after(w, 0, commit, all, i, 0);
    }
    for (uint32_t queue = 0; queue < w->tune.queues; queue++) {
        all->of_queue[queue].channel = channel_new(
            w, &(struct channel_opts){.held_us = SIM_HOLD_US, .heartbeat = heartbeat, .arg = all});
        world_after(w, 0, pull, all, queue, 0);
    }
    world_after(w, 0, observe, all, 0, 0);
    return all;
}
