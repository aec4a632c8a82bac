/*
 * transactions.c - the tx commands and resumeTransCheck, for the transactions of producers, which RocketMQ's tools do
 * not show. admin/messages/transactions.h says which ids name one.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "admin/messages/inquiry.h"
#include "admin/messages/transactions.h"
#include "admin/messages/waiting.h"
#include "admin/operations.h"
#include "admin/plans/transactions.h"
#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "tools/mqadmin/cli/planning.h"

#define SHOWN_DEFAULT 100

/* ---- txList ---- */

struct listing {
    struct admin *a;
    struct waiting_query query;
    int64_t left, obsolete;
    int64_t totals[WAITING_GIVEN_UP + 1];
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
                                             {NULL, "state", 0},
                                             {NULL, "keys", 0},
                                             {0}};

static void print_row(struct admin *a, const struct route_broker *b, const struct json *row)
{
    bool is_given_up = str_is(json_get_str(row, "state"), "GIVEN_UP");
    int64_t now_ms = (int64_t)clock_wall_ms(), next_ms = json_get_i64(row, "dueMs", 0),
            store_ms = json_get_i64(row, "storeMs", 0);
    report_text(a, b->name);
    report_str(a, json_get_str(row, "producerGroup"));
    report_str(a, json_get_str(row, "topic"));
    report_i64(a, (now_ms - store_ms) / 1000);
    report_i64(a, store_ms);
    report_i64(a, json_get_i64(row, "checks", 0));
    if (is_given_up)
        report_text(a, "GIVEN_UP");
    else
        report_i64(a, (next_ms - now_ms) / 1000);
    report_i64(a, next_ms);
    report_str(a, json_get_str(row, "offsetMsgId"));
    report_str(a, json_get_str(row, "msgId"));
    report_str(a, json_get_str(row, "state"));
    report_node(a, json_get(row, "keys"));
}

/* The first page is read even when nothing more is shown, because it has the total. */
static int list_broker(struct listing *l, const struct route_broker *b, struct err *err)
{
    struct waiting_cursor cursor = {0};
    for (bool is_first = true; !cursor.is_at_end && (l->left >= 0 || is_first); is_first = false) {
        struct json_doc *page;
        uint32_t wanted = l->left < 1 ? 1 : l->left < WAITING_PAGE_MAX ? (uint32_t)l->left : WAITING_PAGE_MAX;
        int rc = waiting_page(l->a->site, b, &l->query, &cursor, wanted, &page, err);
        if (rc != 0)
            return rc;
        for (const struct json *row = site_first(page, "messages"); row; row = row->next)
            if (str_is(json_get_str(row, "state"), "OBSOLETE"))
                l->obsolete++;
            else if (l->left-- > 0)
                print_row(l->a, b, row);
        l->totals[l->query.kind] += is_first ? json_get_i64(json_root(page), "total", 0) : 0;
        json_free(page);
    }
    return 0;
}

/* A group that fails does not keep the others from being shown. */
static int list_kind(struct listing *l, const struct route *groups, enum waiting_kind kind, struct err *err)
{
    int rc = 0;
    l->query.kind = kind;
    for (uint32_t i = 0; i < groups->broker_count; i++) {
        int failed = list_broker(l, &groups->brokers[i], err);
        rc = failed != 0 ? failed : rc;
    }
    return rc;
}

static int tx_list(struct admin *a, struct err *err)
{
    struct listing l = {.a = a,
                        .query = {.topic = admin_value(a, 't'), .producer_group = admin_value(a, 'g')}};
    struct route *c;
    int rc = admin_number(a, 'c', SHOWN_DEFAULT, 1, INT64_MAX, &l.left, err);
    rc = rc != 0 ? rc : site_brokers(a->site, &c, err);
    if (rc != 0)
        return rc;
    report_table(a, NULL, list_columns);
    rc = admin_has(a, 'u') ? 0 : list_kind(&l, c, WAITING_UNDECIDED, err);
    int failed = list_kind(&l, c, WAITING_GIVEN_UP, err);
    free(c);
    report_note(a, "\n");
    if (!admin_has(a, 'u'))
        report_note(a, "Undecided, of all groups: %" PRId64 "\n", l.totals[WAITING_UNDECIDED]);
    if (l.totals[WAITING_GIVEN_UP] > 0)
        report_note(a, "Given up, of all groups: %" PRId64 "\n", l.totals[WAITING_GIVEN_UP]);
    if (l.obsolete > 0 && l.totals[WAITING_GIVEN_UP] > 0)
        report_notice("%" PRId64
                      " given-up transactions from before an upgrade or a migration cannot be decided. "
                      "When you have dealt with all others, run mqadmin releaseReader -t " TOPIC_GIVEN_UP,
                      l.obsolete);
    if (l.left < 0)
        report_cut("transactions", 'c');
    return failed != 0 ? failed : rc;
}

