/* precedence.c - see precedence.h. */
#include "broker/messaging/consume/precedence.h"

#include <sys/param.h>

#include "broker/messaging/consume/gather.h"
#include "broker/messaging/consume/group_progress.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/config/settings.h"
#include "broker/state/archive/source.h"
#include "broker/state/tables/resizes.h"

#define ROWS_AT_ONCE 128u /* and so at most in one answer, while a queue waits for another */
#define NO_LIMIT     UINT64_MAX

/* After a minute without a leader all locks have expired. Consumers pull before they have renewed them, and work on
 * what they got afterwards: so an expired lock counts. */
static bool consumes_in_order(const struct front *f, const struct offset_name *q)
{
    return !clients_broadcast(f->clients, q->group) &&
           (state_was_locked(f->state, q->topic, q->queue_id, q->group) ||
            state_locked(f->state, q->topic, q->group));
}

/* Lower *before to the position of the group's first unfinished message in an old queue, if that matters. */
static int mind_queue(const struct group_progress *group_progress, const struct offset_name *q, uint32_t old,
                      uint64_t fence, dl_pos_t *before, struct row_name *missing)
{
    uint64_t min, max, offset;
    ENSURE(state_queue_bounds(group_progress->f->state, q->topic, old, &min, &max) == 0);
    if (gather_offset(group_progress->gather, q->group, q->topic, old, &offset) != 0 || offset < min)
        offset = min;
    if (offset >= MIN(max, fence))
        return 0;
    dl_pos_t position;
    *missing = (struct row_name){old, offset};
    int rc = state_row_position(group_progress->f->state, q->topic, old, offset, &position);
    if (rc == 0)
        *before = MIN(*before, position);
    return rc;
}

static int mind_old_queues(const struct group_progress *group_progress, const struct offset_name *q,
                           const struct topic *t, dl_pos_t *before, struct row_name *missing)
{
    const struct resize *r = t->resize;
    uint32_t kept = MIN(r->from, r->to), readable = MIN(r->from, t->read_queues);
    bool is_modulo = group_progress->f->settings->grpc_placement == PLACEMENT_MODULO;
    int rc = 0;
    /* Keys move only between the queues that stay and the others. */
    for (uint32_t old = is_modulo ? q->queue_id % kept : 0; old < readable && rc == 0;
         old += is_modulo ? kept : 1)
        if ((old < kept) != (q->queue_id < kept))
            rc = mind_queue(group_progress, q, old, r->fence[old], before, missing);
    return rc;
}

int precedence_limit_ordered(const struct group_progress *group_progress, const struct offset_name *q,
                             uint64_t from, uint64_t *end, struct row_name *missing)
{
    const struct topic *t = state_topic(group_progress->f->state, q->topic);
    if (!t->resize || !t->resize->fence || q->queue_id >= t->resize->to)
        return 0;
    dl_pos_t before = NO_LIMIT;
    int rc = mind_old_queues(group_progress, q, t, &before, missing);
    if (rc != 0 || before == NO_LIMIT)
        return rc;
    struct index_row rows[ROWS_AT_ONCE];
    uint32_t n, allowed = 0;
    *missing = (struct row_name){q->queue_id, from};
    rc = state_rows(group_progress->f->state, q->topic, q->queue_id, from, ROWS_AT_ONCE, rows, &n);
    while (allowed < n && rows[allowed].position < before)
        allowed++;
    *end = from + allowed;
    return rc;
}

int precedence_limit(const struct group_progress *group_progress, const struct offset_name *q, uint64_t from,
                     uint64_t *end, struct row_name *missing)
{
    const struct topic *t = state_topic(group_progress->f->state, q->topic);
    return t->resize && t->resize->fence && consumes_in_order(group_progress->f, q)
               ? precedence_limit_ordered(group_progress, q, from, end, missing)
               : 0;
}
