/* static_clients.c - creates, moves, writes and reads the static topic; see static_clients.h. */
#include "tests/sim/clients/static_clients.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/state/static/static.h"
#include "common/json/json_put.h"
#include "tests/lib/chance.h"
#include "tests/sim/clients/channel.h"
#include "tests/sim/replica/replica.h"

#define MOVERS        2u
#define RETRY_US      (200 * MS)
#define SEND_PAUSE_US (150 * MS) /* These three are means. */
#define PULL_PAUSE_US (300 * MS)
#define MOVE_PAUSE_US (1500 * MS)
#define HOLD_MS       1000u
#define OTHER_GROUP   0.2  /* These are the chances that a client turns to another group, ... */
#define LOSE          0.1  /* ... that it ignores an acknowledgement, ... */
#define READ_AGAIN    0.01 /* ... and that it goes back to the queue's beginning. */

struct client {
    struct static_clients *all;
    struct channel *channels[SIM_GROUPS_MAX];
    uint32_t group; /* of the newest request */
    uint32_t queue;
    uint64_t next;  /* a producer's number, or a consumer's offset */
    bool is_repeat; /* The producer has sent this message before. */
    bool is_last;   /* The faults were over when this message, or this pass through the queue, began. */
    bool is_done;
};

struct static_clients {
    struct sim_cluster *cluster;
    struct world *w;
    uint32_t moves;
    struct client movers[MOVERS], producers[SIM_STATIC_QUEUES], consumers[SIM_STATIC_QUEUES];
};

static void after(struct client *c, uint64_t mean_us, event_fn fn)
{
    world_after(c->all->w, rng_below(&c->all->w->rng, 2 * mean_us), fn, c, 0, 0);
}

static struct world *asked_group(const struct client *c)
{
    return &c->all->cluster->groups[c->group];
}

/* Returns the channel for the next request, or NULL. */
static struct channel *connect_anywhere(struct client *c)
{
    struct rng *rng = &c->all->w->rng;
    if (rng_chance(rng, OTHER_GROUP))
        c->group = (uint32_t)rng_below(rng, c->all->cluster->count);
    return channel_connect(c->channels[c->group]) ? c->channels[c->group] : NULL;
}

/* A group may not have heard of a new queue yet. */
static bool lacks_queue(const struct remoting_cmd *answer)
{
    return answer && answer->code == RC_NOT_LEADER_FOR_QUEUE;
}

/* ---- producers ---- */

static void produce(void *arg, uint64_t unused, uint64_t unused_too);

static void on_sent(void *arg, uint64_t unused, const struct remoting_cmd *answer)
{
    struct client *c = arg;
    struct world *w = asked_group(c);
    (void)unused;
    bool is_acked = !lacks_queue(answer) && answer_is_success(w, "a send to a static topic", answer);
    if (is_acked && answer_number(w, answer, "queueId") != c->queue)
        world_fail(w, "S2: a send to queue %u is acknowledged for another", c->queue);
    if (is_acked)
        move_history_acked(c->all->cluster->moves, c->group, c->queue, c->next,
                           answer_number(w, answer, "queueOffset"), c->is_repeat);
    c->is_repeat = !is_acked || (!w->healing && rng_chance(&w->rng, LOSE));
    c->next += !c->is_repeat;
    c->is_done = c->is_last && !c->is_repeat;
    if (!c->is_done)
        after(c, SEND_PAUSE_US, produce);
}

static void produce(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct client *c = arg;
    struct channel *channel = connect_anywhere(c);
    (void)unused, (void)unused_too;
    if (!channel) {
        after(c, RETRY_US, produce);
        return;
    }
    char properties[64];
    uint8_t body[sizeof(uint64_t)];
    struct remoting_out out;
    snprintf(properties, sizeof properties, "UNIQ_KEY\1%u-%" PRIu64 "\2", c->queue, c->next);
    put_le64(body, c->next);
    request_begin_send(&out, STR(SIM_STATIC_TOPIC), c->queue, MESSAGE_ONCE, str_of(properties));
    remoting_put_bool(&out, FIELD_LOGICAL, true);
    out.flag |= c->is_repeat ? REMOTING_AGAIN : 0;
    if (!c->is_repeat)
        c->is_last = c->all->w->healing;
    channel_send(channel, &out, (struct str){(const char *)body, sizeof body}, on_sent, 0);
}

/* ---- consumers ---- */

static void consume(void *arg, uint64_t unused, uint64_t unused_too);

