/* names.c - see names.h. */
#include "console/api/names.h"

#include "console/api/known.h"

#define HITS_MAX 8u /* of each kind */

struct hits {
    const char *wanted;
    uint32_t count;
    struct hit {
        const char *name, *group;
        size_t distance;
    } best[HITS_MAX + 1];
};

/* A name that begins with what is wanted comes first, and a short one before a long one. */
static void offer(struct hits *h, const char *name, const char *group)
{
    const char *at = name ? strcasestr(name, h->wanted) : NULL;
    if (!at)
        return;
    for (uint32_t i = 0; group && i < h->count; i++)
        if (h->best[i].group == group && strcmp(h->best[i].name, name) == 0)
            return;
    struct hit hit = {name, group, strlen(name) + (at > name ? CHANGE_NAME_MAX : 0)};
    uint32_t i = h->count;
    for (; i > 0 && h->best[i - 1].distance > hit.distance; i--)
        h->best[i] = h->best[i - 1];
    h->best[i] = hit;
    h->count += h->count < HITS_MAX;
}

static void offer_clients(struct hits *h, const struct reading *r)
{
    for (const struct reader *reader = r->readers; reader; reader = reader->next)
        for (uint32_t i = 0; i < reader->share->queue_count; i++)
            offer(h, reader->bookmarks[i].client, r->group->name);
}

/* And begins anew. */
static void write_hits(struct jw *w, struct hits *h, const char *kind)
{
    for (uint32_t i = 0; i < h->count; i++) {
        jw_object(w);
        put_text(w, "kind", kind);
        jw_put_cstr(w, "name", h->best[i].name);
        put_text(w, "group", h->best[i].group);
        jw_end_object(w);
    }
    h->count = 0;
}

void names_search(struct api_request *rq)
{
    const struct mirror *m = known_mirror(rq);
    struct hits hits = {.wanted = request_text(rq, "q", "")};
    struct jw *w = reply_rows(rq);
    for (const struct census_topic *t = m->census.topics; t; t = t->hh.next)
        if (t->name[0] != '%' ||
            hits.wanted[0] == '%') /* else a group's retry topic would come before the group */
            offer(&hits, t->name, NULL);
    write_hits(w, &hits, "topic");
    for (const struct census_group *g = m->census.groups; g; g = g->hh.next)
        offer(&hits, g->name, NULL);
    write_hits(w, &hits, "group");
    for (const struct reading *r = m->census.readings; r; r = r->hh.next)
        offer_clients(&hits, r);
    write_hits(w, &hits, "client");
    for (uint32_t i = 0; i < m->fleet.broker_count; i++)
        offer(&hits, m->fleet.brokers[i]->name, NULL);
    write_hits(w, &hits, "broker");
    jw_end_array(w);
    jw_end_object(w);
}
