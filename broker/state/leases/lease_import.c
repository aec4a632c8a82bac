/* lease_import.c - see lease_import.h. */
#include "broker/state/leases/lease_import.h"

#include <sys/param.h>

#include "broker/state/leases/lease_table.h"

bool leases_have_room(const struct state *s, uint32_t queues, uint32_t leases)
{
    return HASH_COUNT(s->leases.queues) + queues <= s->limits->lease_queues &&
           s->leases.count + leases <= s->limits->leases;
}

void lease_import(struct state *s, struct topic_rec *t, struct str group, uint32_t queue_id,
                  const struct lease *lease, uint64_t time_ms)
{
    uint64_t cursor;
    if (!state_lease_cursor(s, group, &t->t, queue_id, &cursor) || lease->offset >= cursor)
        return;
    struct lease_queue_rec *q = lease_table_find(s, t, group, queue_id);
    if (!q)
        q = lease_table_open(s, t, group, queue_id, cursor);
    if (!q || state_lease(&q->set.view, lease->offset))
        return;
    s->leases.time_ms = MAX(s->leases.time_ms, time_ms);
    s->leases.clock.has_news = true;
    q->set.view.cursor = lease->offset; /* Leases are added at the cursor. */
    lease_table_add(s, q, *lease);
    q->set.view.cursor = cursor;
    q->set.view.moved_ms = s->leases.time_ms;
    q->saved_cursor = MIN(q->saved_cursor, lease->offset);
    q->last_pop_ms = MAX(q->last_pop_ms, lease->pop_ms);
    lease_table_changed(s, q);
    offset_follow(s, t, group, queue_id, state_lease_from(&q->set.view, 0)->offset);
}
