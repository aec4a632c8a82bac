/* import.c - see import.h. */
#include "broker/state/light/import.h"

#include "broker/state/light/private.h"

#define IMPORTED_GROUP (UINT64_C(1) << 62) /* The ids of other groups are indexes of entries. */

bool light_import_name(const struct state *s, struct str full, struct light_name *out)
{
    struct str parent;
    *out = (struct light_name){0, full};
    if (!light_split_name(full, &parent, &out->name))
        return light_name_is_allowed(s, full);
    const struct topic *t = state_topic(s, parent);
    out->topic_uid = t ? t->uid : 0;
    return t && lite_topic_name_ok(out->name);
}

bool light_import_has_room(const struct state *s, uint32_t offsets, uint32_t groups)
{
    return s->light.counts.cursors + offsets <= LIGHT_CURSORS_MAX &&
           HASH_COUNT(s->light.groups) + groups <= LIGHT_GROUPS_MAX;
}

/* Returns the queue if it ends there, and otherwise removes it. */
static struct light_queue *keep_if_ends_at(struct state *s, struct light_name name, uint64_t end)
{
    struct light_queue *q = light_find(s, name);
    if (!q || light_end(q) == end)
        return q;
    queues_remove(s, q);
    return NULL;
}

void light_import_row(struct state *s, struct light_name name, uint64_t offset, struct index_row row,
                      uint64_t id)
{
    struct light_queue *q = keep_if_ends_at(s, name, offset);
    if (!q) {
        q = rows_new_queue(name, id);
        q->first = offset;
        queues_insert(s, q);
    }
    rows_append(s, q, row);
    light_notify(s, name, STR(""));
}

void light_import_end(struct state *s, struct light_name name, uint64_t end, uint64_t id)
{
    if (!keep_if_ends_at(s, name, end) && end > 0)
        light_import_row(s, name, end - 1, (struct index_row){.position = id}, id);
}

void light_import_offset(struct state *s, const struct entry *e, struct light_name name,
                         const struct migration_op *op, uint64_t id)
{
    struct light_queue *q = light_find(s, name);
    if (!q)
        return;
    struct light_group *g = light_group_find(s, name.topic_uid, op->group);
    if (op->offset > light_end(q)) {
        if (g)
            cursor_remove(s, q, g);
        return;
    }
    if (!g) {
        g = light_group_add(s, IMPORTED_GROUP + id, name.topic_uid, op->group);
        light_group_save(s, g);
    }
    cursor_seek(s, e, q, g, &(Ledgermq__Command__LightSeek){.origin = LIGHT_AT_OFFSET, .value = op->offset});
}
