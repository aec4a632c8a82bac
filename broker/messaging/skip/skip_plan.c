/* skip_plan.c - plans the skip of one message for each kind of group; see skip_plan.h. It changes nothing. */
#include "broker/messaging/skip/skip_plan.h"

#include <sys/param.h>

#include "broker/messaging/consume/gather.h"
#include "broker/messaging/consume/group_progress.h"
#include "broker/messaging/consume/pop_progress.h"
#include "broker/messaging/groups/group_filters.h"
#include "broker/messaging/stats/pulls.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/state/light/config.h"
#include "broker/state/light/light.h"
#include "broker/state/migration/migration.h"
#include "broker/state/tables/dispositions.h"
#include "broker/state/tables/drains.h"
#include "common/protocol/codes.h"

#define DUE_SLACK_MS   1000u  /* A retry's time was computed at most so long before it was stored. */
#define DUE_ROWS_MAX   65536u /* It limits the rows of the delay table that one search looks at. */
#define DUE_PAGE_ROWS  256u
#define BATCH_SPAN_MAX 1024u /* It limits the leases that are searched for the rest of a batch. */

const struct client *skip_plan_member(const struct front *f, const struct clients *remote, struct str group,
                                      struct str client)
{
    const struct clients *tables[] = {f->clients, remote};
    const struct client *member = NULL;
    for (size_t i = 0; i < sizeof tables / sizeof tables[0] && !member && client.len > 0; i++) {
        const struct client_group *members = clients_group(tables[i], CLIENT_CONSUMER, group);
        member = members ? clients_member(members, client) : NULL;
    }
    return member;
}

static struct disposition_queue queue_of(const struct skip_target *target)
{
    return (struct disposition_queue){target->group, target->topic, target->queue_id};
}

static bool is_skipped(const struct front *f, const struct skip_target *target)
{
    struct disposition_queue q = queue_of(target);
    return state_disposition_count(f->state, &q, DISPOSITION_SKIPPED, target->offset, target->offset + 1) > 0;
}

static enum skip_state state_of_passed(const struct front *f, const struct skip_target *target)
{
    return is_skipped(f, target) ? SKIP_SKIPPED : SKIP_FINISHED;
}

/* ---- retries that wait for their delay ---- */

/* The table is ordered by time, and a retry names only its delay level. */
static bool find_retry_row(const struct front *f, const struct delay_levels *delays, const struct message *m,
                           struct due *row)
{
    uint64_t position = state_table_position(f->state, m->position);
    uint64_t due_ms = delay_of_level(delays, (uint32_t)m->queue_id + 1, m->store_ms).due_ms;
    struct due from = {.due_ms = due_ms - MIN(due_ms, DUE_SLACK_MS)}, rows[DUE_PAGE_ROWS];
    for (uint32_t seen = 0, count; seen < DUE_ROWS_MAX && from.due_ms <= due_ms &&
                                   (count = state_agenda_from(f->state, &from, rows, DUE_PAGE_ROWS)) > 0;
         seen += count) {
        for (uint32_t i = 0; i < count; i++) {
            if (rows[i].position == position) {
                *row = rows[i];
                return true;
            }
        }
        from = rows[count - 1];
        from.position++;
    }
    return false;
}

/* ---- lite topics ---- */

static bool consumes_lite_topics(const struct front *f, const struct skip_target *target)
{
    return lite_is_parent(target->topic) &&
           strcmp(lite_group_config(state_group(f->state, target->group)).topic, target->topic->name) == 0;
}

static int plan_lite(const struct front *f, const struct skip_target *target, struct skip_plan *plan,
                     struct err *err)
{
    plan->lite_topic = message_property(target->message->properties, PROP_LITE_TOPIC);
    const struct light_queue *q =
        light_find(f->state, (struct light_name){target->topic->uid, plan->lite_topic});
    plan->lite_offset = light_offset_at(f->state, q, target->position);
    if (plan->lite_offset >= light_end(q) || light_row_at(q, plan->lite_offset).position != target->position)
        return err_set(err, ERR_INVALID, "the message is in no lite topic, or that has expired");
    struct light_progress p = light_progress(f->state, q, target->group);
    const struct lite_delivery *d = lite_delivery_at(p.lease, plan->lite_offset);
    if (plan->lite_offset < p.offset || (d && d->acked)) {
        plan->state = state_of_passed(f, target);
        return 0;
    }
    if (!d && plan->lite_offset > p.offset)
        return err_set(
            err, ERR_INVALID,
            "a lite topic can skip only its next message or a delivered one, and %llu are before this one",
            (unsigned long long)(plan->lite_offset - p.offset));
    plan->state = d ? SKIP_DELIVERED : SKIP_WAITING;
    plan->attempts = d ? d->attempts : 0;
    for (uint64_t at = plan->lite_offset + 1; (d = lite_delivery_at(p.lease, at)); at++)
        plan->batch_mates += !d->acked && !d->is_left_behind;
    return 0;
}

/* ---- leases ---- */

