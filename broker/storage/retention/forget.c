/* forget.c - see forget.h. */
#include "broker/storage/retention/forget.h"

#include <sys/param.h>

/* It has lost its disk, and needs the log from an entry on that is gone. To keep the rest does not help it, and would
 * fill the disks of the others until they take no more messages either: it fetches a snapshot. */
static bool is_beyond_help(const struct dl_peer_view *peer, dl_index_t begin)
{
    return !peer->joined && peer->match + 1 < begin;
}

/* The leader's own disk may be behind those of the majority. If its process ends then, it needs the rest from them. */
static bool has_upto(const struct dl_node *n, const struct dl_store *log, dl_peer_t self, dl_peer_t id,
                     dl_index_t *index)
{
    struct dl_store_view own;
    struct dl_peer_view peer = {0};
    dl_store_view(log, &own);
    bool counts = id == self || (dl_node_peer_view(n, id, &peer) && !is_beyond_help(&peer, own.begin));
    *index = id == self ? own.persisted : peer.match;
    return counts;
}

dl_pos_t forget_limit(const struct dl_node *n, const struct dl_store *log, const struct dl_members *members,
                      dl_peer_t self, dl_peer_t *who)
{
    dl_pos_t limit = UINT64_MAX;
    for (uint32_t i = 0; i < members->count; i++) {
        dl_index_t index;
        if (!has_upto(n, log, self, members->id[i], &index))
            continue;
        dl_pos_t from = dl_store_segment_of(log, index + 1);
        if (from < limit) {
            limit = from;
            *who = members->id[i];
        }
    }
    return limit;
}

void forget_segments(struct dl_node *n, struct dl_store *log, struct state *s, bool needs_room)
{
    struct dl_node_status status;
    struct dl_space space;
    struct dl_store_view before, after;
    dl_node_status(n, &status);
    dl_store_space(log, &space);
    dl_store_view(log, &before);
    dl_index_t index = dl_store_first_at(log, state_log_begin(s));
    if (needs_room || !space.room)
        index = MAX(index, status.core.leader_begin);
    index = MIN(index, state_checkpointed(s)); /* A start needs the log from the checkpoint on. */
    if (index > before.begin)
        dl_node_trim(n, index);
    dl_store_note_checkpoint(log, state_checkpointed(s));
    dl_store_view(log, &after);
    /* The leader answers pulls until the state has applied this deletion. */
    if (after.begin > before.begin)
        state_trim(s, after.begin_pos);
}
