/* expiry.c - keeps the true age of each message, and makes clocks wrong; see expiry.h. */
#include "tests/sim/checks/expiry.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "broker/state/archive/archive.h"
#include "common/base/clock.h"
#include "dledger/core/epoch.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/history.h"
#include "tests/sim/checks/monitors.h"
#include "tests/sim/checks/roster.h"
#include "tests/sim/replica/parts.h"
#include "tests/sim/world/process.h"
#include "tests/sim/world/ring.h"

#define HOUR_MS      UINT64_C(3600000)
#define RESERVED_MS  (EXPIRY_HOURS * HOUR_MS)
#define PRECISION_MS (600000 + SIM_AHEAD_MS)
#define STEP_MAX_US  (6 * SECOND) /* between two steps of a clock */
#define TAIL_BYTES   65536u

struct stored_message {
    dl_pos_t position;
    uint64_t store_ms;
};

struct expiry_check {
    struct world *w;
    struct ring messages; /* They are in the order of the log. */
    uint64_t deleted;     /* So many of them have gone. */
    dl_pos_t deleted_before;
    bool is_in_grace; /* The history of an archived group has changed. */
};

static const struct stored_message *message_at(const struct expiry_check *x, uint64_t i)
{
    return ring_at(&x->messages, i);
}

/* ---- faults ---- */

/* A replica that is the only voter does decide alone. */
int64_t expiry_hours_of(const struct world *w, dl_peer_t id)
{
    bool has_peers = w->tune.replicas > 1 && w->tune.change_us == 0 && w->tune.standbys == 0;
    return id == 1 && has_peers ? EXPIRY_HOURS / 2 : EXPIRY_HOURS;
}

static void step_clocks(void *arg, uint64_t a, uint64_t b)
{
    static const int64_t errors_hours[] = {0, 0, 3, -3, 9000, -9000};
    struct world *w = ((struct expiry_check *)arg)->w;
    for (uint32_t i = 0; i < w->replicas; i++) {
        int64_t hours =
            w->healing ? 0 : errors_hours[rng_below(&w->rng, sizeof errors_hours / sizeof *errors_hours)];
        process_set_clock(w->replica[i]->loop, (uint64_t)hours * HOUR_MS);
        w->count.clock_steps += hours != 0;
    }
    if (!w->healing)
        world_after(w, rng_below(&w->rng, STEP_MAX_US), step_clocks, arg, a, b);
}

/* ---- the rules ---- */

/* With wrong clocks, the time of the first send stands for the store time. */
static uint64_t true_ms(const struct expiry_check *x, const struct message *m)
{
    return x->w->tune.wrong_clocks
               ? SIM_EPOCH_MS + history_first_sent_us(x->w->history, m) * EXPIRY_SPEED / MS
               : m->store_ms;
}

void expiry_on_stored(struct expiry_check *x, const struct message *m, dl_pos_t position)
{
    if (x)
        ring_add(&x->messages, &(struct stored_message){position, true_ms(x, m)},
                 sizeof(struct stored_message));
}

void expiry_on_decided(struct expiry_check *x)
{
    if (x && !x->w->tune.trim && clock_wall_ms() / HOUR_MS % 2 != 0)
        world_fail(x->w, "B39: the leader decides on a deletion outside the hours of deleteWhen");
}

void expiry_on_deleted(struct expiry_check *x, dl_pos_t before)
{
    if (!x || before <= x->deleted_before)
        return;
    if (x->deleted_before == 0 && x->w->tune.wrong_clocks)
        world_after(x->w, 0, step_clocks, x, 0, 0);
    x->deleted_before = before;
    for (; x->deleted < x->messages.count && message_at(x, x->deleted)->position < before; x->deleted++) {
        uint64_t age_ms = world_wall_ms(x->w) + 2 * SIM_AHEAD_MS - message_at(x, x->deleted)->store_ms;
        if (age_ms < RESERVED_MS)
            world_fail(x->w, "B39, B44: a message is deleted at the age of %" PRIu64 " minutes",
                       age_ms / 60000);
        x->w->count.expired++;
        x->w->count.expired_in_archive += x->w->tune.archives;
    }
}

