/* producer.c - chooses, sends and repeats a workload's messages; see producer.h. */
#include "tests/sim/clients/producer.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/lib/chance.h"
#include "tests/sim/checks/history.h"
#include "tests/sim/clients/channel.h"

#define RETRY_US         (100 * MS)
#define BATCH_MAX        4u
#define PROPERTIES_BYTES 64u

/* These are the chances that a send is a batch, that its response is ignored, and that a message is poison. */
#define BATCH  0.25
#define LOSE   0.05
#define POISON 0.05

struct workload_producer {
    struct world *w;
    struct producer_opts opts;
    struct channel *channel;
    /* These describe the newest send. */
    uint64_t first;
    uint32_t count, queue;
    bool is_undecided;
};

static void choose_messages(struct workload_producer *p)
{
    struct rng *rng = &p->w->rng;
    const struct topic_route *route = p->opts.route;
    enum key_use use = p->opts.key_use;
    p->first = topic_history_count(p->opts.topic);
    p->count =
        use != KEY_IS_PRIORITY && rng_chance(rng, BATCH) ? (uint32_t)rng_between(rng, 2, BATCH_MAX) : 1;
    struct topic_message m = {.key = (uint32_t)rng_below(rng, TOPIC_KEYS),
                              .batch_first = p->first,
                              .batch_count = p->count,
                              .ordered_until_us = use == KEY_IS_LITE_TOPIC ? NEVER : route->ordered_until_us};
    /* The hashes 0, 3, 6 and 9 have other queues at each count. */
    p->queue = (use == KEY_CHOOSES_QUEUE ? 3 * m.key : (uint32_t)rng_next(rng)) % route->write_queues;
    m.queue = route->may_change ? TOPIC_ANY_QUEUE : p->queue;
    if (use == KEY_IS_PRIORITY)
        m.queue = m.key < route->write_queues ? m.key : route->write_queues - 1;
    for (uint32_t i = 0; i < p->count; i++) {
        if (use == KEY_IS_LITE_TOPIC)
            m.key = (uint32_t)rng_below(rng, TOPIC_KEYS);
        m.is_poison = rng_chance(rng, POISON);
        (void)topic_history_sent(p->opts.topic, m);
    }
}

static struct str write_properties(const struct workload_producer *p, uint64_t number,
                                   char text[PROPERTIES_BYTES])
{
    static const char *const key_names[] = {"__SHARDINGKEY", "__SHARDINGKEY", "_SYS_MSG_PRIORITY_",
                                            "__LITE_TOPIC"};
    snprintf(text, PROPERTIES_BYTES, "UNIQ_KEY\1%s%" PRIu64 "\2%s\1%u\2", topic_history_name(p->opts.topic),
             number, key_names[p->opts.key_use], topic_history_at(p->opts.topic, number)->key);
    return str_of(text);
}

static void send_next(void *arg, uint64_t unused, uint64_t unused_too);

static void on_sent(void *arg, uint64_t unused, const struct remoting_cmd *answer)
{
    struct workload_producer *p = arg;
    struct world *w = p->w;
    (void)unused;
    if (p->opts.quota)
        quota_history_answered(p->opts.quota, answer);
    if (!w->healing && rng_chance(&w->rng, LOSE))
        answer = NULL;
    bool lacks_queue = answer && answer->code == RC_INVALID_PARAMETER && p->opts.route->may_change;
    if (lacks_queue || answer_is_refusal(answer)) {
        if (!p->is_undecided)
            topic_history_refused(p->opts.topic, p->first);
        p->is_undecided = p->is_undecided && !lacks_queue;
    } else if (answer_is_success(w, "a workload's send", answer)) {
        topic_history_acked(p->opts.topic, p->first, answer_number(w, answer, "queueId"),
                            answer_number(w, answer, "queueOffset"), remoting_str(answer, "msgId"));
        w->count.batches_repeated += p->count > 1 && remoting_bool_or(answer, FIELD_REPEATED, false);
        p->is_undecided = false;
    } else {
        p->is_undecided = true;
    }
    world_after(w, p->is_undecided ? RETRY_US : rng_below(&w->rng, 2 * p->opts.pause_us), send_next, p, 0, 0);
}

static void send_next(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct workload_producer *p = arg;
    (void)unused, (void)unused_too;
    if (p->w->well_us > 0)
        return;
    if (!channel_connect(p->channel)) {
        world_after(p->w, RETRY_US, send_next, p, 0, 0);
        return;
    }
    if (!p->is_undecided)
        choose_messages(p);
    char properties[PROPERTIES_BYTES];
    uint8_t bytes[BATCH_MAX * (BATCH_PART_BYTES + PROPERTIES_BYTES + TOPIC_BODY_BYTES)];
    struct wr payload = wr_of(bytes, sizeof bytes);
    for (uint64_t number = p->first; number < p->first + p->count; number++) {
        uint8_t body[TOPIC_BODY_BYTES];
        history_fill_body(number, body, sizeof body);
        if (p->count == 1)
            wr_bytes(&payload, body, sizeof body);
        else
            batch_write(&payload, 0, write_properties(p, number, properties),
                        (struct str){(char *)body, sizeof body});
    }
    struct str head = p->count == 1 ? write_properties(p, p->first, properties) : STR("");
    struct str body = {(char *)bytes, (size_t)(payload.p - bytes)};
    struct remoting_out out;
    request_begin_send(&out, str_of(topic_history_name(p->opts.topic)), p->queue, MESSAGE_ONCE, head);
    out.code = p->count == 1 ? out.code : SEND_BATCH_MESSAGE;
    out.flag |= p->is_undecided ? REMOTING_AGAIN : 0;
    if (p->opts.quota)
        quota_history_sent(p->opts.quota, p->count, head.len + body.len);
    channel_send(p->channel, &out, body, on_sent, 0);
}

void producer_start(struct world *w, const struct producer_opts *opts)
{
    struct workload_producer *p = world_alloc(w, sizeof *p);
    *p = (struct workload_producer){
        .w = w, .opts = *opts, .channel = channel_new(w, &(struct channel_opts){.arg = p})};
    world_after(w, 0, send_next, p, 0, 0);
}
