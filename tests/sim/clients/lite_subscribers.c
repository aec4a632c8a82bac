/* lite_subscribers.c - sends one LITE_SUBSCRIPTION_CTL after the other; see lite_subscribers.h. */
#include "tests/sim/clients/lite_subscribers.h"

#include <stdio.h>

#include "tests/lib/chance.h"
#include "tests/sim/clients/channel.h"

#define CHANGE_US (700 * MS) /* This is the mean pause between two changes. */

enum action { ADD, REMOVE, LIST_ALL };

struct lite_subscribers {
    struct world *w;
    const char *name;
    struct lite_history *history;
    struct channel *channel;
    /* These describe the newest change. It names the lite topics whose bits are set. */
    enum action action;
    uint32_t consumer, keys;
};

static void change(void *arg, uint64_t unused, uint64_t unused_too);

static void on_changed(void *arg, uint64_t sent_us, const struct remoting_cmd *answer)
{
    struct lite_subscribers *s = arg;
    world_after(s->w, rng_below(&s->w->rng, 2 * CHANGE_US), change, s, 0, 0);
    if (!answer_is_success(s->w, "a lite subscription", answer))
        return;
    /* A full list takes nothing over, so only what it leaves out is certain. */
    for (uint32_t key = 0; key < TOPIC_KEYS; key++)
        if ((s->keys >> key & 1) != (s->action == LIST_ALL))
            lite_history_confirmed(s->history, s->consumer, key, s->action == ADD, sent_us);
}

static uint32_t keys_without_subscriber(const struct lite_subscribers *s)
{
    uint32_t keys = (1u << TOPIC_KEYS) - 1;
    for (uint32_t consumer = 0; consumer < LITE_CONSUMERS; consumer++)
        for (uint32_t key = 0; key < TOPIC_KEYS; key++)
            keys &= ~((uint32_t)lite_history_subscribes(s->history, consumer, key) << key);
    return keys;
}

static void choose_change(struct lite_subscribers *s)
{
    struct rng *rng = &s->w->rng;
    s->consumer = (uint32_t)rng_below(rng, LITE_CONSUMERS);
    s->action = s->w->well_us > 0 || rng_chance(rng, 0.6) ? ADD : rng_chance(rng, 0.7) ? REMOVE : LIST_ALL;
    if (s->w->well_us > 0)
        s->keys = keys_without_subscriber(s);
    else if (s->action == LIST_ALL)
        s->keys = (uint32_t)rng_below(rng, 1u << TOPIC_KEYS);
    else
        s->keys = 1u << rng_below(rng, TOPIC_KEYS);
}

static void change(void *arg, uint64_t unused, uint64_t unused_too)
{
    static const char *const actions[] = {"PARTIAL_ADD", "PARTIAL_REMOVE", "COMPLETE_ADD"};
    struct lite_subscribers *s = arg;
    (void)unused, (void)unused_too;
    choose_change(s);
    if (s->keys == 0 || !channel_connect(s->channel)) {
        world_after(s->w, CHANGE_US, change, s, 0, 0);
        return;
    }
    char names[4 * TOPIC_KEYS + 1] = "", body[256];
    for (uint32_t key = 0, len = 0; key < TOPIC_KEYS; key++)
        if (s->keys >> key & 1)
            len += (uint32_t)snprintf(names + len, sizeof names - len, ",\"%u\"", key);
    snprintf(body, sizeof body,
             "{\"subscriptionSet\":[{\"action\":\"%s\",\"clientId\":\"%u\",\"group\":\"%s\",\"topic\":\"%s\","
             "\"liteTopicSet\":[%s]}]}",
             actions[s->action], s->consumer, s->name, s->name, names + 1);
    struct remoting_out out;
    request_begin(&out, LITE_SUBSCRIPTION_CTL);
    channel_send(s->channel, &out, str_of(body), on_changed, s->w->now_us);
}

void lite_subscribers_start(struct world *w, const char *name, struct lite_history *history)
{
    struct lite_subscribers *s = world_alloc(w, sizeof *s);
    *s = (struct lite_subscribers){.w = w,
                                   .name = name,
                                   .history = history,
                                   .channel = channel_new(w, &(struct channel_opts){.arg = s})};
    world_after(w, 0, change, s, 0, 0);
}
