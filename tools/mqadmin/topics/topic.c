/* topic.c - topicList, topicRoute, topicStatus, topicClusterList: what topics there are, and where. */
#include "tools/mqadmin/topics/topic.h"

#include <stdlib.h>

#include "common/base/escape.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/queue_key.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/topics/logical.h"

#define RULE_WIDTH 158 /* of the line above the totals */
#define ROWS_MAX   1000000u

/* ---- topicList ---- */

/* Groups that consume the topic (300); NULL when nobody answers. */
static struct json_doc *groups_of(struct admin *a, const char *topic, const struct route *r)
{
    struct remoting_out q = request_with(QUERY_TOPIC_CONSUME_BY_WHO, "topic", str_of(topic));
    struct json_doc *doc;
    struct err err;
    return site_group_json(a->site, &r->brokers[0], &q, &doc, &err) == 0 ? doc : NULL;
}

static void show_topic(struct admin *a, const char *topic, struct admin_out *json)
{
    struct route *r = NULL;
    const char *cluster = "";
    struct json_doc *doc = NULL;
    const struct json *groups = NULL;
    struct err err;
    if (site_route(a->site, topic, &r, &err) == 0 && r->broker_count > 0) {
        cluster = r->brokers[0].cluster;
        doc = groups_of(a, topic, r);
        groups = doc ? json_get(json_root(doc), "groupList") : NULL;
    }
    if (a->json) {
        jw_object(&json->w);
        jw_put_cstr(&json->w, "cluster", cluster);
        jw_put_cstr(&json->w, "topic", topic);
        jw_put_array(&json->w, "groups");
        for (const struct json *g = groups ? groups->first : NULL; g; g = g->next)
            jw_str(&json->w, json_str(g));
        jw_end_array(&json->w);
        jw_end_object(&json->w);
    } else if (json_count(groups) == 0) {
        escape_printf("%-20s  %-48s  %-48s\n", cluster, topic, "");
    } else {
        for (const struct json *g = groups->first; g; g = g->next)
            escape_printf("%-20s  %-48s  %-48.*s\n", cluster, topic, (int)g->text.len, g->text.p);
    }
    json_free(doc);
    free(r);
}

static int topic_list(struct admin *a, struct err *err)
{
    bool full = admin_has(a, 'c');
    struct remoting_out q = request_of(GET_ALL_TOPIC_LIST_FROM_NAMESERVER);
    struct json_doc *doc;
    int rc = site_namesrv_json(a->site, &q, &doc, err);
    if (rc != 0)
        return rc;
    struct admin_out json;
    admin_out_begin(&json);
    if (a->json)
        jw_array(&json.w);
    else if (full)
        escape_printf("%-20s  %-48s  %-48s\n", "#Cluster Name", "#Topic", "#Consumer Group");
    char topic[256];
    for (const struct json *t = site_first(doc, "topicList"); t; t = t->next) {
        (void)str_copy(json_str(t), topic, sizeof topic);
        if (full && (str_starts(json_str(t), RETRY_PREFIX) || str_starts(json_str(t), DLQ_PREFIX)))
            continue;
        if (full)
            show_topic(a, topic, &json);
        else if (a->json)
            jw_cstr(&json.w, topic);
        else
            escape_printf("%s\n", topic);
    }
    if (a->json) {
        jw_end_array(&json.w);
        admin_out_print(&json);
    }
    json_free(doc);
    return 0;
}

static const struct admin_verb topic_list_verb = {
    "topicList",
    "List topics",
    topic_list,
    VERB_READS | VERB_NAMESRV | VERB_OF_CLUSTER,
    {{'c', "clusterModel", OPT_FLAG, "with their cluster and consumer groups"}}};

/* ---- topicRoute ---- */

/* As Java prints a map: {0=a:1, 2=b:1} */
static void report_addresses(struct admin *a, const struct route_broker *b)
{
    struct admin_out o;
    admin_out_begin(&o);
    for (uint32_t i = 0; i < b->replica_count; i++)
        bld_fmt(&o.text, "%s%lld=%s", i == 0 ? "{" : ", ", (long long)b->replicas[i].id,
                b->replicas[i].address);
    bld_str(&o.text, STR("}"));
    report_str(a, admin_out_text(&o));
    bld_drop(&o.text);
}

