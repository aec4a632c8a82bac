/* cluster.c - the figures of brokers (clusterList, brokerStatus), and the verbs that make them clean up. */
#include <stdlib.h>
#include <sys/param.h>

#include "admin/absent.h"
#include "admin/status.h"
#include "common/auth/exposure.h"
#include "common/base/clock.h"
#include "common/protocol/cluster_id.h"
#include "tools/mqadmin/cli/each.h"
#include "tools/mqadmin/cli/report.h"

#define HOUR_MS   3600000.0
#define KEY_WIDTH 32

/* ---- clusterList ---- */

static const struct column rate_columns[] = {{"#Cluster Name", "cluster", -22},
                                             {"#Broker Name", "brokerName", -22},
                                             {"#BID", "brokerId", -4},
                                             {"#Addr", "address", -21},
                                             {NULL, "answers", 0},
                                             {NULL, "runtime", 0},
                                             {"#Version", NULL, -16},
                                             {"#InTPS(LOAD)", NULL, 16},
                                             {"#OutTPS(LOAD)", NULL, 16},
                                             {"#Timer(Progress)", NULL, -22},
                                             {"#PCWait(ms)", NULL, 11},
                                             {"#Hour", NULL, -12},
                                             {"#SPACE", NULL, -8},
                                             {"#ACTIVATED", NULL, 10},
                                             {"#Cluster Id", FIELD_CLUSTER_ID, 0},
                                             {0}};

static void report_rates(struct admin *a, const struct runtime_info *t)
{
    double earliest_ms = figure_or_zero(t->earliest_message_ms);
    report_text(a, t->table ? t->rocketmq_version : "NO_ANSWER");
    report_fmt(a, "%.2f(%.0f,%.0fms)", figure_or_zero(t->in_rate), figure_or_zero(t->sends_queued),
               figure_or_zero(t->send_wait_ms));
    report_fmt(a, "%.2f(%.0f,%.0fms)", figure_or_zero(t->out_rate), figure_or_zero(t->pulls_queued),
               figure_or_zero(t->pull_wait_ms));
    report_fmt(a, "%.0f-%.0f(%.1fw, %.1f, %.1f)", figure_or_zero(t->timer_read_behind),
               figure_or_zero(t->timer_offset_behind), figure_or_zero(t->timers_waiting) / 10000,
               figure_or_zero(t->timer_in_rate), figure_or_zero(t->timer_out_rate));
    report_i64(a, MAX(t->log_locked_ms, 0));
    report_double(a, earliest_ms > 0 ? ((double)clock_wall_ms() - earliest_ms) / HOUR_MS : 0);
    report_fmt(a, "%.4f", figure_or_zero(t->disk_ratio));
    report_bool(a, t->is_active);
    report_text(a, t->cluster_id);
}

static const struct column total_columns[] = {{"#Cluster Name", "cluster", -16},
                                              {"#Broker Name", "brokerName", -32},
                                              {NULL, "brokerId", 0},
                                              {NULL, "address", 0},
                                              {NULL, "answers", 0},
                                              {NULL, "runtime", 0},
                                              {"#InTotalYest", NULL, 14},
                                              {"#OutTotalYest", NULL, 14},
                                              {"#InTotalToday", NULL, 14},
                                              {"#OutTotalToday", NULL, 14},
                                              {0}};

static void report_totals(struct admin *a, const struct runtime_info *t)
{
    double in = figure_or_zero(t->in_until_today), out = figure_or_zero(t->out_until_today);
    report_fmt(a, "%.0f", in - figure_or_zero(t->in_until_yesterday));
    report_fmt(a, "%.0f", out - figure_or_zero(t->out_until_yesterday));
    report_fmt(a, "%.0f", figure_or_zero(t->in_until_now) - in);
    report_fmt(a, "%.0f", figure_or_zero(t->out_until_now) - out);
}

/* The replicas that are exposed in one way. */
struct exposed {
    uint32_t count;
    const char *first; /* its address */
};

static void report_exposed(struct admin *a, const struct exposed exposed[EXPOSURES])
{
    for (enum exposure how = 0; how < EXPOSURES; how++) {
        const struct exposure_words *words = &exposure_words[how];
        if (exposed[how].count == 0)
            continue;
        report_note(a, "\n%s: %s at %s", words->weight, words->name, exposed[how].first);
        if (exposed[how].count > 1)
            report_note(a, " and %u more", exposed[how].count - 1);
        report_note(a, ": %s;\n  %s\n", words->meaning, words->remedy);
    }
}

/* A replica that answers but refuses, such as one that wants a key, leaves its reason in `refusal`. */
static void list_replica(struct admin *a, const struct route_broker *b, const struct route_replica *r,
                         struct exposed exposed[EXPOSURES], struct err *refusal)
{
    struct runtime_info info;
    struct err err;
    if (runtime_info_ask(a->site, r->address, &info, &err) == ERR_IO)
        *refusal = err;
    report_text(a, b->cluster);
    report_text(a, b->name);
    report_i64(a, r->id);
    report_text(a, r->address);
    report_bool(a, info.table);
    report_node(a, info.table);
    if (admin_has(a, 'm'))
        report_totals(a, &info);
    else
        report_rates(a, &info);
    for (enum exposure how = 0; how < EXPOSURES; how++)
        if (info.is_exposed[how] && exposed[how].count++ == 0)
            exposed[how].first = r->address;
    json_free(info.doc);
}

