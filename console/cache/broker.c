/* broker.c - see broker.h. */
#include "console/cache/broker.h"

#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/status/quorum.h"

#define IN_STEP_SILENT_MS 3000.0

/* ---- nodes ---- */

const struct node *broker_leader(const struct broker *b)
{
    const struct node *leader = NULL; /* a deposed one may not know yet */
    for (uint32_t i = 0; i < ROUTE_REPLICAS_MAX; i++) {
        const struct node *n = b->nodes[i];
        if (n && poll_is_up(&n->poll) && (n->id[0] ? n->log.serving : n->broker_id == 0) &&
            (!leader || n->log.term > leader->log.term))
            leader = n;
    }
    return leader;
}

const char *broker_why(const struct broker *b)
{
    const char *why = "notAsked";
    for (uint32_t i = 0; i < ROUTE_REPLICAS_MAX; i++) {
        if (b->nodes[i] && poll_is_up(&b->nodes[i]->poll))
            return broker_leader(b) ? NULL : "noLeader";
        if (b->nodes[i] && b->nodes[i]->poll.why)
            why = b->nodes[i]->poll.why;
    }
    return why;
}

/* The node with this id (NULL: with any) that has answered last: a replica may have moved to another address. */
static const struct node *newest_node(const struct broker *b, const char *id)
{
    const struct node *newest = NULL;
    for (uint32_t i = 0; i < ROUTE_REPLICAS_MAX; i++) {
        const struct node *n = b->nodes[i];
        if (n && n->id[0] && (!id || strcmp(n->id, id) == 0) &&
            (!newest || n->poll.answered_ms > newest->poll.answered_ms))
            newest = n;
    }
    return newest;
}

/* Made if need be. NULL: no room. */
static struct node *node_at(struct broker *b, const char *address, struct loop *loop)
{
    for (uint32_t i = 0; i < ROUTE_REPLICAS_MAX; i++)
        if (b->nodes[i] && strcmp(b->nodes[i]->poll.address, address) == 0)
            return b->nodes[i];
    for (uint32_t i = 0; i < ROUTE_REPLICAS_MAX; i++)
        if (!b->nodes[i])
            return b->nodes[i] = node_new(loop, address, &b->terms, i);
    return NULL;
}

void broker_listed(struct broker *b, const struct route_broker *listed, struct loop *loop)
{
    memcpy(b->cluster, listed->cluster, sizeof b->cluster);
    for (uint32_t i = 0; i < listed->replica_count; i++) {
        struct node *n = node_at(b, listed->replicas[i].address, loop);
        if (n) {
            n->broker_id = listed->replicas[i].id;
            n->listed_ms = clock_mono_ms();
        }
    }
}

static bool was_removed(const struct node *n, const struct node *leader)
{
    return leader && replica_status_member(&leader->log, n->id)->id[0] == '\0';
}

static bool is_gone(const struct broker *b, const struct node *n, uint64_t forget_ms)
{
    if (poll_is_up(&n->poll) || clock_mono_ms() - n->listed_ms < UNLISTED_MS)
        return false;
    return n->poll.answered_ms + forget_ms < clock_wall_ms() ||
           (n->id[0] && (newest_node(b, n->id) != n || was_removed(n, broker_leader(b))));
}

bool broker_prune(struct broker *b, uint64_t forget_ms)
{
    bool any = false;
    for (uint32_t i = 0; i < ROUTE_REPLICAS_MAX; i++) {
        if (b->nodes[i] && is_gone(b, b->nodes[i], forget_ms)) {
            node_free(b->nodes[i]);
            b->nodes[i] = NULL;
        }
        any |= b->nodes[i] != NULL;
    }
    return any;
}

void broker_route(const struct broker *b, struct route_broker *out)
{
    const struct node *leader = broker_leader(b);
    *out = (struct route_broker){.replica_count = leader != NULL};
    memcpy(out->name, b->name, sizeof out->name);
    memcpy(out->cluster, b->cluster, sizeof out->cluster);
    if (leader)
        memcpy(out->replicas[0].address, leader->poll.address, sizeof out->replicas[0].address);
}

/* ---- health ---- */

static const char *role_of(const char *name)
{
    static const char *const roles[] = {"leader", "follower", "candidate", "precandidate"};
    for (size_t i = 0; i < sizeof roles / sizeof roles[0]; i++)
        if (strcmp(name, roles[i]) == 0)
            return roles[i];
    return "unknown";
}

/* `n` may be NULL. */
static struct replica replica_of(const struct node *n)
{
    bool up = n && poll_is_up(&n->poll);
    const struct node *says = up ? n : node_unknown();
    return (struct replica){.role = role_of(says->log.role),
                            .why = up            ? NULL
                                   : !n          ? "unreachable"
                                   : n->poll.why ? n->poll.why
                                                 : "notAsked",
                            .poll = n ? &n->poll : NULL,
                            .says = says,
                            .persisted = figure_count(says->log.persisted),
                            .behind = UNKNOWN,
                            .catches_up_ms = UNKNOWN,
                            .silent_ms = UNKNOWN,
                            .in_flight = UNKNOWN,
                            .lag_ms = UNKNOWN,
                            .lag_bytes = UNKNOWN};
}

