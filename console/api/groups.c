/* groups.c - see groups.h. */
#include "console/api/groups.h"

#include "console/api/readings.h"
#include "console/cache/curves.h"

static const struct list_column columns[] = {
    LIST_COLUMN("clients", clients, put_whole),
    LIST_COLUMN("topics", readings, put_whole),
    LIST_COLUMN("inRate", is.in_rate, put_fraction),
    LIST_COLUMN("outRate", is.out_rate, put_fraction),
    LIST_COLUMN("lag", is.lag, put_whole),
    LIST_COLUMN("lagMillis", is.lag_ms, put_whole),
    LIST_COLUMN("doneInMillis", done_in_ms, put_whole),
    LIST_COLUMN("retries", retries, put_whole),
    LIST_COLUMN("deadLetters", dead_letters, put_whole),
    LIST_COLUMN("deadLettersWaiting", letters_waiting, put_whole),
    LIST_COLUMN("paused", paused, put_truth),
    LIST_COLUMN("broadcasting", broadcasting, put_truth),
    {0},
};

static void *next_group(const struct mirror *m, void *item)
{
    const struct census_group *g = item;
    return g ? g->hh.next : m->census.groups;
}

static double retries_of(const struct census_group *g)
{
    for (const struct reading *r = LIST_FIRST(&g->readings); r; r = LIST_NEXT(r, of_group))
        if (r->topic->type == TYPE_RETRY)
            return summary_of_reading(r).lag;
    return 0;
}

static struct list_row row_of(const struct mirror *m, void *item)
{
    const struct census_group *g = item;
    struct summary s = summary_of_group(g);
    s.dead_letters = summary_dead_letters(&m->census, g);
    return (struct list_row){item,
                             g->name,
                             .is = s,
                             .readings = s.readings,
                             .clients = figure_if(s.known, g->members),
                             .done_in_ms = summary_done_in_ms(&s),
                             .retries = s.known ? retries_of(g) : UNKNOWN,
                             .dead_letters = s.known ? curves_dead_letters(&m->census, g) : UNKNOWN,
                             .letters_waiting = s.known ? curves_letters_waiting(&m->census, g) : UNKNOWN,
                             .paused = g->paused,
                             .broadcasting = g->broadcasting};
}

static void on_write(const struct api_request *rq, struct jw *w, const struct list_row *row)
{
    known_want_group(row->item);
    if (rq->part[0]) /* not in a list */
        readings_put_diagnosis(w, row->is.worst);
}

const struct listing groups_listing = {"group", columns, next_group, row_of, on_write, NULL};

void groups_list(struct api_request *rq)
{
    listing_write(rq, reply_json(rq), &groups_listing);
}

void groups_one(struct api_request *rq)
{
    struct census_group *g = known_group(rq);
    if (!g)
        return;
    struct jw *w = reply_json(rq);
    jw_object(w);
    listing_put_row(rq, w, &groups_listing, g);
    jw_end_object(w);
}