static void report_route(struct admin *a, const struct route *r)
{
    static const struct column columns[] = {{"#ClusterName", NULL, -44},
                                            {"#BrokerName", NULL, -31},
                                            {"#BrokerAddrs", NULL, -72},
                                            {"#ReadQueue", NULL, -10},
                                            {"#WriteQueue", NULL, -11},
                                            {"#Perm", NULL, 0},
                                            {0}};
    uint32_t reads = 0, writes = 0;
    report_table(a, NULL, columns);
    for (const struct route_broker *b = r->brokers; b < r->brokers + r->broker_count; b++) {
        report_text(a, b->cluster);
        report_text(a, b->name);
        report_addresses(a, b);
        report_i64(a, b->read_queues);
        report_i64(a, b->write_queues);
        report_i64(a, b->perm);
        reads += b->read_queues;
        writes += b->write_queues;
    }
    for (int i = 0; i < RULE_WIDTH; i++)
        report_note(a, "-");
    report_note(a, "\n%-45s %-106u %-11u %u\n", "Total:", r->broker_count, reads, writes);
}

static int topic_route(struct admin *a, struct err *err)
{
    struct remoting_out q = request_with(GET_ROUTEINFO_BY_TOPIC, "topic", str_of(admin_value(a, 't')));
    remoting_put_bool(&q, "acceptStandardJsonOnly", true);
    struct answer r;
    int rc = site_ask_namesrv(a->site, &q, &r, err);
    if (rc != 0)
        return rc;
    struct route *route;
    if (a->json) {
        admin_print_json(answer_body(&r));
    } else if (!admin_has(a, 'l')) {
        admin_print_pretty(answer_body(&r), stdout);
    } else {
        rc = route_parse(answer_body(&r), &route, err);
        if (rc == 0) {
            report_route(a, route);
            free(route);
        }
    }
    answer_release(&r);
    return rc;
}

static const struct admin_verb topic_route_verb = {
    "topicRoute",
    "Show a topic's route",
    topic_route,
    VERB_READS | VERB_NAMESRV,
    {{'t', "topic", OPT_REQUIRED | STANDS_ALONE, "topic name"}, {'l', "list", OPT_FLAG, "as a table"}}};

/* ---- topicStatus ---- */

struct queue_row {
    char broker[ROUTE_NAME_MAX];
    int64_t id, min, max, updated;
};

struct queue_rows {
    uint32_t count, cap;
    struct queue_row *at;
};

static int compare_rows(const void *a, const void *b)
{
    const struct queue_row *x = a, *y = b;
    int rc = strcmp(x->broker, y->broker);
    return rc != 0 ? rc : x->id < y->id ? -1 : x->id > y->id;
}

static void take_row(const struct json *entry, struct queue_rows *rows)
{
    struct queue_key q;
    if (rows->count == ROWS_MAX || !queue_key_read(entry, &q))
        return;
    rows->at = mem_grow(rows->at, rows->count, &rows->cap, sizeof rows->at[0]);
    struct queue_row *r = &rows->at[rows->count++];
    (void)str_copy(str_of(q.broker), r->broker, sizeof r->broker);
    r->id = q.id;
    r->min = json_get_i64(entry, "minOffset", 0);
    r->max = json_get_i64(entry, "maxOffset", 0);
    r->updated = json_get_i64(entry, "lastUpdateTimestamp", 0);
}

static int load_rows(struct admin *a, const struct route_broker *b, const char *topic,
                     struct queue_rows *rows, double *tps, struct err *err)
{
    struct remoting_out q = request_with(GET_TOPIC_STATS_INFO, "topic", str_of(topic));
    struct json_doc *doc;
    int rc = site_group_json(a->site, b, &q, &doc, err);
    if (rc != 0)
        return rc;
    for (const struct json *e = json_first(json_root(doc), "offsetTable"); e; e = e->next)
        take_row(e, rows);
    *tps += json_double(json_get(json_root(doc), "topicPutTps"), 0);
    json_free(doc);
    return 0;
}

