/*
 * holders.c - listHolders: the consumer groups, dead letters and given-up transactions for which retention keeps
 * messages. It also works below feature level 21, so that it can tell before an upgrade who will hold messages.
 */
#include "tools/mqadmin/topics/holders.h"

#include <inttypes.h>
#include <sys/param.h>

#include "admin/stats/summary.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/internal_names.h"
#include "tools/mqadmin/cli/each.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/topics/survey.h"

#define KIND_COMMITTED "committed"

/* Texts are lent by the census, or by an answer. */
struct holder_row {
    struct str group, topic, kind;
    double unread, members;   /* figures */
    struct str claim, reason; /* They are empty if no broker has told them. */
    bool is_behind;           /* It is absent, and has missed messages. */
    bool is_shown;            /* False for a row that only tells the claim of a group with offsets. */
};

struct holder_list {
    const struct census *census;
    bool has_topics; /* A broker has listed what is kept for no group. */
    struct holder_row *rows;
    uint32_t count, cap;
    struct json_doc **answers; /* one for each broker group */
    uint32_t answer_count;
};

static void add_row(struct holder_list *list, struct holder_row row)
{
    if (internal_group(row.group) || str_is(row.topic, TOPIC_TRACE))
        return;
    list->rows = mem_grow(list->rows, list->count, &list->cap, sizeof *list->rows);
    list->rows[list->count++] = row;
}

/* A group without members is listed even if it has read everything, because it will hold what comes next. */
static void add_groups(struct holder_list *list, const struct census *census)
{
    for (const struct reading *r = census->readings; r; r = r->hh.next) {
        struct summary s = summary_of_reading(r);
        bool is_absent = r->group->members == 0;
        if (is_known(s.lag) && summary_is_shown(&s) && (s.lag > 0 || is_absent))
            add_row(list, (struct holder_row){str_of(r->group->name), str_of(r->topic->name),
                                              STR(KIND_COMMITTED), s.lag, r->group->members,
                                              .is_behind = is_absent && s.lost > 0, .is_shown = true});
    }
}

static bool has_reader(const struct census_topic *t)
{
    for (const struct reading *r = LIST_FIRST(&t->readings); r; r = LIST_NEXT(r, of_topic))
        if (!internal_group(str_of(r->group->name)))
            return true;
    return false;
}

/* Where a group reads dead letters or given-up transactions, its own row counts. */
static bool is_read_by_group(const struct census *census, struct str topic)
{
    const struct census_topic *t = census_topic(census, topic);
    return t && has_reader(t);
}

/* Below feature level 21, none of them can have been released. */
static void add_dead_letters(struct holder_list *list, const struct census *census)
{
    for (const struct census_topic *t = census->topics; t; t = t->hh.next) {
        if ((t->type != TYPE_DLQ && strcmp(t->name, TOPIC_GIVEN_UP) != 0) || has_reader(t))
            continue;
        double messages = summary_of_topic(t).messages;
        struct str kind = t->type == TYPE_DLQ ? STR("deadLetters") : STR("transactions");
        if (messages > 0)
            add_row(list,
                    (struct holder_row){STR(""), str_of(t->name), kind, messages, UNKNOWN, .is_shown = true});
    }
}

/* The census counts for groups with offsets, because 0.8.0 does not list them here. They come after the readers. */
static int add_readers(struct admin *a, const struct route_broker *broker, void *arg, struct err *err)
{
    struct holder_list *list = arg;
    struct remoting_out request = request_of(GET_READERS);
    remoting_put_bool(&request, "withOffsets", true);
    remoting_put_bool(&request, "withTopics", true);
    struct json_doc *doc;
    int rc = site_group_json(a->site, broker, &request, &doc, err);
    if (rc != 0)
        return rc;
    list->answers[list->answer_count++] = doc;
    list->has_topics |= json_get(json_root(doc), "withTopics") != NULL;
    bool is_committed = false;
    for (const struct json *row = site_first(doc, "readers"); row; row = row->next) {
        struct str kind = json_get_str(row, "kind");
        is_committed = str_is(kind, KIND_COMMITTED);
        if (json_get_str(row, "group").len == 0 && !str_is(kind, "retention") &&
            is_read_by_group(list->census, json_get_str(row, "topic")))
            continue;
        double unread = is_committed ? UNKNOWN : figure_in(row, "unread");
        add_row(list, (struct holder_row){json_get_str(row, "group"), json_get_str(row, "topic"), kind,
                                          unread, UNKNOWN, json_get_str(row, "claim"),
                                          json_get_str(row, "reason"), .is_shown = unread > 0});
    }
    int64_t omitted = json_get_i64(json_root(doc), "omitted", 0);
    if (omitted > 0 && !is_committed)
        return err_set(err, ERR_TOO_LARGE, "%s has %" PRId64 " more readers; see listReaders", broker->name,
                       omitted);
    return 0;
}

