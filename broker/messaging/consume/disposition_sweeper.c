/* disposition_sweeper.c - see its header. A queue's minimum may differ between replicas, so the entry names it. */
#include "broker/messaging/consume/disposition_sweeper.h"

#include "broker/pipeline/request/gate.h"
#include "broker/state/archive/source.h"
#include "broker/state/tables/dispositions.h"
#include "broker/state/tables/redeliveries.h"
#include "common/base/mem.h"
#include "proto/command.pb-c.h"

#define QUEUES_PER_SECOND 256u

struct disposition_sweeper {
    const struct front *f;
    struct walk walk;
    bool is_walking;
};

struct disposition_sweeper *disposition_sweeper_new(const struct front *f)
{
    struct disposition_sweeper *sweeper = mem_new(1, sizeof *sweeper);
    sweeper->f = f;
    return sweeper;
}

static void end_walk(struct disposition_sweeper *sweeper)
{
    if (sweeper->is_walking)
        walk_end(&sweeper->walk);
    sweeper->is_walking = false;
}

/* The range of the last expired dead letter stays, because group_verdicts.c needs its time. */
static uint64_t floor_of(const struct state *s, const struct disposition_queue *q)
{
    uint64_t min, max;
    if (state_queue_bounds(s, str_of(q->topic->name), q->queue_id, &min, &max) != 0)
        return 0;
    return min - (min > 0 && topic_has_letters_of(q->topic, q->group));
}

static void on_second(void *self, const struct front_event *)
{
    struct disposition_sweeper *sweeper = self;
    const struct front *f = sweeper->f;
    /* Other replicas may have the messages that this one has lost, and need their records when they lead. */
    if (!gate_can_write(f->gate) || state_is_behind_deletion(f->state))
        return;
    if (!sweeper->is_walking)
        state_walk_dispositions(f->state, &sweeper->walk);
    sweeper->is_walking = true;
    Ledgermq__Command__DispositionFloor floors[QUEUES_PER_SECOND], *list[QUEUES_PER_SECOND];
    Ledgermq__Command__DispositionsTrim trim = LEDGERMQ__COMMAND__DISPOSITIONS_TRIM__INIT;
    trim.floors = list;
    for (uint32_t i = 0; i < QUEUES_PER_SECOND && walk_peek(&sweeper->walk); i++) {
        const struct disposition_queue *q = walk_next(&sweeper->walk);
        uint64_t offset = floor_of(f->state, q);
        if (state_disposition_from(f->state, q, 0)->end > offset)
            continue;
        Ledgermq__Command__DispositionFloor *floor = list[trim.n_floors++] = &floors[i];
        ledgermq__command__disposition_floor__init(floor);
        floor->group = (char *)q->group.p;
        floor->topic_uid = q->topic->uid;
        floor->queue_id = q->queue_id;
        floor->offset = offset;
    }
    if (!walk_peek(&sweeper->walk))
        end_walk(sweeper);
    if (trim.n_floors > 0)
        propose_command(f->proposals, CMD_DISPOSITIONS_TRIM, &trim.base, nullptr, nullptr);
}

static void on_free(void *self, const struct front_event *)
{
    end_walk(self);
    free(self);
}

const struct module disposition_sweeper_module = {{
    [EVENT_SECOND] = on_second,
    [EVENT_FREE] = on_free,
}};