static const struct admin_verb tx_list_verb = {
    "txList",
    "List transactions that are undecided or given up, the oldest first",
    tx_list,
    VERB_READS | VERB_NAMESRV | VERB_OF_CLUSTER,
    {{'t', "topic", OPT_VALUE, "of this topic only"},
     {'g', "producerGroup", OPT_VALUE, "of this producer group only"},
     {'u', "givenUp", OPT_FLAG, "only those that were given up"},
     {'c', "messageNumber", OPT_VALUE, "maximum number (100)"}}};

/* ---- txStatus ---- */

/* It is the state that `message describe` tells, in this command's words. */
static const char *status_of(const struct life *l, struct str group)
{
    static const char *const words[][2] = {
        {"finished", "CONSUMED"}, {"retrying", "WAITS_FOR_RETRY"}, {"dead", "DEAD_LETTER"},
        {"resent", "RESENT"},     {"discarded", "DISCARDED"},      {"skipped", "SKIPPED"},
        {"reset", "RESET"},       {"filtered", "FILTERED"},        {"passed", "PASSED"}};
    const struct life_group *g = l->groups, *end = g + l->group_count;
    while (g < end && !str_is(group, g->name))
        g++;
    for (size_t i = 0; g < end && i < sizeof words / sizeof words[0]; i++)
        if (strcmp(g->state, words[i][0]) == 0)
            return words[i][1];
    return "NOT_YET";
}

/* Counts how often the group has given the message back, or given it up. */
static int64_t failures_of(const struct life *l, struct str group)
{
    int64_t count = 0;
    for (const struct life_event *e = l->events; e < l->events + l->event_count; e++)
        count +=
            str_is(group, e->group) && (strcmp(e->what, "given back") == 0 || strcmp(e->what, "dead") == 0);
    return count;
}

static void show_group(const struct admin *a, const struct life *l, struct str group, struct admin_out *json)
{
    if (!a->json) {
        escape_printf("%-48.*s  %-16s  %" PRId64 "\n", (int)group.len, group.p, status_of(l, group),
                      failures_of(l, group));
        return;
    }
    jw_object(&json->w);
    jw_put_str(&json->w, "group", group);
    jw_put_cstr(&json->w, "status", status_of(l, group));
    jw_put_i64(&json->w, "failures", failures_of(l, group));
    jw_end_object(&json->w);
}

/* Each group that reads the topic. */
static int show_groups(struct admin *a, const struct route_broker *b, const struct half_facts *h,
                       const struct found_copy *message, struct admin_out *json, struct err *err)
{
    struct json_doc *doc;
    struct remoting_out q = request_with(QUERY_TOPIC_CONSUME_BY_WHO, "topic", str_of(h->topic));
    int rc = site_group_json(a->site, b, &q, &doc, err);
    if (rc != 0)
        return rc;
    struct life life = {0};
    rc = inquire_life(a->site, message->id, h->topic, TOPIC_TRACE, &life, err);
    if (rc == 0 && !a->json)
        escape_printf("\n%-48s  %-16s  %s\n", "#Consumer Group", "#Status", "#Failures");
    for (const struct json *name = site_first(doc, "groupList"); name && rc == 0; name = name->next)
        show_group(a, &life, json_str(name), json);
    life_release(&life);
    json_free(doc);
    return rc;
}

static void put_half(struct jw *w, const struct half_facts *h)
{
    jw_put_cstr(w, "offsetMsgId", h->id);
    jw_put_cstr(w, "msgId", h->name);
    jw_put_cstr(w, "producerGroup", h->group);
    jw_put_cstr(w, "topic", h->topic);
    jw_put_i64(w, "queueId", h->queue_id);
    jw_put_i64(w, "storeTimestamp", h->store_ms);
}

