/*
 * progress.c - how far consumer groups are: consumerProgress, statsAll, brokerConsumeStats.
 *
 * Scripts read these tables by position, so they have the layout of RocketMQ 5's. Its titles do not always stand over
 * their columns; such lines are printed by hand.
 */
#include <stdlib.h>

#include "common/protocol/release.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/topics/logical.h"
#include "tools/mqadmin/topics/survey.h"

static void report_if(struct admin *a, bool known, int64_t value)
{
    if (known)
        report_i64(a, value);
    else
        report_none(a, "N/A");
}

static void report_seconds(struct admin *a, int64_t wall_ms)
{
    char text[32];
    if (a->json)
        report_i64(a, wall_ms);
    else
        report_fmt(a, "%.19s", wall_ms > 0 ? admin_time(wall_ms, text) : "N/A");
}

static void report_offsets(struct admin *a, const struct lag_row *r)
{
    report_text(a, r->queue.broker);
    report_i64(a, r->queue.id);
    report_i64(a, r->end);
    report_if(a, r->offset >= 0, r->offset);
}

/* A sum leaves out the queues on which the group has never committed. A 0 would tell people that it has caught up. */
static void report_lag_sum(struct admin *a, const struct totals_row *row)
{
    report_if(a, a->json || row->lag > 0 || row->never_committed == 0, (int64_t)row->lag);
    report_i64(a, (int64_t)row->never_committed);
}

/* ---- consumerProgress -g ---- */

static void report_queue(struct admin *a, const struct lag_row *r)
{
    report_text(a, r->queue.topic);
    report_offsets(a, r);
    if (r->client[0])
        report_str(a, (struct str){r->client, a->json ? strlen(r->client) : strcspn(r->client, "@")});
    else
        report_if(a, false, 0);
    report_if(a, r->offset >= 0, r->lag);
    report_if(a, r->offset >= 0, r->in_flight);
    report_seconds(a, r->consumed_ms);
    report_if(a, r->lag_ms >= 0, r->lag_ms);
    report_if(a, r->stuck_ms >= 0, r->stuck_ms);
    report_bool(a, r->pop);
    report_i64(a, r->retried);
    report_i64(a, r->max_attempt);
}

static void report_group(struct admin *a, const struct lags *l, bool clients)
{
    enum { CLIENT = 5, LAST_TIME = 8, LOGICAL = 14 };
    static struct column columns[] = {{"", "topic", -64},
                                      {"", "brokerName", -32},
                                      {"", "queueId", -4},
                                      {"", "brokerOffset", -20},
                                      {"", "consumerOffset", -20},
                                      [CLIENT] = {"", "clientId", -19},
                                      {"", "diff", -19},
                                      {"", "inflight", -19},
                                      {"", "lastTimestamp", 0},
                                      {NULL, "lagMillis", 0},
                                      {NULL, "stuckMillis", 0},
                                      {NULL, "pop", 0},
                                      {NULL, "retried", 0},
                                      {NULL, "maxAttempt", 0},
                                      [LOGICAL] = {0},
                                      {0}};
    struct logical_names names = {0};
    for (const struct lag_row *r = l->rows; r < l->rows + l->count && !names.has_static; r++)
        logical_find(a, &names, r->queue.topic, r->queue.broker, r->queue.id);
    columns[CLIENT].title = clients ? "" : NULL;
    columns[LAST_TIME].width = names.has_static ? -19 : 0;
    columns[LOGICAL] = names.has_static ? (struct column){"", LOGICAL_KEY, 0} : (struct column){0};
    report_labelled(a, NULL, "group", admin_value(a, 'g'));
    report_note(a, "%-66s%-34s%-6s%-22s%-22s%-*s%-21s%-20s%s\n", "#Topic", "#Broker Name", "#QID",
                "#Broker Offset", "#Consumer Offset", clients ? 21 : 0, clients ? "#Client IP" : "", "#Diff",
                "#Inflight", names.has_static ? "#LastTime             " LOGICAL_TITLE : "#LastTime");
    report_table(a, "queues", columns);
    bool never_committed = false;
    for (uint32_t i = 0; i < l->count; i++) {
        const lmq_queue *q = &l->rows[i].queue;
        report_queue(a, &l->rows[i]);
        if (names.has_static)
            logical_report(a, logical_find(a, &names, q->topic, q->broker, q->id));
        never_committed |= l->rows[i].offset < 0 && l->rows[i].end > 0;
    }
    logical_release(&names);
    report_field(a, "\nConsume TPS: ", "consumeTps");
    report_double(a, l->tps);
    report_field(a, "Consume Diff Total: ", "diffTotal");
    report_if(a, a->json || l->lag > 0 || !never_committed, l->lag); /* see report_lag_sum */
    report_counted(a, "Consume Inflight Total: ", "inflightTotal", l->in_flight);
    report_counted(a, l->pop ? "POP Retried Total: " : NULL, "retriedTotal", l->retried);
    report_counted(a, l->pop ? "POP Max Attempt: " : NULL, "maxAttempt", l->max_attempt);
}

