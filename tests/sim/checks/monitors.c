/* monitors.c - keeps the list of a run's monitors; see monitors.h. */
#include "tests/sim/checks/monitors.h"

#include <inttypes.h>

#include "tests/sim/checks/logged.h"
#include "tests/sim/replica/replica.h"

struct monitor {
    struct monitor *next;
    const struct monitor_ops *ops;
    void *self;
};

void *monitor_new(struct world *w, const struct monitor_ops *ops, size_t bytes)
{
    struct monitor **end = &w->monitors;
    while (*end)
        end = &(*end)->next;
    *end = world_alloc(w, sizeof **end);
    **end = (struct monitor){.ops = ops, .self = world_alloc(w, bytes)};
    return (*end)->self;
}

void monitors_on_apply(struct world *w, struct replica *r, const struct dl_entry *e)
{
    for (const struct monitor *m = w->monitors; m; m = m->next)
        if (m->ops->on_apply)
            m->ops->on_apply(m->self, r, e);
}

bool monitors_are_waiting(struct world *w, char why[MONITOR_TEXT_MAX])
{
    for (const struct monitor *m = w->monitors; m; m = m->next)
        if (m->ops->is_waiting && m->ops->is_waiting(m->self, why))
            return true;
    return false;
}

void monitors_release(struct world *w)
{
    for (const struct monitor *m = w->monitors; m; m = m->next)
        if (m->ops->release)
            m->ops->release(m->self);
}

bool queue_watch_next(struct queue_watch *watch, struct world *w, struct replica *r, const struct dl_entry *e,
                      struct message *m)
{
    struct str topic = str_of(watch->topic);
    uint64_t min, max;
    if (state_queue_bounds(replica_state(r), topic, watch->queue, &min, &max) != 0 || watch->end >= max)
        return false;
    struct index_row row;
    uint32_t count;
    int rc = state_rows(replica_state(r), topic, watch->queue, watch->end, 1, &row, &count);
    if (rc == 0 && row.position >= e->pos + e->len && row.position < state_place(replica_state(r)).end)
        return false; /* A later send of the same shared entry has brought it. */
    uint64_t at = rc == 0 ? row.position - e->pos - DL_RECORD_HEAD : UINT64_MAX;
    if (at >= dl_entry_body_len(e) || logged_read(dl_entry_body(e) + at, dl_entry_body_len(e) - at, m) != 0) {
        world_fail(w, "B4: entry %" PRIu64 " brings a row to %s and no message for it", e->index,
                   watch->topic);
        return false;
    }
    m->queue_offset = watch->end++;
    m->position = row.position;
    return true;
}
