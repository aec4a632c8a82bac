/* draining.c - see draining.h. */
#include "tests/sim/clients/draining.h"

#include "common/base/mem.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/forgetting.h"
#include "tests/sim/checks/logged.h"
#include "tests/sim/clients/channel.h"
#include "tests/sim/world/ring.h"

#define CHANGE_US SECOND /* mean pause of the operator */
#define RUNS      0.5    /* chance that he lets it run until next time */
#define RATE      320    /* messages a second */

struct original {
    dl_pos_t position;
    uint64_t id; /* the beginning of its body */
};

struct draining {
    struct world *w;
    bool is_on;
    struct ring originals;
    uint64_t next; /* of them, to be copied */
    struct channel *channel;
    bool is_started;
};

/* ---- the rule ---- */

static void check_copy(struct draining *d, uint64_t id)
{
    while (d->next < d->originals.count) {
        const struct original *o = ring_at(&d->originals, d->next++);
        if (o->id == id)
            return;
        if (o->position >= forgetting_deleted_before(d->w->forgetting, false))
            break;
    }
    world_fail(d->w, "B17: message %llu is copied out of turn", (unsigned long long)id);
}

void draining_on_apply(struct draining *d, struct replica *r, const struct dl_entry *e)
{
    bool copies = e->kind == CMD_DRAIN_COPY;
    if (!d->is_on || (!copies && !command_is_messages(e->kind)))
        return;
    const uint8_t *body = dl_entry_body(e);
    struct message m;
    for (uint32_t at = copies ? CARRYING_HEAD + get_le32(body) : 0; at < dl_entry_body_len(e);
         at += m.total_size) {
        if (logged_read(body + at, dl_entry_body_len(e) - at, &m) != 0) {
            world_fail(d->w, "B3: n%u applies a message that cannot be read", replica_id(r) - 1);
            return;
        }
        if (!copies && !str_is(m.topic, SIM_TOPIC))
            return;
        struct original o = {e->pos + DL_RECORD_HEAD + at, get_le64(m.body.p)};
        d->w->count.drained += copies;
        if (copies)
            check_copy(d, o.id);
        else
            ring_add(&d->originals, &o, sizeof o);
    }
}

/* ---- the operator ---- */

/* A start that is repeated is refused. */
static void on_answer(void *arg, uint64_t unused, const struct remoting_cmd *answer)
{
    struct draining *d = arg;
    (void)unused;
    d->is_started |= !answer_is_failure(answer) && answer->code != RC_NOT_SUPPORTED;
}

static void ask(struct draining *d)
{
    struct world *w = d->w;
    struct remoting_out out;
    bool runs = !w->healing && rng_chance(&w->rng, RUNS);
    request_begin(&out, DRAIN_CHANGE);
    remoting_put_str(&out, "action", str_of(!d->is_started ? "start" : runs ? "resume" : "pause"));
    remoting_put_str(&out, "source", STR(SIM_TOPIC));
    remoting_put_str(&out, "target", STR("wide"));
    remoting_put_str(&out, "key", STR("none"));
    remoting_put_i64(&out, "queues", 5);
    remoting_put_i64(&out, "rate", RATE);
    channel_send(d->channel, &out, STR(""), on_answer, 0);
}

static void on_time(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct draining *d = arg;
    struct world *w = d->w;
    (void)unused, (void)unused_too;
    if (w->has_topics && w->well_us == 0 && channel_connect(d->channel))
        ask(d);
    world_after(w, rng_below(&w->rng, 2 * CHANGE_US), on_time, d, 0, 0);
}

struct draining *draining_start(struct world *w, bool is_on)
{
    struct draining *d = mem_new(1, sizeof *d);
    d->w = w;
    d->is_on = is_on;
    d->channel = channel_new(w, &(struct channel_opts){.arg = d});
    if (d->is_on)
        world_after(w, 0, on_time, d, 0, 0);
    return d;
}

void draining_free(struct draining *d)
{
    ring_release(&d->originals);
    free(d);
}
