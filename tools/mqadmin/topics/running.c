/* running.c - what consumers are doing: consumerStatus, stuckQueues. */
#include <stdlib.h>

#include "admin/messages/find.h"
#include "common/base/escape.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/each.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/topics/survey.h"

/* ---- consumerStatus: the sections of RocketMQ's ---- */

static void print_pairs(struct admin *a, const char *section, const struct json *first)
{
    static const struct column columns[] = {{"", NULL, -40}, {"", NULL, 0}, {0}};
    report_note(a, "\n#Consumer %s#\n", section);
    report_table(a, NULL, columns);
    for (const struct json *m = first; m; m = m->next) {
        bool named = m->key.len > 0; /* else it is a subscription */
        report_str(a, named ? m->key : json_get_str(m, "topic"));
        report_node(a, named ? m : json_get(m, "subString"));
    }
}

#define QUEUE_COLUMNS {"#Topic", NULL, -64}, {"#Broker Name", NULL, -32}, {"#QID", NULL, -4}

static void print_queues(struct admin *a, const struct json *first, bool in_detail)
{
    static const struct column offsets[] = {QUEUE_COLUMNS, {"#Consumer Offset", NULL, 0}, {0}};
    static const struct column details[] = {QUEUE_COLUMNS, {"#ProcessQueueInfo", NULL, 0}, {0}};
    report_note(a, "\n#Consumer %s#\n", in_detail ? "MQ Detail" : "Offset");
    report_table(a, NULL, in_detail ? details : offsets);
    for (const struct json *m = first; m; m = m->next) {
        lmq_queue q;
        if (!lags_queue_of(m, &q))
            continue;
        report_text(a, q.topic);
        report_text(a, q.broker);
        report_i64(a, q.id);
        report_node(a, in_detail ? m : json_get(m, "commitOffset"));
    }
}

static void print_rates(struct admin *a, const struct json *first)
{
    static const struct column columns[] = {{"#Topic", NULL, -64},
                                            {"#Pull RT", "pullRT", 14},
                                            {"#Pull TPS", "pullTPS", 14},
                                            {"#Consume RT", "consumeRT", 14},
                                            {"#ConsumeOK TPS", "consumeOKTPS", 14},
                                            {"#ConsumeFailed TPS", "consumeFailedTPS", 18},
                                            {"#ConsumeFailedMsgsInHour", NULL, 25},
                                            {0}};
    report_note(a, "\n#Consumer RT&TPS#\n");
    report_table(a, NULL, columns);
    for (const struct json *m = first; m; m = m->next) {
        report_str(a, m->key);
        for (const struct column *c = columns + 1; c->key; c++)
            report_double(a, json_double(json_get(m, c->key), 0));
        report_node(a, json_get(m, "consumeFailedMsgs"));
    }
}

static void print_stacks(struct admin *a, struct str stacks)
{
    report_note(a, "\n#Consumer jstack#\n");
    escape_write_lines(stdout, stacks);
}

static int show_client(struct admin *a, const struct route_broker *b, struct str client, struct err *err)
{
    static const struct column columns[] = {
        {"#ClientId", "clientId", 0}, {NULL, "info", 0}, {"", "error", 0}, {0}};
    struct json_doc *doc;
    int rc = consumers_running(a->site, b, admin_value(a, 'g'), client, admin_has(a, 's'), &doc, err);
    report_table(a, NULL, columns);
    report_str(a, client);
    report_node(a, json_root(doc));
    report_text(a, doc ? "" : err->text);
    if (doc && !a->json) {
        print_pairs(a, "Properties", site_first(doc, "properties"));
        print_pairs(a, "Subscription", site_first(doc, "subscriptionSet"));
        print_queues(a, site_first(doc, "mqTable"), false);
        print_queues(a, site_first(doc, "mqTable"), true);
        print_rates(a, site_first(doc, "statusTable"));
        if (admin_has(a, 's'))
            print_stacks(a, json_get_str(json_root(doc), "jstack"));
    }
    report_note(a, "\n");
    json_free(doc);
    return rc;
}

static int consumer_status(struct admin *a, struct err *err)
{
    struct route *r;
    int rc = admin_chosen(a, &r, err);
    if (rc != 0)
        return rc;
    /* The first broker group that knows members is asked about them. */
    struct json_doc *members = NULL;
    const struct route_broker *b = r->brokers;
    for (uint32_t i = 0; i < r->broker_count && !members; i++) {
        rc = consumers_members(a->site, &r->brokers[i], admin_value(a, 'g'), &members, err);
        b = members ? &r->brokers[i] : b;
    }
    if (r->broker_count > 0 && admin_has(a, 'i')) {
        rc = show_client(a, b, str_of(admin_value(a, 'i')), err);
    } else {
        for (const struct json *m = site_first(members, "connectionSet"); m; m = m->next)
            (void)show_client(a, b, json_get_str(m, "clientId"), err); /* its row says what went wrong */
    }
    json_free(members);
    free(r);
    return rc;
}

