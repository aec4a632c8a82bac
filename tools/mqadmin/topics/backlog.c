/* backlog.c - which groups are behind, why, and what helps: the console's diagnosis (admin/stats/summary.h). */
#include "tools/mqadmin/topics/backlog.h"

#include "admin/consumers.h"
#include "admin/messages/find.h"
#include "admin/messages/jsonl.h"
#include "admin/operations.h"
#include "admin/stats/summary.h"
#include "client/message/wire.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/lite.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/cli/unknown_names.h"
#include "tools/mqadmin/topics/cures.h"
#include "tools/mqadmin/topics/holders.h"
#include "tools/mqadmin/topics/survey.h"

#define LOOKUPS_MAX 20u /* rows whose oldest message is fetched, one request each */
#define MEMBERS_MAX 20u /* It limits the members that a row names to people. */

static const struct column columns[] = {{"#Group", "group", -24},
                                        {"#Topic", "topic", -24},
                                        {"#State", "state", -14},
                                        {"#Lag", "lag", 10},
                                        {"#LagTime", "lagMillis", 8},
                                        {"#In/s", "inRate", 9},
                                        {"#Out/s", "outRate", 9},
                                        {"#DoneIn", "doneInMillis", 7},
                                        {"#Clients", "clients", 8},
                                        {"#Queues", "queues", 7},
                                        {"#Cause", "cause", 0},
                                        {NULL, "since", 0},
                                        {NULL, "brokerName", 0},
                                        {NULL, "queueId", 0},
                                        {NULL, "consumerOffset", 0},
                                        {NULL, "client", 0},
                                        {NULL, "msgId", 0},
                                        {NULL, "keys", 0},
                                        {NULL, "cures", 0},
                                        {NULL, "help", 0},
                                        {NULL, "kept", 0},
                                        {NULL, "members", 0},
                                        {NULL, "shardingKey", 0},
                                        {NULL, "deadLettersWaiting", 0},
                                        {0}};

/* ---- the oldest message that waits ---- */

struct oldest {
    struct answer answer;              /* holds the bytes of id and keys */
    struct str id, keys, sharding_key; /* empty: not known */
    char offset_id[OFFSET_ID_MAX + 1];
    bool asked;
    struct json_doc *members; /* It is the group's ConsumerConnection if they differ, or NULL. */
};

/* Returns the offset of the message that a row is about. */
static uint64_t offset_of_oldest(const struct place *p)
{
    return p->kept > 0 && !p->unfinished ? p->kept_offset : place_stalled_offset(p);
}

static bool has_oldest(const struct summary *s)
{
    struct place p = summary_bookmark(s).place;
    return lag_is_fault(s->verdict.state) && s->verdict.state != LAG_LOST && place_lag(&p) + p.kept > 0 &&
           (p.pop != PLACE_POP_LITE || p.unfinished);
}

static void name_oldest(const struct stored *m, struct oldest *out)
{
    out->id = stored_id(m, out->offset_id);
    out->keys = message_property(m->properties, "KEYS");
    out->sharding_key = message_property(m->properties, PROP_LITE_TOPIC);
    if (out->sharding_key.len == 0)
        out->sharding_key = message_property(m->properties, PROP_SHARDING_KEY);
}

static bool find_lite_message(struct admin *a, const struct route_broker *b, uint64_t position,
                              struct oldest *out)
{
    struct stored m;
    struct err err;
    out->asked = true;
    int rc = find_at(a->site, b, position, &out->answer, &m, &err);
    if (rc == 0)
        name_oldest(&m, out);
    return rc == 0 || rc == ERR_NOT_FOUND;
}

/* False: the broker group does not answer. If the message was deleted meanwhile: true, and id and keys stay empty. */
static bool find_oldest(struct admin *a, const struct summary *s, const struct route_broker *b,
                        struct oldest *out)
{
    struct place p = summary_bookmark(s).place;
    if (p.pop == PLACE_POP_LITE)
        return find_lite_message(a, b, p.unfinished_position, out);
    struct remoting_out q;
    wire_pull(&q, &(struct pull_fields){TOOLS_GROUP, s->worst->topic->name, "*", .queue_id = s->worst_queue,
                                        .offset = (int64_t)offset_of_oldest(&p), .max = 1});
    request_physical(&q);
    struct err err;
    out->asked = true;
    if (site_reach_group(a->site, b, &q, STR(""), &out->answer, NULL, &err) != 0)
        return false;
    if (s->verdict.state == LAG_DIFFERING &&
        consumers_members(a->site, b, s->worst->group->name, &out->members, &err) != 0)
        out->members = NULL;
    struct rd left = rd_of(answer_body(&out->answer).p, answer_body(&out->answer).len);
    struct stored m;
    if (stored_next(&left, &m, &err) == 0)
        name_oldest(&m, out);
    return true;
}

