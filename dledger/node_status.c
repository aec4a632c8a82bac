/*
 * node_status.c - what the node reports about itself and its peers, and the hook that says when that changes.
 */
#include "dledger/node_private.h"

void node_look_serving(struct dl_node *n, bool role_changed)
{
    struct dl_core_view view;
    dl_core_view(n->core, &view);
    bool serving = view.role == DL_LEADER && view.term_start != 0 && n->applied >= view.term_start;
    if (serving == n->serving && !role_changed)
        return;
    n->serving = serving;
    if (!n->hooks.changed)
        return;
    struct dl_node_status status;
    dl_node_status(n, &status);
    n->hooks.changed(n->hooks.arg, &status);
}

bool dl_node_can_read(struct dl_node *n)
{
    return n->serving && dl_core_lease_valid(n->core, n->now_ms(n->clock_arg));
}

bool dl_node_is_transferring(const struct dl_node *n)
{
    return dl_core_is_transferring(n->core);
}

void dl_node_status(const struct dl_node *n, struct dl_node_status *status)
{
    *status = (struct dl_node_status){
        .applied = n->applied,
        .serving = n->serving,
        .replaying = n->first_told_commit == 0 || n->applied < n->first_told_commit,
        .proposals_waiting = n->waiter_count,
        .waiting_bytes = node_propose_waiting_bytes(n),
        .messages_held = n->held_count,
    };
    dl_core_view(n->core, &status->core);
    status->caught_up = node_lag_is_caught_up(n, &status->core);
}

bool dl_node_peer_view(const struct dl_node *n, dl_peer_t peer, struct dl_peer_view *view)
{
    if (!dl_core_peer_view(n->core, peer, view))
        return false;
    view->caught_up = node_lag_peer_is_caught_up(n, view);
    return true;
}

uint32_t dl_node_members_level(const struct dl_node *n)
{
    uint32_t lowest = UINT32_MAX;
    for (uint32_t i = 0; i < n->members.count; i++) {
        uint32_t level = n->transport->level(n->transport->impl, n->members.id[i]);
        lowest = level < lowest ? level : lowest;
    }
    return lowest;
}

const struct dl_node_counters *dl_node_counters(const struct dl_node *n)
{
    return &n->counters;
}
