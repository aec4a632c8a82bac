/* queue.c - the queues of a topic: who would get which (allocateMQ), and what the index of one holds (queryCq). */
#include <inttypes.h>
#include <stdlib.h>

#include "common/json/json_put.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/report.h"

#define RULE "======================================\n"

/* ---- allocateMQ ---- */

static void put_share(struct jw *w, const char *topic, const struct route *r, uint32_t members,
                      uint32_t member)
{
    uint32_t first, count;
    route_allocate(route_read_queues(r), members, member, &first, &count);
    jw_array(w);
    for (uint32_t i = first; i < first + count; i++) {
        struct queue_at queue = route_read_queue(r, i);
        jw_object(w);
        jw_put_cstr(w, "brokerName", queue.broker->name);
        jw_put_i64(w, "queueId", queue.id);
        jw_put_cstr(w, "topic", topic);
        jw_end_object(w);
    }
    jw_end_array(w);
}

static int allocate_mq(struct admin *a, struct err *err)
{
    struct route *r;
    int rc = site_route(a->site, admin_value(a, 't'), &r, err);
    if (rc != 0)
        return rc;
    uint32_t members = 0, member = 0;
    struct str name;
    for (const char *list = admin_value(a, 'i'); admin_next_item(&list, ", ", &name);)
        members++;
    struct admin_out o;
    admin_out_begin(&o);
    jw_object(&o.w);
    jw_put_object(&o.w, "result");
    for (const char *list = admin_value(a, 'i'); admin_next_item(&list, ", ", &name);) {
        jw_key_str(&o.w, name);
        put_share(&o.w, admin_value(a, 't'), r, members, member++);
    }
    jw_end_object(&o.w);
    jw_end_object(&o.w);
    admin_out_print(&o);
    free(r);
    return 0;
}

static const struct admin_verb allocate_mq_verb = {
    "allocateMQ",
    "Show how consumers would share a topic's queues by average",
    allocate_mq,
    VERB_READS | VERB_NAMESRV,
    {{'t', "topic", OPT_REQUIRED, "topic name"},
     {'i', "ipList", OPT_REQUIRED | LIST_COMMAS, "the consumers in their order, with commas"}}};

/* ---- queryCq ---- */

static void report_index(struct admin *a, const struct json_doc *doc, int64_t offset)
{
    static const struct column columns[] = {
        {NULL, "physicOffset", 0}, {NULL, "physicSize", 0}, {NULL, "tagsCode", 0}, {NULL, "eval", 0}, {0}};
    const struct json *subscription = json_get(json_root(doc), "subscriptionData");
    int64_t min = json_get_i64(json_root(doc), "minQueueIndex", 0),
            max = json_get_i64(json_root(doc), "maxQueueIndex", 0);
    if (subscription) {
        report_field(a, "Subscription data: \n", "subscriptionData");
        report_node(a, subscription);
        report_note(a, RULE);
    }
    report_note(a, "Queue data: \nmax: %" PRId64 ", min: %" PRId64 "\n" RULE, max, min);
    report_counted(a, NULL, "minQueueIndex", min);
    report_counted(a, NULL, "maxQueueIndex", max);
    report_table(a, "queueData", columns);
    for (const struct json *row = site_first(doc, "queueData"); row; row = row->next) {
        report_row(a, row);
        report_note(a, "idx: %" PRId64 "\n", offset++);
        report_note(a,
                    "ConsumeQueueData{physicOffset=%" PRId64 ", physicSize=%" PRId64 ", tagsCode=%" PRId64
                    ", eval=%s}\n" RULE,
                    json_get_i64(row, "physicOffset", 0), json_get_i64(row, "physicSize", 0),
                    json_get_i64(row, "tagsCode", 0), json_get_bool(row, "eval", false) ? "true" : "false");
    }
    if (offset < max && site_first(doc, "queueData"))
        report_cut("entries", 'i');
}

static int ask_first_broker(struct admin *a, struct remoting_out *q, struct json_doc **out, struct err *err)
{
    if (admin_has(a, 'b'))
        return site_address_json(a->site, admin_value(a, 'b'), q, out, err);
    struct route *r = NULL;
    int rc = site_route(a->site, admin_value(a, 't'), &r, err);
    if (rc == 0 && r->broker_count == 0)
        rc = err_set(err, ERR_NO_ROUTE, "topic %s has no broker", admin_value(a, 't'));
    rc = rc != 0 ? rc : site_group_json(a->site, &r->brokers[0], q, out, err);
    free(r);
    return rc;
}

static int query_cq(struct admin *a, struct err *err)
{
    int64_t queue, offset, count;
    int rc = admin_number(a, 'q', 0, 0, INT32_MAX, &queue, err);
    rc = rc != 0 ? rc : admin_number(a, 'i', 0, 0, INT64_MAX - INT32_MAX, &offset, err);
    rc = rc != 0 ? rc : admin_number(a, 'c', 10, 1, INT32_MAX, &count, err);
    if (rc != 0)
        return rc;
    struct remoting_out q = request_with(QUERY_CONSUME_QUEUE, "topic", str_of(admin_value(a, 't')));
    remoting_put_i64(&q, "queueId", queue);
    remoting_put_i64(&q, "index", offset);
    remoting_put_i64(&q, "count", count);
    admin_put_option(a, &q, "consumerGroup", 'g');
    struct json_doc *doc = NULL;
    rc = ask_first_broker(a, &q, &doc, err);
    if (rc == 0)
        report_index(a, doc, offset);
    json_free(doc);
    return rc;
}

static const struct admin_verb query_cq_verb = {
    "queryCq",
    "Show where the messages of a queue lie in the log",
    query_cq,
    VERB_READS,
    {{'t', "topic", OPT_REQUIRED, "topic name"},
     {'q', "queue", OPT_REQUIRED, "queue id"},
     {'i', "index", OPT_REQUIRED, "first offset"},
     {'c', "count", OPT_VALUE, "number of entries (10)"},
     {'b', "broker", OPT_VALUE, "address of the broker (the topic's first one)"},
     {'g', "consumer", OPT_VALUE, "with the subscription of this consumer group"}}};

const struct admin_subject queue_verbs = {"Queues", {&allocate_mq_verb, &query_cq_verb}};
