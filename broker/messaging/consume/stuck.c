/* stuck.c - see stuck.h. */
#include "broker/messaging/consume/stuck.h"

#include "broker/messaging/consume/lag.h"
#include "broker/messaging/consume/pop_progress.h"
#include "broker/messaging/consume/retired.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/runtime/pieces.h"

#define ROUNDS       6u /* in queueStuckMs */
#define LOG_EVERY_MS 60000u

struct stuck {
    const struct front *f;
    const struct group_progress *group_progress;
    uint64_t begun_ms, count; /* of the last round */
    uint32_t lite_groups;
    /* The round under way. */
    uint64_t span_ms; /* Since the round before. */
    struct piecework work;
    struct walk progress;
    const struct progress *begun; /* Its queues before queue_id have been looked at. It is only compared. */
    uint32_t queue_id;
    uint64_t found;
};

static void look_at_queue(struct stuck *s, struct str group, const struct topic *t, uint32_t queue_id)
{
    struct lag lag = lag_of(s->group_progress, group, t, queue_id);
    if (lag.place.pop)
        pop_progress_sample(s->group_progress, group, t, &lag.place, s->span_ms);
    if (!lag_is_stuck(s->f, &lag))
        return;
    s->found++;
    LOG_WARN_EVERY(LOG_EVERY_MS, "a queue is stuck, see mqadmin group lag",
                   "group=%.*s topic=%s queue=%u offset=%llu client=%s", (int)group.len, group.p, t->name,
                   queue_id, (unsigned long long)place_stalled_offset(&lag.place),
                   lag.client ? lag.client : "unknown");
}

static void end_round(void *arg)
{
    struct stuck *s = arg;
    walk_end(&s->progress);
    s->begun = NULL;
    s->count = s->found;
}

static bool next_piece(void *arg)
{
    struct stuck *s = arg;
    const struct progress *p = walk_peek(&s->progress);
    if (!p) {
        end_round(s);
        return false;
    }
    if (p != s->begun)
        s->queue_id = 0;
    s->begun = p;
    uint32_t count = lag_is_at_work(s->group_progress, p->group, p->topic, &(uint64_t){0})
                         ? retired_queues_to_count(s->f->state, p->group, p->topic)
                         : 0;
    for (uint32_t i = 0; i < LAG_QUEUES_AT_ONCE && s->queue_id < count; i++)
        look_at_queue(s, p->group, p->topic, s->queue_id++);
    if (s->queue_id >= count) {
        (void)walk_next(&s->progress);
        s->begun = NULL;
    }
    return true;
}

void stuck_look(struct stuck *s)
{
    const struct front *f = s->f;
    uint64_t now_ms = loop_now_ms(f->loop);
    if (!gate_role(f->gate)->serving) {
        s->count = 0;
    } else if (!s->work.waits && now_ms - s->begun_ms >= (uint64_t)f->settings->stuck_after_ms / ROUNDS) {
        s->span_ms = now_ms - s->begun_ms;
        s->begun_ms = now_ms;
        s->found = 0;
        state_walk_progress(f->state, &s->progress);
        pieces_start(f->pieces, &s->work);
    }
}

void stuck_note_lite_groups(struct stuck *s, uint32_t count)
{
    s->lite_groups = count;
}

uint64_t stuck_count(const struct stuck *s)
{
    return s->count + s->lite_groups;
}

struct stuck *stuck_new(const struct front *f, const struct group_progress *group_progress)
{
    struct stuck *s = mem_new(1, sizeof *s);
    s->f = f;
    s->group_progress = group_progress;
    s->work = (struct piecework){.next = next_piece, .drop = end_round, .arg = s};
    return s;
}

static void on_second(void *self, const struct front_event *)
{
    stuck_look(self);
}

const struct module stuck_module = {{
    [EVENT_SECOND] = on_second,
    [EVENT_FREE] = module_free,
}};
