/* trace.c - verbs that tell what has happened to a message: queryMsgTraceById and messageLife. */
#include "tools/mqadmin/messages/trace.h"

#include <inttypes.h>

#include "admin/messages/inquiry.h"
#include "common/protocol/codes.h"
#include "tools/mqadmin/cli/report.h"

static const char *trace_topic(const struct admin *a, char letter)
{
    return admin_has(a, letter) ? admin_value(a, letter) : TOPIC_TRACE;
}

/* ---- queryMsgTraceById ---- */

#define RECORD_COLUMNS(group, time)                                                                         \
    {{"#Type", "type", -10},    {group, "group", -20}, {"#ClientHost", "client", -20}, {time, "time", -23}, \
     {"#CostTimes", NULL, -10}, {NULL, "costMs", 0},   {"#Status", "status", -10},     {0}}

static void report_records(struct admin *a, const struct traces *t, bool of_consumers)
{
    static const struct column producers[] = RECORD_COLUMNS("#ProducerGroup", "#SendTime");
    static const struct column consumers[] = RECORD_COLUMNS("#ConsumerGroup", "#ConsumerTime");
    static const char *const types[TRACE_KINDS] = {"Pub", "Sub", "Sub", "EndTransaction", "Recall"};
    report_table(a, NULL, of_consumers ? consumers : producers);
    for (const struct trace_record *r = t->records; r < t->records + t->count; r++) {
        if ((r->kind == TRACE_SUB_BEFORE || r->kind == TRACE_SUB_AFTER) != of_consumers)
            continue;
        report_text(a, types[r->kind]);
        report_str(a, r->group);
        report_str(a, r->client);
        report_time(a, r->time_ms);
        report_fmt(a, "%" PRId64 "ms", r->cost_ms);
        report_i64(a, r->cost_ms);
        report_str(a, r->decision.len > 0 ? r->decision : str_of(traces_result(r)));
    }
    report_note(a, "\n");
}

static int query_trace(struct admin *a, struct err *err)
{
    struct search s = {.topic = trace_topic(a, 't'), .key = admin_value(a, 'i')};
    int64_t max;
    if (admin_period(a, 'b', &s.begin_ms, &s.end_ms, err) ||
        admin_number(a, 'c', 64, 1, TRACES_MAX, &max, err))
        return ERR_INVALID;
    s.max = (uint32_t)max;
    struct traces t = {0};
    int rc = inquire_traces(a->site, &s, &t, err);
    if (t.count == 0 && (rc == 0 || rc == ERR_NO_ROUTE))
        rc = err_set(err, ERR_NOT_FOUND,
                     "no record of %s in %s. Records need enableMsgTrace, and are found by the sender's id; "
                     "message describe needs neither",
                     s.key, s.topic);
    if (t.count > 0) {
        report_records(a, &t, false);
        report_records(a, &t, true);
    }
    if (s.more || t.unread > 0)
        report_notice("%s",
                      s.more ? "there are more trace messages: raise -c" : "some records cannot be read");
    traces_release(&t);
    search_release(&s);
    return rc;
}

static const struct admin_verb query_trace_verb = {
    "queryMsgTraceById",
    "Show the trace records that clients have written about a message",
    query_trace,
    VERB_READS | VERB_NAMESRV | VERB_OF_CLUSTER,
    {{'i', "msgId", OPT_REQUIRED, "the id that its sender gave it"},
     {'t', "traceTopic", OPT_VALUE, "topic of the records (" TOPIC_TRACE ")"},
     {'b', "beginTimestamp", OPT_VALUE, "records stored from this time"},
     {'e', "endTimestamp", OPT_VALUE, "records stored until this time"},
     {'c', "maxNum", OPT_VALUE, "maximum number of trace messages (64)"}}};

/* ---- messageLife ---- */