static int compare_texts(struct str a, struct str b)
{
    int order = a.len > 0 && b.len > 0 ? memcmp(a.p, b.p, MIN(a.len, b.len)) : 0;
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

static int by_names(const void *left, const void *right)
{
    const struct holder_row *a = left, *b = right;
    int order = compare_texts(a->group, b->group);
    order = order != 0 ? order : compare_texts(a->topic, b->topic);
    return order != 0 ? order : compare_texts(a->kind, b->kind);
}

static int largest_first(const void *left, const void *right)
{
    const struct holder_row *a = left, *b = right;
    double difference = figure_or_zero(b->unread) - figure_or_zero(a->unread);
    return difference != 0 ? (difference > 0 ? 1 : -1) : by_names(left, right);
}

static int strength_of(struct str claim)
{
    return str_is(claim, "owed") ? 3 : str_is(claim, "trial") ? 2 : claim.len > 0;
}

static void merge_row(struct holder_row *sum, const struct holder_row *part)
{
    sum->unread = figure_sum(sum->unread, part->unread);
    sum->members = figure_max(sum->members, part->members);
    sum->is_behind |= part->is_behind;
    sum->is_shown |= part->is_shown;
    if (strength_of(part->claim) > strength_of(sum->claim)) {
        sum->claim = part->claim;
        sum->reason = part->reason;
    }
}

/* Sums the rows that a reader has for each broker group, client and lite topic. */
static void merge_rows(struct holder_list *list)
{
    if (list->count == 0)
        return;
    qsort(list->rows, list->count, sizeof *list->rows, by_names);
    struct holder_row *last = list->rows;
    for (const struct holder_row *row = last + 1; row < list->rows + list->count; row++) {
        if (by_names(last, row) == 0)
            merge_row(last, row);
        else
            *++last = *row;
    }
    list->count = (uint32_t)(last + 1 - list->rows);
    qsort(list->rows, list->count, sizeof *list->rows, largest_first);
}

/* For a broker that tells no claims, this is what it will decide after its upgrade. */
static void report_claim(struct admin *a, const struct holder_row *row)
{
    if (row->claim.len > 0) {
        report_str(a, row->claim);
        report_str(a, row->reason);
    } else {
        report_text(a, row->is_behind ? "not owed" : "owed");
        report_text(a, row->is_behind ? "behind" : row->group.len > 0 ? "subscribed" : "unhandled");
    }
}

static void report_rows(struct admin *a, const struct holder_list *list)
{
    static const struct column columns[] = {{"#Group", "group", -24},   {"#Topic", "topic", -28},
                                            {"#Kind", "kind", -12},     {"#Unread", "unread", 10},
                                            {"#Members", "members", 8}, {"#Claim", "claim", -8},
                                            {"#Reason", "reason", 0},   {0}};
    report_table(a, NULL, columns);
    for (uint32_t i = 0; i < list->count; i++) {
        const struct holder_row *row = &list->rows[i];
        if (!row->is_shown)
            continue;
        if (row->group.len > 0)
            report_str(a, row->group);
        else
            report_none(a, "-");
        report_str(a, row->topic);
        report_str(a, row->kind);
        report_known(a, is_known(row->unread), (int64_t)figure_or_zero(row->unread));
        report_known(a, is_known(row->members), (int64_t)figure_or_zero(row->members));
        report_claim(a, row);
    }
}

static int list_holders(struct admin *a, struct err *err)
{
    struct route *cluster;
    int rc = admin_cluster_named(a, admin_value(a, 'c'), &cluster, err);
    if (rc != 0)
        return rc;
    struct holder_list list = {.answers = mem_new(cluster->broker_count, sizeof(struct json_doc *))};
    struct survey survey;
    rc = survey_census(a, cluster, &survey, err);
    add_groups(&list, &survey.census);
    list.census = &survey.census;
    rc = rc != 0 ? rc : each_group(a, cluster, add_readers, &list, err);
    if (!list.has_topics)
        add_dead_letters(&list, &survey.census);
    merge_rows(&list);
    report_rows(a, &list);
    for (uint32_t i = 0; i < list.answer_count; i++)
        json_free(list.answers[i]);
    free(list.answers);
    free(list.rows);
    survey_release(&survey);
    free(cluster);
    return rc;
}

const struct admin_verb list_holders_verb = {"listHolders",
                                             "List the groups and dead letters for which messages are kept",
                                             list_holders,
                                             VERB_READS | VERB_NAMESRV,
                                             {{'c', "cluster", OPT_VALUE, "brokers of this cluster only"}}};