/* ---- rows ---- */

static void report_figure(struct admin *a, double figure)
{
    report_known(a, is_known(figure), is_known(figure) ? (int64_t)figure : 0);
}

static void report_span(struct admin *a, double ms)
{
    if (a->json || !is_known(ms))
        report_figure(a, ms);
    else if (ms < 120e3)
        report_fmt(a, "%.0fs", ms / 1e3);
    else if (ms < 7200e3)
        report_fmt(a, "%.0fm", ms / 60e3);
    else
        report_fmt(a, "%.0fh", ms / 3600e3);
}

static void report_cures(struct admin *a, const struct advice *advice)
{
    char text[CURES_MAX * 32] = "";
    for (size_t i = 0, len = 0; advice->cures[i]; i++)
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%s", i > 0 ? "," : "", advice->cures[i]);
    report_text(a, text);
}

static const struct json *first_member(const struct oldest *oldest)
{
    return oldest->members ? json_first(json_root(oldest->members), "connectionSet") : NULL;
}

static void report_subscriptions(struct admin *a, const struct oldest *oldest)
{
    struct admin_out o;
    admin_out_begin(&o);
    jw_array(&o.w);
    for (const struct json *member = first_member(oldest); member; member = member->next) {
        jw_object(&o.w);
        jw_put_str(&o.w, "client", json_get_str(member, "clientId"));
        admin_put_node(&o.w, "subscriptions", json_get(member, "subscriptions"));
        jw_end_object(&o.w);
    }
    jw_end_array(&o.w);
    report_json(a, admin_out_text(&o));
    bld_drop(&o.text);
}

static void note_subscriptions(struct admin *a, const struct oldest *oldest)
{
    uint32_t count = 0;
    for (const struct json *member = first_member(oldest); member; member = member->next) {
        if (++count > MEMBERS_MAX)
            continue;
        report_note_str(a, "    member ", json_get_str(member, "clientId"));
        const char *before = " subscribes to ";
        for (const struct json *s = json_first(member, "subscriptions"); s; s = s->next, before = "), ") {
            report_note_str(a, before, s->key);
            report_note_str(a, " (", json_str(s));
        }
        report_note(a, "%s\n", json_first(member, "subscriptions") ? ")" : "");
    }
    if (count > MEMBERS_MAX)
        report_note(a, "    and %u more members\n", count - MEMBERS_MAX);
}

static void report_reading(struct admin *a, const struct summary *s, const struct route_broker *b,
                           const struct oldest *oldest)
{
    struct advice advice = summary_advice(s);
    struct bookmark bookmark = summary_bookmark(s);
    bool has_queue = s->worst_share && bookmark.place.pop != PLACE_POP_LITE;
    const char *broker = s->worst_share ? s->worst_share->source->name : "";
    report_text(a, s->worst->group->name);
    report_text(a, s->worst->topic->name);
    report_text(a, summary_state(s));
    report_figure(a, s->lag);
    report_span(a, s->lag_ms);
    report_double(a, figure_max(s->in_rate, 0));
    report_double(a, figure_max(s->out_rate, 0));
    report_span(a, summary_done_in_ms(s));
    report_i64(a, s->worst->group->members);
    report_i64(a, s->queues);
    report_text(a, advice.cause);
    report_figure(a, figure_time(s->verdict.since_ms));
    report_text(a, broker);
    report_figure(a, figure_if(has_queue, s->worst_queue));
    report_figure(a, figure_if(has_queue && bookmark.place.known, bookmark.place.offset));
    report_str(a, str_of(bookmark.client));
    report_str(a, oldest->id);
    report_str(a, oldest->keys);
    report_cures(a, &advice);
    cures_report(a, s, b, oldest->id);
    report_i64(a, (int64_t)s->kept);
    report_subscriptions(a, oldest);
    report_str(a, oldest->sharding_key);
    report_i64(a, (int64_t)s->dead_letters);
}

