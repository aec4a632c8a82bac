/*
 * transactions.c - txList, txStatus, resumeTransCheck: transactions of producers, which RocketMQ's tools do not
 * show.
 *
 * A transaction is named by the offset message id of its half message, as txList shows it. The id of the message that
 * came of it, or of a copy in a retry or dead-letter topic, will do as well: each knows its half. So will the id that
 * its sender made, which is all that a Java program learns (msgId, transactionId).
 */
#include <inttypes.h>
#include <stdlib.h>

#include "admin/messages/find.h"
#include "admin/messages/jsonl.h"
#include "admin/operations.h"
#include "client/message/wire.h"
#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/report.h"

#define SHOWN_DEFAULT 100
#define PAGE          1000 /* the broker gives no more at a time */

/* What the half message says. */
struct half {
    uint64_t position, queue_offset;
    int64_t queue_id, store_ms;
    char id[OFFSET_ID_MAX + 1], topic[256], group[256], name[256]; /* name: given by the sender */
};

static void read_half(const struct stored *m, struct half *h)
{
    int64_t queue_id = -1;
    (void)str_to_i64(message_property(m->properties, PROP_REAL_QUEUE), &queue_id);
    *h = (struct half){.position = (uint64_t)m->physical_offset,
                       .queue_offset = (uint64_t)m->queue_offset,
                       .queue_id = queue_id,
                       .store_ms = m->store_ms};
    stored_offset_id(m, h->id);
    (void)str_copy(message_property(m->properties, PROP_REAL_TOPIC), h->topic, sizeof h->topic);
    (void)str_copy(message_property(m->properties, PROP_PRODUCER_GROUP), h->group, sizeof h->group);
    (void)str_copy(message_property(m->properties, PROP_UNIQ_KEY), h->name, sizeof h->name);
}

static int load_half(struct admin *a, const struct route_broker *b, uint64_t position, struct half *h,
                     struct err *err)
{
    struct answer r;
    struct stored m;
    int rc = find_at(a->site, b, position, &r, &m, err);
    if (rc != 0)
        return rc;
    uint64_t half = (uint64_t)m.prepared_offset;
    if (str_is(m.topic, TOPIC_HALVES))
        read_half(&m, h);
    else if (half > 0 && half < position)
        rc = ERR_AGAIN;
    else
        rc = err_set(err, ERR_NOT_FOUND, "that message of topic %.*s belongs to no transaction",
                     (int)m.topic.len, m.topic.p);
    answer_release(&r);
    return rc == ERR_AGAIN ? load_half(a, b, half, h, err) : rc;
}

/* ---- ids that senders make ---- */

/* The newest half message with this name in all broker groups: a sender that got no answer has sent it again. */
static int find_named(struct admin *a, const struct route *c, const char *name, struct found_copy *out,
                      struct err *err)
{
    struct wanted_copy want = {.name = name, .last = true};
    int rc = err_set(err, ERR_NOT_FOUND, "no broker is there");
    for (uint32_t i = 0; i < c->broker_count; i++) {
        struct found_copy copy;
        struct err why;
        int failed = find_copy(a->site, &c->brokers[i], TOPIC_HALVES, &want, &copy, &why);
        if (failed == 0 && (rc != 0 || copy.store_ms > out->store_ms)) {
            *out = copy;
            rc = 0;
        } else if (failed != 0 && rc == ERR_NOT_FOUND) {
            *err = why;
            rc = failed;
        }
    }
    return rc;
}

/* The offset message id of a transaction, whichever id of it is given. */
static int find_offset_id(struct admin *a, const char *id, char out[OFFSET_ID_MAX + 1], struct err *err)
{
    struct route *c;
    struct found_copy half = {0};
    char address[64];
    uint64_t position;
    if (offset_id_parse(str_of(id), address, sizeof address, &position) == 0) {
        (void)str_copy(str_of(id), out, OFFSET_ID_MAX + 1);
        return 0;
    }
    if (a->namesrv.count == 0)
        return err_set(err, ERR_INVALID,
                       "this id was made by its sender: give -n, and all brokers are asked");
    int rc = site_brokers(a->site, &c, err);
    if (rc != 0)
        return rc;
    rc = find_named(a, c, id, &half, err);
    free(c);
    if (rc == 0)
        memcpy(out, half.id, sizeof half.id);
    else if (rc == ERR_NOT_FOUND)
        rc = err_set(err, rc,
                     "\"%s\" is neither an offset message id nor the id of a transaction that a broker has",
                     id);
    return rc;
}

/* ---- txList ---- */

struct listing {
    struct admin *a;
    int64_t left, undecided;
};

