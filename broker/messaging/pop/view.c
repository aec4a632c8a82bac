/* view.c - see view.h. */
#include "broker/messaging/pop/view.h"

#include <sys/param.h>

#include "broker/messaging/consume/group_progress.h"
#include "broker/messaging/consume/piece_order.h"
#include "broker/messaging/consume/retired.h"
#include "broker/messaging/pop/retries.h"

#define DUE_LISTED_MAX 512u /* It limits the due leases of one look, with the claimed and deleted ones. */

struct queue_list view_queues(const struct pop *pop, const struct topic *t)
{
    const struct dispatcher *d = pop->dispatcher;
    uint32_t end = retired_queues_to_pop(d->pops->f->state, d->group, t);
    if (pop->queue_id == POP_ANY_QUEUE || pop->home)
        return (struct queue_list){0, 1, end};
    uint32_t above = end > pop->queue_id ? (end - 1 - pop->queue_id) / t->read_queues : 0;
    return (struct queue_list){pop->queue_id, t->read_queues, 1 + above};
}

static uint32_t room_of(const struct pop *pop, const struct lease_queue *leases, struct cursor_claim claim)
{
    const struct state *state = pop->dispatcher->pops->f->state;
    uint32_t room =
        pop->fifo || pop->home ? state_lease_lookahead(state, leases) : state_lease_room(state, leases);
    return claim.failed ? 0 : room - MIN(room, claim.leases);
}

struct view view_of(const struct pop *pop, const struct topic *t, uint32_t queue_id)
{
    const struct dispatcher *d = pop->dispatcher;
    const struct state *state = d->pops->f->state;
    struct cursor_claim claim = claims_cursor(&d->claims, queue_id);
    struct view view = {.leases = state_lease_queue(state, d->group, t, queue_id),
                        .queue_id = queue_id,
                        .cursor = claim.cursor};
    ENSURE(state_queue_bounds(state, d->topic, queue_id, &view.min, &view.max) == 0);
    view.is_started = claim.steps > 0 || state_lease_cursor(state, d->group, t, queue_id, &view.cursor);
    if (!view.is_started)
        view.cursor = view.min;
    const struct lease *lowest = state_lease_from(view.leases, 0);
    view.is_trimmed = view.cursor < view.min || (claim.steps == 0 && lowest && lowest->offset < view.min);
    view.room = room_of(pop, view.leases, claim);
    return view;
}

int view_end(const struct pop *pop, const struct view *view, uint64_t *end, struct row_name *missing)
{
    const struct dispatcher *d = pop->dispatcher;
    *end = view->room > 0 ? view->max : view->cursor;
    if (pop->filter && *end > view->cursor &&
        dispatcher_leaves_unread(pop, view->queue_id, view->cursor, *end))
        *end = view->cursor;
    if (!pop->fifo || *end <= view->cursor)
        return 0;
    const struct topic *t = state_topic(d->pops->f->state, d->topic);
    if (t->static_topic && view->cursor <= view->min &&
        piece_order_holds_back(d->pops->group_progress->piece_order, d->group, t, view->queue_id)) {
        *end = view->cursor;
        return 0;
    }
    return precedence_limit_ordered(d->pops->group_progress,
                                    &(struct offset_name){d->group, d->topic, view->queue_id}, view->cursor,
                                    end, missing);
}

uint32_t view_due(const struct pop *pop, const struct view *view, uint64_t time_ms, const struct lease **due,
                  uint32_t max)
{
    if (pop->home)
        return retries_due(pop, view->leases, view->queue_id, view->min, time_ms, due, max);
    if (state_lease_next_due_ms(view->leases) > time_ms)
        return 0;
    const struct claims *claims = &pop->dispatcher->claims;
    const struct lease *listed[DUE_LISTED_MAX];
    bool skips_some = claims->items || state_lease_from(view->leases, 0)->offset < view->min;
    uint32_t listed_count =
        state_leases_due(view->leases, time_ms, listed, skips_some ? DUE_LISTED_MAX : max);
    uint32_t count = 0;
    for (uint32_t i = 0; i < listed_count && count < max; i++)
        if (listed[i]->offset >= view->min && !claims_have_lease(claims, view->queue_id, listed[i]->offset))
            due[count++] = listed[i];
    return count;
}

static bool queue_has_work(const struct pop *pop, const struct view *view, uint64_t time_ms)
{
    const struct lease *due;
    struct row_name missing;
    uint64_t end;
    if (view->is_trimmed || (!view->is_started && pop->kind == POP_TAKE))
        return true;
    return view_end(pop, view, &end, &missing) != 0 || end > view->cursor ||
           view_due(pop, view, time_ms, &due, 1) > 0;
}

bool view_has_work(const struct pop *pop, const struct topic *t, uint64_t time_ms)
{
    struct queue_list queues = view_queues(pop, t);
    for (uint32_t i = 0; i < queues.count; i++) {
        struct view view = view_of(pop, t, queue_list_at(queues, i));
        if (queue_has_work(pop, &view, time_ms))
            return true;
    }
    return false;
}

static uint64_t count_leases(const struct dispatcher *d, const struct topic *t)
{
    uint64_t count = 0;
    for (uint32_t id = 0; t && id < t->queue_count; id++) {
        const struct lease_queue *leases = state_lease_queue(d->pops->f->state, d->group, t, id);
        count += leases ? leases->count : 0;
    }
    return count;
}

uint64_t view_held(const struct dispatcher *d)
{
    uint64_t leased = count_leases(d, dispatcher_topic(d));
    return leased - MIN(leased, d->lingering_acks) +
           count_leases(d, retries_topic(d->pops->f->state, d->group));
}