static void report_event(struct admin *a, const struct life_event *e)
{
    struct bld text = bld_of(ADMIN_BODY_MAX);
    for (const struct life_detail *d = e->details; d < e->details + e->detail_count; d++) {
        if (d->text)
            bld_fmt(&text, "%s=%s ", d->key, d->text);
        else
            bld_fmt(&text, "%s=%" PRId64 " ", d->key, d->number);
    }
    report_time(a, e->time_ms);
    report_text(a, e->what);
    report_text(a, *e->group ? e->group : "-");
    report_text(a, e->who);
    report_str(a, text.b ? (struct str){(const char *)text.b->data, text.b->len - 1} : STR(""));
    bld_drop(&text);
}

static void report_why(struct admin *a, const struct life_group *g)
{
    char since[32], until[32];
    if (g->until_ms == 0)
        report_text(a, g->why);
    else if (g->since_ms == g->until_ms)
        report_fmt(a, "%s (%s)", g->why, admin_time(g->until_ms, until));
    else
        report_fmt(a, "%s (between %s and %s)", g->why, admin_time(g->since_ms, since),
                   admin_time(g->until_ms, until));
}

static void report_life(struct admin *a, const struct life *l)
{
    static const struct column events[] = {{"#Time", NULL, -23}, {"#Event", NULL, -13}, {"#Group", NULL, -16},
                                           {"#Who", NULL, -21},  {"#Details", NULL, 0}, {0}};
    static const struct column groups[] = {
        {"#Group", NULL, -23}, {"#State", NULL, -13}, {"#Attempts", NULL, -9}, {"#Why", NULL, 0}, {0}};
    report_labelled(a, "Message: ", NULL, l->id);
    report_table(a, NULL, events);
    for (uint32_t i = 0; i < l->event_count; i++)
        report_event(a, &l->events[i]);
    report_note(a, "\n");
    report_table(a, NULL, groups);
    for (uint32_t i = 0; i < l->group_count; i++) {
        report_text(a, l->groups[i].name);
        report_text(a, l->groups[i].state);
        report_i64(a, l->groups[i].attempts);
        report_why(a, &l->groups[i]);
    }
    for (uint32_t i = 0; i < l->gap_count; i++) {
        report_labelled(a, "unknown: ", NULL, l->gaps[i].text);
    }
}

static int print_life(struct admin *a, const char *id, const char *topic, struct life *l, struct err *err)
{
    int rc = inquire_life(a->site, id, topic, trace_topic(a, 'r'), l, err);
    if (rc == 0 && (a->json || admin_has(a, 'o'))) {
        struct admin_out out;
        admin_out_begin(&out);
        (admin_has(a, 'o') ? life_write_otlp : life_write_json)(l, &out.w);
        admin_out_print(&out);
    } else if (rc == 0) {
        report_life(a, l);
    }
    return rc;
}

int trace_message_life(struct admin *a, const char *id, const char *topic, struct err *err)
{
    struct life newest = {0};
    int rc = print_life(a, id, topic, &newest, err);
    for (uint32_t i = 0; rc == 0 && i < newest.other_count; i++) {
        struct life other = {0};
        if (!a->json && !admin_has(a, 'o'))
            report_note(a, "\n");
        rc = print_life(a, newest.others[i], topic, &other, err);
        life_release(&other);
    }
    life_release(&newest);
    return rc;
}

static int message_life(struct admin *a, struct err *err)
{
    return trace_message_life(a, admin_value(a, 'i'), admin_value(a, 't'), err);
}

static const struct admin_verb message_life_verb = {
    "messageLife",
    "Show a message's history, even without client traces",
    message_life,
    VERB_READS | VERB_NAMESRV | VERB_OF_TOPIC,
    {{'i', "msgId", OPT_REQUIRED | STANDS_ALONE, "the id that its sender or a broker gave it, or a key"},
     {'t', "topic", OPT_VALUE, "where to look for a sender's id (all topics)"},
     LIFE_OPTIONS}};

const struct admin_subject trace_verbs = {"Tracing", {&query_trace_verb, &message_life_verb}};
