/* doctor_topics.c - compares the topics that leaders lack with a nameserver's list; see doctor_checks.h. */
#include "admin/doctor/doctor_checks.h"

#include "common/base/cut.h"
#include "common/base/mem.h"

#define FINDINGS_MAX 50u /* This limits the pairs that are reported. */

struct search {
    struct doctor_report *report;
    struct str *topics; /* They are sorted by compare_names. */
    size_t topic_count;
    struct str reported[FINDINGS_MAX]; /* Several leaders may name the same "group,topic". */
    uint32_t reported_count;
};

static int compare_names(const void *first, const void *second)
{
    const struct str *a = first, *b = second;
    if (a->len != b->len)
        return a->len < b->len ? -1 : 1;
    return a->len > 0 ? memcmp(a->p, b->p, a->len) : 0;
}

static bool is_reported(const struct search *search, struct str pair)
{
    for (uint32_t i = 0; i < search->reported_count; i++)
        if (str_eq(pair, search->reported[i]))
            return true;
    return false;
}

static void check_leader(struct search *search, struct str pairs)
{
    while (pairs.len > 0 && search->reported_count < FINDINGS_MAX) {
        struct str pair = str_cut(&pairs, ';'), topic = pair, group = str_cut(&topic, ',');
        if (bsearch(&topic, search->topics, search->topic_count, sizeof topic, compare_names) ||
            is_reported(search, pair))
            continue;
        search->reported[search->reported_count++] = pair;
        struct doctor_finding *finding =
            doctor_report_add(search->report, CHECK_TOPIC_MISSING, DOCTOR_WARNING, &(struct doctor_place){0});
        doctor_set_text(finding, "group", group);
        doctor_set_text(finding, "topic", topic);
    }
}

void doctor_topics_check(const struct doctor_facts *facts, struct doctor_report *report)
{
    const struct json *list = facts->topics ? json_get(json_root(facts->topics), "topicList") : NULL;
    if (!list)
        return;
    struct search search = {.report = report, .topics = mem_new(json_count(list) + 1, sizeof(struct str))};
    for (const struct json *name = list->first; name; name = name->next)
        search.topics[search.topic_count++] = json_str(name);
    qsort(search.topics, search.topic_count, sizeof(struct str), compare_names);
    for (const struct group_facts *g = facts->groups; g < facts->groups + facts->group_count; g++)
        for (const struct server_facts *s = g->replicas; s < g->replicas + g->route.replica_count; s++)
            check_leader(&search, s->info.absent_topics);
    free(search.topics);
}