static void on_pulled(void *arg, uint64_t unused, const struct remoting_cmd *answer)
{
    struct client *c = arg;
    struct world *w = asked_group(c);
    (void)unused;
    /* The group with the piece may be another, whose disk has rotted. */
    bool is_unreadable = answer && answer->code == RC_SYSTEM_ERROR && c->all->cluster->has_rot;
    if (answer && !is_unreadable && !lacks_queue(answer) && answer_is_pulled(w, answer, false)) {
        uint64_t next = answer_number(w, answer, "nextBeginOffset");
        if (!answer_says(answer, "HISTORY_CHANGED"))
            move_history_pulled(c->all->cluster->moves, c->queue, c->next, answer->body,
                                (uint64_t)remoting_i64_or(answer, FIELD_OFFSET_DELTA, 0), next);
        else if (next > c->next)
            world_fail(w, "S3: a change of history sends the consumer of queue %u forward", c->queue);
        c->next = next;
    }
    bool is_behind = c->next < move_history_end(c->all->cluster->moves, c->queue);
    c->is_done = c->is_last && !is_behind;
    if (!c->is_done)
        after(c, is_behind && answer && answer->code == RC_SUCCESS ? MS : PULL_PAUSE_US, consume);
}

static void consume(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct client *c = arg;
    struct channel *channel = connect_anywhere(c);
    (void)unused, (void)unused_too;
    if (!channel) {
        after(c, RETRY_US, consume);
        return;
    }
    bool begins_last_pass = !c->is_last && c->all->producers[c->queue].is_done;
    if (begins_last_pass || (!c->all->w->healing && rng_chance(&c->all->w->rng, READ_AGAIN)))
        c->next = 0;
    c->is_last |= begins_last_pass;
    struct remoting_out out;
    request_begin_pull(&out, SIM_GROUP, SIM_STATIC_TOPIC, c->queue, c->next, HOLD_MS);
    remoting_put_bool(&out, FIELD_LOGICAL, true);
    channel_send(channel, &out, STR(""), on_pulled, 0);
}

/* ---- operators ---- */

/* Releases the mapping. */
static void send_mapping(struct client *c, struct static_mapping *wish, answer_fn fn)
{
    struct remoting_out out;
    snprintf(wish->broker, sizeof wish->broker, "%s", asked_group(c)->broker);
    struct buf *text = static_mapping_text(wish);
    request_begin(&out, UPDATE_AND_CREATE_STATIC_TOPIC);
    remoting_put_str(&out, "topic", STR(SIM_STATIC_TOPIC));
    remoting_put_str(&out, "attributes", STR("+deduplicate=true"));
    channel_send(c->channels[c->group], &out, buf_str(text), fn, 0);
    buf_unref(text);
    static_mapping_release(wish);
}

static struct static_piece new_piece(const struct world *w, uint32_t generation, uint32_t physical_queue)
{
    struct static_piece piece = {.generation = generation,
                                 .queue_id = physical_queue,
                                 .first_offset = generation == 0 ? 0 : STATIC_UNKNOWN,
                                 .length = STATIC_UNKNOWN};
    snprintf(piece.broker, sizeof piece.broker, "%s", w->broker);
    return piece;
}

/* The request is refused while a group cannot be reached, or when another operator was faster. */
static bool is_accepted(struct client *c, const struct remoting_cmd *answer)
{
    struct world *w = asked_group(c);
    if (!answer || answer->code != RC_INVALID_PARAMETER)
        return answer_is_success(w, "a change of a static topic", answer);
    world_note(w, "refuses a mapping: %.*s", (int)answer->remark.len, answer->remark.p);
    return false;
}

static void move(void *arg, uint64_t unused, uint64_t unused_too);

static void on_moved(void *arg, uint64_t unused, const struct remoting_cmd *answer)
{
    struct client *c = arg;
    (void)unused;
    c->all->w->count.moves_refused += !is_accepted(c, answer) && !answer_is_failure(answer);
    after(c, MOVE_PAUSE_US, move);
}

/* Returns the mapping of any replica, however stale, or NULL. */
static const struct static_mapping *look_up_mapping(const struct static_clients *all)
{
    const struct world *w = &all->cluster->groups[rng_below(&all->w->rng, all->cluster->count)];
    struct replica *r = w->replica[rng_below(&all->w->rng, w->replicas)];
    const struct topic *t = replica_alive(r) ? state_topic(replica_state(r), STR(SIM_STATIC_TOPIC)) : NULL;
    return t && t->static_topic ? &t->static_topic->mapping : NULL;
}