static const struct column list_columns[] = {{"#Broker Name", "brokerName", -22},
                                             {"#Producer Group", "producerGroup", -32},
                                             {"#Topic", "topic", -32},
                                             {"#Age(s)", NULL, 8},
                                             {NULL, "storeTimestamp", 0},
                                             {"#Checks", "checks", 7},
                                             {"#Next Check(s)", NULL, 14},
                                             {NULL, "nextCheckTimestamp", 0},
                                             {"#OffsetMsgId", "offsetMsgId", 0},
                                             {NULL, "msgId", 0},
                                             {0}};

static void print_row(struct listing *l, const struct route_broker *b, const struct json *row)
{
    struct half h = {0};
    struct err err;
    int64_t now_ms = (int64_t)clock_wall_ms(), next_ms = json_get_i64(row, "nextCheckTimestamp", 0);
    /* Its place is known in any case; the rest only when the message can be read. */
    if (load_half(l->a, b, (uint64_t)json_get_i64(row, "commitLogOffset", 0), &h, &err) != 0)
        report_notice("%s", err.text);
    struct admin *a = l->a;
    report_text(a, b->name);
    report_str(a, json_get_str(row, "producerGroup"));
    report_text(a, h.topic);
    report_i64(a, h.store_ms > 0 ? (now_ms - h.store_ms) / 1000 : -1);
    report_i64(a, h.store_ms);
    report_i64(a, json_get_i64(row, "checks", 0));
    report_i64(a, (next_ms - now_ms) / 1000);
    report_i64(a, next_ms);
    report_str(a, json_get_str(row, "offsetMsgId"));
    report_text(a, h.name);
}

/* One broker group, page by page. */
static int list_broker(struct listing *l, const struct route_broker *b, struct err *err)
{
    int64_t from = 0;
    for (bool first = true; from >= 0 && (l->left >= 0 || first); first = false) {
        struct remoting_out q = request_of(TRANSACTION_LIST);
        remoting_put_i64(&q, "from", from);
        remoting_put_i64(&q, "maxNums", l->left < 1 ? 1 : l->left < PAGE ? l->left : PAGE);
        admin_put_option(l->a, &q, "producerGroup", 'g');
        struct json_doc *doc;
        int rc = site_group_json(l->a->site, b, &q, &doc, err);
        if (rc != 0)
            return rc;
        for (const struct json *row = json_first(json_root(doc), "transactions"); row && l->left-- > 0;
             row = row->next)
            print_row(l, b, row);
        l->undecided += first ? json_get_i64(json_root(doc), "undecided", 0) : 0;
        from = json_get_i64(json_root(doc), "next", -1);
        json_free(doc);
    }
    return 0;
}

static int tx_list(struct admin *a, struct err *err)
{
    struct listing l = {.a = a};
    struct route *c;
    int rc = admin_number(a, 'c', SHOWN_DEFAULT, 1, INT64_MAX, &l.left, err);
    rc = rc != 0 ? rc : site_brokers(a->site, &c, err);
    if (rc != 0)
        return rc;
    report_table(a, NULL, list_columns);
    for (uint32_t i = 0; i < c->broker_count; i++) {
        int failed = list_broker(&l, &c->brokers[i], err); /* the others are shown nevertheless */
        rc = failed != 0 ? failed : rc;
    }
    free(c);
    report_note(a, "\nUndecided, of all groups: %" PRId64 "\n", l.undecided);
    if (l.left < 0)
        report_cut("transactions", 'c');
    return rc;
}

static const struct admin_verb tx_list_verb = {
    "txList",
    "List transactions that are undecided, the oldest first",
    tx_list,
    VERB_READS | VERB_NAMESRV | VERB_OF_CLUSTER,
    {{'g', "producerGroup", OPT_VALUE, "of this producer group only"},
     {'c', "messageNumber", OPT_VALUE, "maximum number (100)"}}};

/* ---- txStatus ---- */

/* How far a consumer group is with the message. */
struct consumed {
    const char *status;
    int64_t failures; /* so often was it given back */
};

static bool has_passed(struct admin *a, const struct route_broker *b, const char *group, const char *topic,
                       int64_t queue_id, int64_t offset)
{
    struct remoting_out q;
    struct answer r;
    struct err err;
    wire_about_queue(&q, QUERY_CONSUMER_OFFSET, group, topic, queue_id);
    request_physical(&q);
    if (site_ask_group(a->site, b, &q, STR(""), &r, &err) != 0)
        return false; /* it has no offset there */
    bool passed = answer_i64(&r, "offset", -1) > offset;
    answer_release(&r);
    return passed;
}

