/* laggards.c - decides which followers retention waits for; see laggards.h. */
#include "broker/storage/retention/laggards.h"

#include "broker/storage/retention/forget.h"
#include "common/base/log.h"

static bool is_connected(const struct front *f, dl_peer_t id)
{
    return f->transport->is_up(f->transport->impl, id);
}

void laggards_watch(struct laggards *l, const struct front *f, uint64_t now_ms)
{
    for (uint32_t i = 0; i < f->members->count; i++) {
        dl_peer_t id = f->members->id[i];
        struct follower_progress *p = &l->of[i];
        struct dl_peer_view v;
        if (id == f->self || !dl_node_peer_view(f->node, id, &v))
            continue;
        if (p->id != id || p->match != v.match || v.match >= state_applied(f->state) || !is_connected(f, id))
            *p = (struct follower_progress){id, v.match, now_ms};
    }
}

/* The leader has searched back to its first entry, and the follower's log does not reach there. */
static bool needs_snapshot(const struct front *f, dl_peer_t id)
{
    struct dl_store_view log;
    struct dl_peer_view v;
    dl_store_view(f->store, &log);
    return dl_node_peer_view(f->node, id, &v) && v.comparing && v.next <= log.begin &&
           v.match + 1 < log.begin;
}

dl_pos_t laggards_limit(const struct laggards *l, const struct front *f, dl_pos_t wanted, bool disk_is_tight,
                        uint64_t now_ms, dl_peer_t *who)
{
    dl_pos_t limit = wanted;
    for (uint32_t i = 0; i < f->members->count; i++) {
        dl_peer_t id = f->members->id[i], needy;
        bool is_follower = id != f->self;
        if (is_follower && !is_connected(f, id))
            continue;
        dl_pos_t from =
            forget_limit(f->node, f->store, &(struct dl_members){.count = 1, .id = {id}}, f->self, &needy);
        if (from >= wanted)
            continue;
        const char *cause = NULL;
        if (is_follower && needs_snapshot(f, id))
            cause = "it lacks what has been deleted already";
        else if (is_follower && disk_is_tight)
            cause = "the leader's disk is nearly full";
        else if (is_follower && l->of[i].id == id && now_ms >= l->of[i].moved_ms + LAGGARD_STALLED_MS)
            cause = "it has stopped storing entries";
        if (cause) {
            LOG_WARN_EVERY(60000, "retention does not wait for a replica, which will need a snapshot",
                           "replica=n%u cause=\"%s\"", id - 1, cause);
        } else if (from < limit) {
            limit = from;
            *who = id;
        }
    }
    return limit;
}
