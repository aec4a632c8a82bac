/* draining.c - see draining.h. */
#include "tests/sim/draining.h"

#include "broker/scaling/drain_batch.h"
#include "common/base/mem.h"
#include "tests/sim/ring.h"

#define LOOK_US      (100 * MS)
#define ROWS_AT_ONCE 32u

struct original {
    dl_pos_t position;
    uint64_t id; /* the beginning of its body */
};

struct draining {
    struct world *w;
    bool is_on;
    struct ring originals;
    uint64_t next; /* of them, to be copied */
    struct drain_batch batch;
};

/* ---- the rule ---- */

static void check_copy(struct draining *d, struct replica *r, uint64_t id)
{
    while (d->next < d->originals.count) {
        const struct original *o = ring_at(&d->originals, d->next++);
        if (o->id == id)
            return;
        if (o->position >= state_log_begin(replica_state(r)))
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
        if (message_decode(body + at, dl_entry_body_len(e) - at, true, &m) != 0) {
            world_fail(d->w, "B3: n%u applies a message that cannot be read", replica_id(r) - 1);
            return;
        }
        struct original o = {e->pos + DL_RECORD_HEAD + at, get_le64(m.body.p)};
        d->w->count.drained += copies;
        if (copies)
            check_copy(d, r, o.id);
        else
            ring_add(&d->originals, &o, sizeof o);
    }
}

/* ---- the leader ---- */

static void on_loaded(void *arg, int err)
{
    (void)arg, (void)err;
}

/* NULL: there is nothing new, or it is not in memory, or it has rotted. */
static struct buf *next_batch(struct drain_batch *b, struct replica *r, const struct drain *drain)
{
    struct state *state = replica_state(r);
    uint32_t queue_id;
    bool from_file;
    dl_pos_t damaged;
    drain_batch_begin(b, drain, drain->next);
    int rc = drain_batch_choose(b, state, drain, ROWS_AT_ONCE, &queue_id);
    if (rc == ERR_AGAIN)
        (void)!state_load_rows(state, STR("t"), queue_id, b->to[queue_id], on_loaded, NULL);
    for (const struct dl_range *at = b->ranges; rc == 0 && at < b->ranges + b->range_count; at++)
        rc = dl_store_read(replica_store(r), at->pos, at->len, at->dst, &from_file);
    struct buf *entry =
        rc != 0 ? NULL
                : drain_batch_pack(b, state, drain, &(struct sockaddr_in){0}, replica_wall_ms(r), &damaged);
    drain_batch_end(b);
    return entry;
}

static void look(struct draining *d, struct replica *r)
{
    Ledgermq__Command__DrainChange start = LEDGERMQ__COMMAND__DRAIN_CHANGE__INIT;
    start.source = "t";
    start.target = "wide";
    start.queues = 5;
    start.key = "none";
    const struct drain *drain = state_drain(replica_state(r), STR("wide"));
    struct buf *entry = drain ? next_batch(&d->batch, r, drain) : command_pack(&start.base, DL_RECORD_HEAD);
    if (entry)
        (void)!dl_node_propose(replica_node(r), drain ? CMD_DRAIN_COPY : CMD_DRAIN_CHANGE, entry, NULL);
    replica_turn_end(r);
}

static void on_time(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct draining *d = arg;
    struct world *w = d->w;
    (void)unused, (void)unused_too;
    for (uint32_t i = 0; i < w->replicas && !w->healing; i++)
        if (replica_alive(w->replica[i]) && replica_paused_us(w->replica[i]) == 0 &&
            replica_leads(w->replica[i]))
            look(d, w->replica[i]);
    world_after(w, rng_below(&w->rng, 2 * LOOK_US), on_time, d, 0, 0);
}

struct draining *draining_start(struct world *w, bool is_on)
{
    struct draining *d = mem_new(1, sizeof *d);
    d->w = w;
    d->is_on = is_on;
    if (d->is_on)
        world_after(w, LOOK_US, on_time, d, 0, 0);
    return d;
}

void draining_free(struct draining *d)
{
    ring_release(&d->originals);
    free(d);
}
