/* offset_table.c - see offset_table.h. */
#include "broker/pipeline/responses/offset_table.h"
#include "common/json/json_put.h"

#include <stdio.h>

#define OFFSETS_AT_ONCE 512u /* in one piece */

void offset_table_begin(struct offset_table *t, struct state *s)
{
    state_walk_progress(s, t->walk);
    jw_object(t->w);
    jw_put_object(t->w, "offsetTable");
}

static void write_offsets(struct offset_table *t, const struct progress *p)
{
    if (t->row > p->count)
        t->row = p->count;
    while (t->row > 0 && p->rows[t->row - 1].queue_id >= t->next_queue)
        t->row--;
    while (t->row < p->count && p->rows[t->row].queue_id < t->next_queue)
        t->row++;
    for (uint32_t i = 0; i < OFFSETS_AT_ONCE && t->row < p->count; i++, t->row++) {
        jw_key_int(t->w, p->rows[t->row].queue_id, t->quoted);
        jw_i64(t->w, (int64_t)p->rows[t->row].offset);
        t->next_queue = p->rows[t->row].queue_id + 1;
    }
}

static void open_progress(struct offset_table *t, const struct progress *p)
{
    char key[TOPIC_NAME_MAX + GROUP_NAME_MAX + 2];
    int len = snprintf(key, sizeof key, "%s@%.*s", p->topic->name, (int)p->group.len, p->group.p);
    jw_key_str(t->w, (struct str){key, (size_t)len});
    jw_object(t->w);
    t->open = p;
    t->row = t->next_queue = 0;
}

bool offset_table_next(struct offset_table *t)
{
    const struct progress *p = walk_peek(t->walk);
    if (!t->open && !p) {
        jw_end_object(t->w);
        jw_end_object(t->w);
        return false;
    }
    if (!t->open)
        open_progress(t, p);
    if (t->open == p)
        write_offsets(t, p);
    if (t->open != p || t->row == p->count) { /* not next any more: its topic or group was deleted */
        jw_end_object(t->w);
        if (t->open == p)
            (void)walk_next(t->walk);
        t->open = NULL;
    }
    return true;
}
