/*
 * resets.c - see resets.h. No history is needed: the consumer's offset tells under which reset it was taken, so the
 * state of any replica can be judged at any time, also after a restart or a snapshot.
 */
#include "tests/sim/resets.h"

#include "proto/command.pb-c.h"
#include "tests/sim/clients.h"
#include "tests/sim/replica.h"

#define GROUP     "reset"
#define TOPIC     STR("t")
#define PAUSE_US  SECOND
#define COMMITTED (UINT64_C(1) << 40) /* a commit's offset is this plus the index of its reset */

static struct replica *able_leader(struct world *w)
{
    struct replica *r = w->well_us > 0 ? NULL : clients_find_leader(w);
    return r && state_level(replica_state(r)) >= LEVEL_SEARCH && state_topic(replica_state(r), TOPIC) ? r
                                                                                                      : NULL;
}

static bool propose(struct replica *r, uint32_t kind, ProtobufCMessage *m)
{
    int rc = dl_node_propose(replica_node(r), kind, command_pack(m, DL_RECORD_HEAD), NULL);
    replica_turn_end(r);
    return rc == 0;
}

static void reset(struct world *w, struct replica *r)
{
    Ledgermq__Command__OffsetReset queues[SIM_QUEUES_MAX], *list[SIM_QUEUES_MAX];
    for (uint32_t id = 0; id < w->tune.queues; id++) {
        uint64_t min, max;
        ENSURE(state_queue_bounds(replica_state(r), TOPIC, id, &min, &max) == 0);
        ledgermq__command__offset_reset__init(list[id] = &queues[id]);
        queues[id].topic_uid = state_topic(replica_state(r), TOPIC)->uid;
        queues[id].queue_id = id;
        queues[id].offset = (int64_t)rng_between(&w->rng, min, max);
    }
    Ledgermq__Command__OffsetsReset m = LEDGERMQ__COMMAND__OFFSETS_RESET__INIT;
    m.group = GROUP;
    m.queues = list;
    m.n_queues = w->tune.queues;
    m.now_ms = world_wall_ms(w);
    w->count.offset_resets += propose(r, CMD_OFFSETS_RESET, &m.base);
}

static void commit(void *arg, uint64_t queue, uint64_t under)
{
    struct world *w = arg;
    struct replica *r = able_leader(w);
    if (!r)
        return;
    Ledgermq__Command__OffsetCommit one = LEDGERMQ__COMMAND__OFFSET_COMMIT__INIT, *list = &one;
    one.group = GROUP;
    one.topic_uid = state_topic(replica_state(r), TOPIC)->uid;
    one.queue_id = (uint32_t)queue;
    one.offset = COMMITTED + under;
    one.reset = under;
    Ledgermq__Command__OffsetsCommit m = LEDGERMQ__COMMAND__OFFSETS_COMMIT__INIT;
    m.commits = &list;
    m.n_commits = 1;
    m.now_ms = world_wall_ms(w);
    (void)propose(r, CMD_OFFSETS_COMMIT, &m.base);
}

static void check(struct world *w, struct replica *r)
{
    dl_index_t last = 0;
    for (uint32_t id = 0; id < w->tune.queues; id++) {
        const struct reset_mark *mark = state_reset_mark(replica_state(r), STR(GROUP), TOPIC, id);
        uint64_t offset;
        bool known = state_offset(replica_state(r), STR(GROUP), TOPIC, id, &offset) == 0;
        /* Only a commit ends a mark. */
        bool undone =
            mark ? offset != mark->offset && offset != COMMITTED + mark->entry : known && offset < COMMITTED;
        bool partial = last != 0 && (!known || (mark && mark->entry != last));
        if (undone || partial)
            world_fail(w, "B16: on n%u the reset of queue %u is %s", replica_id(r) - 1, id,
                       undone ? "undone" : "not that of the others");
        if (mark)
            last = mark->entry;
    }
}

static void on_time(void *arg, uint64_t round, uint64_t unused)
{
    struct world *w = arg;
    (void)unused;
    for (uint32_t i = 0; i < w->replicas; i++)
        if (replica_alive(w->replica[i]))
            check(w, w->replica[i]);
    world_after(w, rng_below(&w->rng, 2 * PAUSE_US), on_time, w, round + 1, 0);
    struct replica *r = able_leader(w);
    if (!r)
        return;
    uint32_t queue = (uint32_t)rng_below(&w->rng, w->tune.queues);
    const struct reset_mark *mark = state_reset_mark(replica_state(r), STR(GROUP), TOPIC, queue);
    if (mark)
        world_after(w, rng_below(&w->rng, PAUSE_US), commit, w, queue, mark->entry);
    if (round % 2 == 0)
        reset(w, r);
}

void resets_start(struct world *w)
{
    world_after(w, 0, on_time, w, 0, 0);
}