/* What a consumer gives back is stored three times over: it waits in SCHEDULE_TOPIC_XXXX, comes again from
 * %RETRY%group, and ends in %DLQ%group. */
static int look_at_group(struct admin *a, const struct route_broker *b, const struct half *h,
                         const char *group, const struct found_copy *message, struct consumed *out,
                         struct err *err)
{
    char retry[300], dead[300];
    struct found_copy again, last;
    snprintf(retry, sizeof retry, "%s%s", RETRY_PREFIX, group);
    snprintf(dead, sizeof dead, "%s%s", DLQ_PREFIX, group);
    struct wanted_copy want = {.name = h->name, .after = message->position, .last = true};
    *out = (struct consumed){"CONSUMED", 0};
    int rc = find_copy(a->site, b, dead, &want, &last, err);
    if (rc == 0) {
        *out = (struct consumed){"DEAD_LETTER", last.reconsume_times};
        return 0;
    }
    rc = rc == ERR_NOT_FOUND ? find_copy(a->site, b, retry, &want, &again, err) : rc;
    if (rc != 0 && rc != ERR_NOT_FOUND)
        return rc;
    bool came_again = rc == 0;
    if (came_again) {
        out->failures = again.reconsume_times;
        want.after = again.position;
    }
    want.real_topic = retry;
    rc = find_copy(a->site, b, TOPIC_DELAYED, &want, &last, err);
    if (rc == 0)
        *out = (struct consumed){"WAITS_FOR_RETRY", last.reconsume_times};
    else if (rc != ERR_NOT_FOUND)
        return rc;
    else if (came_again ? !has_passed(a, b, group, retry, 0, again.queue_offset)
                        : !has_passed(a, b, group, h->topic, message->queue_id, message->queue_offset))
        out->status = "NOT_YET";
    return 0;
}

/* Each group that reads the topic. */
static int show_groups(struct admin *a, const struct route_broker *b, const struct half *h,
                       const struct found_copy *message, struct admin_out *json, struct err *err)
{
    struct json_doc *doc;
    struct remoting_out q = request_with(QUERY_TOPIC_CONSUME_BY_WHO, "topic", str_of(h->topic));
    int rc = site_group_json(a->site, b, &q, &doc, err);
    if (rc != 0)
        return rc;
    if (!a->json)
        escape_printf("\n%-48s  %-16s  %s\n", "#Consumer Group", "#Status", "#Failures");
    for (const struct json *name = site_first(doc, "groupList"); name && rc == 0; name = name->next) {
        char group[256];
        struct consumed c;
        if (!str_copy(json_str(name), group, sizeof group))
            continue;
        rc = look_at_group(a, b, h, group, message, &c, err);
        if (rc == 0 && a->json) {
            jw_object(&json->w);
            jw_put_cstr(&json->w, "group", group);
            jw_put_cstr(&json->w, "status", c.status);
            jw_put_i64(&json->w, "failures", c.failures);
            jw_end_object(&json->w);
        } else if (rc == 0) {
            escape_printf("%-48s  %-16s  %" PRId64 "\n", group, c.status, c.failures);
        }
    }
    json_free(doc);
    return rc;
}

static void put_half(struct jw *w, const struct half *h)
{
    jw_put_cstr(w, "offsetMsgId", h->id);
    jw_put_cstr(w, "msgId", h->name);
    jw_put_cstr(w, "producerGroup", h->group);
    jw_put_cstr(w, "topic", h->topic);
    jw_put_i64(w, "queueId", h->queue_id);
    jw_put_i64(w, "storeTimestamp", h->store_ms);
}

static void show_half(const struct admin *a, const struct half *h, const struct json *status,
                      struct admin_out *json)
{
    struct str outcome = json_get_str(status, "outcome");
    int64_t checks = json_get_i64(status, "checks", -1),
            next_ms = json_get_i64(status, "nextCheckTimestamp", 0);
    char time[32];
    if (a->json) {
        put_half(&json->w, h);
        jw_put_str(&json->w, "outcome", outcome);
        if (checks >= 0) {
            jw_put_i64(&json->w, "checks", checks);
            jw_put_i64(&json->w, "nextCheckTimestamp", next_ms);
        }
        return;
    }
    escape_printf("%-20s %s\n%-20s %s\n%-20s %s\n", "OffsetID:", h->id, "Producer Group:", h->group,
                  "Topic:", h->topic);
    escape_printf("%-20s %s\n%-20s %.*s\n", "Store Timestamp:", admin_time(h->store_ms, time),
                  "Outcome:", (int)outcome.len, outcome.p);
    if (checks >= 0)
        escape_printf("%-20s %" PRId64 "\n%-20s %s\n", "Checks:", checks,
                      "Next Check:", admin_time(next_ms, time));
}

