/* expiry.c - keeps the store time of each message; see expiry.h. */
#include "tests/sim/checks/expiry.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/clock.h"
#include "tests/sim/checks/monitors.h"
#include "tests/sim/world/ring.h"

#define HOUR_MS      UINT64_C(3600000)
#define RESERVED_MS  (EXPIRY_HOURS * HOUR_MS)
#define PRECISION_MS (600000 + SIM_AHEAD_MS)
#define TAIL_BYTES   65536u

struct stored_message {
    dl_pos_t position;
    uint64_t store_ms;
};

struct expiry {
    struct world *w;
    struct ring messages; /* They are in the order of the log. */
    uint64_t deleted;     /* So many of them have gone. */
};

static const struct stored_message *message_at(const struct expiry *x, uint64_t i)
{
    return ring_at(&x->messages, i);
}

void expiry_on_stored(struct expiry *x, const struct message *m, dl_pos_t position)
{
    if (x)
        ring_add(&x->messages, &(struct stored_message){position, m->store_ms},
                 sizeof(struct stored_message));
}

void expiry_on_decided(struct expiry *x)
{
    if (x && clock_wall_ms() / HOUR_MS % 2 != 0)
        world_fail(x->w, "B39: the leader decides on a deletion outside the hours of deleteWhen");
}

void expiry_on_deleted(struct expiry *x, dl_pos_t before)
{
    for (; x && x->deleted < x->messages.count && message_at(x, x->deleted)->position < before;
         x->deleted++) {
        uint64_t age_ms = world_wall_ms(x->w) + 2 * SIM_AHEAD_MS - message_at(x, x->deleted)->store_ms;
        if (age_ms < RESERVED_MS)
            world_fail(x->w, "B39: a message is deleted at the age of %" PRIu64 " minutes", age_ms / 60000);
        x->w->count.expired++;
    }
}

static bool is_waiting(void *self, char why[MONITOR_TEXT_MAX])
{
    const struct expiry *x = self;
    uint64_t later = x->deleted;
    while (later < x->messages.count &&
           message_at(x, later)->store_ms < message_at(x, x->deleted)->store_ms + PRECISION_MS)
        later++;
    snprintf(why, MONITOR_TEXT_MAX, "B39: an expired message is kept");
    if (later == x->messages.count)
        return false;
    const struct stored_message *newest = message_at(x, x->messages.count - 1);
    return message_at(x, x->deleted)->position + TAIL_BYTES < newest->position &&
           message_at(x, later)->store_ms + RESERVED_MS + PRECISION_MS < newest->store_ms;
}

static void release(void *self)
{
    ring_release(&((struct expiry *)self)->messages);
}

struct expiry *expiry_new(struct world *w)
{
    static const struct monitor_ops ops = {.is_waiting = is_waiting, .release = release};
    if (!w->tune.expires)
        return NULL;
    struct expiry *x = monitor_new(w, &ops, sizeof *x);
    x->w = w;
    return x;
}
