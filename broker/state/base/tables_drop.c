/*
 * tables_drop.c - a topic or a group is deleted, or a topic gets other queues: each table forgets what is void now.
 * Other events reach the tables of higher layers in the same way.
 *
 * Called by the tables of topics and groups, so it must not name any table: else these files would know each other in
 * a circle. It finds them all in the state.
 */
#include "broker/state/internal.h"

void tables_drop_topic(struct state *s, struct topic_rec *t)
{
    for (const struct table *const *table = s->tables; *table; table++)
        if ((*table)->drop_topic)
            (*table)->drop_topic(s, t);
}

void tables_drop_light_queue(struct state *s, const struct light_queue *q, uint64_t now_ms)
{
    for (const struct table *const *table = s->tables; *table; table++)
        if ((*table)->drop_light_queue)
            (*table)->drop_light_queue(s, q, now_ms);
}

void tables_end_live_migration(struct state *s, dl_pos_t position, uint64_t now_ms)
{
    for (const struct table *const *table = s->tables; *table; table++)
        if ((*table)->end_live_migration)
            (*table)->end_live_migration(s, position, now_ms);
}

void tables_replace_piece(struct state *s, const struct topic *t, uint32_t queue_id, uint64_t changed_ms)
{
    for (const struct table *const *table = s->tables; *table; table++)
        if ((*table)->replace_piece)
            (*table)->replace_piece(s, t, queue_id, changed_ms);
}

void tables_dispatch(struct state *s, const struct topic *t, const struct message *m, uint64_t position)
{
    for (const struct table *const *table = s->tables; *table; table++)
        if ((*table)->dispatch)
            (*table)->dispatch(s, t, m, position);
}

void tables_recount_topic(struct state *s, struct topic_rec *t)
{
    for (const struct table *const *table = s->tables; *table; table++)
        if ((*table)->recount_topic)
            (*table)->recount_topic(s, t);
}

void tables_drop_group(struct state *s, struct str group, bool clean_offsets)
{
    for (const struct table *const *table = s->tables; *table; table++)
        if ((*table)->drop_group)
            (*table)->drop_group(s, group, clean_offsets);
}

void tables_move_offset(struct state *s, const struct offset_move *move)
{
    if (!move->topic->leases &&
        move->kind == OFFSET_ADVANCED) /* These are frequent, and concern only leases. */
        return;
    for (const struct table *const *table = s->tables; *table; table++)
        if ((*table)->move_offset)
            (*table)->move_offset(s, move);
}

void tables_put_group(struct state *s, struct str group, bool is_automatic)
{
    for (const struct table *const *table = s->tables; *table; table++)
        if ((*table)->put_group)
            (*table)->put_group(s, group, is_automatic);
}

void tables_reset_group(struct state *s, const struct group_reset *reset)
{
    for (const struct table *const *table = s->tables; *table; table++)
        if ((*table)->reset_group)
            (*table)->reset_group(s, reset);
}

void tables_adopt_offsets(struct state *s)
{
    for (const struct table *const *table = s->tables; *table; table++)
        if ((*table)->adopt_offsets)
            (*table)->adopt_offsets(s);
}