static void note_evidence(struct admin *a, const struct summary *s, const struct oldest *oldest)
{
    struct bookmark bookmark = summary_bookmark(s);
    note_subscriptions(a, oldest);
    if (s->kept > 0)
        report_note(a, "    %llu %s for a member with another filter\n", (unsigned long long)s->kept,
                    s->kept == 1 ? "message waits" : "messages wait");
    if (!bookmark.place.known)
        return;
    bool is_lite = bookmark.place.pop == PLACE_POP_LITE;
    if (is_lite)
        report_note(a, "    getLiteGroupInfo names the lite topics that lag most\n");
    if (is_lite && !bookmark.place.unfinished)
        return;
    if (is_lite)
        report_note(a, "    in a lite topic");
    else
        report_note(a, "    at offset %llu of queue %u",
                    (unsigned long long)(s->verdict.state == LAG_LOST ? bookmark.place.offset
                                                                      : offset_of_oldest(&bookmark.place)),
                    s->worst_queue);
    report_note_str(a, " on ", str_of(s->worst_share->source->name));
    if (bookmark.place.unfinished && s->verdict.state == LAG_STUCK)
        report_note_str(a, ", unfinished by ",
                        str_of(bookmark.client ? bookmark.client : "an unknown client"));
    else
        report_note_str(a, ", last pulled by ", str_of(bookmark.client ? bookmark.client : "nobody"));
    if (bookmark.place.failures > 0)
        report_note(a, "\n    %llu deliveries have failed inside the broker",
                    (unsigned long long)bookmark.place.failures);
    if (oldest->id.len > 0)
        report_note_str(a, "\n    oldest message ", oldest->id);
    else if (oldest->asked)
        report_note(a, "\n    the broker did not give the oldest message");
    else if (has_oldest(s))
        report_note(a, "\n    oldest message not read; ask for this row alone with -g and -t");
    if (oldest->keys.len > 0)
        report_note_str(a, ", keys ", oldest->keys);
    if (oldest->sharding_key.len > 0)
        report_note_str(a, is_lite ? ", lite topic " : ", FIFO key ", oldest->sharding_key);
    report_note(a, "\n");
}

static void report_rows(struct admin *a, const struct route *cluster, const struct summary *rows,
                        uint32_t count)
{
    report_table(a, NULL, columns);
    uint32_t lookups_left = LOOKUPS_MAX;
    for (const struct summary *s = rows; s < rows + count; s++) {
        const struct route_broker *b =
            s->worst_share ? route_find(cluster, s->worst_share->source->name) : NULL;
        struct oldest oldest = {0};
        /* After one lookup has failed we try no other: each might take a whole timeout. */
        if (lookups_left > 0 && has_oldest(s))
            lookups_left = find_oldest(a, s, b, &oldest) ? lookups_left - 1 : 0;
        report_reading(a, s, b, &oldest);
        if (s->dead_letters > 0)
            report_note(a, "    %llu dead %s\n", (unsigned long long)s->dead_letters,
                        s->dead_letters == 1 ? "letter of the group waits" : "letters of the group wait");
        if (lag_is_fault(s->verdict.state))
            note_evidence(a, s, &oldest);
        cures_note(a, s, b, oldest.id);
        answer_release(&oldest.answer);
        json_free(oldest.members);
    }
}

static int worst_first(const void *a, const void *b)
{
    const struct summary *x = a, *y = b;
    if (summary_rank(x) != summary_rank(y))
        return summary_rank(x) < summary_rank(y) ? 1 : -1;
    int order = strcmp(x->worst->group->name, y->worst->group->name);
    return order != 0 ? order : strcmp(x->worst->topic->name, y->worst->topic->name);
}

static void report_census(struct admin *a, const struct route *cluster, const struct census *c)
{
    struct summary *rows = mem_new(HASH_COUNT(c->readings), sizeof *rows);
    uint32_t count = 0, matches = 0;
    for (const struct reading *r = c->readings; r; r = r->hh.next) {
        bool is_meant = admin_allows(a, 'g', r->group->name) && admin_allows(a, 't', r->topic->name);
        rows[count] = summary_of_reading(r);
        rows[count].dead_letters = summary_dead_letters(c, r->group);
        count += is_meant && summary_is_shown(&rows[count]);
        matches += is_meant;
    }
    if (matches == 0)
        unknown_names_note(a);
    qsort(rows, count, sizeof *rows, worst_first);
    report_rows(a, cluster, rows, count);
    free(rows);
}

int backlog_report(struct admin *a, struct err *err)
{
    struct route *r;
    int rc = admin_cluster_named(a, admin_value(a, 'c'), &r, err);
    if (rc != 0)
        return rc;
    struct survey survey;
    rc = survey_census(a, r, &survey, err);
    report_census(a, r, &survey.census);
    survey_release(&survey);
    free(r);
    return rc;
}

static const struct admin_verb backlog_verb = {
    "backlog",
    "List lagging groups, the worst first, with causes and remedies",
    backlog_report,
    VERB_READS | VERB_NAMESRV | VERB_OF_TOPIC,
    {{'g', "groupName", OPT_VALUE | STANDS_ALONE, "this group only"},
     {'t', "topic", OPT_VALUE, "this topic only"},
     {'c', "cluster", OPT_VALUE, "brokers of this cluster only"}}};

const struct admin_subject backlog_verbs = {"Diagnosis", {&backlog_verb, &list_holders_verb}};