static int by_cluster(const void *a, const void *b)
{
    const struct route_broker *x = a, *y = b;
    int order = strcmp(x->cluster, y->cluster);
    return order != 0 ? order : strcmp(x->name, y->name);
}

static int cluster_list(struct admin *a, struct err *err)
{
    struct route *c;
    int rc = admin_cluster_named(a, admin_value(a, 'c'), &c, err);
    if (rc != 0)
        return rc;
    qsort(c->brokers, c->broker_count, sizeof c->brokers[0], by_cluster);
    report_table(a, NULL, admin_has(a, 'm') ? total_columns : rate_columns);
    struct exposed exposed[EXPOSURES] = {0};
    struct err refusal = {0};
    for (const struct route_broker *b = c->brokers; b < c->brokers + c->broker_count; b++)
        for (uint32_t i = 0; i < b->replica_count; i++)
            list_replica(a, b, &b->replicas[i], exposed, &refusal);
    if (refusal.text[0] != '\0')
        report_note(a, "\n%s\n", refusal.text);
    report_exposed(a, exposed);
    free(c);
    struct err which;
    if (absent_check(a->site, admin_value(a, 'c'), NULL, &which) != 0)
        report_note(a, "\n%s\n", which.text);
    return 0;
}

static const struct admin_verb cluster_list_verb = {
    "clusterList",
    "List all brokers of all clusters",
    cluster_list,
    VERB_READS | VERB_NAMESRV,
    {{'m', "moreStats", OPT_FLAG, "totals of yesterday and today instead of rates"},
     {'i', "interval", OPT_INTERVAL, "repeat at this interval, in seconds"},
     {'c', "clusterName", OPT_VALUE, "this cluster only"}}};

/* ---- brokerStatus ---- */

static int show_figures(struct admin *a, const struct route_broker *b, const struct route_replica *r,
                        struct err *err)
{
    static const struct column columns[] = {{NULL, "address", 0}, {NULL, "runtime", 0}, {0}};
    struct runtime_info info;
    int rc = runtime_info_ask(a->site, r->address, &info, err);
    if (rc != 0)
        return rc;
    char prefix[sizeof r->address + 1] = "";
    if (b->name[0])
        snprintf(prefix, sizeof prefix, "%-24s ", r->address);
    report_table(a, NULL, columns);
    report_text(a, r->address);
    report_node(a, info.table);
    report_members(a, prefix, KEY_WIDTH, ": ", info.table);
    json_free(info.doc);
    return 0;
}

static int broker_status(struct admin *a, struct err *err)
{
    return each_replica(a, show_figures, err);
}

static const struct admin_verb broker_status_verb = {"brokerStatus",
                                                     "Show all figures of each replica",
                                                     broker_status,
                                                     VERB_READS | VERB_OF_CLUSTER,
                                                     {TARGET_OPTIONS}};

/* ---- cleaning up ---- */

#define CLEAN_OPTIONS \
    {'b', "brokerAddr", OPT_VALUE, "at this broker only"}, {'c', "cluster", OPT_VALUE, "in this cluster only"}

static int clean(struct admin *a, int32_t code, struct err *err)
{
    struct remoting_out q = request_of(code);
    int rc = each_chosen(a, each_tell, &(struct errand){.q = &q}, err);
    if (rc == 0)
        report_labelled(a, "", "result", "success");
    return rc;
}

static int delete_expired_log(struct admin *a, struct err *err)
{
    return clean(a, DELETE_EXPIRED_COMMITLOG, err);
}

static const struct admin_verb delete_expired_commit_log_verb = {
    "deleteExpiredCommitLog",
    "Delete expired messages now, whatever the hour",
    delete_expired_log,
    VERB_CHANGES | VERB_OF_CLUSTER,
    {CLEAN_OPTIONS}};

static int clean_expired_cq(struct admin *a, struct err *err)
{
    return clean(a, CLEAN_EXPIRED_CONSUMEQUEUE, err);
}

static const struct admin_verb clean_expired_cq_verb = {
    "cleanExpiredCQ",
    "Drop the index of expired messages; our brokers do that by themselves",
    clean_expired_cq,
    VERB_CHANGES,
    {CLEAN_OPTIONS}};

static int clean_unused_topic(struct admin *a, struct err *err)
{
    return clean(a, CLEAN_UNUSED_TOPIC, err);
}

static const struct admin_verb clean_unused_topic_verb = {
    "cleanUnusedTopic",
    "Drop the index of deleted topics; our brokers do that by themselves",
    clean_unused_topic,
    VERB_CHANGES,
    {CLEAN_OPTIONS}};

const struct admin_subject cluster_verbs = {"Brokers",
                                            {&cluster_list_verb, &broker_status_verb,
                                             &delete_expired_commit_log_verb, &clean_expired_cq_verb,
                                             &clean_unused_topic_verb}};
