/*
 * node_lag.c - who has caught up with the log. It is measured in time and not in entries, because under load every
 * follower lacks the newest entries, and how many depends on the load.
 *
 * A follower measures itself in rounds (dissertation 4.2.1). A round begins when the leader names its commit index, and
 * ends when that entry is stored and applied here. One short round makes the follower caught up. It stays so until what
 * it has is BEHIND_MS old, so a slow sync or an election does not take it out of a load balancer.
 *
 * A leader compares what a follower has stored with its own commit index of a moment ago.
 */
#include "dledger/node_private.h"

#define CAUGHT_UP_MS 2000u
#define BEHIND_MS    10000u
#define SAMPLE_MS    500u

void node_lag_on_push(struct dl_node *n, const struct dl_msg *push, uint64_t now_ms)
{
    if (push->term >= n->hard_wanted.term)
        n->lag.told = (struct commit_mark){push->push_req.commit, now_ms, true};
}

static void sample_commit(struct node_lag *lag, dl_index_t commit, uint64_t now_ms)
{
    if (now_ms < lag->sampled_ms + SAMPLE_MS)
        return;
    lag->older_commit = now_ms < lag->sampled_ms + 2 * (uint64_t)SAMPLE_MS ? lag->newer_commit : commit;
    lag->newer_commit = commit;
    lag->sampled_ms = now_ms;
}

/* A new leader's commit index may be far too low until an entry of its own term is committed. */
static bool has_reached(const struct dl_node *n, dl_index_t index)
{
    struct dl_core_view core;
    dl_core_view(n->core, &core);
    return n->applied >= index && core.persisted >= index &&
           dl_core_term_at(n->core, n->applied) == core.term;
}

static void end_round(struct node_lag *lag, uint64_t now_ms)
{
    bool stays = lag->caught_up && now_ms <= lag->current_ms + BEHIND_MS;
    lag->caught_up = stays || now_ms <= lag->round.ms + CAUGHT_UP_MS;
    lag->current_ms = lag->round.ms;
    lag->round.is_set = false;
}

void node_lag_update(struct dl_node *n, uint64_t now_ms)
{
    struct node_lag *lag = &n->lag;
    lag->updated_ms = now_ms;
    sample_commit(lag, n->commit, now_ms);
    if (n->serving) {
        lag->caught_up = true;
        lag->current_ms = now_ms;
        lag->round.is_set = lag->told.is_set = false;
        return;
    }
    if (lag->round.is_set && has_reached(n, lag->round.index))
        end_round(lag, now_ms);
    if (lag->told.is_set && (!lag->round.is_set || now_ms > lag->round.ms + BEHIND_MS)) {
        lag->round = lag->told;
        lag->told.is_set = false;
        if (has_reached(n, lag->round.index))
            end_round(lag, now_ms);
    }
}

bool node_lag_is_caught_up(const struct dl_node *n, const struct dl_core_view *core)
{
    return n->lag.caught_up && core->forgotten == 0 && n->lag.updated_ms <= n->lag.current_ms + BEHIND_MS;
}

bool node_lag_peer_is_caught_up(const struct dl_node *n, const struct dl_peer_view *peer)
{
    struct dl_core_view core;
    dl_core_view(n->core, &core);
    return !peer->comparing && peer->match >= core.term_start && peer->match >= n->lag.older_commit;
}
