/* retries.c - finds a topic's messages in its group's retry topic, and presents them to the consumer; see retries.h. */
#include "broker/messaging/pop/retries.h"

#include <sys/param.h>

#include "broker/messaging/consume/group_progress.h"
#include "broker/messaging/consume/pop_progress.h"
#include "broker/messaging/consume/retired.h"
#include "broker/messaging/groups/policy.h"
#include "broker/messaging/stats/pulls.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/member_copies.h"
#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/message/retry.h"
#include "broker/state/tables/drains.h"
#include "common/protocol/codes.h"
#include "common/protocol/topic_config.h"

#define QUIET_MS 250u /* A dispatcher that has found no retry does not look again for so long. */

/* These are the parts of a lease's key. */
#define KEY_TOPIC UINT64_C(0xFFFFFFFF00000000)
#define KEY_ORDERED \
    UINT64_C(0x80000000) /* The rest is a hash of the message group, and otherwise the offset. */
#define KEY_REST UINT64_C(0x7FFFFFFF)

const struct topic *retries_topic(const struct state *state, struct str group)
{
    constexpr size_t prefix_len = sizeof RETRY_PREFIX - 1;
    char name[prefix_len + GROUP_NAME_MAX];
    if (group.len > GROUP_NAME_MAX)
        return NULL;
    copy_to(copy_to((uint8_t *)name, STR(RETRY_PREFIX)), group);
    return state_topic(state, (struct str){name, prefix_len + group.len});
}

/* ---- keys ---- */

/* The result is never 0. */
static uint64_t key_of_topic(struct str topic)
{
    uint64_t hash = lease_key(topic);
    return ((hash ^ hash << 32) | UINT64_C(1) << 32) & KEY_TOPIC;
}

/* Returns the topic in which the message was first stored, or the pop's if it names none that could be popped. */
static struct str first_topic(const struct pop *pop, const struct message *m)
{
    struct str topic = retry_named_topic(pop->home->pops->f->state, pop->home->group, m->properties);
    return topic_name_ok(topic) && !str_starts(topic, RETRY_PREFIX) ? topic : pop->home->topic;
}

bool retries_is_for(const struct pop *pop, const struct message *m)
{
    return str_eq(first_topic(pop, m), pop->home->topic);
}

/* Returns true if the pops of the message's topic are known to be FIFO. */
static bool is_popped_in_order(const struct pop *pop, const struct message *m)
{
    if (pop->home->is_ordered)
        return true;
    if (retries_is_for(pop, m))
        return pop->fifo;
    const struct topic *t = state_topic(pop->home->pops->f->state, first_topic(pop, m));
    return t && policy_is_fifo(t);
}

/* The pops of another topic may ask for FIFO themselves, so a message group always keeps its order. */
uint64_t retries_key(const struct pop *pop, const struct message *m)
{
    struct str message_group = message_property(m->properties, PROP_SHARDING_KEY);
    bool is_ordered = message_group.len > 0 || is_popped_in_order(pop, m);
    return key_of_topic(first_topic(pop, m)) |
           (is_ordered ? KEY_ORDERED | (lease_key(message_group) & KEY_REST) : m->queue_offset & KEY_REST);
}

/* A lease without a key comes from a pop that has named the retry topic itself. Only its message tells the topic. */
static bool may_belong(const struct lease *lease, uint64_t topic_key)
{
    return lease->key == 0 || (lease->key & KEY_TOPIC) == topic_key;
}

bool retries_may_own(const struct pop *pop, const struct lease *lease)
{
    return may_belong(lease, key_of_topic(pop->home->topic));
}

/* ---- looking for work ---- */

/* One queue of the retry topic, as the pops of one topic see it. */
struct search {
    const struct lease_queue *leases;
    const struct claims *claims;
    uint32_t queue_id;
    uint64_t topic_key, from, time_ms;
};

static uint32_t list_due(const struct search *s, const struct lease **due, uint32_t max)
{
    if (state_lease_next_due_ms(s->leases) > s->time_ms)
        return 0;
    uint32_t count = 0;
    for (const struct lease *lease = state_lease_from(s->leases, s->from); lease && count < max;
         lease = state_lease_from(s->leases, lease->offset + 1))
        if (may_belong(lease, s->topic_key) && state_lease_is_due(lease, s->time_ms) &&
            !claims_have_lease(s->claims, s->queue_id, lease->offset))
            due[count++] = lease;
    return count;
}

uint32_t retries_due(const struct pop *pop, const struct lease_queue *leases, uint32_t queue_id,
                     uint64_t from, uint64_t time_ms, const struct lease **due, uint32_t max)
{
    ENSURE(pop->home);
    struct search s = {leases, &pop->dispatcher->claims, queue_id, key_of_topic(pop->home->topic), from,
                       time_ms};
    return list_due(&s, due, max);
}

