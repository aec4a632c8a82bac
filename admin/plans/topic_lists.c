/* topic_lists.c - reads and indexes the topic lists of broker groups; see topic_lists.h. */
#include "admin/plans/topic_lists.h"

#include "admin/listing.h"
#include "admin/plans/member_index.h"
#include "common/base/mem.h"

struct topic_list {
    bool was_asked;
    struct json_doc *doc; /* NULL if the group has not told it */
    struct member_index all, statics;
};

struct topic_lists {
    struct site site;
    struct route *groups; /* NULL if no nameserver has told them */
    struct topic_list of[ROUTE_BROKERS_MAX];
};

struct topic_lists *topic_lists_new(struct site site)
{
    struct topic_lists *t = mem_new(1, sizeof *t);
    struct err ignored;
    t->site = site;
    if (site.namesrv->count == 0 || site_brokers(site, &t->groups, &ignored) != 0)
        t->groups = NULL;
    return t;
}

static const struct topic_list *list_of(struct topic_lists *t, uint32_t group)
{
    struct topic_list *list = &t->of[group];
    struct err ignored;
    if (!list->was_asked && listing_of_group(t->site, &t->groups->brokers[group], GET_ALL_TOPIC_CONFIG,
                                             &list->doc, &ignored) == 0) {
        list->all = member_index_of(site_first(list->doc, "topicConfigTable"));
        list->statics = member_index_of(site_first(list->doc, LISTING_STATIC));
    }
    list->was_asked = true;
    return list;
}

bool topic_lists_may_have(struct topic_lists *t, const char *topic, bool as_static, const char *except)
{
    for (uint32_t i = 0; t->groups && i < t->groups->broker_count; i++) {
        const struct topic_list *list =
            strcmp(t->groups->brokers[i].name, except) != 0 ? list_of(t, i) : NULL;
        if (list && (!list->doc || member_index_get(as_static ? &list->statics : &list->all, topic)))
            return true;
    }
    return !t->groups;
}

void topic_lists_free(struct topic_lists *t)
{
    if (!t)
        return;
    for (struct topic_list *list = t->of; list < t->of + ROUTE_BROKERS_MAX; list++) {
        free(list->all.sorted);
        free(list->statics.sorted);
        json_free(list->doc);
    }
    free(t->groups);
    free(t);
}