dl_pos_t expiry_deleted_before(const struct expiry_check *x)
{
    return x ? x->deleted_before : 0;
}

static void on_apply(void *self, struct replica *r, const struct dl_entry *e)
{
    struct expiry_check *x = self;
    x->is_in_grace = x->w->tune.archives && dl_epoch_of(e->term) > 0;
    bool deletes = e->kind == CMD_ARCHIVE_REWRITE || e->kind == CMD_TOPICS_TRIM;
    const struct topic *t = deletes ? state_topic(replica_state(r), STR(SIM_TOPIC)) : NULL;
    if (!t || !state_archived_topic(t))
        return;
    expiry_on_deleted(x, state_archived_topic(t)->begin);
    /* While one queue is owed old messages, the others begin later than their topic. */
    for (uint32_t queue = 0; queue < x->w->tune.queues; queue++) {
        uint64_t min, max;
        if (state_queue_bounds(replica_state(r), STR(SIM_TOPIC), queue, &min, &max) == 0 && min > 0)
            expiry_on_deleted(x, history_position(x->w->history, queue, min - 1) + 1);
    }
}

/* Returns the position of the oldest message that one of the topic's groups has not committed. */
static dl_pos_t first_owed(const struct expiry_check *x)
{
    static const char *const groups[] = {SIM_GROUP, SIM_RESET_GROUP};
    const struct state *s = replica_state(roster_first(x->w->roster));
    dl_pos_t first = UINT64_MAX;
    for (uint32_t i = 0; s && i < 2 * x->w->tune.queues; i++) {
        uint64_t offset, min, max;
        if (state_queue_bounds(s, STR(SIM_TOPIC), i / 2, &min, &max) != 0)
            continue;
        bool has_offset = state_offset(s, str_of(groups[i % 2]), STR(SIM_TOPIC), i / 2, &offset) == 0;
        offset = has_offset ? MAX(offset, min) : min;
        if (offset < max)
            first = MIN(first, history_position(x->w->history, i / 2, offset));
    }
    return first;
}

/* Returns true if the archive has the position in one object with an owed message. An object expires as a whole. */
static bool is_in_owed_object(const struct expiry_check *x, dl_pos_t position)
{
    const struct state *s = replica_state(roster_first(x->w->roster));
    const struct topic *t = s && x->w->tune.archives ? state_topic(s, STR(SIM_TOPIC)) : NULL;
    if (!t)
        return false;
    struct archive_view view;
    state_archive_view(s, t, &view);
    uint32_t index = archive_view_find(&view, position);
    return index < view.count && first_owed(x) < archive_view_at(&view, index)->to;
}

static bool is_waiting(void *self, char why[MONITOR_TEXT_MAX])
{
    const struct expiry_check *x = self;
    uint64_t later = x->deleted;
    while (later < x->messages.count &&
           message_at(x, later)->store_ms < message_at(x, x->deleted)->store_ms + PRECISION_MS)
        later++;
    snprintf(why, MONITOR_TEXT_MAX, "B39: an expired message is kept");
    if (later == x->messages.count || x->is_in_grace)
        return false;
    const struct stored_message *newest = message_at(x, x->messages.count - 1);
    dl_pos_t oldest = message_at(x, x->deleted)->position;
    return oldest + TAIL_BYTES < MIN(newest->position, first_owed(x)) && !is_in_owed_object(x, oldest) &&
           message_at(x, later)->store_ms + RESERVED_MS + PRECISION_MS < newest->store_ms;
}

static void release(void *self)
{
    ring_release(&((struct expiry_check *)self)->messages);
}

struct expiry_check *expiry_new(struct world *w)
{
    static const struct monitor_ops ops = {
        .on_apply = on_apply, .is_waiting = is_waiting, .release = release};
    if (!w->tune.expires)
        return NULL;
    struct expiry_check *x = monitor_new(w, &ops, sizeof *x);
    x->w = w;
    return x;
}
