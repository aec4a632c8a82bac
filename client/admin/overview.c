/* overview.c - see client/admin/overview.h. */
#include "client/admin/overview.h"

#include "common/codes.h"
#include "common/mem.h"

static int add_row(struct overview *o, struct str topic, struct str group, struct overview_row row)
{
    if (o->count == OVERVIEW_ROWS_MAX)
        return ERR_TOO_LARGE;
    row.topic = mem_copy(topic.p, topic.len);
    row.group = mem_copy(group.p, group.len);
    o->rows = mem_grow(o->rows, o->count, &o->cap, sizeof *o->rows);
    o->rows[o->count++] = row;
    return 0;
}

static struct overview_row flow(uint64_t rate, uint64_t in_a_day)
{
    return (struct overview_row){.tps = (double)rate / 1000, .in_a_day = in_a_day};
}

static int add_topic(struct overview *o, const struct change *c)
{
    int rc = add_row(o, c->name, STR(""), flow(c->topic.rate, c->topic.in_a_day));
    o->topic = rc == 0 ? o->rows[o->count - 1].topic : NULL;
    return rc;
}

int overview_add(void *overview, const struct change *c)
{
    struct overview *o = overview;
    struct overview_row *last = o->count > 0 ? &o->rows[o->count - 1] : NULL;
    switch (c->kind) {
    case CHANGE_BEGIN:
        o->now_ms = c->begin.now_ms;
        o->stuck_after_ms = c->begin.row_by_row ? UINT64_MAX : c->begin.stuck_after_ms;
        return 0;
    case CHANGE_TOPIC:
        return add_topic(o, c);
    case CHANGE_READER:
        return o->topic ? add_row(o, str_of(o->topic), c->name, flow(c->reader.rate, c->reader.in_a_day))
                        : ERR_MALFORMED;
    case CHANGE_PLACE:
        if (!last)
            return ERR_MALFORMED;
        last->lag += place_lag(&c->place);
        last->stuck_queues += place_is_stuck(&c->place, o->now_ms, o->stuck_after_ms);
        return 0;
    case CHANGE_GROUP:
        return add_row(o, STR(""), c->name,
                       (struct overview_row){.members = c->group.members,
                                             .oldest_version = c->group.oldest_version,
                                             .pushed = c->group.pushed,
                                             .broadcasting = c->group.broadcasting});
    default:
        return 0;
    }
}

static int by_names(const void *a, const void *b)
{
    const struct overview_row *x = a, *y = b;
    int order = strcmp(x->topic, y->topic);
    return order != 0 ? order : strcmp(x->group, y->group);
}

static void release_row(struct overview_row *row)
{
    free(row->topic);
    free(row->group);
}

static void merge(struct overview_row *to, struct overview_row *row)
{
    to->tps += row->tps;
    to->in_a_day += row->in_a_day;
    to->lag += row->lag;
    to->stuck_queues += row->stuck_queues;
    if (row->members > to->members) { /* the same clients are connected to each broker group */
        to->members = row->members;
        to->oldest_version = row->oldest_version;
        to->pushed = row->pushed;
        to->broadcasting = row->broadcasting;
    }
    release_row(row);
}

void overview_by_topic(struct overview *o)
{
    if (o->count == 0)
        return;
    qsort(o->rows, o->count, sizeof *o->rows, by_names);
    uint32_t kept = 1;
    for (uint32_t i = 1; i < o->count; i++) {
        if (by_names(&o->rows[kept - 1], &o->rows[i]) == 0)
            merge(&o->rows[kept - 1], &o->rows[i]);
        else
            o->rows[kept++] = o->rows[i];
    }
    o->count = kept;
}

void overview_by_group(struct overview *o)
{
    struct overview groups = {0};
    for (uint32_t i = 0; i < o->count; i++) { /* no more rows than before, so all fit */
        const struct overview_row *row = &o->rows[i];
        if (row->group[0])
            (void)add_row(&groups, STR(""), str_of(row->group), *row);
        else if (str_starts(str_of(row->topic), RETRY_PREFIX))
            (void)add_row(&groups, STR(""), str_of(row->topic + strlen(RETRY_PREFIX)), flow(0, 0));
    }
    overview_release(o);
    *o = groups;
    overview_by_topic(o);
}

void overview_release(struct overview *o)
{
    for (uint32_t i = 0; i < o->count; i++)
        release_row(&o->rows[i]);
    free(o->rows);
    *o = (struct overview){0};
}