static void report_rows(struct admin *a, const struct queue_rows *rows, double tps)
{
    enum { UPDATED = 4, LOGICAL };
    static struct column columns[] = {{"#Broker Name", "brokerName", -32},
                                      {"#QID", "queueId", -4},
                                      {"#Min Offset", "minOffset", -20},
                                      {"#Max Offset", "maxOffset", -22},
                                      [UPDATED] = {"#Last Updated", "lastUpdateTimestamp", 0},
                                      [LOGICAL] = {0},
                                      {0}};
    struct logical_names names = {0};
    logical_find(a, &names, admin_value(a, 't'), "", 0);
    columns[UPDATED].width = names.has_static ? -23 : 0;
    columns[LOGICAL] = names.has_static ? (struct column){LOGICAL_TITLE, LOGICAL_KEY, 0} : (struct column){0};
    report_table(a, "queues", columns);
    for (uint32_t i = 0; i < rows->count; i++) {
        report_text(a, rows->at[i].broker);
        report_i64(a, rows->at[i].id);
        report_i64(a, rows->at[i].min);
        report_i64(a, rows->at[i].max);
        report_time(a, rows->at[i].updated);
        if (names.has_static)
            logical_report(a,
                           logical_find(a, &names, admin_value(a, 't'), rows->at[i].broker, rows->at[i].id));
    }
    logical_release(&names);
    report_field(a, "\nTopic Put TPS: ", "topicPutTps");
    report_double(a, tps);
}

int topic_status(struct admin *a, struct err *err)
{
    const char *topic = admin_value(a, 't');
    struct queue_rows rows = {0};
    double tps = 0;
    struct route *route;
    int rc = site_route(a->site, topic, &route, err);
    if (rc != 0)
        return rc;
    for (uint32_t i = 0; rc == 0 && i < route->broker_count; i++)
        if (!admin_has(a, 'c') || strcmp(admin_value(a, 'c'), route->brokers[i].cluster) == 0)
            rc = load_rows(a, &route->brokers[i], topic, &rows, &tps, err);
    if (rc == 0 && rows.count == 0 && admin_has(a, 'c'))
        rc = err_set(err, ERR_NOT_FOUND, "topic %s has no queues in cluster %s", topic, admin_value(a, 'c'));
    if (rc == 0) {
        if (rows.count > 0)
            qsort(rows.at, rows.count, sizeof rows.at[0], compare_rows);
        report_rows(a, &rows, tps);
    }
    free(rows.at);
    free(route);
    return rc;
}

static const struct admin_verb topic_status_verb = {
    "topicStatus",
    "Show the offsets of a topic's queues",
    topic_status,
    VERB_READS | VERB_NAMESRV | VERB_OF_TOPIC,
    {{'t', "topic", OPT_REQUIRED | STANDS_ALONE, "topic name"},
     {'c', "cluster", OPT_VALUE, "brokers of this cluster only"}}};

/* ---- topicClusterList ---- */

static int topic_cluster_list(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"", "cluster", 0}, {0}};
    struct route *r;
    int rc = site_route(a->site, admin_value(a, 't'), &r, err);
    if (rc != 0)
        return rc;
    report_table(a, NULL, columns);
    for (uint32_t i = 0; i < r->broker_count; i++) {
        uint32_t first = 0;
        while (strcmp(r->brokers[first].cluster, r->brokers[i].cluster) != 0)
            first++;
        if (first == i)
            report_text(a, r->brokers[i].cluster);
    }
    free(r);
    return 0;
}

static const struct admin_verb topic_cluster_list_verb = {
    "topicClusterList",
    "List the clusters that have a topic",
    topic_cluster_list,
    VERB_READS | VERB_NAMESRV,
    {{'t', "topic", OPT_REQUIRED | STANDS_ALONE, "topic name"}}};

const struct admin_subject topic_verbs = {
    "Topics", {&topic_list_verb, &topic_route_verb, &topic_status_verb, &topic_cluster_list_verb}};