static void show_half(const struct admin *a, const struct half_facts *h, const struct json *status,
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
static int show_message(struct admin *a, const struct route_broker *b, const struct half_facts *h,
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
    struct half_facts h;
    struct json_doc *doc;
    int rc = transactions_load(a->site, admin_value(a, 'i'), &b, &h, &doc, err);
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

/* ---- tx describe ---- */

#define TRANSACTION_OPTIONS                                                    \
    {'i', "id", OPT_NAME, "the sender's message id, or an offset message id"}, \
        {'t', "topic", OPT_VALUE, "its topic; with this, no right on the cluster is needed"}

static void show_open(struct admin *a, const struct transaction *t)
{
    static const struct {
        const char *label, *key, *member;
        bool is_time;
    } fields[] = {{"OffsetID:            ", "offsetMsgId", "offsetMsgId", false},
                  {"MsgId:               ", "msgId", "msgId", false},
                  {"Producer Group:      ", "producerGroup", "producerGroup", false},
                  {"Topic:               ", "topic", "topic", false},
                  {NULL, "queueId", "queueId", false},
                  {"Keys:                ", "keys", "keys", false},
                  {"Born Timestamp:      ", "bornTimestamp", "bornMs", true},
                  {"Store Timestamp:     ", "storeTimestamp", "storeMs", true},
                  {"Outcome:             ", "outcome", "state", false},
                  {"Checks:              ", "checks", "checks", false},
                  {"Next Check:          ", "nextCheckTimestamp", "dueMs", true},
                  {"Reason:              ", "reason", "reason", false},
                  {"Last Answer:         ", "lastAnswer", "lastAnswer", false}};
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        const struct json *value = json_get(json_root(t->facts), fields[i].member);
        if (!value)
            continue;
        report_field(a, fields[i].label, fields[i].key);
        if (fields[i].is_time)
            report_time(a, json_i64(value, 0));
        else
            report_node(a, value);
    }
}

static int tx_describe(struct admin *a, struct err *err)
{
    struct route *groups;
    int rc = site_brokers(a->site, &groups, err);
    if (rc != 0)
        return rc;
    struct transaction t;
    rc = transactions_find(a->site, groups, admin_value(a, 't'), admin_value(a, 'i'), &t, err);
    free(groups);
    if (rc != 0)
        return rc;
    if (t.is_open)
        show_open(a, &t);
    json_free(t.facts);
    return t.is_open ? 0 : tx_status(a, err);
}

static const struct admin_verb tx_describe_verb = {"txDescribe",
                                                   "Show why a transaction is open, or how it ended",
                                                   tx_describe,
                                                   VERB_READS | VERB_NAMESRV | VERB_OF_TOPIC,
                                                   {TRANSACTION_OPTIONS}};

/* ---- tx resume, tx commit and tx rollback ---- */

#define DECISION_FLAGS (PLANNING_FLAGS | VERB_OF_TOPIC)
#define DECISION_OPTIONS \
    TRANSACTION_OPTIONS, \
        {'b', "broker", OPT_VALUE, "only at this broker group, such as while another is down"}

static void report_state(struct admin *a, const char *value)
{
    struct json_doc *doc = value_parse(value);
    report_str(a, json_get_str(json_root(doc), "state"));
    json_free(doc);
}

static void report_decision(struct admin *a, const struct plan *p)
{
    static const struct column columns[] = {{"#Broker Name", "brokerName", -16},
                                            {"#Topic", "topic", -20},
                                            {"#OffsetMsgId", "offsetMsgId", -32},
                                            {"#Before", "before", -11},
                                            {"#After", "after", -11},
                                            {"#Result", "result", 0},
                                            {0}};
    report_table(a, NULL, columns);
    for (const struct step *s = p->steps; s < p->steps + p->count; s++) {
        report_text(a, s->broker);
        report_text(a, s->topic);
        report_text(a, s->subject);
        report_state(a, s->before);
        report_state(a, s->after);
        report_text(a, planning_result(s));
    }
}

static int decide(struct admin *a, plan_preview *preview, struct err *err)
{
    struct admin_out args;
    planning_begin(&args);
    planning_put(a, &args, "id", 'i');
    planning_put(a, &args, "topic", 't');
    planning_put(a, &args, "broker", 'b');
    return planning_run(a, preview, &args, report_decision, err);
}

static int tx_resume(struct admin *a, struct err *err)
{
    return decide(a, preview_resume_transaction, err);
}

static int tx_commit(struct admin *a, struct err *err)
{
    return decide(a, preview_commit_transaction, err);
}

static int tx_rollback(struct admin *a, struct err *err)
{
    return decide(a, preview_rollback_transaction, err);
}

static const struct admin_verb tx_resume_verb = {
    "txResume",
    "Ask the producers of an undecided or given-up transaction again",
    tx_resume,
    DECISION_FLAGS,
    {DECISION_OPTIONS}};
static const struct admin_verb tx_commit_verb = {
    "txCommit",
    "Deliver the message of an undecided or given-up transaction",
    tx_commit,
    DECISION_FLAGS,
    {DECISION_OPTIONS}};
static const struct admin_verb tx_rollback_verb = {"txRollback",
                                                   "Drop the message of an undecided or given-up transaction",
                                                   tx_rollback,
                                                   DECISION_FLAGS,
                                                   {DECISION_OPTIONS}};

/* ---- resumeTransCheck ---- */

static int resume_trans_check(struct admin *a, struct err *err)
{
    char id[OFFSET_ID_MAX + 1];
    struct route_broker b;
    uint64_t position;
    int rc = transactions_offset_id(a->site, admin_value(a, 'i'), id, err);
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
                                                 {&tx_list_verb, &tx_describe_verb, &tx_resume_verb,
                                                  &tx_commit_verb, &tx_rollback_verb, &tx_status_verb,
                                                  &resume_trans_check_verb}};
