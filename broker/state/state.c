/*
 * state.c - opening the state from its checkpoint, closing it, and facts about the whole.
 */
#include <inttypes.h>

#include "broker/state/internal.h"

#define CACHE_BLOCKS_DEFAULT 512u

static int queues_complete(const struct topic_rec *t, struct err *err)
{
    for (; t; t = t->by_uid.next)
        for (uint32_t i = 0; i < t->t.queue_count; i++)
            if (queue_incomplete(&t->queues[i]))
                return err_set(err, ERR_DAMAGED, "checkpoint: record q/%u/%u is missing", t->t.uid, i);
    return 0;
}

static int load_all(struct state *s, struct err *err)
{
    int rc = s->checkpoint->place(s->checkpoint->impl, &s->place);
    if (rc)
        return err_set(err, rc, "checkpoint: its place in the log: %s", err_text(rc));
    s->checkpointed = s->place.index;
    s->checkpointed_end = s->place.end;
    rc = tables_load(s, err);
    if (s->level > LEVEL_NEWEST)
        return err_set(err, ERR_VERSION,
                       "this program is too old for its log: at entry %" PRIu64
                       " the rules of level %u hold, and it knows those up to level %u; " LEVEL_WAY_OUT,
                       s->place.index, s->level, LEVEL_NEWEST);
    rc = rc ? rc : queues_complete(s->keys, err);
    return rc ? rc : queues_complete(s->topics_by_uid, err);
}

int state_open(const struct state_opts *opts, struct state **out, struct err *err)
{
    struct state *s = mem_new(1, sizeof *s);
    *out = NULL;
    s->checkpoint = opts->checkpoint;
    s->worker = opts->worker;
    s->tables = tables_all;
    s->log_durable = opts->log_durable;
    s->log_arg = opts->log_arg;
    s->cache = block_cache_new(opts->cache_blocks ? opts->cache_blocks : CACHE_BLOCKS_DEFAULT);
    s->next_uid = 1;
    TAILQ_INIT(&s->halves_fresh);
    s->repeats.window = REPEATS_WINDOW;
    s->outcomes.kept = OUTCOMES_KEPT;
    level_set(s, LEVEL_FIRST);
    s->next_slot = s->checkpoint->next_slot(s->checkpoint->impl);
    int rc = load_all(s, err);
    if (rc) {
        state_close(s);
        return rc;
    }
    remains_clear(s); /* of topics whose removal was cut short */
    *out = s;
    return 0;
}

void state_close(struct state *s)
{
    if (!s)
        return;
    flush_abandon(s);
    loads_abandon(s);
    tables_release(s);
    delta_release(&s->delta);
    free(s->dirty_queues);
    free(s->shared.list);
    free(s->shared.remarks);
    free(s->traffic.rows);
    free(s->traffic.notices);
    block_cache_free(s->cache);
    free(s);
}

dl_index_t state_applied(const struct state *s)
{
    return s->place.index;
}

struct dl_place state_place(const struct state *s)
{
    return s->place;
}

dl_index_t state_checkpointed(const struct state *s)
{
    return s->checkpointed;
}

uint64_t state_digest(struct state *s)
{
    keys_settle(s);
    return tables_digest(s);
}

struct state_changes state_take_changes(struct state *s)
{
    struct state_changes changes = s->changes;
    s->changes = (struct state_changes){0};
    return changes;
}

void state_on_arrival(struct state *s,
                      void (*fn)(void *arg, const struct topic *t, uint32_t queue_id, uint64_t max_offset),
                      void *arg)
{
    s->on_arrival = fn;
    s->on_arrival_arg = arg;
}

void state_on_suspect(struct state *s, void (*fn)(void *arg, const struct block_name *block), void *arg)
{
    s->on_suspect = fn;
    s->on_suspect_arg = arg;
}
