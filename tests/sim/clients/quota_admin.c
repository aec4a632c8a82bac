/* quota_admin.c - sends UPDATE_QUOTA now and then; see quota_admin.h. */
#include "tests/sim/clients/quota_admin.h"

#include <stdio.h>

#include "tests/lib/chance.h"
#include "tests/sim/clients/channel.h"

#define CHANGE_US     (12 * SECOND) /* This is the mean pause after a change. */
#define RETRY_US      (300 * MS)
#define MESSAGES_MAX  8u
#define MESSAGE_BYTES 70u
#define DELETE        0.15 /* This is the chance that a change deletes the quota. */

struct quota_admin {
    struct world *w;
    struct channel *channel;
    char subject[32];
    bool limits_bytes;
};

static void change(void *arg, uint64_t unused, uint64_t unused_too);

static void on_changed(void *arg, uint64_t unused, const struct remoting_cmd *answer)
{
    struct quota_admin *a = arg;
    (void)unused;
    bool is_changed = answer_is_success(a->w, "a change of a quota", answer);
    world_after(a->w, is_changed ? rng_below(&a->w->rng, 2 * CHANGE_US) : RETRY_US, change, a, 0, 0);
}

static void change(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct quota_admin *a = arg;
    struct world *w = a->w;
    (void)unused, (void)unused_too;
    if (w->well_us > 0)
        return;
    if (!channel_connect(a->channel)) {
        world_after(w, RETRY_US, change, a, 0, 0);
        return;
    }
    int64_t messages = rng_chance(&w->rng, DELETE) ? 0 : (int64_t)rng_between(&w->rng, 1, MESSAGES_MAX);
    struct remoting_out out;
    request_begin(&out, UPDATE_QUOTA);
    remoting_put_str(&out, "subject", str_of(a->subject));
    remoting_put_i64(&out, "messagesPerSecond", a->limits_bytes ? 0 : messages);
    remoting_put_i64(&out, "bytesPerSecond", a->limits_bytes ? messages * MESSAGE_BYTES : 0);
    remoting_put_i64(&out, "connections", 0);
    channel_send(a->channel, &out, STR(""), on_changed, 0);
}

void quota_admin_start(struct world *w, const char *topic, bool limits_bytes)
{
    struct quota_admin *a = world_alloc(w, sizeof *a);
    *a = (struct quota_admin){
        .w = w, .channel = channel_new(w, &(struct channel_opts){.arg = a}), .limits_bytes = limits_bytes};
    snprintf(a->subject, sizeof a->subject, "Topic:%s", topic);
    world_after(w, 0, change, a, 0, 0);
}
