/* pop_progress.c - see pop_progress.h. */
#include "broker/messaging/consume/pop_progress.h"

#include <sys/param.h>

#include "broker/messaging/consume/group_progress.h"
#include "broker/messaging/stats/pulls.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/base/hash.h"
#include "broker/state/tables/request_modes.h"
#include "common/base/clock.h"

uint64_t pop_progress_time(const struct front *f)
{
    const struct gate_role *role = gate_role(f->gate);
    return state_lease_time(f->state, clock_mono_ms(), role->serving ? role->term : 0);
}

static uint64_t wall_ms_of(const struct front *f, uint64_t lease_ms)
{
    uint64_t now_ms = pop_progress_time(f), shifted_ms = clock_wall_ms() + lease_ms;
    return shifted_ms > now_ms ? shifted_ms - now_ms : 0;
}

static bool has_only_pullers(const struct front *f, struct str group, const struct topic *t)
{
    const struct client_group *members = clients_group(f->clients, CLIENT_CONSUMER, group);
    const struct subscription *of_group = members ? clients_subscription(members, str_of(t->name)) : NULL;
    for (const struct subscription *s = NULL; of_group && (s = clients_next_filter(of_group, s));)
        if (s->pullers == 0)
            return false;
    return of_group != NULL;
}

bool pop_progress_count(const struct front *f, struct str group, const struct topic *t, struct place *p,
                        struct lease_counts *counts)
{
    const struct lease_queue *q = state_lease_queue(f->state, group, t, (uint32_t)p->queue_id);
    const struct request_mode *mode = state_request_mode(f->state, group, t);
    if (!q && !(mode && mode->pop))
        return false;
    *counts = state_lease_counts(q, pop_progress_time(f));
    p->settled = state_lease_settled(q, MAX(p->offset, p->begin));
    /* A group that pulls has leases for the messages that wait for another member (deferral.h). */
    if (!(mode && mode->pop) && counts->max_attempt == 0 && has_only_pullers(f, group, t))
        return false;
    p->pop = 1;
    /* The offset may include a pull commit that has not reached the table yet. */
    p->in_flight = MIN(counts->in_flight, place_lag(p));
    p->retried = counts->retried;
    p->max_attempt = counts->max_attempt;
    p->leases_full = q && q->cursor < p->end && state_lease_queue_is_full(f->state, q);
    return true;
}

uint64_t pop_progress_still_ms(const struct front *f, struct str group, const struct topic *t,
                               const struct place *p)
{
    const struct lease_queue *q = state_lease_queue(f->state, group, t, (uint32_t)p->queue_id);
    if (!q)
        return p->oldest_ms;
    uint64_t waits_ms = q->count > 0 ? wall_ms_of(f, state_lease_next_due_ms(q)) : UINT64_MAX;
    uint64_t next = MAX(q->cursor, p->begin);
    if (next < p->end) {
        uint64_t stored_ms = state_store_time(f->state, str_of(t->name), (uint32_t)p->queue_id, next);
        waits_ms = MIN(waits_ms, stored_ms);
    }
    uint64_t moved_ms = wall_ms_of(f, q->moved_ms);
    return waits_ms == UINT64_MAX ? moved_ms : MAX(waits_ms, moved_ms);
}

void pop_progress_note_unfinished(const struct front *f, const struct lease_counts *counts,
                                  uint64_t online_ms, struct place *p)
{
    const struct lease *lease = counts->unfinished;
    if (!lease || lease->offset < p->begin)
        return;
    p->unfinished = 1;
    p->unfinished_offset = lease->offset;
    p->still_ms = wall_ms_of(f, counts->unfinished_ms);
    if (lease->visible_ms <= pop_progress_time(f))
        p->still_ms = MAX(p->still_ms, online_ms);
}

uint32_t pop_progress_holder_id(const char *client)
{
    return (uint32_t)digest_bytes(DIGEST_SEED, client, strlen(client)) | 1u;
}

const char *pop_progress_holder(const struct front *f, struct str group, const struct lease *lease,
                                const char *last_client)
{
    if (last_client && pop_progress_holder_id(last_client) == lease->holder)
        return last_client;
    const struct client_group *members = clients_group(f->clients, CLIENT_CONSUMER, group);
    if (!members)
        return NULL;
    const char *found = NULL;
    uint32_t matches = 0;
    struct walk walk;
    clients_walk_members(f->clients, members, &walk);
    /* A new leader has not seen the delivery. Then only a group's single member can be named. */
    for (const struct client *c; matches < 2 && (c = walk_next(&walk));) {
        if (lease->holder == 0 || pop_progress_holder_id(c->id) == lease->holder) {
            found = c->id;
            matches++;
        }
    }
    walk_end(&walk);
    return matches == 1 ? found : NULL;
}

void pop_progress_sample(const struct group_progress *group_progress, struct str group, const struct topic *t,
                         const struct place *p, uint64_t span_ms)
{
    const struct front *f = group_progress->f;
    struct group_queue name = {group, t->uid, (uint32_t)p->queue_id};
    const struct lease_queue *q = state_lease_queue(f->state, group, t, name.queue_id);
    if (!q || q->moved_ms + span_ms < pop_progress_time(f))
        return;
    uint64_t now_ms = loop_now_ms(f->loop);
    lag_trend_note(pulls_on_move(group_progress->pulls, name, now_ms), p->end - place_lag(p), p->end, now_ms,
                   (uint64_t)f->settings->slow_after_ms);
}

static void on_applied(void *self, const struct front_event *)
{
    struct group_progress *g = self;
    (void)pop_progress_time(g->f);
}

const struct module group_progress_module = {{
    [EVENT_APPLIED] = on_applied,
    [EVENT_FREE] = module_free,
}};