static bool queue_has_work(const struct dispatcher *d, const struct topic *retries,
                           const struct claims *claims, uint32_t queue_id)
{
    const struct front *f = d->pops->f;
    uint64_t min, max;
    ENSURE(state_queue_bounds(f->state, str_of(retries->name), queue_id, &min, &max) == 0);
    const struct lease_queue *leases = state_lease_queue(f->state, d->group, retries, queue_id);
    struct cursor_claim claim = claims_cursor(claims, queue_id);
    uint64_t cursor = claim.cursor;
    if (claim.steps == 0 && !state_lease_cursor(f->state, d->group, retries, queue_id, &cursor))
        cursor = min;
    if (MAX(cursor, min) < max && state_lease_lookahead(f->state, leases) > claim.leases)
        return true;
    /* Leases below `min` count too, because a round ends them. */
    struct search s = {leases, claims, queue_id, key_of_topic(d->topic), 0, pop_progress_time(f)};
    const struct lease *due;
    return list_due(&s, &due, 1) > 0;
}

/* A pulling member keeps an offset of its own in memory, and would get the popped messages again. */
static bool has_subscriber(const struct dispatcher *d, const struct topic *retries)
{
    const struct client_group *members = clients_group(d->pops->f->clients, CLIENT_CONSUMER, d->group);
    struct str topic = str_of(retries->name);
    return (members && clients_subscription(members, topic)) ||
           member_copies_subscribe_to(d->pops->group_progress->filter_sets->member_copies, d->group, topic);
}

/* An older leader would refuse the receipt handles. */
static bool may_visit(const struct dispatcher *d, const struct topic *retries)
{
    const struct state *state = d->pops->f->state;
    return state_level(state) >= LEVEL_OWED && !str_starts(d->topic, RETRY_PREFIX) &&
           retries->perm & PERM_READ && !state_banned(state, d->group, retries) &&
           !state_drain_of(state, d->group, retries->uid) && !has_subscriber(d, retries);
}

const struct topic *retries_find_work(struct dispatcher *d)
{
    static const struct claims no_claims;
    const struct front *f = d->pops->f;
    uint64_t now_ms = loop_now_ms(f->loop);
    if (now_ms < d->retries_quiet_until_ms)
        return NULL;
    const struct topic *retries = retries_topic(f->state, d->group);
    if (retries && may_visit(d, retries)) {
        pulls_on_unannounced_pop(d->pops->pulls, d->group, retries->uid, now_ms);
        const struct dispatcher *visited = dispatcher_find(d->pops, d->group, retries->uid);
        /* Every waiting pop would queue up there for the same message. */
        if (visited && (visited->is_building || visited->is_paused))
            return NULL;
        uint32_t count = retired_queues_to_pop(f->state, d->group, retries);
        for (uint32_t id = 0; id < count; id++)
            if (queue_has_work(d, retries, visited ? &visited->claims : &no_claims, id))
                return retries;
    }
    d->retries_quiet_until_ms = now_ms + QUIET_MS;
    return NULL;
}

/* Returns true if a response with the pop's attempt id has leased messages of this topic. */
static bool has_attempt(const struct pop *pop, const struct topic *t)
{
    const struct dispatcher *d = pop->dispatcher;
    const struct state *state = d->pops->f->state;
    const struct lease *lease;
    for (uint32_t id = 0; id < t->queue_count; id++)
        if (state_leases_of_attempt(state_lease_queue(state, d->group, t, id), pop->attempt_id, &lease, 1) >
            0)
            return true;
    return false;
}

const struct topic *retries_to_visit(const struct pop *pop)
{
    struct dispatcher *d = pop->dispatcher;
    ENSURE(!pop->home && pop->kind == POP_TAKE);
    if (pop->attempt_id == 0 || pop->has_waited)
        return retries_find_work(d);
    const struct topic *retries = retries_topic(d->pops->f->state, d->group);
    if (retries && has_attempt(pop, retries) && may_visit(d, retries))
        return retries;
    retries = retries_find_work(d);
    return retries && !has_attempt(pop, dispatcher_topic(d)) ? retries : NULL;
}

void retries_wake(struct dispatcher *d)
{
    if (d)
        d->retries_quiet_until_ms = 0;
    dispatcher_wake(d);
}

/* ---- responses ---- */

struct buf *retries_present(const struct pop *pop, struct buf *messages)
{
    struct bld out = bld_of(SIZE_MAX);
    struct message m;
    for (uint32_t at = 0; at < messages->len; at += m.total_size) {
        ENSURE(message_decode(messages->data + at, messages->len - at, false, &m) == 0);
        m.topic = pop->home->topic;
        m.queue_id += (int32_t)RETRY_QUEUE_BASE;
        uint8_t *room = bld_room(&out, message_size(&m));
        ENSURE(room);
        message_write(&m, room);
    }
    buf_unref(messages);
    return bld_take(&out);
}