static void plan_lease(const struct front *f, const struct skip_target *target,
                       const struct lease_queue *leases, const char *last_client, struct skip_plan *plan)
{
    const struct lease *lease = state_lease(leases, target->offset);
    uint64_t now_ms = pop_progress_time(f);
    plan->attempts = lease->attempt;
    if (lease->visible_ms <= now_ms)
        return;
    plan->state = SKIP_DELIVERED;
    (void)str_copy(str_of(pop_progress_holder(f, target->group, lease, last_client)), plan->client,
                   sizeof plan->client);
    const struct lease *later = lease;
    for (uint32_t i = 0;
         lease->key != 0 && i < BATCH_SPAN_MAX && (later = state_lease_from(leases, later->offset + 1)); i++)
        plan->batch_mates += later->visible_ms > now_ms && later->pop_ms == lease->pop_ms;
}

/* ---- pulls ---- */

static void plan_pull(const struct resetting *resetting, const struct skip_target *target,
                      const struct place *p, const struct last_pull *pull, struct skip_plan *plan)
{
    const struct front *f = resetting->f;
    struct disposition_queue q = queue_of(target);
    bool is_online = clients_group(f->clients, CLIENT_CONSUMER, target->group) ||
                     clients_group(target->remote, CLIENT_CONSUMER, target->group);
    /* This leader has not seen the pulls that went to an earlier one, or to a follower. */
    plan->given_end = pull->client && !f->settings->follower_reads ? MIN(pull->offset, p->end) : p->end;
    uint64_t first = MAX(p->offset, p->begin);
    bool is_next = target->offset == first;
    /* Of a message that was skipped before, only one that holds up the queue can still be with a consumer. */
    plan->is_in_memory =
        is_online && target->offset < plan->given_end && (plan->state != SKIP_SKIPPED || is_next);
    const struct lease_queue *leases =
        state_lease_queue(f->state, target->group, target->topic, target->queue_id);
    plan->resets = plan->is_in_memory || (is_next && !leases);
    plan->resume_offset =
        state_next_without_disposition(f->state, &q, first + is_next, DISPOSITION_BIT(DISPOSITION_SKIPPED));
    if (!plan->is_in_memory)
        return;
    if (plan->state != SKIP_SKIPPED)
        plan->state = SKIP_DELIVERED;
    const struct client *member = skip_plan_member(f, target->remote, target->group, str_of(pull->client));
    if (member) {
        memcpy(plan->client, member->id, sizeof plan->client);
        plan->is_client_java = member->language == LANG_JAVA;
    }
    /* Where filters differ, a member's progress says nothing about the messages that the others want. */
    if (member && !leases &&
        !group_filters_differ(resetting->group_progress->filter_sets, target->group, target->topic))
        plan->received_end = MIN(pull->asked, p->end);
    plan->rewinds = pull->rewinds;
    if (leases)
        plan->given_end = MAX(plan->given_end, leases->cursor);
}

static int plan_in_queue(const struct resetting *resetting, const struct skip_target *target,
                         struct skip_plan *plan, struct err *err)
{
    const struct front *f = resetting->f;
    const struct topic *t = target->topic;
    struct place p = {.queue_id = target->queue_id, .known = 1};
    if (gather_offset(resetting->gather, target->group, str_of(t->name), target->queue_id, &p.offset) != 0 ||
        state_queue_bounds(f->state, str_of(t->name), target->queue_id, &p.begin, &p.end) != 0)
        return err_set(err, ERR_INVALID, "group %s has not begun to read queue %u of topic %s",
                       target->group.p, target->queue_id, t->name);
    const struct lease_queue *leases = state_lease_queue(f->state, target->group, t, target->queue_id);
    bool is_leased = state_lease(leases, target->offset) != NULL;
    if (target->offset < p.offset || (leases && target->offset < leases->cursor && !is_leased)) {
        plan->state = state_of_passed(f, target);
        return 0;
    }
    plan->state = is_skipped(f, target) ? SKIP_SKIPPED : SKIP_WAITING;
    struct last_pull pull = pulls_last(resetting->group_progress->pulls,
                                       (struct group_queue){target->group, t->uid, target->queue_id});
    if (!pop_progress_count(f, target->group, t, &p, &(struct lease_counts){0}))
        plan_pull(resetting, target, &p, &pull, plan);
    else if (is_leased)
        plan_lease(f, target, leases, pull.client, plan);
    return 0;
}

int skip_plan_make(const struct resetting *resetting, const struct delay_levels *delays,
                   const struct skip_target *target, struct skip_plan *plan, struct err *err)
{
    const struct front *f = resetting->f;
    *plan = (struct skip_plan){.state = SKIP_WAITING};
    if (clients_broadcast(f->clients, target->group) || clients_broadcast(target->remote, target->group))
        return err_set(
            err, ERR_INVALID,
            "group %s broadcasts: each member keeps its own offsets, and the group has no dead letters",
            target->group.p);
    const struct drain *relay = state_drain_of(f->state, target->group, target->topic->uid);
    if (relay)
        return err_set(err, ERR_INVALID, "topic %s is relayed into %s for group %s: skip the copy there",
                       target->topic->name, relay->target, target->group.p);
    if (strcmp(target->topic->name, TOPIC_DELAYED) == 0) {
        plan->state = find_retry_row(f, delays, target->message, &plan->retry) ? SKIP_RETRYING
                                                                               : state_of_passed(f, target);
        return 0;
    }
    return consumes_lite_topics(f, target) ? plan_lite(f, target, plan, err)
                                           : plan_in_queue(resetting, target, plan, err);
}
