/* totals.c - see totals.h. */
#include "tools/mqadmin/topics/totals.h"

#include "common/base/mem.h"
#include "common/protocol/codes.h"

static int add_row(struct totals *o, struct str topic, struct str group, struct totals_row row)
{
    if (o->count == TOTALS_ROWS_MAX)
        return ERR_TOO_LARGE;
    row.topic = mem_copy(topic.p, topic.len);
    row.group = mem_copy(group.p, group.len);
    o->rows = mem_grow(o->rows, o->count, &o->cap, sizeof *o->rows);
    o->rows[o->count++] = row;
    return 0;
}

static struct totals_row flow(uint64_t rate, uint64_t in_a_day)
{
    return (struct totals_row){.tps = (double)rate / 1000, .in_a_day = in_a_day};
}

static int add_topic(struct totals *o, const struct change *c)
{
    int rc = add_row(o, c->name, STR(""), flow(c->topic.rate, c->topic.in_a_day));
    o->topic = rc == 0 ? o->rows[o->count - 1].topic : NULL;
    o->read_queues = c->topic.queues;
    return rc;
}

static int add_group(struct totals *o, const struct change *c)
{
    int rc = add_row(o, STR(""), c->name,
                     (struct totals_row){.members = c->group.members,
                                         .oldest_version = c->group.oldest_version,
                                         .pushed = c->group.pushed,
                                         .broadcasting = c->group.broadcasting});
    o->group = rc == 0 && !c->group.broadcasting ? o->rows[o->count - 1].group : NULL;
    return rc;
}

int totals_add(void *totals, const struct change *c)
{
    struct totals *o = totals;
    struct totals_row *last = o->count > 0 ? &o->rows[o->count - 1] : NULL;
    switch (c->kind) {
    case CHANGE_BEGIN:
        o->now_ms = c->begin.now_ms;
        o->stuck_after_ms = c->begin.row_by_row ? UINT64_MAX : c->begin.stuck_after_ms;
        return 0;
    case CHANGE_TOPIC:
        return add_topic(o, c);
    case CHANGE_QUEUE:
        if (!last)
            return ERR_MALFORMED;
        last->filled_queues += c->queue.id < o->read_queues && c->queue.max > c->queue.min;
        return 0;
    case CHANGE_READER:
        return o->topic ? add_row(o, str_of(o->topic), c->name, flow(c->reader.rate, c->reader.in_a_day))
                        : ERR_MALFORMED;
    case CHANGE_PLACE:
        if (!last)
            return ERR_MALFORMED;
        last->lag += place_lag(&c->place);
        last->filled_queues += c->place.known && c->place.end > c->place.begin;
        last->stuck_queues += place_is_stuck(&c->place, o->now_ms, o->stuck_after_ms);
        return 0;
    case CHANGE_GROUP:
        return add_group(o, c);
    case CHANGE_WISH: /* a subscription: the group gets a row on the topic even if it has no offset there */
        return o->group ? add_row(o, c->name, str_of(o->group), flow(0, 0)) : 0;
    default:
        return 0;
    }
}

static int by_names(const void *a, const void *b)
{
    const struct totals_row *x = a, *y = b;
    int order = strcmp(x->topic, y->topic);
    return order != 0 ? order : strcmp(x->group, y->group);
}

static void release_row(struct totals_row *row)
{
    free(row->topic);
    free(row->group);
}

static void merge(struct totals_row *to, struct totals_row *row)
{
    to->tps += row->tps;
    to->in_a_day += row->in_a_day;
    to->lag += row->lag;
    to->stuck_queues += row->stuck_queues;
    to->filled_queues += row->filled_queues;
    to->never_committed += row->never_committed;
    if (row->members > to->members) { /* the same clients are connected to each broker group */
        to->members = row->members;
        to->oldest_version = row->oldest_version;
        to->pushed = row->pushed;
        to->broadcasting = row->broadcasting;
    }
    release_row(row);
}

static void merge_equal(struct totals *o)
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

void totals_by_topic(struct totals *o)
{
    merge_equal(o);
    const struct totals_row *topic = NULL; /* its readers follow it */
    for (uint32_t i = 0; i < o->count; i++) {
        struct totals_row *row = &o->rows[i];
        if (!row->group[0])
            topic = row;
        else if (topic && totals_is_reader(row, topic) && topic->filled_queues > row->filled_queues)
            row->never_committed = topic->filled_queues - row->filled_queues;
    }
}

bool totals_is_reader(const struct totals_row *row, const struct totals_row *topic)
{
    return row->group[0] && strcmp(row->topic, topic->topic) == 0;
}

void totals_by_group(struct totals *o)
{
    totals_by_topic(o);
    struct totals groups = {0};
    for (uint32_t i = 0; i < o->count; i++) { /* no more rows than before, so all fit */
        const struct totals_row *row = &o->rows[i];
        if (row->group[0])
            (void)add_row(&groups, STR(""), str_of(row->group), *row);
        else if (str_starts(str_of(row->topic), RETRY_PREFIX))
            (void)add_row(&groups, STR(""), str_of(row->topic + strlen(RETRY_PREFIX)), flow(0, 0));
    }
    totals_release(o);
    *o = groups;
    merge_equal(o);
}

void totals_release(struct totals *o)
{
    for (uint32_t i = 0; i < o->count; i++)
        release_row(&o->rows[i]);
    free(o->rows);
    *o = (struct totals){0};
}