static const struct admin_verb consumer_status_verb = {
    "consumerStatus",
    "Ask the members of a consumer group what they are doing",
    consumer_status,
    VERB_READS,
    {{'g', "consumerGroup", OPT_REQUIRED, "name of the group"},
     {'i', "clientId", OPT_VALUE, "this member only"},
     {'b', "brokerAddr", OPT_VALUE, "ask through this broker"},
     {'s', "jstack", OPT_FLAG, "with their threads"}}};

/* ---- stuckQueues ---- */

#define MESSAGE_ID_SIZE 256u

static void report_stuck(struct admin *a, const struct route_broker *b, const char *group,
                         const struct lag_row *r, const struct json_doc *info)
{
    char id[MESSAGE_ID_SIZE] = "", threads[512];
    struct answer answer = {0};
    struct stored m = {0};
    if (r->stuck_position > 0 &&
        find_at(a->site, b, (uint64_t)r->stuck_position, &answer, &m, &(struct err){0}) == 0 &&
        (!str_copy(message_property(m.properties, PROP_UNIQ_KEY), id, sizeof id) || !id[0]))
        offset_id_format(m.store_ip, m.store_ip_len, m.store_port, (uint64_t)r->stuck_position, id);
    lags_busy_threads(json_get_str(json_root(info), "jstack"), group, id, threads, sizeof threads);
    report_text(a, group);
    report_text(a, r->queue.topic);
    report_text(a, r->queue.broker);
    report_i64(a, r->queue.id);
    report_i64(a, r->offset);
    report_i64(a, r->lag);
    report_i64(a, r->stuck_ms / 1000);
    report_text(a, r->client);
    report_text(a, id);
    report_text(a, threads);
    struct str properties = id[0] ? m.properties : STR("");
    report_str(a, message_property(properties, "KEYS"));
    report_str(a, message_property(properties, PROP_SHARDING_KEY));
    report_known(a, r->stuck_offset >= 0, r->stuck_offset);
    answer_release(&answer);
}

static int show_stuck_group(struct admin *a, const struct route_broker *b, const char *group, struct err *err)
{
    struct lags l = {0};
    int rc = consumers_lags(a->site, b, group, NULL, &l, err);
    if (rc == 0 && l.count == 0 && admin_has(a, 'g'))
        return err_set(err, ERR_NOT_FOUND, "no broker has offsets or subscriptions of consumer group %s",
                       group);
    uint32_t stuck = 0;
    for (uint32_t i = 0; i < l.count; i++)
        if (l.rows[i].stuck_ms >= 0)
            l.rows[stuck++] = l.rows[i];
    l.count = stuck;
    consumers_owners(a->site, b, group, &l);
    struct json_doc *info = NULL;
    for (uint32_t i = 0; i < l.count; i++) {
        const struct lag_row *r = &l.rows[i];
        struct err why;
        if (i == 0 || strcmp(r->client, r[-1].client) != 0) {
            json_free(info);
            /* A client that does not answer has its row all the same, without a thread. */
            (void)!consumers_running(a->site, b, group, str_of(r->client), true, &info, &why);
        }
        report_stuck(a, b, group, r, info);
    }
    if (l.count > 0 && !a->json)
        report_notice("mqadmin group lag shows the remedies, such as group skip %s --id MESSAGE", group);
    json_free(info);
    free(l.rows);
    return rc;
}

static int show_stuck_groups(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    (void)arg;
    if (admin_has(a, 'g'))
        return show_stuck_group(a, b, admin_value(a, 'g'), err);
    struct totals o = {0};
    int rc = survey_broker(a, b, totals_add, &o, err);
    totals_by_group(&o);
    for (uint32_t i = 0; i < o.count && rc == 0; i++)
        if (o.rows[i].stuck_queues > 0)
            rc = show_stuck_group(a, b, o.rows[i].group, err);
    totals_release(&o);
    return rc;
}

static int stuck_queues(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"#Group", "group", -24},
                                            {"#Topic", "topic", -24},
                                            {"#Broker Name", "brokerName", -16},
                                            {"#QID", "queueId", -4},
                                            {"#Offset", "consumerOffset", -12},
                                            {"#Diff", "diff", -8},
                                            {"#Seconds", "seconds", -8},
                                            {"#Client", "clientId", -32},
                                            {"#Message", "msgId", -32},
                                            {"#Thread", "thread", -16},
                                            {"#Keys", "keys", 0},
                                            {NULL, "shardingKey", 0},
                                            {NULL, "offset", 0},
                                            {0}};
    struct route *r;
    int rc = admin_cluster_named(a, admin_value(a, 'c'), &r, err);
    if (rc != 0)
        return rc;
    report_table(a, NULL, columns);
    rc = each_group(a, r, show_stuck_groups, NULL, err);
    free(r);
    return rc;
}

static const struct admin_verb stuck_queues_verb = {
    "stuckQueues",
    "Name queues whose consumers do not get past a message, with client, message and thread",
    stuck_queues,
    VERB_READS | VERB_NAMESRV | VERB_OF_CLUSTER,
    {{'g', "groupName", OPT_VALUE, "of this group only"},
     {'c', "cluster", OPT_VALUE, "brokers of this cluster only"}}};

const struct admin_subject running_verbs = {"Consumer status", {&consumer_status_verb, &stuck_queues_verb}};