/* Where the message lies that came of a committed transaction, and who has consumed it. */
static int show_message(struct admin *a, const struct route_broker *b, const struct half *h,
                        struct admin_out *json, struct err *err)
{
    struct found_copy m;
    int rc = find_copy(a->site, b, h->topic,
                       &(struct wanted_copy){.name = h->name, .after = (int64_t)h->position}, &m, err);
    if (rc == ERR_NOT_FOUND && !a->json)
        escape_printf("%-20s %s\n", "Message:", err->text);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    if (!a->json) {
        escape_printf("%-20s queue %d, offset %" PRId64 ", id %s\n", "Message:", m.queue_id, m.queue_offset,
                      m.id);
        return show_groups(a, b, h, &m, json, err);
    }
    jw_put_object(&json->w, "message");
    jw_put_i64(&json->w, "queueId", m.queue_id);
    jw_put_i64(&json->w, "queueOffset", m.queue_offset);
    jw_put_cstr(&json->w, "offsetMsgId", m.id);
    jw_end_object(&json->w);
    jw_put_array(&json->w, "consumerGroups");
    rc = show_groups(a, b, h, &m, json, err);
    jw_end_array(&json->w);
    return rc;
}

static int tx_status(struct admin *a, struct err *err)
{
    struct route_broker b;
    struct half h;
    char id[OFFSET_ID_MAX + 1];
    uint64_t position;
    int rc = find_offset_id(a, admin_value(a, 'i'), id, err);
    rc = rc != 0 ? rc : find_place(a->site, id, &b, &position, err);
    rc = rc != 0 ? rc : load_half(a, &b, position, &h, err);
    if (rc != 0)
        return rc;
    struct json_doc *doc;
    struct remoting_out q = request_of(TRANSACTION_STATUS);
    remoting_put_i64(&q, "commitLogOffset", (int64_t)h.position);
    remoting_put_i64(&q, "tranStateTableOffset", (int64_t)h.queue_offset);
    rc = site_group_json(a->site, &b, &q, &doc, err);
    if (rc != 0)
        return rc;
    struct admin_out json;
    admin_out_begin(&json);
    if (a->json)
        jw_object(&json.w);
    show_half(a, &h, json_root(doc), &json);
    if (str_is(json_get_str(json_root(doc), "outcome"), "COMMITTED"))
        rc = show_message(a, &b, &h, &json, err);
    json_free(doc);
    if (a->json && rc == 0) {
        jw_end_object(&json.w);
        admin_out_print(&json);
    } else {
        bld_drop(&json.text);
    }
    return rc;
}

static const struct admin_verb tx_status_verb = {
    "txStatus",
    "Show how a transaction ended, and which groups have consumed its message",
    tx_status,
    VERB_READS,
    {{'i', "msgId", OPT_REQUIRED,
      "the sender's msgId or offsetMsgId, or the offset id of the resulting message"}}};

/* ---- resumeTransCheck ---- */

static int resume_trans_check(struct admin *a, struct err *err)
{
    char id[OFFSET_ID_MAX + 1];
    struct route_broker b;
    uint64_t position;
    int rc = find_offset_id(a, admin_value(a, 'i'), id, err);
    rc = rc != 0 ? rc : find_place(a->site, id, &b, &position, err);
    if (rc != 0)
        return rc;
    struct remoting_out q = request_with(RESUME_CHECK_HALF_MESSAGE, "topic", STR(TOPIC_GIVEN_UP));
    remoting_put_str(&q, "msgId", str_of(id));
    rc = site_ask_group(a->site, &b, &q, STR(""), NULL, err);
    if (rc != 0)
        return rc;
    escape_printf(a->json ? "{\"offsetMsgId\":\"%s\",\"outcome\":\"UNDECIDED\"}\n"
                          : "transaction %s is undecided again, and its producers are asked\n",
                  id);
    return 0;
}

static const struct admin_verb resume_trans_check_verb = {
    "resumeTransCheck",
    "Resume checks of an abandoned transaction",
    resume_trans_check,
    VERB_CHANGES,
    {{'i', "msgId", OPT_REQUIRED,
      "id that its sender got or made, or offset message id in TRANS_CHECK_MAX_TIME_TOPIC"}}};

const struct admin_subject transactions_verbs = {"Transactions",
                                                 {&tx_list_verb, &tx_status_verb, &resume_trans_check_verb}};