/* Asked about one topic, brokers list its queues for any name of a group, also a mistyped one. */
static bool is_known(struct admin *a, const struct route *r, const char *group, const struct lags *l)
{
    bool known = !admin_has(a, 't');
    for (uint32_t i = 0; i < l->count && !known; i++)
        known = l->rows[i].offset >= 0;
    struct remoting_out q = request_with(GET_SUBSCRIPTIONGROUP_CONFIG, "group", str_of(group));
    struct err why;
    for (uint32_t i = 0; i < r->broker_count && !known; i++)
        known = site_ask_group(a->site, &r->brokers[i], &q, STR(""), NULL, &why) == 0;
    return known;
}

static int show_group(struct admin *a, const char *group, bool by_lag, struct err *err)
{
    bool clients;
    struct route *r;
    int rc = admin_bool(a, 's', false, &clients, err);
    if (rc != 0 || (rc = admin_cluster_named(a, admin_value(a, 'c'), &r, err)) != 0)
        return rc;
    struct lags l = {0};
    for (uint32_t i = 0; i < r->broker_count; i++) {
        struct err why;
        int failed = consumers_lags(a->site, &r->brokers[i], group, admin_value(a, 't'), &l, &why);
        if (failed)
            rc = err_set(err, failed, "the numbers lack broker %s: %s", r->brokers[i].name, why.text);
        else if (clients)
            consumers_owners(a->site, &r->brokers[i], group, &l);
    }
    lags_sort(&l, by_lag);
    if (l.count > 0 && is_known(a, r, group, &l))
        report_group(a, &l, clients);
    else if (rc == 0)
        rc = err_set(err, ERR_NOT_FOUND, "no broker has offsets or subscriptions of consumer group %s on %s",
                     group, admin_has(a, 't') ? admin_value(a, 't') : "any topic");
    free(l.rows);
    free(r);
    return rc;
}

/* ---- consumerProgress of all groups ---- */

static int by_falling_lag(const void *a, const void *b)
{
    const struct totals_row *x = a, *y = b;
    return x->lag == y->lag ? strcmp(x->group, y->group) : x->lag < y->lag ? 1 : -1;
}

static void report_summary(struct admin *a, const struct totals_row *g)
{
    report_text(a, g->group);
    report_i64(a, (int64_t)g->members);
    char version[RELEASE_NAME_SIZE];
    report_text(a, g->members > 0 ? release_name((int64_t)g->oldest_version, version) : "OFFLINE");
    report_text(a, g->members == 0 ? "" : g->pushed ? "PUSH" : "PULL");
    report_text(a, !g->pushed ? "" : g->broadcasting ? "BROADCASTING" : "CLUSTERING");
    report_i64(a, (int64_t)g->tps);
    report_double(a, g->tps);
    report_lag_sum(a, g);
    report_i64(a, (int64_t)g->stuck_queues);
}

