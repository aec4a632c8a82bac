/* member_status.c - derives each group's state from the result of the last exchange with it. */
#include "broker/cluster/catalogue/member_status.h"

#include "broker/cluster/catalogue/cluster.h"
#include "broker/cluster/catalogue/membership.h"

struct member_status member_status_of(const struct peer_status *peer, bool is_retired, uint64_t now_ms)
{
    struct member_status s = {
        .state = peer ? MEMBER_STATE_CURRENT : MEMBER_STATE_UNKNOWN, .cause = "", .is_member = true};
    if (!peer || peer->failure.code == ERR_AGAIN ||
        (peer->failure.code == 0 && now_ms <= peer->equal_ms + MEMBER_BEHIND_MS))
        return s;
    ENSURE(now_ms >= peer->equal_ms);
    s.lag_ms = now_ms - peer->equal_ms;
    s.cause = peer->failure.code != 0 ? peer->failure.text : "it does not fetch this group's changes";
    if (peer->failure.code == 0)
        s.state = MEMBER_STATE_BEHIND;
    else if (peer->failure.code == ERR_FOREIGN)
        s.state = MEMBER_STATE_STRANGER;
    else if (peer->has_answered)
        s.state = MEMBER_STATE_REFUSING;
    else
        s.state = is_retired ? MEMBER_STATE_RETIRED : MEMBER_STATE_ABSENT;
    return s;
}

static void name_status(struct member_status *s, const struct peers *peers, const char *name)
{
    s->name = name;
    if (strcmp(s->state, MEMBER_STATE_STRANGER) != 0)
        return;
    s->address = peers_address(peers, name);
    s->relation = peers_status(peers, name)->relation;
    s->cluster_id = peers_status(peers, name)->cluster_id;
}

struct visitor {
    const struct front *f;
    struct cluster *cluster;
    const struct catalogue *copy;
    void (*visit)(void *arg, const struct member_status *s);
    void *arg;
};

/* A group that cannot have a catalogue, such as RocketMQ's, is no fault. */
static void visit_outsider(void *arg, const char *name)
{
    const struct visitor *v = arg;
    const struct peer_status *peer = peers_status(cluster_peers(v->cluster), name);
    if ((v->copy && catalogue_member(v->copy, str_of(name))) || !peer || !peer->has_answered ||
        peer->failure.code == 0 || peer->failure.code == ERR_UNSUPPORTED || peer->failure.code == ERR_AGAIN)
        return;
    struct member_status s = member_status_of(peer, false, loop_now_ms(v->f->loop));
    name_status(&s, cluster_peers(v->cluster), name);
    s.is_member = false;
    v->visit(v->arg, &s);
}

void member_status_visit(const struct front *f, struct cluster *cluster,
                         void (*visit)(void *arg, const struct member_status *s), void *arg)
{
    if (membership_obstacle(f))
        return;
    const struct catalogue *copy = membership_is_started(f) ? state_catalogue(f->state) : NULL;
    const struct peers *peers = cluster_peers(cluster);
    for (uint32_t i = 0; copy && i < copy->member_count; i++) {
        const struct catalogue_member *m = &copy->members[i];
        struct member_status s = member_status_of(peers_status(peers, m->name),
                                                  m->phase == RETIREMENT_RETIRED, loop_now_ms(f->loop));
        name_status(&s, peers, m->name);
        if (strcmp(m->name, copy->self) == 0)
            s.state = MEMBER_STATE_CURRENT;
        visit(arg, &s);
    }
    peers_visit_listed(
        peers, visit_outsider,
        &(struct visitor){.f = f, .cluster = cluster, .copy = copy, .visit = visit, .arg = arg});
}
