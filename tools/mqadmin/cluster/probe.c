/*
 * probe.c - checkMsgSendRT, sendMsgStatus, clusterRT: how long sends take, one after the other. The messages are real
 * and consumers of the topic get them. Each broker has a topic of its own name for this purpose.
 */
#include "client/message/wire.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "tools/mqadmin/cli/each.h"
#include "tools/mqadmin/cli/library.h"
#include "tools/mqadmin/cli/report.h"

#define SIZE_DEFAULT 128
#define COUNT_MAX    1000000
#define FAILURES_MAX 3 /* then a series is given up: each failure may take seconds */

struct probe {
    struct admin *a;
    lmq_client *client;
    lmq_producer *producer;
    int64_t count, size;
    bool lists; /* a row for each send */
    bool logs;  /* clusterRT -p */
};

struct series {
    int64_t sent, failed;
    double mean_ms; /* of those that were sent; without the first, which looks for the route and connects */
};

static int begin(struct probe *p, char count_letter, int64_t count_default, struct err *err)
{
    int rc = admin_number(p->a, count_letter, count_default, 1, COUNT_MAX, &p->count, err);
    rc = rc != 0 ? rc : admin_quantity(p->a, 's', "bytes", SIZE_DEFAULT, 1, BODY_MAX, &p->size, err);
    return rc != 0 ? rc : admin_start_producer(p->a, CLIENT_PLAIN, &p->client, &p->producer, err);
}

static void end(struct probe *p)
{
    lmq_producer_free(p->producer);
    lmq_client_free(p->client);
}

static const struct column send_columns[] = {{"#Broker Name", "brokerName", -32},
                                             {"#QID", "queueId", -4},
                                             {"#Send Result", "sent", -22},
                                             {"#RT", "ms", 0},
                                             {0}};

static void send_one(const struct probe *p, lmq_message *m, struct series *s, struct err *err)
{
    lmq_send_result r;
    lmq_error e;
    uint64_t begun_us = clock_mono_us();
    bool sent = admin_send(p->a, p->producer, m, &r, &e) == LMQ_OK;
    double ms = (double)(clock_mono_us() - begun_us) / 1000;
    if (sent) {
        s->mean_ms += (ms - s->mean_ms) / (double)(s->sent > 0 ? s->sent : 1);
        s->sent++;
    } else {
        admin_failed(&e, err);
        s->failed++;
    }
    if (!p->lists)
        return;
    report_text(p->a, sent ? r.broker : "-");
    report_i64(p->a, sent ? r.queue_id : -1);
    report_bool(p->a, sent);
    report_double(p->a, ms);
}

static int send_series(const struct probe *p, const char *topic, struct series *s, struct err *err)
{
    char *body = memset(mem_new((size_t)p->size, 1), 'a', (size_t)p->size);
    lmq_message *m = lmq_message_new(topic, body, (size_t)p->size);
    free(body);
    *s = (struct series){0};
    if (!m)
        return err_set(err, ERR_INVALID, "\"%s\" is no topic", topic);
    while (s->sent + s->failed < p->count && s->failed < FAILURES_MAX)
        send_one(p, m, s, err);
    lmq_message_free(m);
    return s->failed > 0 ? err->code : 0;
}

/* ---- one topic ---- */

static int probe_topic(struct admin *a, const char *topic, char count_letter, int64_t count_default,
                       struct err *err)
{
    struct probe p = {.a = a, .lists = true};
    struct route *route = NULL; /* asked for so that a misspelt name does not become a new topic */
    int rc = site_route(a->site, topic, &route, err);
    free(route);
    rc = rc != 0 ? rc : begin(&p, count_letter, count_default, err);
    if (rc == 0) {
        struct series s;
        report_table(a, "sends", send_columns);
        rc = send_series(&p, topic, &s, err);
        report_field(a, "Avg RT: ", "meanMs");
        report_double(a, s.mean_ms);
    }
    end(&p);
    return rc;
}

static int check_msg_send_rt(struct admin *a, struct err *err)
{
    return probe_topic(a, admin_value(a, 't'), 'a', 100, err);
}

static const struct admin_verb check_msg_send_rt_verb = {
    "checkMsgSendRT",
    "Time sends to a topic, in ms; its consumers get these messages",
    check_msg_send_rt,
    VERB_CHANGES | VERB_NAMESRV,
    {{'t', "topic", OPT_REQUIRED, "topic name"},
     {'a', "amount", OPT_VALUE, "number of messages (100)"},
     {'s', "size", OPT_VALUE, "body size in bytes (128)"}}};

static int send_msg_status(struct admin *a, struct err *err)
{
    return probe_topic(a, admin_value(a, 'b'), 'c', 50, err);
}

static const struct admin_verb send_msg_status_verb = {
    "sendMsgStatus",
    "Time sends to one broker group, in ms",
    send_msg_status,
    VERB_CHANGES | VERB_NAMESRV,
    {{'b', "brokerName", OPT_REQUIRED, "name of the group"},
     {'c', "count", OPT_VALUE, "number of messages (50)"},
     {'s', "messageSize", OPT_VALUE, "body size in bytes (128)"}}};

/* ---- clusterRT ---- */

static const struct column group_columns[] = {
    {"#Cluster Name", "cluster", -24}, {"#Broker Name", "brokerName", -24}, {"#RT", "meanMs", -8},
    {"#successCount", "sent", -16},    {"#failCount", "failed", 0},         {0}};

static int probe_group(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    const struct probe *p = arg;
    struct series s;
    int rc = send_series(p, b->name, &s, err);
    if (p->logs) {
        char now[32];
        report_note(a, "%.19s|%s|%s|%s|%.0f\n", admin_time((int64_t)clock_wall_ms(), now),
                    admin_has(a, 'm') ? admin_value(a, 'm') : "noname", b->cluster, b->name, s.mean_ms);
        return rc;
    }
    report_text(a, b->cluster);
    report_text(a, b->name);
    report_double(a, s.mean_ms);
    report_i64(a, s.sent);
    report_i64(a, s.failed);
    return rc;
}

static int cluster_rt(struct admin *a, struct err *err)
{
    struct probe p = {.a = a};
    struct route *groups = NULL;
    int rc = admin_bool(a, 'p', false, &p.logs, err);
    p.logs = p.logs && !a->json;
    rc = rc != 0 ? rc : admin_cluster_named(a, admin_value(a, 'c'), &groups, err);
    rc = rc != 0 ? rc : begin(&p, 'a', 100, err);
    if (rc == 0 && !p.logs)
        report_table(a, NULL, group_columns);
    rc = rc != 0 ? rc : each_group(a, groups, probe_group, &p, err);
    end(&p);
    free(groups);
    return rc;
}

static const struct admin_verb cluster_rt_verb = {
    "clusterRT",
    "Time sends to every broker group, in ms",
    cluster_rt,
    VERB_CHANGES | VERB_NAMESRV | VERB_OF_CLUSTER,
    {{'c', "cluster", OPT_VALUE, "this cluster only"},
     {'a', "amount", OPT_VALUE, "messages per group (100)"},
     {'s', "size", OPT_VALUE, "body size in bytes (128)"},
     {'p', "printLog", OPT_VALUE, "true: lines of time, room, cluster, group and ms (false)"},
     {'m', "machineRoom", OPT_VALUE, "with -p: name of the room (noname)"},
     {'i', "interval", OPT_INTERVAL, "repeat at this interval, in seconds (once)"}}};

const struct admin_subject probe_verbs = {"Timing sends",
                                          {&check_msg_send_rt_verb, &send_msg_status_verb, &cluster_rt_verb}};