static int show_groups(struct admin *a, bool by_lag, struct err *err)
{
    static const struct column columns[] = {{"#Group", "group", -64},
                                            {"#Count", "count", -6},
                                            {"#Version", "version", -23},
                                            {"#Type", "type", -5},
                                            {"#Model", "model", -14},
                                            {"#TPS", NULL, -7},
                                            {NULL, "tps", 0},
                                            {"#Diff Total", "diffTotal", 0},
                                            {NULL, "neverCommittedQueues", 0},
                                            {NULL, "stuckQueues", 0},
                                            {0}};
    struct totals o = {0};
    int rc = survey_cluster(a, admin_value(a, 'c'), &o, err);
    totals_by_group(&o);
    if (by_lag && o.count > 0)
        qsort(o.rows, o.count, sizeof *o.rows, by_falling_lag);
    report_table(a, NULL, columns);
    for (uint32_t i = 0; i < o.count; i++)
        report_summary(a, &o.rows[i]);
    totals_release(&o);
    return rc;
}

static int consumer_progress(struct admin *a, struct err *err)
{
    bool by_lag = !admin_allows(a, 'S', "name");
    if (by_lag && !admin_allows(a, 'S', "lag"))
        return err_set(err, ERR_INVALID, "--sort is name or lag, not %s", admin_value(a, 'S'));
    if (admin_has(a, 't') && !admin_has(a, 'g'))
        return err_set(err, ERR_INVALID, "-t needs -g; statsAll -t shows all groups of a topic");
    return admin_has(a, 'g') ? show_group(a, admin_value(a, 'g'), by_lag, err) : show_groups(a, by_lag, err);
}

static const struct admin_verb consumer_progress_verb = {
    "consumerProgress",
    "Show the offsets and lag of consumer groups",
    consumer_progress,
    VERB_READS | VERB_NAMESRV | VERB_OF_TOPIC,
    {{'g', "groupName", OPT_VALUE, "queues of this group"},
     {'t', "topicName", OPT_VALUE, "with -g: this topic only"},
     {'s', "showClientIP", OPT_BOOLEAN, "with -g: alone or with true, shows who consumes each queue (false)"},
     {'c', "cluster", OPT_VALUE, "brokers of this cluster only"},
     {'S', "sort", OPT_VALUE, "name, or lag for the greatest first (name)"}}};

/* ---- statsAll ---- */

/* `reader` is the topic's own row when it has none. */
static void report_flow(struct admin *a, const struct totals_row *topic, const struct totals_row *reader)
{
    struct str name = str_of(topic->topic);
    if (str_starts(name, RETRY_PREFIX) || str_starts(name, DLQ_PREFIX) ||
        !admin_allows(a, 't', topic->topic) ||
        (admin_has(a, 'a') && topic->in_a_day == 0 && reader->in_a_day == 0))
        return;
    report_str(a, name);
    report_text(a, reader->group);
    report_lag_sum(a, reader);
    report_double(a, topic->tps);
    if (reader != topic)
        report_double(a, reader->tps);
    else
        report_node(a, NULL);
    report_i64(a, (int64_t)topic->in_a_day);
    if (reader != topic)
        report_i64(a, (int64_t)reader->in_a_day);
    else
        report_none(a, "NO_CONSUMER");
}

static int stats_all(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"", "topic", -64},
                                            {"", "group", -64},
                                            {"", "accumulation", 11},
                                            {NULL, "neverCommittedQueues", 0},
                                            {"", "inTps", 10},
                                            {"", "outTps", 10},
                                            {"", "inMsg24Hour", 13},
                                            {"", "outMsg24Hour", 13},
                                            {0}};
    struct route *known = NULL;
    int rc = admin_has(a, 't') ? site_route(a->site, admin_value(a, 't'), &known, err) : 0;
    free(known);
    if (rc != 0)
        return rc;
    struct totals o = {0};
    rc = survey_cluster(a, NULL, &o, err);
    totals_by_topic(&o);
    report_note(a, "%-66s%-65s%s%12s%12s%15s%15s\n", "#Topic", "#Consumer Group", "#Accumulation", "#InTPS",
                "#OutTPS", "#InMsg24Hour", "#OutMsg24Hour");
    report_table(a, NULL, columns);
    const struct totals_row *topic = NULL; /* its readers follow it */
    for (uint32_t i = 0; i < o.count; i++) {
        const struct totals_row *row = &o.rows[i];
        bool reader_follows = i + 1 < o.count && totals_is_reader(row + 1, row);
        if (!row->group[0])
            topic = row;
        if (topic && (row == topic ? !reader_follows : totals_is_reader(row, topic)))
            report_flow(a, topic, row);
    }
    totals_release(&o);
    return rc;
}