static struct replica plain_replica(const struct node *n)
{
    struct replica r = replica_of(n);
    snprintf(r.id, sizeof r.id, "%lld", (long long)n->broker_id);
    r.in_step = !r.why;
    if (!r.why)
        r.role = n->broker_id == 0 ? "leader" : "follower";
    return r;
}

/* Distances come from one answer of the leader: the nodes' own answers are up to a second apart. */
static struct replica raft_replica(const struct node *n, const struct status_member *m,
                                   const struct node *leader)
{
    struct replica r = replica_of(n);
    (void)str_copy(str_of(m->id), r.id, sizeof r.id);
    r.learner = !m->is_voter && !m->is_standby;
    r.standby = m->is_standby;
    r.zone = m->zone;
    r.role = r.standby ? "standby" : r.learner ? "learner" : r.role;
    if (leader && n == leader) {
        r.in_step = true;
        r.behind = 0;
    } else if (leader) {
        bool was_heard = m->match != 0 || m->silent_ms != 0;
        /* A new leader has the match 0 for a replica until that answers it, which a killed one never does. */
        double match = m->match > 0 ? figure_count(m->match) : UNKNOWN;
        bool has_lag = is_known(match) || !r.why;
        r.persisted = r.why ? match : r.persisted;
        r.behind =
            figure_count(leader->log.end) - (is_known(match) || !n ? match : figure_count(n->log.persisted));
        r.behind = r.behind < 0 ? 0 : r.behind;
        r.silent_ms = was_heard ? figure_count(m->silent_ms) : UNKNOWN;
        r.in_flight = figure_count(m->in_flight);
        r.lag_ms = has_lag ? figure_count(m->lag_ms) : UNKNOWN;
        r.lag_bytes = has_lag ? figure_count(m->lag_bytes) : UNKNOWN;
        bool is_near = r.standby ? r.lag_ms <= QUORUM_STANDBY_LAG_MS : r.behind < IN_STEP_ENTRIES;
        r.in_step = m->connected && m->joined && !m->foreign && r.silent_ms < IN_STEP_SILENT_MS && is_near;
        double gain = r.says->entries_rate - leader->entries_rate;
        r.catches_up_ms = gain > 0 && r.behind > leader->entries_rate ? 1000 * r.behind / gain : UNKNOWN;
    }
    return r;
}

static void add_replica(struct health *h, struct replica r, const struct node *leader)
{
    if (r.says == leader)
        h->leader = &h->replicas[h->count];
    h->replicas[h->count++] = r;
    h->up += !r.why;
    bool votes = !r.learner && !r.standby;
    h->voters += votes;
    h->in_step += r.in_step && votes;
    h->in_rate = figure_sum(h->in_rate, r.says->info.in_rate);
    h->out_rate = figure_sum(h->out_rate, r.says->info.out_rate);
    h->send_p99_ms = figure_max(h->send_p99_ms, latency_p99_ms(&r.says->sends));
    h->fsync_p99_ms = figure_max(h->fsync_p99_ms, latency_p99_ms(&r.says->fsyncs));
    h->disk_free = figure_min(h->disk_free, figure_count(r.says->log.disk_free));
    h->full_in_ms = figure_min(h->full_in_ms, node_full_in_ms(r.says));
    h->refused_lately += r.says->refused_lately;
    h->over_quota_lately += r.says->over_quota_lately;
}

void broker_health(const struct broker *b, struct health *h)
{
    const struct node *leader = broker_leader(b), *best = leader ? leader : newest_node(b, NULL);
    *h = (struct health){.raft = best && best->id[0],
                         .asked = true,
                         .in_rate = UNKNOWN,
                         .out_rate = UNKNOWN,
                         .send_p99_ms = UNKNOWN,
                         .fsync_p99_ms = UNKNOWN,
                         .disk_free = UNKNOWN,
                         .full_in_ms = UNKNOWN};
    for (uint32_t i = 0; i < ROUTE_REPLICAS_MAX; i++) {
        const struct node *n = b->nodes[i];
        h->asked &= !n || n->poll.why || poll_is_up(&n->poll);
        if (h->raft && i < best->log.member_count)
            add_replica(h,
                        raft_replica(newest_node(b, best->log.members[i].id), &best->log.members[i], leader),
                        leader);
        else if (!h->raft && n)
            add_replica(h, plain_replica(n), leader);
    }
    uint32_t majority = h->voters / 2 + 1;
    h->spare = h->raft && h->in_step > majority ? h->in_step - majority : 0;
    if (!leader)
        h->state = h->up > 0 ? HEALTH_NO_LEADER : HEALTH_DOWN;
    else if (h->in_step < h->voters)
        h->state = h->spare > 0 ? HEALTH_DEGRADED : HEALTH_NO_SPARE;
}

/* ---- life ---- */

struct broker *broker_new(const char *name, struct feeds *feeds)
{
    struct broker *b = mem_new(1, sizeof *b);
    snprintf(b->name, sizeof b->name, "%s", name);
    b->writable = UNKNOWN;
    feed_init(&b->feed, feeds, b->name);
    return b;
}

void broker_free(struct broker *b)
{
    for (uint32_t i = 0; i < ROUTE_REPLICAS_MAX; i++)
        node_free(b->nodes[i]);
    feed_release(&b->feed);
    poll_release(&b->route);
    free(b);
}