/* It never repeats a request, so the groups have to finish an interrupted move by themselves. */
static void move(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct client *c = arg;
    struct static_clients *all = c->all;
    const struct world *groups = all->cluster->groups;
    uint32_t count = all->cluster->count;
    (void)unused, (void)unused_too;
    if (all->w->healing || all->moves == STATIC_MOVES_MAX)
        return;
    const struct static_mapping *known = look_up_mapping(all);
    uint32_t id = (uint32_t)rng_below(&all->w->rng, SIM_STATIC_QUEUES);
    const struct static_piece *last = known ? static_queue_last(&known->queues[id]) : NULL;
    if (last)
        c->group = cluster_group(all->cluster, last->broker)->group;
    if (!last || last->first_offset == STATIC_UNKNOWN || !channel_connect(c->channels[c->group])) {
        after(c, RETRY_US, move);
        return;
    }
    const struct world *target = &groups[(c->group + rng_between(&all->w->rng, 1, count - 1)) % count];
    struct static_mapping wish = static_mapping_like(known, last->broker);
    wish.epoch = known->epoch + 1;
    static_mapping_widen(&wish, SIM_STATIC_QUEUES);
    for (uint32_t i = 0; i < known->queues[id].count; i++)
        static_mapping_append(&wish, id, known->queues[id].pieces[i]);
    static_mapping_append(&wish, id, new_piece(target, last->generation + 1, 0));
    all->moves++;
    send_mapping(c, &wish, on_moved);
}

static void create(void *arg, uint64_t unused, uint64_t unused_too);

static void on_created(void *arg, uint64_t unused, const struct remoting_cmd *answer)
{
    struct client *c = arg;
    struct static_clients *all = c->all;
    (void)unused;
    c->group += is_accepted(c, answer);
    if (c->group < all->cluster->count) {
        after(c, RETRY_US, create);
        return;
    }
    for (uint32_t i = 0; i < MOVERS; i++)
        after(&all->movers[i], MOVE_PAUSE_US, move);
    for (uint32_t i = 0; i < SIM_STATIC_QUEUES; i++) {
        after(&all->producers[i], SEND_PAUSE_US, produce);
        after(&all->consumers[i], PULL_PAUSE_US, consume);
    }
}

/* As the tools do, it sends the mapping to one group after the other. */
static void create(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct client *c = arg;
    const struct sim_cluster *cluster = c->all->cluster;
    (void)unused, (void)unused_too;
    if (!channel_connect(c->channels[c->group])) {
        after(c, RETRY_US, create);
        return;
    }
    struct static_mapping wish = {.topic = SIM_STATIC_TOPIC, .scope = STATIC_SCOPE, .epoch = 1};
    static_mapping_widen(&wish, SIM_STATIC_QUEUES);
    for (uint32_t id = 0; id < SIM_STATIC_QUEUES; id++)
        static_mapping_append(&wish, id,
                              new_piece(&cluster->groups[id % cluster->count], 0, id / cluster->count));
    send_mapping(c, &wish, on_created);
}

/* ---- life ---- */

bool static_clients_are_waiting(const struct static_clients *all, char why[MONITOR_TEXT_MAX])
{
    for (uint32_t i = 0; i < SIM_STATIC_QUEUES; i++) {
        if (all->consumers[i].is_done)
            continue;
        snprintf(why, MONITOR_TEXT_MAX, "S4: queue %u %s", i,
                 all->producers[i].is_done ? "has not been read" : "has taken no send");
        return true;
    }
    return false;
}

static void init_client(struct static_clients *all, struct client *c, uint32_t queue, uint64_t held_us)
{
    *c = (struct client){.all = all, .queue = queue};
    for (uint32_t i = 0; i < all->cluster->count; i++)
        c->channels[i] =
            channel_new(&all->cluster->groups[i], &(struct channel_opts){.held_us = held_us, .arg = c});
}

struct static_clients *static_clients_start(struct sim_cluster *c)
{
    struct static_clients *all = world_alloc(c->groups, sizeof *all);
    *all = (struct static_clients){.cluster = c, .w = c->groups};
    for (uint32_t i = 0; i < MOVERS; i++)
        init_client(all, &all->movers[i], 0, SIM_TIMEOUT_US);
    for (uint32_t i = 0; i < SIM_STATIC_QUEUES; i++) {
        init_client(all, &all->producers[i], i, 0);
        init_client(all, &all->consumers[i], i, HOLD_MS * MS);
    }
    world_after(all->w, 0, create, all->movers, 0, 0);
    return all;
}
