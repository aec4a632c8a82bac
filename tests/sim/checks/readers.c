/*
 * readers.c - see readers.h. At any replica, leader or not, one row is looked up at a time; it may have to be read
 * from the simulated disk first.
 */
#include "tests/sim/checks/readers.h"

#include "broker/state/archive/source.h"
#include "common/base/mem.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/history.h"
#include "tests/sim/faults/rot.h"
#include "tests/sim/replica/replica.h"

#define READ_US      (50 * MS)
#define IDLE_READ_US (500 * MS) /* once nothing new is sent */

struct reader {
    struct readers *all;
    struct replica *at;
    uint64_t incarnation; /* of the process that was asked to load rows; 0 = none */
    uint32_t queue;
    uint64_t offset;
};

struct readers {
    struct world *w;
    struct reader reader[SIM_REPLICAS_MAX];
};

static void on_loaded(void *arg, int err);

static void look(struct reader *r)
{
    struct state *state = replica_state(r->at);
    struct index_row row;
    uint32_t n;
    int rc = state_rows(state, STR("t"), r->queue, r->offset, 1, &row, &n);
    if (rc == 0)
        history_read_row(r->all->w->history, r->at, r->queue, r->offset, &row);
    else if (rc == ERR_AGAIN && state_load_rows(state, STR("t"), r->queue, r->offset, on_loaded, r) == 0)
        r->incarnation = replica_incarnation(r->at);
}

/* The log may have been trimmed meanwhile; then there is no such row any more. */
static void on_loaded(void *arg, int err)
{
    struct reader *r = arg;
    r->incarnation = 0;
    if (err == ERR_DAMAGED && r->all->w->count.rot_in_blocks > 0)
        return; /* no row is better than a wrong one; that the block is mended is D1 */
    if (err == ERR_DAMAGED && rot_may_have(r->all->w->rot, r->at))
        return; /* The rows of carried messages are in the log. */
    if (err == ERR_CLOSED && replica_is_dying(r->at))
        return;
    if (err && state_is_behind_deletion(replica_state(r->at)))
        return; /* It has restarted, and does not know yet where the messages were carried. The leader serves them. */
    if (err && r->all->w->tune.archives)
        return; /* The store may have failed. That consumers get everything is L1. */
    if (err)
        world_fail(r->all->w, "B4: n%u cannot read the index of queue %u at %llu: %s", replica_id(r->at) - 1,
                   r->queue, (unsigned long long)r->offset, err_text(err));
    else
        look(r);
}

static void read_one(struct reader *r)
{
    struct world *w = r->all->w;
    uint32_t queue = (uint32_t)rng_below(&w->rng, w->tune.queues);
    uint64_t min, max;
    if (!replica_alive(r->at) || replica_paused_us(r->at) > 0 ||
        state_queue_bounds(replica_state(r->at), STR("t"), queue, &min, &max) != 0)
        return;
    w->count.reads++;
    replica_turn_begin(r->at);
    history_read_bounds(w->history, r->at, queue, min, max);
    if (max == min || r->incarnation == replica_incarnation(r->at))
        return;
    r->queue = queue;
    r->offset = rng_between(&w->rng, min, max - 1);
    look(r);
}

static void on_time(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct readers *r = arg;
    (void)unused;
    (void)unused_too;
    for (uint32_t i = 0; i < r->w->replicas; i++) {
        r->reader[i].all = r;
        r->reader[i].at = r->w->replica[i];
        read_one(&r->reader[i]);
    }
    world_after(r->w, r->w->well_us > 0 ? IDLE_READ_US : READ_US, on_time, r, 0, 0);
}

void readers_start(struct readers *r)
{
    world_after(r->w, READ_US, on_time, r, 0, 0);
}

struct readers *readers_new(struct world *w)
{
    struct readers *r = mem_new(1, sizeof *r);
    r->w = w;
    return r;
}

void readers_free(struct readers *r)
{
    free(r);
}