static const struct admin_verb stats_all_verb = {
    "statsAll",
    "Show the throughput of each topic and its consumer groups",
    stats_all,
    VERB_READS | VERB_NAMESRV | VERB_OF_TOPIC,
    {{'a', "activeTopic", OPT_FLAG, "only topics with messages in the last 24 hours"},
     {'t', "topic", OPT_VALUE, "this topic only"}}};

/* ---- brokerConsumeStats ---- */

/* `group`: its name, and a list of ConsumeStats. */
static void report_queues_of(struct admin *a, const struct json *group, int64_t lag_min)
{
    struct lags l = {0};
    for (const struct json *stats = group->first; stats; stats = stats->next)
        lags_add(&l, stats);
    lags_sort(&l, false);
    for (uint32_t i = 0; i < l.count; i++) {
        const struct lag_row *r = &l.rows[i];
        bool unused = r->offset >= 0 ? r->lag == 0 && r->consumed_ms == 0 : r->end == 0;
        if (r->lag < lag_min || unused)
            continue;
        report_text(a, r->queue.topic);
        report_str(a, group->key);
        report_offsets(a, r);
        report_if(a, r->offset >= 0, r->lag);
        report_seconds(a, r->consumed_ms);
    }
    free(l.rows);
}

static int broker_consume_stats(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"#Topic", "topic", -64},
                                            {"#Group", "group", -64},
                                            {"#Broker Name", "brokerName", -32},
                                            {"#QID", "queueId", -4},
                                            {"#Broker Offset", "brokerOffset", -20},
                                            {"#Consumer Offset", "consumerOffset", -20},
                                            {"#Diff", "diff", -20},
                                            {"#LastTime", "lastTimestamp", 0},
                                            {0}};
    int64_t lag_min, timeout_ms;
    bool ordered;
    if (admin_number(a, 'l', 0, INT64_MIN, INT64_MAX, &lag_min, err) != 0 ||
        admin_quantity(a, 't', "ms", 50000, 1, INT32_MAX, &timeout_ms, err) != 0 ||
        admin_bool(a, 'o', false, &ordered, err) != 0)
        return ERR_INVALID;
    struct remoting_out q = request_of(GET_BROKER_CONSUME_STATS);
    remoting_put_bool(&q, "isOrder", ordered);
    struct json_doc *doc;
    asker_wait_for(a->site.asker, (uint32_t)timeout_ms);
    int rc = site_address_json(a->site, admin_value(a, 'b'), &q, &doc, err);
    if (rc != 0)
        return rc;
    report_table(a, "queues", columns);
    for (const struct json *map = site_first(doc, "consumeStatsList"); map; map = map->next)
        for (const struct json *group = map->first; group; group = group->next)
            report_queues_of(a, group, lag_min);
    report_counted(a, "\nDiff Total: ", "diffTotal", json_get_i64(json_root(doc), "totalDiff", 0));
    json_free(doc);
    return 0;
}

static const struct admin_verb broker_consume_stats_verb = {
    "brokerConsumeStats",
    "Show all groups' lag on the queues of one broker",
    broker_consume_stats,
    VERB_READS,
    {{'b', "brokerAddr", OPT_REQUIRED, "address of the broker"},
     {'t', "timeoutMillis", OPT_VALUE, "how long to wait for the answer (50000)"},
     {'l', "level", OPT_VALUE, "only queues with at least this lag (0)"},
     {'o', "order", OPT_VALUE, "true: ordered topics only (false)"}}};

const struct admin_subject progress_verbs = {
    "Progress of consumers", {&consumer_progress_verb, &stats_all_verb, &broker_consume_stats_verb}};
